/* The command line of `kapacitor`: each form that users can type, with its help (see client/command_line/syntax.h).
 *
 * A form that acts on a kind of object is a noun in the singular and a verb. The verbs are the same for all nouns:
 * list, show, delete, define (create or change) and add (create). The positional fields are the name, the summary, the
 * arguments, an example, and the command that runs. */
#include "client/ctl/ctl.h"
#include "commands.h"

#define PATTERNS "ID-OR-PATTERN..."
#define ANY_PATTERNS "[ID-OR-PATTERN...]"
#define ALERT_NAME "ALERT is what 'alert list' shows, such as 'DiskFull on db-07', or its ID, or TOPIC/ID."
#define ALERT_NAMES ALERT_NAME " The ID of an incident stands for its alerts."
#define PASSWORD "The password is asked for, or taken from the first line of standard input."

static const struct kap_syntax responding[] = {
    { "alert", "List, acknowledge, explain and end alerts." },
    { "alert list", "List the open alerts.", "[FILTER...]", "'host=db-*' level=critical", "alerts list",
      "state no-data for json" },
    { "alert ack", "Acknowledge alerts, which stops their escalation.", "ALERT...",
      "-by ann -note 'replacing the disk' disk/db-07", "alerts ack", "by to for note", "<alerts>", ALERT_NAMES },
    { "alert why", "Explain who was notified of an alert, and who was not.", "ALERT", "-at 03:05 disk/db-07",
      "alerts why", "at json", "<alerts>", ALERT_NAME },
    { "alert unack", "Withdraw the acknowledgement of alerts.", "ALERT...", "disk/db-07", "alerts unack", "",
      "<alerts>", ALERT_NAMES },
    { "alert escalate", "Notify the next people now.", "ALERT...", "disk/db-07", "alerts escalate", "", "<alerts>",
      ALERT_NAMES },
    { "alert raise", "Page a team or a person by hand.", "TOPIC|SCHEDULE MESSAGE [TAG=VALUE...]",
      "db 'The shop cannot write orders'", "alerts raise", "by level details json", "<paged> level=",
      "The alert stays open until somebody runs 'alert end'. A name means both the topic and the schedule, or "
      "else a person, and schedule:NAME only the schedule. The exit code is 3 if nobody is notified." },
    { "alert end", "End alerts that will not recover by themselves.", "ALERT... | FILTER... | -no-data [FILTER...]",
      "disk/db-07", "alerts end", "by state no-data for", "<alerts>",
      ALERT_NAMES " A FILTER needs a term such as host=db-07, and ends the alerts that 'alert list' shows for it." },
    { "alert retire", "Remove hosts or devices from all rules, and end their alerts.",
      "HOST... | TAG=VALUE[,TAG=VALUE]...", "db-07", "alerts retire", "by for dry-run json",
      .details = "A name or value with * or ? stands for all that match it now, whether they have data or not. To "
                 "undo a mistake, repeat the command with -for 0s." },
    { "alert route", "Show who would be notified of such an alert.", "TOPIC [TAG=VALUE...] [level=LEVEL] [task=ID]",
      "disk team=db level=warning", "alerts route", "json",
      "<topics> level=|task=", "The exit code is 3 if nobody would be notified." },
    { "alert report", "Summarize the incidents and pages of a shift, or of any other range.", "[FILTER...]",
      "-last 14d -zone Europe/Berlin team=db", "alerts report", "last from to zone by csv json" },
    { "alert end-links", "Revoke the links in all past notifications.", "", "", "alerts end-links", "" },
    { "incident", "List and acknowledge groups of related alerts." },
    { "incident list", "List the incidents.", "", "-last 24h", NULL, "last json" },
    { "incident show", "List the alerts of an incident.", "ID", "5f0c2a9e41d7b386", NULL, "json", "<incidents>" },
    { "incident ack", "Acknowledge incidents with all their alerts.", "ID...", "-by ann 5f0c2a9e41d7b386", NULL,
      "by to for note", "<incidents>" },
    { "incident unack", "Withdraw the acknowledgement of incidents.", "ID...", "5f0c2a9e41d7b386", NULL, "",
      "<incidents>" },
    { "silence", "Mute alerts for a time." },
    { "silence list", "List the silences.", "", "", NULL, "json" },
    { "silence add", "Mute the matching alerts, and print the silence's ID.", "[FILTER...] [DURATION]",
      "-comment deploy topic=cpu 'host=web*' 2h" },
    { "silence import", "Take over the silences of an Alertmanager.", "URL", "http://alertmanager:9093", NULL, "" },
    { "silence delete", "End silences.", "ID...", "deploy", "silence remove", "", "<silences>" },
    { "oncall", "Show who is on call, and override shifts." },
    { "oncall list", "Show who is on call in each schedule.", "", "", NULL, "json" },
    { "oncall people", "List the people and their contacts.", "", "", NULL, "json" },
    { "oncall override", "Put a person on call for a time.", "-to TIME SCHEDULE PERSON",
      "-to '2030-01-07 09:00' ops ben", NULL, "from to away tell json", "<schedules> <people>" },
    { "oncall away", "Mark a person as away, and list the shifts that this leaves open.", "-to TIME PERSON",
      "-from 2030-01-07 -to 14d ann", NULL, "from to json", "<people>" },
    { "oncall cover", "Put a person on call for the shifts that an absence leaves open.", "ABSENCE-ID PERSON",
      "-tell 01b8f3a2-5c00-7d1e-9a44-6f2b7c90d1e3 ben", NULL, "tell json", "<absences> <people>" },
    { "oncall test", "Send a test message to each contact of a person.", "PERSON", "ann", NULL, "json", "<people>" },
    { "oncall check", "List the problems of schedules and people.", "", "", NULL, "json",
      .details = "The exit code is 3 if there are any." },
    { "oncall delete", "Delete a person with the login, a schedule, an override or an absence.",
      "person|schedule|override|absence|succession ID", "person -successor ben ann", "oncall remove",
      "successor plan force", "person|schedule|override|absence|succession <on-call>" },
    { 0 },
};

