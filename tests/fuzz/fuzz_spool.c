/* Records of writes that wait on disk: whatever a disk gives back is read without harm, and what is read was written so. The
 * input is taken as it is, and as the content of a record whose sum is right. */
#include "base/encoding/gzip.h"
#include "base/data/binary.h"
#include "net/influxdb/write_queue/spool_record.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_all(struct kap_str text)
{
    while (text.n) {
        struct kap_spool_record r;
        size_t used = 1;
        if (kap_spool_record_read(text, &r)) {
            KAP_AUTO_BUF struct kap_buf again = { 0 };
            KAP_AUTO_BUF struct kap_buf lines = { 0 };
            const bool is_plain = (text.p[44] & ~1) == 0; /* no flags of a later version */
            used = kap_spool_record_bytes(text);
            kap_spool_record_write(&again, &r);
            if (again.n != used || (is_plain && memcmp(again.p, text.p, used) != 0))
                abort();
            if (r.raw_bytes < 1 << 20)
                (void)kap_gunzip(r.gzipped, r.raw_bytes, &lines);
        }
        text = kap_strn(text.p + used, text.n - used);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct kap_str text = kap_strn((const char *)data, size);
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    read_all(text);
    kap_buf_adds(&whole, "kqr1");
    kap_add_le32(&whole, (uint32_t)size);
    kap_add_le32(&whole, kap_spool_checksum(text));
    kap_buf_add(&whole, text);
    read_all(kap_buf_str(&whole));
    return 0;
}
