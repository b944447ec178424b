/* What each reader needs for a text of one size and for ten times as much, and for what is past its limits. Under
 * valgrind's callgrind it leaves the instructions of each reading in a file; `check` compares them.
 *
 *     growth [NAME]        prints NAME, things, bytes of text, bytes of memory at the most */
#include "readers.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"

#include <malloc.h>
#include <stdio.h>
#include <valgrind/callgrind.h>

/* ---- memory: every allocation of the process comes by here ---- */

static size_t held, most;

#ifndef __SANITIZE_ADDRESS__
void *__libc_malloc(size_t n);           /* NOLINT(bugprone-reserved-identifier) */
void *__libc_calloc(size_t n, size_t m); /* NOLINT(bugprone-reserved-identifier) */
void *__libc_realloc(void *p, size_t n); /* NOLINT(bugprone-reserved-identifier) */
void __libc_free(void *p);               /* NOLINT(bugprone-reserved-identifier) */

static void *taken(void *p)
{
    held += malloc_usable_size(p);
    most = KAP_MAX(most, held);
    return p;
}

void *malloc(size_t n)
{
    return taken(__libc_malloc(n));
}
void *calloc(size_t n, size_t m)
{
    return taken(__libc_calloc(n, m));
}
void *realloc(void *p, size_t n)
{
    held -= malloc_usable_size(p);
    return taken(__libc_realloc(p, n));
}
void free(void *p)
{
    held -= malloc_usable_size(p);
    __libc_free(p);
}
#endif

/* ---- readings ---- */

static enum kap_status measure(const struct reader *r, size_t n, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    char mark[100];
    r->write(&text, n);
    const size_t before = most = held;
    CALLGRIND_ZERO_STATS;
    const enum kap_status st = r->read(kap_buf_str(&text), err);
    snprintf(mark, sizeof mark, "%s %zu", r->name, n);
    CALLGRIND_DUMP_STATS_AT(mark);
    printf("%s\t%zu\t%zu\t%zu\n", r->name, n, text.n, most - before);
    return st;
}

static bool is_wanted(const struct reader *r, int argc, char **argv)
{
    return r->name && (argc < 2 || strcmp(argv[1], r->name) == 0);
}

int main(int argc, char **argv)
{
    struct kap_error err;
    int failed = 0;
    kap_log_set_level(KAP_LOG_OFF);
    for (const struct reader *r = growing_readers; r->name; r++) {
        for (size_t times = 0; times <= 10 && is_wanted(r, argc, argv); times = times * 10 + (times == 0)) {
            /* the first time is for what is made once */
            if (measure(r, times ? r->n * times : r->n / 2, &err) != KAP_OK) {
                fprintf(stderr, "growth: %s, %zu: %s\n", r->name, r->n * times, err.msg);
                failed = 1;
            }
        }
    }
    for (const struct reader *r = limited_readers; r->name; r++) {
        if (is_wanted(r, argc, argv) && measure(r, r->n, &err) == KAP_OK) {
            fprintf(stderr, "growth: %s: was taken\n", r->name);
            failed = 1;
        }
    }
    return failed;
}
