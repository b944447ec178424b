/* The route POST /alerts/retire, which removes *subjects* from all rules until they write again, and alert_retire.h. A
 * subject is a host, or anything else that tags name. A *pattern* has wildcards in its values, and stands for all
 * subjects that match it and are known to a task or an open alert. With a duration of 0, which undoes a retirement, it
 * also stands for the retired subjects whose points are still ignored. */
#include "api/console/alerts/alert_retire.h"

#include "alerts/silences/matcher.h"
#include "alerts/state/events/forwarded_event.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/table/table.h"
#include "api/console/routes.h"
#include "api/v1/resource.h"
#include "base/containers/sort.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "cluster/alerts/alerts_api.h"
#include "config/definitions/retirements.h"
#include "stream/engine/ordered_input.h"
#include "stream/engine/silent_groups.h"
#include "stream/nodes/alert/alert_by_id.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

/* For how long the points of a retired host are ignored by default, which leaves it time to shut down, and at most. */
#define SHUTDOWN_NS (10 * KAP_MINUTE)
#define SHUTDOWN_MAX_NS (24 * KAP_HOUR)
/* A host counts as silent if no task has had its data for this long, or since its deadman's alert began. */
#define SILENT_NS (5 * KAP_MINUTE)

/* A request has at most NAMES_MAX names, whose patterns may match SUBJECTS_MAX subjects. */
enum { NAMES_MAX = 100, SUBJECTS_MAX = 2000, TAGS_MAX = 16, NAME_BYTES_MAX = 255 };

static struct kap_retirement_terms make_terms(const struct kap_api *api, struct kap_str by, int64_t for_ns)
{
    const int64_t now_ns = kap_clock_wall(kap_engine_clock(api->engine));
    return (struct kap_retirement_terms){ kap_retirement_choose_start(now_ns), now_ns + for_ns,
                                          kap_sym(by.n <= NAME_BYTES_MAX ? by : KAP_STR("")),
                                          .covers_old_rows = for_ns > 0 };
}

/* Finds the groups of all tasks that have this tag. */
static struct kap_found_groups find_groups_by_tag(const struct kap_api *api, const char *key, struct kap_str value)
{
    const struct kap_tags *tags = kap_tags_new(&(struct kap_tag){ kap_sym_c(key), value }, 1);
    const struct kap_found_groups found = kap_engine_find_groups(api->engine, tags, NULL, NULL);
    kap_tags_unref(tags);
    return found;
}

/* Returns whether a deadman has raised the alert for a group with tags. */
static bool is_of_deadman(const struct kap_listed_alert *a)
{
    return kap_str_is(a->name, "stats") && a->tags->n && a->nfields == 1 &&
           kap_str_is(kap_sym_str(a->fields[0].key), "emitted");
}

void kap_alert_retire_if_silent(const struct kap_api *api, const struct kap_listed_alert *a, struct kap_str by)
{
    if (!is_of_deadman(a))
        return;
    const struct kap_str *host = kap_tags_get(a->tags, kap_sym_c(KAP_HOST_TAG));
    struct kap_retirement r = { a->tags, kap_sym(a->task), make_terms(api, by, 0), .covers_host = true };
    struct kap_error err;
    r.terms.until_ns = KAP_MAX(a->open_ns, r.terms.until_ns - SILENT_NS);
    if (host && host->n && find_groups_by_tag(api, KAP_HOST_TAG, *host).arrival_ns + KAP_S <= r.terms.until_ns)
        r.task = kap_sym_empty;
    if (kap_stored_retirements_put(api->retirements, &r, &err) != KAP_OK)
        kap_log(KAP_LOG_WARN, "alert", "cannot retire the group of an ended alert", kap_kv_n("id", a->id),
                kap_kv_s("err", err.msg));
}

/* --- Reading a request --- */

struct subject {
    const struct kap_tags *tags;
    /* The name in "hosts", or an empty string if the request has given the tags. */
    struct kap_str host;
    /* A pattern has matched the subject. */
    bool is_matched;
    /* The affected groups, alerts and tasks. The keys of the object `tasks` are the IDs of the tasks. */
    size_t ngroups, nalerts;
    json_t *tasks;
    /* If the subject is a part of a host, the keys are the tasks that have any group of that host. Otherwise NULL. */
    json_t *host_tasks;
};

struct retire_request {
    const struct kap_api *api;
    struct kap_str by;
    int64_t for_ns;
    bool is_dry_run;
    struct subject *subjects;
    size_t n, cap;
    /* The commands that end the alerts which no task will end. */
    struct kap_buf *ends;
    size_t nends, ends_cap;
};

