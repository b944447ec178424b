/* Implements compare_alertmanager.h. Both servers list their alerts at /api/v2/alerts, where equal labels have equal
 * fingerprints. Alertmanager names the receivers there, whether the alert is muted or not. Kapacitor's are the handlers
 * that match, under the names of the receivers from which they were converted. */
#include "alerts/compare_alertmanager.h"

#include "alerts/alertmanager_client.h"
#include "alerts/state/events/event.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "commands.h"

#include <ctype.h>
#include <stdio.h>
#include <time.h>

#define UNKNOWN "Alertmanager's API shows neither its notifications, nor their groups, texts and hours"

struct comparison {
    const struct alertmanager_trial *trial;
    struct kap_client *alertmanager, *kapacitor;
    /* The set of the fingerprints of all alerts that were equal at some look, and of those that have differed. */
    json_t *equal, *different;
    /* The differences of the latest look, as {"FINGERPRINT REASON": the monotonic time since which it has lasted}. */
    json_t *suspected;
    /* The differences that count, as {"FINGERPRINT REASON": {"time", "alert", "reason"}}. */
    json_t *found;
    /* The number of looks at which a server has not responded. */
    size_t nfailed;
};

/* --- Asking the servers --- */

/* Adds the server's open alerts to the object `all`, by their fingerprints. */
static enum kap_status fetch_alerts(struct kap_client *c, json_t *all, struct kap_error *err)
{
    json_auto_t *list = NULL;
    KAP_TRY(alertmanager_fetch_list(c, "/api/v2/alerts", &list, err));
    for (size_t i = 0; i < json_array_size(list); i++)
        json_object_set(all, kap_json_get_cstr(json_array_get(list, i), "fingerprint"), json_array_get(list, i));
    return KAP_OK;
}

/* Kapacitor lists the topic of an alert as its receiver. */
static const char *get_topic(const json_t *alert)
{
    return kap_json_get_cstr(json_array_get(json_object_get(alert, "receivers"), 0), "name");
}

/* Fetches the handlers on the route of one of Kapacitor's alerts. */
static enum kap_status fetch_route(struct kap_client *c, const json_t *alert, json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *labels = json_object_get(alert, "labels"), *value;
    const char *name;
    char separator = '?';
    kap_buf_adds(&path, "/alerts/route/");
    kap_client_escape(&path, get_topic(alert));
    json_object_foreach(labels, name, value)
    {
        KAP_AUTO_FREE char *label = kap_asprintf("%s%s=%s", strcmp(name, "alertname") == 0 ? "" : "tag.", name,
                                                 kap_json_text(value).p);
        kap_buf_addf(&path, "%clabel=", separator);
        kap_client_escape(&path, label);
        separator = '&';
    }
    return kap_client_call_json(c, "GET", path.p, NULL, ret, err);
}

/* --- Comparing one alert --- */

/* Adds a receiver to a set. Its key has '_' for each character that an ID may lack, and its value is the name. */
static void add_receiver(json_t *set, struct kap_str name)
{
    KAP_AUTO_FREE char *key = kap_strndup(name.p, name.n);
    for (char *c = key; *c; c++)
        if (!isalnum((unsigned char)*c) && !strchr("-.", *c) && !(*c & 0x80))
            *c = '_';
    json_object_set_new(set, key, kap_json_tree_str(name));
}

/* Returns the name of the receiver from which a handler on a route was converted. Handlers that drop alerts or page a
 * schedule have it only in their ID, as in "drop-NAME.2". */
static struct kap_str get_receiver(const json_t *handler, const json_t *their_receivers)
{
    struct kap_str name = kap_json_get_str(handler, "handler");
    if (json_object_get(handler, "receiver"))
        return kap_json_get_str(handler, "receiver");
    if (kap_str_is(kap_json_get_str(handler, "kind"), "publish") && kap_str_has_prefix(name, KAP_STR("drop-")))
        name = kap_str(name.p + strlen("drop-"));
    const char *dot = strrchr(name.p, '.');
    if (!json_object_get(their_receivers, name.p) && dot && strspn(dot + 1, "0123456789") == strlen(dot + 1))
        name.n = (size_t)(dot - name.p);
    return name;
}

