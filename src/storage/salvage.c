#include "storage/salvage.h"

#include "base/buf.h"
#include "base/mem.h"
#include "storage/damage.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    PAGE = 4096, /* SQLite's default, which all our databases have */
    PAGES_MAX = 1 << 24,
    LOG_HEADER = 32,
    FRAME_HEADER = 24,
    FRAME = FRAME_HEADER + PAGE,
    LOG_MAGIC = 0x377f0682, /* plus 1 if the checksums take words as big-endian */
    FIRST_FREE_AT = 32,
    USER_VERSION_AT = 60,
    RESERVED_AT = 72,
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

/* What cannot be read, as behind the end of the file or in a bad sector, becomes zeros. */
static void read_at(int fd, size_t at, uint8_t *to, size_t n)
{
    const ssize_t got = fd >= 0 ? pread(fd, to, n, (off_t)at) : 0;
    const size_t filled = got > 0 ? (size_t)got : 0;
    memset(to + filled, 0, n - filled);
}

/* ---- the write-ahead log ---- */

struct log {
    int fd;
    bool is_damaged;
    struct frame {
        uint32_t page;
        size_t at;
    } * frames; /* the intact ones, up to the last commit */
    size_t n, cap;
};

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

/* The checksum of a frame continues the one that is stored before it, so each frame can be checked by itself. */
static bool is_intact(const uint8_t *frame, const uint8_t *sum_before, bool is_big_endian)
{
    uint32_t sum[2] = { get32(sum_before), get32(sum_before + 4) };
    add_to_sum(sum, frame, 8, is_big_endian);
    add_to_sum(sum, frame + FRAME_HEADER, PAGE, is_big_endian);
    return get32(frame) != 0 && get32(frame) < PAGES_MAX && sum_equals(sum, frame + 16);
}

/* A log is written from its beginning again with another salt, so frames with an earlier salt may follow the last one. SQLite
 * counts these restarts in the header, and adds one to the first half of the salt each time. */
static bool is_left_over(const uint8_t *frame, const uint8_t *header)
{
    const uint32_t age = get32(header + 16) - get32(frame + 8);
    return age > 0 && age <= get32(header + 12);
}

/* Of a frame that does not continue the log. A crash may leave frames of a transaction that was not committed. In a large one
 * SQLite writes zeros for salt and checksum at first, also in the last frame. */
static bool shows_damage(const uint8_t *frame, const uint8_t *header)
{
    static const uint8_t zeros[16];
    if (get32(frame) == 0)
        return true;
    if (is_left_over(frame, header) || memcmp(frame + 8, zeros, 16) == 0)
        return false;
    return get32(frame + 4) != 0 || memcmp(frame + 8, zeros, 8) == 0;
}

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
    /* A write that was interrupted ends behind the header of a frame, or with a page of the file system. */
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

/* ---- pages ---- */

struct image {
    int fd;
    struct log log;
    size_t npages;
    size_t *log_offsets; /* by page number: where its latest version is; 0: in the database */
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

/* Free pages may still contain rows that were deleted. */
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

/* ---- records ---- */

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

/* No table of ours has a floating-point value. */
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

/* The part of a record that is in its cell. The rest is in a chain of overflow pages. */
static size_t count_local_bytes(uint64_t n, bool has_rowid)
{
    const size_t most = has_rowid ? PAGE - 35 : (PAGE - 12) * 64 / 255 - 23, least = (PAGE - 12) * 32 / 255 - 23;
    if (n <= most)
        return n;
    const size_t rest = least + (n - least) % (PAGE - 4);
    return rest <= most ? rest : least;
}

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

/* The header has no checksum. But damage that begins in the last byte of the version, and so leaves a likely number, reaches the
 * reserved bytes behind it. */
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
    for (size_t number = 2; read_page(&im, number, page); number++) { /* the first page has the schema */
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
