/* The part of `kapacitor convert` that turns Alertmanager's receivers into handlers.
 *
 * A "destination" is one item of a receiver's list, such as slack_configs. For each route that uses the receiver, it
 * becomes one handler file. Its account (the service's address and login) becomes a section of the server's
 * configuration (convert_accounts.c). The tables in convert_services.c say where each key goes.
 *
 * convert.h declares convert_receiver(), which adds the handlers of one receiver for one route, and convert_global(),
 * which checks the "global" settings. convert_services.h declares convert_keys(), which copies the keys that one table
 * lists into the handler or its section.
 *
 * A node is a value in alertmanager.yml. To "take" a key is to read its node and mark it as used. A "loss" is a setting
 * that cannot be converted, and is reported to the user; so is each key that stays unused. */
#include "convert/convert_services.h"

#include "alerts/notify/content/group_texts.h"
#include "alerts/state/events/event.h"
#include "api/validation/validation.h"
#include "base/network/url.h"
#include "base/time/duration.h"
#include "cluster/alerts/alerts.h"
#include "config/definitions/files.h"

/* --- Global settings --- */

/* The keys of Alertmanager's "global" map that destinations inherit. Each has a space on both sides, so that strstr()
 * finds whole keys. */
static const char global_keys[] =
    " smtp_from smtp_smarthost smtp_hello smtp_auth_username smtp_auth_password smtp_auth_password_file "
    "smtp_auth_identity "
    "smtp_auth_secret smtp_auth_secret_file smtp_require_tls smtp_tls_config smtp_force_implicit_tls slack_api_url "
    "slack_api_url_file slack_app_token slack_app_token_file slack_app_url victorops_api_key victorops_api_key_file "
    "victorops_api_url pagerduty_url opsgenie_api_key opsgenie_api_key_file opsgenie_api_url telegram_api_url "
    "telegram_bot_token telegram_bot_token_file mattermost_webhook_url mattermost_webhook_url_file jira_api_url "
    "rocketchat_api_url rocketchat_token rocketchat_token_file rocketchat_token_id rocketchat_token_id_file "
    "wechat_api_url "
    "wechat_api_secret wechat_api_secret_file wechat_api_corp_id webex_api_url hipchat_api_url hipchat_auth_token ";

static bool is_global_key(struct conversion *cv, const char *key)
{
    return strstr(global_keys, kap_arena_printf(cv->arena, " %s ", key)) != NULL;
}

/* Returns true if the node exists and is a list, a map or a non-empty text. */
static bool is_set(const struct node *n)
{
    return n && (n->kind > NODE_TEXT || *n->text);
}

/* Copies a global setting into the destination under `key`, unless the destination sets it itself. A key and its
 * variant with "_file" count as the same setting. */
static void inherit_setting(struct conversion *cv, struct node *destination, const char *key, const struct node *global)
{
    const int stem = (int)(strlen(key) - (kap_str_has_suffix(kap_str(key), KAP_STR("_file")) ? strlen("_file") : 0));
    if (is_set(global) && !is_set(node_find(destination, kap_arena_printf(cv->arena, "%.*s", stem, key))) &&
        !is_set(node_find(destination, kap_arena_printf(cv->arena, "%.*s_file", stem, key))))
        node_add_copy(cv, destination, key, global);
}

/* Takes the keys of http_config that are handled alike for all services. */
static void take_http_config(struct conversion *cv, struct node *map)
{
    struct node *http = node_take(cv, map, "http_config", NODE_MAP);
    (void)node_take(cv, http, "tls_config", NODE_MAP);
    (void)node_take_bool(cv, http, "enable_http2", true); /* The HTTP version does not change the message. */
    if (!node_take_bool(cv, http, "follow_redirects", true))
        convert_report_loss(cv, node_find(http, "follow_redirects"), "redirects are followed");
}

/* Copies the service's global settings into the destination, without their prefix: slack_api_url becomes api_url. All
 * services except mail also inherit http_config. */
static void inherit_global(struct conversion *cv, const struct service *s, struct node *destination)
{
    for (const struct node *n = cv->global && s->prefix ? cv->global->first : NULL; n; n = n->next)
        if (kap_str_has_prefix(kap_str(n->key), kap_str(s->prefix)) && is_global_key(cv, n->key))
            inherit_setting(cv, destination, n->key + strlen(s->prefix), n);
    if (strcmp(s->kind, "smtp") == 0)
        return;
    inherit_setting(cv, destination, "http_config", node_find(cv->global, "http_config"));
    take_http_config(cv, destination);
}

/* Checks the global settings, and marks the known ones as used. Unsupported ones are not reported here, but through the
 * copies in the destinations that inherit them. */
