/* The *report* of an event is what people are sent where the user has written no text: the state in words, the value and its
 * limit, the times, the tags and the runbook. It is made for each message. The event, which programs get, stays as it is.
 * Ownership: strings are in the arena or the event. They are plain text. Threads: those that send. */
#ifndef KAP_ALERTS_NOTIFY_REPORT_H
#define KAP_ALERTS_NOTIFY_REPORT_H

#include "alerts/notify/link.h"

struct kap_rule_facts {            /* All members are zero if the task is gone. */
    bool has_message, has_details; /* The script sets them. */
    struct kap_str value;          /* "used is 97" */
    struct kap_str rule;           /* "alerts if used is more than 90 for 5m" */
};

enum kap_report_part { KAP_REPORT_MESSAGE = 1, KAP_REPORT_DETAILS = 2 };

struct kap_report_row {
    struct kap_str name, text; /* of one line each */
};

struct kap_report_rows {
    struct kap_report_row *v;
    size_t n;
};

struct kap_report {
    unsigned replaces; /* enum kap_report_part; 0: nothing, and the other members are not set */
    enum kap_level level;
    const char *state;       /* "CRITICAL", "Resolved" */
    struct kap_str headline; /* what is wrong */
    struct kap_str value;    /* completes a headline that is only the ID; else empty */
    struct kap_str title;    /* these three, in one line */
    struct kap_str description;
    struct kap_report_rows facts, tags;
    const char *tags_name; /* "Tags" or "Labels" */
    struct kap_link
        links[2]; /* The runbook and the source. Their URLs have no character that ends a link in any markup. */
    size_t nlinks;
};

/* `parts`: the texts of the event that the handler sends. */
struct kap_report kap_report_make(const struct kap_handler_env *env, const struct kap_event *ev, unsigned parts,
                                  struct kap_arena *arena);

#endif
