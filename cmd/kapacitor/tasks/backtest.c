/* The command `kapacitor backtest`, which shows which alerts and notifications a rule would have produced on past data.
 *
 * A "rule" is a TICKscript with its vars, from a file or from a task on the server. It can be compared with a second
 * rule on the same data. With -data the backtest runs in this process on a file of points; otherwise the server runs
 * it. The argument may also be a Prometheus "rule file", whose alerting rules are then backtested one by one. */
#include "site_config.h"
#include "tasks/offline/backtest/backtest.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/references.h"
#include "client/output/format_backtest.h"
#include "commands.h"
#include "server/registry.h"
#include "config/definitions/definitions.h"
#include "lang/tick/tick.h"
#include "tasks/prometheus_rules/rule_files.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

/* The exit codes: 1 for invalid options, rules or data, and 2 for more notifications than -at-most allows. */
enum { EXIT_INVALID = 1, EXIT_TOO_MANY_NOTIFICATIONS = 2 };

static struct {
    const char *last, *from, *to, *compare, *values, *show, *long_duration, *data, *influxdb, *at_most, *vars, *alert;
    const char *config;
    bool refresh;
    struct kap_flag_list dbrps;
} options;

/* Prints the error, and the line that it refers to if it names one of the two `scripts`. Returns the exit code. */
static int print_error(const struct kap_error *err, const struct kap_backtest_script *scripts)
{
    fprintf(stderr, "Error: %s\n", err->msg);
    for (size_t i = 0; i < 2; i++) {
        KAP_AUTO_BUF struct kap_buf line = { 0 };
        const struct kap_backtest_script *s = &scripts[i];
        if (s->name.n && kap_str_has_prefix(kap_str(err->msg), s->name) && err->msg[s->name.n] == ':' &&
            kap_tick_error_excerpt(&line, s->text, err->msg, NULL))
            fputs(line.p, stderr);
    }
    return EXIT_INVALID;
}

/* Prints a usage error. Returns 1 instead of the usual 2, which this command reserves for -at-most. */
static int print_usage_error(const char *what)
{
    (void)kap_command_usage_error(what);
    return EXIT_INVALID;
}

/* --- Time range --- */

/* Sets the time range of `b` from -from, -to and -last. The default is the last 24 hours, or with -data the whole
 * file. */
static enum kap_status read_range(struct kap_backtest *b, struct kap_error *err)
{
    int64_t last_ns = 24 * KAP_HOUR;
    b->now_ns = kap_clock_wall(&kap_clock_system);
    b->from_ns = b->to_ns = INT64_MIN;
    if (options.last && options.from)
        return kap_fail(err, KAP_EINVAL, "-last and -from cannot be set both");
    if (options.to)
        KAP_TRY(kap_program_parse_time("to", options.to, b->now_ns, &b->to_ns, err));
    if (options.from)
        KAP_TRY(kap_program_parse_time("from", options.from, b->now_ns, &b->from_ns, err));
    if (options.last && kap_duration_parse_influx(kap_str(options.last), &last_ns, err) != KAP_OK)
        return kap_wrap(err, "-last");
    if (b->data && !options.last)
        return KAP_OK;
    if (b->to_ns == INT64_MIN)
        b->to_ns = b->now_ns;
    if (!options.from && __builtin_sub_overflow(b->to_ns, last_ns, &b->from_ns))
        return kap_fail(err, KAP_EINVAL, "-last: the range begins before all times");
    return b->from_ns < b->to_ns ? KAP_OK : kap_fail(err, KAP_EINVAL, "the range ends before it begins");
}

/* --- Reading the rules --- */

/* The rules of one backtest. In the arrays, index 0 is the rule under test, and index 1 the rule that it is compared
 * with. */
