/* Gets the description of a user defined function (UDF) with an info request; info.h describes the interface. The cache
 * file holds the frame of the response as it was received. */
#include "stream/udf/info.h"

#include "base/memory/mem.h"
#include "base/system/files.h"

#include <stdio.h>
#include <unistd.h>

/* The largest cache file that is read. */
#define INFO_BYTES ((size_t)1 << 20)

struct kap_udf_session *kap_udf_request_info(struct kap_udf_host *h, const struct kap_udf_program *program)
{
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    const struct kap_udf_session_options options = { .program = program, .task = KAP_STR(""), .node = KAP_STR("") };
    struct kap_udf_session *s = kap_udf_session_new(h, &options);
    kap_udf_write_info(&request);
    kap_udf_session_send(s, kap_buf_str(&request), KAP_UDF_INFO);
    return s;
}

/* Decodes and consumes `frames` until the info response is found, which is then in `*ret`, with its bytes in `*frame`.
 * Succeeds also if there is none yet. Fails on a bad frame or an error message of the UDF. */
static enum kap_status find_response(struct kap_str *frames, struct kap_arena *arena, struct kap_udf_message *ret,
                                     struct kap_str *frame, struct kap_error *err)
{
    size_t n;
    while (ret->kind != KAP_UDF_INFO && frames->n) {
        KAP_TRY(kap_udf_find_frame(*frames, &n, err));
        *frame = kap_strn(frames->p, n);
        KAP_TRY(kap_udf_read(*frame, arena, ret, err));
        if (ret->kind == KAP_UDF_ERROR)
            return kap_fail(err, KAP_EIO, "%.*s", KAP_STR_ARG(ret->text));
        *frames = kap_strn(frames->p + n, frames->n - n);
    }
    return KAP_OK;
}

/* Receives frames until the info response arrives. Fails if the session ends before that. */
static enum kap_status await_response(struct kap_udf_session *s, struct kap_arena *arena, struct kap_udf_message *ret,
                                      struct kap_str *frame, struct kap_error *err)
{
    while (ret->kind != KAP_UDF_INFO) {
        KAP_AUTO_BUF struct kap_buf frames = { 0 };
        struct kap_error end;
        kap_udf_session_wait(s, INT64_MAX);
        const enum kap_status state = kap_udf_session_receive(s, &frames, &end);
        struct kap_str left = kap_arena_str(arena, kap_buf_str(&frames));
        KAP_TRY(find_response(&left, arena, ret, frame, err));
        if (ret->kind != KAP_UDF_INFO && state != KAP_OK)
            return kap_fail(err, end.status, "%s", end.msg);
    }
    return KAP_OK;
}

/* Reads the cached response from `file`. Returns false if it is missing or invalid. */
static bool load_cached_info(const char *file, struct kap_arena *arena, struct kap_udf_message *ret)
{
    char *bytes = kap_arena_alloc(arena, INFO_BYTES);
    size_t n = 0;
    FILE *f = fopen(file, "re");
    if (!f)
        return false;
    const struct kap_str frame = kap_strn(bytes, fread(bytes, 1, INFO_BYTES, f));
    (void)fclose(f);
    return kap_udf_find_frame(frame, &n, NULL) == KAP_OK && n && n == frame.n &&
           kap_udf_read(frame, arena, ret, NULL) == KAP_OK && ret->kind == KAP_UDF_INFO;
}

enum kap_status kap_udf_await_info(struct kap_udf_session *s, const char *file, struct kap_arena *arena,
                                   struct kap_udf_message *ret, bool *ret_is_cached, struct kap_error *err)
{
    struct kap_udf_message m = { .kind = KAP_UDF_NONE };
    struct kap_str frame = KAP_STR("");
    const enum kap_status st = await_response(s, arena, &m, &frame, err);
    kap_udf_session_free(s);
    *ret_is_cached = st != KAP_OK && file && load_cached_info(file, arena, &m);
    if (st != KAP_OK && !*ret_is_cached)
        return st;
    /* The file is needed only when the UDF cannot be asked, so a failure to write it does no harm. */
    if (st == KAP_OK && file)
        (void)kap_file_replace(file, frame, NULL);
    *ret = m;
    return KAP_OK;
}
