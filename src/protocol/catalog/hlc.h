/* A hybrid logical clock (Kulkarni et al., 2014), whose timestamps ("stamps") order the changes in the catalog
 * (catalog.h). A stamp is one integer, with wall-clock milliseconds in the upper 48 bits and a counter in the lower 16.
 *
 * The stamps of one member always increase, and each is larger than all stamps that the member has observed, whatever
 * the wall clocks say. So a clock that is minutes or years ahead advances the stamps of all members, and their later
 * changes still win.
 *
 * The struct is plain data that starts as zeros. It is not thread-safe. */
#ifndef KAP_PROTOCOL_CATALOG_HLC_H
#define KAP_PROTOCOL_CATALOG_HLC_H

#include <stdbool.h>
#include <stdint.h>

/* A century: the most by which a stamp may be ahead of our wall clock. */
#define KAP_HLC_AHEAD_MS (INT64_C(36525) * 86400000)

struct kap_hlc {
    /* The highest stamp that was issued or observed. */
    uint64_t last;
};

/* Returns a new stamp for a local change, and advances the clock to it. `wall_ns` is the current time since 1970. */
uint64_t kap_hlc_now(struct kap_hlc *c, int64_t wall_ns);
/* Advances the clock to a stamp of another member. Returns false and changes nothing if the stamp is more than
 * KAP_HLC_AHEAD_MS ahead of `wall_ns`, as no real clock is that wrong. */
bool kap_hlc_observe(struct kap_hlc *c, uint64_t stamp, int64_t wall_ns);
/* Returns the wall time of a stamp, in milliseconds since 1970. */
static inline int64_t kap_hlc_wall_ms(uint64_t stamp)
{
    return (int64_t)(stamp >> 16);
}

#endif
