/* Implements struct kap_definition, a task or template, with the JSON in which it is stored. Also parses the JSON of
 * the API requests that create and update definitions. internal.h declares the functions. */
#include "tasks/internal.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "stream/nodes/alert/alert_outline.h"

/* The "file" of a request is cut to this length. */
enum { FILE_BYTES = 1024 };

/* Creates an empty definition inside `arena`, and makes it the owner of the arena. */
static struct kap_definition *new_definition(struct kap_arena *arena)
{
    struct kap_definition *d = KAP_ARENA_NEW(arena, struct kap_definition);
    d->refs = 1;
    d->arena = arena;
    d->id = d->template_id = d->script = d->versions = d->file = KAP_STR("");
    d->type = KAP_TASK_INVALID;
    return d;
}

struct kap_definition *kap_definition_new(void)
{
    return new_definition(kap_arena_new());
}

void kap_definition_begin_run(struct kap_definition *d, int64_t run_ns)
{
    d->run_ns = run_ns;
    d->is_spread = d->type == KAP_TASK_BATCH;
}

struct kap_definition *kap_definition_ref(struct kap_definition *d)
{
    d->refs++;
    return d;
}

void kap_definition_unref(struct kap_definition *d)
{
    if (d == NULL || --d->refs > 0)
        return;
    kap_tick_vars_done(&d->vars);
    kap_task_outline_free(d->outline);
    kap_arena_free(d->arena); /* This frees the definition too. */
}

void kap_definition_set_dbrps(struct kap_definition *d, const struct kap_dbrp *v, size_t n)
{
    d->dbrps = KAP_ARENA_ARRAY(d->arena, struct kap_dbrp, n);
    d->ndbrps = n;
    for (size_t i = 0; i < n; i++)
        d->dbrps[i] = (struct kap_dbrp){ kap_arena_str(d->arena, v[i].db), kap_arena_str(d->arena, v[i].rp) };
}

/* Copies variables by writing them as JSON and parsing that. */
static void copy_vars(const struct kap_tick_vars *from, struct kap_tick_vars *to)
{
    if (from->n == 0)
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_tick_vars_json(&j, from, false);
    kap_tick_vars_parse(kap_buf_str(&b), to, NULL);
}

/* The arena is sized to hold everything but the variables in one piece, because there may be thousands of
 * definitions. */
struct kap_definition *kap_definition_copy(const struct kap_definition *d)
{
    size_t bytes = sizeof *d + d->ndbrps * sizeof *d->dbrps + d->id.n + d->template_id.n + d->script.n + d->versions.n +
                   d->file.n + 32;
    for (size_t i = 0; i < d->ndbrps; i++)
        bytes += d->dbrps[i].db.n + d->dbrps[i].rp.n + 2;
    struct kap_definition *copy = new_definition(kap_arena_new_for(bytes));
    kap_definition_set_dbrps(copy, d->dbrps, d->ndbrps);
    copy->id = kap_arena_str(copy->arena, d->id);
    copy->template_id = kap_arena_str(copy->arena, d->template_id);
    copy->script = kap_arena_str(copy->arena, d->script);
    copy->versions = kap_arena_str(copy->arena, d->versions);
    copy->file = kap_arena_str(copy->arena, d->file);
    copy->type = d->type;
    copy_vars(&d->vars, &copy->vars);
    copy->enabled = d->enabled;
    copy->created_ns = d->created_ns;
    copy->modified_ns = d->modified_ns;
    copy->last_enabled_ns = d->last_enabled_ns;
    copy->run_ns = d->run_ns;
    copy->is_spread = d->is_spread;
    copy->reloading = d->reloading;
    return copy;
}

/* --- The stored JSON --- */

static const char *type_name(enum kap_task_type type)
{
    return type == KAP_TASK_BATCH ? "batch" : type == KAP_TASK_STREAM ? "stream" : "invalid";
}

