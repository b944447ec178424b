/* /service-tests: tests a configured service (Slack, SMTP, InfluxDB, ..) with one attempt, so that a mistake in its
 * configuration shows before a real alert depends on it.
 *
 * GET lists the services with the default options of their tests. POST /service-tests/NAME runs a test, with options
 * from the body. For a kind of handler, the test sends a made-up alert event, and the `tests` table of its type maps
 * each test option to a part of that event or to an option of the handler. Names and error texts follow Kapacitor
 * 1.5.7. */
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"

#include "alerts/notify/dispatcher/http_send.h"
#include "alerts/state/topics/topics.h"
#include "api/v1/accounts/access.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/users.h"
#include "config/config.h"
#include "inputs/scaling/scaling.h"
#include "inputs/scraping/discoveries.h"
#include "net/influxdb/influxdb.h"
#include "config/definitions/overrides.h"

#include <jansson.h>

/* The services that Kapacitor 1.5.7 lists. They are always listed; the test of one that is not supported here reports
 * that. */
static const char *const standard_services[] = {
    "alerta",   "azure",          "consul",     "discord",          "dns",
    "ec2",      "file-discovery", "gce",        "hipchat",          "httppost",
    "influxdb", "kafka",          "kubernetes", "marathon",         "mqtt",
    "nerve",    "opsgenie",       "opsgenie2",  "pagerduty",        "pagerduty2",
    "pushover", "scraper",        "sensu",      "serverset",        "servicenow",
    "slack",    "smtp",           "snmptrap",   "static-discovery", "swarm",
    "talk",     "teams",          "telegram",   "triton",           "victorops",
};

/* Returns the kind of handler whose configuration section is `name`, or NULL if the service is not a handler. */
static const struct kap_handler_type *find_handler_type(const struct kap_api *api, const char *name)
{
    for (const struct kap_handler_type *const *t = api->handler_types; *t; t++) {
        if ((*t)->section && strcmp((*t)->section, name) == 0)
            return *t;
    }
    return NULL;
}

/* Returns true if `name` sorts after `at` and before `next`. `next` may be NULL. */
static bool sorts_between(const char *name, const char *at, const char *next)
{
    return strcmp(name, at) > 0 && (!next || strcmp(name, next) < 0);
}

/* Returns the name of service number `i` in sorted order, or NULL past the end. A kind of handler that Kapacitor 1.5.7
 * does not have counts only if the configuration has its section. */
static const char *get_service_at(const struct kap_api *api, size_t i)
{
    const char *at = "";
    for (size_t rank = 0; rank <= i; rank++) {
        const char *next = NULL;
        for (size_t k = 0; k < KAP_COUNT(standard_services); k++) {
            if (sorts_between(standard_services[k], at, next))
                next = standard_services[k];
        }
        for (const struct kap_handler_type *const *t = api->handler_types; *t; t++) {
            if ((*t)->tests && sorts_between((*t)->section, at, next) &&
                kap_config_is_given(kap_overrides_config(api->overrides), (*t)->section))
                next = (*t)->section;
        }
        if (next == NULL)
            return NULL;
        at = next;
    }
    return at;
}

static const char *find_service(const struct kap_api *api, struct kap_str name)
{
    const char *service;
    for (size_t i = 0; (service = get_service_at(api, i)) != NULL; i++) {
        if (kap_str_is(name, service))
            return service;
    }
    return NULL;
}

/* --- Showing the options of a test --- */

/* Writes a string, with the password of a URL hidden. */
static void write_masked_text(struct kap_json *j, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    kap_config_redact_url(text, &shown);
    kap_json_str(j, kap_buf_str(&shown));
}

/* Writes the value at `at`, whose type `p` describes, as JSON. */
static void write_option(struct kap_json *j, const struct kap_prop *p, const void *at)
{
    switch (p->kind) {
    case KAP_PROP_INT:
    case KAP_PROP_DURATION: kap_json_i64(j, *(const int64_t *)at); break;
    case KAP_PROP_FLOAT: kap_json_f64(j, *(const double *)at); break;
    case KAP_PROP_STRING: write_masked_text(j, *(const struct kap_str *)at); break;
    case KAP_PROP_BOOL:
    case KAP_PROP_FLAG: kap_json_bool(j, *(const bool *)at); break;
    default: {
        const struct kap_strings *list = at;
        if (list->v == NULL) {
            kap_json_null(j);
            break;
        }
        kap_json_array(j);
        for (size_t i = 0; i < list->n; i++)
            write_masked_text(j, list->v[i]);
        kap_json_array_end(j);
        break;
    }
    }
}

