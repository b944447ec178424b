/* Joining by configuration: the addresses of [cluster] join become one cluster.
 *
 * A server that is alone asks all addresses who is there, every second at first. It then asks one server to add it: that of a
 * cluster with several members if there is one; else the server that has definitions; else the one with the lowest
 * ID. That server adds it as an operator would (member_call.c). A member of a cluster asks no more to be added; it
 * only looks for servers that are not in its cluster, to report them.
 *
 * One cluster, not two. A server that is alone and is asked becomes the first member of a new cluster. Before that it
 * announces that it forms one, then asks all addresses again. If it finds another one that does the same, or that
 * others join first, it refuses. Of two servers that form a cluster at the same time, at least one has announced it
 * before the other one looks. It also refuses unless more than half of the servers answer, and waits a while for the
 * others, which may have a cluster already.
 *
 * Nothing is lost. A server whose definitions contradict those of the cluster is refused, and an operator decides
 * with `member add`. A server that was removed from the cluster joins again only in that way, too.
 *
 * No alert twice. A server that a cluster refuses or has removed is excluded: it must not work alone, and keeps asking.
 * A refused one may work alone again when no cluster has answered for as long as a server waits at its start.
 *
 * A new server at the address of a member that does not run any more takes its place in the list: its data were lost.
 *
 * Machines from one image have one ID. A server that is alone and finds its ID in another process takes a new identity.
 *
 * Trust. With a shared secret both sides prove that they have it, for their keys. With a CA the certificates do.
 * Without both, a server adds only those that it finds at an address of its own list, and none if it has an admin. */
#include "protocol/members/member_join_impl.h"

#include <openssl/crypto.h>

#define SLOW_ROUND_NS (10 * KAP_S) /* in a cluster */
#define ASKED_NS (60 * KAP_S)      /* a server that was asked may add us in this time */
/* A server that works alone already stops only after several refusals, as one may have a passing cause. */
enum { REFUSALS = 3 };

/* ---- life ---- */

struct join *members_join_new(const struct kap_members_join *config)
{
    struct join *j = KAP_NEW(struct join);
    j->places = KAP_ARRAY(struct place, config->n + 1);
    j->n = KAP_MIN(config->n, (size_t)KAP_MEMBERS_MAX);
    for (size_t i = 0; i < j->n; i++)
        j->places[i].address = kap_strndup(config->addresses[i].p, config->addresses[i].n);
    if (config->secret.n)
        kap_join_secret(config->secret, j->secret);
    j->has_ca = config->has_ca;
    return j;
}

void join_joiner_free(struct joiner *w)
{
    members_info_done(&w->info);
    kap_free(w);
}

void members_join_free(struct join *j)
{
    for (size_t i = 0; i < j->n; i++) {
        kap_free(j->places[i].address);
        kap_free(j->places[i].why);
        kap_free(j->places[i].refusal);
        kap_buf_done(&j->places[i].key);
    }
    for (struct joiner *w = j->joiners, *next; w; w = next) {
        next = w->next;
        join_joiner_free(w);
    }
    OPENSSL_cleanse(j->secret, sizeof j->secret);
    kap_free(j->exclusion);
    kap_free(j->places);
    kap_free(j);
}

struct kap_str members_join_secret(const struct kap_members *m)
{
    return kap_str(m->join->secret);
}

void join_event(const struct kap_members *m, const char *member, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&b, fmt, ap);
    va_end(ap);
    if (m->io.event)
        m->io.event(m->io.ctx, b.p ? b.p : "", kap_str(member));
}

/* ---- exclusion ---- */

const char *kap_members_exclusion(const struct kap_members *m)
{
    return m->n == 1 ? m->join->exclusion : NULL;
}

void members_join_removed(struct kap_members *m)
{
    struct join *j = m->join;
    if (!join_names_others(m))
        return;
    j->was_removed = true;
    kap_free(j->exclusion);
    j->exclusion = kap_asprintf("this server was removed from its cluster: add it again there ('kapacitor-ctl member "
                                "add %.*s'), or delete its data folder; to use it alone, remove [cluster] join",
                                KAP_STR_ARG(m->self.rpc_address));
}

