/* Dead letters: deliveries that this member has given up because a retry cannot succeed (the endpoint rejects the
 * request, a template fails, the handler was removed). They are kept until they are replayed successfully, deleted, or
 * replaced by newer ones (KAP_DEAD_LETTERS_MAX).
 * Threads: the loop's. Ownership: owned by alerts.c; arguments of new() are borrowed. */
#ifndef KAP_CLUSTER_ALERTS_DEAD_LETTERS_H
#define KAP_CLUSTER_ALERTS_DEAD_LETTERS_H

#include "alerts/notify/dispatch.h"
#include "base/json.h"
#include "storage/alert_db.h"

enum { KAP_DEAD_LETTERS_MAX = 10000 };

struct kap_dead_letters;

/* IDs are unique across members, which have different `server_id`s. */
struct kap_dead_letters *kap_dead_letters_new(struct kap_alert_db *db, struct kap_dispatch *dispatch,
                                              struct kap_str server_id);
void kap_dead_letters_free(struct kap_dead_letters *d); /* NULL is fine */
/* Adds a stored dead letter, at the start. */
void kap_dead_letters_load(struct kap_dead_letters *d, const struct kap_alert_dead *letter);
void kap_dead_letters_add(struct kap_dead_letters *d, const struct kap_event *ev, struct kap_str handler,
                          const char *error, int64_t wall_ns);
/* Reads its event from the disk; the caller's. Any thread but the loop's, as it waits. Fails with KAP_ENOTFOUND. */
enum kap_status kap_dead_letters_read(struct kap_dead_letters *d, uint64_t id, struct kap_event **ret,
                                      struct kap_error *err);
/* Passes that event to the dispatcher once; kap_dead_letters_outcome() handles the outcome. Fails with KAP_ENOTFOUND. */
enum kap_status kap_dead_letters_replay(struct kap_dead_letters *d, uint64_t id, struct kap_event *ev,
                                        struct kap_error *err);
/* Replays those that were given up because they were quarantined, and are not any more. */
void kap_dead_letters_release(struct kap_dead_letters *d);
enum kap_status kap_dead_letters_delete(struct kap_dead_letters *d, uint64_t id, struct kap_error *err);
/* True: the attempt was a replay, and was handled here. */
bool kap_dead_letters_outcome(struct kap_dead_letters *d, const struct kap_event *ev, struct kap_str handler,
                              enum kap_verdict verdict, const char *error);
/* A list of objects, oldest first: id, time, topic, event, level, handler, error, replaying. */
void kap_dead_letters_json(const struct kap_dead_letters *d, struct kap_json *j);
size_t kap_dead_letters_len(const struct kap_dead_letters *d);

#endif
