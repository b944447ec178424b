/* Imports the BoltDB file of Kapacitor 1.5 to 1.8, once: tasks, templates, topic handlers, topic states,
 * configuration overrides, users, recordings and replays. The file itself is only read.
 *
 * This happens before the stores are opened, so the server starts as if it had always had them. `takeover.json` in
 * the data folder shows that it was done. `takeover.part` requests it: after a start that was interrupted, or from
 * `kapacitord import`. Without it, a server that has definitions of its own is not changed: the operator may have
 * moved them, and deleted some since. Existing definitions are always kept.
 * Threads: one at a time, with the data folder locked. */
#ifndef KAP_SERVER_IMPORT_IMPORT_H
#define KAP_SERVER_IMPORT_IMPORT_H

#include "config/config.h"
#include "tasks/offline/replay/replay.h"
#include "storage/identity.h"

struct kap_import; /* what waits for kap_import_replays() */

/* Logs what came and what could not. *ret is NULL when there is nothing to do. Fails when another Kapacitor runs on the
 * file, or when nothing can be written. Owned. */
enum kap_status kap_import_run(const struct kap_config *config, const struct kap_identity *identity,
                               const char *data_dir, struct kap_import **ret, struct kap_error *err);
/* Once they can be kept; then it is done. */
void kap_import_replays(struct kap_import *t, struct kap_replays *replays);
void kap_import_free(struct kap_import *t); /* NULL is fine */

/* The next start takes over `file`; NULL: where the configuration says that the old server had it. */
enum kap_status kap_import_request(const struct kap_config *config, const char *data_dir, const char *file,
                                   struct kap_error *err);

#endif
