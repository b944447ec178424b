/* Implements host_tracker.h, which finds the groups of a host that were replaced or have vanished. All times in this
 * file are timestamps of the data. */
#include "stream/runtime/host_tracker.h"

#include "alerts/state/events/rule.h"
#include "alerts/state/lifecycle/retirements.h"
#include "base/containers/table.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "stream/runtime/group_lifecycle.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

#include <sys/queue.h>

#define SNAPSHOT_VERSION 1
/* Times and durations are limited to these, so that sums cannot overflow. */
#define TIME_MAX_NS (INT64_MAX / 4 * 3)
#define GAP_MAX_NS (KAP_HOUR * 24 * 365)
/* By default, a query of Prometheus returns a series for this long after its last sample. */
#define STALENESS_NS (5 * KAP_MINUTE)

enum {
    /* The numbers of reports that a group must miss to be replaced, and to vanish. */
    REPLACED_REPORTS = 3,
    VANISHED_REPORTS = 10,
    /* Each shorter gap divides a group's interval by at most this, so that one early report does not set it. */
    INTERVAL_DECAY = 8,
    /* At most this many groups with the same host and event IDs can be predecessors. */
    CANDIDATES_MAX = 32,
};

/* What the tracker knows about one group. */
struct record {
    /* The host, or NULL while the record is being created. */
    struct host *host;
    /* The time of the newest point, and its distance from the one before, or 0 if there was none. */
    int64_t last_ns, gap_ns;
    /* The usual time between two reports, or 0 if it is unknown. */
    int64_t interval_ns;
    /* The time of the host's first point after the group had been silent for too long, or 0. */
    int64_t overdue_ns;
    /* References to the other groups of pending successions, or NULL. */
    struct kap_group *predecessor, *successor;
    /* The time of the first point, or of the return with which the group became a successor. */
    int64_t first_ns;
    /* A hash of the source, the host and the event IDs. It only has to tell apart the records of one host. */
    uint32_t identity;
    /* The index of the node that first emitted the group. */
    uint32_t source : 30;
    /* The group does not vanish before its next point. */
    bool is_exempt : 1;
    /* The record is in `by_identity`. */
    bool is_indexed : 1;
    LIST_ENTRY(record) link;
};

struct host {
    /* None of the host's groups needs a decision before this time. */
    int64_t due_ns;
    LIST_HEAD(record_list, record) records;
};

/* The node-wide state. */
struct tracker {
    /* Each struct host, by the hash of its name. A host has at least one record, whose group has that name. */
    struct kap_table hosts;
    struct kap_table by_identity;
    /* No group vanishes after a shorter silence than this. */
    int64_t silence_ns;
    /* How long a replaced group may go on beside its successor, because queries still find its past points. */
    int64_t overlap_ns;
    /* The script says that its data are rare, so no group vanishes. */
    bool has_rare_data;
};

/* --- Records --- */

static int64_t clamp_time(int64_t ns, int64_t max_ns)
{
    return KAP_MIN(KAP_MAX(ns, 0), max_ns);
}

/* Returns the group whose state the record is. */
static struct kap_group *get_group(const struct record *r)
{
    const char *state = (const char *)r - offsetof(struct kap_group_state, data);
    return ((const struct kap_group_state *)(const void *)state)->group;
}

/* Returns the record of the group, or NULL. Both arguments may be NULL. */
static struct record *find_record(const struct kap_node *n, const struct kap_group *g)
{
    return n && g ? kap_node_find_state(n, g) : NULL;
}

/* Lets a snapshot in progress save the record before it changes. */
static void prepare_change(struct kap_node *n, const struct record *r)
{
    if (n->instance->saving)
        kap_saving_touch(n, n->by_index[get_group(r)->index]);
}

static uint64_t compute_identity(struct kap_instance *s, const struct record *r)
{
    uint64_t hash = kap_str_hash(kap_lifecycle_get_host(get_group(r))) + r->source;
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_node_run *run = s->nodes[i].gn->type->run;
        if (run->hash_event_id)
            hash = hash * 31 + run->hash_event_id(&s->nodes[i], s->nodes[i].state, get_group(r));
    }
    return hash;
}

