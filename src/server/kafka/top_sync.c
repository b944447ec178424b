/* Implements top_sync.h, by which a cell follows what users do at its top, and ends the leftovers of a move there. */
#include "server/kafka/top_sync.h"

#include "alerts/handlers/incident_services/alertmanager.h"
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
#include "config/definitions/overrides.h"
#include "config/definitions/retirements.h"
#include "net/http/client.h"
#include "stream/engine/engine.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

#define ROUND_NS (3 * KAP_S)
#define TIMEOUT_NS (10 * KAP_S)
/* The pause after the server has turned out to lack the API, as Prometheus Alertmanager does. */
#define UNSUPPORTED_NS (5 * KAP_MINUTE)
/* Changes at the top are requested again for this long, because its members may learn of them out of order. */
#define OVERLAP_NS (10 * KAP_MINUTE)
/* Listing all open alerts is costly. So this long after a move, it is done only once in ROUNDS_PER_SEARCH rounds. */
#define RECENT_MOVE_NS (15 * KAP_MINUTE)
enum { ROUNDS_PER_SEARCH = 10, PAGE_ROWS = 1000, LISTED_MAX = 100000, RESPONSE_BYTES_MAX = 64 << 20 };

/* Only the timer uses the fields, except for `is_stopping`. */
struct kap_top_sync {
    const struct kap_api *api;
    bool (*find_move)(void *ctx, struct kap_kafka_move *ret);
    void *ctx;
    struct kap_timer timer;
    _Atomic bool is_stopping;
    struct kap_http_pool pool;
    unsigned rounds;
    bool has_logged_failure;
    struct kap_kafka_move move;
    /* The start of the latest retirement that was copied, or 0 if all have to be requested. */
    int64_t retired_ns;
    /* The leftovers that the previous search has found, by make_key(). May be NULL. */
    json_t *leftovers;
};

/* --- Requests --- */

static bool find_top(const struct kap_top_sync *t, struct kap_arena *arena, struct kap_http_out *ret)
{
    return kap_alertmanager_get_server(kap_config_section(kap_overrides_config(t->api->overrides), "alertmanager"),
                                       arena, ret);
}

/* Requests a path of the top's API, as a POST if there is a body. The caller owns *ret. Returns KAP_ENOTFOUND for the
 * status 404, and KAP_ESTATE if no top is configured. */
static enum kap_status call_top(struct kap_top_sync *t, const char *path, const char *body, json_t **ret,
                                struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf response = { 0 };
    struct kap_http_call call = {
        .timeout_ns = TIMEOUT_NS, .cancel = &t->is_stopping, .body = &response, .max_bytes = RESPONSE_BYTES_MAX
    };
    struct kap_http_out top = { 0 };
    struct curl_slist *headers = NULL;
    if (!find_top(t, arena, &top))
        return kap_fail(err, KAP_ESTATE, "[alertmanager] is not enabled");
    CURL *h = kap_http_take_handle(&t->pool);
    if (!h)
        return kap_fail(err, KAP_ELIMIT, "cannot create an HTTP client");
    kap_http_set_up(h, (struct kap_http_tls){ .skip_verify = top.skip_verify });
    kap_http_url(h, kap_str(kap_arena_printf(arena, "%.*s%s", KAP_STR_ARG(top.url), path)));
    for (const char **line = top.headers; *line; line++)
        headers = kap_http_header(headers, *line);
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
    if (top.username && *top.username)
        kap_http_set_login(h, top.username, top.password);
    if (body)
        kap_http_set_body(h, kap_str(body));
    const bool has_response = kap_http_run_call(h, &call);
    kap_http_release_handle(&t->pool, h);
    curl_slist_free_all(headers);
    if (!has_response)
        return kap_fail(err, KAP_EIO, "%s", call.error);
    if (call.status / 100 != 2)
        return kap_fail(err, call.status == 404 ? KAP_ENOTFOUND : KAP_EIO, "%s has the status %ld", path, call.status);
    *ret = json_loadb(response.p, response.n, JSON_ALLOW_NUL, NULL);
    return KAP_OK;
}

/* Returns the time in a member of the object, or 0 if there is none. */
static int64_t get_time(const json_t *object, const char *key)
{
    int64_t time_ns;
    return kap_time_parse_rfc3339(kap_json_get_str(object, key), &time_ns, NULL) == KAP_OK ? time_ns : 0;
}

/* Returns the text by which an alert of this cell is matched with one of the top, where each level is an alert of its
 * own. The caller frees it. */
static char *make_key(struct kap_str task, struct kap_str id, enum kap_level level)
{
    return kap_asprintf("%.*s\n%.*s\n%d", KAP_STR_ARG(task), KAP_STR_ARG(id), level);
}

