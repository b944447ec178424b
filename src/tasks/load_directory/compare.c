/* Compares definitions field by field, after each field is converted to a canonical text (compare.h). A "dbrp" is a
 * database with a retention policy, from which a task reads. */
#include "tasks/load_directory/compare.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/diff.h"
#include "lang/tick/tick.h"
#include "tasks/prometheus_rules/rule_files.h"

/* Appends the script in the standard layout, so that formatting makes no difference. Its dbrp statements are left out,
 * because the databases may instead be in the field "dbrps", and are compared separately. */
static void write_canonical_script(struct kap_str text, struct kap_buf *out)
{
    struct kap_tick_script *script;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    if (kap_tick_parse(text, &script, &err) != KAP_OK) {
        kap_buf_add(out, text);
        return;
    }
    const struct kap_dbrp *dbrps;
    size_t nstatements = kap_tick_dbrps(script, &dbrps);
    kap_tick_format(script, &whole);
    kap_tick_script_free(script);
    struct kap_lines lines = kap_lines_of(kap_buf_str(&whole));
    for (size_t i = 0; i < lines.n; i++) {
        /* The statements are counted, because a line of a string may look like one. */
        if (nstatements > 0 && kap_str_has_prefix(lines.v[i], KAP_STR("dbrp ")))
            nstatements--;
        else if (out->n || lines.v[i].n)
            kap_buf_addf(out, "%.*s\n", KAP_STR_ARG(lines.v[i]));
    }
    kap_free(lines.v);
}

/* Returns the databases of a definition: its field "dbrps", or else those that the script `text` names. The caller owns
 * the array. */
static json_t *get_databases(const json_t *body, struct kap_str text)
{
    struct kap_tick_script *script;
    const struct kap_dbrp *dbrps;
    if (json_array_size(json_object_get(body, "dbrps")) > 0)
        return json_incref(json_object_get(body, "dbrps"));
    json_t *list = json_array();
    if (kap_tick_parse(text, &script, NULL) == KAP_OK) {
        const size_t n = kap_tick_dbrps(script, &dbrps);
        for (size_t i = 0; i < n; i++)
            json_array_append_new(list, json_pack("{s:s%, s:s%}", "db", dbrps[i].db.p, dbrps[i].db.n, "rp",
                                                  dbrps[i].rp.p, dbrps[i].rp.n));
        kap_tick_script_free(script);
    }
    return list;
}

/* Appends one line for each var, with its parsed value. Different spellings of a duration thus become equal, and
 * descriptions are left out. */
static void write_canonical_vars(const json_t *vars, struct kap_buf *out)
{
    struct kap_tick_vars v;
    struct kap_error err;
    json_auto_t *copy = json_deep_copy(vars);
    const char *name;
    json_t *var;
    json_object_foreach(copy, name, var) json_object_del(var, "description");
    if (kap_tick_vars_from_json(copy, &v, &err) == KAP_OK) {
        for (size_t i = 0; i < v.n; i++) {
            struct kap_json j;
            const struct kap_tick_vars one = { .v = &v.v[i], .n = 1 };
            kap_json_init(&j, out, false);
            kap_tick_vars_json(&j, &one, false);
            kap_buf_addc(out, '\n');
        }
        kap_tick_vars_done(&v);
    } else {
        kap_buf_adds(out, "(invalid)\n"); /* Invalid vars must not equal absent ones. */
    }
}

static int compare_strings(const void *a, const void *b)
{
    const char *const *x = a, *const *y = b;
    return strcmp(*x, *y);
}

/* Appends one line "db"."rp" for each database. The lines are sorted, because the order of databases has no meaning. */
static void write_canonical_dbrps(const json_t *list, struct kap_buf *out)
{
    const size_t n = json_array_size(list);
    KAP_AUTO_FREE char **lines = KAP_ARRAY(char *, n + 1);
    for (size_t i = 0; i < n; i++) {
        const json_t *one = json_array_get(list, i);
        lines[i] = kap_asprintf("\"%s\".\"%s\"", kap_json_get_str(one, "db").p, kap_json_get_str(one, "rp").p);
    }
    qsort(lines, n, sizeof *lines, compare_strings);
    for (size_t i = 0; i < n; i++) {
        kap_buf_addf(out, "%s\n", lines[i]);
        kap_free(lines[i]);
    }
}

