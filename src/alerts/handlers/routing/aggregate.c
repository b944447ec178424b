/* The `aggregate` handler, which collects the events of a topic for an interval, and then publishes one "result" event
 * for all of them on another topic.
 *
 * The option `group-by` splits the events into groups by their tags. A group's first event opens a "window", which
 * collects the group's events until the interval has passed. The result has the highest level of the group's alerts
 * that are open at that moment, whether or not they had events in the window.
 *
 * The handler is internal: it runs on the control loop of every cluster member, and does no I/O. All members collect,
 * but only the leader closes windows. A follower drops a window when its result appears in the replicated log, so that
 * after a failover the new leader has the events that are not yet reported. The descriptor at the end of the file lists
 * the entry points. */
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"

#include "alerts/state/table/table.h"
#include "base/containers/map.h"
#include "base/time/duration.h"

/* The options of one handler. The table `props` describes them. */
struct options {
    struct kap_str id, topic, message;
    struct kap_strings group_by;
    int64_t interval_ns;
};

/* The events of one group in the current interval. */
struct window {
    struct window *next;
    /* The group's name, such as "host=a,dc=b". Empty without `group-by`. */
    char *group;
    /* The `group-by` tags with the group's values. */
    const struct kap_tags *tags;
    /* The collected events in order of arrival, each with a reference. */
    struct kap_event **events;
    size_t n, cap;
    /* When the interval ends. */
    int64_t due_ns;
};

/* The state of one handler on this member. */
struct state {
    /* The open windows by group name. NULL before the first event. */
    struct kap_map *windows;
    /* Maps a group name to the set of event IDs whose alerts may be open. Their levels are in the alert table. */
    struct kap_map *open_ids;
    /* The list of open windows, oldest first, which is also the order in which they end. */
    struct window *first, *last;
    /* Number of events in all windows. */
    size_t nevents;
};

#define MAX_EVENTS 100000 /* With this many collected events, the oldest window is closed early. */

/* The `node` of a result is this prefix followed by the topic of the collected events. */
#define NODE_PREFIX "aggregate:"
/* How often a follower with an overdue window checks whether it has become the leader. */
#define LEADER_CHECK_NS (100 * KAP_MS)
/* A follower drops a window that is overdue by this long. A result is that late only if the leader never had these
 * events. */
#define STALE_NS KAP_MINUTE

static void init_options(void *options)
{
    *(struct options *)options = (struct options){
        .id = KAP_STR(""),
        .topic = KAP_STR(""),
        .message = KAP_STR("Received {{ .Count }} events in the last {{.Interval}}."),
    };
}

/* Renders the `message` template for a result that stands for `count` events of a group. */
static enum kap_status render_message(const struct options *o, size_t count, const char *group, struct kap_arena *arena,
                                      struct kap_str *ret, struct kap_error *err)
{
    const struct kap_tpair v[] = {
        { KAP_STR("Count"), { .kind = KAP_T_INT, .i = (int64_t)count } },
        { KAP_STR("Interval"), kap_t_duration(o->interval_ns) },
        { KAP_STR("Group"), kap_t_str(kap_str(group)) },
    };
    const struct kap_tstruct st = { "alert.aggregateMessageData", KAP_COUNT(v), v };
    struct kap_template *t;
    KAP_TRY(kap_template_new("message", o->message, KAP_TEMPLATE_TEXT, &t, err));
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const enum kap_status status = kap_template_render(t, kap_t_struct(&st), arena, &out, err);
    kap_template_free(t);
    if (status == KAP_OK)
        *ret = kap_arena_str(arena, kap_buf_str(&out));
    return status;
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const struct options *o = options;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str message;
    if (o->interval_ns <= 0)
        return KAP_FAIL_AT_KEY(err, "options/interval", "interval must be greater than 0");
    KAP_TRY(kap_event_render_check("message", o->message, err));
    if (render_message(o, 0, "", arena, &message, err) != KAP_OK)
        return kap_wrap(err, "failed to evaluate message template with aggregate message data");
    return KAP_OK;
}

/* Merges an event's level, time and duration into the result `to`, which keeps the maximum of each. The result is
 * withheld from external handlers only if all its events are. */
static void merge_event(struct kap_event *to, const struct kap_event *ev)
{
    to->level = KAP_MAX(to->level, ev->level);
    to->time_ns = KAP_MAX(to->time_ns, ev->time_ns);
    to->duration_ns = KAP_MAX(to->duration_ns, ev->duration_ns);
    to->is_internal_only &= ev->is_internal_only;
}

