/* A token for the API of Google's cloud, got as Google's own clients get it: with the key file that
 * GOOGLE_APPLICATION_CREDENTIALS names, with what `gcloud auth application-default login` has left, or from the instance
 * that this is. https://google.aip.dev/auth/4110 Threads: all; waits for the answer. */
#ifndef KAP_INPUTS_SCRAPING_GOOGLE_H
#define KAP_INPUTS_SCRAPING_GOOGLE_H

#include "base/buf.h"
#include "base/clock.h"
#include "base/error.h"

#include <stdatomic.h>

/* `scope`: what it is to allow, a URL. Added to *ret. */
enum kap_status kap_google_fetch_token(struct kap_str scope, const struct kap_clock *clock, const _Atomic bool *cancel,
                                       struct kap_buf *ret, struct kap_error *err);

#endif
