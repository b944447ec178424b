/* Reports the state of the server to the service manager, as systemd's units of Type=notify expect it: "READY=1",
 * "STOPPING=1". Protocol: https://www.freedesktop.org/software/systemd/man/sd_notify.html. Without a manager it
 * does nothing. */
#ifndef KAP_SERVER_SYSTEMD_NOTIFY_H
#define KAP_SERVER_SYSTEMD_NOTIFY_H

void kap_systemd_notify(const char *state);

#endif
