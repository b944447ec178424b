/* Implements base/system/cgroup.h, which reads the CPU and memory limits of a process. /proc/PID/cgroup names the
 * control groups of the process, and /proc/PID/mountinfo says where they are mounted. The limit files are read in each
 * folder from the mount point down to the process's group, and the smallest limit wins. */
#include "base/system/cgroup.h"

#include "base/memory/mem.h"
#include "base/text/text.h"

#include <limits.h>

/* Size limit for the files that are read. */
enum { FILE_MAX_BYTES = 64 << 20 };

/* A cgroup controller ("cpu" or "memory"), and how to read its limit. */
struct controller {
    const char *name;
    /* Returns the limit of the group in `folder`, or UINT64_MAX if it has none. */
    uint64_t (*read_quota)(const char *folder, bool is_v2);
};

/* Reads the file `name` in `folder` into `to`, and returns its trimmed text. Returns "" if the file cannot be read. */
static struct kap_str read_file(const char *folder, const char *name, struct kap_buf *to)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, name);
    struct kap_error err;
    kap_buf_reset(to);
    return kap_data_read_file(path, FILE_MAX_BYTES, to, &err) == KAP_OK ? kap_str_trim(kap_buf_str(to)) : KAP_STR("");
}

/* Returns the text before the first separator, and advances *rest past the separator. */
static struct kap_str take_field(struct kap_str *rest, char separator)
{
    const char *end = memchr(rest->p, separator, rest->n);
    const struct kap_str field = kap_strn(rest->p, end ? (size_t)(end - rest->p) : rest->n);
    *rest = end ? kap_strn(end + 1, rest->n - field.n - 1) : KAP_STR("");
    return field;
}

/* Returns whether a comma-separated list of controllers includes `c`. */
static bool lists_controller(struct kap_str controllers, const struct controller *c)
{
    while (controllers.n > 0)
        if (kap_str_is(take_field(&controllers, ','), c->name))
            return true;
    return false;
}

/* Returns the CPU quota of one group in whole processors, or UINT64_MAX if it has none. A group without a quota has
 * "max" in version 2, and -1 in version 1. */
static uint64_t read_group_processors(const char *folder, bool is_v2)
{
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    int64_t quota_us, period_us;
    struct kap_str text = read_file(folder, is_v2 ? "cpu.max" : "cpu.cfs_quota_us", &file);
    if (!kap_str_to_i64(take_field(&text, ' '), &quota_us) || quota_us <= 0)
        return UINT64_MAX;
    if (!kap_str_to_i64(is_v2 ? text : read_file(folder, "cpu.cfs_period_us", &file), &period_us) || period_us <= 0)
        return UINT64_MAX;
    return (uint64_t)(quota_us - 1) / (uint64_t)period_us + 1;
}

/* Returns the positive number in a file, or UINT64_MAX if the file has anything else, such as "max". */
static uint64_t read_bytes(const char *folder, const char *name)
{
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    int64_t bytes;
    return kap_str_to_i64(read_file(folder, name, &file), &bytes) && bytes > 0 ? (uint64_t)bytes : UINT64_MAX;
}

static uint64_t read_group_memory(const char *folder, bool is_v2)
{
    if (!is_v2)
        return read_bytes(folder, "memory.limit_in_bytes");
    const uint64_t killed = read_bytes(folder, "memory.max"), throttled = read_bytes(folder, "memory.high");
    return KAP_MIN(killed, throttled);
}

/* Returns the path of the process's group for a controller, or "" if there is none. `groups` is the text of
 * /proc/PID/cgroup. Its lines are ID:CONTROLLERS:PATH, and the line of version 2 has no controllers. */
static struct kap_str find_group(struct kap_str groups, bool is_v2, const struct controller *c)
{
    while (groups.n > 0) {
        struct kap_str line = take_field(&groups, '\n');
        (void)take_field(&line, ':');
        const struct kap_str controllers = take_field(&line, ':');
        if (is_v2 ? controllers.n == 0 : lists_controller(controllers, c))
            return line;
    }
    return KAP_STR("");
}

/* Appends a path from `mountinfo` to `out`, ending it with a slash. Decodes the octal escapes (\ooo) of white space and
 * backslashes. */
