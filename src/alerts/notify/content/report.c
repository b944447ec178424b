/* Builds the report of an alert event, which is the default content of a notification for people (see report.h). It
 * decides which texts of the event no user has written, and collects the facts that replace them. There are two kinds
 * of alerts: scripted ones from an ordinary alert node, and labelled ones, which have labels and annotations as in
 * Prometheus. The report of several alerts is put together from the reports of each. */
#include "alerts/notify/content/report.h"

#include "alerts/notify/content/group_data.h"
#include "alerts/notify/content/problem_report.h"
#include "alerts/state/escalation/announcement_event.h"
#include "alerts/state/escalation/pages.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/grouping/notified_alerts.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/text/html.h"
#include "base/time/gotime.h"

#include <ctype.h>

/* The longest line of a report, description of one alert among several, and name of a rule on its runbook button. */
enum { LINE_BYTES = 1000, DESCRIPTION_BYTES = 10000, RULE_NAME_BYTES = 40 };

struct builder {
    const struct kap_event *ev;
    struct kap_arena *arena;
    struct kap_report report;
};

/* --- Which texts are replaced --- */

static bool skip_prefix(struct kap_str *text, struct kap_str prefix)
{
    const bool has = kap_str_has_prefix(*text, prefix);
    if (has && prefix.n)
        *text = kap_strn(text->p + prefix.n, text->n - prefix.n);
    return has;
}

/* Returns whether the message is "ID is LEVEL", or begins like that of a deadman. */
static bool has_default_message(const struct kap_event *ev)
{
    struct kap_str rest = ev->message;
    return skip_prefix(&rest, ev->id) && skip_prefix(&rest, KAP_STR(" is ")) &&
           (kap_str_is(rest, kap_level_name(ev->level)) || skip_prefix(&rest, KAP_STR("dead: ")) ||
            skip_prefix(&rest, KAP_STR("alive: ")));
}

/* Returns the kap_report_part bits of the texts that look like defaults. A script with details('') asks for nothing but
 * its message, so none is replaced. */
static unsigned find_default_parts(const struct kap_handler_env *env, const struct kap_event *ev)
{
    if (env->links.is_summary)
        return 0;
    if (kap_event_has_labels(ev))
        return KAP_REPORT_MESSAGE | KAP_REPORT_DETAILS;
    if (!env->find_rule_facts || ev->task.n == 0 || (!ev->has_default_details && ev->details.n == 0))
        return 0;
    return (has_default_message(ev) || kap_event_is_closed(ev) ? KAP_REPORT_MESSAGE : 0) |
           (ev->has_default_details ? KAP_REPORT_DETAILS : 0);
}

/* --- Rows and links --- */

/* Returns the text as one line: trimmed, cut to LINE_BYTES, and with spaces for control characters. */
static struct kap_str make_line(struct kap_str text, struct kap_arena *arena)
{
    text = kap_str_trim(text);
    const struct kap_str kept = kap_utf8_cut(text, LINE_BYTES);
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    for (size_t i = 0; i < kept.n; i++)
        kap_buf_addc(&line, (char)((unsigned char)kept.p[i] < ' ' ? ' ' : kept.p[i]));
    kap_buf_adds(&line, kept.n < text.n ? "\xe2\x80\xa6" : "");
    return kap_arena_str(arena, kap_buf_str(&line));
}

static void add_row(struct builder *m, struct kap_report_rows *rows, struct kap_str name, struct kap_str text)
{
    if (text.n == 0)
        return;
    rows->v = KAP_ARENA_GROW(m->arena, rows->v, rows->n);
    rows->v[rows->n++] = (struct kap_report_row){ make_line(name, m->arena), make_line(text, m->arena) };
}

static bool is_runbook(struct kap_str name)
{
    return kap_str_is_nocase(name, "runbook_url") || kap_str_is_nocase(name, "runbook");
}

