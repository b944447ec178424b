/* Defines two sections of kapacitor.conf, each with its defaults, validation and keys. [[influxdb]] describes an
 * InfluxDB that tasks query and write to, and whose new points the server subscribes to. [influxdb-queue] configures
 * the disk queues for points that an InfluxDB does not accept yet. Their structs are in config/config.h. */
#include "config/section.h"

#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/numbers/size.h"
#include "base/time/duration.h"

#include <ctype.h>

static struct kap_str default_urls[] = { { "http://localhost:8086", 21 } };
static struct kap_str autogen[] = { { "autogen", 7 } };

/* The default of excluded-subscriptions: the database of the server's own statistics. */
static struct kap_config_pair default_exclusions[] = {
    { .key = { "_kapacitor", 10 }, .value = { "", 0 }, .values = { autogen, 1 } }
};

static void influxdb_init(void *config)
{
    *(struct kap_config_influxdb *)config = (struct kap_config_influxdb){
        .enabled = true,
        .name = KAP_STR("default"),
        .urls = { default_urls, 1 },
        .username = KAP_STR(""),
        .password = KAP_STR(""),
        .token = KAP_STR(""),
        .ssl_ca = KAP_STR(""),
        .ssl_cert = KAP_STR(""),
        .ssl_key = KAP_STR(""),
        .startup_timeout_ns = 5 * KAP_MINUTE,
        .compression = KAP_STR("gzip"),
        .subscription_protocol = KAP_STR("http"),
        .subscription_mode = KAP_STR("cluster"),
        .subscription_path = KAP_STR(""),
        .excluded_subscriptions = { default_exclusions, 1, 1 },
        .kapacitor_hostname = KAP_STR(""),
        .udp_bind = KAP_STR(""),
        .udp_buffer = 1000,
        .subscriptions_sync_interval_ns = KAP_MINUTE,
        .queue = true,
        .queue_max_size = KAP_STR("10g"),
        .queue_max_age_ns = 7 * 24 * KAP_HOUR,
    };
}

/* Adds one entry of the table `subscriptions`. `args` has a database and its list of retention policies. */
static enum kap_status add_subscription(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                        struct kap_error *err)
{
    return kap_config_add_pair(&((struct kap_config_influxdb *)config)->subscriptions, arena, args, nargs, true, err);
}

/* Adds one entry of the table `excluded-subscriptions`. The first entry replaces the default. */
static enum kap_status add_exclusion(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                     struct kap_error *err)
{
    struct kap_config_pairs *pairs = &((struct kap_config_influxdb *)config)->excluded_subscriptions;
    if (pairs->v == default_exclusions)
        *pairs = (struct kap_config_pairs){ 0 };
    return kap_config_add_pair(pairs, arena, args, nargs, true, err);
}
/* Returns whether `s` is a valid name of an [[influxdb]] element. It may have letters, digits, '.', '-', '_' and any
 * non-ASCII characters. */
static bool is_valid_name(struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++) {
        const unsigned char c = (unsigned char)s.p[i];
        if (c < 0x80 && !isalnum(c) && c != '.' && c != '-' && c != '_')
            return false;
    }
    return true;
}

/* Returns whether `s` is in the NULL-terminated list `words`. */
static bool is_one_of(struct kap_str s, const char *const *words)
{
    while (*words && !kap_str_is(s, *words))
        words++;
    return *words != NULL;
}

