/* Finds the credentials for requests to AWS in the usual sources of Amazon's own clients: the configuration, the
 * environment, a web identity, the shared credentials file, and the role of the container or the EC2 instance. aws.h
 * gives the order. Nothing is cached. */
#include "inputs/scraping/aws.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/network/url.h"
#include "base/text/text.h"
#include "base/time/duration.h"
#include "config/http_client.h"

#include <arpa/inet.h>
#include <stdio.h>

#define INSTANCE_METADATA_URL "http://169.254.169.254" /* The metadata service of an EC2 instance. */
#define CONTAINER_METADATA_URL "http://169.254.170.2"  /* The credentials service of an ECS container. */
#define TOKEN_BYTES 65536
#define METADATA_TIMEOUT_NS (2 * KAP_S)

void kap_aws_credentials_done(struct kap_aws_credentials *c)
{
    kap_free(c->key);
    kap_free(c->secret);
    kap_free(c->token);
    *c = (struct kap_aws_credentials){ 0 };
}

/* Copies the credentials to `*ret`. Returns false and copies nothing if the key or the secret is empty. */
static bool copy_credentials(struct kap_aws_credentials *ret, struct kap_str key, struct kap_str secret,
                             struct kap_str token)
{
    if (key.n == 0 || secret.n == 0)
        return false;
    *ret = (struct kap_aws_credentials){ .key = kap_strndup(key.p, key.n),
                                         .secret = kap_strndup(secret.p, secret.n),
                                         .token = token.n ? kap_strndup(token.p, token.n) : NULL };
    return true;
}

/* Returns the value of an environment variable, or "" if it is not set. */
static struct kap_str get_env(const char *name)
{
    const char *v = getenv(name);
    return kap_str(v ? v : "");
}

/* --- The shared credentials file --- */

/* Returns the name of the profile to use. The file's format is described at
 * https://docs.aws.amazon.com/cli/latest/userguide/cli-configure-files.html */
static struct kap_str get_profile_name(const struct kap_aws *a)
{
    const struct kap_str given = a->profile.n ? a->profile : get_env("AWS_PROFILE");
    return given.n ? given : KAP_STR("default");
}

static FILE *open_credentials_file(void)
{
    const struct kap_str given = get_env("AWS_SHARED_CREDENTIALS_FILE"), home = get_env("HOME");
    KAP_AUTO_FREE char *path = given.n ? kap_strdup(given.p) : kap_asprintf("%s/.aws/credentials", home.p);
    return fopen(path, "re");
}

/* Parses a line "NAME = VALUE". If it sets the key, the secret or the token, stores the value in that element of
 * `values`. */
static void read_setting(struct kap_str line, struct kap_buf values[3])
{
    static const char *const names[] = { "aws_access_key_id", "aws_secret_access_key", "aws_session_token" };
    const char *equals = line.n ? memchr(line.p, '=', line.n) : NULL;
    if (!equals)
        return;
    const struct kap_str name = kap_str_trim(kap_strn(line.p, (size_t)(equals - line.p)));
    const struct kap_str value = kap_str_trim(kap_strn(equals + 1, line.n - (size_t)(equals + 1 - line.p)));
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        if (!kap_str_is(name, names[i]))
            continue;
        kap_buf_reset(&values[i]);
        kap_buf_add(&values[i], value);
    }
}

static bool load_from_file(const struct kap_aws *a, struct kap_aws_credentials *ret)
{
    const struct kap_str profile = get_profile_name(a);
    FILE *f = open_credentials_file();
    struct kap_buf values[3] = { { 0 }, { 0 }, { 0 } };
    char text[4096];
    bool is_in_profile = false;
    while (f && fgets(text, sizeof text, f)) {
        const struct kap_str line = kap_str_trim(kap_str(text));
        if (line.n > 1 && line.p[0] == '[')
            is_in_profile = kap_str_eq(kap_str_trim(kap_strn(line.p + 1, line.n - 2)), profile);
        else if (is_in_profile)
            read_setting(line, values);
    }
    if (f)
        (void)fclose(f);
    const bool ok = copy_credentials(ret, kap_buf_str(&values[0]), kap_buf_str(&values[1]), kap_buf_str(&values[2]));
    for (size_t i = 0; i < KAP_COUNT(values); i++)
        kap_buf_done(&values[i]);
    return ok;
}

/* --- The role of the EC2 instance --- */