static struct host *find_host(const struct tracker *t, struct kap_str name)
{
    const uint64_t hash = kap_str_hash(name);
    struct host *host;
    for (size_t at = 0; (host = kap_table_match(&t->hosts, hash, &at));)
        if (kap_str_eq(kap_lifecycle_get_host(get_group(LIST_FIRST(&host->records))), name))
            return host;
    return NULL;
}

/* Adds a new record to its host and to the index. */
static void index_record(struct kap_node *n, struct record *r)
{
    struct tracker *t = n->state;
    const struct kap_str name = kap_lifecycle_get_host(get_group(r));
    r->host = find_host(t, name);
    if (!r->host) {
        r->host = kap_small_calloc(sizeof *r->host);
        kap_table_add(&t->hosts, kap_str_hash(name), r->host);
    }
    LIST_INSERT_HEAD(&r->host->records, r, link);
    r->identity = (uint32_t)compute_identity(n->instance, r);
    size_t count = 0;
    for (size_t at = 0; kap_table_match(&t->by_identity, r->identity, &at);)
        count++;
    r->is_indexed = count < CANDIDATES_MAX;
    if (r->is_indexed)
        kap_table_add(&t->by_identity, r->identity, r);
}

/* Sets `link`, which is the predecessor or the successor of the record, to a group or to NULL. */
static void set_link(struct kap_node *n, const struct record *r, struct kap_group **link, struct kap_group *to)
{
    prepare_change(n, r);
    if (to)
        kap_group_ref(to);
    if (*link)
        kap_group_unref(kap_node_groups(n), *link);
    *link = to;
}

/* Makes `successor` the pending successor of `former`. If one of them is NULL, it only clears the other's link. */
static void link_records(struct kap_node *n, struct record *former, struct record *successor)
{
    if (former)
        set_link(n, former, &former->successor, successor ? get_group(successor) : NULL);
    if (successor)
        set_link(n, successor, &successor->predecessor, former ? get_group(former) : NULL);
}

static void close_record(struct kap_node *n, void *state, void *gs, struct kap_group *g)
{
    struct tracker *t = state;
    struct record *r = gs;
    link_records(n, find_record(n, r->predecessor), find_record(n, r->successor));
    link_records(n, r, NULL);
    link_records(n, NULL, r);
    if (!r->host)
        return;
    if (r->is_indexed)
        kap_table_remove(&t->by_identity, r->identity, r);
    LIST_REMOVE(r, link);
    if (!LIST_EMPTY(&r->host->records))
        return;
    kap_table_remove(&t->hosts, kap_str_hash(kap_lifecycle_get_host(g)), r->host);
    kap_small_free(r->host);
}

/* --- Replaced groups --- */

static uint32_t count_equal_tags(const struct kap_tags *a, const struct kap_tags *b)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < a->n; i++) {
        const struct kap_str *value = kap_tags_get(b, a->v[i].key);
        count += value && kap_str_eq(*value, a->v[i].val);
    }
    return count;
}

/* Returns whether `a` is a likelier predecessor of `g` than `b`. The IDs decide a tie, so that replicas agree. */
static bool is_more_similar(const struct kap_group *a, const struct kap_group *b, const struct kap_group *g)
{
    const uint32_t of_a = count_equal_tags(a->tags, g->tags), of_b = count_equal_tags(b->tags, g->tags);
    return of_a != of_b ? of_a > of_b : kap_str_cmp(kap_group_id(a), kap_group_id(b)) < 0;
}

/* Returns the record that the new one may replace, or NULL. */
static struct record *find_predecessor(const struct tracker *t, const struct record *r)
{
    struct record *best = NULL, *other;
    for (size_t at = 0; (other = kap_table_match(&t->by_identity, r->identity, &at));)
        if (other->host == r->host && !other->successor && other->first_ns < r->first_ns &&
            other->last_ns <= r->first_ns &&
            (!best || is_more_similar(get_group(other), get_group(best), get_group(r))))
            best = other;
    return best;
}

/* Cancels the succession of a group that reports again. If it has skipped reports, the change of the tag may have been
 * taken back, so the two groups swap roles. */
static void cancel_succession(struct kap_node *n, struct record *r, int64_t time_ns)
{
    const struct tracker *t = n->state;
    struct record *successor = find_record(n, r->successor);
    const bool has_skipped = r->gap_ns && time_ns - r->last_ns > r->gap_ns * 3 / 2;
    if (successor && time_ns <= successor->first_ns + (has_skipped ? 0 : t->overlap_ns))
        return;
    link_records(n, r, NULL);
    link_records(n, NULL, successor);
    if (successor && has_skipped && successor->last_ns < time_ns && !successor->successor && !r->predecessor) {
        r->first_ns = time_ns;
        link_records(n, successor, r);
    }
}

