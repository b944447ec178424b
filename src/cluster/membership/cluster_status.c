/* Implements the reports of cluster_api.h: observers, the members of topics and tasks, the status, problems, and the
 * gossip keys. A problem is a fault that the server reports about itself or its cluster (base/daemon/problems.h). The
 * exported functions are called on other threads. They read what the cluster publishes under its lock, or run a
 * function named
 * .._on_loop on the control loop and wait for it. */
#include "cluster/membership/cluster_impl.h"
#include "base/network/address.h"
#include "base/encoding/base64.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/daemon/problems.h"
#include "base/version.h"
#include "base/daemon/timeouts.h"
#include "protocol/members/keyring.h"
#include <openssl/crypto.h>
#include <stdio.h>

/* The arguments and results of a function that runs on the control loop for a waiting thread. Each function uses only
 * some fields. */
struct status_query {
    struct kap_cluster *c;
    struct kap_json *j;
    /* Called with `ctx` for each observer. */
    void (*observer)(void *ctx, const struct kap_listed_observer *o);
    void *ctx;
    struct kap_cluster_check result;
    /* Collects the messages about servers that should be members and are not. */
    struct kap_buf outsiders;
};

/* --- Observers: processes that gossip without being members --- */

static void observers_on_loop(void *arg)
{
    struct status_query *l = arg;
    const struct kap_swim_member *m;
    char addr[KAP_SWIM_ADDR_TEXT];
    size_t i = 0;
    while ((m = kap_swim_next(kap_gossip_core(l->c->gossip), &i))) {
        if (m->role != KAP_SWIM_OBSERVER)
            continue;
        const struct kap_listed_observer o = { .name = kap_str(m->name),
                                               .gossip_address = kap_str(kap_swim_addr_text(&m->addr, addr)),
                                               .status = kap_str(kap_swim_status_name(m->status)) };
        l->observer(l->ctx, &o);
    }
}

void kap_cluster_each_observer(struct kap_cluster *c, void (*fn)(void *ctx, const struct kap_listed_observer *o),
                               void *ctx)
{
    struct status_query l = { .c = c, .observer = fn, .ctx = ctx };
    kap_loop_call(l.c->opts.loop, observers_on_loop, &l);
}

/* --- Members of topics and tasks --- */

/* Returns the placement (the members that can run tasks) without those that are presumed dead. Others already do their
 * work, although their failure is not certain yet. */
static struct kap_placement get_working_members(struct kap_cluster *c)
{
    size_t n = 0;
    kap_lock(&c->lock);
    struct kap_placement p = c->placement;
    for (size_t i = 0; i < p.n; i++) {
        bool presumed = false;
        for (size_t k = 0; k < c->nothers; k++)
            presumed = presumed || (c->others[k].is_presumed_dead && strcmp(c->others[k].id, p.members[i]) == 0);
        if (!presumed)
            memmove(p.members[n++], p.members[i], sizeof p.members[0]);
    }
    kap_unlock(&c->lock);
    p.n = n;
    return p;
}

/* Returns true if a member is in this member's view. Only the loop changes the view, so it needs no lock to read it. */
static bool is_in_view(const struct kap_cluster *c, const char *id)
{
    for (size_t i = 0; i < c->nalert_members; i++)
        if (strcmp(c->alert_members[i], id) == 0)
            return true;
    return false;
}

void kap_cluster_set_alert_members(struct kap_cluster *c, const struct kap_str *ids, size_t n)
{
    for (struct kap_cluster_link *link = c->links; link < c->links + c->nlinks; link++)
        if (is_in_view(c, link->id))
            link->left_view_ns = kap_clock_mono(c->opts.clock);
    kap_lock(&c->lock);
    c->nalert_members = KAP_MIN(n, (size_t)KAP_MEMBERS_MAX);
    for (size_t i = 0; i < c->nalert_members; i++)
        snprintf(c->alert_members[i], sizeof c->alert_members[i], "%.*s", KAP_STR_ARG(ids[i]));
    kap_unlock(&c->lock);
}

