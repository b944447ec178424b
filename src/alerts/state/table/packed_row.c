/* Writes, loads and merges *packed rows*. A packed row is the binary form of a row of the alert table, for the disk,
 * for joining members, and for logging a change that has no event. table.h declares the functions. The first byte is
 * the version:
 *
 *   4  like 3, with the ID of a chat's thread in the notification log (threads.h). Other rows keep version 3
 *   3  the level of the latest event that was not muted, the encoded active alert (active_alert_codec.c) with its
 *      length before it, and the encoded event (event.h)
 *   2  only the encoded event. If that is marked as quiet, its previous level is the one that was last sent
 *
 * Loading a row of version 2 rebuilds its active alert from the event. */
#include "alerts/state/table/packed_row.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/statements.h"
#include "alerts/state/table/clock_steps.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/slots.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* The versions of a row that has only its event, of a complete row, and of one with a thread. */
enum { EVENT_ONLY_VERSION = 2, ROW_VERSION = 3, THREAD_VERSION = 4 };

static bool has_thread(const struct kap_active_alert *o)
{
    for (size_t i = 0; o && i < o->nflog_count; i++)
        if (o->nflog[i].thread)
            return true;
    return false;
}

void kap_packed_row_begin(const struct kap_active_alert *o, enum kap_level sent_level, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    if (o)
        kap_active_alert_encode(o, &encoded);
    kap_buf_addc(out, has_thread(o) ? THREAD_VERSION : ROW_VERSION);
    kap_buf_addc(out, (char)sent_level);
    kap_add_str(out, kap_buf_str(&encoded));
}

static void pack_row(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st, struct kap_buf *out)
{
    kap_packed_row_begin(st->active_alert, st->sent_level, out);
    kap_buf_add(out, kap_state_get_event(ts, t, st));
}

bool kap_topics_pack_row(struct kap_topics *ts, struct kap_row_name row, struct kap_buf *out)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, row.topic);
    const struct kap_state *st = t ? kap_state_find(t, row.id) : NULL;
    if (st)
        pack_row(ts, t, st, out);
    kap_unlock(&ts->lock);
    return st;
}

void kap_topics_pack_open_rows(struct kap_topics *ts,
                               void (*fn)(void *ctx, struct kap_row_name row, struct kap_str packed), void *ctx)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    void *topic;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->topics, &i, NULL, &topic);) {
        const struct kap_topic *t = topic;
        const struct kap_state *st;
        for (size_t k = 0; (st = kap_table_next(&t->states, &k));) {
            /* The latest event may be the recovery of one source, while another source keeps the alert open. */
            if (st->level == KAP_LEVEL_OK && (!st->active_alert || st->active_alert->level == KAP_LEVEL_OK))
                continue;
            kap_buf_reset(&packed);
            pack_row(ts, t, st, &packed);
            fn(ctx, (struct kap_row_name){ kap_sym_str(t->name), kap_state_id(st) }, kap_buf_str(&packed));
        }
    }
    kap_unlock(&ts->lock);
}

void kap_event_pack_row(const struct kap_event *ev, struct kap_buf *out)
{
    kap_buf_addc(out, EVENT_ONLY_VERSION);
    kap_event_encode(ev, out);
}

bool kap_packed_row_split(struct kap_str packed, struct kap_row_parts *ret)
{
    struct kap_reader r = { .in = packed };
    const uint8_t version = kap_get_byte(&r, "version");
    *ret = (struct kap_row_parts){ .is_complete = version == ROW_VERSION || version == THREAD_VERSION };
    if (ret->is_complete) {
        ret->sent_level = (enum kap_level)(kap_get_byte(&r, "level") & 3);
        ret->active_alert = kap_get_bytes(&r, "cells");
    }
    ret->event = r.in;
    return !r.bad && (version == EVENT_ONLY_VERSION || ret->is_complete);
}

bool kap_packed_row_get_event(struct kap_str packed, struct kap_str *ret)
{
    struct kap_row_parts p;
    const bool is_good = kap_packed_row_split(packed, &p);
    *ret = p.event;
    return is_good;
}

bool kap_packed_row_read_times(struct kap_str packed, struct kap_row_times *ret)
{
    struct kap_row_parts p;
    struct kap_event *ev;
    if (!kap_packed_row_split(packed, &p) || kap_event_decode(p.event, &ev, NULL) != KAP_OK)
        return false;
    struct kap_active_alert *o = p.active_alert.n ? kap_active_alert_decode(p.active_alert) : NULL;
    *ret = (struct kap_row_times){ ev->time_ns, o ? kap_alert_timestamps_latest(&o->timestamps) : ev->time_ns };
    kap_active_alert_free(o);
    kap_event_unref(ev);
    return true;
}

