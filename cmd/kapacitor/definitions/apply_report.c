/* Collects the changes and failures of `kapacitor apply`, and prints them as text, JSON or Markdown. apply.h describes
 * the exported functions. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "definitions/apply.h"
#include "definitions/definitions.h"
#include "definitions/file_errors.h"

#include <stdio.h>

/* --- Collecting --- */

static const char *const change_names[APPLY_CHANGE_KINDS] = { "added", "changed", "removed", "edited", "left" };

void apply_report(struct apply_run *r, enum apply_change change, const char *kind, const char *id,
                  const char *difference)
{
    json_array_append_new(r->changes, json_pack("{s:s, s:s, s:o, s:o}", "change", change_names[change], "kind", kind,
                                                "id", kap_json_tree_str(kap_str(id)), "difference",
                                                kap_json_tree_str(kap_str(difference))));
}

void apply_report_update(struct apply_run *r, bool is_new, const char *kind, const char *id,
                         const struct source_history *history, const char *difference)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_adds(&text, difference);
    if (!is_new && json_object_size(history->edit)) {
        kap_buf_adds(&text, "      this replaces the change");
        sources_describe_edit(history->edit, &text);
        kap_buf_addc(&text, '\n');
    }
    apply_report(r, is_new ? APPLY_ADDED : APPLY_CHANGED, kind, id, kap_buf_str(&text).p);
}

void apply_report_edit(struct apply_run *r, const char *kind, const char *id, const struct source_history *history,
                       const char *difference)
{
    apply_report(r, APPLY_EDITED, kind, id, difference);
    json_object_set_new(json_array_get(r->changes, json_array_size(r->changes) - 1), "edit",
                        json_deep_copy(history->edit));
    r->unchanged++;
}

void apply_report_failure(struct apply_run *r, const char *kind, const char *id, const char *path, const char *message)
{
    r->failed++;
    json_array_append_new(r->errors, json_pack("{s:s, s:s, s:s, s:s}", "kind", kind, "id", id, "path", path ? path : "",
                                               "error", message));
    KAP_AUTO_FREE char *explained = file_errors_explain(path, message);
    if (path)
        fprintf(stderr, "! %s: %s\n", path, explained);
    else
        fprintf(stderr, "! %s %s: %s\n", kind, id, explained);
}

bool apply_has_failed(const struct apply_run *r, const struct definition *d)
{
    for (size_t i = 0; i < json_array_size(r->errors); i++) {
        const json_t *error = json_array_get(r->errors, i);
        if (kap_str_is(kap_json_get_str(error, "kind"), definition_names[d->kind].singular) &&
            kap_str_is(kap_json_get_str(error, "id"), d->id))
            return true;
    }
    return false;
}

/* --- Printing --- */

/* Appends the lines of the changes to `out`, and adds their numbers to `counts`. */
static void format_changes(const struct apply_run *r, struct kap_buf *out, size_t counts[APPLY_CHANGE_KINDS])
{
    static const char signs[APPLY_CHANGE_KINDS] = { '+', '~', '-', '=', '?' };
    for (size_t i = 0; i < json_array_size(r->changes); i++) {
        const json_t *change = json_array_get(r->changes, i);
        size_t k = APPLY_ADDED;
        while (k < APPLY_KEPT && !kap_str_is(kap_json_get_str(change, "change"), change_names[k]))
            k++;
        counts[k]++;
        kap_buf_addf(out, "%c %s %s", signs[k], kap_json_get_cstr(change, "kind"), kap_json_get_cstr(change, "id"));
        if (k == APPLY_EDITED) {
            kap_buf_adds(out, ": was changed on the server");
            sources_describe_edit(json_object_get(change, "edit"), out);
            kap_buf_adds(out, ", and stays so. -overwrite restores its file");
        }
        kap_buf_addf(out, "%s\n%s", k == APPLY_KEPT ? ": is not in the directory and stays" : "",
                     kap_json_get_cstr(change, "difference"));
    }
}

/* Returns the number of definitions that -prune would remove if their folders exist. Users are never removed. */
static size_t count_prunable(const struct apply_run *r)
{
    size_t n = 0;
    for (size_t i = 0; i < json_array_size(r->changes); i++) {
        const json_t *change = json_array_get(r->changes, i);
        n += kap_str_is(kap_json_get_str(change, "change"), change_names[APPLY_KEPT]) &&
             !kap_str_is(kap_json_get_str(change, "kind"), "user");
    }
    return n;
}

