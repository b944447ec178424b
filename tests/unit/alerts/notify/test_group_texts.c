/* The texts that each form of handler gets for the message of a group. */
#include "test.h"
#include "../state/sample.h"

#include "alerts/handlers/handlers.h"
#include "alerts/notify/content/group_data.h"
#include "alerts/notify/content/group_texts.h"
#include "alerts/state/grouping/group_event.h"

#define SUMMARIES "{{ range .Alerts }}{{ .Annotations.summary }}\n{{ end }}"

/* Returns the event for a group of `n` alerts, owned. */
static struct kap_event *render_group(const struct kap_handler_type *type, const char *text, size_t n)
{
    struct kap_error err;
    struct kap_handler h = { .type = type, .id = KAP_STR("h") };
    struct kap_handler_env env = { 0 };
    KAP_AUTO_FREE char *own = kap_strdup(text);
    OK(kap_handler_parse_texts(&h, &(struct kap_handler_spec){ .text = own }, &err), &err);
    const struct kap_row_name name = { KAP_STR("t"), KAP_STR("g") };
    struct kap_group_builder b = kap_group_begin_event(name, kap_tags_ref(kap_tags_empty), n);
    struct kap_event *ev = sample_event("t", "<at>", KAP_LEVEL_INFO);
    for (size_t i = 0; i < n; i++)
        kap_group_add_alert(&b, ev, 0);
    b.ev->level = ev->level;
    kap_event_unref(ev);
    ev = kap_group_finish_event(&b, n, 0);
    ev = kap_handler_apply_texts(&h, ev, &ev, 1, &env);
    kap_template_free(h.text);
    return ev;
}

TEST(values_stay_text_in_mail)
{
    struct kap_event *ev = render_group(&kap_handler_smtp, "<p>" SUMMARIES, 1);
    STR_EQ(ev->message, "INFO: t");
    STR_EQ(ev->details, "<p>&lt;at&gt; is INFO\n");
    kap_event_unref(ev);
    ev = render_group(&kap_handler_smtp, "", 2);
    STR_EQ(ev->details, "&lt;at> is INFO<br>\n&lt;at> is INFO");
    kap_event_unref(ev);
}

TEST(a_chat_gets_the_default_title_only_with_the_default_text)
{
    struct kap_event *ev = render_group(&kap_handler_telegram, SUMMARIES, 1);
    STR_EQ(ev->message, "<at> is INFO\n");
    kap_event_unref(ev);
    ev = render_group(&kap_handler_telegram, "", 25);
    assert_true(kap_str_has_prefix(ev->message, KAP_STR("INFO: t (25 alerts)\n<at> is INFO\n")));
    assert_non_null(strstr(ev->message.p, "\nand 5 more"));
    kap_event_unref(ev);
}

TEST(a_text_beyond_the_limits_of_templates_is_cut)
{
    struct kap_event *ev = render_group(&kap_handler_pagerduty2,
                                        "{{ range .Alerts }}{{ range $.Alerts }}x{{ end }}{{ end }}", 600);
    assert_int_equal(ev->details.n, 10000);
    assert_string_equal(ev->details.p + 9996, "x\xe2\x80\xa6");
    kap_event_unref(ev);
}

TEST(the_webhook_counts_the_alerts_that_it_leaves_out)
{
    struct kap_event *ev = render_group(&kap_handler_post, "", 5);
    json_t *body = json_loads(kap_group_data_write_webhook(ev->group_data, 2, ev->arena).p, 0, NULL);
    assert_int_equal(json_array_size(json_object_get(body, "alerts")), 2);
    assert_int_equal(json_integer_value(json_object_get(body, "truncatedAlerts")), 3);
    json_decref(body);
    kap_event_unref(ev);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