/* Lets the group replace its predecessor if that has missed enough reports. */
static void confirm_succession(struct kap_node *n, const struct record *r)
{
    struct kap_instance *s = n->instance;
    const struct record *former = find_record(n, r->predecessor);
    if (!former || former == r || !r->gap_ns)
        return;
    const int64_t gap_ns = former->gap_ns ? former->gap_ns : r->gap_ns;
    const int64_t first_missed_ns = former->last_ns > r->first_ns ? former->last_ns + gap_ns : r->first_ns;
    if (r->last_ns - first_missed_ns < (REPLACED_REPORTS - 1) * gap_ns)
        return;
    KAP_AUTO_FREE char *reason = kap_asprintf("its group was replaced by %.*s",
                                              KAP_STR_ARG(kap_group_id(get_group(r))));
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].run->replace_group)
            s->nodes[i].run->replace_group(&s->nodes[i], s->nodes[i].state, get_group(former), get_group(r));
    kap_lifecycle_end_group(s, get_group(former), reason);
    kap_node_forget_group(n, get_group(former));
}

struct kap_group *kap_host_tracker_get_predecessor(const struct kap_instance *s, const struct kap_group *g)
{
    const struct record *r = find_record(s->host_tracker, g);
    return r ? r->predecessor : NULL;
}

bool kap_host_tracker_has_successor(const struct kap_instance *s, const struct kap_group *g)
{
    const struct record *r = find_record(s->host_tracker, g);
    return r && r->successor;
}

/* --- Vanished groups --- */

/* Returns the time from which a point of the host makes the group overdue, or lets an overdue one vanish. The second
 * step is for a host that returns from an outage: all its groups are overdue, and need time to report. The result is a
 * whole minute, which limits how often the groups of a host are searched. */
static int64_t get_due_time(const struct tracker *t, const struct record *r)
{
    if (r->is_exempt || t->has_rare_data)
        return INT64_MAX;
    const int64_t due_ns = r->overdue_ns ? r->overdue_ns + KAP_MAX(2 * r->interval_ns, KAP_MINUTE)
                                         : r->last_ns + KAP_MAX(VANISHED_REPORTS * r->interval_ns, t->silence_ns);
    return (due_ns + KAP_MINUTE - 1) / KAP_MINUTE * KAP_MINUTE;
}

/* Takes the next step for a group that is due at the latest point of `witness`. Returns true if its record is no longer
 * needed.
 *
 * A group with a single point may be a daily job. It vanishes only to end its alert, and keeps its record, so that its
 * interval is known from the next point on. */
static bool advance_silent_group(struct kap_node *n, struct record *r, const struct record *witness)
{
    struct kap_instance *s = n->instance;
    prepare_change(n, r);
    if (!r->overdue_ns || (!r->interval_ns && witness->last_ns - r->last_ns < VANISHED_REPORTS * witness->gap_ns)) {
        r->overdue_ns = witness->last_ns;
        return false;
    }
    r->is_exempt = true;
    if (kap_lifecycle_is_watched(s, get_group(r)) ||
        (!r->interval_ns && !kap_lifecycle_has_open_alert(s, get_group(r))))
        return false;
    kap_lifecycle_end_silent_group(s, get_group(r), r->last_ns);
    return r->interval_ns > 0;
}

/* Checks the other groups of the host for which `witness` has just reported. */
static void check_host(struct kap_node *n, const struct record *witness)
{
    int64_t next_ns = INT64_MAX;
    for (struct record *r = LIST_FIRST(&witness->host->records), *next; r; r = next) {
        next = LIST_NEXT(r, link);
        if (get_due_time(n->state, r) <= witness->last_ns && advance_silent_group(n, r, witness)) {
            kap_node_forget_group(n, get_group(r));
            continue;
        }
        const int64_t due_ns = get_due_time(n->state, r);
        next_ns = KAP_MIN(next_ns, due_ns);
    }
    witness->host->due_ns = next_ns;
}

/* --- Points --- */

