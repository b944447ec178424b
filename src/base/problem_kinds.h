/* The table of all kinds of problems. A problem is a fault that the server reports about itself, such as an unreachable
 * member of the cluster. Code raises and ends problems through base/problems.h. A problem has a kind and a subject,
 * which names the affected thing.
 *
 * This file is an X macro: base/problems.h and base/problems.c include it with different definitions of KIND(). Each
 * kind also needs a row in docs/operation/monitoring.md, and a case in tests/e2e/problem_cases.py. The columns are:
 *
 * constant  The kind is KAP_PROBLEM_<constant> in the code.
 * name      The `alertname` of the problem's alert, and its name in the API and the metrics. It must never change.
 * tag       The tag of the alert that holds the subject, or "" if the kind has no subject. "a/b" means two tags,
 *           which hold the parts of the subject "A/B". Problems with the tag "task" end automatically when the task
 *           is disabled or deleted, or moves to other members.
 * scope     MEMBER if each member has its own alert, CLUSTER if all share one (enum kap_problem_scope).
 * severity  WARNING, ERROR or CRITICAL (enum kap_problem_severity).
 * show      Seconds that the problem must last before `kapacitor-ctl status`, the console and the metrics show it.
 * alert     Seconds that it must last before it causes an alert, so that an ordinary restart notifies nobody.
 *           NEVER means no alert. VARIES means that the code sets the delay with kap_problem_limit_delay().
 * lasts     With 0, the problem lasts until the code ends it. With a positive number, it also ends that many
 *           seconds after it was last raised, which suits momentary faults such as lost data. `show` and `alert`
 *           are then compared with the time from the first raise to the last one. With POLLED, the periodic checks
 *           of api/v1/problem_checks.h raise the problem, and end it whenever they do not find it. */

/* clang-format off */
/*   constant, name, tag, scope, severity, show, alert, lasts */

/* Members of the cluster. */
KIND(MEMBER_DOWN, "MemberDown", "member", CLUSTER, CRITICAL, 4, 24, POLLED)
KIND(MEMBER_STOPPED, "MemberStopped", "member", CLUSTER, ERROR, 0, 300, POLLED)
KIND(MEMBER_DEGRADED, "MemberDegraded", "member", CLUSTER, ERROR, 10, 45, POLLED)
KIND(MEMBER_NOT_READY, "MemberNotReady", "member", CLUSTER, CRITICAL, 10, 60, POLLED)
KIND(CLOCKS_DIFFER, "ClocksDiffer", "member", CLUSTER, ERROR, 4, 60, POLLED)
KIND(ZONES_DIFFER, "ZonesDiffer", "", CLUSTER, ERROR, 0, 60, POLLED)
KIND(JOIN_FAILS, "JoinFails", "", CLUSTER, ERROR, 10, 120, POLLED)


/* Incoming writes and other inputs. */
KIND(LINES_WITHOUT_TIME, "LinesWithoutTime", "database", CLUSTER, WARNING, 0, NEVER, 3600)
KIND(WRITES_REFUSED, "WritesRefused", "database", CLUSTER, CRITICAL, 0, 60, 30)
KIND(INPUT_BEHIND, "InputBehind", "input", CLUSTER, CRITICAL, 10, 60, 0)
KIND(OFFSETS_UNCOMMITTED, "OffsetsUncommitted", "input", CLUSTER, ERROR, 20, 120, 0)
KIND(MESSAGES_SKIPPED, "MessagesSkipped", "input", CLUSTER, WARNING, 0, 60, 60)
KIND(MESSAGES_LOST, "MessagesLost", "input", CLUSTER, CRITICAL, 0, 0, 300)
KIND(DEADMAN_SUSPENDED, "DeadmanSuspended", "task", CLUSTER, WARNING, 0, 120, 0)

/* Crash recovery and state transfer. */
KIND(INPUT_LOG_SHORT, "InputLogShort", "", MEMBER, WARNING, 0, NEVER, 0)
KIND(SERVER_KILLED, "ServerKilled", "", MEMBER, WARNING, 0, NEVER, 300)
KIND(REPLAY_SKIPPED, "ReplaySkipped", "", MEMBER, ERROR, 0, 0, 300)
KIND(TASKS_LACK_POINTS, "TasksLackPoints", "", MEMBER, WARNING, 0, 0, 300)

