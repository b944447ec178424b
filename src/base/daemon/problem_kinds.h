/* The table of all kinds of problems. A problem is a fault that the server reports about itself, such as an unreachable
 * member of the cluster. Code raises and ends problems through base/daemon/problems.h. A problem has a kind and a
 * subject, which names the affected thing.
 *
 * This file is an X macro: base/daemon/problems.h and base/daemon/problems.c include it with different definitions of
 * KIND(). Each kind also needs a case in tests/e2e/problem_cases.py. `make docs` writes docs/operation/problems.md from
 * this table. The columns are:
 *
 * constant  The kind is KAP_PROBLEM_<constant> in the code.
 * name      The `alertname` of the problem's alert, and its name in the API and the metrics. It must never change.
 * tag       The tag of the alert that holds the subject, or "" if the kind has no subject. "a/b" means two tags,
 *           which hold the parts of the subject "A/B". Problems with the tag "task" end automatically when the task
 *           is disabled or deleted, or moves to other members.
 * scope     MEMBER if each member has its own alert, CLUSTER if all share one (enum kap_problem_scope).
 * severity  WARNING, ERROR or CRITICAL (enum kap_problem_severity).
 * show      Seconds that the problem must last before `kapacitor status`, the console and the metrics show it.
 * alert     Seconds that it must last before it causes an alert, so that an ordinary restart notifies nobody.
 *           NEVER means no alert. VARIES means that the code sets the delay with kap_problem_limit_delay().
 * lasts     With 0, the problem lasts until the code ends it. With a positive number, it also ends that many
 *           seconds after it was last raised, which suits momentary faults such as lost data. `show` and `alert`
 *           are then compared with the time from the first raise to the last one. With POLLED, the periodic checks
 *           of api/v1/health/problem_checks.h raise the problem, and end it whenever they do not find it.
 * title     The headline of a notification. {subject} and {host} stand for the subject and, with the scope MEMBER, the
 *           member. Of "[is/was]", an open problem has the first form and a recovery the second.
 * meaning   What has happened, in Markdown. Only the manual has it, because a notification has the problem's own text.
 * advice    What to do, in Markdown. Notifications, `kapacitor status` and the console have it without the
 * links. */

/* clang-format off */
/*   constant, name, tag, scope, severity, show, alert, lasts, title, meaning, advice */

/* Members of the cluster. */
KIND(MEMBER_DOWN, "MemberDown", "member", CLUSTER, CRITICAL, 4, 24, POLLED,
     "{subject} [is/was] down",
     "The member does not answer, refuses or keeps losing the connection, or runs an [incompatible "
     "version](upgrade.md). "
     "In a network partition, each side reports the other.",
     "Start the member, or [replace it](repair.md). If it is running, check the network between the members.")
KIND(MEMBER_STOPPED, "MemberStopped", "member", CLUSTER, ERROR, 0, 300, POLLED,
     "{subject} [is/was] stopped",
     "The member was shut down normally, and has not come back.",
     "Start the member, or remove it with `kapacitor member remove`.")
KIND(MEMBER_DEGRADED, "MemberDegraded", "member", CLUSTER, ERROR, 10, 45, POLLED,
     "{subject} [is/was] degraded",
     "Gossip or definitions do not reach the member, it is much slower than the others, or its `[[kafka-input]]` "
     "sections differ from theirs.",
     "Check the member's [ports](cluster.md#ports), its disk and its load, and compare its configuration with that of "
     "the others.")
KIND(MEMBER_NOT_READY, "MemberNotReady", "member", CLUSTER, CRITICAL, 10, 60, POLLED,
     "{subject} [is/was] not ready",
     "Its [`/ready`](monitoring.md#health-checks) fails, or new tasks wait.",
     "Look for the cause in the member's log. Stop no other member until this one is ready. "
     "Tasks start slowly while `WritesRefused` lasts.")
KIND(SERVER_REMOVED, "ServerRemoved", "", MEMBER, CRITICAL, 0, NEVER, POLLED,
     "{host} [is/was] removed from its cluster",
     "The [removed server](cluster.md#removing-members) refuses writes and sends nothing.",
     "Take the server out of your clients' lists and stop it, unless you add it again or use it alone.")
