/* A notice tells the tasks of a condition of one server that changes their results. In a cluster it is an entry of the input
 * (stream/engine/ordered_input.h), so it holds between the same two points for all replicas. It expires unless it is repeated.
 * Notices are looked up by time, so a task that is behind finds those that held when its input arrived.
 * Threads: all, also workers. */
#ifndef KAP_STREAM_ENGINE_CONTROL_ENTRIES_H
#define KAP_STREAM_ENGINE_CONTROL_ENTRIES_H

#include "base/buf.h"

struct kap_engine;
struct kap_control_entries;

enum kap_control_entry_kind {                                   /* Members exchange these numbers. */
                              KAP_CONTROL_ENTRY_WRITES_REFUSED, /* for overload; the subject is the database */
                              KAP_CONTROL_ENTRY_TASK_FULL, /* it is to take no new groups; the subject is the task */
                              KAP_CONTROL_ENTRY_INPUT_CURRENT, /* the subject is an input: see kap_engine_expect_input() */
                              KAP_CONTROL_ENTRY_INPUT_SET,     /* a member has an input; the subject is its settings */
                              KAP_CONTROL_ENTRY_KINDS
};

struct kap_control_entry {
    enum kap_control_entry_kind kind;
    struct kap_str subject;
};

struct kap_control_entries *kap_control_entries_new(void);
void kap_control_entries_free(struct kap_control_entries *all);

/* Before kap_engine_begin_ordered_input(), whose `ctx` it gets. `propose` must not wait. */
void kap_engine_set_control_proposer(struct kap_engine *e,
                                     void (*propose)(void *ctx, struct kap_control_entry control_entry));
/* Before any task starts. The database lags whenever no KAP_CONTROL_ENTRY_INPUT_CURRENT holds for that input. So it also lags while no
 * member is able to report anything, as after a start, or while the leader hangs. */
void kap_engine_expect_input(struct kap_engine *e, struct kap_str db, struct kap_str input, struct kap_str settings);
/* Appends the settings of an input that another member has, and this one does not expect. False: there is none. */
bool kap_engine_find_missing_input(struct kap_engine *e, struct kap_buf *settings);
/* Publishes a notice of this server. False: it was published within the last second, which is enough. */
bool kap_engine_publish_control_entry(struct kap_engine *e, struct kap_control_entry entry);
/* The notice holds after `clock_ns`. */
void kap_engine_apply_control_entry(struct kap_engine *e, struct kap_control_entry entry, int64_t clock_ns);
/* The latest time up to `until_ns` at which the notice held; 0: there is none. */
int64_t kap_engine_find_control_entry(struct kap_engine *e, struct kap_control_entry entry, int64_t until_ns);

#endif
