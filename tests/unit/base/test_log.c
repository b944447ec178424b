/* Lines that may come with every event: written ten times in a second, and counted. */
#include "test.h"

#include "base/logging/log.h"
#include "base/logging/log_fatal.h"
#include "base/logging/log_output.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

static void take_line(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                      const struct kap_kv *kvs, struct kap_str line)
{
    kap_buf_add(ctx, line);
}

static int lines_of(const struct kap_buf *b)
{
    int n = 0;
    for (const char *p = b->p; b->n && (p = strchr(p, '\n')); p++)
        n++;
    return n;
}

static void report(struct kap_log_limit *limit, int n)
{
    for (int i = 0; i < n; i++)
        kap_log_limited(limit, KAP_LOG_ERROR, "alert", "lost", kap_kv_i("i", i));
}

TEST(a_storm_is_a_few_lines)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_log_limit one = { 0 }, other = { 0 };
    struct kap_error err;
    assert_int_equal(kap_log_open("/dev/null", &err), KAP_OK);
    const int handle = kap_log_subscribe(take_line, &text);
    report(&one, 1000);
    assert_int_equal(lines_of(&text), KAP_LOG_BURST);
    report(&other, 1); /* has a limit of its own */
    assert_int_equal(lines_of(&text), KAP_LOG_BURST + 1);
    assert_null(strstr(text.p, "not_logged"));
    one.since_ns -= KAP_S;
    report(&one, 1);
    assert_non_null(strstr(text.p, " i=0 not_logged=990\n"));
    kap_log_unsubscribe(handle);
}

TEST(a_field_that_is_too_long_is_omitted_and_the_line_is_ended)
{
    static char value[70000];
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    memset(value, 'x', sizeof value);
    const struct kap_kv fields[] = { kap_kv_i("i", 1),
                                     { .key = "long", .kind = KAP_KV_STR, .s = kap_strn(value, sizeof value) },
                                     { 0 } };
    const int handle = kap_log_subscribe(take_line, &text);
    kap_log_write(KAP_LOG_DEBUG, "test", "point", fields);
    kap_log_unsubscribe(handle);
    assert_string_equal(strstr(text.p, " msg="), " msg=point service=test i=1\n");
}

TEST(a_second_after_the_other)
{
    struct kap_log_limit limit = { 0 };
    int64_t missed;
    for (int64_t now = 5 * KAP_S; now < 10 * KAP_S; now += KAP_S)
        for (int i = 0; i < 12; i++) {
            assert_int_equal(kap_log_limit_allows(&limit, now + i, &missed), i < KAP_LOG_BURST);
            assert_int_equal(missed, i == 0 && now > 5 * KAP_S ? 2 : 0);
        }
}

TEST(a_missing_folder_is_made)
{
    char top[TEMP_PATH_BYTES];
    struct kap_error err;
    assert_non_null(mkdtemp(TEMP_PATH(top, "kap-log-XXXXXX")));
    KAP_AUTO_FREE char *below = kap_asprintf("%s/var", top), *folder = kap_asprintf("%s/log", below),
                       *path = kap_asprintf("%s/kapacitor.log", folder);
    OK(kap_log_open(path, &err), &err);
    OK(kap_log_open("STDERR", &err), &err);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(folder), 0);
    assert_int_equal(rmdir(below), 0);
    assert_int_equal(rmdir(top), 0);
}

TEST(a_named_pipe_without_a_reader_opens_at_once_and_keeps_its_lines)
{
    char folder[TEMP_PATH_BYTES], text[200] = "";
    struct kap_error err;
    assert_non_null(mkdtemp(TEMP_PATH(folder, "kap-log-XXXXXX")));
    KAP_AUTO_FREE char *path = kap_asprintf("%s/pipe", folder);
    assert_int_equal(mkfifo(path, 0600), 0);
    OK(kap_log_open(path, &err), &err);
    kap_log(KAP_LOG_ERROR, "test", "early");
    const int reader = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    OK(kap_log_open("STDERR", &err), &err);
    assert_true(read(reader, text, sizeof text - 1) > 0);
    assert_non_null(strstr(text, "early"));
    close(reader);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(folder), 0);
}

/* Three lines into an open file. */
static void log_to(int fd, const char *path, char *ret, size_t size)
{
    struct kap_error err;
    assert_int_equal(ftruncate(fd, 0), 0);
    OK(kap_log_open(path, &err), &err);
    kap_log(KAP_LOG_INFO, "test", "begins");
    kap_log(KAP_LOG_WARN, "test", "slow");
    kap_log(KAP_LOG_ERROR, "test", "broken");
    OK(kap_log_open("STDERR", &err), &err);
    const ssize_t n = pread(fd, ret, size - 1, 0);
    assert_true(n > 0);
    ret[n] = '\0';
}

