/* Discovers scrape targets in Amazon EC2, and defines the [[ec2]] section of the configuration (see discovery.h for the
 * interface). The targets are the private addresses of an account's instances in one region.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstances.html */
#include "inputs/scraping/aws.h"

#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* The context of add_instance(). */
struct lookup {
    const struct kap_aws *config;
    struct kap_found *found;
};

static void add_instance(void *ctx, struct kap_str address)
{
    const struct lookup *l = ctx;
    kap_found_add_port(l->found, address, l->config->port);
}

static void store_page_token(void *ctx, struct kap_str token)
{
    kap_buf_add(ctx, token);
}

/* Lists all instances. A long list has several pages, each with a token for the next one. */
static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    struct lookup l = { config, ret };
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    do {
        KAP_AUTO_BUF struct kap_buf query = { 0 }, response = { 0 };
        kap_buf_adds(&query, "Action=DescribeInstances");
        if (token.n) {
            kap_buf_adds(&query, "&NextToken=");
            kap_url_escape(&query, kap_buf_str(&token));
        }
        KAP_TRY(kap_aws_call(config, &kap_aws_ec2, kap_buf_str(&query), cancel, &response, err));
        kap_buf_reset(&token);
        const struct kap_str xml = kap_buf_str(&response);
        KAP_TRY(kap_aws_find_elements(
            xml, "DescribeInstancesResponse/reservationSet/item/instancesSet/item/privateIpAddress", add_instance, &l,
            err));
        KAP_TRY(kap_aws_find_elements(xml, "DescribeInstancesResponse/nextToken", store_page_token, &token, err));
    } while (token.n && !atomic_load(cancel));
    return KAP_OK;
}

static void set_defaults(void *config)
{
    const struct kap_str none = KAP_STR("");
    *(struct kap_aws *)config = (struct kap_aws){ .head = { .id = none, .refresh_ns = KAP_MINUTE },
                                                  .region = none,
                                                  .access_key = none,
                                                  .secret_key = none,
                                                  .profile = none,
                                                  .port = 80 };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_aws *a = config;
    KAP_TRY(kap_discovery_check_id("ec2 discovery", &a->head, err));
    return a->region.n ? KAP_OK
                       : kap_fail(err, KAP_EINVAL, "ec2 discovery, %.*s, requires a region", KAP_STR_ARG(a->head.id));
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct kap_aws),
    KAP_PROP_AT(STRING, struct kap_aws, region, NULL, "region", "Region of the instances, such as \"eu-central-1\"."),
    KAP_PROP_AT(
        STRING, struct kap_aws, access_key, NULL, "access-key",
        "The ID of the key to ask with. Without one those of the environment, of a web identity, of the profile or "
        "of the role of the container or the instance are used."),
    { .kind = KAP_PROP_STRING,
      .secret = true,
      .option = "secret-key",
      .offset = offsetof(struct kap_aws, secret_key),
      .doc = "The secret access key." },
    KAP_PROP_AT(STRING, struct kap_aws, profile, NULL, "profile", "A profile of the shared credentials file."),
    KAP_REFRESH_PROP(struct kap_aws),
    KAP_PROP_AT(INT, struct kap_aws, port, NULL, "port", "Port of the targets."),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_ec2 = { .section = { .name = "ec2",
                                                                .doc = "Targets of scrapers: instances of EC2. Also "
                                                                       "what ec2Autoscale uses.",
                                                                .size = sizeof(struct kap_aws),
                                                                .init = set_defaults,
                                                                .props = props,
                                                                .is_repeatable = true,
                                                                .element_key = "id",
                                                                .is_overridable = true,
                                                                .check = check_section },
                                                   .find_targets = find_targets };
