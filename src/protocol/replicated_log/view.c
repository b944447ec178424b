/* Decides who leads the replicated log. A *view* is a numbered list of members that reach each other, and its first
 * member is the leader. Each change of the list is a log entry, and raises the number.
 *
 * - The leader removes the members that are gone. If the leader is gone, the next member becomes a *candidate*: it
 *   *claims* the lead, collects from the others the entries that it lacks, and then appends the new view.
 * - The leader sends events only during its *lease*, which its followers extend by responding, and which ends before
 *   one of them takes over.
 * - A member outside of a view joins the strongest one (join.c), or begins its own if there is none to wait for.
 * - There is no quorum, so each side of a partition has a view. A *missing* member is outside of ours but may be
 *   running, and a *rival* is one whose messages show another view. When views meet, the members of the weaker one join
 *   the other.
 * - A leader that leaves transfers the lead with one entry. So does an impaired one (health.c), which stays as a
 *   follower.
 *
 * A *process* is a random number that identifies one run of a member. A *pending* event is in the log, but not yet
 * delivered to all its handlers. The *weight* of a view is a count of its points (weight.c).
 *
 * internal/view.h describes struct view and the view_*() functions. view_tick() makes the decisions above.
 * view_append() and view_set() write and apply a new view, and view_abandon() leaves the current one. Most others
 * report on the members, the lease, and how long deliveries have to wait. */
#include "protocol/replicated_log/impl.h"

/* Another view must be stronger for this long before this member abandons its own. */
#define YIELD_AFTER_NS (300 * KAP_MS)
/* Replaces YIELD_AFTER_NS while deliveries are in progress. It lets them finish, as the other view would repeat
 * them. */
#define YIELD_BUSY_AFTER_NS (900 * KAP_MS)
#define SUCCESSOR_WAIT_NS (8 * KAP_S) /* How long a leaving member waits for another one to take over its events. */
/* Longest time that deliveries wait for two views to merge. After it, the views continue side by side. */
#define RIVAL_WAIT_NS (5 * KAP_S)
#define SLOW_AFTER_NS (2 * KAP_S) /* A peer counts as slow when its responses have been late for this long. */
#define JOIN_RETRY_NS (3 * KAP_S) /* A request to join is repeated after this long without progress. */
/* Time within which a member that was just added to the cluster sends its first message. */
#define FIRST_CONTACT_NS (800 * KAP_MS)
/* How long the larger side delays a delivery while members are missing. It is short, as those are probably down. */
#define MISSING_WAIT_NS (200 * KAP_MS)
/* Longest time that an impaired leader waits for its deliveries in progress, and for its followers to have its log.
 * Writes wait meanwhile, and their clients commonly give up after 5 s. */
#define HAND_OVER_WAIT_NS (3 * KAP_S)

bool view_has(const struct kap_replog *replog, uint64_t process)
{
    for (size_t i = 0; i < replog->view.n; i++)
        if (replog->view.members[i].process == process)
            return true;
    return false;
}

struct peer *view_leader(struct kap_replog *replog)
{
    return replog->view.role == ROLE_FOLLOWER && replog->view.confirmed_leader == replog->view.leader
               ? peer_by_process(replog, replog->view.leader)
               : NULL;
}

/* --- Changing the view --- */

static void notify_role(struct kap_replog *replog)
{
    if (replog->view.role == ROLE_LEADER)
        replog_send_notice(replog, KAP_REPLOG_LEADS, replog->config.self, "");
    else if (replog->view.role == ROLE_FOLLOWER)
        replog_send_notice(replog, KAP_REPLOG_FOLLOWS, kap_str(replog->view.members[0].id), "");
}

void view_set(struct kap_replog *replog, uint64_t number, const struct view_member *members, size_t n, uint64_t index)
{
    const uint64_t leader_before = replog->view.confirmed_leader;
    const bool led = replog->view.role == ROLE_LEADER, joins = replog->view.role == ROLE_OUTSIDE;
    if (joins || n > replog->view.n)
        replog->view.observing_since = replog->now;
    memmove(replog->view.members, members, n * sizeof *members);
    replog->view.n = n;
    replog->view.number = number;
    replog->view.leader = replog->view.confirmed_leader = n ? members[0].process : 0;
    replog->view.changed_at = replog->now;
    replog->view.stronger_since = 0;
    replog->stats.views++;
    store_soon(replog); /* After a restart, the disk must show that this member was in this view. */
    log_begin_term(replog, (struct term){ number, replog->view.leader, index });
    if (!view_has(replog, replog->process)) {
        replog->view.has_left = replog->view.is_leaving;
        /* This member has left as planned. The others have its pending events and deliver them, so after a restart it
         * must not deliver them again. */
        if (replog->view.has_left) {
            log_drop_pending(replog);
            log_set_incomplete(replog, true);
        }
        view_abandon(replog, "the others continued without this member");
        return;
    }
    replog->view.role = replog->view.leader == replog->process ? ROLE_LEADER : ROLE_FOLLOWER;
    retraction_note_view(replog);
    if (joins)
        input_note_step(replog, KAP_REPLOG_JOINED);
    if (replog->view.leader != leader_before || (replog->view.role == ROLE_LEADER && !led))
        notify_role(replog);
    if (n == 1)
        retracted_events_restore(replog);
    if (replog->view.role == ROLE_LEADER && !led) {
        replog->view.leads_from = number;
        input_begin_leading(replog);
        lead_begin(replog);
    } else if (replog->view.role == ROLE_LEADER) {
        route_members_changed(replog);
        if (view_is_cut_off(replog))
            lead_split(replog);
    } else if (replog->view.leader != leader_before) {
        lead_report_late(replog);
        proposals_offer_again(replog);
    }
}

