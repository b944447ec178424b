/* Implements the file names and the reader for the segments of a segmented log (storage/segment.h). The reader buffers
 * a window of the file. In a format whose records are independent, it skips damage by searching for the next intact
 * record. */
#include "storage/segment.h"

#include "base/memory/mem.h"
#include "base/system/files.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_AHEAD_BYTES = 8 << 10 }; /* Bytes that are read ahead beyond those requested. */
enum { PAGE_BYTES = 4096 };

/* --- File names --- */

char *kap_segment_path(const struct kap_segment_format *f, const char *folder, uint64_t number, bool is_sealed)
{
    return kap_asprintf(f->is_hex ? "%s/%016llx%s" : "%s/%08llu%s", folder, (unsigned long long)number,
                        is_sealed ? f->sealed_suffix : f->suffix);
}

static int compare_numbers(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

uint64_t *kap_segment_list(const struct kap_segment_format *f, const char *folder, size_t *ret_n)
{
    size_t found = 0, cap = 1;
    *ret_n = 0;
    DIR *dir = opendir(folder);
    if (!dir)
        return NULL;
    uint64_t *v = KAP_ARRAY(uint64_t, cap);
    for (const struct dirent *e; (e = readdir(dir));) {
        char *end;
        KAP_GROW(v, cap, found + 1);
        v[found] = strtoull(e->d_name, &end, f->is_hex ? 16 : 10);
        found += end == e->d_name + (f->is_hex ? 16 : 8) &&
                 (strcmp(end, f->suffix) == 0 || (f->sealed_suffix && strcmp(end, f->sealed_suffix) == 0));
    }
    closedir(dir);
    qsort(v, found, sizeof *v, compare_numbers);
    for (size_t i = 0; i < found; i++) /* A file that is being renamed may be listed under both names. */
        if (i == 0 || v[i] != v[i - 1])
            v[(*ret_n)++] = v[i];
    return v;
}

void kap_segment_remove(const struct kap_segment_format *f, const char *folder, uint64_t number)
{
    for (int is_sealed = 0; is_sealed < (f->sealed_suffix ? 2 : 1); is_sealed++) {
        KAP_AUTO_FREE char *path = kap_segment_path(f, folder, number, is_sealed);
        (void)unlink(path);
    }
}

/* The unsealed name is tried first, so that a segment that is being sealed at this moment is not missed. */
int kap_segment_open_file(const struct kap_segment_format *f, const char *folder, uint64_t number, int flags,
                          bool *ret_is_sealed)
{
    int fd = -1;
    for (int is_sealed = 0; fd < 0 && is_sealed < (f->sealed_suffix ? 2 : 1); is_sealed++) {
        KAP_AUTO_FREE char *path = kap_segment_path(f, folder, number, is_sealed);
        fd = open(path, flags | O_CLOEXEC);
        *ret_is_sealed = is_sealed;
    }
    return fd;
}

/* --- Reading --- */

struct kap_str kap_segment_bytes(struct kap_segment_reader *r, uint64_t at, size_t n)
{
    if (at < r->bytes && (at < r->window_at || KAP_MIN(at + n, r->bytes) > r->window_at + r->window.n)) {
        const size_t wanted = (size_t)KAP_MIN((uint64_t)n + READ_AHEAD_BYTES, r->bytes - at);
        r->has_failed |= !kap_read_at(r->fd, at, wanted, &r->window);
        r->window_at = at;
        if (r->window.n < wanted)
            r->bytes = at + r->window.n;
    }
    if (at >= r->bytes)
        return KAP_STR("");
    return kap_strn(kap_buf_str(&r->window).p + (at - r->window_at), (size_t)KAP_MIN((uint64_t)n, r->bytes - at));
}

/* Compares the start of a file, `found`, with the format's first line. The result tells whether it matches, is
 * truncated, differs only in the version, or is damaged. */
static enum kap_segment_end check_first_line(struct kap_str line, struct kap_str found)
{
    if (kap_str_has_prefix(found, line))
        return KAP_SEGMENT_CONTINUES;
    if (kap_str_has_prefix(line, found))
        return KAP_SEGMENT_IS_TORN;
    const size_t version = line.n - 2;
    size_t end = version;
    while (end < found.n && isdigit((unsigned char)found.p[end]))
        end++;
    const bool has_version = end > version && end < found.n && found.p[end] == '\n';
    return has_version && memcmp(found.p, line.p, version) == 0 ? KAP_SEGMENT_IS_FOREIGN : KAP_SEGMENT_IS_DAMAGED;
}

/* Returns whether `found` begins like `line`, but with a lower version. That is the digit before the newline. */
static bool is_earlier_version(struct kap_str line, struct kap_str found)
{
    const size_t version = line.n - 2;
    return found.n >= line.n && memcmp(found.p, line.p, version) == 0 && found.p[version] >= '1' &&
           found.p[version] < line.p[version] && found.p[version + 1] == '\n';
}

bool kap_segment_open(const struct kap_segment_format *f, const char *folder, uint64_t number,
                      struct kap_segment_reader *ret)
{
    const struct kap_str line = kap_str(f->first_line);
    struct stat st;
    *ret = (struct kap_segment_reader){ .number = number };
    ret->fd = kap_segment_open_file(f, folder, number, O_RDONLY, &ret->is_sealed);
    if (ret->fd < 0)
        return false;
    ret->format = f;
    ret->bytes = fstat(ret->fd, &st) == 0 ? (uint64_t)st.st_size : 0;
    const struct kap_str found = kap_segment_bytes(ret, 0, 2 * line.n);
    const bool is_former = f->reads_earlier_versions && is_earlier_version(line, found);
    ret->end = is_former ? KAP_SEGMENT_CONTINUES : check_first_line(line, found);
    ret->has_first_line = ret->end == KAP_SEGMENT_CONTINUES;
    ret->at = f->head_bytes ? f->head_bytes(ret) : ret->has_first_line ? line.n : 0;
    if (ret->end == KAP_SEGMENT_IS_DAMAGED && !f->is_ordered)
        ret->end = KAP_SEGMENT_CONTINUES;
    return true;
}

void kap_segment_close(struct kap_segment_reader *r)
{
    if (r->format)
        close(r->fd);
    r->format = NULL;
    kap_buf_done(&r->window);
}

void kap_segment_seek(struct kap_segment_reader *r, uint64_t at)
{
    if (r->format->is_ordered && !r->has_first_line)
        return;
    const bool exists = at <= r->bytes && (!r->has_first_line || at >= strlen(r->format->first_line));
    r->end = exists ? KAP_SEGMENT_CONTINUES : KAP_SEGMENT_IS_DAMAGED;
    r->at = exists ? at : r->at;
}

bool kap_segment_follow(struct kap_segment_reader *r)
{
    struct stat st;
    if (fstat(r->fd, &st) != 0 || (uint64_t)st.st_size <= r->bytes)
        return false;
    r->bytes = (uint64_t)st.st_size;
    kap_buf_reset(&r->window);
    kap_segment_seek(r, r->at);
    return true;
}

/* Reads the record at offset `at` without moving the reader. Returns KAP_SEGMENT_CONTINUES if it is intact, and
 * otherwise what was found there. */
static enum kap_segment_end read_record(struct kap_segment_reader *r, uint64_t at, struct kap_segment_record *ret)
{
    const struct kap_str head = kap_segment_bytes(r, at, r->format->record_head_bytes);
    if (head.n < r->format->record_head_bytes)
        return head.n ? KAP_SEGMENT_IS_TORN : KAP_SEGMENT_ENDS;
    *ret = r->format->describe(head.p);
    const size_t n = ret->bytes.n;
    if (ret->is_garbage)
        return KAP_SEGMENT_IS_DAMAGED;
    if (n > r->bytes - at)
        return KAP_SEGMENT_IS_TORN;
    ret->bytes = kap_segment_bytes(r, at, n);
    return ret->bytes.n == n && r->format->is_intact(ret->bytes) ? KAP_SEGMENT_CONTINUES : KAP_SEGMENT_IS_DAMAGED;
}

static bool is_rest_unwritten(struct kap_segment_reader *r)
{
    static const char zeros[PAGE_BYTES];
    if (r->at >= r->bytes || r->at / PAGE_BYTES != (r->bytes - 1) / PAGE_BYTES)
        return false;
    const struct kap_str rest = kap_segment_bytes(r, r->at, PAGE_BYTES);
    return memcmp(rest.p, zeros, rest.n) == 0;
}

bool kap_segment_next(struct kap_segment_reader *r, struct kap_segment_record *ret)
{
    if (r->end != KAP_SEGMENT_CONTINUES)
        return false;
    uint64_t at = r->at;
    r->end = read_record(r, at, ret);
    if (r->end != KAP_SEGMENT_CONTINUES && is_rest_unwritten(r)) {
        r->end = KAP_SEGMENT_IS_UNWRITTEN;
        return false;
    }
    /* The length in a damaged record cannot be trusted, so the search tries each following byte. */
    while (r->end != KAP_SEGMENT_CONTINUES && !r->format->is_ordered && ++at < r->bytes)
        if (read_record(r, at, ret) == KAP_SEGMENT_CONTINUES)
            r->end = KAP_SEGMENT_CONTINUES;
    if (r->end != KAP_SEGMENT_CONTINUES)
        return false;
    r->skipped += at - r->at;
    r->at = at + ret->bytes.n;
    return true;
}
