/* The `kafka` handler, which sends each event as a message to a Kafka topic and waits for the brokers to confirm it.
 * Handlers share librdkafka producers, which are created on first use and replaced when their [[kafka]] section
 * changes. The file also implements kafka.h, which opens clients for both this handler and the Kafka input. "Cluster"
 * and "partition" have Kafka's meaning here.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event a thread of the dispatcher calls send_message(), which may block. Its result is a verdict: sent, retry
 * later, or give up. */
#include "alerts/notify/content/event_fixups.h"
#include "base/network/cert_authorities.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/threads/lock.h"
#include "base/containers/map.h"
#include "base/daemon/stopping.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/brokers/kafka.h"
#include "alerts/handlers/util.h"

#include <librdkafka/rdkafka.h>
#include <stdatomic.h>

/* How long a rejected certificate or login stays a client's `cause` in spite of other errors. librdkafka repeats a
 * lasting error every 30 s. */
#define REFUSAL_NS KAP_MINUTE
/* How long a shutdown waits for the confirmation of a message that is already in flight. */
#define STOP_WAIT_NS (5 * KAP_S)
/* librdkafka 2.6.1, as rd_kafka_version() returns it. Earlier versions repeat their nonce in a SCRAM login. */
enum { CORRECT_SCRAM_VERSION = 0x02060100 };

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str cluster, topic, template, algorithm;
    bool no_partition_by_id;
};

