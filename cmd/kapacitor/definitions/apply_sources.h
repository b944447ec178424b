/* Lets `kapacitor apply` compare three states of a definition: its file, that file as it was last applied, and the
 * server's version. For the second, the server keeps an "applied record" with digests (config/definitions/sources.h).
 *
 * A definition is known here by its folder and its ID, such as "people" and "ann", or "config" and "slack/db". An
 * "edit" is a change on the server since the last apply. The "owner" is the name in a directory's owner.txt, or else
 * empty. A plan is "blind" for a folder if the login may not see its secrets: it then reads none, and relies on the
 * records. A server without records, such as Kapacitor 1.x, has no edits and no owners. The program has one thread. */
#ifndef KAP_CMD_KAPACITOR_APPLY_SOURCES_H
#define KAP_CMD_KAPACITOR_APPLY_SOURCES_H

#include "client/http.h"

#define SOURCES_OWNER_FILE "owner.txt"

/* What one run knows about its files. Its JSON objects have the form {FOLDER: {ID: ..}}. */
struct sources {
    /* These two are the flags -plan and -overwrite, which the caller sets. */
    bool is_plan, overwrites;
    char *owner;
    /* The server's records, and its response to the comparison of `files` with them. */
    json_t *records, *comparison;
    /* The digests of this run's files, and of those among them that the server's definitions now equal. */
    json_t *files, *confirmed;
    /* Says for each folder whether the login may change it. It is NULL if the server keeps no records. */
    json_t *may_change;
};

/* What the server knows about the last apply of one definition. The pointers are borrowed from struct sources. */
struct source_history {
    bool is_recorded;
    /* The file and the owner of the last apply, or "". */
    const char *file, *owner;
    /* The file is unchanged apart from its secrets, and these are unchanged. */
    bool is_same_file, has_same_secrets;
    /* The edit, which has "user" and "time" if the audit log knows them, or NULL if there is none. */
    const json_t *edit;
    /* The edit stays, because the file is unchanged. */
    bool keeps_edit;
};

/* Reads the owner of the directory, and fetches the records. Call sources_done() also after a failure. */
enum kap_status sources_fetch(struct sources *s, struct kap_client *c, const char *dir, struct kap_error *err);
/* Returns sources with the same records and flags, and without files. The caller calls sources_done(). */
struct sources sources_copy_records(const struct sources *s);
void sources_done(struct sources *s);
bool sources_is_blind(const struct sources *s, const char *folder);
/* Returns whether any definition has a record. */
bool sources_has_records(const struct sources *s);
/* Returns whether this directory or any definition has an owner, so that the directory is only a part of the site. */
bool sources_has_owners(const struct sources *s);

/* Adds the definition of a file. `masked` is its content without secrets, and `unresolved` has its references to
 * secrets, or is NULL. Users who may only read can test guesses of these, so neither may have a secret. */
void sources_add_file(struct sources *s, const char *folder, const char *id, const char *file, const json_t *masked,
                      const json_t *unresolved);
/* Adds the content with its secrets to a definition from sources_add_file(). The second function is for a password,
 * whose digest is as slow to compute as the server's hash of it. */
void sources_add_secrets(struct sources *s, const char *folder, const char *id, const json_t *content);
void sources_add_password(struct sources *s, const char *folder, const char *id, struct kap_str password);
/* Has the server compare all added files with its records. */
enum kap_status sources_compare(struct sources *s, struct kap_client *c, struct kap_error *err);

struct source_history sources_get_history(const struct sources *s, const char *folder, const char *id);
/* Fails if a directory with another owner has applied the definition, unless the run overwrites. Directories may share
 * an equal section of the configuration, which keeps its owner. Call it after sources_compare(). */
enum kap_status sources_check_owner(const struct sources *s, const char *folder, const char *id, struct kap_error *err);
/* Appends " by USER at TIME", or nothing if the author of the edit is not known. */
void sources_describe_edit(const json_t *edit, struct kap_buf *out);

/* Notes that the server's definition equals its file. */
void sources_confirm(struct sources *s, const char *folder, const char *id);
/* Stores the records of the confirmed definitions. A failure is only a warning. */
void sources_store(const struct sources *s, struct kap_client *c);

#endif
