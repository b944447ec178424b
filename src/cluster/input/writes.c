/* Writes of this member, from the thread that has received them to their answer. */
#include "cluster/input/cluster_input_impl.h"

#include "base/data/binary.h"
#include "base/data/packed.h"
#include "base/mem.h"
#include "base/quarantine.h"
#include "base/random.h"

#define PATIENCE_NS (8 * KAP_S) /* longer than it takes to replace a leader that hangs */
#define LOOPED_NS (2 * KAP_S)   /* for the commit of looped points */
#define NOTICE_NS KAP_MINUTE    /* for the commit of a notice, which waits behind the writes of an overload */
#define NOT_COMMITTED \
    "this member does not reach the others, or the tasks are behind: try again at any member; the points count once"
#define REMOVED "this member is being removed from its cluster: try another one"
enum {
    ENTRY_BYTES = 8 << 20,  /* a larger entry would delay the alerts behind it */
    POINT_BYTES = 24 << 20, /* what a message between members can hold, and room for its head */
    EARLY_BYTES = 8 << 20,  /* of all writes without an answer; then subscriptions wait for their commit too */
    LINES_BYTES = 64 << 20, /* of all writes without an answer; then lines are not taken */
};

/* ---- the form of an entry ---- */

static void put_head(struct kap_buf *out, unsigned flags, const struct kap_write *w)
{
    char *to = kap_buf_reserve(out, (size_t)4 * KAP_U64_BYTES + w->db.n + w->rp.n);
    to = kap_put_str(kap_put_str(kap_put_u64(to, flags), w->db), w->rp);
    out->n = (size_t)(kap_put_i64(to, w->now_ns) - out->p);
}

static void put_source(struct kap_buf *out, unsigned flags, const struct kap_source *source)
{
    put_head(out, CLUSTER_INPUT_PACKED | flags,
             &(struct kap_write){ .db = kap_sym_str(source->db), .rp = kap_sym_str(source->rp) });
}

void cluster_input_put_source(struct kap_buf *out, const struct kap_source *source)
{
    put_source(out, 0, source);
}

bool cluster_input_is_resubmitted(struct kap_str bytes)
{
    return bytes.n && (bytes.p[0] & CLUSTER_INPUT_RESUBMITTED);
}

bool cluster_input_read_write(struct kap_str bytes, struct kap_write *ret)
{
    struct kap_reader in = { .in = kap_strn(bytes.p, bytes.n - cluster_input_read_trailer(bytes).size) };
    const uint64_t flags = kap_get_u64(&in, "flags");
    *ret = (struct kap_write){ .packed = flags & CLUSTER_INPUT_PACKED,
                               .is_own = flags & CLUSTER_INPUT_OWN,
                               .is_ordered = true };
    ret->db = kap_get_bytes(&in, "database");
    ret->rp = kap_get_bytes(&in, "policy");
    ret->now_ns = kap_get_i64(&in, "time");
    ret->body = in.in;
    return !in.bad;
}

struct kap_work cluster_input_work_on(struct kap_str bytes, uint64_t digest)
{
    struct kap_write w;
    const struct cluster_input_trailer trailer = cluster_input_read_trailer(bytes);
    return (struct kap_work){ KAP_WORK_ENTRY,
                              { cluster_input_read_write(bytes, &w) ? w.db : KAP_STR("") },
                              trailer.size ? trailer.content : digest };
}

/* ---- on the way to the loop ---- */

static void write_free(struct cluster_input_write *w)
{
    kap_buf_done(&w->bytes);
    kap_buf_done(&w->marks.bytes);
    kap_buf_done(&w->bookmark);
    kap_free(w);
}

static void close_ticket(struct kap_cluster_input *o, struct kap_dedup_write *t, bool is_committed)
{
    const bool is_confirmed = is_committed && !(t->has_left && t->has_left(t->ctx));
    kap_lock(&o->lock);
    kap_arrivals_close_write(&o->arrivals, t, is_confirmed);
    kap_unlock(&o->lock);
    kap_dedup_write_done(t);
}

