/* Withholds the low rates of a deadman for intervals in which the server was paused, refused writes or lagged in
 * reading from Kafka, so that they raise no false alerts. deadman_suspension.h explains this. The decision is made at
 * the first rate of each interval, for all groups. */
#include "stream/nodes/deadman/deadman_suspension.h"

#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/pauses.h"
#include "stream/runtime/instance.h"

/* WritesRefused and InputBehind cause an alert once they have lasted for a minute. A cause that is found at each step
 * of this longer time has done so. */
#define ALERTING_CAUSE_NS (70 * KAP_S)
#define CAUSE_STEP_NS (10 * KAP_S)
/* The number of intervals in a row that may be suspended without a critical alert. One short overload can suspend two
 * intervals, so only a third suspended interval shows that the cause keeps returning. */
enum { MAX_UNREPORTED_INTERVALS = 2 };

/* A pause suspends an interval if it takes more than one of this many parts of it. Otherwise a pause of seconds would
 * delay the alert of an hourly deadman by an hour. Short pauses are not added up, as the waiting writes arrive between
 * them. */
enum { PAUSE_PARTS = 10 };
/* A tick may be this late on a busy machine without a pause. */
#define MIN_PAUSE_NS (500 * KAP_MS)

/* How the problems and the statistics of dropped points name each cause. */
static const struct cause {
    const char *for_problem, *for_point;
} refusal = { "writes to its database were refused", "the server has refused writes in this interval" },
  lag = { "its input from Kafka was behind", "the input from Kafka was behind in this interval" },
  server_pause = { "the server was paused", "the server was paused in this interval" };

void kap_deadman_suspension_note_count(struct kap_deadman_suspension *x, const struct kap_node *n, int64_t time_ns)
{
    if (time_ns == x->tick_ns || !n->instance->engine_task || n->instance->recovery != KAP_RECOVERY_NONE)
        return;
    const int64_t limit_ns = KAP_MAX(x->interval_ns / PAUSE_PARTS, MIN_PAUSE_NS);
    const int64_t now_ns = kap_node_now(n);
    /* While one member of a cluster is paused the others listen, and all replicas must decide alike. */
    const bool was_paused = x->tick_ns && !kap_node_has_replicas(n) &&
                            kap_pauses_find_longest(x->tick_mono_ns) > limit_ns;
    /* A late tick leaves only a remainder of the next interval for counting, so it suspends that one too. */
    const bool is_late = now_ns - time_ns > limit_ns;
    x->tick_ns = time_ns;
    x->tick_mono_ns = kap_clock_mono(&kap_clock_system);
    if (!was_paused && !is_late)
        return;
    x->resumed_ns = is_late ? now_ns : time_ns;
    x->refused_ns = KAP_MAX(x->refused_ns, x->resumed_ns);
}

/* Returns the time of the latest pause, refused write or input lag in the interval before `time_ns`, or 0 if there was
 * none. */
static int64_t find_refusal(const struct kap_deadman_suspension *x, const struct kap_node *n, int64_t time_ns)
{
    const int64_t refused_ns = kap_node_find_refused_write(n, time_ns), lag_ns = kap_node_find_input_lag(n, time_ns);
    const int64_t noticed_ns = KAP_MAX(refused_ns, lag_ns), latest_ns = KAP_MAX(noticed_ns, x->refused_ns);
    const bool is_clock_set_back = latest_ns - time_ns > x->interval_ns;
    return time_ns - latest_ns < x->interval_ns && !is_clock_set_back ? latest_ns : 0;
}

/* Returns whether writes were refused, or the input lagged, for so long before `time_ns` that this has caused a
 * critical alert. It asks the control entries, because only the member that refuses has the problem. */
static bool has_alerting_cause(const struct kap_node *n, int64_t time_ns)
{
    for (int64_t at_ns = time_ns; at_ns >= time_ns - ALERTING_CAUSE_NS; at_ns -= CAUSE_STEP_NS)
        if (kap_node_find_refused_write(n, at_ns) != at_ns && kap_node_find_input_lag(n, at_ns) != at_ns)
            return false;
    return true;
}

/* Raises the problems for an interval whose first low rate is withheld. Refusals that are brief but keep returning
 * would hide a dead host for ever, and never cause a critical alert of their own. */
static void report_suspension(struct kap_deadman_suspension *x, const struct kap_node *n, int64_t time_ns,
                              const char *cause)
{
    const struct kap_str task = kap_node_task(n);
    kap_problem_raise(KAP_PROBLEM_DEADMAN_SUSPENDED, task,
                      "the deadman of task %.*s does not report its silent groups, as %s", KAP_STR_ARG(task), cause);
    x->unreported_intervals = has_alerting_cause(n, time_ns) ? 0 : x->unreported_intervals + 1;
    if (x->unreported_intervals > MAX_UNREPORTED_INTERVALS)
        kap_problem_raise(KAP_PROBLEM_SILENT_HOSTS_HIDDEN, task,
                          "the deadman of task %.*s has left out silent groups in %u intervals in a row, as %s in each",
                          KAP_STR_ARG(task), x->unreported_intervals, cause);
    else if (x->unreported_intervals == 0)
        kap_problem_end(KAP_PROBLEM_SILENT_HOSTS_HIDDEN, task);
}

void kap_deadman_suspension_end_problem(struct kap_deadman_suspension *x, const struct kap_node *n)
{
    if (x->has_problem) {
        kap_problem_end(KAP_PROBLEM_DEADMAN_SUSPENDED, kap_node_task(n));
        kap_problem_end(KAP_PROBLEM_SILENT_HOSTS_HIDDEN, kap_node_task(n));
    }
    x->has_problem = false;
    x->unreported_intervals = 0;
}

bool kap_deadman_suspension_withholds_rate(struct kap_deadman_suspension *x, struct kap_node *n, int64_t time_ns,
                                           bool is_low)
{
    if (time_ns != x->interval_end_ns) {
        x->interval_end_ns = time_ns;
        x->refused_ns = find_refusal(x, n, time_ns);
        if (!x->refused_ns || !x->has_withheld)
            kap_deadman_suspension_end_problem(x, n);
        x->has_withheld = false;
    }
    if (!is_low || !x->refused_ns)
        return false;
    const struct cause *cause = x->refused_ns == kap_node_find_input_lag(n, time_ns) ? &lag
                                : x->refused_ns == x->resumed_ns                     ? &server_pause
                                                                                     : &refusal;
    if (!x->has_withheld)
        report_suspension(x, n, time_ns, cause->for_problem);
    x->has_withheld = x->has_problem = true;
    kap_node_note_dropped(n, 1, cause->for_point);
    return true;
}

int64_t kap_deadman_suspension_find_unreported(const struct kap_deadman_suspension *x, const struct kap_node *n)
{
    return x->interval_ns ? find_refusal(x, n, kap_node_now(n)) : 0;
}
