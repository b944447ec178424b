/* Names alerts, and finds those that a user names (see alert_names.h). Both topics and IDs may contain slashes, so a
 * name such as "db-07:/var" is first tried as TOPIC/ID, and then looked up by the server. Only titles, and
 * the suggestions after a mistake, need the list of all alerts. */
#include "alerts/alert_names.h"

#include "alerts/incidents/incidents.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/printable.h"
#include "client/names.h"

#include <ctype.h>
#include <unistd.h>

static void add_parameter(struct kap_buf *path, const char *name, const char *value)
{
    if (!value)
        return;
    kap_buf_addf(path, "&%s=", name);
    kap_client_escape(path, value);
}

/* The server goes through all alerts for each page. So a long list is read in LARGE_PAGES pages after the first one,
 * and not in ever more. */
enum { SMALL_PAGE_ROWS = 1000, LARGE_PAGE_ROWS = 25000, LARGE_PAGES = 4 };

/* Warns if the list comes from a removed server. It does so once, although a command may read several lists. */
static void warn_of_removal(const json_t *list)
{
    static bool has_warned;
    if (has_warned || !json_is_true(json_object_get(list, "removed")))
        return;
    has_warned = true;
    fputs("warning: this server was removed from its cluster, so its alerts are out of date; ask a member\n", stderr);
}

/* Appends the next `limit` alerts to `all`. */
static enum kap_status fetch_page(struct kap_client *c, struct kap_alert_search search, size_t limit, json_t *all,
                                  size_t *ret_total, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *response;
    kap_buf_addf(&path, "/alerts/events?limit=%zu&offset=%zu", limit, json_array_size(all));
    add_parameter(&path, "filter", search.filter);
    add_parameter(&path, "state", search.states);
    add_parameter(&path, "fold", search.incident);
    add_parameter(&path, "name", search.name);
    KAP_TRY(kap_client_call_json(c, "GET", path.p, NULL, &response, err));
    warn_of_removal(response);
    json_array_extend(all, json_object_get(response, "events"));
    *ret_total = (size_t)kap_json_get_int(response, "total");
    json_decref(response);
    return KAP_OK;
}

enum kap_status kap_alerts_fetch(struct kap_client *c, struct kap_alert_search search, json_t **ret, size_t *ret_total,
                                 struct kap_error *err)
{
    json_auto_t *all = json_array();
    size_t before, most_rows = LARGE_PAGE_ROWS;
    *ret_total = 0;
    do {
        const size_t limit = KAP_MIN(KAP_MAX(*ret_total / LARGE_PAGES, (size_t)SMALL_PAGE_ROWS), most_rows);
        before = json_array_size(all);
        enum kap_status st = fetch_page(c, search, limit, all, ret_total, err);
        if (st != KAP_OK && limit > SMALL_PAGE_ROWS) { /* The response may be too large or too slow. */
            most_rows = SMALL_PAGE_ROWS;
            st = fetch_page(c, search, most_rows, all, ret_total, err);
        }
        KAP_TRY(st);
    } while (json_array_size(all) < *ret_total && json_array_size(all) > before);
    *ret = json_incref(all);
    return KAP_OK;
}

/* --- Names for people --- */

static const char *get_server_name(const json_t *alert)
{
    const char *name = kap_json_get_cstr(json_object_get(alert, "identity"), "name");
    return *name ? name : kap_json_get_cstr(alert, "id");
}

/* Adds the names of those tags of `a` to the object `names` whose value `b` does not have. */
static void add_different_tags(const json_t *a, const json_t *b, json_t *names)
{
    json_t *tags = json_object_get(a, "tags");
    for (void *it = json_object_iter(tags); it; it = json_object_iter_next(tags, it))
        if (!json_equal(json_object_iter_value(it),
                        json_object_get(json_object_get(b, "tags"), json_object_iter_key(it))))
            json_object_set_new(names, json_object_iter_key(it), json_true());
}

/* Returns a new object that maps each name to {"first": ALERT, "tags": {..}}, with the tags in which the alerts of
 * that name differ. */
static json_t *compare_namesakes(const json_t *alerts)
{
    json_t *by_name = json_object();
    for (size_t i = 0; i < json_array_size(alerts); i++) {
        json_t *alert = json_array_get(alerts, i), *group = json_object_get(by_name, get_server_name(alert));
        if (!group) {
            json_object_set_new(by_name, get_server_name(alert), json_pack("{s:O, s:{}}", "first", alert, "tags"));
            continue;
        }
        add_different_tags(alert, json_object_get(group, "first"), json_object_get(group, "tags"));
        add_different_tags(json_object_get(group, "first"), alert, json_object_get(group, "tags"));
    }
    return by_name;
}

