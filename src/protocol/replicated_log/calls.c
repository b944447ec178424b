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
/* Response data up to ENTRY_DATA_BYTES are part of the log entry. Larger data would delay the alerts behind them, and
 * would go to members that do not run the task. Replicas read those from the owner, in chunks of PART_DATA_BYTES. */
enum { ENTRY_DATA_BYTES = 64 << 10, PART_DATA_BYTES = 256 << 10 };

static struct response *get_response(struct kap_replog *d, uint64_t key)
{
    return responses_get(&d->responses, key, d->now);
}

/* Returns whether the call is assigned to a member of the view other than `process`, whose time is not up. */
static bool is_in_progress_elsewhere(const struct kap_replog *d, const struct response *r, uint64_t process)
{
    return r->owner && r->owner != process && d->now < r->reassign_at && view_has(d, r->owner);
}

/* --- Applying log entries --- */

/* Assigns a call that has no response yet to `owner`, or releases it if `owner` is 0. Updates our calls that wait for
 * it. */
static void set_owner(struct kap_replog *d, struct response *r, uint64_t owner, int64_t timeout_ns)
{
    if (r->state != RESPONSE_AWAITED)
        return;
    if (!owner) {
        r->was_released = true;
        d->calls.is_yielding &= r->owner == d->process;
    }
    r->owner = owner;
    r->reassign_at = d->now + timeout_ns;
    for (struct kap_replog_call *c = d->calls.first; c; c = c->next) {
        if (c->key != r->key)
            continue;
        c->is_assigned = owner == d->process && d->now >= c->yields_until;
        if (!owner)
            c->request_at = KAP_MAX(d->now, c->yields_until);
        d->calls.has_news = true;
    }
}

static int64_t get_duration(struct reader *in)
{
    const uint64_t ns = get_number(in);
    return (int64_t)KAP_MIN(ns, (uint64_t)KAP_RESPONSE_NS);
}

void calls_on_owner(struct kap_replog *d, struct reader *in)
{
    const uint64_t key = get_word(in), owner = get_word(in);
    const int64_t timeout_ns = get_duration(in);
    if (!in->bad)
        set_owner(d, get_response(d, key), owner, timeout_ns);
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
static const struct response *apply_response(struct kap_replog *d, struct reader *in)
{
    const uint64_t key = get_word(in), owner = get_word(in);
    const int64_t code = get_signed(in);
    const uint64_t size = get_number(in);
    struct response *r = in->bad ? NULL : get_response(d, key);
    if (!r || r->state == RESPONSE_LOGGED)
        return r;
    if (owner != d->process) {
        struct kap_buf data = { 0 };
        kap_buf_add(&data, in->in);
        responses_set_data(&d->responses, r, &data, d->now);
    }
    r->state = RESPONSE_LOGGED;
    r->owner = owner;
    r->code = code;
    r->size = size;
    d->calls.has_news |= d->calls.first != NULL;
    if (size > 0)
        input_note_rows(d);
    if (size == 0 && d->input.reader.on_response)
        d->input.reader.on_response(d->input.reader.ctx, key, code);
    return r;
}

void kap_replog_load_response(struct kap_replog *d, uint64_t key, int64_t code)
{
    replog_enter(d);
    struct response *r = get_response(d, key);
    r->state = RESPONSE_LOGGED;
    r->code = code;
}

void calls_on_response(struct kap_replog *d, struct reader *in)
{
    (void)apply_response(d, in);
}

void calls_send_response(struct peer *to, const struct response *r)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    link_add_part(to, PART_RESPONSE, put_response(&b, r));
}

/* --- The leader assigns calls and logs responses --- */

/* Appends the assignment of a call, or its release if `owner` is 0, and applies it here. */
static void log_owner(struct kap_replog *d, struct response *r, uint64_t owner, int64_t timeout_ns)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_word(&b, r->key);
    put_word(&b, owner);
    put_number(&b, (uint64_t)timeout_ns);
    log_append(d, LOG_CALL, kap_buf_str(&b));
    set_owner(d, r, owner, timeout_ns);
}

static void log_response(struct kap_replog *d, const struct response *r)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    log_append(d, LOG_RESPONSE, put_response(&b, r));
}

