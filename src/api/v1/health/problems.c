/* Presents problems, the faults that the server reports about itself, as JSON and as statistics (problems.h). For the
 * status of a cluster, it runs the local checks, fetches the lists of the other members, and merges equal problems into
 * one entry that names the members. */
#include "api/v1/health/problems.h"

#include "api/v1/forwarding/fan_out.h"
#include "api/v1/health/problem_checks.h"
#include "base/daemon/problem_texts.h"
#include "base/encoding/json_member.h"
#include "base/threads/thread.h"
#include "cluster/alerts/alerts_api.h"
#include "config/certificates.h"

#include <time.h>

enum { LISTED_MAX = 1000 };   /* The maximum number of problems of one kind that a member lists. */
#define SETTLE_NS (4 * KAP_S) /* How long a status request waits for problems that may be transient. */
/* The pause between the checks during that wait. */
#define RECHECK_NS (KAP_S / 4)

static const char *const severities[] = {
    [KAP_SEVERITY_WARNING] = "warning", [KAP_SEVERITY_ERROR] = "error", [KAP_SEVERITY_CRITICAL] = "critical"
};

/* --- This member --- */

/* Returns a time as a JSON string in RFC 3339. It takes seconds since 1970, because a certificate may last until the
 * year 9999, which does not fit into nanoseconds. */
static json_t *format_time(int64_t s)
{
    char text[32];
    struct tm tm;
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&(time_t){ s }, &tm));
    return json_string(text);
}

/* Returns a new JSON array with this member's problems. Normally a problem is listed only once it has lasted for some
 * time. `has_settled` means that the caller has already waited for transient problems, so all that the checks still
 * find are listed. */
static json_t *list_own_problems(bool has_settled)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_problem_list all = kap_problems_list(arena);
    size_t counts[KAP_PROBLEM_KINDS] = { 0 };
    json_t *list = json_array();
    for (size_t i = 0; i < all.n; i++) {
        const struct kap_listed_problem *p = &all.v[i];
        const struct kap_problem_type *type = &kap_problem_types[p->kind];
        if ((p->is_shown || (has_settled && type->lasts_s == KAP_PROBLEM_POLLED)) && counts[p->kind]++ < LISTED_MAX)
            json_array_append_new(list, json_pack("{s:s, s:o, s:s, s:o, s:o, s:s}", "name", type->name, "subject",
                                                  kap_json_tree_str(p->subject), "severity", severities[type->severity],
                                                  "since", format_time(p->since_ns / KAP_S), "text",
                                                  kap_json_tree_str(p->text), "advice",
                                                  kap_problem_make_advice(type, arena).p));
    }
    return list;
}

/* Sets "warnings" of `object` to the texts of the warnings in `list`, and "problems" to the texts of the more severe
 * entries. */
static void set_sentences(json_t *object, const json_t *list)
{
    json_t *problems = json_array(), *warnings = json_array();
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *p = json_array_get(list, i);
        const bool is_warning = kap_str_is(kap_json_get_str(p, "severity"), severities[KAP_SEVERITY_WARNING]);
        json_array_append(is_warning ? warnings : problems, json_object_get(p, "text"));
    }
    json_object_set_new(object, "problems", problems);
    json_object_set_new(object, "warnings", warnings);
}

void kap_problems_set_sentences(json_t *object)
{
    json_auto_t *list = list_own_problems(false);
    json_t *advice = json_object();
    set_sentences(object, list);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *problem = json_array_get(list, i);
        json_object_set(advice, kap_json_get_cstr(problem, "text"), json_object_get(problem, "advice"));
    }
    json_object_set_new(object, "advice", advice);
}

void kap_problems_write_stats(struct kap_stat_writer *w)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_problem_list all = kap_problems_list(arena);
    int64_t counts[KAP_PROBLEM_KINDS] = { 0 };
    for (size_t i = 0; i < all.n; i++)
        counts[all.v[i].kind] += all.v[i].is_shown;
    for (enum kap_problem_kind kind = 0; kind < KAP_PROBLEM_KINDS; kind++) {
        const struct kap_problem_type *type = &kap_problem_types[kind];
        if (counts[kind] == 0)
            continue;
        kap_stat_begin(w, "kapacitor_problems",
                       (const char *const[]){ "problem", type->name, "severity", severities[type->severity], NULL });
        kap_stat(w, KAP_STAT_GAUGE, "open", counts[kind]);
        kap_stat_end(w);
    }
}

