/* Locks with a name, and waits on conditions.
 *
 * The name gives a lock its rank in the list of lock_order.c. A thread may take a lock only if it stands below all locks
 * that the thread holds, so no two threads can wait for each other. Debug builds check this at each lock, and abort.
 * An unlock only unlocks: work that has to follow it is the caller's. */
#ifndef KAP_BASE_LOCK_H
#define KAP_BASE_LOCK_H

#include <pthread.h>
#include <stdint.h>

struct kap_lock_rank {
    const char *name;
    _Atomic int rank; /* 0 until a debug build has looked it up */
};

typedef struct {
    pthread_mutex_t mutex;
    struct kap_lock_rank order;
} kap_mutex;

typedef struct {
    pthread_rwlock_t rwlock;
    struct kap_lock_rank order;
} kap_rwlock;

/* For a mutex that needs no kap_mutex_init() and no kap_mutex_destroy(). */
#define KAP_MUTEX(lock_name) \
    { \
        .mutex = PTHREAD_MUTEX_INITIALIZER, .order.name = (lock_name) \
    }

void kap_mutex_init(kap_mutex *m, const char *name); /* `name` is a literal */
void kap_mutex_destroy(kap_mutex *m);
void kap_lock(kap_mutex *m);
void kap_unlock(kap_mutex *m);

/* A waiting writer goes before new readers, so a thread must not take the lock for reading twice. */
void kap_rwlock_init(kap_rwlock *l, const char *name);
void kap_rwlock_destroy(kap_rwlock *l);
void kap_lock_read(kap_rwlock *l);
void kap_lock_write(kap_rwlock *l);
void kap_unlock_rw(kap_rwlock *l);

/* The control loop must not call these: see kap_wait_begin(). The timed ones return 0 or ETIMEDOUT. */
void kap_cond_wait(pthread_cond_t *cond, kap_mutex *m);
/* Waits for so long at most, also when the wall clock is set meanwhile. */
int kap_cond_wait_for(pthread_cond_t *cond, kap_mutex *m, int64_t ns);
/* `until` is a time of the clock that `cond` was made with. */
int kap_cond_wait_until(pthread_cond_t *cond, kap_mutex *m, const struct timespec *until);

#endif