/* Sends one request to the instance metadata service (version 2), and returns whether it has succeeded. See
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/configuring-instance-metadata-service.html */
static bool request_metadata(const char *method, const char *path, const char *header, struct kap_str value,
                             const _Atomic bool *cancel, struct kap_buf *ret)
{
    const struct kap_str given = get_env("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    KAP_AUTO_FREE char *url = kap_asprintf("%s/latest/%s", given.n ? given.p : INSTANCE_METADATA_URL, path);
    struct kap_input_request r;
    struct kap_input_tls tls;
    struct kap_error err;
    long status;
    kap_input_tls_init(&tls);
    if (!kap_input_request_begin(&r, url, &tls))
        return false;
    kap_input_request_add_header(&r, header, value);
    if (strcmp(method, "GET") != 0)
        kap_input_request_set_body(&r, method, KAP_STR(""));
    return kap_input_request_send(&r, METADATA_TIMEOUT_NS, cancel, &status, ret, &err) == KAP_OK && status == 200;
}

/* Fetches a session token for the metadata service, then the name of the instance's role, and then the keys of that
 * role. */
static bool fetch_from_instance(const _Atomic bool *cancel, struct kap_aws_credentials *ret)
{
    static const char header[] = "X-aws-ec2-metadata-token", roles_path[] = "meta-data/iam/security-credentials/";
    KAP_AUTO_BUF struct kap_buf token = { 0 }, role = { 0 }, keys = { 0 }, path = { 0 };
    if (!request_metadata("PUT", "api/token", "X-aws-ec2-metadata-token-ttl-seconds", KAP_STR("60"), cancel, &token) ||
        !request_metadata("GET", roles_path, header, kap_buf_str(&token), cancel, &role))
        return false;
    kap_buf_addf(&path, "%s%.*s", roles_path, KAP_STR_ARG(kap_str_trim(kap_buf_str(&role))));
    if (!request_metadata("GET", path.p, header, kap_buf_str(&token), cancel, &keys))
        return false;
    json_auto_t *j = json_loadb(keys.p, keys.n, 0, NULL);
    return copy_credentials(ret, kap_json_get_str(j, "AccessKeyId"), kap_json_get_str(j, "SecretAccessKey"),
                            kap_json_get_str(j, "Token"));
}

/* --- The role of the container, in ECS and EKS --- */

/* Returns whether the host is an IPv4 address in 127.0.0.0/8, rather than a name that begins like one. */
static bool is_ipv4_loopback(struct kap_str host)
{
    KAP_AUTO_FREE char *text = kap_strndup(host.p, host.n);
    struct in_addr address;
    return strspn(text, "0123456789.") == host.n && inet_aton(text, &address) && ntohl(address.s_addr) >> 24 == 127;
}

bool kap_aws_is_trusted_url(struct kap_str url)
{
    static const char *const hosts[] = { "localhost", "[::1]", "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]" };
    const struct kap_url parts = kap_url_split(url);
    if (kap_str_is(parts.scheme, "https"))
        return true;
    if (!kap_str_is(parts.scheme, "http") || parts.login.n)
        return false;
    const struct kap_str host = kap_address_split_optional(parts.address).host;
    for (size_t i = 0; i < KAP_COUNT(hosts); i++)
        if (kap_str_is(host, hosts[i]))
            return true;
    return is_ipv4_loopback(host);
}

static enum kap_status read_container_token(struct kap_buf *ret, struct kap_error *err)
{
    const struct kap_str file = get_env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    if (file.n)
        return kap_text_read_file(file.p, TOKEN_BYTES, ret, err); /* The token is rotated, so it is read each time. */
    kap_buf_add(ret, get_env("AWS_CONTAINER_AUTHORIZATION_TOKEN"));
    return KAP_OK;
}

/* Fetches the credentials of the container's role. Returns KAP_ENOTFOUND if the environment names no such service.
 * Other failures end the search, so that a container does not get the role of its host instead. See
 * https://docs.aws.amazon.com/sdkref/latest/guide/feature-container-credentials.html */
static enum kap_status fetch_from_container(const _Atomic bool *cancel, struct kap_aws_credentials *ret,
                                            struct kap_error *err)
{
    const struct kap_str relative_uri = get_env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"),
                         full_uri = get_env("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    if (relative_uri.n == 0 && full_uri.n == 0)
        return KAP_ENOTFOUND;
    KAP_AUTO_FREE char *url = relative_uri.n ? kap_asprintf("%s%s", CONTAINER_METADATA_URL, relative_uri.p)
                                             : kap_strdup(full_uri.p);
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    struct kap_input_request r;
    struct kap_input_tls tls;
    json_t *keys = NULL;
    if (!kap_aws_is_trusted_url(kap_str(url)))
        return kap_fail(err, KAP_EINVAL,
                        "AWS_CONTAINER_CREDENTIALS_FULL_URI must begin with https:// or lead to this machine");
    KAP_TRY(read_container_token(&token, err));
    kap_input_tls_init(&tls);
    if (!kap_input_request_begin(&r, url, &tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    kap_input_request_add_header(&r, "Authorization", kap_str_trim(kap_buf_str(&token)));
    if (kap_input_request_send_json(&r, METADATA_TIMEOUT_NS, cancel, &keys, err) != KAP_OK)
        return kap_wrap(err, "credentials of the container");
    const bool ok = copy_credentials(ret, kap_json_get_str(keys, "AccessKeyId"),
                                     kap_json_get_str(keys, "SecretAccessKey"), kap_json_get_str(keys, "Token"));
    json_decref(keys);
    return ok ? KAP_OK : kap_fail(err, KAP_EIO, "credentials of the container: the response has none");
}

enum kap_status kap_aws_credentials_find(const struct kap_aws *a, const _Atomic bool *cancel,
                                         struct kap_aws_credentials *ret, struct kap_error *err)
{
    if (copy_credentials(ret, a->access_key, a->secret_key, KAP_STR("")) ||
        copy_credentials(ret, get_env("AWS_ACCESS_KEY_ID"), get_env("AWS_SECRET_ACCESS_KEY"),
                         get_env("AWS_SESSION_TOKEN")) ||
        (a->profile.n && load_from_file(a, ret)))
        return KAP_OK;
    const enum kap_status web = kap_aws_assume_web_identity(a, cancel, ret, err);
    if (web != KAP_ENOTFOUND)
        return web;
    if (load_from_file(a, ret))
        return KAP_OK;
    const enum kap_status container = fetch_from_container(cancel, ret, err);
    if (container != KAP_ENOTFOUND)
        return container;
    if (fetch_from_instance(cancel, ret))
        return KAP_OK;
    return kap_fail(err, KAP_ENOTFOUND,
                    "there are no credentials for AWS: give access-key and secret-key, or a profile that exists");
}
