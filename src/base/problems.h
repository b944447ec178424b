/* The list of this server's problems. Whatever impairs alerting is raised here, and ended when it works again.
 * `kapacitor-ctl status`, the console, /metrics, the log and the alerts of the topic `kapacitor` are views of the list.
 *
 * A problem is identified by its kind (base/problem_kinds.h) and its subject. The subject is the cause, such as the store
 * that fails, and not each task that suffers from it. Subjects and texts are shown to all readers: pass no credentials.
 * Threads: all, also the control loop and with any lock held. Nothing here waits or logs. */
#ifndef KAP_BASE_PROBLEMS_H
#define KAP_BASE_PROBLEMS_H

#include "base/arena.h"
#include "base/clock.h"
#include "base/str.h"

enum kap_problem_kind {
#define KIND(constant, ...) KAP_PROBLEM_##constant,
#include "base/problem_kinds.h"
#undef KIND
    KAP_PROBLEM_KINDS
};

/* Begins the problem, or replaces its text. The text is a sentence without a full stop that names the subject, as in
 * "InfluxDB main answers no queries: connection refused". `subject` is empty if the kind has no tag. */
void kap_problem_raise(enum kap_problem_kind kind, struct kap_str subject, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Takes no lock while the kind has no problem, so it can be called after each success. */
void kap_problem_end(enum kap_problem_kind kind, struct kap_str subject);
/* An open problem gets its alert at the latest when it has lasted for `alert_s`. */
void kap_problem_limit_delay(enum kap_problem_kind kind, struct kap_str subject, int alert_s);
/* Whether the problem was raised and has not ended, even if it is not shown yet. */
bool kap_problem_is_open(enum kap_problem_kind kind, struct kap_str subject);

/* For a check that finds all problems of a kind: take a mark, raise what is found, and end what was not raised since. */
uint64_t kap_problems_new_generation(void);
void kap_problems_end_older(enum kap_problem_kind kind, uint64_t generation);

/* --- for the views --- */

enum kap_problem_scope {
    KAP_SCOPE_MEMBER,  /* each member has its own alert, with the tag `host` */
    KAP_SCOPE_CLUSTER, /* one alert, as long as any member has the problem */
};

enum kap_problem_severity {
    KAP_SEVERITY_WARNING,  /* a "Warning:" of `status`, which keeps its exit code; the alert is a WARNING */
    KAP_SEVERITY_ERROR,    /* `status` fails; the alert is a WARNING */
    KAP_SEVERITY_CRITICAL, /* `status` fails; the alert is CRITICAL */
};

struct kap_problem_type { /* a line of base/problem_kinds.h */
    const char *name, *tag;
    enum kap_problem_scope scope;
    enum kap_problem_severity severity;
    int show_s, alert_s, lasts_s;
};
enum { KAP_PROBLEM_POLLED = -1 }; /* as `lasts_s` */
extern const struct kap_problem_type kap_problem_types[KAP_PROBLEM_KINDS];

struct kap_listed_problem {
    enum kap_problem_kind kind;
    struct kap_str subject, text; /* both end with a zero byte */
    int64_t since_ns;             /* by the wall clock */
    bool is_shown, has_alert;     /* it has lasted for `show_s`, and for `alert_s` */
};

struct kap_problem_list {
    struct kap_listed_problem *v;
    size_t n;
};

/* Further subjects of a kind are ignored until one ends. */
enum { KAP_PROBLEMS_OF_KIND_MAX = 10000 };

/* Copies the open problems into `arena`, ordered by kind and then by their beginning. */
struct kap_problem_list kap_problems_list(struct kap_arena *arena);
/* Ends all problems, and uses `clock` from now on. The default is the system's. */
void kap_problems_reset(const struct kap_clock *clock);

#endif
