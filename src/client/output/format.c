/* Formats the API's JSON responses about tasks, templates, recordings, topics and statistics as the text that the
 * `kapacitor` client prints. format.h describes the exported functions. The helpers append to the buffer `out`. */
#include "client/output/format.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "client/output/table.h"

#include <time.h>

/* --- Sorting --- */

/* The JSON key that compare_by_sort_key() compares. It is global because qsort() passes no context, which is safe as
 * the clients have one thread. */
static const char *sort_key;

static int compare_by_sort_key(const void *a, const void *b)
{
    return strcmp(kap_json_get_cstr(*(const json_t *const *)a, sort_key),
                  kap_json_get_cstr(*(const json_t *const *)b, sort_key));
}

/* Returns the `*ret_n` objects of a JSON array, sorted by their string `key`. The caller frees the result; the objects
 * are borrowed. */
static const json_t **sort_objects(const json_t *array, const char *key, size_t *ret_n)
{
    const size_t n = json_array_size(array);
    const json_t **v = KAP_ARRAY(const json_t *, n + 1);
    for (size_t i = 0; i < n; i++)
        v[i] = json_array_get(array, i);
    sort_key = key;
    qsort(v, n, sizeof *v, compare_by_sort_key);
    *ret_n = n;
    return v;
}

static int compare_strings(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Returns the `*ret_n` keys of a JSON object, sorted. The caller frees the result; the keys are borrowed. */
static const char **list_sorted_keys(const json_t *object, size_t *ret_n)
{
    const size_t n = json_object_size(object);
    const char **v = KAP_ARRAY(const char *, n + 1);
    size_t i = 0;
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)object, key, value) v[i++] = key;
    qsort(v, n, sizeof *v, compare_strings);
    *ret_n = n;
    return v;
}

/* --- Values --- */

/* Appends a list of databases and retention policies, as in ["db"."rp" "db2"."rp2"]. */
static void add_dbrps(const json_t *list, struct kap_buf *out)
{
    size_t i;
    json_t *v;
    kap_buf_addc(out, '[');
    json_array_foreach((json_t *)(uintptr_t)list, i, v)
    {
        kap_buf_adds(out, i ? " " : "");
        kap_buf_addq(out, kap_str(kap_json_get_cstr(v, "db")));
        kap_buf_addc(out, '.');
        kap_buf_addq(out, kap_str(kap_json_get_cstr(v, "rp")));
    }
    kap_buf_addc(out, ']');
}

/* Appends an RFC 3339 time in the layout "02 Jan 06 15:04 MST", in the local zone if `local` is set and otherwise in
 * UTC. */
static void add_date(const char *rfc3339, bool local, struct kap_buf *out)
{
    int64_t ns;
    if (kap_time_parse_rfc3339(kap_str(rfc3339), &ns, NULL) != KAP_OK) {
        kap_buf_adds(out, "01 Jan 01 00:00 UTC"); /* This is Go's zero time, which means that the time is not set. */
        return;
    }
    if (!local) {
        kap_time_format(out, ns, KAP_STR("02 Jan 06 15:04 MST"));
        return;
    }
    const time_t t = (time_t)(ns / KAP_S - (ns % KAP_S < 0));
    struct tm tm;
    localtime_r(&t, &tm);
    kap_time_format(out, ns + tm.tm_gmtoff * KAP_S, KAP_STR("02 Jan 06 15:04 "));
    kap_buf_adds(out, tm.tm_zone);
}

static void add_var_value(const json_t *var, struct kap_buf *out);

static void add_var_list(const json_t *list, struct kap_buf *out)
{
    size_t i;
    json_t *v;
    kap_buf_addc(out, '[');
    json_array_foreach((json_t *)(uintptr_t)list, i, v)
    {
        kap_buf_adds(out, i ? ", " : "");
        if (strcmp(kap_json_get_cstr(v, "type"), "star") == 0)
            kap_buf_addc(out, '*');
        else
            add_var_value(v, out);
    }
    kap_buf_addc(out, ']');
}

