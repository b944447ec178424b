/* What one evaluation of a lambda expression costs, in nanoseconds. Results are checked.
 * Targets: 25 ns for the predicate, 100 ns for the chain. */
#include "../tests/unit/lang/lambda/parse.h"
#include "base/memory/mem.h"
#include "lang/lambda/lambda.h"
#include <stdio.h>
#include <time.h>

#define ROUNDS 10
#define EVALUATIONS 500000

static double now_ns(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts); /* other programs do not count */
    return (double)ts.tv_sec * 1e9 + (double)ts.tv_nsec;
}

/* The best of some rounds. */
static int measure(const char *name, const char *text, const struct kap_lambda_env *env, struct kap_value want)
{
    struct kap_arena *a = kap_arena_new();
    struct kap_error err;
    struct kap_lambda *l;
    struct kap_value v = { 0 };
    double best = 1e18;
    if (kap_lambda_new(parse_lambda(a, text), NULL, &l, &err) != KAP_OK) {
        fprintf(stderr, "%s: %s\n", text, err.msg);
        return 1;
    }
    struct kap_lambda_state *s = kap_lambda_state_new(l);
    bool good = true;
    for (int round = 0; round < ROUNDS && good; round++) {
        const double start = now_ns();
        for (int i = 0; i < EVALUATIONS && good; i++)
            good = kap_lambda_eval(l, s, env, &v, &err) == KAP_OK;
        const double took = (now_ns() - start) / EVALUATIONS;
        best = took < best ? took : best;
    }
    good = good && kap_value_eq(&v, &want);
    printf("%-12s %7.1f ns  %s%s\n", name, best, text, good ? "" : "  WRONG RESULT");
    kap_lambda_state_free(s);
    kap_lambda_free(l);
    kap_arena_free(a);
    return good ? 0 : 1;
}

int main(void)
{
    const struct kap_tag tag_list[] = {
        { kap_sym_c("cpu"), KAP_STR("cpu-total") },
        { kap_sym_c("dc"), KAP_STR("eu-1") },
        { kap_sym_c("host"), KAP_STR("a") },
    };
    const struct kap_field fields[] = {
        { kap_sym_c("usage_user"), kap_value_f(3.5) },
        { kap_sym_c("usage_system"), kap_value_f(2.5) },
        { kap_sym_c("usage_idle"), kap_value_f(9.5) },
        { kap_sym_c("n"), kap_value_i(7) },
    };
    const struct kap_tags *tags = kap_tags_new(tag_list, KAP_COUNT(tag_list));
    const struct kap_lambda_env env = {
        .fields = fields,
        .nfields = KAP_COUNT(fields),
        .tags = tags,
        .scratch = kap_arena_new(),
    };
    int bad = measure("predicate", "\"usage_idle\" < 10.0 AND \"host\" == 'a'", &env, kap_value_b(true));
    bad += measure("chain",
                   "\"usage_user\" + 1.0 * \"usage_system\" - 2.0 / \"usage_user\" * 3.5 + \"usage_system\" * 2.0 "
                   "- 1.0 + \"usage_user\" - 4.0",
                   &env, kap_value_f(3.5 + 1.0 * 2.5 - 2.0 / 3.5 * 3.5 + 2.5 * 2.0 - 1.0 + 3.5 - 4.0));
    bad += measure("integers", "(\"n\" * 3 + 4) % 5 == 0 OR \"n\" > 100", &env, kap_value_b(true));
    bad += measure("regex", "\"cpu\" =~ /^cpu-(total|[0-9]+)$/", &env, kap_value_b(true));
    bad += measure("function", "abs(\"usage_user\") + sqrt(\"usage_system\" * 10.0)", &env, kap_value_f(8.5));
    kap_arena_free(env.scratch);
    kap_tags_unref(tags);
    return bad ? 1 : 0;
}
