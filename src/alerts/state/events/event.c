/* Implements the alert events of event.h: their reference counting, JSON, binary form and hashes.
 *
 * Events are on the hot path, which explains several optimisations. An event is encoded once, and the topic's state,
 * the outbox and the replicated log share those bytes. Default details are generated on demand (details.c), and the
 * states of idle event IDs are compressed (compaction.c). An event passes through four threads, which costs cache
 * misses. So its names are interned, freed events are reused (event_pool.h), and the next event is prefetched. */
#include "alerts/state/events/event.h"
#include "base/data/binary.h"
#include "alerts/state/events/details.h"
#include "alerts/state/events/event_pool.h"
#include <stdatomic.h>
#include <stdio.h>

#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/gotime.h"

static const char *const level_names[] = { "OK", "INFO", "WARNING", "CRITICAL" };

const char *kap_level_name(enum kap_level l)
{
    return level_names[l];
}

bool kap_level_parse(struct kap_str s, enum kap_level *ret)
{
    for (int l = KAP_LEVEL_OK; s.n && l <= KAP_LEVEL_CRITICAL; l++) {
        const char *name = kap_level_name((enum kap_level)l);
        if (s.n <= strlen(name) && strncasecmp(name, s.p, s.n) == 0) {
            *ret = (enum kap_level)l;
            return true;
        }
    }
    return false;
}

struct kap_event *kap_event_new(void)
{
    struct kap_arena *arena = event_pool_get();
    struct kap_event *ev = kap_arena_raw(arena, sizeof *ev);
    *ev = (struct kap_event){ .arena = arena, .tags = kap_tags_ref(kap_tags_empty) };
    atomic_init(&ev->refs, 1);
    return ev;
}

struct kap_event *kap_event_ref(struct kap_event *ev)
{
    atomic_fetch_add_explicit(&ev->refs, 1, memory_order_relaxed);
    return ev;
}

void kap_event_unref(struct kap_event *ev)
{
    if (!ev || atomic_fetch_sub_explicit(&ev->refs, 1, memory_order_acq_rel) != 1)
        return;
    if (ev->origin) {
        kap_event_unref(ev->origin);
    } else {
        for (size_t i = 0; i < ev->nrows; i++)
            kap_row_free(ev->rows[i]);
        kap_tags_unref(ev->tags);
    }
    event_pool_put(ev);
}

struct kap_event kap_event_borrow(const struct kap_event *ev)
{
    /* Copies only the fields from `topic` up to `arena`. This leaves out the reference count, which other threads may
     * change. */
    const size_t from = offsetof(struct kap_event, topic), to = offsetof(struct kap_event, arena);
    struct kap_event same = { .arena = ev->arena };
    memcpy((char *)&same + from, (const char *)ev + from, to - from);
    return same;
}

struct kap_event *kap_event_derive(struct kap_event *ev, struct kap_str topic)
{
    struct kap_event *d = kap_event_new();
    struct kap_arena *arena = d->arena;
    *d = kap_event_borrow(ev); /* This also clears `source`, which depends on the topic. */
    atomic_init(&d->refs, 1);
    d->arena = arena;
    d->topic = kap_arena_str(d->arena, topic);
    d->encoded = KAP_STR("");
    memcpy(d->key, ev->key, sizeof d->key);
    d->origin = kap_event_ref(ev->origin ? ev->origin : ev);
    return d;
}

/* --- JSON --- */

/* Appends the event's series as {"series":[..]}. */
static void add_data(const struct kap_event *ev, struct kap_buf *out)
{
    kap_buf_add(out, KAP_STR("{\"series\":"));
    for (size_t i = 0; i < ev->nrows; i++) {
        kap_buf_addc(out, i ? ',' : '[');
        (void)kap_row_write(ev->rows[i], out);
    }
    kap_buf_add(out, ev->nrows ? KAP_STR("]}") : KAP_STR("null}"));
}

void kap_event_data_json(const struct kap_event *ev, struct kap_json *j)
{
    kap_json_raw(j, KAP_STR(""));
    add_data(ev, j->out);
}

struct kap_str kap_event_get_details(const struct kap_event *ev, struct kap_arena *arena)
{
    if (!ev->has_default_details)
        return ev->details;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_details_write(ev, false, &text);
    return kap_arena_str(arena, kap_buf_str(&text));
}

