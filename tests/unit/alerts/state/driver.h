/* A driver of the alert table, for tests: a leader and a follower with one log, one outbox and a clock that the test moves.
 * After each input the two must have the same rows.
 *
 * Kinds of handlers: log (deliver: all), chat (newest), pager (incident) and oncall. Their one option is the `url`, which is the
 * schedule for oncall. The schedule "ops" notifies the person on call, after 10 minutes the next one, and after 20 minutes dan.
 * Ann, bob and cyd take turns. Each person has a chat, and a pager that follows after 2 minutes. */
#ifndef KAP_TESTS_ALERT_DRIVER_H
#define KAP_TESTS_ALERT_DRIVER_H

#include "test.h"
#include "sample.h"

#include "alerts/handlers/handlers.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/events/rule.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/topics/topics.h"
#include "base/encoding/yaml.h"

#define START_NS (20000 * (24 * KAP_HOUR)) /* a midnight, at which ann begins a shift */
#define SHIFT_NS (12 * KAP_HOUR)
#define STEP_NS (10 * KAP_MINUTE)
enum { MEMBERS = 2, ROTATION = 3, PEOPLE = 4, CONTACTS = 2, STEPS = 3, HANDLERS_MAX = 32, ROWS_MAX = 32 };

struct notification {
    const struct kap_sym *topic, *id, *handler, *url;
    enum kap_level level, previous;
    uint32_t tag;
    bool is_late;            /* it is not that of a new event */
    struct kap_event *group; /* the message of a group, while it is in the outbox; else NULL */
};

struct world {
    struct kap_clock clock;
    int64_t now_ns;
    int64_t stepped_ns; /* the sum of all steps of the wall clock */
    struct kap_topics *members[MEMBERS];
    size_t leader;
    struct kap_silences *silences;
    struct kap_alert_changes *changes; /* of the first member; may be NULL */
    struct kap_handler_spec handlers[HANDLERS_MAX];
    size_t nhandlers;
    struct kap_handler *contacts[PEOPLE][CONTACTS];
    uint64_t revision;                       /* of the schedule */
    int64_t rounds_ns;                       /* its `repeat` */
    const struct kap_sym *rows[ROWS_MAX][2]; /* the first ones that were used */
    size_t nrows;
    uint32_t nth;

    struct notification *outbox;
    size_t npending, outbox_cap;
    bool is_stalled;                /* the outbox delivers nothing */
    const char *refusing, *failing; /* prefixes of URLs; may be NULL */
    struct kap_buf sent;            /* "URL:LEVEL" of each queued notification */
    struct notification last;
    struct kap_buf message; /* of the last one */

    struct kap_task_facts task; /* of all tasks, if there is a graph */
    const char *deleted;        /* but for this one; may be NULL */
    struct kap_graph *graph;
    struct kap_row_name elder; /* all other alerts join its incident */
    bool has_storm;            /* members that start from now on take all alerts for one storm */
    bool is_volatile;          /* New members have persist-topics = false. */
    struct kap_buf covered;    /* "ID by USER" */
    /* They may be NULL. */
    void (*on_queued)(struct world *w, const struct notification *n);
    void (*on_ended)(struct world *w, const struct notification *n, enum kap_send_result result);
};

static inline struct kap_topics *leader(const struct world *w)
{
    return w->members[w->leader];
}

static inline struct kap_topics *follower(const struct world *w)
{
    return w->members[1 - w->leader];
}

static inline struct kap_row_name row_of(const char *topic, const char *id)
{
    return (struct kap_row_name){ kap_str(topic), kap_str(id) };
}

static inline json_t *tree_of(const char *yaml)
{
    json_t *tree;
    struct kap_error err;
    OK(kap_yaml_read(kap_str(yaml), NULL, &tree, &err), &err);
    return tree;
}

static inline struct kap_handler_spec spec_of(const char *yaml)
{
    struct kap_handler_spec spec;
    struct kap_error err;
    json_t *tree = tree_of(yaml);
    OK(kap_handler_spec_read(tree, NULL, &spec, &err), &err);
    json_decref(tree);
    return spec;
}

/* --- handlers and people --- */

struct endpoint {
    struct kap_str url;
};