/* Appends a reason for each receiver in `own` that `other` lacks. */
static void list_own_receivers(const char *server, json_t *own, const json_t *other, json_t *reasons)
{
    for (void *it = json_object_iter(own); it; it = json_object_iter_next(own, it))
        if (!json_object_get(other, json_object_iter_key(it)))
            json_array_append_new(
                reasons, json_sprintf("only %s routes it to %s", server, kap_json_text(json_object_iter_value(it)).p));
}

static void compare_receivers(const json_t *theirs, const json_t *route, json_t *reasons)
{
    json_auto_t *their_set = json_object(), *our_set = json_object();
    const json_t *receivers = json_object_get(theirs, "receivers"), *handlers = json_object_get(route, "receivers");
    for (size_t i = 0; i < json_array_size(receivers); i++)
        add_receiver(their_set, kap_json_get_str(json_array_get(receivers, i), "name"));
    for (size_t i = 0; i < json_array_size(handlers); i++) {
        const json_t *handler = json_array_get(handlers, i);
        if (!json_is_true(json_object_get(handler, "matches")))
            continue;
        add_receiver(our_set, get_receiver(handler, their_set));
        if (json_is_true(json_object_get(handler, "broken")))
            json_array_append_new(reasons, json_sprintf("Kapacitor's handler %s cannot notify: %s",
                                                        kap_json_get_cstr(handler, "handler"),
                                                        kap_json_get_cstr(handler, "detail")));
    }
    list_own_receivers("Alertmanager", their_set, our_set, reasons);
    list_own_receivers("Kapacitor", our_set, their_set, reasons);
}

/* `key` is the list in an alert's status that names what mutes it, and `verb` says how. */
static void compare_muting(const json_t *theirs, const json_t *ours, const char *key, const char *verb, json_t *reasons)
{
    const bool mute_theirs = json_array_size(json_object_get(json_object_get(theirs, "status"), key)) > 0,
               mute_ours = json_array_size(json_object_get(json_object_get(ours, "status"), key)) > 0;
    if (mute_theirs != mute_ours)
        json_array_append_new(reasons, json_sprintf("only %s %s it", mute_theirs ? "Alertmanager" : "Kapacitor", verb));
}

/* Appends the reasons why the two versions of an alert differ. One of them may be NULL. */
static enum kap_status list_reasons(const struct comparison *c, const json_t *theirs, const json_t *ours,
                                    json_t *reasons, struct kap_error *err)
{
    json_auto_t *route = NULL;
    if (!theirs || !ours) {
        json_array_append_new(reasons, json_sprintf("only %s has it", theirs ? "Alertmanager" : "Kapacitor"));
        return KAP_OK;
    }
    KAP_TRY(fetch_route(c->kapacitor, ours, &route, err));
    compare_receivers(theirs, route, reasons);
    compare_muting(theirs, ours, "silencedBy", "silences", reasons);
    compare_muting(theirs, ours, "inhibitedBy", "inhibits", reasons);
    return KAP_OK;
}

/* --- Looking repeatedly --- */

/* Counts a difference, and prints it unless the output is JSON. The labels are quoted, as senders choose them. */
static void report_difference(struct comparison *c, const char *key, const json_t *alert, const char *reason)
{
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    KAP_AUTO_FREE char *labels = json_dumps(json_object_get(alert, "labels"), JSON_COMPACT | JSON_SORT_KEYS);
    kap_time_format(&time, kap_clock_wall(&kap_clock_system), KAP_STR("2006-01-02T15:04:05Z"));
    json_object_set_new(
        c->found, key,
        json_pack("{s:s, s:O?, s:s}", "time", time.p, "labels", json_object_get(alert, "labels"), "reason", reason));
    json_object_set_new(c->different, kap_json_get_cstr(alert, "fingerprint"), json_true());
    if (kap_command_json)
        return;
    printf("%s %s: %s\n", time.p, labels ? labels : "{}", reason);
    fflush(stdout);
}

