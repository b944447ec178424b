#include "api/v1/problems.h"

#include "alerts/state/table.h"
#include "api/v1/ask.h"
#include "base/duration.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "base/quarantine.h"
#include "base/shadow.h"
#include "base/thread.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/membership/cluster_api.h"
#include "config/certificates.h"
#include "inputs/log/log.h"
#include "storage/damage.h"
#include "storage/disk.h"
#include "stream/engine/engine.h"
#include "stream/engine/explain.h"
#include "net/influxdb/queues.h"
#include "tasks/task.h"

#include <time.h>

enum { PROBLEMS_MAX = 1000, NAMED_MAX = 3, REASONS_MAX = 20 };
#define QUIET_NS (75 * KAP_S)   /* data may stay away that long whose rhythm is not known: some send every minute */
#define STOPPED_NS (20 * KAP_S) /* what came steadily, when nothing else comes either: the senders may have ended */
#define MISSED_NS (8 * KAP_S)   /* the same while other data come, here or to another member */
#define FLOWS_NS (5 * KAP_S)    /* the latest data are not older: some come */
#define STUCK_NS (5 * KAP_S)    /* a handler may take that long for a delivery */
#define BEHIND_NS (60 * KAP_S)  /* an InfluxDB may be away that long */
#define SETTLE_NS (4 * KAP_S)   /* for what may pass */
#define EXPIRES_SOON_S (14 * 24 * 3600)
#define LOOK_AGAIN_NS (KAP_S / 4)

/* Tasks without data: the first few names, and for how long at most. */
struct silence {
    struct kap_buf names;
    size_t n;
    int64_t ns;
};

struct look {
    const struct kap_api *api;
    json_t *problems;
    bool may_pass; /* some of them */
    bool is_brief; /* leave those out */
    bool flows;    /* some data come here */
    size_t nreasons;
    struct silence never, stopped;
    struct silence missed; /* stopped only if data still come to another member */
};

static void add_problem(void *ctx, const char *text, bool may_pass)
{
    struct look *l = ctx;
    if (json_array_size(l->problems) < PROBLEMS_MAX && !(l->is_brief && may_pass))
        json_array_append_new(l->problems, json_string(text));
    l->may_pass = l->may_pass || may_pass;
}

static void report(struct look *l, bool may_pass, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void report(struct look *l, bool may_pass, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&b, fmt, ap);
    va_end(ap);
    add_problem(l, b.p ? b.p : "", may_pass);
}

/* --- tasks --- */

static void add_silent(struct silence *s, struct kap_str task, int64_t ns)
{
    if (s->n++ < NAMED_MAX)
        kap_buf_addf(&s->names, "%s%.*s", s->n > 1 ? ", " : "", KAP_STR_ARG(task));
    s->ns = KAP_MAX(s->ns, ns);
}

/* How long the data of a task may stay away. */
static int64_t patience(const struct kap_task_stats *st, bool others_come)
{
    const int64_t least_ns = !st->is_steady ? QUIET_NS : others_come ? MISSED_NS : STOPPED_NS;
    return KAP_MAX(least_ns, 2 * st->pause_ns);
}

/* The latest error of a node, as `kapacitor explain` has it. */
static void add_reason(const struct look *l, struct kap_str task, const char *node, struct kap_buf *out)
{
    struct kap_json_tree tree;
    struct kap_json j;
    size_t i;
    json_t *n;
    kap_json_tree_init(&j, &tree);
    (void)kap_engine_explain(l->api->engine, task, NULL, NULL, &j, NULL);
    json_t *explained = kap_json_tree_done(&j);
    json_array_foreach(json_object_get(explained, "nodes"), i, n)
    {
        const json_t *first = json_array_get(json_object_get(n, "errors"), 0);
        const char *name = json_string_value(json_object_get(n, "node"));
        const char *why = json_string_value(json_object_get(first, "error"));
        if (name && why && strcmp(name, node) == 0)
            kap_buf_addf(out, ": %s", why);
    }
    json_decref(explained);
}

