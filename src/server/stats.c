#include "server/stats.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "stream/engine/engine.h"

struct kap_stats_service {
    const struct kap_config_stats *config;
    const struct kap_api *api;
    struct kap_httpd *httpd;
    pthread_t thread;
    kap_mutex lock;
    pthread_cond_t ended;
    bool ending;
};

static void write_all(const struct kap_stats_service *s, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct kap_error err;
    size_t n;
    kap_api_stats_lines(s->api, s->httpd, now_ns, &lines);
    const struct kap_write w = { .db = s->config->database,
                                 .rp = s->config->retention_policy,
                                 .precision = KAP_STR("n"),
                                 .body = kap_buf_str(&lines),
                                 .is_own = true };
    if (kap_engine_write(s->api->engine, &w, &n, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "stats", "cannot write statistics", kap_kv_s("err", err.msg));
}

/* False: it is time to end. */
static bool wait_until(struct kap_stats_service *s, int64_t time_ns)
{
    kap_lock(&s->lock);
    /* When the clock was set back, that time is far away, and the next one is due earlier. */
    for (int64_t ns; !s->ending && (ns = time_ns - kap_clock_wall(s->api->clock)) > 0 && ns <= s->config->interval_ns;)
        kap_cond_wait_for(&s->ended, &s->lock, ns);
    const bool goes_on = !s->ending;
    kap_unlock(&s->lock);
    return goes_on;
}

static void *stats_main(void *arg)
{
    struct kap_stats_service *s = arg;
    const int64_t interval_ns = s->config->interval_ns;
    int64_t next_ns;
    do {
        next_ns = (kap_clock_wall(s->api->clock) / interval_ns + 1) * interval_ns;
        if (!wait_until(s, next_ns))
            return NULL;
        if (kap_clock_wall(s->api->clock) >= next_ns)
            write_all(s, next_ns);
    } while (true);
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
    kap_mutex_init(&s->lock, "server/stats");
    pthread_cond_init(&s->ended, NULL);
    if (kap_thread_start(&s->thread, "stats", stats_main, s) != 0) {
        kap_free(s);
        return kap_fail(err, KAP_EINTERNAL, "cannot start the thread of [stats]");
    }
    *ret = s;
    return KAP_OK;
}

void kap_stats_service_free(struct kap_stats_service *s)
{
    if (s == NULL)
        return;
    kap_lock(&s->lock);
    s->ending = true;
    pthread_cond_signal(&s->ended);
    kap_unlock(&s->lock);
    kap_thread_join(s->thread);
    kap_mutex_destroy(&s->lock);
    pthread_cond_destroy(&s->ended);
    kap_free(s);
}
