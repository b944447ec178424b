/* The `jsm` handler, which creates alerts in Jira Service Management and closes them on recovery. That service has the
 * alerts API of its predecessor OpsGenie. So this file only has the handler's descriptor and its defaults, and
 * opsgenie2.c builds the requests. The API is described at
 * https://developer.atlassian.com/cloud/jira/service-desk-ops/rest/v1/api-group-integration-events. */
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/incident_services/opsgenie2.h"

/* Sets the defaults of the [jsm] section: those of [opsgenie2], with Atlassian's URL. */
static void init_config(void *config)
{
    kap_opsgenie_config_init(config, KAP_STR("https://api.atlassian.com/jsm/ops/integration/v2/alerts"));
}

const struct kap_handler_type kap_handler_jsm = {
    .kind = "jsm",
    .deliver = KAP_DELIVER_INCIDENT,
    .has_account_wide_keys = true,
    .leaves_incident_open = kap_opsgenie_leaves_alert_open,
    .method = "jsm",
    .doc = "Creates alerts in Jira Service Management, the successor of OpsGenie, and closes them on recovery.",
    .signature = "()",
    .options_size = sizeof(struct kap_opsgenie_options),
    .init = kap_opsgenie_init,
    .props = kap_opsgenie_props,
    .section = "jsm",
    .config_size = sizeof(struct kap_opsgenie_config),
    .config_init = init_config,
    .config_props = kap_opsgenie_config_props,
    .config_needs = kap_opsgenie_required_keys,
    .tests = kap_opsgenie_test_params,
    .build = kap_opsgenie_build,
    .requires_message = true,
    .error_member = "message,errors",
};
