/* What reading and printing the configuration share. */
#ifndef KAP_CONFIG_INTERNAL_H
#define KAP_CONFIG_INTERNAL_H

#include "config/config.h"

struct kap_config_state { /* a section and its elements */
    const struct kap_section *def;
    size_t n, cap;
    void *elements;                        /* n structs of def->size */
    const struct kap_toml ***given_values; /* [element][property]: what was given; NULL: the default */
    bool is_given;
};

struct kap_config {
    struct kap_arena *arena;
    const char *path;
    const char *const *env; /* while loading */
    bool *env_used;         /* for each of these: its value was asked for */
    struct kap_config_state *states;
    size_t nstates, states_cap;
    struct kap_config_note *notes;
    size_t nnotes, notes_cap;
};

struct kap_config_state *kap_config_find_section(const struct kap_config *c, struct kap_str section); /* NULL: none */
const struct kap_prop *kap_config_find_prop(const struct kap_section *def, struct kap_str key);       /* NULL: none */
/* One more element, with its defaults. */
void kap_config_add_element(struct kap_config *c, struct kap_config_state *s);
/* read.c: likewise, for one that the file or the API lists; `alone`: the file lists no other. */
void kap_config_add_listed_element(struct kap_config *c, struct kap_config_state *s, bool is_only_one);
/* Puts all that the file says into the sections. */
enum kap_status kap_config_read(struct kap_config *c, const struct kap_toml *root, struct kap_error *err);
/* values.c: sets one key of an element; the message says what the value must be. */
enum kap_status kap_config_set(const struct kap_prop *p, void *element, const struct kap_toml *v,
                               struct kap_arena *arena, struct kap_error *err);
/* check.c: is an element sound, and has it all that it needs? */
enum kap_status kap_config_check(const struct kap_section *def, const void *element, struct kap_error *err);
/* Notes a hostname that others cannot use: a URL, or "host:port". */
void kap_config_note_bad_hostname(struct kap_config *c);
/* Are all of them, and do they go together? `strict`: notes are errors. */
enum kap_status kap_config_check_all(const struct kap_config *c, bool strict, struct kap_error *err);
/* secrets.c: whether its value may stand in a file; the option that a key such as "password-file" is the file of; NULL: none. */
bool kap_config_accepts_file(const struct kap_prop *p);
const struct kap_prop *kap_config_find_file_prop(const struct kap_section *def, struct kap_str key);
enum kap_status kap_config_read_secret(const struct kap_config *c, const struct kap_prop *p,
                                       const struct kap_toml *path, struct kap_toml **ret, struct kap_error *err);
/* redact.c: is this entry of a table, a header, a secret? */
bool kap_config_is_secret_header(const struct kap_prop *table, struct kap_str name);
/* The entries of two tables; of those of one name that of `b`, which is the result when `a` is no table. */
struct kap_toml *kap_config_merge_tables(struct kap_arena *arena, const struct kap_toml *a, struct kap_toml *b);
/* check.c: notes what will not work though it is sound. */
void kap_config_precheck(struct kap_config *c);
/* unknown_keys.c */
void kap_config_add_note(struct kap_config *c, enum kap_log_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* "'url' in section [slack]" */
const char *kap_config_describe_key(const struct kap_config *c, const struct kap_section *def, struct kap_str key);
/* `off`: the whole section has no effect, so there is no problem. */
void kap_config_note_unknown_key(struct kap_config *c, const struct kap_section *def, const struct kap_toml_pair *pair,
                                 bool is_disabled);
void kap_config_note_unknown_section(struct kap_config *c, const struct kap_toml_pair *pair);
bool kap_config_is_table_disabled(const struct kap_toml *section);
/* Of a section: true as well where there is no such switch. */
bool kap_config_is_on(const struct kap_section *def, const void *element, const char *option);
/* print.c: a line of TOML; nothing for a table that was not given. */
void kap_config_print_key(struct kap_buf *out, const struct kap_prop *p, const void *element,
                          const struct kap_toml *given);
/* environment.c */
enum { KAP_CONFIG_MAX_ELEMENTS = 10000 };
enum kap_status kap_config_apply_environment(struct kap_config *c, struct kap_error *err);
/* NULL: not set, or empty, as NAME=${UNSET} leaves it; while loading */
const char *kap_config_getenv(const struct kap_config *c, const char *name);
size_t kap_config_count_props(const struct kap_section *def); /* how many there are */
void *kap_config_element_at(const struct kap_config_state *s, size_t i);
struct kap_str *kap_config_subtable_name(const struct kap_config_state *s, size_t i); /* of a keyed section's element */

#endif
