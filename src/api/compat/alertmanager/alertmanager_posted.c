/* Writes an alert that another program has posted to /api/v2/alerts back in Alertmanager's JSON, as it was sent
 * (kap_posted_alert_json() in alertmanager.h). alertmanager_alerts.c stored its labels as the name and tags of an
 * event, and its annotations, generatorURL and endsAt as fields. This file reverses that. */
#include "api/compat/alertmanager/alertmanager.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/grouping/group_event.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"

#include <jansson.h>

/* --- Recovering the posted members --- */

static void set_string_member(void *object, struct kap_str name, struct kap_str value)
{
    json_object_setn_new(object, name.p, name.n, json_stringn(value.p, value.n));
}

/* Returns a new JSON object with the annotations, generatorURL and endsAt that are in the fields of an event. */
static json_t *recover_posted_members(const struct kap_event *ev)
{
    static const char *const top_level[] = { "generatorURL", "endsAt" };
    json_t *alert = json_object(), *annotations = json_object();
    for (size_t i = 0; i < ev->nfields; i++) {
        const struct kap_str name = kap_sym_str(ev->fields[i].key);
        const bool is_top_level = kap_str_is(name, top_level[0]) || kap_str_is(name, top_level[1]);
        if (ev->fields[i].v.type == KAP_STRING)
            set_string_member(is_top_level ? alert : annotations, name, ev->fields[i].v.s);
    }
    json_object_set_new(alert, "annotations", annotations);
    return alert;
}

/* --- Writing the alert --- */

/* Writes the labels, and the alert's fingerprint. */
static void write_labels(const struct kap_event *ev, struct kap_json *j)
{
    const struct kap_tags *labels = kap_event_copy_labels(ev);
    char hash[17];
    kap_json_member_object(j, "labels");
    for (uint32_t i = 0; i < labels->n; i++)
        kap_json_member_str(j, labels->v[i].key->s, labels->v[i].val);
    kap_json_object_end(j);
    snprintf(hash, sizeof hash, "%016llx", (unsigned long long)kap_identity_make_fingerprint(ev->id, labels));
    kap_json_member_str(j, "fingerprint", kap_str(hash));
    kap_tags_unref(labels);
}

/* Writes the time member `key` of `alert`, or `default_ns` if it is absent or invalid. */
static void write_time(const json_t *alert, const char *key, int64_t default_ns, struct kap_json *j)
{
    int64_t time_ns;
    if (kap_time_parse_rfc3339(kap_json_get_str(alert, key), &time_ns, NULL) != KAP_OK)
        time_ns = default_ns;
    kap_alertmanager_write_time(j, key, time_ns);
}

void kap_posted_alert_json(const struct kap_event *ev, int64_t now_ns, struct kap_json *j)
{
    json_t *alert = recover_posted_members(ev), *v;
    const char *name;
    kap_json_member_object(j, "annotations");
    json_object_foreach(json_object_get(alert, "annotations"), name, v)
    {
        kap_json_member_str(j, name, kap_json_text(v));
    }
    kap_json_object_end(j);
    write_time(alert, "endsAt", now_ns + ALERT_ENDS_AHEAD_NS, j);
    write_time(alert, "updatedAt", ev->time_ns, j);
    kap_json_member_str(j, "generatorURL", kap_json_get_str(alert, "generatorURL"));
    write_labels(ev, j);
    json_decref(alert);
}
