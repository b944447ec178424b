/* backtest: what a rule would have sent on data of the past. */
#include "tasks/offline/backtest/backtest.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "client/format_backtest.h"
#include "commands.h"
#include "server/registry.h"
#include "config/definitions/definitions.h"
#include "lang/tick/tick.h"
#include "tasks/rule_files.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { EXIT_FAILURE_OF_RULE = 1, EXIT_TOO_MANY = 2 };

static struct {
    const char *last, *from, *to, *compare, *values, *show, *longer, *data, *influxdb, *at_most, *vars, *alert;
    bool refresh;
    struct kap_flag_list dbrps;
} opt;

/* With the line of the script that the message names. */
static int fail(const struct kap_error *err, const struct kap_backtest_script *scripts)
{
    fprintf(stderr, "Error: %s\n", err->msg);
    for (size_t i = 0; i < 2; i++) {
        KAP_AUTO_BUF struct kap_buf line = { 0 };
        const struct kap_backtest_script *s = &scripts[i];
        if (s->name.n && kap_str_has_prefix(kap_str(err->msg), s->name) && err->msg[s->name.n] == ':' &&
            kap_tick_error_excerpt(&line, s->text, err->msg, NULL))
            fputs(line.p, stderr);
    }
    return EXIT_FAILURE_OF_RULE;
}

static int misused(const struct kap_command *self, const char *what)
{
    (void)kap_command_misused(self, what);
    return EXIT_FAILURE_OF_RULE;
}

/* --- times --- */

static enum kap_status read_range(struct kap_backtest *b, struct kap_error *err)
{
    int64_t last_ns = 24 * KAP_HOUR;
    b->now_ns = kap_clock_wall(&kap_clock_system);
    b->from_ns = b->to_ns = INT64_MIN;
    if (opt.last && opt.from)
        return kap_fail(err, KAP_EINVAL, "-last and -from cannot be set both");
    if (opt.to)
        KAP_TRY(kap_program_time("to", opt.to, b->now_ns, &b->to_ns, err));
    if (opt.from)
        KAP_TRY(kap_program_time("from", opt.from, b->now_ns, &b->from_ns, err));
    if (opt.last && kap_duration_parse_influx(kap_str(opt.last), &last_ns, err) != KAP_OK)
        return kap_wrap(err, "-last");
    if (b->data && !opt.last)
        return KAP_OK;
    if (b->to_ns == INT64_MIN)
        b->to_ns = b->now_ns;
    if (!opt.from && __builtin_sub_overflow(b->to_ns, last_ns, &b->from_ns))
        return kap_fail(err, KAP_EINVAL, "-last: the range begins before all times");
    return b->from_ns < b->to_ns ? KAP_OK : kap_fail(err, KAP_EINVAL, "the range ends before it begins");
}

/* --- scripts --- */

struct rules {
    struct kap_backtest_script v[2];
    struct kap_buf texts[2];
    json_t *tasks[2]; /* NULL: the rule is a file */
    json_t *given;    /* {"vars": ..} of the flag */
    json_t *vars;     /* of the first rule */
    struct kap_dbrp *dbrps;
    size_t ndbrps;
};

static void free_rules(struct rules *r)
{
    kap_buf_done(&r->texts[0]);
    kap_buf_done(&r->texts[1]);
    json_decref(r->tasks[0]);
    json_decref(r->tasks[1]);
    json_decref(r->given);
    json_decref(r->vars);
    kap_free(r->dbrps);
}

static enum kap_status read_script(struct rules *r, size_t i, const char *path, struct kap_error *err)
{
    const char *slash = strrchr(path, '/');
    KAP_TRY(kap_program_read(path, &r->texts[i], err));
    r->v[i] = (struct kap_backtest_script){ .name = kap_str(slash ? slash + 1 : path),
                                            .text = kap_buf_str(&r->texts[i]) };
    return KAP_OK;
}

static enum kap_status fetch_task(struct kap_client *c, struct rules *r, size_t i, const char *id,
                                  struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/tasks/");
    kap_client_escape(&path, id);
    kap_buf_adds(&path, "?script-format=raw&dot-view=labels");
    if (kap_client_json(c, "GET", path.p, NULL, &r->tasks[i], err) != KAP_OK)
        return kap_wrap(err, "task %s", id);
    r->v[i] = (struct kap_backtest_script){ .name = kap_json_get_str(r->tasks[i], "id"),
                                            .text = kap_json_get_str(r->tasks[i], "script"),
                                            .vars = json_object_get(r->tasks[i], "vars") };
    return KAP_OK;
}

