/* Implements pager_server.h. */
#include "pager_server.h"

#include "alerts/handlers/handlers.h"
#include "alerts/notify/dispatcher/dispatch_impl.h"
#include "alerts/state/events/posted_event.h"
#include "api/v1/health/problem_checks.h"
#include "base/memory/mem.h"
#include "base/encoding/json_member.h"
#include "base/time/duration.h"
#include "oncall/successions.h"

#include <setjmp.h>
#include <cmocka.h>

static const char *const names[PEOPLE] = { "ann", "ben", "eva" };

/* A notification in the outbox. As with the replicated log, only the first one of an alert and contact is dispatched. */
struct pending {
    struct pending *next;
    struct kap_dispatch_delivery delivery;
    bool is_dispatched;
};

struct server {
    struct server_options options;
    struct kap_topics *topics;
    struct kap_silences *silences;
    struct kap_dispatch *dispatch;
    void *twilio_config;
    /* With `has_real_schedule`, these two replace `contacts` and the functions that stand in for the schedule. */
    struct kap_definitions *definitions;
    struct kap_oncall *oncall;
    struct kap_handler *contacts[PEOPLE][2];
    size_t ncontacts;
    /* The `after` of the first contact, and the number of changes of the contacts. */
    int64_t first_after_ns;
    uint64_t revision;
    struct kap_row_name rows[ALERTS];
    /* The position of each open alert in the order of their beginnings, and 0 for the others. */
    uint64_t began[ALERTS];
    struct pending *outbox[ALERTS];
    bool has_outbox_changed;
    uint64_t counter;
    /* The message whose request is being built. */
    struct message message;
};

static int64_t get_time(const struct server *s)
{
    return kap_clock_wall(s->options.clock);
}

static int parse_alert(struct kap_str id)
{
    int64_t alert;
    assert_true(kap_str_to_i64(id, &alert));
    return (int)alert;
}

/* --- The outbox --- */

static void queue_notification(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note)
{
    struct server *s = ctx;
    struct pending **at = &s->outbox[parse_alert(ev->id)];
    while (*at)
        at = &(*at)->next;
    *at = KAP_NEW(struct pending);
    (*at)->delivery = (struct kap_dispatch_delivery){ kap_event_ref(ev), kap_sym_str(kap_sym(handler)), ++s->counter, 0,
                                                      get_time(s) };
    s->has_outbox_changed = true;
}

static struct pending **find_first_pending(struct server *s, int alert, struct kap_str handler)
{
    struct pending **at = &s->outbox[alert];
    while (!kap_str_eq((*at)->delivery.handler, handler))
        at = &(*at)->next;
    return at;
}

static void remove_pending(struct pending **at)
{
    struct pending *p = *at;
    *at = p->next;
    kap_event_unref(p->delivery.ev);
    kap_free(p);
}

static void dispatch_outbox(struct server *s)
{
    for (int alert = 0; alert < ALERTS && s->has_outbox_changed; alert++)
        for (struct pending *p = s->outbox[alert]; p; p = p->next)
            if (!p->is_dispatched && *find_first_pending(s, alert, p->delivery.handler) == p) {
                p->is_dispatched = true;
                kap_dispatch_send_all(s->dispatch, &p->delivery, 1, NULL, 0);
            }
    s->has_outbox_changed = false;
}

static void record_outcomes(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n)
{
    static const enum kap_send_result results[] = {
        [KAP_SENT] = KAP_RESULT_SENT, [KAP_RETRY] = KAP_RESULT_RETRYING, [KAP_GIVE_UP] = KAP_RESULT_REFUSED
    };
    struct server *s = ctx;
    for (const struct kap_dispatch_outcome *o = outcomes; o < outcomes + n; o++) {
        const struct kap_event *ev = o->ev;
        const struct kap_notification_result result = { .row = { ev->topic, ev->id },
                                                        .handler = o->handler,
                                                        .tag = kap_notification_tag(ev->time_ns, ev->level, ev->nth),
                                                        .level = ev->level,
                                                        .result = o->is_dropped ? KAP_RESULT_NONE : results[o->verdict],
                                                        .wall_ns = get_time(s) };
        (void)kap_topics_record_result(s->topics, &result);
        if (o->verdict != KAP_RETRY)
            remove_pending(find_first_pending(s, parse_alert(ev->id), o->handler));
    }
    s->has_outbox_changed = true;
}

/* --- Incidents and acknowledgements --- */

