/* Alerts that other programs have posted, shown as they were sent. */
#include "api/compat/alertmanager.h"

#include "base/gotime.h"
#include "base/json_member.h"
#include "base/mem.h"

#include <jansson.h>

/* --- what was sent --- */

static void put_label(void *labels, struct kap_str name, struct kap_str value)
{
    json_object_setn_new(labels, name.p, name.n, json_stringn(value.p, value.n));
}

static json_t *from_event(const struct kap_event *ev)
{
    static const char *const own[] = { "generatorURL", "endsAt" };
    json_t *alert = json_object(), *labels = json_object(), *annotations = json_object();
    kap_event_labels(ev, put_label, labels);
    for (size_t i = 0; i < ev->nfields; i++) {
        const struct kap_str name = kap_sym_str(ev->fields[i].key);
        const bool is_own = kap_str_is(name, own[0]) || kap_str_is(name, own[1]);
        if (ev->fields[i].v.type == KAP_STRING)
            put_label(is_own ? alert : annotations, name, ev->fields[i].v.s);
    }
    json_object_set_new(alert, "labels", labels);
    json_object_set_new(alert, "annotations", annotations);
    return alert;
}

/* --- showing --- */

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* FNV-1a over names and values in the order of the names, each followed by a byte 255. */
static uint64_t fingerprint(const char *const *names, size_t n, const json_t *labels)
{
    uint64_t hash = UINT64_C(14695981039346656037);
    for (size_t i = 0; i < n; i++) {
        const struct kap_str parts[] = { kap_str(names[i]), kap_json_get_str(labels, names[i]) };
        for (size_t k = 0; k < KAP_COUNT(parts); k++)
            for (size_t at = 0; at <= parts[k].n; at++)
                hash = (hash ^ (at < parts[k].n ? (unsigned char)parts[k].p[at] : 255)) * UINT64_C(1099511628211);
    }
    return hash;
}

static void write_labels(json_t *labels, struct kap_json *j)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const char **names = KAP_ARENA_ARRAY(arena, const char *, json_object_size(labels) + 1), *name;
    char hash[17];
    size_t n = 0;
    json_t *v;
    json_object_foreach(labels, name, v)
    {
        if (kap_json_text(v).n) /* an empty label is none */
            names[n++] = name;
    }
    qsort(names, n, sizeof *names, by_name);
    kap_json_key(j, "labels");
    kap_json_object(j);
    for (size_t i = 0; i < n; i++)
        kap_json_member_str(j, names[i], kap_json_get_str(labels, names[i]));
    kap_json_object_end(j);
    snprintf(hash, sizeof hash, "%016llx", (unsigned long long)fingerprint(names, n, labels));
    kap_json_member_str(j, "fingerprint", kap_str(hash));
}

static void write_time(const json_t *alert, const char *key, int64_t otherwise_ns, struct kap_json *j)
{
    int64_t time_ns;
    if (kap_time_parse_rfc3339(kap_json_get_str(alert, key), &time_ns, NULL) != KAP_OK)
        time_ns = otherwise_ns;
    kap_alertmanager_time(j, key, time_ns);
}

void kap_posted_alert_json(const struct kap_event *ev, int64_t now_ns, struct kap_json *j)
{
    json_t *alert = from_event(ev), *v;
    const char *name;
    kap_json_key(j, "annotations");
    kap_json_object(j);
    json_object_foreach(json_object_get(alert, "annotations"), name, v)
    {
        kap_json_member_str(j, name, kap_json_text(v));
    }
    kap_json_object_end(j);
    write_time(alert, "endsAt", now_ns + ALERT_ENDS_NS, j);
    write_time(alert, "updatedAt", ev->time_ns, j);
    kap_json_member_str(j, "generatorURL", kap_json_get_str(alert, "generatorURL"));
    write_labels(json_object_get(alert, "labels"), j);
    json_decref(alert);
}
