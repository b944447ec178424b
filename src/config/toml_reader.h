/* The internals of the TOML parser (config/toml.h): its cursor in the text, and the helpers that toml.c, toml_reader.c,
 * toml_string.c, toml_scalar.c and toml_tree.c share. A reader exists for one call of kap_toml_parse(). */
#ifndef KAP_CONFIG_TOML_READER_H
#define KAP_CONFIG_TOML_READER_H

#include "config/toml.h"

struct toml_reader {
    /* The next byte to read, the end of the text, and the start of the current line. */
    const char *p, *end, *line_start;
    /* Number of the current line, from 1. */
    int line;
    /* Nesting depth of the value being read. */
    int depth;
    /* Name of the text in error messages. */
    const char *name;
    /* Owns the tree that is built. */
    struct kap_arena *arena;
    struct kap_error *err;
};

/* --- Characters, lines, comments and errors (toml_reader.c) --- */

/* Returns the current column in bytes, from 1. */
int toml_column(const struct toml_reader *r);
char toml_peek(const struct toml_reader *r); /* Returns the next byte, or '\0' at the end of the text. */
/* Returns whether the text continues with `s`. */
bool toml_looking_at(const struct toml_reader *r, const char *s);
/* Skips spaces and tabs. */
void toml_skip_blanks(struct toml_reader *r);
bool toml_skip_newline(struct toml_reader *r); /* Skips one line end. Returns false if the reader is not at one. */
/* Skips a comment, if one starts here, but not its line end. Fails if it has a control character. */
enum kap_status toml_skip_comment(struct toml_reader *r);
/* Skips blanks, comments and line ends, which may appear inside arrays and between statements. */
enum kap_status toml_skip_space(struct toml_reader *r);
/* Returns whether `c` is a control character that strings and comments may not contain. */
bool toml_is_control(char c);

/* Sets the reader's error to "NAME:LINE:COLUMN: message". */
void toml_fail_at(struct toml_reader *r, int line, int column, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Sets an error such as "expected a key, got '='" at the current position. `fmt` describes what was expected. */
void toml_expected(struct toml_reader *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* These macros set the error like the functions above, and evaluate to KAP_EINVAL. TOML_FAIL() uses the current
 * position. */
#define TOML_FAIL_AT(r, line, column, ...) (toml_fail_at((r), (line), (column), __VA_ARGS__), KAP_EINVAL)
#define TOML_FAIL(r, ...) TOML_FAIL_AT((r), (r)->line, toml_column(r), __VA_ARGS__)
#define TOML_EXPECTED(r, ...) (toml_expected((r), __VA_ARGS__), KAP_EINVAL)

static inline bool toml_is_digit(char c)
{
    return c >= '0' && c <= '9';
}
static inline bool toml_is_alnum(char c)
{
    return toml_is_digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
}

/* Returns whether `c` may appear in a key without quotes. */
static inline bool toml_is_bare(char c)
{
    return toml_is_alnum(c) || c == '_' || c == '-';
}

/* --- Strings and other scalars (toml_string.c, toml_scalar.c) --- */

/* Reads a string into the arena, with its escapes resolved. The reader must be at the opening quote. If `multiline` is
 * true, three quotes start a multi-line string; that is not allowed in keys. */
enum kap_status toml_read_string(struct toml_reader *r, bool multiline, struct kap_str *ret);
/* Reads a number, boolean, date or time, and sets the kind and value of `v`. */
enum kap_status toml_read_scalar(struct toml_reader *r, struct kap_toml *v);

/* --- Building the tree (toml_tree.c) --- */

/* One part of a dotted key, with its position in the text. */
struct toml_key {
    struct kap_str name;
    int line, column;
};

/* Allocates a value whose line and column are the reader's current position. */
struct kap_toml *toml_new(const struct toml_reader *r, enum kap_toml_kind kind);
/* Appends `item` to `array`, whose list of items grows in `arena`. */
void toml_add_item(struct kap_arena *arena, struct kap_toml *array, struct kap_toml *item);
/* Appends an entry to a table, which must not have this key yet. */
void toml_add_pair(struct kap_arena *arena, struct kap_toml *table, const struct toml_key *key, struct kap_toml *value);

#endif
