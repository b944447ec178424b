/* Implements the lexer of Go's text/template language, which lex.h describes, with Go's error messages. It alternates
 * between literal text and actions ("{{ .. }}"). Each lex function returns one token and moves `lx->at` past it;
 * `start` is the offset of the token's first byte. */
#include "lang/template/lex.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "lang/template/internal.h"

#include <stdio.h>

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Returns true if the unread input starts with `text`. */
static bool is_at(const struct lexer *lx, const char *text)
{
    return kap_str_has_prefix(kap_strn(lx->text.p + lx->at, lx->text.n - lx->at), kap_str(text));
}

/* Returns a token for the source from `start` to the current position. */
static struct token make_token(struct lexer *lx, enum token_kind kind, size_t start)
{
    return (struct token){ .kind = kind, .pos = start, .text = kap_strn(lx->text.p + start, lx->at - start) };
}

static struct token lex_error(struct lexer *lx, size_t pos, const char *message)
{
    lx->at = lx->text.n; /* No tokens follow an error. */
    lx->in_action = false;
    return (struct token){ .kind = TK_ERROR, .pos = pos, .text = kap_str(message) };
}

/* Returns an error token whose message ends with the character at the current position, as in: bad character U+0022
 * '"'. */
static struct token lex_bad_character(struct lexer *lx, size_t pos, const char *message)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    uint32_t rune = 0xfffd;
    (void)kap_utf8_decode(lx->text.p + lx->at, lx->text.n - lx->at, &rune);
    kap_t_printf(&b, KAP_STR("%#U"), &(struct kap_tvalue){ .kind = KAP_T_INT, .i = rune }, 1);
    (void)snprintf(lx->error_text, sizeof lx->error_text, "%s %s", message, kap_buf_str(&b).p);
    return lex_error(lx, pos, lx->error_text);
}

/* Returns true at "{{-" followed by white space, which trims the white space before the action. */
static bool is_at_trim_marker(const struct lexer *lx)
{
    return is_at(lx, "{{-") && lx->at + 3 < lx->text.n && is_space(lx->text.p[lx->at + 3]);
}

/* Skips the white space after an action that ended with " -}}". */
static void skip_trimmed(struct lexer *lx)
{
    if (!lx->trim_next)
        return;
    while (lx->at < lx->text.n && is_space(lx->text.p[lx->at]))
        lx->at++;
    lx->trim_next = false;
}

/* Reads literal text up to the next "{{". If there is none after trimming, returns TK_EOF, or an empty TK_LEFT which
 * tells the caller that an action comes next. */
static struct token lex_text(struct lexer *lx)
{
    skip_trimmed(lx);
    const size_t start = lx->at;
    while (lx->at < lx->text.n && !is_at(lx, "{{"))
        lx->at++;
    if (lx->at == lx->text.n && lx->at == start)
        return make_token(lx, TK_EOF, start);
    struct token text = make_token(lx, TK_TEXT, start);
    if (is_at_trim_marker(lx))
        while (text.text.n && is_space(text.text.p[text.text.n - 1]))
            text.text.n--;
    if (text.text.n)
        return text;
    if (lx->at == lx->text.n)
        return make_token(lx, TK_EOF, lx->at);
    return (struct token){ .kind = TK_LEFT };
}

/* Skips the comment action that begins at the current "{{". Returns false if the action is not a comment. If the
 * comment is malformed, returns true and sets `*error`. */
static bool skip_comment(struct lexer *lx, const char **error)
{
    size_t p = lx->at + (is_at_trim_marker(lx) ? 4 : 2);
    if (is_at_trim_marker(lx))
        while (p < lx->text.n && is_space(lx->text.p[p]))
            p++;
    if (p + 1 >= lx->text.n || lx->text.p[p] != '/' || lx->text.p[p + 1] != '*')
        return false;
    const char *end = memmem(lx->text.p + p, lx->text.n - p, "*/", 2);
    if (!end) {
        *error = "unclosed comment";
        return true;
    }
    lx->at = (size_t)(end - lx->text.p) + 2;
    if (lx->at < lx->text.n && is_space(lx->text.p[lx->at]) &&
        kap_str_has_prefix(kap_str_trim(kap_strn(lx->text.p + lx->at, lx->text.n - lx->at)), KAP_STR("-}}"))) {
        while (!is_at(lx, "-}}"))
            lx->at++;
        lx->at += 3;
        lx->trim_next = true;
    } else if (is_at(lx, "}}")) {
        lx->at += 2;
    } else {
        *error = "comment ends before closing delimiter";
    }
    return true;
}