void view_append(struct kap_replog *replog, const struct view_member *members, size_t n)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct view_member copy[KAP_MEMBERS_MAX];
    memcpy(copy, members, n * sizeof *members);
    put_number(&b, replog->view.number + 1);
    put_number(&b, n);
    for (size_t i = 0; i < n; i++) {
        put_text(&b, kap_str(members[i].id));
        put_word(&b, members[i].process);
    }
    if (n > replog->view.n &&
        n > 0) /* Add the new member before the entry is sent, so that it receives the entry too. */
        replog->view.members[replog->view.n++] = copy[n - 1];
    log_append(replog, LOG_VIEW, kap_buf_str(&b));
    view_set(replog, replog->view.number + 1, copy, n, replog->log.last);
}

size_t view_list_without(const struct kap_replog *replog, const char *id, struct view_member *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < replog->view.n; i++)
        if (strcmp(replog->view.members[i].id, id) != 0)
            ret[n++] = replog->view.members[i];
    return n;
}

void view_remove(struct kap_replog *replog, const struct peer *p)
{
    struct view_member members[KAP_MEMBERS_MAX];
    if (!view_has(replog, p->contact.process))
        return;
    const size_t n = view_list_without(replog, p->id, members);
    view_append(replog, members, n);
}

void view_abandon(struct kap_replog *replog, const char *why)
{
    if (replog->view.role != ROLE_OUTSIDE)
        replog_send_notice(replog, KAP_REPLOG_LEFT_OUT, KAP_STR(""), why);
    lead_end(replog);
    replog->view.role = ROLE_OUTSIDE;
    replog->view.n = 0;
    replog->view.leader = replog->view.confirmed_leader = 0;
    join_cancel(replog);
    replog->view.stronger_since = replog->view.handing_over_since = 0;
    replog->view.changed_at = replog->now;
    input_note_step(replog, KAP_REPLOG_LEFT);
}

void view_yield(struct kap_replog *replog, const char *why)
{
    replog->view.abandoned_ns = KAP_MAX(replog->now + replog->input.ahead_ns, replog->input.clock_ns);
    view_abandon(replog, why);
}

static struct view_member own_view_member(const struct kap_replog *replog)
{
    struct view_member s = { .process = replog->process };
    snprintf(s.id, sizeof s.id, "%.*s", KAP_STR_ARG(replog->config.self));
    return s;
}

/* Begins a view of this member alone. */
static void begin_view(struct kap_replog *replog)
{
    KAP_INVARIANT(replog->view.role == ROLE_OUTSIDE);
    const struct view_member view_member = own_view_member(replog);
    log_skip(replog); /* The view gets a log index of its own, although no other member reads the entry. */
    replog->view.role = ROLE_CANDIDATE;
    input_note_step(replog, KAP_REPLOG_BEGAN);
    view_set(replog, replog->view.number + 1, &view_member, 1, replog->log.last);
}

/* --- Members that are gone --- */

/* Returns whether our follower or our leader has given up the view and stands back. Waiting for its silence would
 * prolong the pause, as its earlier messages may still be arriving. A member that is joining still stands back, and is
 * given the usual time. */
static bool has_given_up(const struct kap_replog *replog, const struct peer *p)
{
    return (replog->view.role == ROLE_LEADER || p->contact.process == replog->view.leader) &&
           standing_back_is_reported_by(replog, p) && !p->join.admission_index &&
           p->standing_back.received_at > p->view.confirmed_at;
}

/* Returns whether a member of the view has restarted, left or failed, does not keep up, or has been silent for too
 * long. */
