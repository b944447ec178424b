/* The part of `kapacitor export` for "services": the elements of the configuration, such as a Slack workspace or the
 * mail server, that have options which were set in the console or through the API. Each becomes a file in config/. */
#ifndef KAP_CMD_KAPACITOR_EXPORT_SERVICES_H
#define KAP_CMD_KAPACITOR_EXPORT_SERVICES_H

#include "client/http.h"

/* One service. It owns its strings and JSON values. */
struct service {
    /* SECTION or SECTION@ELEMENT, and the path of its file. */
    char *id, *path;
    /* The options for the file. A JSON null stands for a secret string, which the server does not reveal. */
    json_t *options;
    /* The mask of secrets.h, under the name of each option that the server shows although it may hold credentials. */
    json_t *masked;
    /* The content of the existing file, or NULL if there is none. */
    json_t *in_file;
};

struct services {
    struct service *v;
    size_t n, cap;
};

/* Adds the server's services to `all`, with their existing files in the directory `dir`. The caller releases `all` with
 * services_done(), also after a failure. Kapacitor 1.x does not say which options were set, and yields none. */
enum kap_status services_fetch(struct kap_client *c, const char *dir, struct services *all, struct kap_error *err);
/* Warns of the services that have no file in `dir`. Says nothing if the user may not read the configuration. */
void services_warn_of_missing(struct kap_client *c, const char *dir);
void services_done(struct services *all);

#endif
