/* Grouping of notifications, as in Alertmanager. A handler with the option `group` does not get single events. The
 * alerts with the same values of its grouping labels form a *group*, and are sent together in one message at intervals.
 * A *member* of a group is a row of the alert table (active_alert.h) with its notification log entry for that group.
 *
 * groups.c keeps the members and timers of the groups, and group_flush.c builds their messages. Only the other files of
 * the alert table use this header, with the lock of the topics held. */
#ifndef KAP_ALERTS_STATE_GROUPS_H
#define KAP_ALERTS_STATE_GROUPS_H

#include "alerts/state/grouping/group_event.h"
#include "alerts/state/table/slots.h"

/* Size of the event ID of a group's message, with its terminating NUL. */
enum { KAP_GROUP_ID_BYTES = sizeof KAP_GROUP_ID_PREFIX + 16 };

/* Identifies a group. */
struct kap_group_key {
    const struct kap_sym *topic, *handler;
    /* Hash of the handler, its destination and the group's labels. The members' entries have it as their address. */
    uint64_t address;
};

/* --- groups.c: members and timers --- */
/* Creates the alert table's empty map of groups, and the heap of their timers. */
void kap_groups_init(struct kap_topics *ts);
/* Empties the leader's index of groups. Reconciling the rows fills it again. */
void kap_groups_forget_all(struct kap_topics *ts);
/* Returns whether the entry belongs to a handler with `group`, so that these two files decide what it is sent. */
bool kap_nflog_is_grouped(const struct kap_active_alert *o, const struct kap_nflog_entry *r);
/* Returns whether a new event may change the row's place in the handler's groups. The row must have an active alert. */
bool kap_groups_may_have_news(const struct kap_new_event *e, const struct kap_handler *h);
/* Updates the row's grouped entries after the other side of a partition has sent notifications for the row. `o` may be
 * NULL. */
void kap_groups_note_merge(struct kap_topics *ts, struct kap_active_alert *o, bool have_we_sent);
/* Adds the row to the group of each grouping handler that matches it, and finds out whether it has news there. */
void kap_groups_reconcile_row(struct kap_reconcile *v);
/* Adds a row that is not reconciled yet to the groups whose destinations have it as open. Otherwise the end of their
 * other alerts would resolve these groups. */
void kap_groups_index_open_incidents(struct kap_reconcile *v);
/* Returns whether the row's incident from before a rename of the handler still pages for it. A message of the handler's
 * own group would open a second one. */
bool kap_groups_has_former_incident(struct kap_reconcile *v, const struct kap_handler *h);
/* Returns the wall-clock time at which the first group is due, or INT64_MAX if there is no group. */
int64_t kap_groups_get_deadline(const struct kap_topics *ts);
/* Processes the first group, which must be due: sends its message if one is needed, and sets its next timer. All rows
 * that are due must have been reconciled before. Returns the number of the group's members. */
size_t kap_groups_reconcile_first(struct kap_topics *ts, int64_t now_ns, struct kap_effects *effects);
/* Appends a sentence for users which says that the alert waits for its group's next message. */
void kap_groups_explain_wait(const struct kap_handler *h, const struct kap_event *ev, struct kap_buf *out);
/* Returns those labels of the event that the handler groups by. The caller owns the result. */
const struct kap_tags *kap_group_select_labels(const struct kap_handler *h, const struct kap_event *ev);
/* Returns the address of the handler's group that the event belongs to. */
uint64_t kap_group_find_address(const struct kap_handler *h, const struct kap_event *ev);
/* Writes the event ID of the group's messages to `out`, and returns it. */
struct kap_str kap_group_write_id(uint64_t address, char out[KAP_GROUP_ID_BYTES]);

/* --- group_flush.c: messages --- */
/* A group whose timer has fired, with its present members. */
struct kap_due_group {
    struct kap_topics *ts;
    struct kap_effects *effects;
    struct kap_group_key key;
    /* The topic and the event ID of the group's messages. */
    struct kap_row_name name;
    /* The group's handler, or NULL if no handler has this destination any more. */
    struct kap_handler *h;
    struct kap_slot_member *members;
    size_t n;
    /* Wall-clock time at which the group was due, and the present time. */
    int64_t due_ns, now_ns;
};

/* Sends the group's message if one is needed, and returns whether it did. */
bool kap_group_flush(const struct kap_due_group *g);

/* Makes all alerts of the group due if one of them doubts that its incident pages (acknowledgements.c). */
void kap_acknowledgement_prepare_group(const struct kap_due_group *g);
/* Acknowledges the group's incident at its service if all its alerts are acknowledged (acknowledgements.c). Returns
 * false if that has to be tried again, because a message is still pending. */
bool kap_acknowledgement_reconcile_group(const struct kap_due_group *g);

/* Returns whether the destination lacks the row's present state. An alert that began and ended between two messages is
 * news too. What the destination has refused is sent again at the next interval, unless its handler is gone. */
static inline bool kap_group_entry_has_news(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    if (r->is_skipped)
        return !kap_nflog_has_level(r, o->level);
    if (r->result == KAP_RESULT_REFUSED)
        return r->cause != KAP_CAUSE_FORMER_DESTINATION || r->requested_level != o->level;
    return !kap_nflog_has_level(r, o->level) || (o->level == KAP_LEVEL_OK && r->queued_ns < o->timestamps.began_ns);
}

static inline bool kap_group_member_has_news(const struct kap_slot_member *m)
{
    return kap_group_entry_has_news(m->alert, m->entry);
}

#endif