/* Under the lock. */
static void unlist_client(struct cluster_input_client *c)
{
    if (c->is_listed)
        LIST_REMOVE(c, link);
    c->is_listed = false;
}

bool kap_cluster_input_cancel_wait(struct kap_cluster_input *o, const void *done_ctx)
{
    kap_lock(&o->lock);
    struct cluster_input_client *c = LIST_FIRST(&o->clients);
    while (c && c->ctx != done_ctx)
        c = LIST_NEXT(c, link);
    const bool waited = c != NULL;
    if (waited) {
        unlist_client(c);
        c->is_cancelled = true;
        kap_arrivals_close_write(&o->arrivals, &c->ticket.points, false);
    }
    kap_unlock(&o->lock);
    return waited;
}

static void answer_client(struct kap_cluster_input *o, struct cluster_input_client *c)
{
    kap_lock(&o->lock);
    unlist_client(c);
    kap_unlock(&o->lock);
    const bool is_confirmed = !c->is_refused && !c->is_cancelled;
    o->refused += !is_confirmed;
    close_ticket(o, &c->ticket.points, is_confirmed);
    if (!c->is_cancelled)
        c->done(c->ctx, is_confirmed ? KAP_OK : KAP_ETIMEOUT, NOT_COMMITTED);
    kap_free(c);
}

void cluster_input_answer(struct kap_cluster_input *o, struct cluster_input_write *w, bool is_committed)
{
    struct cluster_input_client *c = w->client;
    if (w->bytes.n == 0)
        o->wants_tick = false;
    kap_lock(&o->lock);
    o->write_bytes -= w->bytes.n;
    o->looped_answered += w->w.is_looped;
    pthread_cond_broadcast(&o->has_room);
    kap_unlock(&o->lock);
    write_free(w);
    if (c && !is_committed)
        c->is_refused = true;
    if (c && --c->left == 0)
        answer_client(o, c);
}

void cluster_input_propose_all(void *order)
{
    struct kap_cluster_input *o = order;
    kap_lock(&o->lock);
    struct cluster_input_write *w = KAP_STEAL(o->writes);
    const bool is_ended = o->is_ended;
    o->is_posted = false;
    kap_unlock(&o->lock);
    for (struct cluster_input_write *next; w; w = next) {
        next = w->next;
        if (is_ended) {
            cluster_input_answer(o, w, false);
            continue;
        }
        w->w.bytes = kap_buf_str(&w->bytes);
        if (!w->w.digest)
            w->w.digest = w->bytes.n ? kap_str_hash(w->w.bytes) : kap_random_system_seed();
        o->sent += w->bytes.n > 0;
        cluster_input_add_trailer(o, w);
        kap_replog_propose(o->delivery, &w->w);
    }
    if (!is_ended)
        kap_alerts_touch(o->opts.alerts);
}

/* Under the lock. */
static void add_write(struct kap_cluster_input *o, struct cluster_input_write *w)
{
    w->next = NULL;
    *(o->writes ? &o->last_write->next : &o->writes) = w;
    o->last_write = w;
    o->write_bytes += w->bytes.n;
    if (!o->is_posted)
        kap_loop_post(o->opts.loop, cluster_input_propose_all, o);
    o->is_posted = true;
}

/* Its entry was skipped here, and the view that committed it may have had no other member. A client with a time limit repeats a refused
 * write. The sender of a subscription, a datagram or a scrape does not. */
void cluster_input_repeat_or_refuse_write(struct kap_cluster_input *o, struct cluster_input_write *w)
{
    kap_lock(&o->lock);
    const bool repeats = w->w.points && !w->w.patience_ns && !o->is_stopping;
    if (repeats) {
        w->is_repeated = true;
        w->w.digest = 0;
        o->write_bytes -= w->bytes.n;
        add_write(o, w);
    }
    kap_unlock(&o->lock);
    if (!repeats)
        cluster_input_answer(o, w, false);
}

