/* Shows users where a TICKscript error is. Given the script and the error message, kap_tick_error_excerpt() prints the
 * line with a caret, and kap_tick_find_mistake() returns the range for an editor (both in tick.h). They also propose
 * corrections for syntax from other languages, such as && for AND. A parameter `at` is a byte offset in the line. */
#include "base/containers/buf.h"
#include "lang/lambda/regex.h"
#include "lang/tick/lex.h"
#include "lang/tick/tick.h"

#include <stdio.h>

#define EXCERPT_BYTES 160 /* Maximum number of bytes shown of a long line. */

/* If `*p` starts with `word` and a number, stores the number in `ret`, advances `*p` past it, and returns true. */
static bool parse_number_after(const char **p, const char *word, int *ret)
{
    const size_t n = strlen(word);
    if (strncmp(*p, word, n) != 0)
        return false;
    int v = 0;
    const char *s = *p + n;
    if (*s < '0' || *s > '9')
        return false;
    for (; *s >= '0' && *s <= '9' && v < 100000000; s++)
        v = v * 10 + (*s - '0');
    *p = s;
    *ret = v;
    return true;
}

/* Extracts the first "line N char M" from a message. Returns false if there is none, or if a number is 0. */
static bool find_position(const char *message, int *line, int *character)
{
    for (const char *p = message; (p = strstr(p, "line ")) != NULL; p++) {
        const char *q = p;
        int l, c;
        if (!parse_number_after(&q, "line ", &l) || !parse_number_after(&q, " char ", &c))
            continue;
        if (l == 0 || c == 0)
            return false;
        *line = l;
        *character = c;
        return true;
    }
    return false;
}

/* If the message is about an invalid regex, finds its position, which the text of Kapacitor 1.5.7 does not include. It
 * is the first regex of the script that does not compile, because the parser stops there. */
static bool find_invalid_regex(struct kap_str script, const char *message, int *line, int *character)
{
    if (!strstr(message, "parser: error parsing regexp"))
        return false;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_lexer lexer;
    kap_lexer_init(&lexer, script, arena);
    while (!lexer.done) {
        const struct kap_tick_token t = kap_lexer_next(&lexer);
        struct kap_regex *regex = NULL;
        if (t.type == KAP_TOKEN_REGEX && kap_regex_new(kap_strn(t.text.p + 1, t.text.n - 2), &regex, NULL) != KAP_OK) {
            *line = t.line;
            *character = t.character;
            return true;
        }
        kap_regex_unref(regex);
    }
    return false;
}

/* Stores the line with this number, counted from 1, in `ret`. Returns false if the script is shorter. */
static bool find_line(struct kap_str script, int line, struct kap_str *ret)
{
    while (--line > 0) {
        const char *newline = memchr(script.p, '\n', script.n);
        if (!newline)
            return false;
        script.n -= (size_t)(newline + 1 - script.p);
        script.p = newline + 1;
    }
    const char *end = memchr(script.p, '\n', script.n);
    *ret = kap_strn(script.p, end ? (size_t)(end - script.p) : script.n);
    return true;
}

static bool is_word_char(char c)
{
    return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_';
}

/* Spellings from other languages, and their equivalents in TICKscript. */
static const struct spelling {
    const char *foreign, *tickscript;
} spellings[] = {
    { "&&", "AND" }, { "||", "OR" }, { "and", "AND" },   { "or", "OR" },       { "not", "!" },
    { "=", "==" },   { "#", "//" },  { "true", "TRUE" }, { "false", "FALSE" },
};

/* Returns the entry of `spellings` whose foreign spelling starts at `at`, or NULL. */
static const struct spelling *find_foreign_spelling(struct kap_str line, size_t at)
{
    for (size_t i = 0; i < sizeof spellings / sizeof *spellings; i++) {
        const size_t n = strlen(spellings[i].foreign);
        const bool is_word = is_word_char(spellings[i].foreign[0]);
        if (at + n <= line.n && memcmp(line.p + at, spellings[i].foreign, n) == 0 &&
            !(is_word && at + n < line.n && is_word_char(line.p[at + n])))
            return &spellings[i];
    }
    return NULL;
}

/* Returns true if `at` is the second character of "<>", SQL's operator for "not equal". */
static bool is_sql_not_equal(struct kap_str line, size_t at)
{
    return at > 0 && at < line.n && line.p[at] == '>' && line.p[at - 1] == '<';
}

/* Returns advice if the text at `at` is syntax of another language, and NULL otherwise. The advice is either a whole
 * phrase or, if it has no space, only the correct spelling. */
