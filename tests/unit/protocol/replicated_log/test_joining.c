/* Which pending events a leader drops when a member joins it after a partition. The table of scenarios shows the rule:
 * an event from after the last common entry counts as delivered only if it is the joining member's newest event of its
 * source, and that member has left no event of the source undelivered.
 *
 * All events are of one source. Each is written as its level and its second, so "C1 O2" is a CRITICAL event in second 1
 * and an OK event in second 2. */
#include "protocol/replicated_log/impl.h"
#include "test.h"

static const struct scenario {
    const char *story;
    /* The events that the leader could not send during the partition. */
    const char *pending_here;
    /* The newest event of the joining member, and those that it could not send. */
    const char *newest_there, *pending_there;
    /* The events that the leader sends after the join. */
    const char *sent;
} scenarios[] = {
    { "the member has sent the same event", "C1", "C1", "", "" },
    { "the member has got no points", "C1", "", "", "C1" },
    { "the member has sent only the first event", "C1 O2", "C1", "", "O2" },
    { "neither side could send the event", "C1", "C1", "C1", "C1" },
    { "the member has a later event, and could not send it", "C1", "O2", "O2", "C1 O2" },
    { "the member may have missed the points of the first event", "O1 C2", "C2", "", "O1 C2" },
    { "the member has seen the same change at another time", "C2", "C1", "", "C2" },
    { "the member has computed another level from its share of the points", "C1", "W1", "", "C1" },
    { "neither side could send its own level", "C1", "W1", "W1", "C1" },
};

static const char levels[] = "OIWC";
static const struct kap_replog_key source = { 1, 1 };

/* --- A driver that sends nothing --- */

static int64_t read_clock(void *ctx)
{
    return KAP_S;
}

static void *accept_for_pager(void *ctx, const struct kap_replog_event *ev, struct kap_replog_handlers *ret)
{
    kap_replog_add_handler(ret, KAP_STR("pager"));
    return NULL;
}

static struct kap_replog_event find_no_event(void *ctx, struct kap_str topic, struct kap_str id)
{
    return (struct kap_replog_event){ 0 };
}

static void ignore_store(void *ctx, const struct kap_replog_store *op)
{
}

static void ignore_notice(void *ctx, const struct kap_replog_notice *notice)
{
}

static struct kap_replog *new_leader(void)
{
    static const struct kap_clock clock = { read_clock, read_clock, NULL };
    const struct kap_replog_io io = {
        .accept = accept_for_pager, .latest_event = find_no_event, .store = ignore_store, .notice = ignore_notice
    };
    struct kap_replog *leader = kap_replog_new(&(struct kap_replog_config){ .self = KAP_STR("a"), .clock = &clock },
                                               &io);
    kap_replog_set_members(leader, &(struct kap_member_life){ .id = KAP_STR("a") }, 1);
    assert_true(kap_replog_stats(leader).leads);
    return leader;
}

/* --- Playing a scenario --- */

/* Reads the next event of a list, and advances `*text`. Returns false at the end of the list. */
static bool read_event(const char **text, struct kap_replog_event *ev, struct event_report *report)
{
    const char *event = *text + strspn(*text, " ");
    if (!*event)
        return false;
    *text = event + 2;
    *ev = (struct kap_replog_event){ .source = source,
                                     .topic = KAP_STR("cpu"),
                                     .id = KAP_STR("web1"),
                                     .time_ns = (event[1] - '0') * KAP_S,
                                     .level = (int32_t)(strchr(levels, event[0]) - levels),
                                     .encoded = kap_strn(event, 2) };
    ev->key = event_key(ev);
    *report = (struct event_report){ .output_id = { ev->time_ns, 1 }, .message_ns = ev->time_ns, .level = ev->level };
    return true;
}

static void send_part(struct kap_replog *leader, struct peer *from, enum part part, struct kap_buf *bytes)
{
    replog_dispatch_part(leader, from, part, kap_buf_str(bytes));
    kap_buf_reset(bytes);
}

/* Sends the changes of the joining member in the order of sync.c. The logs have no entry in common. */
static void send_changes(struct kap_replog *leader, struct peer *from, const struct scenario *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_replog_event ev;
    struct event_report report;
    for (const char *text = s->pending_there; read_event(&text, &ev, &report);) {
        put_number(&b, 1); /* The index in the member's log. */
        put_event(&b, &ev, &report);
        put_number(&b, 1); /* The number of handlers. */
        put_text(&b, KAP_STR("pager"));
        send_part(leader, from, PART_EVENT, &b);
    }
    const char *text = s->newest_there;
    if (read_event(&text, &ev, &report)) {
        struct source theirs = { .key = source };
        record_accept(&theirs.record, &report, 1);
        put_record(&b, &theirs);
        send_part(leader, from, PART_RECORD, &b);
    }
    put_number(&b, 0); /* The last common entry. */
    put_number(&b, from->join.round);
    send_part(leader, from, PART_CHANGES_SENT, &b);
}

static void play_scenario(const struct scenario *s)
{
    struct kap_replog *leader = new_leader();
    struct kap_replog_event ev;
    struct event_report report;
    for (const char *text = s->pending_here; read_event(&text, &ev, &report);)
        lead_accept(leader, source_get(leader, source), &ev, &report, 0, 0);

    struct peer joining = { .contact.process = 7, .join.has_kept_running = true };
    link_reset(&joining.link);
    send_changes(leader, &joining, s);
    link_free(&joining.link);

    KAP_AUTO_BUF struct kap_buf sent = { 0 };
    for (const struct pending_event *e = leader->pending.oldest; e; e = e->next)
        kap_buf_addf(&sent, "%s%.*s", sent.n ? " " : "", KAP_STR_ARG(e->ev.encoded));
    assert_int_equal(kap_replog_stats(leader).bad_messages, 0);
    kap_replog_free(leader);
    if (!kap_str_is(kap_buf_str(&sent), s->sent))
        fail_msg("%s: the leader sends \"%.*s\"", s->story, KAP_STR_ARG(kap_buf_str(&sent)));
}

TEST(a_leader_drops_only_what_the_joining_member_has_certainly_sent)
{
    for (size_t i = 0; i < KAP_COUNT(scenarios); i++)
        play_scenario(&scenarios[i]);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