static bool is_gone(const struct kap_replog *replog, const struct view_member *s)
{
    if (s->process == replog->process)
        return false;
    for (size_t i = 0; i < replog->npeers; i++) {
        const struct peer *p = &replog->peers[i];
        if (strcmp(p->id, s->id) != 0)
            continue;
        if (p->contact.former_process == s->process)
            /* The member has restarted. An unknown process would not show that: one of us may have just joined, before
             * any message between the two. */
            return true;
        if (p->contact.status.is_ready_to_leave && p->contact.status.role == ROLE_FOLLOWER &&
            replog->view.role == ROLE_LEADER)
            return true; /* The follower has announced that it leaves. */
        if (congestion_excludes_peer(replog, p))
            return true;
        /* Silence counts from the last change of the view, as a member needs time to follow a new one. But if it sends
         * nothing at all, the removal of another silent member must not extend the wait. */
        const int64_t silent_since = KAP_MIN(KAP_MAX(p->view.confirmed_at, replog->view.changed_at),
                                             KAP_MAX(p->contact.received_at, replog->view.observing_since));
        return !p->is_listed || peer_liveness(replog, p) >= KAP_FAILED || has_given_up(replog, p) ||
               kap_liveness_by_time(silent_since, replog->now) == KAP_SILENT;
    }
    return true;
}

/* Copies the members of the view that are not gone to `ret`, and returns their number. */
static size_t list_remaining(const struct kap_replog *replog, struct view_member *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < replog->view.n; i++)
        if (!is_gone(replog, &replog->view.members[i]))
            ret[n++] = replog->view.members[i];
    return n;
}

static void remove_gone_members(struct kap_replog *replog)
{
    struct view_member members[KAP_MEMBERS_MAX];
    const size_t n = list_remaining(replog, members);
    if (n < replog->view.n)
        view_append(replog, members, n);
}

/* --- Slow members ---
 *
 * A member that is overloaded or far away responds late. It stays in the view, but the others do not wait for its
 * responses. That is safe: before it can lead, it must ask them for the entries that it lacks, and a member that still
 * receives messages from the leader does not respond to that claim. */

/* Updates for each peer since when its messages arrive but echo only old headers of ours. */
static void update_slow_peers(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++) {
        struct peer *p = &replog->peers[i];
        const bool is_confirmed = view_has(replog, p->contact.process) &&
                                  replog->now - p->view.confirmed_at < KAP_LEASE_NS;
        const bool takes_long = is_confirmed && replog->now - p->contact.echoed_at > KAP_SILENCE_NS;
        p->view.slow_since = !takes_long ? 0 : p->view.slow_since ? p->view.slow_since : replog->now;
    }
}

static bool is_slow(const struct kap_replog *replog, const struct peer *p)
{
    return p->view.slow_since && replog->now - p->view.slow_since > SLOW_AFTER_NS;
}

bool view_is_peer_lagging(const struct kap_replog *replog, const struct peer *p)
{
    bool is_another_prompt = false;
    for (size_t i = 0; i < replog->npeers && is_slow(replog, p); i++)
        is_another_prompt |= view_has(replog, replog->peers[i].contact.process) && !is_slow(replog, &replog->peers[i]);
    return is_another_prompt || health_is_peer_starved(replog, p);
}

int64_t view_lease_until(const struct kap_replog *replog, const struct peer *p)
{
    if (view_is_peer_lagging(replog, p))
        return p->view.confirmed_at + (health_is_peer_starved(replog, p) ? KAP_SLOW_LEASE_NS : KAP_LEASE_NS);
    return p->contact.echoed_at + (is_slow(replog, p) ? KAP_SLOW_LEASE_NS : KAP_LEASE_NS);
}

/* --- Claiming the lead --- */

/* Sends our claim to the members that have not been sent it yet. The process of one that has just joined may become
 * known only after the claim began. */
static void send_claims(struct kap_replog *replog)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, replog->view.number);
    put_number(&b, replog->log.last);
    for (size_t i = 0; i < replog->npeers; i++) {
        struct peer *p = &replog->peers[i];
        if (p->view.sent_claim == replog->view.number || !view_has(replog, p->contact.process))
            continue;
        p->view.sent_claim = replog->view.number;
        link_add_part(p, PART_CLAIM, kap_buf_str(&b));
    }
}

/* Makes this member a candidate, in a view without the members that are gone and with a number above all known ones. */
static void claim_lead(struct kap_replog *replog)
{
    KAP_INVARIANT(replog->view.role == ROLE_FOLLOWER);
    struct view_member members[KAP_MEMBERS_MAX];
    size_t n = list_remaining(replog, members);
    uint64_t number = replog->view.number;
    for (size_t i = 0; i < replog->npeers; i++)
        number = KAP_MAX(number, replog->peers[i].contact.status.view_number);
    replog->view.role = ROLE_CANDIDATE;
    replog->view.number = number + 1;
    replog->view.leader = replog->process;
    replog->view.n = n;
    memcpy(replog->view.members, members, n * sizeof *members);
    replog->view.changed_at = replog->now;
    replog->view.stronger_since = 0;
    send_claims(replog);
}

/* Returns whether our leader is still sending messages. This member must not follow a candidate then, because the
 * leader's lease relies on our responses, and it may still be delivering. */
