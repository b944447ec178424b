/* Decides which points of an entry of the replicated log are copies, by comparing their dedup markers with the dedup
 * window, which counts the cluster's recent points by their hashes. The exported functions (dedup_window.h) remove the
 * copies from a batch, with or without recording the other points, and select the points that another member lacks. A
 * batch is hashed in chunks, and compacted in place: the points that count move to its front.
 *
 * Terms:
 * - Plain hash: the hash of the whole point.
 * - Own key: a variant of that hash by which some points are compared instead. It leaves out a time that the server has
 *   assigned, or includes the kapacitorLoopback node that wrote the point.
 * - Number of a point: `earlier` in its marker, which is how many equal points the receiving member had before. The
 *   point is a copy if the window has counted more than that. Records of the window have consecutive numbers of their
 *   own. */
#include "cluster/input/dedup_window_impl.h"

#include "base/memory/mem.h"

/* A cursor over a batch, which is at one chunk of its points. The functions below take an index `i` within that
 * chunk. */
struct batch_chunk {
    struct kap_line_batch *b;
    const struct kap_dedup_window_entry *entry;
    /* Number of the first record that this entry adds. Records from here on do not make a point a copy, unless it has
     * an own key. */
    uint64_t first;
    /* Index of the chunk's first point in the batch, and the number of its points. */
    size_t at, n;
    /* Number of points of the batch that were kept so far. */
    size_t kept;
    /* The keys of the chunk's points, in an array of POINTS_PER_CHUNK. */
    struct kap_dedup_key *points;
};

/* Advances to the next chunk and hashes it. It is small enough for its hashes to stay in the processor's L1 cache. If
 * no points are left, it truncates the batch to the kept points, and returns false. */
static bool next_chunk(struct batch_chunk *p)
{
    p->at += p->n;
    p->n = KAP_MIN(p->b->n - p->at, (size_t)POINTS_PER_CHUNK);
    if (p->n == 0) {
        p->b->n = p->kept;
        return false;
    }
    struct kap_line_batch chunk = *p->b;
    chunk.points += p->at;
    chunk.n = p->n;
    kap_hash_points(&chunk, p->points);
    return true;
}

/* Keeps `n` points from index `i` on, by moving them and their markers behind those that were kept before. */
static void keep_points(struct batch_chunk *p, size_t i, size_t n)
{
    struct kap_dedup_marker *markers = p->entry->markers;
    if (p->kept != p->at + i) {
        memmove(p->b->points + p->kept, p->b->points + p->at + i, n * sizeof *p->b->points);
        if (markers)
            memmove(markers + p->kept, markers + p->at + i, n * sizeof *markers);
    }
    p->kept += n;
}

/* Returns the latest record of a point's plain hash. */
static struct kap_dedup_record find_point(struct kap_dedup_window *k, const struct batch_chunk *p, size_t i)
{
    if (i + FETCH_AHEAD < p->n)
        dedup_window_prefetch_slot(k, p->points[i + FETCH_AHEAD].hash);
    return kap_dedup_window_find(k, &p->points[i]);
}

static struct kap_dedup_marker get_marker(const struct batch_chunk *p, size_t i)
{
    return p->entry->markers ? p->entry->markers[p->at + i] : (struct kap_dedup_marker){ 0 };
}

/* Returns true if the point is a copy. `latest` is the latest record of its plain hash. */
static bool is_copy(struct kap_dedup_window *k, const struct batch_chunk *p, size_t i,
                    const struct kap_dedup_record *latest)
{
    const struct kap_dedup_marker m = get_marker(p, i);
    if (p->entry->is_counted || (kap_dedup_marker_always_counts(&m) && !p->entry->is_resent))
        return false;
    if (!kap_dedup_marker_has_own_key(&m))
        return latest->count > m.earlier && latest->number < p->first;
    /* A record that was restored from the points on disk has no own key, so it may stand for a point of any origin. */
    if (!latest->has_own_key && latest->count > (m.kind == KAP_DEDUP_MARKER_LOOPED ? m.earlier : 0))
        return true;
    const struct kap_dedup_key key = kap_hash_make_own_key(&p->points[i], &m);
    return kap_dedup_window_find(k, &key).count > m.earlier;
}

/* Records and keeps a point, unless it is a copy. A point with an own key is recorded under that key and under its
 * plain hash. */