void cluster_input_tick(void *order)
{
    struct kap_cluster_input *o = order;
    if (atomic_exchange(&o->wants_tick, true))
        return;
    kap_lock(&o->lock);
    if (!o->is_stopping)
        add_write(o, KAP_NEW(struct cluster_input_write));
    kap_unlock(&o->lock);
}

void cluster_input_propose_change(void *order, int64_t run_ns)
{
    struct kap_cluster_input *o = order;
    struct cluster_input_write *w = KAP_NEW(struct cluster_input_write);
    w->w.patience_ns = PATIENCE_NS;
    put_head(&w->bytes, CLUSTER_INPUT_CHANGE, &(struct kap_write){ .now_ns = run_ns });
    kap_lock(&o->lock);
    add_write(o, w);
    kap_unlock(&o->lock);
}

void cluster_input_propose_reload(struct kap_cluster_input *o, struct kap_str failures, kap_forwarded_fn done,
                                  void *ctx)
{
    struct cluster_input_write *w = KAP_NEW(struct cluster_input_write);
    w->w.patience_ns = PATIENCE_NS;
    w->client = KAP_NEW(struct cluster_input_client);
    *w->client = (struct cluster_input_client){ .done = done, .ctx = ctx, .left = 1 };
    put_head(&w->bytes, CLUSTER_INPUT_CHANGE,
             &(struct kap_write){ .now_ns = (int64_t)kap_random_system_seed() | INT64_MIN });
    kap_buf_add(&w->bytes, failures);
    kap_lock(&o->lock);
    add_write(o, w);
    kap_unlock(&o->lock);
}

int64_t cluster_input_read_change(struct kap_str bytes)
{
    struct kap_write w;
    return bytes.n && bytes.p[0] == CLUSTER_INPUT_CHANGE && cluster_input_read_write(bytes, &w) ? w.now_ns : 0;
}

void cluster_input_propose_control_entry(void *order, struct kap_control_entry notice)
{
    struct kap_cluster_input *o = order;
    const char kind = (char)('0' + notice.kind);
    const struct kap_write head = { .db = notice.subject,
                                    .rp = kap_strn(&kind, 1),
                                    .now_ns = kap_clock_wall(o->opts.clock) };
    kap_lock(&o->lock);
    if (!o->is_stopping) {
        struct cluster_input_write *w = KAP_NEW(struct cluster_input_write);
        w->w.patience_ns = NOTICE_NS;
        put_head(&w->bytes, CLUSTER_INPUT_CONTROL, &head);
        add_write(o, w);
    }
    kap_unlock(&o->lock);
}

bool cluster_input_apply_control_entry(struct kap_cluster_input *o, struct kap_str bytes, int64_t clock_ns)
{
    struct kap_write w;
    if (!bytes.n || bytes.p[0] != CLUSTER_INPUT_CONTROL)
        return false;
    const int kind = cluster_input_read_write(bytes, &w) && w.rp.n == 1 ? w.rp.p[0] - '0' : -1;
    if (kind >= 0 && kind < KAP_CONTROL_ENTRY_KINDS)
        kap_engine_apply_control_entry(o->opts.engine,
                                       (struct kap_control_entry){ (enum kap_control_entry_kind)kind, w.db }, clock_ns);
    return true;
}

/* ---- parsed points ---- */

/* The next entry has the first points of the batch, which loses them. */
static struct cluster_input_write *take_points(struct kap_line_batch *rest, unsigned flags, size_t *points)
{
    struct cluster_input_write *w = KAP_NEW(struct cluster_input_write);
    struct kap_line_batch part = *rest;
    for (part.n = KAP_MIN(rest->n, *points);; *points = part.n /= 2) {
        kap_buf_reset(&w->bytes);
        put_source(&w->bytes, flags, part.points[0].series->family->source);
        kap_packed_write(&part, &w->bytes);
        if (w->bytes.n <= ENTRY_BYTES || part.n == 1)
            break;
    }
    w->points = part.n;
    rest->points += part.n;
    rest->n -= part.n;
    return w;
}

