/* Parses the expression inside a template action ("{{ .. }}") by recursive descent, with Go's error messages. parser.h
 * has the parser's state, and declares the exported functions: tp_parse_pipeline() parses a pipeline and its closing
 * token, and tp_parse_literal() makes the node of a constant. The grammar is:
 *    pipeline = [declarations] command { "|" command }
 *    command  = operand { space operand }
 *    operand  = term { .Field }
 *    term     = literal | function | . | nil | .Field | $variable | "(" pipeline ")" */
#include "lang/template/parser.h"

#include "base/memory/mem.h"

/* Appends the name of a ".Field" token, without its dot, to the node's path. */
static void add_path(struct template_parser *ps, struct kap_tnode *n, struct kap_str field)
{
    n->path = KAP_ARENA_GROW(ps->t->arena, n->path, n->npath);
    n->path[n->npath++] = kap_strn(field.p + 1, field.n - 1);
}

enum kap_status tp_parse_literal(struct template_parser *ps, struct token tok, struct kap_tnode **ret)
{
    struct kap_tnode *n = tp_new_node(ps, KAP_N_CONSTANT, tok.pos);
    n->text = tok.text;
    const char *error = kap_template_convert_literal(tok, ps->t->arena, &n->value);
    *ret = n;
    return error ? tp_fail(ps, "%s", error) : KAP_OK;
}

static bool is_declared(const struct template_parser *ps, struct kap_str name)
{
    for (size_t i = ps->nvars; i-- > 0;)
        if (kap_str_eq(ps->vars[i], name))
            return true;
    return false;
}

static enum kap_status declare_variable(struct template_parser *ps, struct kap_str name)
{
    if (ps->nvars == KAP_COUNT(ps->vars))
        return tp_fail(ps, "more than %zu variables", KAP_COUNT(ps->vars));
    ps->vars[ps->nvars++] = name;
    return KAP_OK;
}

static enum kap_status parse_parenthesized(struct template_parser *ps, struct kap_tnode **ret)
{
    if (++ps->depth > KAP_T_MAX_DEPTH)
        return tp_fail(ps, "nested deeper than %d levels", KAP_T_MAX_DEPTH);
    KAP_TRY(tp_parse_pipeline(ps, "parenthesized pipeline", TK_CLOSE, ret));
    ps->depth--;
    return KAP_OK;
}

/* Parses a term. If the next token does not begin one, leaves it unread and sets `*ret` to NULL. */
static enum kap_status parse_term(struct template_parser *ps, struct kap_tnode **ret)
{
    const struct token tok = tp_next_nonspace(ps);
    *ret = NULL;
    switch (tok.kind) {
    case TK_WORD:
        *ret = tp_new_node(ps, KAP_N_FUNCTION, tok.pos);
        (*ret)->text = tok.text;
        (*ret)->fn = kap_tfn_find(tok.text, ps->t->flags);
        return (*ret)->fn ? KAP_OK : tp_fail(ps, "function \"%.*s\" not defined", KAP_STR_ARG(tok.text));
    case TK_DOT: *ret = tp_new_node(ps, KAP_N_DOT, tok.pos); return KAP_OK;
    case TK_NIL: *ret = tp_new_node(ps, KAP_N_NIL, tok.pos); return KAP_OK;
    case TK_VARIABLE:
        if (!is_declared(ps, tok.text))
            return tp_fail(ps, "undefined variable \"%.*s\"", KAP_STR_ARG(tok.text));
        *ret = tp_new_node(ps, KAP_N_VARIABLE, tok.pos);
        (*ret)->text = tok.text;
        return KAP_OK;
    case TK_FIELD:
        *ret = tp_new_node(ps, KAP_N_FIELD, tok.pos);
        add_path(ps, *ret, tok.text);
        return KAP_OK;
    case TK_BOOL:
    case TK_CHARACTER:
    case TK_NUMBER:
    case TK_STRING: return tp_parse_literal(ps, tok, ret);
    case TK_OPEN: return parse_parenthesized(ps, ret);
    default: tp_push_back(ps, tok); return KAP_OK;
    }
}

/* Parses a term and the fields that follow it, as in $x.Tags.host. Sets `*ret` to NULL if there is no term. */
static enum kap_status parse_operand(struct template_parser *ps, struct kap_tnode **ret)
{
    KAP_TRY(parse_term(ps, ret));
    struct kap_tnode *n = *ret;
    if (!n || tp_peek(ps).kind != TK_FIELD)
        return KAP_OK;
    if (n->kind == KAP_N_CONSTANT || n->kind == KAP_N_NIL || n->kind == KAP_N_DOT) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        KAP_AUTO_BUF struct kap_buf quoted = { 0 };
        kap_tnode_print(&text, n);
        kap_t_quote(&quoted, kap_buf_str(&text));
        return tp_fail(ps, "unexpected . after term %s", kap_buf_str(&quoted).p);
    }
    if (n->kind != KAP_N_FIELD && n->kind != KAP_N_VARIABLE) {
        *ret = tp_new_node(ps, KAP_N_CHAIN, n->pos);
        (*ret)->pipe = n;
    }
    (*ret)->pos = tp_peek(ps).pos; /* Go's error messages use the position of the first field after the term. */
    while (tp_peek(ps).kind == TK_FIELD)
        add_path(ps, *ret, tp_next(ps).text);
    return KAP_OK;
}

