/* Implements config/definitions/sources.h. The entry for a source has the ID "_src:FOLDER/ID", and the applied record
 * in its member "applied". */
#include "config/definitions/sources.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/users.h"
#include "config/definitions/versions.h"

const struct kap_tracked_folder kap_tracked_folders[] = {
    { "handlers", "", KAP_DEFINITION_HANDLER, true },
    { "heartbeats", "", KAP_DEFINITION_HEARTBEAT, true },
    { "people", "person/", KAP_DEFINITION_ON_CALL, true },
    { "schedules", "schedule/", KAP_DEFINITION_ON_CALL, true },
    { "tasks", "", KAP_DEFINITION_TASK }, /* A task stores the source that the console shows itself. */
    { "templates", "", KAP_DEFINITION_TEMPLATE },
    { "inhibitions", "", KAP_DEFINITION_INHIBITION },
    { "silences", "", KAP_DEFINITION_SILENCE },
    { "config", "", KAP_DEFINITION_CONFIG },
    { "users", "", KAP_DEFINITION_USER },
    { 0 },
};

const struct kap_tracked_folder *kap_applied_folder_find(struct kap_str name)
{
    for (const struct kap_tracked_folder *folder = kap_tracked_folders; folder->name; folder++)
        if (kap_str_is(name, folder->name))
            return folder;
    return NULL;
}

const struct kap_tracked_folder *kap_tracked_folder_find(struct kap_str name)
{
    const struct kap_tracked_folder *folder = kap_applied_folder_find(name);
    return folder && folder->is_shown ? folder : NULL;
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

/* Returns the stored entry of a definition, which the caller owns, or NULL. */
static json_t *load_entry(struct kap_definitions *d, const struct kap_tracked_folder *folder, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf entry_id = { 0 }, text = { 0 };
    make_entry_id(folder, id, &entry_id);
    if (kap_definitions_get(d, KAP_DEFINITION_USER, kap_buf_str(&entry_id), &text, NULL) != KAP_OK)
        return NULL;
    return json_loadb(text.p, text.n, 0, NULL);
}

void kap_source_get(struct kap_definitions *d, const struct kap_tracked_folder *folder, struct kap_str id,
                    struct kap_buf *out)
{
    json_auto_t *entry = load_entry(d, folder, id);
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

enum kap_status kap_source_set_applied(struct kap_definitions *d, const struct kap_tracked_folder *folder,
                                       struct kap_str id, const json_t *applied, int64_t now_ns, struct kap_error *err)
{
    static const char *const keys[] = { "file", "owner", "digest", "secrets" };
    KAP_AUTO_BUF struct kap_buf entry_id = { 0 }, key = { 0 };
    kap_tracked_folder_make_key(folder, id, &key);
    const struct kap_definition_version version = kap_definitions_get_version(d, folder->kind, kap_buf_str(&key));
    json_auto_t *record = json_pack("{s:s}", "version", version.text), *present = load_entry(d, folder, id);
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        if (kap_json_get_str(applied, keys[i]).n > KAP_SOURCE_BYTES)
            return kap_fail(err, KAP_EINVAL, "\"%s\" must be a text of at most %d bytes", keys[i], KAP_SOURCE_BYTES);
        json_object_set_new(record, keys[i], json_string(kap_json_get_cstr(applied, keys[i])));
    }
    if (!kap_json_get_str(record, "file").n || !kap_json_get_str(record, "digest").n)
        return kap_fail(err, KAP_EINVAL, "each definition needs \"file\" and \"digest\"");
    json_object_del(json_object_get(present, "applied"), "time");
    /* A file that repeats the values of kapacitor.conf has no override, but has been applied. */
    const bool exists = strcmp(version.text, KAP_NO_VERSION) != 0 || folder->kind == KAP_DEFINITION_CONFIG;
    if (!exists || json_equal(record, json_object_get(present, "applied")))
        return KAP_OK;
    json_object_set_new(record, "time", json_integer(now_ns));
    json_auto_t *entry = json_pack("{s:s, s:O, s:O}", "db", "", "file", json_object_get(record, "file"), "applied",
                                   record);
    KAP_AUTO_FREE char *text = json_dumps(entry, JSON_COMPACT);
    make_entry_id(folder, id, &entry_id);
    return kap_definitions_put(d, KAP_DEFINITION_USER, kap_buf_str(&entry_id), kap_str(text), err);
}

/* Collects one member of each entry, as {FOLDER: {ID: VALUE}}. */
struct listing {
    json_t *all;
    const char *member;
};

/* Adds an entry to the listing `ctx`, if it is a source in one of its folders. */
static bool add_source(void *ctx, struct kap_str id, struct kap_str text)
{
    const struct listing *l = ctx;
    const char *slash = take_prefix(&id, KAP_SOURCE_ENTRY_PREFIX) ? memchr(id.p, '/', id.n) : NULL;
    if (!slash)
        return true;
    const size_t n = (size_t)(slash - id.p);
    json_auto_t *entry = json_loadb(text.p, text.n, 0, NULL);
    json_object_setn(json_object_getn(l->all, id.p, n), slash + 1, id.n - n - 1, json_object_get(entry, l->member));
    return true;
}

static json_t *list_member(struct kap_definitions *d, const char *member, bool is_only_shown)
{
    struct listing l = { json_object(), member };
    for (const struct kap_tracked_folder *folder = kap_tracked_folders; folder->name; folder++)
        if (folder->is_shown || !is_only_shown)
            json_object_set_new(l.all, folder->name, json_object());
    (void)kap_definitions_each(d, KAP_DEFINITION_USER, add_source, &l, NULL);
    return l.all;
}

json_t *kap_sources_list(struct kap_definitions *d)
{
    return list_member(d, "file", true);
}

json_t *kap_sources_list_applied(struct kap_definitions *d)
{
    return list_member(d, "applied", false);
}

void kap_source_forget(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str key)
{
    if (kind == KAP_DEFINITION_USER && !kap_user_name_valid(key))
        return; /* Logins, tokens and the sources themselves have none. */
    for (const struct kap_tracked_folder *folder = kap_tracked_folders; folder->name; folder++)
        if (folder->kind == kind && take_prefix(&key, folder->prefix)) {
            (void)kap_source_set(d, folder, key, KAP_STR(""), NULL); /* A source that stays is only a wrong notice. */
            return;
        }
}
