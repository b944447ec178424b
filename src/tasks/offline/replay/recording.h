/* Reads and writes recording files, which contain input for tasks. Replays, backtests and task tests read them. The
 * formats are compatible with Kapacitor 1.5.7 in both directions.
 *
 * - A stream recording (.srpl) is a gzip file; plain text is read too. Each point is a record of three lines: the
 *   database, the retention policy, and the point in line protocol with a time in nanoseconds.
 * - A batch recording (.brpl) is a ZIP archive with one member ("0", "1", ..) for each query of the batch task. A
 *   member is a sequence of JSON records, one for each batch (struct kap_block), which is one series of a query's
 *   response:
 *        {"name","tmax","group","byname","tags","points":[{"fields","tags","time"}]}
 *
 * Records are returned as they are read, so some may have been returned before an error. The error names the damaged
 * record.
 *
 * Ownership: the caller owns readers and writers. Threads: each of them is used by one thread at a time. */
#ifndef KAP_TASKS_OFFLINE_REPLAY_RECORDING_H
#define KAP_TASKS_OFFLINE_REPLAY_RECORDING_H

#include "base/error.h"
#include "base/data/block.h"

/* Maximum length of a line when a stream recording is read. */
#define KAP_RECORDING_LINE_BYTES (4 << 20)
/* Maximum size of the JSON of one batch when a batch recording is read. */
#define KAP_RECORDING_BATCH_BYTES (256 << 20)

/* --- Stream recordings --- */

struct kap_srpl_writer;
/* Creates or truncates the file, and returns a writer for it in *ret. */
enum kap_status kap_srpl_create(const char *path, struct kap_srpl_writer **ret, struct kap_error *err);
/* Appends a point. A point without fields is skipped, because line protocol cannot express it. */
enum kap_status kap_srpl_write(struct kap_srpl_writer *w, const struct kap_point *p, struct kap_error *err);
/* Completes the file and frees the writer, even on failure. Accepts NULL. */
enum kap_status kap_srpl_finish(struct kap_srpl_writer *w, struct kap_error *err);

struct kap_srpl_reader;
/* Opens a stream recording for reading. Returns KAP_EIO if the file cannot be opened. */
enum kap_status kap_srpl_open(const char *path, struct kap_srpl_reader **ret, struct kap_error *err);
void kap_srpl_close(struct kap_srpl_reader *r); /* Accepts NULL. */
/* Returns the next point in *ret, which is valid until the next call. Sets *more to false instead at the end of the
 * file. */
enum kap_status kap_srpl_next(struct kap_srpl_reader *r, struct kap_point *ret, bool *more, struct kap_error *err);
/* Receives a point of a file. `clock_ns` is the time to which a simulated clock should advance for it. That is the
 * point's own time, unless it is dated far ahead of the next point. */
typedef enum kap_status (*kap_srpl_fn)(void *ctx, const struct kap_point *p, int64_t clock_ns, struct kap_error *err);
/* Calls `fn` for each point of the file, and stops at the first error. */
enum kap_status kap_srpl_each(const char *path, kap_srpl_fn fn, void *ctx, struct kap_error *err);
/* Sets *ret_ns to the `clock_ns` of the first point, where a simulated clock should start. Leaves it unchanged if the
 * file is empty. */
enum kap_status kap_srpl_read_start_time(const char *path, int64_t *ret_ns, struct kap_error *err);

/* --- Batch recordings --- */

struct kap_brpl_writer;
/* Creates the file of a batch recording, and returns its writer in `*ret`. */
enum kap_status kap_brpl_create(const char *path, struct kap_brpl_writer **ret, struct kap_error *err);
/* Begins the next query, to which the following batches belong. It must also be called before the first batch. */
enum kap_status kap_brpl_begin_query(struct kap_brpl_writer *w, struct kap_error *err);
/* Appends a batch to the current query. */
enum kap_status kap_brpl_write(struct kap_brpl_writer *w, const struct kap_block *b, struct kap_error *err);
/* Completes the file and frees the writer, even on failure. Accepts NULL. */
enum kap_status kap_brpl_finish(struct kap_brpl_writer *w, struct kap_error *err);

struct kap_brpl_reader;
/* Opens a batch recording for reading. */
enum kap_status kap_brpl_open(const char *path, struct kap_brpl_reader **ret, struct kap_error *err);
void kap_brpl_close(struct kap_brpl_reader *r); /* Accepts NULL. */
/* Returns the number of queries whose results the recording has. */
size_t kap_brpl_query_count(const struct kap_brpl_reader *r);
/* Returns the next batch of the query with this index in *ret, or NULL at the end. The caller owns the batch. Empty
 * batches are skipped, except for the marker that ends a Prometheus response (KAP_PROMETHEUS_END). */
enum kap_status kap_brpl_next(struct kap_brpl_reader *r, size_t query, struct kap_block **ret, struct kap_error *err);
/* Receives a batch of the query with the index `query`. The function may change the batch, but does not own it. */
typedef enum kap_status (*kap_brpl_fn)(void *ctx, size_t query, struct kap_block *b, struct kap_error *err);
/* Calls `fn` for the batches of all queries, merged in the order of time. Of batches with the same time, that of the
 * lower query comes first. */
enum kap_status kap_brpl_each(struct kap_brpl_reader *r, kap_brpl_fn fn, void *ctx, struct kap_error *err);
/* Sets *ret_ns to the time of the first point of the first query, where a simulated clock should start. Leaves it
 * unchanged if that query has no batch. */
enum kap_status kap_brpl_read_start_time(const char *path, int64_t *ret_ns, struct kap_error *err);

#endif
