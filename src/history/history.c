/* Implements the alert history (history.h) on journals, which are logs of timed records with limits of size and age
 * (storage/journal.h). The main journal has the blocks of changes and deliveries (blocks.h) and the records of enum
 * record. Statistics and incidents are kept in memory, and rebuilt from it at startup.
 *
 * In a cluster, each member records the changes of levels itself, and receives the deliveries of the others as copies
 * (cluster/records/records.h). To list deliveries, the API asks each reachable member for its own, and uses the copies
 * for the rest. */
#include "history/history.h"

#include "base/encoding/json_member.h"
#include "history/alert_counts.h"
#include "history/message_texts.h"
#include "history/blocks.h"
#include "history/locator.h"
#include "history/responses.h"

#include "base/containers/map.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"

#include <stdatomic.h>

/* The hours of statistics for a handler, and the length to which stored responses and messages are cut. */
enum { HOURS = KAP_HISTORY_HOURS, MAX_TEXT_BYTES = 1000 };

/* The version of the records that this file writes. */
enum { RECORD_VERSION = 2 };

/* A length byte with this value says that a string with a full-size length follows. */
enum { LONG_STRING = 255 };

/* The kinds of records that this file writes; the kind follows the version. Kinds 1 and 2 are in legacy_records.c, and
 * kind 7 is in responses.c.
 * - NOTE: a line of the server's log about the cluster.
 * - ALERT_COUNTS: one part of the saved statistics of tasks (alert_counts.h).
 * - LOCATED_ALERT: an open alert with the locations of its host, which are tag values such as site=ams (locator.h).
 * - NOTIFIED_TASK: the ID of a task about which a notification was sent to people. */
enum record { NOTE = 3, ALERT_COUNTS = 4, LOCATED_ALERT = 5, NOTIFIED_TASK = 6 };
enum { NOTES_MAX = 256 }; /* Maximum number of records that wait to be written. Further ones are dropped. */

/* Log lines about the cluster and responses that are not in the journal yet. They are queued because the threads that
 * report them must not wait. */
struct notes {
    kap_mutex lock;
    struct kap_buf lines; /* The `n` encoded records, each prefixed with its length as a size_t. */
    size_t n;
};

/* The deliveries of one handler that ended in one hour. */
struct hour {
    int64_t number; /* The hour, counted from the epoch. */
    uint32_t sent, given_up;
};

/* Statistics on the deliveries that this member made to one handler. */
struct handler_stats {
    char *topic, *handler;
    /* The latest attempt. Its strings point to the two copies below. */
    struct kap_attempt_result last;
    char *response, *error;
    /* Wall-clock time since which all attempts have failed, or 0. */
    int64_t failing_since_ns;
    /* Indexed by the hour's number modulo HOURS. */
    struct hour hours[HOURS];
};

struct kap_history {
    const struct kap_clock *clock;
    /* The main journal, or NULL if the history is disabled or could not be opened. */
    struct kap_journal *journal;
    /* Journals for the texts of notifications, and for the deliveries, texts and alert locations of other members. Each
     * may be NULL. */
    struct kap_journal *texts, *copied_deliveries, *copied_texts, *copied_locations;
    /* The last flush of `journal` failed, and this was logged. */
    bool has_flush_failed;
    /* Writes changes and deliveries to `journal`; NULL without one. */
    struct kap_history_blocks *blocks;
    /* Writes to `texts`; NULL without that journal. */
    struct kap_message_texts *message_texts;
    struct kap_alert_counts *counts;
    struct kap_history_listener listener;
    struct kap_incidents *incidents;
    /* Protects `locator`. */
    kap_mutex locator_lock;
    /* Finds the locations of alerting hosts; NULL while it is stopped. */
    struct kap_locator *locator;
    struct notes notes;
    /* Protects the fields below. */
    kap_mutex lock;
    struct kap_buf scratch;
    /* Maps "TOPIC\0HANDLER" to struct handler_stats. */
    struct kap_map *handlers;
    /* The result of the latest lookup in `handlers`, as the next one is often for the same handler. */
    struct handler_stats *latest;
};

/* --- Encoding log lines --- */

/* Writes a string for kap_history_read_string(). The length of a short string, which is the most frequent case, takes
 * only one byte. */
static void put_string(struct kap_snap *w, struct kap_str s)
{
    kap_snap_byte(w, (uint8_t)KAP_MIN(s.n, (size_t)LONG_STRING));
    if (s.n < LONG_STRING)
        kap_buf_add(w->out, s);
    else
        kap_snap_bytes(w, s);
}

