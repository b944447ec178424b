/* The structures and functions that the files of the on-call module share. The module stores people, schedules and
 * overrides, and determines who is notified of an alert. Its public interface is oncall.h.
 *
 * Terms:
 * - Contact: one way to reach a person, such as a mail address.
 * - Schedule: says who is on call, by rotations or by an external calendar. Its escalation steps say who is notified
 *   after which delay (schedule.h).
 * - Plan: a schedule together with its loaded calendar.
 * - Override: puts a person on call in one schedule for a limited time.
 * - Absence: a time in which a person is away. It applies to all schedules.
 * - Succession: says who gets the pages that are still addressed to a removed person.
 * - Duty: one person who is on call for a range of time.
 * - Directory: maps the names that occur in calendars to people.
 * - Roster: the duties that result from a calendar and the directory.
 *
 * Threads: "the lock" is kap_oncall.lock, which protects all people, plans and overrides. */
#ifndef KAP_ONCALL_IMPL_H
#define KAP_ONCALL_IMPL_H

#include "base/threads/lock.h"
#include "base/containers/map.h"
#include "base/time/duration.h"
#include "oncall/calendars/calendar.h"
#include "oncall/oncall.h"
#include "oncall/roster.h"
#include "oncall/schedule.h"
#include "oncall/calendars/calendar_source.h"
#include "config/definitions/files.h"

#define ONCALL_LONGEST_NS (366 * 24 * KAP_HOUR) /* The longest absence, and the longest override of a shift change. */

/* One way to reach a person. */
struct contact {
    /* The person's ID and the kind of handler, as in "ann/ntfy". */
    struct kap_str id;
    /* Sends the notifications. The contact holds a reference. */
    struct kap_handler *handler;
    /* Delay from the escalation step that names the person until this contact is notified. */
    int64_t after_ns;
};

/* A person who can be on call. The arena owns the struct and its strings. */
struct person {
    struct kap_arena *arena;
    struct kap_str id;
    struct contact *contacts;
    size_t ncontacts;
    /* Further names by which calendars may refer to the person: the key "names" of the definition, and the recipients
     * of the person's SMTP contacts. */
    struct kap_people names, addresses;
    /* Array of messages about values in the stored definition that are no longer valid (migrate.h). */
    json_t *problems;
};

/* Puts a person on call in one schedule for a limited time. An absence has the same struct, with only `away` and
 * without a schedule or a person on duty. The arena owns the struct and its strings. */
struct override {
    struct kap_arena *arena;
    /* `schedule` is the ID of the schedule, and `by` names who created the override. */
    struct kap_str id, schedule, by;
    struct kap_duty duty;
    /* A person who is away while the override lasts, or "". */
    struct kap_str away;
    /* Creation time in milliseconds since 1970. It is 0 if unknown, so that the override counts as the oldest. */
    int64_t created_ms;
};

/* Passes the pages of a removed person on. The arena owns the struct and its strings. */
struct succession {
    struct kap_arena *arena;
    /* The IDs of the removed person and of the successor, who may have been removed too. */
    struct kap_str id, successor;
    /* The further names and the mail addresses that the removed person had. */
    struct kap_people names;
};

/* A schedule together with the state of its calendar. */
struct plan {
    struct kap_oncall *owner;
    struct kap_schedule *schedule;
    /* The parsed calendar, or NULL if the schedule has none or it has not been read yet. */
    struct kap_calendar *calendar;
    /* Cache for oncall_get_roster(), or NULL. */
    struct kap_roster *roster;
    /* Why the latest attempt to read the calendar failed, or NULL if it succeeded. */
    char *calendar_error;
    /* Array of messages about values in the stored definition that are no longer valid (migrate.h). */
    json_t *problems;
    /* The values of kap_oncall.schedule_serial when the schedule was last defined, and when the address of its calendar
     * last changed. The calendar thread detects changes by them. */
    uint64_t definition_serial, address_serial;
};

struct kap_oncall {
    struct kap_oncall_options opts;
    /* Increases with each change of a definition and each loaded calendar, so that the alert table knows when to look
     * up the people of escalation steps again. */
    _Atomic uint64_t revision;
    /* Protects all fields below. It is taken while the lock of the alert topics is held, so never call a kap_topics
     * function while holding it. */
    kap_mutex lock;
    /* Map IDs to struct person, struct plan and struct override. */
    struct kap_map *people, *schedules, *overrides;
    /* Map IDs to struct override and struct succession. */
    struct kap_map *absences, *successions;
    /* Cache for oncall_get_directory(), or NULL. */
    struct kap_directory *directory;
    /* Increases each time that a schedule is defined. */
    uint64_t schedule_serial;
    /* The thread that refreshes calendars (calendar_refresh.c), or NULL if it is not running. */
    struct calendars *calendars;
};

/* Returns the person with this ID, or NULL. If no ID matches exactly, letter case is ignored. The caller holds the
 * lock. */
struct person *oncall_find_person(const struct kap_oncall *o, struct kap_str id);
/* These three return the directory of all people, the roster of a plan's calendar, and the duties of that roster. The
 * caller holds the lock, and the results are valid until it is released. They are built at their first use after a
 * person or the calendar has changed, so that defining many people causes only one rebuild. */
