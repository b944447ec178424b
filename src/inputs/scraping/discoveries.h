/* Keeps the lists of scrape targets up to date for the scraper (scraper.h).
 *
 * Each [[scraper]] names a discovery section of the configuration, such as a [[consul]], which says where its targets
 * are listed (discovery.h). This module updates the targets of all sections in use regularly in the background. If an
 * update fails, the previous targets remain, and the server reports a problem (base/daemon/problems.h). All functions
 * are thread-safe. */
#ifndef KAP_INPUTS_SCRAPING_DISCOVERIES_H
#define KAP_INPUTS_SCRAPING_DISCOVERIES_H

#include "inputs/scraping/discovery.h"

struct kap_discoveries;

struct kap_discovery_use { /* Identifies a discovery section by its name, such as "consul", and its ID. */
    struct kap_str kind, id;
};

/* Creates the object, with no sections in use. `changed` is called on a background thread whenever the targets of a
 * section have changed. */
enum kap_status kap_discoveries_new(void (*changed)(void *ctx), void *ctx, struct kap_discoveries **ret,
                                    struct kap_error *err);
/* Cancels the running updates, waits for them and frees the object. Accepts NULL. */
void kap_discoveries_free(struct kap_discoveries *d);
/* Replaces the set of sections in use, and starts an update of each. `config` must stay valid until
 * kap_discoveries_free(). */
void kap_discoveries_set_used(struct kap_discoveries *d, const struct kap_config *config,
                              const struct kap_discovery_use *uses, size_t n);
/* Calls `fn` for each current target of a section, while holding the module's lock. Returns false if the section is not
 * enabled or not in use. */
bool kap_discoveries_visit_targets(struct kap_discoveries *d, const struct kap_discovery_use *use,
                                   void (*fn)(void *ctx, const struct kap_found_target *t), void *ctx);
/* Returns whether this build supports discovery sections of that name. */
bool kap_discoveries_supports_kind(struct kap_str kind);
/* Tests a section by discovering its targets once, on the calling thread. Fails with KAP_ENOTFOUND if the kind is not
 * supported. */
enum kap_status kap_discoveries_test(const struct kap_config *config, struct kap_str kind, struct kap_str id,
                                     struct kap_error *err);

#endif
