/* Nodes that reach outside the task, with services that take notes. */
#include "alerts/notify/httppost.h"
#include "stream/nodes/script.h"
#include "base/threads/completion.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/services.h"
#include "stream/nodes/sideload/sideload.h"
#include "stream/nodes/sideload/sideload_reload.h"

#include <sys/stat.h>
#include <unistd.h>

#define SECOND INT64_C(1000000000)

static struct kap_buf notes;
static int http_status;
static const char *http_body; /* NULL: the usual one */

static void http(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena)
{
    kap_buf_addf(&notes, "%s %.*s [", req->method, KAP_STR_ARG(req->url));
    for (size_t i = 0; req->headers && req->headers[i]; i++)
        kap_buf_addf(&notes, "%s%s", i ? ", " : "", req->headers[i]);
    kap_buf_addf(&notes, "] %.*s", KAP_STR_ARG(req->body));
    ret->status = http_status;
    ret->body = http_body ? kap_str(http_body) : KAP_STR("{\"x.json\": {\"limit\": 7}}");
    ret->error = "refused";
}

static const struct kap_httppost_endpoint *endpoint(void *ctx, struct kap_str name)
{
    static struct kap_httppost_header headers[] = { { { "X-A", 3 }, { "1", 1 } } };
    static const struct kap_httppost_endpoint e = {
        .url = { "http://e/", 9 },
        .headers = headers,
        .nheaders = 1,
        .username = { "u", 1 },
        .password = { "p", 1 },
        .row_template = { "{{ .Name }}", 11 },
    };
    return kap_str_is(name, "e") ? &e : NULL;
}

static struct kap_influxdb_lines written; /* the latest; its texts are gone */

static enum kap_status influxdb_write(void *ctx, const struct kap_influxdb_lines *w, struct kap_error *err)
{
    kap_buf_addf(&notes, "%.*s.%.*s %.*s:\n%.*s", KAP_STR_ARG(w->db), KAP_STR_ARG(w->rp), KAP_STR_ARG(w->precision),
                 KAP_STR_ARG(w->lines));
    kap_completion_unref(written.completion);
    written = *w;
    kap_completion_ref(w->completion);
    return http_status == 204 ? KAP_OK : kap_fail(err, KAP_EIO, "no");
}

static enum kap_status influxdb_create(void *ctx, struct kap_str cluster, struct kap_str db, struct kap_str rp,
                                       struct kap_error *err)
{
    kap_buf_addf(&notes, "create %.*s %.*s\n", KAP_STR_ARG(db), KAP_STR_ARG(rp));
    return KAP_OK;
}

static enum kap_status loopback(void *ctx, const struct kap_point *p, const struct kap_loop_origin *origin,
                                struct kap_error *err)
{
    kap_buf_addf(&notes, "%s.%s.%s %lld\n", p->db->s, p->rp->s, p->name->s, (long long)p->time_ns);
    return KAP_OK;
}

static const struct kap_services services = {
    .http = http,
    .httppost_endpoint = endpoint,
    .influxdb_write = influxdb_write,
    .influxdb_create = influxdb_create,
    .loopback = loopback,
};

static void reload_sources(void)
{
    KAP_AUTO_BUF struct kap_buf failures = { 0 };
    kap_sideload_read_sources(&services, &failures);
    kap_sideload_apply_sources(0, kap_buf_str(&failures));
}

static const struct kap_node_type *const nodes[] = {
    &kap_node_stream,    &kap_node_from,         &kap_node_window,
    &kap_node_http_post, &kap_node_influxdb_out, &kap_node_kapacitor_loopback,
    &kap_node_sideload,  &kap_node_log,          NULL,
};

static enum kap_status open_rig(const char *text, struct kap_runner **ret, struct kap_error *err)
{
    static const struct kap_registry registry = { .nodes = nodes };
    struct kap_tick_script *s;
    struct kap_graph *g;
    kap_log_set_level(KAP_LOG_OFF);
    kap_buf_reset(&notes);
    KAP_TRY(kap_tick_parse(kap_str(text), &s, err));
    enum kap_status st = kap_tick_eval(s, &(struct kap_tick_options){ .registry = &registry, .type = KAP_TASK_INVALID },
                                       &g, NULL, NULL, err);
    kap_tick_script_free(s);
    if (st != KAP_OK)
        return st;
    st = kap_runner_new(g, &(struct kap_runner_options){ .now_ns = SECOND, .services = &services }, ret, err);
    kap_graph_unref(g);
    return st;
}

static struct kap_runner *must_open(const char *text, struct kap_buf *out, const char *node)
{
    struct kap_runner *rig = NULL;
    struct kap_error err;
    if (open_rig(text, &rig, &err) != KAP_OK)
        fail_msg("%s\n%s", text, err.msg);
    if (out)
        kap_runner_collect(rig, node, out);
    return rig;
}

