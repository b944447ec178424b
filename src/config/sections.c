/* Defines the built-in sections of kapacitor.conf, and lists them in kap_config_sections. Each section has a function
 * NAME_init() that sets its defaults, a table NAME_props of its keys (macros in config/section.h), optionally a check
 * function, and a struct kap_section that combines these. The structs that receive the values are in config/config.h.
 * Further sections are in the files section_NAME.c.
 *
 * Keys that Kapacitor 1.5.7 also has keep its names and defaults, unless a comment says otherwise. */
#include "base/network/address.h"
#include "base/network/cidr.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "config/section.h"
#include "config/section_audit.h"
#include "config/section_sso.h"
#include "config/section_input.h"

/* --- Keys before the first section --- */

static void root_init(void *config)
{
    *(struct kap_config_root *)config = (struct kap_config_root){ .hostname = KAP_STR("localhost"),
                                                                  .data_dir = KAP_STR(""),
                                                                  .default_retention_policy = KAP_STR("") };
}
static const struct kap_prop root_props[] = {
    SET(STRING, struct kap_config_root, hostname, "hostname", "\"localhost\"",
        "Name or address under which clients, InfluxDB and other members reach this server."),
    SET(STRING, struct kap_config_root, data_dir, "data_dir", "\"/var/lib/kapacitor\"",
        "Directory of all data of this server: identity, definitions, pending alerts, checkpoints."),
    KEY(BOOL, struct kap_config_root, skip_config_overrides, "skip-config-overrides",
        "Ignore the changes that were made through the configuration API."),
    KEY(STRING, struct kap_config_root, default_retention_policy, "default-retention-policy",
        "Retention policy of points that are written without one. Default: autogen."),
    KEY(STRINGS, struct kap_config_root, disable_handlers, "disable-handlers",
        "Alert handlers that send nothing on this server, such as \"exec\" or \"log\", whoever defined them."),
    KEY(BOOL, struct kap_config_root, shadow, "shadow",
        "Shadow mode, for a trial beside a production server: send no notifications and write nothing outside "
        "data_dir. "
        "See docs/start/migration.md."),
    KEY(STRINGS, struct kap_config_root, blacklist_cidrs, "blacklist-cidrs",
        "Networks that HTTP requests of this server must not reach, such as \"10.0.0.0/8\". \"private\" stands for all "
        "private networks and this machine. An entry such as \"!169.254.1.2/32\" allows its addresses, also link-local "
        "ones, which URLs in definitions cannot reach otherwise."),
    END,
};
static const struct kap_section root_section = { .name = "",
                                                 .doc = "Keys without a section.",
                                                 .size = sizeof(struct kap_config_root),
                                                 .init = root_init,
                                                 .props = root_props };

/* --- [http] --- */

