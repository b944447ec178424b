/* Converts between the server's points and options and the protobuf messages of user defined functions (udf.proto),
 * with protobuf-c. wire.h describes the frames and the interface. */
#include "stream/udf/wire.h"

#include "base/memory/mem.h"
#include "base/encoding/pb.h"
#include "base/data/binary.h"
#include "base/text/text.h"
#include "stream/udf/udf.pb-c.h"

/* Limits the memory for decoding a frame, because entries of a few bytes become large structs. A frame may use
 * LEAST_BYTES plus BYTES_PER_BYTE for each of its bytes, up to MOST_BYTES. */
enum { BYTES_PER_BYTE = 64, LEAST_BYTES = 64 << 10 };
#define MOST_BYTES ((size_t)512 << 20)

const char *kap_udf_kind_name(enum kap_udf_kind kind)
{
    switch (kind) {
    case KAP_UDF_INFO: return "info";
    case KAP_UDF_INIT: return "init";
    case KAP_UDF_KEEPALIVE: return "keepalive";
    case KAP_UDF_SNAPSHOT: return "snapshot";
    case KAP_UDF_RESTORE: return "restore";
    case KAP_UDF_ERROR: return "error";
    case KAP_UDF_BEGIN: return "begin";
    case KAP_UDF_POINT: return "point";
    case KAP_UDF_END: return "end";
    case KAP_UDF_NONE: break;
    }
    return "unknown";
}

/* --- Encoding --- */

static void write_frame(struct kap_buf *out, const Kap__Udf__Request *m)
{
    const size_t n = kap__udf__request__get_packed_size(m);
    kap_add_u64(out, n);
    char *p = kap_buf_reserve(out, n);
    if (!p)
        return;
    kap__udf__request__pack(m, (uint8_t *)p);
    out->n += n;
}

/* Returns an empty request of that kind. The caller sets the matching field. */
static Kap__Udf__Request make_request(enum kap_udf_kind kind)
{
    Kap__Udf__Request m = KAP__UDF__REQUEST__INIT;
    m.message_case = (Kap__Udf__Request__MessageCase)kind;
    return m;
}

void kap_udf_write_info(struct kap_buf *out)
{
    Kap__Udf__Empty empty = KAP__UDF__EMPTY__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_INFO);
    m.info = &empty;
    write_frame(out, &m);
}

void kap_udf_write_snapshot(struct kap_buf *out)
{
    Kap__Udf__Empty empty = KAP__UDF__EMPTY__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_SNAPSHOT);
    m.snapshot = &empty;
    write_frame(out, &m);
}

void kap_udf_write_restore(struct kap_buf *out, struct kap_str state)
{
    Kap__Udf__Snapshot snapshot = KAP__UDF__SNAPSHOT__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_RESTORE);
    snapshot.state = kap_pb(state);
    m.restore = &snapshot;
    write_frame(out, &m);
}

void kap_udf_write_keepalive(struct kap_buf *out, int64_t time)
{
    Kap__Udf__Keepalive keepalive = KAP__UDF__KEEPALIVE__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_KEEPALIVE);
    keepalive.time = time;
    m.keepalive = &keepalive;
    write_frame(out, &m);
}

static Kap__Udf__Argument *encode_argument(struct kap_arena *arena, const struct kap_value *v)
{
    Kap__Udf__Argument *a = KAP_ARENA_NEW(arena, Kap__Udf__Argument);
    kap__udf__argument__init(a);
    switch (v->type) {
    case KAP_INT:
        a->type = KAP__UDF__TYPE__INT;
        a->value_case = KAP__UDF__ARGUMENT__VALUE_INT_VALUE;
        a->int_value = v->i;
        break;
    case KAP_FLOAT:
        a->type = KAP__UDF__TYPE__DOUBLE;
        a->value_case = KAP__UDF__ARGUMENT__VALUE_DOUBLE_VALUE;
        a->double_value = v->f;
        break;
    case KAP_STRING:
        a->type = KAP__UDF__TYPE__STRING;
        a->value_case = KAP__UDF__ARGUMENT__VALUE_STRING_VALUE;
        a->string_value = kap_pb(v->s);
        break;
    case KAP_DURATION:
        a->type = KAP__UDF__TYPE__DURATION;
        a->value_case = KAP__UDF__ARGUMENT__VALUE_DURATION_VALUE;
        a->duration_value = v->i;
        break;
    default:
        a->type = KAP__UDF__TYPE__BOOL;
        a->value_case = KAP__UDF__ARGUMENT__VALUE_BOOL_VALUE;
        a->bool_value = v->b;
        break;
    }
    return a;
}

