/* Helpers of the InfluxQL parser, which parser.h describes: reading tokens, and reporting errors. The messages and
 * their positions match those of InfluxDB's parser, including its off-by-one positions. */
#include "lang/influxql/parser.h"

#include "base/memory/mem.h"

#include <ctype.h>

#define MAX_QUOTED_BYTES 300 /* Maximum length of a token that an error message quotes. */

void ql_parser_init(struct ql_parser *p, struct kap_str text, struct kap_arena *arena, struct kap_error *err)
{
    *p = (struct ql_parser){ .lexer = { .text = text, .arena = arena }, .arena = arena, .err = err };
}

/* --- Tokens --- */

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

/* --- Errors --- */

/* Returns true for strings and regular expressions, which InfluxDB's scanner reports one character before their
 * start. */
static bool is_reported_early(const struct ql_lexeme *t)
{
    return t->type == QL_STRING || t->type == QL_BADSTRING || t->type == QL_REGEX || t->type == QL_BADREGEX;
}

/* Returns true if InfluxDB's scanner counts the end of the text as one more character, given the text's last byte. It
 * does so if it has already read ahead to the end, to see whether a word or white space continues or a regular
 * expression follows. */
static bool is_eof_counted(char last)
{
    return isalpha((unsigned char)last) || isspace((unsigned char)last) || strchr("_\".,~", last);
}

struct ql_position ql_locate_token(const struct ql_parser *p, const struct ql_lexeme *t)
{
    const struct kap_str text = p->lexer.text;
    struct ql_position at = { 1, 1 }, before = at;
    for (size_t i = 0; i < t->pos && i < text.n; i++) {
        /* Skip UTF-8 continuation bytes, because positions count characters. */
        if (((unsigned char)text.p[i] & 0xC0) == 0x80)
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

/* Returns how an error message names a token: by its text, or by its type if it has no text. */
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