static bool is_valid_name(struct kap_str name)
{
    return name.n > 0 && name.n <= NAME_BYTES_MAX;
}

/* Adds a subject, and takes over the reference to its tags. */
static void add_subject(struct retire_request *r, struct subject subject)
{
    KAP_GROW(r->subjects, r->cap, r->n + 1);
    r->subjects[r->n++] = subject;
}

/* The search for the subjects that match a pattern. */
struct pattern_search {
    const struct kap_tags *pattern;
    /* Maps the values of each match to a reference to its tags. */
    struct kap_map *matches;
    /* A group or an alert has the very values of the pattern, which is then an ordinary name. */
    bool is_literal;
};

static void match_tags(void *ctx, const struct kap_tags *tags)
{
    struct pattern_search *search = ctx;
    struct kap_tag found[TAGS_MAX];
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    for (uint32_t i = 0; i < search->pattern->n; i++) {
        const struct kap_tag *wanted = &search->pattern->v[i];
        const struct kap_str *value = kap_tags_get(tags, wanted->key);
        if (!value || !is_valid_name(*value) || !kap_wildcard_matches(wanted->val, *value))
            return;
        found[i] = (struct kap_tag){ wanted->key, *value };
        kap_buf_addf(&key, "%zu:%.*s", value->n, KAP_STR_ARG(*value));
    }
    search->is_literal |= kap_retirement_has_all_tags(tags, search->pattern);
    if (kap_map_len(search->matches) <= SUBJECTS_MAX && !kap_map_get(search->matches, kap_buf_str(&key)))
        (void)kap_map_put(search->matches, kap_buf_str(&key),
                          (void *)(uintptr_t)kap_tags_new(found, search->pattern->n));
}

static void match_alert(void *search, const struct kap_listed_alert *a)
{
    if (!a->ended_ns)
        match_tags(search, a->tags);
}

/* Matches the retired subjects whose points are still ignored, because no task or alert knows them any more. */
static enum kap_status match_retirements(const struct kap_api *api, struct pattern_search *search,
                                         struct kap_error *err)
{
    const int64_t now_ns = kap_clock_wall(kap_engine_clock(api->engine));
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_json_array(&j);
    const enum kap_status status = kap_stored_retirements_write(api->retirements, now_ns - SHUTDOWN_MAX_NS, &j, err);
    kap_json_array_end(&j);
    json_auto_t *all = kap_json_tree_done(&j);
    for (size_t i = 0; i < json_array_size(all); i++) {
        const struct kap_tags *tags = kap_retirement_read_tags(json_object_get(json_array_get(all, i), "tags"));
        struct kap_retirement_terms terms;
        /* A pattern without a match was stored as a name, and must not count as an exact match now. */
        if (tags->n == search->pattern->n && !kap_retirement_has_all_tags(tags, search->pattern) &&
            kap_retirements_find(api->retirements->set, KAP_STR(""), NULL, tags, &terms) && terms.until_ns > now_ns)
            match_tags(search, tags);
        kap_tags_unref(tags);
    }
    return status;
}

/* Orders the matches of one pattern, which have the same keys, by their values. */
static int compare_matches(const void *a, const void *b)
{
    const struct kap_tags *left = ((const struct subject *)a)->tags, *right = ((const struct subject *)b)->tags;
    int order = 0;
    for (uint32_t i = 0; i < left->n && order == 0; i++)
        order = kap_str_cmp(left->v[i].val, right->v[i].val);
    return order;
}

static bool has_wildcard(const struct kap_tags *tags)
{
    for (const struct kap_tag *tag = tags->v; tag < tags->v + tags->n; tag++)
        if (memchr(tag->val.p, '*', tag->val.n) || memchr(tag->val.p, '?', tag->val.n))
            return true;
    return false;
}

/* Adds the subjects that match the tags, in the order of their values. Adds none unless the tags are a pattern. */
static enum kap_status add_matches(struct retire_request *r, const struct kap_tags *pattern, struct kap_error *err)
{
    const size_t first = r->n;
    if (!has_wildcard(pattern) || r->n > SUBJECTS_MAX)
        return KAP_OK;
    struct pattern_search search = { pattern, kap_map_new() };
    struct kap_listing *listing = kap_listing_new(r->api->topics);
    kap_listing_each(listing, match_alert, &search);
    kap_listing_free(listing);
    kap_engine_each_group(r->api->engine, match_tags, &search);
    const enum kap_status status = r->for_ns == 0 ? match_retirements(r->api, &search, err) : KAP_OK;
    void *tags;
    for (size_t i = 0; kap_map_next(search.matches, &i, NULL, &tags);) {
        if (search.is_literal)
            kap_tags_unref(tags);
        else
            add_subject(r, (struct subject){ .tags = tags, .is_matched = true });
    }
    kap_map_free(search.matches);
    if (r->n > first)
        kap_sort(r->subjects + first, r->n - first, sizeof *r->subjects, compare_matches);
    return status;
}