size_t kap_cluster_list_topic_members(struct kap_cluster *c, struct kap_str topic, kap_uuid *ret, size_t max)
{
    const struct kap_config_alert *alert = kap_config_section(c->opts.config, "alert");
    kap_lock(&c->lock);
    size_t n = KAP_MIN(c->nalert_members, max);
    if (alert->redundancy > 0)
        n = KAP_MIN(n, (size_t)alert->redundancy);
    for (size_t i = 0; i < n; i++)
        memcpy(ret[i], c->alert_members[i], sizeof ret[i]);
    kap_unlock(&c->lock);
    return n;
}

size_t kap_cluster_list_task_members(struct kap_cluster *c, struct kap_str task, kap_uuid *ret, size_t max)
{
    const struct kap_placement all = kap_cluster_get_placement(c), p = get_working_members(c);
    uint32_t rank[KAP_MEMBERS_MAX] = { 0 };
    size_t n = 0;
    kap_placement_rank(&all, task, rank);
    for (size_t i = 0; i < kap_placement_count_replicas(&all) && n < max; i++)
        for (size_t k = 0; k < p.n; k++)
            if (strcmp(p.members[k], all.members[rank[i]]) == 0)
                memcpy(ret[n++], p.members[k], sizeof ret[0]);
    return n;
}

/* --- Status --- */

/* Returns how RPC is secured: not at all, by the members' own keys, or by the operator's CA. */
static const char *rpc_security(const struct kap_cluster *c)
{
    return !c->tls ? "none" : kap_tls_key(c->tls).n ? "keys" : "ca";
}

/* Returns where the gossip keys come from: the cluster, the configuration, or nowhere. */
static const char *gossip_security(const struct kap_cluster *c)
{
    return c->manages_keyring ? "cluster" : kap_gossip_get_seal(c->gossip)->n_keys ? "configured" : "none";
}

/* Writes the member with index `i` in the list as a JSON object. Index 0 is this member. */
static void write_member(struct status_query *l, size_t i)
{
    struct kap_cluster *c = l->c;
    const struct kap_member_info *m = kap_members_at(c->members, i);
    struct kap_rpc_version v = { .max = KAP_RPC_PROTOCOL_MAX, .program = KAP_VERSION };
    if (i != 0)
        kap_rpc_net_version(c->rpc, kap_str(m->id), &v);
    kap_json_object(l->j);
    kap_json_member_str(l->j, "id", kap_str(m->id));
    kap_json_member_str(l->j, "rpc-address", m->rpc_address);
    kap_json_member_str(l->j, "api-address", m->api_address);
    kap_json_member_str(l->j, "status", kap_str(i == 0 ? "alive" : kap_cluster_get_member_status(c, m)));
    kap_json_member_bool(l->j, "linked", i == 0 || kap_rpc_net_is_linked(c->rpc, kap_str(m->id)));
    kap_json_member_u64(l->j, "definitions-behind", i == 0 ? 0 : kap_catalog_lag(c->catalog, kap_str(m->id)));
    kap_json_member_str(l->j, "version", kap_str(v.program));
    kap_json_member_u64(l->j, "protocol", v.max);
    kap_json_object_end(l->j);
}

static void status_on_loop(void *arg)
{
    struct status_query *l = arg;
    struct kap_cluster *c = l->c;
    const struct kap_catalog_stats catalog = kap_catalog_stats(c->catalog);
    struct kap_keyring ring = { .n = 0 };
    kap_json_member_str(l->j, "state",
                        kap_str(kap_members_is_initialized(c->members) ? "initialized" : "uninitialized"));
    kap_json_member_str(l->j, "cluster-id", kap_str(kap_members_cluster_id(c->members)));
    kap_json_member_str(l->j, "local-member-id", kap_str(kap_members_self(c->members)));
    kap_json_member_str(l->j, "rpc-security", kap_str(rpc_security(c)));
    kap_json_member_str(l->j, "gossip-security", kap_str(gossip_security(c)));
    if (c->manages_keyring && kap_keyring_get(c->catalog, &ring))
        kap_json_member_str(l->j, "gossip-key-stage", kap_str(kap_keyring_stage_name(ring.stage)));
    kap_json_member_u64(l->j, "gossip-health", kap_swim_stats(kap_gossip_core(c->gossip)).health);
    kap_json_member_u64(l->j, "definitions", catalog.entries);
    kap_json_member_u64(l->j, "definitions-unstored", catalog.unstored);
    kap_json_member_array(l->j, "members");
    size_t order[KAP_MEMBERS_MAX];
    kap_members_get_order(c->members, order);
    for (size_t i = 0; i < kap_members_count(c->members); i++)
        write_member(l, order[i]);
    kap_json_array_end(l->j);
}

