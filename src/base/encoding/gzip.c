/* Implements the gzip streams of base/encoding/gzip.h with Intel's ISA-L library. zlib is only used to parse gzip
 * headers that have optional fields or arrive in parts. A small member that has arrived whole is read by libdeflate,
 * because ISA-L builds large decoding tables that pay off only for long streams. */
#include "base/encoding/gzip.h"

#include "base/memory/mem.h"

#include <assert.h>
#include <endian.h>
#include <isa-l.h>
#include <libdeflate.h>
#include <zlib.h>

#define GZIP_WINDOW_BITS (15 + 16) /* zlib's windowBits: the largest window, and a gzip header. */
/* The compression level, the output space that is reserved at a time, and the most input that is passed to a library in
 * one call, since their lengths have 32 bits. */
enum { LEVEL = 1, OUTPUT_STEP_BYTES = 16384, PART_BYTES = 1 << 30 };

/* The size of a gzip header without optional fields, and the bit of zlib's `data_type` that is set after the header. */
enum { PLAIN_HEADER_BYTES = 10, AT_BLOCK = 128 };

struct kap_packer {
    struct isal_zstream z;
    struct kap_buf *out;
    /* ISA-L's work memory. It is allocated separately, because malloc() only caches blocks of up to 128 KiB. */
    uint8_t *tables;
};

struct kap_packer *kap_packer_new(struct kap_buf *out)
{
    struct kap_packer *p = kap_alloc(sizeof *p);
    isal_deflate_init(&p->z);
    p->z.level = LEVEL;
    p->z.level_buf = p->tables = kap_alloc(ISAL_DEF_LVL1_SMALL);
    p->z.level_buf_size = ISAL_DEF_LVL1_SMALL;
    p->z.gzip_flag = IGZIP_GZIP;
    p->out = out;
    return p;
}

/* Compresses one part of the input, and appends all output that is ready. `is_last` ends the stream. */
static void compress_part(struct kap_packer *p, struct kap_str part, bool is_last)
{
    p->z.next_in = (uint8_t *)(uintptr_t)part.p;
    p->z.avail_in = (uint32_t)part.n;
    p->z.end_of_stream = is_last;
    do {
        p->z.next_out = (uint8_t *)kap_buf_reserve(p->out, OUTPUT_STEP_BYTES);
        p->z.avail_out = OUTPUT_STEP_BYTES;
        (void)isal_deflate(&p->z); /* This fails only for invalid settings. */
        p->out->n += OUTPUT_STEP_BYTES - p->z.avail_out;
    } while (p->z.avail_out == 0);
}

void kap_packer_add(struct kap_packer *p, struct kap_str part)
{
    for (; part.n > PART_BYTES; part = kap_strn(part.p + PART_BYTES, part.n - PART_BYTES))
        compress_part(p, kap_strn(part.p, PART_BYTES), false);
    compress_part(p, part, false);
}

void kap_packer_end(struct kap_packer *p)
{
    compress_part(p, KAP_STR(""), true);
    kap_free(p->tables);
    kap_free(p);
}

void kap_gzip(struct kap_str from, struct kap_buf *to)
{
    struct kap_packer *p = kap_packer_new(to);
    kap_packer_add(p, from);
    kap_packer_end(p);
}

struct kap_unpacker {
    /* The first error, or NULL. Nothing more is read after an error. */
    const char *error;
    /* zlib's state for parsing a header. ISA-L 2.30 misreads a header with optional fields that arrives in parts, so
     * zlib reads those. */
    z_stream header;
    /* `header` is initialized, and has not reached the end of the header yet. */
    bool is_in_header;
    /* ISA-L's state for the compressed data. Its `block_state` is ISAL_BLOCK_FINISH between two gzip members. */
    struct inflate_state z;
};

struct kap_unpacker *kap_unpacker_new(void)
{
    struct kap_unpacker *u = kap_alloc(sizeof *u);
    u->error = NULL;
    u->is_in_header = false;
    u->z.block_state = ISAL_BLOCK_FINISH;
    return u;
}

void kap_unpacker_free(struct kap_unpacker *u)
{
    if (u && u->is_in_header)
        inflateEnd(&u->header);
    kap_free(u);
}

static bool has_plain_header(struct kap_str member)
{
    return member.n >= PLAIN_HEADER_BYTES && memcmp(member.p, "\x1f\x8b\x08\x00", 4) == 0;
}

/* Starts a gzip member (one of several concatenated streams). Skips a complete plain header, and prepares zlib for any
 * other. */
