/* Implements the token source for Kafka's OAUTHBEARER login, which kafka_oauth.h explains. It caches nothing: each
 * refresh passes librdkafka the fixed token or a newly fetched one. */
#include "alerts/handlers/brokers/kafka_oauth.h"

#include "base/time/clock.h"
#include "base/time/duration.h"

/* The lifetime that is assumed for a fixed token, whose real expiry is unknown. */
#define FIXED_TOKEN_LIFE_NS (365 * 24 * KAP_HOUR)

struct kap_kafka_tokens {
    /* Owns this struct and all its strings. */
    struct kap_arena *arena;
    /* The request for the token endpoint. Unused with a fixed token. */
    struct kap_oauth_request request;
    /* The fixed token, or NULL if tokens are fetched. */
    const char *fixed_token;
    /* The Kafka principal, which is the OAuth client ID. */
    const char *principal;
    /* SASL extensions, as alternating names and values. */
    const char **extensions;
    /* Number of strings in `extensions`, two for each extension. */
    size_t nextensions;
    /* Is subtracted from the lifetime of each token. */
    int64_t margin_ns;
};

enum kap_status kap_kafka_oauth_check(const struct kap_kafka_oauth *o, struct kap_error *err)
{
    const char *service = o->service.n ? o->service.p : "custom";
    const bool azure = strcasecmp(service, "azuread") == 0, auth0 = strcasecmp(service, "auth0") == 0;
    if (!azure && !auth0 && strcasecmp(service, "custom") != 0)
        return kap_fail(err, KAP_EINVAL, "sasl-oauth-service \"%s\" is not custom, auth0 or azuread", service);
    if (o->access_token.n)
        return o->client.token_url.n || o->service.n
                   ? kap_fail(err, KAP_EINVAL, "sasl-access-token excludes sasl-oauth-service and sasl-oauth-token-url")
                   : KAP_OK;
    if (!o->client.id.n || !o->client.secret.n)
        return kap_fail(err, KAP_EINVAL, "sasl-oauth-client-id and sasl-oauth-client-secret are needed");
    if (azure ? !o->client.tenant_id.n : !o->client.token_url.n)
        return kap_fail(err, KAP_EINVAL, "%s is needed", azure ? "sasl-oauth-tenant-id" : "sasl-oauth-token-url");
    return KAP_OK;
}

void kap_kafka_tokens_refresh(const struct kap_kafka_tokens *s, rd_kafka_t *rk)
{
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    struct kap_error err = { 0 };
    int64_t life_ns = FIXED_TOKEN_LIFE_NS;
    if (s->fixed_token)
        kap_buf_adds(&token, s->fixed_token);
    else if (kap_oauth_fetch_token(&s->request, &token, &life_ns, &err) != KAP_OK) {
        rd_kafka_oauthbearer_set_token_failure(rk, err.msg);
        return;
    }
    const int64_t until_ns = kap_clock_wall(&kap_clock_system) + KAP_MAX(life_ns - s->margin_ns, KAP_S);
    char why[256];
    if (rd_kafka_oauthbearer_set_token(rk, token.p, until_ns / KAP_MS, s->principal, s->extensions, s->nextensions, why,
                                       sizeof why) != RD_KAFKA_RESP_ERR_NO_ERROR)
        rd_kafka_oauthbearer_set_token_failure(rk, why);
}

struct kap_kafka_tokens *kap_kafka_tokens_new(const struct kap_kafka_oauth *o)
{
    struct kap_arena *arena = kap_arena_new_small();
    struct kap_kafka_tokens *s = KAP_ARENA_NEW(arena, struct kap_kafka_tokens);
    struct kap_oauth_client client = o->client;
    if (kap_str_is_nocase(o->service, "azuread"))
        client.token_url = KAP_STR("");
    s->arena = arena;
    s->margin_ns = o->margin_ns;
    s->principal = kap_arena_str(arena, client.id).p;
    if (o->access_token.n)
        s->fixed_token = kap_arena_str(arena, o->access_token).p;
    else
        s->request = kap_oauth_make_request(&client, arena);
    s->nextensions = 2 * o->extensions.n;
    s->extensions = KAP_ARENA_ARRAY(arena, const char *, s->nextensions + 1);
    for (size_t i = 0; i < o->extensions.n; i++) {
        s->extensions[2 * i] = kap_arena_strdup(arena, o->extensions.v[i].key.p);
        s->extensions[2 * i + 1] = kap_arena_strdup(arena, o->extensions.v[i].value.s.p);
    }
    return s;
}

void kap_kafka_tokens_free(struct kap_kafka_tokens *s)
{
    if (s)
        kap_arena_free(s->arena);
}
