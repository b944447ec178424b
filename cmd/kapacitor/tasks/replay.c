/* The commands `kapacitor record`, `replay` and `replay-live`.
 *
 * `record` makes a "recording", which is data that the server stores, from the live stream or from InfluxDB queries.
 * `replay` runs a task on a recording, and `replay-live` directly on the results of queries. Each command starts the
 * operation on the server, polls until it has ended unless -no-wait is given, and prints its ID. In a cluster, each
 * recording or replay exists on only one member, to which the others forward requests. */
#include "base/encoding/json_member.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "commands.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* The pause between two requests for the status of an operation. */
#define POLL_NS (500 * 1000000L)

static struct {
    const char *id, *task, *recording, *query, *type, *cluster, *start, *stop, *past, *duration;
    bool no_wait, real_clock, recording_time;
    /* The parsed -duration of a stream recording, for the progress display. It is 0 for other operations. */
    int64_t length_ns;
} options;

static const struct kap_flag record_stream_flags[] = {
    { KAP_FLAG_STRING, "task", &options.task, "The task whose databases are recorded." },
    { KAP_FLAG_STRING, "duration", &options.duration, "How long to record." },
    { KAP_FLAG_STRING, "recording-id", &options.id, "The ID of the recording. Default: a random one." },
    { KAP_FLAG_BOOL, "no-wait", &options.no_wait, "Do not wait for the end." },
    { 0 },
};
static const struct kap_flag record_batch_flags[] = {
    { KAP_FLAG_STRING, "task", &options.task, "The batch task whose queries are run." },
    { KAP_FLAG_STRING, "start", &options.start, "Start of the range, RFC3339." },
    { KAP_FLAG_STRING, "stop", &options.stop, "End of the range, RFC3339. Default: now." },
    { KAP_FLAG_STRING, "past", &options.past, "Start of the range as a duration before its end." },
    { KAP_FLAG_STRING, "recording-id", &options.id, "The ID of the recording. Default: a random one." },
    { KAP_FLAG_BOOL, "no-wait", &options.no_wait, "Do not wait for the end." },
    { 0 },
};
static const struct kap_flag record_query_flags[] = {
    { KAP_FLAG_STRING, "query", &options.query, "The query; database and policy must be in it." },
    { KAP_FLAG_STRING, "type", &options.type, "stream or batch." },
    { KAP_FLAG_STRING, "cluster", &options.cluster, "The name of an InfluxDB of the configuration." },
    { KAP_FLAG_STRING, "recording-id", &options.id, "The ID of the recording. Default: a random one." },
    { KAP_FLAG_BOOL, "no-wait", &options.no_wait, "Do not wait for the end." },
    { 0 },
};
static const struct kap_flag replay_flags[] = {
    { KAP_FLAG_STRING, "recording", &options.recording, "The recording." },
    { KAP_FLAG_STRING, "task", &options.task, "The task." },
    { KAP_FLAG_STRING, "replay-id", &options.id, "The ID of the replay. Default: a random one." },
    { KAP_FLAG_BOOL, "real-clock", &options.real_clock, "Replay at the original speed, not as fast as possible." },
    { KAP_FLAG_BOOL, "rec-time", &options.recording_time, "Keep the times of the recording." },
    { KAP_FLAG_BOOL, "no-wait", &options.no_wait, "Do not wait for the end." },
    { 0 },
};
static const struct kap_flag live_batch_flags[] = {
    { KAP_FLAG_STRING, "task", &options.task, "The batch task whose queries are run." },
    { KAP_FLAG_STRING, "start", &options.start, "Start of the range, RFC3339." },
    { KAP_FLAG_STRING, "stop", &options.stop, "End of the range, RFC3339. Default: now." },
    { KAP_FLAG_STRING, "past", &options.past, "Start of the range as a duration before its end." },
    { KAP_FLAG_STRING, "replay-id", &options.id, "The ID of the replay. Default: a random one." },
    { KAP_FLAG_BOOL, "real-clock", &options.real_clock, "Replay at the original speed, not as fast as possible." },
    { KAP_FLAG_BOOL, "rec-time", &options.recording_time, "Keep the times of the data." },
    { KAP_FLAG_BOOL, "no-wait", &options.no_wait, "Do not wait for the end." },
    { 0 },
};
static const struct kap_flag live_query_flags[] = {
    { KAP_FLAG_STRING, "query", &options.query, "The query; database and policy must be in it." },
    { KAP_FLAG_STRING, "task", &options.task, "The task." },
    { KAP_FLAG_STRING, "cluster", &options.cluster, "The name of an InfluxDB of the configuration." },
    { KAP_FLAG_STRING, "replay-id", &options.id, "The ID of the replay. Default: a random one." },
    { KAP_FLAG_BOOL, "real-clock", &options.real_clock, "Replay at the original speed, not as fast as possible." },
    { KAP_FLAG_BOOL, "rec-time", &options.recording_time, "Keep the times of the data." },
    { KAP_FLAG_BOOL, "no-wait", &options.no_wait, "Do not wait for the end." },
    { 0 },
};

