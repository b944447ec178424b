/* Members that are in step: the status messages between members. */
#include "protocol/forwarding/forwarder_impl.h"

#define SLOW_NS (60 * KAP_S)
enum { NEARLY = 32 }; /* writes that are still to come to a member that is in step again */

/* ---- this member ---- */

bool kap_forwarder_ready(const struct kap_forwarder *f)
{
    return f->state == IN_STEP;
}

bool kap_forwarder_in_step(const struct kap_forwarder *f)
{
    return f->state == IN_STEP;
}

static bool was_lost(const struct forwarder_peer *p, int64_t now_ns)
{
    return p->silent && p->lost_ns && now_ns - p->lost_ns < KAP_CUT_OFF_NS;
}

bool kap_forwarder_others_live(const struct kap_forwarder *f, int64_t now_ns)
{
    /* It has just reported that it is behind, or was there before this process was suspended. */
    bool live = (f->state == FALLEN && now_ns - f->since_ns < KAP_START_NS) ||
                (f->paused_ns && now_ns - f->paused_ns < KAP_START_NS);
    for (int i = 0; i < f->nfellows; i++) {
        const struct forwarder_peer *p = &f->peers[i];
        live = live || (p->listed && (p->linked || was_lost(p, now_ns)));
    }
    return live;
}

static void doubt(struct kap_forwarder *f)
{
    for (struct own *w = f->first; w; w = w->next)
        w->doubtful = w->client;
}

/* Others do not take what was sent so long ago, so these clients may turn to them. So may those who wait for one member
 * after the other. */
static void refuse_doubtful(struct kap_forwarder *f, int64_t now_ns)
{
    for (struct own *w = f->first; w; w = w->next)
        if (w->since_ns + (w->doubtful ? 1 : 2) * KAP_WRITE_WAIT_NS < now_ns)
            forwarder_answer(f, w, false, now_ns);
}

void forwarder_enter(struct kap_forwarder *f, enum state state, int64_t now_ns)
{
    f->state = state;
    f->since_ns = now_ns;
    if (state < IN_STEP)
        doubt(f);
    for (int i = 0; i < f->nfellows; i++) {
        struct forwarder_peer *p = &f->peers[i];
        p->wait_ns = now_ns;
        if (state != IN_STEP)
            p->agreed = 0;
    }
}

/* The list of members that this one continued without is dropped: others report which members are behind. */
static void fall(struct kap_forwarder *f, int64_t now_ns)
{
    forwarder_enter(f, FALLEN, now_ns);
    f->stats.fell_behind++;
    for (int i = 0; i < f->nfellows; i++) {
        struct forwarder_peer *p = &f->peers[i];
        p->behind = false;
        p->lost = p->came;
    }
    f->without = 0;
    f->io.fall_behind(f->io.ctx);
}

static void next_step(struct kap_forwarder *f, uint64_t after)
{
    f->step = KAP_MAX(f->step, after) + 1;
    for (int i = 0; i < f->nfellows; i++)
        f->peers[i].agreed = 0;
}

void kap_forwarder_leave(struct kap_forwarder *f, int64_t now_ns)
{
    forwarder_enter(f, LEAVING, now_ns);
}

void kap_forwarder_stay(struct kap_forwarder *f, int64_t now_ns)
{
    if (f->state != LEAVING)
        return;
    next_step(f, f->step);
    forwarder_enter(f, JOINING, now_ns);
    forwarder_send_status(f, now_ns);
}

void kap_forwarder_held(struct kap_forwarder *f, int64_t now_ns)
{
    if (f->state != FALLEN)
        return;
    next_step(f, f->step);
    forwarder_enter(f, JOINING, now_ns);
    forwarder_send_status(f, now_ns);
}

void kap_forwarder_suspended(struct kap_forwarder *f, int64_t now_ns)
{
    for (int i = 0; i < f->nfellows; i++)
        f->peers[i].wait_ns = now_ns;
    if (f->state == IN_STEP && f->nfellows > 0)
        forwarder_enter(f, ASKING, now_ns);
    else if (f->state == JOINING)
        forwarder_enter(f, JOINING, now_ns); /* what others agreed to may be over */
}

void forwarder_time(struct kap_forwarder *f, int64_t now_ns)
{
    const int64_t pause_ns = now_ns - f->ticked_ns;
    f->ticked_ns = now_ns;
    if (pause_ns > KAP_WRITE_WAIT_NS) {
        f->paused_ns = now_ns;
        kap_forwarder_suspended(f, now_ns);
    }
}

