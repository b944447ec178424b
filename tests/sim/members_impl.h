/* What the parts of the simulated members share: members.c has the alerts and the faults, members_input.c the server's
 * driver of the input and the replica, members_tasks.c what a replica computes, members_writers.c the points and those who
 * write them. */
#ifndef KAP_TESTS_SIM_MEMBERS_IMPL_H
#define KAP_TESTS_SIM_MEMBERS_IMPL_H

#include "members.h"
#include "stream/runtime/instance.h"

/* As in the server, one series stands for any points. The others are the numbers of the sources. */
enum { ANY_SERIES = 1 << 20 };
enum { IDS = 4096, FILLED_FROM = 256, POINTS = 1 << 15 };

/* In `states`, this bit says that a silence has held the event back. */
enum { UNSENT = 1 << 30 };

struct point {
    int source, number;
    int event; /* Without real tasks, this is the index of the point's only event. */
    int64_t time_ns, made_at;
    int64_t given_at; /* when it first reached a member */
    int32_t level;
    const struct node *machine; /* The member on whose machine an agent has made the point, or NULL. */
    bool is_in_kafka;           /* No client writes the point, but the leader reads it. */
    bool is_committed;          /* a writer was told so */
};

enum { WATCHED_SOURCES_MAX = 4, WINDOW_SECONDS = 40, WINDOW_EVERY_SECONDS = 5 };

/* The state of a task that counts the points of each source in a sliding window, and alerts if half of them are
 * missing. Each watched source has a point in every second, so all these alerts are false: they come from a part of the
 * data. As in the server's windows, time advances with the data, and resubmitted points are too late to count. */
struct point_window {
    /* The latest second of any point, or 0 before the first one. */
    int64_t second;
    /* For each source, bit i is set if its point of i seconds before `second` is missing. */
    uint64_t missing[WATCHED_SOURCES_MAX];
};

/* What an undisturbed server raises. */
struct event {
    int point, source, number;
    int64_t time_ns, batch_ns, duration_ns, first_at;
    int64_t raised_ns; /* the position of its point's entry, at the latest replica that has raised it */
    bool is_of_entry;  /* there too: see struct kap_replog_event */
    int32_t level;
    bool tells_changes;
    bool is_false;    /* only a replica has raised it */
    bool is_repeated; /* as the newest one, when a member has returned */
    bool silenced;    /* when it was accepted */
    int count[MEMBERS_HANDLERS];
    struct {
        int member;
        int64_t at;
    } first[MEMBERS_HANDLERS];
};

/* A write of a client to one member. All of them are kept until the simulation ends. */
struct request {
    struct request *next;
    struct node *to;
    struct writer *writer; /* NULL: nobody waits for the answer */
    int64_t sent_at, pause_ns;
    bool is_local; /* It needs no network. */
    size_t n;
    int points[];
};

/* It has one request at a time, so its points stay in order. */
struct writer {
    struct members *m;
    int number, member;
    int fed, sent; /* its points before these were committed, and are in the request */
    bool holds;
    bool is_local;    /* It is the agent on the member's machine. */
    bool reads_kafka; /* It is the leader's consumer of Kafka. */
    struct request *request;
};

struct node {
    struct members *m;
    int number;
    char id[16];
    struct kap_replog *core;
    int life;
    uint16_t replica;  /* how often its task has started */
    uint64_t executed; /* its latest command that the leader has executed */
    bool frozen, dark, leaves, listed, barred;
    bool has_vanished;   /* See members_vanish(). */
    bool has_lost_kafka; /* See members_lose_kafka(). */
    bool is_starved;     /* Its pauses are short, so clients wait for it. See members_starve(). */
    int64_t slow_ns;
    size_t blocked_bytes;    /* see members_block() */
    size_t bytes_per_second; /* see members_throttle() */
    int64_t away_since;
    int64_t gossiped_at; /* When it last had a link in both directions with any other member. */
    int64_t linked_at;   /* connections are opened again after a while without any */
    struct input *input;
    struct delivery *queue; /* of the dispatcher */
    struct kap_reachability reach[MEMBERS_HANDLERS];
    int *states; /* by event ID: event + 1 */
    int *disk_states;
    uint64_t *disk_index;
    char *position;
    size_t position_n;
    struct stored_event *events;
    size_t nevents, events_cap;
    int64_t leave_by; /* 0: it still has input */
};

