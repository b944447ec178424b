/* What the files of the known points share: known (records and their index), known_entries (which points are copies) and
 * known_format (the stored form). */
#ifndef KAP_CLUSTER_INPUT_DEDUP_WINDOW_IMPL_H
#define KAP_CLUSTER_INPUT_DEDUP_WINDOW_IMPL_H

#include "cluster/input/dedup_window.h"
#include "cluster/input/newest_times.h"

enum { BLOCK_RECORDS = 4095, POINTS_PER_CHUNK = 256, INDEX_PARTS = 64, SLOTS_MIN = 16, FETCH_AHEAD = 8 };

struct time_range { /* a range of data times; empty if min_ns > max_ns */
    int64_t min_ns, max_ns;
};
#define NO_TIMES ((struct time_range){ INT64_MAX, INT64_MIN })

struct note { /* the tally of a record, unless it has the count 1 and no origin */
    int64_t position_ns;
    uint32_t count;
    uint16_t index, has_own_key;
};

struct record_block { /* of consecutive points */
    uint64_t first;
    int64_t latest_ns;       /* the position of its latest point */
    struct time_range times; /* of its points */
    uint32_t n;
    uint32_t indexed; /* the first so many are in the index */
    uint64_t hash[BLOCK_RECORDS];
    struct note *notes; /* ordered by index */
    size_t nnotes, notes_cap;
};

struct slot {
    uint32_t high;   /* the upper half of the hash */
    uint32_t number; /* of the latest equal point; 0: the slot is free */
};

struct index_part { /* of the index; open addressing. One grows at a time, which is no long pause */
    struct slot *v;
    size_t used, slots;
};

struct head { /* what a copy has besides records and streams */
    uint64_t max_blocks;
    uint64_t next;                         /* number of the next point */
    int64_t since_ns;                      /* see kap_dedup_window_since() */
    int64_t forgotten_ns;                  /* INT64_MIN; a member of protocol 5 guesses at points up to this time */
    uint64_t nblocks, nnewest, newest_cap; /* only in a copy */
};

struct versions {
    uint64_t end[KAP_HASH_VERSIONS]; /* the number after that of the latest record with each version of the hash */
    int64_t current_ns;              /* the position of the latest record with the current one */
};

struct kap_dedup_window {
    struct head head;
    struct versions versions;
    struct record_block **blocks; /* the oldest first; all but the last one are full */
    size_t nblocks, blocks_cap;
    struct index_part index[INDEX_PARTS]; /* by hash. Records are added when a late point may be among them */
    struct time_range indexed_times;      /* The full pieces that may have points of these times are in the index. */
    struct kap_newest_times newest_times;
};

struct record_block *dedup_window_add_block(struct kap_dedup_window *k);
uint64_t dedup_window_get_oldest_number(const struct kap_dedup_window *k);
void dedup_window_prefetch_slot(const struct kap_dedup_window *k, uint64_t hash); /* into the processor's cache */

#endif
