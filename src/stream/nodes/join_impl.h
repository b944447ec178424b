/* join, in parts: the node (join.c); sets of values that have one time in one group (join_sets.c); what comes out of a set
 * (join_emit.c); values that tolerance() joins by their distance (join_near.c); on(), for parents that differ in their grouping
 * (join_on.c). */
#ifndef KAP_STREAM_NODES_JOIN_IMPL_H
#define KAP_STREAM_NODES_JOIN_IMPL_H

#include "base/map.h"
#include "base/mem.h"
#include "stream/nodes/same_time.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

struct config {
    struct kap_strings as, on;
    struct kap_str stream_name, delimiter;
    int64_t tolerance_ns, idle_ns;
    struct kap_value fill; /* MISSING: none; STRING: as written; INT, FLOAT */
    bool delete_all;
};

enum join_fill { FILL_NONE, FILL_NULL, FILL_NUMBER };

#define JOIN_NEVER INT64_MIN

struct queued {
    int src;
    bool is_in_set;    /* a finer one: it is in its group, and waits here for those of further parents */
    bool is_unmatched; /* a coarser one: no finer one has met it. Only for explain, and not in snapshots. */
    struct kap_message m;
};

struct queue { /* by time */
    struct queued *v;
    size_t n, cap;
};

struct on_group { /* of the dimensions that are joined on */
    struct kap_group *group;
    struct queue coarse, fine;
    int64_t *latest_ns; /* the last time of each parent; JOIN_NEVER: none */
};

/* The names of joined fields: PREFIX DELIMITER FIELD. */
struct name {
    const struct kap_sym *field, *joined;
};
struct names {
    struct name *v;
    size_t n, cap;
};

struct state {
    const struct config *cfg;
    size_t nparents, nfinished;
    enum join_fill fill;
    struct kap_value fill_value;
    const struct kap_sym *stream_name;
    const struct kap_sym **on; /* sorted */
    struct kap_map *on_groups; /* kap_group pointer -> struct on_group */
    bool *has_reported;
    size_t nreported;
    struct kap_batch *arriving; /* by parent */
    struct names *names;        /* by parent */
    struct join_columns *columns;
    struct set **near; /* by parent; for join_complete_near() */
    /* By parent: the time reported for all its groups; JOIN_NEVER: none. */
    int64_t *progress_ns;
    int64_t idle_ns; /* a parent that is further behind the others than this is not waited for */
    int64_t buffered_bytes;
    int64_t rounded_ns; /* the latest result of join_round() */
    struct kap_field_buf fields;
};

struct set {
    struct set *prev, *next;
    int64_t time_ns;
    size_t size, first; /* first: the lowest parent that has a value */
    struct kap_message v[];
};

struct group {
    struct set *first, *last; /* by time; of one time in the order they were made */
    struct set *spare;        /* one that was let go, for the next */
    int64_t *latest_ns;       /* by parent; rounded to the tolerance; JOIN_NEVER: nothing seen */
    int64_t *latest_exact_ns; /* the same, not rounded; NULL: there is no tolerance */
    uint8_t *stays;           /* by parent: enum kap_group_status */
    uint16_t *columns;        /* by parent: numbers of lists in join_columns.c; NULL: an inner join */
};

/* Rounds to the tolerance. That takes two divisions, but most times have the same result as the previous one. */
static inline int64_t join_round(struct state *s, int64_t time_ns)
{
    const int64_t tolerance_ns = s->cfg->tolerance_ns;
    int64_t ahead_ns;
    if (__builtin_sub_overflow(time_ns, s->rounded_ns, &ahead_ns) || ahead_ns < -(tolerance_ns / 2) ||
        ahead_ns >= tolerance_ns - tolerance_ns / 2)
        s->rounded_ns = kap_time_round(time_ns, tolerance_ns);
    return s->rounded_ns;
}