/* Only members that confirmed it a moment ago are in the group: all others may have continued without this member. */
static uint32_t group(const struct kap_forwarder *f, int64_t now_ns)
{
    uint32_t n = 1;
    for (int i = 0; i < f->nfellows; i++)
        n += forwarder_waits_for(&f->peers[i]) && f->peers[i].agreed == f->step && now_ns - f->peers[i].sign_ns < KAP_S;
    return n;
}

/* ---- the others ---- */

/* A member that is behind is not waited for, once all members that are waited for know it. */
static void update_without(struct kap_forwarder *f, int64_t now_ns)
{
    kap_forward_set without = 0;
    for (int i = 0; i < f->nfellows; i++) {
        const struct forwarder_peer *p = &f->peers[i];
        bool known = p->listed && p->behind;
        for (int k = 0; k < f->nfellows && known; k++)
            known = k == i || !forwarder_waits_for(&f->peers[k]) || f->peers[k].heard >= p->version;
        if (known)
            without |= forwarder_bit(f, p);
    }
    const bool more = without & ~f->without;
    f->without = without;
    if (more)
        forwarder_answer_ready(f, now_ns);
}

void forwarder_set_behind(struct kap_forwarder *f, struct forwarder_peer *p, bool behind, int64_t now_ns)
{
    if (p->behind == behind)
        return;
    p->behind = behind;
    p->wait_ns = now_ns;
    if (behind) {
        p->version = ++f->version;
        f->stats.gone_without++;
    }
    update_without(f, now_ns);
}

/* A client waits for it longer than it should, or what others have to know. */
static bool is_late(const struct kap_forwarder *f, const struct forwarder_peer *p, int64_t wait_ns, int64_t now_ns)
{
    return p->listed && !p->behind &&
           (forwarder_awaited(f, p, p->linked || p->silent ? now_ns - wait_ns : INT64_MAX) ||
            (p->linked && p->asked && p->told > p->heard && KAP_MAX(p->asked_ns, p->wait_ns) < now_ns - wait_ns));
}

void forwarder_sign(struct kap_forwarder *f, struct forwarder_peer *p)
{
    f->waited_in_vain = false;
    f->resumed_ns = f->waits_until_ns = 0;
    p->sign_ns = f->ticked_ns;
    p->mute_ns = 0;
    p->silent = p->probe = p->gone = false;
}

static void see_who_is_mute(struct kap_forwarder *f, int64_t now_ns)
{
    for (int i = 0; i < f->nfellows; i++) {
        struct forwarder_peer *p = &f->peers[i];
        const bool mute = p->silent ||
                          (p->linked &&
                           (is_late(f, p, KAP_WRITE_WAIT_NS, now_ns) ||
                            (p->asked && p->probe &&
                             now_ns - p->asked_ns > NEAR_NS + (p->trip_ns < KAP_WRITE_WAIT_NS ? p->trip_ns : 0))));
        if (p->listed && mute && !p->mute_ns)
            p->mute_ns = now_ns;
    }
}

static void wait_for_sign(struct kap_forwarder *f, int64_t now_ns)
{
    f->waited_in_vain = true;
    f->waits_until_ns = now_ns + KAP_START_NS;
}

/* Clients write again after a pause, and no other member has said since whether it continued without this one: it may have
 * been cut off from all. So it waits for an answer before it accepts a write, but not again before it has heard one. */
void forwarder_resume(struct kap_forwarder *f, int64_t now_ns)
{
    const bool resumes = now_ns - f->written_ns > KAP_SILENCE_NS;
    bool any = false;
    f->written_ns = now_ns;
    if (!resumes || f->state != IN_STEP || f->waited_in_vain)
        return;
    f->resumed_ns = now_ns;
    see_who_is_mute(f, now_ns);
    for (int i = 0; i < f->nfellows; i++) {
        const struct forwarder_peer *p = &f->peers[i];
        if (p->listed && p->linked && !p->mute_ns && !(p->behind && p->learned_ns < p->wait_ns))
            return;
        any |= p->listed && (p->linked || p->silent);
    }
    if (!any)
        return;
    wait_for_sign(f, now_ns);
    forwarder_enter(f, CUT_OFF, now_ns);
}

