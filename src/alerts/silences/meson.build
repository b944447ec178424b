sources += files(
    'matcher.c',
    'silence.c',
    'silence_make.c',
    'silences.c',
    'time_window.c',
)
