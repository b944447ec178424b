/* The `post` handler, which sends each event in an HTTP POST request. The destination is a URL in the options, or a
 * named "endpoint" from an [[httppost]] section (httppost.c). The body is the event as JSON, the result of the
 * handler's or the endpoint's template, or the payload of Alertmanager's webhook.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/generic/post_body.h"
#include "alerts/notify/content/group_data.h"
#include "alerts/notify/httppost.h"
#include "base/text/text.h"
#include "alerts/handlers/util.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str url, endpoint, format, body;
    struct kap_pairs headers;
    bool capture_response, skip_verify;
    /* The handler is defined in a TICKscript, which changes some error messages. */
    bool is_in_script;
    int64_t timeout_ns, max_alerts;
    struct kap_str username, password, bearer_token;
};

static void init_options(void *options)
{
    *(struct options *)options = (struct options){
        .url = KAP_STR(""), .endpoint = KAP_STR(""), .format = KAP_STR(""), .body = KAP_STR("")
    };
}

static enum kap_status read_args(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    struct options *o = options;
    struct kap_strings urls;
    KAP_TRY(kap_arg_texts(&urls, arena, args, nargs, 0, "post", err));
    o->is_in_script = true;
    if (urls.n)
        o->url = urls.v[0];
    return KAP_OK;
}

/* Explains a JSON body without quotes, which YAML reads as a map or a list. Returns KAP_ENOTFOUND for all other
 * options, which `props` then reads. */
static enum kap_status refuse_unquoted_body(void *options, struct kap_arena *arena, const char *key,
                                            const json_t *value, struct kap_error *err)
{
    if (strcasecmp(key, "body") != 0 || (!json_is_object(value) && !json_is_array(value)))
        return KAP_ENOTFOUND;
    return kap_fail(err, KAP_EINVAL, "write the whole body in quotes, as in body: '{\"text\": \"{{ .Message }}\"}'");
}

/* Returns the [[httppost]] section that the option `endpoint` names, or NULL if there is none. */
static const struct kap_httppost_endpoint *find_endpoint(const struct options *o, const struct kap_handler_env *env)
{
    const struct kap_httppost_endpoint *v = env->config;
    for (size_t i = 0; o->endpoint.n && i < env->nconfigs; i++)
        if (kap_str_eq(v[i].endpoint, o->endpoint))
            return &v[i];
    return NULL;
}

static bool uses_alertmanager_format(const struct options *o)
{
    return kap_str_is_nocase(o->format, "alertmanager");
}

/* Checks the format, and that there is an existing endpoint or a valid URL template. */
static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const struct options *o = options;
    if (o->format.n && !uses_alertmanager_format(o) && !kap_str_is_nocase(o->format, "kapacitor"))
        return KAP_FAIL_AT_KEY(err, "options/format", "format must be \"kapacitor\" or \"alertmanager\"");
    if (o->max_alerts < 0 || (o->max_alerts && !uses_alertmanager_format(o)))
        return KAP_FAIL_AT_KEY(err, "options/max-alerts",
                               "max-alerts needs the format \"alertmanager\", and must not be negative");
    if (o->body.n && uses_alertmanager_format(o))
        return KAP_FAIL_AT_KEY(err, "options/body", "body cannot be combined with the format \"alertmanager\"");
    if (o->body.n)
        KAP_TRY(kap_event_render_check("body", o->body, err));
    if (find_endpoint(o, env))
        return KAP_OK;
    if (o->url.n == 0)
        return kap_fail(err, KAP_EINVAL,
                        "An appropriately formatted url must be specified if an endpoint is not specified");
    if (kap_event_render_check("body", o->url, err) != KAP_OK)
        return kap_wrap(err, "failed to parse template");
    return KAP_OK;
}

/* Rejects a header called "authenticate". This check runs as soon as a TICKscript is defined. */
static enum kap_status check_script(const void *options, struct kap_error *err)
{
    const struct options *o = options;
    for (size_t i = 0; i < o->headers.n; i++)
        if (strcasecmp(o->headers.v[i].key.p, "authenticate") == 0)
            return kap_fail(err, KAP_EINVAL, "invalid post: cannot set 'authenticate' header");
    return KAP_OK;
}

