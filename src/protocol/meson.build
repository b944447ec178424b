subdir('catalog')
subdir('replicated_log')
subdir('members')
