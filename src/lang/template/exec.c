/* Renders a parsed template by walking its syntax tree, which internal.h describes. The semantics and error messages
 * follow exec.go of Go's text/template. The walk functions execute statements and append to the output, and the eval
 * functions compute values.
 *
 * `dot` is the current data value, written "." in templates. `piped` is the result of the previous command in a
 * pipeline, which becomes the last argument of the next command. It is NULL for the first command. An action is what
 * stands between "{{" and "}}".
 *
 * kap_template_render() (template.h) appends a template's output for the given data. kap_template_run() (internal.h)
 * does the same, with the data of a Prometheus rule as well. kap_template_render_simple() (template.h) is a shortcut
 * for templates with only text and actions such as {{ .Name }}, and returns false for others.
 * kap_template_render_marked() (marks.h) also says which bytes of the output are data. */
#include "base/containers/buf.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "lang/template/marks.h"
#include "lang/template/printer.h"
#include "lang/template/tracker.h"

struct variable {
    struct kap_str name;
    struct kap_tvalue v;
};

/* The state of one rendering. */
struct state {
    const struct kap_template *t;
    /* Name of the template being executed, which changes in a {{template}} call. */
    const char *name;
    /* Data for Prometheus' functions, or NULL. */
    const struct kap_rule_data *rule;
    /* Follows the data if the output is to be marked. Otherwise NULL. */
    struct kap_tracker *tracker;
    /* Prints the values of actions for kap_template_render_with(). Otherwise NULL. */
    const struct kap_template_printer *printer;
    /* Memory for intermediate values. */
    struct kap_arena *arena;
    struct kap_buf *out;
    /* Length of `out` before the rendering began. */
    size_t out_start;
    struct kap_error *err;
    /* Stack of the variables in scope, with the innermost last. */
    struct variable *vars;
    size_t nvars, vars_cap;
    /* Number of nodes evaluated so far. */
    unsigned steps;
    /* Nesting depth of {{template}} calls. */
    int depth;
    /* Set by {{break}} or {{continue}}, to skip the rest of the body of a {{range}}. */
    enum { NO_JUMP, BREAK, CONTINUE } jump;
};

static enum kap_status eval_pipe(struct state *s, struct kap_tvalue dot, const struct kap_tnode *pipe,
                                 struct kap_tvalue *ret);
static enum kap_status walk(struct state *s, struct kap_tvalue dot, const struct kap_tnode *n);

/* Reports an error at the node `n` in Go's format, which names the line and the number of bytes before the node in that
 * line:
 *    template: id:1:3: executing "id" at <.Nope>: MESSAGE */
static enum kap_status fail(struct state *s, const struct kap_tnode *n, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
static enum kap_status fail(struct state *s, const struct kap_tnode *n, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf message = { 0 }, node = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&message, fmt, ap);
    va_end(ap);
    kap_tnode_print(&node, n);
    return kap_fail(s->err, KAP_EINVAL, "template: %s:%zu:%zu: executing \"%s\" at <%s>: %s", s->t->name,
                    kap_template_line(s->t, n->pos), kap_template_column(s->t, n->pos), s->name, kap_buf_str(&node).p,
                    kap_buf_str(&message).p);
}

static enum kap_status check_output_size(struct state *s, const struct kap_tnode *n)
{
    if (s->out->failed || s->out->n - s->out_start > KAP_T_MAX_OUTPUT)
        return kap_fail(s->err, KAP_ELIMIT, "template: %s:%zu: the output is over the limit of %zu bytes", s->t->name,
                        kap_template_line(s->t, n->pos), s->out->failed ? s->out->max : KAP_T_MAX_OUTPUT);
    return KAP_OK;
}

/* Counts one step, which is a block, a text, an action or an operand. Fails with KAP_ELIMIT if there are too many steps
 * or too much output. */
static enum kap_status count_step(struct state *s, const struct kap_tnode *n)
{
    if (++s->steps > KAP_T_MAX_STEPS)
        return kap_fail(s->err, KAP_ELIMIT, "template: %s:%zu: it evaluates more than %d texts, actions and operands",
                        s->t->name, kap_template_line(s->t, n->pos), KAP_T_MAX_STEPS);
    return check_output_size(s, n);
}

/* --- Fields, methods and function calls --- */

