#include "alerts/notify/spec.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "test.h"

#include <stdarg.h>
#include <stddef.h>

static void check_spec(const char *yaml, const char *topic, const char *message)
{
    json_t *tree;
    struct kap_handler_spec s;
    struct kap_error err;
    assert_int_equal(kap_yaml_read(kap_str(yaml), NULL, &tree, &err), KAP_OK);
    enum kap_status status = kap_handler_spec_read(tree, topic, &s, &err);
    if (status == KAP_OK) {
        status = kap_handler_spec_check(&s, &err);
        kap_handler_spec_done(&s);
    }
    json_decref(tree);
    if (message) {
        assert_int_not_equal(status, KAP_OK);
        assert_string_equal(err.msg, message);
    } else {
        assert_int_equal(status, KAP_OK);
    }
}

/* The messages about IDs are those of the golden case topics/handler_bad. */
TEST(specs)
{
    check_spec("{id: h-1.x_y, topic: t, kind: log, match: 'changed()', options: {path: /x}}", NULL, NULL);
    check_spec("{id: \"gr\xc3\xbc\xc3\x9f\", kind: log}", "t", NULL);
    check_spec("{kind: log}", "t",
               "invalid handler spec: handler ID must contain only letters, numbers, '-', '.' and '_'. \"\"");
    check_spec("{id: a b, kind: log}", "t",
               "invalid handler spec: handler ID must contain only letters, numbers, '-', '.' and '_'. \"a b\"");
    check_spec("{id: h1}", "t", "invalid handler spec: handler Kind must not be empty");
    check_spec("{id: h1, kind: log}", "a b",
               "invalid handler spec: handler topic must contain only letters, numbers, '-', '.' and '_'. \"a b\"");
    check_spec("{id: h1, kind: log, optoins: {}}", "t",
               "handler spec: unknown member \"optoins\", did you mean \"options\"?");
    check_spec("{id: 5, kind: log}", "t",
               "json: cannot unmarshal number into Go struct field HandlerSpec.id of type string");
    check_spec("[1]", "t", "json: cannot unmarshal array into Go value of type alert.HandlerSpec");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