KIND(CLOCKS_DIFFER, "ClocksDiffer", "member", CLUSTER, ERROR, 4, 60, POLLED,
     "The clocks of the members [differ/differed]",
     "The clock of a member is more than 10 s ahead of the others, or behind them.",
     "Correct the wrong clock, and check that NTP runs on all members.")
KIND(ZONES_DIFFER, "ZonesDiffer", "", CLUSTER, ERROR, 0, 60, POLLED,
     "The time zones of the members [differ/differed]",
     "The replicas of a task disagree about `hour()` and `cron()`.",
     "Give all members the same `TZ`, and restart those that you have changed.")
KIND(SETTINGS_DIFFER, "SettingsDiffer", "setting", CLUSTER, WARNING, 4, 60, POLLED,
     "The members [differ/differed] in {subject}",
     "The members have [different settings](../concepts/cluster.md#settings-and-files) for a service or for rules, or "
     "different files for `sideload`.",
     "Give all members the same settings and files, and send SIGHUP. Keys outside the services need a restart.")
KIND(JOIN_FAILS, "JoinFails", "", CLUSTER, ERROR, 10, 120, POLLED,
     "A server [is/was] outside the cluster",
     "A server that `join` or `gossip-join` names is not a member, so it would repeat every alert.",
     "[Add the server to the cluster](cluster.md#forming-a-cluster-by-configuration), or remove it from the "
     "configuration.")

/* Incoming writes and other inputs. */
KIND(LINES_WITHOUT_TIME, "LinesWithoutTime", "database", CLUSTER, WARNING, 0, NEVER, 3600,
     "Lines for the database {subject} may [count/have counted] twice",
     "In the last hour, equal lines without a timestamp have reached several members, and each of them has counted.",
     "Say whether such lines are copies, with [`kapacitor equal-points`](../reference/cluster.md#equal-points).")
KIND(WRITES_REFUSED, "WritesRefused", "database", CLUSTER, CRITICAL, 0, 60, 30,
     "Writes to the database {subject} [are/were] refused",
     "More points arrive than the tasks can process, so [writers get the status 503](../guides/writers.md), or "
     "keep waiting and may drop points. Or a writer exceeds a [limit](../reference/limits.md).",
     "If the problem names a remedy, follow it. Otherwise find the costly task with `kapacitor task top`, and simplify "
     "or disable it, or add processors.")
KIND(INPUT_BEHIND, "InputBehind", "input", CLUSTER, CRITICAL, 10, 60, 0,
     "The Kafka input {subject} [is/was] behind",
     "A partition of [Kafka](../guides/inputs.md#kafka) is unreachable or waits for an open transaction, or the "
     "tasks do not keep up with it.",
     "Check the brokers. If they work, find the costly task with `kapacitor task top`.")
KIND(OFFSETS_UNCOMMITTED, "OffsetsUncommitted", "input", CLUSTER, ERROR, 20, 120, 0,
     "The Kafka input {subject} [cannot/could not] commit its offsets",
     "The input log cannot be synced, or the brokers refuse the commit.",
     "Check the disk of `data_dir`, and the permissions of the consumer group.")
KIND(MESSAGES_SKIPPED, "MessagesSkipped", "input", CLUSTER, WARNING, 0, 60, 60,
     "The Kafka input {subject} [skips/skipped] messages",
     "Some messages are not valid line protocol, cannot be decompressed, or exceed 64 MiB.",
     "Find the messages in the server's log, and correct their producer.")
KIND(MESSAGES_LOST, "MessagesLost", "input", CLUSTER, CRITICAL, 0, 0, 300,
     "The Kafka input {subject} [has/had] lost messages",
     "Kafka has deleted unread messages, and reading continues at the oldest one. Or a partition has [become "
     "shorter or was replaced](../internals/cluster.md#kafka), or a server without its input log has skipped old "
     "messages.",
     "Check whether alerts were missed in that time. Keep messages in Kafka for longer than an outage can last.")
KIND(PARTITIONS_CHANGED, "PartitionsChanged", "input", CLUSTER, CRITICAL, 0, 0, 3600,
     "Hosts of the Kafka input {subject} [have/had] changed their cells",
     "The number of partitions has changed, which [cells](scaling.md) cannot follow. This is shown for up to an hour.",
     "Find the live hosts that a cell reports as dead or no longer gets data from, and [retire "
     "them](scaling.md#if-partitions-were-added) in that cell, not at the top. Add no more partitions.")
