/* The addresses of [cluster] join: who answers there, and how this server stands to them. */
#include "protocol/members/member_join_impl.h"

/* ---- what is known of the others ---- */

struct kap_outline_form join_outline_form(const struct kap_members *m)
{
    return (struct kap_outline_form){ m->io.contents, m->io.ctx };
}

static bool defines(const struct kap_members *m)
{
    const struct kap_outline_form form = join_outline_form(m);
    return !kap_outline_is_empty(m->catalog, &form);
}

void members_join_standing(const struct kap_members *m, struct kap_str caller, Kap__Rpc__Standing *ret)
{
    *ret = (Kap__Rpc__Standing)KAP__RPC__STANDING__INIT;
    ret->cluster_id = kap_pb(kap_str(m->cluster_id));
    ret->members = (uint32_t)m->n;
    ret->defines = defines(m);
    ret->forms = m->n == 1 && m->join->joiners;
    ret->removed = kap_catalog_was_dropped(m->catalog, KAP_CATALOG_MEMBER, caller);
}

bool join_is_own(const struct kap_members *m, const struct place *p)
{
    return kap_str_is(m->self.rpc_address, p->address) ||
           (p->is_known && !p->is_copy && strcmp(p->id, m->self.id) == 0);
}

/* Another server that is not in our cluster, and was not removed from it. */
bool join_is_other(const struct kap_members *m, const struct place *p)
{
    return p->is_known && !p->is_copy && !join_is_own(m, p) && strcmp(p->cluster_id, m->cluster_id) != 0 &&
           !kap_catalog_was_dropped(m->catalog, KAP_CATALOG_MEMBER, kap_str(p->id));
}

bool join_is_gone(const struct kap_members *m, const struct kap_member_info *info)
{
    return m->io.is_gone && m->io.is_gone(m->io.ctx, info->id);
}

/* Do others join `a` and not `b`? All servers must come to the same result. */
bool join_leads(const struct place *a, const struct place *b)
{
    if ((a->members > 1) != (b->members > 1))
        return a->members > 1;
    if (a->members > 1 && a->members != b->members)
        return a->members > b->members;
    if (a->members > 1 && strcmp(a->cluster_id, b->cluster_id) != 0)
        return strcmp(a->cluster_id, b->cluster_id) < 0;
    if (a->defines != b->defines)
        return a->defines;
    return strcmp(a->id, b->id) < 0;
}

struct place join_own_place(const struct kap_members *m)
{
    struct place own = { .is_known = true, .members = (uint32_t)m->n, .defines = defines(m) };
    memcpy(own.id, m->self.id, sizeof own.id);
    memcpy(own.cluster_id, m->cluster_id, sizeof own.cluster_id);
    return own;
}

void join_set_text(char **to, const char *text)
{
    kap_free(*to);
    *to = text ? kap_strdup(text) : NULL;
}

struct place *join_place_of(const struct kap_members *m, struct kap_str id)
{
    for (size_t i = 0; i < m->join->n; i++)
        if (m->join->places[i].is_known && kap_str_is(id, m->join->places[i].id))
            return &m->join->places[i];
    return NULL;
}

struct kap_str members_join_address(const struct kap_members *m, struct kap_str id)
{
    const struct place *p = join_place_of(m, id);
    return kap_str(p ? p->address : "");
}

/* ---- rounds: who is there? ---- */

/* A member of this cluster that runs answers there, so it is not asked who it is. */
static bool is_in_touch(const struct kap_members *m, const struct place *p)
{
    for (size_t i = 1; i < m->n; i++)
        if (kap_str_is(m->list[i].info.rpc_address, p->address) && !join_is_gone(m, &m->list[i].info))
            return true;
    return false;
}

void join_begin_round(struct kap_members *m)
{
    struct join *j = m->join;
    j->again = false;
    j->open = 1; /* until all are asked */
    for (size_t i = 0; i < j->n; i++) {
        struct place *p = &j->places[i];
        const struct target to = { .address = kap_str(p->address) };
        if (kap_str_is(m->self.rpc_address, p->address) || is_in_touch(m, p)) {
            p->is_known = false;
            p->apart_ns = 0;
            join_set_text(&p->why, NULL);
            continue;
        }
        j->open++;
        struct asked *a = members_call(m, &to, KAP__RPC__MEMBER_CALL__KIND__WHO, "");
        a->what = ASKED_PLACE;
        a->at = i;
    }
    if (--j->open == 0)
        join_end_round(m);
}

