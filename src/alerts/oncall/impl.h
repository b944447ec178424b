/* What the files of oncall/ share. */
#ifndef KAP_ALERTS_ONCALL_IMPL_H
#define KAP_ALERTS_ONCALL_IMPL_H

#include "base/map.h"
#include "alerts/oncall/calendar.h"
#include "alerts/oncall/oncall.h"
#include "alerts/oncall/schedule.h"
#include "base/lock.h"

struct contact {
    struct kap_str id; /* "ann/ntfy" */
    struct kap_handler *handler;
    int64_t after_ns; /* after the person's turn has come */
};

struct person {
    struct kap_arena *arena;
    struct kap_str id;
    struct contact *contacts;
    size_t n;
};

struct override {
    struct override *next; /* in the order of their IDs */
    struct kap_arena *arena;
    struct kap_str id, schedule, by;
    struct kap_duty duty;
};

struct plan { /* a schedule with all that decides who is on call */
    struct kap_schedule *schedule;
    struct kap_calendar *calendar; /* NULL: there is none, or it was not read yet */
    char *problem;                 /* why the calendar could not be read the last time; NULL: it could */
};

struct kap_oncall {
    struct kap_oncall_options opts;
    struct kap_escalation escalation;
    kap_mutex lock; /* all below. Not held while the topics, the board, the incidents or silences are asked */
    struct kap_map *people, *schedules, *overrides;
    struct kap_map *released; /* turns.c: alerts that somebody was on, and when that ended */
    pthread_t reader;         /* calendars.c */
    pthread_cond_t wanted;
    bool ending, reads_now;
};

/* With the lock held. */
struct person *oncall_person(const struct kap_oncall *o, struct kap_str id); /* capitals do not matter; NULL: none */
struct kap_duties oncall_calendar_of(const struct plan *p);
/* The overrides of the schedule, in the order in which they were made. */
struct kap_duties oncall_overrides_of(const struct kap_oncall *o, struct kap_str schedule, struct kap_arena *arena);

/* turns.c */
void oncall_turns_init(struct kap_oncall *o);
void oncall_turns_done(struct kap_oncall *o);
/* The people on call after those who are on call at that time. With the lock held. */
size_t oncall_next(const struct plan *p, struct kap_duties overrides, int64_t time_ns, int64_t *ret_from_ns,
                   struct kap_str ret[KAP_ON_CALL_PEOPLE]);
/* Calls fn with everybody that the schedule names, with the lock held. */
void oncall_everybody(const struct plan *p, void (*fn)(void *ctx, struct kap_str person), void *ctx);

/* calendars.c: the thread that reads them. */
bool oncall_is_url(struct kap_str calendar); /* else it is a file of the server */
enum kap_status oncall_calendars_start(struct kap_oncall *o, struct kap_error *err);
void oncall_calendars_stop(struct kap_oncall *o);
void oncall_calendars_wake(struct kap_oncall *o); /* a schedule was defined */

#endif