/* The JSON is written in literal pieces for speed, as this is most of the work of a fast handler. */
void kap_event_json(const struct kap_event *ev, struct kap_json *j)
{
    struct kap_buf *out = j->out;
    kap_json_raw(j, KAP_STR("{\"id\":"));
    kap_json_escape(out, ev->id, true);
    kap_buf_add(out, KAP_STR(",\"message\":"));
    kap_json_escape(out, ev->message, true);
    kap_buf_add(out, KAP_STR(",\"details\":"));
    if (ev->has_default_details) {
        kap_buf_addc(out, '"');
        kap_details_write(ev, true, out);
        kap_buf_addc(out, '"');
    } else {
        kap_json_escape(out, ev->details, true);
    }
    kap_buf_add(out, KAP_STR(",\"time\":\""));
    kap_time_rfc3339nano(out, ev->time_ns);
    kap_buf_add(out, KAP_STR("\",\"duration\":"));
    kap_number_i64(out, ev->duration_ns);
    kap_buf_add(out, KAP_STR(",\"level\":\""));
    kap_buf_adds(out, kap_level_name(ev->level));
    kap_buf_add(out, KAP_STR("\",\"data\":"));
    add_data(ev, out);
    kap_buf_add(out, KAP_STR(",\"previousLevel\":\""));
    kap_buf_adds(out, kap_level_name(ev->previous));
    kap_buf_add(out, ev->recoverable ? KAP_STR("\",\"recoverable\":true}") : KAP_STR("\",\"recoverable\":false}"));
}

/* --- Binary form --- */

/* The version byte also carries two flags. Version 1 had no default details. Version 3 equals 2, but marks a quiet
 * event, so that no reader takes it for a normal one. Versions 4 and 5 are 2 and 3 with `from_labels`. */
enum { EVENT_VERSION = 2, EVENT_VERSION_QUIET = 3, EVENT_VERSION_LABELS = 4, EVENT_VERSION_MAX = 5 };
#define EVENT_SERIES_MAX 16384 /* Decoding rejects an event with more series than this. */

/* The bits of the byte of flags. Its upper four bits are `publish_count`. */
enum { FLAG_RECOVERABLE = 1, FLAG_INTERNAL_ONLY = 2, FLAG_REPLAYED = 4, FLAG_DEFAULT_DETAILS = 8, PUBLISHED_SHIFT = 4 };

/* The functions max_*_bytes() return upper bounds of encoded sizes. The space for an event is reserved once, and the
 * functions put_*() write without further checks, so they must never exceed these bounds. */

static size_t max_tags_bytes(const struct kap_tags *t)
{
    size_t n = KAP_U64_BYTES;
    for (uint32_t i = 0; i < t->n; i++)
        n += 2 * KAP_U64_BYTES + kap_sym_str(t->v[i].key).n + t->v[i].val.n;
    return n;
}

static size_t max_row_bytes(const struct kap_row *r)
{
    size_t n = 3 * KAP_U64_BYTES + kap_sym_str(r->name).n + max_tags_bytes(r->tags);
    for (size_t i = 0; i < r->ncolumns; i++)
        n += KAP_U64_BYTES + r->columns[i].n;
    for (size_t i = 0; i < r->nvalues * r->ncolumns; i++)
        n += kap_value_max_bytes(&r->values[i]);
    return n;
}

static char *put_tags(char *to, const struct kap_tags *t)
{
    to = kap_put_u64(to, t->n);
    for (uint32_t i = 0; i < t->n; i++)
        to = kap_put_str(kap_put_str(to, kap_sym_str(t->v[i].key)), t->v[i].val);
    return to;
}

static char *put_row(char *to, const struct kap_row *r)
{
    to = put_tags(kap_put_str(to, kap_sym_str(r->name)), r->tags);
    to = kap_put_u64(to, r->ncolumns);
    for (size_t i = 0; i < r->ncolumns; i++)
        to = kap_put_str(to, r->columns[i]);
    to = kap_put_u64(to, r->nvalues);
    for (size_t i = 0; i < r->nvalues * r->ncolumns; i++)
        to = kap_put_value(to, &r->values[i]);
    return to;
}

