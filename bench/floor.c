/* What this machine needs for bytes alone: reading them, copying them, taking them from a socket. Beside these figures stand
 * those of the server (bench/profile).
 *
 *     floor
 */
#include "base/memory/mem.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static const char line[] = "cpu,dc=dc1,host=host00001 value=123.4375,aux=51i,user=62.125,sys=97.2500 1500000000\n";
enum { LINE = sizeof line - 1, LINES = 5000, BODIES = 20, ROUNDS = 50, CHUNK = 64 << 10 };

static void fail(const char *why)
{
    fprintf(stderr, "floor: %s\n", why);
    exit(1);
}

static double cpu_s(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec * 1e-9;
}

static void report(const char *what, double s)
{
    const double lines = (double)ROUNDS * BODIES * LINES;
    printf("%-36s %6.1f ns per line of %d bytes   %5.1f GB/s\n", what, s / lines * 1e9, LINE, lines * LINE / s * 1e-9);
}

static void scan(const char *text, size_t n)
{
    size_t found = 0;
    const double start = cpu_s();
    for (int r = 0; r < ROUNDS; r++)
        for (const char *p = text, *end = text + n; (p = memchr(p, '\n', (size_t)(end - p))); p++)
            found++;
    if (found != (size_t)ROUNDS * BODIES * LINES)
        fail("lines are missing");
    report("line ends found", cpu_s() - start);
}

static void copy(const char *text, size_t n)
{
    char *to = kap_alloc(n);
    const double start = cpu_s();
    for (int r = 0; r < ROUNDS; r++) {
        memcpy(to, text, n);
        __asm__ volatile("" : : "r"(to) : "memory"); /* somebody looks at it */
    }
    report("copied", cpu_s() - start);
    kap_free(to);
}

struct sender {
    const char *text;
    size_t n;
    int fd;
};

static void *send_all(void *arg)
{
    const struct sender *s = arg;
    for (int r = 0; r < ROUNDS; r++)
        for (size_t at = 0; at < s->n;) {
            const ssize_t n = write(s->fd, s->text + at, s->n - at);
            if (n <= 0)
                fail("cannot write to the socket");
            at += (size_t)n;
        }
    close(s->fd);
    return NULL;
}

static int connected(int *other)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t len = sizeof at;
    const int listener = socket(AF_INET, SOCK_STREAM, 0), fd = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&at, sizeof at) != 0 || listen(listener, 1) != 0 ||
        getsockname(listener, (struct sockaddr *)&at, &len) != 0 || connect(fd, (struct sockaddr *)&at, sizeof at) != 0)
        fail("cannot connect to this machine");
    *other = accept(listener, NULL, NULL);
    close(listener);
    return fd;
}

static void receive(const char *text, size_t n)
{
    struct sender s = { .text = text, .n = n };
    const int fd = connected(&s.fd);
    char *to = kap_alloc(CHUNK);
    pthread_t thread;
    if (pthread_create(&thread, NULL, send_all, &s) != 0)
        fail("cannot start a thread");
    size_t got = 0;
    const double start = cpu_s();
    for (ssize_t part; (part = read(fd, to, CHUNK)) > 0;)
        got += (size_t)part;
    const double took = cpu_s() - start;
    pthread_join(thread, NULL);
    if (got != n * ROUNDS)
        fail("bytes are missing");
    report("received over loopback, read() only", took);
    close(fd);
    kap_free(to);
}

int main(void)
{
    const size_t n = (size_t)LINE * BODIES * LINES;
    char *text = kap_alloc(n);
    for (size_t at = 0; at < n; at += LINE)
        memcpy(text + at, line, LINE);
    scan(text, n);
    copy(text, n);
    receive(text, n);
    kap_free(text);
    return 0;
}
