/* Asks the validation (api/validation/validation.h) about definitions, and prints what it finds. */
#ifndef KAP_CMD_KAPACITOR_FINDINGS_H
#define KAP_CMD_KAPACITOR_FINDINGS_H

#include "definitions.h"

/* The caller's. `is_complete`: no other definitions will exist of the kinds whose folders were read without an error. */
json_t *findings_make_proposal(const struct definitions *all, bool is_complete);
/* The caller's. With a server that has no validation, only what needs no server is found. */
json_t *findings_fetch(struct kap_client *c, const json_t *proposal);
/* The definition that the finding is about; NULL: it is not among these. */
struct definition *findings_find_subject(const struct definitions *all, const json_t *finding);
bool finding_is_error(const json_t *finding);
/* "PATH: warning: line 3 char 6: .." on standard error. `path` may be NULL. */
void finding_print(const json_t *finding, const char *path, const char *severity);

#endif
