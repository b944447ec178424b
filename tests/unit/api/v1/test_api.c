/* The resources over real sockets, with a real engine and a real member behind them. */
#include "api/http/client.h"
#include "api/member.h"

#include "alerts/state/topics/topics.h"
#include "api/v1/api.h"
#include "base/daemon/quarantine.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/membership/cluster_api.h"
#include "server/monitor/monitor.h"
#include "base/time/duration.h"
#include "base/logging/log.h"
#include "stream/engine/engine.h"
#include "stream/engine/outputs.h"
#include "stream/nodes/nodes.h"
#include "config/definitions/handlers.h"
#include "tasks/task.h"
#include "server/routes.h"

#include <jansson.h>

#define BASE "/kapacitor/v1"

static _Atomic int64_t skipped_ns; /* by the wall clock of the member */

static int64_t read_wall_clock(void *ctx)
{
    return kap_clock_wall(&kap_clock_system) + skipped_ns;
}

static struct kap_clock test_clock;
static struct test_member member;
static struct kap_registry registry;
static struct kap_services services;
static struct kap_definitions *definitions;
static struct kap_api api;
static struct kap_httpd *server;
static uint16_t port;
static atomic_uint brake;

static void publish(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok)
{
    kap_outputs_publish(ctx, task, endpoint, json, ok);
}
static void unpublish(void *ctx, struct kap_str task, struct kap_str endpoint)
{
    kap_outputs_unpublish(ctx, task, endpoint);
}

static int start(void **cmocka_state)
{
    struct kap_error err;
    kap_log_set_level(KAP_LOG_OFF);
    registry = (struct kap_registry){ .nodes = kap_node_types, .handlers = kap_handler_types };
    test_clock = kap_clock_system;
    test_clock.wall_ns = read_wall_clock;
    assert_int_equal(make_test_dir(cmocka_state), 0);
    start_member(&member, "member", &test_clock);
    api = member.api;
    api.default_rp = KAP_STR("autogen");
    api.outputs = kap_outputs_new();
    services = (struct kap_services){
        .ctx = api.outputs, .clock = &kap_clock_system, .publish = publish, .unpublish = unpublish
    };
    definitions = kap_definitions_memory_new();
    OK(kap_engine_new(
           &(struct kap_engine_options){ .workers = 1, .services = &services, .limits = { .queue_bytes = 16384 } },
           &api.engine, &err),
       &err);
    kap_engine_set_backpressure(api.engine, &brake);
    OK(kap_tasks_new(
           &(struct kap_tasks_options){ .definitions = definitions, .engine = api.engine, .registry = &registry },
           &api.tasks, &err),
       &err);
    kap_tasks_start(api.tasks);
    OK(kap_topic_handlers_new(definitions, api.topics, &api.handlers, &err), &err);
    server = kap_httpd_new(&(struct kap_httpd_options){ .bind_address = KAP_STR("127.0.0.1:0") });
    kap_api_add_routes(server, &api);
    OK(kap_httpd_start(server, &err), &err);
    port = kap_httpd_port(server);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_httpd_free(server);
    kap_topic_handlers_free(api.handlers);
    kap_tasks_free(api.tasks);
    kap_engine_free(api.engine);
    kap_outputs_free(api.outputs);
    kap_definitions_memory_free(definitions);
    stop_member(&member);
    return drop_test_dir(cmocka_state);
}

#define ERROR(text) "{\n    \"error\": \"" text "\"\n}"

/* A member of the answer, compact. */
static void check_json(const char *method, const char *path, const char *body, int status, const char *key,
                       const char *want)
{
    struct answer a = client_call(port, method, path, NULL, body);
    if (a.status != status)
        fail_msg("%s %s: %d %s", method, path, a.status, a.body);
    json_t *v = json_loads(a.body, 0, NULL);
    char *text = json_dumps(key ? json_object_get(v, key) : v, JSON_COMPACT | JSON_ENCODE_ANY | JSON_SORT_KEYS);
    if (text == NULL || strcmp(text, want) != 0)
        fail_msg("%s %s: %s\nwant %s", method, path, text ? text : a.body, want);
    free(text);
    json_decref(v);
    answer_done(&a);
}

TEST(ping_and_paths)
{
    CALLS(port, "GET", BASE "/ping", NULL, NULL, 204, "");
    CALLS(port, "HEAD", BASE "/ping", NULL, NULL, 204, "");
    CALLS(port, "POST", BASE "/ping", NULL, "", 404, ERROR("Not Found"));
    CALLS(port, "GET", "/", NULL, NULL, 404, ERROR("Not Found"));
    CALLS(port, "GET", BASE "/../../etc/passwd", NULL, NULL, 404, ERROR("Not Found"));
    CALLS(port, "GET", BASE "/alerts/nope", NULL, NULL, 404, ERROR("Not Found"));
}

