/* The HTTP client of a simulated member. http.c defines the functions of libcurl in place of the library's, so the real
 * dispatcher builds each request, checks its lease before it sends, and evaluates the response. */
#ifndef KAP_TESTS_SIM_RECEIVERS_HTTP_H
#define KAP_TESTS_SIM_RECEIVERS_HTTP_H

#include "../net.h"
#include "alerts/notify/dispatcher/dispatch.h"

/* A request as it arrives at a receiver. Everything in it is borrowed. */
struct request {
    struct kap_str url, body;
    /* The events from which the body was made. They stand for the text of a message that people read. */
    const struct kap_event *const *events;
    size_t nevents;
};

/* What a receiver returns instead of an HTTP status if its response does not reach the member. */
enum { RESPONSE_IS_RESET = -1, RESPONSE_TIMES_OUT = -2 };

/* The network between one member and the receivers. */
struct http_network {
    struct sim *sim;
    void *ctx;
    /* Returns whether the member can connect at present. */
    bool (*is_connected)(void *ctx);
    /* Passes a request to its receiver, and returns the status of the response. */
    int (*send)(void *ctx, const struct request *r);
};

/* Does the work of the dispatcher's HTTP thread that is due. Returns the simulated time at which more is due. */
int64_t http_run_dispatcher(struct kap_dispatch *d, const struct http_network *network);
/* Returns whether the dispatcher has new work since http_run_dispatcher(). */
bool http_is_woken(const struct kap_dispatch *d);
/* Resets the connections that wait for a lost response, so that they do not outlast the fault. */
void http_reset_connections(struct kap_dispatch *d);

#endif