struct refusal { /* KAP_OK: there is none */
    enum kap_status status;
    const char *why; /* The client's response is made later, so this is a constant. */
};

/* Under the lock. */
static void mark_writes(struct kap_cluster_input *o, struct cluster_input_dedup_write *ticket,
                        struct cluster_input_write *w)
{
    cluster_input_number_dedup_write(o, ticket);
    for (const struct kap_dedup_marker *marks = ticket->points.marks; marks && w; marks += w->points, w = w->next)
        kap_dedup_markers_append(&w->marks, marks, w->points);
    kap_free(KAP_STEAL(ticket->points.marks));
}

/* Takes the ticket. After a refusal `done` is not called. */
static struct refusal queue_points(struct kap_cluster_input *o, const struct kap_line_batch *b,
                                   const struct cluster_input_dedup_write *ticket, const struct kap_replog_write *how,
                                   kap_forwarded_fn done, void *ctx)
{
    struct cluster_input_client *c = KAP_NEW(struct cluster_input_client);
    struct cluster_input_write *first = NULL, **end = &first;
    struct refusal refusal = { KAP_OK, "" };
    size_t points = b->n;
    *c = (struct cluster_input_client){ .done = done, .ctx = ctx, .ticket = *ticket };
    for (struct kap_line_batch rest = *b; rest.n > 0; end = &(*end)->next) {
        struct cluster_input_write *w = *end = take_points(&rest, how->is_resubmitted ? CLUSTER_INPUT_RESUBMITTED : 0,
                                                           &points);
        w->w = *how;
        w->w.points = how->is_resubmitted ? 0 : (uint32_t)w->points;
        w->w.digest = kap_str_hash(kap_buf_str(&w->bytes));
        w->identity = ticket->messages ? ticket->messages->identity : 0;
        if (ticket->messages && rest.n == 0)
            kap_buf_add(&w->bookmark, ticket->messages->bookmark);
        const struct kap_work work = cluster_input_work_on(kap_buf_str(&w->bytes),
                                                           w->identity ? w->identity : w->w.digest);
        w->client = c;
        c->left++;
        if (kap_is_quarantined(&work)) /* A client that repeated it would never get to its later points. */
            refusal = (struct refusal){ KAP_EINVAL, "this write is " KAP_QUARANTINED ": see kapacitor-ctl crash list" };
        if (w->bytes.n > POINT_BYTES)
            refusal = (struct refusal){ KAP_ELIMIT, "in a cluster a point may have 24 MiB at most" };
    }
    kap_lock(&o->lock);
    if (refusal.status == KAP_OK && o->is_ended)
        refusal = (struct refusal){ KAP_ESTATE, "this member is stopping: try another one" };
    if (refusal.status == KAP_OK)
        mark_writes(o, &c->ticket, first);
    c->is_listed = refusal.status == KAP_OK && how->patience_ns;
    if (c->is_listed)
        LIST_INSERT_HEAD(&o->clients, c, link);
    for (struct cluster_input_write *next; first; first = next) {
        next = first->next;
        if (refusal.status != KAP_OK)
            write_free(first);
        else
            add_write(o, first);
    }
    kap_unlock(&o->lock);
    if (refusal.status != KAP_OK) {
        kap_dedup_write_done(&c->ticket.points);
        kap_free(c);
    }
    return refusal;
}

static void ignore_answer(void *ctx, enum kap_status status, const char *why)
{
}

/* InfluxDB repeats no write of a subscription, so it has no use for the commit. While it waited, its writes would pile up, and
 * its writers would then send them in no order. */
static bool is_answered_early(struct kap_cluster_input *o, const struct kap_line_batch *b)
{
    kap_lock(&o->lock);
    const bool is_early = o->write_bytes + kap_line_batch_used(b) < EARLY_BYTES;
    kap_unlock(&o->lock);
    return is_early;
}

const char *kap_cluster_input_get_refusal(struct kap_cluster_input *o, struct kap_str database)
{
    return o->refuses && cluster_input_is_forwarded(o, database) ? REMOVED : NULL;
}

