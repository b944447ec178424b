/* Plants faults in a server, for the end-to-end tests. Loaded by LD_PRELOAD, it replaces functions of the server's
 * libraries, and crashes or hangs when it sees a marker in their arguments. It does so only while the file that
 * KAP_FAULTS_ARMED names exists, so a test can also remove the fault. */
#include "../../src/base/compat/libc.h"

#include <dlfcn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

void *curl_slist_append(void *list, const char *header);
double cbrt(double x);
void *json_loadb(const char *text, size_t n, size_t flags, void *error);
int sqlite3_open_v2(const char *path, void *db, int flags, const char *vfs);
int EVP_EncryptUpdate(void *cipher, unsigned char *out, int *nout, const unsigned char *in, int n);
void OPENSSL_cleanse(void *p, size_t n);
void planted_crash(void);
void planted_hang(void);

#define NEXT(function) ((__typeof__(&(function)))dlsym(RTLD_NEXT, #function))

static bool is_armed(void)
{
    const char *path = getenv("KAP_FAULTS_ARMED");
    return path && access(path, F_OK) == 0;
}

/* sanitizers.py recognises a planted crash by this address. */
static volatile int *volatile nowhere = (volatile int *)0x660;

__attribute__((noinline)) void planted_crash(void)
{
    if (is_armed())
        *nowhere = 1;
}

__attribute__((noinline)) void planted_hang(void)
{
    while (is_armed())
        usleep(100000);
}

/* A handler with this header. */
void *curl_slist_append(void *list, const char *header)
{
    if (strstr(header, "planted-crash"))
        planted_crash();
    return NEXT(curl_slist_append)(list, header);
}

/* A node whose expression gets these values. */
double cbrt(double x)
{
    if (x == 666)
        planted_crash();
    if (x == 667)
        planted_hang();
    return NEXT(cbrt)(x);
}

/* A definition with this text, when the control loop reads it. */
void *json_loadb(const char *text, size_t n, size_t flags, void *error)
{
    static const char marker[] = "planted-hang";
    if (gettid() == getpid() && n && memmem(text, n, marker, sizeof marker - 1))
        planted_hang();
    return NEXT(json_loadb)(text, n, flags, error);
}

/* The status 204 for a request with this unknown parameter, which the response names in a warning. */
ssize_t send(int fd, const void *data, size_t n, int flags)
{
    static const char status[] = "HTTP/1.1 204", marker[] = "planted-hang";
    if (n > sizeof status && strncmp(data, status, sizeof status - 1) == 0 &&
        memmem(data, n, marker, sizeof marker - 1))
        planted_hang();
    return NEXT(send)(fd, data, n, flags);
}

/* A database with this file beside it. */
int sqlite3_open_v2(const char *path, void *db, int flags, const char *vfs)
{
    char beside[4096];
    snprintf(beside, sizeof beside, "%s-planted-crash", path);
    if (access(beside, F_OK) == 0)
        planted_crash();
    return NEXT(sqlite3_open_v2)(path, db, flags, vfs);
}

/* A write to a database with this name, when it has come from the cluster's log. */
int memcmp(const void *a, const void *b, size_t n)
{
    static const char marker[] = "planted-entry", thread[] = "cluster input";
    static __typeof__(&memcmp) next;
    char name[16] = "";
    if (!next)
        next = NEXT(memcmp);
    if (n >= sizeof marker && next(a, marker, sizeof marker) == 0 && prctl(PR_GET_NAME, name) == 0 &&
        strcmp(name, thread) == 0)
        planted_crash();
    return next(a, b, n);
}

/* Hangs if the file "KAP_FAULTS_ARMED-MOMENT" exists, and deletes the file to report that. */
static void stop_at(const char *moment)
{
    char path[4096];
    if (!is_armed())
        return;
    snprintf(path, sizeof path, "%s-%s", getenv("KAP_FAULTS_ARMED"), moment);
    if (unlink(path) == 0)
        planted_hang();
}

/* The opening of a port. */
int listen(int fd, int backlog)
{
    if (backlog > SOMAXCONN) /* Only the HTTP port has so long a queue. */
        stop_at("before-listening");
    return NEXT(listen)(fd, backlog);
}

static _Thread_local const char *moment_after_storing;

/* The record of a request with an Idempotency-Key (api/v1/repeated_requests.c), when it is encrypted. It has the time
 * of arrival, the status or 0, and then the response or the intent, if there is one. */
int EVP_EncryptUpdate(void *cipher, unsigned char *out, int *nout, const unsigned char *in, int n)
{
    enum { STATUS_OFFSET = 9 };
    char name[16] = "";
    if (n > STATUS_OFFSET && prctl(PR_GET_NAME, name) == 0 && strncmp(name, "http", strlen("http")) == 0) {
        if (in[STATUS_OFFSET]) {
            stop_at("before-success");
        } else if (n > STATUS_OFFSET + 1) {
            moment_after_storing = "after-intent";
        } else {
            stop_at("before-arrival");
            moment_after_storing = "after-arrival";
        }
    }
    return NEXT(EVP_EncryptUpdate)(cipher, out, nout, in, n);
}

/* That record again, when it has been stored and the server wipes its copy. Before that, OpenSSL wipes the cipher. */
void OPENSSL_cleanse(void *p, size_t n)
{
    const char *moment = moment_after_storing;
    Dl_info caller;
    if (moment && dladdr(__builtin_return_address(0), &caller) && !strstr(caller.dli_fname, "libcrypto")) {
        moment_after_storing = NULL;
        stop_at(moment);
    }
    NEXT(OPENSSL_cleanse)(p, n);
}
