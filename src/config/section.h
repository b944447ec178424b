/* How sections describe their keys. Internal to the files of sections. */
#ifndef KAP_CONFIG_SECTION_H
#define KAP_CONFIG_SECTION_H

#include "config/config.h"

#define KEY(k, type, member, option, text) KAP_PROP_AT(k, type, member, NULL, option, text)
/* `value`: what the sample configuration sets it to, as TOML. */
#define SET(k, type, member, opt, value, text) \
    { \
        .kind = KAP_PROP_##k, .option = (opt), .offset = offsetof(type, member), .doc = (text), .sample = (value) \
    }
#define SECRET(k, type, member, opt, text) \
    { \
        .kind = KAP_PROP_##k, .option = (opt), .offset = offsetof(type, member), .doc = (text), .secret = true \
    }
#define TABLE(opt, fn, text) \
    { \
        .kind = KAP_PROP_CALL, .option = (opt), .set = (fn), .doc = (text) \
    }
#define KAP_CONFIG_UNUSED \
    "without effect" /* in the description of a key: giving it another value than the default is worth a note */
#define END \
    { \
        .kind = KAP_PROP_END \
    }

extern const struct kap_section kap_influxdb_section, kap_influxdb_queue_section; /* section_influxdb.c */
extern const struct kap_section kap_backtest_section;                             /* section_backtest.c */
extern const struct kap_section kap_heartbeat_section;                            /* section_heartbeat.c */
extern const struct kap_section kap_prometheus_section;                           /* section_prometheus.c */

#endif