static enum kap_status check_influxdb(const void *config, struct kap_error *err)
{
    static const char *const protocols[] = { "http", "https", "udp", "", NULL };
    static const char *const modes[] = { "cluster", "server", NULL };
    static const char *const compressions[] = { "gzip", "none", "", NULL };
    const struct kap_config_influxdb *c = config;
    if (c->name.n == 0)
        return kap_fail(err, KAP_EINVAL, "influxdb cluster must be given a name");
    if (!is_valid_name(c->name))
        return kap_fail(err, KAP_EINVAL,
                        "influxdb cluster name must contain only numbers, letters or '.', '-', and '_' characters");
    if (c->urls.n == 0)
        return kap_fail(err, KAP_EINVAL, "must specify at least one InfluxDB URL");
    for (size_t i = 0; i < c->urls.n; i++)
        if (!kap_url_is_http(c->urls.v[i]))
            return kap_fail(err, KAP_EINVAL,
                            "Unsupported protocol scheme: %.*s, your address must start with http:// or https://",
                            KAP_STR_ARG(c->urls.v[i]));
    if (!is_one_of(c->subscription_protocol, protocols))
        return kap_fail(err, KAP_EINVAL,
                        "invalid subscription protocol, must be one of 'udp', 'http' or 'https', got \"%.*s\"",
                        KAP_STR_ARG(c->subscription_protocol));
    if (!is_one_of(c->subscription_mode, modes))
        return kap_fail(err, KAP_EINVAL, "unknown subscription mode \"%.*s\"", KAP_STR_ARG(c->subscription_mode));
    if (!is_one_of(c->compression, compressions))
        return kap_fail(err, KAP_EINVAL, "Invalid compression, must be one of 'gzip' or 'none', got %.*s",
                        KAP_STR_ARG(c->compression));
    uint64_t bytes;
    if (!kap_size_parse(c->queue_max_size, &bytes))
        return kap_fail(err, KAP_EINVAL, "queue-max-size must be a size such as \"10g\" or \"512m\", got \"%.*s\"",
                        KAP_STR_ARG(c->queue_max_size));
    if ((c->ssl_cert.n > 0) != (c->ssl_key.n > 0))
        return kap_fail(err, KAP_EINVAL, "Must provide both key and cert files: only %s file provided.",
                        c->ssl_cert.n ? "cert" : "key");
    return KAP_OK;
}