struct note_reader {
    void *ctx;
    bool (*note)(void *ctx, const struct kap_history_note *n);
};

/* Passes a journal record to the reader if it is a log line. Returns false to stop reading. */
static bool read_note(void *ctx, int64_t time_ns, struct kap_str record)
{
    const struct note_reader *rd = ctx;
    struct kap_snap r;
    if (kap_snap_reader_since(&r, record, 1, RECORD_VERSION, NULL) != KAP_OK || kap_snap_get_byte(&r) != NOTE)
        return true;
    struct kap_history_note n = { .at_ns = kap_snap_get_i64(&r) };
    n.level = kap_history_read_string(&r);
    n.text = kap_history_read_string(&r);
    n.fields = kap_history_read_string(&r);
    return r.bad || rd->note(rd->ctx, &n);
}

/* --- Reading changes and deliveries --- */

void kap_history_read(struct kap_history *h, const struct kap_history_query *q, void *ctx,
                      bool (*change)(void *ctx, const struct kap_recorded_change *c),
                      bool (*delivery)(void *ctx, const struct kap_recorded_delivery *d))
{
    if (h->blocks)
        kap_history_blocks_read(h->blocks, &(struct kap_history_reader){ q, ctx, change, delivery });
}

int64_t kap_history_get_oldest_time(struct kap_history *h)
{
    return h->journal ? kap_journal_oldest(h->journal) : 0;
}

/* --- Saving and restoring the statistics of tasks --- */

/* Adds one part of the statistics of tasks to the journal. */
static void save_counts_part(void *ctx, struct kap_str part)
{
    struct kap_history *h = ctx;
    KAP_AUTO_BUF struct kap_buf record = { 0 };
    struct kap_snap w = kap_snap_writer(&record, RECORD_VERSION);
    kap_snap_byte(&w, ALERT_COUNTS);
    kap_buf_add(&record, part);
    kap_journal_add(h->journal, kap_clock_wall(h->clock), kap_buf_str(&record));
}

static bool count_change(void *ctx, const struct kap_recorded_change *c)
{
    const struct kap_listed_alert *a = &c->alert;
    kap_alert_counts_add_change(ctx, a->task, a->level, c->at_ns, a->time_ns - a->open_ns);
    return true;
}

/* Restores the statistics of tasks from one record. It is called for the journal's records from newest to oldest. It
 * counts changes and notifications until it has read the latest complete save, and then returns false. */
static bool restore_counts(void *ctx, int64_t at_ns, struct kap_str record)
{
    static const struct kap_history_query all = { .to_ns = INT64_MAX };
    const struct kap_history *h = ctx;
    struct kap_snap r;
    const bool is_readable = kap_snap_reader_since(&r, record, 1, RECORD_VERSION, NULL) == KAP_OK;
    const uint8_t kind = is_readable ? kap_snap_get_byte(&r) : 0;
    if (kind == ALERT_COUNTS)
        return kap_alert_counts_read(h->counts, r.in);
    if (kind == NOTIFIED_TASK) {
        kap_alert_counts_add_message(h->counts, kap_snap_get_bytes(&r), at_ns);
        return true;
    }
    return kap_history_read_record(&(struct kap_history_reader){ &all, h->counts, count_change, NULL }, at_ns, record);
}

/* --- Incidents and the locations of alerts --- */

enum { MAX_RESTORED_ALERTS = 20000 }; /* Maximum number of alerts that are restored into the incidents at startup. */
/* Older records are not added to the incidents. */
#define INCIDENT_AGE_NS (7 * 24 * KAP_HOUR)

/* The state of adding records to the incidents. */
struct incident_loader {
    struct kap_incidents *incidents;
    /* Alerts that began at this time or later are left out. */
    int64_t to_ns;
    /* The number of new alerts, and the time of the record that was read last. */
    size_t n;
    int64_t reached_ns;
};

static bool load_incident_change(void *ctx, const struct kap_recorded_change *c)
{
    struct incident_loader *r = ctx;
    r->n += c->alert.open_ns < r->to_ns && kap_incidents_note(r->incidents, &c->alert);
    return r->n < MAX_RESTORED_ALERTS;
}

/* Adds the changes or the located alert in a journal record to the incidents. Returns false when the limit of alerts is
 * reached. */
