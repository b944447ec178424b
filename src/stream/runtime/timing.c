/* Implements timing.h, which estimates the processor time of each node from a sample of the messages. Calls of nodes
 * are measured with the monotonic clock. The results are then scaled to the time that the thread really ran, and to the
 * messages that were not timed. */
#include "stream/runtime/timing.h"

#include "base/memory/mem.h"

#include <stdatomic.h>
#include <time.h>

enum { AVERAGE_SHIFT = 5 }; /* A new sample has the weight 1 / 2^AVERAGE_SHIFT in a node's moving average. */

static int64_t read_clock_ns(clockid_t clock)
{
    struct timespec ts;
    clock_gettime(clock, &ts);
    return ts.tv_sec * INT64_C(1000000000) + ts.tv_nsec;
}

struct kap_timed kap_timed_begin(struct kap_instance *s)
{
    const struct kap_timed t = { read_clock_ns(CLOCK_MONOTONIC), s->child_ns };
    s->child_ns = 0;
    return t;
}

void kap_timed_end(struct kap_node *n, struct kap_timed t, uint32_t messages)
{
    struct kap_instance *s = n->instance;
    const int64_t all_ns = read_clock_ns(CLOCK_MONOTONIC) - t.start_ns;
    n->timed_ns += KAP_MAX(all_ns - s->child_ns, 0);
    n->timed_calls += messages;
    s->child_ns = t.outer_child_ns + all_ns;
}

/* Adds the node's measured time to its statistics, and resets the measurement. `share` is the fraction of the elapsed
 * time in which the thread was running. `weight` is the number of messages that have entered for each one that was
 * timed. */
static void add_node_time(struct kap_node *n, double share, double weight)
{
    const int64_t own_ns = (int64_t)((double)n->timed_ns * share), call_ns = own_ns / n->timed_calls;
    const int64_t avg_ns = kap_counter_get(&n->avg_exec_ns);
    const int64_t next_ns = avg_ns ? avg_ns + ((call_ns - avg_ns) >> AVERAGE_SHIFT) : call_ns;
    atomic_store_explicit(&n->avg_exec_ns, next_ns, memory_order_relaxed);
    kap_counter_add(&n->cpu_ns, (int64_t)((double)own_ns * weight));
    n->timed_ns = n->timed_calls = 0;
}

/* Reading a thread's processor time is a system call, which is too slow to do for each node. So it is read only around
 * the whole message, and shows how much of the elapsed time the thread was running. */
void kap_timing_finish_sample(struct kap_instance *s, uint32_t messages)
{
    const int64_t passed_ns = read_clock_ns(CLOCK_MONOTONIC) - s->timing_began_ns;
    const int64_t cpu_ns = read_clock_ns(CLOCK_THREAD_CPUTIME_ID) - s->timing_began_cpu_ns;
    const double share = cpu_ns < passed_ns ? (double)cpu_ns / (double)passed_ns : 1;
    const double weight = (double)(s->message_count - s->last_timed) / messages;
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].timed_calls)
            add_node_time(&s->nodes[i], share, weight);
    s->last_timed = s->message_count;
    s->next_timed = s->message_count + KAP_MIN(s->message_count, messages == 1 ? 256u : 16384u) - 1;
}

void kap_timing_start_sample(struct kap_instance *s)
{
    s->timing_began_cpu_ns = read_clock_ns(CLOCK_THREAD_CPUTIME_ID);
    s->timing_began_ns = read_clock_ns(CLOCK_MONOTONIC);
}
