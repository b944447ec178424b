/* The engine's entry point for writes. It finds the record of a write's database, parses the body into a `kap_input`,
 * counts the points, appends them to the input log, and queues them for the workers. If a queue is full, it registers
 * the writer to be woken. Most of this runs on the thread that received the write. engine.h and messages.h describe the
 * public functions, and core.h the structures.
 *
 * The *readers* of a database are the tasks and taps that read it, and the input buffers of tasks that are about to
 * start. */
#include "stream/engine/catch_up.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/data/line_message.h"
#include "base/data/name_limit.h"
#include "base/data/packed.h"
#include "stream/engine/control_entries.h"
#include "stream/engine/direct_input.h"
#include "stream/engine/messages.h"
#include "base/data/remote_write.h"
#include "base/threads/activity.h"
#include "base/threads/thread.h"
#include "stream/engine/overload.h"

#include <stdatomic.h>
#include <stdlib.h>

/* Number of unused inputs that are kept for later writes, normally and after a worker has become idle. */
enum { POOLED_INPUTS = 32, POOLED_WHEN_IDLE = 1 };

/* An input whose batch is larger than this is freed instead of pooled. */
#define POOLED_BYTES (8u << 20)

/* Number of measurements in a `batch_counts`. */
enum { COUNTED_FAMILIES = 16 };

/* --- Databases and retention policies --- */

struct kap_ingress_db *kap_ingress_db_get(struct kap_engine *e, struct kap_str db, struct kap_str rp, bool is_limited)
{
    char few[256];
    const size_t n = db.n + 1 + rp.n;
    char *key = n <= sizeof few ? few : (char *)kap_alloc(n);
    memcpy(key, db.p, db.n);
    key[db.n] = '\0';
    if (rp.n)
        memcpy(key + db.n + 1, rp.p, rp.n);
    kap_lock(&e->ingress_dbs_lock);
    struct kap_ingress_db *en = (struct kap_ingress_db *)kap_map_get(e->ingress_dbs, kap_strn(key, n));
    if (!en && (!is_limited || e->ningress_dbs < e->limits.max_measurements)) {
        en = KAP_NEW(struct kap_ingress_db);
        en->source = (struct kap_source){ kap_sym(db), kap_sym(rp), e->ningress_dbs++ };
        en->by_name = kap_map_new();
        en->last = &en->first;
        kap_map_put(e->ingress_dbs, kap_strn(key, n), en);
        en->next = e->first_ingress_db;
        e->first_ingress_db = en;
    }
    kap_unlock(&e->ingress_dbs_lock);
    if (key != few)
        kap_free(key);
    return en;
}

void kap_ingress_db_add_users(struct kap_engine *e, struct kap_ingress_db *en, unsigned worker, int add)
{
    kap_lock(&e->ingress_dbs_lock);
    en->users[worker] = (uint32_t)((int)en->users[worker] + add);
    const uint64_t bit = UINT64_C(1) << worker;
    const uint64_t mask = atomic_load(&en->workers);
    atomic_store(&en->workers, en->users[worker] ? mask | bit : mask & ~bit);
    kap_unlock(&e->ingress_dbs_lock);
}

/* Returns true if a task, tap or input buffer needs the points of the database. */
static bool has_readers(const struct kap_ingress_db *en)
{
    /* `workers` is read twice, because a task may replace a buffer between two reads, or a buffer a task. */
    return atomic_load(&en->workers) || atomic_load(&en->nbuffered) || atomic_load(&en->workers);
}

/* --- Counters --- */

/* Finds or creates the counters of a measurement. Beyond `max_measurements`, new ones share the counters named "". */
static struct kap_ingress *get_ingress(struct kap_engine *e, struct kap_ingress_db *en, const struct kap_sym *name)
{
    kap_lock(&e->ingress_lock);
    if (e->ningress >= e->limits.max_measurements &&
        !kap_map_get(en->by_name, kap_strn((const char *)&name, sizeof(void *))))
        name = kap_sym_empty;
    const struct kap_str key = kap_strn((const char *)&name, sizeof(void *));
    struct kap_ingress *in = (struct kap_ingress *)kap_map_get(en->by_name, key);
    if (!in) {
        in = KAP_NEW(struct kap_ingress);
        in->name = name;
        kap_map_put(en->by_name, key, in);
        *en->last = in;
        en->last = &in->next;
        e->ningress++;
    }
    kap_unlock(&e->ingress_lock);
    return in;
}

void kap_input_on_new_family(void *ctx, struct kap_family *f)
{
    /* The source is the first field of its `kap_ingress_db`. */
    struct kap_ingress_db *en = (struct kap_ingress_db *)(uintptr_t)f->source;
    f->user = get_ingress((struct kap_engine *)ctx, en, f->name);
}