/* Returns whether this member leads and has a valid lease, which is the time before which no follower can take over.
 * Without one, another leader may have taken over, and may assign the same call. */
static bool is_sure_to_lead(const struct kap_replog *d)
{
    return d->view.role == ROLE_LEADER && d->now >= d->passive_until && d->now < kap_replog_lease(d).until_ns;
}

static void assign_call(struct kap_replog *d, struct response *r, uint64_t to, int64_t timeout_ns)
{
    if (!is_in_progress_elsewhere(d, r, to) && kap_replog_may_decide(d) && is_sure_to_lead(d))
        log_owner(d, r, to, timeout_ns);
}

/* Releases a call, if it has no response and is still assigned to `owner`. */
static void release_call(struct kap_replog *d, struct response *r, uint64_t owner)
{
    if (r && r->state == RESPONSE_AWAITED && r->owner == owner)
        log_owner(d, r, 0, 0);
}

/* Handles a follower's request for a call: assigns the call, or sends the response if the log has one. */
static void on_request(struct kap_replog *d, struct peer *from, struct reader *in)
{
    const uint64_t key = get_word(in);
    const int64_t timeout_ns = get_duration(in);
    if (in->bad || !view_has(d, from->contact.process))
        return;
    struct response *r = get_response(d, key);
    if (r->state == RESPONSE_AWAITED)
        assign_call(d, r, from->contact.process, timeout_ns);
    /* The follower may lack the response, as those with data are not sent to a member that joins. */
    else if (r->state == RESPONSE_LOGGED)
        calls_send_response(from, r);
}

/* Logs the response to a call that a member has made. */
static void on_call_made(struct kap_replog *d, struct reader *in)
{
    const struct response *r = apply_response(d, in);
    if (r)
        log_response(d, r);
}

/* Logs a response that a joining member has sent, unless our log has it. Most of them are known already. */
static void on_resubmitted(struct kap_replog *d, struct reader *in)
{
    struct reader key = *in;
    const struct response *r = responses_find(&d->responses, get_word(&key));
    if (!r || r->state != RESPONSE_LOGGED)
        on_call_made(d, in);
}

/* --- Reading large responses from their owner --- */

static void ask_for_data(struct kap_replog *d, struct kap_replog_call *c, struct peer *owner)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_word(&b, c->key);
    put_number(&b, c->response.data.n);
    link_add_part(owner, PART_READ, kap_buf_str(&b));
    c->read_at = d->now;
}

/* Sends a peer the requested chunk of a response. An empty chunk means that this member no longer has the data. */
static void on_read(const struct kap_replog *d, struct peer *from, struct reader *in)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const uint64_t key = get_word(in), offset = get_number(in);
    const struct response *r = responses_find(&d->responses, key);
    const struct kap_str data = r && r->owner == d->process ? response_data(r) : KAP_STR("");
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
static void on_data(struct kap_replog *d, struct peer *from, struct reader *in)
{
    const uint64_t key = get_word(in), offset = get_number(in);
    const struct response *r = in->bad ? NULL : responses_find(&d->responses, key);
    for (struct kap_replog_call *c = r ? d->calls.first : NULL; c; c = c->next) {
        if (c->key != key || c->is_decided || !c->read_at || c->response.data.n != offset)
            continue;
        kap_buf_add(&c->response.data, in->in);
        if (in->in.n && c->response.data.n < r->size)
            ask_for_data(d, c, from);
        else
            decide_call(c, c->response.data.n == r->size);
    }
}

/* --- The calls of this member --- */

/* Gets the response of a call from the table, or begins to read its data from the owner. If the data are not available,
 * the replica has to make the call itself. */
static void read_response(struct kap_replog *d, struct kap_replog_call *c, const struct response *r)
{
    struct peer *owner = view_has(d, r->owner) ? peer_by_process(d, r->owner) : NULL;
    c->response.code = r->code;
    if (!c->read_at && response_data(r).n == r->size) {
        kap_buf_add(&c->response.data, response_data(r));
        decide_call(c, true);
    } else if (!owner || (c->read_at && d->now - c->read_at >= KAP_TAKEOVER_NS)) {
        decide_call(c, false);
    } else if (!c->read_at) {
        ask_for_data(d, c, owner);
    }
}

