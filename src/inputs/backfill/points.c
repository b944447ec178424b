/* Implements the set of past points of points.h. Each series is stored as one sorted pack, and the iteration merges the
 * series by time with a heap of cursors. */
#include "inputs/backfill/points.h"

#include "base/containers/heap.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/runtime/util.h"

/* The packed points of one series, sorted by time. A set may have several entries for the same series. */
struct series {
    const struct kap_sym *db, *rp, *name;
    const struct kap_tags *tags;
    struct kap_pack pack;
    /* The points come from the input log, and take precedence over copies from InfluxDB. */
    bool is_logged;
};

struct kap_past_points {
    struct series *v;
    /* Number of series, capacity of `v`, and total number of points. */
    size_t n, cap, points;
};

struct kap_past_points *kap_past_points_new(void)
{
    return KAP_NEW(struct kap_past_points);
}

void kap_past_points_free(struct kap_past_points *p)
{
    if (!p)
        return;
    for (size_t i = 0; i < p->n; i++) {
        kap_pack_done(&p->v[i].pack);
        kap_tags_unref(p->v[i].tags);
    }
    kap_free(p->v);
    kap_free(p);
}

size_t kap_past_points_count(const struct kap_past_points *p)
{
    return p->points;
}

/* Returns a new reference to the tags without those whose value is empty. InfluxDB reports "" for a tag that the series
 * lacks. */
static const struct kap_tags *remove_empty_tags(const struct kap_tags *t)
{
    size_t n = 0;
    struct kap_tag *v = KAP_ARRAY(struct kap_tag, t->n + 1);
    for (uint32_t i = 0; i < t->n; i++)
        if (t->v[i].val.n)
            v[n++] = t->v[i];
    const struct kap_tags *own = n == t->n ? kap_tags_ref(t) : kap_tags_new(v, n);
    kap_free(v);
    return own;
}

static int compare_times(const void *a, const void *b)
{
    const struct kap_point *x = a, *y = b;
    return x->time_ns < y->time_ns ? -1 : x->time_ns > y->time_ns;
}

/* Most blocks are sorted already, but a query may return the newest point first. */
void kap_past_points_sort(struct kap_block *b)
{
    bool sorted = true;
    for (size_t i = 1; i < b->n && sorted; i++)
        sorted = b->points[i - 1].time_ns <= b->points[i].time_ns;
    if (!sorted)
        kap_sort_stable(b->points, b->n, sizeof *b->points, compare_times);
}

static struct series *add_series(struct kap_past_points *p)
{
    KAP_GROW(p->v, p->cap, p->n + 1);
    struct series *s = &p->v[p->n++];
    *s = (struct series){ 0 };
    return s;
}

/* Counts the points of a complete series, and frees the spare capacity and the encoder state of its pack. */
static void finish_series(struct kap_past_points *p, struct series *s)
{
    if (s->pack.bytes.n)
        s->pack.bytes.p = kap_realloc(s->pack.bytes.p, s->pack.bytes.cap = s->pack.bytes.n + 1);
    kap_free(s->pack.last.columns);
    s->pack.last = (struct kap_pack_state){ 0 };
    p->points += s->pack.points;
}

void kap_past_points_add_some(struct kap_past_points *p, const struct kap_sym *db, const struct kap_sym *rp,
                              const struct kap_block *b, size_t first, size_t n)
{
    if (n == 0)
        return;
    struct series *s = add_series(p);
    *s = (struct series){ .db = db, .rp = rp, .name = b->name, .tags = remove_empty_tags(b->tags) };
    for (size_t i = first; i < first + n; i++)
        kap_pack_add(&s->pack, b->points[i].time_ns, b->points[i].fields, b->points[i].nfields);
    finish_series(p, s);
}

void kap_past_points_add(struct kap_past_points *p, const struct kap_sym *db, const struct kap_sym *rp,
                         struct kap_block *b)
{
    kap_past_points_sort(b);
    kap_past_points_add_some(p, db, rp, b, 0, b->n);
}

/* Sorts a pack by time, by decoding and encoding it again. */
static void sort_pack(const struct kap_point *of, struct kap_pack *pack)
{
    struct kap_block *b = kap_block_new(of->name, of->tags, false);
    struct kap_pack_reader reader = { .bytes.in = kap_buf_str(&pack->bytes) };
    for (struct kap_point p; kap_pack_next(&reader, &p);)
        kap_block_add(b, p.time_ns, NULL, p.fields, p.nfields);
    kap_pack_reader_done(&reader);
    kap_pack_done(pack);
    *pack = (struct kap_pack){ 0 };
    kap_past_points_sort(b);
    for (size_t i = 0; i < b->n; i++)
        kap_pack_add(pack, b->points[i].time_ns, b->points[i].fields, b->points[i].nfields);
    kap_block_free(b);
}

void kap_past_points_add_logged(struct kap_past_points *p, const struct kap_point *of, struct kap_pack *pack,
                                bool is_sorted)
{
    if (pack->points == 0)
        return;
    if (!is_sorted)
        sort_pack(of, pack);
    struct series *s = add_series(p);
    *s = (struct series){ of->db, of->rp, of->name, kap_tags_ref(of->tags), *pack, true };
    finish_series(p, s);
}

void kap_past_points_move(struct kap_past_points *p, struct kap_past_points *from)
{
    KAP_GROW(p->v, p->cap, p->n + from->n);
    if (from->n)
        memcpy(p->v + p->n, from->v, from->n * sizeof *p->v);
    p->n += from->n;
    p->points += from->points;
    from->n = from->points = 0;
}