static const struct kap_tvalue *find_pair(const struct kap_tpair *v, size_t n, struct kap_str name)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_eq(v[i].key, name))
            return &v[i].v;
    return NULL;
}

/* The evaluated arguments of a command: its operands after the first, followed by the piped value if there is one. */
struct args {
    struct kap_tvalue v[KAP_T_MAX_ARGS + 1];
    size_t n;
};

static enum kap_status call_method(struct state *s, const struct kap_tnode *n, struct kap_tvalue self,
                                   const struct kap_tmethod *m, const struct args *args, struct kap_tvalue *ret)
{
    if ((size_t)m->nargs != args->n)
        return fail(s, n, "wrong number of args for %s: want %d got %zu", m->name, m->nargs, args->n);
    struct kap_error err;
    struct kap_tcall call = { .arena = s->arena, .err = &err };
    if (!m->call(&call, self, args->v, ret))
        return fail(s, n, "error calling %s: %s", m->name, err.msg);
    if (s->tracker)
        kap_tracker_note_method(s->tracker, self, args->v, args->n, ret);
    return KAP_OK;
}

/* Evaluates .NAME on `receiver`: calls its method of that name, or reads a struct field or map entry. A missing map
 * entry has no value, except that a missing label is "" in templates for Prometheus or Alertmanager. */
static enum kap_status eval_field(struct state *s, const struct kap_tnode *n, struct kap_tvalue receiver,
                                  struct kap_str name, const struct args *args, struct kap_tvalue *ret)
{
    if (receiver.kind == KAP_T_NONE) {
        *ret = receiver;
        return KAP_OK;
    }
    const struct kap_tmethod *m = kap_tmethod_find(receiver, name);
    if (m)
        return call_method(s, n, receiver, m, args, ret);
    const struct kap_tvalue *v = NULL;
    if (receiver.kind == KAP_T_STRUCT)
        v = find_pair(receiver.st->v, receiver.st->n, name);
    else if (receiver.kind == KAP_T_MAP)
        v = find_pair(receiver.map->v, receiver.map->n, name);
    else if (receiver.kind == KAP_T_NIL)
        return fail(s, n, "nil pointer evaluating interface {}.%.*s", KAP_STR_ARG(name));
    if (!v && receiver.kind != KAP_T_MAP)
        return fail(s, n, "can't evaluate field %.*s in type %s", KAP_STR_ARG(name), kap_t_type_name(receiver));
    if (args->n > 0 && receiver.kind == KAP_T_MAP)
        return fail(s, n, "%.*s is not a method but has arguments", KAP_STR_ARG(name));
    if (args->n > 0)
        return fail(s, n, "%.*s has arguments but cannot be invoked as function", KAP_STR_ARG(name));
    if (!v && receiver.map->has_string_values && (s->t->flags & KAP_T_DIALECTS))
        *ret = kap_t_str(KAP_STR(""));
    else
        *ret = v ? *v : (struct kap_tvalue){ .kind = KAP_T_NONE };
    return KAP_OK;
}

/* Evaluates a chain of names such as .A.B.C, starting from `receiver`. Only the last name gets the arguments. */
static enum kap_status eval_path(struct state *s, const struct kap_tnode *n, struct kap_tvalue receiver,
                                 const struct args *args, struct kap_tvalue *ret)
{
    static const struct args none;
    for (size_t i = 0; i < n->npath; i++)
        KAP_TRY(eval_field(s, n, receiver, n->path[i], i + 1 == n->npath ? args : &none, &receiver));
    *ret = receiver;
    return KAP_OK;
}

static struct kap_tvalue *find_var(struct state *s, struct kap_str name)
{
    for (size_t i = s->nvars; i-- > 0;)
        if (kap_str_eq(s->vars[i].name, name))
            return &s->vars[i].v;
    return NULL;
}

/* Fails unless the first `count` arguments of the command are strings. The error points at the offending operand. */
static enum kap_status check_string_args(struct state *s, const struct kap_tnode *cmd, const struct args *args,
                                         size_t count)
{
    for (size_t i = 0; i < count && i < args->n; i++) {
        if (kap_t_basic(args->v[i]) == KAP_T_BASIC_STRING)
            continue;
        const bool is_piped = i + 1 == cmd->nitems;
        const struct kap_tnode *at = cmd->items[is_piped ? i : i + 1];
        if (!is_piped && at->kind == KAP_N_CONSTANT)
            return fail(s, at, "expected string; found %.*s", KAP_STR_ARG(at->text));
        return fail(s, at, "wrong type for value; expected string; got %s", kap_t_type_name(args->v[i]));
    }
    return KAP_OK;
}

