/* The server's statistics. Each module writes its own, in whichever form they are shown. */
#ifndef KAP_BASE_STATS_H
#define KAP_BASE_STATS_H

#include "base/uuid.h"

#include <stdint.h>

typedef void (*kap_stat_value_fn)(void *ctx, const char *name, int64_t v);

/* begin(), any number of value(), end(), for each statistic. `tags`: names and values in turn, NULL at the
 * end, with cluster_id, host and server_id. */
struct kap_stats_form {
    void (*begin)(void *ctx, const char *name, const char *const *tags);
    kap_stat_value_fn value;
    void (*end)(void *ctx);
    void (*real)(void *ctx, const char *name, double v); /* not a whole number; NULL: they are left out */
    kap_stat_value_fn time_ns;                           /* a time span; NULL: as any other value */
    kap_stat_value_fn counter;                           /* one that only grows; NULL: as any other value */
};

struct kap_stat_writer {
    const struct kap_stats_form *form;
    void *ctx; /* of the form */
    kap_uuid cluster_id, server_id;
    const char *hostname;
};

/* Writing one statistic of /debug/vars: begin, any number of values, end. `tags` are names and values in
 * turn, NULL at the end; host and IDs are added. */
void kap_stat_begin(struct kap_stat_writer *w, const char *name, const char *const *tags);
/* A counter only grows while the server runs; a gauge may go down. */
enum kap_stat_type { KAP_STAT_COUNTER, KAP_STAT_GAUGE };
void kap_stat(struct kap_stat_writer *w, enum kap_stat_type type, const char *name, int64_t v);
void kap_stat_real(struct kap_stat_writer *w, const char *name, double v); /* a gauge */
void kap_stat_end(struct kap_stat_writer *w);

enum { KAP_CURVE_POINTS = 120, KAP_CURVE_STEP_S = 30 }; /* an hour of points a second */

#endif
