#include "stream/nodes/alert_impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "stream/runtime/services.h"
#include "stream/runtime/plan.h"

enum { ID_CACHE_MAX = 1024 }; /* maximum; a power of two */

/* Enlarges the cache of IDs for this number of groups, up to its maximum. */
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

/* False: the template failed. *ret is borrowed until the next call. */
bool alert_event_id(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, struct kap_str *ret)
{
    if (s->cfg->from_labels) {
        *ret = alert_make_labels_id(s, sub);
        return true;
    }
    if (s->has_constant_id)
        return kap_alert_render_id(n, &s->compiled->texts, NULL, sub, ret);
    if (sub->group->index >= s->id_cache_size && s->id_cache_size < ID_CACHE_MAX)
        grow_id_cache(n, s, sub->group->index + 1);
    struct id_cache_slot *slot = &s->id_cache[sub->group->index & (s->id_cache_size - 1)];
    if (slot->group != sub->group)
        kap_alert_id_forget(n, &slot->id);
    slot->group = sub->group;
    return kap_alert_render_id(n, &s->compiled->texts, &slot->id, sub, ret);
}

/* Whether the subject has an event ID. Messages without one are ignored. */
bool alert_select_id(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                     int64_t time_ns)
{
    struct kap_str id;
    const uint32_t subject = alert_hash_subject(s, sub->name, sub->tags);
    if (g->subject_hash == subject)
        return true;
    if (!alert_event_id(n, s, sub, &id))
        return false;
    alert_switch_to_id(n, s, g, sub->group, id, time_ns);
    g->subject_hash = g->is_restored ? 0 : subject; /* see alert_sync_with_topic() */
    return true;
}

/* --- events --- */

/* Creates the event of a point, or of the batch that has just ended (p NULL). */
struct kap_event *alert_make_event(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub,
                                   const struct kap_alert_verdict *v, struct kap_str id, const struct kap_point *p)
{
    struct kap_event *ev = kap_alert_new_event(n, &s->compiled->texts, id, sub, v);
    ev->topic = kap_sym_str(s->compiled->topic);
    ev->category = kap_sym_str(s->compiled->category);
    ev->rule = s->compiled->rule;
    ev->replica = s->compiled->replica;
    /* A brought point has had an earlier entry on the other side of a partition, so this one does not show that its event is new. */
    ev->is_of_entry = kap_pinned_time() != 0 && !kap_points_are_resubmitted() &&
                      !kap_plan(kap_node_graph(n))->is_timing_dependent;
    ev->batch_ns = p ? 0 : s->batch.begin.time_ns;
    ev->after_ns = ev->reports_all_changes ? v->after_ns : 0; /* else the previous event may have another source */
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
    if (id.p != cached->text) /* the ID of an earlier event of the group */
        return ev;
    if (!cached->source[0])
        kap_event_hash_source(ev, cached->source);
    memcpy(ev->source, cached->source, sizeof ev->source);
    return ev;
}

/* Writes the event to the task's log. */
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

/* Events that are not sent to handlers still change the state of their topics. */
void alert_collect(struct kap_node *n, struct state *s, struct group *g, struct kap_event *ev)
{
    const struct kap_services *sv = kap_node_services(n);
    if (g->kind == ALERTED) {
        alert_set_id(s, g->alerted, ev->id);
        ev->reports_all_changes &= !g->alerted->was_ended; /* the previous event of this source has the same level */
        g->alerted->was_ended = false;
    }
    alert_shrink_if_recovered(n, s, g);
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
