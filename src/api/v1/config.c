/* /config: shows and changes (overrides) the sections of the configuration that can be changed while the server runs.
 * Secrets are never shown.
 *
 * A section is a list of elements: one with an empty name for a plain [section], or one for each [[section]] table. The
 * paths are /config, /config/SECTION and /config/SECTION/ELEMENT. */
#include "api/v1/resource.h"

#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "config/config.h"
#include "config/definitions/overrides.h"

#include <jansson.h>

/* The section and the element that a request's path names. */
struct target {
    struct kap_str section, element;
    bool has_element; /* The path names an element. "talk/" does, and its name is empty; "talk" does not. */
};

static struct target read_target(const struct kap_request *rq)
{
    const struct kap_str tail = kap_request_tail(rq);
    const char *slash = memchr(tail.p, '/', tail.n);
    const size_t n = slash ? (size_t)(slash - tail.p) : tail.n;
    struct target t = { .section = kap_strn(tail.p, n), .element = KAP_STR(""), .has_element = slash != NULL && n > 0 };
    if (slash)
        t.element = kap_strn(slash + 1, tail.n - n - 1);
    return t;
}

/* Returns true if [config-override] is enabled. Otherwise responds with 403 and returns false. */
static bool check_enabled(const struct kap_api *api, struct kap_request *rq)
{
    const struct kap_config_override *o = kap_config_section(api->config, "config-override");
    if (!o->enabled)
        kap_reply_error(rq, 403, "config override service is not enabled");
    return o->enabled;
}

/* Writes one element as JSON: its link, its options, and the names of the options that are redacted as secrets.
 * `overridden` is an array with the names of the options that have an override, or NULL to omit them. */
static void write_element(struct kap_json *j, const struct kap_config *c, const char *section, size_t element,
                          struct kap_str name, const json_t *overridden)
{
    KAP_AUTO_BUF struct kap_buf href = { 0 };
    KAP_AUTO_BUF struct kap_buf options = { 0 };
    KAP_AUTO_BUF struct kap_buf redacted = { 0 };
    struct kap_json o, r;
    kap_json_init(&o, &options, false);
    kap_json_init(&r, &redacted, false);
    kap_config_show(c, section, element, &o, &r);
    kap_buf_addf(&href, KAP_HTTP_BASE "/config/%s/", section);
    kap_link_escape(&href, name);
    kap_json_object(j);
    kap_json_link(j, "link", "self", href.p);
    kap_json_member_raw(j, "options", kap_buf_str(&options));
    kap_json_member_raw(j, "redacted", redacted.n > 2 ? kap_buf_str(&redacted) : KAP_STR("null"));
    if (overridden) {
        kap_json_member_array(j, "overridden");
        for (size_t i = 0; i < json_array_size(overridden); i++)
            kap_json_cstr(j, json_string_value(json_array_get(overridden, i)));
        kap_json_array_end(j);
    }
    kap_json_object_end(j);
}

static void write_section(struct kap_json *j, const struct kap_config *c, const char *section)
{
    KAP_AUTO_BUF struct kap_buf href = { 0 };
    struct kap_str name;
    size_t element;
    kap_buf_addf(&href, KAP_HTTP_BASE "/config/%s", section);
    kap_json_object(j);
    kap_json_link(j, "link", "self", href.p);
    kap_json_member_array(j, "elements");
    for (size_t i = 0; kap_config_element_name(c, section, i, &name, &element); i++)
        write_element(j, c, section, element, name, NULL);
    kap_json_array_end(j);
    kap_json_object_end(j);
}

/* Returns true if the section has an element. As in Kapacitor 1.5.7, a section without any is treated as unknown. */
static bool has_elements(const struct kap_config *c, const struct kap_section *def)
{
    struct kap_str name;
    size_t element;
    return kap_config_element_name(c, def->name, 0, &name, &element);
}

