/* Implements arrival.h with the timestamps that the kernel gives to received packets. */
#include "inputs/listeners/arrival.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/pauses.h"

#include <sys/socket.h>

void kap_arrival_enable(int fd)
{
    (void)setsockopt(fd, SOL_SOCKET, SO_TIMESTAMPNS, &(int){ 1 }, sizeof(int));
}

ssize_t kap_arrival_receive(int fd, void *out, size_t size, int64_t *ret_arrival_ns)
{
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct timespec))];
    struct iovec data = { out, size };
    struct msghdr m = { .msg_iov = &data, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control };
    const ssize_t n = recvmsg(fd, &m, MSG_DONTWAIT);
    const struct cmsghdr *c = n < 0 ? NULL : CMSG_FIRSTHDR(&m);
    *ret_arrival_ns = kap_clock_mono(&kap_clock_system);
    if (c && c->cmsg_type == SCM_TIMESTAMPNS) {
        struct timespec stamp;
        memcpy(&stamp, CMSG_DATA(c), sizeof stamp);
        *ret_arrival_ns -= KAP_MAX(kap_clock_wall(&kap_clock_system) - (stamp.tv_sec * KAP_S + stamp.tv_nsec), 0);
    }
    return n;
}

/* A connection reports only the arrival of its latest bytes, so whatever is read right after a pause may have waited.
 */
void kap_arrival_date_write(struct kap_write *w, int64_t arrival_ns)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    w->now_ns = kap_clock_wall(&kap_clock_system) - (now_ns - arrival_ns);
    w->has_waited = now_ns - arrival_ns >= KAP_S || kap_pauses_find_longest(now_ns - KAP_S) > 0;
}
