/* Texts of any size for each reader, in the forms in which its users have large ones. */
#include "readers.h"

#include "base/memory/mem.h"

#include <stdio.h>

/* `form` has one number, i. */
#define EACH(name, before, form, after) \
    static void name(struct kap_buf *b, size_t n) \
    { \
        kap_buf_adds(b, before); \
        for (size_t i = 0; i < n; i++) \
            kap_buf_addf(b, form, i); \
        kap_buf_adds(b, after); \
    }
/* The same text n times. */
#define REPEAT(name, before, piece, after) \
    static void name(struct kap_buf *b, size_t n) \
    { \
        kap_buf_adds(b, before); \
        for (size_t i = 0; i < n; i++) \
            kap_buf_adds(b, piece); \
        kap_buf_adds(b, after); \
    }

/* ---- line protocol and others ---- */

EACH(lines, "", "cpu,dc=eu,host=web%zu usage_idle=97.5,usage_user=1.25,n=7i 1500000000\n", "")
EACH(odd_lines, "", "cpu\\ x,ho\\,st=web\\ %zu usage\\ idle=97.5,s=\"a \\\"b\\\" c\" 1500000000\n", "")
EACH(fields, "cpu,host=a x=1", ",usage%zu=97.5", "\n")
EACH(tags, "cpu", ",tag%zu=a", " v=1\n")
REPEAT(long_text, "cpu s=\"", "words with \\\"quotes\\\" and, commas ", "\"\n")
EACH(graphite, "", "servers.web%zu.cpu.idle 97.5 1500000000\n", "")
EACH(opentsdb, "", "put sys.cpu.idle 1500000000 97.5 host=web%zu dc=eu\n", "")
EACH(metrics, "# HELP http_requests_total Requests.\n# TYPE http_requests_total counter\n",
     "http_requests_total{code=\"200\",path=\"/a\\\\b%zu\"} 1027 1395066363000\n", "")
EACH(recording, "", "telegraf\nautogen\ncpu,host=web%zu usage_idle=97.5 1500000000000000000\n", "")

static void opentsdb_request(struct kap_buf *b, size_t n)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(&body,
                     "%s{\"metric\":\"m\",\"timestamp\":1500000000,\"value\":9.5,\"tags\":{\"host\":\"web%zu\"}}",
                     i ? "," : "[", i);
    kap_buf_addc(&body, ']');
    kap_buf_addf(b, "POST /api/put HTTP/1.1\r\nHost: a\r\nContent-Length: %zu\r\n\r\n%s", body.n, body.p);
}

static void add_part(struct kap_buf *b, char type, const void *bytes, size_t n)
{
    const char head[] = { 0, type, (char)((n + 4) >> 8), (char)(n + 4) };
    kap_buf_addn(b, head, sizeof head);
    kap_buf_addn(b, bytes, n);
}

static void collectd(struct kap_buf *b, size_t n)
{
    add_part(b, 0, "web1", 5);
    add_part(b, 8, "\x16\x5a\x0b\xc0\x20\x00\x00\x00", 8);
    add_part(b, 2, "cpu", 4);
    for (size_t i = 0; i < n; i++) {
        char instance[16];
        snprintf(instance, sizeof instance, "%zu", i);
        add_part(b, 3, instance, strlen(instance) + 1);
        add_part(b, 6, "\x00\x01\x01\x00\x00\x00\x00\x00\x00\x00\x40", 11);
    }
}

static void add_bytes(struct kap_buf *b, unsigned field, struct kap_str s)
{
    kap_buf_addc(b, (char)(field << 3 | 2));
    for (size_t n = s.n;; n >>= 7) {
        kap_buf_addc(b, (char)(n > 127 ? n | 128 : n));
        if (n <= 127)
            break;
    }
    kap_buf_add(b, s);
}

static void add_label(struct kap_buf *series, const char *name, const char *value)
{
    KAP_AUTO_BUF struct kap_buf label = { 0 };
    add_bytes(&label, 1, kap_str(name));
    add_bytes(&label, 2, kap_str(value));
    add_bytes(series, 1, kap_buf_str(&label));
}

