#include "alerts/state/board_impl.h"

#include "base/duration.h"
#include "base/mem.h"
#include "base/small.h"

/* --- forms --- */

void board_unlist(struct kap_board *b, struct alert *a)
{
    if (!a->is_ended)
        return;
    if (b->first_form == a)
        b->first_form = a->next_ended;
    *(a->prev_ended ? &a->prev_ended->next_ended : &b->ended) = a->next_ended;
    *(a->next_ended ? &a->next_ended->prev_ended : &b->last_ended) = a->prev_ended;
    a->next_ended = a->prev_ended = NULL;
    a->is_ended = false;
    b->nended--;
}

void board_set_vague(struct kap_board *b, struct form *f, bool is_vague)
{
    b->nvague += (size_t)is_vague - (size_t)f->is_vague;
    f->is_vague = is_vague;
}

static struct form *new_form(struct kap_str task, struct kap_str node, struct kap_str id)
{
    struct form *f = kap_calloc(1, sizeof *f + task.n + node.n + id.n + 3);
    const struct kap_str parts[] = { task, node, id };
    struct kap_str *const copies[] = { &f->shown.task, &f->shown.node, &f->shown.id };
    char *to = f->key;
    for (size_t i = 0; i < KAP_COUNT(parts); i++) {
        *copies[i] = kap_strn(to, parts[i].n);
        if (parts[i].n)
            memcpy(to, parts[i].p, parts[i].n);
        to += parts[i].n + 1;
    }
    f->shown.memo = f->memo;
    return f;
}

static void free_form(struct form *f)
{
    if (!f)
        return;
    kap_tags_unref(f->shown.tags);
    kap_arena_free(f->end);
    kap_free(f->shown.told);
    kap_free(f->text);
    kap_free(f);
}

static void free_alert(struct alert *a)
{
    free_form(a->form);
    kap_packed_alert_free(a->packed);
    kap_small_free(a);
}

/* For reading. An unpacked copy is valid until the lock is released. */
const struct kap_board_alert *board_look_at(struct kap_board *b, const struct alert *a)
{
    return a->form ? &a->form->shown : kap_packed_alert_read(a->packed, b->read);
}

/* For changes: unpacks the alert. */
struct form *board_form_of(struct kap_board *b, struct alert *a)
{
    if (a->form)
        return a->form;
    struct kap_arena *arena = kap_arena_new_small();
    const struct kap_board_alert *was = kap_packed_alert_read(a->packed, arena);
    struct form *f = new_form(was->task, was->node, was->id);
    const struct kap_board_alert key = f->shown;
    f->shown = *was;
    f->shown.task = key.task;
    f->shown.node = key.node;
    f->shown.id = key.id;
    f->shown.memo = key.memo;
    f->shown.tags = kap_tags_ref(was->tags);
    f->shown.told = KAP_ARRAY(struct kap_board_told, was->ntold + 1);
    f->told_cap = was->ntold + 1;
    if (was->ntold)
        memcpy(f->shown.told, was->told, was->ntold * sizeof *was->told);
    f->end = arena;
    kap_packed_alert_free(a->packed);
    a->packed = NULL;
    a->form = f;
    b->first_form = b->ended;
    return f;
}

static void pack_ended(struct kap_board *b, int64_t now_ns)
{
    struct alert *a = b->first_form;
    for (; a && (a->packed || a->form->shown.changed_ns <= now_ns - PACK_AFTER_MS * KAP_MS); a = a->next_ended) {
        if (a->packed)
            continue;
        a->packed = kap_packed_alert_new(&a->form->shown);
        free_form(a->form);
        a->form = NULL;
    }
    b->first_form = a;
}

/* --- search --- */

const struct kap_sym *board_topic(struct kap_board *b, const struct kap_event *ev)
{
    if (!b->latest_topic || !kap_str_eq(kap_sym_str(b->latest_topic), ev->topic))
        b->latest_topic = kap_sym(ev->topic);
    return b->latest_topic;
}

#define MIX UINT64_C(0x9e3779b97f4a7c15)

static uint64_t topic_hash(const struct kap_sym *topic, struct kap_str id)
{
    return (topic->hash * MIX) ^ kap_str_hash(id);
}

/* Alerts without a task (of aggregate handlers) are identified by their topic. */
static uint64_t alert_hash(struct kap_str task, struct kap_str node, struct kap_str id, const struct kap_sym *topic)
{
    return (((task.n ? kap_str_hash(task) : topic->hash) * MIX) ^ kap_str_hash(node)) * MIX ^ kap_str_hash(id);
}

struct alert *board_find(struct kap_board *b, const struct kap_sym *topic, struct kap_str id)
{
    const uint64_t hash = topic_hash(topic, id);
    struct alert *a;
    for (size_t at = 0; (a = kap_table_match(&b->by_topic, hash, &at));) {
        const struct kap_board_alert *s = board_look_at(b, a);
        size_t i = 0;
        while (i < s->ntopics && s->topics[i] != topic)
            i++;
        if (i < s->ntopics && kap_str_eq(s->id, id))
            return a;
    }
    return NULL;
}

