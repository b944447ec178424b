#include "lang/influxql/parser.h"

#include "base/mem.h"

#include <ctype.h>

#define MAX_QUOTED_BYTES 300 /* of what was found, in messages */

void ql_parser_init(struct ql_parser *p, struct kap_str text, struct kap_arena *arena, struct kap_error *err)
{
    *p = (struct ql_parser){ .lexer = { .text = text, .arena = arena }, .arena = arena, .err = err };
}

/* ---- tokens ---- */

struct ql_lexeme ql_peek(const struct ql_parser *p)
{
    return ql_lex(&p->lexer);
}

struct ql_lexeme ql_next(struct ql_parser *p)
{
    const struct ql_lexeme t = ql_peek(p);
    p->lexer.pos = t.end;
    return t;
}

bool ql_accept(struct ql_parser *p, enum ql_token type)
{
    const struct ql_lexeme t = ql_peek(p);
    if (t.type != type)
        return false;
    p->lexer.pos = t.end;
    return true;
}

bool ql_is_keyword(const struct ql_lexeme *t, const char *keyword)
{
    return t->type == QL_KEYWORD && strcmp(t->keyword, keyword) == 0;
}

bool ql_accept_keyword(struct ql_parser *p, const char *keyword)
{
    const struct ql_lexeme t = ql_peek(p);
    if (!ql_is_keyword(&t, keyword))
        return false;
    p->lexer.pos = t.end;
    return true;
}

bool ql_expect_keyword(struct ql_parser *p, const char *keyword)
{
    const struct ql_lexeme t = ql_next(p);
    return ql_is_keyword(&t, keyword) || ql_fail_unexpected(p, &t, keyword);
}

/* ---- failures ---- */

/* InfluxDB's scanner places what is quoted one character before it begins. */
static bool is_reported_early(const struct ql_lexeme *t)
{
    return t->type == QL_STRING || t->type == QL_BADSTRING || t->type == QL_REGEX || t->type == QL_BADREGEX;
}

/* InfluxDB's scanner counts the end of the text as a character if it has read it before: to see whether a word or
 * white space continues, or whether a regex follows. */
static bool is_eof_counted(char last)
{
    return isalpha((unsigned char)last) || isspace((unsigned char)last) || strchr("_\".,~", last);
}

struct ql_position ql_locate_token(const struct ql_parser *p, const struct ql_lexeme *t)
{
    const struct kap_str text = p->lexer.text;
    struct ql_position at = { 1, 1 }, before = at;
    for (size_t i = 0; i < t->pos && i < text.n; i++) {
        if (((unsigned char)text.p[i] & 0xC0) == 0x80) /* characters, not bytes */
            continue;
        before = at;
        at = text.p[i] == '\n' ? (struct ql_position){ at.line + 1, 1 }
                               : (struct ql_position){ at.line, at.character + 1 };
    }
    if (t->type == QL_EOF && text.n && is_eof_counted(text.p[text.n - 1]))
        at.character++;
    return is_reported_early(t) ? before : at;
}

void *ql_fail(struct ql_parser *p, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    if (p->status == KAP_OK)
        p->status = kap_vfail(p->err, KAP_EINVAL, fmt, ap);
    va_end(ap);
    return NULL;
}

void *ql_fail_at(struct ql_parser *p, enum kap_status status, const struct ql_lexeme *t, const char *message)
{
    const struct ql_position at = ql_locate_token(p, t);
    if (p->status == KAP_OK)
        p->status = kap_fail(p->err, status, "%s at line %d, char %d", message, at.line, at.character);
    return NULL;
}

static struct kap_str describe_token(const struct ql_lexeme *t)
{
    static const char *const names[] = {
        [QL_ILLEGAL] = "ILLEGAL",
        [QL_EOF] = "EOF",
        [QL_IDENT] = "IDENT",
        [QL_NUMBER] = "NUMBER",
        [QL_INTEGER] = "INTEGER",
        [QL_DURATION] = "DURATIONVAL",
        [QL_STRING] = "STRING",
        [QL_BADSTRING] = "BADSTRING",
        [QL_BADESCAPE] = "BADESCAPE",
        [QL_PARAM] = "BOUNDPARAM",
        [QL_REGEX] = "REGEX",
        [QL_BADREGEX] = "BADREGEX",
        [QL_OPERATOR] = "",
        [QL_LPAREN] = "(",
        [QL_RPAREN] = ")",
        [QL_COMMA] = ",",
        [QL_COLON] = ":",
        [QL_DOUBLECOLON] = "::",
        [QL_SEMICOLON] = ";",
        [QL_DOT] = ".",
        [QL_KEYWORD] = "",
    };
    return t->text.n ? kap_utf8_cut(t->text, MAX_QUOTED_BYTES) : kap_str(names[t->type]);
}

void *ql_fail_unexpected(struct ql_parser *p, const struct ql_lexeme *t, const char *expected)
{
    const struct ql_position at = ql_locate_token(p, t);
    const struct kap_str found = describe_token(t);
    return ql_fail(p, "found %.*s, expected %s at line %d, char %d", KAP_STR_ARG(found), expected, at.line,
                   at.character);
}
