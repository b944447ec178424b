/* A clock that is set makes nothing older, over restarts of the server and of the system. */
#include "test.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/steady_clock.h"

#include <stdio.h>
#include <unistd.h>

static char folder[TEMP_PATH_BYTES];
static int64_t wall, mono;

static int64_t wall_ns(void *ctx)
{
    return wall;
}

static int64_t mono_ns(void *ctx)
{
    return mono;
}

static const struct kap_clock fake_clock = { wall_ns, mono_ns, NULL };

static void pass(int64_t ns)
{
    wall += ns;
    mono += ns;
}

/* The system is started again: its monotonic clock begins anew. */
static void restart_system(void)
{
    KAP_AUTO_FREE char *command = kap_asprintf("sed -i 's/^1 [^ ]*/1 another-boot/' %s/clock", folder);
    assert_int_equal(system(command), 0);
    mono = KAP_S;
}

TEST(goes_on_evenly)
{
    wall = 1000 * KAP_HOUR;
    mono = KAP_HOUR;
    assert_non_null(mkdtemp(TEMP_PATH(folder, "kap-steady-XXXXXX")));
    struct kap_steady s = kap_steady_open(folder, &fake_clock);
    assert_int_equal(kap_steady_now(&s), wall); /* as earlier versions dated what is there */
    assert_true(kap_steady_save(&s, folder));
    const int64_t came = kap_steady_now(&s);

    wall += 240 * KAP_HOUR; /* the clock is set */
    pass(KAP_MINUTE);
    assert_int_equal(kap_steady_now(&s) - came, KAP_MINUTE);
    assert_int_equal(kap_steady_wall(&s, came), wall - KAP_MINUTE);

    pass(KAP_MINUTE); /* while the server is down */
    wall -= 500 * KAP_HOUR;
    s = kap_steady_open(folder, &fake_clock);
    assert_int_equal(kap_steady_now(&s) - came, 2 * KAP_MINUTE);

    assert_true(kap_steady_save(&s, folder));
    pass(KAP_HOUR);
    restart_system();
    s = kap_steady_open(folder, &fake_clock);
    assert_int_equal(kap_steady_now(&s) - came, 2 * KAP_MINUTE + KAP_HOUR);

    assert_true(kap_steady_save(&s, folder));
    wall = KAP_HOUR; /* a machine that does not know the time at its start */
    restart_system();
    s = kap_steady_open(folder, &fake_clock);
    assert_int_equal(kap_steady_now(&s) - came, 2 * KAP_MINUTE + KAP_HOUR);
}

TEST(a_damaged_note_is_none)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/clock", folder);
    FILE *f = fopen(path, "we");
    fputs("1 half", f);
    fclose(f);
    const struct kap_steady s = kap_steady_open(folder, &fake_clock);
    assert_int_equal(kap_steady_now(&s), wall);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(folder), 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