static bool is_one_incident(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *title)
{
    unsigned sites = 0;
    for (size_t i = 0; i < n; i++)
        sites |= (unsigned)(events[i]->level != KAP_LEVEL_OK) << get_site(parse_alert(events[i]->id));
    return __builtin_popcount(sites) == 1;
}

/* Lists the alerts of the same rule first, as the server does. */
static size_t find_earlier_alerts(void *ctx, const struct kap_listed_alert *a, struct kap_arena *arena,
                                  struct kap_row_name *ret, size_t most)
{
    const struct server *s = ctx;
    const int alert = parse_alert(a->id);
    size_t n = 0;
    for (int i = 0; i < ALERTS && n < most; i++) {
        const int other = (get_rule(alert) * HOSTS + i) % ALERTS;
        if (get_site(other) == get_site(alert) && s->began[other] && s->began[other] < s->began[alert])
            ret[n++] = s->rows[other];
    }
    return n;
}

/* Takes over the reference to the definition. */
static void put_silence(struct server *s, json_t *definition)
{
    struct kap_silence silence;
    assert_int_equal(kap_silence_read(definition, get_time(s), &silence, NULL), KAP_OK);
    json_decref(definition);
    kap_silences_put(s->silences, &silence);
}

/* Stores an acknowledgement or a handover in place of the row's earlier one. `like` has the flags of its entry. */
static void put_response(struct server *s, struct kap_row_name row, struct kap_str by, struct kap_silence_alert like)
{
    struct kap_listing *listing = kap_listing_new(s->topics);
    json_t *entries = json_array();
    kap_listed_alert_add_to_silence(kap_listing_find(listing, row.topic, row.id), like, entries);
    kap_listing_free(listing);
    put_silence(s, json_pack("{s:s%, s:s, s:s, s:s%, s:o}", "id", row.id.p, row.id.n, "kind", "on-it", "until", "ok",
                             "author", by.p, by.n, "alerts", entries));
}

/* With `sent_to`, the acknowledgement covers the incident. */
static void acknowledge_row(void *ctx, struct kap_row_name row, struct kap_str by, struct kap_str note,
                            struct kap_str sent_to, struct kap_str filter, int64_t expires_ns)
{
    put_response(ctx, row, by, (struct kap_silence_alert){ .covers_incident = sent_to.n > 0, .sent_to = sent_to });
}

void server_hand_over(struct server *s, int alert, int person)
{
    put_response(s, s->rows[alert], kap_str(names[person]),
                 (struct kap_silence_alert){ .notifies = true, .handed_by = KAP_STR("a user") });
}

static void read_ack_time(void *ret_ns, const struct kap_silence *silence, const struct kap_silence_alert *a)
{
    *(int64_t *)ret_ns = silence->created_ns;
}

int64_t server_get_ack_time(struct server *s, int alert)
{
    const struct kap_row_name row = s->rows[alert];
    struct kap_alert_timestamps timestamps;
    int64_t ack_ns = 0;
    if (kap_topics_get_timestamps(s->topics, row, &timestamps))
        (void)kap_silences_find_ack(s->silences, row.topic, row.id, &timestamps, get_time(s), read_ack_time, &ack_ns);
    return ack_ns;
}

void server_silence(struct server *s, int rule, int seconds)
{
    const char *topic = s->rows[(size_t)rule * HOSTS].topic.p;
    put_silence(s, json_pack("{s:s, s:s, s:o}", "id", topic, "topic", topic, "duration", json_sprintf("%ds", seconds)));
}

/* --- Links, as in api/console/links --- */

static bool make_token(void *ctx, const struct kap_link_env *links, const struct kap_event *ev, char *ret)
{
    struct server *s = ctx;
    struct message *m = &s->message;
    memcpy(ret, "token", sizeof "token");
    if (m->nalerts) /* This is the second token of the message, for its receipt. */
        return true;
    for (size_t i = 0; i < links->nevents; i++)
        m->levels[parse_alert(links->events[i]->id)] = links->events[i]->level;
    m->nalerts = (int)links->nevents;
    m->link.contact = links->handler;
    m->link.made_ns = get_time(s) / KAP_S * KAP_S;
    m->link.alert = parse_alert(ev->id);
    m->link.level = ev->level;
    m->link.is_summary = links->is_summary;
    m->link.is_incident = links->is_incident;
    return kap_topics_get_message_scope(s->topics, links->handler, links->events, links->nevents, &m->link.scope);
}

