/* Parses the JSON responses of Prometheus' query API into one block of points for each series (response.h). It accepts
 * the result types scalar, vector and matrix, and recognizes partial responses. */
#include "net/prometheus/response.h"

#include "base/encoding/json_member.h"
#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "base/network/http.h"
#include "base/numbers/number.h"
#include "lang/pipeline/prometheus_store.h"

#include <math.h>

#define TIME_MAX_S 9e9 /* The largest timestamp in seconds that still fits into 64 bits as nanoseconds. */
/* How much of a warning, or of an error body that is not JSON, is quoted in the message. */
#define REASON_BYTES ((size_t)200)

static bool parse_value(struct kap_str text, double *ret)
{
    if (kap_str_is(text, "NaN"))
        *ret = NAN;
    else if (kap_str_is(text, "+Inf") || kap_str_is(text, "Inf") || kap_str_is(text, "-Inf"))
        *ret = text.p[0] == '-' ? -INFINITY : INFINITY;
    else
        return kap_number_parse(text.p, text.n, ret);
    return true;
}

/* Adds a sample to a block as a point. The sample is [1700000000.5, "1"], or for a histogram [1700000000.5, {"count":
 * "1", ..}]. Returns false if it is malformed. */
static bool add_sample(struct kap_block *b, const json_t *sample)
{
    const json_t *time = json_array_get(sample, 0), *value = json_array_get(sample, 1);
    struct kap_field field = { kap_sym_c("value"), kap_value_f(0) };
    if (!json_is_number(time) || fabs(json_number_value(time)) > TIME_MAX_S ||
        !parse_value(json_is_object(value) ? kap_json_get_str(value, "count") : kap_json_text(value), &field.v.f))
        return false;
    kap_block_add(b, llround(json_number_value(time) * 1000) * KAP_MS, NULL, &field, 1);
    return true;
}

static int compare_times(const void *a, const void *b)
{
    const struct kap_point *x = a, *y = b;
    return x->time_ns < y->time_ns ? -1 : x->time_ns > y->time_ns;
}

/* Adds the float and histogram samples of a series in order of time. Returns false if there is none, or one is
 * malformed. */
static bool add_samples(struct kap_block *b, const json_t *series, bool is_matrix)
{
    if (!is_matrix)
        return add_sample(b, json_object_get(series, json_object_get(series, "value") ? "value" : "histogram"));
    const json_t *lists[] = { json_object_get(series, "values"), json_object_get(series, "histograms") };
    for (size_t k = 0; k < KAP_COUNT(lists); k++)
        for (size_t i = 0; i < json_array_size(lists[k]); i++)
            if (!add_sample(b, json_array_get(lists[k], i)))
                return false;
    if (b->n && lists[1])
        qsort(b->points, b->n, sizeof *b->points, compare_times);
    return b->n > 0;
}

/* Returns an empty block with the name and tags that the labels give. A label with an empty value counts as absent.
 * Returns NULL if a value is not a string. */
static struct kap_block *new_series(json_t *labels)
{
    KAP_AUTO_FREE struct kap_tag *v = KAP_ARRAY(struct kap_tag, json_object_size(labels) + 1);
    const struct kap_str name = kap_json_get_str(labels, "__name__");
    const char *key;
    json_t *value;
    size_t n = 0;
    json_object_foreach(labels, key, value)
    {
        if (!json_is_string(value))
            return NULL;
        if (json_string_length(value) && strcmp(key, "__name__") != 0)
            v[n++] = (struct kap_tag){ kap_sym_c(key), kap_json_text(value) };
    }
    const struct kap_tags *tags = kap_tags_new(v, n);
    struct kap_block *b = kap_block_new(name.n ? kap_sym(name) : kap_sym_c(KAP_PROMETHEUS_NAME), tags, false);
    kap_tags_unref(tags);
    return b;
}

