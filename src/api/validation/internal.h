/* The state and the functions that the files of the validation share.
 *
 * A validation checks a *proposal*, which is a JSON object with new or changed definitions (tasks, handlers, ..), and
 * reports errors and warnings as *findings*; validation.h shows both formats. *Stored* definitions are those that the
 * server already has. A handler's *match* is the expression that selects its events. An *outline* summarizes a task's
 * alert nodes: their topics, their tags, and what their event IDs are made of. One thread runs a validation from start
 * to end. */
#ifndef KAP_API_VALIDATION_INTERNAL_H
#define KAP_API_VALIDATION_INTERNAL_H

#include "alerts/state/listing/filter.h"
#include "api/validation/validation.h"
#include "base/containers/map.h"
#include "lang/tick/tick.h"
#include "stream/nodes/alert/alert_outline.h"

/* The definition that a finding is about. */
struct subject {
    /* Its kind, such as "task", and its ID. */
    const char *kind, *id;
    /* The position in its script. `line` is 0 if there is none. */
    int line, character;
};

/* A handler that a topic will have after the proposal. */
struct known_handler {
    /* The handler's ID in the form "TOPIC/ID". */
    const char *id;
    /* The parsed match, owned: an expression or terms. Both are NULL if the handler has none, or an invalid one. */
    struct kap_tick_lambda *match;
    struct kap_alert_filter *terms;
    /* The handler is part of the proposal, instead of a stored one. */
    bool is_proposed;
    /* The number of stored tasks that were reported for dropping a tag that the match needs. */
    size_t ndropping;
};

/* An alert node of a proposed task. */
struct known_alert {
    /* The ID of the task. */
    const char *task;
    const struct kap_alert_outline *outline;
    /* A warning has been added that the node has the same event IDs as another one. */
    bool has_id_warning;
};

/* The proposed alert nodes of a topic whose event IDs are made in the same way. Only these can share IDs. */
struct similar_alerts {
    struct known_alert *v;
    size_t n;
};

/* What is connected to a topic that the proposal names. */
struct known_topic {
    /* The proposed handlers, and the stored ones that the proposal keeps. */
    struct known_handler *handlers;
    size_t nhandlers;
    /* The proposed alert nodes that publish to the topic. It maps an `id_hash` of their outlines to a struct
     * similar_alerts. */
    struct kap_map *alerts;
    /* The stored handlers have been added to `handlers`. */
    bool has_stored_handlers;
};

/* The state of one validation. */
struct validation {
    /* The server's configuration and stored definitions, as far as they are known. */
    const struct kap_validation_site *site;
    const json_t *proposal;
    /* The JSON array of the findings so far. */
    json_t *findings;
    /* The subject that new findings are about. */
    struct subject subject;
    /* Memory that lasts until the end of the validation. */
    struct kap_arena *arena;
    /* Maps the name of each topic that the proposal names to its struct known_topic. */
    struct kap_map *topics;
    /* The outlines of the proposed tasks, owned. An entry is NULL for a task without an alert. */
    struct kap_task_outline **outlines;
    size_t noutlines;
    /* The keys of these JSON objects are the topics and the schedules that something sends alerts to. */
    json_t *used_topics, *used_schedules;
    /* The current script has a mistake that a hint would only repeat. */
    bool has_script_warning;
    /* The findings are for all readers, so they must not quote the options of a handler. */
    bool hides_options;
    /* The setting console-url has been checked. */
    bool has_checked_links;
};

/* These two add a finding about the current subject, and return it borrowed: a warning, or an error for a definition
 * that the server would refuse. `check` is the category of the finding, such as "invalid". They are in validation.c. */
