/* Implements the shared calls of calls.h: requests to external systems that one replica of a task makes for all.
 *
 * A member asks the leader for a call (PART_CALL). The leader appends a LOG_CALL entry that names the call's *owner*,
 * which is a process (one run of a member). The owner makes the call and reports the outcome. The leader then appends
 * the response, or releases the call for another member. Every member keeps owners and responses in the table of
 * responses.h, and *decides* each of its own waiting calls from it: the call either has a response, or has to be made
 * here.
 *
 * The *driver* is the code that uses the log and makes the requests. A *view* is the list of members that share one
 * leader and log. calls.h describes the kap_replog_*() functions, by which the driver begins and ends calls.
 * internal/requests.h describes the calls_*() functions, which handle log entries, parts of messages and timers. */
#include "protocol/replicated_log/impl.h"

/* Interval at which a member repeats its request for a call, as the leader keeps no request that it cannot grant. */
#define ASK_AGAIN_NS (100 * KAP_MS)
/* Extra delay of that request while another member is making the call. It also limits the wait after a released
 * call. */
#define EXTRA_WAIT_NS KAP_S
/* Delay of the first request if this member's previous call was made elsewhere. It keeps the calls of a burst on one
 * member. */
#define YIELD_NS (5 * KAP_MS)
/* The leader assigns no call while its commit has not advanced for this long. The followers may not learn of the call,
 * and would make it again after a takeover. Alerts wait for that commit anyway. */
#define STALLED_NS (500 * KAP_MS)
/* Response data up to ENTRY_DATA_BYTES are part of the log entry. Larger data would delay the alerts behind them, and
 * would go to members that do not run the task. Replicas read those from the owner, in chunks of PART_DATA_BYTES. */
enum { ENTRY_DATA_BYTES = 64 << 10, PART_DATA_BYTES = 256 << 10 };

static struct response *get_response(struct kap_replog *replog, uint64_t key)
{
    return responses_get(&replog->responses, key, replog->now);
}

/* Returns whether the call is assigned to a member of the view other than `process`, whose time is not up. */
static bool is_in_progress_elsewhere(const struct kap_replog *replog, const struct response *r, uint64_t process)
{
    return r->owner && r->owner != process && replog->now < r->reassign_at && view_has(replog, r->owner);
}

/* --- Applying log entries --- */

/* Assigns a call that has no response yet to `owner`, or releases it if `owner` is 0. Updates our calls that wait for
 * it. */
static void set_owner(struct kap_replog *replog, struct response *r, uint64_t owner, int64_t timeout_ns)
{
    if (r->state != RESPONSE_AWAITED)
        return;
    if (!owner) {
        r->was_released = true;
        replog->calls.is_yielding &= r->owner == replog->process;
    }
    r->owner = owner;
    r->reassign_at = replog->now + timeout_ns;
    for (struct kap_replog_call *c = replog->calls.first; c; c = c->next) {
        if (c->key != r->key)
            continue;
        c->is_assigned = owner == replog->process && replog->now >= c->awaits_resubmitted_until;
        if (!owner)
            c->request_at = KAP_MAX(replog->now, c->awaits_resubmitted_until);
        replog->calls.has_news = true;
    }
}

static int64_t get_duration(struct reader *in)
{
    const uint64_t ns = get_number(in);
    return (int64_t)KAP_MIN(ns, (uint64_t)KAP_RESPONSE_NS);
}

void calls_on_owner(struct kap_replog *replog, struct reader *in)
{
    const uint64_t key = get_word(in), owner = get_word(in);
    const int64_t timeout_ns = get_duration(in);
    if (!in->bad)
        set_owner(replog, get_response(replog, key), owner, timeout_ns);
}

/* Encodes a response, with its data if they are small. Returns the content of the buffer. */
static struct kap_str put_response(struct kap_buf *b, const struct response *r)
{
    put_word(b, r->key);
    put_word(b, r->owner);
    put_signed(b, r->code);
    put_number(b, r->size);
    if (r->size <= ENTRY_DATA_BYTES)
        kap_buf_add(b, response_data(r));
    return kap_buf_str(b);
}

