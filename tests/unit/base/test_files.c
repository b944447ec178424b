/* What a file that is written takes the place of, and what programs do whose standard output is closed. */
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "test.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static char folder[TEMP_PATH_BYTES];

static char *in_folder(const char *name)
{
    return kap_asprintf("%s/%s", folder, name);
}

TEST(links_stay_and_devices_are_never_replaced)
{
    KAP_AUTO_FREE char *file = in_folder("file"), *link = in_folder("link"), *pipe = in_folder("pipe"),
                       *fresh = in_folder("fresh");
    FILE *f = fopen(file, "we");
    assert_non_null(f);
    fclose(f);
    assert_int_equal(symlink("file", link), 0);
    assert_int_equal(mkfifo(pipe, 0600), 0);
    KAP_AUTO_FREE char *of_file = kap_resolve_file_to_replace(file), *of_link = kap_resolve_file_to_replace(link),
                       *of_fresh = kap_resolve_file_to_replace(fresh);
    assert_string_equal(of_file, file);
    assert_string_equal(of_link, file);
    assert_string_equal(of_fresh, fresh);
    assert_null(kap_resolve_file_to_replace(pipe));
    assert_null(kap_resolve_file_to_replace(folder));
    assert_null(kap_resolve_file_to_replace("/dev/null"));
    unlink(file);
    unlink(link);
    unlink(pipe);
}

static void assert_private_file(const char *path, const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct stat st;
    assert_int_equal(kap_data_read_file(path, 100, &text, NULL), KAP_OK);
    assert_string_equal(text.p, wanted);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
}

TEST(a_file_is_replaced_or_copied_wholly_or_not_at_all)
{
    KAP_AUTO_FREE char *file = in_folder("file"), *beside = in_folder("file.new"), *copy = in_folder("copy");
    assert_int_equal(kap_file_replace(file, KAP_STR("the first contents"), NULL), KAP_OK);
    assert_int_equal(kap_file_replace(file, KAP_STR("second"), NULL), KAP_OK);
    assert_int_equal(mkdir(beside, 0700), 0); /* Nothing was left there, and now nothing can be written there. */
    assert_int_equal(kap_file_replace(file, KAP_STR("third"), NULL), KAP_EIO);
    assert_private_file(file, "second");
    assert_int_equal(kap_file_copy(file, copy, NULL), KAP_OK);
    assert_private_file(copy, "second");
    assert_int_equal(kap_file_copy(beside, copy, NULL), KAP_EIO); /* A folder can be opened, but not read. */
    assert_int_not_equal(access(copy, F_OK), 0);
    rmdir(beside);
    unlink(file);
}

TEST(no_file_is_taken_for_standard_output)
{
    const pid_t child = fork();
    if (child == 0) {
        close(STDIN_FILENO);
        close(STDOUT_FILENO);
        kap_open_standard_streams();
        const int next = open("/dev/null", O_RDONLY | O_CLOEXEC);
        _exit(next > STDERR_FILENO && write(STDOUT_FILENO, "x", 1) == 1 ? 0 : 1);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

int main(void)
{
    if (!mkdtemp(TEMP_PATH(folder, "kap-files-XXXXXX")))
        return 1;
    const int failed = run_all_tests(NULL, NULL);
    (void)rmdir(folder);
    return failed;
}
