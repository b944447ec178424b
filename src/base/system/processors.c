/* Implements base/system/processors.h, which counts the processors that this process can use, from its CPU affinity and
 * its control group. */
#include "base/system/processors.h"

#include "base/memory/mem.h"
#include "base/system/cgroup.h"

#include <sched.h>
#include <unistd.h>

/* The most processors that Linux supports. sched_getaffinity() fails if the set is too small for the kernel. */
enum { KERNEL_PROCESSORS_MAX = 8192 };

unsigned kap_count_processors(void)
{
    cpu_set_t set[KERNEL_PROCESSORS_MAX / CPU_SETSIZE];
    const long allowed = sched_getaffinity(0, sizeof set, set) == 0 ? CPU_COUNT_S(sizeof set, set)
                                                                    : sysconf(_SC_NPROCESSORS_ONLN);
    const unsigned quota = kap_read_processor_quota("/proc/self");
    return allowed < 1 ? 1 : KAP_MIN((unsigned)allowed, quota);
}