static void http_init(void *config)
{
    *(struct kap_config_http *)config = (struct kap_config_http){
        .bind_address = KAP_STR(":9092"),
        .advertise_address = KAP_STR(""),
        .console_url = KAP_STR(""),
        .user_header = KAP_STR(""),
        .auth_enabled = true,
        .log_enabled = true,
        .https_certificate = KAP_STR("/etc/ssl/kapacitor.pem"),
        .https_private_key = KAP_STR(""),
        .shared_secret = KAP_STR(""),
        .shutdown_timeout_ns = 10 * KAP_S,
        .max_write_bytes = 128 << 20,
        .max_header_bytes = 32768,
    };
}
static const struct kap_prop http_props[] = {
    SET(STRING, struct kap_config_http, bind_address, "bind-address", "\":9092\"", "Address of the HTTP API."),
    KEY(STRING, struct kap_config_http, advertise_address, "advertise-address",
        "Address of the API that other members show to users. Default: hostname and the port of bind-address."),
    KEY(STRING, struct kap_config_http, console_url, "console-url",
        "URL of the console, such as \"https://kapacitor.example.org\", for links in notifications. Of several "
        "members: separated by commas. Without it, notifications have no links."),
    KEY(STRINGS, struct kap_config_http, allowed_origins, "allowed-origins",
        "Web sites whose pages may call the API, such as \"https://grafana.example.org\", and other host names of this "
        "server."),
    KEY(STRING, struct kap_config_http, user_header, "user-header",
        "Header in which a trusted proxy names the user, such as \"X-Forwarded-User\". The name is for the audit, and "
        "gives permissions only with [sso]."),
    KEY(STRINGS, struct kap_config_http, trusted_proxies, "trusted-proxies",
        "Networks of the proxies whose user-header counts, such as \"10.0.0.5/32\"."),
    KEY(BOOL, struct kap_config_http, auth_enabled, "auth-enabled",
        "false: while the site has no admin, let everybody send data and define tasks, as the user anonymous. See "
        "docs/operation/security.md."),
    KEY(BOOL, struct kap_config_http, log_enabled, "log-enabled", "Log each request."),
    KEY(BOOL, struct kap_config_http, log_accepted_writes, "log-accepted-writes",
        "With log-enabled, log successful writes too. false: only writes that fail."),
    KEY(BOOL, struct kap_config_http, write_tracing, "write-tracing", "Log the body of each write at level DEBUG."),
    KEY(BOOL, struct kap_config_http, pprof_enabled, "pprof-enabled", "Return CPU profiles at /debug/pprof."),
    KEY(BOOL, struct kap_config_http, https_enabled, "https-enabled", "Serve HTTPS instead of HTTP."),
    KEY(STRING, struct kap_config_http, https_certificate, "https-certificate", "PEM file of the certificate."),
    KEY(STRING, struct kap_config_http, https_private_key, "https-private-key",
        "PEM file of the private key, if the certificate's file does not contain it."),
    KEY(DURATION, struct kap_config_http, shutdown_timeout_ns, "shutdown-timeout",
        "How long requests may take to complete when the server stops; 20s at most."),
    SECRET(STRING, struct kap_config_http, shared_secret, "shared-secret", "Key that signs JSON web tokens."),
    KEY(INT, struct kap_config_http, max_write_bytes, "max-write-size",
        "Largest body of a write, uncompressed, in bytes."),
    KEY(INT, struct kap_config_http, max_connections, "max-connections",
        "Largest number of concurrent connections. With 0, it follows the limit of open files."),
    KEY(INT, struct kap_config_http, max_header_bytes, "max-header-size",
        "Largest size of the URL and headers of a request: a number of bytes from 8192 to 1048576. With "
        "user-header, a value below 32768 counts as 32768."),
    END,
};
/* Checks one entry of allowed-origins. Valid forms are "https://host:port", "host" and "*". */
static enum kap_status check_origin(struct kap_str origin, struct kap_error *err)
{
    bool is_valid = origin.n > 0 && (origin.n == 1 || !memchr(origin.p, '*', origin.n));
    for (size_t i = 0; i < origin.n; i++)
        is_valid = is_valid && (unsigned char)origin.p[i] > ' ' && !strchr("\"'<>@,;?#", origin.p[i]);
    return is_valid
               ? KAP_OK
               : kap_fail(
                     err, KAP_EINVAL,
                     "allowed-origins: \"%.*s\" is no origin, write \"https://host\" or \"http://host:port\" for each",
                     KAP_STR_ARG(origin));
}

/* Checks that trusted-proxies are valid networks, and that there are some if user-header is set. */
static enum kap_status check_proxies(const struct kap_config_http *c, struct kap_error *err)
{
    struct kap_cidrs list = { 0 };
    enum kap_status st = KAP_OK;
    for (size_t i = 0; i < c->trusted_proxies.n && st == KAP_OK; i++)
        st = kap_cidrs_add(&list, c->trusted_proxies.v[i], err);
    kap_cidrs_done(&list);
    if (st != KAP_OK)
        return kap_wrap(err, "trusted-proxies");
    return !c->user_header.n || c->trusted_proxies.n
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL,
                          "user-header needs trusted-proxies, the networks of the proxies that set it");
}

static enum kap_status check_http(const void *config, struct kap_error *err)
{
    const struct kap_strings *origins = &((const struct kap_config_http *)config)->allowed_origins;
    for (size_t i = 0; i < origins->n; i++)
        KAP_TRY(check_origin(origins->v[i], err));
    KAP_TRY(check_proxies(config, err));
    const struct kap_str address = ((const struct kap_config_http *)config)->bind_address;
    return kap_address_read_port(address) >= 0
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL,
                          "bind-address \"%.*s\" has no port from 0 to 65535, write \"host:port\" or \":port\"",
                          KAP_STR_ARG(address));
}
static const struct kap_section http_section = { .name = "http",
                                                 .doc = "The HTTP API and the console.",
                                                 .page = "operation/security.md",
                                                 .size = sizeof(struct kap_config_http),
                                                 .init = http_init,
                                                 .props = http_props,
                                                 .check = check_http };

/* --- [tls], [auth] --- */

static void tls_init(void *config)
{
    *(struct kap_config_tls *)config = (struct kap_config_tls){ .min_version = KAP_STR(""),
                                                                .max_version = KAP_STR("") };
}
static const struct kap_prop tls_props[] = {
    KEY(STRINGS, struct kap_config_tls, ciphers, "ciphers",
        "Cipher suites of HTTPS, such as \"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256\". Default: those of OpenSSL."),
    KEY(STRING, struct kap_config_tls, min_version, "min-version",
        "Lowest version of TLS: \"1.2\" (the default) or \"1.3\"."),
    KEY(STRING, struct kap_config_tls, max_version, "max-version", "Highest version of TLS. Default: \"1.3\"."),
    END,
};
static const struct kap_section tls_section = { .name = "tls",
                                                .doc = "TLS versions and ciphers of HTTPS.",
                                                .size = sizeof(struct kap_config_tls),
                                                .init = tls_init,
                                                .props = tls_props };

