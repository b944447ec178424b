/* Validates, adds and removes the *defined* handlers of topics, which are those with a definition in the catalog and
 * not in a script. It also finds the handler that makes a delivery. topics.h and topics_internal.h describe the
 * functions. */
#include "alerts/state/topics/topics_internal.h"

#include "alerts/notify/content/event_template.h"
#include "alerts/notify/content/group_texts.h"
#include "alerts/notify/destination.h"
#include "alerts/state/escalation/stand_ins.h"
#include "alerts/state/topics/routing.h"
#include "base/daemon/quarantine.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"

#include <assert.h>

bool kap_topic_matches_event(const struct kap_topic *t, struct kap_handler *h, const struct kap_event *ev)
{
    if (!h->match)
        return true;
    if (kap_match_excludes_tags(h->match, ev) || (h->rules.is_fallback && !kap_topic_needs_fallback(t, ev)))
        return false;
    KAP_WORK_ON(work, KAP_WORK_HANDLER, { ev->topic, h->id });
    if (kap_is_quarantined(&work))
        return false;
    bool match = false;
    struct kap_error err;
    if (kap_match_eval(h->match, ev, &match, &err) != KAP_OK)
        kap_log(KAP_LOG_DEBUG, "alert", "failed to evaluate match expression", kap_kv_s("topic", t->name->s),
                kap_kv_n("handler", h->id), kap_kv_n("event", ev->id), kap_kv_s("err", err.msg));
    return match;
}

/* --- Definitions --- */

/* Releases a definition and its handler. Unlike kap_defined_done(), it leaves the handler's tick set, so a replaced
 * handler still publishes the events that it has collected. */
static void release_defined(struct kap_defined_handler *d)
{
    kap_handler_spec_done(&d->spec);
    kap_handler_unref(d->handler);
}

void kap_defined_done(struct kap_defined_handler *d)
{
    d->handler->tick_ns = 0;
    release_defined(d);
}

const struct kap_handler_type *kap_topics_find_type(const struct kap_topics *ts, const char *kind)
{
    for (const struct kap_handler_type *const *t = ts->opts.types; t && *t; t++)
        if (strcmp((*t)->kind, kind) == 0)
            return *t;
    return NULL;
}

bool kap_topics_sends_incidents(const struct kap_topics *ts, const struct kap_handler_spec *spec)
{
    const struct kap_handler_type *type = kap_topics_find_type(ts, spec->kind);
    const enum kap_deliver deliver = spec->rules.deliver || !type ? spec->rules.deliver : type->deliver;
    return deliver == KAP_DELIVER_INCIDENT;
}

/* Creates a handler from its definition. The caller owns the reference. */
static enum kap_status create_handler(struct kap_topics *ts, const struct kap_handler_spec *spec,
                                      struct kap_handler **ret, struct kap_error *err)
{
    const struct kap_handler_type *type = kap_topics_find_type(ts, spec->kind);
    if (!type)
        return kap_fail(err, KAP_EINTERNAL, "unsupported action kind \"%s\"", spec->kind);
    struct kap_handler_env env;
    kap_topics_get_env(ts, type, &env);
    return kap_handler_new(type, spec, &env, ret, err);
}

/* The handler has no definition, so it is kept like one in a script. */
void kap_topic_add_schedule_handler(struct kap_topics *ts, struct kap_topic *t)
{
    const struct kap_str schedule = kap_topic_get_schedule(kap_sym_str(t->name));
    if (schedule.n == 0)
        return;
    struct kap_handler_spec spec = { .topic = kap_strdup(t->name->s),
                                     .id = kap_strdup("oncall"),
                                     .kind = kap_strdup("oncall"),
                                     .match = kap_strdup(""),
                                     .options = json_pack("{s:o}", "schedule", kap_json_tree_str(schedule)) };
    struct kap_handler *h;
    struct kap_error err;
    assert(t->ninlines == 0);
    if (create_handler(ts, &spec, &h, &err) == KAP_OK) {
        t->inlines = KAP_ARRAY(struct kap_handler *, 1);
        t->inlines[t->ninlines++] = h;
    } else {
        kap_log(KAP_LOG_ERROR, "alert", "cannot send the alerts of a topic to its schedule",
                kap_kv_s("topic", t->name->s), kap_kv_s("err", err.msg));
    }
    kap_handler_spec_done(&spec);
}

