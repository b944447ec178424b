/* Implements the spool, the on-disk FIFO of an InfluxDB write queue. spool.h describes its files. storage/seglog.h
 * handles the segments, and this file adds their headers and the file "position", which stores the head: the first
 * record that is still needed.
 *
 * A segment has at most 16 MiB and a sixteenth of queue-max-size (sender_disk.c). A record is one write request that
 * InfluxDB had not accepted when it was stored, or after a failure several, up to 5,000 points or 1 MiB. The files
 * contain no passwords, and those of a later version are left unchanged. */
#include "net/influxdb/write_queue/spool.h"

#include "base/system/files.h"
#include "base/memory/mem.h"
#include "base/data/binary.h"

#include <fcntl.h>
#include <unistd.h>

#define MAGIC "kapqueue"
/* The format version, and sizes in bytes:
 * - HEADER_BYTES: the fixed start of a segment header.
 * - SUMMARY_BYTES: its description of the previous segment.
 * - POSITION_BYTES: one slot of the position file.
 * - KEEP_BYTES: up to this size, a last segment without needed records is kept for further appends. */
enum { VERSION = 1, HEADER_BYTES = 20, SUMMARY_BYTES = 32, POSITION_BYTES = 36, KEEP_BYTES = 1 << 20 };

struct kap_spool {
    /* The `items` of a segment are its points, or -1 while they are not counted yet. */
    struct kap_seglog log;
    /* The reader of the segments, which also counts damaged bytes. */
    struct kap_seglog_walk walk;
    char *cluster, *db, *rp;
    /* The open position file, or -1. */
    int position_fd;
    /* Sequence number of the latest saved position. Its parity selects the slot. */
    uint64_t position_seq;
    /* Position of the first record that is still needed. */
    struct kap_seglog_position head;
};

/* --- Writing segments --- */

/* Returns the time at which the oldest record of a segment was queued, or 0 for an empty one. */
static int64_t get_oldest_ns(const struct kap_segment *g)
{
    return kap_segment_is_empty(g) ? 0 : g->oldest_ns;
}

/* Appends a text after its 16-bit length. */
static void put_text(struct kap_buf *b, const char *text)
{
    const size_t n = KAP_MIN(strlen(text), (size_t)UINT16_MAX);
    kap_buf_addc(b, (char)(n & 0xff));
    kap_buf_addc(b, (char)(n >> 8));
    kap_buf_addn(b, text, n);
}

/* Writes the header of a new segment. It includes a summary of the previous segment, so that opening the spool need not
 * scan that one. */
static void write_header(void *spool, struct kap_buf *out)
{
    const struct kap_spool *s = spool;
    KAP_AUTO_BUF struct kap_buf rest = { 0 };
    const struct kap_segment none = { 0 }, *before = s->log.n ? &s->log.v[s->log.n - 1] : &none;
    kap_add_le64(&rest, before->number);
    kap_add_le64(&rest, before->bytes);
    kap_add_le64(&rest, (uint64_t)before->items);
    kap_add_le64(&rest, (uint64_t)get_oldest_ns(before));
    put_text(&rest, s->cluster);
    put_text(&rest, s->db);
    put_text(&rest, s->rp);
    kap_buf_adds(out, MAGIC);
    kap_add_le32(out, VERSION);
    kap_add_le32(out, (uint32_t)rest.n);
    kap_add_le32(out, kap_spool_checksum(kap_buf_str(&rest)));
    kap_buf_add(out, kap_buf_str(&rest));
}

enum kap_status kap_spool_append(struct kap_spool *s, const struct kap_spool_record *r,
                                 struct kap_seglog_position *ret_at, struct kap_error *err)
{
    kap_buf_reset(&s->log.writing); /* Discard the record of an earlier failed append, which its caller still has. */
    kap_spool_record_write(&s->log.writing, r);
    const size_t bytes = s->log.writing.n;
    KAP_TRY(kap_seglog_write(&s->log, err));
    const struct kap_seglog_position tail = kap_spool_tail(s);
    *ret_at = (struct kap_seglog_position){ tail.segment, tail.offset - bytes, tail.items - r->points };
    return KAP_OK;
}

void kap_spool_sync(struct kap_spool *s)
{
    kap_seglog_sync(&s->log);
}

/* --- Reading --- */