static void auth_init(void *config)
{
    *(struct kap_config_auth *)config = (struct kap_config_auth){ .cache_expiration_ns = 10 * KAP_MINUTE,
                                                                  .bcrypt_cost = KAP_CONFIG_BCRYPT_COST,
                                                                  .meta_addr = KAP_STR(""),
                                                                  .meta_username = KAP_STR(""),
                                                                  .meta_password = KAP_STR(""),
                                                                  .meta_internal_shared_secret = KAP_STR(""),
                                                                  .meta_ca = KAP_STR(""),
                                                                  .meta_cert = KAP_STR(""),
                                                                  .meta_key = KAP_STR(""),
                                                                  .first_admin = KAP_STR(""),
                                                                  .first_admin_password = KAP_STR("") };
}

/* Documentation of the keys that are accepted only for compatibility with InfluxDB Enterprise. */
#define UNUSED "Of InfluxDB Enterprise; accepted, without effect."
static const struct kap_prop auth_props[] = {
    KEY(BOOL, struct kap_config_auth, enabled, "enabled", "Accepted, without effect: see [http] auth-enabled."),
    KEY(DURATION, struct kap_config_auth, cache_expiration_ns, "cache-expiration",
        "Accepted, without effect: changes of users apply at once."),
    KEY(INT, struct kap_config_auth, bcrypt_cost, "bcrypt-cost",
        "Cost of hashing a password. Each step doubles the time. 0: 10."),
    KEY(STRING, struct kap_config_auth, first_admin, "first-admin",
        "Name of an admin who is created at the start if there is no admin yet."),
    SECRET(STRING, struct kap_config_auth, first_admin_password, "first-admin-password",
           "Password of the first admin. Later changes have no effect."),
    KEY(STRING, struct kap_config_auth, meta_addr, "meta-addr",
        "Must be empty: users are stored on this server, not on meta nodes."),
    KEY(STRING, struct kap_config_auth, meta_username, "meta-username", UNUSED),
    SECRET(STRING, struct kap_config_auth, meta_password, "meta-password", UNUSED),
    SECRET(STRING, struct kap_config_auth, meta_internal_shared_secret, "meta-internal-shared-secret", UNUSED),
    KEY(BOOL, struct kap_config_auth, meta_use_tls, "meta-use-tls", UNUSED),
    KEY(STRING, struct kap_config_auth, meta_ca, "meta-ca", UNUSED),
    KEY(STRING, struct kap_config_auth, meta_cert, "meta-cert", UNUSED),
    KEY(STRING, struct kap_config_auth, meta_key, "meta-key", UNUSED),
    KEY(BOOL, struct kap_config_auth, meta_insecure_skip_verify, "meta-insecure-skip-verify", UNUSED),
    END,
};
static const struct kap_section auth_section = { .name = "auth",
                                                 .doc = "Users of the API.",
                                                 .page = "operation/users.md",
                                                 .size = sizeof(struct kap_config_auth),
                                                 .init = auth_init,
                                                 .props = auth_props };

/* --- [cluster], [rpc], [alert] --- */

static struct kap_str worker_role[] = { { "worker", 6 } };

