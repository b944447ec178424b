/* Implements base/system/memory_size.h, which reports the memory limit and the memory use of this process, as the Linux
 * kernel sees them. */
#include "base/system/memory_size.h"

#include "base/memory/mem.h"
#include "base/system/cgroup.h"

#include <fcntl.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

size_t kap_read_memory_limit(void)
{
    const long pages = sysconf(_SC_PHYS_PAGES);
    uint64_t least = kap_read_memory_quota("/proc/self");
    struct rlimit resident;
    if (pages > 0)
        least = KAP_MIN(least, (uint64_t)pages * (uint64_t)getpagesize());
    if (getrlimit(RLIMIT_RSS, &resident) == 0 && resident.rlim_cur > 0)
        least = KAP_MIN(least, resident.rlim_cur);
    return (size_t)KAP_MIN(least, SIZE_MAX);
}

/* /proc/self/statm begins with two numbers of pages: all pages, and resident pages. */
size_t kap_read_resident_bytes(void)
{
    char text[128] = "";
    const int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    (void)!read(fd, text, sizeof text - 1);
    close(fd);
    const char *resident = strchr(text, ' ');
    return resident ? strtoul(resident, NULL, 10) * (size_t)getpagesize() : 0;
}
