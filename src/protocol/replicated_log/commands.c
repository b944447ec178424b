/* Commands: opaque requests of any member to the driver (the code around the replicated log) on the leader, such as to
 * end an alert. replog.h describes the kap_replog_*() functions, by which the driver sends, fetches and confirms
 * commands. internal/requests.h describes the commands_*() functions, which exchange them with the other members.
 *
 * A member keeps each command until a leader confirms its execution, and sends the remaining ones again in each new
 * view (list of members). The leader queues the commands that it receives, and its driver fetches them one by one. The
 * confirmation follows the log entries that the command has caused, so the sender has applied these by then. */
#include "protocol/replicated_log/impl.h"

enum { COMMANDS_MAX = 100000 }; /* Most commands of this member that may wait for their execution. */

static struct command *enqueue_command(struct command_queue *q, uint64_t process, uint64_t number, struct kap_str bytes)
{
    struct command *c = kap_alloc(sizeof *c + bytes.n);
    *c = (struct command){ .process = process, .number = number, .n = bytes.n };
    if (bytes.n)
        memcpy(c->bytes, bytes.p, bytes.n);
    *(q->last ? &q->last->next : &q->first) = c;
    q->last = c;
    q->n++;
    return c;
}

static void drop_first(struct command_queue *q)
{
    struct command *c = q->first;
    q->first = c->next;
    if (!q->first)
        q->last = NULL;
    q->n--;
    kap_free(c);
}

static void drop_all(struct command_queue *q)
{
    while (q->first)
        drop_first(q);
}

/* Drops this member's commands up to `number`, which the leader has executed, and notifies the driver. */
static void finish_own_commands(struct kap_replog *replog, uint64_t number)
{
    while (replog->commands.own.first && replog->commands.own.first->number <= number) {
        if (replog->commands.unsent == replog->commands.own.first)
            replog->commands.unsent = replog->commands.unsent->next;
        drop_first(&replog->commands.own);
    }
    if (replog->io.commands_executed)
        replog->io.commands_executed(replog->io.ctx, number);
}

uint64_t kap_replog_send_command(struct kap_replog *replog, struct kap_str command)
{
    if (replog->commands.own.n >= COMMANDS_MAX)
        return 0;
    replog_enter_with_work(replog);
    const struct command *c = enqueue_command(&replog->commands.own, replog->process, ++replog->commands.number,
                                              command);
    if (!replog->commands.unsent)
        replog->commands.unsent = c;
    return c->number;
}

/* All waiting commands are sent again in a new view. Its leader may lack them, as it is another member or has stopped
 * leading in between. */
void commands_tick(struct kap_replog *replog)
{
    struct peer *leader = view_leader(replog);
    /* A member that no longer leads drops the received commands, as their senders repeat them to the next leader. */
    if (replog->view.role != ROLE_LEADER)
        drop_all(&replog->commands.received);
    if (!leader)
        return;
    if (replog->commands.view != replog->view.number)
        replog->commands.unsent = replog->commands.own.first;
    replog->commands.view = replog->view.number;
    for (; replog->commands.unsent; replog->commands.unsent = replog->commands.unsent->next) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        put_number(&b, replog->commands.unsent->number);
        put_number(&b, replog->view.number);
        kap_buf_addn(&b, replog->commands.unsent->bytes, replog->commands.unsent->n);
        link_add_part(leader, PART_COMMAND, kap_buf_str(&b));
    }
}

void commands_on_command(struct kap_replog *replog, const struct peer *from, struct reader *r)
{
    const uint64_t number = get_number(r), view = get_number(r);
    /* Ignore a command that was sent before this member began to lead. Its sender repeats all commands, and this one
     * would overtake earlier ones. Also ignore one that has waited on the link during a partition, as its sender has
     * passed it to its own leader since. A member that is shutting down has no other leader. */
    const bool is_follower = view_has(replog, from->contact.process) || from->contact.status.is_ready_to_leave;
    if (!r->bad && replog->view.role == ROLE_LEADER && view >= replog->view.leads_from && is_follower)
        (void)enqueue_command(&replog->commands.received, from->contact.process, number, r->in);
}

void commands_on_executed(struct kap_replog *replog, struct reader *r)
{
    const uint64_t number = get_number(r);
    if (!r->bad)
        finish_own_commands(replog, number);
}

/* Returns the next command for the leader to execute, its own before those of others, or NULL. */
static const struct command *first_command(const struct kap_replog *replog)
{
    return replog->commands.own.first ? replog->commands.own.first : replog->commands.received.first;
}

bool kap_replog_next_command(struct kap_replog *replog, struct kap_str *ret)
{
    const struct command *c;
    /* Empty commands are markers of kap_replog_flush(), which are only confirmed. */
    while ((c = first_command(replog)) && c->n == 0 && replog->view.role == ROLE_LEADER)
        kap_replog_command_done(replog);
    if (!c || !kap_replog_may_decide(replog))
        return false;
    *ret = kap_strn(c->bytes, c->n);
    return true;
}

void kap_replog_command_done(struct kap_replog *replog)
{
    if (replog->commands.own.first) {
        finish_own_commands(replog, replog->commands.own.first->number);
        return;
    }
    const struct command *c = replog->commands.received.first;
    struct peer *from = peer_by_process(replog, c->process);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, c->number);
    if (from)
        link_add_part(from, PART_EXECUTED, kap_buf_str(&b));
    drop_first(&replog->commands.received);
    replog_enter_with_work(replog);
}

void commands_done(struct kap_replog *replog)
{
    drop_all(&replog->commands.own);
    drop_all(&replog->commands.received);
}