/* Asks the leader for the call when that is due. It does so even if the call is in progress elsewhere, as this member
 * may have missed the end while it was in no view. */
static void ask_leader(struct kap_replog *d, struct kap_replog_call *c, const struct response *r)
{
    struct peer *leader = view_leader(d);
    if (!leader || d->now < c->request_at + (is_in_progress_elsewhere(d, r, d->process) ? EXTRA_WAIT_NS : 0))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_word(&b, c->key);
    put_number(&b, (uint64_t)c->timeout_ns);
    link_add_part(leader, PART_CALL, kap_buf_str(&b));
    c->request_at = d->now + ASK_AGAIN_NS;
}

/* Decides a call of kap_replog_confirm_call() once the log has a response, or at once on a single server. */
static void confirm_response(const struct kap_replog *d, struct kap_replog_call *c, const struct response *r)
{
    if (r->state == RESPONSE_LOGGED)
        c->response.code = r->code;
    if (r->state != RESPONSE_LOCAL || d->nlisted == 0)
        decide_call(c, true);
}

/* Takes the next step for an undecided call: uses the response, makes the call here, or asks the leader. */
static void advance_call(struct kap_replog *d, struct kap_replog_call *c)
{
    struct response *r = get_response(d, c->key);
    if (c->is_made) {
        confirm_response(d, c, r);
        return;
    }
    c->was_released = r->was_released || r->state != RESPONSE_AWAITED;
    if (r->state != RESPONSE_AWAITED) {
        read_response(d, c, r);
        return;
    }
    if (d->now < c->yields_until && d->view.n > 1)
        return;
    c->yields_until = 0;
    /* The assignment may be out of date after a suspension of this process, or outside of a view. */
    c->is_assigned &= d->view.role != ROLE_OUTSIDE && d->now >= d->passive_until;
    if (!c->is_assigned && d->view.role == ROLE_LEADER)
        assign_call(d, r, d->process, c->timeout_ns);
    if (c->is_assigned || d->nlisted == 0)
        decide_call(c, false);
    else if (d->now >= d->passive_until)
        ask_leader(d, c, r);
}

/* Returns the call's key combined with the number of its repetitions by the same caller. That makes them different
 * calls: two equal points in a write have to be posted twice. */
static uint64_t make_numbered_key(struct kap_replog *d, const struct kap_replog_call *c)
{
    struct response *first = get_response(d, c->key);
    first->repeats = c->caller && first->caller == c->caller ? first->repeats + 1 : 0;
    first->caller = c->caller;
    return c->key + first->repeats * UINT64_C(0xd6e8feb86659fd93);
}

void kap_replog_begin_call(struct kap_replog *d, struct kap_replog_call *call)
{
    replog_enter_with_work(d);
    if (d->view.leader)
        d->calls.leader = d->view.leader;
    if (call->is_of_leader)
        call->key ^= d->calls.leader;
    call->key = make_numbered_key(d, call);
    call->timeout_ns = KAP_MIN(call->timeout_ns, KAP_RESPONSE_NS);
    call->request_at = d->now + (d->calls.has_made_latest ? 0 : YIELD_NS);
    if (call->yields || (d->calls.is_yielding && !call->is_of_leader))
        call->request_at = call->yields_until = d->now + ASK_AGAIN_NS;
    call->next = d->calls.first;
    d->calls.first = call;
    advance_call(d, call);
}

/* Reports the outcome of a call to the leader, once in each view, or logs it if this member leads. Returns true if it
 * need not be reported any more. */
static bool report_outcome(struct kap_replog *d, struct ended_call *e)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct response *r = responses_find(&d->responses, e->key);
    struct peer *leader = view_leader(d);
    if (!r || r->state == RESPONSE_LOGGED)
        return true;
    if (is_sure_to_lead(d)) {
        if (r->state == RESPONSE_LOCAL)
            on_call_made(d, &(struct reader){ .in = put_response(&b, r) });
        else
            release_call(d, r, d->process);
        return true;
    }
    if (leader && e->view != d->view.number) {
        e->view = d->view.number;
        link_add_part(leader, r->state == RESPONSE_LOCAL ? PART_CALL_MADE : PART_CALL_FAILED, put_response(&b, r));
    }
    return e->view && r->owner != d->process;
}

