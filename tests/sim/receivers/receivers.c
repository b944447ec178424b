/* Implements receivers.h. PagerDuty follows the documentation of its Events API: a trigger opens an incident unless one
 * with its key is open, and other actions for a key without an open incident are accepted and dropped. */
#include "receivers.h"

#include "alerts/state/grouping/group_event.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

#define RATE_LIMIT_NS (2 * KAP_S)

const char *const receiver_names[RECEIVERS] = { "pager", "group-pager", "chat", "webhook", "phone", "teams" };

void receivers_init(struct receivers *all, struct sim *sim)
{
    *all = (struct receivers){ .sim = sim, .shown = kap_map_new(), .aliases = kap_map_new() };
}

void receivers_done(struct receivers *all)
{
    void *shown;
    for (size_t i = 0; kap_map_next(all->shown, &i, NULL, &shown);)
        kap_free(shown);
    kap_map_free(all->shown);
    for (size_t i = 0; kap_map_next(all->aliases, &i, NULL, &shown);)
        kap_free(shown);
    kap_map_free(all->aliases);
}

static char *make_key(enum receiver r, struct kap_str place, struct kap_str id)
{
    return kap_asprintf("%s %.*s %.*s", receiver_names[r], KAP_STR_ARG(place), KAP_STR_ARG(id));
}

struct shown receivers_get_shown(const struct receivers *all, enum receiver r, struct kap_str place, struct kap_str id)
{
    KAP_AUTO_FREE char *key = make_key(r, place, id);
    const struct shown *shown = kap_map_get(all->shown, kap_str(key));
    return shown ? *shown : (struct shown){ 0 };
}

static struct shown *show_level(struct receivers *all, enum receiver r, struct kap_str place, struct kap_str id,
                                enum kap_level level)
{
    KAP_AUTO_FREE char *key = make_key(r, place, id);
    struct shown *shown = kap_map_get(all->shown, kap_str(key));
    if (!shown)
        (void)kap_map_put(all->shown, kap_str(key), shown = KAP_NEW(struct shown));
    shown->level = level;
    shown->is_acknowledged &= level != KAP_LEVEL_OK;
    shown->updated_ns = all->sim->now_ns;
    sim_trace(all->sim, "    %s shows %s", key, kap_level_name(level));
    return shown;
}

static void update_incident(struct receivers *all, enum receiver r, const struct request *rq, const json_t *body)
{
    const struct kap_str action = kap_json_get_str(body, "event_action");
    const struct kap_str place = r == PAGER ? KAP_STR("") : rq->events[0]->topic;
    const struct kap_str id = r == PAGER ? kap_json_get_str(body, "dedup_key") : KAP_STR("");
    if (!kap_str_is(action, "acknowledge"))
        show_level(all, r, place, id, kap_str_is(action, "trigger") ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK);
    else if (receivers_get_shown(all, r, place, id).level != KAP_LEVEL_OK)
        show_level(all, r, place, id, KAP_LEVEL_CRITICAL)->is_acknowledged = true;
}

#define TEAMS_URL "http://teams.invalid/alerts"

static void update_alias(struct receivers *all, const struct request *rq, const json_t *body)
{
    const struct kap_str alias = kap_json_get_str(body, "alias");
    const struct kap_str team = kap_json_get_str(json_array_get(json_object_get(body, "responders"), 0), "name");
    sim_trace(all->sim, "    teams gets %s %.*s %.*s", rq->url.p, KAP_STR_ARG(alias), KAP_STR_ARG(team));
    if (alias.n == 0) {
        const char *closed = rq->url.p + strlen(TEAMS_URL "/");
        kap_free(kap_map_del(all->aliases, kap_strn(closed, strcspn(closed, "/"))));
    } else if (!kap_map_get(all->aliases, alias)) {
        (void)kap_map_put(all->aliases, alias,
                          kap_asprintf("%.*s %.*s", KAP_STR_ARG(team), KAP_STR_ARG(rq->events[0]->id)));
    }
}

bool receivers_has_paged_team(const struct receivers *all, const char *team, struct kap_str id)
{
    KAP_AUTO_FREE char *wanted = kap_asprintf("%s %.*s", team, KAP_STR_ARG(id));
    void *page;
    for (size_t i = 0; kap_map_next(all->aliases, &i, NULL, &page);)
        if (strcmp(page, wanted) == 0)
            return true;
    return false;
}

