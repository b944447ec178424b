/* The request bodies of the hosts, as Telegraf makes them: fields in no order, gzip, small chunks. */
#include <isa-l/igzip_lib.h>
#include <stdio.h>
#include <string.h>

enum { FIELDS = 128, CHUNK = 240, HOST_DIGITS = 5 };
enum { GO_SMALL_MAP = 8 }; /* Go only rotates a map of up to so many entries */

struct field {
    const char *p;
    size_t n;
};

static unsigned below(uint64_t *seed, unsigned n)
{
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)((*seed >> 32) * n >> 32);
}

static char *put_fields(char *to, struct field *f, unsigned n, uint64_t *seed)
{
    const unsigned first = *seed ? below(seed, n) : 0;
    for (unsigned i = n; *seed && n > GO_SMALL_MAP && i > 1; i--) {
        const unsigned k = below(seed, i);
        const struct field last = f[i - 1];
        f[i - 1] = f[k];
        f[k] = last;
    }
    for (unsigned i = 0, k = first; i < n; i++, k = k + 1 < n ? k + 1 : 0) {
        *to++ = i ? ',' : ' ';
        to = (char *)memcpy(to, f[k].p, f[k].n) + f[k].n;
    }
    return to;
}

/* `form` has lines "key\tfield\tfield\t time\n", with @@@@@ for the host's number. Seed 0 keeps the order of the fields. */
size_t add_lines(char *text, size_t at, const char *form, unsigned host, uint64_t seed)
{
    char *to = text + at, number[16];
    for (const char *p = form, *end; *p; p = end) {
        struct field f[FIELDS];
        unsigned n = 0;
        end = strchr(p, '\t');
        to = (char *)memcpy(to, p, end - p) + (end - p);
        for (p = end + 1; *p != ' '; p += f[n++].n + 1)
            f[n] = (struct field){ p, strchr(p, '\t') - p };
        to = put_fields(to, f, n, &seed);
        end = strchr(p, '\n') + 1;
        to = (char *)memcpy(to, p, end - p) + (end - p);
    }
    snprintf(number, sizeof number, "%0*u", HOST_DIGITS, host);
    for (char *p = text + at; (p = memchr(p, '@', to - p));)
        memcpy(p, number, HOST_DIGITS);
    return to - text;
}

/* Replaces up to 1 MB of text by its compressed and chunked form. */
size_t pack(char *text, size_t n)
{
    static uint8_t packed[1 << 20], work[ISAL_DEF_LVL1_DEFAULT];
    static struct isal_zstream z;
    isal_deflate_stateless_init(&z);
    z.level = 1, z.level_buf = work, z.level_buf_size = sizeof work;
    z.gzip_flag = IGZIP_GZIP, z.end_of_stream = 1;
    z.next_in = (uint8_t *)text, z.avail_in = n;
    z.next_out = packed, z.avail_out = sizeof packed;
    isal_deflate_stateless(&z);
    char *to = text;
    for (size_t at = 0, some = 1; some; at += some) {
        some = z.total_out - at < CHUNK ? z.total_out - at : CHUNK;
        to += sprintf(to, "%zx\r\n", some);
        to = stpcpy((char *)memcpy(to, packed + at, some) + some, "\r\n");
    }
    return to - text;
}
