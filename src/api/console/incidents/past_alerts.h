/* Puts together what the history has recorded about each alert of a range of time: when it began and ended, whom it
 * paged, and who acknowledged it. figures.h adds that up. A *past alert* is one period in which an alert was open.
 *
 * It reads only this member's journals, which have copies of the deliveries of all others. It uses the times of the
 * data, of deliveries and of acknowledgements, which are equal on all members, and so all get the same result.
 *
 * Threads: use it only on HTTP threads that may block; an object is used by one thread. */
#ifndef KAP_API_CONSOLE_PAST_ALERTS_H
#define KAP_API_CONSOLE_PAST_ALERTS_H

#include "alerts/state/listing/filter.h"
#include "api/v1/api.h"

/* The first page of one person about an alert. */
struct first_page {
    struct first_page *next;
    struct kap_str person;
    /* Wall-clock times at which the page became due, and at which its service accepted it. */
    int64_t due_ns, sent_ns;
};

struct past_alert {
    /* The team is the alert's tag `team`, or else its topic. The rule is that of its identity, or else its origin. */
    struct kap_str team, rule;
    /* The task that has raised the alert. It is empty if the alert was posted. */
    struct kap_str task;
    /* The main topic, without the prefix of a schedule's topic. */
    struct kap_str topic;
    /* Data times at which the alert began and ended. `ended_ns` is INT64_MAX while it is open. */
    int64_t begun_ns, ended_ns;
    /* The same by this member's wall clock. They serve only to find the alert of an acknowledgement. */
    int64_t opened_at_ns, closed_at_ns;
    /* Wall-clock times of the first notification of any kind, the first page and the first acknowledgement. Each is
     * INT64_MAX if there was none. */
    int64_t notified_ns, paged_ns, acknowledged_ns;
    struct kap_str acknowledged_by;
    struct first_page *first_pages;
    bool matches_filter;
};

/* One page, as page_finder.h defines it. */
struct past_page {
    /* One of the alerts in the message. For an alert that the history lacks, it has only a team and a rule. */
    const struct past_alert *alert;
    /* The person, or an empty string for a handler. */
    struct kap_str person;
    int64_t sent_ns;
};

struct past_alerts_query {
    /* The range excludes `to_ns`. */
    int64_t from_ns, to_ns;
    /* NULL matches all alerts. */
    const struct kap_alert_filter *filter;
    void *ctx;
    /* These receive each matching alert that began in the range, and each page in the range about a matching alert.
     * The arguments are valid only during the call. */
    void (*on_alert)(void *ctx, const struct past_alert *alert);
    void (*on_page)(void *ctx, const struct past_page *page);
};

/* Calls the functions of the query, in no particular order. Returns false if there are so many alerts that the oldest
 * are missing. */
bool past_alerts_read(const struct kap_api *api, const struct past_alerts_query *query);

#endif
