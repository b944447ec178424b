/* Parses the filters for lists of alerts, matches alerts against them, and converts them to the matchers of a silence.
 * filter.h describes the syntax. */
#include "alerts/state/listing/filter.h"

#include "alerts/silences/mistakes.h"
#include "alerts/state/listing/listed_event.h"
#include "alerts/state/listing/term_reader.h"
#include "base/encoding/json_member.h"
#include "base/memory/arena.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <assert.h>
#include <ctype.h>

/* The part of an alert that a term tests. ANY is a search for a text. */
enum subject { ANY, TASK, TOPIC, LEVEL, NO_DATA, EVENT, TAG };

struct term {
    enum subject subject;
    /* If the subject is TAG, the term's name, and that name without the prefix "tag." if it has one. Each is NULL if no
     * such tag exists. */
    const struct kap_sym *tag, *unprefixed_tag;
    /* Operator and pattern. For ANY, only its `value` is set, to the text in lower case. */
    struct kap_matcher matcher;
    /* For NO_DATA with an age, the data must have stopped by this time. Otherwise it is 0. */
    int64_t silent_before_ns;
};

struct kap_alert_filter {
    struct kap_arena *arena;
    struct term terms[KAP_FILTER_TERMS_MAX];
    size_t n;
};

/* --- Strings --- */

static char lower(char c)
{
    return (char)tolower((unsigned char)c);
}

/* Returns whether `s` contains `what`, ignoring case. `what` must be in lower case. */
static bool contains(struct kap_str s, struct kap_str what)
{
    for (size_t i = 0; i + what.n <= s.n; i++) {
        size_t k = 0;
        while (k < what.n && lower(s.p[i + k]) == what.p[k])
            k++;
        if (k == what.n)
            return true;
    }
    return false;
}

/* --- Parsing --- */

static enum subject parse_subject(struct kap_str key)
{
    static const char *const names[] = {
        [TASK] = "task", [TOPIC] = "topic", [LEVEL] = "level", [NO_DATA] = "no-data", [EVENT] = "event"
    };
    for (enum subject s = TASK; s <= EVENT; s++)
        if (kap_str_is(key, names[s]))
            return s;
    return TAG;
}

/* Returns the regular expression for level>=LEVEL, whose level the reader of terms has checked. */
static struct kap_str expand_lowest_level(struct kap_str name)
{
    static const char *const patterns[] = { "ok|info|warning|critical", "info|warning|critical", "warning|critical",
                                            "critical" };
    enum kap_level level = KAP_LEVEL_OK;
    (void)kap_level_parse(name, &level);
    return kap_str(patterns[level]);
}

/* Returns the name without the prefix "tag.", or an empty text if it has no such prefix. */
static struct kap_str strip_tag_prefix(struct kap_str name)
{
    return kap_str_has_prefix(name, KAP_STR("tag.")) ? kap_strn(name.p + 4, name.n - 4) : KAP_STR("");
}

/* Returns whether a term with this name tests two values (kap_event_find_second_value()). */
static bool has_second_value(struct kap_str name)
{
    return kap_str_is(name, "team") || kap_str_is(name, "task") || kap_str_is(name, "alertname") ||
           kap_str_is(name, "severity");
}