void kap_cluster_write_status(struct kap_cluster *c, struct kap_json *j)
{
    struct status_query l = { .c = c, .j = j };
    kap_loop_call(l.c->opts.loop, status_on_loop, &l);
}

/* --- Problems --- */

/* A problem is raised after this many consecutive gossip probes that reached a member only through another member or by
 * TCP. */
enum { DETOURS_TO_REPORT = 3 };
enum { SHORT_LIVES_TO_REPORT = 2 };   /* A problem is raised after this many short-lived links in a row. */
#define LAG_TO_REPORT_NS (30 * KAP_S) /* Definitions reach every healthy member within this time. */

static void raise_problem(struct status_query *l, enum kap_problem_kind kind, const struct kap_member_info *m,
                          bool may_be_transient, const char *fmt, ...) __attribute__((format(printf, 5, 6)));
/* Raises a problem about the member `m`, or about the whole cluster if that is NULL. `may_be_transient` says that it
 * may also occur briefly without a fault. */
static void raise_problem(struct status_query *l, enum kap_problem_kind kind, const struct kap_member_info *m,
                          bool may_be_transient, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&b, fmt, ap);
    va_end(ap);
    /* The others are a working majority, so the fault is here. An alert about them would page when this member
     * returns. */
    if (m && l->c->condition == KAP_MEMBER_STANDS_BACK)
        m = kap_members_at(l->c->members, 0);
    kap_problem_raise(kind, m ? m->rpc_address : KAP_STR(""), "%s", b.p);
    l->result.may_be_transient |= may_be_transient;
}

/* Appends for how long a member has had its gossip status, as in " for 43s". Appends nothing if that is unknown or
 * under a second. */
static void append_status_age(const struct kap_cluster *c, const struct kap_swim_member *seen, struct kap_buf *out)
{
    const int64_t ns = seen ? kap_clock_mono(c->opts.clock) - seen->since_ns : 0;
    if (ns < KAP_S)
        return;
    kap_buf_adds(out, " for ");
    kap_duration_format_go(out, ns / KAP_S * KAP_S);
}

/* Raises the problem of a member whose status is not "alive". */
static void report_not_alive(struct status_query *l, const struct kap_member_info *m, const char *status, bool linked)
{
    const struct kap_cluster *c = l->c;
    const struct kap_swim_member *seen = kap_cluster_find_in_gossip(c, m->id);
    const struct kap_cluster_link *link = kap_cluster_find_link(l->c, kap_str(m->id));
    const int64_t now_ns = kap_clock_mono(c->opts.clock);
    /* This member has just started, or the other one has just been added, so they may not have met yet. */
    const bool is_starting = now_ns < c->grace_until_ns ||
                             (!seen && link && now_ns - link->down_since_ns < KAP_START_ABSENT_NS);
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    append_status_age(c, seen, &time);
    const char *verb = time.n ? "has been" : "is";
    const bool is_down = strcmp(status, "failed") == 0 || strcmp(status, "left") == 0;
    if (strcmp(status, "left") == 0 && !linked)
        raise_problem(l, KAP_PROBLEM_MEMBER_STOPPED, m, false, "member %s (%.*s) %s down%s: it was stopped", m->id,
                      KAP_STR_ARG(m->rpc_address), verb, time.p ? time.p : "");
    else if (kap_rpc_net_is_responding(c->rpc, kap_str(m->id)))
        raise_problem(
            l, KAP_PROBLEM_MEMBER_DEGRADED, m, is_starting || strcmp(status, "failed") != 0,
            "member %s (%.*s) answers by RPC, but gossip does not reach it%s: is its port %.*s blocked, UDP or TCP?",
            m->id, KAP_STR_ARG(m->rpc_address), time.p ? time.p : "",
            KAP_STR_ARG(kap_address_split(m->gossip_address).port));
    else
        raise_problem(l, KAP_PROBLEM_MEMBER_DOWN, m, is_starting || strcmp(status, "failed") != 0,
                      "member %s (%.*s) %s %s%s: it does not answer", m->id, KAP_STR_ARG(m->rpc_address), verb,
                      is_down ? "down" : status, time.p ? time.p : "");
}

