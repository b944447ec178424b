subdir('engine')
subdir('nodes')
subdir('runtime')
subdir('udf')