static const struct kap_syntax rules[] = {
    { "task", "Define, start, stop and inspect tasks." },
    { "task list", "List tasks.", ANY_PATTERNS, "'cpu*'", "list tasks", .values = "<tasks>" },
    { "task show", "Show a task.", "TASK-ID", "cpu_alert", "show", .values = "<tasks>" },
    { "task define", "Create or change a task.", "TASK-ID", "cpu_alert -tick cpu.tick -dbrp telegraf.autogen", "define",
      NULL, "<tasks>?", "A running task is reloaded. Omitted options keep their values." },
    { "task delete", "Delete tasks.", PATTERNS, "cpu_alert", "delete tasks", .values = "<tasks>" },
    { "task enable", "Enable tasks and start them on live data.", PATTERNS, "cpu_alert", "enable",
      .values = "<tasks>?" },
    { "task disable", "Stop tasks.", PATTERNS, "'staging_*'", "disable", .values = "<tasks>?" },
    { "task reload", "Restart tasks with their current definition.", PATTERNS, "cpu_alert", "reload",
      .values = "<tasks>?" },
    { "task versions", "List or restore the versions of a task.", "TASK-ID", "-restore 3 cpu_alert", "versions",
      .values = "<tasks>" },
    { "task explain", "Show what each node does, and why it drops points.", "TASK-ID", "cpu_alert", "explain",
      .values = "<tasks>" },
    { "task trace", "Follow points through the nodes of a running task.", "TASK-ID", "-count 5 cpu_alert", "trace",
      .values = "<tasks>" },
    { "task logs", "Follow the log of a task.", "TASK-ID [NAME=VALUE...]", "cpu_alert node=log5", "watch",
      .values = "<tasks> node=|lvl=" },
    { "task top", "List tasks by their processor time, with their memory.", ANY_PATTERNS, "-interval 10s", "top",
      .values = "<tasks>" },
    { "template", "Define the scripts that several tasks share." },
    { "template list", "List templates.", ANY_PATTERNS, "", "list templates", .values = "<templates>" },
    { "template show", "Show a template.", "TEMPLATE-ID", "threshold", "show-template", .values = "<templates>" },
    { "template define", "Create or change a template, and reload its tasks.", "TEMPLATE-ID",
      "threshold -tick threshold.tick", "define-template", .values = "<templates>?" },
    { "template delete", "Delete templates.", PATTERNS, "threshold", "delete templates", .values = "<templates>" },
    { "recording", "Record data for replays." },
    { "recording list", "List recordings.", ANY_PATTERNS, "", "list recordings", .values = "<recordings>" },
    { "recording add", "Record live data or a query, and print the ID.", "stream|batch|query",
      "stream -task cpu_alert -duration 1m", "record", NULL, "stream|batch|query",
      "stream needs -task and -duration. batch needs -task, and -start or -past. query needs -query and -type." },
    { "recording delete", "Delete recordings.", PATTERNS, "monday", "delete recordings", .values = "<recordings>" },
    { "replay", "Run a task on recorded or queried data." },
    { "replay list", "List replays.", ANY_PATTERNS, "", "list replays", .values = "<replays>" },
    { "replay add", "Replay a recording to a task, and print the ID.", "-recording ID -task ID",
      "-recording monday -task cpu_alert", "replay" },
    { "replay live", "Replay queries to a task, and print the ID.", "batch|query -task ID",
      "batch -task cpu_alert -past 1h", "replay-live", NULL, "batch|query",
      "batch needs -start or -past. query needs -query." },
    { "replay delete", "Delete replays.", PATTERNS, "'*'", "delete replays", .values = "<replays>" },
    { 0 },
};

