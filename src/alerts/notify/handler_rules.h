/* Options in the definition of a handler that select which states of alerts it is sent, and when:
 *     {"deliver": "newest", "hours": ["mon-fri 08:00-18:00"], "zone": "Europe/Berlin", "repeat": "4h", "ignore-silences": true,
 *      "always-end": true, "fallback": true, "group": {"by": ["alertname"], "wait": "30s", "interval": "5m"}}
 * Ownership: plain values. Threads: none of its own. */
#ifndef KAP_ALERTS_NOTIFY_HANDLER_RULES_H
#define KAP_ALERTS_NOTIFY_HANDLER_RULES_H

#include "alerts/silences/time_window.h"
#include "base/sym.h"
#include "lang/pipeline/handler.h"

enum { KAP_HANDLER_ZONE = 64, KAP_GROUP_LABELS = 32 };

struct kap_grouping { /* see alerts/state/groups.c */
    int64_t wait_ns;
    int64_t interval_ns; /* 0: the handler does not group */
    bool by_all;         /* "..." */
    size_t nby;
    const struct kap_sym *by[KAP_GROUP_LABELS];
};

struct kap_handler_rules {
    enum kap_deliver deliver; /* KAP_DELIVER_BY_KIND: the default of the handler's kind */
    struct kap_window hours[KAP_WINDOWS_MAX];
    size_t nhours; /* 0: always */
    char zone[KAP_HANDLER_ZONE];
    int64_t repeat_ns; /* 0: never */
    struct kap_grouping group;
    bool ignores_silences;
    bool is_fallback; /* It gets only alerts that no other handler of its topic matches. */
    enum { KAP_END_UNSET, KAP_END_BY_MATCH, KAP_END_ALWAYS } end; /* unset: by match */
};

/* The names of the members, NULL at the end. */
extern const char *const kap_handler_rule_names[];
/* False: the member is not a rule. *status is the result of reading it. */
bool kap_handler_rule_read(struct kap_handler_rules *r, const char *key, const json_t *v, enum kap_status *status,
                           struct kap_error *err);
/* Appends the rules that are set as members of the open object. */
void kap_handler_rules_json(const struct kap_handler_rules *r, struct kap_json *j);

#endif
