/* The command `kapacitor server compare`, which lists the alerts in which two servers differ. It is for testing a new
 * server beside the one in production.
 *
 * Each of the two "sides" is a server's URL or a file, and yields a list of "changes": the moments at which an alert
 * changed its level (level_changes.h). The changes of each alert are paired across the sides by time and level. A pair
 * that disagrees, or a change without a partner, is a "difference". Where possible, the definitions of the tasks on
 * both sides supply its reason. With -collect, the command instead polls a server that keeps no history, and writes
 * such a file. If the first side is an Alertmanager, compare_alertmanager.h takes over. */
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "alerts/alertmanager_client.h"
#include "alerts/compare_alertmanager.h"
#include "alerts/level_changes.h"
#include "client/output/table.h"
#include "commands.h"
#include "lang/pipeline/bind.h"
#include "lang/tick/tick.h"
#include "server/registry.h"

#include <stdio.h>

/* The default of -last. */
#define DEFAULT_LAST_NS (24 * KAP_HOUR)
/* The default of -near: times that are this close count as equal, because batch tasks on two servers do not query at
 * the same moment. */
#define DEFAULT_NEAR_NS (10 * KAP_S)
/* Changes to the same level are still paired up to this distance, and are reported as earlier or later. */
#define MAX_SHIFT_NS (10 * KAP_MINUTE)
/* The default of -every, the polling interval of -collect. */
#define DEFAULT_EVERY_NS (10 * KAP_S)

/* The values of the flags. Each is NULL if the flag is not given. */
static const char *last, *near, *collect, *every, *collect_for;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "last", &last, "How far back alerts are compared. Default: 24h." },
    { KAP_FLAG_STRING, "near", &near, "Times that differ by less are equal. Default: 10s." },
    { KAP_FLAG_STRING, "collect", &collect,
      "Do not compare: write the changes of a server's alerts to this file until interrupted. For a Kapacitor of "
      "InfluxData or an Alertmanager, which keep no history." },
    { KAP_FLAG_STRING, "every", &every,
      "With -collect or an Alertmanager: how often the server is asked. Default: 10s." },
    { KAP_FLAG_STRING, "for", &collect_for, "With -collect or an Alertmanager: end after this time." },
    KAP_JSON_FLAG,
    { 0 },
};

/* --- The two sides --- */

/* One of the two servers or files that are compared. */
struct side {
    /* The URL or path from the command line. */
    const char *name;
    /* The name for the output, without credentials. */
    char *display_name;
    /* The connection to the server, or NULL for a file. */
    struct kap_client *client;
    struct changes changes;
    /* For each entry of `changes`, whether it has a partner on the other side. */
    bool *is_paired;
    /* The set of the paired changes, with keys from make_event_key(). */
    struct kap_map *paired_events;
    /* Maps each topic that an alert node names with topic() to the IDs of the tasks that publish to it. It is NULL
     * until first needed. */
    json_t *publishers;
};

/* Two paired changes that disagree, or one change without a partner. */
struct difference {
    const struct change *changes[2]; /* The change on each side, or NULL if that side has none. */
    char *reason;
};

/* The input and the result of a comparison. */
struct comparison {
    struct side sides[2];
    /* The time range that is compared, and the greatest distance at which two times count as equal. */
    int64_t from_ns, to_ns, near_ns;
    struct difference *differences;
    /* The number of differences, the capacity of their array, and the number of pairs that agree. */
    size_t n, cap, nequal;
};

/* Returns a new string with the host and port of a URL ("host:9092" for "http://user:password@host:9092/?p=x"), or with
 * a path as it is. */
static char *make_display_name(const char *name)
{
    const struct kap_str shown = kap_url_is_http(kap_str(name)) ? kap_url_split_leniently(kap_str(name)).address
                                                                : kap_str(name);
    return kap_strndup(shown.p, shown.n);
}

/* Loads the changes of a side from its server or file. */
static enum kap_status open_side(struct side *s, int64_t from_ns, int64_t to_ns, struct kap_error *err)
{
    s->display_name = make_display_name(s->name);
    if (!kap_url_is_http(kap_str(s->name)))
        return changes_read(s->name, &s->changes, err);
    KAP_TRY(kap_program_connect(s->name, false, &s->client, err));
    const enum kap_status st = changes_fetch(s->client, from_ns, to_ns, &s->changes, err);
    return st == KAP_ENOTFOUND
               ? kap_fail(
                     err, st,
                     "%s keeps no history of alerts: let kapacitor server compare -collect FILE URL run for a day, and "
                     "compare FILE then",
                     s->display_name)
               : st;
}

