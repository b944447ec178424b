/* Keeps a change that is based on an old copy of a definition from undoing a newer change. It works for every kind of
 * definition, and stores nothing: the *version* of a definition is a digest of its stored text. (Tasks also keep their
 * earlier versions, and number them; see tasks/versions.c.)
 *
 * A thread sets a *condition* before it makes a change, in whatever way the kind's module offers. The registry checks
 * it under the lock that serialises the changes. It cannot see a change of another member that has not arrived yet.
 *
 * Threads: each thread has its own condition. The control loop must not call kap_definitions_get_version(). */
#ifndef KAP_CONFIG_DEFINITIONS_VERSIONS_H
#define KAP_CONFIG_DEFINITIONS_VERSIONS_H

#include "config/definitions/definitions.h"

/* A version as text: 16 hexadecimal digits, or KAP_NO_VERSION if the definition does not exist. */
struct kap_definition_version {
    char text[17];
};
#define KAP_NO_VERSION "none"

/* Says that the definition of this kind and ID may only be changed or deleted while it has `version`. */
struct kap_version_condition {
    enum kap_definition_kind kind;
    struct kap_str id, version;
};

/* Returns the present version of a definition. */
struct kap_definition_version kap_definitions_get_version(struct kap_definitions *d, enum kap_definition_kind kind,
                                                          struct kap_str id);
/* Sets the condition of the calling thread, which is borrowed. NULL clears it. */
void kap_version_set_condition(const struct kap_version_condition *condition);
/* Returns KAP_ESTATE if the thread has a condition for this definition, and the `stored` text does not meet it.
 * `stored` is empty if the definition does not exist. */
enum kap_status kap_version_check_condition(enum kap_definition_kind kind, struct kap_str id, struct kap_str stored,
                                            struct kap_error *err);

#endif
