/* Creates the events of the alert node and sends them to their topics. It also caches the rendered event ID of each
 * group, since rendering the template for each event would be slow. alert_impl.h explains the node and its terms. */
#include "stream/nodes/alert/alert_impl.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "stream/runtime/services.h"
#include "stream/runtime/plan.h"
#include "base/containers/map.h"
#include "stream/nodes/sources/absent.h"

enum { ID_CACHE_MAX = 1024 }; /* The most slots in the cache of event IDs. It must be a power of two. */

/* Enlarges the cache of event IDs for this number of groups, up to ID_CACHE_MAX slots. */
static void grow_id_cache(struct kap_node *n, struct state *s, uint32_t groups)
{
    uint32_t want = KAP_MAX(s->id_cache_size, 1U);
    while (want < groups && want < ID_CACHE_MAX)
        want *= 2;
    if (want == s->id_cache_size)
        return;
    struct id_cache_slot *ids = KAP_ARRAY(struct id_cache_slot, want);
    for (uint32_t i = 0; i < s->id_cache_size; i++)
        if (s->id_cache[i].id.tags)
            ids[s->id_cache[i].group->index & (want - 1)] = s->id_cache[i];
    kap_node_charge(n, (int64_t)((want - s->id_cache_size) * sizeof *ids));
    kap_free(s->id_cache);
    s->id_cache = ids;
    s->id_cache_size = want;
}

bool alert_render_id(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, struct kap_str *ret)
{
    if (s->cfg->from_labels) {
        *ret = alert_make_labels_id(s, sub);
        return true;
    }
    const char *adopted = s->adopted_ids ? kap_map_get(s->adopted_ids, kap_group_id(sub->group)) : NULL;
    if (adopted) {
        *ret = kap_arena_str(kap_node_scratch(n), kap_str(adopted));
        return true;
    }
    if (s->has_constant_id)
        return kap_alert_render_id(n, &s->compiled->texts, NULL, sub, ret);
    if (s->id_cache_size == 0)
        grow_id_cache(n, s, 1);
    struct id_cache_slot *slot = &s->id_cache[sub->group->index & (s->id_cache_size - 1)];
    if (slot->group != sub->group)
        kap_alert_id_forget(n, &slot->id);
    slot->group = sub->group;
    return kap_alert_render_id(n, &s->compiled->texts, &slot->id, sub, ret);
}

bool alert_event_id(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, struct kap_str *ret)
{
    if (sub->group->index >= s->id_cache_size && s->id_cache_size < ID_CACHE_MAX && !s->has_constant_id &&
        !s->cfg->from_labels)
        grow_id_cache(n, s, sub->group->index + 1);
    return alert_render_id(n, s, sub, ret);
}

bool alert_select_id(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                     int64_t time_ns)
{
    struct kap_str id;
    const uint32_t subject = alert_hash_subject(s, sub->name, sub->tags);
    if (g->subject_hash == subject)
        return true;
    if (!(g->is_restored ? alert_event_id(n, s, sub, &id) : alert_render_id(n, s, sub, &id)))
        return false;
    if (!g->subject_hash && !g->is_restored)
        alert_inherit_regrouped(n, s, g, sub->group, id);
    alert_switch_to_id(n, s, g, sub->group, id, time_ns);
    /* The state is not yet compared with the topic, so 0 makes the next message call alert_sync_with_topic() again. */
    g->subject_hash = g->is_restored ? 0 : subject;
    return true;
}

/* --- Events --- */

