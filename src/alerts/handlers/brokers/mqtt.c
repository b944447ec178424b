/* The `mqtt` handler, which publishes the message of each event to an MQTT broker. This file has the options, and
 * prepares the broker's address and the topic. mqtt_clients.c keeps the connections, and mqtt_session.c implements the
 * protocol.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event a thread of the dispatcher calls send_event(), which may block. Its result is a verdict: sent, retry
 * later, or give up. */
#include "alerts/notify/spec.h"
#include "base/network/address.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "base/text/text.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/brokers/mqtt_clients.h"
#include "alerts/handlers/util.h"
#include "base/network/url.h"

/* Time limit for connecting, and for each message. */
#define TIMEOUT_NS (10 * KAP_S)

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str broker, topic;
    int64_t qos;
    bool retained;
};

/* One [[mqtt]] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, is_default, insecure_skip_verify;
    struct kap_str name, url, client_id, username, password, ssl_ca, ssl_cert, ssl_key;
};

static enum kap_status read_args(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    struct options *o = options;
    return kap_arg_text(&o->topic, arena, args, nargs, 0, "mqtt", err);
}

/* The names of the quality-of-service levels 0 to 2. */
static const char *const qos_names[] = { "at-most-once", "at-least-once", "exactly-once" };

/* Reads the option `qos` of a handler definition if it is given as a name. Returns KAP_ENOTFOUND for all else,
 * including a number, which is then read through the table `props`. */
static enum kap_status read_option(void *options, struct kap_arena *arena, const char *key, const struct json_t *value,
                                   struct kap_error *err)
{
    const char *name = strcasecmp(key, "qos") == 0 ? json_string_value(value) : NULL;
    if (!name)
        return KAP_ENOTFOUND;
    for (size_t i = 0; i < KAP_COUNT(qos_names); i++) {
        if (strcmp(name, qos_names[i]) != 0)
            continue;
        ((struct options *)options)->qos = (int64_t)i;
        return KAP_OK;
    }
    return kap_fail(err, KAP_EINVAL, "unknown 'qos' \"%s\": at-most-once, at-least-once, exactly-once, or 0 to 2",
                    name);
}

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, broker, "brokerName", "broker-name", "Broker. Default: the default one."),
    KAP_TEMPLATE(STRING, topic, "topic", "topic",
                 "MQTT topic; a template. In a script it replaces the argument of mqtt()."),
    KAP_OPTION(INT, qos, "qos", "qos", "Quality of service: 0, 1 or 2."),
    KAP_OPTION(BOOL, retained, "retained", "retained",
               "Let the broker keep the message for new subscribers (retained)."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use this broker."),
    KAP_CONFIG(STRING, name, "name", "Name of the broker in scripts."),
    KAP_CONFIG(BOOL, is_default, "default", "Use it where a script names none."),
    KAP_CONFIG(
        STRING, url, "url",
        "URL: tcp://host:1883, ssl://host:8883, ws://host/path or wss://host/path. A login in it is percent-encoded."),
    KAP_CONFIG(STRING, client_id, "client-id", "Client ID. Default: the name. All members use the same one."),
    KAP_CONFIG(STRING, username, "username", "User name."),
    KAP_SECRET(password, "password", "Password."),
    KAP_CONFIG_TLS,
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->name = KAP_STR("default");
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const struct options *o = options;
    if (o->topic.n == 0)
        return kap_fail(err, KAP_EINVAL, "missing MQTT topic");
    if (o->qos < 0 || o->qos > 2)
        return kap_fail(err, KAP_EINVAL, "invalid MQTT QoS level %lld", (long long)o->qos);
    return kap_templates_check(o, props, err);
}

/* --- Sending --- */

/* The parts of a broker's URL. */
struct address {
    const char *host_port;
    const char *username, *password; /* The login in the URL, or NULL if it has none. */
    bool uses_tls, uses_websocket;
    struct kap_str path; /* The path for a WebSocket, such as "/mqtt". */
};

/* Parses a URL like "tcp://user:password@host:port/" into `a`. The scheme selects the transport and the default port.
 * Returns false if the URL is invalid. */
static bool parse_url(struct kap_str text, struct kap_arena *arena, struct address *a)
{
    const struct kap_url url = kap_url_split_at_slash(kap_str_trim(text));
    static const struct {
        const char *name;
        int port;
        bool tls, websocket;
    } schemes[] = { { "tcp", 1883 },           { "mqtt", 1883 },        { "ssl", 8883, true },
                    { "tls", 8883, true },     { "mqtts", 8883, true }, { "ws", 80, false, true },
                    { "wss", 443, true, true } };
    size_t i = 0;
    while (i < KAP_COUNT(schemes) && !kap_str_is_nocase(url.scheme, schemes[i].name))
        i++;
    if (i == KAP_COUNT(schemes))
        return false;
    const struct kap_address given = kap_address_split(url.address);
    const int port = given.has_port ? kap_address_read_port(url.address) : schemes[i].port;
    *a = (struct address){ .host_port = kap_arena_printf(arena, KAP_HOST_FORMAT ":%d", KAP_HOST_ARG(given.name), port),
                           .username = url.login.n ? kap_percent_decode(arena, url.user, 0).p : NULL,
                           .password = url.login.n ? kap_percent_decode(arena, url.password, 0).p : NULL,
                           .uses_tls = schemes[i].tls,
                           .uses_websocket = schemes[i].websocket,
                           .path = kap_or(url.rest, KAP_STR("/")) };
    return given.name.n && !kap_host_needs_brackets(given.host) && port > 0;
}

