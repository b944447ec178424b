/* A parser for TOML v1.0 (https://toml.io/en/v1.0.0), the format of kapacitor.conf. Like the parser of Kapacitor 1.5.7,
 * it also accepts leading zeros in numbers, and a trailing comma in an inline table. The result is a tree in which
 * every value has its line and column, so that messages about the configuration can point to it.
 *
 * The tree and its strings are allocated in the caller's arena. There is no global state, and a finished tree may be
 * read by any thread. */
#ifndef KAP_CONFIG_TOML_H
#define KAP_CONFIG_TOML_H

#include "base/error.h"
#include "base/memory/arena.h"

#define KAP_TOML_DEPTH 64 /* Limit of the nesting of arrays and tables, and of the parts of a dotted key. */

enum kap_toml_kind {
    KAP_TOML_STRING,
    KAP_TOML_INT,
    KAP_TOML_FLOAT,
    KAP_TOML_BOOL,
    KAP_TOML_TIME, /* A date or time. It is kept as text in `s`, because no configuration key has this type. */
    KAP_TOML_ARRAY,
    KAP_TOML_TABLE,
};

struct kap_toml;

/* One entry of a table. */
struct kap_toml_pair {
    struct kap_str key;
    int line, column; /* Position of the key in the text. */
    struct kap_toml *value;
};

/* A value. `kind` says which of the fields are used. */
struct kap_toml {
    enum kap_toml_kind kind;
    /* Start of the value, or of a table's header. Both count from 1. */
    int line, column;
    /* Text of a string, date or time. Integers are in `i`, floats in `f`, and booleans in `b`. */
    struct kap_str s;
    int64_t i;
    double f;
    bool b;
    /* The value was read from a secret's file (config/secrets.c), and must not be shown. The parser never sets this. */
    bool is_from_secret_file;
    /* Path of the secret's file. It is set only in the outermost value read from that file. */
    struct kap_str file;
    /* Items of an array, in order. */
    struct kap_toml **items;
    size_t nitems;
    /* The array was written as [[name]]. */
    bool is_table_array;
    /* Entries of a table, in order of appearance. */
    struct kap_toml_pair *pairs;
    size_t npairs;
    /* Hash index of a table with many entries, otherwise NULL. A slot has an index into `pairs` plus 1, or 0 if it is
     * free. */
    uint32_t *slots;
    size_t nslots;
    /* The table or array was written inline, so later lines may not extend it. */
    bool is_closed;
    /* The table had its own [header] or was created by a dotted key, so no later header may define it again. */
    bool is_defined;
};

/* Parses `text`, and sets *ret to its root table. `name` is the name of the text in messages, usually the file's path.
 * Invalid input returns KAP_EINVAL with a message such as "NAME:3:9: ...", and no partial tree. */
enum kap_status kap_toml_parse(struct kap_str text, const char *name, struct kap_arena *arena, struct kap_toml **ret,
                               struct kap_error *err);
/* Returns the value of a key, or NULL if the key is missing or `table` is not a table. */
struct kap_toml *kap_toml_get(const struct kap_toml *table, struct kap_str key);
/* Returns the name of a kind for messages, such as "integer" or "date or time". */
const char *kap_toml_kind_name(enum kap_toml_kind kind);

#endif
