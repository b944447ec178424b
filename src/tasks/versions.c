/* Keeps the version history of a task: who changed its rule, when and why. The rule is the task's template ID, type,
 * databases, script and variables. A version is a JSON object:
 *
 *     {"version": 7, "time": NS, "user": "ann", "program": "", "note": "..", "rule": {"script": .., "vars": .., ..}}
 *
 * The history is part of the task's definition, so every member has it. It is stored as "versions": "FORMAT SIZE TEXT".
 * TEXT is the JSON array of SIZE bytes, compressed with zlib and encoded in base64. Its last element is the present
 * rule. A history in a later format is left as it is.
 *
 * If two members change a task at the same time, the member whose change is replaced adds its version to the winner's
 * history. internal.h and task.h declare the functions. */
#include "tasks/internal.h"

#include "base/encoding/base64.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"

#include <zlib.h>

#define FORMAT "1 "
/* Size limits of a note, of the name of a user or program, and of the history before and after compression. */
enum { NOTE_BYTES = 1000, NAME_BYTES = 200, ARRAY_BYTES = 4 << 20, COMPRESSED_BYTES = 128 << 10 };

/* --- The stored form --- */

/* Decodes a stored history into a JSON array, which the caller owns. An empty string gives an empty array. Returns
 * false and sets `*ret` to NULL if it has a later format or is damaged. */
static bool decode_versions(struct kap_str stored, json_t **ret)
{
    KAP_AUTO_BUF struct kap_buf compressed = { 0 };
    const size_t head = strlen(FORMAT);
    *ret = NULL;
    if (stored.n == 0)
        *ret = json_array();
    if (stored.n <= head || memcmp(stored.p, FORMAT, head) != 0)
        return *ret != NULL;
    char *end;
    uLongf size = strtoul(stored.p + head, &end, 10);
    if (*end != ' ' || size == 0 || size > ARRAY_BYTES)
        return false;
    if (!kap_base64_decode(&compressed, kap_strn(end + 1, stored.n - (size_t)(end + 1 - stored.p))))
        return false;
    KAP_AUTO_FREE char *text = kap_alloc(size);
    if (uncompress((Bytef *)text, &size, (const Bytef *)compressed.p, compressed.n) == Z_OK)
        *ret = json_loadb(text, size, JSON_ALLOW_NUL, NULL);
    if (json_is_array(*ret))
        return true;
    json_decref(*ret);
    *ret = NULL;
    return false;
}

/* Replaces the contents of `to` with the stored form of the history. Returns false if that is too large. */
static bool encode_versions(const json_t *versions, struct kap_buf *to)
{
    KAP_AUTO_FREE char *text = json_dumps(versions, JSON_COMPACT);
    const size_t n = text ? strlen(text) : 0;
    if (n == 0 || n > ARRAY_BYTES)
        return false;
    uLongf size = compressBound(n);
    KAP_AUTO_FREE char *compressed = kap_alloc(size);
    if (compress2((Bytef *)compressed, &size, (const Bytef *)text, n, Z_BEST_COMPRESSION) != Z_OK ||
        size > COMPRESSED_BYTES)
        return false;
    kap_buf_reset(to);
    kap_buf_addf(to, FORMAT "%zu ", n);
    kap_base64(to, kap_strn(compressed, size));
    return true;
}

/* Stores the history in the definition. Removes the oldest versions from the array until it fits the limits. */
static void set_versions(struct kap_definition *def, json_t *versions)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    while (json_array_size(versions) > KAP_VERSIONS_MAX)
        json_array_remove(versions, 0);
    while (json_array_size(versions) && !encode_versions(versions, &text))
        for (size_t i = (json_array_size(versions) + 3) / 4; i > 0; i--)
            json_array_remove(versions, 0);
    def->versions = kap_arena_str(def->arena, kap_buf_str(&text));
}

/* --- Adding a version --- */

/* Returns the definition's rule as a new JSON object. */
static json_t *make_rule(const struct kap_definition *def)
{
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_json_object(&j);
    kap_definition_write_rule(def, &j);
    kap_json_object_end(&j);
    return kap_json_tree_done(&j);
}

static json_t *get_latest(const json_t *versions)
{
    const size_t n = json_array_size(versions);
    return n ? json_array_get(versions, n - 1) : NULL;
}

static void set_text(json_t *version, const char *name, struct kap_str text, size_t most)
{
    const struct kap_str part = kap_utf8_cut(text, most);
    if (part.n)
        json_object_set_new(version, name, json_stringn(part.p, part.n));
}

