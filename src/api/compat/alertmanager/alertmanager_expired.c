/* Implements alertmanager_expired.h. A sample of the expired posts suffices, because a wrong clock affects all. */
#include "api/compat/alertmanager/alertmanager_expired.h"

#include "alerts/state/events/labels.h"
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
/* The latest expired post of some alerts, by the hash of their ID and start. `lock` protects them. */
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

/* Returns the address in the post's `generatorURL`, without credentials. */
static struct kap_str name_sender(const struct kap_event *ev)
{
    const struct kap_str url = kap_labels_find_annotation(ev, "generatorURL");
    const struct kap_str address = url.n ? kap_url_find_public_address(url) : url;
    return address.n ? kap_utf8_cut(address, SENDER_BYTES_MAX) : KAP_STR("anonymous");
}

void kap_expired_posts_check(const struct kap_event *ev, int64_t starts_ns, int64_t ends_ns, int64_t mono_ns)
{
    int64_t late_ns;
    if (ev->level != KAP_LEVEL_OK && kap_problems_has_open(KAP_PROBLEM_POSTS_EXPIRED))
        kap_problem_end(KAP_PROBLEM_POSTS_EXPIRED, name_sender(ev));
    if (starts_ns == 0 || __builtin_sub_overflow(ev->time_ns, ends_ns, &late_ns) || late_ns < EXPIRED_NS ||
        !record_post(kap_str_hash(ev->id) ^ (uint64_t)starts_ns, ends_ns, mono_ns))
        return;
    const struct kap_str sender = name_sender(ev);
    kap_problem_raise(KAP_PROBLEM_POSTS_EXPIRED, sender,
                      "the alerts of the sender %.*s arrive %lld min after their end, so new ones page nobody",
                      KAP_STR_ARG(sender), (long long)(late_ns / KAP_MINUTE));
}
