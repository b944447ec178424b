/* A directory for one test, below /tmp, removed at the end. */
#ifndef KAP_TESTS_STORE_DIR_H
#define KAP_TESTS_STORE_DIR_H

#include "base/memory/mem.h"
#include "test.h"
#include <dirent.h>
#include <ftw.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

static char test_dir[TEMP_PATH_BYTES];

static inline int make_test_dir(void **state)
{
    (void)state;
    TEMP_PATH(test_dir, "kap-store-XXXXXX");
    return mkdtemp(test_dir) ? 0 : -1;
}

static inline int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    return remove(path);
}

static inline int remove_tree(const char *path)
{
    return nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static inline int drop_test_dir(void **state)
{
    (void)state;
    return remove_tree(test_dir);
}

static inline char *test_path(const char *name)
{
    return kap_asprintf("%s/%s", test_dir, name);
}

static inline void write_test_file(const char *name, const char *text)
{
    char *path = test_path(name);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
    kap_free(path);
}

/* Stands for a full disk: no file gets longer than this. RLIM_INFINITY: there is room again. */
static inline void limit_files(rlim_t bytes)
{
    struct rlimit l;
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &l);
    l.rlim_cur = bytes == RLIM_INFINITY ? l.rlim_max : bytes;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &l), 0);
}

#endif
