/* Encodes and decodes history blocks, the journal records in which the alert history stores changes of levels and ended
 * deliveries (blocks.h).
 *
 * A block has a version byte, two base times (wall clock and data) to which its other times are relative, and a
 * sequence of entries. Each entry begins with a 32-bit length and its kind. A name entry (NODE or HANDLER) has the
 * strings that the changes of one alert node, or the deliveries to one handler, have in common. Name entries are
 * numbered from 1 in the block, and a CHANGE or DELIVERY entry refers to an earlier one by its number. */
#include "history/blocks.h"

#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/numbers/uuid.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"
#include "history/responses.h"

#include <stdio.h>

/* The first byte of a record is its version, or COPY_MARKER if the ID of another member and a record of that member
 * follow. */
enum { BLOCK_VERSION = 3, COPY_MARKER = 128 };

/* The time that one block covers. */
#define BLOCK_NS (250 * KAP_MS)
/* A block is ended early when it exceeds BLOCK_BYTES. A buffer of more than KEPT_BYTES is freed after a block that did
 * not need it. */
enum { BLOCK_BYTES = 256 << 10, KEPT_BYTES = 64 << 10 };
enum kind { NODE = 1, HANDLER, CHANGE, DELIVERY }; /* The kinds of entries. */

/* Number of slots in each cache of the name entries that the current block contains. */
enum { SLOTS = 64 };

/* A slot of such a cache. If two sets of names share a slot, a name entry may be written more than once, which is
 * harmless. */
struct name_slot {
    uint32_t number;    /* Number of the name entry in the block, or 0 if the slot is empty. */
    struct kap_buf key; /* Bytes that identify the names. */
};

struct kap_history_blocks {
    struct kap_journal *journal, *copies;
    kap_uuid self;
    /* Protects all fields below. */
    kap_mutex lock;
    /* The current block, which is not in the journal yet. */
    struct kap_buf block;
    /* Offset of the latest entry in `block`. */
    size_t entry_offset;
    /* Wall-clock times of the block's first entry and of its newest one. */
    int64_t first_ns, latest_ns;
    /* Data time of the block's first entry. */
    int64_t data_ns;
    struct name_slot nodes[SLOTS], handlers[SLOTS];
    /* Number of name entries in the block. */
    uint32_t nnames;
    /* The key of the names that are being looked up. */
    struct kap_buf lookup_key;
};

/* --- Writing (the static functions need the lock) --- */

/* Begins an entry with space for `max_bytes` of content, and returns where to write that. */
static char *begin_entry(struct kap_history_blocks *h, enum kind kind, size_t max_bytes)
{
    h->entry_offset = h->block.n;
    char *to = kap_buf_reserve(&h->block, sizeof(uint32_t) + 1 + max_bytes) + sizeof(uint32_t);
    *to++ = (char)kind;
    return to;
}

/* Completes the entry whose content ends at `to`, and fills in its length. */
static void end_entry(struct kap_history_blocks *h, const char *to)
{
    const size_t end = (size_t)(to - h->block.p);
    const uint32_t n = (uint32_t)(end - h->entry_offset - sizeof n);
    memcpy(h->block.p + h->entry_offset, &n, sizeof n);
    h->block.n = end;
}

/* Adds the current block to the journal, unless it is empty, and clears it and the caches of names. */
static void end_block(struct kap_history_blocks *h)
{
    if (h->block.n == 0)
        return;
    kap_journal_add(h->journal, h->latest_ns, kap_buf_str(&h->block));
    if (h->block.n < KEPT_BYTES && h->block.cap > KEPT_BYTES)
        kap_buf_done(&h->block);
    kap_buf_reset(&h->block);
    for (size_t i = 0; i < SLOTS; i++)
        h->nodes[i].number = h->handlers[i].number = 0;
    h->nnames = 0;
}

/* Prepares the block for an entry with the wall-clock time `at_ns` and the data time `data_ns`. Begins a new block if
 * the current one is full or its time differs too much in either direction, as after a jump of the clock. The journal
 * finds and deletes a block by the time of its newest entry alone. */
