/* A queue's disk. What has waited for a moment is written there and stays in memory, so that a crash costs no more than that
 * moment. What waits behind a failure, or is much, is there alone, as the "backlog": everything between two places of the
 * spool. It is older than what waits in memory. */
#include "net/influxdb/write_queue_impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/gzip.h"

#include <sys/stat.h>

#define AGE_NS INT64_C(300000000)   /* what has waited for so long is written */
#define SYNC_NS INT64_C(1000000000) /* a power cut costs this much more */
#define MEMORY_BYTES (4u << 20)
#define ASIDE_BYTES (256u << 20)
enum { MEMORY_ENTRIES = 10000, OWED_MAX = 10000 };

struct kap_spooled_completion { /* the next points on disk have this receipt; NULL: none */
    struct kap_completion *receipt;
    int64_t points;
};

/* --- receipts --- */

static void owe(struct kap_write_queue *q, struct kap_completion *receipt, int64_t points)
{
    struct kap_spooled_completion *last = q->nowed > q->owed_at ? &q->owed[q->nowed - 1] : NULL;
    if (last && last->receipt != receipt && q->nowed - q->owed_at >= OWED_MAX) {
        kap_completion_unref(last->receipt); /* with so many alternating senders, some get no result */
        last->receipt = receipt = NULL;
    }
    if (last && last->receipt == receipt) {
        last->points += points;
        return;
    }
    if (q->owed_at > q->nowed / 2) {
        memmove(q->owed, q->owed + q->owed_at, (q->nowed - q->owed_at) * sizeof *q->owed);
        q->nowed -= q->owed_at;
        q->owed_at = 0;
    }
    KAP_GROW(q->owed, q->cap_owed, q->nowed + 1);
    q->owed[q->nowed++] = (struct kap_spooled_completion){ kap_completion_ref(receipt), points };
}

static void owe_first(struct kap_write_queue *q, struct kap_completion *receipt, int64_t points)
{
    if (q->owed_at == 0) {
        KAP_GROW(q->owed, q->cap_owed, q->nowed + 1);
        memmove(q->owed + 1, q->owed, q->nowed++ * sizeof *q->owed);
        q->owed_at++;
    }
    q->owed[--q->owed_at] = (struct kap_spooled_completion){ kap_completion_ref(receipt), points };
}

void kap_queue_pay(struct kap_write_queue *q, int64_t points, int64_t refused)
{
    while (points > 0 && q->owed_at < q->nowed) {
        struct kap_spooled_completion *o = &q->owed[q->owed_at];
        const int64_t n = KAP_MIN(points, o->points), lost = KAP_MIN(refused, n);
        if (o->receipt)
            o->receipt->told(o->receipt, n - lost, lost > 0);
        points -= n;
        refused -= lost;
        o->points -= n;
        if (o->points == 0) {
            kap_completion_unref(o->receipt);
            q->owed_at++;
        }
    }
}

/* --- writing --- */

static bool append(struct kap_write_queue *q, struct kap_str lines, const struct kap_write_entry *of,
                   const struct kap_write_range *range, struct kap_spool *to, struct kap_str note,
                   struct kap_seglog_place *ret_at)
{
    struct kap_error err;
    kap_buf_reset(&q->text);
    kap_gzip(lines, &q->text);
    const struct kap_spool_record r = { .points = (uint32_t)range->points,
                                        .raw_bytes = (uint32_t)lines.n,
                                        .first_ns = range->first_ns,
                                        .last_ns = range->last_ns,
                                        .came_ns = of->came_ns,
                                        .create = q->creates,
                                        .precision = kap_sym_str(of->precision),
                                        .consistency = kap_sym_str(of->consistency),
                                        .note = note,
                                        .packed = kap_buf_str(&q->text) };
    const bool failed = kap_spool_append(to, &r, ret_at, &err) != KAP_OK;
    if (failed && !q->disk_fails)
        kap_log(KAP_LOG_ERROR, "influxdb", "cannot store the queue of points for InfluxDB: it is in memory only",
                kap_kv_s("cluster", q->cluster), kap_kv_s("err", err.msg));
    else if (!failed && q->disk_fails)
        kap_log(KAP_LOG_INFO, "influxdb", "the queue of points for InfluxDB is stored again",
                kap_kv_s("cluster", q->cluster));
    q->disk_fails = failed;
    return !failed;
}

/* What is not there yet. */
static bool store(struct kap_write_queue *q, struct kap_write_entry *e)
{
    struct kap_seglog_place at;
    if (e->loaded || e->stored == e->lines.n)
        return true;
    if (!append(q, kap_strn(e->lines.p + e->stored, e->lines.n - e->stored), e, &e->unstored, q->spool, KAP_STR(""),
                &at))
        return false;
    if (!e->has_place)
        e->place = at;
    e->has_place = true;
    e->stored = e->lines.n;
    e->unstored = (struct kap_write_range){ 0 };
    return true;
}