static bool load_incident_record(void *ctx, int64_t at_ns, struct kap_str record)
{
    static const struct kap_history_query all = { .to_ns = INT64_MAX };
    struct incident_loader *r = ctx;
    struct kap_snap in;
    r->reached_ns = at_ns;
    if (kap_snap_reader_since(&in, record, 1, RECORD_VERSION, NULL) == KAP_OK &&
        kap_snap_get_byte(&in) == LOCATED_ALERT) {
        if (at_ns < r->to_ns)
            (void)kap_incidents_unpack(r->incidents, &in.in, 1);
        return true;
    }
    return kap_history_read_record(&(struct kap_history_reader){ &all, r, load_incident_change, NULL }, at_ns, record);
}

/* Adds the records since `from_ns` to the incidents of the loader, newest first. */
static void read_incident_records(struct kap_history *h, int64_t from_ns, struct incident_loader *r)
{
    struct kap_journal *const journals[] = { h->journal, h->copied_locations };
    if (h->journal)
        kap_journal_read_newest(journals, h->copied_locations ? 2 : 1, from_ns, load_incident_record, r);
}

/* Rebuilds the incidents from the journals at startup. */
static void restore_incidents(struct kap_history *h)
{
    read_incident_records(h, kap_clock_wall(h->clock) - INCIDENT_AGE_NS,
                          &(struct incident_loader){ h->incidents, INT64_MAX });
}

bool kap_history_load_incidents(struct kap_history *h, int64_t from_ns, int64_t to_ns, struct kap_incidents *incidents)
{
    /* The alerts just outside the range may belong to an incident within it. */
    const int64_t margin_ns = KAP_HOUR;
    struct incident_loader r = { incidents, KAP_MIN(to_ns, INT64_MAX - margin_ns) + margin_ns };
    if (h->blocks)
        kap_history_blocks_end_block(h->blocks);
    read_incident_records(h, from_ns - margin_ns, &r);
    return r.n < MAX_RESTORED_ALERTS || r.reached_ns < from_ns;
}

/* Adds a record that was copied from another member to the incidents. It has changes that this member missed, or the
 * location of an alert whose task runs on the other member. */
static void on_copy_stored(void *ctx, int64_t at_ns, struct kap_str record)
{
    const struct kap_history *h = ctx;
    if (at_ns >= kap_clock_wall(h->clock) - INCIDENT_AGE_NS)
        (void)load_incident_record(&(struct incident_loader){ h->incidents, INT64_MAX }, at_ns, record);
}

/* Selects the LOCATED_ALERT records of the main journal for copying to other members. */
static bool share_location(void *ctx, struct kap_str record, struct kap_buf *out)
{
    struct kap_snap in;
    if (kap_snap_reader_since(&in, record, 1, RECORD_VERSION, NULL) != KAP_OK ||
        kap_snap_get_byte(&in) != LOCATED_ALERT)
        return false;
    kap_buf_add(out, record);
    return true;
}

/* Stores an alert whose location the locator has found, and has it copied to the other members. Called on the locator's
 * timer. */
static void save_location(void *ctx, struct kap_str packed)
{
    struct kap_history *h = ctx;
    KAP_AUTO_BUF struct kap_buf record = { 0 };
    struct kap_snap w = kap_snap_writer(&record, RECORD_VERSION);
    kap_snap_byte(&w, LOCATED_ALERT);
    kap_buf_add(&record, packed);
    if (h->journal)
        kap_journal_add(h->journal, kap_clock_wall(h->clock), kap_buf_str(&record));
    /* This is urgent: the leader names the location in a notification that it sends a second after the alert. */
    h->listener.located(h->listener.ctx);
}

void kap_history_set_locator_engine(struct kap_history *h, struct kap_engine *engine)
{
    const struct kap_locator_options opts = {
        .engine = engine, .incidents = h->incidents, .clock = h->clock, .found = save_location, .ctx = h
    };
    struct kap_locator *new_locator = engine ? kap_locator_new(&opts) : NULL;
    kap_lock(&h->locator_lock);
    struct kap_locator *old_locator = h->locator;
    h->locator = new_locator;
    kap_unlock(&h->locator_lock);
    kap_locator_free(old_locator);
}

struct kap_incidents *kap_history_incidents(struct kap_history *h)
{
    return h->incidents;
}

/* Adds a change to the incidents, and wakes the locator if it opens a new alert. */
static void update_incidents(struct kap_history *h, const struct kap_listed_alert *a)
{
    if (a->ntopics == 0 || !kap_incidents_note_present(h->incidents, a))
        return;
    kap_lock(&h->locator_lock);
    if (h->locator)
        kap_locator_wake(h->locator);
    kap_unlock(&h->locator_lock);
}

/* --- Keeping lines of the server's log --- */

