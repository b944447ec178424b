/* Implements oncall_upgrade.h, which keeps new on-call definitions from members that would misread them. */
#include "api/console/oncall_upgrade.h"

#include "alerts/silences/time_window.h"
#include "base/encoding/json_member.h"
#include "cluster/membership/cluster.h"

#include <strings.h>

/* The first protocol between members whose release knows both features. */
enum { AWAY_PROTOCOL = 8 };

/* Returns the name of a new feature that the value of `key` uses at any depth, or NULL if it uses none. */
static const char *find_new_feature(const char *key, json_t *value)
{
    const char *feature = NULL;
    if (json_is_string(value) && strcasecmp(key, "away") == 0)
        return "\"away\"";
    if (json_is_string(value) && strcasecmp(key, "hours") == 0 && kap_windows_have_span(kap_json_text(value)))
        return "a range of hours over several days";
    for (size_t i = 0; i < json_array_size(value) && !feature; i++)
        feature = find_new_feature(key, json_array_get(value, i));
    for (void *it = json_object_iter(value); it && !feature; it = json_object_iter_next(value, it))
        feature = find_new_feature(json_object_iter_key(it), json_object_iter_value(it));
    return feature;
}

enum kap_status kap_api_check_oncall_support(const struct kap_api *api, json_t *json, struct kap_error *err)
{
    const char *feature = find_new_feature("", json);
    if (feature && api->cluster && kap_cluster_has_older_member(api->cluster, AWAY_PROTOCOL))
        return kap_fail(err, KAP_ESTATE, "%s works once all members are upgraded", feature);
    return KAP_OK;
}
