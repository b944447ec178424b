/* Decides when the body of a write is read. A write that cannot be processed soon waits in a queue of its database, with its
 * body still in the socket. If its turn does not come in time, it is refused without being unpacked or parsed.
 *
 * A write waits while earlier ones of its database wait for the tasks or the cluster, or while its thread is busy with other
 * bodies. A *pass* is one round of that thread over its ready connections. Short passes keep the listen queue empty.
 * Threads: each connection thread has its own, and is its only user. */
#ifndef KAP_API_HTTP_ADMISSION_H
#define KAP_API_HTTP_ADMISSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

struct kap_admission;
struct kap_request;

struct kap_admission_ticket { /* of a request; zero at first */
    enum {
        KAP_ADMISSION_NONE,
        KAP_ADMISSION_QUEUED,
        KAP_ADMISSION_READING,
        KAP_ADMISSION_PENDING,
        KAP_ADMISSION_REFUSED
    } stage;
    struct kap_admission_queue *queue;
    TAILQ_ENTRY(kap_request) link;
    uint64_t pass;     /* the latest one in which a piece of its body was read */
    int64_t since_ns;  /* monotonic: when it was queued, or became pending */
    int64_t queued_ns; /* how long it was queued */
    size_t bytes;      /* of its text, while it is pending */
};

struct kap_admission *kap_admission_new(void);
void kap_admission_free(struct kap_admission *a); /* All requests have ended. */
void kap_admission_begin_pass(struct kap_admission *a);
void kap_admission_count_connection(struct kap_admission *a); /* a new one */
/* Resumes the writes that are admitted or refused now. True: others are still queued, so call it again soon. */
bool kap_admission_end_pass(struct kap_admission *a);

/* Before each piece of a write's body. False: the request is suspended, and the piece must stay unread. */
bool kap_admission_admit_piece(struct kap_request *rq);
/* For any request. A write is *pending* from the end of its body to its own end. */
void kap_admission_end_body(struct kap_request *rq);
void kap_admission_end_request(struct kap_request *rq);

#endif
