#include "tasks/offline/replay/zip.h"
#include "storage/dir.h"
#include "test.h"

#include <sys/stat.h>
#include <zip.h>

#define BATCH "{\"name\":\"m\",\"points\":[{\"fields\":{\"v\":1},\"time\":\"1970-01-01T00:00:01Z\"}]}\n"

/* As release 0.2.0 wrote BATCH and an empty member: checksums and sizes follow the data, and the dates are zero. */
static const char earlier[] =
    "\x50\x4b\x03\x04\x14\x00\x08\x00\x08\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00"
    "\x00\x00\x30\xab\x56\xca\x4b\xcc\x4d\x55\xb2\x52\xca\x55\xd2\x51\x2a\xc8\xcf\xcc\x2b\x29\x56\xb2\x8a\xae\x56\x4a"
    "\xcb\x4c\xcd\x49\x01\x32\xab\x95\xca\x94\xac\x0c\x6b\x75\x94\x4a\x32\xc1\xca\x0c\x2d\xcd\x0d\x74\x0d\x0c\x81\x28"
    "\xc4\xc0\xc0\x0a\x84\x0c\xa3\x94\x6a\x63\x6b\xb9\x00\x50\x4b\x07\x08\x92\x93\x51\x42\x42\x00\x00\x00\x49\x00\x00"
    "\x00\x50\x4b\x03\x04\x14\x00\x08\x00\x08\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01"
    "\x00\x00\x00\x31\x03\x00\x50\x4b\x07\x08\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x50\x4b\x01\x02\x14\x00"
    "\x14\x00\x08\x00\x08\x00\x00\x00\x00\x00\x92\x93\x51\x42\x42\x00\x00\x00\x49\x00\x00\x00\x01\x00\x00\x00\x00\x00"
    "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x30\x50\x4b\x01\x02\x14\x00\x14\x00\x08\x00\x08\x00\x00\x00\x00"
    "\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x71"
    "\x00\x00\x00\x31\x50\x4b\x05\x06\x00\x00\x00\x00\x02\x00\x02\x00\x5e\x00\x00\x00\xa2\x00\x00\x00\x00\x00";
enum { DATA_AT = 31, ENTRY_AT = 162, METHOD_AT = ENTRY_AT + 10, SUM_AT = ENTRY_AT + 16, SIZE_AT = ENTRY_AT + 24 };

static char path[TEMP_PATH_BYTES];

static int set_up(void **state)
{
    const int failed = make_test_dir(state);
    snprintf(path, sizeof path, "%s/a.brpl", test_dir);
    return failed;
}

/* Each member is followed by '|'. */
static enum kap_status read_archive(struct kap_buf *ret, struct kap_error *err)
{
    struct kap_zip *z;
    enum kap_status st = KAP_OK;
    kap_buf_reset(ret);
    KAP_TRY(kap_zip_open(path, &z, err));
    for (size_t i = 0; i < kap_zip_count(z) && st == KAP_OK; i++) {
        struct kap_zip_stream *s = NULL;
        char piece[4096];
        size_t got;
        st = kap_zip_stream_open(z, i, &s, err);
        while (st == KAP_OK && (st = kap_zip_read(s, piece, sizeof piece, &got, err)) == KAP_OK && got)
            kap_buf_addn(ret, piece, got);
        kap_buf_addc(ret, '|');
        kap_zip_stream_close(s);
    }
    kap_zip_close(z);
    return st;
}

static void write_bytes(const char *bytes, size_t n)
{
    FILE *f = fopen(path, "wb");
    assert_int_equal(fwrite(bytes, 1, n, f), n);
    fclose(f);
}

static void write_changed(size_t at, char c)
{
    char bytes[sizeof earlier];
    memcpy(bytes, earlier, sizeof bytes);
    bytes[at] = c;
    write_bytes(bytes, sizeof bytes - 1);
}

static size_t count_files(void)
{
    size_t n = 0;
    DIR *dir = opendir(test_dir);
    for (const struct dirent *e; (e = readdir(dir));)
        n += e->d_name[0] != '.';
    closedir(dir);
    return n;
}

static void add_noise(struct kap_buf *to, size_t n)
{
    for (uint64_t x = n; n > 0; n--)
        kap_buf_addc(to, (char)((x = x * UINT64_C(6364136223846793005) + 1) >> 56));
}

TEST_WITH(an_archive_of_an_earlier_release_is_read, set_up, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    write_bytes(earlier, sizeof earlier - 1);
    OK(read_archive(&text, &err), &err);
    STR_EQ(kap_buf_str(&text), BATCH "||");
}

