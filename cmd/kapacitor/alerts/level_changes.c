/* Loads the changes of alerts' levels for `kapacitor server compare` from a server's history or from a file, and writes
 * such a file by polling a server that has no history. level_changes.h explains the module and the file's format. */
#include "alerts/level_changes.h"

#include "alerts/alertmanager_client.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <time.h>

/* The number of changes that one request fetches. */
enum { PAGE_LIMIT = 1000 };

/* Returns a new string with the TASK in an alert node's topic, such as "main:TASK:alert2". It is empty for other
 * topics. */
static char *get_task_from_topic(const char *topic)
{
    const char *first = strchr(topic, ':'), *last = strrchr(topic, ':');
    return first && last > first ? kap_strndup(first + 1, (size_t)(last - first - 1)) : kap_strdup("");
}

/* Parses an event and appends it as a change. Returns false if it lacks a valid ID, level or time. */
static bool add_change(struct changes *all, const json_t *o)
{
    struct change c = { 0 };
    if (!kap_level_parse(kap_str(kap_json_get_cstr(o, "level")), &c.level) ||
        kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(o, "time")), &c.time_ns, NULL) != KAP_OK ||
        !json_object_get(o, "id"))
        return false;
    c.has_previous = kap_level_parse(kap_str(kap_json_get_cstr(o, "previousLevel")), &c.previous);
    c.topic = kap_strdup(kap_json_get_cstr(o, "topic"));
    c.id = kap_strdup(kap_json_get_cstr(o, "id"));
    c.task = *kap_json_get_cstr(o, "task") ? kap_strdup(kap_json_get_cstr(o, "task")) : get_task_from_topic(c.topic);
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n++] = c;
    return true;
}

static void free_change(struct change *c)
{
    kap_free(c->topic);
    kap_free(c->id);
    kap_free(c->task);
}

void changes_done(struct changes *c)
{
    for (size_t i = 0; i < c->n; i++)
        free_change(&c->v[i]);
    kap_free(c->v);
    definitions_done(&c->tasks);
    *c = (struct changes){ 0 };
}

static int compare_times(const void *a, const void *b)
{
    const struct change *x = a, *y = b;
    return (x->time_ns > y->time_ns) - (x->time_ns < y->time_ns);
}

static void sort_changes(struct changes *c)
{
    if (c->n)
        qsort(c->v, c->n, sizeof *c->v, compare_times);
}

/* --- Fetching from a server's history --- */

/* Appends the next page of the history to `all`, and sets `*total` to the number of changes in the whole range. */
static enum kap_status fetch_page(struct kap_client *c, int64_t from_ns, int64_t to_ns, struct changes *all,
                                  size_t *total, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *response = NULL, *change;
    size_t i;
    kap_buf_adds(&path, "/alerts/history?from=");
    kap_time_rfc3339nano(&path, from_ns);
    kap_buf_adds(&path, "&to=");
    kap_time_rfc3339nano(&path, to_ns);
    kap_buf_addf(&path, "&limit=%d&offset=%zu", PAGE_LIMIT, all->n);
    KAP_TRY(kap_client_call_json(c, "GET", path.p, NULL, &response, err));
    json_array_foreach(json_object_get(response, "changes"), i, change)(void) add_change(all, change);
    *total = (size_t)json_integer_value(json_object_get(response, "total"));
    (void)kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(response, "known-since")), &all->since_ns, NULL);
    json_decref(response);
    return KAP_OK;
}

enum kap_status changes_fetch(struct kap_client *c, int64_t from_ns, int64_t to_ns, struct changes *ret,
                              struct kap_error *err)
{
    struct changes all = { .has_topics = true };
    enum kap_status st;
    size_t total = 0, before;
    do {
        before = all.n;
        st = fetch_page(c, from_ns, to_ns, &all, &total, err);
    } while (st == KAP_OK && all.n < total && all.n > before);
    if (st != KAP_OK) {
        changes_done(&all);
        return st;
    }
    sort_changes(&all);
    *ret = all;
    return KAP_OK;
}

/* --- Reading a file --- */

/* Reads the header line {"collected": {"since": .., "every": .., "definitions": {..}}}. Each run of changes_collect()
 * appends one; the first gives the start, and the last gives the interval and the tasks. */
