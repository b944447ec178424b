/* Points that this member missed: its tasks then take their state from a member that has them. The others report
 * this, or the member notices it: the process was suspended, or another member received far more points while it
 * was not reached. Points that were kept for this member, or arrive late and out of order, are then recognised
 * (stream/engine/received.h). */
#include "cluster/transfer/handover_impl.h"

#include "base/log.h"
#include "base/mem.h"

#define SAMPLE_NS (1000 * HANDOVER_MS)
#define UNNOTICED_NS \
    (KAP_LINK_DOWN_NS + 500 * KAP_MS) /* silence, before this thread sees that a connection is closed */
enum { FEW = 10 };                    /* so few points have no meaning */

void kap_handover_was_away(struct kap_handover *h)
{
    kap_lock(&h->lock);
    atomic_store(&h->away, h->running && !h->stopping);
    h->wake = true;
    pthread_cond_signal(&h->woken);
    kap_unlock(&h->lock);
}

bool kap_handover_is_away(const struct kap_handover *h)
{
    return atomic_load(&h->away);
}

/* --- tasks that seek again --- */

struct running {
    struct seeker **v;
    size_t n, cap;
};

static void note_running(void *ctx, const struct kap_task_input *in)
{
    struct running *r = ctx;
    if (in->presence != KAP_TASK_PRESENT)
        return;
    KAP_GROW(r->v, r->cap, r->n + 1);
    r->v[r->n] = KAP_NEW(struct seeker);
    *r->v[r->n++] = (struct seeker){ .id = kap_strndup(in->id.p, in->id.n), .run_ns = in->run_ns };
}

/* The tasks that other members run too. False: no member can be asked yet. */
static bool seek_all(struct kap_handover *h)
{
    struct running r = { 0 };
    size_t nheard = 0, n = 0;
    kap_tasks_each_enabled(h->tasks, note_running, &r);
    if (r.n > 0)
        (void)handover_find_donors(h, r.v, r.n, &nheard);
    const bool asked = r.n == 0 || nheard > 0 || !h->opts.feed.others_live(h->opts.feed.ctx);
    for (size_t i = 0; i < r.n; i++) {
        if (r.v[i]->donor[0]) {
            if (n == 0)
                h->opts.renewed(h->opts.renewed_ctx);
            kap_tasks_seek_again(h->tasks, kap_str(r.v[i]->id));
            n++;
        }
        handover_seeker_free(r.v[i]);
    }
    kap_free(r.v);
    if (n > 0)
        kap_log(KAP_LOG_WARN, "cluster", "points were missed: tasks take their state from another member",
                kap_kv_i("tasks", (int64_t)n));
    return asked;
}

void handover_see_to_missed(struct kap_handover *h)
{
    size_t seeking;
    if (!atomic_load(&h->away) || !seek_all(h))
        return;
    handover_take_arrived(h);
    handover_recover(h, false);
    kap_free(handover_all_seekers(h, &seeking)); /* their input is held back from now on */
    atomic_store(&h->away, false);
    h->opts.feed.held(h->opts.feed.ctx);
}

/* --- after an interruption --- */

static int64_t points(struct kap_handover *h)
{
    struct kap_engine_stats st;
    kap_engine_stats(h->opts.engine, &st);
    return st.points;
}

/* How many points had come by each second. */
static void take_sample(struct kap_handover *h)
{
    const int64_t now_ns = handover_now(h), now = points(h);
    kap_lock(&h->lock);
    const struct sample *last = &h->samples[(h->nsamples + HANDOVER_SAMPLES - 1) % HANDOVER_SAMPLES];
    if (h->nsamples == 0 || now_ns - last->at_ns >= SAMPLE_NS)
        h->samples[h->nsamples++ % HANDOVER_SAMPLES] = (struct sample){ now_ns, now };
    kap_unlock(&h->lock);
}

static int64_t points_since(struct kap_handover *h, int64_t at_ns)
{
    const int64_t now = points(h);
    kap_lock(&h->lock);
    int64_t then = now;
    for (size_t i = 1; i <= KAP_MIN(h->nsamples, (size_t)HANDOVER_SAMPLES); i++) {
        const struct sample *s = &h->samples[(h->nsamples - i) % HANDOVER_SAMPLES];
        then = s->points;
        if (s->at_ns <= at_ns)
            break;
    }
    kap_unlock(&h->lock);
    return now - then;
}

/* The hand-over's thread. */
static struct contact *contact_with(struct kap_handover *h, const char *member)
{
    struct contact *c = h->contacts;
    while (c && strcmp(c->member, member) != 0)
        c = c->next;
    if (c)
        return c;
    c = KAP_NEW(struct contact);
    c->next = h->contacts;
    memcpy(c->member, member, sizeof c->member);
    h->contacts = c;
    return c;
}

static enum kap_status since_contact(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                     struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err)
{
    struct kap_handover *h = ctx;
    const int64_t ms = (int64_t)KAP_MIN(call->silence_ms, (uint64_t)INT32_MAX);
    answer->points = (uint64_t)points_since(h, handover_now(h) - ms * HANDOVER_MS);
    return KAP_OK;
}

/* Points that a member got in this time. */
static int64_t ask(struct kap_handover *h, const char *member, int64_t silence_ns)
{
    Kap__Rpc__PeerCall call = KAP__RPC__PEER_CALL__INIT;
    Kap__Rpc__PeerAnswer *answer;
    struct kap_error err;
    call.kind = KAP__RPC__PEER_CALL__KIND__CONTACT;
    call.silence_ms = (uint64_t)(silence_ns / HANDOVER_MS);
    if (kap_peers_call(h->opts.peers, member, &call, HANDOVER_CALL_NS, &answer, &err) != KAP_OK)
        return 0;
    const int64_t n = (int64_t)KAP_MIN(answer->points, (uint64_t)INT64_MAX);
    kap__rpc__peer_answer__free_unpacked(answer, NULL);
    return n;
}

void handover_watch_contacts(struct kap_handover *h)
{
    struct kap_peer peers[KAP_MEMBERS_MAX];
    const size_t n = kap_peers_list(h->opts.peers, peers, KAP_COUNT(peers));
    take_sample(h);
    for (size_t i = 0; i < n; i++) {
        const bool touch = peers[i].lives && peers[i].linked;
        struct contact *c = contact_with(h, peers[i].id);
        if (c->touch && !touch)
            c->lost_ns = handover_now(h);
        const bool back = !c->touch && touch && c->lost_ns;
        c->touch = touch;
        if (!back)
            continue;
        const int64_t silence_ns = handover_now(h) - c->lost_ns + UNNOTICED_NS;
        const int64_t here = points_since(h, handover_now(h) - silence_ns);
        if (ask(h, peers[i].id, silence_ns) > 2 * here + FEW)
            kap_handover_was_away(h);
    }
}

void handover_missed_serve(struct kap_handover *h)
{
    kap_peers_serve(h->opts.peers, KAP__RPC__PEER_CALL__KIND__CONTACT, since_contact, h);
}

void handover_missed_free(struct kap_handover *h)
{
    while (h->contacts) {
        struct contact *c = h->contacts;
        h->contacts = c->next;
        kap_free(c);
    }
}
