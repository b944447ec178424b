/* The section [audit] of kapacitor.conf, which limits how long the audit records (who changed what) are kept. Get its
 * struct with kap_config_section(config, "audit"). */
#ifndef KAP_CONFIG_SECTION_AUDIT_H
#define KAP_CONFIG_SECTION_AUDIT_H

#include "config/config.h"

struct kap_config_audit {
    int64_t age_ns; /* Age at which records are deleted; 0 means never. */
};

extern const struct kap_section kap_audit_section;

#endif
