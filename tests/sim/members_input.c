/* A model of how the server drives protocol/replicated_log/input.h (src/cluster/input), and of one task whose state is
 * transferred (src/cluster/transfer). An entry is a list of point numbers. A call to another member is answered at once if
 * that member is reached, and is tried again otherwise. No point is ever forgotten. */
#include "members_impl.h"

#include "base/daemon/timeouts.h"
#include "base/memory/mem.h"
#include "protocol/members/state_source.h"
#include "protocol/replicated_log/input.h"

/* The server has these times too. */
#define PATIENCE_NS (8 * KAP_S)
#define UNCOMMITTED_NS (15 * KAP_S)
#define MISSED_NS (30 * KAP_S)
#define NOBODY_NS (2 * KAP_S)
#define CALL_NS (5 * KAP_S)
#define BRING_NS (8 * KAP_S)
#define RECENT_NS (2 * KAP_S)
#define LEAVE_NS (5 * KAP_S)
#define LAST_WRITES_NS KAP_S
enum { SLEW = 20 };

#define CHECKPOINT_NS (10 * KAP_S)
enum { FULL_ENTRIES = 16, STUCK_ENTRIES = 16 * FULL_ENTRIES }; /* of a slow reader */

struct point_set {
    uint8_t bits[POINTS / 8];
    int64_t since_ns; /* see kap_dedup_window_since() */
};

struct replica {
    uint64_t hash; /* of its points, in their order */
    struct point_set counted, alerted;
    struct point_window window;
    struct kap_str tasks; /* in a copy: the state of the real tasks */
    struct {
        int8_t level;
        uint16_t raised; /* the point of its latest event + 1 */
        int16_t next;    /* the number of the point that is due */
        int16_t adopted; /* The points before this number are ignored, as the level is from the alert table. */
    } sources[IDS];
};

struct write {
    struct kap_replog_write w;
    struct write *next;      /* all that have no answer yet */
    struct request *request; /* NULL: points that the view lacks */
    int points[];
};

struct item {
    struct item *next;
    enum { ENTRY, ANSWER, BEGAN, JOINED } kind;
    unsigned epoch;
    struct write *committed;
    int64_t position_ns;
    bool is_resubmitted;
    size_t n;
    int points[];
};

struct input {
    struct disk {
        struct logged {
            int64_t position_ns;
            int point;
            bool is_resubmitted;
        } * log;
        size_t n, cap;
        struct replica checkpoint;
        size_t checkpoint_n; /* it has so many points of the log */
        int64_t last_ns;     /* the position of the last point, or of the stop */
        bool is_outlived;    /* others continued after its stop */
    } disk;

    struct process {
        /* The last merge has left out the missed points until this time. It is 0 once the replica runs. */
        int64_t unfetched_until_ns;
        bool has_members, is_stopped;
        int64_t gives_until, stops_at;
        struct write *writes;
        struct item *items, *last_item;
        size_t nitems;
        int64_t entry_ns, busy_until; /* of a slow reader */
        struct point_set known;
        int64_t applied_ns;
        unsigned epoch, merged; /* it is in step while these are equal */
        struct {
            bool is_listed, in_view;
            int64_t apart_ns;
        } members[MEMBERS_MAX];
        uint64_t views;
        kap_position view_position; /* Series count as received after this position of the log. */
        int64_t stepped_at;
        struct {
            int64_t position_ns, clock_ns, ahead_ns, at;
        } latest; /* entry; `at` is 0 after a step */

        struct merge {
            unsigned epoch;
            bool is_due, is_abandoned, has_theirs, has_former;
            int64_t asks_since, until_ns, apart_ns;
            struct point_set theirs, former;
            int unanswered;
        } merge;

        struct replica replica;
        struct tasks *tasks; /* NULL: there are no real ones */
        int64_t checkpoint_at, state_ns;
        struct seeking {
            int64_t since, takes_at; /* since is 0 while the replica runs */
            struct kap_state_wait wait;
            size_t held;        /* the points of the log from here on are held for it */
            int64_t asked_ns;   /* the donor answers when it has reached this position */
            struct node *donor; /* of `state` */
            uint64_t command;   /* the donor answers when this one is executed; 0: it has answered */
            int64_t position_ns;
            struct replica state;
        } seeking;
    } run;
};

static bool has(const struct point_set *s, int point)
{
    return s->bits[point / 8] >> point % 8 & 1;
}

/* False: it was there. */
static bool add(struct point_set *s, int point)
{
    const bool is_new = !has(s, point);
    s->bits[point / 8] |= (uint8_t)(1 << point % 8);
    return is_new;
}

