/* Parses and evaluates Alertmanager-style matchers, such as host=~"web.*", and finds the labels of an alert event.
 * matcher.h explains both. Built-in labels are those that come from the event's task, ID, topic or level, and not from
 * its tags. */
#include "alerts/silences/matcher.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/topics/routing.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/data/tags.h"
#include "lang/lambda/regex.h"

#include <ctype.h>

/* --- Labels --- */

static const char *const severities[] = { "ok", "info", "warning", "critical" };

struct kap_str kap_level_label(enum kap_level level)
{
    return kap_str(severities[level]);
}

/* The built-in labels. The first four appear in the label lists of tasks' alerts. NBUILTINS also stands for any other
 * label. */
enum builtin { ALERTNAME, ID, TOPIC, SEVERITY, LEVEL, EVENT_ID, EVENT_TOPIC, NBUILTINS };
static const char *const builtin_names[NBUILTINS] = { "alertname",     "id",         "topic",        "severity",
                                                      KAP_LEVEL_LABEL, KAP_ID_LABEL, KAP_TOPIC_LABEL };

static enum builtin find_builtin(struct kap_str name)
{
    enum builtin i = ALERTNAME;
    while (i < NBUILTINS && !kap_str_is(name, builtin_names[i]))
        i++;
    return i;
}

static struct kap_str get_builtin_value(const struct kap_event *ev, enum builtin i)
{
    switch (i) {
    case ALERTNAME: return ev->task.n || kap_event_is_posted(ev) ? *kap_event_get_alertname(ev) : ev->topic;
    case EVENT_ID:
    case ID: return ev->id;
    case EVENT_TOPIC:
    case TOPIC: return ev->topic;
    case SEVERITY: return kap_event_has_labels(ev) ? KAP_STR("") : kap_str(severities[ev->level]);
    case LEVEL: return kap_str(severities[ev->level]);
    default: return KAP_STR("");
    }
}

static const struct kap_str *find_tag(const struct kap_event *ev, struct kap_str name)
{
    return ev->tags ? kap_tags_get(ev->tags, kap_sym(name)) : NULL;
}

/* Returns whether the built-in label applies to this event for this matcher. A Prometheus-style alert has only its own
 * labels, so "id" and the default topic normally do not. But stored silences may select such an alert by them. Those
 * are recognised by a matcher whose value spells out the name of the alert or of that topic. */
static bool has_builtin_label(const struct kap_event *ev, enum builtin builtin, const struct kap_matcher *m)
{
    if (!kap_event_has_labels(ev) || (builtin != ID && !(builtin == TOPIC && kap_str_is(ev->topic, KAP_POSTED_TOPIC))))
        return true;
    const struct kap_str spelled = builtin == ID ? *kap_event_get_alertname(ev) : ev->topic;
    return spelled.n && m->value.n && memmem(m->value.p, m->value.n, spelled.p, spelled.n);
}

/* Returns the event's value of the label that the matcher names, or "". A built-in label hides a tag of the same name,
 * except in a Prometheus-style alert. */
static struct kap_str get_label_value(const struct kap_event *ev, const struct kap_matcher *m)
{
    const struct kap_str name = m->name;
    const enum builtin builtin = find_builtin(name);
    const struct kap_str *value = builtin == NBUILTINS || kap_event_has_labels(ev) ? find_tag(ev, name) : NULL;
    if (!value && builtin != NBUILTINS && has_builtin_label(ev, builtin, m))
        return get_builtin_value(ev, builtin);
    if (!value && name.n > 4 && memcmp(name.p, "tag.", 4) == 0)
        value = find_tag(ev, kap_strn(name.p + 4, name.n - 4));
    return value ? *value : KAP_STR("");
}

struct kap_str kap_event_get_label(const struct kap_event *ev, struct kap_str name)
{
    return get_label_value(ev, &(struct kap_matcher){ .name = name });
}

/* Returns the team to which a page, a heartbeat or a client of Opsgenie's API has addressed the alert, or "". A team is
 * the name of a topic or a schedule (alerts/state/topics/recipients.h). */
