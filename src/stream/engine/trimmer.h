/* Gives memory back to the system that a burst has left free between what stays: malloc returns only what lies at the end of its
 * heaps. Threads: it runs on a timer. */
#ifndef KAP_STREAM_ENGINE_TRIMMER_H
#define KAP_STREAM_ENGINE_TRIMMER_H

struct kap_trimmer;

struct kap_trimmer *kap_trimmer_new(void);
void kap_trimmer_free(struct kap_trimmer *t); /* NULL is fine */

#endif
