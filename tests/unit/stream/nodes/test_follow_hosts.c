/* A differential test: random scripts run on random series as they are, and with rare(), with which no alert follows a
 * changed tag. In the first run no event may be missing, and no alert may be closed while it is open in the second.
 *
 * Where the generator has changed a tag, the old group's alert stays open for ever with rare(). There an alert must be
 * open only if it is also open in a third run, in which the tag has kept its value. */
#include "stream/nodes/lifecycle_world.h"

#include "seeded.h"

enum { MINUTES = 300, THINGS = 4, IDS = THINGS + 1 };
/* After a change of a tag, a deadman needs up to two intervals to report the new group. */
enum { DELAY_MINUTES = 4 };

enum shape { POLLER, RESULT_TAG, JOBS, EVENTS, CONTAINERS, SKEWED_CLOCKS, SHAPES };
enum report { NOTHING, GOOD, BAD };

/* What the things of one host report in each minute. */
struct story {
    enum shape shape;
    char *script, *rare_script;
    enum report reports[MINUTES][THINGS];
    int64_t skews_ns[THINGS];
    /* The minutes at which the host changes its team, and at which the task restarts. Each is MINUTES for never. */
    int move_minute, restart_minute;
    /* The script selects by the tag `result`, so a change of it is the failure itself. */
    bool selects_result;
};

struct outcome {
    enum kap_level levels[MINUTES][IDS];
    /* A line for each event that is not OK. */
    struct kap_buf events;
};

static struct outcome *recording;

static int pick(struct kap_random *r, int count)
{
    return (int)kap_random_below(r, (uint64_t)count);
}

static void make_script(struct kap_random *r, struct story *s)
{
    static const char *const groupings[] = { "*", "'host', 'team', 'name'", "'team', 'name'",
                                             "'host', 'team', 'slot'" };
    static const char *const rules[] = {
        "|where(lambda: \"result\" == 'success')|deadman(0.0, 2m)",
        "|deadman(0.0, 2m, lambda: \"result\" == 'success')",
        "|where(lambda: \"v\" < 90)|deadman(0.0, 2m)",
        "|deadman(0.0, 2m)",
        LIMIT,
        ".rare()" LIMIT,
        "|changeDetect('v')" LIMIT,
        "|difference('v').as('v')" LIMIT,
        "|stateCount(lambda: \"v\" > 90)|alert().crit(lambda: \"state_count\" > 5)",
        "|stateDuration(lambda: \"v\" > 90).unit(1m)|alert().crit(lambda: \"state_duration\" > 30)",
        "|window().period(5m).every(1m)|sum('v')|alert().crit(lambda: \"sum\" > 400)",
        "|window().period(10m).every(5m)" LIMIT,
        "|barrier().idle(3m)|window().period(3m).every(3m)|count('v')|alert().crit(lambda: \"count\" < 1)",
    };
    const int rule = pick(r, KAP_COUNT(rules));
    const char *grouping = groupings[pick(r, KAP_COUNT(groupings))];
    const char *id = pick(r, 2) ? "{{ index .Tags \"name\" }}" : "";
    s->selects_result = rule < 3;
    KAP_AUTO_FREE char *rest = kap_asprintf("%s.id('id%s').message('-')%s.topic('ops')", rules[rule], id,
                                            pick(r, 4) ? ".stateChangesOnly()" : "");
    s->script = kap_asprintf(FROM("%s") "%s", grouping, rest);
    s->rare_script = kap_asprintf(FROM("%s") ".rare()%s", grouping, rest);
}

/* Fills in periods in which the thing is good, bad or silent. */
static void make_phases(struct kap_random *r, struct story *s, int thing, int from, int to)
{
    for (int minute = from; minute < to;) {
        const enum report report = minute == from ? GOOD + pick(r, 2) : pick(r, 3);
        for (int left = 1 + pick(r, pick(r, 2) ? 8 : 120); left > 0 && minute < to; left--)
            s->reports[minute++][thing] = report;
    }
}

static void make_job(struct kap_random *r, struct story *s, int thing)
{
    const int period = 70 + pick(r, 60);
    for (int start = pick(r, 30); start < MINUTES - 5; start += period) {
        const int retries = pick(r, 2) * pick(r, 5);
        for (int i = 0; i <= retries; i++)
            s->reports[start + i][thing] = retries ? BAD : GOOD;
    }
}