struct rules {
    /* The rules as the backtest takes them. They point into the fields below. */
    struct kap_backtest_script scripts[2];
    /* The script of each rule that is read from a file. */
    struct kap_buf texts[2];
    /* The server's task for each rule, or NULL if the rule is not a task. */
    json_t *tasks[2];
    /* An object whose "vars" are the content of the file in -vars. */
    json_t *flag_vars;
    /* The effective vars of the rule under test. */
    json_t *vars;
    /* The databases and retention policies ("dbrps") that the rules read. */
    struct kap_dbrp *dbrps;
    size_t ndbrps;
};

static void free_rules(struct rules *r)
{
    kap_buf_done(&r->texts[0]);
    kap_buf_done(&r->texts[1]);
    json_decref(r->tasks[0]);
    json_decref(r->tasks[1]);
    json_decref(r->flag_vars);
    json_decref(r->vars);
    kap_free(r->dbrps);
}

/* Reads the rule at index `i` from a script file. */
static enum kap_status read_script(struct rules *r, size_t i, const char *path, struct kap_error *err)
{
    const char *slash = strrchr(path, '/');
    KAP_TRY(kap_program_read_file(path, &r->texts[i], err));
    KAP_TRY(kap_references_resolve_script(&r->texts[i], NULL, err));
    r->scripts[i] = (struct kap_backtest_script){ .name = kap_str(slash ? slash + 1 : path),
                                                  .text = kap_buf_str(&r->texts[i]) };
    return KAP_OK;
}

/* Fetches the rule at index `i` from the server's task `id`. */
static enum kap_status fetch_task(struct kap_client *c, struct rules *r, size_t i, const char *id,
                                  struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/tasks/");
    kap_client_escape(&path, id);
    kap_buf_adds(&path, "?script-format=raw&dot-view=labels");
    if (kap_client_call_json(c, "GET", path.p, NULL, &r->tasks[i], err) != KAP_OK)
        return kap_wrap(err, "task %s", id);
    r->scripts[i] = (struct kap_backtest_script){ .name = kap_json_get_str(r->tasks[i], "id"),
                                                  .text = kap_json_get_str(r->tasks[i], "script"),
                                                  .vars = json_object_get(r->tasks[i], "vars") };
    return KAP_OK;
}

/* Fetches the task that is named like the script file (cpu for cpu.tick) as the rule to compare with. It is no error if
 * there is none. */