static struct kap_str get_addressed_team(const struct kap_event *ev)
{
    if (!kap_event_is_open_ended(ev) || kap_str_is(ev->topic, KAP_POSTED_TOPIC))
        return KAP_STR("");
    const struct kap_str schedule = kap_topic_get_schedule(ev->topic);
    return schedule.n ? schedule : ev->topic;
}

bool kap_event_find_second_value(const struct kap_event *ev, struct kap_str name, struct kap_str *ret)
{
    const struct kap_str *tag = kap_str_is(name, "severity") ? find_tag(ev, name) : NULL;
    *ret = tag                             ? *tag
           : kap_str_is(name, "team")      ? get_addressed_team(ev)
           : kap_str_is(name, "alertname") ? ev->task
                                           : KAP_STR("");
    return ret->n > 0;
}

struct kap_str kap_tag_label(struct kap_str tag, struct kap_arena *arena)
{
    return find_builtin(tag) == NBUILTINS ? tag : kap_str(kap_arena_printf(arena, "tag.%.*s", KAP_STR_ARG(tag)));
}

void kap_event_labels(const struct kap_event *ev, void (*fn)(void *ctx, struct kap_str name, struct kap_str value),
                      void *ctx)
{
    const bool has_labels = kap_event_has_labels(ev);
    for (enum builtin i = ALERTNAME; i <= SEVERITY && !has_labels; i++)
        fn(ctx, kap_str(builtin_names[i]), get_builtin_value(ev, i));
    if (has_labels && ev->task.n)
        fn(ctx, kap_str(builtin_names[ALERTNAME]), *kap_event_get_alertname(ev));
    if (kap_event_is_posted(ev) && !kap_str_is(ev->topic, KAP_POSTED_TOPIC))
        fn(ctx, kap_str(builtin_names[TOPIC]), ev->topic);
    for (uint32_t i = 0; ev->tags && i < ev->tags->n; i++)
        if (has_labels || find_builtin(kap_sym_str(ev->tags->v[i].key)) == NBUILTINS)
            fn(ctx, kap_sym_str(ev->tags->v[i].key), ev->tags->v[i].val);
}

/* --- Reading and writing --- */

enum kap_status kap_matcher_compile(struct kap_matcher *m, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    struct kap_regex *regex;
    kap_buf_addf(&whole, "%s^(?:%.*s)$", m->is_loose ? "(?i)" : "", KAP_STR_ARG(m->value));
    KAP_TRY(kap_regex_new(kap_buf_str(&whole), &regex, err));
    m->regex = regex;
    return KAP_OK;
}

enum kap_status kap_matcher_make(struct kap_str name, struct kap_str value, bool is_regex, bool is_equal,
                                 struct kap_arena *arena, struct kap_matcher *ret, struct kap_error *err)
{
    *ret = (struct kap_matcher){ .name = kap_arena_str(arena, name),
                                 .value = kap_arena_str(arena, value),
                                 .is_equal = is_equal };
    if (name.n == 0)
        return kap_fail(err, KAP_EINVAL, "a matcher requires the name of a label");
    return is_regex ? kap_matcher_compile(ret, err) : KAP_OK;
}

enum kap_status kap_matcher_read(const json_t *json, struct kap_arena *arena, struct kap_matcher *ret,
                                 struct kap_error *err)
{
    const json_t *name = json_object_get(json, "name"), *value = json_object_get(json, "value"),
                 *regex = json_object_get(json, "isRegex"), *equal = json_object_get(json, "isEqual");
    if (!json_is_string(name) || !json_is_string(value) || (regex && !json_is_boolean(regex)) ||
        (equal && !json_is_boolean(equal)))
        return kap_fail(
            err, KAP_EINVAL,
            "a matcher has \"name\" and \"value\", which are texts, and may have \"isRegex\" and \"isEqual\"");
    KAP_TRY(kap_matcher_make(kap_json_text(name), kap_json_text(value), json_is_true(regex), !json_is_false(equal),
                             arena, ret, err));
    ret->is_term = json_is_true(json_object_get(json, "isTerm"));
    return KAP_OK;
}