void convert_global(struct conversion *cv)
{
    if (!cv->global)
        return;
    const int64_t default_ns = 5 * KAP_MINUTE,
                  timeout_ns = node_take_duration(cv, cv->global, "resolve_timeout", default_ns);
    KAP_AUTO_BUF struct kap_buf timeout = { 0 };
    kap_duration_format_go(&timeout, timeout_ns);
    if (timeout_ns != default_ns)
        convert_report_loss(
            cv, node_find(cv->global, "resolve_timeout"),
            "alerts that are posted without an end last 5m, unless kapacitor.conf has [alert] resolve-timeout = \"%s\"",
            timeout.p);
    cv->global->is_unreached = true;
    take_http_config(cv, cv->global);
    for (struct node *n = cv->global->first; n; n = n->next) {
        n->is_used |= is_global_key(cv, n->key);
        if (is_set(n) && is_set(node_find(cv->global, kap_arena_printf(cv->arena, "%s_file", n->key))))
            convert_report_error(cv, n, "only one of it and %s_file can be set", n->key);
    }
}

/* --- Mapping keys --- */

/* Takes a text key as the flags of `k` direct, and returns its new JSON value, or NULL if the handler needs none. Marks
 * the destination as incomplete if a secret's file is missing, or if the template of a required key or of a secret is
 * invalid. */
static json_t *take_text(struct destination *d, struct node *from, const struct key_mapping *k)
{
    const char *text = k->flags & KEY_FILE ? node_take_secret(d->cv, from, k->source_key)
                                           : node_take_text(d->cv, from, k->source_key);
    const struct node *own = node_find(from, k->source_key), *at = own ? own : from;
    struct kap_url url;
    struct kap_error err;
    d->is_incomplete |= !text;
    if (text && !*text && k->flags & KEY_REQUIRED)
        convert_report_error(d->cv, from, "%s is missing", k->source_key);
    if (!own && k->default_template)
        return convert_default_text(d->cv, at, k->default_template, k->flags & KEY_HTML);
    if (own && own->kind == NODE_TEXT && !*own->text && k->default_template && k->target == TO_HANDLER &&
        !(k->flags & KEY_HTML))
        /* This template renders as empty. An empty string would select the handler's default text. */
        return json_string("{{ \"\" }}");
    if (!text || !*text)
        return NULL;
    if (k->flags & KEY_TEMPLATE && strstr(text, "{{")) {
        json_t *expanded = convert_text(d->cv, at, text, k->flags & KEY_HTML);
        d->is_incomplete |= !expanded && k->flags & (KEY_REQUIRED | KEY_FILE);
        return expanded;
    }
    if (k->flags & KEY_URL && kap_url_parse_http(kap_str(text), &url, &err) != KAP_OK)
        convert_report_error(d->cv, at, "%s", err.msg);
    return json_string(text);
}

/* Takes a key of any type and returns its new JSON value, or NULL if the handler needs none. */
static json_t *take_value(struct destination *d, struct node *from, const struct key_mapping *k)
{
    if (k->flags & KEY_BOOL)
        return node_take_bool(d->cv, from, k->source_key, false) ? json_true() : NULL;
    if (!(k->flags & KEY_DURATION))
        return take_text(d, from, k);
    const int64_t ns = node_take_duration(d->cv, from, k->source_key, 0);
    return ns ? convert_duration_to_json(ns) : NULL;
}

void convert_keys(struct destination *d, struct node *from, const struct key_mapping *keys, json_t *into)
{
    for (const struct key_mapping *k = keys; from && k->source_key; k++) {
        json_t *value = take_value(d, from, k);
        if (value)
            json_object_set_new(into ? into : d->to[k->target], k->target_key, value);
    }
}

/* Gives the handler Alertmanager's default subject, unless it has a title or its service shows none. That subject has
 * the labels that all alerts share, such as their host. */
static void add_default_title(struct destination *d, const struct key_mapping *keys)
{
    json_t *into = strcmp(d->kind, "smtp") == 0 ? d->to[TO_HANDLER] : NULL;
    for (const struct key_mapping *k = keys; k->source_key; k++)
        if (strcmp(k->target_key, "title") == 0)
            into = d->to[k->target];
    if (into && !json_object_get(into, "title"))
        json_object_set_new(into, "title", convert_text(d->cv, d->node, "{{ template \"__subject\" . }}", false));
}

/* --- Handlers --- */

/* Removes the text `key` from the handler's file if it reads a field that the data of notifications lack. `sample` is
 * a handler with only that text. */
