/* Replicates the audit log and the alert history between members (records.h). A timer works in rounds: it stores the
 * records that have arrived, sends the new ones, and makes the comparisons that are due. For each kind of record a
 * member has two journals (series of append-only files): its own records, and copies of those of others. A page is a
 * batch of records, and a digest has a checksum for each ten minutes (history/record_pages.h).
 *
 * A message is the body of an HTTP request that is sent over RPC. It has its type, the kind of records, and then the
 * following. The response is after the arrow.
 *
 *   PAGE    a page
 *   DIGEST  the sender, the ID of its process, the start of a range
 *           ->  the end of the range, a digest
 *   FETCH   a range, which journal, a position in it
 *           ->  whether it is the last page, the next position, a page */
#include "cluster/records/records.h"

#include "base/data/binary.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/numbers/uuid.h"
#include "base/threads/lock.h"
#include "base/threads/timer.h"
#include "base/time/duration.h"
#include "cluster/membership/peers.h"
#include "net/rpc/wire.h"

#define TARGET "/kapacitor/v1/cluster/records"
#define CALL_NS (10 * KAP_S)
/* Pause between rounds. */
#define ROUND_NS KAP_S
/* Pause between the rounds of a server without other members, which only delete old files. */
#define ALONE_NS (5 * KAP_S)
/* Pause after a member has not responded, or does not know these messages. */
#define RETRY_NS (3 * KAP_S)
#define STOP_NS (3 * KAP_S)      /* This long after a stop began, no further call is made. */
#define SETTLE_NS (500 * KAP_MS) /* Within this time all members have recorded an event that each of them records. */
/* A member that has left may have sent its records of this last period to only some members. */
#define RECENT_NS (20 * KAP_MINUTE)
#define NO_COMPARISON INT64_MAX
/* Maximum number of pages that one member is sent in a round, and maximum size of the inbox. */
enum { PAGES_A_ROUND = 16, INBOX_BYTES = 32 << 20 };
enum message { PAGE = 1, DIGEST, FETCH };

/* The state of exchanging one kind of record with one member. */
struct exchange {
    struct kap_journal_position sent; /* The member has confirmed this server's records before this position. */
    bool is_served; /* The member has already got the last page in this round, together with an earlier member. */
    int64_t compare_from_ns; /* The records from this time on are to be compared. It is NO_COMPARISON if none are. */
    int64_t compare_at_ns;   /* Monotonic time at which the comparison is due. */
};

struct member {
    kap_uuid id;
    uint64_t process_id; /* The random ID of the member's process, or 0 if it is not known. */
    bool is_reachable;
    int64_t retry_ns; /* No call is made before this monotonic time, as the previous call has failed. */
    struct exchange kinds[KAP_RECORD_KINDS];
};

/* An item of the inbox. It is a page of records to store, or if `page` is empty, the process ID that a member has
 * reported. */
struct inbox_item {
    struct inbox_item *next;
    enum kap_record_kind kind;
    struct kap_buf page;
    kap_uuid member;
    uint64_t process_id;
};

struct kap_records {
    struct kap_records_options opts;
    struct kap_peers *peers;
    /* A random number by which other members notice a restart of this one. */
    uint64_t process_id;
    /* The ends of this server's journals when the server started. Sending to each member begins there. */
    struct kap_journal_position first[KAP_RECORD_KINDS];
    /* All members that were ever seen. They belong to the timer. */
    struct member *members;
    size_t n, cap;
    /* Monotonic time at which the stop began, or 0. */
    _Atomic int64_t stop_ns;
    struct kap_timer timer;
    /* Guards the inbox, which holds what other members have sent until the timer processes it. */
    kap_mutex lock;
    struct inbox_item *inbox, **inbox_end;
    size_t inbox_bytes;
};

static int64_t get_mono_time(const struct kap_records *r)
{
    return kap_clock_mono(r->opts.clock);
}

static void add_position(struct kap_buf *b, struct kap_journal_position p)
{
    kap_add_i64(b, (int64_t)p.file);
    kap_add_i64(b, (int64_t)p.offset);
}

static struct kap_journal_position get_position(struct kap_reader *in)
{
    const uint64_t file = (uint64_t)kap_get_i64(in, "file");
    return (struct kap_journal_position){ file, (uint64_t)kap_get_i64(in, "offset") };
}

/* --- Members --- */

/* Schedules a comparison of the records from `from_ns` on. Kinds that every member records itself wait until all have
 * done so. */
