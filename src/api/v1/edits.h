/* The parameter `if-version` of the routes that change or delete a definition. With it, the request fails with 409
 * unless the definition still has that version (config/definitions/versions.h). A route lists the parameter, and puts
 * its change between the two functions below. Call them on the thread that runs the request. */
#ifndef KAP_API_V1_EDITS_H
#define KAP_API_V1_EDITS_H

#include "api/v1/api.h"

/* GET /definitions/versions/FOLDER/ID, and GET and PATCH /definitions/files. */
extern const struct kap_route kap_routes_edits[];

/* Makes the thread's changes of the definition `id` depend on the request's `if-version`, if it has one. `folder` is
 * the name of a tracked folder (config/definitions/sources.h). Responds with an error and returns false if the
 * definition has another version already. Otherwise the caller must call kap_edit_end(), and a change in between may
 * still fail with KAP_ESTATE. */
bool kap_edit_begin(const struct kap_api *api, struct kap_request *rq, const char *folder, struct kap_str id);
void kap_edit_end(void);
/* Precedes a change that has another result if it is applied twice, such as the removal of a list's first element. The
 * definition's version is the request's intent (api/v1/repeated_requests.h). Responds with 422 and returns false if an
 * earlier attempt has found another version. */
bool kap_edit_check_unapplied(const struct kap_api *api, struct kap_request *rq, const char *folder, struct kap_str id);

#endif
