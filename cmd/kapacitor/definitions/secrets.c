/* Resolves the references to secrets in definition files, and keeps secrets out of the differences that `kapacitor
 * apply` prints. secrets.h describes the exported functions.
 *
 * A "reference" is {"secret-file": PATH} or {"secret-env": NAME} in place of a string. In a "masked" copy of a
 * definition, a fixed text replaces each secret. */
#include "definitions/secrets.h"

#include "alerts/notify/content/sent_content.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "config/definitions/references.h"
#include "oncall/calendars/calendar_source.h"
#include "server/audit/hide.h"
#include "tasks/load_directory/compare.h"

/* Returns the part of the body in which references are allowed outside a script, such as a task's vars or a handler's
 * options, or NULL if there is none. The result is borrowed. */
static json_t *find_part(const struct definition *d)
{
    if (d->kind == DEFINITION_HANDLER || d->kind == DEFINITION_TASK)
        return json_object_get(d->body, d->kind == DEFINITION_TASK ? "vars" : "options");
    return d->kind == DEFINITION_PERSON || d->kind == DEFINITION_SCHEDULE ? d->body : NULL;
}

bool secrets_has_references(const struct definition *d)
{
    json_auto_t *in_script = kap_references_list_in_script(kap_json_get_str(d->body, "script"));
    return json_array_size(in_script) || kap_has_references(find_part(d));
}

/* Replaces the references in the body by their secrets, or by placeholders if `path` is NULL. */
static enum kap_status resolve_body(struct definition *d, const char *path, struct kap_error *err)
{
    return d->kind <= DEFINITION_TASK ? kap_references_resolve_rule(d->body, path, err)
                                      : kap_references_resolve(find_part(d), path, err);
}

enum kap_status secrets_insert_placeholders(struct definition *d, struct kap_error *err)
{
    if (secrets_has_references(d))
        d->unresolved_body = json_deep_copy(d->body);
    return resolve_body(d, NULL, err);
}

void secrets_resolve(struct definition *d)
{
    struct kap_error err;
    if (!d->unresolved_body || d->error)
        return;
    json_decref(d->body);
    d->body = json_deep_copy(d->unresolved_body);
    if (resolve_body(d, d->path, &err) != KAP_OK)
        definition_mark_broken(d, err.msg);
}

/* Masks the secrets in two versions of a definition, of which the second may be NULL. */
static void mask_versions(enum definition_kind kind, json_t *versions[2])
{
    if (kind <= DEFINITION_TASK)
        kap_audit_hide_secrets(NULL, KAP_DEFINITION_TASK, KAP_STR(""), versions);
    else if (kind == DEFINITION_HANDLER)
        kap_audit_hide_secrets(NULL, KAP_DEFINITION_HANDLER, KAP_STR(""), versions);
    else if (kind == DEFINITION_PERSON)
        kap_audit_hide_secrets(NULL, KAP_DEFINITION_ON_CALL, KAP_STR(""), versions);
    for (int i = 0; i < 2; i++)
        if (strstr(kap_json_get_cstr(versions[i], "calendar"), "://"))
            json_object_set_new(versions[i], "calendar", json_string(KAP_AUDIT_HIDDEN));
}

json_t *secrets_mask_values(const struct definition *d)
{
    json_t *versions[2] = { json_deep_copy(d->body), NULL };
    mask_versions(d->kind, versions);
    return versions[0];
}

json_t *secrets_mask_file(const struct definitions *all, const struct definition *d)
{
    const struct definition *tmpl = definitions_find(all, DEFINITION_TEMPLATE,
                                                     kap_json_get_cstr(d->body, "template-id"));
    json_t *versions[2] = { json_deep_copy(d->body), NULL };
    /* The template's script says which of the task's vars are secret. */
    const bool borrows_script = tmpl && !json_object_get(d->body, "script");
    if (borrows_script)
        json_object_set_new(versions[0], "script", json_deep_copy(json_object_get(tmpl->body, "script")));
    mask_versions(d->kind, versions);
    if (borrows_script)
        json_object_del(versions[0], "script");
    return versions[0];
}

