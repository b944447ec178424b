/* Implements problem_settings.h. The digests of a member are the JSON object
 * {"key": TEXT, "services": {SERVICE: {KEY: DIGEST}}, "folders": {FOLDER: DIGEST}}. */
#include "api/v1/problem_settings.h"

#include "base/base64.h"
#include "base/json_member.h"
#include "base/problems.h"
#include "base/random.h"
#include "cluster/membership/cluster_api.h"
#include "config/definitions/overrides.h"
#include "config/service_settings.h"
#include "lang/pipeline/handler.h"
#include "stream/nodes/sideload_reload.h"

#include <inttypes.h>
#include <openssl/hmac.h>

/* Digests are cut to this length. That is enough to notice a difference, as each check uses another key. */
enum { DIGEST_BYTES = 3 };

static json_t *make_digest(const json_t *digests, struct kap_str value)
{
    const char *key = kap_json_get_cstr(digests, "key");
    unsigned char mac[EVP_MAX_MD_SIZE] = { 0 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    HMAC(EVP_sha256(), key, (int)strlen(key), (const unsigned char *)value.p, value.n, mac, NULL);
    kap_base64(&text, kap_strn((const char *)mac, DIGEST_BYTES));
    return json_string(text.p);
}

static void add_key(json_t *digests, const char *service, const char *key, struct kap_str value)
{
    json_t *services = json_object_get(digests, "services");
    if (!json_object_get(services, service))
        json_object_set_new(services, service, json_object());
    json_object_set_new(json_object_get(services, service), key, make_digest(digests, value));
}

/* Paths and client IDs are left out, because each member may have a certificate or an ID of its own. */
static void add_setting(void *digests, const struct kap_service_setting *s)
{
    if (!s->key->path_prefix && strcmp(s->key->option, "client-id") != 0)
        add_key(digests, s->service, s->key->option, s->value);
}

static void add_folder(void *digests, const struct kap_sideload_source *source, uint64_t files_hash)
{
    const struct kap_str name = kap_sideload_source_get_name(source);
    KAP_AUTO_FREE char *hash = kap_asprintf("%" PRIx64, files_hash);
    json_object_setn_new(json_object_get(digests, "folders"), name.p, name.n, make_digest(digests, kap_str(hash)));
}

/* Returns a new object with this member's digests for a key. */
static json_t *make_digests(const struct kap_api *api, const char *key)
{
    json_t *digests = json_pack("{s:s, s:{}, s:{}}", "key", key, "services", "folders");
    const struct kap_config *config = kap_overrides_config(api->overrides);
    for (const struct kap_handler_type *const *type = api->handler_types; *type; type++)
        kap_config_each_service_setting(config, (*type)->section, add_setting, digests);
    add_key(digests, "[alert]", "default-texts", kap_overrides_get_default_texts(api->overrides));
    kap_sideload_each_folder(add_folder, digests);
    return digests;
}

void kap_problems_write_settings(const struct kap_api *api, struct kap_json *j)
{
    KAP_AUTO_FREE char *key = kap_asprintf("%" PRIx64, kap_random_system_seed());
    json_auto_t *digests = make_digests(api, key);
    char *text = json_dumps(digests, JSON_COMPACT);
    kap_json_member_raw(j, "settings", kap_str(text ? text : "null"));
    free(text);
}

/* The RPC addresses of this member and of the one that it is compared with. */
struct pair {
    const char *self, *other;
};

/* Raises a problem for each service in `present` that is not in `absent`. */
static void report_missing_services(json_t *present, const json_t *absent, const char *having, const char *lacking)
{
    for (void *at = json_object_iter(present); at; at = json_object_iter_next(present, at)) {
        const char *service = json_object_iter_key(at);
        if (!json_object_get(absent, service))
            kap_problem_raise(KAP_PROBLEM_SETTINGS_DIFFER, kap_str(service),
                              "%s is enabled on %s, but not on %s: give all members the same settings, and send SIGHUP",
                              service, having, lacking);
    }
}

/* Returns whether `theirs` has another digest for the entry at an iterator of our digests. A missing one does not count,
 * as that member may have another release, or may not run the task. */
static bool is_different(void *at, const json_t *theirs)
{
    const json_t *digest = json_object_get(theirs, json_object_iter_key(at));
    return digest && !json_equal(digest, json_object_iter_value(at));
}

static void compare_service(struct pair members, const char *service, json_t *ours, const json_t *theirs)
{
    KAP_AUTO_BUF struct kap_buf keys = { 0 };
    for (void *at = json_object_iter(ours); at; at = json_object_iter_next(ours, at))
        if (is_different(at, theirs))
            kap_buf_addf(&keys, "%s%s", keys.n ? ", " : "", json_object_iter_key(at));
    if (keys.n)
        kap_problem_raise(KAP_PROBLEM_SETTINGS_DIFFER, kap_str(service),
                          "%s and %s differ in %s %s: give all members the same settings", members.self, members.other,
                          service, keys.p);
}

static void compare_services(struct pair members, json_t *ours, json_t *theirs)
{
    report_missing_services(ours, theirs, members.self, members.other);
    report_missing_services(theirs, ours, members.other, members.self);
    for (void *at = json_object_iter(ours); at; at = json_object_iter_next(ours, at))
        compare_service(members, json_object_iter_key(at), json_object_iter_value(at),
                        json_object_get(theirs, json_object_iter_key(at)));
}

static void compare_folders(struct pair members, json_t *ours, const json_t *theirs)
{
    for (void *at = json_object_iter(ours); at; at = json_object_iter_next(ours, at))
        if (is_different(at, theirs))
            kap_problem_raise(
                KAP_PROBLEM_SETTINGS_DIFFER, kap_str(json_object_iter_key(at)),
                "%s and %s differ in the sideload files in %s: give all members the same files, and send SIGHUP",
                members.self, members.other, json_object_iter_key(at));
}

static void add_address(void *by_id, const struct kap_listed_member *m)
{
    json_object_setn_new(by_id, m->id.p, m->id.n, kap_json_tree_str(m->rpc_address));
}

void kap_problems_check_settings(const struct kap_api *api, const struct kap_member_responses *responses)
{
    if (responses->n == 0)
        return;
    json_t *addresses = json_object();
    kap_uuid cluster, self;
    kap_cluster_get_ids(api->cluster, cluster, self);
    kap_cluster_each_member(api->cluster, add_address, addresses);
    for (const struct kap_member_response *r = responses->v; r < responses->v + responses->n; r++) {
        const json_t *theirs = json_object_get(r->json, "settings");
        if (!json_is_object(theirs)) /* The member is not ready, or has release 0.4.0. */
            continue;
        const struct pair members = { kap_json_get_cstr(addresses, self), kap_json_get_cstr(addresses, r->member) };
        json_auto_t *ours = make_digests(api, kap_json_get_cstr(theirs, "key"));
        compare_services(members, json_object_get(ours, "services"), json_object_get(theirs, "services"));
        compare_folders(members, json_object_get(ours, "folders"), json_object_get(theirs, "folders"));
    }
    json_decref(addresses);
}

bool kap_problems_do_settings_differ(void)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_problem_list all = kap_problems_list(arena);
    for (size_t i = 0; i < all.n; i++)
        if (all.v[i].kind == KAP_PROBLEM_SETTINGS_DIFFER)
            return true;
    return false;
}
