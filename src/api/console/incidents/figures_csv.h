/* Writes one table of the figures (figures.h) as CSV for spreadsheets, by RFC 4180. Threads: any. */
#ifndef KAP_API_CONSOLE_FIGURES_CSV_H
#define KAP_API_CONSOLE_FIGURES_CSV_H

#include "base/containers/buf.h"

#include <jansson.h>

/* Appends the JSON array of rows. `by` is the title of the first column, such as "team". */
void figures_write_csv(const char *by, const json_t *rows, struct kap_buf *out);

#endif