void kap_udf_write_init(struct kap_buf *out, const struct kap_udf_option *options, size_t n, struct kap_str task,
                        struct kap_str node)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    Kap__Udf__Init init = KAP__UDF__INIT__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_INIT);
    init.task = kap_pb(task);
    init.node = kap_pb(node);
    init.options = KAP_ARENA_ARRAY(arena, Kap__Udf__Option *, n + 1);
    for (size_t i = 0; i < n; i++) {
        Kap__Udf__Option *o = init.options[init.n_options++] = KAP_ARENA_NEW(arena, Kap__Udf__Option);
        kap__udf__option__init(o);
        o->name = kap_pb(options[i].name);
        o->arguments = KAP_ARENA_ARRAY(arena, Kap__Udf__Argument *, options[i].n + 1);
        for (size_t k = 0; k < options[i].n; k++)
            o->arguments[o->n_arguments++] = encode_argument(arena, &options[i].values[k]);
    }
    m.init = &init;
    write_frame(out, &m);
}

/* The state while one data message is built. */
struct writing {
    struct kap_arena *arena;
    bool has_invalid_utf8; /* Some text of the message is not UTF-8. */
};

/* Returns the string as a protobuf field, and records if it is not UTF-8. */
static ProtobufCBinaryData encode_text(struct writing *w, struct kap_str s)
{
    w->has_invalid_utf8 = w->has_invalid_utf8 || !kap_utf8_is_valid(s);
    return kap_pb(s);
}

/* Like encode_text() for an interned name. NULL becomes an empty string. */
static ProtobufCBinaryData encode_name(struct writing *w, const struct kap_sym *s)
{
    return s ? encode_text(w, kap_sym_str(s)) : kap_pb(KAP_STR(""));
}

static Kap__Udf__TextEntry **write_tags(struct writing *w, const struct kap_tags *tags, size_t *ret_n)
{
    Kap__Udf__TextEntry **list = KAP_ARENA_ARRAY(w->arena, Kap__Udf__TextEntry *, tags->n + 1);
    Kap__Udf__TextEntry *v = KAP_ARENA_ARRAY(w->arena, Kap__Udf__TextEntry, tags->n + 1);
    for (uint32_t i = 0; i < tags->n; i++) {
        kap__udf__text_entry__init(&v[i]);
        v[i].key = encode_name(w, tags->v[i].key);
        v[i].value = encode_text(w, tags->v[i].val);
        list[i] = &v[i];
    }
    *ret_n = tags->n;
    return list;
}

/* Appends a new message of `type` to a repeated field, and returns it. `list` points to the field's array, which is
 * allocated at the first entry with space for `capacity` entries. */
static void *add_entry(struct writing *w, const ProtobufCMessageDescriptor *type, void *list, size_t *n,
                       size_t capacity)
{
    void **at = list, *entry = kap_arena_alloc(w->arena, type->sizeof_message);
    protobuf_c_message_init(type, entry);
    if (!*at)
        *at = KAP_ARENA_ARRAY(w->arena, void *, capacity);
    ((void **)*at)[(*n)++] = entry;
    return entry;
}

/* Adds a field to the point's list for its type; other types are left out. `capacity` is the number of fields that
 * remain, including this one. */
static void write_field(struct writing *w, Kap__Udf__Point *m, const struct kap_field *f, size_t capacity)
{
    const ProtobufCBinaryData key = encode_name(w, f->key);
    if (f->v.type == KAP_FLOAT) {
        Kap__Udf__DoubleEntry *e = add_entry(w, &kap__udf__double_entry__descriptor, &m->doubles, &m->n_doubles,
                                             capacity);
        e->key = key;
        e->value = f->v.f;
    } else if (f->v.type == KAP_INT) {
        Kap__Udf__IntEntry *e = add_entry(w, &kap__udf__int_entry__descriptor, &m->ints, &m->n_ints, capacity);
        e->key = key;
        e->value = f->v.i;
    } else if (f->v.type == KAP_STRING) {
        Kap__Udf__TextEntry *e = add_entry(w, &kap__udf__text_entry__descriptor, &m->strings, &m->n_strings, capacity);
        e->key = key;
        e->value = encode_text(w, f->v.s);
    } else if (f->v.type == KAP_BOOL) {
        Kap__Udf__BoolEntry *e = add_entry(w, &kap__udf__bool_entry__descriptor, &m->bools, &m->n_bools, capacity);
        e->key = key;
        e->value = f->v.b;
    }
}

static void write_fields(struct writing *w, Kap__Udf__Point *m, const struct kap_field *fields, size_t n)
{
    for (size_t i = 0; i < n; i++)
        write_field(w, m, &fields[i], n - i);
}

