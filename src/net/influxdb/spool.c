#include "net/influxdb/spool.h"

#include "base/files.h"
#include "base/mem.h"
#include "base/numbered_files.h"
#include "base/data/binary.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC "kapqueue"
enum { VERSION = 1, HEAD = 20, SUMMARY = 32, POSITION = 36, SEEK_BYTES = 1 << 16, KEEP_BYTES = 1 << 20 };

static const struct kap_numbering files = { ".seg", .is_hex = true };

struct segment {
    uint64_t number, bytes;
    int64_t points, came_ns;
};

struct kap_spool {
    char *dir, *cluster, *db, *rp;
    size_t segment_bytes;
    struct segment *segments; /* the oldest first */
    size_t n, cap;
    int out, in, position; /* descriptors; -1: closed */
    uint64_t in_number, next_number, turn;
    struct kap_spool_place head;
    uint64_t damaged;
    bool is_new;         /* the last segment's name is not durable yet */
    struct kap_buf text; /* of a record that is written */
};

int kap_spool_place_cmp(struct kap_spool_place a, struct kap_spool_place b)
{
    if (a.segment != b.segment)
        return a.segment < b.segment ? -1 : 1;
    return a.offset < b.offset ? -1 : a.offset > b.offset;
}

/* --- segments --- */

static bool read_at(int fd, uint64_t offset, size_t n, struct kap_buf *to)
{
    return kap_read_at(fd, offset, n, to) && to->n == n;
}

static void put_text(struct kap_buf *b, const char *text)
{
    const size_t n = KAP_MIN(strlen(text), (size_t)UINT16_MAX);
    kap_buf_addc(b, (char)(n & 0xff));
    kap_buf_addc(b, (char)(n >> 8));
    kap_buf_addn(b, text, n);
}

static void write_head(const struct kap_spool *s, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf rest = { 0 };
    const struct segment none = { 0 }, *before = s->n ? &s->segments[s->n - 1] : &none;
    kap_add_le64(&rest, before->number);
    kap_add_le64(&rest, before->bytes);
    kap_add_le64(&rest, (uint64_t)before->points);
    kap_add_le64(&rest, (uint64_t)before->came_ns);
    put_text(&rest, s->cluster);
    put_text(&rest, s->db);
    put_text(&rest, s->rp);
    kap_buf_adds(out, MAGIC);
    kap_add_le32(out, VERSION);
    kap_add_le32(out, (uint32_t)rest.n);
    kap_add_le32(out, kap_spool_sum(kap_buf_str(&rest)));
    kap_buf_add(out, kap_buf_str(&rest));
}

static enum kap_status begin_segment(struct kap_spool *s, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf head = { 0 };
    kap_close(&s->out);
    if (mkdir(s->dir, 0700) != 0 && errno != EEXIST)
        return kap_fail(err, KAP_EIO, "%s: %s", s->dir, strerror(errno));
    kap_make_private(s->dir);
    write_head(s, &head);
    KAP_TRY(kap_numbered_create(s->dir, files, s->next_number, kap_buf_str(&head), &s->out, err));
    s->is_new = true;
    KAP_GROW(s->segments, s->cap, s->n + 1);
    s->segments[s->n++] = (struct segment){ .number = s->next_number++, .bytes = head.n };
    return KAP_OK;
}

enum kap_status kap_spool_append(struct kap_spool *s, const struct kap_spool_record *r, struct kap_spool_place *ret_at,
                                 struct kap_error *err)
{
    if (s->out < 0 || s->segments[s->n - 1].bytes >= s->segment_bytes)
        KAP_TRY(begin_segment(s, err));
    struct segment *to = &s->segments[s->n - 1];
    kap_buf_reset(&s->text);
    kap_spool_record_write(&s->text, r);
    KAP_TRY(kap_numbered_append(s->dir, &s->out, to->bytes, kap_buf_str(&s->text), err));
    *ret_at = (struct kap_spool_place){ to->number, to->bytes, to->points };
    if (to->points == 0)
        to->came_ns = r->came_ns;
    to->bytes += s->text.n;
    to->points += r->points;
    return KAP_OK;
}

void kap_spool_sync(struct kap_spool *s)
{
    if (s->out < 0)
        return;
    (void)fdatasync(s->out);
    if (s->is_new)
        (void)kap_folder_sync(s->dir, NULL);
    s->is_new = false;
}

/* --- reading --- */

static const struct segment *find(const struct kap_spool *s, uint64_t number)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->segments[i].number >= number)
            return &s->segments[i];
    return NULL;
}

