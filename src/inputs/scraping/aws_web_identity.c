/* Gets temporary AWS credentials in exchange for a web identity token, which comes from an identity provider that AWS
 * trusts. This is how a pod in EKS gets its role ("IAM roles for service accounts"). It is one of the sources of
 * kap_aws_credentials_find() in aws.h.
 * https://docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRoleWithWebIdentity.html */
#include "inputs/scraping/aws.h"

#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/time/duration.h"
#include "config/http_client.h"

enum { TOKEN_BYTES = 65536 };

static const struct kap_aws_service sts = { "sts", "AWS_ENDPOINT_URL_STS", "2011-06-15" };

static void add_parameter(struct kap_buf *form, const char *name, struct kap_str value)
{
    kap_buf_addf(form, "&%s=", name);
    kap_url_escape(form, value);
}

/* Replaces the string to which `ctx` points by a copy of `text`. */
static void store_text(void *ctx, struct kap_str text)
{
    char **to = ctx;
    kap_free(*to);
    *to = kap_strndup(text.p, text.n);
}

static enum kap_status read_credentials(struct kap_str xml, struct kap_aws_credentials *ret, struct kap_error *err)
{
#define CREDENTIALS "AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/"
    const struct {
        const char *place;
        char **to;
    } parts[] = {
        { CREDENTIALS "AccessKeyId", &ret->key },
        { CREDENTIALS "SecretAccessKey", &ret->secret },
        { CREDENTIALS "SessionToken", &ret->token },
    };
    for (size_t i = 0; i < KAP_COUNT(parts); i++)
        KAP_TRY(kap_aws_find_elements(xml, parts[i].place, store_text, parts[i].to, err));
    return ret->key && ret->secret && ret->token ? KAP_OK : kap_fail(err, KAP_EIO, "the response has no credentials");
}

/* Exchanges the token for credentials of `role` at the Security Token Service. The request is not signed, as the token
 * authenticates it. */
static enum kap_status assume_role(const struct kap_aws *a, struct kap_str role, struct kap_str token,
                                   const _Atomic bool *cancel, struct kap_aws_credentials *ret, struct kap_error *err)
{
    const char *session = getenv("AWS_ROLE_SESSION_NAME");
    KAP_AUTO_BUF struct kap_buf form = { 0 }, response = { 0 };
    KAP_AUTO_FREE char *url = kap_aws_make_url(a, &sts);
    struct kap_input_request r;
    struct kap_input_tls tls;
    long status;
    kap_buf_addf(&form, "Action=AssumeRoleWithWebIdentity&Version=%s", sts.version);
    add_parameter(&form, "RoleArn", role);
    add_parameter(&form, "RoleSessionName", kap_str(session && *session ? session : "kapacitor"));
    add_parameter(&form, "WebIdentityToken", token);
    kap_input_tls_init(&tls);
    if (!kap_input_request_begin(&r, url, &tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    kap_input_request_set_body(&r, "POST", kap_buf_str(&form));
    KAP_TRY(kap_input_request_send(&r, 30 * KAP_S, cancel, &status, &response, err));
    return status == 200 ? read_credentials(kap_buf_str(&response), ret, err)
                         : kap_aws_parse_error(status, kap_buf_str(&response), err);
}

enum kap_status kap_aws_assume_web_identity(const struct kap_aws *a, const _Atomic bool *cancel,
                                            struct kap_aws_credentials *ret, struct kap_error *err)
{
    const char *role = getenv("AWS_ROLE_ARN"), *file = getenv("AWS_WEB_IDENTITY_TOKEN_FILE");
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    if (!file || !*file)
        return KAP_ENOTFOUND;
    if (!role || !*role)
        return kap_fail(err, KAP_EINVAL, "AWS_WEB_IDENTITY_TOKEN_FILE is set, AWS_ROLE_ARN is not");
    *ret = (struct kap_aws_credentials){ 0 };
    /* The token is rotated, so it is read each time. */
    enum kap_status st = kap_text_read_file(file, TOKEN_BYTES, &token, err);
    if (st == KAP_OK)
        st = assume_role(a, kap_str(role), kap_str_trim(kap_buf_str(&token)), cancel, ret, err);
    if (st == KAP_OK)
        return KAP_OK;
    kap_aws_credentials_done(ret);
    kap_wrap(err, "credentials of the role %s", role);
    /* Never return KAP_ENOTFOUND here, as the caller would then fall back to the role of the machine. */
    return KAP_EIO;
}
