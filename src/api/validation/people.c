/* Validates the people and schedules for on-call duty, and the references to them by name. This is a part of the
 * validation of definitions (internal.h).
 *
 * A name must exist in the *proposal*, which has the definitions that are being checked, or among the stored
 * definitions. If the proposal lists a kind as "complete", it removes all stored definitions of that kind that it does
 * not contain. */
#include "api/validation/internal.h"

#include "alerts/handlers/handlers.h"
#include "alerts/notify/content/link.h"
#include "base/daemon/problems.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/config.h"
#include "oncall/oncall.h"
#include "oncall/schedule.h"

/* Returns true if the JSON object `ids` has the key `name`. The IDs of people are compared without regard to case. */
static bool has_id(json_t *ids, enum kap_oncall_kind kind, struct kap_str name)
{
    for (void *it = json_object_iter(ids); it && kind == KAP_ONCALL_PERSON; it = json_object_iter_next(ids, it))
        if (kap_str_is_nocase(name, json_object_iter_key(it)))
            return true;
    return json_object_getn(ids, name.p, name.n);
}

/* Reports that the proposal removes a person whom `references`, such as "schedule db", still name. This is an error,
 * unless the proposal has "force". */
static void report_removal(struct validation *v, const char *person, const char *references)
{
    const struct subject former = v->subject;
    v->subject = (struct subject){ "person", person };
    if (json_is_true(json_object_get(v->proposal, "force")))
        validation_warn(v, "in-use", "%s is removed, but still named by %s", person, references);
    else
        validation_refuse(v, "in-use",
                          kap_arena_printf(v->arena, "%s cannot be removed while named by %s", person, references));
    v->subject = former;
}

/* Checks that the person or schedule `name` will exist after the proposal. Reports nothing if that cannot be known,
 * because the stored ones are not available and the proposal is not complete. */
static void check_reference(struct validation *v, enum kap_oncall_kind kind, struct kap_str name)
{
    const char *kinds = kind == KAP_ONCALL_PERSON ? "people" : "schedules",
               *one = kind == KAP_ONCALL_PERSON ? "person" : "schedule";
    const bool is_complete = validation_is_listed(v, "complete", kinds);
    if (name.n == 0 || has_id(json_object_get(v->proposal, kinds), kind, name) || !(v->site->oncall || is_complete))
        return;
    json_t *stored = v->site->oncall ? kap_oncall_list_ids(v->site->oncall, kind) : NULL;
    if (!has_id(stored, kind, name))
        validation_warn(v, "unknown-name", "there is no %s \"%.*s\"", one, KAP_STR_ARG(name));
    else if (is_complete && kind == KAP_ONCALL_PERSON)
        report_removal(v, name.p, kap_arena_printf(v->arena, "schedule %s", v->subject.id));
    else if (is_complete)
        validation_warn(v, "unknown-name", "the schedule \"%.*s\" is removed", KAP_STR_ARG(name));
    json_decref(stored);
}

bool validation_has_schedule(struct validation *v, struct kap_str name)
{
    const bool keeps_stored = v->site->oncall && !validation_is_listed(v, "complete", "schedules");
    json_auto_t *stored = keeps_stored ? kap_oncall_list_ids(v->site->oncall, KAP_ONCALL_SCHEDULE) : NULL;
    return has_id(json_object_get(v->proposal, "schedules"), KAP_ONCALL_SCHEDULE, name) ||
           has_id(stored, KAP_ONCALL_SCHEDULE, name);
}

void validation_require_schedule(struct validation *v, struct kap_str name)
{
    validation_mark_used(v->used_schedules, name);
    check_reference(v, KAP_ONCALL_SCHEDULE, name);
}

/* Checks the service of a contact, which is a handler that notifies one person. */
static void check_contact(void *ctx, const struct kap_handler *contact)
{
    validation_check_service(ctx, contact->type, contact->options);
}

/* Returns true if the notifications of this kind of handler can have the links that acknowledge an alert. */
static bool has_action_links(struct kap_str kind)
{
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++)
        if (kap_str_is(kind, (*t)->kind))
            return (*t)->deliver == KAP_DELIVER_NEWEST;
    return false;
}

bool kap_config_gives_action_links(const struct kap_config *config)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_config_http *http = kap_config_section(config, "http");
    const struct kap_config_alert *alert = kap_config_section(config, "alert");
    return alert->answer_links && kap_console_urls(http->console_url, arena).n > 0;
}

