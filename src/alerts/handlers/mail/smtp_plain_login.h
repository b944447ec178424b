/* Decides whether a mail server on another machine may get a password without TLS, which is a "plain login".
 *
 * Plain logins are refused, except to the host in [smtp] plain-login-host and to the "recorded host". That is the mail
 * server which a site had when it was upgraded from a release that made plain logins. It is in a file of the data
 * directory, and is forgotten after the first login with TLS. Each plain login to it raises a problem.
 *
 * The functions are thread-safe. */
#ifndef KAP_ALERTS_HANDLERS_SMTP_PLAIN_LOGIN_H
#define KAP_ALERTS_HANDLERS_SMTP_PLAIN_LOGIN_H

#include "base/text/str.h"

/* Reads the recorded host from the data directory. If there is no record yet, `host` is recorded, which may be empty.
 */
void kap_plain_login_open_record(const char *data_dir, struct kap_str host);
/* Returns whether `host` is the recorded host. */
bool kap_plain_login_is_recorded(struct kap_str host);
/* Forgets the recorded host if it is `host`, so that nobody on the network can get the password by hiding that
 * server's offer of TLS. */
void kap_plain_login_forget_host(struct kap_str host);

#endif