/* Adds a host. The name is that of the first of the usual tags for hosts under which a task knows it. */
static enum kap_status add_host(struct retire_request *r, struct kap_str name, struct kap_error *err)
{
    static const char *const keys[] = { KAP_HOST_TAGS };
    const size_t count = r->n;
    if (!is_valid_name(name))
        return kap_fail(err, KAP_EINVAL, "the name of a host must be a text of 1 to %d bytes", NAME_BYTES_MAX);
    for (size_t k = 0; k < KAP_COUNT(keys); k++) {
        const struct kap_tags *pattern = kap_tags_new(&(struct kap_tag){ kap_sym_c(keys[k]), name }, 1);
        const enum kap_status status = add_matches(r, pattern, err);
        kap_tags_unref(pattern);
        if (status != KAP_OK || r->n > count)
            return status;
    }
    size_t i = 0;
    while (i < KAP_COUNT(keys) && find_groups_by_tag(r->api, keys[i], name).count == 0)
        i++;
    const struct kap_tag tag = { kap_sym_c(i < KAP_COUNT(keys) ? keys[i] : KAP_HOST_TAG), name };
    add_subject(r, (struct subject){ .tags = kap_tags_new(&tag, 1), .host = name });
    return KAP_OK;
}

static enum kap_status add_tags(struct retire_request *r, json_t *object, struct kap_error *err)
{
    bool is_valid = json_object_size(object) > 0 && json_object_size(object) <= TAGS_MAX;
    for (void *it = json_object_iter(object); it; it = json_object_iter_next(object, it))
        is_valid &= is_valid_name(kap_str(json_object_iter_key(it))) &&
                    is_valid_name(kap_json_text(json_object_iter_value(it)));
    if (!is_valid)
        return kap_fail(err, KAP_EINVAL,
                        "name each thing to retire by 1 to %d tags, whose names and values are texts of 1 to %d bytes",
                        TAGS_MAX, NAME_BYTES_MAX);
    const struct kap_tags *tags = kap_retirement_read_tags(object);
    const size_t count = r->n;
    const enum kap_status status = add_matches(r, tags, err);
    if (r->n > count)
        kap_tags_unref(tags);
    else
        add_subject(r, (struct subject){ .tags = tags });
    return status;
}

static enum kap_status read_request(struct retire_request *r, const json_t *body, struct kap_error *err)
{
    const json_t *hosts = json_object_get(body, "hosts"), *tags = json_object_get(body, "tags");
    const json_t *dry_run = json_object_get(body, "dry-run");
    const size_t count = json_array_size(hosts) + json_array_size(tags);
    if (count == 0 || count > NAMES_MAX || (hosts && !json_is_array(hosts)) || (tags && !json_is_array(tags)))
        return kap_fail(err, KAP_EINVAL,
                        "\"hosts\" must be a list of 1 to %d names, or \"tags\" a list of as many objects", NAMES_MAX);
    if (json_object_get(body, "for") &&
        (kap_duration_parse_influx(kap_json_get_str(body, "for"), &r->for_ns, NULL) != KAP_OK || r->for_ns < 0 ||
         r->for_ns > SHUTDOWN_MAX_NS))
        return kap_fail(err, KAP_EINVAL,
                        "\"for\" must be a duration with a unit, such as \"10m\", and at most \"24h\"");
    if (dry_run && !json_is_boolean(dry_run))
        return kap_fail(err, KAP_EINVAL, "\"dry-run\" must be true or false");
    r->is_dry_run = json_is_true(dry_run);
    for (size_t i = 0; i < json_array_size(hosts); i++)
        KAP_TRY(add_host(r, kap_str_trim(kap_json_text(json_array_get(hosts, i))), err));
    for (size_t i = 0; i < json_array_size(tags); i++)
        KAP_TRY(add_tags(r, json_array_get(tags, i), err));
    if (r->n > SUBJECTS_MAX)
        return kap_fail(err, KAP_EINVAL, "the patterns match more than %d things; retire them in parts", SUBJECTS_MAX);
    return KAP_OK;
}