/* Returns the property with the option name `name`, or NULL. Secret properties and those that are calls are never
 * returned. */
static const struct kap_prop *find_option(const struct kap_prop *props, const char *name)
{
    for (const struct kap_prop *p = props; name && p && p->kind != KAP_PROP_END; p++)
        if (p->option && strcmp(p->option, name) == 0 && !p->secret && p->kind != KAP_PROP_CALL)
            return p;
    return NULL;
}

/* Writes an object with the default options of a handler's test. Each value comes from the `tests` table, or else from
 * the configuration, or else from the default of the handler's option. Configured values that are marked as sensitive
 * are used only if `with_sensitive` is set. */
static void write_handler_defaults(struct kap_json *j, const struct kap_api *api, const struct kap_handler_type *type,
                                   bool with_sensitive)
{
    struct kap_handler_env env;
    KAP_AUTO_FREE char *options = kap_calloc(1, type->options_size);
    if (type->init)
        type->init(options);
    kap_topics_get_env(api->topics, type, &env);
    kap_json_object(j);
    for (const struct kap_handler_test *t = type->tests; t && t->name; t++) {
        const char *option = t->sets ? t->sets : t->name;
        const struct kap_prop *configured = find_option(type->config_props, t->name);
        if (!configured)
            configured = find_option(type->config_props, option);
        const struct kap_prop *own = find_option(type->props, option);
        if (!configured && own && type->config_name && own->offset == type->config_name_offset)
            configured = find_option(type->config_props, type->config_name);
        kap_json_key(j, t->name);
        if (t->value)
            kap_json_raw(j, kap_str(t->value));
        else if (configured && env.config && (with_sensitive || !configured->sensitive))
            write_option(j, configured, (const char *)env.config + configured->offset);
        else if (own)
            write_option(j, own, options + own->offset);
        else
            kap_json_cstr(j, "");
    }
    kap_json_object_end(j);
}

/* Returns the default options, as JSON, for a service that is not a handler. Its only option selects an element of its
 * configuration section. */
static struct kap_str get_element_option(const char *name)
{
    if (strcmp(name, "influxdb") == 0)
        return KAP_STR("{\"cluster\":\"\"}");
    return strcmp(name, "scraper") == 0 ? KAP_STR("{\"name\":\"\"}") : KAP_STR("{\"id\":\"\"}");
}

static void write_default_options(struct kap_json *j, const struct kap_api *api, const char *name, bool with_sensitive)
{
    const struct kap_handler_type *type = find_handler_type(api, name);
    if (type)
        write_handler_defaults(j, api, type, with_sensitive);
    else
        kap_json_raw(j, get_element_option(name));
}

static void write_service(struct kap_json *j, const struct kap_api *api, const struct kap_request *rq, const char *name)
{
    KAP_AUTO_BUF struct kap_buf href = { 0 };
    kap_buf_addf(&href, KAP_HTTP_BASE "/service-tests/%s", name);
    kap_json_object(j);
    kap_json_link(j, "link", "self", href.p);
    kap_json_member_cstr(j, "name", name);
    kap_json_key(j, "options");
    write_default_options(j, api, name, kap_request_has_permission(rq, KAP_PERMIT_CONFIG));
    kap_json_object_end(j);
}

/* --- Running a test --- */

/* Sets the part of the test event that `part` names: ".id", ".message", ".details", ".topic", ".time", or else the
 * level. */
static enum kap_status set_event_part(struct kap_event *ev, const char *part, const json_t *value,
                                      struct kap_error *err)
{
    const struct {
        const char *part;
        struct kap_str *at;
    } texts[] = {
        { ".id", &ev->id }, { ".message", &ev->message }, { ".details", &ev->details }, { ".topic", &ev->topic }
    };
    if (!json_is_string(value))
        return kap_fail(err, KAP_EINVAL, "must be a string");
    const struct kap_str text = kap_strn(json_string_value(value), json_string_length(value));
    for (size_t i = 0; i < KAP_COUNT(texts); i++) {
        if (strcmp(part, texts[i].part) != 0)
            continue;
        *texts[i].at = kap_arena_str(ev->arena, text);
        return KAP_OK;
    }
    if (strcmp(part, ".time") == 0)
        return kap_time_parse_rfc3339(text, &ev->time_ns, err);
    return kap_level_parse(text, &ev->level)
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "unknown level \"%.*s\": use OK, INFO, WARNING or CRITICAL",
                          KAP_STR_ARG(text));
}

