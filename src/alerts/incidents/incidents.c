#include "alerts/incidents/incidents_impl.h"

#include "base/data/binary.h"
#include "base/mem.h"
#include "base/small_alloc.h"

#include <stdlib.h>

/* LOOK_BACK: problems of one alert that are searched. */
enum { ENDED_MAX = 20000, LOOK_BACK = 1000, VERSION = 1, LEVEL_MASK = 3, IS_PLACED = 1 << 2, IS_ACKNOWLEDGED = 1 << 3 };

/* --- the place of a problem in the list --- */

static bool is_before(const struct problem *a, const struct problem *b)
{
    return a->shown.begun_ns != b->shown.begun_ns ? a->shown.begun_ns < b->shown.begun_ns : a->number < b->number;
}

/* The number of sorted problems that are before it. Most are among the latest ones, so the search starts at the end. */
static size_t order_of(const struct kap_incidents *x, const struct problem *p)
{
    const size_t n = x->sorted;
    size_t high = n, back = 1;
    for (; back <= n && !is_before(x->v[n - back], p); back *= 8)
        high = n - back;
    size_t low = back <= n ? n - back + 1 : 0;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (is_before(x->v[middle], p))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct newcomer { /* has the key of its problem, so that sorting does not wait for memory */
    int64_t begun_ns;
    uint64_t number;
    struct problem *p;
};

static int by_beginning(const void *a, const void *b)
{
    const struct newcomer *x = a, *y = b;
    if (x->begun_ns != y->begun_ns)
        return x->begun_ns < y->begun_ns ? -1 : 1;
    return (x->number > y->number) - (x->number < y->number);
}

/* New problems are sorted in when the order is needed. In a storm that is once for thousands of them. */
static void sort(struct kap_incidents *x)
{
    size_t left = x->n - x->sorted, from = x->sorted;
    if (left == 0)
        return;
    KAP_AUTO_FREE struct newcomer *all = KAP_ARRAY(struct newcomer, left);
    for (size_t i = 0; i < left; i++)
        all[i] = (struct newcomer){ x->v[from + i]->shown.begun_ns, x->v[from + i]->number, x->v[from + i] };
    qsort(all, left, sizeof *all, by_beginning);
    while (left > 0) {
        const struct newcomer *last = &all[left - 1];
        const struct problem *p = from ? x->v[from - 1] : NULL;
        if (p && by_beginning(&(struct newcomer){ p->shown.begun_ns, p->number }, last) >= 0) {
            from--;
            x->v[from + left] = x->v[from];
        } else {
            left--;
            x->v[from + left] = last->p;
        }
    }
    x->sorted = x->n;
    x->grouped = KAP_MIN(x->grouped, from);
}

static void group_again(struct kap_incidents *x, const struct problem *p)
{
    if (x->grouped && !is_before(x->v[x->grouped - 1], p))
        x->grouped = order_of(x, p);
}

/* --- alerts --- */

struct alert { /* what identifies one */
    const struct kap_sym *topic, *task, *node;
    struct kap_str id;
};

/* Without a task the node does not count: the `aggregate` handlers of several topics may report one alert in turn. */
static bool is_of(const struct problem *p, const struct alert *a)
{
    return p->shown.task == a->task && (a->task->n ? p->shown.node == a->node : p->shown.topic == a->topic) &&
           kap_str_eq(p->shown.id, a->id);
}

static uint64_t hash_of(const struct kap_sym *task, struct kap_str id)
{
    return task->hash << 1 ^ kap_str_hash(id);
}

/* Its latest problem. */
static struct problem *latest_of(const struct kap_incidents *x, const struct alert *a, uint64_t hash)
{
    struct problem *p;
    for (size_t at = 0; (p = kap_table_match(&x->alerts, hash, &at));)
        if (is_of(p, a))
            return p;
    return NULL;
}

static struct problem *find(const struct kap_incidents *x, const struct alert *a, int64_t begun_ns)
{
    struct problem *p = latest_of(x, a, hash_of(a->task, a->id));
    while (p && p->shown.begun_ns > begun_ns)
        p = p->earlier;
    return p && p->shown.begun_ns == begun_ns ? p : NULL;
}

static uint64_t row_hash(const struct kap_sym *topic, struct kap_str id, int64_t begun_ns)
{
    return hash_of(topic, id) ^ kap_str_hash(kap_strn((const char *)&begun_ns, sizeof begun_ns));
}

static struct problem *find_in_topic(const struct kap_incidents *x, const struct kap_sym *topic, struct kap_str id,
                                     int64_t begun_ns)
{
    const uint64_t hash = row_hash(topic, id, begun_ns);
    struct problem *p;
    for (size_t at = 0; (p = kap_table_match(&x->by_row, hash, &at));)
        if (p->shown.topic == topic && p->shown.begun_ns == begun_ns && kap_str_eq(p->shown.id, id))
            return p;
    return NULL;
}

/* The problem began under another task or node, in a topic that the alert has or had. */
static struct problem *find_in_topics(const struct kap_incidents *x, const struct kap_listed_alert *a)
{
    struct problem *p = a->former_topic ? find_in_topic(x, a->former_topic, a->id, a->open_ns) : NULL;
    for (size_t i = 0; i < a->ntopics && !p; i++)
        p = find_in_topic(x, a->topics[i], a->id, a->open_ns);
    return p;
}

/* Equal on all members. */
static uint64_t number_of(const struct alert *a, int64_t begun_ns)
{
    const uint64_t parts[] = { (a->task->n ? a->task : a->topic)->hash, (a->task->n ? a->node : kap_sym_empty)->hash,
                               kap_str_hash(a->id), (uint64_t)begun_ns };
    return kap_str_hash(kap_strn((const char *)parts, sizeof parts));
}

/* --- removing old ones --- */

static void unlink_problem(struct kap_incidents *x, struct problem *p)
{
    const uint64_t hash = hash_of(p->shown.task, p->shown.id);
    if (p->later)
        p->later->earlier = p->earlier;
    else
        kap_table_remove(&x->alerts, hash, p);
    if (p->earlier)
        p->earlier->later = p->later;
    if (p->earlier && !p->later)
        kap_table_add(&x->alerts, hash, p->earlier);
}

static void free_problem(struct kap_incidents *x, struct problem *p)
{
    x->nunplaced -= !p->is_placed;
    incidents_drop_traits(x, p);
    kap_free(p->ack);
    kap_free(p->where);
    kap_small_free(p);
}

/* Removes the oldest ended ones, an eighth at a time. */
static void make_room(struct kap_incidents *x)
{
    size_t kept = 0, i = 0;
    if (x->nended <= ENDED_MAX)
        return;
    incidents_forget_from(x, 0);
    sort(x);
    x->grouped = 0;
    x->is_counted = false;
    for (; i < x->n && x->nended > ENDED_MAX - ENDED_MAX / 8; i++) {
        struct problem *p = x->v[i];
        if (!p->shown.ended_ns) {
            x->v[kept++] = p;
            continue;
        }
        unlink_problem(x, p);
        kap_table_remove(&x->by_row, row_hash(p->shown.topic, p->shown.id, p->shown.begun_ns), p);
        free_problem(x, p);
        x->nended--;
    }
    memmove(&x->v[kept], &x->v[i], (x->n - i) * sizeof *x->v);
    x->sorted = x->n -= i - kept;
}

/* --- adding --- */

static void end(struct kap_incidents *x, struct problem *p, int64_t ended_ns, bool is_guess)
{
    if (p->shown.ended_ns && !(p->is_guess && !is_guess))
        return;
    x->nended += !p->shown.ended_ns;
    p->shown.ended_ns = KAP_MAX(ended_ns, p->shown.begun_ns);
    p->is_guess = is_guess;
    x->is_counted = false;
}

/* Its end was a guess, and it is still open: the alert was known here before its event arrived. */
static void reopen(struct kap_incidents *x, struct problem *p)
{
    if (!p->is_guess || p->later)
        return;
    p->shown.ended_ns = 0;
    p->is_guess = false;
    x->nended--;
}

/* Makes it a problem of that alert. */
static void link_problem(struct kap_incidents *x, struct problem *p, const struct alert *a)
{
    const uint64_t hash = hash_of(a->task, a->id);
    const int64_t begun_ns = p->shown.begun_ns;
    struct problem *later = NULL, *before = latest_of(x, a, hash);
    p->number = number_of(a, begun_ns);
    p->shown.task = a->task;
    p->shown.node = a->node;
    for (; before && before->shown.begun_ns > begun_ns; before = before->earlier)
        later = before;
    p->earlier = before;
    p->later = later;
    if (later) {
        later->earlier = p;
        end(x, p, later->shown.begun_ns, true);
    } else {
        if (before)
            kap_table_replace(&x->alerts, hash, before, p);
        else
            kap_table_add(&x->alerts, hash, p);
    }
    if (before) {
        before->later = p;
        end(x, before, begun_ns, true);
    }
}

static struct problem *add(struct kap_incidents *x, const struct alert *a, int64_t begun_ns,
                           const struct kap_sym *host_tag, struct kap_str host)
{
    const size_t host_at = kap_str_eq(host, a->id) ? 0 : a->id.n + 1;
    struct problem *p = kap_small_calloc(sizeof *p + host_at + host.n + 1);
    memcpy(p->text, a->id.p, a->id.n);
    memcpy(p->text + host_at, host.p, host.n);
    p->shown = (struct kap_incident_alert){ .topic = a->topic,
                                            .id = kap_strn(p->text, a->id.n),
                                            .host_tag = host_tag,
                                            .host = kap_strn(p->text + host_at, host.n),
                                            .by = KAP_STR(""),
                                            .note = KAP_STR(""),
                                            .begun_ns = begun_ns };
    link_problem(x, p, a);
    kap_table_add(&x->by_row, row_hash(a->topic, a->id, begun_ns), p);
    KAP_GROW(x->v, x->cap, x->n + 1);
    x->v[x->n++] = p;
    x->nunplaced++;
    return p;
}

/* An alert may get another task or node while it is open, as by an edit of its script. Its problem keeps those with which it
 * began, so that all members give it the same number. NULL: the problem is not known. */
static struct problem *find_continued(struct kap_incidents *x, const struct alert *a, int64_t begun_ns, bool is_opening)
{
    kap_table_expect(&x->by_row, row_hash(a->topic, a->id, begun_ns));
    struct problem *p = find(x, a, begun_ns);
    if (!p && (p = find_in_topic(x, a->topic, a->id, begun_ns)) && is_opening && !p->has_opening) {
        incidents_forget_from(x, 0);
        incidents_drop_traits(x, p);
        unlink_problem(x, p);
        link_problem(x, p, a);
        x->sorted = x->grouped = 0;
    }
    return p;
}

static void set_acknowledgement(struct problem *p, struct kap_str by, struct kap_str note, int64_t by_ns)
{
    if (by_ns == 0 || p->shown.by_ns)
        return;
    p->ack = kap_alloc(by.n + note.n + 1);
    memcpy(p->ack, by.p, by.n);
    if (note.n)
        memcpy(p->ack + by.n, note.p, note.n);
    p->shown.by = kap_strn(p->ack, by.n);
    p->shown.note = kap_strn(p->ack + by.n, note.n);
    p->shown.by_ns = by_ns;
}

/* See struct kap_incident_alert. */
static const struct kap_sym *find_host(const struct kap_listed_alert *a, struct kap_str *ret)
{
    static const struct kap_sym *host;
    host = host ? host : kap_sym_c("host");
    const struct kap_str *value = kap_tags_get(a->tags, host);
    if (value && value->n) {
        *ret = *value;
        return host;
    }
    for (uint32_t i = 0; i < a->tags->n; i++) {
        *ret = a->tags->v[i].val;
        if (ret->n && memmem(a->id.p, a->id.n, ret->p, ret->n))
            return a->tags->v[i].key;
    }
    *ret = a->id;
    return kap_sym_empty;
}

static struct alert alert_of(const struct kap_listed_alert *a)
{
    return (struct alert){ a->ntopics ? a->topics[0] : kap_sym_empty, kap_sym(a->task), kap_sym(a->node), a->id };
}

/* This problem of its alert is the open one, even if the data of others have later times. */
static void make_open(struct kap_incidents *x, struct problem *p)
{
    for (struct problem *later = p->later; later; later = later->later)
        end(x, later, later->shown.begun_ns, true);
    x->nended -= p->shown.ended_ns != 0;
    p->shown.ended_ns = 0;
    p->is_guess = false;
}

static bool note(struct kap_incidents *x, const struct kap_listed_alert *a, bool is_present)
{
    const struct alert alert = alert_of(a);
    struct kap_str host;
    kap_lock(&x->lock);
    const bool is_opening = !is_present && a->previous == KAP_LEVEL_OK && a->level != KAP_LEVEL_OK;
    struct problem *p = find_continued(x, &alert, a->open_ns, is_opening);
    if (!p && (a->former_topic || a->ntopics > 1))
        p = find_in_topics(x, a);
    const bool is_new = !p;
    if (is_new) {
        const struct kap_sym *tag = find_host(a, &host);
        p = add(x, &alert, a->open_ns, tag, host);
    }
    p->has_opening |= is_opening;
    p->shown.level = KAP_MAX(p->shown.level, KAP_MAX(a->level, a->worst));
    x->is_counted = false;
    if (a->level == KAP_LEVEL_OK) {
        end(x, p, a->time_ns, false);
        set_acknowledgement(p, a->by, a->note, a->by_ns);
    } else if (is_present) {
        make_open(x, p);
    } else {
        reopen(x, p);
    }
    make_room(x);
    kap_unlock(&x->lock);
    return is_new;
}

bool kap_incidents_note(struct kap_incidents *x, const struct kap_listed_alert *a)
{
    return note(x, a, false);
}

bool kap_incidents_note_present(struct kap_incidents *x, const struct kap_listed_alert *a)
{
    return note(x, a, true);
}

void kap_incidents_check(struct kap_incidents *x, bool (*exists)(void *ctx, const struct kap_incident_alert *p),
                         void *ctx, int64_t now_ns)
{
    kap_lock(&x->lock);
    for (size_t i = 0; i < x->n && x->nended < x->n; i++)
        if (!x->v[i]->shown.ended_ns && !exists(ctx, &x->v[i]->shown))
            end(x, x->v[i], now_ns, true);
    kap_unlock(&x->lock);
}

/* --- places --- */

static void set_placed(struct kap_incidents *x, struct problem *p)
{
    x->nunplaced -= !p->is_placed;
    p->is_placed = true;
}

void kap_incidents_unplaced(struct kap_incidents *x, void (*fn)(void *ctx, const struct kap_incident_alert *p),
                            void *ctx)
{
    kap_lock(&x->lock);
    for (size_t i = x->n; i-- > 0 && x->nunplaced;) {
        struct problem *p = x->v[i];
        if (p->is_placed)
            continue;
        set_placed(x, p);
        if (!p->shown.ended_ns && p->shown.task->n && p->shown.host_tag->n)
            fn(ctx, &p->shown);
    }
    kap_unlock(&x->lock);
}

/* Members may count differently for a moment. All of them take the same result: the highest numbers. */
static bool says_more(const struct kap_incident_alert *a, const struct kap_incident_alert *than)
{
    if (a->hosts != than->hosts || a->nplaces != than->nplaces)
        return a->hosts != than->hosts ? a->hosts > than->hosts : a->nplaces > than->nplaces;
    int c = 0;
    for (size_t i = 0; i < a->nplaces && c == 0; i++) {
        const struct kap_location *p = &a->places[i], *q = &than->places[i];
        c = p->hosts != q->hosts ? (p->hosts > q->hosts ? 1 : -1) : kap_str_cmp(p->tag, q->tag);
        c = c ? c : kap_str_cmp(p->value, q->value);
    }
    return c > 0;
}

static void set_places(struct kap_incidents *x, struct problem *p, const struct kap_incident_alert *from)
{
    size_t room = from->nplaces * sizeof *from->places;
    for (size_t i = 0; i < from->nplaces; i++)
        room += from->places[i].tag.n + from->places[i].value.n;
    incidents_drop_traits(x, p);
    kap_free(p->where);
    p->where = kap_alloc(room + 1);
    p->shown.places = (struct kap_location *)(void *)p->where;
    p->shown.nplaces = from->nplaces;
    p->shown.hosts = from->hosts;
    char *to = p->where + from->nplaces * sizeof *from->places;
    for (size_t i = 0; i < from->nplaces; i++) {
        struct kap_location *place = &p->shown.places[i];
        *place = from->places[i];
        place->tag = kap_strn(to, place->tag.n);
        to = kap_put_bytes(to, from->places[i].tag.p, place->tag.n);
        place->value = kap_strn(to, place->value.n);
        to = kap_put_bytes(to, from->places[i].value.p, place->value.n);
    }
    group_again(x, p);
}

/* --- binary form --- */

void kap_problem_pack(const struct kap_incident_alert *p, struct kap_buf *out)
{
    const struct kap_str texts[] = { kap_sym_str(p->topic),    kap_sym_str(p->task),
                                     kap_sym_str(p->node),     p->id,
                                     kap_sym_str(p->host_tag), p->host };
    size_t room = 2 + 6 * KAP_U64_BYTES + p->by.n + p->note.n;
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        room += KAP_U64_BYTES + texts[i].n;
    for (size_t i = 0; i < p->nplaces; i++)
        room += 3 * KAP_U64_BYTES + p->places[i].tag.n + p->places[i].value.n;
    char *to = kap_buf_reserve(out, room);
    if (!to)
        return;
    *to++ = VERSION;
    *to++ = (char)((int)p->level | (p->hosts ? IS_PLACED : 0) | (p->by_ns ? IS_ACKNOWLEDGED : 0));
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        to = kap_put_str(to, texts[i]);
    to = kap_put_i64(kap_put_i64(to, p->begun_ns), p->ended_ns);
    if (p->by_ns)
        to = kap_put_str(kap_put_str(kap_put_i64(to, p->by_ns), p->by), p->note);
    if (p->hosts)
        to = kap_put_u64(kap_put_u64(to, p->hosts), p->nplaces);
    for (size_t i = 0; i < p->nplaces && p->hosts; i++)
        to = kap_put_u64(kap_put_str(kap_put_str(to, p->places[i].tag), p->places[i].value), p->places[i].hosts);
    *to = '\0';
    out->n = (size_t)(to - out->p);
}

static uint32_t get_hosts(struct kap_reader *r)
{
    const uint64_t n = kap_get_u64(r, "number of hosts");
    return (uint32_t)KAP_MIN(n, (uint64_t)UINT32_MAX / 4);
}

static bool unpack(struct kap_incidents *x, struct kap_str packed)
{
    struct kap_reader r = { .in = packed };
    struct kap_location places[KAP_PROBLEM_PLACES];
    struct kap_incident_alert p = { .places = places, .by = KAP_STR(""), .note = KAP_STR("") };
    struct alert a;
    const uint8_t version = kap_get_byte(&r, "version"), flags = kap_get_byte(&r, "flags");
    const struct kap_str topic = kap_get_bytes(&r, "topic"), task = kap_get_bytes(&r, "task"),
                         node = kap_get_bytes(&r, "node");
    a.id = kap_get_bytes(&r, "ID");
    const struct kap_str tag = kap_get_bytes(&r, "tag");
    p.host = kap_get_bytes(&r, "host");
    p.begun_ns = kap_get_i64(&r, "time");
    p.ended_ns = kap_get_i64(&r, "time");
    if (flags & IS_ACKNOWLEDGED) {
        p.by_ns = kap_get_i64(&r, "time");
        p.by = kap_get_bytes(&r, "name");
        p.note = kap_get_bytes(&r, "note");
    }
    p.hosts = flags & IS_PLACED ? get_hosts(&r) : 0;
    const size_t nplaces = flags & IS_PLACED ? kap_get_count(&r, "places") : 0;
    if (r.bad || version != VERSION || nplaces > KAP_PROBLEM_PLACES)
        return false;
    for (; p.nplaces < nplaces; p.nplaces++) {
        places[p.nplaces].tag = kap_get_bytes(&r, "tag");
        places[p.nplaces].value = kap_get_bytes(&r, "value");
        places[p.nplaces].hosts = get_hosts(&r);
    }
    if (r.bad)
        return false;
    a.topic = kap_sym(topic);
    a.task = kap_sym(task);
    a.node = kap_sym(node);
    struct problem *known = find_continued(x, &a, p.begun_ns, false);
    known = known ? known : add(x, &a, p.begun_ns, kap_sym(tag), p.host);
    known->shown.level = KAP_MAX(known->shown.level, (enum kap_level)(flags & LEVEL_MASK));
    x->is_counted = false;
    if (p.ended_ns)
        end(x, known, p.ended_ns, false);
    set_acknowledgement(known, p.by, p.note, p.by_ns);
    if (p.hosts) {
        set_placed(x, known);
        if (says_more(&p, &known->shown))
            set_places(x, known, &p);
    }
    return true;
}

size_t kap_incidents_unpack(struct kap_incidents *x, const struct kap_str *packed, size_t n)
{
    size_t good = 0;
    kap_lock(&x->lock);
    for (size_t i = 0; i < n; i++)
        good += unpack(x, packed[i]);
    make_room(x);
    kap_unlock(&x->lock);
    return good;
}

/* --- reading --- */

static void count(struct incident *i)
{
    struct kap_incident *in = &i->shown;
    in->begun_ns = in->first->begun_ns;
    in->ended_ns = 0;
    in->level = KAP_LEVEL_OK;
    in->has_place = i->place != NULL;
    in->nproblems = in->nalerts = in->nopen = in->times = 0;
    for (const struct kap_incident_alert *s = in->first; s; s = s->next) {
        struct problem *p = (struct problem *)(uintptr_t)s;
        p->time = p->earlier && p->earlier->incident == i ? p->earlier->time + 1 : 1;
        in->times = KAP_MAX(in->times, (size_t)p->time);
        in->nproblems++;
        in->nalerts += p->time == 1;
        in->nopen += !s->ended_ns;
        in->level = KAP_MAX(in->level, s->level);
        in->ended_ns = KAP_MAX(in->ended_ns, s->ended_ns);
    }
    in->ended_ns = in->nopen ? 0 : in->ended_ns;
}

static void index_by_id(struct kap_incidents *x)
{
    kap_table_done(&x->by_id);
    for (size_t i = 0; i < x->n; i++)
        if (!x->v[i]->later)
            kap_table_add(&x->by_id, kap_str_hash(x->v[i]->shown.id), x->v[i]);
}

void kap_incidents_lock(struct kap_incidents *x)
{
    kap_lock(&x->lock);
    sort(x);
    incidents_group(x);
    if (x->is_counted)
        return;
    for (size_t i = 0; i < x->nincidents; i++)
        count(x->incidents[i]);
    index_by_id(x);
    x->is_counted = true;
}

const struct kap_incident *const *kap_incidents_all(const struct kap_incidents *x, size_t *ret_n)
{
    _Static_assert(offsetof(struct incident, shown) == 0, "the list is given out as one of what is shown");
    *ret_n = x->nincidents;
    return (const struct kap_incident *const *)(const void *)x->incidents;
}

void kap_incidents_unlock(struct kap_incidents *x)
{
    kap_unlock(&x->lock);
}

const struct kap_incident *kap_incidents_of(const struct kap_incidents *x, const struct kap_listed_alert *a)
{
    const struct alert alert = alert_of(a);
    const struct problem *p = find(x, &alert, a->open_ns);
    p = p ? p : find_in_topics(x, a);
    return p ? &p->incident->shown : NULL;
}

const struct kap_incident *kap_incidents_at(const struct kap_incidents *x, struct kap_str id, int64_t time_ns)
{
    const struct problem *p;
    for (size_t at = 0; (p = kap_table_match(&x->by_id, kap_str_hash(id), &at));) {
        for (int steps = 0; p && p->shown.begun_ns > time_ns; steps++)
            p = steps < LOOK_BACK ? p->earlier : NULL;
        if (p && kap_str_eq(p->shown.id, id) && (!p->shown.ended_ns || time_ns <= p->shown.ended_ns))
            return &p->incident->shown;
    }
    return NULL;
}

const struct kap_incident *kap_incidents_find(const struct kap_incidents *x, struct kap_str id)
{
    uint64_t number = 0;
    if (id.n != KAP_INCIDENT_ID_LEN)
        return NULL;
    for (size_t i = 0; i < id.n; i++) {
        const int digit = kap_hex_digit(id.p[i]);
        if (digit < 0)
            return NULL;
        number = number << 4 | (uint64_t)digit;
    }
    for (size_t i = x->n; i-- > 0;)
        if (x->v[i]->number == number)
            return &x->v[i]->incident->shown;
    return NULL;
}

/* --- life --- */

struct kap_incidents *kap_incidents_new(void)
{
    struct kap_incidents *x = KAP_NEW(struct kap_incidents);
    kap_mutex_init(&x->lock, "incidents");
    return x;
}

void kap_incidents_free(struct kap_incidents *x)
{
    if (!x)
        return;
    incidents_forget_from(x, 0);
    for (size_t i = 0; i < x->n; i++)
        free_problem(x, x->v[i]);
    kap_free(x->v);
    kap_free(x->incidents);
    kap_table_done(&x->alerts);
    kap_table_done(&x->by_row);
    kap_table_done(&x->by_id);
    kap_table_done(&x->traits);
    kap_buf_done(&x->key);
    kap_mutex_destroy(&x->lock);
    kap_free(x);
}
