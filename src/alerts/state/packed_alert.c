#include "alerts/state/packed_alert.h"

#include "base/data/binary.h"
#include "base/mem.h"
#include "base/small.h"

/* Symbols are never freed or moved, so their address is stored. */
static char *put_sym(char *to, const struct kap_sym *y)
{
    return (char *)memcpy(to, (const void *)&y, sizeof y) + sizeof y;
}

static const struct kap_sym *get_sym(struct kap_reader *r)
{
    const struct kap_sym *y = kap_sym_empty;
    if (r->in.n < sizeof y) {
        kap_reader_fail(r, "name");
        return y;
    }
    memcpy((void *)&y, r->in.p, sizeof y);
    r->in = kap_strn(r->in.p + sizeof y, r->in.n - sizeof y);
    return y;
}

/* --- data that alerts of one node have in common --- */

static const struct kap_sym *common_of(const struct kap_board_alert *a)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const size_t syms = a->ntopics + 2 * a->ntold + a->nfields;
    char *to = kap_buf_reserve(&b, 8 * KAP_U64_BYTES + a->task.n + a->node.n + a->name.n + 2 * a->ntold +
                                       syms * sizeof(void *));
    to = kap_put_str(kap_put_str(kap_put_str(to, a->task), a->node), a->name);
    to = kap_put_u64(to, a->ntopics);
    for (size_t i = 0; i < a->ntopics; i++)
        to = put_sym(to, a->topics[i]);
    to = kap_put_u64(to, a->ntold);
    for (size_t i = 0; i < a->ntold; i++) {
        to = put_sym(put_sym(to, a->told[i].topic), a->told[i].handler);
        *to++ = (char)a->told[i].result;
        *to++ = (char)a->told[i].by_others;
    }
    to = kap_put_u64(to, a->nfields);
    for (size_t i = 0; i < a->nfields; i++)
        to = put_sym(to, a->fields[i].key);
    return kap_sym(kap_strn(b.p, (size_t)(to - b.p)));
}

static void read_common(const struct kap_sym *common, struct kap_board_alert *a, struct kap_arena *arena)
{
    struct kap_reader r = { .in = kap_sym_str(common) };
    a->task = kap_get_str(&r, arena, "task");
    a->node = kap_get_str(&r, arena, "node");
    a->name = kap_get_str(&r, arena, "name");
    const size_t ntopics = kap_get_count(&r, "topics");
    a->ntopics = KAP_MIN(ntopics, KAP_COUNT(a->topics));
    for (size_t i = 0; i < a->ntopics; i++)
        a->topics[i] = get_sym(&r);
    a->ntold = kap_get_count(&r, "handlers");
    a->told = KAP_ARENA_ARRAY(arena, struct kap_board_told, a->ntold + 1);
    for (size_t i = 0; i < a->ntold; i++) {
        a->told[i].topic = get_sym(&r);
        a->told[i].handler = get_sym(&r);
        a->told[i].result = (enum kap_told)kap_get_byte(&r, "result");
        a->told[i].by_others = kap_get_byte(&r, "teller") != 0;
    }
    a->nfields = kap_get_count(&r, "fields");
    a->fields = KAP_ARENA_ARRAY(arena, struct kap_field, a->nfields + 1);
    for (size_t i = 0; i < a->nfields; i++)
        a->fields[i].key = get_sym(&r);
}

/* --- data of a single alert --- */

/* Most messages contain the ID. Of these only the text before and after it is stored. */
static char *put_message(char *to, struct kap_str message, struct kap_str id)
{
    const char *at = id.n ? memmem(message.p, message.n, id.p, id.n) : NULL;
    *to++ = at != NULL;
    if (!at)
        return kap_put_str(to, message);
    const size_t before = (size_t)(at - message.p), end = before + id.n;
    to = kap_put_str(to, kap_strn(message.p, before));
    return kap_put_str(to, kap_strn(message.p + end, message.n - end));
}

static struct kap_str get_message(struct kap_reader *r, struct kap_str id, struct kap_arena *arena)
{
    if (!kap_get_byte(r, "message"))
        return kap_get_str(r, arena, "message");
    const struct kap_str before = kap_get_bytes(r, "message"), behind = kap_get_bytes(r, "message");
    const size_t n = before.n + id.n + behind.n;
    char *text = kap_arena_raw(arena, n + 1);
    memcpy(text, before.p, before.n);
    memcpy(text + before.n, id.p, id.n);
    memcpy(text + before.n + id.n, behind.p, behind.n);
    text[n] = '\0';
    return kap_strn(text, n);
}

