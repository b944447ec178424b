/* What stream tasks read, as sources for kap_past_read(): each measurement of each database and policy once.
 * Ownership: names are borrowed from the graphs. Threads: one at a time. */
#ifndef KAP_INPUTS_BACKFILL_SOURCES_H
#define KAP_INPUTS_BACKFILL_SOURCES_H

#include "inputs/backfill/reader.h"
#include "lang/pipeline/graph.h"

struct kap_past_sources {   /* zeroed at first */
    struct kap_str cluster; /* "": the default InfluxDB */
    struct kap_past_source *v;
    size_t n, cap;
};

/* `dbrps`: what the task reads. Nothing is added when its from() nodes name other databases. */
void kap_past_sources_add(struct kap_past_sources *s, const struct kap_graph *g, const struct kap_dbrp *dbrps,
                          size_t n);
void kap_past_sources_done(struct kap_past_sources *s);

#endif
