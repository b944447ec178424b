/* Implements member_services.h. The hashes of a member are the JSON object {KIND: HASH}, with an entry for each kind
 * of handler whose service it has configured. */
#include "api/v1/cluster/member_services.h"

#include "alerts/notify/service.h"
#include "alerts/state/table/table.h"
#include "api/v1/health/problem_settings.h"
#include "base/encoding/json_member.h"
#include "cluster/membership/cluster_api.h"

#define HASHES_KEY "service-versions"

/* The hashes in the previous check, by member ID. Like the versions of services, they belong to the process. */
static json_t *previous_hashes;

/* Returns the hash of this member's settings for a service as a new string, or NULL if it has none. */
static json_t *hash_service(const struct kap_api *api, const struct kap_handler_type *type)
{
    const uint32_t version = kap_service_get_version(type);
    if (version == 0)
        return NULL;
    kap_uuid cluster, self;
    kap_cluster_get_ids(api->cluster, cluster, self);
    KAP_AUTO_FREE char *text = kap_asprintf("%x", version);
    return kap_problems_make_digest(cluster, kap_str(text));
}

void kap_member_services_write(const struct kap_api *api, struct kap_json *j)
{
    kap_json_key(j, HASHES_KEY);
    kap_json_object(j);
    for (const struct kap_handler_type *const *type = api->handler_types; *type; type++) {
        json_auto_t *hash = hash_service(api, *type);
        if (hash)
            kap_json_member_cstr(j, (*type)->kind, json_string_value(hash));
    }
    kap_json_object_end(j);
}

static bool has_new_settings(const struct kap_api *api, const struct kap_handler_type *type, json_t *hashes)
{
    json_auto_t *ours = hash_service(api, type);
    for (void *at = json_object_iter(hashes); at; at = json_object_iter_next(hashes, at)) {
        const json_t *theirs = json_object_get(json_object_iter_value(at), type->kind);
        const json_t *before = json_object_get(json_object_get(previous_hashes, json_object_iter_key(at)), type->kind);
        if (theirs && !json_equal(theirs, ours) && !json_equal(theirs, before))
            return true;
    }
    return false;
}

void kap_member_services_retry_changed(const struct kap_api *api, const struct kap_member_responses *responses)
{
    const int64_t now_ns = kap_clock_wall(api->clock);
    json_t *hashes = json_object();
    bool has_retries = false;
    for (size_t i = 0; i < responses->n; i++) {
        json_t *theirs = json_object_get(responses->v[i].json, HASHES_KEY);
        if (theirs)
            json_object_set(hashes, responses->v[i].member, theirs);
    }
    for (const struct kap_handler_type *const *type = api->handler_types; *type; type++) {
        /* If the clock was set back, a retry time in the future would make each refusal cause another attempt. */
        if (has_new_settings(api, *type, hashes) || kap_service_get_retry_time(*type) > now_ns) {
            kap_service_set_retry_time(*type, now_ns);
            has_retries = true;
        }
    }
    json_decref(previous_hashes);
    previous_hashes = hashes;
    if (has_retries)
        kap_topics_note_service_change(api->topics);
}
