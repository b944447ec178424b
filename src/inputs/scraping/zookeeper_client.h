/* A blocking client for the two requests of ZooKeeper's protocol that discovery needs: reading a node's data, and
 * listing its children. The file zookeeper.jute in ZooKeeper's sources defines the messages. Only one thread may use a
 * session at a time. */
#ifndef KAP_INPUTS_SCRAPING_ZOOKEEPER_CLIENT_H
#define KAP_INPUTS_SCRAPING_ZOOKEEPER_CLIENT_H

#include "base/containers/buf.h"

/* The caller sets the first two fields, and zeroes the others. */
struct kap_zookeeper_session {
    int64_t timeout_ns;         /* The time limit of each response. */
    const _Atomic bool *cancel; /* Setting this flag makes a waiting call fail. */
    struct kap_channel *channel;
    int32_t request_id;      /* The number of the latest request. */
    struct kap_buf response; /* The latest response. */
};

enum kap_zookeeper_operation { KAP_ZOOKEEPER_GET_DATA = 4, KAP_ZOOKEEPER_GET_CHILDREN = 8 };

/* Receives the data of a node, or the name of one child. The item is valid only during the call. */
typedef void kap_zookeeper_item_fn(void *ctx, struct kap_str item);

/* Opens the session at "host:port" within `connect_ns`. After a failure, it may be called again for another server. */
enum kap_status kap_zookeeper_open(struct kap_zookeeper_session *s, const char *address, int64_t connect_ns,
                                   struct kap_error *err);
/* Ends the session if it is open, and frees what it holds. */
void kap_zookeeper_close(struct kap_zookeeper_session *s);
/* Sends a request, and calls `fn` for each item of the response. A node that does not exist has no items. A response
 * may have up to 16 MiB. After a failure, the session can only be closed. */
enum kap_status kap_zookeeper_read(struct kap_zookeeper_session *s, enum kap_zookeeper_operation operation,
                                   const char *path, kap_zookeeper_item_fn *fn, void *ctx, struct kap_error *err);
/* Parses a response without its leading length, for kap_zookeeper_read(). */
enum kap_status kap_zookeeper_parse_response(struct kap_str response, enum kap_zookeeper_operation operation,
                                             kap_zookeeper_item_fn *fn, void *ctx, struct kap_error *err);

#endif
