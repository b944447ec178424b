/* People, schedules and overrides: who is on call, and whose turn it is to be notified of an alert.
 *
 * They are definitions like tasks: every member has them. Calendars are read again every 10 minutes; if that fails, the
 * last copy is used, also after a restart.
 * Ownership: owned by the daemon; options are borrowed. Threads: all; functions with an error may wait for the store. */
#ifndef KAP_ONCALL_ONCALL_H
#define KAP_ONCALL_ONCALL_H

#include "alerts/state/topics.h"
#include "config/definitions/definitions.h"
#include "lang/pipeline/host.h"

struct kap_oncall;

struct kap_oncall_options {
    const struct kap_clock *clock;
    struct kap_definitions *definitions;
    struct kap_topics *topics;
    const char *data_dir; /* for copies of calendars */
};

enum kap_status kap_oncall_new(const struct kap_oncall_options *opts, struct kap_oncall **ret, struct kap_error *err);
void kap_oncall_stop(struct kap_oncall *o); /* before the definitions end; NULL is fine, here and below */
void kap_oncall_free(struct kap_oncall *o); /* when no alert is sent any more */

enum kap_oncall_kind { KAP_ONCALL_PERSON, KAP_ONCALL_SCHEDULE, KAP_ONCALL_OVERRIDE, KAP_ONCALL_KINDS };
/* Defines one, or replaces that of the same ID. An override gets an ID if it has none; `ret_id` may be NULL.
 * KAP_EDENIED: it uses programs or files of the server beyond `right`. */
enum kap_status kap_oncall_put(struct kap_oncall *o, enum kap_oncall_kind kind, const json_t *json,
                               struct kap_host_access access, struct kap_buf *ret_id, struct kap_error *err);
/* Validates a person without a server, and calls fn with each contact. */
enum kap_status kap_oncall_check_person(const json_t *json, void (*fn)(void *ctx, const struct kap_handler *contact),
                                        void *ctx, struct kap_error *err);
/* KAP_ESTATE: a schedule, or an override that is not over, names this person. */
enum kap_status kap_oncall_check_removal(struct kap_oncall *o, struct kap_str id, bool with_schedules,
                                         struct kap_error *err);
json_t *kap_oncall_list_ids(struct kap_oncall *o, enum kap_oncall_kind kind); /* the keys of an object; the caller's */
/* KAP_ENOTFOUND: there is none. KAP_ESTATE: it is a person who is still named. */
enum kap_status kap_oncall_drop(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id,
                                struct kap_error *err);
/* The definition; NULL: there is none. The caller's. */
json_t *kap_oncall_get(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id);

/* show.c: {"people": [..], "schedules": [..]}, with who is on call now and next, and what is wrong. */
void kap_oncall_json(struct kap_oncall *o, struct kap_json *j);
/* "problems" of one schedule, as a member of the open object. Nothing is written before its calendar has been read. */
void kap_oncall_problems_json(struct kap_oncall *o, struct kap_str schedule, struct kap_json *j);
/* The shifts of a schedule as members of the open object: "shifts": [{"from", "to", "people"}]. */
enum kap_status kap_oncall_shifts_json(struct kap_oncall *o, struct kap_str schedule, int64_t from_ns, int64_t to_ns,
                                       struct kap_json *j, struct kap_error *err);
/* The shifts as a calendar: see feed.h. */
enum kap_status kap_oncall_write_feed(struct kap_oncall *o, struct kap_str schedule, struct kap_buf *out,
                                      struct kap_error *err);
/* Calls fn with the contacts of a person. False: there is no such person. */
bool kap_oncall_each_contact(struct kap_oncall *o, struct kap_str person, void (*fn)(void *ctx, struct kap_str contact),
                             void *ctx);

#endif