/* Appends the frame of a data message, or fails if some of its text is not UTF-8. */
static enum kap_status write_data(struct writing *w, struct kap_buf *out, const Kap__Udf__Request *m,
                                  struct kap_error *err)
{
    if (w->has_invalid_utf8)
        return kap_fail(err, KAP_EINVAL, "it holds text that is not UTF-8, which UDFs cannot take");
    write_frame(out, m);
    return KAP_OK;
}

enum kap_status kap_udf_write_point(struct kap_buf *out, const struct kap_point *p, struct kap_arena *scratch,
                                    struct kap_error *err)
{
    struct writing w = { .arena = scratch };
    Kap__Udf__Point point = KAP__UDF__POINT__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_POINT);
    const struct kap_dims *dims = p->group->dims;
    point.time = p->time_ns;
    point.name = encode_name(&w, p->name);
    point.database = encode_name(&w, p->db);
    point.retention_policy = encode_name(&w, p->rp);
    point.group = encode_text(&w, kap_group_id(p->group));
    point.by_name = dims->by_name;
    point.dimensions = KAP_ARENA_ARRAY(scratch, ProtobufCBinaryData, dims->n + 1);
    for (uint32_t i = 0; i < dims->n; i++)
        point.dimensions[point.n_dimensions++] = encode_name(&w, dims->names[i]);
    point.tags = write_tags(&w, p->tags, &point.n_tags);
    write_fields(&w, &point, p->fields, p->nfields);
    m.point = &point;
    return write_data(&w, out, &m, err);
}

enum kap_status kap_udf_write_begin(struct kap_buf *out, const struct kap_batch_begin *b, struct kap_arena *scratch,
                                    struct kap_error *err)
{
    struct writing w = { .arena = scratch };
    Kap__Udf__Begin begin = KAP__UDF__BEGIN__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_BEGIN);
    begin.name = encode_name(&w, b->name);
    begin.group = encode_text(&w, kap_group_id(b->group));
    begin.tags = write_tags(&w, b->group->tags, &begin.n_tags);
    begin.size = b->size_hint;
    begin.by_name = b->group->dims->by_name;
    m.begin = &begin;
    return write_data(&w, out, &m, err);
}

enum kap_status kap_udf_write_batch_point(struct kap_buf *out, const struct kap_point *p, struct kap_arena *scratch,
                                          struct kap_error *err)
{
    struct writing w = { .arena = scratch };
    Kap__Udf__Point point = KAP__UDF__POINT__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_POINT);
    point.time = p->time_ns;
    point.group = encode_text(&w, kap_group_id(p->group));
    point.tags = write_tags(&w, p->tags ? p->tags : p->group->tags, &point.n_tags);
    write_fields(&w, &point, p->fields, p->nfields);
    m.point = &point;
    return write_data(&w, out, &m, err);
}

enum kap_status kap_udf_write_end(struct kap_buf *out, const struct kap_batch_begin *b, struct kap_arena *scratch,
                                  struct kap_error *err)
{
    struct writing w = { .arena = scratch };
    Kap__Udf__End end = KAP__UDF__END__INIT;
    Kap__Udf__Request m = make_request(KAP_UDF_END);
    end.name = encode_name(&w, b->name);
    end.group = encode_text(&w, kap_group_id(b->group));
    end.tmax = b->time_ns;
    end.tags = write_tags(&w, b->group->tags, &end.n_tags);
    end.by_name = b->group->dims->by_name;
    m.end = &end;
    return write_data(&w, out, &m, err);
}

/* --- Decoding --- */

/* Decodes a varint, and returns its size in bytes. Returns 0 if it is incomplete, or longer than the ten bytes that a
 * varint can have. */
static size_t get_varint(struct kap_str in, uint64_t *ret)
{
    uint64_t v = 0;
    for (size_t i = 0; i < in.n && i < 10; i++) {
        v |= (uint64_t)(in.p[i] & 0x7f) << (7 * i);
        if (!(in.p[i] & 0x80)) {
            *ret = v;
            return i + 1;
        }
    }
    return 0;
}

enum kap_status kap_udf_find_frame(struct kap_str in, size_t *ret_bytes, struct kap_error *err)
{
    uint64_t n = 0;
    const size_t head = get_varint(in, &n);
    if (head == 0 && in.n >= 10)
        return kap_fail(err, KAP_EINVAL, KAP_UDF_NO_PROTOCOL);
    if (n > KAP_UDF_FRAME_BYTES)
        return kap_fail(err, KAP_ELIMIT, "a message of %llu bytes, at most %zu are taken", (unsigned long long)n,
                        KAP_UDF_FRAME_BYTES);
    *ret_bytes = head == 0 || in.n - head < n ? 0 : head + n;
    return KAP_OK;
}

