/* The server's configuration (kapacitor.conf). It is loaded at the start and at SIGHUP from these sources, of which the
 * later ones win: the defaults, the TOML file, environment variables, and the command line.
 * Changes made through the API ("overrides") are applied on top of that, and result in a new configuration.
 *
 * Terms:
 * - A section is a plain struct with a table of properties (struct kap_prop), each of which describes one key. The
 *   table drives reading, checking, environment variables (KAPACITOR_HTTP_BIND_ADDRESS), printing and redaction. Each
 *   type of alert handler supplies its own section (lang/pipeline/handler.h).
 * - An element is one instance of a section's struct. [http] has one, and [[influxdb]] has one for each occurrence.
 * - A note is a finding that does not prevent the start, such as an unknown key or an unsupported section of Kapacitor
 *   1.5.7. A value of the wrong type is an error instead, whose message has the file, line and key.
 *
 * All returned pointers are borrowed from the configuration. A loaded configuration is immutable, so any thread may
 * read it. */
#ifndef KAP_CONFIG_CONFIG_H
#define KAP_CONFIG_CONFIG_H

#include "base/logging/log.h"
#include "config/toml.h"
#include "lang/pipeline/descriptor.h"

struct kap_handler_type; /* Defined in lang/pipeline/handler.h. */
struct kap_handler_need; /* Defined in lang/pipeline/handler.h. */
struct kap_config;
struct kap_json; /* Defined in base/encoding/json.h. */

/* The static description of a section. */
struct kap_section {
    /* Such as "http". The keys at the top of the file belong to the section "". */
    const char *name;
    /* One or two sentences for the documentation. */
    const char *doc;
    /* Path of a page in docs/ with more details, or NULL. */
    const char *page;
    /* Size of the struct of one element. */
    size_t size;
    /* Sets the defaults of a zeroed element. May be NULL. */
    void (*init)(void *config);
    /* The keys, ended by KAP_PROP_END. For a TOML table (KAP_PROP_CALL), set() is called with the key and value of each
     * entry. */
    const struct kap_prop *props;
    /* The section may occur several times, as [[name]]. A plain [name] then counts as one element. */
    bool is_repeatable;
    /* If a repeatable section has only one element, KAPACITOR_NAME_KEY is accepted as well as KAPACITOR_NAME_0_KEY. */
    bool env_without_index;
    /* A repeatable section gets one element with the defaults if the file has none. */
    bool has_default;
    /* The key whose value names an element, such as "endpoint", or NULL. */
    const char *element_key;
    /* The API may change the section while the server runs. */
    bool is_overridable;
    /* The elements of this repeatable section are written as named subtables, such as [udf.functions.NAME]. */
    bool is_keyed;
    /* In a keyed section, the offset of the struct kap_str that receives the subtable's name. */
    size_t key_offset;
    /* Keys that must not be empty in an enabled element, ended by a zeroed entry. May be NULL. */
    const struct kap_handler_need *needs;
    /* Validates an element beyond what `props` and `needs` express. May be NULL. */
    enum kap_status (*check)(const void *config, struct kap_error *err);
    /* For a handler's section, returns why no event can be delivered with this valid element, or NULL if no reason is
     * known. It is called with NULL for `options`, and its result becomes a note. May be NULL. */
    const char *(*precheck)(const void *options, const void *config);
};

/* The arguments of kap_config_load(), most of which are command line flags. */
struct kap_config_args {
    /* The flag -config. If NULL, KAPACITOR_CONFIG_PATH and the standard locations are tried; a file is not required. */
    const char *path;
    /* The flag -hostname, or NULL. */
    const char *hostname;
    /* The flags of these names, as comma-separated lists, or NULL. */
    const char *disable_handlers, *blacklist_cidrs;
    /* The flag -shadow. */
    bool shadow;
    /* NULL-terminated list of "NAME=value". If NULL, the environment of the process is used. */
    const char *const *env;
    /* NULL-terminated list of the handler types whose sections are accepted. May be NULL. */
    const struct kap_handler_type *const *handlers;
    /* NULL-terminated list of sections in addition to kap_config_sections. May be NULL. */
    const struct kap_section *const *sections;
    /* Notes about unknown keys, sections and variables, or about a bad hostname, make the load fail. */
    bool strict;
    /* NULL-terminated list of the top-level keys and sections to read from the file. If NULL, all are read. */
    const char *const *only_names;
};

