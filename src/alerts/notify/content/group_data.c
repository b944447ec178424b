/* Builds the template data and the webhook body of Prometheus Alertmanager for a group of alerts (see group_data.h).
 * The fields have Alertmanager's names and order. Each has a name for templates and a key for JSON. */
#include "alerts/notify/content/group_data.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/grouping/group_event.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "lang/template/alertmanager.h"

/* Two indexes into the fields of an alert, and the number of these fields. */
enum { LABELS = 1, ANNOTATIONS, ALERT_FIELDS = 7 };
static const char *const alert_names[ALERT_FIELDS] = { "Status", "Labels",       "Annotations", "StartsAt",
                                                       "EndsAt", "GeneratorURL", "Fingerprint" };
static const char *const alert_keys[ALERT_FIELDS] = { "status", "labels",       "annotations", "startsAt",
                                                      "endsAt", "generatorURL", "fingerprint" };

enum {
    /* Indexes into the fields of the whole notification. */
    RECEIVER,
    STATUS,
    ALERTS,
    GROUP_LABELS,
    COMMON_LABELS,
    COMMON_ANNOTATIONS,
    EXTERNAL_URL,
    VERSION,
    KEY,
    TRUNCATED,
    FIELDS
};

/* Templates and the webhook share the first fields. Templates have two others in place of the rest. */
enum { SHARED_FIELDS = VERSION, REASON = SHARED_FIELDS, ROUTE_LABELS, TEMPLATE_FIELDS };
#define SHARED_NAMES "Receiver", "Status", "Alerts", "GroupLabels", "CommonLabels", "CommonAnnotations", "ExternalURL"
#define SHARED_KEYS "receiver", "status", "alerts", "groupLabels", "commonLabels", "commonAnnotations", "externalURL"
static const char *const template_names[TEMPLATE_FIELDS] = { SHARED_NAMES, "NotificationReason", "RouteLabels" };
static const char *const template_keys[TEMPLATE_FIELDS] = { SHARED_KEYS, "notification_reason", "routeLabels" };
static const char *const data_names[FIELDS] = { SHARED_NAMES, "Version", "GroupKey", "TruncatedAlerts" };
static const char *const data_keys[FIELDS] = { SHARED_KEYS, "version", "groupKey", "truncatedAlerts" };

struct builder {
    struct kap_arena *arena;
    struct kap_map *values;  /* Maps each text to its one copy in the arena. */
    struct kap_tpair *pairs; /* Scratch array with the capacity `cap`. */
    size_t cap;
};

/* Returns a template struct with these fields. `like` gives its type, its JSON keys and the number of fields. */
static struct kap_tvalue make_struct(struct kap_tstruct like, const char *const *names, const struct kap_tvalue *values,
                                     struct kap_arena *arena)
{
    struct kap_tpair *fields = KAP_ARENA_ARRAY(arena, struct kap_tpair, like.n);
    struct kap_tstruct *st = KAP_ARENA_NEW(arena, struct kap_tstruct);
    for (size_t i = 0; i < like.n; i++)
        fields[i] = (struct kap_tpair){ kap_str(names[i]), values[i] };
    *st = like;
    st->v = fields;
    return kap_t_struct(st);
}

/* --- One alert --- */

/* Returns a copy of the text in the arena. Equal texts share one copy. */
static struct kap_tvalue intern_value(struct builder *b, struct kap_str text)
{
    struct kap_str *copy = kap_map_get(b->values, text);
    if (!copy) {
        copy = KAP_ARENA_NEW(b->arena, struct kap_str);
        *copy = kap_arena_str(b->arena, text);
        (void)kap_map_put(b->values, text, copy);
    }
    return kap_t_str(*copy);
}

static struct kap_tvalue make_labels(struct builder *b, const struct kap_tags *labels)
{
    KAP_GROW(b->pairs, b->cap, (size_t)labels->n + 1);
    for (uint32_t i = 0; i < labels->n; i++)
        b->pairs[i] = (struct kap_tpair){ kap_sym_str(labels->v[i].key), intern_value(b, labels->v[i].val) };
    return kap_t_kv(b->arena, b->pairs, labels->n);
}

