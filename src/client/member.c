/* Resolves a user's name for a member (server) of the cluster to its ID, by searching the member list from GET
 * /cluster. member.h describes the function. */
#include "client/member.h"

#include "base/memory/mem.h"
#include "base/network/address.h"

/* Returns true if `address` has the form "host:port" and its host is `name`. */
static bool is_host_of(const char *name, const char *address)
{
    const struct kap_address a = kap_address_split(kap_str(address));
    return a.has_port && kap_str_is_nocase(a.host, name);
}

/* Returns true if `name` is the member's ID, one of its addresses, or the host of one of them. */
static bool matches_member(const json_t *member, const char *name)
{
    static const char *const keys[] = { "id", "rpc-address", "api-address", "gossip-address" };
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        const char *value = json_string_value(json_object_get(member, keys[i]));
        if (value && (strcmp(value, name) == 0 || is_host_of(name, value)))
            return true;
    }
    return false;
}

enum kap_status kap_client_resolve_member(struct kap_client *c, const char *name, struct kap_buf *id,
                                          struct kap_error *err)
{
    json_t *cluster = NULL, *member;
    size_t i, found = 0;
    KAP_TRY(kap_client_call_json(c, "GET", "/cluster", NULL, &cluster, err));
    json_array_foreach(json_object_get(cluster, "members"), i, member)
    {
        if (matches_member(member, name) && found++ == 0)
            kap_buf_adds(id, json_string_value(json_object_get(member, "id")));
    }
    json_decref(cluster);
    if (found > 1)
        return kap_fail(err, KAP_EINVAL, "%zu members are called \"%s\": use the ID (member list)", found, name);
    return found ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "no member has the ID, the address or the host \"%s\"", name);
}
