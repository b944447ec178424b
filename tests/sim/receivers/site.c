/* Runs the members of the simulated site, with their definitions and their faults. site.h describes the functions. */
#include "site.h"
#include "wakeups.h"

#include "alerts/handlers/handlers.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"
#include "config/definitions/heartbeats.h"

#define STEP_NS (100 * KAP_MS)
/* After these times, gossip declares a silent member dead, and the address of a killed one refuses connections. */
#define DEAD_AFTER_NS (7 * KAP_S)
#define REFUSES_AFTER_NS KAP_S
#define CHECKPOINT_AGE_NS (10 * KAP_S) /* A restarted task processes the points of this time again. */

const char *const topic_names[TOPICS] = { "db", "web" };

/* --- Definitions --- */

/* Returns the configuration of all members, which lasts as long as the program. */
static const struct kap_config *get_config(bool combines_messages)
{
    const char *const env[] = { combines_messages ? "KAPACITOR_ALERT_SINGLE_MESSAGES=3"
                                                  : "KAPACITOR_ALERT_SINGLE_MESSAGES=0",
                                "KAPACITOR_HOSTNAME=member",
                                "KAPACITOR_PAGERDUTY2_ENABLED=true",
                                "KAPACITOR_PAGERDUTY2_URL=http://pager.invalid/",
                                "KAPACITOR_PAGERDUTY2_ROUTING_KEY=single",
                                "KAPACITOR_JSM_ENABLED=true",
                                "KAPACITOR_JSM_API_KEY=secret-key",
                                "KAPACITOR_JSM_URL=http://teams.invalid/alerts",
                                "KAPACITOR_SLACK_0_ENABLED=true",
                                "KAPACITOR_SLACK_0_URL=http://chat.invalid/",
                                "KAPACITOR_TWILIO_ENABLED=true",
                                "KAPACITOR_TWILIO_URL=http://phone.invalid",
                                "KAPACITOR_TWILIO_ACCOUNT_SID=AC1",
                                "KAPACITOR_TWILIO_AUTH_TOKEN=secret-token",
                                "KAPACITOR_TWILIO_FROM=+12025550100",
                                NULL };
    static struct kap_config *configs[2];
    struct kap_config **config = &configs[combines_messages];
    const struct kap_config_args args = { .path = "/dev/null", .env = env, .handlers = kap_handler_types };
    struct kap_error err;
    if (!*config && kap_config_load(&args, config, &err) != KAP_OK)
        kap_abort("%s", err.msg);
    return *config;
}

static json_t *describe_handler(const struct site *s, enum receiver r, const char *topic)
{
    static const char *const kinds[RECEIVERS] = { "pagerduty2", "pagerduty2", "slack", "post", "oncall", "jsm" };
    json_t *options = r == GROUP_PAGER ? json_pack("{s:s}", "routing-key", topic)
                      : r == WEBHOOK ? json_pack("{s:s, s:s}", "url", "http://hook.invalid/", "format", "alertmanager")
                      : r == PHONE   ? json_pack("{s:s}", "schedule", topic)
                      : r == TEAMS   ? json_pack("{s:[s]}", "teams-list", topic)
                                     : json_object();
    json_t *handler = json_pack("{s:s, s:s, s:o}", "id", receiver_names[r], "kind", kinds[r], "options", options);
    if (r == GROUP_PAGER || r == WEBHOOK)
        json_object_set_new(
            handler, "group",
            json_pack("{s:[], s:I, s:I}", "by", "wait", (json_int_t)KAP_S, "interval", (json_int_t)GROUP_INTERVAL_NS));
    if (s->options.has_reminders)
        json_object_set_new(handler, "repeat", json_integer(REPEAT_NS));
    return handler;
}

static void declare_handler(struct kap_topics *topics, const char *topic, json_t *handler)
{
    struct kap_handler_spec spec;
    struct kap_error err;
    if (kap_handler_spec_read(handler, topic, &spec, &err) != KAP_OK ||
        kap_topics_put_handler(topics, &spec, &err) != KAP_OK)
        kap_abort("%s", err.msg);
    kap_handler_spec_done(&spec);
}

static void declare_handlers(const struct site *s, struct kap_topics *topics)
{
    for (int t = 0; t < TOPICS; t++)
        for (enum receiver r = 0; r < RECEIVERS; r++) {
            if (!(s->options.receivers >> r & 1))
                continue;
            json_auto_t *handler = describe_handler(s, r, topic_names[t]);
            declare_handler(topics, topic_names[t], handler);
            if (r != TEAMS)
                continue;
            json_auto_t *second = describe_handler(s, r, "noc");
            json_object_set_new(second, "id", json_string("teams-noc"));
            declare_handler(topics, topic_names[t], second);
        }
}

static void declare_heartbeat(struct kap_topics *topics)
{
    json_auto_t *body = json_pack("{s:s, s:s}", "interval", "10s", "topic", "db");
    struct kap_heartbeat_rule *rule;
    struct kap_error err;
    if (kap_heartbeat_rule_read(KAP_STR("backup"), body, &rule, &err) != KAP_OK)
        kap_abort("%s", err.msg);
    kap_topics_set_heartbeat(topics, KAP_STR("backup"), rule);
}

