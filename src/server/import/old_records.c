/* Converts the records of Kapacitor 1.x (old_records.h). Each record is first decoded to a JSON tree, usually called
 * `from`. Capitalised keys are the names of Go struct fields, and numbers such as the status are Go enum values. The
 * gob encoding omits zero values, so every field needs a default. */
#include "server/import/old_records.h"

#include "alerts/notify/spec.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "server/import/gob.h"
#include "config/definitions/users.h"

/* --- helpers --- */

/* Returns a new reference to the field `name`, or `otherwise` if it is missing or null. Takes over `otherwise` in both
 * cases. */
static json_t *get_field(const json_t *from, const char *name, json_t *otherwise)
{
    json_t *v = json_object_get(from, name);
    if (v == NULL || json_is_null(v))
        return otherwise;
    json_decref(otherwise);
    return json_incref(v);
}

/* Returns a new reference to a string field, or "" if it is missing. */
static json_t *get_text(const json_t *from, const char *name)
{
    return get_field(from, name, json_string(""));
}

/* Returns a new reference to a time field. A missing time or one before 1678, such as Go's zero time, becomes 0, which
 * means "never". */
static json_t *get_time(const json_t *from, const char *name)
{
    return get_field(from, name, json_integer(0));
}

/* Returns a copy of a string field in `arena`. */
static struct kap_str copy_text(const json_t *from, const char *name, struct kap_arena *arena)
{
    return kap_arena_str(arena, kap_json_get_str(from, name));
}

/* Appends `tree` as text, and releases it. The text is parsed once more as a check, because its readers need UTF-8
 * without NUL. */
static enum kap_status write_json(json_t *tree, struct kap_buf *out, struct kap_error *err)
{
    char *json = json_dumps(tree, JSON_COMPACT);
    json_t *again = json ? json_loads(json, 0, NULL) : NULL;
    json_decref(tree);
    if (again)
        kap_buf_adds(out, json);
    free(json);
    json_decref(again);
    return again ? KAP_OK : kap_fail(err, KAP_EINVAL, "holds text that is not UTF-8");
}

/* Decodes a gob record that must be a struct. The caller owns *ret. */
static enum kap_status read_gob(struct kap_str record, json_t **ret, struct kap_error *err)
{
    KAP_TRY(kap_gob_read(record, ret, err));
    if (json_is_object(*ret))
        return KAP_OK;
    json_decref(*ret);
    return kap_fail(err, KAP_EINVAL, "is damaged: no struct");
}

/* --- tasks and templates --- */

/* The types of template variables, as Kapacitor 1.x numbers them. */
enum { VAR_UNKNOWN, VAR_BOOL, VAR_INT, VAR_FLOAT, VAR_STRING, VAR_REGEX, VAR_DURATION, VAR_LAMBDA, VAR_LIST, VAR_STAR };

static json_t *convert_var(const json_t *from, int depth);

/* Returns the value of a variable, which the old struct has in a separate field for each type. `depth` limits nested
 * lists. */
static json_t *convert_var_value(const json_t *from, int64_t type, int depth)
{
    json_t *list;
    switch (type) {
    case VAR_BOOL: return get_field(from, "BoolValue", json_false());
    case VAR_INT: return get_field(from, "IntValue", json_integer(0));
    case VAR_FLOAT: return get_field(from, "FloatValue", json_real(0));
    case VAR_STRING: return get_text(from, "StringValue");
    case VAR_REGEX: return get_text(from, "RegexValue");
    case VAR_DURATION: return get_field(from, "DurationValue", json_integer(0));
    case VAR_LAMBDA: return get_text(from, "LambdaValue");
    case VAR_LIST:
        list = json_array();
        for (size_t i = 0; depth < 8 && i < json_array_size(json_object_get(from, "ListValue")); i++)
            json_array_append_new(list, convert_var(json_array_get(json_object_get(from, "ListValue"), i), depth + 1));
        return list;
    default: return json_null();
    }
}

/* Converts one variable to {"type", "value", "description"}. */
static json_t *convert_var(const json_t *from, int depth)
{
    static const char *const types[] = { "unknown", "bool",     "int",    "float", "string",
                                         "regex",   "duration", "lambda", "list",  "star" };
    const int64_t type = kap_json_get_int(from, "Type");
    json_t *to = json_object();
    json_object_set_new(to, "type", json_string(type > 0 && type <= VAR_STAR ? types[type] : types[0]));
    json_object_set_new(to, "value", convert_var_value(from, type, depth));
    json_object_set_new(to, "description", get_text(from, "Description"));
    return to;
}

static json_t *convert_vars(const json_t *from)
{
    json_t *to = json_object(), *v;
    const char *name;
    json_object_foreach(json_object_get(from, "Vars"), name, v) json_object_set_new(to, name, convert_var(v, 0));
    return to;
}

