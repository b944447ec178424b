/* Implements input.h: gets the writes of points into the replicated log, so that all members read them in one order.
 *
 * Each member queues its own writes and sends them to the leader. The leader appends the oldest write first, and equal
 * ones (by their *digest*, a hash) once. It *commits* them when the members of the view have the entries. An entry gets
 * a *position*, which is an always increasing time, and a time of the *cluster's clock*. The leader keeps that clock as
 * an offset from its monotonic clock, and the followers copy it from the entries.
 *
 * A member is *isolated* while at least as many members are unreachable as are with it, itself included. (presence.c
 * says which members count.) It may then have lost its network, and its `deadman` nodes would raise false alerts if
 * time passed for them without points. So an isolated leader delays the writes until RECONNECT_NS after points arrive
 * again, which shows that its network works. After a partition, the members of the losing side *resubmit* the points
 * that only they have, and these go ahead of newer writes. The fields are explained at struct input in
 * internal/input.h.
 *
 * A *view* is the list of members that reach each other and share one leader. The *driver* is the code that proposes
 * the writes and reads the entries. input.h describes the kap_replog_*() functions that it calls. internal/input.h
 * describes the input_*() functions, which handle messages, log entries, changes of the view and timers. */
#include "protocol/replicated_log/impl.h"

#include <stdlib.h>

/* How long an isolated member waits for the others after points arrive again. Connections are retried every 2 s, so
 * running members are reached by then. It cannot be longer: a client such as Telegraf may have waited 5 s for another
 * member before, and its whole pause must stay within the 8 s that docs/concepts/cluster.md promises. */
#define RECONNECT_NS (2750 * KAP_MS)
/* Time in which the followers send their waiting writes to a new or reconnected leader, so that it can order them by
 * age. */
#define GATHER_NS (100 * KAP_MS)
/* How long a member is in a minority before it refuses the writes whose clients can turn to another member. */
#define REFUSE_NS (600 * KAP_MS)
/* Longest time that the newer writes of a joining member wait for its resubmitted points. An alert ignores the points
 * that are overtaken, so the wait is as long as a client's write may take. */
#define RESUBMIT_WAIT_NS (8 * KAP_S)
/* Longest time that a leader which was isolated delays the writes of all members for resubmitted points. */
#define LEADER_RESUBMIT_WAIT_NS (2 * KAP_S)
#define CHECK_EVERY_NS (50 * KAP_MS) /* Interval at which waiting writes are checked for timeouts. */
/* The digest of a write is remembered for at least this long, unless DIGESTS further entries come sooner. */
#define REMEMBERED_NS (20 * KAP_S)
/* If the cluster's clock and the leader's differ by more than this, it jumps. A smaller difference is slewed (removed
 * gradually), unless the leader's wall clock was set. */
#define CLOCK_JUMPS_NS KAP_MINUTE
enum {
    DIGESTS = 16384,      /* Most digests in one of the two generations. */
    SLEW = 20,            /* While it is slewed, the cluster's clock runs faster or slower by one part in this many. */
    LINK_BYTES = 4 << 20, /* The leader appends no writes while a follower has not acknowledged this many bytes. */
};

/* --- Digests of the writes in the log --- */

static struct kap_str digest_as_str(const uint64_t *digest)
{
    return kap_strn((const char *)digest, sizeof *digest);
}

/* Drops the older generation of digests, and begins a new one. */
static void rotate_digests(struct kap_replog *replog)
{
    kap_map_free(replog->input.older_digests);
    replog->input.older_digests = replog->input.newer_digests;
    replog->input.newer_digests = kap_map_new();
    replog->input.rotated_at = replog->now;
}

static void forget_digests(struct kap_replog *replog)
{
    rotate_digests(replog);
    rotate_digests(replog);
}

static bool is_in_log(struct kap_replog *replog, uint64_t digest)
{
    return kap_map_get(replog->input.newer_digests, digest_as_str(&digest)) ||
           kap_map_get(replog->input.older_digests, digest_as_str(&digest));
}

/* Advances `unlogged` past those of this member's writes that the log has, and notes their index. */
static void note_logged(struct kap_replog *replog)
{
    for (; replog->input.unlogged && is_in_log(replog, replog->input.unlogged->digest);
         replog->input.unlogged = replog->input.unlogged->next) {
        replog->input.unlogged->index = replog->log.last;
        if (replog->input.unsent == replog->input.unlogged)
            replog->input.unsent = replog->input.unsent->next;
    }
}

static void remember_digest(struct kap_replog *replog, uint64_t digest)
{
    if (kap_map_len(replog->input.newer_digests) >= DIGESTS || replog->now - replog->input.rotated_at >= REMEMBERED_NS)
        rotate_digests(replog);
    kap_map_put(replog->input.newer_digests, digest_as_str(&digest), replog);
    note_logged(replog);
}

