/* Counts the messages that a handler would send in a backtest when it combines bursts of alerts (messages.h). It keeps
 * a queue of waiting event IDs, and asks kap_burst_next() when the next message is sent and how many of them it
 * contains. */
#include "tasks/offline/backtest/messages.h"

#include "alerts/notify/dispatcher/burst.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

struct kap_messages {
    /* Number of alerts in ten seconds that get a message of their own. */
    unsigned limit;
    struct kap_burst burst;
    /* Maps each waiting event ID to the arrival time (an allocated int64_t) of its first event, oldest first. A newer
     * event with the same ID takes over the position and time of the waiting one. */
    struct kap_map *waiting;
    /* Time of the latest event or message. */
    int64_t now_ns;
};

struct kap_messages *kap_messages_new(unsigned single_messages)
{
    struct kap_messages *m = KAP_NEW(struct kap_messages);
    m->limit = KAP_MIN(single_messages, (unsigned)KAP_BURST_SINGLES);
    m->waiting = kap_map_new();
    return m;
}

/* Removes up to `n` IDs from the front of the queue. */
static void drop_oldest(struct kap_messages *m, size_t n)
{
    struct kap_str id;
    for (size_t i = 0; n > 0 && kap_map_next(m->waiting, &i, &id, NULL); n--)
        kap_free(kap_map_del(m->waiting, id));
}

void kap_messages_free(struct kap_messages *m)
{
    if (!m)
        return;
    drop_oldest(m, SIZE_MAX);
    kap_map_free(m->waiting);
    kap_free(m);
}

void kap_messages_add(struct kap_messages *m, struct kap_str id, int64_t now_ns)
{
    m->now_ns = now_ns;
    if (kap_map_get(m->waiting, id))
        return;
    int64_t *arrival_ns = KAP_NEW(int64_t);
    *arrival_ns = now_ns;
    kap_map_put(m->waiting, id, arrival_ns);
}

uint64_t kap_messages_send(struct kap_messages *m, int64_t until_ns)
{
    uint64_t sent = 0;
    void *oldest;
    for (size_t i = 0; kap_map_next(m->waiting, &i, NULL, &oldest); i = 0, sent++) {
        const int64_t oldest_ns = *(const int64_t *)oldest;
        size_t nalerts;
        const int64_t at_ns = kap_burst_next(&m->burst, m->limit, kap_map_len(m->waiting), oldest_ns, m->now_ns,
                                             &nalerts);
        if (at_ns > until_ns)
            break;
        m->now_ns = kap_burst_next(&m->burst, m->limit, kap_map_len(m->waiting), oldest_ns, at_ns, &nalerts);
        kap_burst_note_sent(&m->burst, nalerts, oldest_ns, m->now_ns);
        drop_oldest(m, nalerts);
    }
    return sent;
}
