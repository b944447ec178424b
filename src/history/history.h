/* The history of alerts and deliveries on disk, and what is derived from it: the health of handlers, the counts of tasks
 * and incidents. A listener gets each change. Events are recorded on separate threads, so that they delay no processing.
 * Ownership: owned by the daemon; options are borrowed until freed. Threads: all. */
#ifndef KAP_HISTORY_HISTORY_H
#define KAP_HISTORY_HISTORY_H

#include "alerts/state/list.h"
#include "alerts/notify/dispatch.h"
#include "history/entries.h"
#include "history/record_pages.h"
#include "config/config.h"

struct kap_history;
struct kap_engine;    /* stream/engine/engine.h */
struct kap_incidents; /* alerts/incidents/incidents.h */

struct kap_history_listener {
    void *ctx;
    bool (*is_watched)(void *ctx);                                               /* see kap_history_is_watched() */
    void (*changed)(void *ctx, enum kap_change_kind what, struct kap_str entry); /* `entry`: one line of JSON */
    void (*located)(void *ctx); /* The place of an alert was recorded, and the other members need it at once. */
};

/* If the history cannot be opened, this is logged, and there is no history. `self`: the server's ID. */
struct kap_history *kap_history_new(const struct kap_config *config, const struct kap_clock *clock,
                                    const char *data_dir, const char *self,
                                    const struct kap_history_listener *listener);
void kap_history_free(struct kap_history *h); /* NULL is fine */

/* For the changes of alerts/state/changes.h, in their order. */
void kap_history_add_change(struct kap_history *h, const struct kap_listed_alert *a, bool silenced, bool stored);
void kap_history_report_result(struct kap_history *h, struct kap_str id, const struct kap_listed_result *t);
bool kap_history_is_watched(struct kap_history *h); /* a web page has the stream of changes open; cheap */
/* Returns the milliseconds until the next call; 0: none. */
int64_t kap_history_flush(struct kap_history *h);
/* An attempt to deliver has ended. */
void kap_history_add_attempt(struct kap_history *h, const struct kap_dispatch_attempt *t);
/* A handler was removed. */
void kap_history_forget_handler(struct kap_history *h, struct kap_str topic, struct kap_str handler);

/* A definition was changed, on this or another member. */
void kap_history_report_definition(struct kap_history *h, bool is_silence, bool is_handler, struct kap_str id);

/* From now on the places of alerts are looked for in the engine's data; NULL: not any more. */
void kap_history_set_locator_engine(struct kap_history *h, struct kap_engine *engine);
struct kap_incidents *kap_history_incidents(struct kap_history *h);

/* Sets the kinds of records that the history has. */
void kap_history_get_record_sets(struct kap_history *h, struct kap_record_set sets[KAP_RECORD_KINDS]);

/* These call a function with each entry, the newest first, until it returns false. `change` or `delivery` may be NULL. */
void kap_history_read(struct kap_history *h, const struct kap_history_query *q, void *ctx,
                      bool (*change)(void *ctx, const struct kap_recorded_change *c),
                      bool (*delivery)(void *ctx, const struct kap_recorded_delivery *d));
void kap_history_read_notes(struct kap_history *h, bool (*fn)(void *ctx, const struct kap_history_note *n), void *ctx);
void kap_history_read_messages(struct kap_history *h, const struct kap_history_query *q,
                               bool (*fn)(void *ctx, const struct kap_history_message *t), void *ctx);

int64_t kap_history_get_oldest_time(struct kap_history *h); /* 0: nothing is known */
void kap_history_each_handler(struct kap_history *h, void (*fn)(void *ctx, const struct kap_handler_health *f),
                              void *ctx);
void kap_history_each_task(struct kap_history *h, void (*fn)(void *ctx, const struct kap_history_task *t), void *ctx);

#endif
