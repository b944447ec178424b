/* The people of the simulated site: their schedules, and what they do about alerts. site.h describes the functions. */
#include "site.h"

#include "alerts/handlers/handlers.h"
#include "base/memory/mem.h"

static const char *const names[PEOPLE] = { "ann", "ben" };

/* --- Schedules --- */

static void add_step(const struct site *s, struct kap_steps *steps, size_t person)
{
    struct kap_step_contact *contact = KAP_ARENA_NEW(steps->arena, struct kap_step_contact);
    struct kap_step_person *p = KAP_ARENA_NEW(steps->arena, struct kap_step_person);
    *contact = (struct kap_step_contact){ .handler = kap_handler_ref(s->contacts[person]) };
    *p = (struct kap_step_person){ kap_str(names[person]), contact, 1 };
    steps->v[steps->n] = (struct kap_step_people){ .after_ns = (int64_t)steps->n * KAP_MINUTE, .v = p, .n = 1 };
    steps->n++;
}

static struct kap_steps *get_steps(void *site, struct kap_str schedule, int64_t now_ns)
{
    struct kap_steps *steps = kap_steps_new();
    for (size_t i = 0; i < PEOPLE; i++)
        add_step(site, steps, i);
    return steps;
}

static struct kap_steps *get_person(void *site, struct kap_str id)
{
    struct kap_steps *steps = kap_steps_new();
    for (size_t i = 0; i < PEOPLE; i++)
        if (kap_str_is(id, names[i]))
            add_step(site, steps, i);
    return steps;
}

static struct kap_handler *find_contact(void *site, struct kap_str id)
{
    const struct site *s = site;
    for (size_t i = 0; i < PEOPLE; i++)
        if (kap_str_eq(s->contacts[i]->id, id))
            return kap_handler_ref(s->contacts[i]);
    return NULL;
}

static uint64_t get_revision(void *site)
{
    return 0;
}

static struct kap_handler *create_contact(struct kap_topics *topics, size_t person)
{
    KAP_AUTO_FREE char *id = kap_asprintf("%s/twilio", names[person]);
    json_auto_t *options = json_pack("{s:o}", "to", json_sprintf("+1202555011%zu", person));
    char none[] = "";
    const struct kap_handler_spec spec = { .topic = none, .id = id, .kind = none, .match = none, .options = options };
    struct kap_handler_env env;
    struct kap_handler *contact;
    struct kap_error err;
    kap_topics_get_env(topics, &kap_handler_twilio, &env);
    if (kap_handler_new(&kap_handler_twilio, &spec, &env, &contact, &err) != KAP_OK)
        kap_abort("%s", err.msg);
    return contact;
}

void people_declare_schedules(struct member *m)
{
    struct kap_topics *topics = process_get_alerts(m->process)->topics;
    for (size_t i = 0; i < PEOPLE; i++)
        if (!m->site->contacts[i])
            m->site->contacts[i] = create_contact(topics, i);
    kap_topics_set_schedules(topics,
                             &(struct kap_schedules){ m->site, get_revision, get_steps, get_person, find_contact });
}

/* --- Actions --- */

void people_respond(struct member *m, enum alert alert, bool hands_over)
{
    const struct kap_row_name row = m->site->sources[alert].row;
    struct kap_listing *listing = kap_listing_new(process_get_alerts(m->process)->topics);
    const struct kap_listed_alert *listed = kap_listing_find(listing, row.topic, row.id);
    if (listed && !listed->ended_ns) {
        const struct kap_silence_alert like = { .notifies = hands_over, .handed_by = kap_str(hands_over ? "ann" : "") };
        json_t *entries = json_array();
        kap_listed_alert_add_to_silence(listed, like, entries);
        sim_trace(m->site->sim, "Ann %s %.*s %.*s at m%d", hands_over ? "hands over" : "acknowledges",
                  KAP_STR_ARG(row.topic), KAP_STR_ARG(row.id), m->node);
        site_put_response(m, alert,
                          json_pack("{s:s, s:s, s:s, s:o}", "kind", "on-it", "until", "ok", "author", names[hands_over],
                                    "alerts", entries));
    }
    kap_listing_free(listing);
}

void people_silence_topic(struct member *m, int topic, int seconds)
{
    sim_trace(m->site->sim, "Ann silences %s for %d s at m%d", topic_names[topic], seconds, m->node);
    site_put_response(m, ALERTS + (size_t)topic,
                      json_pack("{s:s, s:o}", "topic", topic_names[topic], "duration", json_sprintf("%ds", seconds)));
}

void people_end_alert(struct member *m, enum alert alert)
{
    struct kap_alerts *alerts = process_get_alerts(m->process);
    const struct kap_row_name row = m->site->sources[alert].row;
    struct kap_alert_timestamps timestamps;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (kap_topics_get_row_level(alerts->topics, row) == KAP_LEVEL_OK ||
        !kap_topics_get_timestamps(alerts->topics, row, &timestamps))
        return;
    sim_trace(m->site->sim, "Ann ends %.*s at m%d", KAP_STR_ARG(row.id), m->node);
    kap_command_end(row, kap_alert_timestamps_latest(&timestamps), KAP_STR("ann"), &command);
    kap_alerts_send_command(alerts, kap_buf_str(&command));
}