/* --- Reading and appending entries --- */

/* Passes the latest entry to the driver, on the leader and on followers. */
static void read_entry(struct kap_replog *replog, uint64_t digest, struct kap_str bytes)
{
    const struct kap_replog_entry e = { bytes, replog->input.position, replog->input.clock_ns, replog->input.ahead_ns,
                                        digest };
    if (replog->view.role == ROLE_OUTSIDE || !replog->input.reader.on_entry)
        return;
    remember_digest(replog, digest);
    replog->input.was_partitioned |= replog->input.isolated_since && bytes.n;
    if (bytes.n)
        replog->input.points_position = e.position;
    replog->input.reader.on_entry(replog->input.reader.ctx, &e);
}

/* Updates a follower's offset of the cluster's clock from `leader_ns`, the time at which the leader sent an entry.
 *
 * The offset falls no faster than the leader can slew, unless the leader's clock itself went back. Otherwise an entry
 * that is read late, as after a suspension, would set the clock back here. The writes that have waited in our sockets,
 * in no order, would then seem older than those of the other members. */
static void follow_clock(struct kap_replog *replog, int64_t leader_ns)
{
    const int64_t ahead_ns = leader_ns - replog->now, before_ns = replog->input.leader_ns;
    const bool has_advanced = before_ns && leader_ns >= before_ns;
    replog->input.ahead_ns = has_advanced
                                 ? KAP_MAX(ahead_ns, replog->input.ahead_ns - (leader_ns - before_ns) / (SLEW - 1))
                                 : ahead_ns;
    replog->input.leader_ns = leader_ns;
    replog->input.slewed_at = replog->now;
}

void input_on_entry(struct kap_replog *replog, struct reader *r)
{
    const uint64_t digest = get_word(r), data_seconds = get_number(r);
    const kap_position position = (int64_t)get_word(r);
    const int64_t clock_ns = (int64_t)get_word(r), now_ns = (int64_t)get_word(r);
    if (r->bad)
        return;
    replog->input.position = position;
    replog->input.clock_ns = clock_ns;
    follow_clock(replog, now_ns);
    if (data_seconds > replog->input.data_seconds && r->in.n)
        replog->input.counted_at = replog->now;
    replog->input.data_seconds = data_seconds;
    read_entry(replog, digest, r->in);
}

/* Counts the second of the new entry in `data_seconds`, by which views are compared. That is the second in which the
 * write arrived, because the sides of a partition delay writes for different times. The count stands still while two
 * views are being compared. */
static void count_data_second(struct kap_replog *replog)
{
    if (replog->input.clock_ns / KAP_S != replog->input.counted_second && !replog->view.rival_since) {
        replog->input.data_seconds++;
        replog->input.counted_at = replog->now;
        replog->input.counted_second = replog->input.clock_ns / KAP_S;
        replog->input.counted_index = replog->log.last + 1;
    }
}

/* On the leader: gives a write its position and time, appends it, and reads it here. `arrived_ns` is when the write
 * arrived, by the cluster's clock. */
static void append_write(struct kap_replog *replog, uint64_t digest, int64_t arrived_ns, struct kap_str bytes,
                         uint32_t points)
{
    const int64_t now_ns = replog->now + replog->input.ahead_ns;
    const int64_t clock_ns = KAP_MAX(KAP_MIN(arrived_ns, now_ns), replog->input.clock_ns);
    /* A position that is far in the future keeps advancing, a little slower than the clock, because positions also
     * measure spans of time. One that a joining member has only raised to the present waits for the clock. */
    const bool is_ahead = replog->input.position - now_ns > KAP_POSITION_AHEAD_NS;
    const int64_t passed_ns = is_ahead ? KAP_MIN(clock_ns - replog->input.clock_ns, CLOCK_JUMPS_NS) : 0;
    replog->input.position = KAP_MAX(replog->input.position + 1 + passed_ns - passed_ns / SLEW, clock_ns);
    /* Normally the time equals the position. So no two entries have the same time, and crash recovery can derive the
     * times from the positions in the input log, the file in which the engine keeps recent points. */
    replog->input.clock_ns = replog->input.position - clock_ns <= KAP_POSITION_AHEAD_NS ? replog->input.position
                                                                                        : clock_ns;
    if (points)
        count_data_second(replog);
    weight_add(replog, points, arrived_ns - replog->input.ahead_ns);
    struct kap_buf *entry = log_begin_entry(replog, LOG_INPUT);
    if (entry) {
        put_word(entry, digest);
        put_number(entry, replog->input.data_seconds);
        put_word(entry, (uint64_t)replog->input.position);
        put_word(entry, (uint64_t)replog->input.clock_ns);
        put_word(entry, (uint64_t)now_ns);
        kap_buf_add(entry, bytes);
        log_end_entry(replog);
    }
    read_entry(replog, digest, bytes);
}

