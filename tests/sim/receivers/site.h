/* A simulated site: its members, their definitions, the sources of its alerts, and the faults that it can have.
 *
 * The topics "db" and "web" each have a handler for every receiver in use. Both page Ann, and after a minute Ben. */
#ifndef KAP_TESTS_SIM_RECEIVERS_SITE_H
#define KAP_TESTS_SIM_RECEIVERS_SITE_H

#include "process.h"
#include "receivers.h"

enum { MEMBERS_MAX = 3, PEOPLE = 2, TOPICS = 2, POINTS_MAX = 1024 };
extern const char *const topic_names[TOPICS];

/* The `repeat` of the handlers and schedules if the site has reminders, and the `interval` of its groups. */
#define REPEAT_NS KAP_MINUTE
#define GROUP_INTERVAL_NS (5 * KAP_S)

/* The alerts of the site. Each is one row of the alert table. */
enum alert {
    /* Tasks raise these. */
    DISK_A,
    DISK_B,
    LOAD,
    /* Prometheus posts these. The first two are the parts of one alert in two topics. */
    DOWN_IN_DB,
    DOWN_IN_WEB,
    SLOW,
    /* These come from Opsgenie's API and from a person, and stay open until somebody closes them. */
    TICKET,
    PAGE,
    /* The alert of a heartbeat. Its job pings the last member, on whose machine it runs. */
    BACKUP,
    ALERTS
};

/* The source of one alert. */
struct source {
    struct kap_row_name row;
    /* The level that the source has last reported. For BACKUP, CRITICAL means that the job has died. */
    enum kap_level level;
    /* The wall-clock times at which the latest problem began and ended. */
    int64_t began_ns, ended_ns;
};

/* A point that changes the level of a task's alert. `after_ns` is the time of that alert's previous point. */
struct point {
    enum alert alert;
    enum kap_level level, previous;
    int64_t time_ns, after_ns, began_ns;
};

/* A silence or an acknowledgement in a member's catalog. The highest version wins. */
struct response {
    uint64_t version;
    json_t *definition; /* NULL if it was deleted. */
    int64_t created_ns;
};
/* Each alert has one acknowledgement or handover, and each topic one silence. */
enum { RESPONSES = ALERTS + TOPICS };

enum member_fault {
    IS_PARTITIONED, /* It reaches no other member, but all sources and receivers. */
    IS_UNPLUGGED,   /* It reaches nothing. */
    IS_KILLED,
    IS_PAUSED,
    MEMBER_FAULTS
};

struct member {
    struct site *site;
    int node;
    /* NULL while the member is killed. */
    struct process *process;
    struct kap_alert_db *disk;
    struct response responses[RESPONSES];
    /* The number of points that its tasks have processed, and the number of its starts. */
    size_t npoints;
    uint16_t nstarts;
    /* When its tasks have processed each of these points. */
    int64_t processed_ns[POINTS_MAX];
    /* The number of present faults of each kind, and the time since which there has been any, or 0. */
    int faults[MEMBER_FAULTS];
    int64_t faulty_since_ns;
    /* The hash of what the trace has last shown of each row. */
    uint64_t traced[ALERTS];
};

struct site_options {
    int nmembers;
    /* Bits (1 << receiver) of the receivers in use. */
    unsigned receivers;
    bool has_reminders;
    /* Chats and phones get combined messages, whose pauses may be longer than the oracle waits. */
    bool combines_messages;
    /* The clocks of all members step either way, and are corrected. Those of the sources stay right. */
    bool has_clock_steps;
    /* A cluster gets all faults and more actions within a shorter time, so that more of them overlap. */
    bool is_harsh;
    /* Bits of the wake-ups that do nothing (wakeups.h). Notifications may then be late, but none may be lost. */
    unsigned long long removed_wakeups;
};

struct site {
    struct site_options options;
    struct sim *sim;
    struct receivers receivers;
    struct member members[MEMBERS_MAX];
    struct source sources[ALERTS];
    struct point points[POINTS_MAX];
    size_t npoints;
    struct kap_handler *contacts[PEOPLE];
    /* The latest version of a response. */
    uint64_t version;
    /* By how much the members' wall clocks are ahead of the sources'. */
    int64_t clocks_ahead_ns;
};

static inline int64_t site_get_time(const struct site *s)
{
    return SIM_EPOCH_NS + s->sim->now_ns;
}

/* Returns what the members' wall clocks show. */
static inline int64_t site_get_member_time(const struct site *s)
{
    return site_get_time(s) + s->clocks_ahead_ns;
}

/* --- site.c --- */
/* Returns a site whose members have formed their cluster. */
struct site *site_new(uint64_t seed, const struct site_options *options);
void site_free(struct site *s);
/* Begins one more fault of a member if `by` is 1, and ends one if it is -1. */
void site_change_fault(struct site *s, int member, enum member_fault fault, int by);
/* Sets the wall clocks of all members so far ahead of the right time. */
void site_set_clocks(struct site *s, int64_t ahead_ns);
/* Returns whether a person or a sender can reach the member. */
bool site_is_reachable(const struct member *m);
/* Stores a response on the member, which passes it on to the others. Takes the reference. NULL deletes it. */
void site_put_response(struct member *m, size_t index, json_t *definition);

/* --- sources.c --- */
void sources_create(struct site *s);
/* Makes the source report this level from now on. A person or a script sends it to the member `to`. */
void sources_set_level(struct site *s, enum alert alert, enum kap_level level, struct member *to);
/* Does the sources' regular work. Call it every 100 ms. */
void sources_run(struct site *s);

/* --- people.c: what a person does in the console of a member --- */
/* Declares the schedules and their people on a member that has just started. */
void people_declare_schedules(struct member *m);
/* Acknowledges an alert, or hands it over to Ben, if the member lists it as open. */
void people_respond(struct member *m, enum alert alert, bool hands_over);
void people_silence_topic(struct member *m, int topic, int seconds);
/* Ends an open-ended alert, if the member lists it as open. */
void people_end_alert(struct member *m, enum alert alert);

#endif
