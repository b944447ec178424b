/* The interface through which modules report their statistics, independently of the output format. A statistic has a
 * name, tags and named values, like an InfluxDB point. A module writes its statistics to a struct kap_stat_writer,
 * whose callbacks render them for /debug/vars, /metrics or another output (api/v1). Only one thread at a time may use a
 * writer. */
#ifndef KAP_BASE_STATS_H
#define KAP_BASE_STATS_H

#include "base/numbers/uuid.h"

#include <stdint.h>

/* Receives one named integer value of the current statistic. */
typedef void (*kap_stat_value_fn)(void *ctx, const char *name, int64_t v);

/* The callbacks of an output format. For each statistic, `begin` is called, then a callback for each value, and then
 * `end`. `tags` has alternating names and values, includes cluster_id, host and server_id, and ends with NULL. */
struct kap_stats_form {
    void (*begin)(void *ctx, const char *name, const char *const *tags);
    kap_stat_value_fn value;
    void (*end)(void *ctx);
    /* Receives a floating-point value. If it is NULL, such values are omitted. */
    void (*real)(void *ctx, const char *name, double v);
    /* Receives a duration. If it is NULL, `value` is called. */
    kap_stat_value_fn time_ns;
    /* Receives a counter. If it is NULL, `value` is called. */
    kap_stat_value_fn counter;
};

/* An output format, together with the identity of this server, which is added to the tags of each statistic. */
struct kap_stat_writer {
    const struct kap_stats_form *form;
    void *ctx; /* Passed to the callbacks of `form`. */
    kap_uuid cluster_id, server_id;
    const char *hostname;
};

/* Begins a statistic. Write its values next, and then call kap_stat_end(). `tags` has alternating names and values and
 * ends with NULL, or is NULL itself. Tags after the 16th are ignored. The tags for the host and the IDs are added. */
void kap_stat_begin(struct kap_stat_writer *w, const char *name, const char *const *tags);
/* A counter only grows while the server runs; a gauge may go down. */
enum kap_stat_type { KAP_STAT_COUNTER, KAP_STAT_GAUGE };

/* Writes an integer value of the current statistic. */
void kap_stat(struct kap_stat_writer *w, enum kap_stat_type type, const char *name, int64_t v);
/* Writes a floating-point value, which is a gauge. */
void kap_stat_real(struct kap_stat_writer *w, const char *name, double v);
/* Ends the statistic that kap_stat_begin() has begun. */
void kap_stat_end(struct kap_stat_writer *w);

/* The console's curve of points per second has this many samples at this interval, which covers one hour
 * (history/point_rate.h). */
enum { KAP_CURVE_POINTS = 120, KAP_CURVE_STEP_S = 30 };

#endif