/* Reads the member "data" of a response into `r`. */
static enum kap_status read_data(const json_t *data, struct kap_prometheus_result *r, struct kap_error *err)
{
    const struct kap_str type = kap_json_get_str(data, "resultType");
    const json_t *result = json_object_get(data, "result");
    const bool is_scalar = kap_str_is(type, "scalar");
    r->is_matrix = kap_str_is(type, "matrix");
    if (!is_scalar && !r->is_matrix && !kap_str_is(type, "vector"))
        return kap_fail(err, KAP_EINVAL, "the result has the type \"%s\", and no series", type.p);
    if (!json_is_array(result) && !json_is_null(result)) /* Go writes null for an empty list. */
        return kap_fail(err, KAP_EINVAL, "the response has no result");
    const size_t n = is_scalar ? 1 : json_array_size(result);
    r->series = KAP_ARRAY(struct kap_block *, n + 1);
    while (r->n < n) {
        const json_t *series = json_array_get(result, r->n);
        struct kap_block *b = r->series[r->n++] = new_series(json_object_get(series, "metric"));
        if (!b || !(is_scalar ? add_sample(b, result) : add_samples(b, series, r->is_matrix)))
            return kap_fail(err, KAP_EINVAL, "series %zu of the response cannot be read", r->n);
    }
    return KAP_OK;
}

/* Returns whether a warning is only a remark on the expression. Prometheus shortens a long list of them with a last
 * line such as "2 more warning annotations omitted". */
static bool is_remark(struct kap_str warning)
{
    return kap_str_has_prefix(warning, KAP_STR("PromQL ")) ||
           kap_str_has_suffix(warning, KAP_STR(" annotations omitted"));
}

/* Returns why the response may lack series, or NULL if it is complete. The caller frees the text. Prometheus and Thanos
 * report a failed data source as a warning of no fixed form, and VictoriaMetrics sets a flag. */
static char *find_partial_reason(const json_t *response)
{
    const json_t *warnings = json_object_get(response, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const struct kap_str text = kap_json_text(json_array_get(warnings, i));
        if (!is_remark(text))
            return kap_strndup(text.p, kap_utf8_cut(text, REASON_BYTES).n);
    }
    return json_is_true(json_object_get(response, "isPartial")) ? kap_strdup("a storage node is unavailable") : NULL;
}

enum kap_status kap_prometheus_read_result(struct kap_str body, struct kap_prometheus_result *ret,
                                           struct kap_error *err)
{
    json_t *response = NULL;
    *ret = (struct kap_prometheus_result){ 0 };
    if (kap_http_is_page(body))
        return kap_fail(err, KAP_EIO, "the response is a web page: %.*s", KAP_STR_ARG(kap_http_error_text(body)));
    if (kap_json_read_leniently(body, &response, err) != KAP_OK) {
        (void)kap_wrap(err, "the response is no JSON");
        return KAP_EIO;
    }
    const enum kap_status st = kap_str_is(kap_json_get_str(response, "status"), "success")
                                   ? read_data(json_object_get(response, "data"), ret, err)
                                   : kap_prometheus_read_error(200, body, err);
    if (st == KAP_OK)
        ret->partial_reason = find_partial_reason(response);
    else
        kap_prometheus_result_done(ret);
    json_decref(response);
    return st;
}

void kap_prometheus_result_done(struct kap_prometheus_result *r)
{
    for (size_t i = 0; i < r->n; i++)
        kap_block_free(r->series[i]);
    kap_free((void *)r->series);
    kap_free(r->partial_reason);
    *r = (struct kap_prometheus_result){ 0 };
}

enum kap_status kap_prometheus_read_error(long status, struct kap_str body, struct kap_error *err)
{
    json_auto_t *response = kap_json_load_leniently(body, 0, NULL);
    struct kap_str why = kap_json_get_str(response, "error");
    if (why.n == 0) {
        why = kap_str_trim(kap_http_error_text(body));
        why.n = KAP_MIN(why.n, REASON_BYTES);
    }
    (void)kap_fail(err, KAP_EINVAL, "HTTP status %ld%s%.*s", status, why.n ? ": " : "", KAP_STR_ARG(why));
    return KAP_EINVAL;
}

/* Thanos and Mimir have this call too, but not the flag for remote write. Prometheus has it since 2.33. Its receivers
 * are also enabled by the features remote-write-receiver and otlp-write-receiver. */
bool kap_prometheus_flags_exclude_receivers(struct kap_str body)
{
    json_auto_t *response = kap_json_load_leniently(body, 0, NULL);
    json_t *flags = json_object_get(response, "data"), *value;
    const char *name;
    json_object_foreach(flags, name, value) if (strstr(name, "enable") && strstr(name, "receiver") &&
                                                !kap_str_is(kap_json_get_str(flags, name), "false")) return false;
    return json_object_get(flags, "web.enable-remote-write-receiver") &&
           !strstr(kap_json_get_cstr(flags, "enable-feature"), "receiver");
}
