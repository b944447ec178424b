/* Implements top_sync.h, by which a cell follows what users do at its top, and settles the alerts of a move. */
#include "server/kafka/top_sync.h"

#include "alerts/state/events/forwarded_event.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/table/table.h"
#include "api/console/alerts/alert_retire.h"
#include "base/daemon/cell_identity.h"
#include "base/daemon/shadow.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/timer.h"
#include "base/time/gotime.h"
#include "cluster/alerts/alerts_api.h"
#include "config/definitions/retirements.h"
#include "server/kafka/moved_alerts.h"

#define ROUND_NS (3 * KAP_S)
/* The pause after the server has turned out to lack the API, as Prometheus Alertmanager does. */
#define UNSUPPORTED_NS (5 * KAP_MINUTE)
/* Changes at the top are requested again for this long, because its members may learn of them out of order. */
#define OVERLAP_NS (10 * KAP_MINUTE)
/* Listing all open alerts is costly. So this long after a move, it is done only once in ROUNDS_PER_SEARCH rounds. */
#define RECENT_MOVE_NS (15 * KAP_MINUTE)
enum { ROUNDS_PER_SEARCH = 10 };

/* Only the timer uses the fields, except for `is_stopping`. */
struct kap_top_sync {
    const struct kap_api *api;
    bool (*find_move)(void *ctx, struct kap_kafka_move *ret);
    void *ctx;
    struct kap_timer timer;
    _Atomic bool is_stopping;
    struct kap_top_client top;
    unsigned rounds;
    bool has_logged_failure;
    /* The previous round has left the ended alerts to this one. */
    bool has_postponed_ends;
    struct kap_kafka_move move;
    /* The start of the latest retirement that was copied, or 0 if all have to be requested. */
    int64_t retired_ns;
    /* The leftovers that the previous search has found, by their keys. May be NULL. */
    json_t *leftovers;
};

/* --- Following the actions of users --- */

static enum kap_status copy_retirements(struct kap_top_sync *t, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_auto_t *response = NULL;
    int64_t latest_ns = t->retired_ns;
    kap_buf_adds(&path, "/alerts/retire?from=");
    kap_time_rfc3339nano(&path, KAP_MAX(latest_ns - OVERLAP_NS, 0));
    KAP_TRY(kap_top_call(&t->top, path.p, NULL, &response, err));
    const json_t *list = json_object_get(response, "retirements");
    for (size_t i = 0; i < json_array_size(list) && !t->is_stopping; i++) {
        json_t *retirement = json_array_get(list, i);
        const int64_t start_ns = kap_top_get_time(retirement, "start"),
                      until_ns = kap_top_get_time(retirement, "until");
        /* The last points of a retired host have arrived again while the cell read back, and must not revive it. */
        if (until_ns >= t->move.since_ns && until_ns < t->move.ended_ns)
            kap_json_set_time(retirement, "until", t->move.ended_ns);
        KAP_TRY(kap_stored_retirements_merge(t->api->retirements, retirement, err));
        latest_ns = KAP_MAX(latest_ns, start_ns);
    }
    t->retired_ns = latest_ns;
    return KAP_OK;
}

/* Some alerts of the top, by their keys. */
struct top_alerts {
    const struct kap_api *api;
    const json_t *alerts;
};

static void end_own_alert(const struct kap_api *api, const struct kap_listed_alert *a, struct kap_str by)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_alert_retire_if_silent(api, a, by);
    kap_command_end((struct kap_row_name){ kap_sym_str(a->topics[0]), a->id }, a->changed_ns, by, &command);
    kap_alerts_send_command(api->alerts, kap_buf_str(&command));
}

/* Ends an alert of this cell if a user has ended it at the top since its latest change. */
static void follow_end(void *ctx, const struct kap_listed_alert *a)
{
    const struct top_alerts *ended = ctx;
    KAP_AUTO_FREE char *key = kap_top_make_key(a->task, a->id, a->level);
    const json_t *alert = json_object_get(ended->alerts, key);
    const struct kap_str by = kap_labels_find_ending_user(kap_json_get_str(alert, "id"),
                                                          kap_json_get_str(alert, "message"));
    if (a->ended_ns || by.n == 0 || a->changed_ns > kap_top_get_time(alert, "ended") ||
        kap_str_is(a->node, KAP_POSTED_RUN) || !kap_top_alert_agrees_with(alert, a->tags))
        return;
    end_own_alert(ended->api, a, by);
}

/* Copies the top's retirements, and ends the alerts that were ended there. A retirement ends alerts at the top too.
 * Treating that as a user's end would replace the retirement by a weaker one, and let the next point open the alert
 * again. So after a new retirement, the tasks get one round to apply it. */
static enum kap_status follow_users(struct kap_top_sync *t, struct kap_error *err)
{
    json_auto_t *alerts = json_object();
    KAP_TRY(kap_top_list_alerts(&t->top, "state=ended&filter=%22ended%20by%22", alerts, err));
    const int64_t earlier_ns = t->retired_ns;
    KAP_TRY(copy_retirements(t, err));
    t->has_postponed_ends = t->retired_ns != earlier_ns && !t->has_postponed_ends;
    if (t->has_postponed_ends || json_object_size(alerts) == 0)
        return KAP_OK;
    struct kap_listing *listing = kap_listing_new(t->api->topics);
    kap_listing_each(listing, follow_end, &(struct top_alerts){ t->api, alerts });
    kap_listing_free(listing);
    return KAP_OK;
}

