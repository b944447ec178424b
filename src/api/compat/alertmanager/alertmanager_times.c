/* Reads the forms of times that Alertmanager accepts besides RFC 3339 (kap_alertmanager_complete_time() in
 * alertmanager.h). Only the text is completed, so the usual parser still checks it. */
#include "api/compat/alertmanager/alertmanager.h"

#include "base/encoding/json_member.h"
#include "base/time/gotime.h"

void kap_alertmanager_complete_time(json_t *object, const char *key)
{
    const size_t date_bytes = strlen("2006-01-02");
    const struct kap_str text = kap_json_get_str(object, key);
    if (text.n < date_bytes || (text.n > date_bytes && !strchr("Tt ", text.p[date_bytes])))
        return;
    const char *clock = text.n > date_bytes ? text.p + date_bytes + 1 : "00:00";
    const size_t clock_bytes = strspn(clock, "0123456789:.,"), hour_bytes = strcspn(clock, ":");
    const char *zone = clock[clock_bytes] ? clock + clock_bytes : "Z";
    const bool has_seconds = clock_bytes > hour_bytes + strlen(":04"), lacks_colon = strlen(zone) == strlen("+0100");
    if (hour_bytes == 2 && has_seconds && clock[clock_bytes] && !lacks_colon)
        return;
    KAP_AUTO_BUF struct kap_buf complete = { 0 };
    kap_buf_addf(&complete, "%.*sT%s%.*s%s", (int)date_bytes, text.p, hour_bytes == 1 ? "0" : "", (int)clock_bytes,
                 clock, has_seconds ? "" : ":00");
    if (lacks_colon)
        kap_buf_addf(&complete, "%.3s:%s", zone, zone + 3);
    else
        kap_buf_adds(&complete, zone);
    if (kap_time_parse_end(kap_buf_str(&complete), &(int64_t){ 0 }, NULL) == KAP_OK)
        json_object_set_new(object, key, kap_json_tree_str(kap_buf_str(&complete)));
}
