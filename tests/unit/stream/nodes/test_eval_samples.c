/* Explanations why an alert was or was not raised: samples of the input, and the comparison that decides a
 * condition. */
#include "test.h"

#include "base/time/duration.h"
#include "base/encoding/json.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "stream/nodes/alert/eval_samples_impl.h"
#include "lang/tick/tick.h"
#include "stream/runtime/plan.h"

#include <math.h>

struct node {
    struct kap_tick_lambda *parsed[KAP_EVAL_SAMPLES_LEVELS];
    struct kap_lambda *levels[KAP_EVAL_SAMPLES_LEVELS];
    struct kap_eval_samples judged;
    struct kap_group group;
};

static const struct kap_graph_node alert = { .name = "alert2" };

static void open_node(struct node *n, const char *warn, const char *crit)
{
    const char *const texts[] = { NULL, NULL, warn, crit };
    struct kap_error err;
    *n = (struct node){ 0 };
    for (int l = KAP_LEVEL_WARNING; l <= KAP_LEVEL_CRITICAL; l++) {
        if (!texts[l])
            continue;
        OK(kap_tick_lambda_parse(kap_str(texts[l]), &n->parsed[l], &err), &err);
        OK(kap_lambda_new(kap_tick_lambda_expr(n->parsed[l]), NULL, &n->levels[l], &err), &err);
    }
    kap_eval_samples_open(&n->judged, n->levels, &alert);
}

static void close_node(struct node *n)
{
    kap_eval_samples_close(&n->judged);
    for (int l = 0; l < KAP_EVAL_SAMPLES_LEVELS; l++) {
        kap_lambda_free(n->levels[l]);
        kap_tick_lambda_free(n->parsed[l]);
    }
}

static void judge(struct node *n, int64_t at_s, double a, int64_t b, enum kap_level level)
{
    const struct kap_field fields[] = { { kap_sym_c("a"), kap_value_f(a) }, { kap_sym_c("b"), kap_value_i(b) } };
    const struct kap_point p = {
        .time_ns = at_s * KAP_S, .tags = kap_tags_empty, .group = &n->group, .nfields = 2, .fields = fields
    };
    if (kap_eval_samples_is_due(&n->judged, &p))
        kap_eval_samples_add_point(&n->judged, &p, KAP_STR("x"), level, NULL);
}

static const struct kap_eval_samples_series *get_series(const struct node *n)
{
    return kap_table_next(&n->judged.store->series, &(size_t){ 0 });
}

static const struct kap_eval_sample *get_sample(const struct node *n, size_t index)
{
    static struct kap_eval_sample samples[KAP_EVAL_SAMPLES_MAX + 1];
    kap_eval_samples_series_unpack(get_series(n), samples);
    return &samples[index];
}

/* A member of the response, as JSON. */
static void expect(const struct node *n, int64_t at_s, const char *key, const char *want)
{
    const struct kap_explanation q = { .event = KAP_STR("x"), .at_ns = at_s * KAP_S };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_explanation_values values = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_json_object(&j);
    assert_true(kap_eval_samples_explain(&n->judged, &q, &values, &j));
    kap_json_object_end(&j);
    json_t *answer = json_loadb(b.p, b.n, 0, NULL);
    char *text = json_dumps(json_object_get(answer, key), JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(6));
    if (strcmp(text ? text : "(none)", want) != 0)
        fail_msg("%s: %s\nwant %s\nin %s", key, text ? text : "(none)", want, b.p);
    free(text);
    json_decref(answer);
}

TEST(reports_distance_of_conditions)
{
    struct node n;
    open_node(&n, "\"a\" > 85.0 AND \"b\" >= 2", "\"a\" > 95.0 OR 10 < \"b\"");
    judge(&n, 100, 80, 5, KAP_LEVEL_OK);
    judge(&n, 200, 96.5, 5, KAP_LEVEL_CRITICAL);
    judge(&n, 300, 90, 1, KAP_LEVEL_OK);
    expect(&n, 100, "sentence", "\"a was 80: WARNING needs more than 85\"");
    expect(&n, 250, "sentence", "\"a was 96.5: CRITICAL needs more than 95\"");
    expect(&n, 1000, "sentence", "\"b was 1: WARNING needs at least 2\"");
    expect(&n, 250, "level", "\"CRITICAL\"");
    expect(&n, 1000, "limits", "[{\"level\":\"WARNING\",\"op\":\">=\",\"value\":2}]"); /* The curve is b. */
    expect(&n, 250, "limits",
           "[{\"level\":\"WARNING\",\"op\":\">\",\"value\":85},{\"level\":\"CRITICAL\",\"op\":\">\",\"value\":95}]");
    expect(&n, 50, "at", "(none)");
    close_node(&n);
}

