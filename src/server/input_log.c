/* Opens the server's input log, which keeps recent points on disk, and provides its statistics and the route
 * /input/schema (input_log.h). */
#include "server/input_log.h"

#include "alerts/state/events/identity.h"
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "config/section_input.h"
#include "inputs/log/schema.h"

/* Limits of a schema response: the series that are examined, and the values that are listed for each tag. The limit of
 * values is higher if the request is for one measurement. */
enum { SCHEMA_SERIES = 200000, SCHEMA_VALUES = 100, SCHEMA_VALUES_OF_ONE = 1000 };

struct kap_input_log *kap_daemon_open_input_log(const struct kap_config *config, const char *data_dir,
                                                struct kap_engine *engine)
{
    const struct kap_config_input *c = kap_config_section(config, "input");
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/input", data_dir);
    const struct kap_input_log_options options = { folder, kap_config_input_bytes(c), c->age_ns, &kap_clock_system };
    struct kap_input_log *log = NULL;
    struct kap_error err;
    if (options.most_bytes == 0)
        return NULL;
    if (kap_input_log_open(&options, &log, &err) == KAP_OK)
        kap_input_log_attach(log, engine);
    else
        kap_log(KAP_LOG_WARN, "input_log", "cannot open the input log", kap_kv_s("err", err.msg));
    return log;
}

/* Stores the progress of batch queries: all up to the scheduled time `tick_ns` are done, except those in
 * `unanswered`. */
static void store_batch_progress(void *log, int64_t time_ns, int64_t tick_ns, struct kap_str unanswered)
{
    kap_input_log_note_tick(log, time_ns, tick_ns, unanswered);
}

void kap_daemon_wire_batch_progress(struct kap_input_log *log, struct kap_batches_options *ret)
{
    if (!log)
        return;
    ret->done_ns = kap_input_log_stats(log).tick_ns;
    ret->unfinished = kap_input_log_unfinished_queries(log);
    ret->report_progress = store_batch_progress;
    ret->progress_ctx = log;
}

void kap_daemon_write_input_log_stats(struct kap_input_log *log, struct kap_stat_writer *w)
{
    const struct kap_input_log_stats s = log ? kap_input_log_stats(log) : (struct kap_input_log_stats){ 0 };
    kap_stat_begin(w, "kapacitor_input_log", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "points", (int64_t)s.points);
    kap_stat(w, KAP_STAT_COUNTER, "points_left_out", (int64_t)s.left_out);
    kap_stat(w, KAP_STAT_GAUGE, "bytes", (int64_t)s.bytes);
    kap_stat(w, KAP_STAT_GAUGE, "seconds", s.first_ns ? (s.last_ns - s.first_ns) / KAP_S : 0);
    kap_stat_end(w);
}

/* Handles GET /input/schema, which lists the measurements, tags and fields of the logged points. It adds the
 * tags that name the subject of an alert, so that a form can propose one to group by. */
static void show_schema(void *ctx, struct kap_request *rq)
{
    struct kap_input_log *log = ((const struct kap_api *)ctx)->input_log;
    const struct kap_str measurement = kap_request_query(rq, "measurement");
    const struct kap_log_schema_query q = { .db = kap_request_query(rq, "db"),
                                            .rp = kap_request_query(rq, "rp"),
                                            .measurement = measurement,
                                            .most_series = SCHEMA_SERIES,
                                            .most_values = measurement.n ? SCHEMA_VALUES_OF_ONE : SCHEMA_VALUES };
    const struct kap_strings subject_tags = kap_identity_get_subject_tags();
    struct kap_json_tree tree;
    struct kap_json j;
    if (log)
        kap_input_log_flush(log);
    kap_json_tree_init(&j, &tree);
    kap_log_schema_write(log ? kap_input_log_folder(log) : NULL, &q, &j);
    json_auto_t *response = kap_json_tree_done(&j), *names = json_array();
    for (size_t i = 0; i < subject_tags.n; i++)
        json_array_append_new(names, kap_json_tree_str(subject_tags.v[i]));
    json_object_set(response, "subject-tags", names);
    kap_reply_tree(rq, response);
}

const struct kap_route kap_routes_input[] = {
    { "GET", "/input/schema", show_schema, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "db rp measurement" },
    { 0 },
};
