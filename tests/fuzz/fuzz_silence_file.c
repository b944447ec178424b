/* Files of silences, with their windows and dates: any bytes give an error, or a form whose windows are read back
 * unchanged. */
#include "alerts/silences/time_window.h"
#include "base/memory/mem.h"
#include "config/definitions/silence_files.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *file = NULL;
    struct kap_error err;
    if (kap_silence_read_file(kap_strn((const char *)data, size), KAP_STR("x"), &file, &err) != KAP_OK)
        return 0;
    const json_t *windows = json_object_get(file, "windows");
    for (size_t i = 0; i < json_array_size(windows); i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        struct kap_window stored, typed[KAP_WINDOWS_MAX];
        size_t n = 0;
        if (kap_window_read(json_array_get(windows, i), &stored, &err) != KAP_OK)
            abort();
        kap_window_text(&stored, &text);
        json_auto_t *json = json_string(text.p);
        if (kap_windows_read(json, KAP_TIMES_MONTHLY_RANGES, typed, &n, &err) != KAP_OK || n != 1 ||
            memcmp(typed, &stored, sizeof stored) != 0)
            abort();
    }
    return 0;
}
