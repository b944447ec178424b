/* Implements route_tests.h. The site's handlers go into a private registry of topics, which predicts routes as the
 * server's does for `alert route` and the plan. All services are assumed to work, and all schedules to have people. */
#include "tasks/route_tests.h"

#include "alerts/handlers/handlers.h"
#include "alerts/silences/silences.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/listing/filter.h"
#include "alerts/state/topics/predicted_route.h"
#include "base/encoding/json_member.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "client/program.h"
#include "config/definitions/silences.h"
#include "definitions/alertmanager_file.h"
#include "oncall/read.h"

#include <fnmatch.h>
#include <unistd.h>

struct site {
    struct kap_topics *topics;
    struct kap_silences *silences;
    /* The sections of all kinds of handlers. The array belongs to the site. */
    struct kap_str *sections;
    size_t nsections, sections_cap;
};

/* --- The site --- */

static bool has_entry(const char *folder, const char *name)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, name);
    return access(path, F_OK) == 0;
}

/* Returns the folder of the test file's site, which the caller frees, or NULL if there is none. */
static char *find_site(const char *path)
{
    KAP_AUTO_FREE char *folder = realpath(path, NULL);
    for (char *slash; folder && (slash = strrchr(folder, '/'));) {
        *slash = '\0';
        if (has_entry(folder, "handlers") || has_entry(folder, ALERTMANAGER_FILE))
            return KAP_STEAL(folder);
    }
    return NULL;
}

static void get_empty_env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    *ret = (struct kap_handler_env){ 0 };
}

static enum kap_status add_handler(struct site *site, const struct definition *d, struct kap_error *err)
{
    struct kap_handler_spec spec;
    KAP_TRY(kap_handler_spec_read(d->body, NULL, &spec, err));
    const enum kap_status st = kap_topics_put_handler(site->topics, &spec, err);
    kap_handler_spec_done(&spec);
    return st;
}

/* The silence applies from the beginning of time, so that the result of a case does not depend on today's date. */
static enum kap_status add_silence(struct site *site, const struct definition *d, struct kap_error *err)
{
    struct kap_silence silence;
    json_auto_t *named = json_deep_copy(d->body);
    json_object_set_new(named, "id", json_string(d->id));
    KAP_TRY(kap_alert_filter_expand_in_silence(named, err));
    KAP_TRY(kap_silence_make(named, 1, &silence, err));
    kap_silences_put(site->silences, &silence);
    return KAP_OK;
}

static enum kap_status add_definitions(struct site *site, const struct definitions *all, struct kap_error *err)
{
    for (size_t i = 0; i < all->n; i++) {
        const struct definition *d = &all->v[i];
        if (d->kind != DEFINITION_HANDLER && d->kind != DEFINITION_SILENCE)
            continue;
        if (d->error)
            return kap_fail(err, KAP_EINVAL, "%s: %s", d->path, d->error);
        if ((d->kind == DEFINITION_HANDLER ? add_handler(site, d, err) : add_silence(site, d, err)) != KAP_OK)
            return kap_wrap(err, "%s", d->path);
    }
    return KAP_OK;
}

/* Fills in the site of the test file. The caller closes it, also after a failure. */
static enum kap_status open_site(const char *path, struct site *site, struct kap_error *err)
{
    KAP_AUTO_FREE char *dir = find_site(path);
    struct definitions all;
    site->silences = kap_silences_new();
    site->topics = kap_topics_new(
        &(struct kap_topics_options){ .types = kap_handler_types, .env = get_empty_env, .silences = site->silences });
    for (const struct kap_handler_type *const *type = kap_handler_types; *type; type++) {
        KAP_GROW(site->sections, site->sections_cap, site->nsections + 1);
        site->sections[site->nsections++] = kap_str((*type)->section ? (*type)->section : "");
    }
    if (!dir)
        return kap_fail(err, KAP_ENOTFOUND, "no folder above it has handlers or " ALERTMANAGER_FILE);
    KAP_TRY(definitions_read(dir, &all, err));
    alertmanager_file_add(&all, dir, NULL, NULL);
    const enum kap_status st = add_definitions(site, &all, err);
    definitions_done(&all);
    return st;
}

