/* The updates of alert.db. The input is expanded, compressed, and loaded as a batch. It is also read as post times with
 * their length before them, and a packed row to which they are applied. */
#include "alerts/state/table/post_times.h"
#include "base/data/binary.h"
#include "storage/blob_compression.h"
#include "storage/state_updates.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kap_reader r = { .in = kap_strn((const char *)data, size) };
    KAP_AUTO_BUF struct kap_buf expanded = { 0 }, compressed = { 0 }, restored = { 0 };
    (void)kap_blob_expand(r.in, &expanded);
    assert(kap_str_eq(kap_blob_expand(kap_blob_compress(r.in, &compressed), &restored), r.in));

    struct kap_state_updates *all = kap_state_updates_new((struct kap_batch_store){ 0 });
    kap_state_updates_load_batch(all, 1, r.in);
    (void)kap_state_updates_load_state(all, &(struct kap_state_version){ KAP_STR("t"), KAP_STR("x"), 1, r.in });
    kap_state_updates_free(all);

    KAP_AUTO_BUF struct kap_buf own_times = { 0 }, row = { 0 };
    uint64_t shape;
    const struct kap_str times = kap_get_bytes(&r, "times");
    (void)kap_post_times_apply(r.in, times, &row);
    if (kap_post_times_split(r.in, &own_times, &shape))
        assert(kap_post_times_apply(r.in, kap_buf_str(&own_times), &row));
    return 0;
}
