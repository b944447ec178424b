/* The in-memory tables of tasks and templates, by ID. An entry has the definition and, for a task, its error and its
 * status on this member. The accessors here take the table lock and return copies or references, so that callers never
 * keep a pointer to an entry. internal.h and task.h describe them. */
#include "tasks/internal.h"

#include "base/memory/mem.h"

static struct kap_map *get_table(const struct kap_tasks *t, enum kap_definition_kind kind)
{
    return kind == KAP_DEFINITION_TASK ? t->tasks : t->templates;
}

static void entry_free(struct kap_task_entry *e)
{
    if (e == NULL)
        return;
    kap_definition_unref(e->def);
    kap_parked_free(e->parked);
    kap_free(e->error);
    kap_free(e);
}

void kap_tasks_table_put(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(get_table(t, kind), def->id);
    if (e == NULL) {
        e = KAP_NEW(struct kap_task_entry);
        kap_map_put(get_table(t, kind), def->id, e);
    }
    kap_definition_unref(e->def);
    /* The copy is allocated in one piece, and takes less memory than the original. */
    e->def = kap_definition_copy(def);
    kap_unlock(&t->table_lock);
    kap_definition_unref(def);
}

struct kap_definition *kap_tasks_get(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id)
{
    kap_lock(&t->table_lock);
    const struct kap_task_entry *e = kap_map_get(get_table(t, kind), id);
    struct kap_definition *def = e ? kap_definition_ref(e->def) : NULL;
    kap_unlock(&t->table_lock);
    return def;
}

enum kap_status kap_tasks_store(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def,
                                struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    if (kind == KAP_DEFINITION_TASK) {
        struct kap_definition *old = kap_tasks_get(t, kind, def->id);
        kap_versions_record(t, def, old);
        kap_definition_unref(old);
    }
    kap_definition_encode(def, &json);
    const enum kap_status st = kap_definitions_put(t->opt.definitions, kind, def->id, kap_buf_str(&json), err);
    if (st != KAP_OK) {
        kap_definition_unref(def);
        return st;
    }
    kap_tasks_table_put(t, kind, def);
    return KAP_OK;
}

void kap_tasks_table_remove(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id)
{
    struct kap_definition *def = kind == KAP_DEFINITION_TASK ? kap_tasks_get(t, kind, id) : NULL;
    kap_lock(&t->table_lock);
    entry_free(kap_map_del(get_table(t, kind), id));
    kap_unlock(&t->table_lock);
    if (def && t->opt.on_deleted)
        t->opt.on_deleted(t->opt.cluster_ctx, id, def->run_ns);
    kap_definition_unref(def);
}

enum kap_status kap_tasks_remove(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id,
                                 struct kap_error *err)
{
    KAP_TRY(kap_definitions_drop(t->opt.definitions, kind, id, err));
    kap_tasks_table_remove(t, kind, id);
    return KAP_OK;
}

static int compare_ids(const void *a, const void *b)
{
    const struct kap_definition *const *x = a, *const *y = b;
    return kap_str_cmp((*x)->id, (*y)->id);
}

/* Returns the definitions that match the glob `pattern` and is_wanted(), sorted by ID. An empty pattern and a NULL
 * function match all. The caller owns the array and a reference to each. */
static struct kap_definition **list_definitions(struct kap_tasks *t, enum kap_definition_kind kind,
                                                struct kap_str pattern,
                                                bool (*is_wanted)(const struct kap_task_entry *e), size_t *ret_n)
{
    kap_lock(&t->table_lock);
    struct kap_definition **v = KAP_ARRAY(struct kap_definition *, kap_map_len(get_table(t, kind)) + 1);
    size_t n = 0, i = 0;
    struct kap_str id;
    void *value;
    while (kap_map_next(get_table(t, kind), &i, &id, &value)) {
        const struct kap_task_entry *e = value;
        if ((!is_wanted || is_wanted(e)) && (pattern.n == 0 || kap_glob(pattern, id) == 1))
            v[n++] = kap_definition_ref(e->def);
    }
    kap_unlock(&t->table_lock);
    qsort(v, n, sizeof *v, compare_ids);
    *ret_n = n;
    return v;
}

