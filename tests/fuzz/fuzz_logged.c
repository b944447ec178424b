/* The blocks of the input log. The input is a block of names as a string, followed by a block of points. Whatever can be
 * read is written again, and must then give the same times and values. */
#include "base/data/binary.h"
#include "base/data/cell.h"
#include "base/data/logged.h"
#include "inputs/log/own_series.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void expect(bool ok)
{
    if (!ok)
        abort();
}

static bool read_blocks(struct kap_own_series *series, struct kap_str names_block, struct kap_str points,
                        struct kap_line_batch *ret)
{
    struct kap_logged_names names = { .cache = series->cache };
    const bool has_names = kap_logged_read_names(&names, names_block);
    for (size_t i = 0; i < names.nfamilies; i++)
        if (!kap_str_is(names.families[i].db, "skipped"))
            names.families[i].source = kap_own_series_source(series, KAP_STR("d"), KAP_STR("r"));
    const bool has_points = kap_logged_read_points(&names, points, ret);
    expect(has_points || ret->n == 0);
    kap_logged_names_done(&names); /* The series stay valid, as this cache evicts none. */
    return has_names && has_points;
}

static void expect_equal_points(const struct kap_line_batch *a, const struct kap_line_batch *b)
{
    expect(a->n == b->n);
    for (size_t i = 0; i < a->n; i++) {
        const struct kap_line_point *p = &a->points[i], *q = &b->points[i];
        expect(p->time_ns == q->time_ns && p->shape->n == q->shape->n);
        for (uint32_t k = 0; k < p->shape->n; k++) {
            const enum kap_type type = p->shape->fields[k].v.type;
            const union kap_cell x = kap_line_cell(a, p, k), y = kap_line_cell(b, q, k);
            expect(type == q->shape->fields[k].v.type && (type == KAP_STRING ? kap_str_eq(*x.s, *y.s) : x.i == y.i));
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kap_reader in = { .in = kap_strn((const char *)data, size) };
    const struct kap_str names = kap_get_bytes(&in, "names");
    struct kap_line_batch first = { 0 }, again = { 0 };
    struct kap_own_series series;
    kap_own_series_init(&series);
    if (read_blocks(&series, names, in.in, &first)) {
        KAP_AUTO_BUF struct kap_buf points = { 0 }, compressed = { 0 };
        struct kap_logged_writer *writer = kap_logged_writer_new(100);
        const struct kap_logged_blocks blocks = kap_logged_write(writer, &first);
        kap_buf_add(&points, blocks.spans);
        kap_buf_add(&points, blocks.points);
        expect(
            read_blocks(&series, kap_logged_compress_names(blocks.names, &compressed), kap_buf_str(&points), &again));
        expect_equal_points(&first, &again);
        kap_logged_writer_free(writer);
    }
    kap_line_batch_done(&first);
    kap_line_batch_done(&again);
    kap_own_series_done(&series);
    return 0;
}
