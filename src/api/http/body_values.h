/* Limits a JSON body by its number of values, before a handler builds its tree. A value may take three bytes of text,
 * but hundreds of bytes as a tree, so a limit on the size of the body does not bound the memory. */
#ifndef KAP_API_HTTP_BODY_VALUES_H
#define KAP_API_HTTP_BODY_VALUES_H

#include "api/http/httpd.h"

/* Charges the memory of the body's tree to the budget for bodies (bodies.h). Returns false after responding with 413 if
 * the body has too many values for this server, or with 503 if the budget is exhausted. */
bool kap_request_admit_values(struct kap_request *rq);

#endif
