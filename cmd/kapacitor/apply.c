/* apply, export: a directory of definitions and a server, brought to say the same. */
#include "apply.h"
#include "oncall/read.h"
#include "oncall/schedule.h"
#include "base/files.h"
#include "base/mem.h"
#include "commands.h"
#include "definitions.h"

#include <errno.h>
#include <dirent.h>
#include <stdio.h>
#include <sys/stat.h>

static struct {
    bool plan, prune, secrets, force;
    const char *note;
} given;

/* ---- telling ---- */

void apply_report(struct apply_run *r, enum apply_change change, const char *kind, const char *id,
                  const char *difference)
{
    static const char signs[] = { '+', '~', '-', '?' };
    static const char *const names[] = { "added", "changed", "removed", "left" };
    r->n[change]++;
    json_array_append_new(r->changes, json_pack("{s:s, s:s, s:s, s:s}", "change", names[change], "kind", kind, "id", id,
                                                "difference", difference));
    kap_buf_addf(&r->out, "%c %s %s%s\n%s", signs[change], kind, id,
                 change == APPLY_LEFT ? ": is not in the directory and stays" : "", difference);
}

void apply_failed(struct apply_run *r, const char *kind, const char *id, const char *path, const char *message)
{
    r->failed++;
    json_array_append_new(r->errors, json_pack("{s:s, s:s, s:s, s:s}", "kind", kind, "id", id, "path", path ? path : "",
                                               "error", message));
    if (path)
        fprintf(stderr, "! %s: %s\n", path, message);
    else
        fprintf(stderr, "! %s %s: %s\n", kind, id, message);
}

static void report(struct apply_run *r, enum apply_change change, const struct definition *d, const char *difference)
{
    apply_report(r, change, definition_names[d->kind].one, d->id, difference);
}

static void report_failure(struct apply_run *r, const struct definition *d, const char *message)
{
    apply_failed(r, definition_names[d->kind].one, d->id, d->path, message);
}

/* A broken script is shown where it is broken. */
static void report_broken(struct apply_run *r, const struct definition *d, const char *message)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    report_failure(r, d, message);
    if (d->path && kap_str_has_extension(kap_str(d->path), ".tick") && kap_program_read(d->path, &text, &err) == KAP_OK)
        kap_command_show_mistake(kap_buf_str(&text), message, d->kind == DEFINITION_TEMPLATE);
}

/* ---- changing ---- */

/* "/tasks/ID" of one, and "/tasks" of all. */
static void paths(const struct definition *d, struct kap_buf *one, struct kap_buf *all)
{
    const char *id = d->id;
    kap_buf_adds(all, definition_names[d->kind].list);
    if (d->kind == DEFINITION_HANDLER) {
        const char *slash = strrchr(d->id, '/');
        KAP_AUTO_FREE char *topic = kap_strndup(d->id, (size_t)(slash - d->id));
        kap_buf_addc(all, '/');
        kap_client_escape(all, topic);
        kap_buf_adds(all, "/handlers");
        id = slash + 1;
    }
    kap_buf_addf(one, "%s/", all->p);
    kap_client_escape(one, id);
}

static json_t *body_of(const struct definition *d)
{
    json_t *body = json_deep_copy(d->body);
    if (d->kind == DEFINITION_HANDLER)
        json_object_del(body, "topic"); /* the path contains it */
    else
        json_object_set_new(body, "id", json_string(d->id));
    if (d->kind == DEFINITION_TASK && !json_object_get(body, "status"))
        json_object_set_new(body, "status", json_string("enabled"));
    return body;
}

static enum kap_status put(struct kap_client *c, const struct definition *d, const struct definition *had,
                           struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf one = { 0 };
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    json_t *body = body_of(d);
    enum kap_status st;
    paths(d, &one, &all);
    /* it takes up its new definition, what did not change in it keeps its state */
    if (had && d->kind == DEFINITION_TASK)
        json_object_set_new(body, "reload", json_true());
    if (given.note && d->kind != DEFINITION_HANDLER)
        json_object_set_new(body, "note", json_string(given.note));
    if (!had)
        st = kap_client_json(c, "POST", all.p, body, NULL, err);
    else
        st = kap_client_json(c, d->kind == DEFINITION_HANDLER ? "PUT" : "PATCH", one.p, body, NULL, err);
    json_decref(body);
    return st;
}

static enum kap_status drop(struct kap_client *c, const struct definition *d, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf one = { 0 };
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    paths(d, &one, &all);
    return kap_client_call(c, "DELETE", one.p, NULL, NULL, err);
}

/* ---- apply ---- */

