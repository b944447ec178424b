/* Asks targets for their metrics, in Prometheus' text format, and writes them into the engine: [[scraper]] sections with the
 * targets that their discoverer finds (inputs/scraping/discovery.h). One thread asks all of them, spread over the interval, and
 * waits for none.
 * Ownership: options are borrowed until freed. Threads: all functions from any thread but a worker. */
#ifndef KAP_INPUTS_SCRAPING_SCRAPER_H
#define KAP_INPUTS_SCRAPING_SCRAPER_H

#include "config/config.h"
#include "inputs/listeners/intake.h"

extern const struct kap_section kap_scraper_section;

struct kap_scraper;

struct kap_scraper_options {
    void *ctx;
    const struct kap_config *(*config)(void *ctx); /* as it is now; stays valid until freed */
    struct kap_point_intake *intake;
    /* In a cluster one member scrapes each target: is it this one? */
    bool (*is_responsible)(void *ctx, struct kap_str url);
};

enum kap_status kap_scraper_new(const struct kap_scraper_options *options, struct kap_scraper **ret,
                                struct kap_error *err);
void kap_scraper_reload(struct kap_scraper *s); /* the configuration has changed */
void kap_scraper_stop(struct kap_scraper *s);   /* nothing more enters the engine; NULL is fine */
void kap_scraper_free(struct kap_scraper *s);   /* NULL is fine */

#endif
