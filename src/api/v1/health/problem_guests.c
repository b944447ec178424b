/* Raises the problems about callers without credentials, and about refused senders of alerts and points
 * (api/http/authentication/guests.h). */
#include "api/v1/health/problem_checks.h"

#include "api/http/authentication/guests.h"
#include "base/daemon/problems.h"
#include "base/time/duration.h"

static void check_anonymous(const struct kap_api *api, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf callers = { 0 }, permissions = { 0 };
    const char *names[KAP_PERMISSIONS];
    const size_t n = kap_permission_names(kap_users_get_anonymous_permissions(api->users), names);
    if (n == 0)
        return;
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(&permissions, "%s%s", i ? ", " : "", names[i]);
    (void)kap_guests_list(api->guests, KAP_GUEST_ACCEPTED, now_ns, &callers);
    kap_problem_raise(KAP_PROBLEM_TOKENS_MISSING, KAP_STR("accepted"),
                      "everybody has the permissions of the user anonymous (%s); callers without credentials within a "
                      "day, since this member's start: %s",
                      permissions.p, callers.n ? callers.p : "none");
}

/* Unlike an overload, this suspends no deadman. It lasts until somebody corrects the writer, and the real outages of
 * all other hosts in the database would stay hidden for that long. */
static void report_refused_writer(struct kap_str writer, const char *database, const char *refusal)
{
    kap_problem_raise(KAP_PROBLEM_WRITES_REFUSED, kap_str(database),
                      "the writes of %.*s to database %s are too large, so no task sees its hosts: make it send "
                      "smaller batches, or raise [http] max-write-size (%s)",
                      KAP_STR_ARG(writer), database, refusal);
    kap_problem_limit_delay(KAP_PROBLEM_WRITES_REFUSED, kap_str(database), 0);
}

static void report_refused_sender(struct kap_str sender, const char *database, const char *refusal,
                                  int64_t refused_for_ns)
{
    if (refused_for_ns < KAP_LASTING_REFUSALS_NS)
        return;
    if (database)
        report_refused_writer(sender, database, refusal);
    else
        kap_problem_raise(KAP_PROBLEM_ALERTS_REFUSED, sender, "the requests of the sender %.*s keep being refused: %s",
                          KAP_STR_ARG(sender), refusal);
}

/* Raises a problem that pages for the guests that have lost their access, and a warning for strangers. A site that has
 * given nobody credentials cannot tell them apart, because it may have lost its data, as a container without a volume
 * does. So it also pages for a stranger that keeps sending. */
static void check_refused_guests(const struct kap_api *api, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf locked_out = { 0 }, strangers = { 0 };
    int64_t refused_for_ns = kap_guests_list(api->guests, KAP_GUEST_LOCKED_OUT, now_ns, &locked_out);
    const int64_t stranger_refused_for_ns = kap_guests_list(api->guests, KAP_GUEST_STRANGER, now_ns, &strangers);
    if (stranger_refused_for_ns >= KAP_LASTING_REFUSALS_NS && !kap_guests_site_has_credentials(api->guests)) {
        kap_buf_addf(&locked_out, "%s%s", locked_out.n ? ", " : "", strangers.p);
        refused_for_ns = stranger_refused_for_ns;
    } else if (strangers.n) {
        kap_problem_raise(KAP_PROBLEM_TOKENS_MISSING, KAP_STR("refused"),
                          "points, alerts or pings from %s are refused, because they have no credentials that work",
                          strangers.p);
    }
    if (locked_out.n)
        kap_problem_raise(KAP_PROBLEM_PASSWORD_REFUSED, KAP_STR(KAP_ANONYMOUS),
                          "points, alerts or pings from %s are refused, because they have no credentials that work",
                          locked_out.p);
    if (refused_for_ns >= KAP_LASTING_REFUSALS_NS)
        kap_problem_limit_delay(KAP_PROBLEM_PASSWORD_REFUSED, KAP_STR(KAP_ANONYMOUS), 0);
}

void kap_problems_check_guests(const struct kap_api *api)
{
    if (!api->guests)
        return;
    const int64_t now_ns = kap_clock_wall(api->clock);
    check_refused_guests(api, now_ns);
    kap_guests_each_refused_sender(api->guests, now_ns, report_refused_sender);
    check_anonymous(api, now_ns);
}
