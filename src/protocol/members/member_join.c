/* Joining by configuration: the servers whose addresses ("seeds") are in [cluster] join form one cluster without an
 * operator. This file has the rules, and the side of a server that asks to be added. member_seeds.c queries the seeds,
 * and member_joiners.c adds the servers that ask.
 *
 * A server that is alone queries all seeds in rounds, every second at first. It then asks one server to add it, with a
 * JOIN call. It prefers a member of a cluster, then a server that has definitions, then the lowest ID. That server adds
 * it as an operator would (member_call.c). A member of a cluster no longer asks to be added. It queries the seeds to
 * report servers that are outside its cluster.
 *
 * Only one cluster may form. A server that is alone and receives a JOIN call becomes the first member of a new cluster.
 * Before that, it announces in its responses that it is forming one, and queries all seeds again. It refuses if it
 * finds a preferred server, or another one that is forming a cluster. If two servers do this at the same time, at least
 * one has announced it before the other queries. The server also refuses unless more than half of the servers respond,
 * and waits a while for the others, which may have a cluster already.
 *
 * No definition may be lost. A server whose definitions conflict with the cluster's is refused, and an operator decides
 * with `member add`. A server that was removed from the cluster also returns only in that way.
 *
 * No alert may be sent twice. A server that a cluster refuses is "excluded": it must not work alone, and
 * keeps querying. It may work alone again when no cluster has responded for JOIN_SETTLE_NS.
 *
 * A new server at the address of a member that no longer runs replaces that member in the list, as the member has lost
 * its data (member_replacement.c).
 *
 * Machines made from one image have the same ID. A server that is alone and finds its ID in another process takes a new
 * identity.
 *
 * Trust. With a shared secret, both sides prove that they have it. With a CA, the certificates prove who belongs to the
 * cluster. With neither, a server adds only servers that it finds at its own seeds, and none if it has an admin.
 *
 * member.h describes the kap_members_*() functions, which run the timer of the rounds and report the exclusion.
 * member_impl.h and member_join_impl.h describe the others, which create the state, act on the end of a round and on
 * the response to JOIN, and record that this server was added. */
#include "protocol/members/member_join_impl.h"

#include <openssl/crypto.h>

#define SLOW_ROUND_NS (10 * KAP_S)    /* Interval between rounds in a cluster, or after a minute alone. */
#define REQUEST_VALID_NS (60 * KAP_S) /* With a CA, a server that we have asked may add us within this time. */
/* A server that already works alone is excluded only after this many refusals, as a single one may have a transient
 * cause. */
enum { REFUSALS_TO_EXCLUDE = 3 };

/* --- Creation and helpers --- */

struct join *members_join_new(const struct kap_members_join *config)
{
    struct join *j = KAP_NEW(struct join);
    j->seeds = KAP_ARRAY(struct join_seed, config->n + 1);
    j->n = KAP_MIN(config->n, (size_t)KAP_MEMBERS_MAX);
    for (size_t i = 0; i < j->n; i++)
        j->seeds[i].address = kap_strndup(config->addresses[i].p, config->addresses[i].n);
    if (config->secret.n)
        kap_join_derive_token(config->secret, j->secret);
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
        kap_free(j->seeds[i].address);
        kap_free(j->seeds[i].failure);
        kap_free(j->seeds[i].refusal);
        kap_buf_done(&j->seeds[i].key);
    }
    for (struct joiner *w = j->joiners, *next; w; w = next) {
        next = w->next;
        join_joiner_free(w);
    }
    OPENSSL_cleanse(j->secret, sizeof j->secret);
    kap_free(j->exclusion);
    kap_free(j->seeds);
    kap_free(j);
}

struct kap_str members_join_secret(const struct kap_members *m)
{
    return kap_str(m->join->secret);
}

void join_report_event(const struct kap_members *m, const char *member, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&b, fmt, ap);
    va_end(ap);
    if (m->io.event)
        m->io.event(m->io.ctx, b.p ? b.p : "", kap_str(member));
}

/* --- Exclusion --- */

const char *kap_members_get_exclusion(const struct kap_members *m)
{
    return m->n == 1 ? m->join->exclusion : NULL;
}