/* Returns whether the periodic comparison of the members has found that only some of them send links. */
static bool do_members_differ_in_links(struct kap_arena *arena)
{
    const struct kap_problem_list all = kap_problems_list(arena);
    for (size_t i = 0; i < all.n; i++)
        if (all.v[i].kind == KAP_PROBLEM_SETTINGS_DIFFER && strstr(all.v[i].text.p, KAP_LINKS_SETTING))
            return true;
    return false;
}

/* Adds a hint if the person cannot acknowledge a notification because console-url is missing. It is no warning, since
 * the person is notified all the same. One key helps all people, so only the first one gets the hint. */
static void check_console_url(struct validation *v, const json_t *person)
{
    const json_t *contacts = json_object_get(person, "contacts");
    bool needs_links = false;
    for (size_t i = 0; i < json_array_size(contacts); i++)
        needs_links |= has_action_links(kap_json_get_str(json_array_get(contacts, i), "kind"));
    if (!needs_links || !v->site->config || v->has_checked_links)
        return;
    v->has_checked_links = true;
    const struct kap_config_alert *alert = kap_config_section(v->site->config, "alert");
    const bool is_missing_here = !kap_config_gives_action_links(v->site->config);
    if (!alert->answer_links || !(is_missing_here || do_members_differ_in_links(v->arena)))
        return;
    const char *message = kap_arena_printf(
        v->arena,
        "messages %swill have no link to acknowledge an alert, and calls no \"Press 1\": set console-url under [http] "
        "in kapacitor.conf to the console's address on every member, and restart",
        is_missing_here ? "" : "from another member ");
    validation_add_finding(v, "hint", "console-url", message);
}

void validation_check_person(struct validation *v, const json_t *body)
{
    struct kap_error err;
    json_t *stored = json_is_null(body) && v->site->oncall
                         ? kap_oncall_get(v->site->oncall, KAP_ONCALL_PERSON, kap_str(v->subject.id))
                         : NULL;
    v->hides_options = stored != NULL;
    if (stored)
        (void)kap_oncall_check_person(stored, check_contact, v, &err);
    else if (kap_oncall_check_person(body, check_contact, v, &err) != KAP_OK)
        validation_refuse_invalid(v, &err);
    for (size_t i = 0; i < json_array_size(json_object_get(body, "contacts")); i++)
        validation_check_empty_options(v, json_array_get(json_object_get(body, "contacts"), i));
    check_console_url(v, stored ? stored : body);
    json_decref(stored);
}

/* Checks the references to `people`. `seen` has the names that were already checked, so that each is reported once. */
static void check_people(struct validation *v, struct kap_people people, struct kap_map *seen)
{
    for (size_t i = 0; i < people.n; i++)
        if (!kap_map_put(seen, people.v[i], v))
            check_reference(v, KAP_ONCALL_PERSON, people.v[i]);
}

void validation_check_schedule(struct validation *v, const json_t *body)
{
    struct kap_schedule *s;
    struct kap_error err;
    if (kap_schedule_read(body, &s, &err) != KAP_OK) {
        validation_refuse_invalid(v, &err);
        return;
    }
    validation_check_zone(v, s->zone);
    struct kap_map *seen = kap_map_new();
    for (size_t i = 0; i < s->nrotations; i++)
        check_people(v, s->rotations[i].people, seen);
    for (size_t i = 0; i < s->nsteps; i++) {
        check_people(v, s->steps[i].people, seen);
        validation_require_schedule(v, s->steps[i].schedule);
    }
    kap_map_free(seen);
    kap_schedule_free(s);
}

void validation_check_removals(struct validation *v)
{
    if (!v->site->oncall || !validation_is_listed(v, "complete", "people"))
        return;
    const bool schedules_stay = !validation_is_listed(v, "complete", "schedules");
    json_t *stored = kap_oncall_list_ids(v->site->oncall, KAP_ONCALL_PERSON);
    for (void *it = json_object_iter(stored); it; it = json_object_iter_next(stored, it)) {
        v->subject = (struct subject){ "person", json_object_iter_key(it) };
        if (json_object_get(json_object_get(v->proposal, "people"), v->subject.id))
            continue;
        KAP_AUTO_FREE char *references = kap_oncall_list_references(v->site->oncall, kap_str(v->subject.id),
                                                                    schedules_stay);
        if (references)
            report_removal(v, v->subject.id, references);
    }
    json_decref(stored);
}