static bool store_list(struct kap_write_queue *q, const struct kap_write_entries *l, int64_t before_ns)
{
    bool ok = true;
    for (struct kap_write_entry *e = l->first; e && ok && e->since_ns <= before_ns; e = e->next)
        ok = store(q, e);
    return ok;
}

static bool is_untouched(const struct kap_write_entry *e)
{
    return !e->loaded && e->stored == 0;
}

static bool fits_in_record(const struct kap_write_entry *e, const struct kap_write_entry *first, int64_t points,
                           size_t bytes)
{
    return e && is_untouched(e) && e->precision == first->precision && e->consistency == first->consistency &&
           points + e->range.points <= KAP_JOIN_POINTS && bytes + e->bytes <= KAP_JOIN_BYTES;
}

/* The first requests that wait, as one record: they are together on disk from here on. */
static bool store_first(struct kap_write_queue *q, size_t *ret_n)
{
    struct kap_write_entry *first = q->waiting.first;
    struct kap_write_range range = first->range;
    *ret_n = 1;
    if (!is_untouched(first) || !fits_in_record(first->next, first, range.points, first->bytes))
        return store(q, first);
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    kap_buf_add(&lines, kap_buf_str(&first->lines));
    for (const struct kap_write_entry *e = first->next; fits_in_record(e, first, range.points, lines.n);
         e = e->next, ++*ret_n) {
        kap_buf_add(&lines, kap_buf_str(&e->lines));
        kap_write_range_add(&range, &e->range);
        first->came_ns = e->came_ns; /* nothing in the record is younger */
    }
    first->has_place = append(q, kap_buf_str(&lines), first, &range, q->spool, KAP_STR(""), &first->place);
    return first->has_place;
}

/* Nothing waits in memory then. */
static bool spill(struct kap_write_queue *q)
{
    size_t n;
    if (!store_list(q, &q->suspect, INT64_MAX) || !store_list(q, &q->unit, INT64_MAX))
        return false;
    while (q->open.first) /* behind others, what there is of a request goes by itself */
        kap_write_entries_add(&q->waiting, kap_write_entries_take(&q->open));
    while (q->waiting.first) {
        if (!store_first(q, &n))
            return false;
        const struct kap_seglog_place at = q->waiting.first->place;
        if (!kap_queue_has_backlog(q) || kap_seglog_place_cmp(at, q->next) < 0)
            q->next = at;
        q->end = kap_spool_tail(q->spool);
        for (; n; n--) {
            struct kap_write_entry *e = kap_write_entries_take(&q->waiting);
            q->backlog += e->range.points;
            if (!e->loaded)
                owe(q, e->receipt, e->range.points);
            kap_write_entry_free(e);
        }
    }
    return true;
}

bool kap_write_queue_tick(struct kap_write_queue *q, int64_t now_ns, bool room)
{
    if (!q->spool || kap_write_queue_bytes(q) == 0)
        return false;
    const int64_t before_ns = now_ns - AGE_NS;
    const bool much = q->waiting.bytes > MEMORY_BYTES || q->waiting.n > MEMORY_ENTRIES;
    const bool aged = q->waiting.first && !q->waiting.first->loaded && q->waiting.first->since_ns <= before_ns;
    if (!room)
        return true;
    if (much || (q->behind && aged)) {
        (void)spill(q);
    } else if (store_list(q, &q->suspect, before_ns) && store_list(q, &q->unit, before_ns) &&
               store_list(q, &q->waiting, before_ns)) {
        (void)store_list(q, &q->open, before_ns);
    }
    if (q->behind && now_ns - q->synced_ns >= SYNC_NS) {
        q->synced_ns = now_ns;
        kap_spool_sync(q->spool);
    }
    return true;
}

const char *kap_write_queue_flush(struct kap_write_queue *q)
{
    const struct kap_write_entries *const lists[] = { &q->suspect, &q->unit, &q->waiting, &q->open };
    if (!q->spool)
        return NULL;
    for (size_t i = 0; i < KAP_COUNT(lists); i++)
        (void)store_list(q, lists[i], INT64_MAX);
    return q->dir;
}

bool kap_write_queue_save(struct kap_write_queue *q)
{
    if (!q->spool)
        return kap_write_queue_bytes(q) == 0;
    if (!q->busy) {
        kap_write_entries_prepend(&q->unit, &q->waiting);
        kap_write_entries_prepend(&q->suspect, &q->waiting);
    }
    const bool ok = spill(q);
    kap_queue_settle(q);
    kap_spool_sync(q->spool);
    return ok;
}