/* Appends the value of a TICKscript variable, or "<required>" if it has none. */
static void add_var_value(const json_t *var, struct kap_buf *out)
{
    const json_t *v = json_object_get(var, "value");
    if (json_is_array(v)) {
        add_var_list(v, out);
    } else if (json_is_string(v)) {
        kap_buf_adds(out, json_string_value(v));
    } else if (json_is_null(v) || v == NULL) {
        kap_buf_adds(out, "<required>");
    } else if (strcmp(kap_json_get_cstr(var, "type"), "duration") == 0) {
        kap_duration_format_go(out, json_integer_value(v));
    } else {
        char *s = json_dumps(v, JSON_ENCODE_ANY | JSON_COMPACT);
        kap_buf_adds(out, s ? s : "");
        free(s);
    }
}

/* Appends the table to `out`, and frees it. */
static void print_and_free_table(struct kap_text_table *t, struct kap_buf *out)
{
    kap_text_table_print(t, out);
    kap_text_table_free(t);
}

/* Appends a table of TICKscript variables. `with_description` is for templates, whose variables have a default value
 * and a description. */
static void add_var_table(const json_t *vars, bool with_description, struct kap_buf *out)
{
    const struct kap_text_column columns[] = {
        { "Name", 30, true, false },
        { "Type", 10, true, false },
        { with_description ? "Default Value" : "Value", 40, true, false },
        { "Description", 40, true, false },
    };
    struct kap_text_table *t = kap_text_table_new(columns, with_description ? 4 : 3);
    size_t n;
    const char **v = list_sorted_keys(vars, &n);
    for (size_t i = 0; i < n; i++) {
        const json_t *var = json_object_get(vars, v[i]);
        KAP_AUTO_BUF struct kap_buf value = { 0 };
        add_var_value(var, &value);
        kap_text_table_add_row(t, (const char *const[]){ v[i], kap_json_get_cstr(var, "type"), value.p ? value.p : "",
                                                         kap_json_get_cstr(var, "description") });
    }
    kap_free(v);
    print_and_free_table(t, out);
}

/* --- Lists --- */

void kap_format_tasks(const json_t *tasks, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "ID", 3, false, false },
                                                      { "Type", 10, true, false },
                                                      { "Status", 10, true, false },
                                                      { "Executing", 10, true, false },
                                                      { "Databases and Retention Policies", 0, false, false } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t n;
    const json_t **v = sort_objects(tasks, "id", &n);
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf list = { 0 };
        add_dbrps(json_object_get(v[i], "dbrps"), &list);
        kap_text_table_add_row(
            t, (const char *const[]){ kap_json_get_cstr(v[i], "id"), kap_json_get_cstr(v[i], "type"),
                                      kap_json_get_cstr(v[i], "status"),
                                      json_is_true(json_object_get(v[i], "executing")) ? "true" : "false", list.p });
    }
    kap_free(v);
    print_and_free_table(t, out);
}

void kap_format_templates(const json_t *templates, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "ID", 3, false, false },
                                                      { "Type", 10, true, false },
                                                      { "Vars", 40, true, false } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t n, nvars;
    const json_t **v = sort_objects(templates, "id", &n);
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf list = { 0 };
        const char **vars = list_sorted_keys(json_object_get(v[i], "vars"), &nvars);
        for (size_t k = 0; k < nvars; k++)
            kap_buf_addf(&list, "%s%s", k ? "," : "", vars[k]);
        kap_free(vars);
        kap_text_table_add_row(t, (const char *const[]){ kap_json_get_cstr(v[i], "id"), kap_json_get_cstr(v[i], "type"),
                                                         list.p ? list.p : "" });
    }
    kap_free(v);
    print_and_free_table(t, out);
}