/* Appends an entry without points. Unlike a tick, it keeps the time of the previous entry. */
static void append_empty(struct kap_replog *replog)
{
    append_write(replog, kap_random_u64(&replog->random), replog->input.clock_ns, KAP_STR(""), 0);
}

/* --- The cluster's clock, on the leader --- */

/* Returns how far the wall clock is ahead of the monotonic one. The median of the members' clocks replaces our wall
 * clock only if that is far off, as the median is too unsteady for timers. */
static int64_t read_wall_ahead(const struct kap_replog *replog)
{
    const int64_t own_ns = kap_clock_wall(replog->config.clock);
    const int64_t median_ns = replog->input.reader.median_clock ? kap_clock_wall(replog->input.reader.median_clock)
                                                                : own_ns;
    return (llabs(own_ns - median_ns) > CLOCK_JUMPS_NS ? median_ns : own_ns) - kap_clock_mono(replog->config.clock);
}

/* Returns whether a large forward jump of the wall clock is ignored for now. It applies only after it has lasted for
 * CLOCK_JUMPS_NS. Positions cannot go back, so a clock that is wrong for a moment would leave them in the future. */
static bool should_defer_jump(struct kap_replog *replog, int64_t ahead_ns)
{
    const bool leaps = ahead_ns - KAP_MAX(replog->input.ahead_ns, replog->input.position - replog->now) >
                       CLOCK_JUMPS_NS;
    replog->input.behind_since = !leaps ? 0 : replog->input.behind_since ? replog->input.behind_since : replog->now;
    return leaps && replog->now - replog->input.behind_since < CLOCK_JUMPS_NS;
}

/* Moves the cluster's clock toward the leader's wall clock. If that was set, the step applies at once, as on a single
 * server, unless should_defer_jump() delays it. The difference from a former leader's clock is slewed, as a jump would
 * shorten an interval of `deadman`. */
static void adjust_clock(struct kap_replog *replog)
{
    const int64_t wall_ahead_ns = read_wall_ahead(replog), off_ns = wall_ahead_ns - replog->input.ahead_ns;
    const int64_t max_slew_ns = (replog->now - replog->input.slewed_at) / SLEW;
    replog->input.slewed_at = replog->now;
    if (should_defer_jump(replog, wall_ahead_ns))
        return;
    const bool was_set = llabs(wall_ahead_ns - replog->input.wall_ahead_ns) > KAP_SILENCE_NS;
    replog->input.wall_ahead_ns = wall_ahead_ns;
    if (!was_set && llabs(off_ns) <= CLOCK_JUMPS_NS) {
        replog->input.ahead_ns += KAP_MAX(KAP_MIN(off_ns, max_slew_ns), -max_slew_ns);
        return;
    }
    /* Followers recognize a step back only by comparing two entries (follow_clock()), so send one before the step. */
    if (off_ns < 0)
        append_empty(replog);
    replog->input.ahead_ns += off_ns;
    replog->input.clock_ns = replog->now + replog->input.ahead_ns;
}

/* --- When the leader may append writes --- */

/* Counts the members, and updates `isolated_since` and `is_minority`. A member that does not reach the others may have
 * lost its network. Without their points its `deadman` nodes would raise alerts, and afterwards its own points would
 * arrive late and in no order. */
static void update_isolation(struct kap_replog *replog)
{
    presence_count(replog);
    const size_t with_us = replog->presence.with_us, unreachable = replog->presence.recently_absent;
    /* A leader that regains its majority waits a little for the rest. The member that completes the majority may have
     * just started or returned, while only the unreachable ones have the earlier points. */
    if (unreachable >= with_us)
        replog->input.expects_until = replog->now + RECONNECT_NS;
    const bool lacks_points = unreachable >= with_us ||
                              (unreachable && replog->input.isolated_since && replog->view.role == ROLE_LEADER &&
                               replog->now < replog->input.expects_until);
    const bool is_isolated = lacks_points && has_rule(replog, KAP_REPLOG_LATE_DATA);
    if (replog->input.isolated_since && !is_isolated &&
        (!replog->input.first_data_at || replog->now - replog->input.first_data_at < RECONNECT_NS)) {
        replog->input.gathers_until = replog->now + GATHER_NS;
        replog->input.awaits_resubmitted_until = replog->now + LEADER_RESUBMIT_WAIT_NS;
    }
    replog->input.isolated_since = !is_isolated                   ? 0
                                   : replog->input.isolated_since ? replog->input.isolated_since
                                                                  : replog->now;
    /* Points from before a suspension do not show that the network works now. */
    if (!is_isolated || replog->now - replog->ticked_at > KAP_SILENCE_NS)
        replog->input.first_data_at = 0;
    replog->input.is_minority = unreachable > with_us;
}