/* Gives a term its meaning. The strings of `read` belong to the filter. */
static enum kap_status compile_term(struct term *term, struct kap_term read, bool is_for_list, struct kap_error *err)
{
    if (!read.op) {
        char *lowered = (char *)(uintptr_t)read.value.p;
        for (size_t i = 0; i < read.value.n; i++)
            lowered[i] = lower(lowered[i]);
        *term = (struct term){ .subject = ANY, .matcher.value = read.value };
        return KAP_OK;
    }
    const struct kap_str key = read.name;
    const bool is_regex = read.op[0] == '>' || read.op[1] == '~';
    term->subject = parse_subject(key);
    term->matcher = (struct kap_matcher){ .name = key,
                                          .value = read.op[0] == '>' ? expand_lowest_level(read.value) : read.value,
                                          .is_equal = read.op[0] != '!',
                                          .is_loose = true,
                                          .is_term = is_for_list && has_second_value(key) };
    if (term->subject == NO_DATA && !kap_str_is(term->matcher.value, "true") &&
        !kap_str_is(term->matcher.value, "false")) {
        int64_t age_ns;
        if (is_regex || !term->matcher.is_equal ||
            kap_duration_parse_influx(term->matcher.value, &age_ns, NULL) != KAP_OK || age_ns < 0)
            return kap_fail(err, KAP_EINVAL,
                            "filter: write no-data=true or no-data=false, or an age such as no-data=24h");
        term->silent_before_ns = KAP_MAX(kap_clock_wall(&kap_clock_system) - age_ns, 1);
    }
    enum kap_level level;
    if (term->subject == LEVEL && !is_regex && kap_level_parse(term->matcher.value, &level))
        term->matcher.value = kap_str(kap_level_name(level));
    /* A name that was never interned cannot be a tag of a listed alert, and gives NULL. */
    if (term->subject == TAG)
        term->tag = is_for_list ? kap_sym_find(key) : kap_sym(key);
    if (term->subject == TAG && strip_tag_prefix(key).n)
        term->unprefixed_tag = is_for_list ? kap_sym_find(strip_tag_prefix(key)) : kap_sym(strip_tag_prefix(key));
    if (is_regex && kap_matcher_compile(&term->matcher, err) != KAP_OK)
        return kap_wrap(err, "filter: \"%.*s\"", KAP_STR_ARG(term->matcher.value));
    return KAP_OK;
}

static enum kap_status read_terms(struct kap_alert_filter *f, struct kap_str text, bool is_for_list,
                                  struct kap_error *err)
{
    struct kap_term_reader r = kap_term_reader_make(kap_arena_str(f->arena, text), is_for_list);
    while (r.rest.n || (f->n == 0 && !is_for_list)) {
        struct kap_term read;
        if (kap_term_read(&r, f->arena, &read, err) != KAP_OK)
            return is_for_list ? kap_wrap(err, "filter") : KAP_EINVAL;
        if (f->n == KAP_FILTER_TERMS_MAX)
            return kap_fail(err, KAP_ELIMIT, "filter: at most %d terms", KAP_FILTER_TERMS_MAX);
        KAP_TRY(compile_term(&f->terms[f->n++], read, is_for_list, err));
    }
    return KAP_OK;
}

static enum kap_status parse_filter(struct kap_str text, bool is_for_list, struct kap_alert_filter **ret,
                                    struct kap_error *err)
{
    struct kap_alert_filter *f = KAP_NEW(struct kap_alert_filter);
    f->arena = kap_arena_new_small();
    const enum kap_status st = read_terms(f, text, is_for_list, err);
    if (st == KAP_OK)
        *ret = f;
    else
        kap_alert_filter_free(f);
    return st;
}

enum kap_status kap_alert_filter_new(struct kap_str text, struct kap_alert_filter **ret, struct kap_error *err)
{
    return parse_filter(text, true, ret, err);
}

enum kap_status kap_alert_filter_new_for_match(struct kap_str text, struct kap_alert_filter **ret,
                                               struct kap_error *err)
{
    return parse_filter(text, false, ret, err);
}

void kap_alert_filter_free(struct kap_alert_filter *f)
{
    if (!f)
        return;
    for (size_t i = 0; i < f->n; i++)
        kap_matcher_done(&f->terms[i].matcher);
    kap_arena_free(f->arena);
    kap_free(f);
}

/* --- Matching --- */

/* Returns whether the text occurs in the alert's ID, message, task or tag values. */
static bool alert_contains(struct kap_str text, const struct kap_listed_alert *a)
{
    if (contains(a->id, text) || contains(a->message, text) || contains(a->task, text))
        return true;
    for (uint32_t i = 0; i < a->tags->n; i++)
        if (contains(a->tags->v[i].val, text))
            return true;
    return false;
}

/* Matches the alert's topics. For = and =~ one topic must match the pattern, and for != and !~ none may. */
static bool topics_match(const struct kap_matcher *m, const struct kap_listed_alert *a)
{
    for (size_t i = 0; i < a->ntopics; i++)
        if (kap_matcher_matches_value(m, kap_sym_str(a->topics[i])) == m->is_equal)
            return m->is_equal;
    return !m->is_equal;
}

