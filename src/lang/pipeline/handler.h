/* The interface that each kind of alert handler (Slack, email, exec..) implements. A handler delivers alert events to
 * an endpoint. Each kind is a file in alerts/handlers/ that exports one struct kap_handler_type. The dispatcher
 * (alerts/notify) queues the events and calls the handler.
 *
 * A handler for an HTTP service implements build(), a pure function that makes a request from an event. The dispatcher
 * does the I/O, TLS, retries and limits, and evaluates the response. The few other handlers (log, exec, tcp, smtp,
 * mqtt, kafka, snmp) implement send() instead, which runs on a delivery thread and may block up to its timeout.
 *
 * A handler has two sets of settings. Its "options" belong to one handler. They come from TICKscript (an "inline"
 * handler of an alert node), or from a handler file or the API (a topic handler). Its "config" is the section of the
 * server's configuration that all handlers of the kind share.
 *
 * Further terms:
 * - A "topic" is a named stream of alert events, to which handlers are attached.
 * - A "member" is one server of a cluster. The "leader" is the member that decides what is sent, and the others are
 *   "followers".
 * - A "summary" is one notification about several alerts. An "incident" is a group of related alerts, or the record
 *   that a service such as PagerDuty keeps for an alert.
 * - The "control loop" is the server's main thread, which must never block.
 *
 * Ownership: descriptors are constants. An options struct lives in an arena of its creator and is read-only after
 * check(). */
#ifndef KAP_LANG_PIPELINE_HANDLER_H
#define KAP_LANG_PIPELINE_HANDLER_H

#include <stdatomic.h>
#include "base/text/str.h"
#include "lang/pipeline/descriptor.h"

struct json_t;    /* jansson */
struct kap_event; /* alerts/state/events/event.h */

/* The result of one attempt to deliver an event. */
enum kap_verdict {
    KAP_SENT,    /* The endpoint confirmed the delivery. */
    KAP_RETRY,   /* The attempt failed, but a later one may succeed. */
    KAP_GIVE_UP, /* No attempt can succeed, so the event is kept as a dead letter, in the list of undelivered events. */
    KAP_UNSURE,  /* The event may have arrived, but was not confirmed. It is retried only a few times. */
};

/* Maps an HTTP response to a verdict, for cases in which the status alone is misleading. The first rule that matches
 * applies. */
struct kap_http_rule {
    /* The status to match, such as 429. One digit matches its class (4 is 4xx), and 0 matches every status. */
    int status;
    /* Dotted path of a member of the JSON response, such as "result.success". If NULL, the body is searched as text. */
    const char *member;
    /* The value that `member` must have, or else a text that the body must contain. NULL matches anything. */
    const char *value;
    enum kap_verdict verdict;
    /* With KAP_RETRY, the minimum delay in seconds before the next attempt. */
    int pause_s;
};

/* An HTTP request that build() fills in. Its strings live in the arena passed to build(). */
struct kap_http_out {
    /* Defaults to "POST". */
    const char *method;
    struct kap_str url, body;
    /* Lines of the form "Name: value", terminated by NULL. May be NULL. */
    const char **headers;
    const char *username, *password;
    /* Time limit of the request; 0 means 30 seconds. */
    int64_t timeout_ns;
    /* The server's TLS certificate is not verified. */
    bool skip_verify;
    const char *ca_file, *cert_file, *key_file;
    /* The URL and the body of a second request that belongs to the same attempt, for amend(). Each may be empty. */
    struct kap_str next_url, next_body;
    /* If the request starts a phone call, the time until the same number may be called again. */
    int64_t call_ns;
};

/* What alerts/notify/content/link.h needs to put links to the web console into a notification. */
struct kap_link_env {
    /* URLs of the web console on several members of the cluster. If it is empty, notifications have no links. */
    struct kap_strings consoles;
    /* Bit i is set if the member behind `consoles.v[i]` is down. */
    unsigned down_mask;
    /* ID of the handler that sends the notification. */
    struct kap_str handler;
    /* The event is a summary of several events. */
    bool is_summary;
    /* The alerts of the summary all belong to one incident, which can be acknowledged. */
    bool is_incident;
    /* Title of a summary: the names of its incidents, or the number of its alerts. */
    struct kap_str title;
    /* Writes to `ret` the token for action links, which acknowledge or silence the alert without a login. Returns false
     * if this notification cannot have such links. NULL if no notification can. */
    bool (*token)(void *ctx, const struct kap_link_env *links, const struct kap_event *ev, char *ret);
    /* The events of the notification as they were queued: one alert, the alerts of a burst, or one group event. They
     * are valid during build() and send(). There are none in a service test. */
    struct kap_event *const *events;
    size_t nevents;
};

