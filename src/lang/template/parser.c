/* Helpers of the template parser, which parser.h describes: reading tokens with push-back, reporting errors with Go's
 * messages, and allocating the nodes of the syntax tree. internal.h declares kap_template_line() and
 * kap_template_column(), which convert an offset in the source to its line, counted from 1, and to the number of bytes
 * before it in that line. */
#include "lang/template/parser.h"
/* parser.h wraps these functions in macros for the static analyser. The macros must not apply to the definitions
 * below. */
#undef tp_fail
#undef tp_unexpected

/* --- Tokens --- */

struct token tp_next(struct template_parser *ps)
{
    if (ps->npushed_back > 0) {
        ps->token_pos = ps->pushed_back[--ps->npushed_back].pos;
        return ps->pushed_back[ps->npushed_back];
    }
    const struct token tok = kap_template_next_token(&ps->lexer);
    ps->read_pos = ps->token_pos = tok.pos;
    return tok;
}

void tp_push_back(struct template_parser *ps, struct token tok)
{
    ps->pushed_back[ps->npushed_back++] = tok;
}

struct token tp_peek(struct template_parser *ps)
{
    const struct token tok = tp_next(ps);
    tp_push_back(ps, tok);
    return tok;
}

struct token tp_next_nonspace(struct template_parser *ps)
{
    struct token tok = tp_next(ps);
    while (tok.kind == TK_SPACE)
        tok = tp_next(ps);
    return tok;
}

struct token tp_peek_nonspace(struct template_parser *ps)
{
    const struct token tok = tp_next_nonspace(ps);
    tp_push_back(ps, tok);
    return tok;
}

/* --- Error messages --- */

size_t kap_template_line(const struct kap_template *t, size_t pos)
{
    size_t line = 1;
    for (size_t i = 0; i < pos && i < t->text.n; i++)
        line += t->text.p[i] == '\n';
    return line;
}

size_t kap_template_column(const struct kap_template *t, size_t pos)
{
    size_t column = 0;
    while (column < pos && t->text.p[pos - column - 1] != '\n')
        column++;
    return column;
}

enum kap_status tp_fail(struct template_parser *ps, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&b, fmt, ap);
    va_end(ap);
    ps->t->error_pos = ps->token_pos;
    kap_fail(ps->err, KAP_EINVAL, "template: %s:%zu: %s", ps->t->name, kap_template_line(ps->t, ps->read_pos),
             kap_buf_str(&b).p);
    return KAP_EINVAL;
}

/* Reports the message of a TK_ERROR token. If the action began on an earlier line, the message names that line too. */
static enum kap_status report_lexer_error(struct template_parser *ps, struct token tok)
{
    const size_t line = ps->action_pos == TP_NO_ACTION ? 0 : kap_template_line(ps->t, ps->action_pos);
    if (line == 0 || line == kap_template_line(ps->t, tok.pos))
        return tp_fail(ps, "%.*s", KAP_STR_ARG(tok.text));
    return tp_fail(ps, "%.*s%s started at %s:%zu", KAP_STR_ARG(tok.text),
                   kap_str_has_suffix(tok.text, KAP_STR(" action")) ? "" : " in action", ps->t->name, line);
}

enum kap_status tp_unexpected(struct template_parser *ps, struct token tok, const char *context)
{
    if (tok.kind == TK_ERROR)
        return report_lexer_error(ps, tok);
    if (tok.kind == TK_EOF)
        return tp_fail(ps, "unexpected EOF in %s", context);
    if (tok.kind == TK_KEYWORD || tok.kind == TK_NIL || tok.kind == TK_DOT)
        return tp_fail(ps, "unexpected <%.*s> in %s", KAP_STR_ARG(tok.text), context);
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    const struct kap_tvalue text = kap_t_str(tok.text);
    kap_t_printf(&quoted, tok.text.n > 10 ? KAP_STR("%.10q...") : KAP_STR("%q"), &text, 1);
    return tp_fail(ps, "unexpected %s in %s", kap_buf_str(&quoted).p, context);
}

/* --- Nodes --- */

struct kap_tnode *tp_new_node(struct template_parser *ps, enum kap_tnode_kind kind, size_t pos)
{
    struct kap_tnode *n = KAP_ARENA_NEW(ps->t->arena, struct kap_tnode);
    n->kind = kind;
    n->pos = pos;
    return n;
}

void tp_add_item(struct template_parser *ps, struct kap_tnode *n, struct kap_tnode *item)
{
    n->items = KAP_ARENA_GROW(ps->t->arena, n->items, n->nitems);
    n->items[n->nitems++] = item;
}
