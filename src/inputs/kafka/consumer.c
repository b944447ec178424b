/* Implements the Kafka consumer of consumer.h with librdkafka.
 *
 * Each partition is fetched into a queue of its own, whose first message is called its head. A timer, the prober,
 * requests the end offset of each partition once a second. These probes show the lag and which partitions are
 * reachable. A partition whose latest probe has failed is a suspect, and is probed separately so that it cannot make
 * the probes of the others fail. */
#include "inputs/kafka/consumer.h"

#include "alerts/handlers/brokers/kafka.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/threads/thread.h"
#include "base/threads/timer.h"
#include "base/time/clock.h"
#include "inputs/kafka/fetch_size.h"
#include "inputs/kafka/offsets.h"

#include <assert.h>
#include <stdlib.h>

/* Interval between probes. */
#define PROBE_NS KAP_S
/* Longest wait for librdkafka to close. */
#define CLOSE_NS (2 * KAP_S)
/* A cluster without offsets of its own reads no older backlog than this. The offsets of the group may be those of a
 * trial days ago, and the alerts since then have long ended. */
#define FIRST_BACKLOG_NS KAP_HOUR
enum {
    REQUEST_MS = 2000,
    /* The number of partitions is requested again after this many probes. */
    PROBES_PER_COUNT = 10,
    /* Limits on the fetched messages of all partitions together. The number matters because librdkafka needs some
     * hundred bytes even for the shortest message. */
    QUEUED_KB = 12 << 10,
    QUEUED_MESSAGES = 40000,
    /* Before version 2.2, librdkafka may not refill a full queue for a second. So its queues are this much larger,
     * which allows a backlog to be read at 190,000 Telegraf lines a second. */
    OLD_QUEUE_FACTOR = 5,
    /* A broker delays a response until it has this many bytes, because a separate fetch for each host's message would
       cost more than processing its points. */
    GATHERED_BYTES = 64 << 10,
    /* If the brokers find no message by its time, a move searches this many of the last ones itself. */
    SEARCHED_MESSAGES = 10000,
    /* Larger messages are skipped. Brokers accept 1 MB by default. */
    MESSAGE_BYTES_MAX = 64 << 20,
};

/* The search for the end of a damaged batch of messages, which librdkafka would fetch for ever. It reports only the
 * offset of the batch, so the end is found by bisection: a fetch from any offset within the batch fails in the same
 * way. */
struct search {
    /* The error of the batch, or 0 if no search is in progress. */
    rd_kafka_resp_err_t error;
    /* The offset that the error names. */
    int64_t batch;
    /* The first offset after the batch is between these two, inclusively. */
    int64_t low, high;
};

/* The librdkafka side of one partition. */
struct fetch {
    rd_kafka_queue_t *queue;
    /* The next message, already removed from `queue`, or NULL. */
    rd_kafka_message_t *head;
    /* The error since the latest message, if any. */
    rd_kafka_resp_err_t error;
    /* The brokers have reported the end of the partition, although an open transaction may have further offsets. */
    bool is_at_end;
    /* Monotonic time since which messages have been waiting behind an open transaction, or 0. */
    int64_t held_since_ns;
    /* Messages before this time are skipped until a later one is found. It is 0 from then on. */
    int64_t skips_before_ns;
    /* The brokers have been asked for the first offset at that time. */
    bool has_sought;
    /* The offset at which that skipping began if it has to be reported, and otherwise -1. */
    int64_t skipped_from;
    /* The timestamp of the message before the offset `last_end`, or 0 if it is unknown. */
    int64_t last_ms, last_end;
    /* The fetch has begun at that message, to verify that the topic was not created again since it was read. */
    bool is_verifying;
    /* While the partition is in the moving lane, the offset up to which it is read back. Otherwise 0. */
    int64_t read_back_end;
    /* In a lost partition, the messages from this offset on have been selected for reading. */
    int64_t selected_from;
    /* For how long the partition has delivered nothing, although it is not known to be at its end. */
    int64_t stalled_ns;
    struct search search;
    /* The latest successful probe. Protected by the consumer's lock. */
    struct kap_probe probe;
    /* ID of the broker that leads the partition. Only the prober uses this field and the next. */
    int32_t broker;
    /* The latest probe has failed. */
    bool is_suspect;
};

struct kap_consumer {
    struct kap_consumer_options opts;
    struct kap_kafka_client client;
    rd_kafka_topic_t *topic;
    _Atomic int reported_partitions;
    /* The partitions that this cluster reads. */
    struct kap_partition *partitions;
    /* One element for each of the `n` partitions. */
    struct fetch *fetches;
    size_t n;
    struct kap_kafka_move move;
    /* The progress of the moving lane, and whether it was fast enough at the latest poll. */
    struct kap_pace pace;
    bool keeps_pace;
    /* A start has failed because the offsets of the group were not available. */
    bool has_missed_group;
    /* The message that was returned last. It is kept so that its text stays valid. */
    rd_kafka_message_t *taken;
    /* The partition of that message if its next one has the same time, and otherwise NULL. Producers send dozens of
     * such messages in a row, which then need no comparison with all other partitions. */
    struct kap_partition *still_oldest;
    /* Monotonic times of the start and of the latest poll, and the wall clock time of that poll. */
    int64_t started_ns, polled_ns, polled_wall_ns;

    struct kap_timer prober;
    unsigned probes;
    /* Round-robin counter that selects the next suspect to probe. */
    size_t next_suspect;
    _Atomic bool has_suspects, is_closing;
    /* The brokers have refused to name the coordinator of the consumer group, and no request has reached it since. */
    _Atomic bool is_group_forbidden;
    /* Protects the following fields, and the `probe` of each fetch. */
    kap_mutex lock;
    struct kap_error probe_failure;
    struct kap_fetch_meter meter;
};

static void free_list(rd_kafka_topic_partition_list_t **list)
{
    rd_kafka_topic_partition_list_destroy(*list);
}
#define AUTO_LIST __attribute__((cleanup(free_list)))

/* Returns a new librdkafka list of the consumer's partitions, each with the given offset. */
static rd_kafka_topic_partition_list_t *list_partitions(const struct kap_consumer *c, int64_t offset)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)c->n);
    for (size_t i = 0; i < c->n; i++)
        rd_kafka_topic_partition_list_add(list, c->opts.config->topic.p, c->partitions[i].id)->offset = offset;
    return list;
}

static int compare_ids(const void *id, const void *partition)
{
    const int32_t a = *(const int32_t *)id, b = ((const struct kap_partition *)partition)->id;
    return (a > b) - (a < b);
}

