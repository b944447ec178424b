/* Implements alertmanager_expired.h. A sample of the expired posts suffices, because a wrong clock affects all. */
#include "api/compat/alertmanager/alertmanager_expired.h"

#include "alerts/state/events/labels.h"
#include "api/http/request.h"
#include "base/daemon/problems.h"
#include "base/network/url.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"

/* A post counts as expired if it arrives this long after its end. A script may report a recovery in each of its runs,
 * with the present time as the end. */
#define EXPIRED_NS KAP_MINUTE
/* How long an alert keeps its place in the sample without a new end. */
#define SAMPLE_NS (5 * KAP_MINUTE)
enum { SAMPLES = 256, SENDER_BYTES_MAX = 200 };

static kap_mutex lock = KAP_MUTEX("alertmanager/expired");
/* The latest expired post of some alerts, by the hash of their sender, ID and start. `lock` protects them. */
static struct sample {
    uint64_t hash;
    int64_t ends_ns, until_mono_ns;
} samples[SAMPLES];

/* Records an expired post, and returns whether its end is later than that of the alert's previous one. */
static bool record_post(uint64_t hash, int64_t ends_ns, int64_t mono_ns)
{
    struct sample *s = &samples[hash % SAMPLES];
    kap_lock(&lock);
    const bool is_free = s->until_mono_ns <= mono_ns;
    const bool has_advanced = !is_free && s->hash == hash && ends_ns > s->ends_ns;
    if (is_free || has_advanced)
        *s = (struct sample){ hash, ends_ns, mono_ns + SAMPLE_NS };
    kap_unlock(&lock);
    return has_advanced;
}

/* Forgets the alert's expired post, and returns whether there was one. */
static bool forget_post(uint64_t hash)
{
    struct sample *s = &samples[hash % SAMPLES];
    kap_lock(&lock);
    const bool was_recorded = s->hash == hash;
    if (was_recorded)
        *s = (struct sample){ 0 };
    kap_unlock(&lock);
    return was_recorded;
}

/* Appends the address in the post's `generatorURL`, without credentials, or else the request's login or address. */
static void name_sender(const struct kap_request *rq, const struct kap_event *ev, struct kap_buf *out)
{
    char peer[INET6_ADDRSTRLEN];
    const struct kap_str url = kap_labels_find_annotation(ev, "generatorURL"), user = kap_request_user(rq);
    const struct kap_str address = url.n ? kap_url_find_public_address(url) : url;
    const struct kap_str token = kap_request_get_login(rq)->token;
    if (address.n)
        kap_buf_add(out, kap_utf8_cut(address, SENDER_BYTES_MAX));
    else if (token.n)
        kap_buf_addf(out, "%.*s/%.*s", KAP_STR_ARG(user), KAP_STR_ARG(token));
    else if (user.n)
        kap_buf_add(out, user);
    else
        kap_buf_adds(out, kap_request_is_from_member(rq) ? "anonymous" : kap_request_peer(rq, peer));
}

/* Several senders may have one name, as behind a proxy. So the problem ends only when an alert that has arrived expired
 * arrives in time, or else by itself. */
void kap_expired_posts_check(const struct kap_request *rq, const struct kap_event *ev, int64_t starts_ns,
                             int64_t ends_ns, int64_t mono_ns)
{
    int64_t late_ns = 0;
    const bool may_end = ev->level != KAP_LEVEL_OK && kap_problems_has_open(KAP_PROBLEM_POSTS_EXPIRED);
    const bool is_expired = !__builtin_sub_overflow(ev->time_ns, ends_ns, &late_ns) && late_ns >= EXPIRED_NS;
    if (starts_ns == 0 || !(may_end || is_expired))
        return;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    name_sender(rq, ev, &name);
    const struct kap_str sender = kap_buf_str(&name);
    const uint64_t hash = (kap_str_hash(sender) * 31 + kap_str_hash(ev->id)) ^ (uint64_t)starts_ns;
    if (may_end && forget_post(hash))
        kap_problem_end(KAP_PROBLEM_POSTS_EXPIRED, sender);
    else if (is_expired && record_post(hash, ends_ns, mono_ns))
        kap_problem_raise(KAP_PROBLEM_POSTS_EXPIRED, sender,
                          "the alerts of the sender %.*s arrive %lld min after their end, so new ones page nobody",
                          KAP_STR_ARG(sender), (long long)(late_ns / KAP_MINUTE));
}