/* A finding about a configuration that is nevertheless usable. */
struct kap_config_note {
    /* KAP_LOG_WARN for a probable mistake, KAP_LOG_INFO for a harmless setting without effect. */
    enum kap_log_level level;
    /* Such as "/etc/kapacitor/kapacitor.conf:12:3: unknown key ...". */
    struct kap_str text;
};

/* Reads and validates the configuration. The caller frees *ret with kap_config_free(). */
enum kap_status kap_config_load(const struct kap_config_args *args, struct kap_config **ret, struct kap_error *err);
void kap_config_free(struct kap_config *c);

/* Returns the path of the file that was read, or NULL if there was none. */
const char *kap_config_path(const struct kap_config *c);
/* Sets *ret to the array of notes, and returns their number. */
size_t kap_config_notes(const struct kap_config *c, const struct kap_config_note **ret);
/* Returns the struct of a section, or its first element if it is repeatable. Returns NULL if the section is unknown or
 * has no element. */
const void *kap_config_section(const struct kap_config *c, const char *name);
/* Returns all elements of a section as an array of its struct, or NULL if there are none. */
const void *kap_config_elements(const struct kap_config *c, const char *name, size_t *ret_n);
/* Returns whether the section was set by the file, the environment or an override. */
bool kap_config_is_given(const struct kap_config *c, const char *name);
/* Returns whether the file or the environment has set this key of a section that has one element. */
bool kap_config_has_key(const struct kap_config *c, const char *section, const char *key);
/* Appends the effective configuration as TOML, including all secrets. */
void kap_config_print(const struct kap_config *c, struct kap_buf *out);
/* Like kap_config_print(), but a secret that was read from a file is printed as KEY-file = PATH. This is the output of
 * `kapacitord config`. */
void kap_config_print_with_paths(const struct kap_config *c, struct kap_buf *out);
/* Appends a single value as TOML. */
void kap_config_print_value(struct kap_buf *out, const struct kap_toml *v);
/* Calls `fn` for each key whose value differs between `a` and `b`, except in overridable sections. If the number of a
 * section's elements differs, `fn` is called with the key "". Both configurations must have the same list of
 * sections. */
void kap_config_each_difference(const struct kap_config *a, const struct kap_config *b,
                                void (*fn)(void *ctx, const char *section, const char *key), void *ctx);
/* The text that is shown in place of a credential. */
#define KAP_CONFIG_HIDDEN "xxxxx"
/* Appends `value`. If it is a URL, its password and credentials in its query are replaced by KAP_CONFIG_HIDDEN. */
void kap_config_redact_url(struct kap_str value, struct kap_buf *out);
/* Writes the keys of one element to `options` as a JSON object, the way the API shows them. A secret key is written as
 * true if it is set and false if not. Credentials within other values (URLs, headers) are replaced by
 * KAP_CONFIG_HIDDEN. `redacted`, unless NULL, receives an array of the names of the secret keys. Returns false if there
 * is no such element. */
bool kap_config_show(const struct kap_config *c, const char *section, size_t element, struct kap_json *options,
                     struct kap_json *redacted);
/* Like kap_config_show(), but credentials within URLs and headers are not replaced. The output must not be shown to
 * users. */
bool kap_config_reveal(const struct kap_config *c, const char *section, size_t element, struct kap_json *options);

/* --- Overrides: values set through the API, on top of the file and the environment --- */

struct json_t; /* Defined by jansson. */

