/* Redirects libmicrohttpd's calls of a function of the C library, where it has no option for the same purpose. Nothing
 * depends on the library's structures, and no other code of the process is affected. */
#ifndef KAP_API_HTTP_LIBRARY_CALLS_H
#define KAP_API_HTTP_LIBRARY_CALLS_H

#include <stdint.h>

/* Makes the library call the address `function` instead of the function `name`, which must have the same type. If the
 * library is not a shared object of the usual form, it keeps its own binding, so callers must work without theirs. Call
 * it before the library runs on any thread. */
void kap_library_call_bind(const char *name, uintptr_t function);

#endif