static void cluster_init(void *config)
{
    *(struct kap_config_cluster *)config = (struct kap_config_cluster){ .bind_address = KAP_STR(":9090"),
                                                                        .advertise_address = KAP_STR(""),
                                                                        .roles = { worker_role, 1 },
                                                                        .shared_secret = KAP_STR("") };
}
static const struct kap_prop cluster_props[] = {
    SET(STRING, struct kap_config_cluster, bind_address, "bind-address", "\":9090\"",
        "Address of gossip, TCP and UDP. Only members need to reach it."),
    KEY(STRING, struct kap_config_cluster, advertise_address, "advertise-address",
        "Address of gossip that other members use. Default: hostname and the port of bind-address."),
    KEY(STRINGS, struct kap_config_cluster, roles, "roles", "Roles of this member. \"worker\" is the only one."),
    KEY(INT, struct kap_config_cluster, gossip_members, "gossip-members",
        "Number of members that each gossip round is sent to. 0: 3."),
    KEY(DURATION, struct kap_config_cluster, gossip_interval_ns, "gossip-interval",
        "Time between gossip rounds. 0: 200 ms."),
    KEY(DURATION, struct kap_config_cluster, gossip_sync_interval_ns, "gossip-sync-interval",
        "Time between exchanges of the full list of members. 0: 30 s."),
    SET(INT, struct kap_config_cluster, task_redundancy, "task-redundancy", "0",
        "Number of members that run each task. 0: all."),
    KEY(STRINGS, struct kap_config_cluster, join, "join",
        "RPC addresses of the servers that form one cluster, such as [\"serverA:9091\", \"serverB:9091\"]. The list "
        "may be "
        "equal on all of them. Default: members are added by 'kapacitor member add'."),
    SECRET(
        STRING, struct kap_config_cluster, shared_secret, "shared-secret",
        "Secret of at least 16 characters that all members have. Only servers with the same secret can join this one, "
        "or add it."),
    KEY(STRINGS, struct kap_config_cluster, gossip_join, "gossip-join",
        "Gossip addresses of programs that observe the cluster, such as serf agents: [\"monitor:7946\"]."),
    SECRET(STRINGS, struct kap_config_cluster, gossip_keys, "gossip-keys",
           "Fixed gossip keys: base64 of 16, 24 or 32 bytes. The first one encrypts, all decrypt. Default: the cluster "
           "creates a key."),
    KEY(BOOL, struct kap_config_cluster, gossip_plain_text, "gossip-plain-text",
        "Do not encrypt gossip. Must be equal on all members."),
    END,
};
static enum kap_status check_cluster(const void *config, struct kap_error *err)
{
    enum { SECRET_BYTES = 16 };
    const struct kap_config_cluster *cluster = config;
    for (size_t i = 0; i < cluster->join.n; i++)
        if (!kap_address_split(cluster->join.v[i]).has_port || kap_url_split(cluster->join.v[i]).has_scheme)
            return kap_fail(err, KAP_EINVAL, "join: \"%.*s\" is not an RPC address, write \"host:9091\"",
                            KAP_STR_ARG(cluster->join.v[i]));
    if (cluster->shared_secret.n && cluster->shared_secret.n < SECRET_BYTES)
        return kap_fail(err, KAP_EINVAL, "shared-secret has %zu characters, at least %d are needed",
                        cluster->shared_secret.n, SECRET_BYTES);
    return KAP_OK;
}
static const struct kap_section cluster_section = {
    .name = "cluster",
    .doc = "Gossip between members, and the number of members that run each task.",
    .page = "operation/cluster.md",
    .size = sizeof(struct kap_config_cluster),
    .init = cluster_init,
    .props = cluster_props,
    .check = check_cluster
};

static void rpc_init(void *config)
{
    *(struct kap_config_rpc *)config = (struct kap_config_rpc){ .bind_address = KAP_STR(":9091"),
                                                                .advertise_address = KAP_STR("") };
}
static const struct kap_prop rpc_props[] = {
    SET(STRING, struct kap_config_rpc, bind_address, "bind-address", "\":9091\"",
        "Address of calls between members, TCP. Only members need to reach it."),
    KEY(STRING, struct kap_config_rpc, advertise_address, "advertise-address",
        "Address that other members call. Default: hostname and the port of bind-address."),
    KEY(BOOL, struct kap_config_rpc, enable_grpc_logging, "enable-grpc-logging",
        "Log when a connection between members opens or closes."),
    KEY(STRING, struct kap_config_rpc, tls_ca, "tls-ca",
        "PEM file of a CA whose certificates identify members. Default: members identify by keys of their own."),
    KEY(STRING, struct kap_config_rpc, tls_cert, "tls-cert", "PEM file of this member's certificate from that CA."),
    KEY(STRING, struct kap_config_rpc, tls_key, "tls-key", "PEM file of the private key of that certificate."),
    KEY(BOOL, struct kap_config_rpc, plain_text, "plain-text", "Do not use TLS. Must be equal on all members."),
    END,
};
static const struct kap_section rpc_section = { .name = "rpc",
                                                .doc = "Calls (RPC) between members.",
                                                .page = "operation/cluster.md",
                                                .size = sizeof(struct kap_config_rpc),
                                                .init = rpc_init,
                                                .props = rpc_props };