static bool is_web_address(struct kap_str text)
{
    return (text.n > 7 && strncasecmp(text.p, "http://", 7) == 0) ||
           (text.n > 8 && strncasecmp(text.p, "https://", 8) == 0);
}

/* Escapes the characters of a URL that would end a link in any markup. */
static struct kap_str escape_url(struct kap_str text, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    kap_percent_encode(&url, text, KAP_URL_UNRESERVED ":/?#[]@!$&+,;=", KAP_PERCENT_KEEP_ESCAPES);
    return kap_arena_str(arena, kap_buf_str(&url));
}

struct kap_str kap_report_find_runbook(const struct kap_event *ev, struct kap_arena *arena)
{
    for (size_t i = 0; i < ev->nfields; i++) {
        const struct kap_field *field = &ev->fields[i];
        if (field->v.type == KAP_STRING && is_runbook(kap_sym_str(field->key)) &&
            is_web_address(kap_str_trim(field->v.s)))
            return escape_url(kap_str_trim(field->v.s), arena);
    }
    for (uint32_t i = 0; i < ev->tags->n; i++)
        if (is_runbook(kap_sym_str(ev->tags->v[i].key)) && is_web_address(kap_str_trim(ev->tags->v[i].val)))
            return escape_url(kap_str_trim(ev->tags->v[i].val), arena);
    return KAP_STR("");
}

/* Adds a tag or a field as a row, or as a link if it is the URL of a runbook or of the alert's source. */
static void add_row_or_link(struct builder *m, struct kap_report_rows *rows, struct kap_str name, struct kap_str text)
{
    struct kap_report *r = &m->report;
    const bool is_source = kap_str_is(name, "generatorURL");
    text = kap_str_trim(text);
    if ((is_runbook(name) || is_source) && is_web_address(text) && r->nlinks < KAP_COUNT(r->links))
        r->links[r->nlinks++] = (struct kap_link){ kap_str(is_source ? "Source" : "Runbook"),
                                                   escape_url(text, m->arena) };
    else if (!is_source)
        add_row(m, rows, name, text);
}

/* Adds the row "Since" for an open alert, or "Ended" and "Lasted" for a recovery. */
static void add_times(struct builder *m)
{
    const struct kap_str layout = KAP_STR("Mon 2 Jan 15:04 MST");
    const struct kap_event *ev = m->ev;
    const bool has_ended = ev->level == KAP_LEVEL_OK;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    int64_t shown_ns;
    if (has_ended || __builtin_sub_overflow(ev->time_ns, ev->duration_ns, &shown_ns))
        shown_ns = ev->time_ns;
    kap_local_format(&text, shown_ns, layout);
    add_row(m, &m->report.facts, kap_str(has_ended ? "Ended" : "Since"), kap_buf_str(&text));
    if (has_ended && ev->duration_ns > 0) {
        kap_buf_reset(&text);
        kap_html_duration(&text, ev->duration_ns);
        add_row(m, &m->report.facts, KAP_STR("Lasted"), kap_buf_str(&text));
    }
}

/* --- The two kinds of alerts --- */

static bool contains_text(struct kap_str text, struct kap_str part)
{
    return part.n == 0 || (text.n && memmem(text.p, text.n, part.p, part.n));
}

/* Returns what a labelled alert says: its message, or else its name. */
static struct kap_str get_labelled_text(const struct kap_event *ev)
{
    const struct kap_str *name = kap_event_get_alertname(ev);
    struct kap_str text = kap_str_eq(ev->message, ev->id) && name->n ? *name : kap_str_trim(ev->message);
    if (ev->level == KAP_LEVEL_OK) /* The server's own alerts begin with their state. */
        (void)skip_prefix(&text, KAP_STR("ended: "));
    return text;
}

