#include "cluster/input/order_impl.h"

#include "base/mem.h"

#include "base/thread.h"
#include "base/timeouts.h"
#include "cluster/once/standby.h"
#include "inputs/log/log.h"

#include <stdio.h>

#define UNCOMMITTED_NS \
    (15 * KAP_S) /* Members may differ in the input of this time before they notice that they have parted. */
#define LAST_WRITES_NS KAP_S /* at a stop */

/* ---- members and views ---- */

/* Under the lock. NULL: it is not listed. */
static struct order_member *member_named(struct kap_order *o, struct kap_str id)
{
    for (size_t i = 0; i < o->nmembers; i++)
        if (kap_str_is(id, o->members[i].id))
            return &o->members[i];
    return NULL;
}

bool order_find_member(struct kap_order *o, struct kap_str id, struct order_member *ret)
{
    kap_lock(&o->lock);
    const struct order_member *m = member_named(o, id);
    *ret = m ? *m : (struct order_member){ .in_view = false };
    kap_unlock(&o->lock);
    return ret->in_view;
}

size_t order_copy_view(struct kap_order *o, kap_uuid ret[static KAP_MEMBERS_MAX])
{
    kap_lock(&o->lock);
    const size_t n = o->nview;
    memcpy(ret, o->view, n * sizeof *ret);
    kap_unlock(&o->lock);
    return n;
}

bool order_is_linked(struct kap_order *o, const char *member)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(o->opts.peers, peers, KAP_COUNT(peers));
    for (size_t i = 0; i < n; i++)
        if (strcmp(peers[i].id, member) == 0)
            return peers[i].linked;
    return false;
}

bool order_is_in_step(const struct kap_order *o)
{
    return o->merged == o->epoch;
}

/* A member that has not merged has not exchanged its input with the view, so it is still apart since the earlier position. */
static void note_view(struct kap_order *o, bool has_merged)
{
    struct kap_str ids[KAP_MEMBERS_MAX];
    const size_t n = kap_delivery_view(o->delivery, ids, KAP_COUNT(ids));
    const int64_t apart_ns = kap_delivery_position(o->delivery) - UNCOMMITTED_NS;
    kap_lock(&o->lock);
    bool has_changed = n != o->nview;
    o->nview = n;
    for (size_t i = 0; i < n; i++) {
        if (kap_str_is(ids[i], o->view[i]))
            continue;
        has_changed = true;
        snprintf(o->view[i], sizeof o->view[i], "%.*s", KAP_STR_ARG(ids[i]));
    }
    for (size_t k = 0; k < o->nmembers; k++) {
        struct order_member *m = &o->members[k];
        bool in_view = false;
        for (size_t i = 0; i < n && !in_view; i++)
            in_view = kap_str_is(ids[i], m->id);
        if (m->in_view && !in_view && has_merged)
            m->apart_ns = apart_ns;
        m->in_view = in_view;
    }
    kap_unlock(&o->lock);
    if (has_changed)
        kap_handover_members_changed(o->handover);
}

static void set_has_members(struct kap_order *o, bool has_members, int64_t position_ns)
{
    struct order_item *item = order_item_new(has_members ? ITEM_MEMBERS : ITEM_ALONE, KAP_STR(""));
    item->at.position_ns = position_ns;
    o->has_members = has_members;
    if (has_members) {
        kap_engine_begin_order(o->opts.engine, order_tick, o);
        kap_delivery_had_input(o->delivery, position_ns, kap_engine_count(o->opts.engine) > 0);
    } else {
        kap_engine_end_order(o->opts.engine);
        order_store_responses_from(o, 0);
        o->has_all_responses = false;
        o->loaded_from_ns = 0;
    }
    order_queue(o, item);
}

