/* Resolves the references to secrets in definition files, and keeps secrets out of the differences that `kapacitor
 * apply` prints. secrets.h describes the exported functions.
 *
 * A "reference" is {"secret-file": PATH} or {"secret-env": NAME} in place of a string. In a "masked" copy of a
 * definition, a fixed text replaces each secret. */
#include "secrets.h"

#include "alerts/notify/sent_content.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "base/url.h"
#include "config/definitions/references.h"
#include "server/audit/hide.h"

json_t *secrets_find_part(const struct definition *d)
{
    if (d->kind == DEFINITION_HANDLER || d->kind == DEFINITION_TASK)
        return json_object_get(d->body, d->kind == DEFINITION_TASK ? "vars" : "options");
    return d->kind == DEFINITION_PERSON || d->kind == DEFINITION_SCHEDULE ? d->body : NULL;
}

enum kap_status secrets_insert_placeholders(struct definition *d, struct kap_error *err)
{
    if (kap_has_references(secrets_find_part(d)))
        d->unresolved_body = json_deep_copy(d->body);
    return kap_references_resolve(secrets_find_part(d), NULL, err);
}

void secrets_resolve_all(struct definitions *all)
{
    for (size_t i = 0; i < all->n; i++) {
        struct definition *d = &all->v[i];
        struct kap_error err;
        if (!d->unresolved_body || d->error)
            continue;
        json_decref(d->body);
        d->body = json_deep_copy(d->unresolved_body);
        if (kap_references_resolve(secrets_find_part(d), d->path, &err) != KAP_OK) {
            d->error = kap_strdup(err.msg);
            json_decref(d->body);
            d->body = NULL;
        }
    }
}

json_t *secrets_mask_values(const struct definition *d)
{
    json_t *versions[2] = { json_deep_copy(d->body), NULL };
    if (d->kind <= DEFINITION_TASK)
        kap_audit_hide_secrets(NULL, KAP_DEFINITION_TASK, kap_str(d->id), versions);
    else if (d->kind == DEFINITION_HANDLER)
        kap_audit_hide_secrets(NULL, KAP_DEFINITION_HANDLER, kap_str(d->id), versions);
    else if (d->kind == DEFINITION_PERSON)
        kap_audit_hide_secrets(NULL, KAP_DEFINITION_ON_CALL, kap_str(d->id), versions);
    else if (strstr(kap_json_get_cstr(d->body, "calendar"), "://"))
        json_object_set_new(versions[0], "calendar", json_string(KAP_AUDIT_HIDDEN));
    return versions[0];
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

/* Overwrites the secrets in copies of the file's body (`wanted`) and the server's body (`current`). It hides the values
 * for which the file (`unresolved`) has references, and the server's secrets that the file no longer has. `masked` is
 * the masked copy of `current`. A list is hidden as a whole, because its items may have moved. */
static void hide_secrets(const json_t *unresolved, const json_t *masked, json_t *wanted, json_t *current)
{
    const char *key;
    json_t *v;
    if (kap_is_reference(unresolved) || (json_is_array(unresolved) && kap_has_references(unresolved)) ||
        (!wanted && (secrets_is_masked(masked) || secrets_is_private_url(current)))) {
        hide_strings(wanted, json_equal(wanted, current) ? "(secret)" : "(new secret)");
        hide_strings(current, "(secret)");
        return;
    }
    json_object_foreach(wanted, key, v)
    {
        hide_secrets(json_object_get(unresolved, key), json_object_get(masked, key), v, json_object_get(current, key));
    }
    json_object_foreach(current, key, v)
    {
        if (!json_object_get(wanted, key))
            hide_secrets(NULL, json_object_get(masked, key), NULL, v);
    }
}

bool secrets_compare_definitions(const struct definition *wanted, const struct definition *current, const char *margin,
                                 struct kap_buf *diff)
{
    KAP_AUTO_BUF struct kap_buf with_secrets = { 0 };
    if (definition_is_same(wanted, current, margin, &with_secrets))
        return true;
    struct definition after = *wanted, before = *current;
    json_t *masked = secrets_mask_values(current);
    after.body = json_deep_copy(wanted->body);
    before.body = json_deep_copy(current->body);
    hide_secrets(wanted->unresolved_body, masked, after.body, before.body);
    (void)definition_is_same(&after, &before, margin, diff);
    json_decref(after.body);
    json_decref(before.body);
    json_decref(masked);
    return false;
}