static void prepare_block(struct kap_history_blocks *h, int64_t at_ns, int64_t data_ns)
{
    if (h->block.n > BLOCK_BYTES || at_ns > h->first_ns + BLOCK_NS || at_ns < h->first_ns - BLOCK_NS)
        end_block(h);
    h->latest_ns = h->block.n ? KAP_MAX(at_ns, h->latest_ns) : at_ns;
    if (h->block.n > 0)
        return;
    h->first_ns = at_ns;
    h->data_ns = data_ns;
    char *to = kap_buf_reserve(&h->block, 1 + 2 * KAP_U64_BYTES);
    *to++ = BLOCK_VERSION;
    h->block.n = (size_t)(kap_put_i64(kap_put_i64(to, at_ns), data_ns) - h->block.p);
}

/* Returns true if the slot has the names of h->lookup_key. Otherwise it assigns them to the slot with the next number,
 * and the caller must write their name entry. */
static bool find_or_claim_slot(struct kap_history_blocks *h, struct name_slot *k)
{
    if (k->number && kap_str_eq(kap_buf_str(&k->key), kap_buf_str(&h->lookup_key)))
        return true;
    const struct kap_buf old = k->key;
    k->key = h->lookup_key;
    h->lookup_key = old;
    k->number = ++h->nnames;
    return false;
}

static char *put_u32(char *to, uint32_t u)
{
    return (char *)memcpy(to, &u, sizeof u) + sizeof u;
}

/* Returns an upper bound for the encoded size of `n` strings. */
static size_t max_encoded_size(const struct kap_str *texts, size_t n)
{
    size_t bytes = n * KAP_U64_BYTES;
    for (size_t i = 0; i < n; i++)
        bytes += texts[i].n;
    return bytes;
}

static char *put_strings(char *to, const struct kap_str *texts, size_t n)
{
    for (size_t i = 0; i < n; i++)
        to = kap_put_str(to, texts[i]);
    return to;
}

/* Returns the number of the NODE entry for an alert, and writes that entry if it is not cached. It has the topic, task,
 * node, measurement, tag keys and field keys. */
static uint32_t get_node_entry(struct kap_history_blocks *h, const struct kap_listed_alert *a)
{
    const struct kap_str texts[] = { a->task, a->node, a->name };
    const uint32_t ntags = a->tags ? a->tags->n : 0;
    struct name_slot *k = &h->nodes[a->topics[0]->id % SLOTS];
    kap_buf_reset(&h->lookup_key);
    char *to = kap_buf_reserve(&h->lookup_key,
                               max_encoded_size(texts, KAP_COUNT(texts)) + (2 + ntags + a->nfields) * sizeof(uint32_t));
    to = put_u32(put_u32(to, a->topics[0]->id), ntags);
    for (uint32_t i = 0; i < ntags; i++)
        to = put_u32(to, a->tags->v[i].key->id);
    for (size_t i = 0; i < a->nfields; i++)
        to = put_u32(to, a->fields[i].key->id);
    h->lookup_key.n = (size_t)(put_strings(to, texts, KAP_COUNT(texts)) - h->lookup_key.p);
    if (find_or_claim_slot(h, k))
        return k->number;

    size_t max_bytes = max_encoded_size(texts, KAP_COUNT(texts)) + (3 + ntags + a->nfields) * KAP_U64_BYTES +
                       a->topics[0]->n;
    for (uint32_t i = 0; i < ntags; i++)
        max_bytes += a->tags->v[i].key->n;
    for (size_t i = 0; i < a->nfields; i++)
        max_bytes += a->fields[i].key->n;
    to = put_strings(kap_put_str(begin_entry(h, NODE, max_bytes), kap_sym_str(a->topics[0])), texts, KAP_COUNT(texts));
    to = kap_put_u64(to, ntags);
    for (uint32_t i = 0; i < ntags; i++)
        to = kap_put_str(to, kap_sym_str(a->tags->v[i].key));
    to = kap_put_u64(to, a->nfields);
    for (size_t i = 0; i < a->nfields; i++)
        to = kap_put_str(to, kap_sym_str(a->fields[i].key));
    end_entry(h, to);
    return k->number;
}

