/* The web page of the console (the server's user interface), compiled into the program as constant data. web/build.mjs
 * generates the definition; builds without Node.js use web/missing.c, which has no scripts. console.c serves the page
 * by joining its fixed pieces with a script address and a list of alerts.
 *
 * Threads: read-only, so any thread may use it. */
#ifndef KAP_API_CONSOLE_CONSOLE_PAGE_H
#define KAP_API_CONSOLE_CONSOLE_PAGE_H

#include <stdbool.h>
#include <stddef.h>

/* One JavaScript file of the page. */
struct kap_console_script {
    const char *name; /* File name. It contains a hash of the script, so browsers may cache the file forever. */
    const unsigned char *bytes; /* The script, compressed with gzip. */
    size_t n, uncompressed_n;   /* Sizes in bytes: of `bytes`, and of the script without compression. */
    bool should_preload;        /* The first screen needs this script, so browsers should preload it. */
};

/* The fixed pieces of the page. It is sent as `start`, the script's address, `before`, the content, and `after`. */
struct kap_console_page {
    const char *start;                        /* HTML up to the address of the entry script. */
    const char *before, *after;               /* HTML before and after the content that the server renders. */
    const char *policy;                       /* Value of the Content-Security-Policy header. */
    const struct kap_console_script *scripts; /* All scripts. The first one is the entry script. */
    size_t nscripts;                          /* Number of scripts; 0 if the server was built without the page. */
};
extern const struct kap_console_page kap_console_page;

#endif