/* Appends a version with the rule of `def`, and returns true, unless the latest version has that rule already. `rq` is
 * the request that made the change, or NULL if the author is unknown. */
static bool add_version(json_t *versions, const struct kap_definition *def, int64_t time_ns,
                        const struct kap_task_request *rq)
{
    const json_t *last = get_latest(versions);
    json_t *rule = make_rule(def);
    if (json_equal(json_object_get(last, "rule"), rule)) {
        json_decref(rule);
        return false;
    }
    json_t *version = json_object();
    json_object_set_new(version, "version", json_integer(kap_json_get_int(last, "version") + 1));
    json_object_set_new(version, "time", json_integer(KAP_MAX(time_ns, kap_json_get_int(last, "time") + 1)));
    if (rq) {
        set_text(version, "user", rq->user.n ? rq->user : rq->by, NAME_BYTES);
        set_text(version, "program", rq->program, NAME_BYTES);
        set_text(version, "note", kap_str_trim(rq->note), NOTE_BYTES);
    }
    json_object_set_new(version, "rule", rule);
    json_array_append_new(versions, version);
    return true;
}

void kap_versions_record(struct kap_tasks *t, struct kap_definition *def, const struct kap_definition *old)
{
    json_t *versions = NULL, *now = make_rule(def), *before = old ? make_rule(old) : NULL;
    if (!json_equal(now, before) && decode_versions(def->versions, &versions)) {
        /* The history lacks the old rule if the task was stored without one, as by an import. */
        if (old)
            add_version(versions, old, old->modified_ns, NULL);
        if (add_version(versions, def, kap_clock_wall(t->opt.clock), t->request))
            set_versions(def, versions);
    }
    json_decref(now);
    json_decref(before);
    json_decref(versions);
}

/* Returns the task's history with the present rule as its last version. The caller owns the array. */
static json_t *load_versions(const struct kap_definition *def)
{
    json_t *versions;
    if (!decode_versions(def->versions, &versions))
        versions = json_array();
    add_version(versions, def, def->modified_ns, NULL);
    return versions;
}

/* --- Merging concurrent changes of two members --- */

/* Returns whether the history has a version with the same time and rule. Their numbers may differ. */
static bool contains_version(const json_t *versions, const json_t *version)
{
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *v = json_array_get(versions, i);
        if (kap_json_get_int(v, "time") == kap_json_get_int(version, "time") &&
            json_equal(json_object_get(v, "rule"), json_object_get(version, "rule")))
            return true;
    }
    return false;
}

/* Inserts a copy of `version` in the order of time, but always before the last version, which is the present rule. */
static void insert_version(json_t *versions, json_t *version)
{
    size_t at = json_array_size(versions) - 1;
    while (at > 0 && kap_json_get_int(json_array_get(versions, at - 1), "time") > kap_json_get_int(version, "time"))
        at--;
    json_array_insert_new(versions, at, json_deep_copy(version));
}

/* Raises version numbers where necessary, so that they increase strictly. */
static void renumber_versions(json_t *versions)
{
    int64_t last = 0;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        json_t *v = json_array_get(versions, i);
        last = KAP_MAX(kap_json_get_int(v, "version"), last + 1);
        json_object_set_new(v, "version", json_integer(last));
    }
}

bool kap_versions_merge(struct kap_definition *def, const struct kap_definition *mine)
{
    json_t *theirs, *ours = NULL;
    bool merged = false;
    if (def->created_ns != mine->created_ns || kap_str_eq(def->versions, mine->versions) ||
        !decode_versions(def->versions, &theirs))
        return false;
    /* An imported task has no history until its rule changes. */
    if (decode_versions(mine->versions, &ours) && json_array_size(theirs) == 0) {
        merged = json_array_size(ours) > 0;
        json_array_extend(theirs, ours);
        add_version(theirs, def, def->modified_ns, NULL);
    } else {
        const json_t *first = json_array_get(theirs, 0);
        /* If their history no longer begins with version 1, older versions were dropped for space and must not
         * return. */
        const int64_t dropped_ns = kap_json_get_int(first, "version") > 1 ? kap_json_get_int(first, "time") : INT64_MIN;
        for (size_t i = 0; i < json_array_size(ours); i++) {
            json_t *version = json_array_get(ours, i);
            if (kap_json_get_int(version, "time") <= dropped_ns || contains_version(theirs, version))
                continue;
            insert_version(theirs, version);
            merged = true;
        }
    }
    if (merged) {
        renumber_versions(theirs);
        set_versions(def, theirs);
    }
    json_decref(theirs);
    json_decref(ours);
    return merged;
}