static void add_value(struct kap_json *j, const struct kap_kv *kv)
{
    kap_json_key(j, kv->key);
    switch (kv->kind) {
    case KAP_KV_STR: kap_json_str(j, kv->s); break;
    case KAP_KV_FLOAT: kap_json_f64(j, kv->f); break;
    case KAP_KV_BOOL: kap_json_bool(j, kv->i != 0); break;
    case KAP_KV_INT:
    case KAP_KV_DURATION:
    case KAP_KV_END: kap_json_i64(j, kv->i); break;
    }
}

static void queue_record(struct kap_history *h, const struct kap_buf *record)
{
    kap_lock(&h->notes.lock);
    if (h->notes.n < NOTES_MAX) {
        kap_buf_addn(&h->notes.lines, &record->n, sizeof record->n);
        kap_buf_add(&h->notes.lines, kap_buf_str(record));
        h->notes.n++;
    }
    kap_unlock(&h->notes.lock);
}

/* Queues a log line for the journal if it is from the service "cluster", "run" or "load", or says that this member has
 * become the leader. It is called on the thread that logs, which must not wait. */
static void on_log_line(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                        const struct kap_kv *kvs)
{
    static const char *const wanted[] = { "cluster", "run", "load" };
    static const char *const levels[] = { "debug", "info", "warn", "error", "off" };
    struct kap_history *h = ctx;
    size_t i = 0;
    while (i < KAP_COUNT(wanted) && strcmp(service, wanted[i]) != 0)
        i++;
    const bool names_leader = strcmp(msg, "this member delivers the cluster's alerts") == 0;
    if (i == KAP_COUNT(wanted) && !names_leader)
        return;
    KAP_AUTO_BUF struct kap_buf fields = { 0 }, record = { 0 };
    struct kap_json j;
    kap_json_init(&j, &fields, false);
    kap_json_object(&j);
    for (const struct kap_kv *kv = kvs; kv && kv->kind != KAP_KV_END; kv++)
        add_value(&j, kv);
    kap_json_object_end(&j);
    struct kap_snap w = kap_snap_writer(&record, RECORD_VERSION);
    kap_snap_byte(&w, NOTE);
    kap_snap_i64(&w, time_ns); /* The line needs its own time, because it is added to the journal later. */
    put_string(&w, kap_str(levels[level]));
    put_string(&w, kap_str(msg));
    put_string(&w, kap_buf_str(&fields));
    queue_record(h, &record);
}

/* Moves the queued records to the journal. It may wait, so on_log_line() must not call it. */
static void write_notes(struct kap_history *h)
{
    kap_lock(&h->notes.lock);
    struct kap_buf lines = h->notes.lines;
    h->notes.lines = (struct kap_buf){ 0 };
    h->notes.n = 0;
    kap_unlock(&h->notes.lock);
    size_t n;
    for (size_t at = 0; at < lines.n; at += sizeof n + n) {
        memcpy(&n, lines.p + at, sizeof n);
        if (h->journal)
            kap_journal_add(h->journal, kap_clock_wall(h->clock), kap_strn(lines.p + at + sizeof n, n));
    }
    kap_buf_done(&lines);
}

void kap_history_read_notes(struct kap_history *h, bool (*fn)(void *ctx, const struct kap_history_note *n), void *ctx)
{
    write_notes(h);
    if (h->journal)
        kap_journal_read_newest(&h->journal, 1, 0, read_note, &(struct note_reader){ ctx, fn });
}

/* --- What people have done --- */

void kap_history_add_response(struct kap_history *h, struct kap_str definition)
{
    if (!kap_response_is_defined_by(definition))
        return;
    KAP_AUTO_BUF struct kap_buf record = { 0 };
    kap_response_write_record(definition, &record);
    queue_record(h, &record);
}

struct response_reader {
    void *ctx;
    void (*fn)(void *ctx, const struct kap_silence *s);
};

static bool read_response(void *ctx, int64_t time_ns, struct kap_str record)
{
    const struct response_reader *rd = ctx;
    struct kap_silence s;
    if (kap_response_read_record(record, &s)) {
        rd->fn(rd->ctx, &s);
        kap_silence_done(&s);
    }
    return true;
}

void kap_history_each_response(struct kap_history *h, int64_t from_ns,
                               void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    write_notes(h);
    if (h->journal)
        kap_journal_read_newest(&h->journal, 1, from_ns, read_response, &(struct response_reader){ ctx, fn });
}

void kap_history_read_responses(struct kap_history *h, const struct kap_history_query *q,
                                void (*fn)(void *ctx, const struct kap_recorded_response *r), void *ctx)
{
    struct kap_response_search search = { q, fn, ctx, kap_map_new() };
    kap_history_each_response(h, q->from_ns, kap_response_search_examine, &search);
    kap_map_free(search.reported);
}

