/* Requests that one member carries out for all.
 *
 * commands.c owns the commands, which any member can send to the driver of the leader. calls.c owns the shared calls
 * (../calls.h), which are requests of tasks to external systems. Both are repeated to each new leader until the log
 * has their result. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_REQUESTS_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_REQUESTS_H

#include "protocol/replicated_log/internal/messages.h"
#include "protocol/replicated_log/responses.h"

/* An opaque request to the driver of the leader, such as to end an alert. */
struct command {
    struct command *next;
    uint64_t process, number; /* The process that has sent the command, and its number in that process. */
    size_t n;
    char bytes[];
};

struct command_queue {
    struct command *first, *last;
    size_t n;
};

/* The commands that wait for their execution (commands.c). */
struct commands {
    struct command_queue own;      /* Commands of this member that no leader has executed yet. */
    struct command_queue received; /* On the leader: commands of other members. */
    const struct command *unsent;  /* First command in `own` that was not sent to the leader, or NULL. */
    uint64_t number;               /* Number of this member's latest command. */
    uint64_t view; /* Number of the view in which `own` was sent. The commands are sent again in each new view. */
};

/* A shared call that has succeeded or failed on this member, and whose outcome the log lacks yet. */
struct ended_call {
    uint64_t key;
    uint64_t view; /* Number of the view in which the outcome was sent to the leader, or 0 if it was not sent. */
};

/* This member's *shared calls*: requests to external systems that one replica makes for all (calls.c). */
struct calls {
    /* List of the calls that the driver has begun and not ended. */
    struct kap_replog_call *first;
    struct ended_call *ended;
    size_t nended, ended_cap;
    /* `has_news`: a call may be able to advance, so a tick is due. `has_made_latest`: this member itself made the call
     * that ended last. */
    bool has_news, has_made_latest;
    /* This member could not reach an external system, so it lets other members take its next calls first. */
    bool is_yielding;
    /* Process of the latest leader under which a call began. */
    uint64_t leader;
};

/* --- commands.c: requests to the driver of the leader --- */
/* Sends this member's commands to the leader, and sends them again in each new view. If this member no longer leads, it
 * drops the commands that it has received. */
void commands_tick(struct kap_replog *replog);
/* On the leader: queues a PART_COMMAND, which the driver then fetches with kap_replog_next_command(). */
void commands_on_command(struct kap_replog *replog, const struct peer *from, struct reader *r);
/* Handles PART_EXECUTED: drops this member's commands up to the confirmed one, and notifies the driver. */
void commands_on_executed(struct kap_replog *replog, struct reader *r);
/* Frees both queues of commands, without executing or confirming them. */
void commands_done(struct kap_replog *replog);

/* --- calls.c: shared calls --- */
/* Applies a LOG_CALL entry, which assigns or releases a call. */
void calls_on_owner(struct kap_replog *replog, struct reader *in);
/* Applies a LOG_RESPONSE entry, or a PART_RESPONSE from the leader. */
void calls_on_response(struct kap_replog *replog, struct reader *in);
/* Queues a PART_RESPONSE for a peer. */
void calls_send_response(struct peer *to, const struct response *r);
/* Handles any part that is about shared calls. */
void calls_on_part(struct kap_replog *replog, struct peer *from, enum part part, struct reader *in);
/* Expires old responses, reports finished calls to the leader, and advances the waiting ones. */
void calls_tick(struct kap_replog *replog);
/* Returns when a waiting call may next be able to advance. */
int64_t calls_deadline(const struct kap_replog *replog);
/* Frees the table of responses and the unreported outcomes. The calls themselves belong to the driver. */
void calls_done(struct kap_replog *replog);

#endif