/* It runs, and to no purpose. */
static void check_nodes(struct look *l, struct kap_str task, const struct kap_task_stats *st)
{
    for (size_t i = 0; i < st->n; i++) {
        const struct kap_node_stats *n = &st->nodes[i];
        KAP_AUTO_BUF struct kap_buf why = { 0 };
        if (n->errors == 0 || n->errors < n->collected || n->emitted > 0)
            continue;
        if (l->nreasons++ < REASONS_MAX)
            add_reason(l, task, n->node->name, &why);
        report(l, false, "task %.*s runs here, but all that comes to its node %s fails%s", KAP_STR_ARG(task),
               n->node->name, why.p ? why.p : "");
        return;
    }
}

static void check_input(struct look *l, const struct kap_task_input *in)
{
    struct kap_task_stats st;
    struct kap_graph *graph;
    const int64_t now_ns = kap_clock_wall(l->api->clock);
    const int64_t began_ns = KAP_MAX(in->run_ns, l->api->started_ns);
    if (kap_engine_task_stats(l->api->engine, in->id, &st, &graph, NULL) != KAP_OK)
        return;
    const int64_t silent_ns = now_ns - KAP_MAX(st.latest_ns, began_ns);
    if (graph->type == KAP_TASK_STREAM && st.latest_ns == 0 && silent_ns > QUIET_NS)
        add_silent(&l->never, in->id, silent_ns);
    else if (graph->type == KAP_TASK_STREAM && st.latest_ns && silent_ns > patience(&st, l->flows))
        add_silent(&l->stopped, in->id, silent_ns);
    else if (graph->type == KAP_TASK_STREAM && st.latest_ns && silent_ns > patience(&st, true))
        add_silent(&l->missed, in->id, silent_ns);
    check_nodes(l, in->id, &st);
    if (st.silent_groups)
        report(l, false,
               "the groups of task %.*s only grow: %lld have had no data for %d hours; [task] forget-groups-after or "
               "barrier().idle().delete(TRUE) deletes them",
               KAP_STR_ARG(in->id), (long long)st.silent_groups, KAP_SILENT_GROUPS_HOURS);
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
}

static void check_task(void *ctx, const struct kap_task_input *in)
{
    struct look *l = ctx;
    if (in->presence == KAP_TASK_SEEKING)
        report(l, true, "task %.*s is warming here: it waits for the state of another copy", KAP_STR_ARG(in->id));
    if (in->presence == KAP_TASK_PRESENT)
        check_input(l, in);
}

static const char *more(const struct silence *s)
{
    return s->n > NAMED_MAX ? " and others" : "";
}

static void report_stopped(struct look *l, const struct silence *s)
{
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    kap_duration_format_go(&time, s->ns / KAP_S * KAP_S);
    if (s->n)
        report(l, false, "data stopped coming here %s ago for %zu task%s (%s%s): are their measurements still written?",
               time.p, s->n, s->n > 1 ? "s" : "", s->names.p, more(s));
}

static void forget_silences(struct look *l)
{
    struct silence *const all[] = { &l->never, &l->stopped, &l->missed };
    for (size_t i = 0; i < KAP_COUNT(all); i++) {
        kap_buf_done(&all[i]->names);
        *all[i] = (struct silence){ .n = 0 };
    }
}

static void check_tasks(struct look *l)
{
    struct kap_engine_stats engine;
    kap_engine_stats(l->api->engine, &engine);
    l->flows = engine.came_ns && kap_clock_wall(l->api->clock) - engine.came_ns < FLOWS_NS;
    l->nreasons = 0;
    forget_silences(l);
    kap_tasks_each_enabled(l->api->tasks, check_task, l);
    if (l->never.n)
        report(l, false, "%zu task%s got no data here yet (%s%s): are their measurements written?", l->never.n,
               l->never.n > 1 ? "s" : "", l->never.names.p, more(&l->never));
    report_stopped(l, &l->stopped);
}

static void add_failed(void *ctx, struct kap_str task, const char *error)
{
    report(ctx, false, "task %.*s does not run here: %s", KAP_STR_ARG(task), error);
}

/* --- handlers --- */

struct stuck {
    const struct kap_api *api;
    json_t *list;
};

