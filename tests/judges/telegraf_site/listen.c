/* librdkafka's mock cluster listens on 127.0.0.1 only. With this library it listens on SITE_ADDRESS, and advertises that. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int bind(int fd, const struct sockaddr *address, socklen_t size)
{
    const char *wanted = getenv("SITE_ADDRESS");
    struct sockaddr_in changed;
    if (!wanted || address->sa_family != AF_INET)
        return (int)syscall(SYS_bind, fd, address, size);
    memcpy(&changed, address, sizeof changed);
    inet_pton(AF_INET, wanted, &changed.sin_addr);
    return (int)syscall(SYS_bind, fd, &changed, sizeof changed);
}
