/* One mail, one connection to the mail server; and recipients that the server takes only later.
 * Ownership: what is given is borrowed for the call. Threads: all; deferred mails have one of their own. */
#ifndef KAP_ALERTS_HANDLERS_SMTP_SESSION_H
#define KAP_ALERTS_HANDLERS_SMTP_SESSION_H

#include "alerts/handlers/oauth.h"
#include "alerts/notify/handler.h"
#include "lang/pipeline/descriptor.h"

struct kap_smtp_server {
    struct kap_str url; /* smtp://host:port/, with what EHLO says as its path */
    struct kap_str username, password;
    struct kap_oauth_request oauth; /* Without a URL the login is by password. */
    struct kap_str from;            /* an address */
    bool no_verify, requires_tls;
};

struct kap_smtp_mail {
    struct kap_strings to; /* addresses */
    struct kap_str text;
};

struct kap_smtp_reply {
    long code; /* the last one, 552: too large */
    /* Those of the recipients to whom the server says "not now" (4yz), while others got the mail; in the arena. */
    struct kap_strings deferred;
};

enum kap_verdict kap_smtp_send(const struct kap_smtp_server *server, const struct kap_smtp_mail *mail,
                               const struct kap_handler_env *env, struct kap_arena *arena, struct kap_smtp_reply *reply,
                               struct kap_error *err);
/* Tries again by itself, for some hours at most, without holding up what comes later. */
void kap_smtp_send_later(const struct kap_smtp_server *server, const struct kap_smtp_mail *mail);
/* Mails that wait are files of this folder from here on. Those that are there already go to the server; NULL: there is none now. */
void kap_smtp_open_spool(const char *folder, const struct kap_smtp_server *server);

#endif