TEST(log_level)
{
    CALLS(port, "POST", BASE "/loglevel", NULL, "{\"level\": \"WARN\"}", 400, ERROR("invalid log level"));
    CALLS(port, "POST", BASE "/loglevel", NULL, "bad", 400,
          ERROR("invalid json: invalid character 'b' looking for beginning of value"));
    CALLS(port, "POST", BASE "/loglevel", NULL, "", 400, ERROR("invalid json: EOF"));
    CALLS(port, "GET", BASE "/loglevel", NULL, NULL, 404, NULL);
    CALLS(port, "POST", BASE "/loglevel", NULL, "{\"level\": \"error\"}", 204, "");
    kap_log_set_level(KAP_LOG_OFF);
}

TEST(written_points_reach_a_task_and_its_output)
{
    check_json("POST", BASE "/tasks",
               "{\"id\": \"w\", \"status\": \"enabled\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"autogen\"}],"
               " \"script\": \"stream|from().measurement('m')|httpOut('o')\"}",
               200, "executing", "true");
    CALLS(port, "GET", BASE "/tasks/w/o", NULL, NULL, 200, NULL);
    CALLS(port, "POST", BASE "/write?db=d&precision=s", NULL, "m v=1 1\nm v=2 2\n", 204, "");
    CALLS(port, "POST", "/write?db=d&rp=&precision=s", NULL, "m v=3 3\n", 204, "");
    bool there = false;
    for (int i = 0; i < 2000 && !there; i++) {
        struct answer a = client_call(port, "GET", BASE "/tasks/w/o", NULL, NULL);
        there = strstr(a.body, "\"1970-01-01T00:00:03Z\"") != NULL;
        answer_done(&a);
        usleep(10000);
    }
    assert_true(there);
    CALLS(port, "GET", BASE "/tasks/w/nope", NULL, NULL, 404, ERROR("no task exists"));
    CALLS(port, "DELETE", BASE "/tasks/w", NULL, NULL, 204, "");
    CALLS(port, "GET", BASE "/tasks/w/o", NULL, NULL, 404, ERROR("no task exists"));
}

