/* Converts an alert event into the data of a template, and renders the templates in the options of handlers.
 * event_template.h describes the functions. The data has the field order, JSON names and Go type names of Kapacitor
 * 1.5.7, because users' templates depend on them. */
#include "alerts/notify/content/event_template.h"

#include "alerts/notify/content/escape_data.h"
#include "alerts/notify/content/event_marks.h"
#include "alerts/notify/content/group_data.h"
#include "alerts/notify/content/link.h"
#include "alerts/state/grouping/notified_alerts.h"
#include "base/memory/mem.h"
#include "lang/template/marks.h"

/* Returns one series as an element of .Data.Series. */

static struct kap_tvalue make_row_value(const struct kap_row *row, struct kap_arena *arena)
{
    static const char *const names[] = { "name,omitempty", "tags,omitempty", "columns,omitempty", "values,omitempty" };
    struct kap_tvalue *columns = KAP_ARENA_ARRAY(arena, struct kap_tvalue, row->ncolumns + 1),
                      *lines = KAP_ARENA_ARRAY(arena, struct kap_tvalue, row->nvalues + 1),
                      *cells = KAP_ARENA_ARRAY(arena, struct kap_tvalue, row->ncolumns + 1);
    for (size_t k = 0; k < row->ncolumns; k++)
        columns[k] = kap_t_str(row->columns[k]);
    for (size_t i = 0; i < row->nvalues; i++) {
        for (size_t k = 0; k < row->ncolumns; k++)
            cells[k] = kap_t_value(row->values[i * row->ncolumns + k]);
        lines[i] = kap_t_list(arena, "[]interface {}", cells, row->ncolumns);
    }
    struct kap_tpair *v = KAP_ARENA_ARRAY(arena, struct kap_tpair, KAP_COUNT(names));
    v[0] = (struct kap_tpair){ KAP_STR("Name"), kap_t_str(row->name ? kap_sym_str(row->name) : KAP_STR("")) };
    v[1] = (struct kap_tpair){ KAP_STR("Tags"), kap_t_tags(arena, row->tags) };
    v[2] = (struct kap_tpair){ KAP_STR("Columns"), kap_t_list(arena, "[]string", columns, row->ncolumns) };
    v[3] = (struct kap_tpair){ KAP_STR("Values"), kap_t_list(arena, "[][]interface {}", lines, row->nvalues) };
    struct kap_tstruct *st = KAP_ARENA_NEW(arena, struct kap_tstruct);
    *st = (struct kap_tstruct){ .type = "*models.Row", .n = KAP_COUNT(names), .v = v, .json = names };
    return kap_t_struct(st);
}

static struct kap_tvalue make_data_value(const struct kap_event *ev, struct kap_arena *arena)
{
    static const char *const names[] = { "series" };
    struct kap_tvalue *rows = KAP_ARENA_ARRAY(arena, struct kap_tvalue, ev->nrows + 1);
    for (size_t i = 0; i < ev->nrows; i++)
        rows[i] = make_row_value(ev->rows[i], arena);
    struct kap_tpair *series = KAP_ARENA_NEW(arena, struct kap_tpair);
    *series = (struct kap_tpair){ KAP_STR("Series"), kap_t_list(arena, "models.Rows", rows, ev->nrows) };
    struct kap_tstruct *st = KAP_ARENA_NEW(arena, struct kap_tstruct);
    *st = (struct kap_tstruct){ .type = "models.Result", .n = 1, .v = series, .json = names, .prints_json = true };
    return kap_t_struct(st);
}

static struct kap_tvalue make_server_value(const struct kap_handler_env *env, struct kap_arena *arena)
{
    struct kap_tpair *v = KAP_ARENA_ARRAY(arena, struct kap_tpair, 3);
    v[0] = (struct kap_tpair){ KAP_STR("Hostname"), kap_t_str(env->hostname) };
    v[1] = (struct kap_tpair){ KAP_STR("ClusterID"), kap_t_str(env->cluster_id) };
    v[2] = (struct kap_tpair){ KAP_STR("ServerID"), kap_t_str(env->server_id) };
    struct kap_tstruct *st = KAP_ARENA_NEW(arena, struct kap_tstruct);
    *st = (struct kap_tstruct){ "kapacitor.serverInfo", 3, v };
    return kap_t_struct(st);
}

static struct kap_tvalue make_link_value(const struct kap_event *ev, const struct kap_handler_env *env,
                                         struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf link = { 0 };
    kap_alert_link(env->console_url, ev->topic, ev->id, &link);
    return kap_t_str(kap_arena_str(arena, kap_buf_str(&link)));
}