struct kap_definition **kap_tasks_list_matching(struct kap_tasks *t, enum kap_definition_kind kind,
                                                struct kap_str pattern, size_t *ret_n)
{
    return list_definitions(t, kind, pattern, NULL, ret_n);
}

struct kap_definition **kap_tasks_list_filtered(struct kap_tasks *t, bool (*is_wanted)(const struct kap_task_entry *e),
                                                size_t *ret_n)
{
    return list_definitions(t, KAP_DEFINITION_TASK, KAP_STR(""), is_wanted, ret_n);
}

const char *kap_task_entry_get_error(const struct kap_task_entry *e)
{
    if (e->running.state == KAP_LIFECYCLE_STARTING_IN_BACKGROUND)
        return "it is still starting: its script is large, or a file or server that it reads from does not respond; "
               "its input is held until then";
    return e->error;
}

char *kap_tasks_get_error(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    const struct kap_task_entry *e = kap_map_get(t->tasks, id);
    const char *text = e ? kap_task_entry_get_error(e) : NULL;
    char *error = text ? kap_strdup(text) : NULL;
    kap_unlock(&t->table_lock);
    return error;
}

void kap_task_entry_set_error(struct kap_task_entry *e, const char *error)
{
    kap_free(e->error);
    e->error = error ? kap_strdup(error) : NULL;
}

void kap_tasks_set_error(struct kap_tasks *t, struct kap_str id, const char *error)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e)
        kap_task_entry_set_error(e, error);
    kap_unlock(&t->table_lock);
}

struct kap_running_task kap_tasks_get_running(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    const struct kap_task_entry *e = kap_map_get(t->tasks, id);
    const struct kap_running_task r = e ? e->running : (struct kap_running_task){ 0 };
    kap_unlock(&t->table_lock);
    return r;
}

void kap_tasks_set_next_run(struct kap_tasks *t, struct kap_str id, int64_t run_ns)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e)
        e->next_run_ns = run_ns;
    kap_unlock(&t->table_lock);
}

int64_t kap_tasks_get_next_run(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    const struct kap_task_entry *e = kap_map_get(t->tasks, id);
    const int64_t run_ns = e ? e->next_run_ns : 0;
    kap_unlock(&t->table_lock);
    return run_ns;
}

bool kap_tasks_update_waiting(struct kap_tasks *t, const struct kap_definition *def)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, def->id);
    const bool is_waiting = e && kap_task_lifecycle_is_waiting(e->running.state);
    if (is_waiting)
        e->running.run_ns = def->run_ns;
    kap_unlock(&t->table_lock);
    return is_waiting;
}

bool kap_task_exists(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->table_lock);
    const bool exists = kap_map_get(t->tasks, id) != NULL;
    kap_unlock(&t->table_lock);
    return exists;
}

struct kap_task_counts kap_tasks_count(struct kap_tasks *t)
{
    struct kap_task_counts c = { .executing = t->opt.engine ? kap_engine_count(t->opt.engine) : 0 };
    size_t i = 0;
    void *value;
    kap_lock(&t->table_lock);
    c.tasks = kap_map_len(t->tasks);
    while (kap_map_next(t->tasks, &i, NULL, &value)) {
        const struct kap_definition *def = ((const struct kap_task_entry *)value)->def;
        c.enabled += def->enabled;
        c.streams += def->enabled && def->type == KAP_TASK_STREAM;
    }
    kap_unlock(&t->table_lock);
    return c;
}

static void free_table(struct kap_map *table)
{
    size_t i = 0;
    void *e;
    while (kap_map_next(table, &i, NULL, &e))
        entry_free(e);
    kap_map_free(table);
}

void kap_tasks_free_tables(struct kap_tasks *t)
{
    free_table(t->tasks);
    free_table(t->templates);
}