static void plan_comparison(const struct kap_records *r, struct member *m, enum kap_record_kind kind, int64_t from_ns)
{
    m->kinds[kind].compare_from_ns = KAP_MIN(m->kinds[kind].compare_from_ns, from_ns);
    m->kinds[kind].compare_at_ns = get_mono_time(r) + (r->opts.sets[kind].is_recorded_by_all ? 2 * SETTLE_NS : 0);
}

static void plan_whole_comparison(const struct kap_records *r, struct member *m)
{
    m->retry_ns = 0;
    for (enum kap_record_kind kind = 0; kind < KAP_RECORD_KINDS; kind++)
        plan_comparison(r, m, kind, 0);
}

/* Returns the member with that ID, and adds it if it is new. That may move all members in memory. */
static struct member *find_or_add_member(struct kap_records *r, const char *id)
{
    for (size_t i = 0; i < r->n; i++)
        if (strcmp(r->members[i].id, id) == 0)
            return &r->members[i];
    KAP_GROW(r->members, r->cap, r->n + 1);
    struct member *m = &r->members[r->n++];
    *m = (struct member){ .process_id = 0 };
    memcpy(m->id, id, sizeof m->id);
    for (enum kap_record_kind kind = 0; kind < KAP_RECORD_KINDS; kind++)
        m->kinds[kind] = (struct exchange){ .sent = r->first[kind], .compare_from_ns = NO_COMPARISON };
    return m;
}

/* Updates which members are reachable, and returns their number. A member that has appeared is compared completely. If
 * one has left, the recent records are compared with all others. */
static size_t update_members(struct kap_records *r)
{
    kap_uuid ids[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list_reachable(r->peers, ids, KAP_MEMBERS_MAX);
    bool one_has_left = false;
    for (size_t i = 0; i < n; i++)
        (void)find_or_add_member(r, ids[i]);
    for (struct member *m = r->members; r->n && m < r->members + r->n; m++) {
        bool is_reachable = false;
        for (size_t i = 0; i < n; i++)
            is_reachable = is_reachable || strcmp(ids[i], m->id) == 0;
        if (is_reachable && !m->is_reachable)
            plan_whole_comparison(r, m);
        one_has_left = one_has_left || (m->is_reachable && !is_reachable);
        m->is_reachable = is_reachable;
    }
    for (size_t i = 0; one_has_left && i < r->n; i++)
        for (enum kap_record_kind kind = 0; kind < KAP_RECORD_KINDS; kind++)
            if (!r->opts.sets[kind].is_recorded_by_all)
                plan_comparison(r, &r->members[i], kind, kap_clock_wall(r->opts.clock) - RECENT_NS);
    return n;
}

/* --- Calls to other members --- */

static void begin_message(struct kap_buf *b, enum message type, enum kap_record_kind kind)
{
    kap_buf_addc(b, (char)type);
    kap_buf_addc(b, (char)kind);
}

/* Sends a message, and appends the body of the response to `ret`. Returns the HTTP status, or 0 if there is no
 * response. */
static int post_message(struct kap_records *r, const char *member, struct kap_str message, struct kap_buf *ret,
                        struct kap_error *err)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__HttpCall http = KAP__RPC__HTTP_CALL__INIT;
    Kap__Rpc__PeerAnswer *response;
    call.kind = KAP__RPC__PEER_CALL__KIND__HTTP;
    call.http = &http;
    http.method = kap_pb(KAP_STR("POST"));
    http.target = kap_pb(KAP_STR(TARGET));
    http.body = kap_pb(message);
    if (kap_peers_call(r->peers, member, &call, CALL_NS, &response, err) != KAP_OK)
        return 0;
    const int status = response->http ? (int)response->http->status : 0;
    if (response->http)
        kap_buf_add(ret, kap_pb_str(response->http->body));
    kap__rpc__peer_answer__free_unpacked(response, NULL);
    return status;
}

/* Returns false during the pause after a failed call, and once a stop has taken STOP_NS. */
static bool may_call(const struct kap_records *r, const struct member *m)
{
    const int64_t now_ns = get_mono_time(r);
    return now_ns >= m->retry_ns && !(r->stop_ns && now_ns > r->stop_ns + STOP_NS);
}

/* Sends a message to a member, and pauses the calls to it after a failure. Returns false if the call has failed, or was
 * not made. */
