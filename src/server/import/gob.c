/* Decodes Go's gob encoding to JSON (gob.h) by recursive descent. A stream is a sequence of messages, each with a
 * length and a type ID. A negative ID begins the definition of a type, and a positive one begins a value. A struct is a
 * sequence of fields, each preceded by the difference to the previous field number, and ends with a difference of 0.
 * Type definitions are such structs too. */
#include "server/import/gob.h"

#include "base/memory/mem.h"

#include <jansson.h>
#include <string.h>

enum { MAX_DEPTH = 64, MAX_TYPES = 1024, MAX_FIELDS = 4096 };

/* The IDs of predefined types. The types that a stream defines begin at FIRST_USER_TYPE. */
enum { BOOL = 1, INT, UINT, FLOAT, BYTES, STRING, COMPLEX, INTERFACE, WIRE_TYPE = 16, FIRST_USER_TYPE = 64 };

/* A field of a struct type, with the ID of its type. */
struct field {
    struct kap_str name;
    int64_t type;
};

/* A type that the stream has defined. */
struct type {
    int64_t id;
    /* The kinds are in the order of the fields of Go's wireType. An OPAQUE type encodes itself as bytes. */
    enum { ARRAY, SLICE, STRUCT, MAP, OPAQUE } kind;
    struct kap_str name;
    /* The type IDs of the elements of an array, slice or map, and of the keys of a map. */
    int64_t element, key;
    /* The fields of a struct. */
    struct field *fields;
    size_t nfields;
};

struct reader {
    /* The unread part of the input. */
    const char *p, *end;
    /* The types that have been defined so far. */
    struct type *types;
    size_t ntypes, cap;
    /* Current nesting depth of values. */
    int depth;
    struct kap_error *err;
};

static enum kap_status fail_damaged(struct reader *r, const char *what)
{
    return kap_fail(r->err, KAP_EINVAL, "is damaged: %s", what);
}

/* --- numbers and strings --- */

/* Reads an unsigned number. A first byte below 128 is the value. Otherwise it is the negated count of the big-endian
 * bytes that follow. */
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

/* Reads a signed number. Bit 0 says that the remaining bits are complemented. */
static enum kap_status read_int(struct reader *r, int64_t *ret)
{
    uint64_t u = 0;
    KAP_TRY(read_uint(r, &u));
    *ret = (int64_t)(u & 1 ? ~(u >> 1) : u >> 1);
    return KAP_OK;
}

/* Reads a count of bytes or elements. An element has at least one byte, so a count beyond the remaining input is
 * damage. */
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

/* Reads a string with its length. *ret points into the input. */
static enum kap_status read_text(struct reader *r, struct kap_str *ret)
{
    size_t n = 0;
    KAP_TRY(read_length(r, &n));
    *ret = kap_strn(r->p, n);
    r->p += n;
    return KAP_OK;
}

/* --- type definitions --- */

/* Advances *number to the next field of the struct that is being read, counted from 1. Sets it to 0 at the end of the
 * struct. */
static enum kap_status read_field_number(struct reader *r, uint64_t *number)
{
    uint64_t delta = 0;
    KAP_TRY(read_uint(r, &delta));
    if (delta > MAX_FIELDS || *number + delta > MAX_FIELDS)
        return fail_damaged(r, "a field that does not exist");
    *number = delta ? *number + delta : 0;
    return KAP_OK;
}

/* Reads Go's CommonType, which has the name and the ID of a type. Only the name is kept. */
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

/* Reads the names and type IDs of the fields of a struct type. */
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

/* Reads the description of a type whose `kind` is already set: its name, and its fields or its key and element
 * types. */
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

/* Reads the definition of the type `id`, and adds it to the reader. The definition is Go's wireType, in which the
 * number of the field that is present gives the kind. */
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

/* Returns NULL if the stream has not defined the type, as for predefined types. */
static const struct type *find_type(const struct reader *r, int64_t id)
{
    for (size_t i = 0; i < r->ntypes; i++)
        if (r->types[i].id == id)
            return &r->types[i];
    return NULL;
}

/* Reads any type definitions that precede a value, and then the value's type ID. At the top level a message length
 * precedes each definition and the value. Within an interface, a length follows each definition instead. */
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

/* Converts the bytes of time.Time.MarshalBinary to nanoseconds since 1970, or to null if they are invalid or out of
 * range. The big-endian layout is: version 1 byte, seconds since year 1 in 8, nanoseconds in 4, and the zone's offset
 * in minutes in 2. */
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

/* Reads a value of a predefined type. A float is encoded as an unsigned number with its bytes reversed. */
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
        if (!*ret) /* JSON has neither infinity nor NaN. */
            *ret = json_null();
        return KAP_OK;
    default: return fail_damaged(r, "a value of an unknown type");
    }
}

/* Reads an interface value: the name of its concrete type, which is empty for nil, the type ID, a length and the value.
 * A value other than a struct is preceded by a zero. */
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

/* Reads the fields of a struct value into the JSON object `into`. */
static enum kap_status read_struct(struct reader *r, const struct type *t, json_t *into)
{
    const size_t n = t->nfields;
    /* Reading a field may define more types, which can move `t` in memory, but not this array. */
    const struct field *fields = t->fields;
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

/* Adds an entry of a map to `into`, which takes over `v`. The key is a string or a number. */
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

/* Reads the elements of an array or slice, or the entries of a map, into `into`. */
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

/* Reads a value of the given type. After a failure, *ret may hold a partial value, which the caller must release. */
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

/* Reads the type definitions and the first value of the stream. A value other than a struct is preceded by a zero. */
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
