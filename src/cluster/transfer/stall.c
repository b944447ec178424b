#include "cluster/transfer/stall.h"

#include "base/clock.h"
#include "base/mem.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

enum { EVERY_MS = 500 };
#define STOOD_NS INT64_C(2000000000)

struct kap_stall {
    uv_timer_t timer;
    void (*stood)(void *ctx);
    void *ctx;
    /* the loop thread's processor times, as the system reports them; -1: not started, or there are none */
    _Atomic int times;
    _Atomic int64_t at_ns, waited_ns;
};

/* How long the loop's thread has waited for a processor since it began. */
static int64_t waited(const struct kap_stall *p)
{
    char text[96];
    const int fd = atomic_load(&p->times);
    const ssize_t n = fd < 0 ? 0 : pread(fd, text, sizeof text - 1, 0);
    if (n <= 0)
        return 0;
    text[n] = '\0';
    char *second;
    (void)strtoll(text, &second, 10);
    return strtoll(second, NULL, 10);
}

bool kap_stall_now(const struct kap_stall *p)
{
    const int64_t at_ns = atomic_load(&p->at_ns);
    const int64_t late_ns = at_ns ? kap_clock_mono(&kap_clock_system) - at_ns : 0;
    return late_ns > STOOD_NS && late_ns - (waited(p) - atomic_load(&p->waited_ns)) > STOOD_NS;
}

static void on_timer(uv_timer_t *timer)
{
    struct kap_stall *p = timer->data;
    const bool stood = kap_stall_now(p);
    if (atomic_load(&p->times) < 0)
        atomic_store(&p->times, open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC));
    atomic_store(&p->waited_ns, waited(p));
    atomic_store(&p->at_ns, kap_clock_mono(&kap_clock_system));
    if (stood)
        p->stood(p->ctx);
}

struct kap_stall *kap_stall_new(struct kap_loop *loop, void (*stood)(void *ctx), void *ctx)
{
    struct kap_stall *p = KAP_NEW(struct kap_stall);
    p->stood = stood;
    p->ctx = ctx;
    atomic_store(&p->times, -1);
    uv_timer_init(kap_loop_uv(loop), &p->timer);
    p->timer.data = p;
    return p;
}

void kap_stall_start(struct kap_stall *p)
{
    if (!uv_is_active((uv_handle_t *)&p->timer))
        uv_timer_start(&p->timer, on_timer, 0, EVERY_MS);
}

void kap_stall_close(struct kap_stall *p)
{
    uv_close((uv_handle_t *)&p->timer, NULL);
}

void kap_stall_free(struct kap_stall *p)
{
    if (!p)
        return;
    if (atomic_load(&p->times) >= 0)
        close(atomic_load(&p->times));
    kap_free(p);
}
