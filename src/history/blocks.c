/* The format of a chapter: the version, the base of relative times, and entries. Each entry begins with its length and
 * kind. Some entries contain names that changes of one alert node, or deliveries to one handler, have in common. Other
 * entries refer to these by their number in the chapter. */
#include "history/blocks.h"

#include "base/data/binary.h"
#include "base/duration.h"
#include "base/lock.h"
#include "base/mem.h"
#include "base/uuid.h"

#include <stdio.h>

enum { CHAPTER_VERSION = 3, COPY = 128 /* in place of a version */ };
#define CHAPTER_NS (250 * KAP_MS)
enum { CHAPTER_BYTES = 256 << 10, KEPT_BYTES = 64 << 10 /* of its memory are kept for the next one */ };
enum kind { NODE = 1, HANDLER, CHANGE, DELIVERY }; /* of an entry */

/* A cache of names that the chapter already contains: the latest of each slot. */
enum { SLOTS = 64 };
struct known {
    uint32_t number;     /* 0: none */
    struct kap_buf mark; /* identifies the names */
};

struct kap_history_blocks {
    struct kap_journal *journal, *copies;
    kap_uuid self;
    kap_mutex lock; /* all below */
    struct kap_buf chapter;
    size_t entry;                /* position of the latest entry */
    int64_t first_ns, latest_ns; /* wall clock */
    int64_t data_ns;             /* of its first entry */
    struct known nodes[SLOTS], handlers[SLOTS];
    uint32_t nnames;
    struct kap_buf mark; /* scratch */
};

/* --- writing; with the lock held --- */

static char *begin_entry(struct kap_history_blocks *h, enum kind kind, size_t room)
{
    h->entry = h->chapter.n;
    char *to = kap_buf_reserve(&h->chapter, sizeof(uint32_t) + 1 + room) + sizeof(uint32_t);
    *to++ = (char)kind;
    return to;
}

static void end_entry(struct kap_history_blocks *h, const char *to)
{
    const size_t end = (size_t)(to - h->chapter.p);
    const uint32_t n = (uint32_t)(end - h->entry - sizeof n);
    memcpy(h->chapter.p + h->entry, &n, sizeof n);
    h->chapter.n = end;
}

static void end_chapter(struct kap_history_blocks *h)
{
    if (h->chapter.n == 0)
        return;
    kap_journal_add(h->journal, h->latest_ns, kap_buf_str(&h->chapter));
    if (h->chapter.n < KEPT_BYTES && h->chapter.cap > KEPT_BYTES)
        kap_buf_done(&h->chapter);
    kap_buf_reset(&h->chapter);
    for (size_t i = 0; i < SLOTS; i++)
        h->nodes[i].number = h->handlers[i].number = 0;
    h->nnames = 0;
}

/* Begins a new chapter if necessary. An entry of a very different time, as after a jump of the clock, begins one too: a
 * chapter is found and deleted by the time of its newest entry. */
static void prepare_chapter(struct kap_history_blocks *h, int64_t at_ns, int64_t data_ns)
{
    if (h->chapter.n > CHAPTER_BYTES || at_ns > h->first_ns + CHAPTER_NS || at_ns < h->first_ns - CHAPTER_NS)
        end_chapter(h);
    h->latest_ns = h->chapter.n ? KAP_MAX(at_ns, h->latest_ns) : at_ns;
    if (h->chapter.n > 0)
        return;
    h->first_ns = at_ns;
    h->data_ns = data_ns;
    char *to = kap_buf_reserve(&h->chapter, 1 + 2 * KAP_U64_BYTES);
    *to++ = CHAPTER_VERSION;
    h->chapter.n = (size_t)(kap_put_i64(kap_put_i64(to, at_ns), data_ns) - h->chapter.p);
}

/* Whether the chapter contains the names of h->mark. If not, the caller writes them. */
static bool knows(struct kap_history_blocks *h, struct known *k)
{
    if (k->number && kap_str_eq(kap_buf_str(&k->mark), kap_buf_str(&h->mark)))
        return true;
    const struct kap_buf old = k->mark;
    k->mark = h->mark;
    h->mark = old;
    k->number = ++h->nnames;
    return false;
}

static char *put_word(char *to, uint32_t u)
{
    return (char *)memcpy(to, &u, sizeof u) + sizeof u;
}