static inline void note_time(const struct kap_node *n, struct record *r, int64_t time_ns)
{
    if (time_ns > r->last_ns) {
        r->gap_ns = KAP_MIN(time_ns - r->last_ns, GAP_MAX_NS);
        r->interval_ns = KAP_MAX(r->gap_ns, r->interval_ns / INTERVAL_DECAY);
        r->last_ns = time_ns;
    } else if (kap_was_far_ahead(n, r->last_ns, time_ns)) {
        r->first_ns = r->last_ns = time_ns;
    }
    r->overdue_ns = 0;
    r->is_exempt = false;
    const int64_t due_ns = get_due_time(n->state, r);
    r->host->due_ns = KAP_MIN(r->host->due_ns, due_ns);
}

void kap_host_tracker_note(struct kap_node *source, struct kap_group *g, int64_t time_ns)
{
    struct kap_node *n = source->instance->host_tracker;
    if (!kap_node_has_group(n, g) && kap_lifecycle_get_host(g).n == 0)
        return;
    struct record *r = kap_node_group_state(n, g);
    time_ns = clamp_time(time_ns, TIME_MAX_NS);
    if (!r->host) {
        *r = (struct record){ .source = (uint32_t)source->gn->index, .first_ns = time_ns, .last_ns = time_ns };
        index_record(n, r);
        link_records(n, find_predecessor(n->state, r), r);
    }
    if (r->successor)
        cancel_succession(n, r, time_ns);
    note_time(n, r, time_ns);
    if (n->instance->is_backfilling || time_ns < r->last_ns)
        return;
    if (r->predecessor)
        confirm_succession(n, r);
    if (time_ns >= r->host->due_ns)
        check_host(n, r);
}

uint32_t kap_host_tracker_note_rows(struct kap_node *source, const struct kap_rows *rows)
{
    struct kap_node *n = source->instance->host_tracker;
    for (uint32_t k = 0; k < rows->n; k++) {
        const struct kap_group *g = rows->points->groups[rows->at[k]];
        const int64_t time_ns = clamp_time(rows->points->time_ns[rows->at[k]], TIME_MAX_NS);
        struct record *r = kap_node_find_state(n, g);
        if (!r && kap_lifecycle_get_host(g).n == 0)
            continue;
        if (!r || r->predecessor || r->successor || time_ns >= r->host->due_ns)
            return k;
        kap_node_note_arrival(n, g);
        note_time(n, r, time_ns);
    }
    return rows->n;
}

static void prefetch_host(const void *state, const void *gs, uint32_t group_index)
{
    __builtin_prefetch(((const struct record *)gs)->host);
}

/* --- Snapshots --- */

static void save_link(struct kap_snap *w, const struct kap_group *g)
{
    kap_snap_byte(w, g != NULL);
    if (g)
        kap_snap_group(w, g);
}

static void save_record(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct record *r = gs;
    const int64_t times[] = { r->first_ns, r->last_ns, r->overdue_ns, r->gap_ns, r->interval_ns };
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_u64(&w, n->instance->nodes[r->source].gn->lineage);
    kap_snap_words(&w, times, KAP_COUNT(times));
    kap_snap_byte(&w, r->is_exempt);
    save_link(&w, r->predecessor);
    save_link(&w, r->successor);
}

/* Loads a record, unless its source is no longer in the script. A merged snapshot may have a second one for the group,
 * which knows less of the past. */
static enum kap_status load_record(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                   struct kap_error *err)
{
    const struct kap_instance *s = n->instance;
    struct record *r = gs;
    struct kap_snap in;
    if (r->host)
        return KAP_OK;
    const enum kap_status status = kap_snap_reader(&in, data, SNAPSHOT_VERSION, err);
    const uint64_t lineage = status == KAP_OK ? kap_snap_get_u64(&in) : 0;
    while (r->source < s->n && s->nodes[r->source].gn->lineage != lineage)
        r->source++;
    if (status != KAP_OK || r->source == s->n) {
        kap_node_forget_group(n, g);
        return status;
    }
    r->first_ns = clamp_time(kap_snap_get_i64(&in), TIME_MAX_NS);
    r->last_ns = clamp_time(kap_snap_get_i64(&in), TIME_MAX_NS);
    r->overdue_ns = clamp_time(kap_snap_get_i64(&in), TIME_MAX_NS);
    r->gap_ns = clamp_time(kap_snap_get_i64(&in), GAP_MAX_NS);
    r->interval_ns = clamp_time(kap_snap_get_i64(&in), GAP_MAX_NS);
    r->is_exempt = kap_snap_get_byte(&in) != 0;
    r->predecessor = kap_snap_get_byte(&in) ? kap_snap_get_group(&in, s->groups) : NULL;
    r->successor = kap_snap_get_byte(&in) ? kap_snap_get_group(&in, s->groups) : NULL;
    index_record(n, r);
    return kap_snap_end(&in, err);
}

