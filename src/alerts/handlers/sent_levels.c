#include "alerts/handlers/sent_levels.h"
#include "base/lock.h"

enum { SLOTS = 16384 }; /* an alert replaces the one that had its slot */

static const unsigned all_levels = KAP_LEVEL_BIT(KAP_LEVEL_INFO) | KAP_LEVEL_BIT(KAP_LEVEL_WARNING) |
                                   KAP_LEVEL_BIT(KAP_LEVEL_CRITICAL);

struct slot {
    uint64_t alert;
    int64_t open_ns;
    enum kap_level latest;
    unsigned levels;
};

static struct slot slots[SLOTS];
static kap_mutex lock = KAP_MUTEX("handlers/sent_levels");

unsigned kap_sent_levels(uint64_t alert, const struct kap_event *ev, bool has_peers)
{
    const int64_t open_ns = ev->time_ns - ev->duration_ns;
    struct slot *s = &slots[alert % SLOTS];
    kap_lock(&lock);
    const bool has_all = !has_peers || s->latest == ev->previous || s->latest == ev->level;
    if (s->alert != alert || s->open_ns != open_ns || !has_all)
        *s = (struct slot){ alert, open_ns, .levels = ev->previous == KAP_LEVEL_OK ? 0 : all_levels };
    s->latest = ev->level;
    s->levels |= KAP_LEVEL_BIT(ev->level) & all_levels;
    const unsigned others = s->levels & ~KAP_LEVEL_BIT(ev->level);
    kap_unlock(&lock);
    return others;
}
