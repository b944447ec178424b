/* Reads a test file of `kapacitor test` into a struct kap_task_test_spec (internal.h): parses the YAML, validates its
 * cases, and compiles the TICKscript that it names. docs/guides/testing.md describes the keys. The parameter `where` of
 * many functions is the prefix of their error messages, such as "FILE: case 2". */
#include "tasks/offline/test/internal.h"

#include "base/encoding/yaml.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/data/line.h"
#include "config/definitions/references.h"
#include "lang/tick/tick.h"

/* The default start of the clock, 2020-01-01T00:00:00Z. */
#define DEFAULT_START_NS (INT64_C(1577836800) * 1000000000)

static const char *const kind_names[KAP_TASK_TEST_KINDS] = {
    [KAP_TASK_TEST_ALERTS] = "alerts", [KAP_TASK_TEST_POINTS] = "points", [KAP_TASK_TEST_HTTP_OUT] = "http-out",
    [KAP_TASK_TEST_WRITES] = "writes", [KAP_TASK_TEST_HTTP] = "http",     [KAP_TASK_TEST_ERRORS] = "errors",
};

const char *kap_task_test_kind_name(enum kap_task_test_kind kind)
{
    return kind_names[kind];
}

bool kap_task_test_kind_has_keys(enum kap_task_test_kind kind)
{
    return kind == KAP_TASK_TEST_POINTS || kind == KAP_TASK_TEST_HTTP_OUT;
}

/* --- Files --- */

/* The state of reading one test file. */
struct spec_reader {
    /* The result. */
    struct kap_task_test_spec *spec;
    const struct kap_registry *registry;
    /* Path of the test file. */
    const char *path;
    /* Receives the offending line of a script that has an error. */
    struct kap_buf *out;
};

/* Returns the path `name`, which appears in `file`, resolved relative to the folder of `file`. The result is in the
 * arena of the spec. */
static const char *resolve_path(const struct spec_reader *r, const char *file, struct kap_str name)
{
    const char *slash = strrchr(file, '/');
    if (slash && name.n && name.p[0] != '/')
        return kap_arena_printf(r->spec->arena, "%.*s/%.*s", (int)(slash - file), file, KAP_STR_ARG(name));
    return kap_arena_printf(r->spec->arena, "%.*s", KAP_STR_ARG(name));
}

typedef enum kap_status (*read_fn)(const char *path, size_t max, struct kap_buf *out, struct kap_error *err);

/* Reads a file with the function `read`, and returns its contents in the arena of the spec. */
static enum kap_status read_text(const struct spec_reader *r, read_fn read, const char *path, struct kap_str *ret,
                                 struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(read(path, KAP_TASK_TEST_FILE_BYTES, &text, err));
    *ret = kap_arena_str(r->spec->arena, kap_buf_str(&text));
    return KAP_OK;
}

/* Reads a YAML file into `text`, and parses it into *ret, which the caller owns. */
static enum kap_status read_yaml(const char *path, struct kap_buf *text, json_t **ret, struct kap_error *err)
{
    KAP_TRY(kap_text_read_file(path, KAP_TASK_TEST_FILE_BYTES, text, err));
    if (kap_yaml_read(kap_buf_str(text), NULL, ret, err) != KAP_OK)
        return kap_wrap(err, "%s", path);
    return KAP_OK;
}

/* --- Values --- */

/* Fails if the object has a key that is not among `names`, and suggests the most similar name. */
static enum kap_status check_keys(const json_t *object, const char *where, const char *const *names, size_t n,
                                  struct kap_error *err)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)object, key, value)
    {
        bool known = false;
        for (size_t i = 0; i < n && !known; i++)
            known = strcmp(key, names[i]) == 0;
        if (known)
            continue;
        const int closest = kap_closest(key, names, n);
        return kap_fail(err, KAP_EINVAL, "%s: unknown key \"%s\"%s%s%s", where, key,
                        closest >= 0 ? ", did you mean \"" : "", closest >= 0 ? names[closest] : "",
                        closest >= 0 ? "\"?" : "");
    }
    return KAP_OK;
}

/* Sets *ret to the string object[key]. Leaves *ret unchanged if the key is missing or null, and fails if it has another
 * type. */