/* One [[kafka]] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, use_ssl, insecure_skip_verify;
    struct kap_str id, ssl_ca, ssl_cert, ssl_key;
    struct kap_str sasl_username, sasl_password, sasl_mechanism;
    struct kap_str kerberos_service, kerberos_key_tab, kerberos_realm;
    struct {
        struct kap_str auth_type, kerberos_config;
        bool no_pafxfast;
        int64_t sasl_version;
    } unused; /* Keys that are accepted, but ignored because librdkafka works differently. */
    struct kap_kafka_oauth oauth;
    struct kap_strings brokers;
    int64_t timeout_ns, batch_size, batch_timeout_ns;
};

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, cluster, "cluster", "cluster", "Cluster; \"default\" when empty."),
    KAP_TEMPLATE(STRING, topic, "kafkaTopic", "topic", "Kafka topic; a template."),
    { .kind = KAP_PROP_STRING,
      .is_template = true,
      .keeps_final_newline = true,
      .name = "template",
      .option = "template",
      .offset = offsetof(struct options, template),
      .doc = "Template of the message. Default: the event as JSON." },
    KAP_OPTION(FLAG, no_partition_by_id, "disablePartitionById", "disablePartitionById",
               "Do not choose the partition by the event ID."),
    KAP_OPTION(STRING, algorithm, "partitionHashAlgorithm", "partitionAlgorithm", "crc32, murmur2, murmur3 or fnv-1a."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use this cluster."),
    KAP_CONFIG(STRING, id, "id", "Name of the cluster in scripts."),
    KAP_CONFIG(STRINGS, brokers, "brokers", "Brokers as host:port."),
    KAP_CONFIG(DURATION, timeout_ns, "timeout", "Time limit of a message. 0: 10s."),
    KAP_CONFIG(INT, batch_size, "batch-size", "Largest number of messages in a request. 0: 100."),
    KAP_CONFIG(DURATION, batch_timeout_ns, "batch-timeout", "Not used: messages are sent at once."),
    KAP_CONFIG(BOOL, use_ssl, "use-ssl", "Use TLS."),
    KAP_CONFIG_TLS,
    KAP_CONFIG(STRING, sasl_username, "sasl-username", "User name."),
    KAP_SECRET(sasl_password, "sasl-password", "Password."),
    KAP_CONFIG(STRING, sasl_mechanism, "sasl-mechanism",
               "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, GSSAPI or OAUTHBEARER. Default: PLAIN, with a user."),
    KAP_CONFIG(STRING, kerberos_service, "sasl-gssapi-service-name", "Service name of the brokers. Default: kafka."),
    KAP_PROP_PATH(STRING, struct config, kerberos_key_tab, "sasl-gssapi-key-tab-path", "Path of the user's key table."),
    KAP_CONFIG(STRING, kerberos_realm, "sasl-gssapi-realm", "Realm of the user."),
    KAP_CONFIG(STRING, unused.auth_type, "sasl-gssapi-auth-type", "Not used: a key table is used if there is one."),
    KAP_CONFIG(STRING, unused.kerberos_config, "sasl-gssapi-kerberos-config-path",
               "Not used: set KRB5_CONFIG in the server's environment."),
    KAP_CONFIG(BOOL, unused.no_pafxfast, "sasl-gssapi-disable-pafxfast", "Accepted, without effect."),
    KAP_CONFIG(INT, unused.sasl_version, "sasl-version", "Not used: the version is negotiated."),
    KAP_SECRET(oauth.access_token, "sasl-access-token", "Fixed access token, for OAUTHBEARER."),
    KAP_CONFIG(STRING, oauth.service, "sasl-oauth-service",
               "Service that issues tokens: custom (the default), auth0 or azuread."),
    KAP_CONFIG(STRING, oauth.client.id, "sasl-oauth-client-id", "Client ID at the token endpoint."),
    KAP_SECRET(oauth.client.secret, "sasl-oauth-client-secret", "Secret of that client."),
    KAP_CONFIG(STRING, oauth.client.token_url, "sasl-oauth-token-url", "URL of the token endpoint."),
    KAP_CONFIG(STRING, oauth.client.tenant_id, "sasl-oauth-tenant-id", "Tenant of azuread."),
    KAP_CONFIG(STRINGS, oauth.client.scopes, "sasl-oauth-scopes", "Scopes to ask for."),
    KAP_CONFIG(DURATION, oauth.margin_ns, "sasl-oauth-token-expiry-margin",
               "Time before its expiry when a token is renewed."),
    { .kind = KAP_PROP_CALL,
      .from_file = true,
      .sensitive = true,
      .option = "sasl-oauth-parameters",
      .offset = offsetof(struct config, oauth.client.parameters),
      .set = kap_pairs_add_text,
      .doc = "Additional parameters of token requests." },
    { .kind = KAP_PROP_CALL,
      .sensitive = true,
      .option = "sasl_extensions",
      .offset = offsetof(struct config, oauth.extensions),
      .set = kap_pairs_add_text,
      .doc = "SASL extensions that are sent to the brokers, for OAUTHBEARER." },
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->id = KAP_STR("default");
    ((struct config *)config)->oauth.margin_ns = 10 * KAP_S;
}

/* Returns librdkafka's name of the partitioner that the options select, or NULL if the algorithm is unknown. */
static const char *get_partitioner_name(const struct options *o)
{
    if (o->no_partition_by_id)
        return "random";
    if (o->algorithm.n == 0 || kap_str_is(o->algorithm, "crc32"))
        return "consistent";
    if (kap_str_is(o->algorithm, "murmur2"))
        return "murmur2";
    if (kap_str_is(o->algorithm, "murmur3"))
        return "murmur3"; /* librdkafka lacks it, so partition_by_murmur3() is used. */
    return kap_str_is(o->algorithm, "fnv-1a") ? "fnv1a" : NULL;
}

const void *kap_kafka_find_section(const void *sections, size_t n, struct kap_str id)
{
    const struct config *v = sections;
    for (size_t i = 0; i < n; i++)
        if (v[i].enabled && kap_str_eq(v[i].id, id))
            return &v[i];
    return NULL;
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const struct options *o = options;
    if (!kap_kafka_find_section(env->config, env->nconfigs, kap_or(o->cluster, KAP_STR("default"))))
        return kap_fail(err, KAP_EINVAL, "unknown cluster \"%.*s\"", KAP_STR_ARG(o->cluster));
    if (o->topic.n == 0)
        return kap_fail(err, KAP_EINVAL, "kafka topic must not be empty");
    if (!get_partitioner_name(o))
        return kap_fail(err, KAP_EINVAL, "invalid Kafka partition hash algorithm: \"%.*s\"", KAP_STR_ARG(o->algorithm));
    return kap_templates_check(o, props, err);
}