TEST(keeps_two_hours_and_every_change)
{
    struct node n;
    open_node(&n, "\"a\" > 85.0", NULL);
    for (int i = 0; i < 20000; i++) /* a point a second */
        judge(&n, i, i % 100, 0, i == 19990 ? KAP_LEVEL_WARNING : KAP_LEVEL_OK);
    const struct kap_explanation q = { .event = KAP_STR(""), .at_ns = INT64_MAX };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_explanation_values values = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_json_object(&j);
    assert_true(kap_eval_samples_explain(&n.judged, &q, &values, &j));
    kap_json_object_end(&j);
    json_t *answer = json_loadb(b.p, b.n, 0, NULL), *series = json_object_get(answer, "series");
    const json_t *times = json_object_get(series, "times"), *levels = json_object_get(series, "levels");
    const size_t count = json_array_size(times);
    assert_in_range(count, 120, 129);
    assert_int_equal(json_integer_value(json_array_get(times, count - 1)), 19999000);
    assert_in_range(json_integer_value(json_array_get(times, 0)), 12000000, 13500000);
    size_t warnings = 0;
    for (size_t i = 0; i < count; i++)
        warnings += json_integer_value(json_array_get(levels, i)) == KAP_LEVEL_WARNING;
    assert_int_equal(warnings, 1);
    json_decref(answer);
    kap_eval_samples_forget(&n.judged, &n.group);
    assert_false(kap_eval_samples_explain(&n.judged, &q, &values, &j));
    close_node(&n);
}

/* |from()|window()|mean('used')|alert() */
TEST(stores_output_of_nodes_above)
{
    static const struct kap_node_type any = { .name = "any" }; /* it reads all fields */
    struct kap_graph_node root = { .name = "stream0" }, from = { .name = "from1", .type = &any, .nparents = 1 },
                          window = { .name = "window2", .type = &any, .nparents = 1 },
                          mean = { .name = "mean3", .type = &any, .nparents = 1 }, *below[] = { &mean };
    struct kap_plan plans[4] = { 0 };
    struct kap_graph graph = { .plan = plans };
    struct kap_graph_node *const all[] = { &root, &from, &window, &mean };
    for (size_t i = 0; i < KAP_COUNT(all); i++) {
        all[i]->graph = &graph;
        all[i]->index = i;
    }
    from.children = window.children = below;
    from.nchildren = window.nchildren = 1;
    struct node n;
    open_node(&n, "\"a\" > 85.0", NULL);
    for (int i = 1; i <= 3; i++) {
        const struct kap_field raw[] = { { kap_sym_c("host"), kap_value_s(KAP_STR("x")) },
                                         { kap_sym_c("used"), kap_value_f(i == 2 ? 97.4 : 78) } };
        const struct kap_field judged = { kap_sym_c("a"), kap_value_f(80.1 + i) };
        const struct kap_point came = { .nfields = 2, .fields = raw }, p = {
            .time_ns = i * KAP_MINUTE, .tags = kap_tags_empty, .group = &n.group, .nfields = 1, .fields = &judged
        };
        const struct kap_batch_begin batch = { .size_hint = 12 };
        const struct kap_message_cause entered = { NULL, &root, &came, NULL, NULL },
                                       passed = { &entered, &from, &came, NULL, NULL },
                                       full = { &passed, &window, NULL, &batch, NULL },
                                       last = { &full, &mean, &p, NULL, NULL };
        kap_eval_samples_add_point(&n.judged, &p, KAP_STR("x"), KAP_LEVEL_OK, &last);
    }
    const struct kap_explanation q = { .event = KAP_STR("x"), .at_ns = 2 * KAP_MINUTE };
    struct kap_explanation_values values = { 0 };
    KAP_AUTO_BUF struct kap_buf b = { 0 }, got = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_json_object(&j);
    assert_true(kap_eval_samples_explain(&n.judged, &q, &values, &j));
    kap_json_object_end(&j);
    for (size_t i = 0; i < values.n; i++)
        kap_buf_addf(&got, "%s %s %g\n", values.v[i].node->name, values.v[i].field ? values.v[i].field->s : "points",
                     values.v[i].v);
    assert_string_equal(got.p, "mean3 a 82.1\nwindow2 points 12\nfrom1 used 97.4\n");
    assert_non_null(strstr(b.p, "\"came\":{\"node\":\"from1\",\"field\":\"used\",\"values\":[78,97.4,78]}"));
    close_node(&n);
}