/* --- Live updates for the web console --- */

static void put_json_text(struct kap_json *j, const char *key, struct kap_str s)
{
    kap_json_member_str(j, key, s);
}

static void report_change(struct kap_history *h, const struct kap_listed_alert *a)
{
    KAP_AUTO_BUF struct kap_buf entry = { 0 };
    struct kap_json j;
    kap_json_init(&j, &entry, false);
    kap_json_object(&j);
    put_json_text(&j, "topic", kap_sym_str(a->topics[0]));
    put_json_text(&j, "id", a->id);
    put_json_text(&j, "task", a->task);
    put_json_text(&j, "level", kap_str(kap_level_name(a->level)));
    put_json_text(&j, "previous", kap_str(kap_level_name(a->previous)));
    put_json_text(&j, "message", a->message);
    kap_json_object_end(&j);
    h->listener.changed(h->listener.ctx, KAP_CHANGE_ALERTS, kap_buf_str(&entry));
}

void kap_history_report_definition(struct kap_history *h, bool is_silence, bool is_handler, struct kap_str id)
{
    if ((!is_silence && !is_handler) || !kap_history_is_watched(h))
        return;
    KAP_AUTO_BUF struct kap_buf entry = { 0 };
    struct kap_json j;
    kap_json_init(&j, &entry, false);
    kap_json_str(&j, id);
    h->listener.changed(h->listener.ctx, is_silence ? KAP_CHANGE_SILENCES : KAP_CHANGE_HANDLERS, kap_buf_str(&entry));
}

/* --- Recording changes of alerts --- */

void kap_history_add_change(struct kap_history *h, const struct kap_listed_alert *a, bool silenced, bool stored)
{
    if (a->ntopics && kap_history_is_watched(h))
        report_change(h, a);
    update_incidents(h, a);
    if (stored)
        kap_alert_counts_add_existing(h->counts, a->task, a->time_ns);
    else
        kap_alert_counts_add_change(h->counts, a->task, a->level, a->changed_ns, a->time_ns - a->open_ns);
    if (stored || !h->blocks || a->ntopics == 0)
        return;
    kap_history_blocks_add_change(h->blocks, a, silenced, a->changed_ns);
    if (!kap_alert_counts_is_save_due(h->counts, a->changed_ns))
        return;
    /* The saved counts must follow all changes that they include. Changes are reported one at a time, so none is added
     * in between. */
    kap_history_blocks_end_block(h->blocks);
    kap_alert_counts_write(h->counts, a->changed_ns, save_counts_part, h);
}

bool kap_history_is_watched(struct kap_history *h)
{
    return h->listener.is_watched(h->listener.ctx);
}

void kap_history_report_result(struct kap_history *h, struct kap_str id, const struct kap_listed_result *t)
{
    static const char *const results[] = {
        [KAP_RESULT_SENT] = "sent", [KAP_RESULT_RETRYING] = "retrying", [KAP_RESULT_REFUSED] = "given-up"
    };
    KAP_AUTO_BUF struct kap_buf entry = { 0 };
    struct kap_json j;
    kap_json_init(&j, &entry, false);
    kap_json_object(&j);
    put_json_text(&j, "topic", kap_sym_str(t->topic));
    put_json_text(&j, "id", id);
    put_json_text(&j, "handler", kap_sym_str(t->handler));
    put_json_text(&j, "result", kap_str(results[t->result]));
    kap_json_object_end(&j);
    h->listener.changed(h->listener.ctx, KAP_CHANGE_DELIVERIES, kap_buf_str(&entry));
}

int64_t kap_history_flush(struct kap_history *h)
{
    struct kap_error err;
    const int64_t again_ms = h->blocks ? kap_history_blocks_tick(h->blocks, kap_clock_wall(h->clock)) : 0;
    write_notes(h);
    kap_message_texts_flush(h->message_texts);
    const bool fails = h->journal && kap_journal_flush(h->journal, &err) != KAP_OK;
    if (fails && !h->has_flush_failed)
        kap_log(KAP_LOG_WARN, "alert", "cannot write the history of alerts, it is kept in memory",
                kap_kv_s("err", err.msg));
    h->has_flush_failed = fails;
    return again_ms;
}

/* --- Statistics of handlers, and recording deliveries --- */

/* Makes *to an owned copy of `s`, and points *view at it. */
static void set_owned_text(char **to, struct kap_str *view, struct kap_str s)
{
    if (*to && kap_str_is(s, *to)) { /* Usually the text has not changed. */
        *view = kap_strn(*to, s.n);
        return;
    }
    kap_free(*to);
    *to = kap_strndup(s.p, s.n);
    *view = kap_strn(*to, s.n);
}

