/* Evaluates the server's readiness (enum kap_cluster_readiness in cluster.h), which says whether it may work. A server
 * that should be a member of a cluster and is not, or that lacks the cluster's definitions, would lose the data that it
 * accepts, or send every alert a second time.
 *
 * /ready, writes, the placement of tasks, the creation of the first admin and the load directory all depend on the
 * readiness. kap_cluster_update_readiness() evaluates it on the control loop, and any thread may read it with
 * kap_cluster_readiness(). cluster_impl.h and cluster.h document the exported functions. Two members "agree" when they
 * have found their catalogs of definitions equal. */
#include "cluster/membership/cluster_impl.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "protocol/catalog/outline.h"

/* A member that agrees with one other member waits this long to agree with all. */
#define ALL_AGREE_NS (10 * KAP_S)
/* A cluster that misses a member dials it again within this time, even with a slow name server. */
#define EXPECTED_NS (10 * KAP_S)

/* The reasons that kap_cluster_readiness() gives. */
#define WHY_JOINING "this server joins its cluster"
#define WHY_NO_DEFINITIONS "this server has not received the definitions of its cluster yet"
#define WHY_INCOMPLETE \
    "this member has lost definitions with its catalog.db, and waits for them from the other members; if none of " \
    "them will return, remove them ('kapacitor member remove') or restore a backup"
#define WHY_LOST_IDENTITY \
    "this member has lost its member.key or its ID, so the other members refuse it: put the file back, or remove " \
    "this member there and add it again ('kapacitor member remove', 'member add')"
#define WHY_REMOVED \
    "this server was removed from its cluster: add it again there ('kapacitor member add %s'), or stop it; to " \
    "use it alone, define or enable a task or handler on it"
#define WHY_EXPECTED \
    "this server has no tasks or handlers, but %s calls it as a member of its cluster: if this machine was " \
    "installed again, run 'kapacitor member add %s' on one of that cluster's members"

/* Returns true if this member can be assumed to have the cluster's definitions. Agreeing with one member is not enough,
 * because two that were added at the same time may agree before either has them. So it waits up to ALL_AGREE_NS to
 * agree with all running members. If all others are gone, any definitions of its own suffice. */
static bool is_up_to_date(struct kap_cluster *c, int64_t now_ns)
{
    const struct kap_str self = kap_str(kap_members_self(c->members));
    bool all_agree = true;
    for (size_t i = 1; i < kap_members_count(c->members) && all_agree; i++) {
        const char *id = kap_members_at(c->members, i)->id;
        all_agree = kap_catalog_is_durable_at(c->catalog, KAP_CATALOG_MEMBER, self, kap_str(id)) ||
                    kap_cluster_is_gone(c, id);
    }
    if (!kap_catalog_has_agreed_peer(c->catalog))
        return all_agree && kap_cluster_has_definitions(c);
    if (c->all_agree_at_ns == INT64_MAX)
        c->all_agree_at_ns = now_ns + ALL_AGREE_NS;
    return all_agree || c->all_agree_at_ns <= now_ns;
}

static bool note_found(void *is_found, const struct kap_catalog_entry *e)
{
    *(bool *)is_found = true;
    return false;
}

/* Returns true if this server is alone, will not join others by itself, and can raise or send no alert. Only such a
 * server may stop accepting data at the word of an unknown caller. */
static bool is_empty_and_alone(const struct kap_cluster *c)
{
    bool has_work = false;
    if (kap_members_is_initialized(c->members) || kap_cluster_has_join(c))
        return false;
    kap_catalog_each(c->catalog, KAP_CATALOG_TASK, note_found, &has_work);
    kap_catalog_each(c->catalog, KAP_CATALOG_HANDLER, note_found, &has_work);
    return !has_work;
}

void kap_cluster_note_expected_as_member(void *cluster, const char *caller_ip)
{
    struct kap_cluster *c = cluster;
    if (c->expected_until_ns == INT64_MAX)
        snprintf(c->expected_by, sizeof c->expected_by, "%s", caller_ip);
    c->expected_until_ns = kap_clock_mono(c->opts.clock) + EXPECTED_NS;
    kap_cluster_schedule_update(c);
}

/* Returns why this server must not accept the writes that are meant for a former member at its address, or NULL if it
 * may. The caller frees the text. */
static char *check_expected_as_member(struct kap_cluster *c, int64_t now_ns)
{
    if (c->expected_until_ns != INT64_MAX && now_ns < c->expected_until_ns && is_empty_and_alone(c))
        return kap_asprintf(WHY_EXPECTED, c->expected_by, c->rpc_address.p);
    c->expected_until_ns = INT64_MAX;
    return NULL;
}

