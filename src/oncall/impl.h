/* What the files of oncall/ share. */
#ifndef KAP_ONCALL_IMPL_H
#define KAP_ONCALL_IMPL_H

#include "base/lock.h"
#include "base/map.h"
#include "oncall/calendar.h"
#include "oncall/oncall.h"
#include "oncall/roster.h"
#include "oncall/schedule.h"
#include "oncall/calendar_source.h"
#include "config/definitions/files.h"

struct contact {
    struct kap_str id; /* "ann/ntfy" */
    struct kap_handler *handler;
    int64_t after_ns; /* after the person's turn has come */
};

struct person {
    struct kap_arena *arena;
    struct kap_str id;
    struct contact *contacts;
    size_t ncontacts;
    struct kap_people names, addresses; /* for calendars: those of "names", and those that its contacts send mail to */
    json_t *problems;                   /* of the stored definition: see migrate.h */
};

struct override {
    struct kap_arena *arena;
    struct kap_str id, schedule, by;
    struct kap_duty duty;
    int64_t created_ms; /* since 1970; 0: unknown, which counts as earlier than all others */
};

struct plan { /* a schedule with all that decides who is on call */
    struct kap_oncall *owner;
    struct kap_schedule *schedule;
    struct kap_calendar *calendar; /* NULL: there is none, or it was not read yet */
    struct kap_roster *roster;     /* see oncall_get_roster() */
    char *calendar_error;          /* why the calendar could not be read the last time; NULL: it could */
    json_t *problems;              /* of the stored definition: see migrate.h */
    uint64_t definition_serial,
        address_serial; /* kap_oncall.schedule_serial at its last definition, and when it got this calendar */
};

struct kap_oncall {
    struct kap_oncall_options opts;
    _Atomic uint64_t revision; /* changes with each definition and calendar */
    kap_mutex lock;            /* all below. It is taken with the lock of the topics held */
    struct kap_map *people, *schedules, *overrides;
    struct kap_directory *directory; /* see oncall_get_directory() */
    uint64_t schedule_serial;        /* counts the definitions of schedules */
    struct calendars *calendars;     /* calendar_refresh.c; NULL: its thread does not run */
};

/* With the lock held. */
struct person *oncall_find_person(const struct kap_oncall *o,
                                  struct kap_str id); /* capitals do not matter; NULL: none */
/* These are made at their first use after a change of a person or the calendar, so that defining many people costs no
 * more than defining one. They are valid until the lock is released. */
const struct kap_directory *oncall_get_directory(struct kap_oncall *o);
const struct kap_roster *oncall_get_roster(const struct plan *p); /* an empty one if there is no calendar */
struct kap_duties oncall_get_calendar_duties(const struct plan *p);

/* overrides.c */
enum kap_status oncall_override_read(const json_t *json, struct override **ret, struct kap_error *err);
/* Adds to a new override what the user may leave out, and when it was made. Without the lock. */
enum kap_status oncall_override_complete(struct kap_oncall *o, json_t *json, struct kap_error *err);
/* The overrides of the schedule, in the order in which they were made. With the lock held. */
struct kap_duties oncall_list_overrides(const struct kap_oncall *o, struct kap_str schedule, struct kap_arena *arena);

/* steps.c */
struct kap_schedules oncall_make_callbacks(struct kap_oncall *o);
/* The people whom each step notifies at that time. Owned. With the lock held. */
struct kap_steps *oncall_resolve_steps(const struct plan *p, int64_t now_ns);
/* The people on call after those who are on call at that time. With the lock held. */
size_t oncall_find_next_on_call(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                                int64_t *ret_from_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE]);
/* Calls fn with everybody that the schedule names, with the lock held. */
void oncall_each_person(const struct plan *p, void (*fn)(void *ctx, struct kap_str person), void *ctx);

/* calendar_refresh.c: the thread that reads them. */
/* Loads the stored copies before it returns. */
enum kap_status oncall_calendars_start(struct kap_oncall *o, struct kap_error *err);
void oncall_calendars_stop(struct kap_oncall *o);
/* A plan has the entries of about three months. For a range beyond them this reads the stored copy; otherwise *ret is
 * NULL. Without the lock. */
enum kap_status oncall_read_calendar_range(struct kap_oncall *o, struct kap_str schedule, int64_t from_ns,
                                           int64_t to_ns, struct kap_calendar **ret, struct kap_error *err);
void oncall_calendars_wake(struct kap_oncall *o); /* a schedule was defined or deleted; with the lock held */

/* load_directory.c */
extern const struct kap_definition_folder oncall_folders[];

#endif