/* Decodes a response and stores it as logged. If two members have made the call, the first response in the log counts.
 * Returns the table's item, or NULL if the input cannot be read. */
static const struct response *apply_response(struct kap_replog *replog, struct reader *in)
{
    const uint64_t key = get_word(in), owner = get_word(in);
    const int64_t code = get_signed(in);
    const uint64_t size = get_number(in);
    struct response *r = in->bad ? NULL : get_response(replog, key);
    if (!r || r->state == RESPONSE_LOGGED)
        return r;
    if (owner != replog->process) {
        struct kap_buf data = { 0 };
        kap_buf_add(&data, in->in);
        responses_set_data(&replog->responses, r, &data, replog->now);
    }
    r->state = RESPONSE_LOGGED;
    r->owner = owner;
    r->code = code;
    r->size = size;
    replog->calls.has_news |= replog->calls.first != NULL;
    if (size > 0)
        input_note_query_result(replog);
    if (size == 0 && replog->input.reader.on_response)
        replog->input.reader.on_response(replog->input.reader.ctx, key, code);
    return r;
}

void kap_replog_load_response(struct kap_replog *replog, uint64_t key, int64_t code)
{
    replog_enter(replog);
    struct response *r = get_response(replog, key);
    r->state = RESPONSE_LOGGED;
    r->code = code;
}

void calls_on_response(struct kap_replog *replog, struct reader *in)
{
    (void)apply_response(replog, in);
}

void calls_send_response(struct peer *to, const struct response *r)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    link_add_part(to, PART_RESPONSE, put_response(&b, r));
}

/* --- The leader assigns calls and logs responses --- */

/* Appends the assignment of a call, or its release if `owner` is 0, and applies it here. */
static void log_owner(struct kap_replog *replog, struct response *r, uint64_t owner, int64_t timeout_ns)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_word(&b, r->key);
    put_word(&b, owner);
    put_number(&b, (uint64_t)timeout_ns);
    log_append(replog, LOG_CALL, kap_buf_str(&b));
    set_owner(replog, r, owner, timeout_ns);
}

static void log_response(struct kap_replog *replog, const struct response *r)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    log_append(replog, LOG_RESPONSE, put_response(&b, r));
}

/* Returns whether this member leads and has a valid lease, which is the time before which no follower can take over.
 * Without one, another leader may have taken over, and may assign the same call. */
static bool is_sure_to_lead(const struct kap_replog *replog)
{
    return replog->view.role == ROLE_LEADER && replog->now >= replog->passive_until &&
           replog->now < kap_replog_lease(replog).until_ns;
}

static bool has_commit_stalled(const struct kap_replog *replog)
{
    return replog->view.n > 1 && replog->lead.committed_index < replog->log.last &&
           replog->now - replog->lead.committed_at >= STALLED_NS;
}

static void assign_call(struct kap_replog *replog, struct response *r, uint64_t to, int64_t timeout_ns)
{
    if (!is_in_progress_elsewhere(replog, r, to) && kap_replog_may_decide(replog) && is_sure_to_lead(replog) &&
        !has_commit_stalled(replog))
        log_owner(replog, r, to, timeout_ns);
}

/* Releases a call, if it has no response and is still assigned to `owner`. */
static void release_call(struct kap_replog *replog, struct response *r, uint64_t owner)
{
    if (r && r->state == RESPONSE_AWAITED && r->owner == owner)
        log_owner(replog, r, 0, 0);
}

/* Handles a follower's request for a call: assigns the call, or sends the response if the log has one. */
static void on_request(struct kap_replog *replog, struct peer *from, struct reader *in)
{
    const uint64_t key = get_word(in);
    const int64_t timeout_ns = get_duration(in);
    if (in->bad || !view_has(replog, from->contact.process))
        return;
    struct response *r = get_response(replog, key);
    if (r->state == RESPONSE_AWAITED)
        assign_call(replog, r, from->contact.process, timeout_ns);
    /* The follower may lack the response, as those with data are not sent to a member that joins. */
    else if (r->state == RESPONSE_LOGGED)
        calls_send_response(from, r);
}

