/* Defines the section [input] of kapacitor.conf, which limits the input log: its defaults, validation and keys. Its
 * struct is in config/section_input.h. */
#include "config/section_input.h"

#include "base/numbers/size.h"
#include "base/time/duration.h"
#include "config/section.h"

/* Smallest size of an input log that is not disabled. */
#define MIN_LOG_BYTES (1u << 20)

static void set_defaults(void *config)
{
    *(struct kap_config_input *)config = (struct kap_config_input){ .size = KAP_STR("1g"), .age_ns = 24 * KAP_HOUR };
}

uint64_t kap_config_input_bytes(const struct kap_config_input *c)
{
    uint64_t bytes = 0;
    (void)kap_size_parse(c->size, &bytes);
    return bytes;
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_config_input *c = config;
    uint64_t bytes;
    if (!kap_size_parse(c->size, &bytes) || (bytes && bytes < MIN_LOG_BYTES))
        return kap_fail(
            err, KAP_EINVAL,
            "size must be \"0\", or a whole number with a unit and at least \"1m\", such as \"1g\", got \"%.*s\"",
            KAP_STR_ARG(c->size));
    return c->age_ns < 0 ? kap_fail(err, KAP_EINVAL, "age must not be negative") : KAP_OK;
}

static const struct kap_prop props[] = {
    KEY(STRING, struct kap_config_input, size, "size",
        "Disk space of the log, below data_dir/input. The oldest points are deleted first. \"0\": no log is kept."),
    KEY(DURATION, struct kap_config_input, age_ns, "age", "Points that arrived longer ago are deleted. 0: never."),
    END,
};

const struct kap_section kap_input_section = {
    .name = "input",
    .doc = "The input log: received points on disk, for restarts, backtests and backfilling.",
    .page = "reference/data-dir.md#the-input-log",
    .size = sizeof(struct kap_config_input),
    .init = set_defaults,
    .props = props,
    .check = check_section,
};