/* The task that has the name of the file, if there is one. */
static enum kap_status fetch_namesake(struct kap_client *c, struct rules *r, struct kap_error *err)
{
    const struct kap_str file = r->v[0].name;
    const char *dot = memrchr(file.p, '.', file.n);
    KAP_AUTO_FREE char *id = kap_strndup(file.p, dot ? (size_t)(dot - file.p) : file.n);
    const enum kap_status st = kap_id_valid(kap_str(id)) ? fetch_task(c, r, 1, id, err) : KAP_ENOTFOUND;
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* DATABASE.POLICY, each of them perhaps in quotes. */
static enum kap_status read_dbrp(const char *given, struct kap_dbrp *ret, struct kap_error *err)
{
    const bool quoted = given[0] == '"';
    const char *end = quoted ? strstr(given, "\".") : strchr(given, '.');
    if (!end || !end[1 + quoted])
        return kap_fail(err, KAP_EINVAL, "-dbrp: \"%s\" is not of the form DATABASE.POLICY", given);
    struct kap_str rp = kap_str(end + 1 + quoted);
    if (rp.n > 1 && rp.p[0] == '"' && rp.p[rp.n - 1] == '"')
        rp = kap_strn(rp.p + 1, rp.n - 2);
    *ret = (struct kap_dbrp){ kap_strn(given + quoted, (size_t)(end - given) - quoted), rp };
    return KAP_OK;
}

/* Those of the flag, else of the task, else of the one that it is compared with. */
static enum kap_status find_dbrps(struct rules *r, struct kap_error *err)
{
    const json_t *of_task = json_object_get(r->tasks[0] ? r->tasks[0] : r->tasks[1], "dbrps");
    r->ndbrps = opt.dbrps.n ? opt.dbrps.n : json_array_size(of_task);
    r->dbrps = KAP_ARRAY(struct kap_dbrp, r->ndbrps + 1);
    for (size_t i = 0; i < opt.dbrps.n; i++)
        KAP_TRY(read_dbrp(opt.dbrps.v[i], &r->dbrps[i], err));
    for (size_t i = 0; opt.dbrps.n == 0 && i < r->ndbrps; i++) {
        const json_t *one = json_array_get(of_task, i);
        r->dbrps[i] = (struct kap_dbrp){ kap_json_get_str(one, "db"), kap_json_get_str(one, "rp") };
    }
    return KAP_OK;
}

/* The rule has the vars of its task, or of the task that it replaces, and over them those of the flag. */
static enum kap_status find_vars(struct rules *r, struct kap_error *err)
{
    r->given = json_object();
    if (opt.vars)
        KAP_TRY(kap_command_put_vars(r->given, opt.vars, err));
    r->vars = json_object();
    json_object_update(r->vars, json_object_get(r->tasks[0] ? r->tasks[0] : r->tasks[1], "vars"));
    json_object_update(r->vars, json_object_get(r->given, "vars"));
    r->v[0].vars = r->vars;
    if (!r->tasks[1])
        r->v[1].vars = json_object_get(r->given, "vars");
    return KAP_OK;
}

static bool is_task(const char *name)
{
    return access(name, F_OK) != 0 && kap_id_valid(kap_str(name)) && !kap_str_has_extension(kap_str(name), ".tick");
}

/* Without the flag: the task that a file would replace, or the task as it is beside itself with other vars. */
static enum kap_status read_other(struct kap_client *c, const char *first, struct rules *r, struct kap_error *err)
{
    if (opt.compare)
        return access(opt.compare, R_OK) == 0 ? read_script(r, 1, opt.compare, err)
                                              : fetch_task(c, r, 1, opt.compare, err);
    if (r->tasks[0])
        return opt.vars ? fetch_task(c, r, 1, first, err) : KAP_OK;
    return opt.data ? KAP_OK : fetch_namesake(c, r, err);
}

static enum kap_status read_rules(struct kap_client *c, const char *first, struct rules *r, struct kap_backtest *b,
                                  struct kap_error *err)
{
    KAP_TRY(is_task(first) ? fetch_task(c, r, 0, first, err) : read_script(r, 0, first, err));
    KAP_TRY(read_other(c, first, r, err));
    for (size_t i = 0; i < KAP_COUNT(b->tasks); i++)
        b->tasks[i] = kap_json_get_str(r->tasks[i], "id");
    if (r->tasks[0] && opt.vars)
        r->v[0].name = kap_str(opt.vars);
    if (opt.compare && kap_str_eq(r->v[0].name, r->v[1].name)) { /* of two folders */
        r->v[0].name = kap_str(first);
        r->v[1].name = kap_str(opt.compare);
    }
    KAP_TRY(find_vars(r, err));
    KAP_TRY(find_dbrps(r, err));
    b->scripts = r->v;
    b->nscripts = opt.compare || r->tasks[1] ? 2 : 1;
    b->dbrps = r->dbrps;
    b->ndbrps = r->ndbrps;
    return KAP_OK;
}

/* --- on the server --- */

struct answer {
    struct kap_buf line;
    json_t *result;
    char *error;
    bool shows; /* progress, on a terminal */
};

static void take_line(struct answer *a, json_t *line)
{
    const json_t *progress = json_object_get(line, "progress");
    json_t *result = json_object_get(line, "result");
    const char *error = json_string_value(json_object_get(line, "error"));
    if (progress && a->shows)
        fprintf(stderr, "\r%3.0f %%, %" PRId64 " points", 100 * json_real_value(json_object_get(progress, "done")),
                (int64_t)kap_json_get_int(progress, "points"));
    if (result)
        a->result = json_incref(result);
    if (error && !a->error)
        a->error = kap_strdup(error);
}

static bool take_piece(void *ctx, struct kap_str piece)
{
    struct answer *a = ctx;
    const char *end;
    while (piece.n && (end = memchr(piece.p, '\n', piece.n)) != NULL) {
        kap_buf_addn(&a->line, piece.p, (size_t)(end - piece.p));
        json_t *line = json_loadb(a->line.p ? a->line.p : "", a->line.n, 0, NULL);
        take_line(a, line);
        json_decref(line);
        kap_buf_reset(&a->line);
        piece = kap_strn(end + 1, piece.n - (size_t)(end + 1 - piece.p));
    }
    kap_buf_add(&a->line, piece);
    return true;
}

static json_t *script_json(const struct kap_backtest_script *s)
{
    json_t *script = json_pack("{s:s%,s:s%}", "name", s->name.p, s->name.n, "script", s->text.p, s->text.n);
    if (json_object_size(s->vars))
        json_object_set_new(script, "vars", json_deep_copy(s->vars));
    return script;
}

static json_t *request_json(const struct kap_backtest *b, const struct rules *r)
{
    json_t *body = script_json(&b->scripts[0]), *dbrps = json_array();
    if (!body)
        return NULL;
    if (r->tasks[0]) {
        json_object_set(body, "task", json_object_get(r->tasks[0], "id"));
        json_object_del(body, "script");
        if (!opt.vars) /* the server then looks for the alerts that the task has raised */
            json_object_del(body, "vars");
    }
    if (opt.refresh)
        json_object_set_new(body, "refresh", json_true());
    if (r->tasks[1])
        json_object_set(body, "compare", json_object_get(r->tasks[1], "id"));
    else if (b->nscripts > 1)
        json_object_set_new(body, "compare", script_json(&b->scripts[1]));
    for (size_t i = 0; i < b->ndbrps; i++)
        json_array_append_new(dbrps, json_pack("{s:s%,s:s%}", "db", b->dbrps[i].db.p, b->dbrps[i].db.n, "rp",
                                               b->dbrps[i].rp.p, b->dbrps[i].rp.n));
    json_object_set_new(body, "dbrps", dbrps);
    json_object_set_new(body, "values", json_string(opt.values ? opt.values : ""));
    json_object_set_new(body, "influxdb", json_string(opt.influxdb ? opt.influxdb : ""));
    if (opt.longer)
        json_object_set_new(body, "long", json_string(opt.longer));
    kap_json_set_time(body, "from", b->from_ns);
    kap_json_set_time(body, "to", b->to_ns);
    return body;
}

static enum kap_status run_on_server(struct kap_client *c, const struct kap_backtest *b, const struct rules *r,
                                     json_t **ret, struct kap_error *err)
{
    struct answer a = { .shows = isatty(STDERR_FILENO) };
    json_t *body = request_json(b, r);
    KAP_AUTO_FREE char *text = body ? json_dumps(body, 0) : NULL;
    json_decref(body);
    if (!text)
        return kap_fail(err, KAP_EINVAL, "the script is no text in UTF-8");
    enum kap_status st = kap_client_follow_post(c, "/backtests", kap_str(text), take_piece, &a, err);
    if (a.shows)
        fputs("\r                              \r", stderr);
    *ret = a.result;
    if (st == KAP_OK && a.error)
        st = kap_fail(err, KAP_EINVAL, "%s", a.error);
    else if (st == KAP_OK && !a.result)
        st = kap_fail(err, KAP_EIO, "the server ended the response before the result");
    kap_buf_done(&a.line);
    kap_free(a.error);
    return st;
}

/* --- the result --- */

/* Where no handler is known, as for a topic with -data, each event may become a notification. */
static const char *choose_count(const json_t *rule)
{
    return json_object_size(json_object_get(rule, "handlers")) ? "notifications" : "events";
}

static int check_count(int64_t n, const char *counted, int64_t at_most)
{
    if (n <= at_most)
        return 0;
    fprintf(stderr, "%" PRId64 " %s are more than %" PRId64 "\n", n, counted, at_most);
    return EXIT_TOO_MANY;
}

/* The exit code: there may be fewer notifications than in the one before, and still too many. */
static int show_result(json_t *result, int64_t at_most)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const json_t *rule = json_array_get(json_object_get(result, "rules"), 0);
    const char *counted = choose_count(rule);
    const int64_t n = json_integer_value(json_object_get(rule, counted));
    if (kap_command_json) {
        if (kap_command_print_json(result) != 0)
            return EXIT_FAILURE_OF_RULE;
    } else {
        kap_format_backtest(result, opt.show, &out);
        kap_buf_adds(&out, "Nothing was sent or written.\n");
        json_decref(result);
        if (kap_command_print(&out) != 0)
            return EXIT_FAILURE_OF_RULE;
    }
    return check_count(n, counted, at_most);
}

