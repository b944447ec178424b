module_tests = ['test_cron.c', 'test_number.c', 'test_duration.c', 'test_collections.c', 'test_text.c', 'test_log.c', 'test_loop.c', 'test_yaml.c', 'test_http.c', 'test_blocked.c']
module_tests += ['test_liveness.c', 'test_size.c', 'test_json.c', 'test_tz.c', 'test_diff.c', 'test_gzip.c', 'test_files.c', 'test_steady.c', 'test_from_data.c']
