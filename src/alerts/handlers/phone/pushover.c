/* The `pushover` handler, which sends each event as a push notification through Pushover (https://pushover.net/api).
 * The request's body is a URL-encoded form. An *emergency* is a message that sounds until a user confirms it. It gets a
 * tag, by which the alert's recovery stops it (https://pushover.net/api/receipts).
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/notify/content/escape_data.h"
#include "base/time/duration.h"
#include "base/encoding/percent.h"
#include "base/text/text.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/util.h"

#include <inttypes.h>

/* Pushover's length limits, in characters. */
enum { TEXT_CHARS = 1024, TITLE_CHARS = 250, URL_CHARS = 512, URL_TITLE_CHARS = 100 };
/* The priority of a message that sounds until it is confirmed. */
enum { EMERGENCY = 2 };

/* What is escaped in the values of an HTML message. */
static const struct kap_markup_escape html_escapes[] = { { "<", "&lt;" }, { 0 } };

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str user_key, device, title, url, url_title, sound, priority, app_token;
    bool emergency, html;
    int64_t retry_ns, expire_ns;
};

/* The [pushover] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled;
    struct kap_str token, user_key, url;
};

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(user_key, "userKey", "user-key", "User or group. Default: that of the configuration."),
    KAP_OPTION(STRING, device, "device", "device", "Devices, separated by commas. Default: all."),
    KAP_OPTION(STRING, title, "title", "title", "Title of the message."),
    KAP_OPTION(STRING, url, "URL", "url", "A link shown with the message. Default: the alert on the console."),
    KAP_OPTION(STRING, url_title, "URLTitle", "url-title", "Text of the link."),
    KAP_OPTION(STRING, sound, "sound", "sound", "Sound that is played."),
    KAP_OPTION(FLAG, emergency, "emergency", "emergency", "CRITICAL events sound until they are confirmed or end."),
    KAP_OPTION(DURATION, retry_ns, "retry", "retry", "Time between these sounds, at least 30s. Default: 1m."),
    KAP_OPTION(DURATION, expire_ns, "expire", "expire", "Duration of the repetition, at most 3h. Default: 1h."),
    KAP_OPTION(STRING, priority, NULL, "priority",
               "A text from \"-2\" to \"2\"; 2 is an emergency. Default: by the level."),
    KAP_OPTION(FLAG, html, NULL, "html", "The message has HTML tags."),
    KAP_SENSITIVE_OPTION(app_token, NULL, "app-token", "Token of the application. Default: that of the configuration."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use Pushover."),
    KAP_SECRET(token, "token", "Token of the application."),
    KAP_SECRET(user_key, "user-key", "User or group that gets the messages."),
    KAP_CONFIG(STRING, url, "url", "URL of the API."),
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
    ((struct options *)options)->retry_ns = KAP_MINUTE;
    ((struct options *)options)->expire_ns = KAP_HOUR;
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->url = KAP_STR("https://api.pushover.net/1/messages.json");
}

/* Returns Pushover's priority, from -2 (no notification) to EMERGENCY. An invalid option is ignored, because Pushover
 * would refuse the message. */
static int choose_priority(const struct options *o, enum kap_level level)
{
    static const int by_level[] = { -2, -1, 0, 1 };
    int64_t own;
    if (kap_str_to_i64(kap_str_trim(o->priority), &own) && own >= -2 && own <= EMERGENCY)
        return (int)own;
    return o->emergency && level == KAP_LEVEL_CRITICAL ? EMERGENCY : by_level[level];
}

/* Appends a field to the form, unless its value is empty. Invalid UTF-8 is replaced. */
static void add_form_field(struct kap_buf *b, const char *key, struct kap_str value)
{
    if (value.n == 0)
        return;
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_text_add_valid(&valid, value);
    kap_buf_addf(b, "%s%s=", b->n ? "&" : "", key);
    kap_url_escape(b, kap_buf_str(&valid));
}

/* Appends the emergency priority, with its repeat interval and duration in seconds, both within Pushover's limits:
 * https://pushover.net/api#priority */
static void add_emergency(struct kap_buf *b, const struct options *o)
{
    const int64_t retry = KAP_MAX(o->retry_ns / KAP_S, 30), expire = KAP_MIN(o->expire_ns / KAP_S, 10800);
    kap_buf_addf(b, "&priority=2&retry=%lld&expire=%lld", (long long)retry, (long long)expire);
}

/* Returns the tag of the emergencies that a recovery with this event stops, or NULL for a message about several alerts,
 * which the end of one must not stop. The task and the group count, because hosts may share an event ID. */
static const char *make_tag(const struct options *o, const struct kap_handler_env *env, const struct kap_event *ev,
                            struct kap_arena *arena)
{
    const struct config *c = env->config;
    const struct kap_str parts[] = {
        kap_or(o->user_key, c->user_key), o->device, ev->topic, ev->id, ev->task, ev->group
    };
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    if (env->links.is_summary)
        return NULL;
    for (size_t i = 0; i < KAP_COUNT(parts); i++)
        kap_buf_addf(&key, "%zu:%.*s", parts[i].n, KAP_STR_ARG(parts[i]));
    return kap_arena_printf(arena, "%016" PRIx64, kap_str_hash(kap_buf_str(&key)));
}

