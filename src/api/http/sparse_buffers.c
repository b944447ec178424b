/* Implements sparse_buffers.h, which keeps the unused pages of connection buffers out of memory. */
#include "api/http/sparse_buffers.h"

#include "api/http/library_calls.h"
#include "base/memory/mem.h"

#include <pthread.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Memory is checked in aligned blocks of this size, which divides every page size. */
enum { BLOCK_BYTES = 4096 };

static _Thread_local bool is_releasing;

void kap_sparse_buffers_set_releasing(bool releases)
{
    is_releasing = releases;
}

/* Reading a page that was never written takes no memory, as the kernel maps one shared page of zeros there. */
static void clear_used_blocks(char *block, const char *end)
{
    while (block < end) {
        const size_t size = KAP_MIN((size_t)(end - block), BLOCK_BYTES - (uintptr_t)block % BLOCK_BYTES);
        static const char zeros[BLOCK_BYTES];
        if (memcmp(block, zeros, size) != 0)
            memset(block, 0, size);
        block += size;
    }
}

void *kap_sparse_memset(void *to, int byte, size_t n)
{
    if (byte != 0 || n < BLOCK_BYTES)
        return memset(to, byte, n);
    const uintptr_t page_bytes = (uintptr_t)getpagesize();
    char *from = to, *const end = from + n;
    const size_t head_bytes = -(uintptr_t)from % page_bytes, tail_bytes = (uintptr_t)end % page_bytes;
    /* The pages that lie wholly within the range read as zeros once the system has them back. */
    if (is_releasing && head_bytes + tail_bytes < n &&
        madvise(from + head_bytes, n - head_bytes - tail_bytes, MADV_DONTNEED) == 0) {
        clear_used_blocks(from, from + head_bytes);
        from = end - tail_bytes;
    }
    clear_used_blocks(from, end);
    return to;
}

static void bind_library(void)
{
    kap_library_call_bind("memset", (uintptr_t)kap_sparse_memset);
}

void kap_sparse_buffers_enable(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, bind_library);
}
