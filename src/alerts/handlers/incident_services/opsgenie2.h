/* The common implementation of the handlers `opsgenie2` (opsgenie2.c) and `jsm` (jsm.c). Both use version 2 of
 * OpsGenie's alerts API, which its successor Jira Service Management also offers. They put the tables and functions
 * below into their descriptors. The functions have no state, and any thread may call them. */
#ifndef KAP_ALERTS_HANDLERS_OPSGENIE2_H
#define KAP_ALERTS_HANDLERS_OPSGENIE2_H

#include "alerts/handlers/account.h"

/* The options of one handler. Options that are not set fall back to the configuration. */
struct kap_opsgenie_options {
    /* The teams and users to notify, by name or ID. */
    struct kap_strings teams, recipients;
    /* What a recovery does: "close" closes the alert, and "notes" adds a note to it. */
    struct kap_str recovery_action;
    /* Send the event's details as the description, instead of its data. */
    bool details;
    /* "P1" to "P5". With any other text, the priority follows from the level. */
    struct kap_str priority;
    struct kap_account account;
};

/* The [opsgenie2] or [jsm] section of the configuration. `kap_opsgenie_config_props` describes its keys. */
struct kap_opsgenie_config {
    bool enabled, details, global, state_changes_only;
    struct kap_str api_key, url, recovery_action;
    struct kap_strings teams, recipients;
};

/* The property tables of the options and of the configuration section. */
extern const struct kap_prop kap_opsgenie_props[], kap_opsgenie_config_props[];
/* The parameters of the test notification (API /service-tests). */
extern const struct kap_handler_test kap_opsgenie_test_params[];
/* The keys that an enabled section must set. */
extern const struct kap_handler_need kap_opsgenie_required_keys[];
/* Sets the defaults of a struct kap_opsgenie_options. */
void kap_opsgenie_init(void *options);
/* Sets the defaults of a struct kap_opsgenie_config, with the service's own default URL. */
void kap_opsgenie_config_init(void *config, struct kap_str url);
/* Returns whether the recovery action is "notes". It comes from the options, else from the configuration. */
bool kap_opsgenie_leaves_alert_open(const void *options, const void *config);
/* Builds the HTTP request for an event in `ret`, with its strings in `arena`. The request creates an alert or, for a
 * recovery, performs the recovery action. */
enum kap_status kap_opsgenie_build(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err);

#endif
