/* The command `kapacitord init`, which writes the files for a secure cluster. The program has one thread. */
#ifndef KAP_CMD_KAPACITORD_INIT_H
#define KAP_CMD_KAPACITORD_INIT_H

#include "base/error.h"

#include <stddef.h>

/* Runs the command with the `n` arguments that follow "init", and may reorder them. */
enum kap_status init_run(char **args, size_t n, struct kap_error *err);

#endif
