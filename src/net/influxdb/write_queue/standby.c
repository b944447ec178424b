/* Implements the buffer of points that another member is expected to write to InfluxDB (standby.h). The writes wait in
 * a list. The hashes of the points that the other member has reported as written are counted in hash tables. When a
 * write is due, its reported lines are removed, and this member writes the rest. */
#include "net/influxdb/write_queue/standby.h"

#include "base/memory/mem.h"
#include "base/threads/completion.h"
#include "base/threads/lock.h"
#include "net/influxdb/write_queue/split_lines.h"

/* For this long after a report, its `late_ns` extends the deadlines. */
#define REPORT_VALID_NS (5 * INT64_C(1000000000))
#define REMEMBERED_NS (60 * INT64_C(1000000000)) /* Shortest time for which a reported hash is remembered. */

/* One buffered write. */
struct buffered_write {
    struct buffered_write *next;
    /* Its strings point into `text`. */
    struct kap_influxdb_write w;
    struct kap_buf text;
    struct kap_str task;
    /* The deadline, and the number of points that were found reported when the write left the buffer. */
    int64_t until_ns, reported_points;
    /* The deadline while the points are doubted, which means that they were computed during a network partition and may
     * be wrong. It is 0 if they are trusted. */
    int64_t doubted_until_ns;
};

/* Counts how often each hash was reported. The table uses open addressing, and the hash 0 marks a free slot. */
struct hash_counts {
    struct hash_count {
        uint64_t hash;
        uint32_t n;
    } * v;
    size_t used, cap;
};

struct kap_standby {
    struct kap_standby_options opts;
    /* Protects all following fields. */
    kap_mutex lock;
    /* The buffered writes, oldest first. */
    struct buffered_write *first, **end;
    size_t bytes;
    /* The current and the previous generation of reports. Old reports expire a whole generation at a time. */
    struct hash_counts reports, old_reports;
    /* Time at which the current generation began. */
    int64_t rotated_ns;
    /* How long the writer had waited for InfluxDB according to the latest report, and when that report arrived. */
    int64_t late_ns, reported_ns;
};

/* --- Reported points --- */

/* Returns the slot of a hash, or the free slot where it belongs. */
static struct hash_count *find_slot(const struct hash_counts *t, uint64_t hash)
{
    size_t i = (size_t)(hash * UINT64_C(0x9e3779b97f4a7c15)) & (t->cap - 1);
    while (t->v[i].hash && t->v[i].hash != hash)
        i = (i + 1) & (t->cap - 1);
    return &t->v[i];
}

static void grow_table(struct hash_counts *t)
{
    const struct hash_counts old = *t;
    t->cap = old.cap ? 2 * old.cap : 1024;
    t->v = KAP_ARRAY(struct hash_count, t->cap);
    for (size_t i = 0; i < old.cap; i++)
        if (old.v[i].hash)
            *find_slot(t, old.v[i].hash) = old.v[i];
    kap_free(old.v);
}

static void count_hash(struct hash_counts *t, uint64_t hash)
{
    if (4 * (t->used + 1) > 3 * t->cap)
        grow_table(t);
    struct hash_count *c = find_slot(t, hash);
    t->used += c->hash == 0;
    c->hash = hash;
    c->n++;
}

/* Consumes one report of a hash. Returns false if none is left. */
static bool consume_hash(const struct hash_counts *t, uint64_t hash)
{
    struct hash_count *c = t->cap ? find_slot(t, hash) : NULL;
    if (!c || c->n == 0)
        return false;
    c->n--;
    return true;
}

/* Returns a hash of the InfluxDB, database, retention policy and precision of a write. */
static uint64_t hash_destination(const struct kap_influxdb_write *w)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_str parts[] = { w->cluster, w->db, w->rp, w->precision };
    for (size_t i = 0; i < KAP_COUNT(parts); i++) {
        kap_buf_add(&b, parts[i]);
        kap_buf_addc(&b, '\0');
    }
    return kap_str_hash(kap_buf_str(&b));
}

