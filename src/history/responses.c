/* Implements responses.h. */
#include "history/responses.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "history/blocks.h"

bool kap_response_is_defined_by(struct kap_str definition)
{
    json_auto_t *json = json_loadb(definition.p, definition.n, JSON_ALLOW_NUL, NULL);
    return kap_str_is(kap_json_get_str(json, "kind"), "on-it");
}

static const struct kap_silence_alert *find_alert(const struct kap_silence *s, const struct kap_history_query *q)
{
    for (size_t i = 0; i < s->nalerts; i++)
        if (kap_str_eq(q->event, s->alerts[i].event) && kap_history_matches(q->topic, s->alerts[i].topic))
            return &s->alerts[i];
    return NULL;
}

void kap_response_search_examine(const struct kap_response_search *search, struct kap_str definition)
{
    json_auto_t *json = json_loadb(definition.p, definition.n, JSON_ALLOW_NUL, NULL);
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct kap_silence s;
    if (kap_silence_read(json, 0, &s, NULL) != KAP_OK)
        return;
    const struct kap_silence_alert *a = find_alert(&s, search->q);
    kap_buf_addf(&key, "%lld %.*s %.*s", (long long)s.created_ns, KAP_STR_ARG(s.author), KAP_STR_ARG(s.comment));
    if (a && s.created_ns >= search->q->from_ns && s.created_ns < search->q->to_ns &&
        !kap_map_put(search->reported, kap_buf_str(&key), search->reported)) {
        const bool is_handover = a->handed_by.n > 0;
        search->fn(search->ctx, &(struct kap_recorded_response){ .at_ns = s.created_ns,
                                                                 .by = is_handover ? a->handed_by : s.author,
                                                                 .note = s.comment,
                                                                 .to = is_handover ? s.author : KAP_STR("") });
    }
    kap_silence_done(&s);
}
