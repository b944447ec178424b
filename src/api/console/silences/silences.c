/* The routes /alerts/silences, which list, create and delete silences. A silence keeps matching events from being sent
 * to handlers for a time (alerts/silences/silence.h). POST with preview=true stores nothing, and shows which alerts the
 * silence would match (silence_preview.c). The routes run in the `http call` pool. */
#include "api/console/silences/silence_preview.h"

#include "alerts/silences/silences.h"
#include "alerts/state/listing/filter.h"
#include "api/console/alerts/alert_acknowledge.h"
#include "api/console/alerts/alert_select.h"
#include "api/v1/accounts/access.h"
#include "api/v1/resource.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"
#include "api/console/routes.h"
#include "api/http/idempotency.h"

/* --- Listing --- */

/* The list of silences while it is written. */
struct listing {
    struct kap_json *j;
    /* The result of silence_count_hits(). NULL unless the request has hits=true. */
    struct kap_map *hits;
    int64_t now_ns;
};

static void list_silence(void *ctx, const struct kap_silence *s)
{
    const struct listing *l = ctx;
    kap_json_object(l->j);
    kap_silence_members_json(s, l->j);
    if (l->hits) {
        const bool over = s->expires_ns <= l->now_ns;
        kap_json_member_cstr(l->j, "state",
                             over                                     ? "ended"
                             : kap_silence_is_active_at(s, l->now_ns) ? "holds"
                                                                      : "pending");
        kap_json_member_u64(l->j, "hits", over ? 0 : silence_get_hits(l->hits, s));
    }
    kap_json_object_end(l->j);
}

/* Handles GET /alerts/silences. It lists all silences, including expired ones and acknowledgements. With the parameter
 * "limit", silence_list.c responds with one page instead. */
static void list_silences(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct alert_selection open;
    struct kap_error err;
    struct kap_json j;
    struct listing l = { .j = &j, .now_ns = kap_clock_wall(api->clock) };
    bool hits;
    if (!kap_query_word(rq, "hits", "false", "true", &hits))
        return;
    if (kap_request_has_query(rq, "limit")) {
        silence_list_page(api, rq);
        return;
    }
    if (hits && alert_select(api, &silence_all_open, kap_request_arena(rq), &open, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    l.hits = hits ? silence_count_hits(&open) : NULL;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/alerts/silences");
    kap_json_member_array(&j, "silences");
    kap_silences_each(kap_stored_silences_registry(api->silences), list_silence, &l);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    if (hits)
        alert_select_done(&open);
    kap_map_free(l.hits);
    kap_reply_body(rq, 200, NULL);
}

/* --- Creating and deleting --- */

/* Returns whether one of the silence's windows falls into its period. They repeat each week, and change at full
 * minutes. */
static bool has_window_in_period(const struct kap_silence *s, int64_t now_ns)
{
    const int64_t from_ns = s->starts_ns > 0 ? s->starts_ns : now_ns;
    if (s->expires_ns - from_ns > 8 * 24 * KAP_HOUR)
        return true;
    for (int64_t at_ns = from_ns; at_ns < s->expires_ns; at_ns += KAP_MINUTE - at_ns % KAP_MINUTE)
        if (kap_silence_is_active_at(s, at_ns))
            return true;
    return false;
}

/* Rejects a silence that would never mute anything, or whose intended end is in the past. A duration counts from now if
 * the start has passed, so a mistyped date would otherwise silence the present. */
static enum kap_status check_range(const struct kap_silence *s, const json_t *json, int64_t now_ns,
                                   struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf end = { 0 };
    int64_t end_ns = s->expires_ns, duration_ns;
    if (s->starts_ns && kap_duration_parse_influx(kap_json_get_str(json, "duration"), &duration_ns, NULL) == KAP_OK &&
        __builtin_add_overflow(s->starts_ns, duration_ns, &end_ns))
        return KAP_OK;
    kap_time_rfc3339nano(&end, end_ns);
    if (end_ns <= now_ns)
        return kap_fail(err, KAP_EINVAL, "silence: its end, %s, is in the past", end.p);
    if (end_ns <= s->starts_ns)
        return kap_fail(err, KAP_EINVAL, "silence: its end, %s, is not after its start", end.p);
    if (s->nwindows && !has_window_in_period(s, now_ns))
        return kap_fail(err, KAP_EINVAL, "silence: none of its days and hours comes before its end, %s", end.p);
    return KAP_OK;
}

/* Parses and checks a new silence. If it is to last until its alerts are OK and does not list them, the open alerts
 * that it matches are first added to `json`. */
static enum kap_status make_silence(const struct kap_api *api, json_t *json, struct kap_arena *arena,
                                    struct kap_silence *ret, struct kap_error *err)
{
    const int64_t now_ns = kap_clock_wall(api->clock);
    KAP_TRY(kap_silence_make(json, now_ns, ret, err));
    if (check_range(ret, json, now_ns, err) != KAP_OK) {
        kap_silence_done(ret);
        return err->status;
    }
    if (!ret->until_ok || ret->nalerts)
        return KAP_OK;
    const enum kap_status st = silence_name_alerts(api, ret, json, arena, err);
    kap_silence_done(ret);
    KAP_TRY(st);
    return kap_silence_make(json, now_ns, ret, err);
}

/* Stores the silence that `json` defines, and responds with it. */
static void store_and_reply(const struct kap_api *api, struct kap_request *rq, json_t *json)
{
    struct kap_silence s;
    struct kap_error err;
    kap_api_set_author(rq, json, "author", kap_str_is(kap_json_get_str(json, "kind"), "on-it"));
    kap_request_set_derived_id(rq, json);
    const enum kap_status status = make_silence(api, json, kap_request_arena(rq), &s, &err);
    if (status != KAP_OK) {
        kap_reply_failure(rq, status, &err);
        return;
    }
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    struct kap_json j;
    kap_json_init(&j, &shown, false);
    kap_silence_json(&s, &j);
    if (kap_stored_silences_put(api->silences, &s, kap_clock_wall(api->clock), &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_raw(&j, kap_buf_str(&shown));
    kap_reply_body(rq, 200, NULL);
}

/* Handles POST /alerts/silences, with or without a preview. */
static void create_silence(void *ctx, struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    bool preview;
    if (!kap_query_word(rq, "preview", "false", "true", &preview))
        return;
    json_t *json = json_loadb(body.p, body.n, 0, NULL);
    if (json == NULL) {
        KAP_AUTO_BUF struct kap_buf problem = { 0 };
        kap_json_describe_error(body, &problem);
        kap_reply_error(rq, 400, "invalid silence json: %s", problem.p);
        return;
    }
    struct kap_error err;
    if (kap_alert_filter_expand_in_silence(json, &err) != KAP_OK)
        kap_reply_error(rq, 400, "%s", err.msg);
    else if (preview)
        silence_reply_preview(ctx, rq, json);
    else
        store_and_reply(ctx, rq, json);
    json_decref(json);
}

static void delete_silence(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (kap_alert_delete_silence(api, kap_request_tail(rq), &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, err.status, &err);
}

const struct kap_route kap_routes_silences[] = {
    { "GET", "/alerts/silences", list_silences, KAP_FOR_API, 0, "hits filter offset limit" },
    { "POST", "/alerts/silences", create_silence,
      KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS, 0, "preview" },
    { "DELETE", "/alerts/silences/", delete_silence, KAP_FOR_API | KAP_FOR_RESPONDERS, 0 },
    { 0 },
};