/* Returns the number of the HANDLER entry for a delivery, and writes that entry if it is not cached. It has the topic,
 * handler and kind. */
static uint32_t get_handler_entry(struct kap_history_blocks *h, const struct kap_recorded_delivery *d)
{
    const struct kap_str texts[] = { d->topic, d->handler, d->kind };
    struct name_slot *k = &h->handlers[(d->topic.n + 31 * d->handler.n) % SLOTS];
    kap_buf_reset(&h->lookup_key);
    const size_t max_bytes = max_encoded_size(texts, KAP_COUNT(texts));
    h->lookup_key.n = (size_t)(put_strings(kap_buf_reserve(&h->lookup_key, max_bytes), texts, KAP_COUNT(texts)) -
                               h->lookup_key.p);
    if (!find_or_claim_slot(h, k))
        end_entry(h, put_strings(begin_entry(h, HANDLER, max_bytes), texts, KAP_COUNT(texts)));
    return k->number;
}

/* Writes a time as its difference from `from_ns`, which takes few bytes. Unsigned arithmetic prevents an overflow with
 * extreme values. */
static char *put_time(char *to, int64_t time_ns, int64_t from_ns)
{
    return kap_put_i64(to, (int64_t)((uint64_t)time_ns - (uint64_t)from_ns));
}

static int64_t get_time(struct kap_reader *r, int64_t from_ns)
{
    return (int64_t)((uint64_t)from_ns + (uint64_t)kap_get_i64(r, "time"));
}

/* One byte of a CHANGE entry has the current, previous and worst level in two bits each, and these flags.
 * IS_ACKNOWLEDGED means that the acknowledgement's time, author and note end the entry. */
enum { LEVEL_BITS = 2, LEVEL_MASK = 3, SILENCED = 1 << 6, IS_ACKNOWLEDGED = 1 << 7 };
/* One byte of a DELIVERY entry has the level in two bits, and these flags. HAS_DETAILS means that the number of
 * attempts, the status, the response and the error end the entry. */
enum { SENT = 1 << 2, HAS_DETAILS = 1 << 3, HAS_REOPENED = 1 << 4 };

void kap_history_blocks_add_change(struct kap_history_blocks *h, const struct kap_listed_alert *a, bool silenced,
                                   int64_t at_ns)
{
    size_t max_bytes = (8 + (a->tags ? a->tags->n : 0)) * KAP_U64_BYTES + a->id.n + a->message.n + a->by.n + a->note.n;
    for (uint32_t i = 0; a->tags && i < a->tags->n; i++)
        max_bytes += a->tags->v[i].val.n;
    for (size_t i = 0; i < a->nfields; i++)
        max_bytes += kap_value_max_bytes(&a->fields[i].v);
    kap_lock(&h->lock);
    prepare_block(h, at_ns, a->time_ns);
    const uint32_t node = get_node_entry(h, a);
    char *to = kap_put_str(kap_put_u64(begin_entry(h, CHANGE, max_bytes), node), a->id);
    *to++ = (char)(a->level | a->previous << LEVEL_BITS | a->worst << 2 * LEVEL_BITS | (silenced ? SILENCED : 0) |
                   (a->by_ns ? IS_ACKNOWLEDGED : 0));
    to = put_time(put_time(put_time(to, at_ns, h->first_ns), a->time_ns, h->data_ns), a->open_ns, a->time_ns);
    to = kap_put_str(to, a->message);
    for (uint32_t i = 0; a->tags && i < a->tags->n; i++)
        to = kap_put_str(to, a->tags->v[i].val);
    for (size_t i = 0; i < a->nfields; i++)
        to = kap_put_value(to, &a->fields[i].v);
    if (a->by_ns)
        to = kap_put_str(kap_put_str(kap_put_i64(to, a->by_ns), a->by), a->note);
    end_entry(h, to);
    kap_unlock(&h->lock);
}

