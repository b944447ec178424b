/* Implements posted_event.h. In an event, the label `alertname` is the task and the name, the other labels are the
 * tags, and the annotations are the fields. */
#include "alerts/state/events/posted_event.h"

#include "alerts/state/events/labels.h"
#include "base/data/point.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"

#include <assert.h>

/* --- Labels and annotations --- */

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Sets `*ret` to the sorted member names of a JSON object, and returns their number. Members with an empty value are
 * left out unless `with_empty` is set. */
static size_t get_sorted_names(json_t *object, bool with_empty, struct kap_arena *arena, const char ***ret)
{
    const char *name;
    json_t *v;
    size_t n = 0;
    *ret = KAP_ARENA_ARRAY(arena, const char *, json_object_size(object) + 1);
    json_object_foreach(object, name, v)
    {
        if (kap_json_text(v).n || with_empty)
            (*ret)[n++] = name;
    }
    qsort(*ret, n, sizeof **ret, compare_names);
    return n;
}

void kap_posted_event_set_labels(struct kap_event *ev, json_t *labels)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 }, group = { 0 };
    const char **names;
    const size_t n = get_sorted_names(labels, false, ev->arena, &names);
    struct kap_tag *tags = KAP_ARENA_ARRAY(ev->arena, struct kap_tag, n + 1);
    size_t ntags = 0;
    for (size_t i = 0; i < n; i++) {
        const struct kap_str name = kap_str(names[i]), value = kap_json_get_str(labels, names[i]);
        if (kap_str_is(name, "alertname") || (kap_str_is(name, "topic") && !kap_str_is(ev->topic, KAP_POSTED_TOPIC)))
            continue;
        tags[ntags++] = (struct kap_tag){ kap_sym(name), value };
        if (kap_str_is(name, "topic") && kap_str_eq(value, ev->topic))
            continue;
        kap_buf_addf(&group, "%s%s=%.*s", group.n ? "," : "", names[i], KAP_STR_ARG(value));
    }
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(tags, ntags);
    kap_labels_write_id(ev->task, ev->tags, ev->topic, &id);
    ev->id = kap_arena_str(ev->arena, kap_buf_str(&id));
    ev->group = kap_arena_str(ev->arena, group.n ? kap_buf_str(&group) : KAP_STR("nil"));
}

void kap_posted_event_set_fields(struct kap_event *ev, json_t *alert)
{
    static const char *const extra_members[] = { "generatorURL", "endsAt" };
    json_t *annotations = json_object_get(alert, "annotations");
    const char **names;
    const size_t n = get_sorted_names(annotations, true, ev->arena, &names);
    ev->fields = KAP_ARENA_ARRAY(ev->arena, struct kap_field, n + KAP_COUNT(extra_members));
    for (size_t i = 0; i < n + KAP_COUNT(extra_members); i++) {
        const char *name = i < n ? names[i] : extra_members[i - n];
        const struct kap_str value = kap_json_get_str(i < n ? annotations : alert, name);
        if (i < n || (value.n && !json_object_get(annotations, name)))
            ev->fields[ev->nfields++] = (struct kap_field){ kap_sym_c(name),
                                                            kap_value_s(kap_arena_str(ev->arena, value)) };
    }
    const struct kap_point p = { .time_ns = ev->time_ns,
                                 .name = kap_sym(ev->name),
                                 .tags = ev->tags,
                                 .nfields = (uint32_t)ev->nfields,
                                 .fields = ev->fields };
    ev->rows = KAP_ARENA_ARRAY(ev->arena, struct kap_row *, 1);
    ev->rows[ev->nrows++] = kap_row_from_point(&p);
}

int64_t kap_posted_event_get_end(const struct kap_event *ev, int64_t default_ns)
{
    int64_t ends_ns;
    return kap_time_parse_rfc3339(kap_labels_find_annotation(ev, "endsAt"), &ends_ns, NULL) == KAP_OK ? ends_ns
                                                                                                      : default_ns;
}