static json_t *convert_dbrps(const json_t *from)
{
    json_t *to = json_array();
    const json_t *list = json_object_get(from, "DBRPs");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        json_array_append_new(
            to, json_pack("{s:o, s:o}", "db", get_text(one, "Database"), "rp", get_text(one, "RetentionPolicy")));
    }
    return to;
}

/* Converts a task or a template, and appends its JSON. */
static enum kap_status convert_definition(struct kap_str record, bool is_task, struct kap_buf *out,
                                          struct kap_error *err)
{
    json_t *from;
    KAP_TRY(read_gob(record, &from, err));
    const bool enabled = is_task && kap_json_get_int(from, "Status") == 1;
    json_t *last = get_time(from, "LastEnabled"), *to = json_object();
    json_object_set_new(to, "id", get_text(from, "ID"));
    json_object_set_new(to, "template-id", get_text(from, "TemplateID"));
    json_object_set_new(to, "type", json_string(kap_json_get_int(from, "Type") == 1 ? "batch" : "stream"));
    json_object_set_new(to, "dbrps", convert_dbrps(from));
    json_object_set_new(to, "script", get_text(from, "TICKscript"));
    json_object_set_new(to, "vars", convert_vars(from));
    json_object_set_new(to, "status", json_string(enabled ? "enabled" : "disabled"));
    json_object_set_new(to, "created", get_time(from, "Created"));
    json_object_set_new(to, "modified", get_time(from, "Modified"));
    json_object_set(to, "last-enabled", last);
    json_object_set_new(to, "run", json_integer(enabled ? json_integer_value(last) : 0));
    json_decref(last);
    json_decref(from);
    return write_json(to, out, err);
}

enum kap_status kap_old_convert_task(struct kap_str record, struct kap_buf *out, struct kap_error *err)
{
    return convert_definition(record, true, out, err);
}

enum kap_status kap_old_convert_template(struct kap_str record, struct kap_buf *out, struct kap_error *err)
{
    return convert_definition(record, false, out, err);
}

/* --- users: privileges on paths become permissions --- */

/* Returns the permissions that correspond to a privilege on the resource `path`. */
static unsigned convert_privilege(const char *path)
{
    static const struct {
        const char *path;
        unsigned permission;
    } known[] = { { "/", KAP_PERMIT_ALL },
                  { "/api", KAP_PERMIT_ALL },
                  { "/api/config", KAP_PERMIT_CONFIG },
                  { "/api/write", KAP_PERMIT_WRITE },
                  { "/database", KAP_PERMIT_WRITE },
                  { "/api/ping", KAP_PERMIT_NONE } };
    for (size_t i = 0; i < KAP_COUNT(known); i++)
        if (strcmp(path, known[i].path) == 0)
            return known[i].permission;
    return strncmp(path, "/api/", 5) == 0 ? KAP_PERMIT_API : KAP_PERMIT_NONE;
}

enum kap_status kap_old_convert_user(struct kap_str record, struct kap_buf *out, struct kap_error *err)
{
    json_t *from, *v;
    const char *path;
    unsigned permissions = KAP_PERMIT_NONE;
    KAP_TRY(read_gob(record, &from, err));
    json_object_foreach(json_object_get(from, "Privileges"), path, v)
    {
        if (json_array_size(v) > 0)
            permissions |= convert_privilege(path);
    }
    json_t *to = json_pack("{s:o, s:i, s:o}", "admin", get_field(from, "Admin", json_false()), "permissions",
                           (int)permissions, "hash", get_text(from, "Hash"));
    json_decref(from);
    return write_json(to, out, err);
}

/* --- recordings and replays --- */

/* Converts the status of a recording or replay. One that was still running counts as failed. */
static enum kap_run_status convert_run_status(const json_t *from)
{
    /* The old values are 0 for failed, 1 for running and 2 for finished. */
    const int64_t status = kap_json_get_int(from, "Status");
    return status == 2 ? KAP_RUN_FINISHED : KAP_RUN_FAILED;
}

enum kap_status kap_old_convert_recording(struct kap_str record, struct kap_arena *arena, struct kap_recording *ret,
                                          struct kap_error *err)
{
    json_t *from;
    KAP_TRY(read_gob(record, &from, err));
    *ret = (struct kap_recording){ .id = copy_text(from, "ID", arena),
                                   .error = copy_text(from, "Error", arena),
                                   .type = kap_json_get_int(from, "Type") == 1 ? KAP_TASK_BATCH : KAP_TASK_STREAM,
                                   .size_bytes = kap_json_get_int(from, "Size"),
                                   .date_ns = kap_json_get_int(from, "Date"),
                                   .status = convert_run_status(from) };
    json_decref(from);
    return KAP_OK;
}