static void assert_fails(const char *text, const char *message)
{
    struct kap_runner *rig = NULL;
    struct kap_error err = { .msg = "" };
    if (open_rig(text, &rig, &err) == KAP_OK) {
        kap_runner_free(rig);
        fail_msg("%s\nwas accepted", text);
    }
    assert_string_equal(err.msg, message);
}

TEST(posts_are_json_and_keep_the_status)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    http_status = 503;
    struct kap_runner *rig = must_open(
        "stream|from().groupBy('h')|httpPost('http://x/').header('X-B', '2').codeField('c')", &out, "http_post2");
    script_write(rig, "m,h=a v=1 1000000000\n");
    assert_string_equal(notes.p, "POST http://x/ [Content-Type: application/json, X-B: 2] {\"series\":[{\"name\":\"m\","
                                 "\"tags\":{\"h\":\"a\"},\"columns\":[\"time\",\"v\"],\"values\":[[\"1970-01-01T00:00:"
                                 "01Z\",1]]}]}\n");
    assert_string_equal(out.p, "point m h=a {h=a} {c=503i,v=1} 1000000000\n");
    assert_int_equal(script_errors(rig, "http_post2"), 1);
    kap_runner_free(rig);
    kap_buf_reset(&out);
    http_status = 0;
    rig = must_open("stream|from()|window().periodCount(2).everyCount(2)|httpPost().endpoint('e').codeField('c')", &out,
                    "http_post3");
    script_write(rig, "m v=1 1\nm v=2 2\n");
    assert_string_equal(notes.p, "POST http://e/ [X-A: 1, Authorization: Basic dTpw] m");
    assert_string_equal(out.p, "begin m nil 2\n  point m nil {} {c=0i,v=1} 1\n  point m nil {} {c=0i,v=2} 2\nend\n");
    kap_runner_free(rig);
    assert_fails("stream|from()|httpPost().endpoint('nowhere')", "endpoint 'nowhere' does not exist");
    assert_fails("stream|from()|httpPost('http://x').header('authenticate', 'x')", "cannot set 'authenticate' header");
}

static int64_t count_of(struct kap_runner *rig, const char *counter)
{
    struct kap_task_stats st;
    int64_t found = -1;
    kap_runner_stats(rig, &st);
    const struct kap_node_stats *out = &st.nodes[st.n - 1];
    for (size_t i = 0; i < out->ncounters; i++)
        if (strcmp(out->counter_names[i], counter) == 0)
            found = out->counters[i];
    kap_task_stats_done(&st);
    return found;
}

TEST(influxdb_gets_whole_buffers)
{
    http_status = 204;
    struct kap_runner *rig = must_open(
        "stream|from()|influxDBOut().database('d').measurement('o').tag('t', 'v w').buffer(2).precision('s').create()",
        NULL, NULL);
    assert_string_equal(notes.p, "create d \n");
    kap_buf_reset(&notes);
    script_write(rig, "m,h=a z=1,b=2i 1000000000\n");
    assert_int_equal(notes.n, 0);
    script_write(rig, "m s=\"x\" 2000000000\nm v=3 3000000000\n");
    assert_string_equal(notes.p, "d.rp s:\no,h=a,t=v\\ w b=2i,z=1 1\no,t=v\\ w s=\"x\" 2\n");
    kap_buf_reset(&notes);
    kap_runner_advance(rig, kap_runner_now(rig) + 10 * SECOND);
    assert_string_equal(notes.p, "d.rp s:\no,t=v\\ w v=3 3\n");
    http_status = 500;
    script_write(rig, "m v=4 4\nm v=5 5\n");
    assert_int_equal(script_errors(rig, "influxdb_out2"), 1);
    kap_runner_free(rig);
}

/* What was handed over is not there yet. */
/* A member that held them for another one would lose them in a second crash. */
TEST(influxdb_points_are_of_one_replica_from_a_recovery_until_the_state_is_saved)
{
    KAP_AUTO_BUF struct kap_buf saved = { 0 };
    http_status = 204;
    struct kap_runner *rig = must_open("stream|from()|influxDBOut().database('d').buffer(1)", NULL, NULL);
    kap_instance_set_recovery(kap_runner_instance(rig), KAP_RECOVERY_MOVED, false);
    script_write(rig, "m v=1 1\n");
    assert_true(written.is_only_writer && written.last_ns == 1);
    kap_instance_set_recovery(kap_runner_instance(rig), KAP_RECOVERY_NONE, false);
    script_write(rig, "m v=2 2\n");
    assert_true(written.is_only_writer && written.last_ns == 2);
    kap_runner_save(rig, &saved);
    script_write(rig, "m v=3 3\n");
    assert_true(!written.is_only_writer && written.last_ns == 3);
    kap_runner_free(rig);
}

