/* When a service that escalates by itself is sent the acknowledgement of an alert. */
#include "driver.h"

static void acknowledge_in(struct world *w, const char *topic)
{
    acknowledge(w, row_of(topic, "x"), "ann", (struct kap_silence_alert){ 0 });
    advance(w, 10 * KAP_S);
}

WORLD_TEST(it_is_sent_once_for_each_acknowledgement)
{
    add_handler(w, "chat", "");
    add_handler(w, "duty", "");
    raise_level(w, KAP_LEVEL_WARNING);
    acknowledge_in(w, "t");
    change_leader(w);
    restart(w, w->leader);
    raise_level(w, KAP_LEVEL_WARNING);
    advance(w, KAP_MINUTE);
    SENT(w, "chat:WARNING duty:WARNING duty:acknowledged");
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, KAP_MINUTE);
    SENT(w, "chat:CRITICAL duty:CRITICAL");
    acknowledge_in(w, "t");
    SENT(w, "duty:acknowledged");
}

WORLD_TEST(it_waits_for_the_problem_and_its_refusal_does_not_keep_the_end)
{
    add_handler(w, "duty", "");
    w->failing = "duty";
    raise_level(w, KAP_LEVEL_CRITICAL);
    acknowledge_in(w, "t");
    SENT(w, "duty:CRITICAL");
    w->failing = NULL;
    (void)deliver(w);
    w->refusing = "duty";
    advance(w, KAP_MINUTE);
    w->refusing = NULL;
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "duty:acknowledged duty:OK");
}

WORLD_TEST(it_is_not_sent_without_the_problem_or_for_a_silence)
{
    add_handler(w, "duty", ", match: 'level() == CRITICAL'");
    raise_level(w, KAP_LEVEL_WARNING);
    acknowledge_in(w, "t");
    raise_level(w, KAP_LEVEL_CRITICAL);
    silence(w, "{id: s, topic: t, duration: 5m}");
    advance(w, KAP_MINUTE);
    SENT(w, "duty:CRITICAL");
}

WORLD_TEST(a_shared_incident_waits_for_all_of_its_alerts)
{
    add_handler(w, "duty", "");
    define(w, "u", "duty", "duty", "duty", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct kap_event *other = event_now(w, "u", "x", KAP_LEVEL_CRITICAL);
    other->task = KAP_STR("other");
    submit(w, other);
    acknowledge_in(w, "t");
    SENT(w, "duty:CRITICAL duty:CRITICAL");
    acknowledge_in(w, "u");
    SENT(w, "duty:acknowledged");
}

WORLD_TEST(the_page_of_a_hand_over_rings_until_it_is_answered)
{
    for (size_t i = 0; i < PEOPLE; i++) {
        w->contacts[i][0]->type = &duty_type;
        w->contacts[i][0]->rules.deliver = duty_type.deliver;
    }
    define(w, "t", "page", "oncall", "ops", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, 10 * KAP_S);
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ .notifies = true });
    advance(w, KAP_MINUTE);
    change_leader(w);
    advance(w, KAP_MINUTE);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL ann/chat:acknowledged");
    acknowledge_in(w, "t");
    SENT(w, "cyd/chat:acknowledged");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
