#include "stream/engine/holdings.h"

#include "base/mem.h"

#define HELD_BYTES (64u << 20) /* on each worker, shared by all holds */

struct kap_holding {
    struct kap_holding *next;
    struct kap_holdings *all;
    char *key;
    size_t key_n;
    struct kap_hold *hold;
    uint32_t mark;
    size_t users;
};

void kap_holdings_init(struct kap_holdings *all, struct kap_engine *engine)
{
    *all = (struct kap_holdings){ .engine = engine };
    kap_mutex_init(&all->lock, "engine/holdings");
}

void kap_holdings_done(struct kap_holdings *all)
{
    kap_mutex_destroy(&all->lock);
}

void kap_holdings_mark(struct kap_holdings *all)
{
    kap_lock(&all->lock);
    for (struct kap_holding *k = all->first; k; k = k->next)
        k->mark = kap_hold_mark(k->hold);
    kap_unlock(&all->lock);
}

static void write_key(struct kap_buf *key, const struct kap_dbrp *dbrps, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        kap_buf_add(key, dbrps[i].db);
        kap_buf_addc(key, '\0');
        kap_buf_add(key, dbrps[i].rp);
        kap_buf_addc(key, '\0');
    }
}

struct kap_holding *kap_holding_use(struct kap_holdings *all, const struct kap_dbrp *dbrps, size_t n)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    write_key(&key, dbrps, n);
    kap_lock(&all->lock);
    struct kap_holding *k = all->first;
    while (k && !kap_str_eq(kap_strn(k->key, k->key_n), kap_buf_str(&key)))
        k = k->next;
    if (!k) {
        k = KAP_NEW(struct kap_holding);
        *k = (struct kap_holding){ .next = all->first, .all = all, .key = kap_strndup(key.p, key.n), .key_n = key.n };
        k->hold = kap_engine_hold(all->engine, dbrps, n, HELD_BYTES / ++all->n);
        k->mark = kap_hold_mark(k->hold);
        all->first = k;
    }
    k->users++;
    kap_unlock(&all->lock);
    return k;
}

void kap_holding_release(struct kap_holding *k)
{
    if (!k)
        return;
    struct kap_holdings *all = k->all;
    kap_lock(&all->lock);
    if (--k->users == 0) {
        struct kap_holding **at = &all->first;
        while (*at != k)
            at = &(*at)->next;
        *at = k->next;
        all->n--;
        kap_hold_free(k->hold);
        kap_free(k->key);
        kap_free(k);
    }
    kap_unlock(&all->lock);
}

const struct kap_hold *kap_holding_points(const struct kap_holding *k)
{
    return k->hold;
}

uint32_t kap_holding_mark(struct kap_holding *k)
{
    kap_lock(&k->all->lock);
    const uint32_t mark = k->mark;
    kap_unlock(&k->all->lock);
    return mark;
}