/* Returns NULL if the consumer does not read the partition. */
static const struct kap_partition *find_partition(const struct kap_consumer *c, int32_t id)
{
    return bsearch(&id, c->partitions, c->n, sizeof *c->partitions, compare_ids);
}

/* Returns the index in `partitions` of an element of list_partitions(), which librdkafka may have reordered. */
static size_t find_index(const struct kap_consumer *c, const rd_kafka_topic_partition_t *listed)
{
    return (size_t)(find_partition(c, listed->partition) - c->partitions);
}

/* Returns the status of a request: `error`, or else the first error in the optional `list`. */
static enum kap_status check_list(struct kap_consumer *c, rd_kafka_resp_err_t error,
                                  const rd_kafka_topic_partition_list_t *list, struct kap_error *err)
{
    for (int i = 0; !error && list && i < list->cnt; i++)
        error = list->elems[i].err;
    /* Do not record the success in the client, which must remember why another broker fails. */
    if (!error && c->has_suspects)
        return KAP_OK;
    return kap_kafka_check_result(&c->client, error, err);
}

/* Like check_list(), for a request to the consumer group. If the user may not read the group, librdkafka lets the
 * request time out, and reports the reason only once, on the group's queue. */
static enum kap_status check_group_list(struct kap_consumer *c, rd_kafka_resp_err_t error,
                                        const rd_kafka_topic_partition_list_t *list, struct kap_error *err)
{
    rd_kafka_queue_t *queue = rd_kafka_queue_get_consumer(c->client.rk);
    for (rd_kafka_event_t *event; (event = rd_kafka_queue_poll(queue, 0)); rd_kafka_event_destroy(event))
        if (rd_kafka_event_error(event) == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED)
            c->is_group_forbidden = true;
    rd_kafka_queue_destroy(queue);
    if (error >= RD_KAFKA_RESP_ERR_NO_ERROR) /* Errors of the library itself are negative. */
        c->is_group_forbidden = false;
    return check_list(c, c->is_group_forbidden ? RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED : error, list, err);
}

/* --- Probes --- */

/* Stores the number of partitions and the leading broker of each from a metadata response. */
static void note_brokers(struct kap_consumer *c, const struct rd_kafka_metadata_topic *topic)
{
    c->reported_partitions = topic->partition_cnt;
    for (int k = 0; k < topic->partition_cnt; k++) {
        const struct kap_partition *p = find_partition(c, topic->partitions[k].id);
        if (p)
            c->fetches[p - c->partitions].broker = topic->partitions[k].leader;
    }
}

/* Requests the topic's metadata, which updates `reported_partitions` and the brokers. */
static enum kap_status refresh_metadata(struct kap_consumer *c, struct kap_error *err)
{
    const struct rd_kafka_metadata *m = NULL;
    rd_kafka_resp_err_t error = rd_kafka_metadata(c->client.rk, 0, c->topic, &m, REQUEST_MS);
    if (!error) {
        error = m->topic_cnt == 1 ? m->topics[0].err : RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
        if (!error)
            note_brokers(c, m->topics);
        rd_kafka_metadata_destroy(m);
    }
    return check_list(c, error, NULL, err);
}

/* Requests the end offsets of all partitions on the broker of `suspect`, or, if that is NULL, of all partitions that
 * are not suspects. The request succeeds or fails for all of them together. */
static void probe_ends(struct kap_consumer *c, const struct fetch *suspect)
{
    AUTO_LIST rd_kafka_topic_partition_list_t *list = list_partitions(c, RD_KAFKA_OFFSET_END);
    struct kap_error err;
    for (size_t i = c->n; i-- > 0;)
        if (suspect ? c->fetches[i].broker != suspect->broker : c->fetches[i].is_suspect)
            (void)rd_kafka_topic_partition_list_del_by_idx(list, (int)i);
    if (list->cnt == 0 || c->is_closing)
        return;
    const bool has_failed = check_list(c, rd_kafka_offsets_for_times(c->client.rk, list, REQUEST_MS), list, &err) !=
                            KAP_OK;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    kap_lock(&c->lock);
    if (has_failed) {
        c->probe_failure = err;
        c->has_suspects = true;
    }
    for (const rd_kafka_topic_partition_t *p = list->elems; p < list->elems + list->cnt; p++) {
        struct fetch *f = &c->fetches[find_index(c, p)];
        f->is_suspect = has_failed;
        if (!has_failed)
            f->probe = (struct kap_probe){ p->offset, now_ns };
    }
    kap_unlock(&c->lock);
}

/* Probes the suspects in turn, and stops at the first failure. Otherwise the timeouts of dead brokers would delay the
 * next probe of the healthy partitions, and make these seem unreachable. */
static void probe_suspects(struct kap_consumer *c)
{
    for (size_t left = c->n; left > 0; left--) {
        const struct fetch *f = &c->fetches[c->next_suspect++ % c->n];
        if (f->is_suspect)
            probe_ends(c, f);
        if (f->is_suspect)
            return;
    }
    c->has_suspects = false;
}

/* Runs one round of probes as the prober's callback, and returns the delay until the next. */
static int64_t probe_topic(void *consumer)
{
    struct kap_consumer *c = consumer;
    const int64_t next_ns = kap_clock_mono(&kap_clock_system) + PROBE_NS;
    struct kap_error err;
    probe_ends(c, NULL);
    probe_suspects(c);
    if (++c->probes % PROBES_PER_COUNT == 0 && !c->is_closing)
        (void)refresh_metadata(c, &err);
    const int64_t left_ns = next_ns - kap_clock_mono(&kap_clock_system);
    return KAP_MAX(left_ns, 0);
}

int kap_consumer_count_partitions(const struct kap_consumer *c)
{
    return c->reported_partitions;
}

/* --- Offsets --- */

static size_t count_without_offset(const struct kap_consumer *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n; i++)
        n += c->partitions[i].next < 0;
    return n;
}

/* Returns the time of the newest message that `offsets` has a note of, in milliseconds, or 0 if there is none. */
static int64_t find_newest_time(const struct kap_consumer *c, struct kap_str offsets)
{
    const int64_t now_ms = kap_clock_wall(&kap_clock_system) / KAP_MS;
    int64_t newest_ms = 0;
    for (size_t i = 0; i < c->n; i++) {
        const int64_t ms = kap_offsets_find_note(offsets, KAP_NOTE_LAST_MESSAGE_MS, c->partitions[i].id);
        newest_ms = KAP_MAX(newest_ms, ms);
    }
    return KAP_MIN(newest_ms, now_ms);
}

/* Returns the beginning of the metadata that this cell commits with its offsets. The result of find_newest_time()
 * follows it. The caller frees the text. */