static size_t room_for(const struct kap_str *texts, size_t n)
{
    size_t room = n * KAP_U64_BYTES;
    for (size_t i = 0; i < n; i++)
        room += texts[i].n;
    return room;
}

static char *put_all(char *to, const struct kap_str *texts, size_t n)
{
    for (size_t i = 0; i < n; i++)
        to = kap_put_str(to, texts[i]);
    return to;
}

static uint32_t number_of_node(struct kap_history_blocks *h, const struct kap_listed_alert *a)
{
    const struct kap_str texts[] = { a->task, a->node, a->name };
    const uint32_t ntags = a->tags ? a->tags->n : 0;
    struct known *k = &h->nodes[a->topics[0]->id % SLOTS];
    kap_buf_reset(&h->mark);
    char *to = kap_buf_reserve(&h->mark,
                               room_for(texts, KAP_COUNT(texts)) + (2 + ntags + a->nfields) * sizeof(uint32_t));
    to = put_word(put_word(to, a->topics[0]->id), ntags);
    for (uint32_t i = 0; i < ntags; i++)
        to = put_word(to, a->tags->v[i].key->id);
    for (size_t i = 0; i < a->nfields; i++)
        to = put_word(to, a->fields[i].key->id);
    h->mark.n = (size_t)(put_all(to, texts, KAP_COUNT(texts)) - h->mark.p);
    if (knows(h, k))
        return k->number;

    size_t room = room_for(texts, KAP_COUNT(texts)) + (3 + ntags + a->nfields) * KAP_U64_BYTES + a->topics[0]->n;
    for (uint32_t i = 0; i < ntags; i++)
        room += a->tags->v[i].key->n;
    for (size_t i = 0; i < a->nfields; i++)
        room += a->fields[i].key->n;
    to = put_all(kap_put_str(begin_entry(h, NODE, room), kap_sym_str(a->topics[0])), texts, KAP_COUNT(texts));
    to = kap_put_u64(to, ntags);
    for (uint32_t i = 0; i < ntags; i++)
        to = kap_put_str(to, kap_sym_str(a->tags->v[i].key));
    to = kap_put_u64(to, a->nfields);
    for (size_t i = 0; i < a->nfields; i++)
        to = kap_put_str(to, kap_sym_str(a->fields[i].key));
    end_entry(h, to);
    return k->number;
}

static uint32_t number_of_handler(struct kap_history_blocks *h, const struct kap_recorded_delivery *d)
{
    const struct kap_str texts[] = { d->topic, d->handler, d->kind };
    struct known *k = &h->handlers[(d->topic.n + 31 * d->handler.n) % SLOTS];
    kap_buf_reset(&h->mark);
    const size_t room = room_for(texts, KAP_COUNT(texts));
    h->mark.n = (size_t)(put_all(kap_buf_reserve(&h->mark, room), texts, KAP_COUNT(texts)) - h->mark.p);
    if (!knows(h, k))
        end_entry(h, put_all(begin_entry(h, HANDLER, room), texts, KAP_COUNT(texts)));
    return k->number;
}

/* Times are stored as differences, which are small. Unsigned arithmetic prevents overflow of extreme values. */
static char *put_time(char *to, int64_t time_ns, int64_t from_ns)
{
    return kap_put_i64(to, (int64_t)((uint64_t)time_ns - (uint64_t)from_ns));
}

static int64_t get_time(struct kap_reader *r, int64_t from_ns)
{
    return (int64_t)((uint64_t)from_ns + (uint64_t)kap_get_i64(r, "time"));
}

enum { LEVEL_BITS = 2, LEVEL_MASK = 3, SILENCED = 1 << 6, IS_TAKEN = 1 << 7 }; /* flags after three levels */
enum { SENT = 1 << 2, SAYS_MORE = 1 << 3 };                                    /* flags after one level */