static void update_group(struct receivers *all, const struct kap_event *group, const json_t *body)
{
    const bool is_firing = kap_str_is(kap_json_get_str(body, "status"), "firing");
    show_level(all, WEBHOOK, group->topic, KAP_STR(""), is_firing ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK);
    for (size_t i = 0; i < group->nrows; i++) {
        const struct kap_grouped_alert alert = kap_group_get_alert(group, i);
        show_level(all, WEBHOOK, group->topic, alert.id, alert.level);
    }
}

/* A message may list several parts of one alert, of which its reader remembers the worst. */
static void read_sms(struct receivers *all, const struct request *rq)
{
    const struct kap_str person = kap_strn(rq->body.p + strlen("To=%2B1202555011"), 1);
    for (size_t i = 0; i < rq->nevents; i++) {
        enum kap_level level = KAP_LEVEL_OK;
        for (size_t k = 0; k < rq->nevents; k++)
            if (kap_str_eq(rq->events[k]->id, rq->events[i]->id))
                level = KAP_MAX(level, rq->events[k]->level);
        show_level(all, PHONE, person, rq->events[i]->id, level);
    }
}

static void take_request(struct receivers *all, enum receiver r, const struct request *rq, const json_t *body)
{
    all->taken_ns[r] = all->sim->now_ns;
    if (r == PAGER || r == GROUP_PAGER)
        update_incident(all, r, rq, body);
    else if (r == WEBHOOK)
        update_group(all, rq->events[0], body);
    else if (r == PHONE)
        read_sms(all, rq);
    else if (r == TEAMS)
        update_alias(all, rq, body);
    for (size_t i = 0; i < rq->nevents && r == CHAT; i++)
        show_level(all, CHAT, rq->events[i]->topic, rq->events[i]->id, rq->events[i]->level);
}

static enum receiver find_receiver(const struct request *rq, const json_t *body)
{
    if (kap_str_has_prefix(rq->url, KAP_STR("http://pager.")))
        return kap_str_is(kap_json_get_str(body, "routing_key"), "single") ? PAGER : GROUP_PAGER;
    if (kap_str_has_prefix(rq->url, KAP_STR(TEAMS_URL)))
        return TEAMS;
    if (kap_str_has_prefix(rq->url, KAP_STR("http://chat.")))
        return CHAT;
    return kap_str_has_prefix(rq->url, KAP_STR("http://phone.")) ? PHONE : WEBHOOK;
}

static bool meets_failure(struct receivers *all, enum receiver r, enum failure f)
{
    return (int)kap_random_below(&all->sim->random, 100) < all->failing_percent[r][f];
}

static int choose_status(struct receivers *all, enum receiver r, int member, struct kap_str action)
{
    if (meets_failure(all, r, IS_UNAVAILABLE) ||
        (member + 1 == all->member_without_triggers && kap_str_is(action, "trigger")))
        return 503;
    if (meets_failure(all, r, REFUSES))
        return 404;
    if (all->failing_percent[r][LIMITS_RATE] && all->sim->now_ns < all->taken_ns[r] + RATE_LIMIT_NS)
        return 429;
    if (meets_failure(all, r, LOSES_RESPONSES))
        return kap_random_below(&all->sim->random, 2) ? RESPONSE_IS_RESET : RESPONSE_TIMES_OUT;
    return 200;
}

int receivers_handle_request(struct receivers *all, int member, const struct request *rq)
{
    json_auto_t *body = json_loadb(rq->body.p, rq->body.n, 0, NULL);
    const enum receiver r = find_receiver(rq, body);
    const struct kap_str action = kap_json_get_str(body, "event_action");
    const int status = choose_status(all, r, member, action);
    sim_trace(all->sim, "m%d sends to %s: %.*s %.*s %s %.*s, status %d", member, receiver_names[r],
              KAP_STR_ARG(rq->events[0]->topic), KAP_STR_ARG(rq->events[0]->id), kap_level_name(rq->events[0]->level),
              KAP_STR_ARG(action), status);
    if (status == 404)
        all->refused_ns[r] = all->sim->now_ns;
    if (status == RESPONSE_TIMES_OUT) {
        all->ntimeouts[r]++;
        all->timed_out_ns[r] = all->sim->now_ns;
    }
    if (status <= 200)
        take_request(all, r, rq, body);
    return status;
}
