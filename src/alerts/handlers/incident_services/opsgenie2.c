/* The `opsgenie2` handler, which creates alerts through version 2 of the OpsGenie API, and closes them or adds a note
 * on recovery. The `jsm` handler shares this code through opsgenie2.h. OpsGenie identifies an alert by its "alias",
 * which here is the event ID in base64, with a suffix for further responders (alerts/state/table/incident_keys.h).
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls kap_opsgenie_build(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/incident_services/opsgenie2.h"
#include "alerts/notify/content/problem_report.h"
#include "base/encoding/base64.h"
#include "base/encoding/json_member.h"

/* Length limits in characters: https://docs.opsgenie.com/docs/alerts-and-alert-fields */
enum { MESSAGE_CHARS = 130, KEY_CHARS = 512, TEXT_CHARS = 15000, DETAILS_CHARS = 8000, NOTE_CHARS = 25000 };

#define options kap_opsgenie_options /* The table macros of util.h refer to `struct options` and `struct config`. */
#define config kap_opsgenie_config

const struct kap_prop kap_opsgenie_props[] = {
    KAP_OPTION(STRINGS, teams, "teams", "teams-list",
               "Teams, or schedule:NAME, escalation:NAME and teams:A,B. Default: that of the configuration."),
    KAP_OPTION(STRINGS, recipients, "recipients", "recipients-list",
               "Users that are notified. Default: that of the configuration."),
    KAP_OPTION(STRING, recovery_action, "recoveryAction", "recovery_action",
               "close: close the alert on recovery; notes: add a note, and close it before the next outage."),
    KAP_OPTION(FLAG, details, "details", "details", "Send the event's details as the description."),
    KAP_OPTION(STRING, priority, NULL, "priority", "P1 to P5. Default: P1 for CRITICAL, P3 for WARNING, P5 for INFO."),
    KAP_ACCOUNT_OPTIONS("api-key"),
    KAP_PROPS_END,
};

const struct kap_prop kap_opsgenie_config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use this service."),
    KAP_SECRET(api_key, "api-key", "API key."),
    KAP_CONFIG(STRINGS, teams, "teams", "Teams that are notified."),
    KAP_CONFIG(STRINGS, recipients, "recipients", "Users that are notified."),
    KAP_CONFIG(STRING, url, "url", "URL of the alerts API."),
    KAP_CONFIG(STRING, recovery_action, "recovery_action",
               "close: close the alert on recovery; notes: add a note, and close it before the next outage."),
    KAP_CONFIG(BOOL, details, "details", "Send the event's details as the description."),
    KAP_CONFIG(BOOL, global, "global", "All alerts use this handler."),
    KAP_PROPS_END,
};

#undef options
#undef config

void kap_opsgenie_init(void *options)
{
    kap_props_init_strings(options, kap_opsgenie_props);
}

void kap_opsgenie_config_init(void *config, struct kap_str url)
{
    kap_props_init_strings(config, kap_opsgenie_config_props);
    ((struct kap_opsgenie_config *)config)->url = url;
    ((struct kap_opsgenie_config *)config)->recovery_action = KAP_STR("close");
}

static void init_config(void *config)
{
    kap_opsgenie_config_init(config, KAP_STR("https://api.opsgenie.com/v2/alerts"));
}

/* Returns the text in URL-safe base64 with padding (RFC 4648, section 5). */
static struct kap_str encode_base64url(struct kap_str s, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_base64url(&text, s);
    kap_base64_pad(&text, s.n);
    return kap_arena_str(arena, kap_buf_str(&text));
}

/* The dot is not in the alphabet of base64, so an alias with a suffix is never that of another event ID. */
static struct kap_str make_alias(struct kap_str id, uint32_t suffix, struct kap_arena *arena)
{
    struct kap_str alias = encode_base64url(id, arena);
    if (suffix)
        alias = kap_str(kap_arena_printf(arena, "%.*s.%08x", KAP_STR_ARG(alias), (unsigned)suffix));
    return kap_cut_key(alias, KEY_CHARS, arena);
}

static bool is_known_action(struct kap_str action)
{
    return kap_str_is(action, "close") || kap_str_is(action, "notes");
}

bool kap_opsgenie_leaves_alert_open(const void *options, const void *config)
{
    const struct kap_opsgenie_options *o = options;
    const struct kap_opsgenie_config *c = config;
    return kap_str_is(is_known_action(o->recovery_action) ? o->recovery_action : c->recovery_action, "notes");
}