/* Rounded to the tolerance. */
static inline int64_t join_queued_time(const struct state *s, const struct queued *q)
{
    return kap_time_round(kap_message_time(&q->m), s->cfg->tolerance_ns);
}

/* --- join_sets.c --- */

void join_set_free(struct kap_node *n, const struct state *s, struct set *set);
void join_set_pop(struct kap_node *n, struct state *s, struct group *g);
int64_t join_find_latest_time(const struct state *s, const struct group *g);
int64_t join_find_near_wait(const struct state *s, const struct group *g);
bool join_skips_idle_parents(const struct state *s);
bool join_is_idle(const struct state *s, int64_t since_ns, int64_t latest_ns);
void join_release_sets(struct kap_node *n, struct state *s, struct group *g, bool all);
struct set *join_set_find(struct kap_node *n, struct state *s, struct group *g, int64_t t_ns, size_t src);
void join_set_put(struct state *s, struct set *set, size_t src, struct kap_message m);
void join_collect(struct kap_node *n, struct state *s, struct group *g, size_t src, int64_t t_ns, struct kap_message m);

void join_note_time(struct state *s, struct group *g, size_t src, int64_t time_ns);

/* --- join_emit.c --- */

void join_note_unmatched(struct kap_node *n, size_t points);
void join_set_emit(struct kap_node *n, struct state *s, struct group *g, const struct set *set);

/* --- join_columns.c --- */

struct join_column {
    const struct kap_sym *field;
    enum kap_type type;
};
struct join_columns *join_columns_new(size_t nparents);
void join_columns_free(struct kap_node *n, struct join_columns *c); /* after all groups; NULL is fine */
/* `number` is that of the list of columns that a parent has in a group; 0: none. It changes when the point has other columns. The
 * group uses the list until join_columns_release(). */
void join_columns_add(struct kap_node *n, struct join_columns *c, size_t parent, uint16_t *number,
                      const struct kap_point *p);
void join_columns_release(struct kap_node *n, struct join_columns *c, size_t parent, uint16_t *number);
const struct join_column *join_columns_get(const struct join_columns *c, size_t parent, uint16_t number, size_t *n);
/* In a snapshot the lists are among the groups of on(), each with the groups that use it. */
size_t join_columns_count_groups(const struct join_columns *c);
void join_columns_save(struct kap_node *n, const struct join_columns *c, struct kap_snap *w);
/* False: it is a group of on(). */
bool join_columns_load(struct kap_node *n, struct join_columns *c, const struct on_group *o);
/* The lists that a group of the snapshot uses. `stays` are its saved bytes. Earlier versions had the numbers above enum kap_group_status. */
enum { JOIN_STAY_BITS = 2 };
void join_columns_load_group(struct kap_node *n, struct join_columns *c, struct kap_group *kg, struct group *g,
                             const uint8_t *stays);

/* --- join_near.c --- */

/* Completes a set whose time has passed with values of the next one. False: not yet, as more may come that belongs to it. `g`
 * NULL: nothing more comes. */
bool join_complete_near(const struct state *s, const struct group *g, struct set *set);

/* --- join_on.c --- */

void join_on_free(struct kap_node *n, struct state *s, struct on_group *o);
struct kap_group *join_on_get_group(struct kap_node *n, const struct state *s, const struct kap_group *g,
                                    const struct kap_sym *name);
void join_on_match(struct kap_node *n, struct state *s, size_t src, struct kap_message m);
void join_on_advance(struct kap_node *n, struct state *s, struct on_group *o, size_t src, int64_t t_ns);
void join_on_end_group(struct kap_node *n, struct state *s, struct kap_group *kg);
void join_load_queue(struct kap_snap *r, struct kap_node *n, struct state *s, struct queue *q);
void join_on_save(struct kap_node *n, const struct state *s, struct kap_snap *w);
void join_on_load(struct kap_node *n, struct state *s, struct kap_snap *r);

#endif
