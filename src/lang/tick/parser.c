/* The basic operations of the TICKscript parser, which parser.h describes: reading tokens with a lookahead of two,
 * recording the first error, and allocating tree nodes. The grammar itself is in parse.c, expr.c and literal.c. */
#include "lang/tick/parser.h"

#include "base/memory/mem.h"

#include <stdio.h>

/* Number of bytes that an error message quotes on each side of the start of an unexpected token. */
#define QUOTE_BYTES 10

void tick_parser_init(struct tick_parser *p, struct kap_str text, struct kap_arena *arena,
                      struct kap_tick_regexes *regexes, struct kap_error *err)
{
    *p = (struct tick_parser){ .arena = arena, .regexes = regexes, .err = err };
    kap_lexer_init(&p->lexer, text, arena);
    p->text = p->lexer.text;
}

/* --- Tokens --- */

const struct kap_tick_token *tick_peek_at(struct tick_parser *p, int k)
{
    while (p->nlookahead <= k)
        p->lookahead[p->nlookahead++] = kap_lexer_next(&p->lexer);
    return &p->lookahead[k];
}

const struct kap_tick_token *tick_peek(struct tick_parser *p)
{
    return tick_peek_at(p, 0);
}

/* A comment that no tree node has taken from the previous token moves on to this one, so that formatting does not lose
 * it. */
struct kap_tick_token tick_next(struct tick_parser *p)
{
    (void)tick_peek(p);
    const struct kap_comment *untaken = p->last.comment;
    p->last = p->lookahead[0];
    p->lookahead[0] = p->lookahead[1];
    p->nlookahead--;
    p->last.comment = kap_comment_join(p->arena, untaken, p->last.comment);
    return p->last;
}

const struct kap_comment *tick_take_comment(struct tick_parser *p)
{
    const struct kap_comment *c = p->last.comment;
    p->last.comment = NULL;
    return c;
}

/* --- Errors --- */

/* Returns the text around the offset `at` for an error message: up to QUOTE_BYTES on each side, within the same
 * line. */
static struct kap_str get_text_around(struct kap_str text, size_t at)
{
    size_t from = at > QUOTE_BYTES ? at - QUOTE_BYTES : 0;
    const char *newline = memrchr(text.p + from, '\n', at - from);
    if (newline)
        from = (size_t)(newline + 1 - text.p);
    while (from < at && ((unsigned char)text.p[from] & 0xC0) == 0x80) /* Do not start inside a UTF-8 character. */
        from++;
    const struct kap_str near = kap_utf8_cut(kap_strn(text.p + from, text.n - from), at + QUOTE_BYTES - from);
    newline = memchr(text.p + at, '\n', near.n - (at - from));
    return newline ? kap_strn(near.p, (size_t)(newline - near.p)) : near;
}

void *tick_fail_unexpected(struct tick_parser *p, const struct kap_tick_token *t, const char *expected)
{
    if (p->status != KAP_OK)
        return NULL;
    const struct kap_str near = get_text_around(p->text, t->pos);
    const struct kap_str name = t->type == KAP_TOKEN_ERROR ? t->text : kap_str(kap_token_name(t->type, t->op));
    p->status = kap_fail(p->err, KAP_EINVAL, "parser: unexpected %.*s line %d char %d in \"%.*s\". expected: %s",
                         KAP_STR_ARG(name), t->line, t->character, KAP_STR_ARG(near), expected);
    return NULL;
}

void *tick_fail(struct tick_parser *p, enum kap_status status)
{
    if (p->status == KAP_OK) {
        p->status = status;
        (void)kap_wrap(p->err, "parser");
    }
    return NULL;
}

void *tick_fail_too_deep(struct tick_parser *p, const struct kap_tick_token *t, int limit)
{
    return tick_fail(p, kap_fail(p->err, KAP_ELIMIT, "expression is nested more than %d levels deep line %d char %d",
                                 limit, t->line, t->character));
}

bool tick_expect(struct tick_parser *p, enum kap_token_type type)
{
    const struct kap_tick_token t = tick_next(p);
    if (t.type == type)
        return true;
    char quoted[32];
    (void)snprintf(quoted, sizeof quoted, "\"%s\"", kap_token_name(type, KAP_OP_NONE));
    tick_fail_unexpected(p, &t, quoted);
    return false;
}

/* --- Tree nodes --- */

struct kap_expr *tick_new_expr(struct tick_parser *p, enum kap_expr_kind kind, const struct kap_tick_token *at)
{
    struct kap_expr *e = KAP_ARENA_NEW(p->arena, struct kap_expr);
    e->kind = kind;
    e->line = at->line;
    e->character = at->character;
    e->depth = 1;
    return e;
}

struct kap_expr *tick_check_depth(struct tick_parser *p, struct kap_expr *e)
{
    if (e->depth <= KAP_TICK_DEPTH)
        return e;
    const struct kap_tick_token at = { .line = e->line, .character = e->character };
    return tick_fail_too_deep(p, &at, KAP_TICK_DEPTH);
}
