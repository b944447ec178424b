/* An on-call schedule says who is on call at each time, and in which steps an alert escalates. schedule.c parses it
 * from JSON, and rota.c computes who is on call.
 *     {"id": "db", "zone": "Europe/Berlin", "calendar": "https://calendar.example.org/db.ics",
 *      "rotations": [{"people": ["ann", "ben"], "change": "mon 09:00", "every": 1, "from": "2027-01-04"},
 *                    {"people": ["dan"], "hours": "mon-fri 09:00-17:00"}],
 *      "steps": [{"notify": "on-call"}, {"notify": ["eva"], "after": "5m"}, {"notify": "everybody", "after": "15m"}]}
 *
 * "repeat" is the delay after the last step until the steps begin again, by default 30 minutes, or "never".
 * "user-agent" is for requests for the calendar. "notify" may also be "next", for those on call next, or {"schedule":
 * ID}, for another schedule. The default steps notify "on-call" at once, "next" at 5 minutes, and "everybody" at 10
 * minutes.
 *
 * An override, which puts a person on call for a limited time, has precedence. Then comes an entry of the calendar, and
 * then the last rotation that applies. The guests of an entry that is not clearly a duty come last. A round is one pass
 * through the steps for an alert.
 *
 * A schedule owns its contents, and is read-only once parsed. */
#ifndef KAP_ONCALL_SCHEDULE_H
#define KAP_ONCALL_SCHEDULE_H

#include "alerts/notify/escalation_steps.h"
#include "alerts/silences/time_window.h"

enum {
    /* The most people who can be on call at once, or be listed in one step. */
    KAP_ON_CALL_PEOPLE = 16,
    /* The most people in one rotation. */
    KAP_ROTATION_PEOPLE = 64,
    /* The most rotations in one schedule. */
    KAP_SCHEDULE_ROTATIONS = 32,
};

/* A list of people, by ID or name. */
struct kap_people {
    struct kap_str *v;
    size_t n;
};

/* People who take turns at being on call. */
struct kap_rotation {
    struct kap_people people;
    /* The weekly times at which a turn can end. Only `days` and `from_minute` are used. */
    struct kap_window changes[KAP_WINDOWS_MAX];
    size_t nchanges;
    /* Number of changes that one turn lasts. */
    unsigned every;
    /* The day on which the first person begins, in days since 1970-01-01 in the schedule's zone. */
    int64_t from_day;
    /* The weekly hours in which the rotation applies. Without any, it always applies. */
    struct kap_window hours[KAP_WINDOWS_MAX];
    size_t nhours;
};

/* One step of an escalation. */
struct kap_step {
    /* Whom the step notifies: the people on call, those of the next shift, everybody in the schedule, the list
     * `people`, or the people on call in another schedule. */
    enum { KAP_STEP_ON_CALL, KAP_STEP_NEXT, KAP_STEP_EVERYBODY, KAP_STEP_PEOPLE, KAP_STEP_SCHEDULE } who;
    struct kap_people people;
    /* For KAP_STEP_SCHEDULE, the ID of the other schedule. */
    struct kap_str schedule;
    /* Delay from the start of the round. */
    int64_t after_ns;
};

struct kap_schedule {
    struct kap_arena *arena;
    /* `zone` is the name of the time zone `tz`. `calendar` is a URL or a path, or "" if there is none. */
    struct kap_str id, zone, calendar;
    /* The User-Agent of requests for the calendar, or "" for the program's default. */
    struct kap_str user_agent;
    struct kap_tz *tz;
    struct kap_rotation *rotations;
    size_t nrotations;
    struct kap_step *steps;
    size_t nsteps;
    /* Delay from the last step to the next round, or 0 if there is only one round. */
    int64_t repeat_ns;
    /* The key "announce" says who is told when a shift begins: its people, and the handler "TOPIC/ID" unless that is
     * "". */
    bool announces_to_people;
    struct kap_str announcing_handler;
};

/* The priority of a duty that is only guessed from the guests of a calendar's entry. It is below that of rotations. */
enum { KAP_DUTY_GUESSED = -1 };

/* One person who is on call for a range of time, because of an override or an entry of a calendar. The range excludes
 * `to_ns`. */
struct kap_duty {
    struct kap_str person;
    int64_t from_ns, to_ns;
    int priority; /* Among overlapping duties, only those with the highest priority count. */
    /* This element of a list of overrides is an absence of the person, whose ID then ends with a null character. */
    bool is_away;
    /* Another person's ID differs only in letter case, so the absence applies only to this exact spelling. */
    bool has_namesake;
};
struct kap_duties {
    const struct kap_duty *v;
    size_t n;
};

/* Parses a schedule in the format above, in which the key "schedule" may replace "id". The caller frees the result. */
enum kap_status kap_schedule_read(const json_t *json, struct kap_schedule **ret, struct kap_error *err);
void kap_schedule_free(struct kap_schedule *s); /* Accepts NULL. */
/* These convert a definition, in place, to its stored form and back. "announce" and "repeat": "never" are stored within
 * the member "about". A member of release 0.7.0 would refuse them, and so lose the schedule with all its pages. It
 * skips "about", and does not repeat a schedule without "repeat". */
void kap_schedule_encode_stored(json_t *definition);
void kap_schedule_decode_stored(json_t *definition);

/* Stores in `ret` the people who are on call at `time_ns` and not away, and returns their number, which may be 0. Among
 * overlapping `overrides` the last in the list wins. The duties of `calendar` must be sorted by time, and any two must
 * have the same range or not overlap, as in a roster (roster.h). */
size_t kap_schedule_at(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                       int64_t time_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE]);
/* Returns whether an absence among `overrides` applies to the person at `time_ns`. It does not while a later override
 * puts that person on call. */
bool kap_schedule_is_away(struct kap_duties overrides, struct kap_str person, int64_t time_ns);
/* Returns the first time after `time_ns` at which other people may be on call, or INT64_MAX if there is none. */
int64_t kap_schedule_next_change(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                                 int64_t time_ns);

/* A range of time in which the same people are on call. It excludes `to_ns`. */
struct kap_shift {
    int64_t from_ns, to_ns;
    struct kap_str people[KAP_ON_CALL_PEOPLE];
    size_t n; /* Number of people, which is 0 if nobody is on call. */
    /* The further people who would be on call if they were not away. With them and no others, the shift is *open*. */
    struct kap_str away[KAP_ON_CALL_PEOPLE];
    size_t naway;
};
/* Stores in `*ret` the people of the shift that includes `time_ns`. It leaves the times of `*ret` unchanged. */
void kap_schedule_fill_shift(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                             int64_t time_ns, struct kap_shift *ret);
/* Calls fn() with each shift between the two times, in order. The first and the last shift are cut to that range. A gap
 * is passed as a shift without people. */
void kap_schedule_each_shift(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                             int64_t from_ns, int64_t to_ns, void (*fn)(void *ctx, const struct kap_shift *shift),
                             void *ctx);

#endif
