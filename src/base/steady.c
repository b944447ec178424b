#include "base/steady.h"

#include "base/files.h"
#include "base/mem.h"
#include "base/str.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

struct moment {
    char boot[KAP_BOOT_ID];
    int64_t mono_ns, date_ns, wall_ns;
};

static char *path_of(const char *folder)
{
    return kap_asprintf("%s/clock", folder);
}

static bool read_moment(const char *folder, struct moment *ret)
{
    enum { BOOT, MONO, DATE, WALL, PARTS };
    KAP_AUTO_FREE char *path = path_of(folder);
    char line[160] = "", *rest = line, *parts[PARTS + 1] = { NULL };
    FILE *f = fopen(path, "re");
    if (!f)
        return false;
    const bool is_read = fgets(line, sizeof line, f) != NULL;
    fclose(f);
    for (size_t i = 0; i < KAP_COUNT(parts); i++)
        parts[i] = strsep(&rest, " \n");
    if (!is_read || !parts[PARTS] || strcmp(parts[0], "1") != 0)
        return false;
    snprintf(ret->boot, sizeof ret->boot, "%s", parts[1 + BOOT]);
    return kap_str_to_i64(kap_str(parts[1 + MONO]), &ret->mono_ns) &&
           kap_str_to_i64(kap_str(parts[1 + DATE]), &ret->date_ns) &&
           kap_str_to_i64(kap_str(parts[1 + WALL]), &ret->wall_ns);
}

static void read_boot(char ret[KAP_BOOT_ID])
{
    FILE *f = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (!f || !fgets(ret, KAP_BOOT_ID, f))
        memcpy(ret, "-", 2);
    if (f)
        fclose(f);
}

struct kap_steady kap_steady_open(const char *folder, const struct kap_clock *system)
{
    const int64_t mono_ns = kap_clock_mono(system), wall_ns = kap_clock_wall(system);
    struct kap_steady s = { .system = system };
    struct moment then;
    int64_t now_ns = wall_ns;
    read_boot(s.boot);
    if (folder && read_moment(folder, &then)) {
        const bool is_same_run = strcmp(s.boot, "-") != 0 && strcmp(s.boot, then.boot) == 0 && mono_ns >= then.mono_ns;
        now_ns = then.date_ns + (is_same_run ? mono_ns - then.mono_ns : KAP_MAX(wall_ns - then.wall_ns, 0));
    }
    s.ahead_ns = now_ns - mono_ns;
    return s;
}

bool kap_steady_keep(const struct kap_steady *s, const char *folder)
{
    KAP_AUTO_FREE char *path = path_of(folder);
    KAP_AUTO_FREE char *line = kap_asprintf("1 %s %" PRId64 " %" PRId64 " %" PRId64 "\n", s->boot,
                                            kap_clock_mono(s->system), kap_steady_now(s), kap_clock_wall(s->system));
    return kap_file_replace(path, kap_str(line), NULL) == KAP_OK;
}

int64_t kap_steady_now(const struct kap_steady *s)
{
    return kap_clock_mono(s->system) + s->ahead_ns;
}

int64_t kap_steady_wall(const struct kap_steady *s, int64_t date_ns)
{
    return date_ns + kap_clock_wall(s->system) - kap_steady_now(s);
}