/* Makes the readiness and its reason visible to other threads. */
static void publish_readiness(struct kap_cluster *c, enum kap_cluster_readiness readiness, const char *why)
{
    const bool is_same = readiness == c->readiness && strcmp(why, c->why_waiting) == 0;
    if (is_same)
        return;
    if (readiness == KAP_CLUSTER_EXCLUDED && kap_cluster_may_log(c, why, KAP_STR("")))
        kap_log(KAP_LOG_WARN, "cluster", "this server is not ready, takes no data and runs no tasks",
                kap_kv_s("why", why));
    c->liveness_dirty = c->liveness_dirty || readiness != c->readiness;
    kap_lock(&c->lock);
    snprintf(c->why_waiting, sizeof c->why_waiting, "%s", why);
    c->readiness = readiness;
    kap_unlock(&c->lock);
}

/* Evaluates and publishes the readiness. A member that already works does not wait for definitions again. */
static void evaluate_readiness(struct kap_cluster *c, int64_t now_ns)
{
    const bool is_alone = kap_members_count(c->members) == 1;
    const bool is_removed = kap_cluster_is_removed(c);
    KAP_AUTO_FREE char *expected = check_expected_as_member(c, now_ns);
    KAP_AUTO_FREE char *removed = is_removed && is_alone ? kap_asprintf(WHY_REMOVED, c->rpc_address.p) : NULL;
    const char *exclusion = removed ? removed : expected ? expected : kap_members_get_exclusion(c->members);
    c->has_lost_identity = c->has_lost_identity && !is_alone;
    c->is_joining = exclusion || kap_members_is_joining(c->members, now_ns);
    if (exclusion || c->has_lost_identity)
        publish_readiness(c, KAP_CLUSTER_EXCLUDED, exclusion ? exclusion : WHY_LOST_IDENTITY);
    else if (c->is_joining || is_removed) /* A removed server that was added again has yet to merge its alerts. */
        publish_readiness(c, KAP_CLUSTER_JOINS, WHY_JOINING);
    else if (is_alone || c->readiness == KAP_CLUSTER_WORKS || is_up_to_date(c, now_ns))
        publish_readiness(c, KAP_CLUSTER_WORKS, "");
    else if (c->is_incomplete)
        publish_readiness(c, KAP_CLUSTER_INCOMPLETE, WHY_INCOMPLETE);
    else
        publish_readiness(c, KAP_CLUSTER_JOINS, WHY_NO_DEFINITIONS);
}

bool kap_cluster_has_join(const struct kap_cluster *c)
{
    return ((const struct kap_config_cluster *)kap_config_section(c->opts.config, "cluster"))->join.n > 0;
}

void kap_cluster_init_readiness(struct kap_cluster *c)
{
    c->all_agree_at_ns = c->expected_until_ns = INT64_MAX;
    if (c->is_incomplete || (kap_cluster_has_join(c) && kap_catalog_is_new(c->catalog)))
        c->readiness = KAP_CLUSTER_JOINS;
    evaluate_readiness(c, kap_clock_mono(c->opts.clock));
    c->was_working = c->readiness == KAP_CLUSTER_WORKS;
}

void kap_cluster_update_readiness(struct kap_cluster *c)
{
    const int64_t now_ns = kap_clock_mono(c->opts.clock);
    const bool was_joining = c->is_joining;
    kap_members_tick(c->members, now_ns);
    kap_cluster_adopt_reported_removal(c);
    evaluate_readiness(c, now_ns);
    c->liveness_dirty = c->liveness_dirty || was_joining != c->is_joining;
    if (c->readiness != KAP_CLUSTER_WORKS) {
        c->all_agree_at_ns = c->all_agree_at_ns <= now_ns ? INT64_MAX : c->all_agree_at_ns;
        c->was_working = false;
        return;
    }
    c->all_agree_at_ns = INT64_MAX;
    kap_cluster_end_recovery(c);
    if (!c->was_working)
        c->io.began_work(c->io.ctx);
    c->was_working = true;
}

void kap_cluster_await_definitions(struct kap_cluster *c)
{
    if (kap_cluster_has_join(c))
        publish_readiness(c, KAP_CLUSTER_JOINS, WHY_NO_DEFINITIONS);
}

enum kap_cluster_readiness kap_cluster_readiness(struct kap_cluster *c, struct kap_buf *why)
{
    if (c->readiness == KAP_CLUSTER_WORKS || !why)
        return c->readiness;
    kap_lock(&c->lock);
    const enum kap_cluster_readiness readiness = c->readiness;
    kap_buf_adds(why, c->why_waiting);
    kap_unlock(&c->lock);
    return readiness;
}
