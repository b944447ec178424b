/* Transmits mails by SMTP for the `smtp` handler (smtp.c), each on a connection of its own. A recipient is "deferred"
 * if the mail server rejects it temporarily (a reply of 4xx) while it accepts others. smtp_session.c sends a mail once,
 * and smtp_deferred.c retries deferred recipients on a thread of its own.
 *
 * The functions are thread-safe. Arguments are needed only during the call. */
#ifndef KAP_ALERTS_HANDLERS_SMTP_SESSION_H
#define KAP_ALERTS_HANDLERS_SMTP_SESSION_H

#include "alerts/handlers/transport/oauth.h"
#include "alerts/notify/handler.h"
#include "lang/pipeline/descriptor.h"

/* How to reach a mail server and log in. */
struct kap_smtp_server {
    /* The URL "smtp://host:port/NAME" or "smtps://..", in which NAME is this machine's name for EHLO. */
    struct kap_str url;
    /* The host in that URL, as the configuration spells it. */
    struct kap_str host;
    /* With an empty user name, there is no login. */
    struct kap_str username, password;
    /* The token request for a login by XOAUTH2. If its URL is empty, the password is used. */
    struct kap_oauth_request oauth;
    /* The sender's address, without a name. */
    struct kap_str from;
    /* Whether any certificate is accepted, and whether a server without TLS is refused. */
    bool no_verify, requires_tls;
    /* The configuration lets this host get a password without TLS (smtp_plain_login.h). */
    bool allows_plain_login;
};

struct kap_smtp_mail {
    /* The recipients' addresses, without names. */
    struct kap_strings to;
    /* The complete mail, with its headers. */
    struct kap_str text;
};

/* What the mail server replied. */
struct kap_smtp_reply {
    /* The last reply code, such as 552 for a mail that is too large. */
    long code;
    /* The deferred recipients. The array is in the caller's arena. */
    struct kap_strings deferred;
};

/* Sends a mail, and blocks until the server has replied. Returns KAP_SENT if at least one recipient was accepted,
 * KAP_GIVE_UP for a permanent rejection, KAP_UNSURE if the whole mail was transmitted but not confirmed, and otherwise
 * KAP_RETRY. */
enum kap_verdict kap_smtp_send(const struct kap_smtp_server *server, const struct kap_smtp_mail *mail,
                               const struct kap_handler_env *env, struct kap_arena *arena, struct kap_smtp_reply *reply,
                               struct kap_error *err);
/* Copies a mail to deferred recipients, and retries it in the background for about an hour and a half. Later mails do
 * not wait for it. */
void kap_smtp_send_later(const struct kap_smtp_server *server, const struct kap_smtp_mail *mail);
/* Sets the folder in which deferred mails are stored from here on, so that they survive a restart. Mails that are
 * already there are queued for `server`. If `server` is NULL, because none is configured, they stay in the folder. */
void kap_smtp_open_spool(const char *folder, const struct kap_smtp_server *server);
/* Opens the record of the mail server that may get a password without TLS (smtp_plain_login.h). The configured one is
 * recorded only if the site existed before this start. `env` is the environment of the `smtp` handler. The server
 * calls this before it sends any mail. */
void kap_smtp_record_host(const char *data_dir, bool has_existed, const struct kap_handler_env *env);

#endif
