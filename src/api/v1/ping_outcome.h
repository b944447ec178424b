/* Reads what a ping says about its job, from the parameters `state` and `status` of its URL or of a posted form. */
#ifndef KAP_API_V1_PING_OUTCOME_H
#define KAP_API_V1_PING_OUTCOME_H

#include "api/http/httpd.h"

/* If a ping says several things, the last in this order counts. */
enum kap_ping_outcome { KAP_PING_SUCCEEDED, KAP_PING_STARTED, KAP_PING_FAILED };

struct kap_ping {
    enum kap_ping_outcome outcome;
    /* The parameter that has decided the outcome, such as "state=fail". It is in the request's arena. */
    const char *report;
};

/* Returns the ping's outcome. One without such a parameter is a success. */
struct kap_ping kap_request_read_ping(struct kap_request *rq);

#endif
