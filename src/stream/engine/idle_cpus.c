#include "stream/engine/idle_cpus.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOOK_EVERY_NS INT64_C(50000000)

/* Of all processors together, since the machine started. -1: not known. */
static int64_t read_idle_ns(void)
{
    char text[64] = { 0 };
    const int fd = open("/proc/uptime", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    const ssize_t n = read(fd, text, sizeof text - 1);
    close(fd);
    const char *idle = n > 0 ? strchr(text, ' ') : NULL; /* behind how long it is up; both in seconds */
    return idle ? (int64_t)(strtod(idle, NULL) * 1e9) : -1;
}

bool kap_idle_cpus_look(struct kap_idle_cpus *s, int64_t passed_ns, int64_t idle_ns)
{
    const int64_t helped_ns = atomic_load(&s->helped_ns);
    const int64_t spare_ns = idle_ns - atomic_exchange(&s->idle_ns, idle_ns) + helped_ns -
                             atomic_exchange(&s->helped_then_ns, helped_ns);
    const bool some = idle_ns < 0 || spare_ns > passed_ns / 2;
    atomic_store(&s->some, some);
    return some;
}

bool kap_idle_cpus_some(struct kap_idle_cpus *s, int64_t now_ns)
{
    int64_t looked_ns = atomic_load_explicit(&s->looked_ns, memory_order_relaxed);
    if (now_ns - looked_ns < LOOK_EVERY_NS || !atomic_compare_exchange_strong(&s->looked_ns, &looked_ns, now_ns))
        return atomic_load_explicit(&s->some, memory_order_relaxed);
    return kap_idle_cpus_look(s, now_ns - looked_ns, read_idle_ns());
}

void kap_idle_cpus_helped(struct kap_idle_cpus *s, int64_t ns)
{
    atomic_fetch_add_explicit(&s->helped_ns, ns, memory_order_relaxed);
}
