/* Runs the validation of definitions (api/validation/validation.h) for the commands `apply`, `check` and `define`, and
 * prints its results.
 *
 * A "proposal" is the validation's input: a JSON object with definitions by kind and ID. A "finding" is one of its
 * results: a JSON object with the kind and ID of a definition, a severity and a message. The program has one thread. */
#ifndef KAP_CMD_KAPACITOR_FINDINGS_H
#define KAP_CMD_KAPACITOR_FINDINGS_H

#include "definitions/definitions.h"

/* Returns a proposal with all definitions except silences, which the caller owns. If `is_complete` is set, the proposal
 * also lists each kind whose folder was read completely and without an error, so that the validation assumes that no
 * other definitions of that kind exist. */
json_t *findings_make_proposal(const struct definitions *all, bool is_complete);
/* Lets the server validate the proposal, and returns the array of findings, which the caller owns. If the request
 * fails, the proposal is validated locally, which finds only what needs no server. A warning about the failure is
 * printed, unless the server merely lacks this API. */
json_t *findings_fetch(struct kap_client *c, const json_t *proposal);
/* Returns the definition that the finding is about, or NULL if it is not in `all`, which must be sorted. */
struct definition *findings_find_subject(const struct definitions *all, const json_t *finding);
/* Returns true if the finding is an error, for which the server would refuse the definition, and false for a
 * warning. */
bool finding_is_error(const json_t *finding);
/* Returns true if the finding is only a suspicion. It is printed as "hint", and never changes the exit code. */
bool finding_is_hint(const json_t *finding);
/* Prints the finding to standard error, as in "PATH: warning: line 3 char 6: MESSAGE". `severity` is the word after the
 * path, and `path` may be NULL. */
void finding_print(const json_t *finding, const char *path, const char *severity);

#endif
