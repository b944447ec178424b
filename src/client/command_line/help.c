/* Writes the help of the clients and their messages about a wrong command line. help.h describes the functions. */
#include "client/command_line/help.h"

#include "base/memory/mem.h"
#include "client/names.h"
#include "client/output/terminal.h"
#include "client/program.h"

#include <stdio.h>

/* The columns at which the summaries of nouns and of verbs begin. */
enum { NOUN_COLUMN = 16, VERB_COLUMN = 25 };

static void add_row(struct kap_buf *out, const char *name, const char *summary, int column)
{
    kap_buf_addf(out, "  %-*s  ", column - 4, name);
    kap_terminal_add_wrapped(out, summary, column);
}

static void add_paragraph(struct kap_buf *out, const char *text)
{
    if (!text)
        return;
    kap_buf_addc(out, '\n');
    kap_terminal_add_wrapped(out, text, 0);
}

static void add_example(struct kap_buf *out, const struct kap_cli *cli, const struct kap_syntax *form)
{
    kap_buf_addf(out, "  %s %s%s%s\n", cli->program, form->name, *form->example ? " " : "", form->example);
}

static void add_overview(const struct kap_cli *cli, struct kap_buf *out)
{
    kap_buf_addf(out, "Usage: %s [options] COMMAND [VERB] [arguments]\n", cli->program);
    for (const struct kap_syntax_group *group = cli->groups; group->title; group++) {
        kap_buf_addf(out, "\n%s:\n", group->title);
        for (const struct kap_syntax *form = group->forms; form->name; form++)
            if (cli->lists_verbs ? form->arguments != NULL : !strchr(form->name, ' '))
                add_row(out, form->name, form->summary, cli->lists_verbs ? VERB_COLUMN : NOUN_COLUMN);
    }
    kap_buf_adds(out, "\nOptions, before or after the command:\n");
    kap_flags_print(kap_program_flags, out);
    add_paragraph(out, cli->epilogue);
}

static void add_form_help(const struct kap_invocation *in, struct kap_buf *out)
{
    const struct kap_syntax *form = in->form;
    const struct kap_flag *f;
    KAP_AUTO_FREE char *arguments = kap_asprintf("%s%s[options]", form->arguments, *form->arguments ? " " : "");
    kap_buf_addf(out, "Usage: %s %s ", in->cli->program, in->spelling);
    kap_terminal_add_wrapped(out, arguments, (int)strlen("Usage: "));
    add_paragraph(out, form->summary);
    add_paragraph(out, form->details);
    for (size_t i = 0; (f = kap_syntax_get_flag(in->cli, form, i)); i++) {
        kap_buf_adds(out, i ? "" : "\nOptions:\n");
        kap_flags_print((const struct kap_flag[]){ *f, { 0 } }, out);
    }
    kap_buf_adds(out, "\nExample:\n");
    add_example(out, in->cli, form);
    if (kap_syntax_get_classic_spelling(in->cli, form))
        kap_buf_addf(out, "\nAlso written as: %s %s\n", in->cli->program,
                     in->spelling == form->runs ? form->name : form->runs);
}

/* Returns the heading of the noun, or NULL if it has none. */
static const struct kap_syntax *find_heading(const struct kap_cli *cli, const char *noun)
{
    const struct kap_syntax *form;
    for (size_t i = 0; (form = kap_cli_get_form(cli, i)); i++)
        if (!form->arguments && strcmp(form->name, noun) == 0)
            break;
    return form;
}

/* Appends the list of the forms that begin with `noun`, the help of the only one, or nothing if there are none. */
static void add_noun_help(const struct kap_cli *cli, const char *noun, struct kap_buf *out)
{
    enum { EXAMPLES_MAX = 3 };
    KAP_AUTO_BUF struct kap_buf rows = { 0 }, examples = { 0 };
    const struct kap_syntax *form, *heading = find_heading(cli, noun);
    struct kap_invocation last = { cli };
    size_t n = 0;
    for (size_t i = 0; (form = kap_cli_get_form(cli, i)); i++) {
        const char *spelling = kap_syntax_find_spelling(cli, form, noun);
        if (!spelling)
            continue;
        add_row(&rows, spelling, form->summary, VERB_COLUMN);
        if (n++ < EXAMPLES_MAX)
            add_example(&examples, cli, form);
        last.form = form;
        last.spelling = spelling;
    }
    if (n == 1)
        add_form_help(&last, out);
    if (n <= 1)
        return;
    const struct kap_str shown = kap_syntax_get_word(last.spelling, 0);
    kap_buf_addf(out, "Usage: %s %.*s COMMAND [arguments]\n\nCommands:\n%s", cli->program, KAP_STR_ARG(shown), rows.p);
    add_paragraph(out, heading ? heading->details : NULL);
    kap_buf_addf(out, "\nExamples:\n%s\nFor arguments and options, run '%s help %.*s COMMAND'.\n", examples.p,
                 cli->program, KAP_STR_ARG(shown));
}

bool kap_help_print(const struct kap_invocation *in)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    if (in->nwords == 0)
        add_overview(in->cli, &out);
    else if (in->form && (in->nwords > 1 || !find_heading(in->cli, in->words[0])))
        add_form_help(in, &out);
    else
        add_noun_help(in->cli, in->words[0], &out);
    (void)kap_program_print(&out);
    return out.n > 0;
}

/* --- Mistakes --- */