/* Raises a problem and returns true if the member has no version of the protocol in common with this one. */
static bool report_other_protocol(struct status_query *l, const struct kap_member_info *m)
{
    struct kap_rpc_version v;
    if (!kap_rpc_net_version(l->c->rpc, kap_str(m->id), &v) || v.protocol != 0)
        return false;
    raise_problem(
        l, KAP_PROBLEM_MEMBER_DOWN, m, false,
        "member %s (%.*s) runs Kapacitor %s with version %u of the protocol between members, this one runs " KAP_VERSION
        " with versions %d to %d: they do not work together; %s",
        m->id, KAP_STR_ARG(m->rpc_address), v.program, v.max, KAP_RPC_PROTOCOL_MIN, KAP_RPC_PROTOCOL_MAX,
        kap_rpc_get_upgrade_advice(v.max));
    return true;
}

/* Returns true if the link to a member comes up again and again, but does not work. That is one lasting problem. */
static bool is_link_unstable(const struct kap_cluster *c, const struct kap_cluster_link *link)
{
    const bool is_new = kap_clock_mono(c->opts.clock) - link->up_since_ns < KAP_CLUSTER_STABLE_LINK_NS;
    return is_new &&
           ((link->is_up && kap_member_is_cut_off(link->condition)) || link->short_lives >= SHORT_LIVES_TO_REPORT);
}

/* Raises the problem of an unstable link, which both of its ends find. A member that keeps losing all others at once
 * reports itself. Its alerts reach the cluster whenever it returns, and would otherwise page for healthy members. */
static void report_unstable_link(struct status_query *l, const struct kap_member_info *m,
                                 const struct kap_cluster_link *link)
{
    const struct kap_member_info *self = kap_members_at(l->c->members, 0);
    if (link->was_fault_here)
        raise_problem(l, KAP_PROBLEM_MEMBER_DOWN, self, false,
                      "member %s (%.*s) keeps losing all other members at once: does its network fail again and again?",
                      self->id, KAP_STR_ARG(self->rpc_address));
    else
        raise_problem(
            l, KAP_PROBLEM_MEMBER_DOWN, m, false,
            "the RPC connection to member %s (%.*s) keeps breaking: does the network lose large packets (MTU)? "
            "Does it fail again and again?",
            m->id, KAP_STR_ARG(m->rpc_address));
}

/* Raises the problems of another member: it is unreachable by RPC or gossip, is slow, has another time zone, or lacks
 * definitions. */
