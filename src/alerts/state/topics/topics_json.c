/* Writes the JSON responses of the API below /kapacitor/v1/alerts/topics, about topics, their events and their
 * handlers. It also has the iterators over events, handlers and statistics. topics.h describes the functions. Events
 * wait for the lock of the topics, so long lists of events are copied in batches and formatted without it. */
#include "alerts/state/topics/topics_internal.h"
#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <ctype.h>

#define TOPICS_PATH "/kapacitor/v1/alerts/topics"

/* A key and a value of a map. */
struct item {
    struct kap_str name;
    const void *value;
};

static int compare_items(const void *a, const void *b)
{
    return kap_str_cmp(((const struct item *)a)->name, ((const struct item *)b)->name);
}

/* Returns the entries of the map in the byte order of their keys, and stores their number in `*n`. The caller frees the
 * array. */
static struct item *get_sorted_items(const struct kap_map *m, size_t *n)
{
    struct item *v = KAP_ARRAY(struct item, kap_map_len(m) + 1);
    size_t i = 0;
    void *value;
    for (*n = 0; kap_map_next(m, &i, &v[*n].name, &value); (*n)++)
        v[*n].value = value;
    qsort(v, *n, sizeof *v, compare_items);
    return v;
}

static void write_link(struct kap_json *j, const char *key, const char *rel, const char *href)
{
    kap_json_member_object(j, key);
    kap_json_member_cstr(j, "rel", rel);
    kap_json_member_cstr(j, "href", href);
    kap_json_object_end(j);
}

/* Writes a link to "TOPIC", "TOPIC/events" or "TOPIC/events/ID" below TOPICS_PATH. `list` is the middle part, such as
 * "/events". Slashes in the event ID are not escaped, as in Kapacitor 1.5.7. */
static void write_topic_link(struct kap_json *j, const char *key, const char *rel, struct kap_str topic,
                             const char *list, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf href = { 0 };
    kap_buf_adds(&href, TOPICS_PATH "/");
    kap_link_escape(&href, topic);
    kap_buf_adds(&href, list);
    while (id.n) {
        const char *slash = memchr(id.p, '/', id.n);
        const size_t n = slash ? (size_t)(slash - id.p) : id.n;
        kap_buf_addc(&href, '/');
        kap_link_escape(&href, kap_strn(id.p, n));
        id = kap_strn(id.p + n + (slash != NULL), id.n - n - (slash != NULL));
    }
    write_link(j, key, rel, href.p);
}

/* Parses the minimum level of a request. An empty text means OK. */
static enum kap_status read_level(struct kap_str s, enum kap_level *ret, struct kap_error *err)
{
    *ret = KAP_LEVEL_OK;
    if (s.n == 0 || kap_level_parse(s, ret))
        return KAP_OK;
    KAP_AUTO_FREE char *upper = kap_strndup(s.p, s.n);
    for (char *p = upper; *p; p++)
        *p = (char)toupper((unsigned char)*p);
    return kap_fail(err, KAP_EINVAL, "unknown alert level '%s'", upper);
}

static enum kap_status check_pattern(struct kap_str pattern, struct kap_error *err)
{
    if (pattern.n && kap_glob(pattern, KAP_STR("")) < 0)
        return kap_fail(err, KAP_EINVAL, "invalid pattern: syntax error in pattern");
    return KAP_OK;
}

static bool matches_pattern(struct kap_str pattern, struct kap_str name)
{
    return pattern.n == 0 || kap_glob(pattern, name) == 1;
}

static void write_topic(const struct kap_topic *t, struct kap_json *j)
{
    const struct kap_str name = kap_sym_str(t->name), none = KAP_STR("");
    kap_json_object(j);
    write_topic_link(j, "link", "self", name, "", none);
    kap_json_member_str(j, "id", name);
    kap_json_member_cstr(j, "level", kap_level_name(kap_topic_level(t)));
    kap_json_member_u64(j, "collected", t->collected);
    write_topic_link(j, "events-link", "events", name, "/events", none);
    write_topic_link(j, "handlers-link", "handlers", name, "/handlers", none);
    kap_json_object_end(j);
}

