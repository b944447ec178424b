#include "server/import/gob.h"

#include "base/mem.h"

#include <jansson.h>
#include <string.h>

enum { MAX_DEPTH = 64, MAX_TYPES = 1024, MAX_FIELDS = 4096 };

/* Types that a stream need not define. */
enum { BOOL = 1, INT, UINT, FLOAT, BYTES, STRING, COMPLEX, INTERFACE, WIRE_TYPE = 16, FIRST_USER_TYPE = 64 };

struct field {
    struct kap_str name;
    int64_t type;
};

struct type {
    int64_t id;
    enum { ARRAY, SLICE, STRUCT, MAP, OPAQUE } kind;
    struct kap_str name;
    int64_t element, key;
    struct field *fields;
    size_t nfields;
};

struct reader {
    const char *p, *end;
    struct type *types;
    size_t ntypes, cap;
    int depth;
    struct kap_error *err;
};

static enum kap_status fail_damaged(struct reader *r, const char *what)
{
    return kap_fail(r->err, KAP_EINVAL, "is damaged: %s", what);
}

/* --- numbers and texts --- */

static enum kap_status read_uint(struct reader *r, uint64_t *ret)
{
    if (r->p == r->end)
        return fail_damaged(r, "it ends too early");
    const unsigned char first = (unsigned char)*r->p++;
    *ret = first;
    if (first < 0x80)
        return KAP_OK;
    const size_t n = 256 - (size_t)first;
    if (n > 8 || n > (size_t)(r->end - r->p))
        return fail_damaged(r, "a number");
    *ret = 0;
    for (size_t i = 0; i < n; i++)
        *ret = *ret << 8 | (unsigned char)*r->p++;
    return KAP_OK;
}

static enum kap_status read_int(struct reader *r, int64_t *ret)
{
    uint64_t u = 0;
    KAP_TRY(read_uint(r, &u));
    *ret = (int64_t)(u & 1 ? ~(u >> 1) : u >> 1);
    return KAP_OK;
}

/* How many bytes, or elements of at least one byte each, follow. */
static enum kap_status read_length(struct reader *r, size_t *ret)
{
    *ret = 0;
    uint64_t n = 0;
    KAP_TRY(read_uint(r, &n));
    if (n > (uint64_t)(r->end - r->p))
        return fail_damaged(r, "a length");
    *ret = (size_t)n;
    return KAP_OK;
}

static enum kap_status read_text(struct reader *r, struct kap_str *ret)
{
    size_t n = 0;
    KAP_TRY(read_length(r, &n));
    *ret = kap_strn(r->p, n);
    r->p += n;
    return KAP_OK;
}

/* --- what a stream says of its types --- */

/* The next field of a struct that is being read; *number 0: it ends. */
static enum kap_status read_field_number(struct reader *r, uint64_t *number)
{
    uint64_t delta = 0;
    KAP_TRY(read_uint(r, &delta));
    if (delta > MAX_FIELDS || *number + delta > MAX_FIELDS)
        return fail_damaged(r, "a field that does not exist");
    *number = delta ? *number + delta : 0;
    return KAP_OK;
}

/* Name and number of a type. */
static enum kap_status read_common_type(struct reader *r, struct type *t)
{
    int64_t id;
    for (uint64_t field = 0;;) {
        KAP_TRY(read_field_number(r, &field));
        if (field == 0)
            return KAP_OK;
        if (field == 1)
            KAP_TRY(read_text(r, &t->name));
        else if (field == 2)
            KAP_TRY(read_int(r, &id));
        else
            return fail_damaged(r, "a type");
    }
}

static enum kap_status read_fields(struct reader *r, struct type *t)
{
    size_t n = 0;
    KAP_TRY(read_length(r, &n));
    if (n > MAX_FIELDS || t->fields)
        return fail_damaged(r, "a struct has too many fields");
    t->fields = KAP_ARRAY(struct field, n + 1);
    for (; t->nfields < n; t->nfields++) {
        struct field *f = &t->fields[t->nfields];
        *f = (struct field){ .name = KAP_STR("") };
        for (uint64_t field = 0;;) {
            KAP_TRY(read_field_number(r, &field));
            if (field == 0)
                break;
            if (field == 1)
                KAP_TRY(read_text(r, &f->name));
            else if (field == 2)
                KAP_TRY(read_int(r, &f->type));
            else
                return fail_damaged(r, "a field of a type");
        }
    }
    return KAP_OK;
}

