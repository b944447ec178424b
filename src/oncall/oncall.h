/* Stores people, on-call schedules and overrides, and determines who is notified of an alert. A person has contacts,
 * such as a mail address. A schedule says who is on call, by rotations or an external calendar, and in which steps an
 * alert escalates (schedule.h). An override puts a person on call for a limited time. An absence says that a person is
 * away, and a succession who takes the place of a removed one (successions.h). The API calls the functions below, and
 * the alert table looks up people through callbacks that kap_oncall_new() registers with the topics.
 *
 * All these kinds are definitions, like tasks, so every member of the cluster has them. Calendars are read again every
 * 10 minutes. If that fails, the last stored copy is used, even after a restart. A "problem" is a message for the user,
 * for example about an unknown person or a time when nobody is on call.
 *
 * The daemon owns the module, which borrows what its options point to. All functions are thread-safe. kap_oncall_get()
 * and those with an `err` parameter may block on storage. */
#ifndef KAP_ONCALL_ONCALL_H
#define KAP_ONCALL_ONCALL_H

#include "alerts/state/topics/topics.h"
#include "config/definitions/definitions.h"
#include "lang/pipeline/host.h"

struct kap_oncall;
struct kap_schedule;

struct kap_oncall_options {
    const struct kap_clock *clock;
    struct kap_definitions *definitions;
    struct kap_topics *topics;
    const char *data_dir; /* The server's data directory, in which copies of calendars are stored. */
};

/* Loads the stored definitions, and starts the thread that reads calendars. */
enum kap_status kap_oncall_new(const struct kap_oncall_options *opts, struct kap_oncall **ret, struct kap_error *err);
/* Stops receiving changes of definitions, and stops the thread that reads calendars. Call it before `definitions` is
 * shut down. Accepts NULL. */
void kap_oncall_stop(struct kap_oncall *o);
void kap_oncall_free(struct kap_oncall *o); /* Frees the module. Call it when no more alerts are sent. Accepts NULL. */

enum kap_oncall_kind {
    KAP_ONCALL_PERSON,
    KAP_ONCALL_SCHEDULE,
    KAP_ONCALL_OVERRIDE,
    KAP_ONCALL_ABSENCE,
    KAP_ONCALL_SUCCESSION,
    KAP_ONCALL_KINDS
};
/* Creates a definition, or replaces the one with the same ID. An override or absence without an ID gets one, and
 * storing it also deletes those that ended more than 400 days ago. The ID is appended to `ret_id`, which may be NULL.
 * Returns KAP_EDENIED if the definition uses programs or files of the server that `access` does not allow. */
enum kap_status kap_oncall_put(struct kap_oncall *o, enum kap_oncall_kind kind, const json_t *json,
                               struct kap_host_access access, struct kap_buf *ret_id, struct kap_error *err);
/* Validates the definition of a person without a running server, and calls fn() with each of its contacts. */
enum kap_status kap_oncall_check_person(const json_t *json, void (*fn)(void *ctx, const struct kap_handler *contact),
                                        void *ctx, struct kap_error *err);
/* Returns a list such as "schedule db, override 7" of the overrides that have not ended and name the person `id`, and
 * of the schedules that do if `with_schedules` is set. Returns NULL if there are none. The caller frees the result. */
char *kap_oncall_list_references(struct kap_oncall *o, struct kap_str id, bool with_schedules);
/* Returns a text that lists the handlers and heartbeats that send to the schedule, and the other schedules whose steps
 * name it. Returns NULL if there are none. The caller frees the result. */
char *kap_oncall_list_dependents(struct kap_oncall *o, struct kap_str schedule);
/* Returns KAP_ESTATE if a schedule or an override still names the person `id`. */
enum kap_status kap_oncall_check_removal(struct kap_oncall *o, struct kap_str id, struct kap_error *err);
/* Returns a JSON object whose keys are the IDs of this kind. The caller owns it. */
json_t *kap_oncall_list_ids(struct kap_oncall *o, enum kap_oncall_kind kind);
/* Deletes a definition. Returns KAP_ENOTFOUND if it does not exist. An override with "away" is also an absence with the
 * same ID, and deleting one of the two keeps the other. */
enum kap_status kap_oncall_drop(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id,
                                struct kap_error *err);
/* Returns the stored definition, which the caller owns, or NULL if it does not exist. */
json_t *kap_oncall_get(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id);

/* Writes the overview {"people": [..], "schedules": [..], "problems": [..]}, which includes who is on call now and
 * next. */
void kap_oncall_json(struct kap_oncall *o, struct kap_json *j);
/* Writes the key "problems" for one schedule into the open JSON object. Writes nothing if the schedule does not exist,
 * or before the first attempt to read its calendar. */
void kap_oncall_problems_json(struct kap_oncall *o, struct kap_str schedule, struct kap_json *j);
/* Writes into the open JSON object who is on call now and next "before" and "after" the `proposed` schedule replaces
 * the stored one. "before" is absent for a new schedule, and "after" if it has a calendar at a new address. If
 * `shifts_ns` is not 0, "after" is followed by the "shifts" of that length of time from now. */
void kap_oncall_write_preview(struct kap_oncall *o, struct kap_schedule *proposed, int64_t shifts_ns,
                              struct kap_json *j);
/* Writes "shifts": [{"from", "to", "people"}, ..] for a range of time into the open JSON object. Returns KAP_ENOTFOUND
 * if the schedule does not exist. After any failure the array is empty. */
enum kap_status kap_oncall_shifts_json(struct kap_oncall *o, struct kap_str schedule, int64_t from_ns, int64_t to_ns,
                                       struct kap_json *j, struct kap_error *err);
/* Appends the schedule's shifts to `out` as an iCalendar feed (feed.h). Returns KAP_ENOTFOUND if the schedule does not
 * exist. After any failure `out` may have an incomplete feed. */
enum kap_status kap_oncall_write_feed(struct kap_oncall *o, struct kap_str schedule, struct kap_buf *out,
                                      struct kap_error *err);
/* Calls fn() with the ID of each contact of a person, under the module's lock. Returns false if the person does not
 * exist. */
bool kap_oncall_each_contact(struct kap_oncall *o, struct kap_str person, void (*fn)(void *ctx, struct kap_str contact),
                             void *ctx);

#endif