/* Records that a call has succeeded or failed here. Keeps the outcome for calls_tick() if the log lacks it yet. */
static void note_outcome(struct kap_replog *d, struct kap_replog_call *call, bool was_made)
{
    struct response *r = get_response(d, call->key);
    if (r->state != RESPONSE_AWAITED)
        return;
    if (was_made) {
        r->state = RESPONSE_LOCAL;
        r->owner = d->process;
        r->code = call->response.code;
        r->size = call->response.data.failed ? UINT64_MAX : call->response.data.n;
        responses_set_data(&d->responses, r, &call->response.data, d->now);
    }
    struct ended_call e = { .key = call->key };
    if (report_outcome(d, &e))
        return;
    KAP_GROW(d->calls.ended, d->calls.ended_cap, d->calls.nended + 1);
    d->calls.ended[d->calls.nended++] = e;
}

void kap_replog_confirm_call(struct kap_replog *d, struct kap_replog_call *call)
{
    replog_enter_with_work(d);
    note_outcome(d, call, true);
    call->is_made = true;
    call->is_decided = false;
}

/* The wait for another member grows with the duration of the failed attempt, so that a task without other replicas is
 * not slowed much. */
void kap_replog_release_call(struct kap_replog *d, struct kap_replog_call *call, int64_t took_ns)
{
    replog_enter_with_work(d);
    call->request_at = call->yields_until = d->now + KAP_MIN(ASK_AGAIN_NS + took_ns, EXTRA_WAIT_NS);
    call->is_assigned = call->is_decided = false;
    d->calls.is_yielding = d->calls.has_news = true;
    note_outcome(d, call, false);
}

void kap_replog_end_call(struct kap_replog *d, struct kap_replog_call *call, bool was_made)
{
    struct kap_replog_call **at = &d->calls.first;
    replog_enter_with_work(d);
    while (*at != call)
        at = &(*at)->next;
    *at = call->next;
    d->calls.has_made_latest = was_made;
    d->calls.is_yielding &= !was_made || call->is_of_leader;
    note_outcome(d, call, was_made);
}

/* --- Messages and timers --- */

void calls_on_part(struct kap_replog *d, struct peer *from, enum part part, struct reader *in)
{
    if (part == PART_READ)
        on_read(d, from, in);
    else if (part == PART_DATA)
        on_data(d, from, in);
    else if (part == PART_RESPONSE && d->view.role == ROLE_LEADER)
        on_resubmitted(d, in);
    else if (part == PART_RESPONSE)
        calls_on_response(d, in);
    else if (d->view.role == ROLE_LEADER && part == PART_CALL)
        on_request(d, from, in);
    else if (d->view.role == ROLE_LEADER && part == PART_CALL_MADE)
        on_call_made(d, in);
    else if (d->view.role == ROLE_LEADER && part == PART_CALL_FAILED)
        release_call(d, responses_find(&d->responses, get_word(in)), from->contact.process);
}

void calls_tick(struct kap_replog *d)
{
    size_t n = 0;
    responses_expire(&d->responses, d->now);
    for (size_t i = 0; i < d->calls.nended; i++)
        if (!report_outcome(d, &d->calls.ended[i]))
            d->calls.ended[n++] = d->calls.ended[i];
    d->calls.nended = n;
    for (struct kap_replog_call *c = d->calls.first; c; c = c->next)
        if (!c->is_decided)
            advance_call(d, c);
    d->calls.has_news = false;
}

int64_t calls_deadline(const struct kap_replog *d)
{
    if (d->calls.has_news)
        return d->now;
    int64_t at = INT64_MAX;
    for (const struct kap_replog_call *c = d->calls.first; c; c = c->next)
        if (!c->is_decided)
            at = KAP_MIN(at, c->request_at > d->ticked_at ? c->request_at : d->ticked_at + ASK_AGAIN_NS);
    return at;
}

void calls_done(struct kap_replog *d)
{
    kap_free(d->calls.ended);
    responses_done(&d->responses);
}
