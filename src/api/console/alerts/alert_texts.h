/* Describes a listed alert for people, in the words that its notifications have (alerts/notify/content/report.h). The
 * console shows these texts in place of an ID or a message that nobody has written. Any thread that may block can call
 * this. */
#ifndef KAP_API_CONSOLE_ALERT_TEXTS_H
#define KAP_API_CONSOLE_ALERT_TEXTS_H

#include "api/console/alerts/alert_select.h"

/* Each text is empty if the alert has none. */
struct alert_texts {
    /* Replacements for the ID and for the message. */
    struct kap_str title, summary;
    /* The limits that go with the summary, such as "alerts if used is more than 90". */
    struct kap_str condition;
    /* What to do about a problem of the server. */
    struct kap_str advice;
};

/* Returns the texts of a row, which are allocated in the selection's arena. A row of several alerts has none. For an
 * alert with the default message, this evaluates the script of its task, once for each selection. That is left out
 * while the selection holds the lock of the incidents, which comes after that of the tasks. */
struct alert_texts alert_make_texts(const struct alert_selection *s, const struct alert_row *row);
/* Writes the texts that are not empty as members of the current JSON object. */
void alert_write_texts(const struct alert_texts *texts, struct kap_json *j);

/* Returns the name of a listed alert (alerts/state/events/identity.h), which is allocated in the arena. */
struct kap_str alert_make_name(const struct kap_listed_alert *a, struct kap_arena *arena);
/* Returns the name of a topic's handler or of a contact, such as "call to ann", which is allocated in the arena. */
struct kap_str alert_make_receiver_name(const struct kap_api *api, struct kap_str topic, struct kap_str handler,
                                        struct kap_arena *arena);
/* Adds "handler-name" to each object of the array, which must have "topic" and "handler". Adds "event-name" too if it
 * has an "event" that the topic still knows. The caller must not hold the lock of the topics. */
void alert_add_names(const struct kap_api *api, json_t *notifications);
/* Adds "named-reason" to each of the alert's receivers whose "reason" begins with the ID of the alert that inhibits it.
 * The caller must not hold the lock of the topics. */
void alert_name_inhibitor(const struct kap_api *api, const struct kap_listed_alert *a, json_t *receivers);

#endif