static void close_side(struct side *s)
{
    changes_done(&s->changes);
    kap_client_free(s->client);
    kap_map_free(s->paired_events);
    json_decref(s->publishers);
    kap_free(s->is_paired);
    kap_free(s->display_name);
}

/* --- Finding the reason for a difference --- */

/* Returns the side's definition of the task, or NULL if it is missing or unknown. A server's tasks are fetched at the
 * first call. */
static const struct definition *find_task(struct side *s, const char *id)
{
    struct kap_error err;
    if (s->client && !s->changes.has_tasks)
        s->changes.has_tasks = definitions_fetch_tasks(s->client, &s->changes.tasks, &err) == KAP_OK;
    return s->changes.has_tasks && *id ? definitions_find(&s->changes.tasks, DEFINITION_TASK, id) : NULL;
}

/* Returns a string field of the definition, or "" if there is none. */
static const char *get_string_field(const struct definition *d, const char *key)
{
    const char *s = json_string_value(json_object_get(d->body, key));
    return s ? s : "";
}

/* Returns a new text that says how the task differs between the sides: it is missing, disabled or defined differently.
 * Returns NULL if the definitions are equal or unknown. */
static char *explain_by_task(struct comparison *c, const char *id)
{
    const struct definition *tasks[2] = { find_task(&c->sides[0], id), find_task(&c->sides[1], id) };
    for (int i = 0; i < 2 && *id; i++) {
        if (c->sides[i].changes.has_tasks && !tasks[i])
            return kap_asprintf("%s has no task %s", c->sides[i].display_name, id);
        if (tasks[i] && strcmp(get_string_field(tasks[i], "status"), "disabled") == 0)
            return kap_asprintf("task %s is disabled at %s", id, c->sides[i].display_name);
    }
    KAP_AUTO_BUF struct kap_buf diff = { 0 };
    if (!tasks[0] || !tasks[1] || definition_is_same(tasks[0], tasks[1], "", &diff))
        return NULL;
    diff.p[strcspn(diff.p, ":")] = '\0'; /* Keeps only the name of the first field that differs. */
    return kap_asprintf("task %s has another %s", id, strcmp(diff.p, "dbrps") == 0 ? "database" : diff.p);
}

/* Evaluates the task's script, and adds its ID to `publishers` under each topic that its alert nodes name. */
static void add_publisher(json_t *publishers, const struct definition *task)
{
    struct kap_tick_vars vars = { 0 };
    struct kap_tick_script *script = NULL;
    struct kap_graph *graph = NULL;
    struct kap_error err;
    const struct kap_tick_options options = { .registry = &kap_client_registry,
                                              .type = KAP_TASK_INVALID,
                                              .vars = &vars };
    const bool is_valid = kap_tick_vars_from_json(json_object_get(task->body, "vars"), &vars, &err) == KAP_OK &&
                          kap_tick_parse(kap_str(get_string_field(task, "script")), &script, &err) == KAP_OK &&
                          kap_tick_eval(script, &options, &graph, NULL, NULL, &err) == KAP_OK;
    for (size_t i = 0; is_valid && i < graph->n; i++) {
        const struct kap_graph_node *n = graph->nodes[i];
        const struct kap_prop *p = n->type->has_handlers ? kap_bind_find(n->type->props, KAP_STR("topic")) : NULL;
        const struct kap_str *topic = p ? (const void *)((const char *)n->config + p->offset) : NULL;
        if (!topic || topic->n == 0)
            continue;
        if (!json_object_getn(publishers, topic->p, topic->n))
            json_object_setn_new(publishers, topic->p, topic->n, json_array());
        json_array_append_new(json_object_getn(publishers, topic->p, topic->n), json_string(task->id));
    }
    kap_graph_unref(graph);
    kap_tick_script_free(script);
    kap_tick_vars_done(&vars);
}

/* Finds the reason for a change whose task is unknown, as it is for a named topic in a file of -collect. Each task that
 * publishes to the topic is a candidate. If one differs between the sides, sets it as the change's task and returns a
 * new text; otherwise returns NULL. */
