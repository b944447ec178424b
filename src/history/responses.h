/* Reads what people have done about an alert from the history. Acknowledgements and handovers are silences
 * (alerts/silences/silence.h), which are deleted with their alerts. So history.c keeps the JSON text of each. An
 * escalation is recorded as a handover to the next step, under an ID that no stored handover has.
 *
 * Threads: a search is used by one thread. */
#ifndef KAP_HISTORY_RESPONSES_H
#define KAP_HISTORY_RESPONSES_H

#include "history/entries.h"

#include "base/containers/map.h"

#define KAP_ESCALATION_RESPONSE_ID "escalation"
/* The ID of an acknowledgement that an alert has inherited from its incident begins with this. */
#define KAP_INHERITED_ID_PREFIX "inherited-"

/* A search for the responses to one alert. */
struct kap_response_search {
    const struct kap_history_query *q;
    void (*fn)(void *ctx, const struct kap_recorded_response *r);
    void *ctx;
    /* The responses that were reported. A silence is stored again whenever one of its alerts is removed from it. */
    struct kap_map *reported;
};

/* Returns whether the JSON text is that of an acknowledgement or a handover. */
bool kap_response_is_defined_by(struct kap_str definition);
/* Appends the journal record of the response with this JSON text. It is equal on all members. */
void kap_response_write_record(struct kap_str definition, struct kap_buf *out);
/* Returns whether a journal record is that of a response. */
bool kap_response_is_record(struct kap_str record);
/* Reads the silence in a journal record, for the caller to free with kap_silence_done(). Returns false for any other
 * record. */
bool kap_response_read_record(struct kap_str record, struct kap_silence *ret);
/* Reports the response, if it matches the struct kap_response_search in `ctx` and was not reported yet. */
void kap_response_search_examine(void *ctx, const struct kap_silence *s);

#endif
