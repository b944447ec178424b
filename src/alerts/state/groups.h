/* Handlers with `group`, for the other files of the alert table. groups.c has the members and times of the groups, and
 * group_flush.c their messages. All functions are called with the lock of the topics held. */
#ifndef KAP_ALERTS_STATE_GROUPS_H
#define KAP_ALERTS_STATE_GROUPS_H

#include "alerts/state/group_event.h"
#include "alerts/state/table_internal.h"

enum { KAP_GROUP_ID_BYTES = sizeof KAP_GROUP_ID_PREFIX + 16 };

struct kap_group_key {
    const struct kap_sym *topic, *handler;
    uint64_t address; /* of the receipts of its members */
};

struct kap_group_member {
    struct kap_active_alert *alert;
    struct kap_nflog_entry *entry;
};

/* groups.c */
void kap_groups_init(struct kap_topics *ts);
void kap_groups_forget_all(struct kap_topics *ts);
bool kap_nflog_is_grouped(const struct kap_active_alert *o, const struct kap_nflog_entry *r);
void kap_groups_note_event(struct kap_new_event *e, const struct kap_handler *h);
/* The other side of a partition has sent notifications of the row, which may be NULL. */
void kap_groups_note_merge(struct kap_topics *ts, struct kap_active_alert *o);
void kap_groups_reconcile_row(struct kap_reconcile *v);
int64_t kap_groups_get_deadline(const struct kap_topics *ts); /* wall clock; INT64_MAX: there is no group */
/* Looks at the first group, which is due. All rows that are due must have been reviewed. Returns the number of its members. */
size_t kap_groups_reconcile_first(struct kap_topics *ts, int64_t now_ns, struct kap_effects *effects);
/* Appends that the alert waits for its group. */
void kap_groups_explain_wait(const struct kap_handler *h, const struct kap_event *ev, struct kap_buf *out);
const struct kap_tags *kap_group_select_labels(const struct kap_handler *h, const struct kap_event *ev); /* owned */
uint64_t kap_group_find_address(const struct kap_handler *h, const struct kap_event *ev);
struct kap_str kap_group_write_id(uint64_t address, char out[KAP_GROUP_ID_BYTES]);

/* group_flush.c: sends the message that the group is owed at `due_ns`, if there is one. */
struct kap_due_group {
    struct kap_topics *ts;
    struct kap_effects *effects;
    struct kap_group_key key;
    struct kap_handler *h; /* NULL: no handler has this destination any more */
    struct kap_group_member *members;
    size_t n;
    int64_t due_ns, now_ns;
};
bool kap_group_flush(const struct kap_due_group *g);

static inline bool kap_group_member_has_news(const struct kap_group_member *m)
{
    return (m->entry->is_out_of_date || m->entry->is_uncertain) && m->entry->result != KAP_RESULT_REFUSED;
}

#endif