static char *make_commit_prefix(const struct kap_consumer *c)
{
    return kap_asprintf("cell=%lld newest=", (long long)c->opts.config->cell);
}

/* Returns the time of the last messages that another cell has read in the partition, or 0 if no other cell has
 * committed its offset. An offset that was committed without metadata may be the cell's own if the cell has a bookmark
 * of the partition. So it may for cell 0, which is never new, after the loss of its input log. */
static int64_t find_handover_time(const struct kap_consumer *c, const rd_kafka_topic_partition_t *committed,
                                  bool has_offsets, bool has_bookmark)
{
    KAP_AUTO_FREE char *own = make_commit_prefix(c);
    KAP_AUTO_FREE char *metadata = kap_strndup(committed->metadata ? committed->metadata : "",
                                               committed->metadata_size);
    const char *last_sign = strrchr(metadata, '=');
    const int64_t now_ns = kap_clock_wall(&kap_clock_system);
    int64_t ms = 0;
    if (committed->offset <= 0 || kap_str_has_prefix(kap_str(metadata), kap_str(own)) ||
        (!last_sign && (has_bookmark || (!has_offsets && c->opts.config->cell == 0))))
        return 0;
    if (!last_sign || !kap_str_to_i64(kap_str(last_sign + 1), &ms) || ms <= 0 || ms > now_ns / KAP_MS)
        return now_ns;
    return has_offsets || now_ns - ms * KAP_MS < FIRST_BACKLOG_NS ? ms * KAP_MS : 0;
}

/* Advances each partition to the group's committed offset, if it is not in `offsets` or another cell has read it since.
 * Those that come from another cell are marked for reading back, and *handover_ns is lowered to the time at which that
 * cell has stopped. */
static enum kap_status start_at_committed(struct kap_consumer *c, struct kap_str offsets, bool has_offsets,
                                          int64_t *handover_ns, struct kap_error *err)
{
    AUTO_LIST rd_kafka_topic_partition_list_t *list = list_partitions(c, RD_KAFKA_OFFSET_INVALID);
    if (check_group_list(c, rd_kafka_committed(c->client.rk, list, REQUEST_MS), list, err) != KAP_OK) {
        c->has_missed_group = true;
        return kap_wrap(err, "the offsets of group %s", c->opts.config->group.p);
    }
    for (const rd_kafka_topic_partition_t *p = list->elems; p < list->elems + list->cnt; p++) {
        const size_t i = find_index(c, p);
        struct fetch *f = &c->fetches[i];
        const bool has_bookmark = kap_offsets_find(offsets, p->partition) >= 0;
        const bool is_known_move = f->read_back_end && p->offset <= f->read_back_end;
        const int64_t stopped_ns = find_handover_time(c, p, has_offsets, has_bookmark);
        if (p->offset <= c->partitions[i].next || is_known_move || (has_bookmark && !stopped_ns))
            continue;
        f->is_verifying = false;
        c->partitions[i].next = p->offset;
        if (stopped_ns) {
            f->read_back_end = p->offset;
            *handover_ns = KAP_MIN(*handover_ns, stopped_ns);
        }
    }
    return KAP_OK;
}

static enum kap_status start_at_ends(struct kap_consumer *c, struct kap_error *err)
{
    AUTO_LIST rd_kafka_topic_partition_list_t *list = list_partitions(c, RD_KAFKA_OFFSET_END);
    if (check_list(c, rd_kafka_offsets_for_times(c->client.rk, list, REQUEST_MS), list, err) != KAP_OK)
        return kap_wrap(err, "a first start needs the ends of all partitions");
    for (const rd_kafka_topic_partition_t *p = list->elems; p < list->elems + list->cnt; p++)
        c->partitions[find_index(c, p)].next = p->offset;
    return KAP_OK;
}

/* Sets partition `i` back to the offset that the brokers have `found` for `since_ns`. Returns false if they have found
 * none. The consumer then searches the preceding messages itself. A partition without a leader gets an error of its
 * own, which must not hold up the others. */
static bool go_back_to_time(struct kap_consumer *c, size_t i, const rd_kafka_topic_partition_t *found, int64_t since_ns)
{
    struct kap_partition *p = &c->partitions[i];
    struct fetch *f = &c->fetches[i];
    const bool is_found = !found->err && found->offset >= 0;
    p->next = is_found ? KAP_MIN(found->offset, p->next) : KAP_MAX(p->next - SEARCHED_MESSAGES, 0);
    f->skips_before_ns = is_found ? 0 : since_ns;
    f->has_sought = true;
    f->skipped_from = -1;
    f->last_ms = 0;
    f->is_verifying = false;
    return is_found;
}

/* Records that a move is in progress, which reads from the lookback before `handover_ns` on. */
static void note_move(struct kap_consumer *c, int64_t handover_ns)
{
    const int64_t since_ns = handover_ns - c->opts.find_lookback(c->opts.ctx);
    c->move = (struct kap_kafka_move){ .since_ns = KAP_MAX(since_ns, KAP_MS) };
}

/* Begins a move, by going back in each partition that is at its `read_back_end`. A cell that returns with its old data
 * goes no further than its own `offsets`, because its tasks have had the earlier points. */
static enum kap_status begin_move(struct kap_consumer *c, struct kap_str offsets, int64_t handover_ns,
                                  struct kap_error *err)
{
    note_move(c, handover_ns);
    AUTO_LIST rd_kafka_topic_partition_list_t *list = list_partitions(c, c->move.since_ns / KAP_MS);
    if (check_list(c, rd_kafka_offsets_for_times(c->client.rk, list, REQUEST_MS), NULL, err) != KAP_OK)
        return kap_wrap(err, "the recent messages of the moved partitions");
    for (const rd_kafka_topic_partition_t *found = list->elems; found < list->elems + list->cnt; found++) {
        const size_t i = find_index(c, found);
        struct kap_partition *p = &c->partitions[i];
        const int64_t own_offset = kap_offsets_find(offsets, p->id);
        if (!c->fetches[i].read_back_end || p->next != c->fetches[i].read_back_end)
            continue;
        (void)go_back_to_time(c, i, found, c->move.since_ns);
        p->next = KAP_MAX(p->next, own_offset);
    }
    return KAP_OK;
}

/* Starts at the ends of the lost partitions. Their move reaches back from the last message in `offsets`. */
static enum kap_status choose_released_offsets(struct kap_consumer *c, struct kap_str offsets, struct kap_error *err)
{
    const int64_t newest_ms = find_newest_time(c, offsets);
    if (c->n > 0)
        KAP_TRY(start_at_ends(c, err));
    for (size_t i = 0; i < c->n; i++)
        c->fetches[i].selected_from = c->partitions[i].next;
    note_move(c, newest_ms ? newest_ms * KAP_MS : kap_clock_wall(&kap_clock_system));
    return KAP_OK;
}