static bool is_leader_alive(struct kap_replog *replog)
{
    const struct peer *p = replog->view.role == ROLE_FOLLOWER ? peer_by_process(replog, replog->view.leader) : NULL;
    return p && p->contact.status.role == ROLE_LEADER && peer_liveness(replog, p) != KAP_DOWN &&
           replog->now - p->contact.received_at < KAP_LEASE_NS && !has_given_up(replog, p) &&
           !congestion_excludes_peer(replog, p) && has_rule(replog, KAP_REPLOG_ONE_LEADER);
}

/* Follows a candidate, and sends it the entries that it lacks. An outdated claim is dropped. Of two claims with the
 * same number, that of the higher process wins. */
static void follow_claim(struct kap_replog *replog, struct peer *from)
{
    const uint64_t number = from->view.received_claim, last = from->view.received_index;
    from->view.received_claim = 0;
    /* The candidate has moved on to a later view without this member. */
    const bool is_over = number < from->contact.status.view_number;
    if (replog->view.role == ROLE_OUTSIDE || is_over || number < replog->view.number ||
        (number == replog->view.number && from->contact.process <= replog->view.leader) ||
        !view_has(replog, from->contact.process))
        return;
    if (replog->view.role == ROLE_LEADER)
        lead_end(replog);
    replog->view.role = ROLE_FOLLOWER;
    replog->view.number = number;
    replog->view.leader = from->contact.process;
    replog->view.changed_at = replog->now;
    replog->view.stronger_since = 0;
    from->view.confirmed_at = replog->now;
    log_send_after(replog, from, PART_LOG_ENTRY, last);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, number);
    put_number(&b, replog->log.last);
    link_add_part(from, PART_CLAIM_ACCEPTED, kap_buf_str(&b));
}

/* Processes the received claims. They wait as long as our leader is alive. */
static void process_claims(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        if (replog->peers[i].view.received_claim && !is_leader_alive(replog))
            follow_claim(replog, &replog->peers[i]);
}

void view_on_claim(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    from->view.received_claim = get_number(r);
    from->view.received_index = get_number(r);
    if (r->bad)
        from->view.received_claim = 0;
    process_claims(replog);
}

void view_on_claim_accepted(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    from->view.accepted_claim = get_number(r);
    from->view.accepted_index = get_number(r);
    from->view.confirmed_at = replog->now;
}

/* Returns whether a peer will not accept our claim: it has received our messages since the claim, and still follows
 * another leader, which is alive for us too. */
static bool declines_claim(struct kap_replog *replog, const struct peer *p)
{
    const struct peer *leader = peer_by_process(replog, p->contact.status.leader);
    return p->contact.received_at - p->contact.last_rtt_ns > replog->view.changed_at && leader &&
           leader->contact.status.role == ROLE_LEADER && peer_liveness(replog, leader) == KAP_HEARD;
}

/* Takes the lead when all members have accepted our claim, after sending each the entries that it lacks. A majority
 * does not wait for members that decline. Their leader yields only to another leader, so both sides would wait
 * forever. */
static void lead_if_accepted(struct kap_replog *replog)
{
    struct view_member members[KAP_MEMBERS_MAX];
    const size_t asked = list_remaining(replog, members);
    size_t n = 0;
    send_claims(replog);
    for (size_t i = 0; i < asked; i++) {
        const struct peer *p = peer_by_process(replog, members[i].process);
        if (members[i].process == replog->process || (p && p->view.accepted_claim == replog->view.number) ||
            !has_rule(replog, KAP_REPLOG_CLAIM_ANSWERS))
            members[n++] = members[i];
        else if (!p || !declines_claim(replog, p))
            return;
    }
    if (n < asked && 2 * n <= replog->nlisted + 1)
        return;
    memcpy(replog->view.members, members, n * sizeof *members);
    replog->view.n = n;
    for (size_t i = 0; i < n; i++) {
        struct peer *p = peer_by_process(replog, members[i].process);
        if (p)
            log_send_after(replog, p, PART_LOG_ENTRY, p->view.accepted_index);
    }
    view_append(replog, members, n);
}

/* --- Comparing views, and choosing one to join --- */

/* A follower reports the size that its leader reports, unless that leader has joined another view. It would then report
 * the size of the other view, and its former followers would see no reason to join that too. */
size_t view_size(const struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers && replog->view.role == ROLE_FOLLOWER; i++)
        if (replog->peers[i].contact.process == replog->view.leader &&
            replog->peers[i].contact.status.role != ROLE_FOLLOWER)
            return replog->peers[i].contact.status.view_size;
    size_t n = replog->view.role != ROLE_OUTSIDE;
    for (size_t i = 0; i < replog->npeers; i++)
        n += view_has(replog, replog->peers[i].contact.process) &&
             kap_liveness_by_time(replog->peers[i].contact.echoed_at, replog->now) == KAP_HEARD;
    return n;
}