static size_t max_event_bytes(const struct kap_event *ev, const struct kap_str *strings, size_t nstrings)
{
    size_t n = 16 + 8 * KAP_U64_BYTES + max_tags_bytes(ev->tags);
    for (size_t i = 0; i < nstrings; i++)
        n += KAP_U64_BYTES + strings[i].n;
    for (size_t i = 0; i < ev->nfields; i++)
        n += KAP_U64_BYTES + kap_sym_str(ev->fields[i].key).n + kap_value_max_bytes(&ev->fields[i].v);
    for (size_t i = 0; i < ev->nrows; i++)
        n += max_row_bytes(ev->rows[i]);
    return n;
}

void kap_event_encode(const struct kap_event *ev, struct kap_buf *out)
{
    const struct kap_str strings[] = { ev->topic,    ev->task,       ev->node,     ev->run,   ev->id,
                                       ev->message,  ev->details,    ev->name,     ev->group, ev->category,
                                       ev->hostname, ev->cluster_id, ev->server_id };
    const size_t nserver = 3, nhead = KAP_COUNT(strings) - nserver;
    char *to = kap_buf_reserve(out, max_event_bytes(ev, strings, KAP_COUNT(strings)));
    if (!to)
        return;
    *to++ = (char)((ev->from_labels ? EVENT_VERSION_LABELS : EVENT_VERSION) + ev->is_quiet);
    for (size_t i = 0; i < nhead; i++)
        to = kap_put_str(to, strings[i]);
    to = kap_put_i64(to, ev->time_ns);
    to = kap_put_i64(to, ev->duration_ns);
    to = kap_put_u64(to, ev->nth);
    to = kap_put_u64(to, ev->sequence);
    *to++ = (char)ev->level;
    *to++ = (char)ev->previous;
    *to++ = (char)((ev->recoverable ? FLAG_RECOVERABLE : 0) | (ev->is_internal_only ? FLAG_INTERNAL_ONLY : 0) |
                   (ev->is_replayed ? FLAG_REPLAYED : 0) | (ev->has_default_details ? FLAG_DEFAULT_DETAILS : 0) |
                   KAP_MIN(ev->publish_count, KAP_PUBLISHED_MAX) << PUBLISHED_SHIFT);
    for (size_t i = 0; i < nserver && ev->has_default_details; i++)
        to = kap_put_str(to, strings[nhead + i]);
    to = put_tags(to, ev->tags);
    to = kap_put_u64(to, ev->nfields);
    for (size_t i = 0; i < ev->nfields; i++)
        to = kap_put_value(kap_put_str(to, kap_sym_str(ev->fields[i].key)), &ev->fields[i].v);
    to = kap_put_u64(to, ev->nrows);
    for (size_t i = 0; i < ev->nrows; i++)
        to = put_row(to, ev->rows[i]);
    *to = '\0';
    out->n = (size_t)(to - out->p);
}

static enum kap_level get_level(struct kap_reader *r)
{
    const uint8_t l = kap_get_byte(r, "level");
    if (l > KAP_LEVEL_CRITICAL) {
        kap_reader_fail(r, "level");
        return KAP_LEVEL_OK;
    }
    return (enum kap_level)l;
}

/* Reads a set of tags, which the caller owns. If the data is damaged, the set is empty. */
static const struct kap_tags *get_tags(struct kap_reader *r)
{
    const size_t n = kap_get_count(r, "tags");
    struct kap_tag *v = KAP_ARRAY(struct kap_tag, n + 1);
    size_t got = 0;
    for (; got < n && !r->bad; got++) {
        v[got].key = kap_sym(kap_get_bytes(r, "tag key"));
        v[got].val = kap_get_bytes(r, "tag value");
    }
    const struct kap_tags *t = r->bad ? kap_tags_ref(kap_tags_empty) : kap_tags_new(v, got);
    kap_free(v);
    return t;
}

/* Reads one series of the event's data into the arena. */
static struct kap_row *get_row(struct kap_reader *r, struct kap_arena *arena)
{
    struct kap_row *row = KAP_ARENA_NEW(arena, struct kap_row);
    row->arena = arena;
    row->in_arena = true;
    row->name = kap_sym(kap_get_bytes(r, "series name"));
    row->tags = get_tags(r);
    row->ncolumns = kap_get_count(r, "columns");
    row->columns = KAP_ARENA_ARRAY(row->arena, struct kap_str, row->ncolumns + 1);
    for (size_t i = 0; i < row->ncolumns && !r->bad; i++)
        row->columns[i] = kap_get_str(r, row->arena, "column");
    row->nvalues = kap_get_count(r, "rows");
    if (row->ncolumns == 0 ? row->nvalues != 0 : row->nvalues > r->in.n / row->ncolumns)
        kap_reader_fail(r, "rows");
    if (r->bad) {
        row->ncolumns = row->nvalues = 0;
        return row;
    }
    row->values = KAP_ARENA_ARRAY(row->arena, struct kap_value, row->nvalues * row->ncolumns + 1);
    for (size_t i = 0; i < row->nvalues * row->ncolumns && !r->bad; i++)
        row->values[i] = kap_get_value(r, row->arena);
    return row;
}