/* Restores the offset and the notes of partition `i` from the list that is further ahead. */
static void restore_partition(struct kap_consumer *c, size_t i, struct kap_str offsets, struct kap_str floor)
{
    struct kap_partition *p = &c->partitions[i];
    struct fetch *f = &c->fetches[i];
    const struct kap_str list = kap_offsets_find(floor, p->id) > kap_offsets_find(offsets, p->id) ? floor : offsets;
    p->next = kap_offsets_find(list, p->id);
    f->last_end = p->next - kap_offsets_find_note(list, KAP_NOTE_LAST_MESSAGE_GAP, p->id);
    f->last_ms = kap_offsets_find_note(list, KAP_NOTE_LAST_MESSAGE_MS, p->id);
    f->is_verifying = f->last_ms && f->last_end > 0;
    f->read_back_end = kap_offsets_find_note(list, KAP_NOTE_READ_BACK_END, p->id);
}

/* Sets the first offset to read in each partition, as described at kap_consumer_start(). */
static enum kap_status choose_start_offsets(struct kap_consumer *c, struct kap_str offsets, struct kap_str floor,
                                            struct kap_error *err)
{
    const bool has_offsets = offsets.n || floor.n;
    int64_t handover_ns = INT64_MAX;
    if (c->n == 0)
        return kap_fail(err, KAP_EINVAL, "the topic has %d partitions, so cell %lld gets none", c->opts.partitions,
                        (long long)c->opts.config->cell);
    c->move = kap_offsets_find_move(offsets.n ? offsets : floor);
    for (size_t i = 0; i < c->n; i++)
        restore_partition(c, i, offsets, floor);
    /* A cell that has all offsets asks the group only whether it was replaced for a while. It tries that once, as the
     * group must not keep it from reading. */
    if (offsets.n == 0 || count_without_offset(c) > 0 || (c->opts.config->cells > 1 && !c->has_missed_group))
        KAP_TRY(start_at_committed(c, offsets, has_offsets, &handover_ns, err));
    if (count_without_offset(c) == c->n && floor.n == 0)
        KAP_TRY(start_at_ends(c, err));
    for (size_t i = 0; i < c->n; i++) { /* A partition that still has no offset was added later, and begins at 0. */
        c->partitions[i].next = KAP_MAX(c->partitions[i].next, 0);
        c->fetches[i].skips_before_ns = has_offsets ? 0 : kap_clock_wall(&kap_clock_system) - FIRST_BACKLOG_NS;
        c->fetches[i].skipped_from = has_offsets ? -1 : c->partitions[i].next;
    }
    return handover_ns == INT64_MAX ? KAP_OK : begin_move(c, offsets, handover_ns, err);
}

bool kap_consumer_has_lane(const struct kap_consumer *c, enum kap_lane lane)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->partitions[i].lane == lane)
            return true;
    return false;
}

struct kap_kafka_move kap_consumer_get_move(const struct kap_consumer *c)
{
    return c->move;
}

/* Returns whether partition `i` has no further message to read back. */
static bool has_read_back(const struct kap_consumer *c, size_t i)
{
    const struct fetch *f = &c->fetches[i];
    return f->is_at_end || (f->head ? f->head->offset : c->partitions[i].next) >= f->read_back_end;
}

bool kap_consumer_has_read_back(const struct kap_consumer *c)
{
    for (size_t i = 0; i < c->n; i++)
        if (!has_read_back(c, i))
            return false;
    return true;
}

void kap_consumer_end_move(struct kap_consumer *c, int64_t now_ns)
{
    c->move.ended_ns = now_ns;
    for (struct fetch *f = c->fetches; f < c->fetches + c->n; f++)
        if (f->read_back_end)
            f->skips_before_ns = 0;
}

void kap_consumer_write_offsets(const struct kap_consumer *c, struct kap_buf *out)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct kap_partition *p = &c->partitions[i];
        kap_offsets_add(out, p->id, p->next);
        if (c->fetches[i].last_ms && c->fetches[i].last_end <= p->next) {
            kap_offsets_add_note(out, KAP_NOTE_LAST_MESSAGE_MS, p->id, c->fetches[i].last_ms);
            kap_offsets_add_note(out, KAP_NOTE_LAST_MESSAGE_GAP, p->id, p->next - c->fetches[i].last_end);
        }
        kap_offsets_add_note(out, KAP_NOTE_READ_BACK_END, p->id, c->fetches[i].read_back_end);
    }
    kap_offsets_add_note(out, KAP_NOTE_MOVE_SINCE_NS, 0, c->move.since_ns);
    kap_offsets_add_note(out, KAP_NOTE_MOVE_ENDED_NS, 0, c->move.ended_ns);
    kap_offsets_add_note(out, KAP_NOTE_MOVE_BEHIND_NS, 0, c->move.behind_ns);
}

enum kap_status kap_consumer_commit_offsets(struct kap_consumer *c, struct kap_str offsets, struct kap_error *err)
{
    AUTO_LIST rd_kafka_topic_partition_list_t *list = list_partitions(c, RD_KAFKA_OFFSET_INVALID);
    KAP_AUTO_FREE char *prefix = make_commit_prefix(c);
    KAP_AUTO_FREE char *metadata = kap_asprintf("%s%lld", prefix, (long long)find_newest_time(c, offsets));
    for (rd_kafka_topic_partition_t *p = list->elems; p < list->elems + list->cnt; p++) {
        /* A partition without an offset gets -1, which librdkafka does not commit. */
        p->offset = kap_offsets_find(offsets, p->partition);
        p->metadata_size = strlen(metadata);
        p->metadata = memcpy(rd_kafka_mem_malloc(NULL, p->metadata_size + 1), metadata, p->metadata_size + 1);
    }
    rd_kafka_queue_t *queue = rd_kafka_queue_new(c->client.rk);
    rd_kafka_resp_err_t error = rd_kafka_commit_queue(c->client.rk, list, queue, NULL, NULL);
    rd_kafka_event_t *result = error ? NULL : rd_kafka_queue_poll(queue, REQUEST_MS);
    if (!error)
        error = result ? rd_kafka_event_error(result) : RD_KAFKA_RESP_ERR__TIMED_OUT;
    const enum kap_status st = check_group_list(c, error, result ? rd_kafka_event_topic_partition_list(result) : NULL,
                                                err);
    rd_kafka_event_destroy(result);
    rd_kafka_queue_destroy(queue);
    return st;
}

/* --- Messages --- */

static int64_t find_middle(const struct search *s)
{
    return s->low + (s->high - s->low) / 2;
}