enum kap_status kap_old_convert_replay(struct kap_str record, struct kap_arena *arena, struct kap_replay *ret,
                                       struct kap_error *err)
{
    json_t *from;
    KAP_TRY(read_gob(record, &from, err));
    const json_t *stats = json_object_get(from, "ExecutionStats");
    *ret = (struct kap_replay){ .id = copy_text(from, "ID", arena),
                                .recording = copy_text(from, "RecordingID", arena),
                                .task = copy_text(from, "TaskID", arena),
                                .error = copy_text(from, "Error", arena),
                                .stats = KAP_STR(""),
                                .recording_time = json_is_true(json_object_get(from, "RecordingTime")),
                                .real_clock = kap_json_get_int(from, "Clock") == 1,
                                .date_ns = kap_json_get_int(from, "Date"),
                                .status = convert_run_status(from) };
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    if (json_object_size(stats) > 0 &&
        write_json(json_pack("{s:o, s:o}", "task-stats", get_field(stats, "TaskStats", json_object()), "node-stats",
                             get_field(stats, "NodeStats", json_object())),
                   &json, NULL) == KAP_OK)
        ret->stats = kap_arena_str(arena, kap_buf_str(&json));
    json_decref(from);
    return KAP_OK;
}

/* --- records that are stored as JSON --- */

enum kap_status kap_old_unwrap_value(struct kap_str record, json_t **ret, struct kap_error *err)
{
    json_t *outer = json_loadb(record.p, record.n, 0, NULL);
    *ret = json_incref(json_object_get(outer, "value"));
    json_decref(outer);
    if (json_is_object(*ret))
        return KAP_OK;
    json_decref(*ret);
    return kap_fail(err, KAP_EINVAL, "is damaged: no JSON of a known form");
}

enum kap_status kap_old_convert_handler(struct kap_str record, struct kap_buf *out, struct kap_error *err)
{
    json_t *value;
    struct kap_handler_spec spec;
    KAP_TRY(kap_old_unwrap_value(record, &value, err));
    enum kap_status st = kap_handler_spec_read(value, NULL, &spec, err);
    if (st == KAP_OK) {
        struct kap_json j;
        st = kap_handler_spec_check(&spec, err);
        kap_json_init(&j, out, false);
        if (st == KAP_OK)
            kap_handler_spec_json(&spec, &j);
        kap_handler_spec_done(&spec);
    }
    json_decref(value);
    return st;
}

enum kap_status kap_old_convert_override(struct kap_str record, struct kap_buf *out, struct kap_error *err)
{
    json_t *value;
    KAP_TRY(kap_old_unwrap_value(record, &value, err));
    json_t *to = json_object();
    if (json_is_true(json_object_get(value, "create")))
        json_object_set_new(to, "create", json_true());
    json_object_set_new(to, "options", get_field(value, "options", json_object()));
    json_decref(value);
    return write_json(to, out, err);
}

/* Parses an alert level, which is stored as a name or as a number. */
static enum kap_status parse_level(const json_t *v, enum kap_level *ret, struct kap_error *err)
{
    const int64_t n = json_integer_value(v);
    *ret = (enum kap_level)n;
    if (json_is_string(v) ? kap_level_parse(kap_str(json_string_value(v)), ret) : n >= 0 && n <= KAP_LEVEL_CRITICAL)
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "has an unknown level");
}

/* Sets the task and node of an event from its topic, if that is the anonymous topic of an alert node, such as
 * "main:TASK:alert2". For a named topic both stay unknown. */
static void set_origin(struct kap_event *ev)
{
    const char *first = memchr(ev->topic.p, ':', ev->topic.n);
    const char *last = ev->topic.n ? memrchr(ev->topic.p, ':', ev->topic.n) : NULL;
    if (!kap_str_has_prefix(ev->topic, KAP_STR("main:")) || first == last)
        return;
    ev->task = kap_strn(first + 1, (size_t)(last - first - 1));
    ev->node = kap_strn(last + 1, (size_t)(ev->topic.p + ev->topic.n - last - 1));
}

enum kap_status kap_old_convert_state(struct kap_str topic, struct kap_str id, const json_t *state,
                                      struct kap_event **ret, struct kap_error *err)
{
    enum kap_level level;
    int64_t time_ns;
    const char *time = json_string_value(json_object_get(state, "time"));
    KAP_TRY(parse_level(json_object_get(state, "level"), &level, err));
    if (kap_time_parse_rfc3339(kap_str(time ? time : ""), &time_ns, NULL) != KAP_OK)
        return kap_fail(err, KAP_EINVAL, "has no time");
    struct kap_event *ev = kap_event_new();
    ev->topic = kap_arena_str(ev->arena, topic);
    ev->id = kap_arena_str(ev->arena, id);
    ev->task = ev->node = ev->run = ev->name = ev->group = ev->category = KAP_STR("");
    set_origin(ev);
    ev->time_ns = time_ns;
    ev->level = ev->previous = level;
    ev->duration_ns = kap_json_get_int(state, "duration");
    ev->message = copy_text(state, "message", ev->arena);
    ev->details = copy_text(state, "details", ev->arena);
    *ret = ev;
    return KAP_OK;
}
