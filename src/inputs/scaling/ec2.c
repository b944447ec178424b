/* Reads and sets the desired capacity of an EC2 Auto Scaling group, for the ec2Autoscale node. This is one of the
 * scalers of scaling.h; its `cluster` argument is an [[ec2]] section of the configuration (struct kap_aws).
 * https://docs.aws.amazon.com/autoscaling/ec2/APIReference/API_SetDesiredCapacity.html */
#include "inputs/scaling/scaling.h"

#include "base/encoding/percent.h"
#include "inputs/scraping/aws.h"

static void parse_capacity(void *ctx, struct kap_str text)
{
    (void)kap_str_to_i64(text, ctx);
}

static enum kap_status get_replicas(const void *cluster, const struct kap_scale_target *target, int64_t *ret,
                                    struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf query = { 0 }, response = { 0 };
    kap_buf_adds(&query, "Action=DescribeAutoScalingGroups&AutoScalingGroupNames.member.1=");
    kap_url_escape(&query, target->name);
    KAP_TRY(kap_aws_call(cluster, &kap_aws_autoscaling, kap_buf_str(&query), NULL, &response, err));
    *ret = -1;
    KAP_TRY(kap_aws_find_elements(
        kap_buf_str(&response),
        "DescribeAutoScalingGroupsResponse/DescribeAutoScalingGroupsResult/AutoScalingGroups/member/"
        "DesiredCapacity",
        parse_capacity, ret, err));
    return *ret >= 0
               ? KAP_OK
               : kap_fail(err, KAP_ENOTFOUND, "there is no Auto Scaling group \"%.*s\"", KAP_STR_ARG(target->name));
}

/* Sets the desired capacity. The group's cooldown is ignored, because the autoscale node applies its own. */
static enum kap_status set_replicas(const void *cluster, const struct kap_scale_target *target, int64_t replicas,
                                    struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf query = { 0 }, response = { 0 };
    kap_buf_addf(&query, "Action=SetDesiredCapacity&DesiredCapacity=%lld&HonorCooldown=false&AutoScalingGroupName=",
                 (long long)replicas);
    kap_url_escape(&query, target->name);
    return kap_aws_call(cluster, &kap_aws_autoscaling, kap_buf_str(&query), NULL, &response, err);
}

const struct kap_scaler kap_scaler_ec2 = {
    .section = &kap_discoverer_ec2.section, .display_name = "ec2 region", .get = get_replicas, .set = set_replicas
};
