/* Handlers against something real: files, programs, sockets, and the servers of Debian's packages (an SMTP sink of
 * python3-aiosmtpd, mosquitto, snmptrapd; librdkafka's mock cluster). A server that is not installed skips its test. */
#include "alerts/notify/http_sink.h"
#include "alerts/state/sample.h"

#include "alerts/notify/dispatcher/http_send.h"
#include "alerts/notify/spec.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/brokers/mqtt_clients.h"
#include "alerts/notify/httppost.h"
#include "base/time/clock.h"
#include "base/daemon/stopping.h"
#include "base/encoding/yaml.h"
#include "test.h"

#ifdef KAP_WITH_KAFKA
#include <librdkafka/rdkafka.h>
#include <librdkafka/rdkafka_mock.h>
#endif
#include <mosquitto.h>

#include <dirent.h>
#include <fcntl.h>
#include <jansson.h>
#include <math.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define SERVERS "build/servers" /* scripts/install-packages unpacks them */

extern char **environ;

static char dir[TEMP_PATH_BYTES];

static const char *in_dir(struct kap_arena *a, const char *name)
{
    return kap_arena_printf(a, "%s/%s", dir, name);
}

static char *slurp(const char *path)
{
    struct kap_buf b = { 0 };
    char chunk[4096];
    FILE *f = fopen(path, "r");
    size_t n;
    while (f && (n = fread(chunk, 1, sizeof chunk, f)) > 0)
        kap_buf_addn(&b, chunk, n);
    if (f)
        fclose(f);
    return kap_buf_take(&b);
}

static void spit(const char *path, const char *text)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

/* Waits until the file holds the text. */
static bool file_holds(const char *path, const char *text)
{
    for (int i = 0; i < 2000; i++) {
        KAP_AUTO_FREE char *all = slurp(path);
        if (strstr(all, text))
            return true;
        usleep(10000);
    }
    return false;
}

/* A TCP port stays bound until the program ends, so that the kernel gives it to nobody else. A server that sets
 * SO_REUSEADDR can listen on it; without a server, connections are refused. */
static int free_port(int type)
{
    const int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0), reuse = type == SOCK_STREAM;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof reuse);
    struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof a;
    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    getsockname(fd, (struct sockaddr *)&a, &size);
    if (!reuse)
        close(fd);
    return ntohs(a.sin_port);
}

static bool connects(int port)
{
    for (int i = 0; i < 500; i++) {
        const int fd = socket(AF_INET, SOCK_STREAM, 0);
        struct sockaddr_in a = { .sin_family = AF_INET,
                                 .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                 .sin_port = htons((uint16_t)port) };
        const bool ok = connect(fd, (struct sockaddr *)&a, sizeof a) == 0;
        close(fd);
        if (ok)
            return true;
        usleep(10000);
    }
    return false;
}

static pid_t start(char *const *argv)
{
    pid_t pid;
    posix_spawn_file_actions_t fa;
    posix_spawn_file_actions_init(&fa);
    posix_spawn_file_actions_addopen(&fa, 1, "/dev/null", O_WRONLY, 0);
    posix_spawn_file_actions_addopen(&fa, 2, "/dev/null", O_WRONLY, 0);
    const int rc = posix_spawnp(&pid, argv[0], &fa, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&fa);
    return rc == 0 ? pid : 0;
}

static void stop(pid_t pid)
{
    kill(pid, SIGTERM);
    waitpid(pid, NULL, 0);
}