/* Parses the operands of one command. A following '|' is consumed, but "}}" and ')' are not. */
static enum kap_status parse_command(struct template_parser *ps, struct kap_tnode **ret)
{
    struct kap_tnode *cmd = tp_new_node(ps, KAP_N_COMMAND, tp_peek_nonspace(ps).pos);
    struct token tok;
    do {
        struct kap_tnode *arg = NULL;
        tp_peek_nonspace(ps);
        KAP_TRY(parse_operand(ps, &arg));
        if (arg)
            tp_add_item(ps, cmd, arg);
        if (cmd->nitems > KAP_T_MAX_ARGS)
            return tp_fail(ps, "more than %d arguments", KAP_T_MAX_ARGS);
        tok = tp_next(ps);
    } while (tok.kind == TK_SPACE);
    if (tok.kind == TK_RIGHT || tok.kind == TK_CLOSE)
        tp_push_back(ps, tok);
    else if (tok.kind != TK_PIPE)
        return tp_unexpected(ps, tok, "operand");
    if (cmd->nitems == 0)
        return tp_fail(ps, "empty command");
    *ret = cmd;
    return KAP_OK;
}

/* Parses the optional "$x :=" or "$x =" at the start of a pipeline, or "$k, $v :=" in a range. As in Go, an assignment
 * to an undeclared variable is not a parse error; it is only recorded as the template's `possible_error`. */
static enum kap_status parse_declarations(struct template_parser *ps, const char *context, struct kap_tnode *pipe)
{
    while (tp_peek_nonspace(ps).kind == TK_VARIABLE) {
        const struct token var = tp_next_nonspace(ps);
        const struct token after = tp_peek(ps);
        const struct token next_nonspace = tp_next_nonspace(ps);
        const bool comma = next_nonspace.kind == TK_CHAR && kap_str_is(next_nonspace.text, ",");
        if (next_nonspace.kind != TK_DECLARE && next_nonspace.kind != TK_ASSIGN && !comma) {
            tp_push_back(ps, next_nonspace);
            if (after.kind == TK_SPACE)
                tp_push_back(ps, after);
            tp_push_back(ps, var);
            return KAP_OK;
        }
        pipe->is_assignment = next_nonspace.kind == TK_ASSIGN;
        if (pipe->is_assignment && !is_declared(ps, var.text) && !ps->t->possible_error) {
            ps->t->possible_error = kap_arena_printf(ps->t->arena, "template: %s:%zu: undefined variable \"%.*s\"",
                                                     ps->t->name, kap_template_line(ps->t, var.pos),
                                                     KAP_STR_ARG(var.text));
            ps->t->error_pos = var.pos;
        }
        pipe->decl[pipe->ndecl++] = var.text;
        KAP_TRY(declare_variable(ps, var.text));
        if (!comma)
            return KAP_OK;
        if (strcmp(context, "range") != 0 || pipe->ndecl == 2)
            return tp_fail(ps, "too many declarations in %s", context);
        const enum token_kind then = tp_peek_nonspace(ps).kind;
        if (then != TK_VARIABLE && then != TK_RIGHT && then != TK_CLOSE)
            return tp_fail(ps, "range can only initialize variables");
    }
    return KAP_OK;
}

/* Fails if the pipeline is empty, or if it pipes a value into a constant, the dot or nil. */
static enum kap_status check_pipeline(struct template_parser *ps, const struct kap_tnode *pipe, const char *context)
{
    if (pipe->nitems == 0)
        return tp_fail(ps, "missing value for %s", context);
    for (size_t i = 1; i < pipe->nitems; i++) {
        const enum kap_tnode_kind first = pipe->items[i]->items[0]->kind;
        if (first == KAP_N_CONSTANT || first == KAP_N_DOT || first == KAP_N_NIL)
            return tp_fail(ps, "non executable command in pipeline stage %zu", i + 1);
    }
    return KAP_OK;
}

enum kap_status tp_parse_pipeline(struct template_parser *ps, const char *context, enum token_kind end,
                                  struct kap_tnode **ret)
{
    struct kap_tnode *pipe = tp_new_node(ps, KAP_N_PIPE, tp_peek_nonspace(ps).pos);
    KAP_TRY(parse_declarations(ps, context, pipe));
    for (;;) {
        const struct token tok = tp_next_nonspace(ps);
        if (tok.kind == end) {
            *ret = pipe;
            return check_pipeline(ps, pipe, context);
        }
        switch (tok.kind) {
        case TK_BOOL:
        case TK_CHARACTER:
        case TK_NUMBER:
        case TK_DOT:
        case TK_FIELD:
        case TK_WORD:
        case TK_NIL:
        case TK_STRING:
        case TK_VARIABLE:
        case TK_OPEN: {
            struct kap_tnode *cmd = NULL;
            tp_push_back(ps, tok);
            KAP_TRY(parse_command(ps, &cmd));
            tp_add_item(ps, pipe, cmd);
            break;
        }
        default: return tp_unexpected(ps, tok, context);
        }
    }
}