struct kap_tvalue kap_event_tvalue(const struct kap_event *ev, const struct kap_handler_env *env, bool with_link,
                                   struct kap_arena *arena)
{
    const struct {
        struct kap_str name;
        const char *json;
        struct kap_tvalue v;
    } all[] = {
        { KAP_STR("ID"), "id", kap_t_str(ev->id) },
        { KAP_STR("Message"), "message", kap_t_str(ev->message) },
        { KAP_STR("Details"), "details", kap_t_str(kap_event_get_details(ev, arena)) },
        { KAP_STR("Time"), "time", kap_t_time(ev->time_ns) },
        { KAP_STR("Duration"), "duration", kap_t_duration(ev->duration_ns) },
        { KAP_STR("Level"), "level", kap_t_str(kap_str(kap_level_name(ev->level))) },
        { KAP_STR("Data"), "data", make_data_value(ev, arena) },
        { KAP_STR("PreviousLevel"), "previousLevel", kap_t_str(kap_str(kap_level_name(ev->previous))) },
        { KAP_STR("Recoverable"), "recoverable", { .kind = KAP_T_BOOL, .b = ev->recoverable } },
        { KAP_STR("Name"), "-", kap_t_str(ev->name) },
        { KAP_STR("TaskName"), "-", kap_t_str(ev->task) },
        { KAP_STR("Group"), "-", kap_t_str(ev->group) },
        { KAP_STR("Tags"), "-", kap_t_tags(arena, ev->tags) },
        { KAP_STR("Fields"), "-", kap_t_fields(arena, ev->fields, ev->nfields) },
        { KAP_STR("ServerInfo"), "-", make_server_value(env, arena) },
        { KAP_STR("Link"), "-", with_link ? make_link_value(ev, env, arena) : kap_t_str(KAP_STR("")) },
    };
    const size_t n = KAP_COUNT(all) - !with_link;
    const size_t ngroup = ev->group_data ? ev->group_data->dot->n : 0;
    struct kap_tpair *v = KAP_ARENA_ARRAY(arena, struct kap_tpair, KAP_COUNT(all) + ngroup);
    const char **names = KAP_ARENA_ARRAY(arena, const char *, KAP_COUNT(all) + ngroup);
    for (size_t i = 0; i < KAP_COUNT(all); i++) {
        v[i] = (struct kap_tpair){ all[i].name, all[i].v };
        names[i] = all[i].json;
    }
    for (size_t i = 0; i < ngroup; i++) {
        v[n + i] = ev->group_data->dot->v[i];
        names[n + i] = "-";
    }
    struct kap_tstruct *st = KAP_ARENA_NEW(arena, struct kap_tstruct);
    *st = (struct kap_tstruct){ .type = "alert.Data", .n = n + ngroup, .v = v, .json = names };
    return kap_t_struct(st);
}

/* Parses a template in Kapacitor's dialect or in Alertmanager's, which treats missing keys and numbers differently.
 * Alertmanager's is tried first only if the event has its data (`has_group_data`). Otherwise only a template that needs
 * its functions gets it. */
static enum kap_status parse_template(const char *name, struct kap_str text, bool has_group_data,
                                      struct kap_template **ret, struct kap_error *err)
{
    struct kap_error ignored;
    const unsigned kapacitor = KAP_TEMPLATE_JSON, alertmanager = kapacitor | KAP_TEMPLATE_ALERTMANAGER;
    if (kap_template_new(name, text, has_group_data ? alertmanager : kapacitor, ret, &ignored) == KAP_OK)
        return KAP_OK;
    return kap_template_new(name, text, has_group_data ? kapacitor : alertmanager, ret, err);
}

enum kap_status kap_event_render(const char *name, struct kap_str text, const struct kap_event *ev,
                                 const struct kap_handler_env *env, struct kap_arena *arena, struct kap_str *ret,
                                 struct kap_error *err)
{
    return kap_event_render_with(name, text, ev, env, NULL, arena, ret, err);
}

enum kap_status kap_event_render_with(const char *name, struct kap_str text, const struct kap_event *ev,
                                      const struct kap_handler_env *env, const struct kap_template_printer *printer,
                                      struct kap_arena *arena, struct kap_str *ret, struct kap_error *err)
{
    if (!memmem(text.p, text.n, "{{", 2)) {
        *ret = text;
        return KAP_OK;
    }
    struct kap_template *t;
    KAP_TRY(parse_template(name, text, ev->group_data != NULL, &t, err));
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const enum kap_status status = kap_template_render_with(
        t, kap_event_tvalue(ev, env, kap_template_has_link(text), arena), printer, arena, &out, err);
    kap_template_free(t);
    if (status == KAP_OK)
        *ret = kap_arena_str(arena, kap_buf_str(&out));
    return status;
}

