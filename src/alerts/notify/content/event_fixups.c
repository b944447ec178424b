/* Makes shallow copies of an alert event with a default message or without its bulky data, for services that would
 * reject the original. event_fixups.h describes the functions. */
#include "alerts/notify/content/event_fixups.h"

#include "base/memory/mem.h"

enum { LONG_DETAILS_BYTES = 10000 };

struct kap_event kap_event_with_text(const struct kap_event *ev, struct kap_arena *arena)
{
    struct kap_event copy = kap_event_borrow(ev);
    if (kap_str_trim(ev->message).n == 0)
        copy.message = kap_str(kap_arena_printf(arena, "%.*s is %s", KAP_STR_ARG(ev->id.n ? ev->id : KAP_STR("alert")),
                                                kap_level_name(ev->level)));
    return copy;
}

struct kap_event kap_event_without_data(const struct kap_event *ev)
{
    struct kap_event copy = kap_event_borrow(ev);
    copy.rows = NULL;
    copy.nrows = 0;
    if (copy.details.n > LONG_DETAILS_BYTES)
        copy.details = KAP_STR("");
    return copy;
}