static void list_sections(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_config *c = kap_overrides_config(api->overrides);
    const struct kap_section *def;
    struct kap_json j;
    if (!check_enabled(api, rq))
        return;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/config");
    kap_json_member_object(&j, "sections");
    for (size_t i = 0; (def = kap_config_overridable_at(c, i)) != NULL; i++) {
        if (!has_elements(c, def))
            continue;
        kap_json_key(&j, def->name);
        write_section(&j, c, def->name);
    }
    kap_json_object_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

static const struct kap_section *find_section(const struct kap_config *c, struct kap_str name)
{
    const struct kap_section *def;
    for (size_t i = 0; (def = kap_config_overridable_at(c, i)) != NULL; i++) {
        if (kap_str_is(name, def->name) && has_elements(c, def))
            return def;
    }
    return NULL;
}

/* Responds with one element. The parameter "overridden" adds the names of its options that have an override. */
static void reply_with_element(const struct kap_api *api, struct kap_request *rq, const struct kap_config *c,
                               const char *section, size_t element, struct kap_str name)
{
    struct kap_error err;
    struct kap_json j;
    json_t *overridden = NULL;
    if (kap_request_has_query(rq, "overridden") &&
        kap_overrides_list_options(api->overrides, kap_str(section), name, &overridden, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    kap_reply_json(rq, &j);
    write_element(&j, c, section, element, name, overridden);
    kap_reply_body(rq, 200, NULL);
    json_decref(overridden);
}

/* GET /config/SECTION and GET /config/SECTION/ELEMENT. */
static void show_config(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_config *c = kap_overrides_config(api->overrides);
    const struct target t = read_target(rq);
    struct kap_json j;
    if (!check_enabled(api, rq))
        return;
    if (t.section.n == 0) {
        kap_reply_error(rq, 400, "section not specified, do you have an extra trailing '/'?");
        return;
    }
    const struct kap_section *def = find_section(c, t.section);
    if (def == NULL) {
        kap_reply_error(rq, 404, "unknown section: %.*s", KAP_STR_ARG(t.section));
        return;
    }
    if (!t.has_element) {
        kap_reply_json(rq, &j);
        write_section(&j, c, def->name);
        kap_reply_body(rq, 200, NULL);
        return;
    }
    struct kap_str name;
    size_t element;
    for (size_t i = 0; kap_config_element_name(c, def->name, i, &name, &element); i++) {
        if (!kap_str_eq(name, t.element))
            continue;
        reply_with_element(api, rq, c, def->name, element, name);
        return;
    }
    kap_reply_error(rq, 404, "unknown section/element: %s/%.*s", def->name, KAP_STR_ARG(t.element));
}

/* POST /config/..: sets or deletes options of an element, or adds or removes elements of a section. */
static void update_config(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct target t = read_target(rq);
    const struct kap_str body = kap_request_body(rq);
    struct kap_error err;
    if (!check_enabled(api, rq))
        return;
    json_t *json = json_loadb(body.p, body.n, JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY, NULL);
    if (json == NULL) {
        KAP_AUTO_BUF struct kap_buf problem = { 0 };
        kap_json_describe_error(body, &problem);
        kap_reply_error(rq, 400, "failed to decode JSON:%s", problem.p);
        return;
    }
    const enum kap_status st = kap_overrides_update(api->overrides, t.section, t.element, t.has_element, json,
                                                    kap_request_host_right(rq), &err);
    json_decref(json);
    if (st == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, st, &err);
}

/* The keys that the JSON body of an update may have. */
#define UPDATE_MEMBERS "set delete add remove"

const struct kap_route kap_routes_config[] = {
    { "GET", "/config", list_sections, KAP_FOR_CONFIG, 0 },
    { "GET", "/config/", show_config, KAP_FOR_CONFIG, 0, "overridden" },
    { "POST", "/config", update_config, KAP_FOR_CONFIG | KAP_ROUTE_WAITS, 0, NULL, UPDATE_MEMBERS },
    { "POST", "/config/", update_config, KAP_FOR_CONFIG | KAP_ROUTE_WAITS, 0, NULL, UPDATE_MEMBERS },
    { 0 },
};