static enum kap_status fetch_task_named_like_file(struct kap_client *c, struct rules *r, struct kap_error *err)
{
    const struct kap_str file = r->scripts[0].name;
    const char *dot = memrchr(file.p, '.', file.n);
    KAP_AUTO_FREE char *id = kap_strndup(file.p, dot ? (size_t)(dot - file.p) : file.n);
    const enum kap_status st = kap_id_valid(kap_str(id)) ? fetch_task(c, r, 1, id, err) : KAP_ENOTFOUND;
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* Parses DATABASE.POLICY, where each part may be in double quotes. `*ret` points into `text`. */
static enum kap_status read_dbrp(const char *text, struct kap_dbrp *ret, struct kap_error *err)
{
    const bool quoted = text[0] == '"';
    const char *end = quoted ? strstr(text, "\".") : strchr(text, '.');
    if (!end || !end[1 + quoted])
        return kap_fail(err, KAP_EINVAL, "-dbrp: \"%s\" is not of the form DATABASE.POLICY", text);
    struct kap_str rp = kap_str(end + 1 + quoted);
    if (rp.n > 1 && rp.p[0] == '"' && rp.p[rp.n - 1] == '"')
        rp = kap_strn(rp.p + 1, rp.n - 2);
    *ret = (struct kap_dbrp){ kap_strn(text + quoted, (size_t)(end - text) - quoted), rp };
    return KAP_OK;
}

/* Takes the databases from -dbrp, or else from the task under test, or else from the task that it is compared with. */
static enum kap_status find_dbrps(struct rules *r, struct kap_error *err)
{
    const json_t *of_task = json_object_get(r->tasks[0] ? r->tasks[0] : r->tasks[1], "dbrps");
    r->ndbrps = options.dbrps.n ? options.dbrps.n : json_array_size(of_task);
    r->dbrps = KAP_ARRAY(struct kap_dbrp, r->ndbrps + 1);
    for (size_t i = 0; i < options.dbrps.n; i++)
        KAP_TRY(read_dbrp(options.dbrps.v[i], &r->dbrps[i], err));
    for (size_t i = 0; options.dbrps.n == 0 && i < r->ndbrps; i++) {
        const json_t *one = json_array_get(of_task, i);
        r->dbrps[i] = (struct kap_dbrp){ kap_json_get_str(one, "db"), kap_json_get_str(one, "rp") };
    }
    return KAP_OK;
}

/* Gives the rule under test the vars of its own task, or else of the task that it is compared with, and overrides them
 * with those of -vars. A second rule that is a file gets only those of -vars. */
static enum kap_status find_vars(struct rules *r, struct kap_error *err)
{
    r->flag_vars = json_object();
    if (options.vars)
        KAP_TRY(kap_command_put_vars(r->flag_vars, options.vars, err));
    r->vars = json_object();
    json_object_update(r->vars, json_object_get(r->tasks[0] ? r->tasks[0] : r->tasks[1], "vars"));
    json_object_update(r->vars, json_object_get(r->flag_vars, "vars"));
    r->scripts[0].vars = r->vars;
    if (!r->tasks[1])
        r->scripts[1].vars = json_object_get(r->flag_vars, "vars");
    return KAP_OK;
}

/* Returns true if the argument is to be read as a task ID: it is a valid ID, no such file exists, and it does not end
 * with .tick. */
static bool is_task_id(const char *name)
{
    return access(name, F_OK) != 0 && kap_id_valid(kap_str(name)) && !kap_str_has_extension(kap_str(name), ".tick");
}

/* Reads the rule to compare with, which -compare names. Without that flag, a task with -vars is compared with itself
 * with its stored vars, and a file is compared with the task that it would replace, unless -data is given. */
static enum kap_status read_compared_rule(struct kap_client *c, const char *first, struct rules *r,
                                          struct kap_error *err)
{
    if (options.compare)
        return access(options.compare, R_OK) == 0 ? read_script(r, 1, options.compare, err)
                                                  : fetch_task(c, r, 1, options.compare, err);
    if (r->tasks[0])
        return options.vars ? fetch_task(c, r, 1, first, err) : KAP_OK;
    return options.data ? KAP_OK : fetch_task_named_like_file(c, r, err);
}

/* Reads the rule that the argument `first` names and the rule to compare with into `r`, and points `b` at them. */
static enum kap_status read_rules(struct kap_client *c, const char *first, struct rules *r, struct kap_backtest *b,
                                  struct kap_error *err)
{
    KAP_TRY(is_task_id(first) ? fetch_task(c, r, 0, first, err) : read_script(r, 0, first, err));
    KAP_TRY(read_compared_rule(c, first, r, err));
    for (size_t i = 0; i < KAP_COUNT(b->tasks); i++)
        b->tasks[i] = kap_json_get_str(r->tasks[i], "id");
    if (r->tasks[0] && options.vars)
        r->scripts[0].name = kap_str(options.vars);
    /* The files have the same name in different folders, so the report shows their whole paths. */
    if (options.compare && kap_str_eq(r->scripts[0].name, r->scripts[1].name)) {
        r->scripts[0].name = kap_str(first);
        r->scripts[1].name = kap_str(options.compare);
    }
    KAP_TRY(find_vars(r, err));
    KAP_TRY(find_dbrps(r, err));
    b->scripts = r->scripts;
    b->nscripts = options.compare || r->tasks[1] ? 2 : 1;
    b->dbrps = r->dbrps;
    b->ndbrps = r->ndbrps;
    return KAP_OK;
}

/* --- Running in this process --- */

/* Runs the backtest with the settings of -config, or else of the site that the argument `rule` is in. The caller owns
 * `*ret`. */
static enum kap_status run_locally(struct kap_backtest b, const char *rule, json_t **ret, struct kap_error *err)
{
    struct site_config site;
    KAP_TRY(options.config ? site_config_read(options.config, &site, err)
                           : site_config_find(is_task_id(rule) ? "." : rule, &site, err));
    struct kap_registry registry = *b.registry;
    registry.defaults = site.defaults;
    b.registry = &registry;
    b.single_messages = site.single_messages;
    return kap_backtest_run(&b, ret, err);
}

/* --- Running on the server --- */

/* The state of reading the server's streamed response. Each line is a JSON object with "progress", "result" or
 * "error". */
struct response_reader {
    /* The part of the current line that has arrived. */
    struct kap_buf line;
    json_t *result;
    char *error;
    /* Progress is printed, because standard error is a terminal. */
    bool shows_progress;
};

static void handle_line(struct response_reader *reader, json_t *line)
{
    const json_t *progress = json_object_get(line, "progress");
    json_t *result = json_object_get(line, "result");
    const char *error = json_string_value(json_object_get(line, "error"));
    if (progress && reader->shows_progress)
        dprintf(STDERR_FILENO, "\r%3.0f %%, %" PRId64 " points",
                100 * json_real_value(json_object_get(progress, "done")),
                (int64_t)kap_json_get_int(progress, "points"));
    if (result)
        reader->result = json_incref(result);
    if (error && !reader->error)
        reader->error = kap_strdup(error);
}

/* Splits a chunk of the response into lines and handles each complete one. Returns true to continue reading. */
static bool on_response_chunk(void *ctx, struct kap_str chunk)
{
    struct response_reader *reader = ctx;
    const char *end;
    while (chunk.n && (end = memchr(chunk.p, '\n', chunk.n)) != NULL) {
        kap_buf_addn(&reader->line, chunk.p, (size_t)(end - chunk.p));
        json_t *line = json_loadb(reader->line.p ? reader->line.p : "", reader->line.n, 0, NULL);
        handle_line(reader, line);
        json_decref(line);
        kap_buf_reset(&reader->line);
        chunk = kap_strn(end + 1, chunk.n - (size_t)(end + 1 - chunk.p));
    }
    kap_buf_add(&reader->line, chunk);
    return true;
}

static json_t *script_to_json(const struct kap_backtest_script *s)
{
    json_t *script = json_pack("{s:s%,s:s%}", "name", s->name.p, s->name.n, "script", s->text.p, s->text.n);
    if (json_object_size(s->vars))
        json_object_set_new(script, "vars", json_deep_copy(s->vars));
    return script;
}

/* Returns the new body of POST /backtests, or NULL if the script is not valid UTF-8. */
static json_t *make_request(const struct kap_backtest *b, const struct rules *r)
{
    json_t *body = script_to_json(&b->scripts[0]), *dbrps = json_array();
    if (!body)
        return NULL;
    if (r->tasks[0]) {
        json_object_set(body, "task", json_object_get(r->tasks[0], "id"));
        json_object_del(body, "script");
        /* Without vars, the server also compares the result with the alerts that the task has really raised. */
        if (!options.vars)
            json_object_del(body, "vars");
    }
    if (options.refresh)
        json_object_set_new(body, "refresh", json_true());
    if (r->tasks[1])
        json_object_set(body, "compare", json_object_get(r->tasks[1], "id"));
    else if (b->nscripts > 1)
        json_object_set_new(body, "compare", script_to_json(&b->scripts[1]));
    for (size_t i = 0; i < b->ndbrps; i++)
        json_array_append_new(dbrps, json_pack("{s:s%,s:s%}", "db", b->dbrps[i].db.p, b->dbrps[i].db.n, "rp",
                                               b->dbrps[i].rp.p, b->dbrps[i].rp.n));
    json_object_set_new(body, "dbrps", dbrps);
    json_object_set_new(body, "values", json_string(options.values ? options.values : ""));
    json_object_set_new(body, "influxdb", json_string(options.influxdb ? options.influxdb : ""));
    if (options.long_duration)
        json_object_set_new(body, "long", json_string(options.long_duration));
    kap_json_set_time(body, "from", b->from_ns);
    kap_json_set_time(body, "to", b->to_ns);
    return body;
}

/* Lets the server run the backtest, and waits for the result. The caller owns `*ret`. */
static enum kap_status run_on_server(struct kap_client *c, const struct kap_backtest *b, const struct rules *r,
                                     json_t **ret, struct kap_error *err)
{
    struct response_reader reader = { .shows_progress = isatty(STDERR_FILENO) };
    json_t *body = make_request(b, r);
    KAP_AUTO_FREE char *text = body ? json_dumps(body, 0) : NULL;
    json_decref(body);
    if (!text)
        return kap_fail(err, KAP_EINVAL, "the script is no text in UTF-8");
    enum kap_status st = kap_client_follow_post(c, "/backtests", kap_str(text), on_response_chunk, &reader, err);
    if (reader.shows_progress)
        dprintf(STDERR_FILENO, "\r                              \r");
    *ret = reader.result;
    if (st == KAP_OK && reader.error)
        st = kap_fail(err, KAP_EINVAL, "%s", reader.error);
    else if (st == KAP_OK && !reader.result)
        st = kap_fail(err, KAP_EIO, "the server ended the response before the result");
    kap_buf_done(&reader.line);
    kap_free(reader.error);
    return st;
}

/* --- Showing the result --- */

/* Returns the key of the count that -at-most limits. That is "events" if no handler is known, as for a topic with
 * -data, because each event may then become a notification. */
static const char *choose_count_key(const json_t *rule)
{
    return json_object_size(json_object_get(rule, "handlers")) ? "notifications" : "events";
}

/* Returns the exit code for the count `n`, and prints a message if it exceeds `at_most`. */
static int check_count(int64_t n, const char *counted, int64_t at_most)
{
    if (n <= at_most)
        return 0;
    fprintf(stderr, "%" PRId64 " %s are more than %" PRId64 "\n", n, counted, at_most);
    return EXIT_TOO_MANY_NOTIFICATIONS;
}

/* Prints the result, releases it, and returns the exit code. The limit `at_most` applies to the count of the rule under
 * test, even if that is lower than the count of the rule that it is compared with. */
static int show_result(json_t *result, int64_t at_most)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const json_t *rule = json_array_get(json_object_get(result, "rules"), 0);
    const char *counted = choose_count_key(rule);
    const int64_t n = json_integer_value(json_object_get(rule, counted));
    if (kap_command_json) {
        if (kap_command_print_json(result) != 0)
            return EXIT_INVALID;
    } else {
        kap_format_backtest(result, options.show, &out);
        kap_buf_adds(&out, "Nothing was sent or written.\n");
        json_decref(result);
        if (kap_command_print(&out) != 0)
            return EXIT_INVALID;
    }
    return check_count(n, counted, at_most);
}

