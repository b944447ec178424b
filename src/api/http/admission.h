/* Admission control for HTTP writes of points: it decides when the body of a write is read. A write that cannot be
 * processed soon waits in a queue for its database, with its body still in the socket. If it is not admitted in time,
 * it is refused without being decompressed or parsed, so that an overloaded server spends little on it.
 *
 * A write is pending from the end of its body until the request ends; meanwhile it waits for the tasks or the cluster.
 * A pass is one round of a connection thread over its ready connections. A write is queued while its database has too
 * many pending bytes, or while its thread is busy with other bodies. The latter keeps passes short, so that the
 * kernel's listen queue stays empty.
 *
 * A queue is overloaded from the moment at which a write has waited too long in it, until it has refused none for as
 * long. Meanwhile its length is limited, and further writes are refused at once, which costs far less than making them
 * wait. So a site whose agents all write in the same second meets that limit only if a burst cannot be processed in
 * time. The limits of the length and of the pending bytes follow the rate at which the server actually works. While
 * new requests have to wait in the kernel for the thread, an overloaded queue admits hardly any writes.
 *
 * Each connection thread (http_thread.h) has its own struct kap_admission, and is its only user. */
#ifndef KAP_API_HTTP_ADMISSION_H
#define KAP_API_HTTP_ADMISSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

struct kap_admission;
struct kap_request;

/* The admission state of one request. It is initially zero. */
struct kap_admission_ticket {
    enum {
        /* The request is no write, or its body has not begun. */
        KAP_ADMISSION_NONE,
        /* The request is suspended, with its body unread. */
        KAP_ADMISSION_QUEUED,
        /* The write is admitted, and its body is being read. */
        KAP_ADMISSION_READING,
        /* The body is complete, and the request has not ended. */
        KAP_ADMISSION_PENDING,
        /* The body is discarded, and the response is 503. */
        KAP_ADMISSION_REFUSED
    } stage;
    struct kap_admission_queue *queue;
    /* Links the request into the queue's list of queued or of pending writes. */
    TAILQ_ENTRY(kap_request) link;
    /* The latest pass in which a piece of the body was read. */
    uint64_t pass;
    /* When the write was queued or became pending, by the monotonic clock. */
    int64_t since_ns;
    /* How many writes the queue had admitted when this one was queued. */
    uint64_t admitted_before;
    /* How long the write was queued. */
    int64_t queued_ns;
    /* The write's wait in the kernel, up to that for which it is refused. It is 0 unless the thread counts as behind.
     */
    int64_t lag_ns;
    /* The size of the decompressed body once the write is pending, and that of all pending writes at that moment. */
    size_t bytes, backlog_bytes;
};

struct kap_admission *kap_admission_new(void);
void kap_admission_free(struct kap_admission *a); /* All requests must have ended. */
/* Begins a pass. Call it each time before the thread serves its ready connections. */
void kap_admission_begin_pass(struct kap_admission *a);
/* Returns whether a write was refused for lack of time so recently that waiting in the kernel counts as queued. */
bool kap_admission_is_strict(const struct kap_admission *a);
/* Returns the number of the current pass, which is never 0. */
uint64_t kap_admission_get_pass(const struct kap_admission *a);
void kap_admission_count_connection(struct kap_admission *a); /* Counts a connection that was accepted in this pass. */
/* Ends a pass, and resumes the queued writes that are now admitted or refused. Returns true if others are still queued,
 * in which case the next pass must follow soon. */
bool kap_admission_end_pass(struct kap_admission *a);

/* Call this before the first piece of a write's body in each pass. Returns false if the write was queued: the request
 * is then suspended, and the piece must stay unread. */
bool kap_admission_admit_piece(struct kap_request *rq);
/* Call these when the body of any request is complete, and when the request ends. They do nothing for a request that is
 * no write. During an overload a write is still refused at the end of its body if its client would miss the response.
 */
void kap_admission_end_body(struct kap_request *rq);
void kap_admission_end_request(struct kap_request *rq);
/* Returns whether the write had waited in the kernel when its first piece was read, as for a free connection. */
bool kap_admission_has_waited_unread(const struct kap_request *rq);

#endif