void kap_history_blocks_add_change(struct kap_history_blocks *h, const struct kap_listed_alert *a, bool silenced,
                                   int64_t at_ns)
{
    size_t room = (8 + (a->tags ? a->tags->n : 0)) * KAP_U64_BYTES + a->id.n + a->message.n + a->by.n + a->note.n;
    for (uint32_t i = 0; a->tags && i < a->tags->n; i++)
        room += a->tags->v[i].val.n;
    for (size_t i = 0; i < a->nfields; i++)
        room += kap_value_room(&a->fields[i].v);
    kap_lock(&h->lock);
    prepare_chapter(h, at_ns, a->time_ns);
    const uint32_t node = number_of_node(h, a);
    char *to = kap_put_str(kap_put_u64(begin_entry(h, CHANGE, room), node), a->id);
    *to++ = (char)(a->level | a->previous << LEVEL_BITS | a->worst << 2 * LEVEL_BITS | (silenced ? SILENCED : 0) |
                   (a->by_ns ? IS_TAKEN : 0));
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
    const bool says_more = d->attempts != 1 || last->status || last->answer.n || last->error.n;
    const size_t room = 12 * KAP_U64_BYTES + d->event.n + d->message.n + last->answer.n + last->error.n;
    kap_lock(&h->lock);
    const int64_t at_ns = last->at_ns;
    prepare_chapter(h, at_ns, d->time_ns);
    const uint32_t handler = number_of_handler(h, d);
    char *to = kap_put_str(kap_put_u64(begin_entry(h, DELIVERY, room), handler), d->event);
    *to++ = (char)(d->level | (d->sent ? SENT : 0) | (says_more ? SAYS_MORE : 0));
    to = put_time(put_time(put_time(to, at_ns, h->first_ns), d->time_ns, h->data_ns), d->since_ns, at_ns);
    to = kap_put_str(kap_put_i64(to, last->took_ns), d->message);
    if (says_more) {
        to = kap_put_i64(kap_put_u64(to, d->attempts), last->status);
        to = kap_put_str(kap_put_str(to, last->answer), last->error);
    }
    end_entry(h, to);
    kap_unlock(&h->lock);
}

void kap_history_blocks_end(struct kap_history_blocks *h)
{
    kap_lock(&h->lock);
    end_chapter(h);
    kap_unlock(&h->lock);
}

int64_t kap_history_blocks_tick(struct kap_history_blocks *h, int64_t now_ns)
{
    int64_t left_ms = 0;
    kap_lock(&h->lock);
    const int64_t age_ns = now_ns - h->first_ns;
    if (age_ns >= CHAPTER_NS || age_ns < 0)
        end_chapter(h);
    if (h->chapter.n)
        left_ms = (CHAPTER_NS - age_ns) / KAP_MS + 1;
    kap_unlock(&h->lock);
    return left_ms;
}

/* --- reading --- */

struct chapter {
    const struct kap_history_reader *rd;
    int64_t first_ns, data_ns;
    struct kap_arena *arena; /* for the entry that is being read */
};

struct entry {
    enum kind kind;
    struct kap_str names, own;
};

static bool is_wanted(const struct kap_history_query *q, int64_t at_ns)
{
    return at_ns >= q->from_ns && at_ns < q->to_ns;
}

/* Owned. */
static const struct kap_tags *read_tags(struct kap_reader *names, struct kap_reader *own, struct kap_arena *arena)
{
    const size_t n = kap_get_count(names, "tags");
    struct kap_tag *tags = KAP_ARENA_ARRAY(arena, struct kap_tag, n + 1);
    for (size_t i = 0; i < n; i++) {
        tags[i].key = kap_sym(kap_get_bytes(names, "tag"));
        tags[i].val = kap_get_bytes(own, "tag");
    }
    return kap_tags_new(tags, n);
}

static bool read_change(const struct chapter *ch, struct kap_reader *names, struct kap_reader *own)
{
    const struct kap_history_query *q = ch->rd->q;
    struct kap_recorded_change c = { .silenced = false };
    struct kap_listed_alert *a = &c.alert;
    const struct kap_str topic = kap_get_bytes(names, "topic");
    a->task = kap_get_bytes(names, "task");
    a->id = kap_get_bytes(own, "ID");
    const uint8_t levels = kap_get_byte(own, "levels");
    c.at_ns = get_time(own, ch->first_ns);
    if (!kap_history_fits(q->event, a->id) || !kap_history_fits(q->task, a->task) ||
        !kap_history_fits(q->topic, topic) || !is_wanted(q, c.at_ns))
        return true;
    a->topics[a->ntopics++] = kap_sym(topic);
    a->node = kap_get_bytes(names, "node");
    a->name = kap_get_bytes(names, "name");
    a->level = (enum kap_level)(levels & LEVEL_MASK);
    a->previous = (enum kap_level)(levels >> LEVEL_BITS & LEVEL_MASK);
    a->worst = (enum kap_level)(levels >> 2 * LEVEL_BITS & LEVEL_MASK);
    c.silenced = levels & SILENCED;
    a->time_ns = get_time(own, ch->data_ns);
    a->open_ns = get_time(own, a->time_ns);
    a->message = kap_get_bytes(own, "message");
    const struct kap_tags *tags = a->tags = read_tags(names, own, ch->arena);
    const size_t nfields = kap_get_count(names, "fields");
    a->fields = KAP_ARENA_ARRAY(ch->arena, struct kap_field, nfields + 1);
    for (; a->nfields < nfields; a->nfields++) {
        a->fields[a->nfields].key = kap_sym(kap_get_bytes(names, "field"));
        a->fields[a->nfields].v = kap_get_value(own, ch->arena);
    }
    if (levels & IS_TAKEN) {
        a->by_ns = kap_get_i64(own, "taker");
        a->by = kap_get_bytes(own, "taker");
        a->note = kap_get_bytes(own, "note");
    }
    const bool more = names->bad || own->bad || ch->rd->change(ch->rd->ctx, &c);
    kap_tags_unref(tags);
    return more;
}

