/* The sources of the simulated site's alerts. They make the events and commands that the alert node and the APIs of a
 * server would make. site.h describes the functions. */
#include "site.h"

#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* Prometheus repeats its alerts at this interval, also the resolved ones, and lets them expire after four of them. */
#define RESEND_NS (10 * KAP_S)
#define PING_NS (2 * KAP_S)

static const struct {
    const char *topic, *name, *key;
} descriptions[ALERTS] = {
    [DISK_A] = { "db", "disk", "disk:a" },
    [DISK_B] = { "db", "disk", "disk:b" },
    [LOAD] = { "web", "load", "load:a" },
    [DOWN_IN_DB] = { "db", "SiteDown", "critical" },
    [DOWN_IN_WEB] = { "web", "SiteDown", "critical" },
    [SLOW] = { "web", "Slow", "warning" },
    [TICKET] = { "db", KAP_ORIGIN_OPSGENIE, "ticket" },
    [PAGE] = { "web", KAP_ORIGIN_PERSON, "help" },
    [BACKUP] = { "db", KAP_ORIGIN_HEARTBEAT, "backup" },
};

static void send_command(struct member *m, const struct kap_buf *command)
{
    kap_alerts_send_command(process_get_alerts(m->process), kap_buf_str(command));
}

/* --- Tasks --- */

static void add_point(struct site *s, enum alert alert, enum kap_level level)
{
    struct point p = { alert, level, s->sources[alert].level, site_get_time(s), 0, s->sources[alert].began_ns };
    for (size_t i = 0; i < s->npoints; i++)
        if (s->points[i].alert == alert)
            p.after_ns = s->points[i].time_ns;
    if (s->npoints == POINTS_MAX)
        kap_abort("too many points");
    s->points[s->npoints++] = p;
}

/* Raises the event of an alert node with stateChangesOnly(). */
static void raise_event(struct member *m, const struct point *p)
{
    struct kap_event *ev = kap_event_new();
    ev->topic = kap_str(descriptions[p->alert].topic);
    ev->task = ev->name = kap_str(descriptions[p->alert].name);
    ev->id = ev->group = ev->message = kap_str(descriptions[p->alert].key);
    ev->details = ev->category = KAP_STR("");
    ev->node = KAP_STR("alert2");
    ev->run = KAP_STR("1");
    const struct kap_tag host = { kap_sym_c("host"), ev->id };
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&host, 1);
    ev->time_ns = p->time_ns;
    ev->sequence = (uint64_t)p->time_ns;
    ev->after_ns = p->after_ns;
    ev->duration_ns = p->time_ns - p->began_ns;
    ev->level = p->level;
    ev->previous = p->previous;
    ev->replica = m->nstarts;
    ev->recoverable = ev->reports_all_changes = ev->is_of_entry = true;
    kap_alerts_collect(process_get_alerts(m->process), ev);
    kap_event_unref(ev);
}

/* Agents keep their points until the member takes them. Its tasks get them only while it is in a view. */
static void process_points(struct member *m)
{
    struct kap_str leader;
    const struct kap_alerts *alerts = process_get_alerts(m->process);
    while (m->npoints < m->site->npoints && kap_replog_view(alerts->replog, &leader, 1) && !alerts->blocks_tasks &&
           alerts->inbox.events.n < 100) {
        m->processed_ns[m->npoints] = m->site->sim->now_ns;
        raise_event(m, &m->site->points[m->npoints++]);
    }
}

/* --- Prometheus --- */

/* Returns the event that POST /api/v2/alerts makes of the alert. The caller owns it. */
static struct kap_event *make_posted_event(const struct site *s, enum alert alert, int64_t ends_ns)
{
    json_auto_t *json = json_pack("{s:{s:s, s:s, s:s}}", "labels", "alertname", descriptions[alert].name, "severity",
                                  descriptions[alert].key, "topic", descriptions[alert].topic);
    struct kap_event *ev = kap_event_new();
    kap_json_set_time(json, "endsAt", ends_ns);
    ev->time_ns = site_get_member_time(s);
    ev->duration_ns = KAP_MAX(ev->time_ns - s->sources[alert].began_ns, 0);
    ev->topic = kap_str(descriptions[alert].topic);
    ev->task = ev->name = kap_str(descriptions[alert].name);
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    ev->category = KAP_STR("");
    ev->recoverable = ev->reports_all_changes = true;
    kap_posted_event_set_labels(ev, json_object_get(json, "labels"));
    ev->level = ends_ns <= ev->time_ns ? KAP_LEVEL_OK : kap_labels_get_level(ev->tags);
    kap_posted_event_set_fields(ev, json);
    kap_labels_set_texts(ev);
    return ev;
}

