/* Ends the inheritance of acknowledgements (alert_inheritance.h). An acknowledgement does not name its incident, so
 * this file finds the incidents of the alerts that were given up, and then goes through all acknowledgements that
 * cover an incident. */
#include "api/console/alerts/alert_inheritance.h"

#include "alerts/incidents/incidents.h"
#include "alerts/silences/ack_search.h"
#include "alerts/state/listing/filter.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"
#include "history/responses.h"

/* A search for the acknowledgements that have to change because a user has given up some alerts. */
struct search {
    const struct kap_api *api;
    /* The alerts that were given up, as a silence lists them. */
    const json_t *entries;
    /* The acknowledgement that was deleted, or NULL. */
    const struct kap_silence *deleted;
    struct kap_listing *listing;
    /* Holds the IDs of incidents. */
    struct kap_arena *arena;
    /* The results of covers_given_up_alert(), by incident and filter. */
    json_t *known;
    /* The IDs of the silences to delete, and the definitions of those to store again. */
    json_t *inherited, *changed;
};

/* Returns the ID of an alert's incident, or an empty text if it has none or `a` is NULL. */
static struct kap_str get_incident(const struct search *s, const struct kap_listed_alert *a)
{
    kap_incidents_lock_uncounted(s->api->incidents);
    const struct kap_incident *incident = a ? kap_incidents_of(s->api->incidents, a) : NULL;
    const struct kap_str id = kap_arena_str(s->arena, kap_str(incident ? incident->id : ""));
    kap_incidents_unlock(s->api->incidents);
    return id;
}

/* Returns whether one of the alerts that were given up is in the incident, and passes the filter. */
static bool has_given_up_alert(const struct search *s, struct kap_str incident, struct kap_str filter_text)
{
    struct kap_alert_filter *filter = NULL;
    bool found = false;
    (void)kap_alert_filter_new(filter_text, &filter, NULL);
    for (size_t i = 0; i < json_array_size(s->entries) && !found; i++) {
        const json_t *entry = json_array_get(s->entries, i);
        const struct kap_listed_alert *a = kap_listing_find(s->listing, kap_json_get_str(entry, "topic"),
                                                            kap_json_get_str(entry, "event"));
        found = a && kap_str_eq(get_incident(s, a), incident) && (!filter || kap_alert_filter_matches(filter, a));
    }
    kap_alert_filter_free(filter);
    return found;
}

/* Returns whether an alert like one that was given up could inherit from this entry of an acknowledgement. */
static bool covers_given_up_alert(const struct search *s, const struct kap_silence_alert *entry)
{
    if (!entry->covers_incident || entry->handed_by.n)
        return false;
    const struct kap_str incident = get_incident(s, kap_listing_find(s->listing, entry->topic, entry->event));
    if (incident.n == 0)
        return false;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%.*s %.*s", KAP_STR_ARG(incident), KAP_STR_ARG(entry->filter));
    if (!json_object_get(s->known, key.p))
        json_object_set_new_nocheck(s->known, key.p, json_boolean(has_given_up_alert(s, incident, entry->filter)));
    return json_is_true(json_object_get(s->known, key.p));
}

/* Returns whether `ack` was inherited from the deleted acknowledgement, directly or through other alerts. */
static bool is_inherited_from_deleted(const struct search *s, const struct kap_silence *ack)
{
    const struct kap_silence *from = s->deleted;
    const struct kap_str prefix = KAP_STR(KAP_INHERITED_ID_PREFIX);
    return from && from->alerts[0].covers_incident && from->alerts[0].handed_by.n == 0 &&
           !kap_str_has_prefix(from->id, prefix) && kap_str_has_prefix(ack->id, prefix) &&
           ack->created_ns >= from->created_ns && kap_str_eq(ack->author, from->author) &&
           kap_str_eq(ack->alerts[0].filter, from->alerts[0].filter) &&
           kap_str_eq(ack->alerts[0].sent_to, from->alerts[0].sent_to) && covers_given_up_alert(s, &ack->alerts[0]);
}