/* --- Prometheus rule files --- */

/* Backtests one alerting rule on the server. If the server already has the rule's task, but with a different script,
 * the two are compared. Returns the result, which the caller owns, or NULL after printing an error. */
static json_t *run_alerting_rule(struct kap_client *c, struct kap_backtest b, const char *path,
                                 const struct kap_rule_task *task)
{
    KAP_AUTO_FREE char *location = kap_asprintf("%s:%zu", path, task->line);
    struct rules r = { .scripts = { { .name = kap_str(task->id), .text = task->script } } };
    struct kap_error err;
    json_t *result = NULL;
    enum kap_status st = fetch_task(c, &r, 1, task->id, &err);
    if (st == KAP_OK && kap_str_eq(r.scripts[1].text, task->script))
        r.tasks[0] = KAP_STEAL(r.tasks[1]);
    else if (st == KAP_OK)
        r.scripts[0].name = kap_str(location);
    b.scripts = r.scripts;
    b.nscripts = r.tasks[1] ? 2 : 1;
    if (st == KAP_OK || st == KAP_ENOTFOUND)
        st = run_on_server(c, &b, &r, &result, &err);
    free_rules(&r);
    if (st == KAP_OK)
        return result;
    fprintf(stderr, "Error: %s: %s\n", location, err.msg);
    json_decref(result);
    return NULL;
}

