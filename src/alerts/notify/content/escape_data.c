/* Implements escape_data.h, which escapes the data in the texts of a notification for a chat. */
#include "alerts/notify/content/escape_data.h"

#include "alerts/notify/content/event_marks.h"
#include "alerts/notify/content/group_data.h"

struct kap_marked_texts kap_event_get_marks(const struct kap_event *ev, const struct kap_handler_env *env,
                                            struct kap_arena *arena)
{
    if (ev->group_data)
        return ev->group_data->marks;
    /* The summary of a burst consists of the IDs and tags of its alerts, so all of it is data. */
    return kap_events_mark_texts(&ev, env->links.nevents > 1 ? 0 : 1, env, arena);
}

struct kap_str kap_event_escape_text(const struct kap_event *ev, const struct kap_handler_env *env, struct kap_str text,
                                     const struct kap_markup_escape *escapes, struct kap_arena *arena)
{
    return kap_escape_data_in_text(kap_marked_texts_find(kap_event_get_marks(ev, env, arena), text, arena), escapes,
                                   arena);
}
