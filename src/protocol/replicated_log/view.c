/* Leader and followers. The number of a view increases with each change. Its first member leads. When that one is
 * gone, the next member claims the lead and asks the others for their end of the log. When members of two views
 * hear each other, those of the weaker view leave it and join the other. */
#include "protocol/replicated_log/impl.h"

#define SURE_NS (300 * KAP_MS)     /* the other view must be stronger for this long */
#define FINISHED_NS (900 * KAP_MS) /* or this long while deliveries are in progress: the other view would repeat them */
#define SUCCESSOR_NS (8 * KAP_S)   /* how long a leaving member waits for one that is joining */
#define RIVAL_NS (5 * KAP_S)       /* after this time two views that hear each other continue side by side */
#define LAGS_AFTER_NS (2 * KAP_S)  /* of slow answers */
#define ANSWER_NS (3 * KAP_S)      /* without an answer another leader is asked */
#define GREETING_NS (800 * KAP_MS) /* in which members that were just added are heard */
#define OTHERS_NS (200 * KAP_MS)   /* for the larger part of a cluster: the others are probably down */

bool view_has(const struct kap_replog *d, uint64_t process)
{
    for (size_t i = 0; i < d->view.n; i++)
        if (d->view.members[i].process == process)
            return true;
    return false;
}

struct peer *view_leader(struct kap_replog *d)
{
    return d->view.role == FOLLOWS && d->view.follows == d->view.leader ? peer_of_process(d, d->view.leader) : NULL;
}

/* ---- changes ---- */

static void notify_role(struct kap_replog *d)
{
    if (d->view.role == LEADS)
        delivery_notice(d, KAP_REPLOG_LEADS, d->config.self, "");
    else if (d->view.role == FOLLOWS)
        delivery_notice(d, KAP_REPLOG_FOLLOWS, kap_str(d->view.members[0].id), "");
}

void view_set(struct kap_replog *d, uint64_t number, const struct view_member *members, size_t n, uint64_t index)
{
    const uint64_t leader_before = d->view.follows;
    const bool led = d->view.role == LEADS, joins = d->view.role == OUTSIDE;
    if (joins || n > d->view.n)
        d->view.hears_from = d->now;
    memmove(d->view.members, members, n * sizeof *members);
    d->view.n = n;
    d->view.number = number;
    d->view.leader = d->view.follows = n ? members[0].process : 0;
    d->view.changed_at = d->now;
    d->view.better_at = 0;
    d->stats.views++;
    store_soon(d); /* the disk must show after a restart that this member was in this view */
    log_begin_term(d, (struct term){ number, d->view.leader, index });
    if (!view_has(d, d->process)) {
        d->view.left = d->view.leaving;
        /* the others have them and deliver them; after a start they would be delivered again */
        if (d->view.left) {
            log_drop_pending(d);
            log_set_incomplete(d, true);
        }
        view_leave(d, "the others continued without this member");
        return;
    }
    d->view.role = d->view.leader == d->process ? LEADS : FOLLOWS;
    retraction_note_view(d);
    if (joins)
        input_step(d, KAP_REPLOG_JOINED);
    if (d->view.leader != leader_before || (d->view.role == LEADS && !led))
        notify_role(d);
    if (d->view.role == LEADS && !led) {
        d->view.leads_from = number;
        input_begin_leading(d);
        lead_begin(d);
    } else if (d->view.role == LEADS) {
        route_members_changed(d);
        if (view_is_cut_off(d))
            lead_split(d);
    } else if (d->view.leader != leader_before) {
        lead_report_late(d);
        proposals_again(d);
    }
}

void view_append(struct kap_replog *d, const struct view_member *members, size_t n)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct view_member copy[KAP_MEMBERS_MAX];
    memcpy(copy, members, n * sizeof *members);
    put_number(&b, d->view.number + 1);
    put_number(&b, n);
    for (size_t i = 0; i < n; i++) {
        put_text(&b, kap_str(members[i].id));
        put_word(&b, members[i].process);
    }
    if (n > d->view.n && n > 0) /* the new member receives the entry too */
        d->view.members[d->view.n++] = copy[n - 1];
    log_append(d, LOG_VIEW, kap_buf_str(&b));
    view_set(d, d->view.number + 1, copy, n, d->log.last);
}

