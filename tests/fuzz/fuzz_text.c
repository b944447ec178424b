/* Files that people save: any bytes give a text or one error; a text is UTF-8 with line feeds, and stays as it is. */
#include "base/memory/mem.h"
#include "base/text/text.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(struct kap_str s)
{
    uint32_t rune = 0;
    for (size_t i = 0, n; i < s.n; i += n) {
        n = kap_utf8_decode(s.p + i, s.n - i, &rune);
        if (n == 0 || rune == '\0' || rune == '\r')
            abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_AUTO_BUF struct kap_buf again = { 0 };
    struct kap_error err = { .msg = "" };
    kap_buf_addn(&text, data, size);
    if (kap_text_decode(&text, &err) != KAP_OK) {
        if (text.n != size || err.msg[0] == '\0')
            abort();
        return 0;
    }
    check(kap_buf_str(&text));
    kap_buf_add(&again, kap_buf_str(&text));
    if (kap_utf8_bom_length(kap_buf_str(&text)) == 0 &&
        (kap_text_decode(&again, &err) != KAP_OK || !kap_str_eq(kap_buf_str(&text), kap_buf_str(&again))))
        abort();
    return 0;
}
