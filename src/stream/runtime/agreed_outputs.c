/* Implements agreed_outputs.h, which makes the replicas of a node emit the same outputs. The node's own outputs wait in
 * a queue. A background job offers the first of them as a block, in a shared call that is named after the number of the
 * first output. The node then emits the block that the call returns, which may be that of another replica. */
#include "stream/runtime/agreed_outputs.h"

#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/daemon/timeouts.h"
#include "stream/runtime/jobs.h"
#include "stream/runtime/instance.h"

enum {
    /* Blocks end at multiples of this number of outputs, so that replicas which have used different blocks get aligned
     * again. */
    BLOCK_OUTPUTS = 512,
    /* Maximum size of a block, so that it fits into an entry of the replicated log. */
    BLOCK_BYTES = 60 << 10,
    /* Limits the size of `to_discard`, which would grow for ever if a UDF invents new groups. */
    DISCARD_GROUPS_MAX = 1 << 16,
};

/* The background job that offers one block to the other replicas. */
struct offer {
    struct kap_node_job job;
    const struct kap_services *services;
    /* The task's ID, the name of the shared call, and the block: first the offered one, afterwards the selected one. */
    struct kap_buf task, name, block;
    /* With `yields`, the other replicas get a moment to supply their block first. `is_own` says that `block` is still
     * the offered one. */
    bool yields, is_own;
};

struct kap_agreed {
    struct kap_node *node;
    void (*emit)(struct kap_node *n, void *state, struct kap_str output);
    /* Identifies the numbering of outputs, normally by a hash of the first input. Is 0 before that input. */
    uint64_t origin;
    /* Number of outputs emitted since that input. */
    uint64_t emitted;
    /* This replica's outputs, encoded as in a block: the group, the length and the bytes of each. */
    struct kap_buf own;
    /* Bytes at the start of `own` that were already emitted or discarded. */
    size_t consumed_bytes;
    /* For each group, the number of own outputs to discard, because those of another replica were emitted in their
     * place. */
    struct kap_map *to_discard;
    struct kap_jobs *jobs;
    /* The offer in progress, or NULL. */
    struct offer *offer;
    /* Whether the latest block was this replica's, and whether check_loaded_origin() has yet to check a loaded
     * state. */
    bool has_supplied, was_loaded;
};

/* One decoded output of a block or of the queue. */
struct output {
    uint64_t group;
    struct kap_str bytes;
};

/* Decodes the next output. Returns false at the end, or if the data are damaged. */
static bool read_output(struct kap_reader *r, struct output *ret)
{
    ret->group = kap_get_le64(r, "group");
    ret->bytes = kap_get_bytes(r, "output");
    return !r->bad;
}

/* Returns the own outputs that were neither emitted nor discarded yet. */
static struct kap_str get_queued(const struct kap_agreed *a)
{
    return a->consumed_bytes < a->own.n ? kap_strn(a->own.p + a->consumed_bytes, a->own.n - a->consumed_bytes)
                                        : KAP_STR("");
}

static uint64_t get_discard_count(const struct kap_agreed *a, uint64_t group)
{
    return (uintptr_t)kap_map_get(a->to_discard, kap_strn((const char *)&group, sizeof group));
}

static void set_discard_count(struct kap_agreed *a, uint64_t group, uint64_t outputs)
{
    const struct kap_str key = kap_strn((const char *)&group, sizeof group);
    kap_map_del(a->to_discard, key);
    if (outputs && kap_map_len(a->to_discard) < DISCARD_GROUPS_MAX)
        kap_map_put(a->to_discard, key, (void *)(uintptr_t)outputs);
}

/* --- Numbering the outputs --- */

/* Restarts the numbering after a snapshot was loaded, unless that came from a running replica. Any other state may lack
 * input, and its numbers would then fetch old blocks in place of new outputs. */
static void check_loaded_origin(struct kap_agreed *a)
{
    if (a->was_loaded && !kap_node_continues_replica(a->node)) {
        a->origin = get_queued(a).n ? kap_str_hash(get_queued(a)) | 1 : 0;
        a->emitted = 0;
    }
    a->was_loaded = false;
}