/* Times are stored as differences, which are small. */
static char *put_time(char *to, int64_t time_ns, int64_t from_ns)
{
    return kap_put_i64(to, (int64_t)((uint64_t)time_ns - (uint64_t)from_ns));
}

static int64_t get_time(struct kap_reader *r, int64_t from_ns)
{
    return (int64_t)((uint64_t)from_ns + (uint64_t)kap_get_i64(r, "time"));
}

static char *put_times(char *to, const struct kap_board_alert *a)
{
    to = put_time(to, a->time_ns, a->changed_ns);
    to = put_time(to, a->open_ns, a->time_ns);
    to = put_time(to, a->level_ns, a->time_ns);
    to = put_time(to, a->ended_ns, a->time_ns);
    for (size_t i = 0; i < a->ntold; i++)
        to = put_time(to, a->told[i].time_ns, a->changed_ns);
    return a->by_ns ? put_time(to, a->by_ns, a->time_ns) : to;
}

static void get_times(struct kap_reader *r, struct kap_board_alert *a, bool is_taken)
{
    a->time_ns = get_time(r, a->changed_ns);
    a->open_ns = get_time(r, a->time_ns);
    a->level_ns = get_time(r, a->time_ns);
    a->ended_ns = get_time(r, a->time_ns);
    for (size_t i = 0; i < a->ntold; i++)
        a->told[i].time_ns = get_time(r, a->changed_ns);
    a->by_ns = is_taken ? get_time(r, a->time_ns) : 0;
}

enum { LEVEL_BITS = 2, LEVEL_MASK = 3, IS_TAKEN = 1 << 3 * LEVEL_BITS };

struct kap_packed_alert *kap_packed_alert_new(const struct kap_board_alert *a)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    size_t room = (16 + a->ntold) * KAP_U64_BYTES + a->id.n + a->message.n + a->by.n + a->note.n;
    for (size_t i = 0; i < a->nfields; i++)
        room += kap_value_room(&a->fields[i].v);
    char *to = kap_buf_reserve(&b, room);
    to = kap_put_str(to, a->id);
    *to++ = (char)(a->level | a->previous << LEVEL_BITS | a->worst << 2 * LEVEL_BITS | (a->by_ns ? IS_TAKEN : 0));
    to = put_message(put_times(to, a), a->message, a->id);
    to = kap_put_str(kap_put_str(to, a->by), a->note);
    for (size_t i = 0; i < a->nfields; i++)
        to = kap_put_value(to, &a->fields[i].v);
    const size_t n = (size_t)(to - b.p);
    struct kap_packed_alert *p = kap_small_alloc(KAP_MAX(sizeof *p, offsetof(struct kap_packed_alert, bytes) + n));
    *p = (struct kap_packed_alert){ common_of(a), kap_tags_ref(a->tags), a->changed_ns, (uint32_t)n };
    memcpy(p->bytes, b.p, n);
    return p;
}

void kap_packed_alert_free(struct kap_packed_alert *p)
{
    if (!p)
        return;
    kap_tags_unref(p->tags);
    kap_small_free(p);
}

struct kap_board_alert *kap_packed_alert_read(const struct kap_packed_alert *p, struct kap_arena *arena)
{
    struct kap_board_alert *a = KAP_ARENA_NEW(arena, struct kap_board_alert);
    struct kap_reader r = { .in = kap_strn(p->bytes, p->n) };
    read_common(p->common, a, arena);
    a->tags = p->tags;
    a->memo = KAP_ARENA_ARRAY(arena, uint64_t, 2);
    a->id = kap_get_str(&r, arena, "ID");
    const uint8_t levels = kap_get_byte(&r, "levels");
    a->level = (enum kap_level)(levels & LEVEL_MASK);
    a->previous = (enum kap_level)(levels >> LEVEL_BITS & LEVEL_MASK);
    a->worst = (enum kap_level)(levels >> 2 * LEVEL_BITS & LEVEL_MASK);
    a->changed_ns = p->changed_ns;
    get_times(&r, a, levels & IS_TAKEN);
    a->message = get_message(&r, a->id, arena);
    a->by = kap_get_str(&r, arena, "taker");
    a->note = kap_get_str(&r, arena, "note");
    for (size_t i = 0; i < a->nfields; i++)
        a->fields[i].v = kap_get_value(&r, arena);
    return a;
}