static bool read_delivery(const struct chapter *ch, struct kap_reader *names, struct kap_reader *own)
{
    const struct kap_history_query *q = ch->rd->q;
    struct kap_recorded_delivery d = { .attempts = 1 };
    d.topic = kap_get_bytes(names, "topic");
    d.handler = kap_get_bytes(names, "handler");
    d.kind = kap_get_bytes(names, "kind");
    d.event = kap_get_bytes(own, "event");
    const uint8_t result = kap_get_byte(own, "result");
    d.last.at_ns = get_time(own, ch->first_ns);
    if (!kap_history_fits(q->event, d.event) || !kap_history_fits(q->handler, d.handler) ||
        !kap_history_fits(q->topic, d.topic) || !is_wanted(q, d.last.at_ns))
        return true;
    d.level = (enum kap_level)(result & LEVEL_MASK);
    d.sent = result & SENT;
    d.time_ns = get_time(own, ch->data_ns);
    d.since_ns = get_time(own, d.last.at_ns);
    d.last.took_ns = kap_get_i64(own, "duration");
    d.message = kap_get_bytes(own, "message");
    if (result & SAYS_MORE) {
        d.attempts = kap_get_u64(own, "attempts");
        d.last.status = (int)kap_get_i64(own, "status");
        d.last.answer = kap_get_bytes(own, "answer");
        d.last.error = kap_get_bytes(own, "error");
    }
    return names->bad || own->bad || ch->rd->delivery(ch->rd->ctx, &d);
}

static bool read_entry(const struct chapter *ch, const struct entry *e)
{
    struct kap_reader names = { .in = e->names }, own = { .in = e->own };
    kap_arena_reset(ch->arena);
    if (e->kind == CHANGE)
        return !ch->rd->change || read_change(ch, &names, &own);
    return !ch->rd->delivery || read_delivery(ch, &names, &own);
}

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

/* Lists the entries that are not names. */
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
            break; /* the record is damaged */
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
    if (version < CHAPTER_VERSION)
        return kap_history_read_single(rd, time_ns, record);
    if (version > CHAPTER_VERSION) /* written by a newer version */
        return true;
    struct chapter ch = { .rd = rd };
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

/* False: it is no copy. */
static bool open_copy(struct kap_str record, struct kap_str *ret_member, struct kap_str *ret_record)
{
    if (record.n <= KAP_UUID_LEN || (uint8_t)record.p[0] != COPY)
        return false;
    *ret_member = kap_strn(record.p + 1, KAP_UUID_LEN);
    *ret_record = kap_strn(record.p + 1 + KAP_UUID_LEN, record.n - 1 - KAP_UUID_LEN);
    return true;
}

struct reading {
    const struct kap_history_blocks *h;
    const struct kap_history_reader *rd;
    struct kap_str member; /* of the copy that is being read */
};

static bool give_copied(void *ctx, const struct kap_recorded_delivery *d)
{
    const struct reading *r = ctx;
    struct kap_recorded_delivery copied = *d;
    copied.member = r->member;
    return r->rd->delivery(r->rd->ctx, &copied);
}

