/* Writes and reads the events that announce an acknowledgement in a chat (announcement_event.h). */
#include "alerts/state/escalation/announcement_event.h"

#include "lang/pipeline/handler.h"

#include <assert.h>

enum { BY, NOTE, MORE, FIELDS };
static const char *const names[FIELDS] = { "_acknowledged_by", "_acknowledged_note", "_acknowledged_more" };
static const char handover_name[] = "_handed_over";

struct kap_event *kap_announcement_make_event(struct kap_event *alert, const struct kap_announcement *a)
{
    struct kap_event *ev = kap_event_derive(alert, alert->topic);
    const struct kap_value values[FIELDS] = { kap_value_s(kap_arena_str(ev->arena, a->by)),
                                              kap_value_s(kap_arena_str(ev->arena, a->note)),
                                              kap_value_i((int64_t)a->nmore) };
    ev->nth = KAP_NTH_ACKNOWLEDGEMENT;
    ev->fields = KAP_ARENA_ARRAY(ev->arena, struct kap_field, alert->nfields + 1 + FIELDS);
    for (size_t i = 0; i < alert->nfields; i++)
        ev->fields[i] = alert->fields[i];
    if (a->is_handover)
        ev->fields[ev->nfields++] = (struct kap_field){ kap_sym_c(handover_name), kap_value_i(1) };
    for (size_t i = 0; i < FIELDS; i++)
        ev->fields[ev->nfields++] = (struct kap_field){ kap_sym_c(names[i]), values[i] };
    return ev;
}

bool kap_event_is_announcement(const struct kap_event *ev)
{
    if (ev->nth != KAP_NTH_ACKNOWLEDGEMENT || ev->nfields < FIELDS)
        return false;
    const struct kap_field *f = ev->fields + ev->nfields - FIELDS;
    return kap_str_is(kap_sym_str(f[BY].key), names[BY]) && f[BY].v.type == KAP_STRING &&
           f[NOTE].v.type == KAP_STRING && f[MORE].v.type == KAP_INT;
}

struct kap_announcement kap_announcement_read(const struct kap_event *ev)
{
    assert(kap_event_is_announcement(ev));
    const struct kap_field *f = ev->fields + ev->nfields - FIELDS;
    const bool is_handover = ev->nfields > FIELDS && kap_str_is(kap_sym_str(f[-1].key), handover_name);
    return (struct kap_announcement){ f[BY].v.s, f[NOTE].v.s, (size_t)f[MORE].v.i, is_handover };
}
