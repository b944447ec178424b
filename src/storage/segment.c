#include "storage/segment.h"

#include "base/mem.h"

#include <ctype.h>
#include <isa-l/crc.h>
#include <limits.h>
#include <sys/stat.h>

const struct kap_numbering kap_segment_names[2] = { { ".open" }, { ".log" } };

struct __attribute__((packed)) head {
    uint32_t checksum, n;
    uint64_t index, term;
    int64_t time_ns;
    uint8_t kind;
};
_Static_assert(sizeof(struct head) == KAP_ENTRY_HEAD_BYTES && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "it is written as it stands in memory");

static uint32_t checksum_of(const struct head *h, const char *body)
{
    const unsigned of_head = crc32_iscsi((unsigned char *)(uintptr_t)h + sizeof h->checksum,
                                         sizeof *h - sizeof h->checksum, UINT32_MAX);
    return ~crc32_iscsi((unsigned char *)(uintptr_t)body, (int)h->n, of_head);
}

static struct kap_entry entry_of(const struct head *h, const char *body)
{
    return (struct kap_entry){ h->index, h->term, h->time_ns, h->kind, kap_strn(body, h->n) };
}

/* --- writing --- */

void kap_entry_put_head(struct kap_buf *out, const struct kap_entry *e)
{
    const struct head h = { 0, (uint32_t)e->body.n, e->index, e->term, e->time_ns, e->kind };
    kap_buf_addn(out, &h, sizeof h);
}

size_t kap_entry_finish(char *at)
{
    struct head h;
    memcpy(&h, at, sizeof h);
    h.checksum = checksum_of(&h, at + sizeof h);
    memcpy(at, &h, sizeof h);
    return sizeof h + h.n;
}

struct kap_entry kap_entry_at(const char *at)
{
    struct head h;
    memcpy(&h, at, sizeof h);
    return entry_of(&h, at + sizeof h);
}

void kap_segment_put_summary(struct kap_buf *out, struct kap_str summary)
{
    const size_t at = out->n;
    const uint32_t n = (uint32_t)(summary.n + sizeof n);
    kap_entry_put_head(out, &(struct kap_entry){ .kind = KAP_ENTRY_SUMMARY, .body.n = n });
    kap_buf_add(out, summary);
    kap_buf_addn(out, &n, sizeof n);
    (void)kap_entry_finish(out->p + at);
}

/* --- reading --- */

static enum kap_segment_end read_form(struct kap_segment *s)
{
    char line[KAP_SEGMENT_FORM_BYTES];
    const size_t version = sizeof line - 2, n = fread(line, 1, (size_t)KAP_MIN(s->bytes, sizeof line), s->file);
    if (memcmp(line, KAP_SEGMENT_FORM, n) == 0)
        return n == sizeof line ? KAP_SEGMENT_GOES_ON : KAP_SEGMENT_IS_TORN;
    const bool has_number = n > version && memcmp(line, KAP_SEGMENT_FORM, version) == 0 &&
                            isdigit((unsigned char)line[version]);
    return has_number && line[version] != KAP_SEGMENT_FORM[version] ? KAP_SEGMENT_IS_FOREIGN : KAP_SEGMENT_IS_DAMAGED;
}

/* The names are tried in the order in which a segment has them. */
bool kap_segment_open(const char *folder, unsigned number, struct kap_segment *ret)
{
    struct stat st;
    *ret = (struct kap_segment){ 0 };
    for (int is_sealed = 0; is_sealed < 2 && !ret->file; is_sealed++) {
        KAP_AUTO_FREE char *path = kap_numbered_path(folder, kap_segment_names[is_sealed], number);
        ret->file = fopen(path, "rbe");
        ret->is_sealed = is_sealed;
    }
    if (!ret->file)
        return false;
    ret->bytes = fstat(fileno(ret->file), &st) == 0 ? (uint64_t)st.st_size : 0;
    ret->end = read_form(ret);
    ret->at = ret->end == KAP_SEGMENT_GOES_ON ? KAP_SEGMENT_FORM_BYTES : 0;
    return true;
}

void kap_segment_close(struct kap_segment *s)
{
    if (s->file)
        (void)fclose(KAP_STEAL(s->file));
    kap_buf_done(&s->body);
}

void kap_segment_seek(struct kap_segment *s, uint64_t at)
{
    if (s->at == 0) /* the first line is not ours */
        return;
    const bool exists = at >= KAP_SEGMENT_FORM_BYTES && at <= s->bytes && fseeko(s->file, (off_t)at, SEEK_SET) == 0;
    s->end = exists ? KAP_SEGMENT_GOES_ON : KAP_SEGMENT_IS_DAMAGED;
    s->at = exists ? at : s->at;
}

static enum kap_segment_end read_entry(struct kap_segment *s, struct kap_entry *ret)
{
    struct head h;
    const uint64_t left = s->bytes - s->at;
    if (left == 0)
        return KAP_SEGMENT_ENDS;
    if (left < sizeof h || fread(&h, sizeof h, 1, s->file) != 1 || h.n > left - sizeof h || h.n > INT_MAX)
        return KAP_SEGMENT_IS_TORN;
    kap_buf_reset(&s->body);
    char *body = kap_buf_reserve(&s->body, h.n);
    if (fread(body, 1, h.n, s->file) != h.n || checksum_of(&h, body) != h.checksum)
        return KAP_SEGMENT_IS_DAMAGED;
    s->at += sizeof h + h.n;
    *ret = entry_of(&h, body);
    return KAP_SEGMENT_GOES_ON;
}

bool kap_segment_next(struct kap_segment *s, struct kap_entry *ret)
{
    if (s->end == KAP_SEGMENT_GOES_ON)
        s->end = read_entry(s, ret);
    return s->end == KAP_SEGMENT_GOES_ON;
}

bool kap_segment_summary(struct kap_segment *s, struct kap_str *ret)
{
    struct kap_entry e = { 0 };
    uint32_t n = 0;
    if (s->at == 0)
        return false;
    bool has = fseeko(s->file, (off_t)(s->bytes - sizeof n), SEEK_SET) == 0 && fread(&n, sizeof n, 1, s->file) == 1 &&
               n >= sizeof n;
    if (has)
        kap_segment_seek(s, s->bytes - n - KAP_ENTRY_HEAD_BYTES);
    has = has && kap_segment_next(s, &e) && e.kind == KAP_ENTRY_SUMMARY && e.body.n == n;
    if (has)
        *ret = kap_strn(e.body.p, n - sizeof n);
    kap_segment_seek(s, KAP_SEGMENT_FORM_BYTES);
    return has;
}
