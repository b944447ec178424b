/* Implements post_times.h. The encoded times are the arrival as eight bytes, the event's previous level, and the
 * difference of each further time from its get_reference(). */
#include "alerts/state/table/post_times.h"

#include "alerts/state/events/event.h"
#include "alerts/state/table/active_alert.h"
#include "alerts/state/table/packed_row.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"

/* A row with more sources than this is always stored whole. */
enum { FIRINGS_MAX = 8 };

/* The indexes of the times. The expiries of the row's sources begin at EXPIRY. */
enum { ARRIVAL, ROW_TIME, START, END, EXPIRY, TIMES_MAX = EXPIRY + FIRINGS_MAX };

/* A decoded row. The times are unsigned, so that their differences wrap around. */
struct posted_row {
    struct kap_row_parts parts;
    struct kap_active_alert *alert;
    struct kap_event *ev;
    /* The event has each annotation twice: as a field, and in its data row. */
    struct kap_value *end[2], *url[2];
    uint64_t times[TIMES_MAX];
    size_t ntimes;
};

/* Points `ret` at both copies of an annotation. Returns false unless they exist, and are equal texts. */
static bool find_annotation(const struct kap_event *ev, const char *name, struct kap_value *ret[2])
{
    const struct kap_row *row = ev->rows[0];
    ret[0] = ret[1] = NULL;
    for (size_t i = 0; i < ev->nfields; i++)
        if (ev->fields[i].v.type == KAP_STRING && kap_str_is(kap_sym_str(ev->fields[i].key), name))
            ret[0] = &ev->fields[i].v;
    for (size_t i = 0; i < row->ncolumns; i++)
        if (row->values[i].type == KAP_STRING && kap_str_is(row->columns[i], name))
            ret[1] = &row->values[i];
    return ret[0] && ret[1] && kap_str_eq(ret[0]->s, ret[1]->s);
}

static bool decode_row(struct kap_str packed, struct posted_row *p)
{
    struct kap_str run;
    if (!kap_packed_row_split(packed, &p->parts) || p->parts.active_alert.n == 0 ||
        !kap_encoded_event_get_run(p->parts.event, &run) || !kap_str_is(run, KAP_POSTED_RUN))
        return false;
    p->alert = kap_active_alert_decode(p->parts.active_alert);
    if (!p->alert || p->alert->level == KAP_LEVEL_OK || p->alert->nsources == 0 || p->alert->nsources > FIRINGS_MAX ||
        kap_event_decode(p->parts.event, &p->ev, NULL) != KAP_OK)
        return false;
    p->ntimes = EXPIRY + p->alert->nsources;
    return p->ev->nrows == 1 && p->ev->rows[0]->nvalues == 1 && p->ev->rows[0]->values[0].type == KAP_TIME &&
           find_annotation(p->ev, "endsAt", p->end);
}

static void free_row(struct posted_row *p)
{
    kap_active_alert_free(p->alert);
    kap_event_unref(p->ev);
}

static struct kap_str format_time(int64_t time_ns, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_time_rfc3339nano(&text, time_ns);
    return kap_arena_str(arena, kap_buf_str(&text));
}

/* Fills in `p->times`. Returns false if write_times() would not restore the end, as with an annotation of that name. */
static bool read_times(struct posted_row *p)
{
    int64_t ends_ns;
    if (kap_time_parse_rfc3339(p->end[0]->s, &ends_ns, NULL) != KAP_OK ||
        !kap_str_eq(format_time(ends_ns, p->ev->arena), p->end[0]->s))
        return false;
    p->times[ARRIVAL] = (uint64_t)p->ev->time_ns;
    p->times[ROW_TIME] = (uint64_t)p->ev->rows[0]->values[0].i;
    p->times[START] = (uint64_t)p->ev->time_ns - (uint64_t)p->ev->duration_ns;
    p->times[END] = (uint64_t)ends_ns;
    for (size_t i = EXPIRY; i < p->ntimes; i++)
        p->times[i] = (uint64_t)p->alert->sources[i - EXPIRY].expires_ns;
    return true;
}

/* Appends the packed row with these times, and with this text for the end. */
static void write_times(struct posted_row *p, const uint64_t *times, struct kap_str end, struct kap_buf *out)
{
    p->ev->time_ns = (int64_t)times[ARRIVAL];
    p->ev->rows[0]->values[0].i = (int64_t)times[ROW_TIME];
    p->ev->duration_ns = (int64_t)(times[ARRIVAL] - times[START]);
    p->end[0]->s = p->end[1]->s = end;
    for (size_t i = EXPIRY; i < p->ntimes; i++)
        p->alert->sources[i - EXPIRY].expires_ns = (int64_t)times[i];
    kap_packed_row_begin(p->alert, p->parts.sent_level, out);
    kap_event_encode(p->ev, out);
}

/* Returns an earlier element of `p->times`, or a time of the row's shape, that is usually near the time `i`. */
static uint64_t get_reference(const struct posted_row *p, size_t i)
{
    return i == START ? (uint64_t)p->alert->open_ns : p->times[i >= EXPIRY ? END : ARRIVAL];
}

/* A pair of Prometheus servers takes turns in posting an alert, each with its own URL. The row's firings have hashes
 * of all these URLs, so the shape leaves out which of them came last. A restart may thus show the other one. */
bool kap_post_times_split(struct kap_str packed, struct kap_buf *times, uint64_t *ret_shape)
{
    struct posted_row p = { 0 };
    const bool has_times = decode_row(packed, &p) && read_times(&p);
    if (has_times) {
        kap_add_le64(times, p.times[ARRIVAL]);
        kap_buf_addc(times, (char)p.ev->previous);
        for (size_t i = ARRIVAL + 1; i < p.ntimes; i++)
            kap_add_i64(times, (int64_t)(p.times[i] - get_reference(&p, i)));
        p.ev->previous = KAP_LEVEL_OK;
        if (p.alert->nsources > 1 && find_annotation(p.ev, "generatorURL", p.url))
            p.url[0]->s = p.url[1]->s = KAP_STR("");
        KAP_AUTO_BUF struct kap_buf rest = { 0 };
        write_times(&p, (const uint64_t[TIMES_MAX]){ 0 }, KAP_STR(""), &rest);
        *ret_shape = kap_str_hash(kap_buf_str(&rest));
    }
    free_row(&p);
    return has_times;
}

bool kap_post_times_apply(struct kap_str packed, struct kap_str times, struct kap_buf *out)
{
    struct posted_row p = { 0 };
    struct kap_reader r = { .in = times };
    bool fits = decode_row(packed, &p);
    p.times[ARRIVAL] = kap_get_le64(&r, "arrival");
    const enum kap_level previous = (enum kap_level)(kap_get_byte(&r, "level") & 3);
    for (size_t i = ARRIVAL + 1; fits && i < p.ntimes; i++)
        p.times[i] = get_reference(&p, i) + (uint64_t)kap_get_i64(&r, "time");
    fits = fits && !r.bad && r.in.n == 0;
    if (fits) {
        p.ev->previous = previous;
        write_times(&p, p.times, format_time((int64_t)p.times[END], p.ev->arena), out);
    }
    free_row(&p);
    return fits;
}
