/* Whatever another member's beacon says, a member leads again soon after the beacons have ended. */
#include "base/time/duration.h"
#include "protocol/replicated_log/health.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int64_t read_clock(void *now_ns)
{
    return *(const int64_t *)now_ns;
}

static void drop_message(void *ctx, struct kap_str member, struct kap_str bytes)
{
}

static void drop_store(void *ctx, const struct kap_replog_store *op)
{
}

static void drop_notice(void *ctx, const struct kap_replog_notice *notice)
{
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int64_t now_ns = KAP_HOUR;
    const struct kap_clock clock = { read_clock, read_clock, &now_ns };
    const struct kap_member_life members[] = { { .id = KAP_STR("a") }, { .id = KAP_STR("b"), .gossips = true } };
    struct kap_replog *d = kap_replog_new(
        &(struct kap_replog_config){ .self = members[0].id, .clock = &clock },
        &(struct kap_replog_io){ .send = drop_message, .store = drop_store, .notice = drop_notice });
    kap_replog_set_members(d, members, 2);
    for (size_t second = 0; second < 30; second++, now_ns += KAP_S) {
        if (second < 15 && second < size)
            kap_replog_receive_beacon(d, members[1].id, kap_strn((const char *)data + second, size - second));
        kap_replog_tick(d);
    }
    assert(kap_replog_stats(d).leads);
    kap_replog_free(d);
    return 0;
}
