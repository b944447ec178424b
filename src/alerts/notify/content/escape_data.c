/* Implements escape_data.h, which escapes the data in the texts of a notification for a chat. */
#include "alerts/notify/content/escape_data.h"

#include "alerts/notify/content/event_marks.h"
#include "alerts/notify/content/group_data.h"
#include "alerts/notify/content/rule_facts.h"

#include <ctype.h>

struct kap_marked_texts kap_event_get_marks(const struct kap_event *ev, const struct kap_handler_env *env,
                                            struct kap_arena *arena)
{
    if (ev->group_data)
        return ev->group_data->marks;
    /* The summary of a burst consists of the IDs and tags of its alerts, so all of it is data. */
    return kap_events_mark_texts(&ev, env->links.nevents > 1 ? 0 : 1, env, arena);
}

static bool is_name_byte(char c)
{
    return isalnum((unsigned char)c) || !isascii(c);
}

/* Returns the mention of one person or group that begins at index `i`, such as "@ann.lee", or an empty string. */
static struct kap_str read_mention(struct kap_str text, size_t i)
{
    size_t end = i;
    if (text.p[i] != '@' || kap_text_is_inside_word(text, i) || kap_text_find_channel_mention(text, i))
        return KAP_STR("");
    for (size_t k = i + 1; k < text.n && (is_name_byte(text.p[k]) || strchr("._-&", text.p[k])); k++)
        if (is_name_byte(text.p[k]))
            end = k + 1;
    return kap_strn(text.p + i, end - i);
}

static bool is_mention_allowed(const struct kap_rule_facts *rule, struct kap_str mention)
{
    if (rule->has_mentions_in_data)
        return true;
    for (size_t k = 0; k < rule->nsite_values; k++)
        for (size_t i = 0; i < rule->site_values[k].n; i++)
            if (kap_str_eq(read_mention(rule->site_values[k], i), mention))
                return true;
    return false;
}

/* Returns the text with marks by which the mentions that the site allows are not data. Scripts are read only during a
 * delivery, because other callers may hold the lock of the topics. */
static struct kap_marked_text allow_mentions(const struct kap_event *ev, const struct kap_handler_env *env,
                                             struct kap_marked_text m, struct kap_arena *arena)
{
    size_t i = 0;
    while (i < m.text.n && !(m.is_data[i] && read_mention(m.text, i).n))
        i++;
    if (i == m.text.n || !env->attempt || !env->find_rule_facts)
        return m;
    struct kap_rule_facts rule = { .wants_templates = true };
    env->find_rule_facts(env->ctx, ev, arena, &rule);
    m.is_data = memcpy(kap_arena_raw(arena, m.text.n), m.is_data, m.text.n);
    for (; i < m.text.n; i++) {
        const struct kap_str mention = read_mention(m.text, i);
        if (mention.n && is_mention_allowed(&rule, mention))
            m.is_data[i] = false;
    }
    return m;
}

struct kap_str kap_event_escape_marked_text(const struct kap_event *ev, const struct kap_handler_env *env,
                                            struct kap_marked_text m, const struct kap_markup_escape *escapes,
                                            struct kap_arena *arena)
{
    return kap_escape_data_in_text(allow_mentions(ev, env, m, arena), escapes, arena);
}

struct kap_str kap_event_escape_text(const struct kap_event *ev, const struct kap_handler_env *env, struct kap_str text,
                                     const struct kap_markup_escape *escapes, struct kap_arena *arena)
{
    return kap_event_escape_marked_text(
        ev, env, kap_marked_texts_find(kap_event_get_marks(ev, env, arena), text, arena), escapes, arena);
}
