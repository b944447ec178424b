/* Implements the time zones of base/time/tz.h. A TZif file (RFC 8536) lists the instants at which a zone's offset from
 * UTC has changed. It ends with a rule in the syntax of the POSIX variable TZ, which gives the yearly changes for
 * daylight saving time after the last listed one. An offset is found by binary search in the list, or computed from the
 * rule. */
#include "base/time/tz.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

#include <assert.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ZONEINFO_FOLDER "/usr/share/zoneinfo"
enum { FILE_MAX_BYTES = 1 << 20, DAY_S = 86400 };

/* The yearly date on which daylight saving time begins or ends. Its `kind` is one of:
 * - NEVER: the zone has no daylight saving time.
 * - WEEKDAY: "M3.5.0" is the weekday `day` (0 is Sunday) in the week `week` (5 is the last) of `month`.
 * - DAY_WITHOUT_LEAP: "J60" is the day of the year, counted from 1 and without February 29.
 * - DAY: "59" is the day of the year, counted from 0. */
struct yearly_change {
    enum { NEVER, WEEKDAY, DAY_WITHOUT_LEAP, DAY } kind;
    int month, week, day;
    int64_t at_s; /* Time of day in seconds, in the local time before the change. */
};

struct abbreviation {
    char text[8];
};

struct kap_tz {
    /* Number of listed changes. */
    size_t n;
    /* The instant of each change, in ascending order. */
    int64_t *at_s;
    /* The offset from each change on. */
    int32_t *ahead_s;
    /* The offset before the first change. */
    int32_t first_s;
    /* The zone has a rule for the time after the last change, which the next four fields describe. */
    bool has_rule;
    /* The offsets of standard time and of daylight saving time. */
    int64_t standard_s, summer_s;
    /* When daylight saving time begins and ends. Their kind is NEVER if the zone has none. */
    struct yearly_change begin, end;
    /* The abbreviation before the first change, and then one for each change. NULL if the zone does not come from a
     * file. */
    struct abbreviation *names;
};

/* A placeholder that is recognized by its address. The C library supplies its offsets. */
const struct kap_tz kap_tz_local = { 0 };

/* --- Parsing a TZif file --- */

struct reader {
    /* The input that is not consumed yet. */
    struct kap_str in;
    /* The input is truncated or invalid. Once this is set, nothing more is consumed. */
    bool has_failed;
};

/* Consumes and returns `n` bytes. If there are fewer, it sets `has_failed` and returns an empty slice. */
static struct kap_str take_bytes(struct reader *r, uint64_t n)
{
    if (n > r->in.n)
        r->has_failed = true;
    if (r->has_failed)
        return KAP_STR("");
    const struct kap_str s = kap_strn(r->in.p, (size_t)n);
    r->in = kap_strn(r->in.p + n, r->in.n - (size_t)n);
    return s;
}

/* Returns the signed big-endian integer in the `n` bytes at `p`. */
static int64_t decode_big_endian(const char *p, size_t n)
{
    uint64_t u = (unsigned char)p[0] & 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < n; i++)
        u = u << 8 | (unsigned char)p[i];
    return (int64_t)u;
}

/* The counts in a TZif header: UT indicators, standard time indicators, leap seconds, changes, local time types, and
 * bytes of abbreviations. */
struct counts {
    uint32_t isut, isstd, leap, time, type, letters;
};

/* Reads a TZif header into *c, and returns its version character. */
static char read_header(struct reader *r, struct counts *c)
{
    const struct kap_str head = take_bytes(r, 44);
    if (r->has_failed || memcmp(head.p, "TZif", 4) != 0) {
        r->has_failed = true;
        return 0;
    }
    uint32_t *const to[] = { &c->isut, &c->isstd, &c->leap, &c->time, &c->type, &c->letters };
    for (size_t i = 0; i < KAP_COUNT(to); i++)
        *to[i] = (uint32_t)decode_big_endian(head.p + 20 + i * 4, 4);
    return head.p[4];
}

