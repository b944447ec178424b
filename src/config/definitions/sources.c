/* Implements config/definitions/sources.h. The entry for a source has the ID "_src:FOLDER/ID". */
#include "config/definitions/sources.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

const struct kap_tracked_folder kap_tracked_folders[] = {
    { "handlers", KAP_DEFINITION_HANDLER, "" },
    { "heartbeats", KAP_DEFINITION_HEARTBEAT, "" },
    { "people", KAP_DEFINITION_ON_CALL, "person/" },
    { "schedules", KAP_DEFINITION_ON_CALL, "schedule/" },
    { 0 },
};

const struct kap_tracked_folder *kap_tracked_folder_find(struct kap_str name)
{
    for (const struct kap_tracked_folder *folder = kap_tracked_folders; folder->name; folder++)
        if (kap_str_is(name, folder->name))
            return folder;
    return NULL;
}

void kap_tracked_folder_make_key(const struct kap_tracked_folder *folder, struct kap_str id, struct kap_buf *out)
{
    kap_buf_adds(out, folder->prefix);
    kap_buf_add(out, id);
}

static void make_entry_id(const struct kap_tracked_folder *folder, struct kap_str id, struct kap_buf *out)
{
    kap_buf_addf(out, KAP_SOURCE_ENTRY_PREFIX "%s/", folder->name);
    kap_buf_add(out, id);
}

/* Removes `prefix` from the beginning of `*text`. Returns false if it is not there. */
static bool take_prefix(struct kap_str *text, const char *prefix)
{
    if (!kap_str_has_prefix(*text, kap_str(prefix)))
        return false;
    *text = kap_strn(text->p + strlen(prefix), text->n - strlen(prefix));
    return true;
}

void kap_source_get(struct kap_definitions *d, const struct kap_tracked_folder *folder, struct kap_str id,
                    struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf entry_id = { 0 }, text = { 0 };
    make_entry_id(folder, id, &entry_id);
    if (kap_definitions_get(d, KAP_DEFINITION_USER, kap_buf_str(&entry_id), &text, NULL) != KAP_OK)
        return;
    json_auto_t *entry = json_loadb(text.p, text.n, 0, NULL);
    kap_buf_add(out, kap_json_get_str(entry, "file"));
}

enum kap_status kap_source_set(struct kap_definitions *d, const struct kap_tracked_folder *folder, struct kap_str id,
                               struct kap_str file, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf entry_id = { 0 }, present = { 0 }, key = { 0 }, definition = { 0 };
    /* The empty "db" marks an entry that is not a user. */
    json_auto_t *entry = json_pack("{s:s, s:s%}", "db", "", "file", file.p, file.n);
    if (!entry || file.n > KAP_SOURCE_BYTES || memchr(file.p, '\0', file.n))
        return kap_fail(err, KAP_EINVAL, "the name of a file must be a text of at most %d bytes", KAP_SOURCE_BYTES);
    kap_source_get(d, folder, id, &present);
    if (kap_str_eq(kap_buf_str(&present), file))
        return KAP_OK;
    make_entry_id(folder, id, &entry_id);
    if (file.n == 0)
        return kap_definitions_drop(d, KAP_DEFINITION_USER, kap_buf_str(&entry_id), err);
    kap_tracked_folder_make_key(folder, id, &key);
    if (kap_definitions_get(d, folder->kind, kap_buf_str(&key), &definition, NULL) == KAP_ENOTFOUND)
        return KAP_OK;
    KAP_AUTO_FREE char *text = json_dumps(entry, JSON_COMPACT);
    return kap_definitions_put(d, KAP_DEFINITION_USER, kap_buf_str(&entry_id), kap_str(text), err);
}

/* Adds an entry to the object `ctx` of kap_sources_list(), if it is a source. */
static bool add_source(void *ctx, struct kap_str id, struct kap_str text)
{
    const char *slash = take_prefix(&id, KAP_SOURCE_ENTRY_PREFIX) ? memchr(id.p, '/', id.n) : NULL;
    if (!slash)
        return true;
    const size_t n = (size_t)(slash - id.p);
    json_auto_t *entry = json_loadb(text.p, text.n, 0, NULL);
    json_object_setn(json_object_getn(ctx, id.p, n), slash + 1, id.n - n - 1, json_object_get(entry, "file"));
    return true;
}

json_t *kap_sources_list(struct kap_definitions *d)
{
    json_t *all = json_object();
    for (const struct kap_tracked_folder *folder = kap_tracked_folders; folder->name; folder++)
        json_object_set_new(all, folder->name, json_object());
    (void)kap_definitions_each(d, KAP_DEFINITION_USER, add_source, all, NULL);
    return all;
}

void kap_source_forget(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str key)
{
    for (const struct kap_tracked_folder *folder = kap_tracked_folders; folder->name; folder++)
        if (folder->kind == kind && take_prefix(&key, folder->prefix)) {
            (void)kap_source_set(d, folder, key, KAP_STR(""), NULL); /* A source that stays is only a wrong notice. */
            return;
        }
}