/* Returns whether a write shows that this member gets points from outside. A write that it will refuse does not. */
static bool counts_as_data(const struct kap_replog *replog, const struct kap_replog_write *w)
{
    return w->points && !(w->is_load_balanced && replog->input.is_minority);
}

/* Notes the first points that arrive during isolation. If the others stay unreachable although points arrive, they are
 * down or in another partition. */
static void note_data(struct kap_replog *replog)
{
    if (replog->input.isolated_since && !replog->input.first_data_at)
        replog->input.first_data_at = replog->now;
}

/* The result of a query shows that the network works only if the cluster has had no recent writes. Otherwise those may
 * have stopped with the other members, and a `deadman` on them would raise an alert. */
void input_note_query_result(struct kap_replog *replog)
{
    if (!replog->input.counted_at || replog->now - replog->input.counted_at > KAP_CUT_OFF_NS)
        note_data(replog);
    weight_add(replog, 1, replog->now);
}

static bool is_live_follower(const struct kap_replog *replog, const struct peer *p)
{
    return view_has(replog, p->contact.process) && replog->now - p->contact.received_at < KAP_SILENCE_NS;
}

/* Returns whether the leader has to pause, because a link is congested or too many entries wait at a member. A member
 * that has been full for long is stuck, and is ignored as long as another one works. It may then lose entries. A
 * starved member is ignored too, as it would set the pace for all. */
static bool is_any_full(const struct kap_replog *replog)
{
    int64_t latest_at = replog->input.full_since;
    bool some_work = !latest_at;
    for (size_t i = 0; i < replog->npeers; i++) {
        const struct peer *p = &replog->peers[i];
        if (!is_live_follower(replog, p) || health_is_peer_starved(replog, p))
            continue;
        if (p->link.unacked_bytes >= LINK_BYTES)
            return true;
        latest_at = KAP_MAX(latest_at, p->input.full_since);
        some_work |= !p->input.full_since;
    }
    return latest_at && (!some_work || replog->now - latest_at < KAP_TAKEOVER_NS);
}

/* Returns whether points began to arrive so long ago that running members would have been reached since. There is no
 * need to wait for that if beacons show that the log cannot reach them. */
static bool has_network(const struct kap_replog *replog)
{
    bool is_separated = true;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        is_separated &= !p->is_listed || standing_back_is_separated_from(replog, p);
    return replog->input.first_data_at && (is_separated || replog->now - replog->input.first_data_at >= RECONNECT_NS);
}

static bool should_delay_writes(const struct kap_replog *replog)
{
    return replog->input.isolated_since && !has_network(replog);
}

/* Returns whether a write from before the isolation is waiting. It is not delayed until further points arrive, as its
 * client may send none for a long time, and this member would have appended it at once if it had led then. The same
 * applies to points that tasks loop back. */
static bool has_early_data(const struct kap_replog *replog)
{
    for (const struct kap_replog_write *w = replog->input.unlogged; w && w->is_before_isolation; w = w->next)
        if (counts_as_data(replog, w) || w->is_looped)
            return true;
    return false;
}

static bool may_append(const struct kap_replog *replog)
{
    return (!should_delay_writes(replog) || has_early_data(replog)) && !view_is_passing_lead(replog) &&
           !replog->view.stronger_since && replog->now >= KAP_MAX(replog->input.gathers_until, replog->passive_until) &&
           !is_any_full(replog);
}

/* --- The leader appends and commits writes --- */

static void drop_received(struct peer *p)
{
    struct received_write *w = p->input.first;
    p->input.first = w->next;
    kap_free(w);
}

void input_forget(struct peer *p)
{
    while (p->input.first)
        drop_received(p);
}

void input_on_write(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    const uint64_t view = get_number(r), digest = get_word(r);
    const int64_t arrived_ns = (int64_t)get_word(r);
    const uint32_t points = (uint32_t)get_number(r);
    /* Ignore a write that was sent before this member began to lead: its sender repeats all writes, and this one would
     * overtake earlier ones. Also ignore one from a member that has left the view. It may have waited in the network
     * while that member processed it, and is resubmitted when the member joins again. */
    if (r->bad || replog->view.role != ROLE_LEADER || view < replog->view.leads_from ||
        !view_has(replog, from->contact.process))
        return;
    const size_t n = is_in_log(replog, digest) ? 0 : r->in.n;
    struct received_write *w = kap_alloc(sizeof *w + n);
    *w = (struct received_write){
        .digest = digest, .arrived_ns = arrived_ns, .points = points, .is_in_log = n < r->in.n, .n = n
    };
    memcpy(w->bytes, r->in.p, n);
    *(from->input.first ? &from->input.last->next : &from->input.first) = w;
    from->input.last = w;
    if (points)
        note_data(replog);
}