static void apply_response(struct member *m, size_t index)
{
    const struct response *r = &m->responses[index];
    struct kap_silences *silences = process_get_alerts(m->process)->silences;
    KAP_AUTO_FREE char *id = kap_asprintf("response-%zu", index);
    struct kap_silence silence;
    struct kap_error err;
    if (!r->definition) {
        kap_silences_drop(silences, kap_str(id));
        return;
    }
    json_object_set_new(r->definition, "id", json_string(id));
    if (kap_silence_read(r->definition, r->created_ns, &silence, &err) != KAP_OK)
        kap_abort("%s", err.msg);
    kap_silences_put(silences, &silence);
}

static void store_response(struct member *m, size_t index, struct response r)
{
    json_decref(m->responses[index].definition);
    m->responses[index] = r;
    apply_response(m, index);
    kap_alerts_schedule_work(process_get_alerts(m->process));
}

void site_put_response(struct member *m, size_t index, json_t *definition)
{
    store_response(m, index, (struct response){ ++m->site->version, definition, site_get_member_time(m->site) });
}

/* Copies the newer responses of another member, as the catalog does. */
static void copy_responses(struct member *m, const struct member *from)
{
    for (size_t i = 0; i < RESPONSES; i++) {
        const struct response *r = &from->responses[i];
        if (r->version > m->responses[i].version)
            store_response(m, i, (struct response){ r->version, json_incref(r->definition), r->created_ns });
    }
}

/* --- Members --- */

static bool is_running(const struct member *m)
{
    return m->process && !m->faults[IS_PAUSED];
}

bool site_is_reachable(const struct member *m)
{
    return is_running(m) && !m->faults[IS_UNPLUGGED];
}

static bool is_cut_off(const struct member *m)
{
    return m->faults[IS_PARTITIONED] || m->faults[IS_UNPLUGGED];
}

static bool is_connected(void *member)
{
    return !((const struct member *)member)->faults[IS_UNPLUGGED];
}

static int send_request(void *member, const struct request *r)
{
    const struct member *m = member;
    return receivers_handle_request(&m->site->receivers, m->node, r);
}

/* Tells the member what its failure detector would know about the others. */
static void report_liveness(struct member *m)
{
    static const char *const ids[MEMBERS_MAX] = { "m0", "m1", "m2" };
    const struct site *s = m->site;
    struct kap_member_life lives[MEMBERS_MAX];
    for (int i = 0; i < s->options.nmembers; i++) {
        const struct member *other = &s->members[i];
        const int64_t since_ns = other == m ? 0 : KAP_MAX(other->faulty_since_ns, m->faulty_since_ns);
        const int64_t away_ns = since_ns ? s->sim->now_ns - since_ns : 0;
        lives[i] = (struct kap_member_life){
            .id = kap_str(ids[i]),
            .life = away_ns > DEAD_AFTER_NS ? KAP_LIFE_DEAD : KAP_LIFE_ALIVE,
            .refuses = !other->process && !is_cut_off(m) && !is_cut_off(other) && away_ns > REFUSES_AFTER_NS,
        };
    }
    kap_replog_set_members(process_get_alerts(m->process)->replog, lives, (size_t)s->options.nmembers);
}

static void start_member(struct member *m)
{
    struct site *s = m->site;
    m->process = process_new(&(struct process_options){ .node = m->node,
                                                        .disk = m->disk,
                                                        .config = get_config(s->options.combines_messages),
                                                        .network = { s->sim, m, is_connected, send_request } });
    m->nstarts++;
    struct kap_alerts *alerts = process_get_alerts(m->process);
    declare_handlers(s, alerts->topics);
    declare_heartbeat(alerts->topics);
    people_declare_schedules(m);
    for (size_t i = 0; i < RESPONSES; i++)
        apply_response(m, i);
    report_liveness(m);
    process_run(m->process);
}

static void kill_member(struct member *m)
{
    const struct site *s = m->site;
    sim_crash(s->sim, m->node);
    process_kill(KAP_STEAL(m->process));
    const int64_t checkpoint_ns = m->npoints ? s->points[m->npoints - 1].time_ns - CHECKPOINT_AGE_NS : 0;
    /* A checkpoint waits until its events are stored, so it has no point of a backlog that was processed just now. */
    while (m->npoints &&
           (s->points[m->npoints - 1].time_ns > checkpoint_ns || m->processed_ns[m->npoints - 1] == s->sim->now_ns))
        m->npoints--;
}

static void update_links(struct site *s)
{
    sim_heal_all(s->sim);
    for (int from = 0; from < s->options.nmembers; from++)
        for (int to = 0; to < s->options.nmembers; to++)
            if (from != to && (is_cut_off(&s->members[from]) || is_cut_off(&s->members[to])))
                sim_cut(s->sim, from, to);
}

