/* Reads, creates and repairs the files with the server's and the cluster's ID, and locks the data directory
 * (storage/identity.h). */
#include "storage/identity.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "storage/damage.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

static enum kap_status fail_errno(struct kap_error *err, const char *what, const char *path)
{
    return kap_fail(err, KAP_EIO, "cannot %s %s: %s", what, path, strerror(errno));
}

static enum kap_status replace_file(const char *dir, const char *name, const char *text, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, name);
    return kap_file_replace(path, kap_str(text), err);
}

/* Reads a file that contains a UUID, possibly within white space. `ret` is left unchanged if there is no such file.
 * Returns KAP_EINVAL for any other content. */
static enum kap_status read_uuid(const char *path, kap_uuid ret, struct kap_error *err)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? KAP_OK : fail_errno(err, "open", path);
    char text[128];
    const ssize_t n = read(fd, text, sizeof text);
    const enum kap_status status = n < 0 ? fail_errno(err, "read", path) : KAP_OK;
    close(fd);
    if (status != KAP_OK)
        return status;
    const struct kap_str id = kap_str_trim(kap_strn(text, (size_t)n));
    if (!kap_uuid_valid(id))
        return kap_fail(err, KAP_EINVAL, "%s does not hold a UUID", path);
    memcpy(ret, id.p, id.n);
    ret[id.n] = '\0';
    return KAP_OK;
}

/* --- The backup copy of both IDs: "SERVER_ID CLUSTER_ID" --- */

#define COPY_FILE "ids.copy"

/* Reads both IDs from the copy, and leaves them empty if it is missing or damaged. */
static void read_copy(const char *dir, struct kap_identity *ret)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" COPY_FILE, dir);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_make_private(path);
    if (kap_data_read_file(path, 2 * KAP_UUID_LEN + 1, &text, NULL) == KAP_ENOTFOUND)
        return;
    if (text.n != 2 * KAP_UUID_LEN + 1 || !kap_uuid_valid(kap_strn(text.p, KAP_UUID_LEN)) ||
        !kap_uuid_valid(kap_strn(text.p + KAP_UUID_LEN + 1, KAP_UUID_LEN))) {
        kap_damage_move(path, "nothing is lost: it is a copy of server.id and cluster.id");
        return;
    }
    memcpy(ret->server_id, text.p, KAP_UUID_LEN);
    memcpy(ret->cluster_id, text.p + KAP_UUID_LEN + 1, KAP_UUID_LEN);
}

/* Writes the copy, or deletes it if that fails, as on a full disk. The server works without a copy, but an outdated one
 * would restore a wrong ID. */
static void write_copy(const char *dir, const struct kap_identity *id)
{
    KAP_AUTO_FREE char *text = kap_asprintf("%s %s", id->server_id, id->cluster_id);
    KAP_AUTO_FREE char *path = kap_asprintf("%s/" COPY_FILE, dir);
    if (replace_file(dir, COPY_FILE, text, NULL) == KAP_OK)
        kap_make_private(path);
    else
        (void)unlink(path);
}

/* Reads one ID from the file `name`. A damaged file is restored from `copy`, or gets a new ID and sets *is_lost if
 * `copy` is empty. A missing file always gets a new ID, because deleting the file is how an operator requests one. */
static enum kap_status load_or_create_id(const char *dir, const char *name, const kap_uuid copy, kap_uuid ret,
                                         bool *is_lost, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, name);
    const enum kap_status status = read_uuid(path, ret, err);
    if (status != KAP_EINVAL && (status != KAP_OK || ret[0]))
        return status;
    if (status == KAP_EINVAL) {
        kap_damage_copy(path, "%s",
                        copy[0] ? "nothing is lost: the ID was restored from " COPY_FILE : "the server has a new ID");
        memcpy(ret, copy, sizeof(kap_uuid));
        *is_lost = *is_lost || !copy[0];
    }
    if (!ret[0])
        kap_uuid_new(ret);
    return replace_file(dir, name, ret, err);
}

static enum kap_status lock_dir(const char *dir, int *ret_fd, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/kapacitord.lock", dir);
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0)
        return fail_errno(err, "open", path);
    kap_chown_like_folder(fd, path);
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        const enum kap_status status = errno == EWOULDBLOCK
                                           ? kap_fail(
                                                 err, KAP_ESTATE,
                                                 "data directory %s is in use by another kapacitord (%s is locked)",
                                                 dir, path)
                                           : fail_errno(err, "lock", path);
        close(fd);
        return status;
    }
    *ret_fd = fd;
    return KAP_OK;
}

/* Reads or creates both IDs and updates their copy. The directory is already locked. */
static enum kap_status load_ids(const char *data_dir, struct kap_identity *ret, struct kap_error *err)
{
    struct kap_identity copy = { .lock_fd = -1 };
    read_copy(data_dir, &copy);
    KAP_TRY(load_or_create_id(data_dir, "server.id", copy.server_id, ret->server_id, &ret->is_lost, err));
    KAP_TRY(load_or_create_id(data_dir, "cluster.id", copy.cluster_id, ret->cluster_id, &ret->is_lost, err));
    if (strcmp(copy.server_id, ret->server_id) != 0 || strcmp(copy.cluster_id, ret->cluster_id) != 0)
        write_copy(data_dir, ret);
    return KAP_OK;
}

enum kap_status kap_identity_open(const char *data_dir, struct kap_identity *ret, struct kap_error *err)
{
    struct kap_identity id = { .lock_fd = -1 };
    if (!data_dir[0])
        return kap_fail(err, KAP_EINVAL, "data_dir is empty");
    KAP_TRY(kap_make_folder(data_dir, 0700, err));
    KAP_TRY(lock_dir(data_dir, &id.lock_fd, err));
    const enum kap_status status = load_ids(data_dir, &id, err);
    if (status != KAP_OK) {
        kap_identity_close(&id);
        return status;
    }
    *ret = id;
    return KAP_OK;
}

enum kap_status kap_identity_read(const char *data_dir, const char *name, kap_uuid ret, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", data_dir, name);
    ret[0] = '\0';
    return read_uuid(path, ret, err);
}

enum kap_status kap_identity_renew(const char *data_dir, const char *copy, struct kap_identity *id,
                                   struct kap_error *err)
{
    struct kap_identity new = { .lock_fd = id->lock_fd };
    kap_uuid_new(new.server_id);
    kap_uuid_new(new.cluster_id);
    KAP_TRY(replace_file(data_dir, "cluster.id", new.cluster_id, err));
    KAP_TRY(replace_file(data_dir, "server.id", new.server_id, err));
    write_copy(data_dir, &new);
    if (copy)
        KAP_TRY(replace_file(data_dir, copy, new.server_id, err));
    *id = new;
    return KAP_OK;
}

void kap_identity_close(struct kap_identity *id)
{
    if (id->lock_fd >= 0)
        close(id->lock_fd);
    id->lock_fd = -1;
}

enum kap_status kap_identity_set_cluster_id(const char *data_dir, struct kap_identity *id, const char *cluster_id,
                                            struct kap_error *err)
{
    if (!kap_uuid_valid(kap_str(cluster_id)))
        return kap_fail(err, KAP_EINVAL, "cluster ID '%s' is not a UUID", cluster_id);
    KAP_TRY(replace_file(data_dir, "cluster.id", cluster_id, err));
    memcpy(id->cluster_id, cluster_id, sizeof id->cluster_id);
    write_copy(data_dir, id);
    return KAP_OK;
}