static void free_handler_stats(struct handler_stats *f)
{
    kap_free(f->topic);
    kap_free(f->handler);
    kap_free(f->response);
    kap_free(f->error);
    kap_free(f);
}

void kap_history_forget_handler(struct kap_history *h, struct kap_str topic, struct kap_str handler)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_add(&key, topic);
    kap_buf_addc(&key, '\0');
    kap_buf_add(&key, handler);
    if (!h)
        return;
    kap_lock(&h->lock);
    struct handler_stats *f = kap_map_del(h->handlers, kap_buf_str(&key));
    if (f && h->latest == f)
        h->latest = NULL;
    if (f)
        free_handler_stats(f);
    kap_unlock(&h->lock);
}

/* Returns the statistics of a handler, and creates them if it has none. Needs h->lock. */
static struct handler_stats *find_or_add_stats(struct kap_history *h, struct kap_str topic, struct kap_str handler)
{
    if (h->latest && kap_str_is(handler, h->latest->handler) && kap_str_is(topic, h->latest->topic))
        return h->latest;
    struct kap_buf *key = &h->scratch;
    kap_buf_add(key, topic);
    kap_buf_addc(key, '\0');
    kap_buf_add(key, handler);
    struct handler_stats *f = kap_map_get(h->handlers, kap_buf_str(key));
    if (!f) {
        f = KAP_NEW(struct handler_stats);
        f->topic = kap_strndup(topic.p, topic.n);
        f->handler = kap_strndup(handler.p, handler.n);
        (void)kap_map_put(h->handlers, kap_buf_str(key), f);
    }
    kap_buf_reset(key);
    return h->latest = f;
}

/* Counts a delivery that ended at `at_ns` in its hour, as sent or as given up. */
static void count_delivery(struct handler_stats *f, int64_t at_ns, bool sent)
{
    const int64_t number = at_ns / KAP_HOUR;
    struct hour *h = &f->hours[number % HOURS];
    if (h->number != number)
        *h = (struct hour){ .number = number };
    h->sent += sent;
    h->given_up += !sent;
}

static struct kap_str truncate_text(struct kap_str s)
{
    return kap_strn(s.p, KAP_MIN(s.n, (size_t)MAX_TEXT_BYTES));
}

/* Records the outcome of the attempt `t` for one of its events: updates the handler's statistics, and stores the text
 * and, unless it will be retried, the delivery. Needs h->lock. */
static void record_outcome(struct kap_history *h, const struct kap_dispatch_attempt *t,
                           const struct kap_dispatch_outcome *o, int64_t at_ns)
{
    const struct kap_recorded_delivery d = { .topic = o->ev->topic,
                                             .event = o->ev->id,
                                             .handler = o->handler,
                                             .kind = kap_str(t->kind ? t->kind : ""),
                                             .message = truncate_text(o->ev->message),
                                             .level = o->ev->level,
                                             .time_ns = o->ev->time_ns,
                                             .since_ns = o->arrived_ns,
                                             .attempts = o->attempts,
                                             .sent = o->verdict == KAP_SENT,
                                             .has_reopened = t->has_closed_incident,
                                             .last = { .at_ns = at_ns,
                                                       .took_ns = t->took_ns,
                                                       .status = (int)t->status,
                                                       .answer = truncate_text(t->response),
                                                       .error = kap_str(o->error ? o->error : "") } };
    struct handler_stats *f = find_or_add_stats(h, d.topic, d.handler);
    const struct kap_str response = d.last.answer, error = d.last.error;
    f->last = d.last;
    set_owned_text(&f->response, &f->last.answer, response);
    set_owned_text(&f->error, &f->last.error, error);
    f->failing_since_ns = d.sent ? 0 : f->failing_since_ns ? f->failing_since_ns : at_ns;
    if (o->verdict != KAP_RETRY)
        count_delivery(f, at_ns, d.sent);
    if (o->verdict != KAP_RETRY && h->blocks)
        kap_history_blocks_add_delivery(h->blocks, &d);
    /* Store the text for the first and the last attempt only, since retries send the same one. */
    if (o->verdict != KAP_RETRY || o->attempts == 1)
        kap_message_texts_add(h->message_texts, t, o, at_ns);
}