/* Returns the `short_title` of an alert about a Kubernetes object, or an empty string for any other. */
static struct kap_str make_object_title(const struct kap_event *ev, const char *state, struct kap_arena *arena)
{
    enum { TEXT_BYTES = 100 }; /* An SMS then has space for the name. */
    const struct kap_subject object = kap_identity_find_subject(ev);
    if (!kap_event_has_labels(ev) || !object.is_kubernetes_object)
        return KAP_STR("");
    const struct kap_str text = get_labelled_text(ev), kept = kap_utf8_cut(text, TEXT_BYTES);
    KAP_AUTO_BUF struct kap_buf title = { 0 };
    if (contains_text(kept, object.value))
        kap_buf_addf(&title, "%s: %.*s", state, KAP_STR_ARG(text));
    else
        kap_buf_addf(&title, "%s: %.*s%s (%.*s%s%.*s)", state, KAP_STR_ARG(kept), kept.n < text.n ? "..." : "",
                     KAP_STR_ARG(object.value), object.space.n ? " in " : "", KAP_STR_ARG(object.space));
    return make_line(kap_buf_str(&title), arena);
}

/* Returns the headline of a labelled alert: its text, with its subject added, because the text is often the same for
 * all subjects. */
static struct kap_str make_labelled_headline(const struct kap_event *ev, struct kap_arena *arena)
{
    const struct kap_str text = get_labelled_text(ev), subject = kap_identity_find_subject(ev).value;
    if (contains_text(text, subject))
        return text;
    return kap_str(kap_arena_printf(arena, "%.*s (%.*s)", KAP_STR_ARG(text), KAP_STR_ARG(subject)));
}

static void describe_labelled(struct builder *m)
{
    const struct kap_event *ev = m->ev;
    struct kap_report *r = &m->report;
    r->headline = make_labelled_headline(ev, m->arena);
    /* The message of a closed alert has only its ID and the reason, and an open-ended alert's ID says little. */
    if (kap_origin_is_open_ended(kap_identity_get_origin(ev)) && kap_event_is_closed(ev))
        r->headline = kap_str(kap_arena_printf(m->arena, "%.*s (%.*s)",
                                               KAP_STR_ARG(kap_labels_find_annotation(ev, "summary")),
                                               (int)(ev->message.n - ev->id.n - 2), ev->message.p + ev->id.n + 2));
    r->tags_name = "Labels";
    if (!kap_str_eq(ev->details, ev->message))
        r->description = kap_str_trim(ev->details);
    else if (ev->details.n > LINE_BYTES)
        r->description = ev->details; /* The title has only the beginning of such a long message. */
    struct kap_problem_report problem;
    if (kap_problem_report_make(ev, m->arena, &problem)) {
        r->headline = problem.headline;
        r->description = problem.advice;
        add_row(m, &r->facts, KAP_STR("Cause"), problem.cause);
        add_row(m, &r->facts, KAP_STR("Manual"), problem.manual);
    }
    add_times(m);
    add_row(m, &r->tags, KAP_STR("alertname"), *kap_event_get_alertname(ev));
    for (size_t i = 0; i < ev->nfields; i++) {
        const struct kap_str name = kap_sym_str(ev->fields[i].key);
        const struct kap_value *v = &ev->fields[i].v;
        if (v->type == KAP_STRING && !kap_str_is(name, "endsAt") && !kap_str_eq(v->s, ev->message) &&
            !kap_str_eq(v->s, ev->details))
            add_row_or_link(m, &r->facts, name, v->s);
    }
}

static void describe_scripted(struct builder *m, const struct kap_rule_facts *rule)
{
    const struct kap_event *ev = m->ev;
    struct kap_report *r = &m->report;
    r->headline = kap_str_trim(ev->message).n ? ev->message : ev->id;
    r->tags_name = "Tags";
    if (has_default_message(ev) && !rule->has_message) {
        r->headline = rule->headline.n ? rule->headline : ev->id;
        if (rule->value.n)
            r->value = make_line(rule->value, m->arena);
    } else if (!kap_event_is_closed(ev)) {
        add_row(m, &r->facts, KAP_STR("Value"), rule->value);
    }
    add_row(m, &r->facts, KAP_STR("Rule"),
            rule->rule.n
                ? kap_str(kap_arena_printf(m->arena, "%.*s %.*s", KAP_STR_ARG(ev->task), KAP_STR_ARG(rule->rule)))
                : ev->task);
    add_times(m);
    for (size_t i = 0; i < ev->nfields; i++)
        if (ev->fields[i].v.type == KAP_STRING && is_runbook(kap_sym_str(ev->fields[i].key)))
            add_row_or_link(m, &r->facts, kap_sym_str(ev->fields[i].key), ev->fields[i].v.s);
}

