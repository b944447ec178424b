/* The trailer at the end of an entry of the replicated log. It carries the dedup markers, which say when the entry's
 * points count and when they are copies (dedup_markers.h), and for Kafka messages a bookmark, which says how far they
 * have been read.
 *
 *   trailer  [bookmark], markers, size of both (4 bytes), ID of the sending process (8),
 *            hash by which the write is quarantined if it crashes the server (8)
 *
 * The exported functions (internal/entries.h) read a trailer, add it when a write is proposed, and remove it when the
 * log returns the write. Meanwhile the write is in the list `proposed`, where cluster_input_flag_resent() and
 * cluster_input_note_entry() find it. Writes with the same digest (hash) that arrive together become one entry, so
 * cluster_input_add_trailer() changes the digest of a write that needs its own. */
#include "cluster/input/cluster_input_impl.h"

#include "base/memory/mem.h"

#define HAS_BOOKMARK (1u << 31) /* This bit of the size is set if there is a bookmark. */
enum {
    /* Size of the last three fields of a trailer. */
    FIXED_BYTES = 20,
    /* Equal writes of several members share one entry if they have at least this size. Only the member whose write was
     * left out then counts its points as copies. A smaller write always gets its own entry, so that every member can
     * explain what became of a line that somebody has sent by hand. */
    SHARED_BYTES = 256,
};

struct cluster_input_trailer cluster_input_read_trailer(struct kap_str bytes)
{
    if (bytes.n <= FIXED_BYTES || !(bytes.p[0] & CLUSTER_INPUT_TRAILER))
        return (struct cluster_input_trailer){ 0 };
    const char *fixed = bytes.p + bytes.n - FIXED_BYTES;
    const size_t n = KAP_MIN((size_t)(kap_le32_at(fixed) & ~HAS_BOOKMARK), bytes.n - FIXED_BYTES);
    struct kap_reader rest = { .in = kap_strn(fixed - n, n) };
    const struct kap_str bookmark = kap_le32_at(fixed) & HAS_BOOKMARK ? kap_get_bytes(&rest, "bookmark") : KAP_STR("");
    return (struct cluster_input_trailer){ n + FIXED_BYTES, rest.in, bookmark, kap_le64_at(fixed + 4),
                                           kap_le64_at(fixed + 12) };
}

void cluster_input_add_trailer(struct kap_cluster_input *input, struct cluster_input_write *w)
{
    if (w->points == 0)
        return;
    const struct kap_str markers = kap_buf_str(&w->markers.bytes);
    const bool is_shared = w->proposal.is_resubmitted || w->bytes.n >= SHARED_BYTES;
    w->bytes.p[0] |= CLUSTER_INPUT_TRAILER | (w->is_repeated ? CLUSTER_INPUT_RESENT : 0);
    const size_t begin = w->bytes.n;
    if (w->bookmark.n)
        kap_add_str(&w->bytes, kap_buf_str(&w->bookmark));
    kap_buf_add(&w->bytes, markers);
    kap_add_le32(&w->bytes, (uint32_t)(w->bytes.n - begin) | (w->bookmark.n ? HAS_BOOKMARK : 0));
    kap_add_le64(&w->bytes, input->process_id);
    kap_add_le64(&w->bytes, w->identity ? w->identity : w->proposal.digest);
    w->proposal.bytes = kap_buf_str(&w->bytes);
    w->proposal.digest ^= w->markers.has_unique ? kap_random_u64(&input->random)
                                                : kap_str_hash(markers) ^ (is_shared ? 0 : input->process_id);
    TAILQ_INSERT_TAIL(&input->proposed, w, link);
}

bool cluster_input_remove_trailer(struct kap_cluster_input *input, struct cluster_input_write *w)
{
    const size_t size = cluster_input_read_trailer(w->proposal.bytes).size;
    if (size == 0)
        return false;
    w->bytes.p[0] &= ~(CLUSTER_INPUT_TRAILER | CLUSTER_INPUT_RESENT);
    w->proposal.bytes.n = w->bytes.n -= size;
    TAILQ_REMOVE(&input->proposed, w, link);
    return true;
}

void cluster_input_flag_resent(struct kap_cluster_input *input)
{
    for (struct cluster_input_write *w = TAILQ_FIRST(&input->proposed); w; w = TAILQ_NEXT(w, link))
        w->bytes.p[0] |= CLUSTER_INPUT_RESENT;
}

void cluster_input_note_entry(struct kap_cluster_input *input, const struct kap_replog_entry *e)
{
    struct cluster_input_write *w = cluster_input_read_trailer(e->bytes).sender == input->process_id
                                        ? TAILQ_FIRST(&input->proposed)
                                        : NULL;
    while (w && w->proposal.digest != e->digest)
        w = TAILQ_NEXT(w, link);
    if (w)
        w->has_entry = true;
}