static void make_story(struct kap_random *r, struct story *s)
{
    s->shape = (enum shape)pick(r, SHAPES);
    s->move_minute = pick(r, 4) ? MINUTES : pick(r, MINUTES);
    s->restart_minute = pick(r, 2) ? MINUTES : pick(r, MINUTES);
    make_script(r, s);
    for (int minute = 0; minute < MINUTES && s->shape != EVENTS; minute++)
        s->reports[minute][0] = GOOD;
    for (int thing = 1, born = 0; thing < THINGS; thing++) {
        if (s->shape == JOBS) {
            make_job(r, s, thing);
        } else if (s->shape == EVENTS) {
            for (int left = 1 + pick(r, 2); left > 0; left--)
                s->reports[pick(r, MINUTES)][thing] = BAD;
        } else if (s->shape == CONTAINERS) {
            const int death = born + 5 + pick(r, 60);
            make_phases(r, s, thing, born, death);
            born = death + pick(r, pick(r, 2) ? 2 : 30);
        } else {
            make_phases(r, s, thing, 0, MINUTES);
        }
        s->skews_ns[thing] = s->shape == SKEWED_CLOCKS ? (3 - pick(r, 3) * 150) * KAP_MINUTE : 0;
    }
}

static void record_event(const struct kap_event *ev)
{
    if (ev->level != KAP_LEVEL_OK)
        kap_buf_addf(&recording->events, "%.*s of %.*s at minute %lld;\n", KAP_STR_ARG(ev->id), KAP_STR_ARG(ev->group),
                     (long long)((ev->time_ns - START_NS) / KAP_MINUTE));
}

static void write_reports(const struct story *s, int minute, bool changes_tags)
{
    for (int thing = 0; thing < THINGS; thing++) {
        const enum report report = s->reports[minute][thing];
        if (report == NOTHING)
            continue;
        const bool is_timeout = s->shape == RESULT_TAG && report == BAD && (changes_tags || s->selects_result);
        KAP_AUTO_FREE char *line = kap_asprintf("m,host=a,team=%s,name=%d,slot=%d,result=%s v=%d %lld",
                                                changes_tags && minute >= s->move_minute ? "web" : "db", thing, thing,
                                                is_timeout ? "timeout" : "success", report == BAD ? 99 : 1,
                                                (long long)read_clock(NULL) + s->skews_ns[thing]);
        script_write(w.runner, line);
    }
}

static void play_story(const struct story *s, const char *script, bool changes_tags, struct outcome *ret)
{
    static const char *const ids[IDS] = { "id0", "id1", "id2", "id3", "id" };
    begin_with(script, 0);
    recording = ret;
    w.on_event = record_event;
    for (int minute = 0; minute < MINUTES; minute++) {
        write_reports(s, minute, changes_tags);
        kap_runner_advance(w.runner, read_clock(NULL) + KAP_MINUTE);
        if (minute == s->restart_minute)
            define(w.script);
        for (int i = 0; i < IDS; i++)
            ret->levels[minute][i] = get_level(ids[i]);
    }
    free_world();
}

static void compare_runs(struct kap_random *r)
{
    struct story s = { 0 };
    struct outcome on = { 0 }, off = { 0 }, unchanged = { 0 };
    make_story(r, &s);
    const bool has_changes = s.move_minute < MINUTES || (s.shape == RESULT_TAG && !s.selects_result);
    play_story(&s, s.script, true, &on);
    play_story(&s, s.rare_script, true, &off);
    play_story(&s, s.rare_script, false, &unchanged);
    for (int i = 0; i < IDS; i++)
        for (int minute = 0, missing = 0; minute < MINUTES; minute++) {
            missing = on.levels[minute][i] < KAP_MIN(off.levels[minute][i], unchanged.levels[minute][i]) ? missing + 1
                                                                                                         : 0;
            if (missing > (has_changes ? DELAY_MINUTES : 0))
                fail_msg("alert %d is not open at minute %d (shape %d, move at %d): %s", i, minute, s.shape,
                         s.move_minute, s.script);
        }
    char *rest = has_changes ? NULL : off.events.p;
    for (const char *line; (line = strsep(&rest, "\n")) && *line;)
        if (!on.events.n || !strstr(on.events.p, line))
            fail_msg("an event is missing (shape %d): %s %s", s.shape, line, s.script);
    kap_buf_done(&on.events);
    kap_buf_done(&off.events);
    kap_buf_done(&unchanged.events);
    kap_free(s.script);
    kap_free(s.rare_script);
}

TEST(following_hosts_loses_no_alert)
{
    for_seeds(100, compare_runs);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