/* Returns a new JSON string with the alert's name, followed by its values of the tags that `differing` has as keys. An
 * ID needs no such values. */
static json_t *extend_name(const json_t *alert, const json_t *differing)
{
    const char *name = get_server_name(alert);
    json_t *tags = strcmp(name, kap_json_get_cstr(alert, "id")) ? json_object_get(alert, "tags") : NULL;
    KAP_AUTO_BUF struct kap_buf values = { 0 };
    for (void *it = json_object_iter(tags); it; it = json_object_iter_next(tags, it))
        if (json_object_get(differing, json_object_iter_key(it)))
            kap_buf_addf(&values, "%s%s", values.n ? ", " : "", kap_json_get_cstr(tags, json_object_iter_key(it)));
    return values.n ? json_sprintf("%s (%s)", name, values.p) : json_string(name);
}

/* Returns a new array with a name for each alert that none of the others has. */
static json_t *make_unique_names(const json_t *alerts)
{
    json_auto_t *by_name = compare_namesakes(alerts), *counts = json_object();
    json_t *names = json_array();
    for (size_t i = 0; i < json_array_size(alerts); i++) {
        const json_t *alert = json_array_get(alerts, i);
        json_t *name = extend_name(alert, json_object_get(json_object_get(by_name, get_server_name(alert)), "tags"));
        json_object_set_new(counts, json_string_value(name),
                            json_integer(kap_json_get_int(counts, json_string_value(name)) + 1));
        json_array_append_new(names, name);
    }
    for (size_t i = 0; i < json_array_size(alerts); i++)
        if (kap_json_get_int(counts, json_string_value(json_array_get(names, i))) > 1)
            json_array_set(names, i, json_object_get(json_array_get(alerts, i), "id"));
    return names;
}

json_t *kap_alerts_fetch_names(struct kap_client *c)
{
    json_auto_t *all = NULL;
    struct kap_error err;
    size_t total;
    if (!isatty(STDOUT_FILENO) ||
        kap_alerts_fetch(c, (struct kap_alert_search){ .states = KAP_OPEN_STATES }, &all, &total, &err) != KAP_OK)
        return NULL;
    json_auto_t *unique_names = make_unique_names(all);
    json_t *by_full_id = json_object();
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *alert = json_array_get(all, i), *topics = json_object_get(alert, "topics");
        for (size_t k = 0; k < json_array_size(topics); k++) {
            KAP_AUTO_FREE char *full_id = kap_asprintf("%s/%s", kap_json_text(json_array_get(topics, k)).p,
                                                       kap_json_get_cstr(alert, "id"));
            json_object_set(by_full_id, full_id, json_array_get(unique_names, i));
        }
    }
    return by_full_id;
}

const char *kap_alerts_get_name(const json_t *names, const char *topic, const char *id, const char *fallback)
{
    KAP_AUTO_FREE char *full_id = kap_asprintf("%s/%s", topic, id);
    const char *name = json_string_value(json_object_get(names, full_id));
    return name ? name : fallback;
}

/* --- Finding the alerts that a user names --- */

static json_t *make_alert_name(struct kap_str topic, struct kap_str id)
{
    return json_pack("{s:o, s:o}", "topic", kap_json_tree_str(topic), "id", kap_json_tree_str(id));
}

/* Lists the alert in `index` under the name `text`, and under the escaped form in which tables show that. */
static void index_alert(json_t *index, const char *text, json_t *alert)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    kap_add_printable(&shown, kap_str(text));
    if (!json_object_get(index, text))
        json_object_set_new(index, text, json_array());
    json_array_append(json_object_get(index, text), alert);
    if (!json_object_get(index, kap_buf_str(&shown).p))
        json_object_set(index, kap_buf_str(&shown).p, json_object_get(index, text));
}

/* Adds the IDs of the selected alerts to `ids`, and their names and titles to `names`. Both map a text to the
 * array of its alerts. Texts that they already have stay as they are. */