KIND(CELL_SILENT, "CellSilent", "cell", CLUSTER, ERROR, 0, 0, POLLED,
     "Cell {subject} [does/did] not repeat its alerts",
     "The `timeout` of a [cell](scaling.md) has passed. Its alerts stay open at the top, without data.",
     "Start the cell, or check that it reaches the top. If you have removed it, end its alerts, or retire their hosts.")
KIND(DEADMAN_SUSPENDED, "DeadmanSuspended", "task", CLUSTER, WARNING, 0, 120, 0,
     "The task {subject} [does/did] not report silent hosts",
     "Its `deadman` has skipped an interval, because the server was paused, writes were refused or a Kafka input was "
     "behind.",
     "Solve the problem `WritesRefused` or `InputBehind`, if one is open. The `deadman` then continues by itself.")
KIND(SILENT_HOSTS_HIDDEN, "SilentHostsHidden", "task", CLUSTER, CRITICAL, 0, 90, 0,
     "The task {subject} [keeps/kept] leaving out silent hosts",
     "Its `deadman` was suspended in three intervals in a row, by faults that were each too short for an alert. A host "
     "may be dead.",
     "Check the hosts. Find the costly task with `kapacitor task top`, or add processors.")

/* Crash recovery and state transfer. */
KIND(INPUT_LOG_SHORT, "InputLogShort", "", MEMBER, WARNING, 0, NEVER, 0,
     "The input log of {host} [is/was] too small",
     "The input log holds less time than the longest window of a task.",
     "Raise `[input] size`.")
KIND(SERVER_KILLED, "ServerKilled", "", MEMBER, WARNING, 0, VARIES, 300,
     "The server on {host} was killed",
     "The process was killed, or its machine has failed. This is shown for 5 minutes, and alerts after three kills "
     "that were less than an hour apart.",
     "Check in the kernel's log whether the machine ran out of memory.")
KIND(REPLAY_SKIPPED, "ReplaySkipped", "", MEMBER, ERROR, 0, 0, 300,
     "{host} [has/had] started without its latest points",
     "Two starts in a row were killed while they restored large states, so this one has not replayed the input log. "
     "After three, the largest checkpoints are discarded too.",
     "Give the server more memory, or reduce the state of the named task.")
KIND(TASKS_LACK_POINTS, "TasksLackPoints", "", MEMBER, WARNING, 0, 0, 300,
     "Tasks on {host} [lack/lacked] points",
     "In the last 5 minutes, tasks have started with a [gap in their "
     "input](../internals/tasks.md#outputs-after-a-crash).",
     "Find the tasks in the server's log, and check whether they have missed an alert.")

/* Tasks. */
KIND(TASK_FAILS, "TaskFails", "task", CLUSTER, CRITICAL, 0, VARIES, POLLED,
     "The task {subject} [is/was] failing",
     "The task [cannot run, or its points fail](../internals/tasks.md#restarts-after-a-failure), so it misses "
     "alerts. If only the points of some hosts fail, the problem names them.",
     "Run `kapacitor task explain` for the task, and correct its script or its data.")
KIND(GROUPS_FAIL, "GroupsFail", "task", CLUSTER, WARNING, 0, 300, POLLED,
     "The task {subject} [does/did] not watch some groups",
     "All points of the named groups have failed at a node for 30 s, usually because they lack a field.",
     "Give the field a value with [`default()`](../nodes/default.md), or leave these series out with `where()`.")
KIND(JOIN_DROPS, "JoinDrops", "task", CLUSTER, WARNING, 0, NEVER, POLLED,
     "A join of the task {subject} [matches/matched] nothing",
     "The join has received points for a minute, and for twice its longest earlier pause, without finding a match.",
     "Give both sides the same groups, and the same times with [`tolerance()`](../nodes/join.md) or aligned windows.")
KIND(LATE_ROWS, "LateRows", "task", CLUSTER, WARNING, 0, 300, 0,
     "The task {subject} [queries/queried] too early",
     "An InfluxQL query keeps finding nothing, but a time range that it has read has got rows since then, so it misses "
     "alerts.",
     "Give the query the [`offset()`](../nodes/query.md) that the problem names, or correct the clocks of the writers.")
