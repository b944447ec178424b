/* Builds the report of an alert event, which is the default content of a notification for people (see report.h). It
 * decides which texts of the event no user has written, and collects the facts that replace them. There are two kinds
 * of alerts: scripted ones from an ordinary alert node, and labelled ones, which have labels and annotations as in
 * Prometheus. */
#include "alerts/notify/report.h"

#include "alerts/notify/group_data.h"
#include "alerts/notify/problem_report.h"
#include "base/gotime.h"
#include "base/html.h"
#include "base/mem.h"
#include "base/percent.h"

enum { LINE_BYTES = 1000 };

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

/* Returns whether the message is "ID is LEVEL". */
static bool has_default_message(const struct kap_event *ev)
{
    struct kap_str rest = ev->message;
    return skip_prefix(&rest, ev->id) && skip_prefix(&rest, KAP_STR(" is ")) &&
           kap_str_is(rest, kap_level_name(ev->level));
}

/* Returns whether the event is a recovery that the server has made without data, for example because the task was
 * deleted. It has the message "ID: REASON", and still the fields of the open alert. */
static bool is_closed(const struct kap_event *ev)
{
    struct kap_str rest = ev->message;
    return ev->level == KAP_LEVEL_OK && ev->sequence == 0 && skip_prefix(&rest, ev->id) &&
           skip_prefix(&rest, KAP_STR(": "));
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
    return (has_default_message(ev) || is_closed(ev) ? KAP_REPORT_MESSAGE : 0) |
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

/* Adds a tag or a field as a row, or as a link if it is the URL of a runbook or of the alert's source. */
static void add_row_or_link(struct builder *m, struct kap_report_rows *rows, struct kap_str name, struct kap_str text)
{
    struct kap_report *r = &m->report;
    const bool is_source = kap_str_is(name, "generatorURL");
    text = kap_str_trim(text);
    if ((is_runbook(name) || is_source) && is_web_address(text) && r->nlinks < KAP_COUNT(r->links)) {
        KAP_AUTO_BUF struct kap_buf url = { 0 };
        kap_percent_encode(&url, text, KAP_URL_UNRESERVED ":/?#[]@!$&+,;=", KAP_PERCENT_KEEP_ESCAPES);
        r->links[r->nlinks++] = (struct kap_link){ kap_str(is_source ? "Source" : "Runbook"),
                                                   kap_arena_str(m->arena, kap_buf_str(&url)) };
    } else if (!is_source) {
        add_row(m, rows, name, text);
    }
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

/* Returns the headline of a labelled alert: its message, with the instance or host added, because the message is often
 * the same for all of them. */
static struct kap_str make_labelled_headline(const struct kap_event *ev, struct kap_arena *arena)
{
    const struct kap_str *name = kap_event_get_alertname(ev), *where = kap_tags_get(ev->tags, kap_sym_c("instance"));
    struct kap_str text = kap_str_eq(ev->message, ev->id) && name->n ? *name : kap_str_trim(ev->message);
    if (ev->level == KAP_LEVEL_OK) /* The server's own alerts begin with their state. */
        (void)skip_prefix(&text, KAP_STR("ended: "));
    where = where ? where : kap_tags_get(ev->tags, kap_sym_c("host"));
    if (!where || contains_text(text, *where))
        return text;
    return kap_str(kap_arena_printf(arena, "%.*s (%.*s)", KAP_STR_ARG(text), KAP_STR_ARG(*where)));
}

static void describe_labelled(struct builder *m)
{
    const struct kap_event *ev = m->ev;
    struct kap_report *r = &m->report;
    r->headline = make_labelled_headline(ev, m->arena);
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
        r->headline = ev->id;
        if (rule->value.n)
            r->value = make_line(rule->value, m->arena);
    } else if (!is_closed(ev)) {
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

struct kap_report kap_report_make(const struct kap_handler_env *env, const struct kap_event *ev, unsigned parts,
                                  struct kap_arena *arena)
{
    struct kap_rule_facts rule = { 0 };
    parts &= find_default_parts(env, ev);
    /* The handler's own templates take precedence. But one with only a `title` would have no body for its mail. */
    if (ev->group_data)
        parts &= ev->group_data->text.n ? 0 : KAP_REPORT_DETAILS;
    if (parts && env->find_rule_facts)
        env->find_rule_facts(env->ctx, ev, arena, &rule);
    if (rule.uses_classic_texts)
        parts = 0;
    parts &= (rule.has_message ? 0 : KAP_REPORT_MESSAGE) | (rule.has_details ? 0 : KAP_REPORT_DETAILS);
    struct builder m = { ev, arena, { .replaces = parts, .level = ev->level } };
    struct kap_report *r = &m.report;
    if (!parts)
        return m.report;
    r->value = r->description = KAP_STR("");
    if (kap_event_has_labels(ev))
        describe_labelled(&m);
    else
        describe_scripted(&m, &rule);
    for (uint32_t i = 0; i < ev->tags->n; i++)
        add_row_or_link(&m, &r->tags, kap_sym_str(ev->tags->v[i].key), ev->tags->v[i].val);
    r->state = ev->level != KAP_LEVEL_OK ? kap_level_name(ev->level) : is_closed(ev) ? "Closed" : "Resolved";
    r->title = kap_str(kap_arena_printf(arena, "%s: %s%s%s", r->state, make_line(r->headline, arena).p,
                                        r->value.n ? ", " : "", r->value.p));
    return m.report;
}
