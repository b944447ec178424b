/* The request bodies of the hosts, as Telegraf makes them: fields in no order, gzip, small chunks. */
#include <isa-l/igzip_lib.h>
#include <stdio.h>
#include <string.h>

enum { FIELDS = 128, CHUNK = 240, HOST_DIGITS = 5, INTERVAL = 10, PAGE = 4096 };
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

static uint64_t mix_bits(uint64_t x)
{
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
    x = (x ^ x >> 27) * 0x94d049bb133111ebu;
    return x ^ x >> 31;
}

/* Writes the number and the character that follows it. */
static char *put_number(char *to, uint64_t value, char after)
{
    char digits[20], *const end = digits + sizeof digits, *p = end;
    do
        *--p = '0' + value % 10;
    while (value /= 10);
    while (p < end)
        *to++ = *p++;
    *to++ = after;
    return to;
}

/* Writes a number within 5 of the series' level, and below 70. `scale` is ten to the power of its decimal places. */
static char *put_float(char *to, uint64_t series, uint64_t noise, uint64_t scale)
{
    char *point = put_number(to, series % 60 + (noise >> 56) % 10, '.') - 1;
    to = put_number(point, scale + noise % scale, 0) - 1;
    *point = '.';
    return to;
}

/* A value depends only on its series and round, so a repeated write has the same values. data.py explains the suffixes; ^ is the
 * uptime. No value reaches a limit of tasks.py. */
static char *put_value(char *to, char suffix, uint64_t series, unsigned round)
{
    const uint64_t noise = mix_bits(series + round), size = 16 + (series >> 42 >> series % 16);
    switch (suffix) {
    case '%': return put_float(to, series, noise, 1000000000000000);
    case '~': return put_float(to, series, noise, 100);
    case '#': return put_number(to, series % 600 + noise % 32, 'i');
    case '*': return put_number(to, (size + noise % (2 + size / 64)) * PAGE, 'i');
    case '+': return put_number(to, size * (10000 + series % 100000 + round) + noise % size, 'i');
    case '^': return put_number(to, 86400 + series % 86400 + round * INTERVAL, 'i');
    case '!': return put_number(to, 1 + series % 256, 'i');
    case '$': return put_number(to, (series >> 40) * PAGE, 'i');
    }
    *to++ = '"';
    for (unsigned i = 0; i < 64; i++)
        *to++ = "0123456789abcdef"[below(&series, 16)];
    *to++ = '"';
    return to;
}

/* In place of its value, a field may have a pattern: eight characters that identify it on its host, and a suffix. */
static char *put_field(char *to, struct field f, unsigned host, unsigned round)
{
    const char suffix = f.p[f.n - 1];
    uint64_t id;
    to = (char *)memcpy(to, f.p, f.n) + f.n;
    if (!strchr("%~#*+^!$&", suffix))
        return to;
    to -= sizeof id + 1;
    memcpy(&id, to, sizeof id);
    return put_value(to, suffix, mix_bits(mix_bits(id) + host), round);
}

static char *put_fields(char *to, struct field *f, unsigned n, unsigned host, unsigned round, uint64_t *seed)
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
        to = put_field(to, f[k], host, round);
    }
    return to;
}

/* `form` has lines "key\tfield\tfield\t time\n", with @@@@@ for the host's number. Seed 0 keeps the order of the fields. */
size_t add_lines(char *text, size_t at, const char *form, unsigned host, unsigned round, uint64_t seed)
{
    char *to = text + at, number[16];
    for (const char *p = form, *end; *p; p = end) {
        struct field f[FIELDS];
        unsigned n = 0;
        end = strchr(p, '\t');
        to = (char *)memcpy(to, p, end - p) + (end - p);
        for (p = end + 1; *p != ' '; p += f[n++].n + 1)
            f[n] = (struct field){ p, strchr(p, '\t') - p };
        to = put_fields(to, f, n, host, round, &seed);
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