void site_change_fault(struct site *s, int member, enum member_fault fault, int by)
{
    static const char *const names[MEMBER_FAULTS] = { "partitioned", "unplugged", "killed", "paused" };
    struct member *m = &s->members[member];
    m->faults[fault] += by;
    sim_trace(s->sim, "FAULT: m%d is %s%s", member, m->faults[fault] ? "" : "no longer ", names[fault]);
    const bool is_faulty = is_cut_off(m) || m->faults[IS_KILLED] || m->faults[IS_PAUSED];
    m->faulty_since_ns = !is_faulty ? 0 : m->faulty_since_ns ? m->faulty_since_ns : s->sim->now_ns;
    update_links(s);
    if (m->faults[IS_KILLED] && m->process) {
        kill_member(m);
    } else if (!m->faults[IS_KILLED] && !m->process) {
        sim_restart(s->sim, member, m);
        start_member(m);
    }
    if (m->process && m->faults[IS_PAUSED] && !sim_is_paused(s->sim, member))
        sim_pause(s->sim, member);
    else if (!m->faults[IS_PAUSED] && sim_is_paused(s->sim, member))
        sim_resume(s->sim, member);
}

void site_set_clocks(struct site *s, int64_t ahead_ns)
{
    sim_trace(s->sim, "FAULT: the clocks are %lld s ahead", (long long)(ahead_ns / KAP_S));
    s->clocks_ahead_ns = ahead_ns;
    for (int i = 0; i < s->options.nmembers; i++)
        sim_set_wall_offset(s->sim, i, ahead_ns);
}

static void on_datagram(void *member, int from, int kind, struct kap_str bytes)
{
    struct member *m = member;
    process_receive(m->process, from, bytes);
    process_run(m->process);
}

static void on_wake(void *member)
{
    process_run(((struct member *)member)->process);
}

/* Adds the rows that have changed on a leader to the trace, with their notification logs. */
static void trace_rows(struct member *m)
{
    static const char *const results[] = { "none", "queued", "retrying", "sent", "refused" };
    static const char *const incidents[] = { "", ", acknowledged", ", stale" };
    const struct kap_alerts *alerts = process_get_alerts(m->process);
    for (enum alert a = 0; a < ALERTS && alerts->is_deciding; a++) {
        const struct kap_row_name row = m->site->sources[a].row;
        const struct kap_active_alert *o = kap_row_find(alerts->topics, row.topic, row.id);
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        for (const struct kap_nflog_entry *r = o ? o->nflog : NULL; r && r < o->nflog + o->nflog_count; r++)
            kap_buf_addf(&text, "\n      row m%d %s %s %s, %s: %s %s, known %#x%s%s%s", m->node, row.topic.p, row.id.p,
                         kap_level_name(o->level), kap_sym_str(r->handler).p, kap_level_name(r->requested_level),
                         results[r->result], kap_nflog_get_known_levels(r), r->is_skipped ? ", skipped" : "",
                         r->is_due_again ? ", due again" : "", incidents[r->incident]);
        if (text.n && m->traced[a] != kap_str_hash(kap_buf_str(&text)))
            fprintf(stderr, "%s\n", text.p + 1);
        m->traced[a] = kap_str_hash(kap_buf_str(&text));
    }
}

static void run_step(void *site)
{
    struct site *s = site;
    struct member *const end = s->members + s->options.nmembers;
    sources_run(s);
    for (struct member *m = s->members; m < end; m++) {
        if (!is_running(m))
            continue;
        for (const struct member *from = s->members; from < end; from++)
            if (is_running(from) && !is_cut_off(from) && !is_cut_off(m))
                copy_responses(m, from);
        report_liveness(m);
        process_run(m->process);
        if (s->sim->only)
            trace_rows(m);
    }
    sim_at(s->sim, s->sim->now_ns + STEP_NS, run_step, s);
}

struct site *site_new(uint64_t seed, const struct site_options *options)
{
    wakeups_remove(options->removed_wakeups);
    static const struct sim_ops ops = { .datagram = on_datagram, .wake = on_wake };
    struct site *s = KAP_NEW(struct site);
    s->options = *options;
    s->sim = sim_new(seed);
    s->sim->only = getenv("KAP_TRACE");
    receivers_init(&s->receivers, s->sim);
    sources_create(s);
    for (int i = 0; i < options->nmembers; i++)
        s->members[i] = (struct member){ .site = s, .node = sim_add(s->sim, &ops, &s->members[i]), .disk = disk_new() };
    for (int i = 0; i < options->nmembers; i++)
        start_member(&s->members[i]);
    run_step(s);
    sim_run(s->sim, 5 * KAP_S);
    return s;
}

void site_free(struct site *s)
{
    for (struct member *m = s->members; m < s->members + s->options.nmembers; m++) {
        if (m->process)
            process_kill(m->process);
        disk_free(m->disk);
        for (size_t i = 0; i < RESPONSES; i++)
            json_decref(m->responses[i].definition);
    }
    for (size_t i = 0; i < PEOPLE; i++)
        kap_handler_unref(s->contacts[i]);
    receivers_done(&s->receivers);
    sim_free(s->sim);
    kap_free(s);
}
