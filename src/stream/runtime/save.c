/* Saves the state of a running task as a *snapshot*, and restores it. instance.h and kept_nodes.h declare the
 * functions.
 *
 * The task's worker copies the state group by group, in steps of about a millisecond, and processes input between the
 * steps. A group that is about to change is copied first, so the result is the state at one moment. Node-wide states,
 * which include the queues of union and join.on, are copied in one step. bench-checkpoint measures the steps, and
 * checkpoint_pause_max_ns in /debug/vars shows the longest one.
 *
 * A *blob* is what a node's save() writes for itself or for one group. A node's *lineage* is a hash of the node and its
 * ancestors, which identifies the unchanged nodes after an edit of the script. */
#include "stream/runtime/instance.h"

#include "base/logging/invariant.h"
#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/data/binary.h"
#include "stream/runtime/kept_nodes.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/supplements.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"

#include <assert.h>
#include <time.h>

/* A snapshot consists of "KS3" and records of two main types:
 *
 *      N  number, name, lineage and node-wide blob of a node that has save(); it precedes the node's groups
 *      G  number of the node, index in its order of groups, the group's dimensions and tags, the group's blob
 *
 * Groups appear in the order in which they were saved. All numbers are little-endian, and a string is preceded by its
 * length. Groups are identified by measurement, dimensions and tags, so that another process can read the snapshot.
 *
 * The root node has no state, so G records with its number are used for three other things:
 * - The groups of the group tracker (group_tracker.h).
 * - The *annex* of a node, which precedes its groups. In place of an index it has ANNEX_BIT and the node's number. Its
 *   blob has a version, the time of the snapshot, the struct kap_watch_hashes, and for each index in the node's order
 *   of groups the time at which data last arrived.
 * - The supplement of a group (supplements.h), which directly follows the group's record. In place of an index it has
 *   SUPPLEMENT_BITS, the bit of its kind and the node's number. Release 0.7.0 skips the third kind, as the supplement
 *   of an unknown node.
 *
 * Most nodes of a task have the same groups, whose tags are often larger than their blobs. So three short forms of a G
 * record name each group only once. Release 0.7.0 cannot read them.
 *
 *      F  number of the node, step of the index, the group's dimensions and tags, blob. The groups get numbers in the
 *         order of these records
 *      A  number of the node, step of the index, step of the group's number, blob
 *      S  the value in place of the index, blob. This is a supplement of the group in the previous record
 *
 * A *step* is the difference to the previous F or A record, which makes successive records alike, so that they compress
 * well. Apart from dimensions and tags, the short forms have the varints and strings of base/data/binary.h. */
enum { RECORD_NODE = 'N', RECORD_GROUP = 'G', RECORD_FIRST = 'F', RECORD_AGAIN = 'A', RECORD_SUPPLEMENT = 'S' };
enum { NODES_MAX = 65536 };
enum { ROOT_NUMBER = 0, TRACKER_NUMBER = NODES_MAX, ANNEX_BIT = 1 << 30, ANNEX_VERSION = 1 };
enum { SUPPLEMENT_BITS = ANNEX_BIT | 1 << 29, KIND_BITS = 3 << 27 };
static const uint32_t kind_bits[KAP_SUPPLEMENT_KINDS] = { 0, 1 << 28, 1 << 27 };

static void put_str(struct kap_buf *b, struct kap_str s)
{
    kap_add_le32(b, (uint32_t)s.n);
    kap_buf_add(b, s);
}

static struct kap_str get_str(struct kap_reader *d)
{
    return kap_get_raw(d, kap_get_le32(d, "length"), "text");
}

/* Reads the number of items that follow, each of which has at least four bytes. Fails the reader and returns 0 if they
 * cannot fit into the remaining input. */
static uint32_t get_count(struct kap_reader *d)
{
    const uint32_t n = kap_get_le32(d, "count");
    if (n > d->in.n / 4)
        kap_reader_fail(d, "count");
    return d->bad ? 0 : n;
}

/* write_le32() and write_str() write into reserved space, and return the end of what they have written. */
static inline char *write_le32(char *to, uint32_t u)
{
    return mempcpy(to, &(uint32_t){ htole32(u) }, sizeof u);
}

static inline char *write_str(char *to, struct kap_str s)
{
    return kap_put_bytes(write_le32(to, (uint32_t)s.n), s.p, s.n);
}

static struct kap_str get_group_measurement(const struct kap_group *g)
{
    return g->dims->name ? kap_sym_str(g->dims->name) : KAP_STR("");
}

/* Returns the number of bytes that put_group() writes. */
static size_t count_group_bytes(const struct kap_group *g)
{
    size_t bytes = (4 + g->dims->n + 2 * (size_t)g->tags->n) * sizeof(uint32_t) + get_group_measurement(g).n;
    for (uint32_t i = 0; i < g->dims->n; i++)
        bytes += g->dims->names[i]->n;
    for (uint32_t i = 0; i < g->tags->n; i++)
        bytes += g->tags->v[i].key->n + g->tags->v[i].val.n;
    return bytes;
}