/* --- Loading --- */

struct kap_state *kap_alert_table_put_row(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                                          struct kap_active_alert *o, enum kap_level sent)
{
    struct kap_state *st = kap_state_set(ts, t, ev, sent, kap_clock_mono(ts->opts.clock));
    kap_active_alert_free(kap_row_detach(ts, st));
    if (o) {
        kap_row_attach(ts, t, st, o);
        kap_row_note_change(ts, o);
    }
    return st;
}

/* Updates a row from its event alone, without deciding about notifications. Its handlers are assumed to have been sent
 * that event, and the times of its changes are those of the data. It is unknown when an alert that is new here began,
 * so it gets the earliest possible start, and existing acknowledgements apply to it. */
static void rebuild_from_event(struct kap_topics *ts, struct kap_topic *t, struct kap_event *ev, int64_t wall_ns)
{
    const enum kap_level sent = ev->is_quiet ? ev->previous : ev->level;
    const int64_t at_ns = KAP_MIN(KAP_MAX(ev->time_ns, 1), wall_ns);
    struct kap_state *st = kap_state_find(t, ev->id);
    struct kap_active_alert *o = st ? st->active_alert : NULL;
    const bool is_new = !o, is_ok = ev->level == KAP_LEVEL_OK;
    ev->rule = kap_alert_table_get_rule(t, ev);
    if (o)
        kap_sources_prepare(ts, o, ev);
    st = kap_state_set(ts, t, ev, sent, kap_clock_mono(ts->opts.clock));
    const bool is_recovery_due = sent != KAP_LEVEL_OK && ev->recoverable;
    if (is_new && is_ok &&
        (ev->previous == KAP_LEVEL_OK || (wall_ns - at_ns > KAP_LISTED_ENDED_S * KAP_S && !is_recovery_due)))
        return;
    o = kap_row_ensure_active_alert(ts, t, st, ev->rule);
    if (is_new && ev->previous != KAP_LEVEL_OK) {
        struct kap_event before = kap_event_borrow(ev);
        before.level = ev->previous;
        kap_sources_apply_event(ts, o, &before, at_ns);
        o->level_ns = o->open_ns;
    }
    kap_sources_apply_event(ts, o, ev, at_ns);
    o->timestamps.began_ns = is_new ? 1 : o->timestamps.began_ns;
    const int64_t ends_ns = kap_posted_event_get_end(ev, 1);
    if (o->nsources && o->sources[0].expires_ns) /* The time 1 means that the alert has expired. */
        o->sources[0].expires_ns = KAP_MAX(ends_ns, 1);
    o->is_nflog_assumed = !is_ok || is_recovery_due || !is_new;
    o->assumed_level = is_ok && !is_recovery_due ? KAP_LEVEL_OK : sent;
    kap_row_note_change(ts, o);
}

/* The state of loading one row, from begin_loading() to finish_loading(). */
struct loading {
    struct kap_topics *ts;
    struct kap_topic *t;
    struct kap_event *ev;
    struct kap_row_parts parts;
    /* The decoded active alert, until the table takes it. It is NULL if the row has none, or if it has to be
     * rebuilt. */
    struct kap_active_alert *alert;
    /* Level of the row that is replaced. */
    enum kap_level old_level;
    /* Start of the alert in the row that is replaced. */
    int64_t old_open_ns;
    /* The row that is replaced has an active alert. */
    bool had_active_alert;
};

/* Decodes the packed row, unless `l->ev` is set already, and takes the lock. Returns false without the lock if the row
 * cannot be read. A damaged active alert is not an error, but is rebuilt from the event. */
static bool begin_loading(struct loading *l, struct kap_row_name row, struct kap_str packed)
{
    if (!l->ev &&
        (!kap_packed_row_split(packed, &l->parts) || kap_event_decode(l->parts.event, &l->ev, NULL) != KAP_OK))
        return false;
    /* The event may name another topic, because release 0.2.0 copied states between topics. */
    l->ev->topic = kap_arena_str(l->ev->arena, row.topic);
    l->ev->id = kap_arena_str(l->ev->arena, row.id);
    l->alert = l->parts.active_alert.n ? kap_active_alert_decode(l->parts.active_alert) : NULL;
    l->parts.is_complete &= l->alert || (l->parts.active_alert.n == 0 && l->ev->level == KAP_LEVEL_OK);
    kap_lock(&l->ts->lock);
    l->t = kap_topics_get_for_event(l->ts, row.topic);
    const struct kap_active_alert *old = kap_row_find(l->ts, row.topic, row.id);
    l->had_active_alert = old != NULL;
    l->old_level = old ? old->level : KAP_LEVEL_OK;
    l->old_open_ns = old ? old->open_ns : 0;
    return true;
}

