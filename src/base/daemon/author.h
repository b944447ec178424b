/* The author of a silence or an on-call override, if a user names somebody else. Only admins may act under another
 * name. But amtool always sends the name of the local account, and Grafana sends the name of its own user with one
 * shared login. So the request is accepted, and the author has both names: "grafana (for ann)". Thread-safe. */
#ifndef KAP_BASE_AUTHOR_H
#define KAP_BASE_AUTHOR_H

#include "base/containers/buf.h"

enum { KAP_AUTHOR_BYTES = 1024 }; /* The maximum length of a new author. */

/* Appends the author for a request in which `user` names `claimed`. That is only the user if `claimed` is empty or the
 * user's own name. A client may send an author back as `claimed`, which does not make it grow. */
void kap_author_format(struct kap_buf *out, struct kap_str user, struct kap_str claimed);
/* Returns NAME for an author of the form "USER (for NAME)", and any other author without surrounding white space. */
struct kap_str kap_author_find_claimed(struct kap_str author);

#endif