static enum kap_status call_function(struct state *s, const struct kap_tnode *fn_node, const struct kap_tnode *cmd,
                                     const struct args *args, struct kap_tvalue *ret)
{
    const struct kap_tfn *fn = fn_node->fn;
    if (args->n < (size_t)fn->min || (fn->max >= 0 && args->n > (size_t)fn->max)) {
        const bool exact = fn->min == fn->max;
        return fail(s, fn_node, "wrong number of args for %s: want %s%d got %zu", fn->name, exact ? "" : "at least ",
                    fn->min, args->n);
    }
    KAP_TRY(check_string_args(s, cmd, args, fn->string_args));
    struct kap_error err;
    struct kap_tcall call = { .arena = s->arena, .err = &err, .flags = s->t->flags, .rule = s->rule };
    if (!fn->call(&call, args->v, args->n, ret))
        return fail(s, cmd, "error calling %s: %s", fn->name, err.msg);
    if (s->tracker)
        kap_tracker_note_function(s->tracker, fn, &call, args->v, args->n, ret);
    return KAP_OK;
}

/* --- Operands and pipelines --- */

/* Evaluates the operand `n` of the command `cmd`. Only a function or method accepts `args`. */
static enum kap_status eval_operand(struct state *s, struct kap_tvalue dot, const struct kap_tnode *n,
                                    const struct kap_tnode *cmd, const struct args *args, struct kap_tvalue *ret)
{
    struct kap_tvalue v;
    KAP_TRY(count_step(s, n));
    switch (n->kind) {
    case KAP_N_FIELD: return eval_path(s, n, dot, args, ret);
    case KAP_N_CHAIN:
        if (n->pipe->kind == KAP_N_PIPE)
            KAP_TRY(eval_pipe(s, dot, n->pipe, &v));
        else
            KAP_TRY(eval_operand(s, dot, n->pipe, cmd, &(struct args){ .n = 0 }, &v));
        /* A field of nil, as in (index .Fields "missing").x, has no value and is not an error. */
        if (v.kind == KAP_T_NIL)
            v.kind = KAP_T_NONE;
        return eval_path(s, n, v, args, ret);
    case KAP_N_FUNCTION: return call_function(s, n, cmd, args, ret);
    case KAP_N_VARIABLE: {
        const struct kap_tvalue *var = find_var(s, n->text);
        if (!var)
            return fail(s, n, "undefined variable: %.*s", KAP_STR_ARG(n->text));
        if (args->n > 0 && n->npath == 0)
            break;
        return eval_path(s, n, *var, args, ret);
    }
    default: break;
    }
    if (args->n > 0)
        return fail(s, n, "can't give argument to non-function %.*s", KAP_STR_ARG(n->text));
    switch (n->kind) {
    case KAP_N_PIPE: return eval_pipe(s, dot, n, ret);
    case KAP_N_DOT: *ret = dot; return KAP_OK;
    case KAP_N_NIL: *ret = (struct kap_tvalue){ .kind = KAP_T_NIL }; return KAP_OK;
    default:
        *ret = n->value;
        if (s->tracker)
            kap_tracker_note_constant(s->tracker, *ret);
        return KAP_OK;
    }
}

/* Evaluates a call of `and` or `or`, and stops at the first argument that decides the result. This lets one argument
 * guard the next, as in `and (index .Fields "v") (gt ..)`. */
static enum kap_status eval_and_or(struct state *s, struct kap_tvalue dot, const struct kap_tnode *cmd,
                                   const struct kap_tvalue *piped, struct kap_tvalue *ret)
{
    static const struct args none;
    const bool stop_value = strcmp(cmd->items[0]->fn->name, "or") == 0;
    KAP_TRY(count_step(s, cmd));
    for (size_t i = 1; i < cmd->nitems; i++) {
        KAP_TRY(eval_operand(s, dot, cmd->items[i], cmd, &none, ret));
        if (kap_t_is_true(*ret) == stop_value)
            return KAP_OK;
    }
    if (piped)
        *ret = *piped;
    return KAP_OK;
}