/* --- The binary form: numbers have 8 bytes, and strings begin with their length --- */

static void put_text(struct kap_buf *to, struct kap_str s)
{
    kap_add_le64(to, s.n);
    kap_buf_add(to, s);
}

void kap_past_points_write(const struct kap_past_points *p, struct kap_buf *to)
{
    kap_add_le64(to, p->n);
    for (size_t i = 0; i < p->n; i++) {
        const struct series *s = &p->v[i];
        put_text(to, kap_sym_str(s->name));
        kap_add_le64(to, s->tags->n);
        for (uint32_t k = 0; k < s->tags->n; k++) {
            put_text(to, kap_sym_str(s->tags->v[k].key));
            put_text(to, s->tags->v[k].val);
        }
        kap_add_le64(to, s->pack.points);
        put_text(to, kap_buf_str(&s->pack.bytes));
    }
}

static struct kap_str get_text(struct kap_reader *in)
{
    return kap_get_raw(in, kap_get_le64(in, "length"), "text");
}

static const struct kap_tags *get_tags(struct kap_reader *in)
{
    struct kap_tag *v = NULL;
    size_t n = 0, cap = 0;
    for (uint64_t left = kap_get_le64(in, "tags"); left > 0 && !in->bad; left--) {
        const struct kap_str key = get_text(in), value = get_text(in);
        KAP_GROW(v, cap, n + 1);
        v[n++] = (struct kap_tag){ kap_sym(key), value };
    }
    const struct kap_tags *tags = kap_tags_new(v, n);
    kap_free(v);
    return tags;
}

enum kap_status kap_past_points_read(struct kap_past_points *p, struct kap_str bytes, const struct kap_sym *db,
                                     const struct kap_sym *rp, struct kap_error *err)
{
    struct kap_reader in = { .in = bytes };
    for (uint64_t left = kap_get_le64(&in, "series"); left > 0 && !in.bad; left--) {
        struct series *s = add_series(p);
        *s = (struct series){ .db = db, .rp = rp, .name = kap_sym(get_text(&in)), .tags = get_tags(&in) };
        s->pack.points = kap_get_le64(&in, "points");
        kap_buf_add(&s->pack.bytes, get_text(&in));
        finish_series(p, s);
    }
    return in.bad || in.in.n ? kap_fail(err, KAP_EINVAL, "the file is damaged") : KAP_OK;
}

/* --- Iterating in the order of time --- */

/* The position of the iteration in one series. */
struct cursor {
    struct kap_pack_reader reader;
    /* The next point of the series. */
    struct kap_point point;
    /* Index of the series in the set, which orders points with equal times. */
    size_t index;
    /* The cursor of the same series from the input log, which has a lower index, or NULL. */
    const struct cursor *logged;
    /* The time of the previous point of the series. */
    int64_t previous_ns;
};

static int compare_cursors(const void *a, const void *b)
{
    const struct cursor *x = a, *y = b;
    if (x->point.time_ns != y->point.time_ns)
        return x->point.time_ns < y->point.time_ns ? -1 : 1;
    return x->index < y->index ? -1 : x->index > y->index;
}

static void init_cursor(struct cursor *c, const struct series *s, size_t series_index)
{
    c->index = series_index;
    c->previous_ns = INT64_MIN;
    c->reader.bytes.in = kap_buf_str(&s->pack.bytes);
    c->point = (struct kap_point){ .db = s->db, .rp = s->rp, .name = s->name, .tags = s->tags };
}

/* Links the cursor of each series from InfluxDB to that of the same series from the input log, so that points which
 * both have are passed on only once. */
static void link_logged_series(const struct kap_past_points *p, struct cursor *cursors)
{
    struct kap_map *logged = kap_map_new();
    for (size_t i = 0; i < p->n; i++) {
        const struct series *s = &p->v[i];
        const uint64_t hashes[] = { s->db->hash, s->rp->hash, s->name->hash, s->tags->hash };
        const struct kap_str key = kap_strn((const char *)hashes, sizeof hashes);
        if (s->is_logged)
            kap_map_put(logged, key, &cursors[i]);
        else
            cursors[i].logged = kap_map_get(logged, key);
    }
    kap_map_free(logged);
}

enum kap_status kap_past_points_each(const struct kap_past_points *p, kap_past_fn fn, void *ctx, struct kap_error *err)
{
    struct cursor *cursors = KAP_ARRAY(struct cursor, p->n + 1), *c;
    struct kap_heap heap;
    enum kap_status st = KAP_OK;
    bool damaged = false;
    kap_heap_init(&heap, compare_cursors, NULL);
    for (size_t i = 0; i < p->n; i++) {
        init_cursor(&cursors[i], &p->v[i], i);
        if (kap_pack_next(&cursors[i].reader, &cursors[i].point))
            kap_heap_push(&heap, &cursors[i]);
        damaged |= cursors[i].reader.bytes.bad != NULL;
    }
    link_logged_series(p, cursors);
    while (st == KAP_OK && (c = kap_heap_pop(&heap))) {
        if (!c->logged || c->logged->previous_ns != c->point.time_ns)
            st = fn(ctx, &c->point, err);
        c->previous_ns = c->point.time_ns;
        if (kap_pack_next(&c->reader, &c->point))
            kap_heap_push(&heap, c);
        damaged |= c->reader.bytes.bad != NULL;
    }
    for (size_t i = 0; i < p->n; i++)
        kap_pack_reader_done(&cursors[i].reader);
    kap_free(cursors);
    kap_heap_done(&heap);
    return st == KAP_OK && damaged ? kap_fail(err, KAP_EINVAL, "the points are damaged") : st;
}