/* Reads the "{{" that opens an action. If the action is a comment, skips all of it and returns an empty TK_TEXT. */
static struct token lex_left(struct lexer *lx)
{
    const char *error = NULL;
    const size_t start = lx->at;
    if (skip_comment(lx, &error))
        return error ? lex_error(lx, start, error) : (struct token){ .kind = TK_TEXT };
    lx->at += is_at_trim_marker(lx) ? 3 : 2;
    lx->in_action = true;
    lx->parens = 0;
    return make_token(lx, TK_LEFT, start);
}

/* Reads a string or character constant whose opening quote has been consumed. */
static struct token lex_quoted(struct lexer *lx, size_t start, char quote)
{
    const enum token_kind kind = quote == '\'' ? TK_CHARACTER : TK_STRING;
    for (; lx->at < lx->text.n; lx->at++) {
        const char c = lx->text.p[lx->at];
        if (c == quote) {
            lx->at++;
            return make_token(lx, kind, start);
        }
        if (c == '\n' && quote != '`')
            break;
        if (c == '\\' && quote != '`' && lx->at + 1 < lx->text.n && lx->text.p[lx->at + 1] != '\n')
            lx->at++;
    }
    return lex_error(lx, start,
                     quote == '`'   ? "unterminated raw quoted string"
                     : quote == '"' ? "unterminated quoted string"
                                    : "unterminated character constant");
}

/* Returns true if the next character may follow an identifier, field or variable. */
static bool is_at_word_end(const struct lexer *lx)
{
    if (lx->at >= lx->text.n || is_space(lx->text.p[lx->at]) || strchr(".,|:()", lx->text.p[lx->at]))
        return true;
    return is_at(lx, "}}");
}

static bool is_keyword(struct kap_str s)
{
    static const char *const words[] = { "block", "break", "continue", "define",   "else",
                                         "end",   "if",    "range",    "template", "with" };
    for (size_t i = 0; i < KAP_COUNT(words); i++)
        if (kap_str_is(s, words[i]))
            return true;
    return false;
}

static void skip_word(struct lexer *lx)
{
    while (lx->at < lx->text.n && is_identifier_char(lx->text.p[lx->at]))
        lx->at++;
}

/* Reads the rest of a field, variable or identifier. An identifier (TK_WORD) may turn out to be a keyword, a boolean or
 * nil. */
static struct token lex_word(struct lexer *lx, size_t start, enum token_kind kind)
{
    skip_word(lx);
    if (!is_at_word_end(lx))
        return lex_bad_character(lx, start, "bad character");
    struct token tok = make_token(lx, kind, start);
    if (kind != TK_WORD)
        return tok;
    if (is_keyword(tok.text))
        tok.kind = TK_KEYWORD;
    else if (kap_str_is(tok.text, "true") || kap_str_is(tok.text, "false"))
        tok.kind = TK_BOOL;
    else if (kap_str_is(tok.text, "nil"))
        tok.kind = TK_NIL;
    return tok;
}

/* Consumes the next byte if it is in `set`, and returns whether it was. */
static bool accept(struct lexer *lx, const char *set)
{
    const bool found = lx->at < lx->text.n && lx->text.p[lx->at] && strchr(set, lx->text.p[lx->at]);
    lx->at += found;
    return found;
}

/* Consumes a number in Go's syntax. Returns false if a letter or another identifier character follows it directly. */
static bool scan_number(struct lexer *lx)
{
    const char *digits = "0123456789_", *exponent = "eE";
    accept(lx, "+-");
    if (accept(lx, "0")) {
        if (accept(lx, "xX")) {
            digits = "0123456789abcdefABCDEF_";
            exponent = "pP";
        } else if (accept(lx, "oO") || accept(lx, "bB")) {
            digits = (lx->text.p[lx->at - 1] | 0x20) == 'o' ? "01234567_" : "01_";
            exponent = "";
        }
    }
    while (accept(lx, digits))
        ;
    if (accept(lx, "."))
        while (accept(lx, digits))
            ;
    if (accept(lx, exponent)) {
        accept(lx, "+-");
        while (accept(lx, "0123456789_"))
            ;
    }
    accept(lx, "i");
    const bool letter = lx->at < lx->text.n && is_identifier_char(lx->text.p[lx->at]);
    lx->at += letter;
    return !letter;
}