/* Returns the hash by which a line is reported. It is never 0. */
static uint64_t hash_line(uint64_t target, struct kap_str line)
{
    const struct kap_str text = kap_strn(line.p, line.n - (line.p[line.n - 1] == '\n'));
    return (kap_str_hash(text) ^ target) | 1;
}

void kap_standby_hash_lines(const struct kap_influxdb_write *w, struct kap_buf *out)
{
    const uint64_t target = hash_destination(w);
    for (struct kap_str left = w->lines; left.n;) {
        const uint64_t hash = hash_line(target, kap_take_line(&left));
        kap_buf_addn(out, &hash, sizeof hash);
    }
}

void kap_standby_add_report(struct kap_standby *s, struct kap_str hashes, int64_t late_ns, int64_t now_ns)
{
    kap_lock(&s->lock);
    s->late_ns = late_ns;
    s->reported_ns = now_ns;
    if (now_ns - s->rotated_ns > REMEMBERED_NS) {
        kap_free(s->old_reports.v);
        s->old_reports = s->reports;
        s->reports = (struct hash_counts){ 0 };
        s->rotated_ns = now_ns;
    }
    for (size_t i = 0; i + sizeof(uint64_t) <= hashes.n; i += sizeof(uint64_t)) {
        uint64_t hash;
        memcpy(&hash, hashes.p + i, sizeof hash);
        count_hash(&s->reports, hash | 1);
    }
    kap_unlock(&s->lock);
}

/* --- Buffered writes --- */

/* Appends a text to a buffer, and returns the copy. */
static struct kap_str append_copy(struct kap_buf *to, struct kap_str text)
{
    const size_t at = to->n;
    kap_buf_add(to, text);
    return kap_strn(to->p + at, text.n);
}

void kap_standby_buffer(struct kap_standby *s, struct kap_str task, const struct kap_influxdb_write *w,
                        int64_t until_ns)
{
    kap_standby_buffer_doubted(s, task, w, until_ns, 0);
}

void kap_standby_buffer_doubted(struct kap_standby *s, struct kap_str task, const struct kap_influxdb_write *w,
                                int64_t until_ns, int64_t doubted_until_ns)
{
    struct buffered_write *p = KAP_NEW(struct buffered_write);
    *p = (struct buffered_write){ .w = *w, .until_ns = until_ns, .doubted_until_ns = doubted_until_ns };
    /* Reserve all space at once, so that the buffer does not move under the strings that point into it. */
    kap_buf_reserve(&p->text,
                    task.n + w->cluster.n + w->db.n + w->rp.n + w->consistency.n + w->precision.n + w->lines.n + 1);
    p->task = append_copy(&p->text, task);
    p->w.cluster = append_copy(&p->text, w->cluster);
    p->w.db = append_copy(&p->text, w->db);
    p->w.rp = append_copy(&p->text, w->rp);
    p->w.consistency = append_copy(&p->text, w->consistency);
    p->w.precision = append_copy(&p->text, w->precision);
    p->w.lines = append_copy(&p->text, w->lines);
    p->w.has_more = false;
    p->w.completion = kap_completion_ref(w->completion);
    kap_lock(&s->lock);
    *s->end = p;
    s->end = &p->next;
    s->bytes += p->text.n;
    kap_unlock(&s->lock);
}

bool kap_standby_find_doubted(struct kap_standby *s, struct kap_buf *ret)
{
    kap_lock(&s->lock);
    const struct buffered_write *p = s->first;
    while (p && !p->doubted_until_ns)
        p = p->next;
    const bool is_found = p != NULL;
    if (is_found)
        kap_buf_add(ret, p->w.cluster);
    kap_unlock(&s->lock);
    return is_found;
}

void kap_standby_trust_doubted(struct kap_standby *s)
{
    kap_lock(&s->lock);
    for (struct buffered_write *p = s->first; p; p = p->next)
        p->doubted_until_ns = 0;
    kap_unlock(&s->lock);
}