/* A key and a certificate of our own for "localhost": tls.key and tls.crt. */
static void make_certificate(struct kap_arena *a)
{
    const char *command = kap_arena_printf(
        a,
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost "
        "-addext subjectAltName=DNS:localhost -keyout %s/tls.key -out %s/tls.crt",
        dir, dir);
    char *const argv[] = { (char *)(uintptr_t) "/bin/sh", (char *)(uintptr_t) "-c", kap_arena_strdup(a, command),
                           NULL };
    const pid_t pid = start(argv);
    int status = 1;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

/* --- one attempt of a handler with options as in a handler file and one section --- */

struct made {
    const struct kap_handler_type *t;
    struct kap_arena *a;
    void *options, *config;
    struct kap_handler_env env;
};

static void make_unchecked(struct made *m, const struct kap_handler_type *t, const char *options)
{
    struct kap_error err;
    *m = (struct made){ .t = t, .a = kap_arena_new() };
    m->options = kap_arena_alloc(m->a, t->options_size);
    if (t->init)
        t->init(m->options);
    json_t *tree;
    if (kap_yaml_read(kap_str(options), NULL, &tree, &err) != KAP_OK ||
        kap_handler_options_read(t, tree, m->options, m->a, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    json_decref(tree);
    if (t->config_size) {
        m->config = kap_arena_alloc(m->a, t->config_size);
        t->config_init(m->config);
        m->env.config = m->config;
        m->env.nconfigs = 1;
    }
}

static void make(struct made *m, const struct kap_handler_type *t, const char *options)
{
    struct kap_error err;
    make_unchecked(m, t, options);
    if (t->check && t->check(m->options, &m->env, &err) != KAP_OK)
        fail_msg("%s", err.msg);
}

static void *member(struct made *m, const char *key)
{
    for (const struct kap_prop *p = m->t->config_props; p->kind != KAP_PROP_END; p++)
        if (p->option && strcmp(p->option, key) == 0)
            return (char *)m->config + p->offset;
    fail_msg("no key %s", key);
    return NULL;
}

static enum kap_verdict attempt(struct made *m, struct kap_event *ev, struct kap_error *err)
{
    err->msg[0] = '\0';
    return kap_handler_attempt(m->t, m->options, &m->env, ev, err);
}

static void must_send(struct made *m, struct kap_event *ev)
{
    struct kap_error err;
    if (attempt(m, ev, &err) != KAP_SENT)
        fail_msg("%s: %s", m->t->kind, err.msg);
}

#define BODY "{\"id\":\"x\",\"message\":\"x is CRITICAL\""

TEST(log_file)
{
    struct made m;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    KAP_AUTO_FREE char *options = kap_asprintf("{path: %s/log, mode: 384}", dir);
    make(&m, &kap_handler_log, options);
    must_send(&m, ev);
    must_send(&m, ev);
    const char *path = in_dir(m.a, "log");
    KAP_AUTO_FREE char *all = slurp(path);
    assert_memory_equal(all, BODY, strlen(BODY));
    assert_non_null(strstr(all, "}\n" BODY));
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    kap_arena_free(m.a);
    KAP_AUTO_FREE char *missing = kap_asprintf("{path: %s/no/dir}", dir);
    make(&m, &kap_handler_log, missing);
    struct kap_error err;
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    assert_non_null(strstr(err.msg, "No such file or directory"));
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

/* More than go into one write, one of which has a value that JSON has not. */
/* A pipe without a reader must not block. */
TEST(log_to_a_pipe)
{
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    KAP_AUTO_FREE char *path = kap_asprintf("%s/pipe", dir), *options = kap_asprintf("{path: %s}", path);
    char got[4096] = "";
    assert_int_equal(mkfifo(path, 0600), 0);
    make(&m, &kap_handler_log, options);
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    const int reader = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    must_send(&m, ev);
    assert_true(read(reader, got, sizeof got) > (ssize_t)strlen(BODY));
    assert_memory_equal(got, BODY, strlen(BODY));
    close(reader);
    unlink(path);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

TEST(log_many)
{
    enum { MANY = 100, UNDEFINED = 50 };
    struct made m;
    struct kap_event *evs[MANY];
    enum kap_verdict verdicts[MANY];
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf want = { 0 };
    KAP_AUTO_FREE char *options = kap_asprintf("{path: %s/many}", dir);
    make(&m, &kap_handler_log, options);
    for (int i = 0; i < MANY; i++) {
        evs[i] = sample_event("t", kap_arena_printf(m.a, "e%d", i), KAP_LEVEL_CRITICAL);
        if (i == UNDEFINED)
            evs[i]->rows[0]->values[1] = kap_value_f(NAN);
        struct kap_json j;
        kap_json_init(&j, &want, false);
        kap_event_json(evs[i], &j);
        kap_buf_addc(&want, '\n');
    }
    m.t->send_many(m.options, &m.env, evs, MANY, verdicts, &err);
    for (int i = 0; i < MANY; i++) {
        assert_int_equal(verdicts[i], KAP_SENT);
        kap_event_unref(evs[i]);
    }
    KAP_AUTO_FREE char *all = slurp(in_dir(m.a, "many"));
    assert_int_equal(strlen(all), want.n);
    assert_memory_equal(all, want.p, want.n);
    kap_arena_free(m.a);
}

TEST(exec_program)
{
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    KAP_AUTO_FREE char *options = kap_asprintf("{prog: /bin/sh, args: ['-c', 'cat > %s/exec']}", dir);
    make(&m, &kap_handler_exec, options);
    must_send(&m, ev);
    KAP_AUTO_FREE char *all = slurp(in_dir(m.a, "exec"));
    assert_memory_equal(all, BODY, strlen(BODY));
    kap_arena_free(m.a);
    make(&m, &kap_handler_exec, "{prog: /bin/sh, args: ['-c', 'echo no luck >&2; exit 3']}");
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    assert_string_equal(err.msg, "exec command failed: exit status 3: no luck");
    kap_arena_free(m.a);
    /* a service that the program starts keeps its output open, and continues */
    KAP_AUTO_FREE char *service = kap_asprintf("{prog: /bin/sh, args: ['-c', 'sleep 20 & echo $! > %s/exec']}", dir);
    make(&m, &kap_handler_exec, service);
    must_send(&m, ev);
    KAP_AUTO_FREE char *number = slurp(in_dir(m.a, "exec"));
    assert_int_equal(kill((pid_t)strtol(number, NULL, 10), SIGKILL), 0);
    kap_arena_free(m.a);
    make(&m, &kap_handler_exec, "{prog: /nonexistent}");
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    assert_string_equal(err.msg, "exec: \"/nonexistent\": No such file or directory");
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

TEST(tcp)
{
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    int port = 0;
    const int fd = sink_listen(&port);
    KAP_AUTO_FREE char *options = kap_asprintf("{address: '127.0.0.1:%d'}", port);
    make(&m, &kap_handler_tcp, options);
    must_send(&m, ev);
    const int c = accept(fd, NULL, NULL);
    char got[8192] = "";
    size_t n = 0;
    ssize_t r;
    while ((r = recv(c, got + n, sizeof got - 1 - n, 0)) > 0)
        n += (size_t)r;
    assert_memory_equal(got, BODY, strlen(BODY));
    assert_string_equal(got + n - 3, "}\n\n");
    close(c);
    close(fd);
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    assert_non_null(strstr(err.msg, "Connection refused"));
    kap_arena_free(m.a);
    make(&m, &kap_handler_tcp, "{address: nowhere}");
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

TEST(a_tcp_address_is_no_url)
{
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    int port = 0;
    const int fd = sink_listen(&port);
    KAP_AUTO_FREE char *options = kap_asprintf("{address: 'ann@127.0.0.1:%d'}", port);
    make(&m, &kap_handler_tcp, options);
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    assert_non_null(strstr(err.msg, "unknown host or port"));
    close(fd);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

TEST(post)
{
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    struct http_sink *s = sink_open(0);
    KAP_AUTO_FREE char *options = kap_asprintf(
        "{url: 'http://127.0.0.1:%d/{{ .ID }}', headers: {X-A: b c, Authorization: Bearer q}}", s->port);
    make(&m, &kap_handler_post, options);
    m.env.nconfigs = 0;
    must_send(&m, ev);
    assert_memory_equal(s->bodies[0], BODY, strlen(BODY));
    assert_non_null(strstr(s->heads[0], "POST /x HTTP/1.1\r\n"));
    assert_non_null(strstr(s->heads[0], "X-A: b c\r\n"));
    assert_non_null(strstr(s->heads[0], "\r\nIdempotency-Key: "));
    assert_non_null(strstr(s->heads[0], "Authorization: Bearer q\r\n"));
    assert_non_null(strstr(s->heads[0], "Content-Type: application/json\r\n"));
    s->status = 500;
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    s->status = 400;
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    kap_arena_free(m.a);

    /* an endpoint with a template of its own, as "shaped" of the golden configuration */
    KAP_AUTO_FREE char *url = kap_asprintf("http://127.0.0.1:%d/shaped", s->port);
    s->status = 200;
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    struct kap_httppost_header header = { KAP_STR("X-Golden"), KAP_STR("shaped") };
    struct kap_httppost_endpoint e;
    kap_httppost_init(&e);
    e.endpoint = KAP_STR("shaped");
    e.url = kap_str(url);
    e.headers = &header;
    e.nheaders = 1;
    e.username = KAP_STR("u");
    e.password = KAP_STR("p");
    e.alert_template = KAP_STR("{{ .ID }}|{{ .Level }}|{{ .Message }}|{{ range .Data.Series }}{{ .Name }}{{ end }}");
    struct made shaped = { .t = &kap_handler_post, .a = kap_arena_new() };
    shaped.options = kap_arena_alloc(shaped.a, kap_handler_post.options_size);
    kap_handler_post.init(shaped.options);
    json_t *tree = json_pack("{s:s}", "endpoint", "shaped");
    assert_int_equal(kap_handler_options_read(&kap_handler_post, tree, shaped.options, shaped.a, &err), KAP_OK);
    json_decref(tree);
    shaped.env = (struct kap_handler_env){ .config = &e, .nconfigs = 1 };
    must_send(&shaped, ev);
    assert_string_equal(s->bodies[1], "x|CRITICAL|x is CRITICAL|cpu");
    assert_non_null(strstr(s->heads[1], "X-Golden: shaped\r\n"));
    assert_non_null(strstr(s->heads[1], "Authorization: Basic dTpw\r\n"));

    /* the data as 1.5.7 gives them to templates: columns and lists of values, names in JSON as in the post body */
    e.alert_template = KAP_STR("{{ range .Data.Series }}{{ .Name }}|{{ .Columns }}|{{ .Values }}{{ end }}");
    must_send(&shaped, ev);
    assert_string_equal(s->bodies[2], "cpu|[time v]|[[1970-01-01 00:00:02 +0000 UTC 15]]");
    static const char data[] = "{\"series\":[{\"name\":\"cpu\",\"tags\":{\"host\":\"a\"},\"columns\":[\"time\",\"v\"],"
                               "\"values\":[[\"1970-01-01T00:00:02Z\",15]]}]}";
    e.alert_template = KAP_STR("{{ json .Data }}{{ .Data }}");
    must_send(&shaped, ev);
    KAP_AUTO_FREE char *twice = kap_asprintf("%s\n%s", data, data);
    assert_string_equal(s->bodies[3], twice);
    e.alert_template = KAP_STR("{{ json . }}");
    must_send(&shaped, ev);
    assert_string_equal(s->bodies[4], s->bodies[0]);
    kap_arena_free(shaped.a);
    kap_event_unref(ev);
    sink_close(s);
}

TEST(sensu)
{
    struct made m;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_WARNING);
    int port = 0;
    const int fd = sink_listen(&port);
    make(&m, &kap_handler_sensu, "{source: 'src', handlers: [h1, h2], metadata: {k: 5, name: no}}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "addr") = kap_str(kap_arena_printf(m.a, "127.0.0.1:%d", port));
    must_send(&m, ev);
    const int c = accept(fd, NULL, NULL);
    char got[4096] = "";
    assert_true(recv(c, got, sizeof got - 1, MSG_WAITALL) > 0);
    assert_string_equal(
        got, "{\"handlers\":[\"h1\",\"h2\"],\"k\":5,\"name\":\"x\",\"output\":\"x is WARNING\",\"source\":\"src\","
             "\"status\":1}\n");
    close(c);
    close(fd);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

static void *reject_result(void *listener)
{
    char got[4096];
    const int c = accept(*(const int *)listener, NULL, NULL);
    if (recv(c, got, sizeof got, 0) > 0)
        (void)send(c, "invalid", 7, MSG_NOSIGNAL);
    while (recv(c, got, sizeof got, 0) > 0) {
    }
    close(c);
    return NULL;
}

/* An address without a host means localhost. */
TEST(sensu_rejects_a_result)
{
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_WARNING);
    int port = 0, fd = sink_listen(&port);
    pthread_t client;
    assert_int_equal(pthread_create(&client, NULL, reject_result, &fd), 0);
    make(&m, &kap_handler_sensu, "{source: 'src'}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "addr") = kap_str(kap_arena_printf(m.a, ":%d", port));
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    assert_non_null(strstr(err.msg, "invalid"));
    pthread_join(client, NULL);
    close(fd);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

static int count_mails(const char *folder)
{
    int n = 0;
    DIR *d = opendir(folder);
    assert_non_null(d);
    for (const struct dirent *e; (e = readdir(d));)
        n += kap_str_has_suffix(kap_str(e->d_name), KAP_STR(".mail"));
    closedir(d);
    return n;
}

static void wait_for_no_mails(const char *folder)
{
    for (int i = 0; i < 2000 && count_mails(folder); i++)
        usleep(10000);
    assert_int_equal(count_mails(folder), 0);
}

TEST(email)
{
    static const char server[] =
        "import asyncio, os, sys, time\n"
        "from aiosmtpd.controller import Controller\n"
        "class Sink:\n"
        "    asked = False\n"
        "    async def handle_RCPT(self, server, session, envelope, address, options):\n"
        "        if address.startswith('bad'): return '550 no such user'\n"
        "        if address.startswith('late') and not self.asked:\n"
        "            self.asked = True; return '451 greylisted'\n"
        "        while address.startswith('late') and not os.path.exists(sys.argv[2] + '.go'):\n"
        "            await asyncio.sleep(0.01)\n"
        "        envelope.rcpt_tos.append(address); return '250 OK'\n"
        "    async def handle_DATA(self, server, session, envelope):\n"
        "        if len(envelope.content) > 100000: return '552 too large'\n"
        "        with open(sys.argv[2], 'ab') as f:\n"
        "            f.write(('FROM %s TO %s\\n' % (envelope.mail_from, envelope.rcpt_tos)).encode() + "
        "envelope.content + b'END\\n')\n"
        "        return '250 OK'\n"
        "c = Controller(Sink(), hostname='127.0.0.1', port=int(sys.argv[1])); c.start(); time.sleep(60)\n";
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    spit(in_dir(a, "sink.py"), server);
    const int port = free_port(SOCK_STREAM);
    char *const argv[] = { (char *)(uintptr_t) "/usr/bin/python3", kap_arena_printf(a, "%s/sink.py", dir),
                           kap_arena_printf(a, "%d", port), kap_arena_printf(a, "%s/mail", dir), NULL };
    const pid_t pid = start(argv);
    if (pid == 0 || !connects(port)) {
        if (pid)
            stop(pid);
        skip();
    }
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    ev->message = KAP_STR("x is \xc3\xbc\r\nBcc: evil@x");
    ev->details = KAP_STR("<b>a=b</b>\n.\nend");
    make(&m, &kap_handler_smtp, "{to: ['Ann <ann@example.org>', bob@example.org]}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "host") = KAP_STR("127.0.0.1");
    *(struct kap_str *)member(&m, "from") = KAP_STR("kap@example.org");
    *(int64_t *)member(&m, "port") = port;
    must_send(&m, ev);
    const char *path = in_dir(m.a, "mail");
    assert_true(file_holds(path, "END\n"));
    KAP_AUTO_FREE char *mail = slurp(path);
    assert_non_null(strstr(mail, "FROM kap@example.org TO ['ann@example.org', 'bob@example.org']\n"));
    assert_non_null(strstr(mail, "To: Ann <ann@example.org>, bob@example.org\r\n"));
    assert_non_null(strstr(mail, "Subject: =?UTF-8?Q?=78=20=69=73=20=C3=BC"));
    assert_null(strstr(mail, "\nBcc: evil"));
    assert_non_null(strstr(mail, "Content-Type: text/html; charset=UTF-8\r\n"));
    assert_non_null(strstr(mail, "<b>a=3Db</b>\r\n=2E\r\nend\r\n"));
    kap_arena_free(m.a);
    /* one recipient is taken later, and gets it by itself: the mail waits in a file meanwhile, which outlasts a restart */
    const char *waiting = in_dir(a, "waiting"), *file = kap_arena_printf(a, "%s/x.mail", waiting);
    assert_int_equal(mkdir(waiting, 0700), 0);
    KAP_AUTO_FREE char *left = kap_asprintf(
        "due %lld\ntried 2\nto dora@example.org\n\nSubject: x\r\n\r\nof the last start\r\n",
        (long long)kap_clock_wall(&kap_clock_system));
    spit(file, left);
    make(&m, &kap_handler_smtp, "{}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "host") = KAP_STR("127.0.0.1");
    *(int64_t *)member(&m, "port") = port;
    kap_mail_open_spool(waiting, &m.env);
    kap_arena_free(m.a);
    assert_true(file_holds(in_dir(a, "mail"), "TO ['dora@example.org']\nSubject: x\r\n"));
    wait_for_no_mails(waiting);
    make(&m, &kap_handler_smtp, "{to: ['bad@example.org, late@example.org, carl@example.org']}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "host") = KAP_STR("127.0.0.1");
    *(int64_t *)member(&m, "port") = port;
    must_send(&m, ev);
    assert_true(file_holds(in_dir(a, "mail"), "TO ['carl@example.org']\n"));
    assert_int_equal(count_mails(waiting), 1);
    spit(in_dir(a, "mail.go"), ""); /* the server answers the second attempt */
    assert_true(file_holds(in_dir(a, "mail"), "TO ['late@example.org']\n"));
    wait_for_no_mails(waiting);
    /* what is too large goes without its data */
    char *long_text = kap_arena_alloc(ev->arena, 200001);
    memset(long_text, 'x', 200000);
    ev->details = kap_str(long_text);
    must_send(&m, ev);
    assert_true(file_holds(in_dir(a, "mail"), "TO ['late@example.org', 'carl@example.org']\n"));
    kap_arena_free(m.a);
    make(&m, &kap_handler_smtp, "{to: [bad@example.org]}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "host") = KAP_STR("127.0.0.1");
    *(int64_t *)member(&m, "port") = port;
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    assert_non_null(strstr(err.msg, "the server answered 550 no such user"));
    stop(pid);
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

/* A server that takes mail only after STARTTLS and a login. */
TEST(email_with_tls_and_login)
{
    static const char server[] =
        "import ssl, sys, time\n"
        "from aiosmtpd.controller import Controller\n"
        "from aiosmtpd.smtp import AuthResult\n"
        "class Sink:\n"
        "    async def handle_DATA(self, server, session, envelope):\n"
        "        with open(sys.argv[2], 'ab') as f:\n"
        "            f.write(('%s AS %s END\\n' % (session.ssl and 'TLS', "
        "session.auth_data.login.decode())).encode())\n"
        "        return '250 OK'\n"
        "def login(server, session, envelope, mechanism, data):\n"
        "    good = data.login == b'kap' and data.password == b's3cret'\n"
        "    return AuthResult(success=good, handled=False, auth_data=data)\n"
        "tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)\n"
        "tls.load_cert_chain(sys.argv[3] + '/tls.crt', sys.argv[3] + '/tls.key')\n"
        "c = Controller(Sink(), hostname='127.0.0.1', port=int(sys.argv[1]), tls_context=tls, require_starttls=True,\n"
        "               authenticator=login, auth_required=True)\n"
        "c.start(); time.sleep(60)\n";
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    make_certificate(a);
    spit(in_dir(a, "sink.py"), server);
    const int port = free_port(SOCK_STREAM);
    char *const argv[] = { (char *)(uintptr_t) "/usr/bin/python3",
                           kap_arena_printf(a, "%s/sink.py", dir),
                           kap_arena_printf(a, "%d", port),
                           kap_arena_printf(a, "%s/mail-tls", dir),
                           dir,
                           NULL };
    const pid_t pid = start(argv);
    if (pid == 0 || !connects(port)) {
        if (pid)
            stop(pid);
        skip();
    }
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    make(&m, &kap_handler_smtp, "{to: [ann@example.org]}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "host") = KAP_STR("127.0.0.1");
    *(struct kap_str *)member(&m, "from") = KAP_STR("kap@example.org");
    *(struct kap_str *)member(&m, "username") = KAP_STR("kap");
    *(struct kap_str *)member(&m, "password") = KAP_STR("s3cret");
    *(int64_t *)member(&m, "port") = port;
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY); /* the certificate is not trusted */
    assert_non_null(strstr(err.msg, "certificate"));
    *(bool *)member(&m, "no-verify") = true;
    must_send(&m, ev);
    assert_true(file_holds(in_dir(a, "mail-tls"), "TLS AS kap END\n"));
    *(struct kap_str *)member(&m, "password") = KAP_STR("wrong");
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    stop(pid);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

/* A server that offers TLS and then has none. */
TEST(email_without_the_tls_that_was_offered)
{
    static const char server[] =
        "import socket, sys\n"
        "s = socket.create_server(('127.0.0.1', int(sys.argv[1])))\n"
        "says = {'EHLO': '250-x\\r\\n250-STARTTLS\\r\\n250 AUTH PLAIN', 'STARTTLS': '454 not now', 'AUTH': '235 ok',\n"
        "        'DATA': '354 go', 'QUIT': '221 bye'}\n"
        "while True:\n"
        "    c, _ = s.accept()\n"
        "    f = c.makefile('rw', newline='')\n"
        "    def say(t): f.write(t + '\\r\\n'); f.flush()\n"
        "    try:\n"
        "        say('220 hi')\n"
        "        for line in f:\n"
        "            word = line.split()[0].upper()\n"
        "            open(sys.argv[2], 'a').write(word + '\\n')\n"
        "            say(says.get(word, '250 ok'))\n"
        "            if word == 'DATA':\n"
        "                while f.readline() != '.\\r\\n': pass\n"
        "                say('250 ok')\n"
        "    except OSError: pass\n";
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    spit(in_dir(a, "plain.py"), server);
    const int port = free_port(SOCK_STREAM);
    char *const argv[] = { (char *)(uintptr_t) "/usr/bin/python3", kap_arena_printf(a, "%s/plain.py", dir),
                           kap_arena_printf(a, "%d", port), kap_arena_printf(a, "%s/words", dir), NULL };
    const pid_t pid = start(argv);
    assert_true(pid && connects(port));
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    make(&m, &kap_handler_smtp, "{to: [ann@example.org]}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "host") = KAP_STR("127.0.0.1");
    *(struct kap_str *)member(&m, "from") = KAP_STR("kap@example.org");
    *(int64_t *)member(&m, "port") = port;
    must_send(&m, ev);
    *(struct kap_str *)member(&m, "username") = KAP_STR("kap");
    *(struct kap_str *)member(&m, "password") = KAP_STR("s3cret");
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    assert_non_null(strstr(err.msg, "no password is sent"));
    KAP_AUTO_FREE char *words = slurp(in_dir(a, "words"));
    assert_null(strstr(words, "AUTH"));
    stop(pid);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

/* Servers offer login methods that fail with a password: PLAIN or LOGIN is used, and others only if there is
 * neither. */
TEST(email_logs_in_by_password)
{
    static const char server[] =
        "import base64, socket, sys\n"
        "s = socket.create_server(('127.0.0.1', int(sys.argv[1])))\n"
        "known = ['CRAM-MD5'] if sys.argv[3] == 'CRAM-MD5' else ['PLAIN', 'LOGIN']\n"
        "while True:\n"
        "    c, _ = s.accept()\n"
        "    f = c.makefile('rw', newline='')\n"
        "    def say(t): f.write(t + '\\r\\n'); f.flush()\n"
        "    def ask(t): say('334 ' + base64.b64encode(t).decode()); return f.readline()\n"
        "    try:\n"
        "        say('220 hi')\n"
        "        for line in f:\n"
        "            open(sys.argv[2], 'a').write(line)\n"
        "            word, *rest = line.split()\n"
        "            if word == 'EHLO': say('250-x\\r\\n250-AUTH ' + sys.argv[3] + '\\r\\n250 SIZE')\n"
        "            elif word == 'AUTH':\n"
        "                questions = {'LOGIN': [b'Username:', b'Password:'], 'PLAIN': [b'']}.get(rest[0], [b'<1@x>'])\n"
        "                for q in questions[len(rest) - 1:]: ask(q)\n"
        "                say('235 ok' if rest[0] in known else '535 no')\n"
        "            elif word == 'DATA':\n"
        "                say('354 go')\n"
        "                while f.readline() != '.\\r\\n': pass\n"
        "                say('250 ok')\n"
        "            else: say('250 ok')\n"
        "    except OSError: pass\n";
    static const char *const offers[][2] = { { "GSSAPI NTLM LOGIN", "AUTH LOGIN" },
                                             { "DIGEST-MD5 CRAM-MD5 LOGIN PLAIN", "AUTH PLAIN" },
                                             { "CRAM-MD5", "AUTH CRAM-MD5" } };
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    spit(in_dir(a, "logins.py"), server);
    for (size_t i = 0; i < KAP_COUNT(offers); i++) {
        const int port = free_port(SOCK_STREAM);
        char *const argv[] = { (char *)(uintptr_t) "/usr/bin/python3", kap_arena_printf(a, "%s/logins.py", dir),
                               kap_arena_printf(a, "%d", port),        kap_arena_printf(a, "%s/logins%zu", dir, i),
                               (char *)(uintptr_t)offers[i][0],        NULL };
        const pid_t pid = start(argv);
        assert_true(pid && connects(port));
        struct made m;
        make(&m, &kap_handler_smtp, "{to: [ann@example.org]}");
        m.env.hostname = i ? KAP_STR("10.0.0.5") : KAP_STR("fe80::1");
        *(bool *)member(&m, "enabled") = true;
        *(struct kap_str *)member(&m, "host") = KAP_STR("127.0.0.1");
        *(struct kap_str *)member(&m, "from") = KAP_STR("kap@example.org");
        *(struct kap_str *)member(&m, "username") = KAP_STR("kap");
        *(struct kap_str *)member(&m, "password") = KAP_STR("s3cret");
        *(int64_t *)member(&m, "port") = port;
        must_send(&m, ev);
        KAP_AUTO_FREE char *said = slurp(argv[3]);
        assert_non_null(strstr(said, offers[i][1]));
        assert_non_null(strstr(said, i ? "EHLO [10.0.0.5]\r\n" : "EHLO [IPv6:fe80::1]\r\n")); /* RFC 5321, 4.1.3 */
        stop(pid);
        unlink(argv[3]);
        kap_arena_free(m.a);
    }
    kap_event_unref(ev);
}

static void on_mqtt(struct mosquitto *mq, void *ctx, const struct mosquitto_message *msg)
{
    struct kap_buf *got = ctx;
    kap_buf_addf(got, "%s %d %.*s\n", msg->topic, msg->qos, msg->payloadlen, (char *)msg->payload);
}

/* In place of mosquitto_loop(), whose select() refuses the descriptors of this program. */
static void serve_subscriber(struct mosquitto *mq)
{
    struct pollfd p = { .fd = mosquitto_socket(mq),
                        .events = (short)(POLLIN | (mosquitto_want_write(mq) ? POLLOUT : 0)) };
    poll(&p, 1, 10);
    if (p.revents & POLLIN)
        mosquitto_loop_read(mq, 1);
    if (p.revents & POLLOUT)
        mosquitto_loop_write(mq, 1);
}

static size_t qos_offset(void)
{
    const struct kap_prop *p = kap_handler_mqtt.props;
    while (strcmp(p->option, "qos") != 0)
        p++;
    return p->offset;
}

static int count_logins(struct made *m, const char *id)
{
    KAP_AUTO_FREE char *log = slurp(in_dir(m->a, "mosquitto.log"));
    const char *text = kap_arena_printf(m->a, " as %s (", id);
    int n = 0;
    for (const char *at = log; (at = strstr(at, text)); at++)
        n++;
    return n;
}

/* The handler has sent two messages with its default ID. */
static void check_mqtt_connections(struct made *m, int port)
{
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_OK), *large = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    assert_int_equal(count_logins(m, "default"), 1);
    *(struct kap_str *)member(m, "client-id") = KAP_STR("kap");
    must_send(m, ev);
    assert_int_equal(count_logins(m, "kap"), 1);

    struct mosquitto *other_leader = mosquitto_new("kap", true, NULL);
    assert_int_equal(mosquitto_connect(other_leader, "127.0.0.1", port, 30), MOSQ_ERR_SUCCESS);
    assert_true(file_holds(in_dir(m->a, "mosquitto.log"), "kap already connected"));
    must_send(m, ev);
    assert_int_equal(count_logins(m, "kap"), 3);
    mosquitto_destroy(other_leader);

    large->message = kap_str(kap_arena_printf(large->arena, "%0200000d", 7));
    for (int64_t qos = 0; qos < 2; qos++) {
        memcpy((char *)m->options + qos_offset(), &qos, sizeof qos);
        assert_int_equal(attempt(m, large, &err), KAP_GIVE_UP);
        assert_non_null(strstr(err.msg, "3 times at this message of 200000 bytes"));
        must_send(m, ev);
    }
    kap_event_unref(large);
    kap_event_unref(ev);
}

TEST(mqtt)
{
    const int port = free_port(SOCK_STREAM), web = free_port(SOCK_STREAM);
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    spit(in_dir(a, "mosquitto.conf"),
         kap_arena_printf(a,
                          "user root\nlog_dest file %s/mosquitto.log\nmax_packet_size 100000\n"
                          "listener %d 127.0.0.1\nlistener %d 127.0.0.1\n"
                          "protocol websockets\nallow_anonymous true\n",
                          dir, port, web));
    char *const argv[] = { (char *)(uintptr_t)(SERVERS "/usr/sbin/mosquitto"), (char *)(uintptr_t) "-c",
                           kap_arena_printf(a, "%s/mosquitto.conf", dir), NULL };
    const pid_t pid = start(argv);
    if (pid == 0 || !connects(port)) {
        if (pid)
            stop(pid);
        skip();
    }
    struct kap_buf got = { 0 };
    mosquitto_lib_init();
    struct mosquitto *mq = mosquitto_new(NULL, true, &got);
    mosquitto_message_callback_set(mq, on_mqtt);
    assert_int_equal(mosquitto_connect(mq, "127.0.0.1", port, 30), MOSQ_ERR_SUCCESS);
    assert_int_equal(mosquitto_subscribe(mq, NULL, "#", 2), MOSQ_ERR_SUCCESS);
    for (int i = 0; i < 20; i++)
        serve_subscriber(mq);
    struct made m;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    make(&m, &kap_handler_mqtt, "{topic: 'alerts/{{ .ID }}', qos: 1}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "url") = kap_str(kap_arena_printf(m.a, "tcp://a%%2Fb%%40c:o#ne@127.0.0.1:%d/", port));
    must_send(&m, ev);
    for (int i = 0; i < 300 && got.n == 0; i++)
        serve_subscriber(mq);
    assert_string_equal(got.p, "alerts/x 1 x is CRITICAL\n");
    assert_true(file_holds(in_dir(a, "mosquitto.log"), "u'a/b@c'"));
    struct kap_event *odd = sample_event("t", "x#1+\n\xc2\x85", KAP_LEVEL_CRITICAL); /* which a topic cannot have */
    kap_buf_reset(&got);
    must_send(&m, odd);
    kap_event_unref(odd);
    for (int i = 0; i < 300 && got.n == 0; i++)
        serve_subscriber(mq);
    assert_true(kap_str_has_prefix(kap_buf_str(&got), KAP_STR("alerts/x_1___ 1 ")));
    check_mqtt_connections(&m, port);
    ev->message = kap_str(kap_arena_printf(ev->arena, "%070000d", 7)); /* in the longest form of a frame */
    for (int64_t run = 0; run < 6; run++) {
        const int64_t qos = run % 3;
        const char *url = run < 3 ? kap_arena_printf(m.a, "tcp://localhost:%d", port)
                                  : kap_arena_printf(m.a, "ws://any:one@127.0.0.1:%d/mqtt", web);
        *(struct kap_str *)member(&m, "url") = kap_str(url);
        memcpy((char *)m.options + qos_offset(), &qos, sizeof qos);
        kap_buf_reset(&got);
        must_send(&m, ev);
        for (int i = 0; i < 300 && got.n < 70000; i++)
            serve_subscriber(mq);
        const char *last = kap_arena_printf(m.a, "alerts/x %d 000", (int)qos);
        assert_non_null(strstr(got.p, last)); /* behind those of before */
    }
    mosquitto_destroy(mq);
    stop(pid);
    struct kap_error err;
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    ev->id = ev->message;
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    assert_string_equal(err.msg, "mqtt: the topic is longer than 65535 bytes");
    kap_buf_done(&got);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

/* Over TLS with a login; the broker keeps the message for who comes later. */
TEST(mqtt_with_tls_and_login)
{
    const int port = free_port(SOCK_STREAM), plain = free_port(SOCK_STREAM), web = free_port(SOCK_STREAM);
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    make_certificate(a);
    /* made with mosquitto_passwd: the password is s3cret */
    char *const passwd[] = { (char *)(uintptr_t)(SERVERS "/usr/bin/mosquitto_passwd"),
                             (char *)(uintptr_t) "-c",
                             (char *)(uintptr_t) "-b",
                             kap_arena_printf(a, "%s/passwd", dir),
                             (char *)(uintptr_t) "kap",
                             (char *)(uintptr_t) "s3cret",
                             NULL };
    const pid_t made_users = start(passwd);
    if (made_users == 0)
        skip();
    waitpid(made_users, NULL, 0);
    spit(in_dir(a, "mosquitto.conf"),
         kap_arena_printf(a,
                          "password_file %s/passwd\nallow_anonymous false\nuser root\nlistener %d 127.0.0.1\n"
                          "listener %d 127.0.0.1\ncertfile %s/tls.crt\nkeyfile %s/tls.key\n"
                          "listener %d 127.0.0.1\nprotocol websockets\ncertfile %s/tls.crt\nkeyfile %s/tls.key\n",
                          dir, plain, port, dir, dir, web, dir, dir));
    char *const argv[] = { (char *)(uintptr_t)(SERVERS "/usr/sbin/mosquitto"), (char *)(uintptr_t) "-c",
                           kap_arena_printf(a, "%s/mosquitto.conf", dir), NULL };
    const pid_t pid = start(argv);
    if (pid == 0 || !connects(port)) {
        if (pid)
            stop(pid);
        skip();
    }
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    make(&m, &kap_handler_mqtt, "{topic: kept, qos: exactly-once, retained: true}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "url") = kap_str(kap_arena_printf(m.a, "ssl://localhost:%d", port));
    *(struct kap_str *)member(&m, "username") = KAP_STR("kap");
    *(struct kap_str *)member(&m, "password") = KAP_STR("s3cret");
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY); /* the certificate is not trusted */
    *(struct kap_str *)member(&m, "ssl-ca") = kap_str(in_dir(m.a, "tls.crt"));
    must_send(&m, ev);
    *(struct kap_str *)member(&m, "password") = KAP_STR("wrong");
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    assert_non_null(strstr(err.msg, "refused"));

    struct kap_buf got = { 0 };
    mosquitto_lib_init();
    struct mosquitto *mq = mosquitto_new(NULL, true, &got);
    mosquitto_message_callback_set(mq, on_mqtt);
    mosquitto_username_pw_set(mq, "kap", "s3cret");
    assert_int_equal(mosquitto_connect(mq, "127.0.0.1", plain, 30), MOSQ_ERR_SUCCESS);
    assert_int_equal(mosquitto_subscribe(mq, NULL, "#", 2), MOSQ_ERR_SUCCESS);
    for (int i = 0; i < 300 && got.n == 0; i++)
        serve_subscriber(mq);
    assert_string_equal(got.p, "kept 2 x is CRITICAL\n");

    *(struct kap_str *)member(&m, "url") = kap_str(kap_arena_printf(m.a, "wss://localhost:%d/mqtt", web));
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    assert_non_null(strstr(err.msg, "refused"));
    *(struct kap_str *)member(&m, "password") = KAP_STR("s3cret");
    kap_buf_reset(&got);
    must_send(&m, ev);
    for (int i = 0; i < 300 && got.n == 0; i++)
        serve_subscriber(mq);
    assert_string_equal(got.p, "kept 2 x is CRITICAL\n");
    *(struct kap_str *)member(&m, "ssl-ca") = KAP_STR("");
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY); /* the certificate is not trusted */
    mosquitto_destroy(mq);
    stop(pid);
    kap_buf_done(&got);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

#ifdef KAP_WITH_SNMP
/* 0: there is no snmptrapd. */
static pid_t start_snmptrapd(struct kap_arena *a, const char *conf, int port)
{
    spit(in_dir(a, "snmptrapd.conf"), conf);
    unlink(in_dir(a, "traps"));
    char *const argv[] = { (char *)(uintptr_t)(SERVERS "/usr/sbin/snmptrapd"),
                           (char *)(uintptr_t) "-f",
                           (char *)(uintptr_t) "-C",
                           (char *)(uintptr_t) "-c",
                           kap_arena_printf(a, "%s/snmptrapd.conf", dir),
                           (char *)(uintptr_t) "-On",
                           (char *)(uintptr_t) "-Lf",
                           kap_arena_printf(a, "%s/traps", dir),
                           kap_arena_printf(a, "udp:127.0.0.1:%d", port),
                           NULL };
    const pid_t pid = start(argv);
    if (pid == 0 || file_holds(in_dir(a, "traps"), "NET-SNMP version"))
        return pid;
    stop(pid);
    return 0;
}

/* Signed and encrypted in every way, as the receiver's log shows; after a restart of either side; invalid ones are
 * refused by the receiver. */
TEST(snmp_trap_v3)
{
    static const struct {
        const char *user, *options;
    } users[] = {
        { "nobody", "" },
        { "md5", ", auth-protocol: MD5, auth-passphrase: 'authpass-1'" },
        { "sha", ", auth-passphrase: 'authpass-2'" },
        { "sha512", ", auth-protocol: sha-512, auth-passphrase: 'authpass-2'" },
        { "md5des",
          ", auth-protocol: MD5, auth-passphrase: 'authpass-3', priv-protocol: DES, priv-passphrase: 'privpass-3'" },
        { "shaaes", ", auth-passphrase: 'authpass-4', priv-passphrase: 'privpass-4'" },
    };
    static const char engine[] = "0x80001f8805"
                                 "11111111222233334444555555555555";
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    const char *conf = kap_arena_printf(
        a,
        "authUser log nobody noauth\nauthUser log md5 auth\nauthUser log sha auth\nauthUser log sha512 auth\n"
        "authUser log md5des priv\nauthUser log shaaes priv\n"
        "createUser -e %s nobody\ncreateUser -e %s md5 MD5 authpass-1\ncreateUser -e %s sha SHA authpass-2\n"
        "createUser -e %s sha512 SHA-512 authpass-2\ncreateUser -e %s md5des MD5 authpass-3 DES privpass-3\n"
        "createUser -e %s shaaes SHA authpass-4 AES privpass-4\n",
        engine, engine, engine, engine, engine, engine);
    const int port = free_port(SOCK_DGRAM);
    const pid_t pid = start_snmptrapd(a, conf, port);
    if (pid == 0)
        skip();
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    for (size_t i = 0; i < 2 * KAP_COUNT(users); i++) {
        struct made m;
        const char *user = users[i % KAP_COUNT(users)].user;
        make(&m, &kap_handler_snmptrap,
             kap_arena_printf(
                 a,
                 "{version: '3', security-name: %s, trap-oid: 1.3.6.1.4.1.1, data-list: [{oid: 1.3.6.1.4.1.1.1, "
                 "type: s, value: '%s %zu says {{ .Message }}'}]%s}",
                 user, user, i, users[i % KAP_COUNT(users)].options));
        m.env.server_id = KAP_STR("11111111-2222-3333-4444-555555555555");
        *(bool *)member(&m, "enabled") = true;
        *(struct kap_str *)member(&m, "addr") = kap_str(kap_arena_printf(m.a, "127.0.0.1:%d", port));
        must_send(&m, ev);
        assert_true(file_holds(in_dir(a, "traps"), kap_arena_printf(a, "\"%s %zu says x is CRITICAL\"", user, i)));
        kap_arena_free(m.a);
    }
    struct made odd; /* what is no number of the type does not keep the trap back */
    make(&odd, &kap_handler_snmptrap,
         "{version: '3', security-name: nobody, trap-oid: 1.3.6.1.4.1.1, data-list: ["
         "{oid: 1.3.6.1.4.1.1.2, type: i, value: '9.6'}, {oid: 1.3.6.1.4.1.1.3, type: i, value: '3000000000'}, "
         "{oid: 1.3.6.1.4.1.1.4, type: i, value: '{{ index .Tags \"nope\" }}none'}]}");
    odd.env.server_id = KAP_STR("11111111-2222-3333-4444-555555555555");
    *(bool *)member(&odd, "enabled") = true;
    *(struct kap_str *)member(&odd, "addr") = kap_str(kap_arena_printf(odd.a, "127.0.0.1:%d", port));
    must_send(&odd, ev);
    kap_arena_free(odd.a);
    assert_true(file_holds(in_dir(a, "traps"), "INTEGER: 10"));
    assert_true(file_holds(in_dir(a, "traps"), "INTEGER: 2147483647"));
    assert_true(file_holds(in_dir(a, "traps"), "STRING: \"none\""));
    /* Another passphrase than before for the same user: the receiver must not take it, the right one again it must. */
    for (int right = 0; right <= 1; right++) {
        struct made m;
        make(&m, &kap_handler_snmptrap,
             kap_arena_printf(a,
                              "{version: '3', security-name: sha, auth-passphrase: '%s', trap-oid: 1.3.6.1.4.1.1, "
                              "data-list: [{oid: 1.3.6.1.4.1.1.1, type: s, value: '%s'}]}",
                              right ? "authpass-2" : "authpass-X", right ? "right" : "wrong"));
        m.env.server_id = KAP_STR("11111111-2222-3333-4444-555555555555");
        *(bool *)member(&m, "enabled") = true;
        *(struct kap_str *)member(&m, "addr") = kap_str(kap_arena_printf(m.a, "127.0.0.1:%d", port));
        must_send(&m, ev);
        kap_arena_free(m.a);
    }
    assert_true(file_holds(in_dir(a, "traps"), "STRING: \"right\""));
    KAP_AUTO_FREE char *traps = slurp(in_dir(a, "traps"));
    assert_null(strstr(traps, "STRING: \"wrong\""));
    stop(pid);
    kap_event_unref(ev);
}

TEST(snmp_v3_options_are_checked)
{
    static const struct {
        const char *options, *error;
    } cases[] = {
        { "version: '1'", "snmptrap: unknown version \"1\", expected 2c or 3" },
        { "version: '3'", "snmptrap: version 3 needs a security-name of 1 to 32 characters" },
        { "version: '3', security-name: u, auth-protocol: MD6",
          "snmptrap: unknown auth-protocol \"MD6\", expected MD5, SHA, SHA-224, SHA-256, SHA-384 or SHA-512" },
        { "version: '3', security-name: u, priv-protocol: ROT13",
          "snmptrap: unknown priv-protocol \"ROT13\", expected DES or AES" },
        { "version: '3', security-name: u, auth-passphrase: short",
          "snmptrap: auth-passphrase must have at least 8 characters" },
        { "version: '3', security-name: u, priv-passphrase: longenough",
          "snmptrap: a priv-passphrase needs an auth-passphrase as well" },
        { "version: '3', security-name: u, engine-id: '0x80zz'",
          "snmptrap: engine-id must be 5 to 32 bytes in hexadecimal digits, not \"0x80zz\"" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct made m;
        KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
        make_unchecked(&m, &kap_handler_snmptrap, kap_arena_printf(a, "{trap-oid: 1.3.6, %s}", cases[i].options));
        struct kap_error err = { 0 };
        assert_int_equal(kap_handler_snmptrap.check(m.options, &m.env, &err), KAP_EINVAL);
        assert_string_equal(err.msg, cases[i].error);
        kap_arena_free(m.a);
    }
}

TEST(snmp_trap)
{
    const int port = free_port(SOCK_DGRAM);
    KAP_AUTO_ARENA struct kap_arena *a = kap_arena_new();
    const pid_t pid = start_snmptrapd(a, "authCommunity log kapacitor\n", port);
    if (pid == 0)
        skip();
    struct made m;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    make(&m, &kap_handler_snmptrap,
         "{trap-oid: 1.3.6.1.4.1.1, data-list: [{oid: 1.3.6.1.4.1.1.1, type: s, value: '{{ .Message }}'}, "
         "{oid: 1.3.6.1.4.1.1.2, type: i, value: '-5'}, {oid: 1.3.6.1.4.1.1.3, type: c, value: '5000000000'}, "
         "{oid: 1.3.6.1.4.1.1.4, type: t, value: '100'}]}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_str *)member(&m, "addr") = kap_str(kap_arena_printf(m.a, "127.0.0.1:%d", port));
    must_send(&m, ev);
    const char *path = in_dir(m.a, "traps");
    assert_true(file_holds(path, ".1.3.6.1.4.1.1.4 = Timeticks: (100)"));
    KAP_AUTO_FREE char *traps = slurp(path);
    assert_non_null(strstr(traps, ".1.3.6.1.6.3.1.1.4.1.0 = OID: .1.3.6.1.4.1.1"));
    assert_non_null(strstr(traps, ".1.3.6.1.4.1.1.1 = STRING: \"x is CRITICAL\""));
    assert_non_null(strstr(traps, ".1.3.6.1.4.1.1.2 = INTEGER: -5"));
    assert_non_null(strstr(traps, ".1.3.6.1.4.1.1.3 = Counter64: 5000000000"));
    stop(pid);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}
#endif

#ifdef KAP_WITH_KAFKA
static rd_kafka_t *kafka_client(rd_kafka_type_t type, const char *brokers)
{
    char error[256];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    if (brokers)
        rd_kafka_conf_set(conf, "bootstrap.servers", brokers, error, sizeof error);
    rd_kafka_conf_set(conf, "group.id", "test", error, sizeof error);
    rd_kafka_conf_set(conf, "auto.offset.reset", "earliest", error, sizeof error);
    rd_kafka_conf_set(conf, "log_level", "0", error, sizeof error);
    return rd_kafka_new(type, conf, error, sizeof error);
}

/* The token endpoint is asked as RFC 6749 section 4.4.2 has it, before a broker is spoken to. */
TEST(kafka_token)
{
    struct made m;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    struct http_sink *s = sink_open(0);
    struct kap_str broker = KAP_STR("127.0.0.1:1");
    make_unchecked(&m, &kap_handler_kafka, "{topic: alerts}");
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_strings *)member(&m, "brokers") = (struct kap_strings){ &broker, 1 };
    *(int64_t *)member(&m, "timeout") = KAP_S;
    *(struct kap_str *)member(&m, "sasl-mechanism") = KAP_STR("OAUTHBEARER");
    struct kap_error err;
    assert_int_equal(attempt(&m, ev, &err), KAP_GIVE_UP);
    assert_string_equal(err.msg, "sasl-oauth-client-id and sasl-oauth-client-secret are needed");
    *(struct kap_str *)member(&m, "sasl-oauth-client-id") = KAP_STR("me");
    *(struct kap_str *)member(&m, "sasl-oauth-client-secret") = KAP_STR("a b&c");
    *(struct kap_str *)member(&m,
                              "sasl-oauth-token-url") = kap_str(kap_arena_printf(m.a, "http://127.0.0.1:%d/", s->port));
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY); /* there is no broker */
    assert_non_null(strstr(err.msg, "kafka: Local: Message timed out: "));
    assert_true(sink_wait(s, 1));
    assert_string_equal(s->bodies[0], "grant_type=client_credentials");
    assert_non_null(strstr(s->heads[0], "Authorization: Basic bWU6YStiJTI2Yw==\r\n")); /* me:a+b%26c */
    kap_arena_free(m.a);
    kap_event_unref(ev);
    sink_close(s);
}

/* The other broker refuses connections, again and again, which says less. */
TEST(kafka_names_an_unknown_certificate)
{
    struct made m;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    const int port = free_port(SOCK_STREAM);
    make_unchecked(&m, &kap_handler_kafka, "{topic: alerts}");
    make_certificate(m.a);
    char *const argv[] = { kap_arena_strdup(m.a, "/bin/sh"), kap_arena_strdup(m.a, "-c"),
                           kap_arena_printf(
                               m.a, "exec openssl s_server -www -accept 127.0.0.1:%d -cert %s/tls.crt -key %s/tls.key",
                               port, dir, dir),
                           NULL };
    const pid_t pid = start(argv);
    assert_true(connects(port));
    struct kap_str brokers[] = { kap_str(kap_arena_printf(m.a, "127.0.0.1:%d", port)),
                                 kap_str(kap_arena_printf(m.a, "127.0.0.1:%d", free_port(SOCK_STREAM))) };
    *(bool *)member(&m, "enabled") = *(bool *)member(&m, "use-ssl") = true;
    *(struct kap_strings *)member(&m, "brokers") = (struct kap_strings){ brokers, KAP_COUNT(brokers) };
    *(int64_t *)member(&m, "timeout") = 100 * KAP_MS;
    int attempts = 0; /* the library tries the brokers in turn */
    while (attempt(&m, ev, &err) == KAP_RETRY && !strstr(err.msg, "certificate") && attempts < 30)
        attempts++;
    stop(pid);
    assert_int_equal(attempt(&m, ev, &err), KAP_RETRY);
    if (!strstr(err.msg, "certificate verify failed"))
        fail_msg("after %d attempts: %s", attempts, err.msg);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}

/* While the broker is down an event waits; afterwards the events of an ID stay in one partition. */
TEST(kafka_down_and_up)
{
    enum { EVENTS = 6, PARTITIONS = 4 };
    rd_kafka_t *host = kafka_client(RD_KAFKA_PRODUCER, NULL);
    rd_kafka_mock_cluster_t *cluster = rd_kafka_mock_cluster_new(host, 1);
    const char *brokers = rd_kafka_mock_cluster_bootstraps(cluster);
    rd_kafka_mock_topic_create(cluster, "many", PARTITIONS, 1);
    struct made m;
    make_unchecked(&m, &kap_handler_kafka, "{topic: many, partitionAlgorithm: murmur2}");
    struct kap_str broker = kap_str(brokers);
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_strings *)member(&m, "brokers") = (struct kap_strings){ &broker, 1 };
    *(int64_t *)member(&m, "timeout") = KAP_S;
    struct kap_event *evs[EVENTS];
    struct kap_error err;
    for (int i = 0; i < EVENTS; i++)
        evs[i] = sample_event("t", kap_arena_printf(m.a, "id-%d", i), KAP_LEVEL_CRITICAL);
    rd_kafka_mock_broker_set_down(cluster, 1);
    assert_int_equal(attempt(&m, evs[0], &err), KAP_RETRY);
    rd_kafka_mock_broker_set_up(cluster, 1);
    int tries = 0; /* the library takes its time to connect again */
    while (attempt(&m, evs[0], &err) != KAP_SENT)
        assert_true(++tries < 20);
    for (int i = 1; i < 2 * EVENTS; i++)
        must_send(&m, evs[i % EVENTS]);
    rd_kafka_t *reader = kafka_client(RD_KAFKA_CONSUMER, brokers);
    rd_kafka_topic_partition_list_t *parts = rd_kafka_topic_partition_list_new(PARTITIONS);
    for (int i = 0; i < PARTITIONS; i++)
        rd_kafka_topic_partition_list_add(parts, "many", i)->offset = 0;
    rd_kafka_assign(reader, parts);
    int partition[EVENTS], seen[EVENTS] = { 0 };
    for (int n = 0, polls = 0; n < 2 * EVENTS && polls < 200; polls++) {
        rd_kafka_message_t *msg = rd_kafka_consumer_poll(reader, 100);
        if (msg && !msg->err) {
            const int id = ((const char *)msg->key)[3] - '0';
            assert_memory_equal(msg->payload, "{\"id\":\"id-", 10);
            assert_true(seen[id] == 0 || partition[id] == msg->partition);
            partition[id] = msg->partition;
            seen[id]++;
            n++;
        }
        if (msg)
            rd_kafka_message_destroy(msg);
    }
    for (int i = 0; i < EVENTS; i++) {
        assert_int_equal(seen[i], 2);
        kap_event_unref(evs[i]);
    }
    rd_kafka_topic_partition_list_destroy(parts);
    rd_kafka_destroy(reader);
    rd_kafka_mock_cluster_destroy(cluster);
    rd_kafka_destroy(host);
    kap_arena_free(m.a);
}

TEST(kafka)
{
    rd_kafka_t *host = kafka_client(RD_KAFKA_PRODUCER, NULL);
    rd_kafka_mock_cluster_t *cluster = rd_kafka_mock_cluster_new(host, 1);
    const char *brokers = rd_kafka_mock_cluster_bootstraps(cluster);
    rd_kafka_mock_topic_create(cluster, "alerts", 1, 1);
    struct made m;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    make_unchecked(&m, &kap_handler_kafka, "{topic: alerts, template: '{{ .ID }} {{ .Level }}'}");
    struct kap_str broker = kap_str(brokers);
    *(bool *)member(&m, "enabled") = true;
    *(struct kap_strings *)member(&m, "brokers") = (struct kap_strings){ &broker, 1 };
    assert_int_equal(kap_handler_kafka.check(m.options, &m.env, NULL), KAP_OK);
    must_send(&m, ev);
    rd_kafka_t *reader = kafka_client(RD_KAFKA_CONSUMER, brokers);
    rd_kafka_topic_partition_list_t *parts = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(parts, "alerts", 0)->offset = 0;
    rd_kafka_assign(reader, parts);
    rd_kafka_message_t *msg = NULL;
    for (int i = 0; i < 100 && (!msg || msg->err); i++) {
        if (msg)
            rd_kafka_message_destroy(msg);
        msg = rd_kafka_consumer_poll(reader, 100);
    }
    assert_non_null(msg);
    assert_int_equal(msg->err, 0);
    assert_true(kap_str_is(kap_strn(msg->payload, msg->len), "x CRITICAL"));
    assert_true(kap_str_is(kap_strn(msg->key, msg->key_len), "x"));
    rd_kafka_message_destroy(msg);
    struct made large; /* with its data */
    make_unchecked(&large, &kap_handler_kafka, "{topic: 'alerts'}");
    *(bool *)member(&large, "enabled") = true;
    *(struct kap_strings *)member(&large, "brokers") = (struct kap_strings){ &broker, 1 };
    char *long_text = kap_arena_alloc(ev->arena, 2000001);
    memset(long_text, 'x', 2000000);
    ev->rows[0]->values[1] = kap_value_s(kap_str(long_text));
    must_send(&large, ev);
    kap_arena_free(large.a);
    rd_kafka_topic_partition_list_destroy(parts);
    rd_kafka_destroy(reader);
    rd_kafka_mock_cluster_destroy(cluster);
    rd_kafka_destroy(host);
    kap_arena_free(m.a);
    kap_event_unref(ev);
}
#endif

/* --- a stop of the server --- */

static void ends_at_a_stop(struct made *m, const char *why)
{
    static const atomic_bool stopping = true;
    struct kap_error err;
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    m->env.is_stopping = &stopping;
    if (m->config)
        *(bool *)member(m, "enabled") = true;
    assert_int_equal(attempt(m, ev, &err), KAP_RETRY);
    if (!strstr(err.msg, why))
        fail_msg("%s: %s", m->t->kind, err.msg);
    kap_event_unref(ev);
    kap_arena_free(m->a);
}

TEST(an_overdue_stop_kills_a_program_and_keeps_its_event)
{
    struct made m;
    make(&m, &kap_handler_exec, "{prog: /bin/sleep, args: ['50']}");
    atomic_store(&kap_stop_overdue, true);
    ends_at_a_stop(&m, "the server is stopping");
    atomic_store(&kap_stop_overdue, false);
}

/* The host drops packets: the queue of its socket is full. The error tells a stop from the time limit. */
TEST(stop_ends_an_attempt_to_connect)
{
    int port = 0, waiting[3];
    const int fd = sink_listen(&port);
    assert_int_equal(listen(fd, 0), 0);
    const struct sockaddr_in to = { .sin_family = AF_INET,
                                    .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                    .sin_port = htons((uint16_t)port) };
    for (size_t i = 0; i < KAP_COUNT(waiting); i++) {
        waiting[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        assert_true(connect(waiting[i], (const struct sockaddr *)&to, sizeof to) == 0 || errno == EINPROGRESS);
    }
    struct made m;
    KAP_AUTO_FREE char *address = kap_asprintf("127.0.0.1:%d", port),
                       *options = kap_asprintf("{address: '%s'}", address);
    make(&m, &kap_handler_tcp, options);
    ends_at_a_stop(&m, "the server is stopping");
    make(&m, &kap_handler_smtp, "{to: [a@example.com]}");
    *(struct kap_str *)member(&m, "host") = KAP_STR("127.0.0.1");
    *(struct kap_str *)member(&m, "from") = KAP_STR("k@example.com");
    *(int64_t *)member(&m, "port") = port;
    ends_at_a_stop(&m, "the server is stopping");
    make(&m, &kap_handler_mqtt, "{topic: t}");
    *(struct kap_str *)member(&m, "url") = kap_str(kap_arena_printf(m.a, "tcp://%s", address));
    ends_at_a_stop(&m, "the server is stopping");
#ifdef KAP_WITH_KAFKA
    struct kap_str broker = kap_str(address);
    make_unchecked(&m, &kap_handler_kafka, "{topic: t}");
    *(struct kap_strings *)member(&m, "brokers") = (struct kap_strings){ &broker, 1 };
    *(int64_t *)member(&m, "timeout") = KAP_HOUR;
    ends_at_a_stop(&m, "Purged in queue");
#endif
    for (size_t i = 0; i < KAP_COUNT(waiting); i++)
        close(waiting[i]);
    close(fd);
}

/* A server with many writers has no descriptors left that select() accepts. All handlers are tested in that state. */
static bool use_up_low_descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return false;
    limit.rlim_cur = KAP_MAX(limit.rlim_cur, (rlim_t)2 * FD_SETSIZE);
    int fd = setrlimit(RLIMIT_NOFILE, &limit);
    while (fd >= 0 && fd < FD_SETSIZE)
        fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    return fd >= 0;
}

int main(void)
{
    if (!use_up_low_descriptors()) {
        perror("cannot open 1,024 files");
        return 1;
    }
    TEMP_PATH(dir, "kap-sinks-XXXXXX");
    if (!mkdtemp(dir))
        return 1;
    setenv("SNMP_PERSISTENT_DIR", dir, 1); /* else snmptrapd writes to /var/lib/snmp */
    const int failed = run_all_tests(NULL, NULL);
    kap_mqtt_close_clients();
    static const char *const files[] = { "log",     "many",    "exec",    "sink.py", "mail",           "mail-tls",
                                         "mail.go", "tls.key", "tls.crt", "passwd",  "mosquitto.conf", "snmptrapd.conf",
                                         "traps" };
    for (size_t i = 0; i < KAP_COUNT(files); i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, files[i]);
        unlink(path);
    }
    rmdir(dir);
    return failed;
}