struct alert *board_find_of(struct kap_board *b, const struct kap_event *ev, uint64_t *hash)
{
    struct alert *a;
    const struct kap_sym *topic = board_topic(b, ev);
    *hash = alert_hash(ev->task, ev->node, ev->id, topic);
    for (size_t at = 0; (a = kap_table_match(&b->alerts, *hash, &at));) {
        const struct kap_board_alert *s = board_look_at(b, a);
        if (kap_str_eq(s->id, ev->id) && kap_str_eq(s->task, ev->task) && kap_str_eq(s->node, ev->node) &&
            (ev->task.n || s->topics[0] == topic))
            return a;
    }
    return NULL;
}

/* `first`: the main topic with which it was added. */
static void drop(struct kap_board *b, struct alert *a, const struct kap_sym *first)
{
    const struct kap_board_alert *s = board_look_at(b, a);
    board_unlist(b, a);
    if (a->form)
        board_set_vague(b, a->form, false);
    for (size_t i = 0; i < s->ntopics; i++)
        kap_table_remove(&b->by_topic, topic_hash(s->topics[i], s->id), a);
    kap_table_remove(&b->alerts, alert_hash(s->task, s->node, s->id, first), a);
    free_alert(a);
}

static void drop_oldest(struct kap_board *b)
{
    drop(b, b->ended, board_look_at(b, b->ended)->topics[0]);
}

void board_remove_topic(struct kap_board *b, struct alert *a, const struct kap_sym *topic)
{
    const struct kap_board_alert *seen = board_look_at(b, a);
    size_t i = 0;
    while (i < seen->ntopics && seen->topics[i] != topic)
        i++;
    if (i == seen->ntopics)
        return;
    struct kap_board_alert *s = &board_form_of(b, a)->shown;
    kap_table_remove(&b->by_topic, topic_hash(topic, s->id), a);
    if (a->follows == topic->id)
        a->follows = 0;
    memmove(&s->topics[i], &s->topics[i + 1], (--s->ntopics - i) * sizeof *s->topics);
    if (s->ntopics == 0)
        drop(b, a, topic);
}

/* The main topic is a named one to which the alert node itself sends. */
static bool is_main_topic(const struct kap_event *ev)
{
    return ev->published == 0 && !kap_topic_is_anonymous(ev->topic);
}

/* If two alert nodes use the same ID in a topic, the topic has one state for both. The topic then belongs to the alert
 * of the latest event. */
void board_add_topic(struct kap_board *b, struct alert *a, const struct kap_event *ev)
{
    const struct kap_sym *topic = board_topic(b, ev);
    const struct kap_board_alert *seen = board_look_at(b, a);
    for (size_t i = 0; i < seen->ntopics; i++)
        if (seen->topics[i] == topic)
            return;
    struct form *f = board_form_of(b, a);
    struct kap_board_alert *s = &f->shown;
    struct alert *other = board_find(b, topic, ev->id);
    if (other)
        board_remove_topic(b, other, topic);
    if (s->ntopics == KAP_BOARD_TOPICS)
        return;
    kap_table_add(&b->by_topic, topic_hash(topic, s->id), a);
    s->topics[s->ntopics++] = topic;
    f->memo[0] = 0;
    if (!is_main_topic(ev))
        return;
    memmove(&s->topics[1], &s->topics[0], (s->ntopics - 1) * sizeof *s->topics);
    s->topics[0] = topic;
}

struct alert *board_add(struct kap_board *b, const struct kap_event *ev, uint64_t hash)
{
    struct alert *a = kap_small_calloc(sizeof *a);
    a->form = new_form(ev->task, ev->node, ev->id);
    a->form->shown.tags = kap_tags_ref(kap_tags_empty);
    kap_table_add(&b->alerts, hash, a);
    return a;
}

/* --- ended alerts --- */

void board_list(struct kap_board *b, struct alert *a)
{
    a->prev_ended = b->last_ended;
    *(b->last_ended ? &b->last_ended->next_ended : &b->ended) = a;
    b->last_ended = a;
    a->is_ended = true;
    if (!b->first_form)
        b->first_form = a;
    if (++b->nended > KAP_BOARD_ENDED)
        drop_oldest(b);
}

static int64_t changed_ns(const struct alert *a)
{
    return a->form ? a->form->shown.changed_ns : a->packed->changed_ns;
}

void board_tidy(struct kap_board *b, int64_t now_ns)
{
    while (b->ended && changed_ns(b->ended) < now_ns - KAP_BOARD_ENDED_S * KAP_S)
        drop_oldest(b);
    pack_ended(b, now_ns);
}

void board_free_all(struct kap_board *b)
{
    struct alert *a;
    for (size_t i = 0; (a = kap_table_next(&b->alerts, &i));)
        free_alert(a);
    kap_table_done(&b->alerts);
    kap_table_done(&b->by_topic);
}
