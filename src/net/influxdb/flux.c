/* Implements the parser of Flux responses (flux.h). A byte-wise state machine splits the input into CSV records. Each
 * record is an annotation (#datatype, #group, #default), the header with the column names, or a row that is added to
 * the block of the current table. */
#include "net/influxdb/flux.h"

#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/gotime.h"

#define LEADING_COLUMNS 3 /* Columns before the data: annotation, result and table number. */

/* --- CSV records (RFC 4180) --- */

/* Where the parser is within a field: at its start, in unquoted text, inside quotes, or after a quote that either ends
 * them or is doubled. */
enum csv_state { CSV_START, CSV_PLAIN, CSV_QUOTED, CSV_QUOTE };

struct field {
    size_t from, n; /* Offset and length in the text of the record. */
};

/* The CSV record that is being read. */
struct record {
    /* The contents of all fields, without quotes and commas. */
    struct kap_buf text;
    struct field *fields;
    size_t n, cap;
    enum csv_state state;
    /* Offset in `text` of the field that is being read. */
    size_t from;
};

/* --- Tables --- */

/* What a column becomes in the block: nothing, its name, the time, a tag or a field. */
enum column_kind { COLUMN_NONE, COLUMN_NAME, COLUMN_TIME, COLUMN_TAG, COLUMN_FIELD };
enum data_type { TYPE_STRING, TYPE_FLOAT, TYPE_INT, TYPE_UINT, TYPE_BOOL, TYPE_TIME };

struct column {
    enum column_kind kind;
    enum data_type type;
    bool is_in_group_key;
    const struct kap_sym *name;
    char *default_value; /* The value of #default, or NULL. */
};

struct kap_flux {
    kap_result_fn fn;
    void *ctx;
    struct record record;
    /* Number of the record that is being read, counted from 1. */
    size_t line;
    /* The columns of the current table, without the leading ones. */
    struct column *columns;
    size_t ncolumns, cap;
    /* Whether the next plain record has the column names, whether the next record has an error text, and whether the
     * annotations of a new header have begun. */
    bool expects_header, expects_error, is_in_header;
    /* The table number of `open_block`, as text. */
    struct kap_buf table_number;
    /* The table that is being read, or NULL. */
    struct kap_block *open_block;
    /* Scratch space for the fields of a row and for the tags of a table. */
    struct kap_field *row;
    struct kap_tag *tags;
};

struct kap_flux *kap_flux_new(kap_result_fn fn, void *ctx)
{
    struct kap_flux *f = KAP_NEW(struct kap_flux);
    f->fn = fn;
    f->ctx = ctx;
    f->line = 1;
    f->record.text.max = KAP_FLUX_RECORD_BYTES;
    return f;
}

static void clear_columns(struct kap_flux *f)
{
    for (size_t i = 0; i < f->ncolumns; i++)
        kap_free(f->columns[i].default_value);
    f->ncolumns = 0;
}

void kap_flux_free(struct kap_flux *f)
{
    if (!f)
        return;
    clear_columns(f);
    kap_block_free(f->open_block);
    kap_buf_done(&f->record.text);
    kap_buf_done(&f->table_number);
    kap_free(f->record.fields);
    kap_free(f->columns);
    kap_free(f->row);
    kap_free(f->tags);
    kap_free(f);
}

/* Returns field `i` of the current record, or "" if it has no such field. */
static struct kap_str field_at(const struct kap_flux *f, size_t i)
{
    const struct record *r = &f->record;
    return i < r->n ? kap_strn(kap_buf_str(&r->text).p + r->fields[i].from, r->fields[i].n) : KAP_STR("");
}

/* Passes the open table, if there is one, to the callback. */
static enum kap_status emit_table(struct kap_flux *f, struct kap_error *err)
{
    struct kap_block *b = KAP_STEAL(f->open_block);
    return b ? f->fn(f->ctx, b, err) : KAP_OK;
}

/* --- Annotations and header --- */

