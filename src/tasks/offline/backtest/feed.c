/* The feed of a backtest: starts the rules (the scripts under test), passes the same data to each of them, and counts
 * it. Data from before the tested range only builds up the state of the nodes. This file reads recordings itself;
 * lines.c reads line protocol, measurements.c past points, and queries.c the responses for batch rules. internal.h
 * describes the exported functions. */
#include "tasks/offline/backtest/internal.h"

#include "base/memory/mem.h"
#include "inputs/batch/source.h"
#include "inputs/backfill/points.h"
#include "tasks/offline/replay/recording.h"

/* Progress is reported after every so many points. */
#define PROGRESS_POINTS 200000

/* --- Starting and stopping the rules --- */

void kap_feed_init(struct kap_feed *f, struct kap_backtest *b, const struct kap_muted_registry *muted,
                   struct kap_graph **graphs, size_t n)
{
    *f = (struct kap_feed){ .b = b, .muted = muted, .graphs = graphs, .n = n, .start_ns = NO_TIME };
    f->left_out = json_array();
    f->rule_reads_dbrp = KAP_ARRAY(bool, n + 1);
    kap_feed_reset(f);
}

void kap_feed_reset(struct kap_feed *f)
{
    for (size_t i = 0; f->rules && i < f->n; i++)
        kap_rule_free(f->rules[i]);
    kap_free((void *)KAP_STEAL(f->rules));
    f->is_in_range = false;
    f->points = 0;
    f->first_ns = f->last_ns = NO_TIME;
}

void kap_feed_done(struct kap_feed *f)
{
    kap_feed_reset(f);
    kap_past_points_free(f->file_points);
    kap_buf_done(&f->source);
    kap_free(f->rule_reads_dbrp);
    json_decref(f->left_out);
}

/* Returns the task ID under which the rule with this index runs. Event IDs often contain the task ID, so a rule without
 * its own runs under that of the task that it is compared with. The last resort is the file name of the first
 * script. */
static struct kap_str choose_task_id(const struct kap_backtest *b, size_t rule)
{
    const size_t script = rule < b->nscripts ? rule : 0;
    if (b->tasks[script].n || b->tasks[1 - script].n)
        return b->tasks[script].n ? b->tasks[script] : b->tasks[1 - script];
    struct kap_str name = b->scripts[0].name;
    const char *slash = name.n ? memrchr(name.p, '/', name.n) : NULL;
    if (slash)
        name = kap_strn(slash + 1, name.n - (size_t)(slash + 1 - name.p));
    if (kap_str_has_extension(name, ".tick"))
        name.n -= strlen(".tick");
    return name;
}

enum kap_status kap_feed_start_rules(struct kap_feed *f, int64_t start_ns, struct kap_error *err)
{
    if (f->rules)
        return KAP_OK;
    f->rules = KAP_ARRAY(struct kap_rule *, f->n + 1);
    for (size_t i = 0; i < f->n; i++)
        KAP_TRY(kap_rule_new(f->b, f->muted, f->graphs[i], choose_task_id(f->b, i), start_ns, &f->rules[i], err));
    if (f->b->curve)
        kap_rule_record_curve(f->rules[0]);
    return KAP_OK;
}

enum kap_status kap_feed_begin_range(struct kap_feed *f, struct kap_error *err)
{
    for (size_t i = 0; !f->is_in_range && f->b->from_ns != NO_TIME && i < f->n; i++)
        KAP_TRY(kap_rule_count_from(f->rules[i], f->b->from_ns, err));
    f->is_in_range = true;
    return KAP_OK;
}

void kap_feed_add_remark(const struct kap_feed *f, int line, const char *subject, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    json_t *why = json_vsprintf(fmt, ap);
    va_end(ap);
    json_array_append_new(f->left_out, json_pack("{s:i,s:s,s:o}", "line", line, "node", subject, "why", why));
}

/* --- Counting points and passing them on --- */

void kap_feed_count(struct kap_feed *f, int64_t time_ns, uint64_t points)
{
    if (!f->is_in_range)
        return;
    f->first_ns = f->first_ns == NO_TIME ? time_ns : KAP_MIN(f->first_ns, time_ns);
    f->last_ns = KAP_MAX(f->last_ns, time_ns);
    const bool report = f->b->progress && (f->points + points) / PROGRESS_POINTS != f->points / PROGRESS_POINTS;
    f->points += points;
    if (report)
        f->b->progress(f->b->ctx, time_ns, f->points);
}

static bool is_after_range(const struct kap_backtest *b, int64_t time_ns)
{
    return b->to_ns != NO_TIME && time_ns >= b->to_ns;
}

/* Determines which rules read the database and retention policy of `p`, as two rules may read different ones. The
 * points of a file go to every rule, as in a replay. */
static void find_readers(struct kap_feed *f, const struct kap_point *p)
{
    f->db = p->db;
    f->rp = p->rp;
    for (size_t i = 0; i < f->n; i++) {
        const struct kap_graph *g = f->graphs[i];
        f->rule_reads_dbrp[i] = f->b->data != NULL;
        for (size_t k = 0; k < g->ndbrps; k++)
            f->rule_reads_dbrp[i] |= kap_sym(g->dbrps[k].db) == p->db && kap_sym(g->dbrps[k].rp) == p->rp;
    }
}

enum kap_status kap_feed_point(struct kap_feed *f, const struct kap_point *p, int64_t clock_ns, struct kap_error *err)
{
    if (is_after_range(f->b, p->time_ns))
        return KAP_OK;
    if (!f->is_in_range && clock_ns >= f->b->from_ns)
        KAP_TRY(kap_feed_begin_range(f, err));
    if (p->db != f->db || p->rp != f->rp)
        find_readers(f, p);
    kap_feed_count(f, p->time_ns, 1);
    for (size_t i = 0; i < f->n; i++)
        if (f->rule_reads_dbrp[i])
            KAP_TRY(kap_rule_feed_point(f->rules[i], p, clock_ns, err));
    return f->b->cancel && atomic_load(f->b->cancel) ? kap_fail(err, KAP_ESTATE, "stopped") : KAP_OK;
}

