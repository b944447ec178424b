/* The match of a handler and the filter of a list: any bytes give an error, or something that can be evaluated. */
#include "alerts/notify/match.h"
#include "alerts/silences/required_texts.h"
#include "alerts/state/listing/filter.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t rate_by_length(void *ctx, struct kap_required_text required)
{
    if (required.text.n == 0)
        abort();
    return required.text.n;
}

/* Makes a silence from the filter, and reads its patterns as the index of silences does. */
static void try_as_silence(struct kap_str filter)
{
    json_auto_t *json = json_pack("{s:s%, s:s}", "filter", filter.n ? filter.p : "", filter.n, "duration", "1h");
    struct kap_silence s;
    struct kap_error err;
    if (!json || kap_alert_filter_expand_in_silence(json, &err) != KAP_OK ||
        kap_silence_read(json, 1, &s, &err) != KAP_OK)
        return;
    (void)kap_silence_find_required_texts(&s, rate_by_length, NULL, s.arena);
    kap_silence_done(&s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_as_silence(kap_strn((const char *)data, size));
    struct kap_match *match;
    struct kap_error err;
    if (kap_match_new(kap_strn((const char *)data, size), &match, &err) != KAP_OK)
        return 0;
    struct kap_event *ev = kap_event_new();
    const struct kap_tag tag = { kap_sym_c("team"), KAP_STR("db") };
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&tag, 1);
    if (kap_match_try_event(match, ev) && kap_match_excludes_tags(match, ev))
        abort();
    kap_event_unref(ev);
    kap_match_free(match);
    return 0;
}