static const struct kap_prop endpoint_props[] = {
    KAP_PROP_AT(STRING, struct endpoint, url, "url", "url", "Where to."),
    { .kind = KAP_PROP_END },
};

/* A pager that is sent acknowledgements. */
static const struct kap_handler_type duty_type = { .kind = "duty",
                                                   .options_size = sizeof(struct endpoint),
                                                   .props = endpoint_props,
                                                   .deliver = KAP_DELIVER_INCIDENT,
                                                   .acknowledges = true };

#define ENDPOINT_TYPE(...) \
    (&(const struct kap_handler_type){ .options_size = sizeof(struct endpoint), .props = endpoint_props, __VA_ARGS__ })
static const struct kap_handler_type *const endpoint_types[] = {
    ENDPOINT_TYPE(.kind = "chat", .deliver = KAP_DELIVER_NEWEST), /* the first two are the contacts of a person */
    ENDPOINT_TYPE(.kind = "pager", .deliver = KAP_DELIVER_INCIDENT),
    ENDPOINT_TYPE(.kind = "log"),
    ENDPOINT_TYPE(.kind = "oncall", .deliver = KAP_DELIVER_NEWEST, .escalates = true),
    &duty_type,
    &kap_handler_aggregate,
    NULL,
};

static const char *const people[PEOPLE] = { "ann", "bob", "cyd", "dan" };

static inline size_t on_call_at(int64_t time_ns)
{
    return (size_t)((time_ns - START_NS) / SHIFT_NS % ROTATION);
}

/* `url` NULL: its ID. */
static inline void set_contact(struct world *w, size_t person, size_t kind, const char *url)
{
    const struct kap_handler_type *type = endpoint_types[kind];
    KAP_AUTO_FREE char *id = kap_asprintf("%s/%s", people[person], type->kind);
    char none[] = "";
    const struct kap_handler_spec spec = {
        .topic = none, .id = id, .kind = none, .match = none, .options = json_pack("{s:s}", "url", url ? url : id)
    };
    struct kap_error err;
    kap_handler_unref(w->contacts[person][kind]);
    OK(kap_handler_new(type, &spec, &(struct kap_handler_env){ 0 }, &w->contacts[person][kind], &err), &err);
    json_decref(spec.options);
    w->revision++;
}

static inline struct kap_step_people *add_step(const struct world *w, struct kap_steps *steps, size_t person)
{
    struct kap_step_people *step = &steps->v[steps->n];
    struct kap_step_person *p = KAP_ARENA_NEW(steps->arena, struct kap_step_person);
    *p = (struct kap_step_person){ kap_str(people[person]),
                                   KAP_ARENA_ARRAY(steps->arena, struct kap_step_contact, CONTACTS), CONTACTS };
    for (size_t i = 0; i < CONTACTS; i++)
        p->contacts[i] = (struct kap_step_contact){ kap_handler_ref(w->contacts[person][i]),
                                                    (int64_t)i * 2 * KAP_MINUTE };
    *step = (struct kap_step_people){ .after_ns = (int64_t)steps->n++ * STEP_NS, .v = p, .n = 1 };
    return step;
}

static inline uint64_t schedule_revision(void *ctx)
{
    return ((const struct world *)ctx)->revision;
}

static inline struct kap_steps *schedule_steps(void *ctx, struct kap_str schedule, int64_t now_ns)
{
    const struct world *w = ctx;
    if (!kap_str_is(schedule, "ops"))
        return NULL;
    struct kap_steps *steps = kap_steps_new();
    add_step(w, steps, on_call_at(now_ns))->selection = KAP_PEOPLE_ON_CALL;
    add_step(w, steps, on_call_at(now_ns + SHIFT_NS))->selection = KAP_PEOPLE_NEXT;
    add_step(w, steps, ROTATION)->selection = KAP_PEOPLE_FIXED;
    steps->repeat_ns = w->rounds_ns;
    steps->until_ns = now_ns - now_ns % SHIFT_NS + SHIFT_NS;
    return steps;
}

static inline struct kap_steps *schedule_person(void *ctx, struct kap_str id)
{
    struct kap_steps *steps = kap_steps_new();
    for (size_t i = 0; i < PEOPLE; i++)
        if (kap_str_is(id, people[i]))
            (void)add_step(ctx, steps, i);
    steps->n = 1;
    return steps;
}