/* --- API requests --- */

/* Returns a version as a new object in the form of the API: {"version": 7, "time": "..", "user": .., "program": ..,
 * "note": ..}. With `with_rule` it also has the keys of the rule. */
static json_t *format_version(const json_t *version, bool with_rule)
{
    static const char *const texts[] = { "user", "program", "note" };
    json_t *to = json_object();
    const json_t *rule = json_object_get(version, "rule");
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    kap_time_rfc3339nano(&time, kap_json_get_int(version, "time"));
    json_object_set(to, "version", json_object_get(version, "version"));
    json_object_set_new(to, "time", json_string(time.p));
    for (size_t i = 0; i < KAP_COUNT(texts); i++) {
        json_t *text = json_object_get(version, texts[i]);
        json_object_set_new(to, texts[i], text ? json_incref(text) : json_string(""));
    }
    if (with_rule)
        json_object_update(to, (json_t *)(uintptr_t)rule);
    return to;
}

static void put_json(const json_t *response, struct kap_buf *out)
{
    KAP_AUTO_FREE char *text = json_dumps(response, JSON_INDENT(4));
    kap_buf_adds(out, text ? text : "{}");
}

/* Returns the version with this number, or NULL. */
static json_t *find_version(const json_t *versions, int64_t number)
{
    for (size_t i = json_array_size(versions); i-- > 0;)
        if (kap_json_get_int(json_array_get(versions, i), "version") == number)
            return json_array_get(versions, i);
    return NULL;
}

enum kap_status kap_versions_check(const struct kap_definition *old, const struct kap_task_request *rq,
                                   struct kap_buf *out, struct kap_error *err)
{
    if (rq->if_version == 0)
        return KAP_OK;
    json_auto_t *versions = load_versions(old);
    const json_t *last = get_latest(versions);
    const int64_t number = kap_json_get_int(last, "version");
    enum kap_status st = KAP_OK;
    if (number != rq->if_version) {
        const char *user = kap_json_get_cstr(last, "user");
        st = kap_fail(err, KAP_ESTATE, "the task was changed meanwhile%s%s: it has version %lld, not %lld",
                      *user ? " by " : "", user, (long long)number, (long long)rq->if_version);
        json_auto_t *response = json_pack("{s:s, s:o}", "error", err->msg, "newer", format_version(last, true));
        put_json(response, out);
    }
    return st;
}

static enum kap_status fail_no_version(int64_t number, struct kap_error *err)
{
    return kap_fail(err, KAP_ENOTFOUND, "the task has no version %lld, or it is not stored any more",
                    (long long)number);
}

enum kap_status kap_versions_restore(struct kap_definition *def, int64_t number, struct kap_error *err)
{
    json_t *versions = load_versions(def);
    const json_t *rule = json_object_get(find_version(versions, number), "rule");
    KAP_AUTO_FREE char *text = rule ? json_dumps(rule, JSON_COMPACT) : NULL;
    struct kap_definition *earlier = NULL;
    json_decref(versions);
    if (!text)
        return fail_no_version(number, err);
    KAP_TRY(kap_definition_decode(def->id, kap_str(text), &earlier, err));
    def->script = kap_arena_str(def->arena, earlier->script);
    def->template_id = kap_arena_str(def->arena, earlier->template_id);
    def->type = earlier->type;
    kap_definition_set_dbrps(def, earlier->dbrps, earlier->ndbrps);
    kap_tick_vars_done(&def->vars);
    def->vars = earlier->vars;
    earlier->vars = (struct kap_tick_vars){ 0 };
    kap_definition_unref(earlier);
    return KAP_OK;
}

enum kap_status kap_task_versions(struct kap_tasks *t, struct kap_str id, int64_t number, struct kap_buf *out,
                                  struct kap_error *err)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    if (!def)
        return kap_fail(err, KAP_ENOTFOUND, "no task exists");
    json_t *versions = load_versions(def), *response = NULL;
    if (number) {
        const json_t *one = find_version(versions, number);
        response = one ? format_version(one, true) : NULL;
    } else {
        json_t *list = json_array();
        for (size_t i = json_array_size(versions); i-- > 0;)
            json_array_append_new(list, format_version(json_array_get(versions, i), false));
        response = json_pack("{s:o, s:s*}", "versions", list, "file", def->file.n ? def->file.p : NULL);
    }
    if (response)
        put_json(response, out);
    json_decref(response);
    json_decref(versions);
    kap_definition_unref(def);
    return response ? KAP_OK : fail_no_version(number, err);
}