static char *explain_by_publishers(struct comparison *c, struct side *s, struct change *one)
{
    if (!s->publishers) {
        s->publishers = json_object();
        for (size_t i = 0; i < s->changes.tasks.n; i++)
            if (s->changes.tasks.v[i].kind == DEFINITION_TASK)
                add_publisher(s->publishers, &s->changes.tasks.v[i]);
    }
    const json_t *tasks = json_object_get(s->publishers, one->topic);
    for (size_t i = 0; i < json_array_size(tasks); i++) {
        const char *id = json_string_value(json_array_get(tasks, i));
        char *reason = explain_by_task(c, id);
        if (!reason)
            continue;
        kap_free(one->task);
        one->task = kap_strdup(id);
        return reason;
    }
    return NULL;
}

/* Records a difference, and takes ownership of `reason`. Either `a` or `b` may be NULL. */
static void add_difference(struct comparison *c, const struct change *a, const struct change *b, char *reason)
{
    KAP_GROW(c->differences, c->cap, c->n + 1);
    c->differences[c->n++] = (struct difference){ { a, b }, reason };
}

/* Returns the task of `a` if that is known, or else that of `b`, or "". */
static const char *get_task_id(const struct change *a, const struct change *b)
{
    return a && *a->task ? a->task : b ? b->task : "";
}

/* --- Pairing the changes --- */

/* Returns true for the automatic topic of an alert node, such as "main:TASK:alert2", and false for a topic that a user
 * has named. */
static bool is_alert_node_topic(const char *topic)
{
    return strchr(topic, ':') != NULL;
}

/* Builds a map key from the change's ID, level and time, and from the kind of topic in `is_node_topic`. */
static void make_event_key(const struct change *c, bool is_node_topic, struct kap_buf *out)
{
    kap_buf_addf(out, "%s%c%d %d %lld", c->id, 0, is_node_topic, c->level, (long long)c->time_ns);
}

/* Marks `a` of the first side and `b` of the second as partners, and counts them as equal or records a difference. */
static void pair_changes(struct comparison *c, const struct change *a, const struct change *b)
{
    const struct change *both[2] = { a, b };
    for (int i = 0; i < 2; i++) {
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        c->sides[i].is_paired[both[i] - c->sides[i].changes.v] = true;
        make_event_key(both[i], is_alert_node_topic(both[i]->topic), &name);
        kap_map_put(c->sides[i].paired_events, kap_buf_str(&name), c);
    }
    const int64_t shift_ns = b->time_ns - a->time_ns;
    if (a->level == b->level && llabs(shift_ns) <= c->near_ns) {
        c->nequal++;
        return;
    }
    char *reason = explain_by_task(c, get_task_id(a, b));
    if (!reason && a->level == b->level) {
        KAP_AUTO_BUF struct kap_buf time = { 0 };
        kap_duration_format_go(&time, llabs(shift_ns) / KAP_MS * KAP_MS);
        reason = kap_asprintf("%s %s", time.p, shift_ns > 0 ? "later" : "earlier");
    }
    add_difference(c, a, b, reason ? reason : kap_strdup("another level"));
}

/* The changes of one alert on one side, in order of time. */
struct timeline {
    const struct change **v;
    size_t n, cap;
};

/* Returns true if both changes exist and are at most `most_ns` apart. */
static bool is_near(const struct change *a, const struct change *b, int64_t most_ns)
{
    return a && b && llabs(b->time_ns - a->time_ns) <= most_ns;
}

static const struct change *get_change(const struct timeline *r, size_t i)
{
    return i < r->n ? r->v[i] : NULL;
}

/* Pairs the changes of one alert by walking both timelines in order. Two changes are paired if they are close in time
 * and have the same level. They are also paired if they are close with different levels, or have the same level within
 * MAX_SHIFT_NS, unless the next change of one side is a better partner: one that is both close and of the same
 * level. */
static void pair_timelines(struct comparison *c, const struct timeline *a, const struct timeline *b)
{
    for (size_t i = 0, k = 0; i < a->n && k < b->n;) {
        const struct change *x = a->v[i], *y = b->v[k], *next_x = get_change(a, i + 1), *next_y = get_change(b, k + 1);
        const bool next_x_fits_y = is_near(next_x, y, c->near_ns) && next_x->level == y->level;
        const bool next_y_fits_x = is_near(x, next_y, c->near_ns) && x->level == next_y->level;
        const bool is_same_change = x->level == y->level && is_near(x, y, MAX_SHIFT_NS);
        if (is_near(x, y, c->near_ns) ? is_same_change || (!next_x_fits_y && !next_y_fits_x)
                                      : is_same_change && !next_x_fits_y && !next_y_fits_x) {
            pair_changes(c, x, y);
            i++;
            k++;
        } else if (next_x_fits_y || (!next_y_fits_x && x->time_ns <= y->time_ns)) {
            i++;
        } else {
            k++;
        }
    }
}

