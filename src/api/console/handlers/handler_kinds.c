/* GET /alerts/kinds: describes every kind of handler (slack, smtp, ..) with its options and the keys of its section in
 * the configuration. The console builds its forms for handlers and services from this. The data come from the constant
 * descriptors of lang/pipeline/handler.h. */
#include "api/console/routes.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "lang/pipeline/handler.h"

/* Returns the name of an option's type in the response, or NULL if such a value cannot be given in JSON. */
static const char *get_type_name(const struct kap_prop *p)
{
    switch (p->kind) {
    case KAP_PROP_INT:
    case KAP_PROP_FLOAT: return "number";
    case KAP_PROP_STRING: return "string";
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG: return "bool";
    case KAP_PROP_DURATION: return "duration";
    case KAP_PROP_STRINGS:
    case KAP_PROP_STRINGS_ADD: return "list";
    case KAP_PROP_CALL: return "map";
    case KAP_PROP_END:
    case KAP_PROP_LAMBDA:
    case KAP_PROP_VALUES: break;
    }
    return NULL;
}

static void write_optional(struct kap_json *j, const char *key, const char *text)
{
    if (text)
        kap_json_member_cstr(j, key, text);
}

/* Returns whether the option is in the list of required ones. `needs` may be NULL. */
static bool is_needed(const struct kap_handler_need *needs, const struct kap_prop *p)
{
    for (; needs && needs->option; needs++)
        if (strcmp(needs->option, p->option) == 0)
            return true;
    return false;
}

/* Writes the array "options". Properties that cannot be set in JSON are left out. */
static void write_options(struct kap_json *j, const struct kap_prop *props, const struct kap_handler_need *needs)
{
    kap_json_member_array(j, "options");
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++) {
        if (!p->option || !get_type_name(p))
            continue;
        kap_json_object(j);
        kap_json_member_cstr(j, "name", p->option);
        kap_json_member_cstr(j, "type", get_type_name(p));
        kap_json_member_cstr(j, "about", p->doc ? p->doc : "");
        kap_json_member_bool(j, "secret", p->secret);
        kap_json_member_bool(j, "needed", is_needed(needs, p));
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Returns the name of the handler's option that selects one of several elements of its configuration section, such as
 * Slack's workspace. Returns NULL if there is none. */
static const char *find_selector_option(const struct kap_handler_type *t)
{
    for (const struct kap_prop *p = t->props; t->config_name && p && p->kind != KAP_PROP_END; p++)
        if (p->option && p->offset == t->config_name_offset)
            return p->option;
    return NULL;
}

/* Writes the member "service", which describes the kind's section in the configuration. */
static void write_service(struct kap_json *j, const struct kap_handler_type *t)
{
    kap_json_member_object(j, "service");
    kap_json_member_cstr(j, "section", t->section);
    write_optional(j, "key", t->config_name);
    write_optional(j, "named-by", find_selector_option(t));
    write_options(j, t->config_props, t->config_needs);
    kap_json_object_end(j);
}

static void write_kind(struct kap_json *j, const struct kap_handler_type *t)
{
    kap_json_object(j);
    kap_json_member_cstr(j, "kind", t->kind);
    kap_json_member_cstr(j, "about", t->doc);
    write_optional(j, "gone", t->discontinued_warning);
    kap_json_member_bool(j, "testable", !t->internal && !t->escalates);
    kap_json_member_bool(j, "more-options", t->option != NULL);
    write_options(j, t->props, NULL);
    if (t->section && t->config_props)
        write_service(j, t);
    kap_json_object_end(j);
}

static void list_kinds(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "kinds");
    for (const struct kap_handler_type *const *t = api->handler_types; t && *t; t++)
        write_kind(&j, *t);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_handler_kinds[] = {
    { "GET", "/alerts/kinds", list_kinds, KAP_FOR_API, 0 },
    { 0 },
};
