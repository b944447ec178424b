/* Encodes and decodes the points of one series compactly, each relative to the previous one. pack.h describes the
 * format. */
#include "inputs/backfill/pack.h"

#include "base/memory/mem.h"

#include <math.h>

#define DECIMALS_MAX 9
#define MAX_EXACT_INT INT64_C(9007199254740992) /* 2^53: up to here a double represents every integer exactly. */
/* The code that begins each value: the field is missing, a complete value follows, or, from CODE_MORE on, the code
 * itself holds the value. */
enum { CODE_MISSING, CODE_NEW, CODE_MORE };

/* Stands in place of the number of decimals if a float follows as its raw 8 bytes. */
enum { NO_DECIMAL = 255 };

static const double powers_of_ten[DECIMALS_MAX + 1] = { 1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9 };

/* --- Writing --- */

static bool matches_column(const struct kap_pack_column *c, const struct kap_field *f)
{
    return f->key == c->key && f->v.type == c->type;
}

/* Returns the index of the first field from `k` on that has a value, or `n`. */
static size_t skip_missing(const struct kap_field *fields, size_t n, size_t k)
{
    while (k < n && fields[k].v.type == KAP_MISSING)
        k++;
    return k;
}

/* Returns whether the fields can be written with the current shape: all must occur in it, in the same order. */
static bool fits_shape(const struct kap_pack_state *s, const struct kap_field *fields, size_t n)
{
    size_t k = skip_missing(fields, n, 0);
    for (size_t i = 0; i < s->n && k < n; i++)
        if (matches_column(&s->columns[i], &fields[k]))
            k = skip_missing(fields, n, k + 1);
    return k == n;
}

/* Begins a new shape with the fields of this point, which resets all previous values. */
static void put_shape(struct kap_pack *p, int64_t time_ns, const struct kap_field *fields, size_t n)
{
    struct kap_pack_state *s = &p->last;
    s->n = 0;
    for (size_t i = 0; i < n; i++) {
        if (fields[i].v.type == KAP_MISSING)
            continue;
        KAP_GROW(s->columns, s->cap, s->n + 1);
        s->columns[s->n++] = (struct kap_pack_column){ .key = fields[i].key, .type = fields[i].v.type };
    }
    kap_add_u64(&p->bytes, 0);
    kap_add_u64(&p->bytes, s->n);
    for (size_t i = 0; i < s->n; i++) {
        kap_add_str(&p->bytes, kap_sym_str(s->columns[i].key));
        kap_buf_addc(&p->bytes, (char)s->columns[i].type);
    }
    kap_add_le64(&p->bytes, (uint64_t)time_ns);
    s->time_ns = time_ns;
    s->step_ns = 0;
}

/* Appends an integer as the difference from the previous one, or in full if that does not fit into a code. */
static void put_number(struct kap_buf *b, struct kap_pack_column *c, int64_t i)
{
    const uint64_t u = kap_zigzag((uint64_t)i - (uint64_t)c->last);
    c->last = i;
    if (u <= UINT64_MAX - CODE_MORE) {
        kap_add_u64(b, u + CODE_MORE);
        return;
    }
    kap_add_u64(b, CODE_NEW);
    kap_add_le64(b, (uint64_t)i);
}

/* Returns whether `f` can be restored exactly from an integer with this many decimals, and sets *ret to that
 * integer. */
static bool is_decimal(double f, uint8_t decimals, int64_t *ret)
{
    const double scaled = f * powers_of_ten[decimals];
    if (!(fabs(scaled) < (double)MAX_EXACT_INT) || (f == 0 && signbit(f)))
        return false;
    *ret = llrint(scaled);
    return (double)*ret / powers_of_ten[decimals] == f;
}

/* Appends a float as a difference if the column's decimals suffice. Otherwise it uses more decimals from here on, or
 * writes the raw bytes. */
static void put_float(struct kap_buf *b, struct kap_pack_column *c, double f)
{
    int64_t i;
    if (is_decimal(f, c->decimals, &i)) {
        put_number(b, c, i);
        return;
    }
    kap_add_u64(b, CODE_NEW);
    for (uint8_t d = c->decimals + 1; d <= DECIMALS_MAX; d++) {
        if (!is_decimal(f, d, &i))
            continue;
        kap_buf_addc(b, (char)d);
        kap_add_i64(b, i);
        c->decimals = d;
        c->last = i;
        return;
    }
    kap_buf_addc(b, (char)NO_DECIMAL);
    kap_buf_addn(b, &f, sizeof f);
}

static void put_text(struct kap_buf *b, struct kap_pack_column *c, struct kap_str s)
{
    if (c->text_at && kap_str_eq(s, kap_strn(kap_buf_str(b).p + c->text_at, c->text_n))) {
        kap_add_u64(b, CODE_MORE);
        return;
    }
    kap_add_u64(b, CODE_NEW);
    kap_add_u64(b, s.n);
    c->text_at = b->n;
    c->text_n = s.n;
    kap_buf_add(b, s);
}

static void put_value(struct kap_buf *b, struct kap_pack_column *c, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT: put_float(b, c, v->f); break;
    case KAP_STRING: put_text(b, c, v->s); break;
    case KAP_BOOL: kap_add_u64(b, CODE_MORE + v->b); break;
    default: put_number(b, c, v->i); break;
    }
}