static bool open_segment(struct kap_spool *s, uint64_t number)
{
    KAP_AUTO_FREE char *path = kap_numbered_path(s->dir, files, number);
    if (s->in >= 0 && s->in_number == number)
        return true;
    kap_close(&s->in);
    s->in = open(path, O_RDONLY | O_CLOEXEC);
    s->in_number = number;
    return s->in >= 0;
}

/* The bytes of the segment's head; 0: it is none. `text` holds it. */
static size_t read_head(int fd, struct kap_buf *text)
{
    if (!read_at(fd, 0, HEAD, text) || memcmp(text->p, MAGIC, 8) != 0)
        return 0;
    const size_t rest = kap_le32_at(text->p + 12);
    return rest >= SUMMARY + 6 && rest <= SUMMARY + 3 * (2 + UINT16_MAX) && read_at(fd, 0, HEAD + rest, text) &&
                   kap_spool_sum(kap_strn(text->p + HEAD, rest)) == kap_le32_at(text->p + 16)
               ? HEAD + rest
               : 0;
}

/* Reads the record at an offset; where none is, finds the next one. False: there is none before `end`. */
static bool read_record(struct kap_spool *s, uint64_t *offset, uint64_t end, struct kap_buf *text,
                        struct kap_spool_record *ret)
{
    while (*offset + KAP_SPOOL_RECORD_HEAD <= end) {
        size_t bytes = 0;
        if (read_at(s->in, *offset, KAP_SPOOL_RECORD_HEAD, text))
            bytes = kap_spool_record_bytes(kap_buf_str(text));
        if (bytes && *offset + bytes <= end && read_at(s->in, *offset, bytes, text) &&
            kap_spool_record_read(kap_buf_str(text), ret)) {
            *offset += bytes;
            return true;
        }
        (void)read_at(s->in, *offset, (size_t)KAP_MIN(end - *offset, (uint64_t)SEEK_BYTES), text);
        if (text->n == 0)
            break;
        const size_t found = kap_spool_record_seek(kap_buf_str(text));
        const size_t skipped = found == text->n && text->n > 4 && *offset + text->n < end ? text->n - 3 : found;
        *offset += skipped;
        s->damaged += skipped;
    }
    return false;
}

bool kap_spool_read(struct kap_spool *s, struct kap_spool_place *at, struct kap_spool_place end, struct kap_buf *text,
                    struct kap_spool_record *ret)
{
    while (kap_spool_place_cmp(*at, end) < 0) {
        const struct segment *from = find(s, at->segment);
        if (!from)
            return false;
        if (from->number > at->segment)
            *at = (struct kap_spool_place){ .segment = from->number };
        if (kap_spool_place_cmp(*at, end) >= 0)
            return false;
        if (open_segment(s, from->number)) {
            if (at->offset == 0)
                at->offset = KAP_MAX(read_head(s->in, text), (size_t)1);
            const uint64_t until = at->segment == end.segment ? end.offset : from->bytes;
            if (read_record(s, &at->offset, until, text, ret)) {
                at->points += ret->points;
                return true;
            }
        } else {
            s->damaged += from->bytes;
        }
        if (at->segment == end.segment) {
            *at = end; /* what comes next is appended there */
            return false;
        }
        *at = (struct kap_spool_place){ .segment = at->segment + 1 };
    }
    return false;
}

/* --- the position --- */

struct kap_spool_place kap_spool_head(const struct kap_spool *s)
{
    return s->head;
}

struct kap_spool_place kap_spool_tail(const struct kap_spool *s)
{
    const struct segment *last = s->n ? &s->segments[s->n - 1] : NULL;
    return last ? (struct kap_spool_place){ last->number, last->bytes, last->points }
                : (struct kap_spool_place){ .segment = s->next_number };
}

struct kap_spool_place kap_spool_second(const struct kap_spool *s)
{
    if (s->n < 2)
        return kap_spool_tail(s);
    return (struct kap_spool_place){ .segment = s->segments[1].number };
}

static void save_position(struct kap_spool *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (s->position < 0) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/position", s->dir);
        s->position = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    }
    kap_add_le64(&b, ++s->turn);
    kap_add_le64(&b, s->head.segment);
    kap_add_le64(&b, s->head.offset);
    kap_add_le64(&b, (uint64_t)s->head.points);
    kap_add_le32(&b, kap_spool_sum(kap_buf_str(&b)));
    if (s->position >= 0 && pwrite(s->position, b.p, b.n, (off_t)(s->turn % 2 * POSITION)) != (ssize_t)b.n)
        kap_close(&s->position); /* points may be sent a second time */
}