/* `apart_ns`: of members that are new in the list. */
static void set_members(struct kap_order *o, const struct kap_peer *peers, size_t n, int64_t apart_ns)
{
    struct order_member members[KAP_MEMBERS_MAX] = { 0 };
    kap_lock(&o->lock);
    for (size_t i = 0; i < n; i++) {
        const struct order_member *known = member_named(o, kap_str(peers[i].id));
        members[i] = known ? *known : (struct order_member){ .apart_ns = apart_ns };
        memcpy(members[i].id, peers[i].id, sizeof members[i].id);
    }
    memcpy(o->members, members, n * sizeof *members);
    o->nmembers = n;
    kap_unlock(&o->lock);
    if (n > 0 && !o->has_members)
        set_has_members(o, true, kap_engine_position(o->opts.engine));
    else if (n > 0 &&
             o->is_alone) /* Steady writes have kept it in the log. They must not let it win against the cluster. */
        kap_delivery_had_input(o->delivery, 0, kap_engine_count(o->opts.engine) > 0);
    o->is_alone = n == 0;
    o->views = UINT64_MAX;
}

void kap_order_members(struct kap_order *o, const struct kap_member_life *members, size_t n)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    size_t npeers = 0;
    for (size_t i = 0; i < n && npeers < KAP_COUNT(peers); i++) {
        if (kap_str_is(members[i].id, o->opts.self))
            continue;
        struct kap_peer *p = &peers[npeers++];
        snprintf(p->id, sizeof p->id, "%.*s", KAP_STR_ARG(members[i].id));
        p->linked = members[i].linked;
    }
    set_members(o, peers, npeers, kap_engine_position(o->opts.engine) - ORDER_SPREAD_NS);
}

/* Once it is ready, the others know it. So the next member that is restarted first hands it the states of the tasks. */
bool kap_order_waits(struct kap_order *o, struct kap_buf *why)
{
    if (!o->has_members || o->merged != 0)
        return false;
    kap_buf_adds(why, "this member has just started, and looks for the others");
    return true;
}

/* ---- the replicated log, on the loop ---- */

static void on_entry(void *order, const struct kap_delivery_entry *e)
{
    struct kap_order *o = order;
    if (!o->first_ns)
        o->first_ns = e->position_ns;
    if (!o->has_all_responses) /* This is done once, as each join fetches the missed responses. */
        order_store_responses_from(o, o->loaded_from_ns ? o->loaded_from_ns : e->position_ns);
    o->has_all_responses = true;
    order_note_entry(o, e);
    struct order_item *item = order_item_new(ITEM_ENTRY, e->bytes);
    item->at = (struct kap_entry_time){ e->position_ns, e->clock_ns, e->ahead_ns, order_is_brought(e->bytes) };
    item->digest = e->digest;
    order_queue(order, item);
}

static void on_step(void *order, enum kap_delivery_step step)
{
    struct kap_order *o = order;
    const bool has_merged = order_is_in_step(o);
    const unsigned epoch = ++o->epoch;
    note_view(o, has_merged);
    if (step == KAP_DELIVERY_JOINED)
        o->joined_ns = kap_clock_wall(o->opts.clock);
    if (step == KAP_DELIVERY_LEFT) {
        order_flag_resent(o);
        return;
    }
    struct order_item *item = order_item_new(step == KAP_DELIVERY_JOINED ? ITEM_JOINED : ITEM_BEGAN, KAP_STR(""));
    item->epoch = epoch;
    order_queue(o, item);
}

static void on_answer(void *order, struct kap_delivery_write *w, bool is_committed)
{
    struct order_write *write = (struct order_write *)(void *)w;
    if (order_remove_trailer(order, write) && is_committed && !write->has_entry)
        order_count_copies(order, w->bytes, write->points);
    if (!is_committed) {
        order_answer(order, write, false);
        return;
    }
    struct order_item *item = order_item_new(ITEM_ANSWER, KAP_STR(""));
    item->committed = write;
    order_queue(order, item);
}

static bool has_writes(struct kap_order *o)
{
    kap_lock(&o->lock);
    const bool has = o->write_bytes > 0;
    kap_unlock(&o->lock);
    return has;
}

