/* Any form of a callback is read without being accepted, and any text fits into a call. */
#include "alerts/handlers/phone/twilio_signature.h"
#include "alerts/handlers/phone/twiml.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct kap_str text = kap_strn((const char *)data, size), url = KAP_STR("https://example.org/a/twilio/x");
    KAP_AUTO_BUF struct kap_buf twiml = { 0 };
    assert(!kap_twilio_verify_signature(KAP_STR("token"), url, text, text));
    kap_twiml_write(&twiml, text, 1, url);
    assert(twiml.n <= KAP_TWIML_BYTES);
    return 0;
}