enum kap_status kap_topics_list_json(struct kap_topics *ts, const char *self, struct kap_str pattern,
                                     struct kap_str min_level, bool with_handlers, struct kap_json *j,
                                     struct kap_error *err)
{
    enum kap_level min;
    KAP_TRY(check_pattern(pattern, err));
    KAP_TRY(read_level(min_level, &min, err));
    kap_json_object(j);
    write_link(j, "link", "self", self);
    kap_json_member_array(j, "topics");
    kap_lock(&ts->lock);
    size_t n;
    KAP_AUTO_FREE struct item *topics = get_sorted_items(ts->topics, &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_topic *t = topics[i].value;
        if ((t->is_listed || (with_handlers && t->ndefined > 0)) && matches_pattern(pattern, topics[i].name) &&
            kap_topic_level(t) >= min)
            write_topic(t, j);
    }
    kap_unlock(&ts->lock);
    kap_json_array_end(j);
    kap_json_object_end(j);
    return KAP_OK;
}

/* Returns the topic if the API lists it, and NULL otherwise. */
static const struct kap_topic *find_listed_topic(struct kap_topics *ts, struct kap_str name)
{
    const struct kap_topic *t = kap_topics_find(ts, name);
    return t && t->is_listed ? t : NULL;
}

bool kap_topics_has_topic(struct kap_topics *ts, struct kap_str topic)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const bool knows = t && (t->is_listed || t->ndefined > 0);
    kap_unlock(&ts->lock);
    return knows;
}

enum kap_status kap_topics_topic_json(struct kap_topics *ts, struct kap_str topic, struct kap_json *j,
                                      struct kap_error *err)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = find_listed_topic(ts, topic);
    if (t)
        write_topic(t, j);
    kap_unlock(&ts->lock);
    return t ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "unknown topic: \"%.*s\"", KAP_STR_ARG(topic));
}

/* Writes the state of one event ID. `st` must not be compressed. */
static void write_event(struct kap_str topic, struct kap_str id, const struct kap_state *st, bool with_details,
                        struct kap_json *j)
{
    KAP_AUTO_BUF struct kap_buf duration = { 0 };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_event_state texts = kap_state_summarize(st, arena);
    kap_duration_format_go(&duration, texts.duration_ns);
    kap_json_object(j);
    write_topic_link(j, "link", "self", topic, "/events", id);
    kap_json_member_str(j, "id", id);
    kap_json_member_object(j, "state");
    kap_json_member_str(j, "message", texts.message);
    if (with_details)
        kap_json_member_str(j, "details", texts.details);
    kap_json_member_time(j, "time", st->time_ns);
    kap_json_member_str(j, "duration", kap_buf_str(&duration));
    kap_json_member_cstr(j, "level", kap_level_name(st->level));
    kap_json_object_end(j);
    kap_json_object_end(j);
}

/* A list of event IDs, whose strings are in the arena. */
struct ids {
    struct kap_arena *arena;
    struct kap_str *v;
    size_t n;
};

static int compare_ids(const void *a, const void *b)
{
    return kap_str_cmp(*(const struct kap_str *)a, *(const struct kap_str *)b);
}

/* Lists the IDs of the topic's events with at least the level `min`, in byte order. Returns false if there is no such
 * topic. The caller frees the array in either case. */
static bool list_ids(struct kap_topics *ts, struct kap_str topic, enum kap_level min, struct ids *ret)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = find_listed_topic(ts, topic);
    const struct kap_state *st;
    ret->v = KAP_ARRAY(struct kap_str, t ? t->states.n + 1 : 1);
    for (size_t i = 0; t && (st = kap_table_next(&t->states, &i));)
        if (st->level >= min)
            ret->v[ret->n++] = kap_arena_str(ret->arena, kap_state_id(st));
    kap_unlock(&ts->lock);
    qsort(ret->v, ret->n, sizeof *ret->v, compare_ids);
    return t;
}

enum {
    /* Number of states that are copied at a time under the lock. */
    BATCH_STATES = 256
};