static bool call_member(struct kap_records *r, struct member *m, const struct kap_buf *message, struct kap_buf *ret)
{
    struct kap_error err = { 0 };
    if (!may_call(r, m))
        return false;
    const int status = post_message(r, m->id, kap_buf_str(message), ret, &err);
    if (status == 200)
        return true;
    kap_log(KAP_LOG_DEBUG, "records", "cannot exchange the audit and the history with a member",
            kap_kv_s("member", m->id), kap_kv_i("status", status), kap_kv_s("err", err.msg));
    m->retry_ns = get_mono_time(r) + (status != 0 && status != 404 ? ROUND_NS : RETRY_NS);
    return false;
}

/* Returns true if the member can be called, and its next page begins at `from`. */
static bool needs_page(const struct kap_records *r, const struct member *m, enum kap_record_kind kind,
                       struct kap_journal_position from)
{
    const struct kap_journal_position sent = m->kinds[kind].sent;
    return m->is_reachable && may_call(r, m) && sent.file == from.file && sent.offset == from.offset;
}

/* Sends new records to `m`. Members usually lack the same records, so each page is read once, and also sent to the
 * later members that are at the same position. Returns true if more records are waiting. */
static bool send_new_records(struct kap_records *r, struct member *m, enum kap_record_kind kind)
{
    for (int i = 0; i < PAGES_A_ROUND && may_call(r, m); i++) {
        KAP_AUTO_BUF struct kap_buf message = { 0 };
        const struct kap_journal_position from = m->kinds[kind].sent;
        struct kap_journal_position to = from;
        begin_message(&message, PAGE, kind);
        const size_t head = message.n;
        const bool is_last = record_page_read(&r->opts.sets[kind], true, (struct record_range){ 0, INT64_MAX }, &to,
                                              &message);
        for (struct member *other = m; other < r->members + r->n; other++) {
            KAP_AUTO_BUF struct kap_buf response = { 0 };
            if (!needs_page(r, other, kind, from) || (message.n > head && !call_member(r, other, &message, &response)))
                continue;
            other->kinds[kind].sent = to;
            other->kinds[kind].is_served = is_last;
        }
        if (is_last)
            return false;
    }
    return may_call(r, m);
}

/* Fetches the records of a time range from a member's own journal or from its copies, and stores those that are not in
 * `known`. Returns false on a failure. */
static bool fetch_range(struct kap_records *r, struct member *m, enum kap_record_kind kind, struct record_range range,
                        bool own, struct record_keys *known)
{
    struct kap_journal_position position = { 0 };
    for (bool is_last = false; !is_last;) {
        KAP_AUTO_BUF struct kap_buf message = { 0 }, response = { 0 };
        begin_message(&message, FETCH, kind);
        kap_add_i64(&message, range.from_ns);
        kap_add_i64(&message, range.to_ns);
        kap_add_i64(&message, own);
        add_position(&message, position);
        if (r->stop_ns || !call_member(r, m, &message, &response))
            return false;
        struct kap_reader in = { .in = kap_buf_str(&response) };
        is_last = kap_get_i64(&in, "last") != 0;
        position = get_position(&in);
        if (in.bad)
            return false;
        record_page_store(&r->opts.sets[kind], in.in, known);
    }
    return true;
}

/* Compares digests with a member, and fetches the time ranges that differ. Returns false if that has to be repeated.
 * The local keys are collected after the other member has fixed the end of the range, so that no record of that range
 * is added later. */
static bool compare_with_member(struct kap_records *r, struct member *m, enum kap_record_kind kind)
{
    const struct kap_record_set *set = &r->opts.sets[kind];
    KAP_AUTO_BUF struct kap_buf message = { 0 }, response = { 0 }, ours = { 0 };
    KAP_AUTO(record_keys_done) struct record_keys known = { 0 };
    KAP_AUTO_FREE struct record_range *ranges = NULL;
    const int64_t from_ns = KAP_MAX(m->kinds[kind].compare_from_ns, kap_journal_horizon(set->copies));
    begin_message(&message, DIGEST, kind);
    kap_buf_addn(&message, r->opts.self, KAP_UUID_LEN);
    kap_add_i64(&message, (int64_t)r->process_id);
    kap_add_i64(&message, from_ns);
    if (!call_member(r, m, &message, &response))
        return false;
    struct kap_reader in = { .in = kap_buf_str(&response) };
    const int64_t to_ns = kap_get_i64(&in, "end");
    if (in.bad || in.in.n == 0)
        return !in.bad;
    if (set->write_pending)
        set->write_pending(set->ctx);
    record_make_digest(set, (struct record_range){ from_ns, INT64_MAX }, &ours, &known);
    const size_t n = record_compare_digests(kap_buf_str(&ours), in.in, &ranges);
    for (size_t i = 0; i < n; i++) {
        const struct record_range range = { KAP_MAX(ranges[i].from_ns, from_ns), KAP_MIN(ranges[i].to_ns, to_ns) };
        if (!fetch_range(r, m, kind, range, true, &known) || !fetch_range(r, m, kind, range, false, &known))
            return false;
    }
    return true;
}

