/* The list of this server's problems. A problem is a fault that impairs alerting, and that the server reports about
 * itself. Any module raises a problem when it finds the fault, and ends it when things work again. `kapacitor-ctl
 * status`, the web console, /metrics, the server's log and the alerts of the topic `kapacitor` all present this list.
 *
 * A problem is identified by its kind (base/daemon/problem_kinds.h) and its subject. The subject names the cause, such
 * as the database that fails, and not each task that suffers from it. Subjects and texts are shown to all readers, so
 * they must not contain credentials.
 *
 * Any thread may call these functions, including the main thread's event loop, and with any lock held. They only take
 * one mutex briefly, and never log. */
#ifndef KAP_BASE_PROBLEMS_H
#define KAP_BASE_PROBLEMS_H

#include "base/memory/arena.h"
#include "base/text/str.h"
#include "base/time/clock.h"

/* One constant for each row of base/daemon/problem_kinds.h. KAP_PROBLEM_KINDS is their number. */
enum kap_problem_kind {
#define KIND(constant, ...) KAP_PROBLEM_##constant,
#include "base/daemon/problem_kinds.h"
#undef KIND
    KAP_PROBLEM_KINDS
};

/* Opens a problem, or replaces its text if it is already open. The text is a sentence without a full stop that names
 * the subject, as in "InfluxDB main answers no queries: connection refused". `subject` is empty if the kind has no
 * subject, that is, no `tag` in base/daemon/problem_kinds.h. */
void kap_problem_raise(enum kap_problem_kind kind, struct kap_str subject, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Ends a problem if it is open. This takes no lock while the kind has no open problem, so it is cheap enough to call
 * after each success. */
void kap_problem_end(enum kap_problem_kind kind, struct kap_str subject);
/* Shortens the alert delay of an open problem, so that it causes an alert at the latest when it has lasted for
 * `alert_s` seconds. */
void kap_problem_limit_delay(enum kap_problem_kind kind, struct kap_str subject, int alert_s);
/* Returns whether the problem was raised and has not ended, even if it is not shown yet. */
bool kap_problem_is_open(enum kap_problem_kind kind, struct kap_str subject);
/* Returns whether a problem of this kind is open for any subject. */
bool kap_problems_has_open(enum kap_problem_kind kind);

/* These two functions serve a check that finds all problems of a kind at once. The check begins a generation, raises
 * each problem that it finds, and passes the generation to kap_problems_end_older(), which ends the problems of the
 * kind that were not raised since. */
uint64_t kap_problems_new_generation(void);
void kap_problems_end_older(enum kap_problem_kind kind, uint64_t generation);

/* --- For the code that presents the problems --- */

/* How the problems of a cluster's members (servers) turn into alerts. */
enum kap_problem_scope {
    KAP_SCOPE_MEMBER,  /* Each member has its own alert, with the tag `host`. */
    KAP_SCOPE_CLUSTER, /* There is one alert for as long as any member has the problem. */
};

/* The effect of a problem on `kapacitor status` and on the level of its alert. */
enum kap_problem_severity {
    KAP_SEVERITY_WARNING,  /* `status` prints a warning, but keeps its exit code. The alert is a WARNING. */
    KAP_SEVERITY_ERROR,    /* `status` fails. The alert is a WARNING. */
    KAP_SEVERITY_CRITICAL, /* `status` fails. The alert is CRITICAL. */
};

/* The properties of a kind: one row of base/daemon/problem_kinds.h, which explains them in full. */
struct kap_problem_type {
    /* The name of the kind's alert, and the alert's tag that holds the subject. */
    const char *name, *tag;
    enum kap_problem_scope scope;
    enum kap_problem_severity severity;
    /* Seconds until a problem is shown, until it causes an alert, and (if positive) until it expires after its last
     * raise. */
    int show_s, alert_s, lasts_s;
    /* The pattern of the headline, and the advice in Markdown. base/daemon/problem_texts.h makes plain texts of
     * them. */
    const char *title, *advice;
};
enum { KAP_PROBLEM_POLLED = -1 }; /* The `lasts_s` of a kind that periodic checks raise and end. */
extern const struct kap_problem_type kap_problem_types[KAP_PROBLEM_KINDS];

/* A copy of one open problem. */
struct kap_listed_problem {
    enum kap_problem_kind kind;
    /* Both are NUL-terminated. */
    struct kap_str subject, text;
    /* When the problem began, by the wall clock. */
    int64_t since_ns;
    /* Whether the problem has lasted long enough to be shown (`show_s`), and whether long enough to cause an alert
     * (`alert_s`). */
    bool is_shown, has_alert;
};

struct kap_problem_list {
    struct kap_listed_problem *v;
    size_t n;
};

/* The most open problems of one kind. Further subjects are ignored until one ends. */
enum { KAP_PROBLEMS_OF_KIND_MAX = 10000 };

/* Returns copies of the open problems in `arena`, ordered by kind and then by their beginning. */
struct kap_problem_list kap_problems_list(struct kap_arena *arena);
/* Ends all problems, and uses `clock` in place of the system's clock from then on. */
void kap_problems_reset(const struct kap_clock *clock);

#endif
