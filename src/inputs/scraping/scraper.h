/* The scraper is an input that fetches metrics in the Prometheus text format from HTTP targets at regular intervals,
 * and writes them as points to the intake (inputs/listeners/intake.h). Each [[scraper]] section of the configuration
 * names a discovery section, which provides its targets (inputs/scraping/discovery.h). One thread serves all sections
 * with non-blocking requests, which are spread over the interval.
 *
 * What the options point to is borrowed until kap_scraper_free(). Any thread except an engine worker may call the
 * functions. */
#ifndef KAP_INPUTS_SCRAPING_SCRAPER_H
#define KAP_INPUTS_SCRAPING_SCRAPER_H

#include "config/config.h"
#include "inputs/listeners/intake.h"

extern const struct kap_section kap_scraper_section;

struct kap_scraper;

struct kap_scraper_options {
    void *ctx;
    /* Returns the current configuration. Each result must stay valid until kap_scraper_free(). */
    const struct kap_config *(*config)(void *ctx);
    struct kap_point_intake *intake;
    /* Returns whether this member is the one in its cluster that scrapes the target with that URL. */
    bool (*is_responsible)(void *ctx, struct kap_str url);
};

/* Creates the scraper and starts its thread. */
enum kap_status kap_scraper_new(const struct kap_scraper_options *options, struct kap_scraper **ret,
                                struct kap_error *err);
/* Notifies the scraper that the configuration has changed. Does not wait. */
void kap_scraper_reload(struct kap_scraper *s);
/* Stops the thread and waits for it, so that no more points are written. Accepts NULL. */
void kap_scraper_stop(struct kap_scraper *s);
void kap_scraper_free(struct kap_scraper *s); /* Stops and frees the scraper. Accepts NULL. */

#endif