/* Counts an interval between two seconds with points, and keeps it if it is one of the two longest. */
static void note_pause(struct kap_ingress *in, int64_t seconds)
{
    atomic_fetch_add(&in->npauses, 1);
    if (seconds > atomic_load(&in->pauses[0]))
        seconds = atomic_exchange(&in->pauses[0], seconds);
    if (seconds > atomic_load(&in->pauses[1]))
        atomic_store(&in->pauses[1], seconds);
}

/* Adds the `n` points of the finished `second` to its minute. Begins a new minute if the second `next` lies in another
 * one. */
static void add_to_minute(struct kap_ingress *in, int64_t n, int64_t second, int64_t next)
{
    atomic_fetch_add(&in->in_minute, n);
    if (next / 60 == second / 60)
        return;
    const int64_t whole = atomic_exchange(&in->in_minute, 0);
    atomic_store(&in->in_last_minute, next / 60 == second / 60 + 1 ? whole : 0);
}

/* Counts `n` points that arrived in `second`. The thread that first sees a new second closes the previous one. */
static void ingress_add(struct kap_ingress *in, int64_t n, int64_t second)
{
    atomic_fetch_add_explicit(&in->points, n, memory_order_relaxed);
    int64_t counted = atomic_load_explicit(&in->second, memory_order_relaxed);
    if (counted != second && atomic_compare_exchange_strong(&in->second, &counted, second)) {
        const int64_t last = atomic_exchange(&in->in_second, 0);
        atomic_store(&in->in_last_second, second == counted + 1 ? last : 0);
        add_to_minute(in, last, counted, second);
        if (counted)
            note_pause(in, second - counted);
    }
    atomic_fetch_add_explicit(&in->in_second, n, memory_order_relaxed);
}

int64_t kap_ingress_rate(const struct kap_ingress *in, int64_t now_ns)
{
    const int64_t second = now_ns / INT64_C(1000000000), counted = atomic_load(&in->second);
    if (second == counted)
        return atomic_load(&in->in_last_second);
    return second == counted + 1 ? atomic_load(&in->in_second) : 0;
}

/* Agents write every ten seconds or every minute, so a rate per second says little. The estimate adds the current
 * minute and the share of the previous minute that lies within the last 60 seconds. */
double kap_ingress_per_minute(const struct kap_ingress *in, int64_t now_ns)
{
    const int64_t second = now_ns / INT64_C(1000000000), minutes = second / 60 - atomic_load(&in->second) / 60;
    const double before = (double)(60 - second % 60) / 60,
                 now = (double)(atomic_load(&in->in_minute) + atomic_load(&in->in_second));
    if (minutes == 0)
        return now + before * (double)atomic_load(&in->in_last_minute);
    return minutes == 1 ? before * now : 0;
}

/* Sums up the points of a batch by measurement before they are added to the shared counters. Agents alternate between
 * their measurements, so otherwise each point would need atomic operations. */
struct batch_counts {
    struct {
        const struct kap_family *family;
        size_t points;
    } v[COUNTED_FAMILIES];
    size_t n;
    int64_t second;
};

static void flush_counts(struct batch_counts *t)
{
    for (size_t k = 0; k < t->n; k++)
        ingress_add((struct kap_ingress *)t->v[k].family->user, (int64_t)t->v[k].points, t->second);
    t->n = 0;
}

static void add_count(struct batch_counts *t, const struct kap_family *f, size_t points)
{
    for (size_t k = 0; k < t->n; k++)
        if (t->v[k].family == f) {
            t->v[k].points += points;
            return;
        }
    if (t->n == COUNTED_FAMILIES)
        flush_counts(t);
    t->v[t->n].family = f;
    t->v[t->n++].points = points;
}

/* Adds the points of a batch to the counters of their measurements, and to the engine's total. */
static void count_points(struct kap_engine *e, const struct kap_line_batch *b, int64_t now_ns)
{
    struct batch_counts counts = { .second = now_ns / INT64_C(1000000000) };
    for (size_t i = 0; i < b->n;) {
        const struct kap_line_shape *shape = b->points[i].shape;
        const struct kap_family *f = b->points[i].series->family;
        const size_t start = i;
        while (i < b->n && ((shape->family && b->points[i].shape == shape) || b->points[i].series->family == f))
            i++;
        add_count(&counts, f, i - start);
    }
    flush_counts(&counts);
    atomic_fetch_add(&e->points, (int64_t)b->n);
}

struct ingress_row {
    const struct kap_source *source;
    const struct kap_ingress *in;
};