static void samples(struct kap_buf *b, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf series = { 0 };
        char instance[32];
        snprintf(instance, sizeof instance, "web%zu:9100", i);
        add_label(&series, "__name__", "node_load1");
        add_label(&series, "instance", instance);
        add_bytes(&series, 2, KAP_STR("\x09\0\0\0\0\0\0\xf8\x3f\x10\x01"));
        add_bytes(b, 1, kap_buf_str(&series));
    }
}

static void samples_of_one(struct kap_buf *b, size_t n)
{
    KAP_AUTO_BUF struct kap_buf series = { 0 };
    add_label(&series, "__name__", "node_load1");
    for (size_t i = 0; i < n; i++)
        add_bytes(&series, 2, KAP_STR("\x09\0\0\0\0\0\0\xf8\x3f\x10\x01"));
    add_bytes(b, 1, kap_buf_str(&series));
}

/* ---- queries ---- */

EACH(series,
     "{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\",\"v\"],\"values\":[[\"2020-01-01T00:00:00Z\",2."
     "5]]}",
     ",{\"name\":\"cpu\",\"tags\":{\"host\":\"web%zu\"},\"columns\":[\"time\",\"mean\"],\"values\":[[\"2020-01-01T00:"
     "00:00Z\",97.5]]}",
     "]}]}")
EACH(rows,
     "{\"results\":[{\"series\":[{\"name\":\"cpu\",\"columns\":[\"time\",\"mean\"],\"values\":[[\"2020-01-01T00:00:"
     "00Z\",2.5]",
     ",[\"2020-01-01T00:00:00.%06zuZ\",97.5]", "]}]}]}")

static void wide_rows(struct kap_buf *b, size_t n)
{
    kap_buf_adds(b, "{\"results\":[{\"series\":[{\"name\":\"cpu\",\"columns\":[\"time\"");
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(b, ",\"mean_%zu\"", i);
    kap_buf_adds(b, "],\"values\":[[\"2020-01-01T00:00:00Z\"");
    for (size_t i = 0; i < n; i++)
        kap_buf_adds(b, ",97.5");
    kap_buf_adds(b, "]]}]}]}");
}

EACH(flux,
     "#datatype,string,long,dateTime:RFC3339,double,string,string\n#group,false,false,false,false,true,true\n"
     "#default,_result,,,,,\n,result,table,_time,_value,_field,host\n",
     ",,%zu,2020-01-01T00:00:00Z,15.4,v,a\n", "")

static void wide_flux(struct kap_buf *b, size_t n)
{
    static const char *const rows[][3] = { { "#datatype,string,long,dateTime:RFC3339", ",double", "" },
                                           { "\n#group,false,false,false", ",false", "" },
                                           { "\n#default,_result,,", ",", "" },
                                           { "\n,result,table,_time", ",v", "number" },
                                           { "\n,,0,2020-01-01T00:00:00Z", ",15.4", "" } };
    for (size_t r = 0; r < KAP_COUNT(rows); r++) {
        kap_buf_adds(b, rows[r][0]);
        for (size_t i = 0; i < n; i++) {
            kap_buf_adds(b, rows[r][1]);
            if (rows[r][2][0])
                kap_buf_addf(b, "%zu", i);
        }
    }
    kap_buf_addc(b, '\n');
}

EACH(conditions, "SELECT mean(v) FROM d.r.cpu WHERE x = 1", " OR host = 'web%zu'", "")
EACH(selected, "SELECT mean(v)", ", mean(v%zu) AS x", " FROM d.r.cpu")

/* ---- files ---- */

EACH(json_list, "[0", ",{\"id\":%zu,\"name\":\"a \\u00fc b\",\"more\":[1.5,true,null]}", "]")
EACH(json_members, "{\"a\":1", ",\"key %zu\":\"text\"", "}")
EACH(yaml_list, "", "- id: %zu\n  name: 'a b'\n  more: [1.5, yes, ~]\n", "")
EACH(yaml_members, "", "key%zu: some text\n", "")
REPEAT(yaml_text, "script: |\n", "    some text of several words\n", "")
EACH(yaml_aliases, "a: &a {x: 1, y: [2, 3]}\n", "k%zu: *a\n", "")
EACH(yaml_merges, "a: &a {x: 1, y: [2, 3]}\n", "k%zu:\n  <<: *a\n  z: 1\n", "")
EACH(yaml_anchors, "", "k%1$zu: &n%1$zu [1, 2]\n", "")

