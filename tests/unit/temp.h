/* Paths of temporary files. They are below TMPDIR, which scripts/run-tests removes also after Ctrl-C. */
#ifndef KAP_TESTS_UNIT_TEMP_H
#define KAP_TESTS_UNIT_TEMP_H

#include <stdio.h>
#include <stdlib.h>

#define TEMP_PATH_BYTES 256

/* Writes the path of a file into an array, and returns the array: mkdtemp(TEMP_PATH(folder, "kap-log-XXXXXX")). */
#define TEMP_PATH(array, name) format_temp_path((array), sizeof(array), (name))

static inline const char *get_temp_dir(void)
{
    const char *dir = getenv("TMPDIR");
    return dir && *dir ? dir : "/tmp";
}

static inline char *format_temp_path(char *path, size_t size, const char *name)
{
    if ((size_t)snprintf(path, size, "%s/%s", get_temp_dir(), name) >= size) {
        fprintf(stderr, "TMPDIR is too long for a path of %zu bytes\n", size);
        abort();
    }
    return path;
}

#endif
