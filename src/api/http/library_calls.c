/* Implements library_calls.h. A shared object calls other objects through slots that the dynamic linker fills. This
 * file finds libmicrohttpd's slot for a function in its table of relocations, and stores another address there. */
#include "api/http/library_calls.h"

#include <link.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

struct binding {
    const char *name;
    uintptr_t function;
};

static uintptr_t round_down_to_page(uintptr_t address)
{
    return address - address % (uintptr_t)getpagesize();
}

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
static void bind_slot(const struct dl_phdr_info *object, uintptr_t slot, uintptr_t function)
{
    const Elf64_Phdr *relro = find_segment(object, PT_GNU_RELRO);
    const uintptr_t relro_begin = relro ? object->dlpi_addr + relro->p_vaddr : 0;
    const bool is_protected = relro && slot >= relro_begin && slot < round_down_to_page(relro_begin + relro->p_memsz);
    void *page = (void *)round_down_to_page(slot);
    if (is_protected && mprotect(page, (size_t)getpagesize(), PROT_READ | PROT_WRITE) != 0)
        return;
    *(uintptr_t *)slot = function;
    if (is_protected)
        (void)mprotect(page, (size_t)getpagesize(), PROT_READ);
}

/* Binds the slots for the function in one table of relocations, whose address and size have these tags. */
static void bind_relocations(const struct dl_phdr_info *object, Elf64_Sxword table_tag, Elf64_Sxword size_tag,
                             const struct binding *b)
{
    const Elf64_Sym *symbols = get_dynamic_table(object, DT_SYMTAB);
    const char *names = get_dynamic_table(object, DT_STRTAB);
    const Elf64_Rela *relocations = get_dynamic_table(object, table_tag);
    const size_t n = symbols && names && relocations ? get_dynamic_value(object, size_tag) / sizeof *relocations : 0;
    for (size_t i = 0; i < n; i++)
        if (strcmp(names + symbols[ELF64_R_SYM(relocations[i].r_info)].st_name, b->name) == 0)
            bind_slot(object, object->dlpi_addr + relocations[i].r_offset, b->function);
}

/* The callback of dl_iterate_phdr(). A library that is compiled with -fno-plt has its slots in the second table. */
static int bind_if_library(struct dl_phdr_info *object, size_t size, void *ctx)
{
    if (!strstr(object->dlpi_name, "/libmicrohttpd.so"))
        return 0;
    if (get_dynamic_value(object, DT_PLTREL) == DT_RELA)
        bind_relocations(object, DT_JMPREL, DT_PLTRELSZ, ctx);
    bind_relocations(object, DT_RELA, DT_RELASZ, ctx);
    return 1;
}

void kap_library_call_bind(const char *name, uintptr_t function)
{
    (void)dl_iterate_phdr(bind_if_library, &(struct binding){ name, function });
}