/* Returns the index of the defined handler with this ID, or the index at which to insert it. `*found` tells which. */
static size_t find_defined_index(const struct kap_topic *t, struct kap_str id, bool *found)
{
    size_t i = 0;
    for (size_t end = t->ndefined; i < end;) {
        const size_t middle = i + (end - i) / 2;
        if (kap_str_cmp(t->defined[middle].handler->id, id) < 0)
            i = middle + 1;
        else
            end = middle;
    }
    *found = i < t->ndefined && kap_str_eq(t->defined[i].handler->id, id);
    return i;
}

enum kap_status kap_topics_check_handler(struct kap_topics *ts, const struct kap_handler_spec *spec, bool create,
                                         struct kap_error *err)
{
    struct kap_handler *h;
    KAP_TRY(create_handler(ts, spec, &h, err));
    enum kap_status status = kap_options_check(h->type, h->options, err);
    if (status == KAP_OK)
        status = kap_handler_try_texts(h, err);
    kap_handler_unref(h);
    KAP_TRY(status);
    bool taken = false;
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, kap_str(spec->topic));
    if (t)
        find_defined_index(t, kap_str(spec->id), &taken);
    kap_unlock(&ts->lock);
    if (taken && create)
        return kap_fail(err, KAP_EEXIST, "cannot register handler, handler with ID \"%s\" already exists", spec->id);
    return KAP_OK;
}

static struct kap_handler_spec copy_spec(const struct kap_handler_spec *s)
{
    return (struct kap_handler_spec){
        .topic = kap_strdup(s->topic),
        .id = kap_strdup(s->id),
        .kind = kap_strdup(s->kind),
        .match = kap_strdup(s->match),
        .title = s->title ? kap_strdup(s->title) : NULL,
        .text = s->text ? kap_strdup(s->text) : NULL,
        .options = json_deep_copy(s->options),
        .concurrency = s->concurrency,
        .rate_limit = s->rate_limit,
        .rules = s->rules,
    };
}

void kap_topics_precheck(const struct kap_topics *ts, struct kap_str topic, const struct kap_handler *h)
{
    const char *why = h->type->precheck && ts->opts.precheck_failed ? h->type->precheck(h->options, NULL) : NULL;
    if (why)
        ts->opts.precheck_failed(ts->opts.env_ctx, topic, h, why);
}

enum kap_status kap_topics_put_handler(struct kap_topics *ts, const struct kap_handler_spec *spec,
                                       struct kap_error *err)
{
    struct kap_handler *h;
    KAP_TRY(create_handler(ts, spec, &h, err));
    kap_topics_precheck(ts, kap_str(spec->topic), h);
    const struct kap_defined_handler d = { .spec = copy_spec(spec), .handler = h };
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find_or_add(ts, kap_str(spec->topic));
    t->is_listed |= !kap_topic_is_anonymous(kap_str(spec->topic));
    bool found;
    const size_t at = find_defined_index(t, h->id, &found);
    kap_topic_mark_changed(ts, t);
    if (found) {
        h->replaces_ns = kap_clock_wall(ts->opts.clock);
        release_defined(&t->defined[at]);
    } else {
        KAP_GROW(t->defined, t->cap, t->ndefined + 1);
        memmove(t->defined + at + 1, t->defined + at, (t->ndefined - at) * sizeof *t->defined);
        t->ndefined++;
    }
    t->defined[at] = d;
    kap_unlock(&ts->lock);
    kap_alert_table_wake_driver(ts);
    return KAP_OK;
}

bool kap_topics_delete_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id)
{
    bool found = false;
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, topic);
    const size_t at = t ? find_defined_index(t, id, &found) : 0;
    if (found) {
        kap_retired_add(&ts->retired, topic, kap_handler_ref(t->defined[at].handler));
        kap_defined_done(&t->defined[at]);
        kap_topic_mark_changed(ts, t);
        t->ndefined--;
        memmove(t->defined + at, t->defined + at + 1, (t->ndefined - at) * sizeof *t->defined);
    }
    kap_unlock(&ts->lock);
    kap_alert_table_wake_driver(ts);
    return found;
}