/* Appends the canonical text of the field `key` with the value `v`. Equivalent values have equal texts. */
static void write_canonical_field(const char *key, const json_t *v, struct kap_buf *out)
{
    if (strcmp(key, "script") == 0 && json_is_string(v)) {
        write_canonical_script(kap_strn(json_string_value(v), json_string_length(v)), out);
    } else if (strcmp(key, "vars") == 0) {
        write_canonical_vars(v, out);
    } else if (strcmp(key, "dbrps") == 0) {
        write_canonical_dbrps(v, out);
    } else if (json_is_string(v)) {
        kap_buf_addn(out, json_string_value(v), json_string_length(v));
    } else {
        KAP_AUTO_FREE char *text = json_dumps(v, JSON_SORT_KEYS | JSON_INDENT(2) | JSON_ENCODE_ANY);
        kap_buf_adds(out, text);
    }
}

/* Appends a line-by-line diff with two lines of context. Each line starts with `margin`. */
static void write_diff(struct kap_str before, struct kap_str after, const char *margin, struct kap_buf *out)
{
    struct kap_lines a = kap_lines_of(before), b = kap_lines_of(after);
    struct kap_diff d = kap_diff(&a, &b, 2);
    for (size_t i = 0; i < d.n; i++) {
        if (d.v[i].sign != '@')
            kap_buf_addf(out, "%s%c %.*s\n", margin, d.v[i].sign, KAP_STR_ARG(d.v[i].text));
        else if (i > 0 && i + 1 < d.n)
            kap_buf_addf(out, "%s@@\n", margin);
    }
    kap_free(d.v);
    kap_free(a.v);
    kap_free(b.v);
}

bool kap_field_is_empty(const json_t *v)
{
    return v == NULL || json_is_null(v) || (json_is_string(v) && json_string_length(v) == 0) ||
           (json_is_object(v) && json_object_size(v) == 0) || (json_is_array(v) && json_array_size(v) == 0);
}

bool kap_field_compare(const char *key, const json_t *wanted, const json_t *current, const char *margin,
                       struct kap_buf *diff)
{
    if (kap_field_is_empty(wanted) && kap_field_is_empty(current))
        return true;
    KAP_AUTO_BUF struct kap_buf before = { 0 };
    KAP_AUTO_BUF struct kap_buf after = { 0 };
    if (current)
        write_canonical_field(key, current, &before);
    if (wanted)
        write_canonical_field(key, wanted, &after);
    if (kap_str_eq(kap_buf_str(&before), kap_buf_str(&after)))
        return true;
    if (memchr(kap_buf_str(&before).p, '\n', before.n) || memchr(kap_buf_str(&after).p, '\n', after.n)) {
        kap_buf_addf(diff, "%s%s:\n", margin, key);
        KAP_AUTO_FREE char *inner = kap_asprintf("%s  ", margin);
        write_diff(kap_buf_str(&before), kap_buf_str(&after), inner, diff);
    } else {
        kap_buf_addf(diff, "%s%s: %s -> %s\n", margin, key, before.n ? before.p : "(none)",
                     after.n ? after.p : "(none)");
    }
    return false;
}

/* Compares two scripts. Those that are generated from a rule file must be identical, because `kapacitor export`
 * recovers a rule only from its exact script. */
static bool compare_scripts(const json_t *wanted, const json_t *current, const char *margin, struct kap_buf *diff)
{
    if (json_equal(wanted, current))
        return true;
    if (!kap_field_compare("script", wanted, current, margin, diff))
        return false;
    if (!kap_rule_script_is_generated(kap_json_text(wanted)))
        return true;
    kap_buf_addf(diff, "%sscript: its layout differs\n", margin);
    return false;
}

bool kap_task_compare(const json_t *wanted, const json_t *current, const json_t *template_script, const char *margin,
                      struct kap_buf *diff)
{
    const json_t *current_script = json_object_get(current, "script"), *script = json_object_get(wanted, "script");
    if (kap_json_get_str(wanted, "template-id").n > 0)
        script = template_script ? template_script : script ? script : current_script;
    bool same = compare_scripts(script, current_script, margin, diff);

    json_t *enabled = json_string("enabled");
    const json_t *status = json_object_get(wanted, "status"), *current_status = json_object_get(current, "status");
    same &= kap_field_compare("status", status ? status : enabled, current_status ? current_status : enabled, margin,
                              diff);
    json_decref(enabled);

    static const char *const keys[] = { "template-id", "vars" };
    for (size_t i = 0; i < KAP_COUNT(keys); i++)
        same &= kap_field_compare(keys[i], json_object_get(wanted, keys[i]), json_object_get(current, keys[i]), margin,
                                  diff);

    json_auto_t *databases = get_databases(wanted, kap_json_text(script));
    json_auto_t *current_databases = get_databases(current, kap_json_text(current_script));
    same &= kap_field_compare("dbrps", databases, current_databases, margin, diff);
    return same;
}
