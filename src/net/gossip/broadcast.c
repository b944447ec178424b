/* Implements the datagram builder and the queue of gossip broadcasts that broadcast.h describes. The queue is an array
 * sorted by priority. A message that was sent is removed, and inserted again at its lower priority. */
#include "net/gossip/broadcast.h"
#include "base/memory/mem.h"

void kap_packet_start(struct kap_packet *p, size_t max_bytes)
{
    kap_buf_reset(&p->bytes);
    p->n = 0;
    p->max_bytes = max_bytes;
}

/* Returns the size that the datagram would have with more parts. Its header has a type byte, a count byte, and two
 * length bytes for each part. */
static size_t compound_bytes(const struct kap_packet *p, size_t more_parts, size_t more_bytes)
{
    return 2 + 2 * (p->n + more_parts) + p->bytes.n + more_bytes;
}

bool kap_packet_fits(const struct kap_packet *p, size_t n_bytes)
{
    return p->n < KAP_WIRE_COMPOUND_MAX && compound_bytes(p, 1, n_bytes) <= p->max_bytes;
}

void kap_packet_add(struct kap_packet *p, struct kap_str part)
{
    if (part.n == 0 || part.n > UINT16_MAX || p->n == KAP_WIRE_COMPOUND_MAX)
        return;
    kap_buf_add(&p->bytes, part);
    p->lengths[p->n++] = (uint16_t)part.n;
}

void kap_packet_finish(const struct kap_packet *p, struct kap_buf *out)
{
    struct kap_str parts[KAP_WIRE_COMPOUND_MAX];
    size_t at = 0;
    for (size_t i = 0; i < p->n; at += p->lengths[i++])
        parts[i] = kap_strn(p->bytes.p + at, p->lengths[i]);
    if (p->n > 0)
        kap_wire_compound_put(out, parts, p->n);
}

void kap_packet_done(struct kap_packet *p)
{
    kap_buf_done(&p->bytes);
}

/* One queued message. */
struct kap_broadcast {
    uint64_t id;
    /* Number of times that the message was sent. */
    unsigned times_sent;
    /* Lengths of the message and of the key. */
    size_t n, key_n;
    /* The message, followed by the key. */
    char bytes[];
};

static struct kap_str get_key(const struct kap_broadcast *b)
{
    return kap_strn(b->bytes + b->n, b->key_n);
}

/* Returns true if `a` is to be sent before `b`: it was sent less often, or else is larger, or else is newer. */
static bool has_priority_over(const struct kap_broadcast *a, const struct kap_broadcast *b)
{
    if (a->times_sent != b->times_sent)
        return a->times_sent < b->times_sent;
    if (a->n != b->n)
        return a->n > b->n;
    return a->id > b->id;
}

void kap_broadcasts_done(struct kap_broadcasts *q)
{
    for (size_t i = 0; i < q->n; i++)
        kap_free(q->items[i]);
    kap_free(q->items);
    q->items = NULL;
    q->n = q->cap = 0;
}

static void insert_sorted(struct kap_broadcasts *q, struct kap_broadcast *b)
{
    size_t low = 0, high = q->n;
    while (low < high) {
        const size_t mid = (low + high) / 2;
        if (has_priority_over(q->items[mid], b))
            low = mid + 1;
        else
            high = mid;
    }
    KAP_GROW(q->items, q->cap, q->n + 1);
    memmove(q->items + low + 1, q->items + low, (q->n - low) * sizeof *q->items);
    q->items[low] = b;
    q->n++;
}

/* Removes item `i` from the array without freeing it. */
static void remove_item(struct kap_broadcasts *q, size_t i)
{
    q->n--;
    memmove(q->items + i, q->items + i + 1, (q->n - i) * sizeof *q->items);
}

uint64_t kap_broadcasts_put(struct kap_broadcasts *q, struct kap_str key, struct kap_str message)
{
    for (size_t i = 0; key.n > 0 && i < q->n; i++) {
        if (!kap_str_eq(get_key(q->items[i]), key))
            continue;
        kap_free(q->items[i]);
        remove_item(q, i);
        break;
    }
    struct kap_broadcast *b = kap_alloc(sizeof *b + message.n + key.n);
    *b = (struct kap_broadcast){ .id = ++q->last_id, .n = message.n, .key_n = key.n };
    memcpy(b->bytes, message.p, message.n);
    if (key.n)
        memcpy(b->bytes + message.n, key.p, key.n);
    insert_sorted(q, b);
    if (q->max && q->n > q->max) {
        kap_free(q->items[--q->n]);
        q->dropped++;
    }
    return q->last_id; /* The new message may itself be the one that was dropped. */
}

void kap_broadcasts_fill_packet(struct kap_broadcasts *q, struct kap_packet *p, unsigned limit)
{
    struct kap_broadcast *picked[KAP_WIRE_COMPOUND_MAX];
    size_t n_picked = 0, kept = 0;
    for (size_t i = 0; i < q->n; i++) {
        struct kap_broadcast *const b = q->items[i];
        if (kap_packet_fits(p, b->n)) {
            kap_packet_add(p, kap_strn(b->bytes, b->n));
            picked[n_picked++] = b;
        } else {
            q->items[kept++] = b;
        }
    }
    q->n = kept;
    for (size_t i = 0; i < n_picked; i++) {
        if (++picked[i]->times_sent >= limit)
            kap_free(picked[i]);
        else
            insert_sorted(q, picked[i]);
    }
}

bool kap_broadcasts_has(const struct kap_broadcasts *q, uint64_t id)
{
    for (size_t i = 0; i < q->n; i++)
        if (q->items[i]->id == id)
            return true;
    return false;
}
