/* Parses a dbrp, which is an InfluxDB database with a retention policy, as users write it in task files and on the
 * command line: "telegraf"."autogen". The quotes are optional. Thread-safe. */
#ifndef KAP_TASKS_DBRP_H
#define KAP_TASKS_DBRP_H

#include "base/error.h"

#include <jansson.h>

/* Parses `s` and appends {"db": .., "rp": ..} to the JSON array `list`. Returns KAP_EINVAL if `s` is malformed. */
enum kap_status kap_dbrp_parse(const char *s, json_t *list, struct kap_error *err);

#endif