/* --- Partitioning by MurmurHash3, compatible with Kapacitor 1.6.6 and later --- */

/* Returns the 32-bit MurmurHash3 of `n` bytes, with the seed 0. */
static uint32_t murmur3(const uint8_t *p, size_t n)
{
    uint32_t h = 0;
    size_t i = 0;
    for (; i + 4 <= n; i += 4) {
        uint32_t k = p[i] | (uint32_t)p[i + 1] << 8 | (uint32_t)p[i + 2] << 16 | (uint32_t)p[i + 3] << 24;
        k *= 0xcc9e2d51;
        k = k << 15 | k >> 17;
        h ^= k * 0x1b873593;
        h = (h << 13 | h >> 19) * 5 + 0xe6546b64;
    }
    uint32_t k = 0;
    for (size_t left = n - i; left > 0; left--)
        k = k << 8 | p[i + left - 1];
    k *= 0xcc9e2d51;
    k = k << 15 | k >> 17;
    h ^= k * 0x1b873593;
    h ^= (uint32_t)n;
    h = (h ^ h >> 16) * 0x85ebca6b;
    h = (h ^ h >> 13) * 0xc2b2ae35;
    return h ^ h >> 16;
}

/* The partitioner callback for librdkafka. Returns the partition for a message's key. */
static int32_t partition_by_murmur3(const rd_kafka_topic_t *topic, const void *key, size_t n, int32_t partitions,
                                    void *ctx, void *message)
{
    const int32_t at = (int32_t)murmur3(key, n) % partitions;
    return at < 0 ? -at : at;
}

/* --- Clients, and the shared producers --- */

/* The producer that all handlers with the same cluster and partitioner share. */
struct producer {
    struct kap_kafka_client client;
    /* The section from which it was made, as kap_kafka_describe_section() writes it. */
    char *settings;
    /* Number of deliveries that are using the producer. */
    size_t users;
    /* A producer with newer settings exists, so the last user frees this one. */
    bool is_replaced;
};

/* Protects `producers`, the `users` and `is_replaced` of each producer, and the `cause` and `refused_ns` of all
 * clients. */
static kap_mutex producers_lock = KAP_MUTEX("handlers/kafka:producers");
/* The current producers, by partitioner and cluster ID. */
static struct kap_map *producers;

/* The outcome of one message. on_delivered() fills it in, on whichever thread polls the producer. */
struct delivery_report {
    _Atomic bool is_done;
    rd_kafka_resp_err_t error;
    bool may_be_stored; /* The brokers may have stored the message in spite of the error. */
};

static void on_delivered(rd_kafka_t *rk, const rd_kafka_message_t *m, void *ctx)
{
    struct delivery_report *r = m->_private;
    r->error = m->err;
    r->may_be_stored = rd_kafka_message_status(m) == RD_KAFKA_MSG_STATUS_POSSIBLY_PERSISTED;
    r->is_done = true;
}

/* The error callback for librdkafka. Records the reason in the client's `cause`, because a failed message itself only
 * reports a timeout. A rejected certificate or login is more informative than the failures of other addresses and
 * brokers, so these do not overwrite it for REFUSAL_NS. */
