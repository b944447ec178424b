/* Implements symbols.h. The names of static functions are not loaded with a program, so each lookup maps the ELF file
 * that contains the address, and searches its symbol tables. */
#include "server/crash/symbols.h"

#include "base/memory/mem.h"
#include "base/text/str.h"

#include <fcntl.h>
#include <link.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

typedef ElfW(Ehdr) elf_header;
typedef ElfW(Phdr) elf_segment;
typedef ElfW(Shdr) elf_section;
typedef ElfW(Sym) elf_symbol;

/* An address in the process. Once `path` is set, the address is relative to that file. */
struct location {
    uintptr_t address;
    const char *path;
};

/* The callback of dl_iterate_phdr(). Sets the location's path and returns 1 if `object` contains its address. */
static int locate_in_object(struct dl_phdr_info *object, size_t size, void *ctx)
{
    struct location *location = ctx;
    const uintptr_t relative = location->address - object->dlpi_addr;
    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        const elf_segment *segment = &object->dlpi_phdr[i];
        if (segment->p_type == PT_LOAD && relative - segment->p_vaddr < segment->p_memsz) {
            *location = (struct location){ relative, object->dlpi_name[0] ? object->dlpi_name : "/proc/self/exe" };
            return 1;
        }
    }
    return 0;
}

/* Returns a pointer to a range of the file, or NULL if the file is too short. */
static const void *get_range(struct kap_str file, size_t offset, size_t n)
{
    return offset <= file.n && n <= file.n - offset ? file.p + offset : NULL;
}

static bool search_table(struct kap_str file, const elf_section *table, const elf_section *strings, uintptr_t address,
                         struct kap_function_symbol *ret)
{
    const elf_symbol *symbols = get_range(file, table->sh_offset, table->sh_size);
    const char *names = get_range(file, strings->sh_offset, strings->sh_size);
    for (size_t i = 0; symbols && names && i < table->sh_size / sizeof *symbols; i++) {
        const elf_symbol *s = &symbols[i];
        if (ELF64_ST_TYPE(s->st_info) != STT_FUNC || address - s->st_value >= s->st_size ||
            s->st_name >= strings->sh_size)
            continue;
        const size_t max_bytes = KAP_MIN(sizeof ret->name - 1, strings->sh_size - s->st_name);
        snprintf(ret->name, sizeof ret->name, "%.*s", (int)max_bytes, names + s->st_name);
        ret->offset_bytes = address - s->st_value;
        return true;
    }
    return false;
}

static bool search_file(struct kap_str file, uintptr_t address, struct kap_function_symbol *ret)
{
    const elf_header *header = get_range(file, 0, sizeof(elf_header));
    if (!header)
        return false;
    const elf_section *sections = get_range(file, header->e_shoff, header->e_shnum * sizeof(elf_section));
    for (size_t i = 0; sections && i < header->e_shnum; i++) {
        const elf_section *s = &sections[i];
        if ((s->sh_type == SHT_SYMTAB || s->sh_type == SHT_DYNSYM) && s->sh_link < header->e_shnum &&
            search_table(file, s, &sections[s->sh_link], address, ret))
            return true;
    }
    return false;
}

bool kap_symbols_find_function(uintptr_t address, struct kap_function_symbol *ret)
{
    struct location location = { address, NULL };
    (void)dl_iterate_phdr(locate_in_object, &location);
    const int fd = location.path ? open(location.path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return false;
    struct stat status;
    const size_t size = fstat(fd, &status) == 0 ? (size_t)status.st_size : 0;
    void *bytes = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    close(fd);
    if (bytes == MAP_FAILED)
        return false;
    const bool is_found = search_file(kap_strn(bytes, size), location.address, ret);
    munmap(bytes, size);
    return is_found;
}