/* A JSON array of stuck handlers that is being built, and the current wall time. */
struct stuck_handlers {
    int64_t now_ns;
    json_t *list;
};

static void add_stuck_handler(void *ctx, const struct kap_stuck_handler *s)
{
    const struct stuck_handlers *all = ctx;
    if (s->for_ns >= KAP_HANDLER_STUCK_NS)
        json_array_append_new(all->list,
                              json_pack("{s:s%, s:s%, s:I, s:o, s:o}", "topic", s->topic.p, s->topic.n, "handler",
                                        s->handler.p, s->handler.n, "waiting", (json_int_t)s->waiting, "since",
                                        format_time((all->now_ns - s->for_ns) / KAP_S), "error",
                                        kap_json_tree_str(kap_str(s->error))));
}

static void add_certificate(void *list, const struct kap_certificate_expiry *c)
{
    json_array_append_new(
        list, json_pack("{s:s, s:s, s:o}", "key", c->key, "file", c->file, "expires", format_time(c->expires_s)));
}

/* Runs the checks, and returns a new object with this member's "problem-list" and stuck "handlers". While a problem may
 * be transient, the checks are repeated until the monotonic time `end_ns`. If that is 0, they run once. */
static json_t *describe_member(const struct kap_api *api, int64_t end_ns)
{
    while (kap_problems_run_checks(api, false).may_be_transient && kap_clock_mono(api->clock) < end_ns)
        kap_sleep(RECHECK_NS);
    json_t *list = list_own_problems(end_ns != 0);
    struct stuck_handlers stuck = { kap_clock_wall(api->clock), json_array() };
    kap_alerts_each_stuck_handler(api->alerts, add_stuck_handler, &stuck);
    return json_pack("{s:o, s:o}", "problem-list", list, "handlers", stuck.list);
}

/* --- All members --- */

/* The reports of the members while they are being merged. */
struct merged_reports {
    /* Maps the ID of a member to its API address. */
    json_t *addresses;
    /* The distinct problems, by a key that is equal if several members report the same problem. */
    json_t *problems;
    /* The array of the stuck handlers of all members. */
    json_t *handlers;
};

/* Returns the type with the problem's name, or NULL if only another release has that name. */
static const struct kap_problem_type *find_type(const json_t *problem)
{
    return kap_problem_find_type(kap_json_get_str(problem, "name"));
}

/* Adds a problem unless an equal one is there, and adds `member` to the entry's "members". Cluster-wide problems with a
 * subject are equal if their name and subject are. For all others, name and text must be equal. */
static void merge_problem(const struct merged_reports *all, json_t *problem, const char *member)
{
    const struct kap_problem_type *type = find_type(problem);
    const bool is_common = type && type->scope == KAP_SCOPE_CLUSTER && type->tag[0];
    KAP_AUTO_FREE char *key = kap_asprintf("%s %s", kap_json_get_cstr(problem, "name"),
                                           kap_json_get_cstr(problem, is_common ? "subject" : "text"));
    if (!json_object_get(all->problems, key) && json_object_set_new(problem, "members", json_array()) == 0)
        json_object_set(all->problems, key, problem);
    json_array_append_new(json_object_get(json_object_get(all->problems, key), "members"), json_string(member));
}

/* Merges the problems and the stuck handlers that the member `id` has reported. `report` is NULL if it has not
 * responded. */
static void merge_member(const struct merged_reports *all, const char *id, const json_t *report)
{
    const char *member = json_object_get(all->addresses, id) ? kap_json_get_cstr(all->addresses, id) : id;
    json_t *list = json_object_get(report, "problem-list"), *handlers = json_object_get(report, "handlers");
    for (size_t i = 0; i < json_array_size(list); i++)
        merge_problem(all, json_array_get(list, i), member);
    for (size_t i = 0; i < json_array_size(handlers); i++)
        json_object_set_new(json_array_get(handlers, i), "member", json_string(member));
    json_array_extend(all->handlers, handlers);
}