/* The description of one kind of type, of which `kind` is what the stream says. */
static enum kap_status read_type_details(struct reader *r, struct type *t)
{
    int64_t ignored;
    for (uint64_t field = 0;;) {
        KAP_TRY(read_field_number(r, &field));
        if (field == 0)
            return KAP_OK;
        if (field == 1)
            KAP_TRY(read_common_type(r, t));
        else if (field == 2 && t->kind == STRUCT)
            KAP_TRY(read_fields(r, t));
        else if (field == 2 && t->kind != OPAQUE)
            KAP_TRY(read_int(r, t->kind == MAP ? &t->key : &t->element));
        else if (field == 3 && (t->kind == MAP || t->kind == ARRAY))
            KAP_TRY(read_int(r, t->kind == MAP ? &t->element : &ignored));
        else
            return fail_damaged(r, "a type");
    }
}

static enum kap_status read_type(struct reader *r, int64_t id)
{
    if (r->ntypes == MAX_TYPES)
        return fail_damaged(r, "too many types");
    KAP_GROW(r->types, r->cap, r->ntypes + 1);
    struct type *t = &r->types[r->ntypes++];
    *t = (struct type){ .id = id, .name = KAP_STR("") };
    for (uint64_t field = 0;;) {
        KAP_TRY(read_field_number(r, &field));
        if (field == 0)
            return KAP_OK;
        if (field > 7)
            return fail_damaged(r, "a type");
        t->kind = field > OPAQUE ? OPAQUE : (int)field - 1;
        KAP_TRY(read_type_details(r, t));
    }
}

static const struct type *find_type(const struct reader *r, int64_t id)
{
    for (size_t i = 0; i < r->ntypes; i++)
        if (r->types[i].id == id)
            return &r->types[i];
    return NULL;
}

/* Definitions of types, up to the type of a value. In an interface each of them is a message of its own, with its length in
 * front of what follows it; else each is, with the length in front of itself. */
static enum kap_status read_type_id(struct reader *r, bool is_interface, int64_t *ret)
{
    uint64_t length;
    for (;;) {
        if (!is_interface)
            KAP_TRY(read_uint(r, &length));
        KAP_TRY(read_int(r, ret));
        if (*ret >= 0)
            return KAP_OK;
        if (*ret == INT64_MIN)
            return fail_damaged(r, "the number of a type");
        KAP_TRY(read_type(r, -*ret));
        if (is_interface)
            KAP_TRY(read_uint(r, &length));
    }
}

/* --- values --- */

static enum kap_status read_value(struct reader *r, int64_t type, json_t **ret);

/* The layout of time.Time.MarshalBinary: version, seconds since year 1, nanoseconds, minutes of the zone; big-endian. */
static json_t *decode_time(struct kap_str s)
{
    const int64_t year_1 = INT64_C(-62135596800);
    uint64_t seconds = 0, ns = 0;
    if (s.n < 15 || (s.p[0] != 1 && s.p[0] != 2))
        return json_null();
    for (int i = 1; i < 9; i++)
        seconds = seconds << 8 | (unsigned char)s.p[i];
    for (int i = 9; i < 13; i++)
        ns = ns << 8 | (unsigned char)s.p[i];
    int64_t unix_s, total;
    if (__builtin_add_overflow((int64_t)seconds, year_1, &unix_s) ||
        __builtin_mul_overflow(unix_s, INT64_C(1000000000), &total) ||
        __builtin_add_overflow(total, (int64_t)ns, &total))
        return json_null();
    return json_integer(total);
}

static json_t *make_json_string(struct kap_str s)
{
    return json_stringn_nocheck(s.n ? s.p : "", s.n);
}

static enum kap_status read_basic(struct reader *r, int64_t type, json_t **ret)
{
    struct kap_str s;
    uint64_t u = 0, bits = 0;
    int64_t i;
    double f;
    switch (type) {
    case INT:
        KAP_TRY(read_int(r, &i));
        *ret = json_integer(i);
        return KAP_OK;
    case BYTES:
    case STRING:
        KAP_TRY(read_text(r, &s));
        *ret = make_json_string(s);
        return KAP_OK;
    case BOOL:
    case UINT:
        KAP_TRY(read_uint(r, &u));
        *ret = type == BOOL ? json_boolean(u != 0) : json_integer((int64_t)u);
        return KAP_OK;
    case FLOAT:
        KAP_TRY(read_uint(r, &u));
        for (int k = 0; k < 8; k++, u >>= 8)
            bits = bits << 8 | (u & 0xff);
        memcpy(&f, &bits, sizeof f);
        *ret = json_real(f);
        if (!*ret) /* neither infinity nor "not a number" is JSON */
            *ret = json_null();
        return KAP_OK;
    default: return fail_damaged(r, "a value of an unknown type");
    }
}

