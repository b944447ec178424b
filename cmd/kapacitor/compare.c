/* compare: the alerts in which two servers differ, for a trial beside production. */
#include "base/clock.h"
#include "base/duration.h"
#include "base/gotime.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/url.h"
#include "level_changes.h"
#include "client/table.h"
#include "commands.h"
#include "lang/pipeline/bind.h"
#include "lang/tick/tick.h"
#include "server/registry.h"

#include <stdio.h>

#define LAST_NS (24 * KAP_HOUR)
#define NEAR_NS (10 * KAP_S) /* times that differ by less are equal: batch tasks do not query at the same moment */
#define SHIFT_NS (10 * KAP_MINUTE) /* the same change at another time, if not further away */
#define EVERY_NS (10 * KAP_S)

static const char *last, *near, *collect, *every, *lasting;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "last", &last, "How far back alerts are compared. Default: 24h." },
    { KAP_FLAG_STRING, "near", &near, "Times that differ by less are equal. Default: 10s." },
    { KAP_FLAG_STRING, "collect", &collect,
      "Do not compare: write the changes of a server's alerts to this file until interrupted. For a Kapacitor of "
      "InfluxData, which keeps no history." },
    { KAP_FLAG_STRING, "every", &every, "With -collect: how often the server is asked. Default: 10s." },
    { KAP_FLAG_STRING, "for", &lasting, "With -collect: end after this time." },
    KAP_JSON_FLAG,
    { 0 },
};

/* --- the two sides --- */

struct side {
    const char *name;          /* the argument */
    char *shown;               /* without credentials */
    struct kap_client *client; /* NULL: a file */
    struct changes all;
    bool *used;           /* for each change: the other side has it */
    struct kap_map *seen; /* IDs, levels and times of those */
    json_t *publishers;   /* {TOPIC: [TASK, ..]}; NULL: not needed yet */
};

struct difference {
    const struct change *have[2]; /* NULL: that side has none */
    char *reason;
};

struct comparison {
    struct side sides[2];
    int64_t from_ns, to_ns, near_ns;
    struct difference *v;
    size_t n, cap, equal;
};

/* "http://user:password@host:9092/?p=x" is host:9092. */
static char *shown_name(const char *name)
{
    const struct kap_str shown = kap_url_is_http(kap_str(name)) ? kap_url_split_leniently(kap_str(name)).address
                                                                : kap_str(name);
    return kap_strndup(shown.p, shown.n);
}

static enum kap_status open_side(struct side *s, int64_t from_ns, int64_t to_ns, struct kap_error *err)
{
    s->shown = shown_name(s->name);
    if (!kap_url_is_http(kap_str(s->name)))
        return changes_read(s->name, &s->all, err);
    KAP_TRY(kap_program_connect(s->name, false, &s->client, err));
    const enum kap_status st = changes_fetch(s->client, from_ns, to_ns, &s->all, err);
    return st == KAP_ENOTFOUND
               ? kap_fail(err, st,
                          "%s keeps no history of alerts: let kapacitor compare -collect FILE URL run for a day, and "
                          "compare FILE then",
                          s->shown)
               : st;
}

static void close_side(struct side *s)
{
    changes_done(&s->all);
    kap_client_free(s->client);
    kap_map_free(s->seen);
    json_decref(s->publishers);
    kap_free(s->used);
    kap_free(s->shown);
}

/* --- why they differ --- */

/* What is known of a task; NULL: nothing. */
static const struct definition *task_of(struct side *s, const char *id)
{
    struct kap_error err;
    if (s->client && !s->all.has_tasks)
        s->all.has_tasks = definitions_fetch_tasks(s->client, &s->all.tasks, &err) == KAP_OK;
    return s->all.has_tasks && *id ? definitions_find(&s->all.tasks, DEFINITION_TASK, id) : NULL;
}

static const char *member(const struct definition *d, const char *key)
{
    const char *s = json_string_value(json_object_get(d->body, key));
    return s ? s : "";
}

/* Why a side may lack an alert of the task, or have it differently. NULL: the tasks are equal or unknown. */
static char *blame_task(struct comparison *c, const char *id)
{
    const struct definition *tasks[2] = { task_of(&c->sides[0], id), task_of(&c->sides[1], id) };
    for (int i = 0; i < 2 && *id; i++) {
        if (c->sides[i].all.has_tasks && !tasks[i])
            return kap_asprintf("%s has no task %s", c->sides[i].shown, id);
        if (tasks[i] && strcmp(member(tasks[i], "status"), "disabled") == 0)
            return kap_asprintf("task %s is disabled at %s", id, c->sides[i].shown);
    }
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    if (!tasks[0] || !tasks[1] || definition_is_same(tasks[0], tasks[1], "", &why))
        return NULL;
    why.p[strcspn(why.p, ":")] = '\0'; /* the first member that differs */
    return kap_asprintf("task %s has another %s", id, strcmp(why.p, "dbrps") == 0 ? "database" : why.p);
}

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
                          kap_tick_parse(kap_str(member(task, "script")), &script, &err) == KAP_OK &&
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