/* Most others fell silent at once: probably this member is cut off. */
static bool is_cut_off(const struct kap_forwarder *f, int64_t now_ns)
{
    if (now_ns < f->waits_until_ns)
        return true;
    int64_t latest_ns = 0;
    int mute = 0, well = 0;
    for (int i = 0; i < f->nfellows; i++)
        if (f->peers[i].listed)
            latest_ns = KAP_MAX(latest_ns, f->peers[i].mute_ns);
    for (int i = 0; i < f->nfellows; i++) {
        const struct forwarder_peer *p = &f->peers[i];
        mute += p->listed && p->mute_ns && p->mute_ns > latest_ns - TOGETHER_NS;
        well += p->listed && p->linked && !p->mute_ns;
    }
    return mute > 1 && mute > well + 1 && now_ns - latest_ns < KAP_CUT_OFF_NS;
}

/* A member that is too slow again and again is waited for ever more rarely: each time costs clients KAP_WRITE_WAIT_NS. */
static void note_slow(struct forwarder_peer *p, int64_t now_ns)
{
    p->slow = now_ns - p->slow_ns < SLOW_NS ? p->slow + 1 : 1;
    p->slow_ns = now_ns;
}

static bool may_come_back(const struct forwarder_peer *p, int64_t now_ns)
{
    return p->slow < 2 || now_ns - p->slow_ns > (KAP_S << KAP_MIN(p->slow - 1, 5u));
}

static void see_to_late(struct kap_forwarder *f, int64_t now_ns)
{
    bool late = false, soon = false, unheard = false;
    for (int i = 0; i < f->nfellows; i++) {
        const struct forwarder_peer *p = &f->peers[i];
        const bool is_overdue = is_late(f, p, KAP_WRITE_WAIT_NS, now_ns);
        late = late || is_overdue;
        soon = soon || is_late(f, p, KAP_WRITE_WAIT_NS / 2, now_ns);
        /* A member whose connection was closed or refused has ended. That is no sign that this one is cut off. */
        unheard = unheard || (is_overdue && (p->linked || p->silent));
    }
    for (int i = 0; i < f->nfellows && soon; i++)
        f->peers[i].probe = true;
    if (!late)
        return;
    see_who_is_mute(f, now_ns);
    if (unheard && f->resumed_ns && !f->waited_in_vain)
        wait_for_sign(f, now_ns);
    if (is_cut_off(f, now_ns)) {
        if (f->state == IN_STEP)
            forwarder_enter(f, CUT_OFF, now_ns);
        else
            doubt(f);
        refuse_doubtful(f, now_ns);
        return;
    }
    for (int i = 0; i < f->nfellows; i++) {
        struct forwarder_peer *p = &f->peers[i];
        if (!is_late(f, p, KAP_WRITE_WAIT_NS, now_ns))
            continue;
        if (p->linked)
            note_slow(p, now_ns);
        forwarder_set_behind(f, p, true, now_ns);
    }
}

/* Others continue with a member that has not agreed to this one's step. So it may answer clients without this one. */
static bool is_active_elsewhere(const struct kap_forwarder *f, const struct forwarder_peer *p, int64_t now_ns)
{
    return !f->is_idle && p->listed && p->agreed != f->step && p->active_ns && now_ns - p->active_ns < KAP_FRESH_NS;
}

/* A member that starts has not seen the others fall silent. It learns that from the members on its side. */
static bool is_on_smaller_side(const struct kap_forwarder *f)
{
    int listed = 1, reached = 1;
    bool one_is_cut_off = false;
    for (int i = 0; i < f->nfellows; i++) {
        const struct forwarder_peer *p = &f->peers[i];
        listed += p->listed;
        reached += p->listed && p->linked;
        one_is_cut_off |= p->listed && p->linked && p->cut_off;
    }
    return !f->is_idle && f->state == JOINING && one_is_cut_off && 2 * reached <= listed;
}

/* All that may be there wait for this member. */
static bool all_agreed(const struct kap_forwarder *f, int64_t now_ns)
{
    const bool in_time = now_ns - f->since_ns < KAP_START_NS;
    if ((f->paused_ns && now_ns - f->paused_ns < STALE_NS) || is_on_smaller_side(f))
        return false;
    for (int i = 0; i < f->nfellows; i++) {
        const struct forwarder_peer *p = &f->peers[i];
        if (is_active_elsewhere(f, p, now_ns))
            return false;
        if (in_time && p->linked && p->first && !p->first->what->client && p->first->what->since_ns < f->since_ns)
            return false; /* what was answered here has to be in the states that are taken */
        if (in_time && p->linked && p->lost > p->settled_there &&
            !(p->asked && now_ns - p->asked_ns > KAP_WRITE_WAIT_NS))
            return false; /* and so has what came here: until its client is answered, others may not have it */
        if (in_time && f->state == ASKING && p->linked && p->behind && p->learned_ns < f->since_ns)
            return false; /* it may say the same of this member */
        if (!p->listed || p->behind || p->agreed == f->step || (p->gone && !p->linked))
            continue;
        if (in_time || (p->linked && !p->asked) || (p->asked && now_ns - p->asked_ns < KAP_WRITE_WAIT_NS))
            return false;
    }
    return true;
}