/* Reads the event's strings, times, levels and flags. */
static void get_head(struct kap_reader *r, struct kap_event *ev)
{
    struct kap_str *const strings[] = { &ev->topic,   &ev->task,    &ev->node, &ev->run,   &ev->id,
                                        &ev->message, &ev->details, &ev->name, &ev->group, &ev->category };
    for (size_t i = 0; i < KAP_COUNT(strings); i++)
        *strings[i] = kap_get_str(r, ev->arena, "text");
    ev->time_ns = kap_get_i64(r, "time");
    ev->duration_ns = kap_get_i64(r, "duration");
    const uint64_t nth = kap_get_u64(r, "number");
    if (nth > UINT32_MAX)
        kap_reader_fail(r, "number");
    ev->nth = (uint32_t)nth;
    ev->sequence = kap_get_u64(r, "sequence");
    ev->level = get_level(r);
    ev->previous = get_level(r);
    const uint8_t flags = kap_get_byte(r, "flags");
    ev->recoverable = flags & FLAG_RECOVERABLE;
    ev->is_internal_only = flags & FLAG_INTERNAL_ONLY;
    ev->is_replayed = flags & FLAG_REPLAYED;
    ev->publish_count = flags >> PUBLISHED_SHIFT;
    ev->has_default_details = flags & FLAG_DEFAULT_DETAILS;
    struct kap_str *const server[] = { &ev->hostname, &ev->cluster_id, &ev->server_id };
    for (size_t i = 0; i < KAP_COUNT(server) && ev->has_default_details; i++)
        *server[i] = kap_get_str(r, ev->arena, "text");
}

/* Reads the event's tags, fields and series. */
static void get_body(struct kap_reader *r, struct kap_event *ev)
{
    kap_tags_unref(ev->tags);
    ev->tags = get_tags(r);
    const size_t nfields = kap_get_count(r, "fields");
    ev->fields = KAP_ARENA_ARRAY(ev->arena, struct kap_field, nfields + 1);
    for (; ev->nfields < nfields && !r->bad; ev->nfields++) {
        ev->fields[ev->nfields].key = kap_sym(kap_get_bytes(r, "field key"));
        ev->fields[ev->nfields].v = kap_get_value(r, ev->arena);
    }
    const size_t nrows = kap_get_count(r, "series");
    if (nrows > EVENT_SERIES_MAX)
        kap_reader_fail(r, "number of series");
    if (r->bad)
        return;
    ev->rows = KAP_ARENA_ARRAY(ev->arena, struct kap_row *, nrows + 1);
    while (ev->nrows < nrows && !r->bad)
        ev->rows[ev->nrows++] = get_row(r, ev->arena);
}

enum kap_status kap_event_decode(struct kap_str data, struct kap_event **ret, struct kap_error *err)
{
    struct kap_reader r = { .in = data };
    const uint8_t version = kap_get_byte(&r, "version");
    if (!r.bad && (version == 0 || version > EVENT_VERSION_MAX))
        return kap_fail(err, KAP_EINVAL, "event: version %u is not known", version);
    struct kap_event *ev = kap_event_new();
    ev->is_quiet = version == EVENT_VERSION_QUIET || version == EVENT_VERSION_LABELS + 1;
    ev->from_labels = version >= EVENT_VERSION_LABELS;
    get_head(&r, ev);
    get_body(&r, ev);
    if (!r.bad && r.in.n)
        r.bad = "end";
    if (r.bad) {
        kap_event_unref(ev);
        return kap_fail(err, KAP_EINVAL, "event: bad %s", r.bad);
    }
    *ret = ev;
    return KAP_OK;
}

