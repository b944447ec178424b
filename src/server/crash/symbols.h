/* Finds the names of functions for the stacks in a crash report, in the symbol tables of the program and its libraries.
 * It does not call malloc(), so any thread may use it in a signal handler. */
#ifndef KAP_SERVER_CRASH_SYMBOLS_H
#define KAP_SERVER_CRASH_SYMBOLS_H

#include <stdbool.h>
#include <stdint.h>

struct kap_function_symbol {
    char name[256];         /* A longer name is cut. */
    uintptr_t offset_bytes; /* The distance of the address from the start of the function. */
};

/* Finds the function that contains `address`. Returns false if no symbol table names one. */
bool kap_symbols_find_function(uintptr_t address, struct kap_function_symbol *ret);

#endif