static void set_title(struct kap_report *r, struct kap_arena *arena)
{
    r->title = kap_str(kap_arena_printf(arena, "%s: %s%s%s", r->state, make_line(r->headline, arena).p,
                                        r->value.n ? ", " : "", r->value.p));
    if (r->short_title.n == 0)
        r->short_title = r->title;
}

static struct kap_rule_facts find_facts(const struct kap_handler_env *env, const struct kap_event *ev,
                                        struct kap_arena *arena)
{
    struct kap_rule_facts rule = { 0 };
    if (env->find_rule_facts)
        env->find_rule_facts(env->ctx, ev, arena, &rule);
    return rule;
}

static const char *name_state(const struct kap_event *ev)
{
    return kap_event_is_closed(ev) ? "Closed" : kap_event_describe_state(ev);
}

static struct kap_report describe_alert(const struct kap_event *ev, const struct kap_rule_facts *rule,
                                        struct kap_arena *arena)
{
    struct builder m = { ev, arena, { .level = ev->level, .value = KAP_STR(""), .description = KAP_STR("") } };
    struct kap_report *r = &m.report;
    if (kap_event_has_labels(ev))
        describe_labelled(&m);
    else
        describe_scripted(&m, rule);
    for (uint32_t i = 0; i < ev->tags->n; i++)
        add_row_or_link(&m, &r->tags, kap_sym_str(ev->tags->v[i].key), ev->tags->v[i].val);
    r->state = name_state(ev);
    r->short_title = make_object_title(ev, r->state, arena);
    return m.report;
}

/* --- Several alerts --- */

/* Returns the report of an alert in a burst or group, whose texts outlive the event. The state will stand before its
 * headline, so a message such as "WARNING: disk is full" loses its own level. */
static struct kap_report describe_member(const struct kap_event *ev, const struct kap_rule_facts *rule,
                                         struct kap_arena *arena)
{
    struct kap_report r = describe_alert(ev, rule, arena);
    struct kap_str rest = r.headline;
    if (skip_prefix(&rest, kap_str(kap_level_name(ev->level))) &&
        (skip_prefix(&rest, KAP_STR(": ")) || skip_prefix(&rest, KAP_STR(" "))))
        r.headline = rest;
    r.headline = make_line(r.headline, arena);
    r.description = kap_arena_str(arena, r.description);
    return r;
}

/* Orders events with the worst level first, and then by their IDs. */
static int compare_events(const void *a, const void *b)
{
    const struct kap_event *x = *(struct kap_event *const *)a, *y = *(struct kap_event *const *)b;
    return x->level != y->level ? (int)y->level - (int)x->level : kap_str_cmp(x->id, y->id);
}

static bool is_common_tag(const struct kap_notified_alerts *all, const struct kap_tag *tag)
{
    for (size_t i = 0; i < all->n; i++) {
        const struct kap_str *value = kap_tags_get(all->v[i]->tags, tag->key);
        if (!value || !kap_str_eq(*value, tag->val))
            return false;
    }
    return true;
}

static bool has_row(struct kap_report_rows rows, struct kap_str name)
{
    for (size_t i = 0; i < rows.n; i++)
        if (kap_str_eq(rows.v[i].name, name))
            return true;
    return false;
}