/* Logs the response to a call that a member has made. */
static void on_call_made(struct kap_replog *replog, struct reader *in)
{
    const struct response *r = apply_response(replog, in);
    if (r)
        log_response(replog, r);
}

/* Logs a response that a joining member has sent, unless our log has it. Most of them are known already. */
static void on_resubmitted(struct kap_replog *replog, struct reader *in)
{
    struct reader key = *in;
    const struct response *r = responses_find(&replog->responses, get_word(&key));
    if (!r || r->state != RESPONSE_LOGGED)
        on_call_made(replog, in);
}

/* --- Reading large responses from their owner --- */

static void ask_for_data(struct kap_replog *replog, struct kap_replog_call *c, struct peer *owner)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_word(&b, c->key);
    put_number(&b, c->response.data.n);
    link_add_part(owner, PART_READ, kap_buf_str(&b));
    c->read_at = replog->now;
}

/* Sends a peer the requested chunk of a response. An empty chunk means that this member no longer has the data. */
static void on_read(const struct kap_replog *replog, struct peer *from, struct reader *in)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const uint64_t key = get_word(in), offset = get_number(in);
    const struct response *r = responses_find(&replog->responses, key);
    const struct kap_str data = r && r->owner == replog->process ? response_data(r) : KAP_STR("");
    put_word(&b, key);
    put_number(&b, offset);
    if (offset < data.n)
        kap_buf_addn(&b, data.p + offset, KAP_MIN(data.n - (size_t)offset, (size_t)PART_DATA_BYTES));
    link_add_part(from, PART_DATA, kap_buf_str(&b));
}

/* Passes the decision to the driver. Without a response, any partly read data are discarded. */
static void decide_call(struct kap_replog_call *c, bool has_response)
{
    if (!has_response)
        kap_buf_done(&c->response.data);
    c->is_decided = true;
    c->on_decision(c, has_response);
}

/* Adds a received chunk to the calls that wait for it, and requests the next chunk or decides the call. */
static void on_data(struct kap_replog *replog, struct peer *from, struct reader *in)
{
    const uint64_t key = get_word(in), offset = get_number(in);
    const struct response *r = in->bad ? NULL : responses_find(&replog->responses, key);
    for (struct kap_replog_call *c = r ? replog->calls.first : NULL; c; c = c->next) {
        if (c->key != key || c->is_decided || !c->read_at || c->response.data.n != offset)
            continue;
        kap_buf_add(&c->response.data, in->in);
        if (in->in.n && c->response.data.n < r->size)
            ask_for_data(replog, c, from);
        else
            decide_call(c, c->response.data.n == r->size);
    }
}

/* --- The calls of this member --- */

/* Gets the response of a call from the table, or begins to read its data from the owner. If the data are not available,
 * the replica has to make the call itself. */
static void read_response(struct kap_replog *replog, struct kap_replog_call *c, const struct response *r)
{
    struct peer *owner = view_has(replog, r->owner) ? peer_by_process(replog, r->owner) : NULL;
    c->response.code = r->code;
    if (!c->read_at && response_data(r).n == r->size) {
        kap_buf_add(&c->response.data, response_data(r));
        decide_call(c, true);
    } else if (!owner || (c->read_at && replog->now - c->read_at >= KAP_TAKEOVER_NS)) {
        decide_call(c, false);
    } else if (!c->read_at) {
        ask_for_data(replog, c, owner);
    }
}

/* Asks the leader for the call when that is due. It does so even if the call is in progress elsewhere, as this member
 * may have missed the end while it was in no view. */
static void ask_leader(struct kap_replog *replog, struct kap_replog_call *c, const struct response *r)
{
    struct peer *leader = view_leader(replog);
    if (!leader ||
        replog->now < c->request_at + (is_in_progress_elsewhere(replog, r, replog->process) ? EXTRA_WAIT_NS : 0))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_word(&b, c->key);
    put_number(&b, (uint64_t)c->timeout_ns);
    link_add_part(leader, PART_CALL, kap_buf_str(&b));
    c->request_at = replog->now + ASK_AGAIN_NS;
}

