/* The trimmer periodically returns free heap memory to the operating system. After a burst, free memory lies between
 * blocks that are still in use, and malloc by itself returns only what lies at the end of its heaps. The server has one
 * trimmer, which runs on a timer in the background from kap_trimmer_new() until kap_trimmer_free(). */
#ifndef KAP_STREAM_ENGINE_TRIMMER_H
#define KAP_STREAM_ENGINE_TRIMMER_H

struct kap_trimmer;

struct kap_trimmer *kap_trimmer_new(void);
void kap_trimmer_free(struct kap_trimmer *t); /* Accepts NULL. */

#endif