/* --- The rounds of the timer --- */

/* Empties the inbox: stores the pages, and schedules a comparison with each member that has restarted. */
static void process_inbox(struct kap_records *r)
{
    kap_lock(&r->lock);
    struct inbox_item *a = KAP_STEAL(r->inbox);
    r->inbox_end = &r->inbox;
    r->inbox_bytes = 0;
    kap_unlock(&r->lock);
    while (a) {
        struct inbox_item *next = a->next;
        if (a->page.n) {
            record_page_store(&r->opts.sets[a->kind], kap_buf_str(&a->page), NULL);
        } else if (find_or_add_member(r, a->member)->process_id != a->process_id) {
            /* The member may have restarted too fast to be seen as unreachable. */
            find_or_add_member(r, a->member)->process_id = a->process_id;
            plan_whole_comparison(r, find_or_add_member(r, a->member));
        }
        kap_buf_done(&a->page);
        kap_free(a);
        a = next;
    }
}

/* Deletes the old files of all journals. */
static void expire_journals(const struct kap_records *r)
{
    for (const struct kap_record_set *s = r->opts.sets; s < r->opts.sets + KAP_RECORD_KINDS; s++) {
        struct kap_journal *const both[] = { s->own, s->copies };
        for (size_t i = 0; s->own && i < KAP_COUNT(both); i++) {
            (void)kap_journal_flush(both[i], NULL); /* This retries what a full disk has not accepted. */
            kap_journal_expire(both[i]);
        }
    }
}

/* Sends the new records of each kind to all reachable members. Returns true if more records are waiting. */
static bool send_to_all(struct kap_records *r)
{
    bool more = false;
    for (enum kap_record_kind kind = 0; kind < KAP_RECORD_KINDS; kind++) {
        for (size_t i = 0; r->opts.sets[kind].own && !r->opts.sets[kind].is_recorded_by_all && i < r->n; i++) {
            struct member *m = &r->members[i];
            more |= m->is_reachable && !m->kinds[kind].is_served && send_new_records(r, m, kind);
            m->kinds[kind].is_served = false;
        }
    }
    return more;
}

static void compare_with_all(struct kap_records *r)
{
    for (enum kap_record_kind kind = 0; kind < KAP_RECORD_KINDS; kind++) {
        for (size_t i = 0; r->opts.sets[kind].own && i < r->n && !r->stop_ns; i++) {
            struct exchange *e = &r->members[i].kinds[kind];
            if (r->members[i].is_reachable && e->compare_from_ns != NO_COMPARISON &&
                get_mono_time(r) >= e->compare_at_ns && compare_with_member(r, &r->members[i], kind))
                e->compare_from_ns = NO_COMPARISON;
        }
    }
}

/* The function of the timer. Returns the time until the next round. */
static int64_t run_round(void *ctx)
{
    struct kap_records *r = ctx;
    const size_t others = update_members(r);
    process_inbox(r);
    const bool more = send_to_all(r);
    compare_with_all(r);
    expire_journals(r);
    return more ? 0 : others ? ROUND_NS : ALONE_NS;
}

static void run_last_round(struct kap_records *r)
{
    process_inbox(r);
    for (const struct kap_record_set *s = r->opts.sets; s < r->opts.sets + KAP_RECORD_KINDS; s++)
        if (s->own && s->write_pending)
            s->write_pending(s->ctx);
    (void)update_members(r);
    while (send_to_all(r))
        continue;
}

void kap_records_wake(struct kap_records *r)
{
    if (r)
        kap_timer_within(&r->timer, 0);
}

/* --- Handling the messages of other members --- */

/* Adds an item to the inbox, and takes ownership of it. Returns false, and frees the item, if the inbox is full or the
 * server is stopping. */
static bool add_to_inbox(struct kap_records *r, struct inbox_item *a)
{
    kap_lock(&r->lock);
    const bool has_space = r->inbox_bytes < INBOX_BYTES && !r->stop_ns;
    if (has_space) {
        r->inbox_bytes += sizeof *a + a->page.n;
        *r->inbox_end = a;
        r->inbox_end = &a->next;
    }
    kap_unlock(&r->lock);
    if (has_space) {
        kap_records_wake(r);
        return true;
    }
    kap_buf_done(&a->page);
    kap_free(a);
    return false;
}