/* Calls check_options(), with other error messages for a handler that is defined in a TICKscript. */
static enum kap_status check_handler(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const struct options *o = options;
    if (o->is_in_script && o->url.n == 0 && o->endpoint.n == 0)
        return kap_fail(err, KAP_EINVAL, "Either URL or endpoint must be non-empty");
    if (check_options(options, env, err) == KAP_OK)
        return KAP_OK;
    return o->is_in_script ? kap_wrap(err, "failed to create HTTPPostService.Handler") : KAP_EINVAL;
}

static enum kap_status read_file(struct kap_str path, struct kap_arena *arena, struct kap_str *ret,
                                 struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(kap_text_read_file(kap_cstr(arena, path), KAP_HTTPPOST_TEMPLATE_BYTES, &text, err));
    *ret = kap_arena_str(arena, kap_buf_str(&text));
    return KAP_OK;
}

/* Renders the endpoint's alert template into `ret`. A template file is read anew for each event. Leaves `ret` unchanged
 * if there is no template. */
static enum kap_status render_endpoint_body(const struct kap_httppost_endpoint *e, const struct kap_event *ev,
                                            const struct kap_handler_env *env, struct kap_arena *arena,
                                            struct kap_str *ret, struct kap_error *err)
{
    struct kap_str text = e->alert_template;
    if (text.n == 0 && e->alert_template_file.n)
        KAP_TRY(read_file(e->alert_template_file, arena, &text, err));
    return text.n ? kap_event_render("body", text, ev, env, arena, ret, err) : KAP_OK;
}

/* Returns the payload of Alertmanager's webhook. An event without series is taken to be the dispatcher's smaller
 * fallback, for an endpoint that rejects the size of the full request. That payload has at most FEW_ALERTS alerts. */
static struct kap_str make_webhook_body(const struct options *o, const struct kap_event *ev,
                                        const struct kap_handler_env *env, struct kap_arena *arena)
{
    enum { FEW_ALERTS = 100 };
    const bool is_fallback = ev->nrows == 0 && (o->max_alerts == 0 || o->max_alerts > FEW_ALERTS);
    return kap_group_data_write_webhook(ev->group_data ? ev->group_data : kap_group_data_new(&ev, 1, env, arena),
                                        is_fallback ? FEW_ALERTS : (size_t)o->max_alerts, arena);
}

/* Returns the media type of the option `body`: the Content-Type of the handler or the endpoint, or else a guess. */
static struct kap_str find_body_type(const struct options *o, const struct kap_httppost_endpoint *e)
{
    for (size_t i = 0; i < o->headers.n; i++)
        if (kap_str_is_nocase(o->headers.v[i].key, "Content-Type"))
            return o->headers.v[i].value.s;
    for (size_t i = 0; e && i < e->nheaders; i++)
        if (kap_str_is_nocase(e->headers[i].name, "Content-Type"))
            return e->headers[i].value;
    return kap_post_body_guess_type(o->body);
}

/* Returns the request's headers, with the precedence of Kapacitor 1.5.7: those of the handler replace those of the
 * endpoint, and for a JSON body the Content-Type replaces both. */
