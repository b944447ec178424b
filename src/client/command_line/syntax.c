/* Matches a command line with the forms of a program. syntax.h describes the terms and the functions. */
#include "client/command_line/syntax.h"

#include "base/memory/mem.h"
#include "client/program.h"

struct kap_str kap_syntax_get_word(const char *text, size_t index)
{
    text = text ? text : "";
    for (; index > 0 && *text; index--) {
        text += strcspn(text, " ");
        text += *text == ' ';
    }
    return kap_strn(text, strcspn(text, " "));
}

static size_t count_words(const char *text)
{
    size_t n = 0;
    while (kap_syntax_get_word(text, n).n)
        n++;
    return n;
}

static bool has_word(const char *text, struct kap_str word)
{
    for (size_t i = 0; kap_syntax_get_word(text, i).n; i++)
        if (kap_str_eq(kap_syntax_get_word(text, i), word))
            return true;
    return false;
}

const struct kap_syntax *kap_cli_get_form(const struct kap_cli *cli, size_t index)
{
    for (const struct kap_syntax_group *group = cli->groups; group->title; group++)
        for (const struct kap_syntax *form = group->forms; form->name; form++)
            if (index-- == 0)
                return form;
    return NULL;
}

const struct kap_command *kap_cli_find_command(const struct kap_cli *cli, const char *spelling)
{
    for (size_t i = 0; cli->commands[i]; i++)
        for (const struct kap_command *command = cli->commands[i]; command->name; command++)
            if (kap_str_is(kap_syntax_get_word(spelling, 0), command->name))
                return command;
    return NULL;
}

const char *kap_syntax_get_target(const struct kap_syntax *form)
{
    return form->runs ? form->runs : form->name;
}

const struct kap_flag *kap_syntax_get_flag(const struct kap_cli *cli, const struct kap_syntax *form, size_t index)
{
    const struct kap_command *command = kap_cli_find_command(cli, kap_syntax_get_target(form));
    const struct kap_str verb = kap_syntax_get_word(form->name, 1);
    for (const struct kap_flag *f = command ? command->flags : NULL; f && f->kind != KAP_FLAG_END; f++)
        if ((!form->flags || has_word(form->flags, kap_str(f->name))) && (!f->verbs || has_word(f->verbs, verb)) &&
            index-- == 0)
            return f;
    return NULL;
}

/* Returns the word's second name in a list of pairs, such as "task rule", or the word itself if it has none. */
static struct kap_str find_second_name(const char *pairs, struct kap_str word)
{
    for (size_t i = 0; kap_syntax_get_word(pairs, i).n; i += 2)
        if (kap_str_eq(kap_syntax_get_word(pairs, i), word))
            return kap_syntax_get_word(pairs, i + 1);
    return word;
}

static bool is_singular_or_plural(struct kap_str noun, const char *word)
{
    const bool ends_in_y = kap_str_has_suffix(noun, KAP_STR("ry"));
    const size_t stem = noun.n - ends_in_y;
    const char *ending = ends_in_y ? "ies" : kap_str_has_suffix(noun, KAP_STR("sh")) ? "es" : "s";
    return kap_str_is(noun, word) || (strncmp(word, noun.p, stem) == 0 && strcmp(word + stem, ending) == 0);
}

/* Returns true if the form has a noun and a verb, and `word` is a name of that noun in the singular or the plural. */
static bool is_noun_of(const struct kap_syntax *form, const char *word)
{
    const struct kap_str noun = kap_syntax_get_word(form->name, 0);
    return count_words(form->name) == 2 &&
           (is_singular_or_plural(noun, word) ||
            is_singular_or_plural(find_second_name("task rule oncall schedule", noun), word));
}

static bool is_verb_of(const struct kap_syntax *form, const char *word)
{
    const struct kap_str verb = kap_syntax_get_word(form->name, 1);
    return strcmp(verb.p, word) == 0 ||
           (verb.n && kap_str_is(find_second_name("delete remove remove delete why show", verb), word));
}

const char *kap_syntax_get_classic_spelling(const struct kap_cli *cli, const struct kap_syntax *form)
{
    return has_word(cli->classic_commands, kap_syntax_get_word(form->runs, 0)) ? form->runs : NULL;
}