/* Appends deep copies of the event's data rows to the result `to`, in the result's arena. */
static void add_rows(struct kap_event *to, const struct kap_event *ev)
{
    for (size_t i = 0; i < ev->nrows; i++) {
        const struct kap_row *from = ev->rows[i];
        struct kap_row *r = KAP_ARENA_NEW(to->arena, struct kap_row);
        *r = *from;
        r->arena = to->arena;
        r->in_arena = true;
        r->tags = kap_tags_ref(from->tags);
        r->columns = KAP_ARENA_ARRAY(r->arena, struct kap_str, from->ncolumns + 1);
        for (size_t k = 0; k < from->ncolumns; k++)
            r->columns[k] = kap_arena_str(r->arena, from->columns[k]);
        const size_t n = from->ncolumns * from->nvalues;
        r->values = KAP_ARENA_ARRAY(r->arena, struct kap_value, n + 1);
        for (size_t k = 0; k < n; k++) {
            r->values[k] = from->values[k];
            if (r->values[k].type == KAP_STRING)
                r->values[k].s = kap_arena_str(r->arena, from->values[k].s);
        }
        to->rows[to->nrows++] = r;
    }
}

/* Returns the event ID of a window's result: the option `id`, followed by ":" and the group's name if there is one. */
static struct kap_str make_result_id(const struct options *o, const struct window *w, struct kap_arena *arena)
{
    if (!*w->group)
        return kap_arena_str(arena, o->id);
    return kap_str(kap_arena_printf(arena, "%.*s:%s", KAP_STR_ARG(o->id), w->group));
}

/* Builds the result of a window. It has the rows of all events, and their messages as its details. The caller owns the
 * reference. */
static struct kap_event *make_result(const struct options *o, const struct window *w)
{
    struct kap_event *agg = kap_event_new();
    KAP_AUTO_BUF struct kap_buf details = { 0 };
    size_t nrows = 0;
    agg->time_ns = INT64_MIN;
    agg->is_internal_only = true;
    for (size_t i = 0; i < w->n; i++) {
        merge_event(agg, w->events[i]);
        nrows += w->events[i]->nrows;
        if (i)
            kap_buf_addc(&details, '\n');
        kap_buf_add(&details, w->events[i]->message);
    }
    agg->rows = KAP_ARENA_ARRAY(agg->arena, struct kap_row *, nrows + 1);
    for (size_t i = 0; i < w->n; i++)
        add_rows(agg, w->events[i]);
    agg->topic = kap_arena_str(agg->arena, o->topic);
    agg->id = make_result_id(o, w, agg->arena);
    agg->details = kap_arena_str(agg->arena, kap_buf_str(&details));
    agg->task = agg->run = agg->name = agg->category = agg->message = KAP_STR("");
    agg->group = kap_arena_str(agg->arena, kap_str(w->group));
    kap_tags_unref(agg->tags);
    agg->tags = kap_tags_ref(w->tags);
    agg->node = kap_str(kap_arena_printf(agg->arena, NODE_PREFIX "%.*s", KAP_STR_ARG(w->events[0]->topic)));
    agg->sequence = w->events[w->n - 1]->sequence;
    /* Cannot fail, as check_options() has tried the template. */
    render_message(o, w->n, w->group, agg->arena, &agg->message, NULL);
    return agg;
}

static void free_window(struct window *w)
{
    for (size_t i = 0; i < w->n; i++)
        kap_event_unref(w->events[i]);
    kap_free((void *)w->events);
    kap_tags_unref(w->tags);
    kap_free(w->group);
    kap_free(w);
}

/* Returns the highest current level of the alerts of the window's group, from the alert table. Removes the IDs of
 * recovered alerts from `open_ids`. */
static enum kap_level find_open_level(struct state *s, const struct window *w, struct kap_topics *topics)
{
    struct kap_map *ids = kap_map_get(s->open_ids, kap_str(w->group));
    enum kap_level highest = KAP_LEVEL_OK;
    struct kap_str id;
    for (size_t i = 0; ids && kap_map_next(ids, &i, &id, NULL);) {
        const enum kap_level level = kap_topics_get_row_level(topics, (struct kap_row_name){ w->events[0]->topic, id });
        highest = KAP_MAX(highest, level);
        if (level == KAP_LEVEL_OK)
            (void)kap_map_del(ids, id);
    }
    if (highest == KAP_LEVEL_OK)
        kap_map_free(kap_map_del(s->open_ids, kap_str(w->group)));
    return highest;
}

