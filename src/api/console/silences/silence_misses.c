/* Finds the tasks that a silence misses because their alerts lack one of its tags (silence_preview.h). For example, a
 * deadman that is grouped by host has no tag dc, so the silence dc=ams does not mute it.
 *
 * The server never widens a silence by itself. It proposes a second one for these tasks, which names the hosts whose
 * series have the tags. */
#include "api/console/silences/silence_preview.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "tasks/outlines.h"

/* No silence is proposed for more hosts or tasks, because its regular expression would become too large. */
enum { NAMES_MAX = 500 };

struct misses {
    const struct kap_api *api;
    const struct kap_silence *silence;
    const struct kap_sym *host_key;
    /* For each matcher of the silence, the tag that it tests. It is empty for a label such as alertname. */
    struct kap_str *matcher_tags;
    /* These objects are sets of names, in which a name with the value false is excluded. `tasks_with_host` has those
     * missed tasks whose alerts name their host. */
    json_t *tags, *tasks, *tasks_with_host, *hosts;
};

static struct kap_str get_matcher_tag(const struct kap_matcher *m, struct kap_arena *arena)
{
    const struct kap_str prefix = KAP_STR("tag.");
    if (kap_str_has_prefix(m->name, prefix))
        return kap_strn(m->name.p + prefix.n, m->name.n - prefix.n);
    return kap_str_eq(kap_tag_label(m->name, arena), m->name) ? m->name : KAP_STR("");
}

/* Returns false if the silence is limited to other tasks or topics. */
static bool is_in_scope(const struct kap_silence *s, struct kap_str task, struct kap_str topic)
{
    for (size_t i = 0; i < s->nmatchers; i++) {
        const struct kap_matcher *m = &s->matchers[i];
        const bool is_topic = kap_str_is(m->name, "topic") || kap_str_is(m->name, KAP_TOPIC_LABEL);
        if ((is_topic || kap_str_is(m->name, "alertname")) && !kap_matcher_matches_value(m, is_topic ? topic : task))
            return false;
    }
    return s->topic.n == 0 || kap_glob(s->topic, topic) == 1;
}

static void require_tag(const struct misses *all, struct kap_str task, const struct kap_alert_outline *a,
                        struct kap_str tag)
{
    if (tag.n == 0 || !kap_alert_drops_tag(a, tag) || !kap_tasks_enabled_run(all->api->tasks, task))
        return;
    json_object_setn_new(all->tags, tag.p, tag.n, json_true());
    json_object_setn_new(all->tasks, task.p, task.n, json_true());
    if (!kap_alert_drops_tag(a, kap_sym_str(all->host_key)))
        json_object_setn_new(all->tasks_with_host, task.p, task.n, json_true());
}

static void check_alert(void *ctx, struct kap_str task, const struct kap_alert_outline *a)
{
    const struct misses *all = ctx;
    const struct kap_silence *s = all->silence;
    if (!is_in_scope(s, task, a->topic))
        return;
    for (size_t i = 0; i < s->ntags; i++)
        if (kap_glob(s->tags[i].value, KAP_STR("")) != 1)
            require_tag(all, task, a, s->tags[i].key);
    for (size_t i = 0; i < s->nmatchers; i++)
        if (!kap_matcher_matches_value(&s->matchers[i], KAP_STR("")))
            require_tag(all, task, a, all->matcher_tags[i]);
}

/* --- Hosts --- */

static struct kap_str get_tag(const struct kap_tags *tags, struct kap_str key)
{
    for (size_t i = 0; i < tags->n; i++)
        if (kap_str_eq(kap_sym_str(tags->v[i].key), key))
            return tags->v[i].val;
    return KAP_STR("");
}

/* A host counts only if all its series match. Otherwise a silence for one disk would hide the death of its host. */
static void check_series(void *ctx, const struct kap_tags *tags)
{
    const struct misses *all = ctx;
    const struct kap_silence *s = all->silence;
    const struct kap_str *host = kap_tags_get(tags, all->host_key);
    if (!host || json_is_false(json_object_getn(all->hosts, host->p, host->n)))
        return;
    bool matches = true;
    for (size_t i = 0; i < s->ntags && matches; i++)
        matches = kap_glob(s->tags[i].value, get_tag(tags, s->tags[i].key)) == 1;
    for (size_t i = 0; i < s->nmatchers && matches; i++)
        matches = !all->matcher_tags[i].n ||
                  kap_matcher_matches_value(&s->matchers[i], get_tag(tags, all->matcher_tags[i]));
    json_object_setn_new(all->hosts, host->p, host->n, json_boolean(matches));
}