void kap_cluster_input_send_input(struct kap_cluster_input *o, struct kap_input *in, bool must_be_taken,
                                  kap_forwarded_fn done, kap_has_left_fn has_left, void *done_ctx)
{
    const struct kap_line_batch *b = kap_input_points(in);
    const struct kap_str db = cluster_input_get_database_name(b);
    const char *why = must_be_taken ? NULL : kap_cluster_input_get_refusal(o, db);
    const struct kap_replog_write how = { .is_balanced = !must_be_taken && cluster_input_is_forwarded(o, db),
                                          .patience_ns = must_be_taken ? 0 : PATIENCE_NS };
    const bool is_early = must_be_taken && is_answered_early(o, b);
    struct cluster_input_dedup_write ticket;
    if (!why)
        cluster_input_make_dedup_write(
            o, b,
            &(struct cluster_input_origin){ .is_subscription = must_be_taken, .has_left = has_left, .ctx = done_ctx },
            &ticket);
    const struct refusal refusal = why ? (struct refusal){ KAP_ESTATE, why }
                                       : queue_points(o, b, &ticket, &how, is_early ? ignore_answer : done, done_ctx);
    if (refusal.status != KAP_OK || is_early)
        done(done_ctx, refusal.status, refusal.why);
    kap_input_free(in);
}

/* With this function the ticket stays open, and so gives its numbers back after a refusal. */
static bool has_reader_left(void *ctx)
{
    return false;
}

void kap_cluster_input_send_messages(struct kap_cluster_input *o, struct kap_input *in,
                                     const struct kap_cluster_input_messages *messages, kap_forwarded_fn done,
                                     void *done_ctx)
{
    const struct kap_line_batch *b = kap_input_points(in);
    const struct kap_replog_write how = { .patience_ns = PATIENCE_NS };
    struct cluster_input_dedup_write ticket;
    cluster_input_make_dedup_write(
        o, b, &(struct cluster_input_origin){ .has_left = has_reader_left, .messages = messages }, &ticket);
    const struct refusal refusal = queue_points(o, b, &ticket, &how, done, done_ctx);
    if (refusal.status != KAP_OK)
        done(done_ctx, refusal.status, refusal.why);
    kap_input_free(in);
}

void cluster_input_send_again(struct kap_cluster_input *o, const struct kap_line_batch *b,
                              struct kap_dedup_marker *marks, kap_forwarded_fn done)
{
    const struct cluster_input_dedup_write ticket = { .points.marks = marks };
    const struct refusal refusal = queue_points(o, b, &ticket, &(struct kap_replog_write){ .is_resubmitted = true },
                                                done, o);
    if (refusal.status != KAP_OK)
        done(o, refusal.status, refusal.why);
}

static void release_writes(void *order)
{
    struct kap_cluster_input *o = order;
    if (o->is_closed)
        return;
    cluster_input_propose_all(o);
    kap_replog_resubmitted_all(o->delivery);
    kap_alerts_touch(o->opts.alerts);
}

void cluster_input_sent_all_again(struct kap_cluster_input *o)
{
    kap_loop_post(o->opts.loop, release_writes, o);
}

/* ---- lines ---- */

/* Lines that arrive while the loop is busy share an entry. Under the lock. */
static struct cluster_input_write *write_for(struct kap_cluster_input *o, const struct kap_write *w, bool is_of_side)
{
    struct cluster_input_write *last = o->writes ? o->last_write : NULL;
    struct kap_write has;
    if (last && !last->client && !last->is_repeated && !last->w.patience_ns &&
        last->bytes.n + w->body.n < ENTRY_BYTES && cluster_input_read_write(kap_buf_str(&last->bytes), &has) &&
        has.is_own == w->is_own && last->w.is_of_side == is_of_side && last->w.is_looped == (w->loop != NULL) &&
        kap_str_eq(has.db, w->db) && kap_str_eq(has.rp, w->rp))
        return last;
    struct kap_write head = *w;
    head.now_ns = kap_clock_wall(o->opts.clock);
    last = KAP_NEW(struct cluster_input_write);
    last->w.is_looped = w->loop != NULL;
    last->w.is_of_side = is_of_side;
    o->looped += w->loop != NULL;
    put_head(&last->bytes, w->is_own ? CLUSTER_INPUT_OWN : 0, &head);
    add_write(o, last);
    return last;
}

