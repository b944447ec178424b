/* What the files of the TOML reader share. Internal to them. */
#ifndef KAP_CONFIG_TOML_READER_H
#define KAP_CONFIG_TOML_READER_H

#include "config/toml.h"

struct toml_reader {
    const char *p, *end, *line_start;
    int line;
    int depth;
    const char *name;
    struct kap_arena *arena;
    struct kap_error *err;
};

/* --- toml_reader.c: characters, lines, comments, and what is wrong with them --- */

int toml_column(const struct toml_reader *r);
char toml_peek(const struct toml_reader *r); /* '\0' at the end */
bool toml_looking_at(const struct toml_reader *r, const char *s);
void toml_skip_blanks(struct toml_reader *r);
bool toml_skip_newline(struct toml_reader *r); /* steps over a line end; false: there is none here */
enum kap_status toml_skip_comment(struct toml_reader *r);
/* Blanks, comments and line ends, as they may stand inside arrays and between statements. */
enum kap_status toml_skip_space(struct toml_reader *r);
bool toml_is_control(char c); /* that a text may not hold */

void toml_fail_at(struct toml_reader *r, int line, int column, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void toml_expected(struct toml_reader *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
#define TOML_FAIL_AT(r, line, column, ...) (toml_fail_at((r), (line), (column), __VA_ARGS__), KAP_EINVAL)
#define TOML_FAIL(r, ...) TOML_FAIL_AT((r), (r)->line, toml_column(r), __VA_ARGS__)
#define TOML_EXPECTED(r, ...) (toml_expected((r), __VA_ARGS__), KAP_EINVAL) /* "expected a key, got '='" */

static inline bool toml_is_digit(char c)
{
    return c >= '0' && c <= '9';
}
static inline bool toml_is_alnum(char c)
{
    return toml_is_digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
}
static inline bool toml_is_bare(char c) /* of keys without quotes */
{
    return toml_is_alnum(c) || c == '_' || c == '-';
}

/* --- toml_string.c, toml_scalar.c --- */

/* At a quote. `multi`: three of them begin a text of several lines. */
enum kap_status toml_read_string(struct toml_reader *r, bool multiline, struct kap_str *ret);
/* A number, a boolean, a date or a time: sets the kind of v and its value. */
enum kap_status toml_read_scalar(struct toml_reader *r, struct kap_toml *v);

/* --- toml_tree.c --- */

struct toml_key {
    struct kap_str name;
    int line, column;
};
struct kap_toml *toml_new(const struct toml_reader *r, enum kap_toml_kind kind); /* it stands where the reader is */
void toml_add_item(struct kap_arena *arena, struct kap_toml *array, struct kap_toml *item);
void toml_add_pair(struct kap_arena *arena, struct kap_toml *table, const struct toml_key *key, struct kap_toml *value);

#endif
