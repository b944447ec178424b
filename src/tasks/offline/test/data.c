/* Feeds the input of one case of `kapacitor test` to the task, which runs on an offline runner whose clock follows the
 * data. internal.h describes the exported functions. The input is a recording, or line protocol with readable times and
 * two directives:
 *
 *      cpu,host=a usage=3 2020-01-01T00:00:10Z   A time in RFC 3339, or a number in the case's precision.
 *      cpu,host=a usage=4 +20s                   A time relative to the start of the case.
 *      cpu,host=a usage=5                        A point without a time gets that of the clock.
 *      advance 1m                                Advances the clock without any data.
 *      batch 2020-01-01T00:01:00Z query1         The lines below are the response for this query node.
 *
 * In a response, consecutive lines of the same series form one batch. */
#include "tasks/offline/test/internal.h"

#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/memory/mem.h"
#include "inputs/batch/source.h"
#include "base/data/line.h"
#include "stream/runtime/offline_runner.h"
#include "tasks/offline/replay/recording.h"

/* The state of feeding one case. */
struct feeder {
    const struct kap_task_test_case *c;
    struct kap_runner *runner;
    /* The time from which relative times count. */
    int64_t start_ns;
    /* Names of the query nodes, in the order of the graph. */
    const char *const *queries;
    /* The query nodes, in the order in which recordings store them. */
    const struct kap_graph_node *const *recording_order;
    size_t nqueries;
    /* A `batch` line has begun a response for the query node `node`, with the time `batch_ns`. */
    bool is_in_response;
    const char *node;
    int64_t batch_ns;
    /* The lines of the current series that are not fed yet. */
    struct kap_buf lines;
    /* Measurement and tags of those lines. It points into the case's data. */
    struct kap_str series;
    /* The case's data after the current line. */
    struct kap_str rest;
};

/* --- Parsing lines --- */

static struct kap_str trim(struct kap_str s)
{
    return kap_str_trim(s);
}

/* Removes the next line from *rest and returns it trimmed in *ret, skipping empty lines and comments. Returns false at
 * the end. */
static bool next_line(struct kap_str *rest, struct kap_str *ret)
{
    while (rest->n) {
        const char *end = memchr(rest->p, '\n', rest->n);
        const size_t n = end ? (size_t)(end - rest->p) : rest->n;
        *ret = trim(kap_strn(rest->p, n));
        *rest = kap_strn(rest->p + n + (end != NULL), rest->n - n - (end != NULL));
        if (ret->n && ret->p[0] != '#')
            return true;
    }
    return false;
}

/* Removes the first word from *line and returns it. */
static struct kap_str take_word(struct kap_str *line)
{
    const char *space = line->n ? memchr(line->p, ' ', line->n) : NULL;
    const struct kap_str first = space ? kap_strn(line->p, (size_t)(space - line->p)) : *line;
    *line = trim(kap_strn(line->p + first.n, line->n - first.n));
    return first;
}

/* Returns true if the line is the directive `name`. A point of a measurement with that name differs from it in having
 * an '='. */
static bool is_directive(struct kap_str line, const char *name)
{
    const struct kap_str first = take_word(&line);
    return kap_str_is(first, name) && (line.n == 0 || !memchr(line.p, '=', line.n));
}

/* Parses a time: "+DURATION" from the start of the case, a number in the case's precision, or RFC 3339. */
static enum kap_status read_time(const struct feeder *f, struct kap_str s, int64_t *ret, struct kap_error *err)
{
    int64_t i, ns;
    if (s.n && s.p[0] == '+') {
        KAP_TRY(kap_duration_parse_influx(kap_strn(s.p + 1, s.n - 1), &ns, err));
        *ret = f->start_ns + ns;
        return KAP_OK;
    }
    if (!kap_str_to_i64(s, &i))
        return kap_time_parse_rfc3339(s, ret, err);
    if (__builtin_mul_overflow(i, f->c->unit_ns, ret))
        return kap_fail(err, KAP_EINVAL, "time %.*s is out of range", KAP_STR_ARG(s));
    return KAP_OK;
}

/* If the line ends with a time, stores that in *ret and the line without it in *rest, and returns true. */
static bool split_time(const struct feeder *f, struct kap_str line, struct kap_str *rest, int64_t *ret)
{
    struct kap_error ignored;
    const char *space = line.n ? memrchr(line.p, ' ', line.n) : NULL;
    if (!space)
        return false;
    const struct kap_str last = kap_strn(space + 1, (size_t)(line.p + line.n - space) - 1);
    if (last.n == 0 || memchr(last.p, '=', last.n) || read_time(f, last, ret, &ignored) != KAP_OK)
        return false;
    *rest = trim(kap_strn(line.p, (size_t)(space - line.p)));
    return true;
}

/* Returns the measurement and tags of a line, which end at the first unescaped space. */
static struct kap_str get_series(struct kap_str line)
{
    for (size_t i = 0; i < line.n; i++) {
        if (line.p[i] == '\\')
            i++;
        else if (line.p[i] == ' ')
            return kap_strn(line.p, i);
    }
    return line;
}

