/* Go's gob encoding: any bytes give one value as JSON, or one error. */
#include "server/import/gob.h"

#include <jansson.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *v = NULL;
    struct kap_error err = { 0 };
    if (kap_gob_read(kap_strn((const char *)data, size), &v, &err) == KAP_OK ? v == NULL : err.msg[0] == '\0')
        abort();
    json_decref(v);
    return 0;
}
