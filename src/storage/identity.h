/* The identity of this server: its own UUID and that of its cluster. They are stored in the files server.id and
 * cluster.id of the data directory, where Kapacitor 1.x has them too, so the IDs of an existing installation are kept.
 * Files are replaced atomically (temporary file, fsync, rename). A damaged file is reported (storage/damage.h), and
 * restored from the file ids.copy.
 *
 * Opening the identity also locks the data directory with the file kapacitord.lock, so that two servers never share
 * one. Errors are KAP_EIO or KAP_EINVAL, and name the file. One thread at a time may use an identity. */
#ifndef KAP_STORAGE_IDENTITY_H
#define KAP_STORAGE_IDENTITY_H

#include "base/error.h"
#include "base/numbers/uuid.h"

struct kap_identity {
    kap_uuid server_id, cluster_id;
    /* Holds the lock on the data directory. It is -1 after closing. */
    int lock_fd;
    /* A damaged file had no copy, so at least one ID was newly generated. */
    bool is_lost;
};

/* Creates the data directory if necessary, locks it, and reads the IDs or generates missing ones. Returns KAP_ESTATE if
 * another process has locked the directory. */
enum kap_status kap_identity_open(const char *data_dir, struct kap_identity *ret, struct kap_error *err);
/* Releases the lock on the data directory. */
void kap_identity_close(struct kap_identity *id);
/* Reads a UUID from the file `name` in the data directory. `ret` is empty if there is no such file. */
enum kap_status kap_identity_read(const char *data_dir, const char *name, kap_uuid ret, struct kap_error *err);
/* Generates and stores new server and cluster IDs, so that the server starts as a new one outside any cluster. Unless
 * `copy` is NULL, the new server ID is finally also written to the file of that name in the data directory. */
enum kap_status kap_identity_renew(const char *data_dir, const char *copy, struct kap_identity *id,
                                   struct kap_error *err);
/* Stores another cluster ID, as when the server joins a cluster. Returns KAP_EINVAL if it is not a UUID. */
enum kap_status kap_identity_set_cluster_id(const char *data_dir, struct kap_identity *id, const char *cluster_id,
                                            struct kap_error *err);

#endif
