/* The known points as bytes. Their structs are written as they are in memory.
 *
 *   format 1  head, piece..., (stream, 24 bytes about its intervals)...
 *   format 2  MAGIC, versions, head, piece..., (number of a piece's notes, note...)..., stream... */
#include "cluster/input/dedup_window_impl.h"

#include "base/mem.h"

#define MAGIC KAP_STR("known 2\n")

enum { FORMAT_1_INTERVAL_BYTES = 24 }; /* In format 1, these bytes follow each stream. They are skipped. */

void kap_dedup_window_write(const struct kap_dedup_window *k, struct kap_buf *out)
{
    struct head head = k->is;
    head.npieces = k->npieces;
    head.nstreams = k->streams.n;
    head.streams_cap = k->streams.cap;
    kap_buf_add(out, MAGIC);
    kap_buf_addn(out, &k->versions, sizeof k->versions);
    kap_buf_addn(out, &head, sizeof head);
    for (size_t i = 0; i < k->npieces; i++)
        kap_buf_addn(out, k->pieces[i], offsetof(struct records, hash) + k->pieces[i]->n * sizeof(uint64_t));
    for (size_t i = 0; i < k->npieces; i++) {
        const uint64_t n = k->pieces[i]->nnotes;
        kap_buf_addn(out, &n, sizeof n);
        if (n)
            kap_buf_addn(out, k->pieces[i]->notes, n * sizeof(struct note));
    }
    for (size_t i = 0; i < k->streams.n; i++)
        kap_buf_addn(out, &k->streams.v[i], sizeof *k->streams.v);
}

static bool take(struct kap_str *from, void *to, size_t n)
{
    if (from->n < n)
        return false;
    memcpy(to, from->p, n);
    *from = kap_strn(from->p + n, from->n - n);
    return true;
}

static bool read_pieces(struct kap_dedup_window *k, struct kap_str *from)
{
    while (k->npieces < k->is.npieces) {
        struct records *p = known_add_piece(k);
        const bool is_last = k->npieces == k->is.npieces;
        if (!take(from, p, offsetof(struct records, hash)) || p->n > RECORDS || (!is_last && p->n < RECORDS) ||
            p->first != k->pieces[0]->first + (k->npieces - 1) * RECORDS ||
            (is_last && p->first + p->n != k->is.next) || !take(from, p->hash, p->n * sizeof *p->hash))
            return false;
        p->indexed = 0;
    }
    return true;
}

static bool read_notes(struct kap_dedup_window *k, struct kap_str *from)
{
    for (size_t i = 0; i < k->npieces; i++) {
        struct records *p = k->pieces[i];
        uint64_t n;
        if (!take(from, &n, sizeof n) || n > p->n)
            return false;
        p->notes = n ? KAP_ARRAY(struct note, n) : NULL;
        p->nnotes = p->notes_cap = n;
        if (n && !take(from, p->notes, n * sizeof *p->notes))
            return false;
    }
    return true;
}

static bool read_streams(struct kap_dedup_window *k, struct kap_str from, size_t size)
{
    const size_t n = from.n / size;
    if (from.n % size || n != k->is.nstreams || n > k->is.streams_cap || k->is.streams_cap > 2 * (n + AT_A_TIME))
        return false;
    KAP_AUTO_FREE struct kap_newest_time *v = KAP_ARRAY(struct kap_newest_time, n + 1);
    for (size_t i = 0; i < n; i++)
        memcpy(&v[i], from.p + i * size, sizeof *v);
    kap_newest_times_set(&k->streams, v, n, k->is.streams_cap);
    return true;
}

static bool read_format_1(struct kap_dedup_window *k, struct kap_str bytes)
{
    if (!take(&bytes, &k->is, sizeof k->is))
        return false;
    k->versions.end[KAP_HASH_FORMER] = k->is.next;
    k->is.forgotten_ns = INT64_MIN;
    return read_pieces(k, &bytes) && read_streams(k, bytes, sizeof(struct kap_newest_time) + FORMAT_1_INTERVAL_BYTES);
}

static bool read_format_2(struct kap_dedup_window *k, struct kap_str bytes)
{
    return take(&bytes, &k->versions, sizeof k->versions) && take(&bytes, &k->is, sizeof k->is) &&
           read_pieces(k, &bytes) && read_notes(k, &bytes) && read_streams(k, bytes, sizeof(struct kap_newest_time));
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
