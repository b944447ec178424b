/* Internal layout of the dedup window (dedup_window.h), which holds the hashes of the cluster's recent points. It is
 * shared by dedup_window.c (records and their index), dedup_window_entries.c (which points are copies) and
 * dedup_window_format.c (the encoded form).
 *
 * Each point that is counted appends a record: its 64-bit hash, with a consecutive number. Records are kept in blocks,
 * and the oldest block is dropped as a whole. Most points are newer than all others of their series (newest_times.h)
 * and need no search; the others are late. So a block is added to the hash index only when a late point may be in it. A
 * position is the place of an entry in the replicated log, expressed as a time. */
#ifndef KAP_CLUSTER_INPUT_DEDUP_WINDOW_IMPL_H
#define KAP_CLUSTER_INPUT_DEDUP_WINDOW_IMPL_H

#include "cluster/input/dedup_window.h"
#include "cluster/input/newest_times.h"

/* - BLOCK_RECORDS: number of records in a full block.
 * - POINTS_PER_CHUNK: number of points that are hashed and recorded together.
 * - INDEX_PARTS, SLOTS_MIN: number of parts of the index, and minimum number of slots of a part.
 * - FETCH_AHEAD: by how many points a prefetch is ahead. */
enum { BLOCK_RECORDS = 4095, POINTS_PER_CHUNK = 256, INDEX_PARTS = 64, SLOTS_MIN = 16, FETCH_AHEAD = 8 };

/* A range of point times. It is empty if min_ns > max_ns. */
struct time_range {
    int64_t min_ns, max_ns;
};
#define NO_TIMES ((struct time_range){ INT64_MAX, INT64_MIN })

/* Extra data of a record. A record has no note if its count is 1 and its point has no own key, which is a variant of
 * the hash from kap_hash_make_own_key(). */
struct note {
    /* Position of the entry that added the record. */
    kap_position position;
    /* How often the point has been counted. */
    uint32_t count;
    /* The index of the record in its block, and `has_own_key` of struct kap_dedup_record. */
    uint16_t index, has_own_key;
};

/* A block of consecutive records. The encoded window contains this struct up to the used part of `hash`. */
struct record_block {
    /* Number of the block's first record. */
    uint64_t first;
    /* Position of the block's last record. */
    kap_position latest_position;
    /* Range of the times of the block's points. */
    struct time_range times;
    /* Number of records in the block. */
    uint32_t n;
    /* Number of records, from the first one on, that are in the index. */
    uint32_t indexed;
    uint64_t hash[BLOCK_RECORDS];
    /* The notes of the records that have one, ordered by `index`. */
    struct note *notes;
    size_t nnotes, notes_cap;
};

/* A slot of the index, which leads from a hash to its latest record. */
struct slot {
    uint32_t high;   /* Upper half of the hash. */
    uint32_t number; /* Lower half of the record's number, or 0 if the slot is free. */
};

/* One part of the index: a hash table with linear probing. The parts grow separately, so growth causes no long
 * pause. */
struct index_part {
    struct slot *v;
    /* Numbers of used slots and of all slots. */
    size_t used, slots;
};

/* The scalar fields of a window. The encoded window contains this struct as it is. */
struct head {
    /* Maximum number of blocks. */
    uint64_t max_blocks;
    /* Number that the next record will get. */
    uint64_t next;
    /* The window has all points after this position. */
    kap_position start_position;
    /* Unused, and always INT64_MIN. It only keeps its place in the encoded window. */
    int64_t forgotten_ns;
    /* Number of blocks, and size and capacity of the table of newest times. They are set only in the encoded window. */
    uint64_t nblocks, nnewest, newest_cap;
};

struct kap_dedup_window {
    struct head head;
    struct record_block **blocks; /* The oldest block comes first. All but the last one are full. */
    size_t nblocks, blocks_cap;
    struct index_part index[INDEX_PARTS]; /* Finds records by hash. A block is added when a late point may be in it. */
    struct time_range indexed_times;      /* All full blocks that may have points of these times are in the index. */
    struct kap_newest_times newest_times;
};

/* Appends a block without notes. The caller initialises its other fields. */
struct record_block *dedup_window_add_block(struct kap_dedup_window *k);
/* Returns the number of the oldest record, or that of the next record if the window is empty. */
uint64_t dedup_window_get_oldest_number(const struct kap_dedup_window *k);
/* Prefetches the index slot for a hash into the processor's cache. */
void dedup_window_prefetch_slot(const struct kap_dedup_window *k, uint64_t hash);

#endif
