/* A sync that fails. This program's fdatasync() takes the place of the C library's. */
#include "test.h"
#include "base/system/files.h"
#include "base/logging/log.h"
#include "base/daemon/problems.h"
#include "storage/sync.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static int failures;
static bool is_durable;

/* As in Linux, a failure leaves the file clean. The time of its last change tells whether it was written since. */
int fdatasync(int fildes)
{
    struct stat st;
    if (failures > 0) {
        failures--;
        assert_int_equal(futimens(fildes, (const struct timespec[2]){ { 0 }, { 0 } }), 0);
        errno = EIO;
        return -1;
    }
    is_durable = fstat(fildes, &st) == 0 && st.st_mtime != 0;
    return 0;
}

TEST(a_file_is_written_again_until_a_sync_succeeds)
{
    kap_log_set_level(KAP_LOG_OFF);
    for (int n = 0; n < 6; n++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        const int fd = memfd_create("log", 0);
        assert_true(kap_write_at(fd, 3 << 20, KAP_STR("the end")));
        failures = n;
        is_durable = false;
        for (int i = 0; i < n / 2; i++)
            assert_false(kap_sync_log_file(fd, "log", NULL));
        assert_true(kap_sync_log_file(fd, "log", NULL));
        assert_true(is_durable);
        assert_int_equal(kap_problem_is_open(KAP_PROBLEM_SYNC_FAILED, KAP_STR("")), n > 0);
        assert_true(kap_read_at(fd, 3 << 20, 100, &text));
        assert_true(kap_str_is(kap_buf_str(&text), "the end"));
        close(fd);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