static int64_t now(const struct node *n)
{
    return n->m->sim->now_ns;
}

static int64_t wall(const struct node *n)
{
    return kap_clock_wall(sim_clock(n->m->sim, n->number));
}

/* ---- the replica ---- */

static void raise_event(struct node *n, int point, int64_t position_ns, int32_t previous)
{
    const struct point *points = n->m->points;
    uint16_t *raised = &n->input->run.replica.sources[points[point].source].raised;
    add(&n->input->run.replica.alerted, point);
    n->m->events[points[point].event].raised_ns = position_ns;
    node_raise(n, points[point].event, previous, *raised ? points[*raised - 1].time_ns : 0);
    *raised = (uint16_t)(point + 1);
}

static void count(struct node *n, const struct logged *l, enum kap_recovery_phase phase)
{
    const int point = l->point;
    struct members *m = n->m;
    struct replica *r = &n->input->run.replica;
    const struct point *p = &m->points[point];
    const int32_t previous = r->sources[p->source].level;
    const bool is_new = add(&r->counted, point), is_due = p->number == r->sources[p->source].next;
    sim_trace(m->sim, "member %d counts %d/%d%s", n->number, p->source, p->number,
              !is_new  ? " AGAIN"
              : is_due ? ""
                       : " OUT OF ORDER");
    m->seen.twice += !is_new;
    m->seen.disorder += is_new && !is_due;
    r->hash = (r->hash + (uint64_t)point + 1) * UINT64_C(0x9e3779b97f4a7c15);
    r->sources[p->source].next = (int16_t)KAP_MAX(r->sources[p->source].next, p->number + 1);
    const bool is_outdated = p->number < r->sources[p->source].adopted;
    if (!is_outdated) {
        r->sources[p->source].level = (int8_t)p->level;
        r->sources[p->source].adopted = 0;
    }
    if (n->input->run.tasks)
        tasks_feed(n->input->run.tasks, point, l->position_ns, phase, l->is_resubmitted && phase == KAP_RECOVERY_NONE);
    else if (!is_outdated && (p->level != previous || m->options.repeats))
        raise_event(n, point, l->position_ns, previous);
    if (m->options.watched_sources && !l->is_resubmitted)
        window_add_point(n, &r->window, point, l->position_ns);
}

static void copy_replica(const struct process *run, struct replica *ret)
{
    *ret = run->replica;
    if (run->tasks)
        ret->tasks = tasks_state(run->tasks);
}

static void save_checkpoint(struct node *n)
{
    struct input *in = n->input;
    if (in->run.seeking.since)
        return;
    copy_replica(&in->run, &in->disk.checkpoint);
    in->disk.checkpoint_n = in->disk.n;
    in->run.checkpoint_at = now(n);
}

static void apply(struct node *n, const int *points, size_t npoints, int64_t position_ns, bool is_resubmitted)
{
    struct disk *disk = &n->input->disk;
    struct process *run = &n->input->run;
    for (size_t i = 0; i < npoints; i++) {
        if (!add(&run->known, points[i]) || (run->merge.has_former && has(&run->merge.former, points[i])))
            continue;
        KAP_GROW(disk->log, disk->cap, disk->n + 1);
        disk->log[disk->n++] = (struct logged){ position_ns, points[i], is_resubmitted };
        disk->last_ns = KAP_MAX(disk->last_ns, position_ns);
        if (!run->seeking.since)
            count(n, &disk->log[disk->n - 1], KAP_RECOVERY_NONE);
    }
    run->applied_ns = position_ns;
    if (now(n) - run->checkpoint_at >= CHECKPOINT_NS)
        save_checkpoint(n);
}

/* ---- states of other members ---- */

static bool is_in_sync(const struct node *n, const struct node *with)
{
    const struct process *run = &n->input->run;
    return run->merged == run->epoch && !run->is_stopped && (!with || run->members[with->number].in_view);
}

static enum kap_candidate_status ask_for_status(const struct node *n, const struct node *other)
{
    if (!node_reaches(n, other) || other->input->run.is_stopped)
        return is_in_sync(n, other) ? KAP_CANDIDATE_SILENT : KAP_CANDIDATE_UNREACHABLE;
    return other->input->run.seeking.since ? KAP_CANDIDATE_WAITING : KAP_CANDIDATE_RUNNING;
}

