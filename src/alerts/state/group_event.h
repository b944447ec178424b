/* The message of a group (groups.c) as one event, so that the log, the outbox, retries and dead letters treat it as a whole.
 * Its ID is a hash of the group, its tags are the group's labels, and it has no row in the alert table. Each of its series is an
 * alert: the tags are its labels, and its annotations follow the fixed columns.
 * Ownership: as for any event. Threads: all. */
#ifndef KAP_ALERTS_STATE_GROUP_EVENT_H
#define KAP_ALERTS_STATE_GROUP_EVENT_H

#include "alerts/state/table.h"

#define KAP_GROUP_ID_PREFIX "group:"
#define KAP_GROUP_NODE "group"

/* The name of an alert node ends with a number. */
static inline bool kap_event_is_group(const struct kap_event *ev)
{
    return kap_str_is(ev->node, KAP_GROUP_NODE);
}

/* The labels of an alert, owned. A recovery has those of its previous level. */
const struct kap_tags *kap_event_copy_labels(const struct kap_event *ev);

struct kap_group_builder {
    struct kap_event *ev;
    size_t capacity, bytes;
};

/* Takes the labels. `n`: the most alerts that will be added. */
struct kap_group_builder kap_group_begin_event(struct kap_row_name name, const struct kap_tags *labels, size_t n);
bool kap_group_has_space(const struct kap_group_builder *b);
void kap_group_add_alert(struct kap_group_builder *b, const struct kap_event *ev, int64_t starts_ns);
/* Orders the alerts as Alertmanager does, and writes the default title with the level of b->ev. The result is owned. */
struct kap_event *kap_group_finish_event(struct kap_group_builder *b, size_t nfiring, size_t nomitted);

struct kap_grouped_alert { /* It borrows from the event. */
    struct kap_str id, task, message, generator_url;
    enum kap_level level;
    int64_t time_ns, starts_ns, ends_ns;
    const struct kap_tags *labels;
    size_t nannotations;
    const struct kap_str *names;
    const struct kap_value *values;
};

/* `i` is less than group->nrows. */
struct kap_grouped_alert kap_group_get_alert(const struct kap_event *group, size_t i);
size_t kap_group_count_omitted(const struct kap_event *group);
/* Calls fn with the result of a delivery for the row of each alert in the event, which need not be that of a group. */
void kap_event_spread_result(const struct kap_event *ev, struct kap_str handler, enum kap_send_result result,
                             int64_t wall_ns, void (*fn)(void *ctx, const struct kap_notification_result *r),
                             void *ctx);
/* Appends {alertname="DiskFull", site="ams"}. */
void kap_group_write_labels(const struct kap_tags *labels, struct kap_buf *out);

#endif
