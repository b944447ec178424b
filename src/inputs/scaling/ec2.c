/* Auto Scaling groups of EC2. https://docs.aws.amazon.com/autoscaling/ec2/APIReference/API_SetDesiredCapacity.html */
#include "inputs/scaling/scaling.h"

#include "base/percent.h"
#include "inputs/scraping/aws.h"

static void keep_capacity(void *ctx, struct kap_str text)
{
    (void)kap_str_to_i64(text, ctx);
}

static enum kap_status get(const void *cluster, const struct kap_scale_target *what, int64_t *ret,
                           struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf ask = { 0 }, answer = { 0 };
    kap_buf_adds(&ask, "Action=DescribeAutoScalingGroups&AutoScalingGroupNames.member.1=");
    kap_url_escape(&ask, what->name);
    KAP_TRY(kap_aws_call(cluster, &kap_aws_autoscaling, kap_buf_str(&ask), NULL, &answer, err));
    *ret = -1;
    KAP_TRY(kap_aws_read(kap_buf_str(&answer),
                         "DescribeAutoScalingGroupsResponse/DescribeAutoScalingGroupsResult/AutoScalingGroups/member/"
                         "DesiredCapacity",
                         keep_capacity, ret, err));
    return *ret >= 0 ? KAP_OK
                     : kap_fail(err, KAP_ENOTFOUND, "there is no Auto Scaling group \"%.*s\"", KAP_STR_ARG(what->name));
}

/* The node has cooldowns of its own. */
static enum kap_status set(const void *cluster, const struct kap_scale_target *what, int64_t copies,
                           struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf ask = { 0 }, answer = { 0 };
    kap_buf_addf(&ask, "Action=SetDesiredCapacity&DesiredCapacity=%lld&HonorCooldown=false&AutoScalingGroupName=",
                 (long long)copies);
    kap_url_escape(&ask, what->name);
    return kap_aws_call(cluster, &kap_aws_autoscaling, kap_buf_str(&ask), NULL, &answer, err);
}

const struct kap_scaler kap_scaler_ec2 = {
    .section = &kap_discoverer_ec2.section, .shown = "ec2 region", .get = get, .set = set
};