static void on_error(rd_kafka_t *rk, int error, const char *reason, void *ctx)
{
    struct kap_kafka_client *p = ctx;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    /* With OpenSSL 3, a broker that disconnects during the handshake also causes an SSL error, which is not a
     * rejection. Conversely, a handshake that fails in librdkafka's first call of SSL_connect(), because the broker
     * responded at once, is reported as a transport error. */
    const bool is_refusal = (error == RD_KAFKA_RESP_ERR__SSL && !strstr(reason, "unexpected eof")) ||
                            error == RD_KAFKA_RESP_ERR__AUTHENTICATION || strstr(reason, "certificate verify failed");
    if (error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) /* This error only summarizes the others. */
        return;
    kap_lock(&producers_lock);
    if (is_refusal || !p->refused_ns || now_ns - p->refused_ns > REFUSAL_NS) {
        if (p->has_faulty_scram &&
            (error == RD_KAFKA_RESP_ERR__AUTHENTICATION || strstr(reason, "SASL authentication error")))
            snprintf(p->cause, sizeof p->cause,
                     "SCRAM failed (Kafka 4 needs librdkafka 2.6.1 or later, and this server has %s): %s",
                     rd_kafka_version_str(), reason);
        else
            snprintf(p->cause, sizeof p->cause, "%s", reason);
        p->refused_ns = is_refusal ? now_ns : 0;
    }
    kap_unlock(&producers_lock);
}

static void on_token_refresh(rd_kafka_t *rk, const char *config, void *ctx)
{
    kap_kafka_tokens_refresh(((const struct kap_kafka_client *)ctx)->tokens, rk);
}

enum kap_status kap_kafka_check_result(struct kap_kafka_client *p, rd_kafka_resp_err_t error, struct kap_error *err)
{
    enum kap_status status = KAP_OK;
    rd_kafka_poll(p->rk, 0);
    kap_lock(&producers_lock);
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) {
        p->cause[0] = '\0';
        p->refused_ns = 0;
    } else if (error < 0 && p->cause[0]) {
        status = kap_fail(err, KAP_EIO, "kafka: %s: %s", rd_kafka_err2str(error), p->cause);
    } else {
        status = kap_fail(err, KAP_EIO, "kafka: %s", rd_kafka_err2str(error));
    }
    kap_unlock(&producers_lock);
    return status;
}

static enum kap_status set_property(rd_kafka_conf_t *conf, const char *name, const char *value, struct kap_error *err)
{
    char error[256];
    if (rd_kafka_conf_set(conf, name, value, error, sizeof error) != RD_KAFKA_CONF_OK)
        return kap_fail(err, KAP_EINVAL, "kafka: %s", error);
    return KAP_OK;
}

enum kap_status kap_kafka_set_option(rd_kafka_conf_t *conf, const char *name, const char *value, struct kap_error *err)
{
    return set_property(conf, name, value, err);
}

/* Returns the SASL mechanism: the configured one, else PLAIN if there is a user name, else "" for no SASL. */
static struct kap_str get_sasl_mechanism(const struct config *c)
{
    return c->sasl_mechanism.n || c->sasl_username.n == 0 ? c->sasl_mechanism : KAP_STR("PLAIN");
}

static bool uses_tokens(const struct config *c)
{
    return kap_str_is_nocase(c->sasl_mechanism, "OAUTHBEARER");
}

static const char *get_security_protocol(const struct config *c)
{
    if (get_sasl_mechanism(c).n)
        return c->use_ssl ? "sasl_ssl" : "sasl_plaintext";
    return c->use_ssl ? "ssl" : "plaintext";
}

/* Configures the login: by OAuth tokens, by Kerberos (GSSAPI), or by user name and password. */
static enum kap_status set_sasl(rd_kafka_conf_t *conf, const struct config *c, struct kap_error *err)
{
    KAP_TRY(set_property(conf, "sasl.mechanism", get_sasl_mechanism(c).p, err));
    if (uses_tokens(c)) {
        KAP_TRY(kap_kafka_oauth_check(&c->oauth, err));
        rd_kafka_conf_set_oauthbearer_token_refresh_cb(conf, on_token_refresh);
        return KAP_OK;
    }
    if (strcasecmp(c->sasl_mechanism.p, "GSSAPI") != 0) {
        KAP_TRY(set_property(conf, "sasl.username", c->sasl_username.p, err));
        return set_property(conf, "sasl.password", c->sasl_password.p, err);
    }
    KAP_AUTO_FREE char *principal = kap_asprintf("%s%s%s", c->sasl_username.p, c->kerberos_realm.n ? "@" : "",
                                                 c->kerberos_realm.p);
    KAP_TRY(set_property(conf, "sasl.kerberos.service.name", kap_or(c->kerberos_service, KAP_STR("kafka")).p, err));
    KAP_TRY(set_property(conf, "sasl.kerberos.principal", principal, err));
    return c->kerberos_key_tab.n ? set_property(conf, "sasl.kerberos.keytab", c->kerberos_key_tab.p, err) : KAP_OK;
}

