/* Declarations shared by the files that implement recordings and replays (replay.h). A recording saves points or query
 * responses to a file. A replay runs a private instance of a task on such data. Each recording or replay in progress is
 * a job with its own thread. Its status is an entry (struct kap_meta) in a table, which is kept in memory and in
 * replay.db. */
#ifndef KAP_TASKS_OFFLINE_REPLAY_INTERNAL_H
#define KAP_TASKS_OFFLINE_REPLAY_INTERNAL_H

#include "base/containers/map.h"
#include "stream/runtime/offline_runner.h"
#include "net/influxdb/query.h"
#include "tasks/offline/replay/recording.h"
#include "tasks/offline/replay/replay.h"
#include "storage/db.h"
#include "tasks/task.h"
#include "base/threads/lock.h"

#include <stdatomic.h>

enum kap_meta_kind { KAP_META_RECORDING, KAP_META_REPLAY };

/* The metadata of one recording or replay. An entry in a table is immutable; a change replaces it. */
struct kap_meta {
    /* Memory for the entry's strings. */
    struct kap_arena *arena;
    /* Says whether `recording` or `replay` is used. */
    enum kap_meta_kind kind;
    struct kap_recording recording;
    struct kap_replay replay;
};

/* A recording or replay in progress. */
struct kap_job {
    struct kap_replays *owner;
    /* Memory for the strings of the requests below. */
    struct kap_arena *arena;
    /* The job's private copy of its entry, which gets the result and is put into the table when the job ends. */
    struct kap_meta *meta;
    /* The request. Only the one that matches meta->kind is set. */
    struct kap_record_request record;
    struct kap_replay_request replay;
    /* A copy of the task. Its graph is NULL for the recording of a query, which needs no task. */
    struct kap_task_copy task;
    /* The recording file to write or read, or NULL for a replay of queries. */
    char *path;
    /* Whether the recording to replay has points (stream) or batches. */
    enum kap_task_type recording_type;
    /* The recording to replay was still running when the replay was requested. */
    bool is_recording_unfinished;
    /* The offline runner while a replay runs, otherwise NULL. Protected by the owner's lock. */
    struct kap_runner *runner;
    /* The state of a finished replay, which run.c keeps until kap_job_close(). */
    void *finished_run;
    /* A stream recording has begun to receive points. Protected by the owner's lock. */
    bool is_capturing;
    /* The job's entry was deleted or replaced, so the job stores no result. Protected by the owner's lock. */
    bool is_deleted;
    /* Asks the job's thread to stop. */
    _Atomic bool cancel;
    struct kap_job *next;
};

struct kap_replays {
    struct kap_replays_options opt;
    /* The folder of the recording files. */
    char *dir;
    /* The open replay.db. */
    struct kap_db *db;
    /* Protects the fields below. */
    kap_mutex lock;
    /* Signalled when a job ends, is cancelled or begins to capture, and at shutdown. */
    pthread_cond_t changed;
    /* For each enum kap_meta_kind, a map from ID to struct kap_meta. */
    struct kap_map *tables[2];
    /* List of the jobs in progress, newest first. */
    struct kap_job *jobs;
    bool is_stopping;
};

/* Opens replay.db, loads the tables, and adds entries for recording files that have none. The functions from here to
 * kap_recording_path() are in meta.c. */
enum kap_status kap_meta_open(struct kap_replays *r, struct kap_error *err);
/* Frees the tables with their entries, and closes replay.db. */
void kap_meta_close(struct kap_replays *r);
/* Creates an empty entry for a recording or a replay, with its own arena. It is not in a table yet. */
struct kap_meta *kap_meta_new(enum kap_meta_kind kind);
void kap_meta_free(struct kap_meta *m);
/* These two change a table and replay.db, and need r->lock. kap_meta_put() takes ownership of `m`, which replaces any
 * entry with its ID. */
void kap_meta_put(struct kap_replays *r, struct kap_meta *m);
void kap_meta_drop(struct kap_replays *r, enum kap_meta_kind kind, struct kap_str id);
/* Returns the ID of the entry's recording or replay, borrowed from it. */
struct kap_str kap_meta_id(const struct kap_meta *m);
/* These two copy *from to *to, and allocate the strings in the arena. */
void kap_recording_copy(struct kap_arena *a, const struct kap_recording *from, struct kap_recording *to);
void kap_replay_copy(struct kap_arena *a, const struct kap_replay *from, struct kap_replay *to);
/* Returns the path of a recording's file. The caller frees it. */
char *kap_recording_path(const struct kap_replays *r, struct kap_str id, enum kap_task_type type);

/* Do the work of a job on its thread: make a recording (record.c) or run a replay (run.c). `stats` gets the statistics
 * of the replayed task as JSON. */
enum kap_status kap_job_record(struct kap_job *job, struct kap_error *err);
enum kap_status kap_job_replay(struct kap_job *job, struct kap_buf *stats, struct kap_error *err);

/* Returns true if a finished replay still has open topics. The job then waits before kap_job_close(), so that the
 * handlers in the task's script have time to deliver their last events. */
bool kap_job_has_open_topics(const struct kap_job *job);
/* Closes the topics of a finished replay and frees its state. Does nothing for a recording. */
void kap_job_close(struct kap_job *job);

/* Receives the points that a query returns. The functions from here on, which fetch data by queries, are in
 * sources.c. */
struct kap_stream_sink {
    void *ctx;
    enum kap_status (*point)(void *ctx, const struct kap_point *p, struct kap_error *err);
};
/* Sends an InfluxQL query to the InfluxDB named `cluster`, and passes the points of the response to `sink` in the order
 * of time. */
enum kap_status kap_query_points(struct kap_job *job, struct kap_str query, struct kap_str cluster,
                                 const struct kap_stream_sink *sink, struct kap_error *err);
/* Receives the batches that queries return. The parameter `query` is the index of the task's query node. */
struct kap_batch_sink {
    void *ctx;
    /* Called before the batches of each query node. May be NULL. */
    enum kap_status (*begin_query)(void *ctx, size_t query, struct kap_error *err);
    /* Called for each batch, and takes ownership of it. */
    enum kap_status (*block)(void *ctx, size_t query, struct kap_block *b, struct kap_error *err);
};

/* Sends an InfluxQL query to the InfluxDB named `cluster`, and passes each series of the response to `sink` as a batch
 * of query 0. */
enum kap_status kap_query_blocks(struct kap_job *job, struct kap_str query, struct kap_str cluster,
                                 const struct kap_batch_sink *sink, struct kap_error *err);
/* Sends all queries that the job's batch task would have sent after `start_ns` and up to `stop_ns` (KAP_NO_TIME means
 * now), and passes the batches to `sink`. With `by_time` the queries of all nodes are in the order of time; otherwise
 * one query node follows the other. */
enum kap_status kap_query_task_blocks(struct kap_job *job, int64_t start_ns, int64_t stop_ns, bool by_time,
                                      const struct kap_batch_sink *sink, struct kap_error *err);

#endif