/* Returns the size of the data block after a header. `time_size` is the size of a timestamp, 4 or 8. */
static uint64_t body_bytes(const struct counts *c, uint64_t time_size)
{
    return c->time * (time_size + 1) + c->type * UINT64_C(6) + c->letters + c->leap * (time_size + 4) + c->isstd +
           c->isut;
}

/* Returns the abbreviation of the local time type with the index `kind`. `types` points to the 6-byte records of the
 * types, which the abbreviations follow. */
static struct abbreviation read_abbreviation(const struct counts *c, const char *types, size_t kind)
{
    struct abbreviation name = { { 0 } };
    const size_t at = kind < c->type ? (unsigned char)types[kind * 6 + 5] : c->letters;
    if (at < c->letters)
        memcpy(name.text, types + c->type * (size_t)6 + at, KAP_MIN(c->letters - at, sizeof name.text - 1));
    return name;
}

/* Reads the data block after a header into the zone's list of changes. */
static void read_body(struct reader *r, const struct counts *c, size_t time_size, struct kap_tz *tz)
{
    const struct kap_str body = take_bytes(r, body_bytes(c, time_size));
    if (r->has_failed || c->type == 0) {
        r->has_failed = true;
        return;
    }
    const char *times = body.p, *kinds = times + c->time * time_size, *types = kinds + c->time;
    tz->n = c->time;
    tz->at_s = KAP_ARRAY(int64_t, tz->n + 1);
    tz->ahead_s = KAP_ARRAY(int32_t, tz->n + 1);
    tz->first_s = (int32_t)decode_big_endian(types, 4);
    tz->names = KAP_ARRAY(struct abbreviation, tz->n + 1);
    tz->names[0] = read_abbreviation(c, types, 0);
    for (size_t i = 0; i < tz->n; i++) {
        const unsigned char kind = (unsigned char)kinds[i];
        r->has_failed |= kind >= c->type;
        tz->at_s[i] = decode_big_endian(times + i * time_size, time_size);
        tz->ahead_s[i] = r->has_failed ? 0 : (int32_t)decode_big_endian(types + kind * (size_t)6, 4);
        tz->names[i + 1] = read_abbreviation(c, types, kind);
    }
}

/* --- Parsing the rule at the end of the file, such as "CET-1CEST,M3.5.0,M10.5.0/3" --- */

static char peek(const struct reader *r)
{
    return r->in.n ? r->in.p[0] : '\0';
}

/* Consumes the next character and returns true if it is `c`. */
static bool skip_char(struct reader *r, char c)
{
    if (peek(r) != c || !r->in.n)
        return false;
    (void)take_bytes(r, 1);
    return true;
}

/* Skips an abbreviation such as "CET" or "<+03>". */
static void skip_abbreviation(struct reader *r)
{
    if (skip_char(r, '<')) {
        while (r->in.n && !skip_char(r, '>'))
            (void)take_bytes(r, 1);
        return;
    }
    const size_t before = r->in.n;
    while ((peek(r) | 0x20) >= 'a' && (peek(r) | 0x20) <= 'z')
        (void)take_bytes(r, 1);
    r->has_failed |= before == r->in.n;
}

static int read_number(struct reader *r)
{
    int n = 0, digits = 0;
    for (; peek(r) >= '0' && peek(r) <= '9' && digits < 4; digits++)
        n = n * 10 + take_bytes(r, 1).p[0] - '0';
    r->has_failed |= digits == 0;
    return n;
}

/* Parses [+-]hh[:mm[:ss]], and returns it in seconds. */
static int64_t read_hours(struct reader *r)
{
    const bool minus = skip_char(r, '-');
    if (!minus)
        (void)skip_char(r, '+');
    int64_t s = read_number(r) * INT64_C(3600);
    if (skip_char(r, ':'))
        s += read_number(r) * INT64_C(60);
    if (skip_char(r, ':'))
        s += read_number(r);
    return minus ? -s : s;
}

