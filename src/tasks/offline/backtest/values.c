/* Chooses the alternative values of one var with which a backtest also runs the script under test. They are the values
 * that the user gave, such as "warn=78,80", or else a few values around the first alert threshold of the script.
 * internal.h describes the exported functions. */
#include "tasks/offline/backtest/internal.h"

#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#define VALUES_PER_SIDE 2 /* Number of values that are tried on each side of a threshold. */
/* Maximum number of values that the user may give. */
#define VALUES_MAX 20

/* Returns true if the var has an integer, float or duration value. */
static bool is_number(const struct kap_tick_var *v)
{
    return v->has_value && (v->type == KAP_VAR_INT || v->type == KAP_VAR_FLOAT || v->type == KAP_VAR_DURATION);
}

static bool is_same_value(const struct kap_tick_var *a, const struct kap_tick_var *b)
{
    return a->type == KAP_VAR_FLOAT ? a->f == b->f : a->i == b->i;
}

/* --- Values given by the user --- */

/* Parses `text` into `v` as a value of v->type. */
static enum kap_status read_value(struct kap_str text, struct kap_tick_var *v, struct kap_error *err)
{
    bool ok;
    if (v->type == KAP_VAR_DURATION)
        return kap_duration_parse_influx(text, &v->i, err);
    if (v->type == KAP_VAR_INT)
        ok = kap_str_to_i64(text, &v->i);
    else
        ok = kap_number_parse(text.p, text.n, &v->f);
    return ok ? KAP_OK
              : kap_fail(err, KAP_EINVAL, "\"%.*s\" is no %s", KAP_STR_ARG(text),
                         v->type == KAP_VAR_INT ? "integer" : "number");
}

/* Fails with a message that lists the vars that can be varied. */
static enum kap_status fail_unknown_var(struct kap_str name, const struct kap_tick_vars *declared,
                                        struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    for (size_t i = 0; i < declared->n; i++)
        if (is_number(&declared->v[i]))
            kap_buf_addf(&names, "%s%.*s", names.n ? ", " : "", KAP_STR_ARG(declared->v[i].name));
    return names.n ? kap_fail(err, KAP_EINVAL, "the script has no var %.*s with a number or a duration, but %s",
                              KAP_STR_ARG(name), names.p)
                   : kap_fail(err, KAP_EINVAL, "the script has no var with a number or a duration");
}

/* Parses "NAME=VALUE,VALUE" into *ret. NAME must be a numeric or duration var of the script. */
static enum kap_status parse_given_values(struct kap_str text, const struct kap_tick_vars *declared,
                                          struct kap_arena *arena, struct kap_values *ret, struct kap_error *err)
{
    const char *equals = memchr(text.p, '=', text.n);
    if (!equals)
        return kap_fail(err, KAP_EINVAL, "values: \"%.*s\" is not of the form NAME=VALUE,VALUE", KAP_STR_ARG(text));
    const struct kap_str name = kap_str_trim(kap_strn(text.p, (size_t)(equals - text.p)));
    const struct kap_tick_var *var = kap_tick_vars_find(declared, name);
    if (!var || !is_number(var))
        return fail_unknown_var(name, declared, err);
    struct kap_str rest = kap_strn(equals + 1, text.n - (size_t)(equals - text.p) - 1);
    ret->var = kap_arena_str(arena, name);
    ret->v = KAP_ARENA_ARRAY(arena, struct kap_tick_var, VALUES_MAX);
    while (rest.n) {
        const char *comma = memchr(rest.p, ',', rest.n);
        const size_t n = comma ? (size_t)(comma - rest.p) : rest.n;
        if (ret->n == VALUES_MAX)
            return kap_fail(err, KAP_ELIMIT, "more than %d values", VALUES_MAX);
        ret->v[ret->n] = (struct kap_tick_var){ .type = var->type, .has_value = true };
        if (read_value(kap_str_trim(kap_strn(rest.p, n)), &ret->v[ret->n], err) != KAP_OK)
            return kap_wrap(err, "values of %.*s", KAP_STR_ARG(name));
        ret->n++;
        rest = kap_strn(rest.p + n + (comma != NULL), rest.n - n - (comma != NULL));
    }
    return KAP_OK;
}

/* --- Values around a threshold --- */

static bool is_part_of_name(char c)
{
    return isalnum((unsigned char)c) || c == '_';
}

/* Returns the first occurrence of `word` in `text` that is not part of a longer identifier, or NULL. */
static const char *find_word(struct kap_str text, struct kap_str word)
{
    for (size_t i = 0; i + word.n <= text.n; i++)
        if (memcmp(text.p + i, word.p, word.n) == 0 && (i == 0 || !is_part_of_name(text.p[i - 1])) &&
            (i + word.n == text.n || !is_part_of_name(text.p[i + word.n])))
            return text.p + i;
    return NULL;
}