/* Returns the two timelines of the change's alert, one for each side, and creates them if needed. An alert is
 * identified by its ID, and by its topic too if `by_topic` is set. */
static struct timeline *get_timelines(struct kap_map *timelines, const struct change *c, bool by_topic)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%s%c%s", by_topic ? c->topic : "", 0, c->id);
    struct timeline *r = kap_map_get(timelines, kap_buf_str(&key));
    if (!r) {
        r = KAP_ARRAY(struct timeline, 2);
        kap_map_put(timelines, kap_buf_str(&key), r);
    }
    return r;
}

/* Orders changes by time and then by level. Tasks that share an event ID may change it at the same time, and each side
 * may list those changes in another order. */
static int compare_time_and_level(const void *a, const void *b)
{
    const struct change *x = *(const struct change *const *)a, *y = *(const struct change *const *)b;
    if (x->time_ns != y->time_ns)
        return x->time_ns > y->time_ns ? 1 : -1;
    return (x->level > y->level) - (x->level < y->level);
}

/* Groups the changes within the time range by alert, and pairs those of each alert. */
static void pair_all(struct comparison *c)
{
    struct kap_map *timelines = kap_map_new();
    const bool by_topic = c->sides[0].changes.has_topics && c->sides[1].changes.has_topics;
    for (int side = 0; side < 2; side++) {
        const struct changes *all = &c->sides[side].changes;
        for (size_t i = 0; i < all->n; i++) {
            struct timeline *r = &get_timelines(timelines, &all->v[i], by_topic)[side];
            if (all->v[i].time_ns < c->from_ns || all->v[i].time_ns > c->to_ns)
                continue;
            KAP_GROW(r->v, r->cap, r->n + 1);
            r->v[r->n++] = &all->v[i];
        }
    }
    size_t i = 0;
    void *value;
    while (kap_map_next(timelines, &i, NULL, &value)) {
        struct timeline *r = value;
        for (int side = 0; side < 2; side++)
            if (r[side].n)
                qsort((void *)r[side].v, r[side].n, sizeof *r[side].v, compare_time_and_level);
        pair_timelines(c, &r[0], &r[1]);
        kap_free((void *)r[0].v);
        kap_free((void *)r[1].v);
        kap_free(r);
    }
    kap_map_free(timelines);
}

/* --- Changes without a partner --- */

/* Returns true if the same event was paired under the other kind of topic. An event may be both in its alert node's
 * topic and in a named topic, while the other side lists only one of them. */
static bool is_paired_in_other_topic(const struct side *s, const struct change *c)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    make_event_key(c, !is_alert_node_topic(c->topic), &name);
    return kap_map_get(s->paired_events, kap_buf_str(&name));
}

/* Returns true if the same alert has another change less than `every_ns` before or after change `i`. A side that was
 * polled at that interval may have missed such a short-lived level. */
static bool is_short_lived(const struct changes *all, size_t i, int64_t every_ns)
{
    const struct change *c = &all->v[i];
    for (size_t k = i + 1; k < all->n && all->v[k].time_ns - c->time_ns < every_ns; k++)
        if (strcmp(all->v[k].id, c->id) == 0 && strcmp(all->v[k].topic, c->topic) == 0)
            return true;
    for (size_t k = i; k-- > 0 && c->time_ns - all->v[k].time_ns < every_ns;)
        if (strcmp(all->v[k].id, c->id) == 0 && strcmp(all->v[k].topic, c->topic) == 0)
            return true;
    return false;
}

/* Records a difference for each change of one side that has no partner, unless the other side could not have listed
 * it. */
