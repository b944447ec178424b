/* A member that asks the leader only for the measurements that its tasks read (cluster/transfer/handover_selection.c) gets
 * *partial* entries. It takes from a member that has all measurements:
 *
 *  - the points of a partial entry that was not made for its present tasks. The leader made it before a task started here, or a
 *    new leader has passed on the entry that it got for itself;
 *  - the known points, when it needs further measurements. Until it has them, it takes the points of whole entries too;
 *  - the past points of a task that has to continue here without one. */
#include "cluster/input/order_impl.h"

#include "base/data/packed.h"
#include "base/log.h"
#include "base/mem.h"
#include "stream/engine/recovery.h"

#define AGAIN_NS (5 * KAP_MS)
#define BEHIND_NS (8 * KAP_S) /* for a member that has all measurements to reach an entry */

/* ---- the leader, on the loop ---- */

bool order_select_points(void *order, struct kap_str selection, struct kap_str bytes, struct kap_buf *out)
{
    struct kap_write w;
    if (bytes.n == 0 || !order_read_write(bytes, &w) || w.body.n == 0)
        return false;
    const struct kap_selector selector = kap_selector_of(selection, w.db);
    if (selector.takes_all)
        return false;
    kap_buf_addn(out, bytes.p, bytes.n - w.body.n);
    return w.packed ? kap_packed_copy(&(struct kap_packed_copy){ 0 }, &selector, w.body, out) > 0
                    : kap_selector_copy_lines(&selector, w.body, out) > 0;
}

/* ---- the selection of this member ---- */

static void tell_leader(void *order)
{
    struct kap_order *o = order;
    KAP_AUTO_BUF struct kap_buf selection = { 0 };
    if (o->is_closed)
        return;
    kap_lock(&o->lock);
    kap_buf_add(&selection, kap_buf_str(&o->selection.bytes));
    kap_unlock(&o->lock);
    kap_delivery_select(o->delivery, kap_buf_str(&selection));
    kap_alerts_touch(o->opts.alerts);
}

bool order_select(void *order, struct kap_str selection, uint64_t readers)
{
    struct kap_order *o = order;
    struct order_selection *s = &o->selection;
    kap_lock(&o->lock);
    if (selection.n || s->bytes.n)
        kap_loop_post(o->opts.loop, tell_leader, o);
    kap_buf_reset(&s->bytes);
    kap_buf_add(&s->bytes, selection);
    if (selection.n) { /* Entries that are on their way remain good enough, until there is a new reader. */
        s->hash = kap_delivery_selection_hash(selection);
        s->readers = readers;
    }
    kap_unlock(&o->lock);
    return order_selects(o);
}

bool order_selects(struct kap_order *o)
{
    kap_lock(&o->lock);
    const bool selects = o->selection.bytes.n > 0 && o->nview > 0 && strcmp(o->view[0], o->opts.self) != 0;
    kap_unlock(&o->lock);
    return selects;
}

/* The input log does not say which measurements the previous process has asked for. */
void order_recall_selection(struct kap_order *o, const struct kap_peer *peers, size_t n, int64_t last_ns)
{
    struct kap_placement listed = kap_cluster_placement(o->opts.cluster);
    listed.n = 0;
    memcpy(listed.members[listed.n++], o->opts.self, sizeof listed.members[0]);
    for (size_t i = 0; i < n && listed.n < KAP_MEMBERS_MAX; i++)
        memcpy(listed.members[listed.n++], peers[i].id, sizeof listed.members[0]);
    o->selection.knows_all = !last_ns || kap_placement_gets_all(&listed, kap_str(o->opts.self));
    o->selection.partial_ns = o->selection.knows_all ? 0 : last_ns;
}

/* ---- partial entries, on the thread that reads the entries ---- */