static bool take_answer(struct place *p, const Kap__Rpc__MemberAnswer *ans, struct kap_str key)
{
    struct kap_member_info info;
    if (!ans || !members_info_read(ans->member, &info))
        return false;
    const Kap__Rpc__Standing *s = ans->standing;
    const struct kap_str cluster_id = s ? kap_pb_str(s->cluster_id) : KAP_STR("");
    if (strcmp(p->id, info.id) != 0)
        join_set_text(&p->refusal, NULL);
    memcpy(p->id, info.id, sizeof p->id);
    memset(p->cluster_id, 0, sizeof p->cluster_id);
    memcpy(p->cluster_id, cluster_id.p, KAP_MIN(cluster_id.n, (size_t)KAP_UUID_LEN));
    kap_buf_reset(&p->key);
    kap_buf_add(&p->key, key);
    p->is_old = !s;
    p->members = s ? s->members : 1;
    p->defines = s && s->defines;
    p->forms = s && s->forms;
    p->removed_us = s && s->removed;
    return true;
}

void members_join_heard(struct kap_members *m, const struct asked *a, const Kap__Rpc__MemberAnswer *ans,
                        struct kap_str key, const struct kap_error *err)
{
    struct join *j = m->join;
    struct place *p = &j->places[a->at];
    if (j->stopped)
        return;
    p->is_known = take_answer(p, ans, key);
    p->is_copy = ans && p->is_known && members_is_copy(m, kap_str(p->id), ans->process);
    if (p->is_copy)
        members_yield_identity(m, kap_str(p->address));
    if (m->renews)
        return;
    join_set_text(&p->why, p->is_known ? NULL : ans ? "no member answers there" : err->msg);
    if (!join_is_other(m, p))
        p->apart_ns = 0;
    else if (!p->apart_ns)
        p->apart_ns = j->now_ns;
    if (--j->open == 0)
        join_end_round(m);
}

/* ---- looking ---- */

bool join_names_others(const struct kap_members *m)
{
    for (size_t i = 0; i < m->join->n; i++)
        if (!join_is_own(m, &m->join->places[i]))
            return true;
    return false;
}

bool kap_members_is_joining(const struct kap_members *m, int64_t now_ns)
{
    const struct join *j = m->join;
    return m->n == 1 && (!j->started_ns || now_ns - j->started_ns < JOIN_SETTLE_NS) && join_names_others(m);
}

static void describe_apart(const struct kap_members *m, const struct place *p, struct kap_buf *out)
{
    kap_buf_addf(out, "%s is in [cluster] join, but not in this cluster: ", p->address);
    if (p->is_old)
        kap_buf_addf(out, "its version cannot join by itself; upgrade it, or use 'kapacitor-ctl member add %s'",
                     p->address);
    else if (p->removed_us)
        kap_buf_addf(out,
                     "this server was removed from its cluster; 'kapacitor-ctl member add %.*s' there adds it "
                     "again",
                     KAP_STR_ARG(m->self.rpc_address));
    else if (m->n > 1 && p->members > 1)
        kap_buf_addf(out,
                     "it is in cluster %s with %u members, and each cluster sends every alert; remove the members "
                     "there ('kapacitor-ctl member remove'), then add them here ('kapacitor-ctl member add')",
                     p->cluster_id, p->members);
    else
        kap_buf_adds(out, p->refusal ? p->refusal : "it has not joined yet");
}

/* Several addresses may belong to one other cluster: it is reported once, by an address with a reason if there is one. */
static bool is_reported_elsewhere(const struct join *j, const struct place *p)
{
    for (const struct place *q = j->places; q < j->places + j->n; q++)
        if (q->is_known && q->apart_ns && strcmp(q->cluster_id, p->cluster_id) == 0 &&
            (!q->refusal == !p->refusal ? q < p : q->refusal != NULL))
            return true;
    return false;
}

void kap_members_join_problems(const struct kap_members *m, int64_t now_ns,
                               void (*fn)(void *ctx, const char *text, bool may_pass), void *ctx)
{
    const struct join *j = m->join;
    KAP_AUTO_BUF struct kap_buf silent = { 0 };
    bool any = false;
    for (size_t i = 0; i < j->n; i++) {
        const struct place *p = &j->places[i];
        if (join_is_own(m, p))
            continue;
        any = any || p->is_known;
        if (p->is_known && p->is_copy && p->members > 1) {
            KAP_AUTO_FREE char *text = kap_asprintf(
                "%s runs as this member too: stop the copy, and delete its data folder", p->address);
            fn(ctx, text, false);
        }
        if (!p->is_known)
            kap_buf_addf(&silent, "%s%s (%s)", silent.n ? ", " : "", p->address, p->why ? p->why : "not asked yet");
        if (!join_is_other(m, p) || !p->apart_ns || is_reported_elsewhere(j, p))
            continue;
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        describe_apart(m, p, &text);
        fn(ctx, text.p, now_ns - p->apart_ns < JOIN_SETTLE_NS);
    }
    if (m->n > 1 || any || silent.n == 0)
        return;
    KAP_AUTO_FREE char *text = kap_asprintf(
        "this server is alone: nobody answers at the other addresses of [cluster] join: %s", silent.p);
    fn(ctx, text, kap_members_is_joining(m, now_ns));
}