/* --- Opening and closing --- */

/* Returns whether the grouping keeps hosts apart, and may give each of them several groups. */
static bool splits_hosts(const struct kap_group_by *by)
{
    bool has_host = false;
    for (size_t i = 0; i < by->names.n; i++)
        has_host |= kap_str_is(by->names.v[i], KAP_HOST_TAG);
    return by->has_star || (has_host && by->names.n + by->by_name > 1);
}

/* Returns whether the node is a query, or splits hosts into groups before any node can have dropped their points. */
static bool is_source(const struct kap_graph_node *node)
{
    const struct kap_graph_node *root = node->graph->nodes[0];
    if (node->graph->type == KAP_TASK_BATCH && node->nparents == 1 && node->parents[0] == root)
        return true;
    if (!node->type->run->grouping || !splits_hosts(node->type->run->grouping(node)))
        return false;
    for (node = node->parents[0]; node->nparents == 1; node = node->parents[0]) {
        const struct kap_node_run *run = node->type->run;
        if (!run->grouping && (run->drop_reason || run->expressions || run->needs_field))
            return false;
    }
    return node == root;
}

bool kap_host_tracker_is_needed(const struct kap_graph *g)
{
    bool has_source = false, has_alert = false;
    for (size_t i = 0; g->defaults.follow_hosts && i < g->n; i++) {
        if (g->nodes[i]->type->survives_edits) /* A Prometheus rule ends its alerts itself. */
            return false;
        has_source |= is_source(g->nodes[i]);
        has_alert |= g->nodes[i]->type->has_handlers;
    }
    return has_source && has_alert;
}

static void close_tracker(struct kap_node *n, void *state)
{
    struct tracker *t = state;
    kap_table_done(&t->hosts);
    kap_table_done(&t->by_identity);
}

/* Returns the shortest silence after which a group vanishes. A cron schedule has no fixed period, so only the observed
 * intervals count for it. */
static int64_t compute_silence(const struct kap_graph *g)
{
    const int64_t period_ns = kap_lifecycle_find_longest_period(g);
    const bool has_cron = g->type == KAP_TASK_BATCH && period_ns == INT64_MAX;
    return has_cron ? KAP_HOUR : KAP_MAX(KAP_HOUR, clamp_time(period_ns, GAP_MAX_NS));
}

/* Returns an upper bound of the time for which the task's queries return a series that has ended, or 0 for a stream. */
static int64_t compute_overlap(const struct kap_graph *g)
{
    if (g->type != KAP_TASK_BATCH)
        return 0;
    int64_t longest_ns = 0;
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i]->type->has_handlers)
            longest_ns = KAP_MAX(longest_ns, kap_rule_get_max_gap(g->nodes[i]));
    return longest_ns + STALENESS_NS;
}

void kap_host_tracker_open(struct kap_instance *s)
{
    static const struct kap_node_run run = {
        .group_size = sizeof(struct record),
        .close = close_tracker,
        .group_close = close_record,
        .prefetch = prefetch_host,
        .save = save_record,
        .load = load_record,
    };
    struct tracker *t = KAP_NEW(struct tracker);
    t->silence_ns = compute_silence(s->graph);
    t->overlap_ns = compute_overlap(s->graph);
    for (size_t i = 0; i < s->n; i++) {
        struct kap_node *n = &s->nodes[i];
        n->is_tracked = is_source(n->gn);
        t->has_rare_data |= n->run->has_rare_data && n->run->has_rare_data(n->gn);
    }
    s->host_tracker = &s->nodes[s->n];
    *s->host_tracker = (struct kap_node){
        .run = &run, .instance = s, .state = t, .gn = s->graph->nodes[0], .has_group_states = true, .is_open = true
    };
}