/* Compares the open alerts once. Kapacitor's alerts in other topics, such as its own problems, are left out. */
static enum kap_status look(struct comparison *c, struct kap_error *err)
{
    json_auto_t *theirs = json_object(), *ours = json_object(), *all = json_object(), *suspected = json_object();
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const char *fingerprint;
    json_t *alert;
    KAP_TRY(fetch_alerts(c->alertmanager, theirs, err));
    KAP_TRY(fetch_alerts(c->kapacitor, ours, err));
    json_object_foreach(ours, fingerprint, alert)
    {
        if (strcmp(get_topic(alert), KAP_POSTED_TOPIC) == 0)
            json_object_set(all, fingerprint, alert);
    }
    json_object_update(all, theirs);
    json_object_foreach(all, fingerprint, alert)
    {
        json_auto_t *reasons = json_array();
        KAP_TRY(
            list_reasons(c, json_object_get(theirs, fingerprint), json_object_get(ours, fingerprint), reasons, err));
        if (json_array_size(reasons) == 0)
            json_object_set_new(c->equal, fingerprint, json_true());
        for (size_t i = 0; i < json_array_size(reasons); i++) {
            const char *reason = kap_json_text(json_array_get(reasons, i)).p;
            KAP_AUTO_FREE char *key = kap_asprintf("%s %s", fingerprint, reason);
            const int64_t since_ns = json_object_get(c->suspected, key) ? kap_json_get_int(c->suspected, key) : now_ns;
            if (json_object_get(c->found, key))
                continue;
            if (now_ns - since_ns >= c->trial->near_ns)
                report_difference(c, key, alert, reason);
            else
                json_object_set_new(suspected, key, json_integer(since_ns));
        }
    }
    json_object_clear(c->suspected);
    json_object_update(c->suspected, suspected);
    return KAP_OK;
}

/* Looks until the time is over, and then once more if a difference is still too young to count. Only a failure of the
 * first look ends that, because a trial should survive the restart of a server. */
static enum kap_status keep_looking(struct comparison *c, struct kap_error *err)
{
    const int64_t end_ns = kap_clock_mono(&kap_clock_system) + c->trial->for_ns;
    KAP_TRY(look(c, err));
    for (bool is_last = false; !is_last;) {
        const int64_t left_ns = end_ns - kap_clock_mono(&kap_clock_system);
        is_last = left_ns <= 0;
        if (is_last && json_object_size(c->suspected) == 0)
            break;
        const int64_t pause_ns = is_last ? c->trial->near_ns : KAP_MIN(c->trial->every_ns, left_ns);
        nanosleep(&(struct timespec){ pause_ns / KAP_S, pause_ns % KAP_S }, NULL);
        if (look(c, err) == KAP_OK)
            continue;
        c->nfailed++;
        fprintf(stderr, "warning: %s\n", err->msg);
        if (is_last)
            return err->status;
    }
    return KAP_OK;
}

static int print_summary(const struct comparison *c)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const size_t ndifferent = json_object_size(c->different);
    for (void *it = json_object_iter(c->different); it; it = json_object_iter_next(c->different, it))
        json_object_del(c->equal, json_object_iter_key(it));
    const size_t nequal = json_object_size(c->equal);
    json_auto_t *differences = json_array();
    for (void *it = json_object_iter(c->found); it; it = json_object_iter_next(c->found, it))
        json_array_append(differences, json_object_iter_value(it));
    kap_buf_addf(&out, "Alerts with the same receivers and muting: %zu. With differences: %zu.\n" UNKNOWN ".\n", nequal,
                 ndifferent);
    if (c->nfailed)
        kap_buf_addf(&out, "A server has failed to respond at %zu looks.\n", c->nfailed);
    const int code = kap_command_json ? kap_command_print_json(
                                            json_pack("{s:I, s:I, s:O, s:I, s:s}", "equal", (json_int_t)nequal,
                                                      "different", (json_int_t)ndifferent, "differences", differences,
                                                      "failed-looks", (json_int_t)c->nfailed, "unknown", UNKNOWN))
                                      : kap_command_print(&out);
    if (nequal + ndifferent == 0)
        fputs("Error: no alert was open, so nothing is proven. Use -for to watch for longer.\n", stderr);
    return ndifferent || nequal == 0 ? KAP_EXIT_FAILED : code;
}

int compare_with_alertmanager(const struct alertmanager_trial *trial)
{
    json_auto_t *equal = json_object(), *different = json_object(), *suspected = json_object(), *found = json_object();
    struct comparison c = { trial, .equal = equal, .different = different, .suspected = suspected, .found = found };
    struct kap_error err;
    const bool has_looked = alertmanager_connect(trial->alertmanager_url, &c.alertmanager, &err) == KAP_OK &&
                            kap_program_connect(trial->kapacitor_url, false, &c.kapacitor, &err) == KAP_OK &&
                            keep_looking(&c, &err) == KAP_OK;
    const int code = has_looked ? print_summary(&c) : kap_program_report_error(&err);
    kap_client_free(c.alertmanager);
    kap_client_free(c.kapacitor);
    return code;
}