static void close_site(struct site *site)
{
    kap_topics_free(site->topics);
    kap_silences_free(site->silences);
    kap_free(site->sections);
}

/* --- Routing --- */

/* Adds the name of a notified receiver to the keys of the JSON object `names`. */
static void add_receiver(void *names, const struct kap_predicted_receiver *r)
{
    const struct kap_handler *h = r->handler;
    if (h->type->internal || (!r->is_notified && !r->lacks_people))
        return;
    const struct kap_str own = h->rules.receiver ? kap_sym_str(h->rules.receiver) : h->id;
    KAP_AUTO_FREE char *name = h->type->escalates
                                   ? kap_asprintf("schedule:%.*s", KAP_STR_ARG(*(const struct kap_str *)h->options))
                                   : kap_strndup(own.p, own.n);
    json_object_set_new(names, name, json_true());
}

/* Returns a new object whose keys are the receivers at this time. */
static json_t *list_receivers(const struct site *site, const struct kap_event *ev, int64_t wall_ns)
{
    json_t *names = json_object();
    kap_topics_predict_route(
        site->topics, &(struct kap_route_query){ ev, &ev->topic, 1, wall_ns, .follows_aggregates = true,
                                                 .assumed_sections = { .v = site->sections, .n = site->nsections },
                                                 .fn = add_receiver, .ctx = names });
    return names;
}

/* Sets `*ret` to the receivers of a case. One without a time must have the same ones in each half hour of a week, so
 * that it cannot pass by day and fail by night. */
static enum kap_status route_event(const struct site *site, const struct kap_event *ev, const json_t *at, json_t **ret,
                                   struct kap_error *err)
{
    int64_t first_ns = kap_clock_wall(&kap_clock_system);
    if (at)
        KAP_TRY(kap_time_parse_rfc3339(kap_json_text(at), &first_ns, err));
    *ret = list_receivers(site, ev, first_ns);
    for (int64_t later_ns = 0; !at && later_ns < 7 * 24 * KAP_HOUR; later_ns += 30 * KAP_MINUTE) {
        json_auto_t *later = list_receivers(site, ev, first_ns + later_ns);
        if (!json_equal(later, *ret))
            return kap_fail(err, KAP_EINVAL, "its route depends on the time, so it needs \"at\"");
    }
    return KAP_OK;
}

/* Routes the alert of a case, whose level follows from its label "severity" as for a posted alert. */
static enum kap_status route_case(const struct site *site, const json_t *one, json_t **ret, struct kap_error *err)
{
    json_t *labels = json_object_get(one, "labels"), *value;
    KAP_AUTO_FREE struct kap_tag *tags = KAP_ARRAY(struct kap_tag, json_object_size(labels) + 1);
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    const char *key;
    size_t n = 0;
    json_object_foreach(labels, key, value)
    {
        if (!json_is_string(value))
            return kap_fail(err, KAP_EINVAL, "the label %s must be a text", key);
        if (strcmp(key, "alertname") != 0 && json_string_length(value))
            tags[n++] = (struct kap_tag){ kap_sym_c(key), kap_json_text(value) };
    }
    struct kap_event ev = { .name = kap_json_get_str(labels, "alertname"),
                            .topic = json_object_get(one, "topic") ? kap_json_get_str(one, "topic")
                                                                   : KAP_STR(KAP_POSTED_TOPIC),
                            .tags = kap_tags_new(tags, n),
                            .from_labels = true };
    kap_labels_write_id(ev.name, ev.tags, ev.topic, &id);
    ev.id = kap_buf_str(&id);
    ev.level = kap_labels_get_level(ev.tags);
    ev.task = ev.node = ev.run = ev.message = ev.details = ev.group = ev.category = KAP_STR("");
    const enum kap_status st = route_event(site, &ev, json_object_get(one, "at"), ret, err);
    kap_tags_unref(ev.tags);
    return st;
}

/* --- Cases --- */

