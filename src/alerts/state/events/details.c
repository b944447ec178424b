/* Writes the default details of an alert event (details.h) without running the template engine. The output is the event
 * as JSON, which is then escaped for HTML, and optionally once more for a JSON string. For speed, these layers of
 * escaping are combined into tables, so the text is written in one pass. */
#include "alerts/state/events/details.h"

#include "base/containers/sort.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/text/escape.h"
#include "base/time/gotime.h"

#include <math.h>

/* The escapes of one output format: plain HTML, or HTML inside a JSON string. */
struct format {
    bool in_json;
    /* What a quotation mark of the event's JSON becomes. */
    struct kap_str quote;
    /* Escapes for the bytes inside and outside the strings of the event's JSON. */
    struct kap_escapes string, plain;
};

/* The classes of bytes, which index the replacements in `formats`. STOP bytes are left to add_rare_bytes(). */
enum { STOP = KAP_ESCAPE_STOP, QUOTE = 1, BACKSLASH, LINE, RETURN, TAB, LESS, GREATER, AND, APOSTROPHE, PLUS };
#define STOP8 STOP, STOP, STOP, STOP, STOP, STOP, STOP, STOP
#define STOP64 STOP8, STOP8, STOP8, STOP8, STOP8, STOP8, STOP8, STOP8
/* Maps each byte inside a string to its class. */
#define BYTE_CLASSES \
    { \
        STOP8, STOP, TAB, LINE, STOP, STOP, RETURN, STOP, STOP, STOP8, \
            STOP8, [0x80] = STOP64, STOP64, ['"'] = QUOTE, ['\\'] = BACKSLASH, ['<'] = LESS, ['>'] = GREATER, \
                   ['&'] = AND, ['\''] = APOSTROPHE, ['+'] = PLUS \
    }
#define TEXT(s) \
    { \
        s, sizeof(s) - 1 \
    }

/* The two output formats, indexed by `in_json`. */
static const struct format formats[] = {
    { false,
      KAP_STR("&#34;"),
      { BYTE_CLASSES,
        { { "", 1 },
          TEXT("\\&#34;"),
          TEXT("\\\\"),
          TEXT("\\n"),
          TEXT("\\r"),
          TEXT("\\t"),
          TEXT("\\u003c"),
          TEXT("\\u003e"),
          TEXT("\\u0026"),
          TEXT("&#39;"),
          TEXT("&#43;") } },
      { { ['+'] = 1 }, { { "", 1 }, TEXT("&#43;") } } },
    { true,
      KAP_STR("\\u0026#34;"),
      { BYTE_CLASSES,
        { { "", 1 },
          TEXT("\\\\\\u0026#34;"),
          TEXT("\\\\\\\\"),
          TEXT("\\\\n"),
          TEXT("\\\\r"),
          TEXT("\\\\t"),
          TEXT("\\\\u003c"),
          TEXT("\\\\u003e"),
          TEXT("\\\\u0026"),
          TEXT("\\u0026#39;"),
          TEXT("\\u0026#43;") } },
      { { ['+'] = 1 }, { { "", 1 }, TEXT("\\u0026#43;") } } },
};

/* Escapes and appends the control characters and non-ASCII bytes at the start of `s`, which may be invalid UTF-8.
 * Returns the number of bytes that it consumed. */
static size_t add_rare_bytes(struct kap_buf *out, const struct format *f, struct kap_str s)
{
    size_t n = 0;
    while (n < s.n && f->string.kind[(unsigned char)s.p[n]] == STOP)
        n++;
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    kap_json_escape(&json, kap_strn(s.p, n), true);
    for (size_t i = 1; i + 1 < json.n; i++) {
        if (f->in_json && json.p[i] == '\\')
            kap_buf_addc(out, '\\');
        kap_buf_addc(out, json.p[i]);
    }
    return n;
}

/* Appends the escaped contents of a string, without quotes. */
static void add_text(struct kap_buf *out, const struct format *f, struct kap_str s)
{
    enum { SHORT = 64 };
    char *to = s.n <= SHORT ? kap_buf_reserve(out, s.n) : NULL;
    if (to && kap_escape_copy(to, s, &f->string)) { /* The usual case is a short text that needs no escapes. */
        out->n += s.n;
        return;
    }
    while (s.n) {
        size_t n = kap_escape(out, s, &f->string);
        if (n < s.n)
            n += add_rare_bytes(out, f, kap_strn(s.p + n, s.n - n));
        s = kap_strn(s.p + n, s.n - n);
    }
}

static void add_string(struct kap_buf *out, const struct format *f, struct kap_str s)
{
    kap_buf_add(out, f->quote);
    add_text(out, f, s);
    kap_buf_add(out, f->quote);
}

/* Appends a number, and escapes the '+' of its exponent for HTML. */
static void add_float(struct kap_buf *out, const struct format *f, double v)
{
    KAP_AUTO_BUF struct kap_buf number = { 0 };
    const size_t before = out->n;
    kap_number_json(out, v);
    if (!memchr(out->p + before, '+', out->n - before))
        return;
    kap_buf_addn(&number, out->p + before, out->n - before);
    out->n = before;
    kap_escape(out, kap_buf_str(&number), &f->plain);
}

