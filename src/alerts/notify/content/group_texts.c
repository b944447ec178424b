/* Turns a group of alerts, or an event for a handler with `title` or `text` templates, into an ordinary event that any
 * kind of handler can send. It renders the templates or writes a default text, and cuts the result to size.
 * group_texts.h describes the functions. */
#include "alerts/notify/content/group_texts.h"

#include "alerts/notify/content/event_marks.h"
#include "alerts/notify/content/group_data.h"
#include "alerts/state/escalation/announcement_event.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/grouping/notified_alerts.h"
#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "lang/template/marks.h"

enum {
    TITLE_BYTES = 4096,
    /* Most alerts in the default text, one to a line. */
    LINES_MAX = 20,
    /* Longest message in such a line. A longer one is replaced by the alert's ID. */
    LINE_BYTES = 300,
    /* A group with more alerts has descriptions only in mail. */
    DESCRIBED_MAX = 3,
    /* Longer descriptions appear only in mail. */
    DESCRIPTION_BYTES = 1000,
};

/* How a kind of handler shows the texts. Each handler cuts them further to the limits of its service. */
struct layout {
    bool is_html;
    /* The handler does not show an event's details, so the message contains the text after the title. */
    bool has_text_in_message;
    /* Maximum length of the text. */
    size_t text_bytes;
    /* Most alerts that stay in the event's series data. */
    size_t max_series;
};

static struct layout find_layout(const struct kap_handler_type *type)
{
    static const char *const unlimited[] = { "post", "log", "exec", "tcp" };
    for (size_t i = 0; i < KAP_COUNT(unlimited); i++)
        if (strcmp(type->kind, unlimited[i]) == 0)
            return (struct layout){ .text_bytes = 1 << 20, .max_series = SIZE_MAX };
    if (strcmp(type->kind, "smtp") == 0)
        return (struct layout){ .is_html = true, .text_bytes = 1 << 20, .max_series = LINES_MAX };
    if (type->deliver == KAP_DELIVER_NEWEST)
        return (struct layout){ .has_text_in_message = true, .text_bytes = 40000, .max_series = LINES_MAX };
    return (struct layout){ .has_text_in_message = strcmp(type->kind, "victorops") == 0,
                            .text_bytes = 10000,
                            .max_series = LINES_MAX };
}

/* --- Parsing and checking the templates --- */

static enum kap_status parse_text(const char *name, const char *text, bool is_html, struct kap_template **ret,
                                  struct kap_error *err)
{
    const unsigned flags = KAP_TEMPLATE_ALERTMANAGER | (is_html ? KAP_TEMPLATE_HTML : 0);
    if (!text || !*text)
        return KAP_OK;
    KAP_TRY(kap_template_check(name, kap_str(text), flags, err));
    return kap_template_new(name, kap_str(text), flags, ret, err);
}

enum kap_status kap_handler_parse_texts(struct kap_handler *h, const struct kap_handler_spec *spec,
                                        struct kap_error *err)
{
    const struct kap_handler_type *type = h->type;
    KAP_TRY(parse_text("title", spec->title, false, &h->title, err));
    KAP_TRY(parse_text("text", spec->text, find_layout(type).is_html, &h->text, err));
    if ((type->internal || type->escalates) && (h->title || h->text || kap_handler_has_groups(h)))
        return kap_fail(err, KAP_EINVAL,
                        "a handler of the kind %s sends no messages itself, and cannot have a group, a title or a text",
                        type->kind);
    if (type->alert_per_level && kap_handler_has_groups(h))
        return kap_fail(err, KAP_EINVAL, "a handler of the kind %s cannot have a group: its service groups the alerts",
                        type->kind);
    if (h->rules.announces_acknowledgements && (type->deliver != KAP_DELIVER_NEWEST || type->escalates))
        return kap_fail(err, KAP_EINVAL,
                        "\"acknowledgements\" is for chats, mail and push messages, and not for the kind %s",
                        type->kind);
    if (h->rules.uses_threads && !type->read_thread)
        return kap_fail(err, KAP_EINVAL, "\"threads\" is for Slack, and not for the kind %s", type->kind);
    return KAP_OK;
}

