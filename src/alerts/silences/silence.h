/* Silences: while one is active, matching events change the state of their topics but are not sent to handlers.
 *     {"id": "deploy", "topic": "cpu*", "event": "cpu:host=web*", "tags": {"host": "web*"}, "levels": ["WARNING"],
 *      "matchers": [{"name": "host", "value": "web.*", "isRegex": true}], "author": "ann", "comment": "..",
 *      "created": "2024-01-01T00:00:00Z", "starts": "2024-01-01T01:00:00Z", "expires": "2024-01-01T02:00:00Z",
 *      "windows": [{"days": "mon-fri", "from": "22:00", "to": "06:00"}], "zone": "Europe/Berlin",
 *      "until": "ok", "kind": "on-it", "alerts": [{"topic": "cpu", "event": "cpu:host=web1", "level": "WARNING"}]}
 * Strings are globs as of Go's path.Match, where '*' stops at '/'. A member that is left out matches everything, but
 * one of topic, event, tags, levels, matchers (alerts/silences/matcher.h) and alerts is required. A missing tag of an event
 * counts as an empty one.
 *
 * A silence that lasts until alerts are OK ("until": "ok") lists them in `alerts` and matches no others. It silences
 * each of them up to the level given there, until the alert is OK. The OK event is sent. An acknowledgement of an alert
 * is such a silence, of the kind "on-it".
 * Ownership: the caller owns a silence that it has read. Threads: read-only once read. */
#ifndef KAP_ALERTS_SILENCES_SILENCE_H
#define KAP_ALERTS_SILENCES_SILENCE_H

#include "alerts/silences/matcher.h"
#include "alerts/silences/time_window.h"

#include <jansson.h>

enum { KAP_SILENCE_TAGS = 64, KAP_SILENCE_WINDOWS = 64, KAP_SILENCE_ALERTS = 2000 };

struct kap_silence_alert {
    struct kap_str topic, event;
    enum kap_level level; /* the highest silenced one */
    int64_t seen_ns;      /* "seen": the latest change of the alert that the author knew of; 0: not given */
    bool covers_incident; /* "incident": alerts that join the incident of this one are acknowledged too */
    bool notifies;        /* "notify": another user has handed the alert over, so the author is notified of it */
};

struct kap_silence {
    struct kap_arena *arena; /* owns all strings */
    struct kap_str id, topic, event, author, comment;
    struct kap_tag_glob {
        struct kap_str key, value;
    } * tags;
    size_t ntags;
    struct kap_matcher *matchers;
    size_t nmatchers;
    unsigned levels;                           /* bits 1 << enum kap_level; 0: all */
    int64_t created_ns, starts_ns, expires_ns; /* wall clock; starts_ns 0: immediately; expires_ns INT64_MAX: never */
    struct kap_window *windows;                /* none: always active */
    size_t nwindows;
    struct kap_str zone_name;
    struct kap_tz *zone;
    bool until_ok, is_acknowledgement;
    struct kap_silence_alert *alerts;
    size_t nalerts;
};

/* Reads a silence. `now_ns` is the default time of creation. Instead of "expires" it may have a "duration" ("2h"),
 * instead of "levels" "up-to", the highest of them. Without an ID it gets a random one. The caller frees it with
 * kap_silence_done(). Errors name the invalid member. */
enum kap_status kap_silence_read(const json_t *json, int64_t now_ns, struct kap_silence *ret, struct kap_error *err);
/* The same for a new silence: a pattern like host=* requires the tag to exist, and boundless silences are rejected. */
enum kap_status kap_silence_make(const json_t *json, int64_t now_ns, struct kap_silence *ret, struct kap_error *err);
/* Whether its only conditions are on tags and labels, and an event without these would match as well. As in
 * Alertmanager, != and !~ count as restrictions. */
bool kap_silence_is_too_broad(const struct kap_silence *s);
void kap_silence_done(struct kap_silence *s);
void kap_silence_json(const struct kap_silence *s, struct kap_json *j);
void kap_silence_alert_json(const struct kap_silence_alert *a, struct kap_json *j);
/* Appends its members to the open object. */
void kap_silence_members_json(const struct kap_silence *s, struct kap_json *j);
/* Whether the event matches, without regard to time and `alerts`. */
bool kap_silence_matches(const struct kap_silence *s, const struct kap_event *ev);
/* The same, without regard to the level. */
bool kap_silence_matches_any_level(const struct kap_silence *s, const struct kap_event *ev);
bool kap_silence_is_active_at(const struct kap_silence *s, int64_t now_ns);

/* For its alert with that index: see struct kap_alert_timestamps. */
static inline int64_t kap_silence_seen_ns(const struct kap_silence *s, size_t i)
{
    return s->alerts[i].seen_ns ? s->alerts[i].seen_ns : s->created_ns;
}

#endif
