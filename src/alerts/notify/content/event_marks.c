/* Implements event_marks.h, which tells the data in an event's texts from what their author wrote. */
#include "alerts/notify/content/event_marks.h"

#include "alerts/notify/content/link.h"
#include "alerts/notify/content/rule_facts.h"
#include "base/memory/mem.h"
#include "lang/template/marks.h"
#include "lang/template/prometheus.h"

#include <strings.h>

/* The characters that are escaped in chats or URLs. A text whose data have none of them needs no second rendering. */
#define ESCAPED_CHARACTERS "<!@](*_~`/\\?#&%"

struct marker {
    const struct kap_handler_env *env;
    struct kap_arena *arena;
    struct kap_marked_texts all;
    /* The templates of the alert node that raised the event `facts_of`, which is NULL before the first lookup. */
    struct kap_rule_facts facts;
    const struct kap_event *facts_of;
};

/* Only the template shows whether the word in a mention of the whole channel is data. */
static bool has_data_to_escape(struct kap_marked_text m)
{
    for (size_t i = 0; i < m.text.n; i++)
        if ((m.is_data[i] && strchr(ESCAPED_CHARACTERS, m.text.p[i])) || kap_text_find_channel_mention(m.text, i))
            return true;
    return false;
}

/* Returns the templates of the event's alert node, which are empty if they are unknown. Scripts are read only during a
 * delivery, because other callers may hold the lock of the topics. */
static const struct kap_rule_facts *find_templates(struct marker *m, const struct kap_event *ev)
{
    if (m->facts_of && kap_str_eq(m->facts_of->task, ev->task) && kap_str_eq(m->facts_of->node, ev->node))
        return &m->facts;
    m->facts = (struct kap_rule_facts){ .wants_templates = true };
    m->facts_of = ev;
    if (m->env->attempt && m->env->find_rule_facts && ev->task.n && !kap_event_is_posted(ev))
        m->env->find_rule_facts(m->env->ctx, ev, m->arena, &m->facts);
    return &m->facts;
}

/* Adds a copy of the text to the table with these characters as its data, and returns it. */
static struct kap_marked_text add_text(struct marker *m, struct kap_str text, const struct kap_punctuation *data)
{
    const struct kap_marked_text marked = kap_text_mark_punctuation(kap_arena_str(m->arena, text), data, m->arena);
    kap_marked_texts_add(&m->all, marked, m->arena);
    return marked;
}

/* Adds the punctuation of a value to `data`. A value with a mention or link also enters the table, so that it stays
 * data if it equals a text of an author. */
static void add_value(struct marker *m, struct kap_str value, struct kap_punctuation *data)
{
    kap_punctuation_add_text(data, value);
    if (value.n && (memchr(value.p, '<', value.n) || memchr(value.p, '@', value.n)))
        (void)add_text(m, value, data);
}

static struct kap_punctuation collect_data(struct marker *m, const struct kap_event *ev)
{
    struct kap_punctuation data = { 0 };
    add_value(m, ev->name, &data);
    add_value(m, ev->group, &data);
    for (uint32_t i = 0; ev->tags && i < ev->tags->n; i++) {
        add_value(m, kap_sym_str(ev->tags->v[i].key), &data);
        add_value(m, ev->tags->v[i].val, &data);
    }
    for (size_t i = 0; i < ev->nfields && !kap_event_has_labels(ev); i++) {
        add_value(m, kap_sym_str(ev->fields[i].key), &data);
        if (ev->fields[i].v.type == KAP_STRING)
            add_value(m, ev->fields[i].v.s, &data);
    }
    return data;
}

/* Renders the template, copies the marks of its output to `text`, and releases the template. */
static void copy_rendered_marks(struct kap_template *t, struct kap_tvalue dot, struct kap_marked_texts known,
                                struct kap_marked_text text, struct kap_arena *scratch)
{
    struct kap_marked_text model;
    struct kap_error err;
    if (kap_template_render_marked(t, dot, known, scratch, &model, &err) == KAP_OK)
        kap_marked_text_copy_marks(text, model);
    kap_template_free(t);
}

/* --- Alerts of scripts --- */