enum kap_status kap_handler_try_texts(const struct kap_handler *h, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_str name = KAP_STR("test");
    const struct kap_event alert = {
        .topic = name, .task = name, .id = name, .name = name, .message = name, .level = KAP_LEVEL_CRITICAL
    };
    const struct kap_event *const alerts[] = { &alert };
    const struct kap_handler_env env = { .console_url = name, .links.handler = h->id };
    const struct kap_tvalue dot = kap_t_struct(kap_group_data_new(alerts, 1, &env, arena)->dot);
    const struct kap_template *const templates[] = { h->title, h->text };
    struct kap_error why;
    for (size_t i = 0; i < KAP_COUNT(templates); i++) /* Other errors may be due to the sample alert. */
        if (templates[i] && kap_template_render(templates[i], dot, arena, &out, &why) != KAP_OK &&
            strstr(why.msg, "can't evaluate field"))
            return kap_fail(err, KAP_EINVAL,
                            "%s; it has Alertmanager's data, such as .Status, .Alerts and .CommonLabels", why.msg);
    return KAP_OK;
}

/* --- The default text for programs, incident services and sites with classic texts; others get a report --- */

static bool is_in_text(struct kap_str text, struct kap_str part)
{
    return text.n && memmem(text.p, text.n, part.p, part.n);
}

/* Returns whether the alert comes from a TICKscript, which adds the labels "topic" and "id". */
static bool has_task_labels(const struct kap_grouped_alert *a)
{
    return kap_tags_get(a->labels, kap_sym_c("topic")) && kap_tags_get(a->labels, kap_sym_c("id"));
}

/* Appends the line of one alert, such as "CRITICAL: Disk is full (instance=db1)". It has only the labels that neither
 * the message nor the group has. */
static void add_line(const struct kap_event *group, const struct kap_grouped_alert *a, struct kap_buf *out)
{
    const struct kap_str message = kap_utf8_cut(a->message, LINE_BYTES);
    const char *level = a->level == KAP_LEVEL_OK ? "Resolved" : kap_level_name(a->level);
    const bool is_of_task = has_task_labels(a);
    size_t n = 0;
    if (!is_in_text(message, kap_str(level)))
        kap_buf_addf(out, "%s: ", level);
    kap_buf_add(out, message.n == a->message.n ? message : a->id);
    for (const struct kap_tag *l = a->labels->v; l < a->labels->v + a->labels->n && message.n == a->message.n; l++) {
        const struct kap_str name = kap_sym_str(l->key);
        const bool is_redundant = kap_str_is(name, "severity") ||
                                  (is_of_task && (kap_str_is(name, "id") || kap_str_is(name, "topic")));
        if (!is_redundant && !kap_tags_get(group->tags, l->key) && !is_in_text(message, l->val))
            kap_buf_addf(out, "%s%s=%.*s", n++ ? ", " : " (", l->key->s, KAP_STR_ARG(l->val));
    }
    if (n)
        kap_buf_addc(out, ')');
}

/* Appends the annotations "description" and "runbook_url". A long value is left out instead of being cut, as in
 * add_line(). */
static void add_description(const struct kap_grouped_alert *a, bool is_mail, struct kap_buf *out)
{
    static const char *const names[] = { "description", "runbook_url" };
    for (size_t k = 0; k < KAP_COUNT(names); k++)
        for (size_t i = 0; i < a->nannotations; i++) {
            const struct kap_str text = a->values[i].s;
            const bool is_shown = text.n <= LINE_BYTES && kap_str_eq(text, a->message);
            if (kap_str_is(a->names[i], names[k]) && text.n && !is_shown && (is_mail || text.n <= DESCRIPTION_BYTES))
                kap_buf_addf(out, "\n%.*s", KAP_STR_ARG(text));
        }
}

