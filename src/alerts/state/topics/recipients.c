/* Implements recipients.h. The topic and the schedule of a name are searched separately, so that defining a handler
 * cannot hide a schedule that the name has paged so far. */
#include "alerts/state/topics/recipients.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/table/table_internal.h"
#include "alerts/state/topics/routing.h"
#include "base/memory/mem.h"

#include <assert.h>
#include <ctype.h>
#include <unicode/uchar.h>

bool kap_topic_is_reserved(struct kap_str topic)
{
    return kap_topic_is_anonymous(topic) || kap_str_is(topic, KAP_PINGS_TOPIC);
}

/* --- Comparing names --- */

/* Removes the text up to and including its next letter or digit, and returns that in folded case, or 0 at the end. */
static uint32_t take_letter(struct kap_str *text)
{
    while (text->n) {
        uint32_t rune;
        const size_t valid = kap_utf8_decode(text->p, text->n, &rune), width = valid ? valid : 1;
        *text = kap_strn(text->p + width, text->n - width);
        if (valid && u_isalnum((UChar32)rune))
            return (uint32_t)u_foldCase((UChar32)rune, U_FOLD_CASE_DEFAULT);
    }
    return 0;
}

bool kap_names_are_alike(struct kap_str a, struct kap_str b)
{
    for (bool is_first = true;; is_first = false) {
        const uint32_t letter = take_letter(&a);
        if (letter != take_letter(&b))
            return false;
        if (letter == 0)
            return !is_first;
    }
}

static bool is_lower_case_of(struct kap_str lower, struct kap_str name)
{
    bool is_equal = lower.n == name.n;
    for (size_t i = 0; is_equal && i < name.n; i++)
        is_equal = lower.p[i] == (char)tolower((unsigned char)name.p[i]);
    return is_equal;
}

/* --- Searching for the best candidate --- */

/* A search among the topics, or among the schedules and people. */
struct search {
    struct kap_str name;
    bool accepts_people;
    struct kap_arena *arena;
    /* The best topic or schedule so far, and another one with the same rank. Each is NULL if there is none. */
    const char *best, *rival;
    /* The rank of `best`. A lower one is better, and 0 is that of an exact name. */
    unsigned rank;
};

/* Returns the rank of a candidate. A name that is only alike comes last, and within each kind of name the exact
 * spelling precedes the one in lower case. */
static unsigned rank_candidate(struct kap_str name, struct kap_str candidate, enum kap_name_kind kind)
{
    if (kap_str_eq(candidate, name))
        return 2 * kind;
    return is_lower_case_of(candidate, name) ? 2 * kind + 1 : 2 * KAP_NAME_KINDS + kind;
}

/* Offers `candidate`, which is a name of the topic, schedule or person `id`, to the struct search `ctx`. */
static void offer_candidate(void *ctx, struct kap_str candidate, struct kap_str id, enum kap_name_kind kind)
{
    struct search *s = ctx;
    const bool is_person = kind != KAP_NAME_KIND_TEAM;
    if ((is_person && !s->accepts_people) || !kap_names_are_alike(s->name, candidate))
        return;
    const unsigned rank = rank_candidate(s->name, candidate, kind);
    const char *found = kap_arena_printf(s->arena, "%s%.*s", is_person ? KAP_PERSONAL_SCHEDULE_PREFIX : "",
                                         KAP_STR_ARG(id));
    if (!s->best || rank < s->rank) {
        s->best = found;
        s->rival = NULL;
        s->rank = rank;
    } else if (rank == s->rank && strcmp(found, s->best) != 0) {
        s->rival = found;
    }
}

/* Returns whether a name may lead to the topic. That of a schedule is found only while its schedule exists. */
static bool is_candidate(const struct kap_topic *t)
{
    const struct kap_str name = kap_sym_str(t->name);
    return kap_topic_handler_at(t, 0) && !kap_topic_is_reserved(name) && kap_topic_get_schedule(name).n == 0;
}

static struct search search_topics(struct kap_topics *ts, struct kap_str name, enum kap_lookup lookup,
                                   struct kap_arena *arena)
{
    struct search s = { .name = name, .arena = arena };
    const struct kap_topic *exact = kap_topics_find(ts, name);
    if (exact && is_candidate(exact)) {
        s.best = kap_arena_str(arena, name).p;
        return s;
    }
    struct kap_str id;
    void *topic;
    for (size_t i = 0; lookup != KAP_LOOKUP_TOPIC && kap_map_next(ts->topics, &i, &id, &topic);)
        if (!kap_topic_is_anonymous(id) && is_candidate(topic))
            offer_candidate(&s, id, id, KAP_NAME_KIND_TEAM);
    return s;
}

static struct search search_schedules(struct kap_topics *ts, struct kap_str name, enum kap_lookup lookup,
                                      struct kap_arena *arena)
{
    struct search s = { .name = name, .accepts_people = lookup == KAP_LOOKUP_TEAM_OR_PERSON, .arena = arena };
    if ((s.accepts_people || !kap_schedule_is_personal(name)) &&
        kap_escalation_get_steps(ts, name, kap_clock_wall(ts->opts.clock)))
        s.best = kap_arena_str(arena, name).p;
    else if (lookup != KAP_LOOKUP_TOPIC && ts->schedules.names)
        ts->schedules.names(ts->schedules.ctx, offer_candidate, &s);
    return s;
}

/* --- The recipient --- */

static bool has_oncall_handler(const struct kap_topic *t)
{
    const struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(t, i)); i++)
        if (h->type->escalates)
            return true;
    return false;
}

/* Adds the result of a search to the recipient, as a topic whose name begins with `prefix`. */
static void add_result(struct kap_recipient *to, const struct search *s, const char *prefix)
{
    if (s->rival) {
        const bool is_sorted = strcmp(s->best, s->rival) < 0;
        to->ambiguity = kap_arena_printf(s->arena, "%s or %s", is_sorted ? s->best : s->rival,
                                         is_sorted ? s->rival : s->best);
    } else if (s->best) {
        assert(to->n < KAP_COUNT(to->topics));
        to->topics[to->n++] = kap_str(kap_arena_printf(s->arena, "%s%s", prefix, s->best));
    }
}

struct kap_recipient kap_topics_find_recipient_locked(struct kap_topics *ts, struct kap_str name,
                                                      enum kap_lookup lookup, struct kap_arena *arena)
{
    struct kap_recipient to = { .n = 0 };
    struct kap_str schedule_name = kap_topic_get_schedule(name);
    if (schedule_name.n == 0) {
        const struct search topic = search_topics(ts, name, lookup, arena);
        add_result(&to, &topic, "");
        if (lookup == KAP_LOOKUP_TOPIC || (to.n && has_oncall_handler(kap_topics_find(ts, to.topics[0]))))
            return to;
        schedule_name = name;
    }
    const struct search schedule = search_schedules(ts, schedule_name, lookup, arena);
    if (schedule.best && schedule.rank == 0)
        to.ambiguity = NULL; /* The exact name of a schedule wins over topics that are only alike. */
    add_result(&to, &schedule, KAP_SCHEDULE_TOPIC_PREFIX);
    return to;
}

struct kap_recipient kap_topics_find_recipient(struct kap_topics *ts, struct kap_str name, enum kap_lookup lookup,
                                               struct kap_arena *arena)
{
    kap_lock(&ts->lock);
    const struct kap_recipient to = kap_topics_find_recipient_locked(ts, name, lookup, arena);
    kap_unlock(&ts->lock);
    return to;
}