/* Returns a frame without its length prefix. */
static struct kap_str get_frame_body(struct kap_str frame)
{
    uint64_t n;
    const size_t head = get_varint(frame, &n);
    return kap_strn(frame.p + head, frame.n - head);
}

/* A message has exactly one field, whose number is the kind. */
enum kap_udf_kind kap_udf_peek_kind(struct kap_str frame)
{
    uint64_t key = 0;
    (void)get_varint(get_frame_body(frame), &key);
    const uint64_t kind = key >> 3;
    return (kind >= KAP_UDF_INFO && kind <= KAP_UDF_ERROR) || (kind >= KAP_UDF_BEGIN && kind <= KAP_UDF_END)
               ? (enum kap_udf_kind)kind
               : KAP_UDF_NONE;
}

/* An allocator for protobuf-c that takes at most `left` further bytes from the arena. */
struct reading {
    struct kap_arena *arena;
    size_t left;
};

static void *reading_alloc(void *ctx, size_t size)
{
    struct reading *r = ctx;
    if (size > r->left)
        return NULL;
    r->left -= size;
    return kap_arena_raw(r->arena, size);
}

static void reading_free(void *ctx, void *p)
{
}

static void read_info(const Kap__Udf__Info *m, struct kap_arena *arena, struct kap_udf_message *ret)
{
    static const enum kap_type types[] = {
        [KAP__UDF__TYPE__BOOL] = KAP_BOOL,         [KAP__UDF__TYPE__INT] = KAP_INT,
        [KAP__UDF__TYPE__DOUBLE] = KAP_FLOAT,      [KAP__UDF__TYPE__STRING] = KAP_STRING,
        [KAP__UDF__TYPE__DURATION] = KAP_DURATION,
    };
    ret->wants_batch = m->wants == KAP__UDF__EDGE__BATCH;
    ret->provides_batch = m->provides == KAP__UDF__EDGE__BATCH;
    ret->options = KAP_ARENA_ARRAY(arena, struct kap_udf_info_option, m->n_options + 1);
    for (size_t i = 0; i < m->n_options; i++) {
        const Kap__Udf__OptionEntry *e = m->options[i];
        struct kap_udf_info_option *o = &ret->options[ret->noptions++];
        o->name = kap_pb_str(e->key);
        o->n = e->value ? e->value->n_types : 0;
        o->types = KAP_ARENA_ARRAY(arena, enum kap_type, o->n + 1);
        for (size_t k = 0; k < o->n; k++) {
            const unsigned type = (unsigned)e->value->types[k];
            o->types[k] = type < KAP_COUNT(types) ? types[type] : KAP_MISSING;
        }
    }
}

static void read_result(const Kap__Udf__Result *m, struct kap_udf_message *ret)
{
    ret->success = m->success;
    ret->text = kap_pb_str(m->error);
}

static void read_tags(Kap__Udf__TextEntry *const *list, size_t n, struct kap_arena *arena, struct kap_udf_message *ret)
{
    ret->tags = KAP_ARENA_ARRAY(arena, struct kap_tag, n + 1);
    for (size_t i = 0; i < n; i++)
        ret->tags[ret->ntags++] = (struct kap_tag){ kap_sym(kap_pb_str(list[i]->key)), kap_pb_str(list[i]->value) };
}

static int compare_names(const void *a, const void *b)
{
    return kap_sym_cmp(*(const struct kap_sym *const *)a, *(const struct kap_sym *const *)b);
}

/* Sets the tag keys by which the point is grouped, sorted and without duplicates. */
static void read_dims(const Kap__Udf__Point *m, struct kap_arena *arena, struct kap_dims *ret)
{
    ret->by_name = m->by_name;
    ret->names = KAP_ARENA_ARRAY(arena, const struct kap_sym *, m->n_dimensions + 1);
    for (size_t i = 0; i < m->n_dimensions; i++)
        ret->names[i] = kap_sym(kap_pb_str(m->dimensions[i]));
    qsort((void *)ret->names, m->n_dimensions, sizeof *ret->names, compare_names);
    for (size_t i = 0; i < m->n_dimensions; i++)
        if (ret->n == 0 || ret->names[ret->n - 1] != ret->names[i])
            ret->names[ret->n++] = ret->names[i];
}

/* A field with its original index. Of several fields with the same key, the one with the highest `rank` is kept. */
struct ranked_field {
    struct kap_field f;
    size_t rank;
};

