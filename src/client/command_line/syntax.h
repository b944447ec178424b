/* Describes the command line of a client, and finds the command that a user has typed.
 *
 * Users type `kapacitor NOUN VERB`, as in `kapacitor task list`. Each such form is a `struct kap_syntax`, from which
 * the help (help.h), the completion (completion.h) and the suggestions for mistyped names are made. It names the
 * `struct kap_command` that does the work, whose own spelling is accepted too. That spelling is shown to users only if
 * it is "classic", which means that the client of Kapacitor 1.x has it, such as `kapacitor list tasks`.
 *
 * A "word" is an argument that is neither a flag nor the value of one. All strings are borrowed. */
#ifndef KAP_CLIENT_SYNTAX_H
#define KAP_CLIENT_SYNTAX_H

#include "client/command_line/flags.h"
#include "client/http.h"

/* The code behind one or more forms of the command line. An array of these ends with an empty entry. */
struct kap_command {
    const char *name;
    /* The command's flags, ending with an empty entry, or NULL if it has none. */
    const struct kap_flag *flags;
    /* Runs the command and returns the program's exit code. `c` is the client for the server, and `self` is this entry.
     * `args` are the `n` arguments after the command's name. */
    int (*run)(struct kap_client *c, const struct kap_command *self, char **args, size_t n);
};

/* One form of the command line, or the heading of a noun. An array of these ends with an empty entry. */
struct kap_syntax {
    /* What the user types, such as "task list", and one line about its purpose. */
    const char *name, *summary;
    /* The placeholders that follow the name, and an example of them. Both are NULL in the heading of a noun. */
    const char *arguments, *example;
    /* The name of the command and its first arguments, such as "list tasks". It is NULL if that equals `name`. */
    const char *runs;
    /* The names of the command's flags that apply, separated by spaces. It is NULL if all apply. */
    const char *flags;
    /* What each word after the name can be, separated by spaces; the last item repeats. An item is a choice such as
     * "stream|batch", "<files>", or a kind of names.h such as "<tasks>". A kind with a question mark, "<tasks>?", is
     * completed, but gets no suggestion after a failure. */
    const char *values;
    /* Further paragraphs of the help, or NULL. */
    const char *details;
};

/* A section of the help. An array of these ends with an empty entry. */
struct kap_syntax_group {
    const char *title;
    const struct kap_syntax *forms;
};

/* The whole command line of a program. */
struct kap_cli {
    const char *program;
    const struct kap_syntax_group *groups;
    /* The arrays of commands, ending with NULL. */
    const struct kap_command *const *commands;
    /* The overview of the help lists each verb, and not only the nouns. */
    bool lists_verbs;
    /* The text that ends the overview. */
    const char *epilogue;
    /* The names of the commands whose spelling is classic, separated by spaces, or NULL. */
    const char *classic_commands;
};

/* A command line that has been matched with the forms. Release it with kap_invocation_done(). */
struct kap_invocation {
    const struct kap_cli *cli;
    /* The arguments, and the words among them. The array `words` is owned. */
    char **args, **words;
    size_t nargs, nwords;
    /* The form that the first words select, or NULL if there is none. */
    const struct kap_syntax *form;
    /* The form's classic spelling if the user has chosen that, or else its `name`. */
    const char *spelling;
    /* The number of words that have selected the form. */
    size_t nspelled;
    /* The last argument if it is a flag that lacks its value, or else NULL. */
    const struct kap_flag *open_flag;
};

/* Matches the arguments after the program's name. Unless they spell a form exactly, a noun may also be in the plural
 * and follow its verb. "delete" and "remove" mean the same, and "rule", "schedule" and "show" are second names of
 * "task", "oncall" and "why". */
struct kap_invocation kap_invocation_parse(const struct kap_cli *cli, char **args, size_t n);
void kap_invocation_done(struct kap_invocation *in);
/* Returns the item of the form's `values` for the word with this index, or "" if there is none. */
struct kap_str kap_invocation_get_values(const struct kap_invocation *in, size_t index);

/* Returns the form or heading with this index in the order of the help, or NULL after the last. */
const struct kap_syntax *kap_cli_get_form(const struct kap_cli *cli, size_t index);
/* Returns the command that the first word of `spelling` names, or NULL. */
const struct kap_command *kap_cli_find_command(const struct kap_cli *cli, const char *spelling);
/* Returns the name and the first arguments of the form's command. */
const char *kap_syntax_get_target(const struct kap_syntax *form);
/* Returns the form's `runs` if that spelling is classic, or else NULL. */
const char *kap_syntax_get_classic_spelling(const struct kap_cli *cli, const struct kap_syntax *form);
/* Returns the spelling of the form to show to a user whose first word is `word`. Returns NULL if no spelling of the
 * form begins with that word, or for a heading. */
const char *kap_syntax_find_spelling(const struct kap_cli *cli, const struct kap_syntax *form, const char *word);
/* Returns the flag with this index among those that apply to the form, or NULL after the last. */
const struct kap_flag *kap_syntax_get_flag(const struct kap_cli *cli, const struct kap_syntax *form, size_t index);
/* Returns the item with this index of a text that is separated by spaces, or "" after the last. `text` may be NULL. */
struct kap_str kap_syntax_get_word(const char *text, size_t index);

#endif