TEST_WITH(large_and_empty_members_come_back_from_one_private_file, set_up, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf want = { 0 };
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    const size_t sizes[] = { 300000, 0, 70000, 0 };
    struct kap_zip_writer *z;
    struct kap_error err;
    struct stat st;
    OK(kap_zip_create(path, &z, &err), &err);
    for (size_t i = 0; i < KAP_COUNT(sizes); i++) {
        OK(kap_zip_begin_member(z, (char[]){ (char)('0' + i), 0 }, &err), &err);
        add_noise(&want, sizes[i]);
        OK(kap_zip_write(z, kap_strn(want.p + want.n - sizes[i], sizes[i]), &err), &err);
        kap_buf_addc(&want, '|');
    }
    OK(kap_zip_finish(z, &err), &err);
    OK(read_archive(&got, &err), &err);
    assert_true(kap_str_eq(kap_buf_str(&got), kap_buf_str(&want)));
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    assert_int_equal(count_files(), 1);
}

TEST_WITH(an_archive_may_have_no_members, set_up, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_zip_writer *z;
    struct kap_error err;
    OK(kap_zip_create(path, &z, &err), &err);
    OK(kap_zip_finish(z, &err), &err);
    OK(read_archive(&text, &err), &err);
    assert_int_equal(text.n, 0);
}

TEST_WITH(an_archive_that_is_cut_short_is_refused, set_up, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    assert_int_equal(read_archive(&text, &err), KAP_EIO);
    for (size_t n = 0; n < sizeof earlier - 1; n++) {
        write_bytes(earlier, n);
        assert_int_equal(read_archive(&text, &err), KAP_EINVAL);
        assert_non_null(strstr(err.msg, "a.brpl is no valid zip file: "));
    }
}

TEST_WITH(wrong_data_checksums_and_sizes_are_refused, set_up, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const size_t places[] = { DATA_AT, DATA_AT + 20, SUM_AT, SIZE_AT, SIZE_AT + 3 };
    struct kap_error err;
    for (size_t i = 0; i < KAP_COUNT(places); i++) {
        write_changed(places[i], (char)(earlier[places[i]] ^ 0x48));
        assert_int_equal(read_archive(&text, &err), KAP_EINVAL);
    }
    write_changed(METHOD_AT, ZIP_CM_BZIP2);
    assert_int_equal(read_archive(&text, &err), KAP_EINVAL);
    assert_non_null(strstr(err.msg, "a member is packed by the unknown method 12"));
}

TEST_WITH(the_number_of_members_is_limited, set_up, drop_test_dir)
{
    struct kap_zip_writer *w;
    struct kap_zip *z;
    struct kap_error err;
    char name[16];
    OK(kap_zip_create(path, &w, &err), &err);
    for (unsigned i = 0; i < UINT16_MAX; i++) {
        snprintf(name, sizeof name, "%u", i);
        OK(kap_zip_begin_member(w, name, &err), &err);
    }
    assert_int_equal(kap_zip_begin_member(w, "more", &err), KAP_ELIMIT);
    OK(kap_zip_finish(w, &err), &err);
    OK(kap_zip_open(path, &z, &err), &err);
    assert_int_equal(kap_zip_count(z), UINT16_MAX);
    kap_zip_close(z);
    zip_t *archive = zip_open(path, 0, NULL);
    assert_int_equal(zip_file_add(archive, "more", zip_source_buffer(archive, "", 0, 0), 0), UINT16_MAX);
    assert_int_equal(zip_close(archive), 0);
    assert_int_equal(kap_zip_open(path, &z, &err), KAP_ELIMIT);
}

/* The disk is full while the data arrive, or only when the headers are added. */
TEST_WITH(a_full_disk_is_an_error_and_leaves_no_second_file, set_up, drop_test_dir)
{
    KAP_AUTO_BUF struct kap_buf data = { 0 };
    add_noise(&data, 100000);
    for (rlim_t room = 50050; room <= 100100; room += 50050) {
        struct kap_zip_writer *z;
        struct kap_error err;
        OK(kap_zip_create(path, &z, &err), &err);
        OK(kap_zip_begin_member(z, "0", &err), &err);
        limit_files(room);
        const enum kap_status written = kap_zip_write(z, kap_buf_str(&data), &err), ended = kap_zip_finish(z, &err);
        limit_files(RLIM_INFINITY);
        assert_int_equal(written, room < data.n ? KAP_EIO : KAP_OK);
        assert_int_equal(ended, KAP_EIO);
        assert_int_equal(count_files(), 1);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
