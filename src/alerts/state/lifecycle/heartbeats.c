/* Implements heartbeats.h. The functions decide under the lock, and only add effects, which raise the events later. */
#include "alerts/state/lifecycle/heartbeats.h"

#include "alerts/state/escalation/repetitions.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/evaluators.h"
#include "alerts/state/table/clock_steps.h"
#include "alerts/state/table/table_internal.h"
#include "alerts/state/topics/recipients.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

/* The label `alertname` of the alerts, and the messages of the rows in KAP_PINGS_TOPIC. All are stored. */
#define ALERT_NAME "HeartbeatOverdue"
#define PINGED "pinged"
#define DECLARED "declared"
#define FAILED "failed: " /* The ping's report follows. */
/* The time of the declaration has a row of its own, whose ID has this suffix. In one row it could overwrite a first
 * ping that is still on its way through the replicated log. */
#define DECLARATION_SUFFIX ":declared"
/* The longest time between two checks. Rows also change without a ping, for example after a partition. */
#define CHECK_NS KAP_S
/* A ping that comes this long before a run still counts for it, because the job's clock may be ahead. */
#define EARLY_PING_NS (10 * KAP_S)

/* The value in the table's map of a heartbeat that was deleted. Each member keeps it until it leads, and
 * then ends any alert of the heartbeat and deletes its row. A heartbeat that is merely missing in the map may not have
 * arrived yet. */
static struct kap_heartbeat_rule deleted_rule;

/* --- Declarations --- */

void kap_heartbeat_rule_free(struct kap_heartbeat_rule *rule)
{
    if (!rule || rule == &deleted_rule)
        return;
    json_decref(rule->labels);
    kap_matcher_list_done(&rule->match);
    kap_cron_free(rule->cron);
    kap_tz_free(rule->zone);
    kap_arena_free(rule->arena);
}

/* Returns the declared heartbeat with this name, or NULL. */
static const struct kap_heartbeat_rule *find_rule(const struct kap_topics *ts, struct kap_str name)
{
    const struct kap_heartbeat_rule *rule = kap_map_get(ts->table.heartbeats, name);
    return rule == &deleted_rule ? NULL : rule;
}

/* Returns the topics of the heartbeat's alert. An unknown name is taken as a topic, so that the alert is listed. */
static struct kap_recipient find_recipient(struct kap_topics *ts, const struct kap_heartbeat_rule *rule,
                                           struct kap_arena *arena)
{
    const struct kap_recipient to = kap_topics_find_recipient_locked(ts, rule->topic, KAP_LOOKUP_TEAM_OR_PERSON, arena);
    return to.n ? to : (struct kap_recipient){ .topics = { rule->topic }, .n = 1 };
}

void kap_topics_set_heartbeat(struct kap_topics *ts, struct kap_str name, struct kap_heartbeat_rule *rule)
{
    kap_lock(&ts->lock);
    if (rule || find_rule(ts, name))
        kap_heartbeat_rule_free(kap_map_put(ts->table.heartbeats, name, rule ? rule : &deleted_rule));
    ts->table.heartbeats_check_ns = 0;
    kap_unlock(&ts->lock);
    kap_alert_table_wake_driver(ts);
}

size_t kap_topics_count_heartbeats(struct kap_topics *ts)
{
    size_t count = 0;
    void *rule;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->table.heartbeats, &i, NULL, &rule);)
        count += rule != &deleted_rule;
    kap_unlock(&ts->lock);
    return count;
}

void kap_heartbeats_free_all(struct kap_topics *ts)
{
    void *rule;
    for (size_t i = 0; kap_map_next(ts->table.heartbeats, &i, NULL, &rule);)
        kap_heartbeat_rule_free(rule);
    kap_map_free(ts->table.heartbeats);
}

bool kap_heartbeats_need_row(const struct kap_topics *ts, struct kap_str topic, struct kap_str id)
{
    const struct kap_str suffix = KAP_STR(DECLARATION_SUFFIX);
    return kap_str_is(topic, KAP_PINGS_TOPIC) &&
           find_rule(ts, kap_strn(id.p, id.n - (kap_str_has_suffix(id, suffix) ? suffix.n : 0)));
}