static enum kap_status set_security(rd_kafka_conf_t *conf, const struct config *c, struct kap_error *err)
{
    KAP_TRY(set_property(conf, "security.protocol", get_security_protocol(c), err));
    if (get_sasl_mechanism(c).n)
        KAP_TRY(set_sasl(conf, c, err));
    if (!c->use_ssl)
        return KAP_OK;
    const char *authorities = c->ssl_ca.n ? c->ssl_ca.p : kap_authorities_find_fallback();
    if (authorities)
        KAP_TRY(set_property(conf, "ssl.ca.location", authorities, err));
    if (c->ssl_cert.n)
        KAP_TRY(set_property(conf, "ssl.certificate.location", c->ssl_cert.p, err));
    if (c->ssl_key.n)
        KAP_TRY(set_property(conf, "ssl.key.location", c->ssl_key.p, err));
    return set_property(conf, "enable.ssl.certificate.verification", c->insecure_skip_verify ? "false" : "true", err);
}

static enum kap_status set_connection(rd_kafka_conf_t *conf, const struct config *c, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf brokers = { 0 };
    for (size_t i = 0; i < c->brokers.n; i++)
        kap_buf_addf(&brokers, "%s%.*s", i ? "," : "", KAP_STR_ARG(c->brokers.v[i]));
    if (brokers.n == 0)
        return kap_fail(err, KAP_EINVAL, "kafka: no brokers are configured");
    KAP_TRY(set_property(conf, "bootstrap.servers", brokers.p, err));
    KAP_TRY(set_property(conf, "client.id", "kapacitor", err));
    KAP_TRY(set_property(conf, "log_level", "0", err)); /* No log output, as on_error() records the errors. */
    return set_security(conf, c, err);
}

enum kap_status kap_kafka_open_client(const void *section, rd_kafka_type_t type, rd_kafka_conf_t *conf,
                                      struct kap_kafka_client *ret, struct kap_error *err)
{
    const struct config *c = section;
    const enum kap_status status = set_connection(conf, c, err);
    if (status != KAP_OK) {
        rd_kafka_conf_destroy(conf);
        return status;
    }
    ret->tokens = uses_tokens(c) ? kap_kafka_tokens_new(&c->oauth) : NULL;
    ret->has_faulty_scram = kap_str_has_prefix(c->sasl_mechanism, KAP_STR("SCRAM")) &&
                            rd_kafka_version() < CORRECT_SCRAM_VERSION;
    rd_kafka_conf_set_opaque(conf, ret);
    rd_kafka_conf_set_error_cb(conf, on_error);
    rd_kafka_conf_enable_sasl_queue(conf, 1);
    char error[256];
    ret->rk = rd_kafka_new(type, conf, error, sizeof error);
    if (ret->rk) { /* Renew tokens on librdkafka's background thread, so that it also happens while nothing is sent. */
        rd_kafka_error_destroy(rd_kafka_sasl_background_callbacks_enable(ret->rk));
        return KAP_OK;
    }
    rd_kafka_conf_destroy(conf);
    kap_kafka_tokens_free(ret->tokens);
    return kap_fail(err, KAP_EINVAL, "kafka: %s", error);
}