static void check_text(const struct destination *d, json_t *handler, const char *key, const struct kap_handler *sample)
{
    struct kap_error err;
    if (!json_object_get(handler, key) || kap_handler_try_texts(sample, &err) == KAP_OK)
        return;
    convert_report_loss(d->cv, d->node, "%s; this text is left out, and the default applies", err.msg);
    json_object_del(handler, key);
}

/* Parses and validates the handler in the same way as `kapacitor check`. Also removes the texts that the server
 * would refuse. */
static enum kap_status validate_handler(const struct destination *d, json_t *handler, struct kap_error *err)
{
    KAP_AUTO_FREE char *text = json_dumps(handler, 0);
    struct kap_handler_spec spec = { 0 };
    struct kap_handler *made = NULL;
    json_t *list;
    KAP_TRY(kap_handler_file_read(kap_str(text), &list, err));
    enum kap_status st = kap_handler_spec_read(json_array_get(list, 0), NULL, &spec, err);
    if (st == KAP_OK)
        st = kap_validate_handler(&spec, &made, err);
    if (st == KAP_OK) {
        check_text(d, handler, "title",
                   &(struct kap_handler){ .id = made->id, .type = made->type, .title = made->title });
        check_text(d, handler, "text", &(struct kap_handler){ .id = made->id, .type = made->type, .text = made->text });
    }
    kap_handler_unref(made);
    kap_handler_spec_done(&spec);
    json_decref(list);
    return st;
}

static const char *get_topic(const struct route_info *route)
{
    return route->is_for_problems ? KAP_TASK_ALERTS_TOPIC : KAP_POSTED_TOPIC;
}

/* Returns the name from which the IDs of the receiver's handlers are made. */
static const char *make_name(struct conversion *cv, const char *receiver, const struct route_info *route)
{
    return convert_clean_name(
        cv, kap_arena_printf(cv->arena, "%s%s", route->is_for_problems ? "problems-" : "", receiver), false);
}

static void plan_handler(struct conversion *cv, const struct planned_handler *h)
{
    cv->handlers = KAP_ARENA_GROW(cv->arena, cv->handlers, cv->nhandlers);
    cv->handlers[cv->nhandlers++] = *h;
}

/* Plans a `publish` handler that passes the route's alerts on to `target`, or to no topic if that is NULL. */
static void plan_publishing(struct conversion *cv, struct node *receiver, const char *name,
                            const struct route_info *route, const char *target)
{
    const char *id = make_name(cv, name, route);
    json_t *tree = json_pack("{s:s, s:s, s:s, s:s*, s:{s:[s*]}}", "topic", get_topic(route), "id", id, "kind",
                             "publish", "match", *route->match ? route->match : NULL, "options", "topics", target);
    plan_handler(cv, &(struct planned_handler){ tree, NULL, NULL, receiver, name, id, route->key });
}

void convert_drop_alerts(struct conversion *cv, struct node *receiver, const struct route_info *route)
{
    plan_publishing(cv, receiver, kap_arena_printf(cv->arena, "drop-%s", node_take_text(cv, receiver, "name")), route,
                    NULL);
}

/* Returns the new content of a handler file. If `sends_resolved` is false, the handler gets no recoveries. */
static json_t *make_handler(const struct destination *d, const char *id, const struct route_info *route,
                            bool sends_resolved)
{
    json_t *handler = json_pack("{s:s, s:s, s:s}", "topic", get_topic(route), "id", id, "kind", d->kind);
    if (!sends_resolved) {
        json_object_set_new(handler, "match",
                            json_sprintf("%s%slevel() != OK", route->match, *route->match ? " AND " : ""));
        json_object_set_new(handler, "always-end", json_false());
    } else if (*route->match) {
        json_object_set_new(handler, "match", json_string(route->match));
    }
    json_object_update(handler, route->settings);
    json_object_set(handler, "options", d->to[TO_OPTIONS]);
    json_object_update(handler, d->to[TO_HANDLER]);
    return handler;
}

/* Plans the destination's handler. Returns false, and plans nothing, if the destination is
 * incomplete or invalid, while receivers are only being validated (`is_dry_run`), and after an error. */
static bool add_handler(struct destination *d, const struct service *s, const char *receiver,
                        const struct route_info *route)
{
    const bool sends_resolved = node_take_bool(d->cv, d->node, "send_resolved", !s->omits_resolved);
    struct kap_error err;
    if (d->is_incomplete || d->cv->is_dry_run || d->cv->error.status != KAP_OK)
        return false;
    const char *id = make_name(d->cv, receiver, route);
    json_t *handler = make_handler(d, id, route, sends_resolved);
    if (validate_handler(d, handler, &err) != KAP_OK) {
        convert_report_loss(d->cv, d->node, "%s", err.msg);
        json_decref(handler);
        return false;
    }
    plan_handler(d->cv, &(struct planned_handler){ handler, json_incref(d->to[TO_SECTION]), s, d->node, receiver, id,
                                                   route->key });
    return true;
}

