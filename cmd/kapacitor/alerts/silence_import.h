/* The command `kapacitor silence import`, which takes over the silences of an Alertmanager. The program has one
 * thread. */
#ifndef KAP_CMD_KAPACITOR_SILENCE_IMPORT_H
#define KAP_CMD_KAPACITOR_SILENCE_IMPORT_H

#include "client/http.h"

/* Copies the active and pending silences of the Alertmanager at `url` to the server, and ends the copies of those that
 * have expired there. Prints the counts, and returns the exit code. */
int kap_silences_import(struct kap_client *c, const char *url);

#endif
