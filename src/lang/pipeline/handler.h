/* Handlers: one file per kind in handlers/, each exporting one descriptor.
 *
 * A handler for HTTP is a pure function: build() makes a request from an event. The dispatcher does I/O, TLS,
 * answers, retries and limits. The few other handlers (log, exec, tcp, smtp, mqtt, kafka, snmp) implement send()
 * instead, which runs on a delivery thread and may block up to its timeout. Options come from TICKscript (props
 * name) or from a handler file or the API (props option). Configuration sections have their own table of
 * properties.
 * Ownership: descriptors are constants; option structs live in an arena of their creator and are read-only after
 * check(). */
#ifndef KAP_LANG_PIPELINE_HANDLER_H
#define KAP_LANG_PIPELINE_HANDLER_H

#include <stdatomic.h>
#include "base/str.h"
#include "lang/pipeline/descriptor.h"

struct json_t;    /* jansson */
struct kap_event; /* alerts/state/event.h */

enum kap_verdict {
    KAP_SENT,    /* the endpoint confirmed */
    KAP_RETRY,   /* worth another attempt later */
    KAP_GIVE_UP, /* will never work: dead letter */
    KAP_UNSURE,  /* it may have arrived, but was not confirmed: a few more attempts, not many */
};

/* What an answer means where its status alone does not say it. The first rule that fits counts. */
struct kap_http_rule {
    int status;         /* 429; 4 and 5: all that begin with it; 0: all */
    const char *member; /* of the JSON answer, with dots between the levels: "result.success"; NULL: the whole text */
    const char *value;  /* of that member, or what the text holds; NULL: whatever it is */
    enum kap_verdict verdict;
    int pause_s; /* with KAP_RETRY: at least */
};

struct kap_http_out {   /* a request to be sent; strings live in the arena given to build() */
    const char *method; /* default "POST" */
    struct kap_str url, body;
    const char **headers; /* "Name: value", NULL at the end; may be NULL */
    const char *username, *password;
    int64_t timeout_ns; /* 0: 30 s */
    bool skip_verify;
    const char *ca_file, *cert_file, *key_file;
};

/* For the links in notifications: see alerts/notify/link.h. */
struct kap_link_env {
    struct kap_strings consoles; /* URLs of the web page at several members; none: notifications have no links */
    unsigned down_mask;          /* bits of those whose member does not run */
    struct kap_str handler;      /* the ID of the handler that sends */
    bool is_summary;             /* the event stands for several */
    bool is_incident;            /* and their problems are of one incident, which can be acknowledged */
    struct kap_str title;        /* of a summary: the names of its incidents, or the number of its alerts */
    /* Makes the token of links that answer the notification. False: it cannot be answered. NULL: none can. */
    bool (*token)(void *ctx, const struct kap_link_env *links, const struct kap_event *ev, char *ret);
};

struct kap_topics;     /* alerts/state/topics.h */
struct kap_rule_facts; /* alerts/notify/report.h */

struct kap_handler_env { /* what a handler may use beside its options */
    /* Its section's structs, an array of config_size elements; for build() and send() the one that is meant and enabled. */
    const void *config;
    size_t nconfigs;
    struct kap_str hostname, server_id, cluster_id;
    bool is_follower;           /* another member decides about alerts, or none does at the moment */
    struct kap_str api_url;     /* "http://localhost:9092/kapacitor/v1" */
    struct kap_str console_url; /* of {{ .Link }} */
    struct kap_link_env links;
    struct kap_topics *topics; /* that has the handler; NULL: it is being tested */
    void *ctx;                 /* of the dispatcher, for publish, aggregate and links */
    void (*publish)(void *ctx, struct kap_str topic, struct kap_event *ev);
    /* Reads the script of the event's task. Call it without a lock. NULL: there are no tasks. */
    void (*find_rule_facts)(void *ctx, const struct kap_event *ev, struct kap_arena *arena, struct kap_rule_facts *ret);
    /* send() asks when it has reached the endpoint, right before the event leaves, and now and then while it waits to be taken. False:
     * other members may deliver it, and it must not arrive from here: KAP_RETRY. NULL: it may always. */
    bool (*may_send)(void *attempt);
    bool disabled;                  /* by the configuration: it does nothing */
    const atomic_bool *is_stopping; /* the server does: who waits for long leaves off. NULL: it does not */
    /* What was sent, for the history, if it is neither an HTTP request nor the event's JSON. NULL: there is no
     * history. */
    void (*record_content)(void *attempt, struct kap_str text);
    void *attempt;
    /* it counts for how long the endpoint was reached: who holds connections finds out whether they still work */
    bool must_verify_connection;
};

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