struct kap_topics;     /* alerts/state/topics/topics.h */
struct kap_rule_facts; /* alerts/notify/content/report.h */

/* What the server provides to a handler in addition to its options. */
struct kap_handler_env {
    /* The config structs of the handler's section, `nconfigs` of `config_size` bytes each. For build() and send() it is
     * only the one that the options select, which is enabled. */
    const void *config;
    size_t nconfigs;
    struct kap_str hostname, server_id, cluster_id;
    /* This member of the cluster does not decide about alerts: another one does, or none at the moment. */
    bool is_follower;
    /* Base URL of the API, such as "http://localhost:9092/kapacitor/v1". */
    struct kap_str api_url;
    /* URL of the web console, for {{ .Link }} in templates. */
    struct kap_str console_url;
    /* The setting "receiver" of the handler. It is empty if the handler has none. */
    struct kap_str receiver;
    struct kap_link_env links;
    /* The alert topics that the handler is registered with. NULL while the handler is being tested. */
    struct kap_topics *topics;
    /* The dispatcher's context for publish(), find_rule_facts() and `links.token`. */
    void *ctx;
    /* Publishes an event to another topic. */
    void (*publish)(void *ctx, struct kap_str topic, struct kap_event *ev);
    /* Reads from the script of the event's task what reports say about the alert rule. Call it without holding a lock.
     * NULL if there are no tasks. */
    void (*find_rule_facts)(void *ctx, const struct kap_event *ev, struct kap_arena *arena, struct kap_rule_facts *ret);
    /* Returns whether this member may still deliver the event. send() calls it once it is connected, right before it
     * sends, and periodically while it waits for the endpoint. After false, send() must return KAP_RETRY without
     * delivering, because another member may deliver the event and it would arrive twice. If NULL, sending is always
     * allowed. */
    bool (*may_send)(void *attempt);
    /* The configuration disables the handler, so it does nothing. */
    bool disabled;
    /* Becomes true when the server shuts down; long waits must then be abandoned. May be NULL. */
    const atomic_bool *is_stopping;
    /* Records for the alert history what was sent, if that is neither an HTTP request nor the event's JSON. NULL if
     * there is no history. */
    void (*record_content)(void *attempt, struct kap_str text);
    /* The current delivery attempt, to be passed to may_send() and record_content(). */
    void *attempt;
    /* A handler that keeps a connection open must verify that it still works. This is set while members are
     * unreachable, when the decision to send depends on how long the endpoint has been reachable. */
    bool must_verify_connection;
    /* build() is called for a recovery that must close the incident, whatever the options say about recoveries. */
    bool must_close_incident;
    /* With `has_account_wide_keys`, the number that build() appends to the incident's key. It is 0 for none. */
    uint32_t key_suffix;
};

/* These three use the optional members of `env` above, and allow for their being NULL. */
static inline bool kap_may_send(const struct kap_handler_env *env)
{
    return !env->may_send || env->may_send(env->attempt);
}

static inline bool kap_server_is_stopping(const struct kap_handler_env *env)
{
    return env->is_stopping && atomic_load(env->is_stopping);
}

static inline void kap_record_content(const struct kap_handler_env *env, struct kap_str text)
{
    if (env->record_content)
        env->record_content(env->attempt, text);
}

/* One option of the service test, the API call that sends a test notification. */
struct kap_handler_test {
    /* The option's name in the API of Kapacitor 1.5.7. */
    const char *name;
    /* What the option sets: ".id", ".message", ".details", ".level" or ".topic" of the test event, or else the handler
     * option with this name. NULL means the handler option called `name`. With "" the option is accepted and
     * ignored. */
    const char *sets;
    /* The default, as JSON. If NULL, it is the configuration's value for `name` or `sets`, or else the default of the
     * handler option. */
    const char *value;
};

/* A key that must not be empty when the handler's configuration section is enabled. */
struct kap_handler_need {
    /* The key, whose value is a string or a list. */
    const char *option;
    /* The error message for an empty value. */
    const char *message;
};

/* Which of the events that were queued while the endpoint accepted none are sent afterwards. */
enum kap_deliver {
    /* The default of the handler's kind applies. */
    KAP_DELIVER_BY_KIND,
    /* Every event, in order. This suits logs and programs. */
    KAP_DELIVER_ALL,
    /* Only the latest state of each alert. This suits people. */
    KAP_DELIVER_NEWEST,
    /* Only the latest state, and nothing for an alert that both began and ended meanwhile. This suits services that
     * keep an incident for each event ID. */
    KAP_DELIVER_INCIDENT,
};