static void replace_row(struct loading *l, int64_t wall_ns)
{
    if (l->parts.is_complete)
        (void)kap_alert_table_put_row(l->ts, l->t, l->ev, KAP_STEAL(l->alert), l->parts.sent_level);
    else
        rebuild_from_event(l->ts, l->t, l->ev, wall_ns);
}

/* Sets the timer of the loaded row, releases the lock, and reports a changed level to the history. It frees what `l`
 * still owns. */
static void finish_loading(struct loading *l, int64_t wall_ns)
{
    struct kap_topics *ts = l->ts;
    struct kap_alert_change change;
    struct kap_state *st = kap_state_find(l->t, l->ev->id);
    struct kap_active_alert *o = st->active_alert;
    const bool is_recent = o && (o->level ||
                                 wall_ns - kap_alert_timestamps_latest(&o->timestamps) <= KAP_LISTED_ENDED_S * KAP_S);
    const bool reports = o && o->worst &&
                         (l->had_active_alert ? o->level != l->old_level || o->open_ns != l->old_open_ns : is_recent) &&
                         kap_alert_table_describe_change(ts, o, l->ev, &change);
    if (o)
        kap_row_set_timer(ts, o, 0);
    if (l->old_level != KAP_LEVEL_OK && (!o || o->level == KAP_LEVEL_OK))
        st->end_count = (uint16_t)++ts->table.end_count;
    kap_rows_expire(ts, wall_ns);
    kap_unlock(&ts->lock);
    if (reports) {
        change.is_stored = true;
        kap_alert_changes_add(ts->opts.changes, &change);
    } else if (!is_recent && !l->had_active_alert && l->ev->previous != KAP_LEVEL_OK &&
               ts->opts.store.report_old_alert) {
        ts->opts.store.report_old_alert(ts->opts.store.ctx, l->ev);
    }
    kap_active_alert_free(l->alert);
    kap_event_unref(l->ev);
}

static void delete_row(struct kap_topics *ts, struct kap_row_name row)
{
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, row.topic);
    struct kap_state *st = t ? kap_state_find(t, row.id) : NULL;
    if (st)
        kap_state_drop(ts, t, st);
    kap_unlock(&ts->lock);
}

void kap_alert_source_extend_if_expired(struct kap_alert_source *s, int64_t wall_ns)
{
    if (s->level != KAP_LEVEL_OK && s->expires_ns && s->expires_ns <= wall_ns)
        s->expires_ns = wall_ns + KAP_REPOST_GRACE_NS;
}

void kap_topics_load_row(struct kap_topics *ts, struct kap_row_name row, struct kap_str packed, bool from_disk)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    struct loading l = { .ts = ts };
    if (packed.n == 0)
        delete_row(ts, row);
    if (!begin_loading(&l, row, packed))
        return;
    replace_row(&l, wall_ns);
    struct kap_active_alert *o = kap_state_find(l.t, row.id)->active_alert;
    if (o && from_disk)
        kap_clock_steps_limit_expiry(ts, o, wall_ns);
    for (size_t i = 0; o && (from_disk || !l.parts.is_complete) && i < o->nsources; i++)
        kap_alert_source_extend_if_expired(&o->sources[i], wall_ns);
    finish_loading(&l, wall_ns);
}

void kap_topics_load_event(struct kap_topics *ts, struct kap_str topic, struct kap_event *last)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    struct loading l = { .ts = ts, .ev = kap_event_ref(last) };
    (void)begin_loading(&l, (struct kap_row_name){ topic, last->id }, KAP_STR(""));
    replace_row(&l, wall_ns);
    finish_loading(&l, wall_ns);
}

/* --- Merging --- */

/* Marks the acknowledgements that only the other side has queued as unknown, because the merge drops them if they are
 * still pending. Our acknowledgement of an earlier page does not count. `ours` may be NULL. */
static void doubt_their_acknowledgements(const struct kap_active_alert *ours, struct kap_active_alert *theirs)
{
    for (size_t i = 0; theirs && i < theirs->nflog_count; i++) {
        struct kap_nflog_entry *r = &theirs->nflog[i];
        const struct kap_nflog_entry *own = ours ? kap_nflog_find(ours, r->handler, r->destination.address) : NULL;
        const bool is_ours_too = own && own->incident == KAP_INCIDENT_ACKNOWLEDGED && own->queued_ns >= r->queued_ns;
        if (r->incident == KAP_INCIDENT_ACKNOWLEDGED && !is_ours_too)
            kap_nflog_doubt_acknowledgement(r);
    }
}