static void decode_folder(struct kap_str path, struct kap_buf *out)
{
    for (size_t i = 0; i < path.n;) {
        const char *at = path.p + i;
        const bool is_escape = *at == '\\' && i + 3 < path.n;
        kap_buf_addc(out, (char)(is_escape ? (at[1] & 3) << 6 | (at[2] & 7) << 3 | (at[3] & 7) : *at));
        i += is_escape ? 4 : 1;
    }
    if (!kap_str_has_suffix(path, KAP_STR("/")))
        kap_buf_addc(out, '/');
}

/* A mounted cgroup file system. The paths still have the escapes of `mountinfo`. */
struct mount {
    /* Path of the group that is visible at the mount point. */
    struct kap_str root;
    /* The mount point. */
    struct kap_str point;
    bool is_v2;
};

/* Parses a line of `mountinfo`, which is "ID PARENT DEVICE ROOT POINT OPTIONS... - TYPE SOURCE OPTIONS". Returns false
 * unless it is a cgroup mount that can have limits of the controller. */
static bool parse_mount(struct kap_str line, const struct controller *c, struct mount *ret)
{
    for (int i = 0; i < 3; i++)
        (void)take_field(&line, ' ');
    ret->root = take_field(&line, ' ');
    ret->point = take_field(&line, ' ');
    while (line.n > 0 && !kap_str_is(take_field(&line, ' '), "-"))
        continue;
    const struct kap_str type = take_field(&line, ' ');
    (void)take_field(&line, ' ');
    ret->is_v2 = kap_str_is(type, "cgroup2");
    return ret->is_v2 || (kap_str_is(type, "cgroup") && lists_controller(line, c));
}

/* Returns the smallest limit of the groups from the mount point down to `group`, or UINT64_MAX if the mount does not
 * show that group. The path of a group outside the process's cgroup namespace begins with "/..". */
static uint64_t read_mount_quota(const struct mount *m, struct kap_str group, const struct controller *c)
{
    KAP_AUTO_BUF struct kap_buf root = { 0 };
    KAP_AUTO_BUF struct kap_buf folder = { 0 };
    KAP_AUTO_FREE char *path = kap_asprintf("%.*s/", KAP_STR_ARG(group));
    decode_folder(m->root, &root);
    decode_folder(m->point, &folder);
    if (group.n == 0 || !kap_str_has_prefix(kap_str(path), kap_buf_str(&root)) || strstr(path + root.n - 1, "/../"))
        return UINT64_MAX;
    uint64_t least = c->read_quota(folder.p, m->is_v2);
    for (struct kap_str below = kap_str(path + root.n); below.n > 0;) {
        kap_buf_add(&folder, take_field(&below, '/'));
        kap_buf_addc(&folder, '/');
        const uint64_t quota = c->read_quota(folder.p, m->is_v2);
        least = KAP_MIN(least, quota);
    }
    return least;
}

/* Returns the smallest limit of a controller over all mounts, or UINT64_MAX if there is none. */
static uint64_t read_least_quota(const char *process, const struct controller *c)
{
    KAP_AUTO_BUF struct kap_buf groups_file = { 0 };
    KAP_AUTO_BUF struct kap_buf mounts_file = { 0 };
    const struct kap_str groups = read_file(process, "cgroup", &groups_file);
    uint64_t least = UINT64_MAX;
    for (struct kap_str mounts = read_file(process, "mountinfo", &mounts_file); mounts.n > 0;) {
        struct mount m;
        if (!parse_mount(take_field(&mounts, '\n'), c, &m))
            continue;
        const uint64_t quota = read_mount_quota(&m, find_group(groups, m.is_v2, c), c);
        least = KAP_MIN(least, quota);
    }
    return least;
}

unsigned kap_read_processor_quota(const char *process)
{
    const uint64_t quota = read_least_quota(process, &(struct controller){ "cpu", read_group_processors });
    return (unsigned)KAP_MIN(quota, UINT_MAX);
}

uint64_t kap_read_memory_quota(const char *process)
{
    return read_least_quota(process, &(struct controller){ "memory", read_group_memory });
}