/* Lets the server's own function choose where the replica gets its state. Sets *ret_donor to the donor, or to NULL. */
static enum kap_state_source choose_source(struct node *n, struct node **ret_donor)
{
    struct process *run = &n->input->run;
    struct kap_state_candidate others[MEMBERS_MAX];
    struct node *nodes[MEMBERS_MAX];
    struct kap_state_survey survey = { .task = KAP_STR("task"),
                                       .self = { n->id, .is_placed = true, .restart_ns = run->state_ns },
                                       .others = others,
                                       .wait = run->seeking.wait,
                                       .now_ns = now(n),
                                       .have_others_continued = n->input->disk.is_outlived };
    for (struct node *o = n->m->nodes; o < n->m->nodes + n->m->n; o++) {
        if (!run->members[o->number].is_listed || !o->core)
            continue;
        nodes[survey.nothers] = o;
        others[survey.nothers++] = (struct kap_state_candidate){ o->id, ask_for_status(n, o), .is_placed = true,
                                                                 .is_in_sync = is_in_sync(o, n),
                                                                 .restart_ns = o->input->run.state_ns };
    }
    const struct kap_state_choice choice = kap_choose_state_source(&survey);
    run->seeking.wait = choice.wait;
    *ret_donor = choice.donor ? nodes[choice.donor - others] : NULL;
    return choice.source;
}

static void seek(struct node *n)
{
    struct members *m = n->m;
    struct seeking *s = &n->input->run.seeking;
    const bool is_slow = m->options.slow_states && m->npoints;
    s->since = now(n) + 1;
    s->wait = (struct kap_state_wait){ .no_donor_since_ns = s->since };
    s->takes_at = now(n) + (is_slow ? 400 + (int64_t)kap_random_below(&m->random, 4000) : 20) * KAP_MS;
    s->held = n->input->disk.n;
    s->asked_ns = 0;
    s->donor = NULL;
}

static void seek_again(struct node *n)
{
    sim_trace(n->m->sim, "the replica of member %d stops", n->number);
    save_checkpoint(n);
    seek(n);
}

/* Of the i-th point of the log, for a replica that begins. */
static enum kap_recovery_phase phase_of(const struct input *in, size_t i)
{
    const size_t held = in->run.seeking.held;
    if (i >= held)
        return KAP_RECOVERY_NONE;
    return in->disk.log[held - 1].position_ns - in->disk.log[i].position_ns < RECENT_NS ? KAP_RECOVERY_RECENT
                                                                                        : KAP_RECOVERY_OLD;
}

static void begin_replica(struct node *n, const struct replica *state, size_t from, int64_t after_ns)
{
    struct input *in = n->input;
    n->replica++;
    in->run.replica = *state;
    tasks_free(in->run.tasks);
    in->run.tasks = n->m->script ? tasks_new(n, state->tasks, state != &in->disk.checkpoint) : NULL;
    in->run.seeking.since = in->run.unfetched_until_ns = 0;
    for (size_t i = from; i < in->disk.n; i++)
        if (in->disk.log[i].position_ns > after_ns)
            count(n, &in->disk.log[i], phase_of(in, i));
    save_checkpoint(n);
}

static bool have_same_leader(const struct node *a, const struct node *b)
{
    struct kap_str of_a, of_b;
    return kap_replog_view(a->core, &of_a, 1) && kap_replog_view(b->core, &of_b, 1) && kap_str_eq(of_a, of_b);
}

static void look_for_state(struct node *n)
{
    struct process *run = &n->input->run;
    struct seeking *s = &run->seeking;
    if (s->donor && (!is_in_sync(n, s->donor) || (s->command && !s->donor->core)))
        s->donor = NULL;
    if (!is_in_sync(n, NULL))
        s->asked_ns = s->wait.deferring_since_ns = 0;
    if (s->since && !n->listed) /* It gets the task when it is added. */
        s->wait.no_donor_since_ns = now(n) + 1;
    if (!s->since || !n->listed || !is_in_sync(n, NULL))
        return;
    struct node *donor = NULL;
    const enum kap_state_source source = s->donor ? KAP_STATE_FROM_REPLICA : choose_source(n, &donor);
    if (!donor || now(n) < s->takes_at || !s->asked_ns)
        s->asked_ns = run->applied_ns;
    if (donor && have_same_leader(n, donor) && now(n) >= s->takes_at && donor->input->run.applied_ns >= s->asked_ns) {
        s->donor = donor;
        copy_replica(&donor->input->run, &s->state);
        s->position_ns = donor->input->run.applied_ns;
        s->command = kap_replog_flush(donor->core);
        sim_wake_at(n->m->sim, donor->number, kap_replog_deadline(donor->core));
    }
    if (s->donor && s->donor->executed >= s->command)
        s->command = 0;
    if (s->donor && !s->command && run->applied_ns >= s->position_ns && is_in_sync(n, s->donor)) {
        sim_trace(n->m->sim, "member %d takes the state of %d", n->number, s->donor->number);
        n->m->seen.taken++;
        begin_replica(n, &s->state, s->held, s->position_ns);
    } else if (source == KAP_STATE_FROM_CHECKPOINT) {
        sim_trace(n->m->sim, "member %d continues from its checkpoint", n->number);
        n->m->seen.unfetched_until_ns = KAP_MAX(n->m->seen.unfetched_until_ns, run->unfetched_until_ns);
        begin_replica(n, &n->input->disk.checkpoint, n->input->disk.checkpoint_n, 0);
    }
}