/* A collected change of a named topic does not say which task has raised it, so each task of that topic is a candidate.
 * Sets the task of the change if one is to blame. */
static char *blame_publishers(struct comparison *c, struct side *s, struct change *one)
{
    if (!s->publishers) {
        s->publishers = json_object();
        for (size_t i = 0; i < s->all.tasks.n; i++)
            if (s->all.tasks.v[i].kind == DEFINITION_TASK)
                add_publisher(s->publishers, &s->all.tasks.v[i]);
    }
    const json_t *tasks = json_object_get(s->publishers, one->topic);
    for (size_t i = 0; i < json_array_size(tasks); i++) {
        const char *id = json_string_value(json_array_get(tasks, i));
        char *reason = blame_task(c, id);
        if (!reason)
            continue;
        kap_free(one->task);
        one->task = kap_strdup(id);
        return reason;
    }
    return NULL;
}

static void add_difference(struct comparison *c, const struct change *a, const struct change *b, char *reason)
{
    KAP_GROW(c->v, c->cap, c->n + 1);
    c->v[c->n++] = (struct difference){ { a, b }, reason };
}

static const char *known_task(const struct change *a, const struct change *b)
{
    return a && *a->task ? a->task : b ? b->task : "";
}

/* --- pairing --- */

/* "main:TASK:alert2", the topic of an alert node. */
static bool is_of_node(const char *topic)
{
    return strchr(topic, ':') != NULL;
}

static void name_event(const struct change *c, bool of_node, struct kap_buf *out)
{
    kap_buf_addf(out, "%s%c%d %d %lld", c->id, 0, of_node, c->level, (long long)c->time_ns);
}

static void pair(struct comparison *c, const struct change *a, const struct change *b)
{
    const struct change *both[2] = { a, b };
    for (int i = 0; i < 2; i++) {
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        c->sides[i].used[both[i] - c->sides[i].all.v] = true;
        name_event(both[i], is_of_node(both[i]->topic), &name);
        kap_map_put(c->sides[i].seen, kap_buf_str(&name), c);
    }
    const int64_t shift_ns = b->time_ns - a->time_ns;
    if (a->level == b->level && llabs(shift_ns) <= c->near_ns) {
        c->equal++;
        return;
    }
    char *reason = blame_task(c, known_task(a, b));
    if (!reason && a->level == b->level) {
        KAP_AUTO_BUF struct kap_buf time = { 0 };
        kap_duration_format_go(&time, llabs(shift_ns) / KAP_MS * KAP_MS);
        reason = kap_asprintf("%s %s", time.p, shift_ns > 0 ? "later" : "earlier");
    }
    add_difference(c, a, b, reason ? reason : kap_strdup("another level"));
}

/* The changes of one alert on one side, in the order of time. */
struct row {
    const struct change **v;
    size_t n, cap;
};

static bool is_near(const struct change *a, const struct change *b, int64_t most_ns)
{
    return a && b && llabs(b->time_ns - a->time_ns) <= most_ns;
}

static const struct change *at(const struct row *r, size_t i)
{
    return i < r->n ? r->v[i] : NULL;
}

/* Changes of equal levels belong together, those of other levels only if neither has a better partner next. */
static void pair_rows(struct comparison *c, const struct row *a, const struct row *b)
{
    for (size_t i = 0, k = 0; i < a->n && k < b->n;) {
        const struct change *x = a->v[i], *y = b->v[k], *next_x = at(a, i + 1), *next_y = at(b, k + 1);
        const bool x_later = is_near(next_x, y, c->near_ns) && next_x->level == y->level;
        const bool y_later = is_near(x, next_y, c->near_ns) && x->level == next_y->level;
        const bool same = x->level == y->level && is_near(x, y, SHIFT_NS);
        if (is_near(x, y, c->near_ns) ? same || (!x_later && !y_later) : same && !x_later && !y_later) {
            pair(c, x, y);
            i++;
            k++;
        } else if (x_later || (!y_later && x->time_ns <= y->time_ns)) {
            i++;
        } else {
            k++;
        }
    }
}

static struct row *row_of(struct kap_map *rows, const struct change *c, bool by_topic)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%s%c%s", by_topic ? c->topic : "", 0, c->id);
    struct row *r = kap_map_get(rows, kap_buf_str(&key));
    if (!r) {
        r = KAP_ARRAY(struct row, 2);
        kap_map_put(rows, kap_buf_str(&key), r);
    }
    return r;
}