/* Decides a call of kap_replog_confirm_call() once the log has a response, or at once on a single server. */
static void confirm_response(const struct kap_replog *replog, struct kap_replog_call *c, const struct response *r)
{
    if (r->state == RESPONSE_LOGGED)
        c->response.code = r->code;
    if (r->state != RESPONSE_LOCAL || replog->nlisted == 0)
        decide_call(c, true);
}

/* Takes the next step for an undecided call: uses the response, makes the call here, or asks the leader. */
static void advance_call(struct kap_replog *replog, struct kap_replog_call *c)
{
    struct response *r = get_response(replog, c->key);
    if (c->is_made) {
        confirm_response(replog, c, r);
        return;
    }
    c->was_released = r->was_released || r->state != RESPONSE_AWAITED;
    if (r->state != RESPONSE_AWAITED) {
        read_response(replog, c, r);
        return;
    }
    if (replog->now < c->awaits_resubmitted_until && replog->view.n > 1)
        return;
    c->awaits_resubmitted_until = 0;
    /* The assignment may be out of date after a suspension of this process, or outside of a view. */
    c->is_assigned &= replog->view.role != ROLE_OUTSIDE && replog->now >= replog->passive_until;
    if (!c->is_assigned && replog->view.role == ROLE_LEADER)
        assign_call(replog, r, replog->process, c->timeout_ns);
    if (c->is_assigned || replog->nlisted == 0)
        decide_call(c, false);
    else if (replog->now >= replog->passive_until)
        ask_leader(replog, c, r);
}

/* Returns the call's key combined with the number of its repetitions by the same caller. That makes them different
 * calls: two equal points in a write have to be posted twice. */
static uint64_t make_numbered_key(struct kap_replog *replog, const struct kap_replog_call *c)
{
    struct response *first = get_response(replog, c->key);
    first->repeats = c->caller && first->caller == c->caller ? first->repeats + 1 : 0;
    first->caller = c->caller;
    return c->key + first->repeats * UINT64_C(0xd6e8feb86659fd93);
}

void kap_replog_begin_call(struct kap_replog *replog, struct kap_replog_call *call)
{
    replog_enter_with_work(replog);
    if (replog->view.leader)
        replog->calls.leader = replog->view.leader;
    if (call->is_of_leader)
        call->key ^= replog->calls.leader;
    call->key = make_numbered_key(replog, call);
    call->timeout_ns = KAP_MIN(call->timeout_ns, KAP_RESPONSE_NS);
    call->request_at = replog->now + (replog->calls.has_made_latest ? 0 : YIELD_NS);
    if (call->yields || (replog->calls.is_yielding && !call->is_of_leader))
        call->request_at = call->awaits_resubmitted_until = replog->now + ASK_AGAIN_NS;
    call->next = replog->calls.first;
    replog->calls.first = call;
    advance_call(replog, call);
}

/* Reports the outcome of a call to the leader, once in each view, or logs it if this member leads. Returns true if it
 * need not be reported any more. */
static bool report_outcome(struct kap_replog *replog, struct ended_call *e)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct response *r = responses_find(&replog->responses, e->key);
    struct peer *leader = view_leader(replog);
    if (!r || r->state == RESPONSE_LOGGED)
        return true;
    if (is_sure_to_lead(replog)) {
        if (r->state == RESPONSE_LOCAL)
            on_call_made(replog, &(struct reader){ .in = put_response(&b, r) });
        else
            release_call(replog, r, replog->process);
        return true;
    }
    if (leader && e->view != replog->view.number) {
        e->view = replog->view.number;
        link_add_part(leader, r->state == RESPONSE_LOCAL ? PART_CALL_MADE : PART_CALL_FAILED, put_response(&b, r));
    }
    return e->view && r->owner != replog->process;
}