static void remove_excluded_hosts(void *ctx)
{
    const struct misses *all = ctx;
    const char *host;
    json_t *matches;
    void *next;
    json_object_foreach_safe(all->hosts, next, host, matches)
    {
        if (json_is_false(matches))
            json_object_del(all->hosts, host);
    }
}

/* --- The response --- */

static void write_names(const char *key, json_t *names, struct kap_json *j)
{
    kap_json_member_array(j, key);
    for (void *it = json_object_iter(names); it; it = json_object_iter_next(names, it))
        kap_json_cstr(j, json_object_iter_key(it));
    kap_json_array_end(j);
}

/* Writes a matcher that accepts exactly these names. */
static void write_name_matcher(const char *label, json_t *names, struct kap_json *j)
{
    KAP_AUTO_BUF struct kap_buf pattern = { 0 };
    for (void *it = json_object_iter(names); it; it = json_object_iter_next(names, it)) {
        kap_buf_adds(&pattern, pattern.n ? "|" : "");
        for (const char *c = json_object_iter_key(it); *c; c++)
            kap_buf_addf(&pattern, "%s%c", strchr("\\.+*?()|[]{}^$", *c) ? "\\" : "", *c);
    }
    kap_json_object(j);
    kap_json_member_cstr(j, "name", label);
    kap_json_member_str(j, "value", kap_buf_str(&pattern));
    kap_json_member_bool(j, "isRegex", true);
    kap_json_object_end(j);
}

/* Writes the conditions of the silence, with the hosts and tasks in place of those on tags. */
static void write_proposal(const struct misses *all, struct kap_json *j)
{
    const struct kap_silence *s = all->silence;
    kap_json_member_object(j, "silence");
    if (s->topic.n)
        kap_json_member_str(j, "topic", s->topic);
    if (s->event.n)
        kap_json_member_str(j, "event", s->event);
    kap_json_member_array(j, "levels");
    for (enum kap_level level = KAP_LEVEL_OK; level <= KAP_LEVEL_CRITICAL; level++)
        if (s->levels >> level & 1)
            kap_json_cstr(j, kap_level_name(level));
    kap_json_array_end(j);
    kap_json_member_array(j, "matchers");
    write_name_matcher(all->host_key->s, all->hosts, j);
    write_name_matcher("alertname", all->tasks_with_host, j);
    for (size_t i = 0; i < s->nmatchers; i++)
        if (all->matcher_tags[i].n == 0)
            kap_matcher_json(&s->matchers[i], j);
    kap_json_array_end(j);
    kap_json_object_end(j);
}

void silence_write_misses(const struct kap_api *api, const struct kap_silence *s, struct kap_arena *arena,
                          struct kap_json *j)
{
    json_auto_t *tags = json_object(), *tasks = json_object(), *tasks_with_host = json_object(), *hosts = json_object();
    struct misses all = { api,  s,     kap_sym_c("host"), KAP_ARENA_ARRAY(arena, struct kap_str, s->nmatchers + 1),
                          tags, tasks, tasks_with_host,   hosts };
    for (size_t i = 0; i < s->nmatchers; i++)
        all.matcher_tags[i] = get_matcher_tag(&s->matchers[i], arena);
    if (api->tasks && s->ntags + s->nmatchers > 0)
        kap_tasks_each_outline(api->tasks, check_alert, &all);
    if (json_object_size(tasks) == 0)
        return;
    if (json_object_size(tasks_with_host))
        kap_engine_each_series(api->engine, check_series, remove_excluded_hosts, &all);
    kap_json_member_object(j, "missed");
    write_names("tags", tags, j);
    write_names("tasks", tasks, j);
    write_names("hosts", hosts, j);
    if (json_object_size(hosts) && json_object_size(hosts) <= NAMES_MAX &&
        json_object_size(tasks_with_host) <= NAMES_MAX)
        write_proposal(&all, j);
    kap_json_object_end(j);
}