/* Raises `data_seconds` when writes are committed that the silent half of the view lacks. `silent_index` is the last
 * entry of that half. If it begins its own view and gets no points, ours must be the stronger one. Otherwise the
 * clients' next writes would overtake the committed ones. */
static void outweigh_silent_half(struct kap_replog *replog, uint64_t silent_index)
{
    if (silent_index >= replog->input.counted_index && !replog->view.rival_since) {
        replog->input.data_seconds++;
        replog->input.counted_index = replog->log.last + 1;
    }
}

/* Returns the peer whose first waiting write is the oldest, or NULL if no write of a peer waits. */
static struct peer *find_oldest_writer(struct kap_replog *replog)
{
    struct peer *first = NULL;
    for (struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        if (p->input.first && (!first || p->input.first->arrived_ns < first->input.first->arrived_ns))
            first = p;
    return first;
}

static void append_received(struct kap_replog *replog, struct peer *from)
{
    const struct received_write *w = from->input.first;
    /* The sender may have joined after the equal entry, so it has to be notified. */
    if (w->is_in_log || is_in_log(replog, w->digest)) {
        link_add_part(from, PART_WRITE_IN_LOG, digest_as_str(&w->digest));
    } else {
        append_write(replog, w->digest, w->arrived_ns, kap_strn(w->bytes, w->n), w->points);
        if (!w->arrived_ns)
            replog->input.resubmitted_ns = replog->input.clock_ns;
    }
    drop_received(from);
}

/* Returns whether the leader waits for points that a joining member is about to resubmit. That member has had the
 * points in order, while the writes that were delayed here may be a backlog of the same points in no order. */
static bool yields_to_resubmitted(const struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers && replog->now < replog->input.awaits_resubmitted_until; i++)
        if (replog->peers[i].contact.status.is_resubmitting)
            return true;
    return false;
}

/* Appends the waiting writes of all members, the oldest first. A member that was cut off lacks the points that precede
 * its own, so these have to come before them. */
static void append_all(struct kap_replog *replog)
{
    for (bool is_adjusted = false; may_append(replog); is_adjusted = true) {
        const struct kap_replog_write *own = replog->input.unlogged;
        struct peer *other = find_oldest_writer(replog);
        if ((!own && !other) || ((!other || other->input.first->arrived_ns) && yields_to_resubmitted(replog)))
            return;
        if (!is_adjusted)
            adjust_clock(replog);
        if (other && (!own || other->input.first->arrived_ns < own->arrived_at + replog->input.ahead_ns)) {
            append_received(replog, other);
        } else if (own) {
            append_write(replog, own->digest, own->arrived_at + replog->input.ahead_ns, own->bytes, own->points);
        }
    }
}

/* Advances `committed_index` to the last entry that the members have, and notifies the followers that wait for it.
 *
 * A silent or lagging member is not waited for, as long as half of the members have the entry. Running members outside
 * of the view count too, even if only their beacons arrive. Together with the silent ones they could form a larger
 * view, in which the write would come after its client's next ones. */
static void commit_writes(struct kap_replog *replog)
{
    uint64_t index = replog->log.last, silent_index = 0;
    size_t awaited = 1, silent = 0, outside = 0;
    for (size_t i = 0; i < replog->npeers; i++) {
        const struct peer *p = &replog->peers[i];
        if (!view_has(replog, p->contact.process) || p->join.admission_index) {
            outside += p->is_listed && peer_liveness(replog, p) != KAP_DOWN &&
                       replog->now - KAP_MAX(p->contact.received_at, p->standing_back.received_at) < KAP_TAKEOVER_NS;
            continue;
        }
        const uint64_t peer_index = peer_last_index(replog, p);
        if (peer_index < replog->log.last &&
            (replog->now - p->contact.received_at > KAP_WRITE_WAIT_NS || view_is_peer_lagging(replog, p))) {
            silent++;
            silent_index = KAP_MAX(silent_index, peer_index);
        } else {
            index = KAP_MIN(index, peer_index);
            awaited++;
        }
    }
    if ((silent && awaited < silent + outside) || index <= replog->input.committed_index)
        return;
    replog->input.committed_index = index;
    for (const struct kap_replog_write *w = replog->input.first; w && w->index && w->index <= index; w = w->next)
        replog->input.has_minority_commit |= w->points > 0;
    replog->input.has_minority_commit &= 2 * awaited <= replog->nlisted + 1;
    if (silent == awaited)
        outweigh_silent_half(replog, silent_index);
    for (size_t i = 0; i < replog->npeers; i++)
        if (replog->peers[i].contact.status.awaits_commit && view_has(replog, replog->peers[i].contact.process))
            link_schedule_header(&replog->peers[i]);
}

/* --- The writes of this member --- */

