/* The routes with which `kapacitor apply` compares its files with those that were applied before
 * (config/definitions/sources.h), and their secrets with the stored ones. No response has a secret or a digest. The
 * context of the routes is a struct kap_api, and they run in the `http call` pool. */
#ifndef KAP_API_V1_PLAN_APPLIED_FILES_H
#define KAP_API_V1_PLAN_APPLIED_FILES_H

#include "api/v1/api.h"
#include "config/definitions/sources.h"

/* Returns whether the user may read and change the definitions of the folder, with their secrets. */
bool kap_request_may_change_folder(const struct kap_request *rq, const struct kap_tracked_folder *folder);

/* PATCH /definitions/applied, which records the digests of files. */
void kap_applied_files_record(void *ctx, struct kap_request *rq);
/* POST /definitions/compare, which says whether files have the recorded digests. */
void kap_applied_files_compare(void *ctx, struct kap_request *rq);
/* POST /definitions/compare/config, which names the options of an element that have other values. */
void kap_applied_files_compare_options(void *ctx, struct kap_request *rq);
/* POST /definitions/compare/password, which says whether a user has this password. */
void kap_applied_files_compare_password(void *ctx, struct kap_request *rq);

#endif