static void read_header(struct changes *all, const json_t *head)
{
    if (all->since_ns == 0)
        (void)kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(head, "since")), &all->since_ns, NULL);
    (void)kap_duration_parse_go(kap_str(kap_json_get_cstr(head, "every")), &all->every_ns, NULL);
    definitions_done(&all->tasks);
    definitions_from_json(json_object_get(head, "definitions"), &all->tasks);
    all->has_tasks = all->has_topics = true;
}

/* Removes the events that do not change their alert's level, which are most of those that a `log` handler writes. Such
 * a handler writes no topic, and several tasks may use the same ID, so for its events the previous level in the event
 * itself decides. */
static void drop_repeated(struct changes *all)
{
    struct kap_map *levels = kap_map_new(); /* Maps each alert to the name of its latest level. */
    size_t kept = 0;
    for (size_t i = 0; i < all->n; i++) {
        KAP_AUTO_BUF struct kap_buf key = { 0 };
        kap_buf_addf(&key, "%s%c%s", all->v[i].topic, 0, all->v[i].id);
        const char *before = kap_map_get(levels, kap_buf_str(&key)), *now = kap_level_name(all->v[i].level);
        const bool trusts_previous = !*all->v[i].topic && all->v[i].has_previous;
        if (before && !trusts_previous ? before == now : all->v[i].level == all->v[i].previous) {
            free_change(&all->v[i]);
            continue;
        }
        kap_map_put(levels, kap_buf_str(&key), (void *)(uintptr_t)now);
        all->v[kept++] = all->v[i];
    }
    all->n = kept;
    kap_map_free(levels);
}

enum kap_status changes_read(const char *path, struct changes *ret, struct kap_error *err)
{
    struct changes all = { 0 };
    char *line = NULL;
    size_t size = 0, number = 0;
    FILE *f = fopen(path, "re");
    if (!f)
        return kap_fail(err, KAP_EIO, "cannot open %s: %s", path, strerror(errno));
    enum kap_status st = KAP_OK;
    for (ssize_t n; st == KAP_OK && (n = getline(&line, &size, f)) > 0;) {
        number++;
        if (kap_str_trim(kap_strn(line, (size_t)n)).n == 0)
            continue;
        json_t *o = json_loadb(line, (size_t)n, JSON_ALLOW_NUL, NULL);
        const json_t *head = json_object_get(o, "collected");
        if (head)
            read_header(&all, head);
        /* An invalid last line is ignored, because it may still be incomplete. */
        else if (!add_change(&all, o) && !feof(f))
            st = kap_fail(err, KAP_EINVAL, "%s line %zu is no alert: it must be JSON with id, level and time", path,
                          number);
        json_decref(o);
    }
    free(line);
    fclose(f);
    if (st != KAP_OK) {
        changes_done(&all);
        return st;
    }
    sort_changes(&all);
    if (all.since_ns == 0 && all.n)
        all.since_ns = all.v[0].time_ns;
    drop_repeated(&all);
    *ret = all;
    return KAP_OK;
}

/* --- Polling a server without a history --- */

/* The state of polling a server and appending the changes to a file. */
struct collector {
    struct kap_client *client;
    bool is_alertmanager;
    FILE *file;
    const char *path;
    /* The last known level of each alert, as {TOPIC: {ID: LEVEL}}. */
    json_t *levels;
    /* Maps each topic to its count of events at the last poll. A topic whose count is unchanged need not be read. */
    json_t *counts;
    /* No poll has succeeded yet, so the levels that are found are the starting point, and not changes. */
    bool is_first_poll;
};

/* Appends the object as one line. Fails with KAP_ESTATE, by which callers distinguish a write error from a failed
 * request. */
static enum kap_status write_line(const struct collector *c, const json_t *o, struct kap_error *err)
{
    const bool ok = json_dumpf(o, c->file, JSON_COMPACT) == 0 && fputc('\n', c->file) != EOF && fflush(c->file) == 0;
    return ok ? KAP_OK : kap_fail(err, KAP_ESTATE, "cannot write %s: %s", c->path, strerror(errno));
}

/* Sets "time" in `line` to the time of the alert's latest event. If the alert was OK before (`begins`), its "duration"
 * is subtracted, which gives the time when it began. */
static void set_time(json_t *line, const json_t *state, bool begins)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    int64_t time_ns;
    if (!begins || kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(state, "time")), &time_ns, NULL) != KAP_OK) {
        json_object_set(line, "time", json_object_get(state, "time"));
        return;
    }
    kap_time_rfc3339nano(&out, time_ns - json_integer_value(json_object_get(state, "duration")));
    json_object_set_new(line, "time", json_string(out.p));
}