static void write_values(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

TEST(what_could_not_start_starts_when_it_is_enabled_again)
{
    char folder[TEMP_PATH_BYTES];
    assert_non_null(mkdtemp(TEMP_PATH(folder, "kap-api-XXXXXX")));
    KAP_AUTO_FREE char *file = kap_asprintf("%s/a.yml", folder);
    KAP_AUTO_FREE char *task = kap_asprintf(
        "{\"id\": \"s\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}], \"script\": "
        "\"stream|from()|sideload().source('file://%s').order('a.yml').field('x', 1)\"}",
        folder);
    write_values(file, "x: [");
    check_json("POST", BASE "/tasks", task, 200, "status", "\"disabled\"");
    CALLS(port, "PATCH", BASE "/tasks/s", NULL, "{\"status\": \"enabled\"}", 500, NULL);
    CALLS(port, "PATCH", BASE "/tasks/s", NULL, "{\"status\": \"enabled\"}", 500, NULL);
    write_values(file, "x: 2");
    check_json("PATCH", BASE "/tasks/s", "{\"status\": \"enabled\"}", 200, "executing", "true");
    CALLS(port, "DELETE", BASE "/tasks/s", NULL, NULL, 204, "");
    unlink(file);
    rmdir(folder);
}

TEST(a_bad_write_is_a_line_of_text)
{
    CALLS(port, "POST", BASE "/write?db=d&rp=r", NULL, "bad line here\n", 400,
          "unable to parse 'bad line here': invalid field format\n");
    CALLS(port, "POST", BASE "/write?db=d&rp=r&precision=fortnight", NULL, "m v=1 1\n", 400,
          "invalid precision \"fortnight\" (use n, u, ms, s, m or h)\n");
    CALLS(port, "POST", BASE "/write?rp=r", NULL, "m v=1 1\n", 400, "database is required\n");
    CALLS(port, "POST", BASE "/write?db=d&rp=r", NULL, "# only a comment\n", 204, "");
    CALLS(port, "POST", BASE "/write?db=d&rp=r", NULL, "\xef\xbb\xbf# a mark is no part of the first line\n", 204, "");
    CALLS(port, "POST", BASE "/write?db=d&rp=r", "Content-Encoding: gzip\r\n", "not gzip", 400, "unexpected EOF\n");
    CALLS(port, "GET", BASE "/write?db=d&rp=r", NULL, NULL, 404, ERROR("Not Found"));
}

/* What comes to a task, and the level of its alert a minute later. NULL: there is no alert. */
static void look_after(struct kap_monitor *a, const char *lines, const char *level)
{
    CALLS(port, "POST", BASE "/write?db=d&rp=r", NULL, lines, 204, "");
    kap_engine_drain(api.engine);
    skipped_ns += 61 * KAP_S;
    kap_monitor_update_alerts(a);
    assert_true(kap_alerts_await_commands(api.alerts));
    assert_true(kap_alerts_await_logged(api.alerts));
    if (level)
        check_json("GET", BASE "/alerts/topics/kapacitor", NULL, 200, "level", level);
    else
        CALLS(port, "GET", BASE "/alerts/topics/kapacitor", NULL, NULL, 404, NULL);
}

TEST(a_task_at_which_all_points_fail_is_an_alert)
{
    struct kap_monitor *a = kap_monitor_new(&api);
    check_json("POST", BASE "/tasks",
               "{\"id\": \"e\", \"status\": \"enabled\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}],"
               " \"script\": \"stream|from().measurement('e')|eval(lambda: \\\"n\\\" + 1.0).as('x')\"}",
               200, "executing", "true");
    look_after(a, "e v=1 1\ne v=1 2\n", NULL);
    look_after(a, "e v=1 3\ne v=1 4\n", "\"CRITICAL\"");
    CALLS(port, "GET", BASE "/alerts/topics/kapacitor/events/TaskFails%7Bseverity=%22critical%22,task=%22e%22%7D", NULL,
          NULL, 200, NULL);
    look_after(a, "e n=1 5\n", "\"OK\"");
    look_after(a, "e n=1 6\n", "\"OK\"");
    check_json("GET", BASE "/alerts/topics/kapacitor", NULL, 200, "collected", "2");
    kap_monitor_free(a);
    CALLS(port, "DELETE", BASE "/tasks/e", NULL, NULL, 204, "");
}

static void check_own_alert(struct kap_monitor *m, const char *id, enum kap_level level)
{
    struct kap_event_state state;
    kap_monitor_update_alerts(m);
    assert_true(kap_alerts_await_commands(api.alerts));
    assert_true(kap_alerts_await_logged(api.alerts));
    assert_true(kap_topics_get_state(api.topics, KAP_STR("kapacitor"), kap_str(id), &state, NULL));
    assert_int_equal(state.level, level);
}

TEST(problems_beyond_twenty_of_a_kind_share_one_alert)
{
    static const char common[] = "MoreProblems{problem=\"Quarantined\",severity=\"critical\"}";
    struct kap_monitor *m = kap_monitor_new(&api);
    struct kap_crash_notice *notices = KAP_ARRAY(struct kap_crash_notice, 21);
    for (int i = 0; i < 21; i++) {
        snprintf(notices[i].work, sizeof notices[i].work, "task/q%d", i);
        snprintf(notices[i].text, sizeof notices[i].text, "not UTF-8: \xff");
    }
    kap_crash_notices_set(notices, 21);
    check_own_alert(m, "Quarantined{severity=\"critical\",work=\"task/q19\"}", KAP_LEVEL_CRITICAL);
    check_own_alert(m, common, KAP_LEVEL_CRITICAL);
    kap_crash_notices_set(NULL, 0);
    check_own_alert(m, common, KAP_LEVEL_OK);
    kap_monitor_free(m);
}

/* Runs a round of the monitor some seconds later, and returns whether the server has an open alert with this ID. */
static bool is_own_alert_open_after(struct kap_monitor *m, int64_t seconds, const char *id)
{
    struct kap_event_state state;
    skipped_ns += seconds * KAP_S;
    kap_monitor_update_alerts(m);
    assert_true(kap_alerts_await_commands(api.alerts));
    assert_true(kap_alerts_await_logged(api.alerts));
    return kap_topics_get_state(api.topics, KAP_STR("kapacitor"), kap_str(id), &state, NULL) && state.level;
}

TEST(a_member_that_has_stood_back_alerts_only_about_problems_that_outlast_its_return)
{
    static const char id[] = "Quarantined{severity=\"critical\",work=\"task/back\"}";
    struct kap_monitor *m = kap_monitor_new(&api);
    struct kap_crash_notice *notice = KAP_NEW(struct kap_crash_notice);
    *notice = (struct kap_crash_notice){ .work = "task/back", .text = "it has crashed" };
    kap_crash_notices_set(notice, 1);
    kap_monitor_set_standing_back(m, true);
    assert_false(is_own_alert_open_after(m, 0, "MoreProblems{problem=\"Quarantined\",severity=\"critical\"}"));
    assert_false(is_own_alert_open_after(m, 0, id));
    kap_monitor_set_standing_back(m, false);
    assert_false(is_own_alert_open_after(m, 5, id));
    assert_true(is_own_alert_open_after(m, 25, id));
    kap_crash_notices_set(NULL, 0);
    assert_false(is_own_alert_open_after(m, 5, id));
    kap_monitor_free(m);
}

TEST(the_probes_of_prometheus_are_answered)
{
    check_json("GET", "/-/healthy", NULL, 200, "status", "\"pass\"");
    check_json("GET", "/-/ready", NULL, 200, "status", "\"ready\"");
}

static int64_t points_taken(void)
{
    struct kap_engine_stats stats;
    kap_engine_stats(api.engine, &stats);
    return stats.points;
}

/* The answer of InfluxDB 1.8, by which Telegraf drops the bad points and repeats nothing. */
TEST(a_bad_line_costs_itself)
{
    const int64_t before = points_taken();
    check_json("POST", BASE "/write?db=d&rp=r&precision=seconds", "m,h=a v=1 1\nm,h=b v=NaN 1\nm,h=c v=7u 1\n", 400,
               "error", "\"partial write: unable to parse 'm,h=b v=NaN 1': invalid number dropped=0\"");
    assert_int_equal(points_taken(), before + 2);
    check_json("POST", "/api/v2/write?bucket=d/r", "m,h=a v=1 1\nm,h= v=1 1\n", 400, "message",
               "\"partial write: unable to parse 'm,h= v=1 1': missing tag value dropped=0\"");
    assert_int_equal(points_taken(), before + 3);
    check_json("POST", "/api/v3/write_lp?db=d&accept_partial=false", "m v=1 1\nbad\n", 400, "error",
               "\"unable to parse 'bad': missing fields\"");
    assert_int_equal(points_taken(), before + 3);
}

/* The engine's queue holds two of these bodies: most writers are suspended and wait, and none is refused. */
TEST(writers_wait_for_room_and_lose_nothing)
{
    enum { CONNECTIONS = 8, WRITES = 40, LINES = 100 };
    check_json("POST", BASE "/tasks",
               "{\"id\": \"full\", \"status\": \"enabled\", \"dbrps\": [{\"db\": \"full\", \"rp\": \"r\"}],"
               " \"script\": \"stream|from().groupBy(*)|eval(lambda: \\\"v\\\" * 2.0).as('w')|eval(lambda: "
               "sin(\\\"w\\\")).as('x')|httpOut('o')\"}",
               200, "executing", "true");
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    for (int i = 0; i < LINES; i++)
        kap_buf_addf(&body, "m,host=h%d v=%d %d\n", i, i, i + 1);
    KAP_AUTO_BUF struct kap_buf requests = { 0 };
    for (int i = 0; i < WRITES; i++)
        kap_buf_addf(&requests, "POST /write?db=full&rp=r HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n\r\n%s", body.n,
                     body.p);
    struct kap_engine_stats before, after;
    kap_engine_stats(api.engine, &before);
    int fds[CONNECTIONS];
    for (int i = 0; i < CONNECTIONS; i++) {
        fds[i] = client_connect(port);
        client_send(fds[i], kap_buf_str(&requests));
    }
    for (int i = 0; i < CONNECTIONS; i++) {
        char got[65536] = { 0 };
        size_t n = 0;
        int answers = 0;
        while (answers < WRITES) {
            struct pollfd p = { .fd = fds[i], .events = POLLIN };
            assert_int_equal(poll(&p, 1, 20000), 1);
            const ssize_t r = recv(fds[i], got + n, sizeof got - 1 - n, 0);
            assert_true(r > 0);
            n += (size_t)r;
            answers = 0;
            for (const char *a = got; (a = strstr(a, "HTTP/1.1 204")) != NULL; a++)
                answers++;
        }
        close(fds[i]);
    }
    kap_engine_stats(api.engine, &after);
    assert_true(after.points - before.points == CONNECTIONS * WRITES * LINES);
    assert_true(after.waits > before.waits);
    CALLS(port, "DELETE", BASE "/tasks/full", NULL, NULL, 204, "");
}

static bool shows(const char *path, const char *text)
{
    struct answer a = client_call(port, "GET", path, NULL, NULL);
    const bool found = a.body && strstr(a.body, text);
    answer_done(&a);
    return found;
}

static void wait_until_shown(const char *path, const char *text)
{
    for (int i = 0; !shows(path, text); i++) {
        if (i == 2000)
            fail_msg("%s does not show %s", path, text);
        usleep(10000);
    }
}

static void define_sum(const char *id, const char *db, const char *rp)
{
    KAP_AUTO_FREE char *task = kap_asprintf(
        "{\"id\": \"%s\", \"status\": \"enabled\", \"dbrps\": [{\"db\": \"%s\", \"rp\": \"%s\"}],"
        " \"script\": \"stream|from().measurement('m')|cumulativeSum('v').as('n')|httpOut('o')\"}",
        id, db, rp);
    check_json("POST", BASE "/tasks", task, 200, "executing", "true");
}

static int start_write(const char *agent, const char *line)
{
    struct kap_engine_stats before, now;
    KAP_AUTO_FREE char *request = kap_asprintf(
        "POST /write?db=held HTTP/1.1\r\nHost: x\r\nUser-Agent: %s\r\nContent-Length: %zu\r\n\r\n%s", agent,
        strlen(line), line);
    const int fd = client_connect(port);
    kap_engine_stats(api.engine, &before);
    client_send(fd, kap_str(request));
    for (now = before; now.waits < before.waits + 2; usleep(1000)) /* before and after it is suspended */
        kap_engine_stats(api.engine, &now);
    return fd;
}

static void answered(int fd, int status)
{
    struct answer a = client_read(fd, false);
    assert_int_equal(a.status, status);
    answer_done(&a);
    close(fd);
}

static void release_brake(void)
{
    brake = 0;
    kap_engine_wake_writers(api.engine);
}

/* Each digit of the sum is one write. Clients repeat what is refused, except subscriptions. */
TEST(a_write_that_waits_counts_once_or_is_refused)
{
    define_sum("held", "held", "autogen");
    brake = 1;
    const int subscription = start_write("InfluxDBClient", "m v=1i 1");
    answered(start_write("Telegraf/1.39.3", "m v=10i 2"), 503);
    const int leaving = start_write("Telegraf/1.39.3", "m v=100i 3"),
              patient = start_write("Telegraf/1.39.3", "m v=1000i 4");
    shutdown(leaving, SHUT_WR);
    release_brake();
    char head[16] = ""; /* the connection is closed, with or without the refusal */
    assert_true(recv(leaving, head, sizeof head - 1, MSG_WAITALL) <= 0 || strstr(head, " 503"));
    close(leaving);
    answered(patient, 204);
    answered(subscription, 204);
    CALLS(port, "POST", "/write?db=held", NULL, "m v=10000i 5", 204, "");
    wait_until_shown(BASE "/tasks/held/o", "11001");
    CALLS(port, "DELETE", BASE "/tasks/held", NULL, NULL, 204, "");
}

TEST(a_write_without_a_policy_reaches_autogen)
{
    api.default_rp = KAP_STR("");
    define_sum("usual", "plain", "autogen");
    CALLS(port, "POST", "/write?db=plain&rp=week", NULL, "m v=1i 1\nm v=1i 2\nother v=1i 1", 204, "");
    CALLS(port, "POST", "/write?db=plain", NULL, "m v=700i 3", 204, "");
    wait_until_shown(BASE "/tasks/usual/o", "700");
    check_json("GET", BASE "/explain/usual", NULL, 200, "warnings",
               "[\"2 points of \\\"m\\\" were written to \\\"plain\\\".\\\"week\\\", a retention policy that the task "
               "does not read\"]");
    define_sum("empty", "plain", ""); /* as tasks for such writes were defined before */
    CALLS(port, "POST", "/write?db=plain&rp=autogen", NULL, "m v=1i 4", 204, "");
    CALLS(port, "POST", "/write?db=plain", NULL, "m v=8000i 5", 204, "");
    wait_until_shown(BASE "/tasks/empty/o", "8000");
    CALLS(port, "DELETE", BASE "/tasks/usual", NULL, NULL, 204, "");
    CALLS(port, "DELETE", BASE "/tasks/empty", NULL, NULL, 204, "");
    api.default_rp = KAP_STR("autogen");
}

TEST(tasks_and_their_parameters)
{
    CALLS(port, "GET", BASE "/tasks/", NULL, NULL, 400, ERROR("must specify task id on path"));
    CALLS(port, "PATCH", BASE "/tasks/", NULL, "{}", 400, ERROR("must specify task id on path"));
    CALLS(port, "GET", BASE "/tasks/none?dot-view=zzz", NULL, NULL, 404, ERROR("no task exists"));
    CALLS(port, "GET", BASE "/tasks?limit=x", NULL, NULL, 400,
          ERROR("invalid limit parameter \\\"x\\\" must be an integer: strconv.ParseInt: parsing \\\"x\\\": "
                "invalid syntax"));
    CALLS(port, "GET", BASE "/tasks?script-format=zzz", NULL, NULL, 400,
          ERROR("invalid script-format parameter \\\"zzz\\\""));
    CALLS(port, "GET", BASE "/tasks?dot-view=zzz", NULL, NULL, 400, ERROR("invalid dot-view parameter \\\"zzz\\\""));
    CALLS(port, "POST", BASE "/tasks/x", NULL, "{}", 404, ERROR("Not Found"));
    CALLS(port, "POST", BASE "/tasks", NULL, "not json", 400, ERROR("invalid JSON"));
    check_json("POST", BASE "/tasks",
               "{\"id\": \"\xc5\xbc.1\", \"script\": \"dbrp \\\"a\\\".\\\"b\\\" stream|from()\"}", 200, "id",
               "\"\xc5\xbc.1\"");
    check_json("GET", BASE "/tasks/%C5%BC.1?script-format=raw", NULL, 200, "script",
               "\"dbrp \\\"a\\\".\\\"b\\\" stream|from()\"");
    CALLS(port, "GET", BASE "/tasks/%C5%BC.1?replay-id=r", NULL, NULL, 400, ERROR("no running replay with ID: r"));
    check_json("GET", "/kapacitor/v1preview/tasks?pattern=%C5%BC*&fields=type&fields=status", NULL, 200, "tasks",
               "[{\"id\":\"\xc5\xbc.1\",\"link\":{\"href\":\"/kapacitor/v1/tasks/"
               "\xc5\xbc.1\",\"rel\":\"self\"},\"status\":\"disabled\",\"type\":\"stream\"}]");
    CALLS(port, "DELETE", BASE "/tasks/%C5%BC.1", NULL, NULL, 204, "");
    CALLS(port, "GET", BASE "/templates/none", NULL, NULL, 404, ERROR("no template exists"));
}

TEST(topics_and_handlers)
{
    CALLS(port, "GET", BASE "/alerts/topics/", NULL, NULL, 404, ERROR("unknown topic: \\\"\\\""));
    CALLS(port, "GET", BASE "/alerts/topics?min-level=loud", NULL, NULL, 400, ERROR("unknown alert level 'LOUD'"));
    CALLS(port, "POST", BASE "/alerts/topics/t/handlers", NULL, "not json", 400,
          ERROR("invalid handler json: invalid character 'o' in literal null (expecting 'u')"));
    CALLS(port, "POST", BASE "/alerts/topics/t/handlers", NULL, "{\"id\": \"h1\"}", 400,
          ERROR("invalid handler spec: handler Kind must not be empty"));
    CALLS(port, "POST", BASE "/alerts/topics/t/handlers", NULL, "{\"id\": \"h1\", \"kind\": \"nosuch\"}", 500,
          ERROR("failed to create handler: unsupported action kind \\\"nosuch\\\""));
    check_json("POST", BASE "/alerts/topics/t/handlers",
               "{\"id\": \"h1\", \"kind\": \"tcp\", \"options\": {\"address\": \"a:1\"}}", 200, NULL,
               "{\"id\":\"h1\",\"kind\":\"tcp\",\"link\":{\"href\":\"/kapacitor/v1/alerts/topics/t/handlers/"
               "h1\",\"rel\":\"self\"},"
               "\"match\":\"\",\"options\":{\"address\":\"a:1\"}}");
    CALLS(port, "POST", BASE "/alerts/topics/t/handlers", NULL, "{\"id\": \"h1\", \"kind\": \"tcp\"}", 500,
          ERROR("failed to create handler: cannot register handler, handler with ID \\\"h1\\\" already exists"));
    check_json("PUT", BASE "/alerts/topics/t/handlers/h1",
               "{\"id\": \"h3\", \"kind\": \"tcp\", \"options\": {\"address\": \"b:2\"}}", 200, "id", "\"h3\"");
    CALLS(port, "GET", BASE "/alerts/topics/t/handlers/h1", NULL, NULL, 404, ERROR("unknown handler: \\\"h1\\\""));
    check_json("PATCH", BASE "/alerts/topics/t/handlers/h3",
               "[{\"op\": \"replace\", \"path\": \"/options/address\", \"value\": \"c:3\"}]", 200, "options",
               "{\"address\":\"c:3\"}");
    CALLS(port, "PATCH", BASE "/alerts/topics/t/handlers/none", NULL, "[]", 404,
          ERROR("unknown handler: \\\"none\\\""));
    check_json("GET", BASE "/alerts/topics/t/handlers", NULL, 200, "topic", "\"t\"");
    check_json("GET", BASE "/alerts/topics/t", NULL, 200, "level", "\"OK\"");
    CALLS(port, "DELETE", BASE "/alerts/topics/t/handlers/h3", NULL, NULL, 204, "");
    CALLS(port, "DELETE", BASE "/alerts/topics/t/handlers/h3", NULL, NULL, 204, "");
    CALLS(port, "DELETE", BASE "/alerts/topics/t", NULL, NULL, 204, "");
    CALLS(port, "GET", BASE "/alerts/topics/t", NULL, NULL, 404, ERROR("unknown topic: \\\"t\\\""));
}

/* Reads until the text has come, or fails after ten seconds. */
static void wait_for_text(int fd, const char *text)
{
    char got[65536] = { 0 };
    size_t n = 0;
    while (strstr(got, text) == NULL) {
        struct pollfd p = { .fd = fd, .events = POLLIN };
        assert_int_equal(poll(&p, 1, 10000), 1);
        const ssize_t r = recv(fd, got + n, sizeof got - 1 - n, 0);
        assert_true(r > 0);
        n += (size_t)r;
    }
    if (strstr(got, "not wanted"))
        fail_msg("%s", got);
}

TEST(the_log_is_followed)
{
    CALLS(port, "GET", BASE "/logs?task=a&task=b", NULL, NULL, 400, ERROR("query cannot contain duplicate key task"));
    CALLS(port, "GET", BASE "/logs?lvl=loud", NULL, NULL, 400, ERROR("invalid log level"));
    const int fd = client_connect(port);
    client_send(fd, KAP_STR("GET /kapacitor/v1preview/logs?task=t1&lvl=info+ HTTP/1.1\r\nHost: x\r\n\r\n"));
    wait_for_text(fd, "application/logfmt");
    kap_log(KAP_LOG_DEBUG, "test", "not wanted", kap_kv_s("task", "t1"));
    kap_log(KAP_LOG_ERROR, "test", "not wanted", kap_kv_s("task", "t2"));
    kap_log(KAP_LOG_WARN, "test", "one", kap_kv_s("task", "t1"), kap_kv_i("n", 5));
    wait_for_text(fd, "lvl=warn msg=one service=test task=t1 n=5\n");
    kap_log(KAP_LOG_INFO, "test", "two", kap_kv_s("task", "t1"));
    wait_for_text(fd, "msg=two");
    close(fd);
    const int json = client_connect(port);
    client_send(json, KAP_STR("GET /kapacitor/v1preview/logs?service=test HTTP/1.1\r\nHost: x\r\nAccept: "
                              "application/json\r\n\r\n"));
    wait_for_text(json, "application/json");
    kap_log(KAP_LOG_INFO, "test", "three", kap_kv_i("n", 7));
    wait_for_text(json, "\"lvl\":\"info\",\"msg\":\"three\",\"service\":\"test\",\"n\":7}");
    kap_log(KAP_LOG_INFO, "test", "point", kap_kv_s("tag_a", "x"), kap_kv_s("tag_b", "y"), kap_kv_f("field_v", 1.5),
            kap_kv_d("took", 1500000));
    wait_for_text(json, "\"tag\":{\"a\":\"x\",\"b\":\"y\"},\"field\":{\"v\":1.5},\"took\":\"1.5ms\"}");
    close(json);
    const int one = client_connect(port);
    client_send(one, KAP_STR("GET /kapacitor/v1preview/logs?msg=four HTTP/1.1\r\nHost: x\r\n\r\n"));
    wait_for_text(one, "application/logfmt");
    kap_log(KAP_LOG_INFO, "test", "not wanted");
    kap_log(KAP_LOG_INFO, "test", "four");
    wait_for_text(one, "msg=four");
    close(one);
}

static void describe_member(void *text, const struct kap_listed_member *m)
{
    kap_buf_addf(text,
                 "{\"api-address\":\"127.0.0.1:9092\",\"fingerprint\":\"%.*s\",\"gossip-address\":\"%.*s\","
                 "\"id\":\"%s\",\"roles\":\"worker\",\"rpc-address\":\"127.0.0.1:%d\",\"status\":\"alive\"}",
                 KAP_STR_ARG(m->fingerprint), KAP_STR_ARG(m->gossip_address), member.identity.server_id,
                 kap_cluster_get_rpc_port(api.cluster));
}

TEST(a_single_server_shows_a_cluster_of_one)
{
    KAP_AUTO_BUF struct kap_buf want = { 0 };
    kap_buf_addf(&want,
                 "{\"cluster-id\":\"%s\",\"link\":{\"href\":\"/kapacitor/v1/cluster\",\"rel\":\"self\"},"
                 "\"local-member-id\":\"%s\",\"members\":[",
                 member.identity.cluster_id, member.identity.server_id);
    kap_cluster_each_member(api.cluster, describe_member, &want);
    kap_buf_adds(&want, "],\"observers\":[],\"state\":\"uninitialized\"}");
    check_json("GET", BASE "/cluster", NULL, 200, NULL, want.p);
}

TEST(a_member_is_added_and_removed)
{
    static struct test_member other;
    start_member(&other, "other", &test_clock);
    const int rpc_port = kap_cluster_get_rpc_port(other.api.cluster);
    KAP_AUTO_FREE char *body = kap_asprintf("{\"rpc-address\": \"127.0.0.1:%d\"}", rpc_port);
    KAP_AUTO_FREE char *wrong_key = kap_asprintf(
        "{\"rpc-address\": \"127.0.0.1:%d\", \"fingerprint\": \"0000-0000-0000-0000\"}", rpc_port);
    KAP_AUTO_FREE char *path = kap_asprintf(BASE "/cluster/members/%s", other.identity.server_id);
    CALLS(port, "POST", BASE "/cluster/members", NULL, "{}", 400, NULL);
    CALLS(port, "POST", BASE "/cluster/members", NULL, wrong_key, 409, NULL);
    CALLS(port, "POST", BASE "/cluster/members", NULL, body, 200, NULL);
    check_json("GET", BASE "/cluster", NULL, 200, "state", "\"initialized\"");
    CALLS(port, "DELETE", path, NULL, NULL, 204, "");
    assert_true(kap_cluster_has_removed(api.cluster, kap_str(other.identity.server_id)));
    CALLS(port, "DELETE", BASE "/cluster/members/m9", NULL, NULL, 404,
          ERROR("no member has the ID 'm9'; 'member list' shows the members"));
    stop_member(&other);
}

TEST(the_figures_have_the_members_that_telegraf_reads)
{
    CALLS(port, "POST", BASE "/write?db=vars&rp=r", NULL, "m v=1 1\n", 204, "");
    struct answer a = client_call(port, "GET", BASE "/debug/vars", NULL, NULL);
    assert_int_equal(a.status, 200);
    json_t *v = json_loads(a.body, 0, NULL);
    static const char *const keys[] = { "cluster_id",        "cmdline",   "host",
                                        "kapacitor",         "memstats",  "num_enabled_tasks",
                                        "num_subscriptions", "num_tasks", "platform",
                                        "product",           "server_id", "version" };
    assert_int_equal(json_object_size(v), KAP_COUNT(keys));
    for (size_t i = 0; i < KAP_COUNT(keys); i++)
        assert_non_null(json_object_get(v, keys[i]));
    assert_non_null(strstr(a.body, "\"name\": \"ingress\""));
    assert_non_null(strstr(a.body, "\"database\": \"vars\""));
    json_decref(v);
    answer_done(&a);
}

/* Telegraf's kapacitor input: its plugin ends the whole agent when avg_exec_time_ns is no text. */
TEST(times_in_the_figures_are_texts)
{
    check_json(
        "POST", BASE "/tasks",
        "{\"id\":\"timed\",\"type\":\"stream\",\"dbrps\":[{\"db\":\"vars\",\"rp\":\"r\"}],\"status\":\"enabled\","
        "\"script\":\"stream|from().measurement('timed')\"}",
        200, "executing", "true");
    struct answer a = client_call(port, "GET", BASE "/debug/vars", NULL, NULL);
    json_t *v = json_loads(a.body, 0, NULL), *st, *value;
    const char *key, *name;
    size_t nodes = 0;
    json_object_foreach(json_object_get(v, "kapacitor"), key, st)
    {
        assert_true(json_is_string(json_object_get(st, "name")));
        json_object_foreach(json_object_get(st, "tags"), name, value) assert_true(json_is_string(value));
        json_object_foreach(json_object_get(st, "values"), name, value)
        {
            const bool is_time = strcmp(name, "avg_exec_time_ns") == 0;
            int64_t ns;
            nodes += is_time;
            if (is_time)
                OK(kap_duration_parse_go(kap_str(json_string_value(value)), &ns, &(struct kap_error){ 0 }),
                   &(struct kap_error){ 0 });
            else
                assert_true(json_is_number(value));
        }
    }
    assert_true(nodes >= 2);
    json_decref(v);
    answer_done(&a);
    CALLS(port, "DELETE", BASE "/tasks/timed", NULL, NULL, 204, "");
}

TEST(metrics_stay_readable_whatever_points_are_called)
{
    CALLS(port, "POST", BASE "/write?db=latin&rp=r", NULL, "K\xf6ln v=1 1\nK\xe4ln v=1 1\n\"q\" v=1 1\n", 204, "");
    struct answer a = client_call(port, "GET", "/metrics", NULL, NULL);
    const struct kap_str body = kap_str(a.body);
    uint32_t rune;
    for (size_t i = 0, n; i < body.n; i += n)
        assert_true((n = kap_utf8_decode(body.p + i, body.n - i, &rune)) > 0);
    const char *line = strstr(a.body, "measurement=\"K\xef\xbf\xbdln\"");
    assert_non_null(line);
    assert_memory_equal(strchr(line, '}'), "} 2\n", 4); /* both */
    assert_null(strstr(line + 1, "measurement=\"K\xef\xbf\xbdln\""));
    assert_non_null(strstr(a.body, "measurement=\"\\\"q\\\"\""));
    answer_done(&a);
}

int main(void)
{
    return run_all_tests(start, stop);
}