void kap_agreed_note_input(struct kap_agreed *a, struct kap_str input)
{
    check_loaded_origin(a);
    if (a->origin || !a->node->instance->is_live)
        return;
    a->origin = kap_str_hash(input) | 1;
    a->emitted = 0;
}

void kap_agreed_note_loss(struct kap_agreed *a)
{
    a->origin = kap_random_system_seed() | 1;
}

bool kap_agreed_pass_output(struct kap_agreed *a)
{
    check_loaded_origin(a);
    const bool passes = !get_queued(a).n && !(a->origin && kap_node_has_replicas(a->node));
    a->emitted += passes;
    return passes;
}

void kap_agreed_add_output(struct kap_agreed *a, uint64_t group, struct kap_str output)
{
    kap_add_le64(&a->own, group);
    kap_add_str(&a->own, output);
}

size_t kap_agreed_count_bytes(const struct kap_agreed *a)
{
    return get_queued(a).n;
}

/* --- Offering a block, on a background thread --- */

/* Runs if the shared call selects this replica, and returns its block as the result for all. */
static bool supply_block(void *offer, struct kap_shared_call_result *ret)
{
    if (ret)
        kap_buf_add(&ret->data, kap_buf_str(&((const struct offer *)offer)->block));
    return true;
}

/* Makes the shared call, and replaces `block` if another replica has supplied the result. Returns false if it was
 * cancelled. */
static bool make_offer(struct kap_node_job *job, const _Atomic bool *cancel)
{
    struct offer *o = (struct offer *)(void *)job;
    struct kap_shared_call_result result = { 0 };
    const struct kap_shared_call_spec work = { .task = kap_buf_str(&o->task),
                                               .name = kap_buf_str(&o->name),
                                               .most_ns = KAP_TAKEOVER_NS,
                                               .cancel = cancel,
                                               .run = supply_block,
                                               .ctx = o,
                                               .yields = o->yields,
                                               .is_of_leader = true };
    const enum kap_shared_call_outcome outcome = o->services->run_shared_call
                                                     ? o->services->run_shared_call(o->services->ctx, &work, &result)
                                                     : KAP_SHARED_CALL_RAN;
    o->is_own = result.data.n == 0;
    kap_buf_done(o->is_own ? &result.data : &o->block);
    if (!o->is_own)
        o->block = result.data;
    return outcome != KAP_SHARED_CALL_CANCELLED;
}

static void free_offer(struct kap_node_job *job)
{
    struct offer *o = (struct offer *)(void *)job;
    kap_buf_done(&o->task);
    kap_buf_done(&o->name);
    kap_buf_done(&o->block);
    kap_free(o);
}

/* --- Cutting and emitting blocks --- */

/* Discards the outputs at the head of the queue that another replica's outputs have replaced. Compacts the queue when
 * more than half of it is consumed. */
static void discard_replaced(struct kap_agreed *a)
{
    struct output out;
    for (struct kap_reader r = { .in = get_queued(a) }; read_output(&r, &out) && get_discard_count(a, out.group);) {
        set_discard_count(a, out.group, get_discard_count(a, out.group) - 1);
        a->consumed_bytes = a->own.n - r.in.n;
    }
    if (a->consumed_bytes > a->own.n / 2) {
        a->own.n -= a->consumed_bytes;
        memmove(a->own.p, a->own.p + a->consumed_bytes, a->own.n);
        a->consumed_bytes = 0;
    }
}

/* Returns the next block from the head of the queue. It ends at a multiple of BLOCK_OUTPUTS, at BLOCK_BYTES, or before
 * an output that is to be discarded, but has at least one output if any is queued. */
static struct kap_str cut_block(const struct kap_agreed *a)
{
    const struct kap_str all = get_queued(a);
    struct kap_reader r = { .in = all };
    struct output out;
    size_t bytes = 0;
    for (uint64_t left = BLOCK_OUTPUTS - a->emitted % BLOCK_OUTPUTS; left && read_output(&r, &out); left--) {
        if (bytes && (all.n - r.in.n > BLOCK_BYTES || get_discard_count(a, out.group)))
            break;
        bytes = all.n - r.in.n;
    }
    return kap_strn(all.p, bytes);
}

