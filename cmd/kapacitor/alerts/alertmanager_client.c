/* Implements alertmanager_client.h. */
#include "alerts/alertmanager_client.h"

#include "client/program.h"

enum kap_status alertmanager_connect(const char *url, struct kap_client **ret, struct kap_error *err)
{
    KAP_TRY(kap_program_connect(url, false, ret, err));
    kap_client_set_token(*ret, KAP_STR(""));
    return KAP_OK;
}

bool alertmanager_is_at(const char *url)
{
    struct kap_client *c = NULL;
    struct kap_error err;
    json_auto_t *status = NULL;
    if (alertmanager_connect(url, &c, &err) == KAP_OK &&
        kap_client_call(c, "GET", "/ping", NULL, NULL, &err) == KAP_ENOTFOUND)
        (void)kap_client_call_json(c, "GET", "/api/v2/status", NULL, &status, &err);
    kap_client_free(c);
    return json_object_get(status, "versionInfo") != NULL;
}

enum kap_status alertmanager_fetch_list(struct kap_client *c, const char *path, json_t **ret, struct kap_error *err)
{
    json_auto_t *list = NULL;
    if (kap_client_call_json(c, "GET", path, NULL, &list, err) != KAP_OK)
        return kap_wrap(err, "%s", kap_client_get_url(c));
    if (!json_is_array(list))
        return kap_fail(err, KAP_EINVAL, "%s: %s is no list", kap_client_get_url(c), path);
    *ret = json_incref(list);
    return KAP_OK;
}
