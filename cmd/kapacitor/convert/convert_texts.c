/* The part of `kapacitor convert` that converts notification templates.
 *
 * In Alertmanager, a receiver's text can call named templates that are built in or come from the user's template files.
 * A handler's text must stand alone, so the `define` block of each template that it calls, directly or indirectly, is
 * appended to it.
 *
 * convert.h declares the exported functions. convert_read_templates() reads the user's template files, and
 * convert_text() returns a text with the definitions that it needs. convert_default_text() does so for a default
 * template of Alertmanager that the user has overridden, and convert_plain_to_html() for a plain text that must become
 * HTML. A node is a value in alertmanager.yml, and a "loss" is a setting that is reported to the user as not
 * converted. */
#include "convert/convert.h"

#include "client/program.h"
#include "lang/template/template.h"

/* These macros build template text: a call of a named template, a list of name-value pairs, and the list of the alerts
 * in one state. */
#define CALL(name) "{{ template \"" name "\" . }}"
#define PAIRS(of, margin) \
    "{{ range $pair := " of ".SortedPairs }}" margin "- {{ $pair.Name }} = {{ $pair.Value }}\n{{ end }}"
#define ALERTS(state) "{{ with .Alerts." state " }}Alerts " state ":\n" CALL("__text_alert_list") "{{ end }}"

/* Substitutes for Alertmanager's built-in templates, which users' texts may call. The first glob pattern that matches a
 * name applies. Titles, links and lists of alerts have the same output as in Alertmanager; whole message bodies are
 * shorter. */
static const struct {
    const char *pattern, *text;
} built_in[] = {
    { "__alertmanager", "Alertmanager" },
    { "__alertmanagerURL", "{{ print .ExternalURL \"/#/alerts?receiver=\" (urlquery .Receiver) }}" },
    { "__subject",
      "[{{ toUpper .Status }}{{ with .Alerts.Firing }}:{{ len . }}{{ end }}] {{ join \" \" .GroupLabels.Values }} "
      "{{ with .CommonLabels.Remove .GroupLabels.Names }}({{ join \" \" .Values }}){{ end }}" },
    { "__description", "" },
    { "__text_alert_list", "{{ range . }}Labels:\n" PAIRS(".Labels", " ") "Annotations:\n" PAIRS(
                               ".Annotations", " ") "Source: {{ .GeneratorURL }}\n{{ end }}" },
    { "__text_alert_list_markdown", "{{ range . }}\nLabels:\n" PAIRS(".Labels", "  ") "\nAnnotations:\n" PAIRS(
                                        ".Annotations", "  ") "\nSource: {{ .GeneratorURL }}\n{{ end }}\n" },
    { "*.default.title", CALL("__subject") },
    { "*.default.subject", CALL("__subject") },
    { "*.default.summary", CALL("__subject") },
    { "*.default.titlelink", CALL("__alertmanagerURL") },
    { "*.default.color", "{{ if .Alerts.Firing }}danger{{ else }}good{{ end }}" },
    { "slack.default.username", CALL("__alertmanager") },
    { "slack.default.fallback", CALL("slack.default.title") " | " CALL("slack.default.titlelink") },
    { "slack.default.*", "" },
    { "email.default.html", "<pre>" ALERTS("Firing") ALERTS("Resolved") "</pre>" },
    { "pagerduty.default.description", CALL("__subject") },
    { "pagerduty.default.instances", CALL("__text_alert_list") },
    { "opsgenie.default.message", CALL("__subject") },
    { "pushover.default.url", CALL("__alertmanagerURL") },
    { "*.default.*message", ALERTS("Firing") ALERTS("Resolved") },
    { "*.default.description", ALERTS("Firing") ALERTS("Resolved") },
    { "*.default.text", ALERTS("Firing") ALERTS("Resolved") },
};

/* --- Reading template files --- */

/* Parses a template file and adds its definitions to `cv->defines`. A later definition replaces an earlier one of the
 * same name. */
