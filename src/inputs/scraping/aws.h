/* A small client for the AWS services with a Query API: EC2, for the discovery of scrape targets, and Auto Scaling, for
 * the ec2Autoscale node. Requests are signed with Signature Version 4
 * (https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv.html), and responses are XML.
 *
 * As with Amazon's own clients, the environment can select another server: AWS_ENDPOINT_URL for all services, or
 * AWS_ENDPOINT_URL_EC2, AWS_ENDPOINT_URL_AUTO_SCALING and AWS_ENDPOINT_URL_STS for one.
 *
 * All functions are thread-safe. Those with a `cancel` flag block until the response arrives or the flag is set; it may
 * be NULL. */
#ifndef KAP_INPUTS_SCRAPING_AWS_H
#define KAP_INPUTS_SCRAPING_AWS_H

#include "base/containers/buf.h"
#include "inputs/scraping/discovery.h"

/* One [[ec2]] section of the configuration. discovery_ec2.c describes its options. */
struct kap_aws {
    struct kap_discovery head;
    struct kap_str region, access_key, secret_key, profile;
    int64_t port;
};

struct kap_aws_service {
    /* Name of the service in host names and signatures. */
    const char *name;
    /* The environment variable that overrides the service's URL. */
    const char *url_variable;
    /* Version of the service's API. */
    const char *version;
};
extern const struct kap_aws_service kap_aws_ec2, kap_aws_autoscaling;

/* Sends a signed request, and stores the XML response in `ret`. `parameters` is a URL-encoded form such as
 * "Action=DescribeInstances&..". If AWS rejects the request, fails with KAP_EIO and the reason that AWS gave. */
enum kap_status kap_aws_call(const struct kap_aws *a, const struct kap_aws_service *service, struct kap_str parameters,
                             const _Atomic bool *cancel, struct kap_buf *ret, struct kap_error *err);
/* Parses XML, and calls `found` with the text of each element at `path`, such as
 * "DescribeInstancesResponse/reservationSet/item/ownerId". */
enum kap_status kap_aws_find_elements(struct kap_str xml, const char *path,
                                      void (*found)(void *ctx, struct kap_str text), void *ctx, struct kap_error *err);

/* Returns the URL of a service in the section's region. The caller frees it. */
char *kap_aws_make_url(const struct kap_aws *a, const struct kap_aws_service *service);
/* Sets `err` from an error response with the HTTP status `status`, and returns KAP_EIO. */
enum kap_status kap_aws_parse_error(long status, struct kap_str body, struct kap_error *err);

/* The keys that sign a request. Free their strings with kap_aws_credentials_done(). */
struct kap_aws_credentials {
    char *key, *secret, *token; /* The session token is NULL for permanent keys. */
};

/* Gets credentials from the first of these sources that has them:
 * 1. The keys in the configuration.
 * 2. The keys in the environment.
 * 3. The profile that the configuration names, in the shared credentials file.
 * 4. The role of a web identity.
 * 5. The profile that the environment names, or the default one, if the configuration names none.
 * 6. The role of the container in which the server runs.
 * 7. The role of the EC2 instance on which the server runs. */
enum kap_status kap_aws_credentials_find(const struct kap_aws *a, const _Atomic bool *cancel,
                                         struct kap_aws_credentials *ret, struct kap_error *err);
void kap_aws_credentials_done(struct kap_aws_credentials *c);
/* Returns whether the container's authorization token may be sent to the URL. Without TLS it may only go to this
 * machine, or to the agent of ECS or EKS. */
bool kap_aws_is_trusted_url(struct kap_str url);
/* Gets temporary credentials for the web identity that the environment names. Returns KAP_ENOTFOUND, without setting
 * `err`, if it names none. */
enum kap_status kap_aws_assume_web_identity(const struct kap_aws *a, const _Atomic bool *cancel,
                                            struct kap_aws_credentials *ret, struct kap_error *err);

#endif
