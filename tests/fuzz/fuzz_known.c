/* The known points of another member: whatever is read can be searched, added to, and copied again. The bytes are marks too. */
#include "cluster/input/dedup_window.h"

#include "base/memory/mem.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void use(struct kap_dedup_window *k, struct kap_str bytes)
{
    const struct kap_source source = { kap_sym_c("db"), kap_sym_c("rp"), 0 };
    struct kap_series_cache *cache = kap_series_cache_new(100, NULL);
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    (void)kap_line_parse(parser, cache, &source, KAP_STR("cpu v=1 2\ncpu v=1 1\nmem v=1 3\ncpu v=2 2\n"),
                         &(struct kap_line_options){ .unit_ns = 1 }, &batch, NULL);
    KAP_AUTO_FREE struct kap_dedup_marker *marks = kap_dedup_markers_read(bytes, batch.n);
    const struct kap_dedup_window_entry entry = { KAP_HOUR, marks };
    kap_dedup_window_remove_from(k, &batch, &entry);
    kap_dedup_window_add(k, &batch, &entry);
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
    kap_series_cache_free(cache);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KAP_AUTO_BUF struct kap_buf again = { 0 };
    const struct kap_str bytes = kap_strn((const char *)data, size);
    struct kap_dedup_window *k = kap_dedup_window_read(bytes);
    if (k)
        kap_dedup_window_write(k, &again);
    else
        k = kap_dedup_window_new(KAP_DEDUP_WINDOW_POINTS, 0);
    assert(again.n <= size || !kap_str_has_prefix(bytes, KAP_STR("known 2\n"))); /* Format 1 is written as format 2. */
    struct kap_dedup_window *copy = again.n ? kap_dedup_window_read(kap_buf_str(&again)) : NULL;
    assert(copy || again.n == 0);
    if (copy)
        kap_dedup_window_free(copy);
    use(k, bytes);
    kap_dedup_window_free(k);
    return 0;
}
