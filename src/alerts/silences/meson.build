sources += files(
    'matcher.c',
    'matcher_list.c',
    'silence.c',
    'silence_make.c',
    'silences.c',
    'time_window.c',
)