struct kap_event *alert_make_event(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub,
                                   const struct kap_alert_verdict *v, struct kap_str id, const struct kap_point *p)
{
    struct kap_event *ev = kap_alert_new_event(n, &s->compiled->texts, id, sub, v);
    /* The series may be broken and not healthy, as a UPS that has run empty. A script's own message stays as its
     * author has written it, because programs and task tests may compare it. */
    if (v->level == KAP_LEVEL_OK && s->cfg->message.p == alert_default_message &&
        kap_node_graph(n)->graph->type == KAP_TASK_BATCH && kap_absent_is_filled_by_default(n, sub->group))
        ev->message = kap_str(kap_arena_printf(ev->arena, "%.*s" KAP_NO_ROWS_NOTE, KAP_STR_ARG(ev->message)));
    ev->topic = kap_sym_str(s->compiled->topic);
    ev->category = kap_sym_str(s->compiled->category);
    ev->rule = s->compiled->rule;
    ev->replica = s->compiled->replica;
    /* The flag says that all replicas raise the event at this entry of the replicated log. That is not true of a
     * resubmitted point. It had an earlier entry on the other side of a partition, so the present entry does not prove
     * that its event is new. */
    ev->is_of_entry = kap_pinned_time() != 0 && !kap_points_are_resubmitted() &&
                      !kap_plan(kap_node_graph(n))->is_timing_dependent;
    ev->batch_ns = p ? 0 : s->batch.begin.time_ns;
    /* Without `tells_changes`, the previous event may have come from another source, so its time is left out. */
    ev->after_ns = ev->reports_all_changes ? v->after_ns : 0;
    ev->recoverable = !s->cfg->no_recoveries;
    ev->is_quiet = s->cfg->no_recoveries && v->level == KAP_LEVEL_OK;
    ev->rows = KAP_ARENA_ARRAY(ev->arena, struct kap_row *, 1);
    if (p && s->cfg->from_labels)
        ev->rows[ev->nrows++] = alert_label_event(ev, p);
    else
        ev->rows[ev->nrows++] = p ? kap_row_from_point_in(ev->arena, p) : kap_row_from_batch_in(ev->arena, &s->batch);
    if (s->id_cache_size == 0)
        return ev;
    struct kap_alert_id *cached = &s->id_cache[sub->group->index & (s->id_cache_size - 1)].id;
    /* The ID is not the cached one but that of an earlier event of the group, so the cached source does not apply. */
    if (id.p != cached->text)
        return ev;
    if (!cached->source[0])
        kap_event_hash_source(ev, cached->source);
    memcpy(ev->source, cached->source, sizeof ev->source);
    return ev;
}

/* Writes the event to the task's log, at debug level. */
static void log_event(const struct kap_node *n, const struct kap_event *ev)
{
    if (!kap_log_enabled(KAP_LOG_DEBUG))
        return;
    KAP_AUTO_BUF struct kap_buf data = { 0 };
    struct kap_json j;
    kap_json_init(&j, &data, false);
    kap_event_data_json(ev, &j);
    kap_log(KAP_LOG_DEBUG, "kapacitor", "alert triggered", kap_kv_n("task", ev->task), kap_kv_n("node", ev->node),
            kap_kv_s("level", kap_level_name(ev->level)), kap_kv_n("id", ev->id),
            kap_kv_n("event_message", ev->message), kap_kv_n("data", kap_buf_str(&data)));
}

void alert_collect(struct kap_node *n, struct state *s, struct group *g, struct kap_event *ev)
{
    const struct kap_services *sv = kap_node_services(n);
    if (g->kind == ALERTED) {
        alert_set_id(s, g->alerted, ev->id);
        /* The alert table has ended the alert, so the node's previous event for this source has the same level as this
         * one. */
        ev->reports_all_changes &= !g->alerted->was_ended;
        g->alerted->was_ended = false;
    }
    alert_shrink_if_recovered(n, s, g);
    if (ev->level == KAP_LEVEL_OK)
        alert_forget_adopted_id(s, g, ev->group);
    if (ev->category.n && sv->alert_is_inhibited && sv->alert_is_inhibited(sv->ctx, ev)) {
        kap_node_count(n, INHIBITED, 1);
    } else if (!ev->is_quiet) {
        kap_node_count(n, TRIGGERED, 1);
        kap_node_count(n, OKS + (size_t)ev->level, 1);
        log_event(n, ev);
    }
    if (!sv->alert_collect || ev->topic.n == 0)
        return;
    alert_note_latest(n, s, ev);
    sv->alert_collect(sv->ctx, ev);
    if (s->anonymous_topic && s->cfg->topic.n) {
        struct kap_event *named = kap_event_derive(ev, s->cfg->topic);
        sv->alert_collect(sv->ctx, named);
        kap_event_unref(named);
    }
}