static bool await_points(struct kap_order *o, const struct order_request *r, struct order_response *ret)
{
    const int64_t until_ns = kap_clock_mono(o->opts.clock) + BEHIND_NS;
    while (o->epoch == o->merge.epoch) { /* Otherwise the entry is from a view that this member has left. */
        const enum kap_status st = order_ask_view(o, r, ret);
        if (st == KAP_OK && o->epoch == o->merge.epoch)
            return true;
        if (st != KAP_ETIMEOUT || kap_clock_mono(o->opts.clock) > until_ns || !order_pause(o, AGAIN_NS))
            break;
    }
    order_response_done(ret);
    return false;
}

/* Sets *ret to the points of the entry that were not known; "": there were none. False: no member has answered. */
static bool fetch(struct kap_order *o, int64_t position_ns, struct kap_str *ret)
{
    struct order_selection *s = &o->selection;
    const struct order_request r = { ASK_POINTS, true, position_ns - 1, position_ns, INT64_MAX };
    s->fetching_ns = position_ns;
    const bool is_answered = s->fetched.position_ns >= position_ns || await_points(o, &r, &s->fetched);
    s->fetching_ns = 0;
    int64_t logged_ns;
    *ret = KAP_STR("");
    for (struct kap_str bytes; order_next_entry(&s->fetched, position_ns, &logged_ns, &bytes);)
        if (logged_ns == position_ns)
            *ret = bytes;
    o->fetched += is_answered;
    return is_answered;
}

static void note_partial(struct order_selection *s, const struct order_item *entry)
{
    s->knows_all = false;
    s->partial_ns = entry->at.position_ns;
}

static struct kap_str complete_partial(struct kap_order *o, const struct order_item *entry, struct kap_str bytes)
{
    struct order_selection *s = &o->selection;
    struct kap_str whole;
    kap_lock(&o->lock); /* order_learn() sees this entry, or else this entry sees the reader for which it learns. */
    const bool is_own = entry->selection == s->hash;
    const bool is_enough = is_own && s->readers == kap_engine_readers(o->opts.engine);
    if (is_enough)
        note_partial(s, entry);
    kap_unlock(&o->lock);
    if (is_enough)
        return bytes;
    (void)order_select(o, KAP_STR(""), 0);
    if (fetch(o, entry->at.position_ns, &whole))
        return whole.n ? whole : bytes;
    o->gaps++;
    kap_log_often(KAP_LOG_WARN, "cluster",
                  "tasks may get some points late, or miss them: no member has all of a write");
    if (is_own) /* Otherwise no other member has more, so this one must not stop answering them. */
        note_partial(s, entry);
    return bytes;
}

/* This member does not recognise the repeated points of a new reader yet. So another member leaves them out for it. */
static struct kap_str without_repeated(struct kap_order *o, const struct order_item *entry, struct kap_str bytes)
{
    struct order_selection *s = &o->selection;
    struct kap_write w;
    struct kap_str unknown;
    if (bytes.n == 0 || !order_read_write(bytes, &w) || w.body.n == 0)
        return bytes;
    kap_lock(&o->lock);
    const bool has_new_reader = s->hash && s->readers != kap_engine_readers(o->opts.engine);
    kap_unlock(&o->lock);
    if (!has_new_reader)
        return bytes;
    if (fetch(o, entry->at.position_ns, &unknown))
        return unknown;
    kap_lock(&o->lock);
    s->hash = 0; /* It would slow the tasks down to ask in vain for each entry. */
    kap_unlock(&o->lock);
    return bytes;
}

struct kap_str order_points_of(struct kap_order *o, const struct order_item *entry)
{
    struct order_selection *s = &o->selection;
    const struct kap_str bytes = kap_strn(entry->bytes, entry->n);
    if (s->fetched.position_ns && s->fetched.position_ns < entry->at.position_ns)
        order_response_done(&s->fetched);
    if (entry->selection)
        return complete_partial(o, entry, bytes);
    return s->knows_all ? bytes : without_repeated(o, entry, bytes);
}

/* ---- the known points of all measurements ---- */