void kap_history_blocks_add_delivery(struct kap_history_blocks *h, const struct kap_recorded_delivery *d)
{
    const struct kap_attempt_result *last = &d->last;
    const bool has_details = d->attempts != 1 || last->status || last->answer.n || last->error.n;
    const size_t max_bytes = 12 * KAP_U64_BYTES + d->event.n + d->message.n + last->answer.n + last->error.n;
    kap_lock(&h->lock);
    const int64_t at_ns = last->at_ns;
    prepare_block(h, at_ns, d->time_ns);
    const uint32_t handler = get_handler_entry(h, d);
    char *to = kap_put_str(kap_put_u64(begin_entry(h, DELIVERY, max_bytes), handler), d->event);
    *to++ = (char)(d->level | (d->sent ? SENT : 0) | (has_details ? HAS_DETAILS : 0) |
                   (d->has_reopened ? HAS_REOPENED : 0));
    to = put_time(put_time(put_time(to, at_ns, h->first_ns), d->time_ns, h->data_ns), d->since_ns, at_ns);
    to = kap_put_str(kap_put_i64(to, last->took_ns), d->message);
    if (has_details) {
        to = kap_put_i64(kap_put_u64(to, d->attempts), last->status);
        to = kap_put_str(kap_put_str(to, last->answer), last->error);
    }
    end_entry(h, to);
    kap_unlock(&h->lock);
}

void kap_history_blocks_end_block(struct kap_history_blocks *h)
{
    kap_lock(&h->lock);
    end_block(h);
    kap_unlock(&h->lock);
}

int64_t kap_history_blocks_tick(struct kap_history_blocks *h, int64_t now_ns)
{
    int64_t left_ms = 0;
    kap_lock(&h->lock);
    const int64_t age_ns = now_ns - h->first_ns;
    if (age_ns >= BLOCK_NS || age_ns < 0)
        end_block(h);
    if (h->block.n)
        left_ms = (BLOCK_NS - age_ns) / KAP_MS + 1;
    kap_unlock(&h->lock);
    return left_ms;
}

/* --- Reading --- */

/* The state of reading one block. */
struct block_reader {
    const struct kap_history_reader *rd;
    /* The block's base times for wall-clock times and for data times. */
    int64_t first_ns, data_ns;
    /* Memory for the entry that is being read. */
    struct kap_arena *arena;
};

/* A CHANGE or DELIVERY entry in a block. */
struct entry {
    enum kind kind;
    /* The content of the name entry that it refers to, and its own content. */
    struct kap_str names, body;
};

static bool is_in_range(const struct kap_history_query *q, int64_t at_ns)
{
    return at_ns >= q->from_ns && at_ns < q->to_ns;
}

/* Reads the tags of a change: the keys from its name entry, and the values from its body. The caller owns the returned
 * reference. */
static const struct kap_tags *read_tags(struct kap_reader *names, struct kap_reader *body, struct kap_arena *arena)
{
    const size_t n = kap_get_count(names, "tags");
    struct kap_tag *tags = KAP_ARENA_ARRAY(arena, struct kap_tag, n + 1);
    for (size_t i = 0; i < n; i++) {
        tags[i].key = kap_sym(kap_get_bytes(names, "tag"));
        tags[i].val = kap_get_bytes(body, "tag");
    }
    return kap_tags_new(tags, n);
}

/* Decodes a CHANGE entry, and passes it to the reader if it matches the query and is not damaged. Returns false if the
 * reader stops. */
