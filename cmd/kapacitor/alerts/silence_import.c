/* Implements silence_import.h. A copy has the ID of its original, so a repeated import finds it, and its time "created"
 * is the original's "updatedAt", so the later of two edits wins.
 *
 * A copy applies only to the topic of posted alerts. Otherwise a matcher such as env!=prod would also mute the alerts
 * of tasks and of the server, which Alertmanager has never seen. */
#include "alerts/silence_import.h"

#include "alerts/alertmanager_client.h"
#include "alerts/state/events/event.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/printable.h"
#include "base/time/clock.h"
#include "base/time/gotime.h"
#include "commands.h"

#include <stdio.h>

enum outcome { ADDED, CHANGED, ENDED, UNCHANGED, FAILED, IGNORED, OUTCOMES };

/* Returns the time in a member, or `otherwise_ns` if it has none. */
static int64_t read_time(const json_t *silence, const char *key, int64_t otherwise_ns)
{
    int64_t ns;
    return kap_time_parse_end(kap_json_get_str(silence, key), &ns, NULL) == KAP_OK ? ns : otherwise_ns;
}

static enum kap_status store_copy(struct kap_client *c, const json_t *original, struct kap_error *err)
{
    static const struct {
        const char *theirs, *ours;
    } members[] = {
        { "id", "id" },           { "comment", "comment" }, { "createdBy", "author" },  { "updatedAt", "created" },
        { "startsAt", "starts" }, { "endsAt", "expires" },  { "matchers", "matchers" },
    };
    json_auto_t *copy = json_pack("{s:s}", "topic", KAP_POSTED_TOPIC);
    if (kap_json_get_str(original, "id").n == 0 || json_array_size(json_object_get(original, "matchers")) == 0)
        return kap_fail(err, KAP_EINVAL, "it has no ID or no matchers");
    for (size_t i = 0; i < KAP_COUNT(members); i++)
        json_object_set(copy, members[i].ours, json_object_get(original, members[i].theirs));
    return kap_client_call_json(c, "POST", "/alerts/silences", copy, NULL, err);
}

static enum kap_status delete_copy(struct kap_client *c, const json_t *copy, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/alerts/silences/");
    kap_client_escape(&path, kap_json_get_cstr(copy, "id"));
    return kap_client_call(c, "DELETE", path.p, NULL, NULL, err);
}

static bool has_expired(const json_t *original)
{
    return kap_str_is(kap_json_get_str(json_object_get(original, "status"), "state"), "expired");
}

/* Makes the server follow one silence of Alertmanager. `copy` is NULL if the server lacks it. */
static enum outcome import_silence(struct kap_client *c, const json_t *original, const json_t *copy,
                                   struct kap_error *err)
{
    const bool is_outdated = !copy || read_time(copy, "created", 0) < read_time(original, "updatedAt", INT64_MAX);
    if (has_expired(original) && (!copy || read_time(copy, "expires", INT64_MAX) <= kap_clock_wall(&kap_clock_system)))
        return IGNORED;
    if (!is_outdated)
        return UNCHANGED;
    if (has_expired(original))
        return delete_copy(c, copy, err) == KAP_OK ? ENDED : FAILED;
    return store_copy(c, original, err) != KAP_OK ? FAILED : copy ? CHANGED : ADDED;
}

/* Imports the silences that have expired, or the others, and adds their outcomes to `counts`. */
static void import_silences(struct kap_client *c, const json_t *originals, bool expired, const json_t *copies_by_id,
                            size_t counts[OUTCOMES])
{
    for (size_t i = 0; i < json_array_size(originals); i++) {
        KAP_AUTO_BUF struct kap_buf line = { 0 };
        const json_t *original = json_array_get(originals, i);
        const char *id = kap_json_get_cstr(original, "id");
        struct kap_error err;
        if (has_expired(original) != expired)
            continue;
        const enum outcome outcome = import_silence(c, original, json_object_get(copies_by_id, id), &err);
        counts[outcome]++;
        if (outcome != FAILED)
            continue;
        KAP_AUTO_FREE char *message = kap_asprintf("! silence %s: %s", id, err.msg);
        kap_add_printable(&line, kap_str(message));
        fprintf(stderr, "%s\n", line.p);
    }
}

static enum kap_status fetch_originals(const char *url, json_t **ret, struct kap_error *err)
{
    struct kap_client *alertmanager;
    KAP_TRY(alertmanager_connect(url, &alertmanager, err));
    const enum kap_status st = alertmanager_fetch_list(alertmanager, "/api/v2/silences", ret, err);
    kap_client_free(alertmanager);
    return st;
}

int kap_silences_import(struct kap_client *c, const char *url)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    json_auto_t *originals = NULL, *response = NULL, *copies_by_id = json_object();
    size_t counts[OUTCOMES] = { 0 };
    struct kap_error err;
    if (fetch_originals(url, &originals, &err) != KAP_OK ||
        kap_client_call_json(c, "GET", "/alerts/silences", NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    const json_t *copies = json_object_get(response, "silences");
    for (size_t i = 0; i < json_array_size(copies); i++)
        json_object_set(copies_by_id, kap_json_get_cstr(json_array_get(copies, i), "id"), json_array_get(copies, i));
    /* Alertmanager replaces a silence whose matchers are edited, and its alerts must stay muted in between. */
    import_silences(c, originals, false, copies_by_id, counts);
    import_silences(c, originals, true, copies_by_id, counts);
    kap_buf_addf(&out, "%zu added, %zu changed, %zu ended, %zu unchanged, %zu failed\n", counts[ADDED], counts[CHANGED],
                 counts[ENDED], counts[UNCHANGED], counts[FAILED]);
    const int code = kap_command_print(&out);
    return counts[FAILED] ? KAP_EXIT_FAILED : code;
}
