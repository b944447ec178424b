/* One use of a UDF: a process of its own, or a connection to its socket. All of them live on one thread with a loop
 * (the host), which writes what is waiting, takes what comes, and ends what gives no sign of life.
 *
 * Bytes go in and out as frames (stream/udf/wire.h). Nothing here blocks but kap_udf_session_wait(). A UDF that writes faster
 * than its user takes is not read from until there is room again, so that it has to wait.
 * Ownership: options are copied; a session belongs to its user. Threads: one user at a time; the callbacks are called
 * on the host's thread and must not call back. */
#ifndef KAP_STREAM_UDF_SESSION_H
#define KAP_STREAM_UDF_SESSION_H

#include "stream/udf/wire.h"

struct kap_udf_host;
struct kap_udf_session;

struct kap_udf_variable {
    struct kap_str name, value;
};

struct kap_udf_program {  /* [udf.functions.NAME] */
    struct kap_str name;  /* in scripts */
    struct kap_str prog;  /* "": it listens at `socket` */
    struct kap_str *args; /* without the program's name */
    size_t nargs;
    struct kap_udf_variable *env; /* besides the server's own */
    size_t nenv;
    struct kap_str socket;
    int64_t timeout_ns; /* without a sign of life, or for an answer */
};

/* A line that a UDF has written to its standard error. */
struct kap_udf_line {
    struct kap_str udf, task, node, text;
};

/* said: may be NULL. */
enum kap_status kap_udf_host_new(void (*on_stderr)(void *ctx, const struct kap_udf_line *line), void *ctx,
                                 struct kap_udf_host **ret, struct kap_error *err);
/* All sessions were freed; processes that do not end within a second are killed. NULL is fine. */
void kap_udf_host_free(struct kap_udf_host *h);
/* The stop of the server is overdue: functions that do not respond within two seconds from now on fail. */
void kap_udf_host_shorten_timeouts(struct kap_udf_host *h);

struct kap_udf_session_options {
    const struct kap_udf_program *program;
    struct kap_str task, node; /* for what it says */
    int64_t connect_ns;        /* how long to try to reach its socket */
    void (*wake)(void *ctx);   /* there is something to take; NULL: the user waits */
    void *ctx;
};
/* Starts it, or begins to connect. kap_udf_session_receive() reports errors. */
struct kap_udf_session *kap_udf_session_new(struct kap_udf_host *h, const struct kap_udf_session_options *options);
/* Gives it up: its input ends, and its process is killed when it does not end in time. Does not wait; NULL is fine. */
void kap_udf_session_free(struct kap_udf_session *s);

/* The time of a keepalive that the user puts between its input. Its answer shows the progress of a busy function that emits nothing. */
enum { KAP_UDF_PROGRESS_TIME = -1 };

/* Whole frames. `asks`: the kind of the answer that has to come within the timeout after the earlier input, or KAP_UDF_NONE. */
void kap_udf_session_send(struct kap_udf_session *s, struct kap_str frames, enum kap_udf_kind expected_response);
/* Bytes that were sent and did not leave yet. */
size_t kap_udf_session_queued_bytes(struct kap_udf_session *s);
/* Its socket cannot be reached at present; it is tried again. */
bool kap_udf_session_is_unreachable(struct kap_udf_session *s);
/* From now on answers to keepalive come out, too: the user sends some of its own. */
void kap_udf_session_pass_keepalives(struct kap_udf_session *s);
/* There is no more input: the UDF may process what it has, and ends. */
void kap_udf_session_finish(struct kap_udf_session *s);

/* Appends the frames that have arrived. KAP_OK: it continues. KAP_ENOTFOUND: it has ended normally. Any other
 * status: it has failed; the text says why. */
enum kap_status kap_udf_session_receive(struct kap_udf_session *s, struct kap_buf *frames, struct kap_error *err);
/* Returns when there is something to take or it has ended, and after `most_ns` at the latest (INT64_MAX: no limit). */
void kap_udf_session_wait(struct kap_udf_session *s, int64_t timeout_ns);

#endif
