/* The first admin, from the configuration ([auth] first-admin): created if there is no admin yet, so that a server needs no
 * manual step. Threads: one of its own, as a change of the users needs the loop. */
#ifndef KAP_API_HTTP_FIRST_ADMIN_H
#define KAP_API_HTTP_FIRST_ADMIN_H

#include "config/config.h"

struct kap_users;
struct kap_first_admin;

struct kap_first_admin_options { /* borrowed until the end */
    const struct kap_config *config;
    struct kap_users *users;
    bool (*joins)(void *ctx); /* this server is about to join others, which is waited for; may be NULL */
    void *ctx;
};

/* *ret stays NULL if there is nothing to do. */
void kap_first_admin_make(const struct kap_first_admin_options *options, struct kap_first_admin **ret);
void kap_first_admin_free(struct kap_first_admin *a); /* waits for the end; NULL is fine */

#endif