/* Writes a line if the alert's level differs from the one in `levels`, which maps the topic's IDs to levels, and
 * updates `levels`. The first poll only updates it. */
static enum kap_status record_event(const struct collector *c, const char *topic, json_t *levels, const json_t *event,
                                    struct kap_error *err)
{
    const json_t *state = json_object_get(event, "state");
    const char *id = kap_json_get_cstr(event, "id"), *level = kap_json_get_cstr(state, "level");
    const char *before = *kap_json_get_cstr(levels, id) ? kap_json_get_cstr(levels, id) : "OK";
    if (strcmp(before, level) == 0)
        return KAP_OK;
    json_t *line = json_pack("{s:s, s:s, s:s, s:s, s:s}", "topic", topic, "id", id, "level", level, "previousLevel",
                             before, "message", kap_json_get_cstr(state, "message"));
    set_time(line, state, strcmp(before, "OK") == 0);
    const enum kap_status st = c->is_first_poll ? KAP_OK : write_line(c, line, err);
    json_object_set_new(levels, id, json_string(level)); /* This frees the string that `before` points to. */
    json_decref(line);
    return st;
}

/* Fetches the alerts of one topic, and writes their changes. */
static enum kap_status poll_topic(const struct collector *c, const char *topic, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *response = NULL, *event, *levels = json_object_get(c->levels, topic);
    size_t i;
    kap_buf_adds(&path, "/alerts/topics/");
    kap_client_escape(&path, topic);
    kap_buf_adds(&path, "/events?min-level=OK");
    enum kap_status st = kap_client_call_json(c->client, "GET", path.p, NULL, &response, err);
    if (!levels)
        json_object_set_new(c->levels, topic, levels = json_object());
    json_array_foreach(json_object_get(response, "events"), i, event)
    {
        if (st == KAP_OK)
            st = record_event(c, topic, levels, event, err);
    }
    json_decref(response);
    return st == KAP_ENOTFOUND ? KAP_OK : st; /* The topic may have been deleted since it was listed. */
}

/* Polls all topics that have had events since the last poll. */
static enum kap_status poll_topics(struct collector *c, struct kap_error *err)
{
    json_t *response = NULL, *topic;
    size_t i;
    KAP_TRY(kap_client_call_json(c->client, "GET", "/alerts/topics", NULL, &response, err));
    enum kap_status st = KAP_OK;
    json_array_foreach(json_object_get(response, "topics"), i, topic)
    {
        const char *id = kap_json_get_cstr(topic, "id");
        json_t *count = json_object_get(topic, "collected");
        if (st != KAP_OK || (count && json_equal(count, json_object_get(c->counts, id))))
            continue;
        st = poll_topic(c, id, err);
        if (st == KAP_OK && count)
            json_object_set(c->counts, id, count);
    }
    json_decref(response);
    c->is_first_poll = c->is_first_poll && st != KAP_OK;
    return st;
}

/* Sets an alert of Alertmanager in `states`, under the ID that it has in Kapacitor. */
static void add_posted_state(const json_t *alert, json_t *states)
{
    struct kap_event *ev = kap_event_new();
    json_t *labels = json_object_get(alert, "labels");
    ev->topic = KAP_STR(KAP_POSTED_TOPIC);
    ev->task = kap_json_get_str(labels, "alertname");
    kap_posted_event_set_labels(ev, labels);
    json_object_setn_new(states, ev->id.p, ev->id.n,
                         json_pack("{s:s, s:O*}", "level", kap_level_name(kap_labels_get_level(ev->tags)), "time",
                                   json_object_get(alert, "startsAt")));
    kap_event_unref(ev);
}