/* Renders a template that has actions, and marks the data in the result. */
static enum kap_status render_marked(const char *name, struct kap_str text, const struct kap_event *ev,
                                     const struct kap_handler_env *env, struct kap_marked_texts known,
                                     struct kap_arena *arena, struct kap_marked_text *ret, struct kap_error *err)
{
    struct kap_template *t;
    KAP_TRY(parse_template(name, text, ev->group_data != NULL, &t, err));
    const struct kap_tvalue dot = kap_event_tvalue(ev, env, kap_template_has_link(text), arena);
    const enum kap_status status = kap_template_render_marked(t, dot, known, arena, ret, err);
    kap_template_free(t);
    return status;
}

static bool contains_text(struct kap_str text, const char *part)
{
    return text.n && memmem(text.p, text.n, part, strlen(part));
}

/* Returns the marks of what a URL may contain besides data: the server's own URLs, and the ID and the message of a
 * script. Annotations are prose, so their delimiters are always escaped. */
static struct kap_marked_texts find_url_marks(struct kap_str text, const struct kap_event *ev,
                                              const struct kap_handler_env *env, struct kap_arena *arena)
{
    struct kap_marked_texts known = { 0 };
    if (!kap_event_has_labels(ev) && (contains_text(text, ".ID") || contains_text(text, ".Message")) &&
        env->links.nevents <= 1 && !kap_notified_alerts_get_group(env))
        return kap_events_mark_texts(&ev, 1, env, arena);
    kap_marked_texts_set(&known, kap_text_mark_all(env->console_url, false, arena), arena);
    if (kap_template_has_link(text))
        kap_marked_texts_set(&known, kap_text_mark_all(make_link_value(ev, env, arena).s, false, arena), arena);
    return known;
}

enum kap_status kap_event_render_url(const char *name, struct kap_str text, const struct kap_event *ev,
                                     const struct kap_handler_env *env, struct kap_arena *arena, struct kap_str *ret,
                                     struct kap_error *err)
{
    struct kap_marked_text url;
    if (!kap_is_url_template(text))
        return kap_event_render(name, text, ev, env, arena, ret, err);
    KAP_TRY(render_marked(name, text, ev, env, find_url_marks(text, ev, env, arena), arena, &url, err));
    *ret = kap_escape_data_in_url(url, arena);
    return KAP_OK;
}

enum kap_status kap_event_render_markup(const char *name, struct kap_str text, const struct kap_event *ev,
                                        const struct kap_handler_env *env, const struct kap_markup_escape *escapes,
                                        struct kap_arena *arena, struct kap_str *ret, struct kap_error *err)
{
    struct kap_marked_text marked;
    *ret = text;
    if (!contains_text(text, "{{"))
        return KAP_OK;
    KAP_TRY(render_marked(name, text, ev, env, kap_event_get_marks(ev, env, arena), arena, &marked, err));
    *ret = kap_event_escape_marked_text(ev, env, marked, escapes, arena);
    return KAP_OK;
}

enum kap_status kap_event_render_check(const char *name, struct kap_str text, struct kap_error *err)
{
    struct kap_template *t;
    KAP_TRY(parse_template(name, text, false, &t, err));
    kap_template_free(t);
    return KAP_OK;
}

/* --- Templates in options --- */

static bool is_template(struct kap_str s)
{
    return s.n > 3 && memmem(s.p, s.n, "{{", 2) != NULL;
}

/* Returns the `n` strings of a property that kap_options_render() may render, or NULL if it renders none. */
static const struct kap_str *get_option_texts(const struct kap_handler_type *type, const struct kap_prop *p,
                                              const void *options, size_t *n)
{
    const void *at = (const char *)options + p->offset;
    if (type->has_literal_options || p->is_template)
        return NULL;
    if (p->kind == KAP_PROP_STRING) {
        *n = 1;
        return at;
    }
    if (p->kind != KAP_PROP_STRINGS && p->kind != KAP_PROP_STRINGS_ADD)
        return NULL;
    const struct kap_strings *list = at;
    *n = list->n;
    return list->v;
}

bool kap_options_have_templates(const struct kap_handler_type *type, const void *options)
{
    bool any = false;
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END && !any; p++) {
        size_t n = 0;
        const struct kap_str *v = get_option_texts(type, p, options, &n);
        for (size_t i = 0; v && i < n && !any; i++)
            any = is_template(v[i]);
    }
    return any;
}

enum kap_status kap_options_check(const struct kap_handler_type *type, const void *options, struct kap_error *err)
{
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END; p++) {
        size_t n = 0;
        const struct kap_str *v = get_option_texts(type, p, options, &n);
        for (size_t i = 0; v && i < n; i++)
            if (is_template(v[i]))
                KAP_TRY(kap_event_render_check(p->name ? p->name : p->option, v[i], err));
    }
    return KAP_OK;
}

