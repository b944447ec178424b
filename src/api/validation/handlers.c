/* Validates alert handlers: their options, and whether the services that they use (Slack, SMTP, ..) exist and are
 * enabled in the configuration. Mistakes are added as findings (errors and warnings) to the struct validation of
 * internal.h. Also implements the functions of validation.h that check only handlers. */
#include "api/validation/internal.h"

#include "alerts/handlers/handlers.h"
#include "alerts/notify/content/event_template.h"
#include "alerts/notify/content/group_texts.h"
#include "alerts/notify/service.h"
#include "alerts/state/topics/routing.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/config.h"

const char *kap_suggest_handler_kind(const char *kind)
{
    const char *names[64];
    size_t n = 0;
    for (const struct kap_handler_type *const *t = kap_handler_types; *t && n < KAP_COUNT(names); t++) {
        if (strcmp((*t)->kind, kind) == 0)
            return NULL;
        if ((*t)->method && strcasecmp((*t)->method, kind) == 0)
            return (*t)->kind;
        names[n++] = (*t)->kind;
    }
    const int near = kap_closest(kind, names, n);
    return near >= 0 ? names[near] : NULL;
}

/* Fails with the message of `why`, followed by a suggestion if `meant` is not NULL. */
static enum kap_status fail_with_suggestion(const struct kap_error *why, const char *meant, struct kap_error *err)
{
    if (meant)
        return kap_fail(err, KAP_EINVAL, "%s, did you mean \"%s\"?", why->msg, meant);
    if (err) {
        *err = *why; /* This keeps the field. */
        err->status = KAP_EINVAL;
    }
    return KAP_EINVAL;
}

enum kap_status kap_validate_handler(const struct kap_handler_spec *spec, struct kap_handler **ret,
                                     struct kap_error *err)
{
    const struct kap_handler_type *const *t = kap_handler_types;
    struct kap_error why;
    KAP_TRY(kap_handler_spec_check(spec, err));
    while (*t && strcmp((*t)->kind, spec->kind) != 0)
        t++;
    if (!*t) {
        (void)kap_fail(&why, KAP_EINVAL, "no handler is of kind \"%s\"", spec->kind);
        return fail_with_suggestion(&why, kap_suggest_handler_kind(spec->kind), err);
    }
    if (kap_handler_new(*t, spec, NULL, ret, &why) != KAP_OK)
        return fail_with_suggestion(&why, kap_handler_suggest_option(*t, spec->options), err);
    const enum kap_status st = kap_options_check(*t, (*ret)->options, err);
    if (st != KAP_OK)
        kap_handler_unref(KAP_STEAL(*ret));
    return st;
}

/* --- Services --- */

bool validation_is_section_known(const struct validation *v, const char *section)
{
    return section && v->site->config && !validation_is_listed(v, "configures", section);
}

bool validation_check_element(struct validation *v, const char *section, struct kap_str name)
{
    KAP_AUTO_BUF struct kap_buf others = { 0 };
    struct kap_str other;
    size_t index;
    if (name.n == 0 || !validation_is_section_known(v, section))
        return true;
    for (size_t i = 0; kap_config_element_name(v->site->config, section, i, &other, &index); i++) {
        if (kap_str_eq(other, name))
            return true;
        if (other.n)
            kap_buf_addf(&others, "%s\"%.*s\"", others.n ? ", " : ", only ", KAP_STR_ARG(other));
    }
    validation_warn(v, "unknown-name", "the configuration has no [[%s]] \"%.*s\"%s", section, KAP_STR_ARG(name),
                    kap_buf_str(&others).p);
    return false;
}

/* Returns true if the setting disable-handlers lists this kind of handler. */
static bool is_disabled(const struct validation *v, const char *kind)
{
    const struct kap_config_root *root = v->site->config ? kap_config_section(v->site->config, "") : NULL;
    for (size_t i = 0; root && i < root->disable_handlers.n; i++)
        if (kap_str_is(root->disable_handlers.v[i], kind))
            return true;
    return false;
}

/* Warns that the service of this kind of handler is not enabled, and names the keys that it needs. */
static void warn_of_disabled_service(struct validation *v, const struct kap_handler_type *type)
{
    KAP_AUTO_BUF struct kap_buf keys = { 0 };
    for (const struct kap_handler_need *need = type->config_needs; need && need->option; need++)
        kap_buf_addf(&keys, "%s%s", keys.n ? ", " : ", and check ", need->option);
    validation_warn(v, "disabled", "[%s] is not enabled in the configuration, so nothing is sent: set enabled = true%s",
                    type->section, kap_buf_str(&keys).p);
}

/* A handler that escalates to people on call has the name of its schedule as its first option. If the section is not
 * known, or a template chooses the service for each event, the options are checked against a default configuration. */
