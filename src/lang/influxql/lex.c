/* The lexer of InfluxQL, which follows InfluxDB's scanner. The lexer never advances by itself: it returns the token at
 * its position, and the parser consumes it. Each static lex_*() function gets a token `t` whose start offset is set,
 * and returns it completed.
 *
 * ast.h declares the tokens and the exported functions. ql_lex() returns the next token. ql_lex_regex() is for places
 * where a '/' starts a regular expression; it returns that, or QL_EOF if no '/' comes next. ql_find_keyword() returns a
 * reserved word in upper case or NULL, and ql_op_text() the spelling of an operator. */
#include "base/memory/mem.h"
#include "lang/influxql/ast.h"

static const char *const keywords[] = {
    "ALL",           "ALTER",        "ANALYZE",     "AND",          "ANY",         "AS",       "ASC",
    "BEGIN",         "BY",           "CARDINALITY", "CONTINUOUS",   "CREATE",      "DATABASE", "DATABASES",
    "DEFAULT",       "DELETE",       "DESC",        "DESTINATIONS", "DIAGNOSTICS", "DISTINCT", "DROP",
    "DURATION",      "END",          "EVERY",       "EXACT",        "EXPLAIN",     "FALSE",    "FIELD",
    "FOR",           "FROM",         "GRANT",       "GRANTS",       "GROUP",       "GROUPS",   "IN",
    "INF",           "INSERT",       "INTO",        "KEY",          "KEYS",        "KILL",     "LIMIT",
    "MEASUREMENT",   "MEASUREMENTS", "NAME",        "OFFSET",       "ON",          "OR",       "ORDER",
    "PASSWORD",      "POLICIES",     "POLICY",      "PRIVILEGES",   "QUERIES",     "QUERY",    "READ",
    "REPLICATION",   "RESAMPLE",     "RETENTION",   "REVOKE",       "SELECT",      "SERIES",   "SET",
    "SHARD",         "SHARDS",       "SHOW",        "SLIMIT",       "SOFFSET",     "STATS",    "SUBSCRIPTION",
    "SUBSCRIPTIONS", "TAG",          "TO",          "TRUE",         "USER",        "USERS",    "VALUES",
    "WHERE",         "WITH",         "WRITE",
};

const char *ql_find_keyword(struct kap_str word)
{
    for (size_t i = 0; i < KAP_COUNT(keywords); i++) {
        if (kap_str_is_nocase(word, keywords[i]))
            return keywords[i];
    }
    return NULL;
}

const char *ql_op_text(enum ql_op op)
{
    static const char *const texts[] = {
        [QL_ADD] = "+",    [QL_SUB] = "-",        [QL_MUL] = "*",   [QL_DIV] = "/",  [QL_MOD] = "%", [QL_BITAND] = "&",
        [QL_BITOR] = "|",  [QL_BITXOR] = "^",     [QL_AND] = "AND", [QL_OR] = "OR",  [QL_EQ] = "=",  [QL_NEQ] = "!=",
        [QL_MATCH] = "=~", [QL_NOT_MATCH] = "!~", [QL_LT] = "<",    [QL_LTE] = "<=", [QL_GT] = ">",  [QL_GTE] = ">=",
    };
    return texts[op];
}

/* Returns the byte at `pos`, or 0 past the end of the text. */
static uint8_t byte_at(const struct ql_lexer *l, size_t pos)
{
    return pos < l->text.n ? (uint8_t)l->text.p[pos] : 0;
}

