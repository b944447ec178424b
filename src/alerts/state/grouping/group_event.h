/* Represents the message of a handler with `group`, which lists many alerts, as a single *group event*. So the
 * replicated log, the outbox, retries and dead letters treat the message as a whole. group_flush.c builds such events,
 * and handlers and templates read them.
 *
 * The ID of a group event is a hash of the group, and its tags are the group's labels. It has no row in the alert
 * table. Each of its series is one alert, whose tags are the alert's labels, and whose columns are some fixed ones
 * followed by the annotations.
 *
 * Ownership and threads are as for any event (event.h). */
#ifndef KAP_ALERTS_STATE_GROUP_EVENT_H
#define KAP_ALERTS_STATE_GROUP_EVENT_H

#include "alerts/state/table/table.h"

/* The ID of a group event is this prefix and the group's address in hexadecimal. Its node is KAP_GROUP_NODE. */
#define KAP_GROUP_ID_PREFIX "group:"
#define KAP_GROUP_NODE "group"

/* Returns whether the event is a group event. No alert node has that name, as their names end with a number. */
static inline bool kap_event_is_group(const struct kap_event *ev)
{
    return kap_str_is(ev->node, KAP_GROUP_NODE);
}

/* Returns the labels of an alert's event, which the caller owns. A recovery gets the labels of its previous level,
 * since the severity is one of them. */
const struct kap_tags *kap_event_copy_labels(const struct kap_event *ev);

/* A group event that is being built. */
struct kap_group_builder {
    struct kap_event *ev;
    /* Maximum number of alerts, and the approximate size of those that were added. */
    size_t capacity, bytes;
};

/* Begins a group event with this topic and ID, and takes ownership of the labels. `n` is the largest number of alerts
 * that will be added. */
struct kap_group_builder kap_group_begin_event(struct kap_row_name name, const struct kap_tags *labels, size_t n);
/* Returns whether another alert fits into the message. */
bool kap_group_has_space(const struct kap_group_builder *b);
/* Adds a copy of an alert that began at `starts_ns`. kap_group_has_space() must be true. */
void kap_group_add_alert(struct kap_group_builder *b, const struct kap_event *ev, int64_t starts_ns);
/* Sorts the alerts as Alertmanager does, and writes the default title with the level that the caller has set in
 * `b->ev`. `nfiring` is the number of open alerts, and `nomitted` the number of alerts that did not fit. The caller
 * owns the result. */
struct kap_event *kap_group_finish_event(struct kap_group_builder *b, size_t nfiring, size_t nomitted);

/* One alert of a group event. All its data is borrowed from that event. */
struct kap_grouped_alert {
    struct kap_str id, task, message, generator_url;
    enum kap_level level;
    /* Times of the alert's latest event, its start and its end. `ends_ns` is 0 while the alert is open. */
    int64_t time_ns, starts_ns, ends_ns;
    const struct kap_tags *labels;
    size_t nannotations;
    /* Names and string values of the annotations. */
    const struct kap_str *names;
    const struct kap_value *values;
};

/* Returns the alert at index `i`, which must be less than `group->nrows`. */
struct kap_grouped_alert kap_group_get_alert(const struct kap_event *group, size_t i);
/* Returns the number of alerts that did not fit into the message. */
size_t kap_group_count_omitted(const struct kap_event *group);
/* Returns the group's address from the ID of a group event, or 0 if the ID has another form. */
uint64_t kap_group_parse_address(struct kap_str id);
/* Turns the result of delivering an event into a result for each row of the alert table that it concerns, and calls
 * `fn` with each. A group event has one for each of its alerts, and any other event exactly one. */
void kap_event_spread_result(const struct kap_event *ev, struct kap_str handler, enum kap_send_result result,
                             int64_t wall_ns, void (*fn)(void *ctx, const struct kap_notification_result *r),
                             void *ctx);
/* Appends labels in the form {alertname="DiskFull", site="ams"}. */
void kap_group_write_labels(const struct kap_tags *labels, struct kap_buf *out);

#endif
