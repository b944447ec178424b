/* Writes TwiML, the XML that tells Twilio what to do in a phone call (https://www.twilio.com/docs/voice/twiml).
 *
 * Ownership: output is appended to the caller's buffer. Threads: thread-safe. */
#ifndef KAP_ALERTS_HANDLERS_TWIML_H
#define KAP_ALERTS_HANDLERS_TWIML_H

#include "base/containers/buf.h"

enum { KAP_TWIML_BYTES = 4000 }; /* Twilio refuses a call with a longer document. */

/* Appends a document that reads the text aloud so many `times`, and hangs up. The text may have any bytes, and is cut
 * to fit. Unless `key_url` is empty, the person is asked to press 1, and Twilio posts the pressed key to that URL. */
void kap_twiml_write(struct kap_buf *out, struct kap_str text, unsigned times, struct kap_str key_url);

/* Appends the document of a test call, which reads the text, and then asks for the key 1. */
void kap_twiml_write_test(struct kap_buf *out, struct kap_str text, struct kap_str key_url);

#endif
