/* The node `rule`, and alert().fromLabels() below it. */
#include "base/time/duration.h"
#include "script.h"
#include "stream/runtime/instance.h"

#include <ctype.h>

static struct kap_runner *open_rule(int edit, const char *options)
{
    KAP_AUTO_FREE char *script = kap_asprintf(
        "batch|queryProm('up > %d')|rule('R')%s.annotation('summary', '{{ $value }}')|alert().fromLabels()", edit,
        options);
    return script_rig(script);
}

/* A digit: the value of the series. '.': it is missing. '?': it is missing after an outage. '!': the response has it twice.
 * ' ': there is no response. '+': the series is present after an outage, or in a partial response. */
static void answer_tick(struct kap_runner *rig, char response, int64_t time_ns)
{
    KAP_AUTO_FREE char *line = kap_asprintf("up,job=a value=%d %lld", isdigit(response) ? response - '0' : 1,
                                            (long long)time_ns);
    struct kap_error err;
    for (int left = response == '!' ? 2 : isdigit(response) || response == '+'; left > 0; left--)
        OK(kap_runner_write_batch(rig, "queryProm1", "up", time_ns, "job", line, &err), &err);
    if (response == '?' || response == '+')
        kap_runner_instance(rig)->incomplete_until_ns = time_ns + KAP_MINUTE;
    if (response != ' ')
        kap_runner_end_response(rig, "queryProm1", time_ns);
}

/* One tick a minute. Events: 'F' fires or has new annotations, 'E' ends. In a second run the expression is edited before each tick. */
static void assert_events(const char *options, const char *responses, const char *expected)
{
    for (int edits = 0; edits < 2; edits++) {
        KAP_AUTO_BUF struct kap_buf events = { 0 }, out = { 0 }, state = { 0 };
        struct kap_runner *rig = open_rule(0, options);
        struct kap_error err;
        kap_runner_collect(rig, "alert3", &out);
        for (int i = 0; responses[i]; i++) {
            kap_buf_reset(&state);
            kap_runner_save(rig, &state);
            if (edits && state.n) {
                kap_runner_free(rig);
                rig = open_rule(i, options);
                OK(kap_instance_load(kap_runner_instance(rig), kap_buf_str(&state), true, &err), &err);
                kap_runner_collect(rig, "alert3", &out);
            }
            kap_buf_reset(&out);
            answer_tick(rig, responses[i], (i + 1) * KAP_MINUTE);
            kap_buf_adds(&events, out.n == 0 ? "-" : strstr(out.p, "_firing=true") ? "F" : "E");
        }
        kap_runner_free(rig);
        assert_string_equal(events.p, expected);
    }
}

TEST(an_alert_fires_after_for_and_ends_when_it_is_missing)
{
    assert_events("", ".11.1.", "-F-EFE");
    assert_events(".for(2m)", "11.1111.1", "-----F-E-");
}

TEST(keep_firing_counts_from_the_first_missing_tick)
{
    assert_events(".keepFiringFor(2m)", "1..1....", "F-----E-");
    assert_events(".for(1m).keepFiringFor(2m)", "1.11", "---F");
}

TEST(without_an_outage_unusable_ticks_count_towards_for_and_end_nothing)
{
    assert_events(".for(3m)", "1 !1 !1.", "---F---E");
}

TEST(nothing_ends_or_restarts_until_the_store_has_settled)
{
    assert_events("", "1?..", "F--E");
    assert_events(".for(2m)", "1??11", "----F");
}

TEST(an_outage_does_not_count_towards_for)
{
    assert_events(".for(3m)", "11   +11", "------F-");
    assert_events(".for(3m)", "11  ?.11", "-------F");
    assert_events(".for(3m)", "++  ?+1", "------F");
}

TEST(partial_responses_begin_alerts_but_spikes_do_not_add_up)
{
    assert_events(".for(2m)", "+++???", "--F---");
    assert_events(".for(2m)", "++?++?++?", "---------");
}

TEST(only_new_annotations_cause_an_event_and_at_most_every_five_minutes)
{
    assert_events("", "1234444444445", "F----F------F");
}

TEST(active_at_stays_while_the_series_is_present)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = open_rule(0, ".for(1m).annotation('link', '{{ $expr }} from {{ $activeAt.Unix }}.')"
                                          ".label('since', '{{ $activeAt.Unix }}')");
    static const char responses[] = "111.11";
    static const char *const links[] = { NULL, "up > 0 from 60.", "up > 0 from 60.", "up > 0 from 60.",
                                         NULL, "up > 0 from 300." };
    kap_runner_collect(rig, "rule2", &out);
    for (int i = 0; responses[i]; i++) {
        kap_buf_reset(&out);
        answer_tick(rig, responses[i], (i + 1) * KAP_MINUTE);
        assert_true(links[i] ? strstr(kap_buf_str(&out).p, links[i]) != NULL : out.n == 0);
    }
    kap_runner_free(rig);
}

TEST(only_a_change_of_state_asks_for_a_checkpoint)
{
    static const char responses[] = ".12345..", expected[] = "-C-C--C-";
    struct kap_runner *rig = open_rule(0, ".for(2m)");
    for (int i = 0; responses[i]; i++) {
        kap_runner_instance(rig)->needs_checkpoint = false;
        answer_tick(rig, responses[i], (i + 1) * KAP_MINUTE);
        assert_int_equal(kap_runner_instance(rig)->needs_checkpoint, expected[i] == 'C');
    }
    kap_runner_free(rig);
}

TEST(labels_of_the_rule_replace_and_remove_those_of_the_series)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = open_rule(
        0, ".label('job', '').label('alertname', 'x').label('was', '{{ $labels.__name__ }}:{{ $labels.job }}')");
    kap_runner_collect(rig, "rule2", &out);
    answer_tick(rig, '1', 5);
    assert_string_equal(out.p, "point R was=up:a {was=up:a} {_firing=true,_updated=5i,_value=1,summary=\"1\"} 5\n");
    kap_runner_free(rig);
}

TEST(misplaced_nodes_are_refused)
{
    assert_refused("batch|queryProm('up')|log()|rule('R')", "rule must follow queryProm directly");
    assert_refused("batch|queryProm('up')|alert().fromLabels()", "an alert with fromLabels must follow rule directly");
    assert_refused("batch|queryProm('up')|rule('R')|alert().fromLabels().id('x')",
                   "fromLabels excludes id, message, details, info, warn, crit and flapping");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