/* Removes the next "{{ .. }}" and the text before it from `text`. Returns the text before it, and sets `action` to what
 * is between the braces, or to "" if there is no further action. */
static struct kap_str take_action(struct kap_str *text, struct kap_str *action)
{
    const char *open = memmem(text->p, text->n, "{{", 2);
    const char *close = open ? memmem(open, (size_t)(text->p + text->n - open), "}}", 2) : NULL;
    const struct kap_str before = kap_strn(text->p, close ? (size_t)(open - text->p) : text->n);
    *action = close ? kap_str_trim(kap_strn(open + 2, (size_t)(close - open) - 2)) : KAP_STR("");
    *text = close ? kap_strn(close + 2, (size_t)(text->p + text->n - close) - 2) : KAP_STR("");
    return before;
}

bool kap_event_render_is_empty(struct kap_str text, struct kap_str rendered)
{
    static const char missing[] = "<no value>"; /* Templates print this for a missing value. */
    KAP_AUTO_BUF struct kap_buf around = { 0 }, without_missing = { 0 };
    size_t actions = 0;
    while (text.n) {
        struct kap_str action;
        kap_buf_add(&around, take_action(&text, &action));
        if (kap_str_is(action, "end") || kap_str_has_prefix(action, KAP_STR("/*")))
            return false; /* The text between such actions may be omitted. */
        actions += action.n > 0;
    }
    while (rendered.n) {
        const char *at = memmem(rendered.p, rendered.n, missing, strlen(missing));
        const size_t n = at ? (size_t)(at - rendered.p) : rendered.n, past = n + (at ? strlen(missing) : 0);
        kap_buf_addn(&without_missing, rendered.p, n);
        rendered = kap_strn(rendered.p + past, rendered.n - past);
    }
    /* Names and addresses contain no spaces. An option with spaces is a text for people, which is useful without the
     * tag as well. */
    return actions > 0 && !(around.n && memchr(around.p, ' ', around.n)) &&
           kap_str_eq(kap_buf_str(&without_missing), kap_buf_str(&around));
}

static bool is_markup_option(const struct kap_handler_type *type, const char *name)
{
    for (const char *const *option = type->markup_options; option && *option; option++)
        if (strcmp(*option, name) == 0)
            return true;
    return false;
}

/* Renders one option, and escapes the event's data if it is a URL or markup. The option becomes empty if all its
 * actions give nothing, so that the value in the configuration applies. */
static enum kap_status render_option(const struct kap_handler_type *type, const char *name, struct kap_str text,
                                     const struct kap_event *ev, const struct kap_handler_env *env,
                                     struct kap_arena *arena, struct kap_str *ret, struct kap_error *err)
{
    *ret = text;
    if (!is_template(text))
        return KAP_OK;
    const enum kap_status status = is_markup_option(type, name)
                                       ? kap_event_render_markup(name, text, ev, env, type->escapes, arena, ret, err)
                                       : kap_event_render_url(name, text, ev, env, arena, ret, err);
    if (status != KAP_OK)
        /* A text that does not parse is not a template, and is sent as written. */
        return kap_event_render_check(name, text, NULL) == KAP_OK ? KAP_EINVAL : KAP_OK;
    if (kap_event_render_is_empty(text, *ret))
        *ret = KAP_STR("");
    return KAP_OK;
}

enum kap_status kap_options_render(const struct kap_handler_type *type, const void *options, const struct kap_event *ev,
                                   const struct kap_handler_env *env, struct kap_arena *arena, const void **ret,
                                   struct kap_error *err)
{
    char *copy = NULL;
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END; p++) {
        size_t n = 0, first = 0;
        const struct kap_str *v = get_option_texts(type, p, options, &n);
        while (v && first < n && !is_template(v[first]))
            first++;
        if (!v || first == n)
            continue;
        struct kap_strings rendered = { KAP_ARENA_ARRAY(arena, struct kap_str, n), 0 };
        for (size_t i = 0; i < n; i++) {
            struct kap_str *one = &rendered.v[rendered.n];
            KAP_TRY(render_option(type, p->name ? p->name : p->option, v[i], ev, env, arena, one, err));
            rendered.n += one->n > 0 || v[i].n == 0;
        }
        if (!copy) {
            copy = kap_arena_alloc(arena, type->options_size);
            memcpy(copy, options, type->options_size);
        }
        if (p->kind == KAP_PROP_STRING)
            *(struct kap_str *)(void *)(copy + p->offset) = rendered.v[0];
        else
            *(struct kap_strings *)(void *)(copy + p->offset) = rendered;
    }
    *ret = copy ? copy : options;
    return KAP_OK;
}
