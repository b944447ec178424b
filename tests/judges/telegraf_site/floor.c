/* The least that a server must do with the requests of the site: read them, join their chunks, inflate them, find each
 * line and field, and respond. It trusts its client, floor.py, which has one request at a time on a connection. */
#define _GNU_SOURCE
#include <isa-l/igzip_lib.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { BUFFER_BYTES = 1 << 16, EVENTS = 4096, GATHER_US = 100000 };

struct counts {
    size_t lines, equals_signs;
};

/* Returns the size of the request, or 0 if the connection has ended. */
static size_t read_request(int fd, char *to)
{
    size_t n = 0;
    for (ssize_t got; n < 7 || memcmp(to + n - 7, "\r\n0\r\n\r\n", 7) != 0; n += got)
        if ((got = read(fd, to + n, BUFFER_BYTES - n)) <= 0)
            return 0;
    return n;
}

/* Replaces the request by its body, and returns the size of that. */
static size_t join_chunks(char *request, size_t n)
{
    char *p = (char *)memmem(request, n, "\r\n\r\n", 4) + 4, *to = request;
    for (size_t size; (size = strtoul(p, &p, 16)); p += size + 4)
        to = (char *)memmove(to, p + 2, size) + size;
    return to - request;
}

static void scan_body(char *body, size_t n, struct counts *counts)
{
    enum { BLOCK = 64 }; /* The compiler makes vector instructions of the loop over a block. */
    static uint8_t text[BUFFER_BYTES + BLOCK];
    static struct inflate_state z;
    isal_inflate_init(&z);
    z.crc_flag = ISAL_GZIP;
    z.next_in = (uint8_t *)body, z.avail_in = n;
    z.next_out = text, z.avail_out = BUFFER_BYTES;
    if (isal_inflate_stateless(&z) != ISAL_DECOMP_OK)
        return;
    memset(z.next_out, 0, BLOCK);
    for (const uint8_t *p = text; p < z.next_out; p += BLOCK) {
        uint8_t lines = 0, signs = 0;
        for (int i = 0; i < BLOCK; i++)
            lines += p[i] == '\n', signs += p[i] == '=';
        counts->lines += lines, counts->equals_signs += signs;
    }
}

/* Serves the sockets of the epoll instance ten times a second, as the server does, until one of them ends. */
void receive_requests(int epoll, struct counts *counts)
{
    static const char response[] = "HTTP/1.1 204 No Content\r\n\r\n";
    static char request[BUFFER_BYTES];
    static struct epoll_event events[EVENTS];
    for (;; usleep(GATHER_US))
        for (int i = 0, ready = epoll_wait(epoll, events, EVENTS, -1); i < ready; i++) {
            const size_t n = read_request(events[i].data.fd, request);
            if (n == 0)
                return;
            scan_body(request, join_chunks(request, n), counts);
            (void)!write(events[i].data.fd, response, sizeof response - 1);
        }
}