/* ---- writes ---- */

static void propose(struct node *n, struct request *r, const int *points, size_t npoints)
{
    const size_t size = npoints * (sizeof *points + n->m->options.point_bytes);
    struct write *w = kap_calloc(1, sizeof *w + size);
    memcpy(w->points, points, npoints * sizeof *points);
    const struct kap_str bytes = kap_strn((const char *)w->points, size);
    w->w = (struct kap_replog_write){ .bytes = bytes,
                                      .digest = kap_str_hash(bytes) << 1 | !r, /* see on_entry() */
                                      .points = r ? (uint32_t)npoints : 0,
                                      .is_resubmitted = !r,
                                      .is_load_balanced = r && !r->is_local && n->m->options.feed == MEMBERS_BALANCER &&
                                                          !n->m->options.without_forwarding,
                                      /* As in kap_cluster_input_send_input(), a subscription is never refused. */
                                      .timeout_ns = r && r->writer ? PATIENCE_NS : 0 };
    w->request = r;
    w->next = n->input->run.writes;
    n->input->run.writes = w;
    kap_replog_propose(n->core, &w->w);
}

void members_tick(struct members *m, int member, bool is_looped)
{
    struct node *n = &m->nodes[member];
    struct write *w = KAP_NEW(struct write);
    w->w = (struct kap_replog_write){ .bytes = KAP_STR(""),
                                      .digest = kap_random_u64(&m->random) << 1,
                                      .is_looped = is_looped };
    w->next = n->input->run.writes;
    n->input->run.writes = w;
    kap_replog_propose(n->core, &w->w);
}

static void answer(struct node *n, struct write *w, bool is_committed)
{
    struct write **at = &n->input->run.writes;
    while (*at != w)
        at = &(*at)->next;
    *at = w->next;
    if (w->request)
        writers_answer(w->request, is_committed);
    else if (w->w.is_resubmitted)
        n->input->run.merge.unanswered--;
    kap_free(w);
}

static void repeat_or_refuse_write(struct node *n, struct write *w)
{
    if (w->w.points && !w->w.timeout_ns && !n->input->run.is_stopped)
        kap_replog_propose(n->core, &w->w);
    else
        answer(n, w, false);
}

/* A server without other members does not use the log. */
void input_write(struct node *n, struct request *r)
{
    if (kap_replog_stands_back(n->core)) {
        kap_replog_note_refused_series(n->core,
                                       r->is_local ? ANY_SERIES : (uint32_t)n->m->points[r->points[r->n - 1]].source);
        n->m->seen.refused++;
        writers_answer(r, false);
        return;
    }
    if (n->input->run.has_members) {
        propose(n, r, r->points, r->n);
        return;
    }
    apply(n, r->points, r->n, KAP_MAX(wall(n), n->input->run.applied_ns + 1), false);
    writers_answer(r, true);
}

/* ---- the merge, in the steps of src/cluster/input/merge.c ---- */

static void end_merge(struct node *n)
{
    struct process *run = &n->input->run;
    run->merge.is_due = run->merge.has_theirs = false;
    run->merged = run->merge.epoch;
}

static void take_input(struct node *n, const struct node *from, int64_t first_ns)
{
    struct merge *merge = &n->input->run.merge;
    const struct input *theirs = from->input;
    sim_trace(n->m->sim, "member %d merges with %d", n->number, from->number);
    merge->theirs = theirs->run.known;
    merge->has_theirs = true;
    merge->until_ns = theirs->run.applied_ns;
    merge->apart_ns = KAP_MIN(n->input->run.members[from->number].apart_ns, theirs->run.members[n->number].apart_ns);
    struct node *donor;
    if (!n->input->run.seeking.since && choose_source(n, &donor) == KAP_STATE_FROM_REPLICA)
        seek_again(n);
    const int64_t after_ns = KAP_MAX(KAP_MAX(merge->apart_ns, merge->until_ns - MISSED_NS),
                                     n->input->run.known.since_ns);
    if (after_ns == merge->until_ns - MISSED_NS)
        n->input->run.unfetched_until_ns = now(n) - MISSED_NS;
    for (const struct logged *l = theirs->disk.log; l < theirs->disk.log + theirs->disk.n; l++)
        if (l->position_ns > after_ns && l->position_ns < first_ns)
            apply(n, &l->point, 1, l->position_ns, false);
}

