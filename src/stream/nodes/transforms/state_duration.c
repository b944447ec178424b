/* Defines the TICKscript node stateDuration(), which adds a field with the time for which a condition has been true.
 * The run-time code is shared with stateCount(), and is explained in state_tracking.h. */
#include "stream/nodes/nodes.h"
#include "stream/nodes/transforms/state_tracking.h"

static void init_config(void *config)
{
    struct kap_tracking_config *c = config;
    c->as = KAP_STR("state_duration");
    c->unit_ns = INT64_C(1000000000);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct kap_tracking_config, as, "as", NULL,
                "The name of the float field that gets the duration; \"state_duration\" by default."),
    KAP_PROP_AT(DURATION, struct kap_tracking_config, unit_ns, "unit", NULL,
                "The unit of the duration: with 1m it is in minutes. 1s by default."),
    KAP_ACROSS_BATCHES(struct kap_tracking_config),
    { 0 },
};

const struct kap_node_type kap_node_state_duration = {
    .name = "stateDuration",
    .kind = "state_duration",
    .doc = "Adds the time since the expression became true, a float; -1 while it is false.",
    .signature = "(expression lambda)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct kap_tracking_config),
    .init = init_config,
    .args = kap_tracking_args,
    .props = props,
    .precheck = kap_tracking_precheck,
    .run = &kap_tracking_run,
};