void forwarder_see_to_steps(struct kap_forwarder *f, int64_t now_ns)
{
    refuse_doubtful(f, now_ns);
    if (f->state >= IN_STEP) {
        see_to_late(f, now_ns);
    } else if ((f->state == JOINING || f->state == ASKING) && all_agreed(f, now_ns)) {
        forwarder_enter(f, IN_STEP, now_ns);
    } else if (f->state == CUT_OFF && !is_cut_off(f, now_ns)) {
        forwarder_enter(f, ASKING, now_ns);
    }
}

/* ---- words ---- */

/* Clients have their answer for writes that the other member lacks. */
static bool has_answered_alone(const struct kap_forwarder *f, const struct forwarder_peer *p)
{
    return p->behind && p->first && !p->first->what->client && !p->first->what->refused;
}

/* A member to which no client writes stays in step, although it would refuse the next write. */
static bool has_lost_most(const struct kap_forwarder *f, int64_t now_ns)
{
    int listed = 1, lost = 0;
    for (int i = 0; i < f->nfellows; i++) {
        listed += f->peers[i].listed;
        lost += f->peers[i].listed && was_lost(&f->peers[i], now_ns);
    }
    return 2 * lost > listed;
}

static void make_status(const struct kap_forwarder *f, const struct forwarder_peer *p,
                        struct kap_forward_status *status, int64_t now_ns)
{
    status->step = f->step;
    status->your_step = p->step;
    status->behind = p->behind;
    status->settled = f->settled;
    status->group = group(f, now_ns);
    status->alone = has_answered_alone(f, p);
    status->in_step_ns = f->state == IN_STEP ? now_ns - f->since_ns : 0;
    status->joins = f->state == JOINING;
    status->cut_off = f->state == CUT_OFF || has_lost_most(f, now_ns);
    status->sent_ns = now_ns;
    status->n = 0;
    for (int i = 0; i < f->nfellows; i++) {
        const struct forwarder_peer *q = &f->peers[i];
        if (q == p || !q->listed || (!q->behind && q->linked))
            continue;
        struct kap_forward_other *o = &status->others[status->n++];
        *o = (struct kap_forward_other){ .step = q->step, .behind = q->behind, .gone = !q->linked };
        memcpy(o->id, q->id, sizeof q->id);
    }
}

static bool has_to_hear(const struct kap_forwarder *f, const struct forwarder_peer *p)
{
    const bool asks = f->state != FALLEN && f->state != LEAVING && p->agreed != f->step;
    /* While a member is behind, the others confirm regularly that they continue together: it may return and claim
     * the same. */
    const bool confirms = f->without && f->ticked_ns - p->sign_ns > KAP_S / 2;
    const bool polls = (f->state == JOINING || f->state == ASKING) && f->ticked_ns - p->asked_ns > KAP_HEARTBEAT_NS;
    return p->heard < f->version || asks || confirms || polls || p->probe || p->settled < f->settled;
}

void forwarder_send_status(struct kap_forwarder *f, int64_t now_ns)
{
    struct kap_forward_status status;
    for (int i = 0; i < f->nfellows; i++) {
        struct forwarder_peer *p = &f->peers[i];
        const int64_t pause_ns = p->told < f->version && !p->behind ? 0 : KAP_FORWARDER_TICK_NS;
        if (!p->listed || !p->linked || p->asked || !has_to_hear(f, p) || now_ns - p->asked_ns < pause_ns)
            continue;
        make_status(f, p, &status, now_ns);
        p->asked = true;
        p->asked_ns = now_ns;
        p->told = f->version;
        p->settled = f->settled;
        f->io.status(f->io.ctx, p->id, &status);
    }
}

/* Both continued without the other: which one is behind? */
static bool outranks(const struct kap_forwarder *f, const struct forwarder_peer *p, int64_t now_ns)
{
    const uint32_t here = group(f, now_ns);
    const int64_t in_step_s = (f->state == IN_STEP ? now_ns - f->since_ns : 0) / KAP_S;
    if (here != p->group)
        return here > p->group;
    if (has_answered_alone(f, p) != p->alone)
        return !p->alone;
    if ((f->state == IN_STEP) != (p->in_step_ns > 0)) /* one of them has just found out that it was cut off */
        return f->state == IN_STEP;
    if (in_step_s / 10 != p->in_step_ns / KAP_S / 10)
        return in_step_s > p->in_step_ns / KAP_S;
    return strcmp(f->id, p->id) < 0;
}

