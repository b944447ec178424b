/* Selects the alerts that match a query (alert_select.h). It parses the query, goes through a copy of the current
 * alerts, and looks up each one in the registry of silences to find out whether it is acknowledged or silenced. */
#include "api/console/alerts/alert_select.h"

#include "alerts/silences/matcher.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/listing/id_search.h"
#include "alerts/state/listing/listed_event.h"
#include "alerts/state/topics/topics.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"
#include "alerts/incidents/incidents.h"
#include "tasks/rule_facts.h"
#include "tasks/task.h"

struct kap_event alert_as_event(const struct kap_listed_alert *a, const struct kap_sym *topic)
{
    struct kap_event ev = kap_listed_alert_as_event(a);
    ev.topic = kap_sym_str(topic);
    return ev;
}

/* --- States and matching --- */

static void count_silence(void *ctx, const struct kap_silence *s)
{
    ++*(size_t *)ctx;
}

/* The context of copy_acknowledgement(): the item to fill in, and the arena for its texts. */
struct ack_copy {
    struct kap_arena *arena;
    struct alert_item *item;
};

static void copy_acknowledgement(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct ack_copy *w = ctx;
    w->item->ack_by = kap_arena_str(w->arena, s->author);
    w->item->ack_note = kap_arena_str(w->arena, s->comment);
    w->item->ack_ns = s->created_ns;
}

/* Returns whether the alert is acknowledged in any of its topics or in its former topic. If so, copies the user, the
 * note and the time into the item. */
static bool find_acknowledgement(const struct alert_selection *s, struct alert_item *it)
{
    struct ack_copy copy = { s->arena, it };
    bool found = false;
    for (size_t i = 0; i < it->alert->ntopics && !found; i++)
        found = kap_silences_find_ack(kap_stored_silences_registry(s->api->silences), kap_sym_str(it->alert->topics[i]),
                                      it->alert->id, &it->alert->timestamps, s->now_ns, copy_acknowledgement, &copy);
    if (!found && it->alert->former_topic)
        found = kap_silences_find_ack(kap_stored_silences_registry(s->api->silences),
                                      kap_sym_str(it->alert->former_topic), it->alert->id, &it->alert->timestamps,
                                      s->now_ns, copy_acknowledgement, &copy);
    return found;
}

/* Returns whether a silence matches the alert. A silence in one of its topics applies to all of them. */
static bool is_silenced(const struct alert_selection *s, const struct kap_listed_alert *a)
{
    bool silenced = false;
    for (size_t i = 0; i < a->ntopics && !silenced; i++) {
        const struct kap_event ev = alert_as_event(a, a->topics[i]);
        size_t n = 0;
        kap_silences_each_matching(kap_stored_silences_registry(s->api->silences), &ev, &a->timestamps, s->now_ns,
                                   count_silence, &n);
        silenced = n > 0;
    }
    return silenced;
}

/* Returns whether somebody is still notified of a part of the alert that has its level, although another part is muted.
 */
static bool has_unmuted_part(const struct alert_selection *s, const struct kap_listed_alert *a)
{
    struct kap_listed_alert part = *a;
    part.ntopics = 1;
    for (part.topics = a->topics; part.topics < a->topics + a->nworst_parts; part.topics++)
        if (!is_silenced(s, &part))
            return true;
    return false;
}

struct alert_item alert_make_item(const struct alert_selection *s, const struct kap_listed_alert *a)
{
    struct alert_item it = { .alert = a, .level = a->level, .ack_by = KAP_STR(""), .ack_note = KAP_STR("") };
    if (a->ended_ns)
        return (struct alert_item){ a, KAP_ALERT_ENDED, a->worst, a->by, a->note, a->by_ns, NULL };
    const bool may_be_muted = s->api->silences && kap_silences_any(kap_stored_silences_registry(s->api->silences)) &&
                              !has_unmuted_part(s, a);
    if (may_be_muted && find_acknowledgement(s, &it))
        it.state = KAP_ALERT_ACKNOWLEDGED;
    else if (a->is_inhibited || (may_be_muted && is_silenced(s, a)))
        it.state = KAP_ALERT_SILENCED;
    return it;
}

/* Returns whether the alert may be listed. An alert whose main topic is anonymous (it has only the handlers in the
 * task's script) is hidden while its task is not enabled. Such a task raises and ends no alerts, so the alert counts as
 * over. */
static bool is_shown(const struct alert_selection *s, const struct kap_listed_alert *a)
{
    return a->ntopics && (!kap_topic_is_anonymous(kap_sym_str(a->topics[0])) || a->task.n == 0 || !s->api->tasks ||
                          kap_tasks_enabled_run(s->api->tasks, a->task) != 0);
}

/* Returns whether the pattern is empty or matches one of the alert's topics. */
static bool matches_topic(struct kap_str pattern, const struct kap_listed_alert *a)
{
    for (size_t i = 0; i < a->ntopics; i++)
        if (kap_wildcard_matches(pattern, kap_sym_str(a->topics[i])))
            return true;
    return pattern.n == 0;
}

/* Returns whether the text is the alert's ID, its TOPIC/ID or its name. The client tells alerts of one name apart by
 * appending values in parentheses, so such a text selects them all. */
static bool is_called(struct kap_str text, const struct kap_listed_alert *a)
{
    const struct kap_str topic = a->ntopics ? kap_sym_str(a->topics[0]) : KAP_STR("");
    if (kap_str_eq(text, a->id) || (text.n == topic.n + 1 + a->id.n && kap_str_has_prefix(text, topic) &&
                                    text.p[topic.n] == '/' && kap_str_has_suffix(text, a->id)))
        return true;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    const struct kap_event ev = kap_listed_alert_as_event(a);
    kap_identity_write_name(&ev, &name);
    if (kap_str_eq(text, kap_buf_str(&name)))
        return true;
    kap_buf_adds(&name, " (");
    return kap_str_has_prefix(text, kap_buf_str(&name));
}