const struct kap_directory *oncall_get_directory(struct kap_oncall *o);
const struct kap_roster *oncall_get_roster(const struct plan *p); /* The roster is empty if the plan has no calendar. */
struct kap_duties oncall_get_calendar_duties(const struct plan *p);

/* Returns whether the plan's rotations, steps or calendar name the person. The caller holds the lock. */
bool oncall_names_person(const struct plan *p, const struct person *person, int64_t now_ns);
/* Stores a definition as it is, without the checks for a user's input. A schedule is converted to its stored form in
 * place. The caller must not hold the lock. */
enum kap_status oncall_store_definition(struct kap_oncall *o, enum kap_oncall_kind kind, struct kap_str id,
                                        json_t *json, struct kap_error *err);

/* Parses the definition of a succession (successions.c). The caller frees the result by freeing its arena. */
enum kap_status oncall_succession_read(const json_t *json, struct succession **ret, struct kap_error *err);
/* Returns the person with this ID, or else that person's successor, or NULL. The caller holds the lock. */
const struct person *oncall_find_person_or_successor(const struct kap_oncall *o, struct kap_str id);

/* Parses the definition of an override or an absence, as `kind` says (overrides.c). The caller frees the result by
 * freeing its arena. */
enum kap_status oncall_override_read(enum kap_oncall_kind kind, const json_t *json, struct override **ret,
                                     struct kap_error *err);
/* Validates a new override or absence, and completes `json` with what the user may omit: the ID, the start, and the
 * time zone of its times. The creation time is recorded in a generated ID, or in the key "made" if the override has its
 * own ID and overlaps another. Fails if the schedule or person is unknown, or the end has passed. Takes the lock. */
enum kap_status oncall_override_complete(struct kap_oncall *o, enum kap_oncall_kind kind, json_t *json,
                                         struct kap_error *err);
/* Returns the duties of a schedule's overrides and of all absences, oldest first. The array belongs to `arena`. The
 * caller holds the lock. */
struct kap_duties oncall_list_overrides(const struct kap_oncall *o, struct kap_str schedule, struct kap_arena *arena);

/* Returns the absence or the override with "away" that follows the position `*at`, which begins at 0, or NULL. The
 * caller holds the lock. */
const struct override *oncall_next_absence(const struct kap_oncall *o, size_t *at);
/* Returns the schedule in whose zone the times of a person's absences are typed and printed. That is the first by ID
 * that names the person, or NULL. The caller holds the lock. */
const struct kap_schedule *oncall_find_home_schedule(const struct kap_oncall *o, const struct person *person);

/* Calls fn() with each shift of the schedule in the range, and takes the lock for that (show.c). For a range beyond the
 * loaded calendar it parses the stored copy first. */
enum kap_status oncall_each_shift(struct kap_oncall *o, struct kap_str schedule, int64_t from_ns, int64_t to_ns,
                                  void (*fn)(void *ctx, const struct kap_shift *s), void *ctx, struct kap_error *err);

/* Returns the callbacks by which the alert table looks up people and schedules (steps.c). */
struct kap_schedules oncall_make_callbacks(struct kap_oncall *o);
/* Returns the plan's escalation steps with the people whom each notifies at `now_ns`. The caller holds the lock, and
 * frees the result with kap_steps_free(). */
struct kap_steps *oncall_resolve_steps(const struct plan *p, int64_t now_ns);
/* Stores the people who are on call at `time_ns`, and returns their number. In an open shift these are the people of
 * the next shift who are not away. The caller holds the lock. */
size_t oncall_find_on_call(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                           struct kap_str ret[KAP_ON_CALL_PEOPLE]);
/* Finds the first shift after `time_ns` in which somebody is on call, and whose people differ from those at `time_ns`.
 * Stores its people and its start, and returns their number, or 0 if there is no such shift within 400 days. The caller
 * holds the lock. */
size_t oncall_find_next_on_call(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                                int64_t *ret_from_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE]);
/* Calls fn() with each person named in the plan's rotations, calendar and steps. A person may occur more than once. The
 * caller holds the lock. */
void oncall_each_person(const struct plan *p, void (*fn)(void *ctx, struct kap_str person), void *ctx);

/* --- Calendars (calendar_refresh.c) --- */
/* Loads the stored copies of the calendars, and then starts the thread that refreshes them. */
enum kap_status oncall_calendars_start(struct kap_oncall *o, struct kap_error *err);
/* Stops that thread and waits for it to end. Does nothing if it is not running. The caller must not hold the lock. */
void oncall_calendars_stop(struct kap_oncall *o);
/* Provides a schedule's calendar for a range of time that goes beyond what a plan keeps (from a week ago to three
 * months ahead), by parsing the copy on disk. The caller frees `*ret`. It is NULL if the plan has no calendar or covers
 * the range. Fails if there is no copy, or if the range has too many repetitions. Takes the lock. */
enum kap_status oncall_read_calendar_range(struct kap_oncall *o, struct kap_str schedule, int64_t from_ns,
                                           int64_t to_ns, struct kap_calendar **ret, struct kap_error *err);
/* Wakes the calendar thread after a schedule was defined or deleted. The caller holds the lock. */
void oncall_calendars_wake(struct kap_oncall *o);

/* The folders "people" and "schedules" of the load directory, from which the server reads definitions
 * (load_directory.c). */
extern const struct kap_definition_folder oncall_folders[];

#endif