static const char *advise_on_foreign_syntax(struct kap_str line, size_t at)
{
    const bool follows_digit = at > 0 && at < line.n && line.p[at - 1] >= '0' && line.p[at - 1] <= '9';
    if (follows_digit && strchr("eE_", line.p[at]))
        return "numbers are written in full: 1000.0";
    if (is_sql_not_equal(line, at))
        return "did you mean !=?";
    const struct spelling *spelling = find_foreign_spelling(line, at);
    return spelling ? spelling->tickscript : NULL;
}

/* Returns the length of the word, quoted string or symbol that starts at `at`. A method name includes its leading
 * operator. */
static size_t measure_token(struct kap_str line, size_t at)
{
    const char c = at < line.n ? line.p[at] : ' ';
    const char *end = c == '\'' || c == '"' ? memchr(line.p + at + 1, c, line.n - at - 1) : NULL;
    if (end)
        return (size_t)(end + 1 - line.p) - at;
    size_t to = at + (c == '|' || c == '.' || c == '@');
    while (to < line.n && is_word_char(line.p[to]))
        to++;
    return to > at ? to - at : 1;
}

/* Returns the replacement that a hint proposes, such as "|from" for "did you mean |from(..)?", or "" if there is
 * none. */
static struct kap_str extract_suggestion(const char *hint)
{
    static const char before[] = "did you mean ";
    const char *from = strstr(hint, before);
    if (!from)
        return KAP_STR("");
    from += sizeof before - 1;
    from += *from == '"';
    return kap_strn(from, strcspn(from, "(\"?"));
}

void kap_tick_find_mistake(struct kap_str script, const char *message, const struct kap_tick_hint *hint,
                           struct kap_tick_mistake *ret)
{
    struct kap_str line;
    *ret = (struct kap_tick_mistake){ .line = hint->line, .character = hint->character };
    if ((!find_invalid_regex(script, message, &ret->line, &ret->character) &&
         !find_position(message, &ret->line, &ret->character) && ret->line == 0) ||
        !find_line(script, ret->line, &line) || ret->character < 1 || (size_t)ret->character > line.n + 1) {
        ret->line = ret->character = 0;
        return;
    }
    size_t at = (size_t)ret->character - 1;
    struct kap_str correction = extract_suggestion(hint->text);
    const struct spelling *spelling = strstr(message, "parser: unexpected ") ? find_foreign_spelling(line, at) : NULL;
    ret->length = measure_token(line, at);
    if (correction.n && !is_word_char(correction.p[0]) && at > 0 && is_word_char(line.p[at])) {
        at--; /* The correction begins with an operator, so the range must include the one before the name. */
        ret->length++;
    } else if (spelling) {
        correction = kap_str(spelling->tickscript);
        ret->length = strlen(spelling->foreign);
    } else if (is_sql_not_equal(line, at)) {
        correction = KAP_STR("!=");
        at--;
        ret->length = 2;
    }
    ret->character = (int)at + 1;
    (void)snprintf(ret->correction, sizeof ret->correction, "%.*s", KAP_STR_ARG(correction));
}

bool kap_tick_error_excerpt(struct kap_buf *out, struct kap_str script, const char *message,
                            const struct kap_tick_hint *hint)
{
    int line = hint ? hint->line : 0, character = hint ? hint->character : 0;
    struct kap_str text;
    if ((!find_invalid_regex(script, message, &line, &character) && !find_position(message, &line, &character) &&
         line == 0) ||
        !find_line(script, line, &text) || (size_t)character > text.n + 1)
        return false;
    size_t from = 0;
    const size_t at = (size_t)character - 1;
    if (at > EXCERPT_BYTES / 2)
        from = at - EXCERPT_BYTES / 2;
    while (from > 0 && ((unsigned char)text.p[from] & 0xC0) == 0x80) /* Do not start inside a UTF-8 character. */
        from--;
    const struct kap_str shown = kap_utf8_cut(kap_strn(text.p + from, text.n - from), EXCERPT_BYTES);
    kap_buf_addf(out, "%5d | %.*s\n      | ", line, KAP_STR_ARG(shown));
    for (size_t i = from; i < at; i++) {
        const unsigned char c = (unsigned char)text.p[i];
        if ((c & 0xC0) != 0x80) /* Pad with one column for each character, and keep tabs. */
            kap_buf_addc(out, c == '\t' ? '\t' : ' ');
    }
    kap_buf_adds(out, "^\n");
    const char *advice = strstr(message, "parser: unexpected ") ? advise_on_foreign_syntax(text, at) : NULL;
    if (advice)
        kap_buf_addf(out, strchr(advice, ' ') ? "      %s\n" : "      did you mean %s?\n", advice);
    return true;
}