/* Returns whether the text has `word` with no letter or digit next to it. */
static bool contains_word(struct kap_str text, struct kap_str word)
{
    for (size_t at = 0, end = word.n; end <= text.n; at++, end++)
        if (memcmp(text.p + at, word.p, word.n) == 0 && (at == 0 || !isalnum((unsigned char)text.p[at - 1])) &&
            (end == text.n || !isalnum((unsigned char)text.p[end])))
            return true;
    return false;
}

/* Returns the second line of an alert's row: its value, and the tags that neither its headline nor all alerts have. */
static struct kap_str make_value_line(const struct builder *m, const struct kap_report *alert, struct kap_str value)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    kap_buf_add(&line, value);
    for (size_t i = 0; i < alert->tags.n; i++) {
        const struct kap_report_row *tag = &alert->tags.v[i];
        if (!has_row(m->report.tags, tag->name) && !contains_word(alert->headline, tag->text) &&
            !kap_str_is(tag->name, "severity") && !kap_str_is(tag->name, "alertname"))
            kap_buf_addf(&line, "%s%s=%s", line.n ? ", " : "", tag->name.p, tag->text.p);
    }
    return make_line(kap_buf_str(&line), m->arena);
}

/* Adds the runbook of an alert, unless the report has it already. Its text is the rule's name, in characters that are
 * no markup anywhere. */
static void add_runbook(struct builder *m, const struct kap_link *link, struct kap_str rule)
{
    struct kap_report *r = &m->report;
    for (size_t i = 0; i < r->nlinks; i++)
        if (kap_str_eq(r->links[i].url, link->url))
            return;
    if (!kap_str_is(link->text, "Runbook") || r->nlinks == KAP_COUNT(r->links))
        return;
    char *text = kap_arena_printf(m->arena, "Runbook %.*s", KAP_STR_ARG(kap_utf8_cut(rule, RULE_NAME_BYTES)));
    for (char *c = text; *c; c++)
        if (ispunct((unsigned char)*c) || iscntrl((unsigned char)*c))
            *c = ' ';
    r->links[r->nlinks++] = (struct kap_link){ kap_str(text), link->url };
}

static void add_alert(struct builder *m, const struct kap_handler_env *env, const struct kap_event *ev)
{
    const struct kap_rule_facts rule = find_facts(env, ev, m->arena);
    const struct kap_report alert = describe_member(ev, &rule, m->arena);
    m->report.alerts[m->report.nalerts++] = (struct kap_report_alert){
        .level = alert.level,
        .state = alert.state,
        .headline = alert.headline,
        .value = make_value_line(m, &alert, kap_event_is_closed(ev) ? KAP_STR("") : rule.value),
        .description = ev->level == KAP_LEVEL_OK
                           ? KAP_STR("")
                           : kap_arena_str(m->arena, kap_utf8_cut(alert.description, DESCRIPTION_BYTES)),
    };
    for (size_t i = 0; i < alert.nlinks; i++)
        add_runbook(m, &alert.links[i], *kap_event_get_alertname(ev));
}

/* Moves a description that all open alerts share from their rows to the report. */
static void share_description(struct kap_report *r)
{
    for (size_t i = 1; i < r->nalerts; i++)
        if (r->alerts[i].level != KAP_LEVEL_OK && !kap_str_eq(r->alerts[i].description, r->alerts[0].description))
            return;
    r->description = r->alerts[0].description;
    for (size_t i = 0; i < r->nalerts; i++)
        r->alerts[i].description = KAP_STR("");
}

