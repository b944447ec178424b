/* Runs the validation of a proposal (a set of new or changed definitions), and collects its findings (errors and
 * warnings). validation.h shows both formats, and the other files of this folder check one kind of definition each. */
#include "api/validation/internal.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/zone_names.h"

#include <stdarg.h>
#include <stdio.h>

json_t *validation_add_finding(struct validation *v, const char *severity, const char *check, const char *message)
{
    json_t *finding = json_pack("{s:s, s:o, s:s, s:s, s:o}", "kind", v->subject.kind, "id",
                                kap_json_tree_str(kap_str(v->subject.id)), "severity", severity, "check", check,
                                "message", kap_json_tree_str(kap_str(message)));
    if (v->subject.line) {
        json_object_set_new(finding, "line", json_integer(v->subject.line));
        json_object_set_new(finding, "character", json_integer(v->subject.character));
    }
    json_array_append_new(v->findings, finding);
    return finding;
}

json_t *validation_warn(struct validation *v, const char *check, const char *fmt, ...)
{
    char message[1024];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(message, sizeof message, fmt, args);
    va_end(args);
    return validation_add_finding(v, "warning", check, message);
}

json_t *validation_refuse(struct validation *v, const char *check, const char *message)
{
    return validation_add_finding(v, "error", check, message);
}

bool validation_has_name(struct kap_strings names, struct kap_str name)
{
    for (size_t i = 0; i < names.n; i++)
        if (kap_str_eq(names.v[i], name))
            return true;
    return false;
}

void validation_check_zone(struct validation *v, struct kap_str name)
{
    KAP_AUTO_BUF struct kap_buf hint = { 0 };
    if (kap_zone_describe_abbreviation(name, &hint))
        validation_add_finding(v, "hint", "zone", hint.p);
}

void validation_refuse_invalid(struct validation *v, const struct kap_error *err)
{
    json_t *finding = validation_refuse(v, "invalid", err->msg);
    if (!err->field[0])
        return;
    json_object_set_new(finding, "field", json_string(err->field));
    json_object_set_new(finding, "reason", kap_json_tree_str(kap_str(kap_error_get_reason(err))));
}

bool validation_is_listed(const struct validation *v, const char *list, const char *name)
{
    const json_t *names = json_object_get(v->proposal, list);
    for (size_t i = 0; i < json_array_size(names); i++)
        if (kap_str_is(kap_json_text(json_array_get(names, i)), name))
            return true;
    return false;
}

bool validation_keeps_stored(const struct validation *v, const char *kinds, const char *id)
{
    return !validation_is_listed(v, "complete", kinds) && !json_object_get(json_object_get(v->proposal, kinds), id);
}

/* Handlers get two passes. The first only registers them with their topics, so that the checks of tasks and of other
 * handlers can find them. */
/* Returns the findings with the hints behind all others, and releases `findings`. */
static json_t *put_hints_last(json_t *findings)
{
    json_t *sorted = json_array(), *hints = json_array(), *finding;
    size_t i;
    json_array_foreach(findings, i, finding)
    {
        json_array_append(kap_str_is(kap_json_get_str(finding, "severity"), "hint") ? hints : sorted, finding);
    }
    json_array_extend(sorted, hints);
    json_decref(hints);
    json_decref(findings);
    return sorted;
}

json_t *kap_validate_proposal(const struct kap_validation_site *site, const json_t *proposal)
{
    static const struct {
        const char *kinds, *kind;
        void (*run)(struct validation *v, const json_t *body);
    } passes[] = {
        { "handlers", "handler", validation_add_handler },
        { "templates", "template", validation_check_template },
        { "tasks", "task", validation_check_task },
        { "handlers", "handler", validation_check_handler },
        { "people", "person", validation_check_person },
        { "schedules", "schedule", validation_check_schedule },
        { "inhibitions", "inhibition", validation_check_inhibition },
        { "heartbeats", "heartbeat", validation_check_heartbeat },
    };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct validation v = { site,
                            proposal,
                            json_array(),
                            .arena = arena,
                            .topics = kap_map_new(),
                            .used_topics = json_object(),
                            .used_schedules = json_object() };
    for (size_t i = 0; i < KAP_COUNT(passes); i++) {
        json_t *all = json_object_get(proposal, passes[i].kinds), *body;
        const char *id;
        json_object_foreach(all, id, body)
        {
            v.subject = (struct subject){ passes[i].kind, id };
            passes[i].run(&v, body);
        }
    }
    validation_compare_stored_tasks(&v);
    validation_check_removals(&v);
    validation_check_unused(&v);
    validation_free_topics(&v);
    json_decref(v.used_topics);
    json_decref(v.used_schedules);
    return put_hints_last(v.findings);
}
