/* Keeps the unused pages of connection buffers out of memory.
 *
 * libmicrohttpd maps a buffer for each connection, which must hold the largest permitted headers (header_limit.h). An
 * agent's request needs two of its nine pages. But the library clears the whole buffer after each request, which makes
 * all pages resident, and it has no option against that. Releasing them afterwards would add nine page faults to each
 * request, or 5 % to the server's processor time.
 *
 * So the library's calls of memset() are bound to a function with the same result that leaves zeros unwritten
 * (library_calls.h). */
#ifndef KAP_API_HTTP_SPARSE_BUFFERS_H
#define KAP_API_HTTP_SPARSE_BUFFERS_H

#include <stddef.h>

/* Binds the library's calls of memset() to kap_sparse_memset(). If the library is not a shared object of the usual
 * form, it keeps its own binding, which only costs memory. Any thread may call this, also repeatedly. */
void kap_sparse_buffers_enable(void);

/* Works like memset(), but clearing writes to no page that has only zeros. Now and then it also returns the cleared
 * pages to the system, so that one large request does not cost its connection memory for ever. */
void *kap_sparse_memset(void *to, int byte, size_t n);

#endif
