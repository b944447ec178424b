/* The known points of a member that starts with the input log of its previous process. */
#include "storage/dir.h"

#include "cluster/input/cluster_input_impl.h"
#include "inputs/log/log.h"
#include "inputs/log/own_series.h"

#define START_NS (1700000000 * KAP_S)
enum { ENTRIES = 10 };

static struct kap_input_log *open_log(void)
{
    const struct kap_input_log_options options = { test_dir, 1 << 30, 0, &kap_clock_system };
    struct kap_input_log *log;
    struct kap_error err;
    OK(kap_input_log_open(&options, &log, &err), &err);
    return log;
}

/* One entry a second. Each of the first `partial_entries` comes with a gap. */
static void write_log(int partial_entries)
{
    struct kap_input_log *log = open_log();
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    struct kap_own_series series;
    struct kap_error err;
    kap_own_series_init(&series);
    kap_input_log_note_gap(log, START_NS);
    for (int i = 1; i <= ENTRIES; i++) {
        const struct kap_line_options options = { .unit_ns = 1, .now_ns = START_NS + i * KAP_S };
        const struct kap_source *source = kap_own_series_source(&series, KAP_STR("d"), KAP_STR("r"));
        OK(kap_line_parse(parser, series.cache, source, KAP_STR("m v=1"), &options, &batch, &err), &err);
        if (i <= partial_entries)
            kap_input_log_note_gap(log, options.now_ns);
        kap_input_log_add(log, options.now_ns, &batch, true);
    }
    kap_input_log_close(log);
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
    kap_own_series_done(&series);
}

/* Returns the position after which other members bring the points that this one does not know. */
static int64_t recall_points(void)
{
    struct kap_cluster_input o = { .opts = { .data_dir = test_dir, .log = open_log() } };
    struct kap_error err;
    OK(kap_engine_new(&(struct kap_engine_options){ .workers = 1 }, &o.opts.engine, &err), &err);
    kap_mutex_init(&o.lock, "input/order");
    kap_mutex_init(&o.window_lock, "input/order:known");
    cluster_input_restore_window(&o, START_NS + KAP_MINUTE);
    const int64_t since_ns = kap_dedup_window_since(o.window);
    kap_dedup_window_free(o.window);
    kap_mutex_destroy(&o.window_lock);
    kap_mutex_destroy(&o.lock);
    kap_input_log_close(o.opts.log);
    kap_engine_free(o.opts.engine);
    return since_ns;
}

TEST_WITH(a_complete_log_has_all_known_points, make_test_dir, drop_test_dir)
{
    write_log(0);
    assert_true(recall_points() < START_NS + KAP_S);
}

TEST_WITH(other_members_fill_the_gap_of_a_log, make_test_dir, drop_test_dir)
{
    write_log(7);
    struct kap_input_log *log = open_log();
    kap_input_log_resume(log);
    assert_int_equal(kap_input_log_stats(log).complete_after_ns, START_NS + 7 * KAP_S);
    kap_input_log_close(log);
    assert_true(recall_points() < START_NS + KAP_S);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