static void add_stuck(void *ctx, const struct kap_stuck_handler *s)
{
    struct stuck *all = ctx;
    char since[32];
    const time_t at = (time_t)((kap_clock_wall(all->api->clock) - s->for_ns) / KAP_S);
    struct tm tm;
    if (s->for_ns < STUCK_NS)
        return;
    strftime(since, sizeof since, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&at, &tm));
    json_array_append_new(all->list, json_pack("{s:s%, s:s%, s:I, s:s, s:s}", "topic", s->topic.p, s->topic.n,
                                               "handler", s->handler.p, s->handler.n, "waiting", (json_int_t)s->waiting,
                                               "since", since, "error", s->error));
}

static json_t *own_handlers(const struct kap_api *api)
{
    struct stuck all = { api, json_array() };
    kap_alerts_each_stuck_handler(api->alerts, add_stuck, &all);
    return all.list;
}

struct addresses {
    json_t *by_id;
};

static void add_address(void *ctx, const struct kap_listed_member *m)
{
    json_object_setn_new(((struct addresses *)ctx)->by_id, m->id.p, m->id.n,
                         json_stringn(m->api_address.p, m->api_address.n));
}

static void name_member(json_t *handlers, const json_t *addresses, const char *id)
{
    size_t i;
    json_t *h;
    json_t *address = json_object_get(addresses, id);
    json_array_foreach(handlers, i, h)
        json_object_set_new(h, "member", address ? json_incref(address) : json_string(id));
}

static void report_handlers(struct look *l, const json_t *handlers)
{
    size_t i;
    const json_t *h;
    json_array_foreach((json_t *)(uintptr_t)handlers, i, h)
    {
        const json_int_t waiting = json_integer_value(json_object_get(h, "waiting"));
        KAP_AUTO_BUF struct kap_buf wait = { 0 };
        if (waiting > 0) /* 0: another member delivers them now */
            kap_buf_addf(&wait, ", %lld wait there", (long long)waiting);
        report(l, false, "handler %s of topic %s has taken no alerts from %s since %s%s%s%s",
               kap_json_get_cstr(h, "handler"), kap_json_get_cstr(h, "topic"), kap_json_get_cstr(h, "member"),
               kap_json_get_cstr(h, "since"), wait.p ? wait.p : "", kap_json_get_cstr(h, "error")[0] ? ": " : "",
               kap_json_get_cstr(h, "error"));
    }
}

/* --- InfluxDB --- */

static void check_queue(void *ctx, const struct kap_influxdb_queue *q)
{
    struct look *l = ctx;
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    const int64_t behind_ns = q->came_ns ? kap_clock_wall(l->api->clock) - q->came_ns : 0;
    if (!(q->behind || q->paused) || behind_ns < BEHIND_NS)
        return;
    kap_duration_format_go(&time, behind_ns / KAP_S * KAP_S);
    const struct kap_str why = q->paused ? KAP_STR("its queue is paused") : q->error;
    report(l, false, "%lld points wait here for InfluxDB %.*s, database %.*s, for %s: %.*s (kapacitor-ctl help queue)",
           (long long)q->points, KAP_STR_ARG(q->cluster), KAP_STR_ARG(q->db), time.p, KAP_STR_ARG(why));
}

/* --- certificates --- */

struct certificates {
    struct look *l;
    json_t *list, *warnings;
};

static void check_certificate(void *ctx, const struct kap_certificate_expiry *c)
{
    const struct certificates *all = ctx;
    const int64_t left_s = c->expires_s - kap_clock_wall(all->l->api->clock) / KAP_S;
    char date[32];
    struct tm tm;
    strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&(time_t){ c->expires_s }, &tm));
    json_array_append_new(all->list, json_pack("{s:s, s:s, s:s}", "key", c->key, "file", c->file, "expires", date));
    if (left_s > EXPIRES_SOON_S)
        return;
    KAP_AUTO_FREE char *text = kap_asprintf("the certificate %s (%s) %s at %s: replace it, and send SIGHUP", c->file,
                                            c->key, left_s > 0 ? "expires" : "has expired", date);
    if (left_s > 0)
        json_array_append_new(all->warnings, json_string(text));
    else
        add_problem(all->l, text, false);
}

