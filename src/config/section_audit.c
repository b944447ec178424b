/* Defines the section [audit] of kapacitor.conf: its defaults, validation and keys. Its struct is in
 * config/section_audit.h. */
#include "config/section_audit.h"

#include "base/time/duration.h"
#include "config/section.h"

static void set_defaults(void *config)
{
    *(struct kap_config_audit *)config = (struct kap_config_audit){ .age_ns = 366 * 24 * KAP_HOUR };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_config_audit *c = config;
    return c->age_ns < 0 ? kap_fail(err, KAP_EINVAL, "age must not be negative") : KAP_OK;
}

static const struct kap_prop props[] = {
    KEY(DURATION, struct kap_config_audit, age_ns, "age", "Older records are deleted. 0: never."),
    END,
};

const struct kap_section kap_audit_section = {
    .name = "audit",
    .doc = "The records of who changed what.",
    .page = "operation/users.md#audit",
    .size = sizeof(struct kap_config_audit),
    .init = set_defaults,
    .props = props,
    .check = check_section,
};
