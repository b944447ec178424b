/* Removes members whose machines have returned without their data, and so with another ID. Such a member would stay in
 * the list as failed for ever, and count against every majority. It is the "predecessor" of the new server.
 *
 * Only a member that is known not to run is replaced. That it has lost its data is still a guess: its volume may be
 * mounted late, or it may return at another address. So its tombstone keeps its entry, and it is listed again if it
 * returns with its ID and key. Only an operator's removal is final.
 *
 * member_impl.h describes the exported functions. */
#include "protocol/members/member_join_impl.h"

#include "base/network/address.h"

/* Returns the RPC address of a member's configuration, which is the second of its `configured_addresses`. */
static struct kap_str get_configured_address(const struct kap_member_info *info)
{
    const struct kap_str all = info->configured_addresses;
    const char *first = memchr(all.p, ' ', all.n), *last = memrchr(all.p, ' ', all.n);
    return first && first != last ? kap_strn(first + 1, (size_t)(last - first - 1)) : KAP_STR("");
}

/* Returns true if two listed members, and no third one, are configured with the same name and port. A name that is
 * "localhost", or that further members have too, identifies no machine. */
static bool share_unique_name(const struct kap_members *m, const struct kap_member_info *a,
                              const struct kap_member_info *b)
{
    const struct kap_str address = get_configured_address(a);
    size_t count = 0;
    for (size_t i = 0; i < m->n; i++)
        count += kap_str_eq(get_configured_address(&m->list[i].info), address);
    return count == 2 && address.n && kap_str_eq(get_configured_address(b), address) &&
           !members_is_loopback(kap_address_split(address).host);
}

void members_drop_replaced(struct kap_members *m, const struct kap_member_info *old, const char *by)
{
    kap_uuid id; /* `old` may point into the list, which changes. */
    memcpy(id, old->id, sizeof id);
    join_report_event(m, old->id, "this member is removed from the list: %s has its address %.*s now, and other data",
                      by, KAP_STR_ARG(old->rpc_address));
    members_end_adopting(m, id);
    kap_catalog_suspend_member(m->catalog, kap_str(id));
    members_rotate_gossip_keys(m);
}

bool members_was_replaced(const struct kap_members *m, struct kap_str id)
{
    const struct kap_catalog_entry *tombstone = kap_catalog_get_tombstone(m->catalog, KAP_CATALOG_MEMBER, id);
    return tombstone && tombstone->blob.n > 0;
}

bool members_relist_replaced(struct kap_members *m, struct kap_str id, struct kap_str key, struct kap_str address)
{
    if (!members_was_replaced(m, id) || m->n >= KAP_MEMBERS_MAX)
        return false;
    const struct kap_str kept = kap_catalog_get_tombstone(m->catalog, KAP_CATALOG_MEMBER, id)->blob;
    Kap__Rpc__MemberInfo *message = kap__rpc__member_info__unpack(NULL, kept.n, (const uint8_t *)kept.p);
    struct kap_member_info info;
    const bool has_returned = members_info_decode(message, &info) && kap_str_is(id, info.id) &&
                              members_key_matches(m, &info, key);
    if (has_returned) {
        KAP_AUTO_BUF struct kap_buf entry = { 0 };
        message->added = members_next_added_seq(m, id);
        kap_rpc_pack(&entry, &message->base);
        join_report_event(m, info.id,
                          "this member was replaced, but has returned with its data, so it is listed again");
        kap_catalog_resume_member(m->catalog, id, kap_buf_str(&entry));
        const bool has_old_address = kap_str_eq(address, info.rpc_address) ||
                                     kap_str_eq(address, get_configured_address(&info));
        if (has_old_address)
            members_drop_predecessors(m, &info);
    }
    if (message)
        kap__rpc__member_info__free_unpacked(message, NULL);
    return has_returned;
}

void members_drop_predecessors(struct kap_members *m, const struct kap_member_info *added)
{
    for (size_t i = m->n - 1; i > 0; i--) {
        const struct kap_member_info *old = &m->list[i].info;
        if (strcmp(old->id, added->id) != 0 && join_is_gone(m, old) &&
            (kap_str_eq(old->rpc_address, added->rpc_address) || share_unique_name(m, old, added)))
            members_drop_replaced(m, old, added->id);
    }
}

void members_relist_by_name(struct kap_members *m, const char *id, struct kap_str key, struct kap_str address)
{
    const struct kap_member_info *listed = kap_members_find(m, kap_str(id));
    if (!listed || !members_key_matches(m, listed, key) || listed == &m->list[0].info ||
        !members_has_joined(m, kap_str(id)) || kap_str_eq(listed->rpc_address, address) ||
        !kap_str_eq(get_configured_address(listed), address))
        return;
    struct kap_member_info renamed;
    members_info_copy(&renamed, listed);
    members_use_address(&renamed, address);
    members_put(m, &renamed, members_get_added_seq(m, kap_str(id)));
    members_info_done(&renamed);
}