/* Parses a date with an optional time, such as "M10.5.0/3". The default time is 02:00. */
static struct yearly_change read_change(struct reader *r)
{
    struct yearly_change c = { .kind = DAY, .at_s = 7200 };
    if (skip_char(r, 'M')) {
        c.kind = WEEKDAY;
        c.month = read_number(r);
        r->has_failed |= !skip_char(r, '.');
        c.week = read_number(r);
        r->has_failed |= !skip_char(r, '.');
        c.day = read_number(r);
        r->has_failed |= c.month < 1 || c.month > 12 || c.week < 1 || c.week > 5 || c.day > 6;
    } else {
        c.kind = skip_char(r, 'J') ? DAY_WITHOUT_LEAP : DAY;
        c.day = read_number(r);
    }
    if (skip_char(r, '/'))
        c.at_s = read_hours(r);
    return c;
}

/* Parses the rule into the zone, if the file has one. POSIX counts offsets westward, so their signs are inverted. */
static void read_rule(struct reader *r, struct kap_tz *tz)
{
    if (!skip_char(r, '\n') || peek(r) == '\n' || !r->in.n)
        return;
    skip_abbreviation(r);
    tz->standard_s = tz->summer_s = -read_hours(r);
    tz->has_rule = true;
    if (peek(r) == '\n' || !r->in.n)
        return;
    skip_abbreviation(r);
    tz->summer_s = peek(r) == ',' ? tz->standard_s + 3600 : -read_hours(r);
    r->has_failed |= !skip_char(r, ',');
    tz->begin = read_change(r);
    r->has_failed |= !skip_char(r, ',');
    tz->end = read_change(r);
}

enum kap_status kap_tz_read(struct kap_str file, struct kap_tz **ret, struct kap_error *err)
{
    struct reader r = { .in = file };
    struct counts c;
    struct kap_tz *tz = KAP_NEW(struct kap_tz);
    const char version = read_header(&r, &c);
    /* From version 2 on, the 32-bit data are followed by the same with 64-bit times, and by the rule. */
    if (!r.has_failed && version >= '2') {
        (void)take_bytes(&r, body_bytes(&c, 4));
        (void)read_header(&r, &c);
        if (!r.has_failed)
            read_body(&r, &c, 8, tz);
        if (!r.has_failed)
            read_rule(&r, tz);
    } else if (!r.has_failed) {
        read_body(&r, &c, 4, tz);
    }
    if (r.has_failed) {
        kap_tz_free(tz);
        return kap_fail(err, KAP_EINVAL, "the file of the time zone is damaged");
    }
    *ret = tz;
    return KAP_OK;
}

/* --- Finding zone files --- */

/* The folder of the zones that came with the program in the archive, or NULL. It is set before main() begins. */
static char *bundled_folder;

/* Returns the folder that has the zone, or NULL. The system's zones have precedence, because they get updates. */
static const char *find_zone_folder(struct kap_str name)
{
    const char *const folders[] = { ZONEINFO_FOLDER, bundled_folder };
    for (size_t i = 0; i < KAP_COUNT(folders) && folders[i]; i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%.*s", folders[i], KAP_STR_ARG(name));
        if (access(path, R_OK) == 0)
            return folders[i];
    }
    return NULL;
}

/* Sets `bundled_folder`. If only that folder has the zone of $TZ, the C library is directed there, because it would
 * silently use UTC. The environment can be changed safely only before threads exist. */
__attribute__((constructor)) static void find_bundled_zones(void)
{
    KAP_AUTO_FREE char *program = realpath("/proc/self/exe", NULL);
    if (!program)
        return;
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/../share/kapacitor/zoneinfo", dirname(program));
    bundled_folder = realpath(folder, NULL);
    const char *local = getenv("TZ");
    if (bundled_folder && local && find_zone_folder(kap_str(local + (local[0] == ':'))) == bundled_folder)
        setenv("TZDIR", bundled_folder, false);
}

/* --- Creating and freeing zones --- */

