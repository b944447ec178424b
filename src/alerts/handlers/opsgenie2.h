/* The alerts API of OpsGenie, which its successor Jira Service Management supports too. Ownership: descriptors are
 * constants. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_OPSGENIE2_H
#define KAP_ALERTS_HANDLERS_OPSGENIE2_H

#include "alerts/handlers/util.h"

struct kap_opsgenie_options {
    struct kap_strings teams, recipients;
    struct kap_str recovery_action;
    bool details;
};

struct kap_opsgenie_config {
    bool enabled, details, global, state_changes_only;
    struct kap_str api_key, url, recovery_action;
    struct kap_strings teams, recipients;
};

extern const struct kap_prop kap_opsgenie_props[], kap_opsgenie_config_props[];
extern const struct kap_handler_test kap_opsgenie_test_params[];
extern const struct kap_handler_need kap_opsgenie_required_keys[];
void kap_opsgenie_init(void *options);
void kap_opsgenie_config_init(void *config, struct kap_str url, struct kap_str recovery_action);
enum kap_status kap_opsgenie_build(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err);

#endif