/* Tasks that use the same ID may change it at the same time, in another order on each side. */
static int by_time_and_level(const void *a, const void *b)
{
    const struct change *x = *(const struct change *const *)a, *y = *(const struct change *const *)b;
    if (x->time_ns != y->time_ns)
        return x->time_ns > y->time_ns ? 1 : -1;
    return (x->level > y->level) - (x->level < y->level);
}

static void pair_all(struct comparison *c)
{
    struct kap_map *rows = kap_map_new();
    const bool by_topic = c->sides[0].all.has_topics && c->sides[1].all.has_topics;
    for (int side = 0; side < 2; side++) {
        const struct changes *all = &c->sides[side].all;
        for (size_t i = 0; i < all->n; i++) {
            struct row *r = &row_of(rows, &all->v[i], by_topic)[side];
            if (all->v[i].time_ns < c->from_ns || all->v[i].time_ns > c->to_ns)
                continue;
            KAP_GROW(r->v, r->cap, r->n + 1);
            r->v[r->n++] = &all->v[i];
        }
    }
    size_t i = 0;
    void *value;
    while (kap_map_next(rows, &i, NULL, &value)) {
        struct row *r = value;
        for (int side = 0; side < 2; side++)
            if (r[side].n)
                qsort((void *)r[side].v, r[side].n, sizeof *r[side].v, by_time_and_level);
        pair_rows(c, &r[0], &r[1]);
        kap_free((void *)r[0].v);
        kap_free((void *)r[1].v);
        kap_free(r);
    }
    kap_map_free(rows);
}

/* --- those without a partner --- */

/* An event may be in the topic of its alert node and in a named one, of which the other server lists one. */
static bool is_seen(const struct side *s, const struct change *c)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    name_event(c, !is_of_node(c->topic), &name);
    return kap_map_get(s->seen, kap_buf_str(&name));
}

/* Did the alert leave this level before the other side, which was asked only now and then, could notice? */
static bool is_brief(const struct changes *all, size_t i, int64_t every_ns)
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

static void report_single(struct comparison *c, int side)
{
    struct side *s = &c->sides[side];
    const int64_t every_ns = c->sides[!side].all.every_ns;
    for (size_t i = 0; i < s->all.n; i++) {
        struct change *one = &s->all.v[i];
        if (s->used[i] || one->time_ns < c->from_ns || one->time_ns > c->to_ns || is_seen(s, one) ||
            (every_ns && is_brief(&s->all, i, every_ns)))
            continue;
        char *reason = *one->task ? blame_task(c, one->task) : blame_publishers(c, s, one);
        if (!reason)
            reason = kap_asprintf("only at %s", s->shown);
        add_difference(c, side ? NULL : one, side ? one : NULL, reason);
    }
}

static int64_t time_of(const struct difference *d)
{
    return d->have[0] ? d->have[0]->time_ns : d->have[1]->time_ns;
}

static int by_time(const void *a, const void *b)
{
    const int64_t x = time_of(a), y = time_of(b);
    return (x > y) - (x < y);
}

/* Data of the past, such as those of a replay, are older than the history that they are in. */
static int64_t known_since(const struct changes *all)
{
    return all->n ? KAP_MIN(all->since_ns, all->v[0].time_ns) : all->since_ns;
}

static void compare(struct comparison *c)
{
    int64_t every_ns = 0;
    for (int i = 0; i < 2; i++) {
        struct side *s = &c->sides[i];
        s->used = KAP_ARRAY(bool, s->all.n + 1);
        s->seen = kap_map_new();
        c->from_ns = KAP_MAX(c->from_ns, known_since(&s->all));
        every_ns = KAP_MAX(every_ns, s->all.every_ns);
    }
    c->near_ns += every_ns;
    pair_all(c);
    report_single(c, 0);
    report_single(c, 1);
    if (c->n)
        qsort(c->v, c->n, sizeof *c->v, by_time);
}

/* --- output --- */

static const char *level_of(const struct change *c)
{
    return c ? kap_level_name(c->level) : "-";
}

static json_t *to_json(const struct comparison *c)
{
    KAP_AUTO_BUF struct kap_buf from = { 0 }, to = { 0 };
    json_t *list = json_array();
    kap_time_rfc3339nano(&from, c->from_ns);
    kap_time_rfc3339nano(&to, c->to_ns);
    for (size_t i = 0; i < c->n; i++) {
        const struct difference *d = &c->v[i];
        const struct change *one = d->have[0] ? d->have[0] : d->have[1];
        KAP_AUTO_BUF struct kap_buf time = { 0 };
        kap_time_rfc3339nano(&time, one->time_ns);
        json_t *levels = json_array();
        for (int k = 0; k < 2; k++)
            json_array_append_new(levels, d->have[k] ? json_string(kap_level_name(d->have[k]->level)) : json_null());
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:o, s:s}", "time", time.p, "topic", one->topic,
                                              "id", one->id, "task", known_task(d->have[0], d->have[1]), "levels",
                                              levels, "reason", d->reason));
    }
    return json_pack("{s:s, s:s, s:I, s:o}", "from", from.p, "to", to.p, "equal", (json_int_t)c->equal, "differences",
                     list);
}

