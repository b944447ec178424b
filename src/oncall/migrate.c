/* Rewrites values in a stored person or on-call schedule that only earlier releases accepted (migrate.h). These are
 * loosely written days and times, and a zone or calendar that is not a string. An invalid calendar address is only
 * reported. */
#include "oncall/migrate.h"

#include "oncall/read.h"
#include "oncall/calendars/calendar_source.h"
#include "alerts/silences/time_window.h"
#include "base/memory/mem.h"
#include "base/text/text.h"

/* Appends the message "WHY; CONSEQUENCE" to `problems`. The error text is repaired first, because it may have been
 * truncated within a character, and jansson accepts only valid UTF-8. */
static void add_problem(json_t *problems, const struct kap_error *why, const char *consequence)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_text_add_valid(&text, kap_str(why->msg));
    kap_buf_addf(&text, "; %s", consequence);
    json_array_append_new(problems, json_stringn(text.p, text.n));
}

/* Appends to `out` what earlier releases understood by a text of days and times: "monday-friday 09:00" becomes "mon-fri
 * 09:00". They took the times from the last word. Of each item before it they read the first three letters, and three
 * more after a dash. In a rotation's "change" they ignored an end time. */
static void append_legacy_meaning(struct kap_str text, enum kap_times form, struct kap_buf *out)
{
    enum { LETTERS = 3 };
    const char *blank = memrchr(text.p, ' ', text.n);
    struct kap_str days = kap_strn(text.p, blank ? (size_t)(blank - text.p) : 0);
    struct kap_str times = blank ? kap_strn(blank + 1, text.n - days.n - 1) : text;
    while (days.n) {
        const struct kap_str item = kap_str_item(&days);
        const char *dash = memchr(item.p, '-', item.n);
        kap_buf_addn(out, item.p, KAP_MIN(item.n, (size_t)LETTERS));
        if (dash) {
            const struct kap_str last = kap_str_trim(kap_strn(dash + 1, item.n - (size_t)(dash + 1 - item.p)));
            kap_buf_addc(out, '-');
            kap_buf_addn(out, last.p, KAP_MIN(last.n, (size_t)LETTERS));
        }
        kap_buf_addc(out, days.n ? ',' : ' ');
    }
    const char *end = memchr(times.p, '-', times.n);
    if (end && form == KAP_TIMES_MOMENTS)
        times.n = (size_t)(end - times.p);
    kap_buf_add(out, times);
}

/* If `v` is a string of days and times that is invalid, replaces it by its old meaning and adds a problem. `part` and
 * `index` locate it for the message, as in "rotation 2". */
static void migrate_times(json_t *v, enum kap_times form, const char *part, size_t index, json_t *problems)
{
    KAP_AUTO_BUF struct kap_buf former = { 0 };
    struct kap_window windows[KAP_WINDOWS_MAX];
    struct kap_error why;
    size_t n;
    if (!json_is_string(v) || kap_windows_read(v, form, windows, &n, &why) == KAP_OK)
        return;
    append_legacy_meaning(kap_on_call_get_text(v), form, &former);
    (void)kap_wrap(&why, "%s %zu: \"%s\"", part, index + 1, form == KAP_TIMES_MOMENTS ? "change" : "hours");
    KAP_AUTO_FREE char *consequence = kap_asprintf("it is read as \"%s\"", kap_buf_str(&former).p);
    add_problem(problems, &why, consequence);
    json_string_setn(v, kap_buf_str(&former).p, former.n);
}

static void migrate_contact(const json_t *contact, size_t index, json_t *problems)
{
    json_t *hours = json_object_get(contact, "hours");
    migrate_times(hours, KAP_TIMES_RANGES, "contact", index, problems);
    for (size_t i = 0; i < json_array_size(hours); i++)
        migrate_times(json_array_get(hours, i), KAP_TIMES_RANGES, "contact", index, problems);
}

/* Deletes `key` and adds a problem if its value is neither a string nor null. */
static void drop_unless_text(json_t *definition, const char *key, json_t *problems)
{
    const json_t *v = json_object_get(definition, key);
    struct kap_error why;
    if (!v || json_is_null(v) || json_is_string(v))
        return;
    (void)kap_fail(&why, KAP_EINVAL, "\"%s\" must be one text", key);
    add_problem(problems, &why, "it is ignored");
    json_object_del(definition, key);
}

json_t *kap_on_call_migrate(json_t *definition)
{
    const json_t *rotations = json_object_get(definition, "rotations");
    const json_t *contacts = json_object_get(definition, "contacts");
    json_t *problems = json_array();
    for (size_t i = 0; i < json_array_size(rotations); i++) {
        const json_t *rotation = json_array_get(rotations, i);
        migrate_times(json_object_get(rotation, "change"), KAP_TIMES_MOMENTS, "rotation", i, problems);
        migrate_times(json_object_get(rotation, "hours"), KAP_TIMES_OPEN_RANGES, "rotation", i, problems);
    }
    for (size_t i = 0; i < json_array_size(contacts); i++)
        migrate_contact(json_array_get(contacts, i), i, problems);
    drop_unless_text(definition, "zone", problems);
    drop_unless_text(definition, "calendar", problems);
    struct kap_error why;
    if (kap_calendar_source_check(kap_on_call_get_text(json_object_get(definition, "calendar")), &why) != KAP_OK) {
        (void)kap_wrap(&why, "\"calendar\"");
        add_problem(problems, &why, "it is tried as it is");
    }
    return problems;
}
