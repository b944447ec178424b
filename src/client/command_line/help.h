/* The help of the clients, and their messages about a wrong command line. Both are made from the forms of syntax.h.
 * The help fits 80 columns. A mistake takes two lines on standard error: what is wrong, and what is expected. */
#ifndef KAP_CLIENT_HELP_H
#define KAP_CLIENT_HELP_H

#include "client/command_line/syntax.h"

/* Prints the help of the form or the noun that the words name, or the overview if there are no words. Returns false,
 * and prints nothing, if the first word is unknown. */
bool kap_help_print(const struct kap_invocation *in);
/* Prints the message `what`, followed by a line with the usage of the form or the noun. */
void kap_help_report_mistake(const struct kap_invocation *in, const char *what);
/* Reports why the words are not a valid command: the noun or the verb is missing or unknown, in which case the most
 * similar one is suggested, or else the form has other arguments. */
void kap_help_report_mismatch(const struct kap_invocation *in);

#endif
