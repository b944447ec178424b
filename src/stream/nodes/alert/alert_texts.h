/* Renders the event ID, message and details of an alert node from their templates, and creates events with these texts.
 *
 * Ownership: struct kap_alert_texts is embedded in the node's state. Cached IDs are kept for each group, and are
 * charged to the node's memory. Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_ALERT_TEXTS_H
#define KAP_STREAM_NODES_ALERT_TEXTS_H

#include "alerts/state/events/event.h"
#include "stream/runtime/node.h"
#include "lang/template/template.h"

#define KAP_ALERT_DEFAULT_ID "{{ .Name }}:{{ .Group }}"

/* The compiled templates of an alert node, and the values that it needs for new events. */
struct kap_alert_texts {
    /* `default_id` is used if `id` renders an empty text. `details` is NULL with `has_default_details`. */
    struct kap_template *id, *default_id, *message, *details;
    /* The details are the default, the whole event as JSON. They are generated only when they are read
     * (alerts/state/events/details.h). */
    bool has_default_details;
    /* The message or the details use .Link, the URL of the alert on the console. */
    bool has_link;
    /* The topic whose alert the link points to. */
    struct kap_str topic;
    /* The text that was rendered last. */
    struct kap_buf text;
    /* A hash table that counts events with equal ID, time and level. It is NULL before the first event. */
    struct kap_alert_equal_count *equal_counts;
    /* The sequence number of the next event, unless that gets the time of its input. */
    uint64_t sequence;
    /* Hash of the latest event's ID. */
    uint64_t id_hash;
    /* Values that all events have in common. They are interned, so that events need no copies. They are NULL before the
     * first event. */
    const struct kap_sym *task, *node, *hostname, *cluster_id, *server_id;
};

/* The cached event ID of a group's latest message. Following messages with the same name and tags have the same ID. */
struct kap_alert_id {
    /* The tags of the message, or NULL if no ID is cached. A reference is held, so that pointers can be compared. */
    const struct kap_tags *tags;
    /* The ID, with a length of `n` bytes. Owned. */
    char *text;
    uint32_t n;
    /* The symbol ID of the message's measurement. */
    uint32_t name_id;
    /* The result of kap_event_hash_source() for events with this ID. It is zero before the first event. */
    uint64_t source[2];
};

/* The data of the point or batch that an event is about. All members are borrowed. */
struct kap_alert_subject {
    const struct kap_sym *name;
    const struct kap_group *group;
    const struct kap_tags *tags;
    const struct kap_field *fields;
    size_t nfields;
};

/* The result of evaluating a point or batch. */
struct kap_alert_verdict {
    /* The new level, and the level of the previous event. */
    enum kap_level level, previous;
    /* The data time of the event, and for how long the alert has been open by then. */
    int64_t time_ns, duration_ns;
    /* The time of the previous event of the group and ID, or 0 if there is none. */
    int64_t after_ns;
    /* The message of an alert that another server has rendered, or NULL. No template is then rendered. */
    const struct kap_str *message;
};

/* Compiles the three templates into a zeroed `t`. Call kap_alert_texts_close() after a failure too. */
enum kap_status kap_alert_texts_open(struct kap_alert_texts *t, struct kap_str id, struct kap_str message,
                                     struct kap_str details, struct kap_error *err);
/* Returns an error if the templates use names that do not exist, as far as rendering them with empty data shows
 * this. */
enum kap_status kap_alert_texts_precheck(struct kap_str id, struct kap_str message, struct kap_str details,
                                         struct kap_error *err);
void kap_alert_texts_close(struct kap_alert_texts *t);

/* Stores the event ID of the subject in *ret, and renders it only if `cache` does not have it. The text is borrowed
 * from `cache` or the template. Returns false if the template failed, which is counted as an error of the node. `cache`
 * may be NULL if the template is constant. */
bool kap_alert_render_id(struct kap_node *n, struct kap_alert_texts *t, struct kap_alert_id *cache,
                         const struct kap_alert_subject *sub, struct kap_str *ret);
/* Frees the cached ID, if there is one. */
void kap_alert_id_forget(struct kap_node *n, struct kap_alert_id *cache);
/* Creates an event with its message and details. The caller owns the reference, and still has to set the rows of data,
 * the topic, the category and the flags for recoveries. */
struct kap_event *kap_alert_new_event(struct kap_node *n, struct kap_alert_texts *t, struct kap_str id,
                                      const struct kap_alert_subject *sub, const struct kap_alert_verdict *v);

#endif