static enum kap_status read_type(struct kap_str s, enum data_type *ret, struct kap_error *err)
{
    static const struct {
        const char *name;
        enum data_type type;
    } types[] = {
        { "string", TYPE_STRING },   { "double", TYPE_FLOAT },        { "long", TYPE_INT },
        { "boolean", TYPE_BOOL },    { "unsignedLong", TYPE_UINT },   { "dateTime", TYPE_TIME },
        { "duration", TYPE_STRING }, { "base64Binary", TYPE_STRING },
    };
    const char *colon = s.n ? memchr(s.p, ':', s.n) : NULL;
    const struct kap_str name = colon ? kap_strn(s.p, (size_t)(colon - s.p)) : s;
    for (size_t i = 0; i < KAP_COUNT(types); i++) {
        if (kap_str_is(name, types[i].name)) {
            *ret = types[i].type;
            return KAP_OK;
        }
    }
    return kap_fail(err, KAP_EINVAL, "unknown data type \"%.*s\"", (int)KAP_MIN(s.n, 100), s.p);
}

/* Applies one annotation record to the columns. Annotations come in any order, and the first one of a header ends the
 * previous table and drops its columns. */
static enum kap_status read_annotation(struct kap_flux *f, struct kap_str kind, struct kap_error *err)
{
    const size_t n = f->record.n > LEADING_COLUMNS ? f->record.n - LEADING_COLUMNS : 0;
    if (!f->is_in_header) {
        KAP_TRY(emit_table(f, err));
        clear_columns(f);
        f->is_in_header = true;
    }
    if (n > KAP_FLUX_COLUMNS)
        return kap_fail(err, KAP_ELIMIT, "a table has more than %d columns", KAP_FLUX_COLUMNS);
    KAP_GROW(f->columns, f->cap, n);
    for (; f->ncolumns < n; f->ncolumns++)
        f->columns[f->ncolumns] = (struct column){ 0 };
    for (size_t i = 0; i < n; i++) {
        const struct kap_str value = field_at(f, LEADING_COLUMNS + i);
        struct column *c = &f->columns[i];
        if (kap_str_is(kind, "#datatype")) {
            KAP_TRY(read_type(value, &c->type, err));
        } else if (kap_str_is(kind, "#group")) {
            c->is_in_group_key = kap_str_is(value, "true");
        } else if (kap_str_is(kind, "#default") && value.n) {
            kap_free(c->default_value);
            c->default_value = kap_strndup(value.p, value.n);
        }
    }
    f->expects_header = true;
    return KAP_OK;
}

static enum column_kind classify_column(struct kap_str name, bool group)
{
    if (kap_str_is(name, "_measurement"))
        return COLUMN_NAME;
    if (kap_str_is(name, "_start") || kap_str_is(name, "_stop"))
        return COLUMN_NONE;
    if (kap_str_is(name, "_time") || kap_str_is(name, "time"))
        return COLUMN_TIME;
    return group ? COLUMN_TAG : COLUMN_FIELD;
}

/* Reads the record with the column names, which ends the header. */
static enum kap_status read_header(struct kap_flux *f, struct kap_error *err)
{
    if (f->record.n != f->ncolumns + LEADING_COLUMNS)
        return kap_fail(err, KAP_EINVAL, "%zu names for %zu columns", f->record.n, f->ncolumns + LEADING_COLUMNS);
    for (size_t i = 0; i < f->ncolumns; i++) {
        const struct kap_str name = field_at(f, LEADING_COLUMNS + i);
        f->columns[i].kind = classify_column(name, f->columns[i].is_in_group_key);
        f->columns[i].name = kap_sym(name);
    }
    f->row = kap_realloc(f->row, (f->ncolumns + 1) * sizeof *f->row);
    f->tags = kap_realloc(f->tags, (f->ncolumns + 1) * sizeof *f->tags);
    f->expects_header = f->is_in_header = false;
    return KAP_OK;
}

/* --- Rows --- */