static enum kap_status get_text(const json_t *object, const char *where, const char *key, struct kap_str *ret,
                                struct kap_error *err)
{
    const json_t *v = json_object_get(object, key);
    if (v == NULL || json_is_null(v))
        return KAP_OK;
    if (!json_is_string(v))
        return kap_fail(err, KAP_EINVAL, "%s: %s must be a text", where, key);
    *ret = kap_strn(json_string_value(v), json_string_length(v));
    return KAP_OK;
}

static enum kap_status get_duration(const json_t *object, const char *where, const char *key, int64_t *ret,
                                    struct kap_error *err)
{
    struct kap_str text = { 0 };
    KAP_TRY(get_text(object, where, key, &text, err));
    if (text.n && kap_duration_parse_influx(text, ret, err) != KAP_OK)
        return kap_wrap(err, "%s: %s", where, key);
    return KAP_OK;
}

/* --- Cases --- */

static enum kap_status add_expectation(struct kap_task_test_case *c, const char *where, enum kap_task_test_kind kind,
                                       struct kap_str key, const json_t *v, struct kap_error *err)
{
    if (!json_is_string(v) && !json_is_null(v))
        return kap_fail(err, KAP_EINVAL, "%s: expect: %s%s%.*s must be a text", where, kind_names[kind],
                        key.n ? ": " : "", KAP_STR_ARG(key));
    c->expect = kap_realloc(c->expect, (c->nexpect + 1) * sizeof *c->expect);
    c->expect[c->nexpect++] = (struct kap_task_test_expectation){
        kind, key, json_is_string(v) ? kap_strn(json_string_value(v), json_string_length(v)) : KAP_STR("")
    };
    return KAP_OK;
}

/* Reads the key `expect` of a case, which has a text for each kind of output, or for each node or endpoint of a
 * kind. */
static enum kap_status read_expect(struct kap_task_test_case *c, const char *where, const json_t *expect,
                                   struct kap_error *err)
{
    if (expect == NULL || json_is_null(expect))
        return KAP_OK;
    if (!json_is_object(expect))
        return kap_fail(err, KAP_EINVAL, "%s: expect must have keys", where);
    KAP_TRY(check_keys(expect, where, kind_names, KAP_TASK_TEST_KINDS, err));
    for (int kind = 0; kind < KAP_TASK_TEST_KINDS; kind++) {
        json_t *v = json_object_get(expect, kind_names[kind]);
        const char *key;
        json_t *text;
        if (v == NULL)
            continue;
        if (!kap_task_test_kind_has_keys(kind)) {
            KAP_TRY(add_expectation(c, where, kind, KAP_STR(""), v, err));
            continue;
        }
        if (!json_is_object(v) || json_object_size(v) == 0)
            return kap_fail(err, KAP_EINVAL, "%s: expect: %s must have keys: the names of %s", where, kind_names[kind],
                            kind == KAP_TASK_TEST_POINTS ? "nodes" : "endpoints");
        json_object_foreach(v, key, text) KAP_TRY(add_expectation(c, where, kind, kap_str(key), text, err));
    }
    return KAP_OK;
}

/* Reads the list `alerts-with` into flags. The names are in the order of the bits of enum kap_task_test_with. */
static enum kap_status read_alerts_with(struct kap_task_test_case *c, const char *where, const json_t *list,
                                        struct kap_error *err)
{
    static const char *const names[] = { "details", "duration", "node", "topic", "previous", "data" };
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = json_string_value(json_array_get(list, i));
        size_t k = 0;
        while (name && k < KAP_COUNT(names) && strcmp(name, names[k]) != 0)
            k++;
        if (!name || k == KAP_COUNT(names))
            return kap_fail(err, KAP_EINVAL, "%s: alerts-with knows details, duration, node, topic, previous and data",
                            where);
        c->alerts_with |= 1U << k;
    }
    if (list && !json_is_array(list) && !json_is_null(list))
        return kap_fail(err, KAP_EINVAL, "%s: alerts-with must be a list", where);
    return KAP_OK;
}