/* Returns true if the command calls `and` or `or` with at least one argument. */
static bool is_and_or(const struct kap_tnode *cmd, const struct kap_tvalue *piped)
{
    const struct kap_tnode *first = cmd->items[0];
    if (first->kind != KAP_N_FUNCTION || (cmd->nitems == 1 && !piped))
        return false;
    return strcmp(first->fn->name, "and") == 0 || strcmp(first->fn->name, "or") == 0;
}

static enum kap_status eval_command(struct state *s, struct kap_tvalue dot, const struct kap_tnode *cmd,
                                    const struct kap_tvalue *piped, struct kap_tvalue *ret)
{
    static const struct args none;
    const struct kap_tnode *first = cmd->items[0];
    struct args args; /* The array is large, so only its used part is initialised. */
    args.n = 0;
    if (first->kind == KAP_N_NIL)
        return fail(s, first, "nil is not a command");
    if (is_and_or(cmd, piped))
        return eval_and_or(s, dot, cmd, piped, ret);
    for (size_t i = 1; i < cmd->nitems; i++)
        KAP_TRY(eval_operand(s, dot, cmd->items[i], cmd, &none, &args.v[args.n++]));
    if (piped)
        args.v[args.n++] = *piped;
    return eval_operand(s, dot, first, cmd, &args, ret);
}

static void push_var(struct state *s, struct kap_str name, struct kap_tvalue v)
{
    KAP_GROW(s->vars, s->vars_cap, s->nvars + 1);
    s->vars[s->nvars++] = (struct variable){ .name = name, .v = v };
}

/* Evaluates the commands of a pipeline in order, and stores the last result in `*ret` and in the variables that the
 * pipeline sets. */
static enum kap_status eval_pipe(struct state *s, struct kap_tvalue dot, const struct kap_tnode *pipe,
                                 struct kap_tvalue *ret)
{
    struct kap_tvalue v = { .kind = KAP_T_NONE };
    for (size_t i = 0; i < pipe->nitems; i++) {
        const struct kap_tvalue piped = v;
        KAP_TRY(eval_command(s, dot, pipe->items[i], i > 0 ? &piped : NULL, &v));
    }
    for (size_t i = 0; i < pipe->ndecl; i++) {
        struct kap_tvalue *var = pipe->is_assignment ? find_var(s, pipe->decl[i]) : NULL;
        if (pipe->is_assignment && !var)
            return fail(s, pipe, "undefined variable: %.*s", KAP_STR_ARG(pipe->decl[i]));
        if (var)
            *var = v;
        else
            push_var(s, pipe->decl[i], v);
    }
    *ret = v;
    return KAP_OK;
}

/* --- Statements --- */

/* Appends the result of an action to the output, after passing it through the action's HTML escapers if it has any. */
static void print_value(struct state *s, const struct kap_tnode *action, struct kap_tvalue v)
{
    if (s->printer) {
        const struct kap_tnode *last = action->pipe->items[action->pipe->nitems - 1]->items[0];
        s->printer->print(s->printer->ctx, s->out, v, last->kind == KAP_N_FUNCTION ? last->fn->name : "");
        return;
    }
    if (action->escapers[0] == KAP_ESC_NONE) {
        if (kap_t_is_nil(v))
            kap_buf_adds(s->out, "<no value>");
        else
            kap_t_print(s->out, &v, 1);
        return;
    }
    size_t i = 0;
    for (; i + 1 < KAP_T_MAX_ESCAPERS && action->escapers[i + 1] != KAP_ESC_NONE; i++) {
        KAP_AUTO_BUF struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
        kap_tescape(&b, (enum kap_tescaper)action->escapers[i], v);
        v = kap_t_str(kap_arena_str(s->arena, kap_buf_str(&b)));
    }
    kap_tescape(s->out, (enum kap_tescaper)action->escapers[i], v);
}

static enum kap_status walk_action(struct state *s, struct kap_tvalue dot, const struct kap_tnode *n)
{
    const size_t start = s->out->n;
    struct kap_tvalue v;
    KAP_TRY(eval_pipe(s, dot, n->pipe, &v));
    if (n->pipe->ndecl > 0)
        return KAP_OK;
    print_value(s, n, v);
    if (s->tracker)
        kap_tracker_note_output(s->tracker, v, kap_buf_str(s->out), start);
    return KAP_OK;
}

