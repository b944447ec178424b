/* Formats the response of GET /alerts/report/figures for `kapacitor alert report -by`. */
#ifndef KAP_CMD_KAPACITOR_FIGURES_H
#define KAP_CMD_KAPACITOR_FIGURES_H

#include "base/containers/buf.h"

#include <jansson.h>

/* Returns whether `by` is "team", "rule", "person" or "week". */
bool kap_figures_have_table(const char *by);
/* Appends that table with its total, and then the noisiest rules. */
void kap_figures_format(const json_t *response, const char *by, struct kap_buf *out);

#endif