/* Appends a size in decimal units, such as "82 B", "1.2 kB" or "10 MB". */
static void add_size(int64_t bytes, struct kap_buf *out)
{
    static const char *const units[] = { "B", "kB", "MB", "GB", "TB", "PB", "EB" };
    if (bytes < 10) {
        kap_buf_addf(out, "%lld B", (long long)bytes);
        return;
    }
    double v = (double)bytes;
    size_t unit = 0;
    for (; v >= 1000 && unit + 1 < KAP_COUNT(units); unit++)
        v /= 1000;
    const double rounded = (double)(int64_t)(v * 10 + 0.5) / 10;
    kap_buf_addf(out, unit > 0 && rounded < 10 ? "%.1f %s" : "%.0f %s", rounded, units[unit]);
}

void kap_format_recordings(const json_t *recordings, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = {
        { "ID", 3, false, false },   { "Type", 8, true, false },  { "Status", 10, true, false },
        { "Size", 10, true, false }, { "Date", 23, true, false },
    };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < json_array_size(recordings); i++) {
        const json_t *v = json_array_get(recordings, i);
        KAP_AUTO_BUF struct kap_buf bytes = { 0 };
        KAP_AUTO_BUF struct kap_buf when = { 0 };
        add_size(kap_json_get_int(v, "size"), &bytes);
        add_date(kap_json_get_cstr(v, "date"), true, &when);
        kap_text_table_add_row(t, (const char *[]){ kap_json_get_cstr(v, "id"), kap_json_get_cstr(v, "type"),
                                                    kap_json_get_cstr(v, "status"), bytes.p, when.p });
    }
    print_and_free_table(t, out);
}

void kap_format_service_tests(const json_t *services, struct kap_buf *out)
{
    kap_buf_adds(out, "Service Name\n");
    for (size_t i = 0; i < json_array_size(services); i++)
        kap_buf_addf(out, "%s\n", kap_json_get_cstr(json_array_get(services, i), "name"));
}

void kap_format_replays(const json_t *replays, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = {
        { "ID", 3, false, false },    { "Task", 5, false, false }, { "Recording", 10, false, false },
        { "Status", 9, true, false }, { "Clock", 8, true, false }, { "Date", 23, true, false },
    };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < json_array_size(replays); i++) {
        const json_t *v = json_array_get(replays, i);
        KAP_AUTO_BUF struct kap_buf when = { 0 };
        add_date(kap_json_get_cstr(v, "date"), true, &when);
        kap_text_table_add_row(t, (const char *[]){ kap_json_get_cstr(v, "id"), kap_json_get_cstr(v, "task"),
                                                    kap_json_get_cstr(v, "recording"), kap_json_get_cstr(v, "status"),
                                                    kap_json_get_cstr(v, "clock"), when.p });
    }
    print_and_free_table(t, out);
}

void kap_format_topics(const json_t *topics, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "ID", 3, false, false },
                                                      { "Level", 9, false, false },
                                                      { "Collected", 10, true, true } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t i;
    json_t *v;
    json_array_foreach((json_t *)(uintptr_t)topics, i, v)
    {
        KAP_AUTO_BUF struct kap_buf collected = { 0 };
        kap_buf_addf(&collected, "%lld", (long long)kap_json_get_int(v, "collected"));
        kap_text_table_add_row(
            t, (const char *const[]){ kap_json_get_cstr(v, "id"), kap_json_get_cstr(v, "level"), collected.p });
    }
    print_and_free_table(t, out);
}

void kap_format_topic_handlers(const json_t *handlers, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "Topic", 11, false, false },
                                                      { "ID", 11, false, false },
                                                      { "Kind", 11, false, false } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t i;
    json_t *v;
    json_array_foreach((json_t *)(uintptr_t)handlers, i, v)
        kap_text_table_add_row(t, (const char *const[]){ kap_json_get_cstr(v, "topic"), kap_json_get_cstr(v, "id"),
                                                         kap_json_get_cstr(v, "kind") });
    print_and_free_table(t, out);
}

/* --- Details of one object, and resource use --- */

