/* Stores the responses to the requests that tasks make, such as those of httpPost, in the input log, which keeps recent
 * points on disk. After a crash of all members, no member has them in memory. A task that continues from its checkpoint
 * could then not tell the requests that were made from those that it still has to make.
 *
 * The three exported functions (internal/task_data.h) record from which position of the input on all responses are
 * stored, store one response, and load the stored ones into the replicated log when the server starts. They run on the
 * control loop. */
#include "cluster/input/cluster_input_impl.h"
#include "cluster/input/internal/apply.h"
#include "cluster/input/internal/task_data.h"

#include "base/daemon/timeouts.h"
#include "base/memory/mem.h"
#include "inputs/log/feed.h"
#include "protocol/replicated_log/calls.h"

/* A response is stored a second time if the input log is this far behind the replicated log. It must be less than the
 * minute by which responses outlive the points whose outputs a replay makes (stream/engine/recovery.c). */
#define LOG_LAG_MAX_NS (30 * KAP_S)

/* Returns true if responses are to be stored. That ends with a stop, as the input log is closed soon afterwards, while
 * the control loop still runs. The caller holds `lock`. */
static bool can_store_responses(const struct kap_cluster_input *input)
{
    return input->opts.log && input->opts.stores_responses && !input->is_stopping;
}

void cluster_input_store_responses_from(struct kap_cluster_input *input, kap_position position)
{
    kap_lock(&input->lock);
    if (can_store_responses(input))
        kap_input_log_note_responses_from(input->opts.log, position);
    kap_unlock(&input->lock);
}

/* The input log gives a response the time of its latest entry, and ignores it if there is none. Another member's
 * response can arrive before the apply thread has logged its point. If that point is the first for a long time, the
 * next start would not load the response, so the apply thread stores it again after the point. The response is still
 * stored at once, as that thread may have to wait for the engine. */
void cluster_input_store_response(void *cluster_input, uint64_t key, int64_t code)
{
    struct kap_cluster_input *input = cluster_input;
    bool may_precede_point = false;
    kap_lock(&input->lock);
    if (can_store_responses(input)) {
        const kap_position logged_position = kap_input_log_stats(input->opts.log).last_ns;
        may_precede_point = kap_replog_position(input->replog) - logged_position > LOG_LAG_MAX_NS;
        kap_input_log_add_response(input->opts.log, key, code);
    }
    kap_unlock(&input->lock);
    if (!may_precede_point)
        return;
    struct cluster_input_item *item = cluster_input_item_new(ITEM_RESPONSE, KAP_STR(""));
    item->response.key = key;
    item->response.code = code;
    cluster_input_queue_item(input, item);
}

void cluster_input_load_responses(struct kap_cluster_input *input)
{
    struct kap_peer other;
    if (!input->opts.log || !input->opts.stores_responses || kap_peers_list(input->opts.peers, &other, 1) == 0)
        return;
    /* Only half of the table of responses is filled. The rest is for those that arrive until the tasks have read
     * these. */
    const struct kap_logged_responses all = kap_input_log_read_responses(input->opts.log, KAP_RESPONSE_NS,
                                                                         KAP_RESPONSES_MAX / 2);
    for (size_t i = 0; i < all.n; i++)
        kap_replog_load_response(input->replog, all.v[i].key, all.v[i].code);
    input->responses_from = all.from_ns;
    kap_free(all.v);
}
