/* Both sides of the request by which a member that was away fetches what it needs to rejoin the others (merge.c): the
 * dedup window (the hashes of recent points) of another member, and the points of that member's input log on disk since
 * the two last had the same input. The exported functions (internal/merge.h) serve such a request, make one, and
 * read the entries of its response. The state transfer carries the messages in pieces. A position is the place of an
 * entry in the replicated log, expressed as a time.
 *
 *   request   kind, needs_all, last common position, position that the responder must have reached,
 *             last position that is wanted, latest format of the dedup window that the requester reads
 *   response  position and time of the latest applied entry, last common position, has_all,
 *             position after which the points are complete, dedup window, (position, entry)...
 *
 * `kind`, `needs_all` and `has_all` are constant. They are padding, which release 0.7.0 expects. */
#include "cluster/input/cluster_input_impl.h"

#include "base/memory/mem.h"
#include "base/data/packed.h"
#include "inputs/log/feed.h"

/* A response has the points of at most this time. The tasks of a member that was away for longer have moved to
 * others. */
#define MISSED_NS (30 * KAP_S)
/* No further entry is added to a response whose entries have reached this size. */
enum { ENTRIES_BYTES = 64 << 20 };
enum { KIND_MERGE = 0 };

/* The last common position, the position that the responder must have reached, and the last position that is wanted. */
struct request {
    kap_position common_position, position, until_position;
};

/* --- Responding to a request --- */

/* Collects the entries of a response. The input log returns a large entry in several batches. These are joined again,
 * as a task must not stop between them. */
struct entries {
    /* The finished entries with their positions, and the entry that is being built. */
    struct kap_buf all, last;
    /* The state of packing the points of `last`. */
    struct kap_packed_body body;
    /* The database and policy of `last`. */
    const struct kap_source *source;
    /* The position of `last`. */
    kap_position last_position;
    /* The entries after `last_position` are left out, as the response has reached ENTRIES_BYTES. */
    bool is_cut;
};

/* Moves the entry that is being built to the finished ones. */
static void end_entry(struct entries *e)
{
    if (e->last.n > 0) {
        kap_add_i64(&e->all, e->last_position);
        kap_add_str(&e->all, kap_buf_str(&e->last));
    }
    kap_buf_reset(&e->last);
    e->body = (struct kap_packed_body){ 0 };
}

/* Adds a batch from the input log. Returns false when the response is full. */
static bool add_points(void *entries, kap_position position, struct kap_line_batch *b)
{
    struct entries *e = entries;
    const struct kap_source *source = b->points[0].series->family->source;
    /* An input log that was converted from an old journal may have several writes at one position. */
    if (position != e->last_position || source != e->source) {
        end_entry(e);
        e->is_cut = e->all.n >= ENTRIES_BYTES;
        if (e->is_cut)
            return false;
        e->last_position = position;
        e->source = source;
        cluster_input_put_source(&e->last, 0, source);
    }
    kap_packed_append(&e->body, b, &e->last);
    return true;
}

static bool read_request(struct kap_str bytes, struct request *ret)
{
    struct kap_reader in = { .in = bytes };
    const uint64_t kind = kap_get_u64(&in, "kind");
    (void)kap_get_byte(&in, "needs_all");
    ret->common_position = kap_get_i64(&in, "apart");
    ret->position = kap_get_i64(&in, "position");
    ret->until_position = kap_get_i64(&in, "until");
    const uint64_t format = kap_get_u64(&in, "format");
    return !in.bad && kind == KIND_MERGE && format >= KAP_DEDUP_WINDOW_FORMAT;
}

/* Checks that this member can serve the request, and sets the positions and the time of the response. Returns
 * KAP_ETIMEOUT if this member lags and the requester is to try again. The caller holds `window_lock`. */
static enum kap_status check_request(struct kap_cluster_input *input, struct kap_str from, const struct request *r,
                                     struct cluster_input_response *ret, struct kap_error *err)
{
    struct cluster_input_member member;
    if (!input->window || !cluster_input_is_in_sync(input) || !cluster_input_find_member(input, from, &member))
        return kap_fail(err, KAP_ESTATE, "this member is not in step with the caller");
    *ret = (struct cluster_input_response){ .position = input->applied_position,
                                            .clock_ns = input->clock_ns,
                                            .common_position = KAP_MIN(r->common_position, member.common_position) };
    if (ret->position < r->position)
        return kap_fail(err, KAP_ETIMEOUT, "this member is behind the caller");
    return KAP_OK;
}