/* Sets the state and a headline such as "3 alerts, 1 resolved", and counts each level if the open alerts differ. */
static void add_counts(struct builder *m, const struct kap_notified_alerts *all)
{
    struct kap_report *r = &m->report;
    size_t counts[KAP_LEVEL_CRITICAL + 1] = { 0 };
    const char *end = name_state(all->v[0]); /* The way in which all alerts have ended, or "Resolved" if they differ. */
    for (size_t i = 0; i < all->n; i++) {
        counts[all->v[i]->level]++;
        end = strcmp(end, name_state(all->v[i])) == 0 ? end : "Resolved";
    }
    const size_t nended = r->level == KAP_LEVEL_OK ? 0 : counts[KAP_LEVEL_OK], n = all->n + all->nomitted - nended;
    r->state = r->level != KAP_LEVEL_OK ? kap_level_name(r->level) : end;
    r->headline = kap_str(kap_arena_printf(m->arena, "%zu alert%s%s", n, n == 1 ? "" : "s",
                                           nended ? kap_arena_printf(m->arena, ", %zu resolved", nended) : ""));
    KAP_AUTO_BUF struct kap_buf levels = { 0 };
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK && counts[r->level] + nended < all->n; l--)
        if (counts[l])
            kap_buf_addf(&levels, "%s%zu %s", levels.n ? ", " : "", counts[l], kap_level_name((enum kap_level)l));
    add_row(m, &r->facts, KAP_STR("Levels"), kap_buf_str(&levels));
}

/* Adds the start of the oldest open alert, or the last end if all have ended. */
static void add_common_time(struct builder *m, const struct kap_notified_alerts *all)
{
    struct kap_event whole = { .level = all->v[0]->level, .time_ns = all->v[0]->time_ns };
    for (size_t i = 0; i < all->n; i++) {
        const struct kap_event *ev = all->v[i];
        int64_t start_ns;
        if (whole.level == KAP_LEVEL_OK)
            whole.time_ns = KAP_MAX(whole.time_ns, ev->time_ns);
        else if (ev->level != KAP_LEVEL_OK && !__builtin_sub_overflow(ev->time_ns, ev->duration_ns, &start_ns))
            whole.time_ns = KAP_MIN(whole.time_ns, start_ns);
    }
    struct builder times = { &whole, m->arena, m->report };
    add_times(&times);
    m->report.facts = times.report.facts;
}

/* Returns what the alerts are about: the labels of their group, or the names of the incidents in a burst. */
static struct kap_str name_alerts(const struct kap_handler_env *env, struct kap_str topic, struct kap_arena *arena)
{
    const struct kap_event *group = kap_notified_alerts_get_group(env);
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    for (uint32_t i = 0; group && i < group->tags->n; i++)
        kap_buf_addf(&name, "%.*s ", KAP_STR_ARG(group->tags->v[i].val));
    if (!group && !kap_str_is(env->links.title, kap_arena_printf(arena, "%zu alerts", env->links.nevents)))
        kap_buf_add(&name, env->links.title);
    return make_line(name.n ? kap_buf_str(&name) : topic, arena);
}

static struct kap_report describe_list(const struct kap_handler_env *env, const struct kap_event *summary,
                                       const struct kap_notified_alerts *all, struct kap_arena *arena)
{
    qsort((void *)all->v, all->n, sizeof(struct kap_event *), compare_events);
    const struct kap_event *worst = all->v[0];
    struct builder m = { summary, arena, { .level = summary->level, .description = KAP_STR("") } };
    struct kap_report *r = &m.report;
    r->value = name_alerts(env, summary->topic, arena);
    r->tags_name = kap_event_has_labels(worst) ? "Labels" : "Tags";
    add_counts(&m, all);
    add_common_time(&m, all);
    for (const struct kap_tag *tag = worst->tags->v; tag < worst->tags->v + worst->tags->n; tag++)
        if (is_common_tag(all, tag))
            add_row_or_link(&m, &r->tags, kap_sym_str(tag->key), tag->val);
    const size_t n = KAP_MIN(all->n, (size_t)KAP_REPORT_ALERTS_MAX);
    r->alerts = KAP_ARENA_ARRAY(arena, struct kap_report_alert, n);
    r->nunlisted = all->n + all->nomitted - n;
    for (size_t i = 0; i < n; i++)
        add_alert(&m, env, all->v[i]);
    share_description(r);
    if (r->nlinks == 1 && kap_str_has_prefix(r->links[0].text, KAP_STR("Runbook")))
        r->links[0].text = KAP_STR("Runbook");
    return m.report;
}