/* Puts a request before that in `out`, which stops the emergencies with this tag. A URL that does not end like
 * Pushover's is that of a gateway, whose other paths are unknown. */
static void prepend_cancellation(struct kap_http_out *out, const char *tag, struct kap_str token,
                                 struct kap_arena *arena)
{
    const struct kap_str file = KAP_STR("/messages.json");
    KAP_AUTO_BUF struct kap_buf form = { 0 };
    if (!kap_str_has_suffix(out->url, file))
        return;
    add_form_field(&form, "token", token);
    out->next_url = out->url;
    out->next_body = out->body;
    out->url = kap_str(
        kap_arena_printf(arena, "%.*s/receipts/cancel_by_tag/%s.json", (int)(out->url.n - file.n), out->url.p, tag));
    out->body = kap_arena_str(arena, kap_buf_str(&form));
}

/* Continues with the message after any response to a cancellation, whose failure must not hold up the queue. */
static bool continue_with_message(struct kap_http_out *out, long status, struct kap_str answer, struct kap_arena *arena)
{
    if (out->next_url.n == 0)
        return false;
    out->url = out->next_url;
    out->body = out->next_body;
    out->next_url = out->next_body = KAP_STR("");
    return true;
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    const struct kap_links links = kap_alert_links(env, ev, arena);
    const struct kap_str url = kap_or(o->url, links.single_url);
    const struct kap_str url_title = kap_or(o->url_title, o->url.n || !links.n ? KAP_STR("") : KAP_STR("Open"));
    const struct kap_chat_text text = kap_chat_text_make(env, ev, KAP_STYLE_PLAIN, o->html ? html_escapes : NULL,
                                                         TEXT_CHARS, arena);
    const int priority = choose_priority(o, ev->level);
    const char *tag = make_tag(o, env, ev, arena);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    add_form_field(&b, "device", o->device);
    if (o->html && !text.is_report)
        add_form_field(&b, "html", KAP_STR("1"));
    add_form_field(&b, "message", kap_cut(text.whole, TEXT_CHARS, arena));
    if (priority == EMERGENCY)
        add_emergency(&b, o);
    else
        add_form_field(&b, "priority", kap_str(kap_arena_printf(arena, "%d", priority)));
    add_form_field(&b, "sound", o->sound);
    if (tag && priority == EMERGENCY)
        add_form_field(&b, "tags", kap_str(tag));
    add_form_field(&b, "title", kap_cut(o->title, TITLE_CHARS, arena));
    add_form_field(&b, "token", kap_or(o->app_token, c->token));
    if (url.n <= URL_CHARS) /* A longer URL is omitted, because a cut one would not work. */
        add_form_field(&b, "url", url);
    add_form_field(&b, "url_title", kap_cut(url_title, URL_TITLE_CHARS, arena));
    add_form_field(&b, "user", kap_or(o->user_key, c->user_key));
    ret->url = c->url;
    ret->body = kap_arena_str(arena, kap_buf_str(&b));
    const char **headers = KAP_ARENA_ARRAY(arena, const char *, 2);
    headers[0] = "Content-Type: application/x-www-form-urlencoded";
    ret->headers = headers;
    /* The option `priority` may be a template, which has made the alert an emergency and not its recovery. */
    if (tag && ev->level == KAP_LEVEL_OK && (o->emergency || o->priority.n))
        prepend_cancellation(ret, tag, kap_or(o->app_token, c->token), arena);
    return KAP_OK;
}

/* How to treat Pushover's responses. Each rule is { HTTP status, JSON field of the response, its value, verdict,
 * seconds to pause }, and the first match applies. The status 5 stands for all of 5xx. */
static const struct kap_http_rule response_rules[] = {
    { 200, "status", "0", KAP_GIVE_UP },
    /* The monthly quota is used up. With retries, all old messages would arrive at once when it is renewed. */
    { 429, .verdict = KAP_GIVE_UP },
    { 5, .verdict = KAP_RETRY, .pause_s = 5 },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "user-key", NULL, NULL },
    { "message", ".message", "\"test pushover message\"" },
    { "device", NULL, NULL },
    { "title", NULL, NULL },
    { "url", NULL, "\"\"" },
    { "url-title", NULL, NULL },
    { "sound", NULL, NULL },
    { "level", ".level", "\"CRITICAL\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "token", "must specify token" },
    { "user-key", "must specify user key" },
    { "url", "must specify url" },
    { 0 },
};

const struct kap_handler_type kap_handler_pushover = {
    .kind = "pushover",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "pushover",
    .doc = "Sends the message of each event through Pushover.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .section = "pushover",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .amend = continue_with_message,
    .requires_message = true,
    .rules = response_rules,
    .error_member = "errors",
    .max_concurrency = 2,
};
