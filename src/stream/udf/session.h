/* Connections to user defined functions (UDFs), which are external programs that process the data of a task. A
 * *session* is one use of a UDF: either a child process of its own, or a connection to the UDF's Unix socket. Its
 * *user* is a task's UDF node, or stream/udf/info.h. All sessions run on the *host*, one thread with an event loop. The
 * host writes the queued input, reads the output, sends keepalives, and fails sessions that stop responding.
 *
 * Data go in and out as frames (stream/udf/wire.h). Of the session functions, only kap_udf_session_wait() blocks. If a
 * UDF writes faster than its user receives, the host stops reading from it, so that the UDF has to wait.
 *
 * Ownership: options are copied, and a session belongs to its user. Threads: one user thread at a time for each
 * session. Callbacks run on the host's thread, and must not call these functions. */
#ifndef KAP_STREAM_UDF_SESSION_H
#define KAP_STREAM_UDF_SESSION_H

#include "stream/udf/wire.h"

struct kap_udf_host;
struct kap_udf_session;

/* An environment variable. */
struct kap_udf_variable {
    struct kap_str name, value;
};

struct kap_udf_program {  /* The configuration of one UDF, from the section [udf.functions.NAME]. */
    struct kap_str name;  /* The name by which scripts call the UDF. */
    struct kap_str prog;  /* The program to run. If empty, the UDF listens at `socket`. */
    struct kap_str *args; /* The arguments, without the program's name. */
    size_t nargs;
    struct kap_udf_variable *env; /* Variables in addition to the server's own environment. */
    size_t nenv;
    struct kap_str socket;
    int64_t timeout_ns; /* A session fails after this time without any frame, or without the response to a request. */
};

/* A line that a UDF has written to its standard error. */
struct kap_udf_line {
    struct kap_str udf, task, node, text;
};

/* Creates the host, and starts its thread. `on_stderr` receives each line that a UDF writes to its standard error, and
 * may be NULL. */
enum kap_status kap_udf_host_new(void (*on_stderr)(void *ctx, const struct kap_udf_line *line), void *ctx,
                                 struct kap_udf_host **ret, struct kap_error *err);
/* Stops and frees the host. All sessions must have been freed. Processes that do not exit within a second are killed.
 * Accepts NULL. */
void kap_udf_host_free(struct kap_udf_host *h);
/* Reduces the timeout of all connected sessions to two seconds, counted from now. Called when the server's shutdown is
 * overdue. */
void kap_udf_host_shorten_timeouts(struct kap_udf_host *h);

struct kap_udf_session_options {
    const struct kap_udf_program *program;
    /* Names that label the lines of the UDF's standard error. */
    struct kap_str task, node;
    /* How long to keep trying to connect to the UDF's socket. */
    int64_t connect_ns;
    /* Called when frames have arrived or the session has ended. NULL if the user calls kap_udf_session_wait()
     * instead. */
    void (*wake)(void *ctx);
    void *ctx;
};
/* Starts the UDF's process, or begins to connect to its socket. Errors are reported later, by
 * kap_udf_session_receive(). */
struct kap_udf_session *kap_udf_session_new(struct kap_udf_host *h, const struct kap_udf_session_options *options);
/* Releases a session without waiting. The UDF's input is closed, and its process is killed unless it exits within the
 * timeout. Accepts NULL. */
void kap_udf_session_free(struct kap_udf_session *s);

/* The `time` of a keepalive that the user inserts between its input frames. The response shows that a busy UDF which
 * emits nothing is making progress, and so restarts the timeout of a pending request. */
enum { KAP_UDF_PROGRESS_TIME = -1 };

/* Queues whole frames for the UDF. `expected_response` is the kind of the response that must arrive, or KAP_UDF_NONE.
 * Its timeout counts from when the UDF has processed the earlier input. */
void kap_udf_session_send(struct kap_udf_session *s, struct kap_str frames, enum kap_udf_kind expected_response);
/* Returns the number of bytes that are queued and not yet written to the UDF. */
size_t kap_udf_session_queued_bytes(struct kap_udf_session *s);
/* Returns true while connecting to the UDF's socket fails. The host retries until `connect_ns` has passed. */
bool kap_udf_session_is_unreachable(struct kap_udf_session *s);
/* Makes kap_udf_session_receive() also return the responses to keepalives from now on, for a user that sends its
 * own. */
void kap_udf_session_pass_keepalives(struct kap_udf_session *s);
/* Closes the UDF's input after the queued frames. The UDF can then process what it has, and exit. */
void kap_udf_session_finish(struct kap_udf_session *s);

/* Appends the frames that have arrived to `frames`. Returns KAP_OK while the session continues, and KAP_ENOTFOUND if it
 * has ended normally. Any other status means that it has failed, and `err` says why. */
enum kap_status kap_udf_session_receive(struct kap_udf_session *s, struct kap_buf *frames, struct kap_error *err);
/* Waits until frames have arrived or the session has ended, but at most for `timeout_ns`. INT64_MAX means no limit. */
void kap_udf_session_wait(struct kap_udf_session *s, int64_t timeout_ns);

#endif