size_t view_without(const struct kap_replog *d, const char *id, struct view_member *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < d->view.n; i++)
        if (strcmp(d->view.members[i].id, id) != 0)
            ret[n++] = d->view.members[i];
    return n;
}

void view_remove(struct kap_replog *d, const struct peer *p)
{
    struct view_member members[KAP_MEMBERS_MAX];
    if (!view_has(d, p->contact.process))
        return;
    const size_t n = view_without(d, p->id, members);
    view_append(d, members, n);
}

void view_leave(struct kap_replog *d, const char *why)
{
    if (d->view.role != OUTSIDE)
        delivery_notice(d, KAP_REPLOG_LEFT_OUT, KAP_STR(""), why);
    lead_end(d);
    d->view.role = OUTSIDE;
    d->view.n = 0;
    d->view.leader = d->view.follows = 0;
    join_cancel(d);
    d->view.better_at = 0;
    d->view.changed_at = d->now;
    input_step(d, KAP_REPLOG_LEFT);
}

static struct view_member own_view_member(const struct kap_replog *d)
{
    struct view_member s = { .process = d->process };
    snprintf(s.id, sizeof s.id, "%.*s", KAP_STR_ARG(d->config.self));
    return s;
}

/* A view of this member alone. */
static void begin_view(struct kap_replog *d)
{
    const struct view_member view_member = own_view_member(d);
    log_skip(d); /* its first log entry has a number of its own */
    d->view.role = CLAIMS;
    input_step(d, KAP_REPLOG_BEGAN);
    view_set(d, d->view.number + 1, &view_member, 1, d->log.last);
}

/* ---- members that are gone ---- */

static bool is_gone(const struct kap_replog *d, const struct view_member *s)
{
    if (s->process == d->process)
        return false;
    for (size_t i = 0; i < d->npeers; i++) {
        const struct peer *p = &d->peers[i];
        if (strcmp(p->id, s->id) != 0)
            continue;
        if (p->contact.former == s->process)
            /* it was restarted. If not, it or this member has just joined, and they have not heard each other yet */
            return true;
        if (p->contact.status.leaves && p->contact.status.role == FOLLOWS && d->view.role == LEADS)
            return true; /* it has announced that it leaves */
        /* A member needs time to follow a new view. But the removal of one silent member must not extend the wait for the next. */
        const int64_t word_at = KAP_MIN(KAP_MAX(p->view.fits_at, d->view.changed_at),
                                        KAP_MAX(p->contact.heard_at, d->view.hears_from));
        return !p->listed || liveness(d, p) >= KAP_FAILED || kap_liveness_by_time(word_at, d->now) == KAP_SILENT;
    }
    return true;
}

static size_t without_gone(const struct kap_replog *d, struct view_member *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < d->view.n; i++)
        if (!is_gone(d, &d->view.members[i]))
            ret[n++] = d->view.members[i];
    return n;
}

static void leave_out(struct kap_replog *d)
{
    struct view_member members[KAP_MEMBERS_MAX];
    const size_t n = without_gone(d, members);
    if (n < d->view.n)
        view_append(d, members, n);
}

/* ---- slow members ----
 * A member that is overloaded or far away answers late. It stays in the view, and the others do not wait for its
 * answers. Before it takes the lead, it must ask them for log entries that it lacks, and a member that hears the
 * leader does not answer. */

static void watch_answers(struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++) {
        struct peer *p = &d->peers[i];
        const bool is_heard = view_has(d, p->contact.process) && d->now - p->view.fits_at < KAP_LEASE_NS;
        const bool takes_long = is_heard && d->now - p->contact.answered_at > KAP_SILENCE_NS;
        p->view.slow_at = !takes_long ? 0 : p->view.slow_at ? p->view.slow_at : d->now;
    }
}

