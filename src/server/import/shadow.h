/* The data folder of a server in shadow mode (base/shadow.h). It usually begins as a copy of another server's data, so the
 * shadow gets an identity of its own there and forgets the cluster of the other one. The file shadow.id in the folder holds
 * the ID of the shadow whose folder it is. Threads: before the server's stores are open, with the folder locked. */
#ifndef KAP_SERVER_IMPORT_SHADOW_H
#define KAP_SERVER_IMPORT_SHADOW_H

#include "storage/identity.h"

/* In shadow mode: makes it the folder of a shadow. KAP_ESTATE: it is that of a normal server. Otherwise: it is no longer
 * that of a shadow. */
enum kap_status kap_shadow_check_folder(const char *data_dir, struct kap_identity *id, struct kap_error *err);
/* In shadow mode, once the definitions are in place: they list no other member from here on. */
enum kap_status kap_shadow_forget_members(const char *data_dir, const struct kap_identity *id, struct kap_error *err);

#endif