/* Reads the input of a case (one of `data`, `file` and `recording`), and its database and retention policy. */
static enum kap_status read_input(const struct spec_reader *r, struct kap_task_test_case *c, const char *where,
                                  const json_t *json, struct kap_error *err)
{
    struct kap_str file = { 0 }, recording = { 0 }, database = { 0 }, policy = { 0 };
    KAP_TRY(get_text(json, where, "data", &c->data, err));
    KAP_TRY(get_text(json, where, "file", &file, err));
    KAP_TRY(get_text(json, where, "recording", &recording, err));
    KAP_TRY(get_text(json, where, "database", &database, err));
    KAP_TRY(get_text(json, where, "retention-policy", &policy, err));
    if ((c->data.n > 0) + (file.n > 0) + (recording.n > 0) > 1)
        return kap_fail(err, KAP_EINVAL, "%s: give one of data, file and recording", where);
    if (file.n)
        KAP_TRY(read_text(r, kap_data_read_file, resolve_path(r, r->path, file), &c->data, err));
    if (recording.n)
        c->recording = resolve_path(r, r->path, recording);
    if (database.n)
        c->db = kap_arena_printf(r->spec->arena, "%.*s", KAP_STR_ARG(database));
    if (policy.n)
        c->rp = kap_arena_printf(r->spec->arena, "%.*s", KAP_STR_ARG(policy));
    return KAP_OK;
}

static enum kap_status read_case(const struct spec_reader *r, struct kap_task_test_case *c, size_t index,
                                 const json_t *json, struct kap_error *err)
{
    static const char *const keys[] = {
        "name",      "start",   "data",    "file",        "recording", "database", "retention-policy",
        "precision", "advance", "answers", "alerts-with", "expect"
    };
    const char *where = kap_arena_printf(r->spec->arena, "%s: case %zu", r->path, index + 1);
    struct kap_str start = { 0 }, precision = KAP_STR("n");
    c->name = kap_str(kap_arena_printf(r->spec->arena, "case %zu", index + 1));
    if (!json_is_object(json))
        return kap_fail(err, KAP_EINVAL, "%s must have keys", where);
    KAP_TRY(check_keys(json, where, keys, KAP_COUNT(keys), err));
    KAP_TRY(get_text(json, where, "name", &c->name, err));
    KAP_TRY(get_text(json, where, "start", &start, err));
    KAP_TRY(get_text(json, where, "precision", &precision, err));
    KAP_TRY(get_duration(json, where, "advance", &c->advance_ns, err));
    KAP_TRY(read_input(r, c, where, json, err));
    KAP_TRY(read_alerts_with(c, where, json_object_get(json, "alerts-with"), err));
    c->unit_ns = kap_line_precision(precision);
    if (c->unit_ns == 0)
        return kap_fail(err, KAP_EINVAL, "%s: precision must be n, u, ms, s, m or h", where);
    c->start_ns = DEFAULT_START_NS;
    c->has_start = start.n > 0;
    if (c->has_start && kap_time_parse_rfc3339(start, &c->start_ns, err) != KAP_OK)
        return kap_wrap(err, "%s: start", where);
    c->answers = json_object_get(json, "answers");
    return read_expect(c, where, json_object_get(json, "expect"), err);
}

/* --- The task under test --- */

/* The definition of the task under test. */
struct task {
    /* The text of the script, "stream" or "batch" if the file says so, and the first "DB.RP" if it lists any. */
    struct kap_str script, type, dbrp;
    /* The file that contains the script, for error messages. */
    const char *script_path;
    struct kap_tick_vars vars;
};

/* Reads the task's vars from `v`, which is either the vars themselves or the path of a file with them, relative to
 * `file`. */
static enum kap_status read_vars(const struct spec_reader *r, const char *file, const json_t *v, struct task *t,
                                 struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_t *tree = NULL;
    if (v == NULL || json_is_null(v))
        return KAP_OK;
    const char *path = json_is_string(v) ? resolve_path(r, file, kap_str(json_string_value(v))) : file;
    if (json_is_string(v))
        KAP_TRY(read_yaml(path, &text, &tree, err));
    json_auto_t *vars = json_deep_copy(tree ? tree : v);
    enum kap_status st = kap_references_resolve(vars, NULL, err);
    if (st == KAP_OK)
        st = kap_tick_vars_from_json(vars, &t->vars, err);
    json_decref(tree);
    if (st != KAP_OK)
        (void)kap_wrap(err, "%s: vars", path);
    return st;
}