void kap_kafka_close_client(struct kap_kafka_client *client)
{
    rd_kafka_destroy_flags(client->rk, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
    kap_kafka_tokens_free(client->tokens);
}

/* Sets the properties that only a producer needs: batching, the time limit, the partitioner and the delivery
 * callback. */
static enum kap_status set_producer_properties(rd_kafka_conf_t *conf, const struct config *c, const char *partitioner,
                                               struct kap_error *err)
{
    char number[32];
    snprintf(number, sizeof number, "%lld", (long long)(c->batch_size > 0 ? c->batch_size : 100));
    KAP_TRY(set_property(conf, "batch.num.messages", number, err));
    KAP_TRY(set_property(conf, "linger.ms", "0", err));
    snprintf(number, sizeof number, "%lld", (long long)((c->timeout_ns > 0 ? c->timeout_ns : 10 * KAP_S) / KAP_MS));
    KAP_TRY(set_property(conf, "message.timeout.ms", number, err));
    if (strcmp(partitioner, "murmur3") == 0) {
        rd_kafka_topic_conf_t *topic = rd_kafka_topic_conf_new();
        rd_kafka_topic_conf_set_partitioner_cb(topic, partition_by_murmur3);
        rd_kafka_conf_set_default_topic_conf(conf, topic);
    } else {
        KAP_TRY(set_property(conf, "partitioner", partitioner, err));
    }
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivered);
    return KAP_OK;
}

static enum kap_status new_producer(const struct config *c, const char *partitioner, struct producer **ret,
                                    struct kap_error *err)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    const enum kap_status status = set_producer_properties(conf, c, partitioner, err);
    if (status != KAP_OK) {
        rd_kafka_conf_destroy(conf);
        return status;
    }
    KAP_AUTO_FREE struct producer *p = KAP_NEW(struct producer);
    KAP_TRY(kap_kafka_open_client(c, RD_KAFKA_PRODUCER, conf, &p->client, err));
    *ret = KAP_STEAL(p);
    return KAP_OK;
}

void kap_kafka_describe_section(const void *section, struct kap_buf *text)
{
    const struct config *c = section;
    for (const struct kap_prop *p = config_props; p->kind != KAP_PROP_END; p++) {
        const void *at = (const char *)c + p->offset;
        if (p->kind == KAP_PROP_STRING)
            kap_buf_addf(text, "%.*s", KAP_STR_ARG(*(const struct kap_str *)at));
        else if (p->kind == KAP_PROP_BOOL)
            kap_buf_addf(text, "%d", *(const bool *)at);
        else if (p->kind == KAP_PROP_INT || p->kind == KAP_PROP_DURATION)
            kap_buf_addf(text, "%lld", (long long)*(const int64_t *)at);
        else if (p->kind == KAP_PROP_STRINGS)
            for (size_t i = 0; i < ((const struct kap_strings *)at)->n; i++)
                kap_buf_addf(text, "%.*s,", KAP_STR_ARG(((const struct kap_strings *)at)->v[i]));
        else if (p->kind == KAP_PROP_CALL)
            for (size_t i = 0; i < ((const struct kap_pairs *)at)->n; i++)
                kap_buf_addf(text, "%s=%s,", ((const struct kap_pairs *)at)->v[i].key.p,
                             ((const struct kap_pairs *)at)->v[i].value.s.p);
        kap_buf_addc(text, '\n');
    }
}

static void free_producer(struct producer *p)
{
    kap_kafka_close_client(&p->client);
    kap_free(p->settings);
    kap_free(p);
}

/* Ends one use of a producer, and frees it if it has been replaced and this was the last use. */
static void release_producer(struct producer *p)
{
    kap_lock(&producers_lock);
    p->users--;
    const bool last = p->is_replaced && p->users == 0;
    kap_unlock(&producers_lock);
    if (last)
        free_producer(p);
}

/* Returns in `ret` the shared producer for a cluster and partitioner. Creates it if there is none, or if the section
 * has changed. After a success, the caller must call release_producer(). */