/* Returns whether the term is about a label that an alert can have without a tag of that name. */
static bool is_about_label(const struct kap_matcher *m)
{
    return kap_str_is(m->name, "alertname") || kap_str_is(m->name, "severity");
}

/* Matches `alertname` or `severity` as Alertmanager's API does, in which the severity of a script's alert is its level.
 * Such a label can hide another value, such as the tag `severity` of syslog data. Then = and =~ need one of the two
 * values to match, and != and !~ need both not to. */
static bool label_matches(const struct kap_matcher *m, const struct kap_str *tag, const struct kap_event *ev)
{
    const struct kap_str *hidden = tag ? tag : kap_str_is(m->name, "alertname") ? &ev->task : NULL;
    if (hidden && kap_matcher_matches_value(m, *hidden) == m->is_equal)
        return m->is_equal;
    return kap_matcher_matches(m, ev);
}

/* Returns the value of the tag that the term is about, or NULL if there is no such tag. */
static const struct kap_str *find_tag(const struct term *term, const struct kap_tags *tags)
{
    const struct kap_str *value = term->tag ? kap_tags_get(tags, term->tag) : NULL;
    return value || !term->unprefixed_tag ? value : kap_tags_get(tags, term->unprefixed_tag);
}

/* Matches a term about `label` as a silence does, in each topic of the alert. For = and =~ one must match, and for !=
 * and !~ all must. */
static bool label_matches_in_topics(struct kap_matcher m, const char *label, const struct kap_listed_alert *a)
{
    struct kap_event ev = kap_listed_alert_as_event(a);
    m.name = kap_str(label);
    bool matches = kap_matcher_matches(&m, &ev);
    for (size_t i = 1; i < a->ntopics && matches != m.is_equal; i++) {
        ev.topic = kap_sym_str(a->topics[i]);
        matches = kap_matcher_matches(&m, &ev);
    }
    return matches;
}

/* Returns whether the alert matches the term. An ended alert counts with its highest level, and a missing tag counts as
 * empty. */
static bool term_matches(const struct term *term, const struct kap_listed_alert *a)
{
    const struct kap_matcher *m = &term->matcher;
    switch (term->subject) {
    case ANY: return alert_contains(m->value, a);
    case TASK: return a->task.n ? label_matches_in_topics(*m, "alertname", a) : kap_matcher_matches_value(m, a->task);
    case EVENT: return kap_matcher_matches_value(m, a->id);
    case LEVEL: return kap_matcher_matches_value(m, kap_str(kap_level_name(a->ended_ns ? a->worst : a->level)));
    case NO_DATA:
        if (term->silent_before_ns)
            return a->no_data_ns && a->no_data_ns <= term->silent_before_ns;
        return kap_matcher_matches_value(m, kap_str(a->no_data_ns ? "true" : "false"));
    case TOPIC: return topics_match(m, a);
    case TAG: break;
    }
    if (a->origin && kap_str_is(m->name, "team"))
        return label_matches_in_topics(*m, "team", a);
    const struct kap_str *tag = find_tag(term, a->tags);
    if (!is_about_label(m))
        return kap_matcher_matches_value(m, tag ? *tag : KAP_STR(""));
    struct kap_event ev = kap_listed_alert_as_event(a);
    ev.level = a->ended_ns ? a->worst : a->level;
    return label_matches(m, tag, &ev);
}

bool kap_alert_filter_matches(const struct kap_alert_filter *f, const struct kap_listed_alert *a)
{
    for (size_t i = 0; i < f->n; i++)
        if (!term_matches(&f->terms[i], a))
            return false;
    return true;
}

/* --- Selecting the events of a handler --- */

static bool is_about_plain_tag(const struct term *term)
{
    return term->subject == TAG && !is_about_label(&term->matcher);
}

/* Returns the text of the event's field with the term's name, or NULL if it has none. Users often cannot see whether a
 * name is a tag or a field, and a handler must not miss its alerts for that reason. */
