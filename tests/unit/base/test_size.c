#include "base/numbers/size.h"
#include "base/memory/mem.h"
#include "test.h"

TEST(sizes_as_people_write_them)
{
    static const struct {
        const char *text;
        uint64_t bytes;
    } good[] = { { "0", 0 },
                 { "65536", 65536 },
                 { "1k", 1024 },
                 { "512m", 512 << 20 },
                 { "10g", 10ll << 30 },
                 { "10G", 10ll << 30 },
                 { "1 GB", 1 << 30 },
                 { "1GiB", 1 << 30 },
                 { " 2t ", 2ll << 40 },
                 { "7b", 7 } };
    static const char *const bad[] = {
        "", "g", "-1", "1x", "1gg", "1gibs", "1.5g", "9000000000000000000", "99999999t"
    };
    uint64_t bytes;
    for (size_t i = 0; i < KAP_COUNT(good); i++)
        if (!kap_size_parse(kap_str(good[i].text), &bytes) || bytes != good[i].bytes)
            fail_msg("'%s'", good[i].text);
    for (size_t i = 0; i < KAP_COUNT(bad); i++)
        if (kap_size_parse(kap_str(bad[i]), &bytes) && bytes < UINT64_C(1) << 62)
            fail_msg("'%s' is %llu", bad[i], (unsigned long long)bytes);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
