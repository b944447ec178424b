/* Implements the parsing of command-line flags in the syntax of Go's package flag. flags.h describes the syntax and the
 * functions. */
#include "client/command_line/flags.h"

#include "base/memory/mem.h"
#include "client/output/terminal.h"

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

const struct kap_flag *kap_flags_find(const struct kap_flag *flags, const char *name, size_t n)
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

/* Fails with a message that suggests the most similar flag. A single letter is similar to any other, and gets none. */
static enum kap_status report_unknown_flag(const struct kap_flag *flags, struct kap_str unknown, struct kap_error *err)
{
    KAP_AUTO_FREE char *name = kap_strndup(unknown.p, unknown.n);
    const char *names[32] = { 0 };
    size_t n = 0;
    for (; n < KAP_COUNT(names) && flags[n].kind != KAP_FLAG_END; n++)
        names[n] = flags[n].name;
    const int closest = unknown.n > 1 ? kap_closest(name, names, n) : -1;
    if (closest < 0)
        return kap_fail(err, KAP_EINVAL, "flag provided but not defined: -%s", name);
    return kap_fail(err, KAP_EINVAL, "flag provided but not defined: -%s, did you mean -%s?", name, names[closest]);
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
        const struct kap_flag *f = kap_flags_find(flags, name, length);
        if (f == NULL)
            return report_unknown_flag(flags, kap_strn(name, length), err);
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
        const struct kap_flag *own_flag = own ? kap_flags_find(own, name, length) : NULL;
        const struct kap_flag *f = own_flag ? own_flag : kap_flags_find(shared, name, length);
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
    enum { COLUMN = 23 };
    for (; flags->kind != KAP_FLAG_END; flags++) {
        KAP_AUTO_FREE char *name = kap_asprintf("  -%s%s ", flags->name, flags->kind == KAP_FLAG_BOOL ? "" : " VALUE");
        kap_buf_addf(out, "%-*s", COLUMN, name);
        kap_terminal_add_wrapped(out, flags->doc, COLUMN);
    }
}