static void add_line(struct kap_buf *out, const char *name, const char *value)
{
    kap_buf_addf(out, "%s: %s\n", name, value);
}

static void add_date_line(struct kap_buf *out, const char *name, const char *rfc3339)
{
    kap_buf_addf(out, "%s: ", name);
    add_date(rfc3339, false, out);
    kap_buf_addc(out, '\n');
}

static void add_seconds(double cpu_ns, struct kap_buf *out)
{
    kap_buf_addf(out, "%.3f s", cpu_ns / 1e9);
}

/* Appends a table of the memory and CPU time of a task. The first pass of the loop adds the row for the whole task, and
 * the second a row for each node. */
static void add_cost_table(const json_t *cost, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = {
        { "Node", 20, true, false },
        { "Memory", 10, true, false },
        { "Processor", 12, true, false },
    };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_t *nodes = json_object_get(cost, "nodes"), *node;
    const char *name;
    for (int all = 1; all >= 0; all--) {
        json_object_foreach(nodes, name, node)
        {
            const json_t *v = all ? cost : node;
            KAP_AUTO_BUF struct kap_buf bytes = { 0 };
            KAP_AUTO_BUF struct kap_buf cpu = { 0 };
            add_size(kap_json_get_int(v, "bytes"), &bytes);
            add_seconds((double)kap_json_get_int(v, "cpu_ns"), &cpu);
            kap_text_table_add_row(t, (const char *[]){ all ? "(all)" : name, bytes.p, cpu.p });
            if (all)
                break;
        }
    }
    kap_buf_adds(out, "Cost:\n");
    print_and_free_table(t, out);
}

/* The resource use of one task between two samples, which is a row of `kapacitor top`. */
struct task_usage {
    /* The task's ID, and the name of its node that used the most CPU time. */
    const char *id, *node;
    /* The task's current memory, its CPU time between the samples, and the part of that time that `node` used. */
    int64_t bytes, cpu_ns, node_ns;
};

/* Orders tasks by descending CPU time, then by descending memory, then by ID. */
static int compare_usage(const void *a, const void *b)
{
    const struct task_usage *x = a, *y = b;
    if (x->cpu_ns != y->cpu_ns)
        return x->cpu_ns > y->cpu_ns ? -1 : 1;
    if (x->bytes != y->bytes)
        return x->bytes > y->bytes ? -1 : 1;
    return strcmp(x->id, y->id);
}

/* Returns the "cost" object of the task with this ID in an array of tasks, or NULL. */
static const json_t *find_task_cost(const json_t *tasks, const char *id)
{
    for (size_t i = 0; i < json_array_size(tasks); i++)
        if (strcmp(kap_json_get_cstr(json_array_get(tasks, i), "id"), id) == 0)
            return json_object_get(json_array_get(tasks, i), "cost");
    return NULL;
}

/* Returns the CPU time between two "cost" objects. If the counter has decreased, the task was restarted, and the time
 * since the restart is returned. */
static int64_t get_cpu_delta_ns(const json_t *before, const json_t *now)
{
    const int64_t then_ns = kap_json_get_int(before, "cpu_ns"), now_ns = kap_json_get_int(now, "cpu_ns");
    return now_ns >= then_ns ? now_ns - then_ns : now_ns;
}

/* Computes a task's usage from its "cost" objects in the two samples. `before` is NULL if the task is only in the
 * second. */
static struct task_usage compute_usage(const char *id, const json_t *before, const json_t *now)
{
    struct task_usage s = {
        .id = id, .node = "", .bytes = kap_json_get_int(now, "bytes"), .cpu_ns = get_cpu_delta_ns(before, now)
    };
    const char *name;
    json_t *node;
    json_object_foreach(json_object_get(now, "nodes"), name, node)
    {
        const int64_t ns = get_cpu_delta_ns(json_object_get(json_object_get(before, "nodes"), name), node);
        if (ns > s.node_ns) {
            s.node = name;
            s.node_ns = ns;
        }
    }
    return s;
}