/* Returns the text of a column in the current row, or the column's default if it is empty. */
static struct kap_str value_at(const struct kap_flux *f, size_t column)
{
    const struct kap_str s = field_at(f, LEADING_COLUMNS + column);
    const char *fallback = f->columns[column].default_value;
    return s.n == 0 && fallback ? kap_str(fallback) : s;
}

static enum kap_status read_value(const struct column *c, struct kap_str s, struct kap_value *ret,
                                  struct kap_error *err)
{
    int64_t i = 0;
    double d = 0;
    bool ok = true, capped;
    *ret = (struct kap_value){ .type = KAP_MISSING };
    if (s.n == 0 && c->type != TYPE_STRING)
        return KAP_OK;
    switch (c->type) {
    case TYPE_FLOAT:
        ok = kap_str_to_f64(s, &d);
        *ret = kap_value_f(d);
        break;
    case TYPE_INT:
        ok = kap_str_to_i64(s, &i);
        *ret = kap_value_i(i);
        break;
    case TYPE_UINT:
        ok = kap_number_unsigned(s, &i, &capped);
        *ret = kap_value_i(i);
        break;
    case TYPE_BOOL:
        ok = kap_str_is(s, "true") || kap_str_is(s, "false");
        *ret = kap_value_b(kap_str_is(s, "true"));
        break;
    case TYPE_STRING:
    case TYPE_TIME: *ret = kap_value_s(s); break;
    }
    return ok ? KAP_OK
              : kap_fail(err, KAP_EINVAL, "column %s: bad value \"%.*s\"", c->name->s, (int)KAP_MIN(s.n, 100), s.p);
}

/* Begins the block of a new table, with the name and the tags of the current row. */
static void open_table(struct kap_flux *f)
{
    const struct kap_sym *name = kap_sym(KAP_STR(""));
    size_t n = 0;
    for (size_t i = 0; i < f->ncolumns; i++) {
        const struct column *c = &f->columns[i];
        if (c->kind == COLUMN_NAME)
            name = kap_sym(value_at(f, i));
        else if (c->kind == COLUMN_TAG)
            f->tags[n++] = (struct kap_tag){ c->name, value_at(f, i) };
    }
    const struct kap_tags *tags = kap_tags_new(f->tags, n);
    f->open_block = kap_block_new(name, tags, false);
    kap_tags_unref(tags);
    kap_buf_reset(&f->table_number);
    kap_buf_add(&f->table_number, field_at(f, LEADING_COLUMNS - 1));
}

/* Adds the current record to its table as a point. A new table number ends the previous table. */
static enum kap_status read_row(struct kap_flux *f, struct kap_error *err)
{
    int64_t time_ns = 0;
    size_t n = 0;
    if (f->ncolumns == 0)
        return kap_fail(err, KAP_EINVAL, "a row without #datatype and #group above it");
    if (f->record.n != f->ncolumns + LEADING_COLUMNS)
        return kap_fail(err, KAP_EINVAL, "%zu values for %zu columns", f->record.n, f->ncolumns + LEADING_COLUMNS);
    if (f->open_block && !kap_str_eq(kap_buf_str(&f->table_number), field_at(f, LEADING_COLUMNS - 1)))
        KAP_TRY(emit_table(f, err));
    if (!f->open_block)
        open_table(f);
    bool has_time = false;
    for (size_t i = 0; i < f->ncolumns; i++) {
        const struct column *c = &f->columns[i];
        const struct kap_str s = value_at(f, i);
        if (c->kind == COLUMN_TIME && s.n) {
            KAP_TRY(kap_time_parse_rfc3339(s, &time_ns, err));
            has_time = true;
        } else if (c->kind == COLUMN_FIELD) {
            struct kap_value v;
            KAP_TRY(read_value(c, s, &v, err));
            if (v.type != KAP_MISSING)
                f->row[n++] = (struct kap_field){ c->name, v };
        }
    }
    if (n == 0)
        return KAP_OK;
    struct kap_block *b = f->open_block;
    if (has_time && (!b->has_time || time_ns > b->time_ns)) {
        b->time_ns = time_ns;
        b->has_time = true;
    }
    kap_block_add(b, time_ns, NULL, f->row, n);
    return KAP_OK;
}

