/* The check of the order of locks, which lock.c calls in debug builds. */
#ifndef KAP_BASE_LOCK_ORDER_H
#define KAP_BASE_LOCK_ORDER_H

#include "base/lock.h"

/* Aborts if the lock has no rank, or if this thread holds a lock that does not stand above it. */
void kap_lock_order_taking(struct kap_lock_rank *lock);
void kap_lock_order_releasing(const struct kap_lock_rank *lock);

#endif