/* Prints the results of a rule file and returns the exit code. `results` maps task IDs to results, and -at-most limits
 * their sum. */
static int show_results(json_t *results, int64_t at_most)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const json_t *result;
    const char *id;
    int64_t n = 0;
    json_object_foreach(results, id, result)
    {
        const json_t *rule = json_array_get(json_object_get(result, "rules"), 0);
        n += kap_json_get_int(rule, choose_count_key(rule));
        if (options.alert || options.show) {
            kap_format_backtest(result, options.show, &out);
            kap_buf_addc(&out, '\n');
        }
    }
    if (out.n == 0)
        kap_format_backtests(results, &out);
    kap_buf_adds(&out, "Nothing was sent or written.\n");
    const int code = kap_command_json ? kap_command_print_json(json_incref(results)) : kap_command_print(&out);
    return code ? EXIT_INVALID : check_count(n, "notifications", at_most);
}

/* Backtests all alerting rules of the file, or those that -alert selects. Returns the exit code. */
static int run_rule_file(struct kap_client *c, const struct kap_backtest *b, const char *path, int64_t at_most)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_rule_file file;
    struct kap_error err;
    if (kap_program_read_file(path, &text, &err) != KAP_OK ||
        kap_rule_file_read(path, kap_buf_str(&text), &file, &err) != KAP_OK) {
        fprintf(stderr, "Error: %s\n", err.msg);
        return EXIT_INVALID;
    }
    for (size_t i = 0; i < file.nwarnings; i++)
        fprintf(stderr, "%s:%zu: warning: %s\n", path, file.warnings[i].line, file.warnings[i].text);
    json_t *results = json_object();
    size_t tried = 0;
    for (size_t i = 0; i < file.ntasks; i++) {
        const struct kap_rule_task *task = &file.tasks[i];
        if (options.alert && strcmp(options.alert, task->alert) != 0 && strcmp(options.alert, task->id) != 0)
            continue;
        tried++;
        json_object_set_new(results, task->id, run_alerting_rule(c, *b, path, task));
    }
    if (tried == 0)
        fprintf(stderr, "Error: %s has no %salerting rule\n", path, options.alert ? "such " : "");
    const size_t done = json_object_size(results);
    const int code = done ? show_results(results, at_most) : EXIT_INVALID;
    json_decref(results);
    kap_rule_file_done(&file);
    return done == tried ? code : EXIT_INVALID;
}

