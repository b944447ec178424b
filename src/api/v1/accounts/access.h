/* Finds out what the definitions (tasks, templates, handlers) of a request's user may do on the server: read files, run
 * programs, and use the secrets of the configuration. Routes pass the result to the checks of lang/pipeline/host.h
 * before they store a definition. It also decides under which name a user may act. Call it on the thread that runs the
 * request. */
#ifndef KAP_API_V1_ACCESS_H
#define KAP_API_V1_ACCESS_H

#include "api/v1/api.h"
#include "lang/pipeline/host.h"

#include <jansson.h>

/* Returns the rights of the request's user. Unless the user may change the configuration, they include a guard that
 * keeps a handler from sending configured secrets to a URL of the user's choice. */
struct kap_host_access kap_api_get_access(const struct kap_api *api, const struct kap_request *rq);

/* Call it before a change that keeps the stored secrets of a definition. Responds with 403 and returns true if the
 * caller may not see them, which is so for `anonymous`. Such a caller could send them elsewhere, or would replace them
 * by the "***" that it has been shown. */
bool kap_api_refuse_anonymous_change(struct kap_request *rq);

/* Sets the author, which is the member `key` of `definition`. The default is the request's user. Only an admin can
 * replace that name; another user's choice is added to it (base/daemon/author.h). An acknowledgement belongs to its
 * author, so it gets the user's name alone. Nothing changes if the request has no user. */
void kap_api_set_author(const struct kap_request *rq, json_t *definition, const char *key, bool is_acknowledgement);

#endif
