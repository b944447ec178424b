/* The kinds of problems (base/problems.h). This file is included with different definitions of KIND.
 * Each kind needs a row in docs/operation/monitoring.md, and a case in tests/e2e/problem_cases.py.
 *
 * constant  KAP_PROBLEM_constant in the code
 * name      `alertname` of its alert, and its name in the API and the metrics. It never changes
 * tag       the tag of the alert that holds the subject; "": there is no subject. Problems with the tag "task" end by
 *           themselves when the task is disabled or deleted, or moves to other members. "a/b": two tags, for the subject "A/B"
 * scope     enum kap_problem_scope
 * severity  enum kap_problem_severity
 * show      seconds for which the problem must last before `status`, the console and the metrics show it
 * alert     the same for its alert, so that an ordinary restart notifies nobody. Or NEVER, or VARIES: by kap_problem_limit_delay()
 * lasts     0: the problem lasts until it is ended. Otherwise it also ends so many seconds after it was last raised, which
 *           suits losses. `show` and `alert` are then compared with the time from the first raise to the last one.
 *           POLLED: the checks of api/v1/problem_checks.h raise it, and end it whenever they do not find it */

/* clang-format off */
/*   constant, name, tag, scope, severity, show, alert, lasts */

/* Members */
KIND(MEMBER_DOWN, "MemberDown", "member", CLUSTER, CRITICAL, 4, 24, POLLED)
KIND(MEMBER_STOPPED, "MemberStopped", "member", CLUSTER, ERROR, 0, 300, POLLED)
KIND(MEMBER_DEGRADED, "MemberDegraded", "member", CLUSTER, ERROR, 10, 45, POLLED)
KIND(MEMBER_NOT_READY, "MemberNotReady", "member", CLUSTER, CRITICAL, 10, 60, POLLED)
KIND(CLOCKS_DIFFER, "ClocksDiffer", "member", CLUSTER, ERROR, 4, 60, POLLED)
KIND(ZONES_DIFFER, "ZonesDiffer", "", CLUSTER, ERROR, 0, 60, POLLED)
KIND(JOIN_FAILS, "JoinFails", "", CLUSTER, ERROR, 10, 120, POLLED)

/* Settings of the cluster */

/* Writes */
KIND(LINES_WITHOUT_TIME, "LinesWithoutTime", "database", CLUSTER, WARNING, 0, NEVER, 3600)
KIND(WRITES_REFUSED, "WritesRefused", "database", CLUSTER, CRITICAL, 0, 60, 30)
KIND(INPUT_BEHIND, "InputBehind", "input", CLUSTER, CRITICAL, 10, 60, 0)
KIND(OFFSETS_UNCOMMITTED, "OffsetsUncommitted", "input", CLUSTER, ERROR, 20, 120, 0)
KIND(MESSAGES_SKIPPED, "MessagesSkipped", "input", CLUSTER, WARNING, 0, 60, 60)
KIND(MESSAGES_LOST, "MessagesLost", "input", CLUSTER, CRITICAL, 0, 0, 300)
KIND(DEADMAN_SUSPENDED, "DeadmanSuspended", "task", CLUSTER, WARNING, 0, 120, 0)

/* Recovery and transfer of state */
KIND(INPUT_LOG_SHORT, "InputLogShort", "", MEMBER, WARNING, 0, NEVER, 0)
KIND(SERVER_KILLED, "ServerKilled", "", MEMBER, WARNING, 0, NEVER, 300)
KIND(REPLAY_SKIPPED, "ReplaySkipped", "", MEMBER, ERROR, 0, 0, 300)
KIND(TASKS_LACK_POINTS, "TasksLackPoints", "", MEMBER, WARNING, 0, 0, 300)