/* One override, which sets keys of an element or adds an element. */
struct kap_config_change {
    /* `element` is the value of the section's `element_key`. If it is empty and `create` is false, all elements are
     * changed. */
    struct kap_str section, element;
    /* A new element with this name is added. */
    bool create;
    /* JSON object of the keys to set and their values. */
    const struct json_t *options;
};

/* Makes a copy of `base` with the changes applied. The caller frees *ret, and `base` must outlive it. Error messages
 * match Kapacitor 1.5.7: "failed to override configuration talk/: unknown options [x] in section talk". */
enum kap_status kap_config_override(const struct kap_config *base, const struct kap_config_change *changes, size_t n,
                                    struct kap_config **ret, struct kap_error *err);
/* Returns the i-th overridable section in byte order of the names, or NULL past the end. */
const struct kap_section *kap_config_overridable_at(const struct kap_config *c, size_t i);
/* Finds the i-th element of a section in byte order of the element names. Sets *ret_name to its name, and *ret_element
 * to its index for kap_config_show(). Returns false past the end. */
bool kap_config_element_name(const struct kap_config *c, const char *section, size_t i, struct kap_str *ret_name,
                             size_t *ret_element);

/* Appends the "host:port" at which others reach a service. That is `advertise` if it is not empty, and otherwise
 * `hostname` with the port of `bind`. */
void kap_config_advertised_address(struct kap_str advertise, struct kap_str bind, struct kap_str hostname,
                                   struct kap_buf *out);

/* --- The structs of the sections, whose keys are all described in sections.c and section_NAME.c --- */

/* The keys before the first section. Here and in the structs below, each field holds the key of the same name, and an
 * unset string is empty instead of NULL. */
struct kap_config_root {
    /* Name under which others reach this server. */
    struct kap_str hostname;
    /* Directory of all data. The server does not start if it is empty. */
    struct kap_str data_dir;
    bool skip_config_overrides;
    struct kap_str default_retention_policy;
    /* The kinds of handlers that send nothing, and the networks that HTTP requests must not reach ("10.0.0.0/8" or
     * "private"). */
    struct kap_strings disable_handlers, blacklist_cidrs;
    /* Shadow mode: the server processes data, but changes nothing outside itself (base/daemon/shadow.h). */
    bool shadow;
};

/* [http]: the HTTP API and the console. */
struct kap_config_http {
    /* Comma-separated base URLs for links to the console. If empty, {{ .Link }} uses this member's API address. */
    struct kap_str console_url;
    /* Listening address, such as ":9092". */
    struct kap_str bind_address;
    struct kap_str advertise_address;
    bool auth_enabled, log_enabled, log_accepted_writes, write_tracing, pprof_enabled, https_enabled;
    struct kap_str https_certificate, https_private_key, shared_secret;
    /* Origins of other web sites that may call the API. Kapacitor 1.5.7 lacks this key. */
    struct kap_strings allowed_origins;
    /* Header in which a trusted proxy names the user, or empty. */
    struct kap_str user_header;
    /* Networks of the proxies whose `user_header` is trusted. */
    struct kap_strings trusted_proxies;
    int64_t shutdown_timeout_ns;
    /* Limit of one /write body after decompression. Kapacitor 1.5.7 lacks this key. */
    int64_t max_write_bytes;
    /* Limit of concurrent connections. Kapacitor 1.5.7 lacks this key. */
    int64_t max_connections;
    /* Limit of a request's first line and headers together. Kapacitor 1.5.7 lacks this key. */
    int64_t max_header_bytes;
};

/* [tls]: cipher suites and protocol versions of the HTTPS server. */
struct kap_config_tls {
    struct kap_strings ciphers;
    struct kap_str min_version, max_version;
};

/* The default of [auth] bcrypt-cost. */
#define KAP_CONFIG_BCRYPT_COST 10
/* [auth]: users of the API. The `meta_` keys of InfluxDB Enterprise have no effect. */
struct kap_config_auth {
    /* Has no effect; [http] auth-enabled turns authentication on. */
    bool enabled;
    int64_t cache_expiration_ns, bcrypt_cost;
    struct kap_str meta_addr, meta_username, meta_password, meta_internal_shared_secret, meta_ca, meta_cert, meta_key;
    bool meta_use_tls, meta_insecure_skip_verify;
    /* An admin who is created at the start if there is none yet (api/http/authentication/first_admin.h). */
    struct kap_str first_admin, first_admin_password;
};

