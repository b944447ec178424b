/* Loads people and on-call schedules from the load directory, the folder from which the server reads definitions as
 * files. Each person or schedule is one YAML or JSON file, whose name is its ID. The loader
 * (config/definitions/files.h) walks the folders, and calls these functions through the table `oncall_folders`, which
 * impl.h declares. */
#include "oncall/impl.h"

#include "config/definitions/references.h"
#include "oncall/read.h"

/* Defines a person or schedule from a file, unless the stored definition is the same. `*changed` says whether they
 * differ. */
static enum kap_status load_definition(struct kap_oncall *o, enum kap_oncall_kind kind,
                                       const struct kap_definition_file *f, bool *changed, struct kap_error *err)
{
    json_t *tree;
    KAP_TRY(kap_on_call_read_file(f->text, f->name, &tree, err));
    json_auto_t *stored = kap_oncall_get(o, kind, f->name);
    enum kap_status st = kap_references_resolve(tree, f->path, err);
    *changed = st == KAP_OK && !json_equal(stored, tree);
    if (*changed)
        st = kap_oncall_put(o, kind, tree, KAP_HOST_FULL_ACCESS, NULL, err);
    json_decref(tree);
    return st;
}

static enum kap_status load_person(void *o, const struct kap_definition_file *f, bool *changed, struct kap_error *err)
{
    return load_definition(o, KAP_ONCALL_PERSON, f, changed, err);
}

static enum kap_status load_schedule(void *o, const struct kap_definition_file *f, bool *changed, struct kap_error *err)
{
    return load_definition(o, KAP_ONCALL_SCHEDULE, f, changed, err);
}

static enum kap_status drop_person(void *o, struct kap_str id, struct kap_error *err)
{
    KAP_TRY(kap_oncall_check_removal(o, id, err));
    return kap_oncall_drop(o, KAP_ONCALL_PERSON, id, err);
}

static enum kap_status drop_schedule(void *o, struct kap_str id, struct kap_error *err)
{
    return kap_oncall_drop(o, KAP_ONCALL_SCHEDULE, id, err);
}

/* A schedule names people, so schedules are loaded after people and deleted before them. */
const struct kap_definition_folder oncall_folders[] = {
    { "people", .load_rank = 1, .drop_rank = 2, .load_tree = load_person, .drop = drop_person },
    { "schedules", .load_rank = 2, .drop_rank = 1, .load_tree = load_schedule, .drop = drop_schedule },
    { 0 },
};
