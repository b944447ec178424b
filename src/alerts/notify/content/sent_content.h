/* Prepares the content of sent notifications for the history, which shows people what was sent and where to. It keeps
 * only the beginning of the text, and replaces secrets by "***". Secrets are the values of options that are marked as
 * secret, the tokens of action links, and values after names such as "token" and "password". The errors of failed
 * attempts are redacted too, because services quote requests.
 *
 * Ownership: results are written to the caller's buffer or arena. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_SENT_CONTENT_H
#define KAP_ALERTS_NOTIFY_SENT_CONTENT_H

#include "alerts/notify/handler.h"
#include "base/containers/buf.h"

enum { KAP_SENT_BYTES = 4000 }; /* Only this many bytes of a text are kept. */

/* What one attempt has sent, without secrets. */
struct kap_sent {
    /* The method and the URL, such as "POST https://hooks.slack.com/...". Empty if the destination is not a URL. */
    struct kap_str to;
    /* The beginning of the text, at most KAP_SENT_BYTES. */
    struct kap_str text;
    /* Length of the whole text, or 0 if it is unknown. */
    size_t bytes;
    /* The text was the event's JSON, which is not stored here. */
    bool is_event;
};

/* Returns the first KAP_SENT_BYTES of a text at most, without splitting a UTF-8 character. */
struct kap_str kap_sent_cut(struct kap_str text);
/* Returns copies of the secrets that a handler's request may contain, from its options and its configuration
 * sections. */
struct kap_strings kap_sent_secrets(const struct kap_handler_type *type, const void *options,
                                    const struct kap_handler_env *env, struct kap_arena *arena);
/* Appends the beginning of a text, with `secrets` and all other recognisable secrets hidden. */
void kap_sent_text(struct kap_buf *out, struct kap_str text, struct kap_strings secrets);
/* Appends the text, and hides each value that follows a name such as "token" or "password" and one of the characters in
 * `separators`, for example ":=". */
void kap_sent_hide_named(struct kap_buf *out, struct kap_str text, const char *separators);
/* Appends the URL without its user, and with its query and all parts of its path that may be keys hidden. Of a URL that
 * is itself a secret, only the scheme and the host remain. */
void kap_sent_url(struct kap_buf *out, struct kap_str url, struct kap_strings secrets);

/* Hides `secrets` and all other recognisable secrets in the error message `text`. */
void kap_sent_redact_error(struct kap_buf *text, struct kap_strings secrets);
/* Hides in `text` the items of the handler's secret lists, such as the arguments of a program. */
void kap_sent_redact_lists(struct kap_buf *text, const struct kap_handler_type *type, const void *options);
/* Hides in `text` the request's login, its header values, the keys in its URL, and the tokens of its action links. */
void kap_sent_redact_request(struct kap_buf *text, const struct kap_http_out *request);

#endif
