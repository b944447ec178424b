/* Implements paging_stats.h. The alerts are selected as for the console's list, so the numbers agree with it. */
#include "server/paging_stats.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "api/console/alerts/alert_select.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

static void write_open_alerts(const struct alert_selection *s, struct kap_stat_writer *w)
{
    static const char *const levels[] = {
        [KAP_LEVEL_INFO] = "info", [KAP_LEVEL_WARNING] = "warning", [KAP_LEVEL_CRITICAL] = "critical"
    };
    static const struct {
        enum kap_alert_state state;
        const char *name;
    } states[] = { { KAP_ALERT_UNACKNOWLEDGED, "unacknowledged" },
                   { KAP_ALERT_ACKNOWLEDGED, "acknowledged" },
                   { KAP_ALERT_SILENCED, "silenced" } };
    for (int level = KAP_LEVEL_INFO; level <= KAP_LEVEL_CRITICAL; level++) {
        for (size_t i = 0; i < KAP_COUNT(states); i++) {
            kap_stat_begin(w, "kapacitor_alerts",
                           (const char *const[]){ "level", levels[level], "state", states[i].name, NULL });
            kap_stat(w, KAP_STAT_GAUGE, "open", (int64_t)s->counts[states[i].state][level]);
            kap_stat_end(w);
        }
    }
}

/* Returns whether an on-call schedule has begun to page people about the alert. */
static bool has_paged(const struct kap_listed_alert *a)
{
    for (size_t i = 0; i < a->nescalations; i++)
        if (a->escalations[i].round > 0)
            return true;
    return false;
}

/* Writes how many of the selected alerts have paged somebody, and for how long the oldest has had its level. */
static void write_unanswered_pages(const struct alert_selection *s, struct kap_stat_writer *w)
{
    int64_t count = 0, oldest_ns = 0;
    for (size_t i = 0; i < s->n; i++) {
        if (has_paged(s->items[i].alert)) {
            count++;
            oldest_ns = KAP_MAX(oldest_ns, s->now_ns - s->items[i].alert->changed_ns);
        }
    }
    kap_stat_begin(w, "kapacitor_pages", NULL);
    kap_stat(w, KAP_STAT_GAUGE, "unanswered", count);
    kap_stat(w, KAP_STAT_GAUGE, "oldest_unanswered_ns", oldest_ns);
    kap_stat_end(w);
}

/* Adds a heartbeat to the set of names. The function is called once for each of its topics. */
static void collect_heartbeat(void *names, struct kap_str name, struct kap_str topic, bool is_unheard)
{
    kap_map_put(names, name, names);
}

static void write_heartbeats(struct kap_topics *topics, struct kap_stat_writer *w)
{
    struct kap_map *names = kap_map_new();
    struct kap_str name;
    void *unused;
    kap_topics_each_heartbeat(topics, collect_heartbeat, names);
    for (size_t i = 0; kap_map_next(names, &i, &name, &unused);) {
        struct kap_heartbeat_status status;
        if (!kap_topics_get_heartbeat(topics, name, &status))
            continue;
        KAP_AUTO_FREE char *label = kap_strndup(name.p, name.n);
        kap_stat_begin(w, "kapacitor_heartbeats", (const char *const[]){ "heartbeat", label, NULL });
        kap_stat(w, KAP_STAT_GAUGE, "overdue", status.is_overdue);
        kap_stat_end(w);
    }
    kap_map_free(names);
}

void kap_paging_write_stats(const struct kap_api *api, struct kap_stat_writer *w)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_alert_query query = { .state = KAP_STR("unacknowledged") };
    struct alert_selection selection;
    if (alert_select(api, &query, arena, &selection, NULL) == KAP_OK) {
        write_open_alerts(&selection, w);
        write_unanswered_pages(&selection, w);
        alert_select_done(&selection);
    }
    write_heartbeats(api->topics, w);
}