void kap_format_top(const json_t *before, const json_t *now, double seconds, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = {
        { "Task", 20, false, false },        { "CPU %", 8, true, false },   { "Memory", 10, true, false },
        { "Dearest node", 20, true, false }, { "of it %", 8, true, false },
    };
    const size_t n = json_array_size(now);
    struct task_usage *v = KAP_ARRAY(struct task_usage, n + 1);
    size_t running = 0;
    for (size_t i = 0; i < n; i++) {
        const char *id = kap_json_get_cstr(json_array_get(now, i), "id");
        const json_t *cost = find_task_cost(now, id);
        if (json_is_object(cost))
            v[running++] = compute_usage(id, find_task_cost(before, id), cost);
    }
    qsort(v, running, sizeof *v, compare_usage);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < running; i++) {
        KAP_AUTO_BUF struct kap_buf cpu = { 0 };
        KAP_AUTO_BUF struct kap_buf bytes = { 0 };
        KAP_AUTO_BUF struct kap_buf share = { 0 };
        kap_buf_addf(&cpu, "%.2f", (double)v[i].cpu_ns / seconds / 1e7);
        add_size(v[i].bytes, &bytes);
        kap_buf_addf(&share, "%.0f", v[i].cpu_ns ? (double)v[i].node_ns / (double)v[i].cpu_ns * 100 : 0.0);
        kap_text_table_add_row(t, (const char *[]){ v[i].id, cpu.p, bytes.p, v[i].node, share.p });
    }
    kap_free(v);
    print_and_free_table(t, out);
}

void kap_format_task(const json_t *task, struct kap_buf *out)
{
    const json_t *vars = json_object_get(task, "vars");
    add_line(out, "ID", kap_json_get_cstr(task, "id"));
    add_line(out, "Error", kap_json_get_cstr(task, "error"));
    add_line(out, "Template", kap_json_get_cstr(task, "template-id"));
    add_line(out, "Type", kap_json_get_cstr(task, "type"));
    add_line(out, "Status", kap_json_get_cstr(task, "status"));
    add_line(out, "Executing", json_is_true(json_object_get(task, "executing")) ? "true" : "false");
    add_date_line(out, "Created", kap_json_get_cstr(task, "created"));
    add_date_line(out, "Modified", kap_json_get_cstr(task, "modified"));
    add_date_line(out, "LastEnabled", kap_json_get_cstr(task, "last-enabled"));
    kap_buf_adds(out, "Databases Retention Policies: ");
    add_dbrps(json_object_get(task, "dbrps"), out);
    kap_buf_addf(out, "\nTICKscript:\n%s\n", kap_json_get_cstr(task, "script"));
    if (json_object_size(vars) > 0) {
        kap_buf_adds(out, "Vars:\n");
        add_var_table(vars, false, out);
    }
    kap_buf_addf(out, "DOT:\n%s\n", kap_json_get_cstr(task, "dot"));
    const json_t *cost = json_object_get(task, "cost");
    if (json_is_object(cost))
        add_cost_table(cost, out);
}

void kap_format_template(const json_t *tmpl, struct kap_buf *out)
{
    add_line(out, "ID", kap_json_get_cstr(tmpl, "id"));
    add_line(out, "Error", kap_json_get_cstr(tmpl, "error"));
    add_line(out, "Type", kap_json_get_cstr(tmpl, "type"));
    add_date_line(out, "Created", kap_json_get_cstr(tmpl, "created"));
    add_date_line(out, "Modified", kap_json_get_cstr(tmpl, "modified"));
    kap_buf_addf(out, "TICKscript:\n%s\nVars:\n", kap_json_get_cstr(tmpl, "script"));
    add_var_table(json_object_get(tmpl, "vars"), true, out);
    kap_buf_addf(out, "DOT:\n%s\n", kap_json_get_cstr(tmpl, "dot"));
}

