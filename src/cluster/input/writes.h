/* The entry points by which a cluster member accepts points: from HTTP clients, from Kafka, and as lines from its other
 * inputs. They propose the points to the replicated log, from which all members get them in the same order
 * (cluster_input.h). This header also has the per-database settings for such writes.
 *
 * Threads: any but the control loop. */
#ifndef KAP_CLUSTER_INPUT_WRITES_H
#define KAP_CLUSTER_INPUT_WRITES_H

#include "base/error.h"
#include "base/text/str.h"

struct kap_input; /* Defined in stream/engine/engine.h. */
struct kap_write;
struct kap_cluster_input;
struct kap_line_batch;
struct cluster_input_client;

/* The maximum size of a single point is what a message between members can hold, less space for its head. */
enum { KAP_CLUSTER_POINT_BYTES = 24 << 20 };
#define KAP_CLUSTER_POINT_TOO_LARGE "in a cluster a point may have 24 MiB at most"

/* The kinds of clients, which differ in what they repeat. */
enum kap_writer {
    /* A client that repeats a write if it has got a refusal or no response. */
    KAP_WRITER_CLIENT,
    /* A subscription of InfluxDB 1, which never repeats a write. */
    KAP_WRITER_SUBSCRIPTION,
    /* A replication of InfluxDB 2. After any failure it also repeats confirmed writes, so its points count once. */
    KAP_WRITER_REPLICATION,
};

/* Receives the result of a write, on any thread, and possibly before the function that sends the write has returned.
 * `why` explains a failure, and is a string constant. The status is:
 * - KAP_OK if the write is committed, and the tasks of this member have it, or if it is acknowledged early for a
 *   subscription;
 * - KAP_ELIMIT if a point is too large;
 * - KAP_EINVAL if the write is quarantined, as it has crashed the server before;
 * - any other value if the client should try again. */
typedef void (*kap_write_result_fn)(void *ctx, enum kap_status status, const char *why);
/* Returns true if the client has stopped waiting for its response. It is called on any thread, until the write has its
 * result. */
typedef bool (*kap_has_client_left_fn)(void *ctx);

/* Makes the sideload nodes of all members read their sources again, and waits for that. Returns KAP_EIO if a source or
 * a member has failed; the other sources are reloaded nevertheless. Returns KAP_ETIMEOUT if the cluster has not
 * confirmed the reload. */
enum kap_status kap_cluster_input_reload_sideloads(struct kap_cluster_input *input, struct kap_error *err);

/* Returns false if this server has no other members, in which case points go straight to the engine. */
bool kap_cluster_input_has_members(struct kap_cluster_input *input);
/* Returns why the clients of that database have to use another member, as a string constant, or NULL if this member
 * accepts them. */
const char *kap_cluster_input_get_refusal(struct kap_cluster_input *input, struct kap_str database);
/* Notes points that a client offers. A member that stands back has to know them, as it resumes its work if they reach
 * no other member. On any other member this does nothing. */
void kap_cluster_input_note_offered_points(struct kap_cluster_input *input, const struct kap_line_batch *b);
/* Notes for the same purpose that a client posts alerts. Call it whether or not they are accepted. */
void kap_cluster_input_note_offered_alerts(struct kap_cluster_input *input);
/* Proposes the points of a client, and reports the result to `done`. Both callbacks get `done_ctx`. Takes ownership of
 * `in`, which must have at least one point, and must have been parsed with kap_write.is_ordered.
 *
 * An InfluxDB subscription never repeats a write. So its write has no time limit, and is usually
 * acknowledged before the commit.
 *
 * Another client repeats even a committed write if it gives up before the response arrives. So `*ret_client` may be set
 * before `done` reports success. The caller must then call kap_cluster_input_end_client() after the response, and
 * `has_client_left` may be called until then. */
void kap_cluster_input_send_input(struct kap_cluster_input *input, struct kap_input *in, enum kap_writer writer,
                                  kap_write_result_fn done, kap_has_client_left_fn has_client_left, void *done_ctx,
                                  struct cluster_input_client **ret_client);
