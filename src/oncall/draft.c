/* Implements draft.h. A draft is a struct kap_oncall whose registry of definitions is in memory. No other thread uses
 * it, so its lock is not taken here. */
#include "oncall/draft.h"

#include "base/memory/mem.h"
#include "oncall/impl.h"

static bool copy_definition(void *definitions, struct kap_str key, struct kap_str json)
{
    struct kap_error err;
    if (!kap_str_has_prefix(key, KAP_STR("override/")) && !kap_str_has_prefix(key, KAP_STR("absence/")))
        (void)kap_definitions_put(definitions, KAP_DEFINITION_ON_CALL, key, json, &err);
    return true;
}

struct kap_oncall *kap_oncall_draft_new(struct kap_oncall *live, struct kap_topics *topics)
{
    const struct kap_oncall_options opts = { live->opts.clock, kap_definitions_memory_new(), topics, NULL };
    struct kap_oncall *draft = NULL;
    struct kap_error err;
    /* Without a data directory and stored definitions, nothing can fail. */
    (void)kap_oncall_new(&opts, &draft, &err);
    (void)kap_definitions_each(live->opts.definitions, KAP_DEFINITION_ON_CALL, copy_definition, opts.definitions, &err);
    return draft;
}

void kap_oncall_draft_free(struct kap_oncall *draft)
{
    struct kap_definitions *definitions = draft->opts.definitions;
    kap_oncall_stop(draft);
    kap_oncall_free(draft);
    kap_definitions_memory_free(definitions);
}

static struct kap_calendar_label copy_label(const struct kap_calendar_label *from, struct kap_arena *arena)
{
    struct kap_calendar_label to = *from;
    to.title = kap_arena_str(arena, from->title);
    to.attendees = KAP_ARENA_ARRAY(arena, struct kap_attendee, from->nattendees + 1);
    for (size_t i = 0; i < from->nattendees; i++)
        to.attendees[i] = (struct kap_attendee){ kap_arena_str(arena, from->attendees[i].address),
                                                 kap_arena_str(arena, from->attendees[i].name),
                                                 from->attendees[i].is_optional, from->attendees[i].is_organizer };
    return to;
}

/* Returns a copy of the calendar's entries and labels, which the caller owns. */
static struct kap_calendar *copy_calendar(const struct kap_calendar *from)
{
    struct kap_calendar *to = KAP_NEW(struct kap_calendar);
    *to = (struct kap_calendar){ .arena = kap_arena_new(), .from_ns = from->from_ns, .to_ns = from->to_ns };
    to->v = KAP_ARRAY(struct kap_calendar_entry, to->cap = from->n + 1);
    for (; to->n < from->n; to->n++)
        to->v[to->n] = from->v[to->n];
    to->labels = KAP_ARENA_ARRAY(to->arena, struct kap_calendar_label, from->nlabels + 1);
    for (; to->nlabels < from->nlabels; to->nlabels++)
        to->labels[to->nlabels] = copy_label(&from->labels[to->nlabels], to->arena);
    return to;
}

void kap_oncall_draft_copy_calendars(struct kap_oncall *draft, struct kap_oncall *live)
{
    struct kap_str id;
    void *value;
    for (size_t i = 0; kap_map_next(draft->schedules, &i, &id, &value);) {
        struct plan *p = value;
        kap_lock(&live->lock);
        const struct plan *original = kap_map_get(live->schedules, id);
        if (original && original->calendar && kap_str_eq(original->schedule->calendar, p->schedule->calendar))
            p->calendar = copy_calendar(original->calendar);
        kap_unlock(&live->lock);
    }
    draft->revision++;
}

bool kap_oncall_draft_lacks_calendar(const struct kap_oncall *draft, struct kap_str schedule)
{
    const struct plan *p = kap_map_get(draft->schedules, schedule);
    return p && p->schedule->calendar.n && !p->calendar;
}