/* --- reading --- */

void kap_queue_load(struct kap_write_queue *q)
{
    struct kap_write_entries l = { 0 };
    struct kap_spool_record r;
    if (q->waiting.first && q->waiting.first->loaded)
        return;
    for (struct kap_seglog_place at = q->next; l.points < KAP_JOIN_POINTS && l.bytes < KAP_JOIN_BYTES &&
                                               kap_spool_read(q->spool, &q->next, q->end, &q->text, &r);
         at = q->next) {
        struct kap_write_entry *e = KAP_NEW(struct kap_write_entry);
        *e = (struct kap_write_entry){ .db = q->db,
                                       .rp = q->rp,
                                       .precision = kap_sym(r.precision),
                                       .consistency = kap_sym(r.consistency),
                                       .range = { r.points, r.first_ns, r.last_ns },
                                       .came_ns = r.came_ns,
                                       .number = UINT64_MAX, /* no caller waits for it */
                                       .loaded = true,
                                       .bytes = r.raw_bytes,
                                       .has_place = true,
                                       .place = at };
        kap_buf_add(&e->packed, r.packed);
        q->creates = q->creates || r.create;
        q->backlog -= r.points;
        kap_write_entries_add(&l, e);
    }
    if (!kap_queue_has_backlog(q))
        q->backlog = 0;
    kap_write_entries_prepend(&l, &q->waiting);
}

static void find_first(const struct kap_write_entries *l, struct kap_seglog_place *first)
{
    for (const struct kap_write_entry *e = l->first; e; e = e->next)
        if (e->has_place && kap_seglog_place_cmp(e->place, *first) < 0)
            *first = e->place;
}

void kap_queue_settle(struct kap_write_queue *q)
{
    if (!q->spool)
        return;
    struct kap_seglog_place first = kap_spool_tail(q->spool);
    if (kap_seglog_place_cmp(kap_spool_head(q->spool), first) == 0)
        return; /* nothing is there */
    if (kap_queue_has_backlog(q))
        first = q->next;
    find_first(&q->suspect, &first);
    find_first(&q->unit, &first);
    find_first(&q->waiting, &first);
    find_first(&q->open, &first);
    kap_spool_done(q->spool, first);
}

/* --- life --- */

void kap_write_queue_keep(struct kap_write_queue *q, const struct kap_spool_folder *folder, struct kap_spool *waiting)
{
    const struct kap_spool_names names = { kap_str(q->cluster), kap_sym_str(q->db), kap_sym_str(q->rp) };
    struct kap_spool_stats f;
    q->dir = kap_strdup(folder->dir);
    q->segment_bytes = folder->segment_bytes;
    q->spool = waiting ? waiting : kap_spool_new(q->dir, &names, q->segment_bytes);
    q->next = kap_spool_head(q->spool);
    q->end = kap_spool_tail(q->spool);
    kap_spool_stats(q->spool, &f);
    q->backlog = f.points;
    q->behind = kap_queue_has_backlog(q);
    if (q->backlog)
        owe(q, NULL, q->backlog);
    KAP_AUTO_FREE char *aside = kap_asprintf("%s/aside", q->dir);
    if (kap_spool_open(aside, q->segment_bytes, &names, &q->aside, NULL) != KAP_OK)
        q->aside = NULL;
}

void kap_queue_free_spill(struct kap_write_queue *q)
{
    for (; q->owed_at < q->nowed; q->owed_at++)
        kap_completion_unref(q->owed[q->owed_at].receipt);
    kap_free(q->owed);
    kap_spool_close(q->spool);
    kap_spool_close(q->aside);
    kap_buf_done(&q->text);
    kap_free(q->dir);
}

/* --- giving up --- */

/* Up to a place, and only what came before a time. */
static int64_t lose(struct kap_write_queue *q, struct kap_seglog_place end, int64_t before_ns, const char *reason)
{
    struct kap_write_range lost = { 0 };
    struct kap_spool_record r;
    for (struct kap_seglog_place at = q->next; kap_spool_read(q->spool, &at, end, &q->text, &r); q->next = at) {
        if (r.came_ns >= before_ns)
            break;
        kap_write_range_add(&lost, &(struct kap_write_range){ r.points, r.first_ns, r.last_ns });
    }
    kap_queue_pay(q, lost.points, lost.points);
    q->backlog = kap_queue_has_backlog(q) ? q->backlog - lost.points : 0;
    q->stats.dropped += lost.points;
    kap_queue_log_loss(q, &lost, kap_str(reason));
    kap_queue_settle(q);
    return lost.points;
}

