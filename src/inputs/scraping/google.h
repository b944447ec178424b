/* Gets OAuth access tokens for the Google Cloud API, for the discovery of scrape targets in Compute Engine. Like
 * Google's own clients (https://google.aip.dev/auth/4110), it uses the first of these credentials that exists:
 * 1. The key file that GOOGLE_APPLICATION_CREDENTIALS names.
 * 2. The file written by `gcloud auth application-default login`.
 * 3. The service account of the instance on which the server runs.
 *
 * The function is thread-safe. */
#ifndef KAP_INPUTS_SCRAPING_GOOGLE_H
#define KAP_INPUTS_SCRAPING_GOOGLE_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/time/clock.h"

#include <stdatomic.h>

/* Fetches a new token and appends it to `ret`. `scope` is the URL of the OAuth scope to request. Blocks until the
 * response arrives or `cancel` is set. */
enum kap_status kap_google_fetch_token(struct kap_str scope, const struct kap_clock *clock, const _Atomic bool *cancel,
                                       struct kap_buf *ret, struct kap_error *err);

#endif