enum kap_status kap_tz_new(struct kap_str name, struct kap_tz **ret, struct kap_error *err)
{
    if (name.n == 0 || kap_str_is(name, "UTC")) {
        *ret = KAP_NEW(struct kap_tz);
        return KAP_OK;
    }
    const bool is_path = name.p[0] == '/' || memchr(name.p, '\0', name.n) || memmem(name.p, name.n, "..", 2);
    const char *folder = is_path ? NULL : find_zone_folder(name);
    KAP_AUTO_FREE char *path = folder ? kap_asprintf("%s/%.*s", folder, KAP_STR_ARG(name)) : NULL;
    FILE *f = path ? fopen(path, "re") : NULL;
    if (!f)
        return kap_fail(err, KAP_ENOTFOUND, "unknown time zone \"%.*s\"", KAP_STR_ARG(name));
    KAP_AUTO_FREE char *bytes = kap_alloc(FILE_MAX_BYTES);
    const size_t n = fread(bytes, 1, FILE_MAX_BYTES, f);
    fclose(f);
    if (kap_tz_read(kap_strn(bytes, n), ret, err) != KAP_OK)
        return kap_fail(err, KAP_ENOTFOUND, "unknown time zone \"%.*s\"", KAP_STR_ARG(name));
    return KAP_OK;
}

struct kap_tz *kap_tz_from_changes(const struct kap_tz_change *changes, size_t n)
{
    assert(n > 0);
    struct kap_tz *tz = KAP_NEW(struct kap_tz);
    *tz = (struct kap_tz){ n, KAP_ARRAY(int64_t, n), KAP_ARRAY(int32_t, n), changes[0].before_s };
    for (size_t i = 0; i < n; i++) {
        tz->at_s[i] = changes[i].at_s;
        tz->ahead_s[i] = changes[i].after_s;
    }
    return tz;
}

void kap_tz_free(struct kap_tz *tz)
{
    if (!tz)
        return;
    kap_free(tz->at_s);
    kap_free(tz->ahead_s);
    kap_free(tz->names);
    kap_free(tz);
}

/* --- Looking up offsets --- */

/* Returns the start of a date in seconds since 1970-01-01 00:00. */
static int64_t day_start_s(int64_t year, int month, int day)
{
    return kap_civil_ns(&(struct kap_civil){ .year = year, .month = month, .day = day }) / KAP_S;
}

/* Returns when a yearly change happens in `year`, as a local time by the offset before the change. */
static int64_t change_local_s(const struct yearly_change *c, int64_t year)
{
    const bool leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
    if (c->kind == DAY)
        return day_start_s(year, 1, 1) + c->day * (int64_t)DAY_S + c->at_s;
    if (c->kind == DAY_WITHOUT_LEAP)
        return day_start_s(year, 1, 1) + (c->day - 1 + (leap && c->day >= 60)) * (int64_t)DAY_S + c->at_s;
    const int64_t first = day_start_s(year, c->month, 1);
    const int weekday = (int)((first / DAY_S + 4) % 7); /* 1970-01-01 was a Thursday. */
    int64_t day = (c->day - weekday + 7) % 7 + (c->week - 1) * 7;
    const int64_t next = c->month == 12 ? day_start_s(year + 1, 1, 1) : day_start_s(year, c->month + 1, 1);
    while (first + day * DAY_S >= next)
        day -= 7;
    return first + day * DAY_S + c->at_s;
}

/* Returns the offset that the zone's rule gives for an instant. In the southern hemisphere, daylight saving time spans
 * the new year. */
static int64_t offset_by_rule(const struct kap_tz *tz, int64_t at_s)
{
    if (tz->begin.kind == NEVER)
        return tz->standard_s;
    const int64_t year = kap_civil((at_s + tz->standard_s) * KAP_S).year;
    const int64_t begin = change_local_s(&tz->begin, year) - tz->standard_s,
                  end = change_local_s(&tz->end, year) - tz->summer_s;
    const bool summer = begin < end ? at_s >= begin && at_s < end : at_s >= begin || at_s < end;
    return summer ? tz->summer_s : tz->standard_s;
}

