/* The numbers of line protocol against strtod: random bits, random decimals and values halfway between two doubles.
 * An offline proof, not a test: it takes minutes.
 *
 *     numbers [millions of values [seed]]
 */
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/data/line.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { VALUES = 5000, TEXT = 64 };

static double bits(uint64_t u)
{
    double f;
    memcpy(&f, &u, sizeof f);
    return f;
}

/* Digits with a point somewhere, as most numbers are written. */
static void decimal(struct kap_random *r, char *to)
{
    const int n = 1 + (int)(kap_random_u64(r) % 24), point = (int)(kap_random_u64(r) % (unsigned)(n + 1));
    if (kap_random_u64(r) & 1)
        *to++ = '-';
    for (int i = 0; i < n; i++) {
        if (i == point && i)
            *to++ = '.';
        *to++ = (char)('0' + kap_random_u64(r) % 10);
    }
    *to = '\0';
}

/* Between a double and the next, exactly or with one more digit behind: what rounds wrongly if anything does. */
static void halfway(struct kap_random *r, char *to)
{
    const double f = ldexp(1 + (double)(kap_random_u64(r) >> 12) * 0x1p-52, (int)(kap_random_u64(r) % 60) - 4);
    const long double middle = ((long double)f + (long double)nextafter(f, INFINITY)) / 2;
    snprintf(to, TEXT, "%.*Lf%s", 20 + (int)(kap_random_u64(r) % 12), middle, kap_random_u64(r) & 1 ? "1" : "");
}

static void make(struct kap_random *r, char *to)
{
    double f;
    switch (kap_random_u64(r) % 5) {
    case 0:
        do
            f = bits(kap_random_u64(r));
        while (!isfinite(f));
        snprintf(to, TEXT, "%.17g", f);
        return;
    case 1: halfway(r, to); return;
    case 2:
        snprintf(to, TEXT, "%.*g", 1 + (int)(kap_random_u64(r) % 17), ldexp((double)(kap_random_u64(r) >> 11), -40));
        return;
    default: decimal(r, to);
    }
}

int main(int argc, char **argv)
{
    const int64_t wanted = (int64_t)((argc > 1 ? strtod(argv[1], NULL) : 100) * 1e6);
    static char text[VALUES][TEXT];
    const struct kap_source source = { kap_sym_c("db"), kap_sym_c("rp"), 0 };
    struct kap_series_cache *cache = kap_series_cache_new(100, NULL);
    struct kap_line_parser *lp = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    const struct kap_line_options opts = { .unit_ns = 1 };
    struct kap_buf body = { 0 };
    struct kap_random r;
    kap_random_seed(&r, argc > 2 ? strtoull(argv[2], NULL, 10) : 1);
    int64_t done = 0, wrong = 0;
    for (; done < wanted; done += VALUES) {
        kap_buf_reset(&body);
        for (int i = 0; i < VALUES; i++) {
            make(&r, text[i]);
            kap_buf_adds(&body, "m v=");
            kap_buf_adds(&body, text[i]);
            kap_buf_adds(&body, " 1\n");
        }
        struct kap_error err;
        if (kap_line_parse(lp, cache, &source, kap_buf_str(&body), &opts, &batch, &err) != KAP_OK ||
            batch.n != VALUES) {
            fprintf(stderr, "numbers: %s\n", batch.n ? "points are missing" : err.msg);
            return 1;
        }
        for (int i = 0; i < VALUES; i++) {
            struct kap_line_field_buf room;
            struct kap_point p;
            kap_line_batch_point(&batch, (size_t)i, &room, &p);
            const double want = strtod(text[i], NULL), got = p.fields[0].v.f;
            const bool same = want == got && signbit(want) == signbit(got);
            if (!same && wrong++ < 10)
                fprintf(stderr, "numbers: %s is read as %a, not %a\n", text[i], got, want);
        }
    }
    printf("%lld numbers of line protocol read, %lld other than strtod reads them\n", (long long)done,
           (long long)wrong);
    kap_buf_done(&body);
    kap_line_batch_done(&batch);
    kap_line_parser_free(lp);
    kap_series_cache_free(cache);
    return wrong != 0;
}