/* In the order of the view, as in src/cluster/input/merge_requests.c. */
static void ask_members(struct node *n, int64_t first_ns)
{
    const struct process *run = &n->input->run;
    struct kap_str view[MEMBERS_MAX];
    const size_t nview = kap_replog_view(n->core, view, MEMBERS_MAX);
    for (size_t i = 0; i < nview && !run->merge.has_theirs; i++) {
        const struct node *o = &n->m->nodes[id_number(view[i])];
        if (!run->members[o->number].in_view)
            continue;
        if (node_awaits_answer(n, o) && now(n) - run->merge.asks_since < CALL_NS)
            return;
        if (node_reaches(n, o) && is_in_sync(o, n) && o->input->run.applied_ns >= first_ns)
            take_input(n, o, first_ns);
    }
}

/* Models the alert nodes of a task that is restored after lost input: each takes a later level from the alert table. */
static void adopt_levels_of_table(struct node *n)
{
    const struct members *m = n->m;
    struct replica *r = &n->input->run.replica;
    for (int id = 0; id < IDS && !n->input->run.tasks && !m->options.shares_id; id++) {
        const int event = n->states[id] & ~UNSENT;
        const struct event *latest = event ? &m->events[event - 1] : NULL;
        if (latest && !latest->is_false && latest->number >= r->sources[latest->source].next) {
            r->sources[latest->source].level = (int8_t)latest->level;
            r->sources[latest->source].adopted = (int16_t)latest->number;
        }
    }
}

/* False: it waits for a member that is in step. */
static bool begin_merge(struct node *n, int64_t first_ns)
{
    struct process *run = &n->input->run;
    struct merge *merge = &run->merge;
    merge->has_theirs = false;
    merge->asks_since = merge->asks_since ? merge->asks_since : now(n);
    ask_members(n, first_ns);
    const bool gives_up = run->epoch != merge->epoch || run->is_stopped ||
                          (now(n) - merge->asks_since > NOBODY_NS && kap_replog_stats(n->core).leads);
    if (!merge->has_theirs && !gives_up)
        return false;
    merge->is_due = false;
    merge->asks_since = 0;
    if (!merge->has_theirs) {
        sim_trace(n->m->sim, "member %d continues without a merge", n->number);
        merge->is_abandoned = run->epoch != merge->epoch;
        n->m->seen.has_gap |= !merge->is_abandoned;
        if (!merge->is_abandoned)
            adopt_levels_of_table(n);
        if (!run->is_stopped)
            kap_replog_end_resubmission(n->core);
        end_merge(n);
    }
    return true;
}

static void continue_merge(struct node *n)
{
    struct process *run = &n->input->run;
    struct merge *merge = &run->merge;
    const struct disk *disk = &n->input->disk;
    if (merge->is_due)
        return;
    if (merge->has_theirs && run->applied_ns >= merge->until_ns) {
        for (size_t i = 0; i < sizeof run->known.bits; i++) /* An earlier merge may not have ended. */
            merge->former.bits[i] = run->known.bits[i] | (merge->has_former ? merge->former.bits[i] : 0);
        run->known = merge->theirs;
        merge->has_former = true;
        merge->has_theirs = false;
        for (const struct logged *l = disk->log; l < disk->log + disk->n && !run->is_stopped; l++) {
            if (l->position_ns <= KAP_MAX(merge->apart_ns, run->known.since_ns) || has(&run->known, l->point))
                continue;
            sim_trace(n->m->sim, "member %d brings %d/%d along", n->number, n->m->points[l->point].source,
                      n->m->points[l->point].number);
            n->m->has_late_merge |= now(n) - run->stepped_at >= BRING_NS;
            merge->unanswered++;
            propose(n, NULL, &l->point, 1);
        }
        if (!run->is_stopped)
            kap_replog_end_resubmission(n->core);
    }
    if (merge->has_former && !merge->has_theirs && merge->unanswered == 0) {
        merge->has_former = false;
        end_merge(n);
    }
}

/* ---- the queue between the log and the tasks, as the log's callbacks must not call it ---- */

static void add_item(struct process *run, struct item *item)
{
    item->next = NULL;
    *(run->items ? &run->last_item->next : &run->items) = item;
    run->last_item = item;
    run->nitems += item->kind == ENTRY;
}