int64_t order_learn(void *order)
{
    struct kap_order *o = order;
    struct order_selection *s = &o->selection;
    struct order_response response = { 0 };
    kap_lock(&o->lock);
    const int64_t position_ns = KAP_MAX(o->applied_ns, s->partial_ns), learned_ns = s->learned ? s->learned_ns : 0;
    const unsigned epoch = o->epoch;
    const bool is_due = !s->knows_all && !s->learned && o->merged == epoch;
    kap_unlock(&o->lock);
    if (!is_due ||
        order_ask_view(o, &(struct order_request){ ASK_KNOWN, true, INT64_MAX, position_ns }, &response) != KAP_OK)
        return learned_ns;
    struct kap_known *known = kap_known_read(response.known);
    const int64_t until_ns = response.position_ns;
    order_response_done(&response);
    kap_lock(&o->lock);
    s->learned = known;
    s->learned_ns = until_ns;
    s->learned_epoch = epoch;
    kap_unlock(&o->lock);
    return until_ns;
}

bool order_knows_all(void *order)
{
    return ((const struct kap_order *)order)->selection.knows_all;
}

void order_note_all_known(struct kap_order *o)
{
    if (!o->selection.knows_all)
        o->selection.full_from_ns = o->applied_ns;
    o->selection.knows_all = true;
}

void order_use_learned(struct kap_order *o)
{
    struct order_selection *s = &o->selection;
    if (s->knows_all && !s->learned)
        return;
    kap_lock(&o->lock);
    const int64_t until_ns = s->learned_ns;
    const bool is_valid = s->learned_epoch == o->epoch && s->partial_ns <= until_ns && o->known;
    struct kap_known *known = o->applied_ns >= until_ns || !is_valid ? atomic_exchange(&s->learned, NULL) : NULL;
    kap_unlock(&o->lock);
    if (known && is_valid)
        order_recall_into(o, known, until_ns, o->applied_ns);
    kap_lock(&o->known_lock);
    if (known && is_valid) {
        kap_known_free(o->known);
        o->known = KAP_STEAL(known);
        order_note_all_known(o);
    }
    if (o->applied_ns - s->partial_ns > KAP_KNOWN_NS) /* The others have forgotten those points too. */
        order_note_all_known(o);
    kap_unlock(&o->known_lock);
    kap_known_free(known);
}

/* ---- the past of a task ---- */

static void add_entries(struct kap_recovery *recovery, struct order_response *response)
{
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    struct kap_write w;
    int64_t position_ns;
    for (struct kap_str bytes; order_next_entry(response, INT64_MAX, &position_ns, &bytes);) {
        const struct kap_source *source = order_read_write(bytes, &w) ? kap_recovery_source(recovery, w.db, w.rp)
                                                                      : NULL;
        if (!source)
            continue;
        (void)kap_packed_parse(parser, kap_recovery_cache(recovery), source, w.body,
                               &(struct kap_line_options){ .unit_ns = 1 }, &batch, NULL);
        if (batch.n)
            kap_recovery_add(recovery, position_ns, &batch);
    }
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
}

struct kap_recovery *order_recover(void *order, struct kap_str selection, int64_t span_ns, int64_t until_ns)
{
    struct kap_order *o = order;
    struct order_response response = { 0 };
    until_ns = KAP_MAX(until_ns, o->selection.partial_ns); /* The engine does not count an entry without points. */
    const struct order_request r = {
        ASK_POINTS, true, span_ns ? until_ns - span_ns : 0, until_ns, until_ns, selection
    };
    if (o->selection.partial_ns <= r.after_ns || order_ask_view(o, &r, &response) != KAP_OK)
        return NULL;
    struct kap_recovery *recovery = kap_recovery_new(o->opts.engine);
    if (response.position_ns >= until_ns)
        add_entries(recovery, &response);
    order_response_done(&response);
    kap_recovery_set_moved(recovery);
    if (kap_recovery_finish(recovery, r.after_ns) > 0)
        return recovery;
    kap_recovery_unref(recovery);
    return NULL;
}

void order_selection_done(struct order_selection *s)
{
    kap_buf_done(&s->bytes);
    kap_known_free(s->learned);
    order_response_done(&s->fetched);
}