json_t *validation_warn(struct validation *v, const char *check, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
json_t *validation_refuse(struct validation *v, const char *check, const char *message);
/* Does the same for any severity. */
json_t *validation_add_finding(struct validation *v, const char *severity, const char *check, const char *message);
bool validation_has_name(struct kap_strings names, struct kap_str name);
/* Adds the error of a definition that cannot be read, with its "field" and "reason" if `err` names a field. */
void validation_refuse_invalid(struct validation *v, const struct kap_error *err);
/* Gives a hint if the name of a valid time zone is an abbreviation without daylight saving time. */
void validation_check_zone(struct validation *v, struct kap_str name);
/* Returns true if the proposal's array `list` ("complete" or "configures") contains `name`. */
bool validation_is_listed(const struct validation *v, const char *list, const char *name);
/* Returns true if the proposal neither replaces nor removes the stored definition `id`. `kinds` is the plural of its
 * kind, such as "tasks". */
bool validation_keeps_stored(const struct validation *v, const char *kinds, const char *id);

/* Each of these checks `body`, which is the definition of the current subject, and adds its findings. */
void validation_check_task(struct validation *v, const json_t *body);
void validation_check_template(struct validation *v, const json_t *body);
void validation_check_handler(struct validation *v, const json_t *body);
void validation_check_inhibition(struct validation *v, const json_t *body);
void validation_check_heartbeat(struct validation *v, const json_t *body);
void validation_check_person(struct validation *v, const json_t *body);
void validation_check_schedule(struct validation *v, const json_t *body);
struct kap_matcher_list;
/* Gives a hint if no alert can be expected to satisfy the matchers under this key of a definition (inhibitions.c). */
void validation_check_matchers(struct validation *v, const char *key, const struct kap_matcher_list *list);
/* Adds hints if the server is a cell, and the current task does not suit one (cells.c). */
void validation_check_cells(struct validation *v, struct kap_graph *g);

/* Returns true if handlers can be checked against this section: the configuration is available, and the section is not
 * about to be changed. */
bool validation_is_section_known(const struct validation *v, const char *section);
/* Warns and returns false if the configuration's [[section]] has no element `name`. Returns true if it has one, if the
 * name is empty, or if the section is not known. This and the next function are in handlers.c. */
bool validation_check_element(struct validation *v, const char *section, struct kap_str name);
/* Warns if a handler with these options could send nothing, because its service is unknown, disabled or wrongly
 * configured. */
void validation_check_service(struct validation *v, const struct kap_handler_type *type, const void *options);

/* Gives a hint for each option of a handler or contact that is null, as after "channel: #db" (handlers.c). */
void validation_check_empty_options(struct validation *v, const json_t *handler);

/* Returns whether a schedule of this name will exist after the proposal. This and the next two functions are in
 * people.c. */
bool validation_has_schedule(struct validation *v, struct kap_str name);
/* Warns if no schedule of this name will exist after the proposal. */
void validation_require_schedule(struct validation *v, struct kap_str name);
/* Adds an error for each person whom the proposal removes while a stored schedule or override still names them. */
void validation_check_removals(struct validation *v);

/* Registers a proposed handler with its topic. All handlers must be registered before the tasks are checked. This and
 * the next four functions are in topics.c. */
void validation_add_handler(struct validation *v, const json_t *body);
/* Registers the alert nodes of the current task with their topics. Warns if one drops a tag that a handler matches, or
 * has the same event IDs as another proposed node. */
void validation_add_alerts(struct validation *v, const struct kap_graph *g);
/* Warns if a call of topic() behind mqtt() keeps the events of an alert node from an alert topic or an MQTT topic. */
void validation_check_mqtt_topics(struct validation *v, const struct kap_graph_node *node);
/* Warns if the topic will have no handler after the proposal. */
void validation_require_handler(struct validation *v, struct kap_str topic);
/* Checks the stored tasks against the proposed handlers and alert nodes, for dropped tags and equal event IDs. Call it
 * after all definitions are checked. */
void validation_compare_stored_tasks(struct validation *v);
/* Frees the topics and the task outlines (summaries of definitions) that the validation has collected. */
void validation_free_topics(struct validation *v);

/* Warns about mistakes in `text`, the match of the handler `h`. This and the next function are in match.c. */
void validation_check_match(struct validation *v, const struct kap_handler *h, const char *text);
/* Adds the tags that `match` uses as texts to the JSON object `tags`, as keys. Adds nothing if the match can never be
 * true for events of `task`. */
void validation_list_tags(const struct kap_expr *match, struct kap_str task, json_t *tags);
/* The same for a match that is written as terms. */
void validation_list_tags_of_terms(const struct kap_alert_filter *terms, struct kap_str task, json_t *tags);
/* Returns true if `match` compares "severity" with 'info', 'warning' or 'critical' (match.c). */
bool validation_compares_severity(const struct kap_expr *match);

/* Warns if a handler with these options has no destination, or a malformed one (destinations.c). */
void validation_check_destination(struct validation *v, const struct kap_handler_type *type, const void *options);
/* Warns if an expression of the node reads a field that an earlier node has removed (fields.c). */
void validation_check_fields(struct validation *v, const struct kap_graph_node *node);

/* Adds the hints about the current task (hints/hints.h). */
void validation_give_hints(struct validation *v, const struct kap_graph *g);

/* Adds a name to `used_topics` or `used_schedules`. This and the next function are in unused.c. */
void validation_mark_used(json_t *used, struct kap_str name);
/* Warns of proposed handlers and schedules that no alert will reach. Call it after
 * validation_compare_stored_tasks(). */
void validation_check_unused(struct validation *v);

#endif
