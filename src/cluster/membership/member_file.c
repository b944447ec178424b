/* Reads and writes the file `members` (member_file.h), which is one MemberFile message of net/rpc/rpc.proto. */
#include "cluster/membership/member_file.h"

#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "net/rpc/rpc.pb-c.h"
#include "net/rpc/wire.h"

enum { FILE_VERSION = 1, FILE_BYTES_MAX = 16 << 20 };

/* Returns the checksum of the message without its `checksum`. It is never 0. */
static uint64_t compute_checksum(const Kap__Rpc__MemberFile *message)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    Kap__Rpc__MemberFile plain = *message;
    plain.checksum = 0;
    kap_rpc_pack(&bytes, &plain.base);
    return kap_str_hash(kap_buf_str(&bytes)) | 1;
}

/* --- Reading --- */

static struct kap_catalog_row decode_row(const Kap__Rpc__CatalogEntry *e, struct kap_arena *arena)
{
    return (struct kap_catalog_row){ .kind = e->kind == KAP_CATALOG_KEYRING ? KAP_CATALOG_KEYRING : KAP_CATALOG_MEMBER,
                                     .id = kap_arena_str(arena, kap_pb_str(e->id)),
                                     .blob = kap_arena_str(arena, kap_pb_str(e->blob)),
                                     .origin = kap_arena_str(arena, kap_pb_str(e->origin)),
                                     .deleted = e->deleted,
                                     .stamp = e->stamp };
}

static struct kap_member_file decode_file(const Kap__Rpc__MemberFile *message, struct kap_arena *arena)
{
    struct kap_member_file file = {
        .rows = KAP_ARENA_ARRAY(arena, struct kap_catalog_row, message->n_members + message->n_other_entries + 1),
        .nmembers = message->n_members,
        .ips = KAP_ARENA_ARRAY(arena, struct kap_member_ip, message->n_addresses + 1),
    };
    for (size_t i = 0; i < message->n_members; i++)
        file.rows[file.nrows++] = decode_row(message->members[i], arena);
    for (size_t i = 0; i < message->n_other_entries; i++)
        file.rows[file.nrows++] = decode_row(message->other_entries[i], arena);
    for (size_t i = 0; i < message->n_addresses; i++) {
        const Kap__Rpc__MemberAddress *from = message->addresses[i];
        if (from->ip.len != 4 && from->ip.len != 16)
            continue;
        struct kap_member_ip *to = &file.ips[file.nips++];
        *to = (struct kap_member_ip){ kap_arena_str(arena, kap_pb_str(from->member_id)),
                                      { .n = (uint8_t)from->ip.len } };
        memcpy(to->ip.ip, from->ip.data, from->ip.len);
    }
    return file;
}

struct kap_member_file kap_member_file_read(const char *data_dir, struct kap_arena *arena)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" KAP_MEMBER_FILE, data_dir);
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    struct kap_member_file file = { .is_damaged = true };
    kap_make_private(path);
    if (kap_data_read_file(path, FILE_BYTES_MAX, &bytes, NULL) == KAP_ENOTFOUND)
        return (struct kap_member_file){ 0 };
    Kap__Rpc__MemberFile *message = kap__rpc__member_file__unpack(NULL, bytes.n, (const uint8_t *)bytes.p);
    if (!message)
        return file;
    if (message->checksum == compute_checksum(message))
        file = decode_file(message, arena);
    kap__rpc__member_file__free_unpacked(message, NULL);
    return file;
}

bool kap_member_file_has_member(const struct kap_member_file *file, const char *id)
{
    for (size_t i = 0; i < file->nmembers; i++)
        if (kap_str_is(file->rows[i].id, id))
            return true;
    return false;
}

/* --- Writing --- */

/* A growing list of entries in the form that protobuf-c needs. The entries are in `arena`, and borrow their strings. */
struct entry_list {
    struct kap_arena *arena;
    Kap__Rpc__CatalogEntry **entries;
    size_t n, cap;
};

static bool add_entry(void *ctx, const struct kap_catalog_entry *e)
{
    struct entry_list *list = ctx;
    Kap__Rpc__CatalogEntry *to = KAP_ARENA_NEW(list->arena, Kap__Rpc__CatalogEntry);
    kap__rpc__catalog_entry__init(to);
    to->kind = e->kind;
    to->id = kap_pb(e->id);
    to->blob = kap_pb(e->blob);
    to->origin = kap_pb(e->origin);
    to->deleted = e->deleted;
    to->stamp = e->stamp;
    KAP_GROW(list->entries, list->cap, list->n + 1);
    list->entries[list->n++] = to;
    return true;
}

static Kap__Rpc__MemberAddress **encode_ips(const struct kap_member_ip *ips, size_t n, struct kap_arena *arena)
{
    Kap__Rpc__MemberAddress **addresses = KAP_ARENA_ARRAY(arena, Kap__Rpc__MemberAddress *, n + 1);
    for (size_t i = 0; i < n; i++) {
        addresses[i] = KAP_ARENA_NEW(arena, Kap__Rpc__MemberAddress);
        kap__rpc__member_address__init(addresses[i]);
        addresses[i]->member_id = kap_pb(ips[i].member);
        addresses[i]->ip = kap_pb(kap_strn((const char *)ips[i].ip.ip, ips[i].ip.n));
    }
    return addresses;
}

void kap_member_file_write(const char *data_dir, struct kap_catalog *catalog, const struct kap_member_ip *ips,
                           size_t nips)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" KAP_MEMBER_FILE, data_dir);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf bytes = { 0 }, stored = { 0 };
    struct entry_list members = { .arena = arena }, others = { .arena = arena };
    kap_catalog_each(catalog, KAP_CATALOG_MEMBER, add_entry, &members);
    kap_catalog_each_tombstone(catalog, KAP_CATALOG_MEMBER, add_entry, &others);
    kap_catalog_each(catalog, KAP_CATALOG_KEYRING, add_entry, &others);
    Kap__Rpc__MemberFile message = KAP__RPC__MEMBER_FILE__INIT;
    message.version = FILE_VERSION;
    message.members = members.entries;
    message.n_members = members.n;
    message.other_entries = others.entries;
    message.n_other_entries = others.n;
    message.addresses = encode_ips(ips, nips, arena);
    message.n_addresses = nips;
    message.checksum = compute_checksum(&message);
    kap_rpc_pack(&bytes, &message.base);
    kap_free(members.entries);
    kap_free(others.entries);
    if (kap_data_read_file(path, FILE_BYTES_MAX, &stored, NULL) != KAP_OK ||
        !kap_str_eq(kap_buf_str(&stored), kap_buf_str(&bytes)))
        (void)kap_file_replace(path, kap_buf_str(&bytes), NULL);
}
