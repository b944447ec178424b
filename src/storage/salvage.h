/* Reads the surviving records of a damaged SQLite database, for storage/db_repair.h. It parses the pages itself,
 * because SQLite rejects a whole table for one bad page, and drops the rest of its write-ahead log after one bad frame.
 * The file format is described at https://www.sqlite.org/fileformat2.html.
 *
 * The functions never change a file, and any thread may call them. */
#ifndef KAP_STORAGE_SALVAGE_H
#define KAP_STORAGE_SALVAGE_H

#include "storage/db.h"

/* Records with more columns are skipped. */
enum { KAP_SALVAGE_COLUMNS = 16 };

/* One record with `n` values. A page does not say which table it belongs to, so the caller must infer the table from
 * `has_rowid` and the values. */
struct kap_salvaged_record {
    bool has_rowid; /* If this is false, the record belongs to a WITHOUT ROWID table or to an index. */
    int64_t rowid;
    size_t n;
    struct kap_db_value values[KAP_SALVAGE_COLUMNS]; /* Text and blobs are valid only during the callback. */
};

/* Returns whether the write-ahead log PATH-wal is damaged, so that SQLite would drop committed frames. These frames do
 * not count as damage: those left over from an earlier use of the file, uncommitted ones, and those that a crash or a
 * full disk has left half written. */
bool kap_salvage_log_is_damaged(const char *path);
/* Returns the database's schema version (PRAGMA user_version), or 0 if the header is damaged. */
uint32_t kap_salvage_version(const char *path);
/* Calls `fn` for each readable record of the database, in no particular order. The intact, committed frames of its
 * write-ahead log are used too. Page 1, which has the schema, and records that contain a float are skipped. The
 * database must have pages of 4096 bytes. */
void kap_salvage_read(const char *path, void (*fn)(void *ctx, const struct kap_salvaged_record *record), void *ctx);

#endif
