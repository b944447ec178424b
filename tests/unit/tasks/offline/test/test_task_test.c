#include "tasks/offline/test/task_test.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "tasks/offline/replay/recording.h"
#include "test.h"

#include <stdio.h>
#include <unistd.h>

static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
static char folder[TEMP_PATH_BYTES];

static char *path_of(const char *name)
{
    return kap_asprintf("%s/%s", folder, name);
}

static void put(const char *name, const char *text)
{
    KAP_AUTO_FREE char *path = path_of(name);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(text, 1, strlen(text), f), strlen(text));
    assert_int_equal(fclose(f), 0);
}

static void holds(const char *name, const char *want)
{
    KAP_AUTO_FREE char *path = path_of(name);
    char text[8192];
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    const size_t n = fread(text, 1, sizeof text, f);
    (void)fclose(f);
    STR_EQ(kap_strn(text, n), want);
}

/* The file t.test.yaml, with "PATH" for the folder in what it says. */
static struct kap_task_test_result try_file(const struct kap_task_test_options *given, const char *want)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    KAP_AUTO_FREE char *path = path_of("t.test.yaml");
    struct kap_task_test_options o = *given;
    struct kap_task_test_result r = { 0 };
    struct kap_error err;
    o.registry = &registry;
    if (kap_task_test_run_file(path, &o, &out, &r, &err) != KAP_OK)
        kap_buf_addf(&out, "error: %s\n", err.msg);
    const char *at = kap_buf_str(&out).p;
    for (const char *found; (found = strstr(at, folder)); at = found + strlen(folder))
        kap_buf_addf(&shown, "%.*sPATH", (int)(found - at), at);
    kap_buf_adds(&shown, at);
    if (want)
        STR_EQ(kap_buf_str(&shown), want);
    return r;
}

static void says(const char *file, const char *want)
{
    put("t.test.yaml", file);
    (void)try_file(&(struct kap_task_test_options){ 0 }, want);
}

#define SCRIPT "script: s.tick\ncases:\n"

static void with_script(const char *script)
{
    put("s.tick", script);
}

TEST(what_is_as_expected_says_nothing)
{
    with_script("stream\n    |from().measurement('m')\n    |eval(lambda: \"v\" * 2.0).as('d')\n");
    put("t.test.yaml", SCRIPT "- data: |\n    m v=1 2020-01-01T00:00:00Z\n    m v=2 +1s\n    other v=1 +2s\n"
                              "  expect:\n    points:\n      eval2: |\n        m d=2 2020-01-01T00:00:00Z\n"
                              "        m d=4 2020-01-01T00:00:01Z\n");
    const struct kap_task_test_result r = try_file(&(struct kap_task_test_options){ 0 }, "");
    assert_int_equal(r.passed, 1);
    assert_int_equal(r.failed, 0);
}

TEST(a_difference_shows_lines_around_it)
{
    with_script("stream\n    |from()\n");
    says(SCRIPT "- name: one\n  data: |\n    m v=1 1\n    m v=2 2\n    m v=3 3\n    m v=4 4\n    m v=5 5\n    m v=6 6\n"
                "  expect:\n    points:\n      from1: |\n        m v=1 1970-01-01T00:00:00.000000001Z\n"
                "        m v=2 1970-01-01T00:00:00.000000002Z\n        m v=3 1970-01-01T00:00:00.000000003Z\n"
                "        m v=4 1970-01-01T00:00:00.000000004Z\n        m v=0 1970-01-01T00:00:00.000000005Z\n"
                "        m v=6 1970-01-01T00:00:00.000000006Z\n",
         "FAIL PATH/t.test.yaml: one\n    points: from1:\n        ..\n"
         "        m v=2 1970-01-01T00:00:00.000000002Z\n        m v=3 1970-01-01T00:00:00.000000003Z\n"
         "        m v=4 1970-01-01T00:00:00.000000004Z\n"
         "      - m v=0 1970-01-01T00:00:00.000000005Z\n      + m v=5 1970-01-01T00:00:00.000000005Z\n"
         "        m v=6 1970-01-01T00:00:00.000000006Z\n");
}