/* Returns the position of the first .info(), .warn() or .crit() call that mentions the var `name`, or NULL. This is a
 * search in the text, and it sees only the first line of each call. */
static const char *find_condition(struct kap_str script, struct kap_str name)
{
    static const char *const levels[] = { ".info(", ".warn(", ".crit(" };
    const char *found = NULL;
    for (size_t l = 0; l < KAP_COUNT(levels); l++) {
        struct kap_str rest = script;
        const char *at;
        while ((at = memmem(rest.p, rest.n, levels[l], strlen(levels[l]))) != NULL) {
            rest = kap_strn(at + 1, rest.n - (size_t)(at + 1 - rest.p));
            const char *end = memchr(at, '\n', rest.n);
            const struct kap_str line = kap_strn(at, end ? (size_t)(end - at) : rest.n + 1);
            if (find_word(line, name) && (!found || at < found))
                found = at;
        }
    }
    return found;
}

/* Returns the integer or float var that appears in the earliest alert condition of the first script, or NULL. */
static const struct kap_tick_var *find_first_threshold(const struct kap_backtest *b,
                                                       const struct kap_tick_vars *declared)
{
    const struct kap_tick_var *first = NULL;
    const char *earliest = NULL;
    for (size_t i = 0; i < declared->n; i++) {
        const struct kap_tick_var *v = &declared->v[i];
        const char *at = is_number(v) && v->type != KAP_VAR_DURATION ? find_condition(b->scripts[0].text, v->name)
                                                                     : NULL;
        if (at && (!earliest || at < earliest)) {
            first = v;
            earliest = at;
        }
    }
    return first;
}

/* Returns the distance between the values to try: a fortieth of `value`, rounded down to 1, 2 or 5 times a power of
 * ten. For example, it is 2 for 80, and 0.01 for 0.5. */
static double choose_step(double value)
{
    const double wanted = fabs(value) / 40 * 1.0001, tens = pow(10, floor(log10(wanted)));
    return wanted >= 5 * tens ? 5 * tens : wanted >= 2 * tens ? 2 * tens : tens;
}

/* Fills *ret with the value of `threshold` and VALUES_PER_SIDE values below and above it. Does nothing if the value is
 * 0 or not finite. */
static void make_values_around(const struct kap_tick_var *threshold, struct kap_arena *arena, struct kap_values *ret)
{
    const bool is_int = threshold->type == KAP_VAR_INT;
    const double value = is_int ? (double)threshold->i : threshold->f;
    if (value == 0 || !isfinite(value))
        return;
    const double step = is_int ? KAP_MAX(choose_step(value), 1) : choose_step(value);
    ret->var = kap_arena_str(arena, threshold->name);
    ret->v = KAP_ARENA_ARRAY(arena, struct kap_tick_var, 2 * VALUES_PER_SIDE + 1);
    for (int i = -VALUES_PER_SIDE; i <= VALUES_PER_SIDE; i++) {
        char text[40];
        struct kap_tick_var *v = &ret->v[ret->n++];
        *v = (struct kap_tick_var){ .type = threshold->type, .has_value = true };
        /* Rounds the sum, so that the result shows 0.3 and not 0.30000000000000004. */
        (void)snprintf(text, sizeof text, "%.12g", value + i * step);
        if (is_int)
            v->i = threshold->i + (int64_t)(i * step);
        else if (i == 0 || !kap_number_parse(text, strlen(text), &v->f))
            v->f = value;
    }
}

enum kap_status kap_values_find(const struct kap_backtest *b, const struct kap_tick_vars *declared,
                                struct kap_arena *arena, struct kap_values *ret, struct kap_error *err)
{
    *ret = (struct kap_values){ .current_index = SIZE_MAX };
    const struct kap_tick_var *threshold = b->values.n ? NULL : find_first_threshold(b, declared);
    if (b->values.n && !kap_str_is(b->values, "none"))
        KAP_TRY(parse_given_values(b->values, declared, arena, ret, err));
    else if (threshold)
        make_values_around(threshold, arena, ret);
    const struct kap_tick_var *current = ret->n ? kap_tick_vars_find(declared, ret->var) : NULL;
    for (size_t i = 0; current && i < ret->n; i++)
        if (is_same_value(&ret->v[i], current))
            ret->current_index = i;
    return KAP_OK;
}

void kap_values_put_json(json_t *to, const char *key, const struct kap_tick_var *v)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (v->type == KAP_VAR_DURATION) {
        kap_duration_format_influx(&text, v->i);
        json_object_set_new(to, key, json_stringn(text.p, text.n));
    } else if (v->type == KAP_VAR_INT) {
        json_object_set_new(to, key, json_integer(v->i));
    } else {
        json_object_set_new(to, key, json_real(v->f));
    }
}