static bool read_change(const struct block_reader *ch, struct kap_reader *names, struct kap_reader *body)
{
    const struct kap_history_query *q = ch->rd->q;
    struct kap_recorded_change c = { .silenced = false };
    struct kap_listed_alert *a = &c.alert;
    const struct kap_str topic = kap_get_bytes(names, "topic");
    a->task = kap_get_bytes(names, "task");
    a->id = kap_get_bytes(body, "ID");
    const uint8_t levels = kap_get_byte(body, "levels");
    c.at_ns = get_time(body, ch->first_ns);
    if (!kap_history_matches(q->event, a->id) || !kap_history_matches(q->task, a->task) ||
        !kap_history_matches(q->topic, topic) || !is_in_range(q, c.at_ns))
        return true;
    const struct kap_sym *const topics[] = { kap_sym(topic) };
    a->topics = topics;
    a->ntopics = 1;
    a->node = kap_get_bytes(names, "node");
    a->name = kap_get_bytes(names, "name");
    a->level = (enum kap_level)(levels & LEVEL_MASK);
    a->previous = (enum kap_level)(levels >> LEVEL_BITS & LEVEL_MASK);
    a->worst = (enum kap_level)(levels >> 2 * LEVEL_BITS & LEVEL_MASK);
    c.silenced = levels & SILENCED;
    a->time_ns = get_time(body, ch->data_ns);
    a->open_ns = get_time(body, a->time_ns);
    a->message = kap_get_bytes(body, "message");
    const struct kap_tags *tags = a->tags = read_tags(names, body, ch->arena);
    const size_t nfields = kap_get_count(names, "fields");
    a->fields = KAP_ARENA_ARRAY(ch->arena, struct kap_field, nfields + 1);
    for (; a->nfields < nfields; a->nfields++) {
        a->fields[a->nfields].key = kap_sym(kap_get_bytes(names, "field"));
        a->fields[a->nfields].v = kap_get_value(body, ch->arena);
    }
    if (levels & IS_ACKNOWLEDGED) {
        a->by_ns = kap_get_i64(body, "taker");
        a->by = kap_get_bytes(body, "taker");
        a->note = kap_get_bytes(body, "note");
    }
    const bool more = names->bad || body->bad || ch->rd->change(ch->rd->ctx, &c);
    kap_tags_unref(tags);
    return more;
}

/* Does the same as read_change() for a DELIVERY entry. */
static bool read_delivery(const struct block_reader *ch, struct kap_reader *names, struct kap_reader *body)
{
    const struct kap_history_query *q = ch->rd->q;
    struct kap_recorded_delivery d = { .attempts = 1 };
    d.topic = kap_get_bytes(names, "topic");
    d.handler = kap_get_bytes(names, "handler");
    d.kind = kap_get_bytes(names, "kind");
    d.event = kap_get_bytes(body, "event");
    const uint8_t result = kap_get_byte(body, "result");
    d.last.at_ns = get_time(body, ch->first_ns);
    if (!kap_history_matches(q->event, d.event) || !kap_history_matches(q->handler, d.handler) ||
        !kap_history_matches(q->topic, d.topic) || !is_in_range(q, d.last.at_ns))
        return true;
    d.level = (enum kap_level)(result & LEVEL_MASK);
    d.sent = result & SENT;
    d.has_reopened = result & HAS_REOPENED;
    d.time_ns = get_time(body, ch->data_ns);
    d.since_ns = get_time(body, d.last.at_ns);
    d.last.took_ns = kap_get_i64(body, "duration");
    d.message = kap_get_bytes(body, "message");
    if (result & HAS_DETAILS) {
        d.attempts = kap_get_u64(body, "attempts");
        d.last.status = (int)kap_get_i64(body, "status");
        d.last.answer = kap_get_bytes(body, "answer");
        d.last.error = kap_get_bytes(body, "error");
    }
    if (d.attempts == 0 && !ch->rd->q->with_receipts)
        return true;
    return names->bad || body->bad || ch->rd->delivery(ch->rd->ctx, &d);
}

static bool read_entry(const struct block_reader *ch, const struct entry *e)
{
    struct kap_reader names = { .in = e->names }, body = { .in = e->body };
    kap_arena_reset(ch->arena);
    if (e->kind == CHANGE)
        return !ch->rd->change || read_change(ch, &names, &body);
    return !ch->rd->delivery || read_delivery(ch, &names, &body);
}