/* Encodes the identity of a group at `to`: its dimensions, measurement and tags. Returns the end of the encoding. */
static char *put_group(char *to, const struct kap_group *g)
{
    to = write_str(write_le32(to, g->dims->by_name), get_group_measurement(g));
    to = write_le32(to, g->dims->n);
    for (uint32_t i = 0; i < g->dims->n; i++)
        to = write_str(to, kap_sym_str(g->dims->names[i]));
    to = write_le32(to, g->tags->n);
    for (uint32_t i = 0; i < g->tags->n; i++)
        to = write_str(write_str(to, kap_sym_str(g->tags->v[i].key)), g->tags->v[i].val);
    return to;
}

/* Returns the symbol for a name. The groups of a task usually have the same names, so `usual` is tried first. */
static const struct kap_sym *get_symbol(struct kap_str name, const struct kap_sym *usual)
{
    return usual && kap_str_eq(kap_sym_str(usual), name) ? usual : kap_sym(name);
}

/* Decodes what put_group() has written, and returns a new reference to that group. The input must have been validated
 * by get_identity(). `similar` is a group that may have the same names, or NULL. */
static struct kap_group *get_group(struct kap_instance *s, struct kap_reader *d, const struct kap_group *similar)
{
    struct kap_dims dims = { .by_name = kap_get_le32(d, "flag") != 0 };
    const struct kap_str name = get_str(d);
    dims.n = get_count(d);
    dims.names = KAP_ARENA_ARRAY(s->scratch, const struct kap_sym *, dims.n);
    for (uint32_t i = 0; i < dims.n; i++)
        dims.names[i] = get_symbol(get_str(d), similar && i < similar->dims->n ? similar->dims->names[i] : NULL);
    const uint32_t n = get_count(d);
    struct kap_tag *v = KAP_ARENA_ARRAY(s->scratch, struct kap_tag, n);
    for (uint32_t i = 0; i < n; i++) {
        v[i].key = get_symbol(get_str(d), i < dims.n ? dims.names[i] : NULL);
        v[i].val = get_str(d);
    }
    const struct kap_tags *tags = kap_tags_new(v, n);
    struct kap_group *g = kap_groups_restore(s->groups, &dims, kap_sym(name), tags);
    kap_tags_unref(tags);
    return g;
}

/* --- Saving --- */

/* The groups that are saved because they change can add up to much data, so the output is kept in pieces of about
 * PIECE_BYTES, which are never copied into one growing buffer. While groups are small or skipped, the clock is read
 * only once for each GROUPS_PER_CLOCK_CHECK of them. */
enum { PIECE_BYTES = 256 << 10, GROUPS_PER_CLOCK_CHECK = 32, SMALL_BLOB_BYTES = 1024 };

/* A snapshot in progress. */
struct kap_saving {
    /* The complete pieces. Those at the indices `first` to `n` - 1 have not been passed to the caller yet. */
    struct kap_buf *full_pieces;
    size_t first, n, cap;
    /* The piece that is being written. */
    struct kap_buf out;
    /* The prefix and the node records. They are output before the first piece, but only if the snapshot has any
     * state. */
    struct kap_buf node_records;
    /* At least one node has saved node-wide state. */
    bool has_node_state;
    /* Reusable buffers for the blob of one node or group, and for the supplements of that group. */
    struct kap_buf blob, supplements[KAP_SUPPLEMENT_KINDS];
    /* The index of the node at which saving continues. */
    size_t node;
    /* The index in that node's `group_order` at which saving continues. */
    uint32_t at;
    /* The number of each group plus 1, or 0 until it has an F record, by its index. It covers the groups that existed
     * when the snapshot began, as no others are saved. It is NULL if the snapshot must have no short forms. */
    uint32_t *group_numbers;
    /* The length of `group_numbers`, and the number of F records. */
    uint32_t group_limit, ngroups;
    /* The index and the group's number in the latest F or A record. */
    uint32_t last_order, last_group;
};

static int64_t read_clock_ns(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return ts.tv_sec * INT64_C(1000000000) + ts.tv_nsec;
}

struct kap_buf *kap_saving_get_supplement(struct kap_node *n, enum kap_supplement_kind kind)
{
    return &n->instance->saving->supplements[kind];
}

static atomic_bool is_read_by_older_release;

void kap_saving_set_has_older_reader(bool has_older_reader)
{
    atomic_store(&is_read_by_older_release, has_older_reader);
}

bool kap_saving_has_older_reader(void)
{
    return atomic_load(&is_read_by_older_release);
}

static void put_group_record(struct kap_buf *out, uint32_t number, uint32_t order, const struct kap_group *g,
                             struct kap_str blob)
{
    const size_t bytes = 1 + 3 * sizeof(uint32_t) + count_group_bytes(g) + blob.n;
    char *to = kap_buf_reserve(out, bytes);
    *to++ = RECORD_GROUP;
    to = write_str(put_group(write_le32(write_le32(to, number), order), g), blob);
    *to = '\0';
    out->n += bytes;
    KAP_INVARIANT(to == out->p + out->n);
}