static bool is_slow(const struct kap_replog *d, const struct peer *p)
{
    return p->view.slow_at && d->now - p->view.slow_at > LAGS_AFTER_NS;
}

bool view_lags(const struct kap_replog *d, const struct peer *p)
{
    bool others_answer = false;
    for (size_t i = 0; i < d->npeers && is_slow(d, p); i++)
        others_answer |= view_has(d, d->peers[i].contact.process) && !is_slow(d, &d->peers[i]);
    return others_answer;
}

int64_t view_trusts_until(const struct kap_replog *d, const struct peer *p)
{
    if (view_lags(d, p))
        return p->view.fits_at + KAP_LEASE_NS;
    return p->contact.answered_at + (is_slow(d, p) ? KAP_SLOW_LEASE_NS : KAP_LEASE_NS);
}

/* ---- the lead is claimed ---- */

/* Asks the members that were not asked yet. One that has just joined may have been heard only now. */
static void ask_for_tails(struct kap_replog *d)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, d->view.number);
    put_number(&b, d->log.last);
    for (size_t i = 0; i < d->npeers; i++) {
        struct peer *p = &d->peers[i];
        if (p->view.claimed == d->view.number || !view_has(d, p->contact.process))
            continue;
        p->view.claimed = d->view.number;
        link_part(p, PART_CLAIM, kap_buf_str(&b));
    }
}

static void claim(struct kap_replog *d)
{
    struct view_member members[KAP_MEMBERS_MAX];
    size_t n = without_gone(d, members);
    uint64_t number = d->view.number;
    for (size_t i = 0; i < d->npeers; i++)
        number = KAP_MAX(number, d->peers[i].contact.status.number);
    d->view.role = CLAIMS;
    d->view.number = number + 1;
    d->view.leader = d->process;
    d->view.n = n;
    memcpy(d->view.members, members, n * sizeof *members);
    d->view.changed_at = d->now;
    d->view.better_at = 0;
    ask_for_tails(d);
}

/* The leader may still deliver: its lease depends on the answers of this member. */
static bool hears_leader(struct kap_replog *d)
{
    const struct peer *p = d->view.role == FOLLOWS ? peer_of_process(d, d->view.leader) : NULL;
    return p && p->contact.status.role == LEADS && liveness(d, p) != KAP_DOWN &&
           d->now - p->contact.heard_at < KAP_LEASE_NS && has_rule(d, KAP_REPLOG_ONE_LEADER);
}

static void follow_claim(struct kap_replog *d, struct peer *from)
{
    const uint64_t number = from->view.claims, last = from->view.claims_after;
    from->view.claims = 0;
    const bool is_over = number < from->contact.status.number; /* That member has continued without this one. */
    if (d->view.role == OUTSIDE || is_over || number < d->view.number ||
        (number == d->view.number && from->contact.process <= d->view.leader) || !view_has(d, from->contact.process))
        return;
    if (d->view.role == LEADS)
        lead_end(d);
    d->view.role = FOLLOWS;
    d->view.number = number;
    d->view.leader = from->contact.process;
    d->view.changed_at = d->now;
    d->view.better_at = 0;
    from->view.fits_at = d->now;
    log_send_after(d, from, PART_LOG_ENTRY, last);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, number);
    put_number(&b, d->log.last);
    link_part(from, PART_TAIL, kap_buf_str(&b));
}

static void answer_claims(struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++)
        if (d->peers[i].view.claims && !hears_leader(d))
            follow_claim(d, &d->peers[i]);
}

void view_on_claim(struct kap_replog *d, struct peer *from, struct reader *r)
{
    from->view.claims = get_number(r);
    from->view.claims_after = get_number(r);
    if (r->bad)
        from->view.claims = 0;
    answer_claims(d);
}