static int ingress_cmp(const void *a, const void *b)
{
    const struct ingress_row *x = (const struct ingress_row *)a, *y = (const struct ingress_row *)b;
    int cmp = kap_sym_cmp(x->source->db, y->source->db);
    if (cmp == 0)
        cmp = kap_sym_cmp(x->source->rp, y->source->rp);
    return cmp ? cmp : kap_sym_cmp(x->in->name, y->in->name);
}

void kap_engine_each_ingress(struct kap_engine *e,
                             void (*fn)(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement,
                                        int64_t points),
                             void *ctx)
{
    kap_lock(&e->ingress_dbs_lock);
    kap_lock(&e->ingress_lock);
    struct ingress_row *rows = KAP_ARRAY(struct ingress_row, e->ningress + 1);
    size_t n = 0;
    for (const struct kap_ingress_db *en = e->first_ingress_db; en; en = en->next)
        for (const struct kap_ingress *in = en->first; in; in = in->next)
            rows[n++] = (struct ingress_row){ &en->source, in };
    kap_unlock(&e->ingress_lock);
    kap_unlock(&e->ingress_dbs_lock);
    qsort(rows, n, sizeof *rows, ingress_cmp);
    for (size_t i = 0; i < n; i++)
        fn(ctx, kap_sym_str(rows[i].source->db), kap_sym_str(rows[i].source->rp), kap_sym_str(rows[i].in->name),
           atomic_load(&rows[i].in->points));
    kap_free(rows);
}

/* Returns true if the measurement is among `names`, or if `names` is NULL. */
static bool is_one_of(const struct kap_ingress *in, const struct kap_sym *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (names[i] == in->name)
            return true;
    return names == NULL;
}

/* Returns the latest second in which points of these measurements arrived in the database, or 0. */
static int64_t find_last_second(struct kap_engine *e, const struct kap_ingress_db *en,
                                const struct kap_sym *const *names, size_t nnames)
{
    int64_t last = 0;
    kap_lock(&e->ingress_lock);
    for (const struct kap_ingress *in = en->first; in; in = in->next)
        if (is_one_of(in, names, nnames))
            last = KAP_MAX(last, atomic_load(&in->second));
    kap_unlock(&e->ingress_lock);
    return last;
}

int64_t kap_engine_last_arrival_ns(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n,
                                   const struct kap_sym *const *names, size_t nnames)
{
    int64_t last = 0;
    for (size_t i = 0; i < n; i++) {
        const struct kap_ingress_db *en = kap_ingress_db_get(e, dbrps[i].db, dbrps[i].rp, true);
        if (en)
            last = KAP_MAX(last, find_last_second(e, en, names, nnames));
    }
    return last * INT64_C(1000000000);
}

/* --- Parsing and submitting writes --- */

/* Takes an input from the pool, or allocates one. */
static struct kap_input *input_new(struct kap_engine *e)
{
    kap_lock(&e->pool_lock);
    struct kap_input *in = e->pool;
    if (in) {
        e->pool = in->next;
        e->npool--;
    }
    kap_unlock(&e->pool_lock);
    if (in)
        return in;
    in = (struct kap_input *)kap_calloc(1, sizeof *in + e->nworkers * sizeof *in->msgs);
    in->engine = e;
    in->parser = kap_line_parser_new();
    for (unsigned i = 0; i < e->nworkers; i++)
        in->msgs[i] = (struct kap_input_msg){ { .run = kap_worker_process_input }, in };
    return in;
}

void kap_input_destroy(struct kap_input *in)
{
    if (!in)
        return;
    kap_line_batch_done(&in->batch);
    kap_line_parser_free(in->parser);
    kap_free(in);
}

struct kap_input *kap_input_share(struct kap_input *in)
{
    in->is_shared = true;
    return in;
}

void kap_input_free(struct kap_input *in)
{
    if (!in || atomic_exchange(&in->is_shared, false))
        return;
    struct kap_engine *e = in->engine;
    kap_line_batch_clear(&in->batch);
    const bool keep = kap_line_batch_bytes(&in->batch) + kap_input_count_unparsed_bytes(in) <= POOLED_BYTES;
    kap_lock(&e->pool_lock);
    if (keep && e->npool < POOLED_INPUTS) {
        in->next = e->pool;
        e->pool = in;
        e->npool++;
        in = NULL;
    }
    kap_unlock(&e->pool_lock);
    kap_input_destroy(in);
}

