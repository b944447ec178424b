/* The alert history: records changes of alert levels and the results of deliveries (of one event to one handler) on
 * disk, for the API and the web console. It also keeps the texts of notifications and log lines about the cluster. From
 * these records it derives statistics on handlers and tasks, and incidents, which are groups of related alerts. A
 * listener receives live updates for open console pages.
 *
 * cluster/alerts reports the changes on the `alert history` thread, so that recording does not delay the processing of
 * events.
 *
 * Ownership: the daemon owns the object. The clock is borrowed until it is freed. Threads: thread-safe. */
#ifndef KAP_HISTORY_HISTORY_H
#define KAP_HISTORY_HISTORY_H

#include "alerts/state/listing/list.h"
#include "alerts/notify/dispatcher/dispatch.h"
#include "history/entries.h"
#include "history/record_pages.h"
#include "config/config.h"

struct kap_history;
struct kap_engine;    /* stream/engine/engine.h */
struct kap_incidents; /* alerts/incidents/incidents.h */

/* The callbacks by which the history reaches the web console and the cluster. All must be set. */
struct kap_history_listener {
    void *ctx;
    /* Returns true if a console page is subscribed to live updates. */
    bool (*is_watched)(void *ctx);
    /* Sends a live update to those pages. `entry` is one line of JSON. */
    void (*changed)(void *ctx, enum kap_change_kind what, struct kap_str entry);
    /* Called when the location of an alert's host has been recorded. It should be copied to the other members at
     * once. */
    void (*located)(void *ctx);
};

/* Opens the history in `data_dir`, and restores the statistics and incidents from it. `self` is the ID of this server.
 * If the files cannot be opened, it logs an error and returns an object that stores nothing. */
struct kap_history *kap_history_new(const struct kap_config *config, const struct kap_clock *clock,
                                    const char *data_dir, const char *self,
                                    const struct kap_history_listener *listener);
/* Accepts NULL. Stop the locator with kap_history_set_locator_engine() first. */
void kap_history_free(struct kap_history *h);

/* Records a change of an alert's level. Call it for one change at a time, in their order
 * (alerts/state/events/changes.h). `silenced` says that no handler was notified. `stored` says that the state was
 * loaded from storage or came from another member; it then updates incidents and statistics, but is not recorded. */
void kap_history_add_change(struct kap_history *h, const struct kap_listed_alert *a, bool silenced, bool stored);
/* Sends a live update about the result of a notification for the alert `id`. It records nothing. */
void kap_history_report_result(struct kap_history *h, struct kap_str id, const struct kap_listed_result *t);
/* Returns true if a console page is subscribed to live updates. It is cheap. */
bool kap_history_is_watched(struct kap_history *h);
/* Writes the records that are due to disk. Returns the milliseconds after which to call it again, or 0 if nothing is
 * waiting. */
int64_t kap_history_flush(struct kap_history *h);
/* Records an attempt of a handler to deliver one or more events: updates the statistics, and stores the text and the
 * deliveries that have ended. */
void kap_history_add_attempt(struct kap_history *h, const struct kap_dispatch_attempt *t);
/* Makes a test message the handler's latest attempt. `error` is NULL if it was sent. It is not counted or stored. */
void kap_history_add_test(struct kap_history *h, struct kap_str topic, struct kap_str handler, int64_t took_ns,
                          const char *error);
/* Records a receipt (see struct kap_recorded_delivery). It changes no statistics, since the handler has worked. */
void kap_history_add_receipt(struct kap_history *h, const struct kap_recorded_delivery *d);
/* Records a silence that was stored on this or another member, if it is an acknowledgement or a handover. `definition`
 * is its JSON text. It does not wait. */
void kap_history_add_response(struct kap_history *h, struct kap_str definition);
/* Discards the statistics of a handler that was removed. */
void kap_history_forget_handler(struct kap_history *h, struct kap_str topic, struct kap_str handler);

/* Sends a live update because the silence or handler `id` was changed on this or another member. Does nothing for other
 * definitions. */
void kap_history_report_definition(struct kap_history *h, bool is_silence, bool is_handler, struct kap_str id);

/* Starts the locator (locator.h), which looks up the locations of alerting hosts in the series of `engine`. NULL stops
 * it. */
void kap_history_set_locator_engine(struct kap_history *h, struct kap_engine *engine);
struct kap_incidents *kap_history_incidents(struct kap_history *h);
/* Adds the alerts that were open in a range of time to `incidents`, from the journals. This reaches further back than
 * the history's own incidents, which cover a week. Returns false if there are too many, so that the oldest are
 * missing. */
bool kap_history_load_incidents(struct kap_history *h, int64_t from_ns, int64_t to_ns, struct kap_incidents *incidents);

/* Fills the elements of `sets` for the kinds of records that the history stores, so that members can copy them to each
 * other. Leaves the others unchanged. */
void kap_history_get_record_sets(struct kap_history *h, struct kap_record_set sets[KAP_RECORD_KINDS]);

/* Calls `change` and `delivery` with the entries that match the query, newest first, until one returns false. Either
 * may be NULL. */
void kap_history_read(struct kap_history *h, const struct kap_history_query *q, void *ctx,
                      bool (*change)(void *ctx, const struct kap_recorded_change *c),
                      bool (*delivery)(void *ctx, const struct kap_recorded_delivery *d));
/* Calls `fn` with the responses to the alert with the query's event ID, topic and range, newest first. */
void kap_history_read_responses(struct kap_history *h, const struct kap_history_query *q,
                                void (*fn)(void *ctx, const struct kap_recorded_response *r), void *ctx);
/* Calls `fn` with each acknowledgement and handover that was recorded since `from_ns`. One may occur several times. */
void kap_history_each_response(struct kap_history *h, int64_t from_ns,
                               void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);
/* Calls `fn` with the stored log lines about the cluster, newest first, until it returns false. */
void kap_history_read_notes(struct kap_history *h, bool (*fn)(void *ctx, const struct kap_history_note *n), void *ctx);
/* Calls `fn` with the texts of the notifications that match the query, newest first, until it returns false. */
void kap_history_read_messages(struct kap_history *h, const struct kap_history_query *q,
                               bool (*fn)(void *ctx, const struct kap_history_message *t), void *ctx);

/* Returns the wall-clock time at which the history begins, or 0 if it is empty. */
int64_t kap_history_get_oldest_time(struct kap_history *h);
/* These two call `fn` with the statistics of each handler, or of each task. A lock is held during the calls. */
void kap_history_each_handler(struct kap_history *h, void (*fn)(void *ctx, const struct kap_handler_health *f),
                              void *ctx);
void kap_history_each_task(struct kap_history *h, void (*fn)(void *ctx, const struct kap_history_task *t), void *ctx);

#endif
