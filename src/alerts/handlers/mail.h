/* The text of an email, by RFC 5322, 2045 and 2047.
 * Ownership: results are in the buffer or arena given. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_MAIL_H
#define KAP_ALERTS_HANDLERS_MAIL_H

#include "alerts/state/event.h"
#include "lang/pipeline/descriptor.h"

struct kap_mail {
    struct kap_str from;
    struct kap_strings to; /* "Name <address>" or an address */
    int64_t sent_ns;
    struct kap_str html_links, plain_links; /* for the end of both parts: HTML, and text */
    struct kap_str plain;                   /* the text part; empty: it is derived from the HTML */
};

/* Headers, a text part and an HTML part of the event's details. */
void kap_mail_write(struct kap_buf *out, const struct kap_mail *m, const struct kap_event *ev);
/* The address in "Name <address>", or all of it. */
struct kap_str kap_mail_get_address(struct kap_str s);
/* Adds the mailboxes of "Ann <ann@x>, \"Doe, Bob\" <bob@x>; c@x"; borrowed from the list. */
void kap_mail_add_list(struct kap_strings *to, struct kap_str list, struct kap_arena *arena);
/* What HTML says, as plain text. */
void kap_mail_html_to_text(struct kap_buf *out, struct kap_str html);

#endif