/* Corrects the marks of the event's ID or message by rendering its template `source` as the alert node did. */
static void mark_by_script(const struct marker *m, const struct kap_event *ev, struct kap_str source,
                           struct kap_marked_text id, struct kap_marked_text link, struct kap_marked_text text)
{
    struct kap_template *t;
    struct kap_error err;
    if (source.n == 0 || kap_template_new("message", source, KAP_TEMPLATE_TEXT, &t, &err) != KAP_OK)
        return;
    KAP_AUTO_ARENA struct kap_arena *scratch = kap_arena_new_small();
    const struct kap_tpair server[] = { { KAP_STR("Hostname"), kap_t_str(m->env->hostname) },
                                        { KAP_STR("ClusterID"), kap_t_str(m->env->cluster_id) },
                                        { KAP_STR("ServerID"), kap_t_str(m->env->server_id) } };
    const struct kap_tpair names[] = {
        { KAP_STR("Name"), kap_t_str(ev->name) },
        { KAP_STR("TaskName"), kap_t_str(ev->task) },
        { KAP_STR("Group"), kap_t_str(ev->group) },
        { KAP_STR("Tags"), kap_t_tags(scratch, ev->tags) },
        { KAP_STR("ServerInfo"), kap_t_map(scratch, server, KAP_COUNT(server)) },
        { KAP_STR("ID"), kap_t_str(ev->id) },
        { KAP_STR("Fields"), kap_t_fields(scratch, ev->fields, ev->nfields) },
        { KAP_STR("Level"), kap_t_str(kap_str(kap_level_name(ev->level))) },
        { KAP_STR("Time"), kap_t_time(ev->time_ns) },
        { KAP_STR("Duration"), kap_t_duration(ev->duration_ns) },
        { KAP_STR("Link"), kap_t_str(link.text) },
    };
    struct kap_marked_text texts[] = { id, link };
    struct kap_marked_texts known = { texts, KAP_COUNT(texts) };
    kap_marked_texts_sort(&known);
    copy_rendered_marks(t, kap_t_map(scratch, names, KAP_COUNT(names)), known, text, scratch);
}

static void add_scripted_texts(struct marker *m, const struct kap_event *ev, struct kap_marked_text link,
                               const struct kap_punctuation *data)
{
    const struct kap_marked_text id = add_text(m, ev->id, data), message = add_text(m, ev->message, data);
    if (has_data_to_escape(id))
        mark_by_script(m, ev, find_templates(m, ev)->id_template, id, link, id);
    if (has_data_to_escape(message))
        mark_by_script(m, ev, find_templates(m, ev)->message_template, id, link, message);
    if (ev->details.n)
        (void)add_text(m, ev->details, data);
}

/* --- Alerts with labels --- */

static bool begins_with(const char *text, const char *prefix)
{
    return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

/* Returns whether the rest of an annotation begins with markup that works only if a known template has it. */
static bool needs_known_author(const char *rest)
{
    if (rest[0] == '<')
        return !begins_with(rest, "<http://") && !begins_with(rest, "<https://");
    if (rest[0] == '@')
        return begins_with(rest, "@all") || begins_with(rest, "@channel") || begins_with(rest, "@here") ||
               begins_with(rest, "@everyone");
    return rest[0] == ']';
}

/* Corrects the marks of an annotation by rendering its template `source`. The event lacks the sample's value, but
 * another number gives the same markup. */
static void mark_by_rule(const struct kap_event *ev, struct kap_str source, struct kap_marked_text text)
{
    struct kap_template *t;
    struct kap_error err;
    if (kap_rule_template_new(ev->name, source, &t, &err) != KAP_OK)
        return;
    KAP_AUTO_ARENA struct kap_arena *scratch = kap_arena_new_small();
    const struct kap_tvalue labels = kap_t_tags(scratch, ev->tags);
    const struct kap_rule_data data = { labels, labels, .value = 1, .expression = KAP_STR("up") };
    copy_rendered_marks(t, kap_rule_data_make_dot(&data, scratch), (struct kap_marked_texts){ 0 }, text, scratch);
}

static void add_annotation(struct marker *m, const struct kap_event *ev, const struct kap_field *annotation,
                           const struct kap_punctuation *data)
{
    const struct kap_marked_text text = add_text(m, annotation->v.s, data);
    for (size_t i = 0; i < text.text.n; i++)
        text.is_data[i] |= needs_known_author(text.text.p + i);
    if (!has_data_to_escape(text))
        return;
    const struct kap_rule_facts *rule = find_templates(m, ev);
    for (size_t i = 0; i < rule->nannotations; i++)
        if (rule->annotations[i].key == annotation->key)
            mark_by_rule(ev, rule->annotations[i].val, text);
}

struct kap_marked_texts kap_events_mark_texts(const struct kap_event *const *events, size_t n,
                                              const struct kap_handler_env *env, struct kap_arena *arena)
{
    static const struct kap_punctuation none;
    struct marker m = { .env = env, .arena = arena };
    (void)add_text(&m, env->console_url, &none);
    for (size_t k = 0; k < n; k++) {
        const struct kap_event *ev = events[k];
        const struct kap_punctuation data = collect_data(&m, ev);
        KAP_AUTO_BUF struct kap_buf url = { 0 };
        kap_alert_link(env->console_url, ev->topic, ev->id, &url);
        const struct kap_marked_text link = add_text(&m, kap_buf_str(&url), &none);
        if (!kap_event_has_labels(ev))
            add_scripted_texts(&m, ev, link, &data);
        for (size_t i = 0; i < ev->nfields && kap_event_has_labels(ev); i++)
            if (ev->fields[i].v.type == KAP_STRING)
                add_annotation(&m, ev, &ev->fields[i], &data);
    }
    kap_marked_texts_sort(&m.all);
    return m.all;
}