bool kap_members_is_reported_removed(const struct kap_members *m)
{
    for (size_t i = 0; i < m->join->n && m->n == 1; i++)
        if (join_is_outsider(m, &m->join->seeds[i]) && m->join->seeds[i].has_removed_us)
            return true;
    return false;
}

void members_join_note_added(struct kap_members *m)
{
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
    if (m->n > 1 || kap_members_is_reported_removed(m) || j->is_stopped)
        return;
    j->is_stopped = m->is_renewing_identity = true;
    const bool restarts = m->io.renew_identity && m->io.renew_identity(m->io.ctx, address);
    kap_free(j->exclusion);
    j->exclusion = kap_asprintf("this server has the same ID as %.*s, as its data folder is a copy: %s",
                                KAP_STR_ARG(address),
                                restarts ? "it starts again with a new one"
                                         : "it cannot store a new one; make the folder writable, and restart it");
}

/* Records why we could not join the server at a seed; `why` is NULL after a success. If that server is in a cluster,
 * this one is excluded: at once while it is starting, and otherwise after several refusals. */
static void note_refusal(struct kap_members *m, struct join_seed *p, const char *why)
{
    struct join *j = m->join;
    join_set_text(&p->refusal, why);
    if (!why || p->nmembers < 2)
        return;
    if (++j->refusals < REFUSALS_TO_EXCLUDE && !j->exclusion && !kap_members_is_joining(m, j->now_ns))
        return;
    kap_free(j->exclusion);
    j->exclusion = kap_asprintf("this server cannot join the cluster of %s: %s", p->address, why);
}

/* Records whether a cluster has responded in this round. If none has for JOIN_SETTLE_NS, an exclusion by refusal
 * ends. */
static void note_cluster_response(struct kap_members *m, bool has_cluster_responded)
{
    struct join *j = m->join;
    j->no_cluster_since_ns = has_cluster_responded ? 0 : j->no_cluster_since_ns ? j->no_cluster_since_ns : j->now_ns;
    if (has_cluster_responded || j->now_ns - j->no_cluster_since_ns < JOIN_SETTLE_NS)
        return;
    j->refusals = 0;
    join_set_text(&j->exclusion, NULL);
}

/* --- Asking to be added --- */

bool join_is_permitted(const struct kap_members *m)
{
    return m->join->secret[0] || m->join->has_ca || !members_has_admin(m);
}

/* Sends a JOIN call to the server at a seed, with the outline (a summary of hashes) of our definitions and the proof of
 * the shared secret. `why` is the reason for choosing it, for the server's log. */
static void request_join(struct kap_members *m, struct join_seed *p, const char *why)
{
    struct join *j = m->join;
    const struct kap_outline_hasher hasher = join_get_hasher(m);
    const struct kap_str key = m->self.key.n ? kap_buf_str(&p->key) : KAP_STR("");
    const struct kap_join_parties join = { kap_str(m->cluster_id), key, m->self.key, .is_join_request = true };
    unsigned char proof[KAP_JOIN_PROOF_BYTES];
    KAP_AUTO_BUF struct kap_buf outline = { 0 };
    struct kap_error err;
    if (!join_is_permitted(m)) {
        note_refusal(m, p, "this server has an admin, so it joins only with a [cluster] shared-secret");
        return;
    }
    if (kap_outline_write(m->catalog, &hasher, &outline, &err) != KAP_OK) {
        note_refusal(m, p, err.msg);
        return;
    }
    if (j->secret[0])
        kap_join_prove(kap_str(j->secret), &join, proof);
    const struct call_target to = { .address = kap_str(p->address),
                                    .key = key,
                                    .proof = j->secret[0] ? kap_strn((const char *)proof, sizeof proof) : KAP_STR(""),
                                    .outline = kap_buf_str(&outline) };
    join_report_event(m, p->id, "joining the cluster of %s, which is in [cluster] join: %s", p->address, why);
    j->is_requesting = true;
    memcpy(j->requested_id, p->id, sizeof j->requested_id);
    j->requested_until_ns = j->now_ns + REQUEST_VALID_NS;
    members_send_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__JOIN, "")->index = (size_t)(p - j->seeds);
}

