/* Stores and reads the texts of sent notifications for the alert history (message_texts.h). Each text is one journal
 * record: a header that identifies the delivery, followed by the text. */
#include "history/message_texts.h"

#include "base/data/binary.h"
#include "base/encoding/json.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

enum { RECORD_VERSION = 1 };
enum { MAX_PER_SECOND = 100 }; /* Limit of texts stored in a second. In a larger burst they are mostly similar. */
/* What follows the header. If the handler sent the event's JSON, the binary encoding of the event is stored instead,
 * which takes a quarter of the space. It is converted back when it is read. */
enum payload_kind { TEXT, EVENT };

struct kap_message_texts {
    struct kap_journal *journal, *copies;
    /* The last flush failed, and this was logged. */
    bool has_flush_failed;
    /* Scratch buffer for the record that is being written. */
    struct kap_buf record;
    /* The current second since the epoch, and the number of texts that arrived in it. */
    int64_t second;
    unsigned texts_in_second;
};

/* --- Writing --- */

static void write_event_json(const struct kap_event *ev, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_event_json(ev, &j);
}

/* Appends the header of a record. `bytes` is the length of the whole text, of which only the beginning may be
 * stored. */
static void write_header(struct kap_buf *out, const struct kap_dispatch_outcome *o, struct kap_str destination,
                         int64_t ended_ns, enum payload_kind payload_kind, size_t bytes)
{
    const struct kap_str strings[] = { o->ev->topic, o->ev->id, o->handler, destination };
    size_t max_bytes = 2 + (KAP_COUNT(strings) + 3) * KAP_U64_BYTES;
    for (size_t i = 0; i < KAP_COUNT(strings); i++)
        max_bytes += strings[i].n;
    char *to = kap_buf_reserve(out, max_bytes);
    *to++ = RECORD_VERSION;
    *to++ = (char)payload_kind;
    for (size_t i = 0; i < KAP_COUNT(strings); i++)
        to = kap_put_str(to, strings[i]);
    to = kap_put_i64(to, ended_ns);
    to = kap_put_i64(to, o->ev->time_ns);
    to = kap_put_u64(to, bytes);
    out->n = (size_t)(to - out->p);
}

/* Replaces `out` with a record that has a plain text. */
static void write_text(struct kap_buf *out, const struct kap_dispatch_outcome *o, struct kap_str destination,
                       int64_t ended_ns, struct kap_str text, size_t bytes)
{
    kap_buf_reset(out);
    write_header(out, o, destination, ended_ns, TEXT, bytes);
    kap_buf_add(out, text);
}

/* Counts a text, and returns true if it is within the limit for the current second. */
static bool is_within_rate_limit(struct kap_message_texts *s, int64_t now_ns)
{
    if (now_ns / KAP_S != s->second) {
        s->second = now_ns / KAP_S;
        s->texts_in_second = 0;
    }
    return s->texts_in_second++ < MAX_PER_SECOND;
}

/* This runs for every notification, so an event is encoded directly into the record. */
void kap_message_texts_add(struct kap_message_texts *s, const struct kap_dispatch_attempt *t,
                           const struct kap_dispatch_outcome *o, int64_t ended_ns)
{
    if (!s || (!t->sent.bytes && !t->sent.is_event) || !is_within_rate_limit(s, ended_ns))
        return;
    struct kap_buf *record = &s->record;
    if (t->sent.is_event) {
        kap_buf_reset(record);
        write_header(record, o, t->sent.to, ended_ns, EVENT, 0);
        kap_event_encode(o->ev, record);
    } else {
        write_text(record, o, t->sent.to, ended_ns, t->sent.text, t->sent.bytes);
    }
    /* The event is large, as with a whole window of data, so store only the beginning of its JSON. */
    if (t->sent.is_event && record->n > 2 * KAP_SENT_BYTES) {
        KAP_AUTO_BUF struct kap_buf json = { 0 };
        write_event_json(o->ev, &json);
        write_text(record, o, t->sent.to, ended_ns, kap_sent_cut(kap_buf_str(&json)), json.n);
    }
    kap_journal_add(s->journal, ended_ns, kap_buf_str(record));
}

void kap_message_texts_flush(struct kap_message_texts *s)
{
    struct kap_error err;
    if (!s)
        return;
    const bool fails = kap_journal_flush(s->journal, &err) != KAP_OK;
    if (fails && !s->has_flush_failed)
        kap_log(KAP_LOG_WARN, "alert", "cannot write the texts of notifications, they are kept in memory",
                kap_kv_s("err", err.msg));
    s->has_flush_failed = fails;
}

/* --- Reading --- */

struct text_reader {
    const struct kap_history_query *q;
    bool (*fn)(void *ctx, const struct kap_history_message *t);
    void *ctx;
};

/* Returns true if `text` passes a filter of the query. An empty filter matches everything. */
static bool matches_filter(struct kap_str filter, struct kap_str text)
{
    return filter.n == 0 || kap_str_eq(filter, text);
}

/* Decodes a record, and passes it to the reader if it matches the query and is not damaged. Returns false to stop
 * reading. */
static bool read_record(void *ctx, int64_t time_ns, struct kap_str record)
{
    const struct text_reader *rd = ctx;
    struct kap_reader r = { .in = record };
    struct kap_event *ev;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    if (kap_get_byte(&r, "version") != RECORD_VERSION)
        return true;
    const uint8_t payload_kind = kap_get_byte(&r, "form");
    struct kap_history_message t = { .topic = kap_get_bytes(&r, "topic") };
    t.event = kap_get_bytes(&r, "event");
    t.handler = kap_get_bytes(&r, "handler");
    if (!matches_filter(rd->q->topic, t.topic) || !matches_filter(rd->q->event, t.event) ||
        !matches_filter(rd->q->handler, t.handler))
        return true;
    t.to = kap_get_bytes(&r, "to");
    t.ended_ns = kap_get_i64(&r, "end");
    t.time_ns = kap_get_i64(&r, "time");
    t.bytes = kap_get_u64(&r, "bytes");
    t.text = r.in;
    if (r.bad)
        return true;
    if (payload_kind == EVENT) {
        if (kap_event_decode(t.text, &ev, &err) != KAP_OK)
            return true;
        write_event_json(ev, &json);
        kap_event_unref(ev);
        t.bytes = json.n;
        t.text = kap_sent_cut(kap_buf_str(&json));
    }
    return rd->fn(rd->ctx, &t);
}

void kap_message_texts_read(struct kap_message_texts *s, const struct kap_history_query *q,
                            bool (*fn)(void *ctx, const struct kap_history_message *t), void *ctx)
{
    struct text_reader rd = { q, fn, ctx };
    if (!s)
        return;
    struct kap_journal *const journals[] = { s->journal, s->copies };
    kap_journal_read_newest(journals, s->copies ? 2 : 1, q->from_ns, read_record, &rd);
}

/* --- Creation and destruction --- */

struct kap_message_texts *kap_message_texts_new(struct kap_journal *journal, struct kap_journal *copies)
{
    struct kap_message_texts *s = KAP_NEW(struct kap_message_texts);
    s->journal = journal;
    s->copies = copies;
    return s;
}

void kap_message_texts_free(struct kap_message_texts *s)
{
    if (!s)
        return;
    kap_buf_done(&s->record);
    kap_free(s);
}
