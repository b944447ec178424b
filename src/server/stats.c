/* The [stats] service (stats.h). A timer formats the server's statistics as line protocol, and writes them to the
 * engine, or in a cluster to all members. */
#include "server/stats.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/timer.h"
#include "cluster/input/writes.h"
#include "stream/engine/recovery.h"
#include "tasks/task.h"

struct kap_stats_service {
    const struct kap_config_stats *config;
    const struct kap_api *api;
    struct kap_httpd *httpd;
    struct kap_timer timer;
    int64_t next_ns; /* Wall-clock time of the next write, or 0 before the first run of the timer. */
};

/* Sends the statistics to all members if a task uses their database (`has_readers`). Otherwise only parses them, so
 * that they count in this member's `ingress` statistic. This saves traffic, which grows with the square of the
 * cluster's size when every member sends to all others. */
static enum kap_status write_in_cluster(const struct kap_api *api, const struct kap_write *w, bool has_readers,
                                        struct kap_error *err)
{
    struct kap_input *in = NULL;
    size_t n;
    if (has_readers)
        return kap_cluster_input_send_lines(api->cluster_input, w, false, err);
    const enum kap_status st = kap_engine_parse(api->engine, w, &in, &n, err);
    kap_input_free(in);
    return st;
}

/* Writes all statistics as points with the timestamp `now_ns`. */
static void write_statistics(const struct kap_stats_service *s, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct kap_error err;
    const bool has_members = kap_cluster_input_has_members(s->api->cluster_input);
    const bool has_readers = !has_members || kap_tasks_is_database_used(s->api->tasks, s->config->database);
    kap_api_stats_lines(s->api, s->httpd, now_ns, !has_readers, &lines);
    const struct kap_write w = { .db = s->config->database,
                                 .rp = s->config->retention_policy,
                                 .precision = KAP_STR("n"),
                                 .body = kap_buf_str(&lines),
                                 .is_own = true };
    const enum kap_status st = has_members ? write_in_cluster(s->api, &w, has_readers, &err)
                                           : kap_engine_write(s->api->engine, &w, NULL, &err);
    if (st != KAP_OK)
        kap_log(KAP_LOG_ERROR, "stats", "cannot write statistics", kap_kv_s("err", err.msg));
}

/* Timer callback: writes the statistics if their planned time has come, and returns the time until the next multiple of
 * the interval. If the clock was set back, nothing is written, and an earlier time is planned. */
static int64_t write_if_due(void *ctx)
{
    struct kap_stats_service *s = ctx;
    if (s->next_ns && kap_clock_wall(s->api->clock) >= s->next_ns)
        write_statistics(s, s->next_ns);
    const int64_t now_ns = kap_clock_wall(s->api->clock);
    s->next_ns = (now_ns / s->config->interval_ns + 1) * s->config->interval_ns;
    return s->next_ns - now_ns;
}

enum kap_status kap_stats_service_new(const struct kap_config_stats *config, const struct kap_api *api,
                                      struct kap_httpd *h, struct kap_stats_service **ret, struct kap_error *err)
{
    if (config->interval_ns < 1000000)
        return kap_fail(err, KAP_EINVAL, "[stats] stats-interval must be at least 1ms");
    struct kap_stats_service *s = KAP_NEW(struct kap_stats_service);
    s->config = config;
    s->api = api;
    s->httpd = h;
    kap_engine_expect_statistics(api->engine, config->database, config->retention_policy);
    kap_timer_start(&s->timer, "stats", write_if_due, s, 0);
    *ret = s;
    return KAP_OK;
}

void kap_stats_service_free(struct kap_stats_service *s)
{
    if (s == NULL)
        return;
    kap_timer_stop(&s->timer);
    kap_free(s);
}