bool kap_posted_event_set_annotation(struct kap_event *ev, struct kap_str name, struct kap_str text)
{
    json_t *annotations = json_object();
    json_auto_t *alert = json_pack("{s:o}", "annotations", annotations);
    assert(!ev->origin);
    for (size_t i = 0; i < ev->nfields; i++)
        if (ev->fields[i].v.type == KAP_STRING)
            json_object_set_new(annotations, ev->fields[i].key->s, kap_json_tree_str(ev->fields[i].v.s));
    if (kap_str_eq(kap_json_text(json_object_getn(annotations, name.p, name.n)), text))
        return false;
    json_object_setn_new(annotations, name.p, name.n, kap_json_tree_str(text));
    for (size_t i = 0; i < ev->nrows; i++)
        kap_row_free(ev->rows[i]);
    ev->nrows = ev->nfields = 0;
    ev->encoded = KAP_STR("");
    kap_posted_event_set_fields(ev, alert);
    kap_labels_set_texts(ev);
    return true;
}

/* --- Open-ended alerts --- */

struct kap_str kap_open_ended_make_id(const char *origin, struct kap_str key, struct kap_arena *arena)
{
    return kap_str(kap_arena_printf(arena, "%s:%.*s", origin, KAP_STR_ARG(key)));
}

struct kap_event *kap_open_ended_event_new(const struct kap_open_ended_alert *alert)
{
    static const char *const severities[] = { "none", "info", "warning", "critical" };
    json_auto_t *labels = alert->labels ? json_copy(alert->labels) : json_object();
    json_auto_t *post = json_pack("{s:{s:o}}", "annotations", "summary", kap_json_tree_str(alert->summary));
    struct kap_event *ev = kap_event_new();
    if (alert->description.n)
        json_object_set_new(json_object_get(post, "annotations"), "description", kap_json_tree_str(alert->description));
    if (kap_json_get_str(labels, "severity").n == 0)
        json_object_set_new(labels, "severity", json_string(severities[alert->level]));
    kap_json_set_time(post, "endsAt", KAP_NO_EXPIRY_NS);
    ev->topic = kap_arena_str(ev->arena, alert->topic);
    ev->task = ev->name = kap_arena_str(ev->arena, alert->name);
    ev->node = KAP_STR(KAP_POSTED_RUN);
    ev->run = kap_str(alert->origin);
    ev->category = KAP_STR("");
    ev->level = alert->level;
    ev->time_ns = alert->time_ns;
    ev->duration_ns = KAP_MAX(alert->time_ns - alert->since_ns, 0);
    ev->recoverable = ev->reports_all_changes = true;
    kap_posted_event_set_labels(ev, labels);
    ev->id = kap_open_ended_make_id(alert->origin, alert->key, ev->arena);
    kap_posted_event_set_fields(ev, post);
    kap_labels_set_texts(ev);
    return ev;
}

bool kap_event_is_open_ended(const struct kap_event *ev)
{
    return kap_event_is_posted(ev) &&
           (kap_str_is(ev->run, KAP_ORIGIN_PERSON) || kap_str_is(ev->run, KAP_ORIGIN_OPSGENIE) ||
            kap_str_is(ev->run, KAP_ORIGIN_HEARTBEAT));
}

/* --- How an alert has ended --- */

bool kap_event_is_closed(const struct kap_event *ev)
{
    const size_t n = ev->id.n;
    return ev->level == KAP_LEVEL_OK && ev->sequence == 0 && kap_str_has_prefix(ev->message, ev->id) &&
           ev->message.n >= n + 2 && memcmp(ev->message.p + n, ": ", 2) == 0;
}

/* The recovery of an expired alert is a copy of the sender's last post, whose time is in its data row. A post that
 * resolves an alert has an `endsAt` that is not after that time. */
bool kap_event_has_expired(const struct kap_event *ev)
{
    if (ev->level != KAP_LEVEL_OK || !kap_event_is_posted(ev) || ev->nrows == 0 || ev->rows[0]->nvalues == 0 ||
        ev->rows[0]->ncolumns == 0 || kap_event_is_open_ended(ev) || kap_event_is_closed(ev))
        return false;
    int64_t ends_ns;
    return kap_time_parse_rfc3339(kap_labels_find_annotation(ev, "endsAt"), &ends_ns, NULL) == KAP_OK &&
           ends_ns > ev->rows[0]->values[0].i;
}

const char *kap_event_describe_state(const struct kap_event *ev)
{
    if (ev->level != KAP_LEVEL_OK)
        return kap_level_name(ev->level);
    return kap_event_has_expired(ev) ? "No longer reported" : "Resolved";
}