static void add_word(json_t *set, const char *spelling, size_t index)
{
    const struct kap_str word = kap_syntax_get_word(spelling, index);
    if (word.n)
        json_object_setn_new(set, word.p, word.n, json_true());
}

/* Returns a new object whose keys are the words that can follow the first one. */
static json_t *list_verbs(const struct kap_invocation *in)
{
    json_t *verbs = json_object();
    const struct kap_syntax *form;
    for (size_t i = 0; in->nwords && (form = kap_cli_get_form(in->cli, i)); i++)
        add_word(verbs, kap_syntax_find_spelling(in->cli, form, in->words[0]), 1);
    return verbs;
}

/* Appends the keys of `verbs` as "list|show", as far as they fit the line that `out` holds. */
static void add_choice(struct kap_buf *out, json_t *verbs)
{
    char separator = ' ';
    for (void *it = json_object_iter(verbs); it; it = json_object_iter_next(verbs, it), separator = '|') {
        const bool fits = out->n + strlen(json_object_iter_key(it)) + strlen("||... [-help]") <= KAP_TERMINAL_COLUMNS;
        kap_buf_addf(out, "%c%s", separator, fits ? json_object_iter_key(it) : "...");
        if (!fits)
            return;
    }
}

void kap_help_report_mistake(const struct kap_invocation *in, const char *what)
{
    KAP_AUTO_BUF struct kap_buf usage = { 0 };
    json_t *verbs = list_verbs(in);
    if (in->form) {
        kap_buf_addf(&usage, "Usage: %s %s %s%s[-help]", in->cli->program, in->spelling, in->form->arguments,
                     *in->form->arguments ? " " : "");
    } else if (json_object_size(verbs)) {
        kap_buf_addf(&usage, "Usage: %s %s", in->cli->program, in->words[0]);
        add_choice(&usage, verbs);
        kap_buf_adds(&usage, " [-help]");
    } else {
        kap_buf_addf(&usage, "Run '%s help' for the list of commands.", in->cli->program);
    }
    fprintf(stderr, "%s\n%s\n", what, usage.p);
    json_decref(verbs);
}

/* Returns a new object that maps each accepted first word to what is suggested for a word that resembles it. */
static json_t *list_first_words(const struct kap_cli *cli)
{
    json_t *words = json_object();
    const struct kap_syntax *form;
    for (size_t i = 0; (form = kap_cli_get_form(cli, i)); i++) {
        const struct kap_str noun = kap_syntax_get_word(form->name, 0), command = kap_syntax_get_word(form->runs, 0);
        json_object_setn_new(words, noun.p, noun.n, json_stringn(noun.p, noun.n));
        if (!form->runs || json_object_getn(words, command.p, command.n))
            continue;
        const struct kap_str shown = kap_syntax_get_classic_spelling(cli, form) ? command
                                     : strchr(form->runs, ' ')                  ? noun
                                                                                : kap_str(form->name);
        json_object_setn_new(words, command.p, command.n, json_stringn(shown.p, shown.n));
    }
    return words;
}

/* Appends the complaint about an unknown first word. A verb without its noun, such as "ack", suggests its form. */
static void describe_unknown_noun(const struct kap_invocation *in, struct kap_buf *out)
{
    json_t *nouns = list_first_words(in->cli);
    const struct kap_syntax *form;
    const char *closest = kap_names_find_closest(nouns, in->words[0]), *meant = NULL;
    for (size_t i = 0; !meant && *in->words[0] && (form = kap_cli_get_form(in->cli, i)); i++)
        if (kap_str_is(kap_syntax_get_word(form->name, 1), in->words[0]))
            meant = form->name;
    if (!meant && closest)
        meant = json_string_value(json_object_get(nouns, closest));
    kap_buf_addf(out, "Unknown command %s", in->words[0]);
    if (meant)
        kap_buf_addf(out, ", did you mean %s?", meant);
    json_decref(nouns);
}

/* Returns whether the invocation has more arguments than its form has placeholders. */
static bool has_surplus_arguments(const struct kap_invocation *in)
{
    const char *placeholders = in->form->arguments;
    size_t count = 1;
    for (const char *p = placeholders; *p; p++)
        count += *p == ' ';
    return *placeholders && !strstr(placeholders, "...") && in->nwords > in->nspelled + count;
}

void kap_help_report_mismatch(const struct kap_invocation *in)
{
    KAP_AUTO_BUF struct kap_buf what = { 0 };
    json_t *verbs = list_verbs(in);
    if (in->nwords == 0) {
        kap_buf_adds(&what, "Error: Must pass a command.");
    } else if (in->form) {
        kap_buf_addf(&what, "Must specify %s", *in->form->arguments ? in->form->arguments : "no arguments");
        kap_buf_adds(&what, has_surplus_arguments(in) ? " and no further argument; -help lists the options" : "");
    } else if (json_object_size(verbs) == 0) {
        describe_unknown_noun(in, &what);
    } else if (in->nwords == 1 || json_object_get(verbs, in->words[1])) {
        kap_buf_addf(&what, "Must specify what follows %s", in->words[0]);
    } else {
        const char *meant = kap_names_find_closest(verbs, in->words[1]);
        kap_buf_addf(&what, "Unknown command %s %s", in->words[0], in->words[1]);
        if (meant)
            kap_buf_addf(&what, ", did you mean %s %s?", in->words[0], meant);
    }
    json_decref(verbs);
    kap_help_report_mistake(in, what.p);
}
