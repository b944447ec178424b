/* A database and retention policy as people write them: "telegraf"."autogen", quotes optional. */
#ifndef KAP_TASKS_DBRP_H
#define KAP_TASKS_DBRP_H

#include "base/error.h"

#include <jansson.h>

/* Appends {"db": .., "rp": ..} to `list`. */
enum kap_status kap_dbrp_parse(const char *s, json_t *list, struct kap_error *err);

#endif