static void post_to_all_members(struct site *s, enum alert alert)
{
    const struct source *source = &s->sources[alert];
    const int64_t ends_ns = source->level == KAP_LEVEL_OK ? source->ended_ns : site_get_time(s) + 4 * RESEND_NS;
    struct kap_event *ev = make_posted_event(s, alert, ends_ns);
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_post(ev, source->began_ns, ends_ns, &command);
    kap_event_unref(ev);
    for (struct member *m = s->members; m < s->members + s->options.nmembers; m++)
        if (site_is_reachable(m))
            send_command(m, &command);
}

/* --- Opsgenie's API, and pages by hand --- */

static void send_open_ended(struct member *m, enum alert alert, enum kap_level level)
{
    const int64_t now_ns = site_get_member_time(m->site);
    const struct kap_str key = kap_str(descriptions[alert].key);
    struct kap_event *ev = kap_open_ended_event_new(&(struct kap_open_ended_alert){
        descriptions[alert].name, kap_str(descriptions[alert].topic), key, key, level, now_ns, now_ns, key });
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (level == KAP_LEVEL_OK)
        kap_command_close(&(struct kap_close){ ev->id, now_ns }, &command);
    else
        kap_command_post(ev, 0, KAP_NO_EXPIRY_NS, &command);
    kap_event_unref(ev);
    send_command(m, &command);
    kap_alerts_store(process_get_alerts(m->process)); /* A member stores such a request before it responds. */
}

/* --- All sources --- */

void sources_create(struct site *s)
{
    for (enum alert a = 0; a < ALERTS; a++) {
        struct kap_event *ev = make_posted_event(s, a, 0);
        const struct kap_str key = kap_str(descriptions[a].key);
        const struct kap_str id = a <= LOAD   ? key
                                  : a <= SLOW ? ev->id
                                              : kap_open_ended_make_id(descriptions[a].name, key, ev->arena);
        s->sources[a].row = (struct kap_row_name){ ev->topic, kap_sym_str(kap_sym(id)) };
        kap_event_unref(ev);
    }
}

void sources_set_level(struct site *s, enum alert alert, enum kap_level level, struct member *to)
{
    struct source *source = &s->sources[alert];
    if (alert >= DOWN_IN_DB && alert <= SLOW && level != KAP_LEVEL_OK)
        level = alert == SLOW ? KAP_LEVEL_WARNING : KAP_LEVEL_CRITICAL;
    else if (alert == BACKUP && level != KAP_LEVEL_OK)
        level = KAP_LEVEL_CRITICAL;
    if (level == source->level && alert != TICKET && alert != PAGE)
        return;
    sim_trace(s->sim, "SOURCE: %.*s %.*s is %s", KAP_STR_ARG(source->row.topic), KAP_STR_ARG(source->row.id),
              kap_level_name(level));
    if (source->level == KAP_LEVEL_OK)
        source->began_ns = site_get_time(s);
    source->ended_ns = site_get_time(s);
    if (alert <= LOAD)
        add_point(s, alert, level);
    source->level = level;
    if (alert >= DOWN_IN_DB && alert <= SLOW)
        post_to_all_members(s, alert);
    else if ((alert == TICKET || alert == PAGE) && site_is_reachable(to))
        send_open_ended(to, alert, level);
}

void sources_run(struct site *s)
{
    struct member *last = &s->members[s->options.nmembers - 1];
    for (struct member *m = s->members; m <= last; m++)
        if (site_is_reachable(m))
            process_points(m);
    for (enum alert a = DOWN_IN_DB; a <= SLOW && s->sim->now_ns % RESEND_NS == 0; a++)
        if (s->sources[a].began_ns)
            post_to_all_members(s, a);
    if (s->sim->now_ns % PING_NS == 0 && s->sources[BACKUP].level == KAP_LEVEL_OK && last->process &&
        !last->faults[IS_PAUSED]) {
        KAP_AUTO_BUF struct kap_buf command = { 0 };
        kap_command_ping(KAP_STR("backup"), site_get_member_time(s), &command);
        send_command(last, &command);
    }
}
