/* What a member knows of recent external calls (calls.h): who makes each one, and its response. A replica that is behind the
 * others, or has taken over a task, finds its responses here.
 * Ownership: embedded by value; zeros are an empty table. Threads: one at a time. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_RESPONSES_H
#define KAP_PROTOCOL_REPLICATED_LOG_RESPONSES_H

#include "base/table.h"
#include "base/timeouts.h"
#include "protocol/replicated_log/calls.h"

#define RESPONSE_DATA_NS KAP_MINUTE

struct response {
    struct response *newer;
    uint64_t key;
    int64_t added_at;
    uint64_t owner;      /* the process that makes the call, or has made it; 0: none does */
    int64_t reassign_at; /* then the call may be assigned to another one */
    int64_t code;
    uint64_t size;              /* of the data that the owner got */
    struct response_data *data; /* NULL: this member does not have them */
    uint64_t caller;            /* that has had such a call last on this member.. */
    uint32_t repeats;           /* ..and how often before */
    enum __attribute__((packed)) { RESPONSE_AWAITED, RESPONSE_LOCAL, RESPONSE_LOGGED } state;
    bool was_released;
};

struct responses {
    struct kap_table by_key;
    struct response *oldest, *newest;
    struct response_data *oldest_data, *newest_data;
    size_t data_bytes;
};

struct response *responses_find(const struct responses *all, uint64_t key);       /* NULL: there is none */
struct response *responses_get(struct responses *all, uint64_t key, int64_t now); /* adds it if there is none */
/* Takes the buffer. The oldest data of other responses are deleted to stay within KAP_RESPONSES_BYTES. */
void responses_set_data(struct responses *all, struct response *r, struct kap_buf *data, int64_t now);
struct kap_str response_data(const struct response *r); /* "": this member does not have them */
void responses_expire(struct responses *all, int64_t now);
void responses_done(struct responses *all);

#endif
