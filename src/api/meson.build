subdir('compat')
subdir('console')
subdir('http')
subdir('v1')