struct members {
    struct sim *sim;
    struct members_options options;
    struct kap_random random;
    struct node nodes[MEMBERS_MAX];
    int n;
    struct point *points;
    size_t npoints, points_cap;
    struct event *events;
    size_t nevents, events_cap;
    struct script *script; /* NULL: there are no real tasks */
    struct arrival {
        int event, handler, member;
        int64_t at;
        /* The sender's view: its leader, which is -1 outside of a view, and its number. */
        int leader;
        uint64_t view;
        bool is_repetition; /* The event is sent again on purpose, as the newest one when two views merge. */
    } * arrivals;
    size_t narrivals, arrivals_cap;
    struct strike { /* deliveries that were in progress at that time may be repeated */
        int member;
        int64_t at;
    } * strikes;
    size_t nstrikes, strikes_cap;
    struct writer writers[MEMBERS_MAX], agents[MEMBERS_MAX], kafka_consumer;
    struct request *requests;
    bool has_ended;                    /* no more points are made */
    struct members_input_verdict seen; /* what is counted as it happens */
    bool has_late_merge;               /* Newer writes have not waited for the points that a member has brought. */
    int deliveries, hand_overs;
    size_t link_bytes; /* the largest amount that it had for others */
    bool refuses, broken[MEMBERS_MAX][MEMBERS_MAX];
    int lost_percent[MEMBERS_MAX][MEMBERS_MAX];
    int64_t stalled_until[MEMBERS_MAX][MEMBERS_MAX]; /* a connection that has lost packets */
    int64_t blocked_until[MEMBERS_MAX][MEMBERS_MAX]; /* A blocked message holds up its connection until it is closed. */
    /* The messages that wait for a throttled connection, and how many bytes of the first one have passed. */
    struct bottleneck {
        struct packet *first, *last;
        size_t passed_bytes;
    } bottlenecks[MEMBERS_MAX][MEMBERS_MAX];
    uint64_t messages;                        /* see members_messages() */
    int connection[MEMBERS_MAX][MEMBERS_MAX]; /* packets of an earlier connection never arrive */
    unsigned left;
    int64_t parted_at, whole_at;       /* the latest partition */
    int64_t returned_at;               /* from a suspension or a cut of members_away() */
    int64_t silent_until[FILLED_FROM]; /* by event ID */
    int64_t well_since;                /* the endpoint */
};

/* ---- members.c ---- */
void node_settle(struct node *n);                                        /* after each input of its core */
bool node_reaches(const struct node *n, const struct node *other);       /* a call would be answered now */
bool node_awaits_answer(const struct node *n, const struct node *other); /* a call would be answered after a stall */
void node_raise(struct node *n, int event, int32_t previous, int64_t after_ns);
const struct event *node_latest_event(const struct node *n, int id); /* that the member has accepted; NULL: none */
int id_number(struct kap_str id);

/* ---- members_tasks.c ---- */
struct script *script_new(struct members *m);
void script_free(struct script *s);               /* NULL is fine */
void expect_events(struct members *m, int point); /* of a point that was just made */
/* Adds a point of the entry at `position_ns` to the window of a member's replica, and raises the alerts that are due. */
void window_add_point(struct node *n, struct point_window *w, int point, int64_t position_ns);
/* A replica of the real tasks. `is_taken`: the state is from another replica. */
struct tasks *tasks_new(struct node *n, struct kap_str state, bool is_taken);
void tasks_free(struct tasks *t); /* NULL is fine */
void tasks_feed(struct tasks *t, int point, int64_t position_ns, enum kap_recovery_phase phase, bool is_resubmitted);
struct kap_str tasks_state(struct tasks *t); /* valid until the simulation ends */

/* ---- members_input.c ---- */
void input_new(struct node *n); /* an empty disk */
void input_free(struct node *n);
void input_start(struct node *n);
void input_members(struct node *n, bool has_others);
void input_write(struct node *n, struct request *r);
void input_work(struct node *n);
bool input_is_unraised(const struct members *m, int point); /* see struct members_verdict */
bool input_stop(struct node *n); /* False: others need its state, or writes wait for their answer. */
void input_end(struct node *n);  /* the process is gone */

/* ---- members_writers.c ---- */
void writers_start(struct members *m);
void writers_free(struct members *m);
void writers_answer(struct request *r, bool is_committed);
int writers_waiting(const struct members *m); /* points that no member has confirmed, and that a writer still has */

#endif