/* One that has expired is a problem, one that expires soon is a warning. Both lists are the caller's. */
static struct certificates check_certificates(struct look *l)
{
    struct certificates all = { l, json_array(), json_array() };
    kap_certificates_each(l->api->certificates, check_certificate, &all);
    return all;
}

/* Tasks and alerts do not need the input log, so what it lacks is only a warning. */
static void check_input_log(const struct kap_api *api, json_t *warnings)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (api->input_log && kap_input_log_warning(api->input_log, &text))
        json_array_append_new(warnings, kap_json_tree_str(kap_buf_str(&text)));
}

/* --- all --- */

/* `others`: also how this member finds them. */
static void look_once(struct look *l, bool others)
{
    const struct kap_api *api = l->api;
    json_array_clear(l->problems);
    l->may_pass = false;
    if (others)
        kap_cluster_each_problem(api->cluster, false, add_problem, l);
    kap_cluster_each_problem(api->cluster, true, add_problem, l);
    KAP_AUTO_BUF struct kap_buf disk = { 0 };
    if (kap_is_shadow())
        report(l, false,
               "this server runs in shadow mode: it sends no notifications and writes nothing outside its data "
               "folder");
    if (kap_disk_problem(api->disk, &disk))
        report(l, false, "%s", disk.p);
    check_tasks(l);
}

static void add_damage(void *ctx, const char *text)
{
    add_problem(ctx, text, false);
}

static void add_crash_notice(void *ctx, const struct kap_crash_notice *notice)
{
    add_problem(ctx, notice->text, false);
}

static void add_unreached(void *ctx, const struct kap_unreached *u)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_unreached_text(u, &text);
    add_problem(ctx, text.p, false);
}

/* What does not pass by itself. */
static void look_longer(struct look *l)
{
    if (l->api->topics)
        kap_topics_each_unreached(l->api->topics, add_unreached, l);
    kap_damage_each(add_damage, l);
    kap_crash_notices_each(add_crash_notice, l);
    kap_tasks_each_failed(l->api->tasks, add_failed, l);
    if (l->api->influxdb)
        kap_influxdb_queues(l->api->influxdb, check_queue, l);
}

json_t *kap_problems_here(const struct kap_api *api)
{
    struct look l = { .api = api, .problems = json_array(), .is_brief = true };
    look_once(&l, true);
    look_longer(&l);
    const struct certificates certificates = check_certificates(&l);
    json_decref(certificates.list);
    json_decref(certificates.warnings);
    forget_silences(&l);
    return l.problems;
}

json_t *kap_problems_own(const struct kap_api *api)
{
    struct look l = { .api = api, .problems = json_array(), .is_brief = true };
    look_once(&l, false);
    look_longer(&l);
    const struct certificates certificates = check_certificates(&l);
    json_decref(certificates.list);
    json_t *certain = json_copy(l.problems);
    check_input_log(api, certificates.warnings);
    json_array_clear(l.problems);
    report_stopped(&l, &l.missed);
    forget_silences(&l);
    return json_pack("{s:o, s:o, s:b, s:o, s:o}", "handlers", own_handlers(api), "problems", certain, "data-comes",
                     l.flows, "missed", l.problems, "warnings", certificates.warnings);
}

/* ---- other members ---- */

/* The answer of each that gives one, with its address as "member". */
static json_t *ask_others(const struct kap_api *api, struct kap_request *rq, const json_t *addresses)
{
    json_t *answers = json_array();
    KAP_AUTO_ANSWERS struct kap_member_answers all = kap_repeat_on_all(api, rq);
    for (size_t i = 0; i < all.n; i++) {
        json_t *answer = all.v[i].json, *address = json_object_get(addresses, all.v[i].member);
        if (json_is_object(answer)) {
            json_object_set_new(answer, "member", address ? json_incref(address) : json_string(all.v[i].member));
            name_member(json_object_get(answer, "handlers"), addresses, all.v[i].member);
            json_array_append(answers, answer);
        }
    }
    return answers;
}

