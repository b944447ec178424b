/* Between struct kap_str and the byte strings of protobuf-c, both directions borrow; and messages in an arena. */
#ifndef KAP_BASE_PB_H
#define KAP_BASE_PB_H

#include "base/arena.h"
#include <protobuf-c/protobuf-c.h>

/* protobuf-c does not write through `data` when it packs. */
static inline ProtobufCBinaryData kap_pb(struct kap_str s)
{
    union {
        const char *from;
        uint8_t *to;
    } p = { .from = s.p };
    return (ProtobufCBinaryData){ .len = s.n, .data = p.to };
}

static inline struct kap_str kap_pb_str(ProtobufCBinaryData b)
{
    return (struct kap_str){ b.len ? (const char *)b.data : "", b.len };
}

static inline void *kap_pb_alloc(void *arena, size_t size)
{
    return kap_arena_raw(arena, size);
}

static inline void kap_pb_free_nothing(void *arena, void *p)
{
}

/* For ..__unpack(): the message lives as long as the arena, and is not freed by itself. */
static inline ProtobufCAllocator kap_pb_arena(struct kap_arena *a)
{
    return (ProtobufCAllocator){ .alloc = kap_pb_alloc, .free = kap_pb_free_nothing, .allocator_data = a };
}

#endif