static void report_unpaired(struct comparison *c, int side)
{
    struct side *s = &c->sides[side];
    const int64_t every_ns = c->sides[!side].changes.every_ns;
    for (size_t i = 0; i < s->changes.n; i++) {
        struct change *one = &s->changes.v[i];
        if (s->is_paired[i] || one->time_ns < c->from_ns || one->time_ns > c->to_ns ||
            is_paired_in_other_topic(s, one) || (every_ns && is_short_lived(&s->changes, i, every_ns)))
            continue;
        char *reason = *one->task ? explain_by_task(c, one->task) : explain_by_publishers(c, s, one);
        if (!reason)
            reason = kap_asprintf("only at %s", s->display_name);
        add_difference(c, side ? NULL : one, side ? one : NULL, reason);
    }
}

static int64_t get_difference_time(const struct difference *d)
{
    return d->changes[0] ? d->changes[0]->time_ns : d->changes[1]->time_ns;
}

static int compare_difference_times(const void *a, const void *b)
{
    const int64_t x = get_difference_time(a), y = get_difference_time(b);
    return (x > y) - (x < y);
}

/* Returns the time from which the side's changes are known. That may be before its history began, because events from
 * past data, as in a replay, have the times of that data. */
static int64_t get_known_since(const struct changes *all)
{
    return all->n ? KAP_MIN(all->since_ns, all->v[0].time_ns) : all->since_ns;
}

/* Finds all differences and sorts them by time. The start of the range moves to the time from which both sides have
 * data, and `near_ns` grows by the polling interval of a side that was recorded with -collect. */
static void find_differences(struct comparison *c)
{
    int64_t every_ns = 0;
    for (int i = 0; i < 2; i++) {
        struct side *s = &c->sides[i];
        s->is_paired = KAP_ARRAY(bool, s->changes.n + 1);
        s->paired_events = kap_map_new();
        c->from_ns = KAP_MAX(c->from_ns, get_known_since(&s->changes));
        every_ns = KAP_MAX(every_ns, s->changes.every_ns);
    }
    c->near_ns += every_ns;
    pair_all(c);
    report_unpaired(c, 0);
    report_unpaired(c, 1);
    if (c->n)
        qsort(c->differences, c->n, sizeof *c->differences, compare_difference_times);
}

/* --- Output --- */

static const char *get_level_name(const struct change *c)
{
    return c ? kap_level_name(c->level) : "-";
}

static json_t *comparison_to_json(const struct comparison *c)
{
    KAP_AUTO_BUF struct kap_buf from = { 0 }, to = { 0 };
    json_t *list = json_array();
    kap_time_rfc3339nano(&from, c->from_ns);
    kap_time_rfc3339nano(&to, c->to_ns);
    for (size_t i = 0; i < c->n; i++) {
        const struct difference *d = &c->differences[i];
        const struct change *one = d->changes[0] ? d->changes[0] : d->changes[1];
        KAP_AUTO_BUF struct kap_buf time = { 0 };
        kap_time_rfc3339nano(&time, one->time_ns);
        json_t *levels = json_array();
        for (int k = 0; k < 2; k++)
            json_array_append_new(levels,
                                  d->changes[k] ? json_string(kap_level_name(d->changes[k]->level)) : json_null());
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:o, s:s}", "time", time.p, "topic", one->topic,
                                              "id", one->id, "task", get_task_id(d->changes[0], d->changes[1]),
                                              "levels", levels, "reason", d->reason));
    }
    return json_pack("{s:s, s:s, s:I, s:o}", "from", from.p, "to", to.p, "equal", (json_int_t)c->nequal, "differences",
                     list);
}

static void format_table(const struct comparison *c, struct kap_buf *out)
{
    const struct kap_text_column columns[] = {
        { "Time", 0, false, false },
        { "Topic", 0, false, false },
        { "ID", 0, false, false },
        { c->sides[0].display_name, 0, false, false },
        { c->sides[1].display_name, 0, false, false },
        { "Reason", 0, false, false },
    };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < c->n; i++) {
        const struct difference *d = &c->differences[i];
        const struct change *one = d->changes[0] ? d->changes[0] : d->changes[1];
        KAP_AUTO_BUF struct kap_buf time = { 0 };
        kap_time_format(&time, one->time_ns, KAP_STR("2006-01-02T15:04:05Z"));
        const char *const cells[] = {
            time.p, one->topic, one->id, get_level_name(d->changes[0]), get_level_name(d->changes[1]), d->reason
        };
        kap_text_table_add_row(t, cells);
    }
    if (c->n)
        kap_text_table_print(t, out);
    kap_text_table_free(t);
    kap_buf_adds(out, "From ");
    kap_time_format(out, c->from_ns, KAP_STR("2006-01-02T15:04:05Z"));
    kap_buf_adds(out, " to ");
    kap_time_format(out, c->to_ns, KAP_STR("2006-01-02T15:04:05Z"));
    kap_buf_addf(out, ": %zu changes of alerts are equal, %zu differ\n", c->nequal, c->n);
}

