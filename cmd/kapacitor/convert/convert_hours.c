/* The part of `kapacitor convert` that turns the active and mute time intervals of an Alertmanager route into the
 * fields "hours" and "zone" of a handler. convert.h declares the two exported functions. convert_check_interval()
 * validates one named interval. convert_hours() sets those fields for one route, and returns false if the route is
 * muted at all times.
 *
 * The intervals are combined in a bitmap of all minutes of a week, which is then written as ranges such as "mon-fri
 * 08:00-18:00". A named interval is a list of "parts", each with weekdays, times and a time zone. What a handler cannot
 * express, such as dates or a second zone, is reported to the user as a "loss" and mutes nothing.
 *
 * A node is a value in alertmanager.yml. To "take" a key is to read its node and mark it as used, so that it is not
 * reported as unconverted at the end. */
#include "convert/convert.h"

#include "alerts/silences/time_window.h"
#include "base/time/zone_names.h"

enum { DAYS_PER_WEEK = 7, MINUTES_PER_DAY = 24 * 60 };

/* A set of minutes of the week. */
struct week {
    /* For each minute of the day, the weekdays on which it is in the set. Bit 0 is Sunday. */
    unsigned char days[MINUTES_PER_DAY];
    /* The time zone, or NULL if no interval has depended on one yet. */
    const char *zone;
};

#define ALL_DAYS ((1U << DAYS_PER_WEEK) - 1)

/* Returns the number of the weekday, where Sunday is 0, or -1 if the name is unknown. */
static int find_weekday(struct kap_str name)
{
    static const char *const names[DAYS_PER_WEEK] = { "sunday",   "monday", "tuesday", "wednesday",
                                                      "thursday", "friday", "saturday" };
    int day = DAYS_PER_WEEK - 1;
    while (day >= 0 && !kap_str_is_nocase(name, names[day]))
        day--;
    return day;
}

/* Returns the weekdays of a part as bits. Its list has names and ranges such as "monday:friday"; without one, all days
 * count. */
static unsigned take_weekdays(struct conversion *cv, struct node *part)
{
    const struct node *list = node_take(cv, part, "weekdays", NODE_LIST);
    unsigned days = list ? 0 : ALL_DAYS;
    for (struct node *n = list ? list->first : NULL; n; n = n->next) {
        const size_t colon = strcspn(n->text, ":");
        const int from = find_weekday(kap_strn(n->text, colon)),
                  to = n->text[colon] ? find_weekday(kap_str(n->text + colon + 1)) : from;
        if (!node_use(cv, n, NODE_TEXT) || from < 0 || to < from)
            convert_report_error(cv, n, "\"%s\" is no day, or range within sunday:saturday", n->text);
        else
            days |= (2U << to) - (1U << from);
    }
    return days;
}

/* Returns the time "HH:MM" under `key` in minutes since midnight. If it is invalid, records an error and returns 0. */
static int take_minute(struct conversion *cv, struct node *range, const char *key)
{
    const char *text = node_take_text(cv, range, key);
    int64_t hour, minute;
    if (strlen(text) == 5 && text[2] == ':' && kap_str_to_i64(kap_strn(text, 2), &hour) &&
        kap_str_to_i64(kap_str(text + 3), &minute) && hour >= 0 && minute >= 0 && minute < 60 &&
        hour * 60 + minute <= MINUTES_PER_DAY)
        return (int)(hour * 60 + minute);
    convert_report_error(cv, range, "%s must be a time from 00:00 to 24:00, not \"%s\"", key, text);
    return 0;
}

/* Returns the name of the part's time zone, which is UTC by default. An unknown zone records an error. */
static const char *take_zone(struct conversion *cv, struct node *part)
{
    const struct node *location = node_take(cv, part, "location", NODE_TEXT);
    struct kap_tz *tz = NULL;
    struct kap_error err;
    if (!location || !*location->text)
        return "UTC";
    if (kap_zone_load_typed(kap_str(location->text), &tz, &err) != KAP_OK)
        convert_report_error(cv, location, "%s", err.msg);
    kap_tz_free(tz);
    return location->text;
}

/* Sets `*ret` to the minutes that one part covers, ignoring its dates. */
static void take_week(struct conversion *cv, struct node *part, struct week *ret)
{
    const unsigned days = take_weekdays(cv, part);
    const struct node *times = node_take(cv, part, "times", NODE_LIST);
    const char *zone = take_zone(cv, part);
    ret->zone = times || days != ALL_DAYS ? zone : NULL;
    memset(ret->days, times ? 0 : (int)days, MINUTES_PER_DAY);
    for (struct node *range = times ? times->first : NULL; range; range = range->next) {
        (void)node_use(cv, range, NODE_MAP);
        const int from = take_minute(cv, range, "start_time"), to = take_minute(cv, range, "end_time");
        if (from >= to)
            convert_report_error(cv, range, "start_time must be before end_time");
        else
            memset(ret->days + from, (int)days, (size_t)(to - from));
    }
}