/* Builds the request that closes the alert or adds a note to it. */
static enum kap_status build_recovery(const struct kap_opsgenie_options *o, const struct kap_handler_env *env,
                                      const struct kap_event *ev, struct kap_str alias, struct kap_arena *arena,
                                      struct kap_http_out *ret)
{
    const struct kap_opsgenie_config *c = env->config;
    const char *action = !env->must_close_incident && kap_opsgenie_leaves_alert_open(o, c) ? "notes" : "close";
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_member_str(j, "note", kap_cut(ev->message, NOTE_CHARS, arena));
    const struct kap_str url = kap_url_join(arena, kap_account_choose(o->account, c->api_key, c->url).url, alias);
    const char *full = kap_arena_printf(arena, "%s/%s?identifierType=alias", url.p, action);
    return kap_body_make_request(&body, arena, kap_str(full), ret);
}

/* Writes the alert's custom properties: some fixed ones, the link to the alert, and as many tags of the first series as
 * fit. */
static void write_details(struct kap_json *j, const struct kap_event *ev, struct kap_str link)
{
    kap_json_member_object(j, "details");
    if (ev->nrows)
        kap_json_member_str(j, "Kapacitor Task Name", kap_sym_str(ev->rows[0]->name));
    kap_json_member_str(j, "Level", kap_str(kap_level_name(ev->level)));
    kap_json_member_str(j, "Monitoring Tool", KAP_STR("Kapacitor"));
    if (link.n)
        kap_json_member_str(j, "Kapacitor Alert", link);
    size_t used = 0;
    for (uint32_t i = 0; ev->nrows && i < ev->rows[0]->tags->n; i++) {
        const struct kap_tag *t = &ev->rows[0]->tags->v[i];
        used += t->key->n + t->val.n;
        if (used + link.n <= DETAILS_CHARS - 200) /* Reserve 200 characters for the fixed properties above. */
            kap_json_member_str(j, t->key->s, t->val);
    }
    kap_json_object_end(j);
}

/* Returns whether the text has the form of an Atlassian ID: 8-4-4-4-12 hexadecimal digits. */
static bool is_uuid(struct kap_str s)
{
    bool good = s.n == 36;
    for (size_t i = 0; good && i < s.n; i++) {
        const bool dash = i == 8 || i == 13 || i == 18 || i == 23;
        good = dash ? s.p[i] == '-' : strchr("0123456789abcdefABCDEF", s.p[i]) != NULL;
    }
    return good;
}

/* Somebody whom the service is to notify. */
struct responder {
    /* "team", "user", "schedule" or "escalation". */
    const char *type;
    /* The name or ID. */
    struct kap_str who;
};

struct responders {
    struct responder *v;
    size_t n;
};

static void add_responder(struct responders *all, const char *type, struct kap_str who, struct kap_arena *arena)
{
    all->v = KAP_ARENA_GROW(arena, all->v, all->n);
    all->v[all->n++] = (struct responder){ type, who };
}

/* Adds the responders that one item of the teams names. A prefix selects another type, or says that several teams
 * follow, as from a template. Names that a template has left empty behind a prefix are skipped. */
static void add_team_item(struct responders *all, struct kap_str item, struct kap_arena *arena)
{
    static const struct {
        const char *prefix, *type;
        bool is_list;
    } forms[] = { { "schedule:", "schedule", false },
                  { "escalation:", "escalation", false },
                  { "teams:", "team", true } };
    size_t i = 0;
    while (i < KAP_COUNT(forms) && !kap_str_has_prefix(item, kap_str(forms[i].prefix)))
        i++;
    if (i == KAP_COUNT(forms)) {
        add_responder(all, "team", item, arena);
        return;
    }
    for (size_t start = strlen(forms[i].prefix); start < item.n;) {
        const char *comma = forms[i].is_list ? memchr(item.p + start, ',', item.n - start) : NULL;
        const size_t end = comma ? (size_t)(comma - item.p) : item.n;
        const struct kap_str who = kap_str_trim(kap_strn(item.p + start, end - start));
        if (who.n)
            add_responder(all, forms[i].type, who, arena);
        start = end + 1;
    }
}

/* Returns the handler's teams and users. Each of these two lists is taken from the configuration if the handler's
 * names nobody. */
static struct responders list_responders(const struct kap_opsgenie_options *o, const struct kap_opsgenie_config *c,
                                         struct kap_arena *arena)
{
    const struct kap_strings users = o->recipients.n ? o->recipients : c->recipients;
    struct responders all = { 0 };
    for (size_t i = 0; i < o->teams.n; i++)
        add_team_item(&all, o->teams.v[i], arena);
    const bool has_own_teams = all.n > 0;
    for (size_t i = 0; i < c->teams.n && !has_own_teams; i++)
        add_team_item(&all, c->teams.v[i], arena);
    for (size_t i = 0; i < users.n; i++)
        add_responder(&all, "user", users.v[i], arena);
    return all;
}