static const struct kap_str *find_text_field(const struct term *term, const struct kap_event *ev)
{
    for (size_t i = 0; i < ev->nfields; i++)
        if (ev->fields[i].key == term->tag && ev->fields[i].v.type == KAP_STRING)
            return &ev->fields[i].v.s;
    return NULL;
}

static bool term_matches_event(const struct term *term, const struct kap_event *ev, bool skips_missing_tag)
{
    const struct kap_matcher *m = &term->matcher;
    assert(term->subject != ANY && term->subject != NO_DATA);
    switch (term->subject) {
    case TASK: return kap_matcher_matches_value(m, ev->task);
    case EVENT: return kap_matcher_matches_value(m, ev->id);
    case LEVEL: return kap_matcher_matches_value(m, kap_str(kap_level_name(ev->level)));
    case TOPIC: return kap_matcher_matches_value(m, ev->topic);
    default: break;
    }
    const struct kap_str *tag = find_tag(term, ev->tags);
    if (is_about_label(m))
        return label_matches(m, tag, ev);
    const struct kap_str *value = tag ? tag : find_text_field(term, ev);
    return value ? kap_matcher_matches_value(m, *value)
                 : skips_missing_tag || kap_matcher_matches_value(m, KAP_STR(""));
}

bool kap_alert_filter_matches_event(const struct kap_alert_filter *f, const struct kap_event *ev,
                                    bool skips_missing_tags)
{
    for (size_t i = 0; i < f->n; i++)
        if (!term_matches_event(&f->terms[i], ev, skips_missing_tags))
            return false;
    return true;
}

bool kap_alert_filter_accepts_task(const struct kap_alert_filter *f, struct kap_str task)
{
    for (size_t i = 0; i < f->n; i++)
        if (f->terms[i].subject == TASK && !kap_matcher_matches_value(&f->terms[i].matcher, task))
            return false;
    return true;
}

const struct kap_matcher *kap_alert_filter_get_tag_term(const struct kap_alert_filter *f, size_t i,
                                                        const struct kap_sym **ret_tag)
{
    for (const struct term *term = f->terms; term < f->terms + f->n; term++) {
        if (is_about_plain_tag(term) && i-- == 0) {
            *ret_tag = term->unprefixed_tag ? term->unprefixed_tag : term->tag;
            return &term->matcher;
        }
    }
    return NULL;
}

/* --- Conversion to the matchers of a silence --- */

bool kap_alert_filter_describe_mistake(const struct kap_alert_filter *f, struct kap_buf *out)
{
    struct kap_matcher matchers[KAP_FILTER_TERMS_MAX];
    size_t n = 0;
    for (size_t i = 0; i < f->n; i++)
        if (f->terms[i].subject != ANY)
            matchers[n++] = f->terms[i].matcher;
    return n && kap_matchers_describe_mistake(matchers, n, out);
}

bool kap_alert_filter_matches_untagged(const struct kap_alert_filter *f)
{
    for (size_t i = 0; i < f->n; i++) {
        const struct kap_matcher *m = &f->terms[i].matcher;
        if (f->terms[i].subject != TAG || kap_str_is(m->name, "alertname") ||
            !kap_matcher_matches_value(m, KAP_STR("")))
            return false;
    }
    return f->n > 0;
}

/* Appends the term's pattern as a regular expression that ignores case. */
static void write_regex(const struct term *term, struct kap_buf *out)
{
    const struct kap_matcher *m = &term->matcher;
    kap_buf_adds(out, "(?i)");
    for (size_t i = 0; i < m->value.n; i++) {
        const char c = m->value.p[i];
        if (!m->regex && (c == '*' || c == '?'))
            kap_buf_adds(out, c == '*' ? ".*" : ".");
        else
            kap_buf_addf(out, "%s%c", !m->regex && strchr("\\.+^$|()[]{}", c) ? "\\" : "", c);
    }
    /* A negated topic must also exclude the anonymous topics ("main:.."). A silence of an alert node's anonymous topic
     * applies in its named topic too, which the user wants to exclude. */
    if (term->subject == TOPIC && !m->is_equal)
        kap_buf_adds(out, "|main:.*");
}

/* Returns the label that a silence has to test for a term about a tag. A `severity` that is no level, such as "err",
 * can only mean a tag. */
