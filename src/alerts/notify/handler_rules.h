/* The settings in an alert handler's definition that say which states of alerts it gets, and when. They are the same
 * for all kinds of handlers:
 *     {"deliver": "newest", "hours": ["mon-fri 08:00-18:00"], "zone": "Europe/Berlin", "repeat": "4h",
 *      "ignore-silences": true, "always-end": true, "fallback": true, "receiver": "ops/chat",
 *      "group": {"by": ["alertname"], "wait": "30s", "interval": "5m"}}
 * This module only reads and writes them, for spec.c. The alert table (alerts/state) applies them.
 *
 * Ownership: plain values. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_HANDLER_RULES_H
#define KAP_ALERTS_NOTIFY_HANDLER_RULES_H

#include "alerts/silences/time_window.h"
#include "base/containers/sym.h"
#include "lang/pipeline/handler.h"

/* The size of a time zone's name, and the maximum number of labels in "by". */
enum { KAP_HANDLER_ZONE = 64, KAP_GROUP_LABELS = 32 };

/* The setting "group": alerts with equal values of the labels `by` are sent as one message
 * (alerts/state/grouping/groups.c). */
struct kap_grouping {
    /* Delay from a group's first alert to its first message. */
    int64_t wait_ns;
    /* Interval of the later checks for changes. 0 if the handler does not group. */
    int64_t interval_ns;
    /* Alerts are grouped by all their labels, which is written as "...". */
    bool by_all;
    size_t nby;
    const struct kap_sym *by[KAP_GROUP_LABELS];
};

struct kap_handler_rules {
    /* Which of the events that have piled up are sent. KAP_DELIVER_BY_KIND selects the default of the handler's
     * kind. */
    enum kap_deliver deliver;
    /* The times of the week at which the handler sends. */
    struct kap_window hours[KAP_WINDOWS_MAX];
    /* Without hours, the handler sends at all times. */
    size_t nhours;
    /* Name of the time zone of `hours`. May be empty. */
    char zone[KAP_HANDLER_ZONE];
    /* An alert that stays open is sent again at this interval. 0 means never. */
    int64_t repeat_ns;
    struct kap_grouping group;
    /* The name that templates and webhooks get as Alertmanager's receiver. If it is NULL, they get the handler's ID. */
    const struct kap_sym *receiver;
    bool ignores_silences;
    /* The setting "acknowledgements": the handler is told who has acknowledged an alert
     * (state/escalation/announcements.h). */
    bool announces_acknowledgements;
    /* The setting "threads": later messages about an alert are replies to the first (state/table/threads.h). */
    bool uses_threads;
    /* The handler gets only alerts that no other handler of its topic matches. */
    bool is_fallback;
    /* The setting "always-end": whether the handler gets the recovery of an alert even if its match expression excludes
     * it. KAP_END_UNSET acts like KAP_END_BY_MATCH. */
    enum { KAP_END_UNSET, KAP_END_BY_MATCH, KAP_END_ALWAYS } end;
};

/* The JSON keys of the rules, followed by NULL. */
extern const char *const kap_handler_rule_names[];
/* Reads one member of a definition into `r`, and sets `status` to the result. Returns false if `key` is not the name of
 * a rule. */
bool kap_handler_rule_read(struct kap_handler_rules *r, const char *key, const json_t *v, enum kap_status *status,
                           struct kap_error *err);
/* Appends the rules that are set, as members of the open JSON object. */
void kap_handler_rules_json(const struct kap_handler_rules *r, struct kap_json *j);

#endif