/* Replaces `*value` with a number if it is the text for a duration option. Tests take durations as texts ("24h0m0s"),
 * but the options of handlers are in nanoseconds. */
static enum kap_status convert_duration(const struct kap_handler_type *type, const char *option, json_t **value,
                                        struct kap_error *err)
{
    const struct kap_prop *p = find_option(type->props, option);
    int64_t ns;
    if (!p || p->kind != KAP_PROP_DURATION || !json_is_string(*value))
        return KAP_OK;
    KAP_TRY(kap_duration_parse_go(kap_str(json_string_value(*value)), &ns, err));
    json_decref(*value);
    *value = json_integer(ns);
    return KAP_OK;
}

/* Stores the value of the test option `t`: in the event if its target begins with a dot, nowhere if the target is
 * empty, and otherwise in `options` under the handler's name for it. */
static enum kap_status apply_test_option(const struct kap_handler_type *type, const struct kap_handler_test *t,
                                         json_t *options, json_t **value, struct kap_event *ev, struct kap_error *err)
{
    const char *sets = t->sets ? t->sets : t->name;
    if (sets[0] == '.')
        return set_event_part(ev, sets, *value, err);
    KAP_TRY(convert_duration(type, sets, value, err));
    if (sets[0])
        json_object_set(options, sets, *value);
    return KAP_OK;
}

/* Moves each test option in `options` to its target. Afterwards `options` has only options of the handler, and `ev` has
 * the rest. */
static enum kap_status apply_test_options(const struct kap_handler_type *type, json_t *options, struct kap_event *ev,
                                          struct kap_error *err)
{
    for (const struct kap_handler_test *t = type->tests; t && t->name; t++) {
        json_t *value = json_incref(json_object_get(options, t->name));
        if (!value)
            continue;
        json_object_del(options, t->name);
        const enum kap_status st = apply_test_option(type, t, options, &value, ev, err);
        json_decref(value);
        if (st != KAP_OK)
            return kap_wrap(err, "'%s'", t->name);
    }
    return KAP_OK;
}

/* Fills `ev`, which has its time, as a critical test event, and makes one attempt to send it with a handler that has
 * these options. */
static enum kap_status send_test_event(const struct kap_api *api, const struct kap_handler_type *type, json_t *options,
                                       struct kap_event *ev, struct kap_error *err)
{
    struct kap_handler_env env;
    void *filled = kap_arena_alloc(ev->arena, KAP_MAX(type->options_size, (size_t)1));
    if (type->init)
        type->init(filled);
    ev->topic = ev->name = KAP_STR("service-test");
    ev->task = ev->node = ev->run = ev->group = ev->category = ev->message = ev->details = KAP_STR("");
    ev->id = KAP_STR("testID");
    ev->level = KAP_LEVEL_CRITICAL;
    KAP_TRY(apply_test_options(type, options, ev, err));
    KAP_TRY(kap_handler_options_read(type, options, filled, ev->arena, err));
    kap_topics_get_env(api->topics, type, &env);
    if (type->check)
        KAP_TRY(type->check(filled, &env, err));
    return kap_handler_attempt(type, filled, &env, ev, err) == KAP_SENT ? KAP_OK : KAP_EIO;
}

static enum kap_status test_handler(const struct kap_api *api, const struct kap_handler_type *type, json_t *options,
                                    int64_t time_ns, struct kap_error *err)
{
    struct kap_event *ev = kap_event_new();
    ev->time_ns = time_ns;
    const enum kap_status st = send_test_event(api, type, options, ev, err);
    kap_event_unref(ev);
    return st;
}

static enum kap_status test_influxdb(const struct kap_api *api, const json_t *options, struct kap_error *err)
{
    const json_t *name = json_object_get(options, "cluster");
    const struct kap_str cluster = json_is_string(name) ? kap_str(json_string_value(name)) : KAP_STR("");
    if (kap_influxdb_check_configured(api->influxdb, cluster, NULL) != KAP_OK)
        return kap_fail(err, KAP_EINVAL, "cluster \"%.*s\" is not enabled or does not exist", KAP_STR_ARG(cluster));
    if (kap_influxdb_ping(api->influxdb, cluster, err) != KAP_OK)
        return kap_wrap(err, "failed to ping the influxdb cluster \"%.*s\"", KAP_STR_ARG(cluster));
    return KAP_OK;
}

