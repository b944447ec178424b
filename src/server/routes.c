/* Lists the route tables of all modules, and registers them with the HTTP server (routes.h). A new table has to be
 * added here. */
#include "server/routes.h"

#include "api/v1/edits.h"
#include "api/v1/plan/page_effects.h"
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"
#include "api/v1/accounts/users.h"
#include "api/v1/validation.h"
#include "cluster/membership/cluster_api.h"
#include "server/audit/audit.h"
#include "server/backup/backup.h"
#include "server/crash/crashes.h"
#include "server/input_log.h"
#include "server/reload.h"
#include "base/memory/mem.h"
#include "api/compat/routes.h"
#include "api/console/routes.h"
#include "api/opsgenie/opsgenie.h"
#include "api/v1/write.h"

/* Callback of the HTTP server: returns true, and writes a warning to `ret`, if a change may not have its effect. That
 * is the case if it does not reach the members that send the alerts, or if a clock is off, because the change with the
 * latest timestamp wins. */
static bool get_change_warning(void *cluster, char *ret, size_t size)
{
    if (kap_cluster_is_separated(cluster)) {
        snprintf(ret, size,
                 "this member is cut off from members that send alerts, and changes may not reach them "
                 "until that ends: repeat the change at another member");
        return true;
    }
    return kap_cluster_get_clock_warning(cluster, ret, size);
}

void kap_api_add_routes(struct kap_httpd *h, const struct kap_api *api)
{
    const struct kap_route *const all[] = { kap_routes_basic,
                                            kap_routes_reload,
                                            kap_routes_write,
                                            kap_routes_write_influxdb,
                                            kap_routes_write_prometheus,
                                            kap_routes_query,
                                            kap_routes_alertmanager,
                                            kap_routes_alertmanager_silences,
                                            kap_routes_alertmanager_silence_edit,
                                            kap_routes_alertmanager_alerts,
                                            kap_routes_alertmanager_status,
                                            kap_routes_opsgenie,
                                            kap_routes_prometheus,
                                            kap_routes_tasks,
                                            kap_routes_templates,
                                            kap_routes_topics,
                                            kap_routes_edits,
                                            kap_routes_alert_events,
                                            kap_routes_alert_acknowledge,
                                            kap_routes_incidents,
                                            kap_routes_oncall,
                                            kap_routes_own_contacts,
                                            kap_routes_shift_changes,
                                            kap_routes_removals,
                                            kap_routes_report,
                                            kap_routes_alert_explain,
                                            kap_routes_inhibitions,
                                            kap_routes_heartbeats,
                                            kap_routes_alert_raise,
                                            kap_routes_alert_retire,
                                            kap_routes_alert_route,
                                            kap_routes_action_links,
                                            kap_routes_twilio_callbacks,
                                            kap_routes_handler_kinds,
                                            kap_routes_receivers,
                                            kap_routes_topic_sources,
                                            kap_routes_handler_test,
                                            kap_routes_hints,
                                            kap_routes_session,
                                            kap_routes_changes,
                                            kap_routes_history,
                                            kap_routes_deliveries,
                                            kap_routes_cluster_stats,
                                            kap_routes_activity,
                                            kap_routes_watching,
                                            kap_routes_promql,
                                            kap_routes_cluster,
                                            kap_routes_cluster_status,
                                            kap_routes_vars,
                                            kap_routes_logs,
                                            kap_routes_silences,
                                            kap_routes_recordings,
                                            kap_routes_replays,
                                            kap_routes_backtests,
                                            kap_routes_scripts,
                                            kap_routes_validation,
                                            kap_routes_plan,
                                            kap_routes_data,
                                            kap_routes_input,
                                            kap_routes_dead_letters,
                                            kap_routes_config,
                                            kap_routes_service_tests,
                                            kap_routes_storage,
                                            kap_routes_backup,
                                            kap_routes_subscriptions,
                                            kap_routes_databases,
                                            kap_routes_users,
                                            kap_routes_tokens,
                                            kap_routes_audit,
                                            kap_routes_records,
                                            kap_routes_metrics,
                                            kap_routes_explain,
                                            kap_routes_pprof };
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        kap_httpd_add(h, all[i], (void *)(uintptr_t)api);
    kap_httpd_add(h, kap_routes_crashes, api->crashes);
    kap_httpd_add(h, kap_routes_influxdb, (void *)(uintptr_t)api);
    kap_httpd_on_overload(h, kap_write_report_overload, (void *)(uintptr_t)api);
    kap_httpd_set_runner(h, kap_api_run_request_once, (void *)(uintptr_t)api);
    kap_httpd_set_warning_fn(h, get_change_warning, api->cluster);
}
