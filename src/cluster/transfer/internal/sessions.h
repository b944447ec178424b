/* Sessions: sending data that are too large for one RPC, in pieces.
 *
 * transfer_send.c owns the sessions. Another member fetches a task's state or missed input from an outgoing session.
 * transfer_checkpoints.c receives copies of checkpoints in incoming ones, so that this member can take their tasks
 * over. */
#ifndef KAP_CLUSTER_TRANSFER_INTERNAL_SESSIONS_H
#define KAP_CLUSTER_TRANSFER_INTERNAL_SESSIONS_H

#include "cluster/transfer/transfer.h"
#include "stream/engine/ordered_input.h"

#define TRANSFER_SESSION_NS (30 * KAP_S) /* A session expires if its next piece does not follow within this time. */
/* Maximum size of a piece, which is the data in one RPC. */
#define TRANSFER_PIECE_BYTES (1u << 20)

/* Describes a transferred state. The values are sent in the message TaskPiece, and only those of the last piece are
 * valid. */
struct transfer_state_info {
    /* Position of the last entry that the state contains, and the time of the state. */
    struct kap_entry_time at;
    /* The position that a checkpoint of this state would have. For a batch task it is the time of a query. */
    int64_t queried_ns;
    /* Size of the keys of backfilled points, which follow the state. */
    size_t keys_bytes;
};

/* A transfer of bytes in pieces, between this member and one other. An outgoing session sends a task's state or missed
 * input, and an incoming one receives a checkpoint. Sessions are guarded by the lock of struct kap_transfer. */
struct transfer_session {
    struct transfer_session *next;
    /* Identifies the session among those of the sending member. */
    uint64_t number;
    /* The other member. */
    kap_uuid peer;
    /* The ID of the task, or "" for missed input. */
    char *id;
    /* When the session expires. It is 0 if the session was abandoned. */
    int64_t until_ns;
    /* The bytes that an incoming session has received. */
    struct kap_buf bytes;
    /* --- Fields of outgoing sessions --- */
    /* The pieces in their order. Those before index `nsent` were sent, and are freed. */
    struct kap_buf *pieces;
    size_t nsent, npieces, pieces_cap;
    /* Numbers of bytes that were sent and that were added so far. */
    uint64_t sent_bytes, size;
    /* A thread is still adding pieces, so the session must stay on its list. */
    bool is_growing;
    /* The result of producing the pieces. These three fields are valid once `is_growing` is false. */
    struct transfer_state_info info;
    enum kap_status status;
    struct kap_error err;
};

/* Fetches from `member` the next piece of a state or of missed input, as `kind` selects, and appends it to `bytes`. The
 * piece may be empty. The session number, the total size and the description of the state are stored in `request`,
 * which is reused for the next piece. The transfer is complete when `bytes` has that size. */
enum kap_status transfer_fetch_piece(struct kap_transfer *transfer, const char *member, Kap__Rpc__PeerCall__Kind kind,
                                     Kap__Rpc__TaskPiece *request, struct kap_buf *bytes, struct kap_error *err);

/* Registers the RPC handlers of transfer_send.c. */
void transfer_register_handlers(struct kap_transfer *transfer);
/* Frees the sessions that have expired, or with `all` every session. One that is still growing is only marked as
 * abandoned. Takes the lock. */
void transfer_expire_sessions(struct kap_transfer *transfer, bool all);
/* Frees a session that is on no list, with its remaining data. Accepts NULL. */
void transfer_session_free(struct transfer_session *t);
/* The next three functions need the lock. This one adds a new session to the list, and returns NULL if the list is
 * full. The caller must set `until_ns`, or the session counts as abandoned. */
struct transfer_session *transfer_session_new(struct transfer_session **list, uint64_t number, struct kap_str peer,
                                              struct kap_str id);
/* Returns the session with that member and number, or NULL. */
struct transfer_session *transfer_session_find(struct transfer_session *list, struct kap_str peer, uint64_t number);
/* Removes a session from its list without freeing it. */
void transfer_session_unlink(struct transfer_session **at, const struct transfer_session *t);

/* The RPC handler that receives a piece of another member's checkpoint, and stores the checkpoint after its last
 * piece. */
enum kap_status transfer_receive_checkpoint(void *state_transfer, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                            struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                            struct kap_error *err);
/* Fits a checkpoint to the input log of a member that got in sync at the position `merged_position`, by raising its
 * position to at least `merged_position`. Returns false if the checkpoint's input ends before that. The checkpoint of a
 * batch task always fits, and is not changed. */
bool transfer_fit_checkpoint(struct kap_saved_task *copy, kap_position merged_position);

#endif