/* Queues a page for storing. A kind that this member does not keep is ignored. Returns false if the page has to be sent
 * again. */
static bool queue_page(struct kap_records *r, enum kap_record_kind kind, struct kap_str page)
{
    if (page.n == 0 || !r->opts.sets[kind].own)
        return true;
    struct inbox_item *a = KAP_NEW(struct inbox_item);
    a->kind = kind;
    kap_buf_add(&a->page, page);
    return add_to_inbox(r, a);
}

void kap_records_receive(struct kap_records *r, enum kap_record_kind kind, int64_t time_ns, struct kap_str record)
{
    KAP_AUTO_BUF struct kap_buf page = { 0 };
    record_page_add(&page, time_ns, record);
    if (r)
        (void)queue_page(r, kind, kap_buf_str(&page));
}

/* Handles a DIGEST message, and returns the HTTP status. */
static int handle_digest(struct kap_records *r, const struct kap_record_set *set, struct kap_reader *in,
                         struct kap_buf *out)
{
    const struct kap_str member = kap_strn(in->in.p, KAP_MIN(in->in.n, (size_t)KAP_UUID_LEN));
    in->in = kap_strn(in->in.p + member.n, in->in.n - member.n);
    const uint64_t process_id = (uint64_t)kap_get_i64(in, "run");
    const struct record_range range = { kap_get_i64(in, "from"), set->is_recorded_by_all
                                                                     ? kap_clock_wall(r->opts.clock) - SETTLE_NS
                                                                     : INT64_MAX };
    if (in->bad || !kap_uuid_valid(member))
        return 400;
    struct inbox_item *a = KAP_NEW(struct inbox_item);
    memcpy(a->member, member.p, member.n);
    a->process_id = process_id;
    if (!add_to_inbox(r, a))
        return 503;
    kap_add_i64(out, range.to_ns);
    if (set->own && set->write_pending)
        set->write_pending(set->ctx);
    if (set->own)
        record_make_digest(set, range, out, NULL);
    return 200;
}

/* Handles a FETCH message, and returns the HTTP status. */
static int handle_fetch(const struct kap_record_set *set, struct kap_reader *in, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf page = { 0 };
    struct record_range range = { .from_ns = kap_get_i64(in, "from") };
    range.to_ns = kap_get_i64(in, "to");
    const bool own = kap_get_i64(in, "journal") != 0;
    struct kap_journal_position position = get_position(in);
    if (in->bad)
        return 400;
    kap_add_i64(out, !set->own || record_page_read(set, own, range, &position, &page));
    add_position(out, position);
    kap_buf_add(out, kap_buf_str(&page));
    return 200;
}

int kap_records_handle_message(struct kap_records *r, struct kap_str message, struct kap_buf *out)
{
    struct kap_reader in = { .in = message };
    const uint8_t type = kap_get_byte(&in, "type"), kind = kap_get_byte(&in, "kind");
    if (kind >= KAP_RECORD_KINDS)
        return 400;
    switch (type) {
    case PAGE: return queue_page(r, kind, in.in) ? 200 : 503;
    case DIGEST: return handle_digest(r, &r->opts.sets[kind], &in, out);
    case FETCH: return handle_fetch(&r->opts.sets[kind], &in, out);
    default: return 400;
    }
}

/* --- Start and stop --- */

struct kap_records *kap_records_new(const struct kap_records_options *options)
{
    struct kap_records *r = KAP_NEW(struct kap_records);
    r->opts = *options;
    r->process_id = kap_random_system_seed() | 1;
    r->inbox_end = &r->inbox;
    for (enum kap_record_kind kind = 0; kind < KAP_RECORD_KINDS; kind++)
        if (options->sets[kind].own)
            r->first[kind] = kap_journal_end(options->sets[kind].own);
    kap_mutex_init(&r->lock, "records");
    return r;
}

void kap_records_start(struct kap_records *r, struct kap_peers *peers)
{
    r->peers = peers;
    kap_timer_start(&r->timer, "records", run_round, r, 0);
}

void kap_records_stop(struct kap_records *r)
{
    if (!r)
        return;
    r->stop_ns = KAP_MAX(get_mono_time(r), (int64_t)1);
    if (kap_timer_stop(&r->timer))
        run_last_round(r);
}

void kap_records_free(struct kap_records *r)
{
    if (!r)
        return;
    kap_records_stop(r);
    process_inbox(r);
    kap_mutex_destroy(&r->lock);
    kap_free(r->members);
    kap_free(r);
}