void kap_input_shrink_pool(struct kap_engine *e)
{
    kap_lock(&e->pool_lock);
    struct kap_input *surplus = NULL;
    while (e->npool > POOLED_WHEN_IDLE) {
        struct kap_input *in = e->pool;
        e->pool = in->next;
        e->npool--;
        in->next = surplus;
        surplus = in;
    }
    kap_unlock(&e->pool_lock);
    while (surplus) {
        struct kap_input *next = surplus->next;
        kap_input_destroy(surplus);
        surplus = next;
    }
}

void kap_input_unref(struct kap_input *in)
{
    if (atomic_fetch_sub(&in->refs, 1) != 1)
        return;
    struct kap_engine *e = in->engine;
    if (in->is_loopback)
        atomic_fetch_sub(&e->loop_bytes, in->bytes);
    kap_input_free(in);
    atomic_fetch_sub(&e->inflight, 1);
}

/* Aging visits the whole series cache once in this time, and evicts the series that were unused since the last
 * visit. */
#define SERIES_AGE_NS INT64_C(300000000000)
/* The shortest interval between two steps of aging. */
#define AGE_STEP_NS INT64_C(1000000000)
/* The largest number of IDs that one step checks. */
enum { AGE_AT_MOST = 16384 };

/* Ages a share of the series cache that corresponds to the time since the last step. Writers call it, and only one of
 * them does each step. */
static void age_series(struct kap_engine *e, int64_t now_ns)
{
    int64_t last_ns = atomic_load_explicit(&e->aged_ns, memory_order_relaxed);
    const int64_t passed_ns = now_ns - last_ns;
    if ((passed_ns >= 0 && passed_ns < AGE_STEP_NS) || !atomic_compare_exchange_strong(&e->aged_ns, &last_ns, now_ns))
        return;
    if (passed_ns < 0 || last_ns == 0) /* The clock was set back, or this is the first call. */
        return;
    kap_series_lock(e->cache);
    const double ids_per_ns = (double)kap_series_ids(e->cache)->n / (double)SERIES_AGE_NS;
    kap_series_unlock(e->cache);
    /* Both positions are rounded, so that fractions of an ID add up and a small cache ages as slowly as a large one. */
    const int64_t n = (int64_t)(ids_per_ns * (double)now_ns) - (int64_t)(ids_per_ns * (double)last_ns);
    kap_series_age(e->cache, KAP_MIN((size_t)n, (size_t)AGE_AT_MOST));
}

/* Returns the nanoseconds per unit of the timestamps, or 0 for "auto". An unknown precision means nanoseconds. */
static int64_t parse_precision(struct kap_str precision)
{
    const int64_t unit_ns = kap_line_precision(precision);
    if (kap_str_is(precision, "auto"))
        return 0;
    return kap_str_is(precision, kap_line_precision_name(unit_ns)) ? unit_ns : 1;
}

/* Returns the record of the write's database, or NULL if there are too many. Points without a retention policy go to
 * "autogen", which InfluxDB creates with each database. They keep the empty policy only if a task reads that, or if
 * they are packed points of a member. */
static struct kap_ingress_db *choose_ingress_db(struct kap_engine *e, const struct kap_write *w)
{
    struct kap_ingress_db *en = kap_ingress_db_get(e, w->db, w->rp, true);
    if (w->rp.n || w->packed || (en && has_readers(en)))
        return en;
    return kap_ingress_db_get(e, w->db, KAP_STR("autogen"), true);
}

/* Prepares an input and the parser's options for a write, and decides whether tasks or the input log need its points.
 * Returns NULL if there are too many databases. */
static struct kap_input *begin_input(struct kap_engine *e, const struct kap_write *w, struct kap_line_options *ret_opts,
                                     struct kap_error *err)
{
    struct kap_ingress_db *en = choose_ingress_db(e, w);
    if (!en) {
        kap_engine_report_limit(e, KAP_LIMIT_OF_DATABASES, w->db);
        (void)kap_fail(err, KAP_ELIMIT, "too many databases and retention policies");
        return NULL;
    }
    struct kap_input *in = input_new(e);
    in->db = en;
    in->is_loopback = false;
    in->is_ordered = w->is_ordered;
    in->is_own = w->is_own;
    in->at = (struct kap_entry_time){ .has_waited = w->has_waited };
    in->bookmark = KAP_STR("");
    in->began_ns = kap_clock_wall(e->clock);
    const bool is_read = has_readers(en);
    /* The server's own statistics are not logged while no task reads them, as they would keep an idle disk busy. Those
     * that come through the replicated log are logged: some member has a task for them, which this member may have to
     * take over. */
    const bool is_unread_statistics = !is_read && w->is_own && !w->is_ordered;
    in->is_for_log = e->log.add && !is_unread_statistics;
    in->is_logged = in->is_for_log && e->log.is_accepting(e->log.ctx, atomic_load(&en->nbuffered) > 0);
    in->is_discarded = !is_read && !in->is_logged && !w->is_ordered;
    age_series(e, in->began_ns);
    *ret_opts = (struct kap_line_options){
        .unit_ns = parse_precision(w->precision),
        .now_ns = w->now_ns ? w->now_ns : in->began_ns,
        .expected_bytes = in->is_discarded ? 0 : KAP_MAX(w->body.n, w->expected_bytes),
        .discard = in->is_discarded,
        .caps_integers = w->caps_integers,
        .bad_line = w->bad_line,
        .bad_line_ctx = w->bad_line_ctx,
    };
    return in;
}

