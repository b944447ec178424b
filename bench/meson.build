foreach name : ['parse', 'tasks', 'lambda', 'alerts', 'checkpoint', 'replay', 'floor', 'scale', 'numbers', 'year_of_alerts']
    program = executable('bench-' + name, name + '.c', dependencies: kap)
    if name in ['parse', 'tasks'] # their instructions are counted
        check_programs += program
    endif
endforeach

# The same output on any number of workers, in the optimised build too.
cmocka = dependency('cmocka', required: false)
if cmocka.found()
    check_programs += executable('determinism', '../tests/unit/stream/nodes/test_determinism.c',
                                 dependencies: [kap_for_tests, cmocka], include_directories: '../tests/unit')
endif