bool forwarder_report_behind(struct kap_forwarder *f, struct forwarder_peer *p, uint64_t step, int64_t now_ns)
{
    if (step < f->step)
        return false;
    if (f->state == LEAVING)
        doubt(f);
    else if (f->state == JOINING)
        next_step(f, step);
    else if (f->state == FALLEN)
        f->step = step;
    else if (!p->behind)
        fall(f, now_ns);
    else
        p->probe = true; /* it has to hear that, and to say which side it is on */
    return step >= f->step;
}

static void learn_others(struct kap_forwarder *f, const struct forwarder_peer *from,
                         const struct kap_forward_status *status, int64_t now_ns)
{
    for (int i = 0; i < f->nfellows; i++) /* those that the status does not name */
        if (&f->peers[i] != from)
            f->peers[i].active_ns = now_ns;
    for (size_t i = 0; i < status->n; i++) {
        const struct kap_forward_other *o = &status->others[i];
        const int place = kap_forwarder_place(f, kap_str(o->id));
        struct forwarder_peer *q = place < 0 ? NULL : &f->peers[place];
        if (q) {
            q->gone = o->gone;
            q->active_ns = 0;
        }
        if (!q || !o->behind || o->step < q->step)
            continue;
        q->step = o->step;
        forwarder_set_behind(f, q, true, now_ns);
    }
}

static void learn(struct kap_forwarder *f, struct forwarder_peer *p, const struct kap_forward_status *status,
                  int64_t now_ns)
{
    p->group = status->group;
    p->alone = status->alone;
    p->cut_off = status->cut_off;
    p->in_step_ns = status->in_step_ns;
    forwarder_sign(f, p);
    if (f->state == CUT_OFF && !is_cut_off(f, now_ns)) /* not if only a member on the same side was heard */
        forwarder_enter(f, ASKING, now_ns);
    const bool behind = status->behind && status->your_step >= f->step;
    const bool both = behind && p->behind && (f->state == IN_STEP || f->state == ASKING);
    if (both)
        p->step = KAP_MAX(p->step, status->step); /* it continued alone: no member here has agreed to that step */
    else if (status->step > p->step && p->out.made - p->out.done < NEARLY && may_come_back(p, now_ns)) {
        p->step = status->step;
        forwarder_set_behind(f, p, false, now_ns);
    }
    forwarder_settle(p, status->settled);
    if (behind) {
        if (both && status->joins)
            p->probe = true; /* a joining member is on neither side: wait for the status of the others */
        else if (both && outranks(f, p, now_ns))
            next_step(f, status->your_step);
        else if (both)
            fall(f, now_ns);
        else
            (void)forwarder_report_behind(f, p, status->your_step, now_ns);
    } else if (status->your_step > f->step) {
        next_step(f, status->your_step); /* this process is new */
    } else if (status->your_step == f->step) {
        p->agreed = f->step;
    }
    if (!p->behind && f->state != FALLEN)
        learn_others(f, p, status, now_ns);
}

void kap_forwarder_status(struct kap_forwarder *f, struct kap_str from, const struct kap_forward_status *status,
                          struct kap_forward_status *ret, int64_t now_ns)
{
    const int place = kap_forwarder_place(f, from);
    forwarder_time(f, now_ns);
    *ret = (struct kap_forward_status){ 0 };
    if (place < 0)
        return;
    learn(f, &f->peers[place], status, now_ns);
    make_status(f, &f->peers[place], ret, now_ns);
    forwarder_see_to_steps(f, now_ns);
    forwarder_send_status(f, now_ns);
}

void kap_forwarder_status_answered(struct kap_forwarder *f, const char *member, const struct kap_forward_status *status,
                                   int64_t now_ns)
{
    const int place = kap_forwarder_place(f, kap_str(member));
    if (place < 0)
        return;
    struct forwarder_peer *p = &f->peers[place];
    forwarder_time(f, now_ns);
    p->asked = false;
    if (status)
        p->trip_ns = KAP_MIN(p->trip_ns, now_ns - p->asked_ns);
    if (status) {
        p->learned_ns = p->asked_ns;
        if (!status->behind || status->your_step < f->step) /* else it does not go by our word */
            p->heard = KAP_MAX(p->heard, p->told);
        learn(f, p, status, now_ns);
        update_without(f, now_ns);
    }
    forwarder_see_to_steps(f, now_ns);
    forwarder_send_status(f, now_ns);
}