/* Marks the open alerts that the message's link or receipt stands for. */
static void find_linked_alerts(struct server *s, const struct message *m, bool is_receipt, bool ret[ALERTS])
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const bool is_incident = m->link.is_incident && !is_receipt, names_alert = is_incident || !m->link.is_summary;
    struct kap_row_name incident[ALERTS];
    struct kap_message_rows rows = { incident, 0, m->link.contact };
    if (!names_alert)
        rows = kap_topics_find_message_rows(s->topics, &m->link.scope, arena);
    for (int a = 0; a < ALERTS && is_incident; a++)
        if (get_site(a) == get_site(m->link.alert) && kap_topics_was_sent_to(s->topics, s->rows[a], m->link.contact))
            rows.v[rows.n++] = s->rows[a];
    kap_topics_remove_unsent_rows(s->topics, &rows, m->link.made_ns, m->is_call || is_receipt);
    ret[m->link.alert] = names_alert && s->began[m->link.alert];
    for (size_t i = 0; i < rows.n; i++)
        ret[parse_alert(rows.v[i].id)] = s->began[parse_alert(rows.v[i].id)] != 0;
}

void server_acknowledge(struct server *s, const struct message *m)
{
    bool is_linked[ALERTS] = { false };
    find_linked_alerts(s, m, false, is_linked);
    for (int a = 0; a < ALERTS; a++)
        if (is_linked[a] && (!m->is_call || kap_topics_get_row_level(s->topics, s->rows[a]) <= m->link.level))
            acknowledge_row(s, s->rows[a], kap_str(names[m->person]), KAP_STR(""),
                            m->link.is_incident ? m->link.contact : KAP_STR(""), KAP_STR(""), 0);
}

void server_report_outcome(struct server *s, const struct message *m, enum kap_miss miss)
{
    bool is_linked[ALERTS] = { false };
    find_linked_alerts(s, m, true, is_linked);
    for (int a = 0; a < ALERTS; a++) {
        KAP_AUTO_BUF struct kap_buf command = { 0 };
        if (!is_linked[a])
            continue;
        kap_command_unanswered(s->rows[a], m->link.contact, m->link.made_ns + KAP_S, miss, &command);
        kap_topics_execute(s->topics, kap_buf_str(&command));
    }
}

/* --- Problems --- */

struct problem_search {
    struct kap_str topic;
    bool is_found;
};

static void note_unreached(void *ctx, const struct kap_unreached_alerts *u)
{
    struct problem_search *search = ctx;
    search->is_found |= kap_str_eq(u->topic, search->topic);
}

static void note_stuck_handler(void *ctx, const struct kap_dispatch_stats *stats)
{
    struct problem_search *search = ctx;
    search->is_found |= kap_str_eq(stats->topic, search->topic) && stats->stuck_ns >= KAP_HANDLER_STUCK_NS;
}

bool server_has_problem(struct server *s, int rule)
{
    struct problem_search search = { s->rows[(size_t)rule * HOSTS].topic };
    kap_topics_each_unreached(s->topics, note_unreached, &search);
    kap_dispatch_each_stats(s->dispatch, note_stuck_handler, &search);
    return search.is_found;
}

/* --- People and the schedule --- */

/* Appends a step with `n` people, beginning with the person `first`. */
static struct kap_step_people *add_step(const struct server *s, struct kap_steps *steps, size_t first, size_t n)
{
    struct kap_step_people *step = &steps->v[steps->n];
    *step = (struct kap_step_people){ .after_ns = (int64_t)steps->n++ * s->options.step_ns,
                                      .v = KAP_ARENA_ARRAY(steps->arena, struct kap_step_person, n + 1),
                                      .n = n };
    for (size_t i = 0; i < n; i++) {
        struct kap_step_contact *contacts = KAP_ARENA_ARRAY(steps->arena, struct kap_step_contact, s->ncontacts);
        for (size_t k = 0; k < s->ncontacts; k++)
            contacts[k] = (struct kap_step_contact){ kap_handler_ref(s->contacts[first + i][k]),
                                                     k ? 2 * KAP_MINUTE : s->first_after_ns };
        step->v[i] = (struct kap_step_person){ kap_str(names[first + i]), contacts, s->ncontacts };
    }
    return step;
}