/* Appends the record of a group's state to the current piece, in a short form if those are allowed. */
static void put_state_record(struct kap_saving *sv, uint32_t number, const struct kap_group_state *gs,
                             struct kap_str blob)
{
    const struct kap_group *g = gs->group;
    if (!sv->group_numbers) {
        put_group_record(&sv->out, number, gs->order_index, g, blob);
        return;
    }
    assert(g->index < sv->group_limit);
    uint32_t *const known = &sv->group_numbers[g->index];
    char *to = kap_buf_reserve(&sv->out, 1 + 4 * (size_t)KAP_U64_BYTES + (*known ? 0 : count_group_bytes(g)) + blob.n);
    *to++ = *known ? RECORD_AGAIN : RECORD_FIRST;
    to = kap_put_i64(kap_put_u64(to, number), (int64_t)gs->order_index - sv->last_order);
    if (*known) {
        to = kap_put_i64(to, (int64_t)*known - 1 - sv->last_group);
    } else {
        to = put_group(to, g);
        *known = ++sv->ngroups;
    }
    to = kap_put_str(to, blob);
    *to = '\0';
    sv->out.n = (size_t)(to - sv->out.p);
    sv->last_order = gs->order_index;
    sv->last_group = *known - 1;
}

/* Appends a supplement of the group whose record was appended last. `order` is the value in place of the index. */
static void put_supplement_record(struct kap_saving *sv, uint32_t order, const struct kap_group *g, struct kap_str blob)
{
    if (!sv->group_numbers) {
        put_group_record(&sv->out, ROOT_NUMBER, order, g, blob);
        return;
    }
    kap_buf_addc(&sv->out, RECORD_SUPPLEMENT);
    kap_add_u64(&sv->out, order);
    kap_add_str(&sv->out, blob);
}

/* Marks a group's state as saved, and appends its records to the current piece unless it has no data. */
static void save_group(struct kap_saving *sv, struct kap_node *n, struct kap_group_state *gs)
{
    gs->last_save = n->instance->save_count;
    kap_buf_reset(&sv->blob);
    for (size_t i = 0; i < KAP_SUPPLEMENT_KINDS; i++)
        kap_buf_reset(&sv->supplements[i]);
    n->run->save(n, n->state, n->run->group_size ? gs->data : NULL, gs->group, &sv->blob);
    size_t bytes = sv->blob.n;
    for (size_t i = 0; i < KAP_SUPPLEMENT_KINDS; i++)
        bytes += sv->supplements[i].n;
    if (bytes == 0)
        return;
    const uint32_t number = (uint32_t)n->gn->index;
    put_state_record(sv, number, gs, kap_buf_str(&sv->blob));
    for (size_t i = 0; i < KAP_SUPPLEMENT_KINDS; i++)
        if (sv->supplements[i].n)
            put_supplement_record(sv, SUPPLEMENT_BITS | kind_bits[i] | number, gs->group,
                                  kap_buf_str(&sv->supplements[i]));
}

void kap_saving_touch(struct kap_node *n, struct kap_group_state *gs)
{
    struct kap_saving *sv = n->instance->saving;
    if (!n->run->save || gs->last_save == n->instance->save_count)
        return;
    save_group(sv, n, gs);
    if (sv->out.n < PIECE_BYTES)
        return;
    KAP_GROW(sv->full_pieces, sv->cap, sv->n + 1);
    sv->full_pieces[sv->n++] = sv->out;
    sv->out = (struct kap_buf){ 0 };
}

/* Writes the records with the node-wide states of all nodes. */
static void save_nodes(struct kap_instance *s)
{
    struct kap_saving *sv = s->saving;
    for (size_t i = 0; i < s->n; i++) {
        struct kap_node *n = &s->nodes[i];
        if (!n->run->save)
            continue;
        if (sv->node_records.n == 0)
            kap_buf_adds(&sv->node_records, "KS3");
        kap_buf_reset(&sv->blob);
        n->run->save(n, n->state, NULL, NULL, &sv->blob);
        sv->has_node_state = sv->has_node_state || sv->blob.n;
        kap_buf_addc(&sv->node_records, RECORD_NODE);
        kap_add_le32(&sv->node_records, (uint32_t)i);
        put_str(&sv->node_records, kap_str(n->gn->name));
        kap_add_le64(&sv->node_records, n->gn->lineage);
        put_str(&sv->node_records, kap_buf_str(&sv->blob));
    }
}

/* Appends the node's annex to the node records. */
static void save_annex(struct kap_saving *sv, const struct kap_node *n)
{
    const struct kap_instance *s = n->instance;
    struct kap_watch_hashes watch = n->saved_watch;
    /* A backfill passes the state of a `stats` node on unchanged, so the live node still has to notice an edit. */
    if (n->gn->watched && !(s->is_backfilling && watch.source))
        watch = kap_watch_compute_hashes(n->gn);
    kap_buf_reset(&sv->blob);
    kap_buf_addc(&sv->blob, ANNEX_VERSION);
    kap_add_le32(&sv->blob, kap_lifecycle_to_seconds(kap_node_now(n)));
    kap_add_le64(&sv->blob, watch.source);
    kap_add_le64(&sv->blob, watch.measurements);
    for (uint32_t i = 0; i < n->norder; i++)
        kap_add_le32(&sv->blob, n->group_order[i] ? n->arrivals_s[n->group_order[i] - 1] : 0);
    const uint32_t number = n == s->tracker ? TRACKER_NUMBER : (uint32_t)n->gn->index;
    const struct kap_group no_group = { .dims = &(struct kap_dims){ 0 }, .tags = kap_tags_empty };
    put_group_record(&sv->node_records, ROOT_NUMBER, ANNEX_BIT | number, &no_group, kap_buf_str(&sv->blob));
}