/* Counts the alert if it matches the query's filter and patterns, and selects it if its state and level are wanted
 * too. */
static void select_if_matching(void *ctx, const struct kap_listed_alert *a)
{
    struct alert_selection *s = ctx;
    if ((s->task.n && !kap_wildcard_matches(s->task, a->task)) || !matches_topic(s->topic, a) ||
        !kap_alert_filter_matches(s->filter, a) || (s->name.n && !is_called(s->name, a)) || !is_shown(s, a))
        return;
    const struct alert_item it = alert_make_item(s, a);
    s->counts[it.state][it.level]++;
    if (!(s->states >> it.state & 1) || !(s->levels >> it.level & 1))
        return;
    KAP_GROW(s->items, s->cap, s->n + 1);
    s->items[s->n++] = it;
}

/* Selects the alerts that have the query's name as their ID, and returns whether any was counted. An ID hides equal
 * names of other alerts, so a command for one alert need not go through all. */
static bool select_by_id(struct alert_selection *s)
{
    static const struct alert_selection empty = { 0 };
    if (s->name.n)
        kap_listing_each_with_id(s->listing, s->api->topics, s->name, select_if_matching, s);
    return memcmp(s->counts, empty.counts, sizeof s->counts) != 0;
}

/* --- Parsing the query --- */

/* Converts a comma-separated list of names to a bit set. `read` gives the bit number of a name. An empty list yields
 * `default_bits`. Returns false if a name is unknown. */
static bool read_list(struct kap_str list, bool (*read)(struct kap_str name, unsigned *ret), unsigned default_bits,
                      unsigned *ret)
{
    unsigned bits = 0, bit;
    while (list.n) {
        const char *comma = memchr(list.p, ',', list.n);
        const size_t n = comma ? (size_t)(comma - list.p) : list.n;
        const struct kap_str name = kap_str_trim(kap_strn(list.p, n));
        if (name.n && !read(name, &bit))
            return false;
        bits |= name.n ? 1U << bit : 0;
        list = kap_strn(list.p + n + (comma != NULL), list.n - n - (comma != NULL));
    }
    *ret = bits ? bits : default_bits;
    return true;
}

static bool read_state(struct kap_str name, unsigned *ret)
{
    static const char *const names[] = { "free", "taken", "ended", "silenced" };
    if (kap_str_is(name, "acknowledged") || kap_str_is(name, "unacknowledged"))
        name = kap_str(name.p[0] == 'a' ? "taken" : "free");
    for (*ret = 0; *ret < KAP_COUNT(names); ++*ret)
        if (kap_str_is(name, names[*ret]))
            return true;
    return false;
}

static bool read_level(struct kap_str name, unsigned *ret)
{
    enum kap_level level;
    const bool is_valid = kap_level_parse(name, &level);
    *ret = is_valid ? (unsigned)level : 0;
    return is_valid;
}

/* The bit set of all four states, or of all four levels. */
enum { ALL_BITS = 15 };

bool alert_is_row_key(struct kap_str fold)
{
    return fold.n && !kap_str_is(fold, "true") && !kap_str_is(fold, "false") && !kap_str_is(fold, "incident");
}

static enum kap_status read_query(const struct kap_alert_query *q, struct alert_selection *s, struct kap_error *err)
{
    const bool is_single_row = alert_is_row_key(q->fold);
    s->task = q->task;
    s->topic = q->topic;
    s->name = q->name;
    if (!read_list(q->state, read_state,
                   is_single_row ? ALL_BITS : 1U << KAP_ALERT_UNACKNOWLEDGED | 1U << KAP_ALERT_ACKNOWLEDGED,
                   &s->states))
        return kap_fail(err, KAP_EINVAL,
                        "state: a list of unacknowledged, acknowledged, ended and silenced, not \"%.*s\"",
                        KAP_STR_ARG(q->state));
    if (!read_list(q->level, read_level, ALL_BITS, &s->levels))
        return kap_fail(err, KAP_EINVAL, "level: a list of INFO, WARNING and CRITICAL, not \"%.*s\"",
                        KAP_STR_ARG(q->level));
    return kap_alert_filter_new(q->filter, &s->filter, err);
}

enum kap_status alert_select(const struct kap_api *api, const struct kap_alert_query *q, struct kap_arena *arena,
                             struct alert_selection *ret, struct kap_error *err)
{
    struct alert_selection s = { .api = api, .arena = arena, .now_ns = kap_clock_wall(api->clock) };
    if (q)
        KAP_TRY(read_query(q, &s, err));
    s.rule_cache = kap_map_new();
    s.listing = kap_listing_new(api->topics);
    if (q && !select_by_id(&s))
        kap_listing_each(s.listing, select_if_matching, &s);
    *ret = s;
    return KAP_OK;
}

void alert_unlock_incidents(struct alert_selection *s)
{
    if (s->holds_incidents_lock)
        kap_incidents_unlock(s->api->incidents);
    s->holds_incidents_lock = false;
}

void alert_select_done(struct alert_selection *s)
{
    alert_unlock_incidents(s);
    kap_tasks_free_rule_cache(s->rule_cache);
    kap_listing_free(s->listing);
    kap_alert_filter_free(s->filter);
    kap_free(s->items);
}
