/* Computes how many alerts of a folded row's task and tag value were open over time (alert_curve.h). Each alert adds 1
 * at the point where it began and subtracts 1 where it ended; the running sum is the curve. */
#include "api/console/alerts/alert_curve.h"

#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "history/history.h"

/* Returns the time from which on ended alerts are still listed. Alerts that ended earlier are taken from the
 * history. */
static int64_t get_listed_since_ns(const struct alert_curve *c)
{
    return c->now_ns - KAP_LISTED_ENDED_S * KAP_S;
}

/* Returns the index of the first point at or after the time, or ALERT_CURVE_POINTS for a time after the last point. */
static size_t get_point_index(const struct alert_curve *c, int64_t time_ns)
{
    if (time_ns <= c->from_ns)
        return 0;
    const int64_t i = (time_ns - c->from_ns + c->step_ns - 1) / c->step_ns;
    return (size_t)KAP_MIN(i, (int64_t)ALERT_CURVE_POINTS);
}

/* Counts an alert if it has the curve's task and tag value. `ended_ns` is 0 for an open alert. */
static void count_alert(struct alert_curve *c, const struct kap_listed_alert *a, int64_t ended_ns)
{
    if (!alert_fold_key_matches(&c->key, a))
        return;
    c->changes[get_point_index(c, a->open_ns)]++;
    if (ended_ns)
        c->changes[get_point_index(c, ended_ns)]--;
}

static void count_current_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct alert_curve *c = ctx;
    if (!a->ended_ns || a->ended_ns >= get_listed_since_ns(c))
        count_alert(c, a, a->ended_ns);
}

/* Counts a recovery from the history, unless it is so recent that the alert was counted as a current one. */
static bool count_past_alert(void *ctx, const struct kap_recorded_change *change)
{
    struct alert_curve *c = ctx;
    const struct kap_listed_alert *a = &change->alert;
    if (a->level == KAP_LEVEL_OK && a->time_ns < get_listed_since_ns(c))
        count_alert(c, a, a->time_ns);
    return true;
}

/* The curve covers 2.5 times the age of the row, and at least ten minutes, so that it also shows what was normal
 * before. */
bool alert_curve_begin(struct alert_curve *c, const struct alert_selection *s, struct kap_str key)
{
    *c = (struct alert_curve){ .now_ns = s->now_ns };
    if (!alert_fold_parse_key(key, s->arena, &c->key))
        return false;
    const int64_t age_ns = KAP_MIN(KAP_MAX(s->now_ns / KAP_S - c->key.began_s, 0), INT64_MAX / KAP_S / 4) * KAP_S;
    c->step_ns = KAP_MAX(age_ns / 2 * 5, 10 * KAP_MINUTE) / (ALERT_CURVE_POINTS - 1);
    c->from_ns = s->now_ns - c->step_ns * (ALERT_CURVE_POINTS - 1);
    kap_listing_each(s->listing, count_current_alert, c);
    return true;
}

void alert_curve_write(struct alert_curve *c, const struct kap_api *api, struct kap_json *j)
{
    const struct kap_history_query q = { .from_ns = c->from_ns,
                                         .to_ns = INT64_MAX,
                                         .event = KAP_STR(""),
                                         .topic = KAP_STR(""),
                                         .task = c->key.task,
                                         .handler = KAP_STR("") };
    int64_t open = 0;
    if (c->from_ns < get_listed_since_ns(c))
        kap_history_read(api->history, &q, c, count_past_alert, NULL);
    kap_json_member_object(j, "open");
    kap_json_member_time(j, "from", c->from_ns);
    kap_json_member_array(j, "counts");
    for (size_t i = 0; i < ALERT_CURVE_POINTS; i++)
        kap_json_i64(j, open += c->changes[i]);
    kap_json_array_end(j);
    kap_json_object_end(j);
}
