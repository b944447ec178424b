/* Implements admin_reset.h. The request is the JSON object {"name": USER, "hash": BCRYPT_HASH}. */
#include "server/admin_reset.h"

#include "base/daemon/actor.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "config/definitions/users.h"
#include "server/daemon_impl.h"

#include <errno.h>
#include <unistd.h>

#define REQUEST_FILE "reset-admin.json"

enum kap_status kap_admin_reset_request(const struct kap_config *config, const char *name, struct kap_buf *ret,
                                        struct kap_error *err)
{
    const struct kap_config_root *root = kap_config_section(config, "");
    const char *data_dir = root->data_dir.n ? root->data_dir.p : DATA_DIR_DEFAULT;
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" REQUEST_FILE, data_dir);
    KAP_AUTO_FREE char *hash = NULL;
    if (!kap_user_name_valid(kap_str(name)))
        return kap_fail(err, KAP_EINVAL, "the name of a user consists of letters, digits, '-', '.', '_' and '@'");
    if (access(data_dir, F_OK) != 0 && errno == ENOENT)
        return kap_fail(err, KAP_ENOTFOUND,
                        "there is no data directory %s: name the server's settings with -config FILE", data_dir);
    KAP_TRY(kap_users_make_password(ret, &hash, err));
    KAP_AUTO_FREE char *request = kap_asprintf("{\"name\": \"%s\", \"hash\": \"%s\"}\n", name, hash);
    return kap_file_replace(path, kap_str(request), err);
}

/* The file is deleted first. If it stayed, each start would undo later changes of the password. */
static enum kap_status apply_request(const char *path, const json_t *request, struct kap_users *users,
                                     struct kap_error *err)
{
    const struct kap_str name = kap_json_get_str(request, "name"), hash = kap_json_get_str(request, "hash");
    if (unlink(path) != 0)
        return kap_fail(err, KAP_EIO, "cannot delete %s: %s", path, strerror(errno));
    if (!kap_user_name_valid(name) || hash.n == 0)
        return kap_fail(err, KAP_EINVAL, "%s is unreadable or damaged", path);
    return kap_users_reset_admin(users, name, hash.p, err);
}

void kap_admin_reset_apply(const char *data_dir, struct kap_users *users)
{
    const struct kap_actor actor = { KAP_STR("(reset-admin)"), KAP_STR("") };
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" REQUEST_FILE, data_dir);
    struct kap_error err;
    if (access(path, F_OK) != 0)
        return;
    json_auto_t *request = json_load_file(path, 0, NULL);
    kap_actor_set(&actor);
    const enum kap_status st = apply_request(path, request, users, &err);
    kap_actor_set(NULL);
    if (st == KAP_OK)
        kap_log(KAP_LOG_WARN, "auth", "the password of an admin was reset",
                kap_kv_s("user", kap_json_get_cstr(request, "name")));
    else
        kap_log(KAP_LOG_ERROR, "auth", "the password of an admin could not be reset", kap_kv_s("err", err.msg));
}