static void on_ticked(void *order)
{
    struct kap_order *o = order;
    kap_standby_service_set_side(o->opts.standby, kap_delivery_get_side(o->delivery));
    if (!o->has_members)
        return;
    const uint64_t views = kap_delivery_stats(o->delivery).views;
    if (views != o->views)
        note_view(o, order_is_in_step(o));
    o->views = views;
    if (o->is_alone && !has_writes(o)) /* Later writes would overtake them. */
        set_has_members(o, false, 0);
}

/* A member brings only points from the time of the known ones. The oldest of those may be forgotten before it merges. */
static int64_t judges_after(void *order)
{
    struct kap_order *o = order;
    if (!order_is_in_step(o) || kap_handover_has_seekers(o->handover))
        return 0;
    const int64_t since_ns = KAP_MAX(o->known_since_ns, 1);
    return since_ns + (o->applied_ns - since_ns) / 16;
}

static int64_t brings_after(void *order, size_t outside, int64_t apart_ns)
{
    const struct kap_order *o = order;
    if (o->opts.task_redundancy > 0 && (size_t)o->opts.task_redundancy <= outside && apart_ns < KAP_MOVE_NS)
        return 0;
    return o->opts.log ? KAP_MAX(kap_input_log_stats(o->opts.log).complete_after_ns, 1) : INT64_MAX;
}

/* ---- for other parts ---- */

bool kap_order_has_members(struct kap_order *o)
{
    return o->has_members;
}

static bool is_in_step(void *order, struct kap_str with)
{
    struct order_member member;
    return order_is_in_step(order) && (with.n == 0 || order_find_member(order, with, &member));
}

static int64_t position(void *order)
{
    return ((const struct kap_order *)order)->applied_ns;
}

static int64_t first_position(void *order)
{
    return ((const struct kap_order *)order)->first_ns;
}

static int64_t merged_position(void *order)
{
    return ((const struct kap_order *)order)->merged_ns;
}

static int64_t loaded_responses(void *order)
{
    return ((const struct kap_order *)order)->loaded_from_ns;
}

static void set_refuses(void *order, bool refuses)
{
    ((struct kap_order *)order)->refuses = refuses;
}

struct kap_handover_feed kap_order_feed(struct kap_order *o)
{
    return (struct kap_handover_feed){ o,
                                       is_in_step,
                                       position,
                                       first_position,
                                       merged_position,
                                       loaded_responses,
                                       order_give_input,
                                       order_await_looped,
                                       order_propose_change,
                                       set_refuses,
                                       order_store_known };
}

void kap_order_stats(struct kap_order *o, struct kap_stat_writer *w)
{
    kap_stat_begin(w, "kapacitor_forwarding", NULL);
    kap_stat(w, KAP_STAT_COUNTER, "sent", (int64_t)o->sent);
    kap_stat(w, KAP_STAT_COUNTER, "received", (int64_t)o->received);
    kap_stat(w, KAP_STAT_COUNTER, "repeated", (int64_t)o->repeated);
    kap_stat(w, KAP_STAT_COUNTER, "copies", (int64_t)o->copies.points);
    kap_stat(w, KAP_STAT_COUNTER, "gaps", (int64_t)o->gaps);
    kap_stat(w, KAP_STAT_COUNTER, "not_answered", 0);
    kap_stat(w, KAP_STAT_COUNTER, "fell_behind", (int64_t)o->joins);
    kap_stat(w, KAP_STAT_COUNTER, "refused", (int64_t)o->refused);
    kap_stat(w, KAP_STAT_COUNTER, "fetched", 0);
    kap_stat(w, KAP_STAT_GAUGE, "selects", 0);
    kap_stat_end(w);
}

/* ---- life ---- */