/* Executes the body of a {{range}} for one element `v`, which becomes the dot. `key` is its index or map key. */
static enum kap_status walk_range_item(struct state *s, const struct kap_tnode *n, struct kap_tvalue key,
                                       struct kap_tvalue v)
{
    const size_t outer_nvars = s->nvars;
    const struct kap_tnode *pipe = n->pipe;
    if (pipe->ndecl > 0)
        push_var(s, pipe->decl[pipe->ndecl - 1], v);
    if (pipe->ndecl > 1)
        push_var(s, pipe->decl[0], key);
    s->jump = NO_JUMP;
    KAP_TRY(walk(s, v, n->body));
    s->nvars = outer_nvars;
    return KAP_OK;
}

static enum kap_status walk_range(struct state *s, struct kap_tvalue dot, const struct kap_tnode *n)
{
    const size_t outer_nvars = s->nvars;
    struct kap_tvalue collection;
    KAP_TRY(eval_pipe(s, dot, n->pipe, &collection));
    s->nvars = outer_nvars;
    size_t count = 0;
    if (collection.kind == KAP_T_LIST) {
        count = collection.list->n;
        for (size_t i = 0; i < count && s->jump != BREAK; i++)
            KAP_TRY(walk_range_item(s, n, (struct kap_tvalue){ .kind = KAP_T_INT, .i = (int64_t)i },
                                    collection.list->v[i]));
    } else if (collection.kind == KAP_T_MAP) {
        count = collection.map->n;
        for (size_t i = 0; i < count && s->jump != BREAK; i++)
            KAP_TRY(walk_range_item(s, n, kap_t_str(collection.map->v[i].key), collection.map->v[i].v));
    } else if (collection.kind != KAP_T_NONE && collection.kind != KAP_T_NIL) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_t_print(&text, &collection, 1);
        return fail(s, n->pipe, "range can't iterate over %s", kap_buf_str(&text).p);
    }
    s->jump = NO_JUMP;
    return count == 0 && n->otherwise ? walk(s, dot, n->otherwise) : KAP_OK;
}

/* Executes {{if}} or {{with}}. The latter also makes the tested value the dot of its body. */
static enum kap_status walk_if(struct state *s, struct kap_tvalue dot, const struct kap_tnode *n)
{
    const size_t outer_nvars = s->nvars;
    struct kap_tvalue v;
    KAP_TRY(eval_pipe(s, dot, n->pipe, &v));
    if (kap_t_is_true(v))
        KAP_TRY(walk(s, n->kind == KAP_N_WITH ? v : dot, n->body));
    else if (n->otherwise)
        KAP_TRY(walk(s, dot, n->otherwise));
    s->nvars = outer_nvars;
    return KAP_OK;
}

/* Executes a {{template}} call. */
static enum kap_status walk_template(struct state *s, struct kap_tvalue dot, const struct kap_tnode *n)
{
    const struct kap_tnode *body = n->body ? n->body : kap_template_find_body(s->t, n->text);
    if (!body)
        return fail(s, n, "template \"%.*s\" not defined", KAP_STR_ARG(n->text));
    if (++s->depth > KAP_T_MAX_DEPTH)
        return fail(s, n, "exceeded maximum template depth (%d)", KAP_T_MAX_DEPTH);
    struct kap_tvalue v = { .kind = KAP_T_NONE };
    if (n->pipe)
        KAP_TRY(eval_pipe(s, dot, n->pipe, &v));
    /* The called template must not see the caller's variables, so it gets a new stack. */
    struct state inner = *s;
    inner.name = kap_arena_str(s->arena, n->text).p;
    inner.vars = NULL;
    inner.nvars = inner.vars_cap = 0;
    push_var(&inner, KAP_STR("$"), v);
    const enum kap_status status = walk(&inner, v, body);
    kap_free(inner.vars);
    s->steps = inner.steps;
    s->depth--;
    return status;
}

