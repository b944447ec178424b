/* Imports the BoltDB file of Kapacitor 1.5 to 1.8, once: tasks, templates, topic handlers, topic states, configuration
 * overrides, users, recordings and replays. The old file is only read, and existing definitions are always kept.
 *
 * The import runs during the start, before the server opens its databases, so the server starts as if it had always had
 * the data. Two marker files in the data directory control it:
 *
 * - `takeover.json` shows that the import is done.
 * - `takeover.part` requests an import. It is written by `kapacitord import`, or left by a start that was interrupted.
 *   Without it, a server that has definitions of its own imports nothing, because the operator may have migrated them
 *   by hand and deleted some since.
 *
 * Only one thread may use the module, and the data directory must be locked. */
#ifndef KAP_SERVER_IMPORT_IMPORT_H
#define KAP_SERVER_IMPORT_IMPORT_H

#include "config/config.h"
#include "tasks/offline/replay/replay.h"
#include "storage/identity.h"

struct kap_import; /* An import that kap_import_replays() has yet to complete. */

/* Imports everything except recordings and replays, and logs what was imported and what was not. The caller owns *ret,
 * which is NULL if there was nothing to do or the old file is unreadable. Fails if another Kapacitor is running on the
 * file, or if the data cannot be written. */
enum kap_status kap_import_run(const struct kap_config *config, const struct kap_identity *identity,
                               const char *data_dir, struct kap_import **ret, struct kap_error *err);
/* Adds the imported recordings and replays to `replays`, which exists only later in the start, and marks the import as
 * done. */
void kap_import_replays(struct kap_import *t, struct kap_replays *replays);
void kap_import_free(struct kap_import *t); /* Accepts NULL. */

/* Makes the next start import `file`, after checking that it can be opened. If `file` is NULL, this is [storage]
 * boltdb, or else DATA_DIR/kapacitor.db. */
enum kap_status kap_import_request(const struct kap_config *config, const char *data_dir, const char *file,
                                   struct kap_error *err);

#endif