static void check_member(struct status_query *l, const struct kap_member_info *m)
{
    struct kap_cluster *c = l->c;
    const char *status = kap_cluster_get_member_status(c, m);
    const struct kap_swim_member *seen = kap_cluster_find_in_gossip(c, m->id);
    const bool linked = kap_rpc_net_is_linked(c->rpc, kap_str(m->id));
    const bool lags = linked && kap_catalog_lag_ns(c->catalog, kap_str(m->id)) > LAG_TO_REPORT_NS;
    const struct kap_cluster_link *link = kap_cluster_find_link(c, kap_str(m->id));
    struct kap_rpc_version version;
    if (link && kap_rpc_net_is_address_taken(c->rpc, kap_str(m->id)))
        raise_problem(l, KAP_PROBLEM_MEMBER_DOWN, m, false,
                      "there is no RPC connection to member %s (%.*s): %s; if its machine was installed again, run "
                      "'kapacitor member add %.*s'",
                      m->id, KAP_STR_ARG(m->rpc_address),
                      link->refusal[0] ? link->refusal : "another server responds there", KAP_STR_ARG(m->rpc_address));
    else if (!linked && link && link->refusal[0])
        raise_problem(l, KAP_PROBLEM_MEMBER_DOWN, m, false, "there is no RPC connection to member %s (%.*s): %s", m->id,
                      KAP_STR_ARG(m->rpc_address), link->refusal);
    else if (link && is_link_unstable(c, link))
        report_unstable_link(l, m, link);
    else if (linked && link && kap_member_is_cut_off(link->condition))
        raise_problem(l, KAP_PROBLEM_MEMBER_DOWN, m, false,
                      "member %s (%.*s) does not keep up with this one, so they work separately: "
                      "does the link between them lack bandwidth or lose packets?",
                      m->id, KAP_STR_ARG(m->rpc_address));
    else if (strcmp(status, "alive") != 0)
        report_not_alive(l, m, status, linked);
    else if (!linked && report_other_protocol(l, m))
        return;
    else if (!linked)
        raise_problem(l, KAP_PROBLEM_MEMBER_DOWN, m,
                      kap_clock_mono(c->opts.clock) < kap_cluster_get_link_deadline(c, m->id),
                      "member %s (%.*s) gossips, but there is no RPC connection to it: is port %.*s blocked (TCP)?",
                      m->id, KAP_STR_ARG(m->rpc_address), KAP_STR_ARG(kap_address_split(m->rpc_address).port));
    else if (seen && seen->indirect_acks >= DETOURS_TO_REPORT)
        raise_problem(
            l, KAP_PROBLEM_MEMBER_DEGRADED, m, false,
            "member %s (%.*s) gets no gossip from this one directly, or does not answer it: is port %.*s blocked "
            "(UDP)?",
            m->id, KAP_STR_ARG(m->rpc_address), KAP_STR_ARG(kap_address_split(m->gossip_address).port));
    if (linked && kap_rpc_net_version(c->rpc, kap_str(m->id), &version) && version.has_other_zone)
        raise_problem(l, KAP_PROBLEM_ZONES_DIFFER, NULL, false,
                      "%.*s and %.*s have different time zones, so replicas disagree about hour() and cron(): give all "
                      "members the same TZ",
                      KAP_STR_ARG(kap_members_at(c->members, 0)->rpc_address), KAP_STR_ARG(m->rpc_address));
    if (link && link->condition == KAP_MEMBER_STARVED)
        raise_problem(l, KAP_PROBLEM_MEMBER_DEGRADED, m, false,
                      "member %s (%.*s) is much slower than the others: does it lack processor time or memory?", m->id,
                      KAP_STR_ARG(m->rpc_address));
    else if (lags)
        raise_problem(l, KAP_PROBLEM_MEMBER_DEGRADED, m, true, "member %s (%.*s) lacks %llu changes of definitions",
                      m->id, KAP_STR_ARG(m->rpc_address),
                      (unsigned long long)kap_catalog_lag(c->catalog, kap_str(m->id)));
}

/* Connected members may be in different views for this long. The delays of the periodic check and of the problem's
 * kind add up to 15 s, so `status` reports them within 30 s. */
#define APART_TO_REPORT_NS (15 * KAP_S)

/* Raises a problem if a connected member stays outside of this member's view, and the replicated log knows no
 * reason. */
static void check_view(struct status_query *l, const struct kap_member_info *m)
{
    const struct kap_cluster_link *link = kap_cluster_find_link(l->c, kap_str(m->id));
    if (!link || !link->is_up || link->condition != KAP_MEMBER_WELL || l->c->condition != KAP_MEMBER_WELL ||
        is_in_view(l->c, m->id))
        return;
    if (kap_clock_mono(l->c->opts.clock) - KAP_MAX(link->up_since_ns, link->left_view_ns) > APART_TO_REPORT_NS)
        raise_problem(l, KAP_PROBLEM_MEMBER_DEGRADED, m, false,
                      "member %s (%.*s) is connected, but shares no leader with this one, so alerts may be repeated or "
                      "wrong: check the network between them, or restart one",
                      m->id, KAP_STR_ARG(m->rpc_address));
}

/* A clock that differs from the median by this much is reported. */
#define CLOCK_TOLERANCE_NS (10 * KAP_S)

/* Returns true if a member's clock differs too much from the median, and then appends a phrase such as "300s ahead
 * of". */
static bool describe_clock_offset(const struct kap_cluster *c, const char *member, struct kap_buf *out)
{
    const int64_t ahead = kap_catalog_clock_ahead_ns(c->catalog, kap_str(member));
    if (ahead > -CLOCK_TOLERANCE_NS && ahead < CLOCK_TOLERANCE_NS)
        return false;
    kap_duration_format_influx(out, ((ahead < 0 ? -ahead : ahead) + KAP_S / 2) / KAP_S * KAP_S);
    kap_buf_adds(out, ahead > 0 ? " ahead of" : " behind");
    return true;
}