/* Writes the annexes of the nodes that have groups. */
static void save_annexes(struct kap_instance *s)
{
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++)
        if (s->nodes[i].run->save && s->nodes[i].norder > s->nodes[i].holes)
            save_annex(s->saving, &s->nodes[i]);
}

void kap_instance_save_begin(struct kap_instance *s)
{
    kap_instance_save_end(s);
    s->save_count++;
    s->saving = KAP_NEW(struct kap_saving);
    s->saving->group_limit = kap_groups_limit(s->groups);
    if (!kap_saving_has_older_reader())
        s->saving->group_numbers = KAP_ARRAY(uint32_t, (size_t)s->saving->group_limit + 1);
    save_nodes(s);
    save_annexes(s);
}

/* The result of save_next_group(): no group is left, one was skipped, or one was saved. */
enum step { STEP_END, STEP_SKIPPED, STEP_SAVED };

/* Prefetches the state, the group and the tags for indexes after `at`, each some steps after what points to it. */
static void prefetch_groups(const struct kap_node *n, uint32_t at)
{
    enum { TAGS_AHEAD = 6, GROUP_AHEAD = 12, STATE_AHEAD = 18, CACHE_LINE = 64 };
    if (at + STATE_AHEAD >= n->norder)
        return;
    kap_prefetch(kap_node_group_at(n, at + STATE_AHEAD));
    const struct kap_group_state *gs = kap_node_group_at(n, at + GROUP_AHEAD);
    if (gs) {
        kap_prefetch(&gs->group->tags);
        kap_prefetch(gs->data + n->run->group_size);
    }
    gs = kap_node_group_at(n, at + TAGS_AHEAD);
    const struct kap_saving *sv = n->instance->saving;
    if (gs && !(sv->group_numbers && gs->group->index < sv->group_limit && sv->group_numbers[gs->group->index])) {
        kap_prefetch(gs->group->tags);
        const char *text = (const char *)(gs->group->tags->v + gs->group->dims->n);
        kap_prefetch(text);
        kap_prefetch((const void *)((uintptr_t)text + CACHE_LINE));
    }
}

/* Saves the next group. Skips it if it was deleted, was saved before a change, or was created after the snapshot
 * began. */
static enum step save_next_group(struct kap_instance *s)
{
    struct kap_saving *sv = s->saving;
    const size_t count = kap_instance_count_nodes(s);
    while (sv->node < count && (!s->nodes[sv->node].run->save || sv->at >= s->nodes[sv->node].norder)) {
        sv->node++;
        sv->at = 0;
    }
    if (sv->node == count)
        return STEP_END;
    struct kap_node *n = &s->nodes[sv->node];
    prefetch_groups(n, sv->at);
    struct kap_group_state *gs = kap_node_group_at(n, sv->at++);
    if (!gs || gs->last_save == s->save_count)
        return STEP_SKIPPED;
    save_group(sv, n, gs);
    return STEP_SAVED;
}

/* Appends a piece to the caller's buffer `out`, preceded by the node records if they are still due. The caller then
 * resets or frees `piece`. */
static void output_piece(struct kap_saving *sv, struct kap_buf *piece, struct kap_buf *out)
{
    if (piece->n || sv->has_node_state) {
        kap_buf_add(out, kap_buf_str(&sv->node_records));
        kap_buf_reset(&sv->node_records);
    }
    if (out->n == 0) { /* Swap the buffers to avoid a copy. */
        const struct kap_buf taken = *piece;
        *piece = *out;
        *out = taken;
    } else {
        kap_buf_add(out, kap_buf_str(piece));
    }
}

bool kap_instance_save_part(struct kap_instance *s, int64_t budget_ns, struct kap_buf *out)
{
    struct kap_saving *sv = s->saving;
    const int64_t start_ns = read_clock_ns();
    enum step step = STEP_SKIPPED;
    for (unsigned i = 1, saved = 0; sv->n == 0 && sv->out.n < PIECE_BYTES && step != STEP_END; i++) {
        step = save_next_group(s);
        const bool may_be_late = step == STEP_SAVED && (saved++ == 0 || sv->blob.n > SMALL_BLOB_BYTES);
        if ((may_be_late || i % GROUPS_PER_CLOCK_CHECK == 0) && read_clock_ns() - start_ns >= budget_ns)
            break;
    }
    /* The piece and the caller's buffer take turns. A new buffer for each piece would be mapped anew, and its page
     * faults would cost more than the saving. */
    if (sv->n == 0) {
        output_piece(sv, &sv->out, out);
        kap_buf_reset(&sv->out);
        return step == STEP_END;
    }
    output_piece(sv, &sv->full_pieces[sv->first], out);
    kap_buf_done(&sv->full_pieces[sv->first++]);
    if (sv->first == sv->n)
        sv->first = sv->n = 0;
    return false;
}

void kap_instance_save_end(struct kap_instance *s)
{
    if (!s->saving)
        return;
    for (size_t i = s->saving->first; i < s->saving->n; i++)
        kap_buf_done(&s->saving->full_pieces[i]);
    kap_free(s->saving->full_pieces);
    kap_free(s->saving->group_numbers);
    kap_buf_done(&s->saving->out);
    kap_buf_done(&s->saving->node_records);
    kap_buf_done(&s->saving->blob);
    for (size_t i = 0; i < KAP_SUPPLEMENT_KINDS; i++)
        kap_buf_done(&s->saving->supplements[i]);
    kap_free(s->saving);
    s->saving = NULL;
}

