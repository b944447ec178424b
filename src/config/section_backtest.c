/* Defines the section [backtest] of kapacitor.conf: its defaults, validation and keys. A backtest runs tasks on past
 * data, to show which notifications they would have sent. The section's struct is in config/config.h. */
#include "base/numbers/size.h"
#include "config/section.h"

static void set_defaults(void *config)
{
    *(struct kap_config_backtest *)config = (struct kap_config_backtest){ .enabled = true,
                                                                          .low_priority = true,
                                                                          .cache_size = KAP_STR("1g") };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_config_backtest *c = config;
    uint64_t bytes;
    if (!kap_size_parse(c->cache_size, &bytes))
        return kap_fail(err, KAP_EINVAL, "cache-size must be a size such as \"1g\" or \"512m\", got \"%.*s\"",
                        KAP_STR_ARG(c->cache_size));
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KEY(BOOL, struct kap_config_backtest, enabled, "enabled", "Run backtests on this server."),
    KEY(BOOL, struct kap_config_backtest, low_priority, "low-priority",
        "Backtests get the processor and disk time that all others leave."),
    KEY(STRING, struct kap_config_backtest, cache_size, "cache-size",
        "Disk space for data that were read from InfluxDB, below data_dir/past. \"0\": none are kept."),
    END,
};

const struct kap_section kap_backtest_section = {
    .name = "backtest",
    .doc = "What rules would have sent on past data.",
    .page = "guides/backtest.md",
    .size = sizeof(struct kap_config_backtest),
    .init = set_defaults,
    .props = props,
    .check = check_section,
};
