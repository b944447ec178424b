/* Decides when an impaired leader hands over the lead, and to whom (health.h). view.c carries out the hand-over.
 *
 * Each header carries two sets of enum kap_impairment. A member's *impairments* are its present faults. Its *risks* are
 * the faults that it may have as a leader. A leader hands over only to a follower whose risks are less than its own
 * impairments. Two kinds of risks keep the lead from bouncing between members:
 *
 * - A member that is a little late risks being slow. So nothing moves on a machine that is overloaded as a whole.
 * - The impairments for which a member has handed over stay risks for a while, which grows with each hand-over. A fault
 *   that comes with the work of leading therefore moves the lead ever more rarely.
 *
 * internal/health.h describes struct health and the health_*() functions, and health.h the kap_replog_*() functions. */
#include "protocol/replicated_log/impl.h"

/* A longer time between two ticks counts as late. In a cluster they are due every 100 ms. */
#define PUNCTUAL_NS (250 * KAP_MS)
/* The time over which the share of late time is averaged. */
#define AVERAGE_NS (6 * KAP_S)
/* A pause counts for at most this long, so that a single suspension does not make a member slow. The limit doubles
 * right after another pause, as a badly starved member has only a tick every few seconds. */
#define LONGEST_PAUSE_NS (2 * KAP_S)
/* A member becomes slow when it is late for this share of the time. It stays slow until it is prompt again, which means
 * below the second share. */
#define SLOW_SHARE 0.5
#define PROMPT_SHARE 0.15
/* A follower must be healthier for this long, so that a fault which all members find, or lose, at slightly different
 * times moves nothing. A slow leader does not wait, as its lateness is an average already. */
#define HEALTHIER_NS (4 * KAP_S)
/* How long the impairments stay risks after a first hand-over, and at most. */
#define FIRST_DOUBT_NS (30 * KAP_S)
#define LONGEST_DOUBT_NS (32 * KAP_MINUTE)
enum { DOUBT_GROWTH = 4 };

void kap_replog_set_impairments(struct kap_replog *replog, unsigned impairments)
{
    replog->health.driver_impairments = impairments;
}

unsigned kap_replog_get_leader_impairments(struct kap_replog *replog)
{
    const struct peer *leader = view_leader(replog);
    return leader ? leader->contact.status.health.impairments : 0;
}

static bool is_prompt(const struct kap_replog *replog)
{
    return replog->health.late_share < PROMPT_SHARE;
}

struct health_report health_make_report(const struct kap_replog *replog)
{
    const unsigned impairments = replog->health.driver_impairments | (replog->health.is_slow ? KAP_IMPAIRED_SPEED : 0);
    const unsigned former = replog->now - replog->health.handed_over_at < replog->health.risk_period_ns
                                ? replog->health.former_impairments
                                : 0;
    return (struct health_report){ .is_known = true,
                                   .impairments = impairments,
                                   .risks = impairments | former | (is_prompt(replog) ? 0 : KAP_IMPAIRED_SPEED) };
}

bool health_is_peer_starved(const struct kap_replog *replog, const struct peer *p)
{
    return (p->contact.status.health.impairments & KAP_IMPAIRED_SPEED) && is_prompt(replog);
}

/* Updates the moving average of the time in which this member was late. A single server has no regular ticks, and is
 * never slow. */
static void measure_lateness(struct kap_replog *replog)
{
    const int64_t passed_ns = KAP_MIN(replog->now - replog->ticked_at,
                                      (replog->health.has_paused ? 2 : 1) * LONGEST_PAUSE_NS);
    const double late = passed_ns > PUNCTUAL_NS && replog->health.has_regular_ticks ? 1 : 0;
    replog->health.has_paused = replog->health.has_regular_ticks && passed_ns >= KAP_SILENCE_NS;
    replog->health.has_regular_ticks = replog->nlisted > 0;
    if (is_prompt(replog))
        replog->health.prompt_at = replog->now;
    replog->health.late_share += (late - replog->health.late_share) * (double)passed_ns / (double)AVERAGE_NS;
    replog->health.is_slow = replog->health.late_share > SLOW_SHARE || (replog->health.is_slow && !is_prompt(replog));
}

/* Returns whether a follower could take the lead at once: it responds, stays, and is neither joining nor behind. If
 * this member is slow, the report must be from after it became late, as the whole machine may have paused. */
