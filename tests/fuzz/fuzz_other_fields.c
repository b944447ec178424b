/* The packed fields in the snapshot of a window. The first byte of the input is the number of points, and the second
 * the selector's rule. Whatever can be loaded must be readable, and be saved in a form that loads again. */
#include "base/memory/mem.h"
#include "stream/runtime/other_fields.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    const size_t points = data[0];
    const enum kap_rank rank = (enum kap_rank)(data[1] % (KAP_RANK_LATEST + 1));
    const struct kap_str input = kap_strn((const char *)data + 2, size - 2);
    KAP_AUTO_FREE struct kap_other_fields *loaded = kap_other_fields_load(input, points, rank);
    if (!loaded)
        return 0;
    struct kap_field_buf fields = { 0 };
    for (size_t i = 0, cursor = 0; i < points; i++)
        kap_other_fields_read(loaded, i, &cursor, &fields);
    kap_field_buf_done(&fields);
    KAP_AUTO_BUF struct kap_buf saved = { 0 };
    kap_other_fields_save(loaded, &saved);
    KAP_AUTO_FREE struct kap_other_fields *again = kap_other_fields_load(kap_buf_str(&saved), points, rank);
    if (!again)
        abort();
    if (rank != KAP_RANK_NONE)
        kap_other_fields_drop_last(again);
    return 0;
}
