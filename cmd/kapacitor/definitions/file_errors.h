/* Words the error of a definition for the person who has written its YAML or JSON file. The API's messages
 * name Go types as Kapacitor 1.5.7 does, and have no line, because the server sees no file. */
#ifndef KAP_CMD_KAPACITOR_FILE_ERRORS_H
#define KAP_CMD_KAPACITOR_FILE_ERRORS_H

#include "base/containers/buf.h"

/* Returns the message in plain words, with a suggestion for an unknown key and with its line, as far as the file at
 * `path` shows them. `path` may be NULL. The caller frees the result. */
char *file_errors_explain(const char *path, const char *message);
/* Returns whether the comment "# kapacitor-accept" is in this line of a file's text, counted from 1, or alone in the
 * line before. The user has then accepted the warnings about that line. */
bool file_errors_is_accepted(struct kap_str text, size_t line);

#endif