/* The facts by which two views are compared. The tasks of the stronger view continue, and the members of the other join
 * it. The criteria are, in this order: a complete log, clearly more points, more members, more seconds with points, and
 * as tie-breakers the number of the view and the process of its leader. */
struct strength {
    bool is_incomplete;
    uint64_t size, data_seconds, number, leader;
    struct weight weight;
};

/* Returns whether `a` has clearly more data than `b`. Sides that both get all points differ a little, as clients write
 * to them at different moments. So it takes a quarter more points. After a short partition that noise may be the whole
 * difference, so it takes twice as many, and views of equal size. Many more seconds with points count too, as both
 * weights may be mostly from an earlier absence of a member. */
static bool has_more_data(struct strength a, struct strength b)
{
    const bool has_more_seconds = a.data_seconds >= b.data_seconds + SIGNIFICANT_SECONDS;
    if (!a.weight.is_known || !b.weight.is_known)
        return has_more_seconds;
    if (!a.weight.is_long && !b.weight.is_long)
        return a.size == b.size ? a.weight.points > 2 * (b.weight.points + 1) : has_more_seconds;
    return a.weight.points >= b.weight.points + (has_more_seconds ? 0 : b.weight.points / 4 + 2);
}

static bool is_stronger(struct strength a, struct strength b)
{
    if (a.is_incomplete != b.is_incomplete)
        return b.is_incomplete;
    if (has_more_data(a, b) || has_more_data(b, a))
        return has_more_data(a, b);
    if (a.size != b.size)
        return a.size > b.size;
    if (a.data_seconds != b.data_seconds)
        return a.data_seconds > b.data_seconds;
    return a.number != b.number ? a.number > b.number : a.leader > b.leader;
}

static struct strength strength_of(const struct peer *p)
{
    return (
        struct strength){ p->contact.status.is_incomplete, p->contact.status.view_size, p->contact.status.data_seconds,
                          p->contact.status.view_number,   p->contact.process,          p->contact.status.weight };
}

/* Returns whether a recent message of the peer has arrived, so that its status is up to date, and the link to it could
 * carry a join. */
static bool is_fresh(const struct kap_replog *replog, const struct peer *p)
{
    return p->is_listed && p->contact.process && peer_liveness(replog, p) == KAP_HEARD &&
           !congestion_blocks_link(replog, p);
}

static bool is_other_leader(const struct kap_replog *replog, const struct peer *p)
{
    return is_fresh(replog, p) && p->contact.status.role == ROLE_LEADER && p->contact.process != replog->view.leader;
}

/* Returns the leader of the strongest other view, or NULL if none is known. */
static struct peer *find_best_leader(struct kap_replog *replog)
{
    struct peer *best = NULL;
    for (size_t i = 0; i < replog->npeers; i++) {
        struct peer *p = &replog->peers[i];
        if (is_other_leader(replog, p) && (!best || is_stronger(strength_of(p), strength_of(best))))
            best = p;
    }
    return best;
}

/* Returns whether this member should wait for a peer instead of beginning a view, because the peer may soon lead or has
 * a leader that we can join. Of two members outside of a view, the one with a complete log goes first, then the one
 * with the later points, then the one with the lower ID. */
static bool should_wait_for(const struct kap_replog *replog, const struct peer *p)
{
    if (!p->is_listed || p->contact.status.is_ready_to_leave)
        return false;
    if (peer_liveness(replog, p) ==
        KAP_DOWN) /* The peer may be starting as well, with events or points that only it has. */
        return replog->now - replog->started_at < (replog->log.is_incomplete       ? KAP_START_LEAD_NS
                                                   : replog->input.points_position ? KAP_START_NS
                                                                                   : 0);
    /* The peer's role becomes known once it has received a message from our current process. */
    if (!is_fresh(replog, p) || !p->contact.status.is_known)
        return replog->now - replog->view.changed_at < KAP_START_LEAD_NS;
    if (p->contact.status.role != ROLE_OUTSIDE)
        return replog->now - replog->view.changed_at < 2 * KAP_START_LEAD_NS;
    if (p->contact.status.is_incomplete != replog->log.is_incomplete)
        return replog->log.is_incomplete;
    if (p->contact.status.points_position != replog->input.points_position)
        return p->contact.status.points_position > replog->input.points_position;
    return strcmp(p->id, replog->config.self.p) < 0;
}

/* Outside of a view: asks the strongest leader to let this member join, or else begins a view when there is no reason
 * to wait any longer. */