static const struct kap_syntax notifications[] = {
    { "topic", "Inspect the topics that tasks send their alerts to." },
    { "topic list", "List topics.", ANY_PATTERNS, "", "list topics", .values = "<topics>" },
    { "topic show", "Show a topic with its events.", "TOPIC", "cpu", "show-topic", .values = "<topics>" },
    { "topic delete", "Delete topics.", PATTERNS, "cpu", "delete topics", .values = "<topics>" },
    { "handler", "Define who is notified of the alerts of a topic." },
    { "handler list", "List handlers.", "[TOPIC [ID-OR-PATTERN...]]", "cpu", "list topic-handlers",
      .values = "<topics> <handlers>" },
    { "handler show", "Show a handler.", "TOPIC ID | TOPIC/ID", "cpu slack", "show-topic-handler",
      .values = "<topics> <handlers>" },
    { "handler define", "Create or change the handlers of a YAML or JSON file.", "FILE", "slack.yaml",
      "define-topic-handler", .values = "<files>" },
    { "handler delete", "Delete handlers.", "TOPIC ID-OR-PATTERN... | TOPIC/ID", "cpu slack", "delete topic-handlers",
      .values = "<topics> <handlers>" },
    { "heartbeat", "Watch jobs that have to report in regularly." },
    { "heartbeat list", "List the heartbeats with their last pings.", "", "", NULL, "json",
      .details = "To declare one, put a file into the folder heartbeats, and run 'kapacitor apply'." },
    { "heartbeat ping", "Report that jobs have run.", "NAME...", "backup", NULL, "" },
    { "heartbeat delete", "Delete heartbeats, and end their alerts.", "NAME...", "backup", NULL, "" },
    { "service", "Test Slack, mail and the other services." },
    { "service list", "List the services that can be tested.", "[PATTERN...]", "", "list service-tests",
      .values = "<services>" },
    { "service test", "Try services once, with their current configuration.", "SERVICE-OR-PATTERN...", "slack smtp",
      "service-tests", .values = "<services>" },
    { "delivery", "List the notifications that wait to be sent." },
    { "delivery list", "List pending deliveries with their last responses.", "", "", "deliveries" },
    { "dead-letter", "List, resend and delete notifications that have failed." },
    { "dead-letter list", "List the deliveries that have failed permanently.", "", "", "dead-letters list" },
    { "dead-letter replay", "Send failed deliveries again.", "all|ID...", "all", "dead-letters replay", "", "all" },
    { "dead-letter delete", "Delete failed deliveries.", "all|ID...", "17", "dead-letters delete", "", "all" },
    { 0 },
};

static const struct kap_syntax files[] = {
    { "check", "Find mistakes in files or a directory, without a server.", "FILE|DIR...", "-strict site",
      .values = "<files>", .details = "The exit code is 1 if there are errors." },
    { "test", "Run tasks on sample data, without a server.", "FILE.test.yaml|DIR...", "site/tasks", .values = "<files>",
      .details = "The exit code is 1 if the results differ from the expected ones." },
    { "backtest", "Show what a rule would have sent on past data.", "SCRIPT|RULE-FILE|TASK", "cpu.tick -last 7d",
      .values = "<files>",
      .details = "Nothing is sent or written. The exit code is 1 if the options are invalid, the rule or the data "
                 "cannot be read, or a node fails for each point that reaches it. Errors in from().where() are only "
                 "reported." },
    { "apply", "Make the server match a directory of definitions.", "DIR", "-plan site", .values = "<files>" },
    { "export", "Write the server's definitions to a directory for apply.", "DIR", "-services site",
      .values = "<files>",
      .details =
          "Keys go into DIR/secrets, which Git ignores. Users and the settings in kapacitor.conf are not exported." },
    { "convert", "Convert an alertmanager.yml to a directory for apply.", "FILE DIR", "alertmanager.yml site",
      .values = "<files>", .details = "The exit code is 1 if there are errors, and 3 if settings are lost." },
    { 0 },
};

