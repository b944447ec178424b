/* Implements kap_tick_write_vocabulary() of tick.h, which gives editors a JSON list of all nodes, handlers, properties
 * and lambda functions that a TICKscript may use. Names, parameter lists and documentation come from their descriptor
 * tables. Entries that have no name in TICKscript are skipped. */
#include "lang/tick/tick.h"

#include "lang/lambda/functions.h"
#include "lang/pipeline/bind.h"
#include "lang/pipeline/handler.h"
#include "base/encoding/json_member.h"

/* Returns the first sentence of `doc`, which ends at a full stop followed by a space. Returns "" for NULL. */
static struct kap_str get_first_sentence(const char *doc)
{
    const char *end = doc ? strstr(doc, ". ") : NULL;
    return kap_strn(doc ? doc : "", end ? (size_t)(end + 1 - doc) : doc ? strlen(doc) : 0);
}

/* Opens the JSON object of one entry and writes the members that all entries have. The caller closes it. */
static void begin_entry(struct kap_json *j, const char *name, const char *arguments, const char *doc)
{
    kap_json_object(j);
    kap_json_member_cstr(j, "name", name);
    kap_json_member_cstr(j, "arguments", arguments ? arguments : "()");
    kap_json_member_str(j, "about", get_first_sentence(doc));
}

static void write_properties(struct kap_json *j, const struct kap_prop *props)
{
    kap_json_member_array(j, "properties");
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++) {
        if (!p->name)
            continue;
        begin_entry(j, p->name, kap_prop_arguments(p), p->doc);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static void write_nodes(struct kap_json *j, const struct kap_node_type *const *t)
{
    kap_json_member_array(j, "nodes");
    for (; *t; t++) {
        if (!(*t)->name)
            continue;
        begin_entry(j, (*t)->name, (*t)->signature, (*t)->doc);
        if ((*t)->has_handlers)
            kap_json_member_bool(j, "handlers", true);
        write_properties(j, (*t)->props);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static void write_handlers(struct kap_json *j, const struct kap_handler_type *const *t)
{
    kap_json_member_array(j, "handlers");
    for (; *t; t++) {
        if (!(*t)->method)
            continue;
        begin_entry(j, (*t)->method, (*t)->signature, (*t)->doc);
        write_properties(j, (*t)->props);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

void kap_tick_write_vocabulary(const struct kap_registry *registry, struct kap_json *j)
{
    kap_json_object(j);
    write_nodes(j, registry->nodes);
    write_handlers(j, registry->handlers);
    kap_json_member_array(j, "functions");
    for (const struct kap_lambda_fn *f = kap_lambda_fns; f->name; f++) {
        KAP_AUTO_BUF struct kap_buf signatures = { 0 };
        kap_lambda_fn_signatures(&signatures, f);
        begin_entry(j, f->name, kap_buf_str(&signatures).p, f->doc);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
    kap_json_object_end(j);
}