static int compare_fields(const void *a, const void *b)
{
    const struct ranked_field *x = a, *y = b;
    const int order = kap_sym_cmp(x->f.key, y->f.key);
    return order ? order : x->rank < y->rank ? -1 : x->rank > y->rank;
}

/* Merges the point's four lists of typed fields into one array that is sorted by key and has no duplicates. */
static void read_fields(const Kap__Udf__Point *m, struct kap_arena *arena, struct kap_point *ret)
{
    const size_t most = m->n_strings + m->n_ints + m->n_doubles + m->n_bools;
    struct ranked_field *all = KAP_ARENA_ARRAY(arena, struct ranked_field, most + 1);
    size_t n = 0;
#define TAKE(list, value_of) \
    for (size_t i = 0; i < m->n_##list; i++, n++) \
    all[n] = (struct ranked_field){ { kap_sym(kap_pb_str(m->list[i]->key)), value_of(m->list[i]->value) }, n }
#define TEXT(v) kap_value_s(kap_pb_str(v))
    TAKE(strings, TEXT);
    TAKE(ints, kap_value_i);
    TAKE(doubles, kap_value_f);
    TAKE(bools, kap_value_b);
#undef TEXT
#undef TAKE
    qsort(all, n, sizeof *all, compare_fields);
    struct kap_field *fields = KAP_ARENA_ARRAY(arena, struct kap_field, n + 1);
    for (size_t i = 0; i < n; i++)
        if (i + 1 == n || all[i].f.key != all[i + 1].f.key)
            fields[ret->nfields++] = all[i].f;
    ret->fields = fields;
}

static const struct kap_sym *read_name(ProtobufCBinaryData s)
{
    return s.len ? kap_sym(kap_pb_str(s)) : kap_sym_empty;
}

static void read_point(const Kap__Udf__Point *m, struct kap_arena *arena, struct kap_udf_message *ret)
{
    ret->point = (struct kap_point){ .time_ns = m->time,
                                     .db = read_name(m->database),
                                     .rp = read_name(m->retention_policy),
                                     .name = read_name(m->name) };
    read_fields(m, arena, &ret->point);
    read_dims(m, arena, &ret->dims);
    read_tags(m->tags, m->n_tags, arena, ret);
}

static void read_begin(const Kap__Udf__Begin *m, struct kap_arena *arena, struct kap_udf_message *ret)
{
    ret->point.name = read_name(m->name);
    ret->dims.by_name = m->by_name;
    read_tags(m->tags, m->n_tags, arena, ret);
}

static void read_end(const Kap__Udf__End *m, struct kap_arena *arena, struct kap_udf_message *ret)
{
    ret->point.name = read_name(m->name);
    ret->point.time_ns = m->tmax;
    ret->dims.by_name = m->by_name;
    read_tags(m->tags, m->n_tags, arena, ret);
}

enum kap_status kap_udf_read(struct kap_str frame, struct kap_arena *arena, struct kap_udf_message *ret,
                             struct kap_error *err)
{
    const struct kap_str body = get_frame_body(frame);
    struct reading r = { arena, KAP_MIN(LEAST_BYTES + body.n * BYTES_PER_BYTE, MOST_BYTES) };
    ProtobufCAllocator allocator = { reading_alloc, reading_free, &r };
    const Kap__Udf__Response *m = kap__udf__response__unpack(&allocator, body.n, (const uint8_t *)body.p);
    if (!m)
        return kap_fail(err, KAP_EINVAL, KAP_UDF_NO_PROTOCOL);
    *ret = (struct kap_udf_message){ .kind = (enum kap_udf_kind)m->message_case };
    switch (ret->kind) {
    case KAP_UDF_INFO: read_info(m->info, arena, ret); return KAP_OK;
    case KAP_UDF_INIT: read_result(m->init, ret); return KAP_OK;
    case KAP_UDF_RESTORE: read_result(m->restore, ret); return KAP_OK;
    case KAP_UDF_KEEPALIVE: ret->time = m->keepalive->time; return KAP_OK;
    case KAP_UDF_SNAPSHOT: ret->text = kap_pb_str(m->snapshot->state); return KAP_OK;
    case KAP_UDF_ERROR: ret->text = kap_pb_str(m->error->error); return KAP_OK;
    case KAP_UDF_BEGIN: read_begin(m->begin, arena, ret); return KAP_OK;
    case KAP_UDF_POINT: read_point(m->point, arena, ret); return KAP_OK;
    case KAP_UDF_END: read_end(m->end, arena, ret); return KAP_OK;
    case KAP_UDF_NONE: break;
    }
    return kap_fail(err, KAP_EINVAL, "it sent a message of a kind that is not known");
}