/* Counts a notification to people about alerts of the task, and records it so that the count survives a restart. */
static void count_message(struct kap_history *h, struct kap_str task, int64_t at_ns)
{
    kap_alert_counts_add_message(h->counts, task, at_ns);
    if (!h->journal)
        return;
    KAP_AUTO_BUF struct kap_buf record = { 0 };
    struct kap_snap w = kap_snap_writer(&record, RECORD_VERSION);
    kap_snap_byte(&w, NOTIFIED_TASK);
    kap_snap_bytes(&w, task);
    kap_journal_add(h->journal, at_ns, kap_buf_str(&record));
}

/* Counts the attempt as one notification for each task of which it has delivered an event. */
static void count_message_once_per_task(struct kap_history *h, const struct kap_dispatch_attempt *t, int64_t at_ns)
{
    struct kap_map *counted = kap_map_new();
    for (const struct kap_dispatch_outcome *o = t->outcomes; o < t->outcomes + t->n; o++)
        if (o->verdict == KAP_SENT && !kap_map_put(counted, o->ev->task, h))
            count_message(h, o->ev->task, at_ns);
    kap_map_free(counted);
}

void kap_history_add_receipt(struct kap_history *h, const struct kap_recorded_delivery *d)
{
    struct kap_recorded_delivery receipt = *d;
    receipt.message = truncate_text(d->message);
    receipt.attempts = 0;
    if (h->blocks)
        kap_history_blocks_add_delivery(h->blocks, &receipt);
}

void kap_history_add_attempt(struct kap_history *h, const struct kap_dispatch_attempt *t)
{
    const int64_t at_ns = kap_clock_wall(h->clock);
    kap_lock(&h->lock);
    for (size_t i = 0; i < t->n; i++)
        record_outcome(h, t, &t->outcomes[i], at_ns);
    kap_unlock(&h->lock);
    if (t->notifies_people)
        count_message_once_per_task(h, t, at_ns);
}

void kap_history_add_test(struct kap_history *h, struct kap_str topic, struct kap_str handler, int64_t took_ns,
                          const char *error)
{
    kap_lock(&h->lock);
    struct handler_stats *f = find_or_add_stats(h, topic, handler);
    f->last = (struct kap_attempt_result){ .at_ns = kap_clock_wall(h->clock), .took_ns = took_ns };
    set_owned_text(&f->response, &f->last.answer, KAP_STR(""));
    set_owned_text(&f->error, &f->last.error, kap_str(error ? error : ""));
    f->failing_since_ns = !error ? 0 : f->failing_since_ns ? f->failing_since_ns : f->last.at_ns;
    kap_unlock(&h->lock);
}

void kap_history_each_handler(struct kap_history *h, void (*fn)(void *ctx, const struct kap_handler_health *f),
                              void *ctx)
{
    const int64_t first = kap_clock_wall(h->clock) / KAP_HOUR - HOURS + 1;
    size_t i = 0;
    void *value;
    kap_lock(&h->lock);
    while (kap_map_next(h->handlers, &i, NULL, &value)) {
        const struct handler_stats *f = value;
        struct kap_handler_health out = { .topic = kap_str(f->topic),
                                          .handler = kap_str(f->handler),
                                          .last = f->last,
                                          .failing_since_ns = f->failing_since_ns };
        for (size_t k = 0; k < HOURS; k++)
            if (f->hours[k].number >= first && f->hours[k].number < first + HOURS)
                out.hours[f->hours[k].number - first] = (struct kap_history_hour){ f->hours[k].sent,
                                                                                   f->hours[k].given_up };
        fn(ctx, &out);
    }
    kap_unlock(&h->lock);
}

/* --- Startup and shutdown --- */

/* Adds a stored delivery to the statistics of its handler at startup. */
static bool restore_handler_stats(void *ctx, const struct kap_recorded_delivery *d)
{
    struct handler_stats *f = find_or_add_stats(ctx, d->topic, d->handler);
    count_delivery(f, d->last.at_ns, d->sent);
    if (f->last.at_ns)
        return true; /* Deliveries are read newest first, so the latest attempt is set already. */
    f->last = d->last;
    set_owned_text(&f->response, &f->last.answer, d->last.answer);
    set_owned_text(&f->error, &f->last.error, d->last.error);
    f->failing_since_ns = d->sent ? 0 : d->last.at_ns;
    return true;
}

/* Opens the journal in the folder `name`, with 1/`divisor` of `[alert] history-size` as its size limit. Returns NULL if
 * the history is disabled, or after logging an error. */