/* Sends the leader the writes that the log lacks, as far as the link has capacity. A new view gets them all again. */
static void send_writes(struct kap_replog *replog, struct peer *leader)
{
    if (replog->input.view != replog->view.number)
        replog->input.unsent = replog->input.unlogged;
    replog->input.view = replog->view.number;
    for (; replog->input.unsent && link_has_capacity(leader); replog->input.unsent = replog->input.unsent->next) {
        const struct kap_replog_write *w = replog->input.unsent;
        kap_buf_reset(&replog->scratch);
        put_number(&replog->scratch, replog->view.number);
        put_word(&replog->scratch, w->digest);
        put_word(&replog->scratch, w->is_resubmitted ? 0 : (uint64_t)(w->arrived_at + replog->input.ahead_ns));
        put_number(&replog->scratch, counts_as_data(replog, w) ? w->points : 0);
        kap_buf_add(&replog->scratch, w->bytes);
        link_add_part(leader, PART_WRITE, kap_buf_str(&replog->scratch));
    }
}

/* The backlog of a member that has just joined says nothing about whether the link keeps up with new writes. */
int64_t input_get_link_wait(const struct kap_replog *replog, const struct peer *p)
{
    const struct kap_replog_write *next = NULL;
    if (replog->view.role == ROLE_LEADER && p->link.unacked_bytes >= LINK_BYTES)
        next = replog->input.unlogged;
    else if (p->contact.process == replog->view.leader && !link_has_capacity(p))
        next = replog->input.unsent;
    return next && !next->is_resubmitted ? replog->now - next->arrived_at : 0;
}

void input_on_write_in_log(struct kap_replog *replog, const struct peer *from, struct reader *r)
{
    const uint64_t digest = get_word(r);
    if (!r->bad && from == view_leader(replog))
        remember_digest(replog, digest);
}

/* Returns whether the view has other members, and all of them are silent. A leader of two commits alone then, a moment
 * before it counts as isolated. */
static bool is_view_silent(const struct kap_replog *replog)
{
    bool has_others = false;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        if (!view_has(replog, p->contact.process))
            continue;
        if (replog->now - p->contact.received_at <= KAP_WRITE_WAIT_NS)
            return false;
        has_others = true;
    }
    return has_others;
}

/* Removes the write after `before` from the queue, or the first one if `before` is NULL, and returns it to the driver
 * as committed or refused. */
static void finish_write(struct kap_replog *replog, struct kap_replog_write *before, bool is_committed)
{
    struct kap_replog_write *w = before ? before->next : replog->input.first;
    KAP_INVARIANT(!is_committed || (w->index && w->index <= replog->input.committed_index));
    *(before ? &before->next : &replog->input.first) = w->next;
    if (replog->input.last == w)
        replog->input.last = before;
    if (replog->input.last_resubmitted == w)
        replog->input.last_resubmitted = NULL;
    if (replog->input.unlogged == w)
        replog->input.unlogged = w->next;
    if (replog->input.unsent == w)
        replog->input.unsent = w->next;
    w->may_lose_response = w->is_before_isolation && (replog->input.isolated_since || is_view_silent(replog));
    replog->input.reader.on_write_done(replog->input.reader.ctx, w, is_committed);
}

bool kap_replog_refuses_load_balanced(const struct kap_replog *replog)
{
    return replog->input.is_minority && replog->input.isolated_since &&
           replog->now - replog->input.isolated_since >= REFUSE_NS;
}

/* Refuses the writes that have timed out, that another member can take while we are in a minority, or that were only
 * valid in the view which we have left. A member that stands back does not wait for the timeout. */
static void refuse_overdue(struct kap_replog *replog)
{
    const bool is_cut_off = kap_replog_refuses_load_balanced(replog);
    const bool has_left = replog->view.role == ROLE_OUTSIDE;
    if (!is_cut_off && !has_left && replog->now - replog->input.checked_at < CHECK_EVERY_NS)
        return;
    replog->input.checked_at = replog->now;
    for (struct kap_replog_write *before = NULL, *w; (w = before ? before->next : replog->input.first);) {
        const bool is_overdue = w->timeout_ns &&
                                (replog->standing_back.is_active || replog->now - w->arrived_at >= w->timeout_ns);
        if ((is_cut_off && w->is_load_balanced) || (has_left && w->is_bound_to_view) || is_overdue)
            finish_write(replog, before, false);
        else
            before = w;
    }
}

static void add_last(struct kap_replog *replog, struct kap_replog_write *w)
{
    w->next = NULL;
    *(replog->input.last ? &replog->input.last->next : &replog->input.first) = w;
    replog->input.last = w;
    if (!replog->input.unlogged)
        replog->input.unlogged = w;
    if (!replog->input.unsent)
        replog->input.unsent = w;
}

