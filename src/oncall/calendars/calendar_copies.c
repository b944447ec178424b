/* Reads and writes the stored copies of on-call calendars (calendar_copies.h). A copy is a header line with the hash of
 * the calendar's address, followed by the calendar's text. */
#include "oncall/calendars/calendar_copies.h"

#include "oncall/calendars/calendar.h"
#include "base/system/files.h"
#include "base/memory/mem.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

/* The header line is this prefix, 16 hexadecimal digits and CRLF. */
#define HEADER_PREFIX "X-KAPACITOR-SOURCE:"
enum { HEADER_BYTES = sizeof HEADER_PREFIX - 1 + 16 + 2, CHUNK_BYTES = 65536 };

static enum kap_status read_open_file(int fd, size_t max_bytes, struct kap_buf *out, struct kap_error *err)
{
    struct stat about;
    if (fstat(fd, &about) != 0 || !S_ISREG(about.st_mode))
        return kap_fail(err, KAP_EIO, "it is not a regular file");
    while (out->n <= max_bytes) {
        const ssize_t n = read(fd, kap_buf_reserve(out, CHUNK_BYTES), CHUNK_BYTES);
        if (n == 0)
            return KAP_OK;
        if (n < 0 && errno != EINTR)
            return kap_fail(err, KAP_EIO, "%s", strerror(errno));
        out->n += (size_t)KAP_MAX(n, 0);
    }
    return kap_fail(err, KAP_ELIMIT, "the calendar has more than %d MiB", KAP_CALENDAR_BYTES >> 20);
}

/* Reads a regular file of at most `max_bytes` into `out`. Without O_NONBLOCK, opening a named pipe would wait for a
 * writer, and block a shutdown of the server. */
static enum kap_status read_file(const char *path, size_t max_bytes, struct kap_buf *out, struct kap_error *err)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return kap_fail(err, KAP_EIO, "%s", strerror(errno));
    const enum kap_status status = read_open_file(fd, max_bytes, out, err);
    close(fd);
    return status;
}

enum kap_status kap_calendar_file_read(const char *path, struct kap_buf *out, struct kap_error *err)
{
    return read_file(path, KAP_CALENDAR_BYTES, out, err);
}

static char *make_path(const char *data_dir, struct kap_str schedule)
{
    return kap_asprintf("%s/calendars/%.*s.ics", data_dir, KAP_STR_ARG(schedule));
}

static char *make_header(struct kap_str address)
{
    return kap_asprintf(HEADER_PREFIX "%016" PRIx64 "\r\n", kap_str_hash(address));
}

/* Copies from 0.7.0 and earlier may be UTF-16 or UTF-32 without a byte-order mark, and then begin with an ASCII
 * character. Puts the mark in front of such a text. */
static void add_missing_mark(struct kap_buf *text)
{
    const char *p = text->p;
    if (text->n < 4 || (p[0] && p[1]) || memcmp(p, "\0\0\xfe\xff", 4) == 0)
        return;
    const bool is_big_endian = !p[0], is_utf32 = !p[1] && !p[2];
    struct kap_buf marked = { 0 };
    kap_buf_addn(&marked, !is_big_endian ? "\xff\xfe\0\0" : is_utf32 ? "\0\0\xfe\xff" : "\xfe\xff", is_utf32 ? 4 : 2);
    kap_buf_add(&marked, kap_buf_str(text));
    kap_buf_done(text);
    *text = marked;
}

bool kap_calendar_copy_read(const char *data_dir, struct kap_str schedule, struct kap_str address, struct kap_buf *out)
{
    KAP_AUTO_FREE char *path = make_path(data_dir, schedule);
    KAP_AUTO_FREE char *header = make_header(address);
    if (read_file(path, KAP_CALENDAR_BYTES + HEADER_BYTES, out, NULL) != KAP_OK ||
        !kap_str_has_prefix(kap_buf_str(out), kap_str(header)))
        return false;
    out->n -= HEADER_BYTES;
    memmove(out->p, out->p + HEADER_BYTES, out->n);
    add_missing_mark(out);
    return true;
}

enum kap_status kap_calendar_copy_write(const char *data_dir, struct kap_str schedule, struct kap_str address,
                                        struct kap_str text, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf present = { 0 };
    if (kap_calendar_copy_read(data_dir, schedule, address, &present) && kap_str_eq(kap_buf_str(&present), text))
        return KAP_OK;
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/calendars", data_dir);
    KAP_AUTO_FREE char *path = make_path(data_dir, schedule);
    KAP_AUTO_FREE char *header = make_header(address);
    KAP_TRY(kap_make_folder(folder, 0700, err));
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    kap_buf_adds(&file, header);
    kap_buf_add(&file, text);
    return kap_file_replace(path, kap_buf_str(&file), err);
}

void kap_calendar_copy_remove(const char *data_dir, struct kap_str schedule)
{
    KAP_AUTO_FREE char *path = make_path(data_dir, schedule);
    (void)unlink(path);
}

/* Adds the header line to a copy that an earlier release wrote without it. */
static void add_missing_header(const char *data_dir, struct kap_str schedule, struct kap_str address)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_AUTO_FREE char *path = make_path(data_dir, schedule);
    if (kap_calendar_file_read(path, &text, NULL) == KAP_OK &&
        !kap_str_has_prefix(kap_buf_str(&text), KAP_STR(HEADER_PREFIX)))
        (void)kap_calendar_copy_write(data_dir, schedule, address, kap_buf_str(&text), NULL);
}

void kap_calendar_copies_tidy(const char *data_dir, struct kap_str (*address_of)(void *ctx, struct kap_str schedule),
                              void *ctx)
{
    const struct kap_str extension = KAP_STR(".ics");
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/calendars", data_dir);
    DIR *d = opendir(folder);
    if (!d)
        return;
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        const struct kap_str name = kap_str(e->d_name);
        if (!kap_str_has_suffix(name, extension))
            continue;
        const struct kap_str schedule = kap_strn(name.p, name.n - extension.n), address = address_of(ctx, schedule);
        if (address.n)
            add_missing_header(data_dir, schedule, address);
        else
            kap_calendar_copy_remove(data_dir, schedule);
    }
    closedir(d);
}
