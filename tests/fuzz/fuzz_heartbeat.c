/* Declarations of heartbeats: any bytes give an error, or a stored form that is read back unchanged. */
#include "base/memory/mem.h"
#include "config/definitions/heartbeats.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *stored = NULL, *back = NULL;
    struct kap_error err;
    if (kap_heartbeat_rule_read_file(KAP_STR("x"), kap_strn((const char *)data, size), &stored, &err) != KAP_OK)
        return 0;
    KAP_AUTO_FREE char *text = json_dumps(stored, JSON_COMPACT);
    if (kap_heartbeat_rule_read_file(KAP_STR("x"), kap_str(text), &back, &err) != KAP_OK || !json_equal(stored, back))
        abort();
    return 0;
}
