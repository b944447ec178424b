# Programs that the scripts here drive. A member that only gossips, against stock agents:
check_programs += executable('gossip_node', 'gossip_node.c', dependencies: kap_for_tests)
# The example of docs/guides/udf.md:
check_programs += executable('udf_outliers', '../../docs/examples/udf/outliers.c', include_directories: include_directories('../../src/stream/udf'),
                             dependencies: kap_for_tests)
# Faults that test_crashes.py plants in a server:
check_programs += shared_module('faults', 'faults.c', dependencies: cc.find_library('dl'), override_options: ['b_sanitize=none', 'b_lto=false'])
# The same for problem_cases.py:
check_programs += shared_module('impairments', 'impairments.c', override_options: ['b_sanitize=none', 'b_lto=false'])
