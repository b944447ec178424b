/* The configuration section [[httppost]], which defines named HTTP endpoints. The `post` alert handler and the httpPost
 * node of TICKscript refer to them by name. Ownership: the endpoints belong to the configuration. Threads: they are
 * read-only, so any thread may use them. */
#ifndef KAP_ALERTS_NOTIFY_HTTPPOST_H
#define KAP_ALERTS_NOTIFY_HTTPPOST_H

#include "alerts/notify/handler.h"
#include "base/containers/name_set.h"

#define KAP_HTTPPOST_TEMPLATE_BYTES (1024 * 1024) /* Maximum size of a template file. */

struct kap_httppost_header {
    struct kap_str name, value;
};

/* One [[httppost]] section. */
struct kap_httppost_endpoint {
    /* The name by which handlers and nodes select the endpoint. */
    struct kap_str endpoint;
    /* May be a template. */
    struct kap_str url;
    /* HTTP headers that are added to each request. */
    struct kap_httppost_header *headers;
    size_t nheaders;
    /* The names in `headers` as a set, for finding duplicates. */
    struct kap_names header_names;
    /* Credentials for basic authentication. */
    struct kap_str username, password;
    /* Templates for the request body, as text or as the path of a file. The handler uses the alert template, and the
     * node uses the row template. */
    struct kap_str alert_template, alert_template_file, row_template, row_template_file;
};

/* The keys of the section. The descriptor of the `post` handler refers to this table. */
extern const struct kap_prop kap_httppost_props[];
/* Sets the defaults of a struct kap_httppost_endpoint. */
void kap_httppost_init(void *endpoint);
/* Validates a struct kap_httppost_endpoint after the configuration was read. */
enum kap_status kap_httppost_check(const void *endpoint, struct kap_error *err);

#endif
