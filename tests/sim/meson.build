# The cluster's cores under a simulated network: one program each, seeded by KAP_SEED or at random. Built in every
# build that has cmocka: many seeds are run without sanitizers.
cmocka_here = dependency('cmocka', required: get_option('tests'))
if cmocka_here.found()
    sim_net = static_library('sim_net', 'net.c', 'cluster.c', 'members.c', 'members_input.c', 'members_tasks.c',
                             'members_writers.c', 'pager_server.c', dependencies: kap_for_tests)
    foreach file : ['membership.c', 'catalog.c', 'delivery.c', 'input.c', 'calls.c', 'tasks.c', 'health.c', 'faults.c', 'pager.c']
        name = file.split('.')[0]
        sim = executable('sim_' + name, file, dependencies: [kap_for_tests, cmocka_here], link_with: sim_net)
        check_programs += sim
        if get_option('tests')
            test('sim/' + name, sim, suite: 'sim', timeout: 300,
                 env: ['ASAN_OPTIONS=detect_leaks=1:abort_on_error=1', 'UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1'])
        endif
    endforeach
endif
