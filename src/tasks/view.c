/* Writes tasks and templates as the JSON that the HTTP API returns, singly or as lists, in the format of Kapacitor
 * 1.5.7. The table `fields` has a writer function for each key of the object. struct kap_task_view in task.h has the
 * options of the request. */
#include "tasks/internal.h"

#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"
#include "lang/pipeline/dot.h"
#include "tasks/activity.h"

#define NEVER "0001-01-01T00:00:00Z" /* How an unset time is shown: the zero time of Go. */

/* A task or template that is being shown, with the data that its fields share, which are computed only once. */
struct shown_definition {
    struct kap_tasks *tasks;
    enum kap_definition_kind kind;
    struct kap_definition *def;
    const struct kap_task_view *view;
    bool is_executing, is_in_list;
    /* The script must be evaluated, which takes most of the time. */
    bool needs_graph;
    /* The evaluated script. It is NULL if it is not needed, or if the evaluation has failed with `graph_error`. */
    struct kap_graph *graph;
    /* The variables that a template declares. */
    struct kap_tick_vars declared;
    struct kap_error graph_error;
    /* A JSON array of strings. Lists do not show it. */
    struct kap_buf warnings;
    /* Valid if `running_graph` is set. */
    struct kap_task_stats stats;
    /* The graph that the task executes here, which may be older than the definition, or NULL. */
    struct kap_graph *running_graph;
    /* Why the task does not run here, or NULL. */
    char *error;
};

/* Fills in the shared data: evaluates the script if necessary, and gets a task's statistics and error.
 * release_details() frees them. */
static void load_details(struct shown_definition *v)
{
    const bool is_template = v->kind == KAP_DEFINITION_TEMPLATE;
    struct kap_json warnings;
    kap_json_init(&warnings, &v->warnings, false);
    kap_json_array(&warnings);
    v->graph_error.msg[0] = '\0';
    if (v->needs_graph &&
        kap_definition_build_graph(v->tasks, v->def, is_template, &v->graph, is_template ? &v->declared : NULL,
                                   v->view->warnings && !v->is_in_list ? &warnings : NULL, &v->graph_error) != KAP_OK)
        v->graph = NULL;
    kap_json_array_end(&warnings);
    struct kap_engine *engine = v->tasks->opt.engine;
    if (is_template)
        return;
    if (v->view->run_graph) {
        v->is_executing = true;
        v->stats = *v->view->run_stats;
        v->running_graph = v->view->run_graph;
        return;
    }
    v->is_executing = engine && kap_engine_is_executing(engine, v->def->id) &&
                      kap_engine_task_stats(engine, v->def->id, &v->stats, &v->running_graph, NULL) == KAP_OK;
    v->error = kap_tasks_get_error(v->tasks, v->def->id);
}

static void release_details(struct shown_definition *v)
{
    kap_graph_unref(v->graph);
    kap_tick_vars_done(&v->declared);
    if (v->running_graph && v->running_graph != v->view->run_graph) {
        kap_task_stats_done(&v->stats);
        kap_graph_unref(v->running_graph);
    }
    kap_buf_done(&v->warnings);
    kap_free(v->error);
}

/* --- The graph in Graphviz DOT format, with counters --- */

/* One statistic of a node. */
struct counter {
    const char *name;
    int64_t value;
    bool is_duration;
};

static int compare_counter_names(const void *a, const void *b)
{
    const struct counter *x = a, *y = b;
    return strcmp(x->name, y->name);
}

/* Returns the statistics of a node, or NULL. They must be searched, because node IDs have gaps and the array has
 * none. */
static const struct kap_node_stats *find_node_stats(const struct shown_definition *v, const struct kap_graph_node *n)
{
    for (size_t i = 0; i < v->stats.n; i++)
        if (v->stats.nodes[i].node->id == n->id)
            return &v->stats.nodes[i];
    return NULL;
}