/* Tasks */
KIND(TASK_FAILS, "TaskFails", "task", CLUSTER, CRITICAL, 0, VARIES, POLLED)
KIND(DATA_STOPPED, "DataStopped", "", CLUSTER, ERROR, 0, 300, POLLED)
KIND(NO_DATA, "NoData", "", CLUSTER, ERROR, 0, 300, POLLED)
KIND(GROUPS_GROW, "GroupsGrow", "task", CLUSTER, ERROR, 0, 60, POLLED)
KIND(LOAD_FAILS, "LoadFails", "", CLUSTER, ERROR, 0, 60, 0)
KIND(OUTPUT_WAITS, "OutputWaits", "influxdb", CLUSTER, ERROR, 0, 0, POLLED)

/* Memory */
KIND(MEMORY_LOW, "MemoryLow", "", MEMBER, WARNING, 0, 120, 0)
KIND(GROUPS_REFUSED, "GroupsRefused", "task", CLUSTER, CRITICAL, 0, 0, 150)

/* Queries and scrapes */
KIND(STORE_FAILS, "StoreFails", "store", CLUSTER, CRITICAL, 3, 30, 0)
KIND(SCRAPER_FAILS, "ScraperFails", "scraper", CLUSTER, CRITICAL, 0, 30, 0)
KIND(SCRAPER_LATE, "ScraperLate", "scraper", MEMBER, ERROR, 5, 30, 60)
KIND(DISCOVERY_FAILS, "DiscoveryFails", "discovery", CLUSTER, ERROR, 0, 30, 0)

/* Requests of tasks, UDFs and sideloads */
KIND(REQUESTS_FAIL, "RequestsFail", "destination", CLUSTER, ERROR, 5, 60, 600)
KIND(QUEUE_OVERFLOWS, "QueueOverflows", "task", CLUSTER, CRITICAL, 0, 0, 60)
KIND(UDF_UNREACHABLE, "UDFUnreachable", "socket", CLUSTER, CRITICAL, 3, 30, 30)
KIND(SIDELOAD_FAILS, "SideloadFails", "source", CLUSTER, ERROR, 0, 0, 0)

/* Handlers */
KIND(HANDLER_FAILS, "HandlerFails", "of/handler", CLUSTER, CRITICAL, 0, VARIES, POLLED)
KIND(TEXT_FAILS, "TextFails", "of/handler", CLUSTER, WARNING, 0, 0, 3600)
KIND(NOBODY_REACHED, "NobodyReached", "of/schedule", CLUSTER, CRITICAL, 0, VARIES, POLLED)
KIND(CALENDAR_FAILS, "CalendarFails", "schedule", CLUSTER, ERROR, 0, 120, 0)
KIND(NOT_MONITORED, "NotMonitored", "", CLUSTER, WARNING, 0, NEVER, POLLED)

/* Routing */

/* The server and its files */
KIND(SERVER_CRASHED, "ServerCrashed", "", MEMBER, ERROR, 0, 0, POLLED)
KIND(QUARANTINED, "Quarantined", "work", CLUSTER, CRITICAL, 0, 0, POLLED)
KIND(DISK_FAILS, "DiskFails", "", MEMBER, CRITICAL, 0, 30, POLLED)
KIND(SYNC_FAILED, "SyncFailed", "", MEMBER, ERROR, 0, 0, 300)
KIND(FILE_DAMAGED, "FileDamaged", "file", MEMBER, ERROR, 0, 30, POLLED)
KIND(INPUT_LOG_INCOMPLETE, "InputLogIncomplete", "", MEMBER, WARNING, 0, 300, POLLED)
KIND(LOG_LINES_DROPPED, "LogLinesDropped", "", MEMBER, WARNING, 0, 0, 60)
KIND(SHADOW_MODE, "ShadowMode", "", MEMBER, ERROR, 0, NEVER, POLLED)

/* Access */
KIND(CERTIFICATE_EXPIRES, "CertificateExpires", "key", MEMBER, WARNING, 0, 60, POLLED)
KIND(CERTIFICATE_EXPIRED, "CertificateExpired", "key", MEMBER, CRITICAL, 0, 0, POLLED)
KIND(API_IS_OPEN, "APIIsOpen", "", MEMBER, WARNING, 0, NEVER, 0)

/* clang-format on */
