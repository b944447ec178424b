/* Implements pauses.h, which detects pauses of this process by the gaps between signs that it runs. */
#include "base/time/pauses.h"

#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <stdatomic.h>

/* The interval of the watchdog's reports, and by how much a report may be late without a pause. */
#define REPORT_INTERVAL_NS KAP_S
#define TOLERANCE_NS (500 * KAP_MS)
/* Readers renew `running_ns` only this often, so that they rarely take the lock. */
#define RENEWAL_NS (100 * KAP_MS)

/* Serializes the changes of the variables below. */
static kap_mutex lock = KAP_MUTEX("pauses");
/* The latest time at which the process is known to have run, or 0 before the first report. It is stored after the pause
 * that precedes it, so a thread that finds it recent also finds that pause. */
static _Atomic int64_t running_ns;
/* The length and the end of the latest pause. */
static _Atomic int64_t latest_ns, resumed_ns;
/* The pauses that are longer than all later ones, oldest first. */
static struct kap_pause longest[32];
static size_t nlongest;

/* If the list is full, its latest pause is taken to have ended as late as the new, shorter one. */
static void add_to_longest(struct kap_pause pause)
{
    while (nlongest && longest[nlongest - 1].length_ns <= pause.length_ns)
        nlongest--;
    if (nlongest < KAP_COUNT(longest))
        longest[nlongest++] = pause;
    else
        longest[nlongest - 1].resumed_ns = pause.resumed_ns;
}

static void record_running(int64_t now_ns)
{
    kap_lock(&lock);
    const int64_t pause_ns = running_ns ? now_ns - running_ns - REPORT_INTERVAL_NS : 0;
    if (pause_ns > TOLERANCE_NS) {
        add_to_longest((struct kap_pause){ pause_ns, now_ns });
        latest_ns = pause_ns;
        resumed_ns = now_ns;
    }
    if (now_ns > running_ns)
        running_ns = now_ns;
    kap_unlock(&lock);
}

void kap_pauses_note_running(void)
{
    record_running(kap_clock_mono(&kap_clock_system));
}

struct kap_pause kap_pauses_get_latest(void)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    if (running_ns && now_ns - running_ns > RENEWAL_NS)
        record_running(now_ns);
    return (struct kap_pause){ latest_ns, resumed_ns };
}

int64_t kap_pauses_find_longest(int64_t since_ns)
{
    if (kap_pauses_get_latest().resumed_ns <= since_ns)
        return 0;
    kap_lock(&lock);
    size_t i = 0;
    while (i + 1 < nlongest && longest[i].resumed_ns <= since_ns)
        i++;
    const int64_t length_ns = longest[i].length_ns;
    kap_unlock(&lock);
    return length_ns;
}
