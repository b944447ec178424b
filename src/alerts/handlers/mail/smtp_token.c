/* Implements the cache of smtp_token.h, which keeps one OAuth access token for logins to the mail server. The token is
 * reused until shortly before it expires, or until the OAuth settings change. */
#include "alerts/handlers/mail/smtp_token.h"

#include "base/threads/lock.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

/* A token is replaced this long before it expires, so that it outlasts the SMTP session. */
#define MARGIN_NS KAP_MINUTE

static struct {
    kap_mutex lock;   /* Protects the other fields. It is not held while a token is fetched. */
    uint64_t request; /* A hash of the request that yielded the token. Changed settings need another token. */
    struct kap_buf token;
    int64_t until_ns; /* When the token has to be replaced, on the monotonic clock. */
} cache = { .lock = KAP_MUTEX("handlers/smtp_token") };

static uint64_t hash_request(const struct kap_oauth_request *r)
{
    KAP_AUTO_FREE char *text = kap_asprintf("%s\n%s\n%s\n%s", r->url.p, r->form.p, r->id.p, r->secret.p);
    return kap_str_hash(kap_str(text));
}

enum kap_status kap_smtp_get_token(const struct kap_oauth_request *request, struct kap_buf *token, bool *ret_is_new,
                                   struct kap_error *err)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const uint64_t hash = hash_request(request);
    kap_lock(&cache.lock);
    if (cache.request == hash && now_ns < cache.until_ns)
        kap_buf_add(token, kap_buf_str(&cache.token));
    kap_unlock(&cache.lock);
    *ret_is_new = token->n == 0;
    if (token->n)
        return KAP_OK;
    int64_t life_ns;
    KAP_TRY(kap_oauth_fetch_token(request, token, &life_ns, err));
    kap_lock(&cache.lock);
    cache.request = hash;
    cache.until_ns = now_ns + life_ns - MARGIN_NS;
    kap_buf_reset(&cache.token);
    kap_buf_add(&cache.token, kap_buf_str(token));
    kap_unlock(&cache.lock);
    return KAP_OK;
}

void kap_smtp_forget_token(void)
{
    kap_lock(&cache.lock);
    kap_buf_reset(&cache.token);
    kap_unlock(&cache.lock);
}
