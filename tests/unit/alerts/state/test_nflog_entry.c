/* A notification log entry: only results confirm a level, and what release 0.7.0 has stored keeps its meaning. */
#include "seeded.h"

#include "alerts/state/table/active_alert.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/table.h"
#include "base/memory/mem.h"

static bool flip_coin(struct kap_random *r)
{
    return kap_random_below(r, 2);
}

static enum kap_level pick_level(struct kap_random *r)
{
    return (enum kap_level)kap_random_below(r, 4);
}

static void report_result(struct kap_nflog_entry *entry, enum kap_send_result result)
{
    kap_nflog_note_result(entry, &(struct kap_notification_result){
                                     .tag = entry->tag, .level = entry->requested_level, .result = result });
}

/* Makes a random change other than a success. */
static void change_without_success(struct kap_random *r, struct kap_nflog_entry *entry)
{
    static const enum kap_send_result failures[] = { KAP_RESULT_NONE, KAP_RESULT_RETRYING, KAP_RESULT_REFUSED };
    switch (kap_random_below(r, 8)) {
    case 0: kap_nflog_note_request(entry, pick_level(r), (enum kap_request_cause)kap_random_below(r, 3)); break;
    case 1: kap_nflog_note_skipped(entry, pick_level(r)); break;
    case 2: kap_nflog_make_due_again(entry); break;
    case 3: kap_nflog_set_incident(entry, (enum kap_incident_state)kap_random_below(r, 3)); break;
    case 4: kap_nflog_note_possible_levels(entry, 1U << pick_level(r)); break;
    case 5: kap_nflog_note_lost_request(entry); break;
    case 6: kap_nflog_doubt_acknowledgement(entry); break;
    default: report_result(entry, failures[kap_random_below(r, KAP_COUNT(failures))]);
    }
}

static struct kap_active_alert *encode_and_decode(struct kap_nflog_entry *entry)
{
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    kap_active_alert_encode(&(struct kap_active_alert){ .nflog = entry, .nflog_count = 1, .rule = kap_sym_empty },
                            &stored);
    return kap_active_alert_decode(kap_buf_str(&stored));
}

static void check_history(struct kap_random *r)
{
    struct kap_nflog_entry entry = { .handler = kap_sym_c(ONE_OF(r, "chat", "ann/1")), .tag = 7 };
    entry.destination.options = flip_coin(r) ? kap_sym_c("{}") : NULL;
    for (int step = 0; step < 20; step++) {
        const struct kap_nflog_entry before = entry;
        if (kap_nflog_is_pending(&entry) && flip_coin(r)) {
            report_result(&entry, KAP_RESULT_SENT);
            assert_int_equal(kap_nflog_get_known_levels(&entry), 1U << before.requested_level);
        } else {
            change_without_success(r, &entry);
            assert_int_equal(entry.confirmed_level, before.confirmed_level);
            assert_int_equal(kap_nflog_get_known_levels(&before) & ~kap_nflog_get_known_levels(&entry), 0);
        }
        struct kap_active_alert *decoded = encode_and_decode(&entry);
        assert_non_null(decoded);
        const struct kap_nflog_entry *copy = decoded->nflog;
        assert_int_equal(kap_nflog_get_known_levels(copy), kap_nflog_get_known_levels(&entry));
        assert_int_equal(kap_nflog_get_handled_level(copy), kap_nflog_get_handled_level(&entry));
        assert_true(copy->requested_level == entry.requested_level && copy->cause == entry.cause &&
                    copy->result == entry.result && copy->is_skipped == entry.is_skipped &&
                    copy->is_due_again == entry.is_due_again && copy->incident == entry.incident);
        kap_active_alert_free(decoded);
    }
}

TEST(only_a_success_confirms_a_level_and_the_encoding_loses_nothing)
{
    for_seeds(2000, check_history);
}

TEST(a_request_that_fails_leaves_the_destination_behind)
{
    static const enum kap_send_result failures[] = { KAP_RESULT_NONE, KAP_RESULT_REFUSED };
    for (size_t i = 0; i < KAP_COUNT(failures); i++) {
        struct kap_nflog_entry entry = { .handler = kap_sym_c("chat"), .tag = 7 };
        kap_nflog_note_request(&entry, KAP_LEVEL_CRITICAL, KAP_CAUSE_NEW_EVENT);
        assert_true(kap_nflog_has_level(&entry, KAP_LEVEL_CRITICAL));
        report_result(&entry, failures[i]);
        assert_true(kap_nflog_has_level(&entry, KAP_LEVEL_OK));
    }
}

/* The flags of an entry in release 0.7.0. The lowest two bits are the level that was last sent or skipped. */
enum {
    CONFIRMED_CRITICAL = KAP_LEVEL_CRITICAL << 2,
    QUEUED = KAP_RESULT_QUEUED << 4,
    SENT = KAP_RESULT_SENT << 4,
    REFUSED = KAP_RESULT_REFUSED << 4,
    IS_OPEN = 1 << 10,
    IS_OUT_OF_DATE = 1 << 11,
    IS_UNCERTAIN = 1 << 12,
};

/* Returns the entry with these flags of a critical alert. */
static struct kap_nflog_entry convert_entry(uint64_t flags)
{
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    kap_add_u64(&stored, 0);
    kap_add_u64(&stored, 1); /* The number of entries. */
    add_sym(&stored, kap_sym_c("chat"));
    kap_add_le64(&stored, 1);
    add_sym(&stored, NULL);
    kap_add_u64(&stored, flags);
    add_time(&stored, flags & (QUEUED | SENT | REFUSED) ? 1 : 0);
    kap_add_le64(&stored, 7);
    kap_add_u64(&stored, 0); /* The number of escalations. */
    struct kap_active_alert *alert = kap_active_alert_new();
    struct kap_reader reader = { .in = kap_buf_str(&stored) };
    alert->level = KAP_LEVEL_CRITICAL;
    kap_decisions_decode(alert, &reader);
    assert_false(reader.bad || reader.in.n);
    const struct kap_nflog_entry entry = alert->nflog[0];
    kap_active_alert_free(alert);
    return entry;
}

TEST(entries_of_an_earlier_release_keep_what_is_due)
{
    static const struct {
        uint64_t flags;
        bool has_alert, is_owed_recovery;
    } cases[] = {
        { KAP_LEVEL_CRITICAL | CONFIRMED_CRITICAL | SENT | IS_OPEN, true, true },
        { KAP_LEVEL_CRITICAL | QUEUED | IS_OPEN, true, true },
        { KAP_LEVEL_CRITICAL | IS_OPEN, true, true },             /* An internal handler has no results. */
        { KAP_LEVEL_CRITICAL, true, false },                      /* Its match has excluded the alert. */
        { KAP_LEVEL_CRITICAL | CONFIRMED_CRITICAL, true, false }, /* The same was assumed for a loaded row. */
        { IS_OUT_OF_DATE, false, false },                         /* The alert began in a silence. */
        { REFUSED, false, false },
        { KAP_LEVEL_CRITICAL | CONFIRMED_CRITICAL | SENT | IS_OPEN | IS_UNCERTAIN, false, true },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const struct kap_nflog_entry entry = convert_entry(cases[i].flags);
        assert_int_equal(kap_nflog_has_level(&entry, KAP_LEVEL_CRITICAL), cases[i].has_alert);
        assert_int_equal(kap_nflog_is_open(&entry), cases[i].is_owed_recovery);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