/* --- The alerts of hosts that have moved --- */

/* Ends an alert of this cell if another cell has since forwarded another level for the same host. This cell has kept
 * the alert because the host was silent when it moved. */
static void follow_other_cell(void *ctx, const struct kap_listed_alert *a)
{
    const struct top_alerts *top = ctx;
    for (enum kap_level level = KAP_LEVEL_INFO; level <= KAP_LEVEL_CRITICAL && !a->ended_ns; level++) {
        KAP_AUTO_FREE char *key = kap_top_make_key(a->task, a->id, level);
        const json_t *alert = json_object_get(top->alerts, key);
        if (kap_top_alert_is_forwarded(alert) && !kap_top_alert_is_from_this_cell(alert) &&
            (level != a->level || json_object_get(alert, "ended")) && kap_top_get_time(alert, "time") > a->changed_ns &&
            kap_tags_get(a->tags, kap_sym_c(KAP_HOST_TAG)) && kap_top_alert_agrees_with(alert, a->tags))
            end_own_alert(top->api, a, KAP_STR(KAP_OTHER_CELL));
    }
}

/* Returns whether this round is to list all open alerts of the top. */
static bool is_search_due(const struct kap_top_sync *t)
{
    return t->rounds % ROUNDS_PER_SEARCH == 0 || kap_clock_wall(t->api->clock) - t->move.ended_ns < RECENT_MOVE_NS;
}

/* A cell that has only lost partitions, as the first of two has, stores no move. So each of several cells checks. */
static enum kap_status follow_other_cells(struct kap_top_sync *t, struct kap_error *err)
{
    if (!(kap_cell_identity_get()->has_other_cells || t->move.ended_ns) || !is_search_due(t) || kap_is_shadow())
        return KAP_OK;
    json_auto_t *alerts = json_object();
    KAP_TRY(kap_top_list_alerts(&t->top, "state=free,taken,silenced,ended", alerts, err));
    struct kap_listing *listing = kap_listing_new(t->api->topics);
    kap_listing_each(listing, follow_other_cell, &(struct top_alerts){ t->api, alerts });
    kap_listing_free(listing);
    return KAP_OK;
}

/* Adopts the alerts whose groups have appeared only after the move, and ends the leftovers that two searches in a row
 * have found. After one, an event may still be on its way. */
static enum kap_status settle_moved_alerts(struct kap_top_sync *t, struct kap_error *err)
{
    json_auto_t *earlier = KAP_STEAL(t->leftovers);
    const bool is_due = json_object_size(earlier) || is_search_due(t);
    if (!t->move.ended_ns || !is_due || kap_is_shadow())
        return KAP_OK;
    t->leftovers = json_object();
    KAP_TRY(kap_moved_alerts_adopt(&t->top, t->move, t->leftovers, err));
    for (void *it = json_object_iter(t->leftovers); it; it = json_object_iter_next(t->leftovers, it))
        if (json_object_get(earlier, json_object_iter_key(it)))
            KAP_TRY(kap_moved_alerts_end_leftover(&t->top, json_object_iter_value(it), err));
    return KAP_OK;
}

static enum kap_status adopt_abandoned_alerts(struct kap_top_sync *t, struct kap_error *err)
{
    return t->rounds % ROUNDS_PER_SEARCH != 0 || kap_is_shadow() ? KAP_OK
                                                                 : kap_moved_alerts_adopt_abandoned(&t->top, err);
}

/* --- The timer --- */

static int64_t run_round(void *ctx)
{
    struct kap_top_sync *t = ctx;
    struct kap_kafka_move move;
    struct kap_error err;
    if (!t->find_move(t->ctx, &move)) {
        json_decref(KAP_STEAL(t->leftovers));
        return ROUND_NS;
    }
    if (move.ended_ns != t->move.ended_ns)
        t->retired_ns = 0;
    t->move = move;
    t->rounds++;
    const bool has_failed = follow_users(t, &err) != KAP_OK || settle_moved_alerts(t, &err) != KAP_OK ||
                            follow_other_cells(t, &err) != KAP_OK || adopt_abandoned_alerts(t, &err) != KAP_OK;
    if (has_failed && !t->has_logged_failure && !t->is_stopping)
        kap_log(KAP_LOG_WARN, "kafka", "cannot learn which alerts were ended and which hosts were retired at the top",
                kap_kv_s("err", err.msg));
    t->has_logged_failure = has_failed;
    return has_failed && err.status == KAP_ENOTFOUND ? UNSUPPORTED_NS : ROUND_NS;
}

struct kap_top_sync *kap_top_sync_new(const struct kap_api *api,
                                      bool (*find_move)(void *ctx, struct kap_kafka_move *ret), void *ctx)
{
    struct kap_top_sync *t = KAP_NEW(struct kap_top_sync);
    t->api = api;
    t->top = (struct kap_top_client){ .api = api, .is_cancelled = &t->is_stopping };
    t->find_move = find_move;
    t->ctx = ctx;
    kap_timer_start(&t->timer, "top sync", run_round, t, ROUND_NS);
    return t;
}

void kap_top_sync_free(struct kap_top_sync *t)
{
    if (!t)
        return;
    t->is_stopping = true;
    kap_timer_stop(&t->timer);
    kap_http_pool_done(&t->top.pool);
    json_decref(t->leftovers);
    kap_free(t);
}
