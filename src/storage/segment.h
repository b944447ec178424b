/* The files of a log: segments with numbered entries, whose bodies are not interpreted here.
 *
 *     FOLDER/NUMBER.open   is being written, or was when the process ended
 *     FOLDER/NUMBER.log    is sealed
 *
 *     file    "kapacitor log 1\n" entry... [summary]
 *     entry   CRC-32C of all that follows (4 bytes), size of the body (4), index (8), term (8), time (8), kind (1), body
 *
 * Numbers are little-endian. The index of an entry is that of the previous one + 1, and the term names the leader that
 * made it. The summary is an entry of kind 0 and index 0 that is not part of the log. Its body ends with its own size (4 bytes),
 * so it is found from the end of the file.
 * Ownership: the caller's. Threads and processes: all; a reader sees the entries that were complete when it opened the file. */
#ifndef KAP_STORAGE_SEGMENT_H
#define KAP_STORAGE_SEGMENT_H

#include "base/buf.h"
#include "base/numbered_files.h"

#include <stdio.h>

#define KAP_SEGMENT_FORM "kapacitor log 1\n"
enum { KAP_SEGMENT_FORM_BYTES = sizeof KAP_SEGMENT_FORM - 1, KAP_ENTRY_HEAD_BYTES = 33, KAP_ENTRY_SUMMARY = 0 };

extern const struct kap_numbering kap_segment_names[2]; /* of an open segment, and of a sealed one */

struct kap_entry {
    uint64_t index, term;
    int64_t time_ns;
    uint8_t kind;
    struct kap_str body;
};

/* --- writing --- */

/* Appends the head of an entry without its checksum. The caller appends the body, of e->body.n bytes. */
void kap_entry_put_head(struct kap_buf *out, const struct kap_entry *e);
size_t kap_entry_finish(char *at);             /* sets the checksum of the entry there; returns its bytes */
struct kap_entry kap_entry_at(const char *at); /* without any check */
void kap_segment_put_summary(struct kap_buf *out, struct kap_str summary);

/* --- reading --- */

enum kap_segment_end {
    KAP_SEGMENT_GOES_ON,
    KAP_SEGMENT_ENDS,    /* behind an entry */
    KAP_SEGMENT_IS_TORN, /* within an entry */
    KAP_SEGMENT_IS_DAMAGED,
    KAP_SEGMENT_IS_FOREIGN, /* it has the format of another version */
};

struct kap_segment {
    FILE *file;
    bool is_sealed;
    uint64_t bytes, at; /* of the file; where the next entry begins */
    enum kap_segment_end end;
    struct kap_buf body;
};

bool kap_segment_open(const char *folder, unsigned number, struct kap_segment *ret); /* false: it is gone */
void kap_segment_close(struct kap_segment *s);
void kap_segment_seek(struct kap_segment *s, uint64_t at);
/* The body is borrowed until the next call. False: s->end says why there is no entry. */
bool kap_segment_next(struct kap_segment *s, struct kap_entry *ret);
/* False: there is no intact one. The next entry is the first one afterwards. */
bool kap_segment_summary(struct kap_segment *s, struct kap_str *ret);

#endif