/* A member that has lost its history gets its own deliveries back as copies. */
static bool is_wanted_member(const struct reading *r)
{
    const struct kap_history_query *q = r->rd->q;
    bool is_absent = q->with_absent;
    for (size_t i = 0; i < q->npresent && is_absent; i++)
        is_absent = !kap_str_is(r->member, q->present[i]);
    return is_absent || kap_str_is(r->member, r->h->self);
}

static bool read_record(void *ctx, int64_t time_ns, struct kap_str record)
{
    struct reading *r = ctx;
    if (!open_copy(record, &r->member, &record))
        return kap_history_read_record(r->rd, time_ns, record);
    return !is_wanted_member(r) ||
           kap_history_read_record(&(struct kap_history_reader){ r->rd->q, r, NULL, give_copied }, time_ns, record);
}

void kap_history_blocks_read(struct kap_history_blocks *h, const struct kap_history_reader *rd)
{
    struct kap_journal *const journals[] = { h->journal, h->copies };
    kap_history_blocks_end(h);
    kap_journal_read_newest(journals, h->copies && rd->delivery ? 2 : 1, rd->q->from_ns, read_record,
                            &(struct reading){ h, rd });
}

/* --- for other members --- */

struct selection {
    enum kind kind;         /* CHANGE or DELIVERY */
    kap_record_key_fn keep; /* of changes; NULL: all */
    void *ctx;
    bool has_any;
};

/* Members record a change at different moments, so it is known by the time of its data. */
static bool keeps_change(const struct selection *s, uint64_t topic, struct kap_str id, unsigned level, int64_t time_ns)
{
    const uint64_t parts[] = { topic, kap_str_hash(id), level, (uint64_t)time_ns };
    return !s->keep || s->keep(s->ctx, kap_str_hash(kap_strn((const char *)parts, sizeof parts)));
}

static bool select_single_change(void *ctx, const struct kap_recorded_change *c)
{
    struct selection *s = ctx;
    s->has_any = s->kind == CHANGE && keeps_change(s, kap_str_hash(kap_sym_str(c->alert.topics[0])), c->alert.id,
                                                   c->alert.level, c->alert.time_ns);
    return true;
}

static bool select_single_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    struct selection *s = ctx;
    s->has_any = s->kind == DELIVERY;
    return true;
}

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

/* Entries refer to names by number, so the names of the other kind remain as empty entries. */
static void select_of_chapter(struct selection *s, struct kap_str record, struct kap_buf *out)
{
    struct kap_reader r = { .in = record }, e;
    KAP_AUTO_FREE uint64_t *topics = NULL; /* hashes, by the number of the names */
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

/* Appends a record of the selected entries. False: there are none. */
static bool select_entries(struct selection *s, struct kap_str record, struct kap_buf *out)
{
    static const struct kap_history_query all = { .to_ns = INT64_MAX };
    if (record.n && record.p[0] == CHAPTER_VERSION) {
        select_of_chapter(s, record, out);
        return s->has_any;
    }
    (void)kap_history_read_single(&(struct kap_history_reader){ &all, s, select_single_change, select_single_delivery },
                                  0, record);
    kap_buf_add(out, record);
    return s->has_any;
}

static void settle(void *ctx)
{
    kap_history_blocks_end(ctx);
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
    kap_buf_addc(out, (char)COPY);
    kap_buf_addn(out, ((const struct kap_history_blocks *)ctx)->self, KAP_UUID_LEN);
    return select_entries(&(struct selection){ DELIVERY }, record, out);
}

struct kap_record_set kap_history_blocks_changes(struct kap_history_blocks *h)
{
    return (struct kap_record_set){ .own = h->journal,
                                    .copies = h->journal,
                                    .recorded_by_all = true,
                                    .ctx = h,
                                    .settle = settle,
                                    .share = share_changes,
                                    .filter = filter_changes };
}

struct kap_record_set kap_history_blocks_deliveries(struct kap_history_blocks *h)
{
    return (struct kap_record_set){
        .own = h->copies ? h->journal : NULL, .copies = h->copies, .ctx = h, .settle = settle, .share = share_deliveries
    };
}

/* --- life --- */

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
    end_chapter(h);
    for (size_t i = 0; i < SLOTS; i++) {
        kap_buf_done(&h->nodes[i].mark);
        kap_buf_done(&h->handlers[i].mark);
    }
    kap_buf_done(&h->chapter);
    kap_buf_done(&h->mark);
    kap_mutex_destroy(&h->lock);
    kap_free(h);
}