/* --- Retiring --- */

static void add_task(void *tasks, struct kap_str task)
{
    json_object_setn_new(tasks, task.p, task.n, json_true());
}

/* Does nothing. A visit to a task shows only that it runs on this member. */
static void skip_task(struct kap_instance *s, void *ctx)
{
}

/* Returns whether the subject names a host and nothing else. That tag of an alert does not become outdated. */
static bool is_whole_host(const struct subject *s)
{
    return s->host.n || (s->tags->n == 1 && kap_tags_get(s->tags, kap_sym_c(KAP_HOST_TAG)));
}

/* Returns a new object for `host_tasks` of a subject with these tags, or NULL if they do not name a part of a host. */
static json_t *find_host_tasks(const struct kap_api *api, const struct kap_tags *tags)
{
    const struct kap_sym *key = kap_sym_c(KAP_HOST_TAG);
    const struct kap_str *host = kap_tags_get(tags, key);
    if (!host || tags->n == 1)
        return NULL;
    const struct kap_tags *host_tag = kap_tags_new(&(struct kap_tag){ key, *host }, 1);
    json_t *tasks = json_object();
    (void)kap_engine_find_groups(api->engine, host_tag, add_task, tasks);
    kap_tags_unref(host_tag);
    return tasks;
}

/* The arguments and the result of find_other_group(). */
struct group_search {
    const struct kap_listed_alert *alert;
    const struct subject *subject;
    bool is_found;
};

static void find_other_group(struct kap_instance *s, void *ctx)
{
    struct group_search *search = ctx;
    search->is_found = kap_alert_is_open_outside(s, search->alert->id, search->alert->tags, search->subject->tags);
}

/* Returns whether the alert may belong to a live group that is not being retired. The tags of an alert are those of a
 * past event, so they can match the subject although the host has changed them since. After an edit of its task, no
 * group has the alert until the next point, so any other group of the host counts too. */
static bool may_belong_to_other_group(const struct kap_api *api, const struct kap_listed_alert *a,
                                      const struct subject *s)
{
    struct group_search search = { a, s };
    if (a->no_data_ns || is_whole_host(s))
        return false;
    if (!json_object_getn(s->tasks, a->task.p, a->task.n) && json_object_getn(s->host_tasks, a->task.p, a->task.n))
        return true;
    (void)kap_engine_with_task(api->engine, a->task, find_other_group, &search, NULL);
    return search.is_found;
}

/* Counts an open alert for the subjects that it belongs to. It also prepares its end if its task cannot end it, because
 * that has lost the groups, as by an edit while the host was down. The alerts of cells are ended only for a whole host.
 * Otherwise the cell decides when it has copied the retirement, because only it knows the present tags. */
static void visit_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct retire_request *r = ctx;
    bool is_stateless = false;
    const bool is_forwarded = kap_str_is(a->node, KAP_FORWARDED_NODE);
    const bool is_posted = is_forwarded || kap_str_is(a->node, KAP_POSTED_RUN);
    if (a->ended_ns || (is_posted && !is_forwarded && !kap_labels_are_from_cell(a->tags, a->fields, a->nfields)))
        return;
    for (struct subject *s = r->subjects; s < r->subjects + r->n; s++) {
        if (!kap_retirement_has_all_tags(a->tags, s->tags) || (!is_posted && may_belong_to_other_group(r->api, a, s)))
            continue;
        s->nalerts++;
        s->ngroups += is_posted; /* The cell has a group for the alert. */
        is_stateless |= is_posted ? is_whole_host(s) : !json_object_getn(s->tasks, a->task.p, a->task.n);
    }
    if (r->is_dry_run || !is_stateless ||
        (!is_posted && kap_engine_with_task(r->api->engine, a->task, skip_task, NULL, NULL) != KAP_OK))
        return;
    KAP_GROW(r->ends, r->ends_cap, r->nends + 1);
    r->ends[r->nends] = (struct kap_buf){ 0 };
    kap_command_end((struct kap_row_name){ kap_sym_str(a->topics[0]), a->id }, a->changed_ns, r->by,
                    &r->ends[r->nends++]);
}

static enum kap_status store_retirements(const struct retire_request *r, struct kap_error *err)
{
    for (size_t i = 0; i < r->n; i++) {
        const struct kap_retirement retirement = { r->subjects[i].tags, kap_sym_empty,
                                                   make_terms(r->api, r->by, r->for_ns) };
        KAP_TRY(kap_stored_retirements_put(r->api->retirements, &retirement, err));
    }
    return KAP_OK;
}