/* An option of the service's test, as the stock server names it. */
struct kap_handler_test {
    const char *name;
    /* What it sets: ".id", ".message", ".details", ".level" or ".topic" of the event, else an option of the handler; NULL:
     * the option of the same name; "": nothing, it is taken and not shown. */
    const char *sets;
    const char
        *value; /* the usual one, in JSON; NULL: what the configuration says under either name, else the option's */
};

/* What a section cannot do without once it is enabled. */
struct kap_handler_need {
    const char *option; /* a text or a list */
    const char *message;
};

/* What is sent of events that came while the endpoint did not accept any. */
enum kap_deliver {
    KAP_DELIVER_BY_KIND,
    KAP_DELIVER_ALL,    /* each event, in order: logs and programs */
    KAP_DELIVER_NEWEST, /* the latest state of each alert: people */
    KAP_DELIVER_INCIDENT, /* the same, but nothing of alerts that began and ended: services with an incident for each event ID */
};

/* The kap_event.nth of a notification which says that the alert is acknowledged. A member of release 0.3.0 sends it as a repetition. */
#define KAP_NTH_ACKNOWLEDGEMENT UINT32_MAX

struct kap_handler_type {
    const char *kind;   /* handler-file kind and config section: "slack" */
    const char *method; /* TICKscript method: "slack"; NULL: topic handler only */
    const char *doc;
    const char *shown;     /* in messages: "OpsGenie2Handler"; NULL: method with a capital letter and "Handler" */
    const char *signature; /* of the method */
    size_t options_size;
    void (*init)(void *options);
    /* the method's own arguments; NULL: none */
    enum kap_status (*args)(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                            struct kap_error *err);
    /* The method's arguments from this one on may hold credentials, counted from 1. 0: none does. */
    size_t first_sensitive_arg;
    const struct kap_prop *props; /* TICKscript and file options */
    /* "{{" in an option means nothing: those of programs and of handlers that stay inside. In all others each text option
     * may be a template; it is rendered before build() or send(), or by the handler where its table says is_template. */
    bool has_literal_options;
    /* File options that no table holds: maps, lists of objects. KAP_ENOTFOUND: none of that name. May be NULL. */
    enum kap_status (*option)(void *options, struct kap_arena *arena, const char *key, const struct json_t *value,
                              struct kap_error *err);
    const char
        *options_shown; /* in messages about file options: "alert.LogHandlerConfig"; NULL: "KIND.HandlerConfig" */
    const char *inline_error_prefix; /* in front of what check() says about an inline handler; NULL: nothing */
    /* What is wrong with an inline handler already when its script is defined; check() comes as the task starts. */
    enum kap_status (*check_script)(const void *options, struct kap_error *err);
    enum kap_status (*check)(const void *options, const struct kap_handler_env *env, struct kap_error *err);
    /* config section; NULL props: none */
    const char *section;
    size_t config_size;
    void (*config_init)(void *config);
    const struct kap_prop *config_props;
    const struct kap_handler_need *config_needs; /* ends with an empty one; NULL: nothing */
    enum kap_status (*config_check)(const void *config, struct kap_error *err); /* of all else; may be NULL */
    const struct kap_handler_test *tests; /* ends with an empty one; NULL: the service has no test */
    enum kap_deliver deliver;             /* KAP_DELIVER_BY_KIND: all */
    bool alert_per_level;  /* At its service each task and level of an event ID is an alert of its own. */
    bool acknowledges;     /* It is sent events with KAP_NTH_ACKNOWLEDGEMENT. */
    bool uses_host;        /* runs programs or writes files: who defines it needs the right to that */
    bool url_gets_secrets; /* The option `url` gets the secrets of the section, unless options replace them. */
    bool config_many;      /* [[section]] */
    /* `global` alone already limits alerts to changes of the level, as in the stock server */
    bool global_is_changes_only;
    bool requires_message;     /* a blank message is refused: it becomes "ID is LEVEL" */
    bool sends_event;          /* send() does, as JSON, unless it says (kap_record_content) what else */
    const char *config_name;   /* with it: the key that names one of them, "workspace" */
    size_t config_name_offset; /* offset in the options of the struct kap_str that says which */
    /* delivery */
    enum kap_status (*build)(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                             struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err);
    /* the largest body that the service accepts: larger requests are sent without the event's data; 0: not known */
    size_t max_body_bytes;
    /* Without a rule: a 2xx is sent; 408, 425, 429, 5xx and what has a Retry-After are tried again, all else is given up. */
    const struct kap_http_rule *rules; /* end with an empty one; may be NULL */
    /* members of a JSON answer that say what is wrong: "message,errors"; NULL: the service answers otherwise */
    const char *error_member;
    const char *pause_member; /* of a JSON answer: seconds to wait, beside the header Retry-After; may be NULL */
    /* An answer may say how the request would be taken: changes it, and it goes out again at once. May be NULL. */
    bool (*amend)(struct kap_http_out *out, long status, struct kap_str answer, struct kap_arena *arena);
    unsigned max_concurrency; /* concurrent requests that the service accepts; 0: not known */
    const char *
        discontinued_warning; /* "HipChat ended in 2019": a warning when the handler is defined; NULL: the service exists */
    /* Why no event can arrive with these options, or with the configuration (options NULL): a warning at the start
     * and in the task's warnings. NULL: no reason is known. The function may be NULL. */
    const char *(*precheck)(const void *options, const void *config);
    enum kap_verdict (*send)(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                             struct kap_error *err);
    /* In addition to send(): several events of different IDs, in this order. Returns a verdict for each; `err` is
     * the text of the last one that is not KAP_SENT. For endpoints where this is much faster. May be NULL. */
    void (*send_many)(const void *options, const struct kap_handler_env *env, struct kap_event *const *evs, size_t n,
                      enum kap_verdict *verdicts, struct kap_error *err);
    /* Internal handlers (aggregate, publish) run on all members and keep a state there. Both functions run on
     * the loop's thread and return when they want tick() (0: not), on the clock that now_ns is of. */
    bool internal;
    /* It notifies the people of a schedule (alerts/notify/escalation.h). Its options begin with the name: struct kap_str. */
    bool escalates;
    bool passes_states; /* internal: also gets events that only change the state of a topic */
    size_t state_size;
    int64_t (*collect)(const void *options, void *state, const struct kap_handler_env *env, struct kap_event *ev,
                       int64_t now_ns);
    int64_t (*tick)(const void *options, void *state, const struct kap_handler_env *env, int64_t now_ns);
    /* On followers: the leader has logged an event without a task, which its copy of the handler may have published. May be NULL. */
    void (*on_published)(const void *options, void *state, const struct kap_event *ev, int64_t now_ns);
    /* Lists the events in the state. collect() of these events and times makes an equal state. May be NULL. */
    void (*each_collected)(const void *options, const void *state,
                           void (*fn)(void *ctx, const struct kap_event *ev, int64_t began_ns), void *ctx);
    void (*state_close)(void *state);
};

#endif
