/* Internal header of the join node, which merges the messages (points or batches) of several parents that have the same
 * time and group.
 *   join.c           the definition and the callbacks of the node
 *   join_sets.c      collecting messages in sets, and deciding when a set is done
 *   join_emit.c      building the output of a set
 *   join_columns.c   the fields that an outer join fills in
 *   join_near.c      tolerance(): joining messages whose times are close
 *   join_on.c        on(): parents that differ in their grouping
 *
 * Terms:
 * - A *set* holds at most one message of each parent, for one group and one time, which is rounded to the tolerance.
 * - An *inner* join drops a set that stays incomplete. An *outer* join, which has fill(), completes it with fill
 *   values.
 * - A parent is *idle* if its data time is more than `idle_ns` behind that of another parent.
 * - With on(), a *coarse* message is grouped only by the tags of on(), and a *fine* message by more tags. A coarse
 *   message is joined with the fine ones of all groups that match it.
 * - The *tick* of a message is its rounded time, or the progress that its parent had reported before if that is later.
 *   A query with groupBy(time()) dates a batch at its last interval, which the responses of several ticks may share.
 *   The other parents are then past that time too, although their responses for this tick have yet to come.
 * - A parameter `src` is the index of a parent.
 *
 * Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_JOIN_IMPL_H
#define KAP_STREAM_NODES_JOIN_IMPL_H

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/nodes/join/same_time.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

/* The properties of the node. The table in join.c documents them. */
struct config {
    struct kap_strings as, on;
    struct kap_str stream_name, delimiter;
    int64_t tolerance_ns, idle_ns;
    /* The argument of fill(): a string as it was written, an integer or a float. It is KAP_MISSING without fill(). */
    struct kap_value fill;
    bool delete_all;
};

/* What a parent without a message contributes: nothing (an inner join), nulls or a number. */
enum join_fill { FILL_NONE, FILL_NULL, FILL_NUMBER };

/* The time of a parent that has not reported any. */
#define JOIN_NEVER INT64_MIN

/* A message that waits for its match with on(). */
struct queued {
    /* The index of the parent that sent it. */
    int src;
    /* For a fine message: a copy is already in a set of its group, and it waits here for the coarse messages of further
     * parents. */
    bool is_in_set;
    /* For a coarse message: no fine message has matched it. This is only for GET /explain, and is not in snapshots. */
    bool is_unmatched;
    /* The tick of the message. Snapshots do not have it, so it is the rounded time after loading. */
    int64_t tick_ns;
    struct kap_message m;
};

/* Waiting messages, sorted by their rounded times. */
struct queue {
    struct queued *v;
    size_t n, cap;
};

/* The waiting messages that have the same values in the tags of on(). */
struct on_group {
    /* The group of these tags. A reference is held. */
    struct kap_group *group;
    struct queue coarse, fine;
    /* By parent: its latest rounded time, or JOIN_NEVER. */
    int64_t *latest_ns;
};

/* The name of a parent's field, and its name in the output, which consists of prefix, delimiter and field name. */
struct name {
    const struct kap_sym *field, *joined;
};

/* The cached output names of one parent. */
struct names {
    struct name *v;
    size_t n, cap;
};

/* Node-wide state. */
struct state {
    const struct config *cfg;
    /* The number of parents, and of those whose input has ended. */
    size_t nparents, nfinished;
    enum join_fill fill;
    struct kap_value fill_value;
    /* The measurement of the output, or NULL to take that of the first parent with a message. */
    const struct kap_sym *stream_name;
    /* The tags of on(), sorted. */
    const struct kap_sym **on;
    /* Maps the address of a struct kap_group to its struct on_group. */
    struct kap_map *on_groups;
    /* With on(), by parent: the parent has reported a time in some group, or was found to be idle. */
    bool *has_reported;
    /* Number of such parents. */
    size_t nreported;
    /* By parent: the batch that is arriving. */
    struct kap_batch *arriving;
    /* By parent: the output names of its fields. */
    struct names *names;
    /* Fields of two parents have had the same name in the output. */
    bool has_name_clash;
    /* The fields that each parent has sent, or NULL for an inner join. */
    struct join_columns *columns;
    /* Scratch space of join_complete_near(). By parent: the later set from which a message may be taken. */
    struct set **near;
    /* By parent: the rounded time that it has reported as progress for all its groups, or JOIN_NEVER. */
    int64_t *progress_ns;
    /* A parent that is further behind the others than this is idle. */
    int64_t idle_ns;
    /* Removed sets whose memory is kept for the next ones, linked by `next`. There is at most one for each group. */
    struct set *spares;
    size_t nspares, ngroups;
    /* The memory of all waiting sets and messages. */
    int64_t buffered_bytes;
    /* The latest result of join_round(). */
    int64_t rounded_ns;
    /* Scratch buffer for the fields of an emitted point. */
    struct kap_field_buf fields;
};