static void join_or_begin(struct kap_replog *replog)
{
    struct peer *leader = find_best_leader(replog);
    if (replog->view.is_leaving &&
        (replog->view.has_left || !leader || replog->now - replog->view.leaving_at > SUCCESSOR_WAIT_NS)) {
        replog->view.has_left = true;
        return;
    }
    if (leader) {
        if (leader->contact.process != replog->join.asked_leader || replog->now - replog->join.asked_at > JOIN_RETRY_NS)
            join_ask(replog, leader);
        return;
    }
    if ((!replog->has_definitions && replog->now - replog->started_at < KAP_START_LEAD_NS) ||
        standing_back_defers_to_majority(replog))
        return;
    for (size_t i = 0; i < replog->npeers; i++)
        if (should_wait_for(replog, &replog->peers[i]))
            return;
    begin_view(replog);
}

/* --- Missing members and rival views --- */

/* Returns whether a peer is missing: it is outside of the view, and may deliver events without our knowledge. */
static bool may_have_delivered(const struct kap_replog *replog, const struct peer *p)
{
    const bool has_sent_all = p->contact.has_left_cleanly ||
                              (p->sync.is_from_leader && p->sync.step && p->contact.status.role == ROLE_OUTSIDE);
    /* We know all that the peer has delivered if it has left in an orderly way, or has sent its changes in a join. */
    const bool is_known = p->contact.status.is_ready_to_leave || (has_sent_all && is_fresh(replog, p));
    return p->is_listed && !view_has(replog, p->contact.process) && peer_liveness(replog, p) != KAP_DOWN && !is_known;
}

bool view_is_peer_missing(const struct kap_replog *replog, const struct peer *p)
{
    return replog->view.role == ROLE_LEADER && may_have_delivered(replog, p);
}

bool view_has_missing_peers(const struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        if (may_have_delivered(replog, &replog->peers[i]))
            return true;
    return false;
}

bool view_is_cut_off(const struct kap_replog *replog)
{
    return 2 * replog->view.n <= replog->nlisted + 1 && view_has_missing_peers(replog) &&
           has_rule(replog, KAP_REPLOG_WAIT_FOR_OTHERS);
}

/* Returns whether the peer is in another view, with which ours can merge. */
static bool is_rival(struct kap_replog *replog, const struct peer *p)
{
    const struct peer *leader = peer_by_process(replog, p->contact.status.leader);
    return view_is_peer_missing(replog, p) && is_fresh(replog, p) && p->contact.status.role != ROLE_OUTSIDE &&
           p->contact.status.view_size > 0 && !(leader && congestion_blocks_link(replog, leader));
}

void view_check_rivals(struct kap_replog *replog)
{
    bool found = false;
    for (size_t i = 0; i < replog->npeers; i++)
        found |= is_rival(replog, &replog->peers[i]);
    replog->view.rival_since = !found ? 0 : replog->view.rival_since ? replog->view.rival_since : replog->now;
}

/* Returns whether a member was just added to the cluster and has not reported its status yet. It still leads a view of
 * its own. */
static bool awaits_new_member(const struct kap_replog *replog)
{
    bool found = false;
    for (size_t i = 0; i < replog->npeers; i++) {
        const struct peer *p = &replog->peers[i];
        found |= !p->contact.status.is_known && replog->now - p->listed_at < FIRST_CONTACT_NS &&
                 view_is_peer_missing(replog, p);
    }
    return found;
}

bool view_awaits_rival(const struct kap_replog *replog)
{
    return replog->view.rival_since && replog->now - replog->view.rival_since < RIVAL_WAIT_NS;
}

int64_t view_delivery_delay_ns(const struct kap_replog *replog)
{
    if (!has_rule(replog, KAP_REPLOG_WAIT_FOR_OTHERS))
        return 0;
    if (view_awaits_rival(replog) || awaits_new_member(replog))
        return INT64_MAX;
    return view_has_missing_peers(replog) && !view_is_cut_off(replog) ? MISSING_WAIT_NS : 0;
}

/* --- Yielding, leaving and the tick --- */

static bool leader_is_incomplete(struct kap_replog *replog)
{
    const struct peer *leader = view_leader(replog);
    return leader ? leader->contact.status.is_incomplete : replog->log.is_incomplete;
}

/* Returns whether a leader is shutting down. If its deliveries hang, it exits without a transfer, and reports its view
 * until its process ends. A member that joined it would stop its own deliveries for that time. */
static bool is_exiting(const struct peer *p)
{
    return p->contact.status.is_ready_to_leave && p->failure.is_gone;
}

/* Returns the leader of a view that ours has to yield to, or NULL. Small differences in points do not count, so
 * strength is not transitive: each of three views may be stronger than the best of the other two. In such a cycle a
 * view yields only to a leader with a higher process number, so that some views end, but not all. */
static const struct peer *find_stronger_leader(struct kap_replog *replog)
{
    const struct peer *best = find_best_leader(replog);
    if (!best)
        return NULL;
    const struct strength own = { leader_is_incomplete(replog), view_size(replog),   replog->input.data_seconds,
                                  replog->view.number,          replog->view.leader, replog->weight.reported };
    if (is_stronger(strength_of(best), own))
        return best;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        if (is_other_leader(replog, p) && p->contact.process > own.leader && is_stronger(strength_of(p), own))
            return p;
    return NULL;
}

