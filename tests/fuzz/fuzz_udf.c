/* What a UDF writes: frames of any length, cut anywhere. What can be read is a message whose fields and dimensions stand
 * in order, each once. */
#include "stream/udf/wire.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str in = kap_strn((const char *)data, size);
    struct kap_error err;
    size_t n = 0;
    while (kap_udf_find_frame(in, &n, &err) == KAP_OK && n) {
        struct kap_udf_message m;
        assert(n <= in.n);
        (void)kap_udf_kind_name(kap_udf_peek_kind(kap_strn(in.p, n)));
        if (kap_udf_read(kap_strn(in.p, n), arena, &m, &err) == KAP_OK) {
            for (uint32_t i = 1; i < m.point.nfields; i++)
                assert(kap_sym_cmp(m.point.fields[i - 1].key, m.point.fields[i].key) < 0);
            for (uint32_t i = 1; i < m.dims.n; i++)
                assert(kap_sym_cmp(m.dims.names[i - 1], m.dims.names[i]) < 0);
            kap_tags_unref(kap_tags_new(m.tags, m.ntags));
        }
        in = kap_strn(in.p + n, in.n - n);
        kap_arena_reset(arena);
    }
    return 0;
}