/* Reads a number. Go's complex numbers, such as "1+2i", are accepted as one token too, although the parser then rejects
 * them. */
static struct token lex_number(struct lexer *lx, size_t start)
{
    lx->at = start;
    const bool is_valid = scan_number(lx);
    const bool has_second_part = is_valid && lx->at < lx->text.n && strchr("+-", lx->text.p[lx->at]) &&
                                 lx->text.p[lx->at];
    if (is_valid && (!has_second_part || (scan_number(lx) && lx->text.p[lx->at - 1] == 'i')))
        return make_token(lx, TK_NUMBER, start);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_t_quote(&b, kap_strn(lx->text.p + start, lx->at - start));
    (void)snprintf(lx->error_text, sizeof lx->error_text, "bad number syntax: %s", kap_buf_str(&b).p);
    return lex_error(lx, start, lx->error_text);
}

/* Ends the action at its closing delimiter, which has `n` bytes: "}}", or "-}}" to trim the following text. */
static struct token lex_right(struct lexer *lx, size_t start, size_t n)
{
    lx->at = start + n;
    if (lx->parens > 0)
        return lex_error(lx, start, "unclosed left paren");
    lx->in_action = false;
    lx->trim_next = n == 3;
    return make_token(lx, TK_RIGHT, start);
}

/* Reads white space in an action, or the "-}}" that follows it. */
static struct token lex_space(struct lexer *lx)
{
    const size_t start = lx->at;
    while (lx->at < lx->text.n && is_space(lx->text.p[lx->at]))
        lx->at++;
    if (is_at(lx, "-}}"))
        return lex_right(lx, lx->at, 3);
    return make_token(lx, TK_SPACE, start);
}

/* Reads the operator or punctuation that begins with `c`, which has been consumed. */
static struct token lex_symbol(struct lexer *lx, size_t start, char c)
{
    switch (c) {
    case '|': return make_token(lx, TK_PIPE, start);
    case '=': return make_token(lx, TK_ASSIGN, start);
    case '(': lx->parens++; return make_token(lx, TK_OPEN, start);
    case ')': lx->parens--; return make_token(lx, TK_CLOSE, start);
    case ':':
        if (lx->at == lx->text.n || lx->text.p[lx->at] != '=')
            return lex_error(lx, start, "expected :=");
        lx->at++;
        return make_token(lx, TK_DECLARE, start);
    default:
        if (c >= ' ' && c < 0x7f)
            return make_token(lx, TK_CHAR, start);
        lx->at = start;
        return lex_bad_character(lx, start, "unrecognized character in action:");
    }
}

/* Reads the next token inside an action. */
static struct token lex_action(struct lexer *lx)
{
    const size_t start = lx->at;
    if (is_at(lx, "}}"))
        return lex_right(lx, start, 2);
    if (lx->at == lx->text.n)
        return lex_error(lx, start, "unclosed action");
    const char c = lx->text.p[lx->at];
    const char next = lx->at + 1 < lx->text.n ? lx->text.p[lx->at + 1] : 0;
    if (is_space(c))
        return lex_space(lx);
    lx->at++;
    if (c == '"' || c == '`' || c == '\'')
        return lex_quoted(lx, start, c);
    if (c == '$')
        return lex_word(lx, start, TK_VARIABLE);
    if (c == '.' && lx->at < lx->text.n && !(next >= '0' && next <= '9'))
        return is_at_word_end(lx) ? make_token(lx, TK_DOT, start) : lex_word(lx, start, TK_FIELD);
    if (c == '.' || c == '+' || c == '-' || (c >= '0' && c <= '9'))
        return lex_number(lx, start);
    if (is_identifier_char(c))
        return lex_word(lx, start, TK_WORD);
    return lex_symbol(lx, start, c);
}

struct token kap_template_next_token(struct lexer *lx)
{
    if (lx->in_action)
        return lex_action(lx);
    for (;;) {
        if (!lx->trim_next && is_at(lx, "{{")) {
            const struct token left = lex_left(lx);
            if (left.kind != TK_TEXT)
                return left;
            continue; /* A comment was skipped. */
        }
        const struct token text = lex_text(lx);
        if (text.kind != TK_LEFT)
            return text;
    }
}
