/* The `ntfy` handler, which publishes each event as a push notification to a topic of an ntfy server
 * (https://docs.ntfy.sh/publish/#publish-as-json). The server limits the size of the whole request, so the message is
 * shortened until the request fits.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"
#include "base/network/url.h"
#include "base/text/text.h"

/* The limits of ntfy. A message of 4,096 bytes would become an attachment, which a server rejects by default, and a
 * request of 8,192 bytes is rejected. BUTTONS is the maximum number of action buttons. */
enum { TEXT_BYTES = 4095, REQUEST_BYTES = 8191, TITLE_CHARS = 250, BUTTONS = 3 };
enum { MIN_TEXT_BYTES = 1024 }; /* Links are dropped before the message is cut below this size. */

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str topic, title, click;
    struct kap_strings tags;
    int64_t priority;
};

/* The [ntfy] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global, state_changes_only, insecure_skip_verify;
    struct kap_str url, topic, token, username, password;
};

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(topic, "topic", "topic", "Topic to publish to. Default: that of the configuration."),
    KAP_OPTION(STRING, title, "title", "title",
               "Title of the notification. Default: the first line of a single alert's default text, else the "
               "name of the incident or the event ID."),
    KAP_OPTION(STRING, click, "click", "click",
               "URL that is opened when the notification is tapped. Default: the alert on the console."),
    KAP_OPTION(STRINGS, tags, "tags", "tags", "Tags and emoji codes. Default: one for the level."),
    KAP_OPTION(INT, priority, "priority", "priority", "1 (lowest) to 5; by the level when 0."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use ntfy."),
    KAP_CONFIG(STRING, url, "url", "URL of the server."),
    KAP_SENSITIVE_CONFIG(topic, "topic", "Default topic."),
    KAP_SECRET(token, "token", "Access token."),
    KAP_CONFIG(STRING, username, "username", "User, instead of a token."),
    KAP_SECRET(password, "password", "Password."),
    KAP_CONFIG_GLOBAL,
    KAP_CONFIG_INSECURE,
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->url = KAP_STR("https://ntfy.sh");
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const int64_t priority = ((const struct options *)options)->priority;
    return priority < 0 || priority > 5
               ? KAP_FAIL_AT_KEY(err, "options/priority", "ntfy: priority must be 1 to 5, not %lld",
                                 (long long)priority)
               : KAP_OK;
}

/* Returns the URL without its path, and sets an empty `topic` to that path. ntfy always runs at the root of its host,
 * so a path means that the URL was copied together with its topic. */
static struct kap_str split_server_url(struct kap_str url, struct kap_str *topic)
{
    const struct kap_str rest = kap_url_split_at_slash(url).rest;
    struct kap_str path = rest.n ? kap_strn(rest.p + 1, rest.n - 1) : rest;
    while (path.n && path.p[path.n - 1] == '/')
        path.n--;
    if (path.n == 0)
        return url;
    *topic = kap_or(*topic, path);
    return kap_strn(url.p, url.n - rest.n);
}

/* Writes the links as buttons (https://docs.ntfy.sh/publish/#action-buttons). The first link, to the alert, needs none,
 * because tapping the notification opens it. The action links (acknowledge, silence) are posted by the phone itself,
 * without a browser. */
