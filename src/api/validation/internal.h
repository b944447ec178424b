/* What the files of the validation share. */
#ifndef KAP_API_VALIDATION_INTERNAL_H
#define KAP_API_VALIDATION_INTERNAL_H

#include "api/validation/validation.h"
#include "base/map.h"
#include "lang/tick/tick.h"
#include "stream/nodes/alert_outline.h"

struct subject { /* what a finding is about */
    const char *kind, *id;
    int line, character; /* 0: it is no place in a script */
};

struct known_handler {
    const char *id;                /* "TOPIC/ID" */
    struct kap_tick_lambda *match; /* NULL: it has none */
    bool is_proposed;
    size_t ndropping; /* stored tasks that drop a tag of the match */
};

struct known_alert { /* of a proposed task */
    const char *task;
    const struct kap_alert_outline *outline;
    bool has_id_warning; /* This has been reported. */
};

struct known_topic {
    struct known_handler *handlers; /* the proposed ones, and the stored ones that stay */
    struct known_alert *alerts;
    size_t nhandlers, nalerts;
};

struct validation {
    const struct kap_validation_site *site;
    const json_t *proposal;
    json_t *findings;
    struct subject subject;
    struct kap_arena *arena;
    struct kap_map *topics; /* struct known_topic, for the topics that the proposal names */
    struct kap_task_outline **outlines;
    size_t noutlines;
};

/* validation.c. Both functions add a finding about `subject`, and return it borrowed. */
json_t *validation_warn(struct validation *v, const char *check, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
json_t *validation_refuse(struct validation *v, const char *check, const char *message);
bool validation_is_listed(const struct validation *v, const char *list, const char *name);
/* Whether a stored definition remains as it is after the proposal. */
bool validation_keeps_stored(const struct validation *v, const char *kinds, const char *id);

/* Each of these checks the definition `subject`. */
void validation_check_task(struct validation *v, const json_t *body);
void validation_check_template(struct validation *v, const json_t *body);
void validation_check_handler(struct validation *v, const json_t *body);
void validation_check_inhibition(struct validation *v, const json_t *body);
void validation_check_person(struct validation *v, const json_t *body);
void validation_check_schedule(struct validation *v, const json_t *body);

/* handlers.c: names in the configuration. False: the section has no such element. */
bool validation_check_element(struct validation *v, const char *section, struct kap_str name);
void validation_check_service(struct validation *v, const struct kap_handler_type *type, const void *options);

/* people.c */
void validation_require_schedule(struct validation *v, struct kap_str name);
void validation_check_removals(struct validation *v);

/* topics.c */
void validation_add_handler(struct validation *v, const json_t *body);
void validation_add_alerts(struct validation *v, const struct kap_graph *g);
void validation_require_handler(struct validation *v, struct kap_str topic);
void validation_compare_stored_tasks(struct validation *v);
void validation_free_topics(struct validation *v);

/* match.c */
void validation_check_match(struct validation *v, const struct kap_handler *h, const char *text);
/* Adds as keys the tags that the match compares with texts, unless it excludes the task. */
void validation_list_tags(const struct kap_expr *match, struct kap_str task, json_t *tags);

#endif