/* Processes a complete record according to its kind. A record without the leading columns is an empty line or a
 * comment, and is ignored. */
static enum kap_status read_record(struct kap_flux *f, struct kap_error *err)
{
    const struct kap_str first = field_at(f, 0);
    if (f->record.n < LEADING_COLUMNS)
        return KAP_OK;
    if (f->expects_error)
        return kap_fail(err, KAP_EIO, "flux query error: %.*s", KAP_STR_ARG(field_at(f, 1)));
    if (first.n && first.p[0] == '#')
        return read_annotation(f, first, err);
    if (first.n)
        return KAP_OK;
    if (kap_str_is(field_at(f, 1), "error") && kap_str_is(field_at(f, 2), "reference")) {
        f->expects_error = true;
        return KAP_OK;
    }
    return f->expects_header ? read_header(f, err) : read_row(f, err);
}

/* --- Splitting the input into records --- */

static void end_field(struct record *r)
{
    KAP_GROW(r->fields, r->cap, r->n + 1);
    r->fields[r->n++] = (struct field){ r->from, r->text.n - r->from };
    r->from = r->text.n;
    r->state = CSV_START;
}

/* Adds the line number to the message of a syntax or limit error. Returns `st`. */
static enum kap_status add_line_to_error(enum kap_status st, const struct kap_flux *f, struct kap_error *err)
{
    if (st == KAP_EINVAL || st == KAP_ELIMIT)
        kap_wrap(err, "annotated CSV, line %zu", f->line);
    return st;
}

static enum kap_status end_record(struct kap_flux *f, struct kap_error *err)
{
    struct record *r = &f->record;
    const bool empty = r->n == 0 && r->text.n == 0 && r->state == CSV_START;
    if (!empty)
        end_field(r);
    const enum kap_status st = add_line_to_error(read_record(f, err), f, err);
    kap_buf_reset(&r->text);
    r->n = r->from = 0;
    r->state = CSV_START;
    f->line++;
    return st;
}

static enum kap_status parse_byte(struct kap_flux *f, char c, struct kap_error *err)
{
    struct record *r = &f->record;
    if (r->state == CSV_QUOTED) {
        if (c == '"')
            r->state = CSV_QUOTE;
        else
            kap_buf_addc(&r->text, c);
    } else if (c == '"' && r->state == CSV_START) {
        r->state = CSV_QUOTED;
    } else if (c == '"' && r->state == CSV_QUOTE) {
        kap_buf_addc(&r->text, c);
        r->state = CSV_QUOTED;
    } else if (c == ',') {
        end_field(r);
    } else if (c == '\n') {
        return end_record(f, err);
    } else if (c != '\r') {
        kap_buf_addc(&r->text, c);
        r->state = CSV_PLAIN;
    }
    if (r->text.failed || r->n > KAP_FLUX_COLUMNS + LEADING_COLUMNS)
        return add_line_to_error(kap_fail(err, KAP_ELIMIT, "a record is too long"), f, err);
    return KAP_OK;
}

enum kap_status kap_flux_feed(struct kap_flux *f, struct kap_str piece, struct kap_error *err)
{
    for (size_t i = 0; i < piece.n; i++)
        KAP_TRY(parse_byte(f, piece.p[i], err));
    return KAP_OK;
}

enum kap_status kap_flux_end(struct kap_flux *f, struct kap_error *err)
{
    if (f->record.state == CSV_QUOTED)
        return add_line_to_error(kap_fail(err, KAP_EINVAL, "unexpected end inside quotes"), f, err);
    if (f->record.n || f->record.text.n)
        KAP_TRY(end_record(f, err));
    if (f->expects_error)
        return add_line_to_error(kap_fail(err, KAP_EINVAL, "unexpected end: an error without its text"), f, err);
    return emit_table(f, err);
}