static void add_point(struct kap_dedup_window *k, struct batch_chunk *p, size_t i)
{
    const struct kap_dedup_record latest = find_point(k, p, i);
    if (is_copy(k, p, i, &latest))
        return;
    const struct kap_dedup_key *point = &p->points[i];
    const struct kap_dedup_marker m = get_marker(p, i);
    struct kap_dedup_record record = { .position = p->entry->position,
                                       .count = m.earlier + 1,
                                       .has_own_key = kap_dedup_marker_has_own_key(&m) };
    if (record.has_own_key) {
        const struct kap_dedup_key key = kap_hash_make_own_key(point, &m);
        kap_dedup_window_put(k, &key, record);
    }
    record.count = KAP_MAX(latest.count, record.has_own_key ? 0 : m.earlier) + 1;
    kap_dedup_window_put(k, point, record);
    keep_points(p, i, 1);
}

/* Returns how many points at the start of the chunk may take the fast path, as their `earlier` is 0 and they have no
 * own key. */
static size_t count_plain(const struct batch_chunk *p)
{
    const struct kap_dedup_marker *markers = p->entry->markers;
    size_t n = markers ? 0 : p->n;
    while (n < p->n && markers[p->at + n].earlier == 0 && !kap_dedup_marker_has_own_key(&markers[p->at + n]))
        n++;
    return n;
}

static void add_chunk(struct kap_dedup_window *k, struct batch_chunk *p)
{
    for (size_t i = 0, plain = count_plain(p); i < p->n; i++) {
        if (i < plain) {
            const size_t newest = kap_dedup_window_put_newest(k, p->points + i, plain - i, p->entry->position);
            keep_points(p, i, newest);
            i += newest;
        }
        if (i < p->n)
            add_point(k, p, i);
    }
}

void kap_dedup_window_add(struct kap_dedup_window *k, struct kap_line_batch *b, const struct kap_dedup_window_entry *e)
{
    struct kap_dedup_key points[POINTS_PER_CHUNK];
    for (struct batch_chunk p = { b, e, k->head.next, .points = points }; next_chunk(&p);)
        add_chunk(k, &p);
}

void kap_dedup_window_remove_from(struct kap_dedup_window *k, struct kap_line_batch *b,
                                  const struct kap_dedup_window_entry *e)
{
    struct kap_dedup_key points[POINTS_PER_CHUNK];
    for (struct batch_chunk p = { b, e, UINT64_MAX, .points = points }; next_chunk(&p);) {
        for (size_t i = 0; i < p.n; i++) {
            const struct kap_dedup_record latest = find_point(k, &p, i);
            if (!is_copy(k, &p, i, &latest))
                keep_points(&p, i, 1);
        }
    }
}

/* Returns true if the member with the window `x->to` lacks the point, and sets the number in its marker. */
static bool pass_if_missing(struct kap_dedup_window_exchange *x, struct batch_chunk *p, size_t i)
{
    const uint32_t received = find_point(x->to, p, i).count;
    const uint32_t counted = find_point(x->from, p, i).count;
    if (counted <= 1)
        return received == 0;
    if (!x->passed)
        x->passed = kap_dedup_window_new(KAP_DEDUP_WINDOW_POINTS, 0);
    const struct kap_dedup_key *point = &p->points[i];
    const uint32_t passed = kap_dedup_window_find(x->passed, point).count, earlier = KAP_MAX(received, passed);
    if (earlier >= counted)
        return false;
    kap_dedup_window_put(x->passed, point, (struct kap_dedup_record){ .count = earlier + 1 });
    p->entry->markers[p->at + i].earlier = earlier;
    return true;
}

struct kap_dedup_marker *kap_dedup_window_keep_missing(struct kap_dedup_window_exchange *x, struct kap_line_batch *b)
{
    struct kap_dedup_key points[POINTS_PER_CHUNK];
    const struct kap_dedup_window_entry e = { .markers = KAP_ARRAY(struct kap_dedup_marker, b->n + 1) };
    for (struct batch_chunk p = { b, &e, .points = points }; next_chunk(&p);)
        for (size_t i = 0; i < p.n; i++)
            if (pass_if_missing(x, &p, i))
                keep_points(&p, i, 1);
    return e.markers;
}
