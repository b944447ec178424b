/* The web page of the console, as web/build.mjs writes it; web/missing.c replaces it in builds without Node.js. */
#ifndef KAP_API_CONSOLE_CONSOLE_PAGE_H
#define KAP_API_CONSOLE_CONSOLE_PAGE_H

#include <stdbool.h>
#include <stddef.h>

struct kap_console_script {
    const char *name;           /* contains a hash of the text */
    const unsigned char *bytes; /* packed with gzip */
    size_t n, uncompressed_n;   /* sizes in bytes */
    bool should_preload;        /* the first view needs it */
};

struct kap_console_page {
    const char *start;                        /* HTML up to the address of the script */
    const char *before, *after;               /* around the part that the server writes */
    const char *policy;                       /* Content-Security-Policy */
    const struct kap_console_script *scripts; /* the one that starts the page is first */
    size_t nscripts;                          /* 0: built without the page */
};
extern const struct kap_console_page kap_console_page;

#endif