/* [cluster]: gossip, joining, and the number of replicas. */
struct kap_config_cluster {
    /* Listening address of gossip, such as ":9090". */
    struct kap_str bind_address;
    struct kap_str advertise_address;
    /* The only valid role is "worker". */
    struct kap_strings roles;
    /* Members that each gossip round is sent to; 0 selects 3. */
    int64_t gossip_members;
    /* Time between gossip rounds; 0 selects 200 ms. */
    int64_t gossip_interval_ns;
    /* Time between exchanges of the full member list; 0 selects 30 s. */
    int64_t gossip_sync_interval_ns;
    /* Number of members that run each task; 0 means all. */
    int64_t task_redundancy;
    /* RPC addresses of the servers that form the cluster. */
    struct kap_strings join;
    /* Secret that servers must prove to each other in order to join. */
    struct kap_str shared_secret;
    /* Gossip addresses of observers that are not members, such as Serf agents. */
    struct kap_strings gossip_join;
    /* Base64 keys, of which the first encrypts and all decrypt. If there are none, the cluster creates a key. */
    struct kap_strings gossip_keys;
    bool gossip_plain_text;
};

/* [rpc]: calls between members. */
struct kap_config_rpc {
    /* Listening address, such as ":9091". */
    struct kap_str bind_address;
    struct kap_str advertise_address;
    /* Log when a connection opens or closes. */
    bool enable_grpc_logging;
    /* PEM files for TLS with the operator's own CA. Either all three are set or none. */
    struct kap_str tls_ca, tls_cert, tls_key;
    bool plain_text;
};

/* [alert]: alert events and topics. */
struct kap_config_alert {
    bool persist_topics;
    int64_t topic_buffer_length;
    /* Members that must have an event before it is sent; 0 means all. */
    int64_t redundancy;
    int64_t delay_per_member_ns, full_sync_interval_ns;
    /* Age at which an undelivered event becomes a dead letter; 0 means never. */
    int64_t give_up_after_ns;
    /* Time after which an idle event ID in the state OK is deleted; 0 means never. */
    int64_t forget_after_ns;
    int64_t resolve_timeout_ns;
    int64_t new_outage_after_ns;
    /* Messages about single alerts that mail and chats get in 10 s, before further alerts are combined; 0 means no
     * limit. */
    int64_t single_messages;
    /* Notifications contain action links, which acknowledge or silence an alert without a login. */
    bool answer_links;
    /* What people are sent where no user has written a text: "report" or "classic". Read it with
     * kap_overrides_get_default_texts(). */
    struct kap_str default_texts;
    /* "notify" or "text". Read it with kap_overrides_get_mentions_in_data(). */
    struct kap_str mentions_in_data;
    /* The tags that say what an alert is about (alerts/state/events/identity.h). If it is empty, a default applies. */
    struct kap_strings subject_tags;
    /* Limits of the alert history. A size of 0 bytes disables the history, and an age of 0 means no limit. */
    int64_t history_size, history_age_ns;
};

/* [storage]: the import of Kapacitor 1.x data. */
struct kap_config_storage {
    struct kap_str boltdb; /* Path of the database of Kapacitor 1.x, which is imported at the first start. */
};

/* [task]: limits and defaults of tasks. */
struct kap_config_task {
    struct kap_str dir; /* Has no effect. */
    int64_t snapshot_interval_ns;
    int64_t memory_budget; /* Bytes from which a task refuses new groups. With 0, tasks share the machine's memory. */
    bool fill;             /* Stream tasks are backfilled with past points from the input log and InfluxDB. */
    int64_t forget_groups_after_ns; /* Time without data after which a group's state is deleted; 0 means never. */
};