/* --- When a ping is due --- */

/* Returns the first run of the rule's cron expression after a time. */
static int64_t find_next_run(const struct kap_heartbeat_rule *rule, int64_t after_ns)
{
    int64_t run_ns;
    return kap_cron_next(rule->cron, rule->zone, after_ns, &run_ns) ? run_ns : KAP_NO_EXPIRY_NS;
}

/* Returns the earliest time at which a scheduler may start a run. When daylight saving time skips 02:30, cron starts
 * the job at 03:00 and others at 03:30. When 02:30 is repeated, they choose either of the two. */
static int64_t get_earliest_start(const struct kap_heartbeat_rule *rule, int64_t run_ns)
{
    int64_t local_s;
    if (!kap_cron_find_fixed_time(rule->cron, rule->zone, run_ns / KAP_S, &local_s))
        return run_ns;
    return KAP_MIN(run_ns, kap_instant_ns(kap_tz_to_utc(rule->zone, local_s, KAP_TZ_REACHED)));
}

/* Returns when a ping is overdue if the wait begins at `from_ns`, as it does at the declaration. */
static int64_t get_deadline(const struct kap_heartbeat_rule *rule, int64_t from_ns)
{
    return (rule->cron ? find_next_run(rule, from_ns) : from_ns) + rule->wait_ns;
}

/* Returns when the ping that follows the one at `ping_ns` is overdue. A ping may be early by only a tenth of the time
 * between two runs, so that a slow run of a frequent job does not stand in for the next one. */
static int64_t get_deadline_after_ping(const struct kap_heartbeat_rule *rule, int64_t ping_ns)
{
    if (!rule->cron)
        return get_deadline(rule, ping_ns);
    const int64_t run_ns = find_next_run(rule, ping_ns), early_ns = get_earliest_start(rule, run_ns) - ping_ns;
    const int64_t following_ns = early_ns <= EARLY_PING_NS ? find_next_run(rule, run_ns) : run_ns;
    return (early_ns <= (following_ns - run_ns) / 10 ? following_ns : run_ns) + rule->wait_ns;
}

/* --- Reading the rows of a heartbeat --- */

/* The rows and the declaration of one heartbeat. It is valid while the lock is held. */
struct heartbeat {
    struct kap_topics *ts;
    const struct kap_heartbeat_rule *rule;
    struct kap_str name, alert_id;
    struct kap_recipient to;
    /* The row in KAP_PINGS_TOPIC from which the interval counts, and its time, or 0 if it does not exist yet. */
    struct kap_str last_id;
    int64_t last_ns;
    /* The heartbeat's open alert in one of its topics, or NULL. */
    struct kap_active_alert *alert;
};

static struct kap_state *find_state(struct kap_topics *ts, struct kap_str topic, struct kap_str id)
{
    const struct kap_topic *t = kap_topics_find(ts, topic);
    return t ? kap_state_find(t, id) : NULL;
}

/* Returns the message of a row's latest event, in the arena. It is empty if there is no such row. */
static struct kap_str read_message(struct kap_topics *ts, struct kap_str topic, struct kap_str id,
                                   struct kap_arena *arena)
{
    const struct kap_state *st = find_state(ts, topic, id);
    struct kap_state *whole = st ? kap_state_copy(ts, kap_topics_find(ts, topic), st) : NULL;
    const struct kap_str message = whole ? kap_state_summarize(whole, arena).message : KAP_STR("");
    kap_state_free(whole);
    return message;
}

static struct kap_str make_declaration_id(struct kap_str name, struct kap_arena *arena)
{
    return kap_str(kap_arena_printf(arena, "%.*s" DECLARATION_SUFFIX, KAP_STR_ARG(name)));
}

/* Returns the heartbeat's alert if it is open in this topic, and otherwise NULL. A sender may have posted an alert with
 * the same ID, which must not stand in for it. */
static struct kap_active_alert *find_open_alert(const struct heartbeat *h, struct kap_str topic)
{
    struct kap_active_alert *alert = kap_row_find(h->ts, topic, h->alert_id);
    const bool is_open = alert && alert->level != KAP_LEVEL_OK;
    return is_open && kap_str_is(kap_rule_read(alert->rule).run, KAP_ORIGIN_HEARTBEAT) ? alert : NULL;
}

