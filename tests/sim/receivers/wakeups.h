/* Removes wake-ups of the alert table, to show that its sweep makes up for them. A *wake-up* is a place in the server's
 * code that calls kap_row_set_timer(). The program replaces that function, as process.h describes. */
#ifndef KAP_TESTS_SIM_RECEIVERS_WAKEUPS_H
#define KAP_TESTS_SIM_RECEIVERS_WAKEUPS_H

enum { WAKEUPS_MAX = 64 };

/* Makes the wake-ups do nothing whose numbers have a bit in `numbers`. They are numbered anew, in the order of their
 * first use. */
void wakeups_remove(unsigned long long numbers);

#endif
