/* Prometheus' text. */
#include "test.h"

#include "api/v1/metrics/exposition.h"
#include "base/numbers/random.h"

#include <stdio.h>

enum { TASKS = 15000 };

static void add_figures(struct kap_exposition *x, const int64_t *v, const char *odd)
{
    for (int i = 0; i < TASKS; i++) {
        char task[16];
        snprintf(task, sizeof task, "t%d", i);
        const char *const labels[] = { "task", i == 7 ? odd : task, "cluster_id", "c", "host",
                                       "h",    "server_id",         "s",          NULL };
        kap_exposition_begin(x, "tasks", labels);
        kap_exposition_add_int(x, "bytes", v[i]);
        kap_exposition_add_real(x, "throughput", (double)v[i] / 2);
        kap_exposition_add_counter(x, "cpu_ns", v[i]);
    }
    kap_exposition_add_plain(x, "process_open_fds", (double)v[0]);
}

static void read_all(struct kap_exposition *x, struct kap_buf *out)
{
    const size_t bytes = kap_exposition_end(x);
    for (struct kap_str part; (part = kap_exposition_next(x)).n > 0;)
        kap_buf_add(out, part);
    assert_int_equal(out->n, bytes);
    kap_exposition_free(x);
}

TEST(test_length_is_known_before)
{
    struct kap_random random;
    static int64_t v[TASKS];
    kap_random_seed(&random, 3);
    for (int round = 0; round < 4; round++) {
        for (int i = 0; i < TASKS; i += 2)
            v[i] = (int64_t)(kap_random_u64(&random) >> kap_random_below(&random, 63));
        struct kap_exposition *x = kap_exposition_new();
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        add_figures(x, v, "t\xff");
        read_all(x, &text);
        assert_non_null(strstr(text.p, "\nkapacitor_tasks_cpu_seconds_total{task=\"t14999\","));
    }
}

TEST(test_one_sample_for_each_set_of_labels)
{
    static int64_t v[TASKS] = { [7] = 2, [8] = 3 };
    struct kap_exposition *x = kap_exposition_new();
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    add_figures(x, v, "t\xff");
    const char *const labels[] = { "task", "t\xfe", "cluster_id", "c", "host", "h", "server_id", "s", NULL };
    kap_exposition_begin(x, "tasks", labels);
    kap_exposition_add_int(x, "bytes", 40);
    read_all(x, &out);
    assert_non_null(strstr(
        out.p, "kapacitor_tasks_bytes{task=\"t\xef\xbf\xbd\",cluster_id=\"c\",host=\"h\",server_id=\"s\"} 42\n"));
    assert_non_null(
        strstr(out.p, "kapacitor_tasks_bytes{task=\"t8\",cluster_id=\"c\",host=\"h\",server_id=\"s\"} 3\n"));
    assert_non_null(strstr(out.p, "\nprocess_open_fds 0\n"));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