/* Removes a window from the state and returns it. The caller frees it. */
static struct window *unlink_window(struct state *s, struct window *w)
{
    struct window *before = NULL;
    for (struct window *other = s->first; other != w; other = other->next)
        before = other;
    *(before ? &before->next : &s->first) = w->next;
    if (s->last == w)
        s->last = before;
    s->nevents -= w->n;
    kap_map_del(s->windows, kap_str(w->group));
    return w;
}

/* Closes the oldest window and publishes its result. */
static void close_oldest_window(const struct options *o, struct state *s, const struct kap_handler_env *env)
{
    struct window *w = unlink_window(s, s->first);
    struct kap_event *agg = make_result(o, w);
    if (env->topics)
        agg->level = find_open_level(s, w, env->topics);
    agg->is_of_leader = !env->is_follower;
    free_window(w);
    env->publish(env->ctx, agg->topic, agg);
    kap_event_unref(agg);
}

/* Returns the value of a tag of the event, or "" if it lacks the tag. */
static struct kap_str get_tag(const struct kap_event *ev, struct kap_str key)
{
    const struct kap_str *value = ev->tags ? kap_tags_get(ev->tags, kap_sym(key)) : NULL;
    return value ? *value : KAP_STR("");
}

static const struct kap_tags *make_group_tags(const struct options *o, const struct kap_event *ev)
{
    struct kap_tag *tags = KAP_ARRAY(struct kap_tag, o->group_by.n + 1);
    for (size_t i = 0; i < o->group_by.n; i++)
        tags[i] = (struct kap_tag){ kap_sym(o->group_by.v[i]), get_tag(ev, o->group_by.v[i]) };
    const struct kap_tags *set = kap_tags_new(tags, o->group_by.n);
    kap_free(tags);
    return set;
}

/* Appends the name of the event's group, such as "host=a,dc=b". */
static void write_group_name(const struct options *o, const struct kap_event *ev, struct kap_buf *out)
{
    for (size_t i = 0; i < o->group_by.n; i++) {
        const struct kap_str value = get_tag(ev, o->group_by.v[i]);
        kap_buf_addf(out, "%s%.*s=%.*s", i ? "," : "", KAP_STR_ARG(o->group_by.v[i]), KAP_STR_ARG(value));
    }
}

/* Records that the alert `id` of a group may be open. The inner map is a set, so its values only have to be
 * non-NULL. */
static void add_open_id(struct state *s, struct kap_str group, struct kap_str id)
{
    struct kap_map *ids = kap_map_get(s->open_ids, group);
    if (!ids)
        (void)kap_map_put(s->open_ids, group, ids = kap_map_new());
    (void)kap_map_put(ids, id, s);
}

/* The context of restore_open_id(). */
struct restore_context {
    const struct options *o;
    struct state *s;
};

/* Records an open alert from the alert table in `open_ids`. */
static void restore_open_id(void *ctx, const struct kap_event *ev)
{
    const struct restore_context *r = ctx;
    KAP_AUTO_BUF struct kap_buf group = { 0 };
    write_group_name(r->o, ev, &group);
    add_open_id(r->s, kap_buf_str(&group), ev->id);
}

/* Returns the window of the event's group, and opens one if there is none. */
static struct window *get_or_open_window(const struct options *o, struct state *s, const struct kap_event *ev,
                                         int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf group = { 0 };
    write_group_name(o, ev, &group);
    if (!s->windows)
        s->windows = kap_map_new();
    struct window *w = kap_map_get(s->windows, kap_buf_str(&group));
    if (w)
        return w;
    w = KAP_NEW(struct window);
    w->group = kap_strndup(group.n ? group.p : "", group.n);
    w->tags = make_group_tags(o, ev);
    w->due_ns = now_ns + o->interval_ns;
    *(s->last ? &s->last->next : &s->first) = w;
    s->last = w;
    kap_map_put(s->windows, kap_str(w->group), w);
    return w;
}

static void add_event(struct state *s, struct window *w, struct kap_event *ev)
{
    KAP_GROW(w->events, w->cap, w->n + 1);
    w->events[w->n++] = kap_event_ref(ev);
    s->nevents++;
}

/* Adds an event of the handler's topic to its window. Returns when on_tick() has to be called, or 0 if no window is
 * open. */
