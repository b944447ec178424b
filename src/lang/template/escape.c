/* Prepares an HTML template for safe rendering, like Go's html/template. It runs once after parsing, and walks all
 * branches of the syntax tree while tracking the context (`struct kap_page`, context.h): whether a position is in text,
 * an attribute, a URL, a script and so on. Each {{..}} action gets the escapers for its context, which exec.c applies
 * to the action's value when rendering. An escaper encodes or rejects what would be unsafe in one context (escapers.c).
 *
 * The entry point is kap_template_escape() (internal.h). It fails if a value cannot be inserted safely, or if the
 * template ends inside a tag, a script or the like.
 *
 * The escape functions take the context before a node in `*c`, and leave the context after the node there. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/template/context.h"
#include "lang/template/internal.h"

/* Maximum number of node visits. Each loop body is visited twice, so nested loops take exponential time. */
#define MAX_VISITS 100000

/* The body of a named template, escaped for calls in one context. */
struct escaped_body {
    /* The body as it was parsed. */
    const struct kap_tnode *defined;
    /* The copy of `defined` that gets the escapers. The outermost template is not copied. */
    struct kap_tnode *escaped;
    /* The contexts before and after the body. */
    struct kap_page start, end;
    /* `is_in_progress` is set while the body is being escaped. `is_recursive` is set if it calls itself meanwhile; such
     * a call is assumed to end in the context in which it starts. */
    bool is_in_progress, is_recursive;
    struct escaped_body *next;
};

/* What a {{break}} or {{continue}} at the current node leaves: the innermost {{range}} of the same template, or else
 * the called template itself. The latter is possible in a {{block}} that stands in a {{range}}. */
struct loop {
    /* The merged context at the loop's {{break}} and {{continue}} actions. Its state is ST_DEAD if there were none. */
    struct kap_page exit_context;
    /* Two of these actions are in incompatible contexts. */
    bool has_conflict;
};

/* The state of the walk over one template. */
struct escaper {
    struct kap_template *t;
    struct kap_error *err;
    /* The template bodies that have been escaped so far. */
    struct escaped_body *bodies;
    /* The current loop, or NULL. */
    struct loop *loop;
    /* Nesting depth of {{template}} calls. */
    int depth;
    /* Number of node visits so far. */
    size_t visits;
    /* A loop body is being visited for the second time. That only computes contexts, and does not change the tree. */
    bool is_second_pass;
};

/* Reports an error at the byte offset `pos` of the source. Its text is `prefix` followed by `message`. */
static enum kap_status fail(struct escaper *e, size_t pos, const char *message, const char *prefix)
{
    e->t->error_pos = pos;
    return kap_fail(e->err, KAP_EINVAL, "html/template:%s:%zu: %s%s", e->t->name, kap_template_line(e->t, pos), prefix,
                    message);
}

/* Advances the context over a literal text, and stores in the node what is to be output for it. */
static enum kap_status escape_text(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const size_t at = kap_page_scan_text(c, n->text, &b);
    if (c->error)
        return fail(e, (size_t)(n->text.p - e->t->text.p) + at, c->error, "");
    if (!e->is_second_pass)
        n->value.s = kap_arena_str(e->t->arena, kap_buf_str(&b));
    return KAP_OK;
}

/* --- Actions --- */

static void add_escaper(struct kap_tnode *n, enum kap_tescaper how)
{
    for (size_t i = 0; i < KAP_T_MAX_ESCAPERS; i++)
        if (n->escapers[i] == KAP_ESC_NONE) {
            n->escapers[i] = (uint8_t)how;
            return;
        }
}

/* Returns true if the context is a URL, or a CSS string, which may be used as one. */
static bool is_in_url(struct kap_page c)
{
    return c.state == ST_URL || c.state == ST_CSS_DQ || c.state == ST_CSS_SQ || c.state == ST_CSS_URL_DQ ||
           c.state == ST_CSS_URL_SQ || c.state == ST_CSS_URL;
}