static bool is_letter(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_word_char(uint8_t c)
{
    return is_letter(c) || is_digit(c) || c == '_';
}

/* Returns 2 if the two bytes of the micro sign (U+00B5), which durations may contain, are at `pos`. Otherwise returns
 * 0. */
static size_t micro_sign_length(const struct ql_lexer *l, size_t pos)
{
    return byte_at(l, pos) == 0xC2 && byte_at(l, pos + 1) == 0xB5 ? 2 : 0;
}

static size_t skip_whitespace(const struct ql_lexer *l, size_t pos)
{
    while (byte_at(l, pos) == ' ' || byte_at(l, pos) == '\t' || byte_at(l, pos) == '\n' || byte_at(l, pos) == '\r')
        pos++;
    return pos;
}

/* Returns the offset after any white space and comments at `pos`. It stops at a block comment that is not closed. */
static size_t skip_space_and_comments(const struct ql_lexer *l, size_t pos)
{
    for (;;) {
        const size_t from = pos;
        pos = skip_whitespace(l, pos);
        if (byte_at(l, pos) == '-' && byte_at(l, pos + 1) == '-') {
            while (pos < l->text.n && byte_at(l, pos) != '\n')
                pos++;
        } else if (byte_at(l, pos) == '/' && byte_at(l, pos + 1) == '*') {
            const char *end = memmem(l->text.p + pos + 2, l->text.n - pos - 2, "*/", 2);
            if (!end)
                return pos;
            pos = (size_t)(end - l->text.p) + 2;
        }
        if (pos == from)
            return pos;
    }
}

/* Returns `t` with its type set, and a length of `width` bytes. */
static struct ql_lexeme finish_token(struct ql_lexeme t, enum ql_token type, size_t width)
{
    t.type = type;
    t.end = t.pos + width;
    return t;
}

static struct ql_lexeme finish_operator(struct ql_lexeme t, enum ql_op op, size_t width)
{
    t.op = op;
    t.text = kap_str(ql_op_text(op));
    return finish_token(t, QL_OPERATOR, width);
}

/* Returns the text from `pos` to `end` with its backslash escapes decoded. If `escaped` is not 0, only a backslash
 * before that character is an escape. With `newlines`, \n becomes a newline. The text is copied only if it has a
 * backslash, because the parser reads each token several times. */
static struct kap_str unescape(const struct ql_lexer *l, size_t pos, size_t end, uint8_t escaped, bool newlines)
{
    const struct kap_str raw = kap_strn(l->text.p + pos, end - pos);
    if (!memchr(raw.p, '\\', raw.n))
        return raw;
    char *out = kap_arena_raw(l->arena, raw.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < raw.n; i++) {
        if (raw.p[i] != '\\' || i + 1 == raw.n || (escaped && (uint8_t)raw.p[i + 1] != escaped)) {
            out[n++] = raw.p[i];
            continue;
        }
        i++;
        out[n++] = newlines && raw.p[i] == 'n' ? '\n' : raw.p[i];
    }
    return kap_strn(out, n);
}

/* Reads a string in single quotes or an identifier in double quotes. The only valid escapes are \n, \\, \" and \'. */
static struct ql_lexeme lex_quoted(const struct ql_lexer *l, struct ql_lexeme t, enum ql_token type)
{
    const uint8_t quote = byte_at(l, t.pos);
    size_t pos = t.pos + 1;
    for (; pos < l->text.n && byte_at(l, pos) != '\n'; pos++) {
        if (byte_at(l, pos) == quote) {
            t.text = unescape(l, t.pos + 1, pos, 0, true);
            return finish_token(t, type, pos + 1 - t.pos);
        }
        if (byte_at(l, pos) != '\\')
            continue;
        const uint8_t c = byte_at(l, ++pos);
        if (c != 'n' && c != '\\' && c != '"' && c != '\'') {
            t.text = kap_strn(l->text.p + pos - 1, KAP_MIN(2, l->text.n - (pos - 1)));
            t.pos = pos;
            return finish_token(t, QL_BADESCAPE, 0);
        }
    }
    t.text = unescape(l, t.pos + 1, pos, 0, true);
    return finish_token(t, QL_BADSTRING, pos - t.pos);
}

/* Reads an identifier, a keyword, or the operator AND or OR. */
static struct ql_lexeme lex_word(const struct ql_lexer *l, struct ql_lexeme t)
{
    size_t end = t.pos;
    while (is_word_char(byte_at(l, end)))
        end++;
    /* InfluxDB drops a word that directly precedes a quote: a"b" is the identifier b, and FROM"db" has no keyword. */
    if (byte_at(l, end) == '"') {
        struct ql_lexeme name = lex_quoted(l, (struct ql_lexeme){ .pos = end, .space_before = t.space_before },
                                           QL_IDENT);
        if (name.type == QL_IDENT)
            name.pos = t.pos;
        return name;
    }
    t.text = kap_strn(l->text.p + t.pos, end - t.pos);
    t = finish_token(t, QL_IDENT, end - t.pos);
    t.keyword = ql_find_keyword(t.text);
    if (!t.keyword)
        return t;
    t.text = kap_str(t.keyword);
    t.type = QL_KEYWORD;
    if (kap_str_is(t.text, "AND") || kap_str_is(t.text, "OR")) {
        t.type = QL_OPERATOR;
        t.op = t.text.n == 3 ? QL_AND : QL_OR;
    }
    return t;
}

/* Reads an integer, a number with a decimal point, or a duration such as 10m. */
static struct ql_lexeme lex_number(const struct ql_lexer *l, struct ql_lexeme t)
{
    size_t end = t.pos;
    enum ql_token type = QL_INTEGER;
    while (is_digit(byte_at(l, end)))
        end++;
    t.text = kap_strn(l->text.p + t.pos, end - t.pos);
    if (byte_at(l, end) == '.') {
        type = QL_NUMBER;
        end++;
        if (is_digit(byte_at(l, end))) {
            while (is_digit(byte_at(l, end)))
                end++;
            t.text.n = end - t.pos;
        }
    } else if (is_letter(byte_at(l, end)) || micro_sign_length(l, end)) {
        type = QL_DURATION;
        while (is_letter(byte_at(l, end)) || is_digit(byte_at(l, end)) || micro_sign_length(l, end))
            end += micro_sign_length(l, end) ? 2 : 1;
        t.text.n = end - t.pos;
    }
    return finish_token(t, type, end - t.pos);
}

/* Returns the character at the token's position as a QL_ILLEGAL token. */
static struct ql_lexeme lex_illegal(const struct ql_lexer *l, struct ql_lexeme t)
{
    uint32_t rune;
    size_t width = kap_utf8_decode(l->text.p + t.pos, l->text.n - t.pos, &rune);
    if (width == 0)
        width = 1;
    t.text = kap_strn(l->text.p + t.pos, width);
    return finish_token(t, QL_ILLEGAL, width);
}

/* Reads an operator or a punctuation mark. */
static struct ql_lexeme lex_symbol(const struct ql_lexer *l, struct ql_lexeme t)
{
    const uint8_t next = byte_at(l, t.pos + 1);
    switch (byte_at(l, t.pos)) {
    case '.': return finish_token(t, QL_DOT, 1);
    case '+': return finish_operator(t, QL_ADD, 1);
    case '-': return finish_operator(t, QL_SUB, 1);
    case '*': return finish_operator(t, QL_MUL, 1);
    case '/': return finish_operator(t, QL_DIV, 1);
    case '%': return finish_operator(t, QL_MOD, 1);
    case '&': return finish_operator(t, QL_BITAND, 1);
    case '|': return finish_operator(t, QL_BITOR, 1);
    case '^': return finish_operator(t, QL_BITXOR, 1);
    case '=': return next == '~' ? finish_operator(t, QL_MATCH, 2) : finish_operator(t, QL_EQ, 1);
    case '!':
        if (next == '=' || next == '~')
            return finish_operator(t, next == '=' ? QL_NEQ : QL_NOT_MATCH, 2);
        break;
    case '>': return next == '=' ? finish_operator(t, QL_GTE, 2) : finish_operator(t, QL_GT, 1);
    case '<':
        if (next == '>')
            return finish_operator(t, QL_NEQ, 2);
        return next == '=' ? finish_operator(t, QL_LTE, 2) : finish_operator(t, QL_LT, 1);
    case '(': return finish_token(t, QL_LPAREN, 1);
    case ')': return finish_token(t, QL_RPAREN, 1);
    case ',': return finish_token(t, QL_COMMA, 1);
    case ';': return finish_token(t, QL_SEMICOLON, 1);
    case ':': return next == ':' ? finish_token(t, QL_DOUBLECOLON, 2) : finish_token(t, QL_COLON, 1);
    default: break;
    }
    return lex_illegal(l, t);
}

struct ql_lexeme ql_lex(const struct ql_lexer *l)
{
    struct ql_lexeme t = { .pos = skip_space_and_comments(l, l->pos) };
    t.space_before = t.pos > l->pos;
    const uint8_t c = byte_at(l, t.pos);
    if (t.pos >= l->text.n)
        return finish_token(t, QL_EOF, 0);
    if (c == '/' && byte_at(l, t.pos + 1) == '*')
        return finish_token(t, QL_ILLEGAL, l->text.n - t.pos);
    if (is_letter(c) || c == '_')
        return lex_word(l, t);
    if (is_digit(c) || (c == '.' && is_digit(byte_at(l, t.pos + 1))))
        return lex_number(l, t);
    if (c == '"')
        return lex_quoted(l, t, QL_IDENT);
    if (c == '\'')
        return lex_quoted(l, t, QL_STRING);
    if (c == '$') {
        size_t end = t.pos + 1;
        while (is_word_char(byte_at(l, end)))
            end++;
        t.text = kap_strn(l->text.p + t.pos, end - t.pos);
        return finish_token(t, QL_PARAM, end - t.pos);
    }
    return lex_symbol(l, t);
}

struct ql_lexeme ql_lex_regex(const struct ql_lexer *l)
{
    struct ql_lexeme t = { .pos = skip_whitespace(l, l->pos), .type = QL_EOF };
    if (byte_at(l, t.pos) != '/')
        return t;
    for (size_t pos = t.pos + 1; pos < l->text.n && byte_at(l, pos) != '\n'; pos++) {
        if (byte_at(l, pos) == '/') {
            t.text = unescape(l, t.pos + 1, pos, '/', false);
            return finish_token(t, QL_REGEX, pos + 1 - t.pos);
        }
        if (byte_at(l, pos) == '\\' && byte_at(l, pos + 1) == '/')
            pos++;
    }
    return finish_token(t, QL_BADREGEX, 0);
}
