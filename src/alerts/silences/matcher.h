/* Conditions on the labels of an alert, as Alertmanager has them: host=~"web.*".
 * Labels are the tags of the event. Alerts of tasks have four more: alertname (the task), id, topic and severity
 * ("critical"); a tag that has one of these names is "tag.topic". Alerts that other programs have posted have the
 * labels of their request. Each alert also has the three labels below, which lists omit.
 * Ownership: strings are in the arena given at creation; the matcher owns its regular expression. Threads: all. */
#ifndef KAP_ALERTS_SILENCES_MATCHER_H
#define KAP_ALERTS_SILENCES_MATCHER_H

#include "alerts/state/event.h"
#include "base/json.h"

#include <jansson.h>

struct kap_regex;

struct kap_matcher {
    struct kap_str name, value;
    bool is_equal;                 /* false: != or !~ */
    bool is_loose;                 /* as in filters: case is ignored, and a text may have '*' and '?' */
    const struct kap_regex *regex; /* must match the whole value; NULL: the value is compared as text */
};

#define KAP_LEVEL_LABEL "kapacitor_level" /* "info", "warning" or "critical" */
#define KAP_ID_LABEL "kapacitor_id"
#define KAP_TOPIC_LABEL "kapacitor_topic"

enum kap_status kap_matcher_make(struct kap_str name, struct kap_str value, bool is_regex, bool is_equal,
                                 struct kap_arena *arena, struct kap_matcher *ret, struct kap_error *err);
/* {"name": "host", "value": "web.*", "isRegex": true, "isEqual": true}, where the last two are optional. */
enum kap_status kap_matcher_read(const json_t *json, struct kap_arena *arena, struct kap_matcher *ret,
                                 struct kap_error *err);
/* host="web1", host!=web1, host=~"web.*", host!~"web.*". */
enum kap_status kap_matcher_parse(struct kap_str text, struct kap_arena *arena, struct kap_matcher *ret,
                                  struct kap_error *err);
/* Splits a text at its first operator, which must end before `end`. *ret borrows both parts, and needs kap_matcher_compile()
 * if *ret_is_regex. False: there is no operator, or no name before it. */
bool kap_matcher_split(struct kap_str text, size_t end, struct kap_matcher *ret, bool *ret_is_regex);
enum kap_status kap_matcher_compile(struct kap_matcher *m,
                                    struct kap_error *err); /* its value is a regular expression */
void kap_matcher_done(struct kap_matcher *m);
void kap_matcher_json(const struct kap_matcher *m, struct kap_json *j);
bool kap_matcher_matches_value(const struct kap_matcher *m,
                               struct kap_str value); /* `value`: of its label; "" if missing */
bool kap_matcher_matches(const struct kap_matcher *m, const struct kap_event *ev);

/* '*' matches any text, '?' any byte, and other characters themselves. Case is ignored. */
bool kap_wildcard_matches(struct kap_str pattern, struct kap_str text);

/* The label of a tag: "host", or "tag.topic" if a label above has that name. Borrowed, or in the arena. */
struct kap_str kap_tag_label(struct kap_str tag, struct kap_arena *arena);

struct kap_str kap_event_get_label(const struct kap_event *ev, struct kap_str name); /* "": it has none */
/* Calls fn for each label of the alert, in no particular order. */
void kap_event_labels(const struct kap_event *ev, void (*fn)(void *ctx, struct kap_str name, struct kap_str value),
                      void *ctx);

struct kap_str kap_level_label(enum kap_level level); /* the value of the labels for a level: "critical" */

#endif