KIND(DATA_STOPPED, "DataStopped", "", CLUSTER, ERROR, 0, 300, POLLED,
     "Data [have/had] stopped arriving",
     "Stream tasks have had no points for [twice their usual interval](../internals/tasks.md#data-that-stop).",
     "[Check the writers](../guides/troubleshooting.md), such as Telegraf. If the data are rare by nature, mark them "
     "with [`from().rare()`](../nodes/from.md).")
KIND(NO_DATA, "NoData", "", CLUSTER, ERROR, 0, 300, POLLED,
     "Tasks [have/had] received no data",
     "For 75 s since their start, stream tasks have had no points, or an InfluxQL query no rows. A query may be empty "
     "if it counts, has a limit in its `WHERE`, or has `fillAbsent()`.",
     "Compare the database and measurement of the tasks with what is written. If the data are rare by nature, mark "
     "them with [`from().rare()`](../nodes/from.md). If a [subscription](../guides/influxdb.md#subscriptions) has "
     "never delivered, read InfluxDB's log: for HTTPS it needs `ca-certs` in its section `[subscriber]`.")
KIND(GROUPS_GROW, "GroupsGrow", "task", CLUSTER, ERROR, 0, 60, POLLED,
     "The task {subject} [keeps/kept] groups without data",
     "They take more and more memory.",
     "[Retire](../guides/hosts.md) what is gone, or group by fewer tags. The groups of an alerting rule "
     "expire unless they have an open alert.")
KIND(LOAD_FAILS, "LoadFails", "files", CLUSTER, ERROR, 0, 60, 0,
     "A change of the {subject} [is/was] not applied",
     "The configuration, a secret, a certificate or a file of the load directory cannot be "
     "[read](server.md#reloading). "
     "The previous state stays in effect.",
     "Correct the file that the server's log names. If you have removed or emptied it on purpose, send the server "
     "SIGHUP.")
KIND(OUTPUT_WAITS, "OutputWaits", "influxdb", CLUSTER, ERROR, 0, 0, POLLED,
     "InfluxDB {subject} [accepts/accepted] no points",
     "Points of `influxDBOut` have waited for a minute.",
     "Check InfluxDB. Meanwhile the points wait in [queues](../guides/influxdb.md#writing-back), which "
     "`kapacitor queue list` shows.")

/* Memory. */
KIND(MEMORY_LOW, "MemoryLow", "", MEMBER, WARNING, 0, 120, 0,
     "{host} [is/was] low on memory",
     "The server uses 70 % of its [memory](server.md#memory).",
     "Give the server more memory, shorten the windows of the largest tasks in `kapacitor task top`, or end a storm "
     "of alerts.")
KIND(GROUPS_REFUSED, "GroupsRefused", "task", CLUSTER, CRITICAL, 0, 0, 150,
     "The task {subject} [refuses/refused] new groups",
     "It has no [memory](server.md#memory) for them, and does not watch them.",
     "Remove the named tag from the data, or from the task's `groupBy`.")

/* Queries and scrapes. */
KIND(STORE_FAILS, "StoreFails", "store", CLUSTER, CRITICAL, 3, 30, 0,
     "Queries to {subject} [are/were] failing",
     "The [queries](../guides/influxdb.md#queries) fail, or are two intervals behind. This stands for all tasks of "
     "the store.",
     "Check that the store is running, reachable and not overloaded.")
KIND(SCRAPER_FAILS, "ScraperFails", "scraper", CLUSTER, CRITICAL, 0, 30, 0,
     "The scraper {subject} [reaches/reached] no target",
     "None of its targets answers, or its discovery section is missing.",
     "Check the targets, and the scraper's `discoverer-id` and `discoverer-service`.")
KIND(SCRAPER_LATE, "ScraperLate", "scraper", MEMBER, ERROR, 5, 30, 60,
     "The scraper {subject} on {host} [is/was] late",
     "The server is too busy to keep the scraper's interval.",
     "Raise `scrape-interval`, or add processors.")