static void format_summary(const struct apply_run *r, const size_t counts[APPLY_CHANGE_KINDS], struct kap_buf *out)
{
    const char *tense = r->is_plan ? "to be " : "";
    kap_buf_addf(out, "%zu %sadded, %zu %schanged, %zu %sremoved, %zu unchanged, %zu failed\n", counts[APPLY_ADDED],
                 tense, counts[APPLY_CHANGED], tense, counts[APPLY_REMOVED], tense, r->unchanged, r->failed);
    if (!r->prunes && count_prunable(r))
        kap_buf_addf(out, "%zu not in the directory: %s\n", count_prunable(r),
                     r->has_broken_handler_file ? "nothing can be pruned while a handler file is broken"
                                                : "-prune removes them, if their folder exists");
    if (r->uncompared)
        kap_buf_addf(out,
                     "%zu compared only in part, because this login may not see all of them. The next apply "
                     "records their files, which later plans compare\n",
                     r->uncompared);
}

static const char *get_refusal(const struct apply_run *r)
{
    if (r->has_conflict)
        return r->sources.is_plan ? "apply would refuse this, because it has definitions of another directory."
                                  : "nothing is changed, because some definitions belong to another directory.";
    return r->sources.is_plan ? "apply would refuse this, because alerts may stop paging. -allow-lost-pages permits it."
                              : "nothing is changed, because alerts may stop paging. -allow-lost-pages permits it.";
}

static int print_json_report(const struct apply_run *r, const size_t counts[APPLY_CHANGE_KINDS])
{
    const bool changes = counts[APPLY_ADDED] + counts[APPLY_CHANGED] + counts[APPLY_REMOVED] > 0;
    return kap_command_print_json(
        json_pack("{s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:O, s:O, s:O, s:O*, s:o*}", "plan", r->is_plan, "changed",
                  changes, "added", (json_int_t)counts[APPLY_ADDED], "updated", (json_int_t)counts[APPLY_CHANGED],
                  "removed", (json_int_t)counts[APPLY_REMOVED], "unchanged", (json_int_t)r->unchanged, "failed",
                  (json_int_t)r->failed, "changes", r->changes, "errors", r->errors, "warnings", r->warnings, "pages",
                  r->pages, "refused", r->is_refused ? json_true() : NULL));
}

/* Appends a heading and a block of code, unless the text is empty. The fence is longer than any run of backticks in the
 * text, so that names from files and alerts cannot become links or mentions. */
static void add_markdown_block(const char *heading, const char *language, struct kap_str text, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf fence = { 0 };
    if (text.n == 0)
        return;
    kap_buf_adds(&fence, "```");
    for (size_t i = 0, run = 0; i < text.n; i++) {
        run = text.p[i] == '`' ? run + 1 : 0;
        if (run == fence.n)
            kap_buf_addc(&fence, '`');
    }
    kap_buf_addf(out, "\n#### %s\n\n%s%s\n%s%s\n", heading, fence.p, language, text.p, fence.p);
}

/* Appends a block with a line for each of the errors or warnings, whose texts are under `key`. */
static void add_markdown_list(const char *heading, const json_t *list, const char *key, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        kap_buf_addf(&text, "%s %s: %s\n", kap_json_get_cstr(item, "kind"), kap_json_get_cstr(item, "id"),
                     kap_json_get_cstr(item, key));
    }
    add_markdown_block(heading, "text", kap_buf_str(&text), out);
}

static int print_markdown_report(const struct apply_run *r, struct kap_str changes,
                                 const size_t counts[APPLY_CHANGE_KINDS])
{
    KAP_AUTO_BUF struct kap_buf out = { 0 }, pages = { 0 };
    kap_buf_adds(&out, "### ");
    format_summary(r, counts, &out);
    if (r->is_refused)
        kap_buf_addf(&out, "\n**Refused:** %s\n", get_refusal(r));
    apply_format_page_effects(r->pages, &pages);
    add_markdown_block("Pages", "text", kap_buf_str(&pages), &out);
    add_markdown_list("Errors", r->errors, "error", &out);
    add_markdown_block("Changes", "diff", changes, &out);
    add_markdown_list("Warnings", r->warnings, "message", &out);
    return kap_command_print(&out);
}

int apply_print_report(const struct apply_run *r)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    size_t counts[APPLY_CHANGE_KINDS] = { 0 };
    int code;
    format_changes(r, &out, counts);
    if (kap_command_json) {
        code = print_json_report(r, counts);
    } else if (r->prints_markdown) {
        code = print_markdown_report(r, kap_buf_str(&out), counts);
    } else {
        format_summary(r, counts, &out);
        code = kap_command_print(&out);
    }
    if (r->is_refused)
        fprintf(stderr, "Error: %s\n", get_refusal(r));
    return r->failed > 0 || r->is_refused ? KAP_EXIT_FAILED : code;
}
