#include "protocol/claims/claims.h"

#include "base/mem.h"

enum state { FREE, TAKEN, DONE };

struct claim {
    uint64_t key; /* 0: no claim */
    int64_t until_ns;
    int64_t code;
    uint64_t size;
    uint32_t asked; /* how often this member had such work */
    uint16_t owner; /* in `members` */
    uint8_t state;
};

struct table { /* open addressing */
    struct claim *v;
    size_t used, cap;
};

struct kap_claims {
    struct kap_claims_options opts;
    struct table latest, before;
    int64_t turned_ns;
    kap_uuid *members; /* that had claims */
    size_t nmembers, members_cap;
};

/* --- tables --- */

static struct claim *place_of(const struct table *t, uint64_t key)
{
    size_t i = (size_t)(key * UINT64_C(0x9e3779b97f4a7c15) >> 20) & (t->cap - 1);
    while (t->v[i].key && t->v[i].key != key)
        i = (i + 1) & (t->cap - 1);
    return &t->v[i];
}

static struct claim *find_in(const struct table *t, uint64_t key)
{
    struct claim *c = t->cap ? place_of(t, key) : NULL;
    return c && c->key ? c : NULL;
}

static void grow(struct table *t)
{
    const struct table old = *t;
    t->cap = old.cap ? 2 * old.cap : 256;
    t->v = KAP_ARRAY(struct claim, t->cap);
    for (size_t i = 0; i < old.cap; i++)
        if (old.v[i].key)
            *place_of(t, old.v[i].key) = old.v[i];
    kap_free(old.v);
}

static struct claim *find(const struct kap_claims *c, uint64_t key)
{
    struct claim *found = find_in(&c->latest, key);
    return found ? found : find_in(&c->before, key);
}

static void turn(struct kap_claims *c, int64_t now_ns)
{
    kap_free(c->before.v);
    c->before = c->latest;
    c->latest = (struct table){ 0 };
    c->turned_ns = now_ns;
}

static struct claim *find_or_add(struct kap_claims *c, uint64_t key, int64_t now_ns)
{
    struct claim *found = find(c, key);
    if (found)
        return found;
    if (now_ns - c->turned_ns > KAP_CLAIMS_NS || c->latest.used >= KAP_CLAIMS_MAX)
        turn(c, now_ns);
    if (4 * (c->latest.used + 1) > 3 * c->latest.cap)
        grow(&c->latest);
    c->latest.used++;
    found = place_of(&c->latest, key);
    found->key = key;
    return found;
}

static uint16_t place_of_member(struct kap_claims *c, const char *member)
{
    size_t i = 0;
    while (i < c->nmembers && strcmp(c->members[i], member) != 0)
        i++;
    if (i == c->nmembers && i < UINT16_MAX) {
        KAP_GROW(c->members, c->members_cap, i + 1);
        memcpy(c->members[c->nmembers++], member, sizeof *c->members);
    }
    return (uint16_t)KAP_MIN(i, c->nmembers - 1);
}

/* --- claims --- */

uint64_t kap_claims_next(struct kap_claims *c, uint64_t key, int64_t now_ns)
{
    const uint64_t first = key | 1;
    struct claim *claim = find_or_add(c, first, now_ns);
    const uint64_t n = claim->asked++;
    return (first + n * UINT64_C(0xd6e8feb86659fd93)) | 1;
}

static bool is_free(const struct kap_claims *c, const struct claim *claim, const char *member, int64_t now_ns)
{
    const char *owner = c->members[claim->owner];
    return claim->state == FREE || now_ns >= claim->until_ns || strcmp(owner, member) == 0 ||
           !c->opts.lives(c->opts.ctx, owner);
}

enum kap_claim kap_claims_ask(struct kap_claims *c, uint64_t key, const char *member, int64_t most_ns, int64_t now_ns,
                              struct kap_claim_result *ret)
{
    if (kap_claims_find(c, key, ret))
        return KAP_CLAIM_DONE;
    const uint16_t owner = place_of_member(c, member);
    struct claim *claim = find_or_add(c, key, now_ns);
    if (!is_free(c, claim, member, now_ns))
        return KAP_CLAIM_TAKEN;
    claim->state = TAKEN;
    claim->owner = owner;
    claim->until_ns = now_ns + most_ns;
    return KAP_CLAIM_GRANTED;
}

bool kap_claims_find(const struct kap_claims *c, uint64_t key, struct kap_claim_result *ret)
{
    const struct claim *claim = find(c, key);
    if (!claim || claim->state != DONE)
        return false;
    *ret = (struct kap_claim_result){ .code = claim->code, .size = claim->size };
    memcpy(ret->owner, c->members[claim->owner], sizeof ret->owner);
    return true;
}

void kap_claims_done(struct kap_claims *c, uint64_t key, const struct kap_claim_result *result, int64_t now_ns)
{
    const uint16_t owner = place_of_member(c, result->owner);
    struct claim *claim = find_or_add(c, key, now_ns);
    /* two replicas did the work, as a claim had expired: all keep the first result that they received */
    if (claim->state == DONE)
        return;
    claim->state = DONE;
    claim->owner = owner;
    claim->code = result->code;
    claim->size = result->size;
}

void kap_claims_release(struct kap_claims *c, uint64_t key, const char *member)
{
    struct claim *claim = find(c, key);
    if (claim && claim->state == TAKEN && strcmp(c->members[claim->owner], member) == 0)
        claim->state = FREE;
}

/* --- life --- */

struct kap_claims *kap_claims_new(const struct kap_claims_options *options)
{
    struct kap_claims *c = KAP_NEW(struct kap_claims);
    c->opts = *options;
    return c;
}

void kap_claims_free(struct kap_claims *c)
{
    if (!c)
        return;
    kap_free(c->latest.v);
    kap_free(c->before.v);
    kap_free(c->members);
    kap_free(c);
}