void view_on_tail(struct kap_replog *d, struct peer *from, struct reader *r)
{
    from->view.claim = get_number(r);
    from->view.claim_last = get_number(r);
    from->view.fits_at = d->now;
}

/* The member has heard this one since the claim, and still follows another leader, which this one hears too. So it will not answer. */
static bool declines_claim(struct kap_replog *d, const struct peer *p)
{
    const struct peer *leader = peer_of_process(d, p->contact.status.leader);
    return p->contact.heard_at - p->contact.late_ns > d->view.changed_at && leader &&
           leader->contact.status.role == LEADS && liveness(d, leader) == KAP_HEARD;
}

/* A majority does not wait for the members that decline. Their leader gives way only to another leader, so both would stand still. */
static void lead_when_answered(struct kap_replog *d)
{
    struct view_member members[KAP_MEMBERS_MAX];
    const size_t asked = without_gone(d, members);
    size_t n = 0;
    ask_for_tails(d);
    for (size_t i = 0; i < asked; i++) {
        const struct peer *p = peer_of_process(d, members[i].process);
        if (members[i].process == d->process || (p && p->view.claim == d->view.number) ||
            !has_rule(d, KAP_REPLOG_CLAIM_ANSWERS))
            members[n++] = members[i];
        else if (!p || !declines_claim(d, p))
            return;
    }
    if (n < asked && 2 * n <= d->nlisted + 1)
        return;
    memcpy(d->view.members, members, n * sizeof *members);
    d->view.n = n;
    for (size_t i = 0; i < n; i++) {
        struct peer *p = peer_of_process(d, members[i].process);
        if (p)
            log_send_after(d, p, PART_LOG_ENTRY, p->view.claim_last);
    }
    view_append(d, members, n);
}

/* ---- outside of a view ---- */

/* A leader that has joined another view reports the size of that one. With it, its former followers would see no reason to join too. */
size_t view_size(const struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers && d->view.role == FOLLOWS; i++)
        if (d->peers[i].contact.process == d->view.leader && d->peers[i].contact.status.role != FOLLOWS)
            return d->peers[i].contact.status.size;
    size_t n = d->view.role != OUTSIDE;
    for (size_t i = 0; i < d->npeers; i++)
        n += view_has(d, d->peers[i].contact.process) &&
             kap_liveness_by_time(d->peers[i].contact.answered_at, d->now) == KAP_HEARD;
    return n;
}

/* The tasks of the stronger view continue. A complete view is stronger than an incomplete one, then one with clearly more points,
 * then the larger one, then one that has had data for longer. */
struct strength {
    bool incomplete;
    uint64_t size, fed, number, leader;
    struct weight weight;
};

/* Sides that get all data differ a little, as clients write to them at different moments. After a short partition that may be
 * the whole difference. Many more seconds with data count too, as both weights may be mostly from an earlier absence. */
static bool has_more_data(struct strength a, struct strength b)
{
    const bool is_fed_longer = a.fed >= b.fed + FED_SECONDS;
    if (!a.weight.is_known || !b.weight.is_known)
        return is_fed_longer;
    if (!a.weight.is_long && !b.weight.is_long)
        return a.size == b.size ? a.weight.points > 2 * (b.weight.points + 1) : is_fed_longer;
    return a.weight.points >= b.weight.points + (is_fed_longer ? 0 : b.weight.points / 4 + 2);
}

static bool is_stronger(struct strength a, struct strength b)
{
    if (a.incomplete != b.incomplete)
        return b.incomplete;
    if (has_more_data(a, b) || has_more_data(b, a))
        return has_more_data(a, b);
    if (a.size != b.size)
        return a.size > b.size;
    if (a.fed != b.fed)
        return a.fed > b.fed;
    return a.number != b.number ? a.number > b.number : a.leader > b.leader;
}

static struct strength strength_of(const struct peer *p)
{
    return (struct strength){ p->contact.status.incomplete, p->contact.status.size, p->contact.status.fed,
                              p->contact.status.number,     p->contact.process,     p->contact.status.weight };
}