const char *kap_syntax_find_spelling(const struct kap_cli *cli, const struct kap_syntax *form, const char *word)
{
    if (!form->arguments)
        return NULL;
    if (kap_str_is(kap_syntax_get_word(form->name, 0), word))
        return form->name;
    if (form->runs && kap_str_is(kap_syntax_get_word(form->runs, 0), word))
        return kap_syntax_get_classic_spelling(cli, form) ? form->runs : form->name;
    return is_noun_of(form, word) ? form->name : NULL;
}

/* Returns the flag of this name that all commands have, or that of a form whose noun or verb is the first word. */
static const struct kap_flag *find_flag(const struct kap_invocation *in, const char *name)
{
    const struct kap_flag *f = kap_flags_find(kap_program_flags, name, strlen(name));
    const struct kap_syntax *form;
    for (size_t i = 0; !f && (form = kap_cli_get_form(in->cli, i)); i++) {
        if (in->nwords && !kap_syntax_find_spelling(in->cli, form, in->words[0]) && !is_verb_of(form, in->words[0]))
            continue;
        const struct kap_command *command = kap_cli_find_command(in->cli, kap_syntax_get_target(form));
        f = command && command->flags ? kap_flags_find(command->flags, name, strlen(name)) : NULL;
    }
    return f;
}

static void collect_words(struct kap_invocation *in)
{
    bool have_flags_ended = false;
    for (size_t i = 0; i < in->nargs; i++) {
        char *arg = in->args[i];
        if (in->open_flag) {
            in->open_flag = NULL;
        } else if (have_flags_ended || arg[0] != '-' || arg[1] == '\0') {
            in->words[in->nwords++] = arg;
        } else if (strcmp(arg, "--") == 0) {
            have_flags_ended = true;
        } else {
            const struct kap_flag *f = find_flag(in, arg + strspn(arg, "-"));
            in->open_flag = f && f->kind != KAP_FLAG_BOOL ? f : NULL;
        }
    }
}

/* Selects the form, unless one with at least as many words has been selected: `replay list` is not `replay`. */
static void select_form(struct kap_invocation *in, const struct kap_syntax *form, const char *spelling)
{
    if (!form->arguments || count_words(spelling) <= in->nspelled)
        return;
    in->form = form;
    in->spelling = kap_syntax_get_classic_spelling(in->cli, form) ? spelling : form->name;
    in->nspelled = count_words(spelling);
}

static bool begins_with(const struct kap_invocation *in, const char *spelling)
{
    for (size_t i = 0; i < count_words(spelling); i++)
        if (i == in->nwords || !kap_str_is(kap_syntax_get_word(spelling, i), in->words[i]))
            return false;
    return true;
}

struct kap_invocation kap_invocation_parse(const struct kap_cli *cli, char **args, size_t n)
{
    struct kap_invocation in = { cli, args, KAP_ARRAY(char *, n + 1), n };
    const struct kap_syntax *form;
    collect_words(&in);
    for (size_t i = 0; (form = kap_cli_get_form(cli, i)); i++) {
        if (begins_with(&in, kap_syntax_get_target(form)))
            select_form(&in, form, kap_syntax_get_target(form));
        if (in.nwords > 1 && is_noun_of(form, in.words[0]) && is_verb_of(form, in.words[1]))
            select_form(&in, form, form->name);
    }
    /* The reverse order comes last, because `show topic` shows the task whose ID is "topic". Only a
     * word too many for such a form, as in `show topic cpu`, makes the second word a noun. */
    const bool is_open = !in.form || (in.nwords > 2 && !strpbrk(in.form->arguments, " ."));
    for (size_t i = 0; is_open && in.nwords > 1 && (form = kap_cli_get_form(cli, i)); i++)
        if (is_noun_of(form, in.words[1]) && is_verb_of(form, in.words[0]))
            select_form(&in, form, form->name);
    return in;
}

void kap_invocation_done(struct kap_invocation *in)
{
    kap_free(in->words);
    *in = (struct kap_invocation){ 0 };
}

struct kap_str kap_invocation_get_values(const struct kap_invocation *in, size_t index)
{
    if (!in->form || !in->form->values || index < in->nspelled)
        return KAP_STR("");
    return kap_syntax_get_word(in->form->values, KAP_MIN(index - in->nspelled, count_words(in->form->values) - 1));
}