KIND(DISCOVERY_FAILS, "DiscoveryFails", "discovery", CLUSTER, ERROR, 0, 30, 0,
     "The discovery {subject} [is/was] failing",
     "The discovery fails, or has hung for a minute. The previous targets are still scraped.",
     "Check the service that it asks, and the address and credentials in its section.")

/* Requests of tasks, user-defined functions (UDFs) and sideloads. */
KIND(REQUESTS_FAIL, "RequestsFail", "destination", CLUSTER, ERROR, 5, 60, 600,
     "Requests to {subject} [are/were] failing",
     "Requests of `httpPost` or an autoscaler fail, or wait for more than 30 s.",
     "Check that the endpoint is running, and accepts the task's requests.")
KIND(QUEUE_OVERFLOWS, "QueueOverflows", "task", CLUSTER, CRITICAL, 0, 0, 60,
     "The task {subject} [drops/dropped] points",
     "An endpoint or a user-defined function was too slow in the last minute.",
     "Make the receiver faster, or send it batches or fewer points.")
KIND(UDF_UNREACHABLE, "UDFUnreachable", "socket", CLUSTER, CRITICAL, 3, 30, 30,
     "The user-defined function at {subject} [is/was] unreachable",
     "Tasks cannot connect to the socket of their [function](../guides/udf.md).",
     "Start the program that listens on the socket.")
KIND(SIDELOAD_FAILS, "SideloadFails", "source", CLUSTER, ERROR, 0, 0, 0,
     "The sideload source {subject} [is/was] faulty",
     "Its reload has failed, and the previous values apply. Or a point has met a value of the wrong type, and the "
     "default applies.",
     "Correct the source, and reload it.")

/* Alert handlers and on-call schedules. */
KIND(HANDLER_FAILS, "HandlerFails", "of/handler", CLUSTER, CRITICAL, 0, VARIES, POLLED,
     "The handler {subject} [is/was] failing",
     "The handler's service accepts nothing, or has refused an open alert. More than three handlers with the same "
     "error are one problem.",
     "Check the service, and the handler's URL and credentials. Correcting them sends the open alerts. Otherwise "
     "send its [dead letters](../concepts/alerts.md#dead-letters) with `kapacitor dead-letter replay`.")
KIND(DEFINITION_SUSPECT, "DefinitionSuspect", "definition", CLUSTER, WARNING, 0, NEVER, POLLED,
     "The {subject} [may be/may have been] a mistake",
     "A handler lacks its service, recipient or schedule, no handler of a topic matches an open alert, or a silence "
     "matches no alert or nearly all.",
     "Unless that is intended, correct the handler or its service, give the topic a [fallback "
     "handler](../guides/routing.md#3-catch-the-rest), or replace the silence.")
KIND(TEXT_FAILS, "TextFails", "of/handler", CLUSTER, WARNING, 0, 0, 3600,
     "A template of the handler {subject} [is/was] failing",
     "It has sent a default in place of its [`title` or `text`](../guides/groups.md#title-and-text).",
     "Correct the template.")
KIND(NOBODY_REACHED, "NobodyReached", "of/schedule", CLUSTER, CRITICAL, 0, VARIES, POLLED,
     "An alert of {subject} [has/had] reached nobody",
     "The [escalation](../guides/oncall.md#escalation) of an open alert has reached nobody, or its schedule does not "
     "exist. Or no handler has the alert, because a [`match`](../guides/routing.md#selecting-events) needs a tag "
     "that it lacks, or the handler was defined later. The problem lasts until the alert is sent. "
     "After `kapacitor alert end`, the task raises the alert anew.",
     "Attend to the alert yourself. Then correct the schedule or the `match`, or add a fallback handler.")
KIND(NOBODY_ANSWERED, "NobodyAnswered", "of/schedule", CLUSTER, WARNING, 0, NEVER, POLLED,
     "A critical alert of {subject} [has/had] run out of steps",
     "All steps of the [escalation](../guides/oncall.md#escalation) were taken, and nobody has acknowledged the alert. "
     "Its schedule says `repeat: never`, so nobody is paged again.",
     "Attend to the alert, and acknowledge it. Remove `repeat: never` from the schedule.")
KIND(CALENDAR_FAILS, "CalendarFails", "schedule", CLUSTER, ERROR, 0, 120, 0,
     "The calendar of the schedule {subject} [is/was] unreadable",
     "The last copy of the [calendar](../reference/calendars.md#calendars) is used, if there is one.",
     "Check the calendar's URL and its provider.")