/* Adds the escapers for the current part of a URL. A value at its start is first checked for an unsafe scheme. */
static void add_url_escapers(struct kap_page c, struct kap_tnode *n)
{
    if (c.url == URL_NONE)
        add_escaper(n, KAP_ESC_URL_FILTER);
    if (c.url == URL_QUERY)
        add_escaper(n, KAP_ESC_URL);
    else if (c.state == ST_CSS_DQ || c.state == ST_CSS_SQ)
        add_escaper(n, KAP_ESC_CSS);
    else
        add_escaper(n, KAP_ESC_URL_NORMALIZE);
}

/* Adds the escapers for the context's state. The caller adds the one for an enclosing attribute value. */
static void add_state_escapers(struct kap_page c, struct kap_tnode *n)
{
    switch (c.state) {
    case ST_URL:
    case ST_CSS_DQ:
    case ST_CSS_SQ:
    case ST_CSS_URL_DQ:
    case ST_CSS_URL_SQ:
    case ST_CSS_URL: add_url_escapers(c, n); return;
    case ST_SRCSET: add_escaper(n, KAP_ESC_SRCSET); return;
    case ST_JS: add_escaper(n, KAP_ESC_JS_VALUE); return;
    case ST_JS_DQ:
    case ST_JS_SQ:
    case ST_JS_TEMPLATE: add_escaper(n, KAP_ESC_JS_STRING); return;
    case ST_JS_REGEX: add_escaper(n, KAP_ESC_JS_REGEX); return;
    case ST_CSS: add_escaper(n, KAP_ESC_CSS_VALUE); return;
    case ST_TEXT: add_escaper(n, KAP_ESC_HTML); return;
    case ST_RCDATA: add_escaper(n, KAP_ESC_RCDATA); return;
    case ST_COMMENT:
    case ST_JS_BLOCK:
    case ST_JS_LINE:
    case ST_CSS_BLOCK:
    case ST_CSS_LINE: add_escaper(n, KAP_ESC_COMMENT); return;
    case ST_TAG:
    case ST_ATTR_NAME:
    case ST_AFTER_NAME:
    case ST_BEFORE_VALUE: add_escaper(n, KAP_ESC_ATTR_NAME); return;
    case ST_ATTR:
    case ST_DEAD: return;
    }
}

/* Returns "html" or "urlquery" if the command calls one of these functions, with which a template escapes a value
 * itself. Otherwise returns NULL. */
static const char *find_own_escaper(const struct kap_tnode *cmd)
{
    const struct kap_tnode *fn = cmd->items[0];
    if (fn->kind != KAP_N_FUNCTION)
        return NULL;
    return strcmp(fn->fn->name, "html") == 0 || strcmp(fn->fn->name, "urlquery") == 0 ? fn->fn->name : NULL;
}

/* Prevents double escaping in an action such as {{ .X | html }}. If one of the action's escapers does the same as the
 * final html or urlquery, the function is removed from the pipeline and replaces that escaper. */
static void merge_own_escaper(struct kap_tnode *n)
{
    struct kap_tnode *pipe = n->pipe, *last = pipe->items[pipe->nitems - 1];
    const char *own = find_own_escaper(last);
    if (!own || (pipe->nitems == 1 && last->nitems == 1))
        return;
    bool merged = false;
    for (size_t i = 0; i < KAP_T_MAX_ESCAPERS; i++) {
        const bool html = n->escapers[i] == KAP_ESC_HTML || n->escapers[i] == KAP_ESC_ATTR ||
                          n->escapers[i] == KAP_ESC_RCDATA;
        const bool url = n->escapers[i] == KAP_ESC_URL || n->escapers[i] == KAP_ESC_URL_NORMALIZE;
        if (*own == 'h' ? !html : !url)
            continue;
        n->escapers[i] = *own == 'h' ? KAP_ESC_OWN_HTML : KAP_ESC_OWN_URLQUERY;
        merged = true;
    }
    if (!merged)
        return;
    if (pipe->nitems == 1) /* The only command cannot be removed, so {{ html .X }} becomes {{ print .X }}. */
        last->items[0]->fn = kap_tfn_find(KAP_STR("print"), 0);
    else
        pipe->nitems--;
}

/* Gives an action the escapers for its context, or fails if no value can be inserted there safely. An action that sets
 * a variable prints nothing and needs none. */
