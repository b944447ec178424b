/* Finds and releases the buffers of idle HTTP connections (idle_buffer.h). */
#include "api/http/idle_buffer.h"

#include "base/clock.h"
#include "base/duration.h"

#include <assert.h>
#include <linux/tcp.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* When a connection times out, the library frees its buffer one pass before it reports that. So a buffer is left alone
 * unless its request is far younger than the timeout. */
#define MAX_AGE_NS (10 * KAP_S)

/* These versions keep a connection's buffer in one place, and read each request to its start. */
static bool is_known_library(void)
{
    const char *version = MHD_get_version();
    return strncmp(version, "0.9.7", 5) == 0 || strncmp(version, "1.0.", 4) == 0;
}

/* Returns the number of bytes that the socket has ever received, or 0 if the kernel does not tell. */
static uint64_t count_received_bytes(int fd)
{
    struct tcp_info info = { 0 };
    socklen_t size = sizeof info;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_bytes_received : 0;
}

/* The library does not tell where the buffer begins, and empty lines may precede the method in it. But they cannot be
 * longer than all that the client has sent besides the body. */
void kap_idle_buffer_locate(struct kap_idle_buffer *b, int fd, const char *method, uint64_t body_bytes)
{
    assert(!b->is_located);
    b->is_located = true;
    const uint64_t received = count_received_bytes(fd);
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    if (!method || (uintptr_t)method % page != 0 || received <= body_bytes ||
        received - body_bytes > KAP_CONNECTION_BUFFER_BYTES || !is_known_library())
        return;
    b->pages = (char *)(uintptr_t)method;
    b->size = (KAP_CONNECTION_BUFFER_BYTES - (size_t)(received - body_bytes)) / page * page;
}

void kap_idle_buffer_use(struct kap_idle_buffer *b, int64_t now_ns)
{
    kap_idle_buffer_cancel(b);
#ifdef MADV_POPULATE_WRITE
    if (b->is_released) /* One call is cheaper than a fault for each page. */
        (void)madvise(b->pages, b->size, MADV_POPULATE_WRITE);
#endif
    b->is_released = false;
    b->used_ns = now_ns;
}

void kap_idle_buffer_schedule(struct kap_idle_buffer *b, struct kap_idle_buffer **list)
{
    assert(!b->at);
    if (b->size == 0)
        return;
    b->next = *list;
    if (b->next)
        b->next->at = &b->next;
    b->at = list;
    *list = b;
}

void kap_idle_buffer_cancel(struct kap_idle_buffer *b)
{
    if (!b->at)
        return;
    if (b->next)
        b->next->at = b->at;
    *b->at = b->next;
    b->at = NULL;
}

/* Returns false if the pages hold anything but zeros, such as the beginning of the next request. */
static bool is_cleared(const struct kap_idle_buffer *b)
{
    static const char zeros[64];
    return memcmp(b->pages, zeros, sizeof zeros) == 0 &&
           memcmp(b->pages, b->pages + sizeof zeros, b->size - sizeof zeros) == 0;
}

void kap_idle_buffers_release(struct kap_idle_buffer **list)
{
    for (struct kap_idle_buffer *b; (b = *list); kap_idle_buffer_cancel(b))
        if (kap_clock_mono(&kap_clock_system) - b->used_ns < MAX_AGE_NS && is_cleared(b))
            b->is_released = madvise(b->pages, b->size, MADV_DONTNEED) == 0;
}