/* {TEXT: "serverB:9092, serverC:9092"}: problems of several members are reported once. */
static void gather(json_t *by_text, const json_t *texts, const char *member)
{
    size_t i;
    const json_t *v;
    json_array_foreach((json_t *)(uintptr_t)texts, i, v)
    {
        const char *text = json_string_value(v);
        const char *others = text ? json_string_value(json_object_get(by_text, text)) : NULL;
        KAP_AUTO_FREE char *all = kap_asprintf("%s%s%s", others ? others : "", others ? ", " : "", member);
        if (text)
            json_object_set_new(by_text, text, json_string(all));
    }
}

/* Of these, what this member has found as well: "here" is at the others, too. */
static void join_own(struct look *l, json_t *by_text)
{
    size_t i;
    const json_t *v;
    json_array_foreach(l->problems, i, v)
    {
        const char *text = json_string_value(v), *others = json_string_value(json_object_get(by_text, text));
        if (!others)
            continue;
        json_t *joined = json_sprintf("%s (the same at %s)", text, others);
        json_object_del(by_text, text);
        json_array_set_new(l->problems, i, joined);
    }
}

/* What the others report about themselves. A member without data is reported only if another one gets data. */
static void report_theirs(struct look *l, const json_t *answers)
{
    size_t i;
    const json_t *a;
    const char *text;
    json_t *members, *by_text = json_object();
    bool come = l->flows;
    json_array_foreach((json_t *)(uintptr_t)answers, i, a)
        come = come || json_is_true(json_object_get(a, "data-comes"));
    if (come && !l->flows) /* else they are reported already */
        report_stopped(l, &l->missed);
    json_array_foreach((json_t *)(uintptr_t)answers, i, a)
    {
        gather(by_text, json_object_get(a, "problems"), kap_json_get_cstr(a, "member"));
        if (come)
            gather(by_text, json_object_get(a, "missed"), kap_json_get_cstr(a, "member"));
    }
    join_own(l, by_text);
    json_object_foreach(by_text, text, members) report(l, false, "at %s: %s", json_string_value(members), text);
    json_decref(by_text);
}

static void add_their_warnings(json_t *warnings, const json_t *answers)
{
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *a = json_array_get(answers, i), *theirs = json_object_get(a, "warnings");
        for (size_t k = 0; k < json_array_size(theirs); k++)
            if (json_is_string(json_array_get(theirs, k)))
                json_array_append_new(warnings, json_sprintf("at %s: %s", kap_json_get_cstr(a, "member"),
                                                             json_string_value(json_array_get(theirs, k))));
    }
}

json_t *kap_problems(const struct kap_api *api, struct kap_request *rq)
{
    struct look l = { .api = api, .problems = json_array() };
    const int64_t end_ns = kap_clock_mono(api->clock) + SETTLE_NS;
    look_once(&l, true);
    while (l.may_pass && kap_clock_mono(api->clock) < end_ns) {
        kap_sleep(LOOK_AGAIN_NS);
        look_once(&l, true);
    }
    look_longer(&l);
    const struct certificates certificates = check_certificates(&l);
    kap_uuid cluster_id, self;
    struct addresses addresses = { json_object() };
    kap_cluster_each_member(api->cluster, add_address, &addresses);
    kap_cluster_get_ids(api->cluster, cluster_id, self);
    json_t *answers = ask_others(api, rq, addresses.by_id), *handlers = own_handlers(api), *answer;
    name_member(handlers, addresses.by_id, self);
    size_t i;
    json_array_foreach(answers, i, answer) json_array_extend(handlers, json_object_get(answer, "handlers"));
    report_theirs(&l, answers);
    report_handlers(&l, handlers);
    check_input_log(api, certificates.warnings);
    add_their_warnings(certificates.warnings, answers);
    forget_silences(&l);
    json_decref(answers);
    json_decref(addresses.by_id);
    return json_pack("{s:o, s:o, s:o, s:o}", "problems", l.problems, "handlers", handlers, "certificates",
                     certificates.list, "warnings", certificates.warnings);
}