/* Returns true if the list under "days_of_month" or "months" has a range with all of them. */
static bool has_whole_range(const struct node *list)
{
    static const char *const days[] = { "1:31", "1:-1", NULL }, *const months[] = { "1:12", "january:december", NULL };
    const char *const *whole = strcmp(list->key, "months") == 0 ? months : days;
    for (; *whole && strcmp(list->key, "years") != 0; whole++)
        for (const struct node *n = list->first; n; n = n->next)
            if (strcasecmp(n->text, *whole) == 0)
                return true;
    return false;
}

/* Reports a loss for each restriction of the part to days of the month, months or years. Returns true if there is
 * any. */
static bool report_dates(struct conversion *cv, struct node *part, bool mutes)
{
    static const char *const keys[] = { "days_of_month", "months", "years" };
    bool has_dates = false;
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        struct node *n = node_take(cv, part, keys[i], NODE_LIST);
        node_use_all(n);
        if (!n || has_whole_range(n))
            continue;
        convert_report_loss(cv, n, "hours have no dates; %s",
                            mutes ? "this interval mutes nothing, so use a silence"
                                  : "its routes are active on all dates");
        has_dates = true;
    }
    return has_dates;
}

/* Removes the minutes of the interval from `w` if `mutes` is set, and otherwise adds them. */
static void apply_interval(struct conversion *cv, struct node *interval, bool mutes, struct week *w)
{
    for (struct node *part = node_take_first(cv, interval, "time_intervals", NODE_LIST); part; part = part->next) {
        struct week part_week;
        take_week(cv, node_use(cv, part, NODE_MAP), &part_week);
        if (report_dates(cv, part, mutes) && mutes)
            continue;
        if (w->zone && part_week.zone && strcmp(w->zone, part_week.zone) != 0) {
            convert_report_loss(cv, part, "a handler has one zone, here %s; this interval in %s mutes nothing", w->zone,
                                part_week.zone);
            memset(part_week.days, mutes ? 0 : ALL_DAYS, MINUTES_PER_DAY);
        }
        w->zone = w->zone ? w->zone : part_week.zone;
        for (int m = 0; m < MINUTES_PER_DAY; m++)
            w->days[m] = (unsigned char)(mutes ? w->days[m] & ~part_week.days[m] : w->days[m] | part_week.days[m]);
    }
}

void convert_check_interval(struct conversion *cv, struct node *interval)
{
    struct week unused = { 0 };
    apply_interval(cv, interval, true, &unused);
}

/* Calls apply_interval() for each interval in the list of names that starts at `first`. */
static void apply_named_intervals(struct conversion *cv, struct node *first, bool mutes, struct week *w)
{
    for (struct node *name = first; name; name = name->next) {
        struct node *interval = kap_map_get(cv->intervals, kap_str(name->text));
        if (!node_use(cv, name, NODE_TEXT) || !interval)
            convert_report_error(cv, name, "there is no time interval \"%s\"", name->text);
        apply_interval(cv, interval, mutes, w);
    }
}

/* Returns the week as a new array of texts such as "mon-fri 08:00-18:00". Days whose ranges have the same start and end
 * share one text. */
static json_t *list_windows(const struct week *w)
{
    json_t *hours = json_array();
    for (int from = 0; from < MINUTES_PER_DAY; from++) {
        unsigned open = w->days[from] & ~(from ? w->days[from - 1] : 0U);
        for (int to = from + 1; open; to++) {
            const struct kap_window window = { open & ~(to < MINUTES_PER_DAY ? w->days[to] : 0U), from, to };
            KAP_AUTO_BUF struct kap_buf text = { 0 };
            if (!window.days)
                continue;
            kap_window_text(&window, &text);
            json_array_append_new(hours, json_string(text.p));
            open &= ~window.days;
        }
    }
    return hours;
}

bool convert_hours(struct conversion *cv, struct node *route, json_t *handler)
{
    struct node *active = node_take_first(cv, route, "active_time_intervals", NODE_LIST);
    struct week w = { 0 };
    memset(w.days, active ? 0 : ALL_DAYS, MINUTES_PER_DAY);
    apply_named_intervals(cv, active, false, &w);
    apply_named_intervals(cv, node_take_first(cv, route, "mute_time_intervals", NODE_LIST), true, &w);
    json_t *hours = list_windows(&w);
    const size_t n = json_array_size(hours);
    if (n > KAP_WINDOWS_MAX)
        convert_report_loss(cv, route,
                            "its time intervals need %zu ranges of hours, but a handler has %d; it is never muted", n,
                            KAP_WINDOWS_MAX);
    else if (w.zone)
        json_object_update_new(handler, json_pack("{s:O, s:s}", "hours", hours, "zone", w.zone));
    json_decref(hours);
    return n > 0;
}
