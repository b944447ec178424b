/* Whether the machine has a processor to spare for a task that several workers could work off. Splitting a batch costs an
 * eighth more processor time, which is wasted where senders or other programs take what is left of the processors.
 *
 * Spare is what idled since the last look, and what helpers took: without them it would have idled. So a burst after a quiet
 * time is split at once. Threads: all. */
#ifndef KAP_STREAM_ENGINE_IDLE_CPUS_H
#define KAP_STREAM_ENGINE_IDLE_CPUS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct kap_idle_cpus { /* all zero at first */
    _Atomic int64_t looked_ns, idle_ns, helped_ns, helped_then_ns;
    _Atomic bool some;
};

/* Looks every 50 ms at most. True where the system does not say (no /proc/uptime). */
bool kap_idle_cpus_some(struct kap_idle_cpus *s, int64_t now_ns);
/* One look: `idle_ns` of all processors together, since any fixed time; -1: not known. */
bool kap_idle_cpus_look(struct kap_idle_cpus *s, int64_t passed_ns, int64_t idle_ns);
/* A helper has worked for so long. */
void kap_idle_cpus_helped(struct kap_idle_cpus *s, int64_t ns);

#endif