static enum kap_status acquire_producer(const struct config *c, const char *partitioner, struct producer **ret,
                                        struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 }, settings = { 0 };
    kap_buf_addf(&key, "%s %.*s", partitioner, KAP_STR_ARG(c->id));
    kap_kafka_describe_section(c, &settings);
    struct producer *old = NULL;
    enum kap_status status = KAP_OK;
    kap_lock(&producers_lock);
    if (!producers)
        producers = kap_map_new();
    struct producer *p = kap_map_get(producers, kap_buf_str(&key));
    if (!p || !kap_str_is(kap_buf_str(&settings), p->settings)) {
        struct producer *made = NULL;
        status = new_producer(c, partitioner, &made, err);
        if (status == KAP_OK) {
            old = p;
            p = made;
            p->settings = kap_buf_take(&settings);
            kap_map_put(producers, kap_buf_str(&key), p);
        }
    }
    if (status == KAP_OK)
        p->users++;
    if (old)
        old->is_replaced = true;
    const bool unused = old && old->users == 0;
    kap_unlock(&producers_lock);
    if (unused)
        free_producer(old);
    *ret = p;
    return status;
}

/* Returns whether the error means that the brokers will never accept the message. */
static bool is_permanent_error(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE || error == RD_KAFKA_RESP_ERR_INVALID_MSG_SIZE ||
           error == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE || error == RD_KAFKA_RESP_ERR_INVALID_RECORD ||
           error == RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION;
}

/* Returns whether a broker responds to a metadata request within a second. This check comes before queuing a message,
 * because a producer keeps what it cannot send, and transmits it whenever the connection returns. */
static bool is_cluster_reachable(struct producer *p, struct kap_error *err)
{
    const struct rd_kafka_metadata *brokers = NULL;
    const rd_kafka_resp_err_t rc = rd_kafka_metadata(p->client.rk, 0, NULL, &brokers, KAP_S / KAP_MS);
    if (brokers)
        rd_kafka_metadata_destroy(brokers);
    return kap_kafka_check_result(&p->client, rc, err) == KAP_OK;
}

static bool is_too_large(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE || error == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE;
}

/* One Kafka message. */
struct message {
    const char *topic;
    struct kap_str key, body; /* With an empty key, the partition is random. */
    bool is_too_large;        /* The latest attempt was rejected because of its size. */
};

/* Converts the result code of a message to a verdict, and sets the message's `is_too_large`. */
static enum kap_verdict evaluate_result(struct producer *p, struct message *m, rd_kafka_resp_err_t error,
                                        bool may_be_stored, struct kap_error *err)
{
    if (kap_kafka_check_result(&p->client, error, err) == KAP_OK)
        return KAP_SENT;
    m->is_too_large = is_too_large(error);
    return is_permanent_error(error) ? KAP_GIVE_UP : may_be_stored ? KAP_UNSURE : KAP_RETRY;
}

/* Queues a message and waits for its outcome. If the server is stopping, or another member may take over the delivery,
 * the producer's unsent messages are purged. Messages in flight are abandoned only when a shutdown cannot wait any
 * longer. */
