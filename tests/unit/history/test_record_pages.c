/* Members that exchange digests and pages in any order end with each change and each delivery once. */
#include "storage/dir.h"
#include "test.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "history/blocks.h"

#define NOW (20000 * 24 * KAP_HOUR)
enum { MEMBERS = 3, EVENTS = 200, SEEDS = 5 };

struct member {
    char id[37];
    struct kap_journal *own, *copies;
    struct kap_history_blocks *history;
};

static struct kap_journal *open_journal(const char *name, int seed, int i)
{
    struct kap_journal *j;
    struct kap_error err;
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s-%d-%d", test_dir, name, seed, i);
    OK(kap_journal_open(&(struct kap_journal_options){ folder, 64 << 20, 0, &kap_clock_system }, &j, &err), &err);
    return j;
}

/* Returns the number of ranges that differed. */
static size_t copy_set(struct kap_record_set to, struct kap_record_set from)
{
    const struct record_range all = { 0, INT64_MAX };
    KAP_AUTO_BUF struct kap_buf ours = { 0 }, theirs = { 0 };
    KAP_AUTO(record_keys_done) struct record_keys known = { 0 };
    KAP_AUTO_FREE struct record_range *ranges = NULL;
    to.write_pending(to.ctx);
    from.write_pending(from.ctx);
    record_make_digest(&from, all, &theirs, NULL);
    record_make_digest(&to, all, &ours, &known);
    const size_t n = record_compare_digests(kap_buf_str(&ours), kap_buf_str(&theirs), &ranges);
    for (size_t i = 0; i < 2 * n; i++) {
        struct kap_journal_position position = { 0 };
        for (bool is_last = false; !is_last;) {
            KAP_AUTO_BUF struct kap_buf page = { 0 };
            is_last = record_page_read(&from, i % 2, ranges[i / 2], &position, &page);
            record_page_store(&to, kap_buf_str(&page), &known);
            if (!to.is_recorded_by_all) /* as when it is also sent */
                record_page_store(&to, kap_buf_str(&page), NULL);
        }
    }
    return n;
}

static size_t copy(const struct member *to, const struct member *from)
{
    (void)copy_set(kap_history_blocks_changes(to->history), kap_history_blocks_changes(from->history));
    return copy_set(kap_history_blocks_deliveries(to->history), kap_history_blocks_deliveries(from->history));
}

static int64_t time_of(int event)
{
    return NOW + event / 2 * 3 * KAP_MINUTE + event % 2 * KAP_MS;
}

/* The member of the event delivers it. Each other one may be away. */
static void raise_event(const struct member *members, int event, unsigned present)
{
    static char message[5000]; /* so that there are several pages */
    memset(message, 'm', sizeof message);
    const struct kap_listed_alert alert = { .topics = (const struct kap_sym *[]){ kap_sym_c("t") },
                                            .ntopics = 1,
                                            .id = KAP_STR("a"),
                                            .task = KAP_STR("task"),
                                            .node = KAP_STR("alert2"),
                                            .name = KAP_STR("m"),
                                            .message = kap_strn(message, sizeof message),
                                            .by = KAP_STR(""),
                                            .note = KAP_STR(""),
                                            .level = KAP_LEVEL_CRITICAL,
                                            .time_ns = event };
    const struct kap_recorded_delivery d = { .topic = KAP_STR("t"),
                                             .event = alert.id,
                                             .handler = KAP_STR("h"),
                                             .kind = KAP_STR("post"),
                                             .message = alert.message,
                                             .time_ns = event,
                                             .attempts = 1,
                                             .sent = true,
                                             .last.at_ns = time_of(event) };
    for (int i = 0; i < MEMBERS; i++)
        if (i == event % MEMBERS || present >> i & 1)
            kap_history_blocks_add_change(members[i].history, &alert, false, time_of(event) + i);
    kap_history_blocks_add_delivery(members[event % MEMBERS].history, &d);
}

struct seen {
    const struct member *members, *reader;
    int changes[EVENTS], deliveries[EVENTS];
    int64_t latest_ns;
};

static bool see_change(void *ctx, const struct kap_recorded_change *c)
{
    struct seen *s = ctx;
    assert_true(kap_str_is(kap_sym_str(c->alert.topics[0]), "t") && c->alert.message.n == 5000);
    assert_true(c->at_ns < s->latest_ns + KAP_S);
    s->latest_ns = c->at_ns;
    s->changes[c->alert.time_ns]++;
    return true;
}

