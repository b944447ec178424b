# Instructions and memory that readers need, counted by valgrind.
if dependency('valgrind', required: false).found()
    check_programs += executable('growth', ['growth.c', 'texts.c', 'read_data.c', 'read_files.c'], dependencies: kap)
endif