static enum kap_status walk(struct state *s, struct kap_tvalue dot, const struct kap_tnode *n)
{
    KAP_TRY(count_step(s, n));
    switch (n->kind) {
    case KAP_N_LIST: {
        const size_t outer_nvars = s->nvars;
        for (size_t i = 0; i < n->nitems && s->jump == NO_JUMP; i++)
            KAP_TRY(walk(s, dot, n->items[i]));
        s->nvars = outer_nvars;
        return KAP_OK;
    }
    case KAP_N_TEXT: kap_buf_add(s->out, n->value.s); return KAP_OK;
    case KAP_N_BREAK: s->jump = BREAK; return KAP_OK;
    case KAP_N_CONTINUE: s->jump = CONTINUE; return KAP_OK;
    case KAP_N_ACTION: return walk_action(s, dot, n);
    case KAP_N_RANGE: return walk_range(s, dot, n);
    case KAP_N_TEMPLATE: return walk_template(s, dot, n);
    default: return walk_if(s, dot, n);
    }
}

static enum kap_status walk_root(struct state *s, struct kap_tvalue dot)
{
    if (s->t->render_error)
        return kap_fail(s->err, KAP_EINVAL, "%s", s->t->render_error);
    push_var(s, KAP_STR("$"), dot);
    const enum kap_status status = walk(s, dot, s->t->root);
    kap_free(s->vars);
    return status == KAP_OK ? check_output_size(s, s->t->root) : status;
}

enum kap_status kap_template_render(const struct kap_template *t, struct kap_tvalue dot, struct kap_arena *scratch,
                                    struct kap_buf *out, struct kap_error *err)
{
    return kap_template_run(t, dot, NULL, scratch, out, err);
}

enum kap_status kap_template_run(const struct kap_template *t, struct kap_tvalue dot, const struct kap_rule_data *rule,
                                 struct kap_arena *scratch, struct kap_buf *out, struct kap_error *err)
{
    struct state s = {
        .t = t, .name = t->name, .rule = rule, .arena = scratch, .out = out, .out_start = out->n, .err = err
    };
    return walk_root(&s, dot);
}

enum kap_status kap_template_render_with(const struct kap_template *t, struct kap_tvalue dot,
                                         const struct kap_template_printer *printer, struct kap_arena *scratch,
                                         struct kap_buf *out, struct kap_error *err)
{
    struct state s = {
        .t = t, .name = t->name, .printer = printer, .arena = scratch, .out = out, .out_start = out->n, .err = err
    };
    return walk_root(&s, dot);
}

enum kap_status kap_template_render_marked(const struct kap_template *t, struct kap_tvalue dot,
                                           struct kap_marked_texts known, struct kap_arena *arena,
                                           struct kap_marked_text *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_tracker tracker = { .arena = arena, .known = known, .strings = kap_map_new() };
    struct state s = { .t = t, .name = t->name, .tracker = &tracker, .arena = arena, .out = &out, .err = err };
    const enum kap_status status = walk_root(&s, dot);
    *ret = kap_tracker_finish_output(&tracker, kap_buf_str(&out));
    kap_map_free(tracker.strings);
    return status;
}

/* Returns the string that an action of the simple form {{ .Name }} prints. Returns NULL if the action does anything
 * else, or the name is not a string among `fields`. */
static const struct kap_str *find_printed_field(const struct kap_tnode *action, const struct kap_tpair *fields,
                                                size_t n)
{
    const struct kap_tnode *pipe = action->kind == KAP_N_ACTION ? action->pipe : NULL;
    if (!pipe || pipe->nitems != 1 || pipe->ndecl || pipe->items[0]->nitems != 1 || action->escapers[0] != KAP_ESC_NONE)
        return NULL;
    const struct kap_tnode *field = pipe->items[0]->items[0];
    const struct kap_tvalue *v = field->kind == KAP_N_FIELD && field->npath == 1 ? find_pair(fields, n, field->path[0])
                                                                                 : NULL;
    return v && v->kind == KAP_T_STRING ? &v->s : NULL;
}

bool kap_template_render_simple(const struct kap_template *t, const struct kap_tpair *fields, size_t n,
                                struct kap_buf *out)
{
    const size_t before = out->n;
    bool is_simple = !t->render_error && t->root->nitems < KAP_T_MAX_STEPS / 4;
    for (size_t i = 0; i < t->root->nitems && is_simple; i++) {
        const struct kap_tnode *item = t->root->items[i];
        const struct kap_str *text = item->kind == KAP_N_TEXT ? &item->value.s : find_printed_field(item, fields, n);
        is_simple = text && out->n - before + text->n <= KAP_T_MAX_OUTPUT;
        if (is_simple)
            kap_buf_add(out, *text);
    }
    if (!is_simple)
        out->n = before;
    return is_simple;
}