static int compare_event_times(const void *a, const void *b)
{
    int64_t x = 0, y = 0;
    kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(json_object_get(*(const json_t *const *)a, "state"), "time")), &x,
                           NULL);
    kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(json_object_get(*(const json_t *const *)b, "state"), "time")), &y,
                           NULL);
    return x < y ? -1 : x > y;
}

/* Appends a table of a topic's events, oldest first. */
static void add_event_table(const json_t *events, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "Event", 6, false, false },
                                                      { "Level", 9, true, false },
                                                      { "Message", 8, false, false },
                                                      { "Date", 23, true, false } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    size_t n;
    const json_t **v = sort_objects(events, "id", &n);
    qsort(v, n, sizeof *v, compare_event_times);
    for (size_t i = 0; i < n; i++) {
        const json_t *state = json_object_get(v[i], "state");
        KAP_AUTO_BUF struct kap_buf when = { 0 };
        add_date(kap_json_get_cstr(state, "time"), true, &when);
        kap_text_table_add_row(t,
                               (const char *const[]){ kap_json_get_cstr(v[i], "id"), kap_json_get_cstr(state, "level"),
                                                      kap_json_get_cstr(state, "message"), when.p });
    }
    kap_free(v);
    print_and_free_table(t, out);
}

void kap_format_topic(const json_t *topic, const json_t *events, const json_t *handlers, struct kap_buf *out)
{
    size_t i;
    json_t *v;
    add_line(out, "ID", kap_json_get_cstr(topic, "id"));
    add_line(out, "Level", kap_json_get_cstr(topic, "level"));
    kap_buf_addf(out, "Collected: %lld\nHandlers: [", (long long)kap_json_get_int(topic, "collected"));
    json_array_foreach((json_t *)(uintptr_t)handlers, i, v)
        kap_buf_addf(out, "%s%s", i ? ", " : "", kap_json_get_cstr(v, "id"));
    kap_buf_adds(out, "]\nEvents:\n");
    add_event_table(events, out);
}

/* Appends how a handler groups alerts, as in "by [alertname, site], wait 30s, interval 5m". */
static void add_handler_group(const json_t *group, struct kap_buf *out)
{
    const json_t *by = json_object_get(group, "by");
    kap_buf_adds(out, "by [");
    for (size_t i = 0; i < json_array_size(by); i++)
        kap_buf_addf(out, "%s%s", i ? ", " : "", kap_json_text(json_array_get(by, i)).p);
    kap_buf_adds(out, "], wait ");
    kap_duration_format_influx(out, kap_json_get_int(group, "wait"));
    kap_buf_adds(out, ", interval ");
    kap_duration_format_influx(out, kap_json_get_int(group, "interval"));
}

/* Appends the handler's settings that Kapacitor 1.x does not have. Each gets a line only if it is set. */
static void add_handler_settings(const json_t *handler, struct kap_buf *out)
{
    static const char *const settings[][2] = {
        { "fallback", "Fallback" },       { "deliver", "Deliver" },       { "acknowledgements", "Acknowledgements" },
        { "threads", "Threads" },         { "hours", "Hours" },           { "zone", "Zone" },
        { "repeat", "Repeat" },           { "always-end", "Always end" }, { "ignore-silences", "Ignore silences" },
        { "concurrency", "Concurrency" }, { "rate-limit", "Rate limit" }, { "group", "Group" },
        { "receiver", "Receiver" },       { "title", "Title" },           { "text", "Text" }
    };
    for (size_t i = 0; i < KAP_COUNT(settings); i++) {
        const json_t *v = json_object_get(handler, settings[i][0]);
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        if (strcmp(settings[i][0], "repeat") == 0)
            kap_duration_format_influx(&text, json_integer_value(v));
        else if (strcmp(settings[i][0], "group") == 0)
            add_handler_group(v, &text);
        else if (json_is_number(v))
            kap_buf_addf(&text, "%g", json_number_value(v));
        else
            kap_buf_adds(&text, json_is_true(v) ? "true" : json_is_false(v) ? "false" : kap_json_text(v).p);
        for (size_t k = 0; k < json_array_size(v); k++)
            kap_buf_addf(&text, "%s%s", k ? ", " : "", kap_json_text(json_array_get(v, k)).p);
        if (v)
            add_line(out, settings[i][1], kap_buf_str(&text).p);
    }
}

