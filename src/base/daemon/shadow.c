/* Implements base/daemon/shadow.h, the flag for shadow mode, in which the server processes data but causes no external
 * effects. The flag needs no lock, because it is set before other threads start. */
#include "base/daemon/shadow.h"

#include <stdlib.h>

static bool is_shadow_mode;

void kap_shadow_begin(void)
{
    is_shadow_mode = true;
    setenv("KAPACITOR_SHADOW", "true", 1);
}

bool kap_is_shadow(void)
{
    return is_shadow_mode;
}