/* [replay]: the directory of recordings. */
struct kap_config_replay {
    struct kap_str dir;
};

/* [load]: the load directory, from whose files tasks, handlers and other definitions are read. */
struct kap_config_load {
    bool enabled;
    struct kap_str dir;
};

/* [logging]: the server's log. */
struct kap_config_logging {
    struct kap_str file, level, format; /* `file` may also be "STDERR" or "STDOUT". `format` is "logfmt" or "json". */
};

/* [stats]: the server's own statistics, written as points. */
struct kap_config_stats {
    bool enabled;
    int64_t interval_ns;
    struct kap_str database, retention_policy;
    double timing_sample_rate;
    int64_t timing_movavg_size;
};

/* [deadman]: defaults of the alerts about missing data. */
struct kap_config_deadman {
    int64_t interval_ns;
    double threshold;
    struct kap_str id, message;
    bool global;
};

/* [config-override]: whether the API may change the configuration. */
struct kap_config_override {
    bool enabled;
};

/* One entry of a table whose keys the user chooses, such as `headers`. It is allocated in the configuration's arena. */
struct kap_config_pair {
    struct kap_str key;
    struct kap_str value;      /* Used in a table of strings. */
    struct kap_strings values; /* Used in a table of lists of strings. */
};
struct kap_config_pairs {
    struct kap_config_pair *v;
    size_t n, cap;
};

/* Helper for the set() function of a table property. Adds the key and value in `args` to `pairs`, or replaces the value
 * of an existing key. The value must be a list of strings if `has_lists` is true, and a string otherwise. */
enum kap_status kap_config_add_pair(struct kap_config_pairs *pairs, struct kap_arena *arena, const struct kap_arg *args,
                                    size_t nargs, bool has_lists, struct kap_error *err);

/* [[influxdb]]: an InfluxDB that tasks query and write to, and whose new points the server subscribes to. */
struct kap_config_influxdb {
    bool enabled, is_default;
    struct kap_str name;
    struct kap_strings urls;
    struct kap_str username, password, token;
    struct kap_str ssl_ca, ssl_cert, ssl_key;
    bool insecure_skip_verify, http_shared_secret;
    int64_t timeout_ns, startup_timeout_ns;
    struct kap_str compression;
    bool disable_subscriptions;
    struct kap_str subscription_protocol, subscription_mode, subscription_path;
    /* Both map a database to a list of retention policies. */
    struct kap_config_pairs subscriptions, excluded_subscriptions;
    struct kap_str kapacitor_hostname, udp_bind;
    int64_t http_port, udp_buffer, udp_read_buffer, subscriptions_sync_interval_ns;
    /* Points are queued on disk while this InfluxDB does not accept them. */
    bool queue;
    /* A size for kap_size_parse(), such as "10g". "0" means no limit. */
    struct kap_str queue_max_size;
    int64_t queue_max_age_ns;
};

/* [influxdb-queue]: the directory of the disk queues, and the space that they leave free. */
struct kap_config_influxdb_queue {
    struct kap_str dir, min_free;
};

/* [backtest]: running tasks on past data. */
struct kap_config_backtest {
    bool enabled, low_priority;
    struct kap_str cache_size;
};

/* [heartbeat]: a periodic request to an external monitor, which raises an alarm when the requests stop. */
struct kap_config_heartbeat {
    /* If empty, no heartbeat is sent. */
    struct kap_str url;
    struct kap_str method, body;
    struct kap_config_pairs headers;
    int64_t interval_ns;
    /* The heartbeat stops if no task has processed data, or a handler has failed, for this long. 0 disables the
     * check. */
    int64_t data_timeout_ns, delivery_timeout_ns;
};

/* [[udp]]: a listener for points in line protocol. */
struct kap_config_udp {
    bool enabled;
    struct kap_str bind_address, database, retention_policy;
    int64_t read_buffer, buffer;
};

extern const struct kap_section *const kap_config_sections[]; /* The built-in sections, terminated by NULL. */

#endif