/* In a cluster of two, appends a warning and returns true if the clocks differ. It names both members, as it is not
 * known which clock is wrong. */
static bool describe_two_clocks(const struct kap_cluster *c, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf off = { 0 };
    const struct kap_member_info *other = kap_members_at(c->members, 1);
    const bool own = describe_clock_offset(c, kap_members_self(c->members), &off);
    if (kap_members_count(c->members) != 2 || !other || (!own && !describe_clock_offset(c, other->id, &off)))
        return false;
    if (own)
        kap_buf_addf(out, "the clock of this member is %s that of %.*s: correct the one that is wrong", off.p,
                     KAP_STR_ARG(other->rpc_address));
    else
        kap_buf_addf(out, "the clock of %.*s is %s that of this member: correct the one that is wrong",
                     KAP_STR_ARG(other->rpc_address), off.p);
    return true;
}

/* Appends a warning and returns true if this member's clock is wrong, or may be in a cluster of two. */
static bool describe_own_clock(const struct kap_cluster *c, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf off = { 0 };
    if (kap_members_count(c->members) <= 2)
        return describe_two_clocks(c, out);
    if (!describe_clock_offset(c, kap_members_self(c->members), &off))
        return false;
    kap_buf_addf(out, "the clock of this member is %s those of the others: correct it", off.p);
    return true;
}

/* Raises a problem for each wrong clock. */
static void check_clocks(struct status_query *l)
{
    const struct kap_cluster *c = l->c;
    KAP_AUTO_BUF struct kap_buf own = { 0 };
    if (describe_own_clock(c, &own))
        raise_problem(l, KAP_PROBLEM_CLOCKS_DIFFER,
                      kap_members_count(c->members) > 2 ? kap_members_at(c->members, 0) : NULL, false, "%s", own.p);
    for (size_t i = 1; i < kap_members_count(c->members) && kap_members_count(c->members) > 2; i++) {
        const struct kap_member_info *m = kap_members_at(c->members, i);
        KAP_AUTO_BUF struct kap_buf off = { 0 };
        if (describe_clock_offset(c, m->id, &off))
            raise_problem(l, KAP_PROBLEM_CLOCKS_DIFFER, m, false,
                          "the clock of member %s (%.*s) is %s those of the others: correct it", m->id,
                          KAP_STR_ARG(m->rpc_address), off.p);
    }
}

struct clock_query {
    struct kap_cluster *c;
    struct kap_buf text;
};

static void clock_on_loop(void *arg)
{
    struct clock_query *l = arg;
    describe_own_clock(l->c, &l->text);
}

bool kap_cluster_get_clock_warning(struct kap_cluster *c, char *ret, size_t size)
{
    struct clock_query l = { .c = c };
    kap_loop_call(l.c->opts.loop, clock_on_loop, &l);
    const bool any = l.text.n > 0;
    snprintf(ret, size, "%s", any ? l.text.p : "");
    kap_buf_done(&l.text);
    return any;
}

/* Returns the largest difference between the clocks of two members, in nanoseconds. */
static int64_t measure_clock_spread(const struct kap_cluster *c)
{
    int64_t least_ns = 0, most_ns = 0;
    for (size_t i = 0; i < kap_members_count(c->members); i++) {
        const int64_t ahead_ns = kap_catalog_clock_ahead_ns(c->catalog, kap_str(kap_members_at(c->members, i)->id));
        least_ns = KAP_MIN(least_ns, ahead_ns);
        most_ns = KAP_MAX(most_ns, ahead_ns);
    }
    return most_ns - least_ns;
}

/* Collects a message about a server that should be a member and is not. All these messages become one problem. */
static void note_outsider(void *ctx, const char *text, bool may_be_transient)
{
    struct status_query *l = ctx;
    kap_buf_addf(&l->outsiders, "%s%s", l->outsiders.n ? "; " : "", text);
    l->result.may_be_transient |= may_be_transient;
}