/* Prints the comparison and returns the exit code, which is KAP_EXIT_FAILED if there are differences. */
static int print_comparison(const struct comparison *c)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    if (!kap_command_json)
        format_table(c, &out);
    const int code = kap_command_json ? kap_command_print_json(comparison_to_json(c)) : kap_command_print(&out);
    return code == 0 && c->n ? KAP_EXIT_FAILED : code;
}

/* --- The command --- */

/* Parses the positive duration `text` of a flag. If `text` is NULL, the result is `default_ns`. */
static enum kap_status read_duration(const char *flag, const char *text, int64_t default_ns, int64_t *ret,
                                     struct kap_error *err)
{
    *ret = default_ns;
    if (text && (kap_duration_parse_influx(kap_str(text), ret, NULL) != KAP_OK || *ret <= 0))
        return kap_fail(err, KAP_EINVAL, "-%s: \"%s\" is no duration like 30s or 24h", flag, text);
    return KAP_OK;
}

static int run_collect(const char *url)
{
    struct kap_client *c = NULL;
    struct kap_error err;
    int64_t every_ns, for_ns;
    const bool is_alertmanager = alertmanager_is_at(url);
    enum kap_status st = read_duration("every", every, DEFAULT_EVERY_NS, &every_ns, &err);
    if (st == KAP_OK)
        st = read_duration("for", collect_for, 0, &for_ns, &err);
    if (st == KAP_OK)
        st = is_alertmanager ? alertmanager_connect(url, &c, &err) : kap_program_connect(url, false, &c, &err);
    if (st == KAP_OK)
        st = changes_collect(c, is_alertmanager, collect, every_ns, for_ns, &err);
    kap_client_free(c);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

static int run_trial(const char *alertmanager_url, const char *kapacitor_url)
{
    struct alertmanager_trial trial = { alertmanager_url, kapacitor_url };
    struct kap_error err;
    if (last)
        return kap_command_usage_error("An Alertmanager keeps no history, so use -for in place of -last.");
    if (read_duration("every", every, DEFAULT_EVERY_NS, &trial.every_ns, &err) != KAP_OK ||
        read_duration("for", collect_for, 0, &trial.for_ns, &err) != KAP_OK ||
        read_duration("near", near, DEFAULT_NEAR_NS, &trial.near_ns, &err) != KAP_OK)
        return kap_program_report_error(&err);
    return compare_with_alertmanager(&trial);
}

static int run_compare(struct kap_client *client, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    struct comparison c = { .to_ns = kap_clock_wall(&kap_clock_system) };
    int64_t last_ns = 0;
    (void)client; /* The default server is not used, because the arguments name both sides. */
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (collect)
        return n == 1 ? run_collect(args[0]) : kap_command_usage_error("Must name the server");
    if (n != 2)
        return kap_command_usage_error("Must name two servers, or files");
    if (kap_url_is_http(kap_str(args[0])) && alertmanager_is_at(args[0]))
        return run_trial(args[0], args[1]);
    enum kap_status st = read_duration("last", last, DEFAULT_LAST_NS, &last_ns, &err);
    if (st == KAP_OK)
        st = read_duration("near", near, DEFAULT_NEAR_NS, &c.near_ns, &err);
    c.from_ns = c.to_ns - last_ns;
    for (int i = 0; i < 2 && st == KAP_OK; i++) {
        c.sides[i].name = args[i];
        st = open_side(&c.sides[i], c.from_ns, c.to_ns, &err);
    }
    if (st == KAP_OK)
        find_differences(&c);
    const int code = st == KAP_OK ? print_comparison(&c) : kap_program_report_error(&err);
    for (size_t i = 0; i < c.n; i++)
        kap_free(c.differences[i].reason);
    kap_free(c.differences);
    close_side(&c.sides[0]);
    close_side(&c.sides[1]);
    return code;
}

const struct kap_command kap_compare_commands[] = {
    { "compare", flags, run_compare },
    { 0 },
};
