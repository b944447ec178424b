/* The texts of an alert node: renders event IDs, messages and details from its templates, and creates events with them.
 * Ownership: embedded by value in the node's state; IDs are kept per group and charged to the node. Threads: the
 * task's. */
#ifndef KAP_STREAM_NODES_ALERT_TEXTS_H
#define KAP_STREAM_NODES_ALERT_TEXTS_H

#include "alerts/state/event.h"
#include "stream/runtime/node.h"
#include "lang/template/template.h"

#define KAP_ALERT_DEFAULT_ID "{{ .Name }}:{{ .Group }}"

struct kap_alert_texts {
    struct kap_template *id, *default_id, *message, *details;
    bool has_default_details; /* see alerts/state/details.h */
    bool has_link;            /* one of them contains the address of the alert, */
    struct kap_str topic;     /* which is the one in this topic */
    struct kap_buf text;      /* the one rendered last */
    struct kap_alert_equal_count
        *equal_counts; /* the number of events that are equal otherwise; NULL before the first event */
    uint64_t sequence; /* of the next event */
    uint64_t id_hash;  /* of the latest event's ID */
    /* Values that all events have in common. They are symbols, so that events need no copies. NULL before the first
     * event. */
    const struct kap_sym *task, *node, *hostname, *cluster_id, *server_id;
};

/* The event ID of a group's latest message. Following messages with the same name and tags have the same ID. */
struct kap_alert_id {
    const struct kap_sym *name;
    const struct kap_tags *tags; /* a reference, so that pointers can be compared; NULL: the ID is not known */
    char *text;
    size_t n;
    uint64_t source[2]; /* of its events (alerts/state/event.h); zero before the first */
};

/* The data of a message, for templates and the event. */
struct kap_alert_subject {
    const struct kap_sym *name;
    const struct kap_group *group;
    const struct kap_tags *tags;
    const struct kap_field *fields;
    size_t nfields;
};

/* The result of evaluating a message. */
struct kap_alert_verdict {
    enum kap_level level, previous;
    int64_t time_ns, duration_ns;
    int64_t after_ns; /* the time of the previous event of the group and ID; 0: there is none */
};

enum kap_status kap_alert_texts_open(struct kap_alert_texts *t, struct kap_str id, struct kap_str message,
                                     struct kap_str details, struct kap_error *err);
/* Checks whether the templates use names that do not exist, as far as this can be found with empty data. */
enum kap_status kap_alert_texts_precheck(struct kap_str id, struct kap_str message, struct kap_str details,
                                         struct kap_error *err);
void kap_alert_texts_close(struct kap_alert_texts *t);

/* False: the template failed, and the node has counted it. *ret is borrowed from `known` or the template. */
bool kap_alert_render_id(struct kap_node *n, struct kap_alert_texts *t, struct kap_alert_id *cache,
                         const struct kap_alert_subject *sub, struct kap_str *ret);
void kap_alert_id_forget(struct kap_node *n, struct kap_alert_id *cache);
/* Creates an event; owned. The caller adds the data, and topic, category and recovery from the node's definition. */
struct kap_event *kap_alert_new_event(struct kap_node *n, struct kap_alert_texts *t, struct kap_str id,
                                      const struct kap_alert_subject *sub, const struct kap_alert_verdict *v);

#endif