/* Returns an uncompressed copy of the state, which the caller owns, or NULL if the topic or the ID does not exist. */
static struct kap_state *copy_state(struct kap_topics *ts, const struct kap_topic *t, struct kap_str id)
{
    const struct kap_state *st = t ? kap_state_find(t, id) : NULL;
    return st ? kap_state_copy(ts, t, st) : NULL;
}

/* Writes the states of these IDs. They are copied in batches, and the slow decoding and formatting is done without the
 * lock. */
static void write_events(struct kap_topics *ts, struct kap_str topic, const struct ids *ids, bool with_details,
                         struct kap_json *j)
{
    struct kap_state *copies[BATCH_STATES];
    for (size_t from = 0; from < ids->n; from += BATCH_STATES) {
        const size_t n = KAP_MIN(ids->n - from, (size_t)BATCH_STATES);
        kap_lock(&ts->lock);
        const struct kap_topic *t = find_listed_topic(ts, topic);
        for (size_t i = 0; i < n; i++)
            copies[i] = copy_state(ts, t, ids->v[from + i]);
        kap_unlock(&ts->lock);
        for (size_t i = 0; i < n; i++) {
            if (copies[i]) /* A state is missing if it was deleted after the IDs were listed. */
                write_event(topic, ids->v[from + i], copies[i], with_details, j);
            kap_state_free(copies[i]);
        }
    }
}

enum kap_status kap_topics_events_json(struct kap_topics *ts, struct kap_str topic, struct kap_str min_level,
                                       bool with_details, struct kap_json *j, struct kap_error *err)
{
    enum kap_level min;
    KAP_TRY(read_level(min_level, &min, err));
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct ids ids = { .arena = arena };
    if (!list_ids(ts, topic, min, &ids)) {
        kap_free(ids.v);
        return kap_fail(err, KAP_EINTERNAL, "failed to get topic events: unknown topic \"%.*s\"", KAP_STR_ARG(topic));
    }
    kap_json_object(j);
    write_topic_link(j, "link", "self", topic, "/events", KAP_STR(""));
    kap_json_member_str(j, "topic", topic);
    kap_json_member_array(j, "events");
    write_events(ts, topic, &ids, with_details, j);
    kap_free(ids.v);
    kap_json_array_end(j);
    kap_json_object_end(j);
    return KAP_OK;
}

static int compare_states(const void *a, const void *b)
{
    return kap_str_cmp(kap_state_id(*(const struct kap_state *const *)a),
                       kap_state_id(*(const struct kap_state *const *)b));
}

/* Returns the states in the byte order of their IDs. The caller frees the array. */
static const struct kap_state **get_sorted_states(const struct kap_table *states)
{
    const struct kap_state **v = KAP_ARRAY(const struct kap_state *, states->n + 1), *st;
    size_t n = 0;
    for (size_t i = 0; (st = kap_table_next(states, &i));)
        v[n++] = st;
    qsort((void *)v, n, sizeof *v, compare_states);
    return v;
}

size_t kap_topics_list_open_names(struct kap_topics *ts, struct kap_arena *arena, struct kap_row_name **ret)
{
    struct kap_row_name *names = NULL;
    size_t ntopics, n = 0, cap = 0;
    kap_lock(&ts->lock);
    KAP_AUTO_FREE struct item *topics = get_sorted_items(ts->topics, &ntopics);
    for (size_t i = 0; i < ntopics; i++) {
        const struct kap_topic *t = topics[i].value;
        if (!t->is_listed || kap_topic_level(t) == KAP_LEVEL_OK)
            continue;
        const struct kap_str topic = kap_arena_str(arena, topics[i].name);
        KAP_AUTO_FREE const struct kap_state **states = get_sorted_states(&t->states);
        for (size_t k = 0; k < t->states.n; k++) {
            if (states[k]->level == KAP_LEVEL_OK)
                continue;
            KAP_GROW(names, cap, n + 1);
            names[n++] = (struct kap_row_name){ topic, kap_arena_str(arena, kap_state_id(states[k])) };
        }
    }
    kap_unlock(&ts->lock);
    *ret = names;
    return n;
}