/* Returns the header of the segment that is being read, or an empty string if it is damaged. */
static struct kap_str read_header(struct kap_segment_reader *in)
{
    struct kap_str header = kap_segment_bytes(in, 0, HEADER_BYTES);
    const size_t rest = header.n == HEADER_BYTES && kap_str_has_prefix(header, KAP_STR(MAGIC))
                            ? kap_le32_at(header.p + 12)
                            : 0;
    if (rest < SUMMARY_BYTES + 6 || rest > SUMMARY_BYTES + 3 * (2 + UINT16_MAX))
        return KAP_STR("");
    header = kap_segment_bytes(in, 0, HEADER_BYTES + rest);
    const bool is_whole = header.n == HEADER_BYTES + rest &&
                          kap_spool_checksum(kap_strn(header.p + HEADER_BYTES, rest)) == kap_le32_at(header.p + 16);
    return is_whole ? header : KAP_STR("");
}

static size_t measure_header(struct kap_segment_reader *in)
{
    return read_header(in).n;
}

static bool is_intact(struct kap_str record)
{
    return kap_spool_record_read(record, &(struct kap_spool_record){ 0 });
}

static const struct kap_segment_format format = {
    .suffix = ".seg",
    .is_hex = true,
    .first_line = "",
    .head_bytes = measure_header,
    .record_head_bytes = KAP_SPOOL_RECORD_FIXED,
    .describe = kap_spool_record_describe,
    .is_intact = is_intact,
};

bool kap_spool_read(struct kap_spool *s, struct kap_seglog_position *at, struct kap_seglog_position end,
                    struct kap_buf *text, struct kap_spool_record *ret)
{
    struct kap_segment_record r;
    for (size_t i = 0; i < s->log.n; i++) {
        if (!kap_seglog_next(&s->log, &s->log.v[i], at, end, &s->walk, &r))
            continue;
        kap_buf_reset(text);
        kap_buf_add(text, r.bytes);
        return kap_spool_record_read(kap_buf_str(text), ret);
    }
    return false;
}

/* --- The head and the position file --- */

struct kap_seglog_position kap_spool_head(const struct kap_spool *s)
{
    return s->head;
}

struct kap_seglog_position kap_spool_tail(const struct kap_spool *s)
{
    return kap_seglog_tail(&s->log);
}

struct kap_seglog_position kap_spool_second_segment(const struct kap_spool *s)
{
    if (s->log.n < 2)
        return kap_spool_tail(s);
    return (struct kap_seglog_position){ .segment = s->log.v[1].number };
}

/* Writes the head to the older of the two slots, so that a torn write leaves the previous head intact. */
static void save_position(struct kap_spool *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (s->position_fd < 0) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/position", s->log.folder);
        s->position_fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    }
    kap_add_le64(&b, ++s->position_seq);
    kap_add_le64(&b, s->head.segment);
    kap_add_le64(&b, s->head.offset);
    kap_add_le64(&b, (uint64_t)s->head.items);
    kap_add_le32(&b, kap_spool_checksum(kap_buf_str(&b)));
    if (s->position_fd >= 0 &&
        pwrite(s->position_fd, b.p, b.n, (off_t)(s->position_seq % 2 * POSITION_BYTES)) != (ssize_t)b.n)
        kap_close(&s->position_fd); /* The only harm is that points may be sent again after a restart. */
}

/* Sets the head from the newest intact slot of the position file, if there is one. */
static void load_position(struct kap_spool *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    KAP_AUTO_FREE char *path = kap_asprintf("%s/position", s->log.folder);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    for (int i = 0; fd >= 0 && i < 2; i++) {
        if (!kap_read_at(fd, (uint64_t)i * POSITION_BYTES, POSITION_BYTES, &b) || b.n < POSITION_BYTES ||
            kap_spool_checksum(kap_strn(b.p, POSITION_BYTES - 4)) != kap_le32_at(b.p + POSITION_BYTES - 4) ||
            kap_le64_at(b.p) <= s->position_seq)
            continue;
        s->position_seq = kap_le64_at(b.p);
        s->head = (struct kap_seglog_position){ kap_le64_at(b.p + 8), kap_le64_at(b.p + 16),
                                                (int64_t)kap_le64_at(b.p + 24) };
    }
    kap_close(&fd);
}

