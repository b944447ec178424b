/* A matcher is a condition on one label of an alert, as in Prometheus Alertmanager: host=~"web.*". Silences,
 * inhibitions and filters use them.
 *
 * The labels of an alert are the tags of its event. The alert of a task has four more: alertname (the task), id, topic
 * and severity (such as "critical"). A tag with one of these names is addressed with a prefix, as in "tag.topic". An
 * alert that another program has posted has the labels of its request. Every alert also has the three kapacitor_ labels
 * below, which lists of labels omit.
 *
 * Ownership: a matcher's strings are in the arena given at creation, and it owns its regular expression. Threads: any
 * thread may evaluate a matcher. */
#ifndef KAP_ALERTS_SILENCES_MATCHER_H
#define KAP_ALERTS_SILENCES_MATCHER_H

#include "alerts/state/events/event.h"
#include "base/encoding/json.h"

#include <jansson.h>

struct kap_regex;

struct kap_matcher {
    /* The name of the label, and the text or regular expression to compare it with. */
    struct kap_str name, value;
    /* False for the negating operators != and !~. */
    bool is_equal;
    /* As in filters: case is ignored, and a text may have the wildcards '*' and '?'. */
    bool is_loose;
    /* "isTerm": as in the filter of a list, the label's second value counts too (kap_event_find_second_value()). */
    bool is_term;
    /* Must match the whole value. If it is NULL, `value` is compared as text. */
    const struct kap_regex *regex;
};

#define KAP_LEVEL_LABEL "kapacitor_level" /* The value is "info", "warning" or "critical". */
#define KAP_ID_LABEL "kapacitor_id"
#define KAP_TOPIC_LABEL "kapacitor_topic"

/* Makes a matcher from copies of `name` and `value`. The caller releases it with kap_matcher_done(). */
enum kap_status kap_matcher_make(struct kap_str name, struct kap_str value, bool is_regex, bool is_equal,
                                 struct kap_arena *arena, struct kap_matcher *ret, struct kap_error *err);
/* Reads a matcher from JSON: {"name": "host", "value": "web.*", "isRegex": true, "isEqual": true}. The last two members
 * are optional. */
enum kap_status kap_matcher_read(const json_t *json, struct kap_arena *arena, struct kap_matcher *ret,
                                 struct kap_error *err);
/* Parses a matcher such as host="web1", host!=web1, host=~"web.*" or host!~"web.*". */
enum kap_status kap_matcher_parse(struct kap_str text, struct kap_arena *arena, struct kap_matcher *ret,
                                  struct kap_error *err);
/* Splits a text at its first operator, which must lie within the first `end` bytes. Returns false if there is no
 * operator, or no name before it. `ret` borrows both parts, and needs kap_matcher_compile() if `ret_is_regex` is
 * set. */
bool kap_matcher_split(struct kap_str text, size_t end, struct kap_matcher *ret, bool *ret_is_regex);
/* Compiles the matcher's `value` as a regular expression. */
enum kap_status kap_matcher_compile(struct kap_matcher *m, struct kap_error *err);
void kap_matcher_done(struct kap_matcher *m);
/* Writes the object that kap_matcher_read() reads. */
void kap_matcher_json(const struct kap_matcher *m, struct kap_json *j);
/* Returns whether the matcher accepts this value of its label. Pass "" for a missing label. */
bool kap_matcher_matches_value(const struct kap_matcher *m, struct kap_str value);
/* Returns whether the matcher accepts the event's label. */
bool kap_matcher_matches(const struct kap_matcher *m, const struct kap_event *ev);

/* Returns whether a text matches a pattern in which '*' stands for any text and '?' for any byte. Case is ignored. */
bool kap_wildcard_matches(struct kap_str pattern, struct kap_str text);

/* Returns the name of a tag as a label: usually the same, but "tag.topic" if a built-in label has that name. The result
 * is `tag` itself, or in the arena. */
struct kap_str kap_tag_label(struct kap_str tag, struct kap_arena *arena);

/* Returns the value of the event's label, or "" if it has no such label. */
struct kap_str kap_event_get_label(const struct kap_event *ev, struct kap_str name);
/* Finds the other value that people may mean by a label: for `team` the team to which the alert is addressed, for
 * `alertname` the task of a rule file, and for `severity` the tag that the level hides. Returns false if the event has
 * none. The operators = and =~ of a term need one of the two values to match, and != and !~ need both not to. */
bool kap_event_find_second_value(const struct kap_event *ev, struct kap_str name, struct kap_str *ret);
/* Calls `fn` for each label of the event, in no particular order. */
void kap_event_labels(const struct kap_event *ev, void (*fn)(void *ctx, struct kap_str name, struct kap_str value),
                      void *ctx);

struct kap_str kap_level_label(enum kap_level level); /* Returns a level as the value of a label, such as "critical". */

#endif