static const char **make_headers(const struct options *o, const struct kap_httppost_endpoint *e,
                                 const struct kap_event *ev, const struct kap_handler_env *env, bool is_json,
                                 struct kap_arena *arena)
{
    struct kap_headers all = { 0 };
    /* Names the cluster member that sends. */
    kap_headers_set(&all, arena, KAP_STR("X-Kapacitor-Member"), env->hostname);
    if (o->bearer_token.n)
        kap_headers_set(&all, arena, KAP_STR("Authorization"),
                        kap_str(kap_arena_printf(arena, "Bearer %.*s", KAP_STR_ARG(o->bearer_token))));
    for (size_t i = 0; e && i < e->nheaders; i++)
        kap_headers_set(&all, arena, e->headers[i].name, e->headers[i].value);
    for (size_t i = 0; i < o->headers.n; i++) {
        struct kap_str value = o->headers.v[i].value.s; /* A value that is not a valid template is sent unchanged. */
        (void)kap_event_render("header", value, ev, env, arena, &value, NULL);
        kap_headers_set(&all, arena, o->headers.v[i].key, value);
    }
    if (o->body.n)
        kap_headers_set(&all, arena, KAP_STR("Content-Type"), find_body_type(o, e));
    else if (is_json)
        kap_headers_set(&all, arena, KAP_STR("Content-Type"), KAP_STR("application/json"));
    return kap_headers_lines(&all, arena);
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct kap_httppost_endpoint *e = find_endpoint(o, env);
    if (!e && o->url.n == 0)
        return kap_fail(err, KAP_EINVAL, "endpoint \"%.*s\" does not exist", KAP_STR_ARG(o->endpoint));
    const struct kap_str pattern = e ? e->url : o->url;
    KAP_TRY(kap_event_render_url("url", pattern, ev, env, arena, &ret->url, err));
    bool is_json = true;
    if (e) {
        ret->body = KAP_STR("");
        is_json = uses_alertmanager_format(o) || (e->alert_template.n == 0 && e->alert_template_file.n == 0);
        if (!is_json && o->body.n == 0)
            KAP_TRY(render_endpoint_body(e, ev, env, arena, &ret->body, err));
        if (e->username.n) {
            ret->username = kap_cstr(arena, e->username);
            ret->password = kap_cstr(arena, e->password);
        }
    }
    if (o->body.n)
        KAP_TRY(kap_post_body_render(o->body, find_body_type(o, e), ev, env, arena, &ret->body, err));
    else if (is_json)
        ret->body = uses_alertmanager_format(o) ? make_webhook_body(o, ev, env, arena) : kap_event_body(ev, arena);
    ret->headers = make_headers(o, e, ev, env, is_json, arena);
    ret->timeout_ns = o->timeout_ns;
    ret->skip_verify = o->skip_verify;
    if (o->username.n) {
        ret->username = kap_cstr(arena, o->username);
        ret->password = o->password.n ? kap_cstr(arena, o->password) : "";
    }
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_TEMPLATE(STRING, url, "URL", "url", "URL to post to; a template."),
    KAP_PROP_AT(STRING, struct options, endpoint, "endpoint", "endpoint", "Name of an [[httppost]] endpoint."),
    { .kind = KAP_PROP_CALL,
      .sensitive = true,
      .name = "header",
      .option = "headers",
      .offset = offsetof(struct options, headers),
      .set = kap_pairs_add_text,
      .signature = "(key string, value string)",
      .doc = "Sets a header of the request; its value is a template." },
    KAP_PROP_AT(FLAG, struct options, capture_response, "captureResponse", "capture-response",
                "Accepted, without effect: the beginning of a response other than 2xx is always logged."),
    KAP_OPTION(STRING, username, NULL, "username", "User for basic authentication."),
    KAP_SENSITIVE_OPTION(password, NULL, "password", "Password of that user."),
    KAP_SENSITIVE_OPTION(bearer_token, NULL, "bearer-token", "Token for the header Authorization."),
    KAP_PROP_AT(DURATION, struct options, timeout_ns, "timeout", "timeout", "Time limit of a request."),
    KAP_PROP_AT(FLAG, struct options, skip_verify, "skipSSLVerification", "skip-ssl-verification",
                "Accept any certificate."),
    { .kind = KAP_PROP_STRING,
      .sensitive = true,
      .is_template = true,
      .option = "body",
      .offset = offsetof(struct options, body),
      .doc = "Template of the body. Values are escaped for JSON, a form or XML. Default: the event as JSON." },
    KAP_OPTION(STRING, format, NULL, "format",
               "`alertmanager` sends the payload of Alertmanager's webhook, version 4. Default: `kapacitor`."),
    KAP_OPTION(INT, max_alerts, NULL, "max-alerts", "The most alerts in that payload. Default: all."),
    { .kind = KAP_PROP_END },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "endpoint", NULL, "\"example\"" },
    { "url", NULL, "\"http://localhost:3000/\"" },
    { "headers", NULL, "{\"Auth\":\"secret\"}" },
    { "timeout", NULL, "0" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "endpoint", "must specify endpoint name" },
    { "url", "must specify url" },
    { 0 },
};

const struct kap_handler_type kap_handler_post = {
    .kind = "post",
    .method = "post",
    .shown = "AlertHTTPPostHandler",
    .doc = "Posts each event to a URL, as JSON or by a template.",
    .signature = "(urls ...string)",
    .options_size = sizeof(struct options),
    .init = init_options,
    .args = read_args,
    .props = props,
    .option = refuse_unquoted_body,
    .options_shown = "httppost.HandlerConfig",
    .check = check_handler,
    .check_script = check_script,
    .section = "httppost",
    .config_size = sizeof(struct kap_httppost_endpoint),
    .config_init = kap_httppost_init,
    .config_props = kap_httppost_props,
    .config_needs = required_keys,
    .config_check = kap_httppost_check,
    .tests = test_params,
    .config_many = true,
    .build = build_request,
};
