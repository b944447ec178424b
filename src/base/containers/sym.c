/* Implements the interned strings (symbols) of base/containers/sym.h. Readers search a hash table without a lock, and a
 * mutex serializes the threads that add symbols. A second structure maps IDs to symbols. */
#include "base/containers/sym.h"
#include "base/memory/arena.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include <stdatomic.h>

/* A hash table with linear probing, whose size is a power of two. Its only change is that empty slots get filled, so
 * readers need no lock. A larger table is filled first and then published. The old one is never freed, because readers
 * may still use it. Sizes double, so all old tables together are smaller than the current one. */
struct table {
    size_t nslots;
    _Atomic(struct kap_sym *) slots[];
};

static _Atomic(struct table *) current_table;
/* Held while a symbol is added. It protects the variables below, and all changes of the table. */
static kap_mutex add_lock = KAP_MUTEX("base/sym:adding");
/* Number of symbols, which is also the latest ID. */
static uint32_t nsymbols;
/* Memory of all symbols. One write uses hundreds of names, which should lie in few pages. */
static struct kap_arena *symbols;
static struct table **retired; /* The replaced tables, which are deliberately kept reachable. */
static size_t nretired, retired_cap;

/* `by_id` maps IDs to symbols. It consists of separately allocated pieces, so that no element ever moves. The first
 * piece has 2^FIRST_PIECE_BITS elements, and each further piece is as large as all earlier ones together. */
enum { FIRST_PIECE_BITS = 10, PIECES = 33 - FIRST_PIECE_BITS };
static struct kap_sym **by_id[PIECES];

/* Returns the element of `by_id` for an ID. With `may_allocate`, its piece is allocated if it is missing. */
static struct kap_sym **find_id_slot(uint32_t id, bool may_allocate)
{
    const unsigned piece = id >> FIRST_PIECE_BITS ? 32 - FIRST_PIECE_BITS - (unsigned)__builtin_clz(id) : 0;
    const uint32_t first = piece ? UINT32_C(1) << (FIRST_PIECE_BITS + piece - 1) : 0;
    if (may_allocate && !by_id[piece])
        by_id[piece] = KAP_ARRAY(struct kap_sym *, piece ? first : UINT32_C(1) << FIRST_PIECE_BITS);
    return &by_id[piece][id - first];
}

/* The symbol for the empty text. The union provides the byte for its terminating NUL. */
static const union {
    struct kap_sym sym;
    char bytes[sizeof(struct kap_sym) + 1];
} empty;
const struct kap_sym *const kap_sym_empty = &empty.sym;

/* Returns the symbol for the text `s` from the table, or NULL if it is absent. `t` may be NULL. */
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

/* Stores a fully initialized symbol in the table, which makes it visible to readers. The caller holds `add_lock`. */
static void insert_symbol(struct table *t, struct kap_sym *y)
{
    size_t i = y->hash & (t->nslots - 1);
    while (atomic_load_explicit(&t->slots[i], memory_order_relaxed))
        i = (i + 1) & (t->nslots - 1);
    atomic_store_explicit(&t->slots[i], y, memory_order_release);
}

/* Publishes and returns a table of twice the size, or the first table if `old` is NULL. The caller holds `add_lock`. */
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

/* No lock is needed: the caller got the ID from a published symbol, whose element of `by_id` was set before that. */
const struct kap_sym *kap_sym_at(uint32_t id)
{
    return id ? *find_id_slot(id, false) : kap_sym_empty;
}

int kap_sym_cmp(const struct kap_sym *a, const struct kap_sym *b)
{
    return a == b ? 0 : kap_str_cmp(kap_sym_str(a), kap_sym_str(b));
}
