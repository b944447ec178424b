/* Work on which two processes have crashed or hung is quarantined: it is not tried again until an operator asks for it. All
 * members run the same program on the same input, so without this one fault would end all of them, at each start.
 *
 * server/crash/crashes.h decides what is quarantined, and publishes it here for the layers below. Threads: all. */
#ifndef KAP_BASE_QUARANTINE_H
#define KAP_BASE_QUARANTINE_H

#include "base/activity.h"
#include "base/error.h"

#define KAP_QUARANTINED "quarantined after two crashes"

/* Takes no lock while no work of that kind is quarantined. */
bool kap_is_quarantined(const struct kap_work *w);
/* KAP_ESTATE if it is quarantined. The message begins with KAP_QUARANTINED, and names the command that ends that. */
enum kap_status kap_quarantine_check(const struct kap_work *w, struct kap_error *err);

/* What operators are to know: quarantined work, and recent crashes of this server. */
struct kap_crash_notice {
    char work[KAP_WORK_NAME_BYTES]; /* the name of what is quarantined; "": the notice is about a crash */
    char text[1024];                /* a sentence; "": the work is only postponed, which is not reported */
};

/* Replaces all notices. `v` is taken. */
void kap_crash_notices_set(struct kap_crash_notice *v, size_t n);
/* Calls fn() with each notice that has a text. */
void kap_crash_notices_each(void (*fn)(void *ctx, const struct kap_crash_notice *notice), void *ctx);

#endif
