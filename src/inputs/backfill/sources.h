/* Collects what stream tasks read from their graphs, as the list of sources for kap_past_read(). Each measurement of
 * each database and retention policy appears once, with the conditions of the from() nodes and the fields that the
 * nodes need. Backfills, backtests and input buffers use the list.
 *
 * Names and conditions are borrowed from the graphs, which must outlive the list. One thread at a time may use it. */
#ifndef KAP_INPUTS_BACKFILL_SOURCES_H
#define KAP_INPUTS_BACKFILL_SOURCES_H

#include "inputs/backfill/reader.h"
#include "stream/runtime/columns.h"

struct kap_past_sources {   /* A list of sources. It starts zeroed, apart from `cluster`. */
    struct kap_str cluster; /* The name of the InfluxDB for all sources, or "" for the default one. */
    struct kap_past_source *v;
    size_t n, cap;
    struct kap_columns columns; /* The fields that are needed, which all sources share. */
};

/* Adds the sources of a task. `dbrps` are the `n` databases and policies that the task reads. A from() node that names
 * another database adds nothing. */
void kap_past_sources_add(struct kap_past_sources *s, struct kap_graph *g, const struct kap_dbrp *dbrps, size_t n);
/* Removes the conditions of all sources, so that all series are read. Returns false if there were none. */
bool kap_past_sources_drop_filters(struct kap_past_sources *s);
void kap_past_sources_done(struct kap_past_sources *s);

#endif