static void start_fetch(struct kap_consumer *c, size_t i)
{
    struct fetch *f = &c->fetches[i];
    f->queue = rd_kafka_queue_new(c->client.rk);
    f->error = RD_KAFKA_RESP_ERR_NO_ERROR;
    f->is_at_end = false;
    const int64_t next = f->is_verifying ? f->last_end - 1 : c->partitions[i].next;
    const int64_t offset = f->search.error ? find_middle(&f->search) : next;
    if (rd_kafka_consume_start_queue(c->topic, c->partitions[i].id, offset, f->queue) != 0)
        f->error = rd_kafka_last_error();
}

static void stop_fetch(struct kap_consumer *c, size_t i)
{
    struct fetch *f = &c->fetches[i];
    if (f->head)
        rd_kafka_message_destroy(KAP_STEAL(f->head));
    c->partitions[i].has_head = false;
    (void)rd_kafka_consume_stop(c->topic, c->partitions[i].id);
    rd_kafka_queue_destroy(KAP_STEAL(f->queue));
}

static void restart_fetch(struct kap_consumer *c, size_t i)
{
    stop_fetch(c, i);
    start_fetch(c, i);
}

enum kap_status kap_consumer_read_earlier(struct kap_consumer *c, int64_t since_ns, struct kap_error *err)
{
    assert(c->opts.released.n);
    if (c->n == 0)
        return KAP_OK;
    AUTO_LIST rd_kafka_topic_partition_list_t *list = list_partitions(c, since_ns / KAP_MS);
    KAP_TRY(check_list(c, rd_kafka_offsets_for_times(c->client.rk, list, REQUEST_MS), NULL, err));
    for (const rd_kafka_topic_partition_t *found = list->elems; found < list->elems + list->cnt; found++) {
        const size_t i = find_index(c, found);
        struct fetch *f = &c->fetches[i];
        c->partitions[i].next = f->read_back_end = f->selected_from;
        if (go_back_to_time(c, i, found, since_ns))
            f->selected_from = c->partitions[i].next;
        restart_fetch(c, i);
    }
    return KAP_OK;
}

/* Makes partition `i` continue at its beginning, except for messages that are older than the last one that was read.
 * The caller then restarts the fetch. */
static void rewind_partition(struct kap_consumer *c, size_t i)
{
    struct fetch *f = &c->fetches[i];
    const bool is_last_usable = f->last_ms && f->last_ms <= c->polled_wall_ns / KAP_MS;
    const int64_t last_ns = is_last_usable ? f->last_ms * KAP_MS : c->partitions[i].head_ns;
    f->skips_before_ns = last_ns ? last_ns : c->polled_wall_ns - FIRST_BACKLOG_NS;
    f->has_sought = false;
    f->last_ms = 0;
    c->partitions[i].next = 0;
}

/* Restarts a fetch that has stopped because its offset is out of range. If the valid range cannot be determined, the
 * new fetch stops in the same way, and this is tried again.
 *
 * A partition that has become shorter was either truncated, or belongs to a topic that was created again. If it begins
 * at 0 it may be new, so it is read from there. */
static void jump_into_range(struct kap_consumer *c, size_t i)
{
    struct kap_partition *p = &c->partitions[i];
    struct fetch *f = &c->fetches[i];
    int64_t low, high;
    if (!rd_kafka_query_watermark_offsets(c->client.rk, c->opts.config->topic.p, p->id, &low, &high, REQUEST_MS) &&
        (p->next < low || p->next > high)) {
        const int64_t to = p->next < low || low == 0 ? low : high;
        /* Messages that another cell has read are not lost, and end_skipping() reports old ones. */
        const int64_t from = KAP_MAX(p->next, f->read_back_end);
        if (f->read_back_end ? to > from : !f->skips_before_ns)
            c->opts.on_jump(c->opts.ctx, to > from ? KAP_JUMP_EXPIRED : KAP_JUMP_SHORTER, p->id, from, to);
        if (to == 0)
            rewind_partition(c, i);
        f->skipped_from = KAP_MIN(f->skipped_from, to);
        p->next = to;
        p->awaited.end = KAP_MIN(p->awaited.end, high);
    }
    restart_fetch(c, i);
}

/* Asks the brokers where the old messages end that partition `i` skips, which is faster than reading them. Returns
 * whether that has advanced the next offset. */
static bool seek_past_old_messages(struct kap_consumer *c, size_t i)
{
    struct kap_partition *p = &c->partitions[i];
    const char *topic = c->opts.config->topic.p;
    AUTO_LIST rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    int64_t low, high;
    rd_kafka_topic_partition_list_add(list, topic, p->id)->offset = c->fetches[i].skips_before_ns / KAP_MS;
    c->fetches[i].has_sought = true;
    if (rd_kafka_get_watermark_offsets(c->client.rk, topic, p->id, &low, &high) ||
        rd_kafka_offsets_for_times(c->client.rk, list, REQUEST_MS) || list->elems[0].err)
        return false;
    const int64_t to = list->elems[0].offset < 0 ? high : list->elems[0].offset; /* It is negative if all are old. */
    if (to <= p->next)
        return false;
    p->next = to;
    return true;
}

static bool is_damaged(const rd_kafka_message_t *m)
{
    return m->err == RD_KAFKA_RESP_ERR__BAD_COMPRESSION || m->err == RD_KAFKA_RESP_ERR__BAD_MSG;
}

/* Begins or continues the search for the end of a damaged batch with the first result of a fetch. The caller then
 * restarts the fetch. */
