/* What stream tasks read, as sources for kap_past_read(): each measurement of each database and policy once, with the
 * conditions of the from() nodes and the fields that the pipelines need.
 * Ownership: names and conditions are borrowed from the graphs. Threads: one at a time. */
#ifndef KAP_INPUTS_BACKFILL_SOURCES_H
#define KAP_INPUTS_BACKFILL_SOURCES_H

#include "inputs/backfill/reader.h"
#include "stream/runtime/columns.h"

struct kap_past_sources {   /* zeroed at first */
    struct kap_str cluster; /* "": the default InfluxDB */
    struct kap_past_source *v;
    size_t n, cap;
    struct kap_columns columns; /* of all sources */
};

/* `dbrps`: what the task reads. Nothing is added when its from() nodes name other databases. */
void kap_past_sources_add(struct kap_past_sources *s, struct kap_graph *g, const struct kap_dbrp *dbrps, size_t n);
/* From now on all series are read. False: it was so before. */
bool kap_past_sources_drop_filters(struct kap_past_sources *s);
void kap_past_sources_done(struct kap_past_sources *s);

#endif
