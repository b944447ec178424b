/* The representation of a configuration, and the functions that the files of src/config share to load, check, override
 * and print it. Other modules use config/config.h.
 *
 * An element is one instance of a section's struct, and a property (struct kap_prop) describes one of its keys. A note
 * is a finding that does not prevent the start. Values from all sources are first converted to TOML values (struct
 * kap_toml). Only the thread that is building a configuration may modify it. */
#ifndef KAP_CONFIG_INTERNAL_H
#define KAP_CONFIG_INTERNAL_H

#include "config/config.h"
#include "config/secret_files.h"

/* One section of a configuration, with its elements. */
struct kap_config_state {
    /* The static description of the section. */
    const struct kap_section *def;
    /* Number of elements, and the capacity of the two arrays below. */
    size_t n, cap;
    /* Array of structs of def->size bytes each. */
    void *elements;
    /* The TOML value that set each key, indexed by [element][property]. It is NULL where the key has its default. */
    const struct kap_toml ***given_values;
    /* The indexes of the elements in byte order of their names, once the configuration is complete. */
    const size_t *by_name;
    /* The file, the environment or an override has set this section. */
    bool is_given;
};

struct kap_config {
    /* Owns the strings and TOML values. */
    struct kap_arena *arena;
    /* Path of the file that was read, or NULL. */
    const char *path;
    /* The files from which secrets were read, as a list in the arena. */
    const struct kap_secret_file *secret_files;
    /* NULL-terminated list of "NAME=value". Set only while loading. */
    const char *const *env;
    /* For each entry of `env`, whether it has been looked up. */
    bool *env_used;
    /* All known sections. */
    struct kap_config_state *states;
    size_t nstates, states_cap;
    struct kap_config_note *notes;
    size_t nnotes, notes_cap;
};

/* Returns the section with this name, ignoring case, or NULL. */
struct kap_config_state *kap_config_find_section(const struct kap_config *c, struct kap_str section);
/* Returns the property for a key, or NULL. If none matches exactly, case, '-' and '_' are ignored. */
const struct kap_prop *kap_config_find_prop(const struct kap_section *def, struct kap_str key);
/* Appends an element with the defaults. */
void kap_config_add_element(struct kap_config *c, struct kap_config_state *s);
/* Appends an element that the user has listed in the file, the environment or the API. If the section has a default
 * element, the new one does not inherit the defaults of the keys "default" and "url", nor that of "enabled" unless
 * `is_only_one` is true. */
void kap_config_add_listed_element(struct kap_config *c, struct kap_config_state *s, bool is_only_one);
/* Sets `by_name` in the sections that lack it. Call it when all elements have their names. */
void kap_config_sort_elements(struct kap_config *c);
/* Copies the values of the parsed file into the sections, and adds default elements for the sections that it lacks. */
enum kap_status kap_config_read(struct kap_config *c, const struct kap_toml *root, struct kap_error *err);
/* Sets one key of an element from a TOML value. The error message says which type of value is expected. */
enum kap_status kap_config_set(const struct kap_prop *p, void *element, const struct kap_toml *v,
                               struct kap_arena *arena, struct kap_error *err);
/* Validates one element: its required keys, the section's check(), and that its TLS files are readable. */
enum kap_status kap_config_check(const struct kap_section *def, const void *element, struct kap_error *err);
/* Adds a note if `hostname` is not a plain host name, but for example a URL or "host:port". */
void kap_config_note_bad_hostname(struct kap_config *c);
/* Validates all enabled elements, and the rules that span several elements or sections. With `strict`, it also fails if
 * there are notes. */
enum kap_status kap_config_check_all(const struct kap_config *c, bool strict, struct kap_error *err);
/* Returns whether the key KEY may be given as KEY-file, the path of a file that contains its value. */
bool kap_config_accepts_file(const struct kap_prop *p);
/* For a key such as "password-file", returns the property of "password". Returns NULL for other keys. */
const struct kap_prop *kap_config_find_file_prop(const struct kap_section *def, struct kap_str key);
/* Reads the value of property `p` from the file at `path`, and allocates it in the configuration's arena. */
enum kap_status kap_config_read_secret(struct kap_config *c, const struct kap_prop *p, const struct kap_toml *path,
                                       struct kap_toml **ret, struct kap_error *err);
/* Returns whether the entry `name` of a table is a header with a credential, whose value must not be shown. */
bool kap_config_is_secret_header(const struct kap_prop *table, struct kap_str name);
/* Returns a new table with the entries of `a` and `b`; for equal keys, `b` wins. Returns `b` itself unless both are
 * tables. `a` may be NULL. */
struct kap_toml *kap_config_merge_tables(struct kap_arena *arena, const struct kap_toml *a, struct kap_toml *b);
/* Adds notes about settings that are valid, but have no effect or will fail at run time. */
void kap_config_precheck(struct kap_config *c);
/* Adds a note with a formatted text. */
void kap_config_add_note(struct kap_config *c, enum kap_log_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns a text that names the key in messages, such as "'url' in section [slack]". It is allocated in the
 * configuration's arena. */
const char *kap_config_describe_key(const struct kap_config *c, const struct kap_section *def, struct kap_str key);
/* Adds a note about an unknown key, and suggests a similar one. It is a warning, unless `is_disabled` says that the
 * section is disabled. */
void kap_config_note_unknown_key(struct kap_config *c, const struct kap_section *def, const struct kap_toml_pair *pair,
                                 bool is_disabled);
/* Adds a warning about a section that has no description. An unsupported section of Kapacitor 1.x gets none if it is
 * empty or disabled. */
void kap_config_note_unknown_section(struct kap_config *c, const struct kap_toml_pair *pair);
/* Returns whether the TOML table has `enabled = false`. */
bool kap_config_is_table_disabled(const struct kap_toml *section);
/* Returns the value of a boolean key such as "enabled", or true if the section has no such key. */
bool kap_config_is_on(const struct kap_section *def, const void *element, const char *option);
/* Appends the TOML line "key = value". Appends nothing for a table property whose `given` value is NULL. */
void kap_config_print_key(struct kap_buf *out, const struct kap_prop *p, const void *element,
                          const struct kap_toml *given);
/* Limit of the elements of a section, and of the items of a list that is set by environment variables. */
enum { KAP_CONFIG_MAX_ELEMENTS = 10000 };

/* Sets keys from the KAPACITOR_ variables, and adds notes about those that match no key. */
enum kap_status kap_config_apply_environment(struct kap_config *c, struct kap_error *err);
/* Returns the value of an environment variable, and marks it as used. Returns NULL if it is unset, or empty as after
 * NAME=${UNSET}. May be called only while loading. */
const char *kap_config_getenv(const struct kap_config *c, const char *name);
size_t kap_config_count_props(const struct kap_section *def); /* Returns the number of properties of a section. */
/* Returns the struct of the section's element `i`. The index is not checked. */
void *kap_config_element_at(const struct kap_config_state *s, size_t i);
/* Returns the field of element `i` that holds the NAME of a keyed section, such as [udf.functions.NAME]. */
struct kap_str *kap_config_subtable_name(const struct kap_config_state *s, size_t i);

#endif
