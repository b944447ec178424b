/* Removes secrets for the audit (hide.h). In the JSON of a definition they are found through the property table of its
 * handler type, configuration section or nodes. */
#include "server/audit/hide.h"

#include "alerts/handlers/handlers.h"
#include "oncall/calendars/calendar_source.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "lang/pipeline/bind.h"

#include <strings.h>

/* --- options --- */

/* Replaces the value of the field `key` with KAP_AUDIT_HIDDEN, unless it is null or an empty string. If the value is an
 * object, its keys stay and only their values are replaced. */
static void hide_field(json_t *object, const char *key)
{
    json_t *v = json_object_get(object, key);
    if (json_is_object(v)) {
        for (void *it = json_object_iter(v); it; it = json_object_iter_next(v, it))
            json_object_iter_set_new(v, it, json_string(KAP_AUDIT_HIDDEN));
    } else if (v && !json_is_null(v) && !(json_is_string(v) && json_string_length(v) == 0)) {
        json_object_set_new(object, key, json_string(KAP_AUDIT_HIDDEN));
    }
}

/* Hides those of `options` that the property table `props` marks as secret. */
static void hide_options(const struct kap_prop *props, json_t *options)
{
    for (void *it = json_object_iter(options); it; it = json_object_iter_next(options, it))
        for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++)
            if (p->option && kap_prop_is_hidden(p) && kap_bind_key_is(kap_str(json_object_iter_key(it)), p->option))
                hide_field(options, json_object_iter_key(it));
}

/* Hides the secret options of a handler or an on-call contact, or all options if its kind is unknown. Field names are
 * compared without case, because the parser of handlers accepts any case, and a contact is stored as it was given. */
static void hide_handler(json_t *handler)
{
    const char *key;
    json_t *v;
    const struct kap_handler_type *type = NULL;
    json_object_foreach(handler, key, v)
    {
        for (const struct kap_handler_type *const *t = kap_handler_types; *t && strcasecmp(key, "kind") == 0; t++)
            type = kap_str_is(kap_json_text(v), (*t)->kind) ? *t : type;
    }
    json_object_foreach(handler, key, v)
    {
        if (strcasecmp(key, "options") == 0 && type)
            hide_options(type->props, v);
        else if (strcasecmp(key, "options") == 0)
            hide_field(handler, key);
    }
}

/* Hides the secret options of a configuration override. `id` has the form "SECTION/ELEMENT". */
static void hide_section(const struct kap_config *config, struct kap_str id, json_t *override)
{
    const char *slash = id.n ? memchr(id.p, '/', id.n) : NULL;
    const struct kap_str name = slash ? kap_strn(id.p, (size_t)(slash - id.p)) : id;
    const struct kap_section *s;
    for (size_t i = 0; (s = kap_config_overridable_at(config, i)); i++)
        if (kap_str_is(name, s->name))
            hide_options(s->props, json_object_get(override, "options"));
}

/* Hides the secret parts of the calendar URL of an on-call schedule. */
static void hide_calendar(json_t *schedule)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    const struct kap_str calendar = kap_json_get_str(schedule, "calendar");
    if (!oncall_is_url(calendar))
        return;
    kap_calendar_source_hide(calendar, &shown);
    json_object_set_new(schedule, "calendar", json_stringn(shown.p, shown.n));
}

/* Hides the secrets in the contacts of an on-call person, which have the form of handlers. */
static void hide_contacts(const json_t *person)
{
    const json_t *contacts = json_object_get(person, "contacts");
    for (size_t i = 0; i < json_array_size(contacts); i++)
        hide_handler(json_array_get(contacts, i));
}

void kap_audit_hide_secrets(const struct kap_config *config, enum kap_definition_kind kind, struct kap_str id,
                            json_t *versions[2])
{
    if (kind == KAP_DEFINITION_TASK || kind == KAP_DEFINITION_TEMPLATE)
        kap_rule_hide_secret_properties(versions);
    for (int i = 0; i < 2; i++) {
        if (kind == KAP_DEFINITION_HANDLER) {
            hide_handler(versions[i]);
        } else if (kind == KAP_DEFINITION_CONFIG) {
            hide_section(config, id, versions[i]);
        } else if (kind == KAP_DEFINITION_USER) {
            hide_field(versions[i], "hash");
        } else if (kind == KAP_DEFINITION_ON_CALL) {
            hide_contacts(versions[i]);
            hide_calendar(versions[i]);
        }
    }
}