bool kap_instance_save_ready(struct kap_instance *s)
{
    bool ready = true;
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].run->prepare_save)
            ready = s->nodes[i].run->prepare_save(&s->nodes[i], s->nodes[i].state) && ready;
    kap_arena_reset(s->scratch);
    return ready;
}

void kap_instance_save(struct kap_instance *s, struct kap_buf *out)
{
    while (!kap_instance_save_ready(s))
        continue;
    /* A node has failed, for example while it fetched its state, so that state is lost. */
    if (atomic_load(&s->has_failed))
        return;
    kap_instance_save_begin(s);
    while (!kap_instance_save_part(s, INT64_MAX, out))
        continue;
    kap_instance_save_end(s);
}

/* --- Reading records --- */

/* A record as next_record() returns it. A short form is returned as the G record that it stands for. */
struct record {
    bool is_node;
    uint32_t number;
    struct kap_str blob;
    /* Only a node record has a name and a lineage. */
    struct kap_str name;
    uint64_t lineage;
    /* Only a group record has an index, and the encoded identity of its group. */
    uint32_t order;
    struct kap_str identity;
};

/* Reads the records of a snapshot in order. The owner frees `identities`. */
struct record_reader {
    struct kap_reader d;
    /* The reader has stopped at a record of an unknown type, or one that refers to an unknown group. */
    bool is_damaged;
    /* The encoded identity of each group that has had an F record, by its number. */
    struct kap_str *identities;
    size_t ngroups, cap;
    /* The index and the group's number in the latest F or A record. */
    uint32_t last_order, last_group;
};

/* Returns a reader for the records of a snapshot, which finds none if the prefix is wrong. */
static struct record_reader begin_records(struct kap_str snapshot)
{
    const bool has_prefix = kap_str_has_prefix(snapshot, KAP_STR("KS3"));
    return (struct record_reader){ .d.in = has_prefix ? kap_strn(snapshot.p + 3, snapshot.n - 3) : KAP_STR("") };
}

/* Validates what put_group() has written, and returns those bytes. */
static struct kap_str get_identity(struct kap_reader *d)
{
    const char *const begin = d->in.p;
    (void)kap_get_le32(d, "flag");
    (void)get_str(d);
    for (uint64_t names = get_count(d); names > 0; names--)
        (void)get_str(d);
    for (uint64_t texts = (uint64_t)get_count(d) * 2; texts > 0; texts--)
        (void)get_str(d);
    return kap_strn(begin, (size_t)(d->in.p - begin));
}

/* Reads a record with one of the three short forms. */
static void read_short_record(struct record_reader *in, uint8_t type, struct record *ret)
{
    if (type == RECORD_SUPPLEMENT) {
        ret->order = (uint32_t)kap_get_u64(&in->d, "order");
    } else {
        ret->number = (uint32_t)kap_get_u64(&in->d, "node");
        ret->order = in->last_order += (uint32_t)kap_get_i64(&in->d, "order");
    }
    if (type == RECORD_FIRST) {
        KAP_GROW(in->identities, in->cap, in->ngroups + 1);
        in->last_group = (uint32_t)in->ngroups;
        in->identities[in->ngroups++] = get_identity(&in->d);
    } else if (type == RECORD_AGAIN) {
        in->last_group += (uint32_t)kap_get_i64(&in->d, "group");
    }
    ret->blob = kap_get_bytes(&in->d, "blob");
    if (in->last_group < in->ngroups)
        ret->identity = in->identities[in->last_group];
    else
        in->is_damaged = true;
}

/* Reads the next record. Returns false at the end, or if the rest is truncated or damaged. */
static bool next_record(struct record_reader *in, struct record *ret)
{
    if (in->d.in.n == 0)
        return false;
    const uint8_t type = kap_get_byte(&in->d, "record");
    *ret = (struct record){ .is_node = type == RECORD_NODE, .number = ROOT_NUMBER };
    if (type == RECORD_NODE) {
        ret->number = kap_get_le32(&in->d, "node");
        ret->name = get_str(&in->d);
        ret->lineage = kap_get_le64(&in->d, "lineage");
        ret->blob = get_str(&in->d);
    } else if (type == RECORD_GROUP) {
        ret->number = kap_get_le32(&in->d, "node");
        ret->order = kap_get_le32(&in->d, "order");
        ret->identity = get_identity(&in->d);
        ret->blob = get_str(&in->d);
    } else if (type == RECORD_FIRST || type == RECORD_AGAIN || type == RECORD_SUPPLEMENT) {
        read_short_record(in, type, ret);
    } else {
        in->is_damaged = true;
    }
    return !in->d.bad && !in->is_damaged;
}

/* --- Loading --- */

static enum kap_status fail_truncated(struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "the snapshot is cut short");
}

/* A group record that has been validated, but not loaded yet. */
struct group_record {
    struct kap_node *node;
    /* The index that the group had in the node's order of groups. */
    uint32_t order;
    /* The number of annexes that the node had before the record. A merged snapshot has two for a `stats` node. */
    uint32_t generation;
    /* When data of the group last arrived. */
    uint32_t arrival_s;
    /* The encoded identity of the group, and its blob. */
    struct kap_str identity, blob;
};

