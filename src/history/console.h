/* Data for the console that other modules do not have: the history of alerts and deliveries on disk, the state of
 * handlers, and the stream of changes. Alert events are recorded on separate threads, so that they delay no processing.
 * Ownership: owned by the daemon; options are borrowed until freed. Threads: all. */
#ifndef KAP_HISTORY_CONSOLE_H
#define KAP_HISTORY_CONSOLE_H

#include "alerts/state/list.h"
#include "alerts/notify/dispatch.h"
#include "alerts/notify/history.h"
#include "history/record_pages.h"
#include "config/config.h"

struct kap_console;
struct kap_engine;    /* stream/engine/engine.h */
struct kap_incidents; /* alerts/incidents/incidents.h */

struct kap_console_listener {
    void *ctx;
    bool (*is_watched)(void *ctx);                                          /* see kap_console_is_watched() */
    void (*changed)(void *ctx, enum kap_change what, struct kap_str entry); /* `entry`: one line of JSON */
    void (*located)(void *ctx); /* The place of an alert was recorded, and the other members need it at once. */
};

/* If the history cannot be opened, this is logged, and there is no history. `self`: the server's ID. */
struct kap_console *kap_console_new(const struct kap_config *config, const struct kap_clock *clock,
                                    const char *data_dir, const char *self,
                                    const struct kap_console_listener *listener);
void kap_console_free(struct kap_console *c); /* NULL is fine */

/* For the changes of alerts/state/changes.h, in their order. */
void kap_console_changed(struct kap_console *c, const struct kap_listed_alert *a, bool silenced, bool stored);
void kap_console_notified(struct kap_console *c, struct kap_str id, const struct kap_listed_result *t);
bool kap_console_is_watched(struct kap_console *c); /* a web page has the stream of changes open; cheap */
/* Returns the milliseconds until the next call; 0: none. */
int64_t kap_console_settled(struct kap_console *c);
/* An attempt to deliver has ended. */
void kap_console_tried(struct kap_console *c, const struct kap_dispatch_try *t);
/* A handler was removed. */
void kap_console_forget(struct kap_console *c, struct kap_str topic, struct kap_str handler);

/* A definition was changed, on this or another member. */
void kap_console_defined(struct kap_console *c, bool is_silence, bool is_handler, struct kap_str id);

/* From now on the places of alerts are looked for in the engine's data; NULL: not any more. */
void kap_console_locate(struct kap_console *c, struct kap_engine *engine);
struct kap_incidents *kap_console_incidents(struct kap_console *c);

/* Sets the kinds of records that the history has. */
void kap_console_record_sets(struct kap_console *c, struct kap_record_set sets[KAP_RECORD_KINDS]);

struct kap_history_service kap_console_history(struct kap_console *c);

#endif
