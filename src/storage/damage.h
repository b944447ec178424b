/* Reports damaged files in the data directory to the operator. Code that finds such a file reports it here, continues
 * with what it could read, and repairs or replaces the file, so that the next start finds it intact. A record that a
 * crash has left half written does not count as damage.
 *
 * A report consists of a line in the server's log, a copy of the file in DATA_DIR/damaged, and a text note beside the
 * copy. `kapacitor status` shows the notes until an operator deletes them. The same content of a file is kept only
 * once. The functions are thread-safe after kap_damage_begin(). */
#ifndef KAP_STORAGE_DAMAGE_H
#define KAP_STORAGE_DAMAGE_H

#include <stdbool.h>
#include <stdint.h>

/* Number of reports that are kept. Older ones are deleted. */
enum { KAP_DAMAGE_KEPT = 50 };

/* Returns whether a file of this size that ends within a record can be the result of an interrupted write. A kill or a
 * full disk interrupts a write only at a page boundary, so at any size other than a multiple of a page the file was
 * truncated. An empty file counts as truncated too, because a journal's file gets its name only after its first line is
 * written. The exception is a journal's newest file, which a power failure may leave empty. */
static inline bool kap_may_be_interrupted(uint64_t file_bytes)
{
    return file_bytes > 0 && file_bytes % 4096 == 0;
}

/* Sets the data directory. The server calls this once at its start. Without it, or after a call with NULL, damage is
 * only logged. */
void kap_damage_begin(const char *data_dir);

/* Reports a damaged file, which stays where it is. The formatted text says what was lost and what happens next, as in
 * "2 records are lost". */
void kap_damage_copy(const char *path, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Reports a file that is useless or missing, and moves it into DATA_DIR/damaged. Returns false if the file is still in
 * its place. */
bool kap_damage_move(const char *path, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Returns the number of reports that this process has made. */
unsigned kap_damage_count(void);
/* Calls `fn` with a message for the operator for each report, the oldest first. */
void kap_damage_each(void (*fn)(void *ctx, const char *text), void *ctx);

#endif