/* The writes are only emptied here, and the next tick frees them. */
int64_t kap_standby_drop_doubted(struct kap_standby *s, struct kap_str task)
{
    int64_t points = 0;
    kap_lock(&s->lock);
    for (struct buffered_write *p = s->first; p; p = p->next) {
        if (!p->doubted_until_ns || !kap_str_eq(p->task, task))
            continue;
        points += p->w.points;
        p->w.lines.n = 0;
        p->until_ns = p->doubted_until_ns = 0;
    }
    kap_unlock(&s->lock);
    return points;
}

/* Removes the lines that were reported from a write, and returns their number. The caller holds the lock. */
static int64_t remove_reported_lines(const struct kap_standby *s, struct buffered_write *p)
{
    const uint64_t target = hash_destination(&p->w);
    char *to = p->text.p + (p->w.lines.p - p->text.p);
    size_t n = 0;
    int64_t reported = 0;
    for (struct kap_str left = p->w.lines; left.n;) {
        const struct kap_str line = kap_take_line(&left);
        const uint64_t hash = hash_line(target, line);
        if (consume_hash(&s->old_reports, hash) || consume_hash(&s->reports, hash)) {
            reported++;
            continue;
        }
        memmove(to + n, line.p, line.n);
        n += line.n;
    }
    p->w.lines = kap_strn(to, n);
    p->w.points -= reported;
    return reported;
}

/* Passes the number of reported points to the write's result callback (`completion`), writes the other points, and
 * frees `p`. The caller must not hold the lock. */
static void finish_write(const struct kap_standby *s, struct buffered_write *p)
{
    if (p->reported_points && p->w.completion)
        p->w.completion->on_result(p->w.completion, p->reported_points, 0);
    if (p->w.lines.n)
        s->opts.write(s->opts.ctx, &p->w);
    kap_completion_unref(p->w.completion);
    kap_buf_done(&p->text);
    kap_free(p);
}

int64_t kap_standby_tick(struct kap_standby *s, int64_t now_ns, bool (*is_writer)(void *ctx, struct kap_str task),
                         void *is_writer_ctx)
{
    int64_t next_ns = INT64_MAX;
    struct buffered_write *due = NULL, **due_end = &due, **at = &s->first;
    kap_lock(&s->lock);
    const int64_t late_ns = now_ns < s->reported_ns + REPORT_VALID_NS ? s->late_ns : 0;
    for (struct buffered_write *p; (p = *at);) {
        const int64_t due_ns = KAP_MAX(p->until_ns + late_ns, p->doubted_until_ns);
        if (due_ns > now_ns && s->bytes <= s->opts.max_bytes &&
            (p->doubted_until_ns || !is_writer || !is_writer(is_writer_ctx, p->task))) {
            next_ns = KAP_MIN(next_ns, due_ns);
            at = &p->next;
            continue;
        }
        *at = p->next;
        s->bytes -= p->text.n;
        p->reported_points = remove_reported_lines(s, p);
        p->next = NULL;
        *due_end = p;
        due_end = &p->next;
    }
    s->end = at;
    kap_unlock(&s->lock);
    while (due) {
        struct buffered_write *p = due;
        due = p->next;
        finish_write(s, p);
    }
    return next_ns;
}

/* --- Creating and freeing --- */

struct kap_standby *kap_standby_new(const struct kap_standby_options *opts)
{
    struct kap_standby *s = KAP_NEW(struct kap_standby);
    s->opts = *opts;
    s->end = &s->first;
    kap_mutex_init(&s->lock, "influxdb/standby");
    return s;
}

void kap_standby_free(struct kap_standby *s)
{
    if (!s)
        return;
    (void)kap_standby_tick(s, INT64_MAX, NULL, NULL);
    kap_free(s->reports.v);
    kap_free(s->old_reports.v);
    kap_mutex_destroy(&s->lock);
    kap_free(s);
}
