/* What other protocols make of any bytes is line protocol that can be read, and as many points as lines. The first byte
 * chooses the protocol. */
#include "base/data/remote_write.h"
#include "inputs/listeners/collectd.h"
#include "inputs/listeners/graphite.h"
#include "inputs/listeners/opentsdb.h"
#include "inputs/scraping/prometheus.h"

#include "base/memory/mem.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct kap_source source = { .id = 0 };

static void check_lines(struct kap_str lines)
{
    struct kap_series_cache *cache = kap_series_cache_new(1000, NULL);
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    struct kap_error err;
    size_t n = 0;
    for (size_t i = 0; i < lines.n; i++)
        n += lines.p[i] == '\n';
    const struct kap_line_options options = { .unit_ns = 1, .now_ns = 1 };
    const enum kap_status st = kap_line_parse(parser, cache, &source, lines, &options, &batch, &err);
    assert(st == KAP_OK && batch.n <= n);
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
}

static const struct kap_graphite *graphite(void)
{
    static struct kap_graphite *g;
    static struct kap_str templates[] = { { "a.* .host.measurement*", 22 }, { "*.b measurement.dc.field*", 25 } };
    struct kap_graphite_config c;
    kap_graphite_section.init(&c);
    c.templates = (struct kap_strings){ templates, 2 };
    if (!g && kap_graphite_new(&c, &g, NULL) != KAP_OK)
        abort();
    return g;
}

static const struct kap_collectd *collectd(void)
{
    static struct kap_collectd *c;
    struct kap_collectd_config config;
    kap_collectd_section.init(&config);
    config.typesdb = KAP_STR("/dev/null");
    if (!c && kap_collectd_new(&config, &c, NULL) != KAP_OK)
        abort();
    return c;
}

/* What is taken as points has a form as lines. */
static void take_samples(struct kap_str body, struct kap_buf *lines)
{
    struct kap_series_cache *cache = kap_series_cache_new(1000, NULL);
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    const struct kap_line_options options = { .unit_ns = 1 };
    const enum kap_status st = kap_remote_write_parse(parser, cache, &source, body, &options, &batch, NULL);
    const size_t n = batch.n; /* the second time its series are known */
    assert(kap_remote_write_parse(parser, cache, &source, body, &options, &batch, NULL) == st && batch.n == n);
    for (size_t i = 0; i < batch.n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(&batch, i, &room, &p);
        kap_line_write(lines, &p, 1);
    }
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
}

static void take_samples_2(struct kap_str body, struct kap_buf *lines)
{
    KAP_AUTO_BUF struct kap_buf translated = { .max = 1 << 20 };
    struct kap_remote_write_counts counts;
    (void)kap_remote_write_count_histograms(body);
    if (kap_remote_write_convert_v2(body, &translated, &counts, NULL) == KAP_OK)
        take_samples(kap_buf_str(&translated), lines);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kap_parsed_input taken = { 0 };
    if (size == 0)
        return 0;
    const struct kap_str in = kap_strn((const char *)data + 1, size - 1);
    size_t n = 0;
    switch (data[0]) {
    case 'g': n = kap_graphite_parse(graphite(), in, 1, &taken); break;
    case 'o': n = kap_opentsdb_parse(NULL, in, 1, &taken); break;
    case 'r': take_samples(in, &taken.lines); break;
    case '2': take_samples_2(in, &taken.lines); break;
    case 'p': kap_prometheus_parse_metrics(in, NULL, 0, 1, &taken); break;
    default: n = kap_collectd_parse(collectd(), in, 1, &taken); break;
    }
    assert(n <= in.n);
    check_lines(kap_buf_str(&taken.lines));
    kap_buf_done(&taken.lines);
    kap_buf_done(&taken.response);
    return 0;
}