json_t *secrets_hide_as_from_reader(const struct definition *d)
{
    KAP_AUTO_BUF struct kap_buf calendar = { 0 };
    json_t *visible = json_deep_copy(d->body), *contacts = json_object_get(visible, "contacts");
    if (d->template_script)
        json_object_set_new(visible, "script", json_deep_copy(d->template_script));
    if (d->kind <= DEFINITION_TASK)
        kap_rule_hide_secrets(visible);
    if (d->template_script)
        json_object_del(visible, "script");
    if (d->kind == DEFINITION_HANDLER && json_object_get(visible, "options"))
        json_object_set_new(visible, "options", json_object());
    for (size_t i = 0; i < json_array_size(contacts); i++)
        json_object_set_new(json_array_get(contacts, i), "options", json_object());
    if (json_is_string(json_object_get(visible, "calendar"))) {
        kap_calendar_source_hide(kap_json_get_str(visible, "calendar"), &calendar);
        json_object_set_new(visible, "calendar", kap_json_tree_str(kap_buf_str(&calendar)));
    }
    return visible;
}

bool secrets_has_hidden_parts(const struct definition *d)
{
    json_auto_t *visible = secrets_hide_as_from_reader(d);
    return d->unresolved_body || !json_equal(visible, d->body);
}

bool secrets_is_masked(const json_t *value)
{
    return kap_str_is(kap_json_text(value), KAP_AUDIT_HIDDEN);
}

bool secrets_is_private_url(const json_t *v)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    const struct kap_str url = kap_json_text(v);
    if (!kap_url_is_http(url))
        return false;
    kap_sent_url(&shown, url, (struct kap_strings){ 0 });
    return !kap_str_eq(kap_buf_str(&shown), url);
}

/* --- Comparing without showing secrets --- */

/* Replaces every string in `v`, at any depth, by `text`. */
static void hide_strings(json_t *v, const char *text)
{
    json_string_set(v, text);
    for (size_t i = 0; i < json_array_size(v); i++)
        hide_strings(json_array_get(v, i), text);
    for (void *it = json_object_iter(v); it; it = json_object_iter_next(v, it))
        /* The type of an item in a list var is not secret, and is needed to parse the var. */
        if (strcmp(json_object_iter_key(it), "type") != 0)
            hide_strings(json_object_iter_value(it), text);
}

/* The indexes of the arrays that hold the server's version of something and the file's. */
enum side { CURRENT, WANTED };

/* One place in both versions of a definition. A value is NULL where a version lacks the place. */
struct place {
    json_t *real[2], *masked[2];
    /* The file's value with its references. */
    const json_t *unresolved;
};

static json_t *get_child(const json_t *v, const char *key, size_t index)
{
    return key ? json_object_get(v, key) : json_array_get(v, index);
}

/* Returns the place of the member `key`, or of the item `index` if `key` is NULL. */
static struct place enter_place(const struct place *p, const char *key, size_t index)
{
    struct place child = { .unresolved = get_child(p->unresolved, key, index) };
    for (int side = CURRENT; side <= WANTED; side++) {
        child.real[side] = get_child(p->real[side], key, index);
        child.masked[side] = get_child(p->masked[side], key, index);
    }
    return child;
}

/* A list with a reference is secret as a whole, because its items may have moved. */
static bool is_secret_place(const struct place *p)
{
    return kap_is_reference(p->unresolved) || (json_is_array(p->unresolved) && kap_has_references(p->unresolved)) ||
           secrets_is_masked(p->masked[CURRENT]) || secrets_is_masked(p->masked[WANTED]);
}

/* Returns a copy of one side's value for the report. What is secret on either side is hidden. */
static json_t *copy_without_secrets(const struct place *p, enum side side)
{
    json_t *real = p->real[side];
    if (is_secret_place(p) || secrets_is_private_url(real)) {
        json_t *hidden = json_is_number(real) ? json_string("") : json_deep_copy(real);
        hide_strings(hidden, side == CURRENT || json_equal(real, p->real[CURRENT]) ? "(secret)" : "(new secret)");
        return hidden;
    }
    /* Of a script, the masked version lacks the secret strings. */
    json_t *copy = json_copy(json_is_string(real) ? p->masked[side] : real);
    for (size_t i = 0; i < json_array_size(copy); i++) {
        const struct place item = enter_place(p, NULL, i);
        json_array_set_new(copy, i, copy_without_secrets(&item, side));
    }
    for (void *it = json_object_iter(copy); it; it = json_object_iter_next(copy, it)) {
        const struct place member = enter_place(p, json_object_iter_key(it), 0);
        json_object_iter_set_new(copy, it, copy_without_secrets(&member, side));
    }
    return copy;
}

