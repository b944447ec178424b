sources += files('services.c')
subdir('backtest')
subdir('replay')
subdir('test')