/* Returns whether a stronger view has existed for long enough that this member abandons its own. Updates
 * `stronger_since`. */
static bool should_yield(struct kap_replog *replog)
{
    const struct peer *p = has_rule(replog, KAP_REPLOG_ONE_VIEW) ? find_stronger_leader(replog) : NULL;
    if (!p || is_exiting(p)) {
        replog->view.stronger_since = 0;
        return false;
    }
    if (!replog->view.stronger_since)
        replog->view.stronger_since = replog->now;
    /* Old messages of a former leader may arrive late, after it was killed or has given up its view. So it must have
     * responded to a message from our current view. */
    const bool may_be_outdated = p->contact.received_at - p->contact.last_rtt_ns < replog->view.changed_at;
    /* A new member without data has nothing to lose, so it yields at once. The cluster's deliveries wait until it has
     * joined. */
    const bool is_new = replog->view.n == 1 && !replog->input.data_seconds && p->contact.status.data_seconds;
    return !may_be_outdated &&
           replog->now - replog->view.stronger_since >= (replog->pending.nin_progress ? YIELD_BUSY_AFTER_NS
                                                         : is_new                     ? 0
                                                                                      : YIELD_AFTER_NS);
}

/* On a follower: claims the lead if all members before this one in the view are gone. */
static void claim_if_next(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->view.n; i++) {
        if (replog->view.members[i].process == replog->process) {
            claim_lead(replog);
            return;
        }
        if (!is_gone(replog, &replog->view.members[i]))
            return;
    }
}

/* Returns whether this member has pending events or entries in its latest view, which others would have to take
 * over. */
static bool has_news_for_successor(const struct kap_replog *replog)
{
    return replog->stats.pending > 0 ||
           (replog->log.nterms && replog->log.last > replog->log.terms[replog->log.nterms - 1].first_index);
}

/* Returns whether a leaving leader that is alone should wait for another member to join and take over. Otherwise its
 * pending events would wait until it is back, and the delivered ones would be delivered again. */
static bool awaits_successor(const struct kap_replog *replog)
{
    bool found = false;
    for (size_t i = 0; i < replog->npeers; i++) {
        const struct peer *p = &replog->peers[i];
        found |= p->is_listed && peer_liveness(replog, p) != KAP_DOWN && !p->contact.status.is_ready_to_leave &&
                 (!p->failure.is_gone || is_fresh(replog, p));
    }
    return found && has_news_for_successor(replog) && replog->now - replog->view.leaving_at < SUCCESSOR_WAIT_NS;
}

bool view_is_ready_to_leave(const struct kap_replog *replog)
{
    if (replog->view.role == ROLE_FOLLOWER && replog->pending.nin_progress)
        return false; /* The leader would repeat the attempts that it has delegated to this member. */
    return replog->view.is_leaving && !replog->proposals.first &&
           (replog->view.has_left || replog->view.role == ROLE_FOLLOWER || replog->view.n > 1);
}

/* On a leaving leader: transfers the lead with a view that lacks this member, once its deliveries have ended and all
 * followers have the whole log. */
static void transfer_lead(struct kap_replog *replog)
{
    if (replog->view.has_left || (replog->pending.nin_progress && has_rule(replog, KAP_REPLOG_HAND_OVER)))
        return;
    const bool is_known = replog->lead.stable_index >= replog->log.last || !has_rule(replog, KAP_REPLOG_HAND_OVER);
    if (replog->view.role == ROLE_LEADER && is_known && replog->view.n > 1) {
        replog->stats.hand_overs += replog->stats.pending;
        view_append(replog, replog->view.members + 1, replog->view.n - 1);
    }
    if (replog->view.role == ROLE_LEADER && replog->view.n == 1 && !awaits_successor(replog))
        replog->view.has_left = true;
}

bool view_is_draining(const struct kap_replog *replog)
{
    return replog->view.is_leaving || replog->view.handing_over_since;
}

bool view_is_passing_lead(const struct kap_replog *replog)
{
    return view_is_draining(replog) && replog->view.n > 1;
}

/* Appends a view in which the successor comes first and this member last, so that it is also the last to take over. */
static void hand_over_to(struct kap_replog *replog, const struct peer *successor)
{
    KAP_INVARIANT(replog->view.role == ROLE_LEADER && view_has(replog, successor->contact.process));
    struct view_member members[KAP_MEMBERS_MAX];
    size_t n = 1;
    for (size_t i = 1; i < replog->view.n; i++)
        members[replog->view.members[i].process == successor->contact.process ? 0 : n++] = replog->view.members[i];
    members[n++] = replog->view.members[0];
    health_note_hand_over(replog, successor);
    replog->view.handing_over_since = 0;
    replog->stats.hand_overs += replog->stats.pending;
    lead_end(replog);
    for (size_t i = 0; i < replog->npeers; i++)
        join_forget(&replog->peers[i]); /* A member that is joining asks the successor. */
    view_append(replog, members, n);
}