static void alert_init(void *config)
{
    *(struct kap_config_alert *)config = (struct kap_config_alert){ .persist_topics = true,
                                                                    .topic_buffer_length = 5000,
                                                                    .delay_per_member_ns = 10 * KAP_S,
                                                                    .full_sync_interval_ns = 5 * KAP_MINUTE,
                                                                    .forget_after_ns = 7 * 24 * KAP_HOUR,
                                                                    .resolve_timeout_ns = 5 * KAP_MINUTE,
                                                                    .new_outage_after_ns = 12 * KAP_HOUR,
                                                                    .single_messages = 3,
                                                                    .answer_links = true,
                                                                    .default_texts = KAP_STR(""),
                                                                    .mentions_in_data = KAP_STR(""),
                                                                    .history_size = 64 << 20,
                                                                    .history_age_ns = 400 * 24 * KAP_HOUR };
}
static const struct kap_prop alert_props[] = {
    SET(BOOL, struct kap_config_alert, persist_topics, "persist-topics", "true",
        "Keep the state of topics across restarts."),
    KEY(INT, struct kap_config_alert, topic_buffer_length, "topic-buffer-length",
        "Accepted, without effect: pending events are not limited by handler."),
    KEY(INT, struct kap_config_alert, redundancy, "redundancy",
        "Number of members that must have an event before it is sent. 0: all."),
    KEY(DURATION, struct kap_config_alert, delay_per_member_ns, "delay-per-member",
        "The longest time that a follower waits for another replica's report of an alert, before it sends its own to "
        "the leader. "
        "It waits 0.3 s at most."),
    KEY(DURATION, struct kap_config_alert, full_sync_interval_ns, "full-sync-interval",
        "Longest time between two comparisons of all definitions among members."),
    KEY(DURATION, struct kap_config_alert, give_up_after_ns, "give-up-after",
        "Events that a handler has not accepted by this age become dead letters. 0: never."),
    KEY(DURATION, struct kap_config_alert, forget_after_ns, "forget-after",
        "Event IDs that have been OK without events for this long are deleted, such as those of removed hosts. 0: "
        "never."),
    KEY(DURATION, struct kap_config_alert, resolve_timeout_ns, "resolve-timeout",
        "An alert that is posted to /api/v2/alerts without endsAt ends after this time, unless it is posted again."),
    KEY(DURATION, struct kap_config_alert, new_outage_after_ns, "new-outage-after",
        "An alert that never expires pages again if its sender repeats it this long after it was acknowledged. 0: "
        "never."),
    KEY(INT, struct kap_config_alert, single_messages, "single-messages",
        "Messages about single alerts that mail and chats get within 10 s, up to 32. More alerts are one message. 0: "
        "no "
        "limit."),
    KEY(BOOL, struct kap_config_alert, answer_links, "answer-links",
        "With console-url: mail, chats and push messages have links by which their alert is acknowledged or silenced "
        "without a login."),
    KEY(STRING, struct kap_config_alert, default_texts, "default-texts",
        "What mail, chats and push messages say where you have written no text: \"report\", or \"classic\" for the "
        "texts of InfluxData's Kapacitor. Default: classic for an imported site, else report. Must be equal on all "
        "members."),
    KEY(STRING, struct kap_config_alert, mentions_in_data, "mentions-in-data",
        "Whether @name in a tag, field or label notifies that person or group in a chat: \"notify\" or \"text\". Data "
        "never notify a whole channel. Default: text, unless an import or an upgrade has stored notify."),
    KEY(STRINGS, struct kap_config_alert, subject_tags, "subject-tags",
        "The first of these tags that an alert has says what it is about. Default: agent_host, host, host.name, "
        "hostname, the objects of Kubernetes down to pod and node, instance, entity. Must be equal on all members."),
    KEY(INT, struct kap_config_alert, history_size, "history-size",
        "Disk space for the history of alerts and notifications, in bytes. Texts and copies of other members need up "
        "to 7/8 of it in addition. 0: no history."),
    KEY(DURATION, struct kap_config_alert, history_age_ns, "history-age",
        "Older entries of the history are deleted. 0: never."),
    END,
};
static enum kap_status check_alert(const void *config, struct kap_error *err)
{
    const struct kap_config_alert *c = config;
    if (c->resolve_timeout_ns < KAP_S || c->resolve_timeout_ns > 87600 * KAP_HOUR)
        return kap_fail(err, KAP_EINVAL, "resolve-timeout must be between 1s and 87600h");
    /* Existing files may have "single-report", which means "report". */
    if (c->default_texts.n && !kap_str_is(c->default_texts, "report") && !kap_str_is(c->default_texts, "classic") &&
        !kap_str_is(c->default_texts, "single-report"))
        return kap_fail(err, KAP_EINVAL, "default-texts must be \"report\" or \"classic\"");
    if (c->mentions_in_data.n && !kap_str_is(c->mentions_in_data, "notify") && !kap_str_is(c->mentions_in_data, "text"))
        return kap_fail(err, KAP_EINVAL, "mentions-in-data must be \"notify\" or \"text\"");
    return KAP_OK;
}
static const struct kap_section alert_section = { .name = "alert",
                                                  .doc = "Alert events and topics.",
                                                  .page = "concepts/alerts.md",
                                                  .size = sizeof(struct kap_config_alert),
                                                  .init = alert_init,
                                                  .props = alert_props,
                                                  .check = check_alert };

/* --- [storage], [task], [replay], [load] --- */

