#include "inputs/backfill/pack.h"

#include "base/mem.h"

#include <math.h>

#define DECIMALS_MAX 9
#define EXACT INT64_C(9007199254740992) /* up to there doubles hold each integer */
enum { CODE_MISSING, CODE_NEW, CODE_MORE };
enum { NO_DECIMAL = 255 };

static const double power[DECIMALS_MAX + 1] = { 1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9 };

static uint64_t zigzag(uint64_t difference)
{
    return difference << 1 ^ (difference >> 63 ? UINT64_MAX : 0);
}

static uint64_t unzigzag(uint64_t u)
{
    return u >> 1 ^ (u & 1 ? UINT64_MAX : 0);
}

/* --- writing --- */

static void put(struct kap_buf *b, uint64_t u)
{
    char *to = kap_buf_reserve(b, 10), *p = to;
    for (; u >= 0x80; u >>= 7)
        *p++ = (char)(0x80 | (u & 0x7f));
    *p++ = (char)u;
    b->n += (size_t)(p - to);
}

static void put_raw(struct kap_buf *b, const void *p)
{
    kap_buf_addn(b, p, 8);
}

static bool has_type(const struct kap_pack_column *c, const struct kap_field *f)
{
    return f->key == c->key && f->v.type == c->type;
}

static size_t skip_missing(const struct kap_field *fields, size_t n, size_t k)
{
    while (k < n && fields[k].v.type == KAP_MISSING)
        k++;
    return k;
}

/* Whether the fields are some of the shape, in its order. */
static bool fits(const struct kap_pack_state *s, const struct kap_field *fields, size_t n)
{
    size_t k = skip_missing(fields, n, 0);
    for (size_t i = 0; i < s->n && k < n; i++)
        if (has_type(&s->columns[i], &fields[k]))
            k = skip_missing(fields, n, k + 1);
    return k == n;
}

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
    put(&p->bytes, 0);
    put(&p->bytes, s->n);
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_str name = kap_sym_str(s->columns[i].key);
        put(&p->bytes, name.n);
        kap_buf_add(&p->bytes, name);
        kap_buf_addc(&p->bytes, (char)s->columns[i].type);
    }
    put_raw(&p->bytes, &time_ns);
    s->time_ns = time_ns;
    s->step_ns = 0;
}

static void put_number(struct kap_buf *b, struct kap_pack_column *c, int64_t i)
{
    const uint64_t u = zigzag((uint64_t)i - (uint64_t)c->last);
    c->last = i;
    if (u <= UINT64_MAX - CODE_MORE) {
        put(b, u + CODE_MORE);
        return;
    }
    put(b, CODE_NEW);
    put_raw(b, &i);
}

static bool is_decimal(double f, uint8_t decimals, int64_t *ret)
{
    const double scaled = f * power[decimals];
    if (!(fabs(scaled) < (double)EXACT) || (f == 0 && signbit(f)))
        return false;
    *ret = llrint(scaled);
    return (double)*ret / power[decimals] == f;
}

static void put_float(struct kap_buf *b, struct kap_pack_column *c, double f)
{
    int64_t i;
    if (is_decimal(f, c->decimals, &i)) {
        put_number(b, c, i);
        return;
    }
    put(b, CODE_NEW);
    for (uint8_t d = c->decimals + 1; d <= DECIMALS_MAX; d++) {
        if (!is_decimal(f, d, &i))
            continue;
        kap_buf_addc(b, (char)d);
        put(b, zigzag((uint64_t)i));
        c->decimals = d;
        c->last = i;
        return;
    }
    kap_buf_addc(b, (char)NO_DECIMAL);
    put_raw(b, &f);
}

static void put_text(struct kap_buf *b, struct kap_pack_column *c, struct kap_str s)
{
    if (c->text_at && kap_str_eq(s, kap_strn(b->p + c->text_at, c->text_n))) {
        put(b, CODE_MORE);
        return;
    }
    put(b, CODE_NEW);
    put(b, s.n);
    c->text_at = b->n;
    c->text_n = s.n;
    kap_buf_add(b, s);
}

static void put_value(struct kap_buf *b, struct kap_pack_column *c, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT: put_float(b, c, v->f); break;
    case KAP_STRING: put_text(b, c, v->s); break;
    case KAP_BOOL: put(b, CODE_MORE + v->b); break;
    default: put_number(b, c, v->i); break;
    }
}