static void delete_first_segment(struct kap_spool *s)
{
    if (s->walk.in.number == s->log.v[0].number) /* A deleted file occupies disk space for as long as it is open. */
        kap_segment_close(&s->walk.in);
    kap_seglog_drop(&s->log, 0);
}

void kap_spool_release(struct kap_spool *s, struct kap_seglog_position until)
{
    if (kap_seglog_position_cmp(until, s->head) <= 0)
        return;
    s->head = until;
    while (s->log.n && s->log.v[0].number < until.segment)
        delete_first_segment(s);
    const struct kap_seglog_position tail = kap_spool_tail(s);
    if (s->log.n == 1 && s->log.v[0].bytes > KEEP_BYTES && kap_seglog_position_cmp(until, tail) >= 0) {
        delete_first_segment(s);
        s->head = kap_spool_tail(s);
    }
    save_position(s);
}

/* --- Opening and closing --- */

static struct kap_spool *new_spool(const char *dir, size_t segment_bytes)
{
    struct kap_spool *s = KAP_NEW(struct kap_spool);
    const struct kap_seglog_options opts = { .format = &format,
                                             /* The log deletes nothing by itself, because the queue decides which
                                              * points to drop. */
                                             .max_bytes = UINT64_MAX,
                                             .segment_bytes = segment_bytes,
                                             .syncs_full_segments = true,
                                             .write_head = write_header,
                                             .ctx = s };
    kap_seglog_init(&s->log, dir, &opts);
    s->position_fd = -1;
    return s;
}

static void set_names(struct kap_spool *s, const struct kap_spool_names *names)
{
    s->cluster = kap_strndup(names->cluster.p, names->cluster.n);
    s->db = kap_strndup(names->db.p, names->db.n);
    s->rp = kap_strndup(names->rp.p, names->rp.n);
}

struct kap_spool *kap_spool_new(const char *dir, const struct kap_spool_names *names, size_t segment_bytes)
{
    struct kap_spool *s = new_spool(dir, segment_bytes);
    set_names(s, names);
    load_position(s); /* Segment numbers continue after those of an earlier spool that was emptied. */
    s->log.last_number = s->head.segment;
    s->head = kap_spool_tail(s);
    return s;
}

void kap_spool_close(struct kap_spool *s)
{
    if (!s)
        return;
    kap_seglog_done(&s->log);
    kap_segment_close(&s->walk.in);
    kap_close(&s->position_fd);
    kap_free(s->cluster);
    kap_free(s->db);
    kap_free(s->rp);
    kap_free(s);
}

/* Reads a text with its 16-bit length, and advances `*at`. The caller frees the result. */
static char *take_text(const char **at, const char *end)
{
    if (end - *at < 2)
        return kap_strdup("");
    const size_t stored_length = (unsigned char)(*at)[0] + ((size_t)(unsigned char)(*at)[1] << 8);
    const size_t n = KAP_MIN(stored_length, (size_t)(end - *at - 2));
    char *text = kap_strndup(*at + 2, n);
    *at += 2 + n;
    return text;
}

/* Reads the header of segment `i`, and takes from it the names of the spool and the summary of the previous segment.
 * Fails only if a later version wrote it. */
static enum kap_status load_header(struct kap_spool *s, size_t i, struct kap_error *err)
{
    s->log.v[i].items = -1;
    if (!kap_seglog_read(&s->log, &s->log.v[i], 0, &s->walk.in))
        return KAP_OK;
    struct kap_str header = kap_segment_bytes(&s->walk.in, 0, HEADER_BYTES);
    if (header.n == HEADER_BYTES && kap_str_has_prefix(header, KAP_STR(MAGIC)) && kap_le32_at(header.p + 8) > VERSION)
        return kap_fail(err, KAP_EINVAL, "%s is of a later version of Kapacitor, and is left alone", s->log.folder);
    header = read_header(&s->walk.in);
    if (header.n == 0)
        return KAP_OK; /* The header is damaged, but the records may be intact. */
    const char *at = header.p + HEADER_BYTES + SUMMARY_BYTES, *end = header.p + header.n;
    struct kap_segment *before = i ? &s->log.v[i - 1] : NULL;
    if (before && before->number == kap_le64_at(header.p + HEADER_BYTES) &&
        before->bytes == kap_le64_at(header.p + HEADER_BYTES + 8)) {
        before->items = (int64_t)kap_le64_at(header.p + HEADER_BYTES + 16);
        before->oldest_ns = before->newest_ns = (int64_t)kap_le64_at(header.p + HEADER_BYTES + 24);
    }
    if (!s->cluster) {
        s->cluster = take_text(&at, end);
        s->db = take_text(&at, end);
        s->rp = take_text(&at, end);
    }
    return KAP_OK;
}