static enum kap_status escape_action(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    if (n->pipe->ndecl > 0)
        return KAP_OK;
    *c = kap_page_enter_value(*c);
    for (size_t i = 0; i < n->pipe->nitems; i++) {
        const char *own = find_own_escaper(n->pipe->items[i]);
        if (own && (i + 1 < n->pipe->nitems || (c->state == ST_ATTR && c->delim == DELIM_SPACE && *own == 'h')))
            return fail(e, n->pos, "\" disallowed in template",
                        *own == 'h' ? "predefined escaper \"html" : "predefined escaper \"urlquery");
    }
    if (c->url == URL_UNKNOWN && is_in_url(*c))
        return fail(e, n->pos, "an action appears in an ambiguous context within a URL", "");
    if (c->state == ST_JS_TEMPLATE)
        return fail(e, n->pos, "an action appears in a JS template literal", "");
    if (!e->is_second_pass) {
        add_state_escapers(*c, n);
        if (c->delim != DELIM_NONE)
            add_escaper(n, c->delim == DELIM_SPACE ? KAP_ESC_UNQUOTED : KAP_ESC_ATTR);
        merge_own_escaper(n);
    }
    if (c->state == ST_JS)
        c->js = JS_DIV;
    return KAP_OK;
}

/* --- Branches, loops and template calls --- */

static enum kap_status escape_node(struct escaper *e, struct kap_page *c, struct kap_tnode *n);

/* Escapes the body of a {{range}}. It then visits the body again, starting from the context in which the first pass
 * ended, to check that a further iteration ends in a compatible context. */
static enum kap_status escape_loop(struct escaper *e, struct kap_page *c, const struct kap_tnode *n)
{
    struct loop *outer = e->loop, *loop = KAP_ARENA_NEW(e->t->arena, struct loop);
    struct escaped_body *saved_bodies = e->bodies;
    const bool was_second_pass = e->is_second_pass;
    loop->exit_context.state = ST_DEAD;
    e->loop = loop;
    KAP_TRY(escape_node(e, c, n->body));
    if (loop->has_conflict || !kap_page_join(c, loop->exit_context))
        return fail(e, n->pos, "{{range}} is left in different contexts", "");
    struct kap_page second = *c;
    loop->exit_context = (struct kap_page){ .state = ST_DEAD };
    e->is_second_pass = true;
    KAP_TRY(escape_node(e, &second, n->body));
    e->is_second_pass = was_second_pass;
    e->bodies = saved_bodies; /* Forget the bodies that the second pass added, because they have no escapers. */
    if (loop->has_conflict || !kap_page_join(c, second) || !kap_page_join(c, loop->exit_context))
        return fail(e, n->pos, "on range loop re-entry: the loop body ends in another context than it starts in", "");
    e->loop = outer;
    return KAP_OK;
}

/* Escapes {{if}}, {{with}} or {{range}}. The main and {{else}} branches must end in compatible contexts. */
static enum kap_status escape_branches(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    struct kap_page body = *c, otherwise = *c;
    if (n->kind == KAP_N_RANGE)
        KAP_TRY(escape_loop(e, &body, n));
    else
        KAP_TRY(escape_node(e, &body, n->body));
    if (n->otherwise)
        KAP_TRY(escape_node(e, &otherwise, n->otherwise));
    if (!kap_page_join(&body, otherwise))
        return fail(e, n->pos, " branches end in different contexts",
                    n->kind == KAP_N_RANGE  ? "{{range}}"
                    : n->kind == KAP_N_WITH ? "{{with}}"
                                            : "{{if}}");
    *c = body;
    return KAP_OK;
}

/* Records the context at a {{break}} or {{continue}} in the loop, and marks what follows as unreachable. */
static enum kap_status escape_loop_exit(struct escaper *e, struct kap_page *c)
{
    if (!kap_page_join(&e->loop->exit_context, *c))
        e->loop->has_conflict = true;
    c->state = ST_DEAD;
    return KAP_OK;
}