static struct heartbeat read_heartbeat(struct kap_topics *ts, struct kap_str name,
                                       const struct kap_heartbeat_rule *rule, struct kap_arena *arena)
{
    const struct kap_str last_id = find_state(ts, KAP_STR(KAP_PINGS_TOPIC), name) ? name
                                                                                  : make_declaration_id(name, arena);
    const struct kap_state *last = find_state(ts, KAP_STR(KAP_PINGS_TOPIC), last_id);
    struct heartbeat h = { .ts = ts,
                           .rule = rule,
                           .name = name,
                           .to = find_recipient(ts, rule, arena),
                           .alert_id = kap_open_ended_make_id(KAP_ORIGIN_HEARTBEAT, name, arena),
                           .last_id = last_id,
                           .last_ns = last ? KAP_MIN(KAP_MAX(last->time_ns, 1), KAP_NO_EXPIRY_NS) : 0 };
    for (size_t i = 0; i < h.to.n && !h.alert; i++)
        h.alert = find_open_alert(&h, h.to.topics[i]);
    return h;
}

/* Returns whether the heartbeat has been pinged, and the last ping was a success. */
static bool has_ping(const struct heartbeat *h, struct kap_arena *arena)
{
    return kap_str_is(read_message(h->ts, KAP_STR(KAP_PINGS_TOPIC), h->name, arena), PINGED);
}

/* Returns the report of the heartbeat's last ping if that was a failure, and otherwise an empty string. */
static struct kap_str read_failure(struct kap_topics *ts, struct kap_str name, struct kap_arena *arena)
{
    const struct kap_str message = read_message(ts, KAP_STR(KAP_PINGS_TOPIC), name, arena), prefix = KAP_STR(FAILED);
    return kap_str_has_prefix(message, prefix) ? kap_strn(message.p + prefix.n, message.n - prefix.n) : KAP_STR("");
}

/* Returns the time from which the alert is due, which after a failure is the time of that ping. If a user has ended the
 * alert, another ping has to be missed. A job whose ping fell due while the server was down gets some time to ping
 * again. */
static int64_t get_due_time(const struct heartbeat *h, int64_t wall_ns, struct kap_arena *arena)
{
    const struct kap_state *ended = h->alert ? NULL : find_state(h->ts, h->to.topics[0], h->alert_id);
    const bool has_failed = read_failure(h->ts, h->name, arena).n > 0;
    const int64_t missed_ns = has_failed                        ? h->last_ns
                              : kap_str_eq(h->last_id, h->name) ? get_deadline_after_ping(h->rule, h->last_ns)
                                                                : get_deadline(h->rule, h->last_ns);
    const bool was_ended_by_user =
        ended && ended->time_ns > missed_ns && ended->time_ns <= wall_ns &&
        kap_labels_find_ending_user(h->alert_id, read_message(h->ts, h->to.topics[0], h->alert_id, arena)).n;
    const int64_t due_ns = was_ended_by_user        ? get_deadline(h->rule, ended->time_ns)
                           : has_failed || h->alert ? missed_ns
                                                    : KAP_MAX(missed_ns, h->rule->postponed_until_ns);
    const int64_t started_ns = h->ts->table.absence.started_ns;
    return !h->alert && due_ns <= started_ns && started_ns <= wall_ns
               ? started_ns + KAP_MIN(h->rule->wait_ns, KAP_REPOST_GRACE_NS)
               : due_ns;
}

/* The alert began when the ping fell due. It is false if the wait after the latest ping ends after that. */
bool kap_heartbeats_refute_alert(struct kap_topics *ts, const struct kap_event *overdue)
{
    const struct kap_str prefix = KAP_STR(KAP_ORIGIN_HEARTBEAT ":");
    if (!kap_str_has_prefix(overdue->id, prefix))
        return false;
    const struct kap_str name = kap_strn(overdue->id.p + prefix.n, overdue->id.n - prefix.n);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    kap_lock(&ts->lock);
    const struct kap_heartbeat_rule *rule = find_rule(ts, name);
    const struct kap_state *ping = rule ? find_state(ts, KAP_STR(KAP_PINGS_TOPIC), name) : NULL;
    const bool is_refuted = ping && !read_failure(ts, name, arena).n &&
                            get_deadline_after_ping(rule, ping->time_ns) > overdue->time_ns - overdue->duration_ns;
    kap_unlock(&ts->lock);
    return is_refuted;
}