static enum kap_status read_interface(struct reader *r, json_t **ret)
{
    struct kap_str name;
    int64_t type;
    uint64_t length, zero = 0;
    KAP_TRY(read_text(r, &name));
    *ret = NULL;
    if (name.n == 0) {
        *ret = json_null();
        return KAP_OK;
    }
    KAP_TRY(read_type_id(r, true, &type));
    KAP_TRY(read_uint(r, &length));
    const struct type *t = find_type(r, type);
    if (!t || t->kind != STRUCT)
        KAP_TRY(read_uint(r, &zero));
    return zero ? fail_damaged(r, "a value") : read_value(r, type, ret);
}

static enum kap_status read_struct(struct reader *r, const struct type *t, json_t *into)
{
    const size_t n = t->nfields;
    const struct field *fields = t->fields; /* further types may move `t`, not these */
    for (uint64_t field = 0;;) {
        json_t *v = NULL;
        KAP_TRY(read_field_number(r, &field));
        if (field == 0)
            return KAP_OK;
        if (field > n)
            return fail_damaged(r, "a field that does not exist");
        const enum kap_status st = read_value(r, fields[field - 1].type, &v);
        if (st != KAP_OK) {
            json_decref(v);
            return st;
        }
        json_object_setn_new_nocheck(into, fields[field - 1].name.p, fields[field - 1].name.n, v);
    }
}

/* Keys of maps are texts or numbers. */
static void put_map_entry(json_t *into, const json_t *key, json_t *v)
{
    char number[32];
    if (json_is_string(key)) {
        json_object_setn_new_nocheck(into, json_string_value(key), json_string_length(key), v);
        return;
    }
    snprintf(number, sizeof number, "%lld", (long long)json_integer_value(key));
    json_object_set_new_nocheck(into, number, v);
}

static enum kap_status read_items(struct reader *r, const struct type *t, json_t *into)
{
    const bool is_map = t->kind == MAP;
    const int64_t key_type = t->key, element = t->element;
    size_t n = 0;
    KAP_TRY(read_length(r, &n));
    for (size_t i = 0; i < n; i++) {
        json_t *key = NULL, *v = NULL;
        enum kap_status st = is_map ? read_value(r, key_type, &key) : KAP_OK;
        if (st == KAP_OK)
            st = read_value(r, element, &v);
        if (st == KAP_OK && is_map)
            put_map_entry(into, key, v);
        else if (st == KAP_OK)
            json_array_append_new(into, v);
        else
            json_decref(v);
        json_decref(key);
        KAP_TRY(st);
    }
    return KAP_OK;
}

/* What was read of a value that fails is in *ret, for the caller to drop. */
static enum kap_status read_value(struct reader *r, int64_t type, json_t **ret)
{
    if (type == INTERFACE || type >= FIRST_USER_TYPE) {
        if (r->depth >= MAX_DEPTH)
            return fail_damaged(r, "it is nested too deeply");
    }
    const struct type *t = find_type(r, type);
    enum kap_status st;
    r->depth++;
    if (type == INTERFACE) {
        st = read_interface(r, ret);
    } else if (t == NULL) {
        st = read_basic(r, type, ret);
    } else if (t->kind == OPAQUE) {
        struct kap_str s;
        const bool is_time = kap_str_is(t->name, "Time");
        st = read_text(r, &s);
        if (st == KAP_OK)
            *ret = is_time ? decode_time(s) : make_json_string(s);
    } else {
        *ret = t->kind == STRUCT || t->kind == MAP ? json_object() : json_array();
        st = t->kind == STRUCT ? read_struct(r, t, *ret) : read_items(r, t, *ret);
    }
    r->depth--;
    return st;
}

static enum kap_status read_stream(struct reader *r, json_t **ret)
{
    int64_t type;
    uint64_t zero = 0;
    KAP_TRY(read_type_id(r, false, &type));
    const struct type *t = find_type(r, type);
    if (!t || t->kind != STRUCT)
        KAP_TRY(read_uint(r, &zero));
    return zero ? fail_damaged(r, "a value") : read_value(r, type, ret);
}

enum kap_status kap_gob_read(struct kap_str data, struct json_t **ret, struct kap_error *err)
{
    struct reader r = { .p = data.p, .end = data.p + data.n, .err = err };
    json_t *v = NULL;
    const enum kap_status st = read_stream(&r, &v);
    for (size_t i = 0; i < r.ntypes; i++)
        kap_free(r.types[i].fields);
    kap_free(r.types);
    if (st != KAP_OK) {
        json_decref(v);
        return st;
    }
    *ret = v;
    return KAP_OK;
}
