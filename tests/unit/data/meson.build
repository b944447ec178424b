module_tests = ['test_data.c', 'test_line.c', 'test_packed.c', 'test_remote_write.c']