static bool see_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    struct seen *s = ctx;
    const struct member *sender = &s->members[d->time_ns % MEMBERS];
    assert_true(kap_str_is(d->member, sender == s->reader ? "" : sender->id) && kap_str_is(d->handler, "h"));
    s->deliveries[d->time_ns]++;
    return true;
}

/* The next member answers for itself. */
static void check_member(struct member *members, int i)
{
    const int next = (i + 1) % MEMBERS;
    const struct kap_history_query q = {
        .to_ns = INT64_MAX, .with_absent = true, .present = &members[next].id, .npresent = 1
    };
    struct seen s = { members, &members[i], .latest_ns = time_of(EVENTS) };
    kap_history_blocks_read(members[i].history, &(struct kap_history_reader){ &q, &s, see_change, see_delivery });
    for (int event = 0; event < EVENTS; event++) {
        assert_int_equal(s.changes[event], 1);
        assert_int_equal(s.deliveries[event], event % MEMBERS != next);
    }
}

static void run_seed(int seed)
{
    struct member members[MEMBERS];
    for (int i = 0; i < MEMBERS; i++) {
        struct member *m = &members[i];
        snprintf(m->id, sizeof m->id, "%036d", i);
        m->own = open_journal("own", seed, i);
        m->copies = open_journal("copies", seed, i);
        m->history = kap_history_blocks_new(m->own, m->copies, m->id);
    }
    for (int event = 0; event < EVENTS; event++) {
        const int dice[] = { seed, event };
        const uint64_t random = kap_str_hash(kap_strn((const char *)dice, sizeof dice));
        raise_event(members, event, (unsigned)random);
        if ((random >> 8) % 50 == 0)
            (void)copy(&members[(random >> 16) % MEMBERS], &members[(random >> 24) % MEMBERS]);
    }
    for (int i = 0; i < 2 * MEMBERS; i++) /* in a ring, so that copies are passed on */
        (void)copy(&members[(i + 1) % MEMBERS], &members[i % MEMBERS]);
    assert_int_equal(copy(&members[0], &members[1]), 0);
    for (int i = 0; i < MEMBERS; i++)
        check_member(members, i);
    for (int i = 0; i < MEMBERS; i++) {
        kap_history_blocks_free(members[i].history);
        kap_journal_close(members[i].own);
        kap_journal_close(members[i].copies);
    }
}

TEST(each_record_is_stored_once)
{
    for (int seed = 0; seed < SEEDS; seed++)
        run_seed(seed);
}

static bool count_change(void *ctx, const struct kap_recorded_change *c)
{
    return ++*(size_t *)ctx > 0;
}

TEST(damaged_pages_end_nothing)
{
    struct member members[MEMBERS];
    KAP_AUTO_BUF struct kap_buf page = { 0 };
    size_t n = 0;
    for (int i = 0; i < MEMBERS; i++) {
        members[i].own = open_journal("damaged", 0, i);
        members[i].history = kap_history_blocks_new(members[i].own, NULL, "");
    }
    raise_event(members, 0, 0);
    kap_history_blocks_end_block(members[0].history);
    const struct kap_record_set from = kap_history_blocks_changes(members[0].history),
                                to = kap_history_blocks_changes(members[1].history);
    (void)record_page_read(&from, true, (struct record_range){ 0, INT64_MAX }, &(struct kap_journal_position){ 0 },
                           &page);
    for (size_t i = 0; i < 8 * 100; i++) {
        struct record_range *ranges;
        page.p[i / 8] = (char)(page.p[i / 8] ^ 1 << i % 8);
        record_page_store(&to, kap_buf_str(&page), NULL);
        (void)record_compare_digests(KAP_STR(""), kap_strn(page.p, 100), &ranges);
        kap_free(ranges);
        page.p[i / 8] = (char)(page.p[i / 8] ^ 1 << i % 8);
    }
    kap_history_blocks_read(
        members[1].history,
        &(struct kap_history_reader){ &(struct kap_history_query){ .to_ns = INT64_MAX }, &n, count_change, NULL });
    assert_true(n > 0);
    for (int i = 0; i < MEMBERS; i++) {
        kap_history_blocks_free(members[i].history);
        kap_journal_close(members[i].own);
    }
}

int main(void)
{
    return run_all_tests(make_test_dir, drop_test_dir);
}