static void queue(struct process *run, const struct item *head, struct kap_str bytes)
{
    struct item *item = kap_alloc(sizeof *item + bytes.n);
    *item = *head;
    item->n = bytes.n / sizeof *item->points;
    memcpy(item->points, bytes.p, bytes.n);
    add_item(run, item);
}

static void drop_entries(struct node *n)
{
    struct process *run = &n->input->run;
    sim_trace(n->m->sim, "member %d drops its entries", n->number);
    n->m->seen.dropped++;
    run->nitems = 0;
    for (struct item *item = KAP_STEAL(run->items), *next; item; item = next) {
        next = item->next;
        if (item->kind == ENTRY)
            kap_free(item);
        else
            add_item(run, item);
    }
    queue(run, &(struct item){ .kind = JOINED, .epoch = ++run->epoch }, KAP_STR(""));
}

static void note_view(struct node *n, bool has_merged)
{
    struct process *run = &n->input->run;
    struct kap_str ids[MEMBERS_MAX];
    const size_t nview = kap_replog_view(n->core, ids, MEMBERS_MAX);
    for (int k = 0; k < n->m->n; k++) {
        bool in_view = false;
        for (size_t i = 0; i < nview; i++)
            in_view |= run->members[k].is_listed && kap_str_is(ids[i], n->m->nodes[k].id);
        if (run->members[k].in_view && !in_view && has_merged)
            run->members[k].apart_ns = kap_replog_position(n->core) - UNCOMMITTED_NS;
        run->members[k].in_view = in_view;
    }
}

static void check_times(struct node *n, const struct kap_replog_entry *e)
{
    struct members_input_verdict *seen = &n->m->seen;
    struct process *run = &n->input->run;
    if (e->position <= KAP_MAX(run->latest.position_ns, n->input->disk.last_ns) && seen->backwards++ < 6)
        sim_trace(n->m->sim, "member %d reads a position that it has had", n->number);
    if (run->latest.at) {
        const int64_t moved_ns = KAP_MAX(e->ahead_ns - run->latest.ahead_ns, run->latest.ahead_ns - e->ahead_ns);
        const int64_t early_ns = e->clock_ns - (now(n) + e->ahead_ns);
        seen->clock_back += e->clock_ns < run->latest.clock_ns;
        seen->jump_ns = KAP_MAX(seen->jump_ns, KAP_MAX(moved_ns - (now(n) - run->latest.at) / SLEW, early_ns));
    }
    if (e->bytes.n)
        seen->ahead_ns = KAP_MAX(seen->ahead_ns, e->position - e->clock_ns);
    run->latest.position_ns = e->position;
    run->latest.clock_ns = e->clock_ns;
    run->latest.ahead_ns = e->ahead_ns;
    run->latest.at = now(n);
}

static void on_entry(void *node, const struct kap_replog_entry *e)
{
    struct node *n = node;
    struct process *run = &n->input->run;
    check_times(n, e);
    if (run->is_stopped)
        return;
    if (run->entry_ns && run->nitems >= STUCK_ENTRIES)
        drop_entries(n);
    /* The lowest bit of the digest marks points that a member has added to the log when it joined. */
    const struct item head = { .kind = ENTRY, .position_ns = e->position, .is_resubmitted = e->digest & 1 };
    const size_t npoints = e->bytes.n / (sizeof(int) + n->m->options.point_bytes);
    queue(run, &head, kap_strn(e->bytes.p, npoints * sizeof(int)));
    if (run->entry_ns)
        n->m->seen.queued = KAP_MAX(n->m->seen.queued, run->nitems);
}

static void on_step(void *node, enum kap_replog_step step)
{
    struct node *n = node;
    struct process *run = &n->input->run;
    note_view(n, is_in_sync(n, NULL));
    run->epoch++;
    run->latest.at = 0;
    run->stepped_at = now(n);
    if (step != KAP_REPLOG_LEFT && !run->is_stopped)
        queue(run, &(struct item){ .kind = step == KAP_REPLOG_JOINED ? JOINED : BEGAN, .epoch = run->epoch },
              KAP_STR(""));
}

static void on_answer(void *node, struct kap_replog_write *w, bool is_committed)
{
    struct node *n = node;
    struct write *write = (struct write *)(void *)w;
    n->m->seen.refused += !is_committed;
    if (is_committed && !n->input->run.is_stopped)
        queue(&n->input->run, &(struct item){ .kind = ANSWER, .committed = write }, KAP_STR(""));
    else
        answer(n, write, is_committed);
}

