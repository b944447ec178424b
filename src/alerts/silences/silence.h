/* The definition of one silence. While a silence is active, the alert events that it matches change the state of their
 * topics, but are not sent to handlers. silences.h has the registry of all silences. This is the JSON form:
 *     {"id": "deploy", "topic": "cpu*", "event": "cpu:host=web*", "tags": {"host": "web*"}, "levels": ["WARNING"],
 *      "matchers": [{"name": "host", "value": "web.*", "isRegex": true}], "author": "ann", "comment": "..",
 *      "created": "2024-01-01T00:00:00Z", "starts": "2024-01-01T01:00:00Z", "expires": "2024-01-01T02:00:00Z",
 *      "windows": [{"days": "mon-fri", "from": "22:00", "to": "06:00"}], "zone": "Europe/Berlin",
 *      "until": "ok", "kind": "on-it", "alerts": [{"topic": "cpu", "event": "cpu:host=web1", "level": "WARNING"}]}
 * The topic, the event ID and the tag values are globs as in Go's path.Match, where '*' stops at '/'. A member that is
 * left out matches everything, but one of topic, event, tags, levels, matchers (matcher.h) and alerts is required. A
 * tag that an event lacks counts as empty.
 *
 * A silence that lasts until alerts are OK ("until": "ok") lists them in "alerts", and matches no others. It silences
 * each of them up to the level given there, until the alert is OK. The OK event is sent. A person's acknowledgement of
 * an alert is such a silence, of the kind "on-it".
 *
 * A *handover* asks a person to take an alert over. It has the form of that person's acknowledgement, with "handed-by"
 * in its alerts, and ends as one does. But it silences nothing, because the person has not answered yet.
 *
 * Ownership: the caller owns a silence that it has read. Threads: a silence is read-only once it was read. */
#ifndef KAP_ALERTS_SILENCES_SILENCE_H
#define KAP_ALERTS_SILENCES_SILENCE_H

#include "alerts/silences/matcher.h"
#include "alerts/silences/time_window.h"

#include <jansson.h>

/* The most tags (and also matchers), windows and alerts in one silence. */
enum { KAP_SILENCE_TAGS = 64, KAP_SILENCE_WINDOWS = 64, KAP_SILENCE_ALERTS = 2000 };

/* An item of "alerts": one alert, identified by its topic and event ID. */
struct kap_silence_alert {
    struct kap_str topic, event;
    /* The highest level that is silenced. */
    enum kap_level level;
    /* "seen": the time of the alert's latest change that the author knew of, or 0 if it is not given. */
    int64_t seen_ns;
    /* "confirmed": when the author has last repeated the acknowledgement of an open-ended alert, or 0. */
    int64_t confirmed_ns;
    /* "incident": alerts that join this alert's incident later are acknowledged too. */
    bool covers_incident;
    /* "notify": another user has assigned the alert to the author, who is therefore notified of it. Without
     * `handed_by`, as in older stored handovers, it also counts as an acknowledgement. */
    bool notifies;
    /* "sent-to": `covers_incident` applies only to the alerts of this receiver (alerts/state/table/receivers.h),
     * because they were acknowledged by its link. Empty if it applies to all. */
    struct kap_str sent_to;
    /* "incident-filter": `covers_incident` applies only to the alerts that pass this filter
     * (alerts/state/listing/filter.h). It is stored in place of "incident", so that a reader which does not know it
     * covers no further alert. Empty if there is no such limit. */
    struct kap_str filter;
    /* "handed-by": who has handed the alert over to the author. It is empty unless this is a handover. */
    struct kap_str handed_by;
};

struct kap_silence {
    /* Holds all strings and arrays. */
    struct kap_arena *arena;
    /* `topic` and `event` are globs, which match everything if they are empty. */
    struct kap_str id, topic, event, author, comment;
    /* Each of these tags must have a value that matches its glob. */
    struct kap_tag_glob {
        struct kap_str key, value;
    } * tags;
    size_t ntags;
    struct kap_matcher *matchers;
    size_t nmatchers;
    /* The bit 1 << level of each silenced level. 0 means all levels. */
    unsigned levels;
    /* Times by the wall clock. `starts_ns` is 0 if the silence starts at once, and `expires_ns` is INT64_MAX if it
     * never expires. */
    int64_t created_ns, starts_ns, expires_ns;
    /* The times of the week at which the silence is active. Without any, it always is. */
    struct kap_window *windows;
    size_t nwindows;
    /* The time zone of the windows. Without one, `zone_name` is empty and `zone` is NULL. */
    struct kap_str zone_name;
    struct kap_tz *zone;
    /* `until_ok` is "until": "ok", and `is_acknowledgement` is "kind": "on-it". */
    bool until_ok, is_acknowledgement;
    struct kap_silence_alert *alerts;
    size_t nalerts;
};

/* Reads a silence, which the caller frees with kap_silence_done(). `now_ns` is the default time of creation. The JSON
 * may have a "duration" such as "2h" instead of "expires", and the highest level as "up-to" instead of "levels".
 * Without an ID it gets a random one. Errors name the invalid member. */
enum kap_status kap_silence_read(const json_t *json, int64_t now_ns, struct kap_silence *ret, struct kap_error *err);
/* Reads a silence that a user is creating. Beyond kap_silence_read(), it makes a pattern like host=* require that the
 * tag exists, and rejects a silence that is too broad. */
enum kap_status kap_silence_make(const json_t *json, int64_t now_ns, struct kap_silence *ret, struct kap_error *err);
/* Returns whether the silence would match nearly all alerts: its only conditions are on tags and labels, and an event
 * without these would match too. As in Alertmanager, != and !~ count as restrictions. */
bool kap_silence_is_too_broad(const struct kap_silence *s);
void kap_silence_done(struct kap_silence *s);
/* These write a silence, or one item of its "alerts", as a JSON object. */
void kap_silence_json(const struct kap_silence *s, struct kap_json *j);
void kap_silence_alert_json(const struct kap_silence_alert *a, struct kap_json *j);
/* Appends the members of the silence to the open JSON object. */
void kap_silence_members_json(const struct kap_silence *s, struct kap_json *j);
/* Returns whether the event matches the silence's patterns, matchers and levels. Ignores the times and `alerts`. */
bool kap_silence_matches(const struct kap_silence *s, const struct kap_event *ev);
/* Like kap_silence_matches(), but also ignores the level. */
bool kap_silence_matches_any_level(const struct kap_silence *s, const struct kap_event *ev);
/* Returns whether the silence has started, has not expired, and is within one of its windows at that time. */
bool kap_silence_is_active_at(const struct kap_silence *s, int64_t now_ns);

/* Returns the time up to which the author knew the changes of `alerts[i]`. A silence until OK does not apply if the
 * alert opened again after that. */
static inline int64_t kap_silence_seen_ns(const struct kap_silence *s, size_t i)
{
    return s->alerts[i].seen_ns ? s->alerts[i].seen_ns : s->created_ns;
}

#endif
