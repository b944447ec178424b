/* Implements apply_sources.h, with the routes /definitions/applied and /definitions/compare. */
#include "definitions/apply_sources.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "client/program.h"
#include "config/definitions/references.h"
#include "config/definitions/users.h"

#include <assert.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <unistd.h>

enum { FILES_PER_REQUEST = 200 }; /* Each is a write to the server's disk, and a request has a time limit. */
enum { OWNER_BYTES = 100 };

static json_t *find_entry(const json_t *all, const char *folder, const char *id)
{
    return json_object_get(json_object_get(all, folder), id);
}

/* Takes over the reference to `entry`. */
static void set_entry(json_t *all, const char *folder, const char *id, json_t *entry)
{
    if (!json_object_get(all, folder))
        json_object_set_new(all, folder, json_object());
    json_object_set_new(json_object_get(all, folder), id, entry);
}

/* --- The server's records --- */

static enum kap_status read_owner(struct sources *s, const char *dir, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" SOURCES_OWNER_FILE, dir);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const bool exists = access(path, F_OK) == 0;
    if (exists)
        KAP_TRY(kap_program_read_file(path, &text, err));
    const struct kap_str owner = kap_str_trim(kap_buf_str(&text));
    if (exists && (!kap_user_name_valid(owner) || owner.n > OWNER_BYTES))
        return kap_fail(err, KAP_EINVAL, "%s must have one name of at most %d letters, digits, '-', '.', '_' and '@'",
                        path, OWNER_BYTES);
    s->owner = kap_strndup(owner.p, owner.n);
    return KAP_OK;
}

enum kap_status sources_fetch(struct sources *s, struct kap_client *c, const char *dir, struct kap_error *err)
{
    json_auto_t *response = NULL;
    s->files = json_object();
    s->confirmed = json_object();
    KAP_TRY(read_owner(s, dir, err));
    const enum kap_status st = kap_client_call_json(c, "GET", "/definitions/applied", NULL, &response, err);
    s->records = json_incref(json_object_get(response, "applied"));
    s->may_change = json_incref(json_object_get(response, "may-change"));
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

struct sources sources_copy_records(const struct sources *s)
{
    return (struct sources){ s->is_plan,
                             s->overwrites,
                             kap_strdup(s->owner),
                             json_incref(s->records),
                             .files = json_object(),
                             .may_change = json_incref(s->may_change) };
}

void sources_done(struct sources *s)
{
    kap_free(s->owner);
    json_decref(s->records);
    json_decref(s->comparison);
    json_decref(s->files);
    json_decref(s->confirmed);
    json_decref(s->may_change);
}

bool sources_is_blind(const struct sources *s, const char *folder)
{
    return s->is_plan && json_is_false(json_object_get(s->may_change, folder));
}

bool sources_has_records(const struct sources *s)
{
    for (void *it = json_object_iter(s->records); it; it = json_object_iter_next(s->records, it))
        if (json_object_size(json_object_iter_value(it)))
            return true;
    return false;
}

bool sources_has_owners(const struct sources *s)
{
    const char *folder, *id;
    json_t *records, *record;
    bool has_owners = *s->owner != '\0';
    json_object_foreach(s->records, folder, records)
    {
        json_object_foreach(records, id, record) has_owners |= kap_json_get_str(record, "owner").n > 0;
    }
    return has_owners;
}

/* --- Digests --- */

static json_t *format_digest(const unsigned char digest[SHA256_DIGEST_LENGTH])
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++)
        kap_buf_addf(&text, "%02x", digest[i]);
    return json_string(text.p);
}

/* Returns a new string with a digest of the value. The order of keys does not count. */
static json_t *make_digest(const json_t *value)
{
    unsigned char digest[SHA256_DIGEST_LENGTH];
    KAP_AUTO_FREE char *text = json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
    SHA256((const unsigned char *)(text ? text : ""), text ? strlen(text) : 0, digest);
    return format_digest(digest);
}

/* Appends the names of the variables and files that `v` refers to, and empties their placeholders at the same places of
 * `masked`, which may be NULL. The folder of a file is thus left out, because it may depend on the machine. */
static void move_references(const json_t *v, json_t *masked, json_t *names)
{
    json_t *object = (json_t *)(uintptr_t)v;
    if (kap_is_reference(v)) {
        const char *target = kap_json_text(json_object_iter_value(json_object_iter(object))).p;
        json_array_append_new(names, json_string(strrchr(target, '/') ? strrchr(target, '/') + 1 : target));
        json_string_set(masked, "");
        return;
    }
    for (size_t i = 0; i < json_array_size(v); i++)
        move_references(json_array_get(v, i), json_array_get(masked, i), names);
    for (void *it = json_object_iter(object); it; it = json_object_iter_next(object, it))
        move_references(json_object_iter_value(it), json_object_get(masked, json_object_iter_key(it)), names);
}

void sources_add_file(struct sources *s, const char *folder, const char *id, const char *file, const json_t *masked,
                      const json_t *unresolved)
{
    json_auto_t *in_script = kap_references_list_in_script(kap_json_get_str(unresolved, "script"));
    json_auto_t *content = json_pack("[o]", json_deep_copy(masked));
    move_references(unresolved, json_array_get(content, 0), content);
    move_references(in_script, NULL, content);
    set_entry(s->files, folder, id,
              json_pack("{s:o, s:s, s:o}", "file", kap_json_tree_str(kap_str(file)), "owner", s->owner, "digest",
                        make_digest(content)));
}

