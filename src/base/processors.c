/* The file `cgroup` of a process names its control groups, and `mountinfo` says where their folders are. */
#include "base/processors.h"

#include "base/mem.h"
#include "base/text.h"

#include <limits.h>
#include <sched.h>
#include <unistd.h>

enum { FILE_BYTES = 64 << 20, KERNEL_PROCESSORS_MAX = 8192 };

/* Returns the text, which `to` owns; "" if the file cannot be read. */
static struct kap_str read_file(const char *folder, const char *name, struct kap_buf *to)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, name);
    struct kap_error err;
    kap_buf_reset(to);
    return kap_data_read_file(path, FILE_BYTES, to, &err) == KAP_OK ? kap_str_trim(kap_buf_str(to)) : KAP_STR("");
}

static struct kap_str take_field(struct kap_str *rest, char separator)
{
    const char *end = memchr(rest->p, separator, rest->n);
    const struct kap_str field = kap_strn(rest->p, end ? (size_t)(end - rest->p) : rest->n);
    *rest = end ? kap_strn(end + 1, rest->n - field.n - 1) : KAP_STR("");
    return field;
}

static bool lists_cpu(struct kap_str controllers)
{
    while (controllers.n > 0)
        if (kap_str_is(take_field(&controllers, ','), "cpu"))
            return true;
    return false;
}

/* A group without a quota has "max" in version 2, and -1 in version 1. */
static unsigned read_group_quota(const char *folder, bool is_v2)
{
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    int64_t quota_us, period_us;
    struct kap_str text = read_file(folder, is_v2 ? "cpu.max" : "cpu.cfs_quota_us", &file);
    if (!kap_str_to_i64(take_field(&text, ' '), &quota_us) || quota_us <= 0)
        return UINT_MAX;
    if (!kap_str_to_i64(is_v2 ? text : read_file(folder, "cpu.cfs_period_us", &file), &period_us) || period_us <= 0)
        return UINT_MAX;
    return (unsigned)KAP_MIN((quota_us - 1) / period_us + 1, (int64_t)UINT_MAX);
}

/* Lines are ID:CONTROLLERS:PATH, and that of version 2 has no controllers. Returns the path; "": there is none. */
static struct kap_str find_group(struct kap_str groups, bool is_v2)
{
    while (groups.n > 0) {
        struct kap_str line = take_field(&groups, '\n');
        (void)take_field(&line, ':');
        const struct kap_str controllers = take_field(&line, ':');
        if (is_v2 ? controllers.n == 0 : lists_cpu(controllers))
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
static bool parse_mount(struct kap_str line, struct mount *ret)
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
    return ret->is_v2 || (kap_str_is(type, "cgroup") && lists_cpu(line));
}

/* Reads the groups from the mount point down to `group`. The path of a group outside the namespace begins with "/..". */
static unsigned read_mount_quota(const struct mount *m, struct kap_str group)
{
    KAP_AUTO_BUF struct kap_buf root = { 0 };
    KAP_AUTO_BUF struct kap_buf folder = { 0 };
    KAP_AUTO_FREE char *path = kap_asprintf("%.*s/", KAP_STR_ARG(group));
    decode_folder(m->root, &root);
    decode_folder(m->point, &folder);
    if (group.n == 0 || !kap_str_has_prefix(kap_str(path), kap_buf_str(&root)) || strstr(path + root.n - 1, "/../"))
        return UINT_MAX;
    unsigned least = read_group_quota(folder.p, m->is_v2);
    for (struct kap_str below = kap_str(path + root.n); below.n > 0;) {
        kap_buf_add(&folder, take_field(&below, '/'));
        kap_buf_addc(&folder, '/');
        const unsigned quota = read_group_quota(folder.p, m->is_v2);
        least = KAP_MIN(least, quota);
    }
    return least;
}

unsigned kap_read_processor_quota(const char *process)
{
    KAP_AUTO_BUF struct kap_buf groups_file = { 0 };
    KAP_AUTO_BUF struct kap_buf mounts_file = { 0 };
    const struct kap_str groups = read_file(process, "cgroup", &groups_file);
    unsigned least = UINT_MAX;
    for (struct kap_str mounts = read_file(process, "mountinfo", &mounts_file); mounts.n > 0;) {
        struct mount m;
        if (!parse_mount(take_field(&mounts, '\n'), &m))
            continue;
        const unsigned quota = read_mount_quota(&m, find_group(groups, m.is_v2));
        least = KAP_MIN(least, quota);
    }
    return least;
}

unsigned kap_count_processors(void)
{
    cpu_set_t set[KERNEL_PROCESSORS_MAX / CPU_SETSIZE];
    const long allowed = sched_getaffinity(0, sizeof set, set) == 0 ? CPU_COUNT_S(sizeof set, set)
                                                                    : sysconf(_SC_NPROCESSORS_ONLN);
    const unsigned quota = kap_read_processor_quota("/proc/self");
    return allowed < 1 ? 1 : KAP_MIN((unsigned)allowed, quota);
}