static void write_buttons(struct kap_json *j, const struct kap_links *links)
{
    if (links->n < 2)
        return;
    kap_json_member_array(j, "actions");
    for (size_t i = 1; i < KAP_MIN(links->n, (size_t)BUTTONS + 1); i++) {
        const bool is_action = i <= links->nactions;
        kap_json_object(j);
        kap_json_member_str(j, "action", is_action ? KAP_STR("http") : KAP_STR("view"));
        kap_json_member_str(j, "label", links->all[i].text);
        kap_json_member_str(j, "url", links->all[i].url);
        if (is_action)
            kap_json_member_str(j, "method", KAP_STR("POST"));
        kap_json_member_bool(j, "clear", is_action);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* The content of one request. `click` is the URL that a tap on the notification opens. */
struct notification {
    struct kap_str topic, title, message, click;
    struct kap_strings tags;
    int64_t priority;
    struct kap_links links;
};

static void write_notification(struct kap_json *j, const struct notification *n)
{
    kap_json_member_str(j, "topic", n->topic);
    kap_json_member_str(j, "title", n->title);
    kap_json_member_str(j, "message", n->message);
    kap_json_member_i64(j, "priority", n->priority);
    kap_json_texts(j, "tags", n->tags);
    if (n->click.n)
        kap_json_member_str(j, "click", n->click);
    write_buttons(j, &n->links);
}

/* Sets the notification's message to `message` cut to `bytes`, and returns whether the whole request is then small
 * enough. */
static bool try_message_size(struct notification *n, struct kap_str message, size_t bytes, struct kap_arena *arena)
{
    KAP_AUTO_BODY struct kap_body body;
    n->message = kap_cut_bytes(message, bytes, arena);
    write_notification(kap_body_begin(&body), n);
    return body.text.n + strlen("}\n") <= REQUEST_BYTES;
}

/* Sets the notification's message to the longest prefix of `given` with which the request fits. If less than
 * MIN_TEXT_BYTES would remain, it first drops the `click` URL and then the buttons. The length is found by binary
 * search, because a byte takes up to six bytes in JSON. */
static void fit_message(struct notification *n, struct kap_str given, struct kap_arena *arena)
{
    /* Invalid UTF-8 is replaced first, because ntfy counts three bytes for each invalid one. */
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_text_add_valid(&valid, kap_utf8_cut(given, 2 * (size_t)TEXT_BYTES));
    const struct kap_str message = kap_arena_str(arena, kap_buf_str(&valid));
    if (try_message_size(n, message, TEXT_BYTES, arena))
        return;
    if (!try_message_size(n, message, MIN_TEXT_BYTES, arena))
        n->click = KAP_STR("");
    if (!try_message_size(n, message, MIN_TEXT_BYTES, arena))
        n->links.n = 0;
    size_t low = strlen(KAP_ELLIPSIS), high = TEXT_BYTES;
    while (low < high) {
        const size_t middle = (low + high + 1) / 2;
        if (try_message_size(n, message, middle, arena))
            low = middle;
        else
            high = middle - 1;
    }
    n->message = kap_cut_bytes(message, low, arena);
}

/* Builds the request. If the text is the generated default and the option `title` is not set, its first line becomes
 * the title. */
static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    static const int64_t priorities[] = { 3, 2, 4, 5 };
    static const char *const emoji[] = { "white_check_mark", "information_source", "warning", "rotating_light" };
    const struct options *o = options;
    const struct config *c = env->config;
    struct kap_str by_level = kap_str(emoji[ev->level]);
    const struct kap_chat_text text = kap_chat_text_make(env, ev, KAP_STYLE_PLAIN, NULL, TEXT_BYTES, arena);
    const bool is_split = text.is_report && o->title.n == 0 && env->links.nevents <= 1 && text.title.n <= TITLE_CHARS;
    const struct kap_str title = is_split ? text.title : kap_or(o->title, kap_or(env->links.title, ev->id));
    struct notification n = { .topic = kap_or(o->topic, c->topic),
                              .title = kap_cut(title, TITLE_CHARS, arena),
                              .tags = o->tags.n ? o->tags : (struct kap_strings){ &by_level, 1 },
                              .priority = o->priority ? o->priority : priorities[ev->level] };
    const struct kap_str server = split_server_url(c->url, &n.topic);
    if (n.topic.n == 0)
        return kap_fail(err, KAP_EINVAL, "ntfy: no topic is given");
    n.links = kap_alert_links(env, ev, arena);
    n.click = kap_or(o->click, n.links.page);
    fit_message(&n, is_split ? text.body : text.whole, arena);
    KAP_AUTO_BODY struct kap_body body;
    write_notification(kap_body_begin(&body), &n);
    KAP_TRY(kap_body_make_request(&body, arena, server, ret));
    if (c->token.n)
        ret->headers = kap_json_headers(arena, kap_arena_printf(arena, "Authorization: Bearer %s", c->token.p));
    ret->username = c->token.n ? NULL : c->username.p;
    ret->password = c->password.p;
    ret->skip_verify = c->insecure_skip_verify;
    return KAP_OK;
}

/* Retries on HTTP 429 (too many requests) after 5 s. The error code 42908 means that the daily quota is used up, so its
 * pause is 900 s. */
static const struct kap_http_rule response_rules[] = {
    { 429, "code", "42908", KAP_RETRY, 900 },
    { 429, .verdict = KAP_RETRY, .pause_s = 5 },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "topic", NULL, NULL },
    { "title", NULL, "\"test\"" },
    { "message", ".message", "\"test ntfy message\"" },
    { "level", ".level", "\"CRITICAL\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "url", "must specify url" },
    { 0 },
};

const struct kap_handler_type kap_handler_ntfy = {
    .kind = "ntfy",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "ntfy",
    .doc = "Publishes the message of each event to a topic of ntfy.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .check = check_options,
    .section = "ntfy",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .rules = response_rules,
    .error_member = "error",
};
