/* Implements shift_notices.h. Each member's announcer looks for new shifts at the same times. The notices of one shift
 * are a shared call (base/daemon/shared_call.h), so only one member sends them. */
#include "api/console/shift_notices.h"

#include "api/console/handlers/handler_test.h"
#include "base/daemon/shadow.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/timer.h"
#include "base/time/duration.h"
#include "cluster/side_effects/shared_calls.h"
#include "oncall/shift_changes.h"

#define INTERVAL_NS (5 * KAP_S)
/* The announcer stays this far behind the clock, so that an override that begins now has reached all members. */
#define LAG_NS (2 * KAP_S)
/* A shift that began longer ago is not announced, as after a step of the clock. */
#define OLDEST_NS (10 * KAP_MINUTE)
/* If one member takes longer for the notices of a shift, another one sends them as well. */
#define CALL_NS (2 * KAP_MINUTE)

/* The most contacts of a person, and how many of them are tried for a notice. */
enum { CONTACTS = 16, ATTEMPTS = 2 };

/* --- Telling a person --- */

/* The IDs of a person's contacts, copied so that the notice can be sent after the lookup. */
struct contact_ids {
    struct kap_arena *arena;
    struct kap_str v[CONTACTS];
    size_t n;
};

static void note_contact(void *ctx, struct kap_str contact)
{
    struct contact_ids *ids = ctx;
    if (ids->n < CONTACTS)
        ids->v[ids->n++] = kap_arena_str(ids->arena, contact);
}

/* Contacts with a `match` come last, because people use it to keep a loud contact for severe alerts. */
struct kap_str kap_notices_tell_person(const struct kap_api *api, struct kap_str person, struct kap_str text,
                                       int64_t time_ns, struct kap_arena *arena)
{
    struct contact_ids ids = { .arena = arena };
    size_t attempts = 0;
    (void)kap_oncall_each_contact(api->oncall, person, note_contact, &ids);
    for (size_t i = 0; i < 2 * ids.n && attempts < ATTEMPTS; i++) {
        const struct kap_str id = ids.v[i < ids.n ? i : i - ids.n];
        struct kap_handler *h = kap_topics_find_handler(api->topics, KAP_STR(""), id);
        struct kap_error err;
        const bool is_tried = h && (h->match != NULL) == (i >= ids.n) && kap_oncall_takes_notices(h) &&
                              kap_handler_is_in_hours(h, kap_clock_wall(api->clock));
        const bool is_sent = is_tried && kap_handler_send_notice(api, h, text, time_ns, &err) == KAP_SENT;
        kap_handler_unref(h);
        if (is_sent)
            return id;
        attempts += is_tried;
    }
    return KAP_STR("");
}

/* --- The announcer --- */

struct kap_shift_announcer {
    const struct kap_api *api;
    struct kap_shared_calls *shared_calls;
    struct kap_timer timer;
    /* The wall-clock time up to which shifts have been announced. Only the timer uses it. */
    int64_t done_ns;
    /* The state that kap_oncall_list_shift_starts() keeps. Only the timer uses it. */
    json_t *seen;
    /* Set when the announcer is freed, to end the wait for another member's call. */
    _Atomic bool cancel;
};

struct announcement {
    const struct kap_api *api;
    const struct kap_shift_start *start;
};

static void log_failure(const struct kap_shift_start *start, struct kap_str to, const char *why)
{
    kap_log(KAP_LOG_WARN, "oncall", "cannot announce a shift", kap_kv_n("schedule", start->schedule),
            kap_kv_n("to", to), kap_kv_s("err", why));
}

/* The body of the shared call. It succeeds even if a notice fails, or the next member would repeat the other ones. */
static bool send_notices(void *ctx, struct kap_shared_call_result *ret)
{
    const struct announcement *a = ctx;
    const struct kap_shift_start *start = a->start;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_handler *h = kap_oncall_find_announcing_handler(a->api->oncall, start->handler);
    struct kap_error err;
    for (size_t i = 0; i < start->npeople; i++)
        if (kap_notices_tell_person(a->api, start->people[i], start->text, kap_clock_wall(a->api->clock), arena).n == 0)
            log_failure(start, start->people[i], "no contact has accepted the message");
    if (start->handler.n &&
        (!h || kap_handler_send_notice(a->api, h, start->text, kap_clock_wall(a->api->clock), &err) != KAP_SENT))
        log_failure(start, start->handler, h ? err.msg : "there is no such handler that sends messages");
    kap_handler_unref(h);
    return true;
}

static void announce_shift(struct kap_shift_announcer *a, const struct kap_shift_start *start)
{
    const struct kap_shared_call_spec spec = { .task = KAP_STR("oncall:shifts"), /* No task has such an ID. */
                                               .name = start->key,
                                               .most_ns = CALL_NS,
                                               .cancel = &a->cancel,
                                               .run = send_notices,
                                               .ctx = &(struct announcement){ a->api, start } };
    struct kap_shared_call_result result = { 0 };
    if (kap_shared_call_run(a->shared_calls, &spec, &result) == KAP_SHARED_CALL_KNOWN)
        kap_buf_done(&result.data);
}

static int64_t on_timer(void *ctx)
{
    struct kap_shift_announcer *a = ctx;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const int64_t until_ns = kap_clock_wall(a->api->clock) - LAG_NS;
    struct kap_shift_start *starts;
    const size_t n = kap_oncall_list_shift_starts(a->api->oncall, KAP_MAX(a->done_ns, until_ns - OLDEST_NS), until_ns,
                                                  a->seen, arena, &starts);
    a->done_ns = until_ns;
    /* A server that was removed from its cluster still has the schedules, which the cluster announces. */
    for (size_t i = 0; i < n && !a->cancel && !kap_cluster_is_removed(a->api->cluster); i++)
        announce_shift(a, &starts[i]);
    return INTERVAL_NS - kap_clock_wall(a->api->clock) % INTERVAL_NS;
}

struct kap_shift_announcer *kap_shift_announcer_new(const struct kap_api *api, struct kap_shared_calls *shared_calls)
{
    struct kap_shift_announcer *a = KAP_NEW(struct kap_shift_announcer);
    a->api = api;
    a->shared_calls = shared_calls;
    a->done_ns = kap_clock_wall(api->clock);
    a->seen = json_object();
    if (!kap_is_shadow())
        kap_timer_start(&a->timer, "shift notices", on_timer, a, INTERVAL_NS);
    return a;
}

void kap_shift_announcer_free(struct kap_shift_announcer *a)
{
    if (!a)
        return;
    a->cancel = true;
    (void)kap_timer_stop(&a->timer);
    json_decref(a->seen);
    kap_free(a);
}
