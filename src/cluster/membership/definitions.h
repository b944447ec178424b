/* Definitions (config/definitions/definitions.h) kept in the cluster's catalog. A call from another thread is executed on
 * the loop; put and drop wait until the change is durable. Changes are applied on the loop's thread.
 * Ownership: owned by the daemon; the cluster is borrowed. */
#ifndef KAP_CLUSTER_MEMBERSHIP_DEFINITIONS_H
#define KAP_CLUSTER_MEMBERSHIP_DEFINITIONS_H

#include "cluster/membership/cluster.h"
#include "config/definitions/definitions.h"

struct kap_catalog_definitions;

struct kap_catalog_definitions *kap_catalog_definitions_new(struct kap_loop *loop);
void kap_catalog_definitions_free(struct kap_catalog_definitions *d);
/* Before anything else is called: where definitions are kept. */
void kap_catalog_definitions_connect(struct kap_catalog_definitions *d, struct kap_cluster *cluster);
struct kap_definitions *kap_catalog_definitions_registry(struct kap_catalog_definitions *d);
/* A quarantined definition (base/quarantine.h) is not applied, and is hidden from `each`. This applies those whose
 * quarantine has ended. The loop's thread. */
void kap_catalog_definitions_release(struct kap_catalog_definitions *d);
/* Forward kap_cluster_io.definition_changed. */
void kap_catalog_definitions_changed(struct kap_catalog_definitions *d, const struct kap_catalog_entry *e, bool local);

#endif