/* Counts the points of a segment that no later header describes, normally the last one, by scanning it. A record that a
 * crash cut short is removed from its end. */
static void count_points(struct kap_spool *s, struct kap_segment *g)
{
    g->items = 0;
    if (!kap_seglog_read(&s->log, g, 0, &s->walk.in))
        return;
    kap_seglog_scan(&s->log, g, &s->walk.in);
    if (!kap_segment_is_empty(g) && s->walk.in.at < g->bytes && !s->walk.in.has_failed)
        (void)kap_seglog_cut(&s->log, g, s->walk.in.at);
}

/* Deletes the segments that end within their header, because the disk was full or the server was killed. They have no
 * records, so nothing is lost. */
static void delete_truncated_segments(struct kap_spool *s)
{
    for (size_t i = s->log.n; i-- > 0;)
        if (s->log.v[i].bytes < HEADER_BYTES + SUMMARY_BYTES + 6)
            kap_seglog_drop(&s->log, i);
}

/* Opens the spool in a folder. With `is_read_only` it changes no file, and does not count the points of the last
 * segment. */
static enum kap_status open_dir(const char *dir, size_t segment_bytes, const struct kap_spool_names *names,
                                bool is_read_only, struct kap_spool **ret, struct kap_error *err)
{
    struct kap_spool *s = new_spool(dir, segment_bytes);
    (void)kap_seglog_list(&s->log, NULL);
    if (!is_read_only)
        delete_truncated_segments(s);
    enum kap_status st = s->log.n ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "%s: there is nothing", dir);
    for (size_t i = 0; st == KAP_OK && i < s->log.n; i++)
        st = load_header(s, i, err);
    if (st == KAP_OK && !s->cluster && names)
        set_names(s, names);
    if (st == KAP_OK && !s->cluster)
        st = kap_fail(err, KAP_EIO, "%s: no segment has a head that can be read", dir);
    if (st != KAP_OK) {
        kap_spool_close(s);
        return st;
    }
    for (size_t i = 0; i < s->log.n && !is_read_only; i++)
        if (s->log.v[i].items < 0)
            count_points(s, &s->log.v[i]);
    load_position(s);
    while (s->log.n && s->log.v[0].number < s->head.segment && !is_read_only)
        delete_first_segment(s); /* The previous process ended between saving the head and deleting this segment. */
    s->log.last_number = KAP_MAX(s->log.last_number, s->head.segment);
    if (s->log.n == 0)
        s->head = kap_spool_tail(s);
    else if (s->head.segment < s->log.v[0].number)
        s->head = (struct kap_seglog_position){ .segment = s->log.v[0].number };
    *ret = s;
    return KAP_OK;
}

enum kap_status kap_spool_open(const char *dir, size_t segment_bytes, const struct kap_spool_names *names,
                               struct kap_spool **ret, struct kap_error *err)
{
    return open_dir(dir, segment_bytes, names, false, ret, err);
}

enum kap_status kap_spool_open_read_only(const char *dir, struct kap_spool **ret, struct kap_error *err)
{
    return open_dir(dir, 0, NULL, true, ret, err);
}

struct kap_spool_names kap_spool_names(const struct kap_spool *s)
{
    return (struct kap_spool_names){ kap_str(s->cluster), kap_str(s->db), kap_str(s->rp) };
}

void kap_spool_stats(const struct kap_spool *s, struct kap_spool_stats *ret)
{
    *ret = (struct kap_spool_stats){ .bytes = kap_seglog_bytes(&s->log), .damaged_bytes = s->walk.damaged };
    for (size_t i = 0; i < s->log.n; i++)
        ret->points += s->log.v[i].items;
    if (s->log.n && s->log.v[0].number == s->head.segment)
        ret->points -= s->head.items;
    ret->oldest_ns = ret->points > 0 ? get_oldest_ns(&s->log.v[0]) : 0;
}
