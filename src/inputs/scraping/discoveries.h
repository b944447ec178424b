/* Targets of all discovery sections that enabled scrapers name, updated regularly in the background. When an
 * update fails, the previous targets stay, and the failure is a problem.
 * Ownership: options are borrowed until freed. Threads: all functions from any. */
#ifndef KAP_INPUTS_SCRAPING_DISCOVERIES_H
#define KAP_INPUTS_SCRAPING_DISCOVERIES_H

#include "inputs/scraping/discovery.h"

struct kap_discoveries;

struct kap_discovery_use { /* what a scraper names */
    struct kap_str kind, id;
};

/* `changed` is called in the background when there are other targets than before. */
enum kap_status kap_discoveries_new(void (*changed)(void *ctx), void *ctx, struct kap_discoveries **ret,
                                    struct kap_error *err);
void kap_discoveries_free(struct kap_discoveries *d); /* NULL is fine */
/* From now on those that are used, as `config` has them, which stays valid until freed. */
void kap_discoveries_set_used(struct kap_discoveries *d, const struct kap_config *config,
                              const struct kap_discovery_use *uses, size_t n);
/* fn for each target of one. False: no such section is enabled. */
bool kap_discoveries_visit_targets(struct kap_discoveries *d, const struct kap_discovery_use *use,
                                   void (*fn)(void *ctx, const struct kap_found_target *t), void *ctx);
bool kap_discoveries_supports_kind(struct kap_str kind);
/* Looks once, and waits. KAP_ENOTFOUND: there is no such kind. */
enum kap_status kap_discoveries_test(const struct kap_config *config, struct kap_str kind, struct kap_str id,
                                     struct kap_error *err);

#endif
