/* Replaces known secrets in a text by "***". A service that refuses a request often quotes it, as in "Cannot POST
 * /hooks/KEY". Such a response ends up in the log and in the API, so a client first hides the credentials of its
 * request in it.
 *
 * All functions change the caller's buffer, which must not be the memory of a secret. They are thread-safe. */
#ifndef KAP_BASE_REDACT_H
#define KAP_BASE_REDACT_H

#include "base/containers/buf.h"

#define KAP_REDACTED "***"

struct curl_slist;

/* Hides a secret, also where some of its characters are escaped for JSON, HTML or a URL, and where the text was
 * truncated within it. A secret of fewer than 6 bytes may be part of any word, so it is hidden only where it stands
 * alone. */
void kap_redact_secret(struct kap_buf *text, struct kap_str secret);
/* Hides a value that a request has carried, also within base64. Values of fewer than 6 bytes stay, because headers and
 * parameters such as "1" or "prod" would make the text unreadable. */
void kap_redact_value(struct kap_buf *text, struct kap_str value);
/* Hides the password, and the form that the login has in HTTP basic authentication. */
void kap_redact_login(struct kap_buf *text, struct kap_str user, struct kap_str password);
/* Hides the value of the header line "Name: value", unless the header only describes the message, like Content-Type. */
void kap_redact_header(struct kap_buf *text, const char *line);
/* Calls kap_redact_header() for each line of a libcurl list. */
void kap_redact_headers(struct kap_buf *text, const struct curl_slist *lines);
/* Hides the values of a query string or form, "a=1&b=2". */
void kap_redact_form(struct kap_buf *text, struct kap_str form);
/* Hides the login of a URL. This suits an API whose paths and parameters are not secret. */
void kap_redact_url_login(struct kap_buf *text, struct kap_str url);
/* Hides the login of a URL, the values of its query, and the segments of its path that may be keys. */
void kap_redact_url(struct kap_buf *text, struct kap_str url);

/* Returns whether a path segment looks harmless, like "enqueue", "v2" or "api.php", and unlike "T024BE7LD" or
 * "xoxb-17653672481-19874698323". */
bool kap_redact_is_plain_segment(struct kap_str segment);

#endif
