/* Writes an alert that another program has posted to /api/v2/alerts back in Alertmanager's JSON, as it was sent
 * (kap_posted_alert_json() in alertmanager.h). alertmanager_alerts.c stored its labels as the name and tags of an
 * event, and its annotations, generatorURL and endsAt as fields. This file reverses that. */
#include "api/compat/alertmanager/alertmanager.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/grouping/group_event.h"
#include "base/encoding/json_member.h"
#include "base/time/gotime.h"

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

static void write_annotations(const struct kap_event *ev, struct kap_json *j)
{
    kap_json_member_object(j, "annotations");
    for (const struct kap_field *f = ev->fields; f && f < ev->fields + ev->nfields; f++)
        if (f->v.type == KAP_STRING && strcmp(f->key->s, "generatorURL") != 0 && strcmp(f->key->s, "endsAt") != 0)
            kap_json_member_str(j, f->key->s, f->v.s);
    kap_json_object_end(j);
}

void kap_posted_alert_json(const struct kap_event *ev, int64_t now_ns, struct kap_json *j)
{
    int64_t ends_ns;
    if (kap_time_parse_rfc3339(kap_labels_find_annotation(ev, "endsAt"), &ends_ns, NULL) != KAP_OK)
        ends_ns = now_ns + ALERT_ENDS_AHEAD_NS;
    write_annotations(ev, j);
    kap_alertmanager_write_time(j, "endsAt", ends_ns);
    kap_alertmanager_write_time(j, "updatedAt", ev->time_ns);
    kap_json_member_str(j, "generatorURL", kap_labels_find_annotation(ev, "generatorURL"));
    write_labels(ev, j);
}