static void begin_member(struct kap_unpacker *u, struct kap_str *from)
{
    isal_inflate_init(&u->z);
    u->z.crc_flag = ISAL_GZIP_NO_HDR_VER;
    if (has_plain_header(*from)) {
        *from = kap_strn(from->p + PLAIN_HEADER_BYTES, from->n - PLAIN_HEADER_BYTES);
        return;
    }
    u->header = (z_stream){ 0 };
    u->is_in_header = inflateInit2(&u->header, GZIP_WINDOW_BITS) == Z_OK;
    if (!u->is_in_header)
        u->error = "gzip: out of memory";
}

/* Passes input to zlib until the header ends, and advances *from. */
static void read_header(struct kap_unpacker *u, struct kap_str *from)
{
    const uInt n = (uInt)KAP_MIN(from->n, (size_t)PART_BYTES);
    /* zlib needs an output pointer, but writes nothing because `avail_out` is 0. */
    u->header.next_in = u->header.next_out = (Bytef *)(uintptr_t)from->p;
    u->header.avail_in = n;
    if (inflate(&u->header, Z_BLOCK) != Z_OK)
        u->error = "gzip: invalid header";
    *from = kap_strn((const char *)u->header.next_in, from->n - (n - u->header.avail_in));
    u->is_in_header = !(u->header.data_type & AT_BLOCK);
    if (!u->is_in_header)
        inflateEnd(&u->header);
}

/* Decompresses the data after the header into `to`, and advances *from. Returns the number of bytes written. */
static size_t read_blocks(struct kap_unpacker *u, struct kap_str *from, char *to, size_t capacity)
{
    const uint32_t n = (uint32_t)KAP_MIN(from->n, (size_t)PART_BYTES);
    u->z.next_in = (uint8_t *)(uintptr_t)from->p;
    u->z.avail_in = n;
    u->z.next_out = (uint8_t *)to;
    u->z.avail_out = (uint32_t)capacity;
    if (isal_inflate(&u->z) != ISAL_DECOMP_OK) {
        u->error = "gzip: invalid checksum";
        return 0;
    }
    *from = kap_strn(from->p + (n - u->z.avail_in), from->n - (n - u->z.avail_in));
    return capacity - u->z.avail_out;
}

size_t kap_unpacker_read(struct kap_unpacker *u, struct kap_str *from, char *to, size_t capacity)
{
    assert(capacity <= UINT32_MAX);
    size_t n = 0;
    for (bool has_input = true; has_input && n < capacity && !u->error; has_input = from->n > 0) {
        if (!u->is_in_header && u->z.block_state != ISAL_BLOCK_FINISH)
            n += read_blocks(u, from, to + n, capacity - n);
        else if (from->n && u->is_in_header)
            read_header(u, from);
        else if (from->n)
            begin_member(u, from);
    }
    return n;
}

const char *kap_unpacker_get_error(const struct kap_unpacker *u)
{
    return u->error;
}

bool kap_unpacker_is_complete(const struct kap_unpacker *u)
{
    return !u->error && u->z.block_state == ISAL_BLOCK_FINISH;
}

size_t kap_gunzip_member(struct kap_str from, char *to, size_t capacity)
{
    uint32_t text_bytes;         /* A member ends with this number. */
    if (!has_plain_header(from)) /* libdeflate does not verify the optional checksum of a header. */
        return 0;
    memcpy(&text_bytes, from.p + from.n - sizeof text_bytes, sizeof text_bytes);
    struct libdeflate_decompressor *d = le32toh(text_bytes) <= capacity ? libdeflate_alloc_decompressor() : NULL;
    if (!d)
        return 0;
    size_t consumed = 0, written = 0;
    const enum libdeflate_result result = libdeflate_gzip_decompress_ex(d, from.p, from.n, to, capacity, &consumed,
                                                                        &written);
    libdeflate_free_decompressor(d);
    return result == LIBDEFLATE_SUCCESS && consumed == from.n ? written : 0;
}

bool kap_gunzip(struct kap_str from, size_t max_bytes, struct kap_buf *to)
{
    assert(to->max == 0);
    const size_t before = to->n;
    struct kap_unpacker *u = kap_unpacker_new();
    size_t total = 0;
    const bool has_input = from.n > 0;
    /* The buffer grows with the text, so a generous limit costs no memory. Reading stops one byte beyond it. */
    for (size_t n = 0, step = 0; n == step && total <= max_bytes; total += n) {
        step = KAP_MIN(max_bytes - total, (size_t)OUTPUT_STEP_BYTES - 1) + 1;
        n = kap_unpacker_read(u, &from, kap_buf_reserve(to, step), step);
        to->n += n;
    }
    const bool ok = has_input && total <= max_bytes && kap_unpacker_is_complete(u);
    kap_unpacker_free(u);
    to->n = ok ? to->n : before;
    to->p[to->n] = '\0';
    return ok;
}
