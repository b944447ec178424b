/* Implements fromLabels() of the alert node, which follows a rule node (a Prometheus alerting rule, see rule.h). The
 * rule's points become events with the ID, level and texts that the same alert would get if Prometheus had posted it to
 * this server. The tags of a point are the labels, and most of its fields are the annotations. The functions are
 * documented in alert_impl.h. */
#include "stream/nodes/alert/alert_impl.h"

#include "alerts/state/events/labels.h"
#include "base/memory/mem.h"
#include "stream/nodes/prometheus_rule/rule.h"

#include <assert.h>

enum kap_level alert_read_rule_point(struct state *s, const struct kap_point *p)
{
    const struct kap_value *is_firing = kap_point_field(p, kap_sym_c(KAP_RULE_FIRING));
    const struct kap_value *updated = kap_point_field(p, kap_sym_c(KAP_RULE_UPDATED));
    assert(is_firing && updated); /* The parent is a rule node, which always sets both fields. */
    s->updated_ns = updated->i;
    return is_firing->b ? kap_labels_get_level(p->tags) : KAP_LEVEL_OK;
}

struct kap_str alert_make_labels_id(struct state *s, const struct kap_alert_subject *sub)
{
    kap_buf_reset(&s->labels_id);
    kap_labels_write_id(kap_sym_str(sub->name), sub->tags, s->cfg->topic, &s->labels_id);
    return kap_buf_str(&s->labels_id);
}

struct kap_row *alert_label_event(struct kap_event *ev, const struct kap_point *p)
{
    struct kap_point shown = *p;
    shown.fields = ev->fields;
    shown.nfields = 0;
    for (size_t i = 0; i < ev->nfields; i++)
        if (!kap_rule_reserves_field(kap_sym_str(ev->fields[i].key)))
            ev->fields[shown.nfields++] = ev->fields[i];
    ev->nfields = shown.nfields;
    ev->from_labels = true;
    ev->has_default_details = false;
    kap_labels_set_texts(ev);
    return kap_row_from_point_in(ev->arena, &shown);
}