/* Appends the default text of a group: one line for each alert, with the worst first. */
static void add_default_text(const struct kap_event *group, bool is_mail, struct kap_buf *out)
{
    size_t n = 0;
    for (int level = KAP_LEVEL_CRITICAL; level >= KAP_LEVEL_OK; level--)
        for (size_t i = 0; i < group->nrows && n < LINES_MAX; i++) {
            const struct kap_grouped_alert a = kap_group_get_alert(group, i);
            if ((int)a.level != level)
                continue;
            if (n++)
                kap_buf_addc(out, '\n');
            add_line(group, &a, out);
            /* The description of a TICKscript's alert is HTML, and is left out. */
            if (level != KAP_LEVEL_OK && !has_task_labels(&a) && (is_mail || group->nrows <= DESCRIBED_MAX))
                add_description(&a, is_mail, out);
        }
    const size_t left = group->nrows + kap_group_count_omitted(group) - n;
    if (left)
        kap_buf_addf(out, "\nand %zu more", left);
}

/* Appends plain text, and converts it to HTML if `is_html` is set. */
static void add_plain_text(struct kap_str text, bool is_html, struct kap_buf *out)
{
    for (size_t i = 0; i < text.n; i++) {
        const char c = text.p[i];
        if (is_html && (c == '&' || c == '<' || c == '\n'))
            kap_buf_adds(out, c == '&' ? "&amp;" : c == '<' ? "&lt;" : "<br>\n");
        else
            kap_buf_addc(out, c);
    }
}

/* --- Rendering --- */

/* Returns a copy of the text with at most `max` bytes. If it is too long or `is_cut` already, it ends with an ellipsis,
 * after a whole line if one ends in its second half. */
static struct kap_marked_text cut_text(struct kap_marked_text m, size_t max, bool is_cut, struct kap_arena *arena)
{
    const struct kap_str ending = kap_str(m.text.n > max || is_cut ? "\xe2\x80\xa6" : "");
    if (ending.n) {
        m.text = kap_utf8_cut(m.text, max - ending.n);
        const char *line_end = memrchr(m.text.p, '\n', m.text.n);
        if (line_end && (size_t)(line_end - m.text.p) > m.text.n / 2)
            m.text.n = (size_t)(line_end - m.text.p) + 1;
    }
    return kap_marked_text_join(m, kap_text_mark_all(ending, false, arena), arena);
}

/* Renders a template into at most `max` bytes. Returns false if `t` is NULL, or if it fails, which sets `err`. A large
 * group may exceed the limits of the template engine. That is no failure: the text ends there. */
static bool render_text(const struct kap_template *t, const struct kap_event *ev, size_t max,
                        struct kap_marked_text *ret, struct kap_error *err)
{
    if (!t)
        return false;
    KAP_AUTO_ARENA struct kap_arena *scratch = kap_arena_new();
    const struct kap_group_data *data = ev->group_data;
    struct kap_marked_text out;
    struct kap_error why;
    const enum kap_status status = kap_template_render_marked(t, kap_t_struct(data->dot), data->marks, scratch, &out,
                                                              &why);
    if (status != KAP_OK && (status != KAP_ELIMIT || out.text.n == 0)) {
        *err = why;
        return false;
    }
    *ret = cut_text(out, max, status != KAP_OK, ev->arena);
    return true;
}

/* Returns the marks of the texts of all alerts in the message. */
static struct kap_marked_texts mark_alerts(const struct kap_handler_env *env, struct kap_arena *arena)
{
    struct kap_notified_alerts all = kap_notified_alerts_list(env);
    const struct kap_marked_texts marks = kap_events_mark_texts((const struct kap_event *const *)all.v, all.n, env,
                                                                arena);
    kap_notified_alerts_done(&all);
    return marks;
}