static void on_ticked(void *node)
{
    struct node *n = node;
    const uint64_t views = kap_replog_stats(n->core).views;
    if (views == n->input->run.views)
        return;
    note_view(n, is_in_sync(n, NULL));
    n->input->run.views = views;
    /* As in cluster_input_restart_series_watch(), a view of all members records no series. */
    struct kap_str ids[MEMBERS_MAX];
    const bool has_all = kap_replog_view(n->core, ids, MEMBERS_MAX) == (size_t)n->m->n;
    n->input->run.view_position = has_all ? INT64_MAX : kap_replog_position(n->core);
}

static bool receives_series(void *node, uint32_t series)
{
    const struct node *n = node;
    const struct disk *disk = &n->input->disk;
    const kap_position after = KAP_MAX(n->input->run.view_position, wall(n) - KAP_REPLOG_SERIES_MEMORY_NS);
    for (size_t i = disk->n; i-- > 0 && disk->log[i].position_ns > after;)
        if (!disk->log[i].is_resubmitted &&
            (series == ANY_SERIES || n->m->points[disk->log[i].point].source == (int)series))
            return true;
    return false;
}

static int64_t judges_after(void *node)
{
    const struct node *n = node;
    return !members_seeks(n->m, n->number);
}

static int64_t brings_after(void *node, size_t outside, int64_t apart_ns)
{
    return 1;
}

/* False: the item has to wait. */
static bool process(struct node *n, const struct item *item)
{
    struct process *run = &n->input->run;
    switch (item->kind) {
    case ENTRY:
        run->merge.is_due |= run->merge.has_theirs && item->position_ns > run->merge.until_ns;
        if ((now(n) < run->busy_until && !run->is_stopped) || (run->merge.is_due && !begin_merge(n, item->position_ns)))
            return false;
        if (!run->merge.is_abandoned)
            apply(n, item->points, item->n, item->position_ns, item->is_resubmitted);
        run->busy_until = now(n) + run->entry_ns;
        run->nitems--;
        break;
    case ANSWER:
        if (run->merge.is_abandoned)
            repeat_or_refuse_write(n, item->committed);
        else
            answer(n, item->committed, true);
        break;
    case BEGAN:
    case JOINED:
        run->merge.epoch = item->epoch;
        run->merge.is_abandoned = false;
        run->merge.is_due = item->kind == JOINED;
        if (item->kind == BEGAN)
            end_merge(n);
        break;
    }
    continue_merge(n);
    return true;
}

void input_work(struct node *n)
{
    struct process *run = &n->input->run;
    for (struct item *item; (item = run->items) && process(n, item); kap_free(item))
        run->items = item->next;
    kap_replog_set_full(n->core, run->entry_ns && run->nitems >= FULL_ENTRIES);
    look_for_state(n);
}

/* ---- life ---- */

void input_new(struct node *n)
{
    n->input = KAP_NEW(struct input);
}

void input_free(struct node *n)
{
    kap_free(n->input->disk.log);
    kap_free(n->input);
}

static void list_members(struct node *n, int64_t apart_ns)
{
    struct process *run = &n->input->run;
    for (int i = 0; i < n->m->n; i++) {
        const bool is_listed = i != n->number && n->listed && n->m->nodes[i].listed;
        if (is_listed == run->members[i].is_listed)
            continue;
        run->members[i].is_listed = is_listed;
        run->members[i].apart_ns = apart_ns;
        run->members[i].in_view = false;
        run->views = UINT64_MAX;
    }
}

void input_start(struct node *n)
{
    struct process *run = &n->input->run;
    const struct disk *disk = &n->input->disk;
    run->epoch = 1;
    run->applied_ns = run->state_ns = disk->last_ns;
    for (size_t i = 0; i < disk->n; i++)
        add(&run->known, disk->log[i].point);
    kap_replog_set_reader(n->core, &(struct kap_replog_reader){ on_entry, on_step, on_answer, on_ticked, NULL, n,
                                                                judges_after, brings_after, NULL, receives_series });
    kap_replog_load_input(n->core, disk->n ? disk->log[disk->n - 1].position_ns : 0);
    list_members(n, (disk->last_ns ? disk->last_ns : wall(n)) - UNCOMMITTED_NS);
    seek(n);
}

void input_members(struct node *n, bool has_others)
{
    struct process *run = &n->input->run;
    const int64_t position_ns = run->has_members ? run->applied_ns : KAP_MAX(run->applied_ns, wall(n));
    list_members(n, position_ns);
    if (has_others && !run->has_members) {
        run->known.since_ns = n->input->disk.n ? n->input->disk.log[0].position_ns - 1 : position_ns;
        kap_replog_note_local_input(n->core, position_ns, !run->seeking.since);
    }
    run->has_members = has_others || (run->has_members && run->writes);
}