/* Finds what the subjects affect, and stores their retirements unless the request is a dry run. */
static enum kap_status retire_subjects(struct retire_request *r, struct kap_error *err)
{
    for (struct subject *s = r->subjects; s < r->subjects + r->n; s++) {
        s->tasks = json_object();
        s->ngroups = kap_engine_find_groups(r->api->engine, s->tags, add_task, s->tasks).count;
        s->host_tasks = find_host_tasks(r->api, s->tags);
    }
    struct kap_listing *listing = kap_listing_new(r->api->topics);
    kap_listing_each(listing, visit_alert, r);
    kap_listing_free(listing);
    /* The retirements are stored first, so that a cell which sees an ended alert also finds the reason. */
    const enum kap_status status = r->is_dry_run ? KAP_OK : store_retirements(r, err);
    for (size_t i = 0; i < r->nends; i++) {
        if (status == KAP_OK)
            kap_alerts_send_command(r->api->alerts, kap_buf_str(&r->ends[i]));
        kap_buf_done(&r->ends[i]);
    }
    kap_free(r->ends);
    return status;
}

/* Returns the subject's tags as a text such as "host=a,path=/mnt", which is stored in `name`. */
static struct kap_str format_tags(const struct subject *s, struct kap_buf *name)
{
    kap_buf_reset(name);
    for (uint32_t i = 0; i < s->tags->n; i++)
        kap_buf_addf(name, "%s%s=%.*s", i ? "," : "", s->tags->v[i].key->s, KAP_STR_ARG(s->tags->v[i].val));
    return kap_buf_str(name);
}

static void write_response(const struct retire_request *r, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "unknown");
    for (const struct subject *s = r->subjects; s < r->subjects + r->n; s++)
        if (s->ngroups == 0 && !s->is_matched)
            kap_json_str(&j, s->host.n ? s->host : format_tags(s, &name));
    kap_json_array_end(&j);
    kap_json_member_array(&j, "retired");
    for (const struct subject *s = r->subjects; s < r->subjects + r->n; s++) {
        kap_json_object(&j);
        kap_json_member_str(&j, "name", format_tags(s, &name));
        kap_json_member_u64(&j, "groups", s->ngroups);
        kap_json_member_array(&j, "tasks");
        for (void *it = json_object_iter(s->tasks); it; it = json_object_iter_next(s->tasks, it))
            kap_json_str(&j, kap_str(json_object_iter_key(it)));
        kap_json_array_end(&j);
        kap_json_member_u64(&j, "alerts", s->nalerts);
        if (s->is_matched)
            kap_json_member_bool(&j, "matched", true);
        kap_json_object_end(&j);
    }
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

static void handle_retire(void *ctx, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf problem = { 0 };
    const struct kap_str text = kap_request_body(rq);
    json_auto_t *body = json_loadb(text.p, text.n, 0, NULL);
    struct kap_error err;
    struct retire_request r = { .api = ctx, .for_ns = SHUTDOWN_NS };
    r.by = kap_request_user(rq).n ? kap_request_user(rq) : kap_str_trim(kap_json_get_str(body, "by"));
    if (!body) {
        kap_json_describe_error(text, &problem);
        kap_reply_error(rq, 400, "invalid json: %s", problem.p);
    } else if (read_request(&r, body, &err) != KAP_OK || retire_subjects(&r, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
    } else {
        write_response(&r, rq);
    }
    for (size_t i = 0; i < r.n; i++) {
        kap_tags_unref(r.subjects[i].tags);
        json_decref(r.subjects[i].tasks);
        json_decref(r.subjects[i].host_tasks);
    }
    kap_free(r.subjects);
}

/* Handles GET /alerts/retire, from which cells copy the retirements of their top. */
static void list_retirements(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    int64_t from_ns = 0;
    struct kap_error err;
    struct kap_json j;
    if (!kap_query_time(rq, "from", &from_ns))
        return;
    kap_json_init(&j, &text, false);
    kap_json_object(&j);
    kap_json_member_array(&j, "retirements");
    if (kap_stored_retirements_write(api->retirements, from_ns, &j, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_buf_add(kap_request_out(rq), kap_buf_str(&text));
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_alert_retire[] = {
    { "GET", "/alerts/retire", list_retirements, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "from" },
    { "POST", "/alerts/retire", handle_retire, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL, "hosts tags for by dry-run" },
    { 0 },
};
