/* The command `kapacitor task top`, which shows the processor time and memory that tasks use on the one member that
 * -url names. It fetches the tasks' cost counters before and after an interval, and kap_format_top() prints the usage
 * between the two samples. */
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "commands.h"

#include <time.h>

/* The values of the flags. Each is NULL if the flag is not given. */
static const char *interval, *rounds;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "interval", &interval, "How long to measure. Default: 2s." },
    { KAP_FLAG_STRING, "rounds", &rounds, "Number of measurements; 0: until interrupted. Default: 1." },
    { 0 },
};

/* Fetches the cost counters of the matching tasks as a new array, and sets `*at_ns` to the monotonic time of this
 * sample. */
static enum kap_status sample_costs(struct kap_client *c, char **patterns, size_t n, json_t **ret, int64_t *at_ns,
                                    struct kap_error *err)
{
    const enum kap_status st = kap_command_list(c, "/tasks", "tasks", patterns, n, "&fields=cost", ret, err);
    *at_ns = kap_clock_mono(&kap_clock_system);
    return st;
}

static void sleep_for(int64_t ns)
{
    struct timespec left = { .tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000 };
    while (nanosleep(&left, &left) != 0)
        continue;
}

/* Waits for `wait_ns`, takes a sample, and prints the usage since the sample `*before`, which was taken at `*at_ns`.
 * Then replaces both by the new sample and its time. */
static enum kap_status show_round(struct kap_client *c, char **args, size_t n, int64_t wait_ns, json_t **before,
                                  int64_t *at_ns, struct kap_error *err)
{
    json_t *now = NULL;
    int64_t now_ns;
    sleep_for(wait_ns);
    KAP_TRY(sample_costs(c, args, n, &now, &now_ns, err));
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_format_top(*before, now, (double)(now_ns - *at_ns) / 1e9, &out);
    json_decref(*before);
    *before = now;
    *at_ns = now_ns;
    (void)kap_program_print(&out);
    return KAP_OK;
}

static int run_top(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    int64_t wait_ns = INT64_C(2000000000), count = 1;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (interval && (kap_duration_parse_go(kap_str(interval), &wait_ns, NULL) != KAP_OK || wait_ns <= 0))
        return kap_command_usage_error("-interval is a duration such as 10s");
    if (rounds && (!kap_str_to_i64(kap_str(rounds), &count) || count < 0))
        return kap_command_usage_error("-rounds is a number");
    json_t *before = NULL;
    int64_t at_ns;
    enum kap_status st = sample_costs(c, args, n, &before, &at_ns, &err);
    for (int64_t i = 0; st == KAP_OK && (count == 0 || i < count); i++)
        st = show_round(c, args, n, wait_ns, &before, &at_ns, &err);
    json_decref(before);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

const struct kap_command kap_top_commands[] = {
    { "top", flags, run_top },
    { 0 },
};