bool kap_topics_get_heartbeat(struct kap_topics *ts, struct kap_str name, struct kap_heartbeat_status *ret)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    kap_lock(&ts->lock);
    const struct kap_heartbeat_rule *rule = find_rule(ts, name);
    if (rule) {
        const struct heartbeat h = read_heartbeat(ts, name, rule, arena);
        const bool has_failed = read_failure(ts, name, arena).n > 0;
        *ret = (struct kap_heartbeat_status){
            .has_failed = has_failed,
            .pinged_ns = has_failed || has_ping(&h, arena) ? h.last_ns : 0,
            .due_ns = h.last_ns ? get_due_time(&h, kap_clock_wall(ts->opts.clock), arena) : 0,
            .is_overdue = h.alert != NULL,
        };
    }
    kap_unlock(&ts->lock);
    return rule != NULL;
}

void kap_topics_each_heartbeat(struct kap_topics *ts, kap_heartbeat_fn *fn, void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_str name;
    void *rule;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->table.heartbeats, &i, &name, &rule);) {
        if (rule == &deleted_rule)
            continue;
        const struct heartbeat h = read_heartbeat(ts, name, rule, arena);
        for (size_t k = 0; k < h.to.n; k++) {
            const struct kap_topic *t = kap_topics_find(ts, h.to.topics[k]);
            fn(ctx, name, h.to.topics[k], find_open_alert(&h, h.to.topics[k]) && !kap_topic_handler_at(t, 0));
        }
    }
    kap_unlock(&ts->lock);
}

/* --- Raising events --- */

static void raise_event(const struct kap_open_ended_alert *alert, struct kap_str id, enum kap_level previous,
                        struct kap_effects *effects)
{
    struct kap_event *ev = kap_open_ended_event_new(alert);
    ev->id = kap_arena_str(ev->arena, id);
    ev->previous = previous;
    kap_effects_add(effects, KAP_EFFECT_RAISE, (struct kap_row_name){ ev->topic, ev->id })->ev = ev;
}

/* Sets a row in KAP_PINGS_TOPIC. `message` is PINGED or DECLARED, or begins with FAILED. */
static void set_last_time(struct kap_str id, const char *message, int64_t time_ns, struct kap_effects *effects)
{
    const struct kap_open_ended_alert row = { .origin = KAP_ORIGIN_HEARTBEAT,
                                              .topic = KAP_STR(KAP_PINGS_TOPIC),
                                              .key = id,
                                              .name = KAP_STR("HeartbeatPing"),
                                              .level = KAP_LEVEL_OK,
                                              .time_ns = time_ns,
                                              .since_ns = time_ns,
                                              .summary = kap_str(message) };
    raise_event(&row, id, KAP_LEVEL_OK, effects);
}

/* Appends the description of the heartbeat's alert. `failure` is the report of the last ping, or empty. */
static void describe_alert(const struct heartbeat *h, struct kap_str failure, struct kap_arena *arena,
                           struct kap_buf *out)
{
    kap_buf_addf(out, "The heartbeat %.*s ", KAP_STR_ARG(h->name));
    if (failure.n) {
        kap_buf_addf(out, "got a ping with %.*s on ", KAP_STR_ARG(failure));
    } else {
        kap_buf_adds(out, "expects a ping within ");
        kap_duration_format_influx(out, h->rule->wait_ns);
        if (h->rule->cron)
            kap_buf_addf(out, " of each run at \"%.*s\" in %s", KAP_STR_ARG(h->rule->cron_text),
                         h->rule->zone_name.n ? h->rule->zone_name.p : "UTC");
        kap_buf_adds(out, has_ping(h, arena) ? ". The last one came on " : ". None has come since it was declared on ");
    }
    kap_local_format(out, h->last_ns, KAP_STR("Mon 2 Jan 15:04 MST"));
    kap_buf_addc(out, '.');
}