/* Logs a warning if the parser has had to cap an unsigned integer. */
static void log_capped(const struct kap_input *in)
{
    if (in->batch.clamped_field)
        kap_log_often(KAP_LOG_WARN, "engine", "an unsigned integer is too large and counts as 9223372036854775807",
                      kap_kv_s("database", in->db->source.db->s), kap_kv_s("field", in->batch.clamped_field->s));
}

/* Updates the arrival statistics, and reports points that the input log had no capacity for. */
static void count_input(const struct kap_input *in)
{
    struct kap_engine *e = in->engine;
    count_points(e, &in->batch, in->began_ns);
    if (in->batch.n && !in->is_own)
        atomic_store_explicit(&e->last_arrival_ns, in->began_ns, memory_order_relaxed);
    if (in->is_for_log && !in->is_logged && in->batch.n)
        e->log.leave_out(e->log.ctx, in->batch.n);
}

/* Reports what the limit of names has cost the input. If that is whole points, their hosts are not dead, so the deadmen
 * of the database skip the interval. The server's own points come from no host, and may come from a worker. */
static void report_name_loss(const struct kap_input *in)
{
    const enum kap_name_loss loss = kap_line_get_name_loss(in->parser);
    const struct kap_str database = kap_sym_str(in->db->source.db);
    if (loss != KAP_LOST_NOTHING)
        kap_engine_report_limit(in->engine, KAP_LIMIT_OF_NAMES, database);
    if (loss == KAP_LOST_POINTS && !in->is_own)
        (void)kap_engine_publish_control_entry(
            in->engine, (struct kap_control_entry){ KAP_CONTROL_ENTRY_WRITES_REFUSED, database });
}

/* Completes an input after parsing with the status `st`, which it returns. Sets `*ret` to `in`, or frees `in` and sets
 * NULL if the failure leaves no points to keep. Ordered input is counted later, when its entry is applied. */
static enum kap_status finish_input(struct kap_input *in, enum kap_status st, const struct kap_write *w,
                                    struct kap_input **ret, size_t *n)
{
    struct kap_engine *e = in->engine;
    *ret = NULL;
    report_name_loss(in);
    if (st != KAP_OK)
        atomic_fetch_add(&e->parse_errors, 1);
    if (st != KAP_OK && (in->batch.n == 0 || w->all_or_nothing)) {
        kap_input_free(in);
        return st;
    }
    log_capped(in);
    if (!in->is_ordered)
        count_input(in);
    *n = in->batch.n;
    in->bytes = sizeof *in + kap_line_batch_used(&in->batch);
    if (in->is_discarded) /* No task reads the points. A task that starts now gets only later writes. */
        in->batch.n = 0;
    *ret = in;
    return st;
}

static enum kap_status parse_body(struct kap_input *in, const struct kap_write *w, const struct kap_line_options *opts,
                                  struct kap_error *err)
{
    struct kap_series_cache *cache = in->engine->cache;
    const struct kap_source *source = &in->db->source;
    if (w->packed)
        return kap_packed_parse(in->parser, cache, source, w->body, opts, &in->batch, err);
    return w->remote_write ? kap_remote_write_parse(in->parser, cache, source, w->body, opts, &in->batch, err)
                           : kap_line_parse(in->parser, cache, source, w->body, opts, &in->batch, err);
}

enum kap_status kap_engine_parse(struct kap_engine *e, const struct kap_write *w, struct kap_input **ret, size_t *n,
                                 struct kap_error *err)
{
    struct kap_line_options opts;
    struct kap_input *in = *ret = begin_input(e, w, &opts, err);
    if (!in)
        return KAP_ELIMIT;
    const enum kap_status st = parse_body(in, w, &opts, err);
    return finish_input(in, st, w, ret, n);
}

