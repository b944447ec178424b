/* Merges lists of crashes, and derives the quarantine from them. list.h describes the records and the rule. A list is
 * short, so the rule simply compares every pair of crashes. */
#include "server/crash/list.h"

#include "base/memory/mem.h"
#include "base/threads/activity.h"

/* Maximum length of a string field in a record. */
enum { TEXT_MAX = 300 };

const char *kap_crash_get_text(const json_t *crash, const char *key)
{
    const char *text = json_string_value(json_object_get(crash, key));
    return text ? text : "";
}

int64_t kap_crash_get_time(const json_t *crash, const char *key)
{
    return json_integer_value(json_object_get(crash, key));
}

/* Returns the crash's work name with index `i`, where 0 is the innermost, or NULL after the last one. */
static const char *get_work(const json_t *crash, size_t i)
{
    return json_string_value(json_array_get(json_object_get(crash, "work"), i));
}

static bool has_work(const json_t *crash, const char *work)
{
    for (size_t i = 0; get_work(crash, i); i++)
        if (strcmp(get_work(crash, i), work) == 0)
            return true;
    return false;
}

/* Returns true if the crash can contribute to a quarantine: it names some work, and has not been retried. */
static bool can_cause_quarantine(const json_t *crash)
{
    return get_work(crash, 0) && !json_is_true(json_object_get(crash, "retried"));
}

/* ---- merging ---- */

/* Returns true if `v` has all required fields of a record, within their limits. */
static bool is_valid_record(const json_t *v)
{
    static const char *const texts[] = { "member", "host", "version", "cause" };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        if (!json_is_string(json_object_get(v, texts[i])) || strlen(kap_crash_get_text(v, texts[i])) > TEXT_MAX)
            return false;
    const json_t *work = json_object_get(v, "work");
    for (size_t i = 0; i < json_array_size(work); i++)
        if (!get_work(v, i) || strlen(get_work(v, i)) >= KAP_WORK_NAME_BYTES)
            return false;
    return json_is_array(work) && json_array_size(work) <= KAP_CRASH_WORK_MAX && kap_crash_get_time(v, "time") > 0;
}

/* Orders crashes by time, and then by member. Returns 0 for two records of the same crash. */
static int compare_crashes(const json_t *a, const json_t *b)
{
    const int64_t x = kap_crash_get_time(a, "time"), y = kap_crash_get_time(b, "time");
    return x != y ? (x < y ? -1 : 1) : strcmp(kap_crash_get_text(a, "member"), kap_crash_get_text(b, "member"));
}

/* Copies "retried" and a later "restarted" from `crash` to the listed record of the same crash. Returns true if that
 * changed. */
static bool merge_later_fields(json_t *listed, const json_t *crash)
{
    const bool is_retried = json_is_true(json_object_get(crash, "retried")) &&
                            !json_is_true(json_object_get(listed, "retried"));
    const bool is_restarted = kap_crash_get_time(crash, "restarted") > kap_crash_get_time(listed, "restarted");
    if (is_retried)
        json_object_set_new(listed, "retried", json_true());
    if (is_restarted)
        json_object_set_new(listed, "restarted", json_integer(kap_crash_get_time(crash, "restarted")));
    return is_retried || is_restarted;
}

/* Returns the index of the crash to drop from a full list: the oldest that cannot cause a quarantine, or else the
 * oldest of all. The latest crash always stays, because it has to be reported. */
static size_t choose_crash_to_drop(const json_t *list)
{
    for (size_t i = 0; i + 1 < json_array_size(list); i++)
        if (!can_cause_quarantine(json_array_get(list, i)))
            return i;
    return 0;
}

/* Inserts a crash in order, or updates its existing record. Returns true if the list has changed. */
static bool merge_record(json_t *list, json_t *crash)
{
    size_t at = 0;
    while (at < json_array_size(list) && compare_crashes(json_array_get(list, at), crash) < 0)
        at++;
    if (at < json_array_size(list) && compare_crashes(json_array_get(list, at), crash) == 0)
        return merge_later_fields(json_array_get(list, at), crash);
    json_array_insert(list, at, crash);
    if (json_array_size(list) <= KAP_CRASHES_MAX)
        return true;
    const size_t dropped = choose_crash_to_drop(list);
    json_array_remove(list, dropped);
    return dropped != at;
}

bool kap_crash_list_merge(json_t *list, struct kap_str text)
{
    bool changed = false;
    while (text.n) {
        const char *end = memchr(text.p, '\n', text.n);
        const size_t n = end ? (size_t)(end - text.p) + 1 : text.n;
        json_t *crash = json_loadb(text.p, n, 0, NULL);
        if (is_valid_record(crash) && merge_record(list, crash))
            changed = true;
        json_decref(crash);
        text = kap_strn(text.p + n, text.n - n);
    }
    return changed;
}

void kap_crash_list_write(const json_t *list, struct kap_buf *out)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        KAP_AUTO_FREE char *line = json_dumps(json_array_get(list, i), JSON_COMPACT);
        kap_buf_addf(out, "%s\n", line ? line : "");
    }
}

/* ---- quarantine ---- */

/* Returns the innermost work of `a` that `b` also has, ignoring HTTP requests, or NULL if there is none. */
static const char *find_common_work(const json_t *a, const json_t *b)
{
    for (size_t i = 0; get_work(a, i); i++)
        if (!kap_work_name_is(get_work(a, i), KAP_WORK_REQUEST) && has_work(b, get_work(a, i)))
            return get_work(a, i);
    return NULL;
}

/* Returns true if the field `key` equals `value` in both records. */
static bool both_have(const json_t *a, const json_t *b, const char *key, const char *value)
{
    return strcmp(kap_crash_get_text(a, key), value) == 0 && strcmp(kap_crash_get_text(b, key), value) == 0;
}

json_t *kap_crash_list_quarantined(const json_t *list, const char *self, const char *version)
{
    json_t *names = json_object();
    for (size_t later = 1; later < json_array_size(list); later++) {
        json_t *b = json_array_get(list, later);
        for (size_t i = 0; i < later && can_cause_quarantine(b); i++) {
            const json_t *a = json_array_get(list, i);
            const char *work = can_cause_quarantine(a) ? find_common_work(a, b) : NULL;
            if (!work || kap_crash_get_time(b, "time") - kap_crash_get_time(a, "time") > KAP_CRASHES_WINDOW_NS)
                continue;
            if (kap_work_name_is(work, KAP_WORK_FILE) ? both_have(a, b, "member", self)
                                                      : both_have(a, b, "version", version))
                json_object_set(names, work, b);
        }
    }
    return names;
}

void kap_crash_list_retry(json_t *list, const char *work, const char *self)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *crash = json_array_get(list, i);
        if (has_work(crash, work) &&
            (!kap_work_name_is(work, KAP_WORK_FILE) || strcmp(kap_crash_get_text(crash, "member"), self) == 0))
            json_object_set_new(crash, "retried", json_true());
    }
}
