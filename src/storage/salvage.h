/* Reads what is left of a damaged SQLite database, page by page and without SQLite, which refuses a whole table for one
 * bad page and drops all of its write-ahead log behind one bad frame. The file format is described at
 * https://www.sqlite.org/fileformat2.html. Files are not changed. Threads: all. */
#ifndef KAP_STORAGE_SALVAGE_H
#define KAP_STORAGE_SALVAGE_H

#include "storage/db.h"

enum { KAP_SALVAGE_COLUMNS = 16 };

/* Nothing on a page says which table it belongs to. The caller tells by the kind of the record and by its values. */
struct kap_salvaged_record {
    bool has_rowid; /* else it is of a table WITHOUT ROWID, or of an index */
    int64_t rowid;
    size_t n;
    struct kap_db_value values[KAP_SALVAGE_COLUMNS]; /* borrowed for the call */
};

/* Has PATH-wal frames that SQLite would drop, other than those that a crash or a full disk leaves half written? */
bool kap_salvage_log_is_damaged(const char *path);
/* PRAGMA user_version; 0: the header is damaged. */
uint32_t kap_salvage_version(const char *path);
/* Calls fn for each readable record of PATH with the intact frames of PATH-wal, in no order. */
void kap_salvage_read(const char *path, void (*fn)(void *ctx, const struct kap_salvaged_record *record), void *ctx);

#endif