/* The messages of one group and time. */
struct set {
    struct set *prev, *next;
    /* The time, rounded to the tolerance. */
    int64_t time_ns;
    /* The latest tick of its messages. A parent's progress passes the set only if it is later than this. Snapshots do
     * not have it. */
    int64_t tick_ns;
    /* The number of parents that have a message, and the lowest index of such a parent. */
    size_t size, first;
    /* By parent: its message, or KAP_MESSAGE_NONE. */
    struct kap_message v[];
};

/* Group state. */
struct group {
    /* The waiting sets, sorted by time. Sets of the same time are in the order of their creation. */
    struct set *first, *last;
    /* By parent: its latest time, rounded to the tolerance. It is JOIN_NEVER before the first, and INT64_MAX once the
     * parent has deleted the group. The following arrays are in its allocation. */
    int64_t *latest_ns;
    /* By parent: the same time without rounding. NULL if there is no tolerance. */
    int64_t *latest_exact_ns;
    /* By parent: an enum kap_group_status, which says whether the parent has the group or has deleted it. */
    uint8_t *stays;
    /* By parent: the number of its list of columns in join_columns.c. NULL for an inner join. */
    uint16_t *columns;
};

/* Rounds a time to the tolerance. That takes two divisions, so the previous result is reused if possible, as it is for
 * most times. */
static inline int64_t join_round(struct state *s, int64_t time_ns)
{
    const int64_t tolerance_ns = s->cfg->tolerance_ns;
    int64_t ahead_ns;
    if (__builtin_sub_overflow(time_ns, s->rounded_ns, &ahead_ns) || ahead_ns < -(tolerance_ns / 2) ||
        ahead_ns >= tolerance_ns - tolerance_ns / 2)
        s->rounded_ns = kap_time_round(time_ns, tolerance_ns);
    return s->rounded_ns;
}

/* Returns the time of a queued message, rounded to the tolerance. */
static inline int64_t join_queued_time(const struct state *s, const struct queued *q)
{
    return kap_time_round(kap_message_time(&q->m), s->cfg->tolerance_ns);
}

/* Returns the tick of a message with the rounded time `t_ns` that is arriving from parent `src`. */
static inline int64_t join_get_tick(const struct state *s, size_t src, int64_t t_ns)
{
    return KAP_MAX(t_ns, s->progress_ns[src]);
}

/* --- join_sets.c --- */

/* Frees the spare sets that exceed the number of groups. */
void join_trim_spare_sets(struct kap_node *n, struct state *s);
/* Removes the group's oldest set, and frees its messages. */
void join_set_pop(struct kap_node *n, struct state *s, struct group *g);
/* Returns the latest time of any parent in the group, or JOIN_NEVER. */
int64_t join_find_latest_time(const struct state *s, const struct group *g);
/* Returns the time of the oldest set if it waits only for messages within the tolerance, and otherwise INT64_MAX. */
int64_t join_find_near_wait(const struct state *s, const struct group *g);
/* Returns true if idle parents are not waited for. An outer join never waits for them. An inner join has no output
 * without them, and waits until its memory limit is reached, because history may be written one measurement after the
 * other. */
bool join_skips_idle_parents(const struct state *s);
/* Returns true if `latest_ns`, the latest time of any parent, is more than `idle_ns` after `since_ns`. */
bool join_is_idle(const struct state *s, int64_t since_ns, int64_t latest_ns);
/* Emits the group's oldest sets as long as they are complete or can get no more messages. An inner join drops the
 * incomplete ones. With `all` no set waits any longer. */
void join_release_sets(struct kap_node *n, struct state *s, struct group *g, bool all);
/* Returns the group's first set of the rounded time `t_ns` that lacks a message of parent `src`. If there is none, it
 * adds a new set after those of that time. */
struct set *join_set_find(struct kap_node *n, struct state *s, struct group *g, int64_t t_ns, size_t src);
/* Stores a parent's message in the set, which takes it over. */
void join_set_put(struct state *s, struct set *set, size_t src, struct kap_message m);
/* Takes over a message with the rounded time `t_ns`, puts it into its set, and emits the sets that are done. */
void join_collect(struct kap_node *n, struct state *s, struct group *g, size_t src, int64_t t_ns, struct kap_message m);

