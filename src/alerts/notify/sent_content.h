/* The content of sent notifications, for the history: the beginning of the text, and the destination. Secrets are
 * removed: options that their tables mark as secret, and values after names such as "token" and "password".
 * Ownership: results are written into the caller's buffers or arena. Threads: none of its own. */
#ifndef KAP_ALERTS_NOTIFY_SENT_CONTENT_H
#define KAP_ALERTS_NOTIFY_SENT_CONTENT_H

#include "alerts/notify/handler.h"
#include "base/buf.h"

enum { KAP_SENT_BYTES = 4000 }; /* of a text that are kept */

struct kap_sent {
    struct kap_str to;   /* "POST https://hooks.slack.com/..."; "" if it is not a URL */
    struct kap_str text; /* at most KAP_SENT_BYTES */
    size_t bytes;        /* length of the whole text; 0: unknown */
    bool is_event;       /* the text was the event's JSON, which is not stored here */
};

/* The beginning of a text, cut between two characters. */
struct kap_str kap_sent_cut(struct kap_str text);
/* The secrets that a request may contain: of the handler's options and of its configuration sections. */
struct kap_strings kap_sent_secrets(const struct kap_handler_type *type, const void *options,
                                    const struct kap_handler_env *env, struct kap_arena *arena);
void kap_sent_text(struct kap_buf *out, struct kap_str text, struct kap_strings secrets);
/* Appends the text without values that follow a name such as "token" or "password" and one of the marks: ":=". */
void kap_sent_hide_named(struct kap_buf *out, struct kap_str text, const char *separators);
/* Appends the URL without user, query and possible keys in its path. Of a URL that is a secret itself only the host is
 * left. */
void kap_sent_url(struct kap_buf *out, struct kap_str url, struct kap_strings secrets);

#endif
