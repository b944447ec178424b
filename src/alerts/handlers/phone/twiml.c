/* Writes the TwiML of phone calls, as twiml.h describes. */
#include "alerts/handlers/phone/twiml.h"

#include "base/text/html.h"

/* The space that is kept for the last character of the text, the request to press 1, and the closing tags. */
enum { ENDING_BYTES = 200 };

/* Appends the text until `out` has `end` bytes. Characters that XML forbids would make Twilio end the call with an
 * error, so they become spaces, as invalid UTF-8 does. */
static void add_speech(struct kap_buf *out, struct kap_str text, size_t end)
{
    for (size_t at = 0; at < text.n && out->n < end;) {
        uint32_t rune = 0;
        const size_t n = kap_utf8_decode(text.p + at, text.n - at, &rune);
        const bool is_forbidden = n == 0 || rune < ' ' || rune == 0xfffe || rune == 0xffff;
        kap_html_text(out, is_forbidden ? KAP_STR(" ") : kap_strn(text.p + at, n));
        at += n ? n : 1;
    }
}

static void begin_gather(struct kap_buf *out, struct kap_str key_url)
{
    kap_buf_adds(out, "<Gather numDigits=\"1\" timeout=\"10\" action=\"");
    kap_html_text(out, key_url);
    kap_buf_adds(out, "\">");
}

void kap_twiml_write(struct kap_buf *out, struct kap_str text, unsigned times, struct kap_str key_url)
{
    const size_t end = out->n + KAP_TWIML_BYTES - ENDING_BYTES;
    kap_buf_adds(out, "<Response>");
    if (key_url.n)
        begin_gather(out, key_url);
    kap_buf_addf(out, "<Say loop=\"%u\">", times);
    add_speech(out, text, end);
    kap_buf_adds(out,
                 key_url.n ? " Press 1 to acknowledge.</Say></Gather><Say>Nothing was acknowledged.</Say>" : "</Say>");
    kap_buf_adds(out, "</Response>");
}

void kap_twiml_write_test(struct kap_buf *out, struct kap_str text, struct kap_str key_url)
{
    kap_buf_adds(out, "<Response><Say>");
    add_speech(out, text, out->n + KAP_TWIML_BYTES / 2);
    kap_buf_adds(out, "</Say>");
    begin_gather(out, key_url);
    kap_buf_adds(out, "<Say>Press 1 to complete the test.</Say></Gather></Response>");
}