/* Removes the next entry from `r`, and sets *ret to a reader of its kind and content. Returns false at the end, or if
 * the entry is truncated. */
static bool next_entry(struct kap_reader *r, struct kap_reader *ret)
{
    uint32_t n;
    if (r->in.n < sizeof n)
        return false;
    memcpy(&n, r->in.p, sizeof n);
    r->in = kap_strn(r->in.p + sizeof n, r->in.n - sizeof n);
    if (n > r->in.n)
        return false;
    *ret = (struct kap_reader){ .in = kap_strn(r->in.p, n) };
    r->in = kap_strn(r->in.p + n, r->in.n - n);
    return true;
}

/* Lists the CHANGE and DELIVERY entries of a block with their names, oldest first, and returns their number. The caller
 * frees *ret. */
static size_t list_entries(struct kap_reader *r, struct entry **ret)
{
    struct entry *names = NULL;
    struct kap_reader e;
    size_t n = 0, cap = 0, nnames = 0, names_cap = 0;
    while (next_entry(r, &e)) {
        const enum kind kind = (enum kind)kap_get_byte(&e, "kind");
        if (kind == NODE || kind == HANDLER) {
            KAP_GROW(names, names_cap, nnames + 1);
            names[nnames++] = (struct entry){ .kind = kind, .names = e.in };
            continue;
        }
        const uint64_t number = kap_get_u64(&e, "number");
        const enum kind wanted = kind == CHANGE ? NODE : HANDLER;
        if (e.bad || number == 0 || number > nnames || names[number - 1].kind != wanted)
            break; /* The record is damaged. */
        KAP_GROW(*ret, cap, n + 1);
        (*ret)[n++] = (struct entry){ kind, names[number - 1].names, e.in };
    }
    kap_free(names);
    return n;
}

bool kap_history_read_record(const struct kap_history_reader *rd, int64_t time_ns, struct kap_str record)
{
    struct kap_reader r = { .in = record };
    const uint8_t version = kap_get_byte(&r, "version");
    if (version < BLOCK_VERSION)
        return kap_history_read_legacy(rd, time_ns, record);
    if (version > BLOCK_VERSION) /* Skip a record of a newer format. */
        return true;
    struct block_reader ch = { .rd = rd };
    struct entry *entries = NULL;
    bool more = true;
    ch.first_ns = kap_get_i64(&r, "time");
    ch.data_ns = kap_get_i64(&r, "time");
    ch.arena = kap_arena_new();
    for (size_t i = list_entries(&r, &entries); more && i-- > 0;)
        more = read_entry(&ch, &entries[i]);
    kap_arena_free(ch.arena);
    kap_free(entries);
    return more;
}

/* If the record is a copy from another member, returns true with that member's ID and its original record. */
static bool unwrap_copy(struct kap_str record, struct kap_str *ret_member, struct kap_str *ret_record)
{
    if (record.n <= KAP_UUID_LEN || (uint8_t)record.p[0] != COPY_MARKER)
        return false;
    *ret_member = kap_strn(record.p + 1, KAP_UUID_LEN);
    *ret_record = kap_strn(record.p + 1 + KAP_UUID_LEN, record.n - 1 - KAP_UUID_LEN);
    return true;
}

/* The state of reading the journals for a query. */
struct journal_scan {
    const struct kap_history_blocks *h;
    const struct kap_history_reader *rd;
    struct kap_str member; /* ID of the member whose copy is being read. */
};

/* Passes a delivery from a copy to the reader, with the ID of the member that made it. */
static bool on_copied_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    const struct journal_scan *r = ctx;
    struct kap_recorded_delivery copied = *d;
    copied.member = r->member;
    return r->rd->delivery(r->rd->ctx, &copied);
}

/* Returns true if the query includes the copies of r->member. Copies with this member's own ID always count: a member
 * that has lost its history gets its deliveries back from the others in that form. */