static inline struct kap_handler *schedule_contact(void *ctx, struct kap_str id)
{
    const struct world *w = ctx;
    for (size_t i = 0; i < PEOPLE; i++)
        for (size_t k = 0; k < CONTACTS; k++)
            if (kap_str_eq(w->contacts[i][k]->id, id))
                return kap_handler_ref(w->contacts[i][k]);
    return NULL;
}

/* --- the log and the outbox --- */

static inline void note_row(struct world *w, struct kap_row_name row)
{
    const struct kap_sym *topic = kap_sym(row.topic), *id = kap_sym(row.id);
    for (size_t i = 0; i < w->nrows; i++)
        if (w->rows[i][0] == topic && w->rows[i][1] == id)
            return;
    assert_in_range(w->nrows, 0, ROWS_MAX - 1);
    w->rows[w->nrows][0] = topic;
    w->rows[w->nrows++][1] = id;
}

static inline struct kap_row_name row_at(const struct world *w, size_t i)
{
    return (struct kap_row_name){ kap_sym_str(w->rows[i][0]), kap_sym_str(w->rows[i][1]) };
}

/* Appends "(x -y)": x is open, and y has ended. */
static inline void list_alerts(const struct kap_event *group, struct kap_buf *out)
{
    for (size_t i = 0; i < group->nrows; i++) {
        const struct kap_grouped_alert a = kap_group_get_alert(group, i);
        kap_buf_addf(out, "%s%s%.*s", i ? " " : "(", a.level ? "" : "-", KAP_STR_ARG(a.id));
    }
    kap_buf_addc(out, ')');
}

static inline void enqueue(struct world *w, struct kap_event *ev, struct kap_str handler, bool is_late)
{
    struct kap_event_state state = { .time_ns = ev->time_ns };
    struct kap_handler *h = kap_topics_find_handler(leader(w), ev->topic, handler);
    assert_non_null(h);
    assert_true(kap_event_is_group(ev) || kap_topics_get_state(leader(w), ev->topic, ev->id, &state, NULL));
    w->last = (struct notification){ kap_sym(ev->topic),
                                     kap_sym(ev->id),
                                     kap_sym(handler),
                                     kap_sym(((const struct endpoint *)h->options)->url),
                                     ev->level,
                                     ev->previous,
                                     kap_notification_tag(state.time_ns, ev->level, ev->nth),
                                     is_late,
                                     kap_event_is_group(ev) ? kap_event_ref(ev) : NULL };
    kap_handler_unref(h);
    KAP_GROW(w->outbox, w->outbox_cap, w->npending + 1);
    w->outbox[w->npending++] = w->last;
    kap_buf_addf(&w->sent, "%s%s:%s", w->sent.n ? " " : "", w->last.url->s,
                 ev->nth == KAP_NTH_ACKNOWLEDGEMENT ? "acknowledged" : kap_level_name(ev->level));
    if (w->last.group)
        list_alerts(ev, &w->sent);
    kap_buf_reset(&w->message);
    kap_buf_add(&w->message, ev->message);
    if (w->on_queued)
        w->on_queued(w, &w->last);
}

static inline void log_event(struct world *w, const struct kap_buf *packed, struct kap_str note, bool is_new)
{
    struct kap_event *copy;
    assert_int_equal(kap_event_decode(kap_buf_str(packed), &copy, NULL), KAP_OK);
    kap_topics_apply_as_follower(follower(w), copy, note, is_new, w->now_ns);
    kap_event_unref(copy);
}

static inline void log_notification(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    kap_event_encode(ev, &packed);
    if (note.n)
        log_event(ctx, &packed, note, false);
    if (handler.n) /* An internal handler needs no outbox. */
        enqueue(ctx, ev, handler, true);
}

static inline void log_row(void *ctx, struct kap_row_name row, int64_t time_ns)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    note_row(ctx, row);
    (void)kap_topics_pack_row(leader(ctx), row, &packed);
    kap_topics_load_row(follower(ctx), row, kap_buf_str(&packed), false);
}

static inline void log_topic_deletion(void *ctx, struct kap_str topic)
{
    kap_topics_delete(follower(ctx), topic);
}

static inline void pass_command(void *ctx, struct kap_str command)
{
    kap_topics_execute(leader(ctx), command);
}

