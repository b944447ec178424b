/* The `sensu` handler, which sends each event as a check result in JSON to the TCP socket of a Sensu client. Each event
 * has its own connection.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event a thread of the dispatcher calls send_event(), which may block. Its result is a verdict: sent, retry
 * later, or give up. */
#include "base/time/duration.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/transport/net.h"
#include "alerts/handlers/util.h"

/* How long to wait for a response. A Sensu client responds "ok" or "invalid" at once, but a compatible server may not
 * respond at all. */
#define RESPONSE_WAIT_NS (250 * KAP_MS)

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str source;
    struct kap_strings handlers;
    struct kap_pairs metadata;
};

/* The [sensu] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled;
    struct kap_str addr, source;
    struct kap_strings handlers;
};

static const struct kap_prop props[] = {
    KAP_TEMPLATE(STRING, source, "source", "source", "Source; a template. Default: that of the configuration."),
    KAP_OPTION(STRINGS, handlers, "handlers", "handlers", "Sensu's handlers. Default: that of the configuration."),
    KAP_TEMPLATE_PAIRS(metadata, "metadata", "metadata", "Adds a member to the result; texts are templates."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use Sensu."),
    KAP_CONFIG(STRING, addr, "addr", "Address of the client's socket."),
    KAP_CONFIG(STRING, source, "source", "Default source."),
    KAP_CONFIG(STRINGS, handlers, "handlers", "Default handlers."),
    KAP_PROPS_END,
};

/* Reads the map `metadata` of a handler definition. Returns KAP_ENOTFOUND for all else. */
static enum kap_status read_option(void *options, struct kap_arena *arena, const char *key, const struct json_t *value,
                                   struct kap_error *err)
{
    if (strcasecmp(key, "metadata") != 0 || !json_is_object(value))
        return KAP_ENOTFOUND;
    return kap_pairs_add_object(&((struct options *)options)->metadata, arena, value);
}

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->source = KAP_STR("Kapacitor");
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    return kap_templates_check(options, props, err);
}

/* Returns a copy of the text that is valid as the name of a check or source. Sensu allows only letters, digits and
 * "_.-", so other characters become '_'. The usual event ID, like "cpu:host=a", has such characters. */
static struct kap_str sanitize_name(struct kap_str s, struct kap_arena *arena)
{
    char *name = kap_arena_strdup(arena, kap_arena_str(arena, s).p);
    for (char *p = name; *p; p++)
        if (!((*p >= '0' && *p <= '9') || ((*p | 0x20) >= 'a' && (*p | 0x20) <= 'z') || strchr("_.-", *p)))
            *p = '_';
    return kap_str(name);
}

/* Returns whether write_result() writes this key itself, so that metadata must not use it. */
static bool is_reserved_key(const char *key)
{
    static const char *const reserved[] = { "name", "source", "output", "status", "handlers" };
    for (size_t i = 0; i < KAP_COUNT(reserved); i++)
        if (strcmp(key, reserved[i]) == 0)
            return true;
    return false;
}

/* Writes the check result. The event ID is the check's name, and the level selects its status. */
static enum kap_status write_result(const struct kap_rendering *r, const struct options *o, const struct config *c,
                                    struct kap_str source)
{
    static const int64_t statuses[] = { 0, 0, 1, 2 };
    const struct kap_strings handlers = o->handlers.n ? o->handlers : c->handlers;
    struct kap_json *j = r->j;
    struct kap_pairs metadata = { KAP_ARENA_ARRAY(r->arena, struct kap_pair, o->metadata.n + 1), .n = 0 };
    kap_json_object(j);
    if (handlers.n) {
        kap_json_texts(j, "handlers", handlers);
    } else {
        kap_json_member_null(j, "handlers");
    }
    for (size_t i = 0; i < o->metadata.n; i++)
        if (!is_reserved_key(o->metadata.v[i].key.p))
            metadata.v[metadata.n++] = o->metadata.v[i];
    KAP_TRY(kap_render_pairs(r, &metadata));
    const struct kap_links links = kap_alert_links(r->env, r->ev, r->arena);
    if (links.n)
        kap_json_member_str(j, "kapacitor_alert", links.page);
    kap_json_member_str(j, "name", sanitize_name(r->ev->id, r->arena));
    kap_json_member_str(j, "output", r->ev->message);
    kap_json_member_str(j, "source", sanitize_name(kap_or(source, c->source), r->arena));
    kap_json_member_i64(j, "status", statuses[r->ev->level]);
    kap_json_object_end(j);
    return KAP_OK;
}

static enum kap_verdict send_event(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str source;
    if (kap_event_render("source", o->source, ev, env, arena, &source, err) != KAP_OK)
        return KAP_GIVE_UP;
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_json j;
    kap_json_init(&j, &body, false);
    if (write_result(&(struct kap_rendering){ &j, ev, env, arena, err }, o, c, source) != KAP_OK)
        return KAP_GIVE_UP;
    kap_buf_addc(&body, '\n');
    kap_record_content(env, kap_buf_str(&body));
    KAP_AUTO_BUF struct kap_buf response = { .max = 512 };
    const struct kap_tcp_call call = { env, c->addr, kap_buf_str(&body), 10 * KAP_S, RESPONSE_WAIT_NS };
    switch (kap_tcp_exchange(&call, &response, err)) {
    case KAP_OK:
        if (!kap_str_has_prefix(kap_buf_str(&response), KAP_STR("invalid")))
            return KAP_SENT;
        kap_fail(err, KAP_EINVAL, "sensu answered: %s", response.p);
        return KAP_GIVE_UP;
    case KAP_EINVAL: return KAP_GIVE_UP;
    default: return KAP_RETRY;
    }
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "name", ".id", "\"testName\"" },
    { "source", NULL, "\"Kapacitor\"" },
    { "output", ".message", "\"testOutput\"" },
    { "handlers", NULL, "[]" },
    { "metadata", NULL, "{}" },
    { "level", ".level", "\"CRITICAL\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "addr", "must specify client address" },
    { 0 },
};

const struct kap_handler_type kap_handler_sensu = {
    .kind = "sensu",
    .deliver = KAP_DELIVER_INCIDENT,
    .method = "sensu",
    .doc = "Sends each event as a check result to the socket of a Sensu client.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .option = read_option,
    .check = check_options,
    .inline_error_prefix = "failed to create sensu alert handler",
    .section = "sensu",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .send = send_event,
};
