/* Implements base/time/prom_duration.h, the parser of Prometheus durations such as "1h30m". It walks through the table
 * of units only once, which rejects units that are repeated or out of order. */
#include "base/time/prom_duration.h"

#include "base/memory/mem.h"

/* Removes the leading digits from *s, or the leading non-digits if `digits` is false, and returns them. */
static struct kap_str take_run(struct kap_str *s, bool digits)
{
    struct kap_str run = { s->p, 0 };
    while (run.n < s->n && (s->p[run.n] >= '0' && s->p[run.n] <= '9') == digits)
        run.n++;
    *s = kap_strn(s->p + run.n, s->n - run.n);
    return run;
}

enum kap_status kap_duration_parse_prometheus(struct kap_str s, int64_t *ret_ns, struct kap_error *err)
{
    static const struct {
        const char *name;
        int64_t ns;
    } units[] = { { "y", KAP_HOUR * 24 * 365 },
                  { "w", KAP_HOUR * 24 * 7 },
                  { "d", KAP_HOUR * 24 },
                  { "h", KAP_HOUR },
                  { "m", KAP_MINUTE },
                  { "s", KAP_S },
                  { "ms", KAP_MS } };
    *ret_ns = 0;
    if (s.n == 0)
        return kap_fail(err, KAP_EINVAL, "empty duration string");
    if (kap_str_is(s, "0"))
        return KAP_OK;
    struct kap_str rest = s;
    for (size_t unit = 0; rest.n > 0; unit++) {
        const struct kap_str digits = take_run(&rest, true);
        const struct kap_str name = take_run(&rest, false);
        while (unit < KAP_COUNT(units) && !kap_str_is(name, units[unit].name))
            unit++;
        int64_t count;
        if (unit == KAP_COUNT(units) || !kap_str_to_i64(digits, &count))
            return kap_fail(err, KAP_EINVAL, "not a valid duration string: \"%.*s\"", KAP_STR_ARG(s));
        if (count > (INT64_MAX - *ret_ns) / units[unit].ns)
            return kap_fail(err, KAP_EINVAL, "duration out of range");
        *ret_ns += count * units[unit].ns;
    }
    return KAP_OK;
}