static struct kap_tvalue make_annotations(struct builder *b, const struct kap_grouped_alert *a)
{
    KAP_GROW(b->pairs, b->cap, a->nannotations + 1);
    for (size_t i = 0; i < a->nannotations; i++)
        b->pairs[i] = (struct kap_tpair){ kap_arena_str(b->arena, a->names[i]), intern_value(b, a->values[i].s) };
    return kap_t_kv(b->arena, b->pairs, a->nannotations);
}

static struct kap_tvalue make_status(enum kap_level level)
{
    return kap_t_str(kap_str(level == KAP_LEVEL_OK ? "resolved" : "firing"));
}

static struct kap_tvalue make_alert(struct builder *b, const struct kap_grouped_alert *a)
{
    const unsigned long long fingerprint = kap_identity_make_fingerprint(a->id, a->labels);
    const struct kap_tvalue values[ALERT_FIELDS] = {
        make_status(a->level),
        make_labels(b, a->labels),
        make_annotations(b, a),
        kap_t_time(a->starts_ns),
        kap_t_time(a->level == KAP_LEVEL_OK ? a->ends_ns : KAP_T_ZERO_TIME),
        intern_value(b, a->generator_url),
        kap_t_str(kap_str(kap_arena_printf(b->arena, "%016llx", fingerprint))),
    };
    const struct kap_tstruct like = { .type = "template.Alert", .n = ALERT_FIELDS, .json = alert_keys };
    return make_struct(like, alert_names, values, b->arena);
}

/* --- All alerts --- */

/* Removes the pairs that `map` does not have too, and returns how many are left. A missing key counts as an empty
 * value. Both are sorted by key. */
static size_t keep_common(struct kap_tpair *pairs, size_t n, const struct kap_tmap *map)
{
    size_t kept = 0, at = 0;
    for (size_t i = 0; i < n; i++) {
        while (at < map->n && kap_str_cmp(map->v[at].key, pairs[i].key) < 0)
            at++;
        const bool has_key = at < map->n && kap_str_eq(map->v[at].key, pairs[i].key);
        if (has_key ? kap_str_eq(map->v[at].v.s, pairs[i].v.s) : pairs[i].v.s.n == 0)
            pairs[kept++] = pairs[i];
    }
    return kept;
}

/* Returns the pairs that all alerts have in their `field`, which is LABELS or ANNOTATIONS. */
static struct kap_tvalue find_common(const struct kap_tvalue *alerts, size_t n, size_t field, struct kap_arena *arena)
{
    size_t left = n ? alerts[0].st->v[field].v.map->n : 0;
    KAP_AUTO_FREE struct kap_tpair *pairs = KAP_ARRAY(struct kap_tpair, left + 1);
    for (size_t i = 0; i < left; i++)
        pairs[i] = alerts[0].st->v[field].v.map->v[i];
    for (size_t i = 1; i < n; i++)
        left = keep_common(pairs, left, alerts[i].st->v[field].v.map);
    return kap_t_kv(arena, pairs, left);
}

/* Sets the fields of the notification that depend on the list of alerts. */
static void set_alerts(struct kap_tvalue *values, const struct kap_tvalue *alerts, size_t n, struct kap_arena *arena)
{
    values[ALERTS] = kap_t_alerts(arena, alerts, n);
    values[COMMON_LABELS] = find_common(alerts, n, LABELS, arena);
    values[COMMON_ANNOTATIONS] = find_common(alerts, n, ANNOTATIONS, arena);
}

/* Returns why the message is sent. Only the events of a handler with `group` record that. */
static struct kap_str find_reason(const struct kap_event *group)
{
    for (size_t i = 0; i < group->nfields; i++)
        if (group->fields[i].v.type == KAP_STRING && kap_str_is(kap_sym_str(group->fields[i].key), KAP_GROUP_REASON))
            return group->fields[i].v.s;
    return group->level == KAP_LEVEL_OK ? KAP_STR("all alerts resolved") : KAP_STR("unknown");
}