TEST(an_update_changes_expectations_only)
{
    with_script("stream\n    |from()\n    |alert().id('x').message('is {{ .Level }}').crit(lambda: \"v\" > 1.0)\n"
                "    |httpOut('o')\n");
    put("t.test.yaml", "# für Ü\nscript: s.tick\ncases:\n- name: a   # first\n  data: m v=2 2020-01-01T00:00:00Z\n"
                       "  expect:\n    alerts:\n    points: {alert2: old}\n    http-out:\n      o: |\n        old\n\n"
                       "# in between\n- name: b\n  data: 'm v=1 1'\n  expect:\n    alerts: 'old'  # why\n");
    const struct kap_task_test_result r = try_file(&(struct kap_task_test_options){ .update = true }, "");
    assert_int_equal(r.updated, 4);
    assert_int_equal(r.failed, 0);
    holds("t.test.yaml", "# für Ü\nscript: s.tick\ncases:\n- name: a   # first\n  data: m v=2 2020-01-01T00:00:00Z\n"
                         "  expect:\n    alerts: |\n      2020-01-01T00:00:00Z CRITICAL x: is CRITICAL\n"
                         "    points: {alert2: \"m v=2 2020-01-01T00:00:00Z\\n\"}\n    http-out:\n      o: |\n"
                         "        m v=2 2020-01-01T00:00:00Z\n\n"
                         "# in between\n- name: b\n  data: 'm v=1 1'\n  expect:\n    alerts: ''  # why\n");
    (void)try_file(&(struct kap_task_test_options){ 0 }, "");
}

TEST(an_update_keeps_remarks_and_line_ends)
{
    with_script("stream\n    |from()\n    |alert().id('x').message('is {{ .Level }}').crit(lambda: \"v\" > 1.0)\n");
    static const char *const values[][2] = {
        { "''   # none yet", "|   # none yet" },
        { "  # none yet", "|   # none yet" },
        { "old # why", "| # why" },
        { "\"old\"\t# why", "|\t# why" },
        { "|  # why\r\n      old", "|  # why" },
        { "|-\r\n      old\r\n      # text", "|" },
        { "'a # is no remark'", "|" },
    };
    for (size_t i = 0; i < KAP_COUNT(values); i++) {
        KAP_AUTO_FREE char *before = kap_asprintf(
            "\xef\xbb\xbfscript: s.tick\r\ncases:\r\n- data: m v=2 2020-01-01T00:00:00Z\r\n"
            "  expect:\r\n    alerts: %s\r\n# the end\r\n",
            values[i][0]);
        KAP_AUTO_FREE char *after = kap_asprintf(
            "\xef\xbb\xbfscript: s.tick\r\ncases:\r\n- data: m v=2 2020-01-01T00:00:00Z\r\n"
            "  expect:\r\n    alerts: %s\r\n"
            "      2020-01-01T00:00:00Z CRITICAL x: is CRITICAL\r\n# the end\r\n",
            values[i][1]);
        put("t.test.yaml", before);
        (void)try_file(&(struct kap_task_test_options){ .update = true }, "");
        holds("t.test.yaml", after);
        (void)try_file(&(struct kap_task_test_options){ 0 }, "");
    }
}

TEST(nothing_leaves_the_process)
{
    with_script(
        "stream\n    |from().measurement('m')\n    |httpPost('http://nowhere/')\n    |influxDBOut().database('d')\n");
    says(SCRIPT "- data: m,host=a v=2 1\n  expect:\n    http: |\n      POST http://nowhere/\n"
                "        {\"series\":[{\"name\":\"m\",\"tags\":{\"host\":\"a\"},\"columns\":[\"time\",\"v\"],"
                "\"values\":[[\"1970-01-01T00:00:00.000000001Z\",2]]}]}\n"
                "    writes: |\n      d.autogen:\n        m,host=a v=2 1\n",
         "");
}

TEST(what_a_task_sends_itself_comes_back)
{
    with_script("stream\n    |from().measurement('m')\n    |kapacitorLoopback().database('d').retentionPolicy('r')"
                ".measurement('n')\nstream\n    |from().measurement('n')\n");
    says(SCRIPT
         "- data: m v=2 1\n  expect:\n    points:\n      from3: |\n        n v=2 1970-01-01T00:00:00.000000001Z\n",
         "");
}

TEST(time_passes_without_data)
{
    with_script("stream\n    |from().measurement('m')\n    |deadman(1.0, 1m)\n");
    says(SCRIPT "- data: |\n    m v=1 2020-01-01T00:00:00Z\n    m v=1 2020-01-01T00:01:00Z\n    advance 2m\n"
                "    m v=1 2020-01-01T00:04:00Z\n  alerts-with: [previous]\n  expect:\n    alerts: |\n"
                "      x\n",
         NULL);
}

TEST(errors_of_nodes_are_expected_or_wrong)
{
    with_script("stream\n    |from()\n    |eval(lambda: \"nope\" + 1.0).as('x')\n");
    says(SCRIPT "- data: m v=2 1\n",
         "FAIL PATH/t.test.yaml: case 1\n    errors:\n"
         "      + eval2: error evaluating expression: invalid math operator + for type missing\n");
}