static void problems_on_loop(void *arg)
{
    struct status_query *l = arg;
    struct kap_cluster *c = l->c;
    const struct kap_member_info *self = kap_members_at(c->members, 0);
    for (size_t i = 1; i < kap_members_count(c->members); i++) {
        check_member(l, kap_members_at(c->members, i));
        check_view(l, kap_members_at(c->members, i));
    }
    check_clocks(l);
    l->result.clock_spread_ns = measure_clock_spread(c);
    kap_members_each_join_problem(c->members, kap_clock_mono(c->opts.clock), note_outsider, l);
    if (kap_members_is_initialized(c->members) && !kap_swim_is_enabled(kap_gossip_core(c->gossip)))
        raise_problem(l, KAP_PROBLEM_MEMBER_DEGRADED, self, true,
                      "this member does not gossip: it has no key, or no address that others reach ('%s')",
                      c->gossip_address.p);
    else if (kap_catalog_stats(c->catalog).failed_stores && !kap_problem_is_open(KAP_PROBLEM_DISK_FAILS, KAP_STR("")))
        raise_problem(l, KAP_PROBLEM_MEMBER_DEGRADED, self, true,
                      "definitions cannot be stored here: is the disk full?");
}

struct kap_cluster_check kap_cluster_raise_problems(struct kap_cluster *c, bool is_periodic)
{
    struct status_query l = { .c = c };
    kap_cluster_check_observers(c, is_periodic, note_outsider, &l);
    kap_loop_call(c->opts.loop, problems_on_loop, &l);
    if (l.outsiders.n)
        kap_problem_raise(KAP_PROBLEM_JOIN_FAILS, KAP_STR(""), "%s", l.outsiders.p);
    kap_buf_done(&l.outsiders);
    return l.result;
}

/* --- Gossip keys --- */

static void write_key(struct kap_json *j, const struct kap_seal_key *key)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_base64(&text, kap_strn((const char *)key->bytes, key->n));
    kap_json_str(j, kap_buf_str(&text));
    OPENSSL_cleanse(text.p, text.n);
}

static void keys_on_loop(void *arg)
{
    struct status_query *l = arg;
    struct kap_cluster *c = l->c;
    struct kap_keyring ring = { .n = 0 };
    const struct kap_seal *seal = kap_gossip_get_seal(c->gossip);
    kap_keyring_get(c->catalog, &ring);
    kap_json_member_str(l->j, "cluster-id", kap_str(kap_members_cluster_id(c->members)));
    kap_json_member_str(l->j, "gossip-address", kap_buf_str(&c->gossip_address));
    kap_json_member_str(l->j, "gossip-security", kap_str(gossip_security(c)));
    kap_json_member_str(l->j, "stage", kap_str(kap_keyring_stage_name(ring.stage)));
    kap_json_key(l->j, "keys"); /* The first key in the list encrypts. */
    kap_json_array(l->j);
    for (size_t i = 0; i < (c->manages_keyring ? ring.n : seal->n_keys); i++)
        write_key(l->j, c->manages_keyring ? &ring.keys[i] : &seal->keys[i]);
    kap_json_array_end(l->j);
}

void kap_cluster_write_gossip_keys(struct kap_cluster *c, struct kap_json *j)
{
    struct status_query l = { .c = c, .j = j };
    kap_loop_call(l.c->opts.loop, keys_on_loop, &l);
}

struct rotation {
    struct kap_cluster *c;
    enum kap_status status;
    struct kap_error *err;
};

static void rotate_on_loop(void *arg)
{
    struct rotation *r = arg;
    struct kap_cluster *c = r->c;
    if (!c->manages_keyring) {
        r->status = kap_fail(r->err, KAP_ESTATE, "%s",
                             kap_gossip_get_seal(c->gossip)->n_keys
                                 ? "the gossip keys are configured: change [cluster] gossip-keys on every member"
                                 : "gossip is not encrypted: [cluster] gossip-plain-text is set");
        return;
    }
    if (!kap_members_is_initialized(c->members)) {
        r->status = kap_fail(r->err, KAP_ESTATE, "this member is alone: it has no gossip key in use");
        return;
    }
    kap_log(KAP_LOG_INFO, "cluster", "rotation of the gossip key begins");
    kap_keyring_rotate(c->catalog, false, NULL);
    kap_cluster_schedule_update(c);
}

enum kap_status kap_cluster_rotate_gossip_key(struct kap_cluster *c, struct kap_error *err)
{
    struct rotation r = { .c = c, .err = err };
    if (!kap_loop_call(r.c->opts.loop, rotate_on_loop, &r))
        return kap_fail(err, KAP_ESTATE, "the server is shutting down");
    return r.status;
}