static struct kap_steps *get_steps(void *ctx, struct kap_str schedule, int64_t now_ns)
{
    const struct server *s = ctx;
    const size_t on_call = now_ns >= s->options.shift_ns, team = (size_t)s->options.team;
    struct kap_steps *steps = kap_steps_new();
    for (int i = 0; i <= s->options.repeats_first_step; i++)
        add_step(s, steps, on_call, 1)->selection = KAP_PEOPLE_ON_CALL;
    add_step(s, steps, (on_call + 1) % team, team > 1)->selection = KAP_PEOPLE_NEXT;
    add_step(s, steps, 0, team)->selection = KAP_PEOPLE_FIXED;
    steps->repeat_ns = s->options.repeat_ns;
    steps->until_ns = on_call ? INT64_MAX : s->options.shift_ns;
    return steps;
}

static struct kap_steps *get_person(void *ctx, struct kap_str id)
{
    struct kap_steps *steps = kap_steps_new();
    for (size_t i = 0; i < PEOPLE; i++)
        if (kap_str_is(id, names[i]))
            (void)add_step(ctx, steps, i, 1);
    return steps;
}

static struct kap_handler *find_contact(void *ctx, struct kap_str id)
{
    const struct server *s = ctx;
    for (size_t i = 0; i < PEOPLE; i++)
        for (size_t k = 0; k < s->ncontacts; k++)
            if (kap_str_eq(s->contacts[i][k]->id, id))
                return kap_handler_ref(s->contacts[i][k]);
    return NULL;
}

static uint64_t get_revision(void *ctx)
{
    return ((const struct server *)ctx)->revision;
}

static void add_contact(struct server *s, bool is_call)
{
    for (size_t i = 0; i < PEOPLE; i++) {
        KAP_AUTO_FREE char *id = kap_asprintf("%s/twilio-%zu", names[i], s->ncontacts + 1);
        json_auto_t *options = json_pack("{s:o, s:b}", "to", json_sprintf("+1202555011%zu", i), "call", is_call);
        char none[] = "";
        const struct kap_handler_spec spec = {
            .topic = none, .id = id, .kind = none, .match = none, .options = options
        };
        struct kap_handler_env env;
        struct kap_error err;
        kap_topics_get_env(s->topics, &kap_handler_twilio, &env);
        assert_int_equal(kap_handler_new(&kap_handler_twilio, &spec, &env, &s->contacts[i][s->ncontacts], &err),
                         KAP_OK);
    }
    s->ncontacts++;
}

static void delete_contacts(struct server *s)
{
    for (size_t i = 0; i < PEOPLE; i++)
        for (size_t k = 0; k < s->ncontacts; k++)
            kap_handler_unref(s->contacts[i][k]);
    s->ncontacts = 0;
}

/* The second contact always makes calls. As in the server, it gets the ID of the deleted one. */
void server_delete_first_contacts(struct server *s)
{
    assert_int_equal(s->ncontacts, 2);
    delete_contacts(s);
    add_contact(s, true);
    s->first_after_ns = 2 * KAP_MINUTE;
    s->revision++;
}

/* --- The real schedule --- */

