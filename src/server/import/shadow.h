/* Prepares the data directory for shadow mode (base/daemon/shadow.h), in which a server runs its tasks but sends no
 * notifications. The directory usually begins as a copy of another server's data. So the shadow server gets its own
 * identity, and drops the other server's list of members. The file shadow.id marks the directory, and holds the ID of
 * its shadow server.
 *
 * The functions run on the main thread, with the directory locked, before the server opens its databases. */
#ifndef KAP_SERVER_IMPORT_SHADOW_H
#define KAP_SERVER_IMPORT_SHADOW_H

#include "storage/identity.h"

/* In shadow mode, marks the directory and replaces `id` by a new identity, unless that was done before. Returns
 * KAP_ESTATE if the directory belongs to a normal server, that is, it has alert.db but no shadow.id. Outside of shadow
 * mode, removes shadow.id. */
enum kap_status kap_shadow_check_folder(const char *data_dir, struct kap_identity *id, struct kap_error *err);
/* In shadow mode, removes all other members from catalog.db; otherwise does nothing. Must be called after any backup
 * was restored. */
enum kap_status kap_shadow_forget_members(const char *data_dir, const struct kap_identity *id, struct kap_error *err);

#endif
