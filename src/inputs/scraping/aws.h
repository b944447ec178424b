/* [[ec2]]: how the services of AWS are asked that have a Query API, EC2 itself and Auto Scaling. Requests are signed with
 * Signature Version 4 (https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv.html), answers are XML.
 *
 * AWS_ENDPOINT_URL, or AWS_ENDPOINT_URL_EC2, AWS_ENDPOINT_URL_AUTO_SCALING and AWS_ENDPOINT_URL_STS, lead to another server, as with Amazon's own
 * clients. Threads: all; a call waits for its answer. */
#ifndef KAP_INPUTS_SCRAPING_AWS_H
#define KAP_INPUTS_SCRAPING_AWS_H

#include "base/buf.h"
#include "inputs/scraping/discovery.h"

struct kap_aws {
    struct kap_discovery head;
    struct kap_str region, access_key, secret_key, profile;
    int64_t port;
};

struct kap_aws_service {
    const char *name; /* in addresses and signatures */
    const char *url_variable;
    const char *version; /* of its API */
};
extern const struct kap_aws_service kap_aws_ec2, kap_aws_autoscaling;

/* `parameters`: "Action=DescribeInstances&..", encoded. KAP_EIO: with the reason that AWS gave. */
enum kap_status kap_aws_call(const struct kap_aws *a, const struct kap_aws_service *service, struct kap_str parameters,
                             const _Atomic bool *cancel, struct kap_buf *ret, struct kap_error *err);
/* Calls `found` with the text of each element at that path: "DescribeInstancesResponse/reservationSet/item/ownerId". */
enum kap_status kap_aws_find_elements(struct kap_str xml, const char *path,
                                      void (*found)(void *ctx, struct kap_str text), void *ctx, struct kap_error *err);

char *kap_aws_make_url(const struct kap_aws *a, const struct kap_aws_service *service); /* owned */
/* Fails with the reason that an answer of another status than 200 gives. */
enum kap_status kap_aws_parse_error(long status, struct kap_str body, struct kap_error *err);

/* Who asks: the keys of the configuration, else those of the environment, of the role that a web identity stands for, of the profile in
 * the shared credentials file, or of the role of the container or the instance that this is. A profile that the configuration names comes
 * before the web identity. Owned; release with kap_aws_credentials_done(). */
struct kap_aws_credentials {
    char *key, *secret, *token; /* token NULL: there is none */
};
enum kap_status kap_aws_credentials_find(const struct kap_aws *a, const _Atomic bool *cancel,
                                         struct kap_aws_credentials *ret, struct kap_error *err);
void kap_aws_credentials_done(struct kap_aws_credentials *c);
/* Of these, the role of a web identity (aws_web_identity.c). KAP_ENOTFOUND: there is none. */
enum kap_status kap_aws_assume_web_identity(const struct kap_aws *a, const _Atomic bool *cancel,
                                            struct kap_aws_credentials *ret, struct kap_error *err);

#endif
