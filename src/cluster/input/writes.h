/* Passes writes to the replicated log of a cluster: see cluster_input.h. Threads: any but the loop's. */
#ifndef KAP_CLUSTER_INPUT_WRITES_H
#define KAP_CLUSTER_INPUT_WRITES_H

#include "base/error.h"
#include "base/str.h"

struct kap_input; /* stream/engine/engine.h */
struct kap_write;
struct kap_cluster_input;

/* What the client gets: KAP_OK when the write is committed and the tasks of this member have it, KAP_ELIMIT if a point is too
 * large, KAP_EINVAL if the write is quarantined, else a reason to try again. `why` is a constant. Called on any thread. */
typedef void (*kap_write_result_fn)(void *ctx, enum kap_status status, const char *why);
/* Whether the client has stopped waiting for its response. Called on any thread, until kap_write_result_fn is. */
typedef bool (*kap_has_client_left_fn)(void *ctx);

/* Makes the sideload nodes of all members read their sources again, and waits. KAP_EIO: a source or a member has failed, and the others
 * were reloaded. */
enum kap_status kap_cluster_input_reload_sideloads(struct kap_cluster_input *o, struct kap_error *err);

bool kap_cluster_input_has_members(struct kap_cluster_input *o); /* false: points go straight to the engine */
/* Why the clients of that database are to use another member, as a constant; NULL: they are not. */
const char *kap_cluster_input_get_refusal(struct kap_cluster_input *o, struct kap_str database);
/* Takes input that was parsed with kap_write.is_ordered. `must_be_taken`: its client does not repeat writes. */
void kap_cluster_input_send_input(struct kap_cluster_input *o, struct kap_input *in, bool is_subscription,
                                  kap_write_result_fn done, kap_has_client_left_fn has_client_left, void *done_ctx);

struct kap_cluster_input_messages { /* that were read from Kafka */
    struct kap_str bookmark;        /* see inputs/log/bookmarks.h */
    uint64_t identity;              /* for the quarantine, as their bytes differ when they are read again */
};
/* As kap_cluster_input_send_input(). Points that another member has read too count once. */
void kap_cluster_input_send_messages(struct kap_cluster_input *o, struct kap_input *in,
                                     const struct kap_cluster_input_messages *messages, kap_write_result_fn done,
                                     void *done_ctx);
bool kap_cluster_input_is_leading(
    struct kap_cluster_input *o); /* It is alone, or it leads and has all input of its view. */

/* True: `done` was still to be called for that `done_ctx`, and will not be. The write may be committed all the same, and its
 * repetition counts once. Not for writes that must be taken. */
bool kap_cluster_input_cancel_wait(struct kap_cluster_input *o, const void *done_ctx);
/* For line protocol with times in nanoseconds, whose sender gets no answer. KAP_ELIMIT: too many lines wait, and
 * `may_wait` is false. */
enum kap_status kap_cluster_input_send_lines(struct kap_cluster_input *o, const struct kap_write *w, bool may_wait,
                                             struct kap_error *err);
/* The points of that database that this member has left out as copies since its start. */
uint64_t kap_cluster_input_get_copies(struct kap_cluster_input *o, struct kap_str database);

enum kap_equal_points {
    KAP_EQUAL_POINTS_AUTO, /* see cluster/input/arrivals.h */
    KAP_EQUAL_POINTS_EACH, /* Each write counts, except for those of subscriptions. */
    KAP_EQUAL_POINTS_ONCE, /* They count once, and so do lines without a time that are written to several members. */
    KAP_EQUAL_POINTS_RULES,
};
extern const char *const kap_equal_points_names[KAP_EQUAL_POINTS_RULES];
bool kap_equal_points_parse(const char *name, enum kap_equal_points *ret); /* false also for NULL */

struct kap_database_settings { /* zeros are the defaults */
    bool forwards;             /* Its clients can use another member, so a minority refuses their writes. */
    enum kap_equal_points equal_points;
};

typedef void (*kap_database_fn)(void *ctx, struct kap_str database, struct kap_database_settings settings);
/* Those with other settings than the defaults, in byte order. */
void kap_cluster_input_each_database(struct kap_cluster_input *o, kap_database_fn fn, void *ctx);
/* A setting that is NULL stays. */
enum kap_status kap_cluster_input_set_database(struct kap_cluster_input *o, struct kap_str database,
                                               const bool *forwards, const enum kap_equal_points *equal_points,
                                               struct kap_error *err);

#endif
