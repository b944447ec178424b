/* Decides which deliveries of the history are pages, for all counts that users see. A *page* is a message about open
 * alerts that was sent to a contact of a person, to a phone or to a paging service. Recoveries do not count, and a
 * message about ten alerts counts once. At a paging service each level of an alert counts once, and so does each
 * further incident that is opened for it.
 *
 * Threads: a finder is used by one thread. */
#ifndef KAP_API_CONSOLE_PAGE_FINDER_H
#define KAP_API_CONSOLE_PAGE_FINDER_H

#include "api/v1/api.h"
#include "history/entries.h"

struct kap_sent_page {
    /* The topic and the handler or contact of the delivery. */
    const struct kap_sym *topic, *handler;
    /* The event ID and the data time of one alert in the message. */
    struct kap_str event;
    int64_t time_ns;
    /* The wall-clock time at which the service accepted the message. */
    int64_t sent_ns;
};

struct kap_page_finder;

/* Creates a finder that calls `fn` for each page, in no particular order. The page is valid only during the call. */
struct kap_page_finder *kap_page_finder_new(const struct kap_api *api,
                                            void (*fn)(void *ctx, const struct kap_sent_page *page), void *ctx);
/* Examines a delivery. Pass the deliveries in the order in which the history is read, which is newest first. */
void kap_page_finder_add(struct kap_page_finder *f, const struct kap_recorded_delivery *d);
/* Reports the remaining pages, and frees the finder. */
void kap_page_finder_finish(struct kap_page_finder *f);

#endif