static void utf16(struct kap_buf *b, size_t n)
{
    kap_buf_addn(b, "\xff\xfe", 2);
    for (size_t i = 0; i < n; i++)
        kap_buf_addn(b, "s\0t\0\xe4\0a\0m\0\r\0\n", 14);
}

REPEAT(windows_lines, "\xef\xbb\xbf", "some text of several words \xc3\xa4\r\n", "")

/* ---- scripts ---- */

EACH(variables, "stream|from()\n", "var name%1$zu = 'text'\nvar number%1$zu = 5\n", "")
EACH(chain, "stream|from()", "\n    |eval(lambda: \"v\" + %zu).as('v')", "\n")
EACH(branches, "var data = stream|from().measurement('cpu')\n",
     "data|alert().crit(lambda: \"v\" > %zu).log('/tmp/a')\n", "")
REPEAT(remarks, "stream|from()\n", "// some words of explanation, which a script may have\n", "")
EACH(listed, "var all = ['a'", ", 'name%zu'", "]\nstream|from().groupBy(all)\n")
EACH(alternatives, "\"v\" > 2", " OR \"v\" == %zu.0", "")
EACH(sums, "1.0", " + \"v\" * %zu.0", " > 2.0")
EACH(texts_added, "stream|from()|log().prefix('a'", " + 'some text %zu'", ")")

/* Properties that may be given many times. */
#define ALERT "stream|from()|alert().crit(lambda: \"v\" > 2)"
EACH(post_headers, ALERT ".post('http://a')", ".header('X-%zu', 'text')", "")
EACH(node_headers, "stream|from()|httpPost('http://a')", ".header('X-%zu', 'text')", "")
EACH(defaults, "stream|from()|default()", ".field('v%1$zu', 1.0).tag('t%1$zu', 'text')", "")
EACH(mail_recipients, ALERT ".email()", ".to('me%zu@example.com')", "")
EACH(inhibitions, ALERT, ".inhibit('category%zu', 'host')", "")
EACH(from_conditions, "stream|from()", ".where(lambda: \"v\" != %zu.0)", "")

/* A script and another one, with some lines that both have. */
static void two_scripts(struct kap_buf *b, size_t n)
{
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(b, i % 3 ? "    .field('v%zu')\n" : "    |mean('v%zu')\n", i % 3 ? i : i * i % 61);
}

EACH(vars, "{\"a\":{\"type\":\"int\",\"value\":1}",
     ",\"v%zu\":{\"type\":\"string\",\"value\":\"text\",\"description\":\"d\"}", "}")
EACH(template, "", "{{ .ID }} is {{ if eq .Level \"OK\" }}fine{{ else }}<b>{{ .Level }}</b>{{ end }} %zu\n", "")

/* ---- definitions and configuration ---- */

EACH(headers, "id: a\ntopic: t\nkind: post\noptions:\n  url: http://a\n  headers:\n", "    X-%zu: text\n", "")
EACH(recipients, "id: a\ntopic: t\nkind: smtp\noptions:\n  to:\n", "  - me%zu@example.com\n", "")
EACH(task_vars, "template-id: a\ndbrps: [{db: d, rp: r}]\nvars:\n", "  v%zu: {type: string, value: text}\n", "")
EACH(task_dbrps, "template-id: a\ndbrps:\n", "- d%zu.autogen\n", "")
EACH(endpoints, "", "[[httppost]]\n  endpoint = \"e%zu\"\n  url = \"http://a\"\n  headers = { A = \"b\" }\n", "")
EACH(unknown_keys, "[http]\n", "  bind-adress%zu = \"a\"\n", "")
EACH(excluded, "[[influxdb]]\n  enabled = true\n  urls = [\"http://a\"]\n  [influxdb.excluded-subscriptions]\n",
     "    db%zu = [\"autogen\"]\n", "")