enum kap_status kap_order_new(const struct kap_order_options *options, struct kap_order **ret, struct kap_error *err)
{
    struct kap_order *o = *ret = KAP_NEW(struct kap_order);
    o->opts = *options;
    o->delivery = kap_alerts_delivery(options->alerts);
    o->clock = kap_engine_clock(options->engine);
    o->epoch = 1;
    o->process = kap_random_system_seed();
    o->copies.by_database = kap_map_new();
    kap_random_seed(&o->random, o->process);
    TAILQ_INIT(&o->proposed);
    kap_peers_serve(o->opts.peers, KAP__RPC__PEER_CALL__KIND__SIDELOAD, order_read_sideloads, o);
    kap_mutex_init(&o->lock, "input/order");
    kap_mutex_init(&o->known_lock, "input/order:known");
    pthread_cond_init(&o->has_items, NULL);
    pthread_cond_init(&o->has_room, NULL);
    sem_init(&o->room, 0, 0);
    kap_engine_order_notices(options->engine, order_propose_notice);
    order_load_responses(o);
    return order_watch_databases(o, err);
}

enum kap_status kap_order_start(struct kap_order *o, struct kap_handover *handover, struct kap_error *err)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(o->opts.peers, peers, KAP_COUNT(peers));
    const int64_t last_ns = o->opts.log ? kap_input_log_stats(o->opts.log).last_ns : 0;
    o->handover = handover;
    kap_delivery_set_reader(o->delivery, &(struct kap_delivery_reader){ on_entry, on_step, on_answer, on_ticked,
                                                                        order_store_response, o, judges_after,
                                                                        brings_after, o->opts.median_clock });
    kap_delivery_load_input(o->delivery, kap_handover_logged_position(handover));
    set_members(o, peers, n, (last_ns ? last_ns : kap_clock_wall(o->opts.clock)) - UNCOMMITTED_NS);
    o->runs = kap_thread_start(&o->thread, "cluster input", order_apply_all, o) == 0;
    return o->runs ? KAP_OK : kap_fail(err, KAP_EIO, "cannot start the thread of the cluster's input");
}

/* Under the lock. The points that wait for a task may cause further writes, by `kapacitorLoopback`. */
static bool expects_writes(const struct kap_order *o)
{
    return o->write_bytes > 0 || (o->has_members && !kap_engine_is_idle(o->opts.engine));
}

void kap_order_stop(struct kap_order *o)
{
    if (!o || !o->runs)
        return;
    const int64_t until_ns = kap_clock_mono(o->opts.clock) + LAST_WRITES_NS;
    kap_lock(&o->lock);
    while (expects_writes(o) && kap_clock_mono(o->opts.clock) < until_ns)
        (void)kap_cond_wait_for(&o->has_room, &o->lock, LAST_WRITES_NS / 100);
    o->is_stopping = true;
    kap_unlock(&o->lock);
    pthread_cond_signal(&o->has_items);
    sem_post(&o->room);
    kap_thread_join(o->thread);
    o->runs = false;
}

void kap_order_refuse(struct kap_order *o)
{
    kap_lock(&o->lock);
    o->is_ended = true;
    pthread_cond_broadcast(&o->has_room);
    kap_unlock(&o->lock);
    order_propose_all(o);
    kap_delivery_refuse_writes(o->delivery);
}

void kap_order_close(struct kap_order *o)
{
    if (!o)
        return;
    o->is_closed = true;
    kap_order_refuse(o);
    kap_delivery_set_reader(o->delivery, &(struct kap_delivery_reader){ 0 });
    kap_definitions_unregister(o->opts.definitions, KAP_DEFINITION_DATABASE);
}

void kap_order_free(struct kap_order *o)
{
    if (!o)
        return;
    for (struct order_item *next; o->items; o->items = next) { /* The thread was not started. */
        next = o->items->next;
        kap_free(o->items);
    }
    order_free_by_database(o->databases);
    order_free_by_database(o->copies.by_database);
    kap_known_free(o->arrivals.table);
    sem_destroy(&o->room);
    pthread_cond_destroy(&o->has_room);
    pthread_cond_destroy(&o->has_items);
    kap_mutex_destroy(&o->known_lock);
    kap_mutex_destroy(&o->lock);
    kap_free(o);
}