void sources_add_secrets(struct sources *s, const char *folder, const char *id, const json_t *content)
{
    json_object_set_new(find_entry(s->files, folder, id), "secrets", make_digest(content));
}

void sources_add_password(struct sources *s, const char *folder, const char *id, struct kap_str password)
{
    enum { SCRYPT_COST = 1 << 14, SCRYPT_BLOCK_SIZE = 8 };
    unsigned char digest[SHA256_DIGEST_LENGTH];
    KAP_AUTO_FREE char *salt = kap_asprintf("kapacitor apply %s/%s", folder, id);
    /* Without a digest, the password counts as changed. */
    if (EVP_PBE_scrypt(password.p, password.n, (const unsigned char *)salt, strlen(salt), SCRYPT_COST,
                       SCRYPT_BLOCK_SIZE, 1, 0, digest, sizeof digest) == 1)
        json_object_set_new(find_entry(s->files, folder, id), "secrets", format_digest(digest));
}

/* --- Comparing --- */

enum kap_status sources_compare(struct sources *s, struct kap_client *c, struct kap_error *err)
{
    assert(!s->comparison);
    if (!sources_has_records(s))
        return KAP_OK;
    return kap_client_call_json(c, "POST", "/definitions/compare", s->files, &s->comparison, err);
}

struct source_history sources_get_history(const struct sources *s, const char *folder, const char *id)
{
    const json_t *record = find_entry(s->records, folder, id), *result = find_entry(s->comparison, folder, id);
    struct source_history h = { .is_recorded = record != NULL,
                                .file = kap_json_get_cstr(record, "file"),
                                .owner = kap_json_get_cstr(record, "owner"),
                                .is_same_file = json_is_true(json_object_get(result, "same-file")),
                                .has_same_secrets = json_is_true(json_object_get(result, "same-secrets")),
                                .edit = json_object_get(record, "edit") };
    h.keeps_edit = h.edit && h.is_same_file && (h.has_same_secrets || sources_is_blind(s, folder)) && !s->overwrites;
    return h;
}

/* Returns true if the definition stays with a directory that has another owner, or none although this one has. */
static bool is_foreign(const struct sources *s, const struct source_history *h)
{
    return h->is_recorded && strcmp(h->owner, s->owner) != 0 && !s->overwrites;
}

enum kap_status sources_check_owner(const struct sources *s, const char *folder, const char *id, struct kap_error *err)
{
    const struct source_history h = sources_get_history(s, folder, id);
    const bool is_section = strcmp(folder, "config") == 0;
    if (!is_foreign(s, &h) || (is_section && h.is_same_file && (h.has_same_secrets || sources_is_blind(s, folder))))
        return KAP_OK;
    return kap_fail(
        err, KAP_EEXIST, "%s belongs to the directory %s%s: %s. If it has moved here, -overwrite takes it over", id,
        *h.owner ? "whose owner is " : "without an " SOURCES_OWNER_FILE, h.owner,
        is_section ? "use the same settings, or put this receiver into that directory" : "give it another name");
}

void sources_describe_edit(const json_t *edit, struct kap_buf *out)
{
    int64_t time_ns;
    if (kap_time_parse_rfc3339(kap_json_get_str(edit, "time"), &time_ns, NULL) != KAP_OK)
        return;
    if (kap_json_get_str(edit, "user").n)
        kap_buf_addf(out, " by %s", kap_json_get_cstr(edit, "user"));
    kap_buf_adds(out, " at ");
    kap_time_format(out, time_ns, KAP_STR("2006-01-02 15:04 UTC"));
}

/* --- Storing --- */

void sources_confirm(struct sources *s, const char *folder, const char *id)
{
    const struct source_history history = sources_get_history(s, folder, id);
    if (!is_foreign(s, &history))
        set_entry(s->confirmed, folder, id, json_incref(find_entry(s->files, folder, id)));
}

/* Sends the records unless there are none, and empties `batch`. */
static void send_records(struct kap_client *c, json_t *batch)
{
    struct kap_error err;
    if (json_object_size(batch) &&
        kap_client_call_json(c, "PATCH", "/definitions/applied", batch, NULL, &err) != KAP_OK)
        fprintf(stderr, "warning: the definitions are not marked as coming from their files: %s\n", err.msg);
    json_object_clear(batch);
}

/* All records are sent, and the server skips the equal ones. A template changes its tasks although their files do
 * not. */
void sources_store(const struct sources *s, struct kap_client *c)
{
    json_auto_t *batch = json_object();
    const char *folder, *id;
    json_t *files, *file;
    size_t n = 0;
    if (!s->may_change)
        return;
    json_object_foreach(s->confirmed, folder, files)
    {
        json_object_foreach(files, id, file)
        {
            set_entry(batch, folder, id, json_incref(file));
            if (++n % FILES_PER_REQUEST == 0)
                send_records(c, batch);
        }
    }
    send_records(c, batch);
}
