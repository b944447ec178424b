/* Parses the command-line flags of the programs in cmd/, in the syntax of Go's package flag, which users of Kapacitor
 * 1.x know: -name value, -name=value, or only -name for a boolean. Two dashes are the same as one, and the argument
 * "--" ends the flags.
 *
 * A program describes its flags in an array of `struct kap_flag`. Parsed strings point into the argument vector. There
 * is no global state. */
#ifndef KAP_CLIENT_FLAGS_H
#define KAP_CLIENT_FLAGS_H

#include "base/containers/buf.h"
#include "base/error.h"

/* The type of the variable that a flag sets. */
enum kap_flag_kind {
    /* Marks the end of an array of flags. */
    KAP_FLAG_END,
    /* The variable is a `const char *`. */
    KAP_FLAG_STRING,
    /* The variable is a `bool`. */
    KAP_FLAG_BOOL,
    /* The variable is a `struct kap_flag_list`, and the flag may be repeated. */
    KAP_FLAG_LIST,
};

/* The values of a repeated flag, in the order given. */
struct kap_flag_list {
    const char *v[256];
    size_t n;
};

struct kap_flag {
    enum kap_flag_kind kind;
    /* The name without its dash. */
    const char *name;
    /* Address of the variable to set. The variable is unchanged if the flag is not given. */
    void *value;
    /* The description in help texts. */
    const char *doc;
    /* The verbs to which this description applies, separated by spaces, or NULL for all. A flag whose meaning depends
     * on the verb has an entry for each meaning, and all of them set the same variable. */
    const char *verbs;
};

/* Returns true if the argument is -h, -help or --help. */
bool kap_flags_is_help(const char *arg);
/* Parses the flags at the start of the `n` arguments, up to "--" or the first argument that is not a flag. Sets `*ret`
 * to the number of arguments consumed. Fails with KAP_EINVAL and a message such as "flag provided but not defined:
 * -x". */
enum kap_status kap_flags_parse(const struct kap_flag *flags, char **args, size_t n, size_t *ret,
                                struct kap_error *err);
/* Like kap_flags_parse(), but also accepts flags between and after the other arguments, up to "--". The other arguments
 * are moved to the front of `args`, and `*n` becomes their number. */
enum kap_status kap_flags_take(const struct kap_flag *flags, char **args, size_t *n, struct kap_error *err);
/* Parses the `shared` flags, which apply to all commands of a program, and removes them from `args`, updating `*n`. All
 * other arguments stay. `own` describes the command's own flags, so that their values are not mistaken for shared
 * flags; it may be NULL. */
enum kap_status kap_flags_take_shared(const struct kap_flag *shared, const struct kap_flag *own, char **args, size_t *n,
                                      struct kap_error *err);
/* Returns the flag whose name is the first `n` bytes of `name`, or NULL. */
const struct kap_flag *kap_flags_find(const struct kap_flag *flags, const char *name, size_t n);
/* Appends the help text: the name of each flag, and its description beside it. */
void kap_flags_print(const struct kap_flag *flags, struct kap_buf *out);
/* Parses a boolean as Go does: "1", "t", "true", "0", "f", "false" and their capitalised forms. Returns false if `s` is
 * none of these. */
bool kap_flags_parse_bool(const char *s, bool *ret);

#endif