/* Returns the definition of a silence, which the caller owns. */
static json_t *make_definition(const struct kap_silence *silence)
{
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_silence_json(silence, &j);
    return kap_json_tree_done(&j);
}

static void examine_silence(void *ctx, const struct kap_silence *silence)
{
    struct search *s = ctx;
    json_t *definition = NULL;
    if (is_inherited_from_deleted(s, silence)) {
        json_array_append_new(s->inherited, json_stringn(silence->id.p, silence->id.n));
        return;
    }
    for (size_t i = 0; i < silence->nalerts; i++) {
        if (!covers_given_up_alert(s, &silence->alerts[i]))
            continue;
        if (!definition)
            definition = make_definition(silence);
        json_t *entry = json_array_get(json_object_get(definition, "alerts"), i);
        json_object_del(entry, "incident");
        json_object_del(entry, "incident-filter");
    }
    if (definition)
        json_array_append_new(s->changed, definition);
}

static enum kap_status apply_changes(const struct search *s, struct kap_error *err)
{
    const int64_t now_ns = kap_clock_wall(s->api->clock);
    for (size_t i = 0; i < json_array_size(s->inherited); i++) {
        const enum kap_status st = kap_stored_silences_drop(s->api->silences,
                                                            kap_json_text(json_array_get(s->inherited, i)), err);
        if (st != KAP_OK && st != KAP_ENOTFOUND) /* The alert may have ended meanwhile. */
            return st;
    }
    for (size_t i = 0; i < json_array_size(s->changed); i++) {
        struct kap_silence silence;
        KAP_TRY(kap_silence_read(json_array_get(s->changed, i), now_ns, &silence, err));
        KAP_TRY(kap_stored_silences_put(s->api->silences, &silence, now_ns, err));
    }
    return KAP_OK;
}

/* Deletes what was inherited from `deleted`, which may be NULL. The other acknowledgements that cover one of the
 * `entries` keep their alerts, but no longer pass to later ones. */
static enum kap_status end_inheritance(const struct kap_api *api, const json_t *entries,
                                       const struct kap_silence *deleted, struct kap_error *err)
{
    if (!api->incidents || json_array_size(entries) == 0)
        return KAP_OK;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct search s = { .api = api,
                        .entries = entries,
                        .deleted = deleted,
                        .listing = kap_listing_new(api->topics),
                        .arena = arena,
                        .known = json_object(),
                        .inherited = json_array(),
                        .changed = json_array() };
    kap_silences_each_incident_ack(kap_stored_silences_registry(api->silences), examine_silence, &s);
    const enum kap_status st = apply_changes(&s, err);
    json_decref(s.changed);
    json_decref(s.inherited);
    json_decref(s.known);
    kap_listing_free(s.listing);
    return st;
}

enum kap_status alert_end_inheritance(const struct kap_api *api, const json_t *entries, struct kap_error *err)
{
    return end_inheritance(api, entries, NULL, err);
}

/* A search for the acknowledgement with an ID. The caller owns `definition`. */
struct lookup {
    struct kap_str id;
    json_t *definition;
};

static void copy_if_wanted(void *ctx, const struct kap_silence *silence)
{
    struct lookup *l = ctx;
    if (silence->is_acknowledgement && silence->nalerts && kap_str_eq(silence->id, l->id))
        l->definition = make_definition(silence);
}

enum kap_status alert_delete_silence_with_inherited(const struct kap_api *api, struct kap_str id, struct kap_error *err)
{
    struct lookup l = { .id = id };
    struct kap_silence deleted;
    kap_silences_each(kap_stored_silences_registry(api->silences), copy_if_wanted, &l);
    json_auto_t *definition = l.definition;
    KAP_TRY(kap_stored_silences_drop(api->silences, id, err));
    if (!definition)
        return KAP_OK;
    KAP_TRY(kap_silence_read(definition, kap_clock_wall(api->clock), &deleted, err));
    const enum kap_status st = end_inheritance(api, json_object_get(definition, "alerts"), &deleted, err);
    kap_silence_done(&deleted);
    return st;
}