enum kap_status cluster_input_serve_merge_request(void *cluster_input, struct kap_str to, struct kap_str request,
                                                  struct kap_buf *out, struct kap_error *err)
{
    struct kap_cluster_input *input = cluster_input;
    KAP_AUTO_BUF struct kap_buf window = { 0 };
    struct request r;
    struct cluster_input_response response = { 0 };
    if (!read_request(request, &r))
        return kap_fail(err, KAP_EINVAL, "the request for input cannot be read");
    kap_lock(&input->window_lock);
    const enum kap_status st = check_request(input, to, &r, &response, err);
    if (st == KAP_OK)
        kap_dedup_window_write(input->window, &window);
    kap_unlock(&input->window_lock);
    KAP_TRY(st);
    struct entries e = { 0 };
    const kap_position after_position = KAP_MAX(response.common_position, response.position - MISSED_NS);
    cluster_input_read_log(input, after_position, KAP_MIN(r.until_position, response.position), add_points, &e);
    end_entry(&e);
    const kap_position logged_after = input->opts.log && !e.is_cut
                                          ? kap_input_log_stats(input->opts.log).complete_after_ns
                                          : INT64_MAX;
    kap_add_i64(out, response.position);
    kap_add_i64(out, response.clock_ns);
    kap_add_i64(out, response.common_position);
    kap_buf_addc(out, true);
    kap_add_i64(out, KAP_MAX(logged_after, after_position));
    kap_add_str(out, kap_buf_str(&window));
    kap_buf_add(out, kap_buf_str(&e.all));
    kap_buf_done(&e.all);
    kap_buf_done(&e.last);
    return KAP_OK;
}

/* --- Making a request --- */

/* Sends the request to one member, and decodes its response into `ret`. Fails if that member does not share this
 * member's replicated log (is not in its view), or is not connected. */
static enum kap_status request_from_member(struct kap_cluster_input *input, const char *id, const struct request *r,
                                           struct cluster_input_response *ret)
{
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    struct cluster_input_member member;
    struct kap_error err;
    if (!cluster_input_find_member(input, kap_str(id), &member) || !cluster_input_is_linked(input, id))
        return KAP_ESTATE;
    kap_add_u64(&request, KIND_MERGE);
    kap_buf_addc(&request, true);
    kap_add_i64(&request, member.common_position);
    kap_add_i64(&request, r->position);
    kap_add_i64(&request, r->until_position);
    kap_add_u64(&request, KAP_DEDUP_WINDOW_FORMAT);
    kap_buf_reset(&ret->bytes);
    KAP_TRY(kap_transfer_fetch_input(input->state_transfer, id, r->position, kap_buf_str(&request), &ret->bytes, &err));
    struct kap_reader in = { .in = kap_buf_str(&ret->bytes) };
    ret->position = kap_get_i64(&in, "position");
    ret->clock_ns = kap_get_i64(&in, "time");
    ret->common_position = kap_get_i64(&in, "position");
    (void)kap_get_byte(&in, "has_all");
    ret->complete_after = kap_get_i64(&in, "position");
    ret->window = kap_get_bytes(&in, "points");
    ret->entries = in;
    return in.bad ? KAP_EIO : KAP_OK;
}

/* The leader is asked first, as it is ahead of the others. */
bool cluster_input_request_input(struct kap_cluster_input *input, kap_position position,
                                 struct cluster_input_response *ret)
{
    const struct request r = { .position = position, .until_position = INT64_MAX };
    kap_uuid view[KAP_MEMBERS_MAX];
    for (size_t i = 0, n = cluster_input_copy_view(input, view); i < n; i++)
        if (request_from_member(input, view[i], &r, ret) == KAP_OK)
            return true;
    cluster_input_response_done(ret);
    return false;
}

bool cluster_input_next_entry(struct cluster_input_response *r, kap_position until_position, kap_position *ret_position,
                              struct kap_str *ret)
{
    struct kap_reader in = r->entries;
    *ret_position = kap_get_i64(&in, "position");
    *ret = kap_get_bytes(&in, "entry");
    if (in.bad || *ret_position > until_position)
        return false;
    r->entries = in;
    return true;
}

void cluster_input_response_done(struct cluster_input_response *r)
{
    kap_buf_done(&r->bytes);
    *r = (struct cluster_input_response){ 0 };
}