/* Returns a deep copy of a subtree, without the bodies of called templates. */
static struct kap_tnode *copy_node(struct kap_arena *a, const struct kap_tnode *n)
{
    if (!n)
        return NULL;
    struct kap_tnode *copy = KAP_ARENA_NEW(a, struct kap_tnode);
    *copy = *n;
    copy->items = KAP_ARENA_ARRAY(a, struct kap_tnode *, n->nitems);
    for (size_t i = 0; i < n->nitems; i++)
        copy->items[i] = copy_node(a, n->items[i]);
    copy->pipe = copy_node(a, n->pipe);
    copy->body = n->kind == KAP_N_TEMPLATE ? NULL : copy_node(a, n->body);
    copy->otherwise = copy_node(a, n->otherwise);
    return copy;
}

/* Escapes the template body `defined` for a call in the context `start`. Adds the result to `e->bodies`, and returns it
 * in `*ret`. */
static enum kap_status escape_body(struct escaper *e, struct kap_tnode *defined, const struct kap_tnode *call,
                                   struct kap_page start, struct escaped_body **ret)
{
    if (defined == e->t->root)
        return fail(e, call->pos, "a template that calls itself is used in two different contexts", "");
    if (++e->depth > KAP_T_MAX_DEPTH)
        return fail(e, call->pos, "templates are nested too deeply", "");
    struct escaped_body *b = KAP_ARENA_NEW(e->t->arena, struct escaped_body);
    *b = (struct escaped_body){
        .defined = defined, .start = start, .end = start, .is_in_progress = true, .next = e->bodies
    };
    b->escaped = e->is_second_pass ? defined : copy_node(e->t->arena, defined);
    e->bodies = b;
    struct loop *outer = e->loop;
    e->loop = KAP_ARENA_NEW(e->t->arena, struct loop);
    e->loop->exit_context.state = ST_DEAD;
    KAP_TRY(escape_node(e, &start, b->escaped));
    if (e->loop->has_conflict || !kap_page_join(&start, e->loop->exit_context))
        return fail(e, call->pos, "{{block}} is left in different contexts", "");
    e->loop = outer;
    if (b->is_recursive && !kap_page_equals(start, b->start))
        return fail(e, call->pos, "a template that calls itself ends in another context than it starts in", "");
    e->depth--;
    b->is_in_progress = false;
    b->end = start;
    *ret = b;
    return KAP_OK;
}

/* Escapes a {{template}} call. The called template gets a separately escaped copy for each context in which it is
 * called. */
static enum kap_status escape_call(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    struct kap_tnode *defined = kap_template_find_body(e->t, n->text);
    if (!defined)
        return fail(e, n->pos, "no such template", "");
    struct escaped_body *b = e->bodies;
    while (b && (b->defined != defined || !kap_page_equals(b->start, *c)))
        b = b->next;
    if (b)
        b->is_recursive |= b->is_in_progress;
    else
        KAP_TRY(escape_body(e, defined, n, *c, &b));
    if (!e->is_second_pass)
        n->body = b->escaped;
    *c = b->end;
    return KAP_OK;
}

static enum kap_status escape_node(struct escaper *e, struct kap_page *c, struct kap_tnode *n)
{
    if (++e->visits > MAX_VISITS)
        return fail(e, n->pos, "loops are nested too deeply", "");
    switch (n->kind) {
    case KAP_N_LIST:
        for (size_t i = 0; i < n->nitems && c->state != ST_DEAD; i++)
            KAP_TRY(escape_node(e, c, n->items[i]));
        return KAP_OK;
    case KAP_N_TEXT: return escape_text(e, c, n);
    case KAP_N_ACTION: return escape_action(e, c, n);
    case KAP_N_TEMPLATE: return escape_call(e, c, n);
    case KAP_N_BREAK:
    case KAP_N_CONTINUE: return escape_loop_exit(e, c);
    default: return escape_branches(e, c, n);
    }
}

enum kap_status kap_template_escape(struct kap_template *t, struct kap_error *err)
{
    struct escaper e = { .t = t, .err = err };
    struct kap_page c = { .state = ST_TEXT };
    struct escaped_body root = { .defined = t->root, .escaped = t->root, .start = c, .end = c, .is_in_progress = true };
    e.bodies = &root;
    KAP_TRY(escape_node(&e, &c, t->root));
    if (c.state == ST_TEXT)
        return KAP_OK;
    t->error_pos = t->text.n;
    return kap_fail(err, KAP_EINVAL, "html/template:%s: ends in a non-text context", t->name);
}