void members_join_added(struct kap_members *m)
{
    m->join->was_removed = false;
    m->join->refusals = 0;
    join_set_text(&m->join->exclusion, NULL);
}

bool members_may_be_copy(const struct kap_members *m)
{
    return m->n == 1 && m->join->n > 0 && m->join->round_at_ns == 0;
}

void members_yield_identity(struct kap_members *m, struct kap_str address)
{
    struct join *j = m->join;
    if (m->n > 1 || j->was_removed || j->stopped)
        return;
    j->stopped = m->renews = true;
    const bool restarts = m->io.renew_identity && m->io.renew_identity(m->io.ctx, address);
    kap_free(j->exclusion);
    j->exclusion = kap_asprintf("this server has the same ID as %.*s, as its data folder is a copy: %s",
                                KAP_STR_ARG(address),
                                restarts ? "it starts again with a new one"
                                         : "it cannot store a new one; make the folder writable, and restart it");
}

static void note_refusal(struct kap_members *m, struct place *p, const char *why)
{
    struct join *j = m->join;
    join_set_text(&p->refusal, why);
    if (!why || p->members < 2 || j->was_removed)
        return;
    if (++j->refusals < REFUSALS && !j->exclusion && !kap_members_is_joining(m, j->now_ns))
        return;
    kap_free(j->exclusion);
    j->exclusion = kap_asprintf("this server cannot join the cluster of %s: %s", p->address, why);
}

static void note_answer(struct kap_members *m, bool of_cluster)
{
    struct join *j = m->join;
    j->silent_ns = of_cluster ? 0 : j->silent_ns ? j->silent_ns : j->now_ns;
    if (of_cluster || j->was_removed || j->now_ns - j->silent_ns < JOIN_SETTLE_NS)
        return;
    j->refusals = 0;
    join_set_text(&j->exclusion, NULL);
}

/* ---- asking to be added ---- */

/* Nobody but an admin decides who becomes admin of this server. */
bool join_may_ask(const struct kap_members *m)
{
    const struct kap_join nobody = { KAP_STR(""), KAP_STR(""), KAP_STR("") };
    return m->join->secret[0] || m->join->has_ca || !m->io.consents || m->io.consents(m->io.ctx, &nobody, KAP_STR(""));
}

static void ask(struct kap_members *m, struct place *p, const char *why)
{
    struct join *j = m->join;
    const struct kap_outline_form form = join_outline_form(m);
    const struct kap_str key = m->self.key.n ? kap_buf_str(&p->key) : KAP_STR("");
    const struct kap_join join = { kap_str(m->cluster_id), key, m->self.key, .asks = true };
    unsigned char proof[KAP_JOIN_PROOF_BYTES];
    KAP_AUTO_BUF struct kap_buf definitions = { 0 };
    struct kap_error err;
    if (!join_may_ask(m)) {
        note_refusal(m, p, "this server has an admin, so it joins only with a [cluster] shared-secret");
        return;
    }
    if (kap_outline_write(m->catalog, &form, &definitions, &err) != KAP_OK) {
        note_refusal(m, p, err.msg);
        return;
    }
    if (j->secret[0])
        kap_join_prove(kap_str(j->secret), &join, proof);
    const struct target to = { .address = kap_str(p->address),
                               .key = key,
                               .consent = j->secret[0] ? kap_strn((const char *)proof, sizeof proof) : KAP_STR(""),
                               .definitions = kap_buf_str(&definitions) };
    join_event(m, p->id, "joining the cluster of %s, which is in [cluster] join: %s", p->address, why);
    j->asks = true;
    memcpy(j->asked, p->id, sizeof j->asked);
    j->asked_until_ns = j->now_ns + ASKED_NS;
    members_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__JOIN, "")->at = (size_t)(p - j->places);
}