/* Adds the top's forwarded alerts that the query selects to the object `ret`, by make_key(). */
static enum kap_status list_alerts(struct kap_top_sync *t, const char *query, json_t *ret, struct kap_error *err)
{
    for (int offset = 0; offset < LISTED_MAX; offset += PAGE_ROWS) {
        KAP_AUTO_FREE char *path = kap_asprintf("/alerts/events?%s&limit=%d&offset=%d", query, PAGE_ROWS, offset);
        json_auto_t *page = NULL;
        KAP_TRY(call_top(t, path, NULL, &page, err));
        const json_t *alerts = json_object_get(page, "events");
        for (size_t i = 0; i < json_array_size(alerts); i++) {
            json_t *alert = json_array_get(alerts, i), *tags = json_object_get(alert, "tags");
            const struct kap_str id = kap_json_get_str(tags, KAP_ALERT_ID_LABEL);
            enum kap_level level;
            if (id.n == 0 || !kap_level_parse(kap_json_get_str(tags, "severity"), &level))
                continue;
            KAP_AUTO_FREE char *key = make_key(kap_json_get_str(alert, "task"), id, level);
            json_object_set(ret, key, alert);
        }
        if (json_array_size(alerts) < PAGE_ROWS)
            break;
    }
    return KAP_OK;
}

/* Returns whether none of the tags has another value in the top's alert. A tag may be missing there, because labels
 * allow fewer characters in their names. */
static bool agrees_with_tags(const json_t *alert, const struct kap_tags *tags)
{
    for (uint32_t i = 0; i < tags->n; i++) {
        const json_t *label = json_object_get(json_object_get(alert, "tags"), tags->v[i].key->s);
        if (label && !kap_str_is(kap_sym_str(tags->v[i].key), "severity") &&
            !kap_str_eq(kap_json_text(label), tags->v[i].val))
            return false;
    }
    return true;
}

static void visit_own_alerts(const struct kap_api *api, void (*visit)(void *ctx, const struct kap_listed_alert *a),
                             void *ctx)
{
    struct kap_listing *listing = kap_listing_new(api->topics);
    kap_listing_each(listing, visit, ctx);
    kap_listing_free(listing);
}

/* --- Following the actions of users --- */

static enum kap_status copy_retirements(struct kap_top_sync *t, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_auto_t *response = NULL;
    int64_t latest_ns = t->retired_ns;
    kap_buf_adds(&path, "/alerts/retire?from=");
    kap_time_rfc3339nano(&path, KAP_MAX(latest_ns - OVERLAP_NS, 0));
    KAP_TRY(call_top(t, path.p, NULL, &response, err));
    const json_t *list = json_object_get(response, "retirements");
    for (size_t i = 0; i < json_array_size(list) && !t->is_stopping; i++) {
        json_t *retirement = json_array_get(list, i);
        const int64_t start_ns = get_time(retirement, "start"), until_ns = get_time(retirement, "until");
        /* The last points of a retired host have arrived again while the cell read back, and must not revive it. */
        if (until_ns >= t->move.since_ns && until_ns < t->move.ended_ns)
            kap_json_set_time(retirement, "until", t->move.ended_ns);
        KAP_TRY(kap_stored_retirements_merge(t->api->retirements, retirement, err));
        latest_ns = KAP_MAX(latest_ns, start_ns);
    }
    t->retired_ns = latest_ns;
    return KAP_OK;
}

/* The alerts that were ended at the top, by make_key(). */
struct ended_alerts {
    const struct kap_api *api;
    const json_t *alerts;
};

/* Ends an alert of this cell if a user has ended it at the top since its latest change. */
static void follow_end(void *ctx, const struct kap_listed_alert *a)
{
    const struct ended_alerts *ended = ctx;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    KAP_AUTO_FREE char *key = make_key(a->task, a->id, a->level);
    const json_t *alert = json_object_get(ended->alerts, key);
    const struct kap_str by = kap_labels_find_ending_user(kap_json_get_str(alert, "id"),
                                                          kap_json_get_str(alert, "message"));
    if (a->ended_ns || by.n == 0 || a->changed_ns > get_time(alert, "ended") || kap_str_is(a->node, KAP_POSTED_RUN) ||
        !agrees_with_tags(alert, a->tags))
        return;
    kap_alert_retire_if_silent(ended->api, a, by);
    kap_command_end((struct kap_row_name){ kap_sym_str(a->topics[0]), a->id }, a->changed_ns, by, &command);
    kap_alerts_send_command(ended->api->alerts, kap_buf_str(&command));
}

static enum kap_status follow_ends(struct kap_top_sync *t, struct kap_error *err)
{
    json_auto_t *alerts = json_object();
    KAP_TRY(list_alerts(t, "state=ended&filter=%22ended%20by%22", alerts, err));
    if (json_object_size(alerts))
        visit_own_alerts(t->api, follow_end, &(struct ended_alerts){ t->api, alerts });
    return KAP_OK;
}

/* --- Ending the leftovers of a move --- */

static void remove_if_open(void *alerts, const struct kap_listed_alert *a)
{
    KAP_AUTO_FREE char *key = make_key(a->task, a->id, a->level);
    if (!a->ended_ns)
        json_object_del(alerts, key);
}

/* Returns the object in a member of `parent`, and creates it if necessary. */
static json_t *ensure_object(json_t *parent, const char *key)
{
    if (!json_object_get(parent, key))
        json_object_set_new(parent, key, json_object());
    return json_object_get(parent, key);
}