/* The value of kap_event.nth in a notification that the alert has been acknowledged. */
#define KAP_NTH_ACKNOWLEDGEMENT UINT32_MAX

/* Describes one kind of handler. */
struct kap_handler_type {
    /* Name of the kind in handler files and in the configuration, such as "slack". */
    const char *kind;
    /* Name of the TICKscript method, such as "slack". NULL if the kind exists only as a topic handler. */
    const char *method;
    const char *doc;
    /* Type name in messages, such as "OpsGenie2Handler". If NULL, it is `method` capitalised plus "Handler". */
    const char *shown;
    /* Parameter list of the method, for messages and documentation. */
    const char *signature;
    /* Size of the options struct in bytes. */
    size_t options_size;
    /* Sets the defaults in a zeroed options struct. May be NULL. */
    void (*init)(void *options);
    /* Stores the arguments of the TICKscript method. NULL if it takes none. */
    enum kap_status (*args)(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                            struct kap_error *err);
    /* The method's arguments from this one on, counted from 1, may contain credentials. It is 0 if none does. */
    size_t first_sensitive_arg;
    /* The options that TICKscript and handler files can set. */
    const struct kap_prop *props;
    /* The options are not templates, so "{{" has no special meaning. This is for handlers that run programs, dial
     * numbers or stay inside the server. For all others each string option may be a template. It is rendered before
     * build() or send(), or by the handler itself if the property has `is_template`. */
    bool has_literal_options;
    /* The names of the options that are texts in the service's markup, followed by NULL, and how data are escaped in
     * them (base/text/escape_data.h). Both are NULL if there are no such options. */
    const char *const *markup_options;
    const struct kap_markup_escape *escapes;
    /* Sets a file option that `props` cannot describe, such as a map or a list of objects. Returns KAP_ENOTFOUND for an
     * unknown key. May be NULL. */
    enum kap_status (*option)(void *options, struct kap_arena *arena, const char *key, const struct json_t *value,
                              struct kap_error *err);
    /* Type name in messages about file options, such as "alert.LogHandlerConfig". If NULL, it is
     * "KIND.HandlerConfig". */
    const char *options_shown;
    /* Prefix for the errors of check() about an inline handler. May be NULL. */
    const char *inline_error_prefix;
    /* Validates an inline handler as soon as its script is defined. check() is only called when the task starts. May be
     * NULL. */
    enum kap_status (*check_script)(const void *options, struct kap_error *err);
    /* Validates the options, and whether they fit the configuration. */
    enum kap_status (*check)(const void *options, const struct kap_handler_env *env, struct kap_error *err);
    /* Name of the configuration section. The next members describe its struct; `config_props` is NULL if there is no
     * section. */
    const char *section;
    size_t config_size;
    void (*config_init)(void *config);
    const struct kap_prop *config_props;
    /* The required keys, terminated by an empty entry. May be NULL. */
    const struct kap_handler_need *config_needs;
    /* Validates what `config_needs` does not cover. May be NULL. */
    enum kap_status (*config_check)(const void *config, struct kap_error *err);
    /* The options of the service test, terminated by an empty entry. NULL if the service has no test. */
    const struct kap_handler_test *tests;
    /* The default for this kind. KAP_DELIVER_BY_KIND means KAP_DELIVER_ALL here. */
    enum kap_deliver deliver;
    /* The service keeps a separate alert for each task and level of an event ID. */
    bool alert_per_level;
    /* The service merges requests with equal keys in the whole account, even if they name other responders
     * (alerts/state/table/incident_keys.h). */
    bool has_account_wide_keys;
    /* Returns whether a recovery leaves the incident open with these settings. May be NULL. */
    bool (*leaves_incident_open)(const void *options, const void *config);
    /* Returns whether a handler with these options passes whole events on to the top of a site of cells. It then also
     * gets the recoveries that notify nobody. May be NULL. */
    bool (*forwards)(const void *options);
    /* The handler also receives the events with KAP_NTH_ACKNOWLEDGEMENT. */
    bool acknowledges;
    /* The handler runs programs or writes files, so the user who defines it needs the permission for that. */
    bool uses_host;
    /* The secrets of the section are sent to the option `url`, unless other options replace them. */
    bool url_gets_secrets;
    /* The section may be repeated, as [[section]]. */
    bool config_many;
    /* The service rejects a blank message, which is therefore replaced by "ID is LEVEL". */
    bool requires_message;
    /* send() transmits the event as JSON, unless it reports other content with kap_record_content(). */
    bool sends_event;
    /* With `config_many`, the key that names each of the sections, such as "workspace". */
    const char *config_name;
    /* Offset in the options struct of the struct kap_str that selects a section by that name. */
    size_t config_name_offset;
    /* Makes the HTTP request for an event, with memory from `arena`. The members up to `pause_member` and amend() apply
     * to such handlers. */
    enum kap_status (*build)(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                             struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err);
    /* The largest body that the service accepts, or 0 if that is unknown. A larger request is sent without the event's
     * data. */
    size_t max_body_bytes;
    /* Rules for responses, terminated by an empty entry; may be NULL. If none matches, 2xx means KAP_SENT; 408, 425,
     * 429, 5xx and any response with Retry-After mean KAP_RETRY; and everything else means KAP_GIVE_UP. */
    const struct kap_http_rule *rules;
    /* The members of a JSON response that describe an error, such as "message,errors". NULL if the service responds in
     * another form. */
    const char *error_member;
    /* The member of a JSON response with the seconds to wait, as an alternative to the header Retry-After. May be
     * NULL. */
    const char *pause_member;
    /* Changes a rejected request if the response shows how it would be accepted. Returns true to have it sent again at
     * once. May be NULL. */
    bool (*amend)(struct kap_http_out *out, long status, struct kap_str answer, struct kap_arena *arena);
    /* Returns the service's ID of the thread that an accepted message has begun or joined, or 0 if the response has
     * none (alerts/state/table/threads.h). NULL if the service has no such IDs. */
    uint64_t (*read_thread)(struct kap_str response);
    /* Returns whether the handler makes phone calls with these options. Such a handler gets all waiting alerts in one
     * call, and neither recoveries nor lower levels. NULL if the kind makes no calls. */
    bool (*makes_calls)(const void *options);
    /* Number of concurrent requests that the service accepts, or 0 if that is unknown. */
    unsigned max_concurrency;
    /* A warning for those who define the handler, such as "HipChat ended in 2019". NULL if the service still exists. */
    const char *discontinued_warning;
    /* Returns the reason why no event can be delivered with these options or, if `options` is NULL, with this
     * configuration. Returns NULL if none is known. The reason is shown at startup and among the task's warnings. May
     * be NULL. */
    const char *(*precheck)(const void *options, const void *config);
    /* Delivers one event, for handlers without build(). `err` explains a verdict other than KAP_SENT. */
    enum kap_verdict (*send)(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                             struct kap_error *err);
    /* An optional addition to send(), for endpoints where batches are much faster. Delivers several events with
     * different IDs in the given order, and stores a verdict for each. `err` describes the last one that is not
     * KAP_SENT. */
    void (*send_many)(const void *options, const struct kap_handler_env *env, struct kap_event *const *evs, size_t n,
                      enum kap_verdict *verdicts, struct kap_error *err);
    /* The handler (aggregate, publish) stays inside the server. It runs on all members and keeps a state on each. It
     * implements collect() and tick(), which run on the control loop and return when tick() is next due, on the clock
     * of `now_ns`, or 0 for never. */
    bool internal;
    /* The handler notifies the people of an on-call schedule (alerts/notify/escalation_steps.h). Its options struct
     * begins with the schedule's name, a struct kap_str. */
    bool escalates;
    /* The internal handler also receives events that only change the state of a topic and notify nobody. */
    bool passes_states;
    /* Size in bytes of the state of an internal handler. */
    size_t state_size;
    /* Passes an event to an internal handler. */
    int64_t (*collect)(const void *options, void *state, const struct kap_handler_env *env, struct kap_event *ev,
                       int64_t now_ns);
    int64_t (*tick)(const void *options, void *state, const struct kap_handler_env *env, int64_t now_ns);
    /* Called on followers when the leader has logged an event without a task, which the leader's copy of this handler
     * may have published. May be NULL. */
    void (*on_published)(const void *options, void *state, const struct kap_event *ev, int64_t now_ns);
    /* Calls `fn` for each event in the state. Passing these events and times to collect() rebuilds an equal state. May
     * be NULL. */
    void (*each_collected)(const void *options, const void *state,
                           void (*fn)(void *ctx, const struct kap_event *ev, int64_t began_ns), void *ctx);
    /* Frees what the state owns. May be NULL. */
    void (*state_close)(void *state);
};

#endif
