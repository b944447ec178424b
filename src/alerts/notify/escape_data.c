/* Escapes the data of an alert event in rendered texts and URLs, so that it cannot act as markup (see escape_data.h).
 * This file collects the event's values, and base/escape_data.h does the escaping. */
#include "alerts/notify/escape_data.h"

#include "alerts/notify/group_data.h"

/* Returns all `n` strings of the event that come from data: the labels and annotations of its group, tag values, string
 * fields and the measurement's name. */
static const struct kap_str *collect_values(const struct kap_event *ev, struct kap_arena *arena, size_t *n)
{
    const size_t ntags = ev->tags ? ev->tags->n : 0, grouped = ev->group_data ? ev->group_data->values.n : 0;
    struct kap_str *v = KAP_ARENA_ARRAY(arena, struct kap_str, ntags + ev->nfields + grouped + 1);
    *n = 0;
    for (size_t i = 0; i < grouped; i++)
        v[(*n)++] = ev->group_data->values.v[i];
    for (size_t i = 0; i < ntags; i++)
        v[(*n)++] = ev->tags->v[i].val;
    for (size_t i = 0; i < ev->nfields; i++)
        if (ev->fields[i].v.type == KAP_STRING)
            v[(*n)++] = ev->fields[i].v.s;
    v[(*n)++] = ev->name;
    return v;
}

struct kap_str kap_event_escape_text(const struct kap_event *ev, struct kap_str text,
                                     const struct kap_markup_escape *marks, struct kap_arena *arena)
{
    size_t n;
    const struct kap_str *values = collect_values(ev, arena, &n);
    return kap_escape_data_in_text(text, values, n, marks, arena);
}

struct kap_str kap_event_escape_url(const struct kap_event *ev, struct kap_str url, struct kap_str pattern,
                                    struct kap_arena *arena)
{
    size_t n;
    const struct kap_str *values = collect_values(ev, arena, &n);
    return kap_escape_data_in_url(url, pattern, values, n, arena);
}
