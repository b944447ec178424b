/* The section [input] of kapacitor.conf, which limits the input log. That log keeps the received points on the local
 * disk, for restarts, backtests and backfilling. Get the struct with kap_config_section(config, "input"). */
#ifndef KAP_CONFIG_SECTION_INPUT_H
#define KAP_CONFIG_SECTION_INPUT_H

#include "config/config.h"

struct kap_config_input {
    /* Limit of the disk space, such as "1g". "0" disables the input log. */
    struct kap_str size;
    /* Time after their arrival at which points are deleted; 0 means never. */
    int64_t age_ns;
};

extern const struct kap_section kap_input_section;

/* Returns `size` in bytes, or 0 if the input log is disabled. */
uint64_t kap_config_input_bytes(const struct kap_config_input *c);

#endif