static struct kap_journal *open_journal(const struct kap_history *h, const struct kap_config_alert *alert,
                                        const char *data_dir, const char *name, unsigned divisor)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", data_dir, name);
    const struct kap_journal_options options = { folder, (uint64_t)alert->history_size / divisor, alert->history_age_ns,
                                                 h->clock };
    struct kap_journal *journal = NULL;
    struct kap_error err;
    if (alert->history_size > 0 && kap_journal_open(&options, &journal, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "alert", "cannot open the history of alerts", kap_kv_s("err", err.msg));
    return journal;
}

struct kap_history *kap_history_new(const struct kap_config *config, const struct kap_clock *clock,
                                    const char *data_dir, const char *self, const struct kap_history_listener *listener)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("history") });
    const struct kap_config_alert *alert = kap_config_section(config, "alert");
    struct kap_history *h = KAP_NEW(struct kap_history);
    h->clock = clock;
    h->handlers = kap_map_new();
    h->listener = *listener;
    kap_mutex_init(&h->lock, "history/history");
    h->journal = open_journal(h, alert, data_dir, "history", 1);
    if (h->journal) {
        h->texts = open_journal(h, alert, data_dir, "history/sent", 4);
        h->copied_deliveries = open_journal(h, alert, data_dir, "history/copies", 2);
        h->copied_texts = open_journal(h, alert, data_dir, "history/sent-copies", 8);
        h->copied_locations = open_journal(h, alert, data_dir, "history/places", 8);
    }
    if (h->texts)
        h->message_texts = kap_message_texts_new(h->texts, h->copied_texts);
    h->counts = kap_alert_counts_new();
    h->incidents = kap_incidents_new();
    kap_mutex_init(&h->locator_lock, "history/history:locator");
    if (h->journal) {
        h->blocks = kap_history_blocks_new(h->journal, h->copied_deliveries, self);
        kap_journal_read(h->journal, 0, restore_counts, h);
    }
    kap_mutex_init(&h->notes.lock, "history/history:notes");
    kap_log_keep(on_log_line, h);
    const int64_t now_ns = kap_clock_wall(clock);
    kap_history_read(h, &(struct kap_history_query){ .from_ns = now_ns - HOURS * KAP_HOUR, .to_ns = INT64_MAX }, h,
                     NULL, restore_handler_stats);
    restore_incidents(h);
    return h;
}

void kap_history_free(struct kap_history *h)
{
    if (!h)
        return;
    size_t i = 0;
    void *value;
    kap_log_keep(NULL, NULL);
    write_notes(h);
    kap_history_blocks_free(h->blocks);
    if (h->journal)
        kap_alert_counts_write(h->counts, kap_clock_wall(h->clock), save_counts_part, h);
    kap_alert_counts_free(h->counts);
    kap_message_texts_free(h->message_texts);
    while (kap_map_next(h->handlers, &i, NULL, &value)) {
        free_handler_stats(value);
    }
    kap_map_free(h->handlers);
    kap_incidents_free(h->incidents);
    kap_mutex_destroy(&h->locator_lock);
    kap_journal_close(h->journal);
    kap_journal_close(h->texts);
    kap_journal_close(h->copied_deliveries);
    kap_journal_close(h->copied_texts);
    kap_journal_close(h->copied_locations);
    kap_buf_done(&h->scratch);
    kap_mutex_destroy(&h->lock);
    kap_free(h);
}

void kap_history_get_record_sets(struct kap_history *h, struct kap_record_set sets[KAP_RECORD_KINDS])
{
    if (!h->blocks)
        return;
    sets[KAP_RECORDS_CHANGES] = kap_history_blocks_changes(h->blocks);
    sets[KAP_RECORDS_CHANGES].on_stored = on_copy_stored;
    sets[KAP_RECORDS_CHANGES].stored_ctx = h;
    if (h->copied_locations)
        sets[KAP_RECORDS_LOCATIONS] = (struct kap_record_set){ .own = h->journal,
                                                               .copies = h->copied_locations,
                                                               .share = share_location,
                                                               .on_stored = on_copy_stored,
                                                               .stored_ctx = h };
    sets[KAP_RECORDS_DELIVERIES] = kap_history_blocks_deliveries(h->blocks);
    if (h->texts && h->copied_texts)
        sets[KAP_RECORDS_TEXTS] = (struct kap_record_set){ .own = h->texts, .copies = h->copied_texts };
}

void kap_history_read_messages(struct kap_history *h, const struct kap_history_query *q,
                               bool (*fn)(void *ctx, const struct kap_history_message *t), void *ctx)
{
    kap_message_texts_read(h->message_texts, q, fn, ctx);
}

void kap_history_each_task(struct kap_history *h, void (*fn)(void *ctx, const struct kap_history_task *t), void *ctx)
{
    kap_alert_counts_each(h->counts, fn, ctx);
}