/* Records that a call has succeeded or failed here. Keeps the outcome for calls_tick() if the log lacks it yet. */
static void note_outcome(struct kap_replog *replog, struct kap_replog_call *call, bool was_made)
{
    struct response *r = get_response(replog, call->key);
    if (r->state != RESPONSE_AWAITED)
        return;
    if (was_made) {
        r->state = RESPONSE_LOCAL;
        r->owner = replog->process;
        r->code = call->response.code;
        r->size = call->response.data.failed ? UINT64_MAX : call->response.data.n;
        responses_set_data(&replog->responses, r, &call->response.data, replog->now);
    }
    struct ended_call e = { .key = call->key };
    if (report_outcome(replog, &e))
        return;
    KAP_GROW(replog->calls.ended, replog->calls.ended_cap, replog->calls.nended + 1);
    replog->calls.ended[replog->calls.nended++] = e;
}

void kap_replog_confirm_call(struct kap_replog *replog, struct kap_replog_call *call)
{
    replog_enter_with_work(replog);
    note_outcome(replog, call, true);
    call->is_made = true;
    call->is_decided = false;
}

/* The wait for another member grows with the duration of the failed attempt, so that a task without other replicas is
 * not slowed much. */
void kap_replog_release_call(struct kap_replog *replog, struct kap_replog_call *call, int64_t took_ns)
{
    replog_enter_with_work(replog);
    call->request_at = call->awaits_resubmitted_until = replog->now + KAP_MIN(ASK_AGAIN_NS + took_ns, EXTRA_WAIT_NS);
    call->is_assigned = call->is_decided = false;
    replog->calls.is_yielding = replog->calls.has_news = true;
    note_outcome(replog, call, false);
}

void kap_replog_end_call(struct kap_replog *replog, struct kap_replog_call *call, bool was_made)
{
    struct kap_replog_call **at = &replog->calls.first;
    replog_enter_with_work(replog);
    while (*at != call)
        at = &(*at)->next;
    *at = call->next;
    replog->calls.has_made_latest = was_made;
    replog->calls.is_yielding &= !was_made || call->is_of_leader;
    note_outcome(replog, call, was_made);
}

/* --- Messages and timers --- */

void calls_on_part(struct kap_replog *replog, struct peer *from, enum part part, struct reader *in)
{
    if (part == PART_READ)
        on_read(replog, from, in);
    else if (part == PART_DATA)
        on_data(replog, from, in);
    else if (part == PART_RESPONSE && replog->view.role == ROLE_LEADER)
        on_resubmitted(replog, in);
    else if (part == PART_RESPONSE)
        calls_on_response(replog, in);
    else if (replog->view.role == ROLE_LEADER && part == PART_CALL)
        on_request(replog, from, in);
    else if (replog->view.role == ROLE_LEADER && part == PART_CALL_MADE)
        on_call_made(replog, in);
    else if (replog->view.role == ROLE_LEADER && part == PART_CALL_FAILED)
        release_call(replog, responses_find(&replog->responses, get_word(in)), from->contact.process);
}

void calls_tick(struct kap_replog *replog)
{
    size_t n = 0;
    responses_expire(&replog->responses, replog->now);
    for (size_t i = 0; i < replog->calls.nended; i++)
        if (!report_outcome(replog, &replog->calls.ended[i]))
            replog->calls.ended[n++] = replog->calls.ended[i];
    replog->calls.nended = n;
    for (struct kap_replog_call *c = replog->calls.first; c; c = c->next)
        if (!c->is_decided)
            advance_call(replog, c);
    replog->calls.has_news = false;
}

int64_t calls_deadline(const struct kap_replog *replog)
{
    if (replog->calls.has_news)
        return replog->now;
    int64_t at = INT64_MAX;
    for (const struct kap_replog_call *c = replog->calls.first; c; c = c->next)
        if (!c->is_decided)
            at = KAP_MIN(at, c->request_at > replog->ticked_at ? c->request_at : replog->ticked_at + ASK_AGAIN_NS);
    return at;
}

void calls_done(struct kap_replog *replog)
{
    kap_free(replog->calls.ended);
    responses_done(&replog->responses);
}