/* Opens the heartbeat's alert in one of its topics, or raises its level there, unless it has that level already.
 * `failure` is the report of the last ping, or empty. */
static void raise_alert(const struct heartbeat *h, struct kap_str topic, struct kap_str failure, int64_t due_ns,
                        int64_t wall_ns, struct kap_arena *arena, struct kap_effects *effects)
{
    const struct kap_active_alert *row = find_open_alert(h, topic);
    if (row && row->level >= h->rule->level)
        return;
    KAP_AUTO_BUF struct kap_buf facts = { 0 };
    json_auto_t *labels = json_copy(h->rule->labels);
    json_object_set_new(labels, "heartbeat", kap_json_tree_str(h->name));
    describe_alert(h, failure, arena, &facts);
    const struct kap_open_ended_alert alert = {
        .origin = KAP_ORIGIN_HEARTBEAT,
        .topic = topic,
        .key = h->name,
        .name = KAP_STR(ALERT_NAME),
        .level = h->rule->level,
        .time_ns = wall_ns,
        .since_ns = h->alert ? h->alert->open_ns : due_ns,
        .summary = h->rule->message.n ? h->rule->message
                                      : kap_str(kap_arena_printf(arena, "The heartbeat %.*s %s", KAP_STR_ARG(h->name),
                                                                 failure.n ? "has reported a failure" : "is overdue")),
        .description = kap_buf_str(&facts),
        .labels = labels,
    };
    raise_event(&alert, h->alert_id, row ? row->level : KAP_LEVEL_OK, effects);
}

/* Callback for kap_sources_end() that ends each source with the reason that `ctx` points to. */
static const char *get_reason(void *ctx, const struct kap_alert_source *s)
{
    return *(const char **)ctx;
}

static bool has_topic(const struct kap_recipient *to, struct kap_str topic)
{
    for (size_t i = 0; to && i < to->n; i++)
        if (kap_str_eq(to->topics[i], topic))
            return true;
    return false;
}

/* Ends the alert with this ID in all topics except those of `kept`, which may be NULL. With an empty `reason` it is a
 * recovery, and keeps its message. */
static void end_alert(struct kap_topics *ts, struct kap_str id, const struct kap_recipient *kept, const char *reason,
                      struct kap_effects *effects)
{
    struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_row_next_of_task(ts, KAP_STR(ALERT_NAME), id, &at));)
        if (o->level != KAP_LEVEL_OK && !o->is_published && !has_topic(kept, kap_sym_str(o->topic->name)))
            kap_sources_end(ts, o, effects, get_reason, (void *)&reason);
}

/* --- Pings --- */

/* Begins the alert with this ID anew if it has lasted since before a success, which a newer failure has overtaken. */
static void renew_alert(struct kap_topics *ts, struct kap_str id, int64_t success_ns, struct kap_effects *effects)
{
    struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_row_next_of_task(ts, KAP_STR(ALERT_NAME), id, &at));)
        if (o->level != KAP_LEVEL_OK && !o->is_published && o->timestamps.began_ns < success_ns)
            kap_repetitions_begin_new_outage(ts, o, effects);
}

/* The leader may not have the declaration yet, and records the ping all the same. */
void kap_heartbeats_note_ping(struct kap_topics *ts, struct kap_str name, int64_t time_ns, struct kap_effects *effects)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    const struct kap_state *last = find_state(ts, KAP_STR(KAP_PINGS_TOPIC), name);
    const struct kap_heartbeat_rule *rule = find_rule(ts, name);
    time_ns = KAP_MIN(time_ns, wall_ns);
    /* A ping that has waited at another member may be older than the recorded one. */
    if (last && last->time_ns > time_ns && read_failure(ts, name, arena).n) {
        renew_alert(ts, kap_open_ended_make_id(KAP_ORIGIN_HEARTBEAT, name, arena), time_ns, effects);
        return;
    }
    if (!last || last->time_ns < time_ns || read_failure(ts, name, arena).n ||
        kap_str_is(read_message(ts, KAP_STR(KAP_PINGS_TOPIC), name, arena), DECLARED))
        set_last_time(name, PINGED, time_ns, effects);
    if (rule && wall_ns < get_deadline_after_ping(rule, time_ns))
        end_alert(ts, kap_open_ended_make_id(KAP_ORIGIN_HEARTBEAT, name, arena), NULL, "", effects);
}