void kap_engine_format_lines(struct kap_engine *e, const struct kap_write *w, struct kap_buf *ret)
{
    struct kap_line_options opts;
    struct kap_input *in = begin_input(e, w, &opts, NULL);
    if (!in)
        return;
    opts.discard = false;
    opts.bad_line = NULL;
    (void)parse_body(in, w, &opts, NULL);
    for (size_t i = 0; i < in->batch.n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(&in->batch, i, &room, &p);
        kap_line_write(ret, &p, 1);
    }
    kap_input_free(in);
}

struct kap_input *kap_engine_parse_pieces(struct kap_engine *e, const struct kap_write *w)
{
    struct kap_line_options opts;
    struct kap_input *in = begin_input(e, w, &opts, NULL);
    if (in)
        kap_line_begin_chunks(in->parser, e->cache, &in->db->source, &opts, &in->batch);
    return in;
}

void kap_input_add_piece(struct kap_input *in, struct kap_str text)
{
    kap_line_add_chunk(in->parser, text);
}

void kap_input_add_message(struct kap_input *in, struct kap_str text, int64_t time_ns)
{
    kap_line_read_message(in->parser, text, time_ns);
}

void kap_input_set_bookmark(struct kap_input *in, struct kap_str bookmark)
{
    in->bookmark = bookmark;
    in->is_logged |= bookmark.n && in->is_for_log;
}

size_t kap_input_bytes(const struct kap_input *in)
{
    return kap_line_batch_bytes(&in->batch);
}

size_t kap_input_count_unparsed_bytes(const struct kap_input *in)
{
    return kap_line_count_buffered_bytes(in->parser);
}

enum kap_status kap_input_end(struct kap_input **in, size_t *n, struct kap_error *err)
{
    static const struct kap_write from_outside = { .is_own = false };
    const enum kap_status st = kap_line_end_chunks((*in)->parser, err);
    return finish_input(*in, st, &from_outside, in, n);
}

/* Returns true if the input has to wait: there is backpressure from an output, the memory of the input buffers that
 * need it is full, or the queue of a worker in the mask `workers` is full. */
static bool must_wait(const struct kap_input *in, uint64_t workers)
{
    const struct kap_engine *e = in->engine;
    const size_t limit = e->limits.queue_bytes;
    if (e->backpressure && atomic_load_explicit(e->backpressure, memory_order_relaxed))
        return true;
    if (e->buffers.is_full && in->db->nbuffered)
        return true;
    for (unsigned i = 0; i < e->nworkers; i++)
        if (workers >> i & 1 && atomic_load(&e->workers[i].queued_bytes) >= limit)
            return true;
    return false;
}

void kap_engine_set_backpressure(struct kap_engine *e, const atomic_uint *backpressure)
{
    e->backpressure = backpressure;
}

void kap_input_wake_writers(struct kap_engine *e, const struct kap_worker *w)
{
    if (atomic_load(&e->nwaiters) && atomic_load(&w->queued_bytes) <= e->limits.queue_bytes / 2 &&
        !(e->backpressure && atomic_load(e->backpressure)))
        kap_engine_wake_writers(e);
}

void kap_engine_wake_writers(struct kap_engine *e)
{
    kap_lock(&e->waiters_lock);
    struct kap_waiter *list = e->waiters;
    e->waiters = NULL;
    atomic_store(&e->nwaiters, 0);
    kap_unlock(&e->waiters_lock);
    while (list) {
        struct kap_waiter *next = list->next;
        list->wake(list->ctx);
        kap_free(list);
        list = next;
    }
}

/* Registers `wake`, and returns true if the writer has to wait. The queues are checked again after registering, so that
 * space that became free in between is not missed. In that case the registration is undone, and the result is false. */
static bool register_waiter(const struct kap_input *in, uint64_t workers, void (*wake)(void *ctx), void *ctx)
{
    struct kap_engine *e = in->engine;
    if (!wake)
        return true;
    struct kap_waiter *waiter = KAP_NEW(struct kap_waiter);
    *waiter = (struct kap_waiter){ wake, ctx, NULL };
    kap_lock(&e->waiters_lock);
    waiter->next = e->waiters;
    e->waiters = waiter;
    atomic_fetch_add(&e->nwaiters, 1);
    const bool waits = must_wait(in, workers);
    if (!waits) {
        e->waiters = waiter->next;
        atomic_fetch_sub(&e->nwaiters, 1);
    }
    kap_unlock(&e->waiters_lock);
    if (!waits)
        kap_free(waiter);
    return waits;
}

