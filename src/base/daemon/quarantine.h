/* The list of quarantined work. Work, such as a task or the delivery of an event (base/threads/activity.h), is
 * quarantined when two server processes have crashed or hung on it. It is not tried again until an operator asks for
 * that. All members of a cluster run the same program on the same input, so without quarantine one bug would crash all
 * of them, and again after each restart.
 *
 * server/crash/crashes.h decides what is quarantined, and publishes the list here so that the lower layers can check it
 * before they start work. All functions are thread-safe. */
#ifndef KAP_BASE_QUARANTINE_H
#define KAP_BASE_QUARANTINE_H

#include "base/error.h"
#include "base/threads/activity.h"

/* The start of the error message for quarantined work. */
#define KAP_QUARANTINED "quarantined after two crashes"

/* Returns whether the work is quarantined. Takes no lock while no work of that kind is. */
bool kap_is_quarantined(const struct kap_work *w);
/* Returns KAP_ESTATE if the work is quarantined, and KAP_OK otherwise. The message begins with KAP_QUARANTINED, and
 * names the command that lifts the quarantine. */
enum kap_status kap_quarantine_check(const struct kap_work *w, struct kap_error *err);

/* An entry of the list, with a text for operators. It describes quarantined work or a recent crash of this server. */
struct kap_crash_notice {
    /* Name of the quarantined work, from kap_work_name(). Empty if the notice only reports a crash. */
    char work[KAP_WORK_NAME_BYTES];
    /* A sentence for operators. Empty if the work is only postponed briefly after a crash, which is not reported. */
    char text[1024];
};

/* Replaces the list with the `n` notices in the heap array `v`, and takes ownership of the array. */
void kap_crash_notices_set(struct kap_crash_notice *v, size_t n);
/* Calls `fn` for each notice that has a text. No lock is held during the calls. */
void kap_crash_notices_each(void (*fn)(void *ctx, const struct kap_crash_notice *notice), void *ctx);

#endif
