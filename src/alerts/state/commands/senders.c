/* The commands that carry what other programs send: posted and forwarded alerts, and the signs of heartbeats. */
#include "alerts/state/commands/commands.h"

#include "alerts/state/events/forwarded_event.h"
#include "alerts/state/lifecycle/annotations.h"
#include "alerts/state/lifecycle/forwarded.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/posted.h"

/* --- Posted alerts --- */

void kap_command_post(const struct kap_event *ev, int64_t starts_ns, int64_t ends_ns, struct kap_buf *out)
{
    kap_add_u64(out, POST);
    add_time(out, starts_ns);
    add_time(out, ends_ns);
    kap_event_encode(ev, out);
}

void kap_command_waited_post(const struct kap_post *p, struct kap_buf *out)
{
    kap_add_u64(out, WAITED_POST);
    add_time(out, p->waited_ns);
    add_time(out, p->starts_ns);
    add_time(out, p->ends_ns);
    kap_event_encode(p->ev, out);
}

void kap_command_execute_post(struct kap_topics *ts, struct kap_reader *r, int64_t waited_ns,
                              struct kap_effects *effects)
{
    struct kap_post p = { .starts_ns = (int64_t)kap_get_le64(r, "number"), .waited_ns = waited_ns };
    p.ends_ns = (int64_t)kap_get_le64(r, "number");
    if (r->bad || kap_event_decode(r->in, &p.ev, NULL) != KAP_OK)
        return;
    kap_heartbeats_note_post(ts, p.ev, waited_ns, effects);
    kap_posted_apply(ts, &p, effects);
    kap_event_unref(p.ev);
}

void kap_command_close(const struct kap_close *c, struct kap_buf *out)
{
    kap_add_u64(out, c->has_waited ? WAITED_CLOSE : CLOSE);
    kap_add_str(out, c->id);
    add_time(out, c->time_ns);
}

void kap_command_execute_close(struct kap_topics *ts, struct kap_reader *r, bool has_waited,
                               struct kap_effects *effects)
{
    struct kap_close c = { .id = kap_get_bytes(r, "event"), .has_waited = has_waited };
    c.time_ns = get_wall_time(r);
    if (!r->bad)
        kap_posted_close(ts, &c, effects);
}

void kap_command_annotate(const struct kap_annotation *a, struct kap_buf *out)
{
    kap_add_u64(out, ANNOTATE);
    kap_add_str(out, a->id);
    kap_add_str(out, a->name);
    kap_add_str(out, a->text);
}

void kap_command_execute_annotate(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_annotation a = { .id = kap_get_bytes(r, "event") };
    a.name = kap_get_bytes(r, "name");
    a.text = kap_get_bytes(r, "text");
    if (!r->bad)
        kap_annotation_apply(ts, &a, effects);
}

/* --- Alerts that cells forward --- */

void kap_command_forward(const struct kap_forwarded_post *p, struct kap_buf *out)
{
    kap_add_u64(out, FORWARD);
    add_time(out, p->expires_ns);
    add_time(out, p->no_data_ns);
    add_time(out, p->started_ns);
    kap_event_encode(p->ev, out);
}

void kap_command_execute_forward(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_forwarded_post p = { .expires_ns = (int64_t)kap_get_le64(r, "number") };
    p.no_data_ns = (int64_t)kap_get_le64(r, "number");
    p.started_ns = (int64_t)kap_get_le64(r, "number");
    if (r->bad || kap_event_decode(r->in, &p.ev, NULL) != KAP_OK)
        return;
    if (kap_event_is_forwarded(p.ev))
        kap_forwarded_apply(ts, &p, effects);
    kap_event_unref(p.ev);
}

/* --- Heartbeats --- */

void kap_command_ping(struct kap_str name, int64_t time_ns, struct kap_buf *out)
{
    kap_add_u64(out, PING);
    kap_add_str(out, name);
    add_time(out, time_ns);
}

void kap_command_execute_ping(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    const struct kap_str name = kap_get_bytes(r, "heartbeat");
    const int64_t time_ns = get_wall_time(r);
    if (!r->bad)
        kap_heartbeats_note_ping(ts, name, time_ns, effects);
}

void kap_command_failed_ping(const struct kap_failed_ping *ping, struct kap_buf *out)
{
    kap_add_u64(out, FAILED_PING);
    kap_add_str(out, ping->name);
    add_time(out, ping->time_ns);
    kap_add_str(out, ping->report);
    add_time(out, ping->waited_ns);
}

void kap_command_execute_failed_ping(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_failed_ping ping = { .name = kap_get_bytes(r, "heartbeat") };
    ping.time_ns = get_wall_time(r);
    ping.report = kap_get_bytes(r, "report");
    ping.waited_ns = get_wall_time(r);
    if (!r->bad && ping.report.n)
        kap_heartbeats_note_failure(ts, &ping, effects);
}

void kap_command_firing_rule(const struct kap_firing_rule *rule, struct kap_buf *out)
{
    kap_add_u64(out, FIRING_RULE);
    kap_add_str(out, rule->task);
    kap_add_str(out, rule->alertname);
    add_time(out, rule->time_ns);
}

void kap_command_execute_firing_rule(struct kap_topics *ts, struct kap_reader *r, struct kap_effects *effects)
{
    struct kap_firing_rule rule = { .task = kap_get_bytes(r, "task") };
    rule.alertname = kap_get_bytes(r, "name");
    rule.time_ns = get_wall_time(r);
    if (!r->bad)
        kap_heartbeats_note_evaluation(ts, &rule, effects);
}
