/* The `talk` handler, which posts each event to a webhook of the chat service Talk. That service has been shut down,
 * and the handler remains for other servers that offer its API.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"

struct options {
    char none; /* A placeholder. The handler has no options, as all settings are in the configuration. */
};

/* The [talk] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled;
    struct kap_str url, author_name;
};

static const struct kap_prop props[] = {
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use Talk."),
    KAP_SECRET(url, "url", "URL of the webhook."),
    KAP_CONFIG(STRING, author_name, "author_name", "Name that is shown as the author."),
    KAP_PROPS_END,
};

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct config *c = env->config;
    const struct kap_str message = kap_chat_text_make(env, ev, KAP_STYLE_PLAIN, NULL, SIZE_MAX, arena).whole;
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_member_str(j, "authorName", c->author_name);
    kap_json_member_str(j, "text", kap_with_plain_link(env, ev, message, SIZE_MAX, arena));
    kap_json_member_str(j, "title", ev->id);
    return kap_body_make_request(&body, arena, c->url, ret);
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "title", ".id", "\"testTitle\"" },
    { "text", ".message", "\"test talk text\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "url", "must specify url" },
    { 0 },
};

const struct kap_handler_type kap_handler_talk = {
    .kind = "talk",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "talk",
    .doc = "Posts the message of each event to a Talk topic.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .props = props,
    .section = "talk",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .discontinued_warning = "Talk has ended; only a server of your own with its API will get the alerts",
};
