/* Implements config/definitions/silence_files.h: converts the files of recurring silences to their canonical JSON
 * ("file form"), and keeps the stored silences equal to the files in the load directory. */
#include "config/definitions/silence_files.h"

#include "alerts/silences/mistakes.h"
#include "base/encoding/json_member.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/gotime.h"
#include "base/time/time_input.h"
#include "base/time/zone_names.h"
#include "config/definitions/silences.h"

#include <strings.h>

/* The keys of a silence. The first KEYS_NOT_IN_FILES of them are not allowed in files, because their meaning depends on
 * the moment at which the silence is created. */
static const char *const silence_keys[] = { "duration", "until",  "kind",    "alerts",  "id",       "topic",
                                            "event",    "tags",   "levels",  "up-to",   "matchers", "comment",
                                            "author",   "starts", "expires", "windows", "zone" };
enum { KEYS_NOT_IN_FILES = 4 };

json_t *kap_silence_make_file(const json_t *silence)
{
    for (size_t i = 0; i < KEYS_NOT_IN_FILES; i++)
        if (json_object_get(silence, silence_keys[i]))
            return NULL;
    json_t *file = json_object_get(silence, "windows") ? json_deep_copy(silence) : NULL;
    json_object_del(file, "id");
    json_object_del(file, "created");
    return file;
}

bool kap_silence_file_has_expired(const json_t *file)
{
    int64_t end_ns;
    return kap_time_parse_rfc3339(kap_json_get_str(file, "expires"), &end_ns, NULL) == KAP_OK &&
           end_ns <= kap_clock_wall(&kap_clock_system);
}

bool kap_silence_file_describe_wrong_times(const json_t *file, struct kap_buf *out)
{
    struct kap_silence s;
    struct kap_error err;
    if (kap_silence_make(file, 0, &s, &err) != KAP_OK)
        return false;
    const bool is_wrong = kap_silence_describe_12_hour_window(&s, out) ||
                          kap_zone_describe_abbreviation(s.zone_name, out);
    kap_silence_done(&s);
    return is_wrong;
}

/* Returns the file form of a silence, or NULL if it is not recurring. */
static json_t *encode_silence(const struct kap_silence *s)
{
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_silence_json(s, &j);
    json_t *whole = kap_json_tree_done(&j), *file = kap_silence_make_file(whole);
    json_decref(whole);
    return file;
}

/* Converts "windows" from the short notation of the client's -window flag, such as "sun 02:00-04:00", to the objects
 * that the API uses. */
static enum kap_status expand_windows(json_t *file, struct kap_error *err)
{
    const json_t *given = json_object_get(file, "windows");
    struct kap_window windows[KAP_WINDOWS_MAX];
    struct kap_json_tree tree;
    struct kap_json j;
    size_t n = 0;
    if (!json_is_string(given) && !json_is_string(json_array_get(given, 0)))
        return KAP_OK;
    if (kap_windows_read(given, KAP_TIMES_MONTHLY_RANGES, windows, &n, err) != KAP_OK)
        return kap_wrap(err, "windows");
    kap_json_tree_init(&j, &tree);
    kap_json_array(&j);
    for (size_t i = 0; i < n; i++)
        kap_window_json(&windows[i], &j);
    kap_json_array_end(&j);
    json_object_set_new(file, "windows", kap_json_tree_done(&j));
    return KAP_OK;
}

/* Converts "starts" and "expires" from local times such as "2027-03-13 22:00" to RFC 3339. Other texts are left to the
 * reader of silences. */
static enum kap_status expand_times(json_t *file, struct kap_error *err)
{
    static const char *const keys[] = { "starts", "expires" };
    struct kap_tz *zone;
    if (kap_zone_load_typed(kap_json_get_str(file, "zone"), &zone, err) != KAP_OK)
        return kap_wrap(err, "silence: \"zone\"");
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        int64_t time_ns;
        if (kap_parse_typed_time(kap_json_get_str(file, keys[i]), zone, &time_ns))
            kap_json_set_time(file, keys[i], time_ns);
    }
    kap_tz_free(zone);
    return KAP_OK;
}

/* Validates the parsed file, which it modifies, and sets *ret to the file form. That is made canonical by building a
 * silence and encoding it again. */