/* Tests the service `name`. A service that is neither InfluxDB, a handler nor Docker Swarm is a discovery service of
 * the scrapers. The test of "scraper" itself always succeeds. */
static enum kap_status test_service(const struct kap_api *api, const char *name, json_t *options, int64_t time_ns,
                                    struct kap_error *err)
{
    const struct kap_handler_type *type = find_handler_type(api, name);
    if (strcmp(name, "influxdb") == 0)
        return test_influxdb(api, options, err);
    if (type)
        return test_handler(api, type, options, time_ns, err);
    const char *id = json_string_value(json_object_get(options, "id"));
    const struct kap_config *config = kap_overrides_config(api->overrides);
    if (strcmp(name, kap_swarm_section.name) == 0)
        return kap_swarm_test_connection(config, kap_str(id ? id : ""), err);
    return strcmp(name, "scraper") == 0 ? KAP_OK
                                        : kap_discoveries_test(config, kap_str(name), kap_str(id ? id : ""), err);
}

/* --- Reading the options of a request --- */

/* Compares the JSON type of `v` with that of the option's default. Returns NULL if they agree or `v` is null, and
 * otherwise the name of the expected Go type, for the error message. */
static const char *find_type_mismatch(const char *name, const json_t *default_value, const json_t *v)
{
    if (json_is_null(v))
        return NULL;
    switch (json_typeof(default_value)) {
    case JSON_STRING: return json_is_string(v) ? NULL : strcmp(name, "level") == 0 ? "alert.Level" : "string";
    case JSON_TRUE:
    case JSON_FALSE: return json_is_boolean(v) ? NULL : "bool";
    case JSON_INTEGER:
    case JSON_REAL: return json_is_number(v) ? NULL : "int64";
    case JSON_OBJECT: return json_is_object(v) ? NULL : "map[string]string";
    default: return json_is_array(v) ? NULL : "[]string";
    }
}

/* Returns the first element of the array `v` that is not a string. Returns NULL if there is none, if `v` is not an
 * array, or if the default is a list of objects. */
static const json_t *find_non_string(const json_t *default_value, const json_t *v)
{
    size_t i = 0;
    while (i < json_array_size(v) && json_is_string(json_array_get(v, i)))
        i++;
    return json_is_object(json_array_get(default_value, 0)) ? NULL : json_array_get(v, i);
}

/* Checks that `v` has the type of the option's default, and that a level is valid. Otherwise appends the reason to
 * `why` and returns false. */
static bool check_option(const char *name, const json_t *default_value, const json_t *v, struct kap_buf *why)
{
    enum kap_level level;
    const char *expected = find_type_mismatch(name, default_value, v);
    const json_t *wrong = expected ? v : find_non_string(default_value, v);
    if (wrong)
        kap_buf_addf(why, "json: cannot unmarshal %s into Go struct field testOptions.%s of type %s",
                     kap_json_type(wrong), name, expected ? expected : "string");
    else if (strcmp(name, "level") == 0 && json_is_string(v) && !kap_level_parse(kap_str(json_string_value(v)), &level))
        kap_buf_addf(why, "unknown alert level '%s'", json_string_value(v));
    return why->n == 0;
}

static bool check_options(const json_t *defaults, const json_t *options, struct kap_buf *why)
{
    const char *name;
    const json_t *v;
    bool good = true;
    json_object_foreach((json_t *)(uintptr_t)options, name, v)
    {
        good = good && check_option(name, json_object_get(defaults, name), v, why);
    }
    return good;
}

/* Removes the options that have no default, because Kapacitor 1.5.7 ignores them too. Chronograf relies on that: its
 * page for alert rules sends all fields of the handler, with `true` for secrets. */
static void remove_unknown_options(json_t *options, const json_t *defaults)
{
    const char *name;
    json_t *v;
    void *next;
    json_object_foreach_safe(options, next, name, v)
    {
        if (!json_object_get(defaults, name))
            json_object_del(options, name);
    }
}

