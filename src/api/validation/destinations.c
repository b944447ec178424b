/* Checks that a handler or a contact has a destination, such as a mail address or a chat, either in its own options or
 * as the default of its service. This is a part of the validation of definitions (internal.h). The warnings never quote
 * a destination, because users who may only read get them too. */
#include "api/validation/internal.h"

#include "alerts/handlers/mail/mail.h"
#include "alerts/notify/service.h"
#include "base/memory/mem.h"
#include "config/config.h"

/* For each kind of handler, the option with its destination, and another one that can replace it. The service's section
 * has the defaults under the same names. */
static const struct destination {
    const char *kind, *option, *alternative;
} destinations[] = {
    { "smtp", "to", "to-templates" }, { "ntfy", "topic" },
    { "telegram", "chat-id" },        { "pagerduty", "service-key" },
    { "pagerduty2", "routing-key" },  { "pushover", "user-key" },
    { "googlechat", "url" },          { "mattermost", "url" },
    { "rocketchat", "url" },          { "teams", "channel-url" },
};

/* Returns the strings of an option in `object`, which `props` describes, borrowed. `option` may be NULL. */
static struct kap_strings get_texts(const struct kap_prop *props, const void *object, const char *option)
{
    for (const struct kap_prop *p = props; option && p && p->kind != KAP_PROP_END; p++) {
        if (!p->option || strcmp(p->option, option) != 0)
            continue;
        void *member = (char *)(uintptr_t)object + p->offset;
        if (p->kind == KAP_PROP_STRING)
            return (struct kap_strings){ member, 1 };
        if (p->kind == KAP_PROP_STRINGS || p->kind == KAP_PROP_STRINGS_ADD)
            return *(struct kap_strings *)member;
    }
    return (struct kap_strings){ 0 };
}

static bool has_text(struct kap_strings texts)
{
    for (size_t i = 0; i < texts.n; i++)
        if (kap_str_trim(texts.v[i]).n)
            return true;
    return false;
}

static bool has_destination(const struct destination *d, const struct kap_prop *props, const void *object)
{
    return has_text(get_texts(props, object, d->option)) || has_text(get_texts(props, object, d->alternative));
}

/* Warns of a recipient that looks like an address without its @. A plain name such as "root" is a local mailbox. */
static void check_mail_addresses(struct validation *v, struct kap_strings lists)
{
    struct kap_strings all = { 0 };
    for (size_t i = 0; i < lists.n; i++)
        if (lists.v[i].n && !memmem(lists.v[i].p, lists.v[i].n, "{{", 2))
            kap_mail_add_list(&all, lists.v[i], v->arena);
    for (size_t i = 0; i < all.n; i++)
        if (!memchr(all.v[i].p, '@', all.v[i].n) && memchr(all.v[i].p, '.', all.v[i].n))
            validation_warn(v, "invalid", "smtp: to: address %zu has no @", i + 1);
}

void validation_check_destination(struct validation *v, const struct kap_handler_type *type, const void *options)
{
    struct kap_handler_env env = { 0 };
    if (strcmp(type->kind, "smtp") == 0)
        check_mail_addresses(v, get_texts(type->props, options, "to"));
    if (validation_is_section_known(v, type->section))
        env.config = kap_config_elements(v->site->config, type->section, &env.nconfigs);
    if (!env.config || kap_service_choose(type, options, &env, NULL) != KAP_OK)
        return;
    for (const struct destination *d = destinations; d < destinations + KAP_COUNT(destinations); d++)
        if (strcmp(d->kind, type->kind) == 0 && !has_destination(d, type->props, options) &&
            !has_destination(d, type->config_props, env.config))
            validation_warn(v, "invalid", "%s: \"%s\" is empty and [%s] has no default for it, so nobody is notified",
                            type->kind, d->option, type->section);
}