enum kap_status kap_topics_event_json(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                                      struct kap_json *j, struct kap_error *err)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = find_listed_topic(ts, topic);
    struct kap_state *st = copy_state(ts, t, event_id);
    kap_unlock(&ts->lock);
    if (st)
        write_event(topic, event_id, st, true, j);
    kap_state_free(st);
    return st ? KAP_OK
              : kap_fail(err, KAP_ENOTFOUND, "unknown event \"%.*s\" in topic \"%.*s\"", KAP_STR_ARG(event_id),
                         KAP_STR_ARG(topic));
}

enum kap_status kap_topics_handlers_json(struct kap_topics *ts, const char *self, struct kap_str topic,
                                         struct kap_str pattern, struct kap_json *j, struct kap_error *err)
{
    KAP_TRY(check_pattern(pattern, err));
    kap_json_object(j);
    write_link(j, "link", "self", self);
    kap_json_member_str(j, "topic", topic);
    kap_json_member_array(j, "handlers");
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    for (size_t i = 0; t && i < t->ndefined; i++)
        if (matches_pattern(pattern, kap_str(t->defined[i].spec.id)))
            kap_handler_spec_json(&t->defined[i].spec, j);
    kap_unlock(&ts->lock);
    kap_json_array_end(j);
    kap_json_object_end(j);
    return KAP_OK;
}

enum kap_status kap_topics_handler_json(struct kap_topics *ts, struct kap_str topic, struct kap_str id,
                                        struct kap_json *j, struct kap_error *err)
{
    bool found = false;
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    for (size_t i = 0; t && i < t->ndefined && !found; i++) {
        if (!kap_str_is(id, t->defined[i].spec.id))
            continue;
        found = true;
        kap_handler_spec_json(&t->defined[i].spec, j);
    }
    kap_unlock(&ts->lock);
    return found ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "unknown handler: \"%.*s\"", KAP_STR_ARG(id));
}

void kap_topics_each_handler(struct kap_topics *ts,
                             void (*fn)(void *ctx, struct kap_str topic, struct kap_str id, const char *kind),
                             void *ctx)
{
    size_t i = 0;
    void *value;
    kap_lock(&ts->lock);
    while (kap_map_next(ts->topics, &i, NULL, &value)) {
        const struct kap_topic *t = value;
        for (size_t k = 0; k < t->ndefined; k++)
            fn(ctx, kap_sym_str(t->name), t->defined[k].handler->id, t->defined[k].handler->type->kind);
        for (size_t k = 0; k < t->ninlines && !t->is_closed; k++)
            fn(ctx, kap_sym_str(t->name), t->inlines[k]->id, t->inlines[k]->type->kind);
    }
    kap_unlock(&ts->lock);
}

static int compare_stats(const void *a, const void *b)
{
    return kap_str_cmp(((const struct kap_topic_stats *)a)->topic, ((const struct kap_topic_stats *)b)->topic);
}

/* There may be thousands of topics, and events wait for the lock. So it is held only while the statistics are
 * copied. */
void kap_topics_each_stats(struct kap_topics *ts, void (*fn)(void *ctx, const struct kap_topic_stats *s), void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    size_t n = 0, i = 0;
    void *value;
    kap_lock(&ts->lock);
    struct kap_topic_stats *v = KAP_ARENA_ARRAY(arena, struct kap_topic_stats, kap_map_len(ts->topics) + 1);
    while (kap_map_next(ts->topics, &i, NULL, &value)) {
        const struct kap_topic *t = value;
        if (t->is_listed)
            v[n++] = (struct kap_topic_stats){
                .topic = kap_sym_str(t->name),
                .collected = t->collected,
                .events = t->states.n,
                .handlers = t->ndefined + t->ninlines,
                .level = kap_topic_level(t),
            };
    }
    kap_unlock(&ts->lock);
    qsort(v, n, sizeof *v, compare_stats);
    for (size_t k = 0; k < n; k++)
        fn(ctx, &v[k]);
}