void kap_topics_note_service_change(struct kap_topics *ts)
{
    void *topic;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->topics, &i, NULL, &topic);)
        kap_topic_mark_changed(ts, topic);
    kap_unlock(&ts->lock);
    kap_alert_table_wake_driver(ts);
}

/* --- Finding a handler --- */

bool kap_topics_has_handlers(struct kap_topics *ts, struct kap_str topic)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const bool has_some = t && kap_topic_handler_at(t, 0);
    kap_unlock(&ts->lock);
    return has_some;
}

static struct kap_handler *find_handler(const struct kap_topic *t, struct kap_str id)
{
    for (size_t i = 0; i < t->ninlines; i++)
        if (kap_str_eq(t->inlines[i]->id, id))
            return t->inlines[i];
    bool found;
    const size_t i = find_defined_index(t, id, &found);
    return found ? t->defined[i].handler : NULL;
}

struct kap_handler *kap_topic_find_handler(const struct kap_topic *t, const struct kap_sym *id)
{
    return find_handler(t, kap_sym_str(id));
}

struct kap_handler *kap_topics_find_contact(struct kap_topics *ts, struct kap_str id)
{
    return ts->schedules.contact ? ts->schedules.contact(ts->schedules.ctx, id) : NULL;
}

/* Returns a new reference to the handler for a former destination, whose ID is "HANDLER@ADDRESS", or NULL. Such a
 * handler delivers recoveries, or is a stand-in (stand_ins.h). It is created on first use from the stored options. That
 * of a stand-in has the name of its entry in the notification log, by which links and calls find their alerts. The
 * caller holds the lock. */
static struct kap_handler *get_former_handler(struct kap_topics *ts, struct kap_str id)
{
    struct kap_former_destination *f = kap_map_get(ts->table.former_destinations, id);
    const struct kap_str stand_in = f ? kap_stand_in_get_name(id) : KAP_STR("");
    const struct kap_sym *present = kap_stand_in_get_present_options(ts, stand_in);
    if (f && present && present != f->options) {
        kap_handler_unref(KAP_STEAL(f->handler));
        f->options = present;
    }
    if (!f || f->handler)
        return f ? kap_handler_ref(f->handler) : NULL;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_handler_type *type = kap_topics_find_type(ts, kap_destination_kind(f->options, arena));
    struct kap_handler_env env;
    struct kap_error err;
    if (!type)
        return NULL;
    kap_topics_get_env(ts, type, &env);
    if (kap_destination_open(f->options, type, stand_in.n ? stand_in : id, &env, &f->handler, &err) == KAP_OK)
        return kap_handler_ref(f->handler);
    kap_log_often(KAP_LOG_ERROR, "alert", "cannot send the end of an alert to a former destination",
                  kap_kv_n("handler", id), kap_kv_s("err", err.msg));
    return NULL;
}

struct kap_handler *kap_topics_find_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    struct kap_handler *h = t ? find_handler(t, id) : NULL;
    if (h)
        kap_handler_ref(h);
    else
        h = kap_is_contact(id) ? kap_topics_find_contact(ts, id) : kap_retired_get(&ts->retired, topic, id);
    if (!h)
        h = get_former_handler(ts, id);
    kap_unlock(&ts->lock);
    if (h && h->disabled)
        kap_handler_unref(KAP_STEAL(h));
    return h;
}

bool kap_topics_is_successor(struct kap_topics *ts, struct kap_str topic, struct kap_str id, struct kap_str former)
{
    kap_lock(&ts->lock);
    struct kap_handler *removed = kap_retired_get(&ts->retired, topic, former);
    const struct kap_topic *t = removed ? kap_topics_find(ts, topic) : NULL;
    const struct kap_handler *h = t && !kap_topic_find_handler(t, removed->name)
                                      ? kap_topic_find_handler(t, kap_sym(id))
                                      : NULL;
    const bool succeeds = h && h->destination.address == removed->destination.address;
    kap_unlock(&ts->lock);
    kap_handler_unref(removed);
    return succeeds;
}