static void storage_init(void *config)
{
    *(struct kap_config_storage *)config = (struct kap_config_storage){ .boltdb = KAP_STR("./kapacitor.db") };
}
static const struct kap_prop storage_props[] = {
    KEY(STRING, struct kap_config_storage, boltdb, "boltdb",
        "Database of a stock Kapacitor, which is imported at the first start. Default: kapacitor.db in data_dir."),
    END,
};
static const struct kap_section storage_section = { .name = "storage",
                                                    .doc = "Import from a stock Kapacitor.",
                                                    .page = "start/migration.md",
                                                    .size = sizeof(struct kap_config_storage),
                                                    .init = storage_init,
                                                    .props = storage_props };

static void task_init(void *config)
{
    *(struct kap_config_task *)config = (struct kap_config_task){ .dir = KAP_STR("./tasks"),
                                                                  .snapshot_interval_ns = KAP_MINUTE,
                                                                  .fill = true };
}
static const struct kap_prop task_props[] = {
    KEY(STRING, struct kap_config_task, dir, "dir", "Accepted, without effect."),
    SET(DURATION, struct kap_config_task, snapshot_interval_ns, "snapshot-interval", "\"1m0s\"",
        "Time between two checkpoints of the state of a task."),
    KEY(INT, struct kap_config_task, memory_budget, "memory-budget",
        "Bytes from which a task refuses new groups. At twice as many it is stopped with an error. 0: tasks share the "
        "memory of the machine or container."),
    KEY(DURATION, struct kap_config_task, forget_groups_after_ns, "forget-groups-after",
        "Tasks delete the state of groups that have had no data for this long, such as those of removed hosts. 0: "
        "never."),
    KEY(BOOL, struct kap_config_task, fill, "fill",
        "Fill the windows of stream tasks that begin, or have missed data, with the past from the input log and "
        "InfluxDB."),
    END,
};
static const struct kap_section task_section = {
    .name = "task", .doc = "Tasks.", .size = sizeof(struct kap_config_task), .init = task_init, .props = task_props
};

static void replay_init(void *config)
{
    *(struct kap_config_replay *)config = (struct kap_config_replay){ .dir = KAP_STR("") };
}
static const struct kap_prop replay_props[] = {
    KEY(STRING, struct kap_config_replay, dir, "dir", "Directory of recordings. Default: replay in data_dir."),
    END,
};
static const struct kap_section replay_section = { .name = "replay",
                                                   .doc = "Recordings.",
                                                   .size = sizeof(struct kap_config_replay),
                                                   .init = replay_init,
                                                   .props = replay_props };

static void load_init(void *config)
{
    *(struct kap_config_load *)config = (struct kap_config_load){ .dir = KAP_STR("./load") };
}
static const struct kap_prop load_props[] = {
    KEY(BOOL, struct kap_config_load, enabled, "enabled",
        "Read the definitions in the directory at the start, at SIGHUP, and when they change."),
    KEY(STRING, struct kap_config_load, dir, "dir", "The directory, as an absolute path."),
    END,
};
static enum kap_status check_load(const void *config, struct kap_error *err)
{
    const struct kap_config_load *c = config;
    return !c->enabled || kap_str_has_prefix(c->dir, KAP_STR("/"))
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "dir must be an absolute path, not \"%.*s\"", KAP_STR_ARG(c->dir));
}
static const struct kap_section load_section = { .name = "load",
                                                 .doc = "Definitions from files.",
                                                 .page = "guides/definitions.md",
                                                 .size = sizeof(struct kap_config_load),
                                                 .init = load_init,
                                                 .props = load_props,
                                                 .check = check_load };

/* --- [logging], [stats], [reporting], [enterprise], [deadman], [config-override] --- */

static void logging_init(void *config)
{
    *(struct kap_config_logging *)config = (struct kap_config_logging){ .file = KAP_STR("STDERR"),
                                                                        .level = KAP_STR("INFO"),
                                                                        .format = KAP_STR("logfmt") };
}
static const struct kap_prop logging_props[] = {
    KEY(STRING, struct kap_config_logging, file, "file", "\"STDERR\", \"STDOUT\" or the path of a file."),
    KEY(STRING, struct kap_config_logging, format, "format", "\"logfmt\", or \"json\" for an object on each line."),
    KEY(STRING, struct kap_config_logging, level, "level", "\"DEBUG\", \"INFO\", \"WARN\", \"ERROR\" or \"OFF\"."),
    END,
};
static enum kap_status check_logging(const void *config, struct kap_error *err)
{
    const struct kap_str format = ((const struct kap_config_logging *)config)->format;
    return kap_str_is(format, "logfmt") || kap_str_is(format, "json")
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "format must be \"logfmt\" or \"json\", not \"%.*s\"", KAP_STR_ARG(format));
}

