/* Workers that help another worker with the lanes of a task (stream/runtime/lanes.h). Threads: the task's worker. */
#ifndef KAP_STREAM_ENGINE_LANE_WORKERS_H
#define KAP_STREAM_ENGINE_LANE_WORKERS_H

#include "stream/runtime/lanes.h"

/* For kap_lanes_run(): works off all lanes, with the workers that have nothing to do. ctx: the task's struct kap_worker. */
void kap_crew_run(struct kap_lanes *ls, void *ctx);

#endif