TEST(influxdb_points_count_when_they_arrive)
{
    http_status = 204;
    struct kap_runner *rig = must_open("stream|from()|influxDBOut().database('d').buffer(3)", NULL, NULL);
    script_write(rig, "m v=1 5\nm v=2 3\nm v=3 4\n");
    assert_int_equal(written.points, 3);
    assert_int_equal(written.first_ns, 3);
    assert_int_equal(written.last_ns, 5);
    assert_int_equal(count_of(rig, "points_written"), 0);
    written.completion->on_result(written.completion, 2, 1); /* one was refused */
    script_write(rig, "m v=4 6\nm v=5 7\nm v=6 8\n");
    assert_int_equal(count_of(rig, "points_written"), 2);
    assert_int_equal(count_of(rig, "write_errors"), 1);
    kap_runner_free(rig);
    written.completion->on_result(written.completion, 1, 0); /* the task has gone */
    kap_completion_unref(written.completion);
    written = (struct kap_influxdb_lines){ 0 };
}

TEST(loopback_goes_where_it_is_reported)
{
    struct kap_runner *rig = must_open(
        "stream|from()|kapacitorLoopback().database('d').retentionPolicy('r').measurement('o')", NULL, NULL);
    script_write(rig, "m v=1 7\n");
    assert_string_equal(notes.p, "d.r.o 7\n");
    kap_runner_free(rig);
    assert_fails("stream|from()|kapacitorLoopback()", "must specify a database");
    assert_fails("stream|from()|kapacitorLoopback().database('d')", "must specify a retention policy");
    assert_fails("dbrp \"d\".\"r\"\nstream|from()|kapacitorLoopback().database('d').retentionPolicy('r')",
                 "loop detected on dbrp: \"d\".\"r\"");
}

static void write_file(const char *dir, const char *name, const char *text)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, name);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

/* Files of values as people write them: all are the same one. */
TEST(sideload_reads_files_as_they_are_saved)
{
    static const char *const files[][2] = {
        { "a.yml", "defaults: &d\n  limit: 80\n  s: shared\n<<: *d\nid: 9007199254740993\nowner: Jörg\n" },
        { "a.yml", "\xef\xbb\xbflimit: 80\r\ns: shared\r\nid: 9007199254740993\r\nowner: Jörg\r\n" },
        { "a.yml", "{limit: 0x50, s: shared, id: '9007199254740993', owner: Jörg}" },
        { "a.json", "{\"limit\": 8e1, \"s\": \"shared\", \"id\": 9007199254740993, \"owner\": \"J\\u00f6rg\"}" },
        { "a.json",
          "\xef\xbb\xbf{\"limit\": 80, \"s\":\r\n \"shared\", \"id\": 9007199254740993, \"owner\": \"Jörg\"}" },
    };
    char dir[TEMP_PATH_BYTES];
    assert_non_null(mkdtemp(TEMP_PATH(dir, "kap-test-sideload-XXXXXX")));
    KAP_AUTO_FREE char *script = kap_asprintf(
        "stream|from()|sideload().source('file://%s').order('a.yml', 'a.json')"
        ".field('limit', 0.5).field('s', 'd').field('id', 1).tag('owner', 'n')|log()",
        dir);
    for (size_t i = 0; i < KAP_COUNT(files); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, files[i][0]);
        write_file(dir, files[i][0], files[i][1]);
        struct kap_runner *rig = must_open(script, &out, "sideload2");
        script_write(rig, "m v=1 1\n");
        assert_string_equal(out.p, "point m nil {owner=Jörg} {id=9007199254740993i,limit=80,s=\"shared\",v=1} 1\n");
        kap_runner_free(rig);
        assert_int_equal(unlink(path), 0);
    }
    assert_int_equal(rmdir(dir), 0);
}

