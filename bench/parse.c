/* How long parsing and routing take, in process and without a network: nanoseconds per line of line protocol.
 * Every figure is checked: the sums of what came out must be those of what went in.
 *
 *     parse [million points]
 *     parse MILLION remote      samples as Prometheus sends them, beside lines with the same series and one field
 */
#include "base/memory/mem.h"
#include "base/data/remote_write.h"
#include "stream/engine/engine.h"
#include "stream/runtime/instance.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { LINES = 5000, HOSTS = 1000 };

static double now_s(clockid_t clock)
{
    struct timespec ts;
    clock_gettime(clock, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec * 1e-9;
}

/* A body as the load generator of the benchmarks writes it: four fields, hosts in turn. */
static int64_t make_body(struct kap_buf *b, int first)
{
    int64_t sum = 0;
    for (int i = 0; i < LINES; i++) {
        const int n = first + i;
        /* integers only: printing floats would take more instructions than reading them */
        kap_buf_addf(b, "cpu,dc=dc%d,host=host%05d value=%d.%04d,aux=%di,user=%d.%03d0,sys=%d.%02d00 %d\n", n % 4,
                     n % HOSTS, n % 4096 / 16, n % 16 * 625, n % 100, n % 1000 / 8, n % 8 * 125, n % 777 / 4,
                     n % 777 % 4 * 25, 1500000000 + n / HOSTS);
        sum += n % 100;
    }
    return sum;
}

static void fail(const char *why)
{
    fprintf(stderr, "parse: %s\n", why);
    exit(1);
}

static void report(const char *what, double s, double points)
{
    printf("%-28s %7.1f ns per point  %6.3f CPU s per million\n", what, s / points * 1e9, s / points * 1e6);
}

static void bench_parse(const struct kap_buf *bodies, size_t nbodies, int64_t want, int rounds, bool discard,
                        const char *what)
{
    struct kap_series_cache *cache = kap_series_cache_new(1 << 20, NULL);
    struct kap_line_parser *parser = kap_line_parser_new();
    const struct kap_source source = { kap_sym_c("db"), kap_sym_c("rp"), 0 };
    const struct kap_line_options opts = { .unit_ns = 1000000000, .discard = discard };
    const struct kap_sym *aux = kap_sym_c("aux");
    struct kap_line_batch b = { 0 };
    size_t points = 0;
    const double start = now_s(CLOCK_THREAD_CPUTIME_ID);
    for (int r = 0; r < rounds; r++) {
        for (size_t i = 0; i < nbodies; i++) {
            struct kap_error err;
            if (kap_line_parse(parser, cache, &source, kap_buf_str(&bodies[i]), &opts, &b, &err) != KAP_OK)
                fail(err.msg);
            points += b.n;
            if (r || discard)
                continue;
            for (size_t k = 0; k < b.n; k++) { /* once */
                struct kap_line_field_buf room;
                struct kap_point p;
                kap_line_batch_point(&b, k, &room, &p);
                want -= kap_point_field(&p, aux)->i;
            }
        }
    }
    const double s = now_s(CLOCK_THREAD_CPUTIME_ID) - start;
    if (!discard && want != 0)
        fail("the sum is wrong");
    if (points != (size_t)rounds * nbodies * LINES)
        fail("points are missing");
    report(what, s, (double)points);
    kap_line_batch_done(&b);
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
}

/* ---- through the engine ---- */

static _Atomic int64_t sum;

static void add_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    sum += p->fields[1].v.i;
}

static const struct kap_node_run root_run = { 0 }, add_run = { .point = add_point };
static const struct kap_node_type root_type = {
    .name = "stream", .kind = "stream", .wants = KAP_EDGE_NONE, .provides = KAP_EDGE_STREAM, .run = &root_run
};
static const struct kap_node_type add_type = {
    .name = "add", .kind = "add", .wants = KAP_EDGE_STREAM, .provides = KAP_EDGE_STREAM, .run = &add_run
};

static void bench_engine(const struct kap_buf *bodies, size_t nbodies, int64_t want, int rounds, bool task,
                         const char *what)
{
    static const struct kap_services services = { .clock = &kap_clock_system };
    const struct kap_engine_options opts = { .services = &services };
    struct kap_engine *e;
    struct kap_error err;
    if (kap_engine_new(&opts, &e, &err) != KAP_OK)
        fail(err.msg);
    if (task) {
        struct kap_graph *g = kap_graph_new(KAP_TASK_STREAM);
        struct kap_graph_node *root, *node;
        const struct kap_dbrp dbrp = { KAP_STR("db"), KAP_STR("rp") };
        const struct kap_task_options t = { .id = KAP_STR("t"), .graph = g, .dbrps = &dbrp, .ndbrps = 1 };
        if (kap_graph_add(g, NULL, &root_type, &root, &err) != KAP_OK ||
            kap_graph_add(g, root, &add_type, &node, &err) != KAP_OK || kap_engine_start(e, &t, &err) != KAP_OK)
            fail(err.msg);
        kap_graph_unref(g);
    }
    sum = 0;
    const double start = now_s(CLOCK_PROCESS_CPUTIME_ID);
    for (int r = 0; r < rounds; r++)
        for (size_t i = 0; i < nbodies; i++) {
            const struct kap_write w = { KAP_STR("db"), KAP_STR("rp"), KAP_STR("s"), kap_buf_str(&bodies[i]) };
            if (kap_engine_write(e, &w, NULL, &err) != KAP_OK)
                fail(err.msg);
        }
    kap_engine_drain(e);
    const double s = now_s(CLOCK_PROCESS_CPUTIME_ID) - start;
    if (task && sum != want * rounds)
        fail("the sum is wrong");
    report(what, s, (double)rounds * (double)nbodies * LINES);
    kap_engine_free(e);
}

