/* Implements problem_settings.h. The digests of a member are the JSON object
 * {"key": TEXT, "services": {SERVICE: {KEY: DIGEST}}, "folders": {FOLDER: DIGEST}}. */
#include "api/v1/health/problem_settings.h"

#include "alerts/state/events/identity.h"
#include "api/validation/validation.h"
#include "base/daemon/members.h"
#include "base/daemon/problems.h"
#include "base/encoding/base64.h"
#include "base/encoding/json_member.h"
#include "base/numbers/random.h"
#include "cluster/membership/cluster_api.h"
#include "config/definitions/overrides.h"
#include "config/service_settings.h"
#include "lang/pipeline/handler.h"
#include "stream/nodes/sideload/sideload_reload.h"

#include <inttypes.h>
#include <openssl/hmac.h>

/* Digests are cut to this length. Two values then have the same digest once in 16 million cases. */
enum { DIGEST_BYTES = 3 };
/* Follows the name of a key that has another default in release 0.7.0. Members of the two releases then do not compare
 * it, as they differ even with equal files. */
#define NEW_DEFAULT "/2"

json_t *kap_problems_make_digest(const char *key, struct kap_str value)
{
    unsigned char mac[EVP_MAX_MD_SIZE] = { 0 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    HMAC(EVP_sha256(), key, (int)strlen(key), (const unsigned char *)value.p, value.n, mac, NULL);
    kap_base64(&text, kap_strn((const char *)mac, DIGEST_BYTES));
    return json_string(text.p);
}

static json_t *make_digest(const json_t *digests, struct kap_str value)
{
    return kap_problems_make_digest(kap_json_get_cstr(digests, "key"), value);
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

/* Adds a key of [[prometheus]] if it changes the results of rules. Each member may have its own way to the store. */
static void add_store_setting(void *digests, const struct kap_service_setting *s)
{
    static const char *const keys[] = { "interval", "query-offset", "settle-time", "external-labels" };
    for (size_t i = 0; i < KAP_COUNT(keys); i++)
        if (strcmp(s->key->option, keys[i]) == 0)
            add_key(digests, s->service, keys[i], s->value);
}

static void add_number(json_t *digests, const char *service, const char *key, int64_t value)
{
    KAP_AUTO_FREE char *text = kap_asprintf("%" PRId64, value);
    add_key(digests, service, key, kap_str(text));
}

static void add_list(json_t *digests, const char *service, const char *key, struct kap_strings values)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i < values.n; i++)
        kap_buf_addq(&text, values.v[i]);
    add_key(digests, service, key, kap_buf_str(&text));
}

