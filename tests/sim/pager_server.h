/* A server for the simulation of paging (pager.c): the real alert table, dispatcher and `twilio` handler, on one thread
 * and a virtual clock. This module stands in for the replicated log, the schedule, the incidents and the routes of links.
 *
 * Each rule has its own topic, which sends to one schedule. All alerts of a site are one incident. */
#ifndef KAP_TESTS_SIM_PAGER_SERVER_H
#define KAP_TESTS_SIM_PAGER_SERVER_H

#include "alerts/state/table/receivers.h"
#include "base/time/clock.h"

enum { RULES = 8, HOSTS = 25, ALERTS = RULES * HOSTS, SITES = 2, PEOPLE = 3 };

/* An alert is identified by a number below ALERTS. */
static inline int get_rule(int alert)
{
    return alert / HOSTS;
}

static inline int get_site(int alert)
{
    return alert % HOSTS % SITES;
}

/* A request to Twilio about open alerts. */
struct message {
    int person;
    bool is_call;
    /* The level of each alert in the message, and OK for all others. */
    enum kap_level levels[ALERTS];
    int nalerts;
    /* What the token of its link stands for. Only the server reads this. */
    struct {
        struct kap_str contact;
        int64_t made_ns;
        int alert;
        enum kap_level level;
        bool is_summary, is_incident;
        struct kap_message_scope scope;
    } link;
};

/* The contacts of each person. The second one follows after two minutes. */
enum contacts { ONLY_CALL, ONLY_SMS, SMS_THEN_CALL, TWO_CALLS, CONTACT_CHOICES };

struct server_options {
    const struct kap_clock *clock;
    uint64_t seed;
    enum contacts contacts;
    /* The schedule has this many people, beginning with person 0. The others can only be handed an alert. */
    int team;
    /* The steps notify the person on call, the next one and everybody, this far apart. */
    int64_t step_ns;
    /* The schedule's `repeat`, and `[alert] new-outage-after`. Both may be 0. */
    int64_t repeat_ns, new_outage_after_ns;
    /* A further step after the first notifies the person on call again. */
    bool repeats_first_step;
    /* Person 0 is on call until this time, and then person 1. */
    int64_t shift_ns;
    /* The real module `oncall` resolves the steps, for a weekly rotation of all people that begins with person 0. Only
     * absences and removals then change who is on call. */
    bool has_real_schedule;
    /* Returns Twilio's HTTP status for the request. The message is borrowed. */
    int (*on_request)(void *ctx, const struct message *m);
    void *ctx;
};

struct server *server_new(const struct server_options *options);
void server_free(struct server *s);
/* Does all that is due at the present time. */
void server_run(struct server *s);
void server_raise(struct server *s, int alert, enum kap_level level);
/* Posts the alert as critical through Opsgenie's API, which opens or repeats it. */
void server_post(struct server *s, int alert);
void server_hand_over(struct server *s, int alert, int person);
/* Deletes the first contact of each person, who must have two. The other one keeps its `after`. */
void server_delete_first_contacts(struct server *s);
/* These two need `has_real_schedule`. */
void server_add_absence(struct server *s, int person, int64_t from_ns, int64_t to_ns);
void server_remove_person(struct server *s, int person, int successor);
void server_silence(struct server *s, int rule, int seconds);
/* Presses 1 in a call, or follows the link of an SMS. */
void server_acknowledge(struct server *s, const struct message *m);
/* Posts Twilio's receipt that the message has not reached its person, or that a call was completed. */
void server_report_outcome(struct server *s, const struct message *m, enum kap_miss miss);
/* Returns the time of the acknowledgement that the list of alerts would show, or 0 if there is none. */
int64_t server_get_ack_time(struct server *s, int alert);
/* Returns whether the server would list a problem about the rule's topic. */
bool server_has_problem(struct server *s, int rule);

#endif
