/* Implements the basic operations on an active alert, which is the extra state of an open or recent row of the alert
 * table: changes of its level, and its arrays of sources, notification log entries and escalations. active_alert.h
 * explains these terms. */
#include "alerts/state/table/active_alert.h"

#include "alerts/notify/destination.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "base/time/duration.h"

#define BRIEF_RECOVERY_NS (2 * KAP_MINUTE) /* After a longer recovery, an alert always begins a new escalation. */

struct kap_active_alert *kap_active_alert_new(void)
{
    return kap_small_calloc(sizeof(struct kap_active_alert));
}

void kap_active_alert_free(struct kap_active_alert *alert)
{
    if (!alert)
        return;
    while (alert->nsources)
        kap_alert_source_remove(alert, &alert->sources[alert->nsources - 1]);
    kap_small_free(alert->sources);
    kap_small_free(alert->nflog);
    kap_small_free(alert->escalations);
    kap_free(alert->past_ack);
    kap_small_free(alert);
}

bool kap_active_alert_has_due(const struct kap_active_alert *alert)
{
    for (const struct kap_nflog_entry *entry = alert->nflog; entry && entry < alert->nflog + alert->nflog_count;
         entry++) {
        const bool has_refused = entry->result == KAP_RESULT_REFUSED && entry->requested_level == KAP_LEVEL_OK;
        if ((!kap_nflog_has_level(entry, KAP_LEVEL_OK) && !has_refused) ||
            (entry->cause != KAP_CAUSE_NEW_EVENT && kap_nflog_is_pending(entry)))
            return true;
    }
    return alert->is_nflog_assumed && alert->assumed_level != KAP_LEVEL_OK;
}

static void free_escalations(struct kap_active_alert *alert)
{
    kap_small_free(KAP_STEAL(alert->escalations));
    alert->nescalations = 0;
}

/* Pauses the running escalations of an alert that has ended, in case it comes back soon. The others are removed. */
static void interrupt_escalations(struct kap_active_alert *alert)
{
    bool has_waiting_page = false;
    uint8_t n = 0;
    for (const struct kap_nflog_entry *r = alert->nflog;
         alert->nescalations && r && r < alert->nflog + alert->nflog_count; r++)
        has_waiting_page |= kap_nflog_is_pending(r) && kap_is_contact(kap_sym_str(r->handler));
    for (size_t i = 0; i < alert->nescalations; i++) {
        struct kap_escalation e = alert->escalations[i];
        if (e.is_paused || (e.is_complete && !has_waiting_page))
            continue;
        e.is_paused = true;
        e.reached_nobody = false;
        e.ack_copied_ns = 0;
        alert->escalations[n++] = e;
    }
    alert->nescalations = n;
    if (n == 0)
        free_escalations(alert);
}

/* Prepares the escalations of an alert that was OK for `recovery_ns`. Its first return begins a new round. Further
 * returns continue that round, or an alert that recovers before each delay has passed would never make a phone ring. */
static void resume_escalations(struct kap_active_alert *alert, int64_t recovery_ns)
{
    if (recovery_ns > BRIEF_RECOVERY_NS)
        free_escalations(alert);
    for (size_t i = 0; i < alert->nescalations; i++) {
        struct kap_escalation *e = &alert->escalations[i];
        if (e->has_returned) {
            e->is_paused = false;
            e->round_ns += recovery_ns;
        } else {
            *e = (struct kap_escalation){ .schedule = e->schedule, .is_paused = true, .has_returned = true };
        }
    }
}

/* Resets the active alert when its row leaves OK. Nothing of the previous episode is kept, except interrupted
 * escalations and the entries of destinations that still have to be sent something. */
static void begin_episode(struct kap_active_alert *alert, int64_t began_ns)
{
    for (size_t i = alert->nflog_count; i-- > 0;)
        if (!kap_nflog_begin_episode(&alert->nflog[i]))
            kap_nflog_remove(alert, &alert->nflog[i]);
    kap_free(KAP_STEAL(alert->past_ack));
    resume_escalations(alert, began_ns - alert->timestamps.reached_ns[KAP_LEVEL_OK]);
    alert->timestamps = (struct kap_alert_timestamps){ .began_ns = began_ns };
    alert->former_topic = NULL;
    alert->worst = KAP_LEVEL_OK;
    alert->ended_ns = 0;
}