static enum kap_status index_alerts(struct kap_client *c, struct kap_alert_search search, json_t *ids, json_t *names,
                                    struct kap_error *err)
{
    json_auto_t *all = NULL;
    size_t total;
    KAP_TRY(kap_alerts_fetch(c, search, &all, &total, err));
    json_auto_t *unique_names = make_unique_names(all), *new_ids = json_object(), *new_names = json_object();
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *item = json_array_get(all, i);
        const char *topic = kap_json_get_cstr(item, "topic"), *id = kap_json_get_cstr(item, "id");
        const char *name = get_server_name(item), *unique_name = json_string_value(json_array_get(unique_names, i));
        KAP_AUTO_FREE char *full_id = kap_asprintf("%s/%s", topic, id);
        json_auto_t *alert = make_alert_name(kap_str(topic), kap_str(id));
        const bool is_extended = strcmp(unique_name, name) != 0 && strcmp(unique_name, id) != 0;
        index_alert(new_ids, id, alert);
        index_alert(new_ids, full_id, alert);
        if (strcmp(name, id) != 0)
            index_alert(new_names, name, alert);
        /* The console shows a title in place of a generated ID. That of an open-ended alert is its message. */
        const char *title = kap_json_get_cstr(item, "title");
        if (*title && !json_object_get(item, "origin") && strcmp(title, name) != 0)
            index_alert(new_names, title, alert);
        if (is_extended) {
            index_alert(new_names, unique_name, alert);
            json_object_set_new(alert, "name", json_string(unique_name));
        }
    }
    json_object_update_missing(ids, new_ids);
    json_object_update_missing(names, new_names);
    return KAP_OK;
}

/* Fills `index` with all texts that stand for alerts, unless it is filled already. With `name`, it has only the alerts
 * that may be meant by that. An open alert hides an ended one with the same text, and an ID hides a name. */
static enum kap_status fill_index(struct kap_client *c, const char *name, json_t *index, struct kap_error *err)
{
    json_auto_t *names = json_object();
    if (json_object_size(index))
        return KAP_OK;
    KAP_TRY(index_alerts(c, (struct kap_alert_search){ .states = KAP_OPEN_STATES, .name = name }, index, names, err));
    KAP_TRY(index_alerts(c, (struct kap_alert_search){ .states = "ended", .name = name }, index, names, err));
    json_object_update_missing(index, names);
    return KAP_OK;
}

/* Returns whether the word begins with the name of a tag and an operator. An ID such as cpu:host=a does not. */
static bool is_term(const char *word)
{
    size_t n = 0;
    while (isalnum((unsigned char)word[n]) || (word[n] && strchr("_.-", word[n])))
        n++;
    return n > 0 && (word[n] == '=' || (word[n] == '!' && (word[n + 1] == '=' || word[n + 1] == '~')));
}

enum kap_status kap_alerts_is_filter(struct kap_client *c, char **words, size_t n, bool *ret, struct kap_error *err)
{
    *ret = false;
    for (size_t i = 0; i < n; i++) {
        if (!is_term(words[i]))
            continue;
        json_auto_t *index = json_object();
        KAP_TRY(fill_index(c, words[i], index, err));
        *ret = json_object_get(index, words[i]) == NULL;
        if (!*ret)
            break;
    }
    return KAP_OK;
}

enum kap_status kap_alerts_probe_incident(struct kap_client *c, const char *id, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    if (strlen(id) != KAP_INCIDENT_ID_LEN)
        return kap_fail(err, KAP_ENOTFOUND, "there is no incident \"%s\"", id);
    kap_buf_adds(&path, "/alerts/incidents/");
    kap_client_escape(&path, id);
    return kap_client_call(c, "GET", path.p, NULL, NULL, err);
}

/* Returns KAP_OK if the part of `name` before `slash` is a topic that has the rest as the ID of an event. */
static enum kap_status probe_event(struct kap_client *c, const char *name, const char *slash, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    KAP_AUTO_FREE char *topic = kap_strndup(name, (size_t)(slash - name));
    kap_buf_adds(&path, "/alerts/topics/");
    kap_client_escape(&path, topic);
    kap_buf_adds(&path, "/events/");
    kap_client_escape(&path, slash + 1);
    return slash == name || !slash[1] ? KAP_ENOTFOUND : kap_client_call(c, "GET", path.p, NULL, NULL, err);
}

/* Returns a text of the index that has `words` as its first words, or NULL. */
static const char *find_longer_name(json_t *index, const char *words)
{
    const size_t n = strlen(words);
    for (void *it = json_object_iter(index); it; it = json_object_iter_next(index, it))
        if (strncmp(json_object_iter_key(it), words, n) == 0 && json_object_iter_key(it)[n] == ' ')
            return json_object_iter_key(it);
    return NULL;
}