/* --- rule files --- */

/* Compares the rule with its task, if the server has one with another script. Returns NULL after printing an error. */
static json_t *run_alerting_rule(struct kap_client *c, struct kap_backtest b, const char *path,
                                 const struct kap_rule_task *task)
{
    KAP_AUTO_FREE char *place = kap_asprintf("%s:%zu", path, task->line);
    struct rules r = { .v = { { .name = kap_str(task->id), .text = task->script } } };
    struct kap_error err;
    json_t *result = NULL;
    enum kap_status st = fetch_task(c, &r, 1, task->id, &err);
    if (st == KAP_OK && kap_str_eq(r.v[1].text, task->script))
        r.tasks[0] = KAP_STEAL(r.tasks[1]);
    else if (st == KAP_OK)
        r.v[0].name = kap_str(place);
    b.scripts = r.v;
    b.nscripts = r.tasks[1] ? 2 : 1;
    if (st == KAP_OK || st == KAP_ENOTFOUND)
        st = run_on_server(c, &b, &r, &result, &err);
    free_rules(&r);
    if (st == KAP_OK)
        return result;
    fprintf(stderr, "Error: %s: %s\n", place, err.msg);
    json_decref(result);
    return NULL;
}

/* `results` are by the IDs of the tasks. */
static int show_results(json_t *results, int64_t at_most)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const json_t *result;
    const char *id;
    int64_t n = 0;
    json_object_foreach(results, id, result)
    {
        const json_t *rule = json_array_get(json_object_get(result, "rules"), 0);
        n += kap_json_get_int(rule, choose_count(rule));
        if (opt.alert || opt.show) {
            kap_format_backtest(result, opt.show, &out);
            kap_buf_addc(&out, '\n');
        }
    }
    if (out.n == 0)
        kap_format_backtests(results, &out);
    kap_buf_adds(&out, "Nothing was sent or written.\n");
    const int code = kap_command_json ? kap_command_print_json(json_incref(results)) : kap_command_print(&out);
    return code ? EXIT_FAILURE_OF_RULE : check_count(n, "notifications", at_most);
}

