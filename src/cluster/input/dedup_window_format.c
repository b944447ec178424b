/* Encodes and decodes a dedup window (dedup_window.h), the hashes of the cluster's recent points, for the disk and for
 * other members. The structs of dedup_window_impl.h are written as they are in memory: blocks of hashes, notes with the
 * counts of repeated points, and the newest time of each series. The index is not written, as it is rebuilt on demand.
 * Format 1 is only read.
 *
 *   format 1  head, block..., (newest time, 24 bytes about its intervals)...
 *   format 2  MAGIC, padding, head, block..., (number of a block's notes, note...)..., newest time... */
#include "cluster/input/dedup_window_impl.h"

#include "base/memory/mem.h"

#define MAGIC KAP_STR("known 2\n")

enum { FORMAT_1_INTERVAL_BYTES = 24 }; /* In format 1, these bytes follow each newest time. They are skipped. */
enum { PADDING_WORDS = 3 }; /* In format 2, these words precede the head. They are written as 0, and skipped. */

void kap_dedup_window_write(const struct kap_dedup_window *k, struct kap_buf *out)
{
    static const uint64_t padding[PADDING_WORDS];
    struct head head = k->head;
    head.nblocks = k->nblocks;
    head.nnewest = k->newest_times.n;
    head.newest_cap = k->newest_times.cap;
    kap_buf_add(out, MAGIC);
    kap_buf_addn(out, padding, sizeof padding);
    kap_buf_addn(out, &head, sizeof head);
    for (size_t i = 0; i < k->nblocks; i++)
        kap_buf_addn(out, k->blocks[i], offsetof(struct record_block, hash) + k->blocks[i]->n * sizeof(uint64_t));
    for (size_t i = 0; i < k->nblocks; i++) {
        const uint64_t n = k->blocks[i]->nnotes;
        kap_buf_addn(out, &n, sizeof n);
        if (n)
            kap_buf_addn(out, k->blocks[i]->notes, n * sizeof(struct note));
    }
    for (size_t i = 0; i < k->newest_times.n; i++)
        kap_buf_addn(out, &k->newest_times.v[i], sizeof *k->newest_times.v);
}

/* Copies `n` bytes from the front of `from`, and consumes them. Returns false if there are too few. */
static bool read_bytes(struct kap_str *from, void *to, size_t n)
{
    if (from->n < n)
        return false;
    memcpy(to, from->p, n);
    *from = kap_strn(from->p + n, from->n - n);
    return true;
}

/* Reads the blocks, and checks that their records are consecutive. Like the following functions, it returns false if
 * the bytes are damaged. */
static bool read_blocks(struct kap_dedup_window *k, struct kap_str *from)
{
    while (k->nblocks < k->head.nblocks) {
        struct record_block *p = dedup_window_add_block(k);
        const bool is_last = k->nblocks == k->head.nblocks;
        if (!read_bytes(from, p, offsetof(struct record_block, hash)) || p->n > BLOCK_RECORDS ||
            (!is_last && p->n < BLOCK_RECORDS) || p->first != k->blocks[0]->first + (k->nblocks - 1) * BLOCK_RECORDS ||
            (is_last && p->first + p->n != k->head.next) || !read_bytes(from, p->hash, p->n * sizeof *p->hash))
            return false;
        p->indexed = 0;
    }
    return true;
}

static bool read_notes(struct kap_dedup_window *k, struct kap_str *from)
{
    for (size_t i = 0; i < k->nblocks; i++) {
        struct record_block *p = k->blocks[i];
        uint64_t n;
        if (!read_bytes(from, &n, sizeof n) || n > p->n)
            return false;
        p->notes = n ? KAP_ARRAY(struct note, n) : NULL;
        p->nnotes = p->notes_cap = n;
        if (n && !read_bytes(from, p->notes, n * sizeof *p->notes))
            return false;
    }
    return true;
}

/* Reads the table of newest times, which is all that is left of the bytes. Each element takes `size` bytes. */
static bool read_newest_times(struct kap_dedup_window *k, struct kap_str from, size_t size)
{
    const size_t n = from.n / size;
    if (from.n % size || n != k->head.nnewest || n > k->head.newest_cap ||
        k->head.newest_cap > 2 * (n + POINTS_PER_CHUNK))
        return false;
    KAP_AUTO_FREE struct kap_newest_time *v = KAP_ARRAY(struct kap_newest_time, n + 1);
    for (size_t i = 0; i < n; i++)
        memcpy(&v[i], from.p + i * size, sizeof *v);
    kap_newest_times_set(&k->newest_times, v, n, k->head.newest_cap);
    return k->newest_times.n == n; /* It is lower if a series is listed twice. */
}

static bool read_format_1(struct kap_dedup_window *k, struct kap_str bytes)
{
    if (!read_bytes(&bytes, &k->head, sizeof k->head))
        return false;
    k->head.forgotten_ns = INT64_MIN;
    return read_blocks(k, &bytes) &&
           read_newest_times(k, bytes, sizeof(struct kap_newest_time) + FORMAT_1_INTERVAL_BYTES);
}

static bool read_format_2(struct kap_dedup_window *k, struct kap_str bytes)
{
    uint64_t padding[PADDING_WORDS];
    return read_bytes(&bytes, padding, sizeof padding) && read_bytes(&bytes, &k->head, sizeof k->head) &&
           read_blocks(k, &bytes) && read_notes(k, &bytes) &&
           read_newest_times(k, bytes, sizeof(struct kap_newest_time));
}

struct kap_dedup_window *kap_dedup_window_read(struct kap_str bytes)
{
    struct kap_dedup_window *k = KAP_NEW(struct kap_dedup_window);
    if (kap_str_has_prefix(bytes, MAGIC) ? read_format_2(k, kap_strn(bytes.p + MAGIC.n, bytes.n - MAGIC.n))
                                         : read_format_1(k, bytes))
        return k;
    kap_dedup_window_free(k);
    return NULL;
}