static void advance_search(struct kap_consumer *c, size_t i, const rd_kafka_message_t *m)
{
    struct kap_partition *p = &c->partitions[i];
    struct search *s = &c->fetches[i].search;
    int64_t first;
    if (!s->error) {
        *s = (struct search){ .error = m->err, .batch = m->offset, .low = p->next + 1 };
        (void)rd_kafka_get_watermark_offsets(c->client.rk, c->opts.config->topic.p, p->id, &first, &s->high);
    } else if (is_damaged(m) && m->offset == s->batch) {
        s->low = find_middle(s) + 1;
    } else {
        s->high = find_middle(s);
    }
    if (s->low < s->high)
        return;
    c->opts.on_skip(c->opts.ctx, p->id, p->next, s->low - p->next, rd_kafka_err2str(s->error));
    p->next = s->low;
    s->error = RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* Returns the timestamp of a message, or the time of the latest poll if it has no valid one. */
static int64_t get_message_time(const struct kap_consumer *c, const rd_kafka_message_t *m)
{
    const int64_t ms = rd_kafka_message_timestamp(m, NULL);
    return ms > 0 && ms < INT64_MAX / KAP_MS ? ms * KAP_MS : c->polled_wall_ns;
}

/* What to do with a message or an error from the queue of a partition. */
enum action { KEEP, DISCARD, RESTART };

/* Compares the first result of a fetch with the message that was read last. If that has expired or was compacted,
 * nothing can be verified. */
static enum action verify_last_message(struct kap_consumer *c, size_t i, const rd_kafka_message_t *m)
{
    const struct kap_partition *p = &c->partitions[i];
    struct fetch *f = &c->fetches[i];
    f->is_verifying = false;
    if (m->err || m->offset != f->last_end - 1)
        return RESTART;
    if (rd_kafka_message_timestamp(m, NULL) == f->last_ms)
        return f->last_end == p->next ? DISCARD : RESTART;
    c->opts.on_jump(c->opts.ctx, KAP_JUMP_REPLACED, p->id, p->next, 0);
    rewind_partition(c, i);
    return RESTART;
}

/* Stops skipping old messages in partition `i`, and reports those that nobody has read. */
static void end_skipping(struct kap_consumer *c, size_t i)
{
    const struct kap_partition *p = &c->partitions[i];
    struct fetch *f = &c->fetches[i];
    if (f->skipped_from >= 0 && p->next > f->skipped_from)
        c->opts.on_jump(c->opts.ctx, KAP_JUMP_TOO_OLD, p->id, f->skipped_from, p->next);
    f->skipped_from = -1;
    f->skips_before_ns = 0;
}

bool kap_consumer_is_skipping(const struct kap_consumer *c)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->fetches[i].skips_before_ns)
            return true;
    return false;
}

/* Updates partition `i` with a message or an error from its queue. */
static enum action examine_message(struct kap_consumer *c, size_t i, const rd_kafka_message_t *m)
{
    struct kap_partition *p = &c->partitions[i];
    struct fetch *f = &c->fetches[i];
    if (!m->err || is_damaged(m))
        f->stalled_ns = 0;
    if (f->is_verifying)
        return verify_last_message(c, i, m);
    if (f->search.error || is_damaged(m)) {
        advance_search(c, i, m);
        return RESTART;
    }
    f->held_since_ns = 0;
    f->is_at_end = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
    f->error = f->is_at_end ? RD_KAFKA_RESP_ERR_NO_ERROR : m->err;
    if (f->is_at_end) {
        end_skipping(c, i);
        p->next = KAP_MAX(p->next, m->offset); /* Skip the markers of transactions, which occupy offsets too. */
    }
    if (m->err)
        return DISCARD;
    if (f->read_back_end && m->offset >= f->read_back_end) /* No cell has read this message yet. */
        end_skipping(c, i);
    if (f->skips_before_ns && get_message_time(c, m) < f->skips_before_ns) {
        p->next = m->offset + 1;
        return !f->has_sought && seek_past_old_messages(c, i) ? RESTART : DISCARD;
    }
    end_skipping(c, i);
    if (m->len <= MESSAGE_BYTES_MAX)
        return KEEP;
    c->opts.on_skip(c->opts.ctx, p->id, m->offset, 1, "a message may have 64 MiB at most");
    p->next = m->offset + 1;
    return DISCARD;
}

/* Moves the next message of partition `i` from its queue to `head`. If there is none, updates the partition's
 * `fetched_end`. */
static void load_head(struct kap_consumer *c, size_t i)
{
    struct kap_partition *p = &c->partitions[i];
    struct fetch *f = &c->fetches[i];
    for (rd_kafka_message_t *m; (m = rd_kafka_consume_queue(f->queue, 0));) {
        const enum action action = examine_message(c, i, m);
        if (action == KEEP) {
            f->head = m;
            kap_partition_set_head(p, get_message_time(c, m), c->polled_wall_ns);
            return;
        }
        rd_kafka_message_destroy(m);
        if (action == RESTART)
            restart_fetch(c, i);
    }
    int64_t low, high;
    if (rd_kafka_get_watermark_offsets(c->client.rk, c->opts.config->topic.p, p->id, &low, &high))
        high = p->next;
    p->fetched_end = f->is_at_end ? p->next : high;
    if (!f->is_at_end || high <= p->next)
        f->held_since_ns = 0;
    else if (!f->held_since_ns)
        f->held_since_ns = c->polled_ns;
    p->is_stuck = f->error || f->held_since_ns;
}

static void release_message(struct kap_consumer *c)
{
    if (c->taken)
        rd_kafka_message_destroy(KAP_STEAL(c->taken));
}

static void update_lane(struct kap_consumer *c, size_t i)
{
    struct kap_partition *p = &c->partitions[i];
    p->lane = c->fetches[i].read_back_end ? KAP_LANE_MOVING : KAP_LANE_STAYING;
    p->is_paused = p->lane == KAP_LANE_MOVING && kap_kafka_move_is_in_progress(c->move) && has_read_back(c, i);
}

static bool is_stalled(const struct fetch *f)
{
    return f->stalled_ns >= KAP_PARTITION_STALL_NS;
}

bool kap_consumer_is_stalled(const struct kap_consumer *c)
{
    for (size_t i = 0; i < c->n; i++)
        if (is_stalled(&c->fetches[i]))
            return true;
    return false;
}

/* Adds the time since the previous poll to the partitions that deliver nothing. A long pause of this process is not
 * their fault, and counts as a short one. Returns whether any partition works. */
static bool measure_stalls(struct kap_consumer *c, int64_t now_ns)
{
    const int64_t passed_ns = KAP_MIN(now_ns - c->polled_ns, PROBE_NS);
    bool does_any_work = false;
    for (size_t i = 0; i < c->n; i++) {
        const struct kap_partition *p = &c->partitions[i];
        const bool is_reachable = kap_partition_is_reachable(p, now_ns);
        const bool works = p->has_head || (is_reachable && p->next == p->latest.end);
        c->fetches[i].stalled_ns = works ? 0 : c->fetches[i].stalled_ns + passed_ns;
        does_any_work |= works && is_reachable;
    }
    return does_any_work;
}

/* Lets the stalled partitions of a move continue where their old cell has stopped, since the new messages of the other
 * moving partitions wait for the end of the move. */
static void abandon_stalled_read_backs(struct kap_consumer *c)
{
    for (size_t i = 0; i < c->n; i++) {
        struct fetch *f = &c->fetches[i];
        if (!is_stalled(f) || has_read_back(c, i))
            continue;
        kap_log(KAP_LOG_WARN, "kafka", "cannot read back in a partition, so its hosts begin without their past",
                kap_kv_n("topic", c->opts.config->topic), kap_kv_i("partition", c->partitions[i].id));
        c->partitions[i].next = f->read_back_end;
        f->skips_before_ns = 0;
        f->search.error = RD_KAFKA_RESP_ERR_NO_ERROR;
        restart_fetch(c, i);
        update_lane(c, i);
    }
}

