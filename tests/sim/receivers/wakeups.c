/* Implements wakeups.h. */
#include "wakeups.h"

#include "alerts/state/table/table_internal.h"

#include <assert.h>
#include <dlfcn.h>

static unsigned long long removed;
/* The addresses of the calls so far. */
static const void *places[WAKEUPS_MAX];
static size_t nplaces;

void wakeups_remove(unsigned long long numbers)
{
    removed = numbers;
    nplaces = 0;
}

static size_t find_number(const void *place)
{
    size_t number = 0;
    while (number < nplaces && places[number] != place)
        number++;
    assert(number < WAKEUPS_MAX);
    nplaces += number == nplaces;
    places[number] = place;
    return number;
}

void kap_row_set_timer(struct kap_topics *ts, struct kap_active_alert *o, int64_t at_ns)
{
    static void (*set_timer)(struct kap_topics * ts, struct kap_active_alert * o, int64_t at_ns);
    if (!set_timer)
        *(void **)&set_timer = dlsym(RTLD_NEXT, "kap_row_set_timer");
    if (!removed || !(removed >> find_number(__builtin_return_address(0)) & 1))
        set_timer(ts, o, at_ns);
}