static enum kap_verdict produce_and_wait(struct producer *p, struct message *m, const struct kap_handler_env *env,
                                         struct kap_error *err)
{
    rd_kafka_t *rk = p->client.rk;
    struct delivery_report report = { 0 };
    if ((env->must_verify_connection && !is_cluster_reachable(p, err)) || !kap_may_send(env))
        return KAP_RETRY;
    const rd_kafka_resp_err_t rc = rd_kafka_producev(
        rk, RD_KAFKA_V_TOPIC(m->topic), RD_KAFKA_V_KEY(m->key.n ? m->key.p : NULL, m->key.n),
        RD_KAFKA_V_VALUE((void *)(uintptr_t)m->body.p, m->body.n), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
        RD_KAFKA_V_OPAQUE(&report), RD_KAFKA_V_END);
    if (rc != RD_KAFKA_RESP_ERR_NO_ERROR)
        return evaluate_result(p, m, rc, false, err);
    int64_t stop_ns = 0;
    while (!report.is_done) { /* librdkafka reports every message, at the latest after message.timeout.ms. */
        if (rd_kafka_poll(rk, 100) > 0 || report.is_done)
            continue;
        if (stop_ns == 0 && kap_server_is_stopping(env))
            stop_ns = kap_clock_mono(&kap_clock_system);
        if (stop_ns && kap_clock_mono(&kap_clock_system) - stop_ns > STOP_WAIT_NS)
            rd_kafka_purge(rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
        else if (stop_ns || !kap_may_send(env))
            rd_kafka_purge(rk, RD_KAFKA_PURGE_F_QUEUE);
        if (!report.is_done && kap_stop_is_overdue())
            rd_kafka_purge(rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    }
    return evaluate_result(p, m, report.error, report.may_be_stored, err);
}

/* Returns a copy of the name in which the characters that a Kafka topic must not have are replaced by '_'. Only
 * letters, digits and "._-" are allowed, while a tag in the template may contain others. */
static const char *sanitize_topic(struct kap_str name, struct kap_arena *arena)
{
    char *topic = kap_arena_strdup(arena, kap_cstr(arena, name));
    for (char *p = topic; *p; p++)
        if (!((*p >= '0' && *p <= '9') || ((*p | 0x20) >= 'a' && (*p | 0x20) <= 'z') || strchr("._-", *p)))
            *p = '_';
    return topic;
}

/* Returns in `ret` the rendered `template` option, or the event as JSON if there is none. A rendered text is also
 * recorded for the alert history. */
static enum kap_status make_body(const struct options *o, const struct kap_handler_env *env, const struct kap_event *ev,
                                 struct kap_arena *arena, struct kap_str *ret, struct kap_error *err)
{
    if (o->template.n == 0) {
        *ret = kap_event_body(ev, arena);
        return KAP_OK;
    }
    KAP_TRY(kap_event_render("body", o->template, ev, env, arena, ret, err));
    kap_record_content(env, *ret);
    return KAP_OK;
}

/* Sends one event. If the message is rejected as too large, it is sent once more without the event's data. */
static enum kap_verdict send_message(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    const struct kap_event without_data = kap_event_without_data(ev);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str topic;
    if (kap_event_render("topic", o->topic, ev, env, arena, &topic, err) != KAP_OK)
        return KAP_GIVE_UP;
    struct message m = { .topic = sanitize_topic(topic, arena), .key = o->no_partition_by_id ? KAP_STR("") : ev->id };
    struct producer *p = NULL;
    if (make_body(o, env, ev, arena, &m.body, err) != KAP_OK ||
        acquire_producer(c, get_partitioner_name(o), &p, err) != KAP_OK)
        return KAP_GIVE_UP;
    enum kap_verdict verdict = produce_and_wait(p, &m, env, err);
    if (m.is_too_large && make_body(o, env, &without_data, arena, &m.body, err) == KAP_OK)
        verdict = produce_and_wait(p, &m, env, err);
    release_producer(p);
    return verdict;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "cluster", NULL, "\"example\"" },
    { "topic", NULL, "\"test\"" },
    { "key", ".id", "\"key\"" },
    { "message", "template", "\"test kafka message\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "id", "id must not be empty" },
    { "brokers", "no brokers specified, must provide at least one broker URL" },
    { 0 },
};

const struct kap_handler_type kap_handler_kafka = {
    .kind = "kafka",
    .method = "kafka",
    .doc = "Sends each event to a Kafka topic, as JSON or by a template.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .check = check_options,
    .inline_error_prefix = "failed to create kafka handler",
    .section = "kafka",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .config_many = true,
    .config_name = "id",
    .config_name_offset = offsetof(struct options, cluster),
    .send = send_message,
    .sends_event = true,
};