void kap_definition_write_rule(const struct kap_definition *d, struct kap_json *j)
{
    kap_json_member_str(j, "template-id", d->template_id);
    kap_json_member_cstr(j, "type", type_name(d->type));
    kap_json_member_array(j, "dbrps");
    for (size_t i = 0; i < d->ndbrps; i++) {
        kap_json_object(j);
        kap_json_member_str(j, "db", d->dbrps[i].db);
        kap_json_member_str(j, "rp", d->dbrps[i].rp);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
    kap_json_member_str(j, "script", d->script);
    kap_json_key(j, "vars");
    kap_tick_vars_json(j, &d->vars, false);
}

void kap_definition_encode(const struct kap_definition *d, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_str(&j, "id", d->id);
    kap_definition_write_rule(d, &j);
    kap_json_member_cstr(&j, "status", d->enabled ? "enabled" : "disabled");
    const struct {
        const char *name;
        int64_t ns;
    } times[] = {
        { "created", d->created_ns },
        { "modified", d->modified_ns },
        { "last-enabled", d->last_enabled_ns },
        { "run", d->run_ns },
    };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        kap_json_member_i64(&j, times[i].name, times[i].ns);
    if (d->is_spread)
        kap_json_member_bool(&j, "spread", true);
    if (d->reloading)
        kap_json_member_bool(&j, "reloading", true);
    /* Without this key, a member of 0.7.0 would take from().quiet() for rare(), and report no lack of data. */
    kap_json_member_bool(&j, "plain-quiet", true);
    if (d->file.n)
        kap_json_member_str(&j, "file", d->file);
    if (d->versions.n)
        kap_json_member_str(&j, "versions", d->versions);
    kap_json_object_end(&j);
}

static void decode_dbrps(struct kap_definition *d, const json_t *list)
{
    const size_t n = json_array_size(list);
    struct kap_dbrp *v = KAP_ARRAY(struct kap_dbrp, n + 1);
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_array_get(list, i);
        v[i] = (struct kap_dbrp){ kap_json_get_str(item, "db"), kap_json_get_str(item, "rp") };
    }
    kap_definition_set_dbrps(d, v, n);
    kap_free(v);
}

enum kap_status kap_definition_decode(struct kap_str id, struct kap_str text, struct kap_definition **ret,
                                      struct kap_error *err)
{
    json_t *json = json_loadb(text.p, text.n, 0, NULL);
    if (!json_is_object(json)) {
        json_decref(json);
        return kap_fail(err, KAP_EINVAL, "the stored definition of '%.*s' is damaged", KAP_STR_ARG(id));
    }
    struct kap_definition *d = kap_definition_new();
    d->id = kap_arena_str(d->arena, id);
    d->template_id = kap_arena_str(d->arena, kap_json_get_str(json, "template-id"));
    d->script = kap_arena_str(d->arena, kap_json_get_str(json, "script"));
    d->versions = kap_arena_str(d->arena, kap_json_get_str(json, "versions"));
    d->file = kap_arena_str(d->arena, kap_json_get_str(json, "file"));
    const struct kap_str type = kap_json_get_str(json, "type");
    d->type = kap_str_is(type, "batch")    ? KAP_TASK_BATCH
              : kap_str_is(type, "stream") ? KAP_TASK_STREAM
                                           : KAP_TASK_INVALID;
    decode_dbrps(d, json_object_get(json, "dbrps"));
    d->enabled = kap_str_is(kap_json_get_str(json, "status"), "enabled");
    d->created_ns = kap_json_get_int(json, "created");
    d->modified_ns = kap_json_get_int(json, "modified");
    d->last_enabled_ns = kap_json_get_int(json, "last-enabled");
    d->run_ns = kap_json_get_int(json, "run");
    d->is_spread = json_is_true(json_object_get(json, "spread"));
    d->reloading = json_is_true(json_object_get(json, "reloading"));
    const enum kap_status st = kap_tick_vars_from_json(json_object_get(json, "vars"), &d->vars, err);
    json_decref(json);
    if (st != KAP_OK) {
        kap_definition_unref(d);
        return kap_wrap(err, "the stored definition of '%.*s'", KAP_STR_ARG(id));
    }
    *ret = d;
    return KAP_OK;
}

/* --- Parsing requests --- */

/* Reads an optional string. Returns false if the value has another type. */
static bool read_optional_str(const json_t *json, const char *name, struct kap_str *ret)
{
    const json_t *v = json_object_get(json, name);
    *ret = kap_json_get_str(json, name);
    return v == NULL || json_is_null(v) || json_is_string(v);
}

/* Reads an optional positive integer, or 0 if it is missing. Returns false for any other value. */
static bool read_optional_number(const json_t *json, const char *name, int64_t *ret)
{
    const json_t *v = json_object_get(json, name);
    *ret = kap_json_get_int(json, name);
    return v == NULL || json_is_null(v) || *ret > 0;
}