static inline void accept_event(void *ctx, struct kap_event *ev)
{
    struct world *w = ctx;
    KAP_AUTO_BUF struct kap_buf packed = { 0 }, note = { 0 };
    struct kap_decision d = { .note = &note };
    note_row(w, (struct kap_row_name){ ev->topic, ev->id });
    kap_event_encode(ev, &packed);
    kap_topics_apply(leader(w), ev, w->now_ns, &d);
    log_event(w, &packed, kap_buf_str(&note), true);
    for (size_t i = 0; i < d.n; i++)
        enqueue(w, ev, d.ids[i], false);
    kap_decision_done(&d);
}

static inline bool is_among(const struct kap_sym *url, const char *prefix)
{
    return prefix && kap_str_has_prefix(kap_sym_str(url), kap_str(prefix));
}

static inline void log_result(void *w, const struct kap_notification_result *r)
{
    const bool is_shown = kap_topics_record_result(leader(w), r);
    if (r->result != KAP_RESULT_RETRYING)
        (void)kap_topics_record_result(follower(w), r);
    else if (is_shown)
        log_row(w, r->row, 0);
}

static inline void report(struct world *w, const struct notification *n, enum kap_send_result result)
{
    const struct kap_notification_result r = {
        { kap_sym_str(n->topic), kap_sym_str(n->id) }, kap_sym_str(n->handler), n->tag, n->level, result, w->now_ns
    };
    if (n->group)
        kap_event_spread_result(n->group, r.handler, result, w->now_ns, log_result, w);
    else
        log_result(w, &r);
    if (w->on_ended)
        w->on_ended(w, n, result);
}

/* One attempt at each pending notification. True: some have ended. */
static inline bool deliver(struct world *w)
{
    const size_t n = w->is_stalled ? 0 : w->npending;
    size_t left = w->npending - n;
    for (size_t i = 0; i < n; i++) {
        const struct notification one = w->outbox[i];
        const bool fails = is_among(one.url, w->failing);
        report(w, &one,
               fails                            ? KAP_RESULT_RETRYING
               : is_among(one.url, w->refusing) ? KAP_RESULT_REFUSED
                                                : KAP_RESULT_SENT);
        if (fails)
            w->outbox[left++] = one;
        else
            kap_event_unref(one.group);
    }
    w->npending = left;
    return left < n;
}

/* --- what else the table asks --- */

static inline int64_t world_time(void *ctx)
{
    return ((const struct world *)ctx)->now_ns;
}

static inline int64_t world_mono_time(void *ctx)
{
    const struct world *w = ctx;
    return w->now_ns - w->stepped_ns;
}

static inline bool has_followers(void *ctx)
{
    return true;
}

static inline bool has_pending(void *ctx, struct kap_row_name row)
{
    const struct world *w = ctx;
    for (size_t i = 0; i < w->npending; i++)
        if (kap_str_eq(kap_sym_str(w->outbox[i].topic), row.topic) && kap_str_eq(kap_sym_str(w->outbox[i].id), row.id))
            return true;
    return false;
}

static inline bool task_facts(void *ctx, struct kap_str id, struct kap_task_facts *ret)
{
    const struct world *w = ctx;
    *ret = w->deleted && kap_str_is(id, w->deleted) ? (struct kap_task_facts){ KAP_TASK_IS_DELETED } : w->task;
    return w->graph;
}

static inline struct kap_graph *task_graph(void *ctx, struct kap_str task)
{
    return kap_graph_ref(((const struct world *)ctx)->graph);
}

static inline size_t elders(void *ctx, const struct kap_listed_alert *a, struct kap_arena *arena,
                            struct kap_row_name *ret, size_t most)
{
    *ret = ((const struct world *)ctx)->elder;
    return ret->id.n && !kap_str_eq(ret->id, a->id);
}

static inline struct kap_storm storm(void *ctx, const struct kap_listed_alert *a, bool holds_page)
{
    const struct world *w = ctx;
    bool has_others = false;
    for (char id[] = "x"; id[0] <= 'z'; id[0]++)
        has_others |= kap_topics_get_row_level(leader(w), (struct kap_row_name){ KAP_STR("t"), kap_str(id) }) !=
                      KAP_LEVEL_OK;
    return (struct kap_storm){ 1, holds_page && has_others };
}

