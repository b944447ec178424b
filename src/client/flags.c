/* Implements the parsing of command-line flags in the syntax of Go's package flag. flags.h describes the syntax and the
 * functions. */
#include "client/flags.h"

#include "base/mem.h"

bool kap_flags_parse_bool(const char *s, bool *ret)
{
    static const char *const yes[] = { "1", "t", "T", "true", "TRUE", "True" };
    static const char *const no[] = { "0", "f", "F", "false", "FALSE", "False" };
    for (size_t i = 0; i < KAP_COUNT(yes); i++) {
        if (strcmp(s, yes[i]) == 0 || strcmp(s, no[i]) == 0) {
            *ret = strcmp(s, yes[i]) == 0;
            return true;
        }
    }
    return false;
}

bool kap_flags_is_help(const char *arg)
{
    return strcmp(arg, "-h") == 0 || strcmp(arg, "-help") == 0 || strcmp(arg, "--help") == 0;
}

/* Returns the flag whose name is the first `n` bytes of `name`, or NULL. */
static const struct kap_flag *find_flag(const struct kap_flag *flags, const char *name, size_t n)
{
    for (; flags->kind != KAP_FLAG_END; flags++) {
        if (strlen(flags->name) == n && memcmp(flags->name, name, n) == 0)
            return flags;
    }
    return NULL;
}

/* Stores `value` in the flag's variable, or appends it if the variable is a list. */
static enum kap_status set_flag(const struct kap_flag *f, const char *value, struct kap_error *err)
{
    if (f->kind == KAP_FLAG_BOOL) {
        if (!kap_flags_parse_bool(value, f->value))
            return kap_fail(err, KAP_EINVAL, "invalid boolean value \"%s\" for -%s", value, f->name);
    } else if (f->kind == KAP_FLAG_STRING) {
        *(const char **)f->value = value;
    } else {
        struct kap_flag_list *list = f->value;
        if (list->n == KAP_COUNT(list->v))
            return kap_fail(err, KAP_ELIMIT, "flag -%s is given more than %zu times", f->name, KAP_COUNT(list->v));
        list->v[list->n++] = value;
    }
    return KAP_OK;
}

enum kap_status kap_flags_parse(const struct kap_flag *flags, char **args, size_t n, size_t *ret, struct kap_error *err)
{
    size_t i = 0;
    while (i < n && args[i][0] == '-' && args[i][1] != '\0') {
        if (strcmp(args[i], "--") == 0) {
            i++;
            break;
        }
        const char *name = args[i] + (args[i][1] == '-' ? 2 : 1);
        const size_t length = strcspn(name, "=");
        const struct kap_flag *f = find_flag(flags, name, length);
        if (f == NULL)
            return kap_fail(err, KAP_EINVAL, "flag provided but not defined: -%.*s", (int)length, name);
        i++;
        if (name[length] == '=')
            KAP_TRY(set_flag(f, name + length + 1, err));
        else if (f->kind == KAP_FLAG_BOOL)
            KAP_TRY(set_flag(f, "true", err));
        else if (i == n)
            return kap_fail(err, KAP_EINVAL, "flag needs an argument: -%s", f->name);
        else
            KAP_TRY(set_flag(f, args[i++], err));
    }
    *ret = i;
    return KAP_OK;
}

enum kap_status kap_flags_take(const struct kap_flag *flags, char **args, size_t *n, struct kap_error *err)
{
    size_t kept = 0;
    for (size_t i = 0, used; i < *n; i += used) {
        KAP_TRY(kap_flags_parse(flags, args + i, *n - i, &used, err));
        const bool has_double_dash = used > 0 && strcmp(args[i + used - 1], "--") == 0;
        if (used == 0)
            used = 1;
        else if (!has_double_dash)
            continue;
        const size_t from = has_double_dash ? i + used : i, to = has_double_dash ? *n : i + 1;
        for (size_t k = from; k < to; k++)
            args[kept++] = args[k];
        if (has_double_dash)
            break;
    }
    *n = kept;
    return KAP_OK;
}

enum kap_status kap_flags_take_shared(const struct kap_flag *shared, const struct kap_flag *own, char **args, size_t *n,
                                      struct kap_error *err)
{
    size_t kept = 0;
    for (size_t i = 0, words; i < *n; i += words) {
        const char *name = args[i][0] == '-' ? args[i] + (args[i][1] == '-' ? 2 : 1) : "";
        const size_t length = strcspn(name, "=");
        const struct kap_flag *own_flag = own ? find_flag(own, name, length) : NULL;
        const struct kap_flag *f = own_flag ? own_flag : find_flag(shared, name, length);
        const bool has_value_arg = f && f->kind != KAP_FLAG_BOOL && !name[length] && i + 1 < *n;
        words = strcmp(args[i], "--") == 0 ? *n - i : has_value_arg ? 2 : 1;
        if (f && !own_flag) {
            KAP_TRY(kap_flags_parse(shared, args + i, words, &words, err));
        } else {
            memmove(args + kept, args + i, words * sizeof *args);
            kept += words;
        }
    }
    *n = kept;
    return KAP_OK;
}

void kap_flags_print(const struct kap_flag *flags, struct kap_buf *out)
{
    for (; flags->kind != KAP_FLAG_END; flags++)
        kap_buf_addf(out, "  -%s%s\n\t%s\n", flags->name, flags->kind == KAP_FLAG_BOOL ? "" : " string", flags->doc);
}