bool members_join_asks(const struct kap_members *m)
{
    return m->join->asks;
}

void members_join_answered(struct kap_members *m, const struct asked *a, enum kap_status status,
                           const struct kap_error *err)
{
    m->join->asks = false;
    note_refusal(m, &m->join->places[a->at], status == KAP_OK || m->n > 1 ? NULL : err->msg);
}

static const char *why_leads(const struct place *a, const struct place *b)
{
    return a->members > 1              ? "it has several members"
           : a->defines && !b->defines ? "it has definitions, and this server has none"
                                       : "its ID is lower";
}

/* Alone: whom do we join? */
static void choose(struct kap_members *m)
{
    struct join *j = m->join;
    const struct place own = join_own_place(m);
    struct place *best = NULL;
    for (size_t i = 0; i < j->n; i++) {
        struct place *p = &j->places[i];
        if (!join_is_other(m, p) || p->is_old)
            continue;
        if (p->removed_us) {
            members_join_removed(m);
            return;
        }
        if (!best || join_leads(p, best))
            best = p;
    }
    note_answer(m, best && best->members > 1);
    if (best && join_leads(best, &own) && !j->asks)
        ask(m, best, why_leads(best, &own));
}

bool members_join_consents(const struct kap_members *m, struct kap_str from, const struct kap_join *join,
                           struct kap_str proof)
{
    const struct join *j = m->join;
    if (j->secret[0])
        return kap_join_is_proved(kap_str(j->secret), join, proof);
    return j->has_ca && j->now_ns < j->asked_until_ns && kap_str_is(from, j->asked);
}

/* ---- in a cluster ---- */

/* Members whose data were lost while this one was away, and that are in a new cluster: this one joins them. */
static void look_around(struct kap_members *m)
{
    join_drop_predecessors(m);
    for (size_t i = 0; i < m->join->n; i++) {
        const struct place *p = &m->join->places[i];
        if (!join_is_other(m, p) || p->members < 2)
            continue;
        for (size_t k = 1; k < m->n; k++) {
            const struct kap_member_info *old = &m->list[k].info;
            if (kap_str_is(old->rpc_address, p->address) && join_is_gone(m, old)) {
                join_drop_replaced(m, old, p->id);
                break;
            }
        }
    }
}

/* Two servers must not refuse each other again and again: it differs each time. */
static int64_t next_pause(struct kap_members *m)
{
    const struct join *j = m->join;
    const bool is_new = j->now_ns - j->started_ns < KAP_MINUTE;
    const bool is_undecided = j->refusals > 0 && (!j->exclusion || j->silent_ns);
    const int64_t pause_ns = m->n == 1 && (is_new || is_undecided) ? JOIN_ROUND_NS : SLOW_ROUND_NS;
    uint64_t random;
    if (m->random)
        random = kap_random_u64(m->random);
    else
        kap_random_system(&random, sizeof random);
    return pause_ns * 3 / 4 + (int64_t)(random % (uint64_t)(pause_ns / 2));
}

void join_end_round(struct kap_members *m)
{
    struct join *j = m->join;
    if (j->again) {
        join_begin_round(m);
        return;
    }
    if (j->joiners)
        join_add_joiners(m);
    else if (m->n > 1)
        look_around(m);
    else
        choose(m);
    j->round_at_ns = j->now_ns + next_pause(m);
}

void kap_members_tick(struct kap_members *m, int64_t now_ns)
{
    struct join *j = m->join;
    if (!j->started_ns)
        j->started_ns = now_ns;
    j->now_ns = now_ns;
    if (j->n && !j->stopped && !j->open && j->round_at_ns <= now_ns)
        join_begin_round(m);
}

void kap_members_stop_joining(struct kap_members *m)
{
    m->join->stopped = true;
}

int64_t kap_members_deadline(const struct kap_members *m)
{
    const struct join *j = m->join;
    return j->n == 0 || j->stopped || j->open ? INT64_MAX : j->round_at_ns;
}