/* Returns the root object of templates for the event of a group. */
static const struct kap_tstruct *make_dot(struct builder *b, const struct kap_event *group,
                                          const struct kap_handler_env *env)
{
    KAP_AUTO_FREE struct kap_tvalue *alerts = KAP_ARRAY(struct kap_tvalue, group->nrows + 1);
    for (size_t i = 0; i < group->nrows; i++) {
        const struct kap_grouped_alert a = kap_group_get_alert(group, i);
        alerts[i] = make_alert(b, &a);
    }
    struct kap_tvalue values[TEMPLATE_FIELDS] = {
        [RECEIVER] = kap_t_str(kap_arena_str(b->arena, env->receiver.n ? env->receiver : env->links.handler)),
        [STATUS] = make_status(group->level),
        [GROUP_LABELS] = make_labels(b, group->tags),
        [EXTERNAL_URL] = kap_t_str(kap_arena_str(b->arena, env->console_url)),
        [REASON] = kap_t_str(kap_arena_str(b->arena, find_reason(group))),
        [ROUTE_LABELS] = make_labels(b, kap_tags_empty),
    };
    set_alerts(values, alerts, group->nrows, b->arena);
    const struct kap_tstruct like = { .type = "*template.Data", .n = TEMPLATE_FIELDS, .json = template_keys };
    return make_struct(like, template_names, values, b->arena).st;
}

/* Returns the event of a group that consists of these alerts. The group of a single alert has all its labels, and any
 * other has none. The caller owns the reference. */
static struct kap_event *make_group(const struct kap_event *const *events, size_t n)
{
    const struct kap_row_name name = { events[0]->topic, events[0]->id };
    const struct kap_tags *labels = n == 1 ? kap_event_copy_labels(events[0]) : kap_tags_ref(kap_tags_empty);
    struct kap_group_builder b = kap_group_begin_event(name, labels, n);
    size_t nfiring = 0;
    for (size_t i = 0; i < n; i++) {
        int64_t starts_ns;
        if (__builtin_sub_overflow(events[i]->time_ns, events[i]->duration_ns, &starts_ns))
            starts_ns = events[i]->time_ns;
        if (kap_group_has_space(&b))
            kap_group_add_alert(&b, events[i], starts_ns);
        nfiring += events[i]->level != KAP_LEVEL_OK;
        b.ev->level = KAP_MAX(b.ev->level, events[i]->level);
    }
    return kap_group_finish_event(&b, nfiring, n - b.ev->nrows);
}

struct kap_group_data *kap_group_data_new(const struct kap_event *const *events, size_t n,
                                          const struct kap_handler_env *env, struct kap_arena *arena)
{
    struct kap_event *made = n == 1 && kap_event_is_group(events[0]) ? NULL : make_group(events, n);
    const struct kap_event *group = made ? made : events[0];
    struct builder b = { .arena = arena, .values = kap_map_new() };
    struct kap_group_data *data = KAP_ARENA_NEW(arena, struct kap_group_data);
    data->dot = make_dot(&b, group, env);
    data->common_labels = data->dot->v[COMMON_LABELS].v.map;
    data->common_annotations = data->dot->v[COMMON_ANNOTATIONS].v.map;
    data->key = kap_arena_str(arena, group->id);
    data->nomitted = kap_group_count_omitted(group);
    data->title = data->text = KAP_STR("");
    kap_map_free(b.values);
    kap_free(b.pairs);
    kap_event_unref(made);
    return data;
}

struct kap_str kap_group_data_write_webhook(const struct kap_group_data *data, size_t max, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    const struct kap_tlist *alerts = data->dot->v[ALERTS].v.list;
    const size_t n = max ? KAP_MIN(max, alerts->n) : alerts->n;
    struct kap_tvalue values[FIELDS] = {
        [VERSION] = kap_t_str(KAP_STR("4")),
        [KEY] = kap_t_str(data->key),
        [TRUNCATED] = kap_t_i64((int64_t)(data->nomitted + alerts->n - n)),
    };
    for (size_t i = 0; i < SHARED_FIELDS; i++)
        values[i] = data->dot->v[i].v;
    if (n < alerts->n)
        set_alerts(values, alerts->v, n, arena);
    const struct kap_tstruct like = { .type = "webhook.Message", .n = FIELDS, .json = data_keys };
    (void)kap_t_json(make_struct(like, data_names, values, arena), &body);
    kap_buf_addc(&body, '\n');
    return kap_arena_str(arena, kap_buf_str(&body));
}
