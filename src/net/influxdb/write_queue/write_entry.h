/* The entries of an InfluxDB write queue (write_queue.h), and lists of them. An entry has the lines of one write
 * request. It is either created by a writer and perhaps stored in the "spool", the queue's log on disk, or it is loaded
 * from there. A list owns its entries. One thread at a time may use an entry or a list. */
#ifndef KAP_NET_INFLUXDB_WRITE_ENTRY_H
#define KAP_NET_INFLUXDB_WRITE_ENTRY_H

#include "base/containers/buf.h"
#include "base/containers/sym.h"
#include "base/threads/completion.h"
#include "net/influxdb/write_queue/spool.h"

struct kap_write_range {
    int64_t points, first_ns, last_ns; /* Number of points, and their earliest and latest timestamp. */
};

/* Extends `to` by the points of `more`. */
void kap_write_range_add(struct kap_write_range *to, const struct kap_write_range *more);

struct kap_write_entry {
    struct kap_write_entry *next;
    /* The parameters of InfluxDB's /write. `rp` is the retention policy. */
    const struct kap_sym *db, *rp, *precision, *consistency;
    struct kap_buf lines;
    struct kap_write_range range;
    /* When the entry was queued: by the monotonic clock, and by the steady clock (base/time/steady_clock.h), which
     * continues across restarts. */
    int64_t queued_mono_ns, queued_ns;
    /* Monotonic time at which its last lines were queued. */
    int64_t ready_ns;
    /* A missing database or retention policy is to be created. */
    bool creates_database;
    /* Other members that run the same task have the same lines, and get a report when InfluxDB has finally accepted or
     * refused them. */
    bool is_shared;
    /* The request is incomplete: later writes with the same `completion` are appended to it. */
    bool has_more;
    /* The callback that receives the result. The entry holds a reference to it. May be NULL. */
    struct kap_completion *completion;
    /* Sequence number that the sender assigns, so that a caller can wait for earlier writes. */
    uint64_t number;

    /* The entry was read from the spool, so its lines are in `gzipped`, and `lines` is empty until they are needed.
     * This field and the following ones relate to the spool. */
    bool is_loaded;
    /* The compressed lines of a loaded entry. */
    struct kap_buf gzipped;
    /* Uncompressed size of the lines, and how much of `lines` was written to the spool. */
    size_t bytes, stored_bytes;
    /* The points that are not in the spool yet. */
    struct kap_write_range unstored;
    bool has_position;
    /* Position of the entry's first record in the spool, if `has_position` is set. */
    struct kap_seglog_position position;
};

/* Copies the lines into a new entry, whose `queued_mono_ns` must be set already. */
void kap_write_entry_set_lines(struct kap_write_entry *e, struct kap_str lines);
void kap_write_entry_free(struct kap_write_entry *e);
/* Freed entries leave up to 8 MiB of buffers in a free list for new ones. This frees those buffers if none was
 * requested for a second. Returns true if some are left. Any thread may call it. */
bool kap_write_entry_trim_free_list(int64_t now_ns);

/* A FIFO list with the totals of its entries. A zeroed struct is an empty list. */
struct kap_write_entries {
    struct kap_write_entry *first, **last;
    size_t n, bytes;
    int64_t points;
};
/* Appends `e` to the list, which takes ownership of it. */
void kap_write_entries_add(struct kap_write_entries *l, struct kap_write_entry *e);
/* Removes and returns the first entry. The list must not be empty. */
struct kap_write_entry *kap_write_entries_take(struct kap_write_entries *l);
/* Moves all entries of `from` to the front of `to`. */
void kap_write_entries_prepend(struct kap_write_entries *from, struct kap_write_entries *to);
void kap_write_entries_free(struct kap_write_entries *l);

#endif
