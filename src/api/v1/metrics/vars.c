/* GET /debug/vars: the server's statistics as JSON, in the format of Kapacitor 1.5.7, which Telegraf's kapacitor input
 * reads. The write_stat_ callbacks receive the statistics from kap_api_each_stat(). */
#include "api/v1/metrics/stats.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/version.h"
#include "cluster/membership/cluster_api.h"
#include "tasks/task.h"

/* The state of writing the response. */
struct vars_writer {
    struct kap_json *j;
    size_t n; /* The number of statistics written so far, which makes their keys unique. */
};

/* Opens a statistic, {"name", "tags": {..}, "values": {..}}, under the key NAME-NUMBER. */
static void write_stat_begin(void *ctx, const char *name, const char *const *tags)
{
    struct vars_writer *v = ctx;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%s-%zu", name, v->n++);
    kap_json_keyn(v->j, kap_buf_str(&key));
    kap_json_object(v->j);
    kap_json_member_cstr(v->j, "name", name);
    kap_json_member_object(v->j, "tags");
    for (; *tags; tags += 2)
        kap_json_member_cstr(v->j, tags[0], tags[1]);
    kap_json_object_end(v->j);
    kap_json_member_object(v->j, "values");
}

static void write_stat_int(void *ctx, const char *name, int64_t value)
{
    const struct vars_writer *v = ctx;
    kap_json_member_i64(v->j, name, value);
}

static void write_stat_real(void *ctx, const char *name, double value)
{
    const struct vars_writer *v = ctx;
    kap_json_member_f64(v->j, name, value);
}

/* Writes a duration as a text such as "28.5µs". Telegraf's input terminates the whole agent if it finds any other type
 * here. */
static void write_stat_duration(void *ctx, const char *name, int64_t ns)
{
    const struct vars_writer *v = ctx;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_duration_format_go(&text, ns);
    kap_json_member_str(v->j, name, kap_buf_str(&text));
}

static void write_stat_end(void *ctx)
{
    const struct vars_writer *v = ctx;
    kap_json_object_end(v->j);
    kap_json_object_end(v->j);
}

/* Writes "memstats" with the fields of Go's runtime. Those that have no meaning here are 0. */
static void write_memory(struct vars_writer *v)
{
    struct kap_process_stats p;
    kap_process_read_stats(&p);
    kap_json_member_object(v->j, "memstats");
    kap_api_each_memory(&p, "HeapInuse", write_stat_int, v);
    static const char *const go_only_names[] = { "StackInuse",  "StackSys",  "MSpanInuse", "MSpanSys",
                                                 "MCacheInuse", "MCacheSys", "GCSys",      "OtherSys",
                                                 "NextGC",      "LastGC",    "BuckHashSys" };
    for (size_t i = 0; i < KAP_COUNT(go_only_names); i++)
        write_stat_int(v, go_only_names[i], 0);
    write_stat_real(v, "GCCPUFraction", 0);
    kap_json_object_end(v->j);
}

/* Writes the server's IDs, product, version, host name and command line. */
static void write_identity(const struct kap_api *api, struct kap_json *j)
{
    kap_uuid cluster_id = "", server_id = "";
    KAP_AUTO_BUF struct kap_buf cmdline = { 0 };
    kap_process_read_file("/proc/self/cmdline", &cmdline);
    kap_cluster_get_ids(api->cluster, cluster_id, server_id);
    const struct {
        const char *key, *v;
    } texts[] = {
        { "cluster_id", cluster_id },    { "server_id", server_id }, { "product", "kapacitor" },
        { "version", KAP_HTTP_VERSION }, { "platform", "OSS" },
    };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        kap_json_member_cstr(j, texts[i].key, texts[i].v);
    kap_json_member_str(j, "host", api->hostname);
    kap_json_member_array(j, "cmdline");
    for (const char *at = cmdline.p; at && at < cmdline.p + cmdline.n; at += strlen(at) + 1)
        kap_json_cstr(j, at);
    kap_json_array_end(j);
}

static void show_vars(void *ctx, struct kap_request *rq)
{
    static const struct kap_stats_form form = { write_stat_begin, write_stat_int, write_stat_end, write_stat_real,
                                                write_stat_duration };
    const struct kap_api *api = ctx;
    const struct kap_task_counts counts = kap_tasks_count(api->tasks);
    struct kap_json j;
    struct vars_writer v = { .j = &j };
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    write_identity(api, &j);
    kap_json_member_u64(&j, "num_tasks", counts.tasks);
    kap_json_member_u64(&j, "num_enabled_tasks", counts.enabled);
    kap_json_member_u64(&j, "num_subscriptions", kap_api_subscription_count(api));
    write_memory(&v);
    kap_json_member_object(&j, "kapacitor");
    kap_api_each_stat(api, kap_request_server(rq), &form, &v);
    kap_json_object_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_vars[] = {
    { "GET", "/debug/vars", show_vars, KAP_FOR_API, 0 },
    { NULL, NULL, NULL, 0, 0, NULL },
};
