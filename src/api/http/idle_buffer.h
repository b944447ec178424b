/* Returns the buffer of an idle HTTP connection to the operating system.
 *
 * libmicrohttpd has one buffer of a fixed size for each connection, which must hold the largest headers. It fills all
 * of it with zeros after each request, so thousands of agents that write every few seconds would keep that much memory
 * each. Discarding pages of zeros does not change what the library reads from them later.
 *
 * Only the connection's thread may call these functions. */
#ifndef KAP_API_HTTP_IDLE_BUFFER_H
#define KAP_API_HTTP_IDLE_BUFFER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The size of the library's buffer, which limits the request line and headers. Above 32 KiB it uses mmap(). */
#define KAP_CONNECTION_BUFFER_BYTES 36864

/* Initialize it with zeros. */
struct kap_idle_buffer {
    /* The whole pages that are known to lie within the buffer. `size` may be 0. */
    char *pages;
    size_t size;
    bool is_located, is_released;
    /* When the connection's latest request began, by the monotonic clock. */
    int64_t used_ns;
    /* Links in a list of buffers to release. `at` is the pointer that points to this one, or NULL if it is in no
     * list. */
    struct kap_idle_buffer *next, **at;
};

/* Finds the buffer at the end of the connection's first request. `method` is the library's own
 * pointer to the start of that request, and `body_bytes` is the size of its body. */
void kap_idle_buffer_locate(struct kap_idle_buffer *b, int fd, const char *method, uint64_t body_bytes);
/* Prepares the buffer for a request that has begun to arrive. */
void kap_idle_buffer_use(struct kap_idle_buffer *b, int64_t now_ns);
/* Adds the buffer to the list. Call it only for a request that has completed without an error. */
void kap_idle_buffer_schedule(struct kap_idle_buffer *b, struct kap_idle_buffer **list);
/* Removes the buffer from its list, if it is in one. Call it when the connection is closed. */
void kap_idle_buffer_cancel(struct kap_idle_buffer *b);
/* Releases the buffers of the list, and empties it. Call it after each MHD_run(), which by then has either cleared the
 * buffer of a completed request or reported its connection as closed. */
void kap_idle_buffers_release(struct kap_idle_buffer **list);

#endif