static inline void cover(void *ctx, struct kap_row_name row, struct kap_str by, struct kap_str note,
                         struct kap_str sent_to, struct kap_str filter, int64_t expires_ns)
{
    kap_buf_addf(&((struct world *)ctx)->covered, "%.*s by %.*s", KAP_STR_ARG(row.id), KAP_STR_ARG(by));
}

/* --- members --- */

/* It has the definitions, and no rows. */
static inline struct kap_topics *member_new(struct world *w, struct kap_alert_changes *changes)
{
    const struct kap_topics_options options = { .types = endpoint_types,
                                                .persist = !w->is_volatile,
                                                .clock = &w->clock,
                                                .silences = w->silences,
                                                .changes = changes,
                                                .store = { .ctx = w, .delete_topic = log_topic_deletion },
                                                .driver = { .ctx = w,
                                                            .notify = log_notification,
                                                            .changed = log_row,
                                                            .raise = accept_event,
                                                            .command = pass_command,
                                                            .has_followers = has_followers,
                                                            .has_peers = has_followers,
                                                            .has_pending = has_pending,
                                                            .get_task = task_facts,
                                                            .get_graph = task_graph,
                                                            .find_earlier_alerts = elders,
                                                            .find_storm = w->has_storm ? storm : NULL,
                                                            .copy_acknowledgement = cover } };
    struct kap_topics *ts = kap_topics_new(&options);
    struct kap_error err;
    kap_topics_set_schedules(
        ts, &(struct kap_schedules){ w, schedule_revision, schedule_steps, schedule_person, schedule_contact });
    for (size_t i = 0; i < w->nhandlers; i++)
        OK(kap_topics_put_handler(ts, &w->handlers[i], &err), &err);
    return ts;
}

/* `changes` may be NULL; the world frees it. */
static inline struct world *world_new(struct kap_alert_changes *changes)
{
    struct world *w = KAP_NEW(struct world);
    w->clock = (struct kap_clock){ world_time, world_mono_time, w };
    w->now_ns = START_NS + KAP_HOUR;
    w->silences = kap_silences_new();
    w->changes = changes;
    for (size_t i = 0; i < PEOPLE; i++)
        for (size_t k = 0; k < CONTACTS; k++)
            set_contact(w, i, k, NULL);
    for (size_t i = 0; i < MEMBERS; i++)
        w->members[i] = member_new(w, i ? NULL : changes);
    return w;
}

static inline void world_free(struct world *w)
{
    kap_alert_changes_free(w->changes);
    for (size_t i = 0; i < MEMBERS; i++)
        kap_topics_free(w->members[i]);
    for (size_t i = 0; i < w->nhandlers; i++)
        kap_handler_spec_done(&w->handlers[i]);
    for (size_t i = 0; i < PEOPLE; i++)
        for (size_t k = 0; k < CONTACTS; k++)
            kap_handler_unref(w->contacts[i][k]);
    kap_silences_free(w->silences);
    kap_graph_unref(w->graph);
    kap_buf_done(&w->sent);
    kap_buf_done(&w->message);
    kap_buf_done(&w->covered);
    for (size_t i = 0; i < w->npending; i++)
        kap_event_unref(w->outbox[i].group);
    kap_free(w->outbox);
    kap_free(w);
}

static inline int world_setup(void **cmocka_state)
{
    *cmocka_state = world_new(NULL);
    return 0;
}

static inline int world_teardown(void **cmocka_state)
{
    world_free(*cmocka_state);
    return 0;
}

/* Defines a test that gets a new world as `w`. */
#define WORLD_TEST(name) WORLD_TEST_WITH(name, world_setup, world_teardown)
#define WORLD_TEST_WITH(name, setup, teardown) \
    static void name##_in(struct world *w); \
    TEST_WITH(name, setup, teardown) \
    { \
        name##_in(*cmocka_state); \
    } \
    static void name##_in(struct world *w)