static enum kap_status add_defines(struct conversion *cv, const char *path, struct kap_str text, struct kap_error *err)
{
    struct kap_template *t;
    size_t n;
    KAP_TRY(kap_template_new(path, text, KAP_TEMPLATE_ALERTMANAGER, &t, err));
    const struct kap_template_define *all = kap_template_list_defines(t, cv->arena, &n);
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    for (size_t i = 0; i < n; i++)
        json_object_setn_new(cv->defines, all[i].name.p, all[i].name.n, json_stringn(all[i].source.p, all[i].source.n));
    if (n == 0) /* A file without definitions is itself a template, named after the file. */
        json_object_set_new(cv->defines, name,
                            json_sprintf("{{ define \"%s\" }}%.*s{{ end }}", name, KAP_STR_ARG(text)));
    kap_template_free(t);
    return KAP_OK;
}

/* Reads the template files in the Kubernetes Secret or ConfigMap whose names match the last part of the pattern.
 * Returns their number. */
static size_t read_embedded(struct conversion *cv, const struct node *pattern)
{
    const char *slash = strrchr(pattern->text, '/');
    struct kap_error err;
    size_t n = 0;
    for (const struct node *file = cv->embedded_files ? cv->embedded_files->first : NULL; file; file = file->next) {
        if (kap_glob(kap_str(slash ? slash + 1 : pattern->text), kap_str(file->key)) != 1)
            continue;
        n++;
        if (add_defines(cv, file->key, kap_str(file->text), &err) != KAP_OK)
            convert_report_loss(cv, file, "%s; its templates are left out", err.msg);
    }
    return n;
}

/* Reads the template files on disk that match the pattern. Returns their number. */
static size_t read_files(struct conversion *cv, const struct node *pattern)
{
    json_t *paths = convert_find_files(cv, pattern);
    const size_t n = json_array_size(paths);
    for (size_t i = 0; i < n; i++) {
        const char *path = json_string_value(json_array_get(paths, i));
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        struct kap_error err;
        if (kap_program_read_file(path, &text, &err) != KAP_OK ||
            add_defines(cv, path, kap_buf_str(&text), &err) != KAP_OK)
            convert_report_loss(cv, pattern, "%s; its templates are left out", err.msg);
    }
    json_decref(paths);
    return n;
}

/* Returns whether the pattern is for the folder in which the operator mounts the Secret that is being converted. If it
 * matches nothing here, Alertmanager has no such files either. */
static bool names_embedded_files(const struct conversion *cv, const struct node *pattern)
{
    return (cv->is_from_helm || cv->embedded_files) && strcmp(pattern->text, "/etc/alertmanager/config/*.tmpl") == 0;
}

void convert_read_templates(struct conversion *cv)
{
    /* The charts list their template files by default. */
    if (cv->is_from_helm && !node_find(cv->root, "templates"))
        (void)read_embedded(cv, &(struct node){ .text = "*.tmpl" });
    for (struct node *n = node_take_first(cv, cv->root, "templates", NODE_LIST); n; n = n->next)
        if (node_use(cv, n, NODE_TEXT) && *n->text && !read_embedded(cv, n) && !read_files(cv, n) &&
            !names_embedded_files(cv, n))
            convert_report_loss(
                cv, n, "there is no file %s; if the site has some, put them beside this file, and convert again",
                n->text);
}

/* --- Making a text stand alone --- */

/* A text to which definitions are being appended. */
struct expansion {
    struct kap_buf text;
    json_t *added;      /* An object whose keys are the names of the appended definitions. */
    bool has_user_part; /* The text or one of the appended definitions was written by the user. */
};

