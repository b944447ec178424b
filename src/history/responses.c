/* Implements responses.h. */
#include "history/responses.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "history/blocks.h"

/* A record has a version, this kind, and the JSON text. history.c lists the other kinds. */
enum { RECORD_VERSION = 2, RECORD_KIND = 7 };

bool kap_response_is_defined_by(struct kap_str definition)
{
    json_auto_t *json = json_loadb(definition.p, definition.n, JSON_ALLOW_NUL, NULL);
    return kap_str_is(kap_json_get_str(json, "kind"), "on-it");
}

void kap_response_write_record(struct kap_str definition, struct kap_buf *out)
{
    kap_buf_addc(out, RECORD_VERSION);
    kap_buf_addc(out, RECORD_KIND);
    kap_buf_add(out, definition);
}

/* Returns the JSON text in a record, or an empty string if it is not that of a response. */
static struct kap_str get_definition(struct kap_str record)
{
    const bool is_response = record.n > 2 && record.p[0] == RECORD_VERSION && record.p[1] == RECORD_KIND;
    return is_response ? kap_strn(record.p + 2, record.n - 2) : KAP_STR("");
}

bool kap_response_is_record(struct kap_str record)
{
    return get_definition(record).n > 0;
}

bool kap_response_read_record(struct kap_str record, struct kap_silence *ret)
{
    const struct kap_str definition = get_definition(record);
    json_auto_t *json = definition.n ? json_loadb(definition.p, definition.n, JSON_ALLOW_NUL, NULL) : NULL;
    return json && kap_silence_read(json, 0, ret, NULL) == KAP_OK;
}

static const struct kap_silence_alert *find_alert(const struct kap_silence *s, const struct kap_history_query *q)
{
    for (size_t i = 0; i < s->nalerts; i++)
        if (kap_str_eq(q->event, s->alerts[i].event) && kap_history_matches(q->topic, s->alerts[i].topic))
            return &s->alerts[i];
    return NULL;
}

void kap_response_search_examine(void *ctx, const struct kap_silence *s)
{
    const struct kap_response_search *search = ctx;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    const struct kap_silence_alert *a = find_alert(s, search->q);
    kap_buf_addf(&key, "%lld %.*s %.*s", (long long)s->created_ns, KAP_STR_ARG(s->author), KAP_STR_ARG(s->comment));
    if (a && s->created_ns >= search->q->from_ns && s->created_ns < search->q->to_ns &&
        !kap_map_put(search->reported, kap_buf_str(&key), search->reported)) {
        const bool is_escalation = kap_str_is(s->id, KAP_ESCALATION_RESPONSE_ID),
                   is_handover = a->handed_by.n > 0 && !is_escalation;
        search->fn(search->ctx, &(struct kap_recorded_response){ .at_ns = s->created_ns,
                                                                 .by = is_handover ? a->handed_by : s->author,
                                                                 .note = s->comment,
                                                                 .to = is_handover ? s->author : KAP_STR(""),
                                                                 .is_escalation = is_escalation });
    }
}
