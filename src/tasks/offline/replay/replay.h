/* Recordings and replays, with which users try a task on saved or past data. The HTTP API calls this module. Each
 * recording or replay runs in the background on its own thread.
 *
 * A recording saves data to a file (tasks/offline/replay/recording.h). The data is the live stream of a task's
 * databases up to a stop time, the responses to a batch task's queries for a past range, or the response to one query.
 *
 * A replay passes a recording, or responses that it fetches itself, through a private instance of a task. Its events
 * carry the replay's ID, and reach the task's handlers as live events do. A fast replay takes its clock from the data,
 * so that the same recording and task always give the same output. A replay with a real clock waits between points for
 * as long as their times differ. The batches of several queries are replayed in the order of time.
 *
 * The list of recordings and replays is stored in the data directory and survives a restart. Those that were running
 * then are marked as failed.
 *
 * Ownership: the objects in the options are borrowed until kap_replays_free(). Returned strings are copies in the
 * caller's arena. Threads: thread-safe. Errors: the messages match Kapacitor 1.5.7. KAP_EINVAL stands for HTTP status
 * 400, KAP_ENOTFOUND is described at each function, and other errors stand for 500. */
#ifndef KAP_TASKS_OFFLINE_REPLAY_REPLAY_H
#define KAP_TASKS_OFFLINE_REPLAY_REPLAY_H

#include "base/error.h"
#include "base/memory/arena.h"
#include "base/time/clock.h"
#include "base/time/cron.h"
#include "lang/pipeline/graph.h"

struct kap_engine;   /* stream/engine/engine.h */
struct kap_influxdb; /* net/influxdb/influxdb.h */
struct kap_services; /* stream/runtime/services.h */
struct kap_tasks;    /* tasks/task.h */
struct kap_replays;

struct kap_replays_options {
    /* Supplies the live points for stream recordings. */
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    struct kap_influxdb *influxdb;
    /* The services of live tasks, through which replayed tasks raise alerts and write. */
    const struct kap_services *services;
    const struct kap_clock *clock;
    /* Time zone of cron schedules. */
    const struct kap_tz *zone;
    /* Folder of the recording files. It is created if it is missing. */
    const char *dir;
    /* Folder of replay.db, which lists the recordings and replays. */
    const char *data_dir;
};

/* Loads the list of recordings and replays. Recording files in `dir` that are not listed are added to it. The caller
 * owns *ret. */
enum kap_status kap_replays_new(const struct kap_replays_options *options, struct kap_replays **ret,
                                struct kap_error *err);
/* Cancels all running recordings and replays, waits for them, and frees `r`. Accepts NULL. */
void kap_replays_free(struct kap_replays *r);

/* Returns the name under which the httpOut nodes of a running replay of `task` publish their results
 * (stream/engine/outputs.h). The caller frees it. */
char *kap_replay_output_owner(struct kap_str task);

#define KAP_NO_TIME INT64_MIN /* A start or stop time that was not given. A missing stop time means now. */

enum kap_run_status { KAP_RUN_RUNNING, KAP_RUN_FINISHED, KAP_RUN_FAILED };
const char *kap_run_status_name(enum kap_run_status s); /* Returns "running", "finished" or "failed". */

/* --- Recordings --- */

/* The metadata of a recording. */
struct kap_recording {
    /* `error` is empty unless the recording has failed. */
    struct kap_str id, error;
    /* Whether the file has points (stream) or batches. */
    enum kap_task_type type;
    /* The size of the file, and the wall-clock time at which the recording ended or, until then, began. */
    int64_t size_bytes, date_ns;
    enum kap_run_status status;
};

/* Copies the metadata of a recording to *ret. Returns KAP_ENOTFOUND if there is none with this ID. */
enum kap_status kap_recording_get(struct kap_replays *r, struct kap_str id, struct kap_arena *arena,
                                  struct kap_recording *ret, struct kap_error *err);
/* Returns the recordings whose ID matches the glob `pattern` (all if it is empty), newest first, as an array of *ret_n
 * in the arena. Skips `offset` of them, and returns at most `limit`. */
struct kap_recording *kap_recording_list(struct kap_replays *r, struct kap_str pattern, int64_t offset, int64_t limit,
                                         struct kap_arena *arena, size_t *ret_n);
