/* The file `cgroup` of a process names its control groups, and `mountinfo` says where their folders are. */
#include "base/cgroup.h"

#include "base/mem.h"
#include "base/text.h"

#include <limits.h>

enum { FILE_MAX_BYTES = 64 << 20 };

struct controller {
    const char *name;
    uint64_t (*read_quota)(const char *folder, bool is_v2); /* of one group; UINT64_MAX: it has none */
};

/* Returns the text, which `to` owns; "" if the file cannot be read. */
static struct kap_str read_file(const char *folder, const char *name, struct kap_buf *to)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, name);
    struct kap_error err;
    kap_buf_reset(to);
    return kap_data_read_file(path, FILE_MAX_BYTES, to, &err) == KAP_OK ? kap_str_trim(kap_buf_str(to)) : KAP_STR("");
}

static struct kap_str take_field(struct kap_str *rest, char separator)
{
    const char *end = memchr(rest->p, separator, rest->n);
    const struct kap_str field = kap_strn(rest->p, end ? (size_t)(end - rest->p) : rest->n);
    *rest = end ? kap_strn(end + 1, rest->n - field.n - 1) : KAP_STR("");
    return field;
}

static bool lists_controller(struct kap_str controllers, const struct controller *c)
{
    while (controllers.n > 0)
        if (kap_str_is(take_field(&controllers, ','), c->name))
            return true;
    return false;
}

/* A group without a quota has "max" in version 2, and -1 in version 1. */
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

/* Lines are ID:CONTROLLERS:PATH, and that of version 2 has no controllers. Returns the path; "": there is none. */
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

/* `mountinfo` has white space and backslashes as \ooo. The result ends with a slash. */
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

struct mount {
    struct kap_str root; /* the group that is visible at the mount point */
    struct kap_str point;
    bool is_v2;
};

/* A line is ID PARENT DEVICE ROOT POINT OPTIONS.. - TYPE SOURCE OPTIONS. False: the mount has no quotas. */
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

/* Reads the groups from the mount point down to `group`. The path of a group outside the namespace begins with "/..". */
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