TEST(recordings_are_data_too)
{
    KAP_AUTO_FREE char *path = path_of("r.srpl");
    struct kap_srpl_writer *w;
    struct kap_error err;
    const struct kap_field field = { kap_sym_c("v"), kap_value_f(7) };
    const struct kap_point p = { .time_ns = 5,
                                 .db = kap_sym_c("d"),
                                 .rp = kap_sym_c("r"),
                                 .name = kap_sym_c("m"),
                                 .tags = kap_tags_empty,
                                 .fields = &field,
                                 .nfields = 1 };
    OK(kap_srpl_create(path, &w, &err), &err);
    OK(kap_srpl_write(w, &p, &err), &err);
    OK(kap_srpl_finish(w, &err), &err);
    with_script("stream\n    |from()\n");
    says(SCRIPT "- recording: r.srpl\n  expect:\n    points:\n      from1: m v=7 1970-01-01T00:00:00.000000005Z\n", "");
    says(SCRIPT "- recording: none.srpl\n",
         "FAIL PATH/t.test.yaml: case 1\n    open PATH/none.srpl: No such file or directory\n");
}

TEST(definitions_with_templates_and_vars)
{
    KAP_AUTO_FREE char *tasks = path_of("tasks");
    KAP_AUTO_FREE char *templates = path_of("templates");
    KAP_AUTO_FREE char *command = kap_asprintf("mkdir -p %s %s", tasks, templates);
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c) */
    put("templates/t.tick", "var m string\nstream\n    |from().measurement(m)\n");
    put("tasks/a.yaml", "template-id: t\ndbrps: [{db: d, rp: r}]\nvars:\n  m: {type: string, value: cpu}\n");
    says("task: tasks/a.yaml\ncases:\n- data: |\n    cpu v=1 1\n    mem v=1 1\n  expect:\n    points:\n"
         "      from1: cpu v=1 1970-01-01T00:00:00.000000001Z\n",
         "");
}

TEST(mistakes_are_named)
{
    with_script("stream\n    |from()\n");
    says(SCRIPT "- data: m v=1 1\n  expekt: {}\n",
         "error: PATH/t.test.yaml: case 1: unknown key \"expekt\", did you mean \"expect\"?\n");
    says(SCRIPT "- data: m v=1 1\n  expect:\n    points:\n      mean9: ''\n",
         "FAIL PATH/t.test.yaml: case 1\n    expect: points: there is no node mean9\n");
    says(SCRIPT "- data: |\n    m v=1 1\n    nonsense\n",
         "FAIL PATH/t.test.yaml: case 1\n    data: \"nonsense\": unable to parse 'nonsense 1': invalid field format\n");
    says(SCRIPT "- data: batch 1 query1\n", "FAIL PATH/t.test.yaml: case 1\n"
                                            "    data: \"batch 1 query1\": batches are for tasks that query\n");
    says("script: none.tick\ncases:\n- {}\n", "error: open PATH/none.tick: No such file or directory\n");
    says("script: s.tick\ncases: []\n", "error: PATH/t.test.yaml: cases must be a list of at least one\n");
    says("script: [\n", NULL);
    says("script:\u00a0s.tick\n\n\ncases: []\n",
         "error: PATH/t.test.yaml: yaml: line 1: behind the colon is U+00A0, a non-breaking space\n");
    says("# a:\u00a0b\nscript:\u00a0s.tick\n",
         "error: PATH/t.test.yaml: yaml: line 2: behind the colon is U+00A0, a non-breaking space\n");
    says("script\u00a0: s.tick\n",
         "error: PATH/t.test.yaml: yaml: line 1: beside the key is U+00A0, a non-breaking space\n");
    with_script("");
    says(SCRIPT "- {}\n",
         "error: PATH/s.tick: invalid task type: invalid; a script starts from stream or from batch\n");
    with_script("stream\n    |form()\n");
    says(SCRIPT "- {}\n", NULL);
}

TEST(cases_are_chosen_by_name)
{
    with_script("stream\n    |from()\n");
    put("t.test.yaml", SCRIPT "- name: ab\n  data: m v=1 1\n- name: cd\n  data: m v=1 1\n");
    const struct kap_task_test_result r = try_file(&(struct kap_task_test_options){ .run = "a*", .verbose = true },
                                                   "ok   PATH/t.test.yaml: ab\n");
    assert_int_equal(r.passed, 1);
}

int main(void)
{
    if (!mkdtemp(TEMP_PATH(folder, "kap-trial-XXXXXX")))
        return 1;
    const int failed = run_all_tests(NULL, NULL);
    KAP_AUTO_FREE char *command = kap_asprintf("rm -r %s", folder);
    return system(command) != 0 || failed; /* NOLINT(cert-env33-c) */
}