/* Returns the report of a burst or group. A group with only one alert has the report of that alert. */
static struct kap_report report_several(const struct kap_handler_env *env, const struct kap_event *summary,
                                        unsigned parts, struct kap_arena *arena)
{
    const struct kap_group_data *own = summary->group_data;
    struct kap_report r = { 0 };
    if (own && (own->has_own_text || own->has_own_title))
        parts &= own->has_own_text ? 0 : KAP_REPORT_DETAILS;
    if (!parts)
        return r;
    struct kap_notified_alerts all = kap_notified_alerts_list(env);
    const struct kap_rule_facts rule = find_facts(env, all.n ? all.v[0] : summary, arena);
    if (all.n && !rule.uses_classic_texts) {
        r = all.n + all.nomitted == 1 ? describe_member(all.v[0], &rule, arena)
                                      : describe_list(env, summary, &all, arena);
        r.replaces = parts;
    }
    kap_notified_alerts_done(&all);
    return r;
}

static struct kap_report report_one(const struct kap_handler_env *env, const struct kap_event *ev, unsigned parts,
                                    struct kap_arena *arena)
{
    struct kap_report r = { 0 };
    parts &= find_default_parts(env, ev);
    /* The handler's own templates take precedence. But one with only a `title` would have no body for its mail. */
    if (ev->group_data)
        parts &= ev->group_data->text.n ? 0 : KAP_REPORT_DETAILS;
    if (!parts)
        return r;
    const struct kap_rule_facts rule = find_facts(env, ev, arena);
    parts &= (rule.has_message ? 0 : KAP_REPORT_MESSAGE) | (rule.has_details ? 0 : KAP_REPORT_DETAILS);
    if (parts && !rule.uses_classic_texts) {
        r = describe_alert(ev, &rule, arena);
        r.replaces = parts;
    }
    return r;
}

/* Returns the short report that says who has acknowledged an alert. It replaces the alert's own texts too. */
static struct kap_report report_announcement(const struct kap_handler_env *env, const struct kap_event *ev,
                                             unsigned parts, struct kap_arena *arena)
{
    const struct kap_announcement a = kap_announcement_read(ev);
    const struct kap_rule_facts rule = find_facts(env, ev, arena);
    const struct kap_str name = kap_event_has_labels(ev) || rule.headline.n ? describe_member(ev, &rule, arena).headline
                                                                            : ev->id;
    struct builder m = { ev,
                         arena,
                         { .replaces = parts,
                           .level = KAP_LEVEL_INFO,
                           .headline = name,
                           .value = KAP_STR(""),
                           .description = KAP_STR("") } };
    const char *words = a.is_handover ? "Handed over to" : "Acknowledged by";
    m.report.state = a.by.n ? kap_arena_printf(arena, "%s %s", words, make_line(a.by, arena).p) : "Acknowledged";
    if (a.nmore)
        m.report.headline = kap_str(kap_arena_printf(arena, "%.*s and %zu more", KAP_STR_ARG(name), a.nmore));
    add_row(&m, &m.report.facts, KAP_STR("Note"), a.note);
    add_times(&m);
    return m.report;
}

struct kap_report kap_report_make(const struct kap_handler_env *env, const struct kap_event *ev, unsigned parts,
                                  struct kap_arena *arena)
{
    const bool has_several = env->links.nevents > 1 || kap_notified_alerts_get_group(env);
    struct kap_report r = kap_event_is_announcement(ev) ? report_announcement(env, ev, parts, arena)
                          : has_several                 ? report_several(env, ev, parts, arena)
                                                        : report_one(env, ev, parts, arena);
    if (!r.replaces)
        return r;
    set_title(&r, arena);
    add_row(&(struct builder){ .arena = arena }, &r.facts, KAP_STR("Status"),
            kap_page_get_reason(env->topics, ev, &env->links, arena));
    return r;
}
