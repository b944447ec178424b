/* The top level of `kapacitor test` (task_test.h). Runs each case of a test file twice, compares its outputs with each
 * other and with the expectations, and writes the report. With the option `update`, it rewrites wrong expectations in
 * the file. internal.h defines the terms. */
#include "tasks/offline/test/internal.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The state of testing one file. */
struct file_test {
    const char *path;
    const struct kap_task_test_options *opt;
    /* Receives the report. */
    struct kap_buf *out;
    struct kap_task_test_result *result;
    /* The expectations to rewrite, with their new texts in `arena`. */
    struct kap_task_test_edit *edits;
    size_t nedits;
    struct kap_arena *arena;
};

/* Prints the line "VERDICT FILE: CASE". `color_code` is the terminal's escape sequence for the verdict. */
static void print_verdict(const struct file_test *t, const char *verdict, const char *color_code,
                          const struct kap_task_test_case *c)
{
    kap_buf_addf(t->out, "%s%s%s %s: %.*s\n", t->opt->color ? color_code : "", verdict, t->opt->color ? "\x1b[0m" : "",
                 t->path, KAP_STR_ARG(c->name));
}

static void print_output_name(const struct kap_task_test_output *o, struct kap_buf *out)
{
    kap_buf_addf(out, "    %s%s%.*s:\n", kap_task_test_kind_name(o->kind), o->key.n ? ": " : "", KAP_STR_ARG(o->key));
}

/* Returns true if the i-th output makes the case fail. The first outputs correspond to the expectations in order; the
 * others have none. */
static bool is_output_wrong(const struct kap_task_test_case *c, const struct kap_task_test_outputs *o, size_t i)
{
    const struct kap_str got = kap_buf_str(&o->v[i].text);
    if (i < c->nexpect)
        return !kap_task_test_is_same(c->expect[i].text, got);
    /* Of the outputs without an expectation, only errors make a case fail. */
    return o->v[i].kind == KAP_TASK_TEST_ERRORS && got.n > 0;
}

/* Prints a diff for each wrong output. */
static void print_diffs(const struct file_test *t, const struct kap_task_test_case *c,
                        const struct kap_task_test_outputs *o)
{
    for (size_t i = 0; i < o->n; i++) {
        if (!is_output_wrong(c, o, i))
            continue;
        print_output_name(&o->v[i], t->out);
        kap_task_test_diff(i < c->nexpect ? c->expect[i].text : KAP_STR(""), kap_buf_str(&o->v[i].text), t->opt->color,
                           t->out);
    }
}

/* Prints all outputs as YAML that can be pasted into the case as its `expect`. */
static void print_outputs(const struct file_test *t, const struct kap_task_test_outputs *o)
{
    enum kap_task_test_kind last = KAP_TASK_TEST_KINDS;
    kap_buf_adds(t->out, "    expect:\n");
    for (int kind = 0; kind < KAP_TASK_TEST_KINDS; kind++) {
        for (size_t i = 0; i < o->n; i++) {
            if ((int)o->v[i].kind != kind)
                continue;
            const bool keyed = kap_task_test_kind_has_keys(kind);
            if (keyed && last != o->v[i].kind)
                kap_buf_addf(t->out, "      %s:\n", kap_task_test_kind_name(kind));
            last = o->v[i].kind;
            if (keyed)
                kap_buf_addf(t->out, "        %.*s: ", KAP_STR_ARG(o->v[i].key));
            else
                kap_buf_addf(t->out, "      %s: ", kap_task_test_kind_name(kind));
            kap_task_test_write_block(kap_buf_str(&o->v[i].text), keyed ? 8 : 6, t->out);
            kap_buf_addc(t->out, '\n');
        }
    }
}

/* Adds an edit for each expectation of a case that differs from its output. */
static void add_edits(struct file_test *t, size_t case_index, const struct kap_task_test_case *c,
                      const struct kap_task_test_outputs *o)
{
    for (size_t i = 0; i < c->nexpect; i++) {
        if (!is_output_wrong(c, o, i))
            continue;
        t->edits = kap_realloc(t->edits, (t->nedits + 1) * sizeof *t->edits);
        t->edits[t->nedits++] = (struct kap_task_test_edit){ case_index, c->expect[i].kind, c->expect[i].key,
                                                             kap_arena_str(t->arena, kap_buf_str(&o->v[i].text)) };
    }
}

/* Returns the name of the first kind of output in which two runs differ, or NULL if they agree. */
static const char *first_difference(const struct kap_task_test_outputs *a, const struct kap_task_test_outputs *b)
{
    for (size_t i = 0; i < a->n && i < b->n; i++)
        if (!kap_str_eq(kap_buf_str(&a->v[i].text), kap_buf_str(&b->v[i].text)))
            return kap_task_test_kind_name(a->v[i].kind);
    return a->n == b->n ? NULL : "outputs";
}