static const struct kap_section logging_section = { .name = "logging",
                                                    .doc = "The log.",
                                                    .size = sizeof(struct kap_config_logging),
                                                    .init = logging_init,
                                                    .props = logging_props,
                                                    .check = check_logging };

static void stats_init(void *config)
{
    *(struct kap_config_stats *)config = (struct kap_config_stats){
        .enabled = true,
        .interval_ns = 10 * KAP_S,
        .database = KAP_STR("_kapacitor"),
        .retention_policy = KAP_STR("autogen"),
        .timing_sample_rate = 0.1,
        .timing_movavg_size = 1000,
    };
}
static const struct kap_prop stats_props[] = {
    KEY(BOOL, struct kap_config_stats, enabled, "enabled",
        "Write statistics of this server as points, which tasks can read."),
    KEY(DURATION, struct kap_config_stats, interval_ns, "stats-interval", "Time between two points of a statistic."),
    KEY(STRING, struct kap_config_stats, database, "database", "Database of these points."),
    KEY(STRING, struct kap_config_stats, retention_policy, "retention-policy", "Retention policy of these points."),
    KEY(FLOAT, struct kap_config_stats, timing_sample_rate, "timing-sample-rate", "Accepted, without effect."),
    KEY(INT, struct kap_config_stats, timing_movavg_size, "timing-movavg-size", "Accepted, without effect."),
    END,
};
static const struct kap_section stats_section = { .name = "stats",
                                                  .doc = "Statistics of this server as points.",
                                                  .page = "reference/metrics.md",
                                                  .size = sizeof(struct kap_config_stats),
                                                  .init = stats_init,
                                                  .props = stats_props };

/* [reporting] has no effect, since this server sends no usage reports. It is accepted because every file of Kapacitor
 * 1.5.7 has it. */
struct reporting {
    bool enabled;
    struct kap_str url;
};
static void reporting_init(void *config)
{
    *(struct reporting *)config = (struct reporting){ .url = KAP_STR("") };
}
static const struct kap_prop reporting_props[] = {
    KEY(BOOL, struct reporting, enabled, "enabled", "Accepted, without effect: nothing is reported."),
    KEY(STRING, struct reporting, url, "url", "Accepted, without effect."),
    END,
};
static const struct kap_section reporting_section = { .name = "reporting",
                                                      .doc = "Accepted, without effect.",
                                                      .size = sizeof(struct reporting),
                                                      .init = reporting_init,
                                                      .props = reporting_props };

/* [enterprise] has the licence keys of Kapacitor Enterprise. It has no effect, and is accepted so that the files of
 * that product load. */
struct enterprise {
    bool registration_enabled;
    struct kap_str registration_server_url, license_key, license_path;
};
static void enterprise_init(void *config)
{
    *(struct enterprise *)config = (struct enterprise){ .registration_server_url = KAP_STR(""),
                                                        .license_key = KAP_STR(""),
                                                        .license_path = KAP_STR("") };
}
static const struct kap_prop enterprise_props[] = {
    KEY(BOOL, struct enterprise, registration_enabled, "registration-enabled", "Accepted, without effect."),
    KEY(STRING, struct enterprise, registration_server_url, "registration-server-url", "Accepted, without effect."),
    SECRET(STRING, struct enterprise, license_key, "license-key", "Accepted, without effect."),
    KEY(STRING, struct enterprise, license_path, "license-path", "Accepted, without effect."),
    END,
};
static const struct kap_section enterprise_section = { .name = "enterprise",
                                                       .doc = "Accepted, without effect.",
                                                       .size = sizeof(struct enterprise),
                                                       .init = enterprise_init,
                                                       .props = enterprise_props };

static void deadman_init(void *config)
{
    *(struct kap_config_deadman *)config = (struct kap_config_deadman){
        .interval_ns = 10 * KAP_S,
        .id = KAP_STR("{{ .Group }}:NODE_NAME for task '{{ .TaskName }}'"),
        .message = KAP_STR("{{ .ID }} is {{ if eq .Level \"OK\" }}alive{{ else }}dead{{ end }}: "
                           "{{ index .Fields \"emitted\" | printf \"%0.3f\" }} points/INTERVAL."),
    };
}
static const struct kap_prop deadman_props[] = {
    KEY(DURATION, struct kap_config_deadman, interval_ns, "interval",
        "Length of the intervals in which points are counted."),
    KEY(FLOAT, struct kap_config_deadman, threshold, "threshold",
        "A group with at most this number of points in an interval is dead."),
    KEY(STRING, struct kap_config_deadman, id, "id", "Template of the event ID."),
    KEY(STRING, struct kap_config_deadman, message, "message", "Template of the message."),
    KEY(BOOL, struct kap_config_deadman, global, "global", "Add a deadman alert to every task."),
    END,
};
static const struct kap_section deadman_section = { .name = "deadman",
                                                    .doc = "Defaults of deadman alerts.",
                                                    .page = "nodes/deadman.md",
                                                    .size = sizeof(struct kap_config_deadman),
                                                    .init = deadman_init,
                                                    .props = deadman_props };

