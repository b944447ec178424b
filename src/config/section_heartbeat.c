/* Defines the section [heartbeat] of kapacitor.conf: its defaults, validation and keys. The heartbeat is a periodic
 * request to an external monitor, which raises an alarm when the requests stop. The section's struct is in
 * config/config.h. */
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/time/duration.h"
#include "config/section.h"

static void set_defaults(void *config)
{
    *(struct kap_config_heartbeat *)config = (struct kap_config_heartbeat){ .url = KAP_STR(""),
                                                                            .method = KAP_STR("GET"),
                                                                            .body = KAP_STR(""),
                                                                            .interval_ns = KAP_MINUTE,
                                                                            .data_timeout_ns = 5 * KAP_MINUTE,
                                                                            .delivery_timeout_ns = 5 * KAP_MINUTE };
}

/* Adds one entry of the table `headers`. `args` has its name and value. */
static enum kap_status add_header(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                  struct kap_error *err)
{
    return kap_config_add_pair(&((struct kap_config_heartbeat *)config)->headers, arena, args, nargs, false, err);
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_config_heartbeat *c = config;
    struct kap_url url;
    if (c->url.n && kap_url_parse_http(c->url, &url, err) != KAP_OK)
        return kap_wrap(err, "url");
    if (!kap_str_is(c->method, "GET") && !kap_str_is(c->method, "POST") && !kap_str_is(c->method, "PUT"))
        return kap_fail(err, KAP_EINVAL, "method must be GET, POST or PUT, got \"%.*s\"", KAP_STR_ARG(c->method));
    if (c->interval_ns < KAP_S)
        return kap_fail(err, KAP_EINVAL, "interval must be at least 1s");
    if (c->data_timeout_ns < 0 || c->delivery_timeout_ns < 0)
        return kap_fail(err, KAP_EINVAL, "data-timeout and delivery-timeout must not be negative");
    return KAP_OK;
}

static const struct kap_prop props[] = {
    SECRET(STRING, struct kap_config_heartbeat, url, "url",
           "Called at each interval while the cluster works. Empty: no heartbeat."),
    KEY(STRING, struct kap_config_heartbeat, method, "method", "GET, POST or PUT."),
    { .kind = KAP_PROP_CALL,
      .from_file = true,
      .option = "headers",
      .set = add_header,
      .doc = "Headers of the request.",
      .secret = true },
    KEY(STRING, struct kap_config_heartbeat, body, "body", "Body of the request."),
    KEY(DURATION, struct kap_config_heartbeat, interval_ns, "interval",
        "Time between two requests; equal on all members."),
    KEY(DURATION, struct kap_config_heartbeat, data_timeout_ns, "data-timeout",
        "No heartbeat if no task has processed data for this time. 0s: not checked."),
    KEY(DURATION, struct kap_config_heartbeat, delivery_timeout_ns, "delivery-timeout",
        "No heartbeat if a handler has not accepted its alerts for this time. 0s: not checked."),
    END,
};

const struct kap_section kap_heartbeat_section = {
    .name = "heartbeat",
    .doc = "A regular request to a service that raises an alarm when it stays away.",
    .page = "operation/monitoring.md#heartbeat",
    .size = sizeof(struct kap_config_heartbeat),
    .init = set_defaults,
    .props = props,
    .check = check_section,
};
