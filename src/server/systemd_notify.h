/* Reports the state of the server to the service manager, as systemd expects from a unit of Type=notify. The protocol
 * is described at https://www.freedesktop.org/software/systemd/man/sd_notify.html. Thread-safe. */
#ifndef KAP_SERVER_SYSTEMD_NOTIFY_H
#define KAP_SERVER_SYSTEMD_NOTIFY_H

/* Sends `state`, such as "READY=1", "STOPPING=1" or "WATCHDOG=1". Does nothing if no service manager has started the
 * process, and ignores errors. */
void kap_systemd_notify(const char *state);

#endif
