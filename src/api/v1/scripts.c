/* /scripts: support for editors of TICKscript. Nothing is stored or run.
 *
 *   POST /scripts/check  Parses and evaluates a script. Returns its errors and warnings with their positions, its
 *                        tunable values, its databases, its type, and where its alerts would go.
 *   GET  /scripts/words  Returns the words of the language. */
#include "api/v1/offline/recording.h"

#include "base/encoding/json_member.h"
#include "alerts/state/topics/topics.h"
#include "base/memory/mem.h"
#include "lang/pipeline/graph.h"
#include "stream/nodes/alert/alert_fields.h"
#include "tasks/task.h"
#include "lang/tick/tick.h"

/* The script that is being checked, and the writer of the response. */
struct script_check {
    struct kap_str script;
    struct kap_json *j;
};

/* Returns a line of the script, counted from 1, without its newline. Returns the last line if there are fewer. */
static struct kap_str get_line(struct kap_str script, int line)
{
    const char *end;
    while (--line > 0 && (end = memchr(script.p, '\n', script.n)) != NULL)
        script = kap_strn(end + 1, script.n - (size_t)(end + 1 - script.p));
    end = memchr(script.p, '\n', script.n);
    return kap_strn(script.p, end ? (size_t)(end - script.p) : script.n);
}

/* Returns the length of UTF-8 text in UTF-16 code units, in which editors count. A character of four bytes is two
 * units. */
static int64_t count_utf16_units(struct kap_str s)
{
    int64_t n = 0;
    for (size_t i = 0; i < s.n; i++) {
        const unsigned char c = (unsigned char)s.p[i];
        n += ((c & 0xc0) != 0x80) + (c >= 0xf0);
    }
    return n;
}

/* Writes "line", "column" and "length" for a range of the script. `character`, counted from 1, and `length` are in
 * bytes, and are converted to UTF-16 code units. */
static void write_position(const struct script_check *c, int line, int character, size_t length)
{
    const struct kap_str text = get_line(c->script, line);
    const size_t from = KAP_MIN((size_t)character - 1, text.n), to = KAP_MIN(from + length, text.n);
    kap_json_member_i64(c->j, "line", line);
    kap_json_member_i64(c->j, "column", count_utf16_units(kap_strn(text.p, from)) + 1);
    kap_json_member_i64(c->j, "length", KAP_MAX(count_utf16_units(kap_strn(text.p + from, to - from)), 1));
}

/* Writes an error or a warning as an object, with its position, a hint and a suggested correction where they are
 * known. */
static void write_mistake(const struct script_check *c, const char *message, const struct kap_tick_hint *hint)
{
    struct kap_tick_mistake m;
    kap_tick_find_mistake(c->script, message, hint, &m);
    kap_json_object(c->j);
    if (m.line)
        write_position(c, m.line, m.character, m.length);
    kap_json_member_cstr(c->j, "message", message);
    if (hint->text[0])
        kap_json_member_cstr(c->j, "hint", hint->text);
    if (m.correction[0])
        kap_json_member_cstr(c->j, "correction", m.correction);
    kap_json_object_end(c->j);
}

static void write_warning(void *ctx, int line, int character, const char *message)
{
    write_mistake(ctx, message, &(struct kap_tick_hint){ .line = line, .character = character });
}

/* Writes "values": the numbers and durations that people typically tune, which are the values of vars and the limits in
 * alert conditions. Each has its name or alert level, its text and its position. */
static void write_values(const struct script_check *c, const struct kap_tick_script *script, struct kap_arena *arena)
{
    const struct kap_tick_value *v;
    const size_t n = kap_tick_find_values(script, arena, &v);
    kap_json_member_array(c->j, "values");
    for (size_t i = 0; i < n; i++) {
        kap_json_object(c->j);
        kap_json_member_str(c->j, v[i].level ? "level" : "name", v[i].level ? kap_str(v[i].level) : v[i].name);
        kap_json_member_str(c->j, "label", v[i].label);
        kap_json_member_cstr(c->j, "type", kap_type_name(v[i].type));
        kap_json_member_str(c->j, "text", v[i].text);
        write_position(c, v[i].line, v[i].character, v[i].text.n);
        kap_json_object_end(c->j);
    }
    kap_json_array_end(c->j);
}