TEST(only_series_with_an_alert_grow_beyond_the_memory_limit)
{
    struct node quiet, alerting;
    struct node *const all[] = { &quiet, &alerting };
    for (size_t i = 0; i < KAP_COUNT(all); i++) {
        open_node(all[i], NULL, "\"a\" > 95.0");
        judge(all[i], 0, 1, 1, KAP_LEVEL_OK);
    }
    struct kap_eval_samples_series **fillers = NULL;
    size_t nfillers = 0, cap = 0;
    while (!kap_eval_samples_is_memory_full()) {
        KAP_GROW(fillers, cap, nfillers + 1);
        fillers[nfillers++] = kap_eval_samples_series_new(
            &(struct kap_point){ .tags = kap_tags_empty, .group = &quiet.group }, KAP_STR(""), KAP_EVAL_SAMPLES_NAMES);
    }
    for (int64_t minute = 1; minute < 40; minute++) {
        judge(&quiet, 60 * minute, 1, 1, KAP_LEVEL_OK);
        judge(&alerting, 60 * minute, 99, 1, KAP_LEVEL_CRITICAL);
    }
    assert_int_equal(get_series(&quiet)->n, 8);
    assert_int_equal(get_sample(&quiet, 7)->time_ns, 39 * KAP_MINUTE);
    assert_int_equal(get_series(&alerting)->n, 40);
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        close_node(all[i]);
    while (nfillers)
        kap_eval_samples_series_free(fillers[--nfillers]);
    kap_free((void *)fillers);
}

/* Each point has another level than the one before, and so becomes a sample whatever its time is. */
TEST(packed_samples_keep_their_times_and_values)
{
    static struct kap_eval_sample want[3 * KAP_EVAL_SAMPLES_MAX], got[KAP_EVAL_SAMPLES_MAX + 1];
    struct kap_group group = { 0 };
    struct kap_table table = { 0 };
    struct kap_random r;
    struct kap_eval_samples_series *s = kap_eval_samples_series_new(
        &(struct kap_point){ .tags = kap_tags_empty, .group = &group }, KAP_STR("x"), 1);
    kap_table_add(&table, group.index, s);
    kap_random_seed(&r, 1);
    for (size_t i = 0; i < KAP_COUNT(want); i++) {
        const int64_t minute_ns = (int64_t)i * KAP_MINUTE,
                      times[] = { minute_ns, minute_ns, minute_ns + 1, INT64_MIN, INT64_MAX };
        const size_t width = kap_random_below(&r, KAP_EVAL_SAMPLES_COLUMNS + 1),
                     n = KAP_MIN(i + 1, (size_t)KAP_EVAL_SAMPLES_MAX);
        want[i].time_ns = times[kap_random_below(&r, KAP_COUNT(times))];
        want[i].level = (enum kap_level)(i % KAP_EVAL_SAMPLES_LEVELS);
        for (size_t k = 0; k < KAP_EVAL_SAMPLES_COLUMNS; k++)
            want[i].row[k] = k < width && kap_random_below(&r, 5) ? (float)kap_random_below(&r, 1000) / 7 : NAN;
        s = kap_eval_samples_series_add(&table, s, &want[i], width);
        assert_int_equal(s->n, n);
        kap_eval_samples_series_unpack(s, got);
        for (size_t k = 0; k <= n; k++) {
            const struct kap_eval_sample *expected = &want[KAP_MIN(i + 1 - n + k, i)];
            assert_int_equal(got[k].time_ns, expected->time_ns);
            assert_int_equal(got[k].level, expected->level);
            assert_memory_equal(got[k].row, expected->row, sizeof expected->row);
        }
    }
    kap_eval_samples_series_free(s);
    kap_table_done(&table);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
