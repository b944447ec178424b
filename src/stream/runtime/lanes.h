/* One task on several workers, with the same output as on one.
 *
 * Nodes that process each group separately (kap_node_run.per_group) exist once for each lane: from the from() nodes
 * down to the first node that needs several groups, or that a batch would have to be copied to. The first lane is
 * the task's own shard; the others are shards with only these nodes. The state of a group is in one lane, by the
 * index of the group, as long as the group exists. Lanes are opened when there are groups for them.
 *
 * Usually points go through their lane at once, one after the other. When the task's worker is behind, other
 * workers are idle and the machine has free processors, several workers process the points of a whole batch lane by
 * lane. The output of the lanes is put back into the order of the points that caused it, and continues in the
 * task's shard. The worker waits for the lanes, so between two messages no other thread runs the task: snapshots,
 * timers and traces rely on that.
 *
 * Ownership: the task's shard owns its lanes. Threads: the task's worker, except for kap_lanes_work_off(). */
#ifndef KAP_STREAM_RUNTIME_LANES_H
#define KAP_STREAM_RUNTIME_LANES_H

#include "stream/runtime/run.h"

enum {
    KAP_LANES_MAX = 8,
    KAP_LANE_GROUPS = 8, /* neighbours by index are in one lane; so tasks with few groups have but one */
};

struct kap_crew; /* workers that help: stream/engine/lane_workers.h */
struct kap_line_batch;
struct kap_task;

struct kap_lane_entry { /* a point on its way into a lane */
    struct kap_group *group;
    const struct kap_graph_node *node; /* that it enters at */
    uint32_t point;                    /* its index in the batch */
    uint32_t turn : 27;                /* its place among those of all lanes */
    uint32_t lane : 4, decided : 1;
};

struct kap_lanes {
    struct kap_shard *v[KAP_LANES_MAX]; /* v[0]: the task's own */
    _Atomic unsigned n;                 /* 1: the others were not opened yet */
    unsigned most;
    bool *per_group; /* by index of the graph's nodes: it is in all lanes */
    struct kap_lanes *next_waiting;
    struct kap_task *task; /* whose points wait; NULL: none do */
    struct kap_lane_queue {
        struct kap_lane_entry *v;
        size_t n, cap;
    } queues[KAP_LANES_MAX]; /* what waits for each lane */
    uint32_t nwaiting;
    const struct kap_line_batch *batch; /* that they are of, while it is worked off */
    struct kap_crew *crew;              /* NULL: no other worker has helped yet */
    void (*crew_free)(struct kap_crew *crew);
};

/* Gives a fresh shard of a stream task up to `most` lanes, where its graph can use them. */
void kap_lanes_prepare(struct kap_shard *s, unsigned most);
void kap_lanes_free(struct kap_lanes *ls); /* NULL is fine */

/* The shard that has the group's state at the nodes that are in all lanes; opens the lanes. */
struct kap_shard *kap_lanes_find(struct kap_shard *s, const struct kap_group *g);
static inline struct kap_shard *kap_lane_of(struct kap_shard *s, const struct kap_group *g)
{
    return !s->lanes || g->index < KAP_LANE_GROUPS ? s : kap_lanes_find(s, g);
}
static inline uint8_t kap_lane_number(const struct kap_shard *s, const struct kap_group *g)
{
    return s->lanes && g ? (uint8_t)(g->index / KAP_LANE_GROUPS % s->lanes->most) : 0;
}
/* The shard's node that a message of this lane comes to. */
static inline struct kap_node *kap_lane_node(struct kap_shard *lane, size_t index)
{
    return lane == lane->first || lane->first->lanes->per_group[index] ? &lane->nodes[index]
                                                                       : &lane->first->nodes[index];
}
/* The i-th lane; the first is the shard itself. NULL: no more. From any thread while the shard lives. */
static inline struct kap_shard *kap_lane(const struct kap_shard *s, unsigned i)
{
    if (i == 0)
        return s->first;
    return s->lanes && i < atomic_load(&s->lanes->n) ? s->lanes->v[i] : NULL;
}
/* What leaves the lane is kept for the moment, with the turn that was set. */
bool kap_lane_taped(const struct kap_shard *lane);
void kap_lane_turn(struct kap_shard *lane, uint32_t turn);
/* The node that gets a message after this one has emitted it: behind the exit of a lane whose messages are not kept. */
struct kap_node *kap_lane_exit(struct kap_node *n);
/* Whether the task of this lane has failed, there or behind it. The failure is then that of the task's shard. */
bool kap_lane_failed(struct kap_shard *lane);

/* Whether so many points take the task long enough for others to be woken. */
bool kap_lanes_worth(const struct kap_lanes *ls, size_t points);
/* A point of a batch, for a task whose lanes are open; its turn is filled in. It waits for kap_lanes_run(): until then what
 * it refers to must stay. */
void kap_lanes_put(struct kap_lanes *ls, unsigned lane, const struct kap_lane_entry *entry);
/* Works off what was put. If it is worth it, or `always`, spread() does so on several threads: it has kap_lanes_work_off()
 * called once for each of ls->most lanes, and returns when all are done. */
void kap_lanes_run(struct kap_lanes *ls, const struct kap_line_batch *b, bool always,
                   void (*spread)(struct kap_lanes *ls, void *ctx), void *ctx);
void kap_lanes_work_off(const struct kap_lanes *ls, unsigned lane);

#endif
