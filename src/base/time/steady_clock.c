/* Implements base/time/steady_clock.h: a clock that counts from 1970 but never jumps, and an age limit for records that
 * resists jumps of the wall clock. Both keep their time as an offset from the monotonic clock. */
#include "base/time/steady_clock.h"

#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/str.h"
#include "base/time/duration.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

/* The contents of the file FOLDER/clock: the boot ID, and simultaneous readings of the monotonic, steady and wall
 * clocks. */
struct saved_clocks {
    char boot[KAP_BOOT_ID];
    int64_t mono_ns, steady_ns, wall_ns;
};

/* Returns the path of the clock file in a folder, which the caller frees. */
static char *make_clock_path(const char *folder)
{
    return kap_asprintf("%s/clock", folder);
}

/* Reads the folder's clock file. Returns false if it is missing, is damaged or has an unknown version. */
static bool read_saved_clocks(const char *folder, struct saved_clocks *ret)
{
    enum { BOOT, MONO, STEADY, WALL, PARTS };
    KAP_AUTO_FREE char *path = make_clock_path(folder);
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
           kap_str_to_i64(kap_str(parts[1 + STEADY]), &ret->steady_ns) &&
           kap_str_to_i64(kap_str(parts[1 + WALL]), &ret->wall_ns);
}

/* Reads the ID that the kernel generates at each boot. Stores "-" if it is not available. */
static void read_boot_id(char ret[KAP_BOOT_ID])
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
    struct saved_clocks saved;
    int64_t now_ns = wall_ns;
    read_boot_id(s.boot);
    if (folder && read_saved_clocks(folder, &saved)) {
        const bool is_same_boot = strcmp(s.boot, "-") != 0 && strcmp(s.boot, saved.boot) == 0 &&
                                  mono_ns >= saved.mono_ns;
        now_ns = saved.steady_ns + (is_same_boot ? mono_ns - saved.mono_ns : KAP_MAX(wall_ns - saved.wall_ns, 0));
    }
    s.ahead_ns = now_ns - mono_ns;
    return s;
}

bool kap_steady_save(const struct kap_steady *s, const char *folder)
{
    KAP_AUTO_FREE char *path = make_clock_path(folder);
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

/* --- Age limit for records with wall-clock times --- */

/* Returns how long the wall clock must stay ahead before it is trusted. */
static int64_t trust_delay_ns(const struct kap_retention *r)
{
    return KAP_MIN(r->age_ns, 24 * KAP_HOUR);
}

struct kap_retention kap_retention_begin(const struct kap_clock *system, int64_t age_ns)
{
    const int64_t mono_ns = kap_clock_mono(system);
    return (struct kap_retention){ system, age_ns, kap_clock_wall(system) - mono_ns, mono_ns };
}

void kap_retention_note_record(struct kap_retention *r, int64_t time_ns)
{
    if (time_ns <= 0 || time_ns > kap_clock_wall(r->system) - trust_delay_ns(r))
        return;
    if (!r->is_from_record || time_ns - r->trusted_at_ns > r->ahead_ns)
        r->ahead_ns = time_ns - r->trusted_at_ns;
    r->is_from_record = true;
}

int64_t kap_retention_find_limit(struct kap_retention *r)
{
    if (!r->age_ns)
        return INT64_MIN;
    const int64_t mono_ns = kap_clock_mono(r->system), ahead_ns = kap_clock_wall(r->system) - mono_ns;
    if (ahead_ns < r->ahead_ns + KAP_S || mono_ns - r->trusted_at_ns >= trust_delay_ns(r)) {
        r->ahead_ns = ahead_ns;
        r->trusted_at_ns = mono_ns;
    }
    return mono_ns + r->ahead_ns - r->age_ns;
}