/* Appends the measurement of a series to `name`, and its tag keys to `dims`. For "cpu,host=a,dc=b" they are "cpu" and
 * "host,dc". */
static void split_series(struct kap_str series, struct kap_buf *name, struct kap_buf *dims)
{
    bool in_name = true, in_key = false;
    for (size_t i = 0; i < series.n; i++) {
        const char c = series.p[i];
        if (c == ',') {
            if (dims->n)
                kap_buf_addc(dims, ',');
            in_name = false;
            in_key = true;
        } else if (c == '=' && in_key) {
            in_key = false;
        } else if (in_name || in_key) {
            const bool escaped = c == '\\' && i + 1 < series.n;
            kap_buf_addc(in_name ? name : dims, escaped ? series.p[++i] : c);
        } else if (c == '\\') {
            i++;
        }
    }
}

/* Returns the time to which the clock advances for a point of the time `time_ns`. It looks at the next line with a
 * time, so that the clock does not follow a point that is dated far ahead. */
static int64_t get_clock_time(const struct feeder *f, int64_t time_ns)
{
    struct kap_str rest = f->rest, line, before;
    int64_t next_ns;
    while (next_line(&rest, &line))
        if (!is_directive(line, "advance") && split_time(f, line, &before, &next_ns))
            return kap_runner_clock_at(time_ns, next_ns);
    return time_ns;
}

/* --- Feeding text --- */

/* Passes the collected lines of one series to the query node as a batch. */
static enum kap_status end_series(struct feeder *f, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    KAP_AUTO_BUF struct kap_buf dims = { 0 };
    if (f->lines.n == 0)
        return KAP_OK;
    split_series(f->series, &name, &dims);
    const enum kap_status st = kap_runner_write_batch(f->runner, f->node, kap_buf_str(&name).p, f->batch_ns,
                                                      kap_buf_str(&dims).p, f->lines.p, err);
    kap_buf_reset(&f->lines);
    KAP_TRY(st);
    return kap_runner_check(f->runner, err);
}

/* Feeds the last batch of the current response, if one is open, and reports to the query node that the response is
 * complete, even if it was empty. */
static enum kap_status end_response(struct feeder *f, struct kap_error *err)
{
    KAP_TRY(end_series(f, err));
    if (!f->is_in_response)
        return KAP_OK;
    kap_runner_end_response(f->runner, f->node, f->batch_ns);
    kap_runner_progress(f->runner, f->node, f->batch_ns + 1);
    return kap_runner_check(f->runner, err);
}

/* Handles the line "batch TIME [NODE]", which begins a response. The default is the first query node. */
static enum kap_status begin_response(struct feeder *f, struct kap_str line, struct kap_error *err)
{
    (void)take_word(&line);
    const struct kap_str time = take_word(&line);
    if (f->nqueries == 0)
        return kap_fail(err, KAP_EINVAL, "batches are for tasks that query");
    KAP_TRY(read_time(f, time, &f->batch_ns, err));
    f->node = line.n ? NULL : f->queries[0];
    for (size_t i = 0; line.n && i < f->nqueries; i++)
        if (kap_str_is(line, f->queries[i]))
            f->node = f->queries[i];
    if (!f->node)
        return kap_fail(err, KAP_EINVAL, "there is no query %.*s", KAP_STR_ARG(line));
    f->is_in_response = true;
    kap_runner_advance_if_later(f->runner, f->batch_ns);
    return KAP_OK;
}

/* Handles a line with a point. Outside a response the point is fed at once, which is an error for a batch task. Within
 * a response it is added to the current batch. */
static enum kap_status feed_point_line(struct feeder *f, struct kap_str line, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    int64_t ns = kap_runner_now(f->runner);
    const bool has_time = split_time(f, line, &line, &ns);
    kap_buf_addf(&text, "%.*s %lld\n", KAP_STR_ARG(line), (long long)ns);
    if (!f->is_in_response) {
        if (f->nqueries)
            return kap_fail(err, KAP_EINVAL, "data of a batch task needs a line 'batch TIME' above it");
        if (has_time && ns > kap_runner_now(f->runner))
            kap_runner_advance_if_later(f->runner, get_clock_time(f, ns));
        KAP_TRY(kap_runner_write(f->runner, f->c->db, f->c->rp, text.p, err));
        return kap_runner_check(f->runner, err);
    }
    if (!kap_str_eq(f->series, get_series(line)))
        KAP_TRY(end_series(f, err));
    f->series = get_series(line);
    kap_buf_add(&f->lines, kap_buf_str(&text));
    return KAP_OK;
}

/* Handles one line, which is a directive or a point. */
static enum kap_status feed_text_line(struct feeder *f, struct kap_str line, struct kap_error *err)
{
    int64_t ns;
    if (is_directive(line, "batch")) {
        KAP_TRY(end_response(f, err));
        return begin_response(f, line, err);
    }
    if (!is_directive(line, "advance"))
        return feed_point_line(f, line, err);
    KAP_TRY(end_series(f, err));
    (void)take_word(&line);
    KAP_TRY(kap_duration_parse_influx(line, &ns, err));
    kap_runner_advance(f->runner, kap_runner_now(f->runner) + ns);
    return kap_runner_check(f->runner, err);
}

