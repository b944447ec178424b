/* Reads the old record formats of the alert history. In versions 1 and 2, each change of an alert's level and each
 * delivery (of an event to a handler) was a journal record of its own: the version, the kind, and the fields in the
 * order in which they are read here. Version 2 stores short lengths and counts in one byte. The current format is in
 * blocks.c, and blocks.h describes the exported functions. */
#include "history/blocks.h"

#include "stream/runtime/snapshot.h"

/* The versions that this file reads; the length byte which says that a string with a full-size length follows; and the
 * most tags in version 2. */
enum { OLDEST_VERSION = 1, NEWEST_VERSION = 2, LONG_STRING = 255, TAGS_MAX = 255 };

/* The kinds of records that this file reads. */
enum record { CHANGE = 1, DELIVERY };

struct kap_str kap_history_read_string(struct kap_snap *r)
{
    const size_t n = r->version == 1 ? LONG_STRING : kap_snap_get_byte(r);
    if (n == LONG_STRING)
        return kap_snap_get_bytes(r);
    r->bad = r->bad || n > r->in.n;
    if (r->bad)
        return KAP_STR("");
    const struct kap_str s = kap_strn(r->in.p, n);
    r->in = kap_strn(r->in.p + n, r->in.n - n);
    return s;
}

static size_t get_count(struct kap_snap *r)
{
    return r->version == 1 ? kap_snap_get_count(r) : kap_snap_get_byte(r);
}

/* Reads the tags of an alert. The caller owns the returned reference. */
static const struct kap_tags *get_tags(struct kap_snap *r)
{
    struct kap_tag v[TAGS_MAX];
    if (r->version == 1)
        return kap_snap_get_tags(r);
    const size_t n = get_count(r);
    for (size_t i = 0; i < n; i++) {
        v[i].key = kap_sym(kap_history_read_string(r));
        v[i].val = kap_history_read_string(r);
    }
    return kap_tags_new(v, n);
}

/* Decodes the change of a level that was recorded at `at_ns`, and passes it to the reader if it matches the query and
 * is not damaged. Returns false if the reader stops. */
static bool read_change(const struct kap_history_reader *rd, int64_t at_ns, struct kap_snap *r)
{
    struct kap_recorded_change c = { .at_ns = at_ns };
    struct kap_listed_alert *a = &c.alert;
    struct kap_field fields[KAP_LISTED_FIELDS];
    const struct kap_str topic = kap_history_read_string(r);
    a->id = kap_history_read_string(r);
    a->task = kap_history_read_string(r);
    if (!kap_history_matches(rd->q->event, a->id) || !kap_history_matches(rd->q->task, a->task) ||
        !kap_history_matches(rd->q->topic, topic) || r->bad)
        return true;
    const struct kap_sym *const topics[] = { kap_sym(topic) };
    a->topics = topics;
    a->ntopics = 1;
    a->node = kap_history_read_string(r);
    a->level = (enum kap_level)(kap_snap_get_byte(r) & 3);
    a->previous = (enum kap_level)(kap_snap_get_byte(r) & 3);
    a->worst = (enum kap_level)(kap_snap_get_byte(r) & 3);
    c.silenced = kap_snap_get_byte(r) != 0;
    a->time_ns = kap_snap_get_i64(r);
    a->open_ns = kap_snap_get_i64(r);
    a->name = kap_history_read_string(r);
    a->message = kap_history_read_string(r);
    a->tags = get_tags(r);
    a->fields = fields;
    for (size_t n = get_count(r); n > 0 && a->nfields < KAP_LISTED_FIELDS && !r->bad; n--) {
        fields[a->nfields].key = kap_sym(kap_history_read_string(r));
        fields[a->nfields++].v = kap_snap_get_value(r);
    }
    a->by_ns = kap_snap_get_i64(r);
    a->by = kap_history_read_string(r);
    a->note = kap_history_read_string(r);
    const bool more = r->bad || rd->change(rd->ctx, &c);
    kap_tags_unref(a->tags);
    return more;
}

/* Does the same as read_change() for a delivery. */
static bool read_delivery(const struct kap_history_reader *rd, int64_t at_ns, struct kap_snap *r)
{
    struct kap_recorded_delivery d = { .last.at_ns = at_ns };
    d.topic = kap_history_read_string(r);
    d.event = kap_history_read_string(r);
    d.handler = kap_history_read_string(r);
    if (!kap_history_matches(rd->q->event, d.event) || !kap_history_matches(rd->q->handler, d.handler) ||
        !kap_history_matches(rd->q->topic, d.topic) || r->bad)
        return true;
    d.kind = kap_history_read_string(r);
    d.level = (enum kap_level)(kap_snap_get_byte(r) & 3);
    d.sent = kap_snap_get_byte(r) != 0;
    d.time_ns = kap_snap_get_i64(r);
    d.since_ns = kap_snap_get_i64(r);
    d.last.took_ns = kap_snap_get_i64(r);
    d.attempts = kap_snap_get_u64(r);
    d.last.status = (int)kap_snap_get_i64(r);
    d.message = kap_history_read_string(r);
    d.last.answer = kap_history_read_string(r);
    d.last.error = kap_history_read_string(r);
    return r->bad || rd->delivery(rd->ctx, &d);
}

bool kap_history_read_legacy(const struct kap_history_reader *rd, int64_t time_ns, struct kap_str record)
{
    struct kap_snap r;
    if (time_ns >= rd->q->to_ns || kap_snap_reader_since(&r, record, OLDEST_VERSION, NEWEST_VERSION, NULL) != KAP_OK)
        return true;
    const uint8_t kind = kap_snap_get_byte(&r);
    if (kind == CHANGE && rd->change)
        return read_change(rd, time_ns, &r);
    return kind == DELIVERY && rd->delivery ? read_delivery(rd, time_ns, &r) : true;
}
