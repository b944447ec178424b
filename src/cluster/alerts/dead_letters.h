/* Dead letters are deliveries that this member has given up, typically because a retry cannot succeed: the endpoint
 * rejects the request, a template fails, or the handler was removed. Operators list, replay and delete them through the
 * API. A letter is kept in the outbox, the database of alert events on disk, until it is replayed successfully, deleted
 * or outdated, or is the oldest of more than KAP_DEAD_LETTERS_MAX.
 *
 * Threads: the control loop. Ownership: the alert service (alerts.c) owns the list, which borrows the arguments of
 * kap_dead_letters_new(). */
#ifndef KAP_CLUSTER_ALERTS_DEAD_LETTERS_H
#define KAP_CLUSTER_ALERTS_DEAD_LETTERS_H

#include "alerts/notify/dispatcher/dispatch.h"
#include "base/encoding/json.h"
#include "storage/alert_db.h"

enum { KAP_DEAD_LETTERS_MAX = 10000 };

struct kap_dead_letters;

/* Creates an empty list. The IDs of letters contain a hash of `server_id`, so that they differ between members. */
struct kap_dead_letters *kap_dead_letters_new(struct kap_alert_db *db, struct kap_dispatch *dispatch,
                                              struct kap_str server_id);
void kap_dead_letters_free(struct kap_dead_letters *d); /* Accepts NULL. */
/* Appends a letter that was read from the outbox while the server starts. */
void kap_dead_letters_load(struct kap_dead_letters *d, const struct kap_alert_dead *letter);
/* Adds and stores a letter for a delivery that was given up at `wall_ns`. */
void kap_dead_letters_add(struct kap_dead_letters *d, const struct kap_event *ev, struct kap_str handler,
                          const char *error, int64_t wall_ns);
/* Deletes the handler's letters that the notification `ev` of the same event ID replaces. An acknowledgement replaces
 * none. */
void kap_dead_letters_delete_outdated(struct kap_dead_letters *d, struct kap_topics *ts, const struct kap_event *ev,
                                      struct kap_str handler);
/* Reads the event of a letter from the disk. The caller owns the reference. Returns KAP_ENOTFOUND if there is no such
 * letter. It blocks, so call it on any thread but the control loop. */
enum kap_status kap_dead_letters_read(struct kap_dead_letters *d, uint64_t id, struct kap_event **ret,
                                      struct kap_error *err);
/* Passes the event from kap_dead_letters_read() to the dispatcher for one attempt, whose outcome
 * kap_dead_letters_outcome() handles. The caller keeps its reference. Does nothing if the letter is being replayed
 * already. Returns KAP_ENOTFOUND if there is no such letter. */
enum kap_status kap_dead_letters_replay(struct kap_dead_letters *d, uint64_t id, struct kap_event *ev,
                                        struct kap_error *err);
/* Replays the letters that were given up because their delivery was quarantined after it had crashed the server
 * (base/daemon/quarantine.h), if that quarantine has ended. */
void kap_dead_letters_release(struct kap_dead_letters *d);
/* Deletes a letter. Returns KAP_ENOTFOUND if there is none, and KAP_ESTATE while it is being replayed. */
enum kap_status kap_dead_letters_delete(struct kap_dead_letters *d, uint64_t id, struct kap_error *err);
/* Handles the outcome of a delivery attempt if it was a replay: success (`verdict` is KAP_SENT) deletes the letter, and
 * a failure updates its error. Returns false if the attempt was not a replay. */
bool kap_dead_letters_outcome(struct kap_dead_letters *d, const struct kap_event *ev, struct kap_str handler,
                              enum kap_verdict verdict, const char *error);
/* Writes an array with one object for each letter, the oldest first. The keys are id, time, event-time, topic, event,
 * level, handler, error and replaying. */
void kap_dead_letters_json(const struct kap_dead_letters *d, struct kap_json *j);
size_t kap_dead_letters_len(const struct kap_dead_letters *d);

#endif
