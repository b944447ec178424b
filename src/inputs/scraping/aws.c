/* Sends requests to the Query API of AWS, signed by libcurl, and extracts values from the XML responses with Expat. See
 * aws.h; the credentials come from aws_credentials.c. */
#include "inputs/scraping/aws.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/http_client.h"

#include <expat.h>

const struct kap_aws_service kap_aws_ec2 = { "ec2", "AWS_ENDPOINT_URL_EC2", "2016-11-15" };
const struct kap_aws_service kap_aws_autoscaling = { "autoscaling", "AWS_ENDPOINT_URL_AUTO_SCALING", "2011-01-01" };

/* --- XML responses --- */

/* The state of kap_aws_find_elements() during parsing. */
struct xml_search {
    const char *wanted_path;
    void (*found)(void *ctx, struct kap_str text);
    void *ctx;
    struct kap_buf path, text; /* The path of the current element, such as "Response/item", and its text so far. */
};

static void on_element_start(void *data, const XML_Char *name, const XML_Char **attributes)
{
    struct xml_search *r = data;
    kap_buf_addf(&r->path, "%s%s", r->path.n ? "/" : "", name);
    kap_buf_reset(&r->text);
}

static void on_element_end(void *data, const XML_Char *name)
{
    struct xml_search *r = data;
    if (kap_str_is(kap_buf_str(&r->path), r->wanted_path))
        r->found(r->ctx, kap_buf_str(&r->text));
    r->path.n -= KAP_MIN(strlen(name) + 1, r->path.n);
}

static void on_text(void *data, const XML_Char *text, int n)
{
    kap_buf_addn(&((struct xml_search *)data)->text, text, (size_t)n);
}

enum kap_status kap_aws_find_elements(struct kap_str xml, const char *path,
                                      void (*found)(void *ctx, struct kap_str text), void *ctx, struct kap_error *err)
{
    struct xml_search r = { .wanted_path = path, .found = found, .ctx = ctx };
    XML_Parser parser = XML_ParserCreate(NULL);
    XML_SetUserData(parser, &r);
    XML_SetElementHandler(parser, on_element_start, on_element_end);
    XML_SetCharacterDataHandler(parser, on_text);
    const bool ok = XML_Parse(parser, xml.n ? xml.p : "", (int)xml.n, true) == XML_STATUS_OK;
    const enum kap_status st = ok ? KAP_OK
                                  : kap_fail(err, KAP_EINVAL, "the response is no XML: %s",
                                             XML_ErrorString(XML_GetErrorCode(parser)));
    XML_ParserFree(parser);
    kap_buf_done(&r.path);
    kap_buf_done(&r.text);
    return st;
}

/* --- Requests --- */

char *kap_aws_make_url(const struct kap_aws *a, const struct kap_aws_service *service)
{
    const char *given = getenv(service->url_variable);
    if (!given)
        given = getenv("AWS_ENDPOINT_URL");
    if (given)
        return kap_asprintf("%s/", given);
    const bool is_china = kap_str_has_prefix(a->region, KAP_STR("cn-"));
    return kap_asprintf("https://%s.%.*s.amazonaws.com%s/", service->name, KAP_STR_ARG(a->region),
                        is_china ? ".cn" : "");
}

static void store_reason(void *ctx, struct kap_str text)
{
    kap_buf_reset(ctx);
    kap_buf_add(ctx, text);
}

enum kap_status kap_aws_parse_error(long status, struct kap_str body, struct kap_error *err)
{
    struct kap_error ignored;
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    if (kap_aws_find_elements(body, "Response/Errors/Error/Message", store_reason, &why, &ignored) != KAP_OK ||
        kap_aws_find_elements(body, "ErrorResponse/Error/Message", store_reason, &why, &ignored) != KAP_OK ||
        why.n == 0)
        kap_buf_adds(&why, "no reason was given");
    return kap_fail(err, KAP_EIO, "%s (HTTP status %ld)", why.p, status);
}

static void sign_request(struct kap_input_request *r, const struct kap_aws *a, const struct kap_aws_service *service,
                         const struct kap_aws_credentials *c)
{
    KAP_AUTO_FREE char *scope = kap_asprintf("aws:amz:%.*s:%s", KAP_STR_ARG(a->region), service->name);
    curl_easy_setopt(r->easy, CURLOPT_AWS_SIGV4, scope);
    kap_input_request_set_login(r, kap_str(c->key), kap_str(c->secret));
    kap_input_request_add_header(r, "X-Amz-Security-Token", kap_str(c->token ? c->token : ""));
}

enum kap_status kap_aws_call(const struct kap_aws *a, const struct kap_aws_service *service, struct kap_str parameters,
                             const _Atomic bool *cancel, struct kap_buf *ret, struct kap_error *err)
{
    struct kap_aws_credentials credentials;
    struct kap_input_request r;
    struct kap_input_tls tls;
    long status;
    kap_input_tls_init(&tls);
    KAP_TRY(kap_aws_credentials_find(a, cancel, &credentials, err));
    KAP_AUTO_FREE char *url = kap_aws_make_url(a, service);
    KAP_AUTO_FREE char *form = kap_asprintf("%.*s&Version=%s", KAP_STR_ARG(parameters), service->version);
    const bool ready = kap_input_request_begin(&r, url, &tls);
    if (ready) {
        kap_input_request_set_body(&r, "POST", kap_str(form));
        sign_request(&r, a, service, &credentials);
    }
    kap_aws_credentials_done(&credentials);
    if (!ready)
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    KAP_TRY(kap_input_request_send(&r, 30 * KAP_S, cancel, &status, ret, err));
    return status == 200 ? KAP_OK : kap_aws_parse_error(status, kap_buf_str(ret), err);
}