/* Marks a text that no template of the handler has produced. In the list of a group's alerts, emphasis works unless
 * labels or the data in a message have the same character, and links and mentions never do. */
static struct kap_marked_text mark_default_text(const struct kap_event *ev, struct kap_str text)
{
    const struct kap_marked_texts known = ev->group_data->marks;
    struct kap_punctuation data = { 0 };
    if (!kap_event_is_group(ev))
        return kap_marked_texts_find(known, text, ev->arena);
    kap_punctuation_add_text(&data, KAP_STR("<]@"));
    for (size_t i = 0; i < known.n; i++)
        kap_punctuation_add_marked(&data, known.v[i], true);
    for (size_t i = 0; i < ev->nrows; i++)
        for (uint32_t k = 0; k < ev->rows[i]->tags->n; k++) {
            kap_punctuation_add_text(&data, kap_sym_str(ev->rows[i]->tags->v[k].key));
            kap_punctuation_add_text(&data, ev->rows[i]->tags->v[k].val);
        }
    return kap_text_mark_punctuation(text, &data, ev->arena);
}

/* Stores the marks of a finished text for the handler, and returns the text. */
static struct kap_str keep_marks(struct kap_group_data *data, struct kap_marked_text m, struct kap_arena *arena)
{
    kap_marked_texts_set(&data->marks, m, arena);
    return m.text;
}

/* Raises the server's problem about the handler's templates if `err` has a message, and ends that problem otherwise. */
static void update_problem(const struct kap_handler *h, struct kap_str topic, const struct kap_error *err)
{
    KAP_AUTO_FREE char *subject = kap_asprintf("%.*s/%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(h->id));
    if (err->msg[0])
        kap_problem_raise(KAP_PROBLEM_TEXT_FAILS, kap_str(subject), "The handler %s sends a default text: %s", subject,
                          err->msg);
    else
        kap_problem_end(KAP_PROBLEM_TEXT_FAILS, kap_str(subject));
}

/* Sets the title and the text in `data`, and from them the event's message and details. A chat that has only a `text`
 * template shows no title. */
static void set_texts(const struct kap_handler *h, struct kap_event *ev, struct kap_group_data *data,
                      struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 }, added = { 0 };
    struct kap_marked_text title = kap_text_mark_all(KAP_STR(""), false, ev->arena), text = title;
    const struct layout layout = find_layout(h->type);
    const bool has_text = render_text(h->text, ev, layout.text_bytes, &text, err);
    if (!render_text(h->title, ev, TITLE_BYTES, &title, err) && (!has_text || !layout.has_text_in_message))
        title = mark_default_text(ev, ev->message);
    if (!has_text && kap_event_is_group(ev))
        add_default_text(ev, layout.is_html, &plain);
    /* The details of a Prometheus-style alert are plain text, not HTML. */
    else if (!has_text && kap_event_has_labels(ev))
        kap_buf_add(&plain, ev->details);
    if (err->msg[0] && !has_text && !kap_event_is_group(ev))
        kap_buf_addf(&plain, "%s%.*s is %s", plain.n ? "\n" : "", KAP_STR_ARG(ev->id), kap_level_name(ev->level));
    if (err->msg[0])
        kap_buf_addf(&plain, "\n%s", err->msg);
    add_plain_text(kap_buf_str(&plain), layout.is_html, &added);
    text = kap_marked_text_join(text, mark_default_text(ev, kap_buf_str(&added)), ev->arena);
    text = cut_text(text, layout.text_bytes, false, ev->arena);
    data->has_own_title = h->title != NULL;
    data->has_own_text = has_text || err->msg[0];
    data->title = keep_marks(data, title, ev->arena);
    data->text = keep_marks(data, text, ev->arena);
    if (has_text || data->text.n) {
        ev->details = data->text;
        ev->has_default_details = false;
    }
    if (title.text.n)
        title = kap_marked_text_join(title, kap_text_mark_all(KAP_STR("\n"), false, ev->arena), ev->arena);
    if (layout.has_text_in_message && kap_str_trim(data->text).n)
        ev->message = keep_marks(data, kap_marked_text_join(title, text, ev->arena), ev->arena);
    else if (kap_str_trim(data->title).n)
        ev->message = data->title;
}