/* Starts a job that offers the next block, if outputs are queued. */
static void start_offer(struct kap_agreed *a)
{
    discard_replaced(a);
    const struct kap_str block = cut_block(a);
    if (block.n == 0)
        return;
    struct offer *o = a->offer = KAP_NEW(struct offer);
    *o = (struct offer){ { make_offer, free_offer }, kap_node_services(a->node), .yields = !a->has_supplied };
    kap_buf_add(&o->task, kap_node_task(a->node));
    kap_buf_addf(&o->name, "%s %.*s %llx %llu", kap_node_name(a->node), KAP_STR_ARG(kap_node_task_run(a->node)),
                 (unsigned long long)a->origin, (unsigned long long)a->emitted);
    kap_buf_add(&o->block, block);
    kap_jobs_add(a->jobs, &o->job);
}

/* Emits the block that the finished offer has returned. If it is another replica's, as many own outputs of each group
 * will be discarded. */
static void emit_block(struct kap_agreed *a)
{
    struct offer *o = KAP_STEAL(a->offer);
    struct output out;
    a->has_supplied = o->is_own;
    if (o->is_own)
        a->consumed_bytes += o->block.n;
    for (struct kap_reader r = { .in = kap_buf_str(&o->block) }; read_output(&r, &out); a->emitted++) {
        if (!o->is_own)
            set_discard_count(a, out.group, get_discard_count(a, out.group) + 1);
        a->emit(a->node, a->node->state, out.bytes);
    }
    kap_jobs_release_job(&o->job);
}

bool kap_agreed_emit_outputs(struct kap_agreed *a)
{
    const bool has_block = a->offer && a->offer->job.is_done;
    check_loaded_origin(a);
    if (has_block)
        emit_block(a);
    if (!a->offer)
        start_offer(a);
    return has_block;
}

void kap_agreed_drain_outputs(struct kap_agreed *a)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + KAP_TAKEOVER_NS;
    do
        (void)kap_agreed_emit_outputs(a);
    while (a->offer && kap_jobs_await_job(a->jobs, &a->offer->job, until_ns));
}

/* --- Creation and snapshots --- */

struct kap_agreed *kap_agreed_new(struct kap_node *n,
                                  void (*emit)(struct kap_node *n, void *state, struct kap_str output))
{
    struct kap_agreed *a = KAP_NEW(struct kap_agreed);
    *a = (struct kap_agreed){ n, emit, .to_discard = kap_map_new(),
                              .jobs = kap_jobs_new(n, KAP_STR("other replicas")) };
    return a;
}

void kap_agreed_free(struct kap_agreed *a)
{
    kap_jobs_free(a->jobs);
    if (a->offer)
        kap_jobs_release_job(&a->offer->job);
    kap_buf_done(&a->own);
    kap_map_free(a->to_discard);
    kap_free(a);
}

bool kap_agreed_has_state(struct kap_agreed *a)
{
    check_loaded_origin(a);
    return get_queued(a).n || (a->origin && kap_node_has_replicas(a->node));
}

void kap_agreed_save(struct kap_agreed *a, struct kap_snap *w)
{
    struct kap_str key;
    void *outputs;
    kap_snap_u64(w, a->origin);
    kap_snap_u64(w, a->emitted);
    kap_snap_bytes(w, get_queued(a));
    kap_snap_u64(w, kap_map_len(a->to_discard));
    for (size_t i = 0; kap_map_next(a->to_discard, &i, &key, &outputs);) {
        uint64_t group;
        memcpy(&group, key.p, sizeof group);
        kap_snap_u64(w, group);
        kap_snap_u64(w, (uintptr_t)outputs);
    }
}

void kap_agreed_load(struct kap_agreed *a, struct kap_snap *r)
{
    struct output out;
    a->origin = kap_snap_get_u64(r);
    a->emitted = kap_snap_get_u64(r);
    kap_buf_add(&a->own, kap_snap_get_bytes(r));
    for (struct kap_reader own = { .in = get_queued(a) }; own.in.n;)
        r->bad |= !read_output(&own, &out);
    for (size_t left = kap_snap_get_count(r); left && !r->bad; left--) {
        const uint64_t group = kap_snap_get_u64(r);
        set_discard_count(a, group, kap_snap_get_u64(r));
    }
    a->was_loaded = true;
    kap_node_wake(a->node);
}
