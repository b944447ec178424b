#include "base/stopping.h"

_Atomic bool kap_stop_overdue;
