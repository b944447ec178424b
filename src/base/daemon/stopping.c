/* Defines the flag of base/daemon/stopping.h, which is set when a shutdown has taken too long and all waits for other
 * programs must fail. */
#include "base/daemon/stopping.h"

_Atomic bool kap_stop_overdue;
