/* Reads the records of a damaged SQLite database without SQLite (storage/salvage.h). It overlays the database with the
 * intact frames of its write-ahead log, and then decodes the cells of every b-tree page that is not free, without
 * following the trees. Terms and offsets are those of https://www.sqlite.org/fileformat2.html. All numbers in the files
 * are big-endian.
 *
 *    log header    magic (0), restart count (12), salt (16), checksum (24)
 *    frame header  page number (0), nonzero for a commit (4), salt (8), checksum (16); the page follows */
#include "storage/salvage.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "storage/damage.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    /* SQLite's default page size, which all our databases use. */
    PAGE = 4096,
    /* A higher page number is taken as damage. */
    PAGES_MAX = 1 << 24,
    LOG_HEADER = 32,
    FRAME_HEADER = 24,
    FRAME = FRAME_HEADER + PAGE,
    /* The lowest bit is set if checksums read words as big-endian. */
    LOG_MAGIC = 0x377f0682,
    /* Offsets in the database header: the first page of the free list, the schema version, and the reserved zero
     * bytes. */
    FIRST_FREE_AT = 32,
    USER_VERSION_AT = 60,
    RESERVED_AT = 72,
    /* The types of b-tree pages that contain records. */
    INTERIOR_INDEX = 2,
    LEAF_INDEX = 10,
    LEAF_TABLE = 13,
};

