/* The log: the numbered entries that the leader appends, and that its followers apply in the same order.
 *
 * log.c owns this member's copy. It keeps an entry in memory only until all members of the view have it. On the
 * leader, other files call log_append(). On a follower, log_on_entry() passes each entry to the file that applies
 * it. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_LOG_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_LOG_H

#include "protocol/replicated_log/internal/messages.h"
#include "protocol/replicated_log/internal/pending.h"

enum {
    /* Number of recent terms that a log remembers. A term (struct term) is the part of the log that one view wrote. */
    TERMS_MAX = 64,
    /* Size of the ring `samples` of struct log, which gets one sample a second. */
    LOG_SAMPLES = 64,
};

/* The highest index, as an alert queue has 48 bits for one. */
#define LOG_INDEX_MAX ((UINT64_C(1) << 48) - 1)

/* The part of the log that was written in one view: the view's number, the process of its leader, and its first entry.
 * Two logs with the same term have the same entries in it, so terms show where two logs diverge. */
struct term {
    uint64_t number, leader, first_index;
};

/* Consecutive log entries in memory. */
struct log_block {
    struct log_block *next;
    /* Index of the last entry in the block. */
    uint64_t last;
    /* The entries, each preceded by its length. */
    struct kap_buf entries;
};

/* A deleted topic and the log entry of its deletion, kept for members that join later. */
struct dropped_topic {
    char *name;
    uint64_t index;
};

/* This member's copy of the log (log.c). */
struct log {
    /* List of the blocks with entries that some member may still lack. */
    struct log_block *oldest, *newest;
    /* Buffer for the entry that the leader is writing. */
    struct kap_buf entry;
    /* Index of the last entry. */
    uint64_t last;
    /* The latest terms, the oldest first. */
    struct term terms[TERMS_MAX];
    size_t nterms;
    /* This member has not been in a view since its start, so all that it knows comes from its disk. */
    bool is_restarted;
    /* Events or points may be missing here: a join or the merge of the input after it was interrupted, the others
     * continued when this member stopped, or its leader's log is incomplete. An incomplete view loses against a
     * complete one. */
    bool is_incomplete;
    /* First entry whose pending event was dropped when this member left, or 0 if none was. */
    uint64_t lacks_from;
    /* After a restart: the wall clock when the previous process last stored its progress, or 0 if that is not known. */
    int64_t stopped_ns;
    /* After a restart: the first entry of the view in which the previous process has ended, or 0. */
    uint64_t stopped_view_index;
    /* A ring of samples of the log's last index, which show roughly when an entry was written. */
    struct log_sample {
        int64_t at;
        uint64_t last;
    } samples[LOG_SAMPLES];
    /* Number of samples taken, including overwritten ones. */
    size_t nsamples;
    struct dropped_topic *dropped;
    size_t ndropped, dropped_cap;
};

/* --- log.c: log entries --- */
/* Frees the entries in memory and the list of deleted topics. */
void log_done(struct kap_replog *replog);
/* Uses up one index without writing an entry, when no other member reads the log. */
void log_skip(struct kap_replog *replog);
/* Discards all entries and terms. The next entry follows the index `last`. */
void log_restart_at(struct kap_replog *replog, uint64_t last);
/* Replaces the terms by those from the disk or from the leader, and sets the log's `is_incomplete` to `incomplete`. */
void log_set_terms(struct kap_replog *replog, const struct term *terms, size_t n, bool incomplete);
/* Sets whether our log may lack events or points (`is_incomplete` of struct log). */
void log_set_incomplete(struct kap_replog *replog, bool incomplete);
/* Adds the term of a view that has just begun. */
void log_begin_term(struct kap_replog *replog, struct term term);
/* Notes that this member's state was loaded from disk. */
void log_note_restart(struct kap_replog *replog);
/* Notes the wall-clock time at which the previous process last stored its progress, and the first entry of its view. */
void log_note_stop(struct kap_replog *replog, int64_t wall_ns, uint64_t view_index);
/* Samples the last index once a second, for log_last_at(). */
void log_tick(struct kap_replog *replog);
/* Returns an index such that all later entries were written after the time `at`, or UINT64_MAX if none is known. */
uint64_t log_last_at(const struct kap_replog *replog, int64_t at);
/* Drops all pending events when this member leaves. The other members have them, and deliver them. */
void log_drop_pending(struct kap_replog *replog);
/* Appends a term to an array of TERMS_MAX terms. If that is full, the oldest term is dropped. Earlier terms are cut
 * back to the beginning of the new one, so the array stays in order. */
void terms_add(struct term *terms, size_t *n, struct term term);
/* Encodes the terms of our log. */
void put_terms(const struct kap_replog *replog, struct kap_buf *b);
/* Decodes at most TERMS_MAX terms into `ret`, and returns their number. */
size_t get_terms(struct reader *r, struct term *ret);
/* On the leader: appends an entry, and queues it for the followers. The caller has to apply the change on this
 * member. */
void log_append(struct kap_replog *replog, enum log_kind kind, struct kap_str body);
/* Does the same as log_append() in two steps. The caller adds the body to the returned buffer, and calls
 * log_end_entry(). Returns NULL if no other member reads the log. The index is used up all the same, and the caller
 * neither writes a body nor calls log_end_entry(). */
struct kap_buf *log_begin_entry(struct kap_replog *replog, enum log_kind kind);
void log_end_entry(struct kap_replog *replog);
/* Queues for a peer all entries after `index` that are still in memory, each as a part of the type `part`. */
void log_send_after(struct kap_replog *replog, struct peer *to, enum part part, uint64_t index);
/* Applies a received entry if it comes from our leader, from the leader that is admitting this member, or, on a
 * candidate, from a member of its view. If earlier entries are missing, this member abandons its view. */
void log_on_entry(struct kap_replog *replog, const struct peer *from, struct kap_str log_entry);
/* Applies the entry of a leadership transfer that another member has forwarded. */
void log_on_leader_transfer(struct kap_replog *replog, struct reader *r);
/* Frees the blocks that have no entry after `upto`. */
void log_trim(struct kap_replog *replog, uint64_t upto);
/* Decodes a list of handlers into an array of interned names, and sets `*ret_n` to their number. The caller frees
 * the array, which is never NULL. */
const char **get_handlers(struct kap_replog *replog, struct reader *r, size_t *ret_n);
/* Appends the data time and the output ID of an alert's latest event to a message. */
void put_latest(struct kap_buf *b, struct latest_event_state latest);
/* Decodes what put_latest() has written. */
struct latest_event_state get_latest(struct reader *r);
/* Appends an event and its report to a message. `ev->encoded` must be set. */
void put_event(struct kap_buf *b, const struct kap_replog_event *ev, const struct event_report *report);
/* Decodes what put_event() has written into `ev` and `report`. The strings point into the reader's input, and
 * `ev->decoded` is NULL. */
void get_event(struct reader *r, struct kap_replog_event *ev, struct event_report *report);
/* Applies the deletion of a topic at the log entry `index`. `is_ours` means that our driver has deleted it already. */
void log_drop_topic(struct kap_replog *replog, struct kap_str topic, uint64_t index, bool is_ours);

#endif