static bool is_fresh(const struct kap_replog *d, const struct peer *p)
{
    return p->listed && p->contact.process && liveness(d, p) == KAP_HEARD;
}

static bool is_other_leader(const struct kap_replog *d, const struct peer *p)
{
    return is_fresh(d, p) && p->contact.status.role == LEADS && p->contact.process != d->view.leader;
}

static struct peer *best_leader(struct kap_replog *d)
{
    struct peer *best = NULL;
    for (size_t i = 0; i < d->npeers; i++) {
        struct peer *p = &d->peers[i];
        if (is_other_leader(d, p) && (!best || is_stronger(strength_of(p), strength_of(best))))
            best = p;
    }
    return best;
}

/* A member that may soon lead, or has a leader that we can join. */
static bool may_wait_for(const struct kap_replog *d, const struct peer *p)
{
    if (!p->listed || p->contact.status.leaves)
        return false;
    if (liveness(d, p) == KAP_DOWN) /* It may be starting as well, with events or points that only it has. */
        return d->now - d->started_at < (d->log.incomplete ? KAP_START_LEAD_NS : d->input.latest_ns ? KAP_START_NS : 0);
    if (!is_fresh(d, p) || !p->contact.status.is_known) /* It states its role once it knows this process. */
        return d->now - d->view.changed_at < KAP_START_LEAD_NS;
    if (p->contact.status.role != OUTSIDE)
        return d->now - d->view.changed_at < 2 * KAP_START_LEAD_NS;
    if (p->contact.status.incomplete != d->log.incomplete)
        return d->log.incomplete;
    if (p->contact.status.latest_ns != d->input.latest_ns)
        return p->contact.status.latest_ns > d->input.latest_ns;
    return strcmp(p->id, d->config.self.p) < 0;
}

static void join_or_begin(struct kap_replog *d)
{
    struct peer *leader = best_leader(d);
    if (d->view.leaving && (d->view.left || !leader || d->now - d->view.leaving_at > SUCCESSOR_NS)) {
        d->view.left = true;
        return;
    }
    if (leader) {
        if (leader->contact.process != d->join.asked || d->now - d->join.asked_at > ANSWER_NS)
            join_ask(d, leader);
        return;
    }
    if (!d->defined && d->now - d->started_at < KAP_START_LEAD_NS)
        return;
    for (size_t i = 0; i < d->npeers; i++)
        if (may_wait_for(d, &d->peers[i]))
            return;
    begin_view(d);
}

/* ---- another view ---- */

static bool may_have_delivered(const struct kap_replog *d, const struct peer *p)
{
    const bool gave_all = p->contact.left_well || (p->sync.admits && p->sync.step && p->contact.status.role == OUTSIDE);
    const bool is_known = p->contact.status.leaves || (gave_all && is_fresh(d, p)); /* what it delivered */
    return p->listed && !view_has(d, p->contact.process) && liveness(d, p) != KAP_DOWN && !is_known;
}

bool view_misses(const struct kap_replog *d, const struct peer *p)
{
    return d->view.role == LEADS && may_have_delivered(d, p);
}

bool view_misses_some(const struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++)
        if (may_have_delivered(d, &d->peers[i]))
            return true;
    return false;
}

bool view_is_cut_off(const struct kap_replog *d)
{
    return 2 * d->view.n <= d->nlisted + 1 && view_misses_some(d) && has_rule(d, KAP_REPLOG_WAIT_FOR_OTHERS);
}

static bool is_rival(const struct kap_replog *d, const struct peer *p)
{
    return view_misses(d, p) && is_fresh(d, p) && p->contact.status.role != OUTSIDE && p->contact.status.size > 0;
}

void view_look_for_rivals(struct kap_replog *d)
{
    bool found = false;
    for (size_t i = 0; i < d->npeers; i++)
        found |= is_rival(d, &d->peers[i]);
    d->view.rival_at = !found ? 0 : d->view.rival_at ? d->view.rival_at : d->now;
}