bool members_join_is_requesting(const struct kap_members *m)
{
    return m->join->is_requesting;
}

void members_join_on_response(struct kap_members *m, const struct pending_call *a, enum kap_status status,
                              const struct kap_error *err)
{
    m->join->is_requesting = false;
    note_refusal(m, &m->join->seeds[a->index], status == KAP_OK || m->n > 1 ? NULL : err->msg);
}

/* Returns why `a` is preferred to `b`, for the server's log. */
static const char *explain_preference(const struct join_seed *a, const struct join_seed *b)
{
    return a->nmembers > 1                             ? "it has several members"
           : a->has_definitions && !b->has_definitions ? "it has definitions, and this server has none"
                                                       : "its ID is lower";
}

/* Ends a round of a server that is alone: asks the most preferred server to add it, unless this one is preferred
 * itself. */
static void choose_server_to_join(struct kap_members *m)
{
    struct join *j = m->join;
    const struct join_seed own = join_make_own_seed(m);
    struct join_seed *best = NULL;
    for (size_t i = 0; i < j->n; i++) {
        struct join_seed *p = &j->seeds[i];
        if (!join_is_outsider(m, p))
            continue;
        if (p->has_removed_us)
            return;
        if (!best || join_is_preferred(p, best))
            best = p;
    }
    note_cluster_response(m, best && best->nmembers > 1);
    if (best && join_is_preferred(best, &own) && !j->is_requesting)
        request_join(m, best, explain_preference(best, &own));
}

bool members_join_permits_add(const struct kap_members *m, struct kap_str from, const struct kap_join_parties *join,
                              struct kap_str proof)
{
    const struct join *j = m->join;
    if (j->secret[0])
        return kap_join_is_proved(kap_str(j->secret), join, proof);
    return join_is_permitted(m) && j->now_ns < j->requested_until_ns && kap_str_is(from, j->requested_id);
}

/* --- In a cluster --- */

/* Ends a round of a cluster member: removes the members that no longer run, and whose address belongs to a new server.
 * They may have lost their data and formed a new cluster while this member was away. Once it is alone, it can join that
 * cluster. */
static void drop_replaced_members(struct kap_members *m)
{
    join_drop_duplicate_addresses(m);
    for (size_t i = 0; i < m->join->n; i++) {
        const struct join_seed *p = &m->join->seeds[i];
        if (!join_is_outsider(m, p) || p->nmembers < 2)
            continue;
        for (size_t k = 1; k < m->n; k++) {
            const struct kap_member_info *old = &m->list[k].info;
            if (kap_str_is(old->rpc_address, p->address) && join_is_gone(m, old)) {
                members_drop_replaced(m, old, p->id);
                break;
            }
        }
    }
}

/* Returns the time until the next round. It has a random part, so that two servers do not refuse each other in lockstep
 * forever. */
static int64_t choose_round_delay(struct kap_members *m)
{
    const struct join *j = m->join;
    const bool is_new = j->now_ns - j->started_ns < KAP_MINUTE;
    const bool is_undecided = j->refusals > 0 && (!j->exclusion || j->no_cluster_since_ns);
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
    if (j->must_repeat_round) {
        join_begin_round(m);
        return;
    }
    if (j->joiners)
        join_add_joiners(m);
    else if (m->n > 1)
        drop_replaced_members(m);
    else
        choose_server_to_join(m);
    j->round_at_ns = j->now_ns + choose_round_delay(m);
}

void kap_members_tick(struct kap_members *m, int64_t now_ns)
{
    struct join *j = m->join;
    if (!j->started_ns)
        j->started_ns = now_ns;
    j->now_ns = now_ns;
    if (j->n && !j->is_stopped && !j->npending && j->round_at_ns <= now_ns)
        join_begin_round(m);
}

void kap_members_stop_joining(struct kap_members *m)
{
    m->join->is_stopped = true;
}

int64_t kap_members_deadline(const struct kap_members *m)
{
    const struct join *j = m->join;
    return j->n == 0 || j->is_stopped || j->npending ? INT64_MAX : j->round_at_ns;
}
