/* Reads earlier input for starting tasks, in the order of the positions; catch_up.h declares the functions. It merges
 * two sequences: the entries of the input log on disk, and the *kept* entries, which input_buffer.c stores in memory
 * when the log lacks the points or the time of an entry. One thread at a time uses a reader. */
#include "stream/engine/catch_up.h"

#include "base/data/packed.h"
#include "base/memory/mem.h"

struct kap_past_input {
    struct kap_engine *engine;
    /* The set of the measurements to read. Borrowed. */
    const struct kap_map *measurements;
    /* Keeps the series of all points in memory. */
    struct kap_series_pin *pin;
    struct kap_line_parser *parser;
    /* The cursor in the input log. NULL if there is no log. */
    void *cursor;
    /* The next entry of each sequence. It is valid if `has_logged` or `has_kept` is set. */
    struct kap_past_entry logged;
    struct kap_kept_entry kept;
    bool has_logged, has_kept;
    /* For each sequence, the position up to which it is known to have no further entry. */
    int64_t logged_ns, kept_ns;
    /* Position and time of the latest kept entry. They also apply to all parts of that entry in the log. */
    struct kap_entry_time at;
};

/* Selects what the log decodes: returns the source of a measurement, or NULL if its points are not needed. */
static const struct kap_source *find_source(void *input, const struct kap_logged_family *f)
{
    const struct kap_past_input *in = input;
    /* The names that tasks select exist already. Creating others would bring back a flood of them after a restart. */
    if (!kap_sym_find(f->db) || !kap_sym_find(f->rp))
        return NULL;
    const struct kap_measurement m = { kap_ingress_db_get(in->engine, f->db, f->rp, true), kap_sym_find(f->name) };
    return m.db && kap_measurements_contain(in->measurements, m) ? &m.db->source : NULL;
}

struct kap_past_input *kap_past_input_open(struct kap_engine *e, const struct kap_map *measurements, int64_t after_ns,
                                           bool skips_fields)
{
    struct kap_past_input *in = KAP_NEW(struct kap_past_input);
    *in = (struct kap_past_input){
        e, measurements, kap_series_pin(e->cache), kap_line_parser_new(), .logged_ns = after_ns, .kept_ns = after_ns
    };
    if (e->log.open)
        in->cursor = e->log.open(e->log.ctx,
                                 &(struct kap_past_selection){ e->cache, find_source, in, after_ns, skips_fields });
    return in;
}

void kap_past_input_close(struct kap_past_input *in)
{
    if (!in)
        return;
    if (in->cursor)
        in->engine->log.close(in->cursor);
    kap_line_batch_done(&in->logged.points);
    kap_free(in->kept.points);
    kap_line_parser_free(in->parser);
    kap_series_unpin(in->engine->cache, in->pin);
    kap_free(in);
}

/* Fetches the next entry up to `until_ns` of each sequence that has none pending. */
static void look_ahead(struct kap_past_input *in, int64_t until_ns)
{
    if (in->cursor && !in->has_logged && in->logged_ns < until_ns) {
        in->has_logged = in->engine->log.read(in->cursor, until_ns, &in->logged);
        in->logged_ns = in->has_logged ? in->logged_ns : until_ns;
    }
    if (!in->has_kept && in->kept_ns < until_ns) {
        in->has_kept = kap_buffered_input_find_entry(in->engine, in->kept_ns, until_ns, &in->kept);
        in->kept_ns = in->has_kept ? in->kept.at.position_ns : until_ns;
    }
}

/* Consumes the pending kept entry, and parses its points into `ret`. Returns false if it only supplies the time,
 * because the log has the points. */
static bool take_kept(struct kap_past_input *in, struct kap_past_entry *ret)
{
    KAP_AUTO_FREE char *points = KAP_STEAL(in->kept.points);
    in->has_kept = false;
    in->at = in->kept.at;
    if (!points || (in->has_logged && in->logged.at.position_ns == in->at.position_ns))
        return false;
    ret->at = in->at;
    ret->is_read = true;
    kap_line_batch_clear(&ret->points);
    (void)kap_packed_parse(in->parser, in->engine->cache, in->kept.source, kap_strn(points, in->kept.bytes),
                           &(struct kap_line_options){ .unit_ns = 1 }, &ret->points, NULL);
    return true;
}

/* Moves the pending entry of the log to `ret`, and sets its time, which the log does not store. The two batches are
 * swapped to reuse their memory. */
static void take_logged(struct kap_past_input *in, struct kap_past_entry *ret)
{
    const struct kap_line_batch spare = ret->points;
    *ret = in->logged;
    in->logged.points = spare;
    in->has_logged = false;
    if (ret->at.position_ns == in->at.position_ns)
        ret->at = in->at;
    else if (in->engine->buffers.are_positions_times)
        ret->at.clock_ns = ret->at.position_ns;
}

bool kap_past_input_read(struct kap_past_input *in, int64_t until_ns, struct kap_past_entry *ret)
{
    for (;;) {
        look_ahead(in, until_ns);
        ret->gap_ns = in->logged.gap_ns;
        if (!in->has_kept || (in->has_logged && in->logged.at.position_ns < in->kept.at.position_ns))
            break;
        if (take_kept(in, ret))
            return true;
    }
    if (!in->has_logged)
        return false;
    take_logged(in, ret);
    return true;
}

void kap_past_input_each_point(const struct kap_input_buffer *h, int64_t after_ns, int64_t until_ns,
                               void (*fn)(void *ctx, const struct kap_point *p), void *ctx)
{
    struct kap_map *measurements = kap_map_new();
    struct kap_past_entry entry = { 0 };
    kap_lock(&h->engine->order_lock);
    kap_measurements_add(measurements, h, 1);
    kap_unlock(&h->engine->order_lock);
    struct kap_past_input *in = kap_past_input_open(h->engine, measurements, after_ns, false);
    while (kap_past_input_read(in, until_ns, &entry)) {
        for (size_t i = 0; i < entry.points.n; i++) {
            struct kap_line_field_buf room;
            struct kap_point p;
            kap_line_batch_point(&entry.points, i, &room, &p);
            fn(ctx, &p);
        }
    }
    kap_line_batch_done(&entry.points);
    kap_past_input_close(in);
    kap_map_free(measurements);
}
