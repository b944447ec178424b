/* Output to a terminal: wrapping the help, and escaping control characters. Names, scripts and messages come from other
 * users and from data, and could otherwise clear the screen or overwrite lines. Only for programs with one thread. */
#ifndef KAP_CLIENT_TERMINAL_H
#define KAP_CLIENT_TERMINAL_H

#include "base/containers/buf.h"

/* The width that the help fits. */
enum { KAP_TERMINAL_COLUMNS = 80 };

/* Continues the last line of `out` with the ASCII text and a newline. Lines that are too long are broken at spaces, and
 * each further line begins with `indent` spaces. */
void kap_terminal_add_wrapped(struct kap_buf *out, const char *text, int indent);
/* Replaces each of `stdout` and `stderr` that is a terminal by a stream that shows control characters, except tabs and
 * line ends, as escapes such as \x1b. Pipes and files get the exact bytes. A program that draws a progress line writes
 * it to the file descriptor. */
void kap_terminal_escape_output(void);
/* Lets the sequences for red, green, yellow and normal text pass from now on. */
void kap_terminal_allow_colors(void);

#endif