/* Tasks. */
KIND(TASK_FAILS, "TaskFails", "task", CLUSTER, CRITICAL, 0, VARIES, POLLED)
KIND(DATA_STOPPED, "DataStopped", "", CLUSTER, ERROR, 0, 300, POLLED)
KIND(NO_DATA, "NoData", "", CLUSTER, ERROR, 0, 300, POLLED)
KIND(GROUPS_GROW, "GroupsGrow", "task", CLUSTER, ERROR, 0, 60, POLLED)
KIND(LOAD_FAILS, "LoadFails", "", CLUSTER, ERROR, 0, 60, 0)
KIND(OUTPUT_WAITS, "OutputWaits", "influxdb", CLUSTER, ERROR, 0, 0, POLLED)

/* Memory. */
KIND(MEMORY_LOW, "MemoryLow", "", MEMBER, WARNING, 0, 120, 0)
KIND(GROUPS_REFUSED, "GroupsRefused", "task", CLUSTER, CRITICAL, 0, 0, 150)

/* Queries and scrapes. */
KIND(STORE_FAILS, "StoreFails", "store", CLUSTER, CRITICAL, 3, 30, 0)
KIND(SCRAPER_FAILS, "ScraperFails", "scraper", CLUSTER, CRITICAL, 0, 30, 0)
KIND(SCRAPER_LATE, "ScraperLate", "scraper", MEMBER, ERROR, 5, 30, 60)
KIND(DISCOVERY_FAILS, "DiscoveryFails", "discovery", CLUSTER, ERROR, 0, 30, 0)

/* Requests of tasks, user-defined functions (UDFs) and sideloads. */
KIND(REQUESTS_FAIL, "RequestsFail", "destination", CLUSTER, ERROR, 5, 60, 600)
KIND(QUEUE_OVERFLOWS, "QueueOverflows", "task", CLUSTER, CRITICAL, 0, 0, 60)
KIND(UDF_UNREACHABLE, "UDFUnreachable", "socket", CLUSTER, CRITICAL, 3, 30, 30)
KIND(SIDELOAD_FAILS, "SideloadFails", "source", CLUSTER, ERROR, 0, 0, 0)

/* Alert handlers and on-call schedules. */
KIND(HANDLER_FAILS, "HandlerFails", "of/handler", CLUSTER, CRITICAL, 0, VARIES, POLLED)
KIND(TEXT_FAILS, "TextFails", "of/handler", CLUSTER, WARNING, 0, 0, 3600)
KIND(NOBODY_REACHED, "NobodyReached", "of/schedule", CLUSTER, CRITICAL, 0, VARIES, POLLED)
KIND(ALERTS_FILTERED, "AlertsFiltered", "of", CLUSTER, WARNING, 0, NEVER, POLLED)
KIND(CALENDAR_FAILS, "CalendarFails", "schedule", CLUSTER, ERROR, 0, 120, 0)
KIND(NOT_MONITORED, "NotMonitored", "", CLUSTER, WARNING, 0, NEVER, POLLED)


/* The server process and its files. */
KIND(SERVER_CRASHED, "ServerCrashed", "", MEMBER, ERROR, 0, 0, POLLED)
KIND(QUARANTINED, "Quarantined", "work", CLUSTER, CRITICAL, 0, 0, POLLED)
KIND(DISK_FAILS, "DiskFails", "", MEMBER, CRITICAL, 0, 30, POLLED)
KIND(SYNC_FAILED, "SyncFailed", "", MEMBER, ERROR, 0, 0, 300)
KIND(FILE_DAMAGED, "FileDamaged", "file", MEMBER, ERROR, 0, 30, POLLED)
KIND(INPUT_LOG_INCOMPLETE, "InputLogIncomplete", "", MEMBER, WARNING, 0, 300, POLLED)
KIND(LOG_LINES_DROPPED, "LogLinesDropped", "", MEMBER, WARNING, 0, 0, 60)
KIND(SHADOW_MODE, "ShadowMode", "", MEMBER, ERROR, 0, NEVER, POLLED)

/* Certificates and access control. */
KIND(CERTIFICATE_EXPIRES, "CertificateExpires", "key", MEMBER, WARNING, 0, 60, POLLED)
KIND(CERTIFICATE_EXPIRED, "CertificateExpired", "key", MEMBER, CRITICAL, 0, 0, POLLED)
KIND(API_IS_OPEN, "APIIsOpen", "", MEMBER, WARNING, 0, NEVER, 0)

/* clang-format on */
