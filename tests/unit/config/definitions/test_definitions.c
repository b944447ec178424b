#include "config/definitions/definitions.h"

#include "base/memory/mem.h"
#include "test.h"

#include <pthread.h>

static struct kap_definitions *definitions;
static struct kap_buf calls;
static struct kap_error err;

static enum kap_status parse(void *ctx, struct kap_str id, struct kap_str json, void **ret, struct kap_error *why)
{
    if (kap_str_is(json, "damaged"))
        return kap_fail(why, KAP_EINVAL, "it is damaged");
    *ret = kap_strndup(json.p, json.n);
    return KAP_OK;
}

static enum kap_status apply(void *ctx, struct kap_str id, void *parsed, struct kap_error *why)
{
    kap_buf_addf(&calls, "%.*s=%s ", KAP_STR_ARG(id), (const char *)parsed);
    kap_free(parsed);
    return KAP_OK;
}

static void remove_one(void *ctx, struct kap_str id)
{
    kap_buf_addf(&calls, "-%.*s ", KAP_STR_ARG(id));
}

static const struct kap_definition_type type = { .service = "test",
                                                 .unusable_message = "cannot use it",
                                                 .parse = parse,
                                                 .apply = apply,
                                                 .discard = kap_free,
                                                 .remove = remove_one };

static int set_up(void **state)
{
    definitions = kap_definitions_memory_new();
    return 0;
}

static int tear_down(void **state)
{
    kap_definitions_memory_free(definitions);
    kap_buf_done(&calls);
    calls = (struct kap_buf){ 0 };
    return 0;
}

static void put(const char *id, const char *json)
{
    OK(kap_definitions_put(definitions, KAP_DEFINITION_SILENCE, kap_str(id), kap_str(json), &err), &err);
}

static void arrives(const char *id, const char *text)
{
    const struct kap_str json = kap_str(text);
    kap_definitions_changed(definitions, KAP_DEFINITION_SILENCE, kap_str(id), &json, KAP_CHANGED_ELSEWHERE);
}

TEST_WITH(stored_definitions_and_all_changes_take_one_path, set_up, tear_down)
{
    put("c", "3");
    put("b", "damaged");
    put("a", "1");
    OK(kap_definitions_register(definitions, KAP_DEFINITION_SILENCE, &type, NULL, &err), &err);
    put("a", "2");
    arrives("a", "damaged");
    OK(kap_definitions_drop(definitions, KAP_DEFINITION_SILENCE, KAP_STR("c"), &err), &err);
    OK(kap_definitions_drop(definitions, KAP_DEFINITION_SILENCE, KAP_STR("none"), &err), &err);
    const struct kap_str json = KAP_STR("4");
    arrives("far", "4");
    kap_definitions_changed(definitions, KAP_DEFINITION_SILENCE, KAP_STR("void"), &json, KAP_CHANGE_IS_VOID);
    kap_definitions_unregister(definitions, KAP_DEFINITION_SILENCE);
    put("late", "5");
    assert_string_equal(calls.p, "a=1 c=3 a=2 -c far=4 ");
}

TEST_WITH(an_unusable_definition_can_end_the_one_before_it, set_up, tear_down)
{
    struct kap_definition_type strict = type;
    strict.removes_unusable = true;
    OK(kap_definitions_register(definitions, KAP_DEFINITION_SILENCE, &strict, NULL, &err), &err);
    put("a", "1");
    arrives("a", "damaged");
    assert_string_equal(calls.p, "a=1 -a ");
}

static enum kap_status no_put(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str json,
                              struct kap_error *why)
{
    return kap_fail(why, KAP_EIO, "No space left on device");
}

TEST_WITH(a_refused_change_has_no_effect, set_up, tear_down)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    OK(kap_definitions_register(definitions, KAP_DEFINITION_SILENCE, &type, NULL, &err), &err);
    assert_int_equal(kap_definitions_put(definitions, KAP_DEFINITION_SILENCE, KAP_STR("a"), KAP_STR("damaged"), &err),
                     KAP_EINVAL);
    kap_definitions_store(definitions)->put = no_put;
    assert_int_equal(kap_definitions_put(definitions, KAP_DEFINITION_SILENCE, KAP_STR("a"), KAP_STR("1"), &err),
                     KAP_EIO);
    assert_int_equal(kap_definitions_get(definitions, KAP_DEFINITION_SILENCE, KAP_STR("a"), &json, &err),
                     KAP_ENOTFOUND);
    assert_int_equal(calls.n, 0);
}

struct chain {
    struct kap_buf last;
    int changes, gaps;
};

static void observe(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str before,
                    struct kap_str after)
{
    struct chain *c = ctx;
    c->changes++;
    c->gaps += !kap_str_eq(before, kap_buf_str(&c->last));
    c->last.n = 0;
    kap_buf_add(&c->last, after);
}

enum { WRITERS = 4, CHANGES = 500 };

static void *write_many(void *arg)
{
    for (int i = 0; i < CHANGES; i++) {
        KAP_AUTO_FREE char *json = kap_asprintf("%c%d", *(const char *)arg, i);
        (void)kap_definitions_put(definitions, KAP_DEFINITION_ON_CALL, KAP_STR("same"), kap_str(json), NULL);
    }
    return NULL;
}

TEST_WITH(each_of_concurrent_changes_is_reported_with_what_it_replaced, set_up, tear_down)
{
    struct chain chain = { 0 };
    pthread_t threads[WRITERS];
    char names[] = "abcd";
    kap_definitions_observe(definitions, observe, &chain);
    for (int i = 0; i < WRITERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, write_many, &names[i]), 0);
    for (int i = 0; i < WRITERS; i++)
        pthread_join(threads[i], NULL);
    kap_buf_done(&chain.last);
    assert_int_equal(chain.changes, WRITERS * CHANGES);
    assert_int_equal(chain.gaps, 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
