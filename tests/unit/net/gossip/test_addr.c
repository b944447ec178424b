/* Which address a member advertises, whatever its own name means on its machine. */
#include "test.h"
#include "net/gossip/addr.h"

static struct kap_swim_addr ip(const char *text)
{
    struct addrinfo *found = NULL;
    const struct addrinfo hints = { .ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM };
    if (!text)
        return (struct kap_swim_addr){ .n = 0 };
    assert_int_equal(getaddrinfo(text, NULL, &hints, &found), 0);
    const struct kap_swim_addr a = kap_gossip_addr_from_sockaddr(found->ai_addr);
    freeaddrinfo(found);
    return a;
}

TEST(what_others_are_spoken_to_with_decides)
{
    static const struct {
        const char *named;
        bool is_here;
        const char *current, *sources[3], *want, *seen;
        bool seen_is_here;
    } cases[] = {
        { "127.0.1.1", true, NULL, { "10.0.0.1" }, "10.0.0.1" },                  /* Debian's hosts file */
        { "127.0.0.1", true, NULL, { "127.0.0.1", "10.0.0.1" }, "10.0.0.1" },     /* one of them on this machine */
        { "::1", true, NULL, { "fd00::1" }, "fd00::1" },                          /* localhost, IPv6 only */
        { NULL, false, NULL, { "10.0.0.1" }, "10.0.0.1" },                        /* the name is known to others only */
        { "192.168.0.1", true, NULL, { "10.0.0.1" }, "10.0.0.1" },                /* the name of another interface */
        { "10.1.0.1", true, NULL, { "10.0.0.1", "10.1.0.1" }, "10.1.0.1" },       /* both will do */
        { "10.1.0.1", true, "10.0.0.1", { "10.1.0.1", "10.0.0.1" }, "10.0.0.1" }, /* and it does not change */
        { "203.0.113.7", false, "10.0.0.1", { "10.0.0.1" }, "203.0.113.7" },      /* translated on the way */
        { "127.0.1.1", true, NULL, { "127.0.0.1", "127.0.0.1" }, "127.0.1.1" },   /* all on one machine */
        { NULL, false, NULL, { "127.0.0.1" }, "127.0.0.1" },
        { "10.0.0.1", true, NULL, { NULL }, "10.0.0.1" },                             /* no other member yet */
        { "127.0.1.1", true, NULL, { "172.17.0.2" }, "10.0.0.1", "10.0.0.1", false }, /* in a container */
        { "203.0.113.7", false, NULL, { "10.0.0.1" }, "10.0.0.1", "10.0.0.1", true }, /* the name is out of date */
        { "127.0.1.1", true, NULL, { NULL }, NULL },
        { NULL, false, NULL, { NULL }, NULL },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct kap_gossip_own own = { .resolved = ip(cases[i].named),
                                            .is_resolved_local = cases[i].is_here,
                                            .current = ip(cases[i].current),
                                            .seen = ip(cases[i].seen),
                                            .is_seen_local = cases[i].seen_is_here };
        struct kap_swim_addr sources[3];
        size_t n = 0;
        while (n < 3 && cases[i].sources[n]) {
            sources[n] = ip(cases[i].sources[n]);
            n++;
        }
        const struct kap_swim_addr got = kap_gossip_addr_choose(&own, sources, n), want = ip(cases[i].want);
        char text[KAP_SWIM_ADDR_TEXT];
        if (!kap_swim_addr_eq(&got, &want))
            fail_msg("case %zu: %s", i, kap_swim_addr_text(&got, text));
    }
}

TEST(text_and_sockets)
{
    char host[KAP_GOSSIP_HOST_BYTES], port[KAP_GOSSIP_PORT_BYTES];
    struct sockaddr_storage ss;
    assert_true(kap_gossip_addr_split("[fd00::1]:9090", host, port));
    assert_string_equal(host, "fd00::1");
    assert_string_equal(port, "9090");
    assert_false(kap_gossip_addr_split("serverA:90900", host, port));
    assert_false(kap_gossip_addr_split("serverA", host, port));
    const int families[] = { AF_INET, AF_INET6 };
    for (int i = 0; i < 2; i++) { /* an IPv4 address is the same through either socket */
        const struct kap_swim_addr a = ip("10.0.0.1");
        kap_gossip_addr_to_sockaddr(&a, families[i], &ss);
        assert_int_equal(ss.ss_family, families[i]);
        const struct kap_swim_addr back = kap_gossip_addr_from_sockaddr((const struct sockaddr *)&ss);
        assert_true(kap_swim_addr_eq(&a, &back));
    }
    struct kap_swim_addr source;
    const struct kap_swim_addr self = ip("127.0.0.1");
    assert_true(
        kap_gossip_addr_find_source(&(struct kap_swim_addr){ .ip = { 127, 0, 0, 1 }, .n = 4, .port = 9 }, &source));
    source.port = 0;
    assert_true(kap_swim_addr_eq(&source, &self));
    assert_true(kap_gossip_addr_is_local(&self));
    const struct kap_swim_addr elsewhere = ip("203.0.113.7");
    assert_false(kap_gossip_addr_is_local(&elsewhere));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