/* Writes the responders. A name is sent as an ID if it looks like one. */
static void write_responders(struct kap_json *j, struct responders all)
{
    if (all.n == 0)
        return;
    kap_json_member_array(j, "responders");
    for (size_t i = 0; i < all.n; i++) {
        const struct responder *r = &all.v[i];
        const char *name_key = strcmp(r->type, "user") == 0 ? "username" : "name";
        kap_json_object(j);
        kap_json_member_str(j, "type", kap_str(r->type));
        kap_json_member_str(j, is_uuid(r->who) ? "id" : name_key, r->who);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Returns the priority of an alert. An invalid one is replaced, because the service would refuse the alert. */
static struct kap_str choose_priority(struct kap_str own, enum kap_level level)
{
    static const char *const by_level[] = { "", "P5", "P3", "P1" };
    return own.n == 2 && own.p[0] == 'P' && own.p[1] >= '1' && own.p[1] <= '5' ? own : kap_str(by_level[level]);
}

/* Builds the request that creates an alert. Its description is the event's details if the option `details` or the
 * handler's own `text` calls for them, and otherwise the event's data as JSON. */
static enum kap_status build_alert(const struct kap_opsgenie_options *o, const struct kap_handler_env *env,
                                   const struct kap_event *ev, struct kap_str alias, struct kap_arena *arena,
                                   struct kap_http_out *ret)
{
    const struct kap_opsgenie_config *c = env->config;
    const struct kap_links links = kap_alert_links(env, ev, arena);
    const bool has_text = ev->group_data && !ev->has_default_details;
    const struct kap_str details = o->details || c->details || has_text ? kap_event_get_details(ev, arena)
                                                                        : KAP_STR("");
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_member_str(j, "alias", alias);
    kap_json_member_str(j, "description",
                        kap_cut(details.n ? details : kap_event_data_text(ev, arena), TEXT_CHARS, arena));
    write_details(j, ev, links.page);
    kap_json_member_str(j, "entity", kap_cut(ev->id, KEY_CHARS, arena));
    kap_json_member_str(j, "message",
                        kap_cut(kap_problem_report_make_page_title(env, ev, arena), MESSAGE_CHARS, arena));
    kap_json_member_str(j, "note", KAP_STR(""));
    kap_json_member_str(j, "priority", choose_priority(kap_str_trim(o->priority), ev->level));
    write_responders(j, list_responders(o, c, arena));
    return kap_body_make_request(&body, arena, kap_account_choose(o->account, c->api_key, c->url).url, ret);
}

enum kap_status kap_opsgenie_build(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct kap_opsgenie_options *o = options;
    const struct kap_opsgenie_config *c = env->config;
    const struct kap_str alias = make_alias(ev->id, env->key_suffix, arena);
    KAP_TRY(ev->level == KAP_LEVEL_OK ? build_recovery(o, env, ev, alias, arena, ret)
                                      : build_alert(o, env, ev, alias, arena, ret));
    ret->headers = kap_json_headers(arena, kap_arena_printf(arena, "Authorization: GenieKey %s",
                                                            kap_account_choose(o->account, c->api_key, c->url).key.p));
    return KAP_OK;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
const struct kap_handler_test kap_opsgenie_test_params[] = {
    { "teams", "teams-list", NULL },
    { "recipients", "recipients-list", NULL },
    { "recovery_action", NULL, NULL },
    { "message-type", ".level", "\"CRITICAL\"" },
    { "message", ".message", "\"test opsgenie message\"" },
    { "entity-id", ".id", "\"testEntityID\"" },
    { 0 },
};

const struct kap_handler_need kap_opsgenie_required_keys[] = {
    { "api-key", "api-key cannot be empty" },
    { 0 },
};

#define SHUTDOWN_WARNING "Opsgenie closes on 5 April 2027: use the handler jsm, for Jira Service Management"

/* Returns a warning about OpsGenie's shutdown if the configured URL is one of OpsGenie's own, and otherwise NULL. Other
 * services offer the same API. */
static const char *precheck(const void *options, const void *config)
{
    const struct kap_opsgenie_config *c = config;
    return c && c->url.n && strcasestr(c->url.p, ".opsgenie.com") ? SHUTDOWN_WARNING : NULL;
}

const struct kap_handler_type kap_handler_opsgenie2 = {
    .kind = "opsgenie2",
    .deliver = KAP_DELIVER_INCIDENT,
    .has_account_wide_keys = true,
    .leaves_incident_open = kap_opsgenie_leaves_alert_open,
    .method = "opsGenie2",
    .doc = "Creates alerts in OpsGenie, and closes them on recovery. " SHUTDOWN_WARNING ".",
    .signature = "()",
    .options_size = sizeof(struct kap_opsgenie_options),
    .init = kap_opsgenie_init,
    .props = kap_opsgenie_props,
    .section = "opsgenie2",
    .config_size = sizeof(struct kap_opsgenie_config),
    .config_init = init_config,
    .config_props = kap_opsgenie_config_props,
    .config_needs = kap_opsgenie_required_keys,
    .precheck = precheck,
    .tests = kap_opsgenie_test_params,
    .build = kap_opsgenie_build,
    .requires_message = true,
    .error_member = "message",
};