/* Adds the settings in which the replicas of a task must agree to raise the same events. They are read at the start. */
static void add_rule_settings(json_t *digests, const struct kap_config *config)
{
    const struct kap_config_task *task = kap_config_section(config, "task");
    add_number(digests, "[task]", "forget-groups-after", task->forget_groups_after_ns);
    add_number(digests, "[task]", "fill" NEW_DEFAULT, task->fill);
    kap_config_each_service_setting(config, "prometheus", add_store_setting, digests);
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
    add_key(digests, "[alert]", "mentions-in-data", kap_overrides_get_mentions_in_data(api->overrides));
    const struct kap_config_alert *alert = kap_config_section(api->config, "alert");
    add_number(digests, "[alert]", "single-messages" NEW_DEFAULT, alert->single_messages);
    /* Each member may have its own URL, so only its presence counts. It is listed under [alert] because all members
     * must use the same section, and release 0.7.0 uses that one. */
    add_number(digests, "[alert]", KAP_LINKS_SETTING, kap_config_gives_action_links(api->config));
    add_list(digests, "[alert]", "subject-tags", kap_identity_get_subject_tags());
    add_rule_settings(digests, api->config);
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

/* A member's digests, and those of this member for the same key. */
struct compared_member {
    const char *address;
    json_t *theirs, *ours;
};

/* This member, followed by those that have responded. */
struct comparison {
    struct compared_member members[KAP_MEMBERS_MAX];
    size_t n;
};

static void add_to_list(struct kap_buf *list, const char *item)
{
    kap_buf_addf(list, "%s%s", list->n ? ", " : "", item);
}

static json_t *get_service(const json_t *digests, const char *service)
{
    return json_object_get(json_object_get(digests, "services"), service);
}

/* Raises a problem and returns true if only some members have enabled a service. */
static bool report_missing_service(const struct comparison *c, const char *service)
{
    KAP_AUTO_BUF struct kap_buf having = { 0 }, lacking = { 0 };
    for (size_t i = 0; i < c->n; i++)
        add_to_list(get_service(c->members[i].theirs, service) ? &having : &lacking, c->members[i].address);
    if (lacking.n)
        kap_problem_raise(KAP_PROBLEM_SETTINGS_DIFFER, kap_str(service),
                          "%s is enabled on %s, but not on %s: give all members the same settings", service,
                          kap_buf_str(&having).p, lacking.p);
    return lacking.n > 0;
}

/* Returns whether `theirs` has another digest for the entry at an iterator of our digests. A missing one does not
 * count, as that member may have another release. */
static bool is_different(void *at, const json_t *theirs)
{
    const json_t *digest = json_object_get(theirs, json_object_iter_key(at));
    return digest && !json_equal(digest, json_object_iter_value(at));
}

/* Adds the keys of a service in which a member differs to the object `keys`. Returns whether there are any. */
static bool collect_different_keys(const struct compared_member *m, const char *service, json_t *keys)
{
    json_t *ours = get_service(m->ours, service);
    bool has_any = false;
    for (void *at = json_object_iter(ours); at; at = json_object_iter_next(ours, at)) {
        if (is_different(at, get_service(m->theirs, service))) {
            const char *name = json_object_iter_key(at);
            json_object_setn_new(keys, name,
                                 kap_str_has_suffix(kap_str(name), KAP_STR(NEW_DEFAULT))
                                     ? strlen(name) - strlen(NEW_DEFAULT)
                                     : strlen(name),
                                 json_true());
            has_any = true;
        }
    }
    return has_any;
}

/* The problem names the members on both sides, which shows the one that was forgotten. */
static void compare_service(const struct comparison *c, const char *service)
{
    KAP_AUTO_BUF struct kap_buf equal = { 0 }, different = { 0 }, names = { 0 };
    json_auto_t *keys = json_object();
    for (const struct compared_member *m = c->members; m < c->members + c->n; m++)
        add_to_list(collect_different_keys(m, service, keys) ? &different : &equal, m->address);
    for (void *at = json_object_iter(keys); at; at = json_object_iter_next(keys, at))
        add_to_list(&names, json_object_iter_key(at));
    if (different.n)
        kap_problem_raise(KAP_PROBLEM_SETTINGS_DIFFER, kap_str(service),
                          "the settings on %s differ from those on %s in %s %s: give all members the same settings",
                          different.p, kap_buf_str(&equal).p, service, kap_buf_str(&names).p);
}

static void compare_services(const struct comparison *c)
{
    json_auto_t *all = json_object();
    for (size_t i = 0; i < c->n; i++)
        json_object_update(all, json_object_get(c->members[i].theirs, "services"));
    for (void *at = json_object_iter(all); at; at = json_object_iter_next(all, at))
        if (!report_missing_service(c, json_object_iter_key(at)))
            compare_service(c, json_object_iter_key(at));
}

/* A member without a digest of the folder is on neither side, as it runs no task that uses the folder. */
static void compare_folder(const struct comparison *c, const char *folder)
{
    KAP_AUTO_BUF struct kap_buf equal = { 0 }, different = { 0 };
    for (const struct compared_member *m = c->members; m < c->members + c->n; m++) {
        const json_t *ours = json_object_get(json_object_get(m->ours, "folders"), folder);
        const json_t *theirs = json_object_get(json_object_get(m->theirs, "folders"), folder);
        if (ours && theirs)
            add_to_list(json_equal(ours, theirs) ? &equal : &different, m->address);
    }
    if (different.n)
        kap_problem_raise(KAP_PROBLEM_SETTINGS_DIFFER, kap_str(folder),
                          "the sideload files in %s on %s differ from those on %s, so tasks keep their present values: "
                          "give all members the same files, and send SIGHUP",
                          folder, different.p, kap_buf_str(&equal).p);
}

static void compare_folders(const struct comparison *c)
{
    json_t *folders = json_object_get(c->members[0].ours, "folders");
    for (void *at = json_object_iter(folders); at; at = json_object_iter_next(folders, at))
        compare_folder(c, json_object_iter_key(at));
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
    json_t *own = make_digests(api, self);
    struct comparison c = { .members = { { kap_json_get_cstr(addresses, self), own, own } }, .n = 1 };
    for (size_t i = 0; i < responses->n && c.n < KAP_COUNT(c.members); i++) {
        json_t *theirs = json_object_get(responses->v[i].json, "settings");
        if (!json_is_object(theirs)) /* The member is not ready. */
            continue;
        c.members[c.n++] = (struct compared_member){ kap_json_get_cstr(addresses, responses->v[i].member), theirs,
                                                     make_digests(api, kap_json_get_cstr(theirs, "key")) };
    }
    compare_services(&c);
    compare_folders(&c);
    for (size_t i = 0; i < c.n; i++)
        json_decref(c.members[i].ours);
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