/* Another member looks for the state, and only this one has it. */
static bool is_needed(const struct node *n)
{
    bool some_seek = false;
    for (const struct node *o = n->m->nodes; o < n->m->nodes + n->m->n; o++) {
        if (!n->input->run.members[o->number].is_listed || !node_reaches(n, o) || o->leaves)
            continue;
        if (!o->input->run.seeking.since)
            return false;
        some_seek = true;
    }
    return some_seek && !n->input->run.seeking.since;
}

bool input_stop(struct node *n)
{
    struct input *in = n->input;
    bool has_clients = false;
    in->run.gives_until = in->run.gives_until ? in->run.gives_until : now(n) + LEAVE_NS;
    if (now(n) < in->run.gives_until && is_needed(n))
        return false;
    for (const struct write *w = in->run.writes; w; w = w->next)
        has_clients |= w->request != NULL;
    if (has_clients || !in->run.stops_at)
        in->run.stops_at = now(n) + LAST_WRITES_NS;
    if (in->run.writes && now(n) < in->run.stops_at)
        return false;
    in->run.is_stopped = true;
    input_work(n);
    save_checkpoint(n);
    in->disk.last_ns = KAP_MAX(in->disk.last_ns, in->run.applied_ns);
    for (int i = 0; i < n->m->n; i++)
        in->disk.is_outlived |= in->run.members[i].is_listed && node_reaches(n, &n->m->nodes[i]);
    return true;
}

void input_end(struct node *n)
{
    struct process *run = &n->input->run;
    n->input->disk.is_outlived &= run->is_stopped;
    while (run->writes)
        answer(n, run->writes, false);
    for (struct item *next; run->items; run->items = next) {
        next = run->items->next;
        kap_free(run->items);
    }
    tasks_free(run->tasks);
    memset(run, 0, sizeof *run);
}

/* ---- for scenarios ---- */

void members_renew(struct members *m, int member, int64_t for_ns)
{
    seek_again(&m->nodes[member]);
    m->nodes[member].input->run.seeking.takes_at = m->sim->now_ns + for_ns;
}

void members_slow_reader(struct members *m, int member, int64_t entry_ns)
{
    sim_trace(m->sim, "member %d takes %lld ms for an entry", member, (long long)(entry_ns / KAP_MS));
    m->nodes[member].input->run.entry_ns = entry_ns;
    m->nodes[member].input->run.busy_until = 0;
}

struct members_latest_entry members_latest_entry(const struct members *m, int member)
{
    const struct process *run = &m->nodes[member].input->run;
    return (struct members_latest_entry){ run->latest.position_ns, run->latest.clock_ns };
}

size_t members_logged(const struct members *m, int member)
{
    return m->nodes[member].input->disk.n;
}

bool members_seeks(const struct members *m, int member)
{
    return m->nodes[member].input->run.seeking.since || !is_in_sync(&m->nodes[member], NULL);
}

bool input_is_unraised(const struct members *m, int point)
{
    const int leader = members_leader(m);
    return leader >= 0 && !has(&m->nodes[leader].input->run.replica.alerted, point);
}

struct members_input_verdict members_judge_input(struct members *m)
{
    struct members_input_verdict v = m->seen;
    struct kap_str view[MEMBERS_MAX];
    const int leader = members_leader(m);
    const size_t nview = leader < 0 ? 0 : kap_replog_view(m->nodes[leader].core, view, MEMBERS_MAX);
    v.points = (int)m->npoints;
    v.missing = writers_waiting(m);
    v.differ = leader < 0;
    for (size_t i = 0; i < nview; i++) {
        const int member = view[i].p[1] - '0';
        const struct replica *r = &m->nodes[member].input->run.replica;
        if (members_seeks(m, member) || r->hash != m->nodes[leader].input->run.replica.hash) {
            v.differ++;
            sim_trace(m->sim, "the replica of member %d %s", member, members_seeks(m, member) ? "waits" : "differs");
        }
        for (int k = 0; k < v.points; k++) {
            if (!m->points[k].is_committed || has(&r->counted, k))
                continue;
            v.unfetched += m->points[k].made_at <= v.unfetched_until_ns;
            if (v.missing++ < 6)
                sim_trace(m->sim, "member %d never counts %d/%d", member, m->points[k].source, m->points[k].number);
        }
    }
    return v;
}

bool members_count_once(const struct members_input_verdict *v)
{
    return !v->missing && !v->twice && !v->differ && !v->backwards;
}
