/* Generates and validates random (version 4) UUIDs of RFC 4122, in their text form of 36 characters. The functions only
 * touch their arguments. */
#ifndef KAP_BASE_UUID_H
#define KAP_BASE_UUID_H

#include "base/numbers/random.h"
#include "base/text/str.h"

#define KAP_UUID_LEN 36
/* A UUID as a NUL-terminated string. */
typedef char kap_uuid[KAP_UUID_LEN + 1];

void kap_uuid_new(kap_uuid out); /* Generates a UUID with the kernel's secure random generator. */
/* Generates a repeatable UUID with the seeded generator `r`. */
void kap_uuid_random(struct kap_random *r, kap_uuid out);
/* Returns whether `s` has the form of a UUID: hexadecimal digits in groups of 8-4-4-4-12. The version is not
 * checked. */
bool kap_uuid_valid(struct kap_str s);

#endif