/* This table and the next combine the flags of all variants of `record` and of `replay-live`. They serve only the help
 * and the shell completion; the tables above are used for parsing. */
static const struct kap_flag record_flags[] = {
    { KAP_FLAG_STRING, "task", &options.task, "stream, batch: the task." },
    { KAP_FLAG_STRING, "duration", &options.duration, "stream: how long to record." },
    { KAP_FLAG_STRING, "start", &options.start, "batch: start of the range, RFC3339." },
    { KAP_FLAG_STRING, "stop", &options.stop, "batch: end of the range, RFC3339. Default: now." },
    { KAP_FLAG_STRING, "past", &options.past, "batch: start of the range as a duration before its end." },
    { KAP_FLAG_STRING, "query", &options.query, "query: the query; database and policy must be in it." },
    { KAP_FLAG_STRING, "type", &options.type, "query: stream or batch." },
    { KAP_FLAG_STRING, "cluster", &options.cluster, "query: the name of an InfluxDB of the configuration." },
    { KAP_FLAG_STRING, "recording-id", &options.id, "The ID of the recording. Default: a random one." },
    { KAP_FLAG_BOOL, "no-wait", &options.no_wait, "Do not wait for the end." },
    { 0 },
};
static const struct kap_flag live_flags[] = {
    { KAP_FLAG_STRING, "task", &options.task, "The task." },
    { KAP_FLAG_STRING, "start", &options.start, "batch: start of the range, RFC3339." },
    { KAP_FLAG_STRING, "stop", &options.stop, "batch: end of the range, RFC3339. Default: now." },
    { KAP_FLAG_STRING, "past", &options.past, "batch: start of the range as a duration before its end." },
    { KAP_FLAG_STRING, "query", &options.query, "query: the query; database and policy must be in it." },
    { KAP_FLAG_STRING, "cluster", &options.cluster, "query: the name of an InfluxDB of the configuration." },
    { KAP_FLAG_STRING, "replay-id", &options.id, "The ID of the replay. Default: a random one." },
    { KAP_FLAG_BOOL, "real-clock", &options.real_clock, "Replay at the original speed, not as fast as possible." },
    { KAP_FLAG_BOOL, "rec-time", &options.recording_time, "Keep the times of the data." },
    { KAP_FLAG_BOOL, "no-wait", &options.no_wait, "Do not wait for the end." },
    { 0 },
};

/* --- Building requests --- */

/* Sets a string in `body`, unless `value` is NULL. */
static void put_string(json_t *body, const char *key, const char *value)
{
    if (value)
        json_object_set_new(body, key, json_string(value));
}

static void put_time(json_t *body, const char *key, int64_t time_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_time_rfc3339nano(&text, time_ns);
    put_string(body, key, text.p);
}

/* Sets "start" and "stop" in `body` from -start or -past, and -stop. */
static enum kap_status put_range(json_t *body, struct kap_error *err)
{
    int64_t stop_ns = kap_clock_wall(&kap_clock_system), start_ns, past_ns;
    if (!options.start && !options.past)
        return kap_fail(err, KAP_EINVAL, "must set one of start or past flags.");
    if (options.start && options.past)
        return kap_fail(err, KAP_EINVAL, "cannot set both start and past flags.");
    if (options.stop)
        KAP_TRY(kap_time_parse_rfc3339(kap_str(options.stop), &stop_ns, err));
    if (options.start) {
        KAP_TRY(kap_time_parse_rfc3339(kap_str(options.start), &start_ns, err));
    } else {
        KAP_TRY(kap_duration_parse_influx(kap_str(options.past), &past_ns, err));
        start_ns = stop_ns - past_ns;
    }
    put_time(body, "start", start_ns);
    put_time(body, "stop", stop_ns);
    return KAP_OK;
}

