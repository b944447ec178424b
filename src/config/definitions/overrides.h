/* Configuration that was set through the API: kept in the definitions store as "SECTION/ELEMENT", so every member
 * has it. It overrides the file and the environment while the server runs.
 *
 * Ownership: one object, owned by the daemon. A configuration that was returned stays valid until the object is
 * freed, as a delivery may still be reading it; each change costs a copy of the sections. Threads: all. */
#ifndef KAP_CONFIG_DEFINITIONS_OVERRIDES_H
#define KAP_CONFIG_DEFINITIONS_OVERRIDES_H

#include "config/config.h"
#include "config/definitions/definitions.h"
#include "lang/pipeline/host.h"

#include <stdbool.h>

struct kap_overrides;

struct kap_overrides_options {
    const struct kap_config *base;
    struct kap_definitions *definitions;
    bool skip; /* skip-config-overrides: what is stored has no effect, and nothing can be changed */
    /* After a change took effect, on the thread that brought it; must not wait. May be NULL. */
    void (*changed)(void *ctx, const struct kap_config *config);
    void *changed_ctx;
};

/* Applies what is stored; what cannot be applied (any more) is logged and left out. */
enum kap_status kap_overrides_new(const struct kap_overrides_options *options, struct kap_overrides **ret,
                                  struct kap_error *err);
void kap_overrides_free(struct kap_overrides *o); /* NULL is fine */
/* The configuration in effect. */
const struct kap_config *kap_overrides_config(const struct kap_overrides *o);

/* Replaces the configuration of file and environment; takes it. Sections that the API cannot change stay the same
 * for those that have read them. On the thread of the store's watcher. */
enum kap_status kap_overrides_rebase(struct kap_overrides *o, struct kap_config *base, struct kap_error *err);

struct json_t;

/* One update of the API: {"set": {..}, "delete": [..]} on an element, {"add": {..}} or {"remove": [..]} on a
 * section. `has_element`: the path named one, be it "" as in "talk/". KAP_EINVAL with the reference's texts.
 */
enum kap_status kap_overrides_update(struct kap_overrides *o, struct kap_str section, struct kap_str element,
                                     bool has_element, const struct json_t *action, enum kap_host_right right,
                                     struct kap_error *err);

#endif