/* Reads the optional list of databases and retention policies. Returns false if it is malformed. */
static bool read_dbrps(struct kap_task_request *rq, const json_t *list)
{
    if (list == NULL || json_is_null(list))
        return true;
    if (!json_is_array(list))
        return false;
    rq->ndbrps = json_array_size(list);
    rq->dbrps = KAP_ARRAY(struct kap_dbrp, rq->ndbrps + 1);
    for (size_t i = 0; i < rq->ndbrps; i++) {
        const json_t *item = json_array_get(list, i);
        if (!json_is_object(item) || !read_optional_str(item, "db", &rq->dbrps[i].db) ||
            !read_optional_str(item, "rp", &rq->dbrps[i].rp))
            return false;
    }
    return true;
}

/* Fills the request from its JSON. Returns false if anything is malformed. */
static bool read_request(struct kap_task_request *rq, json_t *json)
{
    static const char *const members[] = { "id",    "template-id", "script", "type", "status",
                                           "dbrps", "vars",        "reload", "db",   "rp" };
    struct kap_str type, status;
    kap_json_name_members(json, members, KAP_COUNT(members));
    for (size_t i = 0; i < json_array_size(json_object_get(json, "dbrps")); i++)
        kap_json_name_members(json_array_get(json_object_get(json, "dbrps"), i), members, KAP_COUNT(members));
    if (!read_optional_str(json, "id", &rq->id) || !read_optional_str(json, "template-id", &rq->template_id) ||
        !read_optional_str(json, "script", &rq->script) || !read_optional_str(json, "type", &type) ||
        !read_optional_str(json, "status", &status) || !read_dbrps(rq, json_object_get(json, "dbrps")))
        return false;
    rq->type = kap_str_is(type, "stream")  ? KAP_TASK_STREAM
               : kap_str_is(type, "batch") ? KAP_TASK_BATCH
                                           : KAP_TASK_INVALID;
    rq->status = kap_str_is(status, "enabled")    ? KAP_STATUS_ENABLED
                 : kap_str_is(status, "disabled") ? KAP_STATUS_DISABLED
                                                  : KAP_STATUS_NOT_GIVEN;
    if (!read_optional_str(json, "note", &rq->note) || !read_optional_str(json, "by", &rq->by) ||
        !read_optional_number(json, "if-version", &rq->if_version) ||
        !read_optional_number(json, "restore-version", &rq->restore_version))
        return false;
    if ((type.n > 0 && rq->type == KAP_TASK_INVALID) || (status.n > 0 && rq->status == KAP_STATUS_NOT_GIVEN))
        return false;
    const enum kap_status st = kap_tick_vars_from_json(json_object_get(json, "vars"), &rq->vars, &rq->vars_error);
    rq->has_bad_vars = st == KAP_ESTATE;
    if (st != KAP_OK && !rq->has_bad_vars)
        return false;
    rq->has_vars = rq->vars.n > 0 || rq->has_bad_vars;
    rq->has_file = json_is_string(json_object_get(json, "file"));
    rq->file = kap_utf8_cut(kap_str(kap_json_get_cstr(json, "file")), FILE_BYTES);
    rq->reload = json_is_true(json_object_get(json, "reload"));
    rq->replaces = json_is_true(json_object_get(json, "replace"));
    return true;
}

enum kap_status kap_task_request_parse(struct kap_str body, struct kap_task_request *ret, struct kap_error *err)
{
    *ret = (struct kap_task_request){ .type = KAP_TASK_INVALID };
    ret->json = json_loadb(body.p, body.n, JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    const bool usable = json_is_object(ret->json) || json_is_null(ret->json);
    if (usable && read_request(ret, ret->json))
        return KAP_OK;
    if (ret->vars_error.status == KAP_ELIMIT)
        (void)kap_fail(err, KAP_EINVAL, "invalid vars: %s", ret->vars_error.msg);
    else
        (void)kap_fail(err, KAP_EINVAL, "invalid JSON");
    kap_task_request_done(ret);
    return KAP_EINVAL;
}

void kap_task_request_done(struct kap_task_request *rq)
{
    kap_tick_vars_done(&rq->vars);
    kap_free(rq->dbrps);
    json_decref(rq->json);
    *rq = (struct kap_task_request){ 0 };
}