static struct kap_str choose_label(const struct kap_matcher *m, struct kap_arena *arena)
{
    bool names_level = false;
    for (enum kap_level level = KAP_LEVEL_INFO; level <= KAP_LEVEL_CRITICAL; level++)
        names_level |= kap_matcher_matches_value(m, kap_level_label(level)) == m->is_equal;
    if (kap_str_is(m->name, "alertname") || (kap_str_is(m->name, "severity") && names_level))
        return m->name;
    return kap_tag_label(m->name, arena);
}

static enum kap_status append_matcher(json_t *matchers, struct kap_str label, const struct term *term,
                                      struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf regex = { 0 };
    write_regex(term, &regex);
    json_t *matcher = json_pack("{s:s%, s:s%, s:b, s:b}", "name", label.p, label.n, "value", regex.p, regex.n,
                                "isRegex", true, "isEqual", term->matcher.is_equal);
    if (term->matcher.is_term && has_second_value(label))
        json_object_set_new(matcher, "isTerm", json_true());
    if (json_array_append_new(matchers, matcher) != 0)
        return kap_fail(err, KAP_EINVAL, "filter: it must be valid UTF-8, and \"matchers\" must be a list");
    return KAP_OK;
}

enum kap_status kap_alert_filter_add_matchers(const struct kap_alert_filter *f, json_t *matchers, struct kap_error *err)
{
    static const char *const labels[] = {
        [TASK] = "alertname", [TOPIC] = KAP_TOPIC_LABEL, [LEVEL] = KAP_LEVEL_LABEL, [EVENT] = KAP_ID_LABEL
    };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    for (size_t i = 0; i < f->n; i++) {
        const struct term *term = &f->terms[i];
        const struct kap_matcher *m = &term->matcher;
        if (term->subject == NO_DATA)
            return kap_fail(err, KAP_EINVAL, "filter: a silence cannot select alerts by no-data");
        if (term->subject == ANY)
            return kap_fail(err, KAP_EINVAL,
                            "filter: a silence cannot search for the text \"%.*s\", as messages change: "
                            "name a tag, task, topic, level or event, as in event=*%.*s*",
                            KAP_STR_ARG(m->value), KAP_STR_ARG(m->value));
        const struct kap_str name = term->subject == TAG ? choose_label(m, arena) : kap_str(labels[term->subject]);
        KAP_TRY(append_matcher(matchers, name, term, err));
        /* As in label_matches(), what the user excludes is also excluded if it is the value of the hidden tag. */
        if (!m->is_equal && kap_str_is(name, "severity"))
            KAP_TRY(append_matcher(matchers, kap_tag_label(name, arena), term, err));
    }
    return KAP_OK;
}

/* Returns whether the definition of a silence restricts the alerts in any way besides "filter". */
static bool has_other_condition(const json_t *json)
{
    static const char *const keys[] = { "topic", "event", "tags", "levels", "matchers", "alerts" };
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        const json_t *value = json_object_get(json, keys[i]);
        if (json_string_length(value) || json_array_size(value) || json_object_size(value))
            return true;
    }
    return false;
}

enum kap_status kap_alert_filter_expand_in_silence(json_t *json, struct kap_error *err)
{
    const json_t *text = json_object_get(json, "filter");
    struct kap_alert_filter *filter;
    if (!text)
        return KAP_OK;
    if (!json_is_string(text))
        return kap_fail(err, KAP_EINVAL, "silence: \"filter\" must be a string");
    KAP_TRY(kap_alert_filter_new(kap_json_text(text), &filter, err));
    if (kap_alert_filter_matches_untagged(filter) && !has_other_condition(json)) {
        kap_alert_filter_free(filter);
        return kap_fail(err, KAP_EINVAL,
                        "filter: it would silence all alerts that lack its tags: "
                        "add a term such as TAG=?* to require a tag, or topic=NAME");
    }
    if (!json_object_get(json, "matchers"))
        json_object_set_new(json, "matchers", json_array());
    const enum kap_status st = kap_alert_filter_add_matchers(filter, json_object_get(json, "matchers"), err);
    kap_alert_filter_free(filter);
    json_object_del(json, "filter");
    return st;
}