int64_t kap_tz_ahead_s(const struct kap_tz *tz, int64_t time_ns)
{
    if (!tz)
        return 0;
    if (tz == &kap_tz_local)
        return kap_local_zone(time_ns).ahead_s;
    const int64_t at_s = time_ns / KAP_S - (time_ns % KAP_S < 0);
    size_t low = 0, high = tz->n;
    while (low < high) { /* Find the number of changes at or before `at_s`. */
        const size_t mid = low + (high - low) / 2;
        if (tz->at_s[mid] <= at_s)
            low = mid + 1;
        else
            high = mid;
    }
    if (low == tz->n && tz->has_rule)
        return offset_by_rule(tz, at_s);
    return low ? tz->ahead_s[low - 1] : tz->first_s;
}

const char *kap_tz_find_abbreviation(const struct kap_tz *tz, int64_t ahead_s)
{
    if (!tz || !tz->names)
        return ahead_s ? "" : "UTC";
    for (size_t i = tz->n; i > 0; i--)
        if (tz->ahead_s[i - 1] == ahead_s)
            return tz->names[i].text;
    return tz->first_s == ahead_s ? tz->names[0].text : "";
}

/* --- Converting between local times and instants --- */

int64_t kap_instant_ns(int64_t instant_s)
{
    const int64_t most_s = INT64_C(9200000000);
    return KAP_MAX(KAP_MIN(instant_s, most_s), -most_s) * KAP_S;
}

static int64_t find_offset(const struct kap_tz *tz, int64_t instant_s)
{
    return kap_tz_ahead_s(tz, kap_instant_ns(instant_s));
}

int64_t kap_tz_to_local(const struct kap_tz *tz, int64_t instant_s)
{
    return instant_s + find_offset(tz, instant_s);
}

int64_t kap_tz_find_change(const struct kap_tz *tz, int64_t from_s, int64_t to_s)
{
    const int64_t offset_s = find_offset(tz, from_s);
    while (to_s - from_s > 1 && find_offset(tz, to_s - 1) != offset_s) {
        const int64_t middle_s = from_s + (to_s - from_s) / 2;
        if (find_offset(tz, middle_s) == offset_s)
            from_s = middle_s;
        else
            to_s = middle_s;
    }
    return to_s;
}

/* An offset is less than a day, and changes at most once in two days. So only the offsets of a day earlier and a day
 * later can apply. Both fit a repeated local time, and neither fits a skipped one. */
int64_t kap_tz_to_utc(const struct kap_tz *tz, int64_t local_s, enum kap_tz_choice choice)
{
    const int64_t by_old_s = local_s - find_offset(tz, local_s - DAY_S);
    const int64_t by_new_s = local_s - find_offset(tz, local_s + DAY_S);
    if (by_old_s == by_new_s)
        return by_old_s;
    const bool old_fits = kap_tz_to_local(tz, by_old_s) == local_s, new_fits = kap_tz_to_local(tz, by_new_s) == local_s;
    if (old_fits && new_fits && choice == KAP_TZ_LIKE_GO)
        return local_s - find_offset(tz, local_s);
    if (!old_fits && !new_fits && choice == KAP_TZ_REACHED)
        return kap_tz_find_change(tz, by_new_s, by_old_s);
    return new_fits && !old_fits ? by_new_s : by_old_s;
}

/* Hashes the offset on each day of one year. The year is fixed, and late enough for every zone to follow its current
 * rule. */
uint64_t kap_tz_hash_local(void)
{
    const int64_t begin_of_2037_s = 2114380800;
    uint64_t hash = 0;
    for (int64_t day = 0; day < 365; day++)
        hash = hash * 1000003 + (uint64_t)kap_tz_ahead_s(&kap_tz_local, kap_instant_ns(begin_of_2037_s + day * 86400));
    return hash | 1;
}