static void to_table(const struct comparison *c, struct kap_buf *out)
{
    const struct kap_text_column columns[] = {
        { "Time", 0, false, false },
        { "Topic", 0, false, false },
        { "ID", 0, false, false },
        { c->sides[0].shown, 0, false, false },
        { c->sides[1].shown, 0, false, false },
        { "Reason", 0, false, false },
    };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < c->n; i++) {
        const struct difference *d = &c->v[i];
        const struct change *one = d->have[0] ? d->have[0] : d->have[1];
        KAP_AUTO_BUF struct kap_buf time = { 0 };
        kap_time_format(&time, one->time_ns, KAP_STR("2006-01-02T15:04:05Z"));
        const char *const cells[] = {
            time.p, one->topic, one->id, level_of(d->have[0]), level_of(d->have[1]), d->reason
        };
        kap_text_table_row(t, cells);
    }
    if (c->n)
        kap_text_table_print(t, out);
    kap_text_table_free(t);
    kap_buf_adds(out, "From ");
    kap_time_format(out, c->from_ns, KAP_STR("2006-01-02T15:04:05Z"));
    kap_buf_adds(out, " to ");
    kap_time_format(out, c->to_ns, KAP_STR("2006-01-02T15:04:05Z"));
    kap_buf_addf(out, ": %zu changes of alerts are equal, %zu differ\n", c->equal, c->n);
}

static int print(const struct comparison *c)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    if (!kap_command_json)
        to_table(c, &out);
    const int code = kap_command_json ? kap_command_print_json(to_json(c)) : kap_command_print(&out);
    return code == 0 && c->n ? KAP_EXIT_FAILED : code;
}

/* --- the command --- */

static enum kap_status read_duration(const char *flag, const char *text, int64_t usual_ns, int64_t *ret,
                                     struct kap_error *err)
{
    *ret = usual_ns;
    if (text && (kap_duration_parse_influx(kap_str(text), ret, NULL) != KAP_OK || *ret <= 0))
        return kap_fail(err, KAP_EINVAL, "-%s: \"%s\" is no duration like 30s or 24h", flag, text);
    return KAP_OK;
}

static int run_collect(const char *url)
{
    struct kap_client *c = NULL;
    struct kap_error err;
    int64_t every_ns, for_ns;
    enum kap_status st = read_duration("every", every, EVERY_NS, &every_ns, &err);
    if (st == KAP_OK)
        st = read_duration("for", lasting, 0, &for_ns, &err);
    if (st == KAP_OK)
        st = kap_program_connect(url, false, &c, &err);
    if (st == KAP_OK)
        st = changes_collect(c, collect, every_ns, for_ns, &err);
    kap_client_free(c);
    return st == KAP_OK ? 0 : kap_program_failed(&err);
}

static int run(struct kap_client *client, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    struct comparison c = { .to_ns = kap_clock_wall(&kap_clock_system) };
    int64_t last_ns = 0;
    (void)client; /* both servers are arguments */
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_misused(self, err.msg);
    if (collect)
        return n == 1 ? run_collect(args[0]) : kap_command_misused(self, "Must name the server");
    if (n != 2)
        return kap_command_misused(self, "Must name two servers, or files");
    enum kap_status st = read_duration("last", last, LAST_NS, &last_ns, &err);
    if (st == KAP_OK)
        st = read_duration("near", near, NEAR_NS, &c.near_ns, &err);
    c.from_ns = c.to_ns - last_ns;
    for (int i = 0; i < 2 && st == KAP_OK; i++) {
        c.sides[i].name = args[i];
        st = open_side(&c.sides[i], c.from_ns, c.to_ns, &err);
    }
    if (st == KAP_OK)
        compare(&c);
    const int code = st == KAP_OK ? print(&c) : kap_program_failed(&err);
    for (size_t i = 0; i < c.n; i++)
        kap_free(c.v[i].reason);
    kap_free(c.v);
    close_side(&c.sides[0]);
    close_side(&c.sides[1]);
    return code;
}

const struct kap_command kap_compare_commands[] = {
    { "compare", "List the alerts in which two servers differ, with the reason as far as it is known.",
      "[-last 24h] URL URL\n       kapacitor compare [-last 24h] FILE URL\n       kapacitor compare -collect FILE "
      "[-every "
      "10s] [-for 24h] URL\n\n"
      "A file was written by -collect, or by the handler log of a server. The exit code is 3 if alerts differ.",
      flags, run, "<files>" },
    { 0 },
};
