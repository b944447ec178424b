/* Damaged files of the data directory. Whoever finds one reports it here, continues with what could be read, and repairs
 * or replaces the file, so that the next start finds it intact.
 *
 * A report is a line in the log, a copy of the file in DATA_DIR/damaged, and a note beside the copy. `kapacitor-ctl
 * status` shows the notes until an operator deletes them. The same content of a file is kept once, and only the latest
 * KAP_DAMAGE_KEPT reports are kept. A record that a crash has left half written is not damage.
 * Threads: all, after kap_damage_begin(). */
#ifndef KAP_STORAGE_DAMAGE_H
#define KAP_STORAGE_DAMAGE_H

#include <stdbool.h>
#include <stdint.h>

enum { KAP_DAMAGE_KEPT = 50 };

/* A kill or a full disk interrupts a write only between two pages. A file that ends within a record at another size was cut.
 * So was an empty segment, as a segment gets its name only when it has its first line. */
static inline bool kap_may_be_interrupted(uint64_t file_bytes)
{
    return file_bytes > 0 && file_bytes % 4096 == 0;
}

/* Once, at the start of a server. Without it, or after a call with NULL, damage is only logged. */
void kap_damage_begin(const char *data_dir);

/* The format says what was lost and what happens now, as in "2 records are lost". The file stays where it is. */
void kap_damage_copy(const char *path, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The same for a file that is of no more use, or is missing: it is moved. False: it could not be, and is still there. */
bool kap_damage_move(const char *path, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* The number of reports that this process has made. */
unsigned kap_damage_count(void);
/* One sentence for each report, the oldest first. */
void kap_damage_each(void (*fn)(void *ctx, const char *text), void *ctx);

#endif
