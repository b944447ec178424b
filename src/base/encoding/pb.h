/* Helpers for the protobuf-c library: conversions between its byte strings and struct kap_str, which never copy the
 * bytes, and an allocator that unpacks messages into an arena. All functions only touch their arguments. */
#ifndef KAP_BASE_PB_H
#define KAP_BASE_PB_H

#include "base/memory/arena.h"
#include <protobuf-c/protobuf-c.h>

/* Returns a protobuf byte string that borrows the bytes of `s`. Dropping `const` is safe, because protobuf-c does not
 * write through `data` when it packs a message. */
static inline ProtobufCBinaryData kap_pb(struct kap_str s)
{
    union {
        const char *from;
        uint8_t *to;
    } p = { .from = s.p };
    return (ProtobufCBinaryData){ .len = s.n, .data = p.to };
}

/* Returns a slice that borrows the bytes of `b`. Its pointer is never NULL. */
static inline struct kap_str kap_pb_str(ProtobufCBinaryData b)
{
    return (struct kap_str){ b.len ? (const char *)b.data : "", b.len };
}

/* The two callbacks of the allocator that kap_pb_arena() returns. */
static inline void *kap_pb_alloc(void *arena, size_t size)
{
    return kap_arena_raw(arena, size);
}

static inline void kap_pb_free_nothing(void *arena, void *p)
{
}

/* Returns an allocator for the generated __unpack() functions. The unpacked message lives as long as the arena, and
 * needs no call to __free_unpacked(). */
static inline ProtobufCAllocator kap_pb_arena(struct kap_arena *a)
{
    return (ProtobufCAllocator){ .alloc = kap_pb_alloc, .free = kap_pb_free_nothing, .allocator_data = a };
}

#endif
