/* [audit] */
#ifndef KAP_CONFIG_SECTION_AUDIT_H
#define KAP_CONFIG_SECTION_AUDIT_H

#include "config/config.h"

struct kap_config_audit {
    int64_t age_ns; /* 0: any */
};

extern const struct kap_section kap_audit_section;

#endif
