/* The global order of all locks, and the check of that order in debug builds (base/threads/lock_order.h). A thread may
 * only take a lock that is listed after all locks that it holds, which rules out deadlocks between locks. */
#include "base/threads/lock_order.h"

#include "base/memory/mem.h"
#include "base/threads/activity.h"

#include <stdatomic.h>
#include <string.h>

/* The names of all locks, the outermost first. A name is the one that is passed to kap_mutex_init(), kap_rwlock_init()
 * or KAP_MUTEX(). It identifies the module, with a suffix after a colon if the module has several locks. Insert a new
 * lock after all locks that are held when it is taken, and before all that are taken while it is held. */
static const char *const order[] = {
    "tasks/task:change",
    "definitions/handlers:change",
    "definitions/overrides:change",
    "server/setup",
    "crash/watchdog",
    "console/answers",
    "console/alert_take",
    "console/figures",
    "alertmanager/expired",
    "v1/repeated_requests",
    "v1/problem_tasks",
    "v1/activity_known",
    "v1/backtest_process:turn",
    "v1/backtest_process",
    "http/connections",
    "http/httpd",
    "http/guesses",
    "http/guests",
    "http/bodies",
    "alerts/alerts_changes:stored",
    "definitions/silences:change",
    "alerts/alerts_links:links",
    "alerts/alerts_links:scripts",
    "tasks/fill",
    "tasks/task:queue",
    "tasks/start",
    "replay",
    "replay/record",
    "api/v1/proxy_rpc",
    "once/standby",
    "membership/peers:call",
    "members/consent",
    "history/history",
    "history/point_rate",
    "scraping/discoveries",
    "listeners/subscriptions",
    "definitions/users:change",
    "definitions:change",
    "definitions/users",
    "listeners/tcp",
    "listeners/udp",
    "kafka/consumer",
    "batch",
    "once/once",
    "engine/worker:published",
    "alerts",
    "definitions",
    "membership/definitions",
    "input/direct",
    "pauses",
    "input/order:known",
    "input/order",
    "engine/outputs",
    "engine:order",
    "log/log:files",
    "log/log",
    "engine:saves",
    "transfer/handover",
    "engine:tasks",
    "engine:ingress_dbs",
    "engine:waiters",
    "nodes/udf",
    "runtime/trace",
    "console/insight",
    "udf/session",
    "handlers/kafka:producers",
    "handlers/lookup",
    "handlers/mqtt_clients",
    "handlers/smtp_later",
    "handlers/snmptrap",
    "notify/dispatch",
    "handlers/smtp_token",
    "state/changes:report",
    "console/changes",
    "tasks/task",
    "history",
    "history/history:locator",
    "history/alert_counts",
    "nodes/influxdb_out",
    "nodes/sideload",
    "runtime/jobs",
    "runtime/run:outside",
    "engine/worker",
    "incidents",
    "influxdb",
    "influxdb/standby",
    "membership/cluster",
    "influxdb:room",
    "storage/journal:files",
    "storage/journal",
    "storage/write_behind",
    "storage/db",
    "storage/db:connection",
    "state/changes",
    "state/topics",
    "silences",
    "oncall",
    "records",
    "handlers/smtp_plain_login",
    "network/blocked_addresses",
    "base/activity",
    "base/log:subscribers",
    "v1/logs",
    "http/request:stream",
    "history/history:notes",
    "base/loop",
    "base/quarantine",
    "data/series",
    "engine:ingress",
    "data/group_tags",
    "base/small",
    "base/small:supply",
    "base/sym:adding",
    "data/series:ids",
    "engine:pool",
    "engine/notices",
    "state/retirements",
    "influxdb/write_entry",
    "notify/http_send",
    "http/client",
    "state/evaluations",
    "state/event_pool",
    "template",
    "lambda/regex",
    "base/timer",
    "base/pool",
    "base/authorities",
    "base/log_output",
    "base/problems",
};

/* The `nheld` locks that this thread holds, in the order in which it took them. */
static _Thread_local const struct kap_lock_rank *held[KAP_COUNT(order)];
static _Thread_local size_t nheld;

/* Returns the position of a lock in `order`, counted from 1, and caches it in the lock. Aborts if the name is not
 * listed. */
static int rank_of(struct kap_lock_rank *lock)
{
    const int cached = atomic_load_explicit(&lock->rank, memory_order_relaxed);
    if (cached)
        return cached;
    for (int i = 0; lock->name && i < (int)KAP_COUNT(order); i++)
        if (strcmp(order[i], lock->name) == 0) {
            atomic_store_explicit(&lock->rank, i + 1, memory_order_relaxed);
            return i + 1;
        }
    kap_abort("the lock %s is not in the list of lock_order.c", lock->name ? lock->name : "without a name");
}

/* The ranks in `held` strictly increase. So only the last one has to be compared, and the array cannot overflow. */
void kap_lock_order_taking(struct kap_lock_rank *lock)
{
    const int rank = rank_of(lock);
    if (nheld && atomic_load_explicit(&held[nheld - 1]->rank, memory_order_relaxed) >= rank)
        kap_abort("the lock %s is taken while %s is held, against the order in lock_order.c", lock->name,
                  held[nheld - 1]->name);
    held[nheld++] = lock;
}

void kap_lock_order_releasing(const struct kap_lock_rank *lock)
{
    size_t kept = 0;
    for (size_t i = 0; i < nheld; i++)
        if (held[i] != lock)
            held[kept++] = held[i];
    nheld = kept;
}

bool kap_lock_is_held(const kap_mutex *m)
{
    for (size_t i = 0; i < nheld; i++)
        if (held[i] == &m->order)
            return true;
    return false;
}
