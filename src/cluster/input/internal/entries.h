/* The format of the entries that the cluster input puts into the replicated log.
 *
 * entries.c owns the head of an entry, which says where its points belong. trailers.c owns the trailer, which says
 * how copies of the points are recognized. The quarantine is the list of work that has crashed the server, and is
 * refused (base/daemon/quarantine.h). */
#ifndef KAP_CLUSTER_INPUT_INTERNAL_ENTRIES_H
#define KAP_CLUSTER_INPUT_INTERNAL_ENTRIES_H

#include "base/threads/activity.h"
#include "cluster/input/cluster_input.h"
#include "protocol/replicated_log/input.h"
#include "stream/engine/ordered_input.h"

struct cluster_input_write;

/* An entry consists of flags, a database, a retention policy, the time for lines that have none, and the points. An
 * empty entry is a tick, which only makes time pass for tasks. The following constants are the flags.
 * - CLUSTER_INPUT_PACKED: the points are in the format of base/data/packed.h instead of line protocol.
 * - CLUSTER_INPUT_OWN: the server has made the points itself, as it does its statistics. */
enum { CLUSTER_INPUT_PACKED = 1, CLUSTER_INPUT_OWN = 2 };

/* A member that has joined the view resubmits these points from its former view. */
enum { CLUSTER_INPUT_RESUBMITTED = 16 };
/* The flags 4 and 8 mark entries without points (entries.c). */
enum {
    /* The entry ends with a trailer (trailers.c). */
    CLUSTER_INPUT_TRAILER = 32,
    /* The proposing member has proposed this write in an earlier view, whose log may have it already. */
    CLUSTER_INPUT_RESENT = 64,
    /* The write has waited at its member (stream/runtime/waited_points.h). Release 0.7.0 ignores this flag. */
    CLUSTER_INPUT_WAITED = 128
};

/* The decoded trailer of an entry. The strings point into the entry. All fields are zero if the entry has no
 * trailer. */
struct cluster_input_trailer {
    /* Size of the whole trailer in bytes. */
    size_t size;
    /* The encoded dedup markers of the points, and the bookmark that says how far Kafka messages have been read
     * (inputs/log/bookmarks.h). Both may be empty. */
    struct kap_str markers, bookmark;
    /* The `process_id` of the proposing member, and the hash by which the quarantine identifies the write. */
    uint64_t sender, content_hash;
};

/* --- entries.c: the format of the entries (any thread) --- */
/* Appends the head of an entry: the flags, and the database, retention policy and time of `w`. */
void cluster_input_put_head(struct kap_buf *out, unsigned flags, const struct kap_write *w);
/* Appends the head of an entry for the database and policy of `source`. The caller appends packed points. */
void cluster_input_put_source(struct kap_buf *out, unsigned flags, const struct kap_source *source);
/* Decodes an entry. The strings of `ret` point into `bytes`. Returns false if the entry is damaged. */
bool cluster_input_read_write(struct kap_str bytes, struct kap_write *ret);
/* Returns true if the entry has the flag CLUSTER_INPUT_RESUBMITTED. */
bool cluster_input_is_resubmitted(struct kap_str bytes);
/* Returns true if the entry has waited at its member, or through a change of the view. */
bool cluster_input_has_waited(struct kap_str bytes);
/* Returns the description by which crash reports and the quarantine (base/daemon/quarantine.h) identify an entry.
 * `digest`, the replicated log's hash of the write, is used only if the entry has no trailer. */
struct kap_work cluster_input_describe_work(struct kap_str bytes, uint64_t digest);

/* --- trailers.c: the trailer of an entry (control loop, unless noted) --- */
/* Decodes the trailer of an entry. May be called on any thread. */
struct cluster_input_trailer cluster_input_read_trailer(struct kap_str bytes);
/* Appends the trailer to a write with points before it is proposed, and adjusts the write's digest. */
void cluster_input_add_trailer(struct kap_cluster_input *input, struct cluster_input_write *w);
/* Removes the trailer from a write that the replicated log has returned. Returns false if the write has none. */
bool cluster_input_remove_trailer(struct kap_cluster_input *input, struct cluster_input_write *w);
/* Sets CLUSTER_INPUT_RESENT in all proposed writes, after this member has left its view. */
void cluster_input_flag_resent(struct kap_cluster_input *input);
/* Sets `has_entry` in the proposed write from which the entry was made, if that write is this member's. */
void cluster_input_note_entry(struct kap_cluster_input *input, const struct kap_replog_entry *e);

#endif