bool kap_engine_cancel_wait(struct kap_engine *e, const void *ctx)
{
    kap_lock(&e->waiters_lock);
    struct kap_waiter **at = &e->waiters;
    while (*at && (*at)->ctx != ctx)
        at = &(*at)->next;
    struct kap_waiter *found = *at;
    if (found) {
        *at = found->next;
        atomic_fetch_sub(&e->nwaiters, 1);
    }
    kap_unlock(&e->waiters_lock);
    const bool waited = found != NULL;
    kap_free(found);
    return waited;
}

static bool check_capacity(const struct kap_input *in, uint64_t workers, void (*wake)(void *ctx), void *ctx)
{
    if (!must_wait(in, workers))
        return true;
    atomic_fetch_add(&in->engine->waits, 1);
    return !register_waiter(in, workers, wake, ctx);
}

bool kap_input_is_read(const struct kap_input *in)
{
    return in->batch.n > 0 && has_readers(in->db);
}

bool kap_engine_has_capacity(struct kap_engine *e, const struct kap_input *in, void (*wake)(void *ctx), void *ctx)
{
    return !kap_input_is_read(in) || check_capacity(in, atomic_load(&in->db->workers), wake, ctx);
}

void kap_engine_set_log(struct kap_engine *e, const struct kap_engine_log *log, int64_t latest_ns)
{
    kap_lock(&e->order_lock);
    e->log = *log;
    e->logged_ns = KAP_MAX(latest_ns, e->logged_ns);
    kap_unlock(&e->order_lock);
}

void kap_engine_expect_statistics(struct kap_engine *e, struct kap_str db, struct kap_str rp)
{
    kap_ingress_db_get(e, db, rp, false)->has_statistics = true;
}

/* Gives the input its position, and adds it to the input log and to the input buffers. `is_read` says that a task reads
 * its database. An entry of a cluster advances the position even if the log does not take it, because members compare
 * the positions of their checkpoints. The caller holds `order_lock`. */
static void write_to_log(struct kap_input *in, bool is_read)
{
    struct kap_engine *e = in->engine;
    const bool is_buffered = atomic_load(&in->db->nbuffered) > 0;
    const int64_t time_ns = in->at.position_ns || !in->is_logged ? in->at.position_ns : kap_clock_wall(e->clock);
    in->logged_ns = e->logged_ns = KAP_MAX(e->logged_ns + 1, time_ns);
    /* An entry that this member had missed is placed after the member's own entries, also for the input buffers. */
    if (in->at.position_ns)
        in->at.position_ns = in->logged_ns;
    atomic_store_explicit(&in->db->logged_ns, in->logged_ns, memory_order_relaxed);
    if (in->is_logged && in->at.has_waited)
        e->log.note_wait(e->log.ctx, in->logged_ns);
    const bool is_in_log = in->is_logged && e->log.add(e->log.ctx, in->logged_ns, &in->batch, is_read || is_buffered,
                                                       is_buffered, in->bookmark);
    if (is_buffered)
        kap_buffered_input_add_entry(in, is_in_log);
}

/* Queues the input for each worker in the mask `workers`, with one reference for each. */
static void send_to_workers(struct kap_input *in, uint64_t workers)
{
    struct kap_engine *e = in->engine;
    if (in->is_loopback)
        atomic_fetch_add(&e->loop_bytes, in->bytes);
    atomic_store(&in->refs, (unsigned)__builtin_popcountll(workers));
    atomic_fetch_add(&e->inflight, 1);
    const size_t bytes = in->bytes;
    for (unsigned i = 0; i < e->nworkers; i++) {
        if (!(workers >> i & 1))
            continue;
        workers &= ~(UINT64_C(1) << i);
        atomic_fetch_add(&e->workers[i].queued_bytes, bytes);
        kap_worker_send(&e->workers[i], &in->msgs[i].msg); /* `in` may be freed as soon as the last worker has it. */
        if (workers == 0)
            break;
    }
}

/* Logs the input and queues it for the workers that read its database, or frees it if there are none. The workers are
 * chosen under `order_lock`, so a task that is catching up gets each entry either from its input buffer or from its
 * worker. */
void kap_input_submit(struct kap_input *in)
{
    struct kap_engine *e = in->engine;
    uint64_t workers = 0;
    if (in->batch.n) {
        kap_lock(&e->order_lock);
        workers = atomic_load(&in->db->workers);
        write_to_log(in, workers != 0);
        if (workers)
            send_to_workers(in, workers);
        kap_unlock(&e->order_lock);
    } else if (in->bookmark.n && in->is_logged) {
        (void)e->log.add(e->log.ctx, 0, &in->batch, false, false, in->bookmark);
    }
    if (!workers)
        kap_input_free(in);
}

void kap_input_apply(struct kap_input *in)
{
    count_input(in);
    kap_input_submit(in);
}