/* ---- remote write ---- */

static void add_bytes(struct kap_buf *b, char field, struct kap_str s)
{
    kap_buf_addc(b, (char)(field << 3 | 2));
    kap_buf_addc(b, (char)s.n); /* below 128 */
    kap_buf_add(b, s);
}

static void add_label(struct kap_buf *series, const char *name, const char *value)
{
    KAP_AUTO_BUF struct kap_buf label = { 0 };
    add_bytes(&label, 1, kap_str(name));
    add_bytes(&label, 2, kap_str(value));
    add_bytes(series, 1, kap_buf_str(&label));
}

/* The same samples in both forms. */
static void make_samples(struct kap_buf *packed, struct kap_buf *lines)
{
    for (int i = 0; i < LINES; i++) {
        KAP_AUTO_BUF struct kap_buf series = { 0 }, sample = { 0 };
        char dc[16], host[16];
        const double value = (double)(i % 4096) / 16;
        snprintf(dc, sizeof dc, "dc%d", i % 4);
        snprintf(host, sizeof host, "host%05d", i);
        add_label(&series, "__name__", "cpu_seconds_total");
        add_label(&series, "dc", dc);
        add_label(&series, "host", host);
        kap_buf_addc(&sample, 1 << 3 | 1);
        kap_buf_addn(&sample, &value, sizeof value);
        kap_buf_addc(&sample, 2 << 3);
        for (uint64_t ms = 1500000000123; ms; ms >>= 7)
            kap_buf_addc(&sample, (char)((ms & 127) | (ms > 127 ? 128 : 0)));
        add_bytes(&series, 2, kap_buf_str(&sample));
        add_bytes(packed, 1, kap_buf_str(&series));
        kap_buf_addf(lines, "cpu_seconds_total,dc=%s,host=%s value=%.4f 1500000000123\n", dc, host, value);
    }
}

static void bench_samples(const struct kap_buf *body, int rounds, bool remote, const char *what)
{
    struct kap_series_cache *cache = kap_series_cache_new(1 << 20, NULL);
    struct kap_line_parser *parser = kap_line_parser_new();
    const struct kap_source source = { kap_sym_c("db"), kap_sym_c("rp"), 0 };
    const struct kap_line_options opts = { .unit_ns = 1000000 };
    struct kap_line_batch b = { 0 };
    struct kap_line_field_buf room;
    struct kap_point last = { 0 };
    struct kap_error err;
    const double start = now_s(CLOCK_THREAD_CPUTIME_ID);
    for (int r = 0; r < rounds; r++) {
        const struct kap_str text = kap_buf_str(body);
        if ((remote ? kap_remote_write_parse(parser, cache, &source, text, &opts, &b, &err)
                    : kap_line_parse(parser, cache, &source, text, &opts, &b, &err)) != KAP_OK)
            fail(err.msg);
        if (b.n == LINES)
            kap_line_batch_point(&b, LINES - 1, &room, &last);
        if (b.n != LINES || last.nfields != 1 || last.fields[0].v.f != (double)((LINES - 1) % 4096) / 16)
            fail("samples are missing");
    }
    report(what, now_s(CLOCK_THREAD_CPUTIME_ID) - start, (double)rounds * LINES);
    kap_line_batch_done(&b);
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
}

static int compare_samples(int rounds)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 }, lines = { 0 };
    make_samples(&packed, &lines);
    bench_samples(&lines, rounds, false, "a line with one field");
    bench_samples(&packed, rounds, true, "a sample of remote write");
    return 0;
}

int main(int argc, char **argv)
{
    enum { BODIES = 20 };
    if (argc > 2 && strcmp(argv[2], "remote") == 0)
        return compare_samples((int)(strtod(argv[1], NULL) * 1e6 / LINES) + 1);
    const int rounds = (int)((argc > 1 ? strtod(argv[1], NULL) : 2) * 1e6 / (BODIES * LINES));
    struct kap_buf bodies[BODIES] = { 0 };
    int64_t want = 0;
    size_t bytes = 0;
    for (int i = 0; i < BODIES; i++) {
        want += make_body(&bodies[i], i * LINES);
        bytes += bodies[i].n;
    }
    printf("%d bodies of %d lines, %.1f bytes per line\n", BODIES, LINES, (double)bytes / (BODIES * LINES));
    bench_parse(bodies, BODIES, want, KAP_MAX(rounds, 1), false, "parse");
    bench_parse(bodies, BODIES, want, KAP_MAX(rounds, 1), true, "parse, points not wanted");
    bench_engine(bodies, BODIES, want, KAP_MAX(rounds, 1), false, "engine, no task");
    bench_engine(bodies, BODIES, want, KAP_MAX(rounds, 1), true, "engine, a task that adds");
    for (int i = 0; i < BODIES; i++)
        kap_buf_done(&bodies[i]);
    return 0;
}