/* Inserts a write into the queue at the link `at`. */
static void insert_write(struct kap_replog *replog, struct kap_replog_write **at, struct kap_replog_write *w)
{
    w->next = *at;
    *at = w;
    if (!w->next)
        replog->input.last = w;
    if (replog->input.unlogged == w->next)
        replog->input.unlogged = replog->input.unsent = w;
}

/* Returns the link that points to the first write that the log lacks. */
static struct kap_replog_write **find_unlogged_link(struct kap_replog *replog)
{
    struct kap_replog_write **at = &replog->input.first;
    while (*at != replog->input.unlogged)
        at = &(*at)->next;
    return at;
}

/* Queues a resubmitted write behind the earlier resubmitted ones, and ahead of all other writes that the log lacks.
 * None of those has been sent to the leader yet. */
static void add_resubmitted(struct kap_replog *replog, struct kap_replog_write *w)
{
    struct kap_replog_write *before = replog->input.last_resubmitted;
    insert_write(replog, before && !before->index ? &before->next : find_unlogged_link(replog), w);
    replog->input.last_resubmitted = w;
}

/* Queues points that a task has looped back on an isolated leader. They belong to an entry that the log already has, so
 * they pass the delayed writes. They get the time of the latest entry, because time must stand still for the tasks. */
static void add_looped(struct kap_replog *replog, struct kap_replog_write *w)
{
    struct kap_replog_write **at = find_unlogged_link(replog);
    while (*at && (*at)->is_before_isolation)
        at = &(*at)->next;
    w->is_before_isolation = true;
    w->arrived_at = replog->input.clock_ns - replog->input.ahead_ns;
    insert_write(replog, at, w);
}

void input_note_partitioned(struct kap_replog *replog)
{
    replog->input.was_partitioned = true;
}

bool input_is_resubmitting(const struct kap_replog *replog)
{
    if (replog->view.role == ROLE_OUTSIDE)
        return replog->input.was_partitioned;
    return replog->now < replog->input.holds_writes_until ||
           (replog->input.unlogged && replog->input.unlogged->is_resubmitted);
}

void kap_replog_end_resubmission(struct kap_replog *replog)
{
    replog_enter_with_work(replog);
    /* If this member has lost its view meanwhile, the merge of its input with that of the joined view has failed, and
     * `is_merging` stays set. */
    replog->input.is_merging &= replog->view.role == ROLE_OUTSIDE;
    if (replog->view.role != ROLE_OUTSIDE)
        retraction_end(replog);
    replog->input.holds_writes_until = 0;
    replog->input.last_resubmitted = NULL;
}

void kap_replog_propose(struct kap_replog *replog, struct kap_replog_write *w)
{
    replog_enter_with_work(replog);
    w->arrived_at = replog->now;
    w->index = 0;
    update_isolation(replog);
    w->is_before_isolation = !replog->input.isolated_since;
    if (w->is_resubmitted && replog->now < replog->input.holds_writes_until)
        add_resubmitted(replog, w);
    else if (w->is_looped && replog->view.role == ROLE_LEADER && should_delay_writes(replog))
        add_looped(replog, w);
    else
        add_last(replog, w);
    if (counts_as_data(replog, w))
        note_data(replog);
    /* If the log already has an equal write, ours is not sent. The header then lets the leader know that we await the
     * commit. */
    if (view_leader(replog))
        link_schedule_header(view_leader(replog));
}

void kap_replog_refuse_writes(struct kap_replog *replog)
{
    while (replog->input.first)
        finish_write(replog, NULL, false);
}

/* Returns the committed writes to the driver. */
static void finish_committed(struct kap_replog *replog)
{
    while (replog->input.first && replog->input.first->index &&
           replog->input.first->index <= replog->input.committed_index) {
        /* The entry may be from before the isolation, but the unreachable members may lack it all the same. */
        replog->input.was_partitioned |= replog->input.isolated_since && replog->input.first->bytes.n;
        finish_write(replog, NULL, true);
    }
}

/* --- Messages and changes of the view --- */

static bool is_commit_awaited(const struct kap_replog *replog)
{
    bool is_awaited = replog->input.first != NULL;
    for (size_t i = 0; i < replog->npeers && replog->view.role == ROLE_LEADER; i++)
        is_awaited |= replog->peers[i].contact.status.awaits_commit;
    return is_awaited;
}

void input_note_status(struct kap_replog *replog, struct peer *p, uint64_t committed)
{
    const struct status *s = &p->contact.status;
    p->input.full_since = !s->is_full ? 0 : p->input.full_since ? p->input.full_since : replog->now;
    if (p == view_leader(replog) && s->role == ROLE_LEADER && s->view_number == replog->view.number)
        replog->input.committed_index = KAP_MAX(replog->input.committed_index, KAP_MIN(committed, replog->log.last));
    if (replog->view.role == ROLE_LEADER && s->awaits_commit && s->leader == replog->process &&
        committed < replog->input.committed_index)
        link_schedule_header(p);
    replog->input.has_news |= p->input.first || is_commit_awaited(replog);
}

