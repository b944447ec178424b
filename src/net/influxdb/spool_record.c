#include "net/influxdb/spool_record.h"

#include "base/mem.h"

#include <endian.h>
#include <isa-l.h>

#define MAGIC "kqr1"
enum { FIXED = 48 };

void kap_put_u32(struct kap_buf *b, uint32_t u)
{
    const uint32_t le = htole32(u);
    kap_buf_addn(b, &le, sizeof le);
}

void kap_put_u64(struct kap_buf *b, uint64_t u)
{
    const uint64_t le = htole64(u);
    kap_buf_addn(b, &le, sizeof le);
}

uint32_t kap_get_u32(const char *p)
{
    uint32_t le;
    memcpy(&le, p, sizeof le);
    return le32toh(le);
}

uint64_t kap_get_u64(const char *p)
{
    uint64_t le;
    memcpy(&le, p, sizeof le);
    return le64toh(le);
}

uint32_t kap_spool_sum(struct kap_str s)
{
    return crc32_gzip_refl(0, (const unsigned char *)s.p, s.n);
}

static struct kap_str short_text(struct kap_str s)
{
    return kap_strn(s.p, KAP_MIN(s.n, (size_t)UINT8_MAX));
}

void kap_spool_record_write(struct kap_buf *out, const struct kap_spool_record *r)
{
    const struct kap_str precision = short_text(r->precision), consistency = short_text(r->consistency),
                         note = short_text(r->note);
    const size_t start = out->n;
    kap_buf_adds(out, MAGIC);
    kap_put_u64(out, 0);
    kap_put_u32(out, r->points);
    kap_put_u32(out, r->raw_bytes);
    kap_put_u64(out, (uint64_t)r->first_ns);
    kap_put_u64(out, (uint64_t)r->last_ns);
    kap_put_u64(out, (uint64_t)r->came_ns);
    kap_buf_addc(out, (char)r->create);
    kap_buf_addc(out, (char)precision.n);
    kap_buf_addc(out, (char)consistency.n);
    kap_buf_addc(out, (char)note.n);
    kap_buf_add(out, precision);
    kap_buf_add(out, consistency);
    kap_buf_add(out, note);
    kap_buf_add(out, r->packed);
    const struct kap_str rest = kap_strn(out->p + start + KAP_SPOOL_RECORD_HEAD,
                                         out->n - start - KAP_SPOOL_RECORD_HEAD);
    const uint32_t head[2] = { htole32((uint32_t)rest.n), htole32(kap_spool_sum(rest)) };
    memcpy(out->p + start + 4, head, sizeof head);
}

size_t kap_spool_record_bytes(struct kap_str text)
{
    if (text.n < KAP_SPOOL_RECORD_HEAD || memcmp(text.p, MAGIC, 4) != 0)
        return 0;
    const uint32_t rest = kap_get_u32(text.p + 4);
    return rest >= FIXED - KAP_SPOOL_RECORD_HEAD && rest <= KAP_SPOOL_RECORD_MAX ? KAP_SPOOL_RECORD_HEAD + rest : 0;
}

static struct kap_str take(const char **at, size_t n)
{
    const struct kap_str s = kap_strn(*at, n);
    *at += n;
    return s;
}

bool kap_spool_record_read(struct kap_str text, struct kap_spool_record *ret)
{
    const size_t bytes = kap_spool_record_bytes(text);
    if (bytes == 0 || bytes > text.n ||
        kap_get_u32(text.p + 8) !=
            kap_spool_sum(kap_strn(text.p + KAP_SPOOL_RECORD_HEAD, bytes - KAP_SPOOL_RECORD_HEAD)))
        return false;
    const unsigned char *sizes = (const unsigned char *)text.p + 45;
    const char *at = text.p + FIXED;
    if ((size_t)sizes[0] + sizes[1] + sizes[2] > bytes - FIXED)
        return false;
    *ret = (struct kap_spool_record){ .points = kap_get_u32(text.p + 12),
                                      .raw_bytes = kap_get_u32(text.p + 16),
                                      .first_ns = (int64_t)kap_get_u64(text.p + 20),
                                      .last_ns = (int64_t)kap_get_u64(text.p + 28),
                                      .came_ns = (int64_t)kap_get_u64(text.p + 36),
                                      .create = text.p[44] & 1 };
    ret->precision = take(&at, sizes[0]);
    ret->consistency = take(&at, sizes[1]);
    ret->note = take(&at, sizes[2]);
    ret->packed = kap_strn(at, (size_t)(text.p + bytes - at));
    return true;
}

size_t kap_spool_record_seek(struct kap_str text)
{
    const char *at = text.n > 4 ? memmem(text.p + 1, text.n - 1, MAGIC, 4) : NULL;
    return at ? (size_t)(at - text.p) : text.n;
}
