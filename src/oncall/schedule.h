/* Schedules of people who are on call:
 *     {"id": "db", "zone": "Europe/Berlin", "calendar": "https://calendar.example.org/db.ics",
 *      "rotations": [{"people": ["ann", "ben"], "change": "mon 09:00", "every": 1, "from": "2027-01-04"},
 *                    {"people": ["dan"], "hours": "mon-fri 09:00-17:00"}],
 *      "steps": [{"notify": "on-call"}, {"notify": ["eva"], "after": "5m"}, {"notify": "everybody", "after": "15m"}]}
 * An override counts first, then an entry of the calendar, then the last rotation that applies.
 * Ownership: a schedule owns its contents. Threads: read-only once made. */
#ifndef KAP_ONCALL_SCHEDULE_H
#define KAP_ONCALL_SCHEDULE_H

#include "alerts/notify/escalation_steps.h"
#include "alerts/silences/time_window.h"

enum {
    KAP_ON_CALL_PEOPLE = 16, /* on call at the same time; notified by one step; of one rotation: 64 */
    KAP_ROTATION_PEOPLE = 64,
    KAP_SCHEDULE_ROTATIONS = 32,
};

struct kap_people {
    struct kap_str *v;
    size_t n;
};

struct kap_rotation {
    struct kap_people people;
    struct kap_window changes[KAP_WINDOWS_MAX]; /* days and from_minute: when the next person begins */
    size_t nchanges;
    unsigned every;                           /* changes that a person stays on call */
    int64_t from_day;                         /* of the first person; days since 1970-01-01 in the schedule's zone */
    struct kap_window hours[KAP_WINDOWS_MAX]; /* in which the rotation applies; none: always */
    size_t nhours;
};

struct kap_step {
    enum { KAP_STEP_ON_CALL, KAP_STEP_NEXT, KAP_STEP_EVERYBODY, KAP_STEP_PEOPLE, KAP_STEP_SCHEDULE } who;
    struct kap_people people;
    struct kap_str schedule; /* another one, whose people on call are notified */
    int64_t after_ns;        /* the beginning of the round */
};

struct kap_schedule {
    struct kap_arena *arena;
    struct kap_str id, zone, calendar; /* calendar: a URL or a file; "": none */
    struct kap_str user_agent;         /* of requests for the calendar; "": that of the program */
    struct kap_tz *tz;
    struct kap_rotation *rotations;
    size_t nrotations;
    struct kap_step *steps;
    size_t nsteps;
    int64_t repeat_ns; /* from the last step to the next round; 0: there is none */
};

/* Somebody is on call until a certain time: an override, or an entry of a calendar. */
struct kap_duty {
    struct kap_str person;
    int64_t from_ns, to_ns;
    int priority; /* those with the highest one count */
};
struct kap_duties {
    const struct kap_duty *v;
    size_t n;
};

/* `json` is as above; "schedule" is accepted for "id". */
enum kap_status kap_schedule_read(const json_t *json, struct kap_schedule **ret, struct kap_error *err);
void kap_schedule_free(struct kap_schedule *s); /* NULL is fine */

/* rota.c: who is on call at that time. Returns the number of people; 0: nobody. Of overrides the last one counts.
 * The duties of a calendar are in order, and two of them have the same times or do not overlap: see roster.h. */
size_t kap_schedule_at(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                       int64_t time_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE]);
/* The next time at which other people may be on call; INT64_MAX: never. */
int64_t kap_schedule_next_change(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                                 int64_t time_ns);

struct kap_shift { /* the same people are on call all the time */
    int64_t from_ns, to_ns;
    struct kap_str people[KAP_ON_CALL_PEOPLE];
    size_t n; /* 0: nobody is */
};
/* Calls fn with each shift between the two times, in order. */
void kap_schedule_each_shift(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                             int64_t from_ns, int64_t to_ns, void (*fn)(void *ctx, const struct kap_shift *shift),
                             void *ctx);

#endif