static void override_init(void *config)
{
    *(struct kap_config_override *)config = (struct kap_config_override){ .enabled = true };
}
static const struct kap_prop override_props[] = {
    KEY(BOOL, struct kap_config_override, enabled, "enabled", "Allow changes of this configuration through the API."),
    END,
};
static const struct kap_section override_section = { .name = "config-override",
                                                     .doc = "Changes of the configuration through the API.",
                                                     .page = "operation/server.md",
                                                     .size = sizeof(struct kap_config_override),
                                                     .init = override_init,
                                                     .props = override_props };

/* --- Tables whose keys the user chooses --- */

enum kap_status kap_config_add_pair(struct kap_config_pairs *pairs, struct kap_arena *arena, const struct kap_arg *args,
                                    size_t nargs, bool has_lists, struct kap_error *err)
{
    if (nargs != 2 || args[0].kind != KAP_ARG_VALUE || args[0].value.type != KAP_STRING)
        return kap_fail(err, KAP_EINVAL, "must be a table");
    struct kap_config_pair pair = { .key = args[0].value.s, .value = KAP_STR("") };
    if (has_lists && args[1].kind == KAP_ARG_LIST) {
        pair.values.v = KAP_ARENA_ARRAY(arena, struct kap_str, args[1].nlist);
        for (; pair.values.n < args[1].nlist; pair.values.n++)
            pair.values.v[pair.values.n] = args[1].list[pair.values.n].value.s;
    } else if (!has_lists && args[1].kind == KAP_ARG_VALUE && args[1].value.type == KAP_STRING) {
        pair.value = args[1].value.s;
    } else {
        return kap_fail(err, KAP_EINVAL, "'%.*s' must be a %s", KAP_STR_ARG(pair.key),
                        has_lists ? "list of strings" : "string");
    }
    for (size_t i = 0; i < pairs->n; i++) {
        if (kap_str_eq(pairs->v[i].key, pair.key)) {
            pairs->v[i] = pair;
            return KAP_OK;
        }
    }
    if (pairs->n == pairs->cap) {
        pairs->cap = pairs->cap ? pairs->cap * 2 : 4;
        struct kap_config_pair *v = KAP_ARENA_ARRAY(arena, struct kap_config_pair, pairs->cap);
        if (pairs->n > 0)
            memcpy(v, pairs->v, pairs->n * sizeof *v);
        pairs->v = v;
    }
    pairs->v[pairs->n++] = pair;
    return KAP_OK;
}

/* --- [[udp]] --- */

static void udp_init(void *config)
{
    *(struct kap_config_udp *)config = (struct kap_config_udp){
        .bind_address = KAP_STR(""),
        .database = KAP_STR(""),
        .retention_policy = KAP_STR(""),
        .buffer = 1000,
    };
}
static const struct kap_prop udp_props[] = {
    KEY(BOOL, struct kap_config_udp, enabled, "enabled", "Listen for points."),
    KEY(STRING, struct kap_config_udp, bind_address, "bind-address", "Address of the UDP socket."),
    KEY(STRING, struct kap_config_udp, database, "database", "Database of the points."),
    KEY(STRING, struct kap_config_udp, retention_policy, "retention-policy", "Retention policy of the points."),
    KEY(INT, struct kap_config_udp, buffer, "buffer", "Number of packets that may wait for processing."),
    KEY(INT, struct kap_config_udp, read_buffer, "read-buffer",
        "Size of the socket's receive buffer, in bytes. 0: the default of the system."),
    END,
};
static const struct kap_section udp_section = {
    .name = "udp",
    .doc = "Points in line protocol by UDP.",
    .page = "guides/influxdb.md",
    .size = sizeof(struct kap_config_udp),
    .init = udp_init,
    .props = udp_props,
    .is_repeatable = true,
};

const struct kap_section *const kap_config_sections[] = {
    &root_section,
    &http_section,
    &kap_influxdb_section,
    &logging_section,
    &alert_section,
    &task_section,
    &cluster_section,
    &rpc_section,
    &auth_section,
    &tls_section,
    &storage_section,
    &replay_section,
    &load_section,
    &stats_section,
    &reporting_section,
    &deadman_section,
    &override_section,
    &enterprise_section,
    &kap_influxdb_queue_section,
    &kap_input_section,
    &kap_backtest_section,
    &kap_heartbeat_section,
    &kap_sso_section,
    &kap_audit_section,
    &kap_prometheus_section,
    &udp_section,
    NULL,
};
