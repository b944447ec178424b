/* Implements sparse_buffers.h, which keeps the unused pages of connection buffers out of memory. */
#include "api/http/sparse_buffers.h"

#include "api/http/library_calls.h"
#include "base/memory/mem.h"

#include <pthread.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    /* Memory is checked in aligned blocks of this size, which divides every page size. */
    BLOCK_BYTES = 4096,
    /* One in this many large calls releases its pages. It is a prime, so that all connections get their turn. */
    RELEASE_PERIOD = 127,
};

static uintptr_t round_down_to_page(uintptr_t address)
{
    return address - address % (uintptr_t)getpagesize();
}

/* Returns the pages that lie wholly within the range to the system. Their content is lost. */
static void release_pages(const char *from, size_t n)
{
    const uintptr_t begin = round_down_to_page((uintptr_t)from + (uintptr_t)getpagesize() - 1);
    const uintptr_t end = round_down_to_page((uintptr_t)from + n);
    if (begin < end)
        (void)madvise((void *)begin, end - begin, MADV_DONTNEED);
}

void *kap_sparse_memset(void *to, int byte, size_t n)
{
    static _Thread_local unsigned large_calls;
    if (byte != 0 || n < BLOCK_BYTES)
        return memset(to, byte, n);
    if (++large_calls % RELEASE_PERIOD == 0)
        release_pages(to, n);
    /* Reading a page that was never written takes no memory, as the kernel maps one shared page of zeros there. */
    for (char *block = to, *const end = block + n; block < end;) {
        const size_t size = KAP_MIN((size_t)(end - block), BLOCK_BYTES - (uintptr_t)block % BLOCK_BYTES);
        static const char zeros[BLOCK_BYTES];
        if (memcmp(block, zeros, size) != 0)
            memset(block, 0, size);
        block += size;
    }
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