KIND(NOT_MONITORED, "NotMonitored", "", CLUSTER, WARNING, 0, NEVER, POLLED,
     "Nobody [is/was] told about the server's problems",
     "The topic `kapacitor` has no handler, and no other handler can stand in.",
     "[Define a handler](monitoring.md#alerts-about-the-server) for the topic `kapacitor`.")

/* Programs that send alerts. */
KIND(RESPONDER_UNKNOWN, "ResponderUnknown", "responder", CLUSTER, WARNING, 0, NEVER, 86400,
     "The responder {subject} [is/was] unknown",
     "In the last day, an alert has [named a responder](../guides/senders.md#who-is-paged) that fits no topic, "
     "schedule or person, fits several, or is beyond the limit. It went to the default topic.",
     "Correct the name in the sender, define a schedule with that name, or add it to a person's `names`.")
KIND(POSTS_EXPIRED, "PostsExpired", "sender", CLUSTER, CRITICAL, 0, 0, 300,
     "Alerts of {subject} [arrive/arrived] expired",
     "The sender repeats an alert in Alertmanager's format, and each post has ended by the server's clock. Its open "
     "alerts stay open, but new ones page nobody.",
     "Correct the clock of the sender or of the server, and check that NTP runs on both.")
KIND(TEXTS_CUT, "TextsCut", "sender", CLUSTER, WARNING, 0, 0, 150,
     "Alerts of {subject} [lose/lost] their long texts",
     "[Memory is short or the alerts are too large](../reference/limits.md), so the sender's texts are cut.",
     "Make the sender send fewer or shorter texts. If memory is short, end old alerts with `kapacitor alert end`.")
KIND(ALERTS_REFUSED, "AlertsRefused", "sender", CLUSTER, CRITICAL, 0, 0, 150,
     "New alerts of {subject} [are/were] refused",
     "The sender's alerts or pings have been refused for 30 s, or one has met a "
     "[limit](../reference/limits.md) of memory or open alerts. They page nobody.",
     "Correct what the message names. At a limit, end old alerts with `kapacitor alert end`, and make the sender "
     "close its alerts.")

/* The server process and its files. */
KIND(SERVER_CRASHED, "ServerCrashed", "", MEMBER, ERROR, 0, 0, POLLED,
     "The server on {host} [has/had] crashed",
     "This is shown for an hour after the next start.",
     "Report the crash, with the [stack from the server's log](crashes.md).")
KIND(QUARANTINED, "Quarantined", "work", CLUSTER, CRITICAL, 0, 0, POLLED,
     "{subject} [is/was] quarantined",
     "This work has caused two crashes, so the server no longer does it.",
     "Change it, and [retry it](crashes.md#quarantine). `kapacitor crash list` shows the crashes.")
KIND(DISK_FAILS, "DiskFails", "", MEMBER, CRITICAL, 0, 30, POLLED,
     "{host} [cannot/could not] write to its disk",
     "Nothing can be written to `data_dir`, or its disk has not responded for 10 s. Alerting continues in memory.",
     "[Make room](server.md#a-full-disk) in `data_dir`, or repair the disk.")
KIND(SYNC_FAILED, "SyncFailed", "", MEMBER, ERROR, 0, 0, 300,
     "The disk of {host} [has/had] lost a write",
     "This is shown for 5 minutes.",
     "Look for errors of the disk in the kernel's log.")
KIND(FILE_DAMAGED, "FileDamaged", "file", MEMBER, ERROR, 0, 30, POLLED,
     "The file {subject} on {host} [is/was] damaged",
     "The server has written a report about it.",
     "Check the disk. Then delete the [report of the damage](../reference/data-dir.md#damaged-files), which ends "
     "this problem.")
KIND(INPUT_LOG_INCOMPLETE, "InputLogIncomplete", "", MEMBER, WARNING, 0, 300, POLLED,
     "The input log of {host} [is/was] incomplete",
     "The [input log](../reference/data-dir.md#the-input-log) leaves out points.",
     "Check that the disk has room, and is fast enough for the rate of writes.")
