/* The health check that compares the members' settings: the services of handlers, the default texts, and the files of
 * sideload nodes. Only the leader's settings normally take effect, so a difference would otherwise show at a failover.
 *
 * The members ask each other for GET /ready anyway (problem_checks.c). The response to a member also has a digest of
 * each setting: an HMAC with a key that is new for each response. So no secret is sent, and digests cannot be looked up
 * or compared over time. Users see only the names of the settings. Any thread but the control loop may call this. */
#ifndef KAP_API_V1_PROBLEM_SETTINGS_H
#define KAP_API_V1_PROBLEM_SETTINGS_H

#include "api/v1/forwarding/fan_out.h"

/* Returns the digest of a value as a new JSON string. */
json_t *kap_problems_make_digest(const char *key, struct kap_str value);
/* Writes the digests of this member's settings into the JSON object that is open in `j`. */
void kap_problems_write_settings(const struct kap_api *api, struct kap_json *j);
/* Raises a problem for each setting that differs in one of the responses of the other members. */
void kap_problems_check_settings(const struct kap_api *api, const struct kap_member_responses *responses);
/* Returns whether such a problem is open. */
bool kap_problems_do_settings_differ(void);

#endif