void kap_active_alert_set_level(struct kap_active_alert *alert, enum kap_level level, int64_t time_ns, int64_t wall_ns)
{
    const int64_t changed_ns = KAP_MAX(wall_ns, kap_alert_timestamps_latest(&alert->timestamps) + 1);
    if (alert->level == KAP_LEVEL_OK)
        begin_episode(alert, changed_ns);
    alert->previous = alert->level;
    alert->level = level;
    alert->worst = level > alert->worst ? level : alert->worst;
    alert->level_ns = time_ns;
    alert->timestamps.reached_ns[level] = changed_ns;
    for (size_t i = 0; i < alert->nflog_count; i++)
        kap_nflog_forget_listed_result(&alert->nflog[i]);
    if (level != KAP_LEVEL_OK)
        return;
    alert->ended_ns = KAP_MAX(time_ns, alert->open_ns);
    interrupt_escalations(alert);
    if (alert->nsources == 0) /* Frees the empty array, as the ended alert stays listed for an hour. */
        kap_small_free(KAP_STEAL(alert->sources));
}

void kap_active_alert_set_past_ack(struct kap_active_alert *alert, struct kap_str by, struct kap_str note,
                                   int64_t since_ns)
{
    struct kap_past_acknowledgement *a = kap_alloc(sizeof *a + by.n + note.n + 1);
    *a = (struct kap_past_acknowledgement){ kap_strn(a->text, by.n), kap_strn(a->text + by.n, note.n), since_ns };
    (void)kap_put_bytes(kap_put_bytes(a->text, by.p, by.n), note.p, note.n);
    kap_free(alert->past_ack);
    alert->past_ack = a;
}

/* Returns an array with the `n` elements of `v` and space for one more. The capacity is not stored, so the array is
 * doubled whenever `n` is a power of two. Most rows have one element in each array. The arrays outlive the events of a
 * burst, so with malloc() they would keep the burst's pages in use. */
static void *grow_array(void *v, size_t n, size_t size)
{
    if (v && (n == 0 || (n & (n - 1)) != 0))
        return v;
    void *larger = kap_small_alloc(KAP_MAX(2 * n, (size_t)1) * size);
    if (v)
        memcpy(larger, v, n * size);
    kap_small_free(v);
    return larger;
}

struct kap_alert_source *kap_alert_source_add(struct kap_active_alert *alert)
{
    alert->sources = grow_array(alert->sources, alert->nsources, sizeof *alert->sources);
    alert->sources[alert->nsources] = (struct kap_alert_source){ 0 };
    return &alert->sources[alert->nsources++];
}

void kap_alert_source_remove(struct kap_active_alert *alert, struct kap_alert_source *source)
{
    kap_free(source->event);
    kap_free(source->inhibit_hashes);
    alert->nsources--;
    memmove(source, source + 1, (size_t)(alert->sources + alert->nsources - source) * sizeof *source);
}

struct kap_nflog_entry *kap_nflog_add(struct kap_active_alert *alert, const struct kap_sym *handler,
                                      struct kap_destination to)
{
    if (alert->nflog_count == KAP_NFLOG_MAX)
        kap_nflog_remove(alert, alert->nflog);
    alert->nflog = grow_array(alert->nflog, alert->nflog_count, sizeof *alert->nflog);
    kap_nflog_init(&alert->nflog[alert->nflog_count], handler, to);
    return &alert->nflog[alert->nflog_count++];
}

void kap_nflog_remove(struct kap_active_alert *alert, struct kap_nflog_entry *entry)
{
    alert->nflog_count--;
    memmove(entry, entry + 1, (size_t)(alert->nflog + alert->nflog_count - entry) * sizeof *entry);
}

struct kap_nflog_entry *kap_nflog_find(const struct kap_active_alert *alert, const struct kap_sym *handler,
                                       uint64_t address)
{
    for (size_t i = 0; i < alert->nflog_count; i++)
        if (alert->nflog[i].handler == handler && alert->nflog[i].destination.address == address)
            return &alert->nflog[i];
    return NULL;
}

struct kap_escalation *kap_escalation_add(struct kap_active_alert *alert, const struct kap_sym *schedule)
{
    if (alert->nescalations == KAP_ESCALATIONS_MAX)
        return NULL;
    alert->escalations = grow_array(alert->escalations, alert->nescalations, sizeof *alert->escalations);
    alert->escalations[alert->nescalations] = (struct kap_escalation){ .schedule = schedule, .is_paused = true };
    return &alert->escalations[alert->nescalations++];
}

struct kap_escalation *kap_escalation_find(const struct kap_active_alert *alert, struct kap_str schedule)
{
    for (size_t i = 0; i < alert->nescalations; i++)
        if (kap_str_eq(kap_sym_str(alert->escalations[i].schedule), schedule))
            return &alert->escalations[i];
    return NULL;
}
