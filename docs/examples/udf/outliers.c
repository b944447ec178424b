/* Points of a batch that lie far from its mean: @outliers().field('latency').sigma(3.0)
 *
 *     protoc-c --proto_path=src/stream/udf --c_out=. udf.proto
 *     cc -O2 -I. docs/examples/udf/outliers.c udf.pb-c.c -lprotobuf-c -lm -o outliers */
#include "udf.pb-c.h"

#include <err.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FRAME_BYTES ((size_t)128 << 20)

static char field[256];
static double sigma = 3.0;
static Kap__Udf__Request **points; /* of the batch that is coming in */
static size_t npoints;

/* A message with its length in front; NULL: the input has ended. */
static Kap__Udf__Request *next_request(void)
{
    size_t size = 0;
    int c = 0x80;
    for (int shift = 0; c & 0x80; shift += 7) {
        c = getchar_unlocked();
        if (c == EOF || shift > 28)
            return NULL;
        size |= (size_t)(c & 0x7f) << shift;
    }
    uint8_t *bytes = size <= FRAME_BYTES ? malloc(size + 1) : NULL;
    if (!bytes || fread(bytes, 1, size, stdin) != size)
        errx(1, "the input ends within a message");
    Kap__Udf__Request *r = kap__udf__request__unpack(NULL, size, bytes);
    free(bytes);
    return r;
}

static void answer(const Kap__Udf__Response *r)
{
    size_t size = kap__udf__response__get_packed_size(r);
    uint8_t *bytes = malloc(size + 1);
    if (!bytes)
        errx(1, "out of memory");
    kap__udf__response__pack(r, bytes);
    size_t left = size;
    for (; left >= 0x80; left >>= 7)
        putchar_unlocked((int)(left & 0x7f) | 0x80);
    putchar_unlocked((int)left);
    fwrite(bytes, 1, size, stdout);
    free(bytes);
}

static void answer_info(void)
{
    Kap__Udf__Response r = KAP__UDF__RESPONSE__INIT;
    Kap__Udf__Info info = KAP__UDF__INFO__INIT;
    Kap__Udf__Type text = KAP__UDF__TYPE__STRING, number = KAP__UDF__TYPE__DOUBLE;
    Kap__Udf__OptionTypes one_text = KAP__UDF__OPTION_TYPES__INIT, one_number = KAP__UDF__OPTION_TYPES__INIT;
    Kap__Udf__OptionEntry options[] = { KAP__UDF__OPTION_ENTRY__INIT, KAP__UDF__OPTION_ENTRY__INIT };
    one_text.n_types = one_number.n_types = 1;
    one_text.types = &text;
    one_number.types = &number;
    options[0].key = (ProtobufCBinaryData){ 5, (uint8_t *)"field" };
    options[0].value = &one_text;
    options[1].key = (ProtobufCBinaryData){ 5, (uint8_t *)"sigma" };
    options[1].value = &one_number;
    info.wants = info.provides = KAP__UDF__EDGE__BATCH;
    info.n_options = 2;
    info.options = (Kap__Udf__OptionEntry *[]){ &options[0], &options[1] };
    r.message_case = KAP__UDF__RESPONSE__MESSAGE_INFO;
    r.info = &info;
    answer(&r);
}

static void take_options(const Kap__Udf__Init *init)
{
    Kap__Udf__Response r = KAP__UDF__RESPONSE__INIT;
    Kap__Udf__Result result = KAP__UDF__RESULT__INIT;
    for (size_t i = 0; i < init->n_options; i++) {
        const Kap__Udf__Argument *a = init->options[i]->arguments[0];
        if (a->value_case == KAP__UDF__ARGUMENT__VALUE_STRING_VALUE)
            snprintf(field, sizeof field, "%.*s", (int)a->string_value.len, (const char *)a->string_value.data);
        else
            sigma = a->double_value;
    }
    result.success = field[0] != '\0';
    if (!result.success)
        result.error = (ProtobufCBinaryData){ 22, (uint8_t *)"must supply field name" };
    r.message_case = KAP__UDF__RESPONSE__MESSAGE_INIT;
    r.init = &result;
    answer(&r);
}

static const double *value_of(const Kap__Udf__Point *p)
{
    for (size_t i = 0; i < p->n_doubles; i++)
        if (p->doubles[i]->key.len == strlen(field) && memcmp(p->doubles[i]->key.data, field, strlen(field)) == 0)
            return &p->doubles[i]->value;
    return NULL;
}

/* Goes over the batch once more, now that its mean is known. */
static void answer_outliers(void)
{
    double sum = 0, squares = 0, n = 0;
    for (size_t i = 0; i < npoints; i++) {
        const double *v = value_of(points[i]->point);
        sum += v ? *v : 0;
        squares += v ? *v * *v : 0;
        n += v != NULL;
    }
    const double mean = n ? sum / n : 0, limit = sigma * sqrt(fmax(n ? squares / n - mean * mean : 0, 0));
    for (size_t i = 0; i < npoints; i++) {
        const double *v = value_of(points[i]->point);
        if (v && fabs(*v - mean) > limit) {
            Kap__Udf__Response r = KAP__UDF__RESPONSE__INIT;
            r.message_case = KAP__UDF__RESPONSE__MESSAGE_POINT;
            r.point = points[i]->point;
            answer(&r);
        }
        kap__udf__request__free_unpacked(points[i], NULL);
    }
    npoints = 0;
}

/* True: the request is kept. */
static int handle(Kap__Udf__Request *q)
{
    Kap__Udf__Response r = KAP__UDF__RESPONSE__INIT;
    Kap__Udf__Snapshot nothing = KAP__UDF__SNAPSHOT__INIT;
    switch (q->message_case) {
    case KAP__UDF__REQUEST__MESSAGE_INFO: answer_info(); return 0;
    case KAP__UDF__REQUEST__MESSAGE_INIT: take_options(q->init); return 0;
    case KAP__UDF__REQUEST__MESSAGE_POINT:
        points = realloc(points, (npoints + 1) * sizeof *points);
        if (!points)
            errx(1, "out of memory");
        points[npoints++] = q;
        return 1;
    case KAP__UDF__REQUEST__MESSAGE_KEEPALIVE:
        r.message_case = KAP__UDF__RESPONSE__MESSAGE_KEEPALIVE;
        r.keepalive = q->keepalive;
        break;
    case KAP__UDF__REQUEST__MESSAGE_SNAPSHOT: /* it keeps nothing between batches */
        r.message_case = KAP__UDF__RESPONSE__MESSAGE_SNAPSHOT;
        r.snapshot = &nothing;
        break;
    case KAP__UDF__REQUEST__MESSAGE_BEGIN:
        r.message_case = KAP__UDF__RESPONSE__MESSAGE_BEGIN;
        r.begin = q->begin;
        r.begin->size = 0; /* not known yet */
        break;
    case KAP__UDF__REQUEST__MESSAGE_END:
        answer_outliers();
        r.message_case = KAP__UDF__RESPONSE__MESSAGE_END;
        r.end = q->end;
        break;
    default: return 0;
    }
    answer(&r);
    return 0;
}

int main(void)
{
    for (Kap__Udf__Request *q; (q = next_request()) != NULL;) {
        const int data = q->message_case == KAP__UDF__REQUEST__MESSAGE_POINT;
        if (!handle(q))
            kap__udf__request__free_unpacked(q, NULL);
        if (!data)
            fflush(stdout);
    }
    return 0;
}