bool kap_encoded_event_get_topic(struct kap_str data, struct kap_str *ret)
{
    struct kap_reader r = { .in = data };
    const uint8_t version = kap_get_byte(&r, "version");
    *ret = kap_get_bytes(&r, "text");
    return !r.bad && version != 0 && version <= EVENT_VERSION_MAX;
}

bool kap_encoded_event_get_run(struct kap_str data, struct kap_str *ret)
{
    struct kap_reader r = { .in = data };
    const uint8_t version = kap_get_byte(&r, "version");
    for (int i = 0; i < 3; i++) /* Skips the topic, task and node. */
        (void)kap_get_bytes(&r, "text");
    *ret = kap_get_bytes(&r, "text");
    return !r.bad && version != 0 && version <= EVENT_VERSION_MAX;
}

/* Skips the start of an encoded event, and returns its `sequence`. The reader is then at the level. */
static uint64_t get_up_to_sequence(struct kap_reader *r)
{
    (void)kap_get_byte(r, "version");
    for (int i = 0; i < 10; i++) /* Skips the strings that get_head() reads, and then the time, duration and `nth`. */
        (void)kap_get_bytes(r, "text");
    for (int i = 0; i < 3; i++)
        (void)kap_get_u64(r, "number");
    return kap_get_u64(r, "sequence");
}

uint64_t kap_encoded_event_get_sequence(struct kap_str data)
{
    return get_up_to_sequence(&(struct kap_reader){ .in = data });
}

void kap_encoded_event_set_previous(char *data, size_t n, enum kap_level previous)
{
    struct kap_reader r = { .in = kap_strn(data, n) };
    (void)get_up_to_sequence(&r);
    (void)kap_get_byte(&r, "level");
    if (!r.bad && r.in.n > 0)
        data[n - r.in.n] = (char)previous;
}

void kap_event_hash_source(const struct kap_event *ev, uint64_t ret[2])
{
    const struct kap_str parts[] = { ev->topic, ev->task, ev->node, ev->run, ev->id, ev->name };
    const uint64_t tags = ev->tags ? ev->tags->hash : 0;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addc(&b, 'x'); /* The first half hashes the text with this prefix, and the second half without it. */
    for (size_t i = 0; i < KAP_COUNT(parts); i++) {
        kap_buf_add(&b, parts[i]);
        kap_buf_addc(&b, '\0');
    }
    kap_buf_addn(&b, &tags, sizeof tags);
    ret[0] = kap_str_hash(kap_buf_str(&b));
    ret[1] = kap_str_hash(kap_strn(b.p + 1, b.n - 1));
}

void kap_event_format_key(const struct kap_event *ev, char out[KAP_EVENT_KEY_LEN + 1])
{
    const struct kap_str parts[] = { ev->topic, ev->task, ev->node, ev->run, ev->id };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addc(&b, 'x'); /* The first half hashes the text with this prefix, and the second half without it. */
    for (size_t i = 0; i < KAP_COUNT(parts); i++)
        kap_buf_addf(&b, "%zu:%.*s", parts[i].n, KAP_STR_ARG(parts[i]));
    kap_buf_addf(&b, "%lld,%d,%u", (long long)ev->time_ns, (int)ev->level, ev->nth);
    snprintf(out, KAP_EVENT_KEY_LEN + 1, "%016llx%016llx", (unsigned long long)kap_str_hash(kap_buf_str(&b)),
             (unsigned long long)kap_str_hash(kap_strn(b.p + 1, b.n - 1)));
}

/* Returns whether the text is the expected one or empty. Alerts that were imported from Kapacitor 1.5 have neither a
 * task nor a group. */
static bool is_equal_or_empty(struct kap_str text, struct kap_str expected)
{
    return text.n == 0 || kap_str_eq(text, expected);
}

bool kap_encoded_event_is_of_group(struct kap_str data, const struct kap_alert_lookup *who)
{
    enum { TASK = 1, GROUP = 8, TEXTS };
    struct kap_str texts[TEXTS];
    struct kap_reader r = { .in = data };
    const uint8_t version = kap_get_byte(&r, "version");
    for (int i = 0; i < TEXTS; i++)
        texts[i] = kap_get_bytes(&r, "text");
    return !r.bad && version != 0 && version <= EVENT_VERSION_MAX && is_equal_or_empty(texts[TASK], who->task) &&
           is_equal_or_empty(texts[GROUP], who->group);
}
