/* Keeps the unused pages of connection buffers out of memory.
 *
 * libmicrohttpd maps a buffer for each connection, which must hold the largest permitted headers (header_limit.h). An
 * agent's request needs up to three of its ten pages, and only for a moment. But the library clears the buffer before
 * each response and after it, which makes all pages resident, and it has no option against that.
 *
 * So the library's calls of memset() are bound to a function with the same result (library_calls.h). That leaves zeros
 * unwritten, or returns the pages to the system. The latter costs the next request a page fault for each page that it
 * uses, so it suits only clients that pause between their requests. */
#ifndef KAP_API_HTTP_SPARSE_BUFFERS_H
#define KAP_API_HTTP_SPARSE_BUFFERS_H

#include <stdbool.h>
#include <stddef.h>

/* Binds the library's calls of memset() to kap_sparse_memset(). If the library is not a shared object of the usual
 * form, it keeps its own binding, which only costs memory. Any thread may call this, also repeatedly. */
void kap_sparse_buffers_enable(void);

/* Sets whether this thread's next calls of kap_sparse_memset() return the cleared pages to the system. */
void kap_sparse_buffers_set_releasing(bool releases);

/* Works like memset(), but clearing writes to no page that has only zeros. */
void *kap_sparse_memset(void *to, int byte, size_t n);

#endif
