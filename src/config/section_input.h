/* [input] */
#ifndef KAP_CONFIG_SECTION_INPUT_H
#define KAP_CONFIG_SECTION_INPUT_H

#include "config/config.h"

struct kap_config_input {
    struct kap_str size;
    int64_t age_ns;
};

extern const struct kap_section kap_input_section;

uint64_t kap_config_input_bytes(const struct kap_config_input *c); /* 0: there is no log */

#endif
