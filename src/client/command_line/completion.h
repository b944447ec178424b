/* Completion of the clients in bash, zsh and fish. The script for a shell knows no commands. At each Tab it runs the
 * client with KAP_COMPLETION_COMMAND and the arguments up to the cursor, and offers the lines that it prints. */
#ifndef KAP_CLIENT_COMPLETION_H
#define KAP_CLIENT_COMPLETION_H

#include "client/command_line/syntax.h"

#define KAP_COMPLETION_COMMAND "__complete"

/* Runs `completion SHELL`, which prints the script for that shell. Returns the exit code. */
int kap_completion_print_script(const struct kap_invocation *in);
/* Prints a line for each completion of the last of the `n` arguments. A tab and a description may follow the
 * name. Returns the exit code, which tells the script whether to offer file names instead. */
int kap_completion_print_candidates(const struct kap_cli *cli, char **args, size_t n);

#endif
