/* Keeps the server's definitions (tasks, handlers, users and so on) in the cluster's catalog, which replicates them to
 * all members. The rest of the server uses the registry of config/definitions/definitions.h; this module creates that
 * registry and is its store.
 *
 * The daemon owns the object. Threads: a call of the registry from another thread is executed on the control loop, and
 * a put or drop waits until the change is durable. Changes are applied on the control loop. */
#ifndef KAP_CLUSTER_MEMBERSHIP_DEFINITIONS_H
#define KAP_CLUSTER_MEMBERSHIP_DEFINITIONS_H

#include "cluster/membership/cluster.h"
#include "config/definitions/definitions.h"

struct kap_catalog_definitions;

/* Creates the store and its registry. `loop` is the control loop. */
struct kap_catalog_definitions *kap_catalog_definitions_new(struct kap_loop *loop);
/* Frees the store and its registry. Accepts NULL. */
void kap_catalog_definitions_free(struct kap_catalog_definitions *d);
/* Sets the cluster whose catalog is used; it is borrowed. Call this before the registry is used. */
void kap_catalog_definitions_connect(struct kap_catalog_definitions *d, struct kap_cluster *cluster);
/* Returns the registry, which `d` owns. */
struct kap_definitions *kap_catalog_definitions_registry(struct kap_catalog_definitions *d);
/* Applies the definitions whose quarantine has ended. A definition is quarantined after it has caused crashes
 * (base/daemon/quarantine.h). It is then neither applied nor listed by kap_definitions_each(). Call this on the control
 * loop. */
void kap_catalog_definitions_release(struct kap_catalog_definitions *d);
/* Applies a change that another member has made, and ignores local ones. Call it from
 * kap_cluster_io.definition_changed. */
void kap_catalog_definitions_changed(struct kap_catalog_definitions *d, const struct kap_catalog_entry *e, bool local);

#endif