static inline void check_same_rows(const struct world *w, struct kap_topics *a, struct kap_topics *b)
{
    KAP_AUTO_BUF struct kap_buf ours = { 0 }, theirs = { 0 };
    for (size_t i = 0; i < w->nrows; i++) {
        kap_buf_reset(&ours);
        kap_buf_reset(&theirs);
        (void)kap_topics_pack_row(a, row_at(w, i), &ours);
        (void)kap_topics_pack_row(b, row_at(w, i), &theirs);
        if (!kap_str_eq(kap_buf_str(&ours), kap_buf_str(&theirs)))
            fail_msg("the members differ in the row %s of %s", w->rows[i][1]->s, w->rows[i][0]->s);
    }
}

/* Does all that is due now. Returns when more will be. */
static inline int64_t run_due(struct world *w)
{
    for (int turns = 0;; turns++, w->now_ns += KAP_US) {
        assert_in_range(turns, 0, 100);
        const int64_t wait_ns = kap_topics_run(leader(w), true);
        if (deliver(w) || wait_ns == 0)
            continue;
        const int64_t follower_wait_ns = kap_topics_run(follower(w), false);
        return KAP_MIN(wait_ns, follower_wait_ns);
    }
}

/* After an input, which takes a millisecond. */
static inline void settle(struct world *w)
{
    w->now_ns += KAP_US;
    (void)run_due(w);
    w->now_ns += KAP_MS;
    (void)run_due(w);
    check_same_rows(w, leader(w), follower(w));
}

/* The table runs only when it has asked for that. */
static inline void advance(struct world *w, int64_t by_ns)
{
    const int64_t until_ns = w->now_ns + by_ns;
    for (int64_t wait_ns = run_due(w); wait_ns <= until_ns - w->now_ns; wait_ns = run_due(w))
        w->now_ns += wait_ns;
    w->now_ns = KAP_MAX(w->now_ns, until_ns);
    check_same_rows(w, leader(w), follower(w));
}

/* As if the machine was suspended. */
static inline void jump(struct world *w, int64_t by_ns)
{
    w->now_ns += by_ns;
    settle(w);
}

/* Sets the wall clock, while no time passes. */
static inline void step_clock(struct world *w, int64_t by_ns)
{
    w->stepped_ns += by_ns;
    jump(w, by_ns);
}

static inline void change_leader(struct world *w)
{
    kap_topics_stop_leading(leader(w));
    w->leader = 1 - w->leader;
    settle(w);
}

static inline void restart(struct world *w, size_t member)
{
    struct kap_topics *ts = member_new(w, member ? NULL : w->changes);
    for (size_t i = 0; i < w->nrows; i++) {
        KAP_AUTO_BUF struct kap_buf packed = { 0 };
        if (kap_topics_pack_row(w->members[member], row_at(w, i), &packed))
            kap_topics_load_row(ts, row_at(w, i), kap_buf_str(&packed), true);
    }
    kap_topics_free(w->members[member]);
    w->members[member] = ts;
    settle(w);
}

/* --- inputs --- */

static inline void forget_definition(struct world *w, const char *topic, const char *id)
{
    for (size_t i = w->nhandlers; i-- > 0;) {
        if (strcmp(w->handlers[i].topic, topic) != 0 || strcmp(w->handlers[i].id, id) != 0)
            continue;
        kap_handler_spec_done(&w->handlers[i]);
        w->handlers[i] = w->handlers[--w->nhandlers];
    }
}

/* `more`: further members in YAML, each after a comma. */
static inline void define(struct world *w, const char *topic, const char *id, const char *kind, const char *url,
                          const char *more)
{
    KAP_AUTO_FREE char *yaml = kap_asprintf("{topic: '%s', id: %s, kind: %s, options: {url: '%s'}%s}", topic, id, kind,
                                            url, more);
    struct kap_error err;
    forget_definition(w, topic, id);
    assert_in_range(w->nhandlers, 0, HANDLERS_MAX - 1);
    w->handlers[w->nhandlers++] = spec_of(yaml);
    for (size_t i = 0; i < MEMBERS; i++)
        OK(kap_topics_put_handler(w->members[i], &w->handlers[w->nhandlers - 1], &err), &err);
    settle(w);
}

/* A handler of the topic t, whose ID and URL are its kind. */
static inline void add_handler(struct world *w, const char *kind, const char *more)
{
    define(w, "t", kind, kind, strcmp(kind, "oncall") == 0 ? "ops" : kind, more);
}