/* The alert is raised here and not by the next check, because a success may follow before that. */
void kap_heartbeats_note_failure(struct kap_topics *ts, const struct kap_failed_ping *ping, struct kap_effects *effects)
{
    const struct kap_str name = ping->name, report = ping->report;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    const struct kap_state *last = find_state(ts, KAP_STR(KAP_PINGS_TOPIC), name);
    const struct kap_heartbeat_rule *rule = find_rule(ts, name);
    /* The ping gets the later of its arrival times by the member's clock and by the leader's, so that a slow clock
     * loses no failure. After an absence only the member's time counts, as `waited_ns` may then be too low. */
    const int64_t earliest_ns = kap_absence_has_delayed(ts, ping->time_ns) ? 0 : wall_ns - ping->waited_ns;
    const int64_t time_ns = KAP_MIN(KAP_MAX(ping->time_ns, earliest_ns), wall_ns);
    const bool is_overtaken = last && last->time_ns > time_ns && last->time_ns <= wall_ns;
    if (is_overtaken) /* The newer ping stays the last one, so if it was a success, the next check ends the alert. */
        ts->table.heartbeats_check_ns = 0;
    else
        set_last_time(name, kap_arena_printf(arena, FAILED "%.*s", KAP_STR_ARG(report)), time_ns, effects);
    if (!rule)
        return;
    struct heartbeat h = read_heartbeat(ts, name, rule, arena);
    h.last_ns = time_ns;
    for (size_t i = 0; i < h.to.n; i++) {
        const struct kap_active_alert *row = kap_row_find(ts, h.to.topics[i], h.alert_id);
        if (!is_overtaken || !row || row->timestamps.reached_ns[KAP_LEVEL_OK] < time_ns)
            raise_alert(&h, h.to.topics[i], report, wall_ns, wall_ns, arena, effects);
    }
}

/* Pings each heartbeat whose `match` accepts the event. `stated_ns` is the time of the post or of the evaluation. */
static void ping_matching(struct kap_topics *ts, const struct kap_event *ev, int64_t stated_ns, int64_t waited_ns,
                          struct kap_effects *effects)
{
    struct kap_str name;
    void *value;
    /* A sender may date its post itself, so that time counts only if the post has waited at an absent member. */
    const int64_t time_ns = kap_absence_has_delayed(ts, stated_ns) ? stated_ns
                                                                   : kap_clock_wall(ts->opts.clock) - waited_ns;
    for (size_t i = 0; ev->level != KAP_LEVEL_OK && kap_map_next(ts->table.heartbeats, &i, &name, &value);) {
        const struct kap_heartbeat_rule *rule = value;
        if (rule->match.n && kap_matcher_list_matches(&rule->match, ev))
            kap_heartbeats_note_ping(ts, name, time_ns, effects);
    }
}

void kap_heartbeats_note_post(struct kap_topics *ts, const struct kap_event *ev, int64_t waited_ns,
                              struct kap_effects *effects)
{
    ping_matching(ts, ev, ev->time_ns, waited_ns, effects);
}

/* Returns whether the `match` of any heartbeat may accept an alert with this name. Other rules cause no search. */
static bool is_alertname_watched(const struct kap_topics *ts, struct kap_str alertname)
{
    void *value;
    for (size_t i = 0; kap_map_next(ts->table.heartbeats, &i, NULL, &value);) {
        const struct kap_matcher_list *match = &((const struct kap_heartbeat_rule *)value)->match;
        bool may_match = match->n > 0;
        for (size_t k = 0; k < match->n && may_match; k++)
            may_match = !kap_str_is(match->v[k].name, "alertname") ||
                        kap_matcher_matches_value(&match->v[k], alertname);
        if (may_match)
            return true;
    }
    return false;
}

