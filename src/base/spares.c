#include "base/spares.h"

#include "base/expect.h"
#include "base/mem.h"

#include <stdbool.h>

enum { ROOM_BYTES = 256, LINE_BYTES = 64, MOST = 1024 };
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static const bool spares = false; /* so that use after the end is noticed */
#else
static const bool spares = true;
#endif

static size_t room_of(size_t bytes)
{
    return bytes ? (bytes - 1) / ROOM_BYTES : 0;
}

void *kap_spares_take(struct kap_spares *s, size_t bytes)
{
    const size_t room = room_of(bytes);
    void *piece = room < KAP_SPARES_ROOMS ? s->first[room] : NULL;
    if (!piece)
        return kap_alloc((room + 1) * ROOM_BYTES);
    s->first[room] = *(void **)piece;
    s->n--;
    for (size_t i = 0; s->first[room] && i < (room + 1) * ROOM_BYTES; i += LINE_BYTES)
        kap_expect_change((char *)s->first[room] + i);
    return piece;
}

void kap_spares_give(struct kap_spares *s, void *piece, size_t bytes)
{
    const size_t room = room_of(bytes);
    if (!spares || room >= KAP_SPARES_ROOMS || s->n >= MOST) {
        kap_free(piece);
        return;
    }
    *(void **)piece = s->first[room];
    s->first[room] = piece;
    s->n++;
}

void kap_spares_free(struct kap_spares *s)
{
    for (size_t room = 0; room < KAP_SPARES_ROOMS; room++)
        for (void *piece = KAP_STEAL(s->first[room]), *next; piece; piece = next) {
            next = *(void **)piece;
            kap_free(piece);
        }
    s->n = 0;
}
