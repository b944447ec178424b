/* The dynamically typed values of point fields and lambda expressions. A value is plain data that may be copied freely.
 * It does not own its string or regex, which belongs to whatever created the value: a batch's arena, a node's state or
 * a compiled expression. */
#ifndef KAP_BASE_DATA_VALUE_H
#define KAP_BASE_DATA_VALUE_H

#include "base/text/str.h"

struct kap_regex;

/* The type of a value. A field of a point is a float, an integer, a string, a boolean or missing (null). The other
 * types occur only in expressions. */
enum kap_type {
    KAP_MISSING,
    KAP_FLOAT,
    KAP_INT,
    KAP_STRING,
    KAP_BOOL,
    KAP_TIME,     /* `i` is nanoseconds since the Unix epoch. */
    KAP_DURATION, /* `i` is nanoseconds. */
    KAP_REGEX,
};

struct kap_value {
    enum kap_type type;
    union {
        double f;
        int64_t i;
        bool b;
        struct kap_str s;
        const struct kap_regex *re;
    };
};

/* These functions make a float (f), an integer (i), a boolean (b), a string (s), a time or a duration (dur). */
static inline struct kap_value kap_value_f(double f)
{
    return (struct kap_value){ .type = KAP_FLOAT, .f = f };
}
static inline struct kap_value kap_value_i(int64_t i)
{
    return (struct kap_value){ .type = KAP_INT, .i = i };
}
static inline struct kap_value kap_value_b(bool b)
{
    return (struct kap_value){ .type = KAP_BOOL, .b = b };
}
static inline struct kap_value kap_value_s(struct kap_str s)
{
    return (struct kap_value){ .type = KAP_STRING, .s = s };
}
static inline struct kap_value kap_value_time(int64_t ns)
{
    return (struct kap_value){ .type = KAP_TIME, .i = ns };
}
static inline struct kap_value kap_value_dur(int64_t ns)
{
    return (struct kap_value){ .type = KAP_DURATION, .i = ns };
}

/* A cell is a value in eight bytes, whose type is stored elsewhere. Batches and columns of points use cells to save
 * memory. */
union kap_cell {
    double f;
    int64_t i; /* An integer, time or duration, or 0 or 1 for a boolean. */
    const struct kap_str *s;
};

/* Converts a cell of the given type into a value. */
static inline struct kap_value kap_cell_value(enum kap_type type, union kap_cell c)
{
    if (type == KAP_STRING)
        return kap_value_s(*c.s);
    if (type == KAP_BOOL)
        return kap_value_b(c.i != 0);
    return (struct kap_value){ .type = type, .i = c.i }; /* This copies the bits of a float too. */
}

/* Does the same as *to = *from, but member by member. If `from` was just written member by member, a copy of the whole
 * struct would stall until those writes have left the processor's store buffer. */
static inline void kap_value_set(struct kap_value *to, const struct kap_value *from)
{
    to->type = from->type;
    if (from->type == KAP_STRING)
        to->s = from->s;
    else if (from->type == KAP_BOOL)
        to->b = from->b;
    else
        to->i = from->i;
}

/* Returns "float", "int", "string", "boolean", "time", "duration", "regex" or "missing". */
const char *kap_type_name(enum kap_type t);
/* Returns whether both the types and the values are equal. A NaN is not equal to itself. */
bool kap_value_eq(const struct kap_value *a, const struct kap_value *b);

#endif
