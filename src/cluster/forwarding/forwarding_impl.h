/* What the files of write forwarding share: forwarding.c knows the databases and takes writes in, forwarding_members.c
 * drives the forwarder (protocol/forwarding/forwarder.h), forwarding_routes.c knows who needs what. */
#ifndef KAP_CLUSTER_FORWARDING_FORWARDING_IMPL_H
#define KAP_CLUSTER_FORWARDING_FORWARDING_IMPL_H

#include "protocol/forwarding/forwarder.h"
#include "cluster/forwarding/forwarding.h"
#include "stream/engine/engine.h"
#include "net/rpc/wire.h"
#include "tasks/task.h"
#include "base/lock.h"

#include <stdatomic.h>

struct name { /* of a database, in a list */
    struct name *next;
    char *text;
};

struct body { /* of a write */
    _Atomic unsigned refs;
    struct kap_write write;
    Kap__Rpc__PeerCall *call; /* that it came with; NULL: its texts stand behind */
    char text[];
};

struct peer { /* the loop's */
    struct peer *next;
    kap_uuid id;
    struct name *wants;
    bool listed;
};

struct route { /* who needs a database, as far as can be seen from here */
    struct route *next;
    char *database;
    kap_forward_set needs;
};

struct kap_forwarding {
    struct kap_forwarding_options opts;
    struct kap_tasks *tasks;
    struct kap_handover *handover;
    struct kap_stall *pulse;
    /* what the loop shows to others */
    _Atomic bool in_touch; /* with some other member */
    _Atomic bool ready, in_step, others_live;
    _Atomic bool lacks_definitions; /* so it is not known which databases are forwarded */
    /* the loop's */
    struct kap_forwarder *forwarder;
    uv_timer_t timer;
    bool closed;
    struct peer *peers;
    kap_forward_set behind; /* as shown in behind_ids */
    struct route *routes;
    unsigned routes_seen; /* `changes` when they were made */
    _Atomic unsigned changes;
    _Atomic uint64_t received;
    /* what came forwarded */
    pthread_t thread;
    bool running;
    kap_mutex lock; /* of what follows */
    pthread_cond_t arrived;
    struct arrival *queue, **queue_end;
    size_t queued_bytes;
    bool stopping;
    struct name *databases; /* that are forwarded */
    kap_uuid behind_ids[KAP_MEMBERS_MAX];
    size_t nbehind;
    struct kap_forwarder_stats stats;
    /* the hand-over's thread */
    char *announced;
    int64_t announced_ns;
    unsigned announced_peers;
    _Atomic unsigned peer_changes;
};

bool forwarding_has_name(const struct name *list, struct kap_str text);
void forwarding_add_name(struct name **list, struct kap_str text);
void forwarding_drop_names(struct name **list);

struct body *forwarding_body_ref(struct body *b);
void forwarding_body_unref(struct body *b);
/* Has it taken in, then answered. Any thread. */
void forwarding_enqueue(struct kap_forwarding *f, struct body *body, uint64_t number);
bool forwarding_has_room(struct kap_forwarding *f);

/* forwarding_members.c: the loop's thread, but for forwarding_send(). */
void forwarding_send(void *ctx, const struct kap_write *w, void (*done)(void *ctx, bool taken), void *done_ctx);
void forwarding_members_start(struct kap_forwarding *f);
void forwarding_members_close(struct kap_forwarding *f);
void forwarding_show(struct kap_forwarding *f); /* after each input to the forwarder */

/* forwarding_routes.c: the loop's thread. */
struct peer *forwarding_peer(struct kap_forwarding *f, struct kap_str id); /* NULL: not listed */
kap_forward_set forwarding_needs(struct kap_forwarding *f, struct kap_str database);
void forwarding_drop_routes(struct kap_forwarding *f);

#endif
