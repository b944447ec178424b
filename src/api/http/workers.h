/* The threads on which calls run that may take a while. Calls that wait for others (services, InfluxDB, members, UDFs) have threads
 * of their own, started as they are needed, and so have the questions of load balancers: neither waits for the other, nor holds up
 * what this server answers by itself.
 * Threads: all. Ownership: requests belong to the function that runs them. */
#ifndef KAP_API_HTTP_WORKERS_H
#define KAP_API_HTTP_WORKERS_H

#include "base/error.h"

#include <stdbool.h>

struct kap_workers;
struct kap_request;

enum kap_lane {
    KAP_LANE_OWN,    /* what this server answers by itself */
    KAP_LANE_OTHERS, /* what waits for others */
    KAP_LANE_PROBE,  /* is it ready? */
    KAP_LANES,
};

struct kap_workers_options {
    unsigned most[KAP_LANES]; /* threads */
    void (*run)(struct kap_request *rq);
    void (*quiet)(void *ctx); /* see kap_workers_call_quiet(); on a thread of KAP_LANE_OWN */
    void *ctx;
};

enum kap_status kap_workers_new(const struct kap_workers_options *options, struct kap_workers **ret,
                                struct kap_error *err); /* owned */
void kap_workers_add(struct kap_workers *w, enum kap_lane lane, struct kap_request *rq);
/* Once a second without work has passed, quiet() is called. */
void kap_workers_call_quiet(struct kap_workers *w);
/* Runs what is there, and ends the threads. NULL is fine. */
void kap_workers_free(struct kap_workers *w);

#endif