/* Shorthands for KEY() and SET() of config/section.h. */
#define INFLUXDB(k, member, option, text) KEY(k, struct kap_config_influxdb, member, option, text)
#define INFLUXDB_SET(k, member, option, value, text) SET(k, struct kap_config_influxdb, member, option, value, text)
static const struct kap_prop influxdb_props[] = {
    INFLUXDB_SET(BOOL, enabled, "enabled", "true", "Use this InfluxDB."),
    INFLUXDB_SET(STRING, name, "name", "\"localhost\"", "Name of this InfluxDB in scripts."),
    INFLUXDB_SET(BOOL, is_default, "default", "true", "Use this InfluxDB where a script names none."),
    INFLUXDB_SET(STRINGS, urls, "urls", "[\"http://localhost:8086\"]",
                 "URLs of this InfluxDB. When one does not answer, the next one is used."),
    INFLUXDB(STRING, username, "username", "User name."),
    SECRET(STRING, struct kap_config_influxdb, password, "password", "Password."),
    SECRET(STRING, struct kap_config_influxdb, token, "token", "Token of InfluxDB 2, instead of user and password."),
    INFLUXDB(BOOL, http_shared_secret, "http-shared-secret",
             "Authenticate with JSON web tokens that are signed with shared-secret of [http]."),
    KAP_PROP_PATH(STRING, struct kap_config_influxdb, ssl_ca, "ssl-ca",
                  "PEM file of the certificate authorities to trust."),
    KAP_PROP_PATH(STRING, struct kap_config_influxdb, ssl_cert, "ssl-cert", "PEM file of the client certificate."),
    KAP_PROP_PATH(STRING, struct kap_config_influxdb, ssl_key, "ssl-key",
                  "PEM file of the private key of that certificate."),
    INFLUXDB(BOOL, insecure_skip_verify, "insecure-skip-verify", "Do not verify the certificate of the server."),
    INFLUXDB(DURATION, timeout_ns, "timeout",
             "Time limit of a request. 0: 30 s for writes. A query then fails after a minute without a response, or "
             "after its interval if that is longer."),
    INFLUXDB(DURATION, startup_timeout_ns, "startup-timeout",
             "Not used: the server starts without InfluxDB and keeps trying to reach it."),
    INFLUXDB(STRING, compression, "compression", "Compression of writes: \"gzip\" or \"none\"."),
    INFLUXDB(BOOL, disable_subscriptions, "disable-subscriptions", "Do not subscribe to this InfluxDB."),
    INFLUXDB(STRING, subscription_protocol, "subscription-protocol",
             "Protocol of subscriptions: \"http\", \"https\" or \"udp\"."),
    INFLUXDB(STRING, subscription_mode, "subscription-mode",
             "\"cluster\": one member manages the subscriptions of all. \"server\": each member manages its own."),
    INFLUXDB(STRING, subscription_path, "subscription-path", "Prefix of the path in the URL of subscriptions."),
    TABLE("subscriptions", add_subscription,
          "Databases and retention policies to subscribe to: { telegraf = [\"autogen\"] }. Default: all."),
    TABLE("excluded-subscriptions", add_exclusion,
          "Databases and retention policies not to subscribe to. Default: { _kapacitor = [\"autogen\"] }."),
    INFLUXDB(STRING, kapacitor_hostname, "kapacitor-hostname",
             "Host to which InfluxDB sends data. Default: advertise-address of [http], then hostname. An InfluxDB on "
             "another machine gets an IP address in place of localhost."),
    INFLUXDB(INT, http_port, "http-port", "Port to which InfluxDB sends data. 0: the port of [http]."),
    INFLUXDB(STRING, udp_bind, "udp-bind",
             "IP address that receives subscriptions by UDP. Default: all addresses of this machine."),
    INFLUXDB(INT, udp_buffer, "udp-buffer", "Number of packets of a UDP subscription that may wait for processing."),
    INFLUXDB(INT, udp_read_buffer, "udp-read-buffer",
             "Size of the UDP socket's receive buffer, in bytes. 0: the default of the system."),
    INFLUXDB(DURATION, subscriptions_sync_interval_ns, "subscriptions-sync-interval",
             "Time between two checks for new databases."),
    INFLUXDB(BOOL, queue, "queue", "Queue points on disk while this InfluxDB does not accept them."),
    INFLUXDB(STRING, queue_max_size, "queue-max-size",
             "Size limit of this queue, such as \"10g\". \"0\": the free disk space."),
    INFLUXDB(DURATION, queue_max_age_ns, "queue-max-age",
             "Points that are older than this are dropped from the queue. 0: never."),
    END,
};
const struct kap_section kap_influxdb_section = {
    .name = "influxdb",
    .doc = "An InfluxDB that tasks query and write to, and that sends new data to this server.",
    .page = "guides/influxdb.md",
    .size = sizeof(struct kap_config_influxdb),
    .init = influxdb_init,
    .props = influxdb_props,
    .is_repeatable = true,
    .has_default = true,
    .element_key = "name",
    .is_overridable = true,
    .check = check_influxdb,
};

/* --- [influxdb-queue] --- */

static void influxdb_queue_init(void *config)
{
    *(struct kap_config_influxdb_queue *)config = (struct kap_config_influxdb_queue){ .dir = KAP_STR(""),
                                                                                      .min_free = KAP_STR("1g") };
}
static enum kap_status check_influxdb_queue(const void *config, struct kap_error *err)
{
    const struct kap_config_influxdb_queue *c = config;
    uint64_t bytes;
    if (!kap_size_parse(c->min_free, &bytes))
        return kap_fail(err, KAP_EINVAL, "min-free must be a size such as \"1g\" or \"512m\", got \"%.*s\"",
                        KAP_STR_ARG(c->min_free));
    return KAP_OK;
}
static const struct kap_prop influxdb_queue_props[] = {
    KEY(STRING, struct kap_config_influxdb_queue, dir, "dir",
        "Directory of the queues. Default: influxdb-queue in data_dir."),
    KEY(STRING, struct kap_config_influxdb_queue, min_free, "min-free",
        "Disk space that the queues leave free, such as \"1g\"."),
    END,
};
const struct kap_section kap_influxdb_queue_section = {
    .name = "influxdb-queue",
    .doc = "Queues on disk for points that an InfluxDB does not accept yet.",
    .page = "guides/influxdb.md",
    .size = sizeof(struct kap_config_influxdb_queue),
    .init = influxdb_queue_init,
    .props = influxdb_queue_props,
    .check = check_influxdb_queue,
};