/* Parses -at-most and -long, and checks -show. Returns a message for a usage error, or NULL if they are valid. */
static const char *check_flags(int64_t *at_most, int64_t *long_ns)
{
    *at_most = INT64_MAX;
    *long_ns = 5 * 60 * KAP_S;
    if (options.at_most && (!kap_str_to_i64(kap_str(options.at_most), at_most) || *at_most < 0))
        return "-at-most must be a number.";
    if (options.long_duration && kap_duration_parse_influx(kap_str(options.long_duration), long_ns, NULL) != KAP_OK)
        return "-long must be a duration, as 5m.";
    if (options.show && strcmp(options.show, "lost") != 0 && strcmp(options.show, "new") != 0 &&
        strcmp(options.show, "all") != 0)
        return "-show must be lost, new or all.";
    if (options.config && !options.data)
        return "-config needs -data. Without it, the server runs the backtest with its own configuration.";
    return NULL;
}

static int run_backtest(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_backtest b = { .registry = &kap_client_registry };
    struct rules rules = { 0 };
    struct kap_error err;
    json_t *result = NULL;
    int64_t at_most;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return print_usage_error(err.msg);
    if (n != 1)
        return print_usage_error("Must provide one script or task.");
    const char *complaint = check_flags(&at_most, &b.long_ns);
    if (complaint)
        return print_usage_error(complaint);
    const bool is_rule_file = kap_rule_file_has_extension(args[0]) && !is_task_id(args[0]);
    if (is_rule_file &&
        (options.data || options.compare || options.vars || options.values || options.influxdb || options.dbrps.n))
        return print_usage_error("-data, -compare, -vars, -values, -influxdb and -dbrp are not for rule files.");
    if (!is_rule_file && options.alert)
        return print_usage_error("-alert needs a rule file.");
    b.data = options.data;
    b.values = kap_str(options.values ? options.values : "");
    enum kap_status st = read_range(&b, &err);
    if (st == KAP_OK && is_rule_file)
        return run_rule_file(c, &b, args[0], at_most);
    if (st == KAP_OK)
        st = read_rules(c, args[0], &rules, &b, &err);
    if (st == KAP_OK)
        st = b.data ? run_locally(b, args[0], &result, &err) : run_on_server(c, &b, &rules, &result, &err);
    const int code = st == KAP_OK ? show_result(result, at_most) : print_error(&err, rules.scripts);
    free_rules(&rules);
    return code;
}

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "data", &options.data,
      "A recording (*.srpl, *.brpl) or, for a stream rule, a file of line protocol, plain or in gzip." },
    { KAP_FLAG_STRING, "config", &options.config,
      "With -data, a kapacitor.conf whose [task] and [alert] apply. Default: the nearest one." },
    { KAP_FLAG_STRING, "from", &options.from,
      "Only data from this time on: 2026-12-20, \"2026-12-20 14:30\" (UTC) or RFC 3339." },
    { KAP_FLAG_STRING, "to", &options.to, "Only data before this time." },
    { KAP_FLAG_STRING, "last", &options.last, "Only data of this time before now, or before -to: 7d." },
    { KAP_FLAG_STRING, "compare", &options.compare, "A file or a task whose rule runs on the same data." },
    { KAP_FLAG_STRING, "alert", &options.alert,
      "Of a rule file of Prometheus, only the rules with this name, in detail." },
    { KAP_FLAG_STRING, "vars", &options.vars, "File with values for the variables of the rule, JSON or YAML." },
    { KAP_FLAG_STRING, "values", &options.values,
      "Other values of a var, in the same run: warn=78,80,82; none. Default: some values around the first threshold." },
    { KAP_FLAG_LIST, "dbrp", &options.dbrps,
      "The data of the rule, if its script does not name them: DATABASE.POLICY." },
    { KAP_FLAG_STRING, "influxdb", &options.influxdb,
      "The name of the InfluxDB that has the data. Default: the default InfluxDB." },
    { KAP_FLAG_BOOL, "refresh", &options.refresh, "Read the data from InfluxDB again, not from the cache." },
    { KAP_FLAG_STRING, "long", &options.long_duration,
      "The duration from which an alert counts as long. Default: 5m." },
    { KAP_FLAG_STRING, "show", &options.show, "List single alerts: lost, new or all." },
    { KAP_FLAG_STRING, "at-most", &options.at_most,
      "The exit code is 2 when there would be more notifications; without handlers, more events." },
    KAP_JSON_FLAG,
    { 0 },
};

const struct kap_command kap_backtest_commands[] = {
    { "backtest", flags, run_backtest },
    { 0 },
};