/* Callback of the DOT writer. Calls each() with the name and value of every counter of a node, sorted by name. */
static void list_node_counters(void *ctx, const struct kap_graph_node *n,
                               void (*each)(void *to, const char *name, const char *value), void *to)
{
    const struct shown_definition *v = ctx;
    const struct kap_node_stats *st = find_node_stats(v, n);
    if (!st)
        return;
    struct counter *counters = KAP_ARRAY(struct counter, st->ncounters + 3);
    size_t count = 0;
    counters[count++] = (struct counter){ "avg_exec_time_ns", st->avg_exec_time_ns, true };
    counters[count++] = (struct counter){ "errors", st->errors, false };
    counters[count++] = (struct counter){ "working_cardinality", st->working_cardinality, false };
    for (size_t i = 0; i < st->ncounters; i++)
        counters[count++] = (struct counter){ st->counter_names[i], st->counters[i], false };
    qsort(counters, count, sizeof *counters, compare_counter_names);
    for (size_t i = 0; i < count; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        if (counters[i].is_duration)
            kap_duration_format_go(&text, counters[i].value);
        else
            kap_number_i64(&text, counters[i].value);
        each(to, counters[i].name, text.p);
    }
    kap_free(counters);
}

/* Callback of the DOT writer. Returns the number of messages that a node has passed to one of its children. */
static int64_t get_edge_count(void *ctx, const struct kap_graph_node *from, size_t child)
{
    const struct shown_definition *v = ctx;
    const struct kap_node_stats *st = find_node_stats(v, from);
    return st && child < st->nedges ? st->edges[child].processed : 0;
}

/* --- The writers of single fields --- */

static void write_link(struct kap_json *j, const struct shown_definition *v)
{
    KAP_AUTO_BUF struct kap_buf href = { 0 };
    kap_buf_addf(&href, "/kapacitor/v1/%s/", v->kind == KAP_DEFINITION_TASK ? "tasks" : "templates");
    kap_link_escape(&href, v->def->id);
    kap_json_object(j);
    kap_json_member_cstr(j, "rel", "self");
    kap_json_member_str(j, "href", kap_buf_str(&href));
    kap_json_object_end(j);
}

