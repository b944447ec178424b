/* The services that the simulated site notifies. Each keeps the state that its users would see. */
#ifndef KAP_TESTS_SIM_RECEIVERS_RECEIVERS_H
#define KAP_TESTS_SIM_RECEIVERS_RECEIVERS_H

#include "http.h"

enum receiver {
    /* PagerDuty has one incident for each event ID, whichever topic reports it. A further trigger changes nothing. */
    PAGER,
    /* The same service, for a handler with `group`. It has one incident for each topic. */
    GROUP_PAGER,
    /* Slack shows the latest message about each alert of a topic. */
    CHAT,
    /* A program gets the alerts of a topic as one group, in Alertmanager's format. */
    WEBHOOK,
    /* Each person remembers the latest SMS about an event ID. */
    PHONE,
    /* Jira Service Management has one alert for an alias, and pages only the team of the request that opens it. Each
     * topic has a handler for the team of its name, and one for the team "noc". */
    TEAMS,
    RECEIVERS
};
extern const char *const receiver_names[RECEIVERS];

/* How a receiver fails. */
enum failure {
    IS_UNAVAILABLE,  /* It responds with 503. */
    REFUSES,         /* It responds with 404. */
    LIMITS_RATE,     /* It takes one request in two seconds, and responds to the others with 429. */
    LOSES_RESPONSES, /* It takes the request, but the connection is reset or times out. */
    FAILURES
};

/* What a receiver shows about one thing, such as an incident. */
struct shown {
    /* An incident or a group is CRITICAL while it is open. */
    enum kap_level level;
    bool is_acknowledged;
    /* The time of the latest request about it. */
    int64_t updated_ns;
};

struct receivers {
    struct sim *sim;
    /* Maps the keys of receivers_get_shown() to struct shown. */
    struct kap_map *shown;
    /* Maps the alias of each open alert of TEAMS to "TEAM ID", an allocated string. */
    struct kap_map *aliases;
    /* The percentage of requests that meet each failure. Overlapping faults add to it. */
    int failing_percent[RECEIVERS][FAILURES];
    /* The times of each receiver's latest refusal, and of the latest request that it has taken. */
    int64_t refused_ns[RECEIVERS], taken_ns[RECEIVERS];
    /* The number of each receiver's responses that have timed out, and the time of the latest such request. */
    int ntimeouts[RECEIVERS];
    int64_t timed_out_ns[RECEIVERS];
    /* If this is set, PagerDuty responds with 503 to the triggers of this member, plus 1. */
    int member_without_triggers;
};

void receivers_init(struct receivers *all, struct sim *sim);
void receivers_done(struct receivers *all);
/* Handles a request of a member, and returns the status for struct http_network. */
int receivers_handle_request(struct receivers *all, int member, const struct request *r);
/* Returns what a receiver shows. `place` is the topic, the person's number for PHONE, and empty for PAGER. `id` is the
 * event ID, or empty for the group as a whole. */
struct shown receivers_get_shown(const struct receivers *all, enum receiver r, struct kap_str place, struct kap_str id);
/* Returns whether TEAMS has an open alert with this event ID that has paged the team. */
bool receivers_has_paged_team(const struct receivers *all, const char *team, struct kap_str id);

#endif
