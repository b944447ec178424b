/* Finds mistakes in definitions (tasks, handlers, ..) and between them, without storing anything. It is used by
 * `kapacitor check`, `define` and `apply`, by the API, and by the forms of the console.
 *
 * The input is a *proposal*: definitions by kind and ID, each in the format that the API takes. A task or a person
 * that is null stands for the stored one.
 *     {"templates": {ID: ..}, "tasks": {ID: ..}, "handlers": {"TOPIC/ID": ..}, "people": {ID: ..},
 *      "schedules": {ID: ..}, "inhibitions": {ID: ..}, "heartbeats": {ID: ..},
 *      "complete": ["tasks"], "configures": ["slack"]}
 * For the kinds in "complete", the proposal replaces all stored definitions. The configuration sections in "configures"
 * are about to be changed, so nothing is checked against them.
 *
 * The output is a list of *findings*. A finding is an error if the server would refuse the definition, a warning if a
 * part of it cannot work, and a hint if that is only a suspicion. A hint must never fail a command.
 *     {"kind": "task", "id": "cpu", "severity": "warning", "check": "dropped-tag", "message": "..",
 *      "line": 3, "character": 6}
 * A name is reported as unknown only if all names of its kind are known. The functions may be called on any thread but
 * the control loop. */
#ifndef KAP_API_VALIDATION_VALIDATION_H
#define KAP_API_VALIDATION_VALIDATION_H

#include "alerts/notify/handler_instance.h"

/* What a proposal is checked against: the registry of node types, and the server's configuration and stored
 * definitions. All but the registry may be NULL, which means that they are not known, as in a client without a
 * server. */
struct kap_validation_site {
    const struct kap_registry *registry;
    const struct kap_config *config;
    struct kap_tasks *tasks;
    struct kap_topics *topics;
    struct kap_oncall *oncall;
    /* The recent input (inputs/log/survey.h), with which hints compare the tasks. */
    const struct kap_survey *survey;
    /* The proposal comes from a user who may only read. Its scripts and vars are then not combined with stored secrets,
     * which a finding might quote. */
    bool is_for_reader;
};

/* The name under which the problem SettingsDiffer reports that only some members put links into their messages. */
#define KAP_LINKS_SETTING "answer-links or [http] console-url"
/* Returns whether a member with this configuration puts the links that acknowledge an alert into its messages. */
bool kap_config_gives_action_links(const struct kap_config *config);

/* Validates a proposal, and returns the JSON array of findings, which the caller owns. */
json_t *kap_validate_proposal(const struct kap_validation_site *site, const json_t *proposal);
/* Calls `fn` for each handler of `site->topics` that cannot send anything, with a reason that quotes no secret. */
void kap_validate_stored_handlers(const struct kap_validation_site *site,
                                  void (*fn)(void *ctx, struct kap_str topic, struct kap_str id, const char *reason),
                                  void *ctx);
/* Creates a handler from its definition to check it, and stores it in `ret` for the caller to release. Fails if a
 * server would refuse the handler whatever its configuration is. */
enum kap_status kap_validate_handler(const struct kap_handler_spec *spec, struct kap_handler **ret,
                                     struct kap_error *err);
/* Returns the kind of handler that the unknown name `kind` probably means: the one that has this name in scripts (such
 * as "email"), or one with a similar spelling. Returns NULL if there is no such kind, or if `kind` is valid. */
const char *kap_suggest_handler_kind(const char *kind);

#endif