/* Writes "dbrps": the databases and retention policies that the script declares. */
static void write_dbrps(struct kap_json *j, const struct kap_tick_script *script)
{
    const struct kap_dbrp *dbrps;
    const size_t n = kap_tick_dbrps(script, &dbrps);
    kap_json_member_array(j, "dbrps");
    for (size_t i = 0; i < n; i++) {
        kap_json_object(j);
        kap_json_member_str(j, "db", dbrps[i].db);
        kap_json_member_str(j, "rp", dbrps[i].rp);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Writes "alerts": for each alert node, its topic and the number of handlers that it gets from the script and from
 * global sections of the configuration. */
static void write_alerts(struct kap_json *j, struct kap_topics *topics, const struct kap_graph *g)
{
    kap_json_member_array(j, "alerts");
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_graph_node *n = g->nodes[i];
        bool changes_only = false;
        if (!n->type->has_handlers)
            continue;
        kap_json_object(j);
        kap_json_member_str(j, "topic", kap_alert_topic(n));
        kap_json_member_u64(j, "handlers",
                            n->nhandlers + (topics ? kap_topics_count_globals(topics, n, &changes_only) : 0));
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Returns whether a script that has failed with these options is valid apart from vars that have no value. */
static bool lacks_only_vars(struct kap_tick_script *script, struct kap_tick_options opt)
{
    struct kap_graph *graph = NULL;
    struct kap_error ignored;
    opt.is_template = true;
    opt.warn = NULL;
    const bool is_valid = kap_tick_eval(script, &opt, &graph, NULL, NULL, &ignored) == KAP_OK;
    kap_graph_unref(graph);
    return is_valid;
}

/* Evaluates the script with the vars of the request, and writes "warnings" and, on success, "alerts". An error is
 * returned in `err` and `hint`, for the caller to write. */
static enum kap_status evaluate_script(struct script_check *c, const struct kap_api *api,
                                       struct kap_tick_script *script, const json_t *body, struct kap_tick_hint *hint,
                                       struct kap_error *err)
{
    struct kap_tick_vars vars = { 0 };
    KAP_TRY(kap_tick_vars_from_json(json_object_get(body, "vars"), &vars, err));
    struct kap_tick_options opt = { .registry = kap_tasks_registry(api->tasks),
                                    .type = KAP_TASK_INVALID,
                                    .vars = &vars,
                                    .is_template = json_is_true(json_object_get(body, "template")),
                                    .warn = write_warning,
                                    .warn_ctx = c };
    struct kap_graph *graph = NULL;
    kap_json_member_array(c->j, "warnings");
    const enum kap_status st = kap_tick_eval(script, &opt, &graph, NULL, hint, err);
    kap_json_array_end(c->j);
    if (st == KAP_OK)
        write_alerts(c->j, api->topics, graph);
    else if (!opt.is_template && lacks_only_vars(script, opt))
        kap_json_member_bool(c->j, "lacks-vars", true);
    kap_graph_unref(graph);
    kap_tick_vars_done(&vars);
    return st;
}

static void check_script(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_t *body = kap_body_object(rq);
    if (!body)
        return;
    struct kap_json j;
    struct kap_error err;
    struct kap_tick_hint hint = { 0 };
    struct kap_tick_script *script = NULL;
    struct script_check c = { .script = kap_body_str(body, "script"), .j = &j };
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    enum kap_status st = kap_tick_parse(c.script, &script, &err);
    if (st == KAP_OK) {
        st = evaluate_script(&c, api, script, body, &hint, &err);
        write_values(&c, script, kap_request_arena(rq));
        write_dbrps(&j, script);
        kap_json_key(&j, "type");
        const enum kap_task_type type = kap_tick_task_type(script);
        kap_json_cstr(&j, type == KAP_TASK_BATCH ? "batch" : type == KAP_TASK_STREAM ? "stream" : "invalid");
        kap_tick_script_free(script);
    }
    kap_json_member_array(&j, "errors");
    if (st != KAP_OK)
        write_mistake(&c, err.msg, &hint);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    json_decref(body);
    kap_reply_body(rq, 200, NULL);
}

static void show_words(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    kap_json_init(&j, kap_request_out(rq), false);
    kap_tick_write_vocabulary(kap_tasks_registry(api->tasks), &j);
    kap_reply_header(rq, "Cache-Control", "private, max-age=86400");
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_scripts[] = {
    { "POST", "/scripts/check", check_script, KAP_FOR_API | KAP_FOR_READERS, 4 << 20, NULL, "script vars template" },
    { "GET", "/scripts/words", show_words, KAP_FOR_API, 0 },
    { 0 },
};