/* --- Recordings --- */

static enum kap_status feed_recorded_point(void *ctx, const struct kap_point *p, int64_t clock_ns,
                                           struct kap_error *err)
{
    return kap_feed_point(ctx, p, clock_ns, err);
}

/* Passes a recorded batch of the query with the index `query` to the corresponding query node of each rule. */
static enum kap_status feed_block(void *ctx, size_t query, struct kap_block *b, struct kap_error *err)
{
    struct kap_feed *f = ctx;
    if (is_after_range(f->b, b->time_ns))
        return KAP_OK;
    if (b->time_ns >= f->b->from_ns)
        KAP_TRY(kap_feed_begin_range(f, err));
    kap_feed_count(f, b->time_ns, b->n);
    for (size_t i = 0; i < f->n; i++) {
        size_t n;
        KAP_AUTO_FREE const struct kap_graph_node **nodes = kap_batch_source_list_nodes(f->graphs[i], &n);
        KAP_TRY(kap_rule_feed_block(f->rules[i], nodes[query]->name, b, err));
    }
    return KAP_OK;
}

/* Fails unless every rule has as many query nodes as the recording has queries. */
static enum kap_status check_query_count(const struct kap_feed *f, size_t recorded, struct kap_error *err)
{
    for (size_t i = 0; i < f->n; i++) {
        size_t n;
        kap_free((void *)kap_batch_source_list_nodes(f->graphs[i], &n));
        if (n != recorded)
            return kap_fail(err, KAP_EINVAL, "the recording is of %zu queries, the rule has %zu", recorded, n);
    }
    return KAP_OK;
}

static enum kap_status feed_batch_recording(struct kap_feed *f, struct kap_error *err)
{
    struct kap_brpl_reader *r;
    KAP_TRY(kap_brpl_open(f->b->data, &r, err));
    enum kap_status st = check_query_count(f, kap_brpl_query_count(r), err);
    if (st == KAP_OK)
        st = kap_brpl_each(r, feed_block, f, err);
    kap_brpl_close(r);
    return st;
}

/* --- Choosing the source and running --- */

static bool ends_with(const char *path, const char *ending)
{
    return path && kap_str_has_suffix(kap_str(path), kap_str(ending));
}

static enum kap_status feed_line_point(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    return kap_feed_point(ctx, p, p->time_ns, err);
}

/* Finds the first time in the data file, and starts the rules at that time. A file with line protocol is loaded
 * completely here. */
static enum kap_status start_rules_for_file(struct kap_feed *f, struct kap_error *err)
{
    const char *path = f->b->data;
    enum kap_status st;
    if (ends_with(path, ".srpl"))
        st = kap_srpl_read_start_time(path, &f->start_ns, err);
    else if (ends_with(path, ".brpl"))
        st = kap_brpl_read_start_time(path, &f->start_ns, err);
    else
        st = kap_feed_read_lines(f, err);
    if (st != KAP_OK)
        return kap_wrap(err, "%s", path);
    return f->start_ns == NO_TIME ? kap_fail(err, KAP_ENOTFOUND, "%s has no points", path)
                                  : kap_feed_start_rules(f, f->start_ns, err);
}

/* Passes the contents of the data file to the rules. Fails if the kind of file does not suit the type of the rules. */
static enum kap_status feed_file(struct kap_feed *f, struct kap_error *err)
{
    const bool is_batch = f->graphs[0]->type == KAP_TASK_BATCH;
    kap_buf_adds(&f->source, f->b->data);
    if (is_batch != ends_with(f->b->data, ".brpl"))
        return kap_fail(err, KAP_EINVAL, "a %s rule takes %s", is_batch ? "batch" : "stream",
                        is_batch ? "recordings *.brpl" : "recordings *.srpl and line protocol");
    if (f->file_points)
        return kap_past_points_each(f->file_points, feed_line_point, f, err);
    return is_batch ? feed_batch_recording(f, err) : kap_srpl_each(f->b->data, feed_recorded_point, f, err);
}

/* Feeds the rules from the data file if there is one, otherwise from queries (batch rules) or past points (stream
 * rules). */
static enum kap_status feed_all(struct kap_feed *f, struct kap_error *err)
{
    if (!f->b->data)
        return f->graphs[0]->type == KAP_TASK_BATCH ? kap_feed_queries(f, err) : kap_feed_measurements(f, err);
    KAP_TRY(start_rules_for_file(f, err));
    return feed_file(f, err) == KAP_OK ? KAP_OK : kap_wrap(err, "%s", f->b->data);
}

enum kap_status kap_feed_run(struct kap_feed *f, struct kap_error *err)
{
    KAP_TRY(feed_all(f, err));
    KAP_TRY(kap_feed_start_rules(f, f->b->from_ns, err));
    if (f->points == 0 && !f->has_data) {
        if (f->b->ret_cause)
            *f->b->ret_cause = "no-points";
        return kap_fail(err, KAP_ENOTFOUND, "there are no points in that range: %s", kap_buf_str(&f->source).p);
    }
    KAP_TRY(kap_feed_begin_range(f, err));
    for (size_t i = 0; i < f->n; i++)
        KAP_TRY(kap_rule_finish(f->rules[i], f->b->to_ns == NO_TIME ? f->last_ns : f->b->to_ns, err));
    return KAP_OK;
}
