/* Composes the text of an email for the `smtp` handler (smtp.c), according to RFC 5322, 2045 and 2047. Also parses
 * lists of recipients. A "mailbox" is either "Name <address>" or a bare address.
 *
 * Results go to the given buffer or arena. The functions have no state, and any thread may call them. */
#ifndef KAP_ALERTS_HANDLERS_MAIL_H
#define KAP_ALERTS_HANDLERS_MAIL_H

#include "alerts/state/events/event.h"
#include "lang/pipeline/descriptor.h"

/* The parts of a mail that do not come from the event. */
struct kap_mail {
    /* The sender's mailbox. */
    struct kap_str from;
    /* The recipients' mailboxes. */
    struct kap_strings to;
    /* The time for the Date header. */
    int64_t sent_ns;
    /* Links to the alert, for the end of the HTML part and of the text part. */
    struct kap_str html_links, plain_links;
    /* The text part. If it is empty, it is derived from the HTML. */
    struct kap_str plain;
    /* Identify the alerts that the mail is about. Mail programs show mails that share one of them as a thread. */
    const uint64_t *threads;
    size_t nthreads;
};

/* Appends a complete mail to `out`: the headers, a text part and an HTML part. The event's message is the subject, and
 * its details are the HTML. */
void kap_mail_write(struct kap_buf *out, const struct kap_mail *m, const struct kap_event *ev);
/* Returns the address of a mailbox, as a slice of `s`. */
struct kap_str kap_mail_get_address(struct kap_str s);
/* Splits a list like 'Ann <ann@x>, "Doe, Bob" <bob@x>; c@x' and appends its mailboxes to `to`. They point into `list`.
 * Entries without an address are skipped. */
void kap_mail_add_list(struct kap_strings *to, struct kap_str list, struct kap_arena *arena);
/* Appends HTML converted to plain text: tags are removed, ends of blocks become line breaks, and common entities are
 * decoded. */
void kap_mail_html_to_text(struct kap_buf *out, struct kap_str html);

#endif