/* Deletes a recording and its file, and cancels it if it is running. An unknown ID is not an error. */
enum kap_status kap_recording_delete(struct kap_replays *r, struct kap_str id, struct kap_error *err);

/* Says what to record: the live stream of `task`, the queries of the batch task `task`, or the InfluxQL `query`. */
struct kap_record_request {
    enum { KAP_RECORD_STREAM, KAP_RECORD_BATCH, KAP_RECORD_QUERY } kind;
    /* An empty `id` is replaced by a new UUID. `cluster` names the InfluxDB for `query`. */
    struct kap_str id, task, query, cluster;
    /* The format in which the response to `query` is saved. Anything but KAP_TASK_BATCH means stream. */
    enum kap_task_type type;
    /* The range of a batch recording. A stream recording uses only `stop_ns`. */
    int64_t start_ns, stop_ns;
};
/* Starts a recording in the background, and returns its metadata in *ret. Returns KAP_ENOTFOUND if the task does not
 * exist, and KAP_EEXIST if the ID is in use. */
enum kap_status kap_recording_start(struct kap_replays *r, const struct kap_record_request *rq, struct kap_arena *arena,
                                    struct kap_recording *ret, struct kap_error *err);

/* Adds the metadata of a recording that Kapacitor 1.x made, replacing any with the same ID. kap_replay_import() does
 * the same for a replay. */
void kap_recording_import(struct kap_replays *r, const struct kap_recording *from);
struct kap_replay;
void kap_replay_import(struct kap_replays *r, const struct kap_replay *from);

/* --- Replays --- */

/* The metadata of a replay. */
struct kap_replay {
    /* The IDs of the replay, its recording (if any) and its task. `error` is empty unless the replay has failed. */
    struct kap_str id, recording, task, error;
    /* The task's statistics as a JSON object if the replay has finished, otherwise "". */
    struct kap_str stats;
    /* With `recording_time`, points keep their times; otherwise they are shifted so that the data begins at the start
     * of the replay. With `real_clock`, the replay runs at the pace of the data; otherwise as fast as possible. */
    bool recording_time, real_clock;
    /* Wall-clock time at which the replay ended or, until then, began. */
    int64_t date_ns;
    enum kap_run_status status;
};

/* Copies the metadata of a replay to *ret. Returns KAP_ENOTFOUND if there is none with this ID. */
enum kap_status kap_replay_get(struct kap_replays *r, struct kap_str id, struct kap_arena *arena,
                               struct kap_replay *ret, struct kap_error *err);
/* Lists replays in the same way as kap_recording_list() lists recordings. */
struct kap_replay *kap_replay_list(struct kap_replays *r, struct kap_str pattern, int64_t offset, int64_t limit,
                                   struct kap_arena *arena, size_t *ret_n);
/* Deletes a replay, and cancels it if it is running. An unknown ID is not an error. */
enum kap_status kap_replay_delete(struct kap_replays *r, struct kap_str id, struct kap_error *err);

struct kap_task_stats; /* stream/runtime/stats.h */
/* Returns the current statistics and the graph of `task` in the running replay `id`. The caller releases them with
 * kap_task_stats_done() and kap_graph_unref(). Returns false if no such replay is running. */
bool kap_replay_get_live_stats(struct kap_replays *r, struct kap_str id, struct kap_str task,
                               struct kap_task_stats *ret, struct kap_graph **graph);

/* Says what to replay through `task`: the file of `recording`, the task's own batch queries from `start_ns` to
 * `stop_ns`, or the InfluxQL `query`. */
struct kap_replay_request {
    enum { KAP_REPLAY_RECORDING, KAP_REPLAY_BATCH, KAP_REPLAY_QUERY } kind;
    /* An empty `id` is replaced by a new UUID. `cluster` names the InfluxDB for `query`. */
    struct kap_str id, task, recording, query, cluster;
    /* Whether points keep their recorded times, and whether the replay runs at the pace of the data. */
    bool recording_time, real_clock;
    int64_t start_ns, stop_ns;
};
/* Starts a replay in the background, and returns its metadata in *ret. Returns KAP_ENOTFOUND if the task or the
 * recording does not exist. The replay of a recording replaces an earlier replay with the same ID; the other kinds
 * return KAP_EEXIST. */
enum kap_status kap_replay_start(struct kap_replays *r, const struct kap_replay_request *rq, struct kap_arena *arena,
                                 struct kap_replay *ret, struct kap_error *err);

#endif
