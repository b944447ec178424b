module_sources = files(
    'already_read.c', 'by_task.c', 'crew.c', 'each_series.c', 'engine.c', 'explain.c', 'held_input.c', 'holdings.c', 'index.c', 'input.c', 'journaling.c', 'newest.c', 'numbering.c', 'outputs.c', 'received.c',
    'idle_cpus.c', 'recovery.c', 'tasks.c', 'trace.c', 'trimmer.c', 'watched.c', 'worker.c',
)
