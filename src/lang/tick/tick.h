/* TICKscript, the language in which users define tasks: parsing, formatting, template variables, and evaluation into a
 * graph of nodes (lang/pipeline/graph.h). A script looks like this:
 *   var limit = 90
 *   stream|from().measurement('cpu')|alert().crit(lambda: "usage" > limit)
 *
 * A script is parsed once and can then be formatted, inspected and evaluated any number of times. A template is a
 * script from which several tasks are made, each with its own values for the variables.
 *
 * Error messages are word for word those of Kapacitor 1.5.7, without the prefix "invalid TICKscript: " that the API
 * adds. Further help is therefore returned separately, in struct kap_tick_hint. Exceeding one of the limits below fails
 * with KAP_ELIMIT.
 *
 * Ownership: the caller frees what it has parsed. Threads: a parsed script is read-only, so any thread may use it. */
#ifndef KAP_LANG_TICK_TICK_H
#define KAP_LANG_TICK_TICK_H

#include "base/encoding/json.h"
#include "lang/pipeline/graph.h"

#include <jansson.h>

/* Maximum size of a script. */
#define KAP_TICK_SCRIPT_BYTES (1024 * 1024)
#define KAP_TICK_NESTING 500 /* Maximum nesting of parentheses and calls. */
#define KAP_TICK_DEPTH 5000  /* Maximum depth of an expression tree. Each operator of a + b + c adds a level. */
/* Maximum number of tree nodes in a lambda once its variables are substituted. */
#define KAP_TICK_LAMBDA_NODES 100000

struct kap_tick_script;

/* Parses a script; the text is copied. A syntax error reads: parser: unexpected ) line 2 char 12 in "..". expected:
 * .. */
enum kap_status kap_tick_parse(struct kap_str text, struct kap_tick_script **ret, struct kap_error *err);
void kap_tick_script_free(struct kap_tick_script *s); /* Accepts NULL. */

/* Appends the script in its canonical layout. Formatting the result again gives the same text. */
void kap_tick_format(const struct kap_tick_script *s, struct kap_buf *out);

/* Returns whether the script's chains start from `stream` or from `batch`, or KAP_TASK_INVALID if from neither or
 * both. */
enum kap_task_type kap_tick_task_type(const struct kap_tick_script *s);
/* Points `ret` at the databases and retention policies of the dbrp statements, in order, and returns their number. They
 * belong to `s`. */
size_t kap_tick_dbrps(const struct kap_tick_script *s, const struct kap_dbrp **ret);

/* A single parsed expression, written as after "lambda:" in a script. A handler's match condition is an example. */
struct kap_tick_lambda;
/* Parses one expression. The caller frees the result. */
enum kap_status kap_tick_lambda_parse(struct kap_str text, struct kap_tick_lambda **ret, struct kap_error *err);
void kap_tick_lambda_free(struct kap_tick_lambda *l); /* Accepts NULL. */
/* Returns the expression tree, which belongs to `l`. kap_lambda_new() copies what it needs from it. */
const struct kap_expr *kap_tick_lambda_expr(const struct kap_tick_lambda *l);

/* --- Variables --- */

enum kap_var_type {
    KAP_VAR_BOOL,
    KAP_VAR_INT,
    KAP_VAR_FLOAT,
    KAP_VAR_STRING,
    KAP_VAR_REGEX,
    KAP_VAR_DURATION,
    KAP_VAR_LAMBDA,
    KAP_VAR_LIST,
    KAP_VAR_STAR,
};

/* A variable that a script declares, or a value that a task supplies for one. */
struct kap_tick_var {
    struct kap_str name, description;
    enum kap_var_type type;
    bool has_value; /* False if the variable is declared with a type only. */
    union {
        bool b;
        int64_t i; /* An int, or a duration in nanoseconds. */
        double f;
        struct kap_str s;              /* A string, the pattern of a regex, or the text of a lambda. */
        const struct kap_expr *lambda; /* A lambda's tree, used instead of `s` while the script is being evaluated. */
        struct {
            struct kap_tick_var *v; /* The items of a list. Their names are empty. */
            size_t n;
        } list;
    };
};

struct kap_tick_vars {      /* A set of variables. It owns their data, which are in `arena`. */
    struct kap_tick_var *v; /* Sorted by name. */
    size_t n;
    struct kap_arena *arena;
};

void kap_tick_vars_done(struct kap_tick_vars *v); /* Frees the contents, but not the struct. */
/* Returns the variable with this name, or NULL. */
const struct kap_tick_var *kap_tick_vars_find(const struct kap_tick_vars *v, struct kap_str name);
/* Reads variables from {"NAME": {"type": "int", "value": 7, "description": ".."}, ..}. A duration is a number of
 * nanoseconds or a string such as "90s". NULL or a JSON null gives an empty set. The caller frees the result with
 * kap_tick_vars_done().
 *
 * Two statuses let the API respond like Kapacitor 1.5.7. KAP_EINVAL is for input that it rejects as "invalid JSON".
 * KAP_ESTATE is for a value that it decodes at first, and only later finds not to fit its type. Lists that are nested
 * too deeply fail with KAP_ELIMIT. */
