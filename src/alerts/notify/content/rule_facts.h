/* What the script of an event's task says about the alert. Events do not carry this. It is read from the script when a
 * notification is written, by the callback `find_rule_facts` of a handler's environment (lang/pipeline/handler.h).
 *
 * Ownership: the strings are in the arena that the callback gets. */
#ifndef KAP_ALERTS_NOTIFY_RULE_FACTS_H
#define KAP_ALERTS_NOTIFY_RULE_FACTS_H

#include "alerts/state/events/event.h"

/* The callback leaves the facts zero if the task no longer exists. */
struct kap_rule_facts {
    /* The caller sets this to get the templates instead of the facts for a report. */
    bool wants_templates;

    /* --- For a report (report.h); an alert with labels has only the first --- */
    /* The site has chosen the texts of Kapacitor 1.5.7, so there is no report. The following facts are then zero. */
    bool uses_classic_texts;
    bool has_message, has_details; /* The script sets its own message, or its own details. */
    struct kap_str value;          /* The value that caused the alert, such as "used is 97". */
    struct kap_str rule;           /* The condition in words, such as "alerts if used is more than 90 for 5m". */
    /* Replaces an ID that nobody has chosen and that is hard to read, as that of a deadman. Otherwise empty. */
    struct kap_str headline;

    /* --- The templates that have produced the event's texts (event_marks.h) --- */
    struct kap_str id_template, message_template;
    /* The names and templates of the annotations of a Prometheus rule. */
    struct kap_tag *annotations;
    size_t nannotations;

    /* --- Which data may mention a person or group (escape_data.h); these come with the templates --- */
    /* All data may, by [alert] mentions-in-data. */
    bool has_mentions_in_data;
    /* The values of the event that come from the site's own files, by sideload() or default(). They are borrowed. */
    struct kap_str *site_values;
    size_t nsite_values;
};

#endif
