/* Checks that threads take locks in the one global order that prevents deadlocks. The order is the list of lock names
 * in lock_order.c. The functions are called only in debug builds. Each thread has its own record of
 * the locks that it holds. */
#ifndef KAP_BASE_LOCK_ORDER_H
#define KAP_BASE_LOCK_ORDER_H

#include "base/threads/lock.h"

#include <stdbool.h>

/* Records that this thread is about to take a lock. Aborts if the lock's name is not in the list, or if the thread
 * holds a lock that is not listed before it. */
void kap_lock_order_taking(struct kap_lock_rank *lock);
/* Records that this thread releases a lock. Locks may be released in any order. */
void kap_lock_order_releasing(const struct kap_lock_rank *lock);
/* Returns whether this thread holds the mutex. Use it only in assert(), as release builds keep no such record. */
bool kap_lock_is_held(const kap_mutex *m);

#endif
