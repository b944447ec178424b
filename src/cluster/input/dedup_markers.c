/* The run-length encoding of dedup markers (dedup_markers.h). A run of default markers is written only when another
 * marker follows it, so a typical entry needs no bytes for its markers. */
#include "cluster/input/dedup_markers.h"

#include "base/data/binary.h"
#include "base/memory/mem.h"

static const struct kap_dedup_marker default_marker;

static bool are_equal(const struct kap_dedup_marker *a, const struct kap_dedup_marker *b)
{
    return a->kind == b->kind && a->earlier == b->earlier && a->origin == b->origin;
}

static void write_run(struct kap_buf *out, size_t n, const struct kap_dedup_marker *m)
{
    kap_add_u64(out, n);
    kap_add_u64(out, m->kind);
    kap_add_u64(out, m->earlier);
    kap_add_u64(out, m->origin);
}

void kap_dedup_markers_append(struct kap_dedup_marker_writer *w, const struct kap_dedup_marker *v, size_t n)
{
    w->pending_defaults += v ? 0 : n;
    for (size_t i = 0, end = 0; v && i < n; i = end) {
        while (end < n && are_equal(&v[end], &v[i]))
            end++;
        if (are_equal(&v[i], &default_marker)) {
            w->pending_defaults += end - i;
            continue;
        }
        if (w->pending_defaults)
            write_run(&w->bytes, w->pending_defaults, &default_marker);
        write_run(&w->bytes, end - i, &v[i]);
        w->pending_defaults = 0;
        w->has_unique |= kap_dedup_marker_always_counts(&v[i]);
    }
}

struct kap_dedup_marker *kap_dedup_markers_read(struct kap_str bytes, size_t n)
{
    if (bytes.n == 0 || n == 0)
        return NULL;
    struct kap_dedup_marker *v = KAP_ARRAY(struct kap_dedup_marker, n);
    struct kap_reader in = { .in = bytes };
    for (size_t i = 0; i < n;) {
        const uint64_t points = kap_get_u64(&in, "points"), kind = kap_get_u64(&in, "kind");
        const uint64_t earlier = kap_get_u64(&in, "number"), origin = kap_get_u64(&in, "origin");
        if (in.bad || kind >= KAP_DEDUP_MARKER_KINDS)
            break;
        for (const size_t end = i + KAP_MIN(points, n - i); i < end; i++)
            v[i] = (struct kap_dedup_marker){ (enum kap_dedup_marker_kind)kind, (uint32_t)earlier, (uint32_t)origin };
    }
    return v;
}