static void add_names(const char *label, json_t *names, struct kap_buf *out)
{
    kap_buf_addf(out, "    %s: %s", label, json_object_size(names) ? "" : "nobody");
    for (void *it = json_object_iter(names); it; it = json_object_iter_next(names, it))
        kap_buf_addf(out, "%s%s", it == json_object_iter(names) ? "" : ", ", json_object_iter_key(it));
    kap_buf_addc(out, '\n');
}

/* Runs one case and counts it. `title` names it in the output. Fails if the case is invalid. */
static enum kap_status run_case(const struct site *site, const json_t *one, const char *title, bool is_verbose,
                                struct kap_buf *out, struct kap_task_test_result *result, struct kap_error *err)
{
    static const char *const keys[] = { "name", "labels", "topic", "at", "notifies", NULL };
    const json_t *notifies = json_object_get(one, "notifies");
    json_auto_t *expected = json_object(), *notified = NULL;
    KAP_TRY(kap_on_call_check_keys(one, keys, err));
    if (!json_is_array(notifies) || !json_is_object(json_object_get(one, "labels")))
        return kap_fail(err, KAP_EINVAL, "it needs the mapping \"labels\" and the list \"notifies\"");
    for (size_t i = 0; i < json_array_size(notifies); i++)
        json_object_set_new(expected, kap_json_text(json_array_get(notifies, i)).p, json_true());
    KAP_TRY(route_case(site, one, &notified, err));
    if (json_equal(expected, notified)) {
        result->passed++;
        if (is_verbose)
            kap_buf_addf(out, "ok   %s\n", title);
        return KAP_OK;
    }
    result->failed++;
    kap_buf_addf(out, "FAIL %s\n", title);
    add_names("expected", expected, out);
    add_names("notified", notified, out);
    return KAP_OK;
}

/* Returns the file's first document, in which each scalar is a text, or NULL if it cannot be read. `*ret_lines` is as
 * for kap_yaml_read_located(). The caller frees both. */
static json_t *read_file(const char *path, struct kap_map **ret_lines)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_auto_t *documents = NULL;
    struct kap_error ignored; /* The file then counts as the test of a task, which reports the error. */
    *ret_lines = NULL;
    if (kap_program_read_file(path, &text, &ignored) != KAP_OK ||
        kap_yaml_read_located(kap_buf_str(&text), &documents, ret_lines, &ignored) != KAP_OK)
        return NULL;
    return json_incref(json_array_get(documents, 0));
}

bool route_tests_recognize_file(const char *path)
{
    struct kap_map *lines;
    json_auto_t *file = read_file(path, &lines);
    kap_map_free(lines);
    return json_object_get(file, "routes") != NULL;
}

enum kap_status route_tests_run_file(const char *path, const struct kap_task_test_options *options, struct kap_buf *out,
                                     struct kap_task_test_result *ret, struct kap_error *err)
{
    struct site site = { 0 };
    struct kap_map *lines;
    json_auto_t *file = read_file(path, &lines);
    const json_t *cases = json_object_get(file, "routes");
    enum kap_status st = open_site(path, &site, err);
    if (st == KAP_OK && (json_object_size(file) != 1 || json_array_size(cases) == 0))
        st = kap_fail(err, KAP_EINVAL, "it must have a list of cases under \"routes\", and no other key");
    if (st != KAP_OK)
        (void)kap_wrap(err, "%s", path);
    for (size_t i = 0; st == KAP_OK && i < json_array_size(cases); i++) {
        const json_t *one = json_array_get(cases, i);
        const char *name = kap_json_get_cstr(one, "name");
        KAP_AUTO_FREE char *title = kap_asprintf("%s:%zu%s%s", path, kap_yaml_find_line(lines, one, NULL),
                                                 *name ? ": " : "", name);
        if ((!options->run || fnmatch(options->run, name, 0) == 0) &&
            run_case(&site, one, title, options->verbose, out, ret, err) != KAP_OK)
            st = kap_wrap(err, "%s", title);
    }
    close_site(&site);
    kap_map_free(lines);
    return st;
}