/* The context of ping_for_alert(). */
struct evaluation {
    struct kap_topics *ts;
    int64_t time_ns;
    struct kap_effects *effects;
};

static void ping_for_alert(void *ctx, const struct kap_event *ev, bool is_own)
{
    const struct evaluation *e = ctx;
    if (!is_own)
        return;
    kap_lock(&e->ts->lock);
    ping_matching(e->ts, ev, e->time_ns, 0, e->effects);
    kap_unlock(&e->ts->lock);
}

void kap_heartbeats_note_evaluation(struct kap_topics *ts, const struct kap_firing_rule *rule,
                                    struct kap_effects *effects)
{
    if (!is_alertname_watched(ts, rule->alertname))
        return;
    kap_unlock(&ts->lock);
    kap_topics_visit_open_alerts(ts, rule->task, rule->alertname, ping_for_alert,
                                 &(struct evaluation){ ts, rule->time_ns, effects });
    kap_lock(&ts->lock);
}

/* --- The periodic check --- */

static void drop_last_time(struct kap_topics *ts, struct kap_str id, struct kap_effects *effects)
{
    struct kap_topic *t = kap_topics_find(ts, KAP_STR(KAP_PINGS_TOPIC));
    struct kap_state *st = t ? kap_state_find(t, id) : NULL;
    if (!st)
        return;
    kap_effects_add(effects, KAP_EFFECT_CHANGED, (struct kap_row_name){ kap_sym_str(t->name), id })->time_ns =
        st->time_ns;
    kap_state_drop(ts, t, st);
}

/* Ends the alert of a deleted heartbeat, and deletes the rows of its declaration and its last ping. */
static void remove_rows(struct kap_topics *ts, struct kap_str name, struct kap_arena *arena,
                        struct kap_effects *effects)
{
    end_alert(ts, kap_open_ended_make_id(KAP_ORIGIN_HEARTBEAT, name, arena), NULL, "its heartbeat was deleted",
              effects);
    drop_last_time(ts, name, effects);
    drop_last_time(ts, make_declaration_id(name, arena), effects);
}

/* Raises or ends the alert of one heartbeat. Returns when it will be overdue, or INT64_MAX if it is already. */
static int64_t check_heartbeat(const struct heartbeat *h, int64_t wall_ns, struct kap_arena *arena,
                               struct kap_effects *effects)
{
    end_alert(h->ts, h->alert_id, &h->to, "its heartbeat has another topic now", effects);
    const struct kap_str failure = read_failure(h->ts, h->name, arena);
    /* A time in the future stems from a wrong clock, and would delay the alert. */
    if (h->last_ns == 0 || h->last_ns > wall_ns + CHECK_NS) {
        const char *message = failure.n ? kap_arena_printf(arena, FAILED "%.*s", KAP_STR_ARG(failure))
                              : has_ping(h, arena) && !h->alert ? PINGED
                                                                : DECLARED;
        set_last_time(h->last_id, message, wall_ns, effects);
        return get_deadline(h->rule, wall_ns);
    }
    const int64_t due_ns = get_due_time(h, wall_ns, arena);
    if (wall_ns >= due_ns) {
        for (size_t i = 0; i < h->to.n; i++)
            raise_alert(h, h->to.topics[i], failure, due_ns, wall_ns, arena, effects);
        return INT64_MAX;
    }
    /* The other side of a partition has received a ping, or the interval was made longer. */
    if (h->alert && due_ns > h->alert->open_ns && has_ping(h, arena))
        end_alert(h->ts, h->alert_id, NULL, "", effects);
    return due_ns;
}

/* Reads the next heartbeat that is not deleted into `ret`, and returns its rule for changes, or NULL at the end. `*i`
 * is 0 for the first call. */
static struct kap_heartbeat_rule *read_next_heartbeat(struct kap_topics *ts, size_t *i, struct kap_arena *arena,
                                                      struct heartbeat *ret)
{
    struct kap_str name;
    void *rule;
    while (kap_map_next(ts->table.heartbeats, i, &name, &rule))
        if (rule != &deleted_rule) {
            *ret = read_heartbeat(ts, name, rule, arena);
            return rule;
        }
    return NULL;
}