/* Sets the fields that all kinds of replays have. */
static void put_replay_fields(json_t *body)
{
    put_string(body, "id", options.id);
    put_string(body, "task", options.task);
    put_string(body, "clock", options.real_clock ? "real" : "fast");
    json_object_set_new(body, "recording-time", json_boolean(options.recording_time));
}

/* --- Running an operation --- */

/* Shows the elapsed time and the size of a running operation, if standard error is a terminal. */
static void show_progress(const json_t *state, int64_t began_ns)
{
    const int64_t seconds = (kap_clock_mono(&kap_clock_system) - began_ns) / KAP_S;
    const int64_t bytes = json_integer_value(json_object_get(state, "size"));
    if (!isatty(STDERR_FILENO) || seconds < 1)
        return;
    dprintf(STDERR_FILENO, "\r");
    fprintf(stderr, "%s: %llds", kap_json_get_cstr(state, "id"), (long long)seconds);
    if (options.length_ns > 0)
        fprintf(stderr, " of %llds", (long long)(options.length_ns / KAP_S));
    if (bytes > 0)
        fprintf(stderr, ", %lld KiB", (long long)(bytes / 1024));
    dprintf(STDERR_FILENO, "\033[K");
}

/* Erases the progress line. */
static void end_progress(void)
{
    if (isatty(STDERR_FILENO))
        dprintf(STDERR_FILENO, "\r\033[K");
}

/* Polls the operation until it is no longer running. `*state` is the server's description of it, and is replaced by
 * each poll. */
static enum kap_status wait_for_end(struct kap_client *c, json_t **state, struct kap_error *err)
{
    const int64_t began_ns = kap_clock_mono(&kap_clock_system);
    while (strcmp(kap_json_get_cstr(*state, "status"), "running") == 0) {
        show_progress(*state, began_ns);
        const struct timespec pause = { .tv_nsec = POLL_NS };
        nanosleep(&pause, NULL);
        json_t *next;
        KAP_TRY(kap_client_call_json(c, "GET", kap_json_get_cstr(json_object_get(*state, "link"), "href"), NULL, &next,
                                     err));
        json_decref(*state);
        *state = next;
    }
    end_progress();
    return KAP_OK;
}

/* Starts an operation by posting `body`, of which it takes ownership. Prints the ID when the operation has ended, or at
 * once with -no-wait. Returns the exit code. `default_error` is printed if the operation fails without a message. */
static int run_operation(struct kap_client *c, const char *path, json_t *body, const char *default_error)
{
    struct kap_error err;
    json_t *state = NULL;
    enum kap_status st = kap_client_call_json(c, "POST", path, body, &state, &err);
    json_decref(body);
    if (st == KAP_OK && !options.no_wait)
        st = wait_for_end(c, &state, &err);
    int code = 0;
    if (st == KAP_OK) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        kap_buf_addf(&out, "%s\n", kap_json_get_cstr(state, "id"));
        code = kap_command_print(&out);
        if (strcmp(kap_json_get_cstr(state, "status"), "failed") == 0)
            st = kap_fail(&err, KAP_EIO, "%s",
                          *kap_json_get_cstr(state, "error") ? kap_json_get_cstr(state, "error") : default_error);
    }
    json_decref(state);
    return st == KAP_OK ? code : kap_program_report_error(&err);
}

#define RECORD_FAILED "recording failed: unknown reason"
#define REPLAY_FAILED "replay failed: unknown reason"

/* Parses arguments that must all be flags. Returns a message for a usage error, or NULL if they are valid. */
static const char *read_flags(const struct kap_flag *flags, char **args, size_t n, struct kap_error *err)
{
    size_t used;
    if (kap_flags_parse(flags, args, n, &used, err) != KAP_OK)
        return err->msg;
    return used < n ? "Too many arguments" : NULL;
}

/* Adds the time range from the flags to `body`, and calls run_operation(). */
static int run_with_range(struct kap_client *c, const char *path, json_t *body, const char *default_error)
{
    struct kap_error err;
    if (put_range(body, &err) == KAP_OK)
        return run_operation(c, path, body, default_error);
    json_decref(body);
    return kap_program_report_error(&err);
}