/* Members that were just added will be heard soon. They still lead views of their own. */
static bool expects_some(const struct kap_replog *d)
{
    bool found = false;
    for (size_t i = 0; i < d->npeers; i++) {
        const struct peer *p = &d->peers[i];
        found |= !p->contact.status.is_known && d->now - p->listed_at < GREETING_NS && view_misses(d, p);
    }
    return found;
}

bool view_awaits_rival(const struct kap_replog *d)
{
    return d->view.rival_at && d->now - d->view.rival_at < RIVAL_NS;
}

int64_t view_wait_ns(const struct kap_replog *d)
{
    if (!has_rule(d, KAP_REPLOG_WAIT_FOR_OTHERS))
        return 0;
    if (view_awaits_rival(d) || expects_some(d))
        return INT64_MAX;
    return view_misses_some(d) && !view_is_cut_off(d) ? OTHERS_NS : 0;
}

/* ---- time ---- */

static bool leader_is_incomplete(struct kap_replog *d)
{
    const struct peer *leader = view_leader(d);
    return leader ? leader->contact.status.incomplete : d->log.incomplete;
}

/* A leader whose deliveries hang leaves without handing over, and reports its view until its process ends. A member that joined
 * it would stop its own deliveries for that time. */
static bool is_exiting(const struct peer *p)
{
    return p->contact.status.leaves && p->failure.is_gone;
}

/* The leader that this view gives way to; NULL: none. Small differences in points do not count, so strength is not transitive: each
 * of three views may be stronger than the best of the other two. In such a cycle a view gives way only to a leader with a higher
 * process number, so that some views end, but not all. */
static const struct peer *find_stronger_leader(struct kap_replog *d)
{
    const struct peer *best = best_leader(d);
    if (!best)
        return NULL;
    const struct strength own = { leader_is_incomplete(d), view_size(d),   d->input.fed,
                                  d->view.number,          d->view.leader, d->weight.shown };
    if (is_stronger(strength_of(best), own))
        return best;
    for (const struct peer *p = d->peers; p < d->peers + d->npeers; p++)
        if (is_other_leader(d, p) && p->contact.process > own.leader && is_stronger(strength_of(p), own))
            return p;
    return NULL;
}

static bool has_better(struct kap_replog *d)
{
    const struct peer *p = has_rule(d, KAP_REPLOG_ONE_VIEW) ? find_stronger_leader(d) : NULL;
    if (!p || is_exiting(p)) {
        d->view.better_at = 0;
        return false;
    }
    if (!d->view.better_at)
        d->view.better_at = d->now;
    /* The last messages of a former leader that was killed may arrive late, all at once. One that runs sends further ones. */
    const bool may_be_dead = p->contact.status.number < d->view.number &&
                             p->contact.heard_at - d->view.better_at < SURE_NS / 2;
    /* A new member that has had no data has nothing to give up, and the deliveries of the cluster wait until it has joined. */
    const bool is_new = d->view.n == 1 && !d->input.fed && p->contact.status.fed;
    return !may_be_dead && d->now - d->view.better_at >= (d->pending.under_way ? FINISHED_NS : is_new ? 0 : SURE_NS);
}

static void follow(struct kap_replog *d)
{
    for (size_t i = 0; i < d->view.n; i++) {
        if (d->view.members[i].process == d->process) {
            claim(d);
            return;
        }
        if (!is_gone(d, &d->view.members[i]))
            return;
    }
}

static bool knows_more(const struct kap_replog *d)
{
    return d->stats.pending > 0 || (d->log.nterms && d->log.last > d->log.terms[d->log.nterms - 1].from);
}

/* Pending events would wait until this member is back, and delivered ones would be delivered again. A member that
 * is joining can take them over. */
