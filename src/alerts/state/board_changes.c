#include "alerts/state/board_impl.h"

#include "base/duration.h"
#include "base/mem.h"

/* --- values of an event --- */

static struct kap_str put_text(char **to, struct kap_str s)
{
    char *p = *to;
    if (s.n)
        memcpy(p, s.p, s.n);
    *to += s.n;
    return kap_strn(p, s.n);
}

static void copy_texts(struct form *f, const struct kap_event *ev)
{
    struct kap_board_alert *s = &f->shown;
    const struct kap_str message = kap_utf8_cut(ev->message, KAP_BOARD_MESSAGE);
    const size_t nfields = KAP_MIN(ev->nfields, (size_t)KAP_BOARD_FIELDS);
    size_t need = nfields * sizeof *s->fields + ev->name.n + message.n;
    for (size_t i = 0; i < nfields; i++)
        need += ev->fields[i].v.type == KAP_STRING ? kap_utf8_cut(ev->fields[i].v.s, KAP_BOARD_MESSAGE).n : 0;
    if (need > f->text_cap || need < f->text_cap / 4) {
        kap_free(f->text);
        f->text_cap = need + need / 8;
        f->text = kap_alloc(f->text_cap + 1);
    }
    s->fields = (struct kap_field *)(void *)f->text;
    s->nfields = nfields;
    char *to = f->text + nfields * sizeof *s->fields;
    for (size_t i = 0; i < nfields; i++) {
        s->fields[i] = ev->fields[i];
        if (ev->fields[i].v.type == KAP_STRING)
            s->fields[i].v.s = put_text(&to, kap_utf8_cut(ev->fields[i].v.s, KAP_BOARD_MESSAGE));
    }
    s->name = put_text(&to, ev->name);
    s->message = put_text(&to, message);
    if (s->tags != ev->tags) {
        kap_tags_unref(s->tags);
        s->tags = kap_tags_ref(ev->tags);
        f->memo[0] = 0;
    }
}

static void begin(struct form *f, const struct kap_event *ev)
{
    struct kap_board_alert *s = &f->shown;
    s->open_ns = ev->time_ns - KAP_MAX(ev->duration_ns, 0);
    s->worst = KAP_LEVEL_OK;
    s->ended_ns = 0;
    s->by = s->note = KAP_STR("");
    s->by_ns = 0;
    kap_arena_free(f->end);
    f->end = NULL;
}

static void note_acknowledgement(struct kap_board *b, struct form *f)
{
    struct kap_board_alert *s = &f->shown;
    struct kap_board_taken t;
    struct kap_arena *arena = kap_arena_new_small();
    bool found = false;
    for (size_t i = 0; b->opts.taken && i < s->ntopics && !found; i++)
        found = b->opts.taken(b->opts.ctx, kap_sym_str(s->topics[i]), s->id, arena, &t);
    if (!found) {
        kap_arena_free(arena);
        return;
    }
    f->end = arena;
    s->by = t.by;
    s->note = t.note;
    s->by_ns = t.since_ns;
}

static void end(struct kap_board *b, struct alert *a, const struct kap_event *ev)
{
    a->form->shown.ended_ns = KAP_MAX(ev->time_ns, a->form->shown.open_ns);
    note_acknowledgement(b, a->form);
    board_list(b, a);
}

/* If the alert is new to the board, whether it was stored or not, the previous level is taken from the event. */
static void change_level(struct kap_board *b, struct alert *a, const struct note *n, bool is_new)
{
    struct kap_board_alert *s = &a->form->shown;
    const struct kap_event *ev = n->ev;
    const enum kap_level previous = is_new ? KAP_MAX(n->before, ev->previous) : s->level;
    if (is_new || s->ended_ns) {
        board_unlist(b, a);
        begin(a->form, ev);
    }
    s->previous = previous;
    s->worst = KAP_MAX(s->worst, KAP_MAX(ev->level, is_new ? previous : KAP_LEVEL_OK));
    s->level = ev->level;
    s->level_ns = is_new && previous == ev->level ? s->open_ns : ev->time_ns;
    s->changed_ns = n->stored ? ev->time_ns : n->at_ns;
    s->ntold = 0;
    board_set_vague(b, a->form, n->stored && ev->level != KAP_LEVEL_OK);
    s->memo[0] = 0;
}

/* The notes of an alert's other topics follow that of the first one. They are applied together, so that a new alert is
 * reported with all its topics. */
static void add_topics(struct kap_board *b, struct alert *a, const struct note *n, const struct note *end)
{
    const struct kap_event *ev = n->ev;
    for (; n < end && n->kind == EVENT && n->ev->time_ns == ev->time_ns && kap_str_eq(n->ev->id, ev->id) &&
           kap_str_eq(n->ev->task, ev->task) && kap_str_eq(n->ev->node, ev->node);
         n++)
        if (n->ev == ev || ev->task.n)
            board_add_topic(b, a, n->ev);
}