/* Frees the client. Unless it has got the response, a repetition of its write will not count again. */
void kap_cluster_input_end_client(struct kap_cluster_input *input, struct cluster_input_client *c, bool has_response);

/* Describes the Kafka messages from which a write was made. */
struct kap_cluster_input_messages {
    /* How far the messages have been read (inputs/log/bookmarks.h). */
    struct kap_str bookmark;
    /* Identifies the messages for the quarantine, which refuses work that has crashed the server
     * (base/daemon/quarantine.h). It is needed as the bytes of their write differ when they are read again. */
    uint64_t identity;
    /* The points are read back for hosts that have moved here (inputs/kafka/moves.h). They count even if the cluster
     * has had them, as it has dropped its state of these hosts since. */
    bool is_read_back;
};
/* Like kap_cluster_input_send_input(), for points from Kafka. Points that another member has read too count once. */
void kap_cluster_input_send_messages(struct kap_cluster_input *input, struct kap_input *in,
                                     const struct kap_cluster_input_messages *messages, kap_write_result_fn done,
                                     void *done_ctx);
/* Returns true if this server has no other members, or if it leads the replicated log and has all input of the members
 * that share that log. */
bool kap_cluster_input_is_leading(struct kap_cluster_input *input);

/* Cancels the wait of the client with that `done_ctx`. Returns true if its `done` was still to be called; it then never
 * is. The write may be committed nevertheless, and its repetition counts once. Writes of subscriptions cannot be
 * cancelled. */
bool kap_cluster_input_cancel_wait(struct kap_cluster_input *input, const void *done_ctx);
/* Proposes line protocol with times in nanoseconds, whose sender gets no response. If too many bytes are pending, it
 * blocks with `may_wait`, and otherwise returns KAP_ELIMIT. It also returns KAP_ELIMIT for a body that is too large,
 * and when the server stops. */
enum kap_status kap_cluster_input_send_lines(struct kap_cluster_input *input, const struct kap_write *w, bool may_wait,
                                             struct kap_error *err);
/* Returns how many points of that database this member has left out since the server started, as copies of points that
 * the cluster had already. */
uint64_t kap_cluster_input_get_copies(struct kap_cluster_input *input, struct kap_str database);

/* How often equal points in a database count. */
enum kap_equal_points {
    /* An equal point counts again at the same member, and is a copy at another one (arrivals.h). */
    KAP_EQUAL_POINTS_AUTO,
    /* Each write counts, except for those of subscriptions. */
    KAP_EQUAL_POINTS_EACH,
    /* Equal points count once, and so do lines without a time that are written to several members. */
    KAP_EQUAL_POINTS_ONCE,
    /* The number of rules. */
    KAP_EQUAL_POINTS_RULES,
};
extern const char *const kap_equal_points_names[KAP_EQUAL_POINTS_RULES];
/* Parses the name of a rule, in any case of letters. Returns false if `name` is unknown or NULL. */
bool kap_equal_points_parse(const char *name, enum kap_equal_points *ret);

/* The settings of one database. A zeroed struct has the defaults. */
struct kap_database_settings {
    /* The clients of the database can use another member, so the minority side of a partition refuses their writes. */
    bool forwards;
    enum kap_equal_points equal_points;
};

typedef void (*kap_database_fn)(void *ctx, struct kap_str database, struct kap_database_settings settings);
/* Calls `fn` for each database whose settings differ from the defaults, in the byte order of their names. */
void kap_cluster_input_each_database(struct kap_cluster_input *input, kap_database_fn fn, void *ctx);
/* Changes the settings of a database in the whole cluster. A setting whose pointer is NULL is not changed. Returns
 * KAP_ENOTFOUND if the call only turns off forwarding, and that is off already. */
enum kap_status kap_cluster_input_set_database(struct kap_cluster_input *input, struct kap_str database,
                                               const bool *forwards, const enum kap_equal_points *equal_points,
                                               struct kap_error *err);

#endif