static int record_stream(struct kap_client *c)
{
    struct kap_error err;
    int64_t duration_ns;
    if (!options.task || !options.duration)
        return kap_command_missing_argument("both task and duration are required");
    if (kap_duration_parse_influx(kap_str(options.duration), &duration_ns, &err) != KAP_OK)
        return kap_program_report_error(&err);
    options.length_ns = duration_ns;
    json_t *body = json_object();
    put_string(body, "id", options.id);
    put_string(body, "task", options.task);
    put_time(body, "stop", kap_clock_wall(&kap_clock_system) + duration_ns);
    return run_operation(c, "/recordings/stream", body, RECORD_FAILED);
}

static int record_batch(struct kap_client *c)
{
    if (!options.task)
        return kap_command_missing_argument("task is required");
    json_t *body = json_object();
    put_string(body, "id", options.id);
    put_string(body, "task", options.task);
    return run_with_range(c, "/recordings/batch", body, RECORD_FAILED);
}

static int record_query(struct kap_client *c)
{
    if (!options.query || !options.type)
        return kap_command_missing_argument("both query and type are required");
    json_t *body = json_object();
    put_string(body, "id", options.id);
    put_string(body, "query", options.query);
    put_string(body, "type", options.type);
    put_string(body, "cluster", options.cluster);
    return run_operation(c, "/recordings/query", body, RECORD_FAILED);
}

/* Reports that `kind` is not a variant of the command "record" or "replay-live". Returns the exit code. */
static int report_unknown_kind(const char *command, const char *kind)
{
    struct kap_error err;
    (void)kap_fail(&err, KAP_EINVAL, "Unknown %s type \"%s\", expected %s", command, kind,
                   strcmp(command, "record") == 0 ? "'stream', 'batch' or 'query'" : "'batch' or 'query'");
    return kap_program_report_error(&err);
}

static int run_record(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    static const struct {
        const char *name;
        const struct kap_flag *flags;
        int (*run)(struct kap_client *c);
    } kinds[] = { { "stream", record_stream_flags, record_stream },
                  { "batch", record_batch_flags, record_batch },
                  { "query", record_query_flags, record_query } };
    struct kap_error err;
    if (n == 0)
        return kap_command_usage_error("Must specify 'stream', 'batch' or 'query'");
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (strcmp(args[0], kinds[i].name) != 0)
            continue;
        const char *complaint = read_flags(kinds[i].flags, args + 1, n - 1, &err);
        return complaint ? kap_command_usage_error(complaint) : kinds[i].run(c);
    }
    return report_unknown_kind("record", args[0]);
}

static int run_replay(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    const char *complaint = read_flags(replay_flags, args, n, &err);
    if (complaint)
        return kap_command_usage_error(complaint);
    if (!options.recording)
        return kap_command_missing_argument("must pass recording ID");
    if (!options.task)
        return kap_command_missing_argument("must pass task ID");
    json_t *body = json_object();
    put_replay_fields(body);
    put_string(body, "recording", options.recording);
    return run_operation(c, "/replays", body, REPLAY_FAILED);
}

static int run_replay_live(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (n == 0)
        return kap_command_usage_error("Must specify 'batch' or 'query'");
    const bool batch = strcmp(args[0], "batch") == 0;
    if (!batch && strcmp(args[0], "query") != 0)
        return report_unknown_kind("replay-live", args[0]);
    const char *complaint = read_flags(batch ? live_batch_flags : live_query_flags, args + 1, n - 1, &err);
    if (complaint)
        return kap_command_usage_error(complaint);
    if (batch && !options.task)
        return kap_command_missing_argument("task is required");
    if (!batch && (!options.query || !options.task))
        return kap_command_missing_argument("both query and task are required");
    json_t *body = json_object();
    put_replay_fields(body);
    if (batch)
        return run_with_range(c, "/replays/batch", body, REPLAY_FAILED);
    put_string(body, "query", options.query);
    put_string(body, "cluster", options.cluster);
    return run_operation(c, "/replays/query", body, REPLAY_FAILED);
}

const struct kap_command kap_replay_commands[] = {
    { "record", record_flags, run_record },
    { "replay", replay_flags, run_replay },
    { "replay-live", live_flags, run_replay_live },
    { 0 },
};