static int run_rule_file(struct kap_client *c, const struct kap_backtest *b, const char *path, int64_t at_most)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_rule_file file;
    struct kap_error err;
    if (kap_program_read(path, &text, &err) != KAP_OK ||
        kap_rule_file_read(path, kap_buf_str(&text), &file, &err) != KAP_OK) {
        fprintf(stderr, "Error: %s\n", err.msg);
        return EXIT_FAILURE_OF_RULE;
    }
    for (size_t i = 0; i < file.nwarnings; i++)
        fprintf(stderr, "%s:%zu: warning: %s\n", path, file.warnings[i].line, file.warnings[i].text);
    json_t *results = json_object();
    size_t tried = 0;
    for (size_t i = 0; i < file.ntasks; i++) {
        const struct kap_rule_task *task = &file.tasks[i];
        if (opt.alert && strcmp(opt.alert, task->alert) != 0 && strcmp(opt.alert, task->id) != 0)
            continue;
        tried++;
        json_object_set_new(results, task->id, run_alerting_rule(c, *b, path, task));
    }
    if (tried == 0)
        fprintf(stderr, "Error: %s has no %salerting rule\n", path, opt.alert ? "such " : "");
    const size_t done = json_object_size(results);
    const int code = done ? show_results(results, at_most) : EXIT_FAILURE_OF_RULE;
    json_decref(results);
    kap_rule_file_done(&file);
    return done == tried ? code : EXIT_FAILURE_OF_RULE;
}

