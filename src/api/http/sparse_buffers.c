/* Implements sparse_buffers.h. A shared object calls other objects through slots that the dynamic linker fills. This
 * file finds libmicrohttpd's slot for memset() in its table of relocations, and stores another address there. */
#include "api/http/sparse_buffers.h"

#include "base/memory/mem.h"

#include <link.h>
#include <pthread.h>
#include <stdbool.h>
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

/* --- Clearing --- */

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

/* --- Binding --- */

/* Returns the object's first segment of this type, or NULL. */
static const Elf64_Phdr *find_segment(const struct dl_phdr_info *object, Elf64_Word type)
{
    for (size_t i = 0; i < object->dlpi_phnum; i++)
        if (object->dlpi_phdr[i].p_type == type)
            return &object->dlpi_phdr[i];
    return NULL;
}

/* Returns the value of an entry of the object's dynamic section, or 0 if there is none. */
static uintptr_t get_dynamic_value(const struct dl_phdr_info *object, Elf64_Sxword tag)
{
    const Elf64_Phdr *segment = find_segment(object, PT_DYNAMIC);
    const Elf64_Dyn *entry = segment ? (const Elf64_Dyn *)(object->dlpi_addr + segment->p_vaddr) : NULL;
    for (; entry && entry->d_tag != DT_NULL; entry++)
        if (entry->d_tag == tag)
            return entry->d_un.d_val;
    return 0;
}

/* Returns the table to which such an entry points, or NULL. Only some dynamic linkers add the object's address. */
static const void *get_dynamic_table(const struct dl_phdr_info *object, Elf64_Sxword tag)
{
    const uintptr_t value = get_dynamic_value(object, tag);
    return (const void *)(value && value < object->dlpi_addr ? object->dlpi_addr + value : value);
}

/* The dynamic linker makes the whole pages of the RELRO segment read-only, and so they are again afterwards. */
static void bind_slot(const struct dl_phdr_info *object, uintptr_t slot)
{
    const Elf64_Phdr *relro = find_segment(object, PT_GNU_RELRO);
    const uintptr_t relro_begin = relro ? object->dlpi_addr + relro->p_vaddr : 0;
    const bool is_protected = relro && slot >= relro_begin && slot < round_down_to_page(relro_begin + relro->p_memsz);
    void *page = (void *)round_down_to_page(slot);
    if (is_protected && mprotect(page, (size_t)getpagesize(), PROT_READ | PROT_WRITE) != 0)
        return;
    *(uintptr_t *)slot = (uintptr_t)kap_sparse_memset;
    if (is_protected)
        (void)mprotect(page, (size_t)getpagesize(), PROT_READ);
}

/* Binds the slots for memset() in one table of relocations, whose address and size have these tags. */
static void bind_relocations(const struct dl_phdr_info *object, Elf64_Sxword table_tag, Elf64_Sxword size_tag)
{
    const Elf64_Sym *symbols = get_dynamic_table(object, DT_SYMTAB);
    const char *names = get_dynamic_table(object, DT_STRTAB);
    const Elf64_Rela *relocations = get_dynamic_table(object, table_tag);
    const size_t n = symbols && names && relocations ? get_dynamic_value(object, size_tag) / sizeof *relocations : 0;
    for (size_t i = 0; i < n; i++)
        if (strcmp(names + symbols[ELF64_R_SYM(relocations[i].r_info)].st_name, "memset") == 0)
            bind_slot(object, object->dlpi_addr + relocations[i].r_offset);
}

/* The callback of dl_iterate_phdr(). A library that is compiled with -fno-plt has its slots in the second table. */
static int bind_if_library(struct dl_phdr_info *object, size_t size, void *ctx)
{
    if (!strstr(object->dlpi_name, "/libmicrohttpd.so"))
        return 0;
    if (get_dynamic_value(object, DT_PLTREL) == DT_RELA)
        bind_relocations(object, DT_JMPREL, DT_PLTRELSZ);
    bind_relocations(object, DT_RELA, DT_RELASZ);
    return 1;
}

static void bind_library(void)
{
    (void)dl_iterate_phdr(bind_if_library, NULL);
}

void kap_sparse_buffers_enable(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, bind_library);
}
