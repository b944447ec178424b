/* The file `members` of the data directory, with which a server finds its cluster whatever happens to its catalog or to
 * the name servers. It has a copy of the catalog's membership, which is the members, the tombstones of removed ones and
 * the gossip keys. It also has the IP address at which each member was last seen.
 *
 * The file is read while the server starts, and written on the control loop. */
#ifndef KAP_CLUSTER_MEMBERSHIP_MEMBER_FILE_H
#define KAP_CLUSTER_MEMBERSHIP_MEMBER_FILE_H

#include "base/memory/arena.h"
#include "net/gossip/swim.h"
#include "protocol/catalog/catalog.h"
#include "storage/catalog_db.h"

#define KAP_MEMBER_FILE "members"

/* The IP address of a member. The port in `ip` is not used. */
struct kap_member_ip {
    struct kap_str member;
    struct kap_swim_addr ip;
};

/* The contents of the file. All counts are 0 if it is missing or damaged. */
struct kap_member_file {
    /* The first `nmembers` rows are the members. */
    struct kap_catalog_row *rows;
    size_t nrows, nmembers;
    struct kap_member_ip *ips;
    size_t nips;
    bool is_damaged;
};

/* Reads the file. The result is allocated in `arena`. */
struct kap_member_file kap_member_file_read(const char *data_dir, struct kap_arena *arena);
/* Returns true if the file has the server with this ID as a member that was not removed. */
bool kap_member_file_has_member(const struct kap_member_file *file, const char *id);
/* Writes the catalog's membership and the IP addresses, unless the file has them already. A failure is ignored, as the
 * server works without the file. */
void kap_member_file_write(const char *data_dir, struct kap_catalog *catalog, const struct kap_member_ip *ips,
                           size_t nips);

#endif