static int64_t collect_event(const void *options, void *state, const struct kap_handler_env *env, struct kap_event *ev,
                             int64_t now_ns)
{
    const struct options *o = options;
    struct state *s = state;
    struct window *w = get_or_open_window(o, s, ev, now_ns);
    if (!s->open_ids) {
        s->open_ids = kap_map_new();
        if (env->topics) /* Alerts may have been open since before the server started or the handler was changed. */
            kap_topics_each_sent(env->topics, ev->topic, o, restore_open_id, &(struct restore_context){ o, s });
    }
    if (ev->level != KAP_LEVEL_OK)
        add_open_id(s, kap_str(w->group), ev->id);
    add_event(s, w, ev);
    if (s->nevents >= MAX_EVENTS)
        close_oldest_window(o, s, env);
    return s->first ? s->first->due_ns : 0;
}

/* Closes the windows whose interval has ended. A follower leaves them open, and drops them once they are stale.
 * `now_ns` is INT64_MAX for the final call, which closes all windows on any member. Returns the time of the next call,
 * or 0 if no window is open. */
static int64_t on_tick(const void *options, void *state, const struct kap_handler_env *env, int64_t now_ns)
{
    struct state *s = state;
    while (s->first && s->first->due_ns <= now_ns) {
        if (!env->is_follower || now_ns == INT64_MAX)
            close_oldest_window(options, s, env);
        else if (now_ns - s->first->due_ns > STALE_NS)
            free_window(unlink_window(s, s->first));
        else
            return now_ns + LEADER_CHECK_NS;
    }
    return s->first ? s->first->due_ns : 0;
}

static bool is_result_of(const struct options *o, const struct window *w, const struct kap_event *ev)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    return kap_str_eq(ev->id, make_result_id(o, w, arena)) &&
           kap_str_is(ev->node, kap_arena_printf(arena, NODE_PREFIX "%.*s", KAP_STR_ARG(w->events[0]->topic)));
}

/* Is called on followers when the leader has logged an event, and drops the window whose result that event is.
 * Collected events with a later time than the result were logged after the leader closed its window, so they move to a
 * new window. */
static void on_leader_published(const void *options, void *state, const struct kap_event *ev, int64_t now_ns)
{
    const struct options *o = options;
    struct state *s = state;
    struct window *w = s->windows && kap_str_eq(ev->topic, o->topic) ? kap_map_get(s->windows, ev->group) : NULL;
    if (!w || !is_result_of(o, w, ev))
        return;
    (void)unlink_window(s, w);
    for (size_t i = 0; i < w->n; i++)
        if (w->events[i]->time_ns > ev->time_ns)
            add_event(s, get_or_open_window(o, s, w->events[i], now_ns), w->events[i]);
    free_window(w);
}

/* Calls `fn` for each collected event, with the time at which its window was opened. */
static void each_collected(const void *options, const void *state,
                           void (*fn)(void *ctx, const struct kap_event *ev, int64_t began_ns), void *ctx)
{
    const struct options *o = options;
    const struct state *s = state;
    for (const struct window *w = s->first; w; w = w->next)
        for (size_t i = 0; i < w->n; i++)
            fn(ctx, w->events[i], w->due_ns - o->interval_ns);
}

static void free_state(void *state)
{
    struct state *s = state;
    while (s->first) {
        struct window *w = s->first;
        s->first = w->next;
        free_window(w);
    }
    void *ids;
    for (size_t i = 0; s->open_ids && kap_map_next(s->open_ids, &i, NULL, &ids);)
        kap_map_free(ids);
    kap_map_free(s->open_ids);
    kap_map_free(s->windows);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct options, id, NULL, "id", "ID of the new events."),
    KAP_PROP_AT(DURATION, struct options, interval_ns, NULL, "interval", "How long events are collected, in ns."),
    KAP_PROP_AT(STRING, struct options, topic, NULL, "topic", "The topic of the new events."),
    KAP_PROP_AT(STRING, struct options, message, NULL, "message",
                "Template of the message, with .Count, .Interval and .Group."),
    KAP_PROP_AT(
        STRINGS, struct options, group_by, NULL, "group-by",
        "Tags: events with different values are collected separately. The ID of the new event ends with the values."),
    { .kind = KAP_PROP_END },
};

const struct kap_handler_type kap_handler_aggregate = {
    .kind = "aggregate",
    .doc = "Collects the events of a topic for a while, and publishes one event for all of them on another topic.",
    .options_size = sizeof(struct options),
    .has_literal_options = true,
    .init = init_options,
    .props = props,
    .options_shown = "alert.AggregateHandlerConfig",
    .check = check_options,
    .internal = true,
    .state_size = sizeof(struct state),
    .collect = collect_event,
    .tick = on_tick,
    .on_published = on_leader_published,
    .each_collected = each_collected,
    .state_close = free_state,
};