static void load_position(struct kap_spool *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    KAP_AUTO_FREE char *path = kap_asprintf("%s/position", s->dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    for (int i = 0; fd >= 0 && i < 2; i++) {
        if (!read_at(fd, (uint64_t)i * POSITION, POSITION, &b) ||
            kap_spool_sum(kap_strn(b.p, POSITION - 4)) != kap_le32_at(b.p + POSITION - 4) ||
            kap_le64_at(b.p) <= s->turn)
            continue;
        s->turn = kap_le64_at(b.p);
        s->head = (struct kap_spool_place){ kap_le64_at(b.p + 8), kap_le64_at(b.p + 16),
                                            (int64_t)kap_le64_at(b.p + 24) };
    }
    kap_close(&fd);
}

static void delete_first(struct kap_spool *s)
{
    (void)kap_numbered_remove(s->dir, files, s->segments[0].number);
    if (s->in >= 0 && s->in_number == s->segments[0].number)
        kap_close(&s->in);
    if (--s->n == 0)
        kap_close(&s->out);
    memmove(s->segments, s->segments + 1, s->n * sizeof *s->segments);
}

void kap_spool_done(struct kap_spool *s, struct kap_spool_place until)
{
    if (kap_spool_place_cmp(until, s->head) <= 0)
        return;
    s->head = until;
    while (s->n && s->segments[0].number < until.segment)
        delete_first(s);
    const struct kap_spool_place tail = kap_spool_tail(s);
    if (s->n == 1 && s->segments[0].bytes > KEEP_BYTES && kap_spool_place_cmp(until, tail) >= 0) {
        delete_first(s);
        s->head = kap_spool_tail(s);
    }
    save_position(s);
}

/* --- life --- */

static struct kap_spool *new_spool(const char *dir, size_t segment_bytes)
{
    struct kap_spool *s = KAP_NEW(struct kap_spool);
    s->dir = kap_strdup(dir);
    s->segment_bytes = segment_bytes;
    s->out = s->in = s->position = -1;
    s->next_number = 1;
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
    load_position(s); /* numbers continue from the end of a queue that was empty */
    s->next_number = s->head.segment + 1;
    s->head = kap_spool_tail(s);
    return s;
}

void kap_spool_close(struct kap_spool *s)
{
    if (!s)
        return;
    kap_close(&s->out);
    kap_close(&s->in);
    kap_close(&s->position);
    kap_buf_done(&s->text);
    kap_free(s->segments);
    kap_free(s->dir);
    kap_free(s->cluster);
    kap_free(s->db);
    kap_free(s->rp);
    kap_free(s);
}

static char *take_text(const char **at, const char *end)
{
    if (end - *at < 2)
        return kap_strdup("");
    const size_t says = (unsigned char)(*at)[0] + ((size_t)(unsigned char)(*at)[1] << 8);
    const size_t n = KAP_MIN(says, (size_t)(end - *at - 2));
    char *text = kap_strndup(*at + 2, n);
    *at += 2 + n;
    return text;
}

static void list_segments(struct kap_spool *s)
{
    size_t n;
    KAP_AUTO_FREE uint64_t *numbers = kap_numbered_list(s->dir, &files, 1, &n);
    KAP_GROW(s->segments, s->cap, n);
    for (size_t i = 0; i < n; i++) {
        struct stat st;
        KAP_AUTO_FREE char *path = kap_numbered_path(s->dir, files, numbers[i]);
        if (stat(path, &st) != 0)
            continue;
        s->segments[s->n++] = (struct segment){ .number = numbers[i], .bytes = (uint64_t)st.st_size, .points = -1 };
        s->next_number = numbers[i] + 1;
    }
}

/* What the head of segment i says of the queue, and of the segment before. */
static enum kap_status take_head(struct kap_spool *s, size_t i, struct kap_buf *text, struct kap_error *err)
{
    const size_t bytes = open_segment(s, s->segments[i].number) ? read_head(s->in, text) : 0;
    if (bytes == 0 && !(text->n >= HEAD && memcmp(text->p, MAGIC, 8) == 0 && kap_le32_at(text->p + 8) > VERSION))
        return KAP_OK; /* damaged: its records may be good */
    if (kap_le32_at(text->p + 8) > VERSION)
        return kap_fail(err, KAP_EINVAL, "%s is of a later version of Kapacitor, and is left alone", s->dir);
    const char *at = text->p + HEAD + SUMMARY, *end = text->p + bytes;
    if (i && s->segments[i - 1].number == kap_le64_at(text->p + HEAD) &&
        s->segments[i - 1].bytes == kap_le64_at(text->p + HEAD + 8)) {
        s->segments[i - 1].points = (int64_t)kap_le64_at(text->p + HEAD + 16);
        s->segments[i - 1].came_ns = (int64_t)kap_le64_at(text->p + HEAD + 24);
    }
    if (!s->cluster) {
        s->cluster = take_text(&at, end);
        s->db = take_text(&at, end);
        s->rp = take_text(&at, end);
    }
    return KAP_OK;
}

/* For the last segment, which no later one describes. A record that was cut short by a crash is removed from its
 * end. */
static void count_points(struct kap_spool *s, struct segment *g, struct kap_buf *text)
{
    struct kap_spool_place at = { .segment = g->number };
    const struct kap_spool_place end = { .segment = g->number, .offset = g->bytes };
    struct kap_spool_record r;
    const uint64_t damaged = s->damaged;
    uint64_t whole = 0;
    g->points = 0;
    while (kap_spool_read(s, &at, end, text, &r)) {
        g->came_ns = g->came_ns ? g->came_ns : r.came_ns;
        g->points = at.points;
        whole = at.offset;
    }
    s->damaged = damaged; /* is counted when it is read */
    if (whole && whole < g->bytes) {
        KAP_AUTO_FREE char *path = kap_numbered_path(s->dir, files, g->number);
        if (truncate(path, (off_t)whole) == 0)
            g->bytes = whole;
    }
}

/* A segment that ended with its head, or before: the disk was full, or the server was killed. Nothing is lost with it. */
static void drop_empty(struct kap_spool *s, struct kap_buf *text)
{
    size_t n = 0;
    for (size_t i = 0; i < s->n; i++) {
        const struct segment g = s->segments[i];
        const bool is_cut = g.bytes < HEAD + SUMMARY + 6 && open_segment(s, g.number) && read_head(s->in, text) == 0;
        if (!is_cut || !kap_numbered_remove(s->dir, files, g.number))
            s->segments[n++] = g;
    }
    s->n = n;
    kap_close(&s->in);
}

static enum kap_status open_dir(const char *dir, size_t segment_bytes, const struct kap_spool_names *names, bool looks,
                                struct kap_spool **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_spool *s = new_spool(dir, segment_bytes);
    list_segments(s);
    if (!looks)
        drop_empty(s, &text);
    enum kap_status st = s->n ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "%s: there is nothing", dir);
    for (size_t i = 0; st == KAP_OK && i < s->n; i++)
        st = take_head(s, i, &text, err);
    if (st == KAP_OK && !s->cluster && names)
        set_names(s, names);
    if (st == KAP_OK && !s->cluster)
        st = kap_fail(err, KAP_EIO, "%s: no segment has a head that can be read", dir);
    if (st != KAP_OK) {
        kap_spool_close(s);
        return st;
    }
    for (size_t i = 0; i < s->n && !looks; i++)
        if (s->segments[i].points < 0)
            count_points(s, &s->segments[i], &text);
    load_position(s);
    while (s->n && s->segments[0].number < s->head.segment && !looks)
        delete_first(s); /* the end came between the position and this */
    s->next_number = KAP_MAX(s->next_number, s->head.segment + 1);
    if (s->n == 0)
        s->head = kap_spool_tail(s);
    else if (s->head.segment < s->segments[0].number)
        s->head = (struct kap_spool_place){ .segment = s->segments[0].number };
    *ret = s;
    return KAP_OK;
}

enum kap_status kap_spool_open(const char *dir, size_t segment_bytes, const struct kap_spool_names *names,
                               struct kap_spool **ret, struct kap_error *err)
{
    return open_dir(dir, segment_bytes, names, false, ret, err);
}

enum kap_status kap_spool_look(const char *dir, struct kap_spool **ret, struct kap_error *err)
{
    return open_dir(dir, 0, NULL, true, ret, err);
}

struct kap_spool_names kap_spool_names(const struct kap_spool *s)
{
    return (struct kap_spool_names){ kap_str(s->cluster), kap_str(s->db), kap_str(s->rp) };
}

void kap_spool_figures(const struct kap_spool *s, struct kap_spool_figures *ret)
{
    *ret = (struct kap_spool_figures){ .damaged = s->damaged };
    for (size_t i = 0; i < s->n; i++) {
        ret->points += s->segments[i].points;
        ret->bytes += s->segments[i].bytes;
    }
    if (s->n && s->segments[0].number == s->head.segment)
        ret->points -= s->head.points;
    ret->came_ns = ret->points > 0 ? s->segments[0].came_ns : 0;
}
