#include "tasks/offline/test/internal.h"

#include "base/files.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

struct trying {
    const char *path;
    const struct kap_task_test_options *opt;
    struct kap_buf *out;
    struct kap_task_test_result *result;
    struct kap_task_test_edit *edits;
    size_t nedits;
    struct kap_arena *arena;
};

static void headline(const struct trying *t, const char *word, const char *paint, const struct kap_task_test_case *c)
{
    kap_buf_addf(t->out, "%s%s%s %s: %.*s\n", t->opt->color ? paint : "", word, t->opt->color ? "\x1b[0m" : "", t->path,
                 KAP_STR_ARG(c->name));
}

static void name_output(const struct kap_task_test_output *o, struct kap_buf *out)
{
    kap_buf_addf(out, "    %s%s%.*s:\n", kap_task_test_kind_name(o->kind), o->key.n ? ": " : "", KAP_STR_ARG(o->key));
}

/* The i-th output belongs to the i-th expectation; the rest was not asked for. */
static bool wrong(const struct kap_task_test_case *c, const struct kap_task_test_outputs *o, size_t i)
{
    const struct kap_str got = kap_buf_str(&o->v[i].text);
    if (i < c->nexpect)
        return !kap_task_test_same(c->expect[i].text, got);
    return o->v[i].kind == KAP_TASK_TEST_ERRORS && got.n > 0; /* an error is never expected unless it is said */
}

static void show_wrong(const struct trying *t, const struct kap_task_test_case *c,
                       const struct kap_task_test_outputs *o)
{
    for (size_t i = 0; i < o->n; i++) {
        if (!wrong(c, o, i))
            continue;
        name_output(&o->v[i], t->out);
        kap_task_test_diff(i < c->nexpect ? c->expect[i].text : KAP_STR(""), kap_buf_str(&o->v[i].text), t->opt->color,
                           t->out);
    }
}

static void show_all(const struct trying *t, const struct kap_task_test_outputs *o)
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
            kap_task_test_block(kap_buf_str(&o->v[i].text), keyed ? 8 : 6, t->out);
            kap_buf_addc(t->out, '\n');
        }
    }
}

static void note_edits(struct trying *t, size_t number, const struct kap_task_test_case *c,
                       const struct kap_task_test_outputs *o)
{
    for (size_t i = 0; i < c->nexpect; i++) {
        if (!wrong(c, o, i))
            continue;
        t->edits = kap_realloc(t->edits, (t->nedits + 1) * sizeof *t->edits);
        t->edits[t->nedits++] = (struct kap_task_test_edit){ number, c->expect[i].kind, c->expect[i].key,
                                                             kap_arena_str(t->arena, kap_buf_str(&o->v[i].text)) };
    }
}

static const char *first_difference(const struct kap_task_test_outputs *a, const struct kap_task_test_outputs *b)
{
    for (size_t i = 0; i < a->n && i < b->n; i++)
        if (!kap_str_eq(kap_buf_str(&a->v[i].text), kap_buf_str(&b->v[i].text)))
            return kap_task_test_kind_name(a->v[i].kind);
    return a->n == b->n ? NULL : "outputs";
}

static void judge(struct trying *t, size_t number, const struct kap_task_test_case *c,
                  const struct kap_task_test_outputs *first, const struct kap_task_test_outputs *second)
{
    const char *differs = first_difference(first, second);
    bool right = differs == NULL;
    if (t->opt->update && right)
        note_edits(t, number, c, first);
    for (size_t i = 0; i < first->n; i++)
        right = right && (!wrong(c, first, i) || (t->opt->update && i < c->nexpect));
    t->result->passed += right;
    t->result->failed += !right;
    if (!right)
        headline(t, "FAIL", "\x1b[31m", c);
    else if (t->opt->verbose || t->opt->show)
        headline(t, "ok  ", "\x1b[32m", c);
    if (differs)
        kap_buf_addf(t->out, "    two runs differ in %s: the task is not deterministic\n", differs);
    else if (!right)
        show_wrong(t, c, first);
    if (t->opt->show)
        show_all(t, first);
}

static void try_case(struct trying *t, size_t number, const struct kap_task_test_case *c, struct kap_graph *graph)
{
    struct kap_task_test_outputs first, second = { 0 };
    struct kap_error err;
    enum kap_status st = kap_task_test_run(c, graph, &first, &err);
    if (st == KAP_OK)
        st = kap_task_test_run(c, graph, &second, &err);
    if (st == KAP_OK) {
        judge(t, number, c, &first, &second);
    } else {
        t->result->failed++;
        headline(t, "FAIL", "\x1b[31m", c);
        kap_buf_addf(t->out, "    %s\n", err.msg);
    }
    kap_task_test_outputs_done(&first);
    kap_task_test_outputs_done(&second);
}

/* Beside the file, then in its place, with the rights that it had. */
static enum kap_status write_file(const char *given, const struct kap_buf *text, struct kap_error *err)
{
    struct stat old;
    KAP_AUTO_FREE char *path = kap_place_of(given);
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

static enum kap_status update(struct trying *t, const struct kap_task_test_spec *spec, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (t->nedits == 0)
        return KAP_OK;
    if (kap_task_test_update(kap_buf_str(&spec->text), t->edits, t->nedits, &text, err) != KAP_OK)
        return kap_wrap(err, "%s", t->path);
    KAP_AUTO_BUF struct kap_buf before = { 0 };
    KAP_TRY(kap_data_read_file(t->path, KAP_TASK_TEST_FILE_BYTES, &before, err));
    kap_text_save_like(&text, kap_buf_str(&before));
    KAP_TRY(write_file(t->path, &text, err));
    t->result->updated += t->nedits;
    return KAP_OK;
}

enum kap_status kap_task_test_file(const char *path, const struct kap_task_test_options *options, struct kap_buf *out,
                                   struct kap_task_test_result *ret, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct trying t = { .path = path, .opt = options, .out = out, .result = ret, .arena = arena };
    struct kap_task_test_spec spec;
    const enum kap_log_level level = kap_log_get_level();
    kap_log_set_level(KAP_LOG_OFF); /* what nodes log is listened to instead */
    enum kap_status st = kap_task_test_spec_read(path, options->registry, &spec, out, err);
    if (st == KAP_OK) {
        for (size_t i = 0; i < spec.ncases; i++)
            if (!options->run || kap_glob(kap_str(options->run), spec.cases[i].name) == 1)
                try_case(&t, i, &spec.cases[i], spec.graph);
        if (options->update)
            st = update(&t, &spec, err);
        kap_task_test_spec_done(&spec);
    }
    kap_log_set_level(level);
    kap_free(t.edits);
    return st;
}
