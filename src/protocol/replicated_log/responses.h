/* The table of recent *shared calls* (calls.h): requests to external systems that one replica of a task makes for all.
 * For each call it has the member that makes it, and the response. A replica that lags behind the others, or has taken
 * over a task, finds the responses here and does not repeat the calls. calls.c fills the table from the replicated log.
 *
 * The table is embedded by value, and all zeros is an empty one. It owns its items. One thread uses it at a time. Times
 * are nanoseconds of the monotonic clock. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_RESPONSES_H
#define KAP_PROTOCOL_REPLICATED_LOG_RESPONSES_H

#include "base/containers/table.h"
#include "base/daemon/timeouts.h"
#include "protocol/replicated_log/calls.h"

/* How long the data of a response are kept. The rest of it stays for KAP_RESPONSE_NS. */
#define RESPONSE_DATA_NS KAP_MINUTE

/* One call and, once it is known, its response. */
struct response {
    /* Next item in the order of `added_at`. */
    struct response *newer;
    uint64_t key;
    int64_t added_at;
    /* The process (one run of a member) that makes the call or has made it, or 0 if it is not assigned. */
    uint64_t owner;
    /* From this time on, the call may be assigned to another member. */
    int64_t reassign_at;
    /* The result code, which only the caller interprets. */
    int64_t code;
    /* Size of the data that the owner has received, in bytes. */
    uint64_t size;
    /* The data, such as the rows of a query, or NULL if this member does not have them. */
    struct response_data *data;
    /* The caller on this member that has last begun a call with this key. */
    uint64_t caller;
    /* How often that caller had begun the same call before. */
    uint32_t repeats;
    /* There is no response yet; or this member has one that the log lacks; or the log has it. */
    enum __attribute__((packed)) { RESPONSE_AWAITED, RESPONSE_LOCAL, RESPONSE_LOGGED } state;
    /* A member that was assigned the call has given it up. */
    bool was_released;
};

/* The table. Responses and their data expire separately, so each has a list in the order of age. */
struct responses {
    struct kap_table by_key;
    struct response *oldest, *newest;
    struct response_data *oldest_data, *newest_data;
    /* Memory that the data of all responses take. */
    size_t data_bytes;
};

/* Returns the item with this key, or NULL if there is none. */
struct response *responses_find(const struct responses *all, uint64_t key);
/* Returns the item with this key. If there is none, adds one without an owner or response, whose age counts from
 * `now`. */
struct response *responses_get(struct responses *all, uint64_t key, int64_t now);
/* Replaces the data of a response. Takes ownership of the buffer's memory, and leaves the buffer empty. The oldest data
 * of other responses are deleted to stay within KAP_RESPONSES_BYTES. */
void responses_set_data(struct responses *all, struct response *r, struct kap_buf *data, int64_t now);
/* Returns the data of a response, or an empty string if this member does not have them. */
struct kap_str response_data(const struct response *r);
/* Deletes the data and responses that are too old, and the oldest responses beyond KAP_RESPONSES_MAX. */
void responses_expire(struct responses *all, int64_t now);
/* Frees all items with their data, but not the struct itself. */
void responses_done(struct responses *all);

#endif