/* Returns an array with the only alert whose name has `words` as its first words, or NULL if there is not just one. */
static json_t *find_only_completion(json_t *index, const char *words)
{
    const size_t n = strlen(words);
    const char *name;
    json_t *alerts, *found = NULL;
    json_object_foreach(index, name, alerts)
    {
        if (strncmp(name, words, n) != 0 || name[n] != ' ')
            continue;
        if (json_array_size(alerts) != 1 || (found && json_array_get(found, 0) != json_array_get(alerts, 0)))
            return NULL;
        found = alerts;
    }
    return found;
}

/* Reports that no alert has the name, or that several have it. Returns the exit code. */
static int report_unresolved(json_t *index, const char *name)
{
    enum { SHOWN_MAX = 5 };
    KAP_AUTO_BUF struct kap_buf what = { 0 };
    const json_t *alerts = json_object_get(index, name);
    const char *longer = alerts ? NULL : find_longer_name(index, name);
    const char *meant = alerts || longer ? longer : kap_names_find_closest(index, name);
    kap_buf_addf(&what, "%s \"%s\"", alerts ? "There are several alerts" : "There is no alert", name);
    if (meant)
        kap_buf_addf(&what, ", did you mean \"%s\"?%s", meant, longer ? " Put it in quotes" : "");
    for (size_t i = 0; i < json_array_size(alerts) && i < SHOWN_MAX; i++) {
        const json_t *alert = json_array_get(alerts, i);
        kap_buf_adds(&what, i ? " or " : ": write ");
        if (json_object_get(alert, "name"))
            kap_buf_addf(&what, "'%s'", kap_json_get_cstr(alert, "name"));
        else
            kap_buf_addf(&what, "%s/%s", kap_json_get_cstr(alert, "topic"), kap_json_get_cstr(alert, "id"));
    }
    return kap_command_usage_error(what.p);
}

/* `all` is the index of all alerts, which is filled when it is first needed. With `completes`, the first words of a
 * name suffice. */
static int resolve_name(struct kap_client *c, const char *name, bool completes, json_t *all, json_t *found,
                        json_t *incidents)
{
    struct kap_error err;
    const char *slash = strchr(name, '/');
    const enum kap_status st = slash ? probe_event(c, name, slash, &err) : KAP_ENOTFOUND;
    if (st == KAP_ETIMEOUT)
        return kap_program_report_error(&err);
    json_auto_t *candidates = json_object();
    if (st == KAP_ENOTFOUND && fill_index(c, name, candidates, &err) != KAP_OK)
        return kap_program_report_error(&err);
    json_t *index = json_object_get(candidates, name) ? candidates : all;
    if (index == all && kap_alerts_probe_incident(c, name, &err) == KAP_OK) {
        json_array_append_new(incidents, json_string(name));
        return 0;
    }
    if (st == KAP_ENOTFOUND && index == all && fill_index(c, NULL, all, &err) != KAP_OK)
        return kap_program_report_error(&err);
    json_t *alerts = st == KAP_ENOTFOUND ? json_object_get(index, name) : NULL;
    if (st == KAP_ENOTFOUND && !alerts && completes)
        alerts = find_only_completion(index, name);
    const json_t *only = json_array_size(alerts) == 1 ? json_array_get(alerts, 0) : NULL;
    if (only)
        json_array_append_new(found, make_alert_name(kap_json_get_str(only, "topic"), kap_json_get_str(only, "id")));
    else if (!alerts && slash) /* The server may still know an alert that is not listed, from its history. */
        json_array_append_new(found, make_alert_name(kap_strn(name, (size_t)(slash - name)), kap_str(slash + 1)));
    else
        return report_unresolved(index, name);
    return 0;
}

int kap_alerts_resolve_names(struct kap_client *c, char **names, size_t n, json_t *alerts, json_t *incidents)
{
    json_t *index = json_object();
    int code = 0;
    for (size_t i = 0; i < n && code == 0; i++)
        code = resolve_name(c, names[i], false, index, alerts, incidents);
    json_decref(index);
    return code;
}

int kap_alerts_resolve_short_name(struct kap_client *c, const char *name, json_t *alerts, json_t *incidents)
{
    json_auto_t *index = json_object();
    return resolve_name(c, name, true, index, alerts, incidents);
}
