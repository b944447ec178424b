subdir('backtest')
subdir('replay')
subdir('test')