EACH(targets, "[{\"targets\": [\"a:1\"]}",
     ",\n{\"targets\": [\"web%zu:9100\"], \"labels\": {\"dc\": \"eu\", \"x\": \"y\"}}", "]")
EACH(one_group, "- labels: {dc: eu}\n  targets:\n", "  - web%zu:9100\n", "")

const struct reader growing_readers[] = {
    { "line protocol", lines, read_lines, 100 },
    { "line protocol, escaped", odd_lines, read_lines, 200 },
    { "line protocol, a line of many fields", fields, read_lines, 300 },
    { "line protocol, a line of many tags", tags, read_lines, 300 },
    { "line protocol, a long text", long_text, read_lines, 300 },
    { "remote write", samples, read_samples, 200 },
    { "remote write, one series", samples_of_one, read_samples, 500 },
    { "Graphite", graphite, read_graphite, 100 },
    { "OpenTSDB, lines", opentsdb, read_opentsdb, 100 },
    { "OpenTSDB, a request", opentsdb_request, read_opentsdb, 50 },
    { "collectd", collectd, read_collectd, 100 },
    { "metrics of a scrape", metrics, read_metrics, 100 },
    { "recording", recording, read_recording, 100 },
    { "InfluxDB's answer, series", series, read_result, 60 },
    { "InfluxDB's answer, rows", rows, read_result, 150 },
    { "InfluxDB's answer, columns", wide_rows, read_result, 150 },
    { "Flux, rows", flux, read_flux, 100 },
    { "Flux, columns", wide_flux, read_flux, 150 },
    { "InfluxQL, conditions", conditions, read_influxql, 100 },
    { "InfluxQL, fields", selected, read_influxql, 80 },
    { "JSON, a list", json_list, read_tree, 50 },
    { "JSON, members", json_members, read_tree, 200 },
    { "YAML, a list", yaml_list, read_tree, 40 },
    { "YAML, members", yaml_members, read_tree, 150 },
    { "YAML, a text", yaml_text, read_tree, 150 },
    { "YAML, aliases", yaml_aliases, read_tree, 60 },
    { "YAML, merges", yaml_merges, read_tree, 40 },
    { "YAML, anchors", yaml_anchors, read_tree, 60 },
    { "UTF-16", utf16, read_text, 1000 },
    { "CR LF", windows_lines, read_text, 1000 },
    { "TICKscript, variables", variables, read_script, 60 },
    { "TICKscript, a chain", chain, read_script, 50 },
    { "TICKscript, branches", branches, read_script, 15 },
    { "TICKscript, remarks", remarks, read_script, 300 },
    { "TICKscript, a list", listed, read_script, 200 },
    { "TICKscript, texts added", texts_added, read_script, 100 },
    { "TICKscript, headers of post()", post_headers, read_script, 100 },
    { "TICKscript, headers of httpPost()", node_headers, read_script, 100 },
    { "TICKscript, defaults", defaults, read_script, 60 },
    { "TICKscript, recipients", mail_recipients, read_script, 100 },
    { "TICKscript, inhibitions", inhibitions, read_script, 100 },
    { "TICKscript, conditions of from()", from_conditions, read_script, 100 },
    { "two scripts that differ", two_scripts, read_difference, 1000 },
    { "lambda, OR", alternatives, read_lambda, 120 },
    { "lambda, sums", sums, read_lambda, 120 },
    { "vars", vars, read_vars, 100 },
    { "message template", template, read_template, 30 },
    { "handler file, headers", headers, read_handler, 100 },
    { "handler file, recipients", recipients, read_handler, 100 },
    { "task file, vars", task_vars, read_task, 60 },
    { "task file, dbrps", task_dbrps, read_task, 100 },
    { "kapacitor.conf, elements", endpoints, read_config, 25 },
    { "kapacitor.conf, unknown keys", unknown_keys, read_config, 25 },
    { "kapacitor.conf, a table", excluded, read_config, 50 },
    { "discovery file, groups", targets, read_targets, 50 },
    { "discovery file, targets", one_group, read_targets, 150 },
    { 0 },
};

/* ---- past the limits of docs/reference/limits.md ---- */