/* The search for the leftovers of one task. */
struct leftover_search {
    int64_t moved_ns;
    /* The candidates, by host and then by make_key(). */
    const json_t *by_host;
    /* Receives the leftovers, by make_key(). */
    json_t *found;
};

/* Finds the candidates whose groups have reached an alert node of the task, and have had data since the move. */
static void search_task(struct kap_instance *s, void *ctx)
{
    const struct leftover_search *search = ctx;
    struct kap_group *g;
    for (struct kap_node *n = s->nodes; n < s->nodes + s->n; n++) {
        for (uint32_t at = 0; n->gn->type->has_handlers && kap_node_next_group(n, &at, &g, NULL);) {
            const struct kap_str host = kap_lifecycle_get_host(g);
            json_t *alerts = json_object_getn(search->by_host, host.p, host.n);
            if (!alerts || kap_lifecycle_get_arrival(s, g) <= search->moved_ns)
                continue;
            for (void *it = json_object_iter(alerts); it; it = json_object_iter_next(alerts, it))
                if (agrees_with_tags(json_object_iter_value(it), g->tags))
                    json_object_set(search->found, json_object_iter_key(it), json_object_iter_value(it));
        }
    }
}

/* Adds the present leftovers to the object `ret`, by make_key(). */
static enum kap_status find_leftovers(struct kap_top_sync *t, json_t *ret, struct kap_error *err)
{
    json_auto_t *alerts = json_object(), *by_task = json_object();
    KAP_TRY(list_alerts(t, "state=free,taken,silenced", alerts, err));
    visit_own_alerts(t->api, remove_if_open, alerts);
    for (void *it = json_object_iter(alerts); it; it = json_object_iter_next(alerts, it)) {
        json_t *alert = json_object_iter_value(it);
        const char *host = kap_json_get_cstr(json_object_get(alert, "tags"), KAP_HOST_TAG);
        if (*host && get_time(alert, "open-since") <= t->move.ended_ns)
            json_object_set(ensure_object(ensure_object(by_task, kap_json_get_cstr(alert, "task")), host),
                            json_object_iter_key(it), alert);
    }
    for (void *it = json_object_iter(by_task); it; it = json_object_iter_next(by_task, it)) {
        struct leftover_search search = { t->move.ended_ns, json_object_iter_value(it), ret };
        (void)kap_engine_with_task(t->api->engine, kap_str(json_object_iter_key(it)), search_task, &search, NULL);
    }
    return KAP_OK;
}

static enum kap_status end_at_top(struct kap_top_sync *t, const json_t *alert, struct kap_error *err)
{
    json_auto_t *response = NULL;
    json_auto_t *body = json_pack("{s:[{s:s, s:s}]}", "alerts", "topic", kap_json_get_cstr(alert, "topic"), "id",
                                  kap_json_get_cstr(alert, "id"));
    KAP_AUTO_FREE char *text = json_dumps(body, JSON_COMPACT);
    const enum kap_status status = call_top(t, "/alerts/end", text, &response, err);
    return status == KAP_ENOTFOUND ? KAP_OK : status; /* The alert may have ended meanwhile. */
}

/* Ends the leftovers that two searches in a row have found. After one, an event may still be on its way. */
static enum kap_status end_leftovers(struct kap_top_sync *t, struct kap_error *err)
{
    json_auto_t *earlier = KAP_STEAL(t->leftovers);
    const bool is_due = json_object_size(earlier) || t->rounds % ROUNDS_PER_SEARCH == 0 ||
                        kap_clock_wall(t->api->clock) - t->move.ended_ns < RECENT_MOVE_NS;
    if (!t->move.ended_ns || !is_due || kap_is_shadow())
        return KAP_OK;
    t->leftovers = json_object();
    KAP_TRY(find_leftovers(t, t->leftovers, err));
    for (void *it = json_object_iter(t->leftovers); it; it = json_object_iter_next(t->leftovers, it))
        if (json_object_get(earlier, json_object_iter_key(it)))
            KAP_TRY(end_at_top(t, json_object_iter_value(it), err));
    return KAP_OK;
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
    const bool has_failed = follow_ends(t, &err) != KAP_OK || end_leftovers(t, &err) != KAP_OK ||
                            copy_retirements(t, &err) != KAP_OK;
    if (has_failed && !t->has_logged_failure && !t->is_stopping)
        kap_log(KAP_LOG_WARN, "kafka", "cannot learn which alerts were ended and which hosts were retired at the top",
                kap_kv_s("err", err.msg));
    t->has_logged_failure = has_failed;
    return has_failed && err.status == KAP_ENOTFOUND ? UNSUPPORTED_NS : ROUND_NS;
}

struct kap_top_sync *kap_top_sync_new(const struct kap_api *api,
                                      bool (*find_move)(void *ctx, struct kap_kafka_move *ret), void *ctx)
{
    if (!kap_cell_identity_get()->has_other_cells)
        return NULL;
    struct kap_top_sync *t = KAP_NEW(struct kap_top_sync);
    t->api = api;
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
    kap_http_pool_done(&t->pool);
    json_decref(t->leftovers);
    kap_free(t);
}