static enum kap_status feed_text(struct feeder *f, struct kap_error *err)
{
    struct kap_str line;
    f->rest = f->c->data;
    while (next_line(&f->rest, &line))
        if (feed_text_line(f, line, err) != KAP_OK)
            return kap_wrap(err, "data: \"%.*s\"", (int)KAP_MIN(line.n, 200), line.p);
    return end_response(f, err);
}

/* --- Feeding recordings --- */

static enum kap_status feed_point(void *ctx, const struct kap_point *p, int64_t clock_ns, struct kap_error *err)
{
    const struct feeder *f = ctx;
    kap_runner_advance_if_later(f->runner, clock_ns);
    kap_runner_point(f->runner, NULL, p);
    return kap_runner_check(f->runner, err);
}

static enum kap_status feed_block(void *ctx, size_t query, struct kap_block *b, struct kap_error *err)
{
    const struct feeder *f = ctx;
    kap_runner_advance_if_later(f->runner, b->time_ns);
    kap_runner_block(f->runner, f->recording_order[query]->name, b);
    return kap_runner_check(f->runner, err);
}

static enum kap_status feed_batches(struct feeder *f, struct kap_error *err)
{
    struct kap_brpl_reader *r;
    KAP_TRY(kap_brpl_open(f->c->recording, &r, err));
    const enum kap_status st = kap_brpl_query_count(r) == f->nqueries
                                   ? kap_brpl_each(r, feed_block, f, err)
                                   : kap_fail(err, KAP_EINVAL, "the recording is of %zu queries, the task has %zu",
                                              kap_brpl_query_count(r), f->nqueries);
    kap_brpl_close(r);
    return st;
}

static bool is_stream_recording(const char *recording)
{
    return kap_str_has_suffix(kap_str(recording), KAP_STR(".srpl"));
}

static enum kap_status feed_recording(struct feeder *f, struct kap_error *err)
{
    const bool batch = f->nqueries > 0;
    if (batch == is_stream_recording(f->c->recording))
        return kap_fail(err, KAP_EINVAL, "a %s task takes recordings *%s", batch ? "batch" : "stream",
                        batch ? ".brpl" : ".srpl");
    return batch ? feed_batches(f, err) : kap_srpl_each(f->c->recording, feed_point, f, err);
}

/* --- Entry points --- */

enum kap_status kap_task_test_find_start(const struct kap_task_test_case *c, int64_t *ret_ns, struct kap_error *err)
{
    const struct feeder f = { .c = c };
    struct kap_str rest = c->data, line;
    *ret_ns = c->start_ns;
    if (c->has_start)
        return KAP_OK;
    if (c->recording)
        return is_stream_recording(c->recording) ? kap_srpl_read_start_time(c->recording, ret_ns, err)
                                                 : kap_brpl_read_start_time(c->recording, ret_ns, err);
    while (next_line(&rest, &line)) {
        int64_t ns;
        struct kap_str before, words = line;
        if (is_directive(line, "advance"))
            return KAP_OK;
        (void)take_word(&words);
        const struct kap_str time = is_directive(line, "batch") ? take_word(&words) : KAP_STR("");
        const char *space = memrchr(line.p, ' ', line.n);
        if ((space && space[1] == '+') || (time.n && time.p[0] == '+'))
            return KAP_OK;
        if (time.n && read_time(&f, time, &ns, NULL) == KAP_OK)
            *ret_ns = ns;
        else if (!time.n && split_time(&f, line, &before, &ns))
            *ret_ns = get_clock_time(&(struct feeder){ .c = c, .start_ns = ns, .rest = rest }, ns);
        return KAP_OK;
    }
    return KAP_OK;
}

enum kap_status kap_task_test_feed(const struct kap_task_test_case *c, const struct kap_graph *graph,
                                   struct kap_runner *runner, int64_t start_ns, struct kap_error *err)
{
    const char **queries = KAP_ARRAY(const char *, graph->n + 1);
    size_t n;
    KAP_AUTO_FREE const struct kap_graph_node **recorded = kap_batch_source_list_nodes(graph, &n);
    struct feeder f = {
        .c = c, .runner = runner, .start_ns = start_ns, .queries = queries, .recording_order = recorded
    };
    for (size_t i = 0; i < graph->n; i++)
        if (kap_batch_source_is_query_node(graph->nodes[i]))
            queries[f.nqueries++] = graph->nodes[i]->name;
    enum kap_status st = feed_text(&f, err);
    if (st == KAP_OK && c->recording) {
        st = feed_recording(&f, err);
        if (st != KAP_OK)
            kap_wrap(err, "%s", c->recording);
    }
    if (st == KAP_OK && c->advance_ns) {
        kap_runner_advance(runner, kap_runner_now(runner) + c->advance_ns);
        st = kap_runner_check(runner, err);
    }
    kap_buf_done(&f.lines);
    kap_free((void *)queries);
    return st;
}