static enum origin origin_of(const struct note *n)
{
    return n->by_others ? REPORTED : n->ev->published ? PUBLISHED : RAISED;
}

/* An alert follows one of its topics, in the order in which that topic has accepted the events, whatever the times of
 * their data. The same events also arrive through its other topics, possibly later. Only among these do times tell which
 * one is newer. */
static bool is_latest(struct kap_board *b, const struct alert *a, const struct note *n)
{
    const enum origin origin = origin_of(n);
    if (origin != a->origin && (a->follows || origin == REPORTED))
        return origin > a->origin;
    if (origin != REPORTED && (!a->follows || a->follows == board_topic(b, n->ev)->id))
        return true;
    return n->ev->time_ns >= board_look_at(b, a)->time_ns;
}

static void put_first(struct kap_board_alert *s, const struct kap_sym *topic)
{
    for (size_t i = 1; i < s->ntopics; i++) {
        if (s->topics[i] != topic)
            continue;
        s->topics[i] = s->topics[0];
        s->topics[0] = topic;
    }
}

void board_take_event(struct kap_board *b, const struct note *n, const struct note *end_of_notes)
{
    const struct kap_event *ev = n->ev;
    uint64_t hash;
    struct alert *a = board_find_of(b, ev, &hash);
    const bool is_new = !a;
    const bool is_over = ev->level == KAP_LEVEL_OK;
    if (is_over && (is_new ? n->stored && n->at_ns - ev->time_ns > KAP_BOARD_ENDED_S * KAP_S : a->is_ended)) {
        if (a)
            board_add_topic(b, a, ev);
        else if (b->opts.past)
            b->opts.past(b->opts.ctx, ev);
        return;
    }
    if (is_new) {
        a = board_add(b, ev, hash);
    } else if (!is_latest(b, a, n)) {
        if (ev->time_ns == board_look_at(b, a)->time_ns)
            board_add_topic(b, a, ev);
        return;
    }
    const struct kap_board_alert *s = &board_form_of(b, a)->shown;
    if (a->origin == PUBLISHED && origin_of(n) == RAISED) { /* a start loads the topics in any order */
        board_add_topic(b, a, ev);
        put_first(&a->form->shown, board_topic(b, ev));
    }
    a->follows = board_topic(b, ev)->id;
    a->origin = (uint8_t)origin_of(n);
    const bool changes = is_new || ev->level != s->level;
    if (changes)
        change_level(b, a, n, is_new);
    a->form->shown.time_ns = ev->time_ns;
    copy_texts(a->form, ev);
    add_topics(b, a, n, is_new ? end_of_notes : n + 1);
    if (changes && is_over)
        end(b, a, ev);
    if (changes && b->opts.changed)
        b->opts.changed(b->opts.ctx, s, n->silenced, n->stored);
}

/* The first success at a level is kept. A failure may be followed by a success. */
void board_take_told(struct kap_board *b, const struct note *n)
{
    const struct kap_sym *topic = board_topic(b, n->ev);
    struct alert *a = board_find(b, topic, n->ev->id);
    if (!a || board_look_at(b, a)->level != n->ev->level)
        return;
    struct form *f = board_form_of(b, a);
    struct kap_board_alert *s = &f->shown;
    size_t i = 0;
    while (i < s->ntold && !(s->told[i].topic == topic && s->told[i].handler == n->name))
        i++;
    if (i == KAP_BOARD_TOLD || (i < s->ntold && s->told[i].result == KAP_TOLD_SENT))
        return;
    const bool is_news = i == s->ntold || s->told[i].result != n->result;
    if (!is_news && n->result == KAP_TOLD_RETRYING)
        return;             /* the time of the first failure stays: a contact has failed some time after it */
    if (i == f->told_cap) { /* most alerts have one handler */
        f->told_cap = KAP_MAX(2 * f->told_cap, (size_t)1);
        s->told = kap_realloc(s->told, f->told_cap * sizeof *s->told);
    }
    s->ntold = KAP_MAX(s->ntold, i + 1);
    s->told[i] = (struct kap_board_told){ topic, n->name, n->result, n->at_ns, n->by_others };
    if (is_news && b->opts.told)
        b->opts.told(b->opts.ctx, s, &s->told[i]);
}

void board_take_gone(struct kap_board *b, const struct kap_sym *topic)
{
    struct alert *a;
    for (size_t i = 0; (a = kap_table_next(&b->alerts, &i));)
        board_remove_topic(b, a, topic);
}
