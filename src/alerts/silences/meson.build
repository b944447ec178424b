sources += files(
    'matcher.c',
    'matcher_list.c',
    'mistakes.c',
    'required_texts.c',
    'silence.c',
    'silence_create.c',
    'silence_index.c',
    'silences.c',
    'terms.c',
    'time_window.c',
)