/* Removes the quotes around a text, if it has any, and then resolves \", \\ and \n. */
static struct kap_str unquote(struct kap_str s, struct kap_arena *arena)
{
    if (s.n < 2 || s.p[0] != '"' || s.p[s.n - 1] != '"')
        return s;
    char *text = kap_arena_alloc(arena, s.n);
    size_t n = 0;
    for (size_t i = 1; i + 1 < s.n; i++) {
        const bool escaped = s.p[i] == '\\' && i + 2 < s.n && strchr("\"\\n", s.p[i + 1]);
        i += escaped;
        text[n++] = (char)(escaped && s.p[i] == 'n' ? '\n' : s.p[i]);
    }
    return kap_strn(text, n);
}

bool kap_matcher_split(struct kap_str text, size_t end, struct kap_matcher *ret, bool *ret_is_regex)
{
    size_t at = 0;
    end = KAP_MIN(end, text.n);
    while (at < end && text.p[at] != '=' && text.p[at] != '!')
        at++;
    if (at == 0 || at == end)
        return false;
    const bool is_equal = text.p[at] == '=';
    const char second = at + 1 < end ? text.p[at + 1] : 0;
    if (!is_equal && second != '=' && second != '~')
        return false;
    const size_t past = at + 1 + (second == '~' || !is_equal);
    *ret = (struct kap_matcher){ kap_strn(text.p, at), kap_strn(text.p + past, text.n - past), is_equal };
    *ret_is_regex = second == '~';
    return true;
}

enum kap_status kap_matcher_parse(struct kap_str text, struct kap_arena *arena, struct kap_matcher *ret,
                                  struct kap_error *err)
{
    struct kap_matcher m;
    bool is_regex;
    text = kap_str_trim(text);
    if (!kap_matcher_split(text, text.n, &m, &is_regex))
        return kap_fail(err, KAP_EINVAL, "bad matcher format: %.*s", KAP_STR_ARG(text));
    return kap_matcher_make(unquote(kap_str_trim(m.name), arena), unquote(kap_str_trim(m.value), arena), is_regex,
                            m.is_equal, arena, ret, err);
}

void kap_matcher_done(struct kap_matcher *m)
{
    kap_regex_unref(m->regex);
    m->regex = NULL;
}

void kap_matcher_json(const struct kap_matcher *m, struct kap_json *j)
{
    kap_json_object(j);
    kap_json_member_str(j, "name", m->name);
    kap_json_member_str(j, "value", m->value);
    kap_json_member_bool(j, "isRegex", m->regex != NULL);
    kap_json_member_bool(j, "isEqual", m->is_equal);
    if (m->is_term)
        kap_json_member_bool(j, "isTerm", true);
    kap_json_object_end(j);
}

/* --- Matching --- */

bool kap_wildcard_matches(struct kap_str p, struct kap_str s)
{
    size_t pi = 0, si = 0, star = SIZE_MAX, star_text_pos = 0;
    while (si < s.n) {
        if (pi < p.n && p.p[pi] == '*') {
            star = ++pi;
            star_text_pos = si;
        } else if (pi < p.n && (p.p[pi] == '?' || tolower((unsigned char)p.p[pi]) == tolower((unsigned char)s.p[si]))) {
            pi++;
            si++;
        } else if (star != SIZE_MAX) {
            pi = star;
            si = ++star_text_pos;
        } else {
            return false;
        }
    }
    while (pi < p.n && p.p[pi] == '*')
        pi++;
    return pi == p.n;
}

bool kap_matcher_matches_value(const struct kap_matcher *m, struct kap_str value)
{
    bool matches = !m->regex && (m->is_loose ? kap_wildcard_matches(m->value, value) : kap_str_eq(value, m->value));
    if (m->regex && kap_regex_match(m->regex, value, &matches, NULL) != KAP_OK)
        return false;
    return matches == m->is_equal;
}

bool kap_matcher_matches(const struct kap_matcher *m, const struct kap_event *ev)
{
    const struct kap_str value = get_label_value(ev, m);
    struct kap_str second;
    if (m->is_term && kap_event_find_second_value(ev, m->name, &second)) {
        const bool accepts_second = kap_matcher_matches_value(m, second);
        if (accepts_second == m->is_equal || value.n == 0)
            return accepts_second;
    }
    return kap_matcher_matches_value(m, value);
}