void kap_format_topic_handler(const char *topic, const json_t *handler, struct kap_buf *out)
{
    char *options = json_dumps(json_object_get(handler, "options"), JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
    add_line(out, "ID", kap_json_get_cstr(handler, "id"));
    add_line(out, "Topic", topic);
    add_line(out, "Kind", kap_json_get_cstr(handler, "kind"));
    add_line(out, "Match", kap_json_get_cstr(handler, "match"));
    add_line(out, "Options", options ? options : "null");
    add_handler_settings(handler, out);
    free(options);
}

/* --- Statistics --- */

void kap_format_general_stats(const json_t *vars, struct kap_buf *out)
{
    kap_buf_addf(out, "%-30s%-30s\n", "ClusterID:", kap_json_get_cstr(vars, "cluster_id"));
    kap_buf_addf(out, "%-30s%-30s\n", "ServerID:", kap_json_get_cstr(vars, "server_id"));
    kap_buf_addf(out, "%-30s%-30s\n", "Host:", kap_json_get_cstr(vars, "host"));
    kap_buf_addf(out, "%-30s%-30lld\n", "Tasks:", (long long)kap_json_get_int(vars, "num_tasks"));
    kap_buf_addf(out, "%-30s%-30lld\n", "Enabled Tasks:", (long long)kap_json_get_int(vars, "num_enabled_tasks"));
    kap_buf_addf(out, "%-30s%-30lld\n", "Subscriptions:", (long long)kap_json_get_int(vars, "num_subscriptions"));
    kap_buf_addf(out, "%-30s%-30s\n", "Platform:", kap_json_get_cstr(vars, "platform"));
    kap_buf_addf(out, "%-30s%-30s\n", "Version:", kap_json_get_cstr(vars, "version"));
}

/* Orders ingress statistics by database, retention policy and measurement. */
static int compare_ingress_tags(const void *a, const void *b)
{
    static const char *const keys[] = { "database", "retention_policy", "measurement" };
    const json_t *x = json_object_get(*(const json_t *const *)a, "tags"),
                 *y = json_object_get(*(const json_t *const *)b, "tags");
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        const int order = strcmp(kap_json_get_cstr(x, keys[i]), kap_json_get_cstr(y, keys[i]));
        if (order != 0)
            return order;
    }
    return 0;
}

void kap_format_ingress_stats(const json_t *vars, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "Database", 9, false, false },
                                                      { "Retention Policy", 17, false, false },
                                                      { "Measurement", 12, false, false },
                                                      { "Points Received", 15, true, true } };
    const json_t *all = json_object_get(vars, "kapacitor");
    const json_t **v = KAP_ARRAY(const json_t *, json_object_size(all) + 1);
    size_t n = 0;
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)all, key, value)
    {
        if (strcmp(kap_json_get_cstr(value, "name"), "ingress") == 0)
            v[n++] = value;
    }
    qsort(v, n, sizeof *v, compare_ingress_tags);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < n; i++) {
        const json_t *tags = json_object_get(v[i], "tags");
        KAP_AUTO_BUF struct kap_buf points = { 0 };
        kap_buf_addf(&points, "%lld", (long long)kap_json_get_int(json_object_get(v[i], "values"), "points_received"));
        kap_text_table_add_row(t, (const char *const[]){ kap_json_get_cstr(tags, "database"),
                                                         kap_json_get_cstr(tags, "retention_policy"),
                                                         kap_json_get_cstr(tags, "measurement"), points.p });
    }
    kap_free(v);
    print_and_free_table(t, out);
}
