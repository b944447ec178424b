/* Defines the TICKscript node stateCount(), which adds a field with the number of consecutive points for which a
 * condition has been true. The run-time code is shared with stateDuration(), and is explained in state_tracking.h. */
#include "stream/nodes/nodes.h"
#include "stream/nodes/transforms/state_tracking.h"

static void init_config(void *config)
{
    struct kap_tracking_config *c = config;
    c->as = KAP_STR("state_count");
    c->counts_points = true;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct kap_tracking_config, as, "as", NULL,
                "The name of the integer field that gets the count; \"state_count\" by default."),
    KAP_ACROSS_BATCHES(struct kap_tracking_config),
    { 0 },
};

const struct kap_node_type kap_node_state_count = {
    .name = "stateCount",
    .kind = "state_count",
    .doc = "Adds the number of consecutive points for which the expression is true; -1 while it is false.",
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