static void large(struct kap_buf *b, size_t mib)
{
    static char line[1 << 16];
    memset(line, 'a', sizeof line - 1);
    line[0] = '#';
    line[sizeof line - 1] = '\n';
    for (size_t i = 0; i < mib << 4; i++)
        kap_buf_addn(b, line, sizeof line);
}

static void nest(struct kap_buf *b, const char *open, const char *inner, const char *close, size_t n)
{
    for (size_t i = 0; i < n; i++)
        kap_buf_adds(b, open);
    kap_buf_adds(b, inner);
    for (size_t i = 0; i < n; i++)
        kap_buf_adds(b, close);
}
static void deep_lists(struct kap_buf *b, size_t n)
{
    nest(b, "[", "", "]", n);
}
static void deep_parentheses(struct kap_buf *b, size_t n)
{
    nest(b, "(", "TRUE", ")", n);
}
static void deep_query(struct kap_buf *b, size_t n)
{
    kap_buf_adds(b, "SELECT ");
    nest(b, "(", "v", ")", n);
    kap_buf_adds(b, " FROM d.r.m");
}
static void deep_vars(struct kap_buf *b, size_t n)
{
    kap_buf_adds(b, "{\"a\":");
    nest(b, "{\"type\":\"list\",\"value\":[", "", "]}", n);
    kap_buf_adds(b, "}");
}
static void deep_yaml(struct kap_buf *b, size_t n)
{
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(b, "%*sa:\n", (int)i, "");
}

/* Each level stands for ten times what the one before it does. */
static void laughs(struct kap_buf *b, size_t n)
{
    kap_buf_adds(b, "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n");
    for (size_t i = 1; i < n; i++) {
        kap_buf_addf(b, "a%zu: &a%zu [", i, i);
        for (int k = 0; k < 10; k++)
            kap_buf_addf(b, "%s*a%zu", k ? ", " : "", i - 1);
        kap_buf_adds(b, "]\n");
    }
}

/* The same with variables in a lambda. */
static void doubled(struct kap_buf *b, size_t n)
{
    kap_buf_adds(b, "var a0 = lambda: \"v\" + 1.0\n");
    for (size_t i = 1; i < n; i++)
        kap_buf_addf(b, "var a%zu = lambda: a%zu + a%zu\n", i, i - 1, i - 1);
    kap_buf_addf(b, "stream|from()|eval(a%zu).as('x')\n", n - 1);
}

REPEAT(long_template, "", "{{ range $i, $c := \"aaaaaaaaaaaaaaaaaaaa\" }}", "")
static void long_key(struct kap_buf *b, size_t n)
{
    nest(b, "key_", "", "", n);
    kap_buf_adds(b, " v=1\n");
}

const struct reader limited_readers[] = {
    { "YAML of 17 MiB", large, read_tree, 17 },
    { "YAML, 1000 levels", deep_yaml, read_tree, 1000 },
    { "YAML, aliases of aliases", laughs, read_tree, 12 },
    { "JSON, 1000 levels", deep_lists, read_tree, 1000 },
    { "JSON, 100,000 levels", deep_lists, read_tree, 100000 },
    { "key of a point", long_key, read_lines, 20000 },
    { "InfluxQL of 1 MiB", large, read_influxql, 1 },
    { "InfluxQL, operators", conditions, read_influxql, 4100 },
    { "InfluxQL, levels", deep_query, read_influxql, 1000 },
    { "TICKscript of 2 MiB", large, read_script, 2 },
    { "TICKscript, nodes", chain, read_script, 11000 },
    { "TICKscript, lists in lists", deep_vars, read_vars, 2000 },
    { "lambda, levels", alternatives, read_lambda, 20000 },
    { "lambda, parentheses", deep_parentheses, read_lambda, 100000 },
    { "lambda, variables of variables", doubled, read_script, 40 },
    { "message template of 2 MiB", large, read_template, 2 },
    { "message template, levels", long_template, read_template, 2000 },
    { "kapacitor.conf of 17 MiB", large, read_config, 17 },
    { "kapacitor.conf, too many elements", endpoints, read_config, 11000 },
    { "kapacitor.conf, levels", deep_lists, read_config, 1000 },
    { 0 },
};