static enum kap_status load_script(const struct spec_reader *r, const char *path, struct task *t, struct kap_error *err)
{
    t->script_path = path;
    return read_text(r, kap_text_read_file, path, &t->script, err);
}

/* Sets t->dbrp to the first element of a list as "DB.RP". An element is such a string or {db: .., rp: ..}. An empty
 * list changes nothing. */
static void read_first_dbrp(const struct spec_reader *r, const json_t *list, struct task *t)
{
    const json_t *first = json_array_get(list, 0);
    const char *db = json_string_value(json_object_get(first, "db")),
               *rp = json_string_value(json_object_get(first, "rp"));
    if (json_is_string(first))
        t->dbrp = kap_str(json_string_value(first));
    else if (db && rp)
        t->dbrp = kap_str(kap_arena_printf(r->spec->arena, "%s.%s", db, rp));
}

/* Reads a task definition in the format of the server's load directory. Its template, if it has one, is
 * ../templates/ID.tick. */
static enum kap_status read_task_file(const struct spec_reader *r, const char *path, struct task *t,
                                      struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_t *tree;
    KAP_TRY(read_yaml(path, &text, &tree, err));
    struct kap_str template = { 0 }, script = { 0 };
    enum kap_status st = get_text(tree, path, "template-id", &template, err);
    if (st == KAP_OK)
        st = get_text(tree, path, "script", &script, err);
    if (st == KAP_OK && template.n) {
        const struct kap_str name = kap_str(
            kap_arena_printf(r->spec->arena, "../templates/%.*s.tick", KAP_STR_ARG(template)));
        st = load_script(r, resolve_path(r, path, name), t, err);
    } else if (st == KAP_OK) {
        t->script_path = path;
        t->script = kap_arena_str(r->spec->arena, script);
    }
    read_first_dbrp(r, json_object_get(tree, "dbrps"), t);
    t->dbrp = kap_arena_str(r->spec->arena, t->dbrp);
    if (st == KAP_OK)
        st = read_vars(r, path, json_object_get(tree, "vars"), t, err);
    json_decref(tree);
    return st;
}

/* Reads the task from the test file's `script` or `task`. The `dbrps` and `vars` of the test file override those of a
 * task definition. */
static enum kap_status read_task(const struct spec_reader *r, struct task *t, struct kap_error *err)
{
    const json_t *tree = r->spec->tree;
    struct kap_str script = { 0 }, task = { 0 };
    KAP_TRY(get_text(tree, r->path, "script", &script, err));
    KAP_TRY(get_text(tree, r->path, "task", &task, err));
    KAP_TRY(get_text(tree, r->path, "type", &t->type, err));
    if ((script.n > 0) + (task.n > 0) != 1)
        return kap_fail(err, KAP_EINVAL, "%s: give one of script and task", r->path);
    if (task.n)
        KAP_TRY(read_task_file(r, resolve_path(r, r->path, task), t, err));
    else
        KAP_TRY(load_script(r, resolve_path(r, r->path, script), t, err));
    read_first_dbrp(r, json_object_get(tree, "dbrps"), t);
    if (t->vars.n && json_object_get(tree, "vars"))
        kap_tick_vars_done(&t->vars);
    return read_vars(r, r->path, json_object_get(tree, "vars"), t, err);
}

/* Evaluates the parsed script into the graph of the spec. On an error, appends the offending line to r->out. */
static enum kap_status evaluate_script(const struct spec_reader *r, const struct task *t,
                                       struct kap_tick_script *script, struct kap_error *err)
{
    const struct kap_tick_options o = {
        .registry = r->registry,
        .type = kap_str_is(t->type, "stream")  ? KAP_TASK_STREAM
                : kap_str_is(t->type, "batch") ? KAP_TASK_BATCH
                                               : KAP_TASK_INVALID,
        .vars = &t->vars,
    };
    struct kap_tick_hint hint = { 0 };
    const enum kap_status st = kap_tick_eval(script, &o, &r->spec->graph, NULL, &hint, err);
    if (st != KAP_OK) {
        (void)kap_tick_error_excerpt(r->out, t->script, err->msg, &hint);
        if (hint.text[0]) {
            const struct kap_error why = *err;
            (void)kap_fail(err, st, "%s; %s", why.msg, hint.text);
        }
        kap_wrap(err, "%s", t->script_path);
    }
    return st;
}

