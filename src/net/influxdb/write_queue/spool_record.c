/* Encodes and decodes the records in which writes for InfluxDB are queued on disk. spool_record.h has the layout that
 * the offsets here refer to. The encoder leaves the size and the checksum zero, and fills them in at the end. */
#include "net/influxdb/write_queue/spool_record.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"

#include <isa-l.h>

#define MAGIC "kqr1"

uint32_t kap_spool_checksum(struct kap_str s)
{
    return crc32_gzip_refl(0, (const unsigned char *)s.p, s.n);
}

/* Cuts a text to the 255 bytes that its length field allows. */
static struct kap_str truncate_text(struct kap_str s)
{
    return kap_strn(s.p, KAP_MIN(s.n, (size_t)UINT8_MAX));
}

void kap_spool_record_write(struct kap_buf *out, const struct kap_spool_record *r)
{
    const struct kap_str precision = truncate_text(r->precision), consistency = truncate_text(r->consistency),
                         note = truncate_text(r->note);
    const size_t start = out->n;
    kap_buf_adds(out, MAGIC);
    kap_add_le64(out, 0);
    kap_add_le32(out, r->points);
    kap_add_le32(out, r->raw_bytes);
    kap_add_le64(out, (uint64_t)r->first_ns);
    kap_add_le64(out, (uint64_t)r->last_ns);
    kap_add_le64(out, (uint64_t)r->queued_ns);
    kap_buf_addc(out, (char)r->creates_database);
    kap_buf_addc(out, (char)precision.n);
    kap_buf_addc(out, (char)consistency.n);
    kap_buf_addc(out, (char)note.n);
    kap_buf_add(out, precision);
    kap_buf_add(out, consistency);
    kap_buf_add(out, note);
    kap_buf_add(out, r->gzipped);
    const struct kap_str rest = kap_strn(out->p + start + KAP_SPOOL_RECORD_HEAD,
                                         out->n - start - KAP_SPOOL_RECORD_HEAD);
    const uint32_t head[2] = { htole32((uint32_t)rest.n), htole32(kap_spool_checksum(rest)) };
    memcpy(out->p + start + 4, head, sizeof head);
}

size_t kap_spool_record_bytes(struct kap_str text)
{
    if (text.n < KAP_SPOOL_RECORD_HEAD || memcmp(text.p, MAGIC, 4) != 0)
        return 0;
    const uint32_t rest = kap_le32_at(text.p + 4);
    return rest >= KAP_SPOOL_RECORD_FIXED - KAP_SPOOL_RECORD_HEAD && rest <= KAP_SPOOL_RECORD_MAX
               ? KAP_SPOOL_RECORD_HEAD + rest
               : 0;
}

bool kap_spool_record_read(struct kap_str text, struct kap_spool_record *ret)
{
    const size_t bytes = kap_spool_record_bytes(text);
    if (bytes == 0 || bytes > text.n ||
        kap_le32_at(text.p + 8) !=
            kap_spool_checksum(kap_strn(text.p + KAP_SPOOL_RECORD_HEAD, bytes - KAP_SPOOL_RECORD_HEAD)))
        return false;
    const unsigned char *sizes = (const unsigned char *)text.p + 45;
    struct kap_reader rest = { .in = kap_strn(text.p + KAP_SPOOL_RECORD_FIXED, bytes - KAP_SPOOL_RECORD_FIXED) };
    *ret = (struct kap_spool_record){ .points = kap_le32_at(text.p + 12),
                                      .raw_bytes = kap_le32_at(text.p + 16),
                                      .first_ns = (int64_t)kap_le64_at(text.p + 20),
                                      .last_ns = (int64_t)kap_le64_at(text.p + 28),
                                      .queued_ns = (int64_t)kap_le64_at(text.p + 36),
                                      .creates_database = text.p[44] & 1 };
    ret->precision = kap_get_raw(&rest, sizes[0], "precision");
    ret->consistency = kap_get_raw(&rest, sizes[1], "consistency");
    ret->note = kap_get_raw(&rest, sizes[2], "note");
    ret->gzipped = rest.in;
    return !rest.bad;
}

struct kap_segment_record kap_spool_record_describe(const char *head)
{
    return (struct kap_segment_record){ .bytes = { head, (size_t)KAP_SPOOL_RECORD_HEAD + kap_le32_at(head + 4) },
                                        .time_ns = (int64_t)kap_le64_at(head + 36),
                                        .items = kap_le32_at(head + 12),
                                        .is_garbage = kap_spool_record_bytes(kap_strn(head, KAP_SPOOL_RECORD_FIXED)) ==
                                                      0 };
}
