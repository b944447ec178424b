/* Implements cell_identity.h, the number of this cluster among those that share a Kafka topic. */
#include "base/daemon/cell_identity.h"

#include <stdio.h>

static struct kap_cell_identity identity = { .number = "0", .count = "1" };

void kap_cell_identity_set(int64_t number, int64_t count)
{
    snprintf(identity.number, sizeof identity.number, "%lld", (long long)number);
    snprintf(identity.count, sizeof identity.count, "%lld", (long long)count);
    identity.has_other_cells = count > 1;
}

const struct kap_cell_identity *kap_cell_identity_get(void)
{
    return &identity;
}