KIND(LOG_LINES_DROPPED, "LogLinesDropped", "", MEMBER, WARNING, 0, 0, 60,
     "{host} [drops/dropped] lines of its log",
     "[The log](monitoring.md#the-log) has stalled in the last minute.",
     "Check the program that reads the log, or the disk of the log file.")
KIND(CONNECTIONS_WAIT, "ConnectionsWait", "", MEMBER, CRITICAL, 0, 0, 60,
     "{host} [is/was] short of connections",
     "In the last minute, nearly all [HTTP connections](../reference/limits.md#resources) were in use, so that clients "
     "had to reconnect. Or the server lacked file descriptors, memory or the time for TLS handshakes to accept them.",
     "Raise the limit of open files, with `LimitNOFILE` or `ulimit -n`, or raise `[http] max-connections`. For "
     "handshakes, use a certificate with an ECDSA key.")
KIND(SHADOW_MODE, "ShadowMode", "", MEMBER, ERROR, 0, NEVER, POLLED,
     "{host} [is/was] in shadow mode",
     "The server sends nothing during a [trial](../start/migration.md#a-trial-beside-production).",
     "Start the server without shadow mode when the trial is over.")

/* Certificates and access control. */
KIND(CERTIFICATE_EXPIRES, "CertificateExpires", "key", MEMBER, WARNING, 0, 60, POLLED,
     "The certificate {subject} of {host} [is/was] about to expire",
     "The certificate expires within 14 days.",
     "[Replace the certificate](repair.md#keys).")
KIND(CERTIFICATE_EXPIRED, "CertificateExpired", "key", MEMBER, CRITICAL, 0, 0, POLLED,
     "The certificate {subject} of {host} [has/had] expired",
     "Peers that verify the certificate refuse new connections.",
     "[Replace the certificate](repair.md#keys).")
KIND(MAIL_PASSWORD_EXPOSED, "MailPasswordExposed", "", CLUSTER, WARNING, 0, 0, 0,
     "The mail password [crosses/crossed] the network as plain text",
     "The mail server [offers no TLS](../handlers/smtp.md), so a new member would not log in. The problem ends with "
     "the first mail after the correction, or at a restart.",
     "Use a port with TLS, and change the password. To accept the risk instead, set `[smtp] plain-login-host` to the "
     "server's name on all members.")
KIND(TOKEN_EXPIRES, "TokenExpires", "user/token", CLUSTER, WARNING, 0, VARIES, POLLED,
     "The token {subject} [is/was] about to expire",
     "A token that is in use expires within 14 days, or a rotated secret is still in use. The alert waits for half of "
     "the lifetime or overlap.",
     "[Extend the token](users.md#tokens) with `kapacitor token extend`, or delete it if it is no longer needed. After "
     "a rotation, give all programs the new secret.")
KIND(TOKEN_REFUSED, "TokenRefused", "user/token", CLUSTER, CRITICAL, 0, VARIES, POLLED,
     "The token {subject} [is/was] refused",
     "For 30 s, a program has sent points or alerts with a token that has expired, has been deleted or lacks a "
     "permission.",
     "[Extend an expired token](users.md#tokens) with `kapacitor token extend`, which keeps its secret. Otherwise give "
     "its user the permission back, or give the program a new token.")
KIND(PASSWORD_REFUSED, "PasswordRefused", "user", CLUSTER, CRITICAL, 0, VARIES, POLLED,
     "Data from the user {subject} [are/were] refused",
     "For 30 s, a program has sent points, alerts or pings with a password that no longer works. The user `anonymous` "
     "stands for programs that [needed none](security.md#who-may-do-what) before, and for unknown senders of alerts.",
     "Give the program a [token](users.md#tokens) of its own, or undo the change of its user.")
KIND(TOKENS_MISSING, "TokensMissing", "callers", MEMBER, WARNING, 0, NEVER, POLLED,
     "{host} [has/had] {subject} callers without a token",
     "Callers are `accepted` while the site has the user [`anonymous`](security.md#senders-without-credentials). "
     "They count as `refused` if they keep sending data, and have never been accepted.",
     "Give each listed caller that is yours a [token](users.md#tokens). If the user `anonymous` exists, then run "
     "`kapacitor user delete anonymous`.")

/* clang-format on */