static void apply_one(struct kap_client *c, const struct definition *d, const struct definition *had,
                      struct apply_run *r)
{
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    if (d->error)
        report_broken(r, d, d->error);
    else if (had && definition_is_same(d, had, "      ", &why))
        r->unchanged++;
    else if (!given.plan && put(c, d, had, &err) != KAP_OK)
        report_broken(r, d, err.msg);
    else
        report(r, had ? APPLY_CHANGED : APPLY_ADDED, d, why.n ? why.p : "");
}

/* Reports or removes a definition of the server, if the directory lacks it. `problems`: lines on what its removal breaks. */
static void apply_missing(struct kap_client *c, const struct definitions *wanted, const struct definition *d,
                          bool prune, const char *problems, struct apply_run *r)
{
    struct kap_error err;
    if (definitions_find(wanted, d->kind, d->id))
        return;
    if (!prune)
        report(r, APPLY_LEFT, d, "");
    else if (!given.plan && drop(c, d, &err) != KAP_OK)
        report_failure(r, d, err.msg);
    else
        report(r, APPLY_REMOVED, d, problems);
}

static bool is_among(struct kap_people people, const char *person)
{
    for (size_t i = 0; i < people.n; i++)
        if (kap_str_is(people.v[i], person))
            return true;
    return false;
}

/* Do its rotations or steps name the person? A schedule without a body is read from its file. */
static bool names_person(const struct definition *schedule, const char *person)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_schedule *s = NULL;
    struct kap_error ignored; /* A broken file has been reported. */
    json_t *body = json_copy(schedule->body);
    if (!body && kap_program_read(schedule->path, &text, &ignored) == KAP_OK)
        (void)kap_on_call_read_file(kap_buf_str(&text), kap_str(schedule->id), &body, &ignored);
    json_object_set_new(body, "id", json_string(schedule->id));
    bool names = false;
    if (body && kap_schedule_read(body, &s, &ignored) == KAP_OK) {
        for (size_t i = 0; i < s->nrotations; i++)
            names |= is_among(s->rotations[i].people, person);
        for (size_t i = 0; i < s->nsteps; i++)
            names |= is_among(s->steps[i].people, person);
        kap_schedule_free(s);
    }
    json_decref(body);
    return names;
}

/* The API deletes a person whom schedules name, and nobody is notified in that person's turn. */
static void warn_of_schedules(struct kap_client *c, const struct definitions *wanted, const char *person,
                              struct kap_buf *out)
{
    struct definitions had = { 0 };
    struct kap_error err;
    /* A plan has not changed the server's schedules into those of the directory. */
    const struct definitions *staying = given.plan && wanted->has_folder[DEFINITION_SCHEDULE] ? wanted : &had;
    if (staying == &had && definitions_add_on_call(c, DEFINITION_SCHEDULE, true, &had, &err) != KAP_OK) {
        kap_buf_addf(out, "      problem: schedules may still name this person: %s\n", err.msg);
        definitions_done(&had);
    }
    for (size_t i = 0; i < staying->n; i++)
        if (staying->v[i].kind == DEFINITION_SCHEDULE && names_person(&staying->v[i], person))
            kap_buf_addf(out, "      problem: schedule %s still names this person\n", staying->v[i].id);
    definitions_done(&had);
}

/* A directory without the folder says nothing about the kind, because many teams keep only their tasks in files. */
static void apply_missing_on_call(struct kap_client *c, const struct definitions *wanted, enum definition_kind kind,
                                  bool prune, struct apply_run *r)
{
    struct definitions had = { 0 };
    struct kap_error err;
    if (wanted->has_folder[kind] && definitions_add_on_call(c, kind, false, &had, &err) != KAP_OK)
        apply_failed(r, definition_names[kind].one, "*", NULL, err.msg);
    for (size_t i = 0; i < had.n; i++) {
        KAP_AUTO_BUF struct kap_buf problems = { 0 };
        if (prune && kind == DEFINITION_PERSON && !definitions_find(wanted, kind, had.v[i].id))
            warn_of_schedules(c, wanted, had.v[i].id, &problems);
        apply_missing(c, wanted, &had.v[i], prune, problems.n ? problems.p : "", r);
    }
    definitions_done(&had);
}

/* May a broken file be the definition that would be deleted as missing? For handlers this cannot be determined. */
static bool prune_is_safe(const struct definitions *wanted)
{
    for (size_t i = 0; i < wanted->n; i++)
        if (wanted->v[i].error && wanted->v[i].kind == DEFINITION_HANDLER)
            return false;
    return true;
}