static inline void undefine(struct world *w, const char *topic, const char *id)
{
    forget_definition(w, topic, id);
    for (size_t i = 0; i < MEMBERS; i++)
        (void)kap_topics_delete_handler(w->members[i], kap_str(topic), kap_str(id));
    settle(w);
}

static inline struct kap_event *event_now(struct world *w, const char *topic, const char *id, enum kap_level level)
{
    struct kap_event *ev = sample_event(topic, id, level);
    ev->time_ns = w->now_ns;
    ev->duration_ns = 0;
    ev->nth = w->nth++;
    return ev;
}

/* Takes the event. */
static inline void submit(struct world *w, struct kap_event *ev)
{
    accept_event(w, ev);
    kap_event_unref(ev);
    settle(w);
}

/* Of the ID x in the topic t. */
static inline void raise_level(struct world *w, enum kap_level level)
{
    submit(w, event_now(w, "t", "x", level));
}

/* Empties the command. */
static inline void execute(struct world *w, struct kap_buf *command)
{
    kap_topics_execute(leader(w), kap_buf_str(command));
    kap_buf_done(command);
    settle(w);
}

/* Takes the definition. */
static inline void put_silence(struct world *w, json_t *definition)
{
    struct kap_silence s;
    struct kap_error err;
    OK(kap_silence_read(definition, w->now_ns, &s, &err), &err);
    json_decref(definition);
    kap_silences_put(w->silences, &s);
    settle(w);
}

static inline void silence(struct world *w, const char *yaml)
{
    put_silence(w, tree_of(yaml));
}

static inline void drop_silence(struct world *w, const char *id)
{
    kap_silences_drop(w->silences, kap_str(id));
    settle(w);
}

static inline void post_open_ended(struct world *w, struct kap_open_ended_alert alert)
{
    struct kap_buf command = { 0 };
    alert.time_ns = alert.since_ns = w->now_ns;
    alert.summary = alert.key;
    struct kap_event *ev = kap_open_ended_event_new(&alert);
    kap_command_post(ev, 0, KAP_NO_EXPIRY_NS, &command);
    kap_event_unref(ev);
    execute(w, &command);
}

/* The silence has the ID "TOPIC-ID". `like`: see kap_listed_alert_add_to_silence(). */
static inline void acknowledge(struct world *w, struct kap_row_name row, const char *by, struct kap_silence_alert like)
{
    struct kap_listing *l = kap_listing_new(leader(w));
    const struct kap_listed_alert *a = kap_listing_find(l, row.topic, row.id);
    KAP_AUTO_FREE char *id = kap_asprintf("%.*s-%.*s", KAP_STR_ARG(row.topic), KAP_STR_ARG(row.id));
    json_t *alerts = json_array();
    assert_non_null(a);
    kap_listed_alert_add_to_silence(a, like, alerts);
    kap_listing_free(l);
    put_silence(w, json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "id", id, "kind", "on-it", "until", "ok", "author", by,
                             "comment", "a note", "alerts", alerts));
}

/* --- results --- */

/* What was queued since the previous check. */
#define SENT(w, text) \
    do { \
        STR_EQ(kap_buf_str(&(w)->sent), (text)); \
        kap_buf_reset(&(w)->sent); \
    } while (0)

struct listed { /* of an alert; all zero: it is not listed */
    enum kap_level level;
    int64_t changed_ns;
    bool is_inhibited;
    struct kap_listed_escalation escalation; /* the first one */
};

static inline struct listed listed(struct kap_topics *ts, struct kap_row_name row)
{
    struct kap_listing *l = kap_listing_new(ts);
    const struct kap_listed_alert *a = kap_listing_find(l, row.topic, row.id);
    struct listed ret = { 0 };
    if (a)
        ret = (struct listed){ a->level, a->changed_ns, a->is_inhibited };
    if (a && a->nescalations)
        ret.escalation = a->escalations[0];
    kap_listing_free(l);
    return ret;
}

static inline void add_unreached(void *ctx, const struct kap_unreached_alerts *u)
{
    kap_unreached_write_text(u, ctx);
}

#define UNREACHED(w, text) \
    do { \
        KAP_AUTO_BUF struct kap_buf all_ = { 0 }; \
        kap_topics_each_unreached(leader(w), add_unreached, &all_); \
        STR_EQ(kap_buf_str(&all_), (text)); \
    } while (0)

#endif