/* Takes over the reference to the definition. */
static void define_on_call(struct server *s, enum kap_oncall_kind kind, json_t *definition)
{
    struct kap_error err;
    if (kap_oncall_put(s->oncall, kind, definition, KAP_HOST_FULL_ACCESS, NULL, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    json_decref(definition);
}

static json_t *make_contact(size_t person, bool is_call, const char *after)
{
    return json_pack("{s:s, s:s, s:{s:o, s:b}}", "kind", "twilio", "after", after, "options", "to",
                     json_sprintf("+1202555011%zu", person), "call", is_call);
}

static json_t *make_step(const char *notify, int64_t after_ns)
{
    return json_pack("{s:s, s:o}", "notify", notify, "after", json_sprintf("%ds", (int)(after_ns / KAP_S)));
}

static void start_real_schedule(struct server *s)
{
    const enum contacts kinds = s->options.contacts;
    s->definitions = kap_definitions_memory_new();
    assert_int_equal(
        kap_oncall_new(&(struct kap_oncall_options){ s->options.clock, s->definitions, s->topics }, &s->oncall, NULL),
        KAP_OK);
    for (size_t i = 0; i < PEOPLE; i++) {
        json_t *contacts = json_pack("[o]", make_contact(i, kinds == ONLY_CALL || kinds == TWO_CALLS, "0s"));
        if (kinds == SMS_THEN_CALL || kinds == TWO_CALLS)
            json_array_append_new(contacts, make_contact(i, true, "2m"));
        define_on_call(s, KAP_ONCALL_PERSON, json_pack("{s:s, s:o}", "id", names[i], "contacts", contacts));
    }
    /* The nights begin on Friday, 4 October 2024. */
    json_t *rotation = json_pack("{s:[sss], s:s, s:s}", "people", names[0], names[1], names[2], "change", "mon 09:00",
                                 "from", "2024-09-30");
    json_t *steps = json_pack("[ooo]", make_step("on-call", 0), make_step("next", s->options.step_ns),
                              make_step("everybody", 2 * s->options.step_ns));
    define_on_call(s, KAP_ONCALL_SCHEDULE,
                   json_pack("{s:s, s:[o], s:o, s:o}", "id", "team", "rotations", rotation, "steps", steps, "repeat",
                             json_sprintf("%ds", (int)(s->options.repeat_ns / KAP_S))));
}

void server_add_absence(struct server *s, int person, int64_t from_ns, int64_t to_ns)
{
    json_t *absence = json_pack("{s:s}", "person", names[person]);
    kap_json_set_time(absence, "from", from_ns);
    kap_json_set_time(absence, "to", to_ns);
    define_on_call(s, KAP_ONCALL_ABSENCE, absence);
}

void server_remove_person(struct server *s, int person, int successor)
{
    assert_int_equal(kap_oncall_pass_duties(s->oncall, kap_str(names[person]), kap_str(names[successor]), NULL),
                     KAP_OK);
    assert_int_equal(kap_oncall_drop(s->oncall, KAP_ONCALL_PERSON, kap_str(names[person]), NULL), KAP_OK);
}

/* --- Starting, running and stopping --- */

/* Returns an enabled [twilio] section with the default `call-interval`. */
static void *make_twilio_config(void)
{
    char *config = KAP_ARRAY(char, kap_handler_twilio.config_size);
    kap_handler_twilio.config_init(config);
    for (const struct kap_prop *p = kap_handler_twilio.config_props; p->kind != KAP_PROP_END; p++) {
        void *field = config + p->offset;
        if (p->kind == KAP_PROP_BOOL)
            *(bool *)field = true;
        else if (p->kind == KAP_PROP_STRING)
            *(struct kap_str *)field = KAP_STR("http://twilio.invalid");
    }
    return config;
}

static void fill_env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    static struct kap_str console;
    struct server *s = ctx;
    console = KAP_STR("http://console.invalid");
    *ret = (struct kap_handler_env){ .config = s->twilio_config,
                                     .nconfigs = type == &kap_handler_twilio,
                                     .links = { .consoles = { &console, 1 }, .token = make_token },
                                     .ctx = s };
}

static void add_rule(struct server *s, int rule)
{
    KAP_AUTO_FREE char *topic = kap_asprintf("rule%d", rule);
    json_auto_t *options = json_pack("{s:s}", "schedule", "team");
    char kind[] = "oncall", none[] = "";
    const struct kap_handler_spec spec = {
        .topic = topic, .id = kind, .kind = kind, .match = none, .options = options
    };
    struct kap_error err;
    assert_int_equal(kap_topics_put_handler(s->topics, &spec, &err), KAP_OK);
    for (int alert = rule * HOSTS; get_rule(alert) == rule; alert++) {
        KAP_AUTO_FREE char *id = kap_asprintf("%d", alert);
        s->rows[alert] = (struct kap_row_name){ kap_sym_str(kap_sym_c(topic)), kap_sym_str(kap_sym_c(id)) };
    }
}

static void apply_event(void *ctx, struct kap_event *ev)
{
    struct server *s = ctx;
    struct kap_decision decision = { 0 };
    const int alert = parse_alert(ev->id);
    s->counter++;
    s->began[alert] = ev->level == KAP_LEVEL_OK ? 0 : s->began[alert] ? s->began[alert] : s->counter;
    kap_topics_apply(s->topics, ev, get_time(s), &decision);
    kap_decision_done(&decision);
}

struct server *server_new(const struct server_options *options)
{
    struct server *s = KAP_NEW(struct server);
    s->options = *options;
    s->twilio_config = make_twilio_config();
    s->silences = kap_silences_new();
    s->topics = kap_topics_new(&(struct kap_topics_options){
        .types = kap_handler_types,
        .persist = true,
        .env = fill_env,
        .env_ctx = s,
        .clock = options->clock,
        .silences = s->silences,
        .new_outage_after_ns = options->new_outage_after_ns,
        .driver = { .ctx = s,
                    .notify = queue_notification,
                    .raise = apply_event,
                    .find_earlier_alerts = find_earlier_alerts,
                    .copy_acknowledgement = acknowledge_row },
    });
    kap_topics_set_schedules(s->topics,
                             &(struct kap_schedules){ s, get_revision, get_steps, get_person, find_contact });
    add_contact(s, options->contacts == ONLY_CALL || options->contacts == TWO_CALLS);
    if (options->contacts == SMS_THEN_CALL || options->contacts == TWO_CALLS)
        add_contact(s, true);
    if (options->has_real_schedule)
        start_real_schedule(s);
    for (int rule = 0; rule < RULES; rule++)
        add_rule(s, rule);
    s->dispatch = kap_dispatch_new(&(struct kap_dispatch_options){ .topics = s->topics,
                                                                   .clock = options->clock,
                                                                   .seed = options->seed,
                                                                   .done = record_outcomes,
                                                                   .describe = is_one_incident,
                                                                   .ctx = s,
                                                                   .single_messages = 3 });
    /* The dispatcher's HTTP thread ends here, and run_next_job() does its work. */
    kap_dispatch_stop(s->dispatch);
    s->dispatch->is_stopping = false;
    return s;
}

void server_free(struct server *s)
{
    s->dispatch->is_stopping = true;
    kap_dispatch_free(s->dispatch);
    for (int alert = 0; alert < ALERTS; alert++)
        while (s->outbox[alert])
            remove_pending(&s->outbox[alert]);
    kap_oncall_stop(s->oncall);
    kap_oncall_free(s->oncall);
    if (s->definitions)
        kap_definitions_memory_free(s->definitions);
    kap_topics_free(s->topics);
    kap_silences_free(s->silences);
    delete_contacts(s);
    kap_free(s->twilio_config);
    kap_free(s);
}

void server_raise(struct server *s, int alert, enum kap_level level)
{
    struct kap_event *ev = kap_event_new();
    ev->topic = ev->task = ev->name = s->rows[alert].topic;
    ev->id = ev->group = ev->message = s->rows[alert].id;
    ev->details = ev->category = KAP_STR("");
    ev->node = KAP_STR("alert2");
    ev->run = KAP_STR("1");
    ev->time_ns = get_time(s);
    ev->nth = (uint32_t)++s->counter;
    ev->level = level;
    ev->recoverable = true;
    apply_event(s, ev);
    kap_event_unref(ev);
}

void server_post(struct server *s, int alert)
{
    const struct kap_row_name row = s->rows[alert];
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    struct kap_event *ev = kap_open_ended_event_new(&(struct kap_open_ended_alert){ .origin = KAP_ORIGIN_OPSGENIE,
                                                                                    .topic = row.topic,
                                                                                    .key = row.id,
                                                                                    .name = row.topic,
                                                                                    .level = KAP_LEVEL_CRITICAL,
                                                                                    .time_ns = get_time(s),
                                                                                    .since_ns = get_time(s),
                                                                                    .summary = row.id });
    ev->id = row.id;
    kap_command_post(ev, 0, KAP_NO_EXPIRY_NS, &command);
    kap_event_unref(ev);
    kap_topics_execute(s->topics, kap_buf_str(&command));
}

/* Passes the dispatcher's next request to the provider instead of libcurl. Returns false if there is none. */
static bool run_next_job(struct server *s)
{
    struct kap_dispatch *d = s->dispatch;
    kap_lock(&d->lock);
    (void)dispatch_run_wakeups(d);
    struct job *j = dispatch_take_job(&d->http_jobs);
    kap_unlock(&d->lock);
    if (!j)
        return false;
    s->message = (struct message){ 0 };
    if (!dispatch_build_request(d, j))
        return true;
    s->message.person = j->http->out.body.p[strlen("To=%2B1202555011")] - '0';
    s->message.is_call = kap_str_has_suffix(j->http->out.url, KAP_STR("Calls.json"));
    j->http->status = s->options.on_request(s->options.ctx, &s->message);
    for (size_t i = 0; i < j->n; i++)
        j->attempts[i].verdict = j->http->status == 201 ? KAP_SENT : j->http->status == 401 ? KAP_GIVE_UP : KAP_RETRY;
    dispatch_finish_job(d, j, "Twilio has failed", true);
    return true;
}

void server_run(struct server *s)
{
    (void)kap_topics_run(s->topics, true);
    dispatch_outbox(s);
    while (run_next_job(s))
        dispatch_outbox(s);
}
