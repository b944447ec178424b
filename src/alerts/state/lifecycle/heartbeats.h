/* Watches the heartbeats that users have declared. A job, or a Prometheus, *pings* its heartbeat regularly. When a ping
 * is overdue, the leader raises an open-ended alert (alerts/state/events/posted_event.h), and the next ping resolves
 * it. A ping may also report a failure, which raises that alert at once. This is unrelated to the heartbeat that the
 * server itself sends (server/monitor/heartbeat.h).
 *
 * The time of the last ping is an ordinary row of the alert table, with the level OK, in the unlisted topic
 * KAP_PINGS_TOPIC. So it is replicated, stored and merged after a partition like any row. When the leader first sees a
 * heartbeat, it creates another such row with the present time, so that it is overdue even if no ping ever comes.
 *
 * Threads: as the sections below say. */
#ifndef KAP_ALERTS_STATE_HEARTBEATS_H
#define KAP_ALERTS_STATE_HEARTBEATS_H

#include "alerts/silences/matcher_list.h"
#include "base/time/cron.h"

struct kap_clock_step;
struct kap_effects;
struct kap_topics;

/* No user's topic has this name, because their names have no colon. */
#define KAP_PINGS_TOPIC "heartbeats:pings"
enum { KAP_HEARTBEATS_MAX = 1000 };

/* The declaration of a heartbeat. The struct and its strings are in `arena`. */
struct kap_heartbeat_rule {
    struct kap_arena *arena;
    /* The alert is raised when no ping has come for this long. The time counts from the last ping, and is then the key
     * `interval`. With `cron` it counts from the job's next run, and is the key `grace`. */
    int64_t wait_ns;
    /* The times at which the job runs, and their zone. The rule owns both. `cron` is NULL for a heartbeat with an
     * interval, and `zone` is NULL for UTC. */
    struct kap_cron *cron;
    struct kap_tz *zone;
    struct kap_str cron_text, zone_name;
    /* After a pause of this server, or a step of the clock over a run, no ping is overdue before this time. */
    int64_t postponed_until_ns;
    /* The topic, level and message of the alert. An empty message selects the default. */
    struct kap_str topic, message;
    enum kap_level level;
    /* Further labels of the alert, as a JSON object of strings. The rule owns the reference. */
    json_t *labels;
    /* If a firing alert satisfies all of these matchers, each post of it is a ping, and so is each evaluation of its
     * Prometheus rule. Without matchers no alert counts. */
    struct kap_matcher_list match;
};

void kap_heartbeat_rule_free(struct kap_heartbeat_rule *rule); /* Accepts NULL. */

/* --- For any thread, without the lock of the topics --- */

/* Adds or replaces a heartbeat, and takes ownership of `rule`. NULL deletes the heartbeat, which ends its alert. */
void kap_topics_set_heartbeat(struct kap_topics *ts, struct kap_str name, struct kap_heartbeat_rule *rule);
size_t kap_topics_count_heartbeats(struct kap_topics *ts);
/* `topic` is that of the heartbeat's alert. `is_unheard` means that the alert is open in a topic without handlers. */
typedef void kap_heartbeat_fn(void *ctx, struct kap_str name, struct kap_str topic, bool is_unheard);
/* Calls `fn` for each topic of each heartbeat, in no particular order. It runs with the lock held. */
void kap_topics_each_heartbeat(struct kap_topics *ts, kap_heartbeat_fn *fn, void *ctx);

struct kap_heartbeat_status {
    /* The time of the last ping, or 0 if none has come. */
    int64_t pinged_ns;
    /* The time from which a ping is overdue, or 0 if the leader has not seen the heartbeat yet. */
    int64_t due_ns;
    /* The heartbeat's alert is open. */
    bool is_overdue;
    /* The last ping has reported a failure. */
    bool has_failed;
};

/* Gets the status of a heartbeat. Returns false if there is no heartbeat with this name. */
bool kap_topics_get_heartbeat(struct kap_topics *ts, struct kap_str name, struct kap_heartbeat_status *ret);
/* Appends the command that calls kap_heartbeats_note_ping() on the leader. */
void kap_command_ping(struct kap_str name, int64_t time_ns, struct kap_buf *out);

/* A ping that reports a failure. */
struct kap_failed_ping {
    /* The heartbeat, and a text such as "state=fail". */
    struct kap_str name, report;
    /* When the ping arrived by the clock of its member, and how long it has waited there, or 0. */
    int64_t time_ns, waited_ns;
};

/* Appends the command that calls kap_heartbeats_note_failure() on the leader. */
void kap_command_failed_ping(const struct kap_failed_ping *ping, struct kap_buf *out);

/* A successful evaluation of a Prometheus rule that has firing alerts. */
struct kap_firing_rule {
    struct kap_str task, alertname;
    int64_t time_ns;
};

/* Appends the command that calls kap_heartbeats_note_evaluation() on the leader. */
void kap_command_firing_rule(const struct kap_firing_rule *rule, struct kap_buf *out);

/* --- For the thread of the table's driver --- */

/* Raises and ends the alerts of all heartbeats, on the leader. Returns the wall-clock time of the next check, or
 * INT64_MAX. The caller must not hold the lock. */
int64_t kap_heartbeats_check(struct kap_topics *ts, int64_t wall_ns);
/* Returns whether a later ping has come than the one that the event of an overdue heartbeat names as the last. The
 * caller must not hold the lock. */
bool kap_heartbeats_refute_alert(struct kap_topics *ts, const struct kap_event *overdue);
/* Records a ping that a member has received at `time_ns`, and resolves the heartbeat's alert. This and the remaining
 * functions need the lock. */
void kap_heartbeats_note_ping(struct kap_topics *ts, struct kap_str name, int64_t time_ns, struct kap_effects *effects);
/* Records the ping and raises the heartbeat's alert. If a success has come while the ping was waiting, that alert ends
 * again at once, and is left out if another has ended since the ping's arrival. */
void kap_heartbeats_note_failure(struct kap_topics *ts, const struct kap_failed_ping *ping,
                                 struct kap_effects *effects);
/* Records a ping for each heartbeat whose `match` accepts an open alert of the rule. It releases the lock for a while.
 */
void kap_heartbeats_note_evaluation(struct kap_topics *ts, const struct kap_firing_rule *rule,
                                    struct kap_effects *effects);
/* Records a ping for each heartbeat whose `match` accepts the posted event, which has waited for `waited_ns`. */
void kap_heartbeats_note_post(struct kap_topics *ts, const struct kap_event *ev, int64_t waited_ns,
                              struct kap_effects *effects);
/* Moves the time from which each heartbeat's interval counts by a step of the clock (clock_steps.h), on the leader. The
 * runs of a cron expression keep their times, but one that the step has passed gets its grace time. */
void kap_heartbeats_follow_step(struct kap_topics *ts, const struct kap_clock_step *step, struct kap_effects *effects);
/* Gives more time to the jobs whose pings may have come while this server did not listen, between these times. */
void kap_heartbeats_note_pause(struct kap_topics *ts, int64_t from_ns, int64_t until_ns);
/* Returns whether the row has the last ping of a declared heartbeat, so that it must be kept however old it is. */
bool kap_heartbeats_need_row(const struct kap_topics *ts, struct kap_str topic, struct kap_str id);
/* Frees all heartbeats, and the table's map of them. */
void kap_heartbeats_free_all(struct kap_topics *ts);

#endif
