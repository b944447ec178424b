/* The states of a notification log entry: whatever was stored becomes a legal state, and each change keeps it legal. */
#include "seeded.h"

#include "alerts/state/table/active_alert.h"
#include "alerts/state/table/table.h"

static bool flip_coin(struct kap_random *r)
{
    return kap_random_below(r, 2);
}

static enum kap_level pick_level(struct kap_random *r)
{
    return (enum kap_level)kap_random_below(r, 4);
}

static enum kap_send_result pick_result(struct kap_random *r)
{
    return (enum kap_send_result)kap_random_below(r, KAP_RESULT_REFUSED + 1);
}

/* Returns an entry with any combination of flags, legal or not. */
static struct kap_nflog_entry make_any_entry(struct kap_random *r)
{
    struct kap_nflog_entry entry = { .handler = kap_sym_c(ONE_OF(r, "chat", "ann/1")), .tag = 7 };
    entry.destination.options = flip_coin(r) ? kap_sym_c("{}") : NULL;
    entry.level = pick_level(r);
    entry.confirmed_level = pick_level(r);
    entry.result = pick_result(r);
    entry.listed_result = pick_result(r);
    entry.is_unanswered = flip_coin(r);
    entry.is_open = flip_coin(r);
    entry.is_out_of_date = flip_coin(r);
    entry.is_uncertain = flip_coin(r);
    entry.is_from_reconcile = flip_coin(r);
    entry.is_to_former_address = flip_coin(r);
    entry.was_acknowledged = flip_coin(r);
    entry.is_acknowledged = flip_coin(r);
    entry.is_undeliverable = flip_coin(r);
    entry.possible_levels = kap_random_below(r, 16) & 15;
    entry.nunanswered = flip_coin(r) ? kap_random_below(r, 8) & 7 : 0;
    return entry;
}

static void check_decoding(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf stored = { 0 }, again = { 0 };
    struct kap_nflog_entry entry = make_any_entry(r);
    kap_active_alert_encode(&(struct kap_active_alert){ .nflog = &entry, .nflog_count = 1, .rule = kap_sym_empty },
                            &stored);
    struct kap_active_alert *decoded = kap_active_alert_decode(kap_buf_str(&stored));
    assert_non_null(decoded);
    assert_true(kap_nflog_is_legal(decoded->nflog));
    kap_active_alert_encode(decoded, &again);
    assert_int_equal(kap_str_eq(kap_buf_str(&stored), kap_buf_str(&again)), kap_nflog_is_legal(&entry));
    /* A correction never changes what is due to the destination. */
    assert_int_equal(decoded->nflog->level, entry.level);
    assert_int_equal(decoded->nflog->is_open, entry.is_open);
    assert_int_equal(decoded->nflog->is_out_of_date, entry.is_out_of_date);
    assert_int_equal(decoded->nflog->is_uncertain, entry.is_uncertain);
    kap_active_alert_free(decoded);
}

TEST(decoding_corrects_illegal_entries_and_keeps_legal_ones)
{
    for_seeds(20000, check_decoding);
}

/* Makes the change to a copy of `from`, named `e`, if `condition` allows the change. */
#define CHECK_CHANGE(condition, change) \
    do { \
        struct kap_nflog_entry e = from; \
        if (condition) \
            (void)(change); \
        if (!kap_nflog_is_legal(&e)) \
            fail_msg("%s has left an illegal state", #change); \
    } while (0)

static void check_changes(struct kap_random *r)
{
    const struct kap_nflog_entry any = make_any_entry(r), any_other = make_any_entry(r);
    struct kap_nflog_entry from, other;
    kap_nflog_load(&from, &any);
    kap_nflog_load(&other, &any_other);
    const enum kap_level level = pick_level(r), row_level = pick_level(r);
    const struct kap_queued_notification queued = { .level = level, .cause = kap_random_below(r, 3) & 3 };
    const struct kap_notification_result result = { .handler = kap_sym_str(from.handler),
                                                    .tag = flip_coin(r) ? from.tag : 8,
                                                    .level = level,
                                                    .result = pick_result(r) };
    const bool is_pending = kap_nflog_is_pending(&from), is_contact = from.handler != kap_sym_c("chat");
    CHECK_CHANGE(true, kap_nflog_assume_sent(&e, level, flip_coin(r), 1));
    CHECK_CHANGE(other.is_open, kap_nflog_inherit_incident(&e, &other));
    CHECK_CHANGE(true, kap_nflog_note_regrouped(&e, level));
    CHECK_CHANGE(true, kap_nflog_note_level_change(&e));
    CHECK_CHANGE(true, kap_nflog_begin_episode(&e));
    CHECK_CHANGE(true, kap_nflog_note_missed_event(&e));
    CHECK_CHANGE(true, kap_nflog_compare_level(&e, row_level));
    CHECK_CHANGE(true, kap_nflog_note_up_to_date(&e, level, row_level));
    CHECK_CHANGE(true, kap_nflog_note_member_up_to_date(&e, row_level));
    CHECK_CHANGE(from.is_open, kap_nflog_note_renewal(&e, flip_coin(r)));
    CHECK_CHANGE(true, kap_nflog_note_queued(&e, &queued, row_level));
    CHECK_CHANGE(queued.cause != KAP_CAUSE_NEW_EVENT, kap_nflog_note_group_queued(&e, &queued));
    CHECK_CHANGE(true, kap_nflog_note_queued_again(&e, level, row_level));
    CHECK_CHANGE(result.result != KAP_RESULT_QUEUED, kap_nflog_note_listed_result(&e, &result, row_level));
    CHECK_CHANGE(result.result != KAP_RESULT_QUEUED, kap_nflog_note_result(&e, &result));
    CHECK_CHANGE(true, kap_nflog_note_accepted(&e, level, row_level, 1));
    CHECK_CHANGE(true, kap_nflog_note_late_arrival(&e, level));
    CHECK_CHANGE(from.result == KAP_RESULT_REFUSED, kap_nflog_forget_refusal(&e));
    CHECK_CHANGE(true, kap_nflog_note_unknown_level(&e));
    CHECK_CHANGE(true, kap_nflog_note_possible_levels(&e, 1U << level));
    CHECK_CHANGE(is_pending, kap_nflog_note_lost_delivery(&e));
    CHECK_CHANGE(is_pending, kap_nflog_note_unknown_outcome(&e));
    CHECK_CHANGE(is_pending && is_contact, kap_nflog_note_stale_page(&e));
    CHECK_CHANGE(from.is_open, kap_nflog_note_unanswered(&e, flip_coin(r), 1));
    CHECK_CHANGE(true, kap_nflog_forget_unanswered(&e));
    CHECK_CHANGE(from.is_open, kap_nflog_note_acknowledged(&e));
    CHECK_CHANGE(true, kap_nflog_note_acknowledgement_ended(&e));
    CHECK_CHANGE(from.is_open, kap_nflog_note_stale_incident(&e));
}

TEST(each_change_keeps_an_entry_legal)
{
    for_seeds(20000, check_changes);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