/* `journalctl -p err` finds errors. Elsewhere lines begin with their time. */
TEST(the_journal_gets_priorities)
{
    char path[TEMP_PATH_BYTES], text[1000];
    struct stat st;
    const int fd = mkstemp(TEMP_PATH(path, "kap-log-XXXXXX"));
    assert_int_equal(fstat(fd, &st), 0);
    KAP_AUTO_FREE char *journal = kap_asprintf("%llu:%llu", (unsigned long long)st.st_dev,
                                               (unsigned long long)st.st_ino);
    setenv("JOURNAL_STREAM", journal, 1);
    log_to(fd, path, text, sizeof text);
    assert_memory_equal(text, "<6>ts=", 6);
    assert_non_null(strstr(text, "\n<4>ts="));
    assert_non_null(strstr(text, "\n<3>ts="));
    setenv("JOURNAL_STREAM", "1:1", 1);
    log_to(fd, path, text, sizeof text);
    assert_memory_equal(text, "ts=", 3);
    assert_null(strchr(text, '<'));
    unsetenv("JOURNAL_STREAM");
    unlink(path);
    close(fd);
}

TEST(lines_may_be_json)
{
    char path[TEMP_PATH_BYTES], text[1000];
    struct kap_error err;
    const int fd = mkstemp(TEMP_PATH(path, "kap-log-XXXXXX"));
    OK(kap_log_open(path, &err), &err);
    kap_log_set_json(true);
    kap_log(KAP_LOG_WARN, "test", "a \"b\"", kap_kv_s("text", "x\ny"), kap_kv_i("n", 3), kap_kv_f("f", 0.5),
            kap_kv_d("took", 90 * KAP_S));
    kap_log_set_json(false);
    OK(kap_log_open("STDERR", &err), &err);
    const ssize_t n = pread(fd, text, sizeof text - 1, 0);
    assert_true(n > 0);
    text[n] = '\0';
    assert_memory_equal(text, "{\"ts\":\"", 7);
    assert_non_null(
        strstr(text, "\",\"lvl\":\"warn\",\"msg\":\"a \\\"b\\\"\",\"service\":\"test\",\"text\":\"x\\ny\",\"n\":3,"
                     "\"f\":0.5,\"took\":\"1m30s\"}\n"));
    unlink(path);
    close(fd);
}

static void read_available(int fd, struct kap_buf *out)
{
    char chunk[4096];
    fcntl(fd, F_SETFL, O_NONBLOCK);
    for (ssize_t n; (n = read(fd, chunk, sizeof chunk)) > 0;)
        kap_buf_addn(out, chunk, (size_t)n);
}

static int count_texts(const struct kap_buf *b, const char *text)
{
    int n = 0;
    for (const char *p = b->p; (p = strstr(p, text)); p++)
        n++;
    return n;
}

/* Two megabytes go to stderr before anything is read. */
static void check_stalled_reader(const int fds[2], int line_bytes)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_AUTO_FREE char *value = kap_asprintf("%0*d", line_bytes, 0);
    const int lines = 2000000 / line_bytes, saved = dup(STDERR_FILENO);
    const int64_t before = kap_log_count_dropped();
    dup2(fds[1], STDERR_FILENO);
    (void)kap_log_open("STDERR", NULL);
    for (int i = 1; i < lines; i++)
        kap_log(KAP_LOG_INFO, "test", "line", kap_kv_s("v", value), kap_kv_i("whole", 1));
    kap_log_fatal("of the watchdog", (const char *const[]){ NULL });
    read_available(fds[0], &text);
    kap_log(KAP_LOG_INFO, "test", "again");
    kap_log(KAP_LOG_INFO, "test", "again");
    read_available(fds[0], &text);
    dup2(saved, STDERR_FILENO);
    close(saved);
    close(fds[0]);
    close(fds[1]);

    const int lost = lines - count_texts(&text, " whole=1\n");
    KAP_AUTO_FREE char *notice = kap_asprintf(" not_logged=%d\n", lost);
    assert_in_range(lost, 2, lines - 1);
    assert_int_equal(kap_log_count_dropped() - before, lost);
    assert_int_equal(count_texts(&text, notice), 1);
    assert_int_equal(count_texts(&text, "msg=again"), 2);
    assert_int_equal(count_texts(&text, "ts="), lines_of(&text));
}

TEST(a_stalled_reader_costs_lines_which_are_counted)
{
    for (int i = 0; i < 4; i++) {
        int fds[2];
        assert_int_equal(i % 2 ? pipe(fds) : socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
        check_stalled_reader(fds, i < 2 ? 500 : 10000);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