static bool is_wanted_member(const struct journal_scan *r)
{
    const struct kap_history_query *q = r->rd->q;
    bool is_absent = q->with_absent;
    for (size_t i = 0; i < q->npresent && is_absent; i++)
        is_absent = !kap_str_is(r->member, q->present[i]);
    return is_absent || kap_str_is(r->member, r->h->self);
}

static bool read_record(void *ctx, int64_t time_ns, struct kap_str record)
{
    struct journal_scan *r = ctx;
    if (!unwrap_copy(record, &r->member, &record))
        return kap_history_read_record(r->rd, time_ns, record);
    return !is_wanted_member(r) ||
           kap_history_read_record(&(struct kap_history_reader){ r->rd->q, r, NULL, on_copied_delivery }, time_ns,
                                   record);
}

void kap_history_blocks_read(struct kap_history_blocks *h, const struct kap_history_reader *rd)
{
    struct kap_journal *const journals[] = { h->journal, h->copies };
    kap_history_blocks_end_block(h);
    kap_journal_read_newest(journals, h->copies && rd->delivery ? 2 : 1, rd->q->from_ns, read_record,
                            &(struct journal_scan){ h, rd });
}

/* --- Selecting entries to copy to other members --- */

/* Says which entries of a record to select. */
struct selection {
    /* CHANGE or DELIVERY. */
    enum kind kind;
    /* Decides by its key whether a change is selected. NULL selects all. */
    kap_record_key_fn keep;
    void *ctx;
    /* At least one entry was selected. */
    bool has_any;
};

/* Computes the key of a change, and returns true if the selection accepts it. The key uses the time of the data,
 * because each member records the same change at a different wall-clock time. */
static bool keeps_change(const struct selection *s, uint64_t topic, struct kap_str id, unsigned level, int64_t time_ns)
{
    const uint64_t parts[] = { topic, kap_str_hash(id), level, (uint64_t)time_ns };
    return !s->keep || s->keep(s->ctx, kap_str_hash(kap_strn((const char *)parts, sizeof parts)));
}

/* Decides whether the single entry of a legacy record is selected, if it is a change. select_legacy_delivery() does so
 * for a delivery. */
static bool select_legacy_change(void *ctx, const struct kap_recorded_change *c)
{
    struct selection *s = ctx;
    s->has_any = s->kind == CHANGE && keeps_change(s, kap_str_hash(kap_sym_str(c->alert.topics[0])), c->alert.id,
                                                   c->alert.level, c->alert.time_ns);
    return true;
}

static bool select_legacy_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    struct selection *s = ctx;
    s->has_any = s->kind == DELIVERY;
    return true;
}

/* Reads enough of the CHANGE entry `e` to compute its key, and returns true if it is selected. */
static bool selects_change(const struct selection *s, struct kap_reader *e, const uint64_t *topics, size_t ntopics,
                           int64_t data_ns)
{
    const uint64_t number = kap_get_u64(e, "number");
    const struct kap_str id = kap_get_bytes(e, "ID");
    const uint8_t levels = kap_get_byte(e, "levels");
    (void)get_time(e, 0);
    const int64_t time_ns = get_time(e, data_ns);
    return !e->bad && number > 0 && number <= ntopics &&
           keeps_change(s, topics[number - 1], id, levels & LEVEL_MASK, time_ns);
}

/* Appends a copy of a block with only the selected entries. Name entries for the other kind are kept without their
 * content, so that the numbers of the rest stay valid. */
