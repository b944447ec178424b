/* Judges the receivers of a simulated site by the manual. Once the faults have ended, no receiver may differ from its
 * alerts for more than 30 s. After a refusal it has until the next reminder. */
#ifndef KAP_TESTS_SIM_RECEIVERS_ORACLE_H
#define KAP_TESTS_SIM_RECEIVERS_ORACLE_H

#include "site.h"

/* Runs the site, which must have no fault or silence, for some minutes. Returns a description of the first difference
 * that has lasted too long, or NULL if there is none. The caller frees it. */
char *oracle_find_difference(struct site *s);

#endif