void input_note_step(struct kap_replog *replog, enum kap_replog_step step)
{
    /* The next log has other indexes and may lack our writes, so all of them are proposed again. */
    if (step == KAP_REPLOG_LEFT) {
        for (struct kap_replog_write *w = replog->input.first; w; w = w->next)
            w->index = 0;
        replog->input.unlogged = replog->input.unsent = replog->input.first;
        replog->input.committed_index = 0;
        replog->input.has_minority_commit = false;
        forget_digests(replog);
    }
    replog->input.holds_writes_until = step == KAP_REPLOG_JOINED && replog->input.was_partitioned
                                           ? replog->now + RESUBMIT_WAIT_NS
                                           : 0;
    replog->input.is_merging |= step == KAP_REPLOG_JOINED;
    replog->input.leader_ns = 0;
    replog->input.was_partitioned &= step != KAP_REPLOG_JOINED;
    replog->input.last_resubmitted = NULL;
    if (replog->input.reader.on_step)
        replog->input.reader.on_step(replog->input.reader.ctx, step);
}

void input_begin_leading(struct kap_replog *replog)
{
    replog->input.wall_ahead_ns = read_wall_ahead(replog);
    replog->input.behind_since = 0;
    replog->input.gathers_until = replog->view.n > 1 ? replog->now + GATHER_NS : 0;
    /* A member that is left alone before it has merged its input, or before the events that it withdrew after a
     * partition were raised again, has a gap in its tasks or events. Marking the log as incomplete keeps them from
     * replacing those of another view. */
    if ((replog->input.is_merging || replog->retraction.lacks_events) && replog->view.n == 1) {
        replog->input.is_merging = false;
        log_set_incomplete(replog, true);
    }
}

/* The empty entry shows the new member from which position on it has the input. That position is after all of its own,
 * with space in between for the entries that it has missed. */
void input_admit(struct kap_replog *replog, kap_position position)
{
    if (!replog->input.reader.on_entry)
        return;
    replog->input.position = KAP_MAX(replog->input.position, position + KAP_MS);
    append_empty(replog);
}

void input_tick(struct kap_replog *replog)
{
    struct peer *leader = view_leader(replog);
    replog->input.has_news = false;
    update_isolation(replog);
    refuse_overdue(replog);
    if (replog->now - replog->input.rotated_at >= 2 * REMEMBERED_NS)
        forget_digests(replog);
    note_logged(replog);
    /* These writes are proposed again in their sender's next view. */
    for (struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        if (replog->view.role != ROLE_LEADER || p->congestion.is_congested)
            input_forget(p);
    if (leader && replog->now >= replog->input.holds_writes_until)
        send_writes(replog, leader);
    if (replog->view.role == ROLE_LEADER) {
        append_all(replog);
        commit_writes(replog);
    }
    finish_committed(replog);
}

int64_t input_deadline(const struct kap_replog *replog)
{
    if (replog->input.has_news)
        return replog->now;
    const int64_t at = replog->input.first ? replog->ticked_at + CHECK_EVERY_NS : INT64_MAX;
    return replog->input.gathers_until > replog->ticked_at ? KAP_MIN(at, replog->input.gathers_until) : at;
}

/* --- Setup and cleanup --- */

void kap_replog_set_reader(struct kap_replog *replog, const struct kap_replog_reader *reader)
{
    replog->input.reader = *reader;
}

void kap_replog_note_local_input(struct kap_replog *replog, kap_position position, bool runs_tasks)
{
    replog_enter(replog);
    replog->input.data_seconds = runs_tasks;
    replog->input.position = KAP_MAX(replog->input.position, position);
    replog->input.clock_ns = kap_clock_wall(replog->config.clock);
    replog->input.ahead_ns = replog->input.wall_ahead_ns = replog->input.clock_ns - replog->now;
}

void kap_replog_load_input(struct kap_replog *replog, kap_position position)
{
    replog->input.points_position = position;
}

kap_position kap_replog_position(const struct kap_replog *replog)
{
    return replog->input.position;
}

void kap_replog_set_full(struct kap_replog *replog, bool is_full)
{
    if (is_full == (replog->input.full_since != 0))
        return;
    replog_enter_with_work(replog);
    replog->input.full_since = is_full ? replog->now : 0;
    if (view_leader(replog))
        link_schedule_header(view_leader(replog));
}

void input_init(struct kap_replog *replog)
{
    forget_digests(replog);
    kap_replog_note_local_input(replog, 0, false);
}

void input_done(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        input_forget(&replog->peers[i]);
    kap_map_free(replog->input.newer_digests);
    kap_map_free(replog->input.older_digests);
}
