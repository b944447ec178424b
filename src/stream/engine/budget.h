/* The rule for a shortage of memory. The engine applies it to the groups of tasks (budget.c), and the API to alerts
 * that never expire. */
#ifndef KAP_STREAM_ENGINE_BUDGET_H
#define KAP_STREAM_ENGINE_BUDGET_H

struct kap_engine;

/* How scarce memory is. When it is short, a member publishes that a growing task is full. When it is exhausted, the
 * member refuses new groups at once. */
enum kap_memory_pressure { KAP_MEMORY_AMPLE, KAP_MEMORY_SHORT, KAP_MEMORY_EXHAUSTED };

/* Measures the resident size of the process, raises or ends the problem that memory is low, and returns the pressure.
 * Any thread may call it. */
enum kap_memory_pressure kap_budget_measure_process(struct kap_engine *e);

#endif