/* Keeps a step of the clock from making the ping of a cron job overdue. The job gets the time that it had left, but at
 * most its grace time. The last ping is not moved, as it could then count for a run that has really failed. */
static void postpone_run(const struct heartbeat *h, struct kap_heartbeat_rule *rule, const struct kap_clock_step *step,
                         struct kap_arena *arena)
{
    const int64_t before_ns = step->now_ns - step->by_ns, left_ns = get_due_time(h, before_ns, arena) - before_ns;
    rule->postponed_until_ns = h->last_ns && left_ns > 0 ? step->now_ns + KAP_MIN(left_ns, rule->wait_ns) : 0;
}

void kap_heartbeats_follow_step(struct kap_topics *ts, const struct kap_clock_step *step, struct kap_effects *effects)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_heartbeat_rule *rule;
    struct heartbeat h;
    for (size_t i = 0; (rule = read_next_heartbeat(ts, &i, arena, &h));) {
        if (h.rule->cron) {
            postpone_run(&h, rule, step, arena);
            continue;
        }
        if (h.rule->postponed_until_ns)
            rule->postponed_until_ns += step->by_ns;
        const int64_t by_ns = h.last_ns ? kap_clock_step_get_shift(step, h.last_ns) : 0;
        if (by_ns)
            set_last_time(h.last_id, read_message(ts, KAP_STR(KAP_PINGS_TOPIC), h.last_id, arena).p, h.last_ns + by_ns,
                          effects);
    }
}

/* After a pause, a job has the time that it had left before, so a server that keeps being paused still reports a dead
 * one. But most pings have only waited in their sockets. So the job gets at most a quarter of its interval, and a real
 * outage that ends soon after the pause still pages. */
static void postpone_for_pause(const struct heartbeat *h, struct kap_heartbeat_rule *rule, int64_t from_ns,
                               int64_t until_ns, struct kap_arena *arena)
{
    const int64_t left_ns = get_due_time(h, from_ns, arena) - from_ns;
    const int64_t due_ns = until_ns + KAP_MIN(left_ns, KAP_MIN(rule->wait_ns / 4, KAP_REPOST_GRACE_NS));
    if (h->last_ns && !h->alert && left_ns > 0)
        rule->postponed_until_ns = KAP_MAX(rule->postponed_until_ns, due_ns);
}

void kap_heartbeats_note_pause(struct kap_topics *ts, int64_t from_ns, int64_t until_ns)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_heartbeat_rule *rule;
    struct heartbeat h;
    for (size_t i = 0; (rule = read_next_heartbeat(ts, &i, arena, &h));)
        postpone_for_pause(&h, rule, from_ns, until_ns, arena);
}

int64_t kap_heartbeats_check(struct kap_topics *ts, int64_t wall_ns)
{
    struct kap_alert_table *table = &ts->table;
    struct kap_effects effects = { 0 };
    struct kap_str name;
    void *rule;
    kap_lock(&ts->lock);
    const bool has_any = kap_map_len(table->heartbeats) > 0;
    if (has_any && (wall_ns >= table->heartbeats_check_ns || wall_ns + CHECK_NS < table->heartbeats_check_ns)) {
        KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
        table->heartbeats_check_ns = wall_ns + CHECK_NS;
        for (size_t i = 0; kap_map_next(table->heartbeats, &i, &name, &rule);) {
            if (rule == &deleted_rule) {
                remove_rows(ts, name, arena, &effects);
                (void)kap_map_del(table->heartbeats, name);
                continue;
            }
            const struct heartbeat h = read_heartbeat(ts, name, rule, arena);
            const int64_t due_ns = check_heartbeat(&h, wall_ns, arena, &effects);
            table->heartbeats_check_ns = KAP_MIN(table->heartbeats_check_ns, due_ns);
        }
    }
    const int64_t next_ns = has_any ? table->heartbeats_check_ns : INT64_MAX;
    kap_unlock(&ts->lock);
    kap_effects_run(ts, &effects);
    return next_ns;
}