static void write_dbrps(struct kap_json *j, const struct shown_definition *v)
{
    kap_json_array(j);
    for (size_t i = 0; i < v->def->ndbrps; i++) {
        kap_json_object(j);
        kap_json_member_str(j, "db", v->def->dbrps[i].db);
        kap_json_member_str(j, "rp", v->def->dbrps[i].rp);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Writes the script formatted, or as it is if the request says so or it does not parse. */
static void write_script(struct kap_json *j, const struct shown_definition *v)
{
    struct kap_tick_script *script;
    if (v->view->raw_script || kap_tick_parse(v->def->script, &script, NULL) != KAP_OK) {
        kap_json_str(j, v->def->script);
        return;
    }
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_tick_format(script, &text);
    kap_tick_script_free(script);
    kap_json_str(j, kap_buf_str(&text));
}

static void write_dot(struct kap_json *j, const struct shown_definition *v)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_dot_stats stats = { .ctx = (void *)(uintptr_t)v,
                                         .throughput = v->stats.throughput,
                                         .node = list_node_counters,
                                         .edge = get_edge_count };
    if (v->running_graph)
        kap_graph_dot_running(v->running_graph, v->def->id, &stats, v->view->dot_labels, &text);
    else if (v->graph)
        kap_graph_dot(v->graph, v->def->id, &text);
    else if (v->is_in_list) {
        kap_json_null(j);
        return;
    }
    kap_json_str(j, kap_buf_str(&text));
}

static void write_stats(struct kap_json *j, const struct shown_definition *v)
{
    if (v->running_graph) {
        kap_task_stats_json(&v->stats, j);
    } else if (v->is_in_list) {
        kap_json_null(j);
    } else {
        kap_json_object(j);
        kap_json_object_end(j);
    }
}

/* Writes the task's use of memory and processor time. Kapacitor 1.5.7 lacks this field, so it is shown only on
 * request. */
static void write_cost(struct kap_json *j, const struct shown_definition *v)
{
    if (v->running_graph)
        kap_task_cost_json(&v->stats, j);
    else
        kap_json_null(j);
}

/* Writes the summary of the task's statistics, from this member or else from one that runs the task. */
static void write_activity(struct kap_json *j, const struct shown_definition *v)
{
    const struct kap_task_cluster_facts *facts = v->view->find_cluster_facts
                                                     ? v->view->find_cluster_facts(v->view->cluster_facts_ctx,
                                                                                   v->def->id)
                                                     : NULL;
    struct kap_task_activity activity;
    if (v->running_graph) {
        kap_task_summarize_activity(&v->stats, &activity);
        kap_task_activity_json(&activity, facts, j);
    } else if (facts && facts->runs_elsewhere) {
        kap_task_activity_json(&facts->activity, facts, j);
    } else {
        kap_json_null(j);
    }
}

static void write_vars(struct kap_json *j, const struct shown_definition *v)
{
    if (v->kind == KAP_DEFINITION_TEMPLATE)
        kap_tick_vars_json(j, &v->declared, true);
    else
        kap_tick_vars_json(j, &v->def->vars, false);
}

/* Writes the error that stopped the task, if any. For a single object, an error in evaluating the script takes
 * precedence. */
static void write_error(struct kap_json *j, const struct shown_definition *v)
{
    if (v->graph == NULL && !v->is_in_list)
        kap_json_cstr(j, v->graph_error.msg);
    else
        kap_json_cstr(j, v->error ? v->error : "");
}

static void write_time(struct kap_json *j, int64_t ns)
{
    if (ns == 0)
        kap_json_cstr(j, NEVER);
    else
        kap_json_time(j, ns);
}

static void write_id(struct kap_json *j, const struct shown_definition *v)
{
    kap_json_str(j, v->def->id);
}
static void write_template_id(struct kap_json *j, const struct shown_definition *v)
{
    kap_json_str(j, v->def->template_id);
}
static void write_file(struct kap_json *j, const struct shown_definition *v)
{
    kap_json_str(j, v->def->file);
}
static void write_status(struct kap_json *j, const struct shown_definition *v)
{
    kap_json_cstr(j, v->def->enabled ? "enabled" : "disabled");
}
static int compare_strs(const void *key, const void *at)
{
    return kap_str_cmp(*(const struct kap_str *)key, *(const struct kap_str *)at);
}

/* Writes whether the task executes here or on another member. */
static void write_executing(struct kap_json *j, const struct shown_definition *v)
{
    const struct kap_task_view *view = v->view;
    kap_json_bool(j, v->is_executing || (view->nelsewhere > 0 && bsearch(&v->def->id, view->elsewhere, view->nelsewhere,
                                                                         sizeof *view->elsewhere, compare_strs)));
}
static void write_created(struct kap_json *j, const struct shown_definition *v)
{
    write_time(j, v->def->created_ns);
}
static void write_modified(struct kap_json *j, const struct shown_definition *v)
{
    write_time(j, v->def->modified_ns);
}
static void write_last_enabled(struct kap_json *j, const struct shown_definition *v)
{
    write_time(j, v->def->last_enabled_ns);
}
static void write_type(struct kap_json *j, const struct shown_definition *v)
{
    kap_json_cstr(j, v->def->type == KAP_TASK_BATCH ? "batch" : "stream");
}

/* The keys of the JSON object, with the kinds of definition that have them. A key with `on_request` is not shown by
 * default. */
static const struct field {
    const char *name;
    void (*write)(struct kap_json *j, const struct shown_definition *v);
    bool of_task, of_template;
    bool on_request;
} fields[] = {
    /* A single object has its keys in this order. Lists always show the first two. */
    { "link", write_link, true, true },
    { "id", write_id, true, true },
    { "template-id", write_template_id, true, false },
    { "type", write_type, true, true },
    { "dbrps", write_dbrps, true, false },
    { "script", write_script, true, true },
    { "vars", write_vars, true, true },
    { "dot", write_dot, true, true },
    { "status", write_status, true, false },
    { "executing", write_executing, true, false },
    { "error", write_error, true, true },
    { "stats", write_stats, true, false },
    { "cost", write_cost, true, false, .on_request = true },
    { "activity", write_activity, true, false, .on_request = true },
    { "file", write_file, true, false, .on_request = true },
    { "created", write_created, true, true },
    { "modified", write_modified, true, true },
    { "last-enabled", write_last_enabled, true, false },
};

static bool kind_has_field(const struct field *f, enum kap_definition_kind kind)
{
    return kind == KAP_DEFINITION_TASK ? f->of_task : f->of_template;
}

/* --- A single object --- */

enum kap_status kap_definition_show(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def,
                                    const struct kap_task_view *view, struct kap_buf *out, struct kap_error *err)
{
    struct shown_definition v = { .tasks = t, .kind = kind, .def = def, .view = view, .needs_graph = true };
    load_details(&v);
    struct kap_json j;
    kap_json_init(&j, out, true);
    kap_json_object(&j);
    for (size_t i = 0; i < KAP_COUNT(fields); i++) {
        if (!kind_has_field(&fields[i], kind) || (fields[i].on_request && !view->cost))
            continue;
        kap_json_key(&j, fields[i].name);
        fields[i].write(&j, &v);
    }
    if (v.warnings.n > strlen("[]"))
        kap_json_member_raw(&j, "warnings", kap_buf_str(&v.warnings));
    kap_json_object_end(&j);
    release_details(&v);
    return KAP_OK;
}

static enum kap_status show_by_id(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id,
                                  const struct kap_task_view *view, struct kap_buf *out, struct kap_error *err)
{
    struct kap_definition *def = kap_tasks_get(t, kind, id);
    if (def == NULL)
        return kap_fail(err, KAP_ENOTFOUND, "no %s exists", kind == KAP_DEFINITION_TASK ? "task" : "template");
    const enum kap_status st = kap_definition_show(t, kind, def, view, out, err);
    kap_definition_unref(def);
    return st;
}

enum kap_status kap_task_show(struct kap_tasks *t, struct kap_str id, const struct kap_task_view *view,
                              struct kap_buf *out, struct kap_error *err)
{
    return show_by_id(t, KAP_DEFINITION_TASK, id, view, out, err);
}

enum kap_status kap_template_show(struct kap_tasks *t, struct kap_str id, const struct kap_task_view *view,
                                  struct kap_buf *out, struct kap_error *err)
{
    return show_by_id(t, KAP_DEFINITION_TEMPLATE, id, view, out, err);
}

/* --- Lists, whose objects have sorted keys as Go prints a map --- */

static int compare_field_names(const void *a, const void *b)
{
    const struct field *const *x = a, *const *y = b;
    return strcmp((*x)->name, (*y)->name);
}

/* Puts the fields that a list shows into `ret`, sorted by name and without duplicates. `ret` must have space for all
 * fields. Fails if the request names an unknown one. */
static enum kap_status choose_fields(enum kap_definition_kind kind, const struct kap_task_view *view,
                                     const struct field **ret, size_t *ret_n, struct kap_error *err)
{
    bool wanted[KAP_COUNT(fields)] = { false };
    for (size_t i = 0; i < KAP_COUNT(fields); i++) {
        const bool by_default = kind_has_field(&fields[i], kind) && !fields[i].on_request &&
                                !(kind == KAP_DEFINITION_TEMPLATE && strcmp(fields[i].name, "vars") == 0);
        wanted[i] = view->nfields == 0 ? by_default : i < 2;
    }
    for (size_t k = 0; k < view->nfields; k++) {
        size_t i = 0;
        while (i < KAP_COUNT(fields) &&
               !(kap_str_is(view->fields[k], fields[i].name) && kind_has_field(&fields[i], kind)))
            i++;
        if (i == KAP_COUNT(fields)) {
            KAP_AUTO_BUF struct kap_buf quoted = { 0 };
            kap_buf_addq(&quoted, view->fields[k]);
            return kap_fail(err, KAP_EINVAL, "unsupported field %s", quoted.p);
        }
        wanted[i] = true;
    }
    size_t n = 0;
    for (size_t i = 0; i < KAP_COUNT(fields); i++) {
        if (wanted[i])
            ret[n++] = &fields[i];
    }
    qsort(ret, n, sizeof *ret, compare_field_names);
    *ret_n = n;
    return KAP_OK;
}

/* Writes one object of a list with the chosen fields. An empty "template-id" is left out. */
static void write_list_item(struct kap_json *j, struct shown_definition *v, const struct field *const *chosen, size_t n)
{
    load_details(v);
    kap_json_object(j);
    for (size_t i = 0; i < n; i++) {
        if (chosen[i]->write == write_template_id && v->def->template_id.n == 0)
            continue;
        kap_json_key(j, chosen[i]->name);
        chosen[i]->write(j, v);
    }
    kap_json_object_end(j);
    release_details(v);
}

/* Returns whether a list must evaluate the scripts. For tasks only the field "dot" needs that, because lists do not
 * show errors of scripts. */
static bool list_needs_graph(enum kap_definition_kind kind, const struct field *const *chosen, size_t n)
{
    bool wants = kind == KAP_DEFINITION_TEMPLATE;
    for (size_t i = 0; i < n; i++)
        wants = wants || chosen[i]->write == write_dot;
    return wants;
}

/* Writes the page of tasks or templates that `view` selects. */
static enum kap_status write_list(struct kap_tasks *t, enum kap_definition_kind kind, const struct kap_task_view *view,
                                  struct kap_buf *out, struct kap_error *err)
{
    size_t n, nchosen = 0;
    struct kap_definition **v = kap_tasks_list_matching(t, kind, view->pattern, &n);
    const size_t first = view->offset < 0 ? 0 : KAP_MIN((size_t)view->offset, n);
    const size_t last = view->limit < 0 || (size_t)view->limit > n - first ? n : first + (size_t)view->limit;
    const struct field *chosen[KAP_COUNT(fields)];
    /* An unknown field is an error only if there is something to show, as in Kapacitor 1.5.7. */
    enum kap_status st = first < last ? choose_fields(kind, view, chosen, &nchosen, err) : KAP_OK;
    if (st == KAP_OK) {
        struct kap_json j;
        const bool graph = list_needs_graph(kind, chosen, nchosen);
        kap_json_init(&j, out, true);
        kap_json_object(&j);
        kap_json_key(&j, kind == KAP_DEFINITION_TASK ? "tasks" : "templates");
        kap_json_array(&j);
        for (size_t i = first; i < last; i++)
            write_list_item(
                &j,
                &(struct shown_definition){
                    .tasks = t, .kind = kind, .def = v[i], .view = view, .is_in_list = true, .needs_graph = graph },
                chosen, nchosen);
        kap_json_array_end(&j);
        kap_json_object_end(&j);
    }
    for (size_t i = 0; i < n; i++)
        kap_definition_unref(v[i]);
    kap_free(v);
    return st;
}

static bool has_error(const struct kap_task_entry *e)
{
    return kap_task_entry_get_error(e) != NULL;
}

void kap_tasks_each_failed(struct kap_tasks *t, void (*fn)(void *ctx, struct kap_str id, const char *error), void *ctx)
{
    size_t n;
    struct kap_definition **v = kap_tasks_list_filtered(t, has_error, &n);
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_FREE char *error = kap_tasks_get_error(t, v[i]->id);
        if (v[i]->enabled && error && error[0])
            fn(ctx, v[i]->id, error);
        kap_definition_unref(v[i]);
    }
    kap_free(v);
}

enum kap_status kap_task_list(struct kap_tasks *t, const struct kap_task_view *view, struct kap_buf *out,
                              struct kap_error *err)
{
    return write_list(t, KAP_DEFINITION_TASK, view, out, err);
}

enum kap_status kap_template_list(struct kap_tasks *t, const struct kap_task_view *view, struct kap_buf *out,
                                  struct kap_error *err)
{
    return write_list(t, KAP_DEFINITION_TEMPLATE, view, out, err);
}