/* Sets the database and retention policy of the cases that name none. They are the first of the task's `dbrps`, else
 * the first that the script declares, else telegraf.autogen. */
static void set_default_dbrp(const struct spec_reader *r, const struct task *t, const struct kap_tick_script *script)
{
    const struct kap_dbrp *dbrps;
    const char *db = "telegraf", *rp = "autogen";
    const char *dot = t->dbrp.n ? memchr(t->dbrp.p, '.', t->dbrp.n) : NULL;
    if (dot) {
        db = kap_arena_printf(r->spec->arena, "%.*s", (int)(dot - t->dbrp.p), t->dbrp.p);
        rp = kap_arena_printf(r->spec->arena, "%.*s", (int)(t->dbrp.p + t->dbrp.n - dot - 1), dot + 1);
    } else if (kap_tick_dbrps(script, &dbrps) > 0) {
        db = kap_arena_printf(r->spec->arena, "%.*s", KAP_STR_ARG(dbrps[0].db));
        rp = kap_arena_printf(r->spec->arena, "%.*s", KAP_STR_ARG(dbrps[0].rp));
    }
    for (size_t i = 0; i < r->spec->ncases; i++) {
        if (!r->spec->cases[i].db)
            r->spec->cases[i].db = db;
        if (!r->spec->cases[i].rp)
            r->spec->cases[i].rp = rp;
    }
}

static enum kap_status compile_task(const struct spec_reader *r, struct kap_error *err)
{
    struct task t = { 0 };
    struct kap_tick_script *script;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    enum kap_status st = read_task(r, &t, err);
    if (st == KAP_OK) {
        kap_buf_add(&text, t.script);
        st = kap_references_resolve_script(&text, NULL, err);
    }
    if (st == KAP_OK) {
        t.script = kap_buf_str(&text);
        st = kap_tick_parse(t.script, &script, err);
        if (st == KAP_OK) {
            set_default_dbrp(r, &t, script);
            st = evaluate_script(r, &t, script, err);
            kap_tick_script_free(script);
        } else {
            (void)kap_tick_error_excerpt(r->out, t.script, err->msg, NULL);
            kap_wrap(err, "%s", t.script_path);
        }
    }
    kap_tick_vars_done(&t.vars);
    return st;
}

static enum kap_status read_test_file(const struct spec_reader *r, struct kap_error *err)
{
    static const char *const keys[] = { "script", "task", "type", "dbrps", "vars", "cases" };
    struct kap_task_test_spec *s = r->spec;
    KAP_TRY(read_yaml(r->path, &s->text, &s->tree, err));
    if (!json_is_object(s->tree))
        return kap_fail(err, KAP_EINVAL, "%s: the file must have keys: script and cases", r->path);
    KAP_TRY(check_keys(s->tree, r->path, keys, KAP_COUNT(keys), err));
    const json_t *cases = json_object_get(s->tree, "cases");
    if (!json_is_array(cases) || json_array_size(cases) == 0)
        return kap_fail(err, KAP_EINVAL, "%s: cases must be a list of at least one", r->path);
    s->cases = KAP_ARRAY(struct kap_task_test_case, json_array_size(cases));
    for (size_t i = 0; i < json_array_size(cases); i++) {
        s->ncases++;
        KAP_TRY(read_case(r, &s->cases[i], i, json_array_get(cases, i), err));
    }
    return compile_task(r, err);
}

enum kap_status kap_task_test_spec_read(const char *path, const struct kap_registry *registry,
                                        struct kap_task_test_spec *ret, struct kap_buf *out, struct kap_error *err)
{
    *ret = (struct kap_task_test_spec){ .arena = kap_arena_new() };
    const struct spec_reader r = { ret, registry, path, out };
    const enum kap_status st = read_test_file(&r, err);
    if (st != KAP_OK)
        kap_task_test_spec_done(ret);
    return st;
}

void kap_task_test_spec_done(struct kap_task_test_spec *s)
{
    for (size_t i = 0; i < s->ncases; i++)
        kap_free(s->cases[i].expect);
    kap_free(s->cases);
    kap_graph_unref(s->graph);
    json_decref(s->tree);
    kap_buf_done(&s->text);
    kap_arena_free(s->arena);
    *s = (struct kap_task_test_spec){ 0 };
}