static int finish_json(const struct apply_run *r)
{
    const bool changes = r->n[APPLY_ADDED] + r->n[APPLY_CHANGED] + r->n[APPLY_REMOVED] > 0;
    return kap_command_print_json(json_pack("{s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:O, s:O}", "plan", given.plan,
                                            "changed", changes, "added", (json_int_t)r->n[APPLY_ADDED], "updated",
                                            (json_int_t)r->n[APPLY_CHANGED], "removed", (json_int_t)r->n[APPLY_REMOVED],
                                            "unchanged", (json_int_t)r->unchanged, "failed", (json_int_t)r->failed,
                                            "changes", r->changes, "errors", r->errors));
}

static int finish(struct apply_run *r)
{
    const char *form = given.plan ? "to be " : "";
    kap_buf_addf(&r->out, "%zu %sadded, %zu %schanged, %zu %sremoved, %zu unchanged, %zu failed\n", r->n[APPLY_ADDED],
                 form, r->n[APPLY_CHANGED], form, r->n[APPLY_REMOVED], form, r->unchanged, r->failed);
    if (r->n[APPLY_LEFT] > 0 && !given.prune)
        kap_buf_addf(&r->out, "%zu not in the directory: -prune removes them\n", r->n[APPLY_LEFT]);
    const int code = kap_command_json ? finish_json(r) : kap_command_print(&r->out);
    kap_buf_done(&r->out);
    json_decref(r->changes);
    json_decref(r->errors);
    return r->failed > 0 ? KAP_EXIT_FAILED : code;
}

/* The directory stands before or behind the flags. NULL: *code is the end. */
static const char *directory(const struct kap_command *self, char **args, size_t n, int *code)
{
    struct kap_error err;
    size_t used = 0;
    const char *dir = n > 0 && args[0][0] != '-' ? args[0] : NULL;
    const size_t skip = dir ? 1 : 0;
    if (kap_flags_parse(self->flags, args + skip, n - skip, &used, &err) != KAP_OK) {
        *code = kap_command_misused(self, err.msg);
        return NULL;
    }
    used += skip;
    if (!dir && used < n)
        dir = args[used++];
    if (dir && used == n)
        return dir;
    *code = kap_command_misused(self, dir ? "Only one directory can be given." : "Must provide a directory.");
    return NULL;
}

static int apply(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    int code = 0;
    const char *dir = directory(self, args, n, &code);
    if (!dir)
        return code;
    struct definitions wanted, had;
    struct kap_error err;
    if (definitions_read(dir, &wanted, &err) != KAP_OK)
        return kap_program_failed(&err);
    if (definitions_fetch(c, &had, &err) != KAP_OK) {
        definitions_done(&wanted);
        return kap_program_failed(&err);
    }
    struct apply_run r = {
        .plan = given.plan, .secrets = given.secrets, .changes = json_array(), .errors = json_array()
    };
    apply_access(c, dir, &r); /* tasks may need the configuration */
    for (size_t i = 0; i < wanted.n && wanted.v[i].kind <= DEFINITION_HANDLER; i++) {
        const struct definition *d = &wanted.v[i];
        apply_one(c, d, definitions_find(&had, d->kind, d->id), &r);
    }
    const bool safe = prune_is_safe(&wanted);
    if (given.prune && !safe)
        fprintf(stderr, "nothing is removed: the broken file of a handler may define any of them\n");
    /* Tasks are removed before their templates, and schedules before the people that they name. */
    for (size_t i = had.n; i-- > 0;)
        apply_missing(c, &wanted, &had.v[i], given.prune && safe, "", &r);
    apply_missing_on_call(c, &wanted, DEFINITION_SCHEDULE, given.prune && safe, &r);
    apply_missing_on_call(c, &wanted, DEFINITION_PERSON, given.prune && safe, &r);
    definitions_done(&wanted);
    definitions_done(&had);
    return finish(&r);
}

/* ---- export ---- */

static enum kap_status make_dir(const char *path, struct kap_error *err)
{
    if (mkdir(path, 0777) != 0 && errno != EEXIST)
        return kap_fail(err, KAP_EIO, "cannot make %s: %s", path, strerror(errno));
    return KAP_OK;
}

/* Handlers, contacts and scripts contain the keys of services. */
static enum kap_status write_file(const char *path, struct kap_str text, struct kap_error *err)
{
    FILE *f = kap_create_private(path);
    bool ok = f != NULL && fwrite(text.p, 1, text.n, f) == text.n;
    if (f && fclose(f) != 0)
        ok = false;
    return ok ? KAP_OK : kap_fail(err, KAP_EIO, "cannot write %s: %s", path, strerror(errno));
}

/* A file of another definition would come back with the next apply. */
static enum kap_status must_be_empty(const char *path, struct kap_error *err)
{
    DIR *d = opendir(path);
    bool empty = true;
    for (const struct dirent *e; d && (e = readdir(d)) != NULL;)
        empty &= e->d_name[0] == '.';
    if (d)
        closedir(d);
    return empty || given.force ? KAP_OK : kap_fail(err, KAP_ESTATE, "%s is not empty: -force writes into it", path);
}

