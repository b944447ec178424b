/* Macros for the tables of properties that describe the keys of a configuration section (struct kap_section in
 * config/config.h). They are for the files that define sections, such as sections.c.
 *
 * In all macros, `k` is the kind of value without its prefix KAP_PROP_, `type` and `member` name the struct and the
 * field that receive the value, `option` or `opt` is the key in kapacitor.conf, and `text` is its documentation. */
#ifndef KAP_CONFIG_SECTION_H
#define KAP_CONFIG_SECTION_H

#include "config/config.h"

/* An ordinary key. */
#define KEY(k, type, member, option, text) KAP_PROP_AT(k, type, member, NULL, option, text)
/* A key that the sample configuration sets explicitly, to the TOML text `value`. */
#define SET(k, type, member, opt, value, text) \
    { \
        .kind = KAP_PROP_##k, .option = (opt), .offset = offsetof(type, member), .doc = (text), .sample = (value) \
    }

/* A key whose value the API never shows, and which may also be read from a file (KEY-file). */
#define SECRET(k, type, member, opt, text) \
    { \
        .kind = KAP_PROP_##k, .option = (opt), .offset = offsetof(type, member), .doc = (text), .secret = true \
    }

/* A key whose value is a TOML table. `fn` is called with the key and value of each entry. */
#define TABLE(opt, fn, text) \
    { \
        .kind = KAP_PROP_CALL, .option = (opt), .set = (fn), .doc = (text) \
    }

/* A key whose documentation contains these words is accepted only for compatibility. Loading reports it in a note if it
 * is set to another value than its default. */
#define KAP_CONFIG_UNUSED "without effect"
/* Terminates a table of properties. */
#define END \
    { \
        .kind = KAP_PROP_END \
    }

extern const struct kap_section kap_influxdb_section, kap_influxdb_queue_section; /* Defined in section_influxdb.c. */
extern const struct kap_section kap_backtest_section;                             /* Defined in section_backtest.c. */
extern const struct kap_section kap_heartbeat_section;                            /* Defined in section_heartbeat.c. */
extern const struct kap_section kap_prometheus_section;                           /* Defined in section_prometheus.c. */

#endif