/* Returns the number of their points. */
static size_t make_ticket_for_lines(struct kap_cluster_input *o, const struct kap_write *w,
                                    struct cluster_input_dedup_write *ret)
{
    static const struct kap_line_batch no_points;
    struct kap_write lines = *w;
    struct kap_input *in = w->parsed;
    struct kap_error err;
    size_t n;
    lines.is_ordered = true;
    if (!in)
        (void)kap_engine_parse(o->opts.engine, &lines, &in, &n, &err);
    const struct kap_line_batch *b = in ? kap_input_points(in) : &no_points;
    cluster_input_make_dedup_write(
        o, b, &(struct cluster_input_origin){ w->is_subscribed, w->is_own || w->is_scraped, w->loop }, ret);
    n = b->n;
    if (!w->parsed)
        kap_input_free(in);
    return n;
}

/* A scrape that began while this member was cut off may time out after it has joined. The clock may have been set back. */
static bool has_joined_since(const struct kap_cluster_input *o, int64_t wall_ns)
{
    const int64_t joined_ns = o->joined_ns;
    return wall_ns < joined_ns && joined_ns <= kap_clock_wall(o->opts.clock);
}

enum kap_status kap_cluster_input_send_lines(struct kap_cluster_input *o, const struct kap_write *w, bool may_wait,
                                             struct kap_error *err)
{
    if (w->body.n > POINT_BYTES)
        return kap_fail(err, KAP_ELIMIT, "in a cluster a scrape or a message may have 24 MiB at most");
    const struct kap_line_batch *scrape = w->is_scraped && w->parsed ? kap_input_points(w->parsed) : NULL;
    const bool has_failed = scrape && cluster_input_is_failed_scrape(scrape, 0);
    if (has_failed && has_joined_since(o, scrape->points[0].time_ns))
        return KAP_OK;
    struct cluster_input_dedup_write ticket;
    const size_t points = make_ticket_for_lines(o, w, &ticket);
    kap_lock(&o->lock);
    while (may_wait && o->write_bytes >= LINES_BYTES && !o->is_ended)
        kap_cond_wait(&o->has_room, &o->lock);
    const bool is_taken = o->write_bytes < LINES_BYTES && !o->is_ended;
    const char *why_not = o->is_ended ? "the server is stopping" : "too many points are waiting for the other members";
    if (is_taken) {
        struct cluster_input_write *to = write_for(o, w, has_failed);
        cluster_input_number_dedup_write(o, &ticket);
        kap_dedup_markers_append(&to->marks, ticket.points.marks, points);
        to->points += points;
        to->w.points += w->is_own || has_failed ? 0 : (uint32_t)points;
        kap_buf_add(&to->bytes, w->body);
        kap_buf_addc(&to->bytes, '\n');
        o->write_bytes += w->body.n + 1;
    }
    kap_unlock(&o->lock);
    kap_dedup_write_done(&ticket.points);
    return is_taken ? KAP_OK : kap_fail(err, KAP_ELIMIT, "%s", why_not);
}

bool cluster_input_await_looped(void *order)
{
    struct kap_cluster_input *o = order;
    const int64_t until_ns = kap_clock_mono(o->opts.clock) + LOOPED_NS;
    kap_lock(&o->lock);
    const uint64_t looped = o->looped;
    for (int64_t left_ns = LOOPED_NS; o->looped_answered < looped && left_ns > 0;
         left_ns = until_ns - kap_clock_mono(o->opts.clock))
        (void)kap_cond_wait_for(&o->has_room, &o->lock, left_ns);
    const bool are_answered = o->looped_answered >= looped;
    kap_unlock(&o->lock);
    return are_answered;
}