/* The folders of people and schedules are made only if there are any. */
static enum kap_status make_folders(const char *dir, const struct definitions *all, struct kap_error *err)
{
    KAP_TRY(make_dir(dir, err));
    for (enum definition_kind kind = 0; kind < DEFINITION_KINDS; kind++) {
        KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", dir, definition_names[kind].folder);
        bool is_needed = kind <= DEFINITION_HANDLER;
        for (size_t i = 0; i < all->n; i++)
            is_needed |= all->v[i].kind == kind;
        if (is_needed)
            KAP_TRY(make_dir(folder, err));
        KAP_TRY(must_be_empty(folder, err));
    }
    return KAP_OK;
}

/* The server hides options and the addresses of calendars from a reader, and applying such files would delete them.
 * Kapacitor 1.x has no /me and no readers. */
static enum kap_status must_be_complete(struct kap_client *c, struct kap_error *err)
{
    json_t *me = NULL;
    const enum kap_status st = kap_client_json(c, "GET", "/me", NULL, &me, err);
    const bool is_reader = json_is_false(json_object_get(me, "may-change"));
    json_decref(me);
    if (is_reader)
        return kap_fail(err, KAP_EDENIED,
                        "the export would lack the options of handlers and contacts: it needs the permission api");
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* `files` gets the text of each file under its path within the directory. */
static enum kap_status collect_files(struct kap_client *c, struct definitions *all, json_t *files,
                                     struct kap_error *err)
{
    bool has_secrets = false;
    KAP_TRY(definitions_add_on_call(c, DEFINITION_SCHEDULE, true, all, err));
    KAP_TRY(definitions_add_on_call(c, DEFINITION_PERSON, true, all, err));
    for (size_t i = 0; i < all->n; i++) {
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        if (definition_file(&all->v[i], &name, &text, err) != KAP_OK)
            return kap_wrap(err, "%s %s", definition_names[all->v[i].kind].one, all->v[i].id);
        json_object_set_new_nocheck(files, name.p, json_stringn_nocheck(kap_buf_str(&text).p, text.n));
        has_secrets |= all->v[i].kind >= DEFINITION_HANDLER;
    }
    return has_secrets ? must_be_complete(c, err) : KAP_OK;
}

static enum kap_status write_files(const char *dir, json_t *files, struct kap_error *err)
{
    const char *name;
    const json_t *text;
    json_object_foreach(files, name, text)
    {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, name);
        KAP_TRY(write_file(path, kap_strn(json_string_value(text), json_string_length(text)), err));
    }
    return KAP_OK;
}

static int export_definitions(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    int code = 0;
    const char *dir = directory(self, args, n, &code);
    if (!dir)
        return code;
    struct definitions all;
    struct kap_error err;
    if (definitions_fetch(c, &all, &err) != KAP_OK)
        return kap_program_failed(&err);
    json_t *files = json_object();
    enum kap_status st = collect_files(c, &all, files, &err);
    if (st == KAP_OK)
        st = make_folders(dir, &all, &err);
    if (st == KAP_OK)
        st = write_files(dir, files, &err);
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_buf_addf(&out, "%zu definitions written to %s\n", json_object_size(files), dir);
    json_decref(files);
    definitions_done(&all);
    return st == KAP_OK ? kap_command_print(&out) : kap_program_failed(&err);
}

static const struct kap_flag apply_flags[] = {
    { KAP_FLAG_BOOL, "plan", &given.plan, "Show what would change and change nothing." },
    { KAP_FLAG_STRING, "note", &given.note, "The reason for the changes; `kapacitor versions` shows it." },
    { KAP_FLAG_BOOL, "prune", &given.prune,
      "Remove tasks, templates, handlers, people and schedules that the server has and the directory has not." },
    { KAP_FLAG_BOOL, "secrets", &given.secrets,
      "Also write passwords and other secrets that are set already: they cannot be compared." },
    KAP_JSON_FLAG,
    { 0 },
};
static const struct kap_flag export_flags[] = {
    { KAP_FLAG_BOOL, "force", &given.force, "Write into a directory that holds definitions already." },
    { 0 },
};

const struct kap_command kap_apply_commands[] = {
    { "apply", "Apply a directory of tasks, templates, handlers, users, schedules and configuration to the server.",
      "[options] DIR", apply_flags, apply },
    { "export", "Write all tasks, templates, handlers, people and schedules to a directory, as apply reads them.",
      "[options] DIR", export_flags, export_definitions },
    { 0 },
};
