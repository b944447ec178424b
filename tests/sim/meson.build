# The cluster's cores under a simulated network: one program each, seeded by KAP_SEED or at random. Built in every
# build that has cmocka: many seeds are run without sanitizers.
cmocka_here = dependency('cmocka', required: get_option('tests'))
if cmocka_here.found()
    sim_net = static_library('sim_net', 'net.c', 'cluster.c', 'members.c', 'members_input.c', 'members_tasks.c',
                             'members_writers.c', 'pager_server.c', dependencies: kap_for_tests)
    simulators = {}
    foreach name : ['membership', 'catalog', 'delivery', 'input', 'calls', 'tasks', 'health', 'faults', 'pager']
        simulators += {name: name + '.c'}
    endforeach
    simulators += {'receivers': files('receivers/disk.c', 'receivers/http.c', 'receivers/main.c', 'receivers/oracle.c',
        'receivers/people.c', 'receivers/process.c', 'receivers/receivers.c', 'receivers/site.c', 'receivers/sources.c',
        'receivers/wakeups.c')}
    foreach name, sim_sources : simulators
        # The symbols are exported, because `receivers` replaces functions of the libraries (receivers/process.h).
        sim = executable('sim_' + name, sim_sources, dependencies: [kap_for_tests, cmocka_here], link_with: sim_net,
                         export_dynamic: true)
        check_programs += sim
        if get_option('tests')
            test('sim/' + name, sim, suite: 'sim', timeout: 300,
                 env: ['ASAN_OPTIONS=detect_leaks=1:abort_on_error=1', 'UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1'])
        endif
    endforeach
endif
