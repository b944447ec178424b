/* The `oncall` handler, which notifies the people of an on-call schedule, one after the other, until somebody
 * acknowledges the alert.
 *
 * This file only defines the handler's single option and its descriptor (lang/pipeline/handler.h). It has no function
 * that sends. The flag `escalates` makes the alert table run an escalation instead
 * (alerts/state/escalation/escalation.c), which notifies each person through other handlers. */
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"

struct options {
    /* The name of the schedule. It must be the first field, because users of `escalates` read the options as a struct
     * kap_str. */
    struct kap_str schedule;
};

static void init_options(void *options)
{
    ((struct options *)options)->schedule = KAP_STR("");
}

static enum kap_status read_args(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    return kap_arg_text(&((struct options *)options)->schedule, arena, args, nargs, 0, "onCall", err);
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    return ((const struct options *)options)->schedule.n ? KAP_OK
                                                         : kap_fail(err, KAP_EINVAL, "must specify a schedule");
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct options, schedule, NULL, "schedule", "The schedule whose people are notified."),
    { .kind = KAP_PROP_END },
};

const struct kap_handler_type kap_handler_oncall = {
    .kind = "oncall",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "onCall",
    .doc = "Notifies the people of a schedule, one after the other, until somebody has acknowledged the alert.",
    .signature = "(schedule string)",
    .options_size = sizeof(struct options),
    .has_literal_options = true,
    .init = init_options,
    .args = read_args,
    .props = props,
    .check = check_options,
    .escalates = true,
};