/* Converts one destination of the service `s`. Returns true if a handler was added. */
static bool convert_destination(struct conversion *cv, const struct service *s, struct node *node, const char *receiver,
                                const struct route_info *route)
{
    struct destination d = { cv, node, s->kind, { json_object(), json_object(), json_pack("{s:b}", "enabled", true) } };
    /* An empty item is treated as a map, so that it can inherit the global settings. */
    if (!node_use(cv, node, NODE_MAP))
        node->kind = NODE_MAP;
    inherit_global(cv, s, node);
    convert_keys(&d, node, s->keys, NULL);
    if (s->convert_rest)
        s->convert_rest(&d);
    add_default_title(&d, s->keys);
    const bool has_handler = add_handler(&d, s, receiver, route);
    for (int i = 0; i < TARGET_COUNT; i++)
        json_decref(d.to[i]);
    return has_handler;
}

/* Returns the service whose list has this key, such as "slack_configs", or NULL if it is not supported. */
static const struct service *find_service(const char *list)
{
    const struct service *s = convert_services;
    while (s->list_key && strcmp(s->list_key, list) != 0)
        s++;
    return s->list_key ? s : NULL;
}

/* Plans an `oncall` handler if the receiver's name is "schedule:NAME", which Alertmanager accepts like any other.
 * Returns whether it has. The schedule decides about repetitions, so only the hours of the route apply. */
static bool plan_paging(struct conversion *cv, struct node *receiver, const char *name, const struct route_info *route)
{
    static const char prefix[] = "schedule:";
    if (!kap_str_has_prefix(kap_str(name), kap_str(prefix)) || cv->is_dry_run)
        return false;
    const char *id = make_name(cv, name, route);
    json_t *tree = json_pack("{s:s, s:s, s:s, s:s*, s:O*, s:O*, s:{s:s}}", "topic", get_topic(route), "id", id, "kind",
                             "oncall", "match", *route->match ? route->match : NULL, "hours",
                             json_object_get(route->settings, "hours"), "zone",
                             json_object_get(route->settings, "zone"), "options", "schedule", name + strlen(prefix));
    plan_handler(cv, &(struct planned_handler){ tree, NULL, NULL, receiver, name, id, route->key });
    return true;
}

/* Returns why a destination, or a whole list of them, gets no handler. */
static const char *explain_lost_destination(const struct node *n)
{
    if (n->kind != NODE_LIST)
        return "no handler is written";
    return strcmp(n->key, "rocketchat_configs") == 0
               ? "the handler rocketchat needs an incoming webhook in place of a token, so write it yourself"
               : "no such handler";
}

void convert_receiver(struct conversion *cv, struct node *receiver, const struct route_info *route)
{
    const char *name = node_take_text(cv, receiver, "name");
    const struct node **lost = NULL;
    size_t nlost = 0, nhandlers = plan_paging(cv, receiver, name, route);
    receiver->is_unreached = cv->is_dry_run;
    for (struct node *list = receiver->first; list; list = list->next) {
        const struct service *s = find_service(list->key);
        if (!kap_str_has_suffix(kap_str(list->key), KAP_STR("_configs")) || !node_use(cv, list, NODE_LIST))
            continue;
        if (!s)
            node_use_all(list);
        for (struct node *n = list->first; n; n = n->next) {
            if (s && convert_destination(cv, s, n, name, route)) {
                nhandlers++;
                continue;
            }
            lost = KAP_ARENA_GROW(cv->arena, lost, nlost);
            lost[nlost++] = s ? n : list;
        }
    }
    for (size_t i = 0; i < nlost && !route->is_for_problems; i++)
        convert_report_loss(cv, lost[i], "%s; %s would reach %s", explain_lost_destination(lost[i]), route->description,
                            nhandlers ? "only the receiver's other destinations" : "nobody by this route");
    if (nhandlers || cv->is_dry_run)
        return;
    if (route->is_for_problems) {
        convert_note(cv, receiver,
                     "%s notifies nobody, so the problems of the server follow the routes; they have the labels "
                     "alertname and severity",
                     name);
        plan_publishing(cv, receiver, name, route, KAP_POSTED_TOPIC);
    } else if (!nlost) {
        convert_drop_alerts(cv, receiver, route);
    }
}