/* A group that was decoded from a snapshot. */
struct decoded_group {
    struct kap_str identity;
    /* A reference, or NULL. */
    struct kap_group *group;
};

/* Loads a record into its node. `earlier` has the group with the same index in the previous node, and receives this
 * record's group. The nodes of a task usually have their groups in the same order, so most are decoded only once. */
static enum kap_status load_group(struct kap_instance *s, const struct group_record *r, struct decoded_group *earlier,
                                  const struct kap_group *similar, struct kap_error *err)
{
    struct kap_node *n = r->node;
    if (!earlier->group || !kap_str_eq(earlier->identity, r->identity)) {
        struct kap_group *decoded = get_group(s, &(struct kap_reader){ .in = r->identity }, similar);
        kap_group_unref(s->groups, earlier->group);
        *earlier = (struct decoded_group){ r->identity, decoded };
    }
    struct kap_group *g = earlier->group;
    if (kap_node_has_group(n, g))
        s->arrival_s = KAP_MAX(s->arrival_s, n->arrivals_s[g->index]);
    void *gs = kap_node_group_state(n, g);
    KAP_TRY(n->run->load(n, n->state, gs, g, r->blob, err));
    /* Release 0.7.0 saved no annexes for most tasks. The points of a window then show when they arrived, so that they
     * do not count as newer than the end of their alert. */
    const int64_t latest_ns = r->generation == 0 && n->run->latest_ns ? n->run->latest_ns(n->state, gs) : 0;
    if (latest_ns >= KAP_S && latest_ns / KAP_S < n->arrivals_s[g->index])
        n->arrivals_s[g->index] = (uint32_t)(latest_ns / KAP_S);
    return KAP_OK;
}

/* A decoded annex. */
struct annex {
    uint32_t saved_s;
    struct kap_watch_hashes watch;
    /* The encoded times of the groups. */
    struct kap_str arrivals;
    /* The number of annexes of the node up to this one. */
    uint32_t generation;
};

/* Decodes the blob of an annex. Returns false if it is damaged or has an unknown version. */
static bool decode_annex(struct kap_str blob, struct annex *ret)
{
    struct kap_reader d = { .in = blob };
    if (kap_get_byte(&d, "version") != ANNEX_VERSION)
        return false;
    ret->saved_s = kap_get_le32(&d, "time");
    ret->watch.source = kap_get_le64(&d, "hash");
    ret->watch.measurements = kap_get_le64(&d, "hash");
    ret->arrivals = d.in;
    return !d.bad;
}

/* Returns when data last arrived for the group at this index, or `default_s` if the annex does not say. */
static uint32_t get_arrival(const struct annex *annex, size_t order, uint32_t default_s)
{
    if (order >= annex->arrivals.n / 4)
        return default_s;
    return kap_get_le32(&(struct kap_reader){ .in = kap_strn(annex->arrivals.p + 4 * order, 4) }, "time");
}

/* The state of kap_instance_load(). */
struct loading {
    /* The script has been edited, so nodes are matched by lineage instead of by name. */
    bool is_script_changed;
    /* Maps the node numbers of the snapshot to the nodes of the instance. An element is NULL if no node can use that
     * state. */
    struct kap_node **by_number;
    /* The length and capacity of `by_number`. */
    size_t numbers, numbers_cap;
    /* Says for each node of the instance whether it has been matched with a record. */
    bool *is_matched;
    /* The latest annex of each node of the instance. */
    struct annex *annexes;
    /* The group records, which are sorted before they are loaded. */
    struct group_record *v;
    size_t n, cap;
};

/* Returns whether a node of an edited script can use the state that was saved with this lineage and node-wide blob. */
static bool keeps_state(const struct kap_graph_node *node, uint64_t lineage, struct kap_str blob)
{
    const struct kap_node_run *run = node->type->run;
    return node->lineage == lineage && (!run || !run->accepts_state || run->accepts_state(node, blob));
}

/* Returns the node that gets the state of a node record, or NULL if there is none. A node is matched only once. */
static struct kap_node *match_node(struct kap_instance *s, const struct loading *l, struct kap_str name,
                                   uint64_t lineage, struct kap_str blob)
{
    struct kap_node *found = NULL;
    for (size_t i = 0; i < s->n; i++) {
        struct kap_node *n = &s->nodes[i];
        const bool same_name = kap_str_is(name, n->gn->name);
        if (l->is_matched[i] || !n->run->load ||
            !(l->is_script_changed ? keeps_state(n->gn, lineage, blob) : same_name))
            continue;
        if (same_name) /* Among nodes with the same lineage, prefer the one that still has the same name. */
            return n;
        if (!found)
            found = n;
    }
    return found;
}

/* Matches a node record with a node of the instance, and loads the node-wide state. A record without a match is an
 * error unless the script was edited. */
static enum kap_status read_node(struct kap_instance *s, struct loading *l, const struct record *r,
                                 struct kap_error *err)
{
    const uint32_t number = r->number;
    if (number >= NODES_MAX || (number < l->numbers && l->by_number[number]))
        return kap_fail(err, KAP_EINVAL, "the snapshot is damaged");
    for (; l->numbers <= number; l->numbers++) {
        KAP_GROW(l->by_number, l->numbers_cap, l->numbers + 1);
        l->by_number[l->numbers] = NULL;
    }
    struct kap_node *n = match_node(s, l, r->name, r->lineage, r->blob);
    if (!n)
        return l->is_script_changed ? KAP_OK : kap_fail(err, KAP_EINVAL, "the snapshot is of another graph");
    l->by_number[number] = n;
    l->is_matched[n - s->nodes] = true;
    return r->blob.n ? n->run->load(n, n->state, NULL, NULL, r->blob, err) : KAP_OK;
}

