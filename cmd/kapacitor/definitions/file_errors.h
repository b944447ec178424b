/* Words the error of a definition for the person who has written its YAML or JSON file. The API's messages
 * name Go types as Kapacitor 1.5.7 does, and have no line, because the server sees no file. */
#ifndef KAP_CMD_KAPACITOR_FILE_ERRORS_H
#define KAP_CMD_KAPACITOR_FILE_ERRORS_H

/* Returns the message in plain words, with a suggestion for an unknown key and with its line, as far as the file at
 * `path` shows them. `path` may be NULL. The caller frees the result. */
char *file_errors_explain(const char *path, const char *message);

#endif