/* Ends the moving lane once it has caught up after a move. */
static void merge_lanes(struct kap_consumer *c, int64_t now_ns)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->fetches[i].read_back_end && !kap_partition_is_current(&c->partitions[i], now_ns) &&
            !is_stalled(&c->fetches[i]))
            return;
    for (size_t i = 0; i < c->n; i++) {
        c->fetches[i].read_back_end = 0;
        update_lane(c, i);
    }
}

void kap_consumer_poll_partitions(struct kap_consumer *c)
{
    c->polled_wall_ns = kap_clock_wall(&kap_clock_system);
    c->still_oldest = NULL;
    for (size_t i = 0; i < c->n; i++) {
        if (!c->fetches[i].head)
            load_head(c, i);
        if (c->fetches[i].error == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET)
            jump_into_range(c, i);
        update_lane(c, i);
    }
    kap_lock(&c->lock);
    for (size_t i = 0; i < c->n; i++)
        kap_partition_note_probe(&c->partitions[i], c->fetches[i].probe);
    kap_unlock(&c->lock);
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const bool does_any_work = measure_stalls(c, now_ns);
    if (kap_consumer_has_lane(c, KAP_LANE_MOVING)) /* Whole seconds keep idle polls from changing the bookmark. */
        c->move.behind_ns = c->polled_wall_ns / KAP_S * KAP_S;
    if (!kap_kafka_move_is_in_progress(c->move))
        merge_lanes(c, now_ns);
    else if (does_any_work && c->opts.released.n == 0)
        abandon_stalled_read_backs(c);
    c->keeps_pace = kap_partitions_keep_pace(c->partitions, c->n, &c->pace, c->polled_wall_ns, now_ns);
    c->polled_ns = now_ns;
}

bool kap_consumer_take_message(struct kap_consumer *c, enum kap_lane lane, struct kap_kafka_message *ret)
{
    struct kap_partition *p = KAP_STEAL(c->still_oldest);
    if (!p || p->lane != lane)
        p = kap_partitions_choose_next(c->partitions, c->n, lane, c->polled_ns);
    release_message(c);
    if (!p)
        return false;
    const size_t i = (size_t)(p - c->partitions);
    const rd_kafka_message_t *m = c->taken = KAP_STEAL(c->fetches[i].head);
    *ret = (struct kap_kafka_message){ p->id, m->offset, get_message_time(c, m),
                                       kap_strn(m->len ? m->payload : "", m->len) };
    const int64_t ms = rd_kafka_message_timestamp(m, NULL);
    c->fetches[i].last_ms = KAP_MAX(ms, 0);
    p->next = c->fetches[i].last_end = m->offset + 1;
    const int64_t taken_ns = p->head_ns;
    p->has_head = false;
    load_head(c, i);
    update_lane(c, i);
    if (p->has_head && !p->is_paused && p->head_ns <= taken_ns)
        c->still_oldest = p;
    return true;
}

/* --- Lag --- */

/* Fails with the reason if partition `i` is unreachable, or if an error keeps it from reading further messages. */
static enum kap_status check_partition(struct kap_consumer *c, size_t i, struct kap_error *err)
{
    const struct kap_partition *p = &c->partitions[i];
    if (c->fetches[i].error && p->next != p->latest.end)
        return kap_fail(err, KAP_EIO, "partition %d fails at offset %lld: %s", p->id, (long long)p->next,
                        rd_kafka_err2str(c->fetches[i].error));
    if (kap_partition_is_reachable(p, c->polled_ns))
        return KAP_OK;
    kap_lock(&c->lock);
    const enum kap_status st = kap_fail(err, KAP_EIO, "partition %d is unreachable: %s", p->id,
                                        !c->has_suspects ? "its broker is slow" : c->probe_failure.msg);
    kap_unlock(&c->lock);
    return st;
}

enum kap_status kap_consumer_check_lag(struct kap_consumer *c, struct kap_kafka_lag *ret, struct kap_error *err)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    const struct kap_partition *slowest = c->partitions;
    bool is_in_time = c->keeps_pace;
    *ret = (struct kap_kafka_lag){ 0 };
    for (const struct kap_partition *p = c->partitions; p < c->partitions + c->n; p++) {
        is_in_time &= p->lane == KAP_LANE_MOVING || kap_partition_is_current(p, now_ns);
        ret->messages += KAP_MAX(p->latest.end - p->next, 0);
        if (p->complete_ns < slowest->complete_ns)
            slowest = p;
    }
    ret->ns = now_ns - KAP_MAX(slowest->complete_ns, c->started_ns);
    for (size_t i = 0; i < c->n; i++)
        KAP_TRY(check_partition(c, i, err));
    for (size_t i = 0; i < c->n; i++)
        if (c->fetches[i].held_since_ns && c->polled_ns - c->fetches[i].held_since_ns > KAP_PARTITION_WAIT_NS)
            return kap_fail(err, KAP_ELIMIT,
                            "the messages of partition %d wait for a producer to end its transaction at offset %lld",
                            c->partitions[i].id, (long long)c->partitions[i].next);
    ret->shows_silence = is_in_time;
    if (kap_kafka_move_is_in_progress(c->move))
        return kap_fail(err, KAP_ELIMIT, "it is reading back in partitions that have moved between cells");
    if (kap_partition_is_current(slowest, now_ns))
        return KAP_OK;
    return kap_fail(err, KAP_ELIMIT, "%lld messages wait, those of partition %d for %lld s", (long long)ret->messages,
                    slowest->id, (long long)(ret->ns / KAP_S));
}

/* --- The fetch size --- */

/* Returns the number after the first occurrence of `key`, or 0. */
static int64_t find_number(const char *json, const char *key)
{
    const char *found = strstr(json, key);
    return found ? strtoll(found + strlen(key), NULL, 10) : 0;
}

/* The statistics callback of librdkafka. Its JSON has a kilobyte for each partition, and is not parsed because only the
 * totals at its end are needed. */
static int on_statistics(rd_kafka_t *rk, char *json, size_t bytes, void *client)
{
    struct kap_consumer *c = (void *)((char *)client - offsetof(struct kap_consumer, client));
    const char *end = strstr(json, "\"rx_bytes\":");
    if (!end)
        return 0;
    const struct kap_fetch_totals totals = { find_number(end, "\"rx_bytes\":"), find_number(end, "\"rxmsgs\":"),
                                             find_number(end, "\"rxmsg_bytes\":") };
    kap_lock(&c->lock);
    kap_fetch_meter_update(&c->meter, totals);
    kap_unlock(&c->lock);
    return 0;
}