/* Reads the annex of the node with this number, if a node of the instance gets its state. */
static void read_annex(struct kap_instance *s, struct loading *l, uint32_t number, struct kap_str blob)
{
    struct kap_node *n = number == TRACKER_NUMBER ? s->tracker : number < l->numbers ? l->by_number[number] : NULL;
    struct annex *annex = n ? &l->annexes[n - s->nodes] : NULL;
    if (!annex || !decode_annex(blob, annex) || annex->generation++ > 0)
        return;
    n->saved_watch = annex->watch;
    kap_lifecycle_note_pause(s, (annex->saved_s + INT64_C(1)) * KAP_S);
}

/* Returns whether a G record of the root node, with this value in place of an index, is a supplement. */
static bool is_supplement(uint32_t order)
{
    return (order & SUPPLEMENT_BITS) == SUPPLEMENT_BITS;
}

/* Gives a supplement the node and the index of the group's own record, which precedes it. Leaves the node NULL if that
 * record was skipped. */
static void assign_supplement(const struct loading *l, struct group_record *r)
{
    const uint32_t number = r->order & ~(uint32_t)(SUPPLEMENT_BITS | KIND_BITS);
    if (l->n == 0 || number >= l->numbers || l->by_number[number] != l->v[l->n - 1].node)
        return;
    r->node = l->v[l->n - 1].node;
    r->order = l->v[l->n - 1].order;
}

/* Adds a group record to the list of those to load if its node was matched. */
static enum kap_status read_group(struct kap_instance *s, struct loading *l, const struct record *record,
                                  struct kap_error *err)
{
    const uint32_t number = record->number;
    struct group_record r = { .order = record->order, .identity = record->identity, .blob = record->blob };
    r.node = number < l->numbers ? l->by_number[number] : NULL;
    if (number >= l->numbers && number != ROOT_NUMBER)
        return fail_truncated(err);
    if (number == ROOT_NUMBER && is_supplement(r.order))
        assign_supplement(l, &r);
    else if (number == ROOT_NUMBER && r.order & ANNEX_BIT)
        read_annex(s, l, r.order ^ ANNEX_BIT, r.blob);
    else if (number == ROOT_NUMBER)
        r.node = s->tracker;
    if (!r.node)
        return KAP_OK;
    const struct annex *annex = &l->annexes[r.node - s->nodes];
    r.generation = annex->generation;
    r.arrival_s = get_arrival(annex, r.order, s->arrival_s);
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n++] = r;
    return KAP_OK;
}

/* Orders group records by node, and then by their original order of appearance. */
static int compare_group_records(const void *a, const void *b)
{
    const struct group_record *x = a, *y = b;
    if (x->node != y->node)
        return x->node < y->node ? -1 : 1;
    if (x->generation != y->generation)
        return x->generation < y->generation ? -1 : 1;
    if (x->order != y->order)
        return x->order < y->order ? -1 : 1;
    return x->blob.p < y->blob.p ? -1 : x->blob.p > y->blob.p; /* A supplement stays behind its group. */
}

void kap_instance_lose_past(struct kap_instance *s, const struct kap_lost_past *lost)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].run->lost_past)
            s->nodes[i].run->lost_past(&s->nodes[i], s->nodes[i].state, lost);
}

/* Loads the group records, which must be sorted. */
static enum kap_status load_groups(struct kap_instance *s, const struct loading *l, struct kap_error *err)
{
    KAP_AUTO_FREE struct decoded_group *by_order = KAP_ARRAY(struct decoded_group, l->n + 1);
    enum kap_status st = KAP_OK;
    for (const struct group_record *r = l->v; st == KAP_OK && r < l->v + l->n; r++) {
        s->arrival_s = r->arrival_s;
        if (r->generation > 1) /* The group was found by a backfill with the present script. */
            r->node->saved_watch = l->annexes[r->node - s->nodes].watch;
        st = load_group(s, r, &by_order[r->order % l->n], r > l->v ? by_order[r[-1].order % l->n].group : NULL, err);
        kap_arena_reset(s->scratch);
    }
    for (size_t i = 0; i < l->n; i++)
        kap_group_unref(s->groups, by_order[i].group);
    return st;
}

/* Loads all records of a snapshot. The groups are loaded last and sorted, so that each node gets them in their original
 * order, and not in the order in which they were saved. */