/* Decides from its two runs whether a case has passed, counts it, and reports it. With the option `update`, a wrong
 * expectation is queued for rewriting and is not a failure. */
static void evaluate_case(struct file_test *t, size_t case_index, const struct kap_task_test_case *c,
                          const struct kap_task_test_outputs *first, const struct kap_task_test_outputs *second)
{
    const char *differs = first_difference(first, second);
    bool has_passed = differs == NULL;
    if (t->opt->update && has_passed)
        add_edits(t, case_index, c, first);
    for (size_t i = 0; i < first->n; i++)
        has_passed = has_passed && (!is_output_wrong(c, first, i) || (t->opt->update && i < c->nexpect));
    t->result->passed += has_passed;
    t->result->failed += !has_passed;
    if (!has_passed)
        print_verdict(t, "FAIL", "\x1b[31m", c);
    else if (t->opt->verbose || t->opt->show)
        print_verdict(t, "ok  ", "\x1b[32m", c);
    if (differs)
        kap_buf_addf(t->out, "    two runs differ in %s: the task is not deterministic\n", differs);
    else if (!has_passed)
        print_diffs(t, c, first);
    if (t->opt->show)
        print_outputs(t, first);
}

/* Runs a case twice, to detect a task that is not deterministic, and reports the result. */
static void run_case(struct file_test *t, size_t case_index, const struct kap_task_test_case *c,
                     struct kap_graph *graph)
{
    struct kap_task_test_outputs first, second = { 0 };
    struct kap_error err;
    enum kap_status st = kap_task_test_run(c, graph, &first, &err);
    if (st == KAP_OK)
        st = kap_task_test_run(c, graph, &second, &err);
    if (st == KAP_OK) {
        evaluate_case(t, case_index, c, &first, &second);
    } else {
        t->result->failed++;
        print_verdict(t, "FAIL", "\x1b[31m", c);
        kap_buf_addf(t->out, "    %s\n", err.msg);
    }
    kap_task_test_outputs_done(&first);
    kap_task_test_outputs_done(&second);
}

/* Replaces a file atomically: writes a temporary file with the same permissions next to it, and renames that. */
static enum kap_status replace_file(const char *given, const struct kap_buf *text, struct kap_error *err)
{
    struct stat old;
    KAP_AUTO_FREE char *path = kap_resolve_file_to_replace(given);
    if (!path)
        return kap_fail(err, KAP_EINVAL, "%s is no file that could be replaced", given);
    KAP_AUTO_FREE char *temporary = kap_asprintf("%s.new", path);
    FILE *f = fopen(temporary, "we");
    const bool ok = f && stat(path, &old) == 0 && fchmod(fileno(f), old.st_mode) == 0 &&
                    fwrite(text->p, 1, text->n, f) == text->n && fflush(f) == 0;
    const bool closed = f && fclose(f) == 0;
    if (ok && closed && rename(temporary, path) == 0)
        return KAP_OK;
    const int why = errno;
    if (f)
        (void)unlink(temporary);
    return kap_fail(err, KAP_EIO, "write %s: %s", path, strerror(why));
}

/* Applies the collected edits to the test file, and saves it in the encoding and with the line endings that it had. */
static enum kap_status update_file(struct file_test *t, const struct kap_task_test_spec *spec, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (t->nedits == 0)
        return KAP_OK;
    if (kap_task_test_update(kap_buf_str(&spec->text), t->edits, t->nedits, &text, err) != KAP_OK)
        return kap_wrap(err, "%s", t->path);
    KAP_AUTO_BUF struct kap_buf before = { 0 };
    KAP_TRY(kap_data_read_file(t->path, KAP_TASK_TEST_FILE_BYTES, &before, err));
    kap_text_save_like(&text, kap_buf_str(&before));
    KAP_TRY(replace_file(t->path, &text, err));
    t->result->updated += t->nedits;
    return KAP_OK;
}

enum kap_status kap_task_test_run_file(const char *path, const struct kap_task_test_options *options,
                                       struct kap_buf *out, struct kap_task_test_result *ret, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct file_test t = { .path = path, .opt = options, .out = out, .result = ret, .arena = arena };
    struct kap_task_test_spec spec;
    const enum kap_log_level level = kap_log_get_level();
    /* The errors of nodes are not printed; run.c captures them as a subscriber of the log. */
    kap_log_set_level(KAP_LOG_OFF);
    enum kap_status st = kap_task_test_spec_read(path, options->registry, &spec, out, err);
    if (st == KAP_OK) {
        for (size_t i = 0; i < spec.ncases; i++)
            if (!options->run || kap_glob(kap_str(options->run), spec.cases[i].name) == 1)
                run_case(&t, i, &spec.cases[i], spec.graph);
        if (options->update)
            st = update_file(&t, &spec, err);
        kap_task_test_spec_done(&spec);
    }
    kap_log_set_level(level);
    kap_free(t.edits);
    return st;
}