/* Returns whether the problem's own text names the members that it is about. */
static bool is_about_member(const json_t *problem)
{
    const struct kap_problem_type *type = find_type(problem);
    return type && (strcmp(type->tag, "member") == 0 || type == &kap_problem_types[KAP_PROBLEM_SETTINGS_DIFFER]);
}

/* Adds to a problem's text which other members have found it. `is_own` means that this member has found it too. The
 * text then stays as it is if no other member has, or if the problem is about a member or about missing monitoring. */
static void name_members(json_t *problem, bool is_own)
{
    const json_t *members = json_object_get(problem, "members");
    const char *text = kap_json_get_cstr(problem, "text");
    KAP_AUTO_BUF struct kap_buf others = { 0 };
    for (size_t i = is_own; i < json_array_size(members); i++)
        kap_buf_addf(&others, "%s%s", others.n ? ", " : "", json_string_value(json_array_get(members, i)));
    if (!is_own)
        json_object_set_new(problem, "text", json_sprintf("at %s: %s", others.p, text));
    else if (others.n && !is_about_member(problem) &&
             find_type(problem) != &kap_problem_types[KAP_PROBLEM_NOT_MONITORED])
        json_object_set_new(problem, "text", json_sprintf("%s (the same at %s)", text, others.p));
}

static void add_address(void *by_id, const struct kap_listed_member *m)
{
    json_object_setn_new(by_id, m->id.p, m->id.n, kap_json_tree_str(m->api_address));
}

/* Fetches the reports of the other members, and returns a new object that merges them with `own`. The problems of this
 * member come first in its "problem-list". */
static json_t *merge_members(const struct kap_api *api, struct kap_request *rq, const json_t *own)
{
    const struct merged_reports all = { json_object(), json_object(), json_array() };
    KAP_AUTO_RESPONSES struct kap_member_responses others = kap_repeat_on_all(api, rq);
    json_t *list = json_array(), *certificates = json_array(), *problem;
    const char *key;
    kap_uuid cluster, self;
    kap_cluster_get_ids(api->cluster, cluster, self);
    kap_cluster_each_member(api->cluster, add_address, all.addresses);
    merge_member(&all, self, own);
    const size_t nown = json_object_size(all.problems);
    for (size_t i = 0; i < others.n; i++)
        merge_member(&all, others.v[i].member, others.v[i].json);
    json_object_foreach(all.problems, key, problem)
    {
        name_members(problem, json_array_size(list) < nown);
        json_array_append(list, problem);
    }
    json_decref(all.problems);
    json_decref(all.addresses);
    kap_certificates_each(api->certificates, add_certificate, certificates);
    return json_pack("{s:o, s:o, s:o}", "problem-list", list, "handlers", all.handlers, "certificates", certificates);
}

/* Returns the merged report of all members. It repeats for up to SETTLE_NS while only other members report a problem
 * about a member. Such a problem may be transient, because members learn at slightly different times that another one
 * is back. */
static json_t *describe_cluster(const struct kap_api *api, struct kap_request *rq)
{
    const int64_t end_ns = kap_clock_mono(api->clock) + SETTLE_NS;
    for (;; kap_sleep(RECHECK_NS)) {
        json_t *own = describe_member(api, end_ns), *all = merge_members(api, rq, own);
        const json_t *list = json_object_get(all, "problem-list");
        bool may_be_transient = false;
        for (size_t i = json_array_size(json_object_get(own, "problem-list")); i < json_array_size(list); i++)
            may_be_transient |= is_about_member(json_array_get(list, i));
        json_decref(own);
        if (!may_be_transient || kap_clock_mono(api->clock) >= end_ns)
            return all;
        json_decref(all);
    }
}

json_t *kap_problems_gather(const struct kap_api *api, struct kap_request *rq)
{
    json_t *report = kap_request_is_from_member(rq) ? describe_member(api, 0) : describe_cluster(api, rq);
    set_sentences(report, json_object_get(report, "problem-list"));
    return report;
}