void kap_pack_add(struct kap_pack *p, int64_t time_ns, const struct kap_field *fields, size_t n)
{
    struct kap_pack_state *s = &p->last;
    size_t k = skip_missing(fields, n, 0);
    if (k == n)
        return;
    uint64_t late = zigzag((uint64_t)time_ns - (uint64_t)s->time_ns - (uint64_t)s->step_ns);
    if (late == UINT64_MAX || s->n == 0 || !fits(s, fields, n)) {
        put_shape(p, time_ns, fields, n);
        late = 0;
    }
    put(&p->bytes, late + 1);
    for (size_t i = 0; i < s->n; i++) {
        if (k < n && has_type(&s->columns[i], &fields[k])) {
            put_value(&p->bytes, &s->columns[i], &fields[k].v);
            k = skip_missing(fields, n, k + 1);
        } else {
            put(&p->bytes, CODE_MISSING);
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

/* --- reading: after damage all is zero --- */

static const char *take(struct kap_pack_reader *r, uint64_t n)
{
    r->damaged |= n > r->bytes.n - r->at;
    if (r->damaged)
        return NULL;
    const char *p = r->bytes.p + r->at;
    r->at += n;
    return p;
}

static uint64_t get(struct kap_pack_reader *r)
{
    uint64_t u = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const char *p = take(r, 1);
        if (!p)
            return 0;
        u |= (uint64_t)(*p & 0x7f) << shift;
        if (!(*p & 0x80))
            return u;
    }
    r->damaged = true;
    return 0;
}

static int64_t get_raw(struct kap_pack_reader *r)
{
    int64_t i = 0;
    const char *p = take(r, 8);
    if (p)
        memcpy(&i, p, 8);
    return i;
}

static void get_shape(struct kap_pack_reader *r)
{
    struct kap_pack_state *s = &r->last;
    const uint64_t n = get(r);
    s->n = 0;
    r->damaged |= n == 0 || n > r->bytes.n;
    while (!r->damaged && s->n < n) {
        const uint64_t length = get(r);
        const char *name = take(r, length), *type = take(r, 1);
        if (!type || *type < KAP_FLOAT || *type > KAP_BOOL) {
            r->damaged = true;
            return;
        }
        KAP_GROW(s->columns, s->cap, s->n + 1);
        s->columns[s->n++] = (struct kap_pack_column){ .key = kap_sym(kap_strn(name, length)),
                                                       .type = (enum kap_type) * type };
    }
    s->time_ns = get_raw(r);
    s->step_ns = 0;
    KAP_GROW(r->fields, r->cap, s->n);
}

static struct kap_value get_float(struct kap_pack_reader *r, struct kap_pack_column *c, uint64_t code)
{
    if (code == CODE_NEW) {
        const char *decimals = take(r, 1);
        if (decimals && (unsigned char)*decimals == NO_DECIMAL)
            return (struct kap_value){ .type = KAP_FLOAT, .i = get_raw(r) };
        r->damaged |= !decimals || (unsigned char)*decimals > DECIMALS_MAX;
        c->decimals = r->damaged ? 0 : (uint8_t)*decimals;
        c->last = (int64_t)unzigzag(get(r));
    } else {
        c->last = (int64_t)((uint64_t)c->last + unzigzag(code - CODE_MORE));
    }
    return kap_value_f((double)c->last / power[c->decimals]);
}

static struct kap_value get_int(struct kap_pack_reader *r, struct kap_pack_column *c, uint64_t code)
{
    c->last = code == CODE_NEW ? get_raw(r) : (int64_t)((uint64_t)c->last + unzigzag(code - CODE_MORE));
    return kap_value_i(c->last);
}

static struct kap_value get_text(struct kap_pack_reader *r, struct kap_pack_column *c, uint64_t code)
{
    if (code == CODE_NEW) {
        c->text_n = get(r);
        c->text_at = r->at;
        if (!take(r, c->text_n))
            c->text_n = c->text_at = 0;
    }
    return kap_value_s(kap_strn(r->bytes.p + c->text_at, c->text_n));
}

static struct kap_value get_value(struct kap_pack_reader *r, struct kap_pack_column *c, uint64_t code)
{
    switch (c->type) {
    case KAP_FLOAT: return get_float(r, c, code);
    case KAP_STRING: return get_text(r, c, code);
    case KAP_BOOL: return kap_value_b(code != CODE_MORE);
    default: return get_int(r, c, code);
    }
}

bool kap_pack_next(struct kap_pack_reader *r, struct kap_point *ret)
{
    struct kap_pack_state *s = &r->last;
    if (r->at >= r->bytes.n || r->damaged)
        return false;
    uint64_t late = get(r);
    if (late == 0) {
        get_shape(r);
        late = get(r);
    }
    r->damaged |= late == 0 || s->n == 0;
    uint32_t n = 0;
    for (size_t i = 0; i < s->n && !r->damaged; i++) {
        const uint64_t code = get(r);
        if (code != CODE_MISSING)
            r->fields[n++] = (struct kap_field){ s->columns[i].key, get_value(r, &s->columns[i], code) };
    }
    const uint64_t time = (uint64_t)s->time_ns + (uint64_t)s->step_ns + unzigzag(late - 1);
    s->step_ns = (int64_t)(time - (uint64_t)s->time_ns);
    s->time_ns = (int64_t)time;
    ret->time_ns = s->time_ns;
    ret->fields = r->fields;
    ret->nfields = n;
    return !r->damaged;
}

void kap_pack_reader_done(struct kap_pack_reader *r)
{
    kap_free(r->last.columns);
    kap_free(r->fields);
    *r = (struct kap_pack_reader){ 0 };
}
