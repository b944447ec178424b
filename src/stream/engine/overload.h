/* Decides when the input of a database counts as an overload, and reports it. That is so when writes are refused or
 * lost, and also when they keep waiting for the workers: a writer's buffer is finite, and late points make a living
 * host look dead. Any thread may call these functions, except a worker. They do not block.
 * control_entries.c implements them, as it has the record of each database. */
#ifndef KAP_STREAM_ENGINE_OVERLOAD_H
#define KAP_STREAM_ENGINE_OVERLOAD_H

#include "base/text/str.h"
#include "base/time/duration.h"

struct kap_engine;

/* A writer that waits for long calls kap_engine_note_wait() at about this interval. */
#define KAP_WAIT_NOTE_NS (200 * KAP_MS)

/* Reports that writes to the database are refused or lost: to the tasks, whose deadmen then skip the interval, in the
 * server's log, and as the problem WritesRefused. `what` completes the sentence "writes to the database ...". */
void kap_engine_report_overload(struct kap_engine *e, struct kap_str database, const char *what);
/* Records that a write has been waiting for the workers for the last `waited_ns`. The waits of several calls may
 * overlap. Reports an overload once the database's writes have spent some seconds more waiting than not waiting. */
void kap_engine_note_wait(struct kap_engine *e, struct kap_str database, int64_t waited_ns);

/* The limits that are reached for good, because what they count is never freed. */
enum kap_lasting_limit { KAP_LIMIT_OF_NAMES, KAP_LIMIT_OF_DATABASES, KAP_LASTING_LIMITS };
/* Reports that a write to the database has met the limit. The first database for which that happens has the problem
 * WritesRefused until the server stops. Workers may call this too. */
void kap_engine_report_limit(struct kap_engine *e, enum kap_lasting_limit limit, struct kap_str database);
/* Keeps the problems of kap_engine_report_limit() open. The periodic checks call it. */
void kap_engine_renew_limit_problems(const struct kap_engine *e);

#endif
