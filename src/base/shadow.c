#include "base/shadow.h"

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
