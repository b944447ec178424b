/* Reads and validates the [[httppost]] sections of the configuration, and so implements alerts/notify/httppost.h. Each
 * section defines a named HTTP endpoint with a URL, headers, a login and templates for the body. The `post` handler
 * (post.c) and httpPost nodes refer to an endpoint by its name. */
#include "alerts/notify/httppost.h"

#include "base/memory/mem.h"
#include "alerts/handlers/util.h"

void kap_httppost_init(void *config)
{
    *(struct kap_httppost_endpoint *)config = (struct kap_httppost_endpoint){
        .endpoint = KAP_STR("example"),
        .url = KAP_STR("http://example.com"),
        .username = KAP_STR(""),
        .password = KAP_STR(""),
        .alert_template = KAP_STR(""),
        .alert_template_file = KAP_STR(""),
        .row_template = KAP_STR(""),
        .row_template_file = KAP_STR(""),
    };
}

/* Checks the template of the key `option`. It may be given as `text` or as the absolute path `file`, but not as both.
 * Only a text is parsed here. */
static enum kap_status check_template(const char *option, struct kap_str text, struct kap_str file,
                                      struct kap_error *err)
{
    if (text.n && file.n)
        return kap_fail(err, KAP_EINVAL, "must specify only one of %s and %s-file", option, option);
    if (file.n && file.p[0] != '/')
        return kap_fail(err, KAP_EINVAL, "must use an absolute path for %s-file", option);
    return kap_event_render_check("body", text, err) == KAP_OK ? KAP_OK : kap_wrap(err, "failed to parse template");
}

enum kap_status kap_httppost_check(const void *endpoint, struct kap_error *err)
{
    const struct kap_httppost_endpoint *e = endpoint;
    if (kap_event_render_check("body", e->url, err) != KAP_OK)
        return kap_wrap(err, "invalid URL template syntax \"%.*s\": failed to parse template", KAP_STR_ARG(e->url));
    KAP_TRY(check_template("alert-template", e->alert_template, e->alert_template_file, err));
    return check_template("row-template", e->row_template, e->row_template_file, err);
}

/* Reads one entry of a TOML table, which the configuration loader passes as two arguments: the name and the value. Both
 * must be strings. */
static enum kap_status read_table_entry(const struct kap_arg *args, size_t nargs, struct kap_httppost_header *ret,
                                        struct kap_error *err)
{
    if (nargs != 2 || args[0].kind != KAP_ARG_VALUE || args[0].value.type != KAP_STRING)
        return kap_fail(err, KAP_EINVAL, "must be a table");
    if (args[1].kind != KAP_ARG_VALUE || args[1].value.type != KAP_STRING)
        return kap_fail(err, KAP_EINVAL, "'%.*s' must be a string", KAP_STR_ARG(args[0].value.s));
    *ret = (struct kap_httppost_header){ args[0].value.s, args[1].value.s };
    return KAP_OK;
}

/* Stores one entry of the table `headers`. A repeated name replaces the earlier value. */
static enum kap_status set_header(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                  struct kap_error *err)
{
    struct kap_httppost_endpoint *e = config;
    struct kap_httppost_header h;
    KAP_TRY(read_table_entry(args, nargs, &h, err));
    const size_t at = kap_names_add(&e->header_names, arena, h.name);
    if (at == e->nheaders) {
        e->headers = KAP_ARENA_GROW(arena, e->headers, e->nheaders);
        e->nheaders++;
    }
    e->headers[at] = (struct kap_httppost_header){ e->header_names.v[at], kap_arena_str(arena, h.value) };
    return KAP_OK;
}

/* Stores one entry of the table `basic-auth`. */
static enum kap_status set_basic_auth(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                      struct kap_error *err)
{
    struct kap_httppost_endpoint *e = config;
    struct kap_httppost_header h = { 0 };
    KAP_TRY(read_table_entry(args, nargs, &h, err));
    if (kap_str_is(h.name, "username"))
        e->username = kap_arena_str(arena, h.value);
    else if (kap_str_is(h.name, "password"))
        e->password = kap_arena_str(arena, h.value);
    else
        return kap_fail(err, KAP_EINVAL, "knows 'username' and 'password', not '%.*s'", KAP_STR_ARG(h.name));
    return KAP_OK;
}

/* A table entry for the string field `member`, with the key `opt` and the documentation `text`. */
#define CONFIG(member, opt, text) KAP_PROP_AT(STRING, struct kap_httppost_endpoint, member, NULL, opt, text)

/* Like CONFIG, for the template of a body, whose final newline is kept. */
#define BODY(member, opt, text) \
    { \
        .kind = KAP_PROP_STRING, .keeps_final_newline = true, .option = (opt), \
        .offset = offsetof(struct kap_httppost_endpoint, member), .doc = (text) \
    }

const struct kap_prop kap_httppost_props[] = {
    CONFIG(endpoint, "endpoint", "Name of the endpoint."),
    CONFIG(url, "url", "URL; a template."),
    { .kind = KAP_PROP_CALL,
      .from_file = true,
      .sensitive = true,
      .option = "headers",
      .set = set_header,
      .doc = "Headers of every request." },
    { .kind = KAP_PROP_CALL,
      .from_file = true,
      .option = "basic-auth",
      .set = set_basic_auth,
      .doc = "User name and password.",
      .secret = true },
    BODY(alert_template, "alert-template", "Template of the body for alerts. Default: the event as JSON."),
    KAP_PROP_PATH(STRING, struct kap_httppost_endpoint, alert_template_file, "alert-template-file",
                  "File of that template."),
    BODY(row_template, "row-template", "Template of the body for httpPost nodes."),
    KAP_PROP_PATH(STRING, struct kap_httppost_endpoint, row_template_file, "row-template-file",
                  "File of that template."),
    { .kind = KAP_PROP_END },
};