static void select_from_block(struct selection *s, struct kap_str record, struct kap_buf *out)
{
    struct kap_reader r = { .in = record }, e;
    KAP_AUTO_FREE uint64_t *topics = NULL; /* The hash of the topic of each name entry. */
    size_t ntopics = 0, cap = 0;
    (void)kap_get_byte(&r, "version");
    (void)kap_get_i64(&r, "time");
    const int64_t data_ns = kap_get_i64(&r, "time");
    kap_buf_addn(out, record.p, record.n - r.in.n);
    while (!r.bad && next_entry(&r, &e) && e.in.n) {
        struct kap_str entry = e.in;
        const enum kind kind = (enum kind)kap_get_byte(&e, "kind");
        if (kind == NODE || kind == HANDLER) {
            KAP_GROW(topics, cap, ntopics + 1);
            topics[ntopics++] = kap_str_hash(kap_get_bytes(&e, "topic"));
            entry.n = (kind == NODE) == (s->kind == CHANGE) ? entry.n : 1;
        } else if (kind == s->kind && (kind == DELIVERY || selects_change(s, &e, topics, ntopics, data_ns))) {
            s->has_any = true;
        } else {
            continue;
        }
        const uint32_t n = (uint32_t)entry.n;
        kap_buf_addn(out, &n, sizeof n);
        kap_buf_add(out, entry);
    }
}

/* Appends to `out` a record with the selected entries of `record`, which is a block or a legacy record. Returns false
 * if none was selected. Acknowledgements and handovers go with the changes, as every member records both itself. */
static bool select_entries(struct selection *s, struct kap_str record, struct kap_buf *out)
{
    static const struct kap_history_query all = { .to_ns = INT64_MAX };
    if (record.n && record.p[0] == BLOCK_VERSION) {
        select_from_block(s, record, out);
        return s->has_any;
    }
    if (kap_response_is_record(record))
        s->has_any = s->kind == CHANGE && (!s->keep || s->keep(s->ctx, kap_str_hash(record)));
    (void)kap_history_read_legacy(&(struct kap_history_reader){ &all, s, select_legacy_change, select_legacy_delivery },
                                  0, record);
    kap_buf_add(out, record);
    return s->has_any;
}

static void end_current_block(void *ctx)
{
    kap_history_blocks_end_block(ctx);
}

static bool share_changes(void *ctx, struct kap_str record, struct kap_buf *out)
{
    return select_entries(&(struct selection){ CHANGE }, record, out);
}

static bool filter_changes(struct kap_str shared, kap_record_key_fn keep, void *keep_ctx, struct kap_buf *out)
{
    return select_entries(&(struct selection){ CHANGE, keep, keep_ctx }, shared, out);
}

static bool share_deliveries(void *ctx, struct kap_str record, struct kap_buf *out)
{
    kap_buf_addc(out, (char)COPY_MARKER);
    kap_buf_addn(out, ((const struct kap_history_blocks *)ctx)->self, KAP_UUID_LEN);
    return select_entries(&(struct selection){ DELIVERY }, record, out);
}

struct kap_record_set kap_history_blocks_changes(struct kap_history_blocks *h)
{
    return (struct kap_record_set){ .own = h->journal,
                                    .copies = h->journal,
                                    .is_recorded_by_all = true,
                                    .ctx = h,
                                    .write_pending = end_current_block,
                                    .share = share_changes,
                                    .filter = filter_changes };
}

struct kap_record_set kap_history_blocks_deliveries(struct kap_history_blocks *h)
{
    return (struct kap_record_set){ .own = h->copies ? h->journal : NULL,
                                    .copies = h->copies,
                                    .ctx = h,
                                    .write_pending = end_current_block,
                                    .share = share_deliveries };
}

/* --- Creation and destruction --- */

struct kap_history_blocks *kap_history_blocks_new(struct kap_journal *journal, struct kap_journal *copies,
                                                  const char *self)
{
    struct kap_history_blocks *h = KAP_NEW(struct kap_history_blocks);
    h->journal = journal;
    h->copies = copies;
    snprintf(h->self, sizeof h->self, "%s", self);
    kap_mutex_init(&h->lock, "history");
    return h;
}

void kap_history_blocks_free(struct kap_history_blocks *h)
{
    if (!h)
        return;
    end_block(h);
    for (size_t i = 0; i < SLOTS; i++) {
        kap_buf_done(&h->nodes[i].key);
        kap_buf_done(&h->handlers[i].key);
    }
    kap_buf_done(&h->block);
    kap_buf_done(&h->lookup_key);
    kap_mutex_destroy(&h->lock);
    kap_free(h);
}