/* Begins, cancels or completes the hand-over of an impaired leader. As before a shutdown, the leader first lets its
 * deliveries end, so that its successor repeats none. */
static void advance_hand_over(struct kap_replog *replog)
{
    const bool leads_on = replog->view.role == ROLE_LEADER && !replog->view.is_leaving;
    if (!leads_on || !health_should_hand_over(replog)) {
        const bool was_handing_over = replog->view.handing_over_since;
        replog->view.handing_over_since = 0;
        if (was_handing_over && leads_on)
            lead_resume(replog);
        return;
    }
    if (!replog->view.handing_over_since) {
        replog->view.handing_over_since = replog->now;
        lead_pause(replog);
    }
    const bool is_drained = !replog->pending.nin_progress && replog->lead.stable_index >= replog->log.last;
    const struct peer *successor = health_find_successor(replog);
    /* The next tick of a starved leader will be about as late as this one. */
    const int64_t next_tick_at = replog->now + (replog->now - replog->ticked_at);
    if (successor && (is_drained || next_tick_at - replog->view.handing_over_since > HAND_OVER_WAIT_NS))
        hand_over_to(replog, successor);
}

/* Extends the timeouts after this process was suspended, as it could not receive messages meanwhile. After a long
 * suspension the others get the whole timeout: they have continued without this member, which alone would repeat all
 * that they have sent. */
static void extend_timeouts(struct kap_replog *replog)
{
    const int64_t grace_ns = replog->now - replog->ticked_at > KAP_TAKEOVER_NS ? KAP_TAKEOVER_NS : 3 * KAP_HEARTBEAT_NS;
    replog->view.changed_at = KAP_MAX(replog->view.changed_at, replog->now - KAP_TAKEOVER_NS + grace_ns);
    replog->view.observing_since = replog->view.changed_at;
}

/* A leader's log is complete once no member is missing, as none can have more then. A follower has its leader's log,
 * and so lacks the same events. */
static void update_completeness(struct kap_replog *replog)
{
    const struct peer *leader = view_leader(replog);
    if (leader && leader->contact.status.role == ROLE_LEADER)
        log_set_incomplete(replog, leader->contact.status.is_incomplete);
    else if (replog->view.role == ROLE_LEADER && !view_has_missing_peers(replog))
        log_set_incomplete(replog, false);
}

void view_tick(struct kap_replog *replog)
{
    if (replog->now - replog->ticked_at > KAP_S)
        extend_timeouts(replog);
    if (replog->view.role != ROLE_OUTSIDE && should_yield(replog))
        view_yield(replog, "a stronger view exists");
    view_check_rivals(replog);
    process_claims(replog);
    update_slow_peers(replog);
    if (replog->view.role == ROLE_LEADER)
        remove_gone_members(replog);
    update_completeness(replog);
    if (replog->view.role == ROLE_FOLLOWER)
        claim_if_next(replog);
    if (replog->view.role == ROLE_CANDIDATE)
        lead_if_accepted(replog);
    if (replog->view.role == ROLE_OUTSIDE)
        join_or_begin(replog);
    if (replog->view.is_leaving)
        transfer_lead(replog);
    advance_hand_over(replog);
}

int64_t view_deadline(const struct kap_replog *replog)
{
    if (replog->nlisted == 0 && replog->view.role == ROLE_LEADER)
        return INT64_MAX;
    return replog->ticked_at +
           (replog->view.role == ROLE_OUTSIDE || replog->view.role == ROLE_CANDIDATE || replog->view.stronger_since
                ? 20 * KAP_MS
                : 100 * KAP_MS);
}

/* --- Setup, and calls from the other files --- */

void view_init(struct kap_replog *replog)
{
    replog->view.changed_at = replog->now;
}

void view_raise_number(struct kap_replog *replog, uint64_t number)
{
    replog->view.number = KAP_MAX(replog->view.number, number);
}

void view_begin_leaving(struct kap_replog *replog)
{
    replog->view.is_leaving = true;
    replog->view.has_left = false;
    replog->view.leaving_at = replog->now;
    if (replog->view.role == ROLE_LEADER)
        lead_pause(replog);
}

void view_cancel_leaving(struct kap_replog *replog)
{
    replog->view.is_leaving = replog->view.has_left = false;
    if (replog->view.role == ROLE_LEADER)
        lead_begin(replog);
}

void view_confirm(struct kap_replog *replog, struct peer *p)
{
    p->view.confirmed_at = replog->now;
}

void view_forget(struct peer *p)
{
    p->view = (struct peer_view){ .slow_since = p->view.slow_since };
}