static bool can_lead(const struct kap_replog *replog, const struct peer *p)
{
    const struct status *s = &p->contact.status;
    if (replog->health.is_slow && p->contact.echoed_at < replog->health.prompt_at)
        return false;
    return s->health.is_known && s->leader == replog->process &&
           peer_liveness(replog, p) <= (replog->health.is_slow ? KAP_QUIET : KAP_HEARD) && !s->is_ready_to_leave &&
           !s->is_full && !s->is_resubmitting && !p->join.admission_index;
}

const struct peer *health_find_successor(struct kap_replog *replog)
{
    const struct peer *best = NULL;
    unsigned least = health_make_report(replog).impairments;
    for (size_t i = 1; i < replog->view.n && least && replog->view.role == ROLE_LEADER; i++) {
        const struct peer *p = peer_by_process(replog, replog->view.members[i].process);
        if (p && can_lead(replog, p) && p->contact.status.health.risks < least) {
            best = p;
            least = p->contact.status.health.risks;
        }
    }
    return best;
}

/* Returns another member that leads and is prompt, or NULL. A starved member may have lost its place in that view, and
 * may read its messages many seconds late. */
static const struct peer *find_prompt_leader(const struct kap_replog *replog)
{
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        const struct status *s = &p->contact.status;
        if (p->is_listed && s->role == ROLE_LEADER && s->health.is_known && !(s->health.risks & KAP_IMPAIRED_SPEED) &&
            replog->now - p->contact.received_at < KAP_MOVE_NS && peer_liveness(replog, p) != KAP_DOWN)
            return p;
    }
    return NULL;
}

void health_note_alone(struct kap_replog *replog)
{
    replog->health.has_regular_ticks = false;
}

void health_tick(struct kap_replog *replog)
{
    measure_lateness(replog);
    if (!health_find_successor(replog))
        replog->health.healthier_since = 0;
    else if (!replog->health.healthier_since)
        replog->health.healthier_since = replog->now;
}

bool health_should_hand_over(const struct kap_replog *replog)
{
    return replog->health.healthier_since &&
           (replog->health.is_slow || replog->now - replog->health.healthier_since >= HEALTHIER_NS);
}

static const char *describe_worst(unsigned impairments)
{
    if (impairments & KAP_IMPAIRED_INPUT)
        return "it cannot read an input";
    return impairments & KAP_IMPAIRED_SPEED ? "it is too slow" : "its disk does not respond";
}

void health_note_hand_over(struct kap_replog *replog, const struct peer *successor)
{
    const bool is_repeated = replog->health.risk_period_ns &&
                             replog->now - replog->health.handed_over_at < 2 * LONGEST_DOUBT_NS;
    replog->health.risk_period_ns = is_repeated
                                        ? KAP_MIN(DOUBT_GROWTH * replog->health.risk_period_ns, LONGEST_DOUBT_NS)
                                        : FIRST_DOUBT_NS;
    replog->health.handed_over_at = replog->now;
    replog->health.former_impairments = health_make_report(replog).impairments;
    replog->health.healthier_since = 0;
    replog_send_notice(replog, KAP_REPLOG_HANDS_OVER, kap_str(successor->id),
                       describe_worst(replog->health.former_impairments));
}

/* Returns whether this member and the peer both work, each in its own view. A congested link may lose beacons too. */
static bool is_separated(const struct kap_replog *replog, const struct peer *p)
{
    const bool is_running = replog->now - p->contact.received_at < KAP_MOVE_NS && peer_liveness(replog, p) != KAP_DOWN;
    return replog->view.role != ROLE_OUTSIDE && p->is_listed &&
           ((p->congestion.is_congested && is_running) || standing_back_is_separated_from(replog, p));
}

size_t kap_replog_list_unwell(const struct kap_replog *replog, struct kap_unwell_member ret[static KAP_MEMBERS_MAX + 1])
{
    size_t n = 0;
    if (replog->standing_back.is_active)
        ret[n++] = (struct kap_unwell_member){ replog->config.self, KAP_MEMBER_STANDS_BACK };
    else if (replog->health.is_slow && find_prompt_leader(replog))
        ret[n++] = (struct kap_unwell_member){ replog->config.self, KAP_MEMBER_STARVED };
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        if (standing_back_is_reported_by(replog, p))
            ret[n++] = (struct kap_unwell_member){ kap_str(p->id), KAP_MEMBER_STANDS_BACK };
        else if (is_separated(replog, p))
            ret[n++] = (struct kap_unwell_member){ kap_str(p->id), KAP_MEMBER_SEPARATED };
        else if (p->is_listed && health_is_peer_starved(replog, p) && peer_liveness(replog, p) <= KAP_QUIET)
            ret[n++] = (struct kap_unwell_member){ kap_str(p->id), KAP_MEMBER_STARVED };
    }
    return n;
}
