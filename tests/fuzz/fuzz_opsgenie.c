/* Opsgenie's request to create an alert: any bytes give an error, or an open alert whose event survives encoding. */
#include "api/opsgenie/opsgenie_alert.h"
#include "base/memory/mem.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    json_auto_t *body = NULL;
    struct kap_opsgenie_alert request;
    struct kap_error err;
    if (kap_opsgenie_parse_body(kap_strn((const char *)data, size), &body, &err) != KAP_OK ||
        kap_opsgenie_read_alert(body, NULL, arena, &request, &err) != KAP_OK)
        return 0;
    request.alert.topic = KAP_STR("t");
    struct kap_event *ev = kap_open_ended_event_new(&request.alert), *back;
    kap_event_encode(ev, &encoded);
    if (kap_event_decode(kap_buf_str(&encoded), &back, &err) != KAP_OK || !kap_str_eq(back->id, ev->id) ||
        back->level == KAP_LEVEL_OK || !kap_event_is_open_ended(back))
        abort();
    kap_event_unref(back);
    kap_event_unref(ev);
    json_decref(request.alert.labels);
    return 0;
}