static enum kap_status normalise_file(json_t *file, struct kap_str name, json_t **ret, struct kap_error *err)
{
    struct kap_silence s;
    kap_json_name_members(file, silence_keys, KAP_COUNT(silence_keys));
    if (name.n == 0 || (json_object_get(file, "id") && !kap_str_eq(kap_json_get_str(file, "id"), name)))
        return kap_fail(err, KAP_EINVAL, "the silence's ID is the file's name");
    for (size_t i = 0; i < KEYS_NOT_IN_FILES; i++)
        if (json_object_get(file, silence_keys[i]))
            return kap_fail(err, KAP_EINVAL,
                            "a silence in a file cannot have \"%s\": it has windows, or starts and expires",
                            silence_keys[i]);
    /* Its window tells a planned silence from one that somebody has just added, which `apply -prune` must keep. */
    const bool is_for_one_date = !json_object_get(file, "windows") && json_object_get(file, "starts") &&
                                 json_object_get(file, "expires");
    if (is_for_one_date)
        json_object_set_new(file, "windows", json_string("00:00-24:00"));
    KAP_TRY(expand_windows(file, err));
    KAP_TRY(expand_times(file, err));
    if (!json_array_size(json_object_get(file, "windows")))
        return kap_fail(err, KAP_EINVAL,
                        "only recurring and planned silences have files: add a line like \"windows: sun 02:00-04:00\", "
                        "or both starts and expires");
    KAP_TRY(kap_silence_make(file, 0, &s, err));
    const bool is_reversed = is_for_one_date && s.expires_ns <= s.starts_ns;
    if (!is_reversed)
        *ret = encode_silence(&s);
    kap_silence_done(&s);
    return is_reversed ? kap_fail(err, KAP_EINVAL, "silence: \"expires\" must be after \"starts\"") : KAP_OK;
}

/* Returns whether the YAML value of `key` is read as a string, which holds for all but the boolean keys. Otherwise the
 * tag patterns in `rack: 07` and `country: no` would become a number and a boolean. */
static bool is_string_key(const char *key)
{
    return strcasecmp(key, "isRegex") != 0 && strcasecmp(key, "isEqual") != 0 && strcasecmp(key, "isTerm") != 0;
}

enum kap_status kap_silence_read_file(struct kap_str text, struct kap_str name, json_t **ret, struct kap_error *err)
{
    json_t *file;
    /* This call only checks that the file has exactly one object. It is parsed again below, with other rules for
     * strings. */
    KAP_TRY(kap_single_file_read(text, "silence", &file, err));
    json_decref(file);
    KAP_TRY(kap_yaml_read(text, is_string_key, &file, err));
    const enum kap_status st = normalise_file(file, name, ret, err);
    json_decref(file);
    return st;
}

/* --- The load directory --- */

/* The context of find_silence(). */
struct search {
    struct kap_str id;
    /* File form of the silence with this ID, or NULL if there is none or it is not recurring. */
    json_t *found;
};

static void find_silence(void *ctx, const struct kap_silence *s)
{
    struct search *search = ctx;
    if (!search->found && kap_str_eq(s->id, search->id))
        search->found = encode_silence(s);
}

static enum kap_status store_silence(struct kap_stored_silences *stored, struct kap_str id, json_t *file,
                                     struct kap_error *err)
{
    const int64_t now_ns = kap_clock_wall(&kap_clock_system);
    struct kap_silence s;
    if (json_object_set_new(file, "id", json_stringn(id.p, id.n)) != 0)
        return kap_fail(err, KAP_EINVAL, "the file's name is not valid UTF-8");
    KAP_TRY(kap_silence_make(file, now_ns, &s, err));
    return kap_stored_silences_put(stored, &s, now_ns, err);
}

/* Stores the silence of a file, unless an equal one exists, or none exists and the file's silence has expired. */
static enum kap_status load_file(void *stored, const struct kap_definition_file *f, bool *changed,
                                 struct kap_error *err)
{
    struct search search = { f->name, NULL };
    json_t *file = NULL;
    KAP_TRY(kap_silence_read_file(f->text, f->name, &file, err));
    kap_silences_each(kap_stored_silences_registry(stored), find_silence, &search);
    *changed = search.found ? !json_equal(search.found, file) : !kap_silence_file_has_expired(file);
    const enum kap_status st = *changed ? store_silence(stored, f->name, file, err) : KAP_OK;
    json_decref(search.found);
    json_decref(file);
    return st;
}

static enum kap_status drop_silence(void *stored, struct kap_str id, struct kap_error *err)
{
    const enum kap_status st = kap_stored_silences_drop(stored, id, err);
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* Silences are loaded first and deleted last, so that they cover the tasks and handlers that are loaded or deleted with
 * them. */
const struct kap_definition_folder kap_silence_folders[] = {
    { "silences", .load_rank = -1, .drop_rank = 10, .load_tree = load_file, .drop = drop_silence },
    { 0 },
};