static enum kap_status load_records(struct kap_instance *s, struct kap_str snapshot, bool changed,
                                    struct kap_error *err)
{
    struct loading l = { .is_script_changed = changed,
                         .is_matched = KAP_ARRAY(bool, s->n + 1),
                         .annexes = KAP_ARRAY(struct annex, s->n + 1) };
    kap_instance_note_arrival(s);
    enum kap_status st = KAP_OK;
    struct record_reader in = begin_records(snapshot);
    for (struct record r; st == KAP_OK && next_record(&in, &r);)
        st = r.is_node ? read_node(s, &l, &r, err) : read_group(s, &l, &r, err);
    kap_free(in.identities);
    if (in.d.bad)
        st = fail_truncated(err);
    else if (in.is_damaged)
        st = kap_fail(err, KAP_EINVAL, "the snapshot is damaged");
    if (l.n && st == KAP_OK) {
        qsort(l.v, l.n, sizeof *l.v, compare_group_records);
        st = load_groups(s, &l, err);
    }
    if (changed)
        kap_instance_lose_past(s, &(struct kap_lost_past){ l.is_matched, INT64_MAX, INT64_MIN });
    kap_free((void *)l.by_number);
    kap_free(l.is_matched);
    kap_free(l.annexes);
    kap_free(l.v);
    return st;
}

enum kap_status kap_instance_load(struct kap_instance *s, struct kap_str data, bool changed, struct kap_error *err)
{
    if (!kap_str_has_prefix(data, KAP_STR("KS3")))
        return kap_fail(err, KAP_EINVAL, "not a snapshot of a task");
    const enum kap_status st = load_records(s, data, changed, err);
    kap_arena_reset(s->scratch);
    return st;
}

/* --- Finding and merging the nodes that keep their state --- */

/* Returns whether the record is the annex of a node. */
static bool is_annex(const struct record *r)
{
    return !r->is_node && r->number == ROOT_NUMBER && r->order & ANNEX_BIT && !is_supplement(r->order);
}

/* Returns the number of the node that the record belongs to, which may be TRACKER_NUMBER. */
static uint32_t get_owner(const struct record *r)
{
    if (r->is_node || r->number != ROOT_NUMBER)
        return r->number;
    if (is_supplement(r->order))
        return r->order & ~(uint32_t)(SUPPLEMENT_BITS | KIND_BITS);
    return is_annex(r) ? r->order ^ ANNEX_BIT : TRACKER_NUMBER;
}

/* Marks in `kept` the node that would get the state of the node record `r`. As in match_node(), a state goes to only
 * one node, preferably to the one with the same name. */
static void mark_kept(const struct kap_graph *g, const struct record *r, bool *kept)
{
    const struct kap_graph_node *found = NULL;
    for (size_t i = 0; i < g->n; i++)
        if (!kept[i] && keeps_state(g->nodes[i], r->lineage, r->blob) &&
            (!found || kap_str_is(r->name, g->nodes[i]->name)))
            found = g->nodes[i];
    if (found)
        kept[found->index] = true;
}

/* Returns whether the snapshot has groups of `stats` nodes, none of which counted what this one counts. */
static bool has_other_source(const struct kap_graph_node *watcher, struct kap_str snapshot)
{
    const uint64_t source = kap_watch_compute_hashes(watcher).source;
    struct record_reader in = begin_records(snapshot);
    struct annex annex;
    bool has_same = false, has_other = false;
    for (struct record r; !has_same && next_record(&in, &r);) {
        if (!is_annex(&r) || !decode_annex(r.blob, &annex) || !annex.watch.source)
            continue;
        has_same = annex.watch.source == source;
        has_other = !has_same;
    }
    kap_free(in.identities);
    return has_other;
}

bool *kap_snapshot_kept_nodes(struct kap_graph *g, struct kap_str snapshot)
{
    bool *kept = KAP_ARRAY(bool, g->n + 1);
    struct record_reader in = begin_records(snapshot);
    kap_graph_settle(g);
    kap_plan_make(g);
    for (struct record r; next_record(&in, &r);)
        if (r.is_node)
            mark_kept(g, &r, kept);
    kap_free(in.identities);
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i]->watched && has_other_source(g->nodes[i], snapshot))
            kept[i] = false;
    return kept;
}

/* Returns whether a merged snapshot gets the record. A `stats` node with another source, and the group tracker, get the
 * groups of both snapshots, because past points do not show the hosts that have been silent for long. */
static bool is_merged(const struct kap_graph *g, const bool *kept, const struct record *r, bool is_of_kept)
{
    const uint32_t owner = get_owner(r);
    if (owner >= g->n)
        return owner == TRACKER_NUMBER;
    if (g->nodes[owner]->watched && !kept[owner])
        return is_of_kept || !r->is_node;
    return kept[owner] == is_of_kept;
}

/* Appends a record in its long form, which does not depend on the records that a merge leaves out. */
static void copy_record(struct kap_buf *out, const struct record *r)
{
    kap_buf_addc(out, r->is_node ? RECORD_NODE : RECORD_GROUP);
    kap_add_le32(out, r->number);
    if (r->is_node) {
        put_str(out, r->name);
        kap_add_le64(out, r->lineage);
    } else {
        kap_add_le32(out, r->order);
        kap_buf_add(out, r->identity);
    }
    put_str(out, r->blob);
}

void kap_snapshot_merge(const struct kap_graph *g, const bool *kept, struct kap_str of_kept, struct kap_str of_others,
                        struct kap_buf *out)
{
    const struct kap_str both[] = { of_kept, of_others };
    kap_buf_adds(out, "KS3");
    for (size_t i = 0; i < KAP_COUNT(both); i++) {
        struct record_reader in = begin_records(both[i]);
        for (struct record r; next_record(&in, &r);)
            if (is_merged(g, kept, &r, i == 0))
                copy_record(out, &r);
        kap_free(in.identities);
    }
}