/* What is on disk and not under way is there alone again. */
static void unload(struct kap_write_queue *q)
{
    struct kap_write_entries back = { 0 };
    if (!q->busy) {
        kap_write_entries_prepend(&q->unit, &q->waiting);
        kap_write_entries_prepend(&q->suspect, &q->waiting);
    }
    while (q->waiting.first && q->waiting.first->has_place &&
           (q->waiting.first->loaded || q->waiting.first->stored == q->waiting.first->lines.n)) {
        struct kap_write_entry *e = kap_write_entries_take(&q->waiting);
        e->next = back.first; /* the last one first */
        back.first = e;
    }
    while (back.first) {
        struct kap_write_entry *e = back.first;
        back.first = e->next;
        if (!e->loaded)
            owe_first(q, e->receipt, e->range.points);
        if (!kap_queue_has_backlog(q)) {
            q->next = e->place;
            q->end = kap_spool_tail(q->spool);
        } else if (kap_seglog_place_cmp(e->place, q->next) < 0) {
            q->next = e->place;
        }
        q->backlog += e->range.points;
        kap_write_entry_free(e);
    }
}

bool kap_write_queue_drop_segment(struct kap_write_queue *q, const char *reason)
{
    if (!q->spool)
        return false;
    unload(q);
    if (!kap_queue_has_backlog(q))
        return false;
    struct kap_seglog_place until = { .segment = q->next.segment + 1 };
    if (kap_seglog_place_cmp(q->end, until) < 0)
        until = q->end;
    for (struct kap_write_entry *e = q->unit.first; e; e = e->next) /* what is under way does not hold the file */
        e->has_place = e->has_place && kap_seglog_place_cmp(e->place, until) >= 0;
    (void)lose(q, until, INT64_MAX, reason);
    if (kap_seglog_place_cmp(q->next, until) < 0)
        q->next = until;
    kap_queue_settle(q);
    return true;
}

int64_t kap_write_queue_expire(struct kap_write_queue *q, int64_t before_ns, const char *reason)
{
    struct kap_write_queue_stats st;
    kap_write_queue_stats(q, &st);
    if (!q->spool || st.came_ns == 0 || st.came_ns >= before_ns)
        return 0;
    unload(q);
    return kap_queue_has_backlog(q) ? lose(q, q->end, before_ns, reason) : 0;
}

/* --- what was refused --- */

bool kap_queue_put_aside(struct kap_write_queue *q, struct kap_str lines, const struct kap_write_entry *of,
                         const struct kap_write_range *range, struct kap_str why)
{
    const struct kap_spool_names names = { kap_str(q->cluster), kap_sym_str(q->db), kap_sym_str(q->rp) };
    struct kap_seglog_place at;
    struct kap_spool_stats f;
    if (!q->spool)
        return false;
    if (!q->aside) {
        KAP_AUTO_FREE char *dir = kap_asprintf("%s/aside", q->dir);
        (void)mkdir(q->dir, 0700);
        q->aside = kap_spool_new(dir, &names, q->segment_bytes);
    }
    if (!append(q, lines, of, range, q->aside, why, &at))
        return false;
    kap_log(KAP_LOG_ERROR, "influxdb", "InfluxDB refused points: they are set aside", kap_kv_s("cluster", q->cluster),
            kap_kv_n("database", kap_sym_str(q->db)), kap_kv_n("retention_policy", kap_sym_str(q->rp)),
            kap_kv_i("points", range->points), kap_kv_n("err", kap_str_trim(why)));
    for (kap_spool_stats(q->aside, &f); f.bytes > ASIDE_BYTES; kap_spool_stats(q->aside, &f))
        kap_spool_done(q->aside, kap_spool_second(q->aside));
    return true;
}

int64_t kap_write_queue_forget(struct kap_write_queue *q)
{
    struct kap_spool_stats f = { 0 };
    if (q->aside) {
        kap_spool_stats(q->aside, &f);
        kap_spool_done(q->aside, kap_spool_tail(q->aside));
    }
    return f.points;
}

int64_t kap_write_queue_retry(struct kap_write_queue *q)
{
    struct kap_spool_record r;
    struct kap_seglog_place placed;
    int64_t points = 0;
    kap_write_queue_hurry(q);
    if (!q->aside || !spill(q))
        return 0;
    const struct kap_seglog_place end = kap_spool_tail(q->aside);
    for (struct kap_seglog_place at = kap_spool_head(q->aside); kap_spool_read(q->aside, &at, end, &q->text, &r);
         kap_spool_done(q->aside, at)) {
        r.note = KAP_STR("");
        if (kap_spool_append(q->spool, &r, &placed, NULL) != KAP_OK)
            break;
        if (!kap_queue_has_backlog(q))
            q->next = placed;
        q->end = kap_spool_tail(q->spool);
        q->backlog += r.points;
        points += r.points;
        owe(q, NULL, r.points);
    }
    return points;
}