static const struct kap_syntax administration[] = {
    { "server", "Show a server's log and statistics, or back it up." },
    { "server logs", "Follow the server's log.", "[NAME=VALUE...]", "service=http lvl=info+", "logs" },
    { "server backup", "Save the definitions, open alerts and audit log.", "FILE", "backup.db", "backup", NULL,
      "<files>", "To restore them, stop the server and run 'kapacitord restore FILE'." },
    { "server stats", "Show statistics of the server.", "general|ingress", "ingress", "stats",
      .values = "general|ingress" },
    { "server vars", "Print all statistics of the server as JSON.", "", "", "vars" },
    { "server level", "Set the server's log level.", "debug|info|error", "debug", "level",
      .values = "debug|info|error" },
    { "server compare", "List the alerts in which two servers differ, and why.", "URL|FILE URL | -collect FILE URL",
      "http://old:9092 http://new:9092", "compare", NULL, "<files>",
      "FILE was written by -collect, or by a handler of the kind log. The first URL may be an Alertmanager's. The "
      "exit code is 3 if alerts differ." },
    { "user", "List, add, change and delete users." },
    { "user list", "List users.", "[PATTERN...]", "", NULL, "json", "<users>" },
    { "user add", "Create a user.", "NAME", "ann -permission api", NULL, "type permission", NULL, PASSWORD },
    { "user change", "Change the password, type or permissions of a user.", "NAME", "ann -password", NULL,
      "password type permission", "<users>", PASSWORD },
    { "user delete", "Delete users.", "NAME...", "ann", "user remove", "", "<users>" },
    { "token", "Manage the tokens that clients read from KAPACITOR_TOKEN." },
    { "token list", "List tokens.", "", "", NULL, "user json" },
    { "token add", "Create a token, and print it.", "NAME", "telegraf -permission write_points", NULL,
      "for permission user json", NULL,
      "A token that only writes points or posts alerts belongs to the site. Any other ends with its user." },
    { "token extend", "Make a token last longer, with the same secret.", "NAME", "ci -for 365d", NULL, "for user json",
      "<tokens>" },
    { "token rotate", "Give a token a new secret, and print it.", "NAME", "telegraf -overlap 7d", NULL,
      "overlap user json", "<tokens>" },
    { "token delete", "Revoke tokens.", "NAME...", "ci", "token revoke", "user", "<tokens>" },
    { "audit", "List who has changed what." },
    { "audit list", "List the changes of definitions, users and settings.", "", "-kind task -last 24h", "audit" },
    { 0 },
};

static const struct kap_syntax_group groups[] = {
    { "Responding to alerts", responding },
    { "Rules", rules },
    { "Notifications", notifications },
    { "Definitions in files", files },
    { "Cluster", kap_ctl_forms },
    { "Administration", administration },
    { "This client", kap_ctl_client_forms },
    { 0 },
};

static const struct kap_command *const commands[] = {
    kap_define_commands,    kap_task_commands,
    kap_check_commands,     kap_test_commands,
    kap_backtest_commands,  kap_apply_commands,
    kap_export_commands,    kap_convert_commands,
    kap_show_commands,      kap_version_commands,
    kap_top_commands,       kap_explain_commands,
    kap_server_commands,    kap_silence_commands,
    kap_delivery_commands,  kap_open_alert_commands,
    kap_replay_commands,    kap_service_commands,
    kap_user_commands,      kap_token_commands,
    kap_ctl_commands,       kap_compare_commands,
    kap_audit_commands,     kap_oncall_commands,
    kap_heartbeat_commands, NULL,
};

const struct kap_cli kap_command_line = {
    "kapacitor",
    groups,
    commands,
    .epilogue = "Exit codes:\n"
                "  0  Success.\n"
                "  1  Unknown command, or check, test, backtest or convert found errors.\n"
                "  2  Invalid options or arguments, or backtest exceeded -at-most.\n"
                "  3  The server refused, or the command failed.\n"
                "  4  Invalid -url or -timeout.\n"
                "  5  status found a problem.\n"
                "  6  The server cannot be reached, or does not respond in time.\n\n"
                "For verbs, options and examples, run 'kapacitor help COMMAND [VERB]'.\n"
                "The commands of Kapacitor 1.x, such as 'list tasks', work too.",
    .classic_commands =
        "backup define define-template define-topic-handler delete disable enable level list logs record reload replay "
        "replay-live service-tests show show-template show-topic show-topic-handler stats vars watch",
};
