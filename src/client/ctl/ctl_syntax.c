/* The forms of the command line (syntax.h) that `kapacitor` and `kapacitor-ctl` share. */
#include "client/ctl/ctl.h"

#define QUEUE_FLAGS "json database policy"

static const char queue_details[] =
    "Points for an unavailable InfluxDB are queued on disk. They are sent in their\n"
    "original order as soon as it responds again, without your help, so that an\n"
    "outage needs no command. NAME is that of an [[influxdb]] section. The states:\n"
    "\n"
    "  ok       All is sent, except a few points whose request is not full yet.\n"
    "  behind   InfluxDB accepts no points, or is catching up. Its last response\n"
    "           says why. It is tried again every 15 s at the latest.\n"
    "  waiting  A database, a retention policy or a password is missing, which the\n"
    "           last response names. The points are sent when you have added it.\n"
    "  paused   Somebody has run 'queue pause'.\n"
    "\n"
    "Points are lost only past queue-max-size (10g) or queue-max-age (168h) of the section. Then the oldest are "
    "dropped, and the log and 'queue show' count them.";

const struct kap_syntax kap_ctl_forms[] = {
    { "status", "Show the health of the cluster and its problems.", "", "-url http://serverA:9092", .flags = "json",
      .details = "The exit code is 5 if there is a problem. 'topic owners' shows which member is the leader." },
    { "member", "List, add and remove the servers of the cluster." },
    { "member list", "Show the cluster and its members.", "", "", .flags = "json" },
    { "member add", "Add a server to this cluster.", "RPC-ADDRESS", "serverB:9091",
      .flags = "json fingerprint token-file" },
    { "member remove", "Remove a member.", "MEMBER", "serverB", .flags = "json", .values = "<members>",
      .details =
          "MEMBER is its ID, an address or its host. It becomes a cluster of its own, with its tasks disabled." },
    { "member token", "Create a token that lets a cluster add this server.", "", "-url http://serverB:9092",
      .flags = "json", .details = "Only admins can do this. The token works once, within an hour." },
    { "topic owners", "List the members that deliver alerts, leader first.", "[TOPIC]", "cpu", .flags = "json",
      .values = "<topics>" },
    { "task placement", "List the members that run tasks, preferred one first.", "[TASK]", "cpu_alert", .flags = "json",
      .values = "<tasks>" },
    { "crash", "List crashes, and retry what they have quarantined." },
    { "crash list", "List the crashes, and what is quarantined.", "", "", .flags = "json" },
    { "crash retry", "End the quarantine of what has caused a crash.", "NAME", "task/cpu_alert", .flags = "json",
      .values = "<quarantined>",
      .details = "NAME is a task, handler, delivery, definition or file of 'crash list'. Only admins can do this." },
    { "queue", "Manage the points that wait for InfluxDB.", .details = queue_details },
    { "queue list", "List the points that are queued for InfluxDB.", "", "", .flags = "json" },
    { "queue show", "Show the queues of one [[influxdb]] section.", "NAME", "default", NULL, QUEUE_FLAGS, "<queues>" },
    { "queue retry", "Send queued and refused points now.", "NAME", "default", NULL, QUEUE_FLAGS, "<queues>" },
    { "queue pause", "Stop sending, as while InfluxDB restores a backup.", "NAME", "default -database telegraf", NULL,
      QUEUE_FLAGS, "<queues>" },
    { "queue resume", "Continue sending.", "NAME", "default", NULL, QUEUE_FLAGS, "<queues>" },
    { "queue drop", "Delete the queued points, or the refused ones.", "NAME", "default -refused", NULL,
      QUEUE_FLAGS " before refused", "<queues>" },
    { "queue export", "Print this member's queued points as line protocol.", "NAME", "default > points.txt", NULL,
      "database policy refused", "<queues>" },
    { "forwarding", "Choose whether a member in a minority refuses writes." },
    { "forwarding list", "List databases whose clients can use another member.", "", "", .flags = "json" },
    { "forwarding on", "Refuse writes at a member in a minority.", "DATABASE", "telegraf", .flags = "json",
      .details = "Clients then use another member." },
    { "forwarding off", "Accept writes at a member in a minority.", "DATABASE", "telegraf", .flags = "json" },
    { "equal-points", "Choose how often equal points count." },
    { "equal-points list", "List the databases that are set to each or once.", "", "", .flags = "json" },
    { "equal-points auto", "Count equal points in the default way.", "DATABASE", "telegraf", .flags = "json",
      .details = "An equal point counts again at the member that has confirmed it." },
    { "equal-points each", "Count each write, as for events behind a balancer.", "DATABASE", "events",
      .flags = "json" },
    { "equal-points once", "Count equal points once.", "DATABASE", "telegraf", .flags = "json",
      .details = "This includes lines without a time that are written to all members." },
    { "gossip-key", "Show or replace the key that encrypts gossip." },
    { "gossip-key show", "Print the gossip key as options of a serf agent.", "", "", .flags = "json",
      .details = "This works only on the member's own machine." },
    { "gossip-key rotate", "Replace the gossip key.", "", "", .flags = "json" },
    { 0 },
};

const struct kap_syntax kap_ctl_client_forms[] = {
    { "help", "Explain a command.", "[COMMAND [VERB]]", "member add" },
    { "completion", "Print a script that completes commands in a shell.", "bash|zsh|fish", "bash >> ~/.bash_completion",
      .values = "bash|zsh|fish" },
    { "version", "Print the version of this client.", "", "" },
    { 0 },
};