/* Merges the loaded row with this side's state `st`. The version with the later event becomes the row, and the other
 * one contributes its notification log and escalations. */
static void merge_with_state(struct loading *l, struct kap_state *st, struct kap_row_merge how)
{
    struct kap_topics *ts = l->ts;
    if (how.is_newer) {
        struct kap_active_alert *ours = kap_row_detach(ts, st);
        st = kap_alert_table_put_row(ts, l->t, l->ev, KAP_STEAL(l->alert), l->parts.sent_level);
        l->alert = ours;
    }
    if ((!l->alert && !st->active_alert) || (how.is_newer && !how.both_changed))
        return;
    struct kap_active_alert *o = l->alert ? kap_row_ensure_active_alert(ts, l->t, st, l->alert->rule)
                                          : st->active_alert;
    if (kap_alert_timestamps_latest(&o->timestamps) == 0) /* A new active alert stays for a refused recovery. */
        o->timestamps.reached_ns[KAP_LEVEL_OK] = kap_clock_wall(ts->opts.clock);
    if (how.both_changed)
        kap_active_alert_merge(
            o, how.is_newer ? how.have_they_sent : how.have_we_sent,
            (struct kap_merged_side){ l->alert, how.is_newer ? how.have_we_sent : how.have_they_sent, how.is_newer });
    else if (l->alert)
        kap_active_alert_follow(o, l->alert);
    kap_row_note_change(ts, o);
}

/* Returns whether the packed row is an alert about silence that a destination may have. This side deletes such a row
 * when it is refuted. A member whose join to a third side was interrupted no longer knows that it has sent it. */
static bool is_sent_conclusion(struct kap_str packed)
{
    struct kap_row_parts parts;
    struct kap_event *ev;
    if (!kap_packed_row_split(packed, &parts) || kap_event_decode(parts.event, &ev, NULL) != KAP_OK)
        return false;
    struct kap_active_alert *o = kap_event_is_conclusion(ev) ? kap_active_alert_decode(parts.active_alert) : NULL;
    bool is_sent = false;
    for (size_t i = 0; o && i < o->nflog_count; i++)
        is_sent |= kap_nflog_get_open_levels(&o->nflog[i]) && o->level != KAP_LEVEL_OK;
    kap_active_alert_free(o);
    kap_event_unref(ev);
    return is_sent;
}

bool kap_topics_merge_row(struct kap_topics *ts, struct kap_row_name row, struct kap_str packed,
                          struct kap_row_merge how)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    KAP_AUTO_BUF struct kap_buf ours = { 0 };
    struct loading l = { .ts = ts };
    const bool is_known = kap_topics_pack_row(ts, row, &ours);
    /* A row that this side has deleted stays deleted, unless its receivers still need its recovery. */
    if (!is_known && !how.is_newer && !how.have_they_sent && !is_sent_conclusion(packed))
        return packed.n > 0;
    if (kap_str_eq(kap_buf_str(&ours), packed) || !begin_loading(&l, row, packed))
        return false;
    struct kap_state *st = kap_state_find(l.t, row.id);
    doubt_their_acknowledgements(st ? st->active_alert : NULL, l.alert);
    if (st && l.parts.is_complete)
        merge_with_state(&l, st, how);
    else if (!st || how.is_newer)
        replace_row(&l, wall_ns);
    struct kap_active_alert *o = kap_state_find(l.t, row.id)->active_alert;
    if (how.have_they_sent)
        kap_groups_note_merge(ts, o, how.have_we_sent);
    if (o && (how.have_they_sent || how.have_we_sent))
        kap_slots_note_merge(ts, o);
    struct kap_active_alert *part; /* Another part of the alert may rely on this row's page. */
    for (size_t at = 0; o && (part = kap_row_next_of_alert(ts, o, &at));)
        kap_row_set_timer(ts, part, 0);
    /* The merge may drop the requests of a former leader before the new one has reconciled the row. */
    for (size_t i = 0; o && !ts->table.is_leader && i < o->nflog_count; i++)
        if (kap_nflog_is_pending(&o->nflog[i]))
            kap_nflog_note_possible_levels(&o->nflog[i], kap_nflog_get_pending_levels(&o->nflog[i], o->previous));
    ts->table.inherited_until_ns = wall_ns;
    ts->table.heartbeats_check_ns = 0; /* The row may be a ping, which has to end its alert before that is sent. */
    finish_loading(&l, wall_ns);
    return true;
}
