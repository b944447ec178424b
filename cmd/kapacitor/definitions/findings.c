/* Builds the input for the validation of definitions (a "proposal"), sends it to the server, and prints the errors and
 * warnings that result (the "findings"). findings.h describes each function. */
#include "definitions/findings.h"

#include "api/validation/validation.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "definitions/file_errors.h"
#include "server/registry.h"

#include <stdio.h>

json_t *findings_make_proposal(const struct definitions *all, bool is_complete)
{
    json_t *proposal = definitions_to_json(all), *complete = json_array();
    bool has_error[DEFINITION_KINDS] = { 0 };
    for (size_t i = 0; i < all->n; i++)
        has_error[all->v[i].kind] |= all->v[i].error != NULL;
    for (int kind = 0; kind < DEFINITION_KINDS && is_complete; kind++)
        if (all->has_folder[kind] && !all->nested_file[kind] && !has_error[kind])
            json_array_append_new(complete, json_string(definition_names[kind].folder));
    /* A file is the whole definition of its task, so the vars of the stored task must not be used. */
    json_t *tasks = json_object_get(proposal, definition_names[DEFINITION_TASK].folder);
    for (void *it = json_object_iter(tasks); it; it = json_object_iter_next(tasks, it)) {
        json_t *body = json_copy(json_object_iter_value(it));
        json_object_set_new(body, "replace", json_true());
        json_object_iter_set_new(tasks, it, body);
    }
    /* Silences are left out, because they depend on no other definition. */
    json_object_del(proposal, definition_names[DEFINITION_SILENCE].folder);
    json_object_set_new(proposal, "complete", complete);
    return proposal;
}

json_t *findings_fetch(struct kap_client *c, const json_t *proposal)
{
    json_t *response = NULL;
    struct kap_error err;
    const enum kap_status st = kap_client_call_json(c, "POST", "/definitions/check", proposal, &response, &err);
    json_t *findings = json_incref(json_object_get(response, "findings"));
    json_array_extend(findings, json_object_get(response, "hints"));
    json_decref(response);
    if (st != KAP_OK && st != KAP_ENOTFOUND)
        fprintf(stderr, "warning: the server has not validated the definitions: %s\n", err.msg);
    return findings ? findings : kap_validate_proposal(&(struct kap_validation_site){ &kap_client_registry }, proposal);
}

struct definition *findings_find_subject(const struct definitions *all, const json_t *finding)
{
    for (enum definition_kind kind = 0; kind < DEFINITION_KINDS; kind++) {
        const struct definition *d = definitions_find(all, kind, kap_json_get_cstr(finding, "id"));
        if (d && kap_str_is(kap_json_get_str(finding, "kind"), definition_names[kind].singular))
            return &all->v[d - all->v];
    }
    return NULL;
}

bool finding_is_error(const json_t *finding)
{
    return kap_str_is(kap_json_get_str(finding, "severity"), "error");
}

bool finding_is_hint(const json_t *finding)
{
    return kap_str_is(kap_json_get_str(finding, "severity"), "hint");
}

void finding_print(const json_t *finding, const char *path, const char *severity)
{
    fprintf(stderr, "%s%s%s: ", path ? path : "", path ? ": " : "", finding_is_hint(finding) ? "hint" : severity);
    if (kap_json_get_int(finding, "line"))
        fprintf(stderr, "line %lld char %lld: ", kap_json_get_int(finding, "line"),
                kap_json_get_int(finding, "character"));
    const bool needs_line = finding_is_error(finding) || finding_is_hint(finding);
    KAP_AUTO_FREE char *message = file_errors_explain(needs_line && !json_object_get(finding, "line") ? path : NULL,
                                                      kap_json_get_cstr(finding, "message"));
    fputs(message, stderr);
    /* One file may define several handlers, so the path alone is ambiguous. */
    if (kap_str_is(kap_json_get_str(finding, "kind"), "handler"))
        fprintf(stderr, " (handler %s)", kap_json_get_cstr(finding, "id"));
    fputc('\n', stderr);
}