void kap_input_apply_alone(struct kap_input *in)
{
    in->is_ordered = false;
    kap_input_apply(in);
}

bool kap_engine_submit(struct kap_engine *e, struct kap_input *in, void (*wake)(void *ctx), void *ctx)
{
    if (!kap_engine_has_capacity(e, in, wake, ctx))
        return false;
    kap_input_submit(in);
    return true;
}

static void post_semaphore(void *ctx)
{
    sem_post((sem_t *)ctx);
}

/* Waits until the engine posts `woken`, and meanwhile records that a write is waiting. */
static void await_capacity(struct kap_engine *e, const struct kap_write *w, sem_t *woken)
{
    for (bool is_woken = false; !is_woken;) {
        const int64_t began_ns = kap_clock_mono(&kap_clock_system);
        struct timespec until;
        clock_gettime(CLOCK_MONOTONIC, &until);
        const int64_t part_ns = until.tv_nsec + KAP_WAIT_NOTE_NS;
        until = (struct timespec){ until.tv_sec + part_ns / KAP_S, part_ns % KAP_S };
        kap_wait_begin("the workers");
        is_woken = sem_clockwait(woken, CLOCK_MONOTONIC, &until) == 0;
        kap_wait_end();
        if (!w->is_own)
            kap_engine_note_wait(e, w->db, kap_clock_mono(&kap_clock_system) - began_ns);
    }
}

enum kap_status kap_engine_write(struct kap_engine *e, const struct kap_write *w, size_t *n, struct kap_error *err)
{
    struct kap_input *in = NULL;
    size_t points = 0;
    const enum kap_status st = kap_engine_parse(e, w, &in, &points, err);
    if (!in)
        return st;
    sem_t woken;
    sem_init(&woken, 0, 0);
    while (!kap_engine_submit(e, in, post_semaphore, &woken))
        await_capacity(e, w, &woken);
    sem_destroy(&woken);
    if (n)
        *n = points;
    return st;
}

enum kap_status kap_engine_loop_back(struct kap_engine *e, const struct kap_point *p, struct kap_error *err)
{
    if (atomic_load(&e->loop_bytes) >= e->limits.loop_bytes)
        return kap_fail(err, KAP_ELIMIT, "too many looped points are waiting (%zu bytes)", e->limits.loop_bytes);
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    kap_line_write(&line, p, 1);
    const struct kap_write w = { .db = kap_sym_str(p->db),
                                 .rp = kap_sym_str(p->rp),
                                 .precision = KAP_STR("n"),
                                 .body = kap_buf_str(&line),
                                 .is_own = true };
    struct kap_input *in = NULL;
    size_t n = 0;
    KAP_TRY(kap_engine_parse(e, &w, &in, &n, err)); /* There is only one line, so a failure leaves no input to free. */
    if (!has_readers(in->db)) {
        kap_input_free(in);
        return KAP_OK;
    }
    in->is_loopback = true;
    kap_input_submit(in);
    return KAP_OK;
}

/* --- Series that were evicted from the cache --- */

/* A list of evicted series, with one message for each worker. The series are freed only after all workers have dropped
 * their routes, because their IDs are then reused. */
struct eviction {
    struct kap_engine *engine;
    struct kap_series *list;
    _Atomic unsigned refs;
    struct eviction_msg {
        struct kap_msg msg;
        struct eviction *eviction;
    } msgs[];
};

/* Drops this worker's routes of the evicted series. The last worker frees the series. */
static void run_eviction(struct kap_worker *w, struct kap_msg *m)
{
    struct eviction *f = ((struct eviction_msg *)(void *)m)->eviction;
    for (const struct kap_series *s = f->list; s; s = s->retired)
        kap_worker_forget_series(w, s->id);
    if (atomic_fetch_sub(&f->refs, 1) != 1)
        return;
    struct kap_engine *e = f->engine;
    for (struct kap_series *s = f->list, *next; s; s = next) {
        next = s->retired;
        kap_series_free(e->cache, s);
    }
    kap_free(f);
}

void kap_input_on_series_retired(void *ctx, struct kap_series *list)
{
    struct kap_engine *e = (struct kap_engine *)ctx;
    const unsigned n = e->nworkers;
    struct eviction *f = (struct eviction *)kap_calloc(1, sizeof *f + n * sizeof *f->msgs);
    f->engine = e;
    f->list = list;
    atomic_init(&f->refs, n);
    for (unsigned i = 0; i < n; i++) {
        f->msgs[i] = (struct eviction_msg){ { .run = run_eviction }, f };
    }
    for (unsigned i = 0; i < n; i++)
        kap_worker_send(&e->workers[i], &f->msgs[i].msg);
}