#define BAD_URL "the url must be tcp://host:port, ssl://host:port, ws://host:port/path or wss://host:port/path"

/* Returns a warning if the configured URL is invalid, and otherwise NULL. */
static const char *precheck(const void *options, const void *config)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct address address;
    return !config || parse_url(((const struct config *)config)->url, arena, &address) ? NULL : BAD_URL;
}

/* Returns whether a topic name may contain the code point. Wildcards, control characters and Unicode noncharacters are
 * not allowed (MQTT 3.1.1, sections 1.5.3 and 4.7.1). */
static bool is_topic_character(uint32_t c)
{
    const bool is_control = c < 0x20 || (c >= 0x7f && c <= 0x9f);
    const bool is_noncharacter = (c >= 0xfdd0 && c <= 0xfdef) || (c & 0xfffe) == 0xfffe;
    return c != '+' && c != '#' && !is_control && !is_noncharacter;
}

/* Returns the rendered topic as valid UTF-8, with forbidden characters replaced by '_'. A tag in the template may
 * contain any character. */
static struct kap_str sanitize_topic(struct kap_str rendered, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 }, topic = { 0 };
    kap_text_add_valid(&valid, rendered);
    for (size_t i = 0, n; i < valid.n; i += n) {
        uint32_t c = 0;
        n = kap_utf8_decode(valid.p + i, valid.n - i, &c);
        n = KAP_MAX(n, (size_t)1);
        kap_buf_add(&topic, is_topic_character(c) ? kap_strn(valid.p + i, n) : KAP_STR("_"));
    }
    return kap_arena_str(arena, kap_buf_str(&topic));
}

/* Returns the connection settings for a section and its parsed URL. The section's user name takes precedence over one
 * in the URL. */
static struct kap_mqtt_broker make_broker(const struct config *c, const struct address *a,
                                          const struct kap_handler_env *env)
{
    const struct kap_channel_options channel = {
        .address = a->host_port,
        .uses_tls = a->uses_tls,
        .is_http = a->uses_websocket,
        .ca_file = c->ssl_ca.n ? c->ssl_ca.p : NULL,
        .cert_file = c->ssl_cert.n ? c->ssl_cert.p : NULL,
        .key_file = c->ssl_key.n ? c->ssl_key.p : NULL,
        .skip_verify = c->insecure_skip_verify,
        .timeout_ns = TIMEOUT_NS,
        .cancel = env->is_stopping,
    };
    return (struct kap_mqtt_broker){ .channel = channel,
                                     .path = a->path,
                                     .client_id = kap_or(c->client_id, c->name).p,
                                     .username = c->username.n ? c->username.p : a->username,
                                     .password = c->username.n ? c->password.p : a->password };
}

static enum kap_verdict send_event(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str topic;
    struct address address;
    kap_record_content(env, ev->message);
    if (!parse_url(c->url, arena, &address)) {
        kap_fail(err, KAP_EINVAL, "mqtt: %s", BAD_URL);
        return KAP_GIVE_UP;
    }
    if (kap_event_render("topic", o->topic, ev, env, arena, &topic, err) != KAP_OK)
        return KAP_GIVE_UP;
    const struct kap_mqtt_broker broker = make_broker(c, &address, env);
    const struct kap_mqtt_message msg = {
        .topic = sanitize_topic(topic, arena), .text = ev->message, .qos = (int)o->qos, .retained = o->retained
    };
    return kap_mqtt_send(&broker, &msg, env, err);
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "broker-name", NULL, NULL },       { "topic", NULL, "\"\"" },  { "message", ".message", "\"test MQTT message\"" },
    { "qos", NULL, "\"at-most-once\"" }, { "retained", NULL, NULL }, { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "name", "must specify a name for the mqtt broker" },
    { "url", "must specify a url for mqtt service" },
    { 0 },
};

const struct kap_handler_type kap_handler_mqtt = {
    .kind = "mqtt",
    .method = "mqtt",
    .shown = "MQTTHandler",
    .doc = "Publishes the message of each event to an MQTT broker.",
    .signature = "(topic string)",
    .options_size = sizeof(struct options),
    .init = init_options,
    .args = read_args,
    .props = props,
    .option = read_option,
    .check = check_options,
    .inline_error_prefix = "failed to create MQTT handler",
    .precheck = precheck,
    .section = "mqtt",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .config_many = true,
    .config_name = "name",
    .config_name_offset = offsetof(struct options, broker),
    .send = send_event,
};