/* Polls an Alertmanager. It lists only open alerts, so one that is gone has ended now. */
static enum kap_status poll_alertmanager(struct collector *c, struct kap_error *err)
{
    json_auto_t *alerts = NULL, *states = json_object(), *ended = json_pack("{s:s}", "level", "OK");
    KAP_TRY(alertmanager_fetch_list(c->client, "/api/v2/alerts", &alerts, err));
    if (!json_object_get(c->levels, KAP_POSTED_TOPIC))
        json_object_set_new(c->levels, KAP_POSTED_TOPIC, json_object());
    json_t *levels = json_object_get(c->levels, KAP_POSTED_TOPIC);
    kap_json_set_time(ended, "time", kap_clock_wall(&kap_clock_system));
    for (void *it = json_object_iter(levels); it; it = json_object_iter_next(levels, it))
        json_object_set(states, json_object_iter_key(it), ended);
    for (size_t i = 0; i < json_array_size(alerts); i++)
        add_posted_state(json_array_get(alerts, i), states);
    c->is_first_poll = false;
    for (void *it = json_object_iter(states); it; it = json_object_iter_next(states, it)) {
        json_auto_t *event = json_pack("{s:s, s:O}", "id", json_object_iter_key(it), "state",
                                       json_object_iter_value(it));
        KAP_TRY(record_event(c, KAP_POSTED_TOPIC, levels, event, err));
        if (json_object_iter_value(it) == ended)
            json_object_del(levels, json_object_iter_key(it));
    }
    return KAP_OK;
}

/* Writes the header line with the current time, the polling interval and the server's tasks. */
static enum kap_status write_header(const struct collector *c, int64_t every_ns, struct kap_error *err)
{
    struct definitions all = { 0 };
    KAP_AUTO_BUF struct kap_buf since = { 0 }, every = { 0 };
    if (!c->is_alertmanager)
        KAP_TRY(definitions_fetch_tasks(c->client, &all, err));
    kap_time_rfc3339nano(&since, kap_clock_wall(&kap_clock_system));
    kap_duration_format_go(&every, every_ns);
    json_t *head = json_pack("{s:{s:s, s:s, s:o}}", "collected", "since", since.p, "every", every.p, "definitions",
                             definitions_to_json(&all));
    const enum kap_status st = write_line(c, head, err);
    json_decref(head);
    definitions_done(&all);
    return st;
}

/* Restores the last known levels from the file if it exists, so that an interrupted collection can be continued. */
static void restore_levels(struct collector *c)
{
    struct changes before;
    if (changes_read(c->path, &before, NULL) != KAP_OK)
        return;
    c->is_first_poll = before.since_ns == 0;
    for (size_t i = 0; i < before.n; i++) {
        json_t *levels = json_object_get(c->levels, before.v[i].topic);
        if (!levels)
            json_object_set_new(c->levels, before.v[i].topic, levels = json_object());
        json_object_set_new(levels, before.v[i].id, json_string(kap_level_name(before.v[i].level)));
    }
    changes_done(&before);
}

/* Writes the header, and polls until the time is over or the file cannot be written. Of consecutive failed polls, only
 * the first is reported. */
static enum kap_status run_polling(struct collector *c, int64_t every_ns, int64_t for_ns, struct kap_error *err)
{
    const struct timespec pause = { every_ns / KAP_S, every_ns % KAP_S };
    const int64_t end_ns = for_ns ? kap_clock_mono(&kap_clock_system) + for_ns : INT64_MAX;
    bool last_poll_failed = false;
    KAP_TRY(write_header(c, every_ns, err));
    for (;;) {
        struct kap_error why;
        const enum kap_status st = c->is_alertmanager ? poll_alertmanager(c, &why) : poll_topics(c, &why);
        if (st == KAP_ESTATE)
            return kap_fail(err, st, "%s", why.msg);
        if (st != KAP_OK && !last_poll_failed)
            fprintf(stderr, "%s; trying again\n", why.msg);
        last_poll_failed = st != KAP_OK;
        if (kap_clock_mono(&kap_clock_system) + every_ns > end_ns)
            return KAP_OK;
        (void)nanosleep(&pause, NULL);
    }
}

enum kap_status changes_collect(struct kap_client *client, bool is_alertmanager, const char *path, int64_t every_ns,
                                int64_t for_ns, struct kap_error *err)
{
    struct collector c = { .client = client,
                           .is_alertmanager = is_alertmanager,
                           .path = path,
                           .levels = json_object(),
                           .counts = json_object(),
                           .is_first_poll = true };
    restore_levels(&c);
    /* The file is private, because the tasks' scripts may contain secrets. */
    const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    c.file = fd < 0 ? NULL : fdopen(fd, "a");
    const enum kap_status st = c.file ? run_polling(&c, every_ns, for_ns, err)
                                      : kap_fail(err, KAP_EIO, "cannot open %s: %s", path, strerror(errno));
    if (c.file)
        fclose(c.file);
    json_decref(c.levels);
    json_decref(c.counts);
    return st;
}