static const char *check_flags(int64_t *at_most, int64_t *long_ns)
{
    *at_most = INT64_MAX;
    *long_ns = 5 * 60 * KAP_S;
    if (opt.at_most && (!kap_str_to_i64(kap_str(opt.at_most), at_most) || *at_most < 0))
        return "-at-most must be a number.";
    if (opt.longer && kap_duration_parse_influx(kap_str(opt.longer), long_ns, NULL) != KAP_OK)
        return "-long must be a duration, as 5m.";
    if (opt.show && strcmp(opt.show, "lost") != 0 && strcmp(opt.show, "new") != 0 && strcmp(opt.show, "all") != 0)
        return "-show must be lost, new or all.";
    return NULL;
}

static int backtest(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_backtest b = { .registry = &kap_client_registry };
    struct rules rules = { 0 };
    struct kap_error err;
    json_t *result = NULL;
    int64_t at_most;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return misused(self, err.msg);
    if (n != 1)
        return misused(self, "Must provide one script or task.");
    const char *wrong = check_flags(&at_most, &b.long_ns);
    if (wrong)
        return misused(self, wrong);
    const bool is_rule_file = kap_rule_file_has_extension(args[0]) && !is_task(args[0]);
    if (is_rule_file && (opt.data || opt.compare || opt.vars || opt.values || opt.influxdb || opt.dbrps.n))
        return misused(self, "-data, -compare, -vars, -values, -influxdb and -dbrp are not for rule files.");
    if (!is_rule_file && opt.alert)
        return misused(self, "-alert needs a rule file.");
    b.data = opt.data;
    b.values = kap_str(opt.values ? opt.values : "");
    enum kap_status st = read_range(&b, &err);
    if (st == KAP_OK && is_rule_file)
        return run_rule_file(c, &b, args[0], at_most);
    if (st == KAP_OK)
        st = read_rules(c, args[0], &rules, &b, &err);
    if (st == KAP_OK)
        st = b.data ? kap_backtest_run(&b, &result, &err) : run_on_server(c, &b, &rules, &result, &err);
    const int code = st == KAP_OK ? show_result(result, at_most) : fail(&err, rules.v);
    free_rules(&rules);
    return code;
}

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "data", &opt.data,
      "A recording (*.srpl, *.brpl) or a file of line protocol, plain or in gzip." },
    { KAP_FLAG_STRING, "from", &opt.from,
      "Only data from this time on: 2026-12-20, \"2026-12-20 14:30\" (UTC) or RFC 3339." },
    { KAP_FLAG_STRING, "to", &opt.to, "Only data before this time." },
    { KAP_FLAG_STRING, "last", &opt.last, "Only data of this time before now, or before -to: 7d." },
    { KAP_FLAG_STRING, "compare", &opt.compare, "A file or a task whose rule runs on the same data." },
    { KAP_FLAG_STRING, "alert", &opt.alert, "Of a rule file of Prometheus, only the rules with this name, in detail." },
    { KAP_FLAG_STRING, "vars", &opt.vars, "File with values for the variables of the rule, JSON or YAML." },
    { KAP_FLAG_STRING, "values", &opt.values,
      "Other values of a var, in the same run: warn=78,80,82; none. Default: some values around the first threshold." },
    { KAP_FLAG_LIST, "dbrp", &opt.dbrps, "The data of the rule, if its script does not name them: DATABASE.POLICY." },
    { KAP_FLAG_STRING, "influxdb", &opt.influxdb,
      "The name of the InfluxDB that has the data. Default: the default InfluxDB." },
    { KAP_FLAG_BOOL, "refresh", &opt.refresh, "Read the data from InfluxDB again, not from the cache." },
    { KAP_FLAG_STRING, "long", &opt.longer, "The duration from which an alert counts as long. Default: 5m." },
    { KAP_FLAG_STRING, "show", &opt.show, "List single alerts: lost, new or all." },
    { KAP_FLAG_STRING, "at-most", &opt.at_most,
      "The exit code is 2 when there would be more notifications; without handlers, more events." },
    KAP_JSON_FLAG,
    { 0 },
};

const struct kap_command kap_backtest_commands[] = {
    { "backtest",
      "Show what a rule would have sent on past data. Nothing is sent or written. The exit code is 1 when the rule or "
      "the data cannot be read, or the rule fails for each point.",
      "SCRIPT|RULE-FILE|TASK [options]", flags, backtest, "<files>" },
    { 0 },
};