/* Appends the value of a field. Values that JSON cannot represent become null. */
static void add_value(struct kap_buf *out, const struct format *f, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT:
        if (!isfinite(v->f))
            break;
        add_float(out, f, v->f);
        return;
    case KAP_INT:
    case KAP_DURATION: kap_number_i64(out, v->i); return;
    case KAP_STRING: add_string(out, f, v->s); return;
    case KAP_BOOL: kap_buf_add(out, v->b ? KAP_STR("true") : KAP_STR("false")); return;
    case KAP_TIME:
        kap_buf_add(out, f->quote);
        kap_time_rfc3339nano(out, v->i);
        kap_buf_add(out, f->quote);
        return;
    case KAP_MISSING:
    case KAP_REGEX: break;
    }
    kap_buf_add(out, KAP_STR("null"));
}

static void add_tags(struct kap_buf *out, const struct format *f, const struct kap_tags *tags)
{
    for (uint32_t i = 0; i < tags->n; i++) {
        if (i)
            kap_buf_addc(out, ',');
        add_string(out, f, kap_sym_str(tags->v[i].key));
        kap_buf_addc(out, ':');
        add_string(out, f, tags->v[i].val);
    }
}

static int compare_field_keys(const void *a, const void *b)
{
    return kap_sym_cmp(((const struct kap_field *)a)->key, ((const struct kap_field *)b)->key);
}

/* Appends the fields sorted by key, as Go writes a map. */
static void add_fields(struct kap_buf *out, const struct format *f, const struct kap_field *fields, size_t n)
{
    struct kap_field few[16];
    KAP_AUTO_FREE struct kap_field *many = n > KAP_COUNT(few) ? KAP_ARRAY(struct kap_field, n) : NULL;
    struct kap_field *sorted = many ? many : few;
    if (n)
        memcpy(sorted, fields, n * sizeof *sorted);
    kap_sort(sorted, n, sizeof *sorted, compare_field_keys);
    for (size_t i = 0; i < n; i++) {
        if (i)
            kap_buf_addc(out, ',');
        add_string(out, f, kap_sym_str(sorted[i].key));
        kap_buf_addc(out, ':');
        add_value(out, f, &sorted[i].v);
    }
}

/* The constant pieces of text around the values. Each is named after the value that follows it. */
enum { NAME, TASK, GROUP, TAGS, HOST, CLUSTER, SERVER, ID, FIELDS, LEVEL, TIME, DURATION, MESSAGE, END, PIECES };

/* Builds the pieces for one format, with `Q` as the escaped quotation mark. */
#define PIECES_WITH(Q, NEWLINE) \
    { \
        [NAME] = KAP_STR("{" Q "Name" Q ":" Q), [TASK] = KAP_STR(Q "," Q "TaskName" Q ":" Q), \
        [GROUP] = KAP_STR(Q "," Q "Group" Q ":" Q), [TAGS] = KAP_STR(Q "," Q "Tags" Q ":{"), \
        [HOST] = KAP_STR("}," Q "ServerInfo" Q ":{" Q "Hostname" Q ":" Q), \
        [CLUSTER] = KAP_STR(Q "," Q "ClusterID" Q ":" Q), [SERVER] = KAP_STR(Q "," Q "ServerID" Q ":" Q), \
        [ID] = KAP_STR(Q "}," Q "ID" Q ":" Q), [FIELDS] = KAP_STR(Q "," Q "Fields" Q ":{"), \
        [LEVEL] = KAP_STR("}," Q "Level" Q ":" Q), [TIME] = KAP_STR(Q "," Q "Time" Q ":" Q), \
        [DURATION] = KAP_STR(Q "," Q "Duration" Q ":"), [MESSAGE] = KAP_STR("," Q "Message" Q ":" Q), \
        [END] = KAP_STR(Q "}" NEWLINE), \
    }
static const struct kap_str pieces[][PIECES] = { PIECES_WITH("&#34;", "\n"), PIECES_WITH("\\u0026#34;", "\\n") };

/* Writes the details in one format. It is inlined for each format, so that the pieces are compile-time constants. */
static inline __attribute__((always_inline)) void write_details(const struct kap_event *ev, const struct format *f,
                                                                const struct kap_str *piece, struct kap_buf *out)
{
    kap_buf_reserve(out, 1500); /* This is enough for most events. */
    kap_buf_add(out, piece[NAME]);
    add_text(out, f, ev->name);
    kap_buf_add(out, piece[TASK]);
    add_text(out, f, ev->task);
    kap_buf_add(out, piece[GROUP]);
    add_text(out, f, ev->group);
    kap_buf_add(out, piece[TAGS]);
    add_tags(out, f, ev->tags);
    kap_buf_add(out, piece[HOST]);
    add_text(out, f, ev->hostname);
    kap_buf_add(out, piece[CLUSTER]);
    add_text(out, f, ev->cluster_id);
    kap_buf_add(out, piece[SERVER]);
    add_text(out, f, ev->server_id);
    kap_buf_add(out, piece[ID]);
    add_text(out, f, ev->id);
    kap_buf_add(out, piece[FIELDS]);
    add_fields(out, f, ev->fields, ev->nfields);
    kap_buf_add(out, piece[LEVEL]);
    kap_buf_adds(out, kap_level_name(ev->level));
    kap_buf_add(out, piece[TIME]);
    kap_time_rfc3339nano(out, ev->time_ns);
    kap_buf_add(out, piece[DURATION]);
    kap_number_i64(out, ev->duration_ns);
    kap_buf_add(out, piece[MESSAGE]);
    add_text(out, f, ev->message);
    kap_buf_add(out, piece[END]);
}

void kap_details_write(const struct kap_event *ev, bool in_json, struct kap_buf *out)
{
    if (in_json)
        write_details(ev, &formats[1], pieces[1], out);
    else
        write_details(ev, &formats[0], pieces[0], out);
}