/* Returns the options for a test, which the caller owns: those of the body, completed with the defaults that GET shows.
 * Returns NULL and appends the reason to `why` if the body is invalid. */
static json_t *read_options(const struct kap_api *api, const char *name, struct kap_str body, struct kap_buf *why)
{
    struct kap_json_tree tree;
    struct kap_json j;
    json_t *options = json_loadb(body.p, body.n, JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY, NULL);
    if (json_is_null(options))
        options = json_object(); /* The client of Kapacitor 1.5.7 sends null to test with the defaults. */
    kap_json_tree_init(&j, &tree);
    write_default_options(&j, api, name, true);
    json_t *defaults = kap_json_tree_done(&j);
    bool good = false;
    remove_unknown_options(options, defaults);
    if (options == NULL)
        kap_json_describe_error(body, why);
    else if (json_is_object(options))
        good = check_options(defaults, options, why);
    else
        kap_buf_addf(why, "json: cannot unmarshal %s into Go value of type %s.testOptions", kap_json_type(options),
                     name);
    if (json_object_get(options, "url") && strcmp(name, "httppost") == 0)
        /* The default endpoint is only an example, and must not replace the URL that is to be tested. */
        json_object_del(defaults, "endpoint");
    if (good)
        json_object_update_missing(options, defaults);
    json_decref(defaults);
    if (!good)
        json_decref(options);
    return good ? options : NULL;
}

/* --- Routes --- */

static void list_services(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str given = kap_request_query(rq, "pattern");
    const struct kap_str pattern = given.n > 0 ? given : KAP_STR("*");
    const char *name;
    struct kap_json j;
    bool any = false;
    if (kap_glob(pattern, KAP_STR("alerta")) < 0) {
        kap_reply_error(rq, 400, "bad pattern: syntax error in pattern");
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/service-tests");
    kap_json_key(&j, "services");
    for (size_t i = 0; (name = get_service_at(api, i)) != NULL; i++) {
        if (kap_glob(pattern, kap_str(name)) != 1)
            continue;
        if (!any)
            kap_json_array(&j);
        any = true;
        write_service(&j, api, rq, name);
    }
    if (any)
        kap_json_array_end(&j);
    else
        kap_json_null(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Returns the service that the path names. Responds with an error and returns NULL if there is none. */
static const char *require_service(const struct kap_api *api, struct kap_request *rq)
{
    const struct kap_str name = kap_request_tail(rq);
    const char *service = find_service(api, name);
    if (name.n == 0)
        kap_reply_error(rq, 400, "must provide service name");
    else if (service == NULL)
        kap_reply_error(rq, 404, "service \"%.*s\" not found", KAP_STR_ARG(name));
    return service;
}

static void show_service_test(void *ctx, struct kap_request *rq)
{
    const char *name = require_service(ctx, rq);
    struct kap_json j;
    if (name == NULL)
        return;
    kap_reply_json(rq, &j);
    write_service(&j, ctx, rq, name);
    kap_reply_body(rq, 200, NULL);
}

/* POST /service-tests/NAME. A test that fails still gets status 200, with "success": false and the reason. */
static void run_service_test(void *ctx, struct kap_request *rq)
{
    const char *name = require_service(ctx, rq);
    const struct kap_str body = kap_request_body(rq);
    struct kap_error err = { 0 };
    struct kap_json j;
    if (name == NULL)
        return;
    KAP_AUTO_BUF struct kap_buf problem = { 0 };
    json_t *options = read_options(ctx, name, body, &problem);
    if (options == NULL) {
        kap_reply_error(rq, 400, "failed to decode JSON body:%s", problem.p);
        return;
    }
    const enum kap_status st = test_service(ctx, name, options, kap_api_get_arrival_ns(ctx, rq), &err);
    json_decref(options);
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_bool(&j, "success", st == KAP_OK);
    kap_json_member_cstr(&j, "message", st == KAP_OK ? "" : err.msg);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_service_tests[] = {
    { "GET", "/service-tests", list_services, KAP_FOR_API, 0, "pattern" },
    { "GET", "/service-tests/", show_service_test, KAP_FOR_API, 0 },
    { "POST", "/service-tests/", run_service_test, KAP_FOR_API | KAP_FOR_PROXIED_PAGES | KAP_ROUTE_WAITS, 0 },
    { NULL, NULL, NULL, 0, 0 },
};
