/* Readers of what programs send. */
#include "readers.h"

#include "base/memory/mem.h"
#include "base/data/remote_write.h"
#include "base/data/result.h"
#include "net/influxdb/flux.h"
#include "lang/influxql/influxql.h"
#include "inputs/listeners/collectd.h"
#include "inputs/listeners/graphite.h"
#include "inputs/listeners/opentsdb.h"
#include "inputs/scraping/prometheus.h"
#include "tasks/offline/replay/recording.h"

#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

static const struct kap_source source = { .id = 0 };

static enum kap_status parse(struct kap_str text, bool samples, struct kap_error *err)
{
    struct kap_series_cache *cache = kap_series_cache_new(1 << 20, NULL);
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    const struct kap_line_options options = { .unit_ns = 1, .now_ns = 1 };
    const enum kap_status st = samples ? kap_remote_write_parse(parser, cache, &source, text, &options, &batch, err)
                                       : kap_line_parse(parser, cache, &source, text, &options, &batch, err);
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
    return st;
}

enum kap_status read_lines(struct kap_str text, struct kap_error *err)
{
    return parse(text, false, err);
}

enum kap_status read_samples(struct kap_str text, struct kap_error *err)
{
    return parse(text, true, err);
}

/* The lines that a protocol makes are read as well. */
static enum kap_status take(kap_parse_input_fn fn, const void *protocol, struct kap_str text, struct kap_error *err)
{
    struct kap_parsed_input taken = { 0 };
    enum kap_status st = KAP_OK;
    for (size_t n = 1; n && text.n && st == KAP_OK; text = kap_strn(text.p + n, text.n - n)) {
        n = fn(protocol, text, 1, &taken);
        if (n == 0 || taken.invalid)
            st = kap_fail(err, KAP_EINVAL, "%s", taken.invalid ? taken.first_error.msg : "it is not complete");
    }
    if (st == KAP_OK)
        st = read_lines(kap_buf_str(&taken.lines), err);
    kap_buf_done(&taken.lines);
    kap_buf_done(&taken.response);
    return st;
}

enum kap_status read_graphite(struct kap_str text, struct kap_error *err)
{
    static struct kap_str templates[] = { { "servers.* .host.measurement.field*", 34 } };
    struct kap_graphite_config c;
    struct kap_graphite *g;
    kap_graphite_section.init(&c);
    c.templates = (struct kap_strings){ templates, KAP_COUNT(templates) };
    KAP_TRY(kap_graphite_new(&c, &g, err));
    const enum kap_status st = take(kap_graphite_parse, g, text, err);
    kap_graphite_free(g);
    return st;
}

enum kap_status read_opentsdb(struct kap_str text, struct kap_error *err)
{
    return take(kap_opentsdb_parse, NULL, text, err);
}

enum kap_status read_collectd(struct kap_str text, struct kap_error *err)
{
    struct kap_collectd_config c;
    struct kap_collectd *protocol;
    kap_collectd_section.init(&c);
    c.typesdb = KAP_STR("/dev/null");
    KAP_TRY(kap_collectd_new(&c, &protocol, err));
    const enum kap_status st = take(kap_collectd_parse, protocol, text, err);
    kap_collectd_free(protocol);
    return st;
}

static size_t take_metrics(const void *protocol, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret)
{
    static const struct kap_reading_tag target = { { "instance", 8 }, { "web1:9100", 9 } };
    kap_prometheus_parse_metrics(in, &target, 1, now_ns, ret);
    return in.n;
}

enum kap_status read_metrics(struct kap_str text, struct kap_error *err)
{
    return take(take_metrics, NULL, text, err);
}

enum kap_status read_recording(struct kap_str text, struct kap_error *err)
{
    char path[64];
    struct kap_srpl_reader *r;
    struct kap_point p;
    bool more = true;
    const int fd = memfd_create("recording", 0);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    enum kap_status st = write(fd, text.p, text.n) == (ssize_t)text.n ? kap_srpl_open(path, &r, err)
                                                                      : kap_fail(err, KAP_EIO, "no memory");
    if (st == KAP_OK) {
        while (st == KAP_OK && more)
            st = kap_srpl_next(r, &p, &more, err);
        kap_srpl_close(r);
    }
    close(fd);
    return st;
}

/* ---- queries ---- */

/* As httpOut() shows it. */
static enum kap_status show(void *ctx, struct kap_block *b, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_json j;
    kap_json_init(&j, &out, false);
    for (size_t i = 0; i < b->n; i++) {
        struct kap_row *row = kap_row_from_point(&b->points[i]);
        kap_row_json(row, &j);
        kap_row_free(row);
        kap_buf_reset(&out);
        kap_json_init(&j, &out, false);
    }
    kap_block_free(b);
    return KAP_OK;
}

enum kap_status read_result(struct kap_str text, struct kap_error *err)
{
    struct kap_result *r = kap_result_new(false, show, NULL);
    enum kap_status st = kap_result_feed(r, text, err);
    if (st == KAP_OK)
        st = kap_result_end(r, err);
    kap_result_free(r);
    return st;
}

enum kap_status read_flux(struct kap_str text, struct kap_error *err)
{
    struct kap_flux *f = kap_flux_new(show, NULL);
    enum kap_status st = kap_flux_feed(f, text, err);
    if (st == KAP_OK)
        st = kap_flux_end(f, err);
    kap_flux_free(f);
    return st;
}

enum kap_status read_influxql(struct kap_str text, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_influxql *q;
    KAP_TRY(kap_influxql_parse(text, &q, err));
    kap_influxql_print(q, 0, 1, &out);
    kap_influxql_free(q);
    return KAP_OK;
}