/* Appends the definition of the template `name`: the user's if there is one, or else the built-in substitute. */
static enum kap_status append_define(const struct conversion *cv, struct kap_str name, struct expansion *x,
                                     struct kap_error *err)
{
    const json_t *user_define = json_object_getn(cv->defines, name.p, name.n);
    size_t i = 0;
    while (i < KAP_COUNT(built_in) && kap_glob(kap_str(built_in[i].pattern), name) != 1)
        i++;
    if ((!user_define && i == KAP_COUNT(built_in)) || json_object_getn(x->added, name.p, name.n))
        return kap_fail(err, KAP_ENOTFOUND, "no file defines the template \"%.*s\"", KAP_STR_ARG(name));
    json_object_setn_new_nocheck(x->added, name.p, name.n, json_true());
    x->has_user_part |= user_define != NULL;
    /* A "{" directly before the "{{" of the definition would start the action too early, so it is written as an action
     * of its own. */
    if (kap_str_has_suffix(kap_buf_str(&x->text), KAP_STR("{"))) {
        x->text.n--;
        kap_buf_adds(&x->text, "{{ \"{\" }}");
    }
    if (user_define)
        kap_buf_add(&x->text, kap_json_text(user_define));
    else
        kap_buf_addf(&x->text, "{{ define \"%.*s\" }}%s{{ end }}", KAP_STR_ARG(name), built_in[i].text);
    return KAP_OK;
}

/* Appends definitions until the text calls no undefined template, and then validates it. `key` names the text in
 * errors. */
static enum kap_status append_defines(const struct conversion *cv, const char *key, bool is_html, struct expansion *x,
                                      struct kap_error *err)
{
    for (bool is_missing = true; is_missing;) {
        struct kap_template *t;
        struct kap_str name;
        KAP_TRY(kap_template_new(key, kap_buf_str(&x->text), KAP_TEMPLATE_ALERTMANAGER, &t, err));
        is_missing = kap_template_has_undefined_call(t, &name);
        const enum kap_status st = is_missing ? append_define(cv, name, x, err) : KAP_OK;
        kap_template_free(t);
        KAP_TRY(st);
    }
    return kap_template_check(key, kap_buf_str(&x->text), KAP_TEMPLATE_ALERTMANAGER | (is_html ? KAP_TEMPLATE_HTML : 0),
                              err);
}

/* Returns a new JSON string with the text and its definitions. Returns NULL if it is invalid, or if the user wrote no
 * part of it. `is_from_user` says whether the user wrote `text` itself. */
static json_t *expand_text(struct conversion *cv, const struct node *at, const char *text, bool is_html,
                           bool is_from_user)
{
    struct expansion x = { .added = json_object(), .has_user_part = is_from_user };
    struct kap_error err;
    kap_buf_adds(&x.text, text);
    const enum kap_status st = append_defines(cv, at->key, is_html, &x, &err);
    if (st != KAP_OK && x.has_user_part)
        convert_report_loss(cv, at, "%s; this text is left out, and the default applies", err.msg);
    json_t *result = st == KAP_OK && x.has_user_part ? json_string(kap_buf_str(&x.text).p) : NULL;
    kap_buf_done(&x.text);
    json_decref(x.added);
    return result;
}

json_t *convert_text(struct conversion *cv, const struct node *at, const char *text, bool is_html)
{
    return expand_text(cv, at, text, is_html, true);
}

json_t *convert_default_text(struct conversion *cv, const struct node *at, const char *name, bool is_html)
{
    return json_object_size(cv->defines)
               ? expand_text(cv, at, kap_arena_printf(cv->arena, CALL("%s"), name), is_html, false)
               : NULL;
}

/* Converts a plain-text template into preformatted HTML. Only the literal text between the template's actions is
 * escaped here. The values of actions are escaped when they are rendered. */
json_t *convert_plain_to_html(struct conversion *cv, const struct node *plain)
{
    json_t *expanded = convert_text(cv, plain, plain->text, false);
    KAP_AUTO_BUF struct kap_buf html = { 0 };
    if (!expanded)
        return NULL;
    for (const char *c = json_string_value(expanded); *c;) {
        const char *close = strncmp(c, "{{", 2) == 0 ? strstr(c, "}}") : NULL;
        const struct kap_str piece = kap_strn(c, close ? (size_t)(close - c) : 1);
        if (*c == '<' || *c == '&')
            kap_buf_adds(&html, *c == '<' ? "&lt;" : "&amp;");
        else
            kap_buf_add(&html, piece);
        c += piece.n;
    }
    json_decref(expanded);
    return json_sprintf("<pre>%s</pre>", kap_buf_str(&html).p);
}