static bool has_successor(const struct kap_replog *d)
{
    bool found = false;
    for (size_t i = 0; i < d->npeers; i++) {
        const struct peer *p = &d->peers[i];
        found |= p->listed && liveness(d, p) != KAP_DOWN && !p->contact.status.leaves &&
                 (!p->failure.is_gone || is_fresh(d, p));
    }
    return found && knows_more(d) && d->now - d->view.leaving_at < SUCCESSOR_NS;
}

bool view_may_go(const struct kap_replog *d)
{
    if (d->view.role == FOLLOWS && d->pending.under_way)
        return false; /* the leader would repeat the attempts that it has asked this member to make */
    return d->view.leaving && !d->proposals.first && (d->view.left || d->view.role == FOLLOWS || d->view.n > 1);
}

static void hand_over(struct kap_replog *d)
{
    if (d->view.left || (d->pending.under_way && has_rule(d, KAP_REPLOG_HAND_OVER)))
        return;
    const bool is_known = d->lead.stable >= d->log.last || !has_rule(d, KAP_REPLOG_HAND_OVER);
    if (d->view.role == LEADS && is_known && d->view.n > 1) {
        d->stats.hand_overs += d->stats.pending;
        view_append(d, d->view.members + 1, d->view.n - 1);
    }
    if (d->view.role == LEADS && d->view.n == 1 && !has_successor(d))
        d->view.left = true;
}

/* A suspended process hears nobody, so it gives the others time before it removes them. After a long suspension it gives them the
 * whole timeout: they have continued without it, and alone it would repeat all that they have sent meanwhile. */
static void resume(struct kap_replog *d)
{
    const int64_t listens_ns = d->now - d->ticked_at > KAP_TAKEOVER_NS ? KAP_TAKEOVER_NS : 3 * KAP_HEARTBEAT_NS;
    d->view.changed_at = KAP_MAX(d->view.changed_at, d->now - KAP_TAKEOVER_NS + listens_ns);
    d->view.hears_from = d->view.changed_at;
}

void view_tick(struct kap_replog *d)
{
    if (d->now - d->ticked_at > KAP_S)
        resume(d);
    if (d->view.role != OUTSIDE && has_better(d)) {
        d->view.given_up_ns = KAP_MAX(d->now + d->input.ahead_ns, d->input.clock_ns);
        view_leave(d, "a stronger view exists");
    }
    view_look_for_rivals(d);
    answer_claims(d);
    watch_answers(d);
    if (d->view.role == LEADS)
        leave_out(d);
    if (d->view.role == LEADS && !view_misses_some(d))
        log_set_incomplete(d, false); /* no other member knows more */
    if (d->view.role == FOLLOWS)
        follow(d);
    if (d->view.role == CLAIMS)
        lead_when_answered(d);
    if (d->view.role == OUTSIDE)
        join_or_begin(d);
    if (d->view.leaving)
        hand_over(d);
}

int64_t view_deadline(const struct kap_replog *d)
{
    if (d->nlisted == 0 && d->view.role == LEADS)
        return INT64_MAX;
    return d->ticked_at +
           (d->view.role == OUTSIDE || d->view.role == CLAIMS || d->view.better_at ? 20 * KAP_MS : 100 * KAP_MS);
}

/* ---- life ---- */

void view_init(struct kap_replog *d)
{
    d->view.changed_at = d->now;
}

void view_restore(struct kap_replog *d, uint64_t number)
{
    d->view.number = number;
}

void view_begin_leaving(struct kap_replog *d)
{
    d->view.leaving = true;
    d->view.left = false;
    d->view.leaving_at = d->now;
    if (d->view.role == LEADS)
        lead_pause(d);
}

void view_stay(struct kap_replog *d)
{
    d->view.leaving = d->view.left = false;
    if (d->view.role == LEADS)
        lead_begin(d);
}

void view_confirm(struct kap_replog *d, struct peer *p)
{
    p->view.fits_at = d->now;
}

void view_forget(struct peer *p)
{
    p->view = (struct peer_view){ .slow_at = p->view.slow_at };
}