void kap_pack_add(struct kap_pack *p, int64_t time_ns, const struct kap_field *fields, size_t n)
{
    struct kap_pack_state *s = &p->last;
    size_t k = skip_missing(fields, n, 0);
    if (k == n)
        return;
    uint64_t deviation = kap_zigzag((uint64_t)time_ns - (uint64_t)s->time_ns - (uint64_t)s->step_ns);
    if (deviation == UINT64_MAX || s->n == 0 || !fits_shape(s, fields, n)) {
        put_shape(p, time_ns, fields, n);
        deviation = 0;
    }
    kap_add_u64(&p->bytes, deviation + 1);
    for (size_t i = 0; i < s->n; i++) {
        if (k < n && matches_column(&s->columns[i], &fields[k])) {
            put_value(&p->bytes, &s->columns[i], &fields[k].v);
            k = skip_missing(fields, n, k + 1);
        } else {
            kap_add_u64(&p->bytes, CODE_MISSING);
        }
    }
    s->step_ns = (int64_t)((uint64_t)time_ns - (uint64_t)s->time_ns);
    s->time_ns = time_ns;
    p->points++;
}

void kap_pack_done(struct kap_pack *p)
{
    kap_buf_done(&p->bytes);
    kap_free(p->last.columns);
    *p = (struct kap_pack){ 0 };
}

/* --- Reading. After damaged input, all further reads return zero --- */

static void get_shape(struct kap_pack_reader *r)
{
    struct kap_pack_state *s = &r->last;
    const size_t n = kap_get_count(&r->bytes, "fields");
    for (s->n = 0; s->n < n;) {
        const struct kap_str name = kap_get_bytes(&r->bytes, "name");
        const uint8_t type = kap_get_byte(&r->bytes, "type");
        if (type < KAP_FLOAT || type > KAP_BOOL) {
            kap_reader_fail(&r->bytes, "type");
            return;
        }
        KAP_GROW(s->columns, s->cap, s->n + 1);
        s->columns[s->n++] = (struct kap_pack_column){ .key = kap_sym(name), .type = (enum kap_type)type, .text = "" };
    }
    s->time_ns = (int64_t)kap_get_le64(&r->bytes, "time");
    s->step_ns = 0;
    KAP_GROW(r->fields, r->cap, s->n);
}

static struct kap_value get_float(struct kap_reader *in, struct kap_pack_column *c, uint64_t code)
{
    if (code == CODE_NEW) {
        const uint8_t decimals = kap_get_byte(in, "decimals");
        if (decimals == NO_DECIMAL)
            return kap_value_f(kap_get_f64(in, "value"));
        if (decimals > DECIMALS_MAX)
            kap_reader_fail(in, "decimals");
        c->decimals = in->bad ? 0 : decimals;
        c->last = kap_get_i64(in, "value");
    } else {
        c->last = (int64_t)((uint64_t)c->last + kap_unzigzag(code - CODE_MORE));
    }
    return kap_value_f((double)c->last / powers_of_ten[c->decimals]);
}

static struct kap_value get_int(struct kap_reader *in, struct kap_pack_column *c, uint64_t code)
{
    c->last = code == CODE_NEW ? (int64_t)kap_get_le64(in, "value")
                               : (int64_t)((uint64_t)c->last + kap_unzigzag(code - CODE_MORE));
    return kap_value_i(c->last);
}

static struct kap_value get_text(struct kap_reader *in, struct kap_pack_column *c, uint64_t code)
{
    if (code == CODE_NEW) {
        const struct kap_str s = kap_get_bytes(in, "text");
        c->text = s.p;
        c->text_n = s.n;
    }
    return kap_value_s(kap_strn(c->text, c->text_n));
}

static struct kap_value get_value(struct kap_reader *in, struct kap_pack_column *c, uint64_t code)
{
    switch (c->type) {
    case KAP_FLOAT: return get_float(in, c, code);
    case KAP_STRING: return get_text(in, c, code);
    case KAP_BOOL: return kap_value_b(code != CODE_MORE);
    default: return get_int(in, c, code);
    }
}

bool kap_pack_next(struct kap_pack_reader *r, struct kap_point *ret)
{
    struct kap_pack_state *s = &r->last;
    struct kap_reader *in = &r->bytes;
    if (in->in.n == 0)
        return false;
    uint64_t step_code = kap_get_u64(in, "step");
    if (step_code == 0) {
        get_shape(r);
        step_code = kap_get_u64(in, "step");
    }
    if (step_code == 0 || s->n == 0)
        kap_reader_fail(in, "step");
    uint32_t n = 0;
    for (size_t i = 0; i < s->n && !in->bad; i++) {
        const uint64_t code = kap_get_u64(in, "value");
        if (code != CODE_MISSING)
            r->fields[n++] = (struct kap_field){ s->columns[i].key, get_value(in, &s->columns[i], code) };
    }
    const uint64_t time = (uint64_t)s->time_ns + (uint64_t)s->step_ns + kap_unzigzag(step_code - 1);
    s->step_ns = (int64_t)(time - (uint64_t)s->time_ns);
    s->time_ns = (int64_t)time;
    ret->time_ns = s->time_ns;
    ret->fields = r->fields;
    ret->nfields = n;
    return !in->bad;
}

void kap_pack_reader_done(struct kap_pack_reader *r)
{
    kap_free(r->last.columns);
    kap_free(r->fields);
    *r = (struct kap_pack_reader){ 0 };
}
