#include "base/sym.h"
#include "base/arena.h"
#include "base/mem.h"
#include "base/lock.h"
#include <stdatomic.h>

/* Readers probe a table that never changes in place except by adding: a grown table is published whole and the old
 * one stays for readers that still hold it (tables double, so all old ones together are smaller than the new). */
struct table {
    size_t nslots;
    _Atomic(struct kap_sym *) slots[];
};

static _Atomic(struct table *) current_table;
static kap_mutex add_lock = KAP_MUTEX("base/sym:adding");
static uint32_t nsymbols;
static struct kap_arena *symbols; /* A write has hundreds of names, which should lie in few pages. */
static struct table **retired;    /* kept reachable on purpose */
static size_t nretired, retired_cap;

/* By id: each piece is as large as all before it together, so that none ever moves. */
enum { FIRST_PIECE_BITS = 10, PIECES = 33 - FIRST_PIECE_BITS };
static struct kap_sym **by_id[PIECES];

static struct kap_sym **find_id_slot(uint32_t id, bool may_allocate)
{
    const unsigned piece = id >> FIRST_PIECE_BITS ? 32 - FIRST_PIECE_BITS - (unsigned)__builtin_clz(id) : 0;
    const uint32_t first = piece ? UINT32_C(1) << (FIRST_PIECE_BITS + piece - 1) : 0;
    if (may_allocate && !by_id[piece])
        by_id[piece] = KAP_ARRAY(struct kap_sym *, piece ? first : UINT32_C(1) << FIRST_PIECE_BITS);
    return &by_id[piece][id - first];
}

/* A symbol without text, which needs no room for one but its end. */
static const union {
    struct kap_sym sym;
    char bytes[sizeof(struct kap_sym) + 1];
} empty;
const struct kap_sym *const kap_sym_empty = &empty.sym;

static struct kap_sym *find_symbol(const struct table *t, struct kap_str s, uint64_t hash)
{
    if (!t)
        return NULL;
    for (size_t i = hash & (t->nslots - 1);; i = (i + 1) & (t->nslots - 1)) {
        struct kap_sym *y = atomic_load_explicit(&t->slots[i], memory_order_acquire);
        if (!y)
            return NULL;
        if (y->hash == hash && kap_str_eq(kap_sym_str(y), s))
            return y;
    }
}

static void insert_symbol(struct table *t, struct kap_sym *y)
{
    size_t i = y->hash & (t->nslots - 1);
    while (atomic_load_explicit(&t->slots[i], memory_order_relaxed))
        i = (i + 1) & (t->nslots - 1);
    atomic_store_explicit(&t->slots[i], y, memory_order_release);
}

static struct table *grow_table(struct table *old)
{
    const size_t nslots = old ? old->nslots * 2 : 1024;
    struct table *t = kap_calloc(1, sizeof *t + nslots * sizeof t->slots[0]);
    t->nslots = nslots;
    for (size_t i = 0; old && i < old->nslots; i++) {
        struct kap_sym *y = atomic_load_explicit(&old->slots[i], memory_order_relaxed);
        if (y)
            insert_symbol(t, y);
    }
    if (old) {
        KAP_GROW(retired, retired_cap, nretired + 1);
        retired[nretired++] = old;
    }
    atomic_store_explicit(&current_table, t, memory_order_release);
    return t;
}

const struct kap_sym *kap_sym_find(struct kap_str s)
{
    return s.n ? find_symbol(atomic_load_explicit(&current_table, memory_order_acquire), s, kap_str_hash(s))
               : kap_sym_empty;
}

static bool is_word(struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++) {
        const char c = s.p[i], lower = (char)(c | 0x20);
        if (!(lower >= 'a' && lower <= 'z') && !(c >= '0' && c <= '9') && c != '_')
            return false;
    }
    return s.n > 0;
}

const struct kap_sym *kap_sym(struct kap_str s)
{
    const struct kap_sym *found = kap_sym_find(s);
    if (found)
        return found;
    const uint64_t hash = kap_str_hash(s);
    kap_lock(&add_lock);
    struct table *t = atomic_load_explicit(&current_table, memory_order_relaxed);
    struct kap_sym *y = find_symbol(t, s, hash);
    if (!y) {
        if (!t || (nsymbols + 1) * 2 > t->nslots)
            t = grow_table(t);
        if (!symbols)
            symbols = kap_arena_new_for(32 << 10);
        y = kap_arena_alloc(symbols, KAP_MAX(sizeof *y, offsetof(struct kap_sym, s) + s.n + 1));
        y->id = ++nsymbols;
        y->n = (uint32_t)s.n;
        y->hash = hash;
        y->is_word = is_word(s);
        memcpy(y->s, s.p, s.n);
        *find_id_slot(y->id, true) = y;
        insert_symbol(t, y);
    }
    kap_unlock(&add_lock);
    return y;
}

const struct kap_sym *kap_sym_c(const char *s)
{
    return kap_sym(kap_str(s));
}

/* An ID comes from a symbol that was complete. */
const struct kap_sym *kap_sym_at(uint32_t id)
{
    return id ? *find_id_slot(id, false) : kap_sym_empty;
}

int kap_sym_cmp(const struct kap_sym *a, const struct kap_sym *b)
{
    return a == b ? 0 : kap_str_cmp(kap_sym_str(a), kap_sym_str(b));
}