enum kap_status kap_tick_vars_from_json(const json_t *json, struct kap_tick_vars *ret, struct kap_error *err);
/* Like kap_tick_vars_from_json(), for JSON text. */
enum kap_status kap_tick_vars_parse(struct kap_str json, struct kap_tick_vars *ret, struct kap_error *err);
/* Writes variables in the form that kap_tick_vars_from_json() reads, with durations in nanoseconds. Set `declared` for
 * the declarations of a template, in which the value of a star is {"typeOf":"star"} instead of null. */
void kap_tick_vars_json(struct kap_json *j, const struct kap_tick_vars *v, bool declared);

/* --- Evaluation --- */

struct kap_tick_hint {   /* Help that accompanies an error message: the position of the mistake and a suggestion. */
    int line, character; /* Position in the script, counted from 1, or 0 if it is unknown. */
    char text[256];      /* A suggestion such as: did you mean "from"? It may be empty. */
};

/* The settings for kap_tick_eval(). */
struct kap_tick_options {
    /* The types of nodes and handlers that the script may use. */
    const struct kap_registry *registry;
    /* The type of the task. With KAP_TASK_INVALID it is taken from the script. */
    enum kap_task_type type;
    /* Values that override or supply those of the script's variables. May be NULL. */
    const struct kap_tick_vars *vars;
    /* The defaults for deadman() alerts. NULL means kap_deadman_default. */
    const struct kap_deadman *deadman;
    /* The script is a template. Typed variables without a value get a zero value, and a script that creates no nodes is
     * accepted. */
    bool is_template;
    /* Called for each part of the script that cannot work, such as a lambda or an alert template. These are only
     * warnings, because Kapacitor 1.5.7 accepts them and fails when the task is enabled or data arrive. May be NULL. */
    void (*warn)(void *ctx, int line, int character, const char *message);
    void *warn_ctx;
    /* The first part that cannot work is an error. */
    bool strict;
};

/* Evaluates the script into a checked graph, to which the caller gets a reference. `vars` receives the declared
 * variables with their defaults, and `hint` receives help for an error; both may be NULL. `vars` is set only on
 * success, and the caller frees it with kap_tick_vars_done(). Fails with "invalid task type: invalid" if neither the
 * options nor the script determine the type. */
enum kap_status kap_tick_eval(struct kap_tick_script *s, const struct kap_tick_options *opt, struct kap_graph **ret,
                              struct kap_tick_vars *vars, struct kap_tick_hint *hint, struct kap_error *err);

/* Appends the line of the script that an error refers to, with a caret below the mistake:
 *       3 |     |from(
 *         |      ^
 * The position is taken from `message` ("line 3 char 9"), or else from `hint`, which may be NULL. Returns false and
 * appends nothing if there is no position. */
bool kap_tick_error_excerpt(struct kap_buf *out, struct kap_str script, const char *message,
                            const struct kap_tick_hint *hint);

/* The range of a script that an error refers to, which an editor can underline and correct. */
struct kap_tick_mistake {
    /* Start of the range, counted from 1, with `character` in bytes. Both are 0 if it is unknown. */
    int line, character;
    /* Length of the range in bytes. */
    size_t length;
    /* The text that probably belongs in the range instead, or "" if none is known. */
    char correction[64];
};

/* Locates the mistake that an error's `message` and `hint` describe. `hint` must not be NULL. */
void kap_tick_find_mistake(struct kap_str script, const char *message, const struct kap_tick_hint *hint,
                           struct kap_tick_mistake *ret);

/* --- Support for editors --- */

/* A number or duration that users typically tune: the value of a variable, or a threshold in the condition of an
 * alert. */
struct kap_tick_value {
    struct kap_str name;  /* Name of the variable. It is empty for a threshold. */
    struct kap_str label; /* The comment above the variable, or the comparison that contains the threshold. */
    const char *level;    /* The alert method with the condition, such as "warn". NULL for a variable. */
    enum kap_type type;
    struct kap_str text; /* The value as it is written in the script. */
    int line, character; /* Position of `text`, counted from 1, with `character` in bytes. */
};
/* Points `ret` at the tunable values in the order of the script, and returns their number. The result is valid as long
 * as both `s` and `arena`. */
size_t kap_tick_find_values(const struct kap_tick_script *s, struct kap_arena *arena,
                            const struct kap_tick_value **ret);

/* Writes all nodes, properties, handlers and functions that scripts may use, each with one sentence of documentation:
 *   {"nodes": [{"name", "arguments", "about", "properties": [..]}], "handlers": [..], "functions": [..]} */
void kap_tick_write_vocabulary(const struct kap_registry *registry, struct kap_json *j);

/* The default [deadman] settings of Kapacitor 1.5.7. */
extern const struct kap_deadman kap_deadman_default;

#endif