void validation_check_service(struct validation *v, const struct kap_handler_type *type, const void *options)
{
    const struct kap_str name = kap_service_get_name(type, options);
    const bool is_template = name.n && memmem(name.p, name.n, "{{", 2);
    const bool is_known = validation_is_section_known(v, type->section) && !is_template;
    struct kap_handler_env env = kap_service_assume(type, options, v->arena);
    struct kap_error err;
    if (type->escalates)
        validation_require_schedule(v, *(const struct kap_str *)options);
    if (is_known && !validation_check_element(v, type->section, name))
        return;
    if (is_known)
        env.config = kap_config_elements(v->site->config, type->section, &env.nconfigs);
    if (is_disabled(v, type->kind))
        validation_warn(v, "disabled", "%s: disable-handlers contains this kind", type->kind);
    else if (type->check && type->check(options, &env, &err) != KAP_OK)
        validation_warn(v, "invalid", "%s: %s", type->kind,
                        v->hides_options ? "its options do not fit the configuration" : err.msg);
    else if (is_known && kap_service_choose(type, options, &env, &err) != KAP_OK)
        warn_of_disabled_service(v, type);
    else
        validation_check_destination(v, type, options);
}

/* --- Handlers of topics --- */

/* Warns about a discontinued service, options that will fail at run time, durations under a millisecond (which were
 * probably meant as seconds), and target topics without a handler. */
static void check_options(struct validation *v, const struct kap_handler *h)
{
    const struct kap_handler_type *type = h->type;
    const char *why = type->discontinued_warning || !type->precheck ? type->discontinued_warning
                                                                    : type->precheck(h->options, NULL);
    const struct kap_strings targets = kap_handler_get_targets(h);
    if (why)
        validation_warn(v, "invalid", "%s: %s", type->kind, why);
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END; p++) {
        const long long ns = p->kind == KAP_PROP_DURATION ? *(const int64_t *)((const char *)h->options + p->offset)
                                                          : 0;
        if (p->option && ns > 0 && ns < KAP_MS)
            validation_warn(v, "invalid", "%s: %lld is in nanoseconds; write %llds for seconds", p->option, ns, ns);
    }
    for (size_t i = 0; i < targets.n; i++)
        validation_require_handler(v, targets.v[i]);
}

/* Checks the text templates of a handler, and that its repeat interval is not shorter than the interval at which it
 * sends grouped alerts. */
static void check_texts_and_grouping(struct validation *v, const struct kap_handler *h)
{
    struct kap_error err;
    if (kap_handler_try_texts(h, &err) != KAP_OK)
        validation_refuse_invalid(v, &err);
    if (h->rules.repeat_ns && h->rules.repeat_ns < h->rules.group.interval_ns)
        validation_warn(v, "invalid", "repeat: it is shorter than the group's interval, which counts instead");
}

void validation_check_empty_options(struct validation *v, const json_t *handler)
{
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(handler, "options"), key, value)
    {
        if (json_is_null(value))
            validation_add_finding(
                v, "hint", "invalid",
                kap_arena_printf(
                    v->arena, "the option \"%s\" has no value; in YAML, a value that begins with # needs quotes", key));
    }
}

void validation_check_handler(struct validation *v, const json_t *body)
{
    struct kap_handler_spec spec = { 0 };
    struct kap_handler *h = NULL;
    struct kap_error err;
    if (kap_handler_spec_read(body, NULL, &spec, &err) != KAP_OK || kap_validate_handler(&spec, &h, &err) != KAP_OK ||
        !h) {
        validation_refuse_invalid(v, &err);
    } else {
        validation_check_empty_options(v, body);
        check_options(v, h);
        check_texts_and_grouping(v, h);
        validation_check_zone(v, kap_str(h->rules.zone));
        validation_check_service(v, h->type, h->options);
        validation_check_match(v, h, spec.match);
        if (strcmp(spec.kind, "aggregate") == 0 && kap_json_get_str(spec.options, "topic").n)
            validation_require_handler(v, kap_json_get_str(spec.options, "topic"));
        if (v->site->topics && validation_is_section_known(v, h->type->section) && !is_disabled(v, spec.kind) &&
            kap_topics_check_handler(v->site->topics, &spec, false, &err) != KAP_OK)
            validation_refuse_invalid(v, &err);
    }
    kap_handler_unref(h);
    kap_handler_spec_done(&spec);
}

void kap_validate_stored_handlers(const struct kap_validation_site *site,
                                  void (*fn)(void *ctx, struct kap_str topic, struct kap_str id, const char *reason),
                                  void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    json_auto_t *findings = json_array(), *schedules = json_object();
    struct validation v = { site,           .findings = findings,        .subject = { "handler", "" },
                            .arena = arena, .used_schedules = schedules, .hides_options = true };
    size_t n;
    KAP_AUTO_FREE struct kap_listed_handler *all = kap_topics_list_handlers(site->topics, &n);
    for (size_t i = 0; i < n; i++) {
        struct kap_handler *h = all[i].handler;
        /* No user has defined the handler in the topic of a schedule, so nobody could correct or delete it. */
        if (kap_topic_get_schedule(kap_sym_str(all[i].topic)).n == 0)
            validation_check_service(&v, h->type, h->options);
        if (json_array_size(findings))
            fn(ctx, kap_sym_str(all[i].topic), h->id, kap_json_get_cstr(json_array_get(findings, 0), "message"));
        json_array_clear(findings);
        kap_arena_reset(arena);
        kap_handler_unref(h);
    }
}
