/* Translates the body of Opsgenie's request "Create Alert" into an open-ended alert
 * (alerts/state/events/posted_event.h). As in Opsgenie, a text that is too long is cut, and a member that cannot be
 * used is ignored, so that no page is lost over a detail. The functions are thread-safe. */
#ifndef KAP_API_OPSGENIE_ALERT_H
#define KAP_API_OPSGENIE_ALERT_H

#include "alerts/state/events/posted_event.h"

struct kap_definitions;

enum { KAP_OPSGENIE_RESPONDERS_MAX = 50 };

struct kap_opsgenie_alert {
    /* The caller sets its topic and times, and its key if that is empty because the request has no alias. */
    struct kap_open_ended_alert alert;
    /* The names of the teams, schedules, escalations and users that the alert is for. A responder that has only an ID
     * has that as its name. */
    struct kap_str responders[KAP_OPSGENIE_RESPONDERS_MAX];
    size_t nresponders;
    /* The name of the first responder beyond the limit, or an empty string. */
    struct kap_str first_left_out;
};

/* Parses the body of any request, and repairs the flaws in its texts (base/encoding/json_repair.h). The caller owns the
 * result. Returns KAP_EINVAL if it is not JSON. */
enum kap_status kap_opsgenie_parse_body(struct kap_str body, json_t **ret, struct kap_error *err);
/* Reads a request's body. Returns KAP_EINVAL if it is not an object with a message. The texts of the result are in the
 * arena, and on success the caller owns `ret->alert.labels`. `definitions`, which may be NULL, decide which of too many
 * labels are kept. */
enum kap_status kap_opsgenie_read_alert(const json_t *body, struct kap_definitions *definitions,
                                        struct kap_arena *arena, struct kap_opsgenie_alert *ret, struct kap_error *err);
/* Returns the member "message", "description" or "note" of a request, cut to its limit, or an empty string if it is
 * missing. The result is in the arena. */
struct kap_str kap_opsgenie_read_text(const json_t *body, const char *member, struct kap_arena *arena);
/* Returns the key of the alert that has this alias. The result is in the arena. */
struct kap_str kap_opsgenie_make_key(struct kap_str alias, struct kap_arena *arena);

#endif