/* Sets `shown` to new copies of both versions of a definition, with their secrets hidden. */
static void hide_versions(enum definition_kind kind, json_t *const real[2], const json_t *unresolved, json_t *shown[2])
{
    struct place root = { { real[CURRENT], real[WANTED] },
                          { json_deep_copy(real[CURRENT]), json_deep_copy(real[WANTED]) },
                          unresolved };
    mask_versions(kind, root.masked);
    shown[CURRENT] = copy_without_secrets(&root, CURRENT);
    shown[WANTED] = copy_without_secrets(&root, WANTED);
    json_decref(root.masked[CURRENT]);
    json_decref(root.masked[WANTED]);
}

/* Returns the number of lines that the file's script adds to the server's, or changes in it. */
static size_t count_new_lines(json_t *const versions[2])
{
    KAP_AUTO_BUF struct kap_buf diff = { 0 };
    size_t n = 0;
    (void)kap_field_compare("script", json_object_get(versions[WANTED], "script"),
                            json_object_get(versions[CURRENT], "script"), "", &diff);
    for (const char *at = kap_buf_str(&diff).p; (at = strstr(at, "\n  + ")); at++)
        n++;
    return n;
}

bool secrets_compare_definitions(const struct definition *wanted, const struct definition *current, const char *margin,
                                 struct kap_buf *diff)
{
    KAP_AUTO_BUF struct kap_buf with_secrets = { 0 }, with_urls = { 0 };
    if (definition_is_same(wanted, current, margin, &with_secrets))
        return true;
    json_t *real[2] = { current->body, json_copy(wanted->body) }, *shown[2];
    /* The template's script says which of the task's vars are secret. */
    if (wanted->template_script)
        json_object_set_new(real[WANTED], "script", json_deep_copy(wanted->template_script));
    hide_versions(wanted->kind, real, wanted->unresolved_body, shown);
    struct definition after = *wanted, before = *current;
    before.body = shown[CURRENT];
    after.body = shown[WANTED];
    after.template_script = NULL;
    (void)definition_is_same(&after, &before, margin, &with_urls);
    kap_text_hide_urls(kap_buf_str(&with_urls), diff);
    if (count_new_lines(real) > count_new_lines(shown))
        kap_buf_addf(diff, "%sscript: (new secret)\n", margin);
    json_decref(real[WANTED]);
    json_decref(shown[CURRENT]);
    json_decref(shown[WANTED]);
    return false;
}

/* Appends "CURRENT -> WANTED" for the member `key` of both versions, and releases them. With `is_item` that member is a
 * list, of which only the first item is shown. */
static void describe_member(json_t *real[2], const char *key, bool is_item, struct kap_buf *out)
{
    json_t *shown[2];
    hide_versions(DEFINITION_PERSON, real, NULL, shown);
    for (int side = CURRENT; side <= WANTED; side++) {
        const json_t *member = json_object_get(shown[side], key);
        KAP_AUTO_FREE char *text = json_dumps(is_item ? json_array_get(member, 0) : member,
                                              JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
        kap_buf_adds(out, side == WANTED ? " -> " : "");
        kap_text_hide_urls(kap_str(text ? text : "(none)"), out);
        json_decref(real[side]);
        json_decref(shown[side]);
    }
}

void secrets_describe_change(const char *key, const json_t *wanted, const json_t *current, struct kap_buf *out)
{
    json_t *real[2] = { json_pack("{s:o*}", key, json_deep_copy(current)),
                        json_pack("{s:o*}", key, json_deep_copy(wanted)) };
    describe_member(real, key, false, out);
}

void secrets_describe_contact_change(const json_t *wanted, const json_t *current, struct kap_buf *out)
{
    json_t *real[2] = { json_pack("{s:[o*]}", "contacts", json_deep_copy(current)),
                        json_pack("{s:[o*]}", "contacts", json_deep_copy(wanted)) };
    describe_member(real, "contacts", true, out);
}