/* Records the latest time of a parent in the group. */
void join_note_time(struct state *s, struct group *g, size_t src, int64_t time_ns);

/* --- join_emit.c --- */

/* Counts points that are dropped for lack of a match, for GET /explain. */
void join_note_unmatched(struct kap_node *n, size_t points);
/* Emits the joined point or batch of a set. An inner join drops incomplete points instead. The set is not removed. */
void join_set_emit(struct kap_node *n, struct state *s, struct group *g, const struct set *set);

/* --- join_columns.c --- */

/* A field that a parent has sent, with its type. */
struct join_column {
    const struct kap_sym *field;
    enum kap_type type;
};
/* Creates the column lists of a join with `nparents` parents, all empty. */
struct join_columns *join_columns_new(size_t nparents);
/* Call it after all groups were closed. Accepts NULL. */
void join_columns_free(struct kap_node *n, struct join_columns *c);
/* Adds the fields of a point to the columns that a parent has in a group. Groups share lists of columns, and *number
 * identifies the list that this group uses, or is 0 for none. It changes if the point has new columns. */
void join_columns_add(struct kap_node *n, struct join_columns *c, size_t parent, uint16_t *number,
                      const struct kap_point *p);
/* Ends the group's use of its list, and sets *number to 0. */
void join_columns_release(struct kap_node *n, struct join_columns *c, size_t parent, uint16_t *number);
/* Returns the columns of a list, and their count in *n, which is 0 for the number 0. */
const struct join_column *join_columns_get(const struct join_columns *c, size_t parent, uint16_t number, size_t *n);
/* Returns how many groups join_columns_save() adds to a snapshot, which is 0 or 1. `c` may be NULL. */
size_t join_columns_count_groups(const struct join_columns *c);
/* Writes all lists, each with the groups that use it, in the form of one more group of on(). */
void join_columns_save(struct kap_node *n, const struct join_columns *c, struct kap_snap *w);
/* Restores the lists if `o` is the group that join_columns_save() wrote. Returns false if it is a real group of
 * on(). */
bool join_columns_load(struct kap_node *n, struct join_columns *c, const struct on_group *o);
/* The number of bits that enum kap_group_status takes in a saved byte. Old snapshots have the number of a list in the
 * bits above. */
enum { JOIN_STAY_BITS = 2 };

/* Gives a group that is being loaded the lists that it used in the snapshot. `stays` has its saved bytes of enum
 * kap_group_status. */
void join_columns_load_group(struct kap_node *n, struct join_columns *c, struct kap_group *kg, struct group *g,
                             const uint8_t *stays);

/* --- join_near.c --- */

/* Completes a set whose time all parents have passed, with messages within the tolerance from the following sets.
 * Returns false if the set has to wait, because more messages may arrive that affect the choice. `g` is NULL if no more
 * messages will arrive. */
bool join_complete_near(const struct state *s, const struct group *g, struct set *set);

/* --- join_on.c --- */

void join_on_free(struct kap_node *n, struct state *s, struct on_group *o);
/* Returns a reference to the coarse group that contains `g`, which has only the tags of on(). `name` is the
 * measurement. */
struct kap_group *join_on_get_group(struct kap_node *n, const struct state *s, const struct kap_group *g,
                                    const struct kap_sym *name);
/* Takes over a message of a join with on(). Joins it with the waiting messages that match it, and queues it if more
 * matches may arrive. */
void join_on_match(struct kap_node *n, struct state *s, size_t src, struct kap_message m);
/* Advances a parent's time in `o` to the rounded time `t_ns`, and releases the fine messages that can get no more
 * matches. */
void join_on_advance(struct kap_node *n, struct state *s, struct on_group *o, size_t src, int64_t t_ns);
/* Drops the coarse messages of parent `src` from ticks that all parents have passed. Call it when a further response of
 * that parent is complete, before its progress is recorded. */
void join_on_drop_outdated(struct kap_node *n, struct state *s, struct on_group *o, size_t src);
/* Handles the deletion of a group, whose fine messages stop waiting for a match. For a coarse group this applies to all
 * fine messages in it, and its struct on_group is freed. */
void join_on_end_group(struct kap_node *n, struct state *s, struct kap_group *kg);
/* Reads a saved list of messages into `q`. */
void join_load_queue(struct kap_snap *r, struct kap_node *n, struct state *s, struct queue *q);
/* These two write and read the node-wide state, also of a join without on(). */
void join_on_save(struct kap_node *n, const struct state *s, struct kap_snap *w);
void join_on_load(struct kap_node *n, struct state *s, struct kap_snap *r);

#endif