/* --- The event to send --- */

/* Gives the event of a group a name, and the common labels and annotations of its alerts as tags and fields. */
static void set_common_data(struct kap_event *ev)
{
    const struct kap_tmap *labels = ev->group_data->common_labels, *annotations = ev->group_data->common_annotations;
    struct kap_tag *tags = KAP_ARENA_ARRAY(ev->arena, struct kap_tag, labels->n + 1);
    const struct kap_str *name = kap_tags_get(ev->tags, kap_sym_c("alertname"));
    ev->name = ev->task = name ? kap_arena_str(ev->arena, *name)
                               : ev->topic; /* Some services identify incidents by the name. */
    for (size_t i = 0; i < labels->n; i++)
        tags[i] = (struct kap_tag){ kap_sym(labels->v[i].key), labels->v[i].v.s };
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(tags, labels->n);
    ev->fields = KAP_ARENA_ARRAY(ev->arena, struct kap_field, annotations->n + 1);
    ev->nfields = annotations->n;
    for (size_t i = 0; i < annotations->n; i++)
        ev->fields[i] = (struct kap_field){ kap_sym(annotations->v[i].key), kap_value_s(annotations->v[i].v.s) };
}

/* Makes the event of a group look like an ordinary one to the handler. A message to people about only one alert gets
 * that alert's ID, and so its links. */
static void adapt_group(const struct kap_handler *h, struct kap_event *ev, struct kap_link_env *links)
{
    const size_t max_series = find_layout(h->type).max_series;
    links->is_summary = ev->nrows != 1 || h->type->deliver != KAP_DELIVER_NEWEST;
    if (!links->is_summary)
        ev->id = kap_group_get_alert(ev, 0).id;
    ev->group = ev->group_data->key;
    set_common_data(ev);
    while (ev->nrows > max_series)
        kap_row_free(ev->rows[--ev->nrows]);
}

/* Returns a deep copy that may be modified, or NULL if that fails. */
static struct kap_event *copy_event(const struct kap_event *ev)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_event *copy;
    kap_event_encode(ev, &encoded);
    return kap_event_decode(kap_buf_str(&encoded), &copy, NULL) == KAP_OK ? copy : NULL;
}

struct kap_event *kap_handler_apply_texts(const struct kap_handler *h, struct kap_event *ev,
                                          struct kap_event *const *alerts, size_t n, struct kap_handler_env *env)
{
    env->links.events = alerts;
    env->links.nevents = n;
    if (kap_event_is_announcement(ev)) /* The alert is acknowledged already, so there are no action links. */
        env->links.token = NULL;
    const bool applies = h->title || h->text || kap_handler_has_groups(h) || kap_event_is_group(ev);
    struct kap_event *copy = applies ? copy_event(ev) : NULL;
    if (!copy)
        return ev;
    struct kap_error err = { 0 };
    struct kap_group_data *data = kap_group_data_new((const struct kap_event *const *)alerts, n, env, copy->arena);
    copy->group_data = data;
    if (find_layout(h->type).has_text_in_message)
        data->marks = mark_alerts(env, copy->arena);
    env->links.title = kap_event_is_group(ev) ? copy->message : kap_arena_str(copy->arena, env->links.title);
    const bool has_texts = !kap_event_is_announcement(ev); /* They would read as if the alert were new. */
    if (has_texts)
        set_texts(h, copy, data, &err);
    if (has_texts && env->attempt) /* A test message raises no problem, since its sender sees the error in the text. */
        update_problem(h, ev->topic, &err);
    if (kap_event_is_group(ev))
        adapt_group(h, copy, &env->links);
    kap_event_unref(ev);
    return copy;
}