int64_t kap_consumer_choose_fetch_size(struct kap_consumer *c)
{
    kap_lock(&c->lock);
    const int64_t bytes = c->meter.best_bytes;
    kap_unlock(&c->lock);
    return bytes;
}

/* --- Setup and shutdown --- */

static enum kap_status open_client(struct kap_consumer *c, struct kap_error *err)
{
    /* Each partition gets an equal share of the limits, so that one response serves them all. */
    const size_t shares = KAP_MAX(c->n, (size_t)1), share_bytes = (size_t)c->opts.fetch_bytes / shares + 1;
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    const bool refills_soon = rd_kafka_conf_set(conf, "fetch.queue.backoff.ms", "20", NULL, 0) == RD_KAFKA_CONF_OK;
    const size_t factor = refills_soon ? 1 : OLD_QUEUE_FACTOR;
    KAP_AUTO_FREE char *queued_kb = kap_asprintf("%zu", factor * QUEUED_KB / shares + 1);
    KAP_AUTO_FREE char *queued_messages = kap_asprintf("%zu", factor * QUEUED_MESSAGES / shares + 1);
    KAP_AUTO_FREE char *fetch_bytes = kap_asprintf("%lld", (long long)c->opts.fetch_bytes);
    KAP_AUTO_FREE char *partition_bytes = kap_asprintf("%zu", share_bytes);
    /* A single partition with a backlog must be able to end the broker's delay. */
    KAP_AUTO_FREE char *gathered_bytes = kap_asprintf("%zu", KAP_MIN(share_bytes / 2 + 1, (size_t)GATHERED_BYTES));
    const char *const options[][2] = {
        { "group.id", c->opts.config->group.p },
        { "enable.auto.commit", "false" },
        { "enable.auto.offset.store", "false" },
        { "topic.auto.commit.enable", "false" },
        { "auto.offset.reset", "error" },
        { "enable.partition.eof", "true" },
        /* These three limits apply to each partition. */
        { "queued.max.messages.kbytes", queued_kb },
        { "queued.min.messages", queued_messages },
        { "max.partition.fetch.bytes", partition_bytes },
        { "fetch.max.bytes", fetch_bytes },
        /* librdkafka triples its buffer until a zstd batch fits, and gives up when that would exceed this size. */
        { "receive.message.max.bytes", "268435456" },
        { "fetch.min.bytes", gathered_bytes },
        { "fetch.wait.max.ms", "250" },
        { "reconnect.backoff.max.ms",
          "1000" }, /* Brokers that come back together must all be read within KAP_PARTITION_WAIT_NS. */
        { "socket.timeout.ms", "10000" },
        { "statistics.interval.ms", "2000" },
    };
    rd_kafka_conf_set_stats_cb(conf, on_statistics);
    for (size_t i = 0; i < KAP_COUNT(options); i++) {
        if (kap_kafka_set_option(conf, options[i][0], options[i][1], err) != KAP_OK) {
            rd_kafka_conf_destroy(conf);
            return KAP_EINVAL;
        }
    }
    KAP_TRY(kap_kafka_open_client(c->opts.section, RD_KAFKA_CONSUMER, conf, &c->client, err));
    c->topic = rd_kafka_topic_new(c->client.rk, c->opts.config->topic.p, NULL);
    return c->topic ? KAP_OK : kap_fail(err, KAP_EINVAL, "kafka: %s", rd_kafka_err2str(rd_kafka_last_error()));
}

enum kap_status kap_consumer_new(const struct kap_consumer_options *opts, struct kap_consumer **ret,
                                 struct kap_error *err)
{
    struct kap_consumer *c = KAP_NEW(struct kap_consumer);
    const size_t most = (size_t)opts->partitions + 1;
    c->opts = *opts;
    c->meter.present_bytes = c->meter.best_bytes = opts->fetch_bytes;
    c->reported_partitions = opts->partitions;
    c->partitions = KAP_ARRAY(struct kap_partition, most);
    c->fetches = KAP_ARRAY(struct fetch, most);
    for (int32_t id = 0; id < opts->partitions; id++) {
        const bool is_own = id % opts->config->cells == opts->config->cell;
        if (opts->released.n ? !is_own && kap_offsets_find(opts->released, id) >= 0 : is_own)
            c->partitions[c->n++].id = id;
    }
    kap_mutex_init(&c->lock, "kafka/consumer");
    const enum kap_status st = open_client(c, err);
    if (st == KAP_OK)
        *ret = c;
    else
        kap_consumer_free(c);
    return st;
}

enum kap_status kap_consumer_start(struct kap_consumer *c, struct kap_str offsets, struct kap_str floor,
                                   struct kap_error *err)
{
    KAP_TRY(refresh_metadata(c, err));
    if (c->reported_partitions != c->opts.partitions)
        return kap_fail(err, KAP_ESTATE, "the partitions are being assigned");
    KAP_TRY(c->opts.released.n ? choose_released_offsets(c, offsets, err)
                               : choose_start_offsets(c, offsets, floor, err));
    for (size_t i = 0; i < c->n; i++)
        start_fetch(c, i);
    c->started_ns = kap_clock_mono(&kap_clock_system);
    kap_timer_start(&c->prober, "kafka probe", probe_topic, c, 0);
    return KAP_OK;
}

static void *destroy_consumer(void *consumer)
{
    struct kap_consumer *c = consumer;
    release_message(c);
    for (size_t i = 0; i < c->n && c->fetches[i].queue; i++)
        stop_fetch(c, i);
    if (c->topic)
        rd_kafka_topic_destroy(c->topic);
    if (c->client.rk)
        kap_kafka_close_client(&c->client);
    kap_mutex_destroy(&c->lock);
    kap_free(c->fetches);
    kap_free(c->partitions);
    kap_free(c);
    return NULL;
}

/* Closing runs on a separate thread, because librdkafka waits for the results of commits and for DNS lookups, and these
 * must not delay the shutdown of the server. */
void kap_consumer_free(struct kap_consumer *c)
{
    pthread_t thread;
    if (!c)
        return;
    c->is_closing = true;
    kap_timer_stop(&c->prober);
    const int64_t until_ns = kap_clock_wall(&kap_clock_system) + CLOSE_NS;
    const struct timespec until = { until_ns / KAP_S, until_ns % KAP_S };
    if (kap_thread_start(&thread, "kafka close", destroy_consumer, c) != 0)
        (void)destroy_consumer(c);
    else if (pthread_timedjoin_np(thread, NULL, &until) != 0)
        pthread_detach(thread);
}
