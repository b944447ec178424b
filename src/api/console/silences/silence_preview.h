/* Finds the alerts that a silence matches, which are its *hits*. The routes of silences.c use this to preview a silence
 * before it is created, to show a count with each listed silence, and to name the alerts of a silence that is to last
 * until they are OK.
 *
 * Threads: use it only on HTTP threads that may block. */
#ifndef KAP_API_CONSOLE_SILENCE_PREVIEW_H
#define KAP_API_CONSOLE_SILENCE_PREVIEW_H

#include "api/console/alerts/alert_select.h"
#include "base/containers/map.h"

#include <jansson.h>

/* The query for alert_select() that selects all open alerts, including acknowledged and silenced ones. */
extern const struct kap_alert_query silence_all_open;

/* Counts the alerts of the selection that each unexpired silence matches, whether it is active at present or not. The
 * caller frees the result with kap_map_free(), and reads it with silence_get_hits(). */
struct kap_map *silence_count_hits(const struct alert_selection *open);
size_t silence_get_hits(const struct kap_map *hits, const struct kap_silence *s);
/* Sets "alerts" in `json`, the definition of `s`, to the open alerts that `s` matches now. Returns KAP_ESTATE if there
 * are none, and KAP_ELIMIT if there are more than a silence can list. */
enum kap_status silence_name_alerts(const struct kap_api *api, const struct kap_silence *s, json_t *json,
                                    struct kap_arena *arena, struct kap_error *err);
/* Responds with what the silence defined by `json` would do, without storing it: which open alerts it matches, and
 * which notifications of the last day it would have prevented. May add a duration to `json`. */
void silence_reply_preview(const struct kap_api *api, struct kap_request *rq, json_t *json);
/* Writes the member "missed" of a preview, if the alerts of some tasks lack a tag that the silence requires.
 * Implemented in silence_misses.c. */
void silence_write_misses(const struct kap_api *api, const struct kap_silence *s, struct kap_arena *arena,
                          struct kap_json *j);
/* Responds with the page of unexpired silences that the request's "offset", "limit" and "filter" ask for. Implemented
 * in silence_list.c. */
void silence_list_page(const struct kap_api *api, struct kap_request *rq);

#endif