TEST(sideload_converts_and_reloads)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    char dir[TEMP_PATH_BYTES];
    assert_non_null(mkdtemp(TEMP_PATH(dir, "kap-test-sideload-XXXXXX")));
    write_file(dir, "a.yml", "f: 12\ns: 5\ni: 2.5\nb: yes\nnested:\n  x: 1\nt: 'on'\n");
    write_file(dir, "all.json", "{\"f\": 1, \"s\": true, \"i\": \"9\"}");
    write_file(dir, "notes.txt", "not a value");
    KAP_AUTO_FREE char *script = kap_asprintf(
        "stream|from()|sideload().source('file://%s').order('{{.h}}.yml', 'all.json')"
        ".field('f', 0.5).field('s', 'd').field('i', 4).field('b', FALSE).tag('t', 'n')"
        "|log()",
        dir);
    struct kap_runner *rig = must_open(script, &out, "sideload2");
    script_write(rig, "m,h=a v=1 1\nm,h=b v=2 2\n");
    assert_string_equal(out.p, "point m nil {h=a,t=on} {b=true,f=12,i=4i,s=\"5\",v=1} 1\n"
                               "point m nil {h=b,t=n} {b=false,f=1,i=9i,s=\"true\",v=2} 2\n");
    assert_int_equal(script_errors(rig, "sideload2"), 1);
    write_file(dir, "all.json", "{\"f\": 2}");
    reload_sources();
    kap_buf_reset(&out);
    script_write(rig, "m,h=b v=2 3\n");
    assert_string_equal(out.p, "point m nil {h=b,t=n} {b=false,f=2,i=4i,s=\"d\",v=2} 3\n");
    write_file(dir, "all.json", "{broken");
    reload_sources();
    kap_buf_reset(&out);
    script_write(rig, "m,h=b v=2 4\n"); /* an error, and the old values */
    assert_string_equal(out.p, "point m nil {h=b,t=n} {b=false,f=2,i=4i,s=\"d\",v=2} 4\n");
    assert_int_equal(script_errors(rig, "sideload2"), 2);
    kap_runner_free(rig);
    static const char *const names[] = { "a.yml", "all.json", "notes.txt" };
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, names[i]);
        assert_int_equal(unlink(path), 0);
    }
    assert_int_equal(rmdir(dir), 0);
    http_status = 200;
    kap_buf_reset(&out);
    rig = must_open("stream|from()|sideload().source('http://s/').order('x.json').field('limit', 1)|log()", &out,
                    "sideload2");
    script_write(rig, "m v=1 1\n");
    assert_string_equal(out.p, "point m nil {} {limit=7i,v=1} 1\n");
    kap_runner_free(rig);
    assert_fails("stream|from()|sideload().source('file://rel')", "sideload source path must be absolute \"rel\"");
    assert_fails("stream|from()|sideload().source('ftp://x')",
                 "unsupported source scheme \"ftp\", must be 'file', 'http', or 'https'");
}

TEST(sideload_takes_texts_as_they_are_written)
{
    static const char *const files[][2] = {
        { "a.yml", "a: NO\nb: 0100\nc: &c 1.10\nd: +1555\ne: *c\nf:\n" },
        { "a.json", "{\"x\\\" 1\": [1e3], \"a\": \"NO\", \"b\": \"0100\", \"c\":1.10, \"d\": \"+1555\", \"f\": null, "
                    "\"e\": 1.10}" },
    };
    char dir[TEMP_PATH_BYTES];
    assert_non_null(mkdtemp(TEMP_PATH(dir, "kap-test-sideload-XXXXXX")));
    KAP_AUTO_FREE char *script = kap_asprintf(
        "stream|from()|sideload().source('file://%s').order('a.yml', 'a.json').tag('a', '')"
        ".tag('b', '').tag('c', '').field('d', '').field('e', 0.0).tag('f', 'none')|log()",
        dir);
    for (size_t i = 0; i < KAP_COUNT(files); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, files[i][0]);
        write_file(dir, files[i][0], files[i][1]);
        struct kap_runner *rig = must_open(script, &out, "sideload2");
        assert_int_equal(unlink(path), 0);
        assert_int_equal(symlink(path, path), 0); /* not even root can read it, so the values stay */
        reload_sources();
        script_write(rig, "m v=1 1\n");
        assert_string_equal(out.p, "point m nil {a=NO,b=0100,c=1.10,f=none} {d=\"+1555\",e=1.1,v=1} 1\n");
        assert_int_equal(script_errors(rig, "sideload2"), 1);
        kap_runner_free(rig);
        assert_int_equal(unlink(path), 0);
    }
    assert_int_equal(rmdir(dir), 0);
}

TEST(sideload_keeps_its_values_when_a_url_responds_with_an_error)
{
    static const struct {
        int status;
        const char *body;
    } replies[] = { { 503, "{\"error\": {\"code\": 1}}" },
                    { 404, "{}" },
                    { 200, "{\"error\": \"down\"}" },
                    { 200, "" },
                    { 200, "7" } };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    http_status = 200;
    struct kap_runner *rig = must_open(
        "stream|from()|sideload().source('http://s/').order('x.json').field('limit', 1)|log()", &out, "sideload2");
    for (size_t i = 0; i < KAP_COUNT(replies); i++) {
        http_status = replies[i].status;
        http_body = replies[i].body;
        reload_sources();
        kap_buf_reset(&out);
        script_write(rig, "m v=1 1\n");
        assert_string_equal(out.p, "point m nil {} {limit=7i,v=1} 1\n");
        assert_int_equal(script_errors(rig, "sideload2"), i + 1);
    }
    http_body = NULL;
    kap_runner_free(rig);
}

static int done(void **state)
{
    kap_buf_done(&notes);
    return 0;
}

int main(void)
{
    return run_all_tests(NULL, done);
}
