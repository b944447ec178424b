/* Explains an alert about the server itself (server/monitor/monitor.h) to people. The texts come from the table of
 * problems when a message is made, so the event that programs get has none of them. Any thread may call this. */
#ifndef KAP_ALERTS_NOTIFY_PROBLEM_REPORT_H
#define KAP_ALERTS_NOTIFY_PROBLEM_REPORT_H

#include "alerts/state/events/event.h"
#include "lang/pipeline/handler.h"

/* The texts are plain, and belong to the arena or the event. A recovery has only the headline. */
struct kap_problem_report {
    struct kap_str headline; /* Names the affected thing, as in "serverB is down". */
    struct kap_str advice;   /* Says what to do. */
    struct kap_str cause;    /* Says what was observed, and by which member. */
    struct kap_str manual;   /* The path of the problem's section in the manual. */
};

/* Fills `ret` and returns true if the event is the alert of a problem that this release knows. */
bool kap_problem_report_make(const struct kap_event *ev, struct kap_arena *arena, struct kap_problem_report *ret);
/* Returns the title of the event at a paging service. That is its message, unless it is the alert of a problem and the
 * site has the default texts "report". Then it is the headline, followed by the cause. */
struct kap_str kap_problem_report_make_page_title(const struct kap_handler_env *env, const struct kap_event *ev,
                                                  struct kap_arena *arena);

#endif