static uint32_t get32(const uint8_t *p)
{
    return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

static size_t get16(const uint8_t *p)
{
    return (size_t)p[0] << 8 | p[1];
}

static size_t get_file_size(int fd)
{
    struct stat st;
    return fd >= 0 && fstat(fd, &st) == 0 ? (size_t)st.st_size : 0;
}

/* Reads `n` bytes at offset `at`. Bytes that cannot be read, as after the end of the file or in a bad sector, become
 * zeros. */
static void read_at(int fd, size_t at, uint8_t *to, size_t n)
{
    const ssize_t got = fd >= 0 ? pread(fd, to, n, (off_t)at) : 0;
    const size_t filled = got > 0 ? (size_t)got : 0;
    memset(to + filled, 0, n - filled);
}

/* --- The write-ahead log --- */

struct log {
    int fd;
    bool is_damaged;
    struct frame {
        uint32_t page;
        /* File offset of the page's content. */
        size_t at;
        /* The intact frames up to the last commit. */
    } * frames;
    size_t n, cap;
};

/* Continues SQLite's checksum for the write-ahead log over `n` bytes. */
static void add_to_sum(uint32_t sum[2], const uint8_t *p, size_t n, bool is_big_endian)
{
    for (size_t i = 0; i < n; i += 8) {
        const uint32_t a = get32(p + i), b = get32(p + i + 4);
        sum[0] += (is_big_endian ? a : __builtin_bswap32(a)) + sum[1];
        sum[1] += (is_big_endian ? b : __builtin_bswap32(b)) + sum[0];
    }
}

static bool sum_equals(const uint32_t sum[2], const uint8_t *stored)
{
    return sum[0] == get32(stored) && sum[1] == get32(stored + 4);
}

/* Returns whether a frame has a valid page number and checksum. Its checksum continues the one stored before it, so a
 * frame can be checked even after a damaged one. */
static bool is_intact(const uint8_t *frame, const uint8_t *sum_before, bool is_big_endian)
{
    uint32_t sum[2] = { get32(sum_before), get32(sum_before + 4) };
    add_to_sum(sum, frame, 8, is_big_endian);
    add_to_sum(sum, frame + FRAME_HEADER, PAGE, is_big_endian);
    return get32(frame) != 0 && get32(frame) < PAGES_MAX && sum_equals(sum, frame + 16);
}

/* Returns whether a frame is left over from before a restart of the log. SQLite reuses the file from its beginning, so
 * such frames may follow the current ones. It counts the restarts in the header, and adds one to the first half of the
 * salt each time. */
static bool is_left_over(const uint8_t *frame, const uint8_t *header)
{
    const uint32_t age = get32(header + 16) - get32(frame + 8);
    return age > 0 && age <= get32(header + 12);
}

/* Returns whether a frame that does not continue the log is evidence of damage. It is not if it is left over, or
 * belongs to a transaction that a crash kept from committing. In a large transaction, SQLite first writes zeros for the
 * salt and checksum, even in the last frame. */
static bool shows_damage(const uint8_t *frame, const uint8_t *header)
{
    static const uint8_t zeros[16];
    if (get32(frame) == 0)
        return true;
    if (is_left_over(frame, header) || memcmp(frame + 8, zeros, 16) == 0)
        return false;
    return get32(frame + 4) != 0 || memcmp(frame + 8, zeros, 8) == 0;
}

/* Collects the intact, committed frames of a log of `size` bytes, and decides whether it is damaged. If the header is
 * damaged, the first intact frame supplies the salt. */
static void read_frames(struct log *l, size_t size)
{
    uint8_t header[LOG_HEADER], frame[FRAME], salt[8], sum_before[8];
    uint32_t sum[2] = { 0, 0 };
    read_at(l->fd, 0, header, sizeof header);
    const bool has_magic = (get32(header) & ~1u) == LOG_MAGIC;
    const bool is_big_endian = has_magic ? get32(header) & 1 : __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__;
    add_to_sum(sum, header, 24, is_big_endian);
    bool has_salt = has_magic && sum_equals(sum, header + 24), has_gap = false;
    l->is_damaged = !has_salt;
    memcpy(salt, header + 16, sizeof salt);
    memcpy(sum_before, header + 24, sizeof sum_before);
    size_t committed = 0, at = LOG_HEADER;
    for (; at + FRAME <= size; at += FRAME) {
        read_at(l->fd, at, frame, sizeof frame);
        const bool intact = is_intact(frame, sum_before, is_big_endian), commits = get32(frame + 4) != 0;
        memcpy(sum_before, frame + 16, sizeof sum_before);
        if (intact && !has_salt)
            memcpy(salt, frame + 8, sizeof salt);
        has_salt = has_salt || intact;
        const bool is_current = memcmp(salt, frame + 8, sizeof salt) == 0;
        if (!intact || !is_current) {
            has_gap = true;
            l->is_damaged |= shows_damage(frame, header);
            continue;
        }
        KAP_GROW(l->frames, l->cap, l->n + 1);
        l->frames[l->n++] = (struct frame){ get32(frame), at + FRAME_HEADER };
        l->is_damaged |= commits && has_gap;
        committed = commits ? l->n : committed;
    }
    l->n = committed;
    /* An interrupted write ends after a frame header or at a page boundary of the file system. Any other partial frame
     * is damage. */
    l->is_damaged |= !has_gap && size > at && size - at != FRAME_HEADER && !kap_may_be_interrupted(size);
}

static struct log open_log(const char *path)
{
    KAP_AUTO_FREE char *name = kap_asprintf("%s-wal", path);
    struct log l = { .fd = open(name, O_RDONLY | O_CLOEXEC) };
    if (get_file_size(l.fd) > 0)
        read_frames(&l, get_file_size(l.fd));
    return l;
}

static void close_log(struct log *l)
{
    if (l->fd >= 0)
        close(l->fd);
    kap_free(l->frames);
}

bool kap_salvage_log_is_damaged(const char *path)
{
    struct log l = open_log(path);
    close_log(&l);
    return l.is_damaged;
}

/* --- Pages --- */

/* The database as its file and its write-ahead log show it together. */
struct image {
    int fd;
    struct log log;
    size_t npages;
    /* For each page number, the offset of its latest version in the log, or 0 if it is only in the database file. */
    size_t *log_offsets;
    /* For each page number, whether the page is on the free list. */
    bool *is_free;
};

static struct image open_image(const char *path)
{
    struct image im = { .fd = open(path, O_RDONLY | O_CLOEXEC), .log = open_log(path) };
    im.npages = (get_file_size(im.fd) + PAGE - 1) / PAGE;
    for (size_t i = 0; i < im.log.n; i++)
        im.npages = KAP_MAX(im.npages, (size_t)im.log.frames[i].page);
    im.log_offsets = KAP_ARRAY(size_t, im.npages + 1);
    im.is_free = KAP_ARRAY(bool, im.npages + 1);
    for (size_t i = 0; i < im.log.n; i++)
        im.log_offsets[im.log.frames[i].page] = im.log.frames[i].at;
    return im;
}

static void close_image(struct image *im)
{
    if (im->fd >= 0)
        close(im->fd);
    close_log(&im->log);
    kap_free(im->log_offsets);
    kap_free(im->is_free);
}

/* Reads the latest version of a page. Pages are numbered from 1. Returns false if there is no such page. */
static bool read_page(const struct image *im, size_t number, uint8_t to[PAGE])
{
    if (number == 0 || number > im->npages)
        return false;
    if (im->log_offsets[number])
        read_at(im->log.fd, im->log_offsets[number], to, PAGE);
    else
        read_at(im->fd, (number - 1) * PAGE, to, PAGE);
    return true;
}

static bool read_header(const struct image *im, uint8_t page[PAGE])
{
    return read_page(im, 1, page) && memcmp(page, "SQLite format 3", 16) == 0;
}

/* Marks the pages on the free list. They must be skipped, because they may still contain deleted rows. */
static void find_free_pages(struct image *im)
{
    uint8_t page[PAGE];
    size_t trunk = read_header(im, page) ? get32(page + FIRST_FREE_AT) : 0;
    for (; read_page(im, trunk, page) && !im->is_free[trunk] && get32(page + 4) <= PAGE / 4 - 2; trunk = get32(page)) {
        im->is_free[trunk] = true;
        for (size_t i = 0; i < get32(page + 4); i++)
            if (get32(page + 8 + 4 * i) <= im->npages)
                im->is_free[get32(page + 8 + 4 * i)] = true;
    }
}

/* --- Records --- */

/* A read cursor. `is_bad` is set when a varint is truncated. */
struct cursor {
    const uint8_t *p, *end;
    bool is_bad;
};

static uint64_t get_varint(struct cursor *b)
{
    uint64_t v = 0;
    for (int i = 0; b->p < b->end; i++) {
        const uint8_t c = *b->p++;
        if (i == 8)
            return v << 8 | c;
        v = v << 7 | (c & 0x7f);
        if (!(c & 0x80))
            return v;
    }
    b->is_bad = true;
    return 0;
}

/* Decodes one value of SQLite's serial type `type` from `body`. Returns false if it is invalid. A float counts as
 * invalid, because none of our tables has one. */
static bool read_value(uint64_t type, struct cursor *body, struct kap_db_value *ret)
{
    static const uint8_t int_bytes[] = { 0, 1, 2, 3, 4, 6, 8 };
    enum { FLOAT = 7, ZERO = 8, ONE = 9, FIRST_BLOB = 12 };
    const uint64_t n = type >= FIRST_BLOB ? (type - FIRST_BLOB) / 2 : type < FLOAT ? int_bytes[type] : 0;
    if (type == FLOAT || (type > ONE && type < FIRST_BLOB) || n > (uint64_t)(body->end - body->p))
        return false;
    const struct kap_str s = kap_strn((const char *)body->p, n);
    body->p += n;
    if (type == 0) {
        *ret = (struct kap_db_value){ .kind = KAP_DB_NULL };
    } else if (type >= FIRST_BLOB) {
        *ret = type % 2 ? kap_db_text(s) : kap_db_blob(s);
    } else if (type >= ZERO) {
        *ret = kap_db_int(type == ONE);
    } else {
        uint64_t v = s.p[0] & 0x80 ? UINT64_MAX : 0;
        for (size_t i = 0; i < n; i++)
            v = v << 8 | (uint8_t)s.p[i];
        *ret = kap_db_int((int64_t)v);
    }
    return true;
}

/* Decodes a record, which is a header with the serial types followed by the values. Returns false if it is
 * malformed. */
static bool read_record(struct kap_str payload, struct kap_salvaged_record *ret)
{
    const uint8_t *start = (const uint8_t *)payload.p;
    struct cursor types = { .p = start, .end = start + payload.n };
    const uint64_t header_bytes = get_varint(&types);
    if (types.is_bad || header_bytes > payload.n)
        return false;
    struct cursor body = { .p = start + header_bytes, .end = types.end };
    for (types.end = body.p; types.p < types.end; ret->n++)
        if (ret->n == KAP_SALVAGE_COLUMNS || !read_value(get_varint(&types), &body, &ret->values[ret->n]))
            return false;
    return !types.is_bad && body.p == body.end;
}

/* Returns how many of a record's `n` bytes are stored in its cell, by SQLite's formula. The rest is in a chain of
 * overflow pages. */
static size_t count_local_bytes(uint64_t n, bool has_rowid)
{
    const size_t most = has_rowid ? PAGE - 35 : (PAGE - 12) * 64 / 255 - 23, least = (PAGE - 12) * 32 / 255 - 23;
    if (n <= most)
        return n;
    const size_t rest = least + (n - least) % (PAGE - 4);
    return rest <= most ? rest : least;
}

/* Collects the record of a cell and its overflow pages in `payload`, and decodes it. Returns false if it is
 * malformed. */
static bool read_cell(const struct image *im, struct cursor cell, struct kap_buf *payload,
                      struct kap_salvaged_record *ret)
{
    const uint64_t n = get_varint(&cell);
    ret->rowid = ret->has_rowid ? (int64_t)get_varint(&cell) : 0;
    const size_t local = count_local_bytes(n, ret->has_rowid);
    if (cell.is_bad || n == 0 || n / PAGE > im->npages || local + (local < n ? 4 : 0) > (size_t)(cell.end - cell.p))
        return false;
    kap_buf_reset(payload);
    kap_buf_addn(payload, cell.p, local);
    uint8_t page[PAGE];
    for (size_t next = local < n ? get32(cell.p + local) : 0; payload->n < n; next = get32(page)) {
        if (payload->failed || !read_page(im, next, page))
            return false;
        kap_buf_addn(payload, page + 4, KAP_MIN(n - payload->n, (size_t)PAGE - 4));
    }
    return read_record(kap_buf_str(payload), ret);
}

/* The header has no checksum. But damage that begins in the last byte of the version, and so leaves a plausible number,
 * usually also reaches the reserved zero bytes after it, so these are checked. */
uint32_t kap_salvage_version(const char *path)
{
    static const uint8_t reserved[20];
    uint8_t page[PAGE];
    struct image im = open_image(path);
    const bool has_header = read_header(&im, page) && memcmp(page + RESERVED_AT, reserved, sizeof reserved) == 0;
    close_image(&im);
    return has_header ? get32(page + USER_VERSION_AT) : 0;
}

void kap_salvage_read(const char *path, void (*fn)(void *ctx, const struct kap_salvaged_record *record), void *ctx)
{
    uint8_t page[PAGE];
    KAP_AUTO_BUF struct kap_buf payload = { 0 };
    struct image im = open_image(path);
    find_free_pages(&im);
    for (size_t number = 2; read_page(&im, number, page); number++) { /* Page 1 has only the schema. */
        if (im.is_free[number] || (page[0] != INTERIOR_INDEX && page[0] != LEAF_INDEX && page[0] != LEAF_TABLE))
            continue;
        const size_t child_bytes = page[0] == INTERIOR_INDEX ? 4 : 0, pointers = 8 + child_bytes;
        for (size_t i = 0; i < get16(page + 3) && pointers + 2 * i + 2 <= PAGE; i++) {
            const size_t at = get16(page + pointers + 2 * i) + child_bytes;
            struct kap_salvaged_record record = { .has_rowid = page[0] == LEAF_TABLE };
            if (at > pointers && at < PAGE &&
                read_cell(&im, (struct cursor){ .p = page + at, .end = page + PAGE }, &payload, &record))
                fn(ctx, &record);
        }
    }
    close_image(&im);
}
