/* Lines that go to InfluxDB as one request, and lists of them. Ownership: a list owns its entries. Threads: one at a
 * time. */
#ifndef KAP_NET_INFLUXDB_WRITE_ENTRY_H
#define KAP_NET_INFLUXDB_WRITE_ENTRY_H

#include "base/buf.h"
#include "base/completion.h"
#include "base/sym.h"
#include "net/influxdb/spool.h"

struct kap_write_range {
    int64_t points, first_ns, last_ns; /* how many, and between which times */
};
void kap_write_range_add(struct kap_write_range *to, const struct kap_write_range *more);

struct kap_write_entry {
    struct kap_write_entry *next;
    const struct kap_sym *db, *rp, *precision, *consistency;
    struct kap_buf lines;
    struct kap_write_range range;
    int64_t queued_mono_ns, queued_ns; /* when they were handed over: of the monotonic clock, of base/steady_clock.h */
    int64_t ready_ns;                  /* when the last of them were, monotonic */
    bool creates_database;             /* the database is to be made when it is not there */
    bool is_shared;                    /* its lines are reported when they have their final answer */
    bool has_more;                     /* later lines with the same receipt belong to the request */
    struct kap_completion *completion; /* referenced; NULL: no result is needed */
    uint64_t number;                   /* the caller's */

    /* On disk. */
    bool is_loaded;                  /* it comes from there: `gzipped` is what lies there, `lines` may be empty */
    struct kap_buf gzipped;          /* gzip */
    size_t bytes, stored_bytes;      /* of the lines: all, and those that are there */
    struct kap_write_range unstored; /* of the others */
    bool has_position;
    struct kap_seglog_position position; /* of the first of them */
};
void kap_write_entry_set_lines(struct kap_write_entry *e, struct kap_str lines); /* of a new entry with its since_ns */
void kap_write_entry_free(struct kap_write_entry *e);
/* Freed entries leave up to 8 MiB for new ones. This frees them when none was needed for a second. True: some are left.
 * Any thread may call it. */
bool kap_write_entry_trim_free_list(int64_t now_ns);

struct kap_write_entries {
    struct kap_write_entry *first, **last;
    size_t n, bytes;
    int64_t points;
};
void kap_write_entries_add(struct kap_write_entries *l, struct kap_write_entry *e);
struct kap_write_entry *kap_write_entries_take(struct kap_write_entries *l); /* the first one */
/* `from` goes in front of `to`, and is empty then. */
void kap_write_entries_prepend(struct kap_write_entries *from, struct kap_write_entries *to);
void kap_write_entries_free(struct kap_write_entries *l);

#endif
